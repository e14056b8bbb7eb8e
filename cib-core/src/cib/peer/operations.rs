//! The operations that modify the document.

use super::sum::successor;
use super::work::{Count, Work};
use super::{MAY_DELETE, Release, patch};
use crate::cib::operations::{Done, Failure, Input, failed, is_whole, select_input};
use crate::cib::section::Section;
use crate::cib::{CallOptions, Code, Operation, Request, Version};
use crate::schema;
use crate::xml::{Document, Kind, XmlNode};

pub(super) fn run(work: &mut Work<'_>, request: &Request) -> Done {
    let input = || input_of(request).ok_or(Code::Einval);
    let by_xpath = request.options.has(CallOptions::XPATH);
    work.has_sums = !work.release.is_version_3 || request.options.has(CallOptions::SCORE);
    match request.operation {
        Operation::Create => return create(work, request, input()?),
        Operation::Modify | Operation::Replace | Operation::Delete if by_xpath => at_matches(work, request)?,
        Operation::Modify => modify(work, request, input()?)?,
        Operation::Replace => replace(work, request, input()?)?,
        Operation::Delete => delete(work, request, input()?),
        Operation::Erase => erase(work),
        Operation::Bump => work.set(work.doc().root(), "epoch", &next(work.doc(), "epoch")),
        Operation::Patch => match input() {
            Ok(input) => patch::apply(work, input)?,
            Err(_) if work.release.is_version_3 => {
                let same = work.doc().clone();
                work.replace_root(&same, same.root());
            }
            Err(_) => {
                let nothing = Document::new("diff");
                patch::apply(work, (&nothing, nothing.root()))?
            }
        },
        Operation::Upgrade => upgrade(work, request)?,
        Operation::AbsoluteDelete => return Err(Code::Einval.into()),
        Operation::Commit => return Err(Code::Eopnotsupp.into()),
        _ => {}
    }
    Ok(())
}

/// A field of the version, raised by one.
fn next(doc: &Document, name: &str) -> String {
    doc.attr(doc.root(), name).and_then(successor).unwrap_or(1).to_string()
}

fn input_of(request: &Request) -> Option<Input<'_>> {
    match Section::named(request.section.as_deref()) {
        Section::Unknown => request.input.as_ref().map(|input| (input, input.root())),
        _ => select_input(request),
    }
}

/// A name that is not known stands for the whole document.
fn section(doc: &Document, request: &Request) -> Option<XmlNode> {
    match Section::named(request.section.as_deref()) {
        Section::Unknown => Some(doc.root()),
        known => known.find(doc),
    }
}

/// The input, or its children if it is the section itself.
fn objects(request: &Request, (input, node): Input<'_>) -> Vec<XmlNode> {
    if request.section.as_deref() == Some(input.name(node)) { input.nodes(node).collect() } else { vec![node] }
}

/// The first child with this name and, if one is given, this id.
fn child(work: &mut Work<'_>, parent: XmlNode, name: &str, id: Option<&str>) -> Option<XmlNode> {
    match id {
        Some(id) => work.editor.child(parent, name, id),
        None => work.doc().child(parent, name),
    }
}

// --- create

fn create(work: &mut Work<'_>, request: &Request, (input, node): Input<'_>) -> Done {
    if is_whole(request.section.as_deref()) || input.name(node) == "cib" {
        return Ok(match request.options.has(CallOptions::XPATH) {
            true => at_matches(work, request),
            false => modify(work, request, (input, node)),
        }?);
    }
    let target = section(work.doc(), request);
    for object in objects(request, (input, node)) {
        let code = match target {
            None => Code::Einval,
            Some(target) if clashes(work, target, (input, object)) => Code::Eexist,
            Some(target) if work.release.is_version_3 => {
                work.append_copy(target, input, object);
                continue;
            }
            Some(target) => {
                merge(work, target, (input, object), true);
                continue;
            }
        };
        let mut output = failed(input, object, code);
        if let Some(update) = output.first_node(output.root()) {
            output.rename_attr(update, "object-type", "object_type");
        }
        return Err(Failure { code, output: Some(Box::new(output)) });
    }
    Ok(())
}

fn clashes(work: &mut Work<'_>, parent: XmlNode, (input, node): Input<'_>) -> bool {
    let both_comments = !input.is_element(node) && work.doc().nodes(parent).any(|c| !work.doc().is_element(c));
    (both_comments && !work.release.is_version_3)
        || child(work, parent, created_name(input, node), input.id(node)).is_some()
}

