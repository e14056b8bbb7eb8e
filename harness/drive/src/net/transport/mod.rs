//! The sockets of a ring member, one for each link, opened as the configuration says. All drivers of a member use them
//! to send and receive.

mod changing;
mod link_local;
mod tcp_probes;

use crate::keys;
use crate::net::encryption::Seal;
use crate::net::interfaces::Interface;
use crate::net::liveness::Liveness;
use crate::ring::RingError;
use crate::ring_udp::{RingSocketOptions, RingSockets};
use bytes::Bytes;
use link_local::Zones;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::SockaddrStorage;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Read};
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;
use tcp_probes::TcpProbes;
use totem_core::config::{Config, Host, HostAddress, MAX_LINK, Problem, Transport as Configured};
use totem_core::link::{Guard, Knet, Settings};
use totem_core::member::{self, LinkIx, Member};
use totem_core::quorum::{Level, LogLine};

/// How often the transport maintains its sockets.
const MAINTENANCE_INTERVAL: Duration = Duration::from_millis(100);

/// This host for the reader of `corosync.conf`: its name and the addresses of its interfaces.
pub fn host() -> Host {
    let name = nix::unistd::gethostname().ok().and_then(|n| n.into_string().ok()).unwrap_or_default();
    host_called(name)
}

/// This [`host`] under another name.
pub fn host_called(name: impl Into<String>) -> Host {
    let mut host = Host::new(name, []);
    host.addresses = addresses().into_iter().map(|(_, address)| address).collect();
    host
}

/// All addresses of this machine with the names of their interfaces.
pub fn addresses() -> Vec<(String, HostAddress)> {
    let Ok(interfaces) = nix::ifaddrs::getifaddrs() else { return Vec::new() };
    let ip = |address: Option<SockaddrStorage>| {
        let address = address?;
        let v4 = address.as_sockaddr_in().map(|a| IpAddr::from(a.ip()));
        v4.or_else(|| address.as_sockaddr_in6().map(|a| IpAddr::from(a.ip())))
    };
    interfaces
        .filter_map(|interface| {
            let address = ip(interface.address)?;
            let prefix = match ip(interface.netmask) {
                Some(IpAddr::V4(mask)) => u32::from(mask).leading_ones(),
                Some(IpAddr::V6(mask)) => u128::from(mask).leading_ones(),
                // One end of a point-to-point connection, which has no network.
                None => {
                    if address.is_ipv4() {
                        32
                    } else {
                        128
                    }
                }
            };
            let prefix = u8::try_from(prefix).unwrap_or(u8::MAX);
            Some((interface.interface_name, HostAddress { address, prefix, name: None }))
        })
        .collect()
}

/// The interface that has this address.
fn interface_with(ip: IpAddr) -> Option<String> {
    addresses().into_iter().find(|(_, own)| own.address == ip).map(|(name, _)| name)
}

/// Index of the interface that has this address; 0 if there is none.
pub(crate) fn interface_of(ip: IpAddr) -> u32 {
    interface_with(ip).and_then(|name| nix::net::if_::if_nametoindex(name.as_str()).ok()).unwrap_or(0)
}

/// The MTU of the interface with this address.
fn mtu_of(ip: IpAddr) -> Option<u32> {
    let name = interface_with(ip)?;
    fs::read_to_string(format!("/sys/class/net/{name}/mtu")).ok()?.trim().parse().ok()
}

/// Whether nodes use redundant links. Files for older releases of Corosync ask for redundancy and encryption without
/// knet. Members of this engine then use these links for both.
pub fn is_linked(config: &Config) -> bool {
    let wanted = config.totem.transport == Configured::Knet || config.links.len() > 1 || config.totem.is_protected();
    wanted && !config.seals_datagrams()
}

/// Checks that this transport can do what a configuration asks for.
///
/// # Errors
/// What it cannot do, and what to change.
pub fn check(config: &Config) -> Result<(), String> {
    if !is_linked(config) {
        return Ok(());
    }
    if config.implicit_nodes {
        let text = "several interfaces need a node list: name every node in nodelist {}, with ring0_addr, ring1_addr \
            and so on, as `metronome setup` writes it; or leave one interface {}";
        return Err(text.to_owned());
    }
    // Packets of the links have 16 bits for a node id. Ids made from addresses are longer.
    match config.nodes.iter().find(|node| node.id > u32::from(u16::MAX)) {
        Some(node) => {
            let address = node.addresses.values().next().map_or_else(String::new, ToString::to_string);
            Err(Problem::KnetNodeIdTooLarge(address).to_string())
        }
        None => Ok(()),
    }
}

