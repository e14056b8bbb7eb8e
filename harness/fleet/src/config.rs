//! What a process says about its fleet, checked before anything starts.

use super::engine::Log;
use super::plan::Endpoint;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use totem_core::wire::NodeId;

/// The port of the first link where nothing else is said; a second link has the next one.
pub const PORT: u16 = 5505;
/// Links that a member can have.
const LINKS: usize = 8;
/// Members that a ring can have without a rotation taking longer than its timers allow.
const MEMBERS: usize = 64;
/// Bytes that a secret must have: fewer could be guessed.
const SECRET: usize = 16;
/// Limits of [`Config::suspect_after`].
const SILENCE: std::ops::RangeInclusive<Duration> = Duration::from_millis(200)..=Duration::from_secs(60);
/// Limits of [`Config::clock_drift`].
const DRIFT: std::ops::RangeInclusive<f64> = 0.0..=0.25;

/// Watchers that a member serves where the way to name the members implies some.
const WATCHERS: u16 = 256;

/// Finds the addresses of a host name.
type Resolver = Arc<dyn Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync>;

/// Where a member can be reached: one address for each link. An address is an IP address or a host name, with a port
/// where it is not the usual one: `10.0.0.1`, `db1.example.org`, `127.0.0.1:7001`, `[fd00::1]:7001`.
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

/// Why a fleet cannot be as it was described.
#[derive(Clone, PartialEq, Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// Nobody is named.
    #[error("the fleet has no members: name all its processes with .members([(\"n1\", \"10.0.0.1\"), ...])")]
    NoMembers,
    /// More than a ring can have.
    #[error("{0} members are too many: {max} is the most. Let three or five decide, and make the others \
        read_only", max = MEMBERS)]
    TooManyMembers(usize),
    /// This process is not in the list.
    #[error(
        "this process is called '{name}', which is none of the members {members}: give Config::new one of these names, \
         or list it in every process"
    )]
    NotListed {
        /// Its name.
        name: String,
        /// The names in the list.
        members: String,
    },
    /// A name that cannot be one.
    #[error(
        "'{0}' cannot be the name of a member: use letters, digits, '-', '_' and '.', 64 of them at most, and no IP \
         address"
    )]
    Name(String),
    /// Two members have one name.
    #[error("two members are called '{0}': give each its own name")]
    Twice(String),
    /// Two names come to one number.
    #[error("the names '{0}' and '{1}' come to the same member number: change one of them a little")]
    Collision(String, String),
    /// Text that is no address.
    #[error(
        "'{text}' is no address for {member}: write an IP address or a host name, with a port if it is a special one, \
         like 10.0.0.1 or 127.0.0.1:7001"
    )]
    Address {
        /// The member.
        member: String,
        /// The text.
        text: String,
    },
    /// Two members cannot be told apart.
    #[error(
        "{first} and {second} have the same address {address}: on one machine, give each its own port, like \
         127.0.0.1:7001 and 127.0.0.1:7002"
    )]
    SameAddress {
        /// One of them.
        first: String,
        /// The other.
        second: String,
        /// The address.
        address: String,
    },
    /// One member has more links than another.
    #[error("{member} has {found} addresses and the others {expected}: every member needs one for each link, {max} at \
        most", max = LINKS)]
    Links {
        /// The member.
        member: String,
        /// How many it has.
        found: usize,
        /// How many the first has.
        expected: usize,
    },
    /// Some addresses are IPv4 and others IPv6.
    #[error("the members' addresses on link {0} are partly IPv4 and partly IPv6: choose one of them for all")]
    Families(usize),
    /// Members on other machines, and no secret.
    #[error(
        "the members speak over a network, and have no secret: anybody there could join. Give all the same \
         .secret(...); `openssl rand -hex 32` makes one"
    )]
    NoSecret,
    /// A secret that can be guessed.
    #[error("a secret of {0} bytes can be guessed: {min} is the least; `openssl rand -hex 32` makes a good \
        one", min = SECRET)]
    Secret(usize),
    /// Placed services need a place for their configuration.
    #[error(
        "services that are placed share a configuration, which every member keeps: give each a .state_dir(...) of its \
         own"
    )]
    NoStateDir,
    /// A silence that no ring can keep, or that nobody wants to wait for.
    #[error("suspect_after is {0:?}: between {min:?} and {max:?} is possible", min = SILENCE.start(), max = SILENCE.end())]
    Silence(Duration),
    /// A drift that no clock has.
    #[error("clock_drift is {0}: it is a part of the rate, between {min} and {max}; 0.001 is a thousandth", min = DRIFT.start(), max = DRIFT.end())]
    Drift(f64),
    /// A host name that does not resolve.
    #[error("the address of {member}, '{host}', does not resolve: {reason}")]
    Resolve {
        /// The member.
        member: String,
        /// The host name.
        host: String,
        /// What the name service said.
        reason: String,
    },
    /// The engine refused what came out; its words say why.
    #[error("{0}")]
    Engine(String),
    /// A read-only process has the name of one that votes.
    #[error(
        "'{0}' is read_only, and one of the members that vote: give it a name of its own, or take it out of \
         .members(...)"
    )]
    Votes(String),
}

