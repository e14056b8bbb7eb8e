//! The configuration of a fleet, and its validation.

mod admission;
pub(crate) mod discovery;
pub(crate) mod member_list;
mod namespace;
pub(crate) mod ring_config;
#[cfg(feature = "sim")]
mod simulated;
mod voters;

use crate::config::ring_config::Endpoint;
use crate::runtime::engine::Log;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use totem_core::wire::NodeId;

/// The default port of the first link. Each further link uses the next port.
pub const PORT: u16 = 5505;
/// Maximum number of links per member.
const MAX_LINKS: usize = 8;
/// With more members, a token rotation would take longer than the ring's timers allow.
const MAX_MEMBERS: usize = 64;
/// Minimum length of a secret, in bytes.
const MIN_SECRET_LEN: usize = totem_core::link::Secret::MIN_LEN;
/// Limits of [`Config::suspect_after`].
const SUSPECT_AFTER: std::ops::RangeInclusive<Duration> = Duration::from_millis(200)..=Duration::from_secs(60);
/// The default lease, in multiples of [`Config::suspect_after`]. It covers two rotations of an idle token (0.4), the
/// detection of a failure (1) and the consensus timeout (1.2). [SV-12.9]
const LEASE_FACTOR: u32 = 3;
/// The longest [`Config::lease_duration`].
const MAX_LEASE: Duration = Duration::from_secs(600);
/// Limits of [`Config::clock_drift`].
const DRIFT: std::ops::RangeInclusive<f64> = 0.0..=0.25;

/// The watcher limit that [`Config::stateful_set`] and [`Config::members_at`] imply.
const DEFAULT_WATCHERS: u16 = 256;

/// Resolves a host name.
type Resolver = Arc<dyn Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync>;

/// The addresses of a member, one per link.
///
/// Each is an IP address or a host name with an optional port: `10.0.0.1`, `db1.example.org`, `127.0.0.1:7001`,
/// `[fd00::1]:7001`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addresses(pub(super) Vec<String>);

macro_rules! one_address {
    ($($kind:ty),*) => {$(
        impl From<$kind> for Addresses {
            fn from(address: $kind) -> Self {
                Addresses(vec![address.to_string()])
            }
        }
    )*};
}

one_address!(&str, String, &String, IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr);

impl<T: ToString, const N: usize> From<[T; N]> for Addresses {
    fn from(addresses: [T; N]) -> Self {
        Addresses(addresses.iter().map(ToString::to_string).collect())
    }
}

impl<T: ToString> From<Vec<T>> for Addresses {
    fn from(addresses: Vec<T>) -> Self {
        Addresses(addresses.iter().map(ToString::to_string).collect())
    }
}

