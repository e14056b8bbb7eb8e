//! Members with services in virtual time: a clock, a disk and a process of its own for each, and a network between
//! them; all from one seed.

use super::checker::{Checker, Violation};
use super::disk::{Disk, Files, Pending};
use bytes::Bytes;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::config::Timers;
use totem_core::member::{self, LinkIx, Member};
use totem_core::ring;
use totem_core::services::{Config, Ensemble, Event, Identity, Output, Request, RequestId, Services, Told};
use totem_core::wire::NodeId;

pub(crate) const fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

pub(crate) fn id(i: usize) -> NodeId {
    NodeId(i as u32 + 1)
}

/// A clock that runs a little too fast or too slow, or stands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    since: Duration,
    shown: Duration,
    /// Millionths of its rate by which it is off; a million less: it stands.
    drift: i64,
}

impl Clock {
    fn new(shown: Duration, drift: i64) -> Self {
        Self { since: Duration::ZERO, shown, drift }
    }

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

pub(crate) struct Machine {
    pub(crate) process: Option<Ensemble>,
    pub(crate) clock: Clock,
    pub(crate) disk: Disk,
    paused_until: Duration,
    /// The driver read its clock, was stopped, and goes on with what it read.
    stale: Option<Duration>,
    /// The machine slept: its clock stands.
    asleep: bool,
    socket: Vec<(usize, Bytes)>,
    pub(crate) runs: u64,
    /// Its program does not know the fast path.
    pub(crate) old: bool,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Arrival {
    at: Duration,
    order: u64,
    from: usize,
    to: usize,
    datagram: Bytes,
}

/// Random network faults and disk latency.
#[derive(Clone, Debug)]
pub(crate) struct LinkProfile {
    /// Datagrams lost, in thousandths.
    pub(crate) loss: u32,
    /// Least and greatest delay in microseconds.
    pub(crate) delay: (u64, u64),
    /// Greatest delay of a write in milliseconds.
    pub(crate) disk: u64,
}

pub(crate) const HEALTHY: LinkProfile = LinkProfile { loss: 0, delay: (500, 1500), disk: 2 };

pub(crate) struct World {
    pub(crate) seed: u64,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) now: Duration,
    pub(crate) machines: Vec<Machine>,
    pub(crate) cut: Vec<Vec<bool>>,
    pub(crate) profile: LinkProfile,
    pub(crate) config: Config,
    member: member::Config,
    pub(crate) checker: Checker,
    arrivals: BinaryHeap<Reverse<Arrival>>,
    order: u64,
    pub(crate) log: Option<Vec<String>>,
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

fn count(tally: &mut Tally, process: &Ensemble) {
    let way = process.member().short_way().unwrap_or_default();
    let counts = [
        ("terms", way.terms),
        ("delivered", way.delivered),
        ("unsettled", way.unsettled),
        ("repeats", way.repeats),
        ("handovers", way.handovers),
        ("given up", way.given_up),
    ];
    counts.into_iter().for_each(|(name, n)| *tally.entry(name).or_default() += n);
}

impl World {
    /// `drift`: the greatest deviation of a clock, in millionths; half of the clocks are at the ends.
    pub(crate) fn new(seed: u64, nodes: usize, drift: i64, adjust: impl FnOnce(&mut Config, &Timers)) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let ids: Vec<_> = (0..nodes).map(id).collect();
        let timers = Timers::with(&[("token", 1000), ("seqno_unchanged_const", 3)], nodes);
        let member = member::Config { ring: ring::Config::derive(timers.clone()), ..member::Config::for_nodes(&ids) };
        let mut config = Config::new(ids);
        config.short_way = true;
        adjust(&mut config, &timers);
        let machines = (0..nodes).map(|_| {
            let drift = [-drift, drift, rng.random_range(-drift..=drift)][rng.random_range(0..3)];
            Machine {
                process: None,
                clock: Clock::new(ms(rng.random_range(0..1_000_000)), drift),
                disk: Disk::default(),
                paused_until: Duration::ZERO,
                stale: None,
                asleep: false,
                socket: Vec::new(),
                runs: 0,
                old: false,
            }
        });
        Self {
            seed,
            now: Duration::ZERO,
            machines: machines.collect(),
            rng,
            cut: vec![vec![false; nodes]; nodes],
            profile: HEALTHY,
            config,
            member,
            checker: Checker::default(),
            arrivals: BinaryHeap::new(),
            order: 0,
            log: std::env::var_os("SERVICES_LOG").map(|_| Vec::new()),
            steps: 0,
            unreliable: (0..nodes).collect(),
            ignores_commits: false,
            ended: Tally::new(),
        }
    }

