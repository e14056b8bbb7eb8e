//! State directories of earlier Metronome releases, and their backups.

use harness::drive::node::backup::{BackupError, save};
use harness::drive::node::restore::{RestoreError, restore};
use harness::drive::node::{Disk, DiskError};
use harness::node::{Node, NodeConfig, Persist};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

/// The directory of a node of commit 4bdb6c3 after two runs and five changes of its configuration.
fn release_0_1_directory() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/state/format-1");
    for entry in fs::read_dir(source).unwrap() {
        let entry = entry.unwrap();
        fs::copy(entry.path(), folder.path().join(entry.file_name())).unwrap();
    }
    fs::create_dir(folder.path().join("tools")).unwrap();
    folder
}

/// Every file below a directory with its content.
fn all(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(all(&path));
        } else {
            files.insert(path.clone(), fs::read(&path).unwrap());
        }
    }
    files
}

/// The resources that a node finds when it starts with the directory.
fn resources(directory: &Path) -> Vec<String> {
    const CONF: &str = "totem {\n version: 2\n transport: udpu\n}\nquorum {\n provider: corosync_votequorum\n}\n\
        nodelist {\n node {\n ring0_addr: 10.0.0.1\n name: n1\n nodeid: 1\n }\n}\n";
    let config = NodeConfig::new("n1", &["10.0.0.1".parse().unwrap()], CONF, Duration::ZERO).unwrap();
    let stored = Disk::open(directory).unwrap().stored().unwrap();
    let node = Node::new(config, stored, Duration::ZERO).unwrap();
    let cib = node.cib();
    let primitives = cib.descendants(cib.root()).filter(|&n| cib.name(n) == "primitive");
    primitives.map(|n| cib.id(n).unwrap().to_owned()).collect()
}

fn backup(directory: &Path) -> Vec<u8> {
    let mut out = Vec::new();
    save(directory, "n1", &mut out).unwrap();
    out
}

#[test]
fn a_directory_of_the_first_release_is_opened_whole_and_unchanged() {
    let folder = release_0_1_directory();
    let before = all(folder.path());
    let mut disk = Disk::open(folder.path()).unwrap();
    let stored = disk.stored().unwrap();
    assert_eq!((disk.format(), stored.ring_sequence(), stored.tracked_votes()), (1, 10, 1));
    assert_eq!(all(folder.path()), before);
    assert_eq!(disk.next_incarnation().unwrap(), 3);
    drop(disk);
    assert_eq!(resources(folder.path()), ["web", "mail"]);
    let version = |path: &Path| fs::read_to_string(path.join("cib.xml")).unwrap().contains("epoch=\"5\"");
    assert!(version(folder.path()));
    // A damaged document is replaced by the copy before it.
    fs::write(folder.path().join("cib.xml"), "<cib").unwrap();
    assert_eq!(resources(folder.path()), ["web", "mail"]);
}

#[test]
fn a_backup_returns_as_it_was() {
    let folder = release_0_1_directory();
    let before = all(folder.path());
    let disk = Disk::open(folder.path()).unwrap();
    let archive = backup(folder.path());
    std::assert_matches!(restore(folder.path(), archive.as_slice()), Err(RestoreError::Disk(DiskError::InUse(_))));
    drop(disk);
    // The node has continued with another configuration, more rings and more starts.
    for (name, text) in [("cib.xml", "<cib epoch='9'/>"), ("ringid", "72\n"), ("lives", "8\n"), ("other", "x")] {
        fs::write(folder.path().join(name), text).unwrap();
    }
    let restored = restore(folder.path(), archive.as_slice()).unwrap();
    assert_eq!((restored.about.node.as_str(), restored.about.format, restored.format), ("n1", 1, Some(1)));
    assert_eq!(restored.about.configuration.as_deref(), Some("0.5.0"));
    assert_eq!(restored.configuration.as_deref(), Some("0.9.0"));
    assert_eq!((restored.ring_sequence.kept, restored.incarnation.kept, restored.expected_votes.kept), (72, 8, 1));
    let mut expected = before;
    expected.insert(folder.path().join("ringid"), b"72\n".to_vec());
    expected.insert(folder.path().join("lives"), b"8\n".to_vec());
    assert_eq!(all(folder.path()), expected);
}

