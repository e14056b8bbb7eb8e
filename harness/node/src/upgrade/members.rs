//! What a node knows of the other nodes' releases.

use super::status::{Release, Status};
use crate::wire::{Envelope, Introduction, Stamp, Unread};
use crate::{NodeConfig, NodeError};
use policy_core::coordinator::controller::{self, FeatureSet, Formats};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The maximum number of kinds of unreadable messages that are logged for one sender.
const MAX_KINDS: usize = 16;

/// A member that has introduced itself.
#[derive(Clone, Debug)]
struct Known {
    introduction: Introduction,
    /// Whether it has introduced itself since a node last joined. Otherwise it may have come back with another release.
    is_current: bool,
}

/// What follows when a member says that the cluster was confirmed for a newer format. Each has the line to log.
#[derive(Debug)]
pub(crate) enum NewFormat {
    /// This node uses it from now on, and has to store that.
    Adopted(String),
    /// This node cannot read it, and has to stay down.
    Unknown(String),
    /// This node goes on as before.
    Ignored(String),
}

/// The releases of all nodes, from their introductions.
#[derive(Clone, Debug)]
pub(crate) struct Members {
    me: u32,
    release: String,
    features: Vec<String>,
    formats: Formats,
    known: BTreeMap<u32, Known>,
    /// Kinds of unreadable messages that were logged, by sender.
    unread: BTreeMap<u32, BTreeSet<Unread>>,
    /// Nodes that cannot be members and were logged as such, with their incarnation.
    refused: BTreeSet<(u32, u32)>,
    /// The members that run Metronome 0.1.0, which sends no introduction.
    first_release: BTreeSet<u32>,
}

impl Members {
    /// The message formats this node speaks, and the one that its cluster was confirmed for.
    pub(crate) fn of(config: &NodeConfig, confirmed: u32) -> Result<Self, NodeError> {
        if config.emulates_pacemaker() {
            return Ok(Members::new(config.id, &config.release, &[], &(1..=1), 1));
        }
        let newest = *config.formats.end();
        if confirmed > newest {
            return Err(NodeError::TooOld { confirmed, newest });
        }
        Ok(Members::new(config.id, &config.release, &config.features, &config.formats, confirmed))
    }

    pub(crate) fn new(
        me: u32,
        release: &str,
        features: &[String],
        formats: &RangeInclusive<u32>,
        confirmed: u32,
    ) -> Self {
        Members {
            me,
            release: release.to_owned(),
            features: features.to_vec(),
            formats: Formats::new(*formats.start(), *formats.end()).confirmed(confirmed),
            known: BTreeMap::new(),
            unread: BTreeMap::new(),
            refused: BTreeSet::new(),
            first_release: BTreeSet::new(),
        }
    }

    pub(crate) fn formats(&self) -> Formats {
        self.formats
    }

    pub(crate) fn confirmed(&self) -> u32 {
        self.formats.confirmed
    }

    pub(super) fn confirm(&mut self, format: u32) {
        debug_assert!(format > self.formats.confirmed && format <= self.formats.newest);
        self.formats = self.formats.confirmed(format);
    }

    /// Whether this node knows a format beyond 1. One that does not sends no introductions, like Metronome 0.1.0.
    pub(crate) fn supports_negotiation(&self) -> bool {
        self.formats.newest > 1
    }

    /// The introduction of this node for this incarnation.
    pub(crate) fn introduction(&self, incarnation: u32) -> Option<Introduction> {
        let Formats { oldest, newest, confirmed, .. } = self.formats;
        let (release, features) = (self.release.clone(), self.features.clone());
        self.supports_negotiation().then_some(Introduction {
            incarnation,
            release,
            oldest,
            newest,
            confirmed,
            features,
            reads_bulk: true,
            concurrent_transitions: true,
            ownership: true,
            inventory: true,
        })
    }

    /// These nodes have joined the group, perhaps with another release than before.
    pub(crate) fn joined(&mut self, joined: &[u32]) {
        for id in joined {
            if let Some(known) = self.known.get_mut(id) {
                known.is_current = false;
            }
        }
    }

