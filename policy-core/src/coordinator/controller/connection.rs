//! The connection to the executor of a Pacemaker Remote or guest node: a resource whose operations the controller
//! itself carries out ([CT-7.8]).

use super::record::op_status;
use super::remote_history::Handover;
use super::{Controller, Operation, Output, Report, WriteEnd, status};
use crate::scheduler::graph::Primitive;
use std::time::Duration;

use std::collections::BTreeMap;

/// The time limit of one attempt to connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between attempts.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// No further attempt is made if less than this is left of the timeout.
const MIN_RETRY_TIME: Duration = Duration::from_secs(3);
/// How long the host of an unmonitored connection has to answer a ping: the default timeout of its monitor.
const PING_TIMEOUT: Duration = Duration::from_secs(30);
/// The port on which remote executors listen.
const PORT: u16 = 3121;

/// An instruction to the driver about a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemoteCommand {
    /// Connect; answer with [`RemoteInput::Connected`] or [`RemoteInput::Refused`].
    Connect {
        /// Host name or address.
        address: String,
        /// The host's port.
        port: u16,
        /// Another node hands the connection over, and its recurring operations continue.
        take_over: bool,
    },
    /// Ask whether the executor is alive; answer with [`RemoteInput::Pong`].
    Ping,
    /// Drop the connection, or the attempt to make one. No input follows.
    Disconnect,
}

/// An event of a connection, from the driver.
#[derive(Clone, Debug, PartialEq)]
pub enum RemoteInput {
    /// The executor has accepted.
    Connected {
        /// How long it has been running.
        uptime: Duration,
        /// The number that its next operation gets.
        next_call: u32,
        /// Whether the node should start in standby or online, if its host configures that; written as its permanent
        /// attribute ([CT-7.8]).
        standby: Option<bool>,
    },
    /// The executor has refused, or cannot be reached.
    Refused {
        /// The keys do not match, so no further attempt can succeed.
        bad_key: bool,
    },
    /// The executor is alive.
    Pong,
    /// Another node has taken the connection over.
    TakenOver,
    /// The connection broke.
    Lost,
    /// An operation has ended, or a recurring one has a new result. The operation is returned as it was sent, possibly
    /// by another node before it handed the connection over.
    Report {
        /// The operation.
        operation: Box<Operation>,
        /// The operation's result.
        report: Report,
    },
}

/// A recurring monitor of a connection.
#[derive(Clone, Debug)]
pub(super) struct Monitor {
    interval: Duration,
    timeout: Duration,
    /// When to send the next ping; or, if one is outstanding, when it times out.
    at: Duration,
    asked: bool,
    reported: bool,
}

/// A running operation: start, migrate_from, stop, or a probe.
#[derive(Clone, Debug)]
struct InFlight {
    call: u32,
    task: String,
    until: Duration,
    began: Duration,
}

/// One connection.
#[derive(Clone, Debug, Default)]
pub(super) struct Connection {
    address: String,
    port: u16,
    pub(super) up: bool,
    in_flight: Option<InFlight>,
    /// When to give up the current attempt; or, after it, when to make the next one.
    attempt: Option<Duration>,
    trying: bool,
    pub(super) monitors: BTreeMap<u32, Monitor>,
    /// Whether another node is to take it over, and whether it has.
    expected: bool,
    taken: bool,
    /// The status shows it as working: it was started, and none of its operations has failed since.
    counts_as_up: bool,
    /// The node is in maintenance, so a broken connection is ignored.
    pub(super) in_maintenance: bool,
    /// What may be active on the host that is being connected.
    pub(super) inherited: Vec<Primitive>,
    /// Empty unless it was taken over.
    pub(super) handover: Handover,
}

impl Connection {
    pub(super) fn wakes_at(&self) -> Option<Duration> {
        let in_flight = self.in_flight.as_ref().map(|g| g.until);
        let monitors = self.monitors.values().map(|m| m.at);
        in_flight.into_iter().chain(self.attempt).chain(monitors).min()
    }
}

impl Operation {
    /// Whether it is an operation on a connection to a remote node.
    pub(super) fn is_connection(&self) -> bool {
        self.agent.is_connection()
    }

    fn parameter(&self, names: &[&str]) -> Option<&str> {
        names.iter().find_map(|name| self.parameters.iter().find(|(n, _)| n == name)).map(|(_, v)| v.as_str())
    }
}

impl Controller {
    /// The open connections whose histories were deleted, and that have not been probed since.
    #[doc(hidden)]
    pub fn unprobed_connections(&self) -> impl Iterator<Item = &str> {
        let all = self.connections.iter().filter(|(name, it)| it.up && !self.own.remembered.contains_key(*name));
        all.map(|(name, _)| name.as_str())
    }