/// A fleet as one of its processes describes it. All processes say the same, but for their own name and directory.
///
/// ```
/// use harness::fleet::Config;
///
/// let config = Config::new("n1")
///     .members([("n1", "10.0.0.1"), ("n2", "10.0.0.2"), ("n3", "10.0.0.3")])
///     .secret("9f4c1fd44f0bd8db1d6b3d1ef8f5a4ed")
///     .state_dir("/var/lib/billing");
/// assert!(config.check().is_ok());
///
/// let alone = Config::new("n4").members([("n1", "127.0.0.1:7001"), ("n2", "127.0.0.1:7002")]);
/// assert!(alone.check().unwrap_err().to_string().contains("'n4', which is none of the members n1, n2"));
/// ```
#[derive(Clone)]
pub struct Config {
    pub(super) name: String,
    pub(super) cluster: String,
    pub(super) members: Vec<(String, Addresses)>,
    pub(super) secret: Option<Vec<u8>>,
    pub(super) state_dir: Option<PathBuf>,
    pub(super) port: u16,
    pub(super) silence: Duration,
    pub(super) drift: f64,
    pub(super) log: Log,
    pub(super) patience: Duration,
    pub(super) resolver: Resolver,
    /// All members go by one host name.
    pub(super) pooled: bool,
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
            .field("port", &self.port)
            .field("suspect_after", &self.silence)
            .field("clock_drift", &self.drift)
            .field("patience", &self.patience)
            .field("read_only", &self.read_only)
            .field("watchers", &self.watchers)
            .field("state_version", &self.state_version)
            .field("existing_fleet", &self.existing)
            .finish_non_exhaustive()
    }
}

impl Config {
    /// This process, by its name in the list of members.
    pub fn new(name: impl Into<String>) -> Self {
        Config {
            name: name.into(),
            cluster: "fleet".to_owned(),
            members: Vec::new(),
            secret: None,
            state_dir: None,
            port: PORT,
            silence: Duration::from_millis(500),
            drift: 1.0 / 12.0,
            log: Arc::new(|_| {}),
            patience: Duration::from_secs(30),
            resolver: Arc::new(|host| Ok((host, 0).to_socket_addrs()?.map(|address| address.ip()).collect())),
            pooled: false,
            read_only: false,
            watchers: None,
            state_version: 0,
            existing: false,
        }
    }

    /// All processes of the fleet, this one included, with their addresses; several addresses for one are several
    /// links, which stand in for each other. More than half of the members must reach each other for anything to be
    /// granted or changed: with three, one may be missing; with two, none.
    ///
    /// Host names need not resolve yet. That of a member which is missing is looked up twice a second, so it may come
    /// back at another address.
    #[must_use]
    pub fn members<N: Into<String>, A: Into<Addresses>>(mut self, members: impl IntoIterator<Item = (N, A)>) -> Self {
        self.members = members.into_iter().map(|(name, at)| (name.into(), at.into())).collect();
        self.pooled = false;
        self
    }

    /// The members are the first pods of a `StatefulSet` of Kubernetes, and this process is named after its pod. With
    /// the name `billing-1`, the headless service `billing` and 3 voters they are `billing-0` at `billing-0.billing`,
    /// and so on. Pods with higher numbers are [read-only](Self::read_only), so the set may be scaled to any size from
    /// `voters` up.
    ///
    /// The service needs `publishNotReadyAddresses: true`, and the set `podManagementPolicy: Parallel`: no member is
    /// ready before it has found others.
    #[must_use]
    pub fn stateful_set(mut self, service: &str, voters: u8) -> Self {
        let pod =
            self.name.rsplit_once('-').and_then(|(set, number)| Some((set.to_owned(), number.parse::<u32>().ok()?)));
        let (set, number) = pod.unwrap_or_else(|| (self.name.clone(), 0));
        self.read_only = number >= voters.into();
        self.watchers.get_or_insert(WATCHERS);
        self.members((0..voters).map(|n| (format!("{set}-{n}"), format!("{set}-{n}.{service}"))))
    }

    /// The members are somewhere among the addresses of one host name. Each takes the one of its own machine, and asks
    /// at the others who is there, over TCP at the fleet's [`port`](Self::port). Their names are still needed: a
    /// majority of whatever a name server says at the moment could exist twice.
    #[must_use]
    pub fn members_at<N: Into<String>>(mut self, host: &str, names: impl IntoIterator<Item = N>) -> Self {
        self.watchers.get_or_insert(WATCHERS);
        Config { pooled: true, ..self.members(names.into_iter().map(|name| (name, host))) }
    }

