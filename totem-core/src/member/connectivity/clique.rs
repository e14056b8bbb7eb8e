//! Finds the best set of members that all reach each other, and have quorum. [PC-3]

use super::set::Set;
use std::cmp::Reverse;

/// The problem is NP-hard, so the search is bounded. It is complete for up to twelve members, and with more as long as
/// few paths are bad.
const MAX_STEPS: u32 = 4096;
/// Smaller differences in the number of faults are chance.
const FAULT_GRANULARITY: u32 = 4;

/// What the members have reported.
pub(super) struct Graph<'a> {
    /// For each member, the others whose path to it may be used. It is symmetric.
    pub(super) neighbours: &'a [Set],
    pub(super) votes: &'a [u32],
    pub(super) quorum: u32,
    pub(super) priorities: &'a [u32],
    /// The members that have services to lose.
    pub(super) incumbents: Set,
    /// The number of faults that the first member has seen on its path from the second.
    pub(super) faults: &'a dyn Fn(usize, usize) -> u8,
}

/// Greater is better. It depends only on the reports of the set's own members, so that all of them agree.
type Rank = (u32, u64, u64, Reverse<u32>, u64);

impl Graph<'_> {
    /// The best clique with quorum among these members.
    pub(super) fn best_clique(&self, among: Set) -> Option<Set> {
        let (mut best, mut stack) = (None::<(Rank, Set)>, vec![among]);
        for _ in 0..MAX_STEPS {
            let Some(set) = stack.pop() else { break };
            let sum = |numbers: &[u32]| set.iter().map(|at| u64::from(numbers[at])).sum::<u64>();
            let size = ((set & self.incumbents).len(), sum(self.votes));
            if size.1 < self.quorum.into() || best.is_some_and(|(rank, _)| size < (rank.0, rank.1)) {
                continue;
            }
            let unreached = |at: usize| set - self.neighbours[at] - Set::of(at);
            match set.iter().max_by_key(|&at| unreached(at).len()).filter(|&at| !unreached(at).is_empty()) {
                // Either the member with the most bad paths goes, or all at their other ends do.
                Some(worst) => stack.extend([set - unreached(worst), set - Set::of(worst)]),
                None => {
                    // Among equals, the lowest node ids stay.
                    let rank =
                        (size.0, size.1, sum(self.priorities), Reverse(self.faults_within(set)), set.0.reverse_bits());
                    best = best.filter(|best| best.0 > rank).or(Some((rank, set)));
                }
            }
        }
        best.map(|(_, set)| set)
    }

    fn faults_within(&self, set: Set) -> u32 {
        let paths = set.iter().flat_map(|at| set.iter().map(move |from| (at, from)));
        paths.map(|(at, from)| u32::from((self.faults)(at, from))).sum::<u32>() / FAULT_GRANULARITY
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn best(count: usize, broken: &[(usize, usize)], incumbents: Set, lossy: Option<usize>) -> Option<Vec<usize>> {
        let all: Set = (0..count).collect();
        let works = |a, b| !broken.contains(&(a, b)) && !broken.contains(&(b, a));
        let neighbours: Vec<Set> = (0..count).map(|a| all.filter(|b| works(a, b))).collect();
        let faults = |a, b| if a != b && lossy.is_some_and(|it| it == a || it == b) { 8 } else { 0 };
        let (votes, quorum) = (vec![1; count], count as u32 / 2 + 1);
        let graph = Graph {
            neighbours: &neighbours,
            votes: &votes,
            quorum,
            priorities: &vec![0; count],
            incumbents,
            faults: &faults,
        };
        graph.best_clique(all).map(|set| set.iter().collect())
    }

    #[test]
    fn incumbents_count_first_then_votes_then_faults_then_ids() {
        assert_eq!(best(5, &[(0, 3), (0, 4)], Set(0b111), None), Some(vec![0, 1, 2]));
        assert_eq!(best(5, &[(0, 3), (0, 4)], Set::EMPTY, None), Some(vec![1, 2, 3, 4]));
        assert_eq!(best(3, &[(0, 2)], Set::EMPTY, Some(0)), Some(vec![1, 2]));
        assert_eq!(best(3, &[(0, 2)], Set::EMPTY, None), Some(vec![0, 1]));
        assert_eq!(best(4, &[(0, 2), (1, 3)], Set::EMPTY, None), None);
    }

    #[test]
    fn the_search_ends_with_a_clique_where_there_are_billions() {
        let pairs: Vec<_> = (0..31).map(|n| (2 * n, 2 * n + 1)).collect();
        assert_eq!(best(64, &pairs, Set::EMPTY, None).map(|clique| clique.len()), Some(33));
    }
}
