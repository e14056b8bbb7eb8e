//! Passes requests of tools to the CIB without letting them overwrite its status. See [`cib_core::cib::screen`].

use super::Output;
use super::operation_history::{deletions_of, executors};
use crate::context::Context;
use crate::request::Requests;
use crate::schedule;
use cib_core::cib::screen::Screened;
use cib_core::cib::{Code, Operation, Request};
use cib_core::xml::{Document, XmlNode};
use policy_core::PlanContext;
use policy_core::scheduler::model::{ActionFlags, ActionKey, ResourceFlags, Task};
use std::collections::BTreeSet;

impl Requests {
    pub(super) fn screen(&mut self, cx: &Context<'_>, mut request: Request) -> Result<Request, Code> {
        // A node that emulates Pacemaker sends what that sends.
        if cx.config.emulates_pacemaker() {
            return Ok(request);
        }
        let cib = cx.replica.trusted();
        if cx.is_beside_pacemaker() && request.operation == Operation::Replace {
            request = cx.replica.pacemaker_release().translate(cib, request)?;
        }
        let is_managed = |node: &str, name: &str| {
            cx.attributes
                .status()
                .get(name)
                .is_some_and(|attribute| attribute.values.contains_key(&node.to_lowercase()))
        };
        let Screened { request, ignored, reprobe, .. } = cib.screen(request, &is_managed)?;
        if ignored && !self.probe_again(cx, &reprobe) {
            let client = request.client.as_deref().unwrap_or_default();
            self.outbox().warn(format!("ignored the changes of {client} to the status section of the CIB"));
        }
        Ok(request)
    }

    /// Has nodes forget those of these histories that the scheduler would then probe for. Without a probe, a running
    /// resource would count as stopped. Returns whether there were any.
    fn probe_again(&mut self, cx: &Context<'_>, histories: &[(String, String)]) -> bool {
        if histories.is_empty() {
            return false;
        }
        let histories: BTreeSet<(&str, &str)> = histories.iter().map(|(n, r)| (n.as_str(), r.as_str())).collect();
        let request = cx.controller.schedule_request();
        let cib = without(cx.replica.trusted(), &histories);
        let planned = schedule::prepare_and_plan(cib, &request, &PlanContext::default(), &cx.scheduling());
        let Ok((_, plan)) = planned else { return false };
        let (m, mut any) = (&plan.model, false);
        // Unlike the graph, the model also has the probes that wait for a pending action.
        let probes = m.actions.iter().filter(|action| action.key == ActionKey::of(Task::Monitor));
        for probe in probes.filter(|probe| probe.flags.has(ActionFlags::IN_GRAPH)) {
            let Some((node, r)) = probe.node.zip(probe.resource) else { continue };
            let resource = m.text(if m[r].is(ResourceFlags::UNIQUE) { m[r].id } else { m[r].xml_id });
            if histories.contains(&(m.text(m[node].id), resource)) {
                // The fail counts stay.
                let places = executors(cx, Some(m.node_name(node))).unwrap_or_default();
                deletions_of(resource, &places).for_each(|(to, message)| self.outbox().push(Output::Send(to, message)));
                any |= !places.is_empty();
            }
        }
        any
    }
}

/// The document without the histories of these nodes and resources.
fn without(cib: &Document, histories: &BTreeSet<(&str, &str)>) -> Document {
    let mut rest = cib.clone();
    for state in cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status)) {
        let all = cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all));
        let is_meant = |&n: &XmlNode| cib.id(state).zip(cib.id(n)).is_some_and(|ids| histories.contains(&ids));
        all.filter(is_meant).for_each(|history| rest.remove(history));
    }
    rest
}
