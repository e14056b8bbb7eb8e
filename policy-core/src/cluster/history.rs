//! Reads and writes the results of operations in the status.

use super::Role;
use super::active_plan::{ActivePlan, DIGEST};
use crate::Step;
use crate::coordinator::controller::{FEATURE_SET, Operation, Record, Report, op_status};
use crate::coordinator::transition::TransitionKey;
use crate::display::report;
use crate::display::simulate::{Agent, Copy};
use crate::scheduler::graph::Action;
use cib_core::rules::{parse_boolean, parse_integer};
use cib_core::{Document, XmlNode};
use rustc_hash::FxHashSet;
use std::sync::Arc;
use std::time::Duration;

/// The `crm-debug-origin` of what calls have written.
pub(super) const ORIGIN: &str = "declared";
/// Stands for the coordinator in transition keys.
const COORDINATOR: &str = "00000000-0000-0000-0000-000000000000";

pub(super) const SUCCESS: i32 = 0;
pub(super) const ERROR: i32 = 1;
const NOT_RUNNING: i32 = 7;
const PROMOTED: i32 = 8;

impl Role {
    /// The exit code of a monitor that finds this role.
    pub(super) fn exit_code(self) -> i32 {
        match self {
            Role::Stopped => NOT_RUNNING,
            Role::Running => SUCCESS,
            Role::Promoted => PROMOTED,
        }
    }

    /// The role in which a successful operation leaves a service, where that is certain.
    pub(super) fn after(operation: &str) -> Option<Role> {
        match operation {
            "start" | "demote" | "migrate_from" => Some(Role::Running),
            "promote" => Some(Role::Promoted),
            "stop" => Some(Role::Stopped),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Membership {
    Up,
    /// The node does not answer, and may still run services.
    Lost,
    Down,
}

impl Membership {
    pub(super) fn of(cib: &Document, state: XmlNode) -> Membership {
        let is_member = cib.attr(state, "in_ccm").and_then(parse_boolean) != Some(false);
        // The state of a remote node follows from its connection.
        match cib.attr(state, "expected") {
            _ if is_member || cib.attr(state, "remote_node").is_some() => Membership::Up,
            Some("member") => Membership::Lost,
            _ => Membership::Down,
        }
    }
}

pub(super) fn node_states(cib: &Document) -> impl Iterator<Item = XmlNode> {
    cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children_named(status, "node_state"))
}

/// Whether a step can still succeed: it does not need a node that has gone.
pub(super) fn is_reachable(cib: &Document, step: &Step) -> bool {
    let state = node_states(cib).find(|&state| cib.attr(state, "uname") == step.node());
    matches!(step, Step::Fence { .. }) || state.is_none_or(|state| Membership::of(cib, state) == Membership::Up)
}

/// Whether calls have made all nodes, so that this is not the CIB of a real cluster.
pub(super) fn has_only_declared_nodes(cib: &Document) -> bool {
    let is_declared = |state| matches!(cib.attr(state, "crm-debug-origin"), Some(ORIGIN | "simulate_fencing_action"));
    let mut members = node_states(cib).filter(|&state| cib.attr(state, "in_ccm").is_some()).peekable();
    cib.attr(cib.root(), "dc-uuid").is_none() && members.peek().is_some() && members.all(is_declared)
}

/// Gives a time to the results and failures that were saved without one.
pub(super) fn date(cib: &mut Document, time: i64) {
    let undated = node_states(cib).flat_map(|state| cib.descendants(state)).filter_map(|n| {
        let is_zero = |name| cib.attr(n, name).is_none_or(|time| time == "0");
        let is_failure = cib.attr(n, "name").is_some_and(|name| name.starts_with("last-failure-"));
        let is_result =
            cib.name(n) == "lrm_rsc_op" && matches!(cib.attr(n, "crm-debug-origin"), Some(ORIGIN | "crm_simulate"));
        let attribute = if is_failure { "value" } else { "last-rc-change" };
        ((is_failure || is_result) && is_zero(attribute)).then_some((n, attribute))
    });
    undated.collect::<Vec<_>>().into_iter().for_each(|(n, name)| cib.set_attr(n, name, &time.to_string()));
}

/// One `lrm_rsc_op`.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a>(&'a Document, XmlNode);

impl<'a> Entry<'a> {
    pub(super) fn text(self, name: &str) -> &'a str {
        self.0.attr(self.1, name).unwrap_or_default()
    }

    pub(super) fn number(self, name: &str) -> i64 {
        parse_integer(self.text(name)).unwrap_or(0)
    }

    fn call(self) -> i64 {
        self.number("call-id")
    }

    fn is_failure(self) -> bool {
        self.text("id").ends_with("_last_failure_0")
    }

    fn is_recurring(self) -> bool {
        self.number("interval") > 0
    }
}

/// The `lrm_resource` of a service on a node.
#[derive(Clone, Copy)]
pub(super) struct History<'a>(&'a Document, XmlNode);

