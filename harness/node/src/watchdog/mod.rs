//! Watchdog fencing [CT-9.8].
//!
//! With `stonith-watchdog-timeout`, a lost node counts as reset by its own watchdog after that time. That is true only
//! of nodes that feed a watchdog, know of the setting, and stop feeding when they have lost their cluster. So each such
//! node [promises] it, and only nodes that have promised are assumed to be reset.

mod promises;
mod reliance;

use crate::context::Context;
use crate::inventory::Inventory;
use crate::outbox::Outbox;
use crate::wire;
use harness_ownership::watchdogs::{Promises, Watchdogs};
use policy_core::coordinator::controller::{CibWrite, NodeId};
use promises::Unmanaged;
pub(crate) use reliance::{check_for_remote, is_relied_on};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::ring::Notice;

/// This node's watchdog, and what the cluster may assume of the others'.
#[derive(Clone, Debug)]
pub(crate) struct Watchdog {
    promises: Watchdogs,
    /// When the current membership change began.
    forming_since: Option<Duration>,
    /// That has taken so long that the others may have formed one without this node.
    quorum_expired: bool,
    /// In the last membership change, a member has gone without saying so.
    lost_member: bool,
    /// This node has lost its quorum that way, or its last process has died: the others may count it as reset.
    is_lost: bool,
    /// The seconds that it can promise under the present configuration.
    offer: Option<u64>,
    departures: Departures,
    /// What was reported last, so as not to repeat it.
    refusal: Option<String>,
    /// What the quorum device has learnt of its arbiter.
    arbiter_has_leases: Option<bool>,
    /// The promise that is being written, and the epoch then. A write may be lost, so it is repeated in the next epoch.
    promise: Option<(i64, Option<String>)>,
    /// The absent nodes whose withdrawals a confirmation has ended, until the CIB shows that. Each has the epoch of the
    /// last attempt to write it.
    confirmed: BTreeMap<u32, Option<i64>>,
    /// The nodes that have promised to be reset within the configured wait.
    promised: BTreeSet<String>,
    /// Those of them that the current node list lacks.
    unlisted: BTreeSet<String>,
    /// The nodes that have been in this process's node list.
    listed: BTreeSet<u32>,
    outbox: Outbox<Output>,
}

/// The members that are about to leave.
#[derive(Clone, Debug, Default)]
struct Departures {
    announced: BTreeSet<NodeId>,
    /// Those of them that wait for this node.
    unanswered: BTreeSet<NodeId>,
    /// The members for which this node waits, including itself.
    awaited: BTreeSet<NodeId>,
    /// How many votes of members make a quorum.
    needed_votes: u32,
    /// The members that run only their ring. Their votes do not count.
    waiting: BTreeSet<NodeId>,
    /// As of this number of changes of the CIB.
    unmanaged: Option<(u64, Unmanaged)>,
    /// While a departure waits for this node's withdrawal: when it gives that up.
    deadline: Option<Duration>,
    /// A fencing of this node has failed while it shuts down. The coordinator does not let it go.
    is_fencing_target: bool,
}

/// What runs on this machine, and how far its node has come in ending that.
#[derive(Clone, Copy)]
pub(crate) struct Local<'a> {
    pub(crate) inventory: &'a Inventory,
    /// Nothing can be active.
    pub(crate) is_idle: bool,
    pub(crate) is_shutting_down: bool,
    /// The cluster will stop nothing more here.
    pub(crate) is_leaving: bool,
    pub(crate) forced_stop: StopProgress,
}

/// How far [`Output::BeginForcedStop`] has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopProgress {
    NotNeeded,
    Running,
    Ended,
}

#[derive(Clone, Debug)]
pub(crate) enum Output {
    Send(wire::watchdogs::Message),
    /// The promises have changed. Call [`Watchdog::handle_stored`] when they are durable.
    Store(Promises),
    /// Copy a promise to the CIB.
    Write(CibWrite),
    /// Why no watchdog counts as fencing, if that is so.
    Ineffective(Option<String>),
    /// For the fencer: the nodes that count as reset when they are lost.
    Nodes(BTreeSet<String>),
    /// For the fencer: after what time they do.
    Wait(Option<Duration>),
    /// For the fencer: that time begins anew.
    RestartWaits,
    /// This node has to leave the cluster.
    Shutdown,
    /// Stop all resources without the coordinator.
    BeginForcedStop,
    /// The departures that needed that are answered.
    ForgetForcedStop,
}