    pub(crate) fn introduced(&mut self, from: u32, introduction: Introduction) {
        if self.supports_negotiation() {
            self.known.insert(from, Known { introduction, is_current: true });
        }
    }

    /// Whether this incarnation of a node has introduced itself.
    fn knows(&self, id: u32, incarnation: u32) -> bool {
        id == self.me || self.known.get(&id).is_some_and(|known| known.introduction.incarnation == incarnation)
    }

    fn release_of(&self, id: u32) -> Option<&str> {
        self.known.get(&id).map(|known| known.introduction.release.as_str())
    }

    /// The newest format that a member is known to speak.
    fn newest_of(&self, id: u32) -> u32 {
        let known = self.known.get(&id).filter(|known| known.is_current);
        if id == self.me { self.formats.newest } else { known.map_or(1, |known| known.introduction.newest) }
    }

    /// Whether all members of the group are known to [read bulk](Introduction::reads_bulk).
    pub(crate) fn read_bulk(&self, group: &[u32]) -> bool {
        group.iter().all(|id| self.known.get(id).is_some_and(|known| known.is_current && known.introduction.reads_bulk))
    }

    /// Whether all members of the group are known to support concurrent transitions.
    pub(crate) fn support_concurrent_transitions(&self, group: &[u32]) -> bool {
        let supports = |known: &Known| known.is_current && known.introduction.concurrent_transitions;
        group.iter().all(|id| self.known.get(id).is_some_and(supports))
    }

    pub(crate) fn first_release(&self) -> &BTreeSet<u32> {
        &self.first_release
    }

    /// Recognises a member of the first release by its part in a join. Returns whether that is news.
    pub(crate) fn note_join(&mut self, from: u32, message: &controller::Message) -> bool {
        join_feature_set(message).is_some_and(|it| it.format() == 1) && self.first_release.insert(from)
    }

    /// Another member has recognised these.
    pub(crate) fn note_first_release(&mut self, ids: BTreeSet<u32>) {
        self.first_release.extend(ids);
    }

    /// A member that has not `stayed` in the group may come back with another release.
    pub(crate) fn forget_first_release(&mut self, stayed: &BTreeSet<u32>) {
        self.first_release.retain(|id| stayed.contains(id));
    }

    /// Whether a member keeps an ownership record; `None` until its release is known.
    pub(crate) fn has_ownership_record(&self, id: u32) -> Option<bool> {
        let introduced = self.known.get(&id).filter(|known| known.is_current).map(|known| known.introduction.ownership);
        introduced.or(self.first_release.contains(&id).then_some(false))
    }

    /// The same for [`Introduction::inventory`].
    pub(crate) fn has_inventory(&self, id: u32) -> Option<bool> {
        if !self.supports_negotiation() || self.first_release.contains(&id) {
            return Some(false);
        }
        self.known.get(&id).filter(|known| known.is_current).map(|known| known.introduction.inventory)
    }

    /// The newest format that all members of the group speak.
    pub(crate) fn newest_common(&self, group: &[u32]) -> u32 {
        group.iter().map(|&id| self.newest_of(id)).fold(self.formats.newest, u32::min)
    }

    /// The format of messages to the group: the confirmed one, unless a member does not speak it.
    pub(crate) fn in_use(&self, group: &[u32]) -> u32 {
        // Start from the confirmed format, not the newest common one: until then any node may be downgraded.
        group.iter().map(|&id| self.newest_of(id)).fold(self.formats.confirmed, u32::min)
    }

    /// Whether to act on a message. A member that does not speak the confirmed format can still ask to join, so that it
    /// can be refused, but its operation, shutdown and fencing requests are ignored.
    pub(crate) fn accepts(&self, from: u32, stamp: Stamp, envelope: &Envelope) -> bool {
        use controller::Message::{DoShutdown, Invoke};
        let orders = matches!(envelope, Envelope::Fencer(..) | Envelope::Controller(_, Invoke { .. } | DoShutdown));
        // The incarnation must match: an introduction from before a restart says nothing about the release that runs
        // now.
        !orders || !self.supports_negotiation() || self.confirmed() == 1 || self.knows(from, stamp.incarnation)
    }

