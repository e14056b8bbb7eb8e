//! The event that the node and its drivers use. Texts, journal entries and [`Event`] are derived from it.

use super::Event;
use super::timeline::ATTENTION;
use agents::executor::ToleratedTimeout;
use std::fmt;

/// An event of a node. It extends [`Event`], in which all later variants are warnings.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum NodeEvent {
    /// An [`Event`]. A warning here is a detail, whatever its text.
    Basic(Event),
    /// A problem on which an administrator has to act.
    Attention(String),
    /// A monitor has timed out on this host, and is repeated because of `timeout-retries`.
    ToleratedTimeout(String, ToleratedTimeout),
    /// The ownership record has refused an operation.
    Refused(RefusedOperation),
    /// A plan, a tool or the node itself has decided to fence a node.
    #[non_exhaustive]
    FencingCause {
        /// The node, remote host or guest.
        target: String,
        /// Why.
        cause: String,
    },
    /// The driver has started the node.
    Started,
    /// The driver has asked the node to leave the cluster.
    Leaving,
    /// The driver ends with this exit code.
    Ended(u8),
}

/// An operation that the ownership record has refused.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RefusedOperation {
    /// The id of the resource.
    pub resource: String,
    /// `start`, `promote`, `migrate_to` or `migrate_from`.
    pub task: String,
    /// The node or remote node on which the operation was to run.
    pub node: String,
    /// What is in the way.
    pub reason: RefusalReason,
}

/// Why the ownership record has refused an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RefusalReason {
    /// The claims of these nodes exhaust the limit of the resource.
    Claims(Vec<String>),
    /// A node is absent or unfenced, as this text says.
    Membership(String),
}

/// A typed event, or another output.
#[derive(Clone, Debug)]
pub enum EventOr<O> {
    /// An event to log.
    Event(NodeEvent),
    /// An output that is not an event.
    Output(O),
}

impl<O> EventOr<O> {
    /// Returns the output, or passes the event to `log`.
    pub fn or_log(self, log: impl FnOnce(NodeEvent)) -> Option<O> {
        match self {
            EventOr::Event(event) => log(event),
            EventOr::Output(output) => return Some(output),
        }
        None
    }
}

impl NodeEvent {
    pub(crate) fn tolerated(mut timeout: ToleratedTimeout, host: &str) -> NodeEvent {
        // The name may come from a remote host.
        timeout.resource = timeout.resource.escape_debug().to_string();
        NodeEvent::ToleratedTimeout(host.to_owned(), timeout)
    }
}

impl RefusedOperation {
    /// The nodes whose claims are in the way.
    pub fn owners(&self) -> &[String] {
        if let RefusalReason::Claims(owners) = &self.reason { owners } else { &[] }
    }

    pub(crate) fn needs_attention(&self) -> bool {
        matches!(self.reason, RefusalReason::Claims(_))
    }
}

impl From<Event> for NodeEvent {
    fn from(event: Event) -> NodeEvent {
        NodeEvent::Basic(event)
    }
}

impl fmt::Display for NodeEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeEvent::Basic(event) => event.fmt(f),
            NodeEvent::Attention(text) => write!(f, "{ATTENTION}{text}"),
            NodeEvent::ToleratedTimeout(host, ToleratedTimeout { resource, timeout_ms, retry, retries, .. }) => write!(
                f,
                "Tolerated a timeout: monitor of {resource} on {host} took over {} s; retry {retry} of {retries}",
                *timeout_ms as f64 / 1e3
            ),
            NodeEvent::Refused(refused) if refused.needs_attention() => write!(f, "{ATTENTION}Refused the {refused}"),
            NodeEvent::Refused(refused) => write!(f, "Refused the {refused}"),
            NodeEvent::FencingCause { target, cause } => write!(f, "Node {target} will be fenced: {cause}"),
            NodeEvent::Started => f.write_str("boots"),
            NodeEvent::Leaving => f.write_str("leaves the cluster"),
            NodeEvent::Ended(code) => write!(f, "cluster software has ended (code {code})"),
        }
    }
}

impl fmt::Display for RefusedOperation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} on {}: {}", self.task, self.resource, self.node, self.reason)
    }
}

impl fmt::Display for RefusalReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RefusalReason::Claims(owners) if owners.is_empty() => f.write_str("its limit is 0"),
            RefusalReason::Claims(owners) => write!(f, "it may still run on {}", owners.join(", ")),
            RefusalReason::Membership(text) => f.write_str(text),
        }
    }
}
