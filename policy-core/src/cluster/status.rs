//! Writes the declared current state into the status section.

use super::active_plan::DIGEST;
use super::declaration::{Condition, Fact, NodeEvent};
use super::error::require;
use super::history::{self, ERROR, History, Membership, ORIGIN, SUCCESS};
use super::memory::Memory;
use super::names::Names;
use super::progress::set;
use super::promotion::is_promotable;
use super::time::EARLIEST;
use super::{ClusterError, Origin, Role};
use crate::coordinator::controller::{Report, counts_as_failure, op_status};
use crate::display::report::{self, displayed_id};
use crate::display::simulate::{Copy, Target};
use crate::scheduler::graph::{Action, ElementKind, Primitive};
use crate::scheduler::model::{Model, NodeFlags, NodeIx, ResourceFlags, ResourceIx, Symbol, Task, TextMap};
use crate::scheduler::status::digest::digests;
use crate::{Options, Step};
use cib_core::{Document, XmlNode};
use rustc_hash::{FxHashMap, FxHashSet};

/// Configures the new nodes. A call that may not add one must name a known node, or one that has been removed.
pub(super) fn add_nodes(cib: &mut Document, facts: &[&Fact]) -> Result<(), ClusterError> {
    let (mut names, memory) = (Names::of(cib), Memory::read(cib)?);
    let hosts = facts.iter().filter_map(|fact| if let Fact::Resource { node, .. } = fact { Some(node) } else { None });
    let hosts: FxHashSet<_> = hosts.collect();
    let mut others = Vec::new();
    for fact in facts {
        let Fact::Node { name, event, may_add } = fact else { continue };
        if names.node(name).is_ok() || memory.was_removed(name) && matches!(event, NodeEvent::Down | NodeEvent::Lost) {
            continue;
        }
        if *may_add || hosts.contains(name) || memory.was_removed(name) {
            let is_word = !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || c.is_control());
            require(is_word, name, "a valid node name")?;
            names.add_node(cib, name);
        } else {
            others.push(name);
        }
    }
    others.into_iter().try_for_each(|name| names.node(name).map(drop))
}

/// `now` is the time of the plan that needs the status.
pub(super) fn write(cib: &mut Document, facts: &[&Fact], origin: Origin, now: Option<i64>) -> Result<(), ClusterError> {
    let (model, names) = (Model::read(cib, &Options::at(now.unwrap_or(EARLIEST)))?, Names::of(cib));
    let mut memory = Memory::read(cib)?;
    memory.active_plan.abort_if_reconfigured(cib);
    let mut copies: FxHashMap<String, Vec<ResourceIx>> = FxHashMap::default();
    for resource in model.top.iter().flat_map(|&top| model.family(top)) {
        copies.entry(model.text(model[resource].xml_id).to_owned()).or_default().push(resource);
    }
    let mut status = Status { copy: Copy::new(cib, 0, false), model, names, copies, memory, origin };
    if origin.is_described() {
        status.assume_online();
        status.memory.replicas.observe_all(&mut status.copy, &status.model, &status.memory.active_plan);
    }
    for fact in facts {
        if status.write(fact, now)? {
            status.memory.active_plan.abort();
        }
    }
    if origin.is_described() {
        status.memory.replicas.observe_all(&mut status.copy, &status.model, &status.memory.active_plan);
    }
    status.memory.write(status.copy.cib);
    Ok(())
}

pub(super) struct Status<'a> {
    pub(super) copy: Copy<'a>,
    /// The cluster before the facts.
    pub(super) model: Model,
    pub(super) names: Names,
    /// The resources with each configured id: several for what is in a clone.
    copies: FxHashMap<String, Vec<ResourceIx>>,
    pub(super) memory: Memory,
    pub(super) origin: Origin,
}

