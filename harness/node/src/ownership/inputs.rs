//! Feeds the record with the configuration, the membership, messages and fencing, and passes its outputs on.

use super::{Output, Ownership, Support, machine_named, member, member_id};
use crate::cib::configured_members;
use crate::connections::Connections;
use crate::context::Context;
use crate::watchdog::{Watchdog, is_relied_on};
use crate::wire::ownership::{Content, Message};
use agents::fencer::{self, A_HUMAN, Fencer, OperationState};
use cib_core::xml::Document;
use harness_ownership::{Name, View};
use policy_core::PlanContext;
use policy_core::coordinator::controller::{NodeId, State};
use std::collections::BTreeSet;

impl Ownership {
    /// The configuration has changed.
    pub(crate) fn configure(&mut self, cx: &Context<'_>, watchdog: &Watchdog) {
        let before = self.limits.take();
        self.note_inherited_remotes(cx);
        self.update_nodes(cx, watchdog);
        let (cib, id) = (cx.cib(), cx.config.id.to_string());
        let mut entries =
            cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
        self.is_ping = entries.any(|node| cib.id(node) == Some(&id) && cib.attr(node, "type") == Some("ping"));
        if self.is_ping {
            self.record.leave();
        }
        self.update_quorum(cx);
        self.give_up_removed(cx, before.as_ref());
        self.forget_sharers(cx, before.as_ref());
    }

    /// A listed node that has left resources running counts even if it was deleted from the CIB.
    pub(crate) fn update_nodes(&mut self, cx: &Context<'_>, watchdog: &Watchdog) {
        let unlimited = cx.config.whole_cluster().into_iter().filter(|&id| watchdog.has_unlimited_lease(id));
        let nodes = configured_members(cx.cib()).map(|(id, _)| id).chain(unlimited).map(member).collect();
        self.record.set_nodes(nodes);
    }

    pub(crate) fn update_quorum(&mut self, cx: &Context<'_>) {
        let has_quorum = cx.may_act();
        if !has_quorum && self.record.is_in_sync() && self.fencing_is_survivable(cx) {
            self.absences.handle_resignation(self.down_nodes());
            self.record.leave();
        }
        self.record.handle_quorum(has_quorum);
    }

    /// The members that the record knows to be no in-sync replicas.
    pub(crate) fn down_nodes(&self) -> BTreeSet<NodeId> {
        self.record.accounted().filter_map(|node| member_id(node)).collect()
    }

    /// Whether a node may still be up after it was fenced.
    pub(crate) fn fencing_is_survivable(&mut self, cx: &Context<'_>) -> bool {
        is_relied_on(cx) || self.limits(cx).has_unfencing
    }

    /// The group or the ring has changed. Call [`Self::update_support`] next.
    pub(crate) fn begin_view(&mut self, cx: &Context<'_>) {
        debug_assert!(self.can_begin_view(cx), "a view needs a synchronised ring and a group");
        self.forget_holdings(cx);
        let stayed = std::mem::replace(&mut self.stayed, cx.group().iter().copied().collect());
        let view = View {
            id: cx.membership.view_number().into(),
            sequence: cx.membership.sequence().unwrap_or(1),
            members: cx.group().iter().copied().map(member).collect(),
            stayed: stayed.into_iter().map(member).collect(),
        };
        match self.support {
            Support::Unknown(_) => {}
            Support::All => self.support = Support::Unknown(Vec::new()),
            Support::BesidePacemaker => {
                self.record.reset();
                self.support = Support::Unknown(Vec::new());
            }
        }
        self.reported_in_sync.clear();
        self.record.handle_view(view);
    }

    /// Call this when a member has introduced itself.
    pub(crate) fn update_support(&mut self, cx: &Context<'_>) {
        if cx.is_beside_pacemaker() {
            (self.support, self.is_taking_over) = (Support::BesidePacemaker, true);
            self.record.reset();
        } else if cx.releases.are_introduced(cx.group()) && !cx.group().is_empty() {
            match std::mem::replace(&mut self.support, Support::All) {
                Support::Unknown(held) => {
                    self.repeat_holdings(cx);
                    held.into_iter().for_each(|it| self.send(Content::Record(it)));
                }
                Support::All => {}
                // The cluster has left Pacemaker's protocol. Its first view is still to come.
                Support::BesidePacemaker => self.support = Support::BesidePacemaker,
            }
        }
    }

    pub(super) fn send(&mut self, content: Content) {
        self.outbox.push(Output::Send(Message(content, std::mem::take(&mut self.holdings.unsent))));
    }

    pub(crate) fn handle_message(
        &mut self,
        cx: &Context<'_>,
        connections: &Connections,
        from: NodeId,
        message: Message,
    ) {
        self.handle_holdings(cx, from, message.1);
        match message.0 {
            Content::Record(_) if matches!(self.support, Support::BesidePacemaker) => {}
            Content::Record(message) => {
                self.reported_in_sync.extend(self.record.is_from_in_sync_replica(&message).then_some(from));
                self.record.handle_message(&member(from), message);
            }
            Content::Refused(dispute) => self.take_dispute(cx, connections, &dispute),
            Content::WithoutIntroduction(_) => {}
        }
    }

    /// A message of a fencer is delivered.
    pub(crate) fn note_fencing_request(&mut self, cx: &Context<'_>, message: &fencer::Message) {
        // A duplicate gets the result of an operation that may have reset the target already.
        if let fencer::Message::Query { record, .. } = message
            && record.state == OperationState::Query
            && record.action != "on"
        {
            let target = machine_named(cx, &record.target);
            self.record.handle_fencing_began(record.id.0.as_str().into(), target);
        }
    }

