//! What a member reports about itself: membership, health, explanations, logs and metrics.

pub(crate) mod explanation;
pub(crate) mod health;
pub(crate) mod issues;
pub(crate) mod monitor;
pub(crate) mod telemetry;
pub(crate) mod view;
