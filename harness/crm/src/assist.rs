//! Level `assist` [SH-15].

use super::error::{Result, fail};
use super::session::Session;
use cib_core::crmsh::Keyword;

/// The first of `NAME-1`, `NAME-2`, … that is not used yet.
fn numbered(session: &mut Session, name: &str) -> String {
    let copy = session.copy();
    (1..).map(|n| format!("{name}-{n}")).find(|id| copy.find(id).is_none()).unwrap_or_default()
}

pub(super) fn template(session: &mut Session, arguments: &[String]) -> Result {
    let copy = session.copy();
    let mut primitives = Vec::new();
    for id in arguments {
        match copy.find(id) {
            Some(object) if object.keyword == Keyword::Primitive => primitives.push(object),
            _ => return fail(format!("Primitive not found: {id}")),
        }
    }
    let Some(first) = primitives.first() else { return fail("Expected primitive") };
    let doc = copy.document();
    let agent_of = |node| ["class", "provider", "type"].map(|name| doc.attr(node, name));
    if primitives.iter().any(|it| doc.attr(it.node, "template").is_some() || agent_of(it.node) != agent_of(first.node))
    {
        return fail("the primitives must have the same agent, and no template yet");
    }
    let attr = |name: &str| doc.attr(first.node, name).unwrap_or_default().to_owned();
    let (class, provider, kind) = (attr("class"), attr("provider"), attr("type"));
    let id = numbered(session, &format!("template-{}", kind.to_lowercase()));
    let agent = [class, provider, kind].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(":");
    session.change_copy(|copy| {
        let made = copy.execute_words(&["rsc_template".to_owned(), id.clone(), agent]);
        copy.with_document(|doc| {
            for object in &primitives {
                for name in ["class", "provider", "type"] {
                    doc.remove_attr(object.node, name);
                }
                doc.set_attr(object.node, "template", &id);
            }
        });
        made
    })?;
    session.inform_with_path(&format!("Template created: {id}"));
    Ok(())
}

pub(super) fn weak_bond(session: &mut Session, arguments: &[String]) -> Result {
    if arguments.len() < 2 {
        return fail("Need at least two arguments");
    }
    if let Some(missing) = arguments.iter().find(|id| session.copy().find_resource(id).is_none()) {
        return fail(format!("Object not found: {missing}"));
    }
    let constraint = numbered(session, "place-constraint");
    let dummy = numbered(session, "place-dummy");
    println!("Create weak bond / independent colocation");
    println!("The following elements will be created:");
    println!("   * Colocation constraint, ID: {constraint}");
    println!("   * Dummy resource, ID: {dummy}");
    let words = |text: String| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
    session.change_copy(|copy| {
        copy.execute_words(&words(format!("primitive {dummy} ocf:heartbeat:Dummy")))
            && copy.execute_words(&words(format!("colocation {constraint} inf: ( {} ) {dummy}", arguments.join(" "))))
    })
}
