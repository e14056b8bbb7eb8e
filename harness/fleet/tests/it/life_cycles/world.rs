//! The pods, with their processes and volumes, and the network between them.

use super::dns::{self, Dns};
use super::oracle::{Oracle, Rule, Stuck};
use super::setup::{Naming, PODS, Setup, name};
use super::workload::{Program, locked};
use harness_fleet::{Bytes, Directory, Effect, Fleet, Services, Start, Stepped, Volume};
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use testnet::tasks::Tasks;
use testnet::{Driver, LinkProfile, Network, ms, seconds};
use tokio::sync::{Notify, oneshot};

/// The wall clock at the start of a run.
const EPOCH: Duration = seconds(1_700_000_000);
const LARGE_VOLUME: usize = 1 << 30;

#[derive(Clone)]
pub(super) enum Input {
    Datagram {
        from: SocketAddr,
        to: SocketAddr,
        bytes: Bytes,
    },
    /// The liveness connection of this pod was closed.
    HangUp(usize),
}

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Exit {
    Leaves,
    /// Its machine closes its connections.
    IsKilled,
    LosesPower,
}

pub(super) struct Process {
    member: Stepped,
    /// `None` while it leaves.
    tasks: Option<Tasks>,
    pub(super) program: Arc<Program>,
    address: SocketAddr,
    /// What its clock is ahead of the true time.
    offset: Duration,
    lease: Option<Duration>,
    /// The locks that it competes for.
    locks: BTreeSet<usize>,
}

#[derive(Default)]
pub(super) struct Pod {
    pub(super) process: Option<Process>,
    pub(super) directory: Directory,
    pub(super) volume: Volume,
    /// Whether no sync returns.
    pub(super) is_stalled: bool,
    ring_sequence: u64,
}

pub(super) struct World {
    pub(super) net: Network<Input>,
    pub(super) setup: Setup,
    pub(super) pods: [Pod; PODS],
    /// The number of locks in use.
    pub(super) locks: usize,
    pub(super) is_bootstrapped: bool,
    /// Whether a planned operation is in progress.
    pub(super) is_planned: bool,
    processes: u64,
    dns: Arc<Mutex<Dns>>,
    oracle: Arc<Mutex<Oracle>>,
}

impl World {
    pub(super) fn new(seed: u64, setup: Setup) -> World {
        let volume = Volume { capacity: setup.capacity, ..Volume::default() };
        let world = World {
            net: Network::new(seed, PODS, LinkProfile::delayed(100, 400)),
            setup,
            pods: std::array::from_fn(|_| Pod { volume, ..Pod::default() }),
            locks: 1,
            is_bootstrapped: false,
            is_planned: false,
            processes: 0,
            dns: Arc::default(),
            oracle: Arc::default(),
        };
        world.note(format_args!("{:?}", world.setup));
        world
    }

