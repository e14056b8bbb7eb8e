//! A picture of the cluster: what depends on what, and where it runs. Constraints are reached from it, and drawn in it
//! with two clicks.

use super::parts::{self, Mark, address, node_state, section};
use super::search::Search;
use super::{Context, Page, constraints, status};
use crate::constraints::{Constraint, Dependency, Kind, Relation};
use crate::layout::{self, Graph};
use crate::snapshot::{Resource, State};
use crate::texts::t;
use maud::{Html, html};
use std::collections::BTreeMap;

/// The maximum numbers of resources in a graph, and in a node's box.
const IN_GRAPH: usize = 40;
const IN_NODE: usize = 24;
/// The maximum number of constraints in a node's box.
const MAX_LOCATIONS: usize = 3;
/// The size of a resource's box, and the distances between columns and between rows: pixels.
const BOX: (usize, usize) = (164, 44);
const GRID: (usize, usize) = (236, 54);
/// The width of the circle in which the lines to a box end.
const HANDLE: usize = 26;
/// The number of characters that fit in a line of a box.
const CHARACTERS: usize = 18;

/// The diagram for one request.
struct Picture<'a> {
    visit: &'a Context<'a>,
    state: &'a State,
    search: Search<'a>,
    /// The outermost resources that are looked for, by their places in the list.
    wanted: Vec<usize>,
    /// The dependencies of each of them, with their constraints.
    ties: BTreeMap<(usize, usize), Vec<(&'a Constraint, &'a Dependency)>>,
    /// While a constraint is being drawn, its resource; empty until that is chosen.
    drawn: Option<&'a str>,
}

pub(super) fn page(visit: &Context<'_>, state: &State) -> Page {
    let picture = Picture::of(visit, state);
    let graphs = layout::graphs(&Vec::from_iter(picture.ties.keys().copied()), &picture.wanted, IN_GRAPH);
    let (shown, way) = picture.search.page(&graphs);
    let content = html! {
        h1 { (t!("picture-title")) }
        (picture.search.form(Some(state)))
        (picture.guide())
        (section("runs-where", picture.places()))
        (section("depends", html! {
            @if graphs.is_empty() { p { (t!("no-ties")) } } @else {
                p.note { (t!("depends-about")) }
                div.graphs { @for (at, graph) in shown.iter().enumerate() { (picture.graph(graph, at + 1)) } }
                (way)
            }
        }))
    };
    Page { title: t!("picture"), menu: "/picture", live: true, content }
}

impl<'a> Picture<'a> {
    fn of(visit: &'a Context<'a>, state: &'a State) -> Picture<'a> {
        let search = Search::of(visit);
        let mut wanted = Vec::from_iter((0..state.resources.len()).filter(|&at| search.admits(&state.resources[at])));
        // An exact name match comes first, then resources that need attention.
        let named = state.top(visit.word("q").trim());
        wanted.sort_by_cached_key(|&at| (Some(at) != named, status::mark(&state.resources[at]) != Mark::Bad));
        let mut ties = BTreeMap::<_, Vec<_>>::new();
        for (constraint, tie) in state.constraints.iter().flat_map(|one| one.ties.iter().map(move |tie| (one, tie))) {
            if let Some(ends) = state.top(&tie.resource).zip(state.top(&tie.on)).filter(|(one, other)| one != other) {
                ties.entry(ends).or_default().push((constraint, tie));
            }
        }
        let drawn = visit.asked.value("draw").filter(|_| visit.has_buttons());
        Picture { visit, state, search, wanted, ties, drawn }
    }

    /// The button that begins a constraint, or what to choose next.
    fn guide(&self) -> Html {
        html! {
            @match self.drawn {
                None => div.buttons {
                    @if self.visit.has_buttons() { a.button href="/picture?draw=" { (t!("draw")) } }
                    a href="#depends" { (t!("depends")) }
                },
                // The key Tab goes on from here.
                Some(first) => div.guide.choice #guide tabindex="-1" autofocus {
                    strong { (t!(if first.is_empty() { "draw-first" } else { "draw-second" }, resource = first)) }
                    a.button href="/picture" { (t!("leave-it")) }
                },
            }
        }
    }

