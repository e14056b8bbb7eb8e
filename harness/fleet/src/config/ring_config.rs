//! Translates a fleet's [`Config`] into the ring's configuration.

use crate::config::{Config, ConfigError};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use totem_core::config::{self as engine, Host, Mode};
use totem_core::link::Secret;
use totem_core::wire::NodeId;

/// How long to retry a host name: when members start together, their names appear one by one.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a host name has no usable address.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ResolveError {
    #[error(transparent)]
    Resolver(#[from] std::io::Error),
    #[error("it has no address")]
    NoAddress,
    #[error("it has no {family} address but that of this member")]
    OnlyLocal { family: &'static str },
    #[error("{member} answers at none of its addresses{}", failures.concat())]
    NoAnswer { member: String, failures: Vec<String> },
}

/// A configured address, before name resolution.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Endpoint {
    pub(crate) host: String,
    pub(crate) port: u16,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.parse() {
            Ok(ip) => SocketAddr::new(ip, self.port).fmt(f),
            Err(_) => write!(f, "{}:{}", self.host, self.port),
        }
    }
}

impl Endpoint {
    /// Parses an IP address or a host name with an optional port.
    pub(crate) fn read(text: &str, port: u16) -> Option<Endpoint> {
        let text = text.trim();
        if let Ok(address) = text.parse::<SocketAddr>() {
            return Endpoint::of(address.ip().to_string(), address.port());
        }
        if let Ok(ip) = text.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>() {
            return Endpoint::of(ip.to_string(), port);
        }
        let (host, port) = match text.split_once(':') {
            Some((host, port)) => (host, port.parse().ok()?),
            None => (text, port),
        };
        let label = |label: &str| {
            !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_'))
        };
        // A name without letters is a mistyped IP address.
        let named = host.chars().any(|c| c.is_ascii_alphabetic());
        (named && host.trim_end_matches('.').split('.').all(label)).then(|| Endpoint::of(host.to_owned(), port))?
    }

    fn of(host: String, port: u16) -> Option<Endpoint> {
        (port != 0).then_some(Endpoint { host, port })
    }

    /// Whether it is a loopback address.
    pub(crate) fn is_local(&self) -> bool {
        self.host == "localhost" || self.host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
    }

