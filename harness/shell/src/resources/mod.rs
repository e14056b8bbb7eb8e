//! Tools for administrators and their scripts: `crm_resource`, `crm_ticket`, `crm_shadow`, `crmadmin`, `crm_error`,
//! `cibsecret` (TR in `docs/behaviour`).
//!
//! Decisions are made by functions on a document. The tools around them read and write it, ask the user, and print.

pub(crate) mod cibsecret;
mod codes;
pub(crate) mod crm_error;
pub(crate) mod crm_resource;
pub(crate) mod crm_shadow;
pub(crate) mod crm_ticket;
pub(crate) mod crmadmin;
pub(crate) mod state;

use super::{command_line, output};

pub use cibsecret::cibsecret;
pub use crm_error::crm_error;
pub use crm_resource::crm_resource;
pub(crate) use crm_resource::option_lists::fencing as fencing_options;
pub(crate) use crm_resource::run as run_crm_resource;
pub use crm_shadow::crm_shadow;
pub use crm_ticket::crm_ticket;
pub use crmadmin::crmadmin;
