//! Refuses to work with members of releases before 0.6.0 ([CB-14.14]).
//!
//! The copy of the CIB finds them, and decides which side leaves. Until then it applies no change, and the other
//! components get none of their messages. So to the cluster, such a member is a node that fails before it has joined.

use super::Services;
use crate::supervisor::STAY_DOWN;
use crate::wire::{Envelope, Message};
use cib_core::replica::MemberId;
use policy_core::coordinator::controller::Message::{JoinAnnounce, ShutdownRequest, Vote};
use policy_core::coordinator::controller::{NodeId, Receiver};
use std::time::Duration;

/// How long a node stays after it has asked to shut down. The coordinator answers with the attribute `shutdown`. If the
/// node had left by then, that would stay, and end the node again at its next start.
const SHUTDOWN_DELAY: Duration = Duration::from_secs(2);

impl Services {
    /// The copy of the CIB has found unsupported members.
    pub(super) fn refuse_unsupported(&mut self, now: Duration) {
        let Some(unsupported) = self.replica.unsupported().filter(|_| !self.releases.is_leaving()) else { return };
        for MemberId(id) in unsupported.members {
            let name = self.name_of(id);
            let leaver = if unsupported.must_leave { &name } else { "This node" };
            let text = self.releases.describe_unsupported(id, &name);
            self.call_attention(format!("{text}. {leaver} ends and stays down"));
            if unsupported.must_leave {
                self.controller.dismiss(id);
            }
        }
        if !unsupported.must_leave {
            self.leave_unsupported(now);
        }
    }

    fn leave_unsupported(&mut self, now: Duration) {
        let has_asked_to_join = self.controller.status().dc.is_some() && !self.controller.is_dc();
        if has_asked_to_join && self.machines.is_idle() {
            // A coordinator of 0.6.0 has accepted that, and would fence this node. So the node restarts its join, and
            // asks to shut down.
            for message in [JoinAnnounce, ShutdownRequest] {
                self.broadcast(Envelope::Controller(Receiver::All, message));
            }
        } else {
            self.ending = Some(STAY_DOWN);
        }
        self.releases.leave(now + SHUTDOWN_DELAY);
    }

    /// Whether the components must not get this message, because of a refusal.
    pub(super) fn is_refused(&mut self, from: NodeId, message: &Message) -> bool {
        let is_unsupported = self.releases.is_unsupported(from) || self.replica.is_unsupported(MemberId(from));
        match message {
            _ if self.releases.is_leaving() => {}
            _ if !is_unsupported => return false,
            // Members of 0.6.0 handle these, too. All must have the same copy of the CIB, and the same format.
            Message::First(Envelope::Cib(_)) | Message::Introduction(_) | Message::Confirmation(_) => return false,
            Message::First(Envelope::Controller(_, Vote(_)))
                if self.replica.unsupported().is_some_and(|it| it.must_leave) =>
            {
                self.controller.dismiss(from);
            }
            _ => {}
        }
        // Even an ignored message shows that its sender has survived a fencing operation.
        self.fencing.mark_alive(from);
        true
    }
}
