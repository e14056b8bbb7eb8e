//! What the instances with claims hold, so that no other resource gets a disk or address that is in use ([OW-12]).

use super::limits::primitive;
use super::sharing::add_sharers;
use super::{Ownership, Support, machine, member_id, name_of_machine};
use crate::context::Context;
use crate::wire::ownership::{self as wire, Instance};
use harness_ownership::{Name, Role};
use policy_core::coordinator::controller::{NodeId, Operation};
use policy_core::scheduler::holdings::{Holding, Outdated, configured};
use policy_core::scheduler::model::{Model, ResourceFlags};
use std::cell::LazyCell;
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub(super) struct Holdings {
    /// On all machines. None is empty, and each counts only while its instance has a claim.
    pub(super) all: BTreeMap<Instance, Holding>,
    /// The same for the machines that this node runs operations on: by their inventories (`None`), and by the calls of
    /// unfinished operations.
    own: BTreeMap<Instance, BTreeMap<Option<u32>, Holding>>,
    pub(super) sharers: wire::Sharers,
    /// The changes that go with the next message.
    pub(super) unsent: wire::Holdings,
}

fn add(to: &mut Holding, other: &Holding) {
    to.is_shared = other.is_shared && (to.is_shared || to.identifiers.is_empty());
    to.identifiers.extend(other.identifiers.iter().cloned());
}

impl Holdings {
    fn own(&self, instance: &Instance) -> Holding {
        let mut sum = Holding::default();
        self.own.get(instance).into_iter().flat_map(BTreeMap::values).for_each(|it| add(&mut sum, it));
        sum
    }

    /// Returns whether that is a change.
    fn replace(&mut self, instance: Instance, holding: Holding) -> bool {
        if holding.identifiers.is_empty() {
            return self.all.remove(&instance).is_some();
        }
        self.all.insert(instance, holding.clone()) != Some(holding)
    }

    pub(super) fn disconnect(&mut self, remote: &str) {
        self.own.retain(|(machine, _), _| &**machine != remote);
    }
}

/// Whether an operation makes its resource use its parameters.
pub(super) fn takes_parameters(operation: &Operation) -> bool {
    crate::inventory::role_given_by(&operation.task).is_some() || operation.task.starts_with("reload")
}

impl Ownership {
    /// Says what the entry of an inventory holds. Call this before the claims that follow from it are sent.
    pub(crate) fn note_holding(&mut self, cx: &Context<'_>, remote: Option<&str>, resource: &str, holding: Holding) {
        let instance = (machine(cx.config.id, remote), resource.into());
        self.hold(instance.clone(), None, holding);
        self.note_sharers(cx, &instance);
    }

    /// The same for an entry, or for the operation with this call.
    pub(super) fn hold(&mut self, instance: Instance, call: Option<u32>, holding: Holding) {
        let parts = self.holdings.own.entry(instance.clone()).or_default();
        parts.insert(call, holding);
        parts.retain(|_, it| !it.identifiers.is_empty());
        if parts.is_empty() {
            self.holdings.own.remove(&instance);
        }
        self.publish_holding(instance);
    }

    /// An operation has been refused, or has ended and its inventory has the result.
    pub(crate) fn end_holding(&mut self, cx: &Context<'_>, remote: Option<&str>, resource: &str, call: u32) {
        let instance = (machine(cx.config.id, remote), resource.into());
        if self.holdings.own.get(&instance).is_some_and(|parts| parts.contains_key(&Some(call))) {
            self.hold(instance, Some(call), Holding::default());
        }
    }

    fn publish_holding(&mut self, instance: Instance) {
        let holding = self.holdings.own(&instance);
        if self.holdings.replace(instance.clone(), holding.clone()) {
            self.holdings.unsent.own.insert(instance, holding);
        }
    }

    /// A live migration may bring what an instance holds to its target, whatever becomes of the source.
    pub(super) fn hold_on_target(&mut self, target: Instance, holding: Holding) {
        if !holding.identifiers.is_empty() {
            add(self.holdings.all.entry(target.clone()).or_default(), &holding);
            self.holdings.unsent.relayed.insert(target, holding);
        }
    }

    /// The output of the record that sends the changes which no claim or release has taken along.
    pub(super) fn carry_holdings(&mut self) -> Option<harness_ownership::Output> {
        if !self.holdings.unsent.is_empty() && matches!(self.support, Support::All) {
            self.record.send_nothing();
        }
        self.record.poll_output()
    }

    pub(super) fn is_held(&self, (machine, resource): &Instance) -> bool {
        self.record.owners(resource).any(|owner| owner == machine)
    }

    /// A view begins, in which each member says again what it holds.
    pub(super) fn forget_holdings(&mut self, cx: &Context<'_>) {
        let mut all = std::mem::take(&mut self.holdings.all);
        let has_joined = |id: NodeId| cx.group().contains(&id) && !self.stayed.contains(&id);
        all.retain(|it, _| {
            self.holdings.own.contains_key(it) || (self.is_held(it) && !member_id(&it.0).is_some_and(has_joined))
        });
        self.holdings.all = all;
    }

