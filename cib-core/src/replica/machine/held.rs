//! Requests whose outcome is undecided. They are held until there is a membership with quorum.

use super::{Output, Replica, RequestId};
use crate::cib::{Code, Request};
use crate::replica::{MemberId, Message};

/// A request that was delivered but not applied here, although others may have applied it.
#[derive(Clone, Debug)]
pub(super) struct Held {
    pub(super) origin: MemberId,
    pub(super) number: u64,
    pub(super) request: Request,
    /// It has been sent again in this membership.
    pub(super) resent: bool,
}

impl Replica {
    /// Sends a local request, after those that still have to be sent again, so that the requests of one member keep
    /// their order.
    pub(super) fn send(&mut self, number: u64, request: Request) {
        if self.is_beside_pacemaker() {
            return self.share(number, request);
        }
        let origin = self.config.member;
        if self.held.iter().any(|h| h.origin == origin && !h.resent && self.may_change(&h.request)) {
            return self.hold(origin, number, request);
        }
        let (view, content) = (self.view(), Box::new(request.clone()));
        self.broadcast(&Message::Request { origin: None, view, number, request: content });
        self.sent.insert(number, request);
    }

    /// The membership has changed, and not all current members saw the undecided requests of the last one. Their
    /// senders send them again to all members.
    pub(super) fn keep_undecided(&mut self) {
        let me = self.config.member;
        for (origin, number, request) in core::mem::take(&mut self.waiting) {
            if origin == me {
                self.hold(origin, number, request);
            } else {
                self.applied.mark_seen(origin, number);
            }
        }
        for (number, request) in core::mem::take(&mut self.sent) {
            if self.may_change(&request) {
                self.hold(me, number, request);
            } else if self.transitional {
                // No other member has applied it, so it can be submitted as a new request.
                let id = self.unanswered.remove(&number);
                self.postpone(id, request);
            } else {
                self.reply(number, Err(Code::NoQuorum), None);
            }
        }
    }

    /// Keeps a request that nobody has seen until it is known whether there is quorum.
    pub(super) fn postpone(&mut self, id: Option<RequestId>, request: Request) {
        if self.postponed.len() < self.config.max_waiting {
            self.postponed.push((id, request));
        } else if let Some(id) = id {
            self.replies.push(Output::Reply { id, result: Err(Code::Ecomm), output: None });
        }
    }

    /// Sends or refuses what was postponed.
    pub(super) fn send_postponed(&mut self) {
        for (id, request) in core::mem::take(&mut self.postponed) {
            if self.may_change(&request) {
                let request = self.resumed(id, request);
                let number = self.next_number;
                self.next_number += 1;
                self.unanswered.extend(id.map(|id| (number, id)));
                self.send(number, request);
            } else if let Some(id) = id {
                self.replies.push(Output::Reply { id, result: Err(Code::NoQuorum), output: None });
            }
        }
    }

    /// Keeps a request until a membership with quorum can decide on it.
    pub(super) fn hold(&mut self, origin: MemberId, number: u64, request: Request) {
        self.applied.mark_seen(origin, number);
        if !self.applied.lacks(origin, number) || self.held.iter().any(|h| (h.origin, h.number) == (origin, number)) {
            return;
        }
        if self.held.len() < self.config.max_waiting {
            self.held.push(Held { origin, number, request, resent: false });
        } else if origin == self.config.member {
            self.reply(number, Err(Code::Ecomm), None);
        }
    }

    /// Sends the held requests, so that all members decide on them at the same point in the order. They stay held until
    /// they come back.
    pub(super) fn resend_held(&mut self) {
        let mut held = core::mem::take(&mut self.held);
        // An applied request is also resent while its client waits: its delivery triggers the confirmations.
        held.retain(|h| self.applied.lacks(h.origin, h.number) || self.is_awaited(h));
        // Requests are held in any order, but must be applied in the order in which their origin made them.
        held.sort_by_key(|h| (h.origin, h.number));
        for h in held.iter_mut() {
            if !h.resent && self.may_change(&h.request) {
                h.resent = true;
                let (origin, view, request) = (Some(h.origin), self.view(), Box::new(h.request.clone()));
                self.broadcast(&Message::Request { origin, view, number: h.number, request });
            }
        }
        self.held = held;
    }

    /// Whether a client of this member still waits for the answer.
    pub(super) fn is_awaited(&self, held: &Held) -> bool {
        held.origin == self.config.member && self.unanswered.contains_key(&held.number)
    }

    /// Answers the held requests of local clients: without quorum nobody knows how long they will be held, or whether
    /// others have applied them.
    pub(super) fn answer_held(&mut self) {
        let me = self.config.member;
        let stuck = self.held.iter().filter(|h| h.origin == me && !self.may_change(&h.request));
        // `ECOMM` means that the outcome is unknown. `NoQuorum` would claim that the change was not made.
        for number in stuck.map(|h| h.number).collect::<Vec<_>>() {
            self.reply(number, Err(Code::Ecomm), None);
        }
    }
}
