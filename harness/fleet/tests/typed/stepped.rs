//! Members in virtual time, which a test starts, stops and cuts off by hand.

use harness_fleet::{Bytes, Config, Effect, Fleet, Start, Stepped, Trouble};
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::services::Write;

#[derive(Default)]
struct Machine {
    process: Option<(Stepped, Fleet)>,
    file: Vec<u8>,
    has_failed: bool,
    commit: Option<Bytes>,
    ring_sequence: u64,
    run: u64,
}

pub(crate) struct World {
    machines: Vec<Machine>,
    is_durable: bool,
    capacity: u64,
    pub(crate) now: Duration,
    pub(crate) cut_off: Option<usize>,
}

fn address(i: usize) -> SocketAddr {
    ([127, 0, 0, 1 + i as u8], 5505).into()
}

impl World {
    pub(crate) async fn new(count: usize, is_durable: bool) -> Self {
        Self::with_capacity(count, is_durable, 1 << 40).await
    }

    pub(crate) async fn with_capacity(count: usize, is_durable: bool, capacity: u64) -> Self {
        let machines = (0..count).map(|_| Machine::default()).collect();
        let mut world = World { machines, is_durable, capacity, now: Duration::ZERO, cut_off: None };
        (0..count).for_each(|i| world.start(i, 0));
        world.pause(5000).await;
        world
    }

    /// Kills the last process, if it still runs.
    pub(crate) fn start(&mut self, i: usize, version: u32) {
        let addresses = (0..self.machines.len()).map(|i| (format!("n{i}"), vec![address(i)])).collect();
        let machine = &mut self.machines[i];
        machine.run += 1;
        let (name, run, ring_sequence) = (format!("n{i}"), machine.run, machine.ring_sequence);
        let (stored, commit) = (self.is_durable.then(|| machine.file.clone().into()), machine.commit.clone());
        let start = Start { name, addresses, run, ring_sequence, seed: [0; 32], stored, commit, links: false };
        let config = Config::new(&start.name).members(start.addresses.clone()).state_version(version);
        let config = if self.is_durable { config.state_dir("") } else { config.in_memory() };
        let (member, _) = machine.process.insert(Stepped::with_config(config, start, self.now).unwrap());
        member.handle_capacity(self.now, self.capacity);
    }

    pub(crate) fn fleet(&self, i: usize) -> Fleet {
        self.machines[i].process.as_ref().unwrap().1.clone()
    }

    pub(crate) async fn troubles(&mut self, i: usize) -> Vec<Trouble> {
        self.run(self.fleet(i).health()).await.view.troubles
    }

    pub(crate) async fn run<T>(&mut self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            biased;
            result = work => result,
            () = self.pause(100_000) => panic!("the call does not return"),
        }
    }

    pub(crate) async fn pause(&mut self, ms: u64) {
        let end = self.now + Duration::from_millis(ms);
        while self.now < end {
            let busy = (0..self.machines.len()).filter(|&i| self.step(i)).count();
            self.now += Duration::from_millis(if busy > 0 { 1 } else { 10 });
            tokio::task::yield_now().await;
        }
    }

    fn step(&mut self, i: usize) -> bool {
        let (machine, mut sent) = (&mut self.machines[i], Vec::new());
        let (member, _) = machine.process.as_mut().unwrap();
        let is_busy = member.settle(self.now);
        while let Some(effect) = member.poll_output() {
            match effect {
                Effect::Transmit(to, datagram) => sent.push((to, datagram)),
                Effect::Ring(number) => machine.ring_sequence = number,
                Effect::Write(ticket, write, commit) => {
                    let needed = match &write {
                        Write::Append(_) if machine.has_failed => continue,
                        Write::Append(bytes) | Write::Replace(bytes) => machine.file.len() + bytes.len(),
                        Write::Overwrite(bytes) => bytes.len(),
                        Write::Resume { len, bytes, .. } => *len as usize + bytes.len(),
                        _ => 0,
                    };
                    machine.has_failed = needed as u64 > self.capacity;
                    if machine.has_failed {
                        member.handle_stored(self.now, Err("no space left on device".to_owned()));
                        continue;
                    }
                    match write {
                        Write::Append(bytes) => machine.file.extend_from_slice(&bytes),
                        Write::Replace(bytes) | Write::Overwrite(bytes) => machine.file = bytes.into(),
                        Write::Resume { len, bytes, .. } => _ = machine.file.splice(len as usize.., bytes),
                        other => panic!("{other:?}"),
                    }
                    machine.commit = Some(commit.encode(0).into());
                    member.handle_stored(self.now, Ok(ticket));
                }
                _ => {}
            }
        }
        for (to, datagram) in &sent {
            let to = (0..self.machines.len()).find(|&i| address(i) == *to).unwrap();
            if (self.cut_off == Some(i)) == (self.cut_off == Some(to)) {
                self.machines[to].process.as_mut().unwrap().0.handle_datagram(self.now, address(i), datagram.clone());
            }
        }
        is_busy || !sent.is_empty()
    }
}
