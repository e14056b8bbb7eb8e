//! Sends actions on remote and guest nodes through the member that has the connection ([CT-5.6]).
//!
//! The scheduler chooses that member by the kind of action ([AC-14.4]), and does not order notifications and demotions
//! against a move of the connection. So it may name a member that is lost or has handed the connection over, or none.

use super::{ActionRef, Controller, Peer};
use crate::scheduler::graph::{Action, ElementKind};
use crate::scheduler::planner::reprobes::REPROBE;
use std::time::Duration;

impl Controller {
    /// Starts the actions of a pass, and those deferred before, unless they have to wait for a connection.
    pub(super) fn start_routed(&mut self, now: Duration, number: i64, fired: &[u32]) {
        let (remotes, peers) = (&self.remotes, &self.peers);
        let holder = |remote: &str| {
            let host = remotes.get(remote).filter(|remote| remote.member)?.host?;
            peers.get(host).filter(|peer| peer.is_active()).map(|peer| peer.name.as_str())
        };
        let Some(role) = &mut self.coordinating else { return };
        for id in role.transitions_mut().route(number, fired, holder) {
            self.start_action(now, ActionRef { transition: number, id });
            // A deferred action that is not awaited may have been the last one.
            if fired.is_empty() {
                self.want_pass();
            }
        }
    }

    /// The member that carries an action out. A lost member passes nothing on to a remote node.
    pub(super) fn receiver_of(&self, action: &Action) -> Option<&Peer> {
        let peer = self.peers.named(action.receiver()?)?;
        // A plan that was begun before a planned departure is not aborted by it, and may probe that member once more.
        let needs_member = action.element.router.is_some() || action.meta(REPROBE).is_some();
        (!needs_member || peer.is_active()).then_some(peer)
    }

    /// Ends an action that no member can carry out.
    pub(super) fn end_undeliverable(&mut self, now: Duration, at: ActionRef, action: &Action) {
        let element = &action.element;
        self.log_initiating(at, action, true, None);
        match (element.kind, element.operation.as_str(), &element.node) {
            // A notification always counts as successful.
            (ElementKind::Resource, "notify", _) => self.confirm(at, false),
            // Nobody receives the results of the operation, and the next connection cancels it.
            (ElementKind::Resource, "cancel", Some(place)) => {
                self.delete_entry(Some(&place.name), &element.key, None);
                self.confirm(at, false);
            }
            _ => {
                self.confirm(at, true);
                // With a delay, because the next graph may have the same action.
                self.delay_abort(now, Duration::from_secs(1), "Unknown node");
            }
        }
    }
}
