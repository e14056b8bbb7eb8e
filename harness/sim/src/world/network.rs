//! The virtual network: which datagrams arrive, and when.

use crate::scenario::NetworkSetting;
use rand::{Rng, RngExt};
use std::collections::BTreeMap;
use std::time::Duration;

/// Index of a node in a simulation.
pub type NodeIx = usize;

/// The maximum number of links between two nodes [LK-2].
pub(crate) const MAX_LINKS: usize = 8;
/// The least and the greatest delay of a healthy link.
pub(crate) const USUAL_DELAY: (Duration, Duration) = (Duration::from_micros(100), Duration::from_micros(400));

/// The loss, delay and duplication of one link.
#[derive(Clone, Copy, Debug, Default)]
struct LinkProfile {
    loss: f64,
    duplicate: f64,
    delay: (Duration, Duration),
    /// The share of datagrams that take longer, and by how much at most.
    spikes: (f64, Duration),
}

/// A set of links, one bit for each.
type Links = u8;

/// The network between the nodes of a simulation. Each link is a separate network, with its own cuts, loss and delay.
#[derive(Clone, Debug)]
pub struct Network {
    /// The profile of each link.
    profiles: Vec<LinkProfile>,
    /// The links on which datagrams of one node do not reach another; never an empty set.
    cuts: BTreeMap<(NodeIx, NodeIx), Links>,
    /// Datagrams handed over.
    pub sent: u64,
    /// Datagrams that never arrived.
    pub lost: u64,
}

impl Default for Network {
    fn default() -> Self {
        Network::new(1)
    }
}

impl Network {
    /// A network with this number of links, from 1 to 8, on which all nodes reach each other.
    pub fn new(links: usize) -> Self {
        assert!((1..=MAX_LINKS).contains(&links), "{links} links");
        let healthy = LinkProfile { delay: USUAL_DELAY, ..LinkProfile::default() };
        Network { profiles: vec![healthy; links], cuts: BTreeMap::new(), sent: 0, lost: 0 }
    }

    /// How many links there are.
    pub fn links(&self) -> usize {
        self.profiles.len()
    }

    /// One link, or all.
    fn bits(&self, link: Option<u8>) -> Links {
        let all = Links::MAX >> (MAX_LINKS - self.links());
        link.map_or(all, |link| 1u8.checked_shl(link.into()).unwrap_or(0) & all)
    }

    /// Changes one property of a link, or of all.
    pub fn set(&mut self, setting: NetworkSetting, link: Option<u8>) {
        for (i, profiles) in self.profiles.iter_mut().enumerate() {
            if link.is_some_and(|link| usize::from(link) != i) {
                continue;
            }
            match setting {
                NetworkSetting::Loss(share) => profiles.loss = share,
                NetworkSetting::Duplicate(share) => profiles.duplicate = share,
                NetworkSetting::Delay(from, to) => profiles.delay = (from, to),
                NetworkSetting::Spikes(share, most) => profiles.spikes = (share, most),
            }
        }
    }

    /// Datagrams of `from` no longer reach `to`, on one link or on all.
    pub fn cut(&mut self, from: NodeIx, to: NodeIx, link: Option<u8>) {
        let bits = self.bits(link);
        if bits != 0 {
            *self.cuts.entry((from, to)).or_default() |= bits;
        }
    }

    /// Datagrams of `from` reach `to` again, on one link or on all.
    pub fn mend_pair(&mut self, from: NodeIx, to: NodeIx, link: Option<u8>) {
        let bits = self.bits(link);
        if let Some(cut) = self.cuts.get_mut(&(from, to)) {
            *cut &= !bits;
            if *cut == 0 {
                self.cuts.remove(&(from, to));
            }
        }
    }

    /// Only nodes on the same side reach each other. For nodes on no side nothing changes.
    pub fn partition(&mut self, sides: &[Vec<NodeIx>]) {
        for (i, side) in sides.iter().enumerate() {
            for other in sides.iter().skip(i + 1) {
                for (&a, &b) in side.iter().flat_map(|a| other.iter().map(move |b| (a, b))) {
                    self.cut(a, b, None);
                    self.cut(b, a, None);
                }
            }
        }
    }

