//! What several pages have in common.

use super::Context;
use crate::change::without_status;
use crate::error::SourceError;
use crate::snapshot::{Node, Snapshot};
use crate::texts::{self, t};
use crate::watch::View;
use agents::transcript::Transcript;
use cib_core::crmsh::Configuration;
use harness_client::history::{day_and_time, time_of_day, without_secrets};
use harness_node::journal::incident::{Incident, find_incidents};
use harness_node::journal::{Entry, Kind, Severity};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use maud::{Html, html};
use policy_core::display::report::Explanation;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

// Lengths of time, in milliseconds.
pub(super) const SECOND: i64 = 1000;
pub(super) const MINUTE: i64 = 60 * SECOND;
pub(super) const HOUR: i64 = 60 * MINUTE;
pub(super) const DAY: i64 = 24 * HOUR;
pub(super) const MONTH: i64 = 30 * DAY;

/// A status indicator: a shape, a colour and a label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    Good,
    Promoted,
    Off,
    Busy,
    Care,
    Bad,
}

impl Mark {
    fn shape(self) -> (&'static str, &'static str) {
        match self {
            Mark::Good => ("good", "●"),
            Mark::Promoted => ("good", "◆"),
            Mark::Off => ("off", "○"),
            Mark::Busy => ("busy", "◐"),
            Mark::Care => ("care", "■"),
            Mark::Bad => ("bad", "▲"),
        }
    }

    /// Renders it with a label.
    pub(super) fn with(self, word: impl maud::ToHtml) -> Html {
        let (class, shape) = self.shape();
        html! { span.mark.(class) { span.shape aria-hidden="true" { (shape) } " " (word) } }
    }

    pub(super) fn symbol(self) -> &'static str {
        self.shape().1
    }

    pub(super) fn class(self) -> &'static str {
        self.shape().0
    }
}

