//! The loop behind [`Local`](super::Local): a host, real processes and the clock.

use super::{Places, RunError, Runner};
use crate::executor::CallId;
use crate::{Answer, ExecutionStatus, Exit, ExitStatus, Host, Operation, Output, Report};
use std::collections::BTreeMap;
use std::time::{Duration, Instant, UNIX_EPOCH};
use tokio::sync::{broadcast, mpsc};

pub(super) type Delivery = Result<Report, RunError>;
type Listener = broadcast::Sender<Delivery>;

pub(super) enum Command {
    Run(Operation, Listener),
    Wake(String),
    /// A watch was dropped.
    CancelAbandoned,
}

/// Serves until nobody can send commands any more, and all operations are over.
pub(super) async fn serve(host: Host, places: Places, mut commands: mpsc::UnboundedReceiver<Command>) {
    let (runner, mut ends) = Runner::new(places);
    let mut server = Server { host, runner, origin: Instant::now(), listeners: BTreeMap::new() };
    let mut open = true;
    while open || !server.listeners.is_empty() {
        let wait = server.host.poll_timeout().map(|at| at.saturating_sub(server.now()));
        tokio::select! {
            Some((run, exit)) = ends.recv() => server.host.handle_exit(server.now(), run, exit),
            () = tokio::time::sleep(wait.unwrap_or_default()), if wait.is_some() => {
                server.host.handle_timeout(server.now());
            }
            command = commands.recv(), if open => match command {
                Some(Command::Run(operation, listener)) => server.request(operation, listener),
                Some(Command::Wake(resource)) => server.host.wake(server.now(), &resource),
                Some(Command::CancelAbandoned) => server.cancel_abandoned(),
                None => open = false,
            },
        }
        server.carry_out();
    }
}

struct Server {
    host: Host,
    runner: Runner,
    origin: Instant,
    listeners: BTreeMap<CallId, (Operation, Listener)>,
}

impl Server {
    fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    fn request(&mut self, operation: Operation, listener: Listener) {
        self.host.set_calendar(self.now(), UNIX_EPOCH.elapsed().unwrap_or_default().as_secs());
        let call = match self.host.request(self.now(), operation.clone()) {
            Ok(call) => call,
            Err(refusal) => return drop(listener.send(Err(refusal.into()))),
        };
        if operation.interval_ms > 0 {
            // The executor has merged it with an earlier one of the same key [RA-8.2].
            self.listeners.retain(|_, (earlier, listener)| {
                let merged =
                    earlier.resource == operation.resource && earlier.key().eq_ignore_ascii_case(&operation.key());
                if merged {
                    let _ = listener.send(Err(RunError::TakenOver));
                }
                !merged
            });
        }
        self.listeners.insert(call, (operation, listener));
    }

    fn cancel_abandoned(&mut self) {
        let now = self.now();
        for (operation, listener) in self.listeners.values() {
            if operation.interval_ms > 0 && listener.receiver_count() == 0 {
                // It may have been cancelled before.
                let _ = self.host.cancel(now, operation);
            }
        }
    }

    fn carry_out(&mut self) {
        while let Some(output) = self.host.poll_output() {
            match output {
                Output::Spawn(call) => self.runner.start(&call),
                Output::Kill { run, scope } => self.runner.kill(run, scope),
                Output::Finished(report) => self.deliver(report),
                Output::Device(call) => {
                    let reason = "fence devices need a fencer: see agents::fencer";
                    let answer = Answer::failed(ExitStatus::UNIMPLEMENTED, ExecutionStatus::Error, reason);
                    self.host.handle_exit(self.now(), call.run, Exit::Answered(answer));
                }
                Output::WillNotDie { .. } | Output::Merged { .. } | Output::Alerted(_) => {}
            }
        }
    }

    fn deliver(&mut self, mut report: Report) {
        if report.status == ExecutionStatus::NotInstalled
            && let Some(why) =
                self.runner.places().why_missing_among(&report.agent, self.host.agents().cloned().collect())
        {
            report.reason = Some(report.reason.map_or_else(|| why.clone(), |reason| format!("{reason}; {why}")));
        }
        let call = report.call;
        let is_last = report.interval_ms == 0 || report.status == ExecutionStatus::Cancelled || report.resource_deleted;
        if let Some((_, listener)) = self.listeners.get(&call) {
            let _ = listener.send(Ok(report));
        }
        if is_last {
            self.listeners.remove(&call);
            // Of two operations with one key, a cancellation reaches only the older one.
            self.cancel_abandoned();
        }
    }
}
