//! A tentative change of a node attribute or cluster property: how it is stored, and how it is merged [CB-14.10].

use core::fmt;

use crate::cib::{Operation, Request, pairs};
use crate::xml::{Document, Style, XmlNode};

const LINE_START: &str = "<!-- tentative ";
const LINE_END: &str = " -->";

/// A change of a permanent node attribute or a cluster property that is not committed yet.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Tentative {
    /// The id of the node; empty for a cluster property.
    pub node: String,
    /// The name of the attribute.
    pub name: String,
    /// The attribute's value; `None` if it was deleted.
    pub value: Option<String>,
    /// Its value before the first such change.
    pub(super) base: Option<String>,
    /// The id of its `nvpair`.
    pub(super) id: String,
    /// Element name and id of its set.
    kind: String,
    set: String,
    /// The sequence of the membership in which it was written; 0 if that is not known.
    #[cfg_attr(feature = "serde", serde(skip))]
    pub(super) sequence: u64,
}

fn nodes(cib: &Document) -> impl Iterator<Item = XmlNode> {
    cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all))
}

/// The elements whose sets can have tentative changes, each with its [id](Tentative::node).
fn owners(cib: &Document) -> impl Iterator<Item = (&str, XmlNode)> {
    let properties = cib.path(cib.root(), &["configuration", "crm_config"]).map(|section| ("", section));
    nodes(cib).filter_map(|node| Some((cib.id(node)?, node))).chain(properties)
}

impl Tentative {
    /// All attributes and properties of a document, as if they had just been created.
    pub(super) fn all(cib: &Document) -> Vec<Tentative> {
        let read = |pair| {
            let set = cib.parent(pair)?;
            Some(Tentative {
                node: cib.id(cib.parent(set)?).unwrap_or_default().to_owned(),
                name: cib.attr(pair, "name")?.to_owned(),
                value: cib.attr(pair, "value").map(str::to_owned),
                base: None,
                id: cib.id(pair)?.to_owned(),
                kind: cib.name(set).to_owned(),
                set: cib.id(set)?.to_owned(),
                sequence: 0,
            })
        };
        let sets = owners(cib).flat_map(|(_, owner)| cib.children(owner));
        sets.flat_map(|set| cib.children_named(set, "nvpair")).filter_map(read).collect()
    }

    /// The change that adds a word to an attribute of a node in `cib`.
    pub(super) fn appending(cib: &Document, node: &str, name: &str, word: &str) -> Tentative {
        match Tentative::all(cib).into_iter().find(|it| it.node == node && it.name == name) {
            Some(old) => {
                Tentative { value: old.value.as_ref().map(|it| format!("{it} {word}")), base: old.value, ..old }
            }
            None => Tentative {
                node: node.to_owned(),
                name: name.to_owned(),
                value: Some(word.to_owned()),
                base: None,
                id: crate::xml::sanitize_id(&format!("nodes-{node}-{name}")),
                kind: "instance_attributes".to_owned(),
                set: format!("nodes-{node}"),
                sequence: 0,
            },
        }
    }

    pub(super) fn lacks_node(&self, cib: &Document) -> bool {
        nodes(cib).all(|node| cib.id(node) != Some(&self.node))
    }

    /// The changes that lead from [all](Self::all) attributes of an earlier document to `cib`.
    pub(super) fn since(mut before: Vec<Tentative>, cib: &Document) -> Vec<Tentative> {
        let mut changes = Tentative::all(cib);
        for change in &mut changes {
            change.base = before.iter().position(|old| old.id == change.id).and_then(|at| before.remove(at).value);
        }
        changes.extend(before.into_iter().map(|old| Tentative { base: old.value, value: None, ..old }));
        changes.retain(|change| change.base != change.value);
        changes
    }

    /// Whether `cib` has this change. `None` if it has another one of the same attribute, or lacks the node.
    pub(super) fn is_in(&self, cib: &Document) -> Option<bool> {
        let (_, node) = owners(cib).find(|(id, _)| *id == self.node)?;
        let named = pairs::named(cib, node, &self.kind, &self.name);
        let present = match named.iter().find(|&&pair| cib.id(pair) == Some(&self.id)) {
            Some(&pair) => cib.attr(pair, "value"),
            None if named.is_empty() || self.value.is_none() => None,
            None => return None,
        };
        let has_it = present == self.value.as_deref();
        (has_it || present == self.base.as_deref()).then_some(has_it)
    }

    /// The record that there are tentative changes of other things, which cannot be repeated. No node has it.
    pub(super) fn of_others() -> Tentative {
        let [node, name, id, kind, set] = ["-", "other-settings", "-", "other", "-"].map(str::to_owned);
        Tentative { node, name, value: None, base: None, id, kind, set, sequence: 0 }
    }

    /// The request that makes this change.
    pub(super) fn request(&self) -> Request {
        let (section, owner) = if self.node.is_empty() { ("crm_config", "crm_config") } else { ("nodes", "node") };
        let Some(value) = &self.value else {
            let mut pair = Document::new("nvpair");
            pair.set_attr(pair.root(), "id", &self.id);
            return Request::new(Operation::Delete).section(section).input(pair);
        };
        let mut doc = Document::new(owner);
        let node = doc.root();
        if !self.node.is_empty() {
            doc.set_attr(node, "id", &self.node);
        }
        let set = pairs::set(&mut doc, node, &self.kind, &self.set);
        pairs::append(&mut doc, set, &self.id, &self.name, value);
        Request::new(Operation::Modify).section(section).input(doc)
    }

    /// Those in the comments at the end of a stored file.
    pub(super) fn of_file(content: &[u8]) -> Vec<Tentative> {
        let content = String::from_utf8_lossy(content);
        content.lines().rev().take_while(|line| line.starts_with("<!--")).filter_map(Tentative::parse).collect()
    }

    fn parse(line: &str) -> Option<Tentative> {
        let doc = Document::parse(line.strip_prefix(LINE_START)?.strip_suffix(LINE_END)?).ok()?;
        let text = |name| doc.attr(doc.root(), name).map(str::to_owned);
        Some(Tentative {
            node: text("node")?,
            name: text("name")?,
            value: text("value"),
            base: text("base"),
            id: text("id")?,
            kind: doc.name(doc.root()).to_owned(),
            set: text("set")?,
            sequence: text("sequence").and_then(|it| it.parse().ok()).unwrap_or(0),
        })
    }
}

/// Its line in the stored file: like the [label](super::Label), a comment after the root element.
impl fmt::Display for Tentative {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut doc = Document::new(&self.kind);
        let root = doc.root();
        for (name, text) in [("node", &self.node), ("set", &self.set), ("id", &self.id), ("name", &self.name)] {
            doc.set_attr(root, name, text);
        }
        for (name, text) in [("base", &self.base), ("value", &self.value)] {
            text.iter().for_each(|text| doc.set_attr(root, name, text));
        }
        if self.sequence > 0 {
            doc.set_attr(root, "sequence", &self.sequence.to_string());
        }
        writeln!(f, "{LINE_START}{}{LINE_END}", doc.write_node(root, Style::PacemakerCompact).replace("--", "-&#45;"))
    }
}
