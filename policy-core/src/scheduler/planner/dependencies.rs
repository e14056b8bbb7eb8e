//! Mandatory orderings: no role begins before its prerequisite, and no prerequisite ends under an active dependent.
//!
//! The scheduler passes flags between pseudo-actions, which misses cases. These rules look at the primitives.

use super::blocked::is_fixed;
use super::presence::{
    Level, Presence, awaits_connection, host, instances, is_planned, is_reachable, members, presences,
};
use super::revisions::Revision;
use super::safeguards::Safeguards;
use super::urgency::is_urgent;
use crate::scheduler::actions::launcher;
use crate::scheduler::model::{
    ActionIx, Colocation, Kind, Kinds, Model, NodeIx, Order, ResourceFlags, ResourceIx, Role, Task,
};
use crate::scheduler::ordering::is_interleaved;
use std::collections::{BTreeMap, BTreeSet};

/// A mandatory ordering between two roles, from a constraint or a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Dependency {
    pub(super) first: (ResourceIx, Level),
    pub(super) then: (ResourceIx, Level),
    /// Whether the dependent also has to end first.
    pub(super) symmetric: bool,
    /// Whether an instance depends only on those on its own node.
    pub(super) is_local: bool,
    /// Whether only a colocation makes it local. That also chooses the dependent's node, so no start is blocked.
    is_by_colocation: bool,
}

pub(in crate::scheduler) fn dependencies(m: &Model) -> Vec<Dependency> {
    // With `clone-min`, instances are ordered before a pseudo-action. The dependent needs at least one of them.
    let counted = m.orders.iter().filter(|it| it.kinds.has(Kinds::MIN_RUNNABLE)).filter_map(|it| {
        let clone = m[it.first.resource?].parent.filter(|&r| m[r].kind() == Kind::Clone)?;
        Some((it.then.action?, (clone, Level::begun_by(it.first.key)?)))
    });
    let counted = BTreeMap::from_iter(counted);
    let of = |order: &Order| {
        let kinds = order.kinds.without(Kinds::ORDERED);
        let symmetric = kinds == Kinds::FIRST_IMPLIES_THEN | Kinds::BLOCKS;
        (symmetric || kinds == Kinds::ASYMMETRIC).then_some(())?;
        let by_minimum = order.first.action.and_then(|gate| counted.get(&gate).copied());
        let first = by_minimum.or_else(|| order.first.resource.zip(Level::begun_by(order.first.key)))?;
        let then = (order.then.resource?, Level::begun_by(order.then.key)?);
        let is_within = |outer, inner: ResourceIx| m.is_ancestor(outer, inner) || m[inner].launcher == Some(outer);
        let is_possible = first.1 == Level::Active || m.leaves(first.0).iter().any(|&r| is_promotable(m, r));
        (is_possible && !is_within(first.0, then.0) && !is_within(then.0, first.0)).then_some(())?;
        let are_cloned = [first.0, then.0].iter().all(|&r| m[r].kind() >= Kind::Clone);
        let is_local = are_cloned && by_minimum.is_none() && is_interleaved(m, then.0);
        Some(Dependency { first, then, symmetric, is_local, is_by_colocation: false })
    };
    // A dependent that is colocated with a clone also needs the instance on its own node.
    let with_local = |it: Dependency| {
        let needs_local = !it.is_local && m[it.first.0].kind() >= Kind::Clone && it.is_colocated(m);
        std::iter::once(it).chain(needs_local.then_some(Dependency { is_local: true, is_by_colocation: true, ..it }))
    };
    m.orders.iter().filter_map(of).flat_map(with_local).collect()
}

/// The top-level resources of each prerequisite, and of the dependent that has to end before it.
pub(in crate::scheduler) fn ordered_pairs(m: &Model) -> BTreeSet<(ResourceIx, ResourceIx)> {
    dependencies(m).iter().filter(|it| it.symmetric).map(|it| (m.top(it.first.0), m.top(it.then.0))).collect()
}

pub(super) fn is_promotable(m: &Model, r: ResourceIx) -> bool {
    m[m.top(r)].is(ResourceFlags::PROMOTABLE)
}

/// What the instances of a prerequisite offer to a dependent.
#[derive(Default)]
struct Support {
    /// Whether one of them has the role throughout the plan.
    is_steady: bool,
    /// Whether one of them, or a part of it, has the role now.
    is_present: bool,
    /// The actions that end one which has it now.
    ends: Vec<ActionIx>,
    /// The actions after which one has it.
    begins: Option<Vec<ActionIx>>,
    /// The beginnings in groups that stay incomplete, as for lack of capacity. Their clone does not wait for those.
    partial: Vec<ActionIx>,
}

