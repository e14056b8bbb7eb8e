//! The arbiter on TCP: one thread, one loop, many clusters [QG-4.4].

use crate::os::files::write_unsent;
use std::io::{self, Read};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use super::tls_session::{ArbiterTls, TlsAcceptor, TlsSession};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use socket2::{Domain, Protocol, Socket, Type};
use std::collections::BTreeMap;
use totem_core::quorum::arbiter::{Arbiter, ArbiterOutput, ClientId};

/// Bytes that may wait for a client that does not read.
const MAX_UNSENT: usize = 1 << 20;
/// The longest wait, after which a request to stop is noticed.
const MAX_WAIT: Duration = Duration::from_millis(200);
/// How long no connection is accepted after the system had no file descriptor left for one.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// Options of an arbiter's server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArbiterServerOptions {
    /// Addresses; port 0 lets the system choose.
    pub listen: Vec<SocketAddr>,
    /// Most clients at one time; 0 sets no limit.
    pub max_clients: usize,
}

struct Connection {
    stream: TcpStream,
    from: SocketAddr,
    tls_session: Option<TlsSession>,
    unsent: Vec<u8>,
    lost: bool,
}

/// An arbiter with its sockets and clock.
pub struct ArbiterServer {
    arbiter: Arbiter,
    listeners: Vec<TcpListener>,
    clients: BTreeMap<ClientId, Connection>,
    acceptor: Option<TlsAcceptor>,
    max_clients: usize,
    next: u64,
    /// No connection is accepted until then.
    backoff_until: Option<Duration>,
    origin: Instant,
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(128)?;
    socket.set_nonblocking(true)?;
    Ok(socket.into())
}

impl ArbiterServer {
    /// Listens at all addresses that work.
    ///
    /// # Errors
    /// If none of them works.
    pub fn open(options: &ArbiterServerOptions) -> io::Result<ArbiterServer> {
        let (mut listeners, mut last) = (Vec::new(), io::Error::from(io::ErrorKind::AddrNotAvailable));
        for address in &options.listen {
            match listen(*address) {
                Ok(listener) => listeners.push(listener),
                Err(error) => last = error,
            }
        }
        if listeners.is_empty() {
            return Err(last);
        }
        Ok(ArbiterServer {
            arbiter: Arbiter::restarted(Duration::ZERO),
            listeners,
            clients: BTreeMap::new(),
            max_clients: options.max_clients,
            acceptor: None,
            next: 0,
            backoff_until: None,
            origin: Instant::now(),
        })
    }

    /// Requires TLS of nodes that connect from now on. Certificates that are renewed later are taken without a restart.
    ///
    /// # Errors
    /// The certificates are missing or cannot be used; then nothing changes.
    pub fn require_tls(&mut self, tls: &ArbiterTls) -> io::Result<()> {
        self.acceptor = Some(TlsAcceptor::read(tls)?);
        Ok(())
    }