    pub(super) fn oracle(&self) -> MutexGuard<'_, Oracle> {
        let mut oracle = locked(&self.oracle);
        oracle.now = self.net.now;
        oracle
    }

    pub(super) fn dns(&self) -> MutexGuard<'_, Dns> {
        locked(&self.dns)
    }

    pub(super) fn note(&self, what: impl Display) {
        self.oracle().note(format_args!("  {what}"));
    }

    pub(super) fn members(&self) -> Vec<usize> {
        self.setup.members.iter().copied().collect()
    }

    pub(super) fn running(&self) -> Vec<usize> {
        (0..PODS).filter(|&pod| self.pods[pod].process.is_some()).collect()
    }

    pub(super) fn process(&mut self, pod: usize) -> &mut Process {
        self.pods[pod].process.as_mut().expect("the pod runs")
    }

    /// The address of a pod, which gets one if it has none.
    pub(super) fn schedule(&mut self, pod: usize) -> SocketAddr {
        let free = self.dns().free_addresses();
        let free = *free.choose(&mut self.net.rng).expect("there are more addresses than pods");
        *self.dns().records[pod].get_or_insert(if self.setup.naming == Naming::Addresses {
            dns::address(pod)
        } else {
            free
        })
    }

    /// Starts a process with the present setup.
    pub(super) fn start(&mut self, pod: usize) -> Result<(), Stuck> {
        let (address, dns, oracle) = (self.schedule(pod), self.dns.clone(), self.oracle.clone());
        self.note(format_args!("{} starts at {}", name(pod), address.ip()));
        let config = self.setup.config(pod).resolver(move |host| locked(&dns).resolve(locked(&oracle).now, pod, host));
        let offset = ms(self.net.rng.random_range(1000..1_000_000));
        let now = self.net.now + offset;
        let (mut member, fleet) = Stepped::with_config(config, self.incarnation(pod, address), now)
            .map_err(|error| self.oracle().report(Rule::Completes, format!("{} cannot join: {error}", name(pod))))?;
        if self.setup.state_dir {
            member.handle_capacity(now, self.setup.capacity.unwrap_or(LARGE_VOLUME) as u64);
        }
        self.processes += 1;
        let (oracle, renewed, hand_over) = (self.oracle.clone(), Notify::new(), Notify::new());
        let program = Arc::new(Program { pod, process: self.processes, fleet, oracle, renewed, hand_over });
        let writes = program.clone().write(self.setup.write_interval);
        let (tasks, locks) = (Some(Tasks::new(std::iter::empty(), now, 0)), BTreeSet::new());
        self.pods[pod].process = Some(Process { member, tasks, program, address, offset, lease: None, locks });
        self.net.start(pod);
        self.spawn(pod, |_| writes);
        (0..self.locks).for_each(|lock| self.compete(pod, lock));
        Ok(())
    }

    fn incarnation(&mut self, pod: usize, address: SocketAddr) -> Start {
        let fixed = self.members().into_iter().filter(|_| self.setup.naming == Naming::Addresses);
        let addresses = fixed.map(|other| (other, dns::address(other))).chain([(pod, address)]);
        let (Pod { directory, ring_sequence, .. }, wall_clock) = (&mut self.pods[pod], EPOCH + self.net.now);
        Start {
            name: name(pod),
            addresses: addresses.map(|(pod, at)| (name(pod), vec![at])).collect(),
            run: wall_clock.as_nanos() as u64 + self.processes,
            ring_sequence: (wall_clock.as_millis() as u64).max(*ring_sequence),
            seed: self.net.rng.random(),
            stored: self.setup.state_dir.then(|| directory.open()),
            commit: directory.commit(),
            links: true,
        }
    }

    /// Lets a pod compete for a lock, unless it does.
    pub(super) fn compete(&mut self, pod: usize, lock: usize) {
        let program = self.process(pod).program.clone();
        if !self.process(pod).locks.insert(lock) {
            return;
        }
        if lock == 0 || self.net.rng.random() {
            self.spawn(pod, |_| program.campaign(lock));
        } else {
            self.spawn(pod, |_| program.acquire(lock));
        }
    }

    /// Starts a task in a pod's process.
    pub(super) fn spawn<F>(&mut self, pod: usize, task: impl FnOnce(Fleet) -> F) -> oneshot::Receiver<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let ((sender, result), process) = (oneshot::channel(), self.process(pod));
        let (task, tasks) = (task(process.program.fleet.clone()), process.tasks.as_mut().expect("it is not leaving"));
        tasks.spawn(Box::pin(async move { drop(sender.send(task.await)) }));
        result
    }

    /// Ends the processes of some pods at once, and waits until they are gone. The pods keep their addresses.
    pub(super) fn stop(&mut self, pods: &[usize], exit: Exit) {
        for &pod in pods {
            self.note(format_args!("{} ends: {exit:?}", name(pod)));
            self.oracle().ended(pod);
            if exit == Exit::Leaves {
                let (now, process) = (self.net.now, self.process(pod));
                process.member.set(now + process.offset);
                process.tasks = None;
                process.member.leave();
            } else {
                self.end(pod, exit);
            }
        }
        self.wait_for("members to leave", ms(5), seconds(120), |world| {
            pods.iter().all(|&pod| world.pods[pod].process.is_none())
        });
    }

    fn end(&mut self, pod: usize, exit: Exit) {
        let Pod { process, directory, volume, is_stalled, .. } = &mut self.pods[pod];
        *process = None;
        while let Some(due) = directory.due().filter(|_| exit == Exit::Leaves && !*is_stalled) {
            directory.poll(due, volume);
        }
        directory.interrupt(volume, |count| self.net.rng.random_range(0..count));
        if !self.setup.state_dir && self.running().len() * 2 <= self.setup.members.len() {
            self.note("without state_dir, data lasts only while a majority runs");
            self.oracle().acknowledged.clear();
        }
        if exit != Exit::LosesPower {
            self.running().into_iter().for_each(|other| self.net.send(pod, other, Input::HangUp(pod)));
        }
    }

    fn carry_out(&mut self, pod: usize, effect: Effect) {
        match effect {
            Effect::Transmit(to, bytes) => {
                let from = self.process(pod).address;
                let listens = |pod: &Pod| pod.process.as_ref().is_some_and(|process| process.address == to);
                if let Some(receiver) = self.pods.iter().position(listens) {
                    self.net.send(pod, receiver, Input::Datagram { from, to, bytes });
                }
            }
            Effect::Ring(sequence) if self.setup.state_dir => self.pods[pod].ring_sequence = sequence,
            Effect::Write(ticket, write, commit) => {
                let Pod { directory, volume, .. } = &mut self.pods[pod];
                directory.write(self.net.now, volume, ticket, write, commit.encode(0).into());
            }
            Effect::Log(line) if testkit::wants_trace() => {
                println!("{:8.3}       {}: {line}", self.net.now.as_secs_f64(), name(pod));
            }
            Effect::Ring(_) | Effect::Log(_) => {}
        }
    }
}

