//! Commands that export a cluster's history: `crm_report` and `metronome metrics`.

pub(crate) mod metrics;
pub(crate) mod report;

pub use metrics::metrics;
pub use report::crm_report;