    /// Why the sender of a join message cannot be a member, once for each of its incarnations.
    pub(crate) fn report_mismatch(&mut self, from: u32, stamp: Stamp, envelope: &Envelope) -> Option<String> {
        let Envelope::Controller(_, message) = envelope else { return None };
        let mismatch = self.formats.misfit(join_feature_set(message).filter(|_| self.supports_negotiation())?)?;
        self.is_first_refusal(from, stamp.incarnation).then(|| mismatch.to_string())
    }

    /// The line to log about an unreadable message, once for each sender and kind.
    pub(crate) fn report_unreadable(&mut self, from: u32, name: &str, unread: &Unread) -> Option<String> {
        self.is_first_unreadable(from, unread).then(|| {
            let release = self.release_of(from).map_or(String::new(), |release| format!(" (release {release})"));
            format!("{name}{release} sent a message {unread}. It was ignored")
        })
    }

    /// The member `by` says that the cluster was confirmed for a format.
    pub(crate) fn learn_format(&mut self, format: u32, by: &str, pacemaker_runs: bool) -> Option<NewFormat> {
        // The confirmed format only grows. A node that missed the confirmation still announces the old one.
        if format <= self.confirmed() || !self.supports_negotiation() {
            return None;
        }
        let newest = self.formats.newest;
        // A node that cannot read the cluster's messages would act on a stale CIB.
        if format > newest {
            return Some(NewFormat::Unknown(format!(
                "The cluster was upgraded to message format {format}, as {by} says, and this release speaks {newest} \
                 at most. This node ends and stays down: install the release of the other nodes here, then start it \
                 again"
            )));
        }
        // Switching now would leave two clusters on one ring, both with quorum.
        if pacemaker_runs {
            let text =
                "has confirmed the upgrade, but Pacemaker runs in this cluster: it goes on in Pacemaker's protocol";
            return Some(NewFormat::Ignored(format!("{by} {text}")));
        }
        self.confirm(format);
        Some(NewFormat::Adopted(format!(
            "{by} has confirmed the upgrade: members now use message format {format}, and releases that do not support \
             it cannot join any more"
        )))
    }

    /// Whether this is the sender's first unreadable message of this kind, which is logged.
    fn is_first_unreadable(&mut self, from: u32, unread: &Unread) -> bool {
        let logged = self.unread.entry(from).or_default();
        self.formats.newest > 1 && logged.len() < MAX_KINDS && logged.insert(unread.clone())
    }

    /// Whether this is the first refusal of this incarnation, which is logged.
    fn is_first_refusal(&mut self, from: u32, incarnation: u32) -> bool {
        self.refused.retain(|&(id, before)| id != from || before == incarnation);
        self.refused.insert((from, incarnation))
    }

    pub(crate) fn status(&self, names: &BTreeMap<u32, String>, group: &[u32], quorate: bool) -> Status {
        let release = |(&id, name): (&u32, &String)| {
            let present = group.contains(&id);
            let known =
                self.known.get(&id).filter(|known| known.is_current || !present).map(|known| &known.introduction);
            let own = self.introduction(0).filter(|_| id == self.me);
            let known = own.as_ref().or(known);
            Release {
                id,
                name: name.clone(),
                present,
                release: known.map(|known| known.release.clone()),
                formats: known.map_or(1..=1, |known| known.oldest..=known.newest),
                features: known.map_or_else(Vec::new, |known| known.features.clone()),
            }
        };
        Status {
            confirmed: self.formats.confirmed,
            in_use: self.in_use(group),
            newest: self.formats.newest,
            quorate,
            nodes: names.iter().map(release).collect(),
        }
    }
}

fn join_feature_set(message: &controller::Message) -> Option<&FeatureSet> {
    use controller::Message::{JoinOffer, JoinRequest};
    if let JoinOffer { feature_set, .. } | JoinRequest { feature_set, .. } = message { Some(feature_set) } else { None }
}
