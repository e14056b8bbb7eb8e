//! Which resources a supervisor stops, and in which order.
//!
//! The scheduler plans a shutdown of this node, as if it were the only one. So timeouts, ordering, demotion and
//! unmanaged resources mean the same as in the cluster.

use super::{Configuration, Resource};
use crate::schedule::prepare_and_plan;
use agents::executor::{Operation, Report};
use cib_core::rules::DateTime;
use cib_core::xml::{Document, Limits, XmlNode};
use policy_core::coordinator::controller::ScheduleRequest;
use policy_core::scheduler::graph::{Action, ElementKind, Step};
use policy_core::{Options, PlanContext};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

const META: &str = "CRM_meta_";

/// What is left of the plan.
#[derive(Clone, Debug, Default)]
pub(crate) struct StopPlan {
    waiting: Vec<Step>,
    done: BTreeSet<u32>,
}

impl StopPlan {
    /// `None` if the scheduler cannot use the configuration. `calendar` is the time since 1970.
    pub(crate) fn new(
        configuration: &Configuration,
        resources: &BTreeMap<String, Resource>,
        calendar: Duration,
    ) -> Option<StopPlan> {
        let cib = with_status(configuration, resources)?;
        let request = ScheduleRequest {
            reference: 0,
            transition: 0,
            dc_uuid: configuration.id.to_string(),
            have_quorum: true,
            have_watchdog: true,
            no_quorum_panic: false,
            leaving: vec![(configuration.id, calendar.as_secs().max(1))],
        };
        let (clock, utc_offset) = (i64::try_from(calendar.as_secs()).ok()?, configuration.utc_offset);
        let now = Some(DateTime::from_epoch(clock, utc_offset));
        let options = Options { now, utc_offset, clock, ..Options::default() };
        let plan = || prepare_and_plan(cib, &request, &PlanContext::default(), &options);
        // A bug in the scheduler must not end the supervisor, whose notices protect the resources then.
        let (_, plan) = catch_unwind(AssertUnwindSafe(plan)).ok()?.ok()?;
        Some(StopPlan { waiting: plan.graph.steps, done: BTreeSet::new() })
    }

    /// The operations that can begin. All actions but stops and demotions count as done at once.
    pub(crate) fn ready(&mut self, resources: &BTreeMap<String, Resource>) -> Vec<Operation> {
        let mut operations = Vec::new();
        loop {
            let before = self.waiting.len();
            self.waiting.retain(|step| {
                if !step.inputs.iter().all(|input| self.done.contains(input)) {
                    return true;
                }
                match operation(&step.action, resources) {
                    Some(operation) => operations.push(operation),
                    None => _ = self.done.insert(step.action.element.id),
                }
                false
            });
            if self.waiting.len() == before {
                return operations;
            }
        }
    }

    /// A failed stop blocks what is ordered after it. A failed demotion is recovered by the stop.
    pub(crate) fn ended(&mut self, report: &Report) {
        if let Ok(action) = report.token.parse()
            && (report.is_ok() || report.action == "demote")
        {
            self.done.insert(action);
        }
    }
}

/// A resource is stopped with the parameters of its start, even if the configuration has others by now.
fn operation(action: &Action, resources: &BTreeMap<String, Resource>) -> Option<Operation> {
    let element = &action.element;
    if element.kind != ElementKind::Resource || !matches!(&*element.operation, "stop" | "demote") {
        return None;
    }
    let name = &action.primitive.as_ref()?.id;
    let mut resource = resources.get(name)?.clone();
    resource.parameters.retain(|name, _| !name.starts_with(META));
    for (name, value) in &action.attributes {
        resource.parameters.entry(name.clone()).or_insert_with(|| value.clone());
    }
    Some(resource.operation(name, &element.operation).token(element.id.to_string()))
}

impl Resource {
    pub(super) fn operation(self, name: &str, action: &str) -> Operation {
        let timeout = crate::inventory::timeout_ms(&self.parameters);
        Operation::new(name, self.agent, action).parameters(self.parameters).timeout_ms(timeout)
    }
}

