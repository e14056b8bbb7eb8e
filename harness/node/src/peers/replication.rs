//! This node's side of Pacemaker's CIB replication ([PP-6]): requests, full synchronisation during a join, and digest
//! comparison.

use crate::Services;
use crate::pacemaker::codec::{Client, Group, Manager};
use cib_core::cib::{Code, Operation, Request, Version};
use cib_core::replica::MemberId;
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
struct PendingSync {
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

impl Services {
    fn replication(&mut self) -> Option<&mut Replication> {
        self.peers.as_mut().map(|peers| &mut peers.replication)
    }

    fn own_client(&self, call: i32) -> Client {
        self.peers.as_ref().map(|peers| peers.codec.client(call)).unwrap_or_default()
    }

    fn send_to_managers(&mut self, now: Duration, message: &Manager) -> Result<(), Code> {
        let payload =
            self.with_codec(now, |codec, scene| codec.encode_manager(message, scene)).ok_or(Code::Ecomm)??;
        self.send_to(Group::Cib, payload);
        Ok(())
    }

    /// Sends a message other than a tool's request, which cannot be refused.
    fn answer_managers(&mut self, now: Duration, message: &Manager) {
        let _ = self.send_to_managers(now, message);
    }

    /// Sends a request of this node.
    pub(crate) fn share(&mut self, now: Duration, request: Box<Request>) {
        let call = request.call_id;
        if let Err(code) = self.send_to_managers(now, &Manager::Request(self.own_client(call), request)) {
            self.warn("a change of more than 1 MiB was refused: Pacemaker's nodes do not accept it".to_owned());
            self.replica.answer_shared(call, Err(code));
        }
    }

    pub(super) fn receive_from_manager(&mut self, now: Duration, from: NodeId, message: Manager) {
        match message {
            Manager::Request(client, request) => self.carry_out(now, from, client, &request),
            _ if !self.is_beside_pacemaker() || self.ending == Some(crate::supervisor::STAY_DOWN) => {}
            Manager::Copy { client, repairs, document } => {
                self.take_copy(now, from, &client, repairs.is_some(), *document)
            }
            Manager::Ping { number } => {
                let (to, digest) = (self.name_of(from), self.digest_for_peers());
                self.answer_managers(now, &Manager::Pong { to, number, digest });
            }
            Manager::Pong { number, digest, .. } => self.compare(now, from, number, &digest),
            Manager::Farewell => {
                let client = Client { node: self.name_of(from), ..Client::default() };
                self.answer_managers(now, &Manager::Reply(client, Operation::ShutdownRequest, Ok(None)));
            }
            Manager::Reply(..) | Manager::NoUpgrade(..) => {}
        }
    }

    fn carry_out(&mut self, now: Duration, from: NodeId, client: Client, request: &Request) {
        let is_own = self.peers.as_ref().is_some_and(|peers| peers.codec.is_client(&client));
        let result = match request.operation {
            Operation::Sync => {
                self.send_copy(now, client.clone(), None);
                if !self.replica.pacemaker_release().is_version_3 {
                    return;
                }
                Ok(None)
            }
            Operation::Upgrade if request.schema_max.is_none() => return self.upgrade_schema(now, client, request),
            Operation::Primary | Operation::Secondary => Ok(None),
            operation if operation.modifies() => {
                let before = self.replica.cib().version();
                let result = self.replica.handle_shared(now, MemberId(from), request);
                let changed = self.replica.cib().version() != before || !self.replica.has_pacemakers_copy();
                if let Some(replication) = self.replication() {
                    (replication.ping_at, replication.unchanged) = (Some(now + QUIET), false);
                    replication.pending_sync.iter_mut().for_each(|pending_sync| pending_sync.outdated |= changed);
                }
                result.map(|()| None)
            }
            _ if request.host.is_none() => return,
            _ => {
                let outcome = self.replica.cib().look(request);
                outcome.result.map(|()| outcome.output)
            }
        };
        if is_own {
            self.replica.answer_shared(client.call, result.map(drop));
        } else if request.host.is_some() {
            self.answer_managers(now, &Manager::Reply(client, request.operation, result));
        }
    }

    /// The coordinator's manager decides to which schema all upgrade ([CB-14.6]).
    fn upgrade_schema(&mut self, now: Duration, client: Client, request: &Request) {
        if self.is_dc() {
            let message = match self.replica.pacemaker_release().translate(self.replica.cib(), request.clone()) {
                Ok(request) => Manager::Request(client, Box::new(request)),
                Err(code) => Manager::NoUpgrade(client, code),
            };
            self.answer_managers(now, &message);
        }
    }

    fn send_copy(&mut self, now: Duration, client: Client, repairs: Option<String>) {
        let document = Box::new(self.cib().clone());
        self.answer_managers(now, &Manager::Copy { client, repairs, document });
    }

