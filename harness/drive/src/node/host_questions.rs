//! Applies the [rights of a remote host](HostRights) to the questions of its programs.

use crate::cluster::Request;
use crate::control::{Question, Request::Cluster};
use cib_core::cib::{Code, Request as CibRequest};
use cib_core::xml::{Document, Limits};
use harness_node::HostRights;
use policy_core::coordinator::attributes::{Request as Change, Update};

/// What becomes of a question.
#[derive(Debug)]
pub(super) enum Verdict {
    /// It is answered like that of a local tool.
    Ask(Question),
    /// It is answered from the host's view of the CIB.
    Query(Box<CibRequest>),
    /// A write to the CIB has this result, and changes nothing.
    Ended(Result<(), Code>),
    Refused,
}

/// A question that names no node means the host that asks.
pub(super) fn name_host(host: &str, question: &mut Question) {
    let nodes = match question {
        Question::Request(Cluster(Request::SetAttribute { node, .. })) | Question::SetPrivateAttribute { node, .. } => {
            vec![node]
        }
        Question::ChangeAttributes { request: Change::Update(updates), .. } => {
            updates.iter_mut().map(|update| &mut update.node).collect()
        }
        Question::ChangeAttributes { request: Change::UpdateMatching { update, .. }, .. } => vec![&mut update.node],
        _ => Vec::new(),
    };
    nodes.into_iter().for_each(|node| _ = node.get_or_insert_with(|| host.to_owned()));
}

/// Refuses all that is not listed.
pub(super) fn judge(rights: &HostRights, question: Question) -> Verdict {
    let may_clean_up =
        |resource: &Option<String>, node: &Option<String>| rights.may_clean_up(resource.as_deref(), node.as_deref());
    let may_update = |node: &Option<String>, name: &str, delay_ms, private| {
        let update = Update { node: node.clone(), delay_ms, private, ..Update::new(name, None, "") };
        rights.may_change_attributes(&Change::Update(vec![update]))
    };
    let is_allowed = match &question {
        Question::Request(Cluster(request)) => match request {
            Request::Cib { command } => return cib_request(rights, command),
            Request::Status | Request::FencingHistory { .. } | Request::Attributes { .. } => true,
            Request::CleanUp { resource, node } | Request::ClearFailures { resource, node, .. } => {
                may_clean_up(resource, node)
            }
            Request::Fail { node, .. } | Request::Standby { node, .. } => rights.is_host(node),
            Request::SetAttribute { node, name, delay_ms, .. } => may_update(node, name, *delay_ms, false),
            _ => false,
        },
        Question::About | Question::Upgrade => true,
        Question::CleanUp { histories } => histories.iter().all(|(resource, node)| may_clean_up(resource, node)),
        Question::SetPrivateAttribute { node, name, .. } => may_update(node, name, None, true),
        Question::ChangeAttributes { request, .. } => rights.may_change_attributes(request),
        _ => false,
    };
    if is_allowed { Verdict::Ask(question) } else { Verdict::Refused }
}

fn cib_request(rights: &HostRights, command: &str) -> Verdict {
    let message = Document::parse_with(command, &Limits::file()).map_err(|_| Code::Einval);
    let reduced = match message.and_then(|doc| CibRequest::from_message(&doc, doc.root())) {
        Ok(request) if !request.operation.modifies() => return Verdict::Query(Box::new(request)),
        request => request.and_then(|request| rights.reduce(request)),
    };
    match reduced {
        Ok(Some(request)) => Verdict::Ask(Question::cluster(Request::Cib { command: request.to_message().write() })),
        Err(Code::Eperm) => Verdict::Refused,
        ended => Verdict::Ended(ended.map(drop)),
    }
}
