//! Builds the configuration of a node from typed values.

use crate::{NodeConfig, empty_cib};
use cib_core::crmsh::{self, ConfigureError};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;
use totem_core::config::{Cmap, Config, Host, Invalid, Mode, Parsed, Value};
use totem_core::link::{Guard, Secret, Settings};
use totem_core::wire::NodeId;

/// The upper limit for path MTU discovery: that of Ethernet.
const MTU: u32 = 1500;
/// The longest name of a node or cluster, in bytes.
const MAX_NAME_LEN: usize = 255;

type Ports = BTreeMap<(NodeId, u8), u16>;
/// A member's id, name and address.
pub(crate) type Listed = (u16, String, SocketAddr);

/// Builds a [`NodeConfig`] with one link and majority quorum. Made by [`NodeConfig::builder`].
///
/// All nodes of a cluster need the same settings.
#[derive(Clone, Debug)]
#[must_use]
pub struct NodeConfigBuilder {
    name: String,
    epoch: Duration,
    members: Vec<Listed>,
    cluster_name: String,
    token_timeout: Duration,
    two_node: bool,
    configuration: String,
    secret: Option<Hidden>,
    is_trusted: bool,
}

/// A secret, which `Debug` does not show.
#[derive(Clone)]
struct Hidden(Vec<u8>);

impl std::fmt::Debug for Hidden {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("...")
    }
}

/// Why a [`NodeConfigBuilder`] refuses its settings.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The node's own name is not among the members.
    #[error("this node, '{0}', is not among the members")]
    NotAMember(String),
    /// The name of a member or of the cluster cannot be used.
    #[error(
        "{0:?} is not a valid name: use 1 to {MAX_NAME_LEN} ASCII letters, digits, '-', '_' or '.'. \
        `policy_core::encode_name` makes one from any short text"
    )]
    InvalidName(String),
    /// The member of this name has id 0.
    #[error("member '{0}' has id 0: ids begin at 1")]
    ZeroId(String),
    /// Others cannot send to a member's address.
    #[error("{0} cannot be the address of a member: it needs a unicast IP address and a port")]
    InvalidAddress(SocketAddr),
    /// Two members have this id.
    #[error("two members have the id {0}")]
    DuplicateId(u16),
    /// Two members have this name, ignoring case.
    #[error("two members have the name '{0}'")]
    DuplicateName(String),
    /// Two members have this address.
    #[error("two members have the address {0}")]
    DuplicateAddress(SocketAddr),
    /// [`NodeConfigBuilder::two_node`] is set for this number of members.
    #[error("two_node needs exactly two members, but there are {0}")]
    NotTwoNodes(usize),
    /// A member is not on loopback, and there is neither a secret nor a trusted network.
    #[error(
        "the members use a network, but have no secret: anybody there could control the cluster. Give all the same \
         .secret(...); `openssl rand -hex 32` makes one. To join a cluster without one, use .trusted_network()"
    )]
    NoSecret,
    /// The secret has only so many bytes.
    #[error("a secret of {0} bytes can be guessed: the minimum is {min}", min = Secret::MIN_LEN)]
    ShortSecret(usize),
    /// The token timeout is less than a millisecond, or more than an hour.
    #[error("the token timeout {0:?} is out of range")]
    TokenTimeout(Duration),
    /// The ring cannot work with these timers or addresses.
    #[error(transparent)]
    Ring(Box<Invalid>),
    /// The initial configuration has an error.
    #[error("initial configuration: {0}")]
    Configuration(#[from] ConfigureError),
}

impl NodeConfig {
    /// Begins the configuration of the node `name`. `epoch` is the time since 1970 when the driver's `now` is zero.
    ///
    /// Take it from the real clock at each start: only that tells two starts with empty storage apart.
    pub fn builder(name: impl Into<String>, epoch: Duration) -> NodeConfigBuilder {
        NodeConfigBuilder {
            name: name.into(),
            epoch,
            members: Vec::new(),
            cluster_name: "cluster".to_owned(),
            token_timeout: Duration::from_secs(3),
            two_node: false,
            configuration: String::new(),
            secret: None,
            is_trusted: false,
        }
    }

