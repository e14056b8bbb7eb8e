//! The daemon's interfaces to its machine: Corosync's IPC sockets, and notifications to the service manager.

use harness_drive::control_handler::ControlHandler;
use harness_drive::ipc::Sockets;
use harness_drive::notify::Manager;
use harness_drive::ring::RingDriver;
use harness_node::Event;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;
use totem_core::config::Config;
use totem_core::ipc::Server;
use totem_core::member::Output;
use totem_core::quorum::LogLine;

/// The default has neither.
#[derive(Default)]
pub(super) struct Daemon {
    sockets: Option<Sockets>,
    manager: Option<Manager>,
    /// Whether the ring or its quorum has changed since the manager was told.
    changed: bool,
    iterations: u64,
}

impl Daemon {
    pub(super) fn new() -> Daemon {
        Daemon { manager: Manager::of_environment(), ..Daemon::default() }
    }

    /// Opens the sockets. Returns a waker that becomes readable when clients have sent requests.
    pub(super) fn open(&mut self, config: &Config) -> io::Result<OwnedFd> {
        self.sockets.insert(Sockets::open(Server::new(), config)?).as_fd().try_clone_to_owned()
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        let sockets = self.sockets.as_ref().and_then(Sockets::poll_timeout);
        sockets.into_iter().chain(self.manager.as_ref().and_then(Manager::due)).min()
    }

    /// As [`Sockets::keeps_token`].
    pub(super) fn keeps_token(&mut self, driver: &mut RingDriver) -> Option<Duration> {
        self.sockets.as_mut()?.keeps_token(driver.now(), driver.member())
    }

    /// Takes an output of the member. Returns whether it is for a client alone.
    pub(super) fn note(&mut self, output: &Output) -> bool {
        self.changed |= matches!(output, Output::Synchronized(_) | Output::Quorum(_));
        self.sockets.as_mut().is_some_and(|sockets| sockets.note(output))
    }

    pub(super) fn reloaded(&mut self, used: bool) {
        self.sockets.iter_mut().for_each(|sockets| sockets.reloaded(used));
    }

    /// Whether a client is the quorum device.
    pub(super) fn has_device(&self) -> bool {
        self.sockets.as_ref().is_some_and(Sockets::has_device)
    }

    /// Serves the clients, after an iteration of the ring's event loop.
    pub(super) fn work(&mut self, readable: bool, driver: &mut RingDriver, handler: &mut ControlHandler) {
        let Some(sockets) = &mut self.sockets else { return };
        if readable {
            sockets.receive();
        }
        sockets.work(driver.now(), driver.member(), handler);
    }

    /// Flushes output to the clients, and only then notifies the service manager, so that dependent services find the
    /// sockets ready. Returns lines for the log.
    pub(super) fn send(&mut self, driver: &mut RingDriver, config: &Config) -> Vec<LogLine> {
        let log = self.sockets.as_mut().map(Sockets::send).unwrap_or_default();
        let Some(manager) = &mut self.manager else { return log };
        let now = driver.now();
        let status = driver.member().status();
        if !status.synchronising && std::mem::take(&mut self.changed) {
            let name = |id: u32| config.node(id).and_then(|node| node.name.clone()).unwrap_or_else(|| id.to_string());
            let members = status.ring.members.iter().map(|node| name(node.0)).collect();
            manager.hear(&Event::Quorum(status.quorate));
            manager.hear(&Event::Ring { id: status.ring.ring.to_string(), members });
        }
        self.iterations += 1;
        manager.tick(now, self.iterations);
        log
    }
}
