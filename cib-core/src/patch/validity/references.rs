//! Checks references and node names. The schema knows only some references, and accepts any element as their target.

use std::collections::BTreeSet;

use super::{ConflictKind, Defect, ancestors, defined_id, elements, invalid, meta};
use crate::rules::is_true;
use crate::xml::{Document, XmlNode};

const RESOURCES: &[&str] = &["primitive", "group", "clone", "master", "bundle"];

/// What a reference must lead to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Target<'a> {
    Any,
    Element(&'a str),
    Node,
    Resource,
    /// What a constraint can name: a resource outside of unique clones, a template in use, or a tag of resources.
    Constrainable,
}

pub(super) fn defects(doc: &Document) -> Vec<Defect> {
    let targets = targets(doc);
    let is_set = |id| ["tag", "template"].iter().any(|name| targets.contains(&(id, Target::Element(name))));
    let (mut found, mut nodes) = (Vec::new(), BTreeSet::new());
    for n in elements(doc) {
        let dangling = references(doc, n).into_iter().filter(|reference| !targets.contains(reference));
        found.extend(dangling.map(|(id, _)| (n, ConflictKind::DanglingReference(id.into()))));
        let taken = match doc.name(n) {
            "node" => doc.attr(n, "uname").filter(|&name| !nodes.insert(("node", name))),
            // A guest node is also a resource of that name.
            _ => meta(doc, n, "remote-node")
                .filter(|&name| !nodes.insert(("guest", name)) || targets.contains(&(name, Target::Resource))),
        };
        found.extend(taken.map(|name| (n, ConflictKind::DuplicateId(name.into()))));
        if ["with-rsc", "rsc"].iter().all(|side| doc.attr(n, side).is_some_and(is_set)) {
            found.push(invalid(n, "two templates or tags cannot be colocated"));
        }
    }
    found
}

fn targets(doc: &Document) -> BTreeSet<(&str, Target<'_>)> {
    let clones = elements(doc).filter(|&n| matches!(doc.name(n), "clone" | "master"));
    let unique: BTreeSet<_> = clones.filter(|&n| is_true(meta(doc, n, "globally-unique"))).collect();
    let mut all = BTreeSet::new();
    for n in elements(doc) {
        let (name, Some(id)) = (doc.name(n), defined_id(doc, n)) else { continue };
        all.extend([(doc.id(n).unwrap_or(id), Target::Any), (id, Target::Element(name))]);
        if RESOURCES.contains(&name) {
            all.insert((id, Target::Resource));
            if !ancestors(doc, n).any(|above| above != n && unique.contains(&above)) {
                all.insert((id, Target::Constrainable));
            }
            all.extend(doc.attr(n, "template").map(|template| (template, Target::Constrainable)));
            all.extend(meta(doc, n, "remote-node").map(|guest| (guest, Target::Node)));
        }
        if name == "node" || doc.attr(n, "type") == Some("remote") {
            all.insert((id, Target::Node));
        }
    }
    for tag in elements(doc).filter(|&n| doc.name(n) == "tag") {
        if doc.children(tag).filter_map(|n| doc.id(n)).all(|id| all.contains(&(id, Target::Resource))) {
            all.extend(doc.id(tag).map(|id| (id, Target::Constrainable)));
        }
    }
    all
}

fn references(doc: &Document, n: XmlNode) -> Vec<(&str, Target<'_>)> {
    let mut all = Vec::from_iter(meta(doc, n, "container").map(|id| (id, Target::Resource)));
    for (attribute, id) in doc.attrs(n) {
        match (doc.name(n), attribute) {
            (name, "id-ref") => all.push((id, Target::Element(name))),
            (_, "rsc" | "with-rsc" | "first" | "then") | ("resource_ref", "id") => {
                all.push((id, Target::Constrainable))
            }
            ("primitive", "template") => all.push((id, Target::Element("template"))),
            ("role" | "role_ref", "id") => all.push((id, Target::Element("acl_role"))),
            ("obj_ref", "id") => all.push((id, Target::Any)),
            ("rsc_location", "node") | ("fencing-level", "target") => all.push((id, Target::Node)),
            ("fencing-level", "devices") => all.extend(id.split(',').map(|id| (id, Target::Element("primitive")))),
            _ => {}
        }
    }
    all
}
