//! Judges the result of an operation by the inventory of its machine, and records it there.

use super::{ForController, Machines, Output, Probe};
use crate::context::Context;
use crate::inventory::{Definition, Observation};
use crate::ownership::Claims;
use harness_ownership::{Name, Outcome};
use policy_core::coordinator::controller::{Operation, Report, op_status};

/// What becomes of a result.
pub(crate) enum Judgement {
    /// The machine is not connected, so the result goes to the controller as it is.
    Unrecorded(Report),
    /// The probe or stop is repeated with the parameters of the entry.
    Repeated,
    /// The repetition does not count. Judge this result of this operation instead, then [send the
    /// entry](Machines::send_entry).
    Replaced(Box<Operation>, Report),
    /// Tell the claims of the outcome, then [record](Machines::record) it. The report is for the controller.
    Final(Proof, Report),
}

/// What a result proves.
pub(crate) struct Proof {
    pub(crate) outcome: Outcome,
    /// It is a `migrate_to`, and its agent has not reported a failure.
    pub(crate) may_have_migrated: bool,
    /// It is a probe that has not found a stopped resource, on a machine without a claim.
    is_new: bool,
    /// The deleted resources that are the service of such a probe.
    former: Vec<Name>,
}

impl Machines {
    /// An operation has ended.
    pub(crate) fn judge(
        &mut self,
        cx: &Context<'_>,
        claims: &mut Claims<'_>,
        (remote, call): (Option<&str>, u32),
        seen: &Observation<'_>,
        mut report: Report,
    ) -> Judgement {
        let is_new =
            seen.is_probe() && seen.outcome() != Outcome::Stopped && !claims.has_claim(cx, remote, seen.resource);
        let former = if is_new { self.former_ids(cx, claims, remote, seen) } else { Vec::new() };
        let Some(machine) = self.get(remote) else {
            return Judgement::Unrecorded(if seen.fails_in_guest() { report.masked() } else { report });
        };
        let outcome = machine.inventory.judge(former.first().map_or(seen.resource, |it| it), seen.outcome());
        let finds_nothing = matches!(seen.outcome(), Outcome::Stopped | Outcome::NotInstalled);
        match machine.probes.remove(&call) {
            Some(probe @ Probe { first: None, may_find_another, .. })
                if finds_nothing || (may_find_another && seen.finds_it_running()) =>
            {
                let repetition = probe.repetition.clone();
                machine.probes.insert(call, Probe { first: Some(report), ..probe });
                self.outbox.push(Output::Run(repetition));
                return Judgement::Repeated;
            }
            Some(Probe { ordered, first: Some(first), .. }) if seen.task == "stop" => {
                // An earlier name that the agent rejects now, such as that of a moved file, was one for the same thing.
                let is_rejected = report.op_status == op_status::DONE && matches!(report.rc, 2 | 5 | 6);
                return Judgement::Replaced(Box::new(ordered), if is_rejected { first } else { report });
            }
            Some(Probe { ordered, repetition, first: Some(first), .. }) if !seen.finds_it_running() => {
                // The service was changed by hand, too.
                if Observation::of_remote(&ordered, &first).finds_it_running() {
                    return Judgement::Replaced(Box::new(ordered), first);
                }
                // The earlier parameters may have been corrected because they do not work at all.
                let report = if outcome == Outcome::Stopped { report } else { first };
                return Judgement::Replaced(Box::new(repetition), report);
            }
            // The new value may be another name for the old one. The instance holds both until it stops.
            Some(Probe { mut ordered, first: Some(first), .. })
                if Definition::of(&ordered).agent.same(&seen.definition.agent)
                    && Observation::of_remote(&ordered, &first).finds_it_running() =>
            {
                let entry = machine.inventory.entries().get(seen.resource);
                let kept = entry.map(|it| it.definition.kept_by(cx.controller, &Definition::of(&ordered)));
                ordered.parameters.extend(kept.into_iter().flatten());
                return Judgement::Replaced(Box::new(ordered), first);
            }
            // The scheduler sees that the parameters have changed, and restarts the resource.
            Some(Probe { repetition, first: Some(_), may_find_another, .. }) => {
                self.tell_controller(ForController::RedefineOperation(repetition));
                if may_find_another {
                    self.send_entry(remote, seen.resource);
                }
            }
            _ if seen.outcome() == Outcome::NotInstalled && outcome != Outcome::Stopped => {
                // After a failed probe, the scheduler stops the resource.
                let detail = if report.exit_reason.is_empty() { "not installed" } else { &report.exit_reason };
                let exit_reason = format!("It may still be running, but its agent cannot check that: {detail}");
                report = Report { rc: 1, op_status: op_status::DONE, exit_reason, ..report };
            }
            _ if seen.fails_in_guest() => report = report.masked(),
            _ => {}
        }
        let may_have_migrated = seen.task == "migrate_to" && (report.rc == 0 || report.op_status == op_status::TIMEOUT);
        Judgement::Final(Proof { outcome, may_have_migrated, is_new, former }, report)
    }

    /// Updates the inventory. The claims must know of the result, because it can end that of a migration's target.
    pub(crate) fn record(
        &mut self,
        cx: &Context<'_>,
        claims: &mut Claims<'_>,
        remote: Option<&str>,
        seen: &Observation<'_>,
        Proof { outcome, is_new, former, .. }: Proof,
    ) {
        debug_assert!(self.get(remote).is_some(), "only the results of a known machine are final");
        let is_target = claims.is_target(cx.config.id, remote, seen.resource);
        let Some(machine) = self.get(remote) else { return };
        seen.record_in(&mut machine.inventory, outcome, is_target);
        if is_target && outcome == Outcome::Stopped {
            self.needs_review = true;
            self.send_entry(remote, seen.resource);
        } else if outcome == Outcome::Stopped {
            self.note_stopped(cx, claims, remote, seen);
        } else if is_new && seen.finds_it_running() {
            machine.found.extend(former.is_empty().then(|| seen.resource.to_owned()));
            former.iter().for_each(|old| self.transfer_entry(remote, old, seen.resource));
        }
    }
}