    /// The members, if the configuration is like those of the builder: one link, and one vote for each.
    pub(crate) fn members(&self) -> Option<Vec<Listed>> {
        let ([link], Some(_), None) = (&self.totem.links[..], &self.links, &self.totem.quorum.device) else {
            return None;
        };
        let listed = |node: &totem_core::config::Node| {
            let port = self.ports.get(&(NodeId(node.id), 0)).copied().unwrap_or(link.port);
            let address = SocketAddr::new(*node.addresses.get(&0).filter(|_| node.votes == 1)?, port);
            Some((node.id.try_into().ok()?, node.name.clone()?, address))
        };
        self.totem.nodes.iter().map(listed).collect()
    }

    /// This configuration with other members, of which a majority has quorum.
    pub(crate) fn with_members(&self, members: &[Listed]) -> Result<NodeConfig, ConfigError> {
        let builder = NodeConfig::builder(&self.name, self.epoch).members(members.iter().cloned());
        builder.check()?;
        let mut parsed = Parsed::default();
        let is_kept = |key: &str| !key.starts_with("nodelist.") && key != "quorum.two_node";
        for (key, value) in self.totem.map.iter().filter(|(key, _)| is_kept(key)) {
            set(&mut parsed.map, key, value.clone());
        }
        let (totem, ports) = builder.resolve(parsed)?;
        let links = self.links.clone().map(|links| Settings { config: totem.clone(), ..links });
        NodeConfig { totem, ports, links, ..self.clone() }.with_protection()
    }

    fn with_protection(self) -> Result<NodeConfig, ConfigError> {
        self.check_protection().map_or(Err(ConfigError::NoSecret), |()| Ok(self))
    }
}

impl NodeConfigBuilder {
    /// Adds members by id, name and address. This node is one of them. A member must keep its id and name.
    ///
    /// Once a node has taken part in [adding](crate::EmbeddedNode::add_member) or removing a member, it uses the list
    /// that it has stored instead.
    pub fn members(
        mut self,
        members: impl IntoIterator<Item = (u16, impl Into<String>, impl Into<SocketAddr>)>,
    ) -> Self {
        self.members.extend(members.into_iter().map(|(id, name, address)| (id, name.into(), address.into())));
        self
    }

    /// Encrypts and authenticates all datagrams, and rejects recorded ones. All members need the same secret, of at
    /// least 16 bytes. Optional if all addresses are on loopback.
    pub fn secret(self, secret: impl AsRef<[u8]>) -> Self {
        Self { secret: Some(Hidden(secret.as_ref().to_vec())), ..self }
    }

    /// Allows plain datagrams if there is no [`secret`](Self::secret). Whoever can send one to a member controls the
    /// cluster, so this is for a transport that encrypts and authenticates by itself.
    pub fn trusted_network(self) -> Self {
        Self { is_trusted: true, ..self }
    }

    /// Names the cluster; `cluster` by default. A node refuses data that was stored under another name.
    pub fn cluster_name(self, name: impl Into<String>) -> Self {
        Self { cluster_name: name.into(), ..self }
    }

    /// How long a member may be silent before the others begin to form a ring without it; 3 seconds by default.
    pub fn token_timeout(self, token_timeout: Duration) -> Self {
        Self { token_timeout, ..self }
    }

    /// Lets one of two members keep quorum alone, once both have met. In a partition, only fencing then decides which
    /// one continues: give the fence device a `pcmk_delay_max`.
    pub fn two_node(self, two_node: bool) -> Self {
        Self { two_node, ..self }
    }

    /// Resources, fence devices and constraints of a new cluster, in the crm language. A stored configuration wins.
    pub fn initial_configuration(self, text: impl Into<String>) -> Self {
        Self { configuration: text.into(), ..self }
    }