    /// The socket address, if the host is an IP address.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        Some(SocketAddr::new(self.host.parse().ok()?, self.port))
    }

    /// Resolves to at least one address. IPv4 comes first, because all members most likely support it.
    pub(crate) async fn look_up(&self, config: &Config) -> Result<Vec<SocketAddr>, ResolveError> {
        if self.address().is_some() || !config.resolver_blocks {
            return self.look_up_blocking(config);
        }
        let (endpoint, config) = (self.clone(), config.clone());
        harness_drive::threads::blocking("name look-up", move || endpoint.look_up_blocking(&config)).await?
    }

    /// As [`look_up`](Self::look_up), on the calling thread.
    pub(crate) fn look_up_blocking(&self, config: &Config) -> Result<Vec<SocketAddr>, ResolveError> {
        if let Some(address) = self.address() {
            return Ok(vec![address]);
        }
        let mut found = (config.resolver)(&self.host)?;
        found.sort();
        found.dedup();
        if found.is_empty() {
            return Err(ResolveError::NoAddress);
        }
        Ok(found.into_iter().map(|ip| SocketAddr::new(ip, self.port)).collect())
    }

    async fn resolve(
        &self,
        config: &Config,
        member: &str,
        until: tokio::time::Instant,
    ) -> Result<SocketAddr, ConfigError> {
        loop {
            let reason = match self.look_up(config).await {
                Ok(found) => return Ok(found[0]),
                Err(error) => error.to_string(),
            };
            if tokio::time::Instant::now() >= until {
                return Err(ConfigError::Resolve { member: member.to_owned(), host: self.host.clone(), reason });
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }
}

/// The ring's configuration, with resolved addresses.
pub(crate) struct Plan {
    /// Links, timers, nodes and the key.
    pub(crate) engine: engine::Config,
    /// Ports that differ from those of this member's own links.
    pub(crate) ports: BTreeMap<(NodeId, u8), u16>,
    /// The addresses of all members, by name and link.
    pub(crate) addresses: BTreeMap<String, Vec<SocketAddr>>,
}

impl Plan {
    /// Validates the configuration and resolves its host names.
    pub(crate) async fn of(config: &Config) -> Result<Plan, ConfigError> {
        if config.shared_host || config.read_only {
            return Err(ConfigError::Engine(
                "this needs an address for each member, and a process that is not read_only".to_owned(),
            ));
        }
        let until = tokio::time::Instant::now() + RESOLVE_TIMEOUT;
        let mut addresses = BTreeMap::new();
        for (name, endpoints) in config.endpoints()? {
            let mut found = Vec::new();
            for endpoint in &endpoints {
                found.push(endpoint.resolve(config, &name, until).await?);
            }
            addresses.insert(name, found);
        }
        Plan::at(config, addresses)
    }

    /// Builds the plan from resolved addresses.
    pub(crate) fn at(config: &Config, addresses: BTreeMap<String, Vec<SocketAddr>>) -> Result<Plan, ConfigError> {
        let own = addresses.get(&config.name).cloned().unwrap_or_default();
        let mut nodes = String::new();
        let mut ports = BTreeMap::new();
        for (name, addresses) in &addresses {
            let id = Config::number(name);
            nodes += &format!(" node {{\n  name: {name}\n  nodeid: {id}\n");
            for (link, (address, own)) in (0..).zip(addresses.iter().zip(&own)) {
                if address.is_ipv4() != own.is_ipv4() {
                    return Err(ConfigError::Families(link.into()));
                }
                nodes += &format!("  ring{link}_addr: {}\n", address.ip());
                if address.port() != own.port() {
                    ports.insert((id, link), address.port());
                }
            }
            nodes += " }\n";
        }
        let interfaces: String = (0..)
            .zip(&own)
            .map(|(link, own): (u8, &SocketAddr)| {
                format!(" interface {{\n  linknumber: {link}\n  mcastport: {}\n }}\n", own.port())
            })
            .collect();
        let protection = config
            .secret
            .as_ref()
            .map_or_else(String::new, |secret| format!(" crypto_model: metronome\n key: {}\n", Secret::expand(secret)));
        let text = format!(
            "totem {{\n version: 2\n transport: knet\n cluster_name: {}\n token: {}\n token_coefficient: 0\n\
             {protection}{interfaces}}}\nquorum {{\n provider: corosync_votequorum\n\
             }}\nnodelist {{\n{nodes}}}\n",
            config.cluster,
            config.suspect_after.as_millis(),
        );
        // The local node is found by name first, so no local address is needed. Legacy mode, because Corosync does not
        // know `crypto_model: metronome`.
        let host = Host::new(config.name.as_str(), []);
        let engine = engine::Config::read(&text, Mode::Legacy, &host);
        Ok(Plan { engine: engine.map_err(|error| ConfigError::Engine(error.to_string()))?, ports, addresses })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn members_on_one_machine_differ_by_their_ports() {
        let config = Config::new("b").members([("a", "127.0.0.1:7001"), ("b", "127.0.0.1:7002")]);
        let plan = Plan::of(&config).await.unwrap();
        let (a, b) = (Config::number("a"), Config::number("b"));
        assert_eq!(plan.engine.local_node().id, b.0);
        assert_eq!(plan.engine.links[0].port, 7002);
        assert_eq!(plan.ports, BTreeMap::from([((a, 0), 7001)]));
        assert_eq!(plan.addresses["a"], ["127.0.0.1:7001".parse().unwrap()]);
        assert_eq!(plan.engine.totem.timers.token, Duration::from_millis(500));
    }

    #[tokio::test]
    async fn links_and_secrets_reach_the_engine() {
        let config = Config::new("b")
            .members([("a", ["10.0.0.1", "10.1.0.1"]), ("b", ["10.0.0.2", "10.1.0.2"])])
            .secret("0123456789abcdef")
            .port(7000);
        let plan = Plan::of(&config).await.unwrap();
        assert_eq!(plan.engine.links.iter().map(|link| link.port).collect::<Vec<_>>(), [7000, 7001]);
        assert!(plan.ports.is_empty() && plan.engine.totem.is_protected());
    }
}
