//! Passes every operation through the ownership record, and feeds that with the membership and fencing ([OW-1]).

mod absences;
mod duplicates;
mod histories;
mod holdings;
mod inputs;
mod limits;
mod migrations;
mod operations;
mod refusals;
mod removals;
mod sharing;
mod unseen_remotes;

pub(crate) use absences::Absences;

use self::limits::Limits;
use self::refusals::Refusals;
use crate::cib::configured_members;
use crate::context::Context;
use crate::outbox::Outbox;
use crate::wire::ownership::Message;
use crate::{Obstacle, RequestError};
use harness_ownership::{Name, Record, Role};
use policy_core::coordinator::attributes;
use policy_core::coordinator::controller::{self, NodeId};
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::model::Model;
use policy_core::{ClusterError, Options};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::time::Duration;

/// Whether the members of the group have a record.
#[derive(Clone, Debug)]
enum Support {
    /// Not all have introduced themselves. The messages for them wait.
    Unknown(Vec<harness_ownership::Message>),
    All,
    /// The members speak Pacemaker's protocol, which has none.
    BesidePacemaker,
}

#[derive(Clone, Debug)]
pub(crate) struct Ownership {
    record: Record,
    support: Support,
    /// The members that have been in the group since the record's last view.
    stayed: BTreeSet<NodeId>,
    /// The members that were in-sync replicas when that view began.
    reported_in_sync: BTreeSet<NodeId>,
    /// The other members that have asked to shut down.
    leaving: BTreeSet<NodeId>,
    /// Set from a transitional configuration until the new ring is synchronised.
    is_ring_changing: bool,
    pub(crate) absences: Absences,
    /// The record was off, and this node has not been an in-sync replica since.
    is_taking_over: bool,
    is_shutting_down: bool,
    /// A node of the type `ping` is never fenced, so it must not become an in-sync replica.
    is_ping: bool,
    /// Only a simulation sets this.
    is_disabled: bool,
    /// Operations that wait for the record's answer, by machine and call.
    waiting: BTreeMap<(Name, u32), controller::Operation>,
    limits: Option<Limits>,
    holdings: holdings::Holdings,
    duplicates: duplicates::Duplicates,
    refusals: Refusals,
    hidden_migrations: migrations::HiddenMigrations,
    unseen: unseen_remotes::UnseenRemotes,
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
            reported_in_sync: BTreeSet::new(),
            leaving: BTreeSet::new(),
            is_ring_changing: false,
            absences: Absences::default(),
            is_taking_over: false,
            is_shutting_down: false,
            is_ping: false,
            is_disabled: false,
            waiting: BTreeMap::new(),
            limits: None,
            holdings: holdings::Holdings::default(),
            refusals: Refusals::default(),
            hidden_migrations: migrations::HiddenMigrations::default(),
            duplicates: duplicates::Duplicates::default(),
            unseen: unseen_remotes::UnseenRemotes::default(),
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

    pub(crate) fn can_begin_view(&self, cx: &Context<'_>) -> bool {
        !self.is_ring_changing && !cx.group().is_empty()
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.refusals.poll_timeout().into_iter().chain(self.hidden_migrations.poll_timeout()).min()
    }

    /// The ring has a transitional configuration, without these nodes.
    pub(crate) fn suspend(&mut self, left: impl Iterator<Item = NodeId>) {
        self.is_ring_changing = true;
        self.record.suspend();
        self.note_departures(left);
    }

    pub(crate) fn note_departures(&mut self, left: impl Iterator<Item = NodeId>) {
        for id in left {
            self.stayed.remove(&id);
            self.leaving.remove(&id);
        }
    }

    pub(crate) fn note_shutdown(&mut self, member: NodeId) {
        self.leaving.insert(member);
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
        !matches!(self.support, Support::BesidePacemaker)
    }

    /// Whether the node `me`, or a remote one, has a claim as the target of a migration.
    pub(crate) fn is_target(&self, me: NodeId, remote: Option<&str>, resource: &str) -> bool {
        self.record.is_target(resource, &machine(me, remote))
    }

