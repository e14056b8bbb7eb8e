//! Upgrades, gray failures and commands of operators.

use super::event::VERBS;
use super::parse::{node, nodes, nodes_before, place};
use super::words::Words;
use super::write::span;
use super::{ArbiterFault, CibEdit, ProcessFault, Scenario, ScenarioError};
use crate::tools;
use std::fmt;
use std::time::Duration;

/// An upgrade, a gray failure or an operator's command. [`Event`](super::Event) has the basic faults.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// `upgrade NODE`: it leaves the cluster if it runs, gets this release, and starts again.
    Upgrade(String),
    /// `confirm upgrade [without NODE...]`: an operator confirms the upgrade, on the coordinator unless that runs
    /// Pacemaker.
    Confirm(Vec<String>),
    /// `unreachable NODE`: the network tells all others that nothing listens at its ports and that its connections are
    /// closed, although it is alive.
    Unreachable(String),
    /// `list NODE NODE...`: from its next start on, the first one's `corosync.conf` names only these nodes.
    List(String, Vec<String>),
    /// `totem KEY MILLISECONDS on NODE...`: their `corosync.conf` gets this `token`, `token_coefficient` or
    /// `consensus`. It takes effect at their next start or reload.
    Timer(String, u32, Vec<String>),
    /// `reload NODE...`: those of them that run read their `corosync.conf` again.
    Reload(Vec<String>),
    /// `suspend NODE... for D`: guests are suspended, with their clocks.
    Suspend(Vec<String>, Duration),
    /// `revert NODE by D`: a guest is rolled back to a snapshot of this age: its node's memory, its disk and its clock.
    /// Its services stay as they are. Nothing happens unless the node ran then and runs now. If it does not notice
    /// [LK-25.2], its next message breaks the order of the ring.
    Revert(String, Duration),
    /// `remove NODE`: all other nodes take it out of their `corosync.conf`, while they run.
    Remove(String),
    /// `add NODE`: a new machine with this name, an empty disk and a new id is listed by all, and boots. The old one is
    /// switched off.
    Add(String),
    /// `pacemaker NODE`: it leaves the cluster if it runs, and starts again as a Pacemaker, with the node's copy of the
    /// CIB. `upgrade` is the reverse, and takes Pacemaker's CIB over.
    Pacemaker(String),
    /// `arbiter down`, `arbiter up`, `arbiter cut NODE`, `arbiter mend NODE`, `arbiter reset NODE`.
    Arbiter(ArbiterFault),
    /// A fault of a node's processes.
    Process(String, ProcessFault),
    /// `save cib`, `push cib`, `delete history NODE` and the like.
    Cib(CibEdit),
    /// `[on NODE] COMMAND`: an administrator types one of the [commands](tools::NAMES), by default on the coordinator.
    Command(Option<String>, String),
    /// `mark`: an administrator changes the configuration on any node. If that is acknowledged, it must be kept.
    Mark,
    /// `relocate RESOURCE to NODE`: an administrator stops a service by hand and starts it on this node, or moves its
    /// promoted role there. Nothing happens unless it is unmanaged, and the whole cluster is up and idle.
    Relocate(String, String),
    /// `uninstall RESOURCE on NODE`: its agent is missing there until `agents well`. The service keeps running.
    Uninstall(String, String),
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Upgrade(node) => write!(f, "upgrade {node}"),
            Step::Pacemaker(node) => write!(f, "pacemaker {node}"),
            Step::Confirm(without) if without.is_empty() => f.write_str("confirm upgrade"),
            Step::Confirm(without) => write!(f, "confirm upgrade without {}", without.join(" ")),
            Step::Unreachable(node) => write!(f, "unreachable {node}"),
            Step::Process(node, fault) => fault.write(node, f),
            Step::Command(Some(node), line) => write!(f, "on {node} {line}"),
            Step::Command(None, line) => f.write_str(line),
            Step::Mark => f.write_str("mark"),
            Step::Relocate(resource, node) => write!(f, "relocate {resource} to {node}"),
            Step::Uninstall(resource, node) => write!(f, "uninstall {resource} on {node}"),
            Step::Cib(edit) => edit.fmt(f),
            Step::Remove(node) => write!(f, "remove {node}"),
            Step::Arbiter(fault) => write!(f, "arbiter {fault}"),
            Step::Add(node) => write!(f, "add {node}"),
            Step::List(node, listed) => write!(f, "list {node} {}", listed.join(" ")),
            Step::Timer(key, milliseconds, nodes) => write!(f, "totem {key} {milliseconds} on {}", nodes.join(" ")),
            Step::Reload(nodes) => write!(f, "reload {}", nodes.join(" ")),
            Step::Suspend(guests, time) => write!(f, "suspend {} for {}", guests.join(" "), span(*time)),
            Step::Revert(node, age) => write!(f, "revert {node} by {}", span(*age)),
        }
    }
}

