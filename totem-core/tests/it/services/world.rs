//! Members with services in virtual time: a clock, a disk and a process of its own for each, and a network between
//! them; all from one seed.

use super::checker::Checker;
use super::disk::{Disk, Files, Pending};
use bytes::Bytes;
use rand::RngExt;
use std::collections::BTreeMap;
use std::time::Duration;
use testnet::{Driver, LinkProfile, Network, ms};
use totem_core::config::Timers;
use totem_core::member::{self, LinkIx, Member};
use totem_core::ring;
use totem_core::services::{Config, Event, Identity, Output, RawEnsemble, Request, RequestId, Services, Told};
use totem_core::wire::NodeId;

pub(crate) fn id(i: usize) -> NodeId {
    NodeId(i as u32 + 1)
}

/// A clock that runs a little too fast or too slow, or stands.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Clock {
    since: Duration,
    shown: Duration,
    /// Millionths of its rate by which it is off; a million less: it stands.
    drift: i64,
}

impl Clock {
    pub(crate) fn read(&self, now: Duration) -> Duration {
        let passed = (now.saturating_sub(self.since)).as_nanos() as i128;
        self.shown + Duration::from_nanos((passed * i128::from(1_000_000 + self.drift) / 1_000_000) as u64)
    }

    /// The true time at which it shows this.
    fn when(&self, shown: Duration) -> Duration {
        let rest = shown.saturating_sub(self.shown).as_nanos() as i128 * 1_000_000;
        let rate = i128::from(1_000_000 + self.drift).max(1);
        self.since + Duration::from_nanos(u64::try_from((rest + rate - 1) / rate).unwrap_or(u64::MAX / 4))
    }

    pub(crate) fn set_drift(&mut self, now: Duration, drift: i64) {
        *self = Self { since: now, shown: self.read(now), drift };
    }
}

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) process: Option<RawEnsemble>,
    pub(crate) clock: Clock,
    pub(crate) disk: Disk,
    /// The driver read its clock, was stopped, and goes on with what it read.
    stale: Option<Duration>,
    /// The machine slept: its clock stands.
    asleep: bool,
    pub(crate) runs: u64,
    /// Its program has turned the fast path off.
    pub(crate) ring_only: bool,
}

const HEALTHY_WRITE_MS: u64 = 2;

pub(crate) struct World {
    /// Carries datagrams with their senders.
    pub(crate) net: Network<(usize, Bytes)>,
    pub(crate) machines: Vec<Machine>,
    /// The greatest delay of a write.
    pub(crate) write_ms: u64,
    pub(crate) config: Config,
    member: member::Config,
    pub(crate) checker: Checker,
    pub(crate) steps: u64,
    /// The members whose storage may lose what was synced.
    pub(crate) unreliable: Vec<usize>,
    /// A deliberate bug: members start without their commit records.
    pub(crate) ignores_commits: bool,
    /// What processes that have ended did on the fast path.
    ended: Tally,
}

/// How often each thing was done.
pub(crate) type Tally = BTreeMap<&'static str, u64>;

fn count(tally: &mut Tally, process: &RawEnsemble) {
    let stats = process.member().fast_path_stats().unwrap_or_default();
    let counts = [
        ("terms", stats.terms),
        ("delivered", stats.delivered),
        ("unsettled", stats.unsettled),
        ("repeats", stats.repeats),
        ("handovers", stats.handovers),
        ("given up", stats.given_up),
    ];
    counts.into_iter().for_each(|(name, n)| *tally.entry(name).or_default() += n);
}

