//! The parts of a run that are specific to groups, clones, promotable clones and bundles.
//!
//! [`crate::scheduler::placement`] decides the nodes of their members, instances and replicas. This module has their
//! internal orderings ([`implicit`]), their pseudo-actions (`actions`), their probes ([`probe`]) and the notifications
//! of clones ([`create_notifications`]).

mod actions;
mod notifications;
mod notify;
mod orderings;
mod probes;

pub(crate) use actions::actions;
pub(crate) use notifications::{create_notifications, notify_fenced_stop};
pub(crate) use orderings::implicit;
pub(crate) use probes::probe;
