//! The constraints, as sentences.

use super::search::Search;
use super::{Context, Page, parts};
use crate::constraints::{Constraint, Dependency, Relation};
use crate::snapshot::State;
use crate::texts::t;
use cib_core::quoting;
use maud::{Html, html};

/// The maximum number of dependencies shown for a constraint with sets.
const TOLD: usize = 8;

pub(super) fn page(visit: &Context<'_>, state: &State) -> Page {
    let search = Search::of(visit);
    let of = visit.word("of");
    let is_wanted = |one: &&Constraint| (of.is_empty() || concerns(state, one, of)) && search.finds(&[&one.text]);
    let found: Vec<&Constraint> = state.constraints.iter().filter(is_wanted).collect();
    let (shown, way) = search.page(&found);
    let content = html! {
        h1 { (t!(if of.is_empty() { "constraints" } else { "constraints-of" }, name = of)) }
        div.buttons {
            @if visit.has_buttons() { (parts::task(t!("constraint-new"), "constraint", "")) }
            a.button href="/picture" { (t!("as-picture")) }
        }
        section {
            (search.form(None))
            @if found.is_empty() && !search.narrows() { p { (t!("no-constraints")) } }
            (rows(visit, shown))
            (way)
        }
    };
    Page { title: t!("constraints"), menu: "/constraints", live: true, content }
}

/// Whether a constraint names a node, or anything of an outermost resource.
fn concerns(state: &State, constraint: &Constraint, name: &str) -> bool {
    let names_it = |top| constraint.about.iter().any(|id| state.top(id) == Some(top));
    state.top(name).is_some_and(names_it) || constraint.relation.as_ref().and_then(Relation::node) == Some(name)
}

/// Where to go for these constraints of a resource or a node: to the form of a single one, else to the list.
pub(super) fn address(visit: &Context<'_>, constraints: &[&Constraint], of: &str) -> String {
    match constraints {
        [one] if one.is_editable() && visit.has_buttons() => parts::task_address("constraint", &one.id),
        _ => parts::address("/constraints", &[("of", of)]),
    }
}

/// What a constraint says, without a full stop. Names lead to their pages.
pub(super) fn sentence(constraint: &Constraint) -> Html {
    written(constraint, parts::resource, parts::node)
}

/// The same as mere text.
pub(super) fn plain_sentence(constraint: &Constraint) -> Html {
    written(constraint, plain, plain)
}

/// A dependency as plain text.
pub(super) fn plain_tie(tie: &Dependency) -> Html {
    tied(tie, plain)
}

/// Writes a name.
type Name = fn(&str) -> Html;

fn plain(name: &str) -> Html {
    html! { (name) }
}

fn tied(tie: &Dependency, resource: Name) -> Html {
    t!(&tie.verb.key(false), resource = resource(&tie.resource), other = resource(&tie.on))
}

fn written(constraint: &Constraint, resource: Name, node: Name) -> Html {
    match (&constraint.relation, &constraint.ties) {
        (Some(relation), _) => {
            let side =
                |name: Html, at: usize| html! { (name) @if let Some(role) = &relation.roles[at] { " (" (role) ")" } };
            let other = match relation.node() {
                Some(name) => node(name),
                None if relation.is_rule => html! { "“" (relation.other) "”" },
                None => resource(&relation.other),
            };
            t!(
                &relation.verb.key(relation.is_rule),
                resource = side(resource(&relation.resource), 0),
                other = side(other, 1)
            )
        }
        (None, ties) if constraint.ties_tell && (1..=TOLD).contains(&ties.len()) => {
            html! { @for (at, tie) in ties.iter().enumerate() { @if at > 0 { "; " } (tied(tie, resource)) } }
        }
        _ => t!("rule-about", resources = parts::list(constraint.about.iter().map(|id| resource(id)))),
    }
}

/// Constraints, each with buttons that change and remove it.
pub(super) fn rows(visit: &Context<'_>, constraints: &[&Constraint]) -> Html {
    let buttons = |constraint: &Constraint| {
        html! {
            @if constraint.is_editable() { (parts::task(t!("edit"), "constraint", &constraint.id)) }
            (parts::command(t!("remove"), &format!("configure delete {}", quoting::crm(&constraint.id))))
        }
    };
    html! {
        ul.tree {
            @for constraint in constraints {
                li.choice {
                    div { (sentence(constraint)) "." br; code.note { (constraint.text) } }
                    @if visit.has_buttons() { div.buttons { (buttons(constraint)) } }
                }
            }
        }
    }
}
