//! Attributes of nodes, promotion scores, options of the cluster: `crm_attribute` [TD-7], and its short forms [TR-13].

#![allow(deprecated, reason = "these tools show what single passes of the scheduler find")]

mod crm_attribute;
mod front_ends;
mod option_list;
mod places;

#[doc(hidden)]
pub use crm_attribute::TOOL as CRM_ATTRIBUTE;
pub use crm_attribute::crm_attribute;
#[doc(hidden)]
pub use front_ends::{FAILCOUNT, MASTER, STANDBY};
pub use front_ends::{crm_failcount, crm_master, crm_standby};
