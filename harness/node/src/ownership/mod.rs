//! Passes every operation through the ownership record, and feeds that with the membership and fencing ([OW-1]).

mod histories;
mod limits;
mod migrations;
mod operations;
mod refusals;

use self::limits::Limits;
use self::refusals::Refusals;
use crate::cib::configured_members;
use crate::connections::Connections;
use crate::context::Context;
use crate::outbox::Outbox;
use crate::watchdog::{Watchdog, is_relied_on};
use crate::wire::ownership::{Content, Message};
use agents::fencer::{self, A_HUMAN, Fencer, OperationState};
use cib_core::xml::Document;
use harness_ownership::{Name, Record, Role, View};
use policy_core::Options;
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, NodeId, State};
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::model::Model;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::time::Duration;
#[doc(hidden)]

/// Whether the members of the group have a record.
#[derive(Clone, Debug)]
enum Support {
    /// Not all have introduced themselves. The messages for them wait.
    Unknown(Vec<harness_ownership::Message>),
    All,
    NotAll,
}

#[derive(Clone, Debug)]
pub(crate) struct Ownership {
    record: Record,
    support: Support,
    /// The members that have been in the group since the record's last view.
    stayed: BTreeSet<NodeId>,
    /// Set from a transitional configuration until the new ring is synchronised.
    is_ring_changing: bool,

    /// The record was off, and this node has not been an in-sync replica since.
    is_taking_over: bool,
    /// This node has left the in-sync replicas because it may have survived a fencing.
    may_be_fenced: bool,
    is_shutting_down: bool,
    /// A node of the type `ping` is never fenced, so it must not become an in-sync replica.
    is_ping: bool,
    /// Only a simulation sets this.
    is_disabled: bool,
    /// Operations that wait for the record's answer, by machine and call.
    waiting: BTreeMap<(Name, u32), controller::Operation>,
    limits: Option<Limits>,
    refusals: Refusals,
    hidden_migrations: migrations::HiddenMigrations,
    outbox: Outbox<Output>,
}

#[derive(Clone, Debug)]
pub(crate) enum Output {
    Send(Message),
    /// This operation may run.
    Execute(controller::Operation),
    /// This one may not, for this reason.
    Refuse(controller::Operation, String),
    /// Drain the record before the outputs that follow, so that its messages are ordered before their effects.
    Drain,
    /// Shows a refusal in a node attribute, or removes that.
    Attribute(attributes::Request),
    PlanAgain(&'static str),
    /// The claim of this machine, or of a remote one, on the id `claimed` is in the way of an operation on `refused`.
    Probe {
        remote: Option<Name>,
        claimed: Name,
        refused: Primitive,
    },
    /// These members run Metronome 0.1.0.
    FirstRelease(BTreeSet<NodeId>),
    /// An administrator has confirmed that this member is off.
    ConfirmedOff(NodeId),
}

/// Lets another component ask about the claims and the configured resources, and change neither.
pub(crate) struct Claims<'a>(&'a mut Ownership);

impl Claims<'_> {
    /// Whether the scheduler can probe a resource under this name. It is `&mut` because the answer is cached.
    pub(crate) fn is_configured(&mut self, cx: &Context<'_>, resource: &str) -> bool {
        self.0.is_configured(cx, resource)
    }
}

impl Deref for Claims<'_> {
    type Target = Ownership;

    fn deref(&self) -> &Ownership {
        self.0
    }
}

impl Ownership {
    pub(crate) fn new(id: NodeId, incarnation: u64) -> Self {
        Ownership {
            record: Record::new(member(id), incarnation),
            support: Support::Unknown(Vec::new()),
            stayed: BTreeSet::new(),
            is_ring_changing: false,

            is_taking_over: false,
            may_be_fenced: false,
            is_shutting_down: false,
            is_ping: false,
            is_disabled: false,
            waiting: BTreeMap::new(),
            limits: None,
            refusals: Refusals::default(),
            hidden_migrations: migrations::HiddenMigrations::default(),
            outbox: Outbox::default(),
        }
    }

    pub(crate) fn outbox(&mut self) -> &mut Outbox<Output> {
        &mut self.outbox
    }

