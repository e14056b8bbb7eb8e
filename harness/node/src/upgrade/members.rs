//! What a node knows of the other nodes' releases.

use super::status::{Release, Status};
use crate::wire::{Introduction, Unread};
use crate::{NodeConfig, NodeError};
use policy_core::coordinator::controller::Formats;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::time::Duration;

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
    /// This node has refused the cluster, and ends at this time at the latest.
    ends_at: Option<Duration>,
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
            ends_at: None,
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

    /// The introduction of this node for this incarnation.
    pub(crate) fn introduction(&self, incarnation: u32) -> Introduction {
        let Formats { oldest, newest, confirmed, .. } = self.formats;
        let (release, features) = (self.release.clone(), self.features.clone());
        Introduction {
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
            quorums: Default::default(),
        }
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
        self.known.insert(from, Known { introduction, is_current: true });
    }

    fn current(&self, id: u32) -> Option<&Introduction> {
        self.known.get(&id).filter(|known| known.is_current).map(|known| &known.introduction)
    }

    /// Whether a member has introduced itself since it joined, with a supported release.
    pub(crate) fn is_introduced(&self, id: u32) -> bool {
        self.current(id).is_some_and(Introduction::is_supported)
    }

    /// The same for all members of a group.
    pub(crate) fn are_introduced(&self, group: &[u32]) -> bool {
        group.iter().all(|&id| self.is_introduced(id))
    }

    /// Whether a member has introduced itself since it joined, with a release before 0.6.0.
    pub(crate) fn is_unsupported(&self, id: u32) -> bool {
        self.current(id).is_some_and(|introduction| !introduction.is_supported())
    }

    /// What to tell the administrator about an unsupported member.
    pub(crate) fn describe_unsupported(&self, id: u32, name: &str) -> String {
        let release = self.current(id).map_or("0.1.0", |introduction| &introduction.release);
        format!("{name} runs Metronome {release}, which this release cannot work with: upgrade it to 0.6.0 first")
    }

    pub(crate) fn leave(&mut self, ends_at: Duration) {
        self.ends_at = Some(ends_at);
    }

    pub(crate) fn ends_at(&self) -> Option<Duration> {
        self.ends_at
    }

    /// Whether this node has refused the cluster, and neither sends nor handles messages any more.
    pub(crate) fn is_leaving(&self) -> bool {
        self.ends_at.is_some()
    }

    fn release_of(&self, id: u32) -> Option<&str> {
        self.known.get(&id).map(|known| known.introduction.release.as_str())
    }

    /// The newest format that a member is known to speak.
    fn newest_of(&self, id: u32) -> u32 {
        if id == self.me { self.formats.newest } else { self.current(id).map_or(1, |introduction| introduction.newest) }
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
        if format <= self.confirmed() {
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

    pub(crate) fn status(&self, names: &BTreeMap<u32, String>, group: &[u32], quorate: bool) -> Status {
        let release = |(&id, name): (&u32, &String)| {
            let present = group.contains(&id);
            let known =
                self.known.get(&id).filter(|known| known.is_current || !present).map(|known| &known.introduction);
            let own = (id == self.me).then(|| self.introduction(0));
            let known = own.as_ref().or(known);
            // An upgrade has to wait for an unsupported member, whichever formats it speaks.
            let supported = known.filter(|known| known.is_supported());
            Release {
                id,
                name: name.clone(),
                present,
                release: known.map(|known| known.release.clone()),
                formats: supported.map_or(1..=1, |known| known.oldest..=known.newest),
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
