//! The only module that starts a process. Most programs need only [`Local`].
//!
//! A [`Runner`] carries out [`Call`]s with real programs: found at their [`Places`], started without a shell in a
//! process group of their own, with an environment built from nothing, and with bounded capture of what they print. It
//! works without root for agents that do not need it.
//!
//! Agents and their background jobs may go on printing after their run, or this process, has ended. Small processes
//! (`/bin/sh` and `cat`) then discard the output, and end with the last writer.
//!
//! ```no_run
//! use agents::process::{Places, Runner};
//! use agents::standard::{AgentName, Call, RunId};
//!
//! # async fn example() {
//! let (mut runner, mut ends) = Runner::new(Places::default());
//! runner.start(&Call {
//!     run: RunId(1), resource: "db".into(), agent: AgentName::ocf("pacemaker", "Dummy"), action: "monitor".into(),
//!     interval_ms: 0, timeout_ms: 20_000, parameters: Default::default(),
//! });
//! let (run, exit) = ends.recv().await.unwrap();
//! # }
//! ```

mod blocking;
mod capture;
mod check;
mod child;
pub mod descriptors;
mod diagnosis;
mod enabled;
mod inherited;
mod listing;
mod local;
mod meta;
mod missing;
mod observe;
mod orphans;
mod places;
mod secrets;
mod serve;
mod sink;
#[cfg(feature = "systemd")]
pub mod systemd;
mod tail;
mod transcriber;

pub use crate::redact::SECRET_NAMES;
pub use check::CheckRunner;
pub use listing::Listing;
pub use local::{Local, RunError, Watch};
pub use meta::MetadataError;
pub use places::{Found, Places};
pub use sink::output_warning;
pub use tail::kept_lines;

use crate::executor::KillScope;
#[cfg(feature = "systemd")]
use crate::standard::Standard;
use crate::standard::invocation::{Invocation, invocation};
use crate::standard::{Call, Exit, RunId};
use crate::transcript::Transcript;
use observe::Observation;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc::{Receiver, UnboundedReceiver, UnboundedSender, channel, unbounded_channel};
use transcriber::Transcriber;

/// The most transcripts that wait to be read.
const TRANSCRIPTS: usize = 512;

/// The runs that were started and have not ended.
type ActiveRuns = Arc<Mutex<BTreeMap<RunId, ProcessState>>>;

/// Takes the process id of each run.
type Processes = UnboundedSender<(RunId, u32)>;

/// Where the process of a run is made known.
#[derive(Default)]
struct Tracking {
    processes: Option<Processes>,
    records: Option<PathBuf>,
}

/// The state of a run's process.
#[derive(Debug, Clone, Copy)]
enum ProcessState {
    /// Its process has not been started yet (or it has none).
    Starting,
    /// A kill arrived before the process started, and is applied as soon as it does.
    KillPending(KillScope),
    /// Its process, which leads a group of its own and is not yet reaped.
    Running(i32),
}

/// Runs agents as processes and, where built in, units.
#[derive(Debug)]
pub struct Runner {
    places: Arc<Places>,
    active: ActiveRuns,
    ends: UnboundedSender<(RunId, Exit)>,
    processes: Option<Processes>,
    /// The directory in which running agents are recorded.
    records: Option<PathBuf>,
    transcriber: Option<Arc<Transcriber>>,
    observations: Arc<Mutex<BTreeMap<RunId, Arc<Observation>>>>,
    #[cfg(feature = "systemd")]
    units: Arc<systemd::Units>,
}

impl Runner {
    /// A runner, and the channel for the ends of its runs. Use it inside a tokio runtime.
    pub fn new(places: Places) -> (Self, UnboundedReceiver<(RunId, Exit)>) {
        let (ends, received) = unbounded_channel();
        #[cfg(feature = "systemd")]
        let units = Arc::new(systemd::Units::new(places.bus.clone(), places.override_dir.clone()));
        let runner = Self {
            places: Arc::new(places),
            active: ActiveRuns::default(),
            ends,
            processes: None,
            records: None,
            transcriber: None,
            observations: Arc::default(),
            #[cfg(feature = "systemd")]
            units,
        };
        (runner, received)
    }

    /// A channel for the process id of each later run that has a process. That process leads a group of its own.
    pub fn report_processes(&mut self) -> UnboundedReceiver<(RunId, u32)> {
        let (processes, received) = unbounded_channel();
        self.processes = Some(processes);
        received
    }

    /// A channel for those transcripts of later runs that a [`LogFilter`](crate::transcript::LogFilter) admits. Each is
    /// sent before the end of its run. From now on, secrets are hidden in exit reasons, too.
    pub fn report_transcripts(&mut self) -> Receiver<Transcript> {
        let (transcripts, received) = channel(TRANSCRIPTS);
        self.transcriber = Some(Arc::new(Transcriber::new(self.places.clone(), transcripts)));
        received
    }

