//! How a fleet is deployed, and the `Config` that follows from it.

use super::dns;
use harness_fleet::Config;
use std::collections::BTreeSet;
use std::time::Duration;
use testnet::{ms, seconds};

/// The number of pod names.
pub(super) const PODS: usize = 6;
/// The size of a small volume.
pub(super) const SMALL_VOLUME: usize = 1 << 20;
/// The request timeout.
pub(super) const PATIENCE: Duration = seconds(30);

/// How a `Config` lists the members.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Naming {
    StatefulSet,
    HostNames,
    /// Fixed IP addresses. With the others, a pod may have a new address at each start.
    Addresses,
}

/// The settings of the next process that starts.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    pub(super) naming: Naming,
    pub(super) members: BTreeSet<usize>,
    pub(super) state_dir: bool,
    pub(super) suspect_after: Duration,
    /// `lease_duration` in multiples of that, unless it has its default.
    pub(super) lease_factor: Option<u32>,
    /// The time between the writes of a pod. They renew leases, so idle fleets need testing too.
    pub(super) write_interval: Duration,
    /// The size of each volume in bytes, if it is small.
    pub(super) capacity: Option<usize>,
}

pub(super) fn name(pod: usize) -> String {
    format!("pod-{pod}")
}

impl Setup {
    pub(super) fn new(naming: Naming, members: usize) -> Setup {
        Setup {
            naming,
            members: (0..members).collect(),
            state_dir: true,
            suspect_after: ms(500),
            lease_factor: None,
            write_interval: ms(500),
            capacity: None,
        }
    }

    /// The address of a pod as it is configured.
    pub(super) fn endpoint(&self, pod: usize) -> String {
        match self.naming {
            Naming::Addresses => dns::address(pod).to_string(),
            Naming::StatefulSet | Naming::HostNames => dns::host_name(pod),
        }
    }

    pub(super) fn config(&self, pod: usize) -> Config {
        let config = Config::new(name(pod)).secret("the secret of a simulated fleet");
        let mut config = config.suspect_after(self.suspect_after).patience(PATIENCE);
        if let Some(factor) = self.lease_factor {
            config = config.lease_duration(self.suspect_after * factor);
        }
        let config = if self.state_dir { config.state_dir("/data") } else { config.in_memory() };
        match self.naming {
            Naming::StatefulSet => config.stateful_set(dns::SERVICE, self.members.len() as u8),
            _ => config.members(self.members.iter().map(|&member| (name(member), self.endpoint(member)))),
        }
    }
}
