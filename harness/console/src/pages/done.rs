//! Applied changes: their progress, their effect, and undo.

use super::change::{entry, forecast_section, not_made, subject, table};
use super::parts::{self, MONTH, Mark, section};
use super::{Context, Page};
use crate::forecast::moved;
use crate::snapshot::Snapshot;
use crate::texts::{self, t};
use crate::undo::{ApplyError, Description, UndoRecord};
use harness_node::journal::incident::find_incidents;
use harness_node::journal::{Entry, Kind};
use maud::{Html, html};
use std::time::{Duration, SystemTime};

/// How long after a change the cluster must be seen idle, because it takes a moment to react.
const REST: Duration = Duration::from_millis(1200);
/// How long the page keeps following the journals after the change is complete.
const LINGER: Duration = Duration::from_secs(60);
/// The maximum number of changes listed from the journals.
const LISTED: usize = 30;

/// `name`: the number of a change that was made here, or the version that any change has led to.
fn undo_button(visit: &Context<'_>, name: &str) -> Html {
    html! { @if visit.has_buttons() { a.button href=(parts::address("/change", &[("undo", name)])) { (t!("undo")) } } }
}

fn undo(visit: &Context<'_>, number: &str, record: &UndoRecord) -> Html {
    let is_possible = record.configurations.is_some() && record.sent.get().is_some_and(Result::is_ok);
    html! { @if is_possible { (undo_button(visit, number)) } }
}

/// Whether the cluster has been seen idle since it got a change.
fn rests(visit: &Context<'_>, snapshot: &Snapshot, record: &UndoRecord) -> bool {
    let (Some(Ok(sent)), Some(rest)) = (record.sent.get(), visit.view.rest) else { return false };
    let is_pending = |node: &String| snapshot.state.node(node).is_some_and(|node| node.unclean);
    visit.view.is_fresh() && rest.max(*sent).elapsed() > visit.view.age + REST && !record.fenced.iter().any(is_pending)
}

/// How a change goes, and what it did.
pub(super) fn page(visit: &Context<'_>, snapshot: &Snapshot) -> Option<Page> {
    let number = visit.word("number");
    let record = visit.site.records.find(number)?;
    if rests(visit, snapshot, &record) {
        record.end.get_or_init(|| (SystemTime::now(), snapshot.state.clone()));
    }
    let end = record.end.get();
    let moved = moved(&record.before, end.map_or(&snapshot.state, |(_, state)| state));
    let (mark, verdict) = match (record.sent.get(), end.and(record.foreseen.get())) {
        (Some(Err(error @ ApplyError::Unstored)), _) => (Mark::Bad, not_made(error)),
        (Some(Err(error)), _) => (Mark::Bad, t!("not-made", reason = not_made(error))),
        (_, None) => (Mark::Busy, t!("at-work-on-it")),
        (_, Some(foreseen)) if moved == foreseen.places => (Mark::Good, t!("done")),
        _ => (Mark::Care, t!("done-otherwise")),
    };
    let from = parts::milliseconds(record.begun);
    let journal = visit.journal(from);
    let mut incidents =
        parts::incidents_of(journal.between(from, end.map_or(i64::MAX, |(at, _)| parts::milliseconds(*at))), &[]);
    incidents.retain(|incident| incident.entry.kind != Kind::Configuration);
    let content = html! {
        div.verdict.(mark.class()) #verdict role="status" { h1 { (mark.with(verdict)) } }
        @if record.undoes { p { (t!("taken-back")) } }
        (subject(&record.what))
        (section("happened", html! {
            @if !moved.is_empty() {
                (table(&moved, t!("now")))
            } @else if incidents.is_empty() {
                p { (t!("nothing-moved")) }
            }
            (parts::incident_list(&incidents))
        }))
        @if let (Mark::Care, Some(foreseen)) = (mark, record.foreseen.get()) {
            (section("foreseen", forecast_section(foreseen)))
        }
        p.choices #choices { a.button href="/" { (t!("to-status")) } (undo(visit, number, &record)) }
    };
    // The journals may tell the end a moment later.
    let live = end.is_none_or(|(at, _)| at.elapsed().is_ok_and(|since| since < LINGER));
    Some(Page { title: t!("change"), menu: "/changes", live, content })
}

/// The latest changes: those made here with their `crm` commands, and all those in the journals.
pub(super) fn list(visit: &Context<'_>) -> Page {
    let (records, journal) = (visit.site.records.all(), visit.journal(visit.now() - MONTH));
    let entries = journal.between(0, i64::MAX).iter().map(AsRef::as_ref);
    let told = find_incidents(entries.filter(|entry: &&Entry| entry.change.is_some()));
    let content = html! {
        h1 { (t!("changes")) }
        section #command { (entry(visit, "")) }
        @if !records.is_empty() {
            (section("made-here", html! {
                ul.tree { @for (number, record) in records.iter().rev() { (made_here(visit, *number, record)) } }
            }))
        }
        (section("made-anywhere", html! {
            @if told.is_empty() { p { (t!(if journal.is_coming { "still-reading" } else { "none-yet" })) } }
            ul.tree {
                @for incident in told.iter().rev().take(LISTED) {
                    @let version = incident.entry.change.as_ref().map_or("", |change| &change.version);
                    li.choice #{ "version-" (version) "-" (incident.entry.time) } {
                        div { (parts::time(incident.entry.time)) " " (texts::with_links(&incident.sentence)) "." }
                        (undo_button(visit, version))
                    }
                }
            }
        }))
    };
    Page { title: t!("changes"), menu: "/changes", live: true, content }
}

fn made_here(visit: &Context<'_>, number: usize, record: &UndoRecord) -> Html {
    html! {
        li.choice #{ "deed-" (number) } {
            div {
                (parts::time(parts::milliseconds(record.begun))) " "
                @if let Some(who) = &record.who { (who) " " }
                @if record.undoes { (t!("taken-back")) " " }
                a href={ "/done?number=" (number) } {
                    @match &record.what {
                        Description::Commands(lines) => code { (lines.join("; ")) },
                        Description::Recorded(sentence) => (texts::without_links(sentence)),
                    }
                }
            }
            (undo(visit, &number.to_string(), record))
        }
    }
}
