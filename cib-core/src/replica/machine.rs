//! The state machine.

mod acknowledge;
mod cluster;
mod discarded;
mod held;
mod invariants;
mod minority;
mod numbers;
mod pacemaker;
mod trusted;
mod unsupported;
mod withdrawals;

use core::time::Duration;
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use self::acknowledge::Unconfirmed;
use self::cluster::Cluster;
use self::held::Held;
use self::minority::Minority;
use self::pacemaker::ProtocolMode;
pub use self::unsupported::Unsupported;
use self::withdrawals::Withdrawals;
use super::choice::{self, Choice};
use super::history::History;
use super::identity::Claim;
use super::message::{Decoded, Message, MessageError, Offer, Written};
use super::progress::Progress;
use super::store::{self, Finding, Stored};
use super::term::Term;
use super::{Cause, Changed, Config, MemberId, Output, Phase, RequestId, Status, View};
use crate::cib::{Cib, Code, Holder, Operation, PatchScope, Request, Version};
use crate::patch::digest::fingerprint;
use crate::patch::{Ordered, patch_set};
use crate::schema;
use crate::xml::Document;

/// The digest check is delayed by [`Config::check_after`] for each multiple of this number of elements.
const ELEMENTS_PER_DELAY: usize = 2000;
/// The upper limit of that multiplier.
const MAX_DELAY_FACTOR: usize = 180;

/// One member's copy of the cluster information base.
#[derive(Clone, Debug)]
pub struct Replica {
    config: Config,
    /// Copy-on-write: readers hold snapshots.
    cib: Arc<Cib>,
    /// The copy with the true status, while a tool has overwritten that.
    trusted: Option<Arc<Cib>>,
    protects_status: bool,
    mode: ProtocolMode,
    /// The release whose rules apply beside Pacemaker.
    release: crate::cib::peer::Release,
    cluster: Cluster,
    phase: Phase,
    peers: Vec<MemberId>,
    quorate: bool,
    /// A transitional configuration is in effect: messages delivered now may not reach all former members.
    transitional: bool,
    /// Synchronization rounds since the last membership change; the same number on all members.
    round: u64,
    /// The sequence of the current membership.
    sequence: u64,
    /// The sequence of the last membership with quorum in which the copy changed; 0 since a start, when the status is
    /// empty.
    authority: u64,
    term: Term,
    history: History,
    /// The members of releases before 0.6.0, each with the authority of its first offer.
    unsupported: BTreeMap<MemberId, u64>,
    offers: BTreeMap<MemberId, Offer>,
    /// The terms and histories of the offered copies.
    terms: BTreeMap<MemberId, Term>,
    histories: BTreeMap<MemberId, History>,
    choice: Option<Choice>,
    /// Requests that were delivered while copies were not equal, in their order.
    waiting: VecDeque<(MemberId, u64, Request)>,
    /// The requests that the copy contains.
    applied: Progress,
    next_number: u64,
    /// Local requests that await a reply, by number.
    unanswered: BTreeMap<u64, RequestId>,
    /// Local requests that were sent in this membership and have not been delivered yet, by number.
    sent: BTreeMap<u64, Request>,
    /// Local requests that were applied here, but which others have not yet confirmed to have on disk, by number.
    unconfirmed: BTreeMap<u64, Unconfirmed>,
    /// Members that have reported a storage failure. Their confirmations are not awaited.
    storage_failed: Vec<MemberId>,
    /// The number of nodes in the cluster, if every quorum is more than half of them.
    voters: Option<usize>,
    /// The absent nodes, if they can have quorum without the present ones.
    rivals: Vec<MemberId>,
    /// Held requests of all members, in order. They are sent again in a membership with quorum whose copies are equal.
    held: Vec<Held>,
    /// Local requests that wait, unsent, until it is known whether there is quorum.
    postponed: Vec<(Option<RequestId>, Request)>,
    minority: Minority,
    withdrawals: Withdrawals,
    outputs: VecDeque<Output>,
    /// Outputs that wait until the document is on disk: replies, and confirmations to others.
    replies: Vec<Output>,
    /// Whether the document must be written.
    unsaved: bool,
    next_backup: u32,
    /// The backup number of the last write.
    last_backup: u32,
    check_at: Option<Duration>,
    /// Whether the document follows its schema.
    usable: bool,
    follows_histories: bool,
}

