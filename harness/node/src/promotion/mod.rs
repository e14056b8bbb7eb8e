//! The promotion scores of agents in Rust, and the promotion of those that have none.
//!
//! For such a service, a cluster property lists the copies that have data, and only those get a score. The primary's
//! node maintains the list: it adds the running copies after each successful check of the primary, and removes a
//! copy when that stops or its node leaves. A promotion waits until the list of the new primary is stored.
//! Other nodes only store a list that the configuration lacks.
//!
//! A copy is named after the storage of its node, so a node that has lost its storage is in no list. While the copy
//! runs, its name is in a transient attribute.

mod configured;
mod history;
mod lists;
mod score;

use crate::Request;
use crate::context::Context;
use agents::native::Fitness;
use agents::standard::{Call, RunId};
use configured::Services;
use lists::{List, Source};
use policy_core::coordinator::controller::{CibWrite, NodeId};
use policy_core::scheduler::model::base_name;
use score::{MAY_LACK_DATA, has_other_primary, running};
use std::collections::{BTreeMap, BTreeSet};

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
    /// Whether a demotion or stop has begun since the last result.
    is_leaving: bool,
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
    /// The stopped, listed copies without a history. The planner ignores their scores until their probes, whose results
    /// cause no new plan. So their scores rise afterwards, which does.
    unprobed: BTreeSet<String>,
    /// The version of the CIB in which those had no history.
    version: (i64, i64, i64),
    lists: BTreeMap<String, List>,
    services: Services,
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
        self.read(cx);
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
                let name = format!("{}{}", lists::prefix(&cx.config.name), cx.calendar().as_millis());
                let storage = self.storage.insert(name);
                outputs.push(Output::Store(storage.clone()));
            }
            self.unprobed.remove(resource);
            let copy = self.copies.entry(resource.to_owned()).or_default();
            (copy.rank, copy.is_leaving) = (rank, false);
            copy.checked = running(cx, resource).filter(|_| rank == Rank::Primary).map(|it| it.1.to_owned()).collect();
        } else if let Some((call, _)) = self.copies.remove(resource).and_then(|it| it.promotion) {
            outputs.push(Output::Refuse(call.run, "the copy has stopped"));
        }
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
        let Some(copy) = self.copies.get_mut(&call.resource) else { return Some(call) };
        copy.is_leaving |= matches!(&*call.action, "demote" | "stop");
        if call.action != "promote" {
            return Some(call);
        }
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
        // The score of a stopped copy depends on the others, too.
        let scored = self.published.range(format!("{SCORE}{service}")..format!("{SCORE}{service};"));
        let scored = scored.filter_map(|(name, _)| name.strip_prefix(SCORE)).filter(|it| base_name(it) == service);
        self.due.extend(scored.map(str::to_owned));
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
        if !self.unprobed.is_empty() && std::mem::replace(&mut self.version, cx.cib_version()) != self.version {
            self.due.extend(self.unprobed.extract_if(.., |it| history::exists(cx.cib(), &cx.config.name, it)));
        }
        for resource in std::mem::take(&mut self.due) {
            let is_stopped = !self.copies.contains_key(&resource) && self.position(cx, &resource).is_some();
            self.unprobed.remove(&resource);
            if is_stopped && !history::exists(cx.cib(), &cx.config.name, &resource) {
                self.unprobed.insert(resource.clone());
            }
            if !self.services.promotable.contains_key(base_name(&resource))
                && cx.is_dc()
                && self.lists.remove(&resource).is_some()
            {
                outputs.push(Output::Write(0, lists::write(&resource, &[])));
            }
            if self.self_scored.contains(&resource) {
                continue;
            }
            self.restore_list(&resource, &mut outputs);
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
        let before = std::mem::replace(&mut self.services, configured::services(cx.cib(), &cx.config.name));
        self.lists = lists::read(cx.cib(), std::mem::take(&mut self.lists), &before, &self.services);
        for (resource, copy) in &mut self.copies {
            // The actions of a plain service report no ranks.
            let service = base_name(resource);
            if before.plain.contains(service) && self.services.promotable.contains_key(service) {
                (copy.rank, copy.checked) = Default::default();
            }
        }
        let scored = self.published.keys().filter_map(|name| name.strip_prefix(SCORE)).map(str::to_owned);
        self.due.extend(scored.chain(self.copies.keys().cloned()).chain(self.lists.keys().cloned()));
        for (service, List { names, .. }) in &self.lists {
            let numbers = names.iter().filter_map(|name| name.strip_prefix(self.storage.as_deref()?));
            self.due.extend(numbers.filter(|it| it.starts_with(':')).map(|number| format!("{service}{number}")));
        }
    }

    /// Stores a list that the configuration lacks, unless this node is writing a newer one.
    fn restore_list(&self, resource: &str, outputs: &mut Vec<Output>) {
        if let Some(list) = self.list(resource).filter(|it| it.source != Source::Stored)
            && self.copies.get(resource).is_none_or(|it| it.writing.is_none())
        {
            outputs.push(Output::Write(0, lists::write(base_name(resource), &list.names)));
        }
    }

    /// Keeps the list of a primary up to date, and lets a promotion go on when its list is stored.
    fn review_list(&mut self, cx: &Context<'_>, resource: &str, outputs: &mut Vec<Output>) {
        let (Some(me), service) = (self.name(resource), base_name(resource)) else { return };
        let is_eligible = self.score(cx, resource) != Some(MAY_LACK_DATA);
        let Some(copy) = self.copies.get_mut(resource) else { return };
        let configured = self.services.promotable.get(service);
        let refusal = match copy.failures {
            _ if configured.is_none() => Some("the service is no longer promotable"),
            _ if !is_eligible => Some("it has not run beside the last primary"),
            MAX_FAILURES.. => Some("the list of the copies that have data cannot be stored"),
            _ => None,
        };
        if let Some(reason) = refusal
            && let Some((call, _)) = copy.promotion.take()
        {
            outputs.push(Output::Refuse(call.run, reason));
        }
        let Some(configured) = configured.filter(|_| copy.rank == Rank::Primary || copy.promotion.is_some()) else {
            return;
        };
        // Without a monitor, no further check will come, so the last result stands.
        let is_trusted = !configured.is_monitored && copy.rank == Rank::Primary && !copy.is_leaving;
        let last = copy.writing.as_ref().map(|(_, names)| names).or(self.lists.get(service).map(|it| &it.names));
        // Before the first primary, no copy lacks anything.
        let has_data = |name: &String| {
            is_trusted || copy.checked.contains(name) || last.is_none_or(|last| lists::position(last, name).is_some())
        };
        let others = running(cx, resource).map(|(_, name)| name.to_owned()).filter(|it| *it != me && has_data(it));
        let names = Vec::from_iter([me.clone()].into_iter().chain(others));
        // Several primaries or promotions do not compete for the first place.
        let is_current = last.is_some_and(|last| {
            BTreeSet::from_iter(last) == BTreeSet::from_iter(&names)
                && (last.first() == Some(&me) || copy.promotion.is_some() || has_other_primary(cx, resource))
        });
        if !is_current || matches!(copy.promotion, Some((_, false))) {
            self.last_write += 1;
            outputs.push(Output::Write(self.last_write, lists::write(service, &names)));
            copy.writing = Some((self.last_write, names));
            copy.promotion.iter_mut().for_each(|(_, is_sent)| *is_sent = true);
        } else if copy.writing.is_none() {
            outputs.extend(copy.promotion.take().map(|(call, _)| Output::Promote(call)));
        }
    }

    /// Notes that a copy has become a replica, or warns that none can be promoted.
    fn review_rank(&mut self, cx: &Context<'_>, resource: &str, outputs: &mut Vec<Output>) {
        let is_listed = self.position(cx, resource).is_some();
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

    fn publish(&mut self, cx: &Context<'_>, name: String, value: Option<String>) -> Output {
        match &value {
            Some(value) => self.published.insert(name.clone(), value.clone()),
            None => self.published.remove(&name),
        };
        let node = cx.config.name.clone();
        Output::Attribute(Request::Attribute { node, name, value, delay_ms: None, permanent: false })
    }
}
