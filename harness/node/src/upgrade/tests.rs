use crate::wire::{Introduction, Message, Unread};
use std::collections::BTreeMap;
use std::time::Duration;

use super::*;
use crate::{Event, Node, NodeConfig, NodeError, Output, Persist, Stored};

const CONF: &str = "totem {\n version: 2\n transport: udpu\n\
    }\nquorum {\n provider: corosync_votequorum\n\
    }\nnodelist {\n node {\n ring0_addr: 10.0.0.1\n name: n1\n nodeid: 1\n }\n node {\n ring0_addr: 10.0.0.2\n name: \
    n2\n nodeid: 2\n }\n node {\n ring0_addr: 10.0.0.3\n name: n3\n nodeid: 3\n }\n\
    }\n";

fn config() -> NodeConfig {
    NodeConfig::new("n1", &["10.0.0.1".parse().unwrap()], CONF, Duration::ZERO).unwrap()
}

fn node(config: NodeConfig) -> Node {
    let mut node = Node::new(config, Stored::default(), Duration::ZERO).unwrap();
    while node.poll_output().is_some() {}
    node
}

fn warnings(node: &mut Node) -> Vec<String> {
    let outputs = std::iter::from_fn(|| node.poll_output());
    outputs.filter_map(|o| if let Output::Event(Event::Warning(text)) = o { Some(text) } else { None }).collect()
}

fn introduction(newest: u32, confirmed: u32) -> Introduction {
    Introduction {
        incarnation: 1,
        release: "9.9".into(),
        oldest: 1,
        newest,
        confirmed,
        features: vec!["lease".into()],
        reads_bulk: true,
        concurrent_transitions: true,
        ownership: true,
        inventory: true,
        quorums: Default::default(),
    }
}

#[test]
fn a_newer_format_waits_for_the_last_old_member() {
    let mut members = Members::new(1, "9.9", &[], &(1..=2), 1);
    members.introduced(2, introduction(2, 1));
    assert_eq!(members.in_use(&[1, 2]), 1, "not confirmed");
    members.confirm(2);
    assert_eq!(members.in_use(&[1, 2]), 2);
    assert_eq!(members.in_use(&[1, 2, 3]), 1, "3 has not said who it is");
    members.introduced(3, introduction(5, 1));
    assert_eq!(members.in_use(&[1, 2, 3]), 2);
    members.joined(&[2]);
    assert_eq!(members.in_use(&[1, 2, 3]), 1, "2 may have come back with another release");
}

#[test]
fn an_upgrade_says_what_it_waits_for() {
    let mut members = Members::new(1, "9.9", &["lease".into()], &(1..=2), 1);
    let names = config().names();
    let refused = |members: &Members, group: &[u32], quorate, without: &[&str]| {
        let without: Vec<String> = without.iter().map(|n| (*n).to_owned()).collect();
        members.status(&names, group, quorate).may_confirm(&without).map_err(|why| why.to_string())
    };
    let told = "waits until n2 is upgraded; n3 is not running: start it, or confirm without it";
    assert_eq!(refused(&members, &[1, 2], true, &[]), Err(told.into()));
    assert_eq!(refused(&members, &[1, 2], true, &["n3"]), Err("waits until n2 is upgraded".into()));
    members.introduced(2, introduction(2, 1));
    assert_eq!(refused(&members, &[1, 2], true, &["n3"]), Ok(2));
    assert!(refused(&members, &[1, 2], false, &["n3"]).unwrap_err().contains("no quorum"));
    assert!(refused(&members, &[1, 2], true, &["n2"]).unwrap_err().starts_with("n2 is running"));
    assert_eq!(refused(&members, &[1, 2], true, &["n9"]), Err("there is no node 'n9'".into()));
    let status = members.status(&names, &[1, 2], true);
    assert_eq!(status.lacks("lease"), [Waits::Absent { node: "n3".into() }]);
    assert_eq!(status.lacks("lock").len(), 3);
    let text = status.to_string();
    assert!(text.starts_with("n1: release 9.9, message formats 1 to 2\n"), "{text}");
    assert!(text.contains("\nn3: away\n") && text.ends_with("start it, or confirm without it."), "{text}");
}