impl Process {
    /// Runs the member and the program alternately, until both wait.
    fn advance(&mut self, now: Duration) {
        loop {
            self.member.settle(now);
            let lease = self.member.services().and_then(Services::lease);
            if std::mem::replace(&mut self.lease, lease) != lease {
                self.program.renewed.notify_waiters();
            }
            let Some(tasks) = &mut self.tasks else { return };
            if !tasks.run(now) {
                return assert_eq!(tasks.panic, None);
            }
        }
    }
}

impl Driver for World {
    type Input = Input;

    fn net(&mut self) -> &mut Network<Input> {
        &mut self.net
    }

    fn poll_timeout(&self, pod: usize) -> Option<Duration> {
        let Pod { process, directory, is_stalled, .. } = &self.pods[pod];
        let Process { member, tasks, offset, .. } = process.as_ref()?;
        let timers = member.poll_timeout().into_iter().chain(tasks.as_ref().map(|tasks| tasks.due));
        let first = timers.map(|at| at.saturating_sub(*offset)).chain(directory.due().filter(|_| !is_stalled)).min()?;
        Some(first.max(self.net.now + Duration::from_micros(1)))
    }

    fn handle_timeout(&mut self, pod: usize) {
        self.handle_backlog(pod);
    }

    fn handle_input(&mut self, pod: usize, input: Input) {
        let Some(Process { member, address, offset, .. }) = &mut self.pods[pod].process else { return };
        let now = self.net.now + *offset;
        match input {
            Input::Datagram { from, to, bytes } if to == *address => member.handle_datagram(now, from, bytes),
            Input::Datagram { .. } => {}
            Input::HangUp(other) => member.handle_hang_up(now, &name(other)),
        }
    }

    fn drain(&mut self, pod: usize) {
        let Pod { process: Some(process), directory, volume, is_stalled, .. } = &mut self.pods[pod] else { return };
        if self.net.is_paused(pod) {
            return;
        }
        locked(&self.oracle).now = self.net.now;
        let now = self.net.now + process.offset;
        if !*is_stalled && let Some(done) = directory.poll(self.net.now, volume) {
            process.member.handle_stored(now, done.map_err(|error| error.to_string()));
        }
        process.advance(now);
        let has_left = process.tasks.is_none() && process.member.services().is_none();
        while let Some(effect) = self.process(pod).member.poll_output() {
            self.carry_out(pod, effect);
        }
        if has_left {
            self.end(pod, Exit::Leaves);
        }
    }

    fn describe(&self) -> String {
        let views =
            self.pods.iter().filter_map(|pod| pod.process.as_ref()).map(|Process { member, program, .. }| {
                let view = member.view().map_or("it has left".to_owned(), |view| view.to_string());
                format!("\n           {}: {view}", program.fleet.name())
            });
        views.collect()
    }
}
