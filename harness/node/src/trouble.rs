//! A node whose disk takes no writes says so, in a node attribute that every release knows. So the other members do not
//! wait for that disk, all tools show what is wrong, and another node coordinates.

use super::timeline::ATTENTION;
use super::{Event, Services};
use cib_core::replica::MemberId;
use policy_core::coordinator::attributes::Request;
use policy_core::display::report::DISK_FAILURE;
use std::time::Duration;

/// How long to wait before the other members are told again.
const REPEAT: Duration = Duration::from_secs(1);

/// What is wrong with this node's disk.
#[derive(Debug, Default)]
pub(super) struct Trouble {
    why: Option<String>,
    /// Since when.
    since: Duration,
    /// When the others were told last.
    announced_at: Option<Duration>,
}

impl Trouble {
    pub(super) fn is_known(&self) -> bool {
        self.why.is_some()
    }

    /// Since when the disk takes no writes; `None` if it does.
    pub(super) fn since(&self) -> Option<Duration> {
        self.why.as_ref().map(|_| self.since)
    }
}

impl Services {
    /// This node cannot store at present.
    pub(super) fn cannot_store(&mut self, now: Duration, why: &str) {
        if self.durable.trouble.why.as_deref() != Some(why) {
            let before = self.durable.trouble.why.replace(why.to_owned());
            self.durable.trouble.announced_at = None;
            if before.is_none() {
                self.durable.trouble.since = now;
                self.tell(Event::Warning(format!(
                    "{ATTENTION}this node cannot store changes: {why}. It goes on and tries again, and those nodes \
                     that can store them do so meanwhile"
                )));
            }
        }
        // The others must hear of it before they get confirmations that rely on no disk.
        self.tell_of_disk(now);
        let others = self.others_store();
        self.controller.handle_disk(now, true, others);
        self.answer_unstored(now);
    }

    /// This node stores again.
    pub(super) fn can_store(&mut self, now: Duration) {
        if self.durable.trouble.why.take().is_some() {
            self.durable.trouble.announced_at = None;
            self.tell(Event::Warning(format!("{ATTENTION}this node can store changes again, and has all of them")));
            self.tell_of_disk(now);
            self.controller.handle_disk(now, false, true);
        }
    }

    /// Takes note of the members that say that they cannot store, after a change of the group or of node attributes.
    pub(super) fn heed_disks(&mut self, now: Duration) {
        let said = self.attributes.status().get(DISK_FAILURE);
        let is_any = said.is_some_and(|said| said.values.values().any(|of_node| of_node.value.is_some()));
        let unable = self.in_group.iter().filter(|&&id| is_any && self.said_of_disk(id).is_some());
        let unable: Vec<MemberId> = unable.map(|&id| MemberId(id)).collect();
        self.replica.handle_unable(now, &unable);
        self.tell_of_disk(now);
        self.tell_differences(now);
    }

    /// Whether another member can store.
    pub(super) fn others_store(&self) -> bool {
        self.in_group.iter().any(|&id| id != self.config.id && self.said_of_disk(id).is_none())
    }

    /// What a member says about its disk.
    fn said_of_disk(&self, id: u32) -> Option<&str> {
        let values = &self.attributes.status().get(DISK_FAILURE)?.values;
        values.get(&self.name_of(id).to_lowercase())?.value.as_deref()
    }

    /// Sets this node's attribute, unless it is right.
    fn tell_of_disk(&mut self, now: Duration) {
        let id = self.config.id;
        let why = self.durable.trouble.why.clone();
        let recently = self.durable.trouble.announced_at.is_some_and(|at| now < at + REPEAT);
        if recently || !self.in_group.contains(&id) || self.said_of_disk(id) == why.as_deref() {
            return;
        }
        self.durable.trouble.announced_at = Some(now);
        // An error would mean that the text is not valid in the CIB.
        let _ = self.attributes.request(Request::update(DISK_FAILURE, why.as_deref(), &self.config.name));
        while let Some(output) = self.attributes.poll_output() {
            self.on_attributes(now, output);
        }
    }
}
