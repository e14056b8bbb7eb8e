//! The services for programs on the member's own machine that use Corosync's libraries: `libcmap`, `libcfg`, `libcpg`,
//! `libquorum` and `libvotequorum` [CI-7 to CI-12].
//!
//! A [`Server`] runs alongside a [`Member`](crate::Member). The driver passes in connections, their [requests](Request)
//! and the member's outputs, and sends the server's [messages](Message) back. The driver implements the transport
//! ([CI-4]); [`AccessList`] says who may connect. All layouts are those of 64-bit little-endian machines.
//!
//! In each iteration of its event loop the driver
//!
//! 1. calls [`Server::handle_connect`], [`handle_request`](Server::handle_request) and
//!    [`handle_hang_up`](Server::handle_hang_up), which only take note;
//! 2. passes all outputs of the member through [`Server::handle_output`];
//! 3. calls [`Server::work`], which does a bounded amount, and passes the member's outputs through again;
//! 4. takes [`Server::poll_output`] until `None`, and waits no longer than [`Server::poll_timeout`].

mod cfg;
mod clients;
mod cmap;
mod cpg;
mod handshake;
mod quorum;
mod reply;
mod request;
mod server;
#[cfg(test)]
mod tests;
mod votequorum;

pub use cfg::{LinkState, NodeStatus};
pub use clients::{ClientId, Output, Peer, RECEIPT};
pub use cmap::KeyStore;
pub use handshake::{AccessList, HELLO, Refusal, Service, is_hello, welcome};
pub use reply::Message;
pub use request::{MAX_MESSAGE, Malformed, Request};
pub use server::{Server, Status};
