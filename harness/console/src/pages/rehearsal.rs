//! Rehearses failures on request, and shows the last result.

use super::parts::{self, Mark, section};
use super::{Context, Page};
use crate::exchange::Reply;
use crate::locked;
use crate::texts::t;
use harness_client::history::time_of_day;
use harness_sim::rehearsal::{Problem, Rehearsal, RehearsalError, Report};
use maud::{Html, html};
use std::sync::Arc;

/// A finding links to at most this many failures.
const LINKS: usize = 8;

/// The one rehearsal that all visitors share.
#[derive(Clone, Default)]
pub(super) enum State {
    #[default]
    NotStarted,
    Running {
        done: usize,
        all: usize,
    },
    /// With the time of its input, in milliseconds since 1970.
    Done(Arc<Report>, i64),
    Failed(String),
}

/// Starts a rehearsal, unless one runs. It gets one thread, because this machine may be a node.
pub(super) fn start(visit: &Context<'_>) -> Reply {
    let mut state = locked(&visit.site.rehearsal);
    if let Some(snapshot) = visit.snapshot().filter(|_| !matches!(*state, State::Running { .. })) {
        let (shared, source, now) = (visit.site.rehearsal.clone(), visit.site.watch.source.clone(), visit.now());
        let rehearsal = Rehearsal::new(&snapshot.cib.write()).date(now / parts::SECOND).threads(1);
        let work = move || {
            let rehearsal = source.corosync_conf().iter().fold(rehearsal, |it, text| it.corosync(text));
            let progress = |done, all| *locked(&shared) = State::Running { done, all };
            let result = std::panic::catch_unwind(|| match rehearsal.run_with_progress(progress) {
                Err(RehearsalError::TooManyRuns { sample, .. }) => rehearsal.sample(sample).run_with_progress(progress),
                result => result,
            });
            *locked(&shared) = match result {
                Ok(Ok(report)) => State::Done(Arc::new(report), now),
                Ok(Err(error)) => State::Failed(error.to_string()),
                Err(_) => State::Failed("The simulator has hit a bug in this program. Please report it.".to_owned()),
            };
        };
        *state = match std::thread::Builder::new().name("rehearsal".to_owned()).spawn(work) {
            Ok(_) => State::Running { done: 0, all: 0 },
            Err(error) => State::Failed(error.to_string()),
        };
    }
    Reply::to("/rehearsal")
}

pub(super) fn page(visit: &Context<'_>) -> Option<Page> {
    let state = locked(&visit.site.rehearsal).clone();
    let is_running = matches!(state, State::Running { .. });
    let content = match (&state, visit.asked.value("failure")) {
        (State::Done(report, _), Some(failure)) => {
            let run = report.runs.iter().find(|run| run.failure == failure)?;
            html! { h1 lang="en" { (run.failure) } pre lang="en" { @for line in &run.timeline { (line) "\n" } } }
        }
        _ => html! {
            h1 { (t!("rehearsal-title")) }
            p { (t!("rehearsal-about")) }
            @if visit.may_change && !is_running {
                form method="post" action="/rehearsal" { (visit.key()) button { (t!("rehearsal-start")) } }
            }
            @match &state {
                State::NotStarted => {},
                State::Running { done, all } => p { (Mark::Busy.with(t!("rehearsal-running", done = done, all = all))) },
                State::Failed(text) => p.warning lang="en" { (text) },
                State::Done(report, time) => {
                    (section("rehearsal-findings", findings(report, *time)))
                    (section("rehearsal-matrix", matrix(report)))
                    (section("rehearsal-assumptions", html! { @for it in &report.assumptions { p lang="en" { (it) } } }))
                    (section("rehearsal-unchecked", html! { @for it in &report.unchecked { p lang="en" { (it) } } }))
                },
            }
        },
    };
    Some(Page { title: t!("rehearsal"), menu: "/rehearsal", live: is_running, content })
}

fn link(failure: &str, label: impl maud::ToHtml) -> Html {
    html! { a lang="en" href=(parts::address("/rehearsal", &[("failure", failure)])) { (label) } }
}

fn mark(problem: Option<Problem>) -> Mark {
    match problem {
        None => Mark::Good,
        Some(Problem::Interrupted | Problem::MovesBack | Problem::NotRedundant) => Mark::Care,
        Some(_) => Mark::Bad,
    }
}

fn findings(report: &Report, time: i64) -> Html {
    let failure = |&at: &usize| link(&report.runs[at].failure, &report.runs[at].failure);
    html! {
        p { strong lang="en" { (report.summary()) ". " } (t!("rehearsal-time", time = time_of_day(time))) }
        ul.options {
            @for finding in &report.findings {
                li {
                    @if finding.is_expected { (t!("rehearsal-expected")) } @else { (mark(Some(finding.problem)).with("")) }
                    " " span lang="en" { (finding) }
                    @if let Some(fix) = &finding.fix { p { (t!("rehearsal-fix")) " " span lang="en" { (fix) } } }
                    @for command in &finding.commands { p { code { (command) } } }
                    @if finding.problem != Problem::Misconfigured {
                        p.note { (parts::list(finding.runs.iter().take(LINKS).map(failure))) }
                    }
                }
            }
        }
    }
}

fn matrix(report: &Report) -> Html {
    let services = || report.runs[0].services.keys();
    html! {
        p.note { (t!("rehearsal-cells")) }
        div.matrix { table {
            tr {
                th scope="col" { (t!("rehearsal-failure")) }
                th scope="col" { (t!("rehearsal-fenced")) }
                @for id in services() { th scope="col" { (parts::resource(id)) } }
            }
            @for run in &report.runs {
                tr {
                    th scope="row" { (link(&run.failure, &run.failure)) }
                    td { (parts::nodes(&run.fenced)) }
                    @for impact in services().map(|id| run.services.get(id)) {
                        td { @if let Some(it) = impact { (link(&run.failure, mark(it.problem).with(it.to_string()))) } }
                    }
                }
            }
        } }
    }
}
