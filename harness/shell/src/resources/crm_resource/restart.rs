//! Restarts a resource with everything that depends on it [TR-9].

use super::super::state::{Reading, plan};
use super::locate::is_running;
use super::wait::{PAUSE, pending, timeout};
use super::{Call, Subject, find, parameters};
use crate::failure::{Failure, TOO_LATE};
use cib_core::cib::moves::MoveRequest;
use cib_core::cib::pairs;
use cib_core::xml::Document;
use harness_client::clock::local_now;
use harness_client::forecast::complete_pending;
use policy_core::display::report::Report;
use policy_core::display::simulate::{Copy, execute_compact};
use policy_core::scheduler::actions::{find_op, op_meta};
use policy_core::scheduler::model::{Kind, Model, NodeIx, ResourceFlags, ResourceIx, Task, sym};
use std::collections::BTreeMap;
use std::time::Duration;

const UNMANAGED: u8 = 113;
/// How much longer than the timeout of its operations a step waits.
const SLACK: Duration = Duration::from_secs(5);

/// The ids of resources that run, on one node or anywhere: those of the top level, and members instead of groups.
fn active(m: &Model, node: Option<NodeIx>) -> Vec<String> {
    let parts = |&r: &ResourceIx| if m[r].kind() == Kind::Group { m[r].children.clone() } else { vec![r] };
    m.top.iter().flat_map(parts).filter(|&r| is_running(m, r, node)).map(|r| m.id(r).to_owned()).collect()
}

/// How many primitives in the resource `id` run: their start has ended, and they have not failed.
fn running(m: &Model, id: &str) -> usize {
    let runs = |&r: &ResourceIx| {
        let starts = matches!(m[r].pending, Some((Task::Start, _)));
        !m[r].active.is_empty() && !starts && !m[r].is(ResourceFlags::FAILED)
    };
    m.resource(id).into_iter().flat_map(|r| m.leaves(r)).filter(runs).count()
}

fn without(list: &[String], gone: &[String]) -> Vec<String> {
    list.iter().filter(|id| !gone.contains(id)).cloned().collect()
}

/// The state after the pending operations and the next transition, if nothing fails.
fn predicted(mut document: Document) -> Result<Model, Failure> {
    complete_pending(&mut document);
    let (plan, clock) = (plan(&document)?, local_now().epoch_seconds());
    execute_compact(&mut Copy::new(&mut document, clock, false), &plan.model, &plan.graph, &[], &mut Report::new());
    Ok(Reading::from(document)?.model)
}

/// How the resource is stopped.
enum StopMethod {
    /// Its clone or bundle is banned from this node.
    Ban { node: String },
    /// Its target role is set to stopped. `before` is the previous value.
    Role { before: Option<String> },
}

pub(super) fn restart(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let (m, found) = (subject.model(), subject.resource()?);
    let r = m.bundle_of(found).unwrap_or(found);
    let place = subject.node.map(|node| m.node_name(node).to_owned());
    // Anonymous instances are the same, so the clone on that node is meant.
    let family = m[r].parent.filter(|&parent| m[parent].kind() == Kind::Clone).unwrap_or(r);
    if !is_running(m, family, subject.node) {
        let place = place.map_or("anywhere".to_owned(), |place| format!("on {place}"));
        call.output.complain(&format!("{} is not running {place} and so cannot be restarted", m.id(r)));
        return Err(Failure::silent(super::NO_SUCH));
    }
    if !m[r].is(ResourceFlags::MANAGED) {
        return Err(Failure::aside("Unmanaged resources cannot be restarted.", UNMANAGED));
    }
    let before = active(m, subject.node);
    let collective = matches!(m[family].kind(), Kind::Clone | Kind::Bundle);
    let means = match place.filter(|_| collective) {
        Some(node) => StopMethod::Ban { node },
        None => StopMethod::Role {
            before: m.meta(r, sym::TARGET_ROLE).filter(|_| has_own_role(subject, r)).map(str::to_owned),
        },
    };
    let ran = before.iter().map(|id| (id.clone(), running(m, id))).collect();
    let mut restart = Restart { call, means, ran, node: subject.node.map(|node| m.node_name(node).to_owned()) };
    restart.stop()?;
    let stays = restart.predict().map_err(|error| restart.give_up("would be stopped", error))?;
    let stopping = without(&before, &stays);
    if stopping.is_empty() {
        restart.fail_if_postponed()?;
    }
    restart.phase(&stopping, true)?;
    restart.undo()?;
    // What was broken before, and was not restarted, is not waited for.
    let awaited: Vec<String> = before.into_iter().filter(|id| stopping.contains(id) || running(m, id) > 0).collect();
    restart.phase(&awaited, false)
}

