//! Large rings repeat their joins less often while nothing changes.

use bytes::Bytes;
use std::time::Duration;
use testnet::{Driver, LinkProfile, Network, ms};
use totem_core::config::Timers;
use totem_core::ring::{Config, Identity, Output, Ring, State};
use totem_core::wire::{Body, Datagram, Join, MergeDetect, NodeId, RingId};

/// The token timeout of 64 members with `token: 1000`.
const TOKEN: (&str, u32) = ("token", 41_300);

struct World {
    net: Network<Bytes>,
    rings: Vec<Ring>,
    timers: Timers,
}

impl World {
    /// The last node of a ring has crashed, and the others begin to gather.
    fn after_crash(seed: u64, nodes: usize, timers: &[(&str, u32)]) -> Self {
        let timers = Timers::with(timers, 2);
        let start = |node| {
            let identity = Identity { node: NodeId(node), ring_sequence: 0, seed };
            let mut ring = Ring::new(Config::derive(timers.clone()), identity, Duration::ZERO);
            ring.handle_interface_up(Duration::ZERO);
            ring
        };
        let rings = (1..=nodes as u32).map(start).collect();
        let mut world = World { net: Network::new(seed, nodes, LinkProfile::delayed(100, 300)), rings, timers };
        world.wait_for("the first ring", ms(100), ms(200_000), World::is_one_ring);
        world.rings.pop();
        world.rings[0].force_gather(world.net.now);
        world
    }

    fn is_one_ring(&self) -> bool {
        let mut all = self.rings.iter().map(Ring::status);
        all.all(|status| status.state == State::Operational && status.members.len() == self.rings.len())
    }

    /// How many joins the first node sends in this time.
    fn joins_in(&mut self, length: Duration) -> u64 {
        let before = self.rings[0].status().counters.memb_join_tx;
        self.run(length);
        self.rings[0].status().counters.memb_join_tx - before
    }
}

impl Driver for World {
    type Input = Bytes;

    fn net(&mut self) -> &mut Network<Bytes> {
        &mut self.net
    }

    fn poll_timeout(&self, at: usize) -> Option<Duration> {
        self.rings.get(at)?.poll_timeout()
    }

    fn handle_timeout(&mut self, at: usize) {
        self.rings[at].handle_timeout(self.net.now);
    }

    fn handle_input(&mut self, at: usize, datagram: Bytes) {
        if let Some(ring) = self.rings.get_mut(at) {
            ring.handle_datagram(self.net.now, datagram);
        }
    }

    fn drain(&mut self, at: usize) {
        while let Some(output) = self.rings.get_mut(at).and_then(Ring::poll_output) {
            match output {
                Output::Unicast { to, datagram } => self.net.send(at, to.0 as usize - 1, datagram),
                Output::Multicast { datagram } => {
                    (0..self.rings.len()).filter(|&to| to != at).for_each(|to| self.net.send(at, to, datagram.clone()));
                }
                _ => {}
            }
        }
    }
}

#[test]
fn a_crash_costs_a_tenth_of_the_joins_and_no_more_time() {
    let mut world = World::after_crash(1, 12, &[TOKEN]);
    let joins = world.joins_in(world.timers.consensus + ms(100));
    assert!((64..99).contains(&joins), "{joins}");
    assert!(world.is_one_ring());
}

#[test]
fn small_clusters_and_tight_timeouts_keep_the_configured_interval() {
    for (nodes, timers) in [(10, &[TOKEN][..]), (12, &[("token", 2000)]), (12, &[TOKEN, ("consensus", 41_500)])] {
        assert_eq!(World::after_crash(1, nodes, timers).joins_in(ms(2000)), 40, "{nodes} {timers:?}");
    }
}

#[test]
fn anything_but_a_repeated_agreement_resets_the_backoff() {
    let join = |from, nodes| {
        let proc = (1..=nodes).map(NodeId).collect();
        Body::Join(Join { system_from: NodeId(from), ring_seq: 100, proc, failed: Vec::new(), width: 0 })
    };
    let restarted = Body::MergeDetect(MergeDetect { system_from: NodeId(12), ring: RingId::new(NodeId(12), 100) });
    for (body, expected) in [(join(2, 13), 0..=1), (join(2, 5), 10..=10), (join(12, 13), 10..=10), (restarted, 10..=10)]
    {
        let mut world = World::after_crash(1, 13, &[TOKEN]);
        world.rings.pop();
        world.run(ms(10_000));
        world.handle_input(0, Datagram::new(NodeId(2), body.clone()).encode());
        assert!(expected.contains(&world.joins_in(ms(500))), "{body:?}");
    }
}

/// Each survivor has to be heard before the consensus timeout, although all its fast joins to the first node are lost.
#[test]
fn survivors_stay_together_on_lossy_one_way_and_flapping_paths() {
    for seed in 0..10 {
        let mut world = World::after_crash(seed, 12, &[TOKEN]);
        let end = world.net.now + world.timers.consensus;
        while world.net.now + ms(6000) < end {
            (1..11).for_each(|from| world.net.cut(from, 0));
            world.run(ms(3000));
            world.net.heal();
            world.net.profile.loss = 500;
            world.run(ms(3000));
        }
        (1..11).for_each(|from| world.net.cut(from, 0));
        world.run_until(end - ms(1));
        world.net.heal();
        world.run(ms(200));
        assert!(world.is_one_ring(), "seed {seed}");
    }
}
