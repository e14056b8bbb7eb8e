//! What a node knows of the other nodes' releases.

use super::super::wire::Unread;
use super::status::{Release, Status};
use policy_core::coordinator::controller::Formats;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

/// The most kinds of unreadable messages that are logged for one sender.
const MOST_KINDS: usize = 16;

/// The sender's release. Every member sends it to the group whenever a node joins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Introduction {
    /// The start of the sender that this holds for.
    pub(crate) life: u32,
    /// The sender's release.
    pub(crate) release: String,
    /// The oldest format that it speaks.
    pub(crate) oldest: u32,
    /// The newest format that it speaks.
    pub(crate) newest: u32,
    /// The format that the cluster was confirmed for, as far as the sender knows.
    pub(crate) confirmed: u32,
    /// Features of the program that embeds the engine on the sender.
    pub(crate) features: Vec<String>,
    /// Whether it reads what large clusters send: several orders in one message, probes that are sent ahead, and packed
    /// messages. This is the second field of the body.
    #[serde(skip)]
    pub(crate) reads_bulk: bool,
}

/// An administrator has confirmed the upgrade: the cluster gives up older formats.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Confirmation {
    /// The format that is confirmed.
    pub(crate) format: u32,
    /// Nodes that are gone for good and need not be upgraded.
    pub(crate) without: Vec<String>,
}

/// A member that has introduced itself.
#[derive(Clone, Debug)]
struct Known {
    introduction: Introduction,
    /// Whether it has introduced itself since a node last joined. Otherwise it may have come back with another release.
    lately: bool,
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
    /// Nodes that cannot be members and were logged as such, with their start.
    refused: BTreeSet<(u32, u32)>,
}

impl Members {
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

    /// Whether this node knows a format beyond 1. One that does not sends no introductions, like the first release.
    pub(super) fn speaks_newer(&self) -> bool {
        self.formats.newest > 1
    }

    /// The introduction of this node for this start.
    pub(super) fn introduction(&self, life: u32) -> Option<Introduction> {
        let Formats { oldest, newest, confirmed, .. } = self.formats;
        let (release, features) = (self.release.clone(), self.features.clone());
        self.speaks_newer().then_some(Introduction {
            life,
            release,
            oldest,
            newest,
            confirmed,
            features,
            reads_bulk: true,
        })
    }

    /// These nodes have joined the group, perhaps with another release than before.
    pub(super) fn joined(&mut self, joined: &[u32]) {
        for id in joined {
            if let Some(known) = self.known.get_mut(id) {
                known.lately = false;
            }
        }
    }

    pub(super) fn introduced(&mut self, from: u32, introduction: Introduction) {
        if self.speaks_newer() {
            self.known.insert(from, Known { introduction, lately: true });
        }
    }

    /// Whether a node has introduced itself since that start.
    pub(super) fn knows(&self, id: u32, life: u32) -> bool {
        id == self.me || self.known.get(&id).is_some_and(|known| known.introduction.life == life)
    }

    pub(super) fn release_of(&self, id: u32) -> Option<&str> {
        self.known.get(&id).map(|known| known.introduction.release.as_str())
    }

    /// The newest format that a member is known to speak.
    fn newest_of(&self, id: u32) -> u32 {
        let known = self.known.get(&id).filter(|known| known.lately);
        if id == self.me { self.formats.newest } else { known.map_or(1, |known| known.introduction.newest) }
    }

    /// Whether all members of the group are known to [read bulk](Introduction::reads_bulk).
    pub(crate) fn read_bulk(&self, group: &[u32]) -> bool {
        group.iter().all(|id| self.known.get(id).is_some_and(|known| known.lately && known.introduction.reads_bulk))
    }

    /// The newest format that all members of the group speak.
    pub(crate) fn newest_common(&self, group: &[u32]) -> u32 {
        group.iter().map(|&id| self.newest_of(id)).fold(self.formats.newest, u32::min)
    }

    /// The format of messages to the group: the confirmed one, unless a member does not speak it.
    pub(crate) fn in_use(&self, group: &[u32]) -> u32 {
        group.iter().map(|&id| self.newest_of(id)).fold(self.formats.confirmed, u32::min)
    }

    /// Whether this kind of unreadable message from this sender is to be logged, because it was not before.
    pub(super) fn is_news(&mut self, from: u32, unread: &Unread) -> bool {
        let told = self.unread.entry(from).or_default();
        self.formats.newest > 1 && told.len() < MOST_KINDS && told.insert(unread.clone())
    }

    /// Whether it is to be logged that this node cannot be a member, because it was not since its last start.
    pub(super) fn is_news_of(&mut self, from: u32, life: u32) -> bool {
        self.refused.retain(|&(id, before)| id != from || before == life);
        self.refused.insert((from, life))
    }

    pub(super) fn status(&self, names: &BTreeMap<u32, String>, group: &[u32], quorate: bool) -> Status {
        let release = |(&id, name): (&u32, &String)| {
            let present = group.contains(&id);
            let known = self.known.get(&id).filter(|known| known.lately || !present).map(|known| &known.introduction);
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
