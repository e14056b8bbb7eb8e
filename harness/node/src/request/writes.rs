//! The writes of a node to the CIB, from their submission to their answer.

use super::agent_writes::{Agent, admit_agent};
use super::durability::{Durability, Need, explain_withdrawal};
use crate::context::Context;
use crate::outbox::Outbox;
use crate::{Event, Reply};
use cib_core::cib::{Code, Request};
use cib_core::replica::{Replica, RequestId};
use cib_core::xml::Document;
use policy_core::coordinator::controller::{self, CibWrite, NodeId};
use std::collections::BTreeMap;
use std::ops::Range;

/// The name under which the node's own components write to the CIB.
pub(crate) const OWN_CLIENT: &str = "crmd";

/// Who asked for a CIB write.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Writer {
    Controller(u64),
    Attributes(u64),
    /// One of the node's own components, which does not wait for the answer.
    Nobody,
    /// The node restores an overwritten status, after this number of changes of the CIB.
    Restoration(u64),
    Client(u64),
    /// The list of the promotable copies that have data. It must be as durable as a client's change.
    Copies(u64),
    /// A list that no promotion waits for. It decides no merge, so it cannot displace a client's change.
    Record(u64),
    /// Answered by [`Output::Reply`](crate::Output::Reply).
    Tool {
        number: u64,
        /// Whether the answer waits until the change is on disk.
        durable: bool,
    },
}

impl Writer {
    fn is_client(self) -> bool {
        matches!(self, Writer::Client(_) | Writer::Copies(_) | Writer::Tool { .. })
    }

    /// Whether its answer waits until the change is on disk.
    pub(crate) fn needs_disk(self) -> bool {
        matches!(self, Writer::Client(_) | Writer::Copies(_) | Writer::Tool { durable: true, .. })
    }
}

/// The requests to the CIB that wait for their answers.
#[derive(Clone, Debug)]
pub(crate) struct Requests {
    /// The id of the last one.
    last_id: u64,
    pending: BTreeMap<u64, Writer>,
    durability: Durability,
    /// The results of clients' writes by their ids, if the driver takes them.
    results: Option<Vec<(u64, Result<(), Code>)>>,
    outbox: Outbox<Output>,
}

#[derive(Clone, Debug)]
#[expect(clippy::large_enum_variant, reason = "a box would cost an allocation for each write")]
pub(crate) enum Output {
    /// For the replica, with the `agent` if one changes the configuration.
    Submit {
        id: RequestId,
        request: Request,
        agent: Option<Agent>,
    },
    Send(NodeId, controller::Message),
    /// The write with this call of the controller has ended.
    ControllerWritten {
        call: u64,
        ok: bool,
    },
    /// The same for the attribute manager.
    AttributesWritten {
        call: u64,
        ok: bool,
    },
    /// The same for a list of copies.
    CopiesWritten {
        number: u64,
        ok: bool,
    },
    /// The answer to a tool.
    Reply(u64, Reply),
}

impl Default for Requests {
    fn default() -> Self {
        Requests {
            last_id: 1,
            pending: BTreeMap::new(),
            durability: Durability::default(),
            results: None,
            outbox: Outbox::default(),
        }
    }
}

impl Requests {
    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    pub(crate) fn durability(&mut self) -> &mut Durability {
        &mut self.durability
    }

    /// Writes with all rights.
    pub(crate) fn write(&mut self, cx: &Context<'_>, writer: Writer, writes: &[CibWrite]) {
        // Pacemaker 2.1.5 has no transactions, and its own components write one thing after the other, too.
        if writes.len() > 1 && cx.is_beside_pacemaker() && !matches!(writer, Writer::Client(_)) {
            let (others, last) = writes.split_at(writes.len() - 1);
            others.chunks(1).for_each(|write| self.write(cx, Writer::Nobody, write));
            return self.write(cx, writer, last);
        }
        let Some(request) = CibWrite::to_request(writes) else { return self.written(cx, writer, true) };
        match writer {
            Writer::Client(_) => self.submit_for_client(cx, writer, request.from(&cx.config.name, "crm"), None),
            Writer::Copies(_) => {
                self.submit_for_client(cx, writer, request.from(&cx.config.name, "crm"), Some(Need::Members))
            }
            _ => self.submit(cx, writer, request),
        }
    }

    /// Sends a request of a tool or an administrator. With a `need`, it fails if too few disks hold it.
    pub(crate) fn submit_for_client(
        &mut self,
        cx: &Context<'_>,
        writer: Writer,
        mut request: Request,
        need: Option<Need>,
    ) {
        debug_assert!(writer.is_client(), "the node's own writes are not screened");
        let id = self.await_reply(writer);
        let agent = admit_agent(cx, &mut request).filter(|_| need.is_some());
        // An agent would fail its start or promotion, and a cluster with full disks could not recover its services.
        let is_exempt = agent.is_some() && matches!(writer, Writer::Tool { .. });
        if let Some(need) = need.filter(|_| !is_exempt) {
            self.durability.follow(id, need);
        }
        match self.screen(cx, request) {
            Ok(request) => self.outbox.push(Output::Submit { id, request, agent }),
            Err(code) => self.handle_reply(cx, id, Err(code), None),
        }
    }

    /// Sends a request of the node's own components.
    fn submit(&mut self, cx: &Context<'_>, writer: Writer, request: Request) {
        let (id, request) = (self.await_reply(writer), request.from(&cx.config.name, OWN_CLIENT));
        self.outbox.push(Output::Submit { id, request, agent: None });
    }

