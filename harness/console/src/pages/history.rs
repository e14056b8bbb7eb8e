//! What happened: a picture in time, events, and decisions.

use super::parts::{self, DAY, HOUR, MINUTE, MONTH, Mark, SECOND, address, section};
use super::{Page, Visit, lanes};
use crate::exchange::Asked;
use crate::journal::Excerpt;
use crate::snapshot::{Snapshot, State};
use crate::texts::{self, t};
use harness_client::history::{InvalidTime, Period, parse_time};
use harness_node::journal::story::Story;
use harness_node::journal::{Entry, Kind, Step};
use maud::{Markup, html};
use std::sync::Arc;

/// What people look at most.
const USUAL: i64 = HOUR;
/// No time is later than the year 10000.
pub(super) const LATEST: i64 = 253_402_300_800_000;
/// So many events and decisions stand on a page, the last ones.
const EVENTS: usize = 200;
const DECISIONS: usize = 30;
const SPANS: [(i64, &str); 6] =
    [(10 * MINUTE, "10 min"), (HOUR, "1 h"), (6 * HOUR, "6 h"), (DAY, "1 d"), (7 * DAY, "7 d"), (MONTH, "30 d")];

/// What is looked at.
pub(super) struct Look {
    pub(super) from: i64,
    pub(super) to: i64,
    /// The end is now, and goes on.
    open: bool,
    /// Somebody wants to see exactly this stretch.
    chosen: bool,
    /// Only what is about this resource or node.
    pub(super) about: String,
    detailed: bool,
}

impl Look {
    /// `end`: how far the history goes; `begin`: where it begins, if it is over.
    fn read(asked: &Asked, begin: Option<i64>, end: i64) -> Result<Look, InvalidTime> {
        let now = jiff::Zoned::now();
        let time = |name: &str| match asked.value(name).filter(|text| !text.trim().is_empty()) {
            // Links have milliseconds.
            Some(text) => {
                text.parse::<i64>().or_else(|_| parse_time(text, &now)).map(|time| Some(time.clamp(0, LATEST)))
            }
            None => Ok(None),
        };
        let (from, to, span) = (time("from")?, time("to")?, time("span")?);
        let open = to.is_none();
        let to = to.unwrap_or(end).max(1);
        let chosen = from.is_some() || span.is_some() || begin.is_some();
        let from = from.or(span.map(|span| to - span)).or(begin).unwrap_or(to - USUAL).min(to - 1);
        let about = asked.value("about").unwrap_or_default().trim().to_owned();
        Ok(Look { from, to, open, chosen, about, detailed: asked.value("detailed").is_some() })
    }

    /// The address of another stretch of time.
    pub(super) fn at(&self, from: i64, to: i64) -> String {
        let (from, to) = (from.to_string(), to.to_string());
        let mut words = vec![("from", from.as_str()), ("to", to.as_str())];
        words.extend((!self.about.is_empty()).then_some(("about", self.about.as_str())));
        words.extend(self.detailed.then_some(("detailed", "yes")));
        address("/history", &words)
    }

    /// The node or the resources that it is about; none for everything.
    pub(super) fn names<'a>(&'a self, state: &'a State) -> Vec<&'a str> {
        let inside = state.resource(&self.about).into_iter().flat_map(|resource| resource.all());
        let own = Some(self.about.as_str()).filter(|about| !about.is_empty());
        own.into_iter().chain(inside.map(|part| part.configured_id())).collect()
    }
}

pub(super) fn page(visit: &Visit<'_>, snapshot: &Snapshot) -> Page {
    let (source, state) = (&*visit.site.watch.source, &*snapshot.state);
    let page = |live, content| Page {
        title: t!("history"),
        menu: "/history",
        live,
        content: html! { h1 { (t!("history")) } (content) },
    };
    let mut look = match Look::read(visit.asked, source.past().map(|(begin, _)| begin), visit.now()) {
        Ok(look) => look,
        Err(error) => return page(false, html! { p role="alert" lang="en" { (Mark::Bad.with(error.to_string())) } }),
    };
    // What is still running at the beginning has begun before it.
    let journal = visit.journal(look.from - DAY);
    let entries = journal.between(look.from, look.to);
    // The picture of a young cluster begins with it.
    if let Some(first) = entries.first().filter(|_| !look.chosen && journal.between(0, look.from).is_empty()) {
        look.from = (first.time - (look.to - first.time) / 50).clamp(look.from, look.to - 1);
    }
    let stories = parts::stories_of(entries, &look.names(state));
    let content = html! {
        (controls(&look, state))
        div #gaps { (gaps(&journal)) }
        (lanes::pictures(&look, snapshot, lanes::known(visit, state, &journal, look.from)))
        (section("events", if look.detailed { details(visit, &look, state) } else { events(&look, &stories) }))
        (decisions(entries, &stories, !look.about.is_empty()))
    };
    page(journal.is_coming || (look.open && source.past().is_none() && !look.detailed), content)
}

/// What is not known.
pub(super) fn gaps(journal: &Excerpt) -> Markup {
    html! {
        @if journal.is_coming { p.note { (Mark::Busy.with(t!("still-reading"))) } }
        @if let Some(cut) = journal.cut { p.note { (Mark::Care.with(t!("journal-cut", time = parts::time(cut)))) } }
        @for missing in &journal.missing { p.note lang="en" { (Mark::Care.with(missing)) } }
    }
}

