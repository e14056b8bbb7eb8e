//! Upgrading a cluster one node at a time, while its services run.
//!
//! Whenever a node joins, all introduce themselves: their release, the message [formats](Release::formats) that they
//! speak, and the features of their program. Introductions travel in the total order like all messages, so every member
//! comes to the same answer at the same point.
//!
//! 1. Each node is stopped, gets the new release, and is started again. Members use the oldest format meanwhile, and
//!    each node can go back.
//! 2. When [`Node::upgrade`](super::Node::upgrade) shows that all nodes run the new release, an administrator confirms
//!    the upgrade: [`Node::confirm_upgrade`](super::Node::confirm_upgrade).
//! 3. From then on members use the newer format, keep its number on their disks, and the old release can no longer take
//!    part.
//!
//! The oldest release that this one works with is 0.6.0. A node that meets an older one names it in its log. If that
//! member may be running the cluster, the node ends and stays down. Otherwise it makes that member do so.
//!
//! ```
//! # use harness_node::{Node, NodeConfig, Stored};
//! # use std::time::Duration;
//! # let conf = "totem {\n version: 2\n transport: udpu\n}\n\
//! #     nodelist {\n node {\n ring0_addr: 10.0.0.1\n name: n1\n nodeid: 1\n }\n}\n";
//! # let config = NodeConfig::new("n1", &["10.0.0.1".parse()?], conf, Duration::ZERO)?;
//! # let mut node = Node::new(config, Stored::default(), Duration::ZERO)?;
//! # let now = Duration::ZERO;
//! println!("{}", node.upgrade());
//! match node.confirm_upgrade(now, &[]) {
//!     Ok(format) => println!("asked for: done when the status says that format {format} is confirmed"),
//!     Err(why) => println!("not yet: {why}"),
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod members;
mod status;

pub use status::{Refusal, Release, Status, Waits};

pub(crate) use members::{Members, NewFormat};

#[cfg(test)]
mod tests;
