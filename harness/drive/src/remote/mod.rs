//! Remote hosts on real machines. They run agents for the cluster, over a connection from one of its nodes.
//!
//! A host runs [`serve`]; the node's side is part of [`drive`](crate::node::drive). Both have the same secret [`Key`].
//! A connection is TCP, encrypted by the Noise protocol (`NNpsk0`, X25519, ChaCha20-Poly1305). Without the key there is
//! no answer at all, and recorded traffic stays secret even if the key becomes known later. If a host answers with TLS,
//! it runs `pacemaker-remoted`. With the feature `pacemaker-remote`, the node then connects again with that protocol.
//!
//! Tools on the host, such as `crm_attribute`, `attrd_updater` and `crm_master`, which agents call, are answered by the
//! node at the other end, as if they ran on a node with the host's name.

pub(crate) mod channel;
mod connections;
mod host;
#[cfg(feature = "pacemaker-remote")]
mod pacemaker;

pub use channel::{Key, KeyError};
pub(crate) use connections::Connections;
pub use host::{HostAdapters, listen, serve};

use harness_node::Caller;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

/// The port on which hosts listen.
pub const PORT: u16 = 3121;

/// The most messages that wait to be sent over a connection, which ends if one more does not fit. A plan can order
/// several operations for each resource of a host at once, so only a peer that has stopped reading gets that far.
const MAX_UNSENT_MESSAGES: usize = 1 << 16;

/// The longest key for `pacemaker-remoted`, in bytes: the limit of OpenSSL 3.
pub(crate) const LONGEST_TLS_KEY: usize = 512;

/// A message over a connection, in either direction. Anything new goes inside these kinds; for the rules, see
/// `node::remote::message`, and [`control`](crate::control) for questions of tools.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Frame {
    /// A message between node and executor.
    Message(Vec<u8>),
    /// A question of a tool on the host: its number, the user who asks, and the line of the tool.
    Ask(u64, Caller, String),
    /// The answer to the question with this number.
    Answer(u64, String),
}

impl Frame {
    fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("writing to memory cannot fail")
    }

    /// `None` if this release does not know such a frame.
    fn decode(bytes: &[u8]) -> Option<Frame> {
        postcard::from_bytes(bytes).ok()
    }
}

/// Sends frames until their channel is closed.
///
/// A failed write shuts down only this direction. The reader reports the end of the connection, after the messages that
/// have already arrived.
async fn send_all(mut sender: channel::Sender, mut frames: mpsc::Receiver<Frame>) {
    while let Some(frame) = frames.recv().await {
        if sender.send(&frame.encode()).await.is_err() {
            break;
        }
    }
    drop(sender);
    while frames.recv().await.is_some() {}
}

#[cfg(test)]
mod tests;
