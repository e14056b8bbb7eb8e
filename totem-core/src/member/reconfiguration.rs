//! Changes of the nodes, votes and timers of a running member.

use super::{Config, Member, Voting};
use crate::config;
use crate::quorum::{Quorum, Roster};
use crate::ring::ConfigError;
use crate::wire::NodeId;
use std::time::Duration;

/// What [`Member::reconfigure`] takes: a reference to either kind of configuration converts to it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum NewConfig<'a> {
    /// A configuration as [`Member::new`] takes it.
    List(&'a Config),
    /// A `corosync.conf` that was read again.
    File(&'a config::Config),
}

impl<'a> From<&'a Config> for NewConfig<'a> {
    fn from(config: &'a Config) -> Self {
        NewConfig::List(config)
    }
}

impl<'a> From<&'a config::Config> for NewConfig<'a> {
    fn from(file: &'a config::Config) -> Self {
        NewConfig::File(file)
    }
}

impl Member {
    /// Changes the nodes, their addresses and votes, and the timers, while the ring runs [TM-16.3]. Transport and sizes
    /// stay as they were at the start; sockets are up to the driver.
    ///
    /// Add or remove one node at a time, and give every member the same configuration. No two partitions then have
    /// quorum, however late a member gets it. A start is not checked, so start a member only with a list that this call
    /// has accepted on some member. Under [`Voting::Corosync`] the votes change by Corosync's rules, which take any
    /// change.
    ///
    /// # Errors
    /// As [`Member::new`]; [`ConfigError::TwoQuorums`] for too large a change; [`ConfigError::ChangeUnderWay`] until a
    /// quorum has the present nodes; [`ConfigError::NeedsRestart`]. Everything then stays as it was.
    pub fn reconfigure<'a>(&mut self, now: Duration, config: impl Into<NewConfig<'a>>) -> Result<(), ConfigError> {
        let present = self.votes.as_ref().and_then(|votes| votes.quorum());
        let (new, file) = match config.into() {
            NewConfig::List(list) => (self.check_list(list).map(|()| list.clone())?, None),
            NewConfig::File(file) => {
                let mut new = Config::of(file, None);
                new.quorum = match (new.quorum, present) {
                    (Voting::Quorum(listed), Some(present)) => Voting::Quorum(listed.with_tie_breaker_of(present)),
                    (listed, Some(_)) => listed,
                    (_, None) => self.config.quorum.clone(),
                };
                (new, Some(file))
            }
        };
        new.ring.validate()?;
        let quorum = new.rule()?;
        if let Some((quorum, votes)) = quorum.as_ref().zip(self.votes.as_ref()) {
            votes.check_change(quorum)?;
        }
        self.now = now;
        self.change_nodes(new, file);
        self.change_votes(quorum, file);
        Ok(())
    }

    /// Replaces the peers of a member without links and votes, and tells the others of its list. The ids must be
    /// unique, and include this node's.
    #[cfg(feature = "typed")]
    pub(crate) fn set_peers(&mut self, now: Duration, mut peers: Vec<(NodeId, std::net::SocketAddr)>) {
        use super::{Listed, NodeList};
        debug_assert!(self.links.is_none() && self.votes.is_none(), "links or votes would keep the old list");
        self.now = now;
        peers.sort();
        let new = Config::new(peers.iter().copied()).peers;
        if new != self.config.peers {
            self.change_nodes(Config { peers: new, ..self.config.clone() }, None);
            self.end_exclusions(|node| peers.iter().all(|(listed, _)| *listed != node));
        }
        let listed = |(id, at): (NodeId, _)| (id, Listed { name: format!("node {id}"), addresses: [(0, at)].into() });
        let (nodes, token) = (peers.into_iter().map(listed).collect(), self.ring.config().timers.token);
        self.introduce(NodeList { nodes, token, address_translation: false });
    }

    fn check_list(&self, new: &Config) -> Result<(), ConfigError> {
        new.check_nodes(self.node(), self.links.is_none())?;
        let has_rule = |voting: &Voting| matches!(voting, Voting::Majority | Voting::Quorum(_));
        if self.links.is_some() || self.lists.is_introduced() {
            Err(ConfigError::NeedsFile)
        } else if new.transport != self.config.transport {
            Err(ConfigError::NeedsRestart("the transport"))
        } else if new.quorum != self.config.quorum && !(has_rule(&new.quorum) && has_rule(&self.config.quorum)) {
            Err(ConfigError::NeedsRestart("the kind of voting"))
        } else if matches!(new.quorum, Voting::Corosync(_)) {
            Err(ConfigError::NeedsFile)
        } else {
            Ok(())
        }
    }

    fn change_nodes(&mut self, new: Config, file: Option<&config::Config>) {
        let (now, listed) = (self.now, new.listed());
        let mut timers = new.ring;
        match self.receive_buffer {
            Some(bytes) => timers = timers.fit_receive_buffer(bytes),
            // The factor may have been lowered to the size of the driver's sockets.
            None => timers.flow_multiplier = timers.flow_multiplier.min(self.ring.config().flow_multiplier),
        }
        timers.nodes.clone_from(&listed);
        self.ring.reconfigure(timers);
        self.connectivity.set_nodes(listed.clone());
        // Nobody can pass them the token any more.
        let unlisted = |node: &NodeId| !listed.is_empty() && !listed.contains(node);
        let removed: Vec<_> = self.ring.status().members.iter().copied().filter(unlisted).collect();
        let own = &mut self.config;
        (own.peers, own.block_unlisted, own.quorum) = (new.peers, new.block_unlisted, new.quorum);
        own.ring = self.ring.config().clone();
        match file {
            Some(file) => {
                self.ring.accelerate(file.accelerated_window());
                for node in &file.nodes {
                    self.versions.set_addresses(NodeId(node.id), node.addresses.iter().map(|(link, ip)| (*link, *ip)));
                }
                self.links.iter_mut().for_each(|links| links.reconfigure(now, file));
            }
            None => self.publish_addresses(),
        }
        removed.into_iter().for_each(|node| self.ring.write_off(now, node));
        file.into_iter().for_each(|file| self.relist(file));
        self.set_config_version(new.version);
    }

    fn change_votes(&mut self, quorum: Option<Quorum>, file: Option<&config::Config>) {
        let Some(votes) = &mut self.votes else { return };
        if let Some(quorum) = quorum {
            if votes.change_quorum(quorum) {
                self.ring.form_again(self.now);
            }
        } else if let Some(file) = file {
            votes.reconfigure(&file.quorum, Roster::of(file));
        }
        self.services_changed();
    }
}
