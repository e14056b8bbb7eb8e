//! Carries out the decisions of [`harness_node::supervisor`] and [`harness_node::feeder`] on a machine.
//!
//! [`Supervision`] is the node's side, and [`supervise()`] the second process. Each starts the other again when it
//! ends. If both end at once, only fencing can make sure that the resources are gone.

mod node;
pub(crate) mod notices;
mod ports;
mod process;
mod record;
#[doc(hidden)]
pub mod ring_only;
mod sbd;
pub mod takeover;
mod watchdog;

pub use node::{Supervision, step_aside};
pub use process::supervise;
pub use record::Record;
pub(crate) use record::agents_directory;
pub use sbd::Sbd;
pub(crate) use sbd::is_sbd;
pub use watchdog::Feeding;

use harness_node::supervisor::Message;
use serde::{Deserialize, Serialize};

/// What a node sends its supervisor, as a line of JSON. Both run the same release.
#[derive(Clone, Serialize, Deserialize)]
enum Line {
    /// The node's process id.
    Process(u32),
    Peers(notices::Peers),
    Message(Message),
}

fn json_line(value: &impl Serialize) -> std::io::Result<Vec<u8>> {
    let mut line = serde_json::to_vec(value)?;
    line.push(b'\n');
    Ok(line)
}
