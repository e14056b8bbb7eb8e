//! Answers tools, at once or when a later output of the node has the result.

use super::records::RecordError;
use super::ring_loop::Ring;
use super::workers::Workers;
use super::{Shelf, ToolRequest};
use crate::cluster::{Answer, AttributeRow, FencingRow, NodeReport, Request};
use crate::control::{self, About, Question, TRY_AGAIN};
use cib_core::cib::Request as CibRequest;
use cib_core::xml::{Document, Limits};
use harness_node::{
    Asker, Event, FencingQuestion, REMOTE_FORMAT, RecordPart, RecordQuestion, Reply, Request as NodeRequest,
    RequestError, Services,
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

/// Parts of the driver that answer some questions.
pub(super) struct Parts<'d> {
    pub(super) ring: &'d Ring,
    pub(super) workers: &'d mut Workers,
    pub(super) paths: &'d Shelf,
}

/// Answers tools, and keeps those that wait for a result.
#[derive(Default)]
pub(super) struct Answers {
    waiting: BTreeMap<u64, oneshot::Sender<control::Reply>>,
    last: u64,
}

impl Answers {
    pub(super) fn numbered_from(last: u64) -> Answers {
        Answers { last, ..Answers::default() }
    }

    /// Answers a tool at once, or when [`end`](Answers::end) gets the result. Questions about the ring are answered by
    /// its own loop, and those that take long by a worker. A simulated node has no such `parts`.
    pub(super) fn ask(&mut self, node: &mut Services, parts: Option<Parts<'_>>, now: Duration, incoming: ToolRequest) {
        let request = match incoming.question {
            Question::Request(control::Request::Cluster(request)) => request,
            // The tool may have gone.
            Question::About => return drop(incoming.reply.send(control::Reply::About(about(node)))),
            Question::Upgrade => return drop(incoming.reply.send(control::Reply::Upgrade(node.upgrade()))),
            Question::ConfirmUpgrade { .. } if !incoming.caller.is_privileged() => {
                let reason = "Permission denied".to_owned();
                return drop(incoming.reply.send(control::Reply::Refused { reason }));
            }
            Question::ConfirmUpgrade { without } => {
                let response = match node.confirm_upgrade(now, &without) {
                    Ok(_) => control::Reply::Upgrade(node.upgrade()),
                    Err(why) => control::Reply::Refused { reason: why.to_string() },
                };
                return drop(incoming.reply.send(response));
            }
            Question::CleanUp { .. } if parts.as_ref().is_some_and(|parts| parts.ring.is_busy()) => {
                let reason = "the node is busy: try again".to_owned();
                return drop(incoming.reply.send(control::Reply::Refused { reason }));
            }
            Question::CleanUp { histories } => {
                return drop(incoming.reply.send(clean_up(node, now, &incoming.caller, histories)));
            }
            Question::SetPrivateAttribute { node: of, name, value } => {
                let update = Update::new(&name, value.as_deref(), of.as_deref().unwrap_or(node.name()));
                let response = match node.set_private_attribute(now, incoming.caller, update) {
                    Ok(()) => control::Reply::Accepted,
                    Err(error) => control::Reply::Refused { reason: error.to_string() },
                };
                return drop(incoming.reply.send(response));
            }
            Question::ChangeAttributes { request: Change::PeerRemove { .. }, .. }
                if !incoming.caller.is_privileged() =>
            {
                return drop(incoming.reply.send(control::Reply::Refused { reason: "Permission denied".to_owned() }));
            }
            Question::ChangeAttributes { request, until } => {
                self.last += 1;
                let number = self.last | OF_ATTRIBUTES;
                return match node.change_attributes_by(
                    now,
                    incoming.caller,
                    request,
                    until.map(|until| (until, number)),
                ) {
                    Ok(()) if until.is_some() => drop(self.waiting.insert(number, incoming.reply)),
                    Ok(()) => drop(incoming.reply.send(control::Reply::Accepted)),
                    Err(error) => drop(incoming.reply.send(control::Reply::Refused { reason: error.to_string() })),
                };
            }
            Question::Fencing(question) => {
                return self.ask_fencing(node, now, question, incoming.caller, incoming.reply);
            }
            Question::Record { .. } if !node.sight(&incoming.caller).shows_all() => {
                let reason = "Permission denied: only users who may read the whole configuration can see the history";
                return drop(incoming.reply.send(control::Reply::Refused { reason: reason.to_owned() }));
            }
            question => {
                return match (question, parts) {
                    (_, None) => {
                        drop(incoming.reply.send(control::line::refusal("a simulated node cannot answer this")))
                    }
                    (Question::Record { node: of, question }, Some(Parts { workers, paths, .. })) => {
                        let other = of.filter(|name| !name.eq_ignore_ascii_case(node.name()));
                        self.ask_record(node, workers, paths, now, other, question, incoming.reply);
                    }
                    (question, Some(parts)) => parts.ring.ask(ToolRequest { question, ..incoming }),
                };
            }
        };
        let ToolRequest { caller, reply, .. } = incoming;
        self.waiting.retain(|_, reply| !reply.is_closed());
        let cluster = |response| control::Reply::Answer(control::Answer::Cluster(response));
        if self.waiting.len() >= MAX_OUTSTANDING || parts.as_ref().is_some_and(|parts| parts.ring.is_busy()) {
            let _ = reply.send(control::Reply::Answer(TRY_AGAIN));
            return;
        }
        self.last += 1;
        match answer(node, now, self.last, caller, request) {
            When::Now(response) => drop(reply.send(cluster(response))),
            When::Computed(compute) => match parts {
                Some(parts) => parts.workers.act(move || drop(reply.send(cluster(compute())))),
                None => drop(reply.send(cluster(compute()))),
            },
            When::Later => drop(self.waiting.insert(self.last, reply)),
        }
    }