    /// Checks the settings.
    ///
    /// # Errors
    /// The first setting that cannot be used.
    pub fn build(self) -> Result<NodeConfig, ConfigError> {
        self.check()?;
        let (totem, ports) = self.resolve(self.keys())?;
        let mut cib = empty_cib();
        crmsh::configure(&mut cib, &self.configuration)?;
        let interface_mtu = BTreeMap::from([(0, MTU)]);
        let secret = totem.totem.inline_key().map(|key| Secret::new(&self.cluster_name, &key));
        let protection = secret.map(|secret| Guard::from(secret.expect("an expanded secret is long enough")));
        let config = NodeConfig {
            initial_cib: Some(cib.write()),
            links: Some(Settings { config: totem.clone(), protection, interface_mtu, seed: [0; 32] }),
            ports,
            ..NodeConfig::of(totem, &self.name, self.epoch)
        };
        config.with_protection()
    }

    /// Adds the members to the other keys. Also returns the ports that differ from this node's.
    fn resolve(&self, mut parsed: Parsed) -> Result<(Config, Ports), ConfigError> {
        let own = self.members.iter().find(|(_, name, _)| *name == self.name);
        let port = own.ok_or_else(|| ConfigError::NotAMember(self.name.clone()))?.2.port();
        set(&mut parsed.map, "totem.interface.0.mcastport", Value::U16(port));
        for (index, (id, name, address)) in self.members.iter().enumerate() {
            let mut set = |key, value| set(&mut parsed.map, &format!("nodelist.node.{index}.{key}"), value);
            set("nodeid", Value::U32((*id).into()));
            set("name", Value::Str(name.clone()));
            set("ring0_addr", Value::Str(address.ip().to_string()));
        }
        let totem = Config::resolve(parsed, Mode::Strict, &Host::new(self.name.as_str(), []))
            .map_err(|invalid| ConfigError::Ring(Box::new(invalid)))?;
        let others = self.members.iter().filter(|(.., address)| address.port() != port);
        Ok((totem, others.map(|&(id, _, address)| ((NodeId(id.into()), 0), address.port())).collect()))
    }

    fn check(&self) -> Result<(), ConfigError> {
        check_name(&self.cluster_name)?;
        for (index, (id, name, address)) in self.members.iter().enumerate() {
            check_name(name)?;
            let earlier = &self.members[..index];
            if *id == 0 {
                return Err(ConfigError::ZeroId(name.clone()));
            } else if address.port() == 0 || address.ip().is_unspecified() || address.ip().is_multicast() {
                return Err(ConfigError::InvalidAddress(*address));
            } else if earlier.iter().any(|(other, ..)| other == id) {
                return Err(ConfigError::DuplicateId(*id));
            } else if earlier.iter().any(|(_, other, _)| other.eq_ignore_ascii_case(name)) {
                return Err(ConfigError::DuplicateName(name.clone()));
            } else if earlier.iter().any(|(.., other)| other == address) {
                return Err(ConfigError::DuplicateAddress(*address));
            }
        }
        if let Some(Hidden(secret)) = self.secret.as_ref().filter(|it| it.0.len() < Secret::MIN_LEN) {
            return Err(ConfigError::ShortSecret(secret.len()));
        }
        if self.two_node && self.members.len() != 2 {
            return Err(ConfigError::NotTwoNodes(self.members.len()));
        }
        if !(Duration::from_millis(1)..=Duration::from_secs(3600)).contains(&self.token_timeout) {
            return Err(ConfigError::TokenTimeout(self.token_timeout));
        }
        Ok(())
    }

    /// The keys that a `corosync.conf` with these settings would have, apart from the members.
    fn keys(&self) -> Parsed {
        let mut parsed = Parsed::default();
        let mut set = |key, value| set(&mut parsed.map, key, value);
        set("totem.version", Value::U32(2));
        set("totem.transport", Value::Str("knet".to_owned()));
        set("totem.cluster_name", Value::Str(self.cluster_name.clone()));
        set("totem.token", Value::U32(self.token_timeout.as_millis().try_into().unwrap_or(u32::MAX)));
        set("totem.token_coefficient", Value::U32(0));
        set("quorum.provider", Value::Str("corosync_votequorum".to_owned()));
        set("quorum.two_node", Value::U8(self.two_node.into()));
        if let Some(Hidden(secret)) = &self.secret {
            set("totem.crypto_model", Value::Str("metronome".to_owned()));
            set("totem.key", Value::Str(Secret::expand(secret)));
        } else if self.is_trusted {
            set("totem.crypto_cipher", Value::Str("none".to_owned()));
        }
        parsed
    }
}

