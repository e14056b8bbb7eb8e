//! Entries that no plan would probe, above all those whose ids have left the configuration ([OW-9.3], [OW-9.4]).

use super::Machine;
use crate::Services;
use crate::inventory::{Definition, Observation};
use harness_ownership::inventory::{Entry, State};
use harness_ownership::{Name, Role};
use policy_core::coordinator::controller::{Deletion, Operation};
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::model::{Kind, ResourceFlags, ResourceIx, base_name};
use std::time::Duration;

impl Services {
    /// Starts the probes that are due. Returns whether there were any.
    pub(crate) fn review_entries(&mut self, now: Duration) -> bool {
        // A stored configuration may be outdated.
        if !(self.machines.needs_review && self.last_context().has_coordinator()) {
            return false;
        }
        let remotes = self.machines.remote.iter().map(|(name, machine)| (Some(name), machine));
        let open = remotes.chain([(None, &self.machines.own)]).flat_map(|(remote, machine)| {
            let open =
                machine.inventory.entries().iter().filter(|it| !matches!(it.1.state, State::Known | State::Released));
            open.map(move |(name, entry)| (remote.cloned(), name.clone(), entry.clone()))
        });
        let (open, mut any) = (open.collect::<Vec<_>>(), false);
        self.machines.needs_review = false;
        self.machines.migrations.is_incoming = false;
        for (remote, name, entry) in open {
            let remote = remote.as_deref();
            if entry.state == State::Incoming {
                if self.ownership.may_arrive(self.config.id, remote, &name) {
                    self.machines.migrations.is_incoming = true;
                    continue;
                }
                self.set_entry_state(remote, &name, State::Unprobed);
            }
            if !self.ownership.claims().is_configured(&context!(self, now), &name) {
                self.controller.probe_orphan(now, entry.definition.probe(remote, &name));
                any = true;
            } else if entry.state == State::Incoming {
                self.controller.probe_again(now, remote, &entry.definition.primitive(&name));
                any = true;
            }
        }
        any
    }

    /// Probes the open connections that were deleted and refreshed. Without a history, no plan would stop the resources
    /// on their hosts, or close them. Returns whether there were any.
    pub(crate) fn review_connections(&mut self, now: Duration) -> bool {
        let mut names: Vec<String> = self.controller.unprobed_connections().map(str::to_owned).collect();
        names.retain(|name| {
            self.last_context().has_coordinator() && !self.ownership.claims().is_configured(&context!(self, now), name)
        });
        for name in &names {
            let probe = Definition::of_connection(self.ownership.launcher_of(name)).probe(None, name);
            self.controller.probe_orphan(now, probe);
        }
        self.controller.unprobed_connections().filter(|it| names.iter().any(|name| name == it)).count() < names.len()
    }

    fn entry_state(&mut self, remote: Option<&str>, name: &str) -> Option<State> {
        Some(self.machines.get(remote)?.inventory.entries().get(name)?.state)
    }

    fn set_entry_state(&mut self, remote: Option<&str>, name: &str, state: State) {
        self.machines.get(remote).into_iter().for_each(|machine| machine.inventory.set_state(name, state));
    }

    /// The controller has deleted a history.
    pub(crate) fn note_deleted_history(&mut self, now: Duration, remote: Option<&str>, name: &str) {
        match self.entry_state(remote, name) {
            Some(State::Released) => {
                self.machines.get(remote).into_iter().for_each(|machine| machine.inventory.remove(name));
                self.send_entry(remote, name);
                self.ownership.release_claims(&context!(self, self.last_pass), remote, name);
            }
            Some(State::Known) => {
                self.set_entry_state(remote, name, State::Unprobed);
                self.machines.needs_review = true;
            }
            _ => {}
        }
        let entry = self.machines.own.inventory.entries().get(name).filter(|_| remote.is_none());
        if let Some(resource) = entry
            .map(|it| it.definition.primitive(name))
            .filter(|_| self.ownership.claims().is_configured(&context!(self, now), name))
        {
            self.controller.keep_empty_history(now, &resource);
        }
    }

    /// This node is asked to delete a history. By refreshing a deleted resource, an administrator lets it go.
    pub(crate) fn note_refresh(&mut self, now: Duration, deletion: &Deletion) {
        let node = deletion.place.as_ref().map_or(&self.config.name, |place| &place.name).clone();
        let remote = (node != self.config.name).then_some(&*node);
        let is_refresh = deletion.key.is_none() && !deletion.cib_only;
        let Some(machine) = self.machines.get(remote).filter(|_| is_refresh) else { return };
        let all = || machine.inventory.entries().keys().cloned().collect();
        for name in deletion.resource.as_deref().map_or_else(all, |name| vec![Name::from(name)]) {
            if self.entry_state(remote, &name) != Some(State::Known) || !self.is_abandoned(now, &name) {
                continue;
            }
            // The claims in a guest would end with that on its VM or container ([OW-3.4]).
            if let Some(inner) = self
                .ownership
                .claims_inside(&name)
                .into_iter()
                .find(|it| self.ownership.claims().is_configured(&context!(self, now), it))
            {
                self.call_attention(format!(
                    "{name} is no longer configured, but {inner} may run in its guest, so both will be stopped. To \
                    leave them running, delete {inner} too, and refresh again"
                ));
            } else {
                self.set_entry_state(remote, &name, State::Released);
                self.warn(format!("{name} is no longer configured, and was refreshed: it is left running on {node}"));
            }
        }
    }

