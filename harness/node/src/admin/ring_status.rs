//! What admin RPC needs to know about the ring.

use super::group;
use totem_core::config::{Cipher, Config, CryptoModel};
use totem_core::link::{Guard, LinkStatus};
use totem_core::member::Member;
use totem_core::quorum::{Options, Roster};

/// The ring at one moment.
#[derive(Clone, Debug)]
pub struct RingStatus {
    /// The configuration in use.
    pub config: Config,
    pub(super) members: Vec<u32>,
    /// The members that run a server.
    pub(super) servers: Vec<u32>,
    quorate: bool,
    /// `None` with plain datagrams.
    pub(super) links: Option<Vec<LinkStatus>>,
    /// The cipher and key of the links.
    pub protection: Option<Guard>,
    pub(super) rekeying: bool,
}

impl RingStatus {
    /// The state of `member`, which runs with `config`.
    pub fn of(member: &Member, config: &Config) -> RingStatus {
        let status = member.status();
        RingStatus {
            config: config.clone(),
            members: status.ring.members.iter().map(|node| node.0).collect(),
            servers: status.groups.membership(&group()).iter().map(|process| process.node.0).collect(),
            quorate: status.quorate,
            links: status.links.map(|links| links.links().collect()),
            protection: status.links.and_then(|links| links.protection().cloned()),
            rekeying: status.links.is_some_and(|links| links.rekeying().is_some()),
        }
    }

    /// What the file calls a node.
    pub(super) fn name(&self, id: u32) -> String {
        let address = |position| self.config.map.get_str(&format!("nodelist.node.{position}.ring0_addr"));
        let listed = self.config.node(id).and_then(|node| node.name.as_deref().or_else(|| address(node.position)));
        listed.map_or_else(|| format!("node{id}"), str::to_owned)
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.config.totem.crypto.cipher != Cipher::None || self.config.totem.crypto_model == CryptoModel::Metronome
    }

    /// The links to other members that do not answer.
    pub(super) fn links_down(&self) -> Vec<String> {
        let Some(links) = &self.links else { return Vec::new() };
        let others = self.members.iter().filter(|id| **id != self.config.local_node().id);
        let wanted = others.flat_map(|id| self.config.links.iter().map(move |own| (*id, own)));
        let down = wanted.filter_map(|(id, own)| {
            let (name, number) = (self.name(id), own.number);
            match links.iter().find(|link| (link.host.0, link.link) == (id, number)) {
                Some(link) if link.connected => None,
                Some(link) => {
                    Some(format!("{name} does not answer on link {number}, from {} to {} (UDP)", own.bind, link.remote))
                }
                None => Some(format!("{name} has no address on link {number}")),
            }
        });
        down.collect()
    }

    /// A warning if the members have quorum, and would lose it with this configuration. A quorum device is assumed to
    /// vote for them.
    pub(super) fn loss_of_quorum(&self, new: &Config) -> Option<String> {
        let options = Options::at_start(&new.quorum, Some(Roster::of(new)?), 0, &mut Vec::new()).ok()?;
        let votes = self.members.iter().filter_map(|id| new.node(*id)).map(|node| node.votes);
        let present: u64 = votes.chain(options.device.map(|device| device.votes)).map(u64::from).sum();
        let expected = u64::from(options.expected_votes);
        let enough = options.two_node || 2 * present + u64::from(options.tie_breaker.is_on()) > expected;
        (self.quorate && new.quorum.provider.is_some() && !enough).then(|| {
            format!(
                "the cluster would lose quorum, with {present} of {expected} votes. Add nodes one at a time, and \
                start each"
            )
        })
    }
}
