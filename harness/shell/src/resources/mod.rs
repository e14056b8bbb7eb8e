//! Tools for administrators and their scripts: `crm_resource`, `crm_ticket`, `crm_shadow`, `crmadmin`, `crm_error`,
//! `cibsecret` (TR in `docs/behaviour`).
//!
//! Decisions are made by functions on a document. The tools around them read and write it, ask the user, and print.

#![allow(deprecated, reason = "these tools show what single passes of the scheduler find")]

mod cibsecret;
mod codes;
mod crm_error;
mod crm_resource;
mod crm_shadow;
mod crm_ticket;
mod crmadmin;
mod instances;
mod state;

use super::{command_line, output};

#[doc(hidden)]
pub use cibsecret::TOOL as CIBSECRET;
pub use cibsecret::cibsecret;
#[doc(hidden)]
pub use crm_error::TOOL as CRM_ERROR;
pub use crm_error::crm_error;
#[doc(hidden)]
pub use crm_resource::TOOL as CRM_RESOURCE;
pub use crm_resource::crm_resource;
pub(crate) use crm_resource::option_lists::fencing as fencing_options;
pub(crate) use crm_resource::run as run_crm_resource;
#[doc(hidden)]
pub use crm_shadow::TOOL as CRM_SHADOW;
pub use crm_shadow::crm_shadow;
#[doc(hidden)]
pub use crm_ticket::TOOL as CRM_TICKET;
pub use crm_ticket::crm_ticket;
#[doc(hidden)]
pub use crmadmin::TOOL as CRMADMIN;
pub use crmadmin::crmadmin;
#[doc(hidden)]
pub use instances::{Instance, instances};
