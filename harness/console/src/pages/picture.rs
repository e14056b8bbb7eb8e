//! A picture of the cluster: what depends on what, and where it runs.

use super::parts::{self, Mark, address, node_state, section};
use super::search::Search;
use super::{Page, Visit, status};
use crate::constraints::{Kind, Tie};
use crate::layout::{self, Graph};
use crate::snapshot::{Resource, State};
use crate::texts::t;
use maud::{Markup, html};
use std::collections::BTreeMap;

/// So many resources stand in one graph, and so many in the box of a node.
const IN_GRAPH: usize = 40;
const IN_NODE: usize = 24;
/// The size of a resource's box, and the distances between columns and between rows: pixels.
const BOX: (usize, usize) = (164, 44);
const GRID: (usize, usize) = (212, 54);
/// So many characters fit into a line of a box.
const CHARACTERS: usize = 18;

/// The ties between two outermost resources, by their places in the list.
type Ties<'s> = BTreeMap<(usize, usize), Vec<&'s Tie>>;

pub(super) fn page(visit: &Visit<'_>, state: &State) -> Page {
    let search = Search::of(visit);
    let mut wanted: Vec<usize> = (0..state.resources.len()).filter(|&at| search.admits(&state.resources[at])).collect();
    // Trouble comes first, and a resource that is asked for by its whole name before that.
    let named = state.top(visit.word("q").trim());
    wanted.sort_by_cached_key(|&at| (Some(at) != named, status::mark(&state.resources[at]) != Mark::Bad));
    let mut ties = Ties::new();
    for tie in state.constraints.iter().flat_map(|constraint| &constraint.ties) {
        if let Some(ends) = state.top(&tie.resource).zip(state.top(&tie.on)).filter(|(one, other)| one != other) {
            ties.entry(ends).or_default().push(tie);
        }
    }
    let graphs = layout::graphs(&ties.keys().copied().collect::<Vec<_>>(), &wanted, IN_GRAPH);
    let (shown, way) = search.page(&graphs);
    let is_found = |at: usize| search.narrows() && wanted.contains(&at);
    let content = html! {
        h1 { (t!("picture-title")) }
        (search.form(Some(state)))
        (section("runs-where", places(state, &wanted, &search)))
        (section("depends", html! {
            @if graphs.is_empty() { p { (t!("no-ties")) } } @else {
                p.note { (t!("depends-about")) }
                div.graphs { @for (at, graph) in shown.iter().enumerate() { (drawing(state, graph, &ties, at, &is_found)) } }
                (way)
            }
        }))
    };
    Page { title: t!("picture"), menu: "/picture", live: true, content }
}

/// A box for each node with the resources on it, and one for those that run nowhere.
fn places(state: &State, wanted: &[usize], search: &Search<'_>) -> Markup {
    let mut on: BTreeMap<&str, Vec<&Resource>> = BTreeMap::new();
    for resource in wanted.iter().map(|&at| &state.resources[at]) {
        let places = resource.places();
        let nowhere = places.is_empty().then_some("");
        places.into_iter().chain(nowhere).for_each(|node| on.entry(node).or_default().push(resource));
    }
    let chips = |node: &str, all: String| {
        let resources = on.get(node).map_or(&[][..], Vec::as_slice);
        html! {
            ul.chips {
                @for resource in resources.iter().take(IN_NODE) {
                    @let mark = status::mark(resource);
                    li.(mark.class()) { @if mark != Mark::Good { (mark.with("")) } (parts::resource(&resource.id)) }
                }
                @if resources.len() > IN_NODE { li { a href=(all) { (t!("and-more", count = resources.len() - IN_NODE)) } } }
            }
        }
    };
    let is_shown =
        |name: &str| !search.narrows() || name == search.node || (search.node.is_empty() && on.contains_key(name));
    html! {
        @if wanted.is_empty() && search.narrows() { p { (t!("nothing-found")) } }
        div.places {
            @for node in state.nodes.iter().filter(|node| is_shown(&node.name)) {
                div { h3 { (parts::node(&node.name)) " " (node_state(node)) } (chips(&node.name, address("/", &[("node", &node.name)]))) }
            }
            @if on.contains_key("") { div { h3 { (t!("nowhere")) } (chips("", "/?state=stopped".to_owned())) } }
        }
    }
}

fn shortened(text: &str) -> String {
    let is_long = text.chars().count() > CHARACTERS;
    if is_long { text.chars().take(CHARACTERS - 1).chain(['…']).collect() } else { text.to_owned() }
}

/// What a tie says, as mere text.
fn said(tie: &Tie) -> Markup {
    let key = match tie {
        Tie { kind: Kind::Order, .. } => "verb.after",
        Tie { draws: true, .. } => "verb.with",
        Tie { .. } => "verb.apart",
    };
    t!(key, resource = tie.resource, other = tie.on)
}

fn drawing(state: &State, graph: &Graph, ties: &Ties<'_>, number: usize, is_found: &dyn Fn(usize) -> bool) -> Markup {
    let corner = |at: &usize| graph.places.get(at).map(|(column, row)| (column * GRID.0 + 2, row * GRID.1 + 2));
    let size =
        graph.places.keys().filter_map(corner).fold((0, 0), |(width, height), (x, y)| (x.max(width), y.max(height)));
    let own = graph.places.keys().flat_map(|&at| ties.range((at, 0)..=(at, usize::MAX)));
    let lines = own.filter_map(|((resource, on), ties)| Some((corner(resource)?, corner(on)?, ties)));
    html! {
        div.graph {
            svg width=(size.0 + BOX.0 + 4) height=(size.1 + BOX.1 + 4) role="group" aria-label=(t!("graph", number = number + 1)) {
                @for ((x, y), (from_x, from_y), ties) in lines {
                    @let (from_x, from_y, y, bend) = (from_x + BOX.0, from_y + BOX.1 / 2, y + BOX.1 / 2, (GRID.0 - BOX.0) / 2);
                    @let has = |kind| ties.iter().any(|tie| tie.kind == kind);
                    g.tie.apart[ties.iter().any(|tie| !tie.draws)].loose[!has(Kind::Colocation)] role="img" {
                        title { (parts::list(ties.iter().map(|tie| said(tie)))) }
                        path d=(format!("M{from_x} {from_y}C{} {from_y} {} {y} {x} {y}", from_x + bend, x as i64 - bend as i64)) {}
                        @if has(Kind::Order) { path.head d=(format!("M{x} {y}l-9 -5v10z")) {} }
                    }
                }
                @for (at, (x, y)) in graph.places.keys().filter_map(|at| Some((*at, corner(at)?))) {
                    @let resource = &state.resources[at];
                    @let nodes = Vec::from_iter(resource.places());
                    @let mark = status::mark(resource);
                    a.box.(mark.class()).found[is_found(at)] href=(parts::resource_address(&resource.id)) {
                        title { (resource.id) ": " @if nodes.is_empty() { (t!("role.stopped")) } (nodes.join(", ")) }
                        rect x=(x) y=(y) width=(BOX.0) height=(BOX.1) rx="6" {}
                        text.name x=(x + 10) y=(y + 18) { (shortened(&resource.id)) }
                        text x=(x + 10) y=(y + 35) {
                            tspan.shape { (mark.symbol()) } " "
                            @match nodes.len() { 0 => (t!("role.stopped")), 1..=3 => (shortened(&nodes.join(", "))), count => (t!("on-nodes", count = count)) }
                        }
                    }
                }
            }
            @if graph.more > 0 { p.note { (t!("more-tied", count = graph.more)) } }
        }
    }
}