impl Watchdog {
    pub(crate) fn new(id: NodeId, stored: Promises) -> Self {
        Watchdog {
            promises: Watchdogs::new(id, stored),
            forming_since: None,
            quorum_expired: false,
            lost_member: false,
            is_lost: false,
            offer: None,
            departures: Departures::default(),
            refusal: None,
            arbiter_has_leases: None,
            promise: None,
            confirmed: BTreeMap::new(),
            promised: BTreeSet::new(),
            unlisted: BTreeSet::new(),
            listed: BTreeSet::new(),
            outbox: Outbox::default(),
        }
    }

    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.departures.deadline
    }

    /// Takes over from an earlier process, which may have died while it was bound by a promise.
    pub(crate) fn inherit(&mut self, was_bound: bool, has_resources: bool) {
        self.promises.inherit(was_bound, has_resources);
        self.is_lost |= was_bound;
    }

    pub(crate) fn handle_stored(&mut self, promises: Promises) {
        self.promises.handle_stored(promises);
    }

    pub(crate) fn handle_notice(&mut self, notice: &Notice) {
        match notice {
            Notice::Membership { .. } => self.lost_member = false,
            Notice::NoLeaveMessage(_) => self.lost_member = true,
            _ => {}
        }
    }

    /// Quorum was gained or lost.
    pub(crate) fn handle_quorum_change(&mut self, cx: &Context<'_>) {
        self.is_lost = !cx.is_quorate() && self.lost_member;
        self.review(cx);
    }

    /// A quorum device has cast its first vote, or has met another kind of arbiter.
    pub(crate) fn handle_arbiter(&mut self, cx: &Context<'_>, has_leases: bool) {
        self.arbiter_has_leases = Some(has_leases);
        self.review(cx);
        if !has_leases {
            // Between two connections such an arbiter may have given the vote to a lost node, while this one kept its
            // quorum. So the time that has been waited for that node's watchdog proves nothing.
            self.outbox.push(Output::RestartWaits);
        }
    }

    pub(crate) fn handle_ring_state(&mut self, cx: &Context<'_>, settled: bool) {
        // Keep the earliest time: a ring that fails to form repeatedly must not renew the quorum lease.
        self.forming_since = (!settled).then(|| self.forming_since.unwrap_or(cx.now));
        let has_expired = |(since, timeout)| cx.now >= since + reliance::quorum_lease(cx, timeout);
        self.quorum_expired = self.forming_since.zip(cx.config.watchdog).is_some_and(has_expired);
    }

    pub(crate) fn set_needed_votes(&mut self, votes: u32) {
        self.departures.needed_votes = votes;
    }

    /// These members run only their ring.
    pub(crate) fn set_waiting(&mut self, members: BTreeSet<NodeId>) {
        self.departures.waiting = members;
    }

    /// Members that speak Pacemaker's protocol declare nothing, so their earlier declarations no longer count.
    pub(crate) fn note_pacemaker_peers(&mut self, cx: &Context<'_>) {
        for &id in cx.group().iter().filter(|&&id| cx.is_beside_pacemaker() && id != cx.config.id) {
            self.promises.note_pacemaker(id);
        }
    }

    /// Whether the others may count this machine as reset when it is lost.
    pub(crate) fn is_bound(&self) -> bool {
        self.promises.is_bound()
    }

    /// Whether a node has withdrawn in a message, whatever the CIB says.
    pub(crate) fn has_declared_withdrawal(&self, id: NodeId) -> bool {
        self.promises.has_withdrawn(id)
    }

    /// Whether the departure of this node still waits for a member.
    pub(crate) fn awaits_members(&self) -> bool {
        !self.departures.awaited.is_empty()
    }

    /// Whether to feed the watchdog: see [`may_go_on`](crate::Services::may_go_on).
    pub(crate) fn may_feed(&self, quorate: bool, is_idle: bool, is_leaving: bool) -> bool {
        debug_assert!(!self.quorum_expired || self.forming_since.is_some(), "a settled ring renews the lease");
        let starts_nothing = (!quorate || is_leaving) && !self.is_lost;
        (quorate && !self.quorum_expired) || self.promises.may_leave(starts_nothing && is_idle)
    }
}

#[cfg(test)]
mod tests {
    use super::{Output, Watchdog};
    use crate::context::Fixture;

    #[test]
    fn only_a_new_connection_to_an_arbiter_without_leases_restarts_the_wait() {
        for has_leases in [true, false] {
            let mut watchdog = Watchdog::new(1, Default::default());
            watchdog.handle_arbiter(&Fixture::new(2, "").at(0), has_leases);
            assert_eq!(matches!(watchdog.outbox().take().last(), Some(Output::RestartWaits)), !has_leases);
        }
    }
}
