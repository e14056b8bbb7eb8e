//! What every component may read of its node.

#[cfg(test)]
mod fixture;

#[cfg(test)]
pub(crate) use fixture::Fixture;

use crate::cib::option;
use crate::membership::Membership;
use crate::{NodeConfig, upgrade};
use cib_core::replica::{self, Replica};
use cib_core::rules::{DateTime, is_true};
use cib_core::xml::Document;
use policy_core::coordinator::FEW_MEMBERS;
use policy_core::coordinator::attributes::Attributes;
use policy_core::coordinator::controller::{Controller, NodeId, State};
use policy_core::scheduler::model::Model;
use policy_core::{Options, prepare};
use std::collections::BTreeMap;
use std::time::Duration;

/// The node at the time of an input. A component changes only itself: everything else is one of its outputs.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) now: Duration,
    pub(crate) config: &'a NodeConfig,
    pub(crate) membership: &'a Membership,
    pub(crate) releases: &'a upgrade::Members,
    pub(crate) replica: &'a Replica,
    pub(crate) controller: &'a Controller,
    pub(crate) attributes: &'a Attributes,
    /// The number of changes of the CIB so far.
    pub(crate) cib_changes: u64,
    /// Local time against UTC, in seconds, positive to the east.
    pub(crate) utc_offset: i32,
}

impl<'a> Context<'a> {
    /// The time since 1970.
    pub(crate) fn calendar(&self) -> Duration {
        self.config.epoch + self.now
    }

    pub(crate) fn group(&self) -> &'a [NodeId] {
        self.membership.group()
    }

    pub(crate) fn members(&self) -> &'a [NodeId] {
        self.membership.members()
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.membership.is_quorate()
    }

    /// Whether the node has quorum, or `no-quorum-policy=ignore` lets it act without.
    pub(crate) fn may_act(&self) -> bool {
        self.is_quorate() || self.controller.options().ignores_quorum
    }

    pub(crate) fn names(&self) -> &'a BTreeMap<NodeId, String> {
        self.membership.names()
    }

    pub(crate) fn name_of(&self, id: NodeId) -> String {
        self.membership.name_of(id)
    }

    pub(crate) fn canonical_name(&self, typed: &str) -> String {
        self.membership.canonical_name(self.cib(), typed)
    }

    pub(crate) fn cib(&self) -> &'a Document {
        self.replica.cib().document()
    }

    /// `admin_epoch`, `epoch` and `num_updates`.
    pub(crate) fn cib_version(&self) -> (i64, i64, i64) {
        let [admin, epoch, updates] = self.replica.cib().version().fields();
        (admin.into(), epoch.into(), updates.into())
    }

    /// Whether the local CIB is known to equal that of all members.
    pub(crate) fn cib_is_synchronized(&self) -> bool {
        // Between a change of the ring and the group's new view, the copy still uses the old view.
        !self.membership.is_changing() && self.replica.phase() == replica::Phase::Synchronized
    }

    pub(crate) fn state(&self) -> State {
        self.controller.state()
    }

    pub(crate) fn is_dc(&self) -> bool {
        self.controller.is_dc()
    }

    pub(crate) fn is_beside_pacemaker(&self) -> bool {
        self.replica.is_beside_pacemaker()
    }

    /// Whether this node is in a group that speaks Pacemaker's protocol.
    pub(crate) fn is_in_pacemaker_group(&self) -> bool {
        self.is_beside_pacemaker() && !self.group().is_empty()
    }

    /// Whether a member is known to speak Metronome's protocol, and so announces migrations and stores leases.
    pub(crate) fn speaks_own_protocol(&self, id: NodeId) -> bool {
        !self.is_beside_pacemaker() && self.releases.is_introduced(id)
    }

    /// Whether this node has joined a coordinator, and has the cluster's configuration.
    pub(crate) fn has_coordinator(&self) -> bool {
        self.cib_is_synchronized() && matches!(self.state(), State::NotDc | State::TransitionEngine | State::Idle)
    }

    /// Whether the group is large and all its members are known to read batched and compressed messages.
    pub(crate) fn sends_bulk(&self) -> bool {
        self.group().len() > FEW_MEMBERS && !self.is_beside_pacemaker() && self.releases.are_introduced(self.group())
    }

    pub(crate) fn is_fencing_enabled(&self) -> bool {
        option(self.cib(), &["fencing-enabled", "stonith-enabled"]).is_none_or(|text| is_true(Some(text)))
    }

    /// The present state, as the scheduler reads it.
    pub(crate) fn read_model(&self) -> Option<Model> {
        Model::read(&prepare(self.cib().clone()).ok()?, &self.scheduling()).ok()
    }

    /// The scheduler's options, with the current time.
    pub(crate) fn scheduling(&self) -> Options {
        let clock = i64::try_from(self.calendar().as_secs()).unwrap_or(i64::MAX);
        let utc_offset = self.utc_offset;
        Options { now: Some(DateTime::from_epoch(clock, utc_offset)), utc_offset, clock, ..Options::default() }
    }
}
