//! Machines that are paused, restored from a snapshot, and copied, as virtual ones are.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use totem_core::link::{Knet, Lapse, Output, Settings};

use super::network::{Key, MS, config};

const SECOND: Duration = Duration::from_secs(1);

/// What a machine is told.
#[derive(Clone)]
enum Input {
    Datagram(SocketAddr, Bytes),
    Timeout,
    Send(Bytes),
}

/// A machine with a log of its inputs, so that it can be rolled back to any moment, random generator included.
struct Machine {
    links: Knet,
    /// How far its clock is behind, because it was paused.
    behind: Duration,
    inputs: Vec<(Duration, Input)>,
}

impl Machine {
    fn new(node: u32, key: Key) -> Machine {
        let config = config(3, node, "passive");
        let settings =
            Settings { config, protection: key.guard(), interface_mtu: BTreeMap::new(), seed: [node as u8; 32] };
        Machine { links: Knet::new(settings, Duration::ZERO), behind: Duration::ZERO, inputs: Vec::new() }
    }

    fn take(&mut self, at: Duration, input: Input) {
        match input.clone() {
            Input::Datagram(from, datagram) => self.links.handle_datagram(at, from, &datagram),
            Input::Timeout => self.links.handle_timeout(at),
            Input::Send(message) => self.links.send(at, None, &message),
        }
        self.inputs.push((at, input));
    }

    /// As it was after so many inputs; it does not know what time has passed since.
    fn snapshot(&self, node: u32, key: Key, inputs: usize, now: Duration) -> Machine {
        let mut machine = Machine::new(node, key);
        for (at, input) in &self.inputs[..inputs] {
            machine.take(*at, input.clone());
            while machine.links.poll_output().is_some() {}
        }
        machine.behind = now - machine.inputs.last().map_or(now, |(at, _)| *at);
        machine
    }
}

struct World {
    key: Key,
    now: Duration,
    /// By number; a copy has a number above 10, and the address of the one below.
    machines: BTreeMap<u32, Machine>,
    paused: Vec<u32>,
    /// Copies send from an address of their own.
    moved: bool,
    sent: Vec<(u32, Bytes)>,
    heard: BTreeMap<u32, Vec<Bytes>>,
    log: Vec<String>,
}

impl World {
    fn new(key: Key) -> World {
        let machines = (1..=3).map(|node| (node, Machine::new(node, key))).collect();
        let (sent, heard, log) = (Vec::new(), BTreeMap::new(), Vec::new());
        World { key, now: Duration::ZERO, machines, paused: Vec::new(), moved: false, sent, heard, log }
    }

    fn tell(&mut self, node: u32, input: Input) {
        if self.paused.contains(&node) {
            return;
        }
        let machine = self.machines.get_mut(&node).unwrap();
        machine.take(self.now - machine.behind, input);
        while let Some(output) = self.machines.get_mut(&node).unwrap().links.poll_output() {
            match output {
                Output::Transmit { link, to, datagram } => {
                    self.sent.push((node, datagram.clone()));
                    let std::net::IpAddr::V4(ip) = to.ip() else { panic!("{to}") };
                    let host = if self.moved { node } else { node % 10 };
                    let from = format!("10.{}.0.{host}:{}", 96 - link, 5405 + u16::from(link)).parse().unwrap();
                    let at = |node: &u32| if self.moved { *node } else { node % 10 } == u32::from(ip.octets()[3]);
                    let to: Vec<u32> = self.machines.keys().copied().filter(at).collect();
                    to.into_iter().for_each(|to| self.tell(to, Input::Datagram(from, datagram.clone())));
                }
                Output::Deliver(message) => self.heard.entry(node).or_default().push(message),
                Output::Log(line) => self.log.push(format!("{node}: {}", line.text)),
                _ => {}
            }
        }
    }

    /// Lets time pass. Every machine says something each 50 ms.
    fn run(&mut self, time: Duration, word: &str) {
        let end = self.now + time;
        while self.now < end {
            self.now += 5 * MS;
            let nodes: Vec<u32> = self.machines.keys().copied().collect();
            for node in nodes {
                if self.paused.contains(&node) {
                    self.machines.get_mut(&node).unwrap().behind += 5 * MS;
                    continue;
                }
                let machine = &self.machines[&node];
                if machine.links.poll_timeout().is_some_and(|at| at <= self.now - machine.behind) {
                    self.tell(node, Input::Timeout);
                }
                if self.now.as_millis().is_multiple_of(50) {
                    self.tell(node, Input::Send(format!("to somebody: {word} of {node}").into()));
                }
            }
        }
    }

