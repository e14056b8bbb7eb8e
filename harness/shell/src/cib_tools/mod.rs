//! Tools that work on CIB files: `cibadmin`, `crm_diff`, `crm_verify`, `crm_rule`, `iso8601`.

pub(crate) mod checker;
pub(crate) mod cibadmin;
pub(crate) mod crm_diff;
pub(crate) mod crm_rule;
pub(crate) mod crm_verify;
pub(crate) mod iso8601;
mod legacy_query;
pub mod tool;

pub use cibadmin::cibadmin;
pub use crm_diff::crm_diff;
pub use crm_rule::crm_rule;
pub use crm_verify::crm_verify;
pub use iso8601::iso8601;

#[cfg(test)]
mod corpus;
