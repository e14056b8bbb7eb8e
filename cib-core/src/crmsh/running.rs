//! Where resources run, according to the nodes' histories.

use std::collections::BTreeMap;

use crate::crmsh::keyword::Keyword;
use crate::xml::{Document, XmlNode};

/// The result of an operation that has not ended.
const PENDING: &str = "193";

/// The locations of all resources of a CIB.
#[derive(Clone, Debug, Default)]
pub struct Running {
    /// Nodes by primitive, and whether it is promoted there.
    places: BTreeMap<String, Vec<(String, bool)>>,
    /// Primitives by the containers around them.
    members: BTreeMap<String, Vec<String>>,
}

impl Running {
    /// Reads the histories of a CIB.
    #[must_use]
    pub fn new(cib: &Document) -> Running {
        let mut running = Running::default();
        let resources = cib.path(cib.root(), &["configuration", "resources"]);
        for node in resources.into_iter().flat_map(|node| cib.children(node)) {
            running.contain(cib, node, &mut Vec::new());
        }
        let states =
            cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children_named(status, "node_state"));
        for state in states {
            let name = cib.attr(state, "uname").unwrap_or_default();
            let history = cib.path(state, &["lrm", "lrm_resources"]);
            for entry in history.into_iter().flat_map(|history| cib.children_named(history, "lrm_resource")) {
                // Instances of a clone are called `ID:0` and so on.
                let id = cib.id(entry).and_then(|id| id.split(':').next()).unwrap_or_default();
                if let Some(promoted) = last_role(cib, entry) {
                    running.places.entry(id.to_owned()).or_default().push((name.to_owned(), promoted));
                }
            }
        }
        running
    }

    fn contain(&mut self, cib: &Document, node: XmlNode, around: &mut Vec<String>) {
        let Some(keyword) = Keyword::of_element(cib.name(node), "resources").filter(|keyword| keyword.is_resource())
        else {
            return;
        };
        let id = cib.id(node).unwrap_or_default().to_owned();
        if keyword.is_container() {
            self.members.entry(id.clone()).or_default();
            around.push(id);
            for child in cib.children(node) {
                self.contain(cib, child, around);
            }
            around.pop();
        } else {
            for container in around {
                self.members.entry(container.clone()).or_default().push(id.clone());
            }
        }
    }

    /// The nodes on which a resource runs, and whether promoted. A group, clone or bundle runs where any of its members
    /// does.
    #[must_use]
    pub fn places(&self, id: &str) -> Vec<(String, bool)> {
        let Some(members) = self.members.get(id) else { return self.places.get(id).cloned().unwrap_or_default() };
        let mut places: Vec<(String, bool)> = Vec::new();
        for (node, promoted) in members.iter().filter_map(|member| self.places.get(member)).flatten() {
            match places.iter_mut().find(|(known, _)| known == node) {
                Some(place) => place.1 |= promoted,
                None => places.push((node.clone(), *promoted)),
            }
        }
        places
    }
}

/// Whether the newest operations leave the resource running, and promoted.
fn last_role(cib: &Document, entry: XmlNode) -> Option<bool> {
    let mut operations: Vec<(i64, &str, &str)> = cib
        .children_named(entry, "lrm_rsc_op")
        .filter_map(|op| {
            // An operation that has only begun has no number yet, and has replaced the result of the one before.
            let call = Some(cib.attr(op, "call-id")?.parse().ok()?).filter(|&call| call >= 0).unwrap_or(i64::MAX);
            Some((call, cib.attr(op, "operation")?, cib.attr(op, "rc-code").unwrap_or("0")))
        })
        .collect();
    operations.sort();
    let mut role = None;
    for (_, operation, code) in operations {
        role = match (operation, code) {
            ("monitor", "8") | ("promote", "0") => Some(true),
            ("monitor" | "start" | "demote" | "migrate_from", "0") => {
                Some(role == Some(true) && operation == "monitor")
            }
            ("stop" | "migrate_to", "0") | ("monitor", "7") => None,
            // The result of a recurring monitor stays when the resource stops, so it may predate the last start.
            ("start", _) => role.map(|_| false),
            ("stop" | "promote" | "demote", PENDING) => role.or(Some(false)),
            _ => role,
        };
    }
    role
}
