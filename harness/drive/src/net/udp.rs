//! UDP for a ring: `udpu` (one datagram per node) and `udp` (multicast or broadcast), in batches. [TM-6]

use crate::sys::{self, Received};
use bytes::{Bytes, BytesMut};
use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, IntoRawFd};
use totem_core::member::Symptom;

/// The size of a batch, in datagrams.
const BATCH: usize = 512;
/// How many datagrams to one node a system call sends as segments of one packet.
const SEGMENTS: usize = 44;
/// The most slots for a system call that receives. Each takes one datagram, or several that were sent as segments.
const SLOTS: usize = 16;
/// The fewest slots for such a call.
const FEW: usize = 2;
/// The size of a slot in bytes.
const SLOT: usize = 65536;
/// How many slots that were passed on are tracked for reuse.
const LENT: usize = 32;
/// Datagrams up to this size are copied out of their slot, so that the slot can be used again.
const SMALL: usize = 4096;
/// The most error reports of the network that are read in one iteration, and how often a call may fail without any
/// before the socket counts as broken.
const REPORTS: usize = 64;
/// The size of socket buffers that Corosync asks for [TM-2].
const BUFFER: usize = 16 * 136_192;

/// How the sockets are made.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RingSocketOptions {
    /// This member's address, with the port for tokens.
    pub own: SocketAddr,
    /// The multicast group or broadcast address of `udp`; `None` for `udpu`.
    pub group: Option<SocketAddr>,
    /// Hops that a multicast may travel.
    pub ttl: u8,
    /// `ip_dscp`, 0 to 63.
    pub dscp: u8,
    /// Index of the interface of an IPv6 group.
    pub interface: u32,
}

/// The sockets of a ring member, with the batch of outgoing datagrams.
///
/// A call to a socket also fails for what became of earlier datagrams: whatever a router or a firewall has reported
/// (ip(7), `IP_RECVERR`). That says nothing about the socket. It is broken if it does not even tell its error any more
/// (socket(7), `SO_ERROR`), or fails again and again without a report.
pub struct RingSockets {
    options: RingSocketOptions,
    /// The multicast socket comes first, because a token must not overtake multicasts ([TM-9.2] step 5).
    receivers: Vec<Socket>,
    sender: Option<Socket>,
    /// Of the receivers, if others hold their ports, too. Through them the ports can be shared even if a descriptor
    /// above is dead.
    copies: Vec<Socket>,
    queue: Vec<(SocketAddr, Bytes)>,
    /// Whether datagrams to one node are sent as segments; false after the system has refused that.
    segments: bool,
    /// Whether the paths carry them.
    segments_allowed: bool,
    slots: Vec<BytesMut>,
    /// Slots that were passed on, oldest first: used again when they have no other references.
    lent: VecDeque<Bytes>,
    /// How many slots the next call offers: more while all get filled, few while tokens arrive one by one.
    offered: usize,
    /// Small datagrams are copied here, many to a block.
    small: BytesMut,
    sent: u64,
    received: u64,
    dropped: u64,
    refused: Vec<SocketAddr>,
    blocked: Vec<(SocketAddr, Symptom)>,
    /// How often receiving has failed in a row, without a report that explains it.
    failures: usize,
    /// Why the sockets must be [opened again](Self::renew).
    broken: Option<io::Error>,
}

fn socket(address: SocketAddr, dscp: u8) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_nonblocking(true)?;
    // An error does not matter: the member also works with smaller buffers and without priority or traffic class.
    let _ = socket.set_recv_buffer_size(BUFFER);
    let _ = socket.set_send_buffer_size(BUFFER);
    sys::tune(&socket, address, BUFFER);
    if dscp != 0 {
        match address {
            SocketAddr::V4(_) => socket.set_tos_v4(u32::from(dscp) << 2)?,
            SocketAddr::V6(_) => socket.set_tclass_v6(u32::from(dscp) << 2)?,
        }
    }
    Ok(socket)
}

