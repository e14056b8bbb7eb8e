//! Accepts connections of authorised clients [CI-2, CI-3].

use super::connection::{Connection, FOLDER, Rings};
use super::files::Owner;
use rustix::process::{Resource, getrlimit};
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::PathBuf;
use std::time::Duration;
use totem_core::ipc::{AccessList, ClientId, HELLO, Peer, Refusal, Service, is_hello, welcome};

/// The most connections. Each has 3 MiB of shared memory.
const CONNECTIONS: usize = 1024;
/// The descriptors of a connection: its stream, and six files.
const DESCRIPTORS: u64 = 7;
/// The most callers that have not completed the handshake.
const CALLERS: usize = 64;
/// A directory of this age is not that of a connection which is being made.
const ABANDONED: Duration = Duration::from_secs(60);
/// Where the files of connections are.
pub(crate) const SHARED_MEMORY: &str = "/dev/shm";

fn address(name: &str) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(format!("{name:\0<107}"))
}

fn bind(address: &SocketAddr) -> io::Result<UnixListener> {
    if !cfg!(all(target_pointer_width = "64", target_endian = "little")) {
        return Err(io::Error::new(ErrorKind::Unsupported, "they require a 64-bit little-endian machine"));
    }
    let listener = UnixListener::bind_addr(address)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Opens the non-blocking socket that the libraries know by this name.
pub(crate) fn listen(name: &str) -> io::Result<UnixListener> {
    bind(&address(name)?)
}

/// Where the sockets and files are, and how many there may be.
pub(super) struct Settings {
    /// What the names of the sockets begin with. The libraries know only the empty text.
    pub(super) prefix: String,
    pub(super) memory: PathBuf,
    pub(super) connections: usize,
    pub(super) backlog: usize,
}

impl Settings {
    /// Clients get half of the descriptors that this process may have.
    pub(super) fn usual() -> Settings {
        let limit = getrlimit(Resource::Nofile).current.map_or(usize::MAX, |files| (files / 2 / DESCRIPTORS) as usize);
        let connections = limit.min(CONNECTIONS);
        Settings { prefix: String::new(), memory: SHARED_MEMORY.into(), connections, backlog: super::BACKLOG }
    }

    pub(super) fn address(&self, service: Service) -> io::Result<SocketAddr> {
        address(&format!("{}{}", self.prefix, service.name()))
    }

    /// Removes the directories that a crash has left.
    fn sweep(&self) {
        let is_left = |found: fs::Metadata| {
            let age = found.modified().ok().and_then(|at| at.elapsed().ok());
            found.is_dir() && found.uid() == rustix::process::geteuid().as_raw() && age > Some(ABANDONED)
        };
        for entry in fs::read_dir(&self.memory).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(FOLDER) && entry.metadata().is_ok_and(is_left) {
                // What stays only takes memory.
                let _ = fs::remove_dir_all(entry.path());
            }
        }
    }
}

/// A process that has connected, and has not been answered yet.
struct Caller {
    stream: UnixStream,
    service: Service,
    pid: u32,
    owner: Owner,
    hello: Vec<u8>,
}

#[derive(Debug, thiserror::Error)]
#[error("Denied connection attempt from {}:{}{reason}", owner.uid, owner.gid)]
pub(super) struct Denied {
    owner: Owner,
    reason: Reason,
}

#[derive(Debug, thiserror::Error)]
enum Reason {
    #[error("")]
    Access(Refusal),
    #[error(": the limit is {0} connections, half of them for one user other than root")]
    Limit(usize),
    #[error(": {}: {}", .0.display(), .1)]
    Memory(PathBuf, io::Error),
}

pub(super) struct Acceptor {
    pub(super) settings: Settings,
    pub(super) listeners: Vec<(Service, UnixListener)>,
    pub(super) access_list: AccessList,
    callers: BTreeMap<ClientId, Caller>,
    /// The user of each connection, until the server has forgotten it.
    users: BTreeMap<ClientId, u32>,
}