#[test]
fn unreadable_messages_are_logged_once_per_sender_and_kind() {
    let mut node = node(config());
    let kind = |kind: &str| Err(Unread::Kind(kind.into()));
    for (from, unread) in
        [(2, kind("lease")), (2, kind("lease")), (3, kind("lease")), (2, Err(Unread::Cut("cib".into())))]
    {
        node.services.read(Duration::ZERO, from, unread);
    }
    let told = warnings(&mut node);
    assert_eq!(told.len(), 3, "{told:?}");
    assert_eq!(told[0], "n2 sent a message of the kind 'lease', which this release does not know. It was ignored");
    for number in 0..1000 {
        node.services.read(Duration::ZERO, 2, kind(&number.to_string()));
    }
    assert!(warnings(&mut node).len() < 20);
}

#[test]
fn a_confirmation_is_kept_on_disk_and_known_after_a_start() {
    let mut node = node(config());
    node.services.read(Duration::ZERO, 2, Ok(Message::Introduction(introduction(2, 2))));
    let mut files = BTreeMap::new();
    while let Some(output) = node.poll_output() {
        match output {
            Output::Persist(Persist::Write { name, content }) => drop(files.insert(name, content)),
            Output::Persist(Persist::Rename { from, to }) => {
                let content = files.remove(&from).unwrap();
                files.insert(to, content);
            }
            _ => {}
        }
    }
    assert_eq!(files.get("format").map(String::as_str), Some("2\n"));
    let read = |name: &str| files.get(name).map(|text| text.clone().into_bytes());
    let stored = Stored::read(read, files.keys().map(|name| (name.as_str(), 1)));
    assert_eq!(stored.format(), 2);
    assert_eq!(Node::new(config(), stored.clone(), Duration::ZERO).unwrap().upgrade().confirmed, 2);
    let old = NodeConfig { formats: 1..=1, ..config() };
    let refused = Node::new(old, stored, Duration::ZERO).err();
    assert_eq!(refused, Some(NodeError::TooOld { confirmed: 2, newest: 1 }));
}

#[test]
fn a_node_that_is_too_old_says_so_and_ends() {
    let mut node = node(config());
    node.services.read(Duration::ZERO, 2, Ok(Message::Introduction(introduction(3, 3))));
    node.pump(Duration::ZERO);
    let outputs: Vec<Output> = std::iter::from_fn(|| node.poll_output()).collect();
    assert!(outputs.iter().any(|o| matches!(o, Output::Exit { code: 100 })));
    let told = |o: &Output| matches!(o, Output::Event(Event::Warning(text)) if text.contains("install the release"));
    assert!(outputs.iter().any(told), "{outputs:?}");
}

#[test]
fn an_upgrade_waits_for_an_unsupported_member_and_names_its_release() {
    let mut members = Members::new(1, "9.9", &[], &(1..=2), 1);
    members.introduced(2, Introduction { release: "0.5.0".into(), inventory: false, ..introduction(2, 1) });
    members.introduced(3, Introduction { release: "0.6.0".into(), ..introduction(2, 1) });
    assert_eq!(
        [2, 3].map(|id| (members.is_unsupported(id), members.is_introduced(id))),
        [(true, false), (false, true)]
    );
    assert_eq!(members.status(&config().names(), &[1, 2, 3], true).waits(&[]), [Waits::Upgrade { node: "n2".into() }]);
    let text = "n2 runs Metronome 0.5.0, which this release cannot work with: upgrade it to 0.6.0 first";
    assert_eq!(members.describe_unsupported(2, "n2"), text);
    members.joined(&[2]);
    assert!(!members.is_unsupported(2), "it may have come back with another release");
}
