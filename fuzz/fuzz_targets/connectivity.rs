//! Arbitrary connectivity probes and markers for a member: it neither panics nor stops working.
#![no_main]

use libfuzzer_sys::fuzz_target;
use std::time::Duration;
use totem_core::member::{Config, Identity, LinkIx, Member};
use totem_core::wire::NodeId;

fuzz_target!(|data: &[u8]| {
    let config = Config::for_nodes(&[1, 2, 3].map(NodeId));
    let from = config.peers[1].addresses[0];
    let mut now = Duration::ZERO;
    let mut member = Member::new(config, Identity::new(NodeId(1), 0), now).unwrap();
    // Each datagram: a byte for its type and sender, a length byte, and that many bytes behind the header.
    let mut rest = data;
    while let [choice, length, tail @ ..] = rest {
        let (body, tail) = tail.split_at(tail.len().min(usize::from(*length)));
        rest = tail;
        let kind = [[77, 1], [77, 1], [2, 0], [3, 0]][usize::from(choice % 4)];
        let header = [0x70, 0xc0, 3, kind[0], kind[1], 2 + choice / 128, 0, 0, 0, 1, 0, 0, 0];
        member.handle_datagram(now, LinkIx(0), from, [&header, body].concat().into());
        for _ in 0..8 {
            while member.poll_output().is_some() {}
            now = member.poll_timeout().unwrap().max(now);
            member.handle_timeout(now);
        }
    }
});