impl World {
    /// `drift`: the greatest deviation of a clock, in millionths; half of the clocks are at the ends.
    pub(crate) fn new(seed: u64, nodes: usize, drift: i64, adjust: impl FnOnce(&mut Config, &Timers)) -> Self {
        let mut net = Network::new(seed, nodes, LinkProfile::delayed(500, 1500));
        net.trace = testkit::wants_trace().then(Vec::new);
        let ids: Vec<_> = (0..nodes).map(id).collect();
        let timers = Timers::with(&[("token", 1000), ("seqno_unchanged_const", 3)], nodes);
        let member = member::Config { ring: ring::Config::derive(timers.clone()), ..member::Config::for_nodes(&ids) };
        let mut config = Config::new(ids).in_memory();
        config.fast_path = true;
        adjust(&mut config, &timers);
        let machines = (0..nodes).map(|_| {
            let drift = [-drift, drift, net.rng.random_range(-drift..=drift)][net.rng.random_range(0..3)];
            let clock = Clock { since: Duration::ZERO, shown: ms(net.rng.random_range(0..1_000_000)), drift };
            Machine { clock, ..Machine::default() }
        });
        Self {
            machines: machines.collect(),
            net,
            write_ms: HEALTHY_WRITE_MS,
            config,
            member,
            checker: Checker::default(),
            steps: 0,
            unreliable: (0..nodes).collect(),
            ignores_commits: false,
            ended: Tally::new(),
        }
    }

    pub(crate) fn is_running(&self, i: usize) -> bool {
        self.machines[i].process.is_some() && !self.net.is_paused(i)
    }

    /// The clock of a node, as its driver reads it now.
    pub(crate) fn clock(&self, i: usize) -> Duration {
        let machine = &self.machines[i];
        machine.stale.unwrap_or_else(|| machine.clock.read(self.net.now))
    }

    pub(crate) fn start(&mut self, i: usize) {
        let now = self.clock(i);
        let machine = &mut self.machines[i];
        machine.runs += 1;
        let (node, run) = (id(i), machine.runs);
        let identity = member::Identity {
            ring_sequence: machine.disk.ring_sequence,
            ..member::Identity::new(node, self.net.seed)
        };
        let mut member = Member::new(self.member.clone().without_quorum(), identity, now).unwrap();
        member.rely_on_storage();
        let files = &machine.disk.files;
        let commit = files.commit().filter(|_| !self.ignores_commits);
        let mut identity = Identity::new(node, run).with_stored(files.state.clone().into()).with_commit(commit);
        identity.nonce = self.net.seed;
        let mut config = self.config.clone();
        config.fast_path &= !machine.ring_only;
        let mut ensemble = RawEnsemble::new(member, config, identity, now).unwrap();
        ensemble.with_services(now, Checker::equip);
        if let Some(capacity) = machine.disk.capacity {
            ensemble.with_services(now, |services| services.handle_capacity(now, capacity as u64));
        }
        if let Some(reads) = &mut self.checker.reads {
            ensemble.with_services(now, |services| reads.start(i, services));
        }
        machine.process = Some(ensemble);
        self.net.start(i);
        self.drain_and_read(i);
    }

    /// The process ends. `forget`: so does what its disk held of the services; the ring sequence stays.
    pub(crate) fn crash(&mut self, i: usize, forget: bool) {
        let Some(process) = self.machines[i].process.take() else { return };
        count(&mut self.ended, &process);
        let machine = &mut self.machines[i];
        machine.stale = None;
        machine.disk.interrupt(&mut self.net.rng);
        if forget {
            machine.disk.files = Files::default();
        }
        self.checker.ended(i, forget || !self.config.durable);
        self.net.note(format_args!("crash [{i}] forget {forget}"));
    }

    /// The process stands. `stale`: it had just read its clock, and empties its sockets with that when it goes on.
    pub(crate) fn pause(&mut self, i: usize, length: Duration, stale: bool) {
        let now = self.net.now;
        if !self.is_running(i) {
            return;
        }
        let machine = &mut self.machines[i];
        machine.stale = stale.then(|| machine.clock.read(now));
        self.net.pause(i, length);
        self.net.note(format_args!("[{i}] stale clock: {stale}"));
    }

    /// The machine sleeps: its clock stands, and its driver learns of it when it wakes.
    pub(crate) fn sleep(&mut self, i: usize, length: Duration) {
        if !self.is_running(i) {
            return;
        }
        self.pause(i, length, false);
        let machine = &mut self.machines[i];
        let (shown, drift) = (machine.clock.read(self.net.now), machine.clock.drift);
        machine.clock = Clock { since: self.net.now + length, shown, drift };
        machine.asleep = true;
        self.net.note(format_args!("sleep [{i}]"));
    }

