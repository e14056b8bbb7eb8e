//! The status page: urgent problems first, then resources and nodes.

use super::parts::{self, DAY, Mark, SECOND, node_state, section};
use super::search::Search;
use super::{Context, Page, banner, constraints, playground};
use crate::constraints::INFINITE;
use crate::locked;
use crate::snapshot::{Failure, Form, Resource, Snapshot, State};
use crate::texts::{self, t};
use cib_core::quoting;
use harness_node::journal::sentence::Sentence;
use maud::{Html, html};
use std::time::Duration;

/// The maximum number of rows in each side list.
const BESIDE: usize = 10;
/// With more resources than these there is a search.
const FEW: usize = 3;

pub(super) fn page(visit: &Context<'_>, snapshot: &Snapshot) -> Page {
    let (state, search) = (&*snapshot.state, Search::of(visit));
    let found: Vec<&Resource> = state.resources.iter().filter(|resource| search.admits(resource)).collect();
    let (shown, way) = search.page(&found);
    let resources = html! {
        @if state.ids().nth(FEW).is_some() || search.narrows() { (search.form(Some(state))) }
        @if state.resources.is_empty() { p { (t!("no-resources")) " " a href="/set-up" { (t!("set-up-title")) } } }
        ul.tree #resource-list { @for resource in shown { (row(resource)) } }
        (way)
    };
    let left: Vec<_> = state.constraints.iter().filter(|constraint| constraint.is_leftover()).take(BESIDE).collect();
    let content = html! {
        (banner::banner(visit, snapshot))
        (playground::panel(visit))
        (buttons(visit))
        div.columns #columns {
            (section("resources", resources))
            div.beside {
                (nodes(state))
                (failures(visit, state))
                @if !left.is_empty() {
                    (section("leftovers", html! {
                        p.note { (t!("leftovers-about")) } (constraints::rows(visit, &left))
                    }))
                }
                (fencings(state))
                (complaints(state))
            }
            (parts::recent(visit, &[]))
        }
    };
    Page { title: t!("status"), menu: "/", live: true, content }
}

/// How long the result of a button press is shown.
const SHOWN: Duration = Duration::from_secs(20);

/// The message from the last button press, if any.
pub(super) fn said(visit: &Context<'_>) -> Html {
    let pressed = locked(&visit.site.pressed).clone().filter(|(_, at)| at.elapsed() < SHOWN);
    html! {
        p.said role="status" {
            @match pressed {
                Some((Ok(said), _)) if !said.is_empty() => (said),
                Some((Err(said), _)) => (Mark::Bad.with(said)),
                _ => {}
            }
        }
    }
}

/// The buttons of the program that has started the console.
fn buttons(visit: &Context<'_>) -> Html {
    html! {
        @if !visit.site.buttons.is_empty() && visit.may_change {
            section.buttons #buttons aria-label=(t!("try-it")) {
                (said(visit))
                @for (number, button) in visit.site.buttons.iter().enumerate() {
                    form method="post" action="/button" {
                        (visit.key())
                        input type="hidden" name="number" value=(number);
                        button title=(button.about) { (button.label) }
                    }
                }
            }
        }
    }
}

/// The status indicator of a resource.
pub(super) fn mark(resource: &Resource) -> Mark {
    match () {
        () if resource.failed => Mark::Bad,
        () if resource.blocked || !resource.managed || resource.orphaned => Mark::Care,
        () if resource.role.ends_with("ing") => Mark::Busy,
        () if resource.role == "Promoted" => Mark::Promoted,
        () if resource.all().iter().any(|part| part.needs_attention()) => Mark::Bad,
        () if resource.is_active() => Mark::Good,
        () => Mark::Off,
    }
}

/// The label for a resource's state.
pub(super) fn resource_state(resource: &Resource) -> Html {
    let active = resource.is_active();
    let role = match (resource.role.as_str(), active) {
        ("", true) => "active".to_owned(),
        ("", false) => "stopped".to_owned(),
        (role, _) => role.to_lowercase(),
    };
    let role = html! { (texts::find(&format!("role.{role}")).unwrap_or(&role)) };
    let more = [
        (resource.failed, "is-failed"),
        (resource.blocked, "is-blocked"),
        (resource.orphaned, "is-removed"),
        (!resource.managed, "is-unmanaged"),
        (resource.disabled && !active, "by-wish"),
    ];
    let words = more.into_iter().filter(|(is, _)| *is).map(|(_, key)| t!(key));
    mark(resource).with(parts::list(std::iter::once(role).chain(words)))
}

/// What a resource is made of: its agent, or a word.
pub(super) fn form(resource: &Resource) -> Html {
    match resource.form {
        Form::Primitive => html! { (resource.agent) },
        Form::Group => t!("form-group"),
        Form::Clone => t!("form-clone"),
        Form::Bundle => t!("form-bundle"),
        Form::Replica => t!("form-replica"),
    }
}

