//! An action of a graph as the payload of a message ([PP-5]).

use super::Unreadable;
use super::element::{Draft, Element};
use policy_core::scheduler::graph::{Action, ElementKind, Place, Primitive};

/// The element of an action. Its attributes name `feature_set`, whatever the scheduler's own is.
pub(super) fn write(action: &Action, key: Option<&str>, feature_set: &str) -> Draft {
    let element = &action.element;
    let node = |id: &String| Draft::new("node").with("id", id);
    let downed = Draft::new("downed").children(action.downed.iter().map(node));
    let kept = action.maintenance.iter().map(|(id, on)| node(id).with("node_in_maintenance", u8::from(*on)));
    Draft::new(element.kind.as_str())
        .maybe("mode", element.on_cib.then_some("cib"))
        .with("id", element.id)
        .with("operation", &element.operation)
        .with("operation_key", &element.key)
        .maybe("internal_operation_key", element.internal_key.as_ref())
        .maybe("on_node", element.node.as_ref().map(|place| &place.name))
        .maybe("on_node_uuid", element.node.as_ref().map(|place| &place.uuid))
        .maybe("router_node", element.router.as_ref())
        .maybe("shutdown-lock", action.shutdown_lock)
        .maybe("transition-key", key)
        .children(action.primitive.as_ref().map(write_primitive))
        .child(write_attributes(action).with("crm_feature_set", feature_set))
        .children((!action.downed.is_empty()).then_some(downed))
        .children((!action.maintenance.is_empty()).then(|| Draft::new("maintenance").children(kept)))
}

fn write_primitive(primitive: &Primitive) -> Draft {
    Draft::new("primitive")
        .with("id", &primitive.id)
        .maybe("long-id", primitive.long_id.as_ref())
        .maybe("class", primitive.class.as_ref())
        .maybe("provider", primitive.provider.as_ref())
        .maybe("type", primitive.agent.as_ref())
}

/// A parameter whose name no XML attribute can have becomes a child.
fn write_attributes(action: &Action) -> Draft {
    action.attributes.iter().chain(&action.params).fold(
        Draft::new("attributes"),
        |mut draft, (name, value)| match draft.0.try_set_attr(draft.0.root(), name, value) {
            Ok(()) => draft,
            Err(_) => draft.child(Draft::new("param").with("name", name).with("value", value)),
        },
    )
}

/// Reads an action. Those of tools have neither number nor operation.
pub(super) fn read(element: Element<'_>) -> Result<Action, Unreadable> {
    let kind = match element.name() {
        "pseudo_event" => ElementKind::Pseudo,
        "crm_event" => ElementKind::Cluster,
        _ => ElementKind::Resource,
    };
    let text = |name| element.attr(name).unwrap_or_default();
    let mut action = Action::new(element.number("id").unwrap_or(0), kind, text("operation"), text("operation_key"));
    action.element.on_cib = text("mode") == "cib";
    action.element.internal_key = element.owned("internal_operation_key");
    action.element.router = element.owned("router_node");
    action.element.node = element.owned("on_node").map(|name| Place { name, uuid: text("on_node_uuid").to_owned() });
    action.shutdown_lock = element.number("shutdown-lock").ok();
    action.primitive = element.child("primitive").map(read_primitive).transpose()?;
    if let Some(attributes) = element.child("attributes") {
        let pairs = attributes.doc.attrs(attributes.node);
        action.attributes = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        action.attributes.sort();
        action.params = attributes.children().filter_map(|p| Some((p.owned("name")?, p.owned("value")?))).collect();
    }
    let nodes = |list| element.child(list).into_iter().flat_map(Element::children);
    action.downed = nodes("downed").filter_map(|node| node.owned("id")).collect();
    action.maintenance =
        nodes("maintenance").filter_map(|n| Some((n.owned("id")?, n.is("node_in_maintenance")))).collect();
    Ok(action)
}

fn read_primitive(element: Element<'_>) -> Result<Primitive, Unreadable> {
    Ok(Primitive {
        element: element.name().to_owned(),
        id: element.text("id")?,
        long_id: element.owned("long-id"),
        class: element.owned("class"),
        provider: element.owned("provider"),
        agent: element.owned("type"),
    })
}
