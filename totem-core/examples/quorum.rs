//! Four nodes split in different ways. Exactly one side of each split may act.

use totem_core::{NodeId, Quorum, TieBreaker};

fn main() {
    let nodes = [1, 2, 3, 4];
    let quorum = Quorum::new(nodes.map(NodeId)).tie_breaker(TieBreaker::Lowest);
    let decide = |side: &[u32]| quorum.decide(side.iter().copied().map(NodeId));
    for at in 1..nodes.len() {
        let (left, right) = nodes.split_at(at);
        println!("{left:?}: {:?}, {right:?}: {:?}", decide(left), decide(right));
    }
}
