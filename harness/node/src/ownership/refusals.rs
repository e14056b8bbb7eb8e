//! Reports refused operations, and makes the coordinator learn the truth ([OW-8]).

use super::{Output, Ownership, member, member_id, name_of_machine};
use crate::RefusalReason::{Claims, Membership};
use crate::cib::{add_node, configured_members};
use crate::connections::Connections;
use crate::context::Context;
use crate::watchdog::Watchdog;
use crate::wire::ownership::{Content, Dispute, Obstacle};
use crate::{NodeEvent, RefusedOperation};
use cib_core::xml::Document;
use harness_ownership::{Name, Refusal};
use policy_core::coordinator::attributes::Request;
use policy_core::coordinator::controller::Operation;
use policy_core::display::report::{REFUSED, WAITING};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a refusal is remembered. A plan that fails is repeated at least once a minute.
const LIFETIME: Duration = Duration::from_secs(120);
/// How long refusals have to go on until a remote node is fenced. It may be about to be connected, and probed.
const CONNECT_TIME: Duration = Duration::from_secs(10);
/// How often obstacles are reviewed. A change of the node list starts no plan by itself.
const REVIEW_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub(super) struct Refusals {
    /// The first and the last time at which an obstacle caused a refusal, if its machine may need fencing.
    obstacles: BTreeMap<Obstacle, (Duration, Duration)>,
    next_review: Option<Duration>,
    /// When this node last refused an operation of a resource, and whether an attribute says why.
    resources: BTreeMap<String, (Duration, bool)>,
    /// The removed machines that the log has named since those refusals began.
    removed: BTreeSet<Name>,
    /// Why the last plan of this coordinator makes a resource wait for an administrator.
    waiting: BTreeMap<String, String>,
}

impl Refusals {
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.resources.values().map(|(last, _)| *last + LIFETIME).chain(self.next_review).min()
    }
}

impl Ownership {
    pub(super) fn refuse(&mut self, cx: &Context<'_>, watchdog: &Watchdog, operation: Operation, refusal: Refusal) {
        let obstacles: Vec<Obstacle> = match &refusal {
            Refusal::TargetAbsent(_) | Refusal::QuorumEnds => Vec::new(),
            Refusal::Unaccounted(nodes) => nodes.iter().map(|node| (node.clone(), None)).collect(),
            Refusal::Owned(claims) => claims.iter().map(|(by, on)| (by.clone(), Some(on.clone()))).collect(),
        };
        let mut names: Vec<String> = obstacles.iter().map(|(machine, _)| name_of_machine(cx, machine)).collect();
        names.dedup();
        let reason = match &refusal {
            Refusal::TargetAbsent(target) => Membership(format!("{} is not a member", name_of_machine(cx, target))),
            Refusal::Unaccounted(_) => Membership(format!("{} must be fenced first", names.join(", "))),
            Refusal::QuorumEnds if watchdog.cannot_hold_lease(cx) => Membership(
                "absent nodes rely on a watchdog, a timeout or quorum settings that this node no longer has. Start them, \
                or undo the change".to_owned(),
            ),
            Refusal::QuorumEnds => Membership("this node is losing its quorum".to_owned()),
            Refusal::Owned(_) => Claims(names),
        };
        let Operation { resource, task, remote, .. } = operation.clone();
        self.end_holding(cx, remote.as_deref(), &resource, operation.call);
        let node = remote.unwrap_or_else(|| cx.config.name.clone());
        let refused = RefusedOperation { resource: resource.clone(), task, node, reason };
        self.outbox.emit(NodeEvent::Refused(refused.clone()));
        // Most refusals are resolved by the next plan. An attribute would only abort that.
        let is_repeated = self.refusals.resources.contains_key(&resource);
        let previous = self.refusals.resources.insert(resource.clone(), (cx.now, is_repeated));
        if let Some((_, was_shown)) = previous {
            self.show_refusal(cx, &resource, Some(&refused.to_string()));
            if !was_shown {
                self.name_deleted_resources(cx, &resource, &obstacles);
            }
        }
        let (gone, obstacles): (Vec<_>, Vec<_>) = obstacles.into_iter().partition(|it| self.is_gone(cx, &it.0));
        obstacles.iter().for_each(|(machine, _)| self.name_removed_machine(cx, machine));
        gone.into_iter().for_each(|(machine, _)| self.record.declare_down(machine));
        self.outbox.push(Output::Drain);
        if !obstacles.is_empty() {
            self.send(Content::Refused(Box::new(Dispute { agent: operation.agent.clone(), obstacles })));
        }
        self.outbox.push(Output::Refuse(operation, refused.reason.to_string()));
    }

