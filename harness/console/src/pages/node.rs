//! The page of a node: its state, resources and actions.

use super::parts::{self, node_state, section};
use super::status::resource_state;
use super::{Context, Page};
use crate::snapshot::{Form, Resource, Snapshot};
use crate::texts::t;
use cib_core::quoting;
use maud::html;

/// The maximum number of resources listed. The search on the status page finds all.
const LISTED: usize = 50;

pub(super) fn page(visit: &Context<'_>, snapshot: &Snapshot) -> Option<Page> {
    let name = visit.word("name");
    let node = snapshot.state.node(name)?;
    let all = snapshot.state.resources.iter().flat_map(Resource::all);
    let here: Vec<_> =
        all.filter(|one| one.form == Form::Primitive && one.nodes.iter().any(|node| node == name)).collect();
    let command = |key: &str, verb: &str| parts::command(t!(key), &format!("node {verb} {}", quoting::crm(name)));
    let content = html! {
        h1 { (name) }
        p { (node_state(node)) @if node.kind != "member" { " " small { (node.kind) } } }
        @if visit.has_buttons() {
            div.buttons {
                @if node.standby { (command("end-standby", "online")) } @else { (command("standby", "standby")) }
                @if node.maintenance {
                    (command("end-maintenance", "ready"))
                } @else {
                    (command("maintenance", "maintenance"))
                }
                (command("fence", "fence"))
            }
        }
        (section("runs-here", html! {
            @if here.is_empty() { p { (t!("nothing")) } }
            ul.tree {
                @for resource in here.iter().take(LISTED) {
                    li {
                        div.row {
                            span.name { (parts::resource(&resource.id)) " " small { (resource.agent) } }
                            (resource_state(resource))
                        }
                    }
                }
            }
            @if here.len() > LISTED {
                p { a href=(parts::address("/", &[("node", name)])) { (t!("and-more", count = here.len() - LISTED)) } }
            }
        }))
        @if !node.attributes.is_empty() {
            (section("attributes", html! {
                table {
                    tbody { @for (name, value) in &node.attributes { tr { th scope="row" { (name) } td { (value) } } } }
                }
            }))
        }
        (parts::recent(visit, &[name]))
    };
    Some(Page { title: html! { (name) }, menu: "/", live: true, content })
}