    /// Sends all with the report of the record, so that no claim is granted in the view without them.
    pub(super) fn repeat_holdings(&mut self, cx: &Context<'_>) {
        let Holdings { all, own, sharers, unsent } = &mut self.holdings;
        unsent.sharers.clone_from(sharers);
        for (instance, holding) in all.iter().map(|(instance, holding)| (instance.clone(), holding.clone())) {
            if own.contains_key(&instance) {
                unsent.own.insert(instance, holding);
            } else if member_id(&instance.0).is_none_or(|id| !cx.group().contains(&id)) {
                unsent.relayed.insert(instance, holding);
            }
        }
    }

    pub(super) fn handle_holdings(
        &mut self,
        cx: &Context<'_>,
        from: NodeId,
        wire::Holdings { own, relayed, sharers }: wire::Holdings,
    ) {
        if from == cx.config.id {
            return;
        }
        add_sharers(&mut self.holdings.sharers, sharers);
        for (instance, holding) in own {
            self.holdings.replace(instance, holding);
        }
        for (instance, holding) in relayed.into_iter().filter(|it| !it.1.identifiers.is_empty()) {
            add(self.holdings.all.entry(instance.clone()).or_default(), &holding);
            // The sender may have missed a change.
            if self.holdings.own.contains_key(&instance) {
                self.publish_holding(instance);
            }
        }
    }

    /// The part of a holding that the resource of its instance is no longer configured with. The limits lack the
    /// status, on which rules can depend, so `model` has the last word.
    fn given_up(
        &self,
        cx: &Context<'_>,
        model: &mut LazyCell<Option<Model>, impl FnOnce() -> Option<Model>>,
        (machine, resource): &Instance,
        holding: &Holding,
    ) -> Option<Holding> {
        let node = || name_of_machine(cx, machine);
        let kept = self.limits.as_ref().and_then(|limits| limits.identifiers(resource, node));
        if kept.is_some_and(|kept| holding.identifiers.is_subset(kept)) {
            return None;
        }
        let mut rest = holding.clone();
        if let Some(m) = LazyCell::force_mut(model) {
            let names = [resource.to_string(), format!("{}:0", primitive(resource))];
            let mut found = names.iter().filter_map(|name| m.resource(&**name));
            if let Some(r) = found.find(|&r| m[r].is_primitive() && !m[r].is(ResourceFlags::REMOVED)) {
                rest.identifiers = &rest.identifiers - &configured(m, r, m.node(&node()));
            }
        }
        (!rest.identifiers.is_empty()).then_some(rest)
    }

    /// The instances whose stops a plan has to wait for.
    pub(crate) fn outdated_holdings(&self, cx: &Context<'_>) -> Vec<Outdated> {
        if self.holdings.all.is_empty() || !self.is_shared() {
            return Vec::new();
        }
        let mut model = LazyCell::new(|| cx.read_model());
        let mut outdated = Vec::new();
        for (instance, holding) in self.holdings.all.iter().filter(|it| self.is_held(it.0)) {
            for value in self.given_up(cx, &mut model, instance, holding).into_iter().flat_map(|it| it.identifiers) {
                let sharers = self.holdings.sharers.get(&value).filter(|all| all.contains(primitive(&instance.1)));
                outdated.push(Outdated {
                    node: name_of_machine(cx, &instance.0),
                    resource: instance.1.to_string(),
                    sharers: sharers.cloned().unwrap_or_default(),
                    holding: Holding { identifiers: [value].into(), is_shared: holding.is_shared },
                });
            }
        }
        outdated
    }

    /// The claims of other resources on what an operation would take. It also counts if the operation was ordered before
    /// a change.
    pub(super) fn claims_on_parameters(&mut self, cx: &Context<'_>, operation: &Operation) -> Vec<(Name, Name)> {
        // Promotions have a limit wherever the record is on, also those of a clone that may start everywhere.
        if !takes_parameters(operation)
            || operation.task == "migrate_from"
            || self.limit(cx, &operation.resource, Role::Promoted).is_none()
        {
            return Vec::new();
        }
        let own: Instance = (machine(cx.config.id, operation.remote.as_deref()), operation.resource.as_str().into());
        let taken = Holding::taken_by(&operation.agent, &operation.parameters);
        let mut model = LazyCell::new(|| cx.read_model());
        let is_in_the_way = |&(other, holding): &(&Instance, &Holding)| {
            if holding.identifiers.is_disjoint(&taken.identifiers) || primitive(&other.1) == primitive(&own.1) {
                return false;
            }
            let are_promoted = operation.task == "promote"
                && self.record.claims(Role::Promoted, |name| name == &*other.1).contains(other);
            let mut common = Holding { identifiers: &holding.identifiers & &taken.identifiers, ..holding.clone() };
            common.identifiers.retain(|it| !self.are_sharing(it, [&other.1, &own.1]));
            self.is_held(other)
                && common.conflict(&taken, other.0 != own.0 && !are_promoted).is_some()
                && [other, &own].into_iter().any(|it| self.given_up(cx, &mut model, it, &common).is_some())
        };
        self.holdings.all.iter().filter(is_in_the_way).map(|(instance, _)| instance.clone()).collect()
    }
}