    /// A request of the node's user.
    pub(crate) fn request(&mut self, i: usize, request: Request) -> Option<RequestId> {
        if !self.is_running(i) {
            return None;
        }
        let now = self.clock(i);
        let request = self.machines[i].process.as_mut()?.request(now, request);
        self.drain_and_read(i);
        Some(request)
    }

    /// Tells the services of a node something.
    pub(crate) fn with<T>(&mut self, i: usize, f: impl FnOnce(&mut Services) -> T) -> T {
        let now = self.clock(i);
        let result = self.machines[i].process.as_mut().expect("it runs").with_services(now, f);
        self.drain_and_read(i);
        result
    }

    /// Changes the space that a node's state files have.
    pub(crate) fn resize(&mut self, i: usize, capacity: usize) {
        let now = self.clock(i);
        self.machines[i].disk.capacity = Some(capacity);
        self.with(i, |services| services.handle_capacity(now, capacity as u64));
    }

    /// Lets the checker look at what a node has.
    pub(crate) fn check(&mut self, i: usize) {
        let services = self.machines[i].process.as_ref().expect("it runs").services();
        self.net.check(self.checker.check_state(i, services));
    }

    pub(crate) fn services(&self, i: usize) -> Option<&Services> {
        self.machines[i].process.as_ref().map(RawEnsemble::services)
    }

    /// Whom a node takes for the leader of the fast path.
    pub(crate) fn leader(&self, i: usize) -> Option<usize> {
        Some(self.machines[i].process.as_ref()?.member().fast_path_stats()?.leader?.0 as usize - 1)
    }

    /// What all processes have done on the fast path.
    pub(crate) fn fast_path(&self) -> Tally {
        let mut tally = self.ended.clone();
        self.machines.iter().flat_map(|machine| &machine.process).for_each(|process| count(&mut tally, process));
        tally
    }

    /// Carries out the outputs of a node, and lets the checker read from it.
    fn drain_and_read(&mut self, i: usize) {
        self.drain(i);
        let now = self.clock(i);
        if let Some(process) = &mut self.machines[i].process {
            self.net.check(process.with_services(now, |services| self.checker.check_reads(i, services)));
        }
        self.drain(i);
    }

    /// Another process of a node joins the services' group and leaves it: their view ends twice, while the ring stands.
    pub(crate) fn pass_by(&mut self, i: usize) {
        let (now, group) = (self.clock(i), self.config.group.clone());
        self.machines[i].process.as_mut().expect("it runs").with_member(now, |member| {
            member.with_groups(|groups| {
                let client = groups.connect(2);
                // It is refused while the last one has not left.
                let _ = groups.join(client, group, false);
                groups.disconnect(client);
            });
        });
        self.net.note(format_args!("a process of [{i}] passes by"));
        self.drain_and_read(i);
    }

    /// Whether all members have the state of one primary view.
    pub(crate) fn is_whole(&self) -> bool {
        let is_settled = |services: &&Services| services.is_primary() && services.position() == services.delivered();
        let mut positions =
            (0..self.machines.len()).map(|i| self.services(i).filter(is_settled).map(|services| services.position()));
        let first = positions.next().flatten();
        first.is_some() && positions.all(|position| position == first)
    }

    /// Runs until all have the state, at most for `bound`.
    pub(crate) fn settle(&mut self, bound: Duration) -> Duration {
        self.wait_for("all members to have the state", ms(20), bound, Self::is_whole)
    }

    pub(crate) fn heal(&mut self) {
        self.net.heal();
        self.write_ms = HEALTHY_WRITE_MS;
    }
}

impl Driver for World {
    type Input = (usize, Bytes);

    fn net(&mut self) -> &mut Network<Self::Input> {
        &mut self.net
    }

