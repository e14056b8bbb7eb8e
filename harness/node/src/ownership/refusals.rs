//! Reports refused operations, and makes the coordinator learn the truth ([OW-8]).

use super::{member, member_id};
use crate::RefusalReason::Claims;
use crate::RefusalReason::Membership;
use crate::cib::configured_members;
use crate::wire::ownership::{Content, Dispute, Obstacle};
use crate::{NodeEvent, RefusedOperation, Services};
use cib_core::xml::Document;
use harness_ownership::{Name, Refusal, Role};
use policy_core::coordinator::attributes::Request;
use policy_core::coordinator::controller::Operation;
use policy_core::display::report::REFUSED;
use std::collections::BTreeMap;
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
}

impl Refusals {
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.resources.values().map(|(last, _)| *last + LIFETIME).chain(self.next_review).min()
    }
}

impl Services {
    pub(super) fn refuse(&mut self, now: Duration, operation: &Operation, refusal: Refusal) {
        let obstacles: Vec<Obstacle> = match &refusal {
            Refusal::TargetAbsent(_) | Refusal::QuorumEnds => Vec::new(),
            Refusal::Unaccounted(nodes) => nodes.iter().map(|node| (node.clone(), None)).collect(),
            Refusal::Owned(claims) => claims.iter().map(|(by, on)| (by.clone(), Some(on.clone()))).collect(),
        };
        let mut names: Vec<String> = obstacles.iter().map(|(machine, _)| self.name_of_machine(machine)).collect();
        names.dedup();
        let reason = match &refusal {
            Refusal::TargetAbsent(target) => Membership(format!("{} is not a member", self.name_of_machine(target))),
            Refusal::Unaccounted(_) => Membership(format!("{} must be fenced first", names.join(", "))),
            Refusal::QuorumEnds if self.watchdog.lacks_promised_watchdog(&self.last_context()) => Membership(
                "absent nodes rely on a watchdog that this node no longer has. Start them, or restore it".to_owned(),
            ),
            Refusal::QuorumEnds => Membership("this node is losing its quorum".to_owned()),
            Refusal::Owned(_) => Claims(names),
        };
        let Operation { resource, task, remote, .. } = operation.clone();
        let node = remote.unwrap_or_else(|| self.config.name.clone());
        let refused = RefusedOperation { resource: resource.clone(), task, node, reason };
        self.emit(NodeEvent::Refused(refused.clone()));
        // Most refusals are resolved by the next plan. An attribute would only abort that.
        let is_repeated = self.ownership.refusals.resources.contains_key(&resource);
        self.ownership.refusals.resources.insert(resource.clone(), (now, is_repeated));
        if is_repeated {
            self.show_refusal(&resource, Some(&refused.to_string()));
        }
        let (gone, obstacles): (Vec<_>, Vec<_>) = obstacles.into_iter().partition(|it| self.is_gone(now, &it.0));
        for (host, _) in obstacles.iter().filter(|_| !is_repeated) {
            if self.is_deleted_host(now, host) {
                self.call_attention(format!(
                    "{host} is no longer configured, so the cluster can neither probe nor fence it. Add its connection \
                    again, or stop its resources by hand and run `stonith_admin --confirm {}`",
                    cib_core::quoting::shell(host)
                ));
            }
        }
        gone.into_iter().for_each(|(machine, _)| self.ownership.record.declare_down(machine));
        self.drain_ownership(now);
        if !obstacles.is_empty() {
            self.send_ownership(Content::Refused(Box::new(Dispute { agent: operation.agent.clone(), obstacles })));
        }
        self.controller.handle_refusal(now, operation, &refused.reason.to_string());
    }

    fn show_refusal(&mut self, resource: &str, text: Option<&str>) {
        // It names one attribute, so it is never refused.
        let _ = self.attributes.request(Request::update(&format!("{REFUSED}{resource}"), text, &self.config.name));
    }

    /// Whether a machine was removed from the cluster, or is a guest whose launcher runs nowhere.
    fn is_gone(&mut self, now: Duration, machine: &Name) -> bool {
        if let Some(id) = member_id(machine) {
            let is_configured = configured_members(self.cib()).any(|member| member.0 == id);
            return !is_configured && self.config.totem.node(id).is_none() && !self.membership.members().contains(&id);
        }
        if !self.is_deleted_host(now, machine) {
            let configured = self.limits(now).remotes.get(machine).cloned().flatten();
            let record = &self.ownership.record;
            let launcher = configured.as_ref().or(record.launcher_of(machine));
            return launcher.is_some_and(|launcher| record.owners(launcher).next().is_none());
        }
        // Deleting a connection stops nothing. Only the resources that were deleted with it are given up.
        let claims = self.ownership.record.claims(Role::Started, |_| true);
        !claims.iter().any(|(owner, resource)| owner == machine && self.is_configured(now, resource))
    }

