//! The promotion scores of agents in Rust, as node attributes.
//!
//! A copy whose agent has no score gets one of the values below, which are in descending order. The permanent ones
//! count while there is no transient one, so that a restart of the whole cluster finds the copies that have data. Once
//! there has been a primary, a copy that has not run beside the last one gets no score.

use crate::Request;
use crate::cib::{fencing::primitives, nvpairs};
use crate::context::Context;
use agents::native::Fitness;
use policy_core::scheduler::model::base_name;
use std::collections::{BTreeMap, BTreeSet};

const PRIMARY: &str = "5";
/// The copy has run beside a primary since its start.
const REPLICA: &str = "4";
/// Permanent. The spelling tells these two from values that an administrator has set.
const LAST_PRIMARY: &str = "+03";
const FORMER_REPLICA: &str = "+02";
/// There has never been a primary.
const NEW: &str = "1";

const PREFIX: &str = "master-";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Rank {
    New,
    Replica,
    Primary,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Scores {
    /// The copies that run here and have no score of their own.
    copies: BTreeMap<String, Rank>,
    /// The resources whose permanent scores may be out of date.
    to_store: BTreeSet<String>,
    /// The resources that have got a primary.
    promoted: BTreeSet<String>,
    /// Whether a resource with a permanent score may have been removed.
    needs_cleanup: bool,
}

impl Scores {
    /// An action of a resource has ended. Returns the change of its transient score.
    pub(crate) fn handle_fitness(&mut self, cx: &Context<'_>, resource: &str, fitness: Fitness) -> Request {
        let (before, stored) = (self.copies.remove(resource), stored_score(cx, resource));
        if fitness == Fitness::Stopped {
            self.to_store.remove(resource);
        } else {
            self.to_store.insert(resource.to_owned());
        }
        let rank = match (fitness, before) {
            (Fitness::Score(score), _) => return transient(cx, resource, score.map(|it| it.to_string())),
            (Fitness::Stopped, _) => return transient(cx, resource, None),
            _ if stored.is_some_and(|value| !is_default(value)) => return transient(cx, resource, None),
            (Fitness::Promoted, _) => Rank::Primary,
            (Fitness::Unpromoted, Some(Rank::Replica | Rank::Primary)) => Rank::Replica,
            // It has outlived the last process of this node.
            (Fitness::Unpromoted, None) if stored.is_some() => Rank::Replica,
            _ if scored(cx, resource, PRIMARY).any(|node| node != cx.config.name) => Rank::Replica,
            _ => Rank::New,
        };
        self.copies.insert(resource.to_owned(), rank);
        let score = match rank {
            Rank::Primary => Some(PRIMARY),
            Rank::Replica => Some(REPLICA),
            Rank::New => (!has_had_primary(cx, resource)).then_some(NEW),
        };
        transient(cx, resource, score.map(str::to_owned))
    }

    /// Whether the copy on this node may lack data, while no other copy that runs can be promoted.
    pub(crate) fn is_ruled_out(&self, cx: &Context<'_>, resource: &str) -> bool {
        self.copies.get(resource) == Some(&Rank::New)
            && stored_score(cx, resource).is_none()
            && has_had_primary(cx, resource)
            && scored(cx, resource, REPLICA).next().is_none()
    }

    /// A transient attribute of a node has a new value.
    pub(crate) fn note_attribute(&mut self, name: &str, value: Option<&str>) {
        if let Some(resource) = name.strip_prefix(PREFIX).filter(|_| value == Some(PRIMARY) && !self.copies.is_empty())
        {
            self.promoted.insert(base_name(resource).to_owned());
        }
    }

    pub(crate) fn note_configuration(&mut self) {
        self.needs_cleanup = true;
    }

    /// The changes of attributes that are due.
    pub(crate) fn review(&mut self, cx: &Context<'_>) -> Vec<Request> {
        let mut requests = Vec::new();
        for promoted in std::mem::take(&mut self.promoted) {
            let new = self.copies.iter().filter(|(name, rank)| **rank == Rank::New && base_name(name) == promoted);
            for resource in Vec::from_iter(new.map(|(name, _)| name.clone())) {
                requests.push(self.handle_fitness(cx, &resource, Fitness::Unpromoted));
            }
        }
        if (self.to_store.is_empty() && !self.needs_cleanup) || !(cx.is_quorate() && cx.has_coordinator()) {
            return requests;
        }
        for resource in std::mem::take(&mut self.to_store) {
            self.store(cx, &resource, &mut requests);
        }
        if std::mem::take(&mut self.needs_cleanup) {
            // That is a change of the configuration, too, after which the next one is deleted.
            requests.extend(first_removed(cx).map(|resource| permanent(&cx.config.name, resource, None)));
        }
        requests
    }

    fn store(&self, cx: &Context<'_>, resource: &str, requests: &mut Vec<Request>) {
        let (me, rank) = (&*cx.config.name, self.copies.get(resource));
        match (rank, stored_score(cx, resource)) {
            (Some(Rank::Primary), None | Some(FORMER_REPLICA)) => {
                requests.push(permanent(me, resource, Some(LAST_PRIMARY)));
            }
            (Some(Rank::Replica), None) => requests.push(permanent(me, resource, Some(FORMER_REPLICA))),
            // Its agent has got a score of its own.
            (None, Some(value)) if is_default(value) => requests.push(permanent(me, resource, None)),
            _ => {}
        }
        if rank != Some(&Rank::Primary) {
            return;
        }
        for (node, name, value) in default_scores(cx, resource).filter(|(node, ..)| *node != me) {
            let has = |score| scored(cx, resource, score).any(|other| other == node);
            if !has(PRIMARY) && (value == LAST_PRIMARY || !has(REPLICA)) {
                requests.push(permanent(node, name, has(REPLICA).then_some(FORMER_REPLICA)));
            }
        }
    }
}

fn is_default(value: &str) -> bool {
    matches!(value, LAST_PRIMARY | FORMER_REPLICA)
}

fn has_had_primary(cx: &Context<'_>, resource: &str) -> bool {
    default_scores(cx, resource).next().is_some()
}

/// The permanent scores of a resource that nodes have set by default.
fn default_scores<'a>(cx: &Context<'a>, resource: &str) -> impl Iterator<Item = (&'a str, &'a str, &'a str)> {
    stored_scores(cx).filter(move |&(_, name, value)| base_name(name) == base_name(resource) && is_default(value))
}

