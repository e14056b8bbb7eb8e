//! The cluster client that the command line tools, `crm` and the web console share.
//!
//! [`NodeClient`] sends requests to a running node over its control socket. All calls block.
//!
//! ```no_run
//! let node = harness_client::NodeClient::at(None);
//! println!("online: {}", node.status()?.online.join(" "));
//! # Ok::<(), harness_client::ClientError>(())
//! ```
//!
//! This crate is a part of the program `metronome`. To embed the engine, use `harness`.

mod cleanup;
pub mod clock;
mod fencing;
#[doc(hidden)]
pub mod forecast;
pub mod history;
mod instances;
mod node;
pub mod playground;
mod quorum;
pub mod resource_agents;
mod resource_checks;
#[doc(hidden)]
pub mod risks;
mod waiting;

pub use cleanup::cleanup_requests;
pub use fencing::{fencing_event, fencing_history};
pub use instances::{Instance, instances};
pub use node::{CibResponse, ClientError, NodeClient, xpath_literal};
pub use quorum::ignores_majority;
pub use resource_checks::devices_without_target;
pub use waiting::waiting_reasons;