impl Replica {
    /// A replica with the document found among `files`, and the problems that were found with them.
    pub fn recover(config: Config, files: &[Stored], _now: Duration) -> (Replica, Vec<Finding>) {
        let store::Recovered { cib, term, history, label, tentative, findings, next } = store::recover(files);
        let usable = !findings.contains(&Finding::Invalid);
        let of_peers = files.iter().any(|file| file.name == store::PEERS);
        let replica = Replica {
            cluster: Cluster::stored_as(label),
            // The incarnation is the upper half, so that requests after a restart are not dropped as duplicates.
            next_number: (u64::from(config.incarnation) << 32) + 1,
            config,
            cib: Arc::new(cib),
            trusted: None,
            protects_status: false,
            release: crate::cib::peer::Release::V2_1_5,
            mode: if of_peers { ProtocolMode::Pacemaker } else { ProtocolMode::Native },
            phase: Phase::Alone,
            peers: Vec::new(),
            quorate: false,
            transitional: false,
            round: 0,
            sequence: 0,
            authority: 0,
            term,
            history,
            unsupported: BTreeMap::new(),
            offers: BTreeMap::new(),
            terms: BTreeMap::new(),
            histories: BTreeMap::new(),
            choice: None,
            waiting: VecDeque::new(),
            applied: Progress::default(),
            unanswered: BTreeMap::new(),
            sent: BTreeMap::new(),
            unconfirmed: BTreeMap::new(),
            storage_failed: Vec::new(),
            voters: None,
            rivals: Vec::new(),
            held: Vec::new(),
            postponed: Vec::new(),
            minority: Minority::with(tentative),
            withdrawals: Withdrawals::default(),
            outputs: VecDeque::new(),
            replies: Vec::new(),
            unsaved: usable,
            next_backup: next,
            last_backup: next,
            check_at: None,
            usable,
            follows_histories: true,
        };
        (replica, findings)
    }

    /// The copy.
    pub fn cib(&self) -> &Cib {
        &self.cib
    }

    /// A copy-on-write snapshot, for long-running readers. The document is cloned only if it changes while the snapshot
    /// is held.
    pub fn snapshot(&self) -> Arc<Cib> {
        Arc::clone(&self.cib)
    }

    /// Whether the copy follows its schema. Otherwise all requests are refused.
    pub fn is_usable(&self) -> bool {
        self.usable
    }

    /// Sets whether every change is reported with its patch set, which is the default. Otherwise a merge that only
    /// records operations of other nodes is reported as [`Output::Recorded`], at half the cost. Most changes in a large
    /// cluster are of that kind, and only the coordinator acts on them.
    pub fn follow_histories(&mut self, follows: bool) {
        self.follows_histories = follows;
    }