    /// Where a click on a resource leads.
    fn resource_address(&self, id: &str) -> String {
        match self.drawn {
            None => parts::resource_address(id),
            Some("") => address("/picture", &[("draw", id)]),
            Some(first) => address("/task", &[("task", "constraint"), ("of", first), ("other", id)]),
        }
    }

    /// Where a click on a node leads.
    fn node_address(&self, name: &str) -> String {
        match self.drawn {
            None | Some("") => parts::node_address(name),
            Some(first) => {
                address("/task", &[("task", "constraint"), ("of", first), ("verb", "rather-on"), ("other", name)])
            }
        }
    }

    /// A box for each node with the resources on it, and one for those that run nowhere.
    fn places(&self) -> Html {
        let mut on: BTreeMap<&str, Vec<&Resource>> = BTreeMap::new();
        for resource in self.wanted.iter().map(|&at| &self.state.resources[at]) {
            let places = resource.places();
            let nowhere = places.is_empty().then_some("");
            places.into_iter().chain(nowhere).for_each(|node| on.entry(node).or_default().push(resource));
        }
        let search = &self.search;
        let is_shown =
            |name: &str| !search.narrows() || name == search.node || (search.node.is_empty() && on.contains_key(name));
        html! {
            @if self.wanted.is_empty() && search.narrows() { p { (t!("nothing-found")) } }
            div.places {
                @for node in self.state.nodes.iter().filter(|node| is_shown(&node.name)) {
                    div {
                        h3 { a href=(self.node_address(&node.name)) { (node.name) } " " (node_state(node)) }
                        @if let Some(here) = on.get(&*node.name) {
                            (self.chips(here, &address("/", &[("node", &node.name)])))
                        }
                        @if self.drawn.is_none() { (self.locations(&node.name)) }
                    }
                }
                @if let Some(stopped) = on.get("") {
                    div { h3 { (t!("nowhere")) } (self.chips(stopped, "/?state=stopped")) }
                }
            }
        }
    }

    /// `all`: the address of the whole list.
    fn chips(&self, resources: &[&Resource], all: &str) -> Html {
        html! {
            ul.chips {
                @for resource in resources.iter().take(IN_NODE) {
                    @let mark = status::mark(resource);
                    li.(mark.class()).chosen[self.drawn == Some(&resource.id)] {
                        @if mark != Mark::Good { (mark.with("")) }
                        a href=(self.resource_address(&resource.id)) { (resource.id) }
                    }
                }
                @if resources.len() > IN_NODE {
                    li { a href=(all) { (t!("and-more", count = resources.len() - IN_NODE)) } }
                }
            }
        }
    }

    /// The constraints that name a node.
    fn locations(&self, node: &str) -> Html {
        let names_it = |one: &&Constraint| one.relation.as_ref().and_then(Relation::node) == Some(node);
        let found = Vec::from_iter(self.state.constraints.iter().filter(names_it));
        html! {
            @if !found.is_empty() {
                ul.wishes {
                    @for &one in found.iter().take(MAX_LOCATIONS) {
                        li {
                            a href=(constraints::address(self.visit, &[one], node)) {
                                (constraints::plain_sentence(one))
                            }
                        }
                    }
                    @if found.len() > MAX_LOCATIONS {
                        li {
                            a href=(constraints::address(self.visit, &found, node)) {
                                (t!("and-more", count = found.len() - MAX_LOCATIONS))
                            }
                        }
                    }
                }
            }
        }
    }

    /// The dependencies of the resource at an index, grouped by the index of the other resource.
    fn needs(&self, at: usize) -> impl Iterator<Item = (usize, &[(&'a Constraint, &'a Dependency)])> {
        self.ties.range((at, 0)..=(at, usize::MAX)).map(|((_, on), ties)| (*on, ties.as_slice()))
    }

