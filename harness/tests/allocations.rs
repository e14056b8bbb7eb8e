//! Counts the allocations of the four core state machines and of a simulation, and fails if a count is more than 10 %
//! above the recorded one. Unlike times, these counts do not depend on the machine's load.
//!
//! `cargo test -p harness --test allocations -- --nocapture` prints them. The recorded ones are of the test profile.

use benches::cluster::{Cluster, State};
use benches::large_cib;
use benches::ring::Rings;
use cib_core::xml::{Document, Limits};
use harness::sim::RunOptions;
use harness::sim::scenario::Script;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, Stats, StatsAlloc};
use std::alloc::System;
use std::time::Duration;
use totem_core::config::QuorumSection;
use totem_core::quorum::{Options, Roster, VoteQuorum};
use totem_core::sync::{Service, ServiceMessage, SyncPhase};
use totem_core::wire::{ByteOrder, NodeId, RingId};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// The only test of this program, because the allocator counts for all threads.
#[test]
fn no_count_has_risen() {
    let measured = [
        ("ring", ring(), [20_346, 17_323_694]),
        ("quorum", quorum(), [5_416, 268_640]),
        ("CIB", cib(), [26_386, 10_171_016]),
        ("scheduler", scheduler(), [40_269, 6_050_464]),
        ("simulation", simulation(), [107_677, 13_629_594]),
    ];
    let mut risen = Vec::new();
    for (name, stats, recorded) in measured {
        let counts = [stats.allocations + stats.reallocations, stats.bytes_allocated];
        println!("{name}: {counts:?} calls and bytes, recorded {recorded:?}");
        if counts.into_iter().zip(recorded).any(|(count, recorded)| count > recorded + recorded / 10) {
            risen.push(name);
        }
    }
    assert!(risen.is_empty(), "more than 10 % above the recorded counts: {risen:?}");
}

fn count(work: impl FnOnce()) -> Stats {
    let region = Region::new(ALLOCATOR);
    work();
    region.change()
}

/// Five members form a ring, order messages, and lose one member.
fn ring() -> Stats {
    count(|| {
        let mut rings = Rings::formed(5);
        rings.order(20_000, &[7; 64]);
        rings.order(100, &[7; 4000]);
        rings.crash_last();
        rings.until_formed();
    })
}

/// Sixteen members join one after the other.
fn quorum() -> Stats {
    let roster = Roster { own_votes: 1, nodes: 16, votes: 16 };
    let options = Options::at_start(&QuorumSection::default(), Some(roster), 0, &mut Vec::new()).unwrap();
    let (ids, now) = (Vec::from_iter((1..=16).map(NodeId)), Duration::ZERO);
    count(|| {
        let mut services = Vec::new();
        for (at, &id) in ids.iter().enumerate() {
            services.push(VoteQuorum::new(id, options.clone(), 0));
            let (members, ring) = (&ids[..=at], RingId::new(ids[0], 4 * u64::from(id.0)));
            for phase in [SyncPhase::Init { transitional: &[], members, ring }, SyncPhase::Process, SyncPhase::Activate]
            {
                services.iter_mut().for_each(|service| _ = service.handle_sync(now, phase.clone()));
                while let Some((sent, &from)) =
                    services.iter_mut().zip(&ids).find_map(|(it, id)| Some((it.poll_send()?, id)))
                {
                    let function = u16::from_le_bytes([sent.head[0], sent.head[1]]);
                    let message = ServiceMessage { from, function, order: ByteOrder::Little, data: sent.head };
                    services.iter_mut().for_each(|service| service.handle_message(now, &message).unwrap());
                }
            }
            assert_eq!(services[0].is_quorate(), members.len() > 8);
        }
    })
}

/// Parses a CIB, and compares, patches and merges it.
fn cib() -> Stats {
    let text = large_cib::document(300);
    count(|| {
        let (base, ours) = large_cib::pair(&text, 300);
        let mut theirs = base.clone();
        theirs.set_attr(base.find_id(base.root(), "rsc0-ma-p").unwrap(), "value", "98");
        cib_core::merge(&base, &ours, &theirs).unwrap();
        let patch = cib_core::patch::diff(&base, &ours, cib_core::patch::Ordered::Yes).unwrap();
        patch.apply(&mut base.clone()).unwrap();
    })
}

fn scheduler() -> Stats {
    let text = Cluster { nodes: 8, instances: 500, state: State::OneNodeLost }.write();
    let cib = Document::parse_with(&text, &Limits::file()).unwrap();
    count(|| drop(policy_core::pacemaker::schedule(&cib, &policy_core::Options::at(1_700_000_000)).unwrap()))
}

fn simulation() -> Stats {
    let script = Script::read(include_str!("../scenarios/web.scenario")).unwrap();
    count(|| assert_eq!(script.run(1, &RunOptions::default()).unwrap().broken, None))
}
