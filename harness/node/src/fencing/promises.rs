//! Gives and withdraws this node's promise that its watchdog resets it, and exchanges all promises ([OW-10]).

use crate::storage::PROMISES_FILE;
use crate::wire::watchdogs::{Content, Message};
use crate::{Services, wire};
use harness_ownership::watchdogs::{Output, Promise, Votes};
use policy_core::coordinator::controller::NodeId;
use policy_core::scheduler::model::{NodeFlags, ResourceFlags, base_name};
use std::collections::BTreeSet;
use std::time::Duration;
use totem_core::quorum::TieBreaker;

/// How long a departure waits at most for a withdrawal.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(20);

/// The members that are about to leave.
#[derive(Clone, Debug, Default)]
pub(crate) struct Departures {
    announced: BTreeSet<NodeId>,
    /// Those of them that wait for this node.
    unanswered: BTreeSet<NodeId>,
    /// The members for which this node waits, including itself.
    pub(crate) awaited: BTreeSet<NodeId>,
    /// How many votes of members make a quorum.
    needed_votes: u32,
    /// The members that run only their ring. Their votes do not count.
    pub(crate) waiting: BTreeSet<NodeId>,
    /// As of this number of changes of the CIB.
    unmanaged: Option<(u64, Unmanaged)>,
    /// While a departure waits for this node's withdrawal: when it gives that up.
    pub(crate) deadline: Option<Duration>,
}

/// How many resources of a machine are unmanaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unmanaged {
    None,
    Some,
    All,
}

/// What decides whether the members keep their quorum when some of them leave.
#[derive(Clone, Debug)]
pub(crate) struct Quorum {
    votes: Votes,
    members: BTreeSet<NodeId>,
    needed: u32,
    /// The member with which half of the votes are a quorum.
    tie_breaker: Option<NodeId>,
}

impl Quorum {
    pub(crate) fn ends_without(&self, leaving: &BTreeSet<NodeId>) -> bool {
        let staying = &self.members - leaving;
        let tie = u64::from(self.tie_breaker.is_some_and(|node| staying.contains(&node)));
        !leaving.is_empty() && self.votes.of(&staying) + tie < self.needed.into()
    }
}

impl Services {
    /// Takes [`RingMember::needed_votes`](crate::RingMember::needed_votes), along with [`Self::handle_ring_state`].
    #[doc(hidden)]
    pub fn handle_needed_votes(&mut self, votes: Option<u32>) {
        let known = &mut self.watchdogs.departures.needed_votes;
        *known = votes.unwrap_or(*known);
    }

    pub(super) fn configure_votes(&mut self) {
        let totem = &self.config.totem;
        let default = u32::try_from(totem.nodes.len().saturating_sub(1)).unwrap_or(u32::MAX);
        let device = totem.quorum.device.as_ref().map_or(0, |device| device.votes.unwrap_or(default));
        let nodes = totem.nodes.iter().map(|node| (node.id, node.votes)).collect();
        self.promises.set_votes(Votes { nodes, device, expected: totem.quorum.expected_votes });
        self.update_rivals();
    }

    /// The absent nodes, if they can have quorum without the present ones.
    fn rivals(&self) -> Vec<NodeId> {
        let absent = self.config.whole_cluster().into_iter().filter(|id| !self.membership.group().contains(id));
        if self.can_withdraw() || self.is_beside_pacemaker() { Vec::new() } else { absent.collect() }
    }

    /// The withdrawal of a ticket has to reach every possible quorum, too ([CB-14.11]).
    pub(crate) fn update_rivals(&mut self) {
        self.replica.set_rivals(self.rivals().into_iter().map(cib_core::replica::MemberId).collect());
    }

    /// A request has failed for lack of quorum, although this node has it.
    pub(crate) fn explain_rivals(&mut self) {
        let names: Vec<String> = self.rivals().into_iter().map(|id| self.name_of(id)).collect();
        if !names.is_empty() {
            self.call_attention(format!(
                "a ticket is withdrawn here, but {} may still have its grant, and can get quorum alone. Repeat the \
                command when all absent nodes are back, fenced or confirmed to be off",
                names.join(", ")
            ));
        }
    }