    /// Whether the record has been merged since the last change of the membership.
    pub(crate) fn is_settled(&self) -> bool {
        self.record.is_settled()
    }

    /// The members of a partition without quorum whose fencing another partition may not wait for: those that have
    /// joined since, and all that are not known to be in-sync replicas ([OW-5.1]).
    pub(crate) fn newcomers(&self, cx: &Context<'_>) -> Vec<NodeId> {
        let mut ids: BTreeSet<NodeId> = cx.controller.joined_without_quorum().collect();
        if self.is_shared() && !cx.may_act() {
            let is_in_sync = |id: &NodeId| self.reported_in_sync.contains(id) && self.record.lists(&member(*id));
            ids.extend(cx.group().iter().filter(|id| !is_in_sync(id)));
        }
        ids.into_iter().collect()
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
        let claims = self.claims_where(|machine, _| self.launcher_of(machine) == Some(launcher));
        claims.into_iter().map(|(_, resource)| resource).collect()
    }

    /// The machine and the resource of each claim that `selects` accepts.
    pub(crate) fn claims_where(&self, selects: impl Fn(&str, &str) -> bool) -> Vec<(Name, Name)> {
        let claims = self.record.claims(Role::Started, |_| true).into_iter();
        claims.filter(|(machine, resource)| selects(machine, resource)).collect()
    }

    /// Whether such a migration may be unfinished.
    pub(crate) fn may_arrive(&self, me: NodeId, remote: Option<&str>, resource: &str) -> bool {
        (self.is_shared() && !self.record.is_settled()) || self.record.has_source(resource, &machine(me, remote))
    }

    /// Fails unless a member is known to run nothing. Once it is removed, nobody would fence it.
    pub(crate) fn check_down(&self, cx: &Context<'_>, name: &str) -> Result<(), RequestError> {
        let Some(id) = cx.config.whole_cluster().into_iter().find(|&id| cx.name_of(id) == name) else {
            return Ok(());
        };
        if cx.members().contains(&id) {
            return Err(Obstacle::Running(name.to_owned()).into());
        }
        let options = Options::at(cx.calendar().as_secs().cast_signed());
        let m = Model::read(cx.cib(), &options).map_err(ClusterError::from)?;
        let state = m.node(name).map(|node| &m[node]);
        // After a restart of the cluster, the record knows nothing, and a member that has not been seen is unclean.
        let is_accounted_for = self.is_settled() && self.is_accounted_for(id);
        let awaits_fencing = state.is_some_and(|it| it.unclean()) || !is_accounted_for;
        if state.is_some_and(|it| it.online()) || (awaits_fencing && m.options.fencing_enabled) {
            return Err(Obstacle::NotFenced(name.to_owned()).into());
        }
        Ok(())
    }

    /// Whether the cluster has another member, a remote host or a guest.
    pub(crate) fn has_other_machines(&mut self, cx: &Context<'_>) -> bool {
        cx.config.whole_cluster().len() != 1 || !self.limits(cx).remotes.is_empty()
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
    use crate::watchdog::Watchdog;

    #[test]
    fn a_probe_runs_at_once_and_a_start_does_not_without_a_merged_record() {
        let node = Fixture::new(3, "primitive db ocf:heartbeat:Dummy").with_group(&[1, 2]);
        let (cx, watchdog, mut ownership) = (node.at(0), Watchdog::new(1, Default::default()), Ownership::new(1, 1));
        let mut runs = |call, task: &str| {
            let operation = Definition::of_connection(None).probe(None, "db");
            ownership.request_operation(&cx, controller::Operation { call, task: task.into(), ..operation });
            while ownership.advance(&cx, &watchdog, false) {}
            ownership.outbox.take().iter().any(|output| matches!(output, Output::Execute(_)))
        };
        assert!(runs(1, "monitor"));
        assert!(!runs(2, "start"));
    }
}
