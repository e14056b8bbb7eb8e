//! The constraints, as sentences.

use super::search::Search;
use super::{Page, Visit, parts};
use crate::change::quoted;
use crate::constraints::{Constraint, Kind};
use crate::snapshot::State;
use crate::texts::t;
use maud::{Markup, html};

pub(super) fn page(visit: &Visit<'_>, state: &State) -> Page {
    let search = Search::of(visit);
    let found: Vec<&Constraint> = state.constraints.iter().filter(|one| search.finds(&[&one.text])).collect();
    let (shown, way) = search.page(&found);
    let content = html! {
        h1 { (t!("constraints")) }
        div.buttons {
            @if visit.has_buttons() { (parts::task(t!("constraint-new"), "constraint", "")) }
            a.button href="/picture" { (t!("as-picture")) }
        }
        section {
            (search.form(None))
            @if state.constraints.is_empty() { p { (t!("no-constraints")) } }
            (rows(visit, shown))
            (way)
        }
    };
    Page { title: t!("constraints"), menu: "/constraints", live: true, content }
}

/// What a constraint says, without a full stop.
pub(super) fn sentence(constraint: &Constraint) -> Markup {
    let Some(relation) = &constraint.relation else {
        return t!("rule-about", resources = parts::list(constraint.about.iter().map(|id| parts::resource(id))));
    };
    let side = |name: Markup, role: &Option<String>| html! { (name) @if let Some(role) = role { " (" (role) ")" } };
    let other = if relation.verb.kind == Kind::Location { parts::node } else { parts::resource };
    let resource = side(parts::resource(&relation.resource), &relation.roles[0]);
    t!(
        &format!("verb.{}", relation.verb.name),
        resource = resource,
        other = side(other(&relation.other), &relation.roles[1])
    )
}

/// Constraints, each with buttons that change and remove it.
pub(super) fn rows(visit: &Visit<'_>, constraints: &[&Constraint]) -> Markup {
    let buttons = |constraint: &Constraint| {
        let is_editable = !constraint.is_leftover() && constraint.relation.as_ref().is_some_and(|it| it.is_whole);
        html! {
            @if is_editable { (parts::task(t!("edit"), "constraint", &constraint.id)) }
            (parts::command(t!("remove"), &format!("configure delete {}", quoted(&constraint.id))))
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
