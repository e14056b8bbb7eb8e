//! A seeded network in virtual time, with a disk for each machine, to test a program on [`Ensemble`] or
//! [`Member`](crate::Member). The same seed gives the same run.
//!
//! ```
//! use totem_core::testing::Network;
//! use totem_core::{Ensemble, EnsembleConfig, NodeId};
//!
//! let config = EnsembleConfig::new([1, 2, 3].map(|n| (NodeId(n.into()), ([10, 0, 0, n], 5405).into())));
//! let mut net = Network::new(7);
//! for id in [1, 2, 3].map(NodeId) {
//!     let config = config.clone();
//!     net.start(id, move |boot| Ensemble::new(config.clone(), id, (), boot.stored, boot.entropy, boot.now));
//!     net.call(id, Ensemble::bootstrap);
//! }
//! net.run_until(|net| net[NodeId(1)].is_ready());
//! net.partition(&[NodeId(1)]);
//! net.run_until(|net| !net[NodeId(1)].is_ready());
//! ```

mod process;
mod world;

pub use process::{Effect, Process};

use crate::member::Identity;
use crate::services::typed::{RequestError, StateMachine};
use crate::services::{Ensemble, EnsembleOutput, RequestId};
use crate::wire::NodeId;
use bytes::Bytes;
use rand::RngExt;
use std::fmt::{self, Display};
use std::ops::Index;
use std::time::Duration;
use testnet::Driver;
use world::{Machine, World};

/// How often [`Network::run_until`] tests its condition, and for how long.
const INTERVAL: Duration = Duration::from_millis(1);
const LIMIT: Duration = Duration::from_secs(120);

/// What a process gets at each start.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Boot {
    /// The content of its file.
    pub stored: Bytes,
    /// A random number.
    pub entropy: u64,
    /// The time.
    pub now: Duration,
    /// The identity of a bare [`Member`](crate::Member), with its stored ring sequence.
    pub identity: Identity,
}

/// Machines that each run a [`Process`]. Datagrams and writes take a random time, so they overtake each other.
///
/// `net[id]` is the process of a machine. That and the methods panic if they name a machine that was never started, or
/// need a process that is down. Time passes only in the methods that run or wait.
pub struct Network<P: Process>(World<P>);

impl<P: Process> fmt::Debug for Network<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Network").field("seed", &self.0.net.seed).field("now", &self.now()).finish_non_exhaustive()
    }
}

impl<P: Process> Index<NodeId> for Network<P> {
    type Output = P;

    #[track_caller]
    fn index(&self, id: NodeId) -> &P {
        let Some(process) = self.get(id) else { self.fail(format_args!("the member {id} is down")) };
        process
    }
}

impl<P: Process> Network<P> {
    /// A network without machines.
    pub fn new(seed: u64) -> Self {
        Self(World::new(seed))
    }

    /// The virtual time.
    pub fn now(&self) -> Duration {
        self.0.net.now
    }

    /// Starts `program` on a machine, and again at each [`restart`](Self::restart). A machine that has run another
    /// program keeps its file, as in a deploy. Panics if the program returns an error.
    #[track_caller]
    pub fn start<E: Display>(&mut self, id: NodeId, mut program: impl FnMut(Boot) -> Result<P, E> + 'static) {
        let program = Box::new(move |boot| program(boot).map_err(|error| error.to_string()));
        match self.0.machines.iter_mut().find(|machine| machine.id == id) {
            Some(machine) => machine.program = program,
            None => self.0.add_machine(id, program),
        }
        self.restart(id);
    }

    /// Cuts the power of a machine. A write that is under way may be lost, half done or done.
    #[track_caller]
    pub fn crash(&mut self, id: NodeId) {
        let at = self.find(id);
        self.0.machines[at].process = None;
        self.0.interrupt_write(at);
        self.0.net.start(at);
    }

    /// Starts a machine again with its file, after a [`crash`](Self::crash) if it runs. Its outputs are forgotten,
    /// because the ids of requests begin again.
    #[track_caller]
    pub fn restart(&mut self, id: NodeId) {
        self.crash(id);
        let (at, entropy, now) = (self.find(id), self.0.net.rng.random(), self.now());
        let machine = &mut self.0.machines[at];
        let identity = Identity { ring_sequence: machine.ring_sequence, ..Identity::new(id, entropy) };
        machine.outputs.clear();
        match (machine.program)(Boot { stored: machine.file.clone().into(), entropy, now, identity }) {
            Ok(process) => machine.process = Some(process),
            Err(error) => self.fail(format_args!("the member {id} does not start: {error}")),
        }
        self.0.drain(at);
    }