/// Who else may use the same address and port.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sharing {
    /// Nobody. If two sockets share a port, only the later one receives (socket(7), `SO_REUSEADDR`), and the other
    /// member would be cut off.
    Exclusive,
    /// Other members of a group, on the same machine.
    Group,
    /// The process that holds the port until this one has it.
    Takeover,
}

/// Opens and binds a socket. With `early`, the machine need not have the address yet.
fn bound(address: SocketAddr, dscp: u8, early: bool, sharing: Sharing) -> io::Result<Socket> {
    let socket = socket(address, dscp)?;
    if early {
        sys::allow_nonlocal_bind(&socket, address)?;
    }
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    socket.set_reuse_address(sharing != Sharing::Exclusive)?;
    socket.bind(&SockAddr::from(address)).map_err(|error| match error.kind() {
        io::ErrorKind::AddrInUse => {
            let text = format!("{address}: Address already in use, perhaps by a node that runs here");
            io::Error::new(error.kind(), text)
        }
        io::ErrorKind::AddrNotAvailable => {
            io::Error::new(error.kind(), format!("{error}: this machine does not have the address {}", address.ip()))
        }
        _ => error,
    })?;
    socket.set_reuse_address(sharing == Sharing::Group)?;
    Ok(socket)
}

/// A socket that receives only datagrams to the group, because it is bound to the group's address.
fn group_receiver(group: SocketAddr, options: &RingSocketOptions) -> io::Result<Socket> {
    let address = match group {
        SocketAddr::V6(g) => SocketAddr::V6(SocketAddrV6::new(*g.ip(), g.port(), 0, options.interface)),
        other => other,
    };
    let socket = bound(address, options.dscp, false, Sharing::Group)?;
    match (group.ip(), options.own.ip()) {
        (IpAddr::V4(g), IpAddr::V4(own)) if g.is_multicast() => socket.join_multicast_v4(&g, &own)?,
        (IpAddr::V6(g), _) => socket.join_multicast_v6(&g, options.interface)?,
        _ => socket.set_broadcast(true)?,
    }
    Ok(socket)
}

/// A socket that sends multicasts and tokens, from the next lower port.
fn group_sender(group: SocketAddr, options: &RingSocketOptions, early: bool, sharing: Sharing) -> io::Result<Socket> {
    let mut from = options.own;
    from.set_port(options.own.port().wrapping_sub(1));
    let socket = bound(from, options.dscp, early, sharing)?;
    match (group.ip(), options.own.ip()) {
        (IpAddr::V4(g), IpAddr::V4(own)) if g.is_multicast() => {
            socket.set_multicast_loop_v4(false)?;
            socket.set_multicast_ttl_v4(u32::from(options.ttl))?;
            socket.set_multicast_if_v4(&own)?;
        }
        (IpAddr::V6(_), _) => {
            socket.set_multicast_loop_v6(false)?;
            socket.set_multicast_hops_v6(u32::from(options.ttl))?;
            socket.set_multicast_if_v6(options.interface)?;
        }
        _ => socket.set_broadcast(true)?,
    }
    Ok(socket)
}

impl RingSockets {
    /// Opens and binds the sockets.
    ///
    /// # Errors
    /// A system call fails.
    pub fn open(options: &RingSocketOptions) -> io::Result<Self> {
        Self::open_bound(options, false, Sharing::Exclusive)
    }

    /// The same, if another process holds the port for this one with a socket that allows sharing. From here on this
    /// process receives. `early` is as in [`open_early`](Self::open_early).
    pub(crate) fn open_held(options: &RingSocketOptions, early: bool) -> io::Result<Self> {
        Self::open_bound(options, early, Sharing::Takeover)
    }

    /// Opens sockets for an address that the machine does not have yet, for instance because a network card is missing.
    /// It works once the address is there. Only Linux allows that.
    ///
    /// # Errors
    /// A system call fails.
    pub fn open_early(options: &RingSocketOptions) -> io::Result<Self> {
        Self::open_bound(options, true, Sharing::Exclusive)
    }