impl Configuration {
    /// The same with all resources managed.
    pub(crate) fn without_maintenance(self) -> Option<Configuration> {
        const SETTINGS: [&str; 5] =
            ["maintenance", "maintenance-mode", "is-managed", "stop-orphan-resources", "stop-removed-resources"];
        let mut cib = Document::parse_with(&self.cib, &Limits::file()).ok()?;
        let is_setting = |&it: &XmlNode| {
            cib.name(it) == "nvpair" && cib.attr(it, "name").is_some_and(|name| SETTINGS.contains(&name))
        };
        for pair in cib.descendants(cib.root()).filter(is_setting).collect::<Vec<_>>() {
            cib.remove(pair);
        }
        Some(Configuration { cib: cib.write(), ..self })
    }
}

/// The CIB of a cluster whose only node runs these resources.
fn with_status(configuration: &Configuration, resources: &BTreeMap<String, Resource>) -> Option<Document> {
    let mut cib = Document::parse_with(&configuration.cib, &Limits::file()).ok()?;
    let (root, id) = (cib.root(), configuration.id.to_string());
    let identity = [("id", &*id), ("uname", &*configuration.name)];
    // `have-watchdog` needs a set. Without it and without a fence device, nothing would be managed.
    let options = cib.path(root, &["configuration", "crm_config"])?;
    if cib.child(options, "cluster_property_set").is_none() {
        cib.append_with(options, "cluster_property_set", &[("id", "cib-bootstrap-options")]);
    }
    let nodes = cib.path(root, &["configuration", "nodes"])?;
    if !cib.children(nodes).any(|node| cib.id(node) == Some(&id)) {
        cib.append_with(nodes, "node", &identity);
    }
    let status = cib.append(root, "status");
    let online = [("in_ccm", "true"), ("crmd", "online"), ("join", "member"), ("expected", "member")];
    let state = cib.append_with(status, "node_state", &[&identity[..], &online].concat());
    let lrm = cib.append_with(state, "lrm", &[("id", &id)]);
    let histories = cib.append(lrm, "lrm_resources");
    resources.iter().for_each(|(name, resource)| append_history(&mut cib, histories, name, resource));
    // The other nodes stay in the configuration, which may refer to their attribute sets. They have left cleanly.
    let others = cib.children(nodes).filter(|&node| cib.id(node) != Some(&id));
    let others = others.filter_map(|node| Some((cib.id(node)?.to_owned(), cib.attr(node, "uname")?.to_owned())));
    let offline = [("in_ccm", "false"), ("crmd", "offline"), ("join", "down"), ("expected", "down")];
    for (id, name) in others.collect::<Vec<_>>() {
        cib.append_with(status, "node_state", &[&[("id", &*id), ("uname", &*name)][..], &offline].concat());
    }
    grant_tickets(&mut cib, status);
    Some(cib)
}

/// Without its ticket, a resource would be frozen or wait for fencing instead of being stopped.
fn grant_tickets(cib: &mut Document, status: XmlNode) {
    let constraints = cib.descendants(cib.root()).filter(|&element| cib.name(element) == "rsc_ticket");
    let names: BTreeSet<String> = constraints.filter_map(|it| Some(cib.attr(it, "ticket")?.to_owned())).collect();
    let tickets = cib.append(status, "tickets");
    for name in names {
        cib.append_with(tickets, "ticket_state", &[("id", &name), ("granted", "true")]);
    }
}

fn append_history(cib: &mut Document, histories: XmlNode, name: &str, resource: &Resource) {
    let agent = &resource.agent;
    let mut attributes = vec![("id", name), ("class", agent.standard.as_str()), ("type", &agent.type_name)];
    attributes.extend(agent.provider.as_deref().map(|provider| ("provider", provider)));
    let history = cib.append_with(histories, "lrm_resource", &attributes);
    let task = if resource.promoted { "promote" } else { "start" };
    let (id, key) = (format!("{name}_last_0"), format!("{name}_{task}_0"));
    let operation = [("id", &*id), ("operation_key", &*key), ("operation", task), ("interval", "0")];
    let transition = "1:0:0:00000000-0000-0000-0000-000000000000";
    let result = [("call-id", "1"), ("rc-code", "0"), ("op-status", "0"), ("transition-key", transition)];
    cib.append_with(history, "lrm_rsc_op", &[operation, result].concat());
}