    /// Says once what to do about a removed machine. A member is removed, too, when its name joins with another id.
    fn name_removed_machine(&mut self, cx: &Context<'_>, machine: &Name) {
        if !self.is_removed(cx, machine) {
            self.refusals.removed.remove(machine);
        } else if self.refusals.removed.insert(machine.clone()) {
            let name = name_of_machine(cx, machine);
            let with_id = member_id(machine).map(|id| format!(" with the node id {id}")).unwrap_or_default();
            self.outbox.call_attention(format!(
                "{name} is no longer configured, so the cluster can neither probe nor fence it. Add it again{with_id}, \
                or stop its resources by hand and run `stonith_admin --confirm {}`",
                cib_core::quoting::shell(&name)
            ));
        }
    }

    /// The reason of a refusal names only machines, which misleads if their claims are on a deleted resource.
    fn name_deleted_resources(&mut self, cx: &Context<'_>, refused: &str, obstacles: &[Obstacle]) {
        for (machine, claimed) in obstacles {
            if let Some(deleted) = claimed.as_ref().filter(|claimed| !self.is_configured(cx, claimed)) {
                self.outbox.call_attention(format!(
                    "{refused} may be the same service as the deleted {deleted}, which has not been stopped on {}. \
                    In maintenance, end that, or give the service up with `crm_resource --refresh --resource {}`",
                    name_of_machine(cx, machine),
                    cib_core::quoting::shell(deleted)
                ));
            }
        }
    }

    /// Shows in attributes why resources wait. The status makes no plan, and the other tools plan without the record.
    pub(crate) fn show_waiting(&mut self, cx: &Context<'_>, reasons: &BTreeMap<String, String>) {
        let before = std::mem::replace(&mut self.refusals.waiting, reasons.clone());
        for resource in before.keys().chain(reasons.keys()).filter(|it| before.get(*it) != reasons.get(*it)) {
            let (name, text) = (format!("{WAITING}{resource}"), reasons.get(resource).map(String::as_str));
            self.outbox.push(Output::Attribute(Request::update(&name, text, &cx.config.name)));
        }
    }

    fn show_refusal(&mut self, cx: &Context<'_>, resource: &str, text: Option<&str>) {
        self.outbox.push(Output::Attribute(Request::update(&format!("{REFUSED}{resource}"), text, &cx.config.name)));
    }

    /// Whether a machine is a guest whose launcher runs nowhere.
    fn is_gone(&mut self, cx: &Context<'_>, machine: &Name) -> bool {
        let configured = self.limits(cx).remotes.get(machine).cloned().flatten();
        let launcher = configured.as_ref().or(self.record.launcher_of(machine));
        launcher.is_some_and(|launcher| self.record.owners(launcher).next().is_none())
    }

    /// Each owner that can be reached probes its resource again. The others have to be fenced.
    pub(super) fn take_dispute(&mut self, cx: &Context<'_>, connections: &Connections, dispute: &Dispute) {
        for obstacle @ (machine, resource) in &dispute.obstacles {
            let remote = connections.contains(machine).then(|| machine.clone());
            if let Some(resource) = resource.as_ref().filter(|_| remote.is_some() || *machine == member(cx.config.id)) {
                self.outbox.push(Output::Probe { remote, claimed: resource.clone(), refused: dispute.agent.clone() });
            }
            if member_id(machine).is_none_or(|id| !cx.group().contains(&id)) {
                self.refusals.obstacles.entry(obstacle.clone()).or_insert((cx.now, cx.now)).1 = cx.now;
                self.refusals.next_review.get_or_insert(cx.now + REVIEW_INTERVAL);
            }
        }
    }

