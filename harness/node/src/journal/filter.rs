//! Selects entries of a journal.

use super::{Entry, Kind, Severity};

/// Selects entries. The default selects all, and so does each empty list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Filter {
    /// From this time on, in milliseconds since 1970.
    pub from: Option<i64>,
    /// Before this time.
    pub to: Option<i64>,
    /// Written by one of these nodes, or about one of them.
    pub nodes: Vec<String>,
    /// About one of these resources, or an instance of it (`web:1`).
    pub resources: Vec<String>,
    /// Of one of these kinds.
    pub kinds: Vec<Kind>,
    /// At least this severe.
    pub severity: Option<Severity>,
}

impl Filter {
    /// Only from this time on: milliseconds since 1970.
    #[must_use]
    pub fn since(self, from: i64) -> Filter {
        Filter { from: Some(from), ..self }
    }

    /// Only before this time.
    #[must_use]
    pub fn until(self, to: i64) -> Filter {
        Filter { to: Some(to), ..self }
    }

    /// Only of this period; either end may be open.
    #[must_use]
    pub fn period(self, from: Option<i64>, to: Option<i64>) -> Filter {
        Filter { from, to, ..self }
    }

    /// Adds a node: entries that it has written, or that are about it.
    #[must_use]
    pub fn node(mut self, name: &str) -> Filter {
        self.nodes.push(name.to_owned());
        self
    }

    /// Adds a resource.
    #[must_use]
    pub fn resource(mut self, id: &str) -> Filter {
        self.resources.push(id.to_owned());
        self
    }

    /// Adds a kind.
    #[must_use]
    pub fn kind(mut self, kind: Kind) -> Filter {
        self.kinds.push(kind);
        self
    }

    /// Only entries that are at least this severe.
    #[must_use]
    pub fn severity(self, least: Severity) -> Filter {
        Filter { severity: Some(least), ..self }
    }

    /// Whether the filter selects an entry.
    pub fn admits(&self, entry: &Entry) -> bool {
        let instance_of = |id: &str, wanted: &str| id == wanted || id.strip_prefix(wanted).is_some_and(is_instance);
        self.from.is_none_or(|from| entry.time >= from)
            && self.to.is_none_or(|to| entry.time < to)
            && (self.nodes.is_empty()
                || self.nodes.iter().any(|n| *n == entry.node || Some(n) == entry.target.as_ref()))
            && (self.resources.is_empty()
                || entry
                    .resource
                    .as_ref()
                    .is_some_and(|id| self.resources.iter().any(|wanted| instance_of(id, wanted))))
            && (self.kinds.is_empty() || self.kinds.contains(&entry.kind))
            && self.severity.is_none_or(|least| entry.severity <= least)
    }
}

fn is_instance(rest: &str) -> bool {
    rest.strip_prefix(':').is_some_and(|number| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit()))
}
