//! One decision: why it was made, what it did, and what had changed since the one before.

use super::change::{configuration, forecast_section};
use super::history::{LATEST, decision};
use super::parts::{self, MINUTE, Mark, section};
use super::status::row;
use super::{Context, Page};
use crate::forecast::predict;
use crate::snapshot::Snapshot;
use crate::texts::t;
use cib_core::xml::{Document, Limits};
use harness_client::history::{History, Period, Transition, during, reasons, transitions, triggers};
use harness_node::journal::incident::find_incidents;
use maud::{Html, html};

/// How far around a moment its decision is looked for.
const AROUND: i64 = 10 * MINUTE;
/// The maximum number of resources shown.
const SHOWN: usize = 100;

/// `at`: when it was made, with the name of the coordinator; or `after`: the first that did something after that.
pub(super) fn page(visit: &Context<'_>) -> Option<Page> {
    let time = |name: &str| visit.word(name).parse::<i64>().ok().filter(|time| (0..LATEST).contains(time));
    let (at, after) = (time("at"), time("after"));
    let moment = at.or(after)?;
    let period = Period { from: Some(moment - AROUND), to: Some(moment + AROUND) };
    let page = |content| Some(Page { title: t!("decision"), menu: "/history", live: false, content });
    let history = match visit.site.watch.source.history(period) {
        Ok(history) => history,
        Err(error) => {
            return page(
                html! { h1 { (t!("decision")) } p role="alert" lang="en" { (Mark::Bad.with(error.to_string())) } },
            );
        }
    };
    let all = transitions(&history, period);
    let found = match at {
        Some(at) => all.iter().position(|one| one.start == at && one.node == visit.word("node")),
        None => all.iter().position(|one| one.start >= moment && !one.is_empty()),
    };
    page(match found {
        Some(found) => content(&history, period, &all, found),
        None => html! { h1 { (t!("no-decision")) } p { a href=(parts::moment_address(moment)) { (t!("around-it")) } } },
    })
}

/// The state that a decision was made on.
fn state(history: &History, one: &Transition) -> Result<Snapshot, Html> {
    let input = one.input.as_ref().ok_or_else(|| t!("input-not-kept"))?;
    let snapshot = || Snapshot::of(Document::parse_with(&history.input(input)?, &Limits::file())?, None, None);
    snapshot().map_err(|error| html! { span lang="en" { (error.to_string()) } })
}

fn content(history: &History, period: Period, all: &[Transition], at: usize) -> Html {
    let one = &all[at];
    let before = all[..at].iter().rev().find(|other| other.input.is_some());
    let next = all[at + 1..].iter().find(|other| !other.is_empty());
    let previous = all[..at].iter().rev().find(|other| !other.is_empty());
    let snapshot = state(history, one);
    let entries = during(history, period, all, at);
    let (causes, effects) = (find_incidents(triggers(history, all, at)), find_incidents(entries.iter().copied()));
    html! {
        h1 { (t!("decision-of", time = parts::time(one.start))) }
        p.note { (t!("decided-by", node = parts::node(&one.node), name = one.name())) }
        nav.period aria-label=(t!("decisions")) {
            @if let Some(it) = previous { a.button href=(decision(&it.node, it.start)) { (t!("previous")) } }
            @if let Some(it) = next { a.button href=(decision(&it.node, it.start)) { (t!("next")) } }
        }
        (section("why", if causes.is_empty() {
            html! { p { (t!("no-cause")) } }
        } else {
            parts::incident_list(&causes)
        }))
        (section("decided", html! {
            @match &snapshot {
                Err(error) => p.note { (error) },
                Ok(snapshot) => @match predict(&snapshot.state, &snapshot.cib) {
                    Ok(foreseen) => (forecast_section(&foreseen)),
                    Err(error) => p.note lang="en" { (error.to_string()) },
                }
            }
        }))
        (section("happened", html! {
            (parts::incident_list(&effects))
            @match one.tally {
                Some([_, 0, 0]) => p { (t!("carried-out")) },
                Some(_) => p { (t!("overtaken")) },
                None => {}
            }
            details {
                summary { (t!("engine-words")) }
                p lang="en" { (reasons(history, all, at)) } (parts::entries(entries.iter().copied()))
            }
        }))
        @if let Ok(snapshot) = &snapshot {
            @if let Some(Ok(before)) = before.map(|before| state(history, before)) {
                (configuration(&before.cib, &snapshot.cib))
            }
            details {
                summary { (t!("as-they-were")) }
                section { ul.tree { @for resource in snapshot.state.resources.iter().take(SHOWN) { (row(resource)) } } }
            }
        }
    }
}
