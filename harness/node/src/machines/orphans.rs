//! Entries that no plan would probe, above all those whose ids have left the configuration ([OW-9.3], [OW-9.4]).

use super::{ForController, Machine, Machines, Output};
use crate::context::Context;
use crate::inventory::{Definition, Observation};
use crate::ownership::Claims;
use harness_ownership::inventory::{Entry, State};
use harness_ownership::{Name, Role};
use policy_core::coordinator::controller::{self, Deletion, Operation};
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::model::{Kind, ResourceFlags, ResourceIx, base_name};

impl Machines {
    /// Starts the probes that are due. Returns whether there were any.
    pub(crate) fn review_entries(&mut self, cx: &Context<'_>, claims: &mut Claims<'_>) -> bool {
        // A stored configuration may be outdated.
        if !(self.needs_review && cx.has_coordinator()) {
            return false;
        }
        let remotes = self.remote.iter().map(|(name, machine)| (Some(name), machine));
        let open = remotes.chain([(None, &self.own)]).flat_map(|(remote, machine)| {
            let open =
                machine.inventory.entries().iter().filter(|it| !matches!(it.1.state, State::Known | State::Released));
            open.map(move |(name, entry)| (remote.cloned(), name.clone(), entry.clone()))
        });
        let open = open.collect::<Vec<_>>();
        let mut any = self.release_deleted(cx, claims);
        self.needs_review = false;
        self.migrations.is_incoming = false;
        for (remote, name, entry) in open {
            let remote = remote.as_deref();
            if entry.state == State::Incoming {
                if claims.may_arrive(cx.config.id, remote, &name) {
                    self.migrations.is_incoming = true;
                    continue;
                }
                self.set_entry_state(remote, &name, State::Unprobed);
            }
            // The primitive of a surplus replica keeps its id, but its connection does not.
            if !claims.is_configured(cx, &name) || remote.is_some_and(|it| !claims.is_configured(cx, it)) {
                self.tell_controller(ForController::ProbeOrphan(entry.definition.probe(remote, &name)));
                any = true;
            } else if entry.state == State::Incoming {
                self.probe_again(remote, entry.definition.primitive(&name));
                any = true;
            }
        }
        any
    }

    /// Ends the claims on deleted resources that the inventory of a remote node lacks, as after its reboot. No probe
    /// would end them. Returns whether there were any.
    fn release_deleted(&mut self, cx: &Context<'_>, claims: &mut Claims<'_>) -> bool {
        let lacks = |remote: &str, name: &str| {
            self.remote.get(remote).is_some_and(|it| it.has_reported && !it.inventory.entries().contains_key(name))
        };
        let mut stale = if self.remote.is_empty() { Vec::new() } else { claims.claims_where(lacks) };
        stale.retain(|(remote, name)| {
            !claims.is_configured(cx, name) && !claims.is_target(cx.config.id, Some(remote), name)
        });
        for (remote, name) in &stale {
            self.outbox.push(Output::Release { remote: Some(remote.to_string()), name: name.to_string() });
        }
        !stale.is_empty()
    }

    fn probe_again(&mut self, remote: Option<&str>, resource: Primitive) {
        self.tell_controller(ForController::ProbeAgain(remote.map(str::to_owned), resource));
    }

    /// Whether an inherited resource waits for a probe that no coordinator knows of yet. A shutdown would not stop it.
    pub(crate) fn awaits_probes(&self, cx: &Context<'_>, claims: &mut Claims<'_>) -> bool {
        // A controller that is starting would stop nothing, and a coordinator does not know of unprobed orphans.
        self.inherited().any(|name| cx.state() == controller::State::Starting || !claims.is_configured(cx, name))
    }

    fn entry_state(&mut self, remote: Option<&str>, name: &str) -> Option<State> {
        Some(self.get(remote)?.inventory.entries().get(name)?.state)
    }

    fn set_entry_state(&mut self, remote: Option<&str>, name: &str, state: State) {
        self.get(remote).into_iter().for_each(|machine| machine.inventory.set_state(name, state));
    }

