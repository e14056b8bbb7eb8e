//! The executor and the agents written in Rust, as one state machine.

use crate::executor::{CallId, CancelError, Executor, Operation, Options, Output, RequestError, Status};
use crate::native::{Agent, Registry};
use crate::standard::{AgentName, Exit, RunId, Standard};
use core::time::Duration;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// The agents of one machine, for a program with an event loop of its own. It does no I/O and reads no clock.
///
/// It queues, repeats and times operations, and runs the [agents in Rust](Self::agent) itself. For any other agent it
/// asks you to start a process ([`Output::Spawn`], with the arguments and environment of
/// [`invocation`](crate::standard::invocation::invocation)) and, at a timeout, to kill it.
///
/// After [`request`](Self::request), [`handle_exit`](Self::handle_exit) or [`handle_timeout`](Self::handle_timeout),
/// call [`poll_output`](Self::poll_output) until it returns `None`. Then wait, at most until
/// [`poll_timeout`](Self::poll_timeout). `now` is the time since any origin that you choose.
///
/// ```
/// use agents::{Exit, Host, Operation, Output};
/// use std::time::Duration;
///
/// let (mut host, now) = (Host::new(), Duration::ZERO);
/// host.request(now, Operation::new("db", "ocf:heartbeat:pgsql".parse()?, "start"))?;
/// while let Some(output) = host.poll_output() {
///     match output {
///         Output::Spawn(call) => host.handle_exit(now, call.run, Exit::code(0)), // when your process has ended
///         Output::Finished(report) => assert!(report.is_ok()),
///         other => println!("{other:?}"),
///     }
/// }
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Host {
    executor: Executor,
    registry: Registry,
    native_runs: BTreeSet<RunId>,
    outputs: VecDeque<Output>,
}

impl Default for Host {
    fn default() -> Self {
        Self::new()
    }
}

impl Host {
    /// A host with the default options, and no agents in Rust.
    pub fn new() -> Self {
        Self::with_options(Options::default())
    }

    /// A host with other limits.
    pub fn with_options(options: Options) -> Self {
        Self {
            executor: Executor::new(options),
            registry: Registry::default(),
            native_runs: BTreeSet::new(),
            outputs: VecDeque::new(),
        }
    }

    /// Adds an agent in Rust as `ocf:PROVIDER:TYPE`. `make` is called once for each resource, with its id.
    #[must_use]
    pub fn agent<A: Agent + 'static>(
        mut self,
        provider: &str,
        type_name: &str,
        mut make: impl FnMut(&str) -> A + Send + 'static,
    ) -> Self {
        self.registry.register(provider, type_name, move |resource| Box::new(make(resource)));
        self
    }

    /// The names of the agents in Rust.
    pub fn agents(&self) -> impl Iterator<Item = &AgentName> {
        self.registry.names()
    }

    /// Accepts an operation. Its result follows as [`Output::Finished`], with the returned number.
    ///
    /// As in a cluster, an OCF agent finds the interval and timeout among its parameters, as `CRM_meta_interval` and
    /// `CRM_meta_timeout`.
    ///
    /// # Errors
    /// See [`RequestError`]. Nothing has changed then.
    pub fn request(&mut self, now: Duration, mut operation: Operation) -> Result<CallId, RequestError> {
        if operation.agent.as_ref().is_none_or(|agent| agent.standard == Standard::Ocf) {
            let times = [("CRM_meta_interval", operation.interval_ms), ("CRM_meta_timeout", operation.timeout_ms)];
            for (name, ms) in times.into_iter().filter(|&(_, ms)| ms > 0) {
                Arc::make_mut(&mut operation.parameters).entry(name.to_owned()).or_insert_with(|| ms.to_string());
            }
        }
        let known = self.executor.info(&operation.resource);
        let replaced = known.filter(|known| operation.agent.as_ref().is_some_and(|agent| *agent != known.agent));
        if let Some(known) = &replaced
            && operation.agent.as_ref().is_some_and(|agent| agent.same(&known.agent))
        {
            // The executor ignores the case of names, and files do not: `Dummy` must be able to correct `dummy`.
            self.executor.unregister(now, &known.resource);
        }
        let call = self.executor.request(now, operation)?;
        if let Some(known) = replaced {
            self.registry.lose(&known.resource);
        }
        self.settle(now);
        Ok(call)
    }

    /// Cancels an operation that repeats or still waits. A `stop` cancels all that repeat for its resource.
    ///
    /// # Errors
    /// There is no such operation.
    pub fn cancel(&mut self, now: Duration, operation: &Operation) -> Result<(), CancelError> {
        self.executor.cancel(now, &operation.resource, &operation.action, operation.interval_ms)?;
        self.settle(now);
        Ok(())
    }

    /// The process of an [`Output::Spawn`] has ended, or could not be started.
    pub fn handle_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        self.executor.handle_exit(now, run, exit);
        self.settle(now);
    }

    /// Handles all timers that are due.
    pub fn handle_timeout(&mut self, now: Duration) {
        // An agent that is done by now has not timed out, however late this call is.
        self.settle(now);
        self.executor.handle_timeout(now);
        self.settle(now);
    }

    /// Resumes this resource's Rust agent if it is [waiting](crate::Progress::Later).
    pub fn wake(&mut self, now: Duration, resource: &str) {
        self.registry.wake(now, resource);
        self.settle(now);
    }

    /// Sets the Unix time that corresponds to `now`, for the timestamps in reports.
    pub fn set_calendar(&mut self, now: Duration, epoch: u64) {
        self.executor.set_calendar(now, epoch);
    }

    /// Returns the next output.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`handle_timeout`](Self::handle_timeout) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.executor.poll_timeout().into_iter().chain(self.registry.poll_timeout()).min()
    }

    /// The resources, with their waiting and running operations.
    pub fn status(&self) -> Status {
        self.executor.status()
    }

    /// Runs the executor and the Rust agents until neither makes progress.
    fn settle(&mut self, now: Duration) {
        loop {
            while let Some(output) = self.executor.poll_output() {
                match output {
                    Output::Spawn(call) if self.registry.begin(now, &call) => _ = self.native_runs.insert(call.run),
                    Output::Kill { run, .. } if self.native_runs.contains(&run) => self.registry.kill(now, run),
                    other => self.outputs.push_back(other),
                }
            }
            let Some((run, exit)) = self.registry.poll(now) else { return };
            self.native_runs.remove(&run);
            self.executor.handle_exit(now, run, exit);
        }
    }
}
