//! The target of a live migration gets its entry before `migrate_to` runs on the source ([OW-9.1]).

use super::{Machines, Output};
use crate::context::Context;
use crate::inventory::Definition;
use crate::ownership::Ownership;
use crate::wire::migration::{Content, Message};
use harness_ownership::Refusal;
use harness_ownership::inventory::Entry;
use policy_core::coordinator::controller::{NodeId, Operation};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub(super) struct Migrations {
    announced: u64,
    /// By number: the member that has to answer, the `migrate_to`, and the later operations of its resource.
    waiting: BTreeMap<u64, (NodeId, Operation, Vec<Operation>)>,
    /// Whether an entry waits for the end of a migration.
    pub(super) is_incoming: bool,
}

impl Migrations {
    pub(super) fn disconnect(&mut self, remote: &str) {
        self.waiting.retain(|_, (_, operation, _)| operation.remote.as_deref() != Some(remote));
    }
}

impl Machines {
    /// Returns the operation, unless it has to wait for the target of a migration.
    pub(super) fn announce_migration(
        &mut self,
        cx: &Context<'_>,
        claims: &Ownership,
        operation: Operation,
    ) -> Option<Operation> {
        let is_same = |it: &Operation| it.resource == operation.resource && it.remote == operation.remote;
        if let Some((.., later)) = self.migrations.waiting.values_mut().find(|it| is_same(&it.1)) {
            later.push(operation);
            return None;
        }
        let Some((to, remote)) = receiver_of_announcement(cx, claims, &operation) else { return Some(operation) };
        self.migrations.announced += 1;
        let id = (cx.config.life, self.migrations.announced);
        let (resource, definition) = (operation.resource.clone(), Definition::of(&operation));
        self.send_migration(Content::Announcement { to, id, remote, resource, definition });
        let before = self.migrations.waiting.insert(id.1, (to, operation, Vec::new()));
        debug_assert!(before.is_none(), "each announcement has its own number");
        None
    }

    /// The announced entry has the source's parameters, and rules can give the target others. It gets those, unless
    /// the configuration has changed since.
    pub(super) fn adopt_parameters_of_target(&mut self, cx: &Context<'_>, migrate_from: &Operation) -> Option<()> {
        let (remote, name) = (migrate_from.remote.as_deref(), &*migrate_from.resource);
        let definition = Definition::of(migrate_from);
        let entry = self.get(remote)?.inventory.entries().get(name);
        let entry = entry.filter(|it| !it.definition.is_same_service(&definition))?.clone();
        let mut m = cx.read_model()?;
        let resource = m.resource(name).or_else(|| m.resource(&*format!("{name}:0")))?;
        let source = m.node(migrate_from.meta("migrate_source")?);
        let configured = policy_core::scheduler::config::parameters(&mut m, resource, source);
        if configured.iter().all(|(name, value)| entry.definition.has_parameter(m.text(name), m.text(value))) {
            self.get(remote)?.inventory.insert(name, Entry { definition, ..entry });
            self.send_entry(remote, name);
        }
        Some(())
    }

    fn send_migration(&mut self, content: Content) {
        self.outbox.push(Output::Send(Message(content)));
    }

    pub(crate) fn handle_message(
        &mut self,
        cx: &Context<'_>,
        claims: &Ownership,
        may_activate: bool,
        from: NodeId,
        message: Message,
    ) {
        match message.0 {
            Content::Announcement { to, id, remote, resource, definition } if to == cx.config.id => {
                let remote = remote.as_deref();
                let accepts = remote.is_some() || may_activate;
                let machine = self.get(remote).filter(|_| accepts);
                let is_recorded = machine.map(|it| it.inventory.expect(&resource, definition)).is_some();
                if is_recorded && remote.is_none() {
                    self.outbox.push(Output::ExpectMigration(resource.clone()));
                }
                self.needs_review = true;
                self.send_entry(remote, &resource);
                self.send_migration(Content::Answer { to: from, id, is_recorded });
            }
            Content::Answer { to, id, is_recorded } if (to, id.0) == (cx.config.id, cx.config.life) => {
                self.end_announcement(cx, claims, id.1, is_recorded);
            }
            _ => {}
        }
    }

    /// These members have left, and will not answer.
    pub(crate) fn cancel_announcements(&mut self, cx: &Context<'_>, claims: &Ownership, left: &[NodeId]) {
        let unanswered = self.migrations.waiting.iter().filter(|(_, it)| left.contains(&it.0));
        for number in unanswered.map(|(&number, _)| number).collect::<Vec<_>>() {
            self.end_announcement(cx, claims, number, false);
        }
    }

    fn end_announcement(&mut self, cx: &Context<'_>, claims: &Ownership, number: u64, is_recorded: bool) {
        let Some((_, operation, later)) = self.migrations.waiting.remove(&number) else { return };
        if is_recorded {
            self.outbox.push(Output::Run(operation));
        } else {
            let target = operation.meta("migrate_target").unwrap_or_default().into();
            self.outbox.push(Output::Cancel(operation, Refusal::TargetAbsent(target)));
        }
        later.into_iter().for_each(|operation| self.execute(cx, claims, operation));
    }
}

fn receiver_of_announcement(
    cx: &Context<'_>,
    claims: &Ownership,
    operation: &Operation,
) -> Option<(NodeId, Option<String>)> {
    let target = (operation.task == "migrate_to").then(|| operation.meta("migrate_target"))??;
    let remote = cx.controller.remotes().find(|it| it.name == target);
    let member = remote.map_or_else(|| cx.membership.id_of(&cx.canonical_name(target)), |it| it.host)?;
    let understands = cx.group().contains(&member) && cx.speaks_own_protocol(member);
    (understands && claims.is_shared()).then(|| (member, remote.map(|it| it.name.clone())))
}
