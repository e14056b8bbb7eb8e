//! The promotion scores of agents in Rust, and the promotion of those that have none.
//!
//! For such a service, a cluster property lists the copies that have data, and only those get a score. The primary's
//! node alone writes the list: it adds the running copies after each successful check of the primary, and removes a
//! copy when that stops or its node leaves. A promotion waits until the list of the new primary is stored.
//!
//! A copy is named after the storage of its node, so a node that has lost its storage is in no list. While the copy
//! runs, its name is in a transient attribute.

mod configured;

use crate::Request;
use crate::context::Context;
use agents::native::Fitness;
use agents::standard::{Call, RunId};
use configured::{Preference, Service};
use policy_core::coordinator::controller::{CibWrite, NodeId};
use policy_core::scheduler::model::base_name;
use std::collections::{BTreeMap, BTreeSet};

/// No plain preference outweighs it, and the primary wins a tie.
const PRIMARY: &str = "1000000";
/// A constraint on the promoted role may move the primary.
const MOVABLE_PRIMARY: &str = "5";
/// The copy has run beside a primary since its start.
const REPLICA: &str = "4";
const LAST_PRIMARY: &str = "3";
const FORMER_REPLICA: &str = "2";
/// There has never been a primary.
const NEW: &str = "1";
const MAY_LACK_DATA: &str = "-1000000";

/// The prefixes of the attributes with the score and with the name of a copy.
const SCORE: &str = "master-";
const NAME: &str = "copy-";

/// After so many failed writes in a row, the next one waits for another change, and a promotion fails.
const MAX_FAILURES: u8 = 3;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Rank {
    #[default]
    Started,
    Replica,
    Primary,
}

/// A copy that runs here, and has no score of its own.
#[derive(Clone, Debug, Default)]
struct Instance {
    rank: Rank,
    /// The copies that have run without a break since the last successful check of this primary.
    checked: BTreeSet<String>,
    /// The promotion that waits for its list, and whether that has been sent.
    promotion: Option<(Call, bool)>,
    /// The number and the list of the last write, until it ends.
    writing: Option<(u64, Vec<String>)>,
    failures: u8,
    has_warned: bool,
}

