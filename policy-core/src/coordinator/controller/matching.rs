//! Finds the actions of results, and counts failures ([CT-5.8], [CT-5.9], [CT-5.14]).

use super::record::{Record, op_status};
use super::{Abort, ActionEnd, ActionRef, COUNT_TIMEOUT, Controller, Event, Operation, Report, Timer};
use crate::coordinator::attributes::{self, Update};
use crate::coordinator::transition::{Completion, INFINITY, TransitionKey};
use crate::scheduler::graph::{Action, Place};
use crate::scheduler::planner::reprobes::REPROBE;
use cib_core::xml::{Document, XmlNode};
use std::sync::Arc;
use std::time::Duration;

/// The parts of an operation key: resource, task, interval in milliseconds.
pub(super) fn split_key(key: &str) -> Option<(&str, &str, u64)> {
    let (rest, interval) = key.rsplit_once('_')?;
    let interval = interval.parse().ok()?;
    for task in ["migrate_to", "migrate_from"] {
        if let Some(resource) = rest.strip_suffix(task).and_then(|r| r.strip_suffix('_')) {
            return Some((resource, task, interval));
        }
    }
    let (resource, task) = rest.rsplit_once('_')?;
    Some((resource, task, interval))
}

/// Whether an unexpected result of a planned operation raises the fail count ([CT-5.14]).
pub(crate) fn counts_as_failure(task: &str, interval_ms: u64) -> bool {
    matches!(task, "start" | "stop" | "promote" | "demote") || interval_ms > 0
}

impl Controller {
    /// Handles a result in the CIB.
    pub(super) fn match_entry(&mut self, now: Duration, patch: &Document, entry: XmlNode, node_id: &str) {
        let Some(key) = patch.attr(entry, "transition-key") else { return };
        let number = |name: &str| patch.attr(entry, name).and_then(|v| v.parse::<i32>().ok());
        let report = Report {
            rc: number("rc-code").unwrap_or(0),
            op_status: number("op-status").unwrap_or(0),
            ..Report::default()
        };
        if report.op_status == op_status::PENDING {
            return;
        }
        let Some(place) = self.place_with_id(node_id) else { return };
        let operation_key = patch.attr(entry, "operation_key").unwrap_or("").to_owned();
        // A join writes old results again. Counting them would raise the fail count with every join.
        let counted = patch.attr(entry, "crm-debug-origin") != Some(super::join_history::REFRESH);
        self.match_result(now, &place, key, &operation_key, &report, counted);
        let changed = patch.attr(entry, "last-rc-change").and_then(|time| time.parse().ok());
        if let Some(time) = changed.filter(|_| number("interval").is_some_and(|interval| interval > 0)) {
            let epoch = self.epoch_seconds(now);
            let Some(role) = &mut self.coordinating else { return };
            role.counts_mut().note_timestamp(time, epoch);
        }
    }

    /// Handles a result from the CIB or from a message ([CT-5.9]).
    pub(super) fn match_result(
        &mut self,
        now: Duration,
        place: &Place,
        key: &str,
        operation_key: &str,
        report: &Report,
        counted: bool,
    ) {
        let rc = match report.rc {
            190 => 0,
            191 => 8,
            rc => rc,
        };
        let Ok(key) = key.parse::<TransitionKey>() else {
            return self.abort(now, Abort::restart("Bad event"));
        };
        let interval = split_key(operation_key).map_or(0, |(.., interval)| interval);
        let cancelled = interval != 0 && report.op_status == op_status::CANCELLED;
        if cancelled && self.confirm_cancel(operation_key, Some(&place.uuid)) {
            // Also if an earlier coordinator started the operation.
            return;
        }
        let failed = rc != key.target_rc;
        let countable = counted && failed && report.op_status != op_status::INVALID;
        let Some(role) = &mut self.coordinating else { return };
        // A result confirms an action only if both coordinator and transition match, because action ids are reused. Any
        // other result is a change that the current graph did not plan for.
        let outside = if key.transition == -1 {
            if !role.note_outside(key.action) {
                return;
            }
            Some("Unexpected event")
        } else if key.action < 0 || key.uuid != self.me.uuid.trim_end() {
            Some("Foreign event")
        } else if role.transitions().get(key.transition).is_none() {
            if cancelled {
                return;
            }
            Some(match (interval != 0, key.transition == role.transitions().current().number()) {
                (true, _) => "Change in recurring result",
                (false, true) => "Inactive graph",
                (false, false) => "Old event",
            })
        } else {
            None
        };
        if let Some(reason) = outside {
            self.abort(now, Abort::restart(reason));
            if countable {
                self.count_failure(now, place, operation_key, true, false);
            }
            return;
        }
        self.match_own(now, place, &key, operation_key, (rc, report.op_status), countable);
    }

