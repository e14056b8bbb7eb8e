//! Declares this node's lease, and lets no departure reset a machine ([OW-10.2], [OW-10.4]).

use super::Output;
use super::{Departures, Local, StopProgress, Watchdog};
use crate::NodeConfig;
use crate::context::Context;
use crate::inventory::Inventory;
use crate::membership::Quorum;
use crate::wire::watchdogs::{Content, Message};
use harness_ownership::leases::{self, Declaration};
use policy_core::coordinator::controller::NodeId;
use policy_core::scheduler::model::{NodeFlags, ResourceFlags, base_name};
use std::collections::BTreeSet;
use std::time::Duration;
use totem_core::config::{Config, Overlap, Voting};

/// How long a departure waits at most for an unlimited lease.
const GRANT_TIMEOUT: Duration = Duration::from_secs(20);

/// How many resources of a machine are unmanaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unmanaged {
    None,
    Some,
    All,
}

impl Watchdog {
    /// The present quorum, if its loss would reset machines.
    pub(crate) fn quorum_for_watchdogs(&self, cx: &Context<'_>) -> Option<Quorum> {
        self.declarations.are_in_use().then(|| self.present_quorum(cx))?
    }

    pub(crate) fn present_quorum(&self, cx: &Context<'_>) -> Option<Quorum> {
        let Departures { needed_votes, waiting, .. } = &self.departures;
        cx.membership.quorum(cx.config, self.declarations.votes(), *needed_votes, waiting)
    }

    /// Whether this node has quorum, also after the announced departures.
    fn keeps_quorum(&self, cx: &Context<'_>) -> bool {
        let leaving = &self.departures.announced;
        cx.is_quorate()
            && (leaving.is_empty() || !self.quorum_for_watchdogs(cx).is_some_and(|it| it.ends_without(leaving)))
    }

    /// Whether this machine may get another entry. It must not if it would be reset for that, or only count as reset.
    pub(crate) fn may_activate(&self, cx: &Context<'_>, is_leaving: bool) -> bool {
        let has_lease = || self.keeps_quorum(cx) && self.lease_end(cx).is_some_and(|end| cx.now < end);
        !is_leaving && (!self.declarations.is_bound() || has_lease())
    }

    /// Whether absent nodes may rely on a watchdog or on quorum settings that this node no longer has.
    pub(crate) fn cannot_hold_lease(&self, cx: &Context<'_>) -> bool {
        self.declarations.is_bound() && (self.length(cx).is_none() || !self.is_quorum_exclusive)
    }

    /// Refuses quorum settings under which this node could hold no lease, while absent nodes may rely on that.
    pub(crate) fn check_reload(&self, cx: &Context<'_>, totem: &Config) -> Result<(), String> {
        let Overlap::Unbounded { cause, .. } = totem.quorum_overlap(Voting::CURRENT) else { return Ok(()) };
        let config = NodeConfig { totem: totem.clone(), ..cx.config.clone() };
        let is_stuck = !config.votes().are_in_every_quorum(&cx.group().iter().copied().collect());
        if !(is_stuck && self.declarations.is_bound() && self.is_quorum_exclusive) || cx.is_beside_pacemaker() {
            return Ok(());
        }
        let absent = config.whole_cluster().into_iter().filter(|id| !cx.group().contains(id));
        let absent = Vec::from_iter(absent.map(|id| cx.name_of(id))).join(", ");
        Err(format!(
            "with {cause}, the watchdog of this node would no longer count, and absent nodes ({absent}) rely on it. \
            Start them first, or remove them from the node list"
        ))
    }

    /// Whether this machine can go on without the cluster, and not be reset.
    pub(crate) fn may_leave(&self, cx: &Context<'_>, is_idle: bool) -> bool {
        self.declarations.may_leave(is_idle) || cx.config.watchdog.is_none() || cx.is_beside_pacemaker()
    }

