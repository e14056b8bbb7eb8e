//! The history page: a timeline, events, and transitions.

use super::parts::{self, DAY, HOUR, MINUTE, MONTH, Mark, SECOND, address, section};
use super::{Context, Page, lanes};
use crate::exchange::HttpRequest;
use crate::journal::Excerpt;
use crate::snapshot::{Snapshot, State};
use crate::texts::{self, t};
use harness_client::history::{InvalidTime, Period, parse_time};
use harness_node::journal::incident::Incident;
use harness_node::journal::{Entry, Kind, Step};
use maud::{Html, html};
use std::sync::Arc;

/// The default period.
const USUAL: i64 = HOUR;
/// No time is later than the year 10000.
pub(super) const LATEST: i64 = 253_402_300_800_000;
/// The maximum numbers of events and transitions on a page.
const EVENTS: usize = 200;
const DECISIONS: usize = 30;
const SPANS: [(i64, &str); 6] =
    [(10 * MINUTE, "10 min"), (HOUR, "1 h"), (6 * HOUR, "6 h"), (DAY, "1 d"), (7 * DAY, "7 d"), (MONTH, "30 d")];

/// The selected period and filter.
pub(super) struct Selection {
    pub(super) from: i64,
    pub(super) to: i64,
    /// Whether the period extends to the present.
    open: bool,
    /// Whether the period was chosen explicitly.
    chosen: bool,
    /// Only what is about this resource or node.
    pub(super) about: String,
    detailed: bool,
}

impl Selection {
    /// `end`: how far the history goes; `begin`: where it begins, if it is over.
    fn read(asked: &HttpRequest, begin: Option<i64>, end: i64) -> Result<Selection, InvalidTime> {
        let now = jiff::ZonedDateTime::now();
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
        Ok(Selection { from, to, open, chosen, about, detailed: asked.value("detailed").is_some() })
    }

