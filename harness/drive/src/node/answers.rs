//! Answers tools, at once or when a later output of the node has the result.

use super::host_questions::{self, Verdict};
use super::ring_loop::{Command, Ring};
use super::workers::Workers;
use super::{RecordPaths, ToolRequest};
use crate::cluster::{Answer, AttributeRow, FencingRow, NodeReport, Request};
use crate::control::{About, Question, Reply, Request::Cluster, TRY_AGAIN, line::refusal};
use cib_core::cib::Request as CibRequest;
use cib_core::xml::{Document, Limits};
use harness_node::risks::units;
use harness_node::{
    Caller, Event, HostRights, REMOTE_FORMAT, Reply as NodeReply, Request as NodeRequest, RequestError, Services,
};
use policy_core::coordinator::attributes::{Request as Change, Update};
use policy_core::coordinator::controller::State;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::oneshot;

/// The most answers that may be outstanding. Further tools are told to try again.
const MAX_OUTSTANDING: usize = 1024;
/// Marks the numbers of changes of attributes, because a program that embeds the node gets acknowledgements with
/// numbers of its own.
const OF_ATTRIBUTES: u64 = 1 << 63;
const SIMULATED: &str = "a simulated node cannot answer this";

/// Parts of the driver that answer some questions.
pub(super) struct Parts<'d> {
    pub(super) ring: &'d Ring,
    pub(super) workers: &'d mut Workers,
    pub(super) paths: &'d RecordPaths,
}

/// Answers tools, and keeps those that wait for a result.
#[derive(Default)]
pub(super) struct Answers {
    waiting: BTreeMap<u64, oneshot::Sender<Reply>>,
    last: u64,
}

impl Answers {
    pub(super) fn numbered_from(last: u64) -> Answers {
        Answers { last, ..Answers::default() }
    }

    /// Answers a tool at once, or when [`end`](Answers::end) gets the result. Questions about the ring are answered by
    /// its own loop, and those that take long by a worker. A simulated node has no such `parts`. Returns the message
    /// for the log if a remote host is refused, because Pacemaker's tools there cannot show it.
    pub(super) fn ask(
        &mut self,
        node: &mut Services,
        parts: Option<Parts<'_>>,
        now: Duration,
        incoming: ToolRequest,
    ) -> Option<String> {
        let ToolRequest { mut question, caller, host, reply } = incoming;
        self.waiting.retain(|_, reply| !reply.is_closed());
        host.iter().for_each(|host| host_questions::name_host(host, &mut question));
        let mut denial = None;
        let when = match host.as_ref().and_then(|host| node.host_rights(host, &caller)) {
            None => self.handle(node, parts.as_ref(), now, caller, question),
            Some(rights) => {
                // Tools read records in passing, and do without them.
                let is_logged = !matches!(question, Question::Record { .. });
                let is_format_1 = matches!(question, Question::Request(_));
                match host_questions::judge(&rights, question) {
                    Verdict::Ask(question) => {
                        without_hidden(&rights, self.handle(node, parts.as_ref(), now, caller, question))
                    }
                    Verdict::Query(query) => {
                        When::Computed(Box::new(move || Reply::cluster(later(rights.query(*query)))))
                    }
                    Verdict::Ended(result) => When::Now(Reply::cluster(later(NodeReply::Cib { result, output: None }))),
                    Verdict::Refused => {
                        denial = is_logged.then(|| rights.refusal());
                        if is_format_1 { When::Now(refusal(rights.refusal())) } else { refused(rights.refusal()) }
                    }
                }
            }
        };
        // Sending fails if the tool has gone.
        match (when, parts) {
            (When::Now(response), _) => drop(reply.send(response)),
            (When::Later(number), _) => drop(self.waiting.insert(number, reply)),
            (When::Computed(compute), Some(parts)) => parts.workers.act(move || drop(reply.send(compute()))),
            (When::Computed(compute), None) => drop(reply.send(compute())),
            (When::Ring(question, caller), Some(parts)) => {
                parts.ring.send(Command::Ask(ToolRequest { question, caller, host, reply }))
            }
            (When::Ring(..), None) => drop(reply.send(refusal(SIMULATED))),
        }
        denial
    }

