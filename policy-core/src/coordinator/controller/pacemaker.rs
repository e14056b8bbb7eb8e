//! What a controller does differently while Pacemaker's controllers are its peers ([PP-10]).

use super::fsa::{Act, Input};
use super::record::{is_below, op_status};
use super::{Controller, FeatureSet, Message, NodeId, Operation, Receiver, RemoteNode, Report, State, Timer};
use cib_core::rules::is_true;
use cib_core::xml::{Document, XmlNode};
use std::time::Duration;

/// The first feature set in which `in_ccm` and `crmd` are times ([CT-4.7]).
const TIMES_SINCE: &str = "3.18.0";

/// The first wait for the result of a join. It doubles with each retry, so that a slow join is not restarted forever.
const JOIN_RETRY: Duration = Duration::from_secs(5);
const MAX_JOIN_RETRY: Duration = Duration::from_secs(160);

impl Controller {
    /// Makes this controller a peer of Pacemaker's, or, with `false`, of Metronome's alone. It announces `feature_set`
    /// from here on.
    ///
    /// In a mixed cluster with Pacemaker it writes the states of nodes in the form of that feature set, and votes with
    /// an age that compares with theirs. It writes the coordinator's options only into the cluster's own document, and
    /// holds connections to remote nodes only after [`Controller::enable_pacemaker_remote`].
    pub fn set_beside_pacemaker(&mut self, beside: bool, feature_set: FeatureSet) {
        self.compatibility.set_beside_pacemaker(beside);
        self.me.feature_set = feature_set;
        self.candidacy.count_like_pacemaker(beside);
    }

    /// Declares that the driver can connect to `pacemaker-remoted`, which the remote nodes of a mixed cluster run.
    pub fn enable_pacemaker_remote(&mut self) {
        self.compatibility.enable_pacemaker_remote();
    }

    /// Makes this member join again, because its coordinator is about to drop its join ([PP-8.9]).
    pub fn restart_join(&mut self, now: Duration) {
        if matches!(self.state(), State::Pending | State::NotDc) {
            self.own_join.withdraw();
            self.machine.append(Input::Pending);
            self.machine.add_act(Act::AskDc);
            self.run(now);
        }
    }

    /// A Pacemaker coordinator may drop a request to join without an answer ([PP-8.9]).
    pub(super) fn start_join_retry(&mut self, now: Duration) {
        if self.compatibility.is_beside_pacemaker() && !self.is_dc() {
            let wait = JOIN_RETRY.saturating_mul(2u32.saturating_pow(self.own_join.retries()));
            self.start_timer(Timer::JoinRetry, now, wait.min(MAX_JOIN_RETRY));
        }
    }

    pub(super) fn retry_join(&mut self, now: Duration) {
        if self.state() == State::Pending && self.dc.is_some() {
            self.own_join.note_retry();
            self.send(Receiver::Dc, Message::JoinAnnounce);
            self.start_join_retry(now);
        }
    }

    /// The value of `in_ccm` or `crmd` for a node that is there since this second, or 0 if it is not. `words` are those
    /// of older Pacemakers for no and yes.
    pub(super) fn presence(&self, since: u64, words: [&str; 2]) -> String {
        if self.compatibility.is_beside_pacemaker() && is_below(&self.me.feature_set.to_string(), TIMES_SINCE) {
            words[usize::from(since > 0)].to_owned()
        } else {
            since.to_string()
        }
    }

    /// Ends an operation on a connection. The driver lacks Pacemaker Remote's protocol, so the agent counts as not
    /// installed, and another node takes it.
    pub(super) fn refuse_connection(&mut self, now: Duration, operation: &Operation) {
        let report = match operation.task.as_str() {
            "stop" => self.failed_now(now, 0, op_status::DONE, ""),
            _ => self.failed_now(now, 5, op_status::NOT_INSTALLED, "Metronome cannot connect to Pacemaker Remote"),
        };
        self.take_report(None, operation.call, Report { changed: report.started, ..report });
    }

    /// Learns of remote nodes from the CIB, until this node coordinates: Pacemaker 2.1.5 tells only the coordinator
    /// when they come and go.
    pub(super) fn learn_remotes(&mut self, doc: &Document) {
        if self.is_dc() && !self.machine.is_joining() {
            return;
        }
        let Some(status) = doc.child(doc.root(), "status") else { return };
        for state in doc.children_named(status, "node_state").filter(|&n| is_true(doc.attr(n, "remote_node"))) {
            let Some(name) = doc.id(state) else { continue };
            let member = is_present(doc, state);
            let host = host_of(doc, status, name);
            self.remotes
                .insert(name.to_owned(), RemoteNode { name: name.to_owned(), member, host, since: member.into() });
        }
    }
}

/// Whether the node of a `node_state` is a member, or a connected remote node. Pacemaker 3.0.0 may write `in_ccm="0"`
/// for the latter ([PP-19]).
pub fn is_present(doc: &Document, state: XmlNode) -> bool {
    let holder = || host_of(doc, doc.parent(state)?, doc.id(state)?);
    match doc.attr(state, "in_ccm") {
        Some("0") => is_true(doc.attr(state, "remote_node")) && holder().is_some(),
        since => since.is_some_and(|since| since != "false"),
    }
}

/// The member on which the connection to a remote node was started.
fn host_of(doc: &Document, status: XmlNode, remote: &str) -> Option<NodeId> {
    let last = format!("{remote}_last_0");
    let started = |entry| matches!(doc.attr(entry, "operation"), Some("start" | "migrate_from"));
    let holds =
        |&state: &XmlNode| doc.find_id(state, &last).is_some_and(|n| started(n) && doc.attr(n, "rc-code") == Some("0"));
    doc.children_named(status, "node_state").filter(holds).find_map(|state| doc.id(state)?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_node_with_in_ccm_0_is_present_while_its_connection_runs() {
        let check = |in_ccm: &str, operation: &str, rc: u8| {
            let doc = Document::parse(&format!(
                "<status><node_state id='far' remote_node='true' in_ccm='{in_ccm}'/><node_state id='1'>
                 <lrm_rsc_op id='far_last_0' operation='{operation}' rc-code='{rc}'/></node_state></status>"
            ))
            .unwrap();
            is_present(&doc, doc.child(doc.root(), "node_state").unwrap())
        };
        assert!(check("0", "start", 0) && check("0", "migrate_from", 0) && check("true", "stop", 0));
        assert!(!check("0", "stop", 0) && !check("0", "start", 1) && !check("false", "start", 0));
    }
}
