//! What a node knows of the other nodes' releases.

use super::status::{Release, Status};
use crate::wire::{Introduction, Unread};
use crate::{NodeConfig, NodeError};
use policy_core::coordinator::controller::Formats;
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
        }
    }

    pub(super) fn formats(&self) -> Formats {
        self.formats
    }

    pub(crate) fn confirmed(&self) -> u32 {
        self.formats.confirmed
    }

    pub(super) fn confirm(&mut self, format: u32) {
        self.formats = self.formats.confirmed(format);
    }

    /// Whether this node knows a format beyond 1. One that does not sends no introductions, like Metronome 0.1.0.
    pub(crate) fn supports_negotiation(&self) -> bool {
        self.formats.newest > 1
    }

    /// The introduction of this node for this incarnation.
    pub(super) fn introduction(&self, incarnation: u32) -> Option<Introduction> {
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
    pub(super) fn joined(&mut self, joined: &[u32]) {
        for id in joined {
            if let Some(known) = self.known.get_mut(id) {
                known.is_current = false;
            }
        }
    }

    pub(super) fn introduced(&mut self, from: u32, introduction: Introduction) {
        if self.supports_negotiation() {
            self.known.insert(from, Known { introduction, is_current: true });
        }
    }

    /// Whether this incarnation of a node has introduced itself.
    pub(super) fn knows(&self, id: u32, incarnation: u32) -> bool {
        id == self.me || self.known.get(&id).is_some_and(|known| known.introduction.incarnation == incarnation)
    }

    pub(super) fn release_of(&self, id: u32) -> Option<&str> {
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

    /// Whether a member keeps an ownership record; `None` until it has introduced itself.
    pub(crate) fn has_ownership_record(&self, id: u32) -> Option<bool> {
        self.known.get(&id).filter(|known| known.is_current).map(|known| known.introduction.ownership)
    }

    /// The same for [`Introduction::inventory`].
    pub(crate) fn has_inventory(&self, id: u32) -> Option<bool> {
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

    /// Whether this is the sender's first unreadable message of this kind, which is logged.
    pub(super) fn is_first_unreadable(&mut self, from: u32, unread: &Unread) -> bool {
        let logged = self.unread.entry(from).or_default();
        self.formats.newest > 1 && logged.len() < MAX_KINDS && logged.insert(unread.clone())
    }

    /// Whether this is the first refusal of this incarnation, which is logged.
    pub(super) fn is_first_refusal(&mut self, from: u32, incarnation: u32) -> bool {
        self.refused.retain(|&(id, before)| id != from || before == incarnation);
        self.refused.insert((from, incarnation))
    }

    pub(super) fn status(&self, names: &BTreeMap<u32, String>, group: &[u32], quorate: bool) -> Status {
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
