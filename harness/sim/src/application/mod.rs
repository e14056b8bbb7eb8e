//! The code under test that a user brings: agents, replicated states and programs.

pub(crate) mod native_agents;
#[cfg(feature = "programs")]
pub(crate) mod programs;
pub(crate) mod replicated;

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;

/// A closure or value of the test, with the traits that a simulation needs.
pub(crate) struct Opaque<T: ?Sized>(pub(crate) Arc<T>);

impl<T: ?Sized> Clone for Opaque<T> {
    fn clone(&self) -> Self {
        Opaque(self.0.clone())
    }
}

impl<T: ?Sized> fmt::Debug for Opaque<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

// After the test's code has panicked, the simulation does not continue, so nothing sees its half-finished state.
impl<T: ?Sized> UnwindSafe for Opaque<T> {}
impl<T: ?Sized> RefUnwindSafe for Opaque<T> {}
