//! Instances of unique clones that run on a remote host although `clone-max` has been lowered.
//!
//! A new connection begins with an empty history, and only configured instances are probed. The others would never be
//! stopped, so the host reports them when one of their clone is probed.

use policy_core::coordinator::controller::{Operation, Report};
use std::collections::BTreeMap;

/// The start of each numbered instance that has not been stopped since, by primitive and number.
#[derive(Clone, Debug, Default)]
pub(super) struct Instances(BTreeMap<String, BTreeMap<u32, (Operation, Report)>>);

fn numbered(operation: &Operation) -> Option<(&str, u32)> {
    let (primitive, number) = operation.resource.split_once(':')?;
    Some((primitive, number.parse().ok()?))
}

impl Instances {
    pub(super) fn note_result(&mut self, operation: &Operation, report: &Report) {
        let Some((primitive, number)) = numbered(operation) else { return };
        if matches!(operation.task.as_str(), "start" | "migrate_from") {
            let start = Operation { task: "start".to_owned(), ..operation.clone() };
            self.0.entry(primitive.to_owned()).or_default().insert(number, (start, report.clone()));
        } else if operation.task == "stop" && report.rc == 0 {
            self.0.get_mut(primitive).and_then(|instances| instances.remove(&number));
            self.0.retain(|_, instances| !instances.is_empty());
        }
    }

    /// If the operation is a probe, the starts of the instances beyond its `clone-max`.
    pub(super) fn surplus(&self, probe: &Operation) -> Option<Vec<(Operation, Report)>> {
        let (primitive, _) = numbered(probe).filter(|_| probe.task == "monitor" && probe.interval_ms == 0)?;
        let limit: u32 = probe.meta("clone_max")?.parse().ok()?;
        Some(self.0.get(primitive)?.range(limit..).map(|(_, start)| start.clone()).collect())
    }
}
