//! One decision: why it was made, what it did, and what had changed since the one before.

use super::change::{configuration, foresight};
use super::history::decision;
use super::parts::{self, Mark, address};
use super::status::row;
use super::{Page, Site};
use crate::change;
use crate::exchange::Asked;
use crate::snapshot::Snapshot;
use cib_core::xml::{Document, Limits};
use harness_node::journal::{Kind, Severity};
use harness_shell::history::{History, Period, Transition, during, transitions, triggers};
use maud::{Markup, html};

/// How far around a moment its decision is looked for: milliseconds.
const AROUND: i64 = 10 * 60 * 1000;

/// `at`: when it was made, with the name of the coordinator; or `after`: the first that did something after that.
pub(super) fn page(site: &Site, asked: &Asked) -> Option<Page> {
    let time = |name: &str| asked.value(name)?.parse::<i64>().ok();
    let (at, after) = (time("at"), time("after"));
    let moment = at.or(after)?;
    let period = Period { from: Some(moment.saturating_sub(AROUND)), to: Some(moment.saturating_add(AROUND)) };
    let page = |title: String, content| Some(Page { title, menu: "/history", live: false, content });
    let history = match site.watch.source.history(period) {
        Ok(history) => history,
        Err(error) => {
            return page("Decision".to_owned(), html! { h1 { "Decision" } p role="alert" { (Mark::Bad.with(error)) } });
        }
    };
    let all = transitions(&history, period);
    let found = match at {
        Some(at) => all.iter().position(|one| one.start == at && Some(one.node.as_str()) == asked.value("node")),
        None => all.iter().position(|one| one.start >= moment && !one.is_empty()),
    };
    let Some(found) = found else {
        let around =
            address("/history", &[("from", &(moment - 60_000).to_string()), ("to", &(moment + 60_000).to_string())]);
        return page(
            "Decision".to_owned(),
            html! { h1 { "No decision is known of that moment" } p { a href=(around) { "What happened around it" } } },
        );
    };
    page(all[found].name(), content(&history, period, &all, found))
}

/// The state that a decision was made on.
fn state(history: &History, one: &Transition) -> Result<Snapshot, String> {
    let input = one.input.as_ref().ok_or("its input was not kept")?;
    let cib = Document::parse_with(&history.input(input)?, &Limits::file()).map_err(|error| error.to_string())?;
    Snapshot::of(cib, None, None)
}

fn content(history: &History, period: Period, all: &[Transition], at: usize) -> Markup {
    let one = &all[at];
    let before = all[..at].iter().rev().find(|other| other.input.is_some());
    let next = all[at + 1..].iter().find(|other| !other.is_empty());
    let previous = all[..at].iter().rev().find(|other| !other.is_empty());
    let snapshot = state(history, one);
    let entries = during(history, period, all, at);
    html! {
        h1 { "Decision of " (parts::time(one.start)) }
        p.note { (one.name()) ", by " (parts::node(&one.node)) }
        nav.period aria-label="Decisions" {
            @if let Some(previous) = previous { a.button href=(decision(previous)) { "The one before" } }
            @if let Some(next) = next { a.button href=(decision(next)) { "The next one" } }
        }
        section aria-labelledby="why" {
            h2 #why { "Why" }
            @if !one.causes.is_empty() { p { (one.causes.join(", ")) } }
            (parts::entries(triggers(history, all, at).into_iter()))
        }
        section aria-labelledby="plan" {
            h2 #plan { "What was decided" }
            @match &snapshot {
                Err(error) => p.note { (error) },
                Ok(snapshot) => @match change::foresee(&snapshot.state, &snapshot.cib) {
                    Ok(foreseen) => (foresight(&foreseen)),
                    Err(error) => p.note { (error) },
                }
            }
        }
        section aria-labelledby="happened" {
            h2 #happened { "What happened" }
            @if let Some([completed, skipped, incomplete]) = one.tally {
                p { (completed) " actions were done, " (skipped) " skipped, " (incomplete) " could not be done." }
            }
            (parts::entries(entries.into_iter().filter(|entry| entry.severity != Severity::Detail && entry.kind != Kind::Transition)))
        }
        @if let Ok(snapshot) = &snapshot {
            @if let Some(Ok(before)) = before.map(|before| state(history, before)) { (configuration(&before.cib, &snapshot.cib)) }
            details {
                summary { "The resources as they were when it was made, with the reasons" }
                section { ul.tree { @for resource in &snapshot.state.resources { (row(resource)) } } }
            }
        }
    }
}
