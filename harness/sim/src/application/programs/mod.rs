//! The test's own programs. Each node's process runs them, with the [`Fleet`] that all these processes form over the
//! faulty network.

mod alone;
pub(crate) mod config;
mod deploys;
pub(crate) mod injection;
mod log;
mod panics;
mod process;
pub(crate) mod tracer;

pub(crate) use alone::concerns_programs;

use crate::application::Opaque;
use crate::application::native_agents::Place;
use crate::builder::EPOCH;
use crate::world::host::Power;
use crate::{Disk, Kind, Line, NodeIx, SimEvent, Simulation};
use bytes::Bytes;
use harness_fleet::{Directory, Effect, Fleet, Start, Stepped, Volume};
use log::Log;
use process::Process;
use rand::RngExt;
use std::net::{IpAddr, SocketAddr};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::PathBuf;
use std::time::Duration;
use testnet::tasks::{Task, Tasks};
use totem_core::services::Services;
use tracer::{Probe, Tracer};

/// How soon a process that could not start is started again.
const RESTART: Duration = Duration::from_secs(1);

/// Begins a program.
type Program = Opaque<dyn Fn(Fleet, &Place<'_>) -> Task + Send + Sync>;

// As for `Opaque`.
impl UnwindSafe for Process {}
impl RefUnwindSafe for Process {}

/// A scheduled event of a process.
#[derive(Clone, Debug)]
pub(crate) enum Running {
    /// A datagram arrives.
    Datagram(NodeIx, Bytes),
    /// It is asked to end.
    Stops,
    /// It is started again.
    Restarts,
}

/// The programs of a test, as it describes them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Described {
    pub(crate) all: Vec<Program>,
    configure: Option<config::Configure>,
    disks: Option<config::Disks>,
    pub(crate) deploys: deploys::Deploys,
    /// The limit of runs of the search.
    pub(crate) search: Option<usize>,
}

/// The programs of a simulation, and their processes.
#[derive(Default)]
pub(crate) struct Programs {
    described: Described,
    /// The machines run nothing else.
    pub(crate) alone: bool,
    nodes: Vec<OfNode>,
    /// Processes that were killed. They are dropped with the simulation, because a process that dies cleans up nothing.
    dead_processes: Vec<Process>,
    pub(crate) tracer: Option<Tracer>,
    log: Option<Log>,
}

#[derive(Default)]
struct OfNode {
    process: Option<Process>,
    ring_sequence: u64,
    /// The state directory of its last process.
    state_dir: Option<PathBuf>,
    directory: Directory,
    /// When its member or its directory has something to do, and when anything has, in virtual time.
    works: Duration,
    wakes: Option<Duration>,
    /// Its process shuts down, and is started again so long after its end.
    restarts_after: Option<Duration>,
    /// When its process, which has ended, is started again.
    starts_at: Option<Duration>,
    /// The end of an injected partition. That is kept apart from the test's own cuts, which outlast it.
    cut_off_until: Duration,
}

impl Programs {
    pub(crate) fn new(described: Described, alone: bool) -> Self {
        Programs { described, alone, ..Programs::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.described.all.is_empty()
    }

    /// A node's disk is erased.
    pub(crate) fn erase(&mut self, at: NodeIx) {
        if let Some(node) = self.nodes.get_mut(at) {
            node.directory.remove();
        }
    }

    fn no_space(&self, at: NodeIx) -> Option<String> {
        Some(format!("{}: No space left on device", self.nodes[at].state_dir.as_ref()?.display()))
    }

    /// The services of a node's process, while it runs and its program has not left the fleet.
    pub(crate) fn services(&self, at: NodeIx) -> Option<&Services> {
        self.nodes.get(at)?.process.as_ref()?.member.services()
    }
}

/// Runs code of the programs. Also returns the first panic of a task that they have spawned.
fn observe<T>(log: Option<&Log>, run: impl FnOnce() -> T) -> (T, Option<String>) {
    let run = || harness_fleet::Trace::in_virtual_time(run);
    panics::watch(|| match log {
        Some(log) => log.record(run),
        None => run(),
    })
}

/// The address of a node in the fleet. On one machine no secret is needed.
fn address(node: NodeIx) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, u8::try_from(node + 1).unwrap_or(u8::MAX)], 5505))
}

