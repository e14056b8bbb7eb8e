//! Changes keys while the ring runs [LK-14].
//!
//! Each node changes its keys when its own two messages come back. If a node has much to send, that happens late. With
//! Corosync, the other nodes then cannot read its packets: they have already forgotten the old keys, and the slow node
//! still uses them. Here nodes wait for each other. A node uses the new keys as soon as all hosts that it reaches do,
//! even if its own message is not back yet. And it forgets the old keys only when no host that it reaches uses them any
//! more.
//!
//! With native encryption [LK-25 item 8], the first message also has the name of the new key. A node changes keys only
//! when all nodes that it reaches have announced the same one. If one of them has another key, or announces none within
//! [`REKEY_TIMEOUT`], the old key stays. After the change, the old key is accepted no longer than [`REKEY_TIMEOUT`],
//! even if nodes still use it.

use super::Knet;
use crate::link::crypto::Guard;
use crate::quorum::{Level, LogLine};
use crate::wire::NodeId;
use std::time::Duration;

use std::collections::BTreeSet;

/// How long a change of keys may take with native encryption, and how long the old ones are accepted after it.
const REKEY_TIMEOUT: Duration = Duration::from_secs(10);

/// A change of keys under way.
#[derive(Clone, Debug)]
pub(super) struct Rekeying {
    slot: usize,
    /// Hosts that have sent with the new keys.
    heard: BTreeSet<NodeId>,
    /// Whether this node's phase 2 has come back.
    finishing: bool,
    /// Name of the new key with native encryption.
    name: Option<u32>,
    /// Nodes that have announced it.
    announced: BTreeSet<NodeId>,
    /// Whether this node's phase 2 was requested.
    requested: bool,
    /// When to give up, or to forget the old keys even if they are still used. Only with native encryption.
    deadline: Option<Duration>,
}

impl Knet {
    /// Accepts packets with these keys `until` then, and goes on sending with the present ones. If all nodes do so
    /// before the first [loads](Self::load_protection) them, the change loses no packet. Does nothing while a change is
    /// under way.
    pub fn expect_protection(&mut self, until: Duration, protection: Guard) {
        if self.rekeying.is_none() && self.slots.sending() != Some(&protection) {
            self.slots.load(Some(protection));
            self.expected_until = Some(until);
        }
    }

    /// Loads new keys in addition to those in use. Both are accepted from now on. The returned value goes into the
    /// announcement of phase 1.
    pub fn load_protection(&mut self, now: Duration, protection: Option<Guard>) -> u32 {
        let name = protection.as_ref().and_then(Guard::name);
        let slot = self.slots.load(protection);
        self.expected_until = None;
        let early = std::mem::take(&mut self.announced_early).into_iter();
        let early = early.filter(|(_, (theirs, at))| Some(*theirs) == name && now < *at + REKEY_TIMEOUT / 2);
        self.rekeying = Some(Rekeying {
            slot,
            heard: BTreeSet::new(),
            finishing: false,
            name,
            announced: early.map(|(by, _)| by).collect(),
            requested: false,
            deadline: name.map(|_| now + REKEY_TIMEOUT),
        });
        name.unwrap_or(0)
    }

    /// The keys that count when a change under way has ended.
    pub fn protection(&self) -> Option<&Guard> {
        match &self.rekeying {
            Some(rekeying) => self.slots.loaded(rekeying.slot),
            None => self.slots.sending(),
        }
    }

    /// The value for announcements while a change of keys is under way.
    pub fn rekeying(&self) -> Option<u32> {
        self.rekeying.as_ref().map(|rekeying| rekeying.name.unwrap_or(0))
    }

    /// Takes phase 1 of a node, with the name of the key that it has loaded. Returns true if this node has to announce
    /// its phase 2 now.
    pub fn announced(&mut self, now: Duration, by: NodeId, name: u32) -> bool {
        let Some(rekeying) = &mut self.rekeying else {
            // This node may still be reading its file.
            if self.hosts.get(&by).is_some() {
                self.announced_early.insert(by, (name, now));
            }
            return false;
        };
        let switched = self.slots.in_use() == rekeying.slot;
        match rekeying.name {
            Some(ours) if ours != name => {
                let text = format!("node {by} has loaded {}", LogLine::OTHER_KEYS);
                if switched {
                    self.log(Level::Error, text);
                } else {
                    self.give_up(&text);
                }
                return false;
            }
            Some(_) => {
                rekeying.announced.insert(by);
                let all = self.hosts.iter().all(|(id, h)| !h.reachable || rekeying.announced.contains(id));
                if !switched && all && rekeying.announced.contains(&self.me) {
                    self.switch(now);
                }
            }
            None if by == self.me => self.activate_protection(),
            None => return false,
        }
        let Some(rekeying) = &mut self.rekeying else { return false };
        let own = rekeying.name.is_none() || rekeying.announced.contains(&self.me);
        own && self.slots.in_use() == rekeying.slot && !std::mem::replace(&mut rekeying.requested, true)
    }

