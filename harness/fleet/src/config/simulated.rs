//! Adapts a program's own [`Config`] to the simulator.

use super::Config;
use crate::runtime::stepped::Stepped;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

impl Stepped {
    /// Replaces the addresses of the configuration for `node`. One without members gets all `nodes`.
    ///
    /// # Errors
    /// Why the configuration is invalid, or does not fit the nodes.
    pub fn relocate(config: Config, node: &str, nodes: &[(String, SocketAddr)]) -> Result<Config, String> {
        let config = if config.members.is_empty() { config.members(nodes.iter().cloned()) } else { config };
        config.check().map_err(|error| error.to_string())?;
        if config.name != node {
            return Err(format!("its Config is for '{}': give `place.node` to Config::new", config.name));
        }
        if config.read_only {
            return Err("read_only processes are not simulated: give only the members to `nodes`".to_owned());
        }
        let mut config = config.resolver(|_| Err(io::Error::other("host names are not simulated")));
        for (member, addresses) in &mut config.members {
            let found = nodes.iter().find(|(name, _)| name == member);
            *addresses =
                found.ok_or_else(|| format!("the member '{member}' is not one of the test's `nodes`"))?.1.into();
        }
        config.shared_host = false;
        Ok(config)
    }

    /// Whether a configuration lists this member.
    pub fn lists(config: &Config, member: &str) -> bool {
        config.members.iter().any(|(name, _)| name == member)
    }

    /// Whether processes with these configurations hear each other. Without links, simulated ones always would.
    pub fn meet(a: &Config, b: &Config) -> bool {
        let namespaces = a.namespace.as_ref().zip(b.namespace.as_ref());
        a.secret == b.secret && a.cluster == b.cluster && namespaces.is_none_or(|(a, b)| a == b)
    }

    /// The state directory of a configuration.
    pub fn state_dir(config: &Config) -> Option<&Path> {
        config.state_dir.as_deref()
    }

    /// The lease duration and the request timeout of a configuration.
    pub fn timeouts(config: &Config) -> (Duration, Duration) {
        (config.lease(), config.request_timeout)
    }
}
