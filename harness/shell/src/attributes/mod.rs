//! Attributes of nodes, promotion scores, options of the cluster: `crm_attribute` [TD-7], and its short forms [TR-13].

pub(crate) mod crm_attribute;
pub(crate) mod option_list;
mod places;
pub(crate) mod wrappers;

pub use crm_attribute::crm_attribute;
pub use wrappers::{crm_failcount, crm_master, crm_standby};