/// An invalid [`Config`].
#[derive(Clone, PartialEq, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The member list is empty.
    #[error("the fleet has no members: name all its processes with .members([(\"n1\", \"10.0.0.1\"), ...])")]
    NoMembers,
    /// There are more members than a ring supports.
    #[error("{0} members are too many: the maximum is {max}. Let three or five vote, and make the others \
        read_only", max = MAX_MEMBERS)]
    TooManyMembers(usize),
    /// This process is not in the member list.
    #[error(
        "this process is called '{name}', which is not one of the members {members}: give Config::new one of these \
         names, or list it in every process"
    )]
    NotListed {
        /// The process's name.
        name: String,
        /// The names in the list.
        members: String,
    },
    /// The name of a member, cluster or namespace is invalid.
    #[error(
        "'{0}' cannot be the name of a member: use letters, digits, '-', '_' and '.', 64 of them at most, and no IP \
         address"
    )]
    Name(String),
    /// Two members have the same name.
    #[error("two members are called '{0}': give each its own name")]
    Twice(String),
    /// Two names hash to the same node ID.
    #[error("the names '{0}' and '{1}' hash to the same member number: rename one of them")]
    Collision(String, String),
    /// An address cannot be parsed.
    #[error(
        "'{text}' is not a valid address for {member}: write an IP address or a host name, optionally with a port, \
         like 10.0.0.1 or 127.0.0.1:7001"
    )]
    Address {
        /// The member.
        member: String,
        /// The text.
        text: String,
    },
    /// Two members have the same address.
    #[error(
        "{first} and {second} have the same address {address}: on one machine, give each its own port, like \
         127.0.0.1:7001 and 127.0.0.1:7002"
    )]
    SameAddress {
        /// One of them.
        first: String,
        /// The second member.
        second: String,
        /// The address.
        address: String,
    },
    /// The members have different numbers of links, or an unsupported number.
    #[error("{member} has {found} addresses and the others {expected}: every member needs one for each link, {max} at \
        most", max = MAX_LINKS)]
    Links {
        /// The member.
        member: String,
        /// The member's number of links.
        found: usize,
        /// The first member's number of links.
        expected: usize,
    },
    /// Some addresses are IPv4 and others IPv6.
    #[error("the members' addresses on link {0} are partly IPv4 and partly IPv6: choose one of them for all")]
    Families(usize),
    /// There are non-loopback addresses, but no secret.
    #[error(
        "the members use a network, but have no secret: anybody there could join. Give all the same \
         .secret(...); `openssl rand -hex 32` makes one"
    )]
    NoSecret,
    /// The secret is too short.
    #[error("a secret of {0} bytes can be guessed: the minimum is {min}; `openssl rand -hex 32` makes a good \
        one", min = MIN_SECRET_LEN)]
    Secret(usize),
    /// `Placement` requires a state directory.
    #[error(
        "services that are placed share a configuration, which every member keeps: give each a .state_dir(...) of its \
         own"
    )]
    NoStateDir,
    /// The failure detection timeout, [`Config::suspect_after`], is out of range.
    #[error(
        "suspect_after is {0:?}: it must be between {min:?} and {max:?}",
        min = SUSPECT_AFTER.start(),
        max = SUSPECT_AFTER.end()
    )]
    Silence(Duration),
    /// [`Config::clock_drift`] is out of range.
    #[error(
        "clock_drift is {0}: it must be a fraction, between {min} and {max}; 0.001 is a thousandth",
        min = DRIFT.start(),
        max = DRIFT.end()
    )]
    Drift(f64),
    /// A host name that does not resolve.
    #[error("the address of {member}, '{host}', does not resolve: {reason}")]
    Resolve {
        /// The member.
        member: String,
        /// The host name.
        host: String,
        /// The resolver's error.
        reason: String,
    },
    /// The cluster engine rejected the resulting configuration.
    #[error("{0}")]
    Engine(String),
    /// A read-only process has the name of a voting member.
    #[error(
        "'{0}' is read_only, and one of the members that vote: give it a name of its own, or take it out of \
         .members(...)"
    )]
    Votes(String),
    /// [`Config::lease_duration`] is out of range.
    #[error("lease_duration is {0:?}: it must be between suspect_after and {max:?}", max = MAX_LEASE)]
    Lease(Duration),
    /// A voting member has neither [`Config::state_dir`] nor [`Config::in_memory`].
    #[error(
        "this member has no place for its data: give it a .state_dir(...) of its own, or accept with .in_memory() \
         that the data is lost when a majority stops"
    )]
    NoStorage,
}