    pub(crate) fn claims(&mut self) -> Claims<'_> {
        Claims(self)
    }

    /// Lets every operation run.
    pub(crate) fn disable(&mut self) {
        self.is_disabled = true;
    }

    /// The new ring is synchronised.
    pub(crate) fn resume(&mut self) {
        self.is_ring_changing = false;
    }

    /// The members that have been in the group since the last view; `None` if the next one cannot begin yet.
    pub(crate) fn stayed(&self, cx: &Context<'_>) -> Option<&BTreeSet<NodeId>> {
        (!self.is_ring_changing && !cx.group().is_empty()).then_some(&self.stayed)
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.refusals.poll_timeout()
    }

    /// The ring has a transitional configuration, without these nodes.
    pub(crate) fn suspend(&mut self, left: impl Iterator<Item = NodeId>) {
        self.is_ring_changing = true;
        self.record.suspend();
        self.note_departures(left);
    }

    pub(crate) fn note_departures(&mut self, left: impl Iterator<Item = NodeId>) {
        left.for_each(|id| _ = self.stayed.remove(&id));
    }

    /// This node is about to end, so the others need not fence it when it is gone. Returns whether they have to be
    /// told.
    pub(crate) fn resign(&mut self) -> bool {
        self.is_shutting_down = true;
        self.record.leave();
        self.record.is_listed() && matches!(self.support, Support::All | Support::Unknown(_))
    }

    /// Whether the others know that. After a change of the membership, only the merged record shows it.
    pub(crate) fn has_resigned(&self) -> bool {
        self.record.is_settled() && !self.record.is_listed()
    }

    /// Whether the other members get the claims of this node.
    pub(crate) fn is_shared(&self) -> bool {
        !matches!(self.support, Support::NotAll)
    }

    /// Whether the node `me`, or a remote one, has a claim as the target of a migration.
    pub(crate) fn is_target(&self, me: NodeId, remote: Option<&str>, resource: &str) -> bool {
        self.record.is_target(resource, &machine(me, remote))
    }

    /// Whether the record has been merged since the last change of the membership.
    pub(crate) fn is_settled(&self) -> bool {
        self.record.is_settled()
    }

    /// Whether an absent member is known to grant no claim, because it has finished its shutdown or was fenced.
    pub(crate) fn has_left(&self, id: NodeId) -> bool {
        let name = member(id);
        // An in-sync replica is complete during a merge, too. The plan for a change of the ring is often made then.
        let is_known = self.record.is_settled() || self.record.is_in_sync();
        is_known && self.record.unaccounted().all(|node| *node != name)
    }

    /// Whether it is also known to have no claim.
    pub(crate) fn is_accounted_for(&self, id: NodeId) -> bool {
        let name = member(id);
        self.has_left(id) && self.record.claims(Role::Started, |_| true).iter().all(|(owner, _)| *owner != name)
    }

    pub(crate) fn is_claimed(&self, resource: &str) -> bool {
        self.record.owners(resource).next().is_some()
    }

    /// The VM or container that a guest with claims runs in.
    pub(crate) fn launcher_of(&self, guest: &str) -> Option<&str> {
        self.record.launcher_of(guest).map(|launcher| &**launcher)
    }

    /// The resources that have a claim in the guest of this VM or container.
    pub(crate) fn claims_inside(&self, launcher: &str) -> Vec<Name> {
        let claims = self.record.claims(Role::Started, |_| true).into_iter();
        claims
            .filter(|(machine, _)| self.launcher_of(machine) == Some(launcher))
            .map(|(_, resource)| resource)
            .collect()
    }

    /// Whether such a migration may be unfinished.
    pub(crate) fn may_arrive(&self, me: NodeId, remote: Option<&str>, resource: &str) -> bool {
        (self.is_shared() && !self.record.is_settled()) || self.record.has_source(resource, &machine(me, remote))
    }

    /// Fails unless a member is known to run nothing. Once it is removed, nobody would fence it.
    pub(crate) fn check_down(&self, cx: &Context<'_>, name: &str) -> Result<(), String> {
        let Some(id) = cx.config.whole_cluster().into_iter().find(|&id| cx.name_of(id) == name) else {
            return Ok(());
        };
        if cx.members().contains(&id) {
            return Err(format!("{name} is running: shut it down first"));
        }
        let options = Options::at(cx.calendar().as_secs().cast_signed());
        let m = Model::read(cx.cib(), &options).map_err(|error| error.to_string())?;
        let state = m.node(name).map(|node| &m[node]);
        // After a restart of the cluster, the record knows nothing, and a member that has not been seen is unclean.
        let is_accounted_for = self.is_settled() && self.is_accounted_for(id);
        let awaits_fencing = state.is_some_and(|it| it.unclean()) || !is_accounted_for;
        if state.is_some_and(|it| it.online()) || (awaits_fencing && m.options.fencing_enabled) {
            return Err(format!("services may still run on {name}: wait until it has been shut down or fenced"));
        }
        Ok(())
    }
}

fn machine(me: NodeId, remote: Option<&str>) -> Name {
    remote.map_or_else(|| member(me), Name::from)
}

/// The name of a member in the record. Its id is known before its name, and no remote node has such a name.
fn member(id: NodeId) -> Name {
    format!("#{id}").into()
}

fn member_id(machine: &str) -> Option<NodeId> {
    machine.strip_prefix('#')?.parse().ok()
}

