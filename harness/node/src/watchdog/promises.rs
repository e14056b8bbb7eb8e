//! Gives and withdraws this node's promise that its watchdog resets it, and exchanges all promises ([OW-10]).

use super::Output;
use super::{Departures, Local, StopProgress, Watchdog};
use crate::context::Context;
use crate::inventory::Inventory;
use crate::membership::Quorum;
use crate::wire::watchdogs::{Content, Message};
use harness_ownership::watchdogs::{self, Promise};
use policy_core::coordinator::controller::NodeId;
use policy_core::scheduler::model::{NodeFlags, ResourceFlags, base_name};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a departure waits at most for a withdrawal.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(20);

/// How many resources of a machine are unmanaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unmanaged {
    None,
    Some,
    All,
}

impl Watchdog {
    pub(super) fn configure_votes(&mut self, cx: &Context<'_>) {
        self.promises.set_votes(cx.config.votes());
    }

    /// The present quorum, if its loss would reset machines.
    pub(crate) fn quorum_for_watchdogs(&self, cx: &Context<'_>) -> Option<Quorum> {
        self.promises.are_in_use().then(|| self.present_quorum(cx))?
    }

    pub(crate) fn present_quorum(&self, cx: &Context<'_>) -> Option<Quorum> {
        let Departures { needed_votes, waiting, .. } = &self.departures;
        cx.membership.quorum(cx.config, self.promises.votes(), *needed_votes, waiting)
    }

    /// Whether this node has quorum, also after the announced departures.
    fn keeps_quorum(&self, cx: &Context<'_>) -> bool {
        let leaving = &self.departures.announced;
        cx.is_quorate()
            && (leaving.is_empty() || !self.quorum_for_watchdogs(cx).is_some_and(|it| it.ends_without(leaving)))
    }

    /// Whether this machine may get another entry. It must not if it would be reset for that, or only count as reset.
    pub(crate) fn may_activate(&self, cx: &Context<'_>, is_leaving: bool) -> bool {
        let is_armed = self.promises.is_bound() && cx.config.watchdog.is_some();
        !is_leaving && (!is_armed || self.keeps_quorum(cx)) && !self.lacks_promised_watchdog(cx)
    }

    /// Whether absent nodes that can get quorum alone still rely on a watchdog that this node no longer has.
    pub(crate) fn lacks_promised_watchdog(&self, cx: &Context<'_>) -> bool {
        let is_any_absent = cx.config.whole_cluster().iter().any(|id| !cx.group().contains(id));
        self.promises.is_bound()
            && cx.config.watchdog.is_none()
            && !self.can_withdraw(cx)
            && is_any_absent
            && !cx.is_beside_pacemaker()
    }

    /// Whether this machine can go on without the cluster, and not be reset.
    pub(crate) fn may_leave(&self, cx: &Context<'_>, is_idle: bool) -> bool {
        self.promises.may_leave(is_idle) || cx.config.watchdog.is_none() || cx.is_beside_pacemaker()
    }

    /// Whether enough nodes are present for a withdrawal.
    pub(crate) fn can_withdraw(&self, cx: &Context<'_>) -> bool {
        self.promises.votes().are_in_every_quorum(&cx.group().iter().copied().collect())
    }

    /// Which resources the cluster would leave running on this machine when its node shuts down.
    fn unmanaged(&mut self, cx: &Context<'_>, inventory: &Inventory) -> Unmanaged {
        let known = self.departures.unmanaged.filter(|it| it.0 == cx.cib_changes);
        let read = || {
            let model = cx.read_model()?;
            let node = model.node(&cx.config.name)?;
            let unmanaged = model.resources.iter().filter(|it| !it.is(ResourceFlags::MANAGED));
            let here = unmanaged.filter(|it| it.active.is_empty() || it.active.contains(&node));
            let names: BTreeSet<&str> = here.map(|it| base_name(model.text(it.id))).collect();
            let entries = inventory.entries();
            Some(match entries.keys().filter(|name| names.contains(base_name(name))).count() {
                _ if model.options.maintenance_mode || model[node].is(NodeFlags::MAINTENANCE) => Unmanaged::All,
                0 => Unmanaged::None,
                count if count == entries.len() => Unmanaged::All,
                _ => Unmanaged::Some,
            })
        };
        let unmanaged = known.map_or_else(|| read().unwrap_or(Unmanaged::None), |it| it.1);
        self.departures.unmanaged = Some((cx.cib_changes, unmanaged));
        unmanaged
    }

