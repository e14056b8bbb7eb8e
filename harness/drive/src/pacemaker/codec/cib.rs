//! The sockets `cib_ro` and `cib_rw` [PP-17.3].

use super::{Call, Step, View, client_name, echo};
use crate::cluster::{self, Answer};
use crate::control::Question;
use cib_core::cib::{CallOptions, Code, Operation, Request, peer, presence};
use cib_core::patch::{self, Ordered};
use cib_core::rules::is_true;
use cib_core::schema;
use cib_core::xml::{Document, Limits};
use harness_node::peers::codec::element::Draft;

/// The call options that mean the same to the libraries and to a node. The others direct Pacemaker's replication.
const OPTIONS: CallOptions = CallOptions::XPATH
    .and(CallOptions::MULTIPLE)
    .and(CallOptions::MAY_CREATE)
    .and(CallOptions::NO_CHILDREN)
    .and(CallOptions::PATHS)
    .and(CallOptions::DRY_RUN)
    .and(CallOptions::TRANSACTION)
    .and(CallOptions::SCORE);

#[derive(Debug, Default)]
pub(super) struct Client {
    name: Option<String>,
    /// Whether its library is that of Pacemaker 2.1.5.
    is_old: bool,
    pub(super) subscribed: bool,
    /// The CIB as the client knows it, which the next notification patches.
    copy: Option<Document>,
    /// The node's count of changes when that was asked for.
    changes: Option<u64>,
    /// As in the last [`View`].
    hides_lost_quorum: bool,
}

impl Client {
    pub(super) fn request(&mut self, call: Call<'_>, may_write: bool) -> Step {
        let root = call.root;
        self.hides_lost_quorum = call.view.hides_lost_quorum;
        self.is_old |= root.attr("cib_async_id").is_some();
        match root.attr("cib_op") {
            Some("register") => {
                self.name = Some(client_name(root, "cib_clientname"));
                Step::Reply(echo("cib-reply", root, &["cib_op"]).with("cib_clientid", call.pid))
            }
            Some("cib_notify") => {
                if root.attr("cib_notify_type") == Some("cib_diff_notify") {
                    self.subscribed = root.is("cib_notify_activate");
                }
                Step::Ack(0, None)
            }
            _ => match Request::from_message(root.doc, root.node) {
                Err(code) => Step::Reply(result(call, code.legacy())),
                Ok(request) if request.operation == Operation::Noop => Step::Reply(result(call, 0)),
                Ok(request) if request.operation.is_privileged() && !may_write => {
                    Step::Reply(result(call, Code::Eacces.legacy()))
                }
                Ok(request) => Step::Ask(self.question(request)),
            },
        }
    }

    fn question(&self, request: Request) -> Question {
        let mut options = CallOptions::from_bits(request.options.bits() & OPTIONS.bits());
        if self.is_old && request.operation == Operation::Modify {
            options = options.and(CallOptions::SCORE);
        }
        let Request { operation, section, input, user, digest, .. } = request;
        let client = self.name.clone();
        let request = Request { section, input, options, user, digest, client, ..Request::new(operation) };
        Question::cluster(cluster::Request::Cib { command: request.to_message().write() })
    }

    pub(super) fn reply(&mut self, call: Call<'_>, answer: Answer) -> Step {
        let (code, Some(output)) = (code_of(&answer), self.output(&answer)) else {
            return Step::Reply(result(call, code_of(&answer)));
        };
        let reply = result(call, code).payload("cib_calldata", &output);
        let is_whole = output.name(output.root()) == "cib" && output.children(output.root()).next().is_some();
        if code == 0 && is_whole && call.root.attr("cib_op") == Some("cib_query") {
            (self.copy, self.changes) = (Some(output), Some(call.view.cib_changes));
        }
        Step::Reply(reply)
    }

    pub(super) fn refresh(&mut self, view: &View) -> Option<Question> {
        self.hides_lost_quorum = view.hides_lost_quorum;
        let changed = self.subscribed && self.changes.replace(view.cib_changes) != Some(view.cib_changes);
        changed.then(|| self.question(Request::new(Operation::Query)))
    }

    /// The difference between two queries with the client's permissions, so it shows nothing that an ACL hides.
    pub(super) fn notification(&mut self, answer: Answer) -> Option<Draft> {
        let new = self.output(&answer).filter(|_| code_of(&answer) == 0)?;
        let patch = self.copy.as_ref().and_then(|old| patch::diff(old, &new, Ordered::Yes));
        self.copy = Some(new);
        let event = Draft::new("notify").with("t", "cib_notify").with("subt", "cib_diff_notify");
        Some(event.with("cib_op", "cib_apply_diff").with("cib_rc", 0).payload("cib_update_result", patch?.document()))
    }

    /// The output of a request, in a form that the client's library can interpret.
    fn output(&self, answer: &Answer) -> Option<Document> {
        let Answer::Cib { output: Some(text), .. } = answer else { return None };
        let mut doc = Document::parse_with(text, &Limits::file()).ok()?;
        presence::to_words(&mut doc);
        let root = doc.root();
        if doc.name(root) == "cib" && doc.attr(root, "crm_feature_set").is_some() {
            doc.set_attr(root, "crm_feature_set", peer::FEATURE_SET);
        }
        let had_quorum = self.copy.as_ref().is_some_and(|old| is_true(old.attr(old.root(), "have-quorum")));
        if self.hides_lost_quorum && had_quorum && doc.name(root) == "cib" {
            doc.set_attr(root, "have-quorum", "1");
        }
        let is_newer = |name: &str| name != "none" && schema::index(name) > schema::index(peer::HIGHEST_SCHEMA);
        if self.is_old && doc.attr(root, "validate-with").is_some_and(is_newer) {
            doc.set_attr(root, "validate-with", peer::HIGHEST_SCHEMA);
        }
        Some(doc)
    }
}

fn code_of(answer: &Answer) -> i32 {
    match answer {
        Answer::Cib { code, .. } => *code,
        Answer::Refused { reason } if reason.starts_with(Code::Eacces.text()) => Code::Eacces.legacy(),
        _ => Code::Einval.legacy(),
    }
}

fn result(call: Call<'_>, code: i32) -> Draft {
    let reply = echo("cib-reply", call.root, &["cib_op", "cib_callid", "cib_callopt"]);
    reply.with("t", "cib").with("cib_clientid", call.pid).with("cib_rc", code)
}