impl Status<'_> {
    /// Returns whether the fact calls for a new plan.
    fn write(&mut self, fact: &Fact, now: Option<i64>) -> Result<bool, ClusterError> {
        let mut changed = false;
        match fact {
            Fact::Quorum(has) => {
                let (root, value) = (self.copy.cib.root(), if *has { "1" } else { "0" });
                changed = self.copy.cib.attr(root, "have-quorum") != Some(value);
                self.copy.cib.set_attr(root, "have-quorum", value);
            }
            // A node that was described and then removed has no state.
            Fact::Node { name, event, .. } => {
                if let Some(node) = self.model.node(name) {
                    let is_remote = self.model[node].is_remote_type();
                    require(!is_remote || matches!(event, NodeEvent::Up | NodeEvent::Named), name, REMOTE)?;
                    changed = !is_remote && self.change_node(node, *event);
                }
            }
            Fact::Resource { name, node, condition, date } => {
                let node = self.node(node)?;
                self.copy.clock = date.get(now);
                for service in self.services(name, node)? {
                    let needs_promotion = matches!(condition, Condition::Promoted | Condition::PromotionScore(_));
                    require(!needs_promotion || is_promotable(&self.model, service), name, "a promotable clone")?;
                    changed |= self.declare(service, node, *condition);
                }
            }
            Fact::Step { step, result, now } => self.report(step, *result, *now)?,
            Fact::Undated(date) => history::date(self.copy.cib, date.get(now)),
        }
        Ok(changed)
    }

    pub(super) fn node(&self, name: &str) -> Result<NodeIx, ClusterError> {
        let known = || self.model.nodes_in_order().map(|node| self.model.node_name(node).to_owned()).collect();
        self.model.node(name).ok_or_else(|| ClusterError::UnknownNode { name: name.into(), known: known() })
    }

    /// Returns whether the state of the member has changed.
    fn change_node(&mut self, node: NodeIx, event: NodeEvent) -> bool {
        let Some(state) = self.copy.state_of(&self.model, node) else { return false };
        let has_joined = self.copy.cib.attr(state, "join") == Some("member");
        let membership = Membership::of(self.copy.cib, state);
        let target = match (event, membership) {
            (NodeEvent::Up, Membership::Up) if has_joined => return false,
            (NodeEvent::Named, _) | (NodeEvent::Lost, Membership::Lost) => return false,
            (NodeEvent::Down | NodeEvent::Lost, Membership::Down) => return false,
            (NodeEvent::Up, _) => Target::Up,
            (NodeEvent::Lost, _) => Target::Fail,
            (NodeEvent::Down, _) => Target::Down,
        };
        self.memory.active_plan.abort();
        match target {
            Target::Down => self.memory.switch_off(self.model.node_name(node)),
            _ => self.memory.active_plan.leave(self.model.node_name(node), false),
        }
        if target == Target::Up && membership == Membership::Lost {
            self.copy.set_state(state, target, ORIGIN);
            self.probe_again(node, state);
        } else {
            self.copy.declare_node(&self.model, node, target, ORIGIN);
        }
        true
    }

    /// Has the services on a node probed that returns without having been fenced. Until then, those that were active
    /// count as such, unless fencing is off: then they have been taken for stopped since the node was lost.
    fn probe_again(&mut self, node: NodeIx, state: XmlNode) {
        let (cib, on) = (&*self.copy.cib, self.model.node_name(node).to_owned());
        let steps = self.memory.active_plan.under_way().filter(|step| step.node() == Some(&on));
        let busy: FxHashSet<_> = steps.filter_map(|step| step.service().map(str::to_owned)).collect();
        let histories = cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all));
        let histories = Vec::from_iter(histories.filter_map(|it| Some((it, cib.id(it)?.to_owned()))));
        let mut obsolete = Vec::new();
        for (element, service) in histories.into_iter().filter(|(_, service)| !busy.contains(service)) {
            let role = history::role(&mut self.copy, state, &service);
            if role == Some(Role::Stopped) || !self.model.options.fencing_enabled {
                obsolete.push(element);
            } else if role.is_some() {
                self.end_monitors(state, &service);
                // A service that is no longer configured needs only its stop.
                if let Ok(probe) = self.unplanned(&Step::Probe { service, on: on.clone() }, node, state) {
                    self.memory.active_plan.add_unplanned(probe);
                }
            }
        }
        obsolete.into_iter().for_each(|history| self.copy.forget_history(state, history));
    }

    fn end_monitors(&mut self, state: XmlNode, service: &str) {
        let monitors = History::of(&mut self.copy, state, service).map(History::recurring);
        monitors.into_iter().flatten().for_each(|entry| self.copy.cib.remove(entry));
    }

    /// The services in a resource. Of the copies in a clone it takes one: that on `node`, or else one that runs
    /// nowhere.
    pub(super) fn services(&mut self, name: &str, node: NodeIx) -> Result<Vec<ResourceIx>, ClusterError> {
        let m = &mut self.model;
        let copies = self.copies.get(name).cloned().or_else(|| Some(vec![m.resource(name)?]));
        let mut all: Vec<_> =
            copies.ok_or_else(|| self.names.no_resource(name))?.iter().flat_map(|&r| m.leaves(r)).collect();
        all.sort_by_key(|&r| (!m[r].active.contains(&node), !m[r].active.is_empty()));
        let mut seen = FxHashSet::default();
        all.retain(|&r| seen.insert(m[r].xml_id));
        all.iter().for_each(|&r| m[r].active.push(node));
        Ok(all)
    }

    /// Nodes that come from a text have no state yet.
    fn assume_online(&mut self) {
        for node in self.model.nodes_in_order() {
            if !self.model[node].is(NodeFlags::SEEN) {
                self.copy.declare_node(&self.model, node, Target::Up, ORIGIN);
            }
        }
    }

    /// Writes the history that would have led to a condition. Returns whether that has changed anything.
    fn declare(&mut self, r: ResourceIx, node: NodeIx, condition: Condition) -> bool {
        let Some(state) = self.copy.state_of(&self.model, node) else { return false };
        let name = displayed_id(&self.model, r).to_owned();
        let (operation, rc) = match condition {
            Condition::Running => ("start", SUCCESS),
            Condition::Promoted => ("promote", SUCCESS),
            Condition::Stopped => ("stop", SUCCESS),
            Condition::FailedToStart => ("start", ERROR),
            Condition::FailedToStop => ("stop", ERROR),
            Condition::Failed => {
                self.fail(r, node, state);
                return true;
            }
            Condition::CleanedUp => return self.copy.forget_failures(state, &name),
            Condition::PromotionScore(value) => {
                // The planner adds preferences to a score, and they could outweigh a finite one.
                let value = if value < 0 { "-INFINITY".to_owned() } else { value.to_string() };
                let score = format!("master-{name}");
                let changed = self.copy.transient(state, &score).as_ref() != Some(&value);
                if changed {
                    self.copy.add_transient(state, &score, &value, &mut report::Report::new());
                }
                return changed;
            }
        };
        if rc == SUCCESS && history::role(&mut self.copy, state, &name) == Role::after(operation) {
            return false;
        }
        let action = self.action(r, node, operation, 0);
        self.record(state, &action, history::report(op_status::DONE, rc, self.copy.clock));
        if condition == Condition::Running {
            self.note_found(r, node);
        }
        true
    }

    pub(super) fn note_found(&mut self, r: ResourceIx, node: NodeIx) {
        if self.origin.is_described() && is_promotable(&self.model, r) {
            self.memory.replicas.found(displayed_id(&self.model, r), self.model.node_name(node));
        }
    }

    /// Records that a service was found broken, as `crm_resource --fail` does.
    pub(super) fn fail(&mut self, r: ResourceIx, node: NodeIx, state: XmlNode) {
        let m = &self.model;
        let mut monitors = m[r].ops().map(|op| &m[op]).filter(|op| op.name == Task::Monitor && op.enabled);
        let interval_ms = monitors.find(|op| op.interval_ms > 0).map_or(0, |op| op.interval_ms);
        let action = self.action(r, node, if interval_ms > 0 { "monitor" } else { "asyncmon" }, interval_ms);
        self.record(state, &action, history::report(op_status::DONE, ERROR, self.copy.clock));
    }

    /// An operation of a service with its current parameters.
    pub(super) fn action(&mut self, r: ResourceIx, node: NodeIx, operation: &str, interval_ms: u32) -> Action {
        let m = &mut self.model;
        let task = if operation == "asyncmon" { Task::Monitor } else { Task::of(m.symbols.intern(operation)) };
        let digest = digests(m, r, node, (task, interval_ms), None, &TextMap::new()).all.hash;
        let id = displayed_id(m, r).to_owned();
        let key = format!("{id}_{operation}_{interval_ms}");
        let mut action =
            Action::new(0, ElementKind::Resource, operation, &key).on(m.node_name(node), m.text(m[node].id));
        let text = |symbol: Option<Symbol>| symbol.map(|symbol| m.text(symbol).to_owned());
        let [class, provider, agent] = [m[r].class, m[r].provider, m[r].agent].map(text);
        action.primitive = Some(Primitive { id, class, provider, agent, ..Primitive::default() });
        action.attributes =
            vec![("CRM_meta_interval".into(), interval_ms.to_string()), (DIGEST.into(), digest.to_string())];
        action
    }

    /// Remembers the parameters that a service may still run with after this result, and returns their digest. A probe
    /// cannot tell them, and the result replaces the entry of the start.
    fn keep_digest(&mut self, state: XmlNode, action: &Action, report: &Report) -> Option<String> {
        let service = &action.primitive.as_ref().filter(|_| action.interval_ms() == 0)?.id;
        let key = (action.receiver()?.to_owned(), service.clone());
        let (kept, history) = (self.memory.digests.remove(&key), History::of(&mut self.copy, state, service));
        let digest = |operations: &[&str]| history?.digest(operations);
        let digest = digest(&["start", "migrate_from", "monitor"]).or(kept).or_else(|| digest(&["promote"]))?;
        match action.element.operation.as_str() {
            "start" | "migrate_from" => return None,
            "stop" if report.rc == SUCCESS => return None,
            "monitor" if report.rc == Role::Stopped.exit_code() => return None,
            _ => self.memory.digests.insert(key, digest.clone()),
        };
        Some(digest)
    }

    /// Records a result, and counts it if it is a failure.
    pub(super) fn record(&mut self, state: XmlNode, action: &Action, report: Report) {
        let Some(service) = action.primitive.as_ref().map(|it| it.id.as_str()) else { return };
        let (operation, interval_ms) = (action.element.operation.as_str(), action.interval_ms());
        let has_failed = report.op_status != op_status::PENDING && report.rc != action.target_rc();
        let is_counted = counts_as_failure(operation, interval_ms) || operation == "asyncmon";
        if has_failed && is_counted && action.meta("on_fail") != Some("ignore") {
            let is_fatal = operation == "stop" || operation == "start" && self.model.options.start_failure_is_fatal;
            let interval_ms = u32::try_from(interval_ms).unwrap_or(u32::MAX);
            self.copy.add_failure(state, service, operation, interval_ms, ERROR, is_fatal, &mut report::Report::new());
        }
        if has_failed && operation == "stop" {
            // After a cleanup, their results would stand in for a probe.
            self.end_monitors(state, service);
        }
        self.memory.results = self.memory.results.saturating_add(1);
        let mut action = action.clone();
        if let Some(digest) = self.keep_digest(state, &action, &report).filter(|_| operation == "monitor") {
            set(&mut action, DIGEST, &digest);
        }
        history::record(&mut self.copy, state, &action, report, self.memory.results);
        let r = self.copies.get(service).map(|all| all[0]).or_else(|| self.model.resource(service));
        if let Some(r) = r.filter(|&r| self.origin.is_described() && !self.model[r].is(ResourceFlags::REMOVED)) {
            self.memory.replicas.observe(
                &mut self.copy,
                service,
                is_promotable(&self.model, r),
                &self.memory.active_plan,
            );
        }
    }
}

const REMOTE: &str = "a member of the cluster: for a remote node, say that its connection has failed or stopped";
