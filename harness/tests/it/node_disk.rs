//! A node's files after a crash at any point of writing. Acknowledged changes must be there; for others, the old or the
//! new state, but never a mixture and never nothing.

use cib_core::cib::{Code, Operation, Request as CibRequest};
use cib_core::xml::Document;
use harness::drive::node::Disk;
use harness::node::{Node, NodeConfig, Output, Persist, Reply, Request, Stored, empty_cib};
use std::collections::VecDeque;
use std::path::Path;
use std::time::Duration;

const CONF: &str = "totem {\n version: 2\n transport: udpu\n}\nquorum {\n provider: corosync_votequorum\n}\n\
    nodelist {\n node {\n ring0_addr: 10.0.0.1\n name: only\n nodeid: 1\n }\n}\n";

fn node(stored: Stored, now: Duration) -> Node {
    let mut config = NodeConfig::new("only", &["10.0.0.1".parse().unwrap()], CONF, Duration::ZERO).unwrap();
    config.initial_cib = Some(empty_cib().write());
    Node::new(config, stored, now).unwrap()
}

/// A ring with one node, which receives its own messages. Its steps of writing to disk are collected.
struct Alone {
    node: Node,
    now: Duration,
    steps: Vec<Persist>,
    replies: Vec<Reply>,
}

impl Alone {
    fn new() -> Alone {
        let mut alone = Alone::boot();
        alone.until(|alone| alone.node.cib_is_synchronized());
        alone
    }

    fn boot() -> Alone {
        let node = node(Stored::default(), Duration::ZERO);
        Alone { node, now: Duration::ZERO, steps: vec![], replies: vec![] }
    }

    fn rest(&mut self, span: Duration) {
        let end = self.now + span;
        self.until(|alone| alone.now >= end);
    }

    /// Executes all requested writes, and returns their number.
    fn store(&mut self) -> usize {
        let mut writes = 0;
        while let Some(steps) = self.node.poll_write() {
            self.steps.extend(steps);
            self.node.handle_stored(self.now);
            writes += 1;
        }
        self.rest(Duration::from_millis(1));
        writes
    }

    fn until(&mut self, done: impl Fn(&Alone) -> bool) {
        let mut heard = VecDeque::new();
        for _ in 0..10_000 {
            while let Some(output) = self.node.poll_output() {
                match output {
                    Output::Transmit { to, datagram, .. } => heard.push_back((to, datagram)),
                    Output::Persist(step) => self.steps.push(step),
                    Output::Reply { reply, .. } => self.replies.push(reply),
                    _ => {}
                }
            }
            if done(self) {
                return;
            }
            if let Some((from, datagram)) = heard.pop_front() {
                self.node.handle_datagram(self.now, 0, from, datagram);
            } else {
                self.now = self.node.poll_timeout().expect("a ring always waits for something").max(self.now);
                self.node.handle_timeout(self.now);
            }
        }
        panic!("a node alone does not come to rest: {:?}", self.node.status());
    }

    /// Sets a property, and returns the steps of writing before it was acknowledged.
    fn set(&mut self, value: &str) -> Vec<Persist> {
        let before = self.steps.len();
        let answered = self.replies.len() + 1;
        self.ask(value);
        self.until(|alone| alone.replies.len() == answered);
        std::assert_matches!(self.replies.last(), Some(Reply::Cib { result: Ok(()), .. }), "{:?}", self.replies);
        self.steps[before..].to_vec()
    }

    fn ask(&mut self, value: &str) {
        let xml = format!(
            "<crm_config><cluster_property_set id='s'><nvpair id='s-v' name='v' \
             value='{value}'/></cluster_property_set></crm_config>"
        );
        let request = CibRequest::new(Operation::Modify)
            .section("crm_config")
            .options(cib_core::cib::CallOptions::MAY_CREATE)
            .input(Document::parse(&xml).unwrap());
        self.node.request(self.now, Request::Cib { number: 1, request: Box::new(request) }).unwrap();
    }
}

fn value(node: &Node) -> Option<String> {
    let doc = node.cib();
    doc.attr(doc.find_id(doc.root(), "s-v")?, "value").map(str::to_owned)
}

/// The value that a node finds when it starts with this directory.
fn found(place: &Path) -> Option<String> {
    let disk = Disk::open(place).unwrap();
    value(&node(disk.stored().unwrap(), Duration::ZERO))
}

fn write(place: &Path, steps: &[Persist]) {
    let mut disk = Disk::open(place).unwrap();
    steps.iter().for_each(|step| disk.carry_out(step).unwrap());
}

#[test]
fn a_crash_between_any_two_steps_leaves_the_old_or_the_new_configuration() {
    let mut alone = Alone::new();
    let first = [alone.steps.clone(), alone.set("old")].concat();
    let second = alone.set("new");
    assert!(second.iter().filter(|step| matches!(step, Persist::Rename { .. })).count() >= 2, "{second:?}");
    for done in 0..=second.len() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path(), &first);
        write(folder.path(), &second[..done]);
        let value = found(folder.path());
        let expected: &[&str] = match done {
            0 => &["old"],
            done if done == second.len() => &["new"],
            _ => &["old", "new"],
        };
        assert!(value.as_deref().is_some_and(|v| expected.contains(&v)), "after {done} steps: {value:?}");
    }
}