    /// Uses the new keys for sending.
    pub fn activate_protection(&mut self) {
        let Some(slot) = self.rekeying.as_ref().map(|r| r.slot) else { return };
        if self.slots.in_use() == slot {
            return;
        }
        self.slots.activate(slot);
        for path in self.hosts.values_mut().flat_map(|h| h.paths.values_mut()) {
            path.discovered = false;
            path.search = None;
            path.search_at = Duration::ZERO;
        }
        let ids = self.hosts.ids().to_vec();
        ids.into_iter().for_each(|id| self.recompute(id));
    }

    /// The same with native encryption. The old keys expire from now on.
    fn switch(&mut self, now: Duration) {
        self.activate_protection();
        if let Some(rekeying) = &mut self.rekeying {
            rekeying.deadline = Some(now + REKEY_TIMEOUT);
        }
    }

    /// Keeps the keys in use, and forgets the new ones.
    fn give_up(&mut self, why: &str) {
        self.log(Level::Error, format!("{}: {why}", LogLine::KEYS_UNCHANGED));
        self.slots.clean_up();
        self.rekeying = None;
    }

    /// Phase 2 has come back: the old keys are forgotten as soon as no reachable host uses them.
    pub fn drop_old_protection(&mut self) {
        if let Some(rekeying) = &mut self.rekeying {
            rekeying.finishing = true;
        }
        self.follow_rekeying();
    }

    /// A packet of this host was decrypted with the key in this slot.
    pub(super) fn heard_under(&mut self, id: NodeId, slot: usize) {
        if let Some(rekeying) = &mut self.rekeying
            && rekeying.slot == slot
            && rekeying.heard.insert(id)
        {
            self.follow_rekeying();
        }
    }

    /// Continues a change of keys, as far as possible by the packets received.
    pub(super) fn follow_rekeying(&mut self) {
        let Some(rekeying) = &self.rekeying else { return };
        // Anybody can send unencrypted packets, so these prove nothing.
        let agreed = rekeying.slot != 0
            && self.hosts.values().any(|h| h.reachable)
            && self.hosts.iter().all(|(id, h)| !h.reachable || rekeying.heard.contains(id));
        let alone = !self.hosts.values().any(|h| h.reachable);
        if rekeying.finishing && (agreed || alone || rekeying.slot == 0) {
            self.slots.clean_up();
            self.rekeying = None;
        } else if agreed {
            self.activate_protection();
        }
    }

    /// When a change of keys must have ended.
    pub(super) fn rekeying_deadline(&self) -> Option<Duration> {
        self.rekeying.as_ref().and_then(|r| r.deadline).or(self.expected_until)
    }

    /// Ends a change of keys that has taken too long.
    pub(super) fn rekeying_timeout(&mut self, now: Duration) {
        if self.expected_until.take_if(|until| *until <= now).is_some() {
            self.slots.clean_up();
        }
        let Some(rekeying) = self.rekeying.as_ref().filter(|r| r.deadline.is_some_and(|at| at <= now)) else { return };
        if self.slots.in_use() == rekeying.slot {
            self.slots.clean_up();
            self.rekeying = None;
        } else if !rekeying.heard.is_empty() {
            // Other nodes have changed, and this one would be cut off from them if it did not.
            self.switch(now);
        } else {
            let silent = |(id, _): &(&NodeId, _)| !rekeying.announced.contains(id);
            let reachable = self.hosts.iter().filter(|(_, h)| h.reachable);
            let names: Vec<String> = reachable.filter(silent).map(|(id, _)| id.to_string()).collect();
            self.give_up(&format!("no key was announced by nodes [{}]", names.join(" ")));
        }
    }
}