    fn poll_timeout(&self, i: usize) -> Option<Duration> {
        let machine = &self.machines[i];
        let timer = machine.process.as_ref()?.poll_timeout().map(|at| machine.clock.when(at));
        let resumes = (!self.net.backlog[i].is_empty() || machine.asleep).then_some(self.net.paused_until[i]);
        [timer, machine.disk.due(), resumes].into_iter().flatten().min()
    }

    fn handle_timeout(&mut self, i: usize) {
        let true_now = self.net.now;
        if std::mem::take(&mut self.machines[i].asleep) {
            let now = self.clock(i);
            if let Some(process) = &mut self.machines[i].process {
                process.with_services(now, |services| services.handle_suspended(now));
            }
            self.drain_and_read(i);
        }
        self.handle_backlog(i);
        self.machines[i].stale = None;
        while self.machines[i].disk.due().is_some_and(|due| due <= true_now) {
            let now = self.clock(i);
            let machine = &mut self.machines[i];
            let stored = machine.disk.finish(true_now, &mut self.net.rng);
            if let Some(process) = &mut machine.process {
                process.with_services(now, |services| match stored {
                    Some(ticket) => services.handle_stored(now, ticket),
                    None => services.handle_store_failed(now),
                });
            }
            self.drain_and_read(i);
        }
        let now = self.clock(i);
        if let Some(process) = &mut self.machines[i].process
            && process.poll_timeout().is_some_and(|at| at <= now)
        {
            process.handle_timeout(now);
        }
        self.drain_and_read(i);
    }

    fn handle_input(&mut self, i: usize, (from, datagram): Self::Input) {
        let now = self.clock(i);
        if let Some(process) = &mut self.machines[i].process {
            process.handle_datagram(now, LinkIx(0), self.member.peers[from].addresses[0], datagram);
        }
        self.drain_and_read(i);
    }

    fn drain(&mut self, i: usize) {
        while let Some(told) = self.machines[i].process.as_mut().and_then(RawEnsemble::poll_output) {
            match told {
                Told::Member(member::Output::PersistRingSequence(seq)) => self.machines[i].disk.ring_sequence = seq,
                Told::Member(member::Output::Transmit { to, datagram, .. }) => {
                    if let Some(to) = self.member.peers.iter().position(|peer| peer.addresses[0] == to) {
                        self.net.send(i, to, (i, datagram));
                    }
                }
                Told::Services(Output::Persist { ticket, write }) => {
                    let last = self.machines[i].disk.writes.back().map_or(self.net.now, |write| write.done);
                    let done = last.max(self.net.now + ms(self.net.rng.random_range(0..=self.write_ms)));
                    let commit =
                        self.services(i).and_then(|services| services.commit(ticket)).expect("it is under way");
                    self.machines[i].disk.writes.push_back(Pending { done, ticket, write, commit });
                }
                Told::Services(output) => {
                    self.machines[i].disk.handle_output(&output);
                    if !matches!(output, Output::Event(Event::Changed { .. })) {
                        self.net.note(format_args!("[{i}] {output:?}"));
                    }
                    let services = self.machines[i].process.as_ref().expect("it runs").services();
                    self.net.check(self.checker.check_output(i, services, output));
                }
                Told::Member(member::Output::Configuration(change)) => self.net.note(format_args!("[{i}] {change:?}")),
                Told::Member(member::Output::Notice(notice)) => self.net.note(format_args!("[{i}] {notice}")),
                _ => {}
            }
        }
    }

    /// Lets the checker look at all that nodes would do now.
    fn after_step(&mut self) {
        self.steps += 1;
        let awake = self.machines.iter().map(|machine| {
            let process = machine.process.as_ref().filter(|_| !machine.asleep)?;
            Some((process.services(), machine.clock.read(self.net.now)))
        });
        self.net.check(self.checker.check_locks(awake));
    }

    fn describe(&self) -> String {
        let state = |process: &RawEnsemble| {
            let (services, members) = (process.services(), process.member().status().ring.members.len());
            (services.is_primary(), services.position(), services.session(), members)
        };
        self.machines.iter().map(|machine| format!("{:?}\n", machine.process.as_ref().map(state))).collect()
    }
}
