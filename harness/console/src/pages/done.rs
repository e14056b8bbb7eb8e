//! Changes that were made: how each goes, what it did, and the way back.

use super::change::{entry, foresight, not_made, table};
use super::parts::{self, DAY, Mark, section};
use super::{Page, Visit};
use crate::change;
use crate::deeds::Deed;
use crate::snapshot::Snapshot;
use crate::texts::t;
use harness_node::journal::Kind;
use maud::{Markup, html};
use std::time::{Duration, SystemTime};

/// The cluster needs a moment to notice a change: it is at rest once it has been seen so for so long after it.
const REST: Duration = Duration::from_millis(1200);
/// For so long after the end the page still follows the journals.
const LINGER: Duration = Duration::from_secs(60);
/// So many changes by everybody are listed.
const LISTED: usize = 20;

fn undo(visit: &Visit<'_>, number: &str, deed: &Deed) -> Markup {
    let is_possible =
        visit.has_buttons() && deed.configurations.is_some() && deed.sent.get().is_some_and(Result::is_ok);
    html! { @if is_possible { a.button href=(parts::address("/change", &[("undo", number)])) { (t!("undo")) } } }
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
    let moved = change::moved(&deed.before, end.map_or(&snapshot.state, |(_, state)| state));
    let (mark, verdict) = match (deed.sent.get(), end) {
        (Some(Err(error)), _) => (Mark::Bad, t!("not-made", reason = not_made(error))),
        (_, None) => (Mark::Busy, t!("at-work-on-it")),
        _ if moved == deed.foreseen.places => (Mark::Good, t!("done")),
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
        (parts::commands(&deed.lines))
        (section("happened", html! {
            @if !moved.is_empty() { (table(&moved, t!("now"))) } @else if stories.is_empty() { p { (t!("nothing-moved")) } }
            (parts::told(&stories))
        }))
        @if mark == Mark::Care { (section("foreseen", foresight(&deed.foreseen))) }
        p.choices #choices { a.button href="/" { (t!("to-status")) } (undo(visit, number, &deed)) }
    };
    // The journals may tell the end a moment later.
    let live = end.is_none_or(|(at, _)| at.elapsed().is_ok_and(|since| since < LINGER));
    Some(Page { title: t!("change"), menu: "/changes", live, content })
}

/// The changes that were made here, the last one first: who wants to learn the shell finds its commands.
pub(super) fn list(visit: &Visit<'_>) -> Page {
    let deeds = visit.site.deeds.all();
    let journal = visit.journal(visit.now() - DAY);
    let is_change = |entry: &&harness_node::journal::Entry| entry.kind == Kind::Configuration;
    let changes = journal.between(visit.now() - DAY, i64::MAX).iter().map(AsRef::as_ref).filter(is_change);
    let stories = harness_node::journal::story::stories(changes);
    let content = html! {
        h1 { (t!("changes")) }
        (section("made-here", html! {
            @if deeds.is_empty() { p { (t!("none-yet")) } }
            ul.tree {
                @for (number, deed) in deeds.iter().rev() {
                    li.choice {
                        div {
                            (parts::time(parts::milliseconds(deed.begun))) " " @if let Some(who) = &deed.who { (who) " " }
                            @if deed.undoes { (t!("taken-back")) " " }
                            a href={ "/done?number=" (number) } { code { "crm " (deed.lines.join("; ")) } }
                        }
                        (undo(visit, &number.to_string(), deed))
                    }
                }
            }
        }))
        @if !stories.is_empty() { (section("made-anywhere", parts::told(stories.iter().rev().take(LISTED)))) }
        section { (entry(visit, "")) }
    };
    Page { title: t!("changes"), menu: "/changes", live: false, content }
}
