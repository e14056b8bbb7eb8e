//! What a driver needs to add and remove voters by itself. [SV-17.8]

use super::Services;
use super::ledger::{Change, majority};
use super::message::Message;
use super::request::Operation;
use crate::ring::Guarantee;
use crate::wire::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// When a member without a state takes part in a bootstrap.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum BootstrapRule {
    /// With a majority of its configured voters.
    #[default]
    Majority,
    /// With a majority of each of these sets as well, because they may be the voters of a running cluster.
    Majorities(Vec<BTreeSet<NodeId>>),
    /// Never: it joins a cluster that has these voters.
    Join(BTreeSet<NodeId>),
}

#[derive(Default)]
pub(super) struct Scaling {
    rule: BootstrapRule,
    /// The runs that have asked to leave, and the era up to which none of their nodes has returned.
    departed: BTreeMap<NodeId, u64>,
    era: u64,
}

impl Services {
    /// Restricts bootstraps while this member has no state. [`found`](Self::found) overrides the rule.
    pub fn set_bootstrap_rule(&mut self, now: Duration, rule: BootstrapRule) {
        if self.status.is_initialised() || rule == self.scaling.rule {
            return;
        }
        self.enter(now);
        let before = self.initial_voters();
        self.scaling.rule = rule;
        let is_undecided = self.membership.is_synchronised() && !self.view.agreement().is_some_and(|it| it.is_viable());
        if is_undecided && self.membership.contains(self.me) && self.initial_voters() != before {
            self.view.send(&Message::ViewChange, Guarantee::Safe);
        }
    }

    /// The absent members for which [`BootstrapRule::Majorities`] makes a majority wait.
    pub fn awaited_for_bootstrap(&self) -> BTreeSet<NodeId> {
        let BootstrapRule::Majorities(sets) = &self.scaling.rule else { return BTreeSet::new() };
        let is_new = self.status.is_new() && !self.config.existing;
        if !is_new || !majority(&self.config.voters.iter().copied().collect(), self.membership.participants()) {
            return BTreeSet::new();
        }
        sets.iter()
            .filter(|set| !majority(set, self.membership.participants()))
            .flat_map(|set| set - self.membership.participants())
            .collect()
    }

    /// The voters that a member without a state announces. They count only if no member has one, and every release
    /// finds that an empty set has no majority.
    pub(super) fn initial_voters(&self) -> BTreeSet<NodeId> {
        match &self.scaling.rule {
            BootstrapRule::Join(voters) => voters.clone(),
            _ if self.awaited_for_bootstrap().is_empty() => self.config.voters.iter().copied().collect(),
            _ => BTreeSet::new(),
        }
    }

    pub(super) fn joins_existing(&self) -> bool {
        self.config.existing || (!self.status.is_initialised() && matches!(self.scaling.rule, BootstrapRule::Join(_)))
    }

    /// Whether this member stores its state.
    pub fn is_durable(&self) -> bool {
        self.config.durable
    }

    /// Whether this member's state is provisional; `None` if it has none, not even an uncommitted one. [SV-10.6]
    pub fn is_provisional(&self) -> Option<bool> {
        self.status.is_initialised().then_some(self.status.is_provisional())
    }

    /// The members that this one has seen [leave](super::Request::leave), and not return. They may be in the view.
    pub fn departed(&self) -> BTreeSet<NodeId> {
        self.scaling.departed.keys().copied().filter(|_| self.scaling.era == self.replica.ledger.era).collect()
    }

    /// Call this after a change was applied.
    pub(super) fn note_departures(&mut self, change: &Change) {
        let (Scaling { departed, era, .. }, ledger) = (&mut self.scaling, &self.replica.ledger);
        // A snapshot hides who has returned in between.
        if std::mem::replace(era, ledger.era) + u64::from(matches!(change, Change::Activate { .. })) != ledger.era {
            departed.clear();
        }
        match change {
            Change::Activate { members, .. } => departed.retain(|node, run| {
                ledger.voters.contains(node) && !members.iter().any(|it| it.node == *node && it.run != *run)
            }),
            Change::Command(command) if matches!(command.operation, Operation::Leave) => {
                departed.extend(ledger.sessions.get(&command.session).map(|it| (command.session.node, it.run)));
            }
            _ => {}
        }
    }
}
