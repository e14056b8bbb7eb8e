//! Explains what triggered a transition. The combined journals show more than any one node knew at the time.

use super::transitions::BEFORE;
use super::{History, Period, Transition, triggers};
use cib_core::xml::{Document, Limits};
use harness_node::journal::{Entry, Kind};
use policy_core::coordinator::controller::Event;
use std::collections::BTreeSet;

/// A decision goes on with the work of one that ended less than this many milliseconds before.
const CONTINUATION_MS: i64 = 1_000;
/// How many decisions back the first reason is looked for.
const CONTINUED: usize = 8;
/// The execution status of an operation whose agent is missing.
const NO_AGENT: i32 = 7;
/// The maximum number of failures that are named for one decision.
const NAMED: usize = 3;

/// The reasons for a decision in short: lost nodes, cuts of the network and failed operations, then those that its
/// coordinator gives.
pub fn reasons(history: &History, all: &[Transition], at: usize) -> String {
    let (mut found, causes) = own_reasons(history, all, at);
    // Agents change attributes as they stop, and so cut one recovery into several decisions.
    let mut earlier = std::iter::successors(continued(all, at), |&at| continued(all, at)).take(CONTINUED);
    if found.is_empty() && causes.iter().all(|cause| cause == Event::ATTRIBUTE_CHANGED) {
        let with_reasons = |at| Some(own_reasons(history, all, at).0).filter(|found| !found.is_empty());
        found = earlier.find_map(with_reasons).unwrap_or_default();
    }
    found.extend(causes);
    let mut said = BTreeSet::new();
    found.retain(|reason| said.insert(reason.clone()));
    policy_core::display::report::printable(&found.join(", ")).into_owned()
}

/// The decision of the same coordinator that ended just before this one began.
fn continued(all: &[Transition], at: usize) -> Option<usize> {
    let before = all[..at].iter().rposition(|other| other.node == all[at].node && !other.is_empty())?;
    (all[at].start - all[before].end? < CONTINUATION_MS).then_some(before)
}

/// What the journals tell of the time since the last decision, and those of the coordinator's reasons that add to it.
fn own_reasons(history: &History, all: &[Transition], at: usize) -> (Vec<String>, Vec<String>) {
    let one = &all[at];
    let after = |counts: fn(&Transition) -> bool| {
        let previous = all[..at].iter().rev().find(|other| other.node == one.node && counts(other));
        let from = previous.map_or(i64::MIN, |previous| previous.start).max(one.start - BEFORE);
        Period { from: Some(from), to: Some(one.start + 1) }
    };
    let since = after(|other| !other.is_empty());
    let (mut reasons, mut causes) = (Vec::new(), one.causes.clone());
    for entry in journal(history, &one.node).iter().filter(|entry| since.has(entry.time)) {
        reasons.extend(partition(history, entry).or_else(|| healed(history, entry)));
    }
    let is_loss = |entry: &&Entry| about(entry, "lost").is_some() && partition(history, entry).is_none();
    let losses: Vec<&Entry> = triggers(history, all, at).into_iter().filter(is_loss).collect();
    if losses.is_empty() && !reasons.is_empty() {
        causes.retain(|cause| cause != Event::NODE_FAILURE);
    }
    reasons.extend(losses.into_iter().map(|entry| entry.text.clone()));
    let is_its = |entry: &&Entry| entry.is_fault() && entry.dc.as_ref().is_none_or(|dc| *dc == one.node);
    // A decision to do nothing has also dealt with the failures before it.
    for entry in history.entries(after(|other| !other.replaced)).into_iter().filter(is_its).take(NAMED) {
        reasons.push(fault(history, entry));
        causes.retain(|cause| cause != Event::OPERATION_FAILED);
    }
    (reasons, causes)
}

/// The cause behind an entry about a lost node or a failed operation.
pub fn fault(history: &History, entry: &Entry) -> String {
    partition(history, entry).or_else(|| missing_agent(history, entry)).unwrap_or_else(|| entry.text.clone())
}

fn journal<'h>(history: &'h History, node: &str) -> &'h [Entry] {
    history.parts.iter().find(|part| part.node == node).map_or(&[], |part| &part.entries)
}

/// The other node that has `joined` or was `lost`.
fn about<'e>(entry: &'e Entry, what: &str) -> Option<&'e str> {
    let is_it = entry.kind == Kind::Node && entry.operation.as_deref() == Some(what);
    entry.target.as_deref().filter(|target| is_it && *target != entry.node)
}

/// The nodes that were lost together with the one in this entry.
fn lost_with<'h>(history: &'h History, loss: &Entry) -> BTreeSet<&'h str> {
    let together = |entry: &&Entry| entry.ring == loss.ring && (entry.time - loss.time).abs() < BEFORE;
    journal(history, &loss.node).iter().filter(together).filter_map(|entry| about(entry, "lost")).collect()
}