    /// The addresses at which the arbiter listens.
    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.listeners.iter().filter_map(|l| l.local_addr().ok()).collect()
    }

    /// Serves until `stop` says so.
    ///
    /// # Errors
    /// If waiting fails.
    pub fn run(&mut self, stop: impl FnMut() -> bool) -> io::Result<()> {
        self.run_with_log(stop, |_| {})
    }

    /// Runs the arbiter, and logs refused or waiting nodes, and certificates that are new or expire within 30 days.
    ///
    /// # Errors
    /// If waiting fails.
    pub fn run_with_log(&mut self, mut stop: impl FnMut() -> bool, mut log: impl FnMut(&str)) -> io::Result<()> {
        while !stop() {
            self.wait()?;
            let now = self.origin.elapsed();
            if let Some(acceptor) = &mut self.acceptor {
                acceptor.refresh(now, &mut log);
            }
            self.accept(now);
            self.read(now, &mut log);
            if self.arbiter.poll_timeout().is_some_and(|at| at <= now) {
                self.arbiter.handle_timeout(now);
            }
            self.answer(now);
        }
        Ok(())
    }

    fn wait(&self) -> io::Result<()> {
        let due = [self.arbiter.poll_timeout(), self.backoff_until].into_iter().flatten().min();
        let wait = due.map_or(MAX_WAIT, |at| at.saturating_sub(self.origin.elapsed()).min(MAX_WAIT));
        let timeout = PollTimeout::try_from(wait.as_millis() as i32 + 1).unwrap_or(PollTimeout::MAX);
        let clients = self.clients.values().map(|c| {
            let writes = if c.unsent.is_empty() { PollFlags::empty() } else { PollFlags::POLLOUT };
            PollFd::new(c.stream.as_fd(), PollFlags::POLLIN | writes)
        });
        let listeners = self.listeners.iter().filter(|_| self.backoff_until.is_none());
        let listeners = listeners.map(|l| PollFd::new(l.as_fd(), PollFlags::POLLIN));
        let mut all: Vec<PollFd<'_>> = listeners.chain(clients).collect();
        match poll(&mut all, timeout) {
            Ok(_) | Err(nix::Error::EINTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn accept(&mut self, now: Duration) {
        if self.backoff_until.is_some_and(|until| now < until) {
            return;
        }
        self.backoff_until = None;
        for listener in &self.listeners {
            loop {
                let (stream, from) = match listener.accept() {
                    Ok(accepted) => accepted,
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                    // Without a free descriptor the connection stays in the queue, and `poll` would report it again at
                    // once.
                    Err(_) => {
                        self.backoff_until = Some(now + ACCEPT_BACKOFF);
                        break;
                    }
                };
                let full = self.max_clients > 0 && self.clients.len() >= self.max_clients;
                if full || stream.set_nonblocking(true).is_err() {
                    continue;
                }
                let _ = stream.set_nodelay(true);
                self.next += 1;
                let id = ClientId(self.next);
                let tls_session = self.acceptor.as_ref().map(TlsAcceptor::tls_session);
                self.clients.insert(id, Connection { stream, from, tls_session, unsent: Vec::new(), lost: false });
                self.arbiter.handle_connect(now, id);
            }
        }
    }

    fn read(&mut self, now: Duration, log: &mut dyn FnMut(&str)) {
        let mut buffer = [0; 16384];
        for (id, client) in &mut self.clients {
            // One buffer each iteration, so that no client keeps the others waiting.
            match client.stream.read(&mut buffer) {
                Ok(0) => client.lost = true,
                Ok(n) => match client.receive(&buffer[..n]) {
                    Ok(bytes) if bytes.is_empty() => {}
                    Ok(bytes) => {
                        self.arbiter.handle_bytes(now, *id, &bytes);
                        self.arbiter.poll_notice().iter().for_each(|text| log(text));
                    }
                    Err(error) => {
                        log(&format!("refused {}: {error}", client.from.ip()));
                        client.flush();
                        client.lost = true;
                    }
                },
                Err(e) if matches!(e.kind(), io::ErrorKind::Interrupted | io::ErrorKind::WouldBlock) => {}
                Err(_) => client.lost = true,
            }
        }
    }

    fn answer(&mut self, now: Duration) {
        loop {
            while let Some(output) = self.arbiter.poll_output() {
                match output {
                    ArbiterOutput::Send { to, bytes } => {
                        if let Some(client) = self.clients.get_mut(&to) {
                            client.send(&bytes);
                        }
                    }
                    ArbiterOutput::Close(id) => drop(self.clients.remove(&id)),
                }
            }
            self.clients.values_mut().for_each(Connection::flush);
            let lost: Vec<ClientId> = self.clients.iter().filter(|(_, c)| c.lost).map(|(id, _)| *id).collect();
            if lost.is_empty() {
                return;
            }
            for id in lost {
                self.clients.remove(&id);
                self.arbiter.handle_disconnect(now, id);
            }
        }
    }
}

impl Connection {
    fn receive(&mut self, bytes: &[u8]) -> io::Result<Vec<u8>> {
        match &mut self.tls_session {
            Some(tls_session) => tls_session.receive(bytes, &mut self.unsent),
            None => Ok(bytes.to_vec()),
        }
    }

    fn send(&mut self, message: &[u8]) {
        match &mut self.tls_session {
            Some(tls_session) => self.lost |= tls_session.send(message, &mut self.unsent).is_err(),
            None => self.unsent.extend_from_slice(message),
        }
        self.flush();
    }

    fn flush(&mut self) {
        if !self.lost {
            self.lost = write_unsent(&mut self.stream, &mut self.unsent).is_err() || self.unsent.len() > MAX_UNSENT;
        }
    }
}
