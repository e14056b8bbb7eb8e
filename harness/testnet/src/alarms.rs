//! Finds the node with the earliest timer without a linear scan, since every step needs it.

use std::time::Duration;

/// Later than every alarm.
const NEVER: (Duration, usize) = (Duration::MAX, usize::MAX);

/// A tournament tree: the second half holds the alarm of each node, and slot `n` the earlier of slots `2n` and
/// `2n + 1`.
#[derive(Clone, Debug)]
pub struct Alarms(Vec<(Duration, usize)>);

impl Alarms {
    /// No alarm is set for any of these nodes.
    pub fn new(nodes: usize) -> Self {
        Alarms(vec![NEVER; 2 * nodes.max(1)])
    }

    /// Replaces or clears the alarm of a node.
    pub fn set(&mut self, node: usize, at: Option<Duration>) {
        let (mut place, mut alarm) = (self.0.len() / 2 + node, at.map_or(NEVER, |at| (at, node)));
        while std::mem::replace(&mut self.0[place], alarm) != alarm && place > 1 {
            alarm = alarm.min(self.0[place ^ 1]);
            place /= 2;
        }
    }

    /// The earliest alarm; of several at one time, that of the first node.
    pub fn first(&self) -> Option<(Duration, usize)> {
        Some(self.0[1]).filter(|first| *first != NEVER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(testkit::seeded_cases!(64))]

        #[test]
        fn the_first_is_the_one_that_a_search_finds(
            nodes in 1..12_usize,
            set in prop::collection::vec((0..12_usize, prop::option::of(0..5_u64)), 0..40),
        ) {
            let (mut alarms, mut plain) = (Alarms::new(nodes), vec![None; nodes]);
            for (node, at) in set {
                let (node, at) = (node % nodes, at.map(Duration::from_secs));
                alarms.set(node, at);
                plain[node] = at;
                let earliest = plain.iter().enumerate().filter_map(|(node, at)| Some(((*at)?, node))).min();
                prop_assert_eq!(alarms.first(), earliest);
            }
        }
    }
}
