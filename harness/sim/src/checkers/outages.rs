//! Safety rule 18: a service that can run does, before anything is repaired.
//!
//! It can run if members that reach each other have quorum, the others can be fenced, and the configuration lets one of
//! these members run it together with all that it is tied to. The scheduler is not asked. Resources with rules,
//! tickets, utilization, anti-colocations or restricted discovery are not judged, nor are bundles.

use super::configuration::{
    attributes_of, constrained, entries, is_service, is_set, is_unmanaged, node_is, primitives_in, related, values,
};
use super::disruptions::is_in_maintenance;
use super::{durability, switches};
use crate::scenario::{Action, Event, Step};
use crate::{NodeIx, Simulation};
use agents::model::Role;
use agents::standard::Standard;
use cib_core::xml::{Document, XmlNode};
use harness_node::supervisor::changes_resource;
use policy_core::scheduler::model::base_name;
use std::collections::BTreeMap;
use std::time::Duration;

/// The longest outage. With the default timeouts, watchdog fencing beside an arbiter takes about a minute.
const LIMIT: Duration = Duration::from_secs(90);

/// A primitive, and the role that it could have but lacks.
type Outage = (String, Role);

#[derive(Clone, Debug, Default)]
pub(super) struct Outages {
    /// When each began.
    since: BTreeMap<Outage, Duration>,
    last_judged: Duration,
    /// The members that ran services in maintenance when the majority left. To those that come back, a crash of such
    /// a member looks like a shutdown that has left its services running.
    left_behind: Vec<NodeIx>,
}

impl Outages {
    /// A further fault, shutdown or start may make the recovery begin again.
    pub(super) fn note(&mut self, action: &Action) {
        if !matches!(action, Action::Event(Event::Crm(_) | Event::Online(_)) | Action::Step(Step::Mark)) {
            self.since.clear();
        }
    }
}

/// Whether a constraint certainly lets its resources run on this node.
fn allows(cib: &Document, constraint: XmlNode, node: &str) -> bool {
    let attr = |name| cib.attr(constraint, name);
    let is_positive = attr("score").is_some_and(|score| !score.starts_with('-'));
    match cib.name(constraint) {
        "rsc_order" => true,
        "rsc_colocation" => is_positive,
        "rsc_location" => {
            attr("resource-discovery").is_none() && attr("node").is_some_and(|it| it != node || is_positive)
        }
        _ => false,
    }
}

/// Whether a start or stop has failed on a node, or an agent was not installed there. It then waits for a cleanup.
fn has_given_up(cib: &Document, node: &str) -> bool {
    let is_infinite = |pair| {
        cib.attr(pair, "name").is_some_and(|name| name.starts_with("fail-count-"))
            && matches!(cib.attr(pair, "value"), Some("INFINITY" | "1000000"))
    };
    let states = cib.child(cib.root(), "status").into_iter().flat_map(|it| cib.children(it));
    let mut history = states.filter(|&it| cib.attr(it, "uname") == Some(node)).flat_map(|it| cib.descendants(it));
    attributes_of(cib, node).flat_map(|it| cib.descendants(it)).any(is_infinite)
        || history.any(|entry| cib.attr(entry, "rc-code") == Some("5"))
}

impl Simulation {
    pub(super) fn note_left_behind(&mut self, leaving: NodeIx) {
        let mut staying =
            Vec::from_iter((0..self.hosts.len()).filter(|&at| at != leaving && self.hosts[at].node.is_some()));
        if staying.len() * 2 <= self.hosts.len() {
            staying.retain(|&at| {
                let (name, cib) = (&self.hosts[at].name, self.hosts[at].node().map(|node| node.cib()));
                let mut services = self.world.instances().filter(|it| it.node == name);
                services.any(|it| cib.is_some_and(|cib| is_in_maintenance(cib, it.resource, name)))
            });
            self.check.outages.left_behind.extend(staying);
        }
    }

    pub(super) fn judge_outages(&mut self) {
        if self.names().all(|name| self.is_back(name)) {
            self.check.outages.left_behind.clear();
        }
        if !self.builder.script.outages_fail {
            return;
        }
        let elapsed = self.now - std::mem::replace(&mut self.check.outages.last_judged, self.now);
        if self.awaits_first_connection() {
            self.check.outages.since.values_mut().for_each(|since| *since += elapsed);
        }
        let since = |it| (self.check.outages.since.get(&it).copied().unwrap_or(self.now), it);
        self.check.outages.since = self.outages().into_iter().map(since).map(|(since, it)| (it, since)).collect();
        for ((id, role), since) in self.check.outages.since.clone() {
            if self.now >= since + LIMIT {
                let verb = if role == Role::Promoted { "promoted" } else { "started" };
                let text = format!("{id} is not {verb} for {} s, although it could be", LIMIT.as_secs());
                self.check.broken(self.now, 18, text);
            }
        }
    }

