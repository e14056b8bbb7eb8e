//! Keeps the writes of agents from deciding a merge [CB-14.10]. They are tentative while this member has no quorum, or
//! while absent nodes can have one of their own, and are committed afterwards.
//!
//! Only the writer repeats them. The other members see ordinary requests, so they may run any release.

use core::cmp::Ordering;
use core::time::Duration;

use std::collections::{BTreeMap, BTreeSet};

use super::Replica;
use crate::cib::{Code, Holder, Operation, Request};
use crate::replica::message::Written;
use crate::replica::tickets::Withdrawal;
use crate::replica::{DISCARDED, MemberId, Output, Phase, RequestId, Tentative};
use crate::xml::{Document, Style};

/// The id of the replica's own request.
const REPLAY: RequestId = RequestId(u64::MAX);
/// The client that commits, as `update-client` shows it.
const CLIENT: &str = "crm_attribute";

/// This member's tentative writes.
#[derive(Clone, Debug, Default)]
pub(super) struct Minority {
    /// The changes that wait for quorum, one for each attribute.
    pub(super) changes: Vec<Tentative>,
    /// Whether the configuration, the membership or quorum has changed since they were compared with the copy.
    pub(super) outdated: bool,
    /// Those that the members have named in their offers.
    pub(super) offered: BTreeMap<MemberId, Written>,
    /// The unanswered requests of agents that were not tentative when they were made.
    of_agents: BTreeSet<RequestId>,
    /// Requests that are tried as usual first.
    fallbacks: BTreeMap<RequestId, Request>,
    /// Those that were sent as tentative, and are not applied yet.
    sent: BTreeSet<RequestId>,
    /// The change that is being written again, and whether that commits it.
    replay: Option<(Tentative, bool)>,
}

impl Minority {
    pub(super) fn with(changes: Vec<Tentative>) -> Minority {
        Minority { changes, ..Minority::default() }
    }
}

impl Replica {
    /// As [`handle_request`](Self::handle_request), but a request that only changes permanent node attributes also
    /// succeeds without quorum. It does not raise the epoch then. This member stores the change, and repeats it when
    /// there is quorum, unless others have changed the same attribute ([`Output::Superseded`]).
    ///
    /// This needs one of [`own_clients`](crate::replica::Config::own_clients). The id `u64::MAX` is reserved.
    pub fn handle_tentative(&mut self, now: Duration, id: RequestId, request: Request) {
        self.minority.fallbacks.insert(id, request.clone());
        self.handle_request(now, id, request);
    }

    /// As [`handle_request`](Self::handle_request), for an agent's change of the configuration. While there are
    /// [rivals](Self::set_rivals) it is sent as the cluster's own, and its attributes and properties are tentative. If
    /// it `may_lack_quorum`, [`handle_tentative`](Self::handle_tentative) applies too.
    #[doc(hidden)]
    pub fn handle_agent_request(&mut self, now: Duration, id: RequestId, request: Request, may_lack_quorum: bool) {
        let is_allowed = || self.is_authoritative() || (may_lack_quorum && self.may_be_tentative(&request));
        let withdraws = !Withdrawal::all(&self.cib, &request).is_empty();
        if !self.rivals.is_empty() && is_allowed() && !withdraws {
            return self.submit_tentative(id, request);
        }
        self.minority.of_agents.extend((!withdraws).then_some(id));
        if may_lack_quorum {
            self.handle_tentative(now, id, request);
        } else {
            self.handle_request(now, id, request);
        }
    }

    fn submit_tentative(&mut self, id: RequestId, request: Request) {
        let request = self.as_tentative(id, request);
        self.submit(id, request);
    }

    fn as_tentative(&mut self, id: RequestId, request: Request) -> Request {
        self.minority.sent.insert(id);
        Request { client: self.config.own_clients.first().cloned(), ..request }
    }

