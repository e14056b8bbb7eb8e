//! Passes introductions between the links and the driver. [LK-25.3]

use super::{Lists, Member};
use crate::link::{Contacts, Knet};
use crate::wire::NodeId;
use std::net::SocketAddr;
use std::time::Duration;

/// How often a missing host is looked for where other members list it.
const HINT_INTERVAL: Duration = Duration::from_millis(200);

impl Lists {
    /// The processes that this member has heard; `None` unless its links exchange introductions.
    pub fn contacts(&self) -> Option<&Contacts> {
        self.contacts.as_ref()
    }

    /// Whether another member that can be reached lists a node at these addresses.
    pub fn is_listed_at(&self, node: NodeId, at: &[SocketAddr]) -> bool {
        let lists = self.others.iter().filter(|(_, other)| other.here).filter_map(|(id, _)| self.nodes(*id));
        lists.filter_map(|nodes| nodes.get(&node)).any(|listed| listed.addresses.values().eq(at))
    }
}

impl Member {
    pub(super) fn note_contacts(&mut self) {
        if let Some(contacts) = self.links.as_mut().and_then(Knet::poll_contacts) {
            self.lists.contacts = Some(contacts);
            self.lists.changes += 1;
        }
    }

    /// Two members that each have an old address of the other meet through the list of a third.
    pub(super) fn follow_hints(&mut self) {
        let lists = &mut self.lists;
        let is_due = lists.contacts.is_some() && self.now >= lists.next_hints;
        let Some(links) = self.links.as_mut().filter(|_| is_due) else { return };
        lists.next_hints = self.now + HINT_INTERVAL;
        let differing = lists.others.iter().filter(|(id, other)| other.here && !lists.agree(lists.me, **id));
        for (id, listed) in differing.filter_map(|(id, _)| lists.nodes(*id)).flatten() {
            listed.addresses.iter().for_each(|(link, at)| links.query_hint(self.now, *id, *link, *at));
        }
    }
}