    /// Whether a machine is a remote host that is neither configured nor connected.
    fn is_deleted_host(&mut self, now: Duration, machine: &Name) -> bool {
        member_id(machine).is_none()
            && !self.limits(now).remotes.contains_key(machine)
            && self.ownership.record.launcher_of(machine).is_none()
            && !self.controller.remotes().any(|it| it.member && *it.name == **machine)
    }

    /// Each owner that can be reached probes its resource again. The others have to be fenced.
    pub(super) fn take_dispute(&mut self, now: Duration, dispute: &Dispute) {
        for obstacle @ (machine, resource) in &dispute.obstacles {
            let remote = self.remote_hosts().any(|(name, _)| name == &**machine).then_some(&**machine);
            if let Some(resource) = resource.as_ref().filter(|_| remote.is_some() || *machine == member(self.config.id))
            {
                self.probe_disputed(now, remote, resource, &dispute.agent);
            }
            if member_id(machine).is_none_or(|id| !self.membership.group().contains(&id)) {
                self.ownership.refusals.obstacles.entry(obstacle.clone()).or_insert((now, now)).1 = now;
                self.ownership.refusals.next_review.get_or_insert(now + REVIEW_INTERVAL);
            }
        }
    }

    /// Whether an obstacle is still in the way, and not on a member that can remove it. A remote host may have been
    /// connected and probed since, so there only recent refusals count.
    fn persists(&self, now: Duration, (machine, resource): &Obstacle, last: Duration) -> bool {
        let record = &self.ownership.record;
        let is_in_the_way = match resource {
            Some(resource) => record.owners(resource).any(|owner| owner == machine),
            None => record.unaccounted().any(|node| node == machine),
        };
        is_in_the_way && member_id(machine).map_or(now < last + LIFETIME, |id| !self.membership.group().contains(&id))
    }

    /// The unreachable machines that have caused refusals, and still would. Members that `cib` lacks are added to it.
    pub(crate) fn required_fencing(&mut self, now: Duration, cib: &mut Document) -> Vec<String> {
        let mut names = Vec::new();
        if self.ownership.refusals.obstacles.is_empty() {
            return names;
        }
        // What a node has left running in its maintenance is not to be recovered.
        let spared = self.limits(now).in_maintenance.clone();
        for (obstacle, &(first, last)) in &self.ownership.refusals.obstacles {
            let id = member_id(&obstacle.0);
            let is_due = self.ownership.record.is_settled() && (id.is_some() || last >= first + CONNECT_TIME);
            if is_due && !(obstacle.1.is_some() && spared.contains(&obstacle.0)) && self.persists(now, obstacle, last) {
                names.push(self.name_of_machine(&obstacle.0));
                if let Some(id) = id.filter(|&id| configured_members(cib).all(|member| member.0 != id)) {
                    self.add_node(cib, id);
                }
            }
        }
        names
    }

    /// Forgets the obstacles that have ended, and ends those of removed machines.
    fn review_obstacles(&mut self, now: Duration) {
        for (obstacle, times) in std::mem::take(&mut self.ownership.refusals.obstacles) {
            if !self.persists(now, &obstacle, times.1) {
                continue;
            }
            if self.is_dc() && self.ownership.record.is_settled() && self.is_gone(now, &obstacle.0) {
                self.ownership.record.declare_down(obstacle.0);
                self.drain_ownership(now);
                self.controller.plan_again(now, "Owner removed");
            } else {
                self.ownership.refusals.obstacles.insert(obstacle, times);
            }
        }
        let refusals = &mut self.ownership.refusals;
        refusals.next_review = (!refusals.obstacles.is_empty()).then_some(now + REVIEW_INTERVAL);
    }

    pub(crate) fn take_refusals_timeout(&mut self, now: Duration) {
        if self.ownership.refusals.next_review.is_some_and(|at| at <= now) {
            self.review_obstacles(now);
        }
        let resources = &mut self.ownership.refusals.resources;
        let (ended, current) = std::mem::take(resources).into_iter().partition(|(_, it)| now >= it.0 + LIFETIME);
        *resources = current;
        for (resource, (_, is_shown)) in BTreeMap::into_iter(ended) {
            if is_shown {
                self.show_refusal(&resource, None);
            }
        }
    }
}