impl Support {
    /// Adds an instance, as far as it is on `node`, or on any.
    fn add(&mut self, m: &Model, instance: ResourceIx, level: Level, node: Option<NodeIx>) {
        let (mut ends, mut begins, mut is_steady, mut is_complete) = (Some(Vec::new()), Vec::new(), true, true);
        let is_there = |it: &Presence, after| node.is_none_or(|node| host(m, it.node, after) == node);
        for &member in members(m, &instance) {
            let all = presences(m, member, level);
            let mut present = all.iter().filter(|it| it.before && is_reachable(m, it.node) && is_there(it, false));
            self.is_present |= present.clone().next().is_some();
            if present.clone().any(|it| it.end.is_none() || (it.migrates && node.is_none())) {
                continue;
            }
            is_steady = false;
            let begin = all.iter().filter(|it| is_there(it, true)).find_map(|it| Some(it.begin?.1));
            is_complete &= begin.is_some();
            begins.extend(begin);
            match (ends.as_mut(), present.find_map(|it| it.end)) {
                (Some(ends), Some(end)) => ends.push(end),
                _ => ends = None,
            }
        }
        self.is_steady |= is_steady;
        if self.ends.is_empty() {
            self.ends = ends.unwrap_or_default();
        }
        if is_complete {
            self.begins.get_or_insert(begins);
        } else {
            // These support nothing, so they are not worth the wait for a guest or remote host.
            begins.retain(|&a| !awaits_connection(m, a));
            self.partial.extend(begins);
        }
    }
}

impl Dependency {
    /// Whether the dependent can have its role only on a node where the prerequisite has its own, perhaps by a
    /// chain of colocations.
    fn is_colocated(&self, m: &Model) -> bool {
        let level = |role| match role {
            None | Some(Role::Started) => Some(Level::Active),
            Some(Role::Promoted) => Some(Level::Promoted),
            Some(_) => None,
        };
        let (mut seen, mut open) = (BTreeSet::new(), vec![self.then]);
        while let Some((r, own)) = open.pop() {
            let binds = |it: &&Colocation| {
                let is_mandatory = it.score.is_infinite() && m.text(it.node_attribute) == "#uname";
                is_mandatory && level(it.dependent_role).is_some_and(|level| level <= own)
            };
            let colocations = m[r].this_with.iter().map(|&it| &m[it]).filter(binds);
            for primary in colocations.filter_map(|it| Some((it.primary, level(it.primary_role)?))) {
                if primary.0 == self.first.0 && primary.1 >= self.first.1 {
                    return true;
                }
                open.extend(seen.insert(primary).then_some(primary));
            }
        }
        false
    }

    /// Whether the dependent has to be demoted once the prerequisite is gone. The scheduler does that only in the plan
    /// that ends the prerequisite, which may be aborted.
    fn may_demote(&self, m: &Model) -> bool {
        let is_known = |&r: &ResourceIx| !is_fixed(m, r) && m[r].active.iter().all(|&node| is_reachable(m, node));
        self.symmetric
            && self.then.1 == Level::Promoted
            && !self.is_by_colocation
            && m.leaves(self.first.0).iter().all(is_known)
    }

    /// The support on each node if it is local, or else under the key `None`.
    fn supports(&self, m: &Model) -> BTreeMap<Option<NodeIx>, Support> {
        let (mut supports, (first, level)) = (BTreeMap::<_, Support>::new(), self.first);
        for instance in instances(m, first, level) {
            if !self.is_local {
                supports.entry(None).or_default().add(m, instance, level, None);
                continue;
            }
            let places = members(m, &instance).iter().take(1).flat_map(|&r| presences(m, r, level));
            for node in places.flat_map(|it| [false, true].map(|after| Some(host(m, it.node, after)))) {
                supports.entry(node).or_default().add(m, instance, level, node);
            }
        }
        supports
    }
}

impl Safeguards {
    /// `changing` are the top-level resources that have an action other than a monitor.
    pub(super) fn keep_dependencies(&mut self, m: &Model, changing: &BTreeSet<ResourceIx>) {
        let has_changed = |r| changing.contains(&m.top_with_bundle(r)) || m.strict.without_ticket.contains(&r);
        let changes = |it: &&Dependency| has_changed(it.first.0) || has_changed(it.then.0);
        for dependency in m.strict.dependencies.iter().filter(|it| changes(it) || it.may_demote(m)) {
            let (supports, nothing, is_local) = (dependency.supports(m), Support::default(), dependency.is_local);
            let (then, level) = dependency.then;
            for dependent in instances(m, then, level).iter().flat_map(|it| members(m, it)) {
                for it in presences(m, *dependent, level) {
                    let support = |after| supports.get(&is_local.then(|| host(m, it.node, after))).unwrap_or(&nothing);
                    self.begin_after(m, dependency, &it, support(true));
                    if dependency.symmetric && it.before {
                        self.end_before(m, dependency, &it, support(false));
                    }
                }
            }
        }
        changing.iter().for_each(|&top| self.order_members_by_node(m, top));
        self.keep_failures(m);
    }

