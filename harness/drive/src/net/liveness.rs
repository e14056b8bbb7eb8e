//! Tells the members of a ring at once when one of them has ended.
//!
//! What the network says about a port may come from a router or a firewall, and anybody can forge it. So members with
//! redundant links have *liveness connections*: each keeps a TCP connection to every other one, on which nothing is
//! ever sent. When the last process is gone that holds the other end, the kernel of its machine closes the connection
//! gracefully (`FIN`). Then the member is [asked](Member::handle_hang_up) whether it is there, and has ended if it does
//! not answer. A connection that is reset says nothing. Where a firewall lets no connection through, only silence
//! tells.
//!
//! The supervisor of a node [holds](SharedConnections) the same ends, because services may run as long as it lives.

use crate::queues::{self, Ordered, Orders};
use crate::{sys, threads};
use nix::sys::socket::{ControlMessage, MsgFlags, sendmsg};
use socket2::{Domain, Protocol, SockRef, Socket, TcpKeepalive, Type};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};
use tokio::task::{AbortHandle, JoinSet};
use totem_core::link::Knet;
use totem_core::member::Member;
use totem_core::wire::NodeId;

/// The most connections of others that are held, and what fits into one message to the supervisor (unix(7),
/// `SCM_MAX_FD`).
const MAX_CONNECTIONS: usize = 250;
/// How far the port of a link's connections is above that of its datagrams: `metronome setup` hands out its files at
/// that one, and a node has up to eight links.
const PORT_OFFSET: u16 = 10;
/// How long an attempt to connect may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How soon a connection that has ended or failed is made again. Each further attempt waits twice as long, up to
/// `MAX_BACKOFF`.
const MIN_BACKOFF: Duration = Duration::from_millis(200);
const MAX_BACKOFF: Duration = Duration::from_secs(10);

/// The other members, as far as they matter here.
#[derive(Clone, Default, PartialEq, Eq)]
struct Peers {
    /// Who may hold a connection to this member.
    from: BTreeSet<IpAddr>,
    /// Where the others take connections, by host and link.
    to: BTreeMap<(NodeId, u8), Endpoints>,
}

/// This member's end of a connection, and the other one.
type Endpoints = (SocketAddr, SocketAddr);

/// A command to the thread.
enum Command {
    Peers(Peers),
    /// Take connections for the link with this address.
    Listen(SocketAddr, std::net::TcpListener),
    /// Take no more for it. Those that were made stay, because their end would say that this member has ended.
    Close(SocketAddr),
}

fn with_port(mut address: SocketAddr, port: u16) -> SocketAddr {
    address.set_port(port);
    address
}

/// The liveness connections of one member. A thread of their own maintains them. Its descriptor is readable when one
/// has ended.
pub(crate) struct Liveness {
    links: BTreeMap<u8, SocketAddr>,
    /// The port for connections, by the address of its link.
    ports: BTreeMap<SocketAddr, u16>,
    peers: Peers,
    send: Option<UnboundedSender<Command>>,
    ended: Ordered<NodeId>,
    kept: Option<OwnedFd>,
    thread: Option<JoinHandle<()>>,
}

impl Liveness {
    /// Takes connections at the addresses of the links. If they are `supervised`, others hold them, too, who have
    /// [`kept`](Self::kept). Then the ports follow those of the links, if they are free, so that firewalls can let them
    /// through.
    ///
    /// # Errors
    /// A system call fails.
    pub(crate) fn open(links: &BTreeMap<u8, SocketAddr>, supervised: bool) -> io::Result<Liveness> {
        let kept = if supervised { Some(SharedConnections::new()?) } else { None };
        let copy = kept.as_ref().map(|kept| kept.held.as_fd().try_clone_to_owned()).transpose()?;
        let (send, inbox) = mpsc::unbounded_channel();
        let (hang_ups, ended) = queues::orders()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let run = move || {
            // Only nodes raise their priority.
            #[cfg(feature = "node")]
            crate::priority::ordinary();
            runtime.block_on(maintain(inbox, hang_ups, kept));
        };
        let thread = Some(threads::spawn("liveness", run)?);
        let (ports, peers) = Default::default();
        let mut liveness =
            Liveness { links: BTreeMap::new(), ports, peers, send: Some(send), ended, kept: copy, thread };
        liveness.listen_at(links)?;
        Ok(liveness)
    }

    /// The links have these addresses from here on.
    ///
    /// # Errors
    /// A system call fails.
    pub(crate) fn listen_at(&mut self, links: &BTreeMap<u8, SocketAddr>) -> io::Result<()> {
        for old in std::mem::replace(&mut self.links, links.clone()).into_values() {
            if !links.values().any(|own| *own == old) {
                self.ports.remove(&old);
                self.send(Command::Close(old));
            }
        }
        for &own in links.values() {
            if self.ports.contains_key(&own) {
                continue;
            }
            let beside = own.port().checked_add(PORT_OFFSET).filter(|_| self.kept.is_some());
            let listener = listen(with_port(own, beside.unwrap_or(0))).or_else(|_| listen(with_port(own, 0)))?;
            self.ports.insert(own, listener.local_addr()?.port());
            self.send(Command::Listen(own, listener));
        }
        Ok(())
    }