    /// Crashes a machine, and gives it an empty disk.
    #[track_caller]
    pub fn lose_disk(&mut self, id: NodeId) {
        self.crash(id);
        let machine = self.machine(id);
        (machine.file, machine.ring_sequence) = Default::default();
    }

    /// Makes the writes of a machine fail until [`heal`](Self::heal).
    #[track_caller]
    pub fn break_disk(&mut self, id: NodeId) {
        self.machine(id).is_disk_broken = true;
    }

    /// Stops a process for this long, while its clock goes on.
    #[track_caller]
    pub fn pause(&mut self, id: NodeId, length: Duration) {
        let at = self.find(id);
        self.0.net.pause(at, length);
    }

    /// Cuts these machines off from all others. They still reach each other.
    #[track_caller]
    pub fn partition(&mut self, side: &[NodeId]) {
        let new = self.0.machines.iter().map(|machine| machine.side + 1).max().unwrap_or_default();
        for &id in side {
            self.machine(id).side = new;
        }
    }

    /// Loses this fraction of all datagrams, from 0 to 1, until [`heal`](Self::heal).
    pub fn lose_datagrams(&mut self, fraction: f64) {
        self.0.net.profile.loss = (fraction.clamp(0.0, 1.0) * 1000.0).round() as u32;
    }

    /// Ends all partitions and losses, and repairs the disks.
    pub fn heal(&mut self) {
        self.0.net.heal();
        self.0.machines.iter_mut().for_each(|machine| (machine.side, machine.is_disk_broken) = (0, false));
    }

    /// Lets time pass.
    pub fn run_for(&mut self, length: Duration) {
        self.0.run(length);
    }

    /// Runs until the condition holds, which is tested every millisecond. Panics after two minutes of virtual time.
    #[track_caller]
    pub fn run_until(&mut self, mut condition: impl FnMut(&Self) -> bool) {
        let deadline = self.now() + LIMIT;
        while !condition(self) {
            if self.now() >= deadline {
                self.fail(format_args!("the condition has not come true in {LIMIT:?}"));
            }
            self.run_for(INTERVAL);
        }
    }

    /// Calls a process with the present time.
    #[track_caller]
    pub fn call<T>(&mut self, id: NodeId, call: impl FnOnce(&mut P, Duration) -> T) -> T {
        let (at, now) = (self.find(id), self.now());
        let Some(process) = &mut self.0.machines[at].process else {
            self.fail(format_args!("the member {id} is down"))
        };
        let result = call(process, now);
        self.0.drain(at);
        result
    }

    /// The process of a machine; `None` while it is down.
    pub fn get(&self, id: NodeId) -> Option<&P> {
        self.0.machines.iter().find(|machine| machine.id == id)?.process.as_ref()
    }

    /// The outputs of a machine's last process, without datagrams and writes.
    #[track_caller]
    pub fn outputs(&self, id: NodeId) -> &[P::Output] {
        &self.0.machines[self.find(id)].outputs
    }

    /// The content of a machine's file.
    #[track_caller]
    pub fn file(&self, id: NodeId) -> &[u8] {
        &self.0.machines[self.find(id)].file
    }

    #[track_caller]
    fn find(&self, id: NodeId) -> usize {
        let found = self.0.machines.iter().position(|machine| machine.id == id);
        let Some(at) = found else { self.fail(format_args!("the member {id} was never started")) };
        at
    }

    #[track_caller]
    fn machine(&mut self, id: NodeId) -> &mut Machine<P> {
        let at = self.find(id);
        &mut self.0.machines[at]
    }

    #[track_caller]
    fn fail(&self, what: fmt::Arguments<'_>) -> ! {
        panic!("seed {} at {:?}: {what}", self.0.net.seed, self.now())
    }
}

impl<S: StateMachine> Network<Ensemble<S>> {
    /// Makes a request, and runs until it has ended. Its [`EnsembleOutput::Ended`] is taken from the outputs.
    ///
    /// # Errors
    /// Those of the request.
    #[track_caller]
    pub fn request(
        &mut self,
        id: NodeId,
        call: impl FnOnce(&mut Ensemble<S>, Duration) -> RequestId,
    ) -> Result<Option<S::Reply>, RequestError> {
        let earlier = self.outputs(id).len();
        let asked = self.call(id, call);
        let is_end = |output: &_| matches!(output, EnsembleOutput::Ended { request, .. } if *request == asked);
        self.run_until(|net| net.outputs(id)[earlier..].iter().any(is_end));
        match self.machine(id).outputs.extract_if(earlier.., |output| is_end(output)).next() {
            Some(EnsembleOutput::Ended { result, .. }) => result,
            _ => unreachable!("the request has ended"),
        }
    }
}