    fn ask_fencing(
        &mut self,
        node: &mut Services,
        now: Duration,
        question: FencingQuestion,
        caller: Asker,
        reply: oneshot::Sender<control::Reply>,
    ) {
        self.last += 1;
        let response = match node.ask_fencing(now, self.last, caller, question) {
            Ok(Some(response)) => control::Reply::Fencing(response),
            Ok(None) => return drop(self.waiting.insert(self.last, reply)),
            Err(error) => control::Reply::Refused { reason: error.to_string() },
        };
        // The tool may have gone.
        let _ = reply.send(response);
    }

    #[expect(clippy::too_many_arguments, reason = "the parts of a node that it takes")]
    fn ask_record(
        &mut self,
        node: &mut Services,
        workers: &mut Workers,
        paths: &Shelf,
        now: Duration,
        other: Option<String>,
        question: RecordQuestion,
        reply: oneshot::Sender<control::Reply>,
    ) {
        let Some(other) = other else {
            let paths = paths.clone();
            // The tool may have gone.
            return workers.act(move || drop(reply.send(record(paths.read(&question)))));
        };
        self.waiting.retain(|_, reply| !reply.is_closed());
        self.last += 1;
        match node.ask_record(now, self.last, &other, question) {
            Ok(()) => drop(self.waiting.insert(self.last, reply)),
            Err(reason) => drop(reply.send(control::Reply::Refused { reason })),
        }
    }

    /// Answers the tool that waits with this number.
    pub(super) fn send(&mut self, number: u64, reply: control::Reply) {
        if let Some(tool) = self.waiting.remove(&number) {
            // The tool may have gone.
            let _ = tool.send(reply);
        }
    }

    /// Answers a tool that waits for a change of attributes, if this event is about it.
    pub(super) fn end_attributes(&mut self, event: &Event) {
        if let Event::Acknowledged { number: number @ OF_ATTRIBUTES.., ok } = event
            && let Some(tool) = self.waiting.remove(number)
        {
            let reason = "not every node has confirmed the change in time".to_owned();
            // The tool may have gone.
            let _ = tool.send(if *ok { control::Reply::Accepted } else { control::Reply::Refused { reason } });
        }
    }

    /// The request with this number has a result.
    pub(super) fn end(&mut self, number: u64, reply: Reply) {
        if let Some(tool) = self.waiting.remove(&number) {
            // The tool may have gone.
            let _ = tool.send(control::Reply::Answer(control::Answer::Cluster(later(reply))));
        }
    }
}

fn clean_up(
    services: &mut Services,
    now: Duration,
    caller: &Asker,
    histories: Vec<(Option<String>, Option<String>)>,
) -> control::Reply {
    if histories.len() > Question::HISTORIES {
        return control::Reply::Refused { reason: format!("more than {} histories", Question::HISTORIES) };
    }
    let forget = |(resource, node)| services.request_by(now, caller.clone(), NodeRequest::CleanUp { resource, node });
    match histories.into_iter().try_for_each(forget) {
        Ok(()) => control::Reply::Accepted,
        Err(error) => control::Reply::Refused { reason: error.to_string() },
    }
}