fn volume(disk: &Disk) -> Volume {
    Volume { full: disk.full, slow: disk.slow, capacity: None }
}

fn place(address: SocketAddr) -> Option<NodeIx> {
    let IpAddr::V4(ip) = address.ip() else { return None };
    usize::from(ip.octets()[3]).checked_sub(1)
}

impl Simulation {
    /// Adds the `tracing` events of the programs to the timeline, as details. Their usual subscriber misses them then.
    pub(crate) fn log_programs(&mut self) {
        self.programs.log = (!self.programs.is_empty()).then(Log::new);
    }

    /// A node's process starts.
    pub(crate) fn programs_start(&mut self, at: NodeIx) {
        if self.programs.is_empty() {
            return;
        }
        self.programs.nodes.resize_with(self.hosts.len(), OfNode::default);
        let host = &self.hosts[at];
        let now = host.clock.local(self.now);
        let version = self.programs.described.deploys.version(at, self.now);
        let started = self.start_member(at, version, now);
        let host = &self.hosts[at];
        match started {
            Ok((member, fleet)) => {
                let place = Place { node: &host.name, resource: "", version, shared: &self.shared };
                let begin = move |program: &Program| panics::unwatched((program.0)(fleet.clone(), &place));
                let (programs, seed) = (self.programs.described.all.iter().map(begin), self.process_seed(at));
                panics::install_hook();
                let (tasks, _) = observe(self.programs.log.as_ref(), || Tasks::new(programs, now, seed));
                self.programs.nodes[at].process = Some(Process::new(tasks, member, version));
                let has_state_dir = self.programs.nodes[at].state_dir.is_some();
                self.programs.tracer.iter_mut().for_each(|tracer| tracer.process_starts(at, version, has_state_dir));
                self.advance_programs(at, true);
            }
            Err(error) if host.disk.full => {
                self.schedule(
                    self.now + RESTART,
                    SimEvent::Program { node: at, boot: host.boot, what: Running::Restarts },
                );
                self.note(Some(at), Kind::Fault, format!("cannot join: {error}"));
            }
            Err(error) => self.check.own_rule(self.now, format!("{} cannot join: {error}", host.name)),
        }
    }

    fn process_seed(&self, at: NodeIx) -> u64 {
        self.hosts[at].config.seed.wrapping_add(u64::from(self.hosts[at].boot) << 32)
    }

    fn start_member(&mut self, at: NodeIx, version: u32, now: Duration) -> Result<(Stepped, Fleet), String> {
        let host = &self.hosts[at];
        // A machine with an old list starts its programs with that, too.
        let is_known = |name: &String| host.config.totem.nodes.iter().any(|node| node.name.as_ref() == Some(name));
        let nodes = self.hosts.iter().map(|host| host.name.clone()).zip((0..).map(address));
        let mut nodes = Vec::from_iter(nodes.filter(|(name, _)| is_known(name)));
        let place = Place { node: &host.name, resource: "", version, shared: &self.shared };
        let config = self.programs.described.config(&place, &nodes)?;
        nodes.retain(|(name, _)| Stepped::lists(&config, name));
        self.programs.nodes[at].state_dir = Stepped::state_dir(&config).map(PathBuf::from);
        if let Some(full) = self.programs.no_space(at).filter(|_| host.disk.full) {
            return Err(full);
        }
        Stepped::with_config(config, self.start_of(at, nodes), now).map_err(|error| error.to_string())
    }

