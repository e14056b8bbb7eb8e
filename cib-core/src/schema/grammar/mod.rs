//! The grammar of documents: one function per element [CB-4].
//!
//! The tables are those of `pacemaker-4.0`; earlier schemas are described as differences by level. Documents older than
//! `pacemaker-3.0` are checked against 3.0 plus everything that the later transformations can convert.

mod access;
mod alerts;
mod constraints;
mod resources;
mod rules;
mod sets;

use super::level::*;
use super::types::Type::*;
use super::validator::{self, Child, Invalid, Problem, Times, Validator, may, must};
use crate::xml::{Document, XmlNode};
use Times::{Any, One, Optional, Some as Several};

pub(super) use sets::REFUSED_INFRASTRUCTURE;

type V<'v, 'a> = &'v mut Validator<'a>;

/// Checks a document against the schema of a level.
pub(super) fn validate(doc: &Document, level: Level) -> Result<(), Invalid> {
    validator::validate(doc, level, document)
}

/// The violations of the declared schema by element. Without a schema, those of the last one that accepts older syntax.
pub(crate) fn problems(doc: &Document) -> Vec<(XmlNode, Problem)> {
    validator::problems(doc, doc.attr(doc.root(), "validate-with").and_then(Level::named).unwrap_or(V3_10), document)
}

fn document(v: V<'_, '_>) {
    let (doc, root) = (v.doc, v.doc.root());
    if doc.name(root) != "cib" {
        return v.report(root, Problem::Other("the root element must be 'cib'"));
    }
    v.attributes(
        root,
        &[
            must("validate-with", Text),
            must("admin_epoch", Natural),
            must("epoch", Natural),
            must("num_updates", Natural),
            may("crm_feature_set", Text),
            may("have-quorum", Bool),
            may("dc-uuid", Text),
            may("cib-last-written", Text),
            may("update-origin", Text),
            may("update-client", Text),
            may("update-user", Text),
            may("no-quorum-panic", Bool),
            may("remote-tls-port", Natural),
            may("remote-clear-port", Natural),
            may("execution-date", Text),
        ],
    );
    v.children(root, &[("configuration", One, configuration), ("status", Optional, |_, _| {})]);
    let mut order = doc.children(root).map(|n| doc.name(n));
    if order.next() == Some("status") && order.next() == Some("configuration") {
        v.report(root, Problem::Other("'configuration' must stand before 'status'"));
    }
}

fn configuration(v: V<'_, '_>, n: XmlNode) {
    v.attributes(n, &[]);
    let since = |level, section: Child| (v.level >= level).then_some(section);
    let later = [
        since(V1_3, ("tags", Optional, |v, n| section(v, n, &[("tag", Any, tag)]))),
        since(V2_5, ("alerts", Optional, |v, n| section(v, n, &[("alert", Any, alerts::alert)]))),
    ];
    let always: [Child; 8] = [
        ("crm_config", One, |v, n| section(v, n, &[("cluster_property_set", Any, sets::property_set)])),
        ("nodes", One, |v, n| section(v, n, &[("node", Any, resources::node)])),
        ("resources", One, resources::resources),
        ("constraints", One, constraints::constraints),
        ("rsc_defaults", Optional, |v, n| section(v, n, &[("meta_attributes", Any, sets::resource_meta)])),
        ("op_defaults", Optional, |v, n| section(v, n, &[("meta_attributes", Any, sets::operation_meta)])),
        ("fencing-topology", Optional, |v, n| section(v, n, &[("fencing-level", Any, fencing_level)])),
        ("acls", Optional, access::acls),
    ];
    let sections: Vec<Child> = always.into_iter().chain(later.into_iter().flatten()).collect();
    v.children(n, &sections);
}

/// An element without attributes.
fn section(v: V<'_, '_>, n: XmlNode, children: &[Child]) {
    v.attributes(n, &[]);
    v.children(n, children);
}

fn empty(v: V<'_, '_>, n: XmlNode) {
    v.attributes(n, &[]);
    v.children(n, &[]);
}

/// Whether the element is a reference to another one, which must have no other content.
fn is_reference(v: V<'_, '_>, n: XmlNode) -> bool {
    if !v.has(n, "id-ref") {
        return false;
    }
    v.attributes(n, &[must("id-ref", IdRef)]);
    v.children(n, &[]);
    true
}

fn exactly_one(v: V<'_, '_>, n: XmlNode, names: &[&str], otherwise: &'static str) {
    if v.doc.children(n).filter(|&c| names.contains(&v.doc.name(c))).count() != 1 {
        v.report(n, Problem::Other(otherwise));
    }
}

// --- fencing and tags [CB-4.8]

fn fencing_level(v: V<'_, '_>, n: XmlNode) {
    let max = if v.level >= V4_0 { 9 } else { u32::MAX };
    let mut attributes = vec![must("id", Id), must("index", Positive(max)), must("devices", Devices)];
    if v.has(n, "target-pattern") {
        attributes.push(must("target-pattern", Text));
    } else if v.has(n, "target-attribute") || v.has(n, "target-value") {
        attributes.extend([must("target-attribute", Text), must("target-value", Text)]);
    } else {
        attributes.push(must("target", Text));
    }
    v.attributes(n, &attributes);
    v.children(n, &[]);
}

fn tag(v: V<'_, '_>, n: XmlNode) {
    v.attributes(n, &[must("id", Id)]);
    v.children(
        n,
        &[("obj_ref", Several, |v, n| {
            let ty = if v.level >= V3_3 { Text } else { IdRef };
            v.attributes(n, &[must("id", ty)]);
            v.children(n, &[]);
        })],
    );
}
