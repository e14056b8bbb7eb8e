//! The lists of the copies that have the data of a service, for [`Cluster`](crate::Cluster) and for running nodes.
//!
//! The data of a service outlives its configuration, and so does its list. A service that is declared inherits the
//! lists of the removed ones that it may be: those with its name, or with its agent and parameters.

use super::names::within;
use cib_core::cib::pairs;
use cib_core::patch::digest;
use cib_core::rules::Rules;
use cib_core::{Document, XmlNode};
use std::collections::{BTreeMap, BTreeSet};

/// A node keeps each list in a cluster property with this prefix.
pub const PROPERTY: &str = "copies-of-";
const SET: &str = "promotable-copies";
/// How many lists of removed services are kept. Those of plain services count apart, so that they displace no others.
const MAX_REMOVED: usize = 256;

/// Why the copies in a list count as having the data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Source {
    /// They ran beside the last primary.
    #[default]
    Primary,
    /// The same, but the service has been removed or plain since.
    Inherited,
    /// The service ran there last, and was always plain.
    Plain,
    /// They were found running before the first promotion.
    Found,
    /// The user has declared the service new. This list restricts nothing, and only prevents inheritance.
    Forgotten,
}

pub(super) const SOURCES: [(&str, Source); 5] = [
    ("primary", Source::Primary),
    ("inherited", Source::Inherited),
    ("plain", Source::Plain),
    ("found", Source::Found),
    ("forgotten", Source::Forgotten),
];

/// The copies of one service that have its data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct List {
    /// The names of the copies. If there are none, no copy may be promoted.
    pub names: Vec<String>,
    /// Why they are listed.
    pub source: Source,
    /// The service's entry in [`definitions`]; empty until the next [`Lists::update`] if it is not known.
    pub definition: String,
    /// Set if the service has been removed. Later removals have greater numbers.
    pub removal: Option<u64>,
}

impl List {
    /// The list of a configured service.
    #[must_use]
    pub fn new(names: Vec<String>, source: Source, definition: &str) -> List {
        List { names, source, definition: definition.to_owned(), removal: None }
    }

    /// The list of a plain service that runs as these copies. If one of them lacks the data of an earlier primary, the
    /// data has diverged, and no copy has all of it.
    #[must_use]
    pub fn of_plain(last: Option<&List>, mut names: Vec<String>, definition: &str) -> List {
        names.sort();
        match last.filter(|it| matches!(it.source, Source::Primary | Source::Inherited)) {
            Some(last) if names.iter().all(|it| last.names.contains(it)) => {
                List::new(names, Source::Inherited, definition)
            }
            Some(_) => List::new(Vec::new(), Source::Inherited, definition),
            None => List::new(names, Source::Plain, definition),
        }
    }

    /// Reads the value of a property. The name of a node's copy has an `@`.
    #[must_use]
    pub fn parse(value: &str) -> List {
        let (names, fields): (Vec<_>, Vec<_>) = value.split_whitespace().partition(|it| it.contains('@'));
        let field = |name| fields.iter().find_map(|it| it.strip_prefix(name));
        List {
            names: names.into_iter().map(str::to_owned).collect(),
            source: SOURCES.iter().find(|it| field("source=") == Some(it.0)).map(|it| it.1).unwrap_or_default(),
            definition: field("definition=").unwrap_or_default().to_owned(),
            removal: field("removal=").and_then(|it| it.parse().ok()),
        }
    }

    /// Sets the property of a service in the element `crm_config`.
    pub fn put(&self, doc: &mut Document, config: XmlNode, service: &str) {
        let source = super::memory::name_of(self.source, &SOURCES);
        let mut words = self.names.clone();
        words.push(format!("source={source} definition={}", self.definition));
        words.extend(self.removal.map(|number| format!("removal={number}")));
        pairs::put(doc, config, "cluster_property_set", SET, &format!("{PROPERTY}{service}"), &words.join(" "));
    }
}

/// The lists by service.
#[derive(Clone, Debug, Default)]
pub struct Lists(pub BTreeMap<String, List>);

