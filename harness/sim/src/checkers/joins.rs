//! Checks that a node that the CIB calls a member has confirmed the latest join in which it took part ([CT-12.1] I6).

use crate::NodeIx;
use crate::world::host::Host;
use policy_core::coordinator::controller::State;
use rustc_hash::FxHashMap;

/// When each coordinator was last checked.
#[derive(Clone, Debug, Default)]
pub(crate) struct Joins {
    changes: FxHashMap<NodeIx, u64>,
}

impl Joins {
    /// Call this after every input to a coordinator. In a stable ring, reports a node of its group that its CIB wrongly
    /// calls a member. While a new join is being offered, the CIB still has the result of the one before.
    pub(crate) fn inspect(&mut self, hosts: &[Host], at: NodeIx, settled: impl Fn(NodeIx) -> bool) -> Option<String> {
        let dc = hosts[at].node().filter(|n| n.is_dc())?;
        if !matches!(dc.state(), State::PolicyEngine | State::TransitionEngine | State::Idle) || !settled(at) {
            return None;
        }
        if self.changes.insert(at, dc.cib_changes()) == Some(dc.cib_changes()) {
            return None;
        }
        let cib = dc.cib();
        let states = cib.path(cib.root(), &["status"]).into_iter().flat_map(|s| cib.children_named(s, "node_state"));
        for name in states.filter(|&n| cib.attr(n, "join") == Some("member")).filter_map(|n| cib.attr(n, "uname")) {
            let Some(other) = hosts.iter().position(|h| h.name == name) else { continue };
            let Some(node) = hosts[other].node() else { continue };
            if !settled(other)
                || hosts[other].paused.is_some()
                || (node.ring(), node.group()) != (dc.ring(), dc.group())
            {
                continue;
            }
            let status = node.status().controller;
            // A node that has just come back, or comes from another partition with its own coordinator, has not taken
            // part in a join of this one yet. Until it does, the CIB has the result from before its loss.
            let (asked, confirmed) = (status.join_asked, status.join_confirmed);
            if asked.is_some_and(|(by, _)| by == hosts[at].config.id) && asked != confirmed {
                return Some(format!(
                    "{} calls {name} a member, which asked to join (coordinator, round) {asked:?} and confirmed \
                     {confirmed:?}",
                    hosts[at].name
                ));
            }
        }
        None
    }
}