#[test]
fn a_torn_file_that_was_not_synchronised_is_not_taken() {
    let mut alone = Alone::new();
    let first = [alone.steps.clone(), alone.set("old")].concat();
    let second = alone.set("new");
    let mut torn = 0;
    for (at, step) in second.iter().enumerate() {
        let Persist::Write { name, content } = step else { continue };
        for length in [0, 1, content.len() / 2, content.len().saturating_sub(1)] {
            let folder = tempfile::tempdir().unwrap();
            write(folder.path(), &first);
            write(folder.path(), &second[..at]);
            std::fs::write(folder.path().join(name), &content.as_bytes()[..length]).unwrap();
            assert_eq!(found(folder.path()).as_deref(), Some("old"), "{name} cut to {length} bytes");
            torn += 1;
        }
    }
    assert!(torn > 0);
}

#[test]
fn a_document_without_its_signature_or_with_another_one_is_not_believed_over_a_good_backup() {
    let mut alone = Alone::new();
    let first = [alone.steps.clone(), alone.set("old"), alone.set("new")].concat();
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), &first);
    assert_eq!(found(folder.path()).as_deref(), Some("new"));
    let file = folder.path().join("cib.xml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text.replace("value=\"new\"", "value=\"evil\"")).unwrap();
    assert_eq!(found(folder.path()).as_deref(), Some("old"), "what was changed by hand is not taken");
    std::fs::write(&file, &text[..text.len() / 2]).unwrap();
    assert_eq!(found(folder.path()).as_deref(), Some("old"), "what was cut is not taken");
}

#[test]
fn the_ring_sequence_survives_a_torn_successor() {
    let alone = Alone::new();
    let steps: Vec<Persist> = alone
        .steps
        .iter()
        .filter(|s| format!("{s:?}").contains("ringid") || **s == Persist::SyncDirectory)
        .cloned()
        .collect();
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), &steps);
    let sequence = || Disk::open(folder.path()).unwrap().stored().unwrap().ring_sequence();
    let stored = sequence();
    assert!(stored > 0);
    std::fs::write(folder.path().join("ringid.new"), "9").unwrap();
    assert_eq!(sequence(), stored, "a number that was not renamed is not taken");
}

#[test]
fn what_is_not_on_disk_is_not_acknowledged_and_nothing_else_waits_for_it() {
    let mut alone = Alone::new();
    alone.node.confirm_writes();
    alone.rest(Duration::from_secs(1));
    alone.store();
    alone.ask("first");
    alone.rest(Duration::from_secs(1));
    let first = alone.node.poll_write().expect("a change is to be written");
    for value in ["second", "third", "last"] {
        alone.ask(value);
        alone.rest(Duration::from_secs(5));
        assert_eq!(self::value(&alone.node).as_deref(), Some(value), "the node goes on");
    }
    assert!(alone.node.poll_write().is_none(), "one write at a time");
    assert!(alone.replies.is_empty(), "{:?}", alone.replies);
    alone.steps.extend(first);
    alone.node.handle_stored(alone.now);
    alone.rest(Duration::from_millis(1));
    assert_eq!(alone.replies.len(), 1, "the others came too late for that write");
    assert_eq!(alone.store(), 1, "what changed meanwhile is written at once");
    assert_eq!(alone.replies.len(), 4);
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), &alone.steps);
    assert_eq!(found(folder.path()).as_deref(), Some("last"));
}

#[test]
fn the_stored_ring_number_is_ahead_of_the_ring_so_that_its_entry_waits_for_no_disk() {
    let mut alone = Alone::new();
    alone.node.confirm_writes();
    alone.rest(Duration::from_secs(10));
    assert!(alone.store() > 0);
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), &alone.steps);
    let stored = Disk::open(folder.path()).unwrap().stored().unwrap().ring_sequence();
    assert!(stored > alone.node.member().status().ring.ring.seq + 100, "{stored}");
}

#[test]
fn a_write_that_fails_comes_again_and_a_tool_is_not_kept_for_ever() {
    let mut alone = Alone::new();
    alone.node.confirm_writes();
    alone.rest(Duration::from_secs(1));
    alone.store();
    let said = |alone: &Alone| {
        let values = alone.node.attributes().get("disk-failure").map(|attribute| attribute.values.clone());
        values.and_then(|values| values.get("only")?.value.clone())
    };
    alone.ask("first");
    alone.rest(Duration::from_millis(1));
    assert!(alone.node.poll_write().is_some());
    alone.node.handle_write_failure(alone.now, "/state: full");
    alone.rest(Duration::from_millis(500));
    assert_eq!(said(&alone).as_deref(), Some("/state: full"));
    assert!(alone.node.poll_write().is_none(), "not so soon");
    assert_eq!(alone.replies.len(), 0);
    for _ in 0..4 {
        alone.rest(Duration::from_secs(1));
        assert!(alone.node.poll_write().is_some());
        alone.node.handle_write_failure(alone.now, "/state: full");
    }
    alone.rest(Duration::from_millis(1));
    std::assert_matches!(alone.replies[..], [Reply::Cib { result: Err(Code::CibSave), .. }]);
    assert_eq!(value(&alone.node).as_deref(), Some("first"), "the change is in effect");
    alone.rest(Duration::from_secs(1));
    assert!(alone.store() > 0);
    alone.rest(Duration::from_secs(1));
    assert_eq!(said(&alone), None);
    let folder = tempfile::tempdir().unwrap();
    write(folder.path(), &alone.steps);
    assert_eq!(found(folder.path()).as_deref(), Some("first"));
}
