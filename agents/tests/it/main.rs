//! Integration tests. They are one binary, because each additional one would link the whole crate again.

#[cfg(feature = "process")]
mod agent_tables;
#[cfg(feature = "process")]
mod common;
mod executor_schedules;
mod fencer;
#[cfg(feature = "process")]
mod hostile_agents;
#[cfg(feature = "process")]
mod local;
#[cfg(all(feature = "process", target_os = "linux"))]
mod orphans;
#[cfg(feature = "process")]
mod own_agents;
#[cfg(feature = "process")]
mod ra_beside_crm;
#[cfg(feature = "process")]
mod real_agents;
#[cfg(feature = "process")]
mod transcripts;
#[cfg(feature = "systemd")]
mod units;