/// Reads the words after the verb of a step.
pub(super) fn step(verb: &str, s: &Scenario, words: &mut Words<'_>) -> Result<Step, ScenarioError> {
    Ok(match verb {
        "upgrade" => Step::Upgrade(node(s, words)?),
        "downgrade" => return Err(words.unsupported("'upgrade NODE', which restarts the node")),
        "pacemaker" => Step::Pacemaker(node(s, words)?),
        "unreachable" => Step::Unreachable(node(s, words)?),
        "save" | "push" | "delete" | "modify" | "failcount" => Step::Cib(CibEdit::read(verb, s, words)?),
        "mark" => Step::Mark,
        "relocate" => Step::Relocate(words.next("a resource")?.to_owned(), node(s, words.after("to")?)?),
        "uninstall" => Step::Uninstall(words.next("a resource")?.to_owned(), place(s, words.after("on")?)?),
        "remove" => Step::Remove(node(s, words)?),
        "add" => Step::Add(node(s, words)?),
        "arbiter" => Step::Arbiter(arbiter_fault(s, words)?),
        "list" => Step::List(node(s, words)?, nodes(s, words)?),
        "totem" => {
            let is_timer = |key: &str| matches!(key, "token" | "token_coefficient" | "consensus");
            let key = words.parsed("'token', 'token_coefficient' or 'consensus'", |it| is_timer(it).then_some(it))?;
            Step::Timer(key.to_owned(), words.number("a number of milliseconds")?, nodes(s, words.after("on")?)?)
        }
        "reload" => Step::Reload(nodes(s, words)?),
        "watchdog" => {
            let timeout = if words.accept("none") { None } else { Some(words.duration()?) };
            Step::Process(node(s, words)?, ProcessFault::Watchdog(timeout))
        }
        "sigkill" | "starts" | "reset" | "lag" => ProcessFault::read(verb, s, words)?,
        "revert" => Step::Revert(node(s, words)?, words.after("by")?.duration()?),
        "suspend" => Step::Suspend(nodes_before("for", s, words)?, words.duration()?),
        "confirm" => {
            let without = words.after("upgrade")?.accept("without");
            Step::Confirm(if without { nodes(s, words)? } else { Vec::new() })
        }
        _ => return Err(words.reject(VERBS)),
    })
}

/// Whether the words after `at T` are a [`Step::Command`]. Most lines of `crm` are an [`Event`](super::Event).
pub(super) fn is_command(words: &Words<'_>) -> bool {
    match [0, 1, 2].map(|further| words.peek_at(further).unwrap_or_default()) {
        ["on", ..]
        | ["crm", "configure", "assist" | "erase" | "get_property" | "schema" | "show" | "upgrade" | "verify"] => true,
        ["crm", "node", "standby"] => (3..).map_while(|further| words.peek_at(further)).last() == Some("reboot"),
        [name, ..] => name != "crm" && tools::NAMES.contains(&name),
    }
}

pub(super) fn command(s: &Scenario, words: &mut Words<'_>) -> Result<Step, ScenarioError> {
    let place = words.accept("on").then(|| node(s, words)).transpose()?;
    if !words.peek().is_some_and(|name| tools::NAMES.contains(&name)) {
        return Err(words.expected(&format!("a command: {}", tools::NAMES.join(", "))));
    }
    Ok(Step::Command(place, words.rest().to_owned()))
}

fn arbiter_fault(s: &Scenario, words: &mut Words<'_>) -> Result<ArbiterFault, ScenarioError> {
    if words.accept("down") {
        Ok(ArbiterFault::Down)
    } else if words.accept("up") {
        Ok(ArbiterFault::Up)
    } else if words.accept("cut") {
        node(s, words).map(ArbiterFault::Cut)
    } else if words.accept("mend") {
        node(s, words).map(ArbiterFault::Mend)
    } else if words.accept("reset") {
        node(s, words).map(ArbiterFault::Reset)
    } else {
        Err(words.expected("'down', 'up', 'cut NODE', 'mend NODE' or 'reset NODE'"))
    }
}