/// Checks that this machine has what a start needs: the address of one link at least, and one interface for each that
/// is link-local.
///
/// # Errors
/// What is missing.
pub fn check_addresses(config: &Config) -> Result<(), RingError> {
    let zones = Zones::of(config)?;
    // Any port will do. The link's own may belong to a node that runs.
    let tried =
        config.links.iter().map(|link| RingSockets::open(&link_options(config, zones.address(link, 0))).map(drop));
    tried.reduce(Result::or).unwrap_or(Ok(())).map_err(RingError::Sockets)
}

/// The address to bind a socket to that only sends over a link.
#[cfg(feature = "node")]
pub(crate) fn source(config: &Config, link: &totem_core::config::Link) -> Result<SocketAddr, RingError> {
    Ok(Zones::of(config)?.address(link, 0))
}

fn link_options(config: &Config, own: SocketAddr) -> RingSocketOptions {
    RingSocketOptions { own, group: None, ttl: 1, dscp: config.totem.ip_dscp, interface: 0 }
}

fn interface_mtu(config: &Config) -> BTreeMap<u8, u32> {
    config.links.iter().filter_map(|link| Some((link.number, mtu_of(link.bind)?))).collect()
}

/// The sockets of one member.
pub struct Transport {
    /// One for each link, by number; `udp` and `udpu` have only the first. Numbers above those of links are addresses
    /// that the ring is leaving.
    sockets: BTreeMap<u8, RingSockets>,
    /// Whether they were opened for the redundant links of a configuration, and so follow the next one.
    linked: bool,
    /// Whether a supervisor holds the ports, too.
    held: bool,
    zones: Zones,
    /// Encrypts plain datagrams, if the configuration says so.
    seal: Option<Seal>,
    /// The interface of a multicast group.
    interface: Option<Interface>,
    /// Tell when a member on redundant links has ended.
    liveness: Option<Liveness>,
    tcp_probes: TcpProbes,
    /// Links whose sockets are broken and cannot be opened again yet.
    lost: BTreeSet<u8>,
    /// When to maintain the sockets again.
    maintain_at: Duration,
    /// The last wait has found nothing in the sockets.
    empty: bool,
    /// Takes datagrams with this prefix, which are not for the ring.
    diverted: Option<(&'static [u8], tokio::sync::mpsc::Sender<Bytes>)>,
    log: Vec<LogLine>,
}

impl From<RingSockets> for Transport {
    fn from(sockets: RingSockets) -> Self {
        Self::with(BTreeMap::from([(0, sockets)]))
    }
}

impl Transport {
    fn with(sockets: BTreeMap<u8, RingSockets>) -> Self {
        let (lost, maintain_at, log) = (BTreeSet::new(), Duration::ZERO, Vec::new());
        Self {
            sockets,
            linked: false,
            held: false,
            zones: Zones::default(),
            seal: None,
            interface: None,
            liveness: None,
            tcp_probes: TcpProbes::default(),
            lost,
            maintain_at,
            empty: false,
            diverted: None,
            log,
        }
    }

    /// Opens the sockets for a configuration. Also returns the settings of its redundant links if it has any; otherwise
    /// the member has to use plain datagrams.
    ///
    /// # Errors
    /// If the configuration asks for something that this transport cannot do, the key cannot be read, or the system
    /// refuses.
    pub fn open(config: &Config) -> Result<(Self, Option<Settings>), RingError> {
        Self::open_shared(config, false)
    }

    /// Opens the sockets, although another process may keep the ports open until this one has them.
    ///
    /// # Errors
    /// As [`open`](Transport::open).
    pub fn open_held(config: &Config) -> Result<(Self, Option<Settings>), RingError> {
        Self::open_shared(config, true)
    }

    fn open_shared(config: &Config, held: bool) -> Result<(Self, Option<Settings>), RingError> {
        check(config).map_err(RingError::Config)?;
        if is_linked(config) {
            let (transport, settings) = Self::open_links(config, held)?;
            return Ok((transport, Some(settings)));
        }
        let plain = member::Config::of(config, None);
        let zones = Zones::of(config)?;
        let own = config.links.first().map(|link| zones.address(link, link.port));
        let own = own.ok_or_else(|| RingError::Config("this node has no address on the first link".into()))?;
        let group = match plain.transport {
            member::Transport::Udp { group } => Some(group),
            member::Transport::Udpu => None,
        };
        let options = RingSocketOptions {
            own,
            group,
            ttl: config.links.first().map_or(1, |l| l.ttl),
            dscp: config.totem.ip_dscp,
            interface: if own.is_ipv6() { interface_of(own.ip()) } else { 0 },
        };
        let mut transport = Transport::from(RingSockets::open(&options).map_err(RingError::Sockets)?);
        transport.zones = zones;
        transport.interface = group.map(|_| Interface::watch(own.ip())).transpose().map_err(RingError::Sockets)?;
        transport.seal = match keys::protection(config)? {
            None => None,
            Some(Guard::Corosync(protection)) => Some(Seal::new(protection, random_seed()?)),
            Some(Guard::Own(_)) => {
                let text = "crypto_model metronome needs a node list whose node ids are below 65536";
                return Err(RingError::Config(text.to_owned()));
            }
        };
        Ok((transport, None))
    }