    /// The controller has deleted a history.
    pub(crate) fn note_deleted_history(
        &mut self,
        cx: &Context<'_>,
        claims: &mut Claims<'_>,
        remote: Option<&str>,
        name: &str,
    ) {
        match self.entry_state(remote, name) {
            Some(State::Released) => {
                self.get(remote).into_iter().for_each(|machine| machine.inventory.remove(name));
                self.send_entry(remote, name);
                self.outbox.push(Output::Release { remote: remote.map(str::to_owned), name: name.to_owned() });
            }
            Some(State::Known) => {
                self.set_entry_state(remote, name, State::Unprobed);
                self.needs_review = true;
            }
            _ => {}
        }
        let entry = self.own.inventory.entries().get(name).filter(|_| remote.is_none());
        if let Some(resource) = entry.map(|it| it.definition.primitive(name)).filter(|_| claims.is_configured(cx, name))
        {
            self.tell_controller(ForController::KeepEmptyHistory(resource));
        }
    }

    /// This node is asked to delete a history. By refreshing a deleted resource, an administrator lets it go.
    pub(crate) fn note_refresh(&mut self, cx: &Context<'_>, claims: &mut Claims<'_>, deletion: &Deletion) {
        let node = deletion.place.as_ref().map_or(&cx.config.name, |place| &place.name).clone();
        let remote = (node != cx.config.name).then_some(&*node);
        let is_refresh = deletion.key.is_none() && !deletion.cib_only;
        let Some(machine) = self.get(remote).filter(|_| is_refresh) else { return };
        let all = || machine.inventory.entries().keys().cloned().collect();
        for name in deletion.resource.as_deref().map_or_else(all, |name| vec![Name::from(name)]) {
            if self.entry_state(remote, &name) != Some(State::Known) || !is_abandoned(cx, claims, &name) {
                continue;
            }
            // The claims in a guest would end with that on its VM or container ([OW-3.4]).
            if let Some(inner) = claims.claims_inside(&name).into_iter().find(|it| claims.is_configured(cx, it)) {
                self.outbox.call_attention(format!(
                    "{name} is no longer configured, but {inner} may run in its guest, so both will be stopped. To \
                    leave them running, delete {inner} too, and refresh again"
                ));
            } else {
                self.set_entry_state(remote, &name, State::Released);
                self.outbox
                    .warn(format!("{name} is no longer configured, and was refreshed: it is left running on {node}"));
            }
        }
    }

    /// The stop of a deleted or changed resource may have ended a service that was also found under another id.
    pub(super) fn note_stopped(
        &mut self,
        cx: &Context<'_>,
        claims: &mut Claims<'_>,
        remote: Option<&str>,
        seen: &Observation<'_>,
    ) {
        let Some(machine) = self.get(remote) else { return };
        machine.found.remove(seen.resource);
        if seen.is_probe() || machine.found.is_empty() {
            return;
        }
        let is_deleted = !claims.is_configured(cx, seen.resource);
        let may_be_it = |(name, other): (&Name, &Definition)| {
            let is_another = base_name(name) != base_name(seen.resource);
            (is_deleted && other.agent.same(&seen.definition.agent))
                || (is_another && seen.definition.compare_identifiers(cx.controller, other).contains(&true))
        };
        let Some(Machine { found, inventory, .. }) = self.get(remote) else { return };
        let all = found.iter().filter_map(|name| inventory.entries().get_key_value(name.as_str()));
        let alike = all.filter(|(name, it)| it.state == State::Known && may_be_it((name, &it.definition)));
        for resource in alike.map(|(name, it)| it.definition.primitive(name)).collect::<Vec<_>>() {
            if claims.is_configured(cx, &resource.id) {
                self.probe_again(remote, resource);
            }
        }
    }

    /// The deleted resources that have run with the agent and the parameters of a probe.
    pub(super) fn former_ids(
        &mut self,
        cx: &Context<'_>,
        claims: &mut Claims<'_>,
        remote: Option<&str>,
        probe: &Observation<'_>,
    ) -> Vec<Name> {
        let is_same = |it: &Entry<Definition>| {
            it.has_run && it.state != State::Released && it.definition.is_same_service(&probe.definition)
        };
        let entries = self.get(remote).into_iter().flat_map(|machine| machine.inventory.entries());
        let mut names: Vec<Name> = entries.filter(|(_, entry)| is_same(entry)).map(|(name, _)| name.clone()).collect();
        names.retain(|name| !claims.is_configured(cx, name) && claims.is_configured(cx, probe.resource));
        names
    }