impl Ownership {
    /// The configuration has changed.
    pub(crate) fn configure(&mut self, cx: &Context<'_>, watchdog: &Watchdog) {
        self.limits = None;
        self.update_nodes(cx, watchdog);
        let (cib, id) = (cx.cib(), cx.config.id.to_string());
        let mut entries =
            cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
        self.is_ping = entries.any(|node| cib.id(node) == Some(&id) && cib.attr(node, "type") == Some("ping"));
        if self.is_ping {
            self.record.leave();
        }
        self.update_quorum(cx);
    }

    /// A listed node that has left resources running counts even if it was deleted from the CIB.
    pub(crate) fn update_nodes(&mut self, cx: &Context<'_>, watchdog: &Watchdog) {
        let withdrawn = cx.config.whole_cluster().into_iter().filter(|&id| watchdog.has_declared_withdrawal(id));
        let nodes = configured_members(cx.cib()).map(|(id, _)| id).chain(withdrawn).map(member).collect();
        self.record.set_nodes(nodes);
    }

    pub(crate) fn update_quorum(&mut self, cx: &Context<'_>) {
        let has_quorum = cx.may_act();
        if !has_quorum && self.record.is_in_sync() && self.fencing_is_survivable(cx) {
            self.may_be_fenced = true;
            self.record.leave();
        }
        self.record.handle_quorum(has_quorum);
    }

    fn fencing_is_survivable(&mut self, cx: &Context<'_>) -> bool {
        is_relied_on(cx) || self.limits(cx).has_unfencing
    }

    /// The group or the ring has changed. Call [`Self::update_support`] next.
    pub(crate) fn begin_view(&mut self, cx: &Context<'_>) {
        debug_assert!(self.stayed(cx).is_some(), "a view needs a synchronised ring and a group");
        let stayed = std::mem::replace(&mut self.stayed, cx.group().iter().copied().collect());

        if !cx.releases.first_release().is_empty() && cx.releases.supports_negotiation() {
            self.send(Content::WithoutIntroduction(cx.releases.first_release().clone()));
        }
        let view = View {
            id: cx.membership.view_number().into(),
            sequence: cx.membership.sequence().unwrap_or(1),
            members: cx.group().iter().copied().map(member).collect(),
            stayed: stayed.into_iter().map(member).collect(),
        };
        match self.support {
            Support::Unknown(_) => {}
            Support::All => self.support = Support::Unknown(Vec::new()),
            Support::NotAll => {
                self.record.reset();
                self.support = Support::Unknown(Vec::new());
            }
        }
        self.record.handle_view(view);
    }

    /// Call this when a member's release has become known.
    pub(crate) fn update_support(&mut self, cx: &Context<'_>) {
        let answers: Vec<Option<bool>> = cx.group().iter().map(|&id| cx.releases.has_ownership_record(id)).collect();
        if cx.is_beside_pacemaker() || !cx.releases.supports_negotiation() || answers.contains(&Some(false)) {
            (self.support, self.is_taking_over) = (Support::NotAll, true);
            self.record.reset();
        } else if !answers.contains(&None) && !cx.group().is_empty() {
            match std::mem::replace(&mut self.support, Support::All) {
                Support::Unknown(held) => held.into_iter().for_each(|it| self.send(Content::Record(it))),
                Support::All => {}
                // The member without a record has gone. The view without it is still to come.
                Support::NotAll => self.support = Support::NotAll,
            }
        }
    }

    fn send(&mut self, content: Content) {
        self.outbox.push(Output::Send(Message(content)));
    }

    pub(crate) fn handle_message(
        &mut self,
        cx: &Context<'_>,
        connections: &Connections,
        from: NodeId,
        message: Message,
    ) {
        match message.0 {
            Content::Record(_) if matches!(self.support, Support::NotAll) => {}
            Content::Record(message) => self.record.handle_message(&member(from), message),
            Content::Refused(dispute) => self.take_dispute(cx, connections, &dispute),
            Content::WithoutIntroduction(ids) => self.outbox.push(Output::FirstRelease(ids)),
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
        }
        self.record.handle_fencing_ended(record.id.0.as_str().into(), succeeded);
    }

    /// A member has turned out to run the first release. The coordinator tells those that have missed its join.
    pub(crate) fn announce_first_release(&mut self, cx: &Context<'_>, id: NodeId) {
        if cx.is_dc() && cx.releases.supports_negotiation() {
            self.send(Content::WithoutIntroduction([id].into()));
        }
    }

    /// Acts on what has changed around the record. Call it before [`Self::advance`].
    pub(crate) fn review(&mut self, cx: &Context<'_>, watchdog: &Watchdog, fencer: &Fencer, connections: &Connections) {
        self.join_replicas(cx, watchdog, fencer, connections);
        self.review_hidden_migrations();
    }

