//! A reduced CIB for status displays. It omits probes that found a resource stopped, which make up most of a large CIB.

use hashbrown::HashSet;
use rustc_hash::FxBuildHasher;

use crate::xml::{Document, XmlNode};

type Ids<'d> = HashSet<&'d str, FxBuildHasher>;

/// Copies the content of `doc`'s root into that of `brief`.
pub(super) fn fill(brief: &mut Document, doc: &Document) {
    let plain = plain_primitives(doc);
    for section in doc.nodes(doc.root()) {
        if doc.name(section) != "status" {
            brief.copy(brief.root(), doc, section);
            continue;
        }
        let status = brief.copy_bare(brief.root(), doc, section);
        for state in doc.nodes(section) {
            let failed = with_fail_counts(doc, state);
            let is_wanted =
                |n| !(found_nothing(doc, n) && doc.id(n).is_some_and(|id| plain.contains(id) && !failed.contains(id)));
            copy_where(brief, status, doc, state, &["node_state", "lrm", "lrm_resources"], &is_wanted);
        }
    }
}

/// Copies `n`, filtering the elements at the end of `path`.
fn copy_where(
    brief: &mut Document,
    parent: XmlNode,
    doc: &Document,
    n: XmlNode,
    path: &[&str],
    is_wanted: &impl Fn(XmlNode) -> bool,
) {
    match path.split_first() {
        Some((name, rest)) if *name == doc.name(n) => {
            let copy = brief.copy_bare(parent, doc, n);
            doc.nodes(n).for_each(|child| copy_where(brief, copy, doc, child, rest, is_wanted));
        }
        None if !is_wanted(n) => {}
        _ => drop(brief.copy(parent, doc, n)),
    }
}

/// Primitives whose probes can be omitted. This excludes clones and bundles, whose instances are identified by their
/// probes, and remote connections, which determine a node's state.
fn plain_primitives(doc: &Document) -> Ids<'_> {
    let resources = doc.path(doc.root(), &["configuration", "resources"]);
    let groups = resources.into_iter().flat_map(|resources| doc.children_named(resources, "group"));
    let primitives = resources.into_iter().chain(groups).flat_map(|parent| doc.children_named(parent, "primitive"));
    let mut ids: Ids<'_> = primitives.filter_map(|primitive| doc.id(primitive)).collect();
    let states = doc.child(doc.root(), "status").into_iter().flat_map(|status| doc.children(status));
    for node in states.filter_map(|state| doc.id(state)) {
        ids.remove(node);
    }
    ids
}

/// The resources with a fail count on a node. Displays look up fail counts through the resource histories.
fn with_fail_counts(doc: &Document, state: XmlNode) -> Ids<'_> {
    let pairs = doc.children_named(state, "transient_attributes").flat_map(|sets| doc.descendants(sets));
    let names = pairs.filter_map(|pair| doc.attr(pair, "name"));
    let keys = names.filter_map(|name| name.strip_prefix("fail-count-").or_else(|| name.strip_prefix("last-failure-")));
    keys.map(|key| key.split_once('#').map_or(key, |(resource, _)| resource)).collect()
}

/// Whether a history contains only a probe that found the resource stopped, as expected.
fn found_nothing(doc: &Document, history: XmlNode) -> bool {
    let Some(entry) = doc.first_node(history).filter(|&entry| doc.is_element(entry) && doc.next_node(entry).is_none())
    else {
        return false;
    };
    let probe = [("operation", "monitor"), ("interval", "0"), ("rc-code", "7"), ("op-status", "0")];
    probe.into_iter().all(|(name, value)| doc.attr(entry, name) == Some(value))
        // The third field of a key is the expected result [CT-5.6].
        && doc.attr(entry, "transition-key").and_then(|key| key.split(':').nth(2)) == Some("7")
        && doc.attr(history, "shutdown-lock").is_none()
}

#[cfg(test)]
mod tests {
    use crate::cib::{CallOptions, Cib, Holder, Operation, Request};
    use crate::xml::Document;

    #[test]
    fn only_redundant_probes_are_omitted() {
        let history = |(id, expected, rc): (&str, u8, u8)| {
            format!(
                r#"<lrm_resource id="{id}">
                    <lrm_rsc_op operation="monitor" interval="0" rc-code="{rc}" op-status="0"
                        transition-key="1:1:{expected}:u"/></lrm_resource>"#
            )
        };
        let stopped = ["plain", "member", "cloned", "removed", "far", "counted"].map(|id| history((id, 7, 7))).concat();
        let others = [("found", 7, 0), ("missed", 0, 7)].map(history).concat();
        let primitives =
            ["plain", "far", "counted", "found", "missed"].map(|id| format!(r#"<primitive id="{id}"/>"#)).concat();
        let text = format!(
            r#"<cib epoch="3"><configuration><resources>{primitives}<group id="g"><primitive id="member"/></group>
                <clone id="c"><primitive id="cloned"/></clone></resources></configuration>
            <status><node_state id="far"/><node_state id="1"><lrm><lrm_resources>{stopped}{others}</lrm_resources></lrm>
            <transient_attributes><instance_attributes><nvpair name="fail-count-counted#start_0"/></instance_attributes>
              </transient_attributes></node_state><tickets/></status></cib>"#
        );
        let mut expected = Document::parse(&text).unwrap();
        let request = Request { options: CallOptions::BRIEF, ..Request::new(Operation::Query) };
        let brief = Cib::from_document(expected.clone()).perform(&request, Holder::File).output.unwrap();
        let status = expected.child(expected.root(), "status").unwrap();
        for id in ["plain", "member"] {
            expected.remove(expected.find_id(status, id).unwrap());
        }
        assert_eq!(brief.write(), expected.write());
    }
}
