//! The commands of Metronome for administrators. `harness::shell` has them all, with the cluster shell and the
//! simulator, in one table.
//!
//! This crate is a part of the program `metronome`. To embed the engine, use `harness`.

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

pub mod attributes;
pub mod bench;
pub mod cib_tools;
pub mod cluster;
mod command_line;
pub mod conformance;
mod daemons;
mod difference;
mod failure;
mod fence_agents;
pub mod history;
#[doc(hidden)]
pub mod internal;
mod output;
mod page;
pub mod playground;
pub mod rehearse;
pub mod resource_agents;
pub mod resources;
pub mod ring;
pub mod scheduler;
pub mod setup;
mod shadow;
mod signals;
mod simulated;
mod source;
mod startup;
pub mod state;
mod texts;
pub mod travel;
mod unstored;

/// A tokio runtime on the calling thread.
fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}
