//! Three members form a ring, each sends a message, and all deliver them in the same order. The network is a queue, and
//! the clock a variable.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::{Config, GroupName, Guarantee, Identity, Member, NodeId, Output};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let nodes = [1, 2, 3].map(|n| (NodeId(n.into()), SocketAddr::from(([10, 0, 0, n], 5405))));
    let (group, mut now) = (GroupName::new("chat")?, Duration::ZERO);
    let (mut members, mut network) = (BTreeMap::new(), VecDeque::new());
    for (id, address) in nodes {
        let mut member = Member::new(Config::new(nodes), Identity::new(id, 7), now)?;
        member.join(group.clone())?;
        members.insert(address, (member, Vec::new()));
    }
    while members.values().any(|(_, heard)| heard.len() < nodes.len()) {
        for (own, (member, heard)) in &mut members {
            member.handle_timeout(now);
            while let Some(output) = member.poll_output() {
                match output {
                    Output::Transmit { link, to, datagram } => network.push_back((link, *own, to, datagram)),
                    Output::Group(change) if change.members.len() == nodes.len() => {
                        member.send(&group, format!("hello from {own}").into(), Guarantee::Agreed)?;
                    }
                    Output::Message { payload, .. } => heard.push(payload),
                    _ => {}
                }
            }
        }
        now += Duration::from_millis(1);
        for (link, from, to, datagram) in network.drain(..) {
            members.entry(to).and_modify(|(member, _)| member.handle_datagram(now, link, from, datagram));
        }
    }
    for (member, heard) in members.values() {
        println!("node {} (quorum: {}) heard {heard:?}", member.node(), member.status().quorate);
    }
    Ok(())
}
