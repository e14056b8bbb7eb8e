//! Patch sets, in both formats of Pacemaker 2.1.

use super::work::Work;
use crate::cib::operations::Input;
use crate::cib::{Code, VERSION_ATTRIBUTES, Version, parse_int};
use crate::patch::{Patch, PatchError};
use crate::xml::{Document, XmlNode};

/// Marks the outermost element of what a patch set of format 1 removes or adds.
const MARKER: &str = "__crm_diff_marker__";

/// The changes are counted by a comparison of the whole documents, so this is linear in the document.
pub(super) fn apply(work: &mut Work<'_>, (input, node): Input<'_>) -> Result<(), Code> {
    let mut result = work.doc().clone();
    let part = |name| input.child(node, name);
    match input.attr(node, "format").map_or(Some(1), parse_int) {
        Some(1) if !work.release.is_version_3 => {
            let stated = |name| part(name).map(|part| input.child(part, "cib").unwrap_or(part));
            check_version(&result, input, stated("diff-removed"), stated("diff-added"))?;
            let (root, top) = (result.root(), |name| input.children(part(name)?).next());
            top("diff-removed").into_iter().for_each(|removed| subtract(&mut result, root, (input, removed)));
            top("diff-added").into_iter().for_each(|added| add(&mut result, root, (input, added)));
        }
        Some(2) => {
            let stated = |name| input.path(node, &["version", name]);
            check_version(&result, input, stated("source"), stated("target"))?;
            let mut patch = input.fragment(node);
            patch.remove_attr(patch.root(), "digest");
            Patch::from_pacemaker(patch).apply(&mut result).map_err(|error: PatchError| error.code())?;
        }
        _ => return Err(Code::Einval),
    }
    if input
        .attr(node, "digest")
        .is_some_and(|told| !work.release.digest(&result, result.root()).eq_ignore_ascii_case(told))
    {
        return Err(Code::DiffFailed);
    }
    work.replace_root(&result, result.root());
    Ok(())
}

fn check_version(
    doc: &Document,
    input: &Document,
    source: Option<XmlNode>,
    target: Option<XmlNode>,
) -> Result<(), Code> {
    let current = Version::of(doc, doc.root(), 0).fields().map(|field| field.max(0));
    let stated = |n: Option<XmlNode>, mut fields: [i32; 3]| {
        for (field, name) in fields.iter_mut().zip(VERSION_ATTRIBUTES) {
            *field = n.and_then(|n| input.attr(n, name)).and_then(parse_int).unwrap_or(*field);
        }
        fields
    };
    let (source, target) =
        (stated(source, current), stated(target, [current[0], current[1], current[2].saturating_add(1)]));
    if current < source {
        Err(Code::DiffResync)
    } else if current > source || target.iter().zip(source).all(|(&target, source)| target <= source) {
        Err(Code::OldData)
    } else {
        Ok(())
    }
}

fn partner(doc: &Document, parent: XmlNode, (input, node): Input<'_>) -> Option<XmlNode> {
    doc.children_named(parent, input.name(node)).find(|&n| doc.id(n) == input.id(node))
}

/// Removes the marked elements. Attributes are never removed.
fn subtract(doc: &mut Document, top: XmlNode, (input, node): Input<'_>) {
    let mut open: Vec<_> = input.nodes_backwards(node).map(|(_, child)| (top, child)).collect();
    while let Some((parent, node)) = open.pop() {
        match partner(doc, parent, (input, node)) {
            Some(n) if input.attr(node, MARKER) == Some("removed:top") => doc.remove(n),
            Some(n) => open.extend(input.nodes_backwards(node).map(|(_, child)| (n, child))),
            None => {}
        }
    }
}

/// Appends the marked elements, and the attributes that the others have.
fn add(doc: &mut Document, top: XmlNode, (input, node): Input<'_>) {
    let mut open = vec![(top, node)];
    while let Some((n, node)) = open.pop() {
        for (name, value) in input.attrs(node).filter(|&(name, _)| name != MARKER) {
            doc.remove_attr(n, name);
            doc.set_attr(n, name, value);
        }
        for child in input.children(node) {
            match partner(doc, n, (input, child)) {
                Some(known) => open.push((known, child)),
                None if input.attr(child, MARKER) == Some("added:top") => {
                    let copy = doc.copy(n, input, child);
                    doc.remove_attr(copy, MARKER);
                }
                None => {}
            }
        }
    }
}