    fn open_bound(options: &RingSocketOptions, early: bool, sharing: Sharing) -> io::Result<Self> {
        let mut receivers = Vec::new();
        let mut sender = None;
        if let Some(group) = options.group {
            receivers.push(group_receiver(group, options)?);
            sender = Some(group_sender(group, options, early, sharing)?);
        }
        receivers.push(bound(options.own, options.dscp, early, sharing)?);
        receivers.iter().for_each(sys::accept_segments);
        let supervised = receivers.iter().filter(|_| sharing == Sharing::Takeover);
        let copies = supervised.map(Socket::try_clone).collect::<io::Result<_>>()?;
        Ok(Self {
            options: options.clone(),
            copies,
            receivers,
            sender,
            queue: Vec::with_capacity(BATCH),
            segments: sys::SEGMENTATION,
            segments_allowed: true,
            slots: vec![BytesMut::new(); SLOTS],
            lent: VecDeque::new(),
            offered: FEW,
            small: BytesMut::new(),
            sent: 0,
            received: 0,
            dropped: 0,
            refused: Vec::new(),
            blocked: Vec::new(),
            failures: 0,
            broken: None,
        })
    }

    /// Opens all sockets again, because they are broken or their interface is another one, which has this number. What
    /// they were set to before comes back.
    ///
    /// # Errors
    /// A system call fails. Then there are no sockets until this succeeds.
    pub(crate) fn renew(&mut self, interface: u32) -> io::Result<()> {
        let old = self.receivers.drain(..).chain(self.sender.take()).chain(self.copies.drain(..));
        for (n, old) in old.enumerate() {
            if old.take_error().is_err() {
                // Somebody has closed it, and others may use its number by now.
                let _ = old.into_raw_fd();
                continue;
            }
            // A supervisor holds the port, too.
            let _ = old.set_reuse_address(true);
            // An old socket that is closed later would take the group from a new interface with the old number.
            let _ = match (self.options.group.map(|group| group.ip()), self.options.own.ip()) {
                (Some(IpAddr::V4(group)), IpAddr::V4(own)) if n == 0 => old.leave_multicast_v4(&group, &own),
                (Some(IpAddr::V6(group)), _) if n == 0 => old.leave_multicast_v6(&group, self.options.interface),
                _ => Ok(()),
            };
        }
        self.options.interface = interface;
        if let SocketAddr::V6(own) = &mut self.options.own
            && own.scope_id() != 0
            && interface != 0
        {
            own.set_scope_id(interface);
        }
        let new = Self::open_bound(&self.options, true, Sharing::Takeover)?;
        (self.receivers, self.sender, self.copies) = (new.receivers, new.sender, new.copies);
        (self.failures, self.broken) = (0, None);
        Ok(())
    }

    /// Closes the sockets. A supervisor may go on holding the port, which must not keep this member from opening it
    /// again.
    pub(crate) fn give_up(mut self) {
        self.flush();
        for socket in &self.receivers {
            // If this fails, so does opening it again, and says why.
            let _ = socket.set_reuse_address(true);
        }
    }

    /// This member's address.
    pub(crate) fn own(&self) -> SocketAddr {
        self.options.own
    }

    /// Why the sockets must be opened again.
    pub(crate) fn broken(&self) -> Option<&io::Error> {
        self.broken.as_ref()
    }

    /// Somebody else has found that a socket is closed.
    pub(crate) fn note_closed(&mut self) {
        self.broken.get_or_insert_with(|| io::Error::other("it was closed from outside"));
    }

    /// What to wait on for datagrams.
    pub fn readable(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        self.receivers.iter().map(AsFd::as_fd)
    }

    /// Datagrams sent, received, and dropped because the system had no space.
    pub fn counts(&self) -> (u64, u64, u64) {
        (self.sent, self.received, self.dropped)
    }

    /// The smallest receive buffer size of the sockets, in bytes.
    pub fn receive_buffer_size(&self) -> usize {
        self.receivers.iter().filter_map(|socket| socket.recv_buffer_size().ok()).min().unwrap_or(0)
    }

    /// Puts a datagram into the batch; sends the batch when it is full.
    pub fn queue(&mut self, to: SocketAddr, datagram: Bytes) {
        self.queue.push((to, datagram));
        if self.queue.len() >= BATCH {
            self.flush();
        }
    }

