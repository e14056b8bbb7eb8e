//! Messages from Pacemaker peers to a whole node: nothing panics, whatever is corrupt in a message or its frame.
#![no_main]

use bytes::Bytes;
use harness_node::peers::codec::{Group, framed};
use harness_node::{Node, NodeConfig, Stored};
use libfuzzer_sys::fuzz_target;
use std::sync::LazyLock;
use std::time::Duration;
use totem_core::groups::{Address, ConnectionId, GroupName, Reason};
use totem_core::member::{GroupChange, Output, QuorumChange};
use totem_core::ring::{ConfigurationChange, ConfigurationKind};
use totem_core::wire::{NodeId, RingId};

const CONF: &str = "totem {\n version: 2\n transport: udpu\n\
    }\nnodelist {\n node {\n ring0_addr: 10.0.0.1\n name: ash\n nodeid: 1\n }\n node {\n ring0_addr: 10.0.0.2\n name: \
    birch\n nodeid: 2\n }\n}\n";

static SAMPLES: LazyLock<(Vec<Group>, Vec<&str>)> = LazyLock::new(|| {
    let lines = include_str!("../../harness/node/src/pacemaker/codec/samples.txt").lines();
    let group = |name| Group::named(&GroupName::new(format!("{name}\0")).ok()?);
    lines.filter_map(|line| line.split_once(' ')).map(|(name, text)| (group(name).expect("a group"), text)).unzip()
});

fuzz_target!(|data: &[u8]| {
    let config = NodeConfig::new("ash", &["10.0.0.1".parse().unwrap()], CONF, Duration::ZERO).unwrap();
    let node = Node::new(NodeConfig { formats: 0..=0, ..config }, Stored::default(), Duration::ZERO);
    let (_, mut services) = node.unwrap().into_parts();
    let (to, ring, members) = (ConnectionId(0), RingId { rep: NodeId(1), seq: 8 }, vec![NodeId(1), NodeId(2)]);
    let processes: Vec<Address> = members.iter().map(|&node| Address { node, pid: 9, reason: Reason::None }).collect();
    let kind = ConfigurationKind::Regular;
    let mut inputs = vec![
        Output::Configuration(ConfigurationChange {
            kind,
            ring,
            members: members.clone(),
            left: vec![],
            joined: vec![],
        }),
        Output::Quorum(QuorumChange { quorate: true, ring, members }),
    ];
    inputs.extend(Group::ALL.map(|group| {
        let (members, joined) = (processes.clone(), processes.clone());
        Output::Group(GroupChange { to, group: group.name(), members, left: vec![], joined })
    }));
    let message = |group: Group, payload| {
        let group = group.name();
        Output::Message { to, group, from: NodeId(2), pid: 9, ring, seq: 1, transitional: false, payload }
    };
    let (groups, texts) = &*SAMPLES;
    for (&group, text) in groups.iter().zip(metronome_fuzz::one_damaged(texts, data)) {
        inputs.push(message(group, framed(group, "birch", Some("ash"), &text)));
    }
    let frame = framed(groups[0], "birch", None, texts[0].as_bytes());
    inputs.push(message(groups[0], Bytes::from(metronome_fuzz::damaged(&frame, data))));
    for (now, input) in (0..).map(Duration::from_secs).zip(inputs) {
        services.handle_ring(now, input);
        services.handle_timeout(now);
    }
});
