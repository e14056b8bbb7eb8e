//! Released forms of what the code has other types or names for.

pub mod errand;

/// The former names of [`supervisor`](crate::supervisor).
pub mod guard {
    pub use crate::supervisor::{Feeding, Record, Sbd, Supervision as Guard, step_aside, supervise};

    /// The former names of [`takeover`](crate::supervisor::takeover).
    pub mod room {
        pub use crate::supervisor::takeover::{TakeoverSocket as Room, ask};
    }
}
