//! The resource agents of this machine, for the crm language.

use std::cell::RefCell;

use agents::process::{Listing, Places};
use agents::standard::{AgentName, Standard};
use cib_core::crmsh::{AgentAction, AgentMetaData, AgentParameter, Agents};
use cib_core::xml::{Document, XmlNode};
use std::collections::BTreeMap;

use super::{MetadataError, metadata, places};

/// The agents in the usual directories. Each is asked for its meta-data only once.
#[derive(Debug)]
pub struct SystemAgents {
    places: Places,
    known: RefCell<BTreeMap<String, Option<AgentMetaData>>>,
}

impl Default for SystemAgents {
    fn default() -> Self {
        SystemAgents::at(places())
    }
}

impl SystemAgents {
    /// The agents in these directories.
    pub fn at(places: Places) -> SystemAgents {
        SystemAgents { places, known: RefCell::default() }
    }

    /// Names of the providers of class `ocf`.
    pub fn ocf_providers(&self) -> Vec<String> {
        sorted(Listing::new(&self.places).providers())
    }

    /// Names of the agents of a class, and of a provider.
    pub fn names(&self, class: &str, provider: Option<&str>) -> Vec<String> {
        sorted(Listing::new(&self.places).agents(&Standard::parse(class), provider))
    }

    fn ask(&self, class: &str, provider: Option<&str>, agent: &str) -> Option<AgentMetaData> {
        let text = match metadata(&self.places, &AgentName::new(class, provider, agent)) {
            Ok(text) => text,
            Err(error @ MetadataError::Timeout(..)) => {
                eprintln!("ERROR: {error}");
                return None;
            }
            // An error is left to the check of the configuration, which says what is missing.
            Err(_) => return None,
        };
        // There may be other lines before and after the meta-data, and a document type, which is not needed.
        let start = text.find("<resource-agent")?;
        let end = text.rfind("</resource-agent>")? + "</resource-agent>".len();
        Document::parse(text.get(start..end)?).ok().map(|doc| read(&doc))
    }
}

fn sorted(mut names: Vec<String>) -> Vec<String> {
    names.sort();
    names.dedup();
    names
}

impl Agents for SystemAgents {
    fn providers(&self, agent: &str) -> Vec<String> {
        Listing::new(&self.places).providers_of(agent)
    }

    fn meta_data(&self, class: &str, provider: Option<&str>, agent: &str) -> Option<AgentMetaData> {
        let key = format!("{class}:{}:{agent}", provider.unwrap_or_default());
        if let Some(known) = self.known.borrow().get(&key) {
            return known.clone();
        }
        let found = self.ask(class, provider, agent);
        self.known.borrow_mut().insert(key, found.clone());
        found
    }
}

/// Reads the part of the meta-data that the language uses.
fn read(doc: &Document) -> AgentMetaData {
    let is = |node: XmlNode, name: &str| cib_core::rules::is_true(doc.attr(node, name));
    let parameters = inside(doc, "parameters", "parameter").into_iter().filter_map(|node| {
        Some(AgentParameter {
            name: doc.attr(node, "name")?.to_owned(),
            required: is(node, "required"),
            unique: is(node, "unique"),
            deprecated: is(node, "deprecated") || doc.attr(node, "obsoletes").is_some(),
        })
    });
    let actions = inside(doc, "actions", "action").into_iter().filter_map(|node| {
        let name = doc.attr(node, "name")?.to_owned();
        let advised = doc.attrs(node).filter(|(name, _)| *name != "name");
        Some(AgentAction { name, advised: advised.map(|(name, value)| (name.to_owned(), value.to_owned())).collect() })
    });
    AgentMetaData { parameters: parameters.collect(), actions: actions.collect() }
}

fn inside(doc: &Document, section: &str, name: &str) -> Vec<XmlNode> {
    doc.child(doc.root(), section).into_iter().flat_map(|node| doc.children_named(node, name)).collect()
}
