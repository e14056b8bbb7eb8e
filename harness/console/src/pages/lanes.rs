//! Timeline charts: what ran where, and the load of each node. They need no script, and fit any width because positions
//! are percentages.

use super::Context;
use super::history::Selection;
use super::parts::{self, DAY, Mark, SECOND, section};
use crate::journal::Excerpt;
use crate::snapshot::{Form, Resource, Snapshot, State};
use crate::texts::t;
use crate::timeline::{self, Bar, Lane, Now, Sign};
use cib_core::xml::Document;
use harness_client::history::time_of_day;
use harness_node::journal::Entry;
use jiff::Timestamp;
use maud::{Html, html};
use std::collections::{BTreeMap, BTreeSet};

/// The total number of resource rows, and the minimum for each node.
const ROWS: usize = 120;
const LEAST: usize = 3;
/// The number of slots into which marks are grouped. Each is wide enough to tap.
const SLOTS: i64 = 10;
/// The number of samples in a curve, and the resolution below which bars are merged.
const POINTS: i64 = 120;
const PARTS: i64 = 400;

/// What lanes are made from.
pub(super) struct Known<'j> {
    entries: Vec<&'j Entry>,
    period: (i64, i64),
    members: Vec<String>,
    now: Now,
}

/// The data from a day before `from` until now. The current state covers everything that has not changed.
pub(super) fn known<'j>(visit: &Context<'_>, state: &State, journal: &'j Excerpt, from: i64) -> Known<'j> {
    let running = state.resources.iter().flat_map(Resource::all).filter(|resource| resource.form == Form::Primitive);
    let places = |one: &Resource| -> Vec<_> {
        one.nodes.iter().map(|node| (one.configured_id().to_owned(), node.clone(), one.role == "Promoted")).collect()
    };
    Known {
        entries: journal.between(from - DAY, i64::MAX).iter().map(AsRef::as_ref).collect(),
        period: (from - DAY, visit.now() + 1),
        members: state.nodes.iter().filter(|node| node.online).map(|node| node.name.clone()).collect(),
        now: running.flat_map(places).collect(),
    }
}

impl Known<'_> {
    /// A lane for each node, with what lies between two times.
    pub(super) fn lanes(&self, from: i64, to: i64) -> Vec<Lane<'_>> {
        let mut lanes = timeline::lanes(&self.entries, self.period.0, self.period.1, &self.members, &self.now);
        lanes.iter_mut().for_each(|lane| lane.clip(from, to));
        lanes
    }
}

pub(super) fn pictures(selection: &Selection, snapshot: &Snapshot, known: Known<'_>) -> Html {
    let (mut lanes, names) = (known.lanes(selection.from, selection.to), selection.names(&snapshot.state));
    let of_node = lanes.iter().any(|lane| lane.node == selection.about);
    lanes.retain(|lane| !of_node || lane.node == selection.about);
    let wanted = |id: &str| of_node || names.is_empty() || names.contains(&id);
    let ids: BTreeSet<&str> =
        lanes.iter().flat_map(|lane| lane.resources.keys().copied()).filter(|id| wanted(id)).collect();
    let ids = Vec::from_iter(ids);
    let rows = (ROWS / lanes.len().max(1)).max(LEAST);
    let places = html! {
        (ticks(selection))
        @for lane in &lanes { (node(selection, lane)) (resources(selection, lane, &ids, rows)) }
        p.legend {
            @for kind in [Sign::Failure, Sign::Fencing, Sign::Membership, Sign::Coordinator, Sign::Configuration] {
                @let (shape, key, mark) = sign(kind);
                span.mark.(mark.class()) { span aria-hidden="true" { (shape) } " " (t!(key)) } " "
            }
        }
    };
    html! {
        div.picture #pictures {
            (section("ran-where", places))
            @if of_node || names.is_empty() {
                (section("load", html! { (ticks(selection)) (loads(selection, &snapshot.cib, &lanes)) }))
            }
        }
    }
}

/// Where a moment stands, in per cent of the width.
fn place(selection: &Selection, time: i64) -> f64 {
    let share = (time - selection.from) as f64 / (selection.to - selection.from) as f64;
    (share.clamp(0.0, 1.0) * 10_000.0).round() / 100.0
}