/// What the node has to do.
pub(crate) enum Output {
    Attribute(Request),
    /// Its result goes to [`Scores::handle_written`] with this number.
    Write(u64, CibWrite),
    /// Store this name of the storage.
    Store(String),
    Promote(Call),
    /// The promotion fails, for this reason.
    Refuse(RunId, &'static str),
    Warn(String),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Scores {
    /// The name of this node's storage, from its first copy on.
    storage: Option<String>,
    copies: BTreeMap<String, Instance>,
    /// The active resources whose agents have scores.
    self_scored: BTreeSet<String>,
    /// The values that this node has given its attributes.
    published: BTreeMap<String, String>,
    /// The resources to review.
    due: BTreeSet<String>,
    lists: BTreeMap<String, Vec<String>>,
    /// Empty while there are neither lists nor copies.
    services: BTreeMap<String, Service>,
    /// Whether those two are up to date.
    has_read: bool,
    group: Vec<NodeId>,
    last_write: u64,
}

impl Scores {
    pub(crate) fn new(storage: Option<String>) -> Scores {
        Scores { storage, ..Scores::default() }
    }

    /// An action of a resource has ended.
    pub(crate) fn handle_fitness(&mut self, cx: &Context<'_>, resource: &str, fitness: Fitness) -> Vec<Output> {
        let (before, mut outputs) = (self.copies.get(resource).map(|it| it.rank), Vec::new());
        let rank = match (fitness, before) {
            (Fitness::Score(_) | Fitness::Stopped, _) => None,
            (Fitness::Promoted, _) => Some(Rank::Primary),
            (Fitness::Started, _) | (Fitness::Unpromoted, Some(Rank::Started)) => Some(Rank::Started),
            // Without an earlier rank, it has outlived the last process of this node.
            (Fitness::Unpromoted, _) => Some(Rank::Replica),
        };
        if let Some(rank) = rank {
            if self.storage.is_none() {
                let node = cx.config.name.replace(|it: char| it.is_whitespace() || it == ':', "_");
                let storage = self.storage.insert(format!("{node}@{}", cx.calendar().as_millis()));
                outputs.push(Output::Store(storage.clone()));
            }
            self.has_read &= !self.services.is_empty();
            let copy = self.copies.entry(resource.to_owned()).or_default();
            copy.rank = rank;
            copy.checked = running(cx, resource).filter(|_| rank == Rank::Primary).map(|it| it.1.to_owned()).collect();
        } else if let Some((call, _)) = self.copies.remove(resource).and_then(|it| it.promotion) {
            outputs.push(Output::Refuse(call.run, "the copy has stopped"));
        }
        self.read(cx);
        let score = if let Fitness::Score(score) = fitness {
            self.self_scored.insert(resource.to_owned());
            score.map(|it| it.to_string())
        } else {
            self.self_scored.remove(resource);
            self.score(cx, resource).map(str::to_owned)
        };
        if before.is_some() || rank.is_some() {
            let name = rank.and_then(|_| self.name(resource));
            outputs.push(self.publish(cx, format!("{NAME}{resource}"), name));
            self.due.insert(resource.to_owned());
        }
        outputs.push(self.publish(cx, format!("{SCORE}{resource}"), score));
        outputs
    }

    /// Returns the call of an agent, unless it is a promotion that has to wait for its list.
    pub(crate) fn admit(&mut self, call: Call) -> Option<Call> {
        let Some(copy) = self.copies.get_mut(&call.resource).filter(|_| call.action == "promote") else {
            return Some(call);
        };
        self.due.insert(call.resource.clone());
        (copy.promotion, copy.failures) = (Some((call, false)), 0);
        None
    }

    /// Returns whether this run was a waiting promotion.
    pub(crate) fn cancel(&mut self, run: RunId) -> bool {
        self.copies.values_mut().any(|copy| copy.promotion.take_if(|(call, _)| call.run == run).is_some())
    }

    /// A list has been stored, or not.
    pub(crate) fn handle_written(&mut self, number: u64, ok: bool) {
        for (resource, copy) in &mut self.copies {
            if copy.writing.take_if(|(last, _)| *last == number).is_none() {
                continue;
            }
            copy.failures = if ok { 0 } else { copy.failures.saturating_add(1) };
            copy.promotion.iter_mut().for_each(|(_, is_sent)| *is_sent &= ok);
            if copy.failures <= MAX_FAILURES {
                self.due.insert(resource.clone());
            }
        }
    }

    /// A transient attribute of a node has a new value.
    pub(crate) fn note_attribute(&mut self, name: &str, is_own: bool, old: Option<&str>, new: Option<&str>) {
        let Some(resource) = name.strip_prefix(SCORE).or_else(|| name.strip_prefix(NAME)) else { return };
        // The cluster forgets the attributes of a node that it has lost.
        if is_own && new.is_none() && self.published.remove(name).is_some() {
            self.due.insert(resource.to_owned());
        }
        let service = base_name(resource);
        for (resource, copy) in self.copies.range_mut(service.to_owned()..format!("{service};")) {
            if base_name(resource) == service {
                copy.checked.retain(|it| Some(it.as_str()) != old);
                self.due.insert(resource.clone());
            }
        }
    }

    pub(crate) fn note_configuration(&mut self) {
        self.has_read = false;
    }

    /// What is due.
    pub(crate) fn review(&mut self, cx: &Context<'_>) -> Vec<Output> {
        let mut outputs = Vec::new();
        if !(cx.may_act() && cx.cib_is_synchronized()) {
            return outputs;
        }
        if self.group != cx.group() {
            (self.group, self.has_read) = (cx.group().to_vec(), false);
        }
        self.read(cx);
        for resource in std::mem::take(&mut self.due) {
            if !self.services.contains_key(base_name(&resource)) && cx.is_dc() && self.lists.remove(&resource).is_some()
            {
                outputs.push(Output::Write(0, configured::write_list(&resource, &[])));
            }
            if self.self_scored.contains(&resource) {
                continue;
            }
            self.review_list(cx, &resource, &mut outputs);
            self.review_rank(cx, &resource, &mut outputs);
            let name = self.name(&resource).filter(|_| self.copies.contains_key(&resource));
            for (prefix, value) in [(NAME, name), (SCORE, self.score(cx, &resource).map(str::to_owned))] {
                let attribute = format!("{prefix}{resource}");
                if self.published.get(&attribute) != value.as_ref() {
                    outputs.push(self.publish(cx, attribute, value));
                }
            }
        }
        outputs
    }

    /// Reads a changed configuration, and makes all resources due that it may affect.
    fn read(&mut self, cx: &Context<'_>) {
        if std::mem::replace(&mut self.has_read, true) {
            return;
        }
        self.lists = configured::lists(cx.cib());
        let is_used = !(self.lists.is_empty() && self.copies.is_empty());
        self.services = if is_used { configured::services(cx.cib(), &cx.config.name) } else { BTreeMap::new() };
        let scored = self.published.keys().filter_map(|name| name.strip_prefix(SCORE)).map(str::to_owned);
        self.due.extend(scored.chain(self.copies.keys().cloned()).chain(self.lists.keys().cloned()));
        for (service, names) in &self.lists {
            let numbers = names.iter().filter_map(|name| name.strip_prefix(self.storage.as_deref()?));
            self.due.extend(numbers.filter(|it| it.starts_with(':')).map(|number| format!("{service}{number}")));
        }
    }

    /// Keeps the list of a primary up to date, and lets a promotion go on when its list is stored.
    fn review_list(&mut self, cx: &Context<'_>, resource: &str, outputs: &mut Vec<Output>) {
        let (Some(me), service) = (self.name(resource), base_name(resource)) else { return };
        let is_eligible = self.score(cx, resource) != Some(MAY_LACK_DATA);
        let Some(copy) = self.copies.get_mut(resource) else { return };
        let refusal = match copy.failures {
            _ if !is_eligible => Some("it has not run beside the last primary"),
            MAX_FAILURES.. => Some("the list of the copies that have data cannot be stored"),
            _ => None,
        };
        if let Some(reason) = refusal
            && let Some((call, _)) = copy.promotion.take()
        {
            outputs.push(Output::Refuse(call.run, reason));
        }
        if copy.rank != Rank::Primary && copy.promotion.is_none() {
            return;
        }
        let last = copy.writing.as_ref().map(|(_, names)| names).or(self.lists.get(service));
        // Before the first primary, no copy lacks anything.
        let has_data = |name: &String| copy.checked.contains(name) || last.is_none_or(|last| last.contains(name));
        let others = running(cx, resource).map(|(_, name)| name.to_owned()).filter(|it| *it != me && has_data(it));
        let names = Vec::from_iter([me.clone()].into_iter().chain(others));
        // Several primaries do not compete for the first place.
        let is_current = last.is_some_and(|last| {
            BTreeSet::from_iter(last) == BTreeSet::from_iter(&names)
                && (last.first() == Some(&me) || has_other_primary(cx, resource))
        });
        if !is_current || matches!(copy.promotion, Some((_, false))) {
            self.last_write += 1;
            outputs.push(Output::Write(self.last_write, configured::write_list(service, &names)));
            copy.writing = Some((self.last_write, names));
            copy.promotion.iter_mut().for_each(|(_, is_sent)| *is_sent = true);
        } else if copy.writing.is_none() {
            outputs.extend(copy.promotion.take().map(|(call, _)| Output::Promote(call)));
        }
    }

    /// Notes that a copy has become a replica, or warns that none can be promoted.
    fn review_rank(&mut self, cx: &Context<'_>, resource: &str, outputs: &mut Vec<Output>) {
        let is_listed = self.position(resource).is_some();
        let is_ruled_out =
            self.score(cx, resource) == Some(MAY_LACK_DATA) && self.listed(cx, resource).next().is_none();
        let Some(copy) = self.copies.get_mut(resource) else { return };
        if copy.rank == Rank::Started && is_listed && has_other_primary(cx, resource) {
            copy.rank = Rank::Replica;
        }
        if !std::mem::replace(&mut copy.has_warned, is_ruled_out) && is_ruled_out {
            let node = &cx.config.name;
            let text = format!("{resource} is not promoted on {node}: it has not run beside the last primary");
            outputs.push(Output::Warn(text));
        }
    }

    /// The default score. A listed copy has one before its start, too, so that it is started where its data is.
    fn score(&self, cx: &Context<'_>, resource: &str) -> Option<&'static str> {
        let (me, rank) = (&*cx.config.name, self.copies.get(resource).map(|it| it.rank));
        let service = self.services.get(base_name(resource))?;
        if service.has_permanent_score || self.self_scored.contains(resource) {
            return None;
        }
        let moves_primary = |it: &Preference| match it.node.as_deref() {
            Some(node) if it.is_positive => node != me && self.listed(cx, resource).any(|other| other == node),
            Some(node) => node == me,
            None => true,
        };
        match (rank, self.position(resource)) {
            (Some(Rank::Primary), _) if service.preferences.iter().any(moves_primary) => Some(MOVABLE_PRIMARY),
            (Some(Rank::Primary), _) => Some(PRIMARY),
            (Some(Rank::Replica), Some(_)) => Some(REPLICA),
            (_, Some(0)) => Some(LAST_PRIMARY),
            (_, Some(_)) => Some(FORMER_REPLICA),
            (None, None) => None,
            _ if !self.lists.contains_key(base_name(resource)) => Some(NEW),
            _ => Some(MAY_LACK_DATA),
        }
    }

    /// The name of the copy on this node. Those of a unique clone end with their numbers.
    fn name(&self, resource: &str) -> Option<String> {
        Some(format!("{}{}", self.storage.as_ref()?, resource.strip_prefix(base_name(resource))?))
    }

    /// The place of that name in its list.
    fn position(&self, resource: &str) -> Option<usize> {
        let name = self.name(resource)?;
        self.lists.get(base_name(resource))?.iter().position(|it| *it == name)
    }

    /// The nodes on which a listed copy runs.
    fn listed<'a>(&self, cx: &Context<'a>, resource: &str) -> impl Iterator<Item = &'a str> {
        let list = self.lists.get(base_name(resource)).map_or(&[][..], Vec::as_slice);
        running(cx, resource).filter(|(_, name)| list.iter().any(|it| it == name)).map(|(node, _)| node)
    }

    fn publish(&mut self, cx: &Context<'_>, name: String, value: Option<String>) -> Output {
        match &value {
            Some(value) => self.published.insert(name.clone(), value.clone()),
            None => self.published.remove(&name),
        };
        let node = cx.config.name.clone();
        Output::Attribute(Request::Attribute { node, name, value, delay_ms: None, permanent: false })
    }
}

/// The nodes and names of the copies that run.
fn running<'a>(cx: &Context<'a>, resource: &str) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
    values(cx, NAME, resource)
}

fn has_other_primary(cx: &Context<'_>, resource: &str) -> bool {
    values(cx, SCORE, resource).any(|(node, it)| node != cx.config.name && matches!(it, PRIMARY | MOVABLE_PRIMARY))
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