    /// The present quorum, if its loss would reset machines.
    pub(crate) fn quorum_for_watchdogs(&self) -> Option<Quorum> {
        self.promises.are_in_use().then(|| self.present_quorum())?
    }

    pub(crate) fn present_quorum(&self) -> Option<Quorum> {
        self.membership.is_quorate().then(|| Quorum {
            votes: self.promises.votes().clone(),
            members: &BTreeSet::from_iter(self.membership.members().iter().copied())
                - &self.watchdogs.departures.waiting,
            needed: self.watchdogs.departures.needed_votes,
            tie_breaker: self.tie_breaker(),
        })
    }

    fn tie_breaker(&self) -> Option<NodeId> {
        let (options, members) = (&self.config.totem.quorum, self.membership.members().iter().copied());
        let is_on =
            options.auto_tie_breaker && self.config.totem.nodes.iter().filter(|it| it.votes % 2 == 1).count() % 2 == 0;
        match TieBreaker::parse(options.auto_tie_breaker_node.as_deref().unwrap_or("lowest")).filter(|_| is_on)? {
            TieBreaker::Off => None,
            TieBreaker::Lowest => members.min(),
            TieBreaker::Highest => members.max(),
            TieBreaker::List(nodes) => {
                nodes.iter().map(|node| node.0).find(|id| self.membership.members().contains(id))
            }
        }
    }

    /// Whether this node has quorum, also after the announced departures.
    fn keeps_quorum(&self) -> bool {
        let leaving = &self.watchdogs.departures.announced;
        self.membership.is_quorate()
            && (leaving.is_empty() || !self.quorum_for_watchdogs().is_some_and(|it| it.ends_without(leaving)))
    }

    /// Whether this machine may get another entry. It must not if it would be reset for that, or only count as reset.
    pub(crate) fn may_activate(&self) -> bool {
        let is_armed = self.promises.is_bound() && self.config.watchdog.is_some();
        !self.shutdown.is_leaving() && (!is_armed || self.keeps_quorum()) && !self.lacks_promised_watchdog()
    }

    /// Whether absent nodes that can get quorum alone still rely on a watchdog that this node no longer has.
    pub(crate) fn lacks_promised_watchdog(&self) -> bool {
        self.promises.is_bound() && self.config.watchdog.is_none() && !self.rivals().is_empty()
    }

    /// Whether this machine can go on without the cluster, and not be reset.
    pub(crate) fn may_leave(&self) -> bool {
        self.promises.may_leave(self.machines.is_idle()) || self.config.watchdog.is_none() || self.is_beside_pacemaker()
    }

    /// Whether enough nodes are present for a withdrawal.
    pub(crate) fn can_withdraw(&self) -> bool {
        self.promises.votes().are_in_every_quorum(&self.membership.group().iter().copied().collect())
    }

    /// Which resources the cluster would leave running on this machine when its node shuts down.
    pub(crate) fn unmanaged(&mut self, now: Duration) -> Unmanaged {
        let known = self.watchdogs.departures.unmanaged.filter(|it| it.0 == self.cib_changes);
        let read = || {
            let model = self.context(now).read_model()?;
            let node = model.node(&self.config.name)?;
            let unmanaged = model.resources.iter().filter(|it| !it.is(ResourceFlags::MANAGED));
            let here = unmanaged.filter(|it| it.active.is_empty() || it.active.contains(&node));
            let names: BTreeSet<&str> = here.map(|it| base_name(model.text(it.id))).collect();
            let entries = self.machines.own.inventory.entries();
            Some(match entries.keys().filter(|name| names.contains(base_name(name))).count() {
                _ if model.options.maintenance_mode || model[node].is(NodeFlags::MAINTENANCE) => Unmanaged::All,
                0 => Unmanaged::None,
                count if count == entries.len() => Unmanaged::All,
                _ => Unmanaged::Some,
            })
        };
        let unmanaged = known.map_or_else(|| read().unwrap_or(Unmanaged::None), |it| it.1);
        self.watchdogs.departures.unmanaged = Some((self.cib_changes, unmanaged));
        unmanaged
    }