/// The configuration of one process. All processes use the same settings, except for their name and state directory.
///
/// ```
/// # mod harness { pub use harness_fleet as fleet; }
/// use harness::fleet::Config;
///
/// let config = Config::new("n1")
///     .members([("n1", "10.0.0.1"), ("n2", "10.0.0.2"), ("n3", "10.0.0.3")])
///     .secret("9f4c1fd44f0bd8db1d6b3d1ef8f5a4ed")
///     .state_dir("/var/lib/billing");
/// assert!(config.check().is_ok());
///
/// let alone = Config::new("n4").members([("n1", "127.0.0.1:7001"), ("n2", "127.0.0.1:7002")]);
/// assert!(alone.check().unwrap_err().to_string().contains("'n4', which is not one of the members n1, n2"));
/// ```
#[derive(Clone)]
pub struct Config {
    pub(super) name: String,
    pub(super) cluster: String,
    /// `None` while it is unknown.
    pub(super) namespace: Option<String>,
    pub(super) members: Vec<(String, Addresses)>,
    pub(super) secret: Option<Vec<u8>>,
    pub(super) state_dir: Option<PathBuf>,
    /// The program has chosen to have no `state_dir`.
    in_memory: bool,
    pub(super) port: u16,
    pub(super) suspect_after: Duration,
    pub(super) lease_duration: Option<Duration>,
    pub(super) drift: f64,
    pub(super) log: Log,
    pub(super) request_timeout: Duration,
    pub(super) resolver: Resolver,
    /// Whether the resolver needs a thread. That of a simulation does not.
    pub(super) resolver_blocks: bool,
    /// All members share one host name.
    pub(super) shared_host: bool,
    /// Members are added and removed only at the end of the list.
    pub(super) is_stateful_set: bool,
    pub(super) read_only: bool,
    /// `None`: no TCP port is opened.
    pub(super) watchers: Option<u16>,
    pub(super) state_version: u32,
    pub(super) existing: bool,
}

impl std::fmt::Debug for Config {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Config")
            .field("name", &self.name)
            .field("cluster", &self.cluster)
            .field("members", &self.members)
            .field("secret", &self.secret.as_ref().map(|_| "..."))
            .field("state_dir", &self.state_dir)
            .field("in_memory", &self.in_memory)
            .field("port", &self.port)
            .field("suspect_after", &self.suspect_after)
            .field("lease_duration", &self.lease())
            .field("clock_drift", &self.drift)
            .field("patience", &self.request_timeout)
            .field("read_only", &self.read_only)
            .field("watchers", &self.watchers)
            .field("state_version", &self.state_version)
            .field("existing_fleet", &self.existing)
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

impl Config {
    /// Creates the configuration for the member called `name`.
    pub fn new(name: impl Into<String>) -> Self {
        Config {
            name: name.into(),
            cluster: "fleet".to_owned(),
            namespace: None,
            members: Vec::new(),
            secret: None,
            state_dir: None,
            in_memory: false,
            port: PORT,
            suspect_after: Duration::from_millis(500),
            lease_duration: None,
            drift: 1.0 / 12.0,
            log: Arc::new(|_| {}),
            request_timeout: Duration::from_secs(30),
            resolver: Arc::new(|host| Ok((host, 0).to_socket_addrs()?.map(|address| address.ip()).collect())),
            resolver_blocks: true,
            shared_host: false,
            is_stateful_set: false,
            read_only: false,
            watchers: None,
            state_version: 0,
            existing: false,
        }
    }

    /// Sets the names and addresses of all members, including this one. Several addresses per member are redundant
    /// links.
    ///
    /// Locks and writes need a majority: three members tolerate one failure, two tolerate none. A new fleet
    /// starts when all of them have joined once.
    ///
    /// Host names need not resolve yet. A missing member's name is resolved twice a second, so it may come back at a
    /// different address.
    #[must_use]
    pub fn members<N: Into<String>, A: Into<Addresses>>(mut self, members: impl IntoIterator<Item = (N, A)>) -> Self {
        self.members = members.into_iter().map(|(name, at)| (name.into(), at.into())).collect();
        (self.shared_host, self.is_stateful_set) = (false, false);
        self
    }

