//! Lays out the dependency graph. Each connected component is drawn separately, so that hundreds of resources stay
//! readable.

use petgraph::graphmap::UnGraphMap;
use petgraph::visit::{Bfs, Walker};
use std::collections::{BTreeMap, BTreeSet};

/// A connected component in columns. Each resource is to the right of its dependencies, except in cycles.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Graph {
    /// The column and row of each resource.
    pub(super) places: BTreeMap<usize, (usize, usize)>,
    /// How many more resources of the component are left out.
    pub(super) more: usize,
}

/// The components of the `wanted` resources, each limited to the `most` resources nearest to its first wanted one. An
/// edge is a resource and its dependency.
pub(super) fn graphs(ties: &[(usize, usize)], wanted: &[usize], most: usize) -> Vec<Graph> {
    // Sorted edges make the search visit neighbours in ascending order, whatever the order of the constraints.
    let edges: BTreeSet<_> = ties.iter().map(|&(a, b)| (a.min(b), a.max(b))).collect();
    let graph = UnGraphMap::<usize, ()>::from_edges(edges);
    let mut needs: BTreeMap<usize, BTreeSet<usize>> = BTreeMap::new();
    for &(resource, on) in ties {
        needs.entry(resource).or_default().insert(on);
    }
    let (mut seen, mut graphs) = (BTreeSet::new(), Vec::new());
    for &first in wanted {
        if !graph.contains_node(first) || seen.contains(&first) {
            continue;
        }
        let mut members: Vec<usize> = Bfs::new(&graph, first).iter(&graph).collect();
        seen.extend(members.iter().copied());
        let more = members.len().saturating_sub(most);
        members.truncate(most);
        graphs.extend((!members.is_empty()).then(|| Graph { places: assign_positions(members, &needs), more }));
    }
    graphs
}

fn assign_positions(mut left: Vec<usize>, needs: &BTreeMap<usize, BTreeSet<usize>>) -> BTreeMap<usize, (usize, usize)> {
    let needed = |member: &usize| needs.get(member).into_iter().flatten();
    let mut places = BTreeMap::new();
    for column in 0.. {
        let Some(&first) = left.first() else { break };
        let mut free: Vec<usize> =
            left.iter().copied().filter(|one| !needed(one).any(|on| left.contains(on))).collect();
        // Breaks a cycle at an arbitrary resource. A topological sort would reject it.
        free.extend(free.is_empty().then_some(first));
        // Each goes in the row of its topmost dependency, or the next free row below.
        let beside = |one: &usize| needed(one).filter_map(|on| places.get(on)).map(|&(_, row)| row).min().unwrap_or(0);
        let mut rows: Vec<(usize, usize)> = free.iter().map(|one| (beside(one), *one)).collect();
        rows.sort();
        let mut next = 0;
        for (row, one) in rows {
            places.insert(one, (column, row.max(next)));
            next = row.max(next) + 1;
        }
        left.retain(|one| !free.contains(one));
    }
    places
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_are_on_the_left_and_cycles_terminate() {
        let found = graphs(&[(1, 0), (2, 0), (3, 2), (7, 8), (8, 7)], &[3, 5, 0, 7], 10);
        assert_eq!(found[0].places, [(0, (0, 0)), (1, (1, 0)), (2, (1, 1)), (3, (2, 1))].into());
        assert_eq!((found.len(), &found[1].places), (2, &[(7, (0, 0)), (8, (1, 0))].into()));
    }

    #[test]
    fn a_large_graph_shows_the_neighbours_of_what_is_wanted() {
        let chain: Vec<_> = (1..500).map(|one| (one, one - 1)).collect();
        let found = graphs(&chain, &[250], 3);
        assert_eq!((found[0].places.keys().copied().collect::<Vec<_>>(), found[0].more), (vec![249, 250, 251], 497));
    }
}
