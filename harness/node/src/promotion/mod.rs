//! The promotion scores of agents in Rust, and the promotion of those that have none.
//!
//! For such a service, a cluster property lists the copies that have data, and only those get a score. The primary's
//! node maintains the list: it adds the running copies after each successful check of the primary, and removes a
//! copy when that stops or its node leaves. A promotion waits until the list of the new primary is stored.
//! A plain service has a list, too, with the copies that ran last. The coordinator stores what follows from a change of
//! the configuration, such as the list that a renamed service inherits.
//!
//! A primary's list decides a merge as a client's change does. Nodes with new storage must not displace the
//! configuration and the data of an absent member, so the services of the initial configuration get their first
//! primary only when all members have met.
//!
//! A copy is named after the storage of its node, so a node that has lost its storage is in no list. While the copy
//! runs, its name is in a transient attribute.

mod configured;
mod history;
mod lists;
mod plain;
mod score;

use crate::Request;
use crate::context::Context;
use agents::native::Fitness;
use agents::standard::{Call, RunId};
use cib_core::xml::Document;
use configured::Service;
use policy_core::coordinator::controller::{CibWrite, NodeId};
use policy_core::copies::{self, List, Lists, Source};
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
    failures: u8,
    /// The last warning, while it holds.
    warning: Option<String>,
}