    /// All nodes reach each other again. Loss and delay stay.
    pub fn heal(&mut self) {
        self.cuts.clear();
    }

    /// All nodes reach each other again, without loss or duplicates.
    pub fn mend(&mut self) {
        self.heal();
        self.set(NetworkSetting::Loss(0.0), None);
        self.set(NetworkSetting::Duplicate(0.0), None);
    }

    /// Whether datagrams of `from` can reach `to` over some link.
    pub fn connects(&self, from: NodeIx, to: NodeIx) -> bool {
        from == to || self.cuts.get(&(from, to)).is_none_or(|cut| *cut != self.bits(None))
    }

    /// The delays after which a datagram arrives: none, one or two.
    pub fn route(&mut self, from: NodeIx, to: NodeIx, link: usize, rng: &mut impl Rng) -> [Option<Duration>; 2] {
        self.sent += 1;
        let cut = self.cuts.get(&(from, to)).is_some_and(|cut| cut >> link & 1 == 1);
        let profiles = self.profiles.get(link).filter(|_| !cut);
        let Some(profiles) = profiles.filter(|w| !(w.loss > 0.0 && rng.random_bool(w.loss))) else {
            self.lost += 1;
            return [None, None];
        };
        let twice = profiles.duplicate > 0.0 && rng.random_bool(profiles.duplicate);
        let first = Some(profiles.delay(rng));
        [first, if twice { Some(profiles.delay(rng)) } else { None }]
    }
}

impl LinkProfile {
    fn delay(&self, rng: &mut impl Rng) -> Duration {
        let between = |(from, to): (Duration, Duration), rng: &mut dyn Rng| {
            let (from, to) = (from.as_nanos() as u64, to.as_nanos() as u64);
            Duration::from_nanos(if from < to { rng.random_range(from..=to) } else { from })
        };
        let usual = between(self.delay, rng);
        let (share, most) = self.spikes;
        if share > 0.0 && rng.random_bool(share) { usual + between((Duration::ZERO, most), rng) } else { usual }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn partitions_cut_both_ways_and_heal() {
        let mut network = Network::default();
        network.partition(&[vec![0, 1], vec![2]]);
        assert!(network.connects(0, 1) && !network.connects(1, 2) && !network.connects(2, 0));
        let mut rng = rand::rngs::ChaCha8Rng::seed_from_u64(1);
        assert_eq!(network.route(0, 2, 0, &mut rng), [None, None]);
        network.heal();
        assert!(network.route(0, 2, 0, &mut rng)[0].is_some());
        assert_eq!((network.sent, network.lost), (2, 1));
    }
    #[test]
    fn a_link_is_cut_and_mended_alone_and_with_the_others() {
        let mut network = Network::new(2);
        let mut rng = rand::rngs::ChaCha8Rng::seed_from_u64(1);
        let mut passes = |network: &mut Network| [0, 1].map(|link| network.route(0, 1, link, &mut rng)[0].is_some());
        network.cut(0, 1, Some(1));
        assert_eq!((passes(&mut network), network.connects(0, 1)), ([true, false], true));
        network.cut(0, 1, Some(0));
        assert_eq!((passes(&mut network), network.connects(0, 1)), ([false, false], false));
        network.mend_pair(0, 1, None);
        network.cut(0, 1, None);
        network.mend_pair(0, 1, Some(0));
        assert_eq!((passes(&mut network), network.connects(0, 1)), ([true, false], true));
        network.mend();
        network.set(NetworkSetting::Loss(1.0), Some(0));
        assert_eq!(passes(&mut network), [false, true]);
        network.mend();
        assert_eq!(passes(&mut network), [true, true]);
        // There is no third link, so this changes nothing.
        network.cut(0, 1, Some(2));
        assert!(network.cuts.is_empty());
    }
}