    pub(crate) fn say(&mut self, what: impl FnOnce() -> String) {
        let now = self.now;
        if let Some(log) = &mut self.log {
            log.push(format!("{now:?} {}", what()));
        }
    }

    #[track_caller]
    pub(crate) fn fail(&self, what: &str) -> ! {
        self.log.iter().flatten().for_each(|line| println!("{line}"));
        panic!(
            "seed {0} at {1:?}: {what}\nrerun: SERVICES_FROM={0} SERVICES_SEEDS=1 SERVICES_LOG=1 cargo test -p \
             totem-core --test it -- --nocapture --exact {2}",
            self.seed,
            self.now,
            std::thread::current().name().unwrap_or_default()
        );
    }

    pub(crate) fn is_running(&self, i: usize) -> bool {
        self.machines[i].process.is_some() && self.machines[i].paused_until <= self.now
    }

    /// The clock of a node, as its driver reads it now.
    pub(crate) fn clock(&self, i: usize) -> Duration {
        let machine = &self.machines[i];
        machine.stale.unwrap_or_else(|| machine.clock.read(self.now))
    }

    // ---- processes ---------------------------------------------------------------------------------------------

    pub(crate) fn start(&mut self, i: usize) {
        let now = self.clock(i);
        let machine = &mut self.machines[i];
        machine.runs += 1;
        let (node, run) = (id(i), machine.runs);
        let identity =
            member::Identity { ring_sequence: machine.disk.ring_sequence, ..member::Identity::new(node, self.seed) };
        let member = Member::new(self.member.clone(), identity, now).unwrap();
        let files = &machine.disk.files;
        let commit = files.commit().filter(|_| !self.ignores_commits);
        let mut identity = Identity::new(node, run).with_stored(files.state.clone().into()).with_commit(commit);
        identity.nonce = self.seed;
        let mut config = self.config.clone();
        config.short_way &= !machine.old;
        let mut ensemble = Ensemble::new(member, config, identity, now).unwrap();
        ensemble.with_services(now, Checker::equip);
        if let Some(reads) = &mut self.checker.reads {
            ensemble.with_services(now, |services| reads.start(i, services));
        }
        machine.process = Some(ensemble);
        machine.paused_until = Duration::ZERO;
        self.say(|| format!("start {node} run {run}"));
        self.drain(i);
    }

    /// The process ends. `forget`: so does what its disk held of the services; the ring sequence stays.
    pub(crate) fn crash(&mut self, i: usize, forget: bool) {
        let Some(process) = self.machines[i].process.take() else { return };
        count(&mut self.ended, &process);
        let machine = &mut self.machines[i];
        machine.socket.clear();
        machine.stale = None;
        machine.disk.interrupt(&mut self.rng);
        if forget {
            machine.disk.files = Files::default();
        }
        self.checker.ended(i, forget || !self.config.durable);
        self.say(|| format!("crash {} forget {forget}", id(i)));
    }

    /// The process stands. `stale`: it had just read its clock, and empties its sockets with that when it goes on.
    pub(crate) fn pause(&mut self, i: usize, length: Duration, stale: bool) {
        let now = self.now;
        if !self.is_running(i) {
            return;
        }
        let machine = &mut self.machines[i];
        machine.stale = stale.then(|| machine.clock.read(now));
        machine.paused_until = now + length;
        self.say(|| format!("pause {} for {length:?} stale {stale}", id(i)));
    }

    /// The machine sleeps: its clock stands, and its driver learns of it when it wakes.
    pub(crate) fn sleep(&mut self, i: usize, length: Duration) {
        if !self.is_running(i) {
            return;
        }
        self.pause(i, length, false);
        let machine = &mut self.machines[i];
        let (shown, drift) = (machine.clock.read(self.now), machine.clock.drift);
        machine.clock = Clock { since: self.now + length, shown, drift };
        machine.asleep = true;
        self.say(|| format!("sleep {}", id(i)));
    }

    /// A request of the node's user.
    pub(crate) fn request(&mut self, i: usize, request: Request) -> Option<RequestId> {
        if !self.is_running(i) {
            return None;
        }
        let now = self.clock(i);
        let request = self.machines[i].process.as_mut()?.request(now, request);
        self.drain(i);
        Some(request)
    }