    fn await_reply(&mut self, writer: Writer) -> RequestId {
        debug_assert!(self.pending.last_key_value().is_none_or(|(id, _)| *id <= self.last_id), "no id is used twice");
        self.last_id += 1;
        self.pending.insert(self.last_id, writer);
        RequestId(self.last_id)
    }

    /// The replica has taken a request. Tickets are in the status, but their withdrawal must be durable, too.
    pub(crate) fn handle_submitted(&mut self, replica: &Replica, id: RequestId) {
        if !replica.withdraws_ticket(id) {
            return;
        }
        self.durability.follow(id, Need::Members);
        if let Some(Writer::Tool { durable, .. }) = self.pending.get_mut(&id.0) {
            *durable = true;
        }
    }

    pub(crate) fn writer(&self, id: RequestId) -> Option<Writer> {
        self.pending.get(&id.0).copied()
    }

    pub(crate) fn handle_reply(
        &mut self,
        cx: &Context<'_>,
        id: RequestId,
        mut result: Result<(), Code>,
        output: Option<Document>,
    ) {
        if let Some(text) = (result == Err(Code::NoQuorum) && cx.is_quorate()).then(|| explain_withdrawal(cx)).flatten()
        {
            self.outbox.call_attention(text);
        }
        if let Some(text) = self.durability.end(cx, id, result.is_ok()) {
            self.outbox.call_attention(text);
            result = Err(Code::CibSave);
        }
        let writer = self.pending.remove(&id.0);
        if let Some(results) = self.results.as_mut().filter(|_| writer.is_some_and(Writer::is_client)) {
            results.push((id.0, result));
        }
        match (writer, result) {
            (Some(Writer::Tool { number, .. }), _) => {
                return self.outbox.push(Output::Reply(number, Reply::Cib { result, output }));
            }
            (Some(Writer::Restoration(_)), Err(Code::OldData)) | (_, Ok(()) | Err(Code::CibSave)) => {}
            // The node is in no group, as at its start. Its components write their state again when it has joined one.
            (Some(Writer::Controller(_) | Writer::Attributes(_)), Err(Code::Ecomm)) => {}
            (_, Err(code)) => self.outbox.warn(format!("CIB write refused: {}", code.text())),
        }
        if let Some(writer) = writer {
            self.written(cx, writer, result.is_ok());
        }
    }

    fn written(&mut self, cx: &Context<'_>, writer: Writer, ok: bool) {
        match writer {
            Writer::Controller(call) => self.outbox.push(Output::ControllerWritten { call, ok }),
            Writer::Attributes(call) => self.outbox.push(Output::AttributesWritten { call, ok }),
            Writer::Copies(number) | Writer::Record(number) => self.outbox.push(Output::CopiesWritten { number, ok }),
            // Without a change in between, another attempt would end as this one did.
            Writer::Restoration(changes) if changes != cx.cib_changes => self.restore_status(cx),
            Writer::Restoration(_) | Writer::Nobody | Writer::Client(0) => {}
            Writer::Client(number) => self.outbox.emit(Event::Acknowledged { number, ok }),
            Writer::Tool { number, .. } => {
                let result = if ok { Ok(()) } else { Err(Code::Error) };
                self.outbox.push(Output::Reply(number, Reply::Cib { result, output: None }));
            }
        }
    }

    /// Writes the true status back if a tool on a node without screening has overwritten it, unless this node's last
    /// attempt is still on its way.
    pub(crate) fn restore_status(&mut self, cx: &Context<'_>) {
        if let Some(request) = cx.replica.restoration()
            && !self.pending.values().any(|writer| matches!(writer, Writer::Restoration(_)))
        {
            self.submit(cx, Writer::Restoration(cx.cib_changes), request);
        }
    }

    /// The cores are replaced, and the new ones must not get the answers to the old ones.
    pub(crate) fn forget_own_writes(&mut self) {
        self.pending.retain(|_, writer| writer.is_client());
    }

    /// From now on the results of clients' writes are kept for [`Self::take_results`].
    pub(crate) fn keep_results(&mut self) {
        self.results = Some(Vec::new());
    }

    pub(super) fn keeps_results(&self) -> bool {
        self.results.is_some()
    }

    /// Takes the results with these ids.
    pub(crate) fn take_results(&mut self, ids: Range<u64>) -> impl Iterator<Item = (u64, Result<(), Code>)> {
        let results = self.results.as_mut().map(|results| results.extract_if(.., move |(id, _)| ids.contains(id)));
        results.into_iter().flatten()
    }

    /// The id that the next request gets.
    pub(crate) fn next_id(&self) -> u64 {
        self.last_id + 1
    }

    /// The unanswered requests of clients, from this id on.
    pub(crate) fn pending_of_clients(&self, first: u64) -> impl Iterator<Item = u64> {
        self.pending.range(first..).filter(|(_, writer)| writer.is_client()).map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;

    #[test]
    fn the_answer_to_a_write_goes_to_its_writer_once() {
        let (node, mut requests) = (Fixture::new(1, ""), Requests::default());
        requests.write(&node.at(0), Writer::Controller(7), &[CibWrite::merge("status", |_, _| {})]);
        let [Output::Submit { id, .. }] = requests.outbox.take()[..] else { panic!("not submitted") };
        (0..2).for_each(|_| requests.handle_reply(&node.at(1), id, Ok(()), None));
        std::assert_matches!(requests.outbox.take()[..], [Output::ControllerWritten { call: 7, ok: true }]);
    }
}