    /// A request that has waited for a new membership, in which an agent's may have to be tentative.
    pub(super) fn resumed(&mut self, id: Option<RequestId>, request: Request) -> Request {
        match id.filter(|id| self.minority.of_agents.contains(id) && !self.rivals.is_empty()) {
            Some(id) => self.as_tentative(id, request),
            None => request,
        }
    }

    /// The changes that agents have made, as opposed to the records that this module adds.
    fn changes_of_agents(&self) -> impl Iterator<Item = &Tentative> {
        self.minority.changes.iter().filter(|it| it.name != DISCARDED && **it != Tentative::of_others())
    }

    pub(super) fn tentative_to_offer(&self) -> Option<Written> {
        let pairs = self.changes_of_agents().map(|it| (it.id.clone(), it.name.clone(), it.sequence));
        (self.voters.is_none() && self.config.quorum_for_configuration).then(|| pairs.collect())
    }

    /// The members that last had quorum before this one, or after it. Those that have restarted since know that only
    /// from their tentative changes.
    fn members_that_ran(&self, order: Ordering) -> Vec<MemberId> {
        let written = |member| self.minority.offered.get(member).into_iter().flatten().map(|it| it.2).max();
        let last_run = |member| Some((self.offers.get(member)?.authority, written(member)));
        let own = last_run(&self.config.member).filter(|_| self.voters.is_none());
        self.offers.keys().filter(|member| own.is_some() && last_run(member).cmp(&own) == order).copied().collect()
    }

    /// Whether agents may have written such a pair on the side of a member. Release 0.6.0 names none, and counts their
    /// writes as those of clients.
    fn has_written(&self, member: &MemberId, is_meant: impl Fn(&str, &str) -> bool) -> bool {
        let histories = self.histories.get(&self.config.member).zip(self.histories.get(member));
        match self.minority.offered.get(member) {
            Some(pairs) => pairs.iter().any(|(id, name, _)| is_meant(id, name)),
            None => histories.is_some_and(|(own, other)| !own.contains(other)),
        }
    }

    /// `fresh` is about to replace this copy. For each name that agents have written here, this copy's values replace
    /// those that agents have written on a side that ran earlier. An agent skips a value that it finds to be right.
    pub(super) fn overrule_earlier_agents(&mut self, fresh: &Document) {
        let earlier = self.members_that_ran(Ordering::Less);
        let names = BTreeSet::from_iter(self.changes_of_agents().map(|it| &it.name));
        if earlier.is_empty() || names.is_empty() {
            return;
        }
        let is_offered = |pair: &str| earlier.iter().any(|member| self.has_written(member, |id, _| id == pair));
        let mut changes = Tentative::since(Tentative::all(fresh), &self.cib);
        changes.retain(|it| names.contains(&it.name) && is_offered(&it.id));
        self.minority.changes.retain(|known| changes.iter().all(|it| it.id != known.id));
        self.minority.changes.extend(changes);
    }

    /// Drops the changes of the names that agents have written on a side that ran later.
    pub(super) fn yield_to_later_agents(&mut self) {
        let later = self.members_that_ran(Ordering::Greater);
        let is_offered =
            |it: &&Tentative| later.iter().any(|member| self.has_written(member, |_, name| name == it.name));
        for change in Vec::from_iter(self.changes_of_agents().filter(is_offered).cloned()) {
            self.supersede(change);
        }
    }

    /// Whether replacing this copy by the `winner` ends tentative changes that cannot be repeated.
    pub(super) fn loses_other_changes(&mut self, winner: &Document) -> bool {
        let record = Tentative::of_others();
        let loses = self.minority.changes.contains(&record) && other_settings(winner) != other_settings(&self.cib);
        if loses {
            self.forget_tentative(&record);
        }
        loses
    }

    /// Whether this copy has every change that a quorum has acknowledged.
    fn may_commit(&self) -> bool {
        self.is_authoritative() && self.rivals.is_empty()
    }

