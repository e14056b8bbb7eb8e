//! A node without components, for the tests of one.

use crate::context::Context;
use crate::membership::Membership;
use crate::{NodeConfig, upgrade};
use agents::fencer::{self, Fencer};
use cib_core::replica::{self, MemberId, Replica};
use policy_core::coordinator::attributes::Attributes;
use policy_core::coordinator::controller::{Controller, NodeId};
use std::time::Duration;

pub(crate) struct Fixture {
    pub(crate) config: NodeConfig,
    pub(crate) membership: Membership,
    pub(crate) releases: upgrade::Members,
    pub(crate) replica: Replica,
    pub(crate) controller: Controller,
    pub(crate) attributes: Attributes,
    pub(crate) fencer: Fencer,
}

impl Fixture {
    /// The node `n1` of so many, with a configuration in the crm language. It is in no ring.
    pub(crate) fn new(nodes: u8, configuration: &str) -> Fixture {
        let members = (1..=nodes).map(|id| (id.into(), format!("n{id}"), ([10, 0, 0, id], 5405)));
        let config = NodeConfig::builder("n1", Duration::ZERO).members(members).trusted_network().build().unwrap();
        let mut cib = crate::empty_cib();
        cib_core::crmsh::configure(&mut cib, configuration).unwrap();
        let files = replica::store::initial_files(&cib.write()).unwrap();
        Fixture {
            membership: Membership::new(&config, &cib),
            releases: upgrade::Members::of(&config, 1).unwrap(),
            replica: Replica::recover(replica::Config::new(MemberId(1), "n1"), &files, Duration::ZERO).0,
            controller: Controller::new(config.identity(), Duration::ZERO),
            attributes: Attributes::new(1, "n1", Duration::ZERO, Duration::ZERO),
            fencer: Fencer::new(fencer::Options::new("n1", 1)),
            config,
        }
    }

    /// These nodes are in the group, and have introduced themselves.
    pub(crate) fn with_group(mut self, group: &[NodeId]) -> Fixture {
        self.membership.set_group(group.to_vec());
        group.iter().for_each(|&id| self.releases.introduced(id, self.releases.introduction(1)));
        self
    }

    pub(crate) fn at(&self, seconds: u64) -> Context<'_> {
        let Fixture { config, membership, releases, replica, controller, attributes, .. } = self;
        let now = Duration::from_secs(seconds);
        Context { now, config, membership, releases, replica, controller, attributes, cib_changes: 0, utc_offset: 0 }
    }
}
