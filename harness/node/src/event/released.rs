//! Converts between typed events and [`Event`], whose warnings have only a text.

use super::timeline::{ATTENTION, Kind};
use crate::{Event, EventOr, NodeEvent, RefusalReason, RefusedOperation};
use agents::executor::ToleratedTimeout;

impl NodeEvent {
    /// The event as an [`Event`].
    pub fn released(self) -> Event {
        if let NodeEvent::Basic(event) = self { event } else { Event::Warning(self.to_string()) }
    }
}

impl<O> EventOr<O> {
    /// The output itself, or the one that `wrap` makes of the event.
    pub(crate) fn released(self, wrap: fn(Event) -> O) -> O {
        match self {
            EventOr::Event(event) => wrap(event.released()),
            EventOr::Output(output) => output,
        }
    }
}

/// The category and text of an event. `is_dc` says whether it comes from the coordinator: what all nodes notice alike
/// is reported by the coordinator only.
pub fn headline(event: &Event, is_dc: bool) -> (Kind, String) {
    typed(event).headline(is_dc)
}

/// The inverse of [`NodeEvent::released`].
pub(crate) fn typed(event: &Event) -> NodeEvent {
    let typed = if let Event::Warning(text) = event { warning(text) } else { None };
    typed.unwrap_or_else(|| event.clone().into())
}

pub(crate) fn warning(text: &str) -> Option<NodeEvent> {
    let attention = || Some(NodeEvent::Attention(text.strip_prefix(ATTENTION)?.to_owned()));
    tolerated_timeout(text).or_else(|| refusal(text)).or_else(attention).or_else(|| fencing_cause(text))
}

fn fencing_cause(text: &str) -> Option<NodeEvent> {
    let (target, cause) = text.strip_prefix("Node ")?.split_once(" will be fenced: ")?;
    Some(NodeEvent::FencingCause { target: target.to_owned(), cause: cause.to_owned() })
}

fn tolerated_timeout(text: &str) -> Option<NodeEvent> {
    let (subject, rest) = text.strip_prefix("Tolerated a timeout: monitor of ")?.rsplit_once(" took over ")?;
    let (resource, host) = subject.split_once(" on ")?;
    let (seconds, rest) = rest.split_once(" s; retry ")?;
    let (retry, retries) = rest.split_once(" of ")?;
    let mut timeout = ToleratedTimeout::default();
    timeout.timeout_ms = (seconds.parse::<f64>().ok()? * 1e3).round() as u64;
    (timeout.resource, timeout.retry, timeout.retries) = (resource.into(), retry.parse().ok()?, retries.parse().ok()?);
    Some(NodeEvent::ToleratedTimeout(host.to_owned(), timeout))
}

fn refusal(text: &str) -> Option<NodeEvent> {
    let (task, rest) = text.trim_start_matches(ATTENTION).strip_prefix("Refused the ")?.split_once(" of ")?;
    let (resource, rest) = rest.split_once(" on ")?;
    let (node, reason) = rest.split_once(": ")?;
    let reason = match reason.strip_prefix("it may still run on ") {
        Some(owners) => RefusalReason::Claims(owners.split(", ").map(str::to_owned).collect()),
        None if reason == "its limit is 0" => RefusalReason::Claims(Vec::new()),
        None => RefusalReason::Membership(reason.to_owned()),
    };
    let [resource, task, node] = [resource, task, node].map(str::to_owned);
    Some(NodeEvent::Refused(RefusedOperation { resource, task, node, reason }))
}