impl Acceptor {
    pub(super) fn open(services: impl Iterator<Item = Service>, settings: Settings) -> io::Result<Acceptor> {
        let open = |service| Ok((service, bind(&settings.address(service)?)?));
        let listeners = services.map(open).collect::<io::Result<_>>()?;
        settings.sweep();
        Ok(Acceptor {
            settings,
            listeners,
            access_list: AccessList::default(),
            callers: BTreeMap::new(),
            users: BTreeMap::new(),
        })
    }

    /// Takes the next caller of a listener, under the name `id`. Returns its stream, to wait for.
    pub(super) fn accept(&mut self, listener: usize, id: ClientId) -> io::Result<&UnixStream> {
        let (service, listener) = &self.listeners[listener];
        let (stream, _) = listener.accept()?;
        stream.set_nonblocking(true)?;
        // The process id is 0 for a process in another PID namespace.
        let peer = nix::sys::socket::getsockopt(&stream, nix::sys::socket::sockopt::PeerCredentials)?;
        if self.callers.len() >= CALLERS {
            // Unauthorised callers are evicted first, so that they cannot lock others out.
            let rank = |(id, caller): (&ClientId, &Caller)| {
                (self.access_list.admit(caller.owner.uid, caller.owner.gid).is_ok(), *id)
            };
            self.callers.iter().map(rank).min().and_then(|(_, oldest)| self.callers.remove(&oldest));
        }
        let owner = Owner { uid: peer.uid(), gid: peer.gid() };
        let caller = Caller { stream, service: *service, pid: peer.pid() as u32, owner, hello: Vec::new() };
        Ok(&self.callers.entry(id).or_insert(caller).stream)
    }

    /// Reads from a caller, and answers it when its handshake is complete. Returns its connection then.
    ///
    /// # Errors
    /// The caller was refused.
    pub(super) fn handshake(&mut self, id: ClientId) -> Result<Option<Connection>, Denied> {
        let Some(mut caller) = self.callers.remove(&id) else { return Ok(None) };
        let missing = (HELLO - caller.hello.len()) as u64;
        let read = (&caller.stream).take(missing).read_to_end(&mut caller.hello);
        if read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            self.callers.insert(id, caller);
            return Ok(None);
        }
        let Caller { mut stream, service, pid, owner, hello } = caller;
        if !hello.as_slice().try_into().is_ok_and(is_hello) {
            return Ok(None);
        }
        // An empty stream has space for the answer. If it cannot be written, the caller is gone.
        match self.admit(service, owner) {
            Ok((rings, answer)) if stream.write_all(&answer).is_ok() => {
                self.users.insert(id, owner.uid);
                let program = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
                Ok(Some(Connection::new(Peer::new(service, pid, owner.uid, program.trim_end()), stream, rings)))
            }
            Ok(_) => Ok(None),
            Err(reason) => {
                let refusal = if let Reason::Access(refusal) = reason { refusal } else { Refusal::Full };
                let _ = stream.write_all(&welcome(Err(refusal)));
                if refusal == Refusal::TryAgain { Ok(None) } else { Err(Denied { owner, reason }) }
            }
        }
    }

    fn admit(&self, service: Service, owner: Owner) -> Result<(Rings, Vec<u8>), Reason> {
        self.access_list.admit(owner.uid, owner.gid).map_err(Reason::Access)?;
        let (all, own) = (self.settings.connections, self.users.values().filter(|uid| **uid == owner.uid).count());
        if self.users.len() >= all || (owner.uid != 0 && own >= all / 2) {
            return Err(Reason::Limit(all));
        }
        Rings::create(&self.settings.memory, service.name(), owner)
            .map_err(|error| Reason::Memory(self.settings.memory.clone(), error))
    }

    /// Nothing of a connection is left.
    pub(super) fn forget(&mut self, id: ClientId) {
        self.users.remove(&id);
    }
}