    /// Uses the first `voters` pods of a Kubernetes `StatefulSet` as members. This process must be named after its pod.
    ///
    /// With the name `billing-1`, the headless service `billing` and 3 voters, the members are `billing-0` at
    /// `billing-0.billing`, and so on. Pods with higher ordinals are [read-only](Self::read_only), so the set can be
    /// scaled to any size from `voters` up.
    ///
    /// The service needs `publishNotReadyAddresses: true`, and the set `podManagementPolicy: Parallel`: no member is
    /// ready before it has found others.
    ///
    /// A rollout may change `voters`. Pods of other [namespaces](Self::namespace) are other fleets.
    #[must_use]
    pub fn stateful_set(mut self, service: &str, voters: u8) -> Self {
        let pod =
            self.name.rsplit_once('-').and_then(|(set, number)| Some((set.to_owned(), number.parse::<u32>().ok()?)));
        let (set, number) = pod.unwrap_or_else(|| (self.name.clone(), 0));
        self.read_only = number >= voters.into();
        self.watchers.get_or_insert(DEFAULT_WATCHERS);
        let members = (0..voters).map(|n| (format!("{set}-{n}"), format!("{set}-{n}.{service}")));
        Config { is_stateful_set: true, ..self.members(members) }
    }

    /// Discovers the members among the addresses of a single host name.
    ///
    /// Each member binds the address of its own machine, and identifies the others over TCP on the fleet's
    /// [`port`](Self::port). The names are still required: if DNS defined the membership, different answers could
    /// produce two majorities.
    #[must_use]
    pub fn members_at<N: Into<String>>(mut self, host: &str, names: impl IntoIterator<Item = N>) -> Self {
        self.watchers.get_or_insert(DEFAULT_WATCHERS);
        Config { shared_host: true, ..self.members(names.into_iter().map(|name| (name, host))) }
    }

    /// Replaces the system resolver, for example with a service registry. The function may block.
    #[must_use]
    pub fn resolver(mut self, resolver: impl Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync + 'static) -> Self {
        self.resolver = Arc::new(resolver);
        self
    }

    /// Makes this process a read-only replica (a watcher).
    ///
    /// It is not one of the [`members`](Self::members), needs no address or state directory, and may start, stop or
    /// hang without delaying the fleet. It follows a member that serves [`watchers`](Self::watchers), and fails over to
    /// another.
    ///
    /// It can read maps and states, including [linearizable reads](crate::Fleet::current), and receives changes, events
    /// and views. Writes and locks fail with [`Refusal::ReadOnly`](crate::Refusal::ReadOnly); it never becomes leader
    /// or receives a queue message. It knows the secret, so this is not a security boundary.
    #[must_use]
    pub fn read_only(mut self) -> Self {
        self.read_only = true;
        self
    }

    /// Serves up to `limit` [read-only](Self::read_only) replicas over TCP, on this member's first address and port.
    ///
    /// The default is none, or 256 with [`stateful_set`](Self::stateful_set) and [`members_at`](Self::members_at).
    #[must_use]
    pub fn watchers(mut self, limit: u16) -> Self {
        self.watchers = Some(limit);
        self
    }

    /// Sets the request timeout. The default is 30 seconds.
    ///
    /// It limits how long a write waits for its outcome, and how long a [lock](crate::Fleet::lock) waits for quorum.
    #[doc(alias("timeout", "request_timeout"))]
    #[must_use]
    pub fn patience(mut self, request_timeout: Duration) -> Self {
        self.request_timeout = request_timeout;
        self
    }

    /// Sets the version of this program's replicated states. The default is 0.
    ///
    /// Raise it when you add a command, and send that command with [`command_since`](crate::Replicated::command_since).
    #[must_use]
    pub fn state_version(mut self, version: u32) -> Self {
        self.state_version = version;
        self
    }

    /// Never starts a new fleet, which members otherwise do when all of them are present and none has a state.
    ///
    /// That keeps a fleet whose volumes are all unmounted from starting without its data. It is correct for every
    /// start but the first.
    #[must_use]
    pub fn existing_fleet(mut self) -> Self {
        self.existing = true;
        self
    }

