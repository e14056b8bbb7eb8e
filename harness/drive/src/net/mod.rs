//! Network sockets between members.

mod encryption;
mod interfaces;
#[cfg(feature = "node")]
#[doc(hidden)]
pub mod invitation;
pub(crate) mod liveness;
pub mod transport;
pub mod udp;