    /// The synchronization phase.
    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// The state of the replica.
    pub fn status(&self) -> Status<'_> {
        Status {
            phase: self.phase,
            version: self.cib.version(),
            peers: &self.peers,
            primary: self.primary(),
            unanswered: self.unanswered.len(),
            waiting: self.waiting.len(),
        }
    }

    fn primary(&self) -> Option<MemberId> {
        self.peers.first().copied()
    }

    /// The next thing to do. Call until `None` after every `handle_*`.
    pub fn poll_output(&mut self) -> Option<Output> {
        loop {
            if !self.minority.changes.is_empty() {
                self.replay_tentative();
            }
            let Some(output) = self.next_output() else {
                self.assert_invariants();
                return None;
            };
            if let Some(output) = self.intercept(output).and_then(|output| self.follow_withdrawals(output)) {
                return Some(output);
            }
        }
    }

    fn next_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            // Everything that was handled since the last drain is written to disk together.
            if core::mem::take(&mut self.unsaved) {
                self.cluster.stored.clone_from(&self.cluster.label);
                let label = self.cluster.label.as_ref();
                let steps = store::write(
                    &self.cib,
                    (self.term, self.history()),
                    &self.minority.changes,
                    label,
                    self.next_backup,
                );
                self.outputs.extend(steps.into_iter().chain(self.mode.steps()).map(Output::Persist));
                self.last_backup = self.next_backup;
                self.next_backup = store::following(self.next_backup);
            }
            // Replies and confirmations go after the write steps. The driver executes outputs in order, so nothing is
            // acknowledged before it is durable.
            self.outputs.extend(self.replies.drain(..));
        }
        self.outputs.pop_front()
    }

    /// Reports a write failure. The next write reuses the backup slot, so that a full disk destroys only one backup.
    pub fn handle_write_failure(&mut self) {
        self.next_backup = self.last_backup;
    }

    /// The time at which [`handle_timeout`](Self::handle_timeout) must be called.
    pub fn poll_timeout(&self) -> Option<Duration> {
        [self.check_at, self.confirmation_deadline()].into_iter().flatten().min()
    }

    /// Time has passed: the primary sends its digest, and changes that a majority has stored are acknowledged.
    pub fn handle_timeout(&mut self, now: Duration) {
        self.answer_confirmed(now);
        if self.check_at.is_some_and(|at| at <= now) {
            self.check_at = None;
            self.unsaved |= self.usable && self.cluster.label != self.cluster.stored;
            if self.phase == Phase::Synchronized && self.primary() == Some(self.config.member) && self.peers.len() > 1 {
                let message = Message::Check { version: self.cib.version(), digest: self.cib.digest() };
                let fingerprint = (self.cib.table_len() > ELEMENTS_PER_DELAY).then(|| fingerprint(&self.cib));
                let check = Decoded { message, fingerprint, claim: None, term: None, history: None, tentative: None };
                self.outputs.push_back(Output::Broadcast(check.encode()));
            }
        }
    }

    /// Tells whether this partition has quorum. All members must get this at the same point in the ordered stream.
    pub fn handle_quorum(&mut self, _now: Duration, quorate: bool) {
        self.quorate = quorate;
        self.transitional = false;
        self.minority.outdated = true;
        self.answer_held();
        if self.phase == Phase::Synchronized {
            self.resend_held();
        }
        self.send_postponed();
    }

    /// Reports a transitional configuration. Until the next call of [`handle_quorum`](Self::handle_quorum), the
    /// remaining messages of the old membership reach only the members that stay together. `quorate` has the same
    /// meaning as there; here it is true only if quorum does not matter.
    ///
    /// From here on, requests that need quorum are neither applied nor refused, because the sender, or another member
    /// that knew that all have the request, may have applied and acknowledged it. They are held until a membership with
    /// quorum decides. New requests that need quorum wait until it is known whether there is any.
    pub fn handle_transitional(&mut self, _now: Duration, quorate: bool) {
        self.quorate = quorate;
        self.transitional = true;
        self.withdrawals.committed.clear();
        self.held.iter_mut().for_each(|h| h.resent = false);
    }

    /// A request of a local client. Queries are answered from the local copy at once. The id `u64::MAX - 1` is
    /// reserved.
    pub fn handle_request(&mut self, _now: Duration, id: RequestId, request: Request) {
        self.note_withdrawals(id, &request);
        self.submit(id, request);
    }

    fn submit(&mut self, id: RequestId, request: Request) {
        match self.admit(request) {
            Err(code) => self.outputs.push_back(Output::Reply { id, result: Err(code), output: None }),
            Ok(request) if request.operation.modifies() && !self.may_change(&request) => {
                self.postpone(Some(id), request);
            }
            // A write is applied only on delivery, even by its sender, so that all copies see the same order.
            Ok(request) if request.operation.modifies() => {
                let number = self.next_number;
                self.next_number += 1;
                self.unanswered.insert(number, id);
                self.send(number, request);
            }
            Ok(request) => {
                let outcome = self.cib.query(&request);
                self.outputs.push_back(Output::Reply { id, result: outcome.result, output: outcome.output });
            }
        }
    }

    /// Refuses requests that are known to fail, and completes the others.
    fn admit(&self, mut request: Request) -> Result<Request, Code> {
        if !self.usable {
            return Err(Code::SchemaValidation);
        }
        if !request.operation.modifies() {
            return Ok(request);
        }
        if self.phase == Phase::Alone && !self.is_beside_pacemaker() {
            return Err(Code::Ecomm);
        }
        // During a transitional configuration quorum is unknown, so the request is postponed instead of refused.
        if !self.transitional && !self.may_change(&request) {
            return Err(Code::NoQuorum);
        }
        if request.options.has(crate::cib::CallOptions::TRANSACTION) {
            return Err(Code::Eopnotsupp);
        }
        if self.is_beside_pacemaker() {
            return self.admit_for_pacemaker(request);
        }
        if request.operation == Operation::Upgrade && request.schema_max.is_none() {
            // All members upgrade to the schema that this one reached [CB-14.6].
            let mut scratch = self.cib.document().clone();
            let upgrade = schema::upgrade_to(&mut scratch, None);
            if !upgrade.rose() {
                return Err(upgrade.result.err().unwrap_or(Code::SchemaUnchanged));
            }
            request.schema_max = scratch.attr(scratch.root(), "validate-with").map(str::to_owned);
        }
        // The sender fills this in, because it is written to the document and must be the same on all members.
        request.origin.get_or_insert_with(|| self.config.node_name.clone());
        Ok(request)
    }

    /// Whether a request is allowed, because there is quorum or the request does not need it.
    fn may_change(&self, request: &Request) -> bool {
        self.is_authoritative() || !self.needs_quorum(request)
    }

    /// Without quorum only the status, and whatever the cluster itself writes, may change.
    fn needs_quorum(&self, request: &Request) -> bool {
        request.section.as_deref() != Some("status") && !self.is_own(request)
    }

    /// Whether a request comes from the cluster itself.
    fn is_own(&self, request: &Request) -> bool {
        request.client.as_ref().is_some_and(|client| self.config.own_clients.contains(client))
    }

    /// Whether changes of the configuration made here may win over those made elsewhere.
    fn is_authoritative(&self) -> bool {
        self.quorate || !self.config.quorum_for_configuration
    }

    /// The number of the current membership.
    fn view(&self) -> u32 {
        (self.round >> 32) as u32
    }

    fn broadcast(&mut self, message: &Message) {
        self.outputs.push_back(Output::Broadcast(message.encode()));
    }

    /// The membership changed, at this point in the ordered stream. `peers` includes this member.
    ///
    /// On channels that may deliver in a new membership what was sent in an older one, use [`Replica::handle_view`].
    pub fn handle_peers(&mut self, now: Duration, peers: &[MemberId]) {
        self.handle_view(now, View { number: 0, sequence: 1 }, peers);
    }

    /// As [`Self::handle_peers`], with the identity of the membership.
    pub fn handle_view(&mut self, now: Duration, view: View, peers: &[MemberId]) {
        self.peers = peers.to_vec();
        // The first peer is the primary, so all members need the same order.
        self.peers.sort();
        self.peers.dedup();
        self.unsupported.retain(|member, _| peers.contains(member));
        // The view is part of the round, so that late offers and confirmations of another membership never match.
        self.round = u64::from(view.number) << 32;
        self.sequence = view.sequence;
        self.keep_undecided();
        self.begin_round(now);
    }

    fn begin_round(&mut self, now: Duration) {
        self.offers.clear();
        self.terms.clear();
        self.histories.clear();
        self.minority.offered.clear();
        self.choice = None;
        self.cluster.claims.clear();
        self.cluster.verdict = None;
        self.withdrawals.committed.clear();
        self.requeue_unconfirmed();
        self.held.iter_mut().for_each(|h| h.resent = false);
        self.phase = Phase::Exchanging;
        if self.peers == [self.config.member] {
            self.synchronized(now, None);
            return;
        }
        let (version, digest, authority) = (self.cib.version(), self.cib.digest(), self.authority);
        let offer = Offer { round: self.round, version, digest, authority, applied: self.applied.clone() };
        let (claim, term, history) = (self.cluster.claim(), Some(self.term), self.history().cloned());
        let tentative = self.tentative_to_offer();
        let offer = Decoded { message: Message::Offer(offer), fingerprint: None, claim, term, history, tentative };
        self.outputs.push_back(Output::Broadcast(offer.encode()));
    }

    /// Handles a message at its point in the ordered stream, including this member's own messages.
    ///
    /// An error means that the message was malformed and ignored.
    pub fn handle_message(&mut self, now: Duration, from: MemberId, bytes: &[u8]) -> Result<(), MessageError> {
        self.decode(bytes).map(|decoded| self.take(now, from, decoded))
    }

    /// Reads a message, as the first half of [`handle_message`](Self::handle_message).
    ///
    /// # Errors
    /// It is malformed, or longer than this member's limit.
    pub fn decode(&self, bytes: &[u8]) -> Result<Decoded, MessageError> {
        Decoded::decode(bytes, self.config.max_message)
    }

    /// The second half, for members in one process that [decode](Self::decode) each message once.
    pub fn handle_decoded(&mut self, now: Duration, from: MemberId, decoded: &Decoded) {
        match decoded.message {
            Message::Request { origin, view, number, ref request } => {
                self.deliver_request(now, from, (origin, view, number), Cow::Borrowed(request));
            }
            _ => self.take(now, from, decoded.clone()),
        }
    }

    fn take(&mut self, now: Duration, from: MemberId, decoded: Decoded) {
        let Decoded { message, fingerprint, claim, term, history, tentative } = decoded;
        match message {
            Message::Request { origin, view, number, request } => {
                self.deliver_request(now, from, (origin, view, number), Cow::Owned(*request));
            }
            Message::Stored { round, origin, number } => self.stored(now, from, round, origin, number),
            Message::Offer(offer) => self.offer(now, from, offer, claim, (term, history, tentative)),
            Message::Sync { round, document, applied } => self.sync(now, from, round, *document, applied),
            Message::Check { version, digest } => self.check(from, version, &digest, fingerprint),
            Message::Diverged { version, .. } => {
                // Several members may report the same divergence. The first report ends this phase, so they start only
                // one round.
                if self.phase == Phase::Synchronized && self.cib.version() == version {
                    self.outputs.push_back(Output::Diverged { member: from, version });
                    self.round += 1;
                    self.begin_round(now);
                }
            }
        }
    }

    // --- requests

    fn deliver_request(
        &mut self,
        now: Duration,
        from: MemberId,
        (origin, view, number): (Option<MemberId>, u32, u64),
        request: Cow<'_, Request>,
    ) {
        let current = view == self.view();
        match origin {
            // It was sent before the membership changed or quorum was lost, so it goes on waiting.
            Some(origin) if !current || !self.may_change(&request) => self.hold(origin, number, request.into_owned()),
            // All members ignore a request of an older view. Its sender has already queued it again or refused it, and
            // applying it here could overtake that sender's earlier requests.
            None if !current => self.applied.mark_seen(from, number),
            _ => self.request(now, origin.unwrap_or(from), number, request),
        }
    }

    fn request(&mut self, now: Duration, from: MemberId, number: u64, request: Cow<'_, Request>) {
        if from == self.config.member {
            self.sent.remove(&number);
        }
        if self.phase == Phase::Synchronized {
            self.apply(now, from, number, &request);
        } else if self.waiting.len() < self.config.max_waiting {
            // The copy may still be replaced, which would discard the change. It is applied after synchronization.
            self.waiting.push_back((from, number, request.into_owned()));
        } else if from == self.config.member {
            self.reply(number, Err(Code::Ecomm), None);
        }
    }

    fn apply(&mut self, now: Duration, from: MemberId, number: u64, request: &Request) {
        let allowed = self.may_change(request);
        // A member on the other side of the partition may have applied it already, so it must not be refused. This
        // comes before `take`, which would make the resent request look like a duplicate.
        if !allowed && self.transitional {
            return self.hold(from, number, request.clone());
        }
        // After a merge, `applied` describes the configuration, and the status may be that of another copy. A write of
        // the status that stayed held would then be applied again, after later ones.
        if !self.needs_quorum(request) {
            self.held.retain(|h| (h.origin, h.number) != (from, number));
        }
        if !self.applied.take(from, number) {
            // It was applied in another membership, and its effect came with a copy.
            return self.acknowledge(now, from, number, request, Ok(()), None);
        }
        if !allowed {
            if from == self.config.member {
                self.reply(number, Err(Code::NoQuorum), None);
            }
            return;
        }
        let before = self.cib.version();
        // Without quorum the epoch must not rise: the highest version wins a merge, and this copy would then overwrite
        // changes that the majority has acknowledged.
        let holder = if self.is_authoritative() { Holder::Member } else { Holder::Minority };
        let (attributes, in_effect) = (self.before_tentative(from, number), self.tentative_in_effect(request));
        let earlier = self.snapshot_before_tool(request);
        let skips_patch = !self.follows_histories
            && earlier.is_none()
            && self.trusted.is_none()
            && request.operation == Operation::Modify
            && !request.final_versions;
        let scope =
            if skips_patch { PatchScope::ExceptOtherHistories(self.config.member.0) } else { PatchScope::Everything };
        let outcome = match Arc::make_mut(&mut self.cib).perform_with_scope(request, holder, scope) {
            Ok(outcome) => outcome,
            Err(panic) => {
                let why = panic.message;
                self.outputs.push_back(Output::Failed { origin: from, operation: request.operation, why });
                return self.acknowledge(now, from, number, request, Err(Code::Error), None);
            }
        };
        let output = if outcome.result.is_ok() { self.update_trusted(earlier, request) } else { Output::Changed };
        if let Some(before) = attributes {
            self.note_tentative(before, request);
        }
        self.forget_overwritten(&in_effect);
        if outcome.changed {
            // Also if only the version rose, because an acknowledged version must not be lost.
            let after = self.cib.version();
            let rose = (before.admin_epoch, before.epoch) != (after.admin_epoch, after.epoch);
            // The status is not stored, so a transaction on it alone would write the same file again.
            let writes =
                rose || outcome.configuration || (request.operation.writes_through() && !is_status_only(request));
            self.unsaved |= writes;
            // The cluster's own writes begin no term: nodes with new disks would supersede the real configuration.
            if rose && (self.needs_quorum(request) || !self.is_majority_view()) {
                self.enter_term();
            }
            if rose && self.needs_quorum(request) && request.operation != Operation::Bump {
                self.history.record(self.sequence, self.view(), after);
            }
            self.minority.outdated |= writes;
            self.schedule_check(now);
            if outcome.configuration {
                self.cluster.configured |= self.needs_quorum(request);
                self.reserve_histories();
            }
            // Only changes with quorum count, so that a minority's status never replaces the majority's.
            if self.is_authoritative() {
                self.authority = self.sequence;
            }
        }
        if skips_patch && outcome.changed && outcome.patch.is_none() {
            self.outputs.push_back(Output::Recorded);
        } else if outcome.changed || outcome.patch.is_some() {
            self.outputs.push_back(output(Changed {
                patch: outcome.patch,
                version: self.cib.version(),
                cause: Cause::Request { origin: from, operation: request.operation },
                configuration: outcome.configuration,
            }));
        }
        self.acknowledge(now, from, number, request, outcome.result, outcome.output);
    }

    /// Whether this membership has a member in common with every other quorum, so that their sequences can be compared.
    fn is_majority_view(&self) -> bool {
        // The node list may be an old one that lacks members.
        let entries = self.cib.path(self.cib.root(), &["configuration", "nodes"]).into_iter();
        let entries = entries.flat_map(|nodes| self.cib.children_named(nodes, "node"));
        let known = entries.filter(|&node| self.cib.attr(node, "type").is_none_or(|kind| kind == "member")).count();
        let is_majority = self.voters.is_some_and(|listed| self.peers.len() * 2 > listed.max(known));
        self.quorate && is_majority && !self.is_beside_pacemaker()
    }

    /// A client has changed the configuration in this membership, or is about to get an acknowledgement in it.
    fn enter_term(&mut self) {
        self.set_term(if self.is_majority_view() { self.term.max(Term(self.sequence)) } else { Term::UNKNOWN });
    }

    /// Without `quorum_for_configuration`, and beside Pacemaker, only versions count.
    fn history(&self) -> Option<&History> {
        (self.config.quorum_for_configuration && !self.is_beside_pacemaker()).then_some(&self.history)
    }

    fn set_term(&mut self, term: Term) {
        self.unsaved |= core::mem::replace(&mut self.term, term) != term && self.usable;
    }

    /// Reserves capacity after the members or the resources have changed.
    fn reserve_histories(&mut self) {
        if let Some(cib) = Arc::get_mut(&mut self.cib) {
            cib.reserve_histories(self.peers.len());
        }
    }

    /// Answers a request, if necessary after the document is on disk.
    fn reply(&mut self, number: u64, result: Result<(), Code>, output: Option<Document>) {
        if let Some(id) = self.unanswered.remove(&number) {
            self.replies.push(Output::Reply { id, result, output });
        }
    }

    // --- synchronization

    fn offer(
        &mut self,
        now: Duration,
        from: MemberId,
        offer: Offer,
        claim: Option<Claim>,
        (term, history, tentative): (Option<Term>, Option<History>, Option<Written>),
    ) {
        if history.is_none() {
            self.note_missing_history(from, offer.authority);
        }
        if self.phase != Phase::Exchanging || offer.round != self.round || !self.peers.contains(&from) {
            return;
        }
        self.skip_used_numbers(&offer.applied);
        self.offers.insert(from, offer);
        self.terms.extend(term.map(|term| (from, term)));
        self.histories.extend(history.map(|history| (from, history)));
        self.minority.offered.extend(tentative.map(|pairs| (from, pairs)));
        self.cluster.claims.extend(claim.filter(|_| self.cluster.label.is_some()).map(|claim| (from, claim)));
        // Every offer is needed, since any member may hold the only copy of an acknowledged change. Identities are
        // compared before versions, or another cluster's higher epoch would overwrite this configuration.
        if self.offers.len() < self.peers.len() || !self.compare_releases() || !self.compare_clusters() {
            return;
        }
        // All members see the same offers, and so choose the same.
        let Some(choice) = Choice::among(&self.offers, &self.terms, &self.histories) else { return };
        self.authority = choice.authority;
        let best = &self.offers[&choice.owner];
        // Equal versions are not enough: two partitions can reach the same version with different changes.
        if self.offers.values().all(|o| o.version == best.version && o.digest == best.digest) {
            for offer in self.offers.values() {
                self.applied.merge(&offer.applied);
            }
            self.take_lineage(choice);
            self.synchronized(now, None);
            return;
        }
        self.phase = Phase::Fetching(choice.owner);
        let &mut Choice { owner, raised, .. } = self.choice.insert(choice);
        if owner == self.config.member {
            let mut document = self.cib.document().clone();
            for (name, value) in
                raised.into_iter().flat_map(|it| crate::cib::VERSION_ATTRIBUTES.iter().zip(it.fields()))
            {
                document.set_attr(document.root(), name, &value.to_string());
            }
            self.broadcast_copy(document, self.applied.clone());
        }
    }

    fn broadcast_copy(&mut self, document: Document, applied: Progress) {
        self.broadcast(&Message::Sync { round: self.round, document: Box::new(document), applied });
    }

    fn sync(&mut self, now: Duration, from: MemberId, round: u64, document: Document, applied: Progress) {
        // Only the copy chosen in this round may replace ours. A late one could lack acknowledged changes.
        if self.phase != Phase::Fetching(from) || round != self.round {
            return;
        }
        let Some(choice) = self.choice.clone() else { return };
        if from != choice.status_owner {
            // This member has the newest document, but others a more current status: all take the document with that
            // status.
            self.phase = Phase::Fetching(choice.status_owner);
            if choice.status_owner == self.config.member {
                let merged = choice::with_status(document, &self.cib, self.term.is_before(choice.term));
                self.broadcast_copy(merged, applied);
            }
            return;
        }
        // The copy comes with the list of requests in it. Requests that only another copy contained are lost, and may
        // be sent again.
        self.applied = applied;
        // The sender already has this document, unless it combined it from two copies, or raised its version.
        if from != self.config.member || choice.owner != choice.status_owner || choice.raised.is_some() {
            self.adopt(from, Cib::from_document(document), &choice);
        }
        self.take_lineage(choice);
        self.schedule_check(now);
        self.synchronized(now, Some(from));
    }

    fn take_lineage(&mut self, choice: Choice) {
        self.set_term(choice.term);
        self.unsaved |= self.history().is_some_and(|own| *own != choice.history) && self.usable;
        self.history = choice.history;
    }

    fn adopt(&mut self, owner: MemberId, fresh: Cib, choice: &Choice) {
        self.keep_if_discarded(&fresh, choice);
        let configuration = |v: Version| (v.admin_epoch, v.epoch);
        let is_behind = self.history().is_some_and(|own| !own.contains(&choice.history));
        self.overrule_earlier_agents(&fresh);
        if is_behind
            || self.term.is_before(choice.term)
            || configuration(fresh.version()) > configuration(self.cib.version())
        {
            // Others have continued with quorum. Their copy contains the requests that all members had; others are sent
            // again by their own senders.
            let mut held = core::mem::take(&mut self.held);
            held.retain(|h| self.is_awaited(h));
            self.held = held;
        }
        let patch = patch_set(&self.cib, &fresh, Ordered::Yes);
        if patch.is_some() {
            self.take_copy(fresh);
            self.unsaved = true;
            self.usable = schema::validate(&self.cib).is_ok();
            self.outputs.push_back(Output::Changed(Changed {
                patch,
                version: self.cib.version(),
                cause: Cause::Synchronization { owner },
                configuration: true,
            }));
        }
    }

    fn synchronized(&mut self, now: Duration, owner: Option<MemberId>) {
        self.phase = Phase::Synchronized;
        self.minority.outdated = true;
        self.yield_to_later_agents();
        self.take_identity(now);
        self.offers.clear();
        self.choice = None;
        self.reserve_histories();
        self.outputs.push_back(Output::Synchronized { version: self.cib.version(), owner });
        // All members get here at the same point of the stream and with the same queue, so the copies stay equal.
        for (origin, number, request) in core::mem::take(&mut self.waiting) {
            self.apply(now, origin, number, &request);
        }
        self.resend_held();
    }

    // --- digest checks while idle

    /// A digest reads the whole document. So a larger one is compared later, and comparisons take the same share of the
    /// time at every size.
    fn schedule_check(&mut self, now: Duration) {
        let times = (self.cib.table_len() / ELEMENTS_PER_DELAY).clamp(1, MAX_DELAY_FACTOR) as u32;
        self.check_at = Some(now + self.config.check_after.saturating_mul(times));
    }

    fn check(&mut self, from: MemberId, version: Version, theirs: &str, their_fingerprint: Option<u64>) {
        // A request may have been delivered since the primary sent its digest. Only equal versions are comparable.
        if self.phase != Phase::Synchronized || from == self.config.member || self.cib.version() != version {
            return;
        }
        // Fingerprints may vary between releases, so after a mismatch the digest decides.
        if their_fingerprint.is_some_and(|theirs| theirs == fingerprint(&self.cib)) {
            return;
        }
        let ours = self.cib.digest();
        if ours != theirs {
            self.broadcast(&Message::Diverged { version, digest: ours });
        }
    }
}

