//! Tells the members of a ring at once when one of them has ended.
//!
//! What the network says about a port may come from a router or a firewall, and anybody can forge it. So members with
//! redundant links have *lifelines*: each keeps a TCP connection to every other one, on which nothing is ever sent.
//! When the last process is gone that holds the other end, the kernel of its machine closes the connection in order
//! (`FIN`). Then the member is [asked](Member::handle_hang_up) whether it is there, and has ended if it does not
//! answer. A connection that is reset says nothing. Where a firewall lets no connection through, only silence tells.
//!
//! The guardian of a node [holds](Kept) the same ends, because services may run as long as it lives.

use super::queues::{self, Ordered, Orders};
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

/// The most connections of others that are held, and what fits into one message to the guardian (unix(7),
/// `SCM_MAX_FD`).
const MOST: usize = 250;
/// How far the port of a link's connections is above that of its datagrams: `metronome setup` hands out its files at
/// that one, and a node has up to eight links.
const ABOVE: u16 = 10;
/// How long an attempt to connect may take.
const PATIENCE: Duration = Duration::from_secs(5);
/// How soon a connection that has ended or failed is made again. Each further attempt waits twice as long, up to
/// `SELDOM`.
const SOON: Duration = Duration::from_millis(200);
const SELDOM: Duration = Duration::from_secs(10);

/// The other members, as far as they matter here.
#[derive(Clone, Default, PartialEq, Eq)]
struct Others {
    /// Who may hold a connection to this member.
    from: BTreeSet<IpAddr>,
    /// Where the others take connections, by host and link.
    to: BTreeMap<(NodeId, u8), Call>,
}

/// This member's end of a connection, and the other one.
type Call = (SocketAddr, SocketAddr);

/// What the thread is told.
enum News {
    Others(Others),
    /// Take connections for the link with this address.
    Listen(SocketAddr, std::net::TcpListener),
    /// Take no more for it. Those that were made stay, because their end would say that this member has ended.
    Close(SocketAddr),
}

fn with_port(mut address: SocketAddr, port: u16) -> SocketAddr {
    address.set_port(port);
    address
}

/// The lifelines of one member. A thread of their own looks after them. Its descriptor is readable when one has ended.
pub(super) struct Lifelines {
    links: BTreeMap<u8, SocketAddr>,
    /// The port for connections, by the address of its link.
    ports: BTreeMap<SocketAddr, u16>,
    others: Others,
    tell: Option<UnboundedSender<News>>,
    ended: Ordered<NodeId>,
    kept: Option<OwnedFd>,
    thread: Option<JoinHandle<()>>,
}

impl Lifelines {
    /// Takes connections at the addresses of the links. If they are `guarded`, others hold them, too, who have
    /// [`kept`](Self::kept). Then the ports follow those of the links, if they are free, so that firewalls can let them
    /// through.
    ///
    /// # Errors
    /// Whatever the system refuses.
    pub(super) fn open(links: &BTreeMap<u8, SocketAddr>, guarded: bool) -> io::Result<Lifelines> {
        let kept = if guarded { Some(Kept::new()?) } else { None };
        let copy = kept.as_ref().map(|kept| kept.held.as_fd().try_clone_to_owned()).transpose()?;
        let (tell, inbox) = mpsc::unbounded_channel();
        let (say, ended) = queues::orders()?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let run = move || {
            // Only nodes raise theirs.
            #[cfg(feature = "node")]
            super::priority::ordinary();
            runtime.block_on(look_after(inbox, say, kept));
        };
        let thread = Some(threads::spawn("lifelines", run)?);
        let (ports, others) = Default::default();
        let mut lifelines =
            Lifelines { links: BTreeMap::new(), ports, others, tell: Some(tell), ended, kept: copy, thread };
        lifelines.listen_at(links)?;
        Ok(lifelines)
    }