fn set(map: &mut Cmap, key: &str, value: Value) {
    map.set(key, value).expect("the names of these keys are valid");
}

fn check_name(name: &str) -> Result<(), ConfigError> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let valid = (1..=MAX_NAME_LEN).contains(&name.len()) && name.chars().all(allowed);
    if valid { Ok(()) } else { Err(ConfigError::InvalidName(name.to_owned())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    fn alone() -> NodeConfigBuilder {
        NodeConfig::builder("a", Duration::ZERO).members([(7, "a", address("[::1]:7001"))])
    }

    #[test]
    fn settings_reach_the_configuration() {
        let builder = alone().members([(2, "b", address("[::1]:7002"))]).cluster_name("shop").two_node(true);
        let config = builder.token_timeout(Duration::from_millis(700)).build().unwrap();
        assert_eq!((config.id, &*config.cluster_name, config.totem.quorum.two_node), (7, "shop", true));
        assert_eq!(config.totem.totem.timers.token, Duration::from_millis(700));
        assert_eq!((config.totem.links[0].port, config.ports[&(NodeId(2), 0)]), (7001, 7002));
    }

    #[test]
    fn a_network_needs_a_secret_or_trust_and_debug_shows_no_key() {
        let builder = NodeConfig::builder("a", Duration::ZERO).members([(1, "a", address("10.0.0.1:1"))]);
        assert_eq!(builder.clone().build().unwrap_err(), ConfigError::NoSecret);
        assert_eq!(builder.clone().secret("short").trusted_network().build().unwrap_err(), ConfigError::ShortSecret(5));
        let is_protected = |config: NodeConfig| {
            let grown = config.with_members(&[(1, "a".into(), address("10.0.0.2:1"))]);
            grown.map(|config| config.links.unwrap().protection.is_some())
        };
        assert_eq!(
            is_protected(
                NodeConfig::builder("a", Duration::ZERO).members([(1, "a", address("127.0.0.1:1"))]).build().unwrap()
            ),
            Err(ConfigError::NoSecret)
        );
        assert_eq!(is_protected(builder.clone().trusted_network().build().unwrap()), Ok(false));
        let builder = builder.secret([77; 16]).trusted_network();
        assert_eq!(is_protected(builder.clone().build().unwrap()), Ok(true));
        let shown = format!("{builder:?} {:?}", builder.clone().build());
        assert!(!shown.contains("77, 77") && !shown.contains(&Secret::expand(&[77; 16])), "{shown}");
    }

    #[test]
    fn each_mistake_has_its_error() {
        use ConfigError::*;
        let error = |builder: NodeConfigBuilder| builder.build().unwrap_err();
        let with = |id, name: &str, at| error(alone().members([(id, name, address(at))]));
        assert_eq!(error(NodeConfig::builder("a", Duration::ZERO)), NotAMember("a".into()));
        assert_eq!(with(2, "b\n", "[::1]:2"), InvalidName("b\n".into()));
        assert_eq!(with(0, "b", "[::1]:2"), ZeroId("b".into()));
        assert_eq!(with(2, "b", "[::]:2"), InvalidAddress(address("[::]:2")));
        assert_eq!(with(7, "b", "[::1]:2"), DuplicateId(7));
        assert_eq!(with(2, "A", "[::1]:2"), DuplicateName("A".into()));
        assert_eq!(with(2, "b", "[::1]:7001"), DuplicateAddress(address("[::1]:7001")));
        std::assert_matches!(with(2, "b", "127.0.0.1:2"), Ring(_));
        assert_eq!(error(alone().two_node(true)), NotTwoNodes(1));
        assert_eq!(error(alone().token_timeout(Duration::MAX)), TokenTimeout(Duration::MAX));
        std::assert_matches!(error(alone().token_timeout(Duration::from_millis(1))), Ring(_));
        std::assert_matches!(error(alone().initial_configuration("primitive")), Configuration(_));
    }
}
