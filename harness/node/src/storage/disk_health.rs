//! Announces a disk failure in a node attribute. The other members then stop waiting for
//! that disk, all tools show the failure, and another node becomes coordinator.

use crate::context::Context;
use cib_core::replica::MemberId;
use policy_core::coordinator::attributes::Request;
use policy_core::coordinator::controller::NodeId;
use policy_core::display::report::DISK_FAILURE;
use std::time::Duration;

/// How long to wait before the other members are told again.
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);

/// The health of this node's disk.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskHealth {
    why: Option<String>,
    /// Since when.
    since: Duration,
    /// When the others were told last.
    announced_at: Option<Duration>,
}

impl DiskHealth {
    pub(super) fn is_known(&self) -> bool {
        self.why.is_some()
    }

    /// When writes began to fail; `None` if the disk works.
    pub(super) fn since(&self) -> Option<Duration> {
        self.why.as_ref().map(|_| self.since)
    }

    /// Returns whether the disk has worked until now.
    pub(super) fn fail(&mut self, now: Duration, why: &str) -> bool {
        if self.why.as_deref() == Some(why) {
            return false;
        }
        self.announced_at = None;
        let has_worked = self.why.replace(why.to_owned()).is_none();
        if has_worked {
            self.since = now;
        }
        has_worked
    }

    /// Returns whether the disk had failed.
    pub(super) fn recover(&mut self) -> bool {
        let had_failed = self.why.take().is_some();
        if had_failed {
            self.announced_at = None;
        }
        had_failed
    }

    /// The request that updates this node's attribute, if that is out of date.
    pub(super) fn announce(&mut self, cx: &Context<'_>) -> Option<Request> {
        let (id, why) = (cx.config.id, self.why.as_deref());
        let recently = self.announced_at.is_some_and(|at| cx.now < at + ANNOUNCE_INTERVAL);
        if recently || !cx.group().contains(&id) || failure_of(cx, id) == why {
            return None;
        }
        self.announced_at = Some(cx.now);
        Some(Request::update(DISK_FAILURE, why, &cx.config.name))
    }
}

/// The members that have announced a failed disk.
pub(crate) fn members_with_failed_storage(cx: &Context<'_>) -> Vec<MemberId> {
    let announced = cx.attributes.status().get(DISK_FAILURE);
    let is_any = announced.is_some_and(|announced| announced.values.values().any(|of_node| of_node.value.is_some()));
    cx.group().iter().filter(|&&id| is_any && failure_of(cx, id).is_some()).map(|&id| MemberId(id)).collect()
}

/// Whether another member can store.
pub(super) fn others_store(cx: &Context<'_>) -> bool {
    cx.group().iter().any(|&id| id != cx.config.id && failure_of(cx, id).is_none())
}

/// The disk failure that a member has announced.
fn failure_of<'a>(cx: &Context<'a>, id: NodeId) -> Option<&'a str> {
    let values = &cx.attributes.status().get(DISK_FAILURE)?.values;
    values.get(&cx.name_of(id).to_lowercase())?.value.as_deref()
}