impl Lists {
    /// The list of a service, unless that counts as new.
    #[must_use]
    pub fn get(&self, service: &str) -> Option<&List> {
        self.0.get(service).filter(|it| it.source != Source::Forgotten)
    }

    /// Follows a change of the configuration, which now has these services with these definitions.
    pub fn update(&mut self, services: &BTreeMap<String, String>) {
        let next = self.0.values().filter_map(|it| it.removal).max().unwrap_or(0).saturating_add(1);
        self.0.retain(|service, list| list.source != Source::Forgotten || services.contains_key(service));
        let gone = self.0.iter_mut().filter(|(service, _)| !services.contains_key(*service));
        gone.for_each(|(_, list)| _ = list.removal.get_or_insert(next));
        self.0.extend(self.inherited(services));
        for (service, definition) in services {
            self.0.get_mut(service).into_iter().for_each(|list| list.definition.clone_from(definition));
        }
        for is_plain in [false, true] {
            let lists = self.0.iter().filter(|(_, list)| (list.source == Source::Plain) == is_plain);
            let by_age = BTreeSet::from_iter(lists.filter_map(|(service, it)| Some((it.removal?, service.clone()))));
            by_age.into_iter().rev().skip(MAX_REMOVED).for_each(|(_, service)| _ = self.0.remove(&service));
        }
    }

    /// The lists of the new and changed services that may be earlier ones. Only a copy in all their lists is safe.
    fn inherited(&self, services: &BTreeMap<String, String>) -> Vec<(String, List)> {
        // One change can rename a service, and give its name to another.
        let is_former = |service: &String, list: &List| {
            let is_changed = !list.definition.is_empty() && services.get(service) != Some(&list.definition);
            list.source != Source::Forgotten && (list.removal.is_some() || is_changed)
        };
        let former = Vec::from_iter(self.0.iter().filter(|(service, list)| is_former(service, list)));
        let inherit = |(service, definition): (&String, &String)| {
            let earlier = former.iter().filter(|(name, list)| *name == service || list.definition == *definition);
            let earlier = Vec::from_iter(earlier);
            let others = earlier.iter().filter(|(name, list)| *name != service || list.removal.is_some());
            let mut names = others.max_by_key(|(_, list)| list.removal)?.1.names.clone();
            names.retain(|name| earlier.iter().all(|(_, list)| list.names.contains(name)));
            let is_plain = earlier.iter().all(|(_, list)| list.source == Source::Plain);
            let source = if is_plain { Source::Plain } else { Source::Inherited };
            Some((service.clone(), List::new(names, source, definition)))
        };
        let heirs = services.iter().filter(|(it, _)| self.0.get(*it).is_none_or(|list| is_former(it, list)));
        heirs.filter_map(inherit).collect()
    }
}

/// For each configured service, a digest of its agent and parameters, those of its template, group and clone included.
#[must_use]
pub fn definitions(cib: &Document) -> BTreeMap<String, String> {
    let rules = &Rules::new(cib);
    let named = |name| within(cib, "resources").filter(move |&n| cib.name(n) == name);
    let templates = BTreeMap::from_iter(named("template").filter_map(|n| Some((cib.id(n)?, n))));
    let children = |of, name| cib.children_named(of, name).filter_map(move |n| rules.resolve(n).ok());
    let definition = |service| {
        let template = cib.attr(service, "template").and_then(|id| templates.get(id).copied());
        let agent = ["class", "provider", "type"].map(|name| cib.attr(template.unwrap_or(service), name));
        let owners = std::iter::successors(Some(service), |&n| cib.parent(n)).take_while(|&n| cib.id(n).is_some());
        let sets = owners.chain(template).flat_map(|n| children(n, "instance_attributes"));
        let pairs = sets.flat_map(|set| children(set, "nvpair")).map(|n| ["name", "value"].map(|it| cib.attr(n, it)));
        let pairs = BTreeSet::from_iter(pairs);
        let words = agent.iter().chain(pairs.iter().flatten()).map(|it| it.unwrap_or_default());
        digest::md5_hex(&Vec::from_iter(words).join("\0"))
    };
    named("primitive").filter_map(|n| Some((cib.id(n)?.to_owned(), definition(n)))).collect()
}
