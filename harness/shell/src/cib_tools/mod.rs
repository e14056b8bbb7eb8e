//! Tools that work on CIB files: `cibadmin`, `crm_diff`, `crm_verify`, `crm_rule`, `iso8601`.

#[doc(hidden)]
pub mod checker;
mod cibadmin;
mod clock;
mod crm_diff;
mod crm_rule;
mod crm_verify;
mod iso8601;
mod older_words;
pub mod tool;

#[doc(hidden)]
pub use cibadmin::TOOL as CIBADMIN;
pub use cibadmin::cibadmin;
#[doc(hidden)]
pub use clock::local_now;
#[doc(hidden)]
pub use crm_diff::TOOL as CRM_DIFF;
pub use crm_diff::crm_diff;
#[doc(hidden)]
pub use crm_rule::TOOL as CRM_RULE;
pub use crm_rule::crm_rule;
#[doc(hidden)]
pub use crm_verify::TOOL as CRM_VERIFY;
pub use crm_verify::crm_verify;
#[doc(hidden)]
pub use iso8601::TOOL as ISO8601;
pub use iso8601::iso8601;

#[cfg(test)]
mod corpus;
