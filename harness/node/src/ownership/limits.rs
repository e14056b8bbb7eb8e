//! Reads what the record enforces from the configuration. The status is never used ([OW-2.2], [OW-6]).

use super::{Ownership, member};
use crate::cib::configuration_of;
use crate::context::Context;
use cib_core::xml::Document;
use harness_ownership::{Limit, Name, Role};
use policy_core::Options;
use policy_core::scheduler::holdings::{self, Identifier};
use policy_core::scheduler::model::{Model, NodeKind, QuorumPolicy, Resource, ResourceFlags};
use std::collections::{BTreeMap, BTreeSet};

/// The limits of a primitive's roles; `None` if any number is allowed.
#[derive(Clone, Copy, Debug)]
struct Roles {
    started: Option<Limit>,
    promoted: Option<Limit>,
}

const ONCE: Roles = Roles { started: Some(Limit::ONE), promoted: Some(Limit::ONE) };

#[derive(Clone, Debug, Default)]
pub(super) struct Limits {
    /// By the id of the primitive.
    primitives: BTreeMap<String, Roles>,
    /// The names under which nodes know the resources; `None` if the configuration cannot be read.
    names: Option<BTreeSet<String>>,
    /// What each primitive is configured to hold: on all nodes (`None`), or on each by its name.
    identifiers: BTreeMap<String, BTreeMap<Option<String>, BTreeSet<Identifier>>>,
    /// The enabled primitives that are configured with each of those values.
    pub(super) users: BTreeMap<Identifier, BTreeSet<String>>,
    pub(super) has_fencing: bool,
    is_enforced: bool,
    /// Whether a partition without quorum keeps resources running, and restarts them.
    manages_without_quorum: bool,
    /// `startup-fencing`.
    pub(super) fences_unseen: bool,
    pub(super) has_unfencing: bool,
    /// The members that are in maintenance.
    pub(super) in_maintenance: BTreeSet<Name>,
    /// The remote nodes, each with its launcher if it is a guest.
    pub(super) remotes: BTreeMap<Name, Option<Name>>,
    /// Those that are replicas of bundles.
    pub(super) replicas: BTreeSet<Name>,
    /// When a rule may change them, in seconds since 1970.
    expires: Option<i64>,
}

pub(super) fn primitive(resource: &str) -> &str {
    resource.split_once(':').map_or(resource, |(name, _)| name)
}

impl Roles {
    fn of(model: &Model, resource: &Resource) -> Roles {
        if !resource.is(ResourceFlags::NEEDS_FENCING) {
            return Roles { started: None, promoted: None };
        }
        let mut ancestors = std::iter::successors(resource.parent, |&parent| model[parent].parent);
        let Some((parent, clone)) = ancestors.find_map(|it| Some((it, model[it].clone_state()?))) else { return ONCE };
        // That also holds against a machine that has been deleted from the configuration.
        let is_single = clone.clone_max == 1 && model.meta(parent, "clone-max").is_some();
        let is_unique = resource.is(ResourceFlags::UNIQUE);
        let limit = |total: i32, per_node: i32| {
            let [instances, instances_per_machine] = [total, per_node].map(|it| usize::try_from(it).unwrap_or(0));
            Limit { machines: if is_unique { 1 } else { instances }, instances, instances_per_machine }
        };
        let started = limit(clone.clone_max, clone.clone_node_max);
        Roles {
            started: Some(started).filter(|it| is_unique || is_single || it.machines < model.nodes.len()),
            promoted: Some(limit(clone.promoted_max, clone.promoted_node_max)),
        }
    }
}

impl Limits {
    pub(super) fn read(cib: &Document, options: &Options) -> Limits {
        let mut cib = configuration_of(cib);
        cib.append(cib.root(), "status");
        let model = policy_core::prepare(cib).ok().and_then(|cib| Model::read(&cib, options).ok());
        let unreadable = || Limits { has_fencing: true, is_enforced: true, fences_unseen: true, ..Limits::default() };
        model.map_or_else(unreadable, |mut model| Limits::of(&model).with_identifiers(&mut model))
    }

