//! Templates [IN-10.8].

use crate::scheduler::model::{Element, Model, Symbol};
use rustc_hash::FxHashMap;

/// Why a primitive cannot use its template.
#[derive(Debug, thiserror::Error)]
pub(super) enum TemplateError {
    #[error("The resource object '{0}' should not reference itself")]
    SelfReference(String),
    #[error("No template named '{0}'")]
    Unknown(String),
}

/// The effective element of a primitive: itself, or a copy of its template with its own children appended.
pub(super) fn merge(m: &mut Model, element: Element) -> Result<(Element, Option<Symbol>), TemplateError> {
    let Some(name) = m.config.attr(element, "template").map(str::to_owned) else { return Ok((element, None)) };
    let id = m.config.id(element).unwrap_or_default().to_owned();
    if name == id {
        return Err(TemplateError::SelfReference(id));
    }
    let Some(template) = find(m, &name) else { return Err(TemplateError::Unknown(name)) };
    let holder = super::resources::holder(m);
    let merged = m.config.duplicate(holder, None, template);
    m.config.rename(merged, "primitive");
    m.config.set_attr(merged, "id", &id);
    for child in m.config.children(element).collect::<Vec<_>>() {
        m.config.duplicate(merged, None, child);
    }
    merge_operations(m, merged);
    Ok((merged, Some(m.symbols.intern(&name))))
}

/// The template with an id, the first of several.
fn find(m: &mut Model, id: &str) -> Option<Element> {
    if m.template_elements.is_none() {
        let resources = m.config.path(m.config.root(), &["configuration", "resources"]);
        let templates = resources.into_iter().flat_map(|resources| m.config.children_named(resources, "template"));
        let mut known = FxHashMap::default();
        for template in templates {
            if let Some(id) = m.config.id(template) {
                known.entry(id.into()).or_insert(template);
            }
        }
        m.template_elements = Some(known);
    }
    m.template_elements.as_ref()?.get(id).copied()
}

/// Merges two `operations` elements into that of the primitive, with those operations of the template that it does not
/// have itself.
fn merge_operations(m: &mut Model, merged: Element) {
    let all: Vec<Element> = m.config.children_named(merged, "operations").collect();
    let [of_template, own, ..] = all[..] else { return };
    let own_keys: Vec<_> = m.config.children_named(own, "op").map(|op| key(m, op)).collect();
    for op in m.config.children_named(of_template, "op").collect::<Vec<_>>() {
        if !own_keys.contains(&key(m, op)) {
            m.config.duplicate(own, None, op);
        }
    }
    m.config.remove(of_template);
}

/// Name and role; the interval is not part of it.
fn key(m: &Model, op: Element) -> (String, String) {
    let role = m.config.attr(op, "role").unwrap_or("Started");
    let started = ["Started", "Unpromoted", "Slave"].iter().any(|r| r.eq_ignore_ascii_case(role));
    let role = if started { "Started" } else { role };
    (m.config.attr(op, "name").unwrap_or_default().to_owned(), role.to_owned())
}