    /// Handles a result of a running transition: steps 7 and 8 of [CT-5.9].
    fn match_own(
        &mut self,
        now: Duration,
        place: &Place,
        key: &TransitionKey,
        operation_key: &str,
        (rc, status): (i32, i32),
        countable: bool,
    ) {
        let id = u32::try_from(key.action).unwrap_or(u32::MAX);
        let at = ActionRef { transition: key.transition, id };
        let Some(role) = &mut self.coordinating else { return };
        let Some(transition) = role.transitions().get(key.transition) else { return };
        let Some(action) = transition.action(id) else {
            return self.abort(now, Abort::restart("Unknown event"));
        };
        if transition.has_ended(id) && transition.is_superseded() {
            // A later plan may rest on the earlier result.
            let is_recurring = action.interval_ms() > 0;
            self.abort(now, Abort::restart(if is_recurring { "Change in recurring result" } else { "Old event" }));
            if countable && is_recurring {
                self.count_failure(now, place, operation_key, true, false);
            }
            return;
        }
        if transition.has_ended(id) {
            // A monitor may fail while the transition that has started it is still running.
            let is_watched = action.interval_ms() > 0 && action.meta("on_fail") != Some("ignore");
            if countable && is_watched && role.transitions_mut().note_later_failure(at) {
                self.abort(now, Abort::restart("Change in recurring result"));
                self.count_failure(now, place, operation_key, true, false);
            }
            return;
        }
        // A refused operation has not run, so what depends on it must not go on.
        let is_refused = status == op_status::INVALID;
        let reprobed = action.meta(REPROBE).map(str::to_owned);
        let ignored = action.meta("on_fail") == Some("ignore") && !is_refused && reprobed.is_none();
        let failure = rc != key.target_rc && !ignored;
        let is_probe = action.is_probe();
        // The plan may lack the probes of a node that it connects, and not every connection changes the status enough.
        let connects =
            action.element.operation == "start" && action.primitive.as_ref().is_some_and(|it| it.is_connection());
        // The failure of a connection does not expire before its stop, so only the next plan says when to reconnect.
        let awaits_expiry = action.element.operation == "stop"
            && action.primitive.as_ref().is_some_and(|it| it.is_connection())
            && action.params.iter().chain(&action.attributes).any(|(name, _)| name == "reconnect_interval");
        let priority = transition.priority(id);
        if is_refused {
            role.repetitions_mut().note_refusal();
        } else if let Some(resource) = reprobed.filter(|_| !failure) {
            role.reprobes_mut().confirm(&place.uuid, &resource);
        }
        self.end_action(at, ActionEnd::Confirmed, failure);
        if countable {
            self.count_failure(now, place, operation_key, false, ignored);
        }
        if failure {
            // An abort holds back only lower priorities, so add one to include that of the failed action.
            let abort = Abort::new(priority.saturating_add(1), Completion::Restart, Event::OPERATION_FAILED);
            self.abort(now, if is_probe { abort.except_probes() } else { abort });
        } else if connects {
            self.abort(now, Abort::new(0, Completion::Restart, "Remote node connected"));
        } else if awaits_expiry {
            self.abort(now, Abort::new(0, Completion::Restart, "Remote node disconnected"));
        } else {
            self.want_pass();
        }
    }