    fn command(&mut self, name: &str, command: RemoteCommand) {
        self.outputs.push_back(Output::Remote { remote: name.to_owned(), command });
    }

    /// Carries out an operation on a connection; its end comes through [`Controller::end_connection`].
    pub(super) fn run_connection(&mut self, now: Duration, operation: &Operation) {
        let name = operation.resource.clone();
        let call = operation.call;
        let default_port = self.connections.default_port.unwrap_or(PORT);
        let connection = self.connections.get_or_new(&name);
        let timeout = Duration::from_millis(operation.timeout_ms);
        let in_flight = |until| InFlight { call, task: operation.task.clone(), until, began: now };
        match operation.task.as_str() {
            "start" | "migrate_from" => {
                connection.address = operation.parameter(&["server", "addr"]).unwrap_or(&name).to_owned();
                let port = operation.parameter(&["port"]).and_then(cib_core::rules::parse_integer);
                connection.port = port.and_then(|port| port.try_into().ok()).unwrap_or(default_port);
                (connection.expected, connection.taken) = (false, false);
                connection.handover = Handover::default();
                connection.in_flight = Some(in_flight(now + timeout));
                self.try_connection(now, &name);
            }
            "monitor" if !connection.up => self.end_connection(now, &name, call, 7, op_status::DONE, ""),
            "monitor" => {
                let interval = Duration::from_millis(operation.interval_ms);
                let monitor = Monitor { interval, timeout, at: now + timeout, asked: true, reported: false };
                connection.monitors.insert(call, monitor);
                self.command(&name, RemoteCommand::Ping);
            }
            "stop" if connection.up && connection.expected && !connection.taken => {
                connection.in_flight = Some(in_flight(now + timeout / 2));
            }
            "stop" => self.stop_connection(now, &name, call),
            "migrate_to" if connection.up => {
                connection.expected = true;
                self.end_connection(now, &name, call, 0, op_status::DONE, "");
            }
            "migrate_to" => self.end_connection(now, &name, call, 7, op_status::DONE, ""),
            "reload" | "reload-agent" => self.end_connection(now, &name, call, 0, op_status::DONE, ""),
            _ => self.end_connection(now, &name, call, 3, op_status::NOT_SUPPORTED, ""),
        }
    }

    /// Connects to this port where a connection names none.
    #[doc(hidden)]
    pub fn set_remote_port(&mut self, port: u16) {
        self.connections.default_port = Some(port);
    }

    /// An operation goes to a remote node. If no monitor would notice a dead host, a ping follows its timeout.
    /// Otherwise the coordinator would have to give up each further operation in turn.
    pub(super) fn watch_connection(&mut self, now: Duration, operation: &Operation) {
        let connection = operation.remote.as_deref().and_then(|name| self.connections.get_mut(name));
        if let Some(connection) = connection.filter(|it| it.monitors.is_empty()) {
            let at = now.saturating_add(Duration::from_millis(operation.timeout_ms));
            // No operation has the call number 0, so nothing is recorded.
            let ping = Monitor { interval: Duration::ZERO, timeout: PING_TIMEOUT, at, asked: false, reported: true };
            connection.monitors.insert(0, ping);
        }
    }

    /// The same after a cancellation. It needs an answer too, or may have ended the monitor of the connection itself.
    pub(super) fn watch_after_cancel(&mut self, now: Duration, mut cancel: Operation) {
        if cancel.is_connection() {
            cancel.remote = Some(cancel.resource.clone());
        }
        let lrm = cancel.remote.as_ref().and_then(|name| self.remote_lrms.get(name));
        if lrm.is_some_and(|lrm| lrm.operations.values().any(|it| it.is_awaited() || it.awaits_result())) {
            self.watch_connection(now, &cancel);
        }
    }

    fn try_connection(&mut self, now: Duration, name: &str) {
        let Some(connection) = self.connections.get_mut(name) else { return };
        connection.attempt = Some(now + CONNECT_TIMEOUT);
        connection.trying = true;
        let (address, port) = (connection.address.clone(), connection.port);
        let take_over = connection.in_flight.as_ref().is_some_and(|g| g.task == "migrate_from");
        self.command(name, RemoteCommand::Connect { address, port, take_over });
    }

    /// An attempt has failed; another one follows if there is time.
    fn attempt_failed(&mut self, now: Duration, name: &str) {
        let Some(connection) = self.connections.get_mut(name) else { return };
        let Some(in_flight) = connection.in_flight.clone() else { return };
        if in_flight.until > now + MIN_RETRY_TIME {
            connection.attempt = Some(now + RETRY_DELAY);
            connection.trying = false;
            return;
        }
        self.give_up(now, name, in_flight.call, 1, op_status::TIMEOUT, "Remote executor did not respond");
    }