    /// Whether a member makes the first attempt to reach a remote host that is down. The host may run any service, and
    /// is fenced only when the configured timeout has passed. That time does not count, but further attempts do.
    fn awaits_first_connection(&self) -> bool {
        let is_first_attempt = |cib: &Document, host: &str| {
            let has_failed = cib.find_id(cib.root(), &format!("{host}_last_failure_0")).is_some();
            let is_start = |it| cib.attr(it, "operation") == Some("start") && cib.attr(it, "call-id") == Some("-1");
            let mut histories = cib.descendants(cib.root()).filter(|&it| cib.id(it) == Some(host));
            !has_failed && histories.any(|it| cib.children(it).any(is_start))
        };
        let mut down = self.remotes.iter().filter(|it| it.container.is_none() && !self.remote_runs(&it.name));
        down.any(|remote| {
            self.hosts.iter().filter_map(|it| it.node()).any(|it| is_first_attempt(it.cib(), &remote.name))
        })
    }

    fn outages(&self) -> Vec<Outage> {
        let quorums = self.possible_quorums();
        let Some(members) = quorums.iter().find(|it| self.reports_quorum(it)).or(quorums.first()) else {
            return Vec::new();
        };
        let newest = members.iter().filter_map(|&at| self.hosts[at].node()).max_by_key(|node| durability::epoch(node));
        let Some(cib) = newest.map(|node| node.cib()) else { return Vec::new() };
        let mut outages = Vec::new();
        for top in entries(cib, "resources") {
            let role = if is_set(cib, top, "promotable") { Role::Promoted } else { Role::Started };
            for id in primitives_in(cib, top).filter(|&it| is_service(cib, it)).filter_map(|it| cib.id(it)) {
                if !self.effective_instances().any(|it| base_name(it.resource) == id && it.role >= role)
                    && !self.recovery_must_wait(cib)
                    && members.iter().any(|&at| self.can_run(cib, id, at))
                {
                    outages.push((id.to_owned(), role));
                }
            }
        }
        outages
    }

    /// Sets of working members that all reach each other, and are entitled to quorum.
    fn possible_quorums(&self) -> Vec<Vec<NodeIx>> {
        let all = 0..self.hosts.len();
        let works = |&at: &NodeIx| {
            let host = &self.hosts[at];
            host.node().is_some() && host.paused.is_none() && !host.disk.full && !self.corosync.removed.contains(&at)
        };
        let around = |first: NodeIx| {
            let mut members = vec![first];
            for at in all.clone().filter(works).filter(|&at| at != first) {
                if members.iter().all(|&it| self.network.connects(it, at) && self.network.connects(at, it)) {
                    members.push(at);
                }
            }
            members
        };
        all.clone().filter(works).map(around).filter(|members| self.is_entitled(members)).collect()
    }

    fn reports_quorum(&self, members: &[NodeIx]) -> bool {
        members.iter().all(|&at| self.hosts[at].node().is_some_and(|node| node.member().status().quorate))
    }

    /// The votes of plain majorities and of an arbiter are counted here. With other options, the nodes are believed.
    fn is_entitled(&self, members: &[NodeIx]) -> bool {
        let (script, options) = (&self.builder.script, &self.builder.script.scenario.quorum);
        if !script.votes.is_empty() || options.iter().any(|(key, _)| !key.starts_with("device.")) {
            return self.reports_quorum(members);
        }
        let has_arbiter = !options.is_empty() && members.iter().all(|&at| self.arbiter.serves(at));
        members.len() * 2 + usize::from(has_arbiter) > self.hosts.len()
    }

    /// Whether an agent is still at work, or a machine cannot be fenced or is exempt from that.
    fn recovery_must_wait(&self, cib: &Document) -> bool {
        let mut machines = self.names().chain(self.remotes.iter().map(|it| it.name.as_str()));
        let is_busy =
            |name| self.world.runs_on(name).any(|it| it.agent.standard != Standard::Stonith && changes_resource(it));
        let has_watchdog =
            |name: &String| self.index(name).is_some_and(|at| self.hosts[at].processes.watchdog.is_some());
        machines.any(|name| is_busy(name) || node_is(cib, name, "maintenance"))
            || self.check.left_services.iter().any(has_watchdog)
            || self
                .check
                .outages
                .left_behind
                .iter()
                .map(|&at| &self.hosts[at].name)
                .any(|it| has_watchdog(it) && !self.is_back(it))
            || switches(cib).iter().any(|id| self.check.faulty_agents.contains(id))
    }

    fn can_run(&self, cib: &Document, id: &str, at: NodeIx) -> bool {
        let (node, tied) = (&self.hosts[at].name, related(cib, id));
        let is_enabled = |&top: &XmlNode| {
            let mut ids = primitives_in(cib, top).filter_map(|it| cib.id(it));
            cib.name(top) != "bundle"
                && ids.all(|id| !is_unmanaged(cib, id) && !self.check.faulty_agents.contains(id))
                && values(cib, top, "target-role").all(|role| role == "Started")
                && values(cib, top, "migration-threshold").next().is_none()
                && cib.descendants(top).all(|it| cib.name(it) != "utilization" && cib.attr(it, "on-fail").is_none())
        };
        let mut constraints =
            entries(cib, "constraints").filter(|&it| constrained(cib, it).any(|it| tied.contains(&it)));
        !(self.is_leaving(at) || node_is(cib, node, "standby") || has_given_up(cib, node))
            && tied.iter().all(is_enabled)
            && constraints.all(|it| allows(cib, it, node))
    }
}