/// Whether the resource itself has a target role, and not only a default.
fn has_own_role(subject: &Subject, r: ResourceIx) -> bool {
    let (cib, m) = (&subject.reading.stored, subject.model());
    let own = cib.find_id(cib.root(), m.text(m[r].xml_id));
    own.is_some_and(|own| !pairs::named(cib, own, "meta_attributes", "target-role").is_empty())
}

struct Restart<'a, 'c> {
    call: &'a mut Call<'c>,
    means: StopMethod,
    /// How many primitives ran in each resource before.
    ran: BTreeMap<String, usize>,
    /// The node, if only one is concerned.
    node: Option<String>,
}

impl Restart<'_, '_> {
    fn place(&self, m: &Model) -> Option<NodeIx> {
        self.node.as_deref().and_then(|node| m.node(node))
    }

    /// Sets the target role, or deletes it.
    fn set_role(&mut self, value: Option<&str>) -> Result<(), Failure> {
        let reading = Reading::of(&self.call.source)?;
        let resource = find(&reading.model, self.call.name(), super::Find::Anonymous);
        let mut subject = Subject { reading, resource, node: None };
        let name = self.call.name().to_owned();
        let Err(failure) = parameters::alter(self.call, &mut subject, ("target-role", "meta_attributes", value)) else {
            return Ok(());
        };
        let text = if failure.text.is_empty() { String::new() } else { format!(": {}", failure.text) };
        Err(Failure::new(format!("Could not set target-role for {name}{text}"), failure.code))
    }

    fn stop(&mut self) -> Result<(), Failure> {
        match &self.means {
            StopMethod::Ban { node } => {
                self.call.ban_from(node)?;
                self.call.output.set_quiet();
                Ok(())
            }
            StopMethod::Role { .. } => self.set_role(Some("Stopped")),
        }
    }

    fn undo(&mut self) -> Result<(), Failure> {
        match &self.means {
            StopMethod::Ban { node } => self.call.forget(&[MoveRequest::ban(self.call.name(), node).id()]),
            StopMethod::Role { before } => self.set_role(before.clone().as_deref()),
        }
    }

    /// Undoes the stop after a failure.
    fn give_up(&mut self, what: &str, error: Failure) -> Failure {
        let _ = self.undo();
        self.call.output.complain(&format!("Could not determine which resources {what}: {}", error.text));
        Failure::silent(error.code)
    }

    /// Undoes a stop that would only wait for an administrator.
    fn fail_if_postponed(&mut self) -> Result<(), Failure> {
        let planned = Reading::of(&self.call.source).and_then(|reading| plan(&reading.document));
        let waiting = planned.map_err(|error| self.give_up("would be stopped", error))?.waiting;
        let Some(reason) = waiting.values().next() else { return Ok(()) };
        self.undo()?;
        Err(Failure::new(format!("{} was not restarted: {reason}", self.call.name()), UNMANAGED))
    }

    /// The resources that run after the cluster has reacted to the change, if nothing fails.
    fn predict(&self) -> Result<Vec<String>, Failure> {
        let after = predicted(Reading::of(&self.call.source)?.document)?;
        Ok(active(&after, self.place(&after)))
    }