/// Whether a request is a transaction that can change nothing but the status.
fn is_status_only(request: &Request) -> bool {
    let Some(members) = request.input.as_ref().filter(|_| request.operation == Operation::Commit) else { return false };
    let within = |section: &str| section == "status" || section.starts_with("/cib/status/");
    members.children(members.root()).all(|member| members.attr(member, "cib_section").is_some_and(within))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cib::CallOptions;

    fn alone(member: u32) -> Replica {
        let (mut replica, _) = Replica::recover(Config::new(MemberId(member), "n"), &[], Duration::ZERO);
        replica.handle_peers(Duration::ZERO, &[MemberId(member)]);
        outputs(&mut replica);
        replica
    }

    fn outputs(replica: &mut Replica) -> Vec<Output> {
        core::iter::from_fn(|| replica.poll_output()).collect()
    }

    fn change_status(replica: &mut Replica, operation: Operation, content: &str) -> Vec<Output> {
        let status = Document::parse(&format!("<status>{content}</status>")).unwrap();
        let request =
            Box::new(Request::new(operation).section("status").options(CallOptions::MAY_CREATE).input(status));
        let number = replica.cib.version().num_updates as u64 + 1;
        let message = Message::Request { origin: None, view: 0, number, request };
        replica.handle_message(Duration::ZERO, MemberId(9), &message.encode()).unwrap();
        outputs(replica)
    }

    #[test]
    fn only_results_of_other_nodes_come_without_a_patch() {
        let (mut bystander, mut follower) = (alone(1), alone(1));
        bystander.follow_histories(false);
        let result = |node: &str, more: &str, call: u32| {
            format!("<node_state id='{node}' {more}><lrm><r id='web' call='{call}'/></lrm></node_state>")
        };
        let steps = [
            (result("1", "", 1) + &result("2", "", 1) + &result("remote", "", 1), false),
            (result("2", "", 2), true),
            (result("remote", "", 2).replace("web", "new"), true),
            (result("1", "", 2), false),
            (result("2", "crm-debug-origin='result'", 2), true),
            (result("1", "crm-debug-origin='result'", 2), false),
            (result("2", "", 3) + &result("1", "", 3), false),
            (result("2", "in_ccm='0'", 4), false),
            ("<node_state id='2'><transient_attributes id='2'/></node_state>".to_owned(), false),
        ];
        for (content, skips_patch) in steps {
            match &change_status(&mut bystander, Operation::Modify, &content)[..] {
                [Output::Recorded] => assert!(skips_patch, "{content}"),
                [Output::Changed(Changed { patch: Some(_), .. })] => assert!(!skips_patch, "{content}"),
                other => panic!("{content}: {other:?}"),
            }
            let followed = change_status(&mut follower, Operation::Modify, &content);
            std::assert_matches!(followed[..], [Output::Changed(Changed { patch: Some(_), .. })]);
            assert_eq!(bystander.cib().write(), follower.cib().write());
        }
    }

    #[test]
    fn large_copies_are_compared_by_fingerprint_and_then_by_digest() {
        let large = |member, last: &str| {
            let mut replica = alone(member);
            change_status(&mut replica, Operation::Replace, &("<a/>".repeat(ELEMENTS_PER_DELAY) + last));
            replica.peers = vec![MemberId(1), MemberId(2)];
            replica
        };
        let mut primary = large(1, "<b/>");
        primary.handle_timeout(Duration::from_secs(5));
        let [Output::Broadcast(check)] = &outputs(&mut primary)[..] else { panic!("no check") };
        let check = String::from_utf8_lossy(check);
        let objects = |last, check: &str| {
            let mut other = large(2, last);
            other.handle_message(Duration::ZERO, MemberId(1), check.as_bytes()).unwrap();
            !outputs(&mut other).is_empty()
        };
        let of_another_release = check.replace(&format!("{:016x}", fingerprint(primary.cib())), "1");
        assert_ne!(of_another_release, check);
        for check in [&*check, &of_another_release] {
            assert_eq!([objects("<b/>", check), objects("<c/>", check)], [false, true]);
        }
        assert!(!objects("<b/>", &check.replace(&primary.cib().digest(), "0")), "the digest was not computed");
    }

    #[test]
    fn a_larger_document_is_compared_later() {
        let compared_after = |entries: usize| {
            let mut replica = alone(1);
            change_status(&mut replica, Operation::Replace, &"<a/>".repeat(entries));
            replica.poll_timeout().map(|due| due.as_secs())
        };
        assert_eq!([1, 3000, 20_000].map(compared_after), [5, 5, 50].map(Some));
    }
}