    fn give_up(&mut self, now: Duration, name: &str, call: u32, rc: i32, status: i32, reason: &str) {
        if let Some(connection) = self.connections.get_mut(name) {
            (connection.in_flight, connection.attempt, connection.trying) = (None, None, false);
        }
        self.command(name, RemoteCommand::Disconnect);
        self.end_connection(now, name, call, rc, status, reason);
    }

    /// The end of an operation on a connection, recorded like any other.
    fn end_connection(&mut self, now: Duration, name: &str, call: u32, rc: i32, op_status: i32, reason: &str) {
        let began = self.connections.get_mut(name).and_then(|c| {
            c.counts_as_up &= rc == 0 || call == 0;
            let mine = c.in_flight.as_ref().is_some_and(|g| g.call == call);
            mine.then(|| c.in_flight.take()).flatten().map(|g| g.began)
        });
        let began = began.unwrap_or(now);
        let report = Report {
            rc,
            op_status,
            exit_reason: reason.to_owned(),
            started: self.epoch_seconds(began),
            changed: self.epoch_seconds(now),
            exec_ms: u64::try_from((now - began).as_millis()).unwrap_or(u64::MAX),
            queue_ms: 0,
        };
        self.take_report(None, call, report);
    }

    fn stop_connection(&mut self, now: Duration, name: &str, call: u32) {
        let Some(connection) = self.connections.remove(name) else {
            return self.end_connection(now, name, call, 0, op_status::DONE, "");
        };
        self.release_remote(now, name);
        if !(connection.expected && connection.taken) {
            self.command(name, RemoteCommand::Disconnect);
            self.remote_down(name, false);
        }
        self.connections.get_or_new(name).in_flight = connection.in_flight;
        self.end_connection(now, name, call, 0, op_status::DONE, "");
        self.connections.remove(name);
    }

    /// Something about a connection has happened.
    pub fn handle_remote(&mut self, now: Duration, remote: &str, input: RemoteInput) {
        match input {
            RemoteInput::Connected { uptime, next_call, standby } => {
                self.connected(now, remote, uptime, next_call, standby);
            }
            RemoteInput::Refused { bad_key: true } => {
                let call = self.connections.get(remote).and_then(|c| c.in_flight.as_ref()).map(|g| g.call);
                if let Some(call) = call {
                    self.give_up(now, remote, call, 2, op_status::ERROR, "Authentication with remote executor failed");
                }
            }
            RemoteInput::Refused { bad_key: false } => self.attempt_failed(now, remote),
            RemoteInput::Pong => self.pong(now, remote),
            RemoteInput::TakenOver => self.taken_over(now, remote),
            RemoteInput::Lost => self.connection_lost(now, remote),
            RemoteInput::Report { operation, report } => self.take_remote_report(remote, *operation, report),
        }
        self.run(now);
    }

    fn connected(&mut self, now: Duration, name: &str, uptime: Duration, next_call: u32, standby: Option<bool>) {
        let started = self.epoch_seconds(now).saturating_sub(uptime.as_secs());
        let is_younger = self.remotes.get(name).is_some_and(|r| r.member && r.since + 1 < started);
        let Some(connection) = self.connections.get_mut(name) else { return };
        let Some(in_flight) = connection.in_flight.clone() else { return };
        // The node that hands the connection over has not noticed yet that it is broken, and that the history is
        // invalid.
        if connection.handover.is_outdated(next_call, is_younger && in_flight.task == "migrate_from") {
            return self.give_up(now, name, in_flight.call, 1, op_status::ERROR, "Remote executor has restarted");
        }
        (connection.attempt, connection.trying, connection.up) = (None, false, true);
        connection.counts_as_up = true;
        let next_call = next_call.max(connection.handover.next_call());
        // If this replaces a working connection, the results of that one will not arrive.
        self.release_remote(now, name);
        let mut lrm = super::lrm::Lrm::new(name, name);
        lrm.next_call = next_call;
        self.remote_lrms.insert(name.to_owned(), lrm);
        let fresh = in_flight.task == "start";
        self.remote_up(now, name, uptime, fresh);
        if let Some(standby) = standby.filter(|_| fresh) {
            self.write(vec![status::standby_write(name, name, true, standby)], WriteEnd::Nothing);
        }
        self.end_connection(now, name, in_flight.call, 0, op_status::DONE, "");
    }

