//! This node's side of Pacemaker's CIB replication ([PP-6]): requests, full synchronisation during a join, and digest
//! comparison.

use super::{Output, Peers, Pending};
use crate::context::Context;
use crate::pacemaker::codec::{Client, Group, Manager};
use cib_core::cib::{Code, Operation, Request, Version};
use cib_core::xml::Document;
use policy_core::coordinator::controller::NodeId;
use std::time::Duration;

/// How long after the last change the coordinator compares digests ([PP-6.5]).
const QUIET: Duration = Duration::from_secs(5);
/// How often a copy is sent in one join, if each is outdated when it arrives. After that, the comparison of digests
/// repairs the rest.
const ATTEMPTS: u8 = 4;

/// The replication state of the coordinator.
#[derive(Clone, Debug, Default)]
pub(super) struct Replication {
    pending_sync: Option<PendingSync>,
    ping_at: Option<Duration>,
    /// The number of the last ping.
    pings: u64,
    /// Nothing has changed since then.
    unchanged: bool,
}

/// A full synchronisation in progress.
#[derive(Clone, Copy, Debug)]
pub(super) struct PendingSync {
    /// The controller's number for it.
    call: u64,
    holder: NodeId,
    attempts: u8,
    /// Something has changed that it may lack.
    outdated: bool,
}

impl Replication {
    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.ping_at
    }
}

impl Peers {
    fn replication(&mut self) -> Option<&mut Replication> {
        self.joined.as_mut().map(|joined| &mut joined.replication)
    }

    fn own_client(&self, call: i32) -> Client {
        self.joined.as_ref().map(|joined| joined.codec.client(call)).unwrap_or_default()
    }

    fn send_to_managers(&mut self, cx: &Context<'_>, message: &Manager) -> Result<(), Code> {
        let payload = self.with_codec(cx, |codec, scene| codec.encode_manager(message, scene)).ok_or(Code::Ecomm)??;
        self.send_to(Group::Cib, payload);
        Ok(())
    }

    /// Sends a message other than a tool's request, which cannot be refused.
    fn answer_managers(&mut self, cx: &Context<'_>, message: &Manager) {
        let _ = self.send_to_managers(cx, message);
    }

    /// Sends a request of this node.
    pub(crate) fn share(&mut self, cx: &Context<'_>, request: Box<Request>) {
        let call = request.call_id;
        if let Err(code) = self.send_to_managers(cx, &Manager::Request(self.own_client(call), request)) {
            self.outbox.warn("a change of more than 1 MiB was refused: Pacemaker's nodes do not accept it".to_owned());
            self.outbox.push(Output::Answer(call, Err(code)));
        }
    }

    pub(super) fn receive_from_manager(
        &mut self,
        cx: &Context<'_>,
        ending: Option<u8>,
        from: NodeId,
        message: Manager,
    ) {
        match message {
            Manager::Request(client, request) => self.carry_out(cx, from, client, request),
            _ if !cx.is_beside_pacemaker() || ending == Some(crate::supervisor::STAY_DOWN) => {}
            Manager::Copy { client, repairs, document } => {
                self.take_copy(cx, from, &client, repairs.is_some(), document)
            }
            Manager::Ping { number } => {
                let (to, digest) = (cx.name_of(from), self.digest_for_peers(cx));
                self.answer_managers(cx, &Manager::Pong { to, number, digest });
            }
            Manager::Pong { number, digest, .. } => self.compare(cx, from, number, &digest),
            Manager::Farewell => {
                let client = Client { node: cx.name_of(from), ..Client::default() };
                self.answer_managers(cx, &Manager::Reply(client, Operation::ShutdownRequest, Ok(None)));
            }
            Manager::Reply(..) | Manager::NoUpgrade(..) => {}
        }
    }

    fn carry_out(&mut self, cx: &Context<'_>, from: NodeId, client: Client, request: Box<Request>) {
        let result = match request.operation {
            Operation::Sync => {
                self.send_copy(cx, client.clone(), None);
                if !cx.replica.pacemaker_release().is_version_3 {
                    return;
                }
                Ok(None)
            }
            Operation::Upgrade if request.schema_max.is_none() => return self.upgrade_schema(cx, client, &request),
            Operation::Primary | Operation::Secondary => Ok(None),
            operation if operation.modifies() => return self.outbox.push(Output::Apply(from, client, request)),
            _ if request.host.is_none() => return,
            _ => {
                let outcome = cx.replica.cib().query(&request);
                outcome.result.map(|()| outcome.output)
            }
        };
        self.answer_client(cx, client, &request, result);
    }

    /// The replica has handled an [`Output::Apply`], before which it had the version `before`.
    pub(crate) fn handle_applied(
        &mut self,
        cx: &Context<'_>,
        client: Client,
        request: &Request,
        before: Version,
        result: Result<(), Code>,
    ) {
        let changed = cx.replica.cib().version() != before || !cx.replica.has_pacemakers_copy();
        if let Some(replication) = self.replication() {
            (replication.ping_at, replication.unchanged) = (Some(cx.now + QUIET), false);
            replication.pending_sync.iter_mut().for_each(|pending_sync| pending_sync.outdated |= changed);
        }
        self.answer_client(cx, client, request, result.map(|()| None));
    }

    fn answer_client(
        &mut self,
        cx: &Context<'_>,
        client: Client,
        request: &Request,
        result: Result<Option<Document>, Code>,
    ) {
        if self.joined.as_ref().is_some_and(|joined| joined.codec.is_client(&client)) {
            self.outbox.push(Output::Answer(client.call, result.map(drop)));
        } else if request.host.is_some() {
            self.answer_managers(cx, &Manager::Reply(client, request.operation, result));
        }
    }

