//! Acknowledges the withdrawal of a ticket only when no merge can undo it [CB-14.11].
//!
//! Tickets are in the status, which is not stored. So a withdrawal is followed by a rise of the epoch, which needs
//! quorum and is stored, and a status of a lower epoch cannot bring a grant into a merge. The other members see two
//! ordinary requests, so they may run any release.

use std::collections::BTreeMap;

use super::Replica;
use crate::cib::{Code, Operation, Request};
use crate::replica::tickets::Withdrawal;
use crate::replica::{Cause, MemberId, Output, RequestId};

/// The id of the replica's own requests that repeat a withdrawal.
const REPEAT: RequestId = RequestId(u64::MAX - 1);
/// The client of the replica's own requests. It is not one of the cluster's, so it needs quorum for the epoch.
const CLIENT: &str = "crm_ticket";

/// The withdrawals of this member's clients.
#[derive(Clone, Debug, Default)]
pub(super) struct Withdrawals {
    unanswered: BTreeMap<RequestId, Unanswered>,
    /// Acknowledged in this membership, and still in effect. Writing these again needs no further epoch.
    pub(super) committed: Vec<Withdrawal>,
    /// Applied, but no quorum has worked with them yet. They are repeated if a merge undoes them.
    uncommitted: Vec<Withdrawal>,
    /// How many repetitions are in flight.
    repeating: usize,
}

#[derive(Clone, Debug)]
struct Unanswered {
    withdrawals: Vec<Withdrawal>,
    /// The client's request has succeeded, and the next reply is that of the epoch.
    is_applied: bool,
}

impl Replica {
    /// Whether this unanswered request revokes or deletes a ticket, or puts one in standby. Its reply relies on the
    /// disk, although it changes only the status.
    pub fn withdraws_ticket(&self, id: RequestId) -> bool {
        self.withdrawals.unanswered.contains_key(&id)
    }

    /// Whether a node has lost its status, and so its grants.
    fn is_down(&self, member: MemberId) -> bool {
        let (cib, id) = (self.trusted(), member.to_string());
        let mut states =
            cib.child(cib.root(), "status").into_iter().flat_map(|it| cib.children_named(it, "node_state"));
        states.any(|state| cib.id(state) == Some(&id) && cib.attr(state, "expected") == Some("down"))
    }

    /// Takes a local request before it is sent.
    pub(super) fn note_withdrawals(&mut self, id: RequestId, request: &Request) {
        if self.config.quorum_for_configuration && !self.is_own(request) {
            let withdrawals = Withdrawal::all(&self.cib, request);
            if !withdrawals.is_empty() {
                self.withdrawals.unanswered.insert(id, Unanswered { withdrawals, is_applied: false });
            }
        }
    }

    /// Follows the outputs, and takes the replies that are not final, or not meant for the driver.
    pub(super) fn follow_withdrawals(&mut self, mut output: Output) -> Option<Output> {
        match &mut output {
            Output::Changed(changed) | Output::Overwritten(changed) => self.review_withdrawals(&changed.cause),
            Output::Reply { id: REPEAT, .. } if self.withdrawals.repeating > 0 => {
                self.withdrawals.repeating -= 1;
                return None;
            }
            Output::Reply { id, result, .. } => {
                if let Some(unanswered) = self.withdrawals.unanswered.remove(id).filter(|_| result.is_ok()) {
                    *result = self.commit_withdrawals(*id, unanswered)?;
                }
            }
            _ => {}
        }
        Some(output)
    }

    /// A step has succeeded. Returns the answer for the client, unless another step follows.
    fn commit_withdrawals(&mut self, id: RequestId, unanswered: Unanswered) -> Option<Result<(), Code>> {
        let Unanswered { withdrawals, is_applied } = unanswered;
        // A merge or a grant has come in between.
        if !withdrawals.iter().all(|withdrawal| withdrawal.holds_in(&self.cib)) {
            return Some(Err(Code::Ecomm));
        }
        let is_committed = |new| self.withdrawals.committed.iter().any(|known| known.covers(new));
        // A failed disk may lack the epoch of the earlier withdrawal.
        let is_stored = self.storage_failed.is_empty() && withdrawals.iter().all(is_committed);
        if is_applied || (self.is_authoritative() && is_stored) {
            remember(&mut self.withdrawals.committed, &withdrawals, self.config.max_waiting);
            let is_known = self.rivals.iter().all(|&member| self.is_down(member));
            return Some(if is_known { Ok(()) } else { Err(Code::NoQuorum) });
        }
        remember(&mut self.withdrawals.uncommitted, &withdrawals, self.config.max_waiting);
        self.withdrawals.unanswered.insert(id, Unanswered { withdrawals, is_applied: true });
        // Without the client's user, who needs no right to more than the ticket.
        self.submit(id, Request::new(Operation::Bump).from(&self.config.node_name, CLIENT));
        None
    }

    /// The copy has changed.
    fn review_withdrawals(&mut self, cause: &Cause) {
        let (cib, has_quorum) = (&self.cib, self.is_authoritative());
        let Withdrawals { committed, uncommitted, repeating, .. } = &mut self.withdrawals;
        committed.retain(|withdrawal| withdrawal.holds_in(cib));
        if let Cause::Request { .. } = cause {
            return uncommitted.retain(|withdrawal| *repeating > 0 || (!has_quorum && withdrawal.holds_in(cib)));
        }
        // The client was told of the failure, but an expired ticket may be at another site by now all the same.
        let undone: Vec<_> = uncommitted.iter().filter(|it| it.is_undone_in(cib)).map(Withdrawal::request).collect();
        *repeating += undone.len();
        for request in undone {
            self.submit(REPEAT, request.from(&self.config.node_name, CLIENT));
        }
    }
}

fn remember(known: &mut Vec<Withdrawal>, more: &[Withdrawal], limit: usize) {
    for withdrawal in more {
        if known.len() < limit && !known.iter().any(|other| other.covers(withdrawal)) {
            known.push(withdrawal.clone());
        }
    }
}
