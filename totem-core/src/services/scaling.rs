//! What a driver needs to add and remove voters by itself. [SV-17.8]

use super::ledger::Change;
use super::message::Message;
use super::request::Operation;
use super::{Config, Services};
use crate::ring::Guarantee;
use crate::wire::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// When a member without a state takes part in a bootstrap. [SV-10.6]
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum BootstrapRule {
    /// When all its configured voters are present: an absent one may be running the cluster already.
    #[default]
    AllVoters,
    /// With a majority of them, as in release 0.6.0. **New members can then start a second cluster** beside one that
    /// they do not reach, with its own holders of locks.
    Majority,
    /// Never: it joins a cluster that has these voters.
    Join(BTreeSet<NodeId>),
}

#[derive(Default)]
pub(super) struct Scaling {
    /// The runs that have asked to leave, and the era up to which none of their nodes has returned.
    departed: BTreeMap<NodeId, u64>,
    era: u64,
}

impl Services {
    /// Changes [`Config::bootstrap`](super::Config::bootstrap) while this member has no state.
    pub fn set_bootstrap_rule(&mut self, now: Duration, rule: BootstrapRule) {
        if !self.status.is_initialised() && rule != self.config.bootstrap {
            self.change_bootstrap(now, |config| config.bootstrap = rule);
        }
    }

    /// Changes the settings for a bootstrap, and has a view that waits decide again.
    pub(super) fn change_bootstrap(&mut self, now: Duration, change: impl FnOnce(&mut Config)) {
        self.enter(now);
        let before = (self.initial_voters(), self.refuses_bootstrap());
        change(&mut self.config);
        let is_undecided = self.membership.is_synchronised() && !self.view.agreement().is_some_and(|it| it.is_viable());
        let has_changed = (self.initial_voters(), self.refuses_bootstrap()) != before;
        if is_undecided && self.membership.contains(self.me) && has_changed {
            self.view.send(&Message::ViewChange, Guarantee::Safe);
        }
    }

    /// The absent voters for which [`BootstrapRule::AllVoters`] makes this member wait, if it has no state.
    pub fn awaited_for_bootstrap(&self) -> BTreeSet<NodeId> {
        let waits = self.config.bootstrap == BootstrapRule::AllVoters && self.status.is_new();
        self.config.voters.iter().copied().filter(|node| waits && !self.membership.contains(*node)).collect()
    }

    /// The voters that a member without a state announces. They count only if no member has one.
    pub(super) fn initial_voters(&self) -> BTreeSet<NodeId> {
        match &self.config.bootstrap {
            BootstrapRule::Join(voters) => voters.clone(),
            _ => self.config.voters.iter().copied().collect(),
        }
    }

    /// Whether this member tells the view that the cluster exists. Members of release 0.6.0 obey that too, so all
    /// decide alike. It has no effect beside a member with a state. [SV-19] rule 6
    pub(super) fn refuses_bootstrap(&self) -> bool {
        let joins = !self.status.is_initialised() && matches!(self.config.bootstrap, BootstrapRule::Join(_));
        self.config.existing || joins || !self.awaited_for_bootstrap().is_empty()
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
            Change::Activate { members, .. } => departed.retain(|node, incarnation| {
                ledger.voters.contains(node)
                    && !members.iter().any(|it| it.node == *node && it.incarnation != *incarnation)
            }),
            Change::Command(command) if matches!(command.operation, Operation::Leave) => {
                departed.extend(ledger.sessions.get(&command.session).map(|it| (command.session.node, it.incarnation)));
            }
            _ => {}
        }
    }
}
