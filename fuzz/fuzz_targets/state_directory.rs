//! A node starts from a damaged state directory, or says why it cannot.
#![no_main]

use harness_drive::node::Disk;
use harness_node::{Node, NodeConfig};
use libfuzzer_sys::fuzz_target;
use std::time::Duration;

const CONF: &str = "totem {\n version: 2\n transport: udpu\n\
    }\nquorum {\n provider: corosync_votequorum\n expected_votes_tracking: 1\n\
    }\nnodelist {\n node {\n ring0_addr: 127.0.0.1\n name: n1\n nodeid: 1\n }\n\
    }\n";

fuzz_target!(|data: &[u8]| {
    let folder = metronome_fuzz::state_directory(data);
    let Ok(mut disk) = Disk::open(folder.path()) else { return };
    let Ok(stored) = disk.next_incarnation().and_then(|_| disk.stored()) else { return };
    let config = NodeConfig::new("n1", &[[127, 0, 0, 1].into()], CONF, Duration::ZERO).expect("a constant");
    let Ok(mut node) = Node::new(config, stored, Duration::ZERO) else { return };
    node.handle_timeout(Duration::from_secs(5));
    while node.poll_output().is_some() {}
});