    /// After an interrupted migration, the members of an anonymous group on one node can count for different instances.
    fn order_members_by_node(&mut self, m: &Model, clone: ResourceIx) {
        let is_ordered = |&&r: &&ResourceIx| m.is_anonymous(r) && m[r].group().is_some_and(|it| it.ordered);
        let members = m[clone].children.iter().filter(is_ordered).flat_map(|&r| m[r].children.iter().enumerate());
        let actions = members.flat_map(|(rank, &r)| m[r].actions.iter().map(move |&a| (m[a].node, rank, a)));
        let is_stop = |a: ActionIx| m[a].task == Task::Stop && is_planned(m, a) && !m[a].pseudo();
        let stops = BTreeSet::from_iter(actions.filter(|it| is_stop(it.2)));
        for (earlier, later) in stops.iter().zip(stops.iter().skip(1)).filter(|(a, b)| a.0 == b.0) {
            self.order(later.2, earlier.2);
        }
    }

    fn begin_after(&mut self, m: &Model, dependency: &Dependency, it: &Presence, support: &Support) {
        let is_local = dependency.is_local;
        let Some((begin, _)) = it.begin.filter(|_| is_local || !it.migrates) else { return };
        let (first, level) = dependency.first;
        support.partial.iter().for_each(|&a| self.order(a, begin));
        match &support.begins {
            _ if support.is_steady => {}
            Some(begins) => begins.iter().for_each(|&a| self.order(a, begin)),
            // With interleaving, only the instances beside a promoted one are ordered after the promotion [CL-12.2].
            None if is_local && level == Level::Promoted => {}
            None if dependency.is_by_colocation => {}
            None => {
                let role = if level == Level::Active { "running" } else { "promoted" };
                let reason = format!("it is ordered after {}, which will not be {role}", m.id(first));
                self.revise(Revision::Hold(it.resource, it.level), begin, reason);
            }
        }
    }

    fn end_before(&mut self, m: &Model, dependency: &Dependency, it: &Presence, support: &Support) {
        let (dependent, is_local) = (it.resource, dependency.is_local);
        let may_stay = is_local && dependency.first.1 == Level::Promoted && support.begins.is_none();
        let reason = || format!("{} depends on it, and is still active on {}", m.id(dependent), m.node_name(it.node));
        // A ticket may have ended the prerequisite while this one was blocked. The scheduler would leave it promoted.
        let is_gone = !support.is_steady && support.begins.is_none() && !may_stay;
        let lacks_ticket = || m.strict.without_ticket.contains(&dependent) && m[dependent].is(ResourceFlags::MANAGED);
        let is_left_over =
            || !support.is_present && dependency.may_demote(m) && !is_fixed(m, dependent) && is_reachable(m, it.node);
        if is_gone && it.end.is_none() && (lacks_ticket() || is_left_over()) {
            self.revisions.insert(Revision::Restart(dependent, it.level), String::new());
        }
        for &end in support.ends.iter().filter(|&&end| !support.is_steady && !m[end].pseudo()) {
            let (Some(first), Some(node)) = (m[end].resource, m[end].node) else { continue };
            let restart = Revision::Restart(dependent, it.level);
            match it.end {
                _ if launcher(m, node) == Some(dependent) => {}
                _ if it.migrates && !is_local => self.revise(Revision::WithoutMigration(dependent), end, reason()),
                // The fencing of a guest may consist of this very stop.
                Some(own) if m[own].pseudo() && m[it.node].is_guest() => {}
                Some(own) => self.order(own, end),
                None if may_stay && !is_fixed(m, dependent) => {}
                None if !is_fixed(m, dependent) && is_reachable(m, it.node) && !m.is_revised(restart) => {
                    self.revise(restart, end, reason());
                }
                None => {
                    let can_wait = !is_urgent(m, first, node, it.node);
                    self.in_use.extend(can_wait.then(|| m.top_with_bundle(first)));
                    if is_fixed(m, dependent) {
                        self.conflicts.insert(first, dependent);
                    } else if can_wait {
                        self.blocked.insert(end, reason());
                    }
                }
            }
        }
    }
}
