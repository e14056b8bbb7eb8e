//! Injection points: one in each period in which the state of a run stays the same.

use crate::Simulation;
use agents::model::Role;
use agents::standard::{Call, Standard};
use policy_core::coordinator::controller::State;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// What can be in flight.
pub(super) const ACTIONS: [&str; 14] = [
    "start",
    "stop",
    "promote",
    "demote",
    "migrate_to",
    "migrate_from",
    "probe",
    "notify",
    "fencing",
    "unfencing",
    "membership change",
    "election",
    "join",
    "planning",
];

/// A fault takes a while to be noticed, so a period of this length gets a second point near its end.
const LONG: Duration = Duration::from_secs(5);

/// The actions of a host, and its roles.
type Facts = BTreeSet<&'static str>;

/// A state as seen from the host that a fault hits. Names and counts are left out, so that it recurs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Situation {
    here: Facts,
    elsewhere: Facts,
}

impl Situation {
    pub(super) fn actions(&self) -> impl Iterator<Item = &'static str> {
        self.here.union(&self.elsewhere).copied().filter(|fact| ACTIONS.contains(fact))
    }
}

pub(super) struct Point {
    pub(super) time: Duration,
    hosts: BTreeMap<String, Facts>,
}

impl Point {
    pub(super) fn situation(&self, host: Option<&str>) -> Situation {
        let mut situation = Situation::default();
        for (name, facts) in &self.hosts {
            (if host == Some(name) { &mut situation.here } else { &mut situation.elsewhere }).extend(facts);
        }
        situation
    }
}

fn action(call: &Call) -> Option<&'static str> {
    match (call.agent.standard == Standard::Stonith, &*call.action) {
        (true, "reboot" | "off") => Some("fencing"),
        (true, "on") => Some("unfencing"),
        (true, _) => None,
        (false, "monitor") => Some("probe"),
        (false, action) => ACTIONS.into_iter().find(|known| *known == action),
    }
}

impl Simulation {
    fn facts(&self) -> BTreeMap<String, Facts> {
        let mut hosts = BTreeMap::<String, Facts>::new();
        let mut add = |host: &str, fact: Option<&'static str>| {
            fact.into_iter().for_each(|fact| _ = hosts.entry(host.to_owned()).or_default().insert(fact));
        };
        for host in &self.hosts {
            add(&host.name, host.node.is_none().then_some("down"));
            let Some(node) = host.node() else { continue };
            let is_forming = node.member().status().ring.state != totem_core::ring::State::Operational;
            add(&host.name, is_forming.then_some("membership change"));
            add(&host.name, (!node.status().quorate).then_some("without quorum"));
            add(&host.name, node.is_dc().then_some("coordinator"));
            add(
                &host.name,
                match node.state() {
                    State::Election => Some("election"),
                    State::Integration | State::FinalizeJoin => Some("join"),
                    State::PolicyEngine => Some("planning"),
                    _ => None,
                },
            );
        }
        self.links.keys().for_each(|(at, _)| add(&self.hosts[*at].name, Some("connected")));
        self.oracles.iter().flat_map(|it| it.running()).for_each(|(host, call)| add(host, action(call)));
        for instance in self.world.instances() {
            add(instance.node, Some(if instance.role == Role::Promoted { "promoted" } else { "active" }));
        }
        hosts
    }

    /// Runs until `end`, and returns the points on the way. States that last less than two milliseconds, about one
    /// round of the token, get none.
    pub(super) fn injection_points(&mut self, end: Duration) -> Vec<Point> {
        let mut changes = vec![Point { time: self.now, hosts: self.facts() }];
        while self.violations().is_empty() && self.step(end) {
            let hosts = self.facts();
            if changes.last().is_some_and(|last| last.hosts != hosts) {
                changes.push(Point { time: self.now, hosts });
            }
        }
        let (second, mut points) = (Duration::from_secs(1), Vec::new());
        for (at, Point { time, hosts }) in changes.iter().enumerate() {
            let length = changes.get(at + 1).map_or(2 * second, |next| next.time - *time);
            let early = (length.as_millis() >= 2).then(|| second.min(length / 2));
            for offset in early.into_iter().chain((length > LONG).then(|| length - second)) {
                points.push(Point {
                    time: Duration::from_micros((*time + offset).as_micros() as u64),
                    hosts: hosts.clone(),
                });
            }
        }
        points
    }
}
