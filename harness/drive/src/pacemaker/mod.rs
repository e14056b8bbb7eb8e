//! Pacemaker's local sockets, through which programs that use its libraries reach a node: `dlm_stonith`, `sbd`, and
//! Pacemaker's own tools [PP-17].
//!
//! The [`codec`] turns their requests into those of the [control socket](crate::control), so the same access rules
//! apply. The transport is that of [Corosync's sockets](crate::ipc).

pub mod codec;
mod connection;
mod handle;
mod listener;

pub(crate) use handle::{NodeHandle, ended, next_refresh};
pub(crate) use listener::{Sockets, ToNode};
