//! Pacemaker Remote: a host that runs agents for the cluster without being a member of it ([CT-7.8]).
//!
//! [`RemoteExecutor`] is the remote side, sans-IO like [`Node`](super::Node). A cluster node that runs the connection
//! resource asks its driver for a connection with [`RemoteOutput::Connect`]; driver and remote host carry messages
//! between the two, in order and without loss while the connection is open.

mod message;
pub mod pacemaker;

pub use message::{FORMAT, Introduction};
pub(super) use message::{FromRemote, Later, ToRemote, Unread, decode, encode};

use crate::inventory::{self, Inventory, Observation};
use crate::metadata_runs::MetadataRuns;
use crate::supervisor::{self, NodeState};
use crate::translate;
use agents::executor::{self, Executor, KillScope, Orphan};
use agents::standard::{Call, Exit, RunId};
use agents::transcript::Transcript;
use bytes::Bytes;
use policy_core::coordinator::controller::Operation;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::time::Duration;

/// What the driver has to do for a connection to a remote host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemoteOutput {
    /// Connect; answer with [`RemoteEvent::Connected`] or [`RemoteEvent::Refused`]. An older connection to the same
    /// host is dropped.
    Connect {
        /// Host name or address.
        address: String,
        /// The host's port.
        port: u16,
    },
    /// Send over the connection.
    Send(Bytes),
    /// Drop the connection, or the attempt to make one; no event follows.
    Disconnect,
}

/// What a driver tells a node about a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemoteEvent {
    /// The connection is established.
    Connected,
    /// The connection could not be established.
    Refused {
        /// The other side did not accept the key.
        bad_key: bool,
    },
    /// A message has come.
    Message(Bytes),
    /// The connection broke.
    Closed,
}

/// Whether a node can read these bytes as a message of a remote host.
pub fn is_message_of_host(bytes: &[u8]) -> bool {
    match decode(bytes) {
        Ok(FromRemote::Later(named)) => Later::decode(&named).is_ok(),
        other => other.is_ok(),
    }
}

/// The message in which a remote host sends a transcript.
pub fn transcript_message(transcript: Transcript) -> Bytes {
    encode(&FromRemote::Later(Later::Transcript(transcript.into()).encode()))
}

/// The message by which a host tells the node its enabled systemd units.
pub fn enabled_units_message(units: BTreeMap<String, String>) -> Bytes {
    encode(&FromRemote::Later(Later::EnabledUnits(units).encode()))
}

/// The transcript in a message of a remote host, if it is one.
pub fn transcript_in(message: &[u8]) -> Option<Transcript> {
    let Ok(FromRemote::Later(named)) = decode(message) else { return None };
    let Ok(Later::Transcript(transcript)) = Later::decode(&named) else { return None };
    Some(transcript.sanitized())
}

/// The first message of a cluster node.
pub fn hello() -> Bytes {
    encode(&ToRemote::Hello { take_over: false })
}

/// Whether a new operation ends or replaces a recurring one ([CT-6.1]).
fn replaces(new: &Operation, resource: &str, task: &str, interval_ms: u64) -> bool {
    let ends_all = new.interval_ms == 0 && !matches!(new.task.as_str(), "monitor" | "notify");
    let is_same = task == new.task && interval_ms == new.interval_ms;
    resource == new.resource && interval_ms > 0 && (ends_all || is_same)
}

/// Number of a connection on the remote side, given by the driver.
pub type ConnectionId = u64;

/// What the driver of a remote host has to do, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemoteHostOutput {
    /// Send over a connection.
    Send {
        /// The connection.
        connection: ConnectionId,
        /// The message's content.
        message: Bytes,
    },
    /// Close a connection; no event follows.
    Close {
        /// The connection.
        connection: ConnectionId,
    },
    /// Run an agent; its result goes to [`RemoteExecutor::handle_exit`].
    Run(Call),
    /// Kill an agent; its result is still expected.
    Kill {
        /// The run to kill.
        run: RunId,
        /// The whole process group, or the process alone.
        scope: KillScope,
    },
}

/// A log event of a remote host.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RemoteHostNotice {
    /// The cluster node that uses this host has introduced itself.
    Served(Introduction),
    /// A message could not be read and was ignored.
    PassedOver {
        /// What was wrong with it.
        reason: String,
    },
}