    /// Sends the batch. Datagrams that the system refuses are lost, as on any network, and the protocol recovers
    /// [TM-6.1].
    ///
    /// Datagrams to one node keep their order. Those of equal length are sent as segments of one packet, which the
    /// network card or the receiving system splits again.
    pub fn flush(&mut self) {
        if self.queue.is_empty() {
            return;
        }
        let Some(socket) = self.sender.as_ref().or(self.receivers.last()) else {
            self.dropped += self.queue.len() as u64;
            return self.queue.clear();
        };
        let fd = socket.as_raw_fd();
        let mut queue = std::mem::take(&mut self.queue);
        // The sort is stable, so the datagrams to one node stay in order.
        queue.sort_by_key(|(to, _)| *to);
        let mut rest = &queue[..];
        let mut failures = 0;
        while let Some((to, _)) = rest.first() {
            let run = if self.segments && self.segments_allowed { run_length(rest) } else { 1 };
            let (now, later) = rest.split_at(run);
            let slices: Vec<IoSlice<'_>> = now.iter().map(|(_, d)| IoSlice::new(d)).collect();
            match sys::send(fd, *to, &slices) {
                Ok(_) => self.sent += run as u64,
                Err(nix::Error::EINTR) => continue,
                // If the error is about an earlier datagram, it comes only once, and this one was not sent yet.
                Err(e) if e != nix::Error::EAGAIN && (self.read_reports() || failures == 0) && failures < REPORTS => {
                    failures += 1;
                    continue;
                }
                Err(nix::Error::EIO | nix::Error::EINVAL | nix::Error::EMSGSIZE) if run > 1 => {
                    self.segments = false;
                    continue;
                }
                Err(e) => {
                    self.dropped += run as u64;
                    self.check(e == nix::Error::EPIPE);
                    // Linux says this when its packet filter drops an outgoing packet.
                    if e == nix::Error::EPERM {
                        note_blocked(&mut self.blocked, *to, Symptom::NotPermitted);
                    }
                }
            }
            failures = 0;
            rest = later;
        }
        queue.clear();
        self.queue = queue;
    }

    /// Passes datagrams that have arrived to `deliver`: all multicasts first, then one batch of tokens. Returns how
    /// many there were.
    ///
    /// # Errors
    /// None: a socket that is broken is opened again.
    pub fn receive(&mut self, mut deliver: impl FnMut(SocketAddr, Bytes)) -> io::Result<usize> {
        let mut total = 0;
        for i in 0..self.receivers.len() {
            let drain = i + 1 < self.receivers.len();
            loop {
                let n = self.receive_batch(i, &mut deliver)?;
                total += n;
                if n == 0 || !drain {
                    break;
                }
            }
        }
        if total == 0 {
            self.read_reports();
        }
        Ok(total)
    }

    /// Addresses at which nothing listens, as the network has reported since the last call.
    pub(crate) fn refused(&mut self) -> Vec<SocketAddr> {
        std::mem::take(&mut self.refused)
    }

    /// Addresses to which a firewall has refused datagrams since the last call.
    pub(crate) fn take_blocked(&mut self) -> Vec<(SocketAddr, Symptom)> {
        std::mem::take(&mut self.blocked)
    }

    /// Sets whether datagrams may be sent as segments of one packet.
    pub(crate) fn allow_segments(&mut self, allowed: bool) {
        self.segments_allowed = allowed;
    }

    /// Whether a call has failed because a socket is dead, or was `shut` down.
    fn check(&mut self, shut: bool) {
        let dead = self.receivers.iter().chain(&self.sender).find_map(|socket| socket.take_error().err());
        if let Some(error) = dead {
            self.broken.get_or_insert(error);
        } else if shut {
            self.note_closed();
        }
    }