    fn graph(&self, graph: &Graph, number: usize) -> Html {
        // A resource in the first column has dependencies only in a cycle.
        let is_cycle = graph.places.iter().any(|(at, (column, _))| *column == 0 && self.needs(*at).next().is_some());
        let left = if is_cycle { HANDLE + 12 } else { 2 };
        let corner = |(column, row): &(usize, usize)| (left + column * GRID.0, 2 + row * GRID.1);
        let corners: BTreeMap<usize, _> = graph.places.iter().map(|(at, place)| (*at, corner(place))).collect();
        let (width, height) = corners.values().fold((0, 0), |(width, height), &(x, y)| (x.max(width), y.max(height)));
        html! {
            div.graph {
                svg width=(width + BOX.0 + 4) height=(height + BOX.1 + 4) role="group"
                    aria-label=(t!("graph", number = number)) {
                    @for (&at, &to) in &corners {
                        @for (on, ties) in self.needs(at) {
                            @if let Some(&from) = corners.get(&on) { (line(from, to, ties)) }
                        }
                    }
                    @for (&at, &corner) in &corners { (self.handle(at, corner)) (self.resource(at, corner)) }
                }
                @if graph.more > 0 { p.note { (t!("more-tied", count = graph.more)) } }
            }
        }
    }

    /// The circle before a box, which leads to the constraints by which that resource depends on others.
    fn handle(&self, at: usize, (x, y): (usize, usize)) -> Html {
        let mut found = Vec::from_iter(self.needs(at).flat_map(|(_, ties)| ties).map(|(constraint, _)| *constraint));
        found.sort_by_key(|one| &one.id);
        found.dedup_by_key(|one| &one.id);
        html! {
            @if !found.is_empty() {
                @let (x, y) = (x - HANDLE / 2, y + BOX.1 / 2);
                a.handle href=(constraints::address(self.visit, &found, &self.state.resources[at].id)) {
                    title { (parts::list(found.iter().map(|one| constraints::plain_sentence(one)))) }
                    circle cx=(x) cy=(y) r="12" {}
                    // A pencil.
                    path d=(format!("M{x} {y}m-5 5l1 -4l7 -7l3 3l-7 7z")) {}
                }
            }
        }
    }

    fn resource(&self, at: usize, (x, y): (usize, usize)) -> Html {
        let resource = &self.state.resources[at];
        let (nodes, mark) = (Vec::from_iter(resource.places()), status::mark(resource));
        let is_found = self.drawn == Some(&resource.id) || (self.search.narrows() && self.wanted.contains(&at));
        html! {
            a.box.(mark.class()).found[is_found] href=(self.resource_address(&resource.id)) {
                title { (resource.id) ": " @if nodes.is_empty() { (t!("role.stopped")) } (nodes.join(", ")) }
                rect x=(x) y=(y) width=(BOX.0) height=(BOX.1) rx="6" {}
                text.name x=(x + 10) y=(y + 18) { (shortened(&resource.id)) }
                text x=(x + 10) y=(y + 35) {
                    tspan.shape { (mark.symbol()) } " "
                    @match nodes.len() {
                        0 => (t!("role.stopped")),
                        1..=3 => (shortened(&nodes.join(", "))),
                        count => (t!("on-nodes", count = count)),
                    }
                }
            }
        }
    }
}

/// The line from the box with one corner to the handle of that with another.
fn line(from: (usize, usize), to: (usize, usize), ties: &[(&Constraint, &Dependency)]) -> Html {
    let ((from_x, from_y), (x, y)) = ((from.0 + BOX.0, from.1 + BOX.1 / 2), (to.0 - HANDLE + 1, to.1 + BOX.1 / 2));
    let bend = (GRID.0 - BOX.0 - HANDLE) / 2;
    let has = |kind| ties.iter().any(|(_, tie)| tie.verb.kind == kind);
    html! {
        g.tie.apart[ties.iter().any(|(_, tie)| !tie.verb.draws)].loose[!has(Kind::Colocation)] role="img" {
            title { (parts::list(ties.iter().map(|(_, tie)| constraints::plain_tie(tie)))) }
            path
                d=(format!(
                    "M{from_x} {from_y}C{} {from_y} {} {y} {} {y}h9",
                    from_x + bend, x.saturating_sub(bend), x - 9
                )) {}
            @if has(Kind::Order) { path.head d=(format!("M{x} {y}l-9 -5v10z")) {} }
        }
    }
}

fn shortened(text: &str) -> String {
    let is_long = text.chars().count() > CHARACTERS;
    if is_long { text.chars().take(CHARACTERS - 1).chain(['…']).collect() } else { text.to_owned() }
}