    fn handle(
        &mut self,
        node: &mut Services,
        parts: Option<&Parts<'_>>,
        now: Duration,
        caller: Caller,
        question: Question,
    ) -> When {
        let is_busy = || parts.is_some_and(|parts| parts.ring.is_busy());
        match question {
            Question::Request(Cluster(_)) if self.waiting.len() >= MAX_OUTSTANDING || is_busy() => {
                When::Now(Reply::Answer(TRY_AGAIN))
            }
            Question::Request(Cluster(request)) => match answer(node, now, self.next_number(), caller, request) {
                // Format 1 has its own forms of these two.
                When::Now(Reply::Accepted) => When::Now(Reply::cluster(Answer::Accepted)),
                When::Now(Reply::Refused { reason }) => When::Now(refusal(reason)),
                other => other,
            },
            Question::About => When::Now(Reply::About(about(node))),
            Question::Upgrade => When::Now(Reply::Upgrade(node.upgrade())),
            Question::ConfirmUpgrade { .. } | Question::ChangeAttributes { request: Change::PeerRemove { .. }, .. }
                if !caller.is_privileged() =>
            {
                refused("Permission denied")
            }
            Question::ConfirmUpgrade { without } => {
                node.confirm_upgrade(now, &without).map_or_else(refused, |_| When::Now(Reply::Upgrade(node.upgrade())))
            }
            Question::CleanUp { .. } if is_busy() => refused("the node is busy: try again"),
            Question::CleanUp { histories } if histories.len() > Question::HISTORIES => {
                refused(format!("more than {} histories", Question::HISTORIES))
            }
            Question::CleanUp { histories } => {
                let mut requests =
                    histories.into_iter().map(|(resource, node)| NodeRequest::CleanUp { resource, node });
                accepted(requests.try_for_each(|request| node.request_by(now, caller.clone(), request)))
            }
            Question::SetPrivateAttribute { node: of, name, value } => {
                let update = Update::new(&name, value.as_deref(), of.as_deref().unwrap_or(node.name()));
                accepted(node.set_private_attribute(now, caller, update))
            }
            Question::ChangeAttributes { request, until } => {
                let number = self.next_number() | OF_ATTRIBUTES;
                match node.change_attributes_by(now, caller, request, until.map(|until| (until, number))) {
                    Ok(()) if until.is_some() => When::Later(number),
                    result => accepted(result),
                }
            }
            Question::Fencing(question) => match node.ask_fencing(now, self.next_number(), caller, question) {
                Ok(Some(response)) => When::Now(Reply::Fencing(response)),
                Ok(None) => When::Later(self.last),
                Err(error) => refused(error),
            },
            Question::Record { question, .. }
                if question.name != units::RECORD && !node.acl_view(&caller).shows_all() =>
            {
                refused("Permission denied: only users who may read the whole configuration can see the history")
            }
            Question::Record { node: of, question } => {
                let Some(paths) = parts.map(|parts| parts.paths.clone()) else { return When::Now(refusal(SIMULATED)) };
                let Some(other) = of.filter(|name| !name.eq_ignore_ascii_case(node.name())) else {
                    return When::Computed(Box::new(move || {
                        paths.read(&question).map_or_else(Reply::refused, Reply::Record)
                    }));
                };
                let number = self.next_number();
                node.ask_record(now, number, &other, question).map_or_else(refused, |()| When::Later(number))
            }
            question => When::Ring(question, caller),
        }
    }

