//! Invariant 3: no resource has more instances, or more promoted ones, than the current configuration allows.
//!
//! The limits are read from a coordinator's CIB whenever it orders an action that activates a resource. Only an
//! instance that starts or is promoted can break them: when an operator lowers a limit, the cluster needs time to
//! stop the surplus. Members, remote hosts and guests count alike. A live migration is no exception, because the
//! source has given the resource up before the target has it.
//!
//! Where its agent and parameters identify a service, it also counts under the ids that have left the configuration.

use super::handovers::Handovers;
use agents::model::{Role, World};
use cib_core::xml::Document;
use policy_core::scheduler::model::{Model, Resource, ResourceFlags, base_name};
use policy_core::{Options, prepare};
use std::collections::{BTreeMap, BTreeSet};

/// The id of an instance, and its node.
pub(super) type Place = (String, String);

/// The role of everything that is active.
pub(crate) type Active = BTreeMap<Place, Role>;

/// Whether an action makes a resource active on its node, or promotes it.
pub(crate) fn activates(task: &str) -> bool {
    matches!(task, "start" | "promote" | "migrate_from")
}

/// How many instances there may be.
#[derive(Clone, Copy, Debug)]
struct Limit {
    in_cluster: usize,
    on_node: usize,
}

impl Limit {
    const ONE: Limit = Limit { in_cluster: 1, on_node: 1 };

    fn new(in_cluster: i32, on_node: i32) -> Self {
        let count = |limit| usize::try_from(limit).unwrap_or(0);
        Limit { in_cluster: count(in_cluster), on_node: count(on_node) }
    }

    /// What is wrong with instances on `nodes`, the newest of which is on `node`.
    fn exceeded(self, nodes: &[&str], node: &str) -> Option<String> {
        let here = nodes.iter().filter(|other| **other == node).count();
        if here > self.on_node {
            return Some(format!("{here} times on {node}, and the limit for a node is {}", self.on_node));
        }
        (nodes.len() > self.in_cluster).then(|| match self.in_cluster {
            1 => format!("on {} at once", nodes.join(" and ")),
            limit => format!("on {} at once, and the limit is {limit}", nodes.join(" and ")),
        })
    }
}

/// The limits of one primitive.
#[derive(Clone, Copy, Debug)]
struct Limits {
    active: Limit,
    promoted: Limit,
    /// Whether each numbered instance is a service of its own.
    unique: bool,
}

impl Limits {
    fn of(model: &Model, primitive: &Resource) -> Self {
        let mut ancestors = std::iter::successors(primitive.parent, |&parent| model[parent].parent);
        // The default means one on each machine, even on one that has been deleted from the configuration.
        let runs_everywhere = |clone| !primitive.is(ResourceFlags::UNIQUE) && model.meta(clone, "clone-max").is_none();
        match ancestors.find_map(|parent| Some((parent, model[parent].clone_state()?))) {
            None => Limits { active: Limit::ONE, promoted: Limit::ONE, unique: false },
            Some((parent, clone)) => Limits {
                active: Limit::new(
                    if runs_everywhere(parent) { i32::MAX } else { clone.clone_max },
                    clone.clone_node_max,
                ),
                promoted: Limit::new(clone.promoted_max, clone.promoted_node_max),
                unique: primitive.is(ResourceFlags::UNIQUE),
            },
        }
    }
}

/// The limits of all primitives that fencing protects.
#[derive(Clone, Debug, Default)]
pub(crate) struct Instances {
    /// By id, without an instance number. A resource that was deleted keeps its last limits.
    limits: BTreeMap<String, Limits>,
    /// The limits of each when it was last told to become active. A slow start may outlast them.
    ordered_under: BTreeMap<String, Limits>,
    /// The ids in the configuration that was read last.
    configured: BTreeSet<String>,
    /// The [identity](World::identity) that each instance had when it was last active.
    identities: BTreeMap<Place, String>,
    handovers: Handovers,
}

impl Instances {
    /// The limits of all primitives, whether fencing protects them or not.
    pub(crate) fn of_all(model: &Model) -> Self {
        let configured = services(model).filter(|(_, primitive)| !primitive.is(ResourceFlags::REMOVED));
        let limits = configured.map(|(id, primitive)| (id.to_owned(), Limits::of(model, primitive))).collect();
        Instances { limits, ..Instances::default() }
    }

    /// Takes the limits from a CIB. One that the scheduler refuses changes nothing, as it starts nothing.
    pub(crate) fn configure(&mut self, cib: &Document, clock: i64) {
        let Some(mut model) = read_configuration(cib, clock) else { return };
        self.handovers.configure(&mut model);
        self.configured = services(&model).map(|(id, _)| id.to_owned()).collect();
        for (id, primitive) in services(&model) {
            let is_protected =
                model.options.fencing_enabled && (model.has_fence_device || primitive.is(ResourceFlags::NEEDS_FENCING));
            if is_protected {
                self.limits.insert(id.to_owned(), Limits::of(&model, primitive));
            } else {
                self.limits.remove(id);
            }
        }
    }