    fn start_of(&mut self, at: NodeIx, members: Vec<(String, SocketAddr)>) -> Start {
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&self.process_seed(at).to_le_bytes());
        let (host, node) = (&self.hosts[at], &mut self.programs.nodes[at]);
        Start {
            name: host.name.clone(),
            addresses: members.into_iter().map(|(name, address)| (name, vec![address])).collect(),
            run: u64::from(host.boot),
            ring_sequence: node.ring_sequence.max(EPOCH * 1000 + self.now.as_millis() as u64),
            seed,
            stored: node.state_dir.is_some().then(|| node.directory.open()),
            commit: node.directory.commit(),
            links: !self.programs.alone || host.config.links.is_some(),
        }
    }

    /// The process has ended.
    pub(crate) fn programs_end(&mut self, at: NodeIx) {
        if let Some(node) = self.programs.nodes.get_mut(at) {
            node.wakes = None;
            node.directory.interrupt(&volume(&self.hosts[at].disk), |count| self.rng.random_range(0..count));
            self.programs.dead_processes.extend(node.process.take());
            node.restarts_after.take().into_iter().for_each(|delay| self.start_after(at, delay));
        }
    }

    /// The clock of a node has jumped, so any timer may be due.
    pub(crate) fn reschedule_programs(&mut self, at: NodeIx) {
        if let Some(node) = self.programs.nodes.get_mut(at).filter(|node| node.wakes.is_some()) {
            (node.works, node.wakes) = (self.now, Some(self.now));
        }
    }

    /// Handles an event for the process of this boot.
    pub(crate) fn handle_program_event(&mut self, at: NodeIx, boot: u32, what: Running) {
        let host = &self.hosts[at];
        if host.boot != boot || host.power != Power::On {
            return;
        }
        if host.paused.is_some() {
            return self.postpone(at, SimEvent::Program { node: at, boot, what });
        }
        let now = host.clock.local(self.now);
        let node = &mut self.programs.nodes[at];
        match what {
            Running::Datagram(from, datagram) => {
                if let Some(process) = &mut node.process {
                    process.member.handle_datagram(now, address(from), datagram);
                }
            }
            Running::Restarts => return self.programs_start(at),
            Running::Stops => {
                let Some(process) = &mut node.process else { return self.end_software(at) };
                // As when `main` returns.
                process.member.set(now);
                process.tasks = None;
                process.member.leave();
            }
        }
        self.advance_programs(at, true);
    }

    /// The first process whose timers come due, and when.
    pub(crate) fn programs_wake_at(&self) -> Option<(Duration, NodeIx)> {
        let (mut first, mut at) = (None, 0);
        // Users' tests run this unoptimised before each step, and iterators would be a tenth of their time.
        while at < self.programs.nodes.len() {
            if let (Some(due), None) = (self.programs.nodes[at].wakes, &self.hosts[at].paused)
                && !matches!(first, Some((earlier, _)) if earlier <= due)
            {
                first = Some((due, at));
            }
            at += 1;
        }
        first
    }

    /// Timers of a process may be due. If only those of its programs may, time passes until one is, or until anything
    /// else happens, and up to `end` at most.
    pub(crate) fn programs_wake(&mut self, at: NodeIx, end: Duration) {
        let node = &mut self.programs.nodes[at];
        node.wakes = None;
        if self.programs.alone && self.now < node.works {
            let others = [self.queue.next_time(), self.programs_wake_at().map(|next| next.0)];
            let (node, clock) = (&mut self.programs.nodes[at], self.hosts[at].clock);
            let tasks = node.process.as_mut().and_then(|process| process.tasks.as_mut());
            if let Some(tasks) = tasks.filter(|tasks| tasks.are_asleep()) {
                let end = others.into_iter().flatten().fold(end.min(node.works), Duration::min);
                let tried = tasks.poll_timers(clock.local(self.now), clock.local(end));
                self.now = self.now.max(clock.virtual_time(tried));
                if tasks.are_asleep() {
                    node.wakes = Some(clock.virtual_time(tasks.due).min(node.works));
                    return;
                }
            }
        }
        self.advance_programs(at, false);
    }

    fn advance_programs(&mut self, at: NodeIx, had_input: bool) {
        let clock = self.hosts[at].clock;
        let now = clock.local(self.now);
        let stored = self.programs.nodes[at].directory.poll(self.now, &volume(&self.hosts[at].disk));
        let stored = stored.map(|done| done.map_err(|_| self.programs.no_space(at).unwrap_or_default()));
        let Programs { nodes, tracer, described, log, .. } = &mut self.programs;
        let probe = tracer.as_mut().map(|tracer| Probe {
            tracer,
            node: at,
            time: self.now,
            newest: nodes.iter().filter_map(|node| Some(node.process.as_ref()?.member.services()?.position())).max(),
            other_versions: described.deploys.others(at, nodes.len(), self.now),
        });
        let Some(process) = &mut nodes[at].process else { return };
        let had_input = had_input || stored.is_some();
        if let Some(done) = stored {
            process.member.handle_stored(now, done);
        }
        let (due, panic) = observe(log.as_ref(), || process.advance(now, had_input, probe));
        let tasks_due = process.tasks.as_ref().map(|tasks| tasks.due).filter(|tasks| *tasks < due);
        let ended = process.tasks.is_none() && process.member.services().is_none();
        let panic = panic.or(process.tasks.as_mut().and_then(|tasks| tasks.panic.take()));
        if let Some(log) = log {
            let line =
                |text| Line { time: self.now, node: Some(self.hosts[at].name.clone()), kind: Kind::Detail, text };
            self.lines.extend(log.take().into_iter().map(line));
        }
        if let Some(text) = panic {
            self.check.own_rule(self.now, format!("the program of {} panicked: {text}", self.hosts[at].name));
        }
        while let Some(effect) =
            self.programs.nodes[at].process.as_mut().and_then(|process| process.member.poll_output())
        {
            self.programs_carry_out(at, effect);
        }
        if ended {
            return self.end_software(at);
        }
        let node = &mut self.programs.nodes[at];
        node.works = clock.virtual_time(due).min(node.directory.due().unwrap_or(Duration::MAX));
        let due = tasks_due.map_or(node.works, |due| clock.virtual_time(due).min(node.works));
        node.wakes = Some(due.max(self.now + Duration::from_micros(1)));
        while let Some(injection) =
            self.programs.tracer.as_mut().and_then(|it| it.delays.pop().or_else(|| it.due.take()))
        {
            self.inject(injection);
        }
    }

    fn programs_carry_out(&mut self, at: NodeIx, effect: Effect) {
        match effect {
            Effect::Ring(sequence) => self.programs.nodes[at].ring_sequence = sequence,
            Effect::Write(ticket, write, commit) => self.programs.nodes[at].directory.write(
                self.now,
                &volume(&self.hosts[at].disk),
                ticket,
                write,
                commit.encode(0).into(),
            ),
            Effect::Log(line) => self.note(Some(at), Kind::Ring, line),
            Effect::Transmit(to, datagram) => {
                let Some(to) = place(to).filter(|&to| to < self.hosts.len()) else { return };
                let nodes = &self.programs.nodes;
                if at != to && self.now < nodes[at].cut_off_until.max(nodes[to].cut_off_until) {
                    return;
                }
                let copy = || Running::Datagram(at, datagram.clone());
                self.send(at, to, 0, |boot| SimEvent::Program { node: to, boot, what: copy() });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::process::TIMER;
    use super::*;
    use crate::scenario::DiskFault;
    use crate::scenario::Event;
    use crate::{Builder, Faults, TestError};
    use harness_fleet::Token;
    use std::sync::{Arc, Mutex};
    use testnet::tasks::TICK;

    /// What all processes write to: who, under which token.
    #[derive(Default)]
    struct Ledger(Mutex<Vec<(String, Token)>>);

    impl Ledger {
        fn write(&self, who: &str, token: Token) {
            self.0.lock().unwrap().push((who.to_owned(), token));
        }

        fn len(&self) -> usize {
            self.0.lock().unwrap().len()
        }

        /// No one writes after a later one has begun.
        fn is_in_order(&self) -> bool {
            self.0.lock().unwrap().is_sorted_by_key(|(_, token)| *token)
        }
    }

    async fn bill(fleet: Fleet, ledger: Arc<Ledger>) {
        let mut billing = fleet.exactly_one("billing");
        while let Some(term) = billing.turn().await {
            let work = async {
                for _ in 0..20 {
                    ledger.write(fleet.name(), term.token());
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            };
            term.run(work).await;
        }
    }

    fn billing(seed: u64) -> Builder {
        Simulation::builder(seed)
            .nodes(&["n1", "n2", "n3"])
            .shared(Ledger::default)
            .program(|fleet, place| bill(fleet, place.shared()))
            .finally(|world| world.shared::<Ledger>().is_in_order())
    }

    const SECONDS: fn(u64) -> Duration = Duration::from_secs;

    #[test]
    fn one_program_works_at_a_time_whatever_happens() {
        billing(1)
            .at(SECONDS(20), Event::Crash("n1".to_owned()))
            .at(SECONDS(30), Event::Boot("n1".to_owned()))
            .at(SECONDS(50), Event::Pause("n2".to_owned(), SECONDS(4)))
            .at(SECONDS(60), Event::Pause("n3".to_owned(), SECONDS(4)))
            .at(SECONDS(70), Event::Pause("n1".to_owned(), SECONDS(4)))
            .until(SECONDS(90))
            .finally(|world| assert!(world.shared::<Ledger>().len() > 1000, "{}", world.shared::<Ledger>().len()))
            .test();
    }

    #[test]
    fn programs_come_through_random_faults_the_same_way_each_time() {
        let written = [(); 2].map(|()| {
            let mut simulation = billing(3).faults(&Faults::standard()).build().unwrap();
            simulation.run_until(SECONDS(120));
            assert_eq!(simulation.violations(), []);
            assert!(simulation.shared.get::<Ledger>().is_in_order());
            std::mem::take(&mut *simulation.shared.get::<Ledger>().0.lock().unwrap())
        });
        assert!(written[0].len() > 500 && written[0] == written[1]);
    }

    #[test]
    fn a_test_waits_for_a_member_that_a_flapping_link_has_kept_out() {
        let has_waited = |world: &crate::World<'_>| world.now() > SECONDS(100) && world.has_quorum("n2");
        billing(37).faults(&Faults::dense()).finally(has_waited).test();
    }

    /// The rule finds a program that keeps working after its lease has expired.
    #[test]
    #[ignore = "slow"]
    fn a_careless_program_is_found() {
        let careless = |fleet: Fleet, place: &Place<'_>| {
            let ledger: Arc<Ledger> = place.shared();
            async move {
                let mut billing = fleet.exactly_one("billing");
                while let Some(term) = billing.turn().await {
                    for _ in 0..100 {
                        ledger.write(fleet.name(), term.token());
                        tokio::time::sleep(Duration::from_millis(50)).await;
                    }
                }
            }
        };
        let alone = |node: &str| {
            let names = ["n1", "n2", "n3"].map(str::to_owned);
            let (one, others) = names.into_iter().partition(|name| name == node);
            Event::Partition(vec![one, others])
        };
        // One of them is at work.
        let test = Simulation::builder(1)
            .nodes(&["n1", "n2", "n3"])
            .shared(Ledger::default)
            .program(careless)
            .at(SECONDS(20), alone("n1"))
            .at(SECONDS(24), Event::Heal)
            .at(SECONDS(30), alone("n2"))
            .at(SECONDS(34), Event::Heal)
            .at(SECONDS(40), alone("n3"))
            .finally(|world| world.shared::<Ledger>().is_in_order());
        let text = test.until(SECONDS(50)).run().unwrap_err().to_string();
        assert!(text.contains(concat!(file!(), ":")) && text.contains("it does not hold"), "{text}");
    }

    /// The map keeps what was answered, and a restarted member has it again.
    #[test]
    fn programs_share_maps_and_see_each_other() {
        let program = |fleet: Fleet, place: &Place<'_>| {
            let ledger: Arc<Mutex<Vec<String>>> = place.shared();
            async move {
                let map = fleet.map("starts");
                let done = map.put(fleet.name(), "here").await;
                std::assert_matches!(done, Ok(_));
                map.current().await.unwrap();
                let seen = map.entries("").await.unwrap().len();
                ledger.lock().unwrap().push(format!("{} sees {seen}", fleet.name()));
                std::future::pending::<()>().await;
            }
        };
        Simulation::builder(1)
            .nodes(&["n1", "n2", "n3"])
            .shared(Mutex::<Vec<String>>::default)
            .program(program)
            .at(SECONDS(20), Event::Crash("n2".to_owned()))
            .at(SECONDS(40), Event::Boot("n2".to_owned()))
            .until(SECONDS(70))
            .finally(|world| {
                let seen = world.shared::<Mutex<Vec<String>>>();
                let seen = seen.lock().unwrap();
                assert!(seen.len() == 4 && seen[3] == "n2 sees 3", "{seen:?}");
            })
            .test();
    }

    /// Invoice numbers, as they were printed.
    type Numbers = Mutex<Vec<u64>>;

    async fn number(fleet: Fleet, printed: Arc<Numbers>) {
        let (mut billing, map) = (fleet.exactly_one("billing"), fleet.map("numbers"));
        while let Some(term) = billing.turn().await {
            let work = async {
                let Ok(last) = map.get("last").await else { return };
                let last = last.map_or(0, |last| String::from_utf8_lossy(&last.value).parse().unwrap());
                if map.put("last", (last + 1).to_string()).await.is_ok() {
                    printed.lock().unwrap().push(last + 1);
                }
                tokio::time::sleep(Duration::from_millis(500)).await;
            };
            term.run(work).await;
        }
    }

    fn numbering() -> Builder {
        Simulation::builder(1)
            .nodes(&["n1", "n2", "n3"])
            .shared(Numbers::default)
            .program(|fleet, place| number(fleet, place.shared()))
            .finally(|world| world.shared::<Numbers>().lock().unwrap().is_sorted_by(|a, b| a < b))
    }

    #[test]
    #[ignore = "slow"]
    fn numbers_survive_a_power_failure_if_there_are_directories() {
        let faults =
            Faults { from: SECONDS(5), until: SECONDS(20), most: 3, blackout: 20, disk: 10, ..Faults::standard() };
        let test = numbering().faults(&faults).seeds(5);
        test.clone().finally(|world| world.shared::<Numbers>().lock().unwrap().len() > 15).test();

        let Err(TestError::Failure(failure)) = test.without_state_dir().run() else { panic!("nothing was lost") };
        assert!(failure.fault_schedule.iter().all(|event| matches!(event.what, Event::Crash(_))), "{failure}");
        let text = failure.to_string();
        assert!(text.contains("has the lease of 'billing'") && !text.contains("heal"), "{text}");
    }

    #[test]
    fn changes_need_a_majority_of_disks_and_wait_for_slow_ones() {
        let mut simulation = numbering().state_dir("/var/lib/billing").build().unwrap();
        let mut printed_after = |node: &str, fault| {
            simulation.order_event(Event::Disk(node.to_owned(), fault));
            simulation.run_until(simulation.now() + SECONDS(10));
            simulation.shared.get::<Numbers>().lock().unwrap().drain(..).count()
        };
        assert!(printed_after("n1", DiskFault::Well) > 12);
        assert!(printed_after("n1", DiskFault::Full) > 18);
        assert!((3..=5).contains(&printed_after("n2", DiskFault::Slow(SECONDS(2)))));
        assert_eq!(printed_after("n2", DiskFault::Full), 0);
        assert!(printed_after("n1", DiskFault::Well) > 15);
        assert!(simulation.timeline().iter().any(|line| line.text.contains("/var/lib/billing: No space left")));
    }

    /// Also where nothing else happens for a long time.
    #[test]
    fn timers_are_as_punctual_as_promised() {
        let program = |_, _: &Place<'_>| async {
            for span in [1, 15, 333, 5000, 40, 20_000].map(Duration::from_millis) {
                let begun = tokio::time::Instant::now();
                tokio::time::sleep(span).await;
                let late = begun.elapsed() - span;
                assert!(late <= TICK.max(span / 100) + TIMER, "{span:?}: {late:?}");
            }
            panic!("all have come");
        };
        let text = Simulation::builder(1).nodes(&["n1"]).program(program).until(SECONDS(30)).run().unwrap_err();
        assert!(text.to_string().contains("all have come"), "{text}");
    }

    #[test]
    fn programs_also_run_beside_a_cluster() {
        billing(1)
            .configure("property stonith-enabled=false\n")
            .at(SECONDS(5), Event::Crash("n1".to_owned()))
            .until(SECONDS(60))
            .finally(|world| world.coordinators().len() == 1 && world.shared::<Ledger>().len() > 900)
            .test();
    }

    #[test]
    fn time_passes_beside_a_loop_whose_calls_are_always_ready() {
        let program = |fleet: Fleet, place: &Place<'_>| {
            let ledger: Arc<Ledger> = place.shared();
            async move {
                let mut billing = fleet.exactly_one("billing");
                while let Some(turn) = billing.turn().await {
                    turn.run(async { ledger.write(fleet.name(), turn.token()) }).await;
                }
            }
        };
        let test = Simulation::builder(1).nodes(&["n1", "n2", "n3"]).shared(Ledger::default).program(program);
        test.until(SECONDS(5)).finally(|world| (1000..1_000_000).contains(&world.shared::<Ledger>().len())).test();
    }

    #[test]
    fn a_panic_of_a_program_fails_the_test() {
        let test = Simulation::builder(1).nodes(&["n1"]).program(|fleet, _| async move {
            panic!("{} has no ledger", fleet.name());
        });
        let text = test.until(SECONDS(5)).run().unwrap_err().to_string();
        assert!(text.contains("the program of n1 panicked: n1 has no ledger"), "{text}");
    }
}