impl<'a> History<'a> {
    pub(super) fn of(copy: &'a mut Copy<'_>, state: XmlNode, service: &str) -> Option<History<'a>> {
        let element = copy.find_history(state, service)?;
        Some(History(copy.cib, element))
    }

    fn entries(self) -> impl Iterator<Item = Entry<'a>> {
        self.0.children_named(self.1, "lrm_rsc_op").map(move |n| Entry(self.0, n))
    }

    /// The newest result, not counting monitors that have found what they should.
    pub(super) fn latest(self) -> Option<Entry<'a>> {
        let entries = self.entries().filter(|it| !it.is_recurring() || it.is_failure());
        entries.max_by_key(|it| (it.call() < 0, it.call()))
    }

    /// `None` if the role is not known or is changing, or if the service has failed.
    fn role(self) -> Option<Role> {
        let entry = self.latest().filter(|it| !it.is_recurring() && it.number("op-status") == 0)?;
        let code = entry.number("rc-code");
        match entry.text("operation") {
            "monitor" => {
                [Role::Stopped, Role::Running, Role::Promoted].into_iter().find(|it| code == it.exit_code().into())
            }
            operation => Role::after(operation).filter(|_| code == SUCCESS.into()),
        }
    }

    /// The digest of the parameters with which one of these operations has left or found the service active.
    pub(super) fn digest(self, operations: &[&str]) -> Option<String> {
        let entry = self.latest_once()?;
        let is_active = [SUCCESS, PROMOTED].map(i64::from).contains(&entry.number("rc-code"));
        let digest = self.0.attr(entry.1, DIGEST)?;
        (is_active && operations.contains(&entry.text("operation"))).then(|| digest.to_owned())
    }

    /// The newest result of an operation that does not recur.
    fn latest_once(self) -> Option<Entry<'a>> {
        self.entries().filter(|it| !it.is_recurring()).max_by_key(|it| (it.call() < 0, it.call()))
    }

    /// The entries of the recurring operations, without their failures.
    pub(super) fn recurring(self) -> Vec<XmlNode> {
        self.entries().filter(|it| it.is_recurring() && !it.is_failure()).map(|it| it.1).collect()
    }

    /// The recurring operations in effect. Any change of the service's state ends the earlier ones.
    pub(super) fn monitors(self) -> impl Iterator<Item = Entry<'a>> {
        let changes =
            self.entries().filter(|it| !it.is_recurring() && !matches!(it.text("operation"), "monitor" | "asyncmon"));
        let since = changes.map(Entry::call).max().unwrap_or(0);
        self.entries().filter(move |it| it.is_recurring() && !it.is_failure() && it.call() > since)
    }

    /// Whether a recurring operation has failed since it began.
    pub(super) fn has_failed(self, monitor: Entry<'_>) -> bool {
        let key = monitor.text("operation_key");
        self.entries().any(|it| it.is_failure() && it.text("operation_key") == key && it.call() >= monitor.call())
    }
}

/// The role of a healthy service on a node, if it is known.
pub(super) fn role(copy: &mut Copy<'_>, state: XmlNode, service: &str) -> Option<Role> {
    History::of(copy, state, service)?.role()
}

/// The monitors in effect on the nodes that are up, without those of services that a step is changing.
pub(super) fn monitors(cib: &Document, active_plan: &ActivePlan) -> Vec<Step> {
    let under_way = Vec::from_iter(active_plan.under_way());
    let busy: FxHashSet<_> = under_way.iter().map(|step| (step.service(), step.node())).collect();
    let mut found = Vec::new();
    for state in node_states(cib).filter(|&state| Membership::of(cib, state) == Membership::Up) {
        let histories = cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all));
        for history in histories.filter(|&it| !busy.contains(&(cib.id(it), cib.attr(state, "uname")))) {
            let (Some(service), Some(node)) = (cib.id(history), cib.attr(state, "uname")) else { continue };
            found.extend(History(cib, history).monitors().map(|entry| {
                let every = Duration::from_millis(entry.number("interval").unsigned_abs());
                Step::named(entry.text("operation"), Some(service.to_owned()), node.to_owned(), every, |_| None)
            }));
        }
    }
    found
}

/// Records the result of an action as its node would. `number` orders it among all results.
pub(super) fn record(copy: &mut Copy<'_>, state: XmlNode, action: &Action, report: Report, number: u32) {
    let (Some(primitive), Some(node)) = (&action.primitive, action.receiver()) else { return };
    let [class, provider, kind] = [&primitive.class, &primitive.provider, &primitive.agent].map(Option::as_deref);
    let agent = Agent { class, provider, kind };
    let Some(history) = copy.history(state, &[&primitive.id], &primitive.id, agent, &mut report::Report::new()) else {
        return;
    };
    // Only a start applies new parameters. After these operations, a restart for them is still due.
    let keeps_parameters = matches!(action.element.operation.as_str(), "promote" | "demote" | "migrate_to");
    let before = History(copy.cib, history).latest_once().filter(|_| keeps_parameters);
    let before = before.and_then(|entry| copy.cib.attr(entry.1, DIGEST)).map(str::to_owned);
    let uuid = COORDINATOR.to_owned();
    let key = TransitionKey { action: 1, transition: number.into(), target_rc: action.target_rc(), uuid };
    let operation = Arc::new(Operation::of_action(action, primitive, key.to_string(), FEATURE_SET.to_string()));
    copy.name_node(history, node);
    let record = Record { operation, call_id: copy.next_call(history), report, agent: None };
    record.write(copy.cib, history, node, ORIGIN);
    for id in record.entries() {
        if let Some((entry, digest)) =
            copy.cib.find_id(history, &id).zip(before.as_deref().or(action.attribute(DIGEST)))
        {
            copy.cib.set_attr(entry, DIGEST, digest);
        }
    }
}

/// The report of an operation with this status and exit code.
pub(super) fn report(op_status: i32, rc: i32, time: i64) -> Report {
    let time = time.unsigned_abs();
    Report { rc, op_status, started: time, changed: time, ..Report::default() }
}

/// The report of an operation that has only begun.
pub(super) fn pending(time: i64) -> Report {
    const UNKNOWN: i32 = 193;
    report(op_status::PENDING, UNKNOWN, time)
}
