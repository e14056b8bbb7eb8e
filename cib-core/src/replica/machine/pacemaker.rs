//! Replication with Pacemaker's CIB managers ([PP-6]).
//!
//! These have no synchronization rounds: each executes every request as it arrives, and the coordinator has a whole
//! document sent to those that join or differ. The driver speaks that protocol. The replica keeps the document by their
//! rules, stores it, and answers its own clients.

use core::time::Duration;
use std::sync::Arc;

use super::Replica;
use crate::cib::peer::Release;
use crate::cib::{Cib, Code, Request};
use crate::patch::{Ordered, patch_set};
use crate::replica::history::History;
use crate::replica::store::{self, Step};
use crate::replica::term::Term;
use crate::replica::{Cause, Changed, MemberId, Output, Phase};
use crate::xml::Document;

/// The replication protocol in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ProtocolMode {
    /// Metronome's protocol.
    Native,
    /// Metronome's protocol, after using Pacemaker's earlier in this incarnation.
    LeftPacemaker,
    /// Pacemaker's, but it has no copy of their document yet. Its version stays 0.0.0, so that it never wins a join
    /// ([PP-10.4]).
    JoiningPacemaker,
    /// Pacemaker's, with a copy of their document.
    Pacemaker,
}

impl ProtocolMode {
    /// The steps that update the marker file. They follow the write of the document, so that a crash cannot leave a
    /// marker that describes a document which is not on disk.
    pub(super) fn steps(self) -> Vec<Step> {
        match self {
            ProtocolMode::Native | ProtocolMode::JoiningPacemaker => Vec::new(),
            ProtocolMode::LeftPacemaker => vec![Step::Remove(store::PEERS.into())],
            ProtocolMode::Pacemaker => {
                let (name, new) = (store::PEERS.to_owned(), format!("{}.new", store::PEERS));
                let write = Step::Write { name: new.clone(), content: "pacemaker\n".into() };
                vec![write, Step::Sync(new.clone()), Step::Rename { from: new, to: name }, Step::SyncDirectory]
            }
        }
    }
}

impl Replica {
    /// Whether its peers are Pacemaker's managers: after [`Replica::join_pacemaker`], or if the files that it started
    /// with say so.
    pub fn is_beside_pacemaker(&self) -> bool {
        matches!(self.mode, ProtocolMode::JoiningPacemaker | ProtocolMode::Pacemaker)
    }

    /// The release that they run; at first 2.1.5.
    pub fn pacemaker_release(&self) -> Release {
        self.release
    }

    /// Follows the rules of this release from the next request on.
    pub fn set_pacemaker_release(&mut self, release: Release) {
        self.release = release;
    }

    /// Whether it holds a copy of their document, however old.
    pub fn has_pacemakers_copy(&self) -> bool {
        self.mode == ProtocolMode::Pacemaker
    }

    /// Becomes a peer of Pacemaker's managers. Its document is an empty one until [`Replica::handle_copy`], and nothing
    /// is stored before that. Requests that are in flight fail with `ECOMM`. From here on, requests come out as
    /// [`Output::Share`].
    pub fn join_pacemaker(&mut self) {
        self.unsupported.clear();
        let unanswered = core::mem::take(&mut self.unanswered).into_values();
        for id in unanswered.chain(self.postponed.drain(..).filter_map(|(id, _)| id)) {
            self.replies.push(Output::Reply { id, result: Err(Code::Ecomm), output: None });
        }
        self.cluster.set_id(None);
        self.cluster.verdict = None;
        self.sent.clear();
        self.held.clear();
        self.waiting.clear();
        self.unconfirmed.clear();
        (self.mode, self.phase) = (ProtocolMode::JoiningPacemaker, Phase::Exchanging);
        (self.cib, self.trusted, self.usable) = (Arc::new(Cib::empty_as_peer()), None, true);
        (self.unsaved, self.check_at, self.authority, self.term) = (false, None, 0, Term::UNKNOWN);
    }

