//! Writes scenarios, so that the events of a run can be edited and replayed.

use super::{AgentFault, At, Between, DiskFault, Event, NetworkSetting, Scenario, Script, Stretch, on_link};
use std::time::Duration;

impl Script {
    /// The script as the text of a file. Reading it gives the same script, except for line numbers.
    pub fn write(&self) -> String {
        let mut lines = [cluster(&self.scenario), timeline(&self.scenario), self.settings()].concat();
        lines.extend(self.steps.iter().map(|step| format!("at {} {}", span(step.time), step.what)));
        lines.extend(self.spared.iter().map(|it| format!("spared {} from {}", it.what.join(" "), span(it.time))));
        lines.extend(self.bug.map(|bug| format!("mutation {}", bug.name())));
        lines.extend(self.confirmed.iter().map(|it| format!("by {} format {} confirmed", span(it.time), it.what)));
        lines.extend(self.coverage.iter().map(ToString::to_string));
        lines.join("\n") + "\n"
    }

    fn settings(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(self.pacemakers.iter().map(|name| format!("pacemaker {name}")));
        lines.extend(self.votes.iter().map(|(name, votes)| format!("votes {name} {votes}")));
        lines.extend((!self.nat.is_empty()).then(|| format!("nat {}", self.nat.join(" "))));
        lines.extend((self.sequence != 0).then(|| format!("sequence {}", self.sequence)));
        lines.extend(self.ideal_agents.then(|| "agents ideal".to_owned()));
        lines.extend(self.detailed.then(|| "model detailed".to_owned()));
        lines.extend(self.refusals_fail.then(|| "refusals fail".to_owned()));
        lines.extend(self.with_oracles.then(|| "oracles on".to_owned()));
        lines.extend(self.disruptions_fail.then(|| "disruptions fail".to_owned()));
        lines.extend(self.outages_fail.then(|| "outages fail".to_owned()));
        lines.extend(self.without_record.then(|| "ownership off".to_owned()));
        lines.extend(self.without_marks.then(|| "marks off".to_owned()));
        for ((resource, action), &duration) in &self.durations {
            lines.push(format!("duration {resource} {action} {}", span(duration)));
        }
        lines.extend(self.supervision.to_string().lines().map(str::to_owned));
        lines
    }
}

fn cluster(s: &Scenario) -> Vec<String> {
    let mut lines = Vec::from_iter((!s.title.is_empty()).then(|| format!("title  {}", s.title)));
    lines.extend(s.seed.map(|seed| format!("seed   {seed}")));
    lines.push(format!("nodes  {}", s.nodes.join(" ")));
    lines.extend(s.remotes.iter().map(|remote| match &remote.container {
        Some(container) => format!("guest  {} in {container}", remote.name),
        None => format!("remote {}", remote.name),
    }));
    lines.extend((s.links > 0).then(|| format!("links  {}", s.links)));
    lines.extend(s.interfaces.iter().map(|(link, key, value)| format!("link   {link} {}", setting(key, value))));
    lines.extend(s.totem.iter().map(|(key, value)| format!("totem  {}", setting(key, value))));
    lines.extend(s.quorum.iter().map(|(key, value)| format!("quorum {}", setting(key, value))));
    lines.extend(s.network.iter().map(|&(setting, link)| describe(&Event::Network(setting, link))));
    lines.extend((!s.configuration.is_empty()).then(|| format!("\nconfigure {{\n{}}}\n", s.configuration)));
    lines
}

/// A key of `corosync.conf` and its value, which is quoted if it has several words.
fn setting(key: &str, value: &str) -> String {
    match value.split_whitespace().collect::<Vec<_>>()[..] {
        [word] => format!("{key} {word}"),
        ref words => format!("{key} \"{}\"", words.join(" ")),
    }
}

fn timeline(s: &Scenario) -> Vec<String> {
    let mut lines = Vec::from_iter(s.settles.then(|| "settles".to_owned()));
    lines.extend(s.until.map(|until| format!("until {}", span(until))));
    lines.extend(s.events.iter().map(at));
    lines.extend(s.expectations.iter().map(|it| format!("by {} {}", span(it.time), it.what)));
    for invariant in &s.invariants {
        let during = invariant.during.map_or(String::new(), |(a, b)| format!("during {}..{} ", span(a), span(b)));
        lines.push(format!("{during}{} {}", if invariant.never { "never" } else { "always" }, invariant.condition));
    }
    lines.extend(s.recoveries.iter().map(|it| format!("always {} back within {}", it.resource, span(it.within))));
    lines
}

