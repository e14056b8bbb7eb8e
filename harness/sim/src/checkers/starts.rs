//! Checks that a coordinator starts, promotes and migrates nothing on a node whose request to shut down it has seen,
//! nor on one that it has seen in standby ([CT-12.1] I3). A migration is judged by what was seen at its `migrate_to`.

use crate::NodeIx;
use crate::checkers::instances::activates;
use crate::world::host::Host;
use cib_core::xml::Document;
use policy_core::coordinator::controller::Event;
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// What each node has seen.
#[derive(Clone, Debug, Default)]
pub(crate) struct Starts {
    seen: FxHashMap<NodeIx, Seen>,
    /// For each resource, the nodes that were leaving or in standby when its last migration began.
    excluded: FxHashMap<String, BTreeSet<String>>,
}

/// What one node has seen.
#[derive(Clone, Debug, Default)]
struct Seen {
    /// Nodes that have asked it to shut down.
    leaving: BTreeSet<String>,
    /// Nodes in standby in its copy of the CIB, as that was before the current input.
    standby: BTreeSet<String>,
    changes: u64,
    /// Starts ordered on nodes in standby, which are wrong unless the current input ended the standby.
    asked: Vec<(String, String)>,
}

impl Starts {
    /// A machine's software has ended.
    pub(crate) fn down(&mut self, at: NodeIx, machine: &str) {
        self.seen.remove(&at);
        for seen in self.seen.values_mut() {
            seen.leaving.remove(machine);
        }
    }

    /// Checks an event of a controller. Returns the violation, if any.
    pub(crate) fn on_event(&mut self, at: NodeIx, me: &str, event: &Event) -> Option<String> {
        match event {
            Event::ShutdownAsked { node } => {
                self.seen.entry(at).or_default().leaving.insert(node.clone());
                None
            }
            Event::Initiating { operation_key, .. } if let Some(r) = operation_key.strip_suffix("_migrate_to_0") => {
                let seen = self.seen.entry(at).or_default();
                self.excluded.insert(r.to_owned(), seen.leaving.union(&seen.standby).cloned().collect());
                None
            }
            Event::Initiating { task, operation_key, node, .. } if activates(task) => {
                let excluded = operation_key.strip_suffix("_migrate_from_0").and_then(|r| self.excluded.get(r));
                if excluded.is_some_and(|nodes| !nodes.contains(node)) {
                    return None;
                }
                let seen = self.seen.entry(at).or_default();
                if seen.standby.contains(node) {
                    seen.asked.push((node.clone(), operation_key.clone()));
                }
                let leaves = seen.leaving.contains(node);
                leaves.then(|| format!("{me} initiates {operation_key} on {node}, which is shutting down"))
            }
            _ => None,
        }
    }

    /// Call this after every input to a node. Returns what is wrong with the starts that it ordered.
    pub(crate) fn inspect(&mut self, hosts: &[Host], at: NodeIx) -> Option<String> {
        let node = hosts[at].node().filter(|n| n.is_dc())?;
        let seen = self.seen.entry(at).or_default();
        if std::mem::replace(&mut seen.changes, node.cib_changes()) != node.cib_changes() {
            seen.standby = in_standby(node.cib());
        }
        let asked = std::mem::take(&mut seen.asked);
        let (name, key) = asked.into_iter().find(|(name, _)| seen.standby.contains(name))?;
        Some(format!("{} initiates {key} on {name}, which is in standby", hosts[at].name))
    }
}

/// Names of the nodes with the attribute `standby`, in `nodes` or in `status`.
fn in_standby(cib: &Document) -> BTreeSet<String> {
    let configured = cib.path(cib.root(), &["configuration", "nodes"]);
    let transient = cib.path(cib.root(), &["status"]);
    let mut found = BTreeSet::new();
    for node in configured.into_iter().chain(transient).flat_map(|top| cib.children(top)) {
        let sets = match cib.name(node) {
            "node_state" => cib.child(node, "transient_attributes"),
            _ => Some(node),
        };
        let mut pairs = sets
            .into_iter()
            .flat_map(|s| cib.children_named(s, "instance_attributes"))
            .flat_map(|s| cib.children_named(s, "nvpair"));
        let set =
            pairs.any(|p| cib.attr(p, "name") == Some("standby") && cib_core::rules::is_true(cib.attr(p, "value")));
        if let (true, Some(name)) = (set, cib.attr(node, "uname")) {
            found.insert(name.to_owned());
        }
    }
    found
}
