//! Decides when a request is answered. If changes of the configuration need quorum, a change is acknowledged only when
//! all current members have it on disk, so that every possible next majority has it. A member that cannot write to its
//! disk reports that, and is not waited for.

use super::{Held, Replica};
use crate::cib::{Code, Request};
use crate::replica::{MemberId, Message, Output};
use crate::xml::Document;
use core::time::Duration;

/// After this time a change is acknowledged if more than half of all nodes have it on disk: every later majority then
/// has it, too. A member whose disk hangs does not say at once that it cannot store.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(1);

/// A change that the others must also have on disk before it is acknowledged.
#[derive(Clone, Debug)]
pub(super) struct Unconfirmed {
    request: Request,
    output: Option<Document>,
    /// The members that have not confirmed it yet.
    awaited: Vec<MemberId>,
    /// The others that have it on disk.
    holders: Vec<MemberId>,
    /// From this time on, a majority is enough.
    deadline: Duration,
}

impl Replica {
    /// A request has been applied here, or its effect came with a copy.
    pub(super) fn acknowledge(
        &mut self,
        now: Duration,
        origin: MemberId,
        number: u64,
        request: &Request,
        result: Result<(), Code>,
        output: Option<Document>,
    ) {
        let needs_confirmation = result.is_ok() && self.config.quorum_for_configuration && self.needs_quorum(request);
        if needs_confirmation {
            // Also if the request has changed nothing: the client now relies on what an earlier term has written.
            self.enter_term();
        }
        if origin != self.config.member {
            if needs_confirmation {
                let message = Message::Stored { round: self.round, origin, number };
                // Queued in `replies`, not `outputs`: the confirmation must not leave before the write is durable.
                self.replies.push(Output::Broadcast(message.encode()));
            }
            return;
        }
        let awaits = |m: &MemberId| *m != origin && !self.storage_failed.contains(m);
        let awaited: Vec<MemberId> = self.peers.iter().copied().filter(awaits).collect();
        if !needs_confirmation {
            self.reply(number, result, output);
        } else if awaited.is_empty() {
            self.reply_confirmed(number, Vec::new(), output);
        } else if self.unanswered.contains_key(&number) {
            let (request, deadline) = (request.clone(), now + CONFIRMATION_TIMEOUT);
            self.unconfirmed.insert(number, Unconfirmed { request, output, awaited, holders: Vec::new(), deadline });
        }
    }

    fn reply_confirmed(&mut self, number: u64, holders: Vec<MemberId>, output: Option<Document>) {
        if let Some(&id) = self.unanswered.get(&number) {
            let is_complete = holders.len() + 1 >= self.peers.len();
            self.replies.push(Output::Confirmed { id, holders, is_complete });
        }
        self.reply(number, Ok(()), output);
    }

    /// Another member has a request's effect on disk.
    pub(super) fn stored(&mut self, now: Duration, from: MemberId, round: u64, origin: MemberId, number: u64) {
        // A confirmation of an earlier round is void: its sender may have adopted a copy without the change since.
        if origin != self.config.member || round != self.round {
            return;
        }
        let Some(unconfirmed) = self.unconfirmed.get_mut(&number) else { return };
        // Counts a member only once, although a resent request is confirmed again.
        unconfirmed.holders.extend(unconfirmed.awaited.extract_if(.., |member| *member == from));
        self.answer_confirmed(now);
    }

    /// Sets the members with a storage failure, such as a full disk; this member may be among them. Changes are
    /// answered when all others have them on disk, however few those are.
    pub fn handle_storage_failures(&mut self, now: Duration, storage_failed: &[MemberId]) {
        self.storage_failed = storage_failed.to_vec();
        for unconfirmed in self.unconfirmed.values_mut() {
            // `holders` stays as it is: these members do not count towards a majority.
            unconfirmed.awaited.retain(|m| !storage_failed.contains(m));
        }
        self.answer_confirmed(now);
    }

    /// Sets the number of nodes in the cluster, present or not, if every quorum is more than half of them. When that
    /// many have a change on disk, it is acknowledged after a second although others have not confirmed it. Until this
    /// is called, all current members must.
    pub fn set_voters(&mut self, voters: Option<usize>) {
        self.voters = voters;
    }

    /// Names the absent nodes if they can have quorum without the present ones. They would keep their grants, so the
    /// withdrawal of a ticket fails with [`Code::NoQuorum`] until the status shows them as fenced or shut down. They
    /// may also have newer changes, so the [writes of agents](Self::handle_agent_request) stay tentative.
    #[doc(hidden)]
    pub fn set_rivals(&mut self, rivals: Vec<MemberId>) {
        self.minority.outdated |= rivals != self.rivals;
        self.rivals = rivals;
    }

    /// The earliest deadline of the changes that a majority has stored.
    pub(super) fn confirmation_deadline(&self) -> Option<Duration> {
        self.unconfirmed.values().filter(|u| self.is_majority(u)).map(|u| u.deadline).min()
    }

    /// Whether more than half of all nodes have a change on disk.
    fn is_majority(&self, unconfirmed: &Unconfirmed) -> bool {
        let here = usize::from(!self.storage_failed.contains(&self.config.member));
        // A strict majority of all nodes, not only of the present ones, intersects every later quorum.
        self.voters.is_some_and(|nodes| (unconfirmed.holders.len() + here) * 2 > nodes)
    }

    pub(super) fn answer_confirmed(&mut self, now: Duration) {
        let enough = |u: &Unconfirmed| u.awaited.is_empty() || (u.deadline <= now && self.is_majority(u));
        let ready = |(&number, u): (&u64, &Unconfirmed)| enough(u).then_some(number);
        for number in self.unconfirmed.iter().filter_map(ready).collect::<Vec<_>>() {
            if let Some(Unconfirmed { holders, output, .. }) = self.unconfirmed.remove(&number) {
                self.reply_confirmed(number, holders, output);
            }
        }
    }

    /// The copies are compared again, and the chosen one may lack changes that were not yet on all disks. These are
    /// sent again.
    pub(super) fn requeue_unconfirmed(&mut self) {
        let origin = self.config.member;
        for (number, Unconfirmed { request, .. }) in core::mem::take(&mut self.unconfirmed) {
            // The number stays, so the request is not applied twice if the chosen copy contains it.
            self.held.push(Held { origin, number, request, resent: false });
        }
    }
}