    /// Takes the replies that are not final, or not meant for the driver.
    pub(super) fn intercept(&mut self, output: Output) -> Option<Output> {
        let Output::Reply { id, result, .. } = output else { return Some(output) };
        if let Some((change, commits)) = self.minority.replay.take_if(|_| id == REPLAY) {
            match result {
                // The record is kept until a quorum has stored the change, because a merge can discard it until then.
                Ok(()) if commits => self.forget_tentative(&change),
                Ok(()) | Err(Code::Enxio | Code::NoQuorum | Code::Ecomm) => {}
                Err(_) => self.supersede(change),
            }
            return None;
        }
        self.minority.of_agents.remove(&id);
        if self.minority.sent.remove(&id) && result.is_ok() {
            // Its effect came with a copy, so there is no record of it.
            return Some(Output::Reply { id, result: Err(Code::Ecomm), output: None });
        }
        let refused = self.minority.fallbacks.remove(&id).filter(|_| result == Err(Code::NoQuorum));
        let Some(request) = refused.filter(|request| self.may_be_tentative(request)) else { return Some(output) };
        self.submit_tentative(id, request);
        None
    }

    fn may_be_tentative(&self, request: &Request) -> bool {
        // Pacemaker raises the epoch without quorum, too.
        if self.is_beside_pacemaker() || self.minority.changes.len() >= self.config.max_waiting {
            return false;
        }
        // A dry run checks the actual effect: only node attributes can be replayed after a merge, and a higher epoch
        // could win against the majority's configuration.
        let mut after = (*self.cib).clone();
        let epochs = |cib: &crate::cib::Cib| (cib.version().admin_epoch, cib.version().epoch);
        matches!(request.operation, Operation::Modify | Operation::Delete)
            && after.try_perform(request, Holder::Minority).is_ok_and(|outcome| outcome.result.is_ok())
            && epochs(&after) == epochs(&self.cib)
            && without_attributes(&after) == without_attributes(&self.cib)
    }

    /// The attributes and the other settings before a request, if that is a tentative one of this member.
    pub(super) fn before_tentative(&mut self, from: MemberId, number: u64) -> Option<(Vec<Tentative>, Vec<String>)> {
        let id = self.unanswered.get(&number).filter(|_| from == self.config.member)?;
        self.minority.sent.remove(id).then(|| (Tentative::all(&self.cib), other_settings(&self.cib)))
    }

    /// Records what that request has changed. It is stored with the document, before the reply.
    pub(super) fn note_tentative(&mut self, (before, others): (Vec<Tentative>, Vec<String>), request: &Request) {
        let mut changes = Tentative::since(before, &self.cib);
        // A value that is right here may have been changed by a rival.
        if let Some(input) = request.input.as_ref().filter(|_| changes.is_empty() && !self.rivals.is_empty()) {
            let is_named = |it: &Tentative| {
                input.id(input.root()) == Some(&it.id) || input.find_id(input.root(), &it.id).is_some()
            };
            let named = Tentative::all(&self.cib).into_iter().filter(is_named);
            changes.extend(named);
            changes.iter_mut().for_each(|it| it.base = it.value.clone());
        }
        changes.iter_mut().for_each(|it| it.sequence = self.sequence);
        changes.extend((others != other_settings(&self.cib)).then(Tentative::of_others));
        for change in changes {
            match self.minority.changes.iter_mut().find(|known| known.id == change.id) {
                Some(known) if (&known.value, known.sequence) == (&change.value, change.sequence) => continue,
                Some(known) => (known.value, known.sequence) = (change.value, change.sequence),
                None => self.minority.changes.push(change),
            }
            self.unsaved = true;
        }
    }