    /// Whether enough nodes are present for a longer lease.
    pub(crate) fn can_extend_lease(&self, cx: &Context<'_>) -> bool {
        self.declarations.votes().are_in_every_quorum(&cx.group().iter().copied().collect())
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
    fn needs_unlimited_lease(&mut self, cx: &Context<'_>, local: Local<'_>) -> bool {
        let (is_bound, leaving) = (self.declarations.is_bound(), &self.departures.announced);
        let is_steady = is_bound && leaving.is_empty() && !local.is_shutting_down;
        if is_steady || local.is_idle || (is_bound && !self.can_extend_lease(cx)) {
            return false;
        }
        let staying = cx.group().iter().filter(|id| !leaving.contains(id)).copied().collect();
        // In maintenance this node may be the next to stop, when too few are left to store its unlimited lease.
        let is_last_chance = !self.declarations.votes().are_in_every_quorum(&staying);
        let will_leave = local.is_shutting_down && !self.departures.is_fencing_target;
        local.is_leaving
            || !self.keeps_quorum(cx)
            || (will_leave && self.unmanaged(cx, local.inventory) != Unmanaged::None)
            || (is_last_chance && self.unmanaged(cx, local.inventory) == Unmanaged::All)
    }

    /// A fencing of this node has failed during its shutdown. It limits its lease again, so that the next attempt
    /// can succeed.
    pub(crate) fn note_failed_fencing(&mut self) {
        self.departures.is_fencing_target = true;
    }

    /// The declaration that this node has to make now, if any.
    fn due_declaration(&mut self, cx: &Context<'_>, local: Local<'_>) -> Option<Declaration> {
        let current = self.declarations.of(cx.config.id);
        let (time, is_bound) = (self.needs(cx).filter(|_| self.can_count), self.declarations.is_bound());
        let has_none = !is_bound && current.is_none_or(|it| it == Declaration::NoWatchdog);
        if cx.group().is_empty() || (time.is_none() && has_none) {
            return None;
        }
        if self.needs_unlimited_lease(cx, local) {
            if !self.declarations.is_unlimited(cx.config.id) {
                self.outbox.call_attention(
                    "this node no longer counts as reset when it is absent: it stops its watchdog or loses quorum, and \
                    leaves resources running. They can be recovered only after a fence device has switched it off, or \
                    `stonith_admin --confirm`",
                );
            }
            return Some(Declaration::Unlimited(time));
        }
        // Only the cluster's configuration counts, not a stored copy.
        if !cx.is_quorate() || !cx.cib_is_synchronized() {
            return None;
        }
        match time {
            // Without a renewal it would stop feeding at once.
            Some(time) => (is_bound || self.lease.is_acknowledged()).then_some(Declaration::Limited(time)),
            None => Some(Declaration::NoWatchdog),
        }
    }

    /// Lets the waiting members, and this node, leave once that cannot reset this machine. Returns whether it has
    /// acted.
    pub(crate) fn prepare_for_departures(&mut self, cx: &Context<'_>, local: Local<'_>) -> bool {
        if self.departures.unanswered.is_empty() || local.forced_stop == StopProgress::Running {
            self.departures.deadline = None;
            return false;
        }
        let is_unlimited = self.declarations.is_unlimited(cx.config.id);
        let is_under_way = (self.declarations.is_bound() && self.can_extend_lease(cx)) || self.attribute.is_some();
        let deadline = *self.departures.deadline.get_or_insert(cx.now + GRANT_TIMEOUT);
        if is_unlimited && is_under_way && cx.now < deadline && local.forced_stop != StopProgress::Ended {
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
            Content::Declarations(message) => {
                if let leases::Message::Known(_) = message {
                    // It may have shortened its lease only now.
                    self.waits.handle_time(cx.now);
                    self.waits.handle_request(from);
                    self.waits.stop_awaiting(from);
                }
                self.declarations.handle_message(from, &message);
            }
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
        left.iter().for_each(|&node| self.waits.stop_awaiting(node));
        if !joined.is_empty() {
            self.waits.handle_time(cx.now);
            self.waits.handle_join(cx.group().iter().copied().filter(|&id| id != cx.config.id));
            self.declarations.handle_join(cx.membership.sequence().unwrap_or(0));
        }
    }

    /// The quorum of a ring is decided.
    pub(crate) fn handle_decision(&mut self, cx: &Context<'_>) {
        self.restart_waits_if_tied(cx);
        // The requests that were made meanwhile may have renewed nothing.
        self.lease.next_request = None;
        self.departures.announced.retain(|node| cx.members().contains(node));
    }

    /// Tells the members that this node is about to leave.
    pub(crate) fn announce_departure(&mut self, cx: &Context<'_>, local: Local<'_>) {
        if self.declarations.is_unlimited(cx.config.id) && local.is_idle && !cx.is_quorate() {
            self.outbox.call_attention(format!(
                "this node has stopped its resources, but cannot tell the absent nodes. They may wait for it: start it \
                with them, or run `stonith_admin --confirm {}` there",
                cib_core::quoting::shell(&cx.config.name)
            ));
        }
        if self.declarations.are_in_use() && !cx.group().is_empty() {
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
            && let Some(declaration) = self.due_declaration(cx, local)
        {
            self.declarations.declare(declaration);
        }
    }

    /// Passes on the next output of the declarations, if there is one. Storing them can cause further ones.
    pub(crate) fn advance(&mut self, cx: &Context<'_>) -> bool {
        match self.declarations.poll_output() {
            Some(leases::Output::Broadcast(message)) => self.send(cx, Content::Declarations(message)),
            Some(leases::Output::Store(stored)) => self.outbox.push(Output::Store(stored)),
            None => return false,
        }
        true
    }

    /// Whether a shutdown can begin, because it leaves no unmanaged resources on a machine that would be reset.
    pub(crate) fn allows_shutdown(&mut self, cx: &Context<'_>, local: Local<'_>) -> bool {
        let ends_quorum = self.quorum_for_watchdogs(cx).is_some_and(|it| it.ends_without(&[cx.config.id].into()));
        let strands_others = ends_quorum && cx.group().len() > 1 && !self.can_extend_lease(cx);
        (self.may_leave(cx, local.is_idle) && !strands_others) || self.unmanaged(cx, local.inventory) == Unmanaged::None
    }
}

#[cfg(test)]
mod tests {
    use crate::context::Fixture;
    use crate::watchdog::Watchdog;
    use harness_ownership::leases::Stored;
    use std::time::Duration;

    #[test]
    fn a_node_without_the_watchdog_that_others_rely_on_gets_no_lease() {
        let mut node = Fixture::new(4, "").with_group(&[1, 2]);
        assert!(Watchdog::new(1, Default::default()).may_activate(&node.at(0), false));
        let table = serde_json::from_str(r#"{"1":[[4,1],{"Given":10}]}"#).unwrap();
        let mut watchdog = Watchdog::new(1, Stored::default().merged(&table));
        for (seconds, until) in [(None, 0), (Some(6), 0), (Some(5), 7)] {
            node.config.watchdog = seconds.map(Duration::from_secs);
            watchdog.handle_acknowledged(&node.at(0), Some(Duration::ZERO));
            assert_eq!(watchdog.feed_until(&node.at(0), false, false), Duration::from_secs(until), "{seconds:?}");
        }
    }
}