/// What the node has to do.
pub(crate) enum Output {
    Attribute(Request),
    /// Its result goes to [`Scores::handle_written`] with this number.
    Write(u64, CibWrite),
    /// The same for a list that is not a primary's. The cluster writes it as its own change, not as a client's.
    Record(u64, CibWrite),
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
    lists: Lists,
    /// What the coordinator has to write so that the configuration has these lists.
    unstored: Vec<CibWrite>,
    definitions: BTreeMap<String, String>,
    promotable: BTreeMap<String, Service>,
    /// The services of the initial configuration, until all members have met.
    initial: BTreeSet<String>,
    /// Whether those five are up to date.
    has_read: bool,
    runs: plain::Runs,
    group: Vec<NodeId>,
    have_all_met: bool,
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
        let is_promotable = self.promotable.contains_key(base_name(resource));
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
            copy.rank = rank;
            copy.checked = running(cx, resource).filter(|_| rank == Rank::Primary).map(|it| it.1.to_owned()).collect();
            if !is_promotable {
                self.runs.seen.insert(resource.to_owned());
            }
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
        // A plain service has no attributes, unless it has a score of its own or has been promotable.
        let has_attributes = [NAME, SCORE].iter().any(|it| self.published.contains_key(&format!("{it}{resource}")));
        if !(is_promotable || has_attributes || matches!(fitness, Fitness::Score(_))) {
            return outputs;
        }
        if before.is_some() || rank.is_some() {
            let name = self.name(resource).filter(|_| is_promotable && rank.is_some());
            outputs.push(self.publish(cx, format!("{NAME}{resource}"), name));
            self.due.insert(resource.to_owned());
        }
        outputs.push(self.publish(cx, format!("{SCORE}{resource}"), score));
        outputs
    }

    /// Returns the call of an agent, unless it is a promotion that has to wait for its list.
    pub(crate) fn admit(&mut self, call: Call) -> Option<Call> {
        let Some(copy) = self.copies.get_mut(&call.resource) else { return Some(call) };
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
        self.runs.handle_written(number, ok);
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
        // The cluster gets its identity when all members first meet, but stores that a moment later.
        let have_all_met = cx.replica.stored_label().is_some_and(|it| it.id.is_some())
            || cx.config.whole_cluster().iter().all(|id| cx.group().contains(id));
        if self.group != cx.group() || self.have_all_met != have_all_met {
            (self.group, self.have_all_met, self.has_read) = (cx.group().to_vec(), have_all_met, false);
        }
        self.read(cx);
        if cx.is_dc() {
            outputs.extend(self.unstored.drain(..).map(|write| Output::Record(0, write)));
        }
        outputs.extend(self.record_runs(cx));
        if !self.unprobed.is_empty() && std::mem::replace(&mut self.version, cx.cib_version()) != self.version {
            self.due.extend(self.unprobed.extract_if(.., |it| history::exists(cx.cib(), &cx.config.name, it)));
        }
        for resource in std::mem::take(&mut self.due) {
            let is_stopped = !self.copies.contains_key(&resource) && self.position(&resource).is_some();
            self.unprobed.remove(&resource);
            if is_stopped && !history::exists(cx.cib(), &cx.config.name, &resource) {
                self.unprobed.insert(resource.clone());
            }
            if self.self_scored.contains(&resource) {
                continue;
            }
            self.confirm_list(&resource, &mut outputs);
            self.review_list(cx, &resource, &mut outputs);
            self.review_rank(cx, &resource, &mut outputs);
            let is_copy = self.copies.contains_key(&resource) && self.promotable.contains_key(base_name(&resource));
            let name = self.name(&resource).filter(|_| is_copy);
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
        let before = std::mem::replace(&mut self.promotable, configured::services(cx.cib(), &cx.config.name));
        self.definitions = copies::definitions(cx.cib());
        // A text that cannot be parsed has never been in use, because a node does not start with it.
        let text = cx.config.initial_cib.as_ref().filter(|_| !self.have_all_met && !self.promotable.is_empty());
        let initial = text.and_then(|it| Document::parse(it).ok());
        self.initial = initial.iter().flat_map(|it| copies::definitions(it).into_keys()).collect();
        self.unstored = lists::read(cx.cib(), &mut self.lists, &self.definitions);
        // Only the list tells whether the copy of a service that was plain or removed has data.
        for (_, copy) in self.copies.iter_mut().filter(|(it, _)| !before.contains_key(base_name(it))) {
            (copy.rank, copy.checked) = Default::default();
        }
        let scored = self.published.keys().filter_map(|name| name.strip_prefix(SCORE)).map(str::to_owned);
        self.due.extend(scored.chain(self.copies.keys().cloned()));
        for (service, List { names, .. }) in self.lists.0.iter().filter(|(it, _)| self.promotable.contains_key(*it)) {
            let numbers = names.iter().filter_map(|name| name.strip_prefix(self.storage.as_deref()?));
            self.due.extend(numbers.map(|number| format!("{service}{number}")));
        }
    }

    /// Makes a list count for stopped copies, too, unless this node is writing a newer one.
    fn confirm_list(&self, resource: &str, outputs: &mut Vec<Output>) {
        if let Some(list) = self.list(resource).filter(|it| it.source != Source::Primary)
            && self.copies.get(resource).is_none_or(|it| it.writing.is_none())
        {
            let list = List { source: Source::Primary, ..list.clone() };
            outputs.push(Output::Record(0, lists::write([(base_name(resource), &list)])));
        }
    }

    /// Keeps the list of a primary up to date, and lets a promotion go on when its list is stored.
    fn review_list(&mut self, cx: &Context<'_>, resource: &str, outputs: &mut Vec<Output>) {
        let (Some(me), service) = (self.name(resource), base_name(resource)) else { return };
        let is_eligible = self.score(cx, resource) != Some(MAY_LACK_DATA);
        let Some(copy) = self.copies.get_mut(resource) else { return };
        let definition = self.definitions.get(service).filter(|_| self.promotable.contains_key(service));
        let refusal = match copy.failures {
            _ if definition.is_none() => Some("the service is no longer promotable"),
            _ if !is_eligible => Some("it has not run beside the last primary"),
            MAX_FAILURES.. => Some("the list of the copies that have data cannot be stored"),
            _ => None,
        };
        if let Some(reason) = refusal
            && let Some((call, _)) = copy.promotion.take()
        {
            outputs.push(Output::Refuse(call.run, reason));
        }
        let Some(definition) = definition.filter(|_| copy.rank == Rank::Primary || copy.promotion.is_some()) else {
            return;
        };
        let last = copy.writing.as_ref().map(|(_, names)| names).or(self.lists.get(service).map(|it| &it.names));
        // Before the first primary, no copy lacks anything.
        let has_data = |name: &String| {
            copy.checked.contains(name) || last.map_or(copy.rank != Rank::Primary, |last| last.contains(name))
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
            let list = List::new(names.clone(), Source::Primary, definition);
            outputs.push(Output::Write(self.last_write, lists::write([(service, &list)])));
            copy.writing = Some((self.last_write, names));
            copy.promotion.iter_mut().for_each(|(_, is_sent)| *is_sent = true);
        } else if copy.writing.is_none() {
            outputs.extend(copy.promotion.take().map(|(call, _)| Output::Promote(call)));
        }
    }

    /// Notes that a copy has become a replica, or warns that none can be promoted.
    fn review_rank(&mut self, cx: &Context<'_>, resource: &str, outputs: &mut Vec<Output>) {
        let is_listed = self.position(resource).is_some();
        let warning = self.warning(cx, resource);
        let Some(copy) = self.copies.get_mut(resource) else { return };
        if copy.rank == Rank::Started && is_listed && has_other_primary(cx, resource) {
            copy.rank = Rank::Replica;
        }
        if std::mem::replace(&mut copy.warning, warning.clone()) != warning {
            outputs.extend(warning.map(Output::Warn));
        }
    }

    /// Why a copy is ruled out, if that will not end by itself.
    fn warning(&self, cx: &Context<'_>, resource: &str) -> Option<String> {
        let (node, service) = (&cx.config.name, base_name(resource));
        let configured = self.promotable.get(service).filter(|_| self.score(cx, resource) == Some(MAY_LACK_DATA))?;
        let reason = if self.awaits_members(resource) {
            "an absent member may have its data. Start all members once. If the service is new, call `forget`"
                .to_owned()
        } else if self.listed(cx, resource).next().is_none() {
            format!(
                "it may lack data. Start a copy that the property {}{service} lists, or give the node with the best \
                 data the permanent attribute {SCORE}{service}=10 until its promotion. If the service is new, call \
                 `forget`",
                copies::PROPERTY
            )
        } else if configured.is_monitored {
            return None;
        } else {
            "nothing shows that it runs beside a live primary; give the promoted role a monitor".to_owned()
        };
        Some(format!("{resource} is not promoted on {node}: {reason}"))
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
