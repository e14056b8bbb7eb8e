//! The code under test that a user brings: agents, replicated states and programs.

pub(crate) mod native_agents;
#[cfg(feature = "programs")]
pub(crate) mod programs;
pub(crate) mod replicated;