    /// The links have these addresses from here on.
    ///
    /// # Errors
    /// Whatever the system refuses.
    pub(super) fn listen_at(&mut self, links: &BTreeMap<u8, SocketAddr>) -> io::Result<()> {
        for old in std::mem::replace(&mut self.links, links.clone()).into_values() {
            if !links.values().any(|own| *own == old) {
                self.ports.remove(&old);
                self.tell(News::Close(old));
            }
        }
        for &own in links.values() {
            if self.ports.contains_key(&own) {
                continue;
            }
            let beside = own.port().checked_add(ABOVE).filter(|_| self.kept.is_some());
            let listener = listen(with_port(own, beside.unwrap_or(0))).or_else(|_| listen(with_port(own, 0)))?;
            self.ports.insert(own, listener.local_addr()?.port());
            self.tell(News::Listen(own, listener));
        }
        Ok(())
    }

    fn tell(&self, news: News) {
        // The thread ends only with this value.
        let _ = self.tell.as_ref().map(|tell| tell.send(news));
    }

    /// What keeps the connections of others open after this process has ended.
    pub(super) fn kept(&self) -> Option<BorrowedFd<'_>> {
        self.kept.as_ref().map(AsFd::as_fd)
    }

    /// Follows the member's links: who is there, and where.
    pub(super) fn follow(&mut self, now: Duration, member: &mut Member) {
        let look = |links: &mut Knet| {
            let ports = self.links.iter().filter_map(|(link, own)| Some((*link, *self.ports.get(own)?)));
            links.offer_lifelines(ports.collect());
            let call = |(host, link, to)| Some(((host, link), (*self.links.get(&link)?, to)));
            Others {
                from: links.links().map(|link| link.remote.ip()).collect(),
                to: links.lifelines().filter_map(call).collect(),
            }
        };
        let others = member.with_links(now, look).unwrap_or_default();
        if self.others != others {
            self.others = others.clone();
            self.tell(News::Others(others));
        }
    }

    /// The members whose machines have closed a connection since the last call.
    pub(super) fn ended(&mut self) -> impl Iterator<Item = NodeId> {
        self.ended.silence();
        std::iter::from_fn(|| self.ended.take().ok())
    }
}

impl AsFd for Lifelines {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.ended.as_fd()
    }
}