    /// Finds the addresses of host names in the place of the system, for a registry of your own. It may block.
    #[must_use]
    pub fn resolver(mut self, resolver: impl Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync + 'static) -> Self {
        self.resolver = Arc::new(resolver);
        self
    }

    /// This process only watches. It is none of the [`members`](Self::members), needs no address and no directory, and
    /// may come, go or hang without anybody waiting for it. It follows one of the members that serve
    /// [`watchers`](Self::watchers), and another when that one fails.
    ///
    /// It reads maps and states, [current](super::Fleet::current) ones too, and hears changes, events and views.
    /// Changes and locks are refused with [`Refusal::ReadOnly`](super::Refusal::ReadOnly); its turn and its next
    /// message never come. It knows the secret, so this is no protection against it.
    #[must_use]
    pub fn read_only(mut self) -> Self {
        self.read_only = true;
        self
    }

    /// This member feeds up to so many [read-only](Self::read_only) ones, over TCP at its first address and port. None
    /// unless set, or 256 with [`stateful_set`](Self::stateful_set) and [`members_at`](Self::members_at).
    #[must_use]
    pub fn watchers(mut self, most: u16) -> Self {
        self.watchers = Some(most);
        self
    }

    /// How long a change waits for its outcome, and a [lock](super::Fleet::lock) for a fleet that cannot act; 30
    /// seconds unless set.
    #[must_use]
    pub fn patience(mut self, patience: Duration) -> Self {
        self.patience = patience;
        self
    }

    /// The version of this program's replicated states; 0 unless set. Raise it when they learn a new command, and send
    /// that with [`command_since`](super::Replicated::command_since).
    #[must_use]
    pub fn state_version(mut self, version: u32) -> Self {
        self.state_version = version;
        self
    }

    /// The fleet has been founded already. Without a state of its own, this member waits for one that has it, and gives
    /// no turns before. Members that replace lost ones after
    /// [`go_on_without_majority`](super::Fleet::go_on_without_majority) need this; it is right for every start but the
    /// first.
    #[must_use]
    pub fn existing_fleet(mut self) -> Self {
        self.existing = true;
        self
    }

    /// The path of a file in the state directory, for messages.
    pub(super) fn state_file(&self, name: &str) -> PathBuf {
        self.state_dir.clone().unwrap_or_default().join(name)
    }

    /// What only members know: everything between them is encrypted with it. Not needed where all members are on this
    /// machine.
    #[must_use]
    pub fn secret(mut self, secret: impl AsRef<[u8]>) -> Self {
        self.secret = Some(secret.as_ref().to_vec());
        self
    }

    /// Where this member remembers what must outlive it. Each member needs a directory of its own, which is made if it
    /// is missing. Without one, replicated state is lost when more than half of the members end at once, and a
    /// restarted member counts as new. With one, nothing is kept before every member has been here once
    /// ([`View::awaited`](super::View)): new directories look like lost ones.
    #[must_use]
    pub fn state_dir(mut self, directory: impl Into<PathBuf>) -> Self {
        self.state_dir = Some(directory.into());
        self
    }

    /// The UDP port of addresses that have none; a second link has the next one. [`PORT`] unless set.
    #[must_use]
    pub fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// A name that tells this fleet from others with the same secret.
    #[must_use]
    pub fn cluster(mut self, name: impl Into<String>) -> Self {
        self.cluster = name.into();
        self
    }

    /// How long a member may be silent before the others go on without it; 500 ms unless set. Another one takes over
    /// the work of a member that fails after a little more than twice this time. Choose more where machines are often
    /// busy or paused for longer: each false alarm interrupts the work of all for that long. The same for all members.
    #[must_use]
    pub fn suspect_after(mut self, silence: Duration) -> Self {
        self.silence = silence;
        self
    }

    /// By which part of the true rate any member's clock may be wrong: "exactly one" holds up to this. 1/12 unless set,
    /// the most by which chrony corrects a clock; it costs no time with the other defaults. The same for all members.
    #[must_use]
    pub fn clock_drift(mut self, part: f64) -> Self {
        self.drift = part;
        self
    }

    /// Takes what whoever runs the program wants to know, a sentence at a time: who is here and who is missing, who has
    /// a turn, why this member waits or is refused. It is called from the member's own threads, and must not block. The
    /// feature `tracing` makes events of the same lines.
    #[must_use]
    pub fn log(mut self, log: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.log = Arc::new(log);
        self
    }