    /// Reads all error reports, because a socket counts as ready as long as there are any. Returns whether there were
    /// some.
    fn read_reports(&mut self) -> bool {
        let mut any = false;
        let refused = &mut self.refused;
        for socket in self.receivers.iter().chain(&self.sender) {
            for report in std::iter::from_fn(|| sys::next_report(socket)).take(REPORTS) {
                any = true;
                let Some(to) = report.to else { continue };
                if report.prohibited {
                    note_blocked(&mut self.blocked, to, Symptom::Rejected);
                }
                if report.refused && !refused.contains(&to) && refused.len() < REPORTS {
                    refused.push(to);
                }
            }
        }
        any
    }

    /// Receives as many datagrams as there are slots. Returns how many slots were filled.
    fn receive_batch(&mut self, i: usize, deliver: &mut dyn FnMut(SocketAddr, Bytes)) -> io::Result<usize> {
        let offered = self.offered;
        for slot in &mut self.slots[..offered] {
            if slot.len() < SLOT {
                let free = self.lent.front().is_some_and(Bytes::is_unique);
                let old = if free { self.lent.pop_front().and_then(|old| old.try_into_mut().ok()) } else { None };
                *slot = old.unwrap_or_else(|| BytesMut::zeroed(SLOT));
            }
        }
        let (got, failed) = match sys::receive(&self.receivers[i], &mut self.slots[..offered]) {
            Ok(got) => (got, None),
            Err(nix::Error::EAGAIN | nix::Error::EINTR) => (Vec::new(), None),
            Err(error) => (Vec::new(), Some(error)),
        };
        match failed {
            None => self.failures = 0,
            Some(_) if self.read_reports() => {}
            Some(error) => {
                self.failures += 1;
                self.check(false);
                if self.failures > REPORTS {
                    self.broken.get_or_insert(error.into());
                }
            }
        }
        self.offered = if got.len() == offered { (2 * offered).min(SLOTS) } else { got.len().clamp(FEW, offered) };
        for (k, &Received { len, segment, from }) in got.iter().enumerate() {
            let mut whole = if len <= SMALL {
                if self.small.capacity() < len {
                    self.small = BytesMut::with_capacity(SLOT);
                }
                self.small.extend_from_slice(&self.slots[k][..len]);
                self.small.split().freeze()
            } else {
                let slot = std::mem::take(&mut self.slots[k]).freeze();
                if self.lent.len() == LENT {
                    self.lent.pop_front();
                }
                self.lent.push_back(slot.clone());
                slot.slice(..len)
            };
            let size = if segment == 0 { len } else { segment };
            while whole.len() > size {
                self.received += 1;
                deliver(from, whole.split_to(size));
            }
            self.received += 1;
            deliver(from, whole);
        }
        Ok(got.len())
    }
}

fn note_blocked(blocked: &mut Vec<(SocketAddr, Symptom)>, to: SocketAddr, symptom: Symptom) {
    if blocked.len() < REPORTS && !blocked.contains(&(to, symptom)) {
        blocked.push((to, symptom));
    }
}

/// The largest datagram that can be a segment: an Ethernet frame without IP and UDP headers.
fn segment_limit(to: &SocketAddr) -> usize {
    if to.is_ipv4() { 1472 } else { 1452 }
}