    /// Waits until all of `list` have stopped, or run again.
    fn phase(&mut self, list: &[String], stops: bool) -> Result<(), Failure> {
        let (verb, what, noun) =
            if stops { ("stop", "were stopped", "shutdown") } else { ("start again", "were started", "restart") };
        let mut left = self.left(list, stops).map_err(|error| self.give_up(what, error))?;
        self.call.output.info(&format!("Waiting for {} resources to {verb}:", left.len()));
        left.iter().for_each(|id| self.call.output.info(&format!(" * {id}")));
        while !left.is_empty() {
            let count = left.len();
            for _ in 0..self.polls(&left, if stops { Task::Stop } else { Task::Start })? {
                harness_client::clock::Timer::start().sleep(PAUSE);
                // A cluster that has nothing left to do will not start what is missing after that.
                let at_rest = !stops && pending(&Reading::of(&self.call.source)?)?.is_empty();
                left = self.left(list, stops).map_err(|error| self.give_up(what, error))?;
                if left.is_empty() || at_rest {
                    break;
                }
            }
            if left.len() >= count {
                let name = self.call.name();
                let text = format!("Could not complete {noun} of {name}, {} resources remaining", left.len());
                self.call.output.complain(&text);
                left.iter().for_each(|id| self.call.output.complain(&format!(" * {id}")));
                if stops {
                    let _ = self.undo();
                }
                return Err(Failure::silent(TOO_LATE));
            }
        }
        Ok(())
    }

    /// The resources that have not stopped yet, or do not run again yet.
    fn left(&self, list: &[String], stops: bool) -> Result<Vec<String>, Failure> {
        let m = Reading::of(&self.call.source)?.model;
        let active = active(&m, self.place(&m));
        let lacks = |id: &String| running(&m, id) < self.ran.get(id).map_or(1, |&ran| ran.max(1));
        Ok(list.iter().filter(|id| if stops { active.contains(id) } else { lacks(id) }).cloned().collect())
    }

    /// How many checks a step may take without progress [TR-9.4].
    fn polls(&self, left: &[String], task: Task) -> Result<u64, Failure> {
        let step = match timeout(self.call) {
            Some(step) => step,
            None => {
                let mut m = Reading::of(&self.call.source)?.model;
                let resources = left.iter().filter_map(|id| m.resource(id.as_str())).collect::<Vec<_>>();
                let leaves: Vec<ResourceIx> = resources.into_iter().flat_map(|r| m.leaves(r)).collect();
                let timeouts = leaves.into_iter().map(|r| {
                    let op = find_op(&m, r, task, 0);
                    let ms = op_meta(&mut m, r, task, 0, op, None).get(sym::TIMEOUT);
                    ms.and_then(|ms| m.text(ms).parse().ok()).unwrap_or(20_000)
                });
                Duration::from_millis(timeouts.max().unwrap_or(20_000)) + SLACK
            }
        };
        Ok((step.as_secs() / PAUSE.as_secs()).max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_is_predicted_while_it_waits_for_a_pending_operation() {
        let mut cib = super::super::tests::cluster();
        cib_core::crmsh::configure(&mut cib, "location nowhere lone rule -inf: defined #uname").unwrap();
        let start = cib.find_id(cib.root(), "lone_last_0").unwrap();
        for (name, value) in [("rc-code", "193"), ("op-status", "-1"), ("call-id", "-1")] {
            cib.set_attr(start, name, value);
        }
        assert_eq!(active(&predicted(cib).unwrap(), None), ["one", "two", "all"]);
    }

    #[test]
    fn members_of_groups_count_by_themselves() {
        let m = Reading::from(super::super::tests::cluster()).unwrap().model;
        assert_eq!(active(&m, None), ["one", "lone", "all"]);
        assert_eq!(active(&m, m.node("n2")), ["lone", "all"]);
    }

    #[test]
    fn a_start_counts_when_it_has_ended_well() {
        for (code, status, count) in [("0", "0", 2), ("193", "-1", 1), ("1", "0", 1)] {
            let mut cib = super::super::tests::cluster();
            let start = cib.find_id(cib.root(), "each_last_0").unwrap();
            cib.set_attr(start, "rc-code", code);
            cib.set_attr(start, "op-status", status);
            assert_eq!(running(&Reading::from(cib).unwrap().model, "all"), count, "{code}");
        }
    }
}
