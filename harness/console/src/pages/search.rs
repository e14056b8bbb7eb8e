//! Finds resources among many, and shows long lists in pages.

use super::Visit;
use super::parts::address;
use crate::snapshot::{Resource, State};
use crate::texts::t;
use maud::{Markup, html};

/// So many rows stand on a page.
const ROWS: usize = 100;
/// The states that can be searched for. Their texts have the keys `only.NAME`.
const STATES: [&str; 4] = ["trouble", "running", "stopped", "unmanaged"];
/// Words of an address that a search, and the way to another page of rows, leave as they are.
const KEPT: [&str; 2] = ["of", "draw"];

/// What somebody looks for.
pub(super) struct Search<'v> {
    visit: &'v Visit<'v>,
    /// Parts of names, in small letters, all of which have to be there.
    words: Vec<String>,
    /// Only what runs on this node, if it is not empty.
    pub(super) node: &'v str,
    state: &'v str,
}

impl<'v> Search<'v> {
    pub(super) fn of(visit: &'v Visit<'v>) -> Search<'v> {
        let words = visit.word("q").split_whitespace().map(str::to_lowercase).collect();
        Search { visit, words, node: visit.word("node"), state: visit.word("state") }
    }

    /// Whether anything is looked for.
    pub(super) fn narrows(&self) -> bool {
        !(self.words.is_empty() && self.node.is_empty() && self.state.is_empty())
    }

    /// Whether each word stands in one of these texts.
    pub(super) fn finds(&self, texts: &[&str]) -> bool {
        self.words.iter().all(|word| texts.iter().any(|text| text.to_lowercase().contains(word)))
    }

    /// Whether a resource, or a part of it, is looked for.
    pub(super) fn admits(&self, resource: &Resource) -> bool {
        let is_so = match self.state {
            "trouble" => resource.is_trouble() || !resource.fail_counts.is_empty(),
            "running" => resource.is_active(),
            "stopped" => !resource.is_active(),
            "unmanaged" => !resource.managed,
            _ => true,
        };
        let is_there = || self.node.is_empty() || resource.places().contains(self.node);
        (is_so && self.finds(&[&resource.id, &resource.agent]) && is_there())
            || resource.children.iter().any(|part| self.admits(part))
    }

    fn kept(&self) -> impl Iterator<Item = (&str, &str)> {
        KEPT.into_iter().filter_map(|name| Some((name, self.visit.asked.value(name)?)))
    }

    /// The form. With `state`, it has filters for resources, too.
    pub(super) fn form(&self, state: Option<&State>) -> Markup {
        html! {
            form.filter #search role="search" method="get" action=(self.visit.asked.path) {
                @for (name, value) in self.kept() { input type="hidden" name=(name) value=(value); }
                input #q type="search" name="q" value=(self.visit.word("q")) aria-label=(t!("search-for")) placeholder=(t!("search-for"));
                @if let Some(state) = state {
                    select name="state" aria-label=(t!("field-state")) {
                        option value="" { (t!("any-state")) }
                        @for name in STATES { option value=(name) selected[name == self.state] { (t!(&format!("only.{name}"))) } }
                    }
                    select name="node" aria-label=(t!("field-node")) {
                        option value="" { (t!("any-node")) }
                        @for node in &state.nodes { option selected[node.name == self.node] { (node.name) } }
                    }
                }
                button { (t!("search")) }
            }
        }
    }

    /// The rows of the page that is asked for, and the way to the others.
    pub(super) fn page<'r, T>(&self, rows: &'r [T]) -> (&'r [T], Markup) {
        let last = rows.len().saturating_sub(1) / ROWS;
        let page = self.visit.word("page").parse::<usize>().unwrap_or(0).min(last);
        let (begin, end) = (page * ROWS, rows.len().min((page + 1) * ROWS));
        let to = |page: usize| {
            let words =
                [("q", self.visit.word("q")), ("state", self.state), ("node", self.node), ("page", &page.to_string())];
            address(&self.visit.asked.path, &Vec::from_iter(self.kept().chain(words)))
        };
        let way = html! {
            @if rows.is_empty() && self.narrows() { p role="status" { (t!("nothing-found")) } }
            @if last > 0 {
                p.choices {
                    (t!("rows", first = begin + 1, last = end, all = rows.len()))
                    @if page > 0 { a.button href=(to(page - 1)) { (t!("previous")) } }
                    @if page < last { a.button href=(to(page + 1)) { (t!("next")) } }
                }
            }
        };
        (&rows[begin..end], way)
    }
}