    fn send(&self, update: Command) {
        // The thread ends only with this value.
        let _ = self.send.as_ref().map(|send| send.send(update));
    }

    /// What keeps the connections of others open after this process has ended.
    pub(crate) fn kept(&self) -> Option<BorrowedFd<'_>> {
        self.kept.as_ref().map(AsFd::as_fd)
    }

    /// Follows the member's links: who is there, and where.
    pub(crate) fn follow(&mut self, now: Duration, member: &mut Member) {
        let look = |links: &mut Knet| {
            let ports = self.links.iter().filter_map(|(link, own)| Some((*link, *self.ports.get(own)?)));
            links.set_liveness_ports(ports.collect());
            let endpoints = |(host, link, to)| Some(((host, link), (*self.links.get(&link)?, to)));
            Peers {
                from: links.links().map(|link| link.remote.ip()).collect(),
                to: links.liveness_endpoints().filter_map(endpoints).collect(),
            }
        };
        let peers = member.with_links(now, look).unwrap_or_default();
        if self.peers != peers {
            self.peers = peers.clone();
            self.send(Command::Peers(peers));
        }
    }

    /// The members whose machines have closed a connection since the last call.
    pub(crate) fn ended(&mut self) -> impl Iterator<Item = NodeId> {
        self.ended.silence();
        std::iter::from_fn(|| self.ended.take().ok())
    }
}

impl AsFd for Liveness {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.ended.as_fd()
    }
}

impl Drop for Liveness {
    fn drop(&mut self) {
        self.send = None;
        if let Some(thread) = self.thread.take() {
            // An error means that it has panicked. Nothing is left to wait for.
            let _ = thread.join();
        }
    }
}

/// Listens at an address that the machine may not have yet.
fn listen(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    sys::allow_nonlocal_bind(&socket, address)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    // The ends that a supervisor holds do not keep the port from a node that returns.
    socket.set_reuse_address(true)?;
    // Connections inherit this: they are reset, which says nothing, until it is certain that everybody holds them who
    // has to.
    socket.set_linger(Some(Duration::ZERO))?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(128)?;
    Ok(socket.into())
}

/// Notices when the machine at the other end disappears silently, and keeps firewalls on the way from forgetting the
/// connection.
fn keep_alive(connection: &TcpStream) -> io::Result<()> {
    let often =
        TcpKeepalive::new().with_time(Duration::from_secs(10)).with_interval(Duration::from_secs(3)).with_retries(3);
    SockRef::from(connection).set_tcp_keepalive(&often)
}

/// Keeps all connections until the command channel closes.
async fn maintain(
    mut inbox: UnboundedReceiver<Command>,
    hang_ups: Orders<NodeId>,
    mut kept: Option<SharedConnections>,
) {
    let (arrive, mut arrived) = mpsc::channel(1);
    // Both end with this function.
    let mut tasks = JoinSet::new();
    let mut ends = JoinSet::new();
    let mut listeners: BTreeMap<SocketAddr, AbortHandle> = BTreeMap::new();
    let mut peers = Peers::default();
    let mut outgoing: BTreeMap<(NodeId, u8), AbortHandle> = BTreeMap::new();
    let mut held: BTreeMap<u64, Arc<TcpStream>> = BTreeMap::new();
    let mut next = 0;
    loop {
        tokio::select! {
            update = inbox.recv() => match update {
                None => return,
                Some(Command::Listen(own, listener)) => {
                    listeners.insert(own, tasks.spawn(accept(listener, arrive.clone())));
                }
                Some(Command::Close(own)) => listeners.remove(&own).iter().for_each(AbortHandle::abort),
                Some(Command::Peers(update)) => {
                    for (key, _) in peers.to.iter().filter(|(key, endpoints)| update.to.get(key) != Some(endpoints)) {
                        outgoing.remove(key).iter().for_each(AbortHandle::abort);
                    }
                    for (key @ (host, _), (own, to)) in &update.to {
                        outgoing.entry(*key).or_insert_with(|| tasks.spawn(watch(*host, *own, *to, hang_ups.clone())));
                    }
                    peers = update;
                }
            },
            Some((connection, from)) = arrived.recv() => {
                if held.len() < MAX_CONNECTIONS && peers.from.contains(&from) && keep_alive(&connection).is_ok() {
                    let connection = Arc::new(connection);
                    held.insert(next, connection.clone());
                    let is_kept = kept.as_mut().is_none_or(|kept| kept.replace(&held).is_ok());
                    if is_kept && SockRef::from(&*connection).set_linger(None).is_ok() {
                        let number = next;
                        // The other side never sends anything, so this means that it is gone.
                        ends.spawn(async move { let _ = connection.peek(&mut [0]).await; number });
                    } else {
                        held.remove(&next);
                    }
                    next += 1;
                }
            }
            Some(Ok(number)) = ends.join_next() => {
                held.remove(&number);
                // If this fails, what has ended is kept for longer.
                let _ = kept.as_mut().map(|kept| kept.replace(&held));
            }
        }
    }
}

