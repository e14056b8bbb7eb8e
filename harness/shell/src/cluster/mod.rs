//! Commands that run a whole node on this machine, and tools that talk to it.

mod attributes;
mod cleanup;
mod devices;
mod fencing;
mod keeper;
mod live;
mod membership;
mod node;
mod printer;
mod release;
mod remote;
mod tools;

pub use super::attributes::{crm_attribute, crm_master};
pub use attributes::attrd_updater;
#[doc(hidden)]
pub use cleanup::cleanup_orders;
#[doc(hidden)]
pub use fencing::history as fencing_history;
pub use fencing::stonith_admin;
#[doc(hidden)]
pub use live::{Ended, Live, Silent};
pub use membership::crm_node;
pub use node::node;
pub(crate) use printer::Printer;
pub use release::release;
pub use remote::remote;
#[doc(hidden)]
pub use tools::TOOLS;

#[doc(hidden)]
pub use attributes::TOOL as ATTRD_UPDATER;
#[doc(hidden)]
pub use fencing::TOOL as STONITH_ADMIN;
#[doc(hidden)]
pub use membership::TOOL as CRM_NODE;
#[doc(hidden)]
pub use node::Arguments as NodeArguments;
#[doc(hidden)]
pub use release::Arguments as ReleaseArguments;
#[doc(hidden)]
pub use remote::Arguments as RemoteArguments;

/// The file with the secret that nodes and remote hosts share.
pub(crate) const REMOTE_KEY: &str = "/etc/pacemaker/authkey";