    /// Tells the services of a node something.
    pub(crate) fn with<T>(&mut self, i: usize, f: impl FnOnce(&mut Services) -> T) -> T {
        let now = self.clock(i);
        let result = self.machines[i].process.as_mut().expect("it runs").with_services(now, f);
        self.drain(i);
        result
    }

    /// Lets the checker look at what a node has.
    pub(crate) fn check(&mut self, i: usize) {
        let services = self.machines[i].process.as_ref().expect("it runs").services();
        if let Err(what) = self.checker.check_state(i, services) {
            self.fail(&what.to_string());
        }
    }

    pub(crate) fn services(&self, i: usize) -> Option<&Services> {
        self.machines[i].process.as_ref().map(Ensemble::services)
    }

    /// Whom a node takes for the leader of the fast path.
    pub(crate) fn leader(&self, i: usize) -> Option<usize> {
        Some(self.machines[i].process.as_ref()?.member().short_way()?.leader?.0 as usize - 1)
    }

    /// What all processes have done on the fast path.
    pub(crate) fn fast_path(&self) -> Tally {
        let mut tally = self.ended.clone();
        self.machines.iter().flat_map(|machine| &machine.process).for_each(|process| count(&mut tally, process));
        tally
    }

    // ---- time --------------------------------------------------------------------------------------------------

    fn next(&self) -> Option<(Duration, Option<usize>)> {
        let arrival = self.arrivals.peek().map(|a| (a.0.at, None));
        let timers = self.machines.iter().enumerate().filter_map(|(i, machine)| {
            let process = machine.process.as_ref()?;
            let due = process.poll_timeout().map(|at| machine.clock.when(at));
            let write = machine.disk.due();
            let waiting = (!machine.socket.is_empty() || machine.asleep).then_some(machine.paused_until);
            Some((due.into_iter().chain(write).chain(waiting).min()?.max(machine.paused_until), Some(i)))
        });
        timers.chain(arrival).min_by_key(|&(at, who)| (at, who))
    }

    pub(crate) fn run_until(&mut self, end: Duration) {
        let mut stuck = 0;
        while let Some((at, who)) = self.next().filter(|next| next.0 <= end) {
            stuck = if at > self.now { 0 } else { stuck + 1 };
            if stuck > 100_000 {
                self.fail("time stands still");
            }
            self.steps += 1;
            self.now = self.now.max(at);
            match who {
                Some(i) => self.wake(i),
                None => self.arrive(),
            }
            if let Err(what) = self.check_locks() {
                self.fail(&what.to_string());
            }
        }
        self.now = self.now.max(end);
    }

    pub(crate) fn run(&mut self, length: Duration) {
        self.run_until(self.now + length);
    }

    /// Lets the checker look at all that nodes would do now.
    fn check_locks(&mut self) -> Result<(), Violation> {
        let clocks: Vec<_> = (0..self.machines.len()).map(|i| self.machines[i].clock.read(self.now)).collect();
        let awake = self.machines.iter().zip(clocks).map(|(machine, now)| {
            machine.process.as_ref().filter(|_| !machine.asleep).map(|process| (process.services(), now))
        });
        self.checker.check_locks(awake)
    }

    fn wake(&mut self, i: usize) {
        let true_now = self.now;
        if std::mem::take(&mut self.machines[i].asleep) {
            let now = self.clock(i);
            if let Some(process) = &mut self.machines[i].process {
                process.with_services(now, |services| services.handle_suspended(now));
            }
            self.drain(i);
        }
        for (from, datagram) in std::mem::take(&mut self.machines[i].socket) {
            self.receive(i, from, datagram);
        }
        self.machines[i].stale = None;
        while self.machines[i].disk.due().is_some_and(|due| due <= true_now) {
            let now = self.clock(i);
            let machine = &mut self.machines[i];
            let stored = machine.disk.finish(true_now, &mut self.rng);
            if let Some(process) = &mut machine.process {
                process.with_services(now, |services| match stored {
                    Some(ticket) => services.handle_stored(now, ticket),
                    None => services.handle_store_failed(now),
                });
            }
            self.drain(i);
        }
        let now = self.clock(i);
        if let Some(process) = &mut self.machines[i].process
            && process.poll_timeout().is_some_and(|at| at <= now)
        {
            process.handle_timeout(now);
        }
        self.drain(i);
    }

    fn arrive(&mut self) {
        let Some(Reverse(Arrival { from, to, datagram, .. })) = self.arrivals.pop() else { return };
        let machine = &mut self.machines[to];
        if machine.paused_until > self.now {
            if machine.process.is_some() && machine.socket.len() < 500 {
                machine.socket.push((from, datagram));
            }
            return;
        }
        self.receive(to, from, datagram);
    }