/// The ticks of the time axis, at round times.
fn ticks(selection: &Selection) -> Html {
    let steps = [
        1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200, 86_400, 172_800, 604_800,
    ];
    let width = selection.to - selection.from;
    let step = steps.into_iter().map(|step| step * SECOND).find(|step| width / step <= 4).unwrap_or(width / 4 + 1);
    let moments = (selection.from.div_euclid(step) + 1..).map(|at| at * step).take_while(|at| *at < selection.to);
    html! {
        div.lane {
            span {}
            svg.ticks width="100%" height="16" aria-hidden="true" {
                @for at in moments.filter(|at| (6.0..94.0).contains(&place(selection, *at))) {
                    @let moment = Timestamp::from_millisecond(at).unwrap_or_default();
                    text x={ (place(selection, at)) "%" } y="12" data-time=(moment) data-days[width > DAY] {
                        @if width > DAY { (moment.strftime("%m-%d").to_string()) } @else { (time_of_day(at)) }
                    }
                }
            }
        }
    }
}

/// The shape of a mark, and the key of its name.
fn sign(sign: Sign) -> (&'static str, &'static str, Mark) {
    match sign {
        Sign::Failure => ("▲", "sign-failure", Mark::Bad),
        Sign::Fencing => ("✖", "sign-fencing", Mark::Bad),
        Sign::Membership => ("■", "sign-membership", Mark::Care),
        Sign::Coordinator => ("★", "sign-coordinator", Mark::Busy),
        Sign::Configuration => ("◆", "sign-configuration", Mark::Off),
    }
}

/// A node's membership and events. Each group of marks links to its period.
fn node(selection: &Selection, lane: &Lane<'_>) -> Html {
    let length = (selection.to - selection.from) / SLOTS + 1;
    let slot = |mark: &timeline::Mark<'_>| (mark.entry.time - selection.from) / length;
    html! {
        div.lane.of-node {
            span { strong { (parts::node(&lane.node)) } }
            svg width="100%" height="26" role="group" aria-label=(t!("events-of", node = lane.node)) {
                @for bar in &joined(selection, &lane.up) {
                    @let (from, to) = (place(selection, bar.from), place(selection, bar.to));
                    rect.up x={ (from) "%" } width={ (to - from) "%" } y="11" height="4" rx="2" {}
                }
                @for heap in lane.marks.chunk_by(|a, b| slot(a) == slot(b)) {
                    @let worst = heap.iter().min_by_key(|mark| mark.sign).unwrap_or(&heap[0]);
                    @let ((shape, key, colour), begin) = (sign(worst.sign), selection.from + slot(worst) * length);
                    @let x =
                        place(selection, worst.entry.time).clamp(place(
                            selection, begin
                        ) + 2.0, place(selection, begin) + 7.0);
                    a href=(selection.at(begin, begin + length)) {
                        title {
                            (time_of_day(worst.entry.time))
                            " " (t!(key)) @if heap.len() > 1 { ". " (t!("and-more", count = heap.len() - 1)) }
                        }
                        rect.slot x={ (place(selection, begin)) "%" } width={ (100 / SLOTS) "%" } height="26" {}
                        text.sign.(colour.class()) x={ (x) "%" } y="18" text-anchor="middle" aria-hidden="true" {
                            (shape)
                        }
                    }
                }
            }
        }
    }
}

/// Merges bars whose gaps would be invisible.
fn joined(selection: &Selection, bars: &[Bar]) -> Vec<Bar> {
    let mut joined: Vec<Bar> = Vec::new();
    for bar in bars {
        match joined.last_mut() {
            Some(last)
                if last.promoted == bar.promoted && bar.from - last.to < (selection.to - selection.from) / PARTS =>
            {
                last.to = bar.to
            }
            _ => joined.push(bar.clone()),
        }
    }
    joined
}

/// A row for each resource among `ids`, which are sorted, that ran on a node. Of too many, those are shown that came or
/// went.
fn resources(selection: &Selection, lane: &Lane<'_>, ids: &[&str], most: usize) -> Html {
    let mut rows: Vec<_> = lane.resources.iter().filter(|(id, _)| ids.binary_search(id).is_ok()).collect();
    let more = rows.len().saturating_sub(most);
    if more > 0 {
        rows.sort_by_key(|(_, bars)| bars[0].from <= selection.from && bars[0].to >= selection.to);
        rows.truncate(most);
    }
    let hue = |id: &str| ids.partition_point(|known| *known < id) % 8;
    html! {
        @for (resource, bars) in rows {
            div.lane {
                span { (parts::resource(resource)) }
                @let interval = |bar: &Bar| html! {
                    (time_of_day(bar.from.max(selection.from))) " – " (time_of_day(bar.to.min(selection.to)))
                };
                @let bars = joined(selection, bars);
                svg width="100%" height="16" role="img"
                    aria-label=(parts::list(bars.iter().rev().take(LEAST).map(interval))) {
                    @for bar in &bars {
                        @let (from, to) = (place(selection, bar.from), place(selection, bar.to));
                        rect.(format!("hue{}", hue(resource))).promoted[bar.promoted] x={ (from) "%" }
                            width={ (format!("{:.2}%", (to - from).max(0.25))) } y="2" height="12" rx="2" {
                            title { (interval(bar)) @if bar.promoted { " (" (t!("role.promoted")) ")" } }
                        }
                    }
                }
            }
        }
        @if more > 0 {
            p.note { a href=(parts::address("/", &[("node", &lane.node)])) { (t!("and-more", count = more)) } }
        }
    }
}

