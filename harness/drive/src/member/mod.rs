//! A ring member on a machine: its event loop, keys, stored sequence and control requests.

#[cfg(feature = "node")]
pub mod control_handler;
#[cfg(feature = "node")]
mod counters;
pub mod event_loop;
pub mod keys;
#[doc(hidden)]
pub mod queues;
pub mod ring;
mod sequence_store;