    // --- the join ----------------------------------------------------------------------------------------------------

    /// Has the copy of `holder` sent to all ([PP-6.6]).
    pub(crate) fn broadcast_copy(&mut self, now: Duration, call: u64, holder: NodeId) {
        self.ask_for_copy(now, PendingSync { call, holder, attempts: 1, outdated: false });
    }

    fn ask_for_copy(&mut self, now: Duration, pending_sync: PendingSync) {
        self.replication().into_iter().for_each(|replication| replication.pending_sync = Some(pending_sync));
        let client = self.own_client(0);
        if pending_sync.holder == self.config.id {
            return self.send_copy(now, client, None);
        }
        let mut request = Request::new(Operation::Sync).from(&self.config.name, crate::request::OWN_CLIENT);
        request.host = Some(self.name_of(pending_sync.holder));
        self.answer_managers(now, &Manager::Request(client, Box::new(request)));
    }

    /// Takes a whole document unless its own is newer, as all managers do. A repair is taken in any case, so that a
    /// copy that has diverged does not spread to all nodes at the next join ([PP-6.7]).
    fn take_copy(&mut self, now: Duration, from: NodeId, client: &Client, repairs: bool, document: Document) {
        let is_newer = Version::of(&document, document.root(), 0) >= self.replica.cib().version();
        let is_taken = from != self.config.id && (is_newer || repairs);
        self.replica.handle_copy(MemberId(from), is_taken.then_some(document));
        if is_taken {
            self.rewrite_attributes(now);
        }
        let is_asked = *client == self.own_client(0);
        let Some(replication) = self.replication() else { return };
        (replication.ping_at, replication.unchanged) = (Some(now + QUIET), false);
        let Some(pending_sync) =
            replication.pending_sync.take_if(|pending_sync| is_asked && pending_sync.holder == from)
        else {
            return;
        };
        if pending_sync.outdated && pending_sync.attempts < ATTEMPTS {
            return self.ask_for_copy(
                now,
                PendingSync { attempts: pending_sync.attempts + 1, outdated: false, ..pending_sync },
            );
        }
        // The controller reads the new document before it continues.
        while self.pass(now) {}
        self.controller.handle_synced(now, pending_sync.call, true);
    }

    /// A holder that has left will not send its copy.
    pub(super) fn holders_left(&mut self, now: Duration, left: &[NodeId]) {
        let lost =
            self.replication().and_then(|replication| replication.pending_sync.take_if(|s| left.contains(&s.holder)));
        if let Some(pending_sync) = lost {
            self.controller.handle_synced(now, pending_sync.call, false);
        }
    }

    // --- digests -----------------------------------------------------------------------------------------------------

    pub(crate) fn take_peers_timeout(&mut self, now: Duration) {
        let asks = self.is_dc() && self.is_beside_pacemaker();
        let Some(replication) = self.replication() else { return };
        if replication.ping_at.take_if(|at| *at <= now).is_some() && asks {
            replication.pings += 1;
            replication.unchanged = true;
            let number = replication.pings;
            self.answer_managers(now, &Manager::Ping { number });
        }
    }

    fn digest_for_peers(&self) -> String {
        self.replica.pacemaker_release().digest_of(self.replica.cib())
    }

    fn compare(&mut self, now: Duration, from: NodeId, number: u64, theirs: &str) {
        let counts = self.is_dc()
            && self.replication().is_some_and(|replication| replication.unchanged && replication.pings == number);
        if counts && theirs != self.digest_for_peers() {
            let (node, version) = (self.name_of(from), self.replica.cib().version());
            self.warn(format!("the CIB of {node} differs at version {version}, and is replaced"));
            let is_ahead = |theirs: &Version| {
                (theirs.admin_epoch, theirs.epoch) == (version.admin_epoch, version.epoch) && *theirs > version
            };
            match self.peers.as_ref().and_then(|peers| peers.codec.received_version).filter(is_ahead) {
                Some(theirs) if self.runs_pacemaker(from) => self.raise_num_updates(now, theirs),
                _ => self.send_copy(now, self.own_client(0), Some(node)),
            }
        }
    }

    /// Pacemaker refuses a repair with a lower version than its own, so all copies first get the same, higher one. The
    /// next comparison repairs their content ([PP-6.7]).
    fn raise_num_updates(&mut self, now: Duration, above: Version) {
        let mut root = Document::new("cib");
        root.set_attr(root.root(), "num_updates", &above.num_updates.saturating_add(1).to_string());
        let request = Request::new(Operation::Modify).input(root).from(&self.config.name, crate::request::OWN_CLIENT);
        self.answer_managers(now, &Manager::Request(self.own_client(0), Box::new(request)));
    }
}
