//! Why a resource runs where it does.

use super::Step;
use crate::display::report::{Explanation, displayed_id};
use crate::scheduler::model::{Cause, Model};
use core::fmt;

/// Why a resource is placed where it is and not on the other nodes, or why it does not run. It is displayed in
/// sentences, and can be used as that text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Why {
    causes: Vec<Cause>,
    verdicts: Vec<Verdict>,
    text: String,
}

/// Why a service is placed on one node, or why it is not.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verdict {
    /// The service.
    pub service: String,
    /// The node.
    pub node: String,
    /// Whether the service, or a copy of it, is placed there.
    pub chosen: bool,
    /// The reasons, such as [`Cause::NodeStandby`] or [`Cause::Capacity`].
    pub causes: Vec<Cause>,
}

impl Why {
    /// `m` must have recorded its reasons. `steps` are those of the plan.
    pub(super) fn of(m: &Model, resource: &str, steps: &[Step]) -> Option<Why> {
        let all = m.top.iter().flat_map(|&top| m.family(top));
        let copies = all.filter(|&r| m.text(m[r].xml_id) == resource || m.id(r) == resource);
        let mut why = Why::default();
        copies.flat_map(|r| m.leaves(r)).for_each(|r| why.add(displayed_id(m, r), &Explanation::of(m, r, None)));
        // Of the verdicts on the copies of a clone, that on the copy which is there counts.
        why.verdicts.sort_by(|a, b| (&a.service, &a.node, !a.chosen).cmp(&(&b.service, &b.node, !b.chosen)));
        why.verdicts.dedup_by(|a, b| (&a.service, &a.node) == (&b.service, &b.node));
        let stuck = steps.iter().filter(|step| stuck_service(step) == Some(resource));
        why.text.extend(stuck.map(|step| format!("  But the cluster {step}.\n")));
        Some(why).filter(|why| !why.text.is_empty())
    }

    fn add(&mut self, service: &str, explanation: &Explanation) {
        self.text += &explanation.to_string();
        for cause in explanation.outcome.cause().into_iter().chain(&explanation.notes).flat_map(Cause::parts) {
            if !self.causes.contains(cause) {
                self.causes.push(cause.clone());
            }
        }
        let chosen = explanation.chosen.iter().map(|it| (it, true));
        for ((node, cause), chosen) in chosen.chain(explanation.rejected.iter().map(|it| (it, false))) {
            let causes = cause.parts().into_iter().cloned().collect();
            self.verdicts.push(Verdict { service: service.to_owned(), node: node.clone(), chosen, causes });
        }
    }

    /// The reasons that hold on all nodes: why the resource is disabled, is left alone, or has to wait.
    #[must_use]
    pub fn causes(&self) -> &[Cause] {
        &self.causes
    }

    /// A verdict for each service of the resource and each node, by their names. There are none if no node could make
    /// a difference, as for a disabled service.
    #[must_use]
    pub fn verdicts(&self) -> &[Verdict] {
        &self.verdicts
    }

    /// The verdict for a node; for a group, that on its first service by name.
    #[must_use]
    pub fn on(&self, node: &str) -> Option<&Verdict> {
        self.verdicts.iter().find(|verdict| verdict.node.eq_ignore_ascii_case(node))
    }
}

/// The service that a step would start, stop, promote or demote, if it could run.
fn stuck_service(step: &Step) -> Option<&str> {
    let Step::Never { step, .. } = step else { return None };
    step.service().filter(|_| matches!(step.operation(), "start" | "stop" | "promote" | "demote"))
}

impl core::ops::Deref for Why {
    type Target = str;

    fn deref(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