    /// Whether resources of this machine are about to outlast its node or its quorum.
    fn needs_withdrawal(&mut self, cx: &Context<'_>, local: Local<'_>) -> bool {
        let (is_bound, leaving) = (self.promises.is_bound(), &self.departures.announced);
        let is_steady = is_bound && leaving.is_empty() && !local.is_shutting_down;
        if is_steady || local.is_idle || (is_bound && !self.can_withdraw(cx)) {
            return false;
        }
        let staying = cx.group().iter().filter(|id| !leaving.contains(id)).copied().collect();
        // In maintenance this node may be the next to stop, when too few are left to store its withdrawal.
        let is_last_chance = !self.promises.votes().are_in_every_quorum(&staying);
        let will_leave = local.is_shutting_down && !self.departures.is_fencing_target;
        local.is_leaving
            || !self.keeps_quorum(cx)
            || (will_leave && self.unmanaged(cx, local.inventory) != Unmanaged::None)
            || (is_last_chance && self.unmanaged(cx, local.inventory) == Unmanaged::All)
    }

    /// A fencing of this node has failed during its shutdown. It promises again, so that the next attempt can succeed.
    pub(crate) fn note_failed_fencing(&mut self) {
        self.departures.is_fencing_target = true;
    }

    /// The declaration that this node has to make now, if any.
    fn due_promise(&mut self, cx: &Context<'_>, local: Local<'_>) -> Option<Promise> {
        let current = self.promises.promise_of(cx.config.id);
        let (offer, is_bound) = (self.offer, self.promises.is_bound());
        if cx.group().is_empty() || (offer.is_none() && !is_bound && current.is_none_or(|it| it == Promise::Ended)) {
            return None;
        }
        if self.needs_withdrawal(cx, local) {
            if !self.promises.has_withdrawn(cx.config.id) {
                self.outbox.call_attention(
                    "this node no longer counts as reset when it is absent: it stops its watchdog or loses quorum, and \
                    leaves resources running. They can be recovered only after a fence device has switched it off, or \
                    `stonith_admin --confirm`",
                );
            }
            return Some(Promise::Withdrawn(offer));
        }
        // Only the cluster's configuration counts, not a stored copy.
        (cx.is_quorate() && cx.cib_is_synchronized()).then_some(match offer {
            Some(seconds) => Promise::Given(seconds),
            None if is_bound => Promise::Withdrawn(None),
            None => Promise::Ended,
        })
    }

    /// Lets the waiting members, and this node, leave once that cannot reset this machine. Returns whether it has
    /// acted.
    pub(crate) fn prepare_for_departures(&mut self, cx: &Context<'_>, local: Local<'_>) -> bool {
        if self.departures.unanswered.is_empty() || local.forced_stop == StopProgress::Running {
            self.departures.deadline = None;
            return false;
        }
        let is_withdrawn = self.promises.has_withdrawn(cx.config.id);
        let is_under_way = (self.promises.is_bound() && self.can_withdraw(cx)) || self.promise.is_some();
        let deadline = *self.departures.deadline.get_or_insert(cx.now + WITHDRAWAL_TIMEOUT);
        if is_withdrawn && is_under_way && cx.now < deadline && local.forced_stop != StopProgress::Ended {
            return false;
        }
        if !self.may_leave(cx, local.is_idle)
            && (local.is_leaving || !self.keeps_quorum(cx))
            && local.forced_stop != StopProgress::Ended
        {
            self.outbox.push(Output::BeginForcedStop);
            return true;
        }
        self.outbox.push(Output::ForgetForcedStop);
        for node in std::mem::take(&mut self.departures.unanswered) {
            if node == cx.config.id {
                self.departures.awaited.remove(&node);
            } else {
                self.send(cx, Content::Ready(node));
            }
        }
        true
    }

    fn send(&mut self, cx: &Context<'_>, content: Content) {
        if !cx.is_beside_pacemaker() {
            self.outbox.push(Output::Send(Message(content)));
        }
    }

