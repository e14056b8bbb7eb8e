//! The banner of the status page: the cluster's health, the causes, and what to do.

use super::parts::{self, Mark};
use super::{Context, constraints};
use crate::snapshot::{Failure, Form, Resource, Snapshot, State};
use crate::texts::{self, t};
use cib_core::quoting;
use harness_node::journal::sentence::Sentence;
use maud::{Html, html};
use policy_core::display::report::{Explanation, Outcome};
use policy_core::scheduler::model::Cause;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum numbers of unhealthy resources in the banner, and of reasons for each.
const EXPLAINED: usize = 5;
const REASONS: usize = 3;

/// The banner. It stays the same element, so that screen readers announce what changes in it.
pub(super) fn banner(visit: &Context<'_>, snapshot: &Snapshot) -> Html {
    let (state, fresh) = (&*snapshot.state, visit.view.is_fresh());
    let all: Vec<&Resource> = state.resources.iter().flat_map(Resource::all).collect();
    let mut known = BTreeSet::new();
    let is_new_issue =
        |one: &&Resource| one.form == Form::Primitive && one.needs_attention() && known.insert(one.id.clone());
    let unhealthy: Vec<&Resource> = all.iter().copied().filter(is_new_issue).collect();
    let named = |is: fn(&crate::snapshot::Node) -> bool| -> Vec<&str> {
        state.nodes.iter().filter(|node| is(node)).map(|node| node.name.as_str()).collect()
    };
    let (lost, full, away) = (named(|it| it.unclean), named(|it| it.disk_failure().is_some()), named(|it| !it.online));
    let unfenceable: Vec<&str> = snapshot.risks.unfenceable.iter().map(|it| it.node.as_str()).collect();
    let running =
        t!("running", count = all.iter().filter(|one| one.form == Form::Primitive && one.is_active()).count());
    let of = |key: &str, nodes: &[&str]| t!(key, count = nodes.len(), nodes = nodes.join(", "));
    let (mark, sentence, advice) = match () {
        () if !fresh => (Mark::Off, t!("not-known"), None),
        () if !state.quorate => (Mark::Bad, t!("without-quorum"), Some("advice-quorum")),
        () if !lost.is_empty() => (Mark::Bad, of("to-be-fenced", &lost), Some("advice-lost")),
        () if !full.is_empty() => (Mark::Bad, of("cannot-store", &full), None),
        () if snapshot.view.as_ref().is_some_and(|view| !view.idle) => (Mark::Busy, t!("at-work"), None),
        () if unhealthy.len() == 1 => (Mark::Bad, t!("needs-attention", resource = unhealthy[0].id), None),
        () if !unhealthy.is_empty() => (Mark::Bad, t!("need-attention", count = unhealthy.len()), None),
        () if cib_core::rules::is_true(state.options.get("maintenance-mode").map(String::as_str)) => {
            (Mark::Care, t!("maintenance-mode"), None)
        }
        () if !away.is_empty() => {
            (Mark::Care, html! { (of("are-offline", &away)) " " (running) "." }, Some("advice-offline"))
        }
        () if !unfenceable.is_empty() => (Mark::Care, of("unfenceable", &unfenceable), None),
        () if !all.iter().any(|one| one.is_active()) => (Mark::Off, t!("nothing-runs"), None),
        () => (Mark::Good, t!("all-is-well", running = running), None),
    };
    html! {
        div.verdict.(mark.class()) #verdict role="status" {
            h1 { (mark.with(sentence)) }
            @if let Some(advice) = advice { p { (t!(advice)) } }
            @for chosen in &snapshot.risks.choices { p { (texts::choice(chosen)) } }
            @for fault in &snapshot.risks.faults { p { (texts::untranslated(fault.with_effect())) "." } }
            @for node in &snapshot.risks.unfenceable { p { (texts::untranslated(node)) "." } }
            @for node in &state.nodes {
                @if let Some(why) = node.disk_failure() {
                    p { (parts::node(&node.name)) ": " span lang="en" { (why) } }
                }
            }
            @for reason in state.nodes.iter().flat_map(|node| node.exclusions()).collect::<BTreeSet<_>>() {
                p lang="en" { (reason) }
            }
            // Without quorum everything is stopped, for one reason.
            @if state.quorate {
                @for resource in unhealthy.iter().take(EXPLAINED) { (issue(visit, state, resource)) }
                @if unhealthy.len() > EXPLAINED {
                    p { a href="/?state=trouble" { (t!("all-troubled", count = unhealthy.len())) } }
                }
            }
        }
    }
}

