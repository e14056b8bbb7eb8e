//! Packs several messages into one frame, and splits large messages into several frames. [TM-13]
//!
//! A [`Packer`] turns messages into frames that wait for the token, and an [`Assembly`] turns the packets of all
//! senders back into messages. Messages are only delivered whole. Unfinished ones are dropped when their sender is
//! gone.

mod assembly;
mod packer;

pub use assembly::{Assembly, Mismatch, Stage};
pub use packer::{Frame, Packer};