    fn roll_back(&mut self, node: u32, inputs: usize) {
        let machine = self.machines[&node].snapshot(node, self.key, inputs, self.now);
        self.machines.insert(node, machine);
    }

    fn heard(&self, node: u32, word: &str, by: u32) -> usize {
        let text = format!("{word} of {by}");
        self.heard[&node].iter().filter(|message| message.ends_with(text.as_bytes())).count()
    }

    fn lapse(&mut self, node: u32) -> Option<Lapse> {
        self.machines.get_mut(&node).unwrap().links.take_lapse()
    }
}

/// No nonce is reused where that would matter (RFC 8439, section 4), wherever the snapshot was taken, and the machine
/// reconnects.
#[test]
fn a_machine_that_is_rolled_back_gives_nothing_away_and_is_heard_again() {
    for percent in [0, 1, 30, 95] {
        let mut world = World::new(Key::Own(7));
        world.run(8 * SECOND, "before");
        let snapshot = world.machines[&2].inputs.len() * percent / 100;
        for time in ["once", "twice"] {
            world.roll_back(2, snapshot);
            world.run(4 * SECOND, time);
            assert!(world.heard(1, time, 2) > 25, "{snapshot}, {time}: {}", world.heard(1, time, 2));
            assert!(world.heard(2, time, 1) > 25, "{snapshot}, {time}: {}", world.heard(2, time, 1));
            assert!(matches!(world.lapse(2), Some(Lapse::SetBack(_))), "{snapshot}, {time}");
        }
        let mut sealed: BTreeMap<&[u8], &Bytes> = BTreeMap::new();
        let old = world.sent.iter().filter(|(_, datagram)| datagram[2] == 1);
        for (_, datagram) in old {
            // the sender, its start and the number: the same key, and the same nonce
            let nonce = &datagram[4..32];
            assert_eq!(*sealed.entry(nonce).or_insert(datagram), datagram, "snapshot {snapshot}");
        }
        assert!(world.sent.iter().filter(|(_, datagram)| datagram[2] == 2).count() > 500);
    }
}

#[test]
fn a_paused_machine_learns_it_from_the_first_ping() {
    for key in [Key::Clear, Key::Stock(7), Key::Own(7)] {
        let mut world = World::new(key);
        world.run(10 * SECOND, "before");
        assert!((1..=3).all(|node| world.lapse(node).is_none()), "{:?}", world.log);
        world.paused.push(2);
        world.run(4 * SECOND, "meanwhile");
        world.paused.clear();
        let resumed = world.now;
        let lapse = loop {
            world.run(5 * MS, "after");
            if let Some(lapse) = world.lapse(2) {
                break lapse;
            }
            assert!(world.now < resumed + SECOND / 4 + 5 * MS, "later than the next ping: {:?}", world.log);
        };
        println!("noticed after {:?}", world.now - resumed);
        let Lapse::Standstill(time) = lapse else { panic!("{lapse:?}") };
        assert!(time > 3 * SECOND && time <= 4 * SECOND, "{time:?}");
        world.run(10 * SECOND, "after");
        assert!((1..=3).all(|node| world.lapse(node).is_none()), "{:?}", world.log);
    }
}

/// Two machines with one identity and one memory: one of them is heard, and the others say that there are two, and
/// where the other one is.
#[test]
fn a_copy_beside_the_first_machine_is_reported() {
    for (moved, address) in [(false, "10.96.0.2"), (true, "10.96.0.12")] {
        let mut world = World::new(Key::Own(7));
        world.moved = moved;
        world.run(6 * SECOND, "before");
        let inputs = world.machines[&2].inputs.len() * 9 / 10;
        let copy = world.machines[&2].snapshot(2, world.key, inputs, world.now);
        world.machines.insert(12, copy);
        world.run(6 * SECOND, "after");
        let told = format!("1: host: 2 runs twice: traffic from {address} has");
        assert!(world.log.iter().any(|line| line.starts_with(&told)), "{:#?}", world.log);
        let less = world.heard(1, "after", 2).min(world.heard(1, "after", 12));
        assert!(less < 40, "{less}");
    }
}