    /// The path of a file in the state directory, for messages.
    pub(super) fn state_file(&self, name: &str) -> PathBuf {
        self.state_dir.clone().unwrap_or_default().join(name)
    }

    /// Sets the shared secret that encrypts all traffic between members. Optional if all addresses are on loopback.
    #[must_use]
    pub fn secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.secret = Some(secret.as_ref().to_vec());
        self
    }

    /// Sets the directory for durable state. Each member needs its own; it is created if missing.
    ///
    /// A voting member needs this or [`in_memory`](Self::in_memory). Make the same choice for all members.
    #[must_use]
    pub fn state_dir(self, directory: impl Into<PathBuf>) -> Self {
        Config { state_dir: Some(directory.into()), in_memory: false, ..self }
    }

    /// Stores nothing, instead of using a [`state_dir`](Self::state_dir). **Acknowledged writes can then be lost**:
    /// data lasts only while a majority keeps running. It suits leader election, caches and tests.
    ///
    /// A restarted member also forgets the members that were added, so give the fleet directories before it grows.
    #[must_use]
    pub fn in_memory(self) -> Self {
        Config { state_dir: None, in_memory: true, ..self }
    }

    /// Sets the UDP port for addresses without one. Each further link uses the next port. The default is [`PORT`].
    #[must_use]
    pub fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// Sets the cluster name, which distinguishes fleets that share a secret.
    #[must_use]
    pub fn cluster(mut self, name: impl Into<String>) -> Self {
        self.cluster = name.into();
        self
    }

    /// Sets the namespace. Processes of different namespaces ignore each other, even with the same names and secret.
    ///
    /// With [`stateful_set`](Self::stateful_set), the default is the pod's namespace, from its service account or its
    /// DNS search domains. Otherwise there is none. A process without one talks to all, so a rolling restart can add
    /// it. Unlike the [`cluster`](Self::cluster) name, it is not stored.
    #[must_use]
    pub fn namespace(mut self, name: impl Into<String>) -> Self {
        self.namespace = Some(name.into());
        self
    }

    /// Sets the failure detection timeout. The default is 500 ms. While members differ, the shortest applies.
    ///
    /// A silent member is excluded after a little more than this time; with fewer than three members, after twice
    /// that. Raise it if machines are often overloaded or paused: each false positive delays all writes.
    #[must_use]
    pub fn suspect_after(mut self, suspect_after: Duration) -> Self {
        self.suspect_after = suspect_after;
        self
    }

    /// Sets how long a lease lasts without renewal. While members differ, the shortest applies.
    ///
    /// The default is three times [`suspect_after`](Self::suspect_after), so that a holder keeps working while another
    /// member fails. A shorter lease gives that up for a faster takeover: the next holder waits for a little more than
    /// this time. It cannot be shorter than `suspect_after`.
    #[doc(alias("ttl", "lease_length"))]
    #[must_use]
    pub fn lease_duration(mut self, duration: Duration) -> Self {
        self.lease_duration = Some(duration);
        self
    }

    pub(super) fn lease(&self) -> Duration {
        self.lease_duration.unwrap_or(self.suspect_after.saturating_mul(LEASE_FACTOR))
    }

    /// Sets the maximum clock drift, as a fraction of the true rate. Leases are exclusive up to this drift.
    ///
    /// The default is 1/12, chrony's maximum slew rate, which makes a takeover wait 18 % longer than the lease. All
    /// members must use the same value.
    #[must_use]
    pub fn clock_drift(mut self, fraction: f64) -> Self {
        self.drift = fraction;
        self
    }

    /// Sets a callback for log messages: membership changes, leadership changes, and the reasons for waits and
    /// refusals.
    ///
    /// It is called on the member's own threads and must not block. The `tracing` feature emits the same lines as
    /// events.
    #[must_use]
    pub fn log(mut self, log: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.log = Arc::new(log);
        self
    }