#[test]
fn a_restore_skips_numbers_that_may_have_been_used() {
    let archive = backup(release_0_1_directory().path());
    let folder = tempfile::tempdir().unwrap();
    let empty = folder.path().join("new/state");
    let restored = restore(&empty, archive.as_slice()).unwrap();
    assert_eq!((restored.format, restored.incarnation.saved, restored.incarnation.found), (None, 2, None));
    assert!(restored.incarnation.kept > 1_700_000_000 && restored.ring_sequence.kept >= 1000, "{restored:?}");
    assert_eq!(u64::from(Disk::open(&empty).unwrap().next_incarnation().unwrap()), restored.incarnation.kept + 1);
    assert_eq!(resources(&empty), ["web", "mail"]);
}

#[test]
fn a_confirmed_upgrade_is_taken_back_by_a_backup_from_before() {
    let folder = release_0_1_directory();
    let archive = backup(folder.path());
    let mut disk = Disk::open(folder.path()).unwrap();
    for step in [
        Persist::Write { name: "format.new".into(), content: "2\n".into() },
        Persist::Sync("format.new".into()),
        Persist::Rename { from: "format.new".into(), to: "format".into() },
        Persist::SyncDirectory,
    ] {
        disk.carry_out(&step).unwrap();
    }
    drop(disk);
    let second = backup(folder.path());
    let restored = restore(folder.path(), archive.as_slice()).unwrap();
    assert_eq!((restored.about.format, restored.format), (1, Some(2)));
    assert!(folder.path().join("lock").is_file());
    assert_eq!(resources(folder.path()), ["web", "mail"]);
    restore(folder.path(), second.as_slice()).unwrap();
    assert_eq!(Disk::open(folder.path()).unwrap().format(), 2);
    // It must also be possible to restore over a directory that this program cannot use.
    for number in ["99\n", "?"] {
        fs::write(folder.path().join("lock/format"), number).unwrap();
        assert!(Disk::open(folder.path()).is_err());
        restore(folder.path(), archive.as_slice()).unwrap();
        assert!(folder.path().join("lock").is_file());
        restore(folder.path(), second.as_slice()).unwrap();
    }
}

#[test]
fn an_invalid_backup_changes_nothing() {
    let folder = release_0_1_directory();
    let before = all(folder.path());
    let archive = backup(folder.path());
    let refused = |archive: &[u8], what: &str| {
        let error = restore(folder.path(), archive).expect_err(what).to_string();
        assert_eq!(all(folder.path()), before, "{what}: {error}");
        assert!(!error.contains(char::is_control), "{what}: {error:?}");
        error
    };
    refused(b"", "nothing");
    refused(b"<cib/>", "another file");
    for length in (0..archive.len() - 1024).step_by(512) {
        refused(&archive[..length], "a part");
    }
    let digit = archive.windows(6).position(|bytes| bytes == b"secret").unwrap();
    let mut changed = archive.clone();
    changed[digit] = b'S';
    assert!(refused(&changed, "a changed byte").contains("has changed since it was saved"));

    let with = |edit: &dyn Fn(&mut tar::Builder<Vec<u8>>)| {
        let mut builder = tar::Builder::new(Vec::new());
        let mut archive = tar::Archive::new(archive.as_slice());
        let mut about = archive.entries().unwrap().next().unwrap().unwrap();
        let mut header = about.header().clone();
        builder.append_data(&mut header, "about.json", &mut about).unwrap();
        edit(&mut builder);
        builder.into_inner().unwrap()
    };
    let file = |builder: &mut tar::Builder<Vec<u8>>, name: &[u8], kind: tar::EntryType, size: u64| {
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name);
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_mode(0o600);
        if kind.is_symlink() {
            header.set_link_name("/etc/passwd").unwrap();
        }
        header.set_cksum();
        builder.append(&header, &b"x"[..]).unwrap();
    };
    for name in
        ["../x", "/x", "state/../../x", "state/a/b", "state/", "state/lock", "state/format", "state/.x", "x\x1b[2J"]
    {
        let foreign = with(&|builder| file(builder, name.as_bytes(), tar::EntryType::Regular, 1));
        refused(&foreign, name);
    }
    for kind in [tar::EntryType::Symlink, tar::EntryType::Link, tar::EntryType::Directory, tar::EntryType::Char] {
        let foreign = with(&|builder| file(builder, b"state/cib.xml", kind, 0));
        assert!(refused(&foreign, "no file").contains("is not a file"));
    }
    refused(
        &with(&|builder| file(builder, b"state/cib.xml", tar::EntryType::Regular, 1 << 40)),
        "a size that is not there",
    );
    refused(&with(&|builder| file(builder, b"SHA256SUMS", tar::EntryType::Regular, 1 << 40)), "a long list");
}

