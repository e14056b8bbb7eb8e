//! Redundant links: framing, authentication and encryption of datagrams.
//!
//! [`Knet`] is the default link layer of Corosync 3: several links to every host, heartbeats on each, messages over
//! links that are up, fragments as large as the path allows, and every packet encrypted and signed if there is a key.
//! [`Secret`] is an encryption that only nodes of Metronome have, and also rejects recorded packets. The driver has a
//! socket for each link and passes datagrams in and out. This machine itself has no socket and no clock.

#[cfg(not(feature = "links"))]
mod absent;
mod anomaly;
#[cfg(feature = "links")]
mod crypto;
#[cfg(feature = "links")]
mod heartbeat;
mod introduction;
#[cfg(feature = "links")]
mod knet;
#[cfg(feature = "links")]
mod mtu;
mod output;
#[cfg(feature = "links")]
mod packet;
#[cfg(feature = "links")]
mod pause;
#[cfg(feature = "links")]
mod replay;
#[cfg(feature = "links")]
mod sealed;
#[cfg(feature = "links")]
mod siv;
#[cfg(feature = "links")]
mod watch;
#[cfg(feature = "links")]
mod window;

#[cfg(not(feature = "links"))]
pub use absent::Knet;
pub(crate) use anomaly::Anomaly;
#[cfg(feature = "links")]
pub use crypto::{Guard, KEY_LENGTH, KeyTooShort, Protection, Refused};
pub use introduction::{Contacts, Introduction};
#[cfg(feature = "links")]
pub use knet::{Knet, LinkStatus, Refusals, Settings};
pub use output::{Output, VmEvent};
#[cfg(feature = "links")]
pub use packet::{Body, Data, Heartbeat, Packet, PacketError};
#[cfg(feature = "links")]
pub use sealed::Secret;
#[cfg(feature = "links")]
pub use siv::Siv;
#[cfg(feature = "links")]
pub use window::{MAX_FRAGMENTS, MAX_MESSAGE};
