//! Parses events: the words after `at T`.

use super::parse::{Lines, block, network, node, on_link, place};
use super::step::{command, is_command, step};
use super::words::Words;
use super::{Action, AgentFault, Between, DiskFault, Event, Scenario, ScenarioError, Stretch};

pub(super) const VERBS: &str = "an event: crash, boot, stop, die, pause, partition, cut, mend, heal, network, clock, \
    calendar, disk, erase, standby, online, configure, crm, kill, agent, agents, save, push, delete, modify, \
    failcount, upgrade, pacemaker, confirm, unreachable, list, suspend, revert, remove, add, arbiter, \
    totem, reload, watchdog, lag, sigkill, starts, reset, mark, relocate, uninstall, on";

pub(super) fn action(s: &Scenario, words: &mut Words<'_>, lines: &mut Lines<'_>) -> Result<Action, ScenarioError> {
    if is_command(words) {
        return command(s, words).map(Action::Step);
    }
    Ok(Action::Event(match words.next(VERBS)? {
        "crash" => Event::Crash(place(s, words)?),
        "boot" => Event::Boot(place(s, words)?),
        "stop" => Event::Stop(place(s, words)?),
        "standby" => Event::Standby(place(s, words)?),
        "online" => Event::Online(place(s, words)?),
        "heal" => Event::Heal,
        "network" => {
            let (setting, link) = network(s, words)?;
            Event::Network(setting, link)
        }
        "pause" => Event::Pause(place(s, words)?, words.after("for")?.duration()?),
        "partition" => partition(s, words)?,
        "cut" => Event::Cut(stretch(s, words)?),
        "mend" => Event::Mend(stretch(s, words)?),
        "die" => Event::Die(node(s, words)?),
        "erase" => Event::Erase(node(s, words)?),
        "clock" => Event::Jump(node(s, words)?, words.after("jumps")?.duration()?),
        "calendar" => Event::Calendar(node(s, words)?, words.after("off")?.after("by")?.signed_seconds()?),
        "disk" => Event::Disk(node(s, words)?, disk(words)?),
        "configure" => Event::Configure(block(words, lines)?, words.line() + 1),
        "crm" => Event::Crm(words.rest().to_owned()),
        "kill" => Event::Kill(words.next("a resource")?.to_owned(), place(s, words.after("on")?)?),
        "agent" => agent(s, words)?,
        "agents" => words.expect("well").map(|()| Event::AgentsWell)?,
        verb => return step(verb, s, words).map(Action::Step),
    }))
}

fn partition(s: &Scenario, words: &mut Words<'_>) -> Result<Event, ScenarioError> {
    let mut sides = vec![Vec::new()];
    while !words.is_done() {
        if words.accept("|") {
            sides.push(Vec::new());
        } else {
            let name = place(s, words)?;
            sides.last_mut().expect("never empty").push(name);
        }
    }
    if sides.len() < 2 || sides.iter().any(Vec::is_empty) {
        return Err(words.expected("nodes on both sides of '|'"));
    }
    Ok(Event::Partition(sides))
}

fn agent(s: &Scenario, words: &mut Words<'_>) -> Result<Event, ScenarioError> {
    let resource = words.next("a resource")?.to_owned();
    let verbs = ["fails", "hangs", "lies", "takes"];
    let action = match words.peek() {
        Some(word) if !verbs.contains(&word) => Some(words.next("")?.to_owned()),
        _ => None,
    };
    let fault = match words.next("'fails with RC', 'hangs', 'lies' or 'takes D'")? {
        "fails" => AgentFault::Fails(words.after("with")?.number("an exit code from 0 to 255")?),
        "hangs" => AgentFault::Hangs,
        "lies" => AgentFault::Lies,
        "takes" => AgentFault::Slow(words.duration()?),
        _ => return Err(words.reject("'fails with RC', 'hangs', 'lies' or 'takes D'")),
    };
    let at = if words.accept("on") { Some(place(s, words)?) } else { None };
    let times = if words.is_done() {
        None
    } else {
        let times = words.number("a count, as in '3 times'")?;
        words.expect("times")?;
        Some(times)
    };
    Ok(Event::Agent { resource, action, fault, node: at, times })
}

/// `A -> B`, `A <-> B`, `A` or `all`, and perhaps on one link only.
fn stretch(s: &Scenario, words: &mut Words<'_>) -> Result<Stretch, ScenarioError> {
    let between = if !s.nodes.iter().any(|n| n == "all") && words.accept("all") {
        Between::All
    } else {
        let from = place(s, words)?;
        let both = words.accept("<->");
        if both || words.accept("->") {
            Between::Pair(from, place(s, words)?, both)
        } else if words.is_done() || words.peek() == Some("on") {
            Between::Node(from)
        } else {
            return Err(words.expected("'->', '<->' or 'on link L'"));
        }
    };
    Ok(Stretch { between, link: on_link(s, words)? })
}

fn disk(words: &mut Words<'_>) -> Result<DiskFault, ScenarioError> {
    const WORDS: &str = "'full', 'well' or 'slow D'";
    match words.next(WORDS)? {
        "full" => Ok(DiskFault::Full),
        "well" => Ok(DiskFault::Well),
        "slow" => words.duration().map(DiskFault::Slow),
        _ => Err(words.reject(WORDS)),
    }
}
