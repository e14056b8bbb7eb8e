//! Programs as users wrote them against the released crates. Their text is frozen: when one does not compile, or does not run
//! to its end, the change under test breaks the programs of users, and it is the change that has to give way.
//!
//! Each of them does what an embedder may: it matches public enums without a wildcard and writes public structs with all their
//! fields. `embed.rs` beside them is the example of release 0.1.0, whole, as a test of its own; `test_my_service.rs` is one of 0.2.0.

// What later toolchains think of it, or what has been deprecated since, is no reason to touch it.
#![allow(warnings, clippy::all)]

mod act;
mod decide;
#[cfg(feature = "drive")]
mod drive;
#[cfg(feature = "drive")]
mod fleet;
#[cfg(feature = "console")]
mod reexports;
mod ring;
#[cfg(feature = "sim")]
mod simulate;
mod store;
#[cfg(feature = "sim")]
mod test_my_service;

// Everything else that was public, written by `paths.py` beside it.
#[cfg(feature = "console")]
#[rustfmt::skip]
mod paths;