    /// Call this whenever instances have changed, before they are checked.
    pub(crate) fn identify(&mut self, world: &World) {
        self.handovers.identify(world);
        for instance in world.instances() {
            let place = (instance.resource.to_owned(), instance.node.to_owned());
            match world.identity(instance.node, instance.resource) {
                Some(identity) => self.identities.insert(place, identity),
                None => self.identities.remove(&place),
            };
        }
    }

    fn is_same_service(&self, one: &Place, other: &Place) -> bool {
        self.identities.get(one).is_some_and(|identity| self.identities.get(other) == Some(identity))
    }

    /// Whether two ids name one service on one machine. The instances of a unique clone never do.
    pub(super) fn is_alias(&self, one: &Place, other: &Place) -> bool {
        let are_siblings = || one.0.contains(':') && other.0.contains(':') && base_name(&one.0) == base_name(&other.0);
        one.1 == other.1 && (one.0 == other.0 || (self.is_same_service(one, other) && !are_siblings()))
    }

    /// The nodes of these instances, once for each service.
    fn nodes<'a>(&self, places: &[&'a Place]) -> Vec<&'a str> {
        let is_first = |&(at, place): &(usize, &&Place)| !places[..at].iter().any(|it| self.is_alias(it, place));
        places.iter().enumerate().filter(is_first).map(|(_, place)| place.1.as_str()).collect()
    }

    /// A coordinator orders an action that activates this primitive.
    pub(crate) fn note_order(&mut self, id: &str) {
        self.ordered_under.extend(self.limits.get(id).map(|limits| (id.to_owned(), *limits)));
    }

    /// Checks the instances that have started or were promoted since `before`. Returns the violation, if any.
    pub(crate) fn check(&self, before: &Active, now: &Active) -> Option<String> {
        self.excess(before, now).map(|(resource, text)| format!("{resource} {text}"))
    }

    /// The resource that exceeds a limit, and how.
    pub(crate) fn excess<'a>(&self, before: &Active, now: &'a Active) -> Option<(&'a str, String)> {
        now.iter().find_map(|(place @ (instance, node), &role)| {
            let under_other_id = || before.iter().find(|(it, _)| self.is_alias(it, place)).map(|(_, role)| role);
            let was = before.get(place).or_else(under_other_id).copied();
            if was >= Some(role) {
                return None;
            }
            let resource = base_name(instance);
            let is_configured = |it: &Place| self.configured.contains(base_name(&it.0));
            // An instance that is also known by a current id is judged under that one.
            let is_renamed =
                |old: &Place| !is_configured(old) && now.keys().any(|it| is_configured(it) && self.is_alias(it, old));
            if is_renamed(place) {
                return None;
            }
            let limits = self.ordered_under.get(resource).unwrap_or(self.limits.get(resource)?);
            let exceeded = |limit: Limit, counts: &dyn Fn(&Place, Role) -> bool| {
                let counted = now.iter().filter(|(it, role)| counts(it, **role)).map(|(it, _)| it);
                limit.exceeded(&self.nodes(&counted.collect::<Vec<_>>()), node)
            };
            // An administrator may configure one unit twice, for different nodes.
            let is_copy = |it: &Place| {
                base_name(&it.0) == resource
                    || (self.is_same_service(it, place) && !(is_configured(it) && is_configured(place)))
            };
            if was.is_none() {
                if limits.unique
                    && let Some(text) = exceeded(Limit::ONE, &|(id, _), _| id == instance)
                {
                    return Some((instance.as_str(), format!("runs {text}")));
                }
                if let Some(text) = exceeded(limits.active, &|it, _| is_copy(it)) {
                    return Some((resource, format!("runs {text}")));
                }
                let may_share = |id: &str| self.limits.get(id).is_none_or(|it| !it.unique && it.active.in_cluster > 1);
                if let Some(text) = self.handovers.check(place, now.keys().filter(|it| !is_renamed(it)), may_share) {
                    return Some((resource, text));
                }
            }
            let text = exceeded(limits.promoted, &|it, role| is_copy(it) && role == Role::Promoted);
            text.filter(|_| role == Role::Promoted).map(|text| (resource, format!("is promoted {text}")))
        })
    }
}

/// The ids of the configured primitives and of the parts of bundles, without fence devices and instance numbers.
pub(crate) fn configured(cib: &Document, clock: i64) -> BTreeSet<String> {
    read_configuration(cib, clock).iter().flat_map(services).map(|(id, _)| id.to_owned()).collect()
}

/// The configuration with templates, defaults, rules and bundles resolved. The status is not to be trusted here.
fn read_configuration(cib: &Document, clock: i64) -> Option<Model> {
    let mut cib = cib.clone();
    let states: Vec<_> = cib.child(cib.root(), "status").into_iter().flat_map(|status| cib.children(status)).collect();
    for state in states {
        cib.remove(state);
    }
    Model::read(&prepare(cib).ok()?, &Options::at(clock)).ok()
}

