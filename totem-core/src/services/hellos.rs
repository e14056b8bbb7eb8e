//! What the exchange of `Hello`s carries from one view into the next.

use super::membership::Membership;
use super::message::Hello;
use super::replica::History;
use super::screening::Details;
use super::{Config, Limits, Recovery};
use crate::wire::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// Consecutive failed transfers after which a member stops retrying.
const FAILURES: u32 = 2;

#[derive(Default)]
pub(super) struct HelloState {
    /// That of this member's last `Hello`. The first is 1, because pieces with the serial 0 are extensions.
    serial: u64,
    /// This run has taken part in a primary view.
    is_continuous: bool,
    /// An administrator has asked for a bootstrap, and no view was activated since.
    forces_bootstrap: bool,
    /// Transfers to this member that have failed since the last good one.
    failures: u32,
    /// What each member has said before its `Hello` with this serial. The view may end between the two.
    details: BTreeMap<NodeId, (u64, Details)>,
}

impl HelloState {
    /// This member's next `Hello`, with the voters, limits and history that its replica counts for.
    pub(super) fn next_hello(
        &mut self,
        config: &Config,
        membership: &Membership,
        incarnation: u64,
        (voters, limits, history): (BTreeSet<NodeId>, Limits, Option<History>),
    ) -> Hello {
        debug_assert!(membership.is_synchronised(), "the participants may be those of an earlier ring");
        self.serial += 1;
        Hello {
            ring: membership.ring(),
            members: membership.participants().clone(),
            serial: self.serial,
            incarnation,
            timing: config.timing,
            limits,
            voters,
            history,
            continuous: self.is_continuous,
            remember: config.recovery == Recovery::Remember,
            force_bootstrap: self.forces_bootstrap,
            failures: self.failures,
        }
    }

    pub(super) fn note_details(&mut self, from: NodeId, serial: u64, details: Details) {
        self.details.insert(from, (serial, details));
    }

    /// The details that came before this `Hello`; `None` from a member that is [refused](super::releases).
    pub(super) fn take_details(&mut self, from: NodeId, hello: &Hello) -> Option<Details> {
        self.details.remove(&from).filter(|(serial, _)| *serial == hello.serial).map(|(_, details)| details)
    }

    pub(super) fn force_bootstrap(&mut self) {
        self.forces_bootstrap = true;
    }

    /// An administrator's decision holds for one activation: a later minority must not bootstrap by it.
    pub(super) fn note_activation(&mut self) {
        self.forces_bootstrap = false;
    }

    /// This member has the state of a primary view.
    pub(super) fn note_participation(&mut self) {
        self.is_continuous = true;
    }

    /// This member may have forgotten views in which it took part.
    pub(super) fn note_rollback(&mut self) {
        self.is_continuous = false;
    }

    pub(super) fn note_transfer(&mut self) {
        self.failures = 0;
    }

    /// Returns whether to try again.
    pub(super) fn note_failed_transfer(&mut self) -> bool {
        self.failures += 1;
        self.failures < FAILURES
    }
}