    /// Opens redundant links: a socket for each, and the key file if packets are encrypted.
    fn open_links(config: &Config, held: bool) -> Result<(Self, Settings), RingError> {
        let mut sockets = BTreeMap::new();
        let mut missing = Vec::new();
        let zones = Zones::of(config)?;
        for link in &config.links {
            let options = link_options(config, zones.address(link, link.port));
            match if held { RingSockets::open_held(&options, false) } else { RingSockets::open(&options) } {
                Ok(open) => drop(sockets.insert(link.number, open)),
                Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => {
                    missing.push((link.number, options, error));
                }
                Err(error) => return Err(RingError::Sockets(error)),
            }
        }
        // If only some links fail, a network card may be missing, which is what the others are for. If all fail, the
        // addresses are probably wrong.
        for (number, options, error) in missing {
            if sockets.is_empty() {
                return Err(RingError::Sockets(error));
            }
            let open = if held { RingSockets::open_held(&options, true) } else { RingSockets::open_early(&options) };
            sockets.insert(number, open.map_err(RingError::Sockets)?);
        }
        let protection = keys::protection(config)?;
        let settings =
            Settings { config: config.clone(), protection, interface_mtu: interface_mtu(config), seed: random_seed()? };
        let mut transport = Self { linked: true, held, zones, ..Self::with(sockets) };
        transport.listen_for_liveness();
        Ok((transport, settings))
    }

    /// Takes liveness connections at the addresses that the links have.
    fn listen_for_liveness(&mut self) {
        let own = self.sockets.range(..=MAX_LINK).map(|(link, sockets)| (*link, sockets.own())).collect();
        let offered = match &mut self.liveness {
            Some(liveness) => liveness.listen_at(&own),
            None => Liveness::open(&own, self.held).map(|liveness| self.liveness = Some(liveness)),
        };
        if let Err(error) = offered {
            self.note(format!("failed members are detected later, because TCP is unavailable: {error}"));
        }
    }

    /// Copies of the links' sockets. Whoever has them keeps the ports open, and the liveness connections of the others.
    ///
    /// # Errors
    /// If the system has none left.
    pub fn ports(&self) -> io::Result<Vec<OwnedFd>> {
        let liveness = self.liveness.as_ref().and_then(Liveness::kept);
        self.readable().chain(liveness).map(|port| port.try_clone_to_owned()).collect()
    }

    /// From here on, datagrams with this prefix go to the returned queue. They are dropped while it is full.
    #[cfg(feature = "node")]
    pub(crate) fn divert(&mut self, prefix: &'static [u8]) -> tokio::sync::mpsc::Receiver<Bytes> {
        let (sender, receiver) = tokio::sync::mpsc::channel(256);
        self.diverted = Some((prefix, sender));
        receiver
    }

    /// What to wait on for datagrams.
    pub fn readable(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        self.sockets.values().flat_map(RingSockets::readable)
    }