/// The two sides of a partition, as text. Nodes that lose each other at the same time are both running, so the network
/// has failed.
fn sides(history: &History, loss: &Entry) -> Option<String> {
    let other = about(loss, "lost")?;
    // Nodes in a rolling restart also lose each other, but rejoin in between.
    let met = |first: &Entry, second: &Entry| {
        let mut between =
            journal(history, &first.node).iter().filter(|entry| (first.time..second.time).contains(&entry.time));
        between.any(|entry| about(entry, "joined") == Some(&second.node))
    };
    let near = journal(history, other).iter().filter(|entry| (entry.time - loss.time).abs() < BEFORE);
    let mut answers = near.filter(|entry| about(entry, "lost") == Some(&loss.node));
    let answer = answers.find(|answer| !met(loss, answer) && !met(answer, loss))?;
    let mut sides = [loss, answer].map(|loss| Vec::from_iter(lost_with(history, loss)).join(" "));
    sides.sort();
    Some(format!("[ {} ] and [ {} ]", sides[0], sides[1]))
}

/// Describes the loss of a node if it was a network partition, or looks like one.
fn partition(history: &History, loss: &Entry) -> Option<String> {
    let other = about(loss, "lost")?;
    if let Some(sides) = sides(history, loss) {
        return Some(format!("the network was cut between {sides}"));
    }
    let lost = Vec::from_iter(lost_with(history, loss));
    let is_isolated = lost.len() > 1 && !loss.quorate && journal(history, other).is_empty();
    is_isolated.then(|| format!("{} is cut off from [ {} ], or they all went down at once", loss.node, lost.join(" ")))
}

/// Describes the return of a node after a partition.
fn healed(history: &History, join: &Entry) -> Option<String> {
    let other = about(join, "joined")?;
    let mut before = journal(history, &join.node)
        .iter()
        .rev()
        .filter(|entry| entry.time < join.time && entry.incarnation == join.incarnation);
    let loss = before.find(|entry| about(entry, "lost") == Some(other))?;
    Some(format!("the cut between {} is over", sides(history, loss)?))
}

fn missing_agent(history: &History, entry: &Entry) -> Option<String> {
    entry.result.as_ref().filter(|result| result.status == NO_AGENT)?;
    let (resource, node) = (entry.resource.as_deref()?.split(':').next()?, entry.target.as_ref()?);
    let cib = Document::parse_with(history.cib.as_ref()?, &Limits::file()).ok()?;
    let defined =
        cib.descendants(cib.root()).find(|&one| cib.id(one) == Some(resource) && cib.attr(one, "class").is_some())?;
    let agent: Vec<&str> =
        ["class", "provider", "type"].into_iter().filter_map(|name| cib.attr(defined, name)).collect();
    Some(format!("the agent {} of {resource} is not installed on {node}", agent.join(":")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Part;

    /// What is said about the first of these events: time, writer, what happened, and to which node.
    fn first_fault(events: &[(i64, &str, &str, &str)]) -> String {
        let entry = |&(time, node, what, target): &(i64, &str, &str, &str)| {
            let mut entry = Entry::new(node, Kind::Node, &format!("{target} {what}"));
            (entry.time, entry.operation, entry.target) = (time, Some(what.to_owned()), Some(target.to_owned()));
            entry
        };
        let part = |node: &str| {
            let entries = events.iter().filter(|event| event.1 == node).map(entry).collect();
            Part { node: node.to_owned(), entries, inputs: Vec::new() }
        };
        fault(&History { parts: ["n1", "n2", "n3"].map(part).into(), ..History::default() }, &entry(&events[0]))
    }

    #[test]
    fn a_cut_is_blamed_and_not_the_node_that_survived_it() {
        let events = [(1, "n3", "lost", "n1"), (2, "n3", "lost", "n2"), (3, "n1", "lost", "n3")];
        assert_eq!(first_fault(&events), "the network was cut between [ n1 n2 ] and [ n3 ]");
        assert!(first_fault(&events[..2]).starts_with("n3 is cut off from [ n1 n2 ]"));
        assert_eq!(first_fault(&events[2..]), "n3 lost");
    }

    #[test]
    fn a_recovery_keeps_its_reason_through_all_its_decisions() {
        let mut loss = Entry::new("n1", Kind::Node, "n2 lost");
        (loss.time, loss.operation, loss.target) = (900, Some("lost".to_owned()), Some("n2".to_owned()));
        loss.severity = harness_node::journal::Severity::Warning;
        let part = Part { node: "n1".to_owned(), entries: vec![loss], inputs: Vec::new() };
        let history = History { parts: vec![part], ..History::default() };
        let all = [1_000, 1_300, 1_600, 9_000].map(|start| Transition {
            node: "n1".to_owned(),
            input: None,
            number: Some(start),
            start,
            end: Some(start + 200),
            tally: Some([1, 0, 0]),
            replaced: false,
            causes: vec![Event::ATTRIBUTE_CHANGED.to_owned()],
            tags: Vec::new(),
        });
        assert_eq!(reasons(&history, &all, 2), "n2 lost, Transient attribute change");
        assert_eq!(reasons(&history, &all, 3), "Transient attribute change");
    }

    #[test]
    fn a_rolling_restart_is_not_a_partition() {
        assert_eq!(
            first_fault(&[(1, "n1", "lost", "n2"), (2, "n1", "joined", "n2"), (3, "n2", "lost", "n1")]),
            "n2 lost"
        );
    }
}