/// So many names are proposed in the field that chooses a resource or node.
const PROPOSED: usize = 600;

fn controls(look: &Look, state: &State) -> Markup {
    let (width, middle) = (look.to - look.from, i64::midpoint(look.from, look.to));
    let names = state.nodes.iter().map(|node| node.name.as_str()).chain(state.ids()).take(PROPOSED);
    html! {
        nav.period aria-label=(t!("period")) {
            @for (span, label) in SPANS {
                a.button href=(address("/history", &[("span", &span.to_string()), ("about", &look.about)]))
                    aria-current=[(look.open && width == span).then_some("true")] { (label) }
            }
            span.steps {
                a.button href=(look.at(look.from - width / 2, look.to - width / 2)) { (t!("earlier")) }
                a.button href=(look.at(look.from + width / 2, look.to + width / 2)) { (t!("later")) }
                a.button href=(look.at(middle - width / 4, middle + width / 4)) { (t!("closer")) }
                a.button href=(look.at(middle - width, middle + width)) { (t!("wider")) }
            }
        }
        form.filter method="get" action="/history" {
            label { (t!("from")) " " input #from name="from" placeholder="02:13, 2 hours ago" size="18"; }
            label { (t!("to")) " " input #to name="to" placeholder="now" size="10"; }
            label { (t!("about")) " " input #about name="about" value=(look.about) list="names" placeholder=(t!("everything")) size="14"; }
            datalist #names { @for name in names { option value=(name) {} } }
            label { input type="checkbox" name="detailed" value="yes" checked[look.detailed]; " " (t!("engine-words")) }
            button { (t!("show")) }
        }
    }
}

fn earlier(look: &Look, time: Option<i64>) -> Markup {
    html! { @if let Some(time) = time { p { a href=(look.at(look.from, time)) { (t!("earlier-events")) } } } }
}

fn events(look: &Look, stories: &[Story<'_>]) -> Markup {
    html! {
        @if stories.is_empty() { p { (t!("nothing")) } }
        (parts::story_list(stories.iter().rev().take(EVENTS)))
        (earlier(look, stories.iter().rev().nth(EVENTS).map(|story| story.entry.time)))
    }
}

/// All entries, which only the nodes have.
fn details(visit: &Visit<'_>, look: &Look, state: &State) -> Markup {
    let period = Period { from: Some(look.from), to: Some(look.to + 1) };
    let history = match visit.site.watch.source.history(period) {
        Ok(history) => history,
        Err(error) => return html! { p role="alert" lang="en" { (Mark::Bad.with(error.to_string())) } },
    };
    let names = look.names(state);
    let is = |name: &str| names.contains(&name.split(':').next().unwrap_or(name));
    let mut all = history.entries(period);
    all.retain(|entry| {
        names.is_empty()
            || is(&entry.node)
            || [&entry.resource, &entry.target].into_iter().flatten().any(|name| is(name))
    });
    html! {
        (parts::entries(all.iter().rev().take(EVENTS).copied()))
        (earlier(look, all.iter().rev().nth(EVENTS).map(|entry| entry.time)))
    }
}

/// The address of the decision that a node made at a time.
pub(super) fn decision(node: &str, time: i64) -> String {
    address("/transition", &[("node", node), ("at", &time.to_string())])
}

/// The last decisions that did something, each with the first thing that came of it. `narrow`: only those that are
/// about these stories.
fn decisions(entries: &[Arc<Entry>], stories: &[Story<'_>], narrow: bool) -> Markup {
    let step = |entry: &Entry| entry.transition.as_ref().map(|it| (it.step, it.number));
    let ends = entries.iter().enumerate().rev().filter(|(_, entry)| {
        entry.transition.as_ref().is_some_and(|it| it.step == Step::End && it.tally.is_some_and(|[done, ..]| done > 0))
    });
    let oldest = stories.first().map_or(i64::MAX, |story| story.entry.time);
    let one = |(at, end): (usize, &Arc<Entry>)| {
        let own = Some((Step::Plan, step(end)?.1));
        let plan = entries[..at].iter().rev().find(|entry| entry.node == end.node && step(entry) == own)?;
        // A failure is told with its recovery, and comes just before the decision.
        let is_its = |story: &&Story<'_>| {
            let begin = if story.entry.is_fault() { plan.time - SECOND } else { plan.time };
            matches!(story.entry.kind, Kind::Resource | Kind::Fencing) && (begin..=end.time).contains(&story.entry.time)
        };
        let mut its = stories.iter().filter(is_its);
        let (first, more) = (its.next()?, its.count());
        Some(html! {
            li {
                a.when href=(decision(&plan.node, plan.time)) { (parts::time(plan.time)) }
                span { (texts::without_links(&first.sentence)) "." @if more > 0 && !narrow { " " (t!("and-more", count = more)) } }
            }
        })
    };
    let found: Vec<Markup> = ends.take_while(|(_, end)| end.time >= oldest).filter_map(one).take(DECISIONS).collect();
    let content = html! { p.note { (t!("decisions-about")) } ol.events.decisions { @for row in &found { (row) } } };
    html! { @if !found.is_empty() { (section("decisions", content)) } }
}