/// A failed operation, as a sentence.
pub(super) fn failure(failure: &Failure) -> Sentence {
    Sentence::failure(
        &failure.resource,
        &failure.task,
        &failure.node,
        failure.time.unwrap_or_default(),
        &failure.result,
    )
}

/// What is wrong with a resource, and what to do.
fn issue(visit: &Context<'_>, state: &State, resource: &Resource) -> Html {
    let id = resource.configured_id();
    let last =
        state.failures.iter().filter(|failure| failure.resource == resource.id).max_by_key(|failure| failure.time);
    let clean_up = parts::command(t!("clean-up"), &format!("resource cleanup {}", quoting::crm(id)));
    let (what, advice, button) = match last {
        Some(last) => {
            let advice = if resource.blocked { "advice-blocked" } else { "advice-failed" };
            (html! { (texts::with_links(&failure(last))) "." }, advice, Some(clean_up))
        }
        None if resource.orphaned => (t!("orphan", resource = id), "advice-orphan", None),
        None => {
            let why = resource.reason.iter().flatten().next();
            let has = |is: &dyn Fn(&Cause) -> bool| why.is_some_and(|why| why.causes().any(is));
            let moved = state.constraints.iter().find(|c| c.is_leftover() && has(&|it| it.constraint() == Some(&c.id)));
            let clear = |id: &String| parts::command(t!("remove"), &format!("resource clear {}", quoting::crm(id)));
            let depends = has(&|it| matches!(it, Cause::Colocation { .. } | Cause::ImplicitColocation { .. }));
            let advice = match () {
                () if moved.is_some() => "advice-moved",
                () if has(&|it| *it == Cause::NoFenceDevice) => "advice-device",
                () if depends || why.is_some_and(|why| matches!(why.outcome, Outcome::Waits { .. })) => "advice-needs",
                () if has(&|it| matches!(it, Cause::Location { .. } | Cause::NotOptedIn)) => "advice-constraint",
                () => "advice-nodes",
            };
            (blockers(state, id, why), advice, moved.and_then(|moved| moved.about.first()).map(clear))
        }
    };
    html! {
        div.trouble {
            p { (what) }
            p.advice { (t!(advice)) " " @if let Some(button) = button.filter(|_| visit.has_buttons()) { (button) } }
        }
    }
}

/// Why a resource is stopped: the scheduler's first sentence, and its reasons with the nodes for which each holds.
fn blockers(state: &State, id: &str, why: Option<&Explanation>) -> Html {
    let is_stopped = t!("is-stopped", resource = parts::resource(id));
    let Some(why) = why else { return is_stopped };
    let mut reasons: BTreeMap<String, (&Cause, Vec<&str>)> = BTreeMap::new();
    for (node, cause) in &why.rejected {
        reasons.entry(cause.to_string()).or_insert((cause, Vec::new())).1.push(node);
    }
    let written = |cause: &Cause| {
        let named = cause.parts().first().and_then(|first| first.constraint());
        let constraint = state.constraints.iter().find(|one| Some(one.id.as_str()) == named && one.relation.is_some());
        constraint.map_or_else(|| texts::reason(cause), constraints::sentence)
    };
    html! {
        @if why.outcome == Outcome::Stopped && why.resource == id { (is_stopped) } @else { (texts::outcome(why)) }
        @for line in texts::details(why) { " " (line) }
        @for (cause, nodes) in reasons.values().take(REASONS) {
            @let key = if nodes.len() == state.nodes.len() { "not-anywhere" } else { "not-on" };
            " " (t!(key, nodes = parts::nodes(nodes), reason = written(cause)))
        }
    }
}
