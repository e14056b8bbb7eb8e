//! Passes every operation through the ownership record, and feeds that with the membership and fencing ([OW-1]).

mod limits;
mod migrations;
mod operations;
mod refusals;

use self::limits::Limits;
use self::refusals::Refusals;
use crate::cib::configured_members;
use crate::context::Context;
use crate::watchdog::Watchdog;
use crate::wire::ownership::{Content, Message};
use crate::{Services, wire};
use agents::fencer::{self, A_HUMAN, OperationState};
use harness_ownership::{Name, Output, Record, Role, View};
use policy_core::Options;
use policy_core::coordinator::controller::{self, NodeId, State};
use policy_core::scheduler::model::Model;
use std::collections::{BTreeMap, BTreeSet};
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
        }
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

impl Services {
    /// Lets every operation run, so that a simulation can show what the record prevents.
    #[doc(hidden)]
    pub fn disable_ownership(&mut self) {
        self.ownership.is_disabled = true;
    }

    /// The machine that a node name stands for.
    fn machine_named(&self, name: &str) -> Name {
        let listed = self.membership.names().iter().map(|(&id, name)| (id, name.as_str()));
        let mut members = listed.chain(configured_members(self.cib()));
        members.find(|(_, known)| known.eq_ignore_ascii_case(name)).map_or_else(|| name.into(), |(id, _)| member(id))
    }

    fn name_of_machine(&self, machine: &str) -> String {
        let Some(id) = member_id(machine) else { return machine.to_owned() };
        let configured =
            || configured_members(self.cib()).find(|member| member.0 == id).map(|(_, name)| name.to_owned());
        self.membership.names().get(&id).cloned().or_else(configured).unwrap_or_else(|| self.name_of(id))
    }

    /// The configuration has changed.
    pub(super) fn configure_ownership(&mut self, now: Duration) {
        self.ownership.limits = None;
        self.update_ownership_nodes();
        let (cib, id) = (self.cib(), self.config.id.to_string());
        let mut entries =
            cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
        self.ownership.is_ping =
            entries.any(|node| cib.id(node) == Some(&id) && cib.attr(node, "type") == Some("ping"));
        if self.ownership.is_ping {
            self.ownership.record.leave();
        }
        self.update_ownership_quorum(now);
    }

    /// A listed node that has left resources running counts even if it was deleted from the CIB.
    pub(super) fn update_ownership_nodes(&mut self) {
        let withdrawn = self.config.whole_cluster().into_iter().filter(|&id| self.watchdog.has_declared_withdrawal(id));
        let nodes = configured_members(self.cib()).map(|(id, _)| id).chain(withdrawn).map(member).collect();
        self.ownership.record.set_nodes(nodes);
    }

    pub(super) fn update_ownership_quorum(&mut self, now: Duration) {
        let has_quorum = self.membership.is_quorate() || self.controller.options().ignores_quorum;
        if !has_quorum && self.ownership.record.is_in_sync() && self.fencing_is_survivable(now) {
            self.ownership.may_be_fenced = true;
            self.ownership.record.leave();
        }
        self.ownership.record.handle_quorum(has_quorum);
    }

    fn fencing_is_survivable(&mut self, now: Duration) -> bool {
        crate::watchdog::is_relied_on(&self.context(now)) || self.limits(now).has_unfencing
    }

    /// The new ring is synchronised.
    pub(super) fn resume_ownership(&mut self) {
        self.ownership.is_ring_changing = false;
        self.begin_ownership_view();
    }

    /// The group has changed.
    pub(super) fn begin_ownership_view(&mut self) {
        if self.ownership.is_ring_changing || self.membership.group().is_empty() {
            return;
        }
        let stayed = std::mem::replace(&mut self.ownership.stayed, self.membership.group().iter().copied().collect());
        self.releases.forget_first_release(&stayed);
        if !self.releases.first_release().is_empty() && self.releases.supports_negotiation() {
            self.send_ownership(Content::WithoutIntroduction(self.releases.first_release().clone()));
        }
        let view = View {
            id: self.membership.view_number().into(),
            sequence: self.membership.sequence().unwrap_or(1),
            members: self.membership.group().iter().copied().map(member).collect(),
            stayed: stayed.into_iter().map(member).collect(),
        };
        match self.ownership.support {
            Support::Unknown(_) => {}
            Support::All => self.ownership.support = Support::Unknown(Vec::new()),
            Support::NotAll => {
                self.ownership.record.reset();
                self.ownership.support = Support::Unknown(Vec::new());
            }
        }
        self.ownership.record.handle_view(view);
        self.update_ownership_support();
    }

    /// Call this when a member's release has become known.
    pub(super) fn update_ownership_support(&mut self) {
        self.with_watchdog(self.last_pass, Watchdog::note_older_releases);
        let answers: Vec<Option<bool>> =
            self.membership.group().iter().map(|&id| self.releases.has_ownership_record(id)).collect();
        if self.is_beside_pacemaker() || !self.releases.supports_negotiation() || answers.contains(&Some(false)) {
            (self.ownership.support, self.ownership.is_taking_over) = (Support::NotAll, true);
            self.ownership.record.reset();
        } else if !answers.contains(&None) && !self.membership.group().is_empty() {
            match std::mem::replace(&mut self.ownership.support, Support::All) {
                Support::Unknown(held) => held.into_iter().for_each(|it| self.send_ownership(Content::Record(it))),
                Support::All => {}
                // The member without a record has gone. The view without it is still to come.
                Support::NotAll => self.ownership.support = Support::NotAll,
            }
        }
    }

