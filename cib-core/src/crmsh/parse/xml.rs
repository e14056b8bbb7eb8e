//! Raw XML [SH-4.18].

use std::collections::BTreeSet;

use super::cursor::{ParseError, Parser};
use super::{REFERENCE, Statement};
use crate::crmsh::keyword::Keyword;
use crate::xml::{Document, XmlNode};

pub(super) fn statement(p: &mut Parser<'_>) -> Result<Statement, ParseError> {
    p.require_arguments(1)?;
    let text = p.tokens[1..].iter().map(|token| token.text.as_str()).collect::<Vec<_>>().join(" ");
    p.at = p.tokens.len();
    let mut element = Document::parse(&text)
        .map_err(|error| ParseError::new(error.to_string()).after(format!("Cannot parse XML data: {text}")))?;
    let root = element.root();
    let tag = element.name(root).to_owned();
    // For defaults the text has the element of their section, with the set in it.
    let section = if matches!(tag.as_str(), "rsc_defaults" | "op_defaults") { tag.as_str() } else { "" };
    let keyword = if section.is_empty() {
        Keyword::all().find(|keyword| {
            keyword.element() == tag
                && !matches!(keyword, Keyword::Monitor | Keyword::RscDefaults | Keyword::OpDefaults)
        })
    } else {
        Keyword::of_element("meta_attributes", section)
    };
    let keyword = keyword.ok_or_else(|| ParseError::new(format!("Element {tag} not recognized")))?;
    if !section.is_empty() {
        let set = element.child(root, "meta_attributes");
        let set = set.ok_or_else(|| ParseError::new(format!("Element {tag} not recognized")))?;
        element = element.fragment(set);
    }
    if keyword.is_container() {
        refer_to_members(&mut element);
    }
    p.doc = element;
    if !matches!(keyword, Keyword::Node | Keyword::FencingTopology) {
        p.require_object_id()?;
    }
    let element = core::mem::replace(&mut p.doc, Document::new("done"));
    Ok(Statement { keyword, line: 0, comments: Vec::new(), raw: true, target: None, element })
}

/// Turns members that have only an id into references to resources that exist.
fn refer_to_members(element: &mut Document) {
    let root = element.root();
    let members: Vec<XmlNode> =
        element.children(root).filter(|child| matches!(element.name(*child), "primitive" | "group")).collect();
    for member in members {
        if element.attr_count(member) == 1 && !element.has_nodes(member) && element.id(member).is_some() {
            element.rename(member, REFERENCE);
        }
    }
}

/// Turns members into references if the same text also has them as objects of their own, as a saved configuration does.
pub(super) fn refer_to_statements(statements: &mut [Statement]) {
    let is_whole = |statement: &Statement| statement.raw && statement.keyword.is_container();
    if !statements.iter().any(is_whole) {
        return;
    }
    let resources =
        statements.iter().filter(|statement| matches!(statement.keyword, Keyword::Primitive | Keyword::Group));
    let ids: BTreeSet<String> = resources.map(|statement| statement.id().to_owned()).collect();
    for Statement { element, .. } in statements.iter_mut().filter(|statement| is_whole(statement)) {
        let root = element.root();
        for member in element.children(root).collect::<Vec<_>>() {
            if let ("primitive" | "group", Some(id)) =
                (element.name(member), element.id(member).and_then(|id| ids.get(id)))
            {
                let reference = element.append_with(root, REFERENCE, &[("id", id)]);
                element.relocate(reference, root, Some(member));
                element.remove(member);
            }
        }
    }
}
