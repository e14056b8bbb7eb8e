//! Waits until the cluster has nothing left to do [TR-9.7].

use super::super::state::{Reading, plan};
use super::Call;
use crate::failure::{Failure, TOO_LATE};
use cib_core::rules::parse_milliseconds;
use harness_client::clock::Timer;
use harness_client::waiting_reasons;
use policy_core::display::report::why_waiting;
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
        let reading = Reading::of(&call.source)?;
        let left = pending(&reading)?;
        // Operations that have just begun may not be in the CIB yet.
        let busy = call.source.node().and_then(|node| node.status().ok()).is_some_and(|report| !report.idle);
        if left.is_empty() && !busy {
            waiting_reasons(&reading.document).iter().for_each(|reason| call.output.note(&format!("{reason}\n")));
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
pub(super) fn pending(reading: &Reading) -> Result<Vec<String>, Failure> {
    let plan = plan(&reading.document)?;
    let mut lines = unfinished(&reading.model);
    // Only the coordinator knows who holds a disk or address, so it may postpone more than this plan does.
    let m = &plan.model;
    let waits = |r| m.leaves(m.top(r)).into_iter().any(|leaf| why_waiting(m, leaf).is_some());
    let is_postponed = |id: u32| m.actions[id as usize - 1].resource.is_some_and(waits);
    let outstanding = plan.outstanding(&reading.document).into_iter();
    let real = outstanding.filter(|action| action.operation != "notify" && !is_postponed(action.id));
    lines.extend(real.map(|action| {
        let place = action.node.as_ref().map(|node| format!("\ton {}", node.name)).unwrap_or_default();
        format!("Action {}: {}{place}", action.id, action.key)
    }));
    Ok(lines)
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

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::xml::Document;

    /// `vm` has migrated from n1 to n2, where a cleanup has left only a probe with this result in its history.
    fn migrated(probe_result: u8) -> Reading {
        let entry = |id: &str, task: &str, call: u8, expected: u8, rc: u8| {
            let key = format!("1:{call}:{expected}:00000000-0000-0000-0000-000000000000");
            format!(
                r#"<lrm_rsc_op id="vm_{id}_0" operation="{task}" operation_key="vm_{task}_0" transition-key="{key}"
                   transition-magic="0:{rc};{key}" call-id="{call}" rc-code="{rc}" op-status="0" interval="0"
                   last-rc-change="{call}" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"
                   migrate_source="n1" migrate_target="n2"/>"#
            )
        };
        let state = |id: u8, entries: String| {
            format!(
                r#"<node_state id="{id}" uname="n{id}" in_ccm="true" crmd="online" join="member" expected="member">
                   <lrm id="{id}"><lrm_resources><lrm_resource id="vm" class="ocf" provider="pacemaker" type="Dummy">
                   {entries}</lrm_resource></lrm_resources></lrm></node_state>"#
            )
        };
        let source = state(1, entry("migrate_to", "migrate_to", 1, 0, 0) + &entry("last", "stop", 2, 0, 0));
        let target = state(2, entry("last", "monitor", 3, 7, probe_result));
        let mut cib = Document::parse(&format!(
            r#"<cib have-quorum="1" validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0">
               <configuration><crm_config/><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
               <resources/><constraints/></configuration><status>{source}{target}</status></cib>"#
        ))
        .unwrap();
        let text = "primitive vm ocf:pacemaker:Dummy meta allow-migrate=true\nlocation moved vm inf: n2\n\
            property stonith-enabled=false";
        cib_core::crmsh::configure(&mut cib, text).unwrap();
        Reading::from(cib).unwrap()
    }

    #[test]
    fn nothing_is_pending_after_a_migration_and_a_cleanup() {
        let mut reading = migrated(0);
        assert_eq!(pending(&reading).unwrap(), [""; 0]);
        assert!(!reading.model.decide_compact().steps.is_empty(), "Pacemaker's plan has actions here");
    }

    #[test]
    fn a_planned_start_is_pending() {
        let lines = pending(&migrated(7)).unwrap();
        std::assert_matches!(&lines[..], [line] if line.ends_with("vm_start_0\ton n2"));
    }
}
