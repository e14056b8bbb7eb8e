//! Journals, undo records and the storage of embedded nodes, as releases wrote them. `harness/tests/state/README.md`
//! says what they hold.

use agents::native::Registry;
use harness_node::admin::{self, File, Storage};
use harness_node::journal::{Edit, Entry, Filter, Kind, Limits, Reader, Topic, Writer};
use harness_node::{EmbeddedNode, EmbeddedOutput, NodeConfig};
use harness_ownership::leases::{self, Declaration, Declarations, ResetTime, Table};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

const JOURNALS: [&str; 3] = ["0.2.0", "0.5.0", "0.6.0"];

fn fixture(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/state").join(path)
}

fn journal(release: &str) -> Vec<Entry> {
    Reader::open(&fixture(&format!("node-{release}/n1/journal"))).read(&Filter::default()).unwrap()
}

fn journal_file(release: &str) -> PathBuf {
    fixture(&format!("node-{release}/n1/journal/events-1.jsonl"))
}

#[test]
fn every_field_of_every_journal_entry_is_read() {
    let json = |line: &str| serde_json::from_str::<Value>(line).unwrap();
    for release in JOURNALS {
        let (entries, text) = (journal(release), fs::read_to_string(journal_file(release)).unwrap());
        assert_eq!(entries.len(), text.lines().count(), "{release}");
        for (entry, line) in entries.iter().zip(text.lines()) {
            assert_eq!(json(&entry.line()), json(line), "{release}");
        }
    }
}

#[test]
fn journals_tell_of_failures_fencing_and_edits() {
    for release in JOURNALS {
        let entries = journal(release);
        let fenced = entries.iter().filter(|entry| entry.topic() == Some(Topic::FencingResult));
        assert_eq!(Vec::from_iter(fenced.map(|entry| entry.target.as_deref())), [Some("n3")], "{release}");

        let failed = entries.iter().filter(|entry| entry.is_fault()).filter_map(|entry| entry.result.as_ref());
        assert!(failed.map(|result| (result.code, &*result.said)).any(|it| it == (1, "no answer")), "{release}");
        let output: Vec<_> = entries.iter().flat_map(Entry::details).collect();
        let printed = ["checking port 80", "connection refused", "ERROR: no answer"];
        assert_eq!(output, if release == "0.2.0" { &[][..] } else { &printed }, "{release}");

        let edits: Vec<_> = entries.iter().flat_map(|entry| &entry.change).flat_map(|change| change.edits()).collect();
        for edit in [Edit::Added("web".into()), Edit::Removed("old".into()), Edit::Part("web".into(), "port".into())] {
            assert!(edits.contains(&edit), "{release}: {edit}");
        }
    }
}

#[test]
fn a_journal_continues_after_its_stored_entries() {
    for release in JOURNALS {
        let (folder, mut expected) = (tempfile::tempdir().unwrap(), journal(release));
        fs::copy(journal_file(release), folder.path().join("events-1.jsonl")).unwrap();
        let mut next = Entry::new("n1", Kind::Engine, "started");
        let mut writer = Writer::open(folder.path(), Limits::default()).unwrap();
        writer.write(next.clone());
        writer.flush();
        next.number = expected.last().unwrap().number + 1;
        expected.push(next);
        assert_eq!(Reader::open(folder.path()).read(&Filter::default()).unwrap(), expected, "{release}");
    }
}

#[test]
fn the_declarations_of_watchdogs_are_read_whole() {
    let text = fs::read_to_string(fixture("node-0.6.0/n1/ringid.watchdogs")).unwrap();
    let table: Table = serde_json::from_str(&text).unwrap();
    assert_eq!(serde_json::to_string(&table).unwrap(), text);
    let declarations = Declarations::new(1, leases::Stored::default().merged(&table));
    let expected = Declaration::Limited(ResetTime { seconds: 60, total: None });
    assert_eq!([1, 2, 3].map(|node| declarations.of(node)), [Some(expected); 3]);
}

/// Files in memory.
struct Files(BTreeMap<PathBuf, File>);

const CONF: &str = "/etc/corosync/corosync.conf";

impl Storage for Files {
    fn conf_path(&self) -> &Path {
        Path::new(CONF)
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        Ok(path.to_owned())
    }

    fn read(&self, path: &Path) -> io::Result<File> {
        self.0.get(path).cloned().ok_or(io::ErrorKind::NotFound.into())
    }

    fn is_private(&self, _: &File) -> bool {
        false
    }

    fn write(&mut self, path: &Path, file: &File) -> io::Result<()> {
        self.0.insert(path.to_owned(), file.clone());
        Ok(())
    }

