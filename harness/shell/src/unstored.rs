//! Lets a command finish although too few nodes could store one of its changes, and makes it fail afterwards.
//!
//! Such a change is in effect. A restart that ended there would leave its resource stopped.

use cib_core::cib::Code;
use std::sync::atomic::{AtomicBool, Ordering};

/// The error with which the command ends.
pub const ERROR: &str = "the change is in effect, but may be lost";

static IS_UNSTORED: AtomicBool = AtomicBool::new(false);

/// Takes a node's result of a change, and returns the one with which the command continues.
pub(crate) fn defer(result: Result<(), Code>) -> Result<(), Code> {
    if result != Err(Code::CibSave) {
        return result;
    }
    IS_UNSTORED.store(true, Ordering::Relaxed);
    Ok(())
}

/// Whether a change since the last call may be lost. The caller has to fail then.
pub fn take() -> bool {
    IS_UNSTORED.swap(false, Ordering::Relaxed)
}

/// The same, but the failure stays due.
pub(crate) fn is_due() -> bool {
    IS_UNSTORED.load(Ordering::Relaxed)
}