/// The failures that count, as sentences. From a million on a count keeps the resource away for good.
pub(super) fn fail_counts(resource: &Resource) -> Html {
    let count = |count: &str| count.parse::<i64>().ok().filter(|count| *count < INFINITE);
    let for_good: Vec<_> =
        resource.fail_counts.iter().filter(|(_, it)| count(it).is_none()).map(|(node, _)| node).collect();
    html! {
        @if !resource.fail_counts.is_empty() {
            p.note {
                @for (node, times) in &resource.fail_counts {
                    @if let Some(times) = count(times) {
                        (t!("has-failed", count = times, node = parts::node(node))) " "
                    }
                }
                @if !for_good.is_empty() { (t!("has-failed-for-good", node = parts::nodes(for_good))) }
            }
        }
    }
}

pub(super) fn row(resource: &Resource) -> Html {
    line(resource, true)
}

/// `first`: no other instance of it stands above, so that links lead here.
fn line(resource: &Resource, first: bool) -> Html {
    let is_replica = resource.form == Form::Replica;
    let is_first =
        |at: usize| first && resource.children[..at].iter().all(|other| other.id != resource.children[at].id);
    html! {
        li {
            div.row id=[(first && !is_replica).then(|| format!("resource-{}", resource.id))] {
                span.name {
                    @if is_replica {
                        (resource.id)
                    } @else {
                        (parts::resource(&resource.id))
                    } " " small {
                        (form(resource))
                    }
                }
                (resource_state(resource))
                span.place { (parts::nodes(&resource.nodes)) }
            }
            @if first { (fail_counts(resource)) }
            @if let Some(reason) = resource.reason.as_ref().filter(|reason| !reason.is_empty()) {
                details { summary { (t!("why")) } (parts::reasons(reason)) }
            }
            @if !resource.children.is_empty() {
                ul { @for (at, child) in resource.children.iter().enumerate() { (line(child, is_first(at))) } }
            }
        }
    }
}

fn nodes(state: &State) -> Html {
    let content = html! {
        ul.tree {
            @for node in &state.nodes {
                li { div.row {
                    span.name { (parts::node(&node.name)) @if node.kind != "member" { " " small { (node.kind) } } }
                    (node_state(node))
                    @if state.coordinator.as_ref() == Some(&node.name) { span.place { (t!("the-coordinator")) } }
                } }
            }
        }
    };
    section("nodes", content)
}

/// The scheduler's warnings about the configuration.
fn complaints(state: &State) -> Html {
    let content = html! {
        ul.tree {
            @for text in state.complaints.iter().take(BESIDE) {
                li {
                    (Mark::Care.with(""))
                    @match Sentence::complaint(text) {
                        Some(sentence) => { (texts::with_links(&sentence)) "." }
                        None => span lang="en" { (text) },
                    }
                }
            }
        }
    };
    html! { @if !state.complaints.is_empty() { (section("complaints", content)) } }
}

/// Who was fenced.
fn fencings(state: &State) -> Html {
    let content = html! {
        ul.tree {
            @for event in state.fencings.iter().take(BESIDE) {
                @let (mark, key) = match event.status.as_str() {
                    "success" => (Mark::Care, "was-fenced"),
                    "pending" => (Mark::Busy, "being-fenced"),
                    _ => (Mark::Bad, "node-not-fenced"),
                };
                li {
                    (mark.with(""))
                    (texts::with_links(&Sentence::new(key).on(&event.target)))
                    @if let Some(at) = event.time { " (" (parts::time(at)) ")" }
                }
            }
        }
    };
    html! { @if !state.fencings.is_empty() { (section("fencing", content)) } }
}

/// Failures that are not cleaned up, each with what came of it where the journal knows that.
fn failures(visit: &Context<'_>, state: &State) -> Html {
    let mut failures: Vec<&Failure> = state.failures.iter().collect();
    failures.sort_by_key(|failure| std::cmp::Reverse(failure.time));
    failures.truncate(BESIDE);
    if failures.is_empty() {
        return Html::default();
    }
    let journal = visit.journal(visit.now() - DAY);
    let names: Vec<&str> = failures.iter().map(|failure| failure.resource.as_str()).collect();
    let incidents = parts::incidents_of(journal.between(visit.now() - DAY, i64::MAX), &names);
    let told = |failure: &Failure| {
        let own = incidents.iter().rev().find(|incident| {
            let entry = incident.entry;
            let is_late_enough = entry.time >= failure.time.unwrap_or_default() - SECOND;
            entry.is_fault()
                && is_late_enough
                && entry.resource.as_ref() == Some(&failure.resource)
                && entry.target.as_ref() == Some(&failure.node)
        });
        let sentence = own.map_or_else(|| banner::failure(failure), |incident| incident.sentence.clone());
        html! {
            p { (Mark::Bad.with("")) (texts::with_links(&sentence)) "." }
            (parts::output(own.and_then(|incident| incident.transcript)))
        }
    };
    let content = html! {
        ul.tree {
            @for failure in &failures {
                li {
                    (told(failure))
                    div.buttons {
                        @if visit.has_buttons() {
                            (parts::command(
                                t!("clean-up"),
                                &format!("resource cleanup {} {}", quoting::crm(&failure.resource), quoting::crm(&failure.node))
                            ))
                        }
                        @if let Some(at) = failure.time {
                            a href={ "/transition?after=" (at) } { (t!("what-was-done")) }
                        }
                    }
                }
            }
        }
        @if state.failures.len() > BESIDE { p.note { (t!("and-more", count = state.failures.len() - BESIDE)) } }
    };
    section("failures", content)
}