    /// Returns to the protocol of replicas, with the document that it has. Call [`Replica::handle_view`] next.
    pub fn leave_pacemaker(&mut self) {
        (self.mode, self.unsaved) = (ProtocolMode::LeftPacemaker, true);
        self.history = History::unknown(self.cib.version());
    }

    /// Refuses requests that Pacemaker cannot apply, and translates the others.
    pub(super) fn admit_for_pacemaker(&self, mut request: Request) -> Result<Request, Code> {
        request.origin.get_or_insert_with(|| self.config.node_name.clone());
        if self.mode == ProtocolMode::JoiningPacemaker && self.needs_quorum(&request) {
            return Err(Code::Ecomm);
        }
        self.release.translate(&self.cib, request)
    }

    /// Emits a local request. Its call id is the lower 32 bits of its number.
    pub(super) fn share(&mut self, number: u64, request: Request) {
        self.outputs.push_back(Output::Share(Box::new(Request { call_id: number as i32, ..request })));
    }

    /// Answers the local request with this call number, which was handed out as [`Output::Share`]: it has come back, or
    /// cannot be sent.
    pub fn answer_shared(&mut self, call_id: i32, result: Result<(), Code>) {
        let number = self.unanswered.keys().copied().find(|&number| number as i32 == call_id);
        number.into_iter().for_each(|number| self.reply(number, result, None));
    }

    /// Executes a request of the managers' group, at its place in their order.
    ///
    /// # Errors
    /// The request has failed, as it has for all of them.
    pub fn handle_shared(&mut self, _now: Duration, origin: MemberId, request: &Request) -> Result<(), Code> {
        // Applying it would raise the empty document's version, which could then win a join.
        if self.mode == ProtocolMode::JoiningPacemaker {
            return Ok(());
        }
        let (before, operation) = (self.cib.version(), request.operation);
        let earlier = self.snapshot_before_tool(request);
        let outcome = self.release.perform(Arc::make_mut(&mut self.cib), request).map_err(|panic| {
            self.outputs.push_back(Output::Failed { origin, operation, why: panic.message });
            Code::Error
        })?;
        let output = if outcome.result.is_ok() || outcome.changed {
            self.update_trusted(earlier, request)
        } else {
            Output::Changed
        };
        let version = self.cib.version();
        let rose = (before.admin_epoch, before.epoch) != (version.admin_epoch, version.epoch);
        self.unsaved |= rose || (outcome.changed && outcome.configuration);
        if outcome.changed || outcome.patch.is_some() {
            let (patch, configuration) = (outcome.patch, outcome.configuration);
            let cause = Cause::Request { origin, operation };
            self.outputs.push_back(output(Changed { patch, version, cause, configuration }));
        }
        outcome.result
    }

    /// Takes the whole document of a manager as it is ([PP-6.6]), or with `None` keeps its own as the cluster's. A
    /// document with the digest of its own is not a change: managers differ in such things as the time of their last
    /// write.
    pub fn handle_copy(&mut self, owner: MemberId, document: Option<Document>) {
        let first = core::mem::replace(&mut self.mode, ProtocolMode::Pacemaker) == ProtocolMode::JoiningPacemaker;
        self.unsaved |= first;
        if let Some(fresh) = document.map(Cib::from_document) {
            let is_same = fresh.version() == self.cib.version()
                && self.release.digest_of(&fresh) == self.release.digest_of(&self.cib);
            let patch = if is_same { None } else { patch_set(&self.cib, &fresh, Ordered::Yes) };
            // Also without a patch: the order of attributes counts for the digest.
            self.take_copy(fresh);
            self.usable = true;
            if patch.is_some() {
                self.unsaved = true;
                let (version, cause) = (self.cib.version(), Cause::Synchronization { owner });
                self.outputs.push_back(Output::Changed(Changed { patch, version, cause, configuration: true }));
            }
        }
        self.phase = Phase::Synchronized;
        self.outputs.push_back(Output::Synchronized { version: self.cib.version(), owner: Some(owner) });
    }
}