async fn accept(listener: std::net::TcpListener, arrive: mpsc::Sender<(TcpStream, IpAddr)>) {
    let Ok(listener) = TcpListener::from_std(listener) else { return };
    loop {
        match listener.accept().await {
            Ok((connection, from)) => drop(arrive.send((connection, from.ip().to_canonical())).await),
            // Perhaps there are no descriptors left.
            Err(_) => tokio::time::sleep(MIN_BACKOFF).await,
        }
    }
}

/// Keeps a connection to a member, and says when its machine has closed one.
async fn watch(host: NodeId, own: SocketAddr, to: SocketAddr, hang_ups: Orders<NodeId>) {
    let mut pause = MIN_BACKOFF;
    loop {
        if let Ok(connection) = connect(own, to).await {
            pause = MIN_BACKOFF;
            if matches!(connection.peek(&mut [0]).await, Ok(0)) {
                hang_ups.give(host);
            }
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(MAX_BACKOFF);
    }
}

async fn connect(own: SocketAddr, to: SocketAddr) -> io::Result<TcpStream> {
    let socket = if to.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    sys::defer_port_choice(&socket);
    socket.bind(with_port(own, 0))?;
    let connection = tokio::time::timeout(CONNECT_TIMEOUT, socket.connect(to)).await??;
    keep_alive(&connection)?;
    Ok(connection)
}

/// Connections that stay open as long as anybody has a copy of `held`. A socket holds the descriptors that were sent to
/// it, even if nobody ever reads them (unix(7), `SCM_RIGHTS`).
struct SharedConnections {
    send: UnixStream,
    held: UnixStream,
    filled: bool,
}

impl SharedConnections {
    fn new() -> io::Result<SharedConnections> {
        let (send, held) = UnixStream::pair()?;
        held.set_nonblocking(true)?;
        send.set_nonblocking(true)?;
        Ok(SharedConnections { send, held, filled: false })
    }

    /// Keeps these connections instead of those before.
    fn replace(&mut self, connections: &BTreeMap<u64, Arc<TcpStream>>) -> io::Result<()> {
        let connections: Vec<_> = connections.values().map(|connection| connection.as_fd()).collect();
        hand_over(&self.send, &connections)?;
        // Whoever reads the byte without a buffer for descriptors closes them.
        if std::mem::replace(&mut self.filled, true) {
            self.held.read_exact(&mut [0])?;
        }
        Ok(())
    }
}

/// Sends copies of descriptors, with an empty line (unix(7), `SCM_RIGHTS`).
pub(crate) fn hand_over(stream: &UnixStream, descriptors: &[impl AsFd]) -> io::Result<()> {
    let numbers: Vec<_> = descriptors.iter().map(|descriptor| descriptor.as_fd().as_raw_fd()).collect();
    let rights = (!numbers.is_empty()).then_some(ControlMessage::ScmRights(&numbers));
    sendmsg::<()>(stream.as_raw_fd(), &[io::IoSlice::new(b"\n")], rights.as_slice(), MsgFlags::empty(), None)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn here() -> IpAddr {
        "127.0.0.1".parse().unwrap()
    }

    #[tokio::test]
    async fn a_fin_is_reported_and_a_reset_is_not() {
        let listener = TcpListener::bind((here(), 0)).await.unwrap();
        let (hang_ups, mut ended) = queues::orders().unwrap();
        let watching = tokio::spawn(watch(NodeId(2), (here(), 0).into(), listener.local_addr().unwrap(), hang_ups));
        let (connection, _) = listener.accept().await.unwrap();
        SockRef::from(&connection).set_linger(Some(Duration::ZERO)).unwrap();
        drop(connection);
        // It is connected again by itself.
        let (connection, _) = listener.accept().await.unwrap();
        assert!(ended.take().is_err());
        drop(connection);
        let _again = listener.accept().await.unwrap();
        assert_eq!(ended.take().ok(), Some(NodeId(2)));
        watching.abort();
    }

    #[tokio::test]
    async fn a_shared_connection_closes_with_its_last_holder() {
        let listener = TcpListener::bind((here(), 0)).await.unwrap();
        let pair = async || {
            let other = connect((here(), 0).into(), listener.local_addr().unwrap()).await.unwrap();
            (other, BTreeMap::from([(0, Arc::new(listener.accept().await.unwrap().0))]))
        };
        let (soon, timeout) = (Duration::from_millis(50), Duration::from_secs(20));
        let ends = async |other: &TcpStream, within| tokio::time::timeout(within, other.peek(&mut [0])).await.is_ok();
        let mut kept = SharedConnections::new().unwrap();
        let supervisor = kept.held.try_clone().unwrap();
        let (first, connection) = pair().await;
        kept.replace(&connection).unwrap();
        drop(connection);
        assert!(!ends(&first, soon).await);
        let (second, connection) = pair().await;
        kept.replace(&connection).unwrap();
        drop(connection);
        assert!(ends(&first, timeout).await, "it was replaced");
        drop(kept);
        assert!(!ends(&second, soon).await);
        drop(supervisor);
        assert!(ends(&second, timeout).await);
    }
}
