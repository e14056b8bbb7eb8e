//! One resource: where it is and why, what applies to it, and what can be done with it.

use super::parts::{self, section};
use super::status::{self, fail_counts, resource_state};
use super::{Context, Page, constraints};
use crate::snapshot::{Form, Resource, Snapshot, State};
use crate::texts::t;
use cib_core::quoting;
use maud::{Html, html};

/// Up to this number of nodes, each gets a button that moves a resource there.
const FEW: usize = 4;

pub(super) fn page(visit: &Context<'_>, snapshot: &Snapshot) -> Option<Page> {
    let (state, id) = (&*snapshot.state, visit.word("id"));
    let resource = state.resource(id)?;
    let family = state.family(id);
    let above: Vec<&str> = family.iter().copied().filter(|part| *part != resource.configured_id()).collect();
    let inside: Vec<&str> = resource.all().into_iter().map(Resource::configured_id).collect();
    let places = state.places(id);
    let concerns = |name: &String| family.contains(&name.as_str()) || inside.contains(&name.as_str());
    let applying: Vec<_> = state.constraints.iter().filter(|one| one.about.iter().any(concerns)).collect();
    let content = html! {
        h1 { (id) " " small { (status::form(resource)) } }
        p { (resource_state(resource)) @if !places.is_empty() { " " (t!("on-node", nodes = parts::nodes(&places))) } }
        @if !above.is_empty() {
            p { (t!("part-of", resources = parts::list(above.iter().map(|id| parts::resource(id))))) }
        }
        (fail_counts(resource))
        @if visit.has_buttons() { (actions(state, resource, &family)) }
        @if !resource.children.is_empty() { (section("its-members", html! { ul.tree { (status::row(resource)) } })) }
        (section("why", parts::reasons(&snapshot.why(id))))
        (parts::recent(visit, &inside))
        (section("constraints", html! {
            @if applying.is_empty() { p { (t!("no-constraints")) } }
            (constraints::rows(visit, &applying))
            div.buttons {
                @if visit.has_buttons() {
                    (parts::task(t!("constraint-new"), "constraint", family.first().unwrap_or(&id)))
                }
                a.button href=(parts::address("/picture", &[("q", id)])) { (t!("as-picture")) }
            }
        }))
        (section("configuration", html! { pre { (parts::configuration(snapshot, resource.configured_id())) } }))
    };
    Some(Page { title: html! { (id) }, menu: "/", live: true, content })
}

/// `family`: its id and those of all that it is part of, the outermost first.
fn actions(state: &State, resource: &Resource, family: &[&str]) -> Html {
    let own = resource.configured_id();
    let command = |key: &str, verb: &str| parts::command(t!(key), &format!("resource {verb} {}", quoting::crm(own)));
    // The copies of a clone are placed as a whole.
    let has_copies = |id: &&str| state.resource(id).is_some_and(|one| matches!(one.form, Form::Clone | Form::Bundle));
    let whole = family.iter().copied().find(has_copies);
    let (placed, here) = (whole.unwrap_or(own), state.places(own));
    let others = state.nodes.iter().filter(|node| node.online && !node.standby && !here.contains(&node.name.as_str()));
    let is_outermost = family.len() == 1;
    html! {
        div.buttons {
            @if resource.disabled { (command("start", "start")) } @else { (command("stop", "stop")) }
            @if !here.is_empty() && resource.managed { (command("restart", "restart")) }
            @if whole.is_none() && !here.is_empty() && state.nodes.len() <= FEW {
                @for node in others {
                    (parts::command(
                        t!("move-to", node = node.name),
                        &format!("resource move {} {}", quoting::crm(own), quoting::crm(&node.name))
                    ))
                }
            }
            (parts::task(t!("move"), "move", placed))
            (parts::task(t!("ban"), "ban", placed))
            (command("clean-up", "cleanup"))
            @if resource.managed { (command("unmanage", "unmanage")) } @else { (command("manage", "manage")) }
        }
        div.buttons {
            @if resource.form == Form::Primitive { (parts::task(t!("parameters"), "parameters", own)) }
            @if is_outermost && resource.form == Form::Primitive { (parts::task(t!("group"), "group", own)) }
            @if is_outermost && whole.is_none() { (parts::task(t!("clone"), "clone", own)) }
            (parts::task(t!("delete"), "delete", own))
        }
    }
}