    /// Whether a resource is deleted, and the cluster may not stop it or has failed to.
    fn is_abandoned(&mut self, now: Duration, name: &str) -> bool {
        if self.ownership.claims().is_configured(&context!(self, now), name) {
            return false;
        }
        let Some(m) = self.context(now).read_model() else { return false };
        let configured = || m.resources.iter().filter(|it| !it.is(ResourceFlags::REMOVED));
        let is_replica_of = |bundle| name.strip_prefix(bundle).is_some_and(|rest| rest.starts_with('-'));
        let is_surplus = configured().any(|it| match it.kind() {
            Kind::Bundle => is_replica_of(m.text(it.id)),
            _ => base_name(m.text(it.id)) == base_name(name),
        });
        let stays = |r: ResourceIx| !m[r].is(ResourceFlags::MANAGED) || m[r].is(ResourceFlags::BLOCKED);
        !is_surplus && (m.options.maintenance_mode || m.resource(name).is_some_and(stays))
    }

    /// The stop of a deleted resource may have ended a service that was also found under another id.
    pub(super) fn note_stopped(&mut self, now: Duration, remote: Option<&str>, seen: &Observation<'_>) {
        let Some(machine) = self.machines.get(remote) else { return };
        machine.found.remove(seen.resource);
        if seen.is_probe()
            || machine.found.is_empty()
            || self.ownership.claims().is_configured(&context!(self, now), seen.resource)
        {
            return;
        }
        let Some(Machine { found, inventory, .. }) = self.machines.get(remote) else { return };
        let all = found.iter().filter_map(|name| inventory.entries().get_key_value(name.as_str()));
        let alike = all.filter(|(_, it)| it.state == State::Known && it.definition.agent.same(&seen.definition.agent));
        for resource in alike.map(|(name, it)| it.definition.primitive(name)).collect::<Vec<_>>() {
            if self.ownership.claims().is_configured(&context!(self, now), &resource.id) {
                self.controller.probe_again(now, remote, &resource);
            }
        }
    }

    /// The deleted resources that have run with the agent and the parameters of a probe.
    pub(super) fn former_ids(&mut self, now: Duration, remote: Option<&str>, probe: &Observation<'_>) -> Vec<Name> {
        let is_same = |it: &Entry<Definition>| {
            it.has_run && it.state != State::Released && it.definition.is_same_service(&probe.definition)
        };
        let entries = self.machines.get(remote).into_iter().flat_map(|machine| machine.inventory.entries());
        let mut names: Vec<Name> = entries.filter(|(_, entry)| is_same(entry)).map(|(name, _)| name.clone()).collect();
        names.retain(|name| {
            !self.ownership.claims().is_configured(&context!(self, now), name)
                && self.ownership.claims().is_configured(&context!(self, now), probe.resource)
        });
        names
    }

    /// A probe has found a renamed service, which must not be stopped under its old id.
    pub(super) fn transfer_entry(&mut self, now: Duration, remote: Option<&str>, old: &str, new: &str) {
        self.set_entry_state(remote, old, State::Released);
        self.warn(format!("the service of the deleted resource {old} now belongs to {new}"));
        self.controller.forget_resource(now, remote, old);
    }

    /// The claim of a machine on the id `claimed` is in the way of an operation on `refused`.
    pub(crate) fn probe_disputed(&mut self, now: Duration, remote: Option<&str>, claimed: &str, refused: &Primitive) {
        if base_name(claimed) != base_name(&refused.id) {
            self.controller.probe_again(now, remote, refused);
        } else if self.entry_state(remote, claimed).is_some()
            || self.ownership.claims().is_configured(&context!(self, now), claimed)
        {
            self.controller.probe_again(now, remote, &Primitive { id: claimed.to_owned(), ..refused.clone() });
        } else if let Some(machine) = self.machines.get(remote) {
            machine.disputed.insert(claimed.to_owned());
            self.controller.probe_again(now, remote, refused);
        }
    }

    /// An instance that has no entry is probed with the parameters of another one.
    pub(super) fn define_disputed(&mut self, probe: &Operation) {
        let Some(machine) = self.machines.get(probe.remote.as_deref()) else { return };
        let is_instance = |name: &String| base_name(name) == base_name(&probe.resource);
        let (instances, others) = std::mem::take(&mut machine.disputed).into_iter().partition(is_instance);
        machine.disputed = others;
        for name in &instances {
            let definition = Definition::of(probe);
            machine
                .inventory
                .insert(name, Entry { definition, role: Role::Started, state: State::Unprobed, has_run: false });
        }
        self.machines.needs_review |= !instances.is_empty();
    }
}
