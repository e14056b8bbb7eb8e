//! The network arbiter, which gives its vote to one partition, usually from a third site [QG-4.3 to QG-4.8].
//!
//! [`Arbiter`] is the server, and [`ArbiterClient`] is the device on every node. [`ffsplit`] and [`lms`] make the
//! decisions, as pure functions. The driver takes care of TLS.

mod client;
mod decision;
mod framing;
mod leases;
mod server;
mod terms;
mod votes;
mod wire;

pub(crate) use client::lease_length;
pub use client::{ArbiterClient, ClientOptions};
pub use decision::{LmsResult, Report, ffsplit, is_stable, lms};
pub use framing::Framing;
pub(crate) use leases::silence_limit;
pub use server::{Arbiter, ArbiterOutput, ClientId};
pub use terms::{Algorithm, ArbiterError, Heuristics, Kind, ListType, Preference, Vote};
pub use wire::{ListedNode, MAX_MESSAGE, Message};