    /// Handles the next output of the record, if there is one. An operation that it allows must reach its machine before
    /// the next output is handled. `is_leaving` says that the cluster will stop nothing more on this node.
    pub(crate) fn advance(&mut self, cx: &Context<'_>, watchdog: &Watchdog, is_leaving: bool) -> bool {
        use harness_ownership::Output::{Broadcast, Refuse, Run};
        let Some(output) = self.record.poll_output() else { return false };
        match (output, &mut self.support) {
            (Broadcast(message), Support::All) => self.send(Content::Record(message)),
            (Broadcast(message), Support::Unknown(held)) => held.push(message),
            (Broadcast(_), Support::NotAll) => {}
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

    /// The nodes that the next plan has to fence, whatever its input says. That input is corrected, too.
    pub(crate) fn prepare_plan(&mut self, cx: &Context<'_>, cib: &mut Document) -> Vec<String> {
        self.doubt_migration_targets(cx, cib);
        let mut names = self.required_fencing(cx, cib);
        names.extend(self.left_unprobed(cx).into_iter().chain(self.targets_since_fencing(cx)));
        names
    }

    /// Makes this node an in-sync replica as soon as a coordinator expects it to be up, and would fence it if it is
    /// lost.
    fn join_replicas(&mut self, cx: &Context<'_>, watchdog: &Watchdog, fencer: &Fencer, connections: &Connections) {
        let Ownership { record, is_shutting_down, is_ping, .. } = &*self;
        let has_joined =
            matches!(cx.state(), State::NotDc | State::PolicyEngine | State::TransitionEngine | State::Idle);
        let has_quorum = cx.may_act();
        if record.is_in_sync() {
            (self.is_taking_over, self.may_be_fenced) = (false, false);
        } else if has_joined && has_quorum && record.is_settled() && !is_shutting_down && !is_ping {
            self.excuse_absent_nodes(cx, watchdog);
            // The result of a fencing can be lost with the node that asked for it.
            let has_ended = |id: &Name| fencer.history().iter().any(|it| it.id.0 == **id && it.state.is_final());
            if self.record.may_enter() && self.record.own_fencings().all(has_ended) {
                if self.is_taking_over {
                    self.claim_remote_resources(cx, connections);
                }
                debug_assert!(!self.is_shutting_down && !self.is_ping, "nobody would fence such an in-sync replica");
                self.record.enter();
            }
        }
    }

    /// Accounts for the absent nodes that the coordinator does not fence by configuration ([OW-6]).
    fn excuse_absent_nodes(&mut self, cx: &Context<'_>, watchdog: &Watchdog) {
        let is_settled = self.record.is_settled();
        let unknown: Vec<Name> = self.record.unknown().cloned().collect();
        let Ownership { is_taking_over, may_be_fenced, .. } = *self;
        for node in unknown.into_iter().filter(|_| is_settled) {
            let has_withdrawn = member_id(&node).is_some_and(|id| watchdog.has_withdrawn(cx, id));
            let limits = self.limits(cx);
            let starts_nothing = has_withdrawn || limits.in_maintenance.contains(&node);
            if is_taking_over || !limits.fences_unseen || (may_be_fenced && starts_nothing) {
                self.record.excuse(node);
            }
        }
    }
}

/// The machine that a node name stands for.
fn machine_named(cx: &Context<'_>, name: &str) -> Name {
    let listed = cx.names().iter().map(|(&id, name)| (id, name.as_str()));
    let mut members = listed.chain(configured_members(cx.cib()));
    members.find(|(_, known)| known.eq_ignore_ascii_case(name)).map_or_else(|| name.into(), |(id, _)| member(id))
}

fn name_of_machine(cx: &Context<'_>, machine: &str) -> String {
    let Some(id) = member_id(machine) else { return machine.to_owned() };
    let configured = || configured_members(cx.cib()).find(|member| member.0 == id).map(|(_, name)| name.to_owned());
    cx.names().get(&id).cloned().or_else(configured).unwrap_or_else(|| cx.name_of(id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::Fixture;
    use crate::inventory::Definition;

    #[test]
    fn a_probe_runs_at_once_and_a_start_does_not_without_a_merged_record() {
        let node = Fixture::new(3, "primitive db ocf:heartbeat:Dummy").with_group(&[1, 2]);
        let (cx, watchdog, mut ownership) = (node.at(0), Watchdog::new(1, Default::default()), Ownership::new(1, 1));
        let mut runs = |call, task: &str| {
            let operation = Definition::of_connection(None).probe(None, "db");
            ownership.request_operation(&cx, &watchdog, controller::Operation { call, task: task.into(), ..operation });
            while ownership.advance(&cx, &watchdog, false) {}
            ownership.outbox.take().iter().any(|output| matches!(output, Output::Execute(_)))
        };
        assert!(runs(1, "monitor"));
        assert!(!runs(2, "start"));
    }
}