    fn pong(&mut self, now: Duration, name: &str) {
        let Some(connection) = self.connections.get_mut(name) else { return };
        let mut first_results = Vec::new();
        connection.monitors.retain(|&call, monitor| {
            if std::mem::take(&mut monitor.asked) {
                monitor.at = now + monitor.interval;
                if !std::mem::replace(&mut monitor.reported, true) {
                    first_results.push(call);
                }
            }
            !monitor.interval.is_zero()
        });
        for call in first_results {
            self.end_connection(now, name, call, 0, op_status::DONE, "");
        }
    }

    fn taken_over(&mut self, now: Duration, name: &str) {
        let Some(connection) = self.connections.get_mut(name) else { return };
        connection.taken = true;
        if !connection.expected {
            // A node of another partition has taken it, and may change what runs there.
            return self.connection_lost(now, name);
        }
        connection.up = false;
        connection.monitors.clear();
        let stopping = connection.in_flight.as_ref().filter(|g| g.task == "stop").map(|g| g.call);
        self.release_remote(now, name);
        if let Some(call) = stopping {
            self.stop_connection(now, name, call);
        }
    }

    /// The connection broke unexpectedly: its monitors fail, and the operations in flight over it.
    fn connection_lost(&mut self, now: Duration, name: &str) {
        let Some(connection) = self.connections.get_mut(name) else { return };
        if !std::mem::take(&mut connection.up) {
            // It broke while it was being made.
            return self.attempt_failed(now, name);
        }
        let monitors: Vec<u32> = std::mem::take(&mut connection.monitors).into_keys().collect();
        let in_maintenance = connection.in_maintenance;
        let stopping = connection.in_flight.as_ref().filter(|g| g.task == "stop").map(|g| g.call);
        self.fail_remote_operations(now, name, |_| true);
        if let Some(call) = stopping {
            return self.stop_connection(now, name, call);
        }
        if in_maintenance {
            // This counts as a successful stop.
            for call in monitors {
                self.end_connection(now, name, call, 7, op_status::DONE, "");
            }
            self.connections.remove(name);
            self.remote_lrms.remove(name);
            return self.remote_down(name, false);
        }
        for call in monitors {
            self.end_connection(now, name, call, 1, op_status::ERROR, "Lost connection to remote executor");
        }
    }

    /// Its host was fenced. While its monitor is off, nothing else records the loss.
    pub(super) fn connection_fenced(&mut self, now: Duration, name: &str) {
        self.abandon_remote_operations(now, name);
        self.connection_lost(now, name);
        self.record_loss(now, name);
    }

    /// Records the failure of a broken connection, unless the status has one, or a start or a takeover is under way.
    pub(super) fn record_loss(&mut self, now: Duration, name: &str) {
        let idle = self.connections.get_mut(name).filter(|it| it.in_flight.is_none() && !it.expected);
        if idle.is_some_and(|it| std::mem::take(&mut it.counts_as_up)) {
            self.fail_resource(now, name, None, None, "Lost connection to remote executor");
        }
    }

    /// Handles the timers of all connections that are due.
    pub(super) fn connections_due(&mut self, now: Duration) {
        for name in self.connections.due(now) {
            self.connection_due(now, &name);
        }
    }

    fn connection_due(&mut self, now: Duration, name: &str) {
        let Some(connection) = self.connections.get_mut(name) else { return };
        if let Some(in_flight) = connection.in_flight.clone().filter(|g| g.until <= now) {
            return match in_flight.task.as_str() {
                "stop" => self.stop_connection(now, name, in_flight.call),
                _ => self.give_up(now, name, in_flight.call, 1, op_status::TIMEOUT, "Remote executor did not respond"),
            };
        }
        if connection.attempt.is_some_and(|at| at <= now) {
            if connection.trying {
                self.command(name, RemoteCommand::Disconnect);
                self.attempt_failed(now, name);
            } else {
                self.try_connection(now, name);
            }
            return;
        }
        let mut silent = Vec::new();
        let mut ask = false;
        for (&call, monitor) in connection.monitors.iter_mut().filter(|(_, m)| m.at <= now) {
            if monitor.asked {
                silent.push(call);
            } else {
                monitor.asked = true;
                monitor.at = now + monitor.timeout;
                ask = true;
            }
        }
        if ask {
            self.command(name, RemoteCommand::Ping);
        }
        if silent.is_empty() {
            return;
        }
        for call in silent {
            if let Some(connection) = self.connections.get_mut(name) {
                connection.monitors.remove(&call);
            }
            self.end_connection(now, name, call, 1, op_status::TIMEOUT, "Remote executor did not respond");
        }
        self.command(name, RemoteCommand::Disconnect);
        self.connection_lost(now, name);
    }
}