impl Drop for Lifelines {
    fn drop(&mut self) {
        self.tell = None;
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
    // The ends that a guardian holds do not keep the port from a node that returns.
    socket.set_reuse_address(true)?;
    // Connections inherit this: they are reset, which says nothing, until it is certain that everybody holds them who
    // has to.
    socket.set_linger(Some(Duration::ZERO))?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(128)?;
    Ok(socket.into())
}

/// Notices when the machine at the other end is gone without a word, and keeps firewalls on the way from forgetting the
/// connection.
fn keep_alive(line: &TcpStream) -> io::Result<()> {
    let often =
        TcpKeepalive::new().with_time(Duration::from_secs(10)).with_interval(Duration::from_secs(3)).with_retries(3);
    SockRef::from(line).set_tcp_keepalive(&often)
}

/// Keeps all connections until nobody is left to tell of the others.
async fn look_after(mut inbox: UnboundedReceiver<News>, say: Orders<NodeId>, mut kept: Option<Kept>) {
    let (arrive, mut arrived) = mpsc::channel(1);
    // Both end with this function.
    let mut tasks = JoinSet::new();
    let mut ends = JoinSet::new();
    let mut listeners: BTreeMap<SocketAddr, AbortHandle> = BTreeMap::new();
    let mut others = Others::default();
    let mut calls: BTreeMap<(NodeId, u8), AbortHandle> = BTreeMap::new();
    let mut held: BTreeMap<u64, Arc<TcpStream>> = BTreeMap::new();
    let mut next = 0;
    loop {
        tokio::select! {
            news = inbox.recv() => match news {
                None => return,
                Some(News::Listen(own, listener)) => drop(listeners.insert(own, tasks.spawn(accept(listener, arrive.clone())))),
                Some(News::Close(own)) => listeners.remove(&own).iter().for_each(AbortHandle::abort),
                Some(News::Others(news)) => {
                    for (key, _) in others.to.iter().filter(|(key, call)| news.to.get(key) != Some(call)) {
                        calls.remove(key).iter().for_each(AbortHandle::abort);
                    }
                    for (key @ (host, _), (own, to)) in &news.to {
                        calls.entry(*key).or_insert_with(|| tasks.spawn(watch(*host, *own, *to, say.clone())));
                    }
                    others = news;
                }
            },
            Some((line, from)) = arrived.recv() => {
                if held.len() < MOST && others.from.contains(&from) && keep_alive(&line).is_ok() {
                    let line = Arc::new(line);
                    held.insert(next, line.clone());
                    let is_kept = kept.as_mut().is_none_or(|kept| kept.replace(&held).is_ok());
                    if is_kept && SockRef::from(&*line).set_linger(None).is_ok() {
                        let number = next;
                        // The other side never sends anything, so this means that it is gone.
                        ends.spawn(async move { let _ = line.peek(&mut [0]).await; number });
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
            Ok((line, from)) => drop(arrive.send((line, from.ip().to_canonical())).await),
            // Perhaps there are no descriptors left.
            Err(_) => tokio::time::sleep(SOON).await,
        }
    }
}

/// Keeps a connection to a member, and says when its machine has closed one.
async fn watch(host: NodeId, own: SocketAddr, to: SocketAddr, say: Orders<NodeId>) {
    let mut pause = SOON;
    loop {
        if let Ok(line) = connect(own, to).await {
            pause = SOON;
            if matches!(line.peek(&mut [0]).await, Ok(0)) {
                say.give(host);
            }
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(SELDOM);
    }
}

async fn connect(own: SocketAddr, to: SocketAddr) -> io::Result<TcpStream> {
    let socket = if to.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    sys::defer_port_choice(&socket);
    socket.bind(with_port(own, 0))?;
    let line = tokio::time::timeout(PATIENCE, socket.connect(to)).await??;
    keep_alive(&line)?;
    Ok(line)
}

/// Connections that stay open as long as anybody has a copy of `held`. A socket holds the descriptors that were sent to
/// it, even if nobody ever reads them (unix(7), `SCM_RIGHTS`).
struct Kept {
    send: UnixStream,
    held: UnixStream,
    filled: bool,
}

impl Kept {
    fn new() -> io::Result<Kept> {
        let (send, held) = UnixStream::pair()?;
        held.set_nonblocking(true)?;
        send.set_nonblocking(true)?;
        Ok(Kept { send, held, filled: false })
    }

    /// Keeps these connections instead of those before.
    fn replace(&mut self, lines: &BTreeMap<u64, Arc<TcpStream>>) -> io::Result<()> {
        let lines: Vec<_> = lines.values().map(|line| line.as_fd()).collect();
        hand_over(&self.send, &lines)?;
        // Whoever reads the byte without room for descriptors closes them.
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
    async fn an_end_in_order_is_told_and_a_reset_is_not() {
        let listener = TcpListener::bind((here(), 0)).await.unwrap();
        let (say, mut ended) = queues::orders().unwrap();
        let watching = tokio::spawn(watch(NodeId(2), (here(), 0).into(), listener.local_addr().unwrap(), say));
        let (line, _) = listener.accept().await.unwrap();
        SockRef::from(&line).set_linger(Some(Duration::ZERO)).unwrap();
        drop(line);
        // It is connected again by itself.
        let (line, _) = listener.accept().await.unwrap();
        assert!(ended.take().is_err());
        drop(line);
        let _again = listener.accept().await.unwrap();
        assert_eq!(ended.take().ok(), Some(NodeId(2)));
        watching.abort();
    }

    #[tokio::test]
    async fn what_is_kept_ends_with_the_last_who_keeps_it() {
        let listener = TcpListener::bind((here(), 0)).await.unwrap();
        let pair = async || {
            let other = connect((here(), 0).into(), listener.local_addr().unwrap()).await.unwrap();
            (other, BTreeMap::from([(0, Arc::new(listener.accept().await.unwrap().0))]))
        };
        let (soon, patience) = (Duration::from_millis(50), Duration::from_secs(20));
        let ends = async |other: &TcpStream, within| tokio::time::timeout(within, other.peek(&mut [0])).await.is_ok();
        let mut kept = Kept::new().unwrap();
        let guardian = kept.held.try_clone().unwrap();
        let (first, line) = pair().await;
        kept.replace(&line).unwrap();
        drop(line);
        assert!(!ends(&first, soon).await);
        let (second, line) = pair().await;
        kept.replace(&line).unwrap();
        drop(line);
        assert!(ends(&first, patience).await, "it was replaced");
        drop(kept);
        assert!(!ends(&second, soon).await);
        drop(guardian);
        assert!(ends(&second, patience).await);
    }
}