fn services(model: &Model) -> impl Iterator<Item = (&str, &Resource)> {
    let services = model.resources.iter().filter(|r| r.is_primitive() && !r.is(ResourceFlags::FENCE_DEVICE));
    services.map(|resource| (base_name(model.text(resource.id)), resource))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Builder;
    use agents::standard::{AgentName, Call, RunId};

    /// Instances are written `ID@NODE`, with `*` if promoted.
    fn active(instances: &str) -> Active {
        let read = |word: &str| {
            let (id, node) = word.trim_end_matches('*').split_once('@').unwrap();
            ((id.to_owned(), node.to_owned()), if word.ends_with('*') { Role::Promoted } else { Role::Started })
        };
        instances.split_whitespace().map(read).collect()
    }

    fn checker(configurations: &[&str]) -> Instances {
        let mut instances = Instances::default();
        for text in configurations {
            instances.configure(&Builder::cib(&format!("node a\nnode b\nnode c\n{text}\n")).unwrap(), 0);
        }
        instances
    }

    #[test]
    fn each_limit_is_checked() {
        let clone = |meta| format!("primitive r Dummy\nclone set r meta {meta}");
        let unique = "globally-unique=true clone-max=4 clone-node-max=2";
        let bundle =
            "primitive r Dummy\nbundle x podman image=i replicas=2 promoted-max=1 network control-port=1 primitive r";
        for (configuration, allowed, more, finding) in [
            ("primitive r Dummy meta allow-migrate=true".to_owned(), "r@a", "r@b", "r runs on a and b at once"),
            (clone("clone-max=2"), "r@a r@b", "r@c", "r runs on a and b and c at once, and the limit is 2"),
            (clone("promotable=true"), "r@a* r@b r@c", "r@b*", "r is promoted on a and b at once"),
            (clone("promotable=true promoted-max=2"), "r@a* r@b* r@c", "r@c*", "and the limit is 2"),
            (clone(unique), "r:0@a r:1@a", "r:0@b", "r:0 runs on a and b at once"),
            (clone(unique), "r:0@a r:1@a", "r:2@a", "r runs 3 times on a, and the limit for a node is 2"),
            (bundle.to_owned(), "x-podman-0@a x-podman-1@b", "x-podman-0@c", "x-podman-0 runs on a and c at once"),
            (bundle.to_owned(), "r@x-0* r@x-1", "r@x-1*", "r is promoted on x-0 and x-1 at once"),
        ] {
            let instances = checker(&[&configuration]);
            assert_eq!(instances.check(&active(""), &active(allowed)), None, "{configuration}");
            let mut too_many = active(allowed);
            too_many.extend(active(more));
            let found = instances.check(&active(allowed), &too_many).unwrap_or_default();
            assert!(found.ends_with(finding), "{configuration}: {found}");
        }
    }

    #[test]
    fn an_old_id_is_a_second_user_until_its_instance_is_found_under_the_new_one() {
        let finding = |configuration: &str, running: &str| {
            let old = "primitive old Dummy params state=/s\nclone set old meta globally-unique=true";
            let (mut instances, mut world) = (checker(&[old, configuration]), World::new("test"));
            let now = active(&format!("{running} new@b"));
            for (resource, node) in now.keys() {
                let call = Call {
                    run: RunId(1),
                    resource: resource.clone(),
                    agent: AgentName::ocf("pacemaker", "Dummy"),
                    action: "monitor".to_owned(),
                    interval_ms: 0,
                    timeout_ms: 0,
                    parameters: std::sync::Arc::new([("state".to_owned(), "/s".to_owned())].into()),
                };
                world.note(node, &call, Some(Role::Started));
            }
            instances.identify(&world);
            instances.check(&active(running), &now)
        };
        let single = "primitive new Dummy params state=/s";
        let cloned = format!("{single}\nclone set new");
        assert_eq!(finding(&cloned, "old:1@a").unwrap(), "new uses state=/s on b, while old:1 still does on a");
        assert_eq!(finding(&cloned, "old:1@a new@a"), None);
        assert_eq!(finding(single, "old:1@a new@a").unwrap(), "new runs on a and b at once");
    }

    #[test]
    fn a_lower_limit_applies_to_the_starts_that_are_ordered_after_it() {
        let mut instances = checker(&["primitive r Dummy\nclone set r"]);
        instances.note_order("r");
        instances.configure(&Builder::cib("primitive r Dummy\nclone set r meta clone-max=1\n").unwrap(), 0);
        assert_eq!(instances.check(&active("r@a"), &active("r@a r@b")), None);
        instances.note_order("r");
        assert!(instances.check(&active("r@a"), &active("r@a r@b")).is_some());
    }

    #[test]
    fn the_current_configuration_counts() {
        let (single, cloned) = ("primitive r Dummy", "primitive r Dummy\nclone set r");
        let unfenced = "primitive r Dummy\nproperty stonith-enabled=false";
        let finds = |history: &[&str]| checker(history).check(&active("r@a"), &active("r@a r@b")).is_some();
        assert!(finds(&["", single]) && finds(&[cloned, single]) && finds(&[unfenced, single]) && finds(&[single, ""]));
        assert!(!finds(&[single, cloned]) && !finds(&[single, unfenced]));
        assert_eq!(checker(&[single]).check(&active("r@a r@b r@c"), &active("r@a r@b")), None, "the surplus stops");
    }
}
