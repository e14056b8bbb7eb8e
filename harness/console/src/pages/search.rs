//! Finds resources among many, and shows long lists in pages.

use super::Context;
use super::parts::address;
use crate::snapshot::{Resource, State};
use crate::texts::t;
use maud::{Html, html};

/// The number of rows on a page.
const ROWS: usize = 100;
/// The states that can be searched for. Their texts have the keys `only.NAME`.
const STATES: [&str; 4] = ["trouble", "running", "stopped", "unmanaged"];
/// Query parameters that searching and paging preserve.
const KEPT: [&str; 2] = ["of", "draw"];

/// A search query.
pub(super) struct Search<'v> {
    visit: &'v Context<'v>,
    /// Lower-case search terms, all of which must match.
    words: Vec<String>,
    /// Only what runs on this node, if it is not empty.
    pub(super) node: &'v str,
    state: &'v str,
}

impl<'v> Search<'v> {
    pub(super) fn of(visit: &'v Context<'v>) -> Search<'v> {
        let words = visit.word("q").split_whitespace().map(str::to_lowercase).collect();
        Search { visit, words, node: visit.word("node"), state: visit.word("state") }
    }

    /// Whether anything is looked for.
    pub(super) fn narrows(&self) -> bool {
        !(self.words.is_empty() && self.node.is_empty() && self.state.is_empty())
    }

    /// Whether each term occurs in one of these texts.
    pub(super) fn finds(&self, texts: &[&str]) -> bool {
        self.words.iter().all(|word| texts.iter().any(|text| text.to_lowercase().contains(word)))
    }

    /// Whether a resource or one of its children matches.
    pub(super) fn admits(&self, resource: &Resource) -> bool {
        let is_so = match self.state {
            "trouble" => resource.needs_attention() || !resource.fail_counts.is_empty(),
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
    pub(super) fn form(&self, state: Option<&State>) -> Html {
        html! {
            form.filter #search role="search" method="get" action=(self.visit.asked.path) {
                @for (name, value) in self.kept() { input type="hidden" name=(name) value=(value); }
                input #q type="search" name="q" value=(self.visit.word("q")) aria-label=(t!("search-for"))
                    placeholder=(t!("search-for"));
                @if let Some(state) = state {
                    select name="state" aria-label=(t!("field-state")) {
                        option value="" { (t!("any-state")) }
                        @for name in STATES {
                            option value=(name) selected[name == self.state] { (t!(&format!("only.{name}"))) }
                        }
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

    /// The rows of the requested page, and links to the other pages.
    pub(super) fn page<'r, T>(&self, rows: &'r [T]) -> (&'r [T], Html) {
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
