//! The numbered rules that this documentation cites: `[PL-13.4]` is section 13.4 of the chapter
//! [`PL`](crate::behaviour::PL).
//!
//! This module exists only in the documentation. Its chapters are the directory `docs/behaviour` of the repository.

// The chapters are plain Markdown: their brackets are no links to items, and their examples are no Rust.
#![allow(non_snake_case, rustdoc::all)]

#[doc = include_str!("scheduler-1-input.md")]
pub mod IN {}

#[doc = include_str!("scheduler-2-status.md")]
pub mod ST {}

#[doc = include_str!("scheduler-3-placement.md")]
pub mod PL {}

#[doc = include_str!("scheduler-4-collectives.md")]
pub mod CL {}

#[doc = include_str!("scheduler-5-actions.md")]
pub mod AC {}

#[doc = include_str!("scheduler-6-ordering-and-graph.md")]
pub mod OR {}

#[doc = include_str!("scheduler-7-simulation-and-display.md")]
pub mod SM {}

#[doc = include_str!("totem.md")]
pub mod TM {}

#[doc = include_str!("links-and-security.md")]
pub mod LK {}

#[doc = include_str!("connectivity.md")]
pub mod PC {}

#[doc = include_str!("quorum-groups-config.md")]
pub mod QG {}

#[doc = include_str!("corosync-sockets.md")]
pub mod CI {}

#[doc = include_str!("cib.md")]
pub mod CB {}

#[doc = include_str!("controller.md")]
pub mod CT {}

#[doc = include_str!("ownership.md")]
pub mod OW {}

#[doc = include_str!("pacemaker-peers.md")]
pub mod PP {}

#[doc = include_str!("agents.md")]
pub mod RA {}

#[doc = include_str!("shell.md")]
pub mod SH {}

#[doc = include_str!("tools-resources.md")]
pub mod TR {}

#[doc = include_str!("tools-display.md")]
pub mod TD {}

#[doc = include_str!("services.md")]
pub mod SV {}

#[doc = include_str!("history-and-console.md")]
pub mod HC {}

#[doc = include_str!("older-stacks.md")]
pub mod OS {}
