//! A member's threads, clock and queues.

pub(crate) mod background;
pub(crate) mod clock;
pub(crate) mod coop;
pub(crate) mod engine;
pub(crate) mod ensemble;
pub(crate) mod event_loop;
pub(crate) mod feed;
pub(crate) mod inbox;
pub(crate) mod ordered_watch;
pub(crate) mod reads;
pub(crate) mod ring;
#[cfg(feature = "sim")]
pub(crate) mod stepped;
pub(crate) mod timers;
pub(crate) mod vm_pauses;