    pub(crate) fn note_fencing_result(&mut self, cx: &Context<'_>, record: &fencer::Record) {
        let succeeded = record.state == OperationState::Done;
        if succeeded && record.action != "on" && record.delegate.as_deref() == Some(A_HUMAN) {
            let machine = machine_named(cx, &record.target);
            member_id(&machine).into_iter().for_each(|id| self.outbox.push(Output::ConfirmedOff(id)));
            self.record.handle_confirmation(machine);
            self.confirm_removed(cx, &record.target);
        }
        self.record.handle_fencing_ended(record.id.0.as_str().into(), succeeded);
        if !succeeded && record.action != "on" {
            self.stop_waiting_for_fencing(&record.target);
        }
        // The transition that asked for the fencing gets its result next.
        self.review_hidden_migrations();
    }

    /// Acts on what has changed around the record. Call it before [`Self::advance`].
    pub(crate) fn review(&mut self, cx: &Context<'_>, fencer: &Fencer, connections: &Connections) {
        let is_in_sync = self.record.is_in_sync();
        debug_assert!(!is_in_sync || !(self.is_shutting_down || self.is_ping), "nobody would fence this replica");
        debug_assert!(!is_in_sync || self.is_shared(), "a member without a record has seen none of its claims");
        if cx.is_quorate() && self.record.is_settled() {
            let is_down = |node: &&Name| member_id(node).is_some_and(|id| self.absences.is_still_down(cx, id));
            let down: Vec<Name> = self.record.unknown().filter(is_down).cloned().collect();
            down.into_iter().for_each(|node| self.record.excuse(node));
        }
        self.join_replicas(cx, fencer, connections);
        if !cx.is_dc() {
            self.show_waiting(cx, &Default::default());
        }
        self.review_hidden_migrations();
    }

    /// Handles the next output of the record, if there is one. An operation that it allows must reach its machine
    /// before the next output is handled. `is_leaving` says that the cluster will stop nothing more on this node.
    pub(crate) fn advance(&mut self, cx: &Context<'_>, watchdog: &Watchdog, is_leaving: bool) -> bool {
        use harness_ownership::Output::{Broadcast, Refuse, Run};
        let Some(output) = self.record.poll_output().or_else(|| self.carry_holdings()) else { return false };
        match (output, &mut self.support) {
            (Broadcast(message), Support::All) => self.send(Content::Record(message)),
            (Broadcast(message), Support::Unknown(held)) => held.push(message),
            (Broadcast(_), Support::BesidePacemaker) => {}
            (Run(machine, call), _) => {
                if let Some(operation) = self.waiting.remove(&(machine, call)) {
                    self.run_allowed(cx, operation, || watchdog.may_activate(cx, is_leaving));
                }
            }
            (Refuse(machine, call, refusal), _) => {
                if let Some(operation) = self.waiting.remove(&(machine, call)) {
                    self.refuse(cx, watchdog, operation, refusal);
                }
            }
        }
        true
    }

    /// The nodes that the next plan has to fence or avoid, whatever its input says. That input is corrected, too.
    pub(crate) fn prepare_plan(&mut self, cx: &Context<'_>, cib: &mut Document) -> PlanContext {
        self.doubt_migration_targets(cx, cib);
        self.mark_promotion_claims(cx, cib);
        let mut names = self.required_fencing(cx, cib);
        names.extend(self.left_without_result(cx).into_iter().chain(self.targets_since_fencing(cx)));
        let mut context = PlanContext::default();
        (context.required_fencing, context.newcomers) = (names, self.newcomers(cx));
        self.limits(cx);
        context.outdated = self.outdated_holdings(cx);
        context
    }

    /// Makes this node an in-sync replica as soon as a coordinator expects it to be up, and would fence it if it is
    /// lost. If a member is leaving, there may be no coordinator until it has gone, and only an in-sync replica would
    /// still know then that it need not be fenced ([OW-5.2]).
    fn join_replicas(&mut self, cx: &Context<'_>, fencer: &Fencer, connections: &Connections) {
        let Ownership { record, is_shutting_down, is_ping, .. } = &*self;
        let has_joined =
            matches!(cx.state(), State::NotDc | State::PolicyEngine | State::TransitionEngine | State::Idle);
        let cannot_wait = !self.leaving.is_empty() && cx.cib_is_synchronized() && !self.is_taking_over;
        let has_quorum = cx.may_act();
        if record.is_in_sync() {
            self.is_taking_over = false;
        } else if (has_joined || cannot_wait) && has_quorum && record.is_settled() && !is_shutting_down && !is_ping {
            self.excuse_absent_nodes(cx);
            // The result of a fencing can be lost with the node that asked for it.
            let has_ended = |id: &Name| fencer.history().iter().any(|it| it.id.0 == **id && it.state.is_final());
            if self.record.may_enter() && self.record.own_fencings().all(has_ended) {
                if self.is_taking_over {
                    self.claim_remote_resources(cx, connections);
                }

                self.record.enter();
            }
        }
    }

    /// Accounts for the absent nodes that the coordinator does not fence by configuration ([OW-6]).
    pub(super) fn excuse_absent_nodes(&mut self, cx: &Context<'_>) {
        let unknown: Vec<Name> = self.record.unknown().cloned().collect();
        if self.record.is_settled() && !unknown.is_empty() && (self.is_taking_over || !self.limits(cx).fences_unseen) {
            unknown.into_iter().for_each(|node| self.record.excuse(node));
        }
    }
}