/// How many datagrams at the front of the queue go to one node and have equal length; the last may be shorter.
fn run_length(queue: &[(SocketAddr, Bytes)]) -> usize {
    let (to, first) = &queue[0];
    if first.len() > segment_limit(to) {
        return 1;
    }
    let mut n = 1;
    while let Some((next, datagram)) = queue.get(n) {
        if next != to || datagram.len() > first.len() || n == SEGMENTS || datagram.is_empty() {
            break;
        }
        n += 1;
        if datagram.len() < first.len() {
            break;
        }
    }
    n
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    #[test]
    fn an_address_belongs_to_one_member() {
        let options = |port| RingSocketOptions {
            own: SocketAddr::from((Ipv4Addr::LOCALHOST, port)),
            group: None,
            ttl: 1,
            dscp: 0,
            interface: 0,
        };
        let first = RingSockets::open(&options(0)).unwrap();
        let taken = first.receivers[0].local_addr().unwrap().as_socket().unwrap();
        let error = RingSockets::open(&options(taken.port())).err().expect("refused");
        assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
        assert!(error.to_string().starts_with(&taken.to_string()), "{error}");
        drop(first);
        RingSockets::open(&options(taken.port())).unwrap();
    }

    fn pair() -> (RingSockets, RingSockets, SocketAddr) {
        let own = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let options = RingSocketOptions { own, group: None, ttl: 1, dscp: 0, interface: 0 };
        let [a, b] = [(); 2].map(|()| RingSockets::open(&options).unwrap());
        let to = b.receivers[0].local_addr().unwrap().as_socket().unwrap();
        (a, b, to)
    }

    #[test]
    fn a_port_goes_over_without_a_gap() {
        let (mut peer, held, to) = pair();
        held.receivers[0].set_reuse_address(true).unwrap();
        let options = RingSocketOptions { own: to, group: None, ttl: 1, dscp: 0, interface: 0 };
        assert!(RingSockets::open(&options).is_err());
        let mut successor = RingSockets::open_held(&options, false).unwrap();
        let mut got = 0;
        for _ in 0..2 {
            peer.queue(to, Bytes::from_static(b"x"));
            peer.flush();
            std::thread::sleep(std::time::Duration::from_millis(5));
            got += successor.receive(|_, _| ()).unwrap();
        }
        drop(held);
        assert_eq!(got, 2);
        assert!(RingSockets::open_held(&options, false).is_err(), "the port is the heir's alone");
    }

    #[test]
    #[cfg_attr(portable, ignore = "needs Linux")]
    fn the_port_of_a_missing_card_goes_over_too() {
        // An address for documentation [RFC 5737], which no machine has; nothing is sent.
        let own = SocketAddr::from((Ipv4Addr::new(192, 0, 2, 1), 5405));
        let options = RingSocketOptions { own, group: None, ttl: 1, dscp: 0, interface: 0 };
        let held = RingSockets::open_early(&options).unwrap();
        held.receivers[0].set_reuse_address(true).unwrap();
        assert!(RingSockets::open_early(&options).is_err(), "two nodes do not share it");
        RingSockets::open_held(&options, true).unwrap();
    }

    #[test]
    #[cfg_attr(portable, ignore = "needs Linux")]
    fn a_closed_port_is_reported_and_costs_no_datagram() {
        let (mut a, b, closed) = pair();
        let (_, mut c, open) = pair();
        drop(b);
        // A program that another test starts has a copy of the socket for a moment.
        let refused = (0..1000).find_map(|_| {
            a.queue(closed, Bytes::from_static(b"to nobody"));
            a.flush();
            std::thread::sleep(std::time::Duration::from_millis(10));
            a.receive(|_, _| ()).unwrap();
            Some(a.refused()).filter(|refused| !refused.is_empty())
        });
        assert_eq!(refused, Some(vec![closed]));
        a.queue(closed, Bytes::from_static(b"to nobody"));
        a.flush();
        std::thread::sleep(std::time::Duration::from_millis(10));
        a.queue(open, Bytes::from_static(b"to somebody"));
        a.flush();
        std::thread::sleep(std::time::Duration::from_millis(10));
        let mut got = Vec::new();
        c.receive(|_, datagram| got.push(datagram)).unwrap();
        assert_eq!(got, ["to somebody"]);
    }

    #[test]
    fn datagrams_of_every_size_arrive_whole_and_in_order() {
        let (mut a, mut b, to) = pair();
        let sizes = [13, 57, 256, 257, 1455, 2048, 2049, 9000, 60_000];
        for (n, size) in sizes.into_iter().enumerate() {
            a.queue(to, Bytes::from(vec![n as u8; size]));
        }
        a.flush();
        let mut got = Vec::new();
        for _ in 0..100 {
            b.receive(|_, d| got.push(d)).unwrap();
            if got.len() == sizes.len() {
                break;
            }
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        let want: Vec<_> = sizes.into_iter().enumerate().map(|(n, s)| Bytes::from(vec![n as u8; s])).collect();
        assert_eq!(got, want);
    }
}