    fn next_number(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    /// Answers the tool that waits with this number.
    pub(super) fn send(&mut self, number: u64, reply: Reply) {
        if let Some(tool) = self.waiting.remove(&number) {
            // The tool may have gone.
            let _ = tool.send(reply);
        }
    }

    /// Answers a tool that waits for a change of attributes, if this event is about it.
    pub(super) fn end_attributes(&mut self, event: &Event) {
        if let Event::Acknowledged { number: number @ OF_ATTRIBUTES.., ok } = *event {
            let late = "not every node has confirmed the change in time";
            self.send(number, if ok { Reply::Accepted } else { Reply::refused(late) });
        }
    }

    /// The request with this number has a result.
    pub(super) fn end(&mut self, number: u64, reply: NodeReply) {
        if self.waiting.contains_key(&number) {
            self.send(number, Reply::cluster(later(reply)));
        }
    }
}

/// When a tool gets its reply.
enum When {
    Now(Reply),
    /// When a worker has computed it.
    Computed(Box<dyn FnOnce() -> Reply + Send>),
    /// When the node replies with this number.
    Later(u64),
    /// When the ring's loop has handled the question.
    Ring(Question, Caller),
}

fn without_hidden(rights: &HostRights, mut when: When) -> When {
    if let When::Now(Reply::Answer(crate::control::Answer::Cluster(Answer::Attributes(rows)))) = &mut when {
        rows.retain(|row| !row.value.as_ref().is_some_and(|value| rights.hides_attribute(&row.node, &row.name, value)));
    }
    when
}

fn accepted(result: Result<(), RequestError>) -> When {
    result.map_or_else(refused, |()| When::Now(Reply::Accepted))
}

fn refused(reason: impl ToString) -> When {
    When::Now(Reply::refused(reason))
}

/// Passes a request of format 1 to the node, with the permissions of `caller`. A later reply has the same `number`.
fn answer(node: &mut Services, now: Duration, number: u64, caller: Caller, request: Request) -> When {
    let ask = match request {
        Request::Status => return status(node, now),
        Request::FencingHistory { target } => {
            return When::Now(Reply::cluster(Answer::Fencing(history(node, &caller, target.as_deref()))));
        }
        Request::Attributes { name, node: of } => {
            let rows = attributes(node, &caller, name.as_deref(), of.as_deref());
            return When::Now(Reply::cluster(Answer::Attributes(rows)));
        }
        Request::Leave if !caller.is_privileged() => return refused("Permission denied"),
        Request::Leave => {
            node.shutdown(now);
            return When::Now(Reply::Accepted);
        }
        Request::Cib { command } => match Document::parse_with(&command, &Limits::file())
            .map(|doc| CibRequest::from_message(&doc, doc.root()))
        {
            Ok(Ok(request)) => NodeRequest::Cib { number, request: Box::new(request) },
            Ok(Err(code)) => return refused(code.text()),
            Err(error) => return refused(error),
        },
        Request::Fence { target, action } => NodeRequest::Fence { number, target, action: action.as_str().into() },
        Request::ConfirmDown { target } => NodeRequest::ConfirmDown { number, target },
        Request::CleanUp { resource, node } => NodeRequest::CleanUp { resource, node },
        Request::ClearFailures { resource, operation, node } => {
            NodeRequest::ClearFailures { resource, operation, node }
        }
        Request::Fail { resource, node: on } => return accepted(node.fail_by(now, caller, &resource, &on)),
        Request::ClearState { node: of } => return accepted(node.clear_state_by(now, caller, &of)),
        Request::Standby { node, on } => NodeRequest::Standby { node, standby: on },
        Request::Maintenance { node, on } => {
            let value = Some(if on { "true" } else { "false" }.to_owned());
            NodeRequest::Attribute { node, name: "maintenance".to_owned(), value, delay_ms: None, permanent: true }
        }
        Request::ForgetFencing { target } => NodeRequest::ForgetFencing(target),
        Request::SetAttribute { node: of, name, value, delay_ms, permanent } => {
            let of = of.unwrap_or_else(|| node.name().to_owned());
            NodeRequest::Attribute { node: of, name, value, delay_ms, permanent }
        }
    };
    let waits = matches!(ask, NodeRequest::Cib { .. } | NodeRequest::Fence { .. } | NodeRequest::ConfirmDown { .. });
    match node.request_by(now, caller, ask) {
        Ok(()) if waits => When::Later(number),
        result => accepted(result),
    }
}

/// The release of this node, and those of the remote hosts connected to it.
fn about(node: &Services) -> About {
    let mut about = About::here(Some(node.name().to_owned()));
    about.formats.insert("remote".to_owned(), REMOTE_FORMAT);
    for (name, host) in node.remote_hosts() {
        // A host introduces itself just after it has accepted the connection.
        about.hosts.extend(host.map(|host| (name.to_owned(), host.release.clone())));
    }
    about
}

/// The answer made of a later output of the node.
fn later(reply: NodeReply) -> Answer {
    match reply {
        NodeReply::Cib { result, output } => {
            let code = result.err().map_or(0, |code| code.legacy());
            Answer::Cib { code, output: output.map(|doc| doc.write()) }
        }
        NodeReply::Fenced { ok, reason } => Answer::Fenced { ok, reason },
    }
}

/// The node's report. Its digest reads the whole CIB, and it takes a run of the scheduler to know whether the cluster
/// is as configured.
fn status(node: &Services, now: Duration) -> When {
    let (mut report, snapshot) = (report(node), node.snapshot(now));
    When::Computed(Box::new(move || {
        report.digest = snapshot.cib_digest();
        report.idle = report.idle && snapshot.wanted().is_empty();
        Reply::cluster(Answer::Status(report))
    }))
}

/// The report without its digest.
pub(super) fn report(node: &Services) -> NodeReport {
    let status = node.status();
    let controller = &status.controller;
    let name_of = |id: &u32| node.names().get(id).cloned().unwrap_or_else(|| format!("node{id}"));
    let (admin, epoch, updates) = node.cib_version();
    NodeReport {
        id: node.id(),
        name: node.name().to_owned(),
        state: controller.state.to_string(),
        dc: controller.dc.as_ref().map(name_of),
        quorate: status.quorate,
        online: controller.active.iter().map(name_of).collect(),
        version: format!("{admin}.{epoch}.{updates}"),
        digest: String::new(),
        synchronized: node.cib_is_synchronized(),
        idle: matches!(controller.state, State::Idle | State::NotDc)
            && controller.graph_complete
            && node.cib_is_synchronized(),
        ring: status.ring,
    }
}

fn history(node: &Services, caller: &Caller, target: Option<&str>) -> Vec<FencingRow> {
    let mut records = node.fencing().operations;
    let view = node.acl_view(caller);
    records.retain(|record| view.shows_fencing(&record.target));
    records.retain(|record| target.is_none_or(|target| record.target.eq_ignore_ascii_case(target)));
    records.reverse();
    let row = |record: agents::fencer::Record| FencingRow {
        state: record.state.text().to_owned(),
        completed: record.completed.map(|(seconds, _)| seconds),
        nanoseconds: record.completed.map_or(0, |(_, nanoseconds)| nanoseconds),
        reason: record.result.and_then(|result| result.reason),
        target: record.target,
        action: record.action,
        origin: record.origin,
        delegate: record.delegate,
        client: record.client,
    };
    records.into_iter().map(row).collect()
}

fn attributes(node: &Services, caller: &Caller, name: Option<&str>, of: Option<&str>) -> Vec<AttributeRow> {
    let view = node.acl_view(caller);
    let mut rows = Vec::new();
    for (own, attribute) in node.attributes().iter().filter(|(own, _)| name.is_none_or(|name| name == own.as_str())) {
        for value in attribute.values.values().filter(|v| of.is_none_or(|of| of.eq_ignore_ascii_case(&v.node))) {
            rows.push(AttributeRow { name: own.clone(), node: value.node.clone(), value: value.value.clone() });
        }
    }
    rows.retain(|row| view.shows_attribute(&row.name, &row.node));
    rows
}
