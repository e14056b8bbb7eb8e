//! Changes that were made: how each goes, what it did, and the way back.

use super::change::{entry, foresight, not_made, subject, table};
use super::parts::{self, MONTH, Mark, section};
use super::{Page, Visit};
use crate::deeds::{Deed, What};
use crate::foresight::moved;
use crate::snapshot::Snapshot;
use crate::texts::{self, t};
use harness_node::journal::story::stories;
use harness_node::journal::{Entry, Kind};
use maud::{Markup, html};
use std::time::{Duration, SystemTime};

/// The cluster needs a moment to notice a change: it is at rest once it has been seen so for so long after it.
const REST: Duration = Duration::from_millis(1200);
/// For so long after the end the page still follows the journals.
const LINGER: Duration = Duration::from_secs(60);
/// So many changes by everybody are listed.
const LISTED: usize = 30;

/// `name`: the number of a change that was made here, or the version that any change has led to.
fn undo_button(visit: &Visit<'_>, name: &str) -> Markup {
    html! { @if visit.has_buttons() { a.button href=(parts::address("/change", &[("undo", name)])) { (t!("undo")) } } }
}

fn undo(visit: &Visit<'_>, number: &str, deed: &Deed) -> Markup {
    let is_possible = deed.configurations.is_some() && deed.sent.get().is_some_and(Result::is_ok);
    html! { @if is_possible { (undo_button(visit, number)) } }
}

/// Whether the cluster has been seen at rest since it got a change.
fn rests(visit: &Visit<'_>, snapshot: &Snapshot, deed: &Deed) -> bool {
    let (Some(Ok(sent)), Some(rest)) = (deed.sent.get(), visit.view.rest) else { return false };
    let is_pending = |node: &String| snapshot.state.node(node).is_some_and(|node| node.unclean);
    visit.view.is_young() && rest.max(*sent).elapsed() > visit.view.age + REST && !deed.fenced.iter().any(is_pending)
}

/// How a change goes, and what it did.
pub(super) fn page(visit: &Visit<'_>, snapshot: &Snapshot) -> Option<Page> {
    let number = visit.word("number");
    let deed = visit.site.deeds.find(number)?;
    if rests(visit, snapshot, &deed) {
        deed.end.get_or_init(|| (SystemTime::now(), snapshot.state.clone()));
    }
    let end = deed.end.get();
    let moved = moved(&deed.before, end.map_or(&snapshot.state, |(_, state)| state));
    let (mark, verdict) = match (deed.sent.get(), end.and(deed.foreseen.get())) {
        (Some(Err(error)), _) => (Mark::Bad, t!("not-made", reason = not_made(error))),
        (_, None) => (Mark::Busy, t!("at-work-on-it")),
        (_, Some(foreseen)) if moved == foreseen.places => (Mark::Good, t!("done")),
        _ => (Mark::Care, t!("done-otherwise")),
    };
    let from = parts::milliseconds(deed.begun);
    let journal = visit.journal(from);
    let mut stories =
        parts::stories_of(journal.between(from, end.map_or(i64::MAX, |(at, _)| parts::milliseconds(*at))), &[]);
    stories.retain(|story| story.entry.kind != Kind::Configuration);
    let content = html! {
        div.verdict.(mark.class()) #verdict role="status" { h1 { (mark.with(verdict)) } }
        @if deed.undoes { p { (t!("taken-back")) } }
        (subject(&deed.what))
        (section("happened", html! {
            @if !moved.is_empty() { (table(&moved, t!("now"))) } @else if stories.is_empty() { p { (t!("nothing-moved")) } }
            (parts::story_list(&stories))
        }))
        @if let (Mark::Care, Some(foreseen)) = (mark, deed.foreseen.get()) { (section("foreseen", foresight(foreseen))) }
        p.choices #choices { a.button href="/" { (t!("to-status")) } (undo(visit, number, &deed)) }
    };
    // The journals may tell the end a moment later.
    let live = end.is_none_or(|(at, _)| at.elapsed().is_ok_and(|since| since < LINGER));
    Some(Page { title: t!("change"), menu: "/changes", live, content })
}

/// The last changes: those made here with their commands, for whoever wants to learn the shell, and those of everybody.
pub(super) fn list(visit: &Visit<'_>) -> Page {
    let (deeds, journal) = (visit.site.deeds.all(), visit.journal(visit.now() - MONTH));
    let entries = journal.between(0, i64::MAX).iter().map(AsRef::as_ref);
    let told = stories(entries.filter(|entry: &&Entry| entry.change.is_some()));
    let content = html! {
        h1 { (t!("changes")) }
        section #command { (entry(visit, "")) }
        @if !deeds.is_empty() {
            (section("made-here", html! { ul.tree { @for (number, deed) in deeds.iter().rev() { (made_here(visit, *number, deed)) } } }))
        }
        (section("made-anywhere", html! {
            @if told.is_empty() { p { (t!(if journal.is_coming { "still-reading" } else { "none-yet" })) } }
            ul.tree {
                @for story in told.iter().rev().take(LISTED) {
                    @let version = story.entry.change.as_ref().map_or("", |change| &change.version);
                    li.choice #{ "version-" (version) "-" (story.entry.time) } {
                        div { (parts::time(story.entry.time)) " " (texts::with_links(&story.sentence)) "." }
                        (undo_button(visit, version))
                    }
                }
            }
        }))
    };
    Page { title: t!("changes"), menu: "/changes", live: true, content }
}

fn made_here(visit: &Visit<'_>, number: usize, deed: &Deed) -> Markup {
    html! {
        li.choice #{ "deed-" (number) } {
            div {
                (parts::time(parts::milliseconds(deed.begun))) " "
                @if let Some(who) = &deed.who { (who) " " }
                @if deed.undoes { (t!("taken-back")) " " }
                a href={ "/done?number=" (number) } {
                    @match &deed.what {
                        What::Commands(lines) => code { "crm " (lines.join("; ")) },
                        What::Recorded(sentence) => (texts::without_links(sentence)),
                    }
                }
            }
            (undo(visit, &number.to_string(), deed))
        }
    }
}
