//! Safeguards in a CIB that cannot be understood, or are unsafe.
//!
//! A node refuses a request that adds such a fault. One that is stored already, by another program or release, does not
//! prevent other changes: it denies or blocks what it covers, and the tools name it.

use cib_core::xml::Document;
use std::collections::BTreeSet;

/// Each finds the faults of one kind. It gets the CIB as it is stored, and does not read the status.
const CHECKS: &[fn(&Document) -> Vec<Fault>] = &[super::acls::faults, super::fencing::faults, super::patterns::faults];

/// A fault in an element of the configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{id}: {problem}")]
#[non_exhaustive]
pub struct Fault {
    /// The id of the element.
    pub id: String,
    /// What is wrong, and what to do.
    pub problem: String,
    /// What the cluster does while it is stored.
    pub effect: String,
}

impl Fault {
    /// Those of a CIB.
    pub fn all(cib: &Document) -> Vec<Fault> {
        CHECKS.iter().flat_map(|check| check(cib)).collect()
    }

    /// Those that a change adds.
    pub fn added(before: &Document, after: &Document) -> Vec<Fault> {
        let mut faults = Fault::all(after);
        if !faults.is_empty() {
            let stored = BTreeSet::from_iter(Fault::all(before).into_iter().map(|it| (it.id, it.problem)));
            faults.retain(|it| !stored.contains(&(it.id.clone(), it.problem.clone())));
        }
        faults.extend(super::fencing::added_for_unknown_node(before, after));
        faults
    }

    /// The text for one that is stored.
    pub fn with_effect(&self) -> String {
        format!("{self}. Until then, {}", self.effect)
    }
}
