//! Machines that are paused, restored from a snapshot, and copied, as virtual ones are.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use testnet::Driver;
use totem_core::link::VmEvent;

use super::network::{COPY, Key, MS, Net, config, links};

const SECOND: Duration = Duration::from_secs(1);

/// No datagram is too long here, since such reports are not among the recorded inputs.
fn three(key: Key) -> Net {
    let mut net = Net::new(3, "passive", key);
    net.max_payload = usize::MAX;
    net
}

impl Net {
    /// Lets time pass. Every machine says something each 50 ms.
    fn talk(&mut self, time: Duration, word: &str) {
        for _ in 0..time.as_millis() / 5 {
            self.run(5 * MS);
            if self.now().as_millis().is_multiple_of(50) {
                for node in Vec::from_iter(self.nodes.keys().copied()) {
                    self.send(node, None, format!("to somebody: {word} of {node}").as_bytes());
                }
            }
        }
    }

    /// Makes a machine what node 2 was after so many inputs, random generator included. It does not know what time has
    /// passed since.
    fn restore(&mut self, machine: u32, inputs: usize) {
        let mut knet = links(config(3, 2, "passive"), Key::Own(7), 2, Duration::ZERO);
        let inputs = self.inputs[2][..inputs].to_vec();
        for (at, input) in &inputs {
            input.apply(&mut knet, *at);
            while knet.poll_output().is_some() {}
        }
        self.behind[machine as usize] = inputs.last().map_or(Duration::ZERO, |(at, _)| self.now() - *at);
        self.inputs[machine as usize] = inputs;
        self.nodes.insert(machine, knet);
    }

    fn heard(&self, node: u32, word: &str, by: u32) -> usize {
        let text = format!("{word} of {by}");
        self.delivered[&node].iter().filter(|message| message.ends_with(text.as_bytes())).count()
    }

    fn vm_event(&mut self, node: u32) -> Option<VmEvent> {
        self.nodes.get_mut(&node).unwrap().take_vm_event()
    }
}

/// No nonce is reused where that would matter (RFC 8439, section 4), wherever the snapshot was taken, and the machine
/// reconnects.
#[test]
#[ignore = "slow"]
fn a_machine_that_is_rolled_back_gives_nothing_away_and_is_heard_again() {
    for percent in [0, 1, 30, 95] {
        let mut net = three(Key::Own(7));
        net.talk(8 * SECOND, "before");
        let snapshot = net.inputs[2].len() * percent / 100;
        for time in ["once", "twice"] {
            net.restore(2, snapshot);
            net.talk(4 * SECOND, time);
            assert!(net.heard(1, time, 2) > 25, "{snapshot}, {time}: {}", net.heard(1, time, 2));
            assert!(net.heard(2, time, 1) > 25, "{snapshot}, {time}: {}", net.heard(2, time, 1));
            std::assert_matches!(net.vm_event(2), Some(VmEvent::Rollback(_)), "{snapshot}, {time}");
        }
        let mut sealed: BTreeMap<&[u8], &Bytes> = BTreeMap::new();
        let old = net.last.iter().filter(|(.., datagram)| datagram[2] == 1);
        for (.., datagram) in old {
            // the sender, its start and the number: the same key, and the same nonce
            let nonce = &datagram[4..32];
            assert_eq!(*sealed.entry(nonce).or_insert(datagram), datagram, "snapshot {snapshot}");
        }
        assert!(net.last.iter().filter(|(.., datagram)| datagram[2] == 2).count() > 500);
    }
}

#[test]
fn a_paused_machine_learns_it_from_the_first_ping() {
    for key in [Key::Clear, Key::Corosync(7), Key::Own(7)] {
        let mut net = three(key);
        net.talk(10 * SECOND, "before");
        assert!((1..=3).all(|node| net.vm_event(node).is_none()), "{:?}", net.log);
        let paused = net.nodes.remove(&2).unwrap();
        net.talk(4 * SECOND, "meanwhile");
        net.nodes.insert(2, paused);
        net.behind[2] = 4 * SECOND;
        let resumed = net.now();
        let event = loop {
            net.talk(5 * MS, "after");
            if let Some(event) = net.vm_event(2) {
                break event;
            }
            assert!(net.now() < resumed + SECOND / 4 + 5 * MS, "later than the next ping: {:?}", net.log);
        };
        println!("noticed after {:?}", net.now() - resumed);
        let VmEvent::Pause(time) = event else { panic!("{event:?}") };
        assert!(time > 3 * SECOND && time <= 4 * SECOND, "{time:?}");
        net.talk(10 * SECOND, "after");
        assert!((1..=3).all(|node| net.vm_event(node).is_none()), "{:?}", net.log);
    }
}

/// Two machines with one identity and one memory: one of them is heard, and the others say that there are two, and
/// where the other one is.
#[test]
#[ignore = "slow"]
fn a_copy_beside_the_first_machine_is_reported() {
    for (moved, address) in [(false, "10.96.0.2"), (true, "10.96.0.12")] {
        let mut net = three(Key::Own(7));
        net.moved = moved;
        net.talk(6 * SECOND, "before");
        let inputs = net.inputs[2].len() * 9 / 10;
        net.restore(2 + COPY, inputs);
        net.talk(6 * SECOND, "after");
        let told = format!("host: 2 runs twice: traffic from {address} has");
        assert!(net.log.iter().any(|(node, line)| *node == 1 && line.starts_with(&told)), "{:#?}", net.log);
        let less = net.heard(1, "after", 2).min(net.heard(1, "after", 2 + COPY));
        assert!(less < 40, "{less}");
    }
}
