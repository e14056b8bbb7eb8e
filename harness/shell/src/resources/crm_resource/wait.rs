//! Waits until the cluster has nothing left to do [TR-9.7].

use super::super::state::Reading;
use super::Call;
use crate::failure::{Failure, TOO_LATE};
use cib_core::rules::parse_milliseconds;
use harness_client::clock::Timer;
use policy_core::scheduler::graph::ElementKind;
use policy_core::scheduler::model::Model;
use std::time::Duration;

/// The time between two checks.
pub(super) const PAUSE: Duration = Duration::from_secs(2);
/// The default timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3600);

/// The value of `--timeout` in whole seconds, at least one.
pub(super) fn timeout(call: &Call<'_>) -> Option<Duration> {
    let ms = call.args.value("timeout").and_then(|text| parse_milliseconds(text).ok())?;
    Some(Duration::from_secs(u64::try_from(ms).unwrap_or(0).saturating_add(500) / 1000).max(Duration::from_secs(1)))
}

pub(super) fn wait(call: &mut Call<'_>) -> Result<(), Failure> {
    let (mut timer, limit) = (Timer::start(), timeout(call).unwrap_or(DEFAULT_TIMEOUT));
    loop {
        timer.sleep(PAUSE.min(limit.saturating_sub(timer.elapsed())));
        let left = pending(Reading::of(&call.source)?);
        // Operations that have just begun may not be in the CIB yet.
        let busy = call.source.node().and_then(|node| node.status().ok()).is_some_and(|report| !report.idle);
        if left.is_empty() && !busy {
            return Ok(());
        }
        if timer.elapsed() >= limit {
            call.output.info("Pending actions:");
            left.iter().for_each(|line| call.output.info(&format!("\t{line}")));
            return Err(Failure::silent(TOO_LATE));
        }
    }
}

/// A line for everything that the cluster still has to do.
pub(super) fn pending(reading: Reading) -> Vec<String> {
    let Reading { document, mut model, .. } = reading;
    let mut lines = unfinished(&model);
    let graph = model.decide();
    drop(document);
    let actions = graph.synapses.iter().map(|synapse| &synapse.action.element);
    let real = actions.filter(|action| action.kind != ElementKind::Pseudo && action.operation != "notify");
    lines.extend(real.map(|action| {
        let place = action.node.as_ref().map(|node| format!("\ton {}", node.name)).unwrap_or_default();
        format!("Action {}: {}{place}", action.id, action.key)
    }));
    lines
}

/// Operations that have begun and not ended, except for monitors that run again after a failure.
fn unfinished(m: &Model) -> Vec<String> {
    let mut lines = Vec::new();
    for node in m.nodes_in_order() {
        for &history in &m[node].histories {
            let entries: Vec<_> = m[history].entries().map(|entry| &m[entry]).collect();
            for entry in entries.iter().filter(|entry| entry.rc == Some(193)) {
                let failed = entries.iter().any(|other| {
                    other.key == entry.key && other.id.is_some_and(|id| m.text(id).ends_with("_last_failure_0"))
                });
                if !(entry.interval_ms > 0 && failed) {
                    let key = entry.key.or(entry.id).map_or("", |key| m.text(key));
                    lines.push(format!("Action {}: {key}\ton {}", entry.call_id, m.node_name(node)));
                }
            }
        }
    }
    lines
}