impl fmt::Display for RemoteHostNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RemoteHostNotice::Served(Introduction { release, node, .. }) => {
                let node = node.as_deref().unwrap_or("a node");
                write!(f, "{node} is connected to this host (release {release})")
            }
            RemoteHostNotice::PassedOver { reason } => {
                write!(f, "the node that manages this host sent a message {reason}. It was ignored")
            }
        }
    }
}

/// The maximum number of notices kept for a driver that does not ask for them.
const MAX_NOTICES: usize = 32;

/// The executor of a remote host. It serves one cluster node at a time: the one that said hello last.
#[derive(Clone, Debug)]
pub struct RemoteExecutor {
    executor: Executor,
    runs: MetadataRuns,
    started: Duration,
    standby: Option<bool>,
    serving: Option<ConnectionId>,
    next_call: u32,
    operations: BTreeMap<u32, Operation>,
    inventory: Inventory,
    /// An earlier process may have left resources that have no entry.
    is_incomplete: bool,
    outputs: VecDeque<RemoteHostOutput>,
    /// The introduction of the node that is served.
    node: Option<Introduction>,
    notices: VecDeque<RemoteHostNotice>,
    /// Kinds of unreadable messages from that node, to report each once.
    reported_unreadable: BTreeSet<Unread>,
}

impl RemoteExecutor {
    /// Starts an executor; `epoch` is the time since 1970 at the driver's origin of time.
    pub fn new(epoch: Duration, now: Duration) -> Self {
        let options = executor::Options { epoch_at_origin: epoch.as_secs(), ..executor::Options::default() };
        RemoteExecutor {
            executor: Executor::new(options),
            runs: MetadataRuns::default(),
            started: now,
            standby: None,
            serving: None,
            next_call: 1,
            operations: BTreeMap::new(),
            inventory: Inventory::default(),
            is_incomplete: false,
            outputs: VecDeque::new(),
            node: None,
            notices: VecDeque::new(),
            reported_unreadable: BTreeSet::new(),
        }
    }

    /// Whether the host is in standby or online each time the cluster begins to use it; `None` leaves that as it was
    /// ([CT-7.8]).
    #[must_use]
    pub fn with_start_state(self, standby: Option<bool>) -> Self {
        RemoteExecutor { standby, ..self }
    }

    /// Takes over the inventory that an earlier process has recorded since this host booted. Call this at the start.
    #[doc(hidden)]
    pub fn inherit(&mut self, recorded: &NodeState) {
        recorded.resources().for_each(|(name, resource)| self.inventory.insert(&name, resource.inherited()));
    }

    /// That record could not be read whole, so anything may be active.
    #[doc(hidden)]
    pub fn note_incomplete_inventory(&mut self) {
        self.is_incomplete = true;
    }

    /// The next change of the inventory. Record all of them before the next output is carried out.
    #[doc(hidden)]
    pub fn poll_inventory(&mut self) -> Option<supervisor::Message> {
        supervisor::poll_change(&mut self.inventory)
    }

    /// [Adopts](Executor::adopt) an agent that an earlier process has left on this host. Call this at the start.
    pub fn adopt(&mut self, now: Duration, orphan: &Orphan) -> RunId {
        self.executor.adopt(now, orphan)
    }

