//! Corosync's local sockets, through which programs that use its libraries reach a ring member: Pacemaker, `sbd`,
//! `dlm_controld`, `corosync-qdevice` [CI-2 to CI-6].
//!
//! The ring's loop has [`Sockets`], with the [`Server`] that answers requests. All that a client can make slow has a
//! thread of its own: accepting it, its files, and copying its bytes. The two exchange batches, and bound what waits
//! for each other.

mod acceptor;
mod connection;
mod files;
mod io_thread;
mod rings;
#[cfg(test)]
mod tests;
mod token_hold;

pub(crate) use acceptor::{SHARED_MEMORY, listen};
pub(crate) use connection::Rings;
pub(crate) use files::Owner;

use crate::priority;
use crate::queues::{self, ENVELOPE, Ordered, Orders};
use crate::threads;
use acceptor::{Acceptor, Settings};
use io_thread::{ClientEvent, Command, IoThread};
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;
use token_hold::{TokenHold, Traffic};
use totem_core::config::Config;
use totem_core::ipc::{KeyStore, Output, Server, Service};
use totem_core::member::{self, Member};
use totem_core::quorum::{Level, LogLine};
use totem_core::ring::State;

/// The most bytes that wait for clients which do not read, all together. Beyond that, the one with the most is
/// disconnected.
const BACKLOG: usize = 256 << 20;
/// With this file, the libraries look for the sockets elsewhere [CI-2].
const FORCE_FILESYSTEM_SOCKETS: &str = "/etc/libqb/force-filesystem-sockets";

/// The ring's end of the sockets.
pub struct Sockets {
    server: Server,
    orders: Orders<Command>,
    client_events: Ordered<Vec<ClientEvent>>,
    /// Bytes of outputs that the thread has not taken yet.
    untaken: Arc<AtomicUsize>,
    thread: Option<JoinHandle<()>>,
    log: Vec<LogLine>,
    has_device: bool,
    token_hold: TokenHold,
}

impl Sockets {
    /// Opens the sockets for `server`, whose member has not run yet.
    ///
    /// # Errors
    /// If another ring member in this network namespace has them, or this process is not root's: Pacemaker trusts no
    /// other [CI-3.1].
    pub fn open(server: Server, config: &Config) -> io::Result<Sockets> {
        if !rustix::process::geteuid().is_root() {
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, "only root can open them"));
        }
        let counts_votes = config.quorum.provider.is_some();
        let services = Service::ALL.into_iter().filter(|service| counts_votes || *service != Service::Votequorum);
        let mut sockets = Sockets::at(server, services, Settings::usual())?;
        if Path::new(FORCE_FILESYSTEM_SOCKETS).exists() {
            sockets.log.push(warning(format!(
                "programs do not find the local sockets while there is a file {FORCE_FILESYSTEM_SOCKETS}"
            )));
        }
        Ok(sockets)
    }

    fn at(server: Server, services: impl Iterator<Item = Service>, settings: Settings) -> io::Result<Sockets> {
        let ((orders, commands), (event_sender, client_events)) = (queues::orders()?, queues::orders()?);
        let untaken = Arc::new(AtomicUsize::new(0));
        let io_thread = IoThread::new(Acceptor::open(services, settings)?, commands, event_sender, untaken.clone())?;
        let thread = threads::spawn("local-sockets", move || {
            priority::below_ring();
            io_thread.run();
        })?;
        Ok(Sockets {
            server,
            orders,
            client_events,
            untaken,
            thread: Some(thread),
            log: Vec::new(),
            has_device: false,
            token_hold: TokenHold::default(),
        })
    }

    /// When to call [`work`](Self::work) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.server.poll_timeout()
    }

    /// How long the iteration that begins should leave datagrams in their sockets, so that the token takes a client's
    /// next message along: 2 ms at most, and only where this member has lately always been the next to send.
    pub fn keeps_token(&mut self, now: Duration, member: &Member) -> Option<Duration> {
        let member::Status { ring, synchronising, outgoing, .. } = member.status();
        let changes = synchronising || ring.state != State::Operational;
        let needs_token = changes || outgoing + ring.queued > 0 || ring.high_delivered != ring.high_seq;
        self.token_hold
            .wait(now, Traffic { sent: ring.counters.mcast_tx, received: ring.counters.mcast_rx, needs_token })
    }

    /// Takes what clients have done since the last call.
    pub fn receive(&mut self) {
        self.client_events.silence();
        while let Ok(all) = self.client_events.take() {
            for event in all {
                match event {
                    ClientEvent::Connected(id, peer) => self.server.handle_connect(id, peer),
                    ClientEvent::Request(id, request) => self.server.handle_request(id, request),
                    ClientEvent::HungUp(id) => self.server.handle_hang_up(id),
                    ClientEvent::Log(line) => self.log.push(line),
                }
            }
        }
    }

    /// Serves waiting requests, see [`Server::work`].
    pub fn work(&mut self, now: Duration, member: &mut Member, store: &mut dyn KeyStore) {
        self.server.work(now, member, store);
    }

    /// Takes an output of the member, see [`Server::handle_output`].
    pub fn note(&mut self, output: &member::Output) -> bool {
        self.server.handle_output(output)
    }

    /// Takes the result of a reload, see [`Server::handle_reloaded`].
    pub fn reloaded(&mut self, used: bool) {
        self.server.handle_reloaded(used);
    }

    /// Whether a client has taken the place of the quorum device.
    pub fn has_device(&self) -> bool {
        self.has_device
    }

    /// Sends clients what there is for them. Returns lines for the log.
    pub fn send(&mut self) -> Vec<LogLine> {
        let (mut outputs, mut bytes) = (Vec::new(), 0);
        let is_stuck = self.untaken.load(Ordering::Relaxed) > BACKLOG;
        while let Some(output) = self.server.poll_output() {
            match output {
                Output::Log(line) => self.log.push(line),
                Output::Device => self.has_device = true,
                Output::Event(id, _) if is_stuck => {
                    self.server.handle_hang_up(id);
                    self.orders.give(Command::Close(id));
                }
                output => {
                    bytes += ENVELOPE + if let Output::Event(_, event) = &output { event.size() } else { 0 };
                    outputs.push(output);
                }
            }
        }
        if !outputs.is_empty() {
            self.untaken.fetch_add(bytes, Ordering::Relaxed);
            self.orders.give(Command::Deliver(outputs, bytes));
        }
        std::mem::take(&mut self.log)
    }
}

/// What to wait for. When it is readable, call [`Sockets::receive`].
impl AsFd for Sockets {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.client_events.as_fd()
    }
}

/// Clients get their last answers, and then see the end of their connections.
impl Drop for Sockets {
    fn drop(&mut self) {
        self.send();
        self.orders.give(Command::End);
        // An error means that it has panicked, and has closed everything.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn warning(text: String) -> LogLine {
    LogLine { level: Level::Warning, subsystem: "MAIN", text }
}

/// The line for the log of a member that goes on without the sockets.
pub fn not_opened(error: &io::Error) -> String {
    let why = match error.kind() {
        io::ErrorKind::AddrInUse => "another ring member on this machine has them".to_owned(),
        _ => error.to_string(),
    };
    format!(
        "Corosync's local sockets are not opened, so programs that use its libraries do not find this member: {why}"
    )
}
