//! Forms that move, ban, group, clone and delete resources.

use super::{Check, Field, Form, Input};
use crate::pages::parts::resource_address;
use crate::snapshot::{self, Resource, State};
use crate::texts::t;
use cib_core::quoting;
use maud::{Html, html};

/// Moves a resource to a node, or bans it from one.
pub(super) fn place<'s>(state: &State, resource: &Resource, ban: bool) -> Option<Form<'s>> {
    let (id, here) = (quoting::crm(&resource.id).into_owned(), state.places(&resource.id));
    let mut nodes: Vec<&str> = state.nodes.iter().map(|node| node.name.as_str()).collect();
    // The likeliest first.
    nodes.sort_by_cached_key(|node| (here.contains(node) != ban, state.node(node).is_some_and(|node| !node.online)));
    let label = |node: &str| {
        if here.contains(&node) {
            t!("runs-there", node = node)
        } else {
            html! { (node) }
        }
    };
    let nodes = nodes.into_iter().map(|node| (node.to_owned(), label(node))).collect();
    let times = [("", "until-removed"), ("PT10M", "for-minutes"), ("PT1H", "for-an-hour"), ("P1D", "for-a-day")];
    let verb = if ban { "ban" } else { "move" };
    Some(Form {
        title: t!(if ban { "ban-title" } else { "move-title" }, resource = resource.id),
        about: t!(if ban { "ban-about" } else { "move-about" }),
        fields: vec![
            Field::choice("node", t!("field-node"), nodes),
            Field::choice("time", t!("field-how-long"), times.map(|(time, key)| (time.to_owned(), t!(key))).into()),
        ],
        back: resource_address(&resource.id),
        lines: Box::new(move |answer| {
            Ok(format!("resource {verb} {id} {} {}", quoting::crm(&answer("node")), answer("time")))
        }),
    })
}

/// The lines that delete a resource with everything in it.
fn deletion(resource: &Resource) -> String {
    let mut ids = vec![quoting::crm(&resource.id)];
    // What a bundle is made of has no objects of its own.
    let parts = resource.all().into_iter().filter(|_| resource.form != snapshot::Form::Bundle);
    for id in parts.map(|part| quoting::crm(part.configured_id())) {
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    let stop = if resource.is_active() { format!("resource stop {}\n", ids[0]) } else { String::new() };
    format!("{stop}configure delete {}", ids.join(" "))
}

/// Deletes a resource; a group or clone with or without its members.
pub(super) fn delete<'s>(resource: &Resource) -> Option<Form<'s>> {
    let (whole, shell) = (deletion(resource), format!("configure delete {}", quoting::crm(&resource.id)));
    // The members of a group go on running by themselves; those of a clone are too many for that.
    let stops = resource.form == snapshot::Form::Clone && resource.is_active();
    let shell = if stops { format!("resource stop {0}\n{shell}", quoting::crm(&resource.id)) } else { shell };
    let choices = vec![("keep".to_owned(), t!("members-keep")), ("delete".to_owned(), t!("members-delete"))];
    let has_members = matches!(resource.form, snapshot::Form::Group | snapshot::Form::Clone);
    Some(Form {
        title: t!("delete-title", resource = resource.id),
        about: t!("delete-about"),
        fields: has_members.then(|| Field::choice("members", t!("field-members"), choices)).into_iter().collect(),
        back: resource_address(&resource.id),
        lines: Box::new(move |answer| Ok(if answer("members") == "keep" { shell.clone() } else { whole.clone() })),
    })
}

/// Puts a resource at the end of a group, which is made if it is new.
pub(super) fn group<'s>(state: &'s State, id: &str) -> Form<'s> {
    let is_group = |resource: &&Resource| resource.form == snapshot::Form::Group;
    let groups = state.resources.iter().filter(is_group).map(|group| group.id.clone()).collect();
    let field = Field { input: Input::Proposed(groups), ..Field::new("group", t!("field-group"), Check::Any) };
    let member = quoting::crm(id).into_owned();
    let lines = move |answer: &dyn Fn(&str) -> String| -> Result<String, (&'static str, Html)> {
        let group = answer("group");
        match state.resource(&group) {
            Some(found) if is_group(&found) => Ok(format!("configure modgroup {} add {member}", quoting::crm(&group))),
            Some(_) => Err(("group", t!("wrong-taken", value = group))),
            None => Ok(format!("configure group {} {member}", quoting::crm(&group))),
        }
    };
    let (title, about) = (t!("group-title", resource = id), t!("group-about"));
    Form { title, about, fields: vec![field], back: resource_address(id), lines: Box::new(lines) }
}

/// Lets a resource run on all nodes.
pub(super) fn clone<'s>(resource: &Resource) -> Form<'s> {
    let id = quoting::crm(&resource.id).into_owned();
    let kinds = vec![(String::new(), t!("clone-equal")), ("meta promotable=true".to_owned(), t!("clone-promotable"))];
    Form {
        title: t!("clone-title", resource = resource.id),
        about: t!("clone-about"),
        fields: vec![
            Field { value: format!("{}-clone", resource.id), ..Field::new("id", t!("field-name"), Check::NewId) },
            Field::choice("kind", t!("field-copies"), kinds),
        ],
        back: resource_address(&resource.id),
        lines: Box::new(move |answer| {
            Ok(format!("configure clone {} {id} {}", quoting::crm(&answer("id")), answer("kind")))
        }),
    }
}