/// A creation makes an element `comment` of a comment.
fn created_name(input: &Document, node: XmlNode) -> &str {
    if input.is_element(node) { input.name(node) } else { "comment" }
}

// --- modify

fn modify(work: &mut Work<'_>, request: &Request, (input, node): Input<'_>) -> Result<(), Code> {
    let target = match section(work.doc(), request) {
        Some(target) => target,
        None => {
            let section = Section::named(request.section.as_deref());
            let (parent, name) = section.parent(work.doc()).zip(section.element()).ok_or(Code::Einval)?;
            work.count = Count::Update;
            work.append(parent, name, None)
        }
    };
    if !find_and_merge(work, target, (input, node)) {
        if !request.options.has(CallOptions::MAY_CREATE) {
            return Err(Code::Enxio);
        }
        work.append_copy(target, input, node);
    }
    if request.options.has(MAY_DELETE) && !work.release.is_version_3 {
        let doc = work.doc();
        let marked = |&n: &XmlNode| doc.attr(n, "__delete__").is_some();
        for n in doc.descendants(doc.root()).filter(marked).collect::<Vec<_>>().into_iter().rev() {
            work.remove(n);
        }
    }
    Ok(())
}

/// Merges into the first element, from `top` on, that has the input's name and id. False if there is none.
fn find_and_merge(work: &mut Work<'_>, top: XmlNode, (input, node): Input<'_>) -> bool {
    let doc = work.doc();
    let (name, id) = (doc.find_name(input.name(node)), input.id(node));
    let mut all = core::iter::once(top).chain(doc.descendants(top));
    let Some(target) = all.find(|&n| doc.name_ix(n) == name && doc.id(n) == id) else { return false };
    input.attrs(node).for_each(|(name, value)| work.set(target, name, value));
    input.nodes(node).for_each(|below| merge(work, target, (input, below), false));
    true
}

/// Merges a node into its partner among the children of `parent`, which is created if there is none.
fn merge(work: &mut Work<'_>, parent: XmlNode, (input, node): Input<'_>, creating: bool) {
    let mut open = vec![(parent, node)];
    while let Some((parent, node)) = open.pop() {
        match input.kind(node) {
            Kind::Text | Kind::Cdata => continue,
            Kind::Comment if !creating => {
                let (doc, text) = (work.doc(), input.text(node).unwrap_or_default());
                let is_it =
                    |c| doc.kind(c) == Kind::Comment && doc.text(c).is_some_and(|t| t.eq_ignore_ascii_case(text));
                if !doc.nodes(parent).any(is_it) {
                    work.append_copy(parent, input, node);
                }
                continue;
            }
            Kind::Comment | Kind::Element => {}
        }
        let (name, id) = (created_name(input, node), input.id(node));
        let partner = match input.attr(node, "id-ref").filter(|_| id.is_none() && !creating) {
            Some(wanted) => {
                work.doc().children_named(parent, name).find(|&c| work.doc().attr(c, "id-ref") == Some(wanted))
            }
            None => child(work, parent, name, id),
        };
        let is_new = partner.is_none();
        let partner = partner.unwrap_or_else(|| work.append(parent, name, id));
        input.attrs(node).for_each(|(name, value)| work.set(partner, name, value));
        if is_new && id.is_some() {
            work.order_like(partner, input, node);
        }
        if creating && work.editor.denied {
            return;
        }
        open.extend(input.nodes_backwards(node).map(|(_, below)| (partner, below)));
    }
}

// --- replace and delete

fn replace(work: &mut Work<'_>, request: &Request, (input, node): Input<'_>) -> Result<(), Code> {
    let doc = work.doc();
    if input.name(node) == "cib" {
        let is_damaged =
            request.digest.as_ref().is_some_and(|told| !work.release.digest(input, node).eq_ignore_ascii_case(told));
        if is_damaged || Version::of(input, node, -1) < Version::of(doc, doc.root(), -1) {
            return Err(Code::OldData);
        }
        work.replace_root(input, node);
        return Ok(());
    }
    let whole = request.section.as_deref().is_none_or(|s| s.eq_ignore_ascii_case("all") || s == input.name(node));
    let missing = if work.release.is_version_3 { Code::Einval } else { Code::Enxio };
    let top = if whole { doc.root() } else { section(doc, request).ok_or(missing)? };
    let (name, id) = (doc.find_name(input.name(node)), input.id(node));
    let found = doc.descendants(top).find(|&n| doc.name_ix(n) == name && (id.is_none() || doc.id(n) == id));
    work.replace(found.ok_or(Code::Enxio)?, input, node);
    Ok(())
}

