//! Carries out the decisions of [`harness_node::supervisor`] and [`harness_node::feeder`] on a machine.
//!
//! [`Guard`] is the node's side, and [`supervise()`] the second process. Each starts the other again when it ends. If
//! both end at once, only fencing can make sure that the resources are gone.

mod feeding;
mod node;
pub(crate) mod notices;
mod record;
pub mod room;
mod sbd;
mod supervisor;

pub use feeding::Feeding;
pub use node::{Guard, step_aside};
pub use record::Record;
pub(crate) use record::agents_folder;
pub use sbd::Sbd;
pub use supervisor::supervise;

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