/// Milliseconds since 1970.
pub(crate) fn milliseconds(time: SystemTime) -> i64 {
    let since = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// A moment. The script turns it into the viewer's time; without one it is that of this machine.
pub(crate) fn time(at: i64) -> Html {
    let moment = Timestamp::from_millisecond(at).unwrap_or_default();
    let same_day = moment.to_zoned_datetime(TimeZone::system()).date() == ZonedDateTime::now().date();
    let shown = if same_day { time_of_day(at) } else { day_and_time(at) };
    html! { time datetime=(moment) { (shown) } }
}

/// The zone of this machine.
pub(super) fn zone() -> String {
    let now = ZonedDateTime::now();
    let name = now.time_zone().iana_name().unwrap_or_default().to_owned();
    let offset = now.strftime("UTC%:z").to_string();
    if name.is_empty() { offset } else { format!("{name} ({offset})") }
}

/// The URL of a page with query parameters.
pub(super) fn address(path: &str, words: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(words);
    format!("{path}?{}", query.finish())
}

/// The URL of the page that shows a moment.
pub(super) fn moment_address(time: i64) -> String {
    format!("/moment?at={time}")
}

/// A part of a page, under the heading with this key.
pub(super) fn section(key: &str, content: Html) -> Html {
    html! { section #{ "part-" (key) } aria-labelledby=(key) { h2 #(key) { (t!(key)) } (content) } }
}

/// A button that leads to the preview of a command.
pub(super) fn command(label: Html, line: &str) -> Html {
    let command = crate::change::Plan::read(line).ok().map(|plan| plan.without_secrets().join("; "));
    html! { a.button href=(address("/change", &[("do", line)])) title=[command] { (label) } }
}

/// A button that leads to the form of a task.
pub(super) fn task(label: Html, task: &str, of: &str) -> Html {
    html! { a.button href=(task_address(task, of)) { (label) } }
}

/// The URL of the form of a task.
pub(super) fn task_address(task: &str, of: &str) -> String {
    address("/task", &[("task", task), ("of", of)])
}

/// The URL of a resource's page.
pub(crate) fn resource_address(id: &str) -> String {
    address("/resource", &[("id", id)])
}

/// A resource's name, leading to its page.
pub(crate) fn resource(id: &str) -> Html {
    html! { a href=(resource_address(id)) { (id) } }
}

/// A node's name, leading to its page.
pub(crate) fn node(name: &str) -> Html {
    html! { a href=(node_address(name)) { (name) } }
}

/// The URL of a node's page.
pub(super) fn node_address(name: &str) -> String {
    address("/node", &[("name", name)])
}

/// Things with commas between them.
pub(super) fn list(things: impl IntoIterator<Item = Html>) -> Html {
    html! { @for (at, thing) in things.into_iter().enumerate() { @if at > 0 { ", " } (thing) } }
}

/// Names of nodes, each leading to its page.
pub(super) fn nodes(names: impl IntoIterator<Item = impl AsRef<str>>) -> Html {
    list(names.into_iter().map(|name| node(name.as_ref())))
}

/// The label for a node's state.
pub(super) fn node_state(node: &Node) -> Html {
    let (mark, key) = match node {
        Node { unclean: true, .. } => (Mark::Bad, "node-unclean"),
        Node { pending: true, .. } => (Mark::Busy, "node-joining"),
        Node { online: false, .. } => (Mark::Off, "node-offline"),
        Node { leaving: true, .. } => (Mark::Busy, "node-leaving"),
        Node { maintenance: true, .. } => (Mark::Care, "node-maintenance"),
        Node { standby: true, .. } => (Mark::Care, "node-standby"),
        _ => (Mark::Good, "node-online"),
    };
    mark.with(t!(key))
}

/// Which node the data comes from, its age, and whether it is stale [HC-9.3].
pub(super) fn view_line(view: &View) -> Html {
    let error = match view.error.as_deref() {
        Some(SourceError::NoNode) => t!("no-node"),
        Some(error) => texts::untranslated(error),
        None if view.is_resumed => t!("being-read"),
        None => t!("no-answer"),
    };
    let Some(snapshot) = &view.snapshot else {
        return html! { p.old #unknown role="alert" { (t!("nothing-known", reason = error)) } };
    };
    let state = &snapshot.state;
    let confirmed = snapshot.taken.or(view.confirmed).map(milliseconds).unwrap_or_default();
    let members = match &snapshot.view {
        Some(report) => report.online.len(),
        None => state.nodes.iter().filter(|node| node.online).count(),
    };
    let known = state.nodes.iter().filter(|node| node.kind == "member").count().max(members);
    let (coordinator, quorate) = match &snapshot.view {
        Some(report) => (report.dc.as_ref(), report.quorate),
        None => (state.coordinator.as_ref(), state.quorate),
    };
    let names = snapshot.view.as_ref().map(|report| report.online.join(" ")).filter(|_| members <= NAMED);
    html! {
        @if !view.is_fresh() {
            // The age changes each second, and is not announced each time.
            p.old #old {
                span role="alert" { strong { (t!("old-data")) } " " (error) "." } " "
                (t!("old-age", age = html! { strong #age { (view.age.as_secs()) " s" } }, time = time(confirmed)))
            }
        }
        dl.view #view {
            div {
                dt { (t!("seen-from")) }
                dd { @match &snapshot.view { Some(report) => (report.name), None => (t!("a-report")) } }
            }
            div {
                dt { (t!("members")) }
                dd { (t!("some-of", some = members, all = known)) @if let Some(names) = names { ": " (names) } }
            }
            div {
                dt { (t!("has-quorum")) }
                dd { @if quorate { (Mark::Good.with(t!("yes"))) } @else { (Mark::Bad.with(t!("no"))) } }
            }
            div {
                dt { (t!("the-coordinator")) }
                dd { @match coordinator { Some(name) => (name), None => (t!("nobody")) } }
            }
            div {
                dt { (t!("as-of")) }
                dd #as-of { a href=(moment_address(confirmed)) title=(t!("moment-link")) { (time(confirmed)) } }
            }
        }
    }
}

/// The maximum number of members named in the header.
const NAMED: usize = 8;

/// An object in the shell's language, without secrets.
pub(super) fn configuration(snapshot: &Snapshot, id: &str) -> String {
    snapshot.answer(format!("configuration {id}"), || {
        let copy = Configuration::new(&without_secrets(&without_status(&snapshot.cib)));
        copy.show_selection(&copy.select(&[id]))
    })
}

/// The scheduler's explanations, line by line.
pub(super) fn reasons(explanations: &[Explanation]) -> Html {
    html! {
        div.reason {
            @for why in explanations {
                p { (texts::outcome(why)) }
                @for line in texts::details(why) { p.detail { (line) } }
                @for (node, cause) in &why.rejected {
                    p.detail { (t!("why.not-on", node = node, reason = texts::reason(cause))) }
                }
            }
        }
    }
}

fn event(at: i64, severity: Severity, text: Html) -> Html {
    let mark = match severity {
        Severity::Error => Some(Mark::Bad),
        Severity::Warning => Some(Mark::Care),
        _ => None,
    };
    html! {
        li {
            a.when href=(moment_address(at)) { (time(at)) }
            span { @if let Some(mark) = mark { (mark.with("")) } (text) }
        }
    }
}

/// What an agent has printed, and the diagnosis of a timeout.
pub(super) fn output(transcript: Option<&Transcript>) -> Html {
    html! { @if let Some(it) = transcript { samp.output lang="en" { (Vec::from_iter(it.details()).join("\n")) } } }
}

/// Entries of journals in the engine's own words, in the order in which they come.
pub(super) fn entries<'e>(entries: impl Iterator<Item = &'e Entry>) -> Html {
    let text = |entry: &Entry| {
        html! { small { (entry.node) } " " span lang="en" { (entry.text) } (output(entry.transcript.as_deref())) }
    };
    html! { ol.events { @for entry in entries { (event(entry.time, entry.severity, text(entry))) } } }
}

/// Incidents, in the order in which they come.
pub(super) fn incident_list<'s, 'e: 's>(incidents: impl IntoIterator<Item = &'s Incident<'e>>) -> Html {
    let text =
        |incident: &Incident<'_>| html! { (texts::with_links(&incident.sentence)) "." (output(incident.transcript)) };
    html! {
        ol.events { @for incident in incidents { (event(incident.entry.time, incident.severity, text(incident))) } }
    }
}

/// The maximum number of entries from which incidents are built.
const READ: usize = 5000;

/// The last incidents in these entries that name one of these resources or nodes; with no names, about anything.
pub(super) fn incidents_of<'e>(entries: &'e [Arc<Entry>], names: &[&str]) -> Vec<Incident<'e>> {
    let is = |name: &Option<String>| {
        name.as_deref().and_then(|name| name.split(':').next()).is_some_and(|name| names.contains(&name))
    };
    let nodes = entries.iter().rev().take(READ).any(|entry| is(&entry.target));
    let counts = |entry: &&Entry| match entry.kind {
        Kind::Transition => false,
        // A resource that comes to a node has left another.
        Kind::Resource => names.is_empty() || nodes || is(&entry.resource) || is(&entry.target),
        _ => true,
    };
    let last: Vec<&Entry> = entries.iter().map(Arc::as_ref).rev().filter(counts).take(READ).collect();
    let mut found = find_incidents(last.into_iter().rev());
    found.retain(|incident| {
        names.is_empty() || is(&incident.entry.resource) || names.iter().any(|name| incident.sentence.names(name))
    });
    found
}

/// The number of recent incidents shown on other pages.
const RECENT: usize = 8;

/// The last incidents of a day that name one of these resources or nodes.
pub(super) fn recent(visit: &Context<'_>, names: &[&str]) -> Html {
    let journal = visit.journal(visit.now() - DAY);
    let found = incidents_of(journal.between(visit.now() - DAY, i64::MAX), names);
    let content = html! {
        @if found.is_empty() { p { (t!(if journal.is_coming { "still-reading" } else { "nothing-lately" })) } }
        @else { (incident_list(found.iter().rev().take(RECENT))) }
        p {
            a href=(address("/history", &[("span", &DAY.to_string()), ("about", names.first().unwrap_or(&""))])) {
                (t!("whole-history"))
            }
        }
    };
    section("lately", content)
}
