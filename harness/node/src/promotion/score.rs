//! The default score of a copy, from its rank, its list and the attributes of the other nodes.

use super::configured::Preference;
use super::{NAME, Rank, SCORE, Scores};
use crate::context::Context;
use policy_core::copies::{List, Source};
use policy_core::scheduler::model::base_name;

/// No plain preference outweighs it, and the primary wins a tie.
const PRIMARY: &str = "1000000";
/// These replace `LAST_PRIMARY` and `FORMER_REPLICA` while there is neither a primary nor a replica. They outweigh the
/// stickiness of a copy without data, which may have the only place. The second of each is for the time before a probe.
const NEEDED_PRIMARY: [&str; 2] = ["500004", "500003"];
const NEEDED_REPLICA: [&str; 2] = ["500002", "500001"];
/// A constraint on the promoted role may move the primary.
const MOVABLE_PRIMARY: &str = "5";
/// The copy has run beside a primary since its start.
const REPLICA: &str = "4";
const LAST_PRIMARY: &str = "3";
const FORMER_REPLICA: &str = "2";
/// There has never been a primary.
const NEW: &str = "1";
pub(super) const MAY_LACK_DATA: &str = "-1000000";

impl Scores {
    /// The default score. A listed copy has one before its start, too, so that it is started where its data is.
    pub(super) fn score(&self, cx: &Context<'_>, resource: &str) -> Option<&'static str> {
        let (me, rank) = (&*cx.config.name, self.copies.get(resource).map(|it| it.rank));
        let service = self.promotable.get(base_name(resource))?;
        if service.has_permanent_score || self.self_scored.contains(resource) {
            return None;
        }
        let moves_primary = |it: &Preference| match it.node.as_deref() {
            Some(node) if it.is_positive => node != me && self.listed(cx, resource).any(|other| other == node),
            Some(node) => node == me,
            None => true,
        };
        // A new primary keeps its high score until the others have lowered theirs.
        let is_movable = || {
            service.preferences.iter().any(moves_primary)
                && !has_other(cx, resource, [NEEDED_PRIMARY, NEEDED_REPLICA].as_flattened())
        };
        // A high score must not outweigh a constraint against the promotion.
        let is_needed = || {
            service.preferences.iter().all(|it| it.is_positive || it.node.as_deref().is_some_and(|node| node != me))
                && !has_other(cx, resource, &[PRIMARY, MOVABLE_PRIMARY, REPLICA])
        };
        let stage = usize::from(self.unprobed.contains(resource));
        match (rank, self.position(resource)) {
            (Some(Rank::Primary), _) if is_movable() => Some(MOVABLE_PRIMARY),
            (Some(Rank::Primary), _) => Some(PRIMARY),
            (Some(Rank::Replica), Some(_)) => Some(REPLICA),
            (_, Some(0)) if is_needed() => Some(NEEDED_PRIMARY[stage]),
            (_, Some(_)) if is_needed() => Some(NEEDED_REPLICA[stage]),
            (_, Some(0)) => Some(LAST_PRIMARY),
            (_, Some(_)) => Some(FORMER_REPLICA),
            (None, None) => None,
            _ if self.list(resource).is_none() && !self.awaits_members(resource) => Some(NEW),
            _ => Some(MAY_LACK_DATA),
        }
    }

    /// Whether a service may have no list only because the member that knows it is absent.
    pub(super) fn awaits_members(&self, resource: &str) -> bool {
        let service = base_name(resource);
        self.initial.contains(service) && !self.lists.0.contains_key(service)
    }

    /// The name of the copy on this node. Those of a unique clone end with their numbers.
    pub(super) fn name(&self, resource: &str) -> Option<String> {
        Some(format!("{}{}", self.storage.as_ref()?, resource.strip_prefix(base_name(resource))?))
    }

    /// The list that counts for the copy on this node. The agent may have scores of its own by now, so a list that no
    /// primary has written counts only where a copy runs that has none.
    pub(super) fn list(&self, resource: &str) -> Option<&List> {
        let service = base_name(resource);
        let list = self.lists.get(service).filter(|_| self.promotable.contains_key(service));
        list.filter(|it| it.source == Source::Primary || self.copies.contains_key(resource))
    }

    /// The place of that copy in its list.
    pub(super) fn position(&self, resource: &str) -> Option<usize> {
        let name = self.name(resource)?;
        self.list(resource)?.names.iter().position(|it| *it == name)
    }

    /// The nodes on which a listed copy runs.
    pub(super) fn listed<'a>(&self, cx: &Context<'a>, resource: &str) -> impl Iterator<Item = &'a str> {
        let list = self.list(resource).map_or(&[][..], |it| &it.names[..]);
        running(cx, resource).filter(|(_, name)| list.iter().any(|it| it == name)).map(|(node, _)| node)
    }
}

/// The nodes and names of the copies that run.
pub(super) fn running<'a>(cx: &Context<'a>, resource: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    values(cx, NAME, resource)
}

pub(super) fn has_other_primary(cx: &Context<'_>, resource: &str) -> bool {
    has_other(cx, resource, &[PRIMARY, MOVABLE_PRIMARY])
}

/// Whether another node has one of these scores.
fn has_other(cx: &Context<'_>, resource: &str, scores: &[&str]) -> bool {
    values(cx, SCORE, resource).any(|(node, it)| node != cx.config.name && scores.contains(&it))
}

/// The present nodes that have this transient attribute of a resource, with its values.
fn values<'a>(cx: &Context<'a>, prefix: &str, resource: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    // The copies of a unique clone have an attribute each.
    let (cx, name) = (*cx, format!("{prefix}{}", base_name(resource)));
    let attributes = cx.attributes.status().range(name.clone()..format!("{name};"));
    let all = attributes.filter(move |(other, _)| base_name(other) == name).flat_map(|(_, it)| it.values.values());
    all.filter(move |it| cx.membership.id_of(&it.node).is_some_and(|id| cx.group().contains(&id)))
        .filter_map(|it| Some((it.node.as_str(), it.value.as_deref()?)))
}