    /// The tentative changes that a request with quorum could overwrite.
    pub(super) fn tentative_in_effect(&self, request: &Request) -> Vec<Tentative> {
        let may_overwrite =
            self.is_authoritative() && !self.rivals.is_empty() && request.section.as_deref() != Some("status");
        let is_in_effect = |change: &&Tentative| may_overwrite && change.is_in(&self.cib) == Some(true);
        self.minority.changes.iter().filter(is_in_effect).cloned().collect()
    }

    /// Drops those of them that the request has overwritten. It may have restored the previous value on purpose.
    pub(super) fn forget_overwritten(&mut self, in_effect: &[Tentative]) {
        self.minority.changes.retain(|change| !in_effect.contains(change) || change.is_in(&self.cib) == Some(true));
    }

    /// Writes the next change again, to commit it or because a copy that lacks it was taken.
    pub(super) fn replay_tentative(&mut self) {
        // Conflicts can be detected only in the agreed copy. Changes are replayed one at a time, because each commit
        // raises the epoch that the next one's guard tests.
        let is_ready = self.phase == Phase::Synchronized && !self.transitional && self.minority.replay.is_none();
        if !is_ready || !core::mem::take(&mut self.minority.outdated) || self.is_beside_pacemaker() {
            return;
        }
        for change in self.minority.changes.clone() {
            match change.is_in(&self.cib) {
                None if change == Tentative::of_others() && self.may_commit() => self.forget_tentative(&change),
                None if change == Tentative::of_others() => {}
                // The coordinator adds the node when it joins.
                None if change.name == DISCARDED && change.lacks_node(&self.cib) => {}
                None => self.supersede(change),
                Some(true) if !self.may_commit() => {}
                Some(_) => {
                    let request = self.replay_of(&change);
                    self.minority.replay = Some((change, self.may_commit()));
                    return self.submit(REPLAY, request);
                }
            }
        }
    }

    /// A transaction that fails with `ENXIO` if a quorum changes the configuration before it arrives.
    fn replay_of(&self, change: &Tentative) -> Request {
        let [admin_epoch, epoch, _] = self.cib.version().fields();
        let unchanged = format!("/cib[@admin_epoch={admin_epoch}][@epoch={epoch}]");
        let guard = Request::new(Operation::Modify).xpath(unchanged).input(Document::new("cib"));
        // The epoch must rise even if this copy has the change: another copy of the same epoch may lack it.
        let bump = self.may_commit().then(|| Request::new(Operation::Bump));
        let mut transaction = Document::new("cib_transaction");
        for request in [guard, change.request()].into_iter().chain(bump) {
            let message = request.to_message();
            transaction.copy(transaction.root(), &message, message.root());
        }
        let client = self.config.own_clients.first().filter(|_| !self.may_commit()).map_or(CLIENT, String::as_str);
        Request::new(Operation::Commit).input(transaction).from(&self.config.node_name, client)
    }

    fn supersede(&mut self, change: Tentative) {
        self.forget_tentative(&change);
        self.outputs.push_back(Output::Superseded(change));
    }

    fn forget_tentative(&mut self, change: &Tentative) {
        self.minority.changes.retain(|known| known != change);
        self.minority.outdated = true;
        self.unsaved = true;
    }
}

/// The sections of the configuration in which no tentative change is repeated, as text.
fn other_settings(cib: &Document) -> Vec<String> {
    let sections = cib.child(cib.root(), "configuration").into_iter().flat_map(|all| cib.children(all));
    let others = sections.filter(|&it| !matches!(cib.name(it), "nodes" | "crm_config"));
    others.map(|section| cib.write_node(section, Style::PacemakerCompact)).collect()
}

/// The sections of a document as text, without the permanent attributes of nodes.
fn without_attributes(cib: &Document) -> Vec<String> {
    let mut rest = cib.clone();
    let nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
    nodes.flat_map(|node| cib.children(node)).for_each(|set| rest.remove(set));
    rest.children(rest.root()).map(|section| rest.write_node(section, Style::PacemakerCompact)).collect()
}