/// For each kind of utilization, how much of it resources need or nodes have: by their ids, or names.
fn utilization<'d>(cib: &'d Document, section: &str) -> BTreeMap<&'d str, BTreeMap<&'d str, i64>> {
    let mut found: BTreeMap<&str, BTreeMap<&str, i64>> = BTreeMap::new();
    let all = cib.path(cib.root(), &["configuration", section]).into_iter().flat_map(|all| cib.descendants(all));
    for set in all.filter(|&set| cib.name(set) == "utilization") {
        let owner = cib.parent(set).and_then(|owner| cib.attr(owner, "uname").or(cib.id(owner))).unwrap_or_default();
        let pair = |pair| Some((cib.attr(pair, "name")?, i64::from(cib.attr(pair, "value")?.parse::<i32>().ok()?)));
        for (name, amount) in cib.children_named(set, "nvpair").filter_map(pair) {
            found.entry(name).or_default().insert(owner, amount);
        }
    }
    found
}

/// How many resources ran on each node, how much of its capacity they took, and the load of its processors.
fn loads(selection: &Selection, cib: &Document, lanes: &[Lane<'_>]) -> Html {
    let moments: Vec<i64> =
        (1..=POINTS).map(|point| selection.from + (selection.to - selection.from) * point / POINTS).collect();
    let (needs, capacities) = (utilization(cib, "resources"), utilization(cib, "nodes"));
    let kinds: BTreeSet<&str> = needs.keys().copied().collect();
    let noted = |lane: &Lane<'_>| {
        let at = |moment: &i64| {
            lane.loads[..lane.loads.partition_point(|(time, _)| time <= moment)].last().map_or(0, |it| it.1)
        };
        let is_up = |moment: i64| lane.up.iter().any(|bar| (bar.from..=bar.to).contains(&moment));
        moments.iter().map(|moment| if is_up(*moment) { i64::from(at(moment)) } else { 0 }).collect()
    };
    html! {
        (curves(t!("load-resources"), "at-most", lanes, &|lane| (lane.sums(&moments, |_| 1), None)))
        @for kind in kinds {
            @let capacity = |lane: &Lane<'_>| capacities.get(kind)?.get(lane.node.as_str()).copied();
            (curves(t!("load-utilization", name = kind), "at-most-of", lanes, &|lane| {
                (lane.sums(&moments, |id| needs[kind].get(id).copied().unwrap_or(0)), capacity(lane))
            }))
        }
        @if lanes.iter().any(|lane| !lane.loads.is_empty()) {
            (curves(t!("load-processors"), "at-most-percent", lanes, &|lane| (noted(lane), Some(100))))
        }
    }
}

/// The values of a node at all moments, and its limit.
type Curve = (Vec<i64>, Option<i64>);

/// A curve for each node, all to one scale. `peak`: the key of the text for the highest value of one with a limit.
fn curves(title: Html, peak: &str, lanes: &[Lane<'_>], measure: &dyn Fn(&Lane<'_>) -> Curve) -> Html {
    let curves: Vec<Curve> = lanes.iter().map(measure).collect();
    let top = curves.iter().flat_map(|(values, limit)| values.iter().chain(limit)).copied().max().unwrap_or(0).max(1);
    let y = |value: i64| 100 - value.max(0) * 100 / top;
    let outline = |values: &[i64]| -> String {
        values.chunk_by(|a, b| a == b).map(|run| format!("V{}h{}", y(run[0]), run.len())).collect()
    };
    html! {
        h3 { (title) }
        @for (lane, (values, limit)) in lanes.iter().zip(&curves) {
            @let most = values.iter().copied().max().unwrap_or(0);
            div.lane.curve {
                @let key = if limit.is_some() { peak } else { "at-most" };
                span { (lane.node) " " small { (t!(key, most = most, limit = limit.unwrap_or_default())) } }
                svg width="100%" height="24" viewBox={ "0 0 " (POINTS) " 100" } preserveAspectRatio="none"
                    aria-hidden="true" {
                    path.area d={ "M0 100" (outline(values)) "V100z" } {}
                    @if let Some(limit) = limit { path.limit d={ "M0 " (y(*limit)) "h" (POINTS) } {} }
                }
            }
        }
    }
}