    fn receive(&mut self, i: usize, from: usize, datagram: Bytes) {
        let now = self.clock(i);
        let from = self.member.peers[from].addresses[0];
        if let Some(process) = &mut self.machines[i].process {
            process.handle_datagram(now, LinkIx(0), from, datagram);
        }
        self.drain(i);
    }

    fn transmit(&mut self, from: usize, to: SocketAddr, datagram: Bytes) {
        let Some(to) = self.member.peers.iter().position(|peer| peer.addresses[0] == to) else { return };
        if self.cut[from][to] || self.rng.random_range(0..1000) < self.profile.loss {
            return;
        }
        let delay = self.rng.random_range(self.profile.delay.0..=self.profile.delay.1);
        self.order += 1;
        let at = self.now + Duration::from_micros(delay);
        self.arrivals.push(Reverse(Arrival { at, order: self.order, from, to, datagram }));
    }

    fn drain(&mut self, i: usize) {
        self.drain_outputs(i);
        let now = self.clock(i);
        if let Some(process) = &mut self.machines[i].process
            && let Err(what) = process.with_services(now, |services| self.checker.check_reads(i, services))
        {
            self.fail(&what);
        }
        self.drain_outputs(i);
    }

    fn drain_outputs(&mut self, i: usize) {
        while let Some(told) = self.machines[i].process.as_mut().and_then(Ensemble::poll_output) {
            match told {
                Told::Member(member::Output::PersistRingSequence(seq)) => self.machines[i].disk.ring_sequence = seq,
                Told::Member(member::Output::Transmit { to, datagram, .. }) => self.transmit(i, to, datagram),
                Told::Services(Output::Persist { ticket, write }) => {
                    let last = self.machines[i].disk.writes.back().map_or(self.now, |write| write.done);
                    let done = last.max(self.now + ms(self.rng.random_range(0..=self.profile.disk)));
                    let commit =
                        self.services(i).and_then(|services| services.commit(ticket)).expect("it is under way");
                    self.machines[i].disk.writes.push_back(Pending { done, ticket, write, commit });
                }
                Told::Services(output) => {
                    self.machines[i].disk.handle_output(&output);
                    if !matches!(output, Output::Event(Event::Changed { .. })) {
                        self.say(|| format!("{} {output:?}", id(i)));
                    }
                    let services = self.machines[i].process.as_ref().map(Ensemble::services);
                    if let Some(services) = services
                        && let Err(what) = self.checker.check_output(i, services, output)
                    {
                        self.fail(&what.to_string());
                    }
                }
                Told::Member(member::Output::Configuration(change)) => self.say(|| format!("{} {change:?}", id(i))),
                Told::Member(member::Output::Notice(notice)) => self.say(|| format!("{} {notice}", id(i))),
                _ => {}
            }
        }
    }

    // ---- faults ------------------------------------------------------------------------------------------------

    pub(crate) fn partition(&mut self, side: impl Fn(usize) -> u32) {
        let nodes = self.machines.len();
        for a in 0..nodes {
            for b in 0..nodes {
                self.cut[a][b] = side(a) != side(b);
            }
        }
        let sides: Vec<_> = (0..nodes).map(side).collect();
        self.say(|| format!("partition {sides:?}"));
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
        self.say(|| format!("a process of {} passes by", id(i)));
        self.drain(i);
    }

    pub(crate) fn heal(&mut self) {
        self.cut.iter_mut().for_each(|row| row.fill(false));
        self.profile = HEALTHY;
        self.say(|| "heal".to_owned());
    }

    /// When the last pause ends.
    pub(crate) fn all_awake(&self) -> Duration {
        self.machines.iter().map(|machine| machine.paused_until).max().unwrap_or_default().max(self.now)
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
        let start = self.now;
        while !self.is_whole() {
            if self.now > start + bound {
                let state = |i| {
                    self.services(i).map(|s| {
                        (
                            s.is_primary(),
                            s.position(),
                            s.session(),
                            self.machines[i].process.as_ref().map(|p| p.member().status().ring.members.len()),
                        )
                    })
                };
                let states: Vec<_> = (0..self.machines.len()).map(state).collect();
                self.fail(&format!("not whole after {bound:?}: {states:?}"));
            }
            self.run(ms(20));
        }
        self.now - start
    }
}
