//! Carries the requests for the leases of watchdogs, in a process group of their own ([OW-10.1]).

use crate::wire::encoded;
use harness_ownership::leases::{Renewal, Request};
use std::time::Duration;
use totem_core::groups::GroupName;
use totem_core::member::{Member, Output};
use totem_core::ring::{ConfigurationKind, Guarantee};

/// A node joins it with its first request. Only members get messages, so release 0.6.0 and Pacemaker see none.
pub(crate) fn group() -> GroupName {
    GroupName::new("metronome-leases").expect("short enough")
}

/// The request in a message of that group. Later releases may append fields.
pub(crate) fn request_in(payload: &[u8]) -> Option<Request> {
    postcard::from_bytes(payload).ok()
}

/// This node's requests.
#[derive(Clone, Default)]
pub(super) struct Leases {
    renewal: Renewal,
}

impl Leases {
    pub(super) fn renew(&mut self, member: &mut Member, now: Duration, has_device: bool) {
        // An error says that it is in the group already.
        _ = member.join(group());
        self.renewal.renew(now, has_device);
    }

    /// Sends the request that waits, if the ring takes it. Returns whether it has.
    pub(super) fn send(&mut self, member: &mut Member) -> bool {
        self.renewal.send(|request| member.send(&group(), encoded(&request).into(), Guarantee::Safe).is_ok())
    }

    /// Follows the outputs for the services. Returns false for a request of this node that has not renewed its lease.
    pub(super) fn passes(&mut self, member: &Member, output: &Output) -> bool {
        match output {
            Output::Configuration(change) if change.kind != ConfigurationKind::Regular => {
                self.renewal.handle_change(true);
            }
            Output::Synchronized(_) => self.renewal.handle_change(false),
            Output::Quorum(report) => self.renewal.handle_quorum(report.quorate),
            Output::Message { group: to, from, payload, transitional, .. }
                if *from == member.node() && *to == group() =>
            {
                return !transitional && request_in(payload).is_some_and(|it| self.renewal.handle_delivery(it));
            }
            _ => {}
        }
        true
    }

    pub(super) fn acknowledged(&self) -> Option<Duration> {
        self.renewal.acknowledged()
    }
}
