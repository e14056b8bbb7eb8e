//! The commands of Metronome for administrators. `harness::shell` has them all, with the cluster shell and the
//! simulator, in one table.
//!
//! This crate is a part of the program `metronome`, and no library to build on: for that, begin at `harness`.

// What only other rooms need is public, but hidden, and its comments may name private items.
#![allow(rustdoc::private_intra_doc_links)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

pub mod attributes;
pub mod bench;
pub mod cib_tools;
pub mod cluster;
#[doc(hidden)]
pub mod command_line;
pub mod conformance;
#[doc(hidden)]
pub mod daemons;
#[doc(hidden)]
pub mod difference;
#[doc(hidden)]
pub mod fence_agents;
pub mod history;
#[doc(hidden)]
pub mod output;
mod page;
pub mod playground;
pub mod resource_agents;
pub mod resources;
pub mod ring;
pub mod scheduler;
pub mod setup;
#[doc(hidden)]
pub mod shadow;
#[doc(hidden)]
pub mod signals;
#[doc(hidden)]
pub mod simulated;
#[doc(hidden)]
pub mod source;
#[doc(hidden)]
pub mod startup;
pub mod state;
#[doc(hidden)]
pub mod texts;
pub mod travel;