    /// Validates the configuration without using the network. [`Fleet::join`](crate::Fleet::join) does this too.
    ///
    /// # Errors
    /// The first problem found, with advice on how to fix it.
    pub fn check(&self) -> Result<(), ConfigError> {
        self.endpoints()?;
        if self.state_dir.is_none() && !self.in_memory && !self.read_only {
            return Err(ConfigError::NoStorage);
        }
        Ok(())
    }

    /// The node ID for a member name. It is independent of the other members, and stable across releases.
    pub(super) fn number(name: &str) -> NodeId {
        // FNV-1a, folded to the 16 bits that the link layer has for a node ID.
        let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        NodeId(((hash >> 16) ^ (hash & 0xffff)).max(1))
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = NodeId> {
        self.members.iter().map(|(name, _)| Self::number(name))
    }

    /// Parses and validates the addresses of all members.
    pub(super) fn endpoints(&self) -> Result<BTreeMap<String, Vec<Endpoint>>, ConfigError> {
        let Some((_, first)) = self.members.first() else { return Err(ConfigError::NoMembers) };
        if self.members.len() > MAX_MEMBERS {
            return Err(ConfigError::TooManyMembers(self.members.len()));
        }
        let links = first.0.len();
        let (mut all, mut numbers, mut taken) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for (name, addresses) in &self.members {
            if !is_name(name) {
                return Err(ConfigError::Name(name.clone()));
            }
            if all.contains_key(name) {
                return Err(ConfigError::Twice(name.clone()));
            }
            if let Some(other) = numbers.insert(Self::number(name), name) {
                return Err(ConfigError::Collision(other.clone(), name.clone()));
            }
            if addresses.0.len() != links || !(1..=MAX_LINKS).contains(&links) {
                return Err(ConfigError::Links { member: name.clone(), found: addresses.0.len(), expected: links });
            }
            let mut own = Vec::new();
            for (link, text) in (0..).zip(&addresses.0) {
                let wrong = || ConfigError::Address { member: name.clone(), text: text.clone() };
                let endpoint = Endpoint::read(text, self.port.saturating_add(link)).ok_or_else(wrong)?;
                let shared = self.shared_host && endpoint.address().is_none();
                if let Some(first) = taken.insert(endpoint.clone(), name.clone()).filter(|_| !shared) {
                    let address = endpoint.to_string();
                    return Err(ConfigError::SameAddress { first, second: name.clone(), address });
                }
                own.push(endpoint);
            }
            all.insert(name.clone(), own);
        }
        self.check_settings(&all)?;
        Ok(all)
    }

    fn check_settings(&self, all: &BTreeMap<String, Vec<Endpoint>>) -> Result<(), ConfigError> {
        if self.read_only && all.contains_key(&self.name) {
            return Err(ConfigError::Votes(self.name.clone()));
        }
        if !self.read_only && !all.contains_key(&self.name) {
            let members = self.members.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ");
            return Err(ConfigError::NotListed { name: self.name.clone(), members });
        }
        if let Some(name) = self.namespace.iter().chain([&self.cluster]).find(|name| !is_name(name)) {
            return Err(ConfigError::Name(name.clone()));
        }
        match &self.secret {
            Some(secret) if secret.len() < MIN_SECRET_LEN => return Err(ConfigError::Secret(secret.len())),
            None if all.values().flatten().any(|endpoint| !endpoint.is_local()) => return Err(ConfigError::NoSecret),
            _ => {}
        }
        if !SUSPECT_AFTER.contains(&self.suspect_after) {
            return Err(ConfigError::Silence(self.suspect_after));
        }
        if !(self.suspect_after..=MAX_LEASE).contains(&self.lease()) {
            return Err(ConfigError::Lease(self.lease()));
        }
        if !DRIFT.contains(&self.drift) {
            return Err(ConfigError::Drift(self.drift));
        }
        Ok(())
    }
}

fn is_name(name: &str) -> bool {
    let fits = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
    (1..=64).contains(&name.chars().count()) && name.chars().all(fits) && name.parse::<IpAddr>().is_err()
}

#[cfg(test)]
mod tests {
    use super::*;

