//! Announces a disk failure in a node attribute that every release understands. The other members then stop waiting for
//! that disk, all tools show the failure, and another node becomes coordinator.

use crate::Services;
use cib_core::replica::MemberId;
use policy_core::coordinator::attributes::Request;
use policy_core::display::report::DISK_FAILURE;
use std::time::Duration;

/// How long to wait before the other members are told again.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

/// The health of this node's disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskHealth {
    why: Option<String>,
    /// Since when.
    since: Duration,
    /// When the others were told last.
    announced_at: Option<Duration>,
}

impl DiskHealth {
    pub(crate) fn is_known(&self) -> bool {
        self.why.is_some()
    }

    /// When writes began to fail; `None` if the disk works.
    pub(crate) fn since(&self) -> Option<Duration> {
        self.why.as_ref().map(|_| self.since)
    }
}

impl Services {
    /// Handles a failed or stalled write.
    pub(crate) fn cannot_store(&mut self, now: Duration, why: &str) {
        if self.durable.disk_health.why.as_deref() != Some(why) {
            let before = self.durable.disk_health.why.replace(why.to_owned());
            self.durable.disk_health.announced_at = None;
            if before.is_none() {
                self.durable.disk_health.since = now;
                self.call_attention(format!(
                    "this node cannot store changes: {why}. It goes on and tries again, and those nodes \
                     that can store them do so meanwhile"
                ));
            }
        }
        // The announcement must precede the confirmations released below in the total order. Otherwise the others would
        // count them as durable copies.
        self.announce_disk_health(now);
        let others = self.others_store();
        self.controller.handle_disk(now, true, others);
        self.answer_unstored(now);
    }

    /// Handles the recovery of the disk.
    pub(crate) fn can_store(&mut self, now: Duration) {
        if self.durable.disk_health.why.take().is_some() {
            self.durable.disk_health.announced_at = None;
            self.call_attention("this node can store changes again, and has all of them");
            self.announce_disk_health(now);
            self.controller.handle_disk(now, false, true);
        }
    }

    /// Updates the set of members with a failed disk, after a change of the group or of node attributes.
    pub(crate) fn update_disk_health(&mut self, now: Duration) {
        let announced = self.attributes.status().get(DISK_FAILURE);
        let is_any =
            announced.is_some_and(|announced| announced.values.values().any(|of_node| of_node.value.is_some()));
        let unable = self.membership.group().iter().filter(|&&id| is_any && self.disk_failure_of(id).is_some());
        let unable: Vec<MemberId> = unable.map(|&id| MemberId(id)).collect();
        self.replica.handle_unable(now, &unable);
        self.announce_disk_health(now);
        self.announce_problems(now);
    }

    /// Whether another member can store.
    pub(crate) fn others_store(&self) -> bool {
        self.membership.group().iter().any(|&id| id != self.config.id && self.disk_failure_of(id).is_none())
    }

    /// The disk failure that a member has announced.
    fn disk_failure_of(&self, id: u32) -> Option<&str> {
        let values = &self.attributes.status().get(DISK_FAILURE)?.values;
        values.get(&self.name_of(id).to_lowercase())?.value.as_deref()
    }

    /// Updates this node's attribute if it is out of date.
    fn announce_disk_health(&mut self, now: Duration) {
        let id = self.config.id;
        let why = self.durable.disk_health.why.clone();
        let recently = self.durable.disk_health.announced_at.is_some_and(|at| now < at + ANNOUNCE_INTERVAL);
        if recently || !self.membership.group().contains(&id) || self.disk_failure_of(id) == why.as_deref() {
            return;
        }
        self.durable.disk_health.announced_at = Some(now);
        // An error would mean that the text is not valid in the CIB.
        let _ = self.attributes.request(Request::update(DISK_FAILURE, why.as_deref(), &self.config.name));
        while let Some(output) = self.attributes.poll_output() {
            self.on_attributes(now, output);
        }
    }
}
