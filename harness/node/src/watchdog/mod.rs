//! Watchdog fencing [CT-9.8].
//!
//! With `stonith-watchdog-timeout`, a lost node counts as reset by its own watchdog once its [lease] has ended. That is
//! true only of nodes that have declared one, so [only they count](reliance). A node that leaves resources running
//! needs an unlimited lease [first](departures). [`harness_ownership::leases`] has the rules that are model-checked.

mod departures;
mod lease;
mod reliance;

use crate::context::Context;
use crate::inventory::Inventory;
use crate::outbox::Outbox;
use crate::wire;
use agents::fencer::OperationId;
use departures::Unmanaged;
use harness_ownership::leases::{Declarations, Stored, Waits};
use lease::Lease;
use policy_core::coordinator::controller::{CibWrite, NodeId};
use reliance::Wait;
pub(crate) use reliance::{check_for_remote, is_relied_on};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::ring::Notice;

/// This node's watchdog, and what the cluster may assume of the others'.
#[derive(Clone, Debug)]
pub(crate) struct Watchdog {
    declarations: Declarations,
    lease: Lease,
    waits: Waits,
    /// `stonith-watchdog-timeout` is set.
    is_relied_on: bool,
    /// No other partition can have quorum together with this one, or only for a known time.
    is_quorum_exclusive: bool,
    /// Whether its own watchdog may count under the present configuration.
    can_count: bool,
    departures: Departures,
    /// What was reported last, so as not to repeat it.
    refusal: Option<String>,
    /// What the quorum device has learnt of its arbiter.
    arbiter_has_leases: Option<bool>,
    /// The ring that has got its vote directly from an earlier ring of this node.
    ring_with_kept_vote: Option<u64>,
    /// The attribute that is being written, and the epoch then. A write may be lost, so it is repeated in the next one.
    attribute: Option<(i64, Option<String>)>,
    /// The absent nodes whose unlimited leases a confirmation has ended, until the CIB shows that. Each has the epoch
    /// of the last attempt to write it.
    confirmed: BTreeMap<u32, Option<i64>>,
    /// The nodes with limited leases, by their names.
    limited: BTreeMap<String, Wait>,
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
    /// While a departure waits for this node's unlimited lease: when it gives that up.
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
    /// Ask the ring to renew the lease.
    Renew {
        has_device: bool,
    },
    /// The declarations have changed. Call [`Watchdog::handle_stored`] when they are durable.
    Store(Stored),
    /// Show a declaration in the CIB.
    Write(CibWrite),
    /// Why no watchdog counts as fencing, if that is so.
    Ineffective(Option<String>),
    /// For the fencer: the nodes that count as reset when they are lost.
    Nodes(BTreeSet<String>),
    /// For the fencer: after what time they do, and whether [`Output::EndWait`] tells it that instead of its clock.
    Wait {
        time: Option<Duration>,
        has_leases: bool,
    },
    /// For the fencer: the target of this operation has been reset, or can no longer be known to be.
    EndWait {
        operation: OperationId,
        is_reset: bool,
    },
    /// For the fencer: the waits by its clock begin anew.
    RestartCountdowns,
    /// This machine may have outlived its fencing.
    Reset,
    /// This node has to leave the cluster.
    Shutdown,
    /// Stop all resources without the coordinator.
    BeginForcedStop,
    /// The departures that needed that are answered.
    ForgetForcedStop,
}

impl Watchdog {
    pub(crate) fn new(id: NodeId, stored: Stored) -> Self {
        Watchdog {
            declarations: Declarations::new(id, stored),
            lease: Lease::default(),
            waits: Waits::default(),
            is_relied_on: false,
            is_quorum_exclusive: false,
            can_count: false,
            departures: Departures::default(),
            refusal: None,
            arbiter_has_leases: None,
            ring_with_kept_vote: None,
            attribute: None,
            confirmed: BTreeMap::new(),
            limited: BTreeMap::new(),
            unlisted: BTreeSet::new(),
            listed: BTreeSet::new(),
            outbox: Outbox::default(),
        }
    }

    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.departures.deadline.into_iter().chain(self.lease.next_request).min()
    }

    /// Takes over from an earlier process, which may have died while it was bound by a lease.
    pub(crate) fn inherit(&mut self, was_bound: bool, has_resources: bool) {
        self.declarations.inherit(was_bound, has_resources);
        self.lease.is_lost |= was_bound;
    }

    pub(crate) fn handle_stored(&mut self, stored: Stored) {
        self.declarations.handle_stored(stored);
    }

    pub(crate) fn handle_notice(&mut self, notice: &Notice) {
        match notice {
            Notice::Membership { .. } => self.lease.lost_member = false,
            Notice::NoLeaveMessage(_) => self.lease.lost_member = true,
            _ => {}
        }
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
            self.declarations.note_pacemaker(id);
        }
    }

    /// Whether the others may count this machine as reset when it is lost.
    pub(crate) fn is_bound(&self) -> bool {
        self.declarations.is_bound()
    }

    /// Whether the cluster relies on watchdogs, and some node has one.
    pub(crate) fn is_in_use(&self) -> bool {
        self.is_relied_on && self.declarations.are_in_use()
    }

    /// Whether a node has asked for an unlimited lease, whatever the CIB says.
    pub(crate) fn has_unlimited_lease(&self, id: NodeId) -> bool {
        self.declarations.is_unlimited(id)
    }

    /// Whether the departure of this node still waits for a member.
    pub(crate) fn awaits_members(&self) -> bool {
        !self.departures.awaited.is_empty()
    }
}
