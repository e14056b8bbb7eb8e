//! Lists of node ids that are compared as sets but keep their order.

use crate::wire::NodeId;

/// The ids as a bit set, if all are small, as in nearly all clusters.
fn bits(list: &[NodeId]) -> Option<[u64; 4]> {
    let mut bits = [0; 4];
    for node in list {
        *bits.get_mut(node.0 as usize / 64)? |= 1 << (node.0 % 64);
    }
    Some(bits)
}

/// Whether every node of `a` is in `b`. This has to be fast, because while nodes gather, each compares its lists with
/// those of all others many times.
pub(super) fn subset(a: &[NodeId], b: &[NodeId]) -> bool {
    if let (Some(a), Some(b)) = (bits(a), bits(b)) {
        return a.iter().zip(b).all(|(a, b)| a & !b == 0);
    }
    a.iter().all(|n| b.contains(n))
}

/// Whether the lists hold the same nodes.
pub(super) fn same(a: &[NodeId], b: &[NodeId]) -> bool {
    a == b || bits(a).zip(bits(b)).map_or_else(|| subset(a, b) && subset(b, a), |(a, b)| a == b)
}

/// `a` without the nodes of `b`, in `a`'s order.
pub(super) fn minus(a: &[NodeId], b: &[NodeId]) -> Vec<NodeId> {
    let mut rest = a.to_vec();
    rest.retain(|n| !b.contains(n));
    rest
}

/// Appends `node` unless it is there already.
pub(super) fn add(list: &mut Vec<NodeId>, node: NodeId) {
    if !list.contains(&node) {
        list.push(node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_and_large_ids_are_compared_alike() {
        let ids = |of: &[u32]| of.iter().copied().map(NodeId).collect::<Vec<_>>();
        for high in [0, 250, 1 << 20] {
            let all = ids(&[1, 5, 64, high + 5]);
            assert!(subset(&ids(&[64, 1]), &all) && same(&ids(&[high + 5, 64, 5, 1]), &all));
            assert!(!subset(&ids(&[64, 2]), &all) && !subset(&ids(&[high + 6]), &all));
        }
    }
}