    /// Recognises a member of the first release by its part in a join.
    pub(super) fn note_release_of(&mut self, from: NodeId, message: &controller::Message) {
        if !self.is_beside_pacemaker() && self.releases.note_join(from, message) {
            if self.is_dc() && self.releases.supports_negotiation() {
                self.send_ownership(Content::WithoutIntroduction([from].into()));
            }
            self.update_ownership_support();
        }
    }

    fn send_ownership(&mut self, content: Content) {
        self.send_message(&wire::Message::Ownership(Message(content)));
    }

    pub(super) fn receive_ownership(&mut self, now: Duration, from: NodeId, message: Message) {
        match message.0 {
            Content::Record(_) if matches!(self.ownership.support, Support::NotAll) => {}
            Content::Record(message) => self.ownership.record.handle_message(&member(from), message),
            Content::Refused(dispute) => self.take_dispute(now, &dispute),
            Content::WithoutIntroduction(ids) => {
                self.releases.note_first_release(ids);
                self.update_ownership_support();
            }
        }
        self.machines.needs_review |= self.machines.migrations.is_incoming;
    }

    /// A message of a fencer is delivered.
    pub(super) fn note_fencing_request(&mut self, message: &fencer::Message) {
        // A duplicate gets the result of an operation that may have reset the target already.
        if let fencer::Message::Query { record, .. } = message
            && record.state == OperationState::Query
            && record.action != "on"
        {
            let target = self.machine_named(&record.target);
            self.ownership.record.handle_fencing_began(record.id.0.as_str().into(), target);
        }
    }

    pub(super) fn note_fencing_result(&mut self, now: Duration, record: &fencer::Record) {
        let succeeded = record.state == OperationState::Done;
        if succeeded && record.action != "on" && record.delegate.as_deref() == Some(A_HUMAN) {
            let machine = self.machine_named(&record.target);
            member_id(&machine).into_iter().for_each(|id| self.with_watchdog(now, |it, cx| it.end_withdrawal(cx, id)));
            self.ownership.record.handle_confirmation(machine);
        }
        self.ownership.record.handle_fencing_ended(record.id.0.as_str().into(), succeeded);
        self.machines.needs_review |= self.machines.migrations.is_incoming;
    }

    /// Carries out the outputs of the record. Returns whether there were any.
    pub(super) fn drain_ownership(&mut self, now: Duration) -> bool {
        self.join_replicas(now);
        self.review_hidden_migrations(now);
        let mut busy = false;
        while let Some(output) = self.ownership.record.poll_output() {
            busy = true;
            match (output, &mut self.ownership.support) {
                (Output::Broadcast(message), Support::All) => self.send_ownership(Content::Record(message)),
                (Output::Broadcast(message), Support::Unknown(held)) => held.push(message),
                (Output::Broadcast(_), Support::NotAll) => {}
                (Output::Run(machine, call), _) => {
                    if let Some(operation) = self.ownership.waiting.remove(&(machine, call)) {
                        self.run_allowed(now, operation);
                    }
                }
                (Output::Refuse(machine, call, refusal), _) => {
                    if let Some(operation) = self.ownership.waiting.remove(&(machine, call)) {
                        self.refuse(now, &operation, refusal);
                    }
                }
            }
        }
        busy
    }

    /// Makes this node an in-sync replica as soon as a coordinator expects it to be up, and would fence it if it is
    /// lost.
    fn join_replicas(&mut self, now: Duration) {
        let Ownership { record, is_shutting_down, is_ping, .. } = &self.ownership;
        let has_joined =
            matches!(self.state(), State::NotDc | State::PolicyEngine | State::TransitionEngine | State::Idle);
        let has_quorum = self.membership.is_quorate() || self.controller.options().ignores_quorum;
        if record.is_in_sync() {
            (self.ownership.is_taking_over, self.ownership.may_be_fenced) = (false, false);
        } else if has_joined && has_quorum && record.is_settled() && !is_shutting_down && !is_ping {
            self.excuse_absent_nodes(now);
            // The result of a fencing can be lost with the node that asked for it.
            let has_ended = |id: &Name| self.fencer.history().iter().any(|it| it.id.0 == **id && it.state.is_final());
            if self.ownership.record.may_enter() && self.ownership.record.own_fencings().all(has_ended) {
                if self.ownership.is_taking_over {
                    self.claim_remote_resources(now);
                }
                self.ownership.record.enter();
            }
        }
    }

    /// Accounts for the absent nodes that the coordinator does not fence by configuration ([OW-6]).
    fn excuse_absent_nodes(&mut self, now: Duration) {
        let is_settled = self.ownership.record.is_settled();
        let unknown: Vec<Name> = self.ownership.record.unknown().cloned().collect();
        let Ownership { is_taking_over, may_be_fenced, .. } = self.ownership;
        for node in unknown.into_iter().filter(|_| is_settled) {
            let has_withdrawn = member_id(&node).is_some_and(|id| self.watchdog.has_withdrawn(&self.context(now), id));
            let limits = self.limits(now);
            let starts_nothing = has_withdrawn || limits.in_maintenance.contains(&node);
            if is_taking_over || !limits.fences_unseen || (may_be_fenced && starts_nothing) {
                self.ownership.record.excuse(node);
            }
        }
    }
}
