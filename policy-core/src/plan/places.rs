//! Where resources run, and how that differs between two plans.

use crate::scheduler::model::{Model, ResourceFlags, Role};
use core::fmt;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Where one copy of a resource runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Place {
    /// The node.
    pub node: String,
    /// Whether the copy is promoted.
    pub promoted: bool,
}

impl Place {
    /// A copy on this node.
    #[must_use]
    pub fn new(node: impl Into<String>, promoted: bool) -> Place {
        Place { node: node.into(), promoted }
    }
}

/// The places of all resources, by their configured names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Places {
    pub(super) services: BTreeMap<String, Vec<Place>>,
    /// Groups, clones and bundles, and the numbered copies of unique clones.
    others: BTreeMap<String, Vec<Place>>,
}

impl Places {
    pub(crate) fn read(m: &Model) -> Places {
        let mut places = Places::default();
        for r in m.top.iter().flat_map(|&top| m.leaves(top)) {
            if m[r].is(ResourceFlags::REMOVED) && m[r].active.is_empty() {
                continue;
            }
            let promoted = m[r].role == Role::Promoted;
            let own = m[r].active.iter().map(|&node| Place { node: m.node_name(node).to_owned(), promoted });
            places.services.entry(m.text(m[r].xml_id).to_owned()).or_default().extend(own.clone());
            let around = std::iter::successors(m[r].parent, |&parent| m[parent].parent).map(|parent| m[parent].xml_id);
            for name in around.chain((m[r].is(ResourceFlags::UNIQUE) && m[r].id != m[r].xml_id).then_some(m[r].id)) {
                places.others.entry(m.text(name).to_owned()).or_default().extend(own.clone());
            }
        }
        places.services.values_mut().chain(places.others.values_mut()).for_each(|all| all.sort());
        places.others.values_mut().for_each(Vec::dedup);
        places
    }

    pub(crate) fn of(&self, resource: &str) -> &[Place] {
        self.services.get(resource).or(self.others.get(resource)).map_or(&[], Vec::as_slice)
    }

    pub(super) fn difference(&self, earlier: &Places) -> Difference {
        let names: BTreeSet<&String> = self.services.keys().chain(earlier.services.keys()).collect();
        let differing = names.into_iter().filter(|name| self.of(name) != earlier.of(name));
        let shift = |name: &String| Shift {
            service: name.clone(),
            before: earlier.of(name).into(),
            after: self.of(name).into(),
        };
        Difference(differing.map(shift).collect())
    }
}

/// A service that two plans place differently. It is displayed as `db: m1 -> m2`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Shift {
    /// The service.
    pub service: String,
    /// The service's places in the earlier plan.
    pub before: Vec<Place>,
    /// The service's places in the later plan.
    pub after: Vec<Place>,
}

/// How the results of two plans differ. It can be used as a slice of [`Shift`]s, by name of the service, and is
/// displayed with one in a line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference(Vec<Shift>);

impl core::ops::Deref for Difference {
    type Target = [Shift];

    fn deref(&self) -> &[Shift] {
        &self.0
    }
}

impl IntoIterator for Difference {
    type Item = Shift;
    type IntoIter = std::vec::IntoIter<Shift>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

pub(super) fn joined(items: &[impl ToString], separator: &str, if_none: &str) -> String {
    if items.is_empty() {
        if_none.into()
    } else {
        items.iter().map(ToString::to_string).collect::<Vec<_>>().join(separator)
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.node, if self.promoted { " (promoted)" } else { "" })
    }
}

impl fmt::Display for Shift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [before, after] = [&self.before, &self.after].map(|places| joined(places, ", ", "nowhere"));
        write!(f, "{}: {before} -> {after}", self.service)
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&joined(self, "\n", "no difference"))
    }
}
