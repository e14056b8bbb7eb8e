//! State directories of format 2, their backups and their scheduler inputs, as releases wrote them.
//! `tests/state/README.md` says what they hold.

use harness::drive::node::Disk;
use harness::drive::node::restore::restore;
use harness::node::{Node, NodeConfig, Output};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

const RELEASES: [&str; 3] = ["0.2.0", "0.5.0", "0.6.0"];

fn fixture(release: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/state/node-{release}"))
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.path().is_dir() { copy(&entry.path(), &target) } else { _ = fs::copy(entry.path(), target).unwrap() }
    }
}

fn directory_of(release: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    copy(&fixture(release).join("n1"), folder.path());
    folder
}

/// The files of a directory, without its subdirectories.
fn files(directory: &Path) -> BTreeMap<String, String> {
    let entries = fs::read_dir(directory).unwrap().map(Result::unwrap).filter(|entry| entry.path().is_file());
    entries.map(|entry| (entry.file_name().into_string().unwrap(), fs::read_to_string(entry.path()).unwrap())).collect()
}

/// Starts a node, and carries out its first writes. Returns its complaints about files.
fn start(directory: &Path) -> Vec<String> {
    let conf = include_str!("../state/node.conf");
    let config = NodeConfig::new("n1", &["10.97.0.1".parse().unwrap()], conf, Duration::ZERO).unwrap();
    let mut disk = Disk::open(directory).unwrap();
    let mut node = Node::new(config, disk.stored().unwrap(), Duration::ZERO).unwrap();
    let mut complaints = Vec::new();
    while let Some(output) = node.poll_output() {
        match output {
            Output::Persist(step) => disk.carry_out(&step).unwrap(),
            Output::Event(event) => complaints.extend(Some(event.to_string()).filter(|text| text.contains("damaged"))),
            _ => {}
        }
    }
    complaints
}

/// A node writes its CIB when it starts. That has all that it has read: the document, and the term, history, tentative
/// attributes and cluster identity after it.
fn assert_cib_is_read_whole(directory: &Path) {
    let before = files(directory);
    assert_eq!(start(directory), [""; 0]);
    let after = files(directory);
    assert_ne!(after["cib.last"], before["cib.last"], "the CIB was not written");
    // A file without a history or an identity gets one.
    let added = ["<!-- history", "<!-- cluster"].into_iter().filter(|start| !before["cib.xml"].contains(start));
    let is_new = |line: &&str| added.clone().any(|start| line.starts_with(start));
    let written: Vec<_> = after["cib.xml"].lines().filter(|line| !is_new(line)).collect();
    // A node that starts has no coordinator.
    let expected = (1..=3).fold(before["cib.xml"].clone(), |cib, id| cib.replace(&format!(" dc-uuid=\"{id}\""), ""));
    assert_eq!(written, Vec::from_iter(expected.lines()));
    for name in before.keys().filter(|name| name.starts_with("discarded-") || *name == "ringid.watchdogs") {
        assert_eq!(after.get(name), Some(&before[name]), "{name}");
    }
}

#[test]
fn directories_of_format_2_open_whole() {
    for release in RELEASES {
        let folder = directory_of(release);
        let before = files(folder.path());
        let number = |name: &str| before[name].trim().parse::<u64>().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        let stored = disk.stored().unwrap();
        assert_eq!((disk.format(), stored.format()), (2, 2), "{release}");
        assert_eq!((stored.ring_sequence(), stored.tracked_votes()), (number("ringid"), 3), "{release}");
        assert_eq!(files(folder.path()), before, "{release}");
        assert_eq!(u64::from(disk.next_incarnation().unwrap()), number("lives") + 1, "{release}");
        drop(disk);
        assert_cib_is_read_whole(folder.path());
    }
}

#[test]
fn earlier_copies_of_the_cib_open_whole() {
    for release in RELEASES {
        let copies = Vec::from_iter(files(&fixture(release).join("n1")).into_keys().filter(|it| it.ends_with(".raw")));
        assert_eq!(copies.len(), 2, "{release}");
        for name in copies {
            let folder = directory_of(release);
            for suffix in ["", ".sig"] {
                let [from, to] = [&*name, "cib.xml"].map(|name| folder.path().join(format!("{name}{suffix}")));
                fs::rename(from, to).unwrap();
            }
            assert_cib_is_read_whole(folder.path());
        }
    }
}

/// The tests above would not notice a file that is ignored. `harness/node/tests/it/stored.rs` compares its content.
#[test]
fn the_stored_promises_of_watchdogs_are_read_at_the_start() {
    let folder = directory_of("0.6.0");
    let path = folder.path().join("ringid.watchdogs");
    fs::write(&path, fs::read_to_string(&path).unwrap().replace("Given", "Other")).unwrap();
    std::assert_matches!(&start(folder.path())[..], [complaint] if complaint.contains("ringid.watchdogs"));
}

#[test]
fn backups_of_releases_are_restored_whole() {
    for release in RELEASES {
        let folder = tempfile::tempdir().unwrap();
        let restored = restore(folder.path(), fs::File::open(fixture(release).join("backup.tar")).unwrap()).unwrap();
        let about = &restored.about;
        assert_eq!((&*about.node, &about.release, about.format), ("n1", &format!("metronome {release}"), 2));
        assert_eq!(Disk::open(folder.path()).unwrap().format(), 2, "{release}");

        // A restore skips the numbers that the node may have used since.
        let mut expected = files(&fixture(release).join("n1"));
        for (name, number) in [("ringid", restored.ring_sequence), ("lives", restored.incarnation)] {
            let saved = expected.insert(name.to_owned(), format!("{}\n", number.kept)).unwrap();
            assert_eq!(saved.trim().parse(), Ok(number.saved), "{release}: {name}");
            assert!(number.kept > number.saved, "{release}: {name}");
        }
        assert_eq!(files(folder.path()), expected, "{release}");
        assert_cib_is_read_whole(folder.path());
    }
}

#[cfg(feature = "shell")]
#[test]
fn saved_scheduler_inputs_give_the_status_and_plan_of_their_release() {
    for release in RELEASES {
        let plans = fs::read_to_string(fixture(release).join("plans.txt")).unwrap();
        let plans: Vec<_> = plans.split("== ").skip(1).map(|plan| plan.split_once('\n').unwrap()).collect();
        let inputs = fixture(release).join("n1/pengine");
        let is_input = |entry: &fs::DirEntry| entry.path().extension().is_some_and(|it| it == "bz2");
        assert_eq!(fs::read_dir(&inputs).unwrap().map(Result::unwrap).filter(is_input).count(), plans.len());
        for (name, plan) in plans {
            let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_metronome"));
            command.args(["crm_simulate", "-R", "-x"]).arg(inputs.join(name)).env("TZ", "UTC");
            let output = command.output().unwrap();
            assert!(output.status.success(), "{release}: {name}: {output:?}");
            assert_eq!(String::from_utf8(output.stdout).unwrap(), plan, "{release}: {name}");
        }
    }
}
