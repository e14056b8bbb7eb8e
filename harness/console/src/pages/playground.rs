//! The switches of a playground, and a tour through a first failover.

use super::parts::{self, HOUR, Mark, section};
use super::{Context, status};
use crate::exchange::Reply;
use crate::locked;
use crate::texts::{self, t};
use harness_client::playground::{Controls, Machine, Status};
use maud::{Html, html};
use std::sync::Mutex;
use std::time::Instant;

/// The service that the tour is about.
const WEB: &str = "web";

/// How far the tour has come.
#[derive(Clone)]
enum Tour {
    Ahead,
    /// This machine has lost its power at this time, in milliseconds since 1970.
    Killed(String, i64),
    Over,
}

/// A playground, and the progress of its tour.
pub(super) struct Playground {
    controls: Controls,
    tour: Mutex<Tour>,
}

impl Playground {
    pub(super) fn new(controls: Controls) -> Playground {
        Playground { controls, tour: Mutex::new(Tour::Ahead) }
    }
}

/// Does what a button says. `tour` and `end-tour` are steps of the tour.
pub(super) fn play(visit: &Context<'_>) -> Reply {
    let Some(playground) = &visit.site.playground else { return visit.reply(None) };
    let (name, time) = (visit.word("name"), visit.now());
    let done = match visit.word("verb") {
        "tour" => playground.controls.perform("kill", name).map(|()| Some(Tour::Killed(name.to_owned(), time))),
        "end-tour" => Ok(Some(Tour::Over)),
        verb => playground.controls.perform(verb, name).map(|()| None),
    };
    if let Ok(Some(step)) = &done {
        *locked(&playground.tour) = step.clone();
    }
    *locked(&visit.site.pressed) =
        Some((done.map(|_| String::new()).map_err(|error| error.to_string()), Instant::now()));
    Reply::to("/")
}

/// Its label has the key `play.VERB`.
fn button(visit: &Context<'_>, verb: &str, name: &str) -> Html {
    html! {
        form #{ "play-" (verb) "-" (name) } method="post" action="/play" {
            (visit.key())
            input type="hidden" name="verb" value=(verb);
            input type="hidden" name="name" value=(name);
            button.main[verb == "tour"] { (t!(&format!("play.{verb}"), name = name)) }
        }
    }
}

/// A machine's state, and the commands that apply in it.
fn state(machine: &Machine) -> (Html, Vec<&'static str>) {
    if !machine.power {
        let mend = (!machine.connected).then_some("mend");
        return (Mark::Off.with(t!("machine-off")), ["start"].into_iter().chain(mend).collect());
    }
    let faults = [
        (!machine.connected, "machine-cut"),
        (machine.paused, "machine-paused"),
        (machine.slow, "machine-slow"),
        (machine.full, "machine-full"),
    ];
    let faults: Vec<Html> = faults.into_iter().filter(|(is, _)| *is).map(|(_, key)| t!(key)).collect();
    let mut verbs = vec!["kill", if machine.connected { "cut" } else { "mend" }];
    verbs.extend(if machine.paused || machine.slow { &["resume"][..] } else { &["pause", "slow"] });
    verbs.push(if machine.full { "free" } else { "fill" });
    (if faults.is_empty() { Mark::Good.with(t!("machine-on")) } else { Mark::Care.with(parts::list(faults)) }, verbs)
}

/// The tour and the switches; nothing if this is no playground.
pub(super) fn panel(visit: &Context<'_>) -> Html {
    let playground = visit.site.playground.as_ref().filter(|_| visit.may_change);
    let Some((playground, snapshot)) = playground.and_then(|it| Some((it, it.controls.query()?))) else {
        return Html::default();
    };
    let switches = html! {
        @for machine in &snapshot.machines {
            @let (state, verbs) = state(machine);
            div.machine #{ "machine-" (machine.name) } {
                span { strong { (machine.name) } " " (state) }
                div.buttons { @for verb in verbs { (button(visit, verb, &machine.name)) } }
            }
        }
        div.machine #services {
            a href=(snapshot.web) target="_blank" rel="noopener" { (t!("the-shop")) }
            div.buttons { @for service in &snapshot.services { (button(visit, "kill", &service.name)) } }
        }
        (status::said(visit))
    };
    let step = locked(&playground.tour).clone();
    html! { (tour(visit, &step, &snapshot)) (section("playground", switches)) }
}

fn tour(visit: &Context<'_>, step: &Tour, snapshot: &Status) -> Html {
    let place = snapshot.services.iter().find(|service| service.name == WEB).map(|service| service.machine.as_str());
    let shop = html! { a href=(snapshot.web) target="_blank" rel="noopener" { (snapshot.web) } };
    let (number, text, action) = match (step, place) {
        (Tour::Over, _) | (Tour::Ahead, None) => return Html::default(),
        (Tour::Ahead, Some(node)) => (1, t!("tour-begin", node = node, shop = shop), button(visit, "tour", node)),
        (Tour::Killed(victim, _), None) => (2, t!("tour-wait", node = victim), Html::default()),
        (Tour::Killed(victim, time), Some(node)) => {
            let journal = visit.journal(time - HOUR);
            let incidents = parts::incidents_of(journal.between(time - HOUR, i64::MAX), &[WEB]);
            let incident = incidents.iter().find(|incident| incident.entry.time >= *time);
            let is_back = incident.is_some()
                && visit.snapshot().and_then(|it| it.state.node(victim)).is_some_and(|it| it.online && !it.unclean);
            let text = html! {
                @if let Some(incident) = incident { strong { (texts::with_links(&incident.sentence)) "." } " " }
                (t!(if is_back { "tour-end" } else { "tour-moved" }, victim = victim, node = node))
            };
            (
                if is_back { 4 } else { 3 },
                text,
                html! { @if is_back { a.button href="/history" { (t!("tour-history")) } } },
            )
        }
    };
    html! {
        section.tour #tour aria-labelledby="tour-title" {
            h2 #tour-title { (t!("tour-title", number = number)) }
            p role="status" { (text) }
            div.buttons { (action) (button(visit, "end-tour", "")) }
        }
    }
}
