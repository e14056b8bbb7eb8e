//! One moment of the cluster, at an address that can be sent to a colleague.

use super::history::{LATEST, gaps};
use super::parts::{self, DAY, HOUR, MINUTE, Mark, section};
use super::{Context, Page, lanes};
use crate::snapshot::Snapshot;
use crate::texts::t;
use crate::timeline::Bar;
use harness_client::history::time_of_day;
use maud::html;

/// The maximum numbers of resources for each node, and of events on each side of the moment.
const NAMED: usize = 60;
const EVENTS: usize = 10;

pub(super) fn page(visit: &Context<'_>, snapshot: &Snapshot) -> Option<Page> {
    let at = visit.word("at").parse::<i64>().ok().filter(|at| (0..LATEST).contains(at))?.min(visit.now());
    let journal = visit.journal(at - DAY);
    let known = lanes::known(visit, &snapshot.state, &journal, at);
    let holds = |bar: &Bar| (bar.from..bar.to).contains(&at);
    let incidents = parts::incidents_of(journal.between(at - HOUR, at + 10 * MINUTE), &[]);
    let (before, after) = incidents.split_at(incidents.partition_point(|incident| incident.entry.time <= at));
    let around = format!("/history?from={}&to={}", at - 5 * MINUTE, at + 5 * MINUTE);
    let content = html! {
        h1 { (t!("moment-title", time = parts::time(at))) }
        p.note { (t!("moment-about")) }
        div.buttons {
            button #copy type="button" hidden data-done=(t!("copied")) { (t!("copy-link")) }
            a.button href=(around) { (t!("around-it")) }
        }
        div #gaps { (gaps(&journal)) }
        (section("ran-where", html! {
            table { tbody {
                @for lane in known.lanes(at, at) {
                    @let running: Vec<_> = lane.resources.iter().filter(|(_, bars)| bars.iter().any(holds)).collect();
                    tr {
                        th scope="row" { (parts::node(&lane.node)) }
                        td {
                            @if lane.up.iter().any(holds) {
                                (Mark::Good.with(t!("node-online")))
                            } @else {
                                (Mark::Off.with(t!("node-offline")))
                            }
                        }
                        td {
                            (parts::list(running.iter().take(NAMED).map(|(id, _)| parts::resource(id))))
                            @if running.len() > NAMED { ". " (t!("and-more", count = running.len() - NAMED)) }
                        }
                    }
                }
            } }
        }))
        @if !before.is_empty() {
            (section("until-then", parts::incident_list(&before[before.len().saturating_sub(EVENTS)..])))
        }
        @if !after.is_empty() { (section("afterwards", parts::incident_list(after.iter().take(EVENTS)))) }
    };
    Some(Page { title: t!("moment-title", time = time_of_day(at)), menu: "/history", live: journal.is_coming, content })
}