    /// The URL of another period.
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

pub(super) fn page(visit: &Context<'_>, snapshot: &Snapshot) -> Page {
    let (source, state) = (&*visit.site.watch.source, &*snapshot.state);
    let page = |live, content| Page {
        title: t!("history"),
        menu: "/history",
        live,
        content: html! { h1 { (t!("history")) } (content) },
    };
    let mut selection = match Selection::read(visit.asked, source.past().map(|(begin, _)| begin), visit.now()) {
        Ok(selection) => selection,
        Err(error) => return page(false, html! { p role="alert" lang="en" { (Mark::Bad.with(error.to_string())) } }),
    };
    // What is still running at the beginning has begun before it.
    let journal = visit.journal(selection.from - DAY);
    let entries = journal.between(selection.from, selection.to);
    // The timeline of a new cluster starts at its first entry.
    if let Some(first) = entries.first().filter(|_| !selection.chosen && journal.between(0, selection.from).is_empty())
    {
        selection.from = (first.time - (selection.to - first.time) / 50).clamp(selection.from, selection.to - 1);
    }
    let incidents = parts::incidents_of(entries, &selection.names(state));
    let content = html! {
        (controls(&selection, state))
        div #gaps { (gaps(&journal)) }
        (lanes::pictures(&selection, snapshot, lanes::known(visit, state, &journal, selection.from)))
        (section("events", if selection.detailed {
            details(visit, &selection, state)
        } else {
            events(&selection, &incidents)
        }))
        (decisions(entries, &incidents, !selection.about.is_empty()))
    };
    page(journal.is_coming || (selection.open && source.past().is_none() && !selection.detailed), content)
}

/// Notes about missing entries.
pub(super) fn gaps(journal: &Excerpt) -> Html {
    html! {
        @if journal.is_coming { p.note { (Mark::Busy.with(t!("still-reading"))) } }
        @if let Some(cut) = journal.cut { p.note { (Mark::Care.with(t!("journal-cut", time = parts::time(cut)))) } }
        @for missing in &journal.missing { p.note lang="en" { (Mark::Care.with(missing)) } }
    }
}

/// The maximum number of names suggested in the filter field.
const PROPOSED: usize = 600;

fn controls(selection: &Selection, state: &State) -> Html {
    let (width, middle) = (selection.to - selection.from, i64::midpoint(selection.from, selection.to));
    let names = state.nodes.iter().map(|node| node.name.as_str()).chain(state.ids()).take(PROPOSED);
    html! {
        nav.period aria-label=(t!("period")) {
            @for (span, label) in SPANS {
                a.button href=(address("/history", &[("span", &span.to_string()), ("about", &selection.about)]))
                    aria-current=[(selection.open && width == span).then_some("true")] { (label) }
            }
            span.steps {
                a.button href=(selection.at(selection.from - width / 2, selection.to - width / 2)) { (t!("earlier")) }
                a.button href=(selection.at(selection.from + width / 2, selection.to + width / 2)) { (t!("later")) }
                a.button href=(selection.at(middle - width / 4, middle + width / 4)) { (t!("closer")) }
                a.button href=(selection.at(middle - width, middle + width)) { (t!("wider")) }
            }
        }
        form.filter method="get" action="/history" {
            label { (t!("from")) " " input #from name="from" placeholder="02:13, 2 hours ago" size="18"; }
            label { (t!("to")) " " input #to name="to" placeholder="now" size="10"; }
            label {
                (t!("about")) " " input #about name="about" value=(selection.about) list="names"
                    placeholder=(t!("everything")) size="14";
            }
            datalist #names { @for name in names { option value=(name) {} } }
            label {
                input type="checkbox" name="detailed" value="yes" checked[selection.detailed]; " " (t!("engine-words"))
            }
            button { (t!("show")) }
        }
    }
}

fn earlier(selection: &Selection, time: Option<i64>) -> Html {
    html! { @if let Some(time) = time { p { a href=(selection.at(selection.from, time)) { (t!("earlier-events")) } } } }
}

fn events(selection: &Selection, incidents: &[Incident<'_>]) -> Html {
    html! {
        @if incidents.is_empty() { p { (t!("nothing")) } }
        (parts::incident_list(incidents.iter().rev().take(EVENTS)))
        (earlier(selection, incidents.iter().rev().nth(EVENTS).map(|incident| incident.entry.time)))
    }
}

/// All entries, which only the nodes have.
fn details(visit: &Context<'_>, selection: &Selection, state: &State) -> Html {
    let period = Period { from: Some(selection.from), to: Some(selection.to + 1) };
    let history = match visit.site.watch.source.history(period) {
        Ok(history) => history,
        Err(error) => return html! { p role="alert" lang="en" { (Mark::Bad.with(error.to_string())) } },
    };
    let names = selection.names(state);
    let is = |name: &str| names.contains(&name.split(':').next().unwrap_or(name));
    let mut all = history.entries(period);
    all.retain(|entry| {
        names.is_empty()
            || is(&entry.node)
            || [&entry.resource, &entry.target].into_iter().flatten().any(|name| is(name))
    });
    html! {
        (parts::entries(all.iter().rev().take(EVENTS).copied()))
        (earlier(selection, all.iter().rev().nth(EVENTS).map(|entry| entry.time)))
    }
}

/// The URL of the decision that a node made at a time.
pub(super) fn decision(node: &str, time: i64) -> String {
    address("/transition", &[("node", node), ("at", &time.to_string())])
}

/// The last decisions that did something, each with the first thing that came of it. `narrow`: only those that are
/// about these incidents.
fn decisions(entries: &[Arc<Entry>], incidents: &[Incident<'_>], narrow: bool) -> Html {
    let step = |entry: &Entry| entry.transition.as_ref().map(|it| (it.step, it.number));
    let ends = entries.iter().enumerate().rev().filter(|(_, entry)| {
        entry.transition.as_ref().is_some_and(|it| it.step == Step::End && it.tally.is_some_and(|[done, ..]| done > 0))
    });
    let oldest = incidents.first().map_or(i64::MAX, |incident| incident.entry.time);
    let one = |(at, end): (usize, &Arc<Entry>)| {
        let own = Some((Step::Plan, step(end)?.1));
        let plan = entries[..at].iter().rev().find(|entry| entry.node == end.node && step(entry) == own)?;
        // A failure is told with its recovery, and comes just before the decision.
        let is_its = |incident: &&Incident<'_>| {
            let begin = if incident.entry.is_fault() { plan.time - SECOND } else { plan.time };
            matches!(incident.entry.kind, Kind::Resource | Kind::Fencing)
                && (begin..=end.time).contains(&incident.entry.time)
        };
        let mut its = incidents.iter().filter(is_its);
        let (first, more) = (its.next()?, its.count());
        Some(html! {
            li {
                a.when href=(decision(&plan.node, plan.time)) { (parts::time(plan.time)) }
                span {
                    (texts::without_links(&first.sentence)) "." @if more > 0 && !narrow {
                        " " (t!("and-more", count = more))
                    }
                }
            }
        })
    };
    let found: Vec<Html> = ends.take_while(|(_, end)| end.time >= oldest).filter_map(one).take(DECISIONS).collect();
    let content = html! { p.note { (t!("decisions-about")) } ol.events.decisions { @for row in &found { (row) } } };
    html! { @if !found.is_empty() { (section("decisions", content)) } }
}