#[test]
fn there_must_be_something_to_save() {
    let folder = tempfile::tempdir().unwrap();
    for place in [folder.path().to_owned(), folder.path().join("none")] {
        std::assert_matches!(save(&place, "n1", Vec::new()), Err(BackupError::Nothing(_)));
        assert!(!place.join("lock").exists());
    }
}

#[test]
fn a_backup_of_a_node_that_writes_is_of_one_moment() {
    let folder = release_0_1_directory();
    for name in ["ringid", "ev_tracking"] {
        fs::write(folder.path().join(name), "100\n").unwrap();
    }
    let place = folder.path().to_owned();
    let (stop, stopped) = std::sync::mpsc::channel::<()>();
    let writer = std::thread::spawn(move || {
        let mut disk = Disk::open(&place).unwrap();
        let mut count = 100;
        // Two files that are always written in the same order: the second is never ahead.
        while stopped.try_recv().is_err() {
            count += 1;
            for name in ["ringid", "ev_tracking"] {
                let new = format!("{name}.new");
                disk.carry_out(&Persist::Write { name: new.clone(), content: format!("{count}\n") }).unwrap();
                disk.carry_out(&Persist::Rename { from: new, to: name.into() }).unwrap();
                std::thread::sleep(Duration::from_micros(300));
            }
        }
    });
    std::thread::sleep(Duration::from_millis(20));
    for _ in 0..20 {
        let archive = backup(folder.path());
        let mut archive = tar::Archive::new(archive.as_slice());
        let mut number = BTreeMap::new();
        for entry in archive.entries().unwrap() {
            let mut entry = entry.unwrap();
            let name = entry.path().unwrap().display().to_string();
            let mut text = String::new();
            std::io::Read::read_to_string(&mut entry, &mut text).unwrap();
            number.insert(name, text.trim().parse::<i64>().unwrap_or(0));
        }
        let behind = number["state/ringid"] - number["state/ev_tracking"];
        assert!((0..=1).contains(&behind), "{number:?}");
    }
    stop.send(()).unwrap();
    writer.join().unwrap();
}

#[test]
fn a_backup_overwrites_no_file_unasked() {
    let (state, folder) = (release_0_1_directory(), tempfile::tempdir().unwrap());
    let file = folder.path().join("notes");
    fs::write(&file, "precious").unwrap();
    let saves = |options: &[&str]| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_metronome"));
        command.arg("backup").arg(&file).arg("--state-dir").arg(state.path()).args(options);
        (command.output().unwrap().status.success(), fs::read(&file).unwrap() != b"precious")
    };
    assert_eq!([saves(&[]), saves(&["--force"])], [(false, false), (true, true)]);
    assert_eq!(saves(&[]), (true, true), "a script replaces its own backup");
}