fn record(found: Result<RecordPart, RecordError>) -> control::Reply {
    match found {
        Ok(part) => control::Reply::Record(part),
        Err(error) => control::Reply::Refused { reason: error.to_string() },
    }
}

/// When a tool gets its answer.
enum When {
    /// Now.
    Now(Answer),
    /// When a worker has computed it.
    Computed(Box<dyn FnOnce() -> Answer + Send>),
    /// When the node replies with the number.
    Later,
}

fn accepted(result: Result<(), RequestError>) -> When {
    result.map_or_else(refused, |()| When::Now(Answer::Accepted))
}

fn refused(reason: impl ToString) -> When {
    When::Now(Answer::Refused { reason: reason.to_string() })
}

/// Passes a request to the node, with the permissions of `caller`. A later [`Reply`] has the same `number`.
fn answer(node: &mut Services, now: Duration, number: u64, caller: Asker, request: Request) -> When {
    let ask = match request {
        Request::Status => return status(node, now),
        Request::FencingHistory { target } => {
            return When::Now(Answer::Fencing(history(node, &caller, target.as_deref())));
        }
        Request::Attributes { name, node: of } => {
            return When::Now(Answer::Attributes(attributes(node, &caller, name.as_deref(), of.as_deref())));
        }
        Request::Leave if !caller.is_privileged() => return refused("Permission denied"),
        Request::Leave => {
            node.shutdown(now);
            return When::Now(Answer::Accepted);
        }
        Request::Cib { command } => match Document::parse_with(&command, &Limits::file())
            .map(|doc| CibRequest::from_message(&doc, doc.root()))
        {
            Ok(Ok(request)) => NodeRequest::Cib { number, request: Box::new(request) },
            Ok(Err(code)) => return refused(code.text()),
            Err(error) => return refused(error),
        },
        Request::Fence { target, action } => {
            if !matches!(action.as_str(), "off" | "reboot" | "on") {
                return refused(format!("'{action}' is not a fencing action. Use off, reboot or on"));
            }
            NodeRequest::Fence { number, target, action }
        }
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
        Err(error) => refused(error),
        Ok(()) if waits => When::Later,
        Ok(()) => When::Now(Answer::Accepted),
    }
}

/// The release of this node, and those of the remote hosts connected to it.
fn about(node: &Services) -> About {
    let mut about = About::here(Some(node.name().to_owned()));
    about.formats.insert("remote".to_owned(), REMOTE_FORMAT);
    for (name, host) in node.remote_hosts() {
        let release = host.map_or(control::FIRST_RELEASE, |host| &host.release);
        about.hosts.insert(name.to_owned(), release.to_owned());
    }
    about
}

/// The answer made of a later output of the node.
fn later(reply: Reply) -> Answer {
    match reply {
        Reply::Cib { result, output } => {
            let code = result.err().map_or(0, |code| code.legacy());
            Answer::Cib { code, output: output.map(|doc| doc.write()) }
        }
        Reply::Fenced { ok, reason } => Answer::Fenced { ok, reason },
    }
}

/// The node's report. Its digest reads the whole CIB, and it takes a run of the scheduler to know whether the cluster
/// is as configured.
fn status(node: &Services, now: Duration) -> When {
    let (mut report, snapshot) = (report(node), node.snapshot(now));
    When::Computed(Box::new(move || {
        report.digest = snapshot.cib_digest();
        report.idle = report.idle && snapshot.wanted().is_empty();
        Answer::Status(report)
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

fn history(node: &Services, caller: &Asker, target: Option<&str>) -> Vec<FencingRow> {
    let mut records = node.fencing().operations;
    let view = node.sight(caller);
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

fn attributes(node: &Services, caller: &Asker, name: Option<&str>, of: Option<&str>) -> Vec<AttributeRow> {
    let view = node.sight(caller);
    let mut rows = Vec::new();
    for (own, attribute) in node.attributes().iter().filter(|(own, _)| name.is_none_or(|name| name == own.as_str())) {
        for value in attribute.values.values().filter(|v| of.is_none_or(|of| of.eq_ignore_ascii_case(&v.node))) {
            rows.push(AttributeRow { name: own.clone(), node: value.node.clone(), value: value.value.clone() });
        }
    }
    rows.retain(|row| view.shows_attribute(&row.name, &row.node));
    rows
}