    /// Whether an obstacle is still in the way, and not on a member that can remove it. A remote host may have been
    /// connected and probed since, so there only recent refusals count.
    fn persists(&self, cx: &Context<'_>, (machine, resource): &Obstacle, last: Duration) -> bool {
        let record = &self.record;
        let is_in_the_way = match resource {
            Some(resource) => record.owners(resource).any(|owner| owner == machine),
            None => record.unaccounted().any(|node| node == machine),
        };
        is_in_the_way && member_id(machine).map_or(cx.now < last + LIFETIME, |id| !cx.group().contains(&id))
    }

    /// The unreachable machines that have caused refusals, and still would. Members that `cib` lacks are added to it.
    pub(super) fn required_fencing(&mut self, cx: &Context<'_>, cib: &mut Document) -> Vec<String> {
        let mut names = Vec::new();
        if self.refusals.obstacles.is_empty() {
            return names;
        }
        // What a node has left running in its maintenance is not to be recovered.
        let spared = self.limits(cx).in_maintenance.clone();
        for (obstacle, &(first, last)) in &self.refusals.obstacles.clone() {
            if self.is_removed(cx, &obstacle.0) {
                continue;
            }
            let id = member_id(&obstacle.0);
            let is_due = self.record.is_settled() && (id.is_some() || last >= first + CONNECT_TIME);
            if is_due && !(obstacle.1.is_some() && spared.contains(&obstacle.0)) && self.persists(cx, obstacle, last) {
                names.push(name_of_machine(cx, &obstacle.0));
                if let Some(id) = id.filter(|&id| configured_members(cib).all(|member| member.0 != id)) {
                    add_node(cib, id, &cx.name_of(id));
                }
            }
        }
        names
    }

    /// Takes the obstacles if their review is due. Pass each to [`Self::review_obstacle`], and carry out its outputs
    /// before the next: the end of one can end others.
    pub(crate) fn take_due_obstacles(&mut self, cx: &Context<'_>) -> BTreeMap<Obstacle, (Duration, Duration)> {
        let Refusals { obstacles, next_review, .. } = &mut self.refusals;
        debug_assert_eq!(obstacles.is_empty(), next_review.is_none(), "every obstacle is reviewed");
        next_review.take_if(|at| *at <= cx.now).map(|_| std::mem::take(obstacles)).unwrap_or_default()
    }

    /// Forgets an obstacle that has ended, and ends that of a guest whose launcher has.
    pub(crate) fn review_obstacle(&mut self, cx: &Context<'_>, obstacle: Obstacle, times: (Duration, Duration)) {
        if !self.persists(cx, &obstacle, times.1) {
            return;
        }
        if cx.is_dc() && self.record.is_settled() && self.is_gone(cx, &obstacle.0) {
            self.record.declare_down(obstacle.0);
            self.outbox.push(Output::Drain);
            self.outbox.push(Output::PlanAgain("Owner removed"));
        } else {
            self.refusals.obstacles.insert(obstacle, times);
            self.refusals.next_review = Some(cx.now + REVIEW_INTERVAL);
        }
    }

    pub(crate) fn expire_refusals(&mut self, cx: &Context<'_>) {
        let resources = &mut self.refusals.resources;
        let (ended, current) = std::mem::take(resources).into_iter().partition(|(_, it)| cx.now >= it.0 + LIFETIME);
        *resources = current;
        if resources.is_empty() {
            self.refusals.removed.clear();
        }
        for (resource, (_, is_shown)) in BTreeMap::into_iter(ended) {
            if is_shown {
                self.show_refusal(cx, &resource, None);
            }
        }
    }
}