    /// A message has arrived over a connection. One that cannot be read is ignored and reported by
    /// [`poll_notice`](RemoteExecutor::poll_notice).
    pub fn handle_message(&mut self, now: Duration, connection: ConnectionId, message: &[u8]) {
        let message = match decode(message) {
            Ok(message) => message,
            Err(_) if self.serving != Some(connection) => return,
            Err(unread) => return self.report_unreadable(unread),
        };
        match message {
            ToRemote::Hello { take_over } => self.hello(now, connection, take_over),
            // Only the latest connection may run operations. A node that has been replaced may not know it yet.
            _ if self.serving != Some(connection) => {}
            ToRemote::Ping => self.send(&FromRemote::Pong),
            ToRemote::Execute(operation) => self.execute(now, *operation),
            ToRemote::Cancel { resource, task, interval_ms } => {
                // Nothing to cancel: its end has been reported already.
                let _ = self.executor.cancel(now, &resource, &task, interval_ms);
            }
            ToRemote::Unregister { resource } => {
                self.inventory.set_state(&resource, harness_ownership::inventory::State::Unprobed);
                self.executor.unregister(now, &resource);
            }
            ToRemote::Later(named) => match Later::decode(&named) {
                Ok(Later::Introduction(node)) => {
                    self.notice(RemoteHostNotice::Served(node.clone()));
                    self.node = Some(node);
                }
                Ok(Later::Entry(name, Some(resource))) => {
                    self.executor.expect_migration(&name);
                    self.inventory.insert(&name, resource.inherited());
                }
                Ok(Later::Entry(name, None)) => self.inventory.remove(&name),
                Ok(
                    Later::Transcript(_)
                    | Later::ToleratedTimeout(_)
                    | Later::CheckWatchdog(_)
                    | Later::Inventory(_)
                    | Later::IncompleteInventory
                    | Later::EnabledUnits(_),
                ) => {}
                Err(unread) => self.report_unreadable(unread),
            },
            ToRemote::Describe(agent) => {
                let call = self.runs.describe(now, &agent);
                self.outputs.push_back(RemoteHostOutput::Run(call));
            }
        }
        self.pump();
    }

    /// A cluster node takes over; the one before it is told so.
    fn hello(&mut self, now: Duration, connection: ConnectionId, take_over: bool) {
        if self.serving.is_some_and(|before| before != connection) {
            self.send(&FromRemote::TakenOver);
            let before = self.serving.take().expect("looked at above");
            self.outputs.push_back(RemoteHostOutput::Close { connection: before });
        }
        self.serving = Some(connection);
        self.node = None;
        self.reported_unreadable.clear();
        if !take_over {
            for operation in std::mem::take(&mut self.operations).into_values() {
                let _ = self.executor.cancel(now, &operation.resource, &operation.task, operation.interval_ms);
            }
        }
        self.send(&FromRemote::Later(Later::Inventory(inventory::resources(&self.inventory)).encode()));
        if self.is_incomplete {
            self.send(&FromRemote::Later(Later::IncompleteInventory.encode()));
        }
        let uptime = now.saturating_sub(self.started);
        self.send(&FromRemote::Welcome { uptime, next_call: self.next_call, standby: self.standby });
        self.send(&FromRemote::Later(Later::Introduction(Introduction::here(None)).encode()));
    }

    fn report_unreadable(&mut self, unread: Unread) {
        let reason = unread.to_string();
        if self.reported_unreadable.len() < MAX_NOTICES && self.reported_unreadable.insert(unread) {
            self.notice(RemoteHostNotice::PassedOver { reason });
        }
    }

    fn notice(&mut self, notice: RemoteHostNotice) {
        if self.notices.len() < MAX_NOTICES {
            self.notices.push_back(notice);
        }
    }

    /// Cancels the recurring operations that a new operation ends or replaces ([CT-6.1]). A node does that itself, but
    /// does not know those that were started before it took the connection over.
    fn cancel_replaced(&mut self, now: Duration, new: &Operation) {
        self.operations.retain(|_, old| {
            let ends = replaces(new, &old.resource, &old.task, old.interval_ms);
            if ends {
                let _ = self.executor.cancel(now, &old.resource, &old.task, old.interval_ms);
            }
            !ends
        });
    }

    fn execute(&mut self, now: Duration, operation: Operation) {
        self.cancel_replaced(now, &operation);
        let request = translate::operation(&operation);
        self.next_call = self.next_call.max(operation.call.saturating_add(1));
        match self.executor.request(now, request) {
            Ok(_) => {
                self.operations.insert(operation.call, operation);
            }
            Err(error) => {
                self.send(&FromRemote::Report { operation: Box::new(operation), report: translate::refused(&error) });
            }
        }
    }

    /// A connection broke, or was closed from the other side.
    pub fn handle_closed(&mut self, connection: ConnectionId) {
        self.serving = self.serving.filter(|&serving| serving != connection);
    }