    fn with_identifiers(mut self, m: &mut Model) -> Limits {
        let mut disabled = BTreeSet::new();
        for r in m.top.iter().flat_map(|&top| m.family(top)).filter(|&r| m[r].is_primitive()).collect::<Vec<_>>() {
            let name = if m[r].is(ResourceFlags::UNIQUE) { m.id(r) } else { primitive(m.id(r)) }.to_owned();
            disabled
                .extend((m[r].target_role == Some(policy_core::scheduler::model::Role::Stopped)).then(|| name.clone()));
            self.identifiers.entry(name).or_insert_with(|| {
                let nodes =
                    if holdings::depends_on_node(m, r) { m.nodes_in_order().map(Some).collect() } else { vec![None] };
                let on =
                    |node: Option<_>| (node.map(|it| m.node_name(it).to_owned()), holdings::configured(m, r, node));
                nodes.into_iter().map(on).collect()
            });
        }
        for (name, by_node) in self.identifiers.iter().filter(|it| !disabled.contains(it.0)) {
            for value in by_node.values().flatten() {
                self.users.entry(value.clone()).or_default().insert(primitive(name).to_owned());
            }
        }
        self
    }

    /// What a resource is configured to hold on a node.
    pub(super) fn identifiers(&self, resource: &str, node: impl FnOnce() -> String) -> Option<&BTreeSet<Identifier>> {
        let by_node = self.identifiers.get(resource)?;
        by_node.get(&None).or_else(|| by_node.get(&Some(node())))
    }

    pub(super) fn has_resources(&self) -> bool {
        self.names.as_ref().is_none_or(|names| !names.is_empty())
    }

    pub(super) fn relies_on_startup_fencing(&self) -> bool {
        self.is_enforced && self.fences_unseen
    }

    fn of(model: &Model) -> Limits {
        let options = &model.options;
        let primitives = model.resources.iter().filter(|resource| resource.is_primitive());
        let (mut remotes, mut in_maintenance) = (BTreeMap::new(), BTreeSet::new());
        for node in &model.nodes {
            let is_set = |name: &str, is: fn(&str) -> bool| {
                node.attributes.iter().any(|(key, value)| model.text(key) == name && is(model.text(value)))
            };
            if let Some(connection) = node.connection {
                remotes.insert(model.text(node.name).into(), model[connection].launcher.map(|it| model.id(it).into()));
            } else if is_set("maintenance", |it| cib_core::rules::is_true(Some(it))) {
                in_maintenance.extend(model.text(node.id).parse().ok().map(member));
            }
        }
        let name =
            |it: &Resource| if it.is(ResourceFlags::UNIQUE) { model.text(it.id) } else { primitive(model.text(it.id)) };
        Limits {
            names: Some(
                primitives.clone().filter(|it| !it.is(ResourceFlags::REMOVED)).map(|it| name(it).to_owned()).collect(),
            ),
            primitives: primitives.map(|it| (primitive(model.text(it.id)).to_owned(), Roles::of(model, it))).collect(),
            identifiers: BTreeMap::new(),
            users: BTreeMap::new(),
            has_fencing: options.fencing_enabled,
            is_enforced: options.fencing_enabled && options.enable_startup_probes,
            manages_without_quorum: matches!(options.no_quorum_policy, QuorumPolicy::Freeze | QuorumPolicy::Demote),
            fences_unseen: options.startup_fencing,
            has_unfencing: model.unfencing,
            in_maintenance,
            remotes,
            replicas: model
                .nodes
                .iter()
                .filter(|it| it.kind == NodeKind::Bundle)
                .map(|it| model.text(it.name).into())
                .collect(),
            expires: model.next_expiry(),
        }
    }

    /// Whether the primitive of a resource or instance is configured.
    pub(super) fn has_primitive(&self, resource: &str) -> bool {
        self.primitives.contains_key(primitive(resource))
    }

    /// The limit of a role of a resource; `None` if the configuration leaves that to the coordinator.
    pub(super) fn of_role(&self, resource: &str, role: Role, has_quorum: bool) -> Option<Limit> {
        if !self.is_enforced || (self.manages_without_quorum && !has_quorum) {
            return None;
        }
        let limit = self.primitives.get(primitive(resource)).unwrap_or(&ONCE);
        if role == Role::Promoted { limit.promoted } else { limit.started }
    }
}

impl Ownership {
    /// Whether the scheduler can probe a resource under this name.
    pub(super) fn is_configured(&mut self, cx: &Context<'_>, resource: &str) -> bool {
        self.limits(cx).names.as_ref().is_none_or(|names| names.contains(resource))
    }

    /// The limits of the current configuration. The coordinator starts nothing by one that cannot be read.
    pub(super) fn limits(&mut self, cx: &Context<'_>) -> &Limits {
        let options = cx.scheduling();
        self.limits.take_if(|limits| limits.expires.is_some_and(|at| at <= options.clock));
        self.limits.get_or_insert_with(|| Limits::read(cx.cib(), &options))
    }
}
