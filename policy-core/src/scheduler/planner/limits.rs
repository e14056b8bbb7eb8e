//! Limits on instances, promotions and capacity hold at every moment of a plan, not only in its placement.

use super::migrations::Pool;
use super::presence::{Level, Presence, instances, planned, presences_given, primitives};
use super::revisions::Revision;
use super::safeguards::Safeguards;
use super::withhold::uses_capacity;
use crate::scheduler::model::{Model, NodeIx, ResourceFlags, ResourceIx, Role, Symbol, Task};
use crate::scheduler::placement::amount;
use std::collections::{BTreeMap, BTreeSet};

/// The presences that count against a limit. Without `requires=fencing`, those on lost nodes count as ended.
fn counted(m: &Model, r: ResourceIx, level: Level) -> impl Iterator<Item = Presence> {
    let is_lost =
        move |node: NodeIx| !m[r].is(ResourceFlags::NEEDS_FENCING) && (!m[node].online() || m[node].unclean());
    let has_role = level == Level::Active || m[r].role == Role::Promoted || m.strict.may_be_promoted.contains(&r);
    presences_given(m, r, level, has_role).into_iter().filter(move |it| !it.before || !is_lost(it.node))
}

impl Safeguards {
    /// `changing` are the top-level resources that have an action other than a monitor.
    pub(super) fn keep_limits(&mut self, m: &Model, changing: &BTreeSet<ResourceIx>) {
        // By name, because the surplus of a unique clone or a bundle is not a part of it any more.
        let mut cloned = BTreeMap::<&str, Vec<ResourceIx>>::new();
        for r in primitives(m).filter(|&r| m[r].parent.is_none() || changing.contains(&m.top_with_bundle(r))) {
            if let Some((name, _)) = m.id(m.counterpart(r).unwrap_or(r)).split_once(':') {
                cloned.entry(name).or_default().push(r);
            }
        }
        for all in cloned.values() {
            let Some(clone) = all.iter().find_map(|&r| m[m.top(r)].clone_state()) else { continue };
            self.keep_total(m, all, Level::Active, ("clone-max", clone.clone_max));
            self.keep_per_node(m, all, Level::Active, ("clone-node-max", clone.clone_node_max));
            self.keep_total(m, all, Level::Promoted, ("promoted-max", clone.promoted_max));
            self.keep_per_node(m, all, Level::Promoted, ("promoted-node-max", clone.promoted_node_max));
        }
        for (&r, bundle) in changing.iter().filter_map(|r| Some((r, m[*r].bundle()?))) {
            let containers = instances(m, r, Level::Active);
            self.keep_per_node(m, &containers, Level::Active, ("replicas-per-host", bundle.replicas_per_host));
        }
        self.keep_capacities(m);
    }

    fn keep_total(&mut self, m: &Model, all: &[ResourceIx], level: Level, limit: (&str, i32)) {
        let users = all.iter().flat_map(|&r| counted(m, r, level)).filter(|it| !it.migrates || it.end.is_some());
        // A migration is one instance all the time.
        let users = Vec::from_iter(users.map(|it| (Presence { end: it.end.filter(|_| !it.migrates), ..it }, 1)));
        self.keep_count(&users, limit);
        // The ownership record refuses it beside a surplus, so it waits for that to stop.
        let (staying, leaving): (Vec<_>, Vec<_>) =
            users.iter().map(|it| it.0).filter(|it| it.before).partition(Presence::after);
        for it in staying.iter().filter(|it| it.migrates && staying.len() + leaving.len() > limit.1 as usize) {
            let Some(begin) = planned(m, it.resource, Task::MigrateTo, None) else { continue };
            leaving.iter().filter_map(|it| it.end).for_each(|end| self.order(end, begin));
            if staying.len() > limit.1 as usize {
                self.revise(Revision::WithoutMigration(it.resource), begin, format!("{} is exceeded", limit.0));
            }
        }
    }

    fn keep_per_node(&mut self, m: &Model, all: &[ResourceIx], level: Level, limit: (&str, i32)) {
        let mut users: Vec<_> = all.iter().flat_map(|&r| counted(m, r, level)).map(|it| (it, 1)).collect();
        users.sort_by_key(|(it, _)| it.node);
        users.chunk_by(|a, b| a.0.node == b.0.node).for_each(|users| self.keep_count(users, limit));
    }

    fn keep_count(&mut self, users: &[(Presence, i64)], (name, limit): (&str, i32)) {
        self.share(users, limit.into(), |it| {
            let ended = if it.level == Level::Active { "stopped" } else { "demoted" };
            (Revision::Hold(it.resource, it.level), format!("an instance beyond {name} cannot be {ended}"))
        });
    }

    fn keep_capacities(&mut self, m: &Model) {
        let mut users = BTreeMap::<(NodeIx, Symbol), Vec<(Presence, i64)>>::new();
        for it in primitives(m).filter(|&r| uses_capacity(m, r)).flat_map(|r| counted(m, r, Level::Active)) {
            for (name, need) in &m[it.resource].utilization {
                users.entry((it.node, *name)).or_default().push((it, amount(need)));
            }
        }
        for ((node, name), users) in users {
            let mut capacities = m.strict.capacities.get(node.index()).into_iter().flatten();
            let capacity = capacities.find(|it| it.0 == name).map_or(0, |it| amount(&it.1));
            // The scheduler counts an unmanaged resource only once it gets to it.
            let unmanaged = users.iter().map(|it| it.0.resource).filter(|&r| !m[r].is(ResourceFlags::MANAGED));
            let reservation = unmanaged.map(Revision::Reserve).find(|&it| !m.is_revised(it));
            self.share(&users, capacity, |it| {
                let top = m.top(it.resource);
                let banned = if m[top].active.contains(&node) { it.resource } else { top };
                let reason = format!("resources that cannot leave {} use its {}", m.node_name(node), m.text(name));
                (reservation.unwrap_or(Revision::Ban(banned, Level::Active, node)), reason)
            });
        }
    }

    /// If the users of a limit, each with its amount, do not all fit at once, the arrivals wait for the departures.
    /// Those that still do not fit are refused.
    fn share(&mut self, users: &[(Presence, i64)], limit: i64, refusal: impl Fn(&Presence) -> (Revision, String)) {
        if users.iter().map(|it| it.1).sum::<i64>() <= limit {
            return;
        }
        let leaving = users.iter().filter(|(it, need)| !it.after() && *need > 0);
        let departures: Vec<_> = leaving.filter_map(|(it, need)| Some((it.end?, *need))).collect();
        let staying = users.iter().filter(|(it, need)| it.after() && (it.before || *need < 0));
        let mut free = limit - staying.map(|it| it.1).sum::<i64>();
        let free_at_first = free - departures.iter().map(|it| it.1).sum::<i64>();
        let mut arrivals = Vec::new();
        for (it, need) in users.iter().filter(|(it, need)| !it.before && *need > 0) {
            let Some((begin, _)) = it.begin else { continue };
            if *need <= free {
                free -= need;
                arrivals.push((begin, *need));
            } else {
                let (revision, reason) = refusal(it);
                self.revise(revision, begin, reason);
            }
        }
        if users.iter().any(|(it, _)| it.migrates && !it.before) {
            self.pools.push(Pool { free: free_at_first, arrivals, departures });
        } else {
            arrivals.iter().for_each(|&(begin, _)| departures.iter().for_each(|&(end, _)| self.order(end, begin)));
        }
    }
}