    pub(crate) fn handle_message(&mut self, cx: &Context<'_>, from: NodeId, message: Message) {
        let departures = &mut self.departures;
        match message.0 {
            Content::Promises(message) => self.promises.handle_message(from, &message),
            Content::Leaving => {
                departures.announced.insert(from);
                departures.unanswered.extend((from != cx.config.id).then_some(from));
            }
            Content::Ready(node) => departures.awaited.retain(|&it| (node, it) != (cx.config.id, from)),
        }
    }

    /// The group has changed.
    pub(crate) fn handle_group(&mut self, cx: &Context<'_>, joined: &[NodeId], left: &[NodeId]) {
        let Departures { announced, unanswered, awaited, .. } = &mut self.departures;
        // A node leaves the group before its votes leave the ring.
        announced.retain(|node| !joined.contains(node));
        [unanswered, awaited].into_iter().for_each(|nodes| nodes.retain(|node| !left.contains(node)));
        if !joined.is_empty() {
            self.promises.handle_join(cx.membership.sequence().unwrap_or(0));
        }
    }

    /// The quorum of a ring is decided.
    pub(crate) fn forget_departed(&mut self, cx: &Context<'_>) {
        self.departures.announced.retain(|node| cx.members().contains(node));
    }

    /// Tells the members that this node is about to leave.
    pub(crate) fn announce_departure(&mut self, cx: &Context<'_>, local: Local<'_>) {
        if self.promises.has_withdrawn(cx.config.id) && local.is_idle && !cx.is_quorate() {
            self.outbox.call_attention(format!(
                "this node has stopped its resources, but cannot tell the absent nodes. They may wait for it: start it \
                with them, or run `stonith_admin --confirm {}` there",
                cib_core::quoting::shell(&cx.config.name)
            ));
        }
        if self.promises.are_in_use() && !cx.group().is_empty() {
            let answers = |&id: &NodeId| id != cx.config.id && cx.speaks_own_protocol(id);
            self.departures.awaited = cx.group().iter().copied().filter(answers).collect();
            self.send(cx, Content::Leaving);
        }
        self.departures.awaited.insert(cx.config.id);
        self.departures.unanswered.insert(cx.config.id);
    }

    /// Makes the declaration that is due.
    pub(crate) fn declare(&mut self, cx: &Context<'_>, local: Local<'_>) {
        if !cx.is_beside_pacemaker()
            && let Some(promise) = self.due_promise(cx, local)
        {
            self.promises.declare(promise);
        }
    }

    /// Passes on the next output of the promises, if there is one. Storing them can cause further ones.
    pub(crate) fn advance(&mut self, cx: &Context<'_>) -> bool {
        match self.promises.poll_output() {
            Some(watchdogs::Output::Broadcast(message)) => self.send(cx, Content::Promises(message)),
            Some(watchdogs::Output::Store(promises)) => self.outbox.push(Output::Store(promises)),
            None => return false,
        }
        true
    }

    /// Whether a shutdown can begin, because it leaves no unmanaged resources on a machine that would be reset.
    pub(crate) fn allows_shutdown(&mut self, cx: &Context<'_>, local: Local<'_>) -> bool {
        let ends_quorum = self.quorum_for_watchdogs(cx).is_some_and(|it| it.ends_without(&[cx.config.id].into()));
        let strands_others = ends_quorum && cx.group().len() > 1 && !self.can_withdraw(cx);
        (self.may_leave(cx, local.is_idle) && !strands_others) || self.unmanaged(cx, local.inventory) == Unmanaged::None
    }
}

#[cfg(test)]
mod tests {
    use crate::context::Fixture;
    use crate::watchdog::Watchdog;

    #[test]
    fn a_node_without_its_promised_watchdog_starts_nothing_until_every_quorum_can_learn_that() {
        let node = Fixture::new(4, "").with_group(&[1, 2]);
        assert!(Watchdog::new(1, Default::default()).may_activate(&node.at(0), false));
        let mut watchdog = Watchdog::new(1, serde_json::from_str(r#"{"1":[[4,1],{"Given":10}]}"#).unwrap());
        watchdog.configure_votes(&node.at(0));
        assert!(!watchdog.may_activate(&node.at(0), false));
        assert!(watchdog.may_activate(&node.with_group(&[1, 2, 3]).at(0), false));
    }
}
