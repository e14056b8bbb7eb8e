//! Passes requests of tools to the CIB without letting them overwrite its status, and restores the status after tools
//! on nodes that do not prevent this. See [`cib_core::cib::screen`].

use crate::services::{OWN_CLIENT, Writer};
use crate::{Services, schedule};
use cib_core::cib::screen::Screened;
use cib_core::cib::{Code, Operation, Request};
use cib_core::replica::{self, RequestId};
use cib_core::xml::{Document, XmlNode};
use policy_core::PlanContext;
use policy_core::scheduler::model::{ActionFlags, ActionKey, ResourceFlags, Task};
use std::collections::BTreeSet;
use std::time::Duration;

impl Services {
    /// Sends a request of a tool or an administrator.
    pub(crate) fn submit_for_client(&mut self, now: Duration, writer: Writer, mut request: Request) {
        let id = self.await_reply(writer);
        let is_tentative = self.admit_agent(now, &mut request);
        match self.screen(now, request) {
            Ok(request) if is_tentative => self.replica.handle_tentative(now, id, request),
            Ok(request) => self.replica.handle_request(now, id, request),
            Err(code) => self.take_replica(now, replica::Output::Reply { id, result: Err(code), output: None }),
        }
        if let Some(Writer::Tool { durable, .. }) = self.writing.get_mut(&id.0) {
            *durable |= self.replica.withdraws_ticket(id);
        }
    }

    /// Sends a request of the node's own components.
    pub(crate) fn submit(&mut self, now: Duration, writer: Writer, request: Request) {
        let id = self.await_reply(writer);
        self.replica.handle_request(now, id, request.from(&self.config.name, OWN_CLIENT));
    }

    fn await_reply(&mut self, writer: Writer) -> RequestId {
        self.next_request += 1;
        self.writing.insert(self.next_request, writer);
        RequestId(self.next_request)
    }

    fn screen(&mut self, now: Duration, mut request: Request) -> Result<Request, Code> {
        // A node that emulates Pacemaker or Metronome 0.1.0 sends what those send.
        if *self.config.formats.end() < 2 {
            return Ok(request);
        }
        let cib = self.replica.trusted();
        if self.is_beside_pacemaker() && request.operation == Operation::Replace {
            request = self.replica.pacemaker_release().translate(cib, request)?;
        }
        let is_managed = |node: &str, name: &str| {
            self.attributes().get(name).is_some_and(|attribute| attribute.values.contains_key(&node.to_lowercase()))
        };
        let Screened { request, ignored, reprobe, .. } = cib.screen(request, &is_managed)?;
        if ignored && !self.probe_again(now, &reprobe) {
            let client = request.client.as_deref().unwrap_or_default();
            self.warn(format!("ignored the changes of {client} to the status section of the CIB"));
        }
        Ok(request)
    }

    /// Has nodes forget those of these histories that the scheduler would then probe for. Without a probe, a running
    /// resource would count as stopped. Returns whether there were any.
    fn probe_again(&mut self, now: Duration, histories: &[(String, String)]) -> bool {
        if histories.is_empty() {
            return false;
        }
        let histories: BTreeSet<(&str, &str)> = histories.iter().map(|(n, r)| (n.as_str(), r.as_str())).collect();
        let request = self.controller.schedule_request();
        let cib = without(self.replica.trusted(), &histories);
        let planned =
            schedule::prepare_and_plan(cib, &request, &PlanContext::default(), &self.context(now).scheduling());
        let Ok((_, plan)) = planned else { return false };
        let (m, mut any) = (&plan.model, false);
        // Unlike the graph, the model also has the probes that wait for a pending action.
        let probes = m.actions.iter().filter(|action| action.key == ActionKey::of(Task::Monitor));
        for probe in probes.filter(|probe| probe.flags.has(ActionFlags::IN_GRAPH)) {
            let Some((node, r)) = probe.node.zip(probe.resource) else { continue };
            let resource = m.text(if m[r].is(ResourceFlags::UNIQUE) { m[r].id } else { m[r].xml_id });
            if histories.contains(&(m.text(m[node].id), resource)) {
                any |= self.forget_history(resource, m.node_name(node));
            }
        }
        any
    }

    /// Writes the true status back if it is overwritten, unless this node's last attempt is still on its way.
    pub(crate) fn restore_status(&mut self, now: Duration) {
        if let Some(request) = self.replica.restoration()
            && !self.writing.values().any(|writer| matches!(writer, Writer::Restoration(_)))
        {
            self.submit(now, Writer::Restoration(self.cib_changes), request);
        }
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