    /// Waits until there is a datagram or one of `others` is ready, for `wait` at most. Without `listening`, datagrams
    /// are left in their sockets. Returns which of `others` are ready.
    ///
    /// # Errors
    /// If the system cannot wait.
    pub fn wait(
        &mut self,
        wait: Option<Duration>,
        listening: bool,
        others: &[BorrowedFd<'_>],
    ) -> io::Result<Vec<bool>> {
        // Rounded up to whole milliseconds, because a timer must be due when the call returns.
        let timeout = match wait {
            None => PollTimeout::NONE,
            Some(Duration::ZERO) => PollTimeout::ZERO,
            Some(d) => i32::try_from(d.as_millis() + 1)
                .map_or(PollTimeout::MAX, |ms| PollTimeout::try_from(ms).unwrap_or(PollTimeout::MAX)),
        };
        // Somebody else may have closed a socket, which would then be ready forever.
        let closed = crate::sys::POLL_SHUT_DOWN | PollFlags::POLLHUP | PollFlags::POLLNVAL;
        let events = [self.interface.as_ref().and_then(Interface::fd), self.liveness.as_ref().map(AsFd::as_fd)];
        let own = events.into_iter().flatten().chain(self.readable()).filter(|_| listening);
        let mut fds: Vec<PollFd<'_>> =
            others.iter().copied().chain(own).map(|fd| PollFd::new(fd, PollFlags::POLLIN | closed)).collect();
        match poll(&mut fds, timeout) {
            Ok(_) | Err(nix::Error::EINTR) => {}
            Err(e) => return Err(e.into()),
        }
        let empty = listening && fds[others.len()..].iter().all(|fd| fd.any() == Some(false));
        // `None` if there is a flag that the library does not know, which is the first of these.
        let mut seen = fds.iter().map(|fd| fd.revents().unwrap_or(closed));
        let ready = seen.by_ref().take(others.len()).map(|seen| !seen.is_empty()).collect();
        let mut any =
            |count, what: PollFlags| seen.by_ref().take(count).fold(false, |any, seen| any | seen.intersects(what));
        let heard = any(events.iter().flatten().count(), PollFlags::all());
        let dead = self.sockets.iter().filter(|(_, sockets)| any(sockets.readable().count(), closed));
        let dead: Vec<u8> = dead.map(|(link, _)| *link).collect();
        self.empty = empty;
        if heard || !dead.is_empty() {
            self.maintain_at = Duration::ZERO;
        }
        let dead = self.sockets.iter_mut().filter(|(link, _)| dead.contains(link));
        dead.for_each(|(_, sockets)| sockets.note_closed());
        Ok(ready)
    }

    /// The part of an iteration that all drivers of a member share. Gives it what has come for it, if it is
    /// `listening`: datagrams, hints of the network about those that it has sent, and the ends of other members. Then
    /// its timers run. `clock` is read for each datagram when it has come out of its socket, and not before [SV-12.11].
    pub fn serve(&mut self, member: &mut Member, clock: impl Fn() -> Duration, listening: bool) -> io::Result<()> {
        let is_due = |member: &Member, now| member.poll_timeout().is_some_and(|at| at <= now);
        if listening {
            // What has come since the wait may keep a timer from running out.
            if !std::mem::take(&mut self.empty) || is_due(member, clock()) {
                self.receive(|link, from, datagram| member.handle_datagram(clock(), LinkIx(link), from, datagram))?;
            }
            self.poll_peers(member, clock());
        }
        let now = clock();
        if is_due(member, now) {
            member.handle_timeout(now);
        }
        let batching = member.status().links.is_none_or(Knet::may_batch);
        self.sockets.values_mut().for_each(|sockets| sockets.allow_segments(batching));
        Ok(())
    }

    /// Passes on hints and the ends of other members, and maintains the sockets.
    fn poll_peers(&mut self, member: &mut Member, now: Duration) {
        for (link, to) in self.refused() {
            member.handle_refused(now, LinkIx(link), to);
        }
        if now >= self.maintain_at {
            self.maintain_at = now + MAINTENANCE_INTERVAL;
            if let Some(liveness) = &mut self.liveness {
                liveness.ended().for_each(|host| member.handle_hang_up(now, host));
                liveness.follow(now, member);
            }
            self.diagnose(member, now);
            self.close_former(member);
            self.maintain_sockets();
        }
    }

    /// Tells the member what the system knows about addresses that it does not reach.
    fn diagnose(&mut self, member: &mut Member, now: Duration) {
        for (at, symptom) in self.sockets.values_mut().flat_map(RingSockets::take_blocked) {
            member.handle_symptom(now, at, symptom);
        }
        self.tcp_probes.poll(now, member, |link| self.sockets.get(&link).map(RingSockets::own));
    }

    /// Opens sockets again that are broken, or whose interface was recreated.
    fn maintain_sockets(&mut self) {
        let anew = self.interface.as_mut().is_some_and(Interface::was_renewed);
        let interface = self.interface.as_ref().map_or(0, Interface::index);
        let mut notes = Vec::new();
        for (link, sockets) in &mut self.sockets {
            let moved = self.zones.moved(*link, sockets.own());
            let why = match sockets.broken() {
                Some(error) => format!("it has failed: {error}"),
                None if anew || moved.is_some() => "its interface was recreated".to_owned(),
                None if self.lost.contains(link) => "it was missing".to_owned(),
                None => continue,
            };
            match sockets.renew(moved.unwrap_or(interface)) {
                Ok(()) => {
                    self.lost.remove(link);
                    notes.push(format!("the socket of {} was opened again, because {why}", sockets.own()));
                }
                Err(error) if self.lost.insert(*link) => {
                    notes.push(format!("the socket of {} cannot be opened again yet ({why}): {error}", sockets.own()));
                }
                Err(_) => {}
            }
        }
        if !notes.is_empty() && self.liveness.is_some() {
            self.listen_for_liveness();
        }
        notes.into_iter().for_each(|text| self.note(text));
    }

    fn note(&mut self, text: String) {
        self.log.push(LogLine { level: Level::Warning, subsystem: "TOTEM", text });
    }

    /// The smallest receive buffer size of the links, in bytes.
    pub fn receive_buffer_size(&self) -> usize {
        self.sockets.values().map(RingSockets::receive_buffer_size).min().unwrap_or(0)
    }

    /// Puts a datagram into the batch of its link.
    pub fn queue(&mut self, link: u8, to: SocketAddr, datagram: Bytes) {
        let datagram = match &mut self.seal {
            None => datagram,
            Some(seal) => seal.close(&datagram),
        };
        if let Some(sockets) = self.sockets.get_mut(&link) {
            sockets.queue(to, datagram);
        }
    }

    /// Sends all batches.
    pub fn flush(&mut self) {
        self.sockets.values_mut().for_each(RingSockets::flush);
    }

    /// Passes datagrams that have arrived to `hand`, with the number of their link. Returns how many there were.
    ///
    /// # Errors
    /// If a socket cannot be read any more.
    pub fn receive(&mut self, mut hand: impl FnMut(u8, SocketAddr, Bytes)) -> io::Result<usize> {
        let mut total = 0;
        let seal = &mut self.seal;
        for (link, sockets) in &mut self.sockets {
            total += sockets.receive(|from, datagram| match (&self.diverted, &mut *seal) {
                (Some((prefix, to)), _) if datagram.starts_with(prefix) => drop(to.try_send(datagram)),
                (_, None) => hand(*link, from, datagram),
                (_, Some(seal)) => {
                    seal.open(from.ip(), &datagram).into_iter().for_each(|clear| hand(*link, from, clear))
                }
            })?;
        }
        Ok(total)
    }

    /// Addresses at which nothing listens, with their link, as the network has reported since the last call.
    fn refused(&mut self) -> Vec<(u8, SocketAddr)> {
        let of = |(link, sockets): (&u8, &mut RingSockets)| {
            sockets.refused().into_iter().map(|to| (*link, to)).collect::<Vec<_>>()
        };
        self.sockets.iter_mut().flat_map(of).collect()
    }

    /// Lines for the log about rejected datagrams and broken sockets, since the last call.
    pub fn take_log(&mut self) -> Vec<LogLine> {
        let sealed = self.seal.as_mut().map_or_else(Vec::new, Seal::take_log);
        self.log.drain(..).chain(sealed).collect()
    }

    /// Datagrams sent, received, dropped.
    pub fn counts(&self) -> (u64, u64, u64) {
        self.sockets.values().map(RingSockets::counts).fold((0, 0, 0), |a, b| (a.0 + b.0, a.1 + b.1, a.2 + b.2))
    }
}

/// Like [`random`], with the transport's error type.
fn random_seed() -> Result<[u8; 32], RingError> {
    random().map_err(|error| RingError::Store { path: "/dev/urandom".into(), error })
}

/// Random bytes from the system.
///
/// # Errors
/// If the system has none.
pub fn random() -> io::Result<[u8; 32]> {
    let mut bytes = [0; 32];
    fs::File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::socket::{Shutdown, shutdown};
    use std::os::fd::AsRawFd;

    #[test]
    #[cfg_attr(portable, ignore = "needs Linux")]
    fn a_socket_that_somebody_has_closed_is_opened_again_and_told_of_once() {
        let free = std::net::UdpSocket::bind("127.0.0.1:0").and_then(|socket| socket.local_addr()).unwrap();
        let options = RingSocketOptions { own: free, group: None, ttl: 1, dscp: 0, interface: 0 };
        let mut transport = Transport::from(RingSockets::open(&options).unwrap());
        let peer = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        let hear = |transport: &mut Transport| {
            peer.send_to(b"x", free).unwrap();
            transport.wait(Some(Duration::from_secs(1)), true, &[]).unwrap();
            let heard = transport.receive(|_, _, _| ()).unwrap();
            transport.maintain_sockets();
            heard
        };
        assert_eq!(hear(&mut transport), 1);
        // The system calls this an error, and does it.
        let _ = shutdown(transport.readable().next().unwrap().as_raw_fd(), Shutdown::Both);
        hear(&mut transport);
        assert_eq!(transport.take_log().len(), 1);
        assert_eq!(hear(&mut transport), 1);
        assert_eq!(transport.take_log(), []);
    }
}
