//! Other people's configurations, completed so that the model can start them.

use crate::cluster::{AGENT_SCORE, EMPTY};
use cib_core::cib::pairs;
use cib_core::xml::{Document, Limits};
use policy_core::scheduler::model::{Model, Resource, ResourceFlags};
use policy_core::{Options, prepare};
use std::path::{Path, PathBuf};

/// The entries of a directory, in the order of their names.
pub(crate) fn entries(directory: &Path) -> Vec<PathBuf> {
    let mut all = Vec::from_iter(std::fs::read_dir(directory).unwrap().map(|it| it.unwrap().path()));
    all.sort();
    all
}

/// The configuration of a CIB file, or that of a directory with excerpts for `crm configure`.
pub(crate) fn read(path: &Path) -> Document {
    let text = |path: &Path| std::fs::read_to_string(path).unwrap();
    let mut cib = Document::parse(EMPTY).unwrap();
    if path.is_dir() {
        cib.set_attr(cib.root(), "validate-with", "pacemaker-3.9");
        // Excerpts have placeholders, and refer to what they do not show. Such statements are refused.
        for excerpt in entries(path).iter().map(|it| text(it).replace("\\\n", " ")) {
            excerpt.lines().for_each(|statement| _ = cib_core::crmsh::configure(&mut cib, statement));
        }
        cib = prepare(cib.clone()).unwrap_or(cib);
    } else {
        let mut stored = Document::parse_with(&text(path), &Limits::file()).unwrap();
        stored.child(stored.root(), "status").into_iter().for_each(|status| stored.remove(status));
        let stored = prepare(stored.clone()).unwrap_or(stored);
        let own = cib.child(cib.root(), "configuration").unwrap();
        for section in stored.child(stored.root(), "configuration").into_iter().flat_map(|it| stored.children(it)) {
            cib.child(own, stored.name(section)).into_iter().for_each(|empty| cib.remove(empty));
            cib.copy(own, &stored, section);
        }
    }
    complete(&mut cib);
    cib
}

/// Adds what an excerpt lacks: members, a fence device, and agents that set equal promotion scores.
fn complete(cib: &mut Document) {
    let [nodes, resources] = ["nodes", "resources"].map(|name| cib.path(cib.root(), &["configuration", name]).unwrap());
    // A document that does not follow its schema has not been upgraded.
    for node in Vec::from_iter(cib.children(nodes).filter(|&it| cib.attr(it, "type") == Some("normal"))) {
        cib.remove_attr(node, "type");
    }
    for clone in Vec::from_iter(cib.children_named(resources, "master")) {
        cib.rename(clone, "clone");
        let set = format!("{}-added", cib.id(clone).unwrap());
        pairs::put(cib, clone, "meta_attributes", &set, "promotable", "true");
    }
    let m = Model::read(cib, &Options::at(0)).unwrap();
    let members = m.nodes.iter().filter(|it| !it.is_remote_type()).count();
    for n in (members..3).filter(|_| members < 2) {
        cib.append_with(nodes, "node", &[("id", &format!("90{n}")), ("uname", &format!("added{n}"))]);
    }
    if m.options.fencing_enabled && !m.resources.iter().any(|it| it.is(ResourceFlags::FENCE_DEVICE)) {
        cib.append_with(resources, "primitive", &[("id", "added-power"), ("class", "stonith"), ("type", "fence_test")]);
    }
    let is_promotable = |it: &Resource| it.parent.is_some_and(|parent| m[m.top(parent)].is(ResourceFlags::PROMOTABLE));
    for instance in m.resources.iter().filter(|it| it.is_primitive() && is_promotable(it)) {
        let id = m.text(instance.xml_id);
        if let Some(primitive) = cib.find_id(resources, id) {
            pairs::put(cib, primitive, "meta_attributes", &format!("{id}-added"), AGENT_SCORE, "10");
        }
    }
}