    /// Looks for everything that cannot be, without touching the network: joining does the same first.
    ///
    /// # Errors
    /// The first thing wrong, with what to do about it.
    pub fn check(&self) -> Result<(), ConfigError> {
        self.endpoints().map(|_| ())
    }

    /// The number that a member's name stands for: the same whatever else is in the list, and in every release.
    pub(super) fn number(name: &str) -> NodeId {
        // FNV-1a, folded to the 16 bits that the links have for it.
        let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
        NodeId(((hash >> 16) ^ (hash & 0xffff)).max(1))
    }

    pub(super) fn voters(&self) -> impl Iterator<Item = NodeId> {
        self.members.iter().map(|(name, _)| Self::number(name))
    }

    /// Everybody's addresses, read and compared.
    pub(super) fn endpoints(&self) -> Result<BTreeMap<String, Vec<Endpoint>>, ConfigError> {
        let Some((_, first)) = self.members.first() else { return Err(ConfigError::NoMembers) };
        if self.members.len() > MEMBERS {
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
            if addresses.0.len() != links || !(1..=LINKS).contains(&links) {
                return Err(ConfigError::Links { member: name.clone(), found: addresses.0.len(), expected: links });
            }
            let mut own = Vec::new();
            for (link, text) in (0..).zip(&addresses.0) {
                let wrong = || ConfigError::Address { member: name.clone(), text: text.clone() };
                let endpoint = Endpoint::read(text, self.port.saturating_add(link)).ok_or_else(wrong)?;
                let shared = self.pooled && endpoint.address().is_none();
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
        if !is_name(&self.cluster) {
            return Err(ConfigError::Name(self.cluster.clone()));
        }
        match &self.secret {
            Some(secret) if secret.len() < SECRET => return Err(ConfigError::Secret(secret.len())),
            None if all.values().flatten().any(|endpoint| !endpoint.is_local()) => return Err(ConfigError::NoSecret),
            _ => {}
        }
        if !SILENCE.contains(&self.silence) {
            return Err(ConfigError::Silence(self.silence));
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

    fn three() -> Config {
        Config::new("n1").members([("n1", "127.0.0.1:7001"), ("n2", "127.0.0.1:7002"), ("n3", "127.0.0.1:7003")])
    }

    fn says(config: &Config, text: &str) {
        let error = config.check().expect_err(text).to_string();
        assert!(error.contains(text), "{error}");
    }

    #[test]
    fn what_cannot_be_is_told_with_what_to_do() {
        three().check().expect("three processes on one machine");
        says(&Config::new("n1"), ".members(");
        says(&Config { name: "x".into(), ..three() }, "one of these names");
        says(&three().members([("n1", "127.0.0.1"), ("n2", "127.0.0.1")]), "give each its own port");
        says(&three().members([("n1", "10.0.0.1"), ("n2", "10.0.0.2")]), "openssl rand");
        says(&three().members([("n1", "127.0.0.1:99999")]), "like 10.0.0.1");
        says(&three().members([("n1", "127.0.0.1:1"), ("n1", "127.0.0.1:2")]), "its own name");
        says(&three().members([("n 1", "127.0.0.1")]), "letters");
        says(&three().secret("guess me"), "16 is the least");
        says(&three().suspect_after(Duration::from_millis(1)), "200ms");
        says(&three().clock_drift(f64::NAN), "thousandth");
        let uneven = [("n1", vec!["10.0.0.1", "10.1.0.1"]), ("n2", vec!["10.0.0.2"])];
        says(&three().secret([7; 32]).members(uneven), "n2 has 1 addresses and the others 2");
    }

    #[test]
    fn addresses_are_taken_in_every_usual_form() {
        let v6: IpAddr = "fd00::1".parse().unwrap();
        let config = Config::new("a").secret([1; 32]);
        config.clone().members([("a", v6)]).check().unwrap();
        config.clone().members([("a", SocketAddr::new(v6, 9))]).check().unwrap();
        config.clone().members([("a", "[fd00::1]:9")]).check().unwrap();
        config.clone().members([("a", "fd00::1")]).check().unwrap();
        config.clone().members([("a", "db1.example.org:9"), ("b", "db2.example.org")]).check().unwrap();
        config.members([("a", ["10.0.0.1", "10.1.0.1"]), ("b", ["10.0.0.2", "10.1.0.2"])]).check().unwrap();
    }

    /// Members of different releases must find the same numbers.
    #[test]
    fn a_name_stands_for_one_number_for_ever() {
        let numbers = ["n1", "n2", "n3"].map(|name| Config::number(name).0);
        assert_eq!(numbers, [55349, 59276, 55571]);
    }

    #[test]
    fn a_secret_is_not_shown() {
        assert!(!format!("{:?}", three().secret("0123456789abcdef")).contains("0123"));
    }
}