    /// Starts a run. Its end comes from the channel, even if it cannot be started.
    pub fn start(&mut self, call: &Call) {
        let (call, places) = (call.clone(), self.places.clone());
        let (active, ends) = (self.active.clone(), self.ends.clone());
        let records = self.records.clone().filter(|_| call.changes_resource());
        let tracking = Tracking { processes: self.processes.clone(), records };
        lock(&active).insert(call.run, ProcessState::Starting);
        let (transcriber, observations) = (self.transcriber.clone(), self.observations.clone());
        let seen = Arc::new(Observation::new(call.timeout_ms));
        lock(&observations).insert(call.run, seen.clone());
        #[cfg(feature = "systemd")]
        let units = self.units.clone();
        tokio::spawn(async move {
            let run = call.run;
            let exit = match prepare_in_thread(&call, &places, &active).await {
                Prepared::Process(filled, program, it) => {
                    let running = child::run(&filled, &program, it, &places, &active, &tracking, &seen);
                    match transcriber {
                        Some(transcriber) => transcriber.follow(running, &filled, &call.parameters, &seen).await,
                        None => running.await,
                    }
                }
                #[cfg(feature = "systemd")]
                Prepared::Unit(call) => units.perform(&call).await,
                #[cfg(not(feature = "systemd"))]
                Prepared::Unit(call) => Exit::missing(call.agent.type_name),
                // There may be no init script because the service is a unit, which only the service manager knows.
                #[cfg(feature = "systemd")]
                Prepared::Missing(_)
                    if call.agent.standard == Standard::Service && units.exists(&call.agent.type_name).await =>
                {
                    units.perform(&call).await
                }
                Prepared::Missing(file) => Exit::missing(file),
                Prepared::Ended(exit) => exit,
            };
            lock(&active).remove(&run);
            lock(&observations).remove(&run);
            // An error means that the driver is gone.
            let _ = ends.send((run, exit));
        });
    }

    /// SIGKILL to a run's process group, or to its process alone.
    pub fn kill(&mut self, run: RunId, scope: KillScope) {
        let mut active = lock(&self.active);
        if let Some(state) = active.get_mut(&run) {
            state.kill(scope);
        }
        if let Some(seen) = lock(&self.observations).get(&run) {
            seen.note_kill();
        }
    }

    /// Where this runner looks for agents.
    pub fn places(&self) -> &Places {
        &self.places
    }
}

impl ProcessState {
    fn kill(&mut self, scope: KillScope) {
        let Self::Running(pid) = *self else {
            *self = Self::KillPending(scope);
            return;
        };
        let Some(pid) = Pid::from_raw(pid) else { return };
        // The process may have exited already.
        let _ = match scope {
            KillScope::Group => kill_process_group(pid, Signal::KILL),
            KillScope::Process => kill_process(pid, Signal::KILL),
        };
    }
}

/// Records a run's process ID, and applies a pending kill.
fn record_pid(active: &ActiveRuns, run: RunId, pid: i32) {
    let mut active = lock(active);
    let mut state = ProcessState::Running(pid);
    if let Some(ProcessState::KillPending(scope)) = active.insert(run, state) {
        state.kill(scope);
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A call that is about to run.
enum Prepared {
    Process(Call, PathBuf, Invocation),
    Unit(Call),
    /// There is no agent of this name; with the path that was looked for.
    Missing(String),
    /// It has ended without being started.
    Ended(Exit),
}

/// Prepares a call in its own thread, retrying until one can be created.
async fn prepare_in_thread(call: &Call, places: &Arc<Places>, active: &ActiveRuns) -> Prepared {
    loop {
        let (copy, places) = (call.clone(), places.clone());
        match blocking::run_in_thread(move || prepare(copy, &places), drop).await {
            Ok(prepared) => return prepared,
            Err(error) if child::may_retry(&error, active, call.run) => tokio::time::sleep(child::PAUSE).await,
            Err(error) => return Prepared::Ended(child::refused(&error)),
        }
    }
}

/// Finds a call's agent, and what it is called with.
fn prepare(mut call: Call, places: &Places) -> Prepared {
    let program = match places.find(&call.agent) {
        Found::Program(program) => program,
        Found::Plugin(wrapper) => {
            let plugin = call.agent.type_name.clone();
            Arc::make_mut(&mut call.parameters).insert("plugin".to_owned(), plugin);
            wrapper
        }
        Found::Unit => return Prepared::Unit(call),
        Found::Missing(file) => return Prepared::Missing(file),
    };
    if let Err(exit) = secrets::fill(&mut call, places) {
        return Prepared::Ended(exit);
    }
    let it = invocation(&call, &places.ocf_root_text());
    Prepared::Process(call, program, it)
}

/// Runs one call to its end, killing its group at the timeout: for tools and meta-data [RA-8.6].
pub async fn run_once(call: &Call, places: &Places, timeout: Duration) -> Exit {
    match prepare(call.clone(), places) {
        Prepared::Process(call, program, it) => run_program(&call, &program, it, places, timeout).await,
        Prepared::Unit(call) => Exit::missing(call.agent.type_name),
        Prepared::Missing(file) => Exit::missing(file),
        Prepared::Ended(exit) => exit,
    }
}

async fn run_program(call: &Call, program: &Path, it: Invocation, places: &Places, timeout: Duration) -> Exit {
    let active = ActiveRuns::default();
    lock(&active).insert(call.run, ProcessState::Starting);
    let places = Arc::new(places.clone());
    let seen = Observation::new(call.timeout_ms);
    let untracked = Tracking::default();
    let running = child::run(call, program, it, &places, &active, &untracked, &seen);
    tokio::pin!(running);
    tokio::select! {
        exit = &mut running => return exit,
        () = tokio::time::sleep(timeout) => {}
    }
    if let Some(state) = lock(&active).get_mut(&call.run) {
        state.kill(KillScope::Group);
    }
    running.await
}
