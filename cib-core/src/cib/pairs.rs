//! Name/value pairs (`nvpair`), and the sets that hold them.

use crate::xml::{Document, XmlNode, sanitize_id};

/// Adds a pair to the end of `set`, and returns it.
pub fn append(doc: &mut Document, set: XmlNode, id: &str, name: &str, value: &str) -> XmlNode {
    let pair = doc.append(set, "nvpair");
    fill(doc, pair, id, name, value);
    pair
}

/// The usual id of a new pair: that of the set, a hyphen, and the name. Names such as `a:0` and `a.0` give the same id,
/// so one that is taken gets a number.
pub fn new_id(set_id: &str, name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let usual = sanitize_id(&format!("{set_id}-{name}"));
    let numbered = (0..=u16::MAX).map(|number| format!("{usual}-{number}"));
    core::iter::once(usual.clone()).chain(numbered).find(|id| !is_taken(id)).unwrap_or_else(|| usual.clone())
}

/// Appends a pair to `set` with the [usual id](new_id).
pub fn add(doc: &mut Document, set: XmlNode, name: &str, value: &str) -> XmlNode {
    let id = new_id(doc.id(set).unwrap_or("set"), name, |id| doc.children(set).any(|pair| doc.id(pair) == Some(id)));
    append(doc, set, &id, name, value)
}

/// A pair as a document of its own, such as the input of a request that modifies it.
#[must_use]
pub fn alone(id: &str, name: &str, value: &str) -> Document {
    let mut doc = Document::new("nvpair");
    let pair = doc.root();
    fill(&mut doc, pair, id, name, value);
    doc
}

/// Gives the element `pair` this id, name and value.
pub fn fill(doc: &mut Document, pair: XmlNode, id: &str, name: &str, value: &str) {
    for (attribute, text) in [("id", id), ("name", name), ("value", value)] {
        doc.set_attr(pair, attribute, text);
    }
}

/// The set of `owner` with this id. It is added if there is none. `kind` is its element, such as `meta_attributes`.
pub fn set(doc: &mut Document, owner: XmlNode, kind: &str, id: &str) -> XmlNode {
    let known = doc.children_named(owner, kind).find(|&set| doc.id(set) == Some(id));
    known.unwrap_or_else(|| doc.append_with(owner, kind, &[("id", id)]))
}

/// The pairs of this name in the sets of `owner` of one kind, in the order of the document.
#[must_use]
pub fn named(doc: &Document, owner: XmlNode, kind: &str, name: &str) -> Vec<XmlNode> {
    let pairs = doc.children_named(owner, kind).flat_map(|set| doc.children_named(set, "nvpair"));
    pairs.filter(|&pair| doc.attr(pair, "name") == Some(name)).collect()
}

/// Gives the first pair of this name a value, or adds one to the set `set_id`. Returns the pair.
pub fn put(doc: &mut Document, owner: XmlNode, kind: &str, set_id: &str, name: &str, value: &str) -> XmlNode {
    if let Some(&pair) = named(doc, owner, kind, name).first() {
        doc.set_attr(pair, "value", value);
        return pair;
    }
    let set = set(doc, owner, kind, set_id);
    add(doc, set, name, value)
}