    const THREE: [(&str, &str); 3] = [("n1", "127.0.0.1:7001"), ("n2", "127.0.0.1:7002"), ("n3", "127.0.0.1:7003")];

    fn three() -> Config {
        Config::new("n1").members(THREE).in_memory()
    }

    #[test]
    fn a_voter_must_choose_its_storage_and_the_last_choice_counts() {
        assert_eq!(Config::new("n1").members(THREE).check(), Err(ConfigError::NoStorage));
        assert_eq!(Config::new("reader").members(THREE).read_only().check(), Ok(()));
        assert_eq!(Config::new("pod-3").stateful_set("set", 3).secret([7; 32]).check(), Ok(()));
        assert_eq!(three().state_dir("a").state_dir, Some("a".into()));
        assert_eq!(three().state_dir("a").in_memory().state_dir, None);
    }

    fn assert_error(config: &Config, text: &str) {
        let error = config.check().expect_err(text).to_string();
        assert!(error.contains(text), "{error}");
    }

    #[test]
    fn errors_suggest_a_fix() {
        three().check().expect("three processes on one machine");
        assert_error(&Config::new("n1"), ".members(");
        assert_error(&Config { name: "x".into(), ..three() }, "one of these names");
        assert_error(&three().members([("n1", "127.0.0.1"), ("n2", "127.0.0.1")]), "give each its own port");
        assert_error(&three().members([("n1", "10.0.0.1"), ("n2", "10.0.0.2")]), "openssl rand");
        assert_error(&three().members([("n1", "127.0.0.1:99999")]), "like 10.0.0.1");
        assert_error(&three().members([("n1", "127.0.0.1:1"), ("n1", "127.0.0.1:2")]), "its own name");
        assert_error(&three().members([("n 1", "127.0.0.1")]), "letters");
        assert_error(&three().secret("guess me"), "the minimum is 16");
        assert_error(&three().suspect_after(Duration::from_millis(1)), "200ms");
        assert_error(&three().lease_duration(Duration::from_millis(499)), "between suspect_after and 600s");
        assert_error(&three().clock_drift(f64::NAN), "thousandth");
        let uneven = [("n1", vec!["10.0.0.1", "10.1.0.1"]), ("n2", vec!["10.0.0.2"])];
        assert_error(&three().secret([7; 32]).members(uneven), "n2 has 1 addresses and the others 2");
    }

    #[test]
    fn addresses_are_taken_in_every_usual_form() {
        let v6: IpAddr = "fd00::1".parse().unwrap();
        let config = Config::new("a").secret([1; 32]).in_memory();
        config.clone().members([("a", v6)]).check().unwrap();
        config.clone().members([("a", SocketAddr::new(v6, 9))]).check().unwrap();
        config.clone().members([("a", "[fd00::1]:9")]).check().unwrap();
        config.clone().members([("a", "fd00::1")]).check().unwrap();
        config.clone().members([("a", "db1.example.org:9"), ("b", "db2.example.org")]).check().unwrap();
        config.members([("a", ["10.0.0.1", "10.1.0.1"]), ("b", ["10.0.0.2", "10.1.0.2"])]).check().unwrap();
    }

    /// Members of different releases must compute the same IDs.
    #[test]
    fn node_ids_are_stable() {
        let numbers = ["n1", "n2", "n3"].map(|name| Config::number(name).0);
        assert_eq!(numbers, [55349, 59276, 55571]);
    }

    #[test]
    fn a_secret_is_not_shown() {
        assert!(!format!("{:?}", three().secret("0123456789abcdef")).contains("0123"));
    }
}