    /// An agent's run has ended.
    pub fn handle_exit(&mut self, now: Duration, run: RunId, exit: Exit) {
        if MetadataRuns::owns(run) {
            if let Some((agent, meta)) = self.runs.finish(run, &exit) {
                self.send(&FromRemote::Agent(agent, meta));
            }
        } else {
            self.executor.handle_exit(now, run, exit);
        }
        self.pump();
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.executor.handle_timeout(now);
        for (run, agent) in self.runs.late(now) {
            self.outputs.push_back(RemoteHostOutput::Kill { run, scope: KillScope::Group });
            self.send(&FromRemote::Agent(agent, None));
        }
        self.pump();
    }

    /// The next output; drain until `None` after every input.
    pub fn poll_output(&mut self) -> Option<RemoteHostOutput> {
        self.outputs.pop_front()
    }

    /// The next notice for the log.
    pub fn poll_notice(&mut self) -> Option<RemoteHostNotice> {
        self.notices.pop_front()
    }

    /// The node that is served; `None` if it has not introduced itself.
    pub fn node(&self) -> Option<&Introduction> {
        self.node.as_ref()
    }

    /// When to call [`RemoteExecutor::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        [self.executor.poll_timeout(), self.runs.poll_timeout()].into_iter().flatten().min()
    }

    /// The connection that is served.
    pub fn serving(&self) -> Option<ConnectionId> {
        self.serving
    }

    fn send(&mut self, message: &FromRemote) {
        if let Some(connection) = self.serving {
            self.outputs.push_back(RemoteHostOutput::Send { connection, message: encode(message) });
        }
    }

    fn pump(&mut self) {
        while let Some(timeout) = self.executor.poll_tolerated_timeout() {
            self.send(&FromRemote::Later(Later::ToleratedTimeout(timeout).encode()));
        }
        while let Some(output) = self.executor.poll_output() {
            match output {
                executor::Output::Spawn(call) => {
                    inventory::record_call(&mut self.inventory, &call);
                    self.outputs.push_back(RemoteHostOutput::Run(call));
                }
                executor::Output::Kill { run, scope } => self.outputs.push_back(RemoteHostOutput::Kill { run, scope }),
                executor::Output::Finished(report) => self.finished(&report),
                // Fence devices run on cluster nodes only. The others are mere warnings.
                executor::Output::Device(_)
                | executor::Output::Alerted(_)
                | executor::Output::WillNotDie { .. }
                | executor::Output::Merged { .. } => {}
            }
        }
    }

    fn finished(&mut self, report: &executor::Report) {
        Observation::of(report).iter().for_each(|seen| seen.record_in(&mut self.inventory, seen.outcome(), false));
        let Some((call, report)) = translate::report(report) else { return };
        let Entry::Occupied(known) = self.operations.entry(call) else { return };
        let is_cancelled = report.op_status == policy_core::coordinator::controller::op_status::CANCELLED;
        let operation = if known.get().interval_ms == 0 || is_cancelled { known.remove() } else { known.get().clone() };
        self.send(&FromRemote::Report { operation: Box::new(operation), report });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use policy_core::coordinator::controller::AgentKey;
    use policy_core::scheduler::graph::Primitive;

    fn sent(executor: &mut RemoteExecutor) -> Vec<(ConnectionId, FromRemote)> {
        let mut all = Vec::new();
        while let Some(output) = executor.poll_output() {
            if let RemoteHostOutput::Send { connection, message } = output {
                let message = decode(&message).expect("its own message");
                // An introduction follows every welcome.
                if !matches!(message, FromRemote::Later(_)) {
                    all.push((connection, message));
                }
            }
        }
        all
    }

    fn receive(executor: &mut RemoteExecutor, at: u64, connection: ConnectionId, message: &ToRemote) {
        executor.handle_message(Duration::from_secs(at), connection, &encode(message));
    }

    #[test]
    fn the_last_to_say_hello_is_served_and_the_one_before_told() {
        let mut executor = RemoteExecutor::new(Duration::ZERO, Duration::from_secs(1)).with_start_state(Some(true));
        receive(&mut executor, 2, 7, &ToRemote::Ping);
        assert_eq!(sent(&mut executor), [], "nobody has said hello");
        receive(&mut executor, 3, 7, &ToRemote::Hello { take_over: false });
        receive(&mut executor, 3, 7, &ToRemote::Ping);
        let welcome = |seconds| {
            let uptime = Duration::from_secs(seconds);
            FromRemote::Welcome { uptime, next_call: 1, standby: Some(true) }
        };
        assert_eq!(sent(&mut executor), [(7, welcome(2)), (7, FromRemote::Pong)]);
        receive(&mut executor, 5, 8, &ToRemote::Hello { take_over: true });
        assert_eq!(sent(&mut executor), [(7, FromRemote::TakenOver), (8, welcome(4))]);
        receive(&mut executor, 6, 7, &ToRemote::Ping);
        for _ in 0..2 {
            executor.handle_message(Duration::from_secs(6), 8, b"nonsense");
        }
        let notice = executor.poll_notice().expect("told once").to_string();
        assert!(notice.ends_with("sent a message that is incomplete or damaged. It was ignored"), "{notice}");
        assert_eq!(executor.poll_notice(), None);
        executor.handle_closed(7);
        assert_eq!(sent(&mut executor), []);
        assert_eq!(executor.serving(), Some(8));
        executor.handle_closed(8);
        assert_eq!(executor.serving(), None);
    }

    #[test]
    fn a_long_exit_reason_is_cut() {
        let mut executor = RemoteExecutor::new(Duration::ZERO, Duration::ZERO);
        receive(&mut executor, 1, 7, &ToRemote::Hello { take_over: false });
        sent(&mut executor);
        let [class, provider, agent] = ["ocf", "pacemaker", "Dummy"].map(|name| Some(name.to_owned()));
        let start = Operation {
            call: 1,
            remote: Some("far".to_owned()),
            agent: Primitive { class, provider, agent, ..Primitive::default() },
            resource: "db".to_owned(),
            task: "start".to_owned(),
            interval_ms: 0,
            timeout_ms: 20_000,
            start_delay_ms: 0,
            parameters: Default::default(),
            target_rc: 0,
            key: None,
            feature_set: String::new(),
            shutdown_lock: None,
        };
        receive(&mut executor, 1, 7, &ToRemote::Execute(Box::new(start)));
        let Some(RemoteHostOutput::Run(call)) = executor.poll_output() else { panic!("the agent is not run") };
        let stderr = format!("ocf-exit-reason:{}", "é".repeat(10_000));
        executor.handle_exit(Duration::from_secs(2), call.run, Exit::Exited { code: 1, stdout: String::new(), stderr });
        let [(7, FromRemote::Report { report, .. })] = &sent(&mut executor)[..] else { panic!("no report") };
        assert_eq!(report.exit_reason, "é".repeat(4096));
    }

    #[test]
    fn a_metadata_run_that_times_out_is_killed_and_yields_nothing() {
        let mut executor = RemoteExecutor::new(Duration::ZERO, Duration::ZERO);
        receive(&mut executor, 1, 7, &ToRemote::Hello { take_over: false });
        let agent: AgentKey = ("ocf".into(), "pacemaker".into(), "Dummy".into());
        receive(&mut executor, 1, 7, &ToRemote::Describe(agent.clone()));
        sent(&mut executor);
        let at = executor.poll_timeout().expect("it waits");
        executor.handle_timeout(at);
        std::assert_matches!(executor.poll_output(), Some(RemoteHostOutput::Kill { .. }));
        assert_eq!(sent(&mut executor), [(7, FromRemote::Agent(agent, None))]);
        assert_eq!(executor.poll_timeout(), None);
    }

    #[test]
    fn an_introduction_counts_only_for_its_connection() {
        let mut executor = RemoteExecutor::new(Duration::ZERO, Duration::ZERO);
        receive(&mut executor, 1, 7, &ToRemote::Hello { take_over: false });
        assert_eq!(executor.node(), None);
        let introduction = Introduction::here(Some("n1"));
        receive(&mut executor, 1, 7, &ToRemote::Later(Later::Introduction(introduction.clone()).encode()));
        assert_eq!(executor.node(), Some(&introduction));
        let notice = executor.poll_notice().expect("told").to_string();
        assert!(notice.starts_with("n1 is connected to this host (release "), "{notice}");
        receive(&mut executor, 2, 8, &ToRemote::Hello { take_over: true });
        assert_eq!(executor.node(), None, "another node, which has not introduced itself");
    }
}
