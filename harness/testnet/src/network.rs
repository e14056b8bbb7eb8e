//! A datagram network with loss, duplication, reordering, one-way cuts and paused receivers.

use crate::Queue;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::fmt::Display;
use std::time::Duration;

/// The random faults of all paths. The default is a perfect network without delay.
#[derive(Clone, Copy, Debug, Default)]
pub struct LinkProfile {
    /// Chance of loss, in thousandths.
    pub loss: u32,
    /// Chance of a second copy, in thousandths. Unlike zero, `None` draws no random number.
    pub duplicate: Option<u32>,
    /// Least and greatest delay in microseconds; a wide range reorders.
    pub delay: (u64, u64),
}

impl LinkProfile {
    /// A profile whose only fault is a delay in this range of microseconds.
    pub const fn delayed(least: u64, greatest: u64) -> Self {
        LinkProfile { loss: 0, duplicate: None, delay: (least, greatest) }
    }
}

/// The faults of one direction between two nodes, which add to the [`LinkProfile`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Path {
    /// Whether nothing passes.
    pub is_cut: bool,
    /// Chance of loss, in thousandths.
    pub loss: u32,
    /// Constant delay.
    pub delay: Duration,
}

/// Virtual time, and the inputs that are on their way to nodes. Nodes are numbered from 0.
pub struct Network<I> {
    /// The seed of the run.
    pub seed: u64,
    /// The source of all random choices, including those of the test.
    pub rng: ChaCha8Rng,
    /// The virtual time.
    pub now: Duration,
    /// The current random faults.
    pub profile: LinkProfile,
    /// The paths, by sender and then by receiver.
    pub paths: Vec<Vec<Path>>,
    /// For each node, the time before which it handles neither timers nor inputs.
    pub paused_until: Vec<Duration>,
    /// For each node, what arrived during a pause.
    pub backlog: Vec<Vec<I>>,
    /// Future inputs, each with its receiver.
    pub queue: Queue<(usize, I)>,
    /// The number of datagrams sent, including lost ones.
    pub sent: u64,
    /// Whether the timer of one node also wakes the others, although nothing is due there.
    pub spurious_wakeups: bool,
    /// The trace of the run, if one is wanted.
    pub trace: Option<Vec<String>>,
    healthy: LinkProfile,
}

impl<I> Default for Network<I> {
    fn default() -> Self {
        Network::new(0, 0, LinkProfile::default())
    }
}

impl<I> Network<I> {
    /// A network in which all nodes reach each other.
    pub fn new(seed: u64, nodes: usize, healthy: LinkProfile) -> Self {
        Network {
            seed,
            rng: ChaCha8Rng::seed_from_u64(seed),
            now: Duration::ZERO,
            profile: healthy,
            paths: vec![vec![Path::default(); nodes]; nodes],
            paused_until: vec![Duration::ZERO; nodes],
            backlog: (0..nodes).map(|_| Vec::new()).collect(),
            queue: Queue::default(),
            sent: 0,
            spurious_wakeups: false,
            trace: None,
            healthy,
        }
    }

    /// Schedules an input that network faults do not affect.
    pub fn schedule(&mut self, delay: Duration, to: usize, input: I) {
        self.queue.push(self.now + delay, (to, input));
    }

    /// Sends a datagram. Regression seeds depend on the order of the random draws here.
    pub fn send(&mut self, from: usize, to: usize, datagram: I)
    where
        I: Clone,
    {
        self.sent += 1;
        let (path, LinkProfile { loss, duplicate, delay }) = (self.paths[from][to], self.profile);
        if path.is_cut || self.rng.random_range(0..1000) < loss + path.loss {
            return;
        }
        let twice = duplicate.is_some_and(|chance| self.rng.random_range(0..1000) < chance);
        for copy in std::iter::repeat_n(datagram, 1 + usize::from(twice)) {
            let delay = Duration::from_micros(self.rng.random_range(delay.0..=delay.1));
            self.schedule(path.delay + delay, to, copy);
        }
    }

    /// Cuts one direction between two nodes.
    pub fn cut(&mut self, from: usize, to: usize) {
        self.paths[from][to].is_cut = true;
        self.note(format_args!("cut from [{from}] to [{to}]"));
    }

    /// Replaces all cuts, so that exactly the nodes on the same side reach each other.
    pub fn partition<S: PartialEq + std::fmt::Debug>(&mut self, side: impl Fn(usize) -> S) {
        let sides: Vec<S> = (0..self.paths.len()).map(side).collect();
        for (paths, from) in self.paths.iter_mut().zip(&sides) {
            paths.iter_mut().zip(&sides).for_each(|(path, to)| path.is_cut = from != to);
        }
        self.note(format_args!("partition {sides:?}"));
    }

    /// Sets both directions between a node and all others.
    pub fn connect(&mut self, node: usize, path: Path) {
        self.paths[node].fill(path);
        self.paths.iter_mut().for_each(|paths| paths[node] = path);
    }

    /// Ends the faults of all paths, and restores the initial profile. Pauses continue.
    pub fn heal(&mut self) {
        self.paths.iter_mut().for_each(|paths| paths.fill(Path::default()));
        self.profile = self.healthy;
        self.note("heal");
    }

    /// Pauses a node.
    pub fn pause(&mut self, node: usize, length: Duration) {
        self.paused_until[node] = self.now + length;
        self.note(format_args!("pause [{node}] for {length:?}"));
    }

    /// Whether a node is paused.
    pub fn is_paused(&self, node: usize) -> bool {
        self.paused_until[node] > self.now
    }

    /// Prepares for a new process on a node: it is not paused, and has no backlog.
    pub fn start(&mut self, node: usize) {
        self.paused_until[node] = Duration::ZERO;
        self.backlog[node].clear();
        self.note(format_args!("start [{node}]"));
    }

    /// Adds a line to the trace, and prints it. By convention, `[0]` in it is the first node.
    pub fn note(&mut self, what: impl Display) {
        if let Some(trace) = &mut self.trace {
            let line = format!("{:?} {what}", self.now);
            println!("{line}");
            trace.push(line);
        }
    }

    /// Panics with the seed and the time.
    #[track_caller]
    pub fn fail(&self, what: impl Display) -> ! {
        let (seed, now, thread) = (self.seed, self.now, std::thread::current());
        let test = thread.name().unwrap_or_default();
        let rerun = format!("METRONOME_SEEDS={seed} cargo test --test it -- --include-ignored --exact {test}");
        panic!("seed {seed} at {now:?}: {what}\nrerun: {rerun}");
    }

    /// Calls [`Self::fail`] if a checker has found a violation.
    #[track_caller]
    pub fn check(&self, result: Result<(), impl Display>) {
        if let Err(violation) = result {
            self.fail(violation);
        }
    }
}