    /// Whether resources of this machine are about to outlast its node or its quorum.
    fn needs_withdrawal(&mut self, now: Duration) -> bool {
        let (is_bound, leaving) = (self.promises.is_bound(), &self.watchdogs.departures.announced);
        let is_steady = is_bound && leaving.is_empty() && !self.shutdown.is_requested();
        if is_steady || self.machines.is_idle() || (is_bound && !self.can_withdraw()) {
            return false;
        }
        let staying = self.membership.group().iter().filter(|id| !leaving.contains(id)).copied().collect();
        // In maintenance this node may be the next to stop, when too few are left to store its withdrawal.
        let is_last_chance = !self.promises.votes().are_in_every_quorum(&staying);
        self.shutdown.is_leaving()
            || !self.keeps_quorum()
            || (self.shutdown.is_requested() && self.unmanaged(now) != Unmanaged::None)
            || (is_last_chance && self.unmanaged(now) == Unmanaged::All)
    }

    /// The declaration that this node has to make now, if any.
    fn due_promise(&mut self, now: Duration) -> Option<Promise> {
        let current = self.promises.promise_of(self.config.id);
        let (offer, is_bound) = (self.watchdogs.offer, self.promises.is_bound());
        if self.membership.group().is_empty()
            || (offer.is_none() && !is_bound && current.is_none_or(|it| it == Promise::Ended))
        {
            return None;
        }
        if self.needs_withdrawal(now) {
            if !self.promises.has_withdrawn(self.config.id) {
                self.call_attention(
                    "this node no longer counts as reset when it is absent: it stops its watchdog or loses quorum, and \
                    leaves resources running. They can be recovered only after a fence device has switched it off, or \
                    `stonith_admin --confirm`",
                );
            }
            return Some(Promise::Withdrawn(offer));
        }
        // Only the cluster's configuration counts, not a stored copy.
        (self.membership.is_quorate() && self.cib_is_synchronized()).then_some(match offer {
            Some(seconds) => Promise::Given(seconds),
            None if is_bound => Promise::Withdrawn(None),
            None => Promise::Ended,
        })
    }

    /// Makes the declaration that is due, and carries out the outputs. Returns whether there were any.
    pub(crate) fn update_promises(&mut self, now: Duration) -> bool {
        if !self.is_beside_pacemaker()
            && let Some(promise) = self.due_promise(now)
        {
            self.promises.declare(promise);
        }
        self.drain_promises(now) | self.prepare_for_departures(now)
    }

    /// Lets the waiting members, and this node, leave once that cannot reset this machine. Returns whether it has acted.
    fn prepare_for_departures(&mut self, now: Duration) -> bool {
        if self.watchdogs.departures.unanswered.is_empty() || self.forced_stop.is_running() {
            self.watchdogs.departures.deadline = None;
            return false;
        }
        let is_withdrawn = self.promises.has_withdrawn(self.config.id);
        let is_under_way = (self.promises.is_bound() && self.can_withdraw()) || self.watchdogs.is_writing();
        let deadline = *self.watchdogs.departures.deadline.get_or_insert(now + WITHDRAWAL_TIMEOUT);
        if is_withdrawn && is_under_way && now < deadline && !self.forced_stop.has_ended() {
            return false;
        }
        if !self.may_leave() && (self.shutdown.is_leaving() || !self.keeps_quorum()) && !self.forced_stop.has_ended() {
            self.begin_forced_stop(now);
            return true;
        }
        self.forced_stop = Default::default();
        for node in std::mem::take(&mut self.watchdogs.departures.unanswered) {
            if node == self.config.id {
                self.watchdogs.departures.awaited.remove(&node);
            } else {
                self.send_promises(Content::Ready(node));
            }
        }
        true
    }

