//! A high-level interface that runs agents on this machine.

use super::Places;
use super::serve::{Command, Delivery, serve};
use crate::executor::RequestError;
use crate::{Host, Operation, Report};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use tokio::sync::broadcast::{self, error::RecvError};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

/// How many reports wait in a [`Watch`].
const KEPT: usize = 64;

/// Runs the agents of this machine: OCF agents, init scripts, units (with the feature `systemd`), and agents in Rust.
///
/// The operations of one resource run one after the other, those of different resources at the same time. An agent that
/// exceeds its timeout is killed with its children. All this happens on a thread of its own, so it works with any
/// runtime or [without one](Self::run_blocking).
///
/// Clones share that thread. It ends when all of them and all watches are dropped, and the last operation is over.
/// Services that were started go on.
#[derive(Clone, Debug)]
pub struct Local {
    commands: UnboundedSender<Command>,
}

/// Why an operation has no report. An agent that fails or is missing does have one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The operation was not accepted.
    #[error(transparent)]
    Refused(#[from] RequestError),
    /// The same repeating operation was requested again before its first report, and that request gets the reports.
    #[error("a later request has replaced this recurring operation")]
    TakenOver,
    /// The thread for agents is gone.
    #[error("the thread for agents could not be started, or an agent in Rust has panicked")]
    Ended,
}

impl Default for Local {
    fn default() -> Self {
        Self::new()
    }
}

impl Local {
    /// The agents in the usual directories, such as `/usr/lib/ocf/resource.d`.
    pub fn new() -> Self {
        Self::with(Host::new(), Places::default())
    }

    /// The agents in Rust and the limits of a host, and the programs at these places.
    ///
    /// ```
    /// use agents::{Host, Local, Places};
    ///
    /// let local = Local::with(Host::new(), Places { ocf_path: vec!["/opt/shop/agents".into()], ..Places::default() });
    /// ```
    pub fn with(host: Host, places: Places) -> Self {
        let (commands, received) = unbounded_channel();
        // Without a thread or a runtime the channel closes, and each operation reports that.
        let _ = thread::Builder::new().name("agents".to_owned()).spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.map(|runtime| runtime.block_on(serve(host, places, received)))
        });
        Self { commands }
    }

    /// Runs an operation once, and returns its report: see [`Report::is_ok`]. If the future is dropped, the agent still
    /// runs to its end.
    ///
    /// # Errors
    /// See [`RunError`].
    pub async fn run(&self, operation: Operation) -> Result<Report, RunError> {
        self.submit(operation).receive().await
    }

    /// As [`run`](Self::run), for programs without `async`.
    ///
    /// # Errors
    /// See [`RunError`].
    pub fn run_blocking(&self, operation: Operation) -> Result<Report, RunError> {
        block_on(self.run(operation))
    }

    /// Begins an operation that [repeats](Operation::every), and waits for its first run.
    ///
    /// ```no_run
    /// # use {agents::{Local, Operation}, std::time::Duration};
    /// # async fn example(local: Local) -> Result<(), Box<dyn std::error::Error>> {
    /// let web = Operation::new("web", "ocf:heartbeat:nginx".parse()?, "monitor");
    /// let mut health = local.watch(web.clone().every(Duration::from_secs(10))).await?;
    /// while let Some(report) = health.next().await {
    ///     if !report.is_ok() {
    ///         local.run(web.with_action("start")).await?;
    ///     }
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    /// See [`RunError`].
    pub async fn watch(&self, operation: Operation) -> Result<Watch, RunError> {
        let mut watch = self.submit(operation);
        watch.first = Some(watch.receive().await?);
        Ok(watch)
    }

    /// As [`watch`](Self::watch), for programs without `async`.
    ///
    /// # Errors
    /// See [`RunError`].
    pub fn watch_blocking(&self, operation: Operation) -> Result<Watch, RunError> {
        block_on(self.watch(operation))
    }

    /// As [`Host::wake`].
    pub fn wake(&self, resource: &str) {
        let _ = self.commands.send(Command::Wake(resource.to_owned()));
    }

    fn submit(&self, operation: Operation) -> Watch {
        let (listener, reports) = broadcast::channel(if operation.interval_ms > 0 { KEPT } else { 1 });
        let cancel = (operation.interval_ms > 0).then(|| CancelOnDrop(self.commands.clone()));
        // If the thread is gone, so is the listener, which the watch notices.
        let _ = self.commands.send(Command::Run(operation, listener));
        Watch { first: None, reports, _cancel: cancel }
    }
}

/// The reports of a repeating operation: the first, and then each that differs from the one before. The last 64 are
/// kept until they are read.
///
/// Dropping it cancels the operation.
#[derive(Debug)]
#[must_use]
pub struct Watch {
    first: Option<Report>,
    reports: broadcast::Receiver<Delivery>,
    /// Dropped after `reports`, so that the thread finds the channel closed.
    _cancel: Option<CancelOnDrop>,
}

impl Watch {
    /// The next report; `None` when the resource was stopped, or the same operation is watched anew. It is safe to use
    /// in `select!`.
    pub async fn next(&mut self) -> Option<Report> {
        let report = match self.first.take() {
            Some(first) => first,
            None => self.receive().await.ok()?,
        };
        Some(report).filter(|report| report.status != crate::ExecutionStatus::Cancelled)
    }

    /// As [`next`](Self::next), for programs without `async`.
    pub fn next_blocking(&mut self) -> Option<Report> {
        block_on(self.next())
    }

    async fn receive(&mut self) -> Delivery {
        loop {
            match self.reports.recv().await {
                Ok(delivery) => return delivery,
                Err(RecvError::Lagged(_)) => {}
                Err(RecvError::Closed) => return Err(RunError::Ended),
            }
        }
    }
}

#[derive(Debug)]
struct CancelOnDrop(UnboundedSender<Command>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        let _ = self.0.send(Command::CancelAbandoned);
    }
}

/// Waits for a future that needs no runtime.
fn block_on<T>(future: impl Future<Output = T>) -> T {
    struct Unpark(Thread);

    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }

    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    // Inside a task of tokio, its budget would run out and never be renewed.
    let mut future = pin!(tokio::task::unconstrained(future));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(result) => return result,
            Poll::Pending => thread::park(),
        }
    }
}