fn delete(work: &mut Work<'_>, request: &Request, (input, node): Input<'_>) {
    let Some(top) = section(work.doc(), request) else { return };
    for pattern in objects(request, (input, node)) {
        let doc = work.doc();
        let name = doc.find_name(input.name(pattern));
        let fits = |n| input.attrs(pattern).all(|(name, value)| doc.attr(n, name) == Some(value));
        if let Some(found) = doc.descendants(top).find(|&n| doc.name_ix(n) == name && fits(n)) {
            work.remove(found);
        }
    }
}

/// The elements that an XPath finds. An attribute stands for its element.
fn elements(doc: &Document, xpath: &str) -> Vec<XmlNode> {
    let mut found: Vec<XmlNode> =
        doc.select_or_empty(xpath).into_iter().filter_map(|it| it.nearest_element(doc)).collect();
    found.dedup();
    found
}

fn at_matches(work: &mut Work<'_>, request: &Request) -> Result<(), Code> {
    let found = elements(work.doc(), request.section.as_deref().unwrap_or_default());
    let deletes = request.operation == Operation::Delete;
    let mut result = if found.is_empty() && !deletes { Err(Code::Enxio) } else { Ok(()) };
    let input = request.input.as_ref().map(|input| (input, input.root()));
    for n in found {
        let doc = work.doc();
        // It may have gone with an earlier match.
        if core::iter::successors(Some(n), |&n| doc.parent(n)).last() != Some(doc.root()) {
            continue;
        }
        match (request.operation, doc.parent(n)) {
            (Operation::Delete | Operation::Replace, None) => return Err(Code::Einval),
            (Operation::Delete, Some(_)) => work.remove(n),
            (Operation::Replace, Some(parent)) => {
                work.remove(n);
                input.into_iter().for_each(|(input, node)| work.append_copy(parent, input, node));
            }
            _ if input.is_some_and(|input| find_and_merge(work, n, input)) => {}
            _ => {
                result = Err(Code::Enxio);
                continue;
            }
        }
        if !request.options.has(CallOptions::MULTIPLE) {
            break;
        }
    }
    result
}

// --- erase and upgrade

fn erase(work: &mut Work<'_>) {
    let (doc, mut erased) = (work.doc(), crate::cib::Cib::empty_as_peer().into_document());
    let root = erased.root();
    erased.set_attr(root, "crm_feature_set", work.release.feature_set);
    erased.set_attr(root, "validate-with", work.release.schema);
    doc.attrs(doc.root()).for_each(|(name, value)| erased.set_attr(root, name, value));
    erased.set_attr(root, "admin_epoch", &next(doc, "admin_epoch"));
    work.replace_root(&erased, root);
}

fn upgrade(work: &mut Work<'_>, request: &Request) -> Result<(), Code> {
    let Some(mut upgraded) = upgraded(work.release, work.doc(), request)? else { return Ok(()) };
    let root = upgraded.root();
    upgraded.set_attr(root, "admin_epoch", &next(work.doc(), "admin_epoch"));
    upgraded.set_attr(root, "epoch", "1");
    upgraded.set_attr(root, "num_updates", "1");
    work.replace_root(&upgraded, root);
    Ok(())
}

/// The document in the newest schema that the request allows and peers know; `None` if its schema does not rise.
pub(super) fn upgraded(release: Release, doc: &Document, request: &Request) -> Result<Option<Document>, Code> {
    let is_lower = |name: &&str| schema::index(name).is_some_and(|at| Some(at) < schema::index(release.schema));
    let mut upgraded = doc.clone();
    let outcome =
        schema::upgrade_to(&mut upgraded, request.schema_max.as_deref().filter(is_lower).or(Some(release.schema)));
    match outcome.result {
        _ if outcome.rose() => Ok(Some(upgraded)),
        Ok(()) => Ok(None),
        Err(Code::CibCorrupt) if !release.is_version_3 => Ok(None),
        Err(code) => Err(code),
    }
}
