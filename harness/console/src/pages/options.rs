//! The options of the cluster, with what they do.

use super::parts::{address, section};
use super::{Context, Page};
use crate::snapshot::State;
use crate::tasks::about_option;
use crate::texts::t;
use cib_core::options::{CLUSTER_OPTIONS, Category, ClusterOption};
use maud::html;

pub(super) fn page(visit: &Context<'_>, state: &State) -> Page {
    let part = |option: &ClusterOption| match (option.category, state.option(option)) {
        (Category::Generated, _) | (Category::Deprecated, None) => None,
        (_, Some(_)) => Some("options-set"),
        // The fencing option concerns every administrator.
        (Category::Advanced, None) if option.name != "fencing-enabled" => Some("options-advanced"),
        (_, None) => Some("options-usual"),
    };
    let row = |option: &ClusterOption| {
        let name = option.older_name.unwrap_or(option.name);
        html! {
            li {
                @if visit.has_buttons() {
                    a href=(address("/task", &[("option", name)])) { (name) }
                } @else {
                    strong { (name) }
                }
                " " code { (state.option(option).or(option.default).unwrap_or_default()) }
                p.note { (about_option(option)) }
            }
        }
    };
    let content = html! {
        h1 { (t!("options-title")) }
        @for key in ["options-set", "options-usual", "options-advanced"] {
            @let options: Vec<_> = CLUSTER_OPTIONS.iter().filter(|option| part(option) == Some(key)).collect();
            @if !options.is_empty() {
                (section(key, html! { ul.options { @for option in options { (row(option)) } } }))
            }
        }
    };
    Page { title: t!("options"), menu: "/options", live: false, content }
}