    fn drain_promises(&mut self, now: Duration) -> bool {
        let mut busy = false;
        while let Some(output) = self.promises.poll_output() {
            busy = true;
            match output {
                Output::Broadcast(message) => self.send_promises(Content::Promises(message)),
                Output::Store(promises) => {
                    self.store_file(PROMISES_FILE, &promises);
                    self.rely_on_watchdogs(now);
                    self.update_ownership_nodes();
                }
            }
        }
        busy
    }

    fn send_promises(&mut self, content: Content) {
        if self.releases.supports_negotiation() && !self.is_beside_pacemaker() {
            self.send_message(&wire::Message::Watchdogs(Message(content)));
        }
    }

    pub(crate) fn receive_promises(&mut self, now: Duration, from: NodeId, message: Message) {
        let departures = &mut self.watchdogs.departures;
        match message.0 {
            Content::Promises(message) => self.promises.handle_message(from, &message),
            Content::Leaving => {
                departures.announced.insert(from);
                departures.unanswered.extend((from != self.config.id).then_some(from));
            }
            Content::Ready(node) => departures.awaited.retain(|&it| (node, it) != (self.config.id, from)),
        }
        self.drain_promises(now);
    }

    /// The group has changed. The promises go out before any answer to a fencer, so that every fencing operation has
    /// seen those of a quorum.
    pub(crate) fn exchange_promises(&mut self, now: Duration, joined: &[NodeId], left: &[NodeId]) {
        let Departures { announced, unanswered, awaited, .. } = &mut self.watchdogs.departures;
        // A node leaves the group before its votes leave the ring.
        announced.retain(|node| !joined.contains(node));
        [unanswered, awaited].into_iter().for_each(|nodes| nodes.retain(|node| !left.contains(node)));
        if !joined.is_empty() {
            self.promises.handle_join(self.membership.sequence().unwrap_or(0));
            self.drain_promises(now);
        }
    }

    /// The quorum of a ring is decided.
    pub(crate) fn forget_departed(&mut self) {
        self.watchdogs.departures.announced.retain(|node| self.membership.members().contains(node));
    }

    /// Tells the members that this node is about to leave.
    pub(crate) fn announce_departure(&mut self) {
        if self.promises.has_withdrawn(self.config.id) && self.machines.is_idle() && !self.membership.is_quorate() {
            self.call_attention(format!(
                "this node has stopped its resources, but cannot tell the absent nodes. They may wait for it: start it \
                with them, or run `stonith_admin --confirm {}` there",
                cib_core::quoting::shell(&self.config.name)
            ));
        }
        if self.promises.are_in_use() && !self.membership.group().is_empty() {
            let answers = |&id: &NodeId| id != self.config.id && self.last_context().has_inventory(id) == Some(true);
            self.watchdogs.departures.awaited = self.membership.group().iter().copied().filter(answers).collect();
            self.send_promises(Content::Leaving);
        }
        self.watchdogs.departures.awaited.insert(self.config.id);
        self.watchdogs.departures.unanswered.insert(self.config.id);
    }
}

#[cfg(test)]
mod tests {
    use crate::{Node, NodeConfig, Stored};
    use harness_ownership::watchdogs::Watchdogs;
    use std::time::Duration;

    #[test]
    fn a_node_without_its_promised_watchdog_starts_nothing_until_every_quorum_can_learn_that() {
        let members =
            (1..=4).map(|id| (id, format!("n{id}"), std::net::SocketAddr::from(([10, 0, 0, id as u8], 7000))));
        let config = NodeConfig::builder("n1", Duration::ZERO).members(members).build().unwrap();
        let mut services = Node::new(config, Stored::default(), Duration::ZERO).unwrap().services;
        services.membership.set_group(vec![1, 2]);
        assert!(services.may_activate());
        services.promises = Watchdogs::new(1, serde_json::from_str(r#"{"1":[[4,1],{"Given":10}]}"#).unwrap());
        services.configure_votes();
        assert!(!services.may_activate());
        services.membership.set_group(vec![1, 2, 3]);
        assert!(services.may_activate());
    }
}