    /// The coordinator's manager decides to which schema all upgrade ([CB-14.6]).
    fn upgrade_schema(&mut self, cx: &Context<'_>, client: Client, request: &Request) {
        if cx.is_dc() {
            let message = match cx.replica.pacemaker_release().translate(cx.replica.cib(), request.clone()) {
                Ok(request) => Manager::Request(client, Box::new(request)),
                Err(code) => Manager::NoUpgrade(client, code),
            };
            self.answer_managers(cx, &message);
        }
    }

    fn send_copy(&mut self, cx: &Context<'_>, client: Client, repairs: Option<String>) {
        let document = Box::new(cx.cib().clone());
        self.answer_managers(cx, &Manager::Copy { client, repairs, document });
    }

    // --- the join ----------------------------------------------------------------------------------------------------

    /// Has the copy of `holder` sent to all ([PP-6.6]).
    pub(crate) fn broadcast_copy(&mut self, cx: &Context<'_>, call: u64, holder: NodeId) {
        self.ask_for_copy(cx, PendingSync { call, holder, attempts: 1, outdated: false });
    }

    pub(super) fn ask_for_copy(&mut self, cx: &Context<'_>, pending_sync: PendingSync) {
        debug_assert!((1..=ATTEMPTS).contains(&pending_sync.attempts));
        self.replication().into_iter().for_each(|replication| replication.pending_sync = Some(pending_sync));
        let client = self.own_client(0);
        if pending_sync.holder == cx.config.id {
            return self.send_copy(cx, client, None);
        }
        let mut request = Request::new(Operation::Sync).from(&cx.config.name, crate::request::OWN_CLIENT);
        request.host = Some(cx.name_of(pending_sync.holder));
        self.answer_managers(cx, &Manager::Request(client, Box::new(request)));
    }

    /// Takes a whole document unless its own is newer, as all managers do. A repair is taken in any case, so that a
    /// copy that has diverged does not spread to all nodes at the next join ([PP-6.7]).
    fn take_copy(&mut self, cx: &Context<'_>, from: NodeId, client: &Client, repairs: bool, document: Box<Document>) {
        let is_newer = Version::of(&document, document.root(), 0) >= cx.replica.cib().version();
        let is_taken = from != cx.config.id && (is_newer || repairs);
        self.outbox.push(Output::Copy(from, is_taken.then_some(document)));
        if is_taken {
            self.outbox.push(Output::RewriteAttributes);
        }
        let is_asked = *client == self.own_client(0);
        let Some(replication) = self.replication() else { return };
        (replication.ping_at, replication.unchanged) = (Some(cx.now + QUIET), false);
        let Some(pending_sync) =
            replication.pending_sync.take_if(|pending_sync| is_asked && pending_sync.holder == from)
        else {
            return;
        };
        if pending_sync.outdated && pending_sync.attempts < ATTEMPTS {
            let again = PendingSync { attempts: pending_sync.attempts + 1, outdated: false, ..pending_sync };
            return self.continue_with(Pending::AskForCopy(again));
        }
        // The controller reads the new document before it continues.
        self.outbox.push(Output::Drain);
        self.outbox.push(Output::Synced(pending_sync.call, true));
    }

    /// A holder that has left will not send its copy.
    pub(super) fn holders_left(&mut self, left: &[NodeId]) {
        let lost =
            self.replication().and_then(|replication| replication.pending_sync.take_if(|s| left.contains(&s.holder)));
        if let Some(pending_sync) = lost {
            self.outbox.push(Output::Synced(pending_sync.call, false));
        }
    }

    // --- digests -----------------------------------------------------------------------------------------------------

    pub(crate) fn handle_timeout(&mut self, cx: &Context<'_>) {
        let asks = cx.is_dc() && cx.is_beside_pacemaker();
        let Some(replication) = self.replication() else { return };
        if replication.ping_at.take_if(|at| *at <= cx.now).is_some() && asks {
            replication.pings += 1;
            replication.unchanged = true;
            let number = replication.pings;
            self.answer_managers(cx, &Manager::Ping { number });
        }
    }

    fn digest_for_peers(&self, cx: &Context<'_>) -> String {
        cx.replica.pacemaker_release().digest_of(cx.replica.cib())
    }

    fn compare(&mut self, cx: &Context<'_>, from: NodeId, number: u64, theirs: &str) {
        let counts = cx.is_dc()
            && self.replication().is_some_and(|replication| replication.unchanged && replication.pings == number);
        if counts && theirs != self.digest_for_peers(cx) {
            let (node, version) = (cx.name_of(from), cx.replica.cib().version());
            self.outbox.warn(format!("the CIB of {node} differs at version {version}, and is replaced"));
            let is_ahead = |theirs: &Version| {
                (theirs.admin_epoch, theirs.epoch) == (version.admin_epoch, version.epoch) && *theirs > version
            };
            match self.joined.as_ref().and_then(|joined| joined.codec.received_version).filter(is_ahead) {
                Some(theirs) if self.runs_pacemaker(cx, from) => self.raise_num_updates(cx, theirs),
                _ => self.send_copy(cx, self.own_client(0), Some(node)),
            }
        }
    }

    /// Pacemaker refuses a repair with a lower version than its own, so all copies first get the same, higher one. The
    /// next comparison repairs their content ([PP-6.7]).
    fn raise_num_updates(&mut self, cx: &Context<'_>, above: Version) {
        let mut root = Document::new("cib");
        root.set_attr(root.root(), "num_updates", &above.num_updates.saturating_add(1).to_string());
        let request = Request::new(Operation::Modify).input(root).from(&cx.config.name, crate::request::OWN_CLIENT);
        self.answer_managers(cx, &Manager::Request(self.own_client(0), Box::new(request)));
    }
}