/// An event with its time.
pub fn at(event: &At<Event>) -> String {
    format!("at {} {}", span(event.time), describe(&event.what))
}

/// Writes a time so that reading it gives the same value.
pub(super) fn span(time: Duration) -> String {
    let micros = time.as_micros();
    match (micros % 1_000_000, micros % 1000) {
        (0, _) => format!("{}s", micros / 1_000_000),
        (_, 0) => format!("{}ms", micros / 1000),
        _ => format!("{micros}us"),
    }
}

fn share(share: f64) -> String {
    let text = format!("{:.6}", share * 100.0);
    text.trim_end_matches('0').trim_end_matches('.').to_owned() + "%"
}

fn stretch(stretch: &Stretch) -> String {
    let between = match &stretch.between {
        Between::Pair(a, b, both) => format!("{a} {} {b}", if *both { "<->" } else { "->" }),
        Between::Node(node) => node.clone(),
        Between::All => "all".to_owned(),
    };
    between + &on_link(stretch.link)
}

/// An event as it is written in a scenario.
pub fn describe(event: &Event) -> String {
    match event {
        Event::Crash(n) => format!("crash {n}"),
        Event::Boot(n) => format!("boot {n}"),
        Event::Stop(n) => format!("stop {n}"),
        Event::Die(n) => format!("die {n}"),
        Event::Erase(n) => format!("erase {n}"),
        Event::Pause(n, d) => format!("pause {n} for {}", span(*d)),
        Event::Jump(n, d) => format!("clock {n} jumps {}", span(*d)),
        Event::Calendar(n, seconds) => format!("calendar {n} off by {seconds}s"),
        Event::Disk(n, DiskFault::Well) => format!("disk {n} well"),
        Event::Disk(n, DiskFault::Full) => format!("disk {n} full"),
        Event::Disk(n, DiskFault::Slow(d)) => format!("disk {n} slow {}", span(*d)),
        Event::Partition(sides) => {
            let sides: Vec<String> = sides.iter().map(|s| s.join(" ")).collect();
            format!("partition {}", sides.join(" | "))
        }
        Event::Cut(cut) => format!("cut {}", stretch(cut)),
        Event::Mend(cut) => format!("mend {}", stretch(cut)),
        Event::Heal => "heal".to_owned(),
        Event::Network(setting, link) => network(setting) + &on_link(*link),
        Event::Standby(n) => format!("standby {n}"),
        Event::Online(n) => format!("online {n}"),
        Event::Configure(text, _) => format!("configure {{\n{text}}}"),
        Event::Crm(line) => format!("crm {line}"),
        Event::Kill(r, n) => format!("kill {r} on {n}"),
        Event::Agent { resource, action, fault, node, times } => {
            agent(resource, action.as_deref(), *fault, node.as_deref(), *times)
        }
        Event::AgentsWell => "agents well".to_owned(),
    }
}

fn network(setting: &NetworkSetting) -> String {
    match setting {
        NetworkSetting::Loss(p) => format!("network loss {}", share(*p)),
        NetworkSetting::Duplicate(p) => format!("network duplicate {}", share(*p)),
        NetworkSetting::Delay(a, b) => format!("network delay {}..{}", span(*a), span(*b)),
        NetworkSetting::Spikes(p, most) => format!("network spikes {} {}", share(*p), span(*most)),
    }
}

fn agent(resource: &str, action: Option<&str>, fault: AgentFault, node: Option<&str>, times: Option<u32>) -> String {
    let mut text = format!("agent {resource}");
    if let Some(word) = action {
        text.push_str(&format!(" {word}"));
    }
    text.push_str(&match fault {
        AgentFault::Fails(rc) => format!(" fails with {rc}"),
        AgentFault::Hangs => " hangs".to_owned(),
        AgentFault::Lies => " lies".to_owned(),
        AgentFault::Slow(d) => format!(" takes {}", span(d)),
    });
    if let Some(node) = node {
        text.push_str(&format!(" on {node}"));
    }
    if let Some(times) = times {
        text.push_str(&format!(" {times} times"));
    }
    text
}