    fn install(&mut self, path: &Path, file: &File) -> io::Result<Option<String>> {
        self.write(path, file).map(|()| None)
    }

    fn write_undo_record(&mut self, _: &File) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn remove_undo_record(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn an_undo_record_restores_the_content_and_permissions_of_corosync_conf() {
    let pushed = fs::read_to_string(fixture("node.conf")).unwrap();
    for release in ["0.5.0", "0.6.0"] {
        let record = fs::read(fixture(&format!("node-{release}/corosync.conf.rollback"))).unwrap();
        let mut files = Files([(CONF.into(), File::default().with(pushed.clone().into_bytes().into()))].into());
        assert_eq!(admin::recover(&mut files, &record).unwrap(), [Path::new(CONF)], "{release}");
        let restored = &files.0[Path::new(CONF)];
        assert_eq!(restored.content.bytes, pushed.replace("token: 6000", "token: 5000").as_bytes(), "{release}");
        let permissions = restored.permissions().unwrap();
        assert_eq!((permissions.mode, &*permissions.user, &*permissions.group), (0o644, "root", "root"), "{release}");
        let record: Value = serde_json::from_slice(&record).unwrap();
        assert_eq!(serde_json::to_value(restored).unwrap(), record["conf"]["old"], "{release}");
    }
}

/// The files in a value: they follow its format and checksum.
fn files_in(value: &[u8]) -> BTreeMap<String, String> {
    postcard::from_bytes(&value[17..]).unwrap()
}

/// An embedded node that has started from the storage of a release.
struct Restarted {
    node: EmbeddedNode,
    before: BTreeMap<String, String>,
    /// The files in the values that it has stored since.
    written: BTreeMap<String, String>,
}

fn restart(release: &str) -> Restarted {
    let values = ["cib", "ring"].map(|key| (key, fs::read(fixture(&format!("embedded-{release}/{key}"))).unwrap()));
    let mut before: BTreeMap<_, _> = values.iter().flat_map(|(_, value)| files_in(value)).collect();
    // A node that starts has no coordinator.
    let cib = (1..=3).fold(before["cib.xml"].clone(), |cib, id| cib.replace(&format!(" dc-uuid=\"{id}\""), ""));
    before.insert("cib.xml".to_owned(), cib);
    let members = (1..=3).map(|id| (id, format!("n{id}"), ([10, 0, 0, 1], 7000 + id)));
    let config = NodeConfig::builder("n1", Duration::from_secs(1_800_000_000)).members(members);
    let config = config.trusted_network().build().unwrap();
    let mut node = EmbeddedNode::new(config, Registry::default(), values, Duration::ZERO).unwrap();
    // This makes it store the inventory that it has read.
    node.set_boot_id(Duration::ZERO, "second boot");
    let mut written = BTreeMap::new();
    while let Some(output) = node.poll_output() {
        if let EmbeddedOutput::Store { value, .. } = output {
            written.extend(files_in(&value));
            node.handle_stored(Duration::ZERO);
        }
    }
    assert_ne!(written["cib.last"], before["cib.last"], "the CIB was not written");
    Restarted { node, before, written }
}

fn assert_ring_sequence_grows(Restarted { before, written, .. }: &Restarted) {
    let [before, written] = [before, written].map(|files| files["ringid"].trim().parse::<u64>().unwrap());
    assert!(written > before, "{written} after {before}");
}

#[test]
fn the_storage_of_an_embedded_node_of_0_5_0_opens_whole() {
    let restarted = restart("0.5.0");
    assert_ring_sequence_grows(&restarted);
    let Restarted { node, before, written } = restarted;
    let without_history = written["cib.xml"].lines().filter(|line| !line.starts_with("<!-- history"));
    assert_eq!(Vec::from_iter(without_history), Vec::from_iter(before["cib.xml"].lines()));
    assert_eq!(Vec::from_iter(node.names().values()), ["n1", "n2", "n3"]);
}

#[test]
fn the_storage_of_an_embedded_node_of_0_6_0_opens_whole() {
    let restarted = restart("0.6.0");
    assert_ring_sequence_grows(&restarted);
    let Restarted { node, before, written } = restarted;
    assert_eq!(written["cib.xml"], before["cib.xml"]);
    assert_eq!(written["ringid.inventory"], before["ringid.inventory"].replace("first boot", "second boot"));
    let discarded = "discarded-0.7-c02da710.xml";
    assert_eq!(Vec::from_iter(node.discarded_configurations()), [(discarded, &*before[discarded])]);
    assert_eq!(Vec::from_iter(node.names().values()), ["n1", "n2", "n3", "n4"]);
    assert_eq!(written["ringid.members"], before["ringid.members"]);
}
