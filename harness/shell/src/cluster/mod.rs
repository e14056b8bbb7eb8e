//! Commands that run a whole node on this machine, and tools that talk to it.

pub(crate) mod attributes;
mod devices;
pub(crate) mod fencing;
pub(crate) mod in_place;
mod init;
pub(crate) mod membership;
pub(crate) mod node;
mod nowayout;
pub(crate) mod placeholder;
mod printer;
pub(crate) mod release;
pub(crate) mod remote;
pub(crate) mod remoted;
mod settings;
mod stored_cib;
pub(crate) mod tools;

pub use super::attributes::{crm_attribute, crm_master};
pub use attributes::attrd_updater;
pub use fencing::stonith_admin;
pub use membership::crm_node;
pub use node::node;
pub(crate) use printer::Printer;
pub use release::release;
pub use remote::remote;

/// The file with the secret that nodes and remote hosts share.
pub(crate) const REMOTE_KEY: &str = "/etc/pacemaker/authkey";
