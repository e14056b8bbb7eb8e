//! The calculator for a fixed set of nodes.

use totem_core::quorum::{History, Situation, Threshold, decide};
use totem_core::{NodeId, Quorum, TieBreaker};

fn splits(nodes: u32) -> impl Iterator<Item = (Vec<NodeId>, Vec<NodeId>)> {
    (0..1 << nodes).map(move |mask: u32| (1..=nodes).map(NodeId).partition(|id| (mask >> (id.0 - 1)) & 1 == 1))
}

#[test]
fn a_tie_breaker_leaves_exactly_one_side_whatever_the_votes() {
    for rule in [TieBreaker::Lowest, TieBreaker::Highest, TieBreaker::List([9, 2, 1].map(NodeId).into())] {
        for (nodes, votes) in (2..=6).flat_map(|nodes| [0, 1, 2, 3, u32::MAX].map(|votes| (nodes, votes))) {
            let quorum = Quorum::new((1..=nodes).map(NodeId)).votes(NodeId(2), votes).tie_breaker(rule.clone());
            for (a, b) in splits(nodes) {
                assert_ne!(quorum.decide(a).is_quorate(), quorum.decide(b).is_quorate(), "{quorum:?}");
            }
        }
    }
}

#[test]
fn it_decides_as_a_ring_that_has_just_split() {
    for expected in 1..=6 {
        let all = || (1..=expected).map(NodeId);
        let history = &History { previous: all().collect(), lowest: all().min(), highest: all().max() };
        for tie_breaker in &[TieBreaker::Off, TieBreaker::Lowest, TieBreaker::Highest] {
            for (side, _) in splits(expected) {
                let threshold = Threshold { quorum: expected / 2 + 1, votes: side.len() as u32 };
                let (current, members, waiting, master_wins) = (&side[..], &side[..], None, false);
                let ring = decide(&Situation {
                    threshold,
                    expected,
                    waiting,
                    tie_breaker,
                    history,
                    current,
                    members,
                    master_wins,
                });
                assert_eq!(Quorum::new(all()).tie_breaker(tie_breaker.clone()).decide(side), ring);
            }
        }
    }
}

#[test]
fn unknown_nodes_and_repetitions_do_not_count() {
    assert!(!Quorum::new([1, 2, 3].map(NodeId)).decide([1, 1, 7].map(NodeId)).is_quorate());
    assert!(!Quorum::new([]).tie_breaker(TieBreaker::Lowest).decide([NodeId(1)]).is_quorate());
}