/// The nodes on which a resource has this transient score.
fn scored<'a>(cx: &Context<'a>, resource: &str, score: &'static str) -> impl Iterator<Item = &'a str> + use<'a> {
    // The copies of a unique clone have an attribute each.
    let name = format!("{PREFIX}{}", base_name(resource));
    let attributes = cx.attributes.status().range(name.clone()..format!("{name};"));
    let scores = attributes.filter(move |(other, _)| base_name(other) == name).flat_map(|(_, it)| it.values.values());
    scores.filter(move |it| it.value.as_deref() == Some(score)).map(|it| it.node.as_str())
}

/// The permanent scores: node, resource and value.
fn stored_scores<'a>(cx: &Context<'a>) -> impl Iterator<Item = (&'a str, &'a str, &'a str)> + use<'a> {
    let cib = cx.cib();
    let nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
    nodes.flat_map(move |node| {
        nvpairs(cib, node, "instance_attributes")
            .filter_map(move |(name, value)| Some((cib.attr(node, "uname")?, name.strip_prefix(PREFIX)?, value)))
    })
}

/// That of this node.
fn stored_score<'a>(cx: &Context<'a>, resource: &str) -> Option<&'a str> {
    stored_scores(cx).find(|&(node, name, _)| node == cx.config.name && name == resource).map(|(.., value)| value)
}

/// A resource that has a default score on this node, and has left the configuration.
fn first_removed<'a>(cx: &Context<'a>) -> Option<&'a str> {
    let mut own = stored_scores(cx).filter(|&(node, _, value)| node == cx.config.name && is_default(value)).peekable();
    own.peek()?;
    let configured = BTreeSet::from_iter(primitives(cx.cib()).filter_map(|it| cx.cib().id(it.element)));
    own.map(|(_, resource, _)| resource).find(|resource| !configured.contains(base_name(resource)))
}

fn transient(cx: &Context<'_>, resource: &str, value: Option<String>) -> Request {
    let (node, name) = (cx.config.name.clone(), format!("{PREFIX}{resource}"));
    Request::Attribute { node, name, value, delay_ms: None, permanent: false }
}

fn permanent(node: &str, resource: &str, value: Option<&str>) -> Request {
    let (node, name, value) = (node.to_owned(), format!("{PREFIX}{resource}"), value.map(str::to_owned));
    Request::Attribute { node, name, value, delay_ms: None, permanent: true }
}