    /// A probe has found a renamed service, which must not be stopped under its old id.
    pub(super) fn transfer_entry(&mut self, remote: Option<&str>, old: &str, new: &str) {
        self.set_entry_state(remote, old, State::Released);
        self.outbox.warn(format!("the service of the deleted resource {old} now belongs to {new}"));
        self.tell_controller(ForController::ForgetResource(remote.map(str::to_owned), old.to_owned()));
    }

    /// The claim of a machine on the id `claimed` is in the way of an operation on `refused`.
    pub(crate) fn probe_disputed(
        &mut self,
        cx: &Context<'_>,
        claims: &mut Claims<'_>,
        remote: Option<&str>,
        claimed: &str,
        refused: &Primitive,
    ) {
        if base_name(claimed) != base_name(&refused.id) {
            // The status may lack a configured resource that holds the disk or address of the refused one.
            let entry = self.get(remote).and_then(|machine| machine.inventory.entries().get(claimed));
            let holder = entry.map(|it| it.definition.primitive(claimed)).filter(|_| claims.is_configured(cx, claimed));
            self.probe_again(remote, holder.unwrap_or_else(|| refused.clone()));
        } else if self.entry_state(remote, claimed).is_some() || claims.is_configured(cx, claimed) {
            self.probe_again(remote, Primitive { id: claimed.to_owned(), ..refused.clone() });
        } else if let Some(machine) = self.get(remote) {
            machine.disputed.insert(claimed.to_owned());
            self.probe_again(remote, refused.clone());
        }
    }

    /// An instance that has no entry is probed with the parameters of another one.
    pub(super) fn define_disputed(&mut self, probe: &Operation) {
        let Some(machine) = self.get(probe.remote.as_deref()) else { return };
        let is_instance = |name: &String| base_name(name) == base_name(&probe.resource);
        let (instances, others) = std::mem::take(&mut machine.disputed).into_iter().partition(is_instance);
        machine.disputed = others;
        for name in &instances {
            let definition = Definition::of(probe);
            machine
                .inventory
                .insert(name, Entry { definition, role: Role::Started, state: State::Unprobed, has_run: false });
        }
        self.needs_review |= !instances.is_empty();
    }
}

/// Whether a resource is deleted, and the cluster may not stop it or has failed to.
fn is_abandoned(cx: &Context<'_>, claims: &mut Claims<'_>, name: &str) -> bool {
    if claims.is_configured(cx, name) {
        return false;
    }
    let Some(m) = cx.read_model() else { return false };
    // With `clone-max=0`, the only instance counts as removed.
    let configured = || m.resources.iter().filter(|it| !it.is(ResourceFlags::REMOVED) || it.parent.is_some());
    let is_replica_of = |bundle| name.strip_prefix(bundle).is_some_and(|rest| rest.starts_with('-'));
    let is_surplus = configured().any(|it| match it.kind() {
        Kind::Bundle => is_replica_of(m.text(it.id)),
        _ => base_name(m.text(it.id)) == base_name(name),
    });
    let stays = |r: ResourceIx| !m[r].is(ResourceFlags::MANAGED) || m[r].is(ResourceFlags::BLOCKED);
    !is_surplus && (m.options.maintenance_mode || m.resource(name).is_some_and(stays))
}

/// The probes of the open connections that were deleted and refreshed. Without a history, no plan would stop the
/// resources on their hosts, or close them.
pub(crate) fn connection_probes(cx: &Context<'_>, claims: &mut Claims<'_>) -> Vec<Operation> {
    let probe = |name| {
        let is_due = cx.has_coordinator() && !claims.is_configured(cx, name);
        is_due.then(|| Definition::of_connection(claims.launcher_of(name)).probe(None, name))
    };
    cx.controller.unprobed_connections().filter_map(probe).collect()
}
