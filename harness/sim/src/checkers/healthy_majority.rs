//! Invariant 10: a healthy, connected majority keeps its ring and its services despite gray failures of the others.

use crate::NodeIx;
use agents::model::Role;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Nodes to which nothing happens, and what they had.
#[derive(Clone, Debug, Default)]
pub(crate) struct HealthyMajority {
    /// From when on.
    from: Duration,
    nodes: BTreeMap<String, NodeIx>,
    /// What ran on them when it was last looked at.
    had: BTreeMap<(String, String), Role>,
}

impl HealthyMajority {
    pub(crate) fn new(from: Duration, nodes: BTreeMap<String, NodeIx>) -> Self {
        HealthyMajority { from, nodes, had: BTreeMap::new() }
    }

    /// A node has entered a ring with these members. Returns the violation, if any.
    pub(crate) fn ring(&self, now: Duration, at: NodeIx, members: &[String]) -> Option<String> {
        if now < self.from || !self.nodes.values().any(|node| *node == at) {
            return None;
        }
        let members: BTreeSet<&String> = members.iter().collect();
        let missed = self.nodes.keys().find(|name| !members.contains(name))?;
        let me = self.nodes.iter().find(|(_, node)| **node == at).map_or("?", |(name, _)| name.as_str());
        Some(format!("{me} has lost {missed} from its ring, although both are healthy"))
    }

    /// Resources have started or stopped. Returns the violation, if any.
    pub(crate) fn instances(&mut self, now: Duration, seen: &BTreeMap<(String, String), Role>) -> Option<String> {
        let here = seen.iter().filter(|((_, node), _)| self.nodes.contains_key(node));
        let has: BTreeMap<(String, String), Role> = here.map(|(place, role)| (place.clone(), *role)).collect();
        let had = std::mem::replace(&mut self.had, has);
        let lost = |(place, role): &(&(String, String), &Role)| {
            self.had.get(*place).is_none_or(|now| **role == Role::Promoted && *now != Role::Promoted)
        };
        let ((resource, node), _) = had.iter().find(lost).filter(|_| now >= self.from)?;
        Some(format!("{resource} was stopped or demoted on the healthy node {node}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losses_of_healthy_nodes_are_detected() {
        let nodes = [("a", 0), ("b", 1)].map(|(name, at)| (name.to_owned(), at));
        let mut steady = HealthyMajority::new(Duration::from_secs(60), nodes.into());
        let ring = |steady: &HealthyMajority, at, members: &[&str]| {
            let members: Vec<String> = members.iter().map(|m| (*m).to_owned()).collect();
            steady.ring(Duration::from_secs(60), at, &members)
        };
        assert_eq!(ring(&steady, 0, &["a", "b"]), None);
        assert_eq!(ring(&steady, 2, &["c"]), None, "it is not one of them");
        assert!(ring(&steady, 1, &["b", "c"]).is_some_and(|text| text.contains("lost a")));
        let mut run = |seconds, active: &[(&str, Role)]| {
            let active = active.iter().map(|(node, role)| (("r".to_owned(), (*node).to_owned()), *role));
            steady.instances(Duration::from_secs(seconds), &active.collect())
        };
        assert_eq!(run(10, &[("a", Role::Started)]), None);
        assert_eq!(run(20, &[("b", Role::Promoted), ("c", Role::Started)]), None, "the check has not begun");
        assert_eq!(run(70, &[("b", Role::Promoted)]), None, "c is not one of them");
        assert!(run(80, &[("b", Role::Started)]).is_some());
        assert!(run(90, &[("a", Role::Started)]).is_some());
    }
}