    /// Confirms the cancel action of an operation on a node; `false` if the graph has none.
    pub(super) fn confirm_cancel(&mut self, operation_key: &str, node_id: Option<&str>) -> bool {
        let here = |a: &&Action| node_id.is_none_or(|id| a.element.node.as_ref().is_some_and(|p| p.uuid == id));
        // The graph has no number for an instance whose clone is no longer unique.
        let anonymous = split_key(operation_key)
            .and_then(|(resource, task, interval)| Some(format!("{}_{task}_{interval}", resource.split_once(':')?.0)));
        let found = self.superseded().chain(self.current_transition()).find_map(|transition| {
            let mut keys = [operation_key].into_iter().chain(anonymous.as_deref());
            let at = ActionRef::of(transition, keys.find_map(|key| transition.cancelling(key).find(here))?);
            (!transition.is_superseded() || transition.is_in_flight(at.id)).then_some(at)
        });
        if let Some(at) = found {
            self.confirm(at, false);
        }
        found.is_some()
    }

    /// Counts an unexpected result ([CT-5.14]).
    fn count_failure(&mut self, now: Duration, place: &Place, operation_key: &str, outside: bool, ignored: bool) {
        let Some((resource, task, interval)) = split_key(operation_key) else { return };
        let (node, remote) = (place.name.as_str(), self.is_remote(&place.name));
        let epoch = self.epoch_seconds(now).to_string();
        let Some(role) = &mut self.coordinating else { return };
        let value = match task {
            _ if outside => "value++",
            "start" | "stop" if role.transitions().current().failure_is_infinite(task) => "INFINITY",
            _ if counts_as_failure(task, interval) => "value++",
            _ => return,
        };
        let suffix = format!("{resource}#{task}_{interval}");
        let update = |name: &str, value| Update { remote, ..Update::new(name, Some(value), node) };
        let mut updates = vec![update(&format!("last-failure-{suffix}"), &epoch)];
        if !ignored {
            role.repetitions_mut().note_count();
            updates.push(update(&format!("fail-count-{suffix}"), value));
        }
        if self.remotes.contains_key(resource) {
            role.counts_mut().note_lost(now, resource);
        }
        role.counts_mut().expect(now, resource, node, updates.iter().map(|update| update.name.clone()));
        self.start_timer(Timer::Counts, now, COUNT_TIMEOUT);
        self.outputs.push_back(super::Output::Attribute(attributes::Request::Update(updates)));
    }

    /// An action was not answered in time ([CT-5.8]).
    pub(super) fn action_lost(&mut self, now: Duration, at: ActionRef) {
        let Some(action) = self.action(at).cloned() else { return };
        if action.element.operation == "notify" {
            // A notification that times out is ignored like one that fails; retrying would not help.
            self.end_action(at, ActionEnd::Lost, false);
            self.want_pass();
            return;
        }
        let me = self.me.name.clone();
        let reason = match action.receiver() {
            Some(node) if node == me => "Local executor did not return result in time".to_owned(),
            Some(node) => format!("Controller on {node} did not return result in time"),
            None => String::new(),
        };
        self.end_action(at, ActionEnd::Lost, true);
        self.abort(now, Abort::new(INFINITY, Completion::Restart, "Action lost"));
        let (Some(primitive), Some(place)) = (&action.primitive, &action.element.node) else { return };
        if !Record::is_recordable(&action.element.operation) {
            return;
        }
        let key = self.key_of(at, &action).to_string();
        let mut operation = Operation::of_action(&action, primitive, key, self.me.feature_set.to_string());
        operation.remote = self.is_remote(&place.name).then(|| place.name.clone());
        // The operation may have run. Recording a timeout makes the scheduler recover the resource, instead of assuming
        // that its state is unchanged.
        let report = self.failed_now(now, 1, op_status::TIMEOUT, &reason);
        let record = Record { operation: Arc::new(operation), call_id: -1, report, agent: None };
        let place = place.clone();
        self.write_record(&record, &place);
    }
}

#[cfg(test)]
mod tests {
    use super::split_key;

    #[test]
    fn keys_split_from_the_right() {
        assert_eq!(split_key("my_rsc_monitor_10000"), Some(("my_rsc", "monitor", 10_000)));
        assert_eq!(split_key("vm_migrate_to_0"), Some(("vm", "migrate_to", 0)));
        assert_eq!(split_key("nonsense"), None);
    }
}
