//! Safety rule 14: agents obey mandatory orderings, and a settled cluster obeys mandatory colocations.
//!
//! The constraints are read from the XML, independently of the scheduler: plain ones, sequential sets, and groups.
//! Bundles, relations between sets, and orderings after a clone with `clone-min` are not judged.

use crate::checkers::configuration::{entries, has_maintenance, node_is, primitives_in, related, values};
use crate::checkers::section;
use crate::{NodeIx, Simulation};
use agents::model::Role;
use agents::standard::Call;
use cib_core::rules::{is_true, parse_boolean};
use cib_core::xml::{Document, XmlNode};
use harness_node::Node;
use policy_core::scheduler::model::base_name;

/// One end of a constraint.
#[derive(Clone, Copy)]
struct End<'c> {
    cib: &'c Document,
    resource: XmlNode,
    role: Role,
}

impl<'c> End<'c> {
    /// `what` is the action or role that the constraint names.
    fn new(cib: &'c Document, id: Option<&str>, what: Option<&str>) -> Option<Self> {
        let resource = cib.find_id(cib.path(cib.root(), &["configuration", "resources"])?, id?)?;
        let role = match what {
            None | Some("start" | "Started") => Role::Started,
            Some("promote" | "Promoted" | "Master") => Role::Promoted,
            Some(_) => return None,
        };
        (cib.name(resource) != "bundle").then_some(End { cib, resource, role })
    }

    fn id(self) -> &'c str {
        self.cib.id(self.resource).unwrap_or_default()
    }

    fn primitives(self) -> impl Iterator<Item = &'c str> {
        let all = std::iter::once(self.resource).chain(self.cib.descendants(self.resource));
        let has_agent =
            move |it| self.cib.attr(it, "class") != Some("stonith") && self.cib.attr(it, "type") != Some("remote");
        all.filter(move |&it| self.cib.name(it) == "primitive" && has_agent(it)).filter_map(|it| self.cib.id(it))
    }

    fn contains(self, instance: &str) -> bool {
        self.primitives().any(|id| id == base_name(instance))
    }

    fn is_cloned(self) -> bool {
        let mut line = std::iter::successors(Some(self.resource), |&it| self.cib.parent(it));
        line.any(|it| matches!(self.cib.name(it), "clone" | "master"))
    }

    fn enters_role(self, call: &Call) -> bool {
        self.contains(&call.resource) && call.action == if self.role == Role::Promoted { "promote" } else { "start" }
    }

    fn leaves_role(self, call: &Call) -> bool {
        self.contains(&call.resource) && call.action == if self.role == Role::Promoted { "demote" } else { "stop" }
    }
}

/// The neighbours in a group or set.
fn neighbours<'c>(cib: &'c Document, list: XmlNode, what: Option<&str>) -> Vec<[End<'c>; 2]> {
    let members = cib.children(list).filter(|&it| matches!(cib.name(it), "primitive" | "resource_ref"));
    let ends: Vec<_> = members.map(|it| End::new(cib, cib.id(it), what)).collect();
    ends.array_windows().filter_map(|&[a, b]| Some([a?, b?])).collect()
}

/// The pairs of a constraint, the independent end first. `names` are the attributes for the ids and roles of the ends,
/// and `of_set` that for the role of a set.
fn pairs<'c>(cib: &'c Document, constraint: XmlNode, names: [[&str; 2]; 2], of_set: &str) -> Vec<[End<'c>; 2]> {
    let [first, then] = names.map(|[id, what]| End::new(cib, cib.attr(constraint, id), cib.attr(constraint, what)));
    let sets = cib.children(constraint).filter(|&set| is_true(cib.attr(set, "sequential").or(Some("true"))));
    sets.flat_map(|set| neighbours(cib, set, cib.attr(set, of_set))).chain(first.zip(then).map(Into::into)).collect()
}

/// The neighbours in the groups that have not turned this meta-attribute off. The nearest setting wins.
fn groups<'c>(cib: &'c Document, relation: &'c str) -> impl Iterator<Item = [End<'c>; 2]> {
    let applies = move |&group: &XmlNode| {
        let family = std::iter::successors(Some(group), |&it| cib.parent(it));
        let sets = family.flat_map(|it| cib.children_named(it, "meta_attributes")).chain(entries(cib, "rsc_defaults"));
        sets.flat_map(|set| values(cib, set, relation)).next().and_then(parse_boolean) != Some(false)
    };
    section(cib, "resources", "group").filter(applies).flat_map(|group| neighbours(cib, group, None))
}

fn orderings(cib: &Document) -> impl Iterator<Item = [End<'_>; 2]> {
    let is_mandatory = |&order: &XmlNode| {
        matches!(cib.attr(order, "kind").or(cib.attr(order, "score")), None | Some("Mandatory" | "INFINITY"))
            && is_true(cib.attr(order, "symmetrical").or(Some("true")))
    };
    // With `clone-min`, a dependent need not wait for all instances. The plan checker requires a complete one.
    let needs_all = |&order: &XmlNode| {
        let first = End::new(cib, cib.attr(order, "first"), None);
        let sets = first.into_iter().flat_map(|it| cib.children_named(it.resource, "meta_attributes"));
        sets.flat_map(|set| values(cib, set, "clone-min")).all(|minimum| minimum == "0")
    };
    let orders = section(cib, "constraints", "rsc_order").filter(is_mandatory).filter(needs_all);
    orders
        .flat_map(|it| pairs(cib, it, [["first", "first-action"], ["then", "then-action"]], "action"))
        .chain(groups(cib, "ordered"))
}

fn colocations<'c>(cib: &'c Document, score: &'c str) -> impl Iterator<Item = [End<'c>; 2]> {
    let all = section(cib, "constraints", "rsc_colocation").filter(move |&it| cib.attr(it, "score") == Some(score));
    all.flat_map(|it| pairs(cib, it, [["with-rsc", "with-rsc-role"], ["rsc", "rsc-role"]], "role"))
}

impl Simulation {
    /// The member whose controller runs the agents of a host.
    fn controller_of(&self, host: &str) -> Option<&Node> {
        let holder = || self.links.keys().find(|(_, remote)| remote == host).map(|(at, _)| *at);
        self.hosts[self.index(host).or_else(holder)?].node()
    }

    /// A member passes an operation to the executor of a host.
    pub(super) fn note_orderings(&mut self, at: NodeIx, host: &str, resource: &str, task: &str) {
        let member = &self.hosts[at];
        if let Some((oracles, node)) = self.oracles.as_mut().zip(member.node()).filter(|_| member.name != host) {
            let ids = orderings(node.cib()).map(|pair| pair.map(|end| end.id().to_owned()));
            oracles.sent_under.insert([host, base_name(resource), task].map(str::to_owned), ids.collect());
        }
    }

    /// The ordering that an agent breaks by beginning now. Only agents in one partition can wait for each other.
    pub(super) fn broken_ordering(&self, host: &str, call: &Call) -> Option<String> {
        let (oracles, node) = (self.oracles.as_ref()?, self.controller_of(host)?);
        let begins = format!("the {} of {} on {host} begins", call.action, call.resource);
        let known = oracles.sent_under.get(&[host, base_name(&call.resource), &call.action].map(str::to_owned));
        let was_known = |pair: &[End<'_>; 2]| known.is_none_or(|all| all.iter().any(|ids| *ids == pair.map(End::id)));
        orderings(node.cib()).filter(was_known).find_map(|[first, then]| {
            let has_to_wait = |&(other, running): &(&str, &Call)| {
                ((then.enters_role(call) && first.enters_role(running))
                    || (first.leaves_role(call) && then.leaves_role(running)))
                    // Two clones may be interleaved.
                    && (other == host || !(first.is_cloned() && then.is_cloned()))
                    && self.controller_of(other).is_some_and(|it| it.ring() == node.ring())
            };
            if let Some((other, running)) = oracles.running().find(has_to_wait) {
                return Some(format!("{begins} during the {} of {} on {other}", running.action, running.resource));
            }
            let missing =
                first.primitives().find(|id| then.enters_role(call) && !oracles.was_reported(id, first.role))?;
            Some(format!("{begins} before {missing} is {:?}", first.role))
        })
    }

    /// Whether the administrator keeps the cluster from moving a resource, or one that is tied to it.
    fn is_left_alone(&self, cib: &Document, id: &str) -> bool {
        let mut tied = related(cib, id);
        // What runs on a remote host or guest also depends on its connection and container.
        if !self.remotes.is_empty() {
            tied.extend(entries(cib, "resources"));
        }
        let general = ["crm_config", "rsc_defaults", "op_defaults"].into_iter().flat_map(|name| entries(cib, name));
        let blocks = |top| cib.descendants(top).any(|it| cib.attr(it, "on-fail") == Some("block"));
        let is_tied = |id| tied.iter().flat_map(|&top| primitives_in(cib, top)).any(|it| cib.id(it) == Some(id));
        let mut settings = general.chain(section(cib, "resources", "template")).chain(tied.iter().copied());
        settings.any(|it| has_maintenance(cib, it) || blocks(it))
            || entries(cib, "constraints").any(|it| cib.attr(it, "loss-policy") == Some("freeze"))
            || (self.oracles.iter().flat_map(|it| it.reported.keys()).chain(self.active_instances().keys()))
                .any(|(id, node)| is_tied(base_name(id)) && node_is(cib, node, "maintenance"))
    }

    /// The colocation that a settled cluster with this coordinator breaks.
    pub(crate) fn judge_placement(&self, coordinator: &Node) -> Option<(u8, String)> {
        let cib = coordinator.cib();
        if self.oracles.is_none() || !coordinator.status().quorate {
            return None;
        }
        let instances = |end: End<'_>| -> Vec<_> {
            let own = self.world.instances().filter(|it| end.contains(it.resource) && it.role >= end.role);
            own.filter(|it| self.joined(it.node)).collect()
        };
        let together = colocations(cib, "INFINITY").chain(groups(cib, "collocated")).map(|pair| (pair, true));
        together.chain(colocations(cib, "-INFINITY").map(|pair| (pair, false))).find_map(|(pair, together)| {
            let [primaries, dependents] = pair.map(instances);
            // A primary that has crashed may have no monitor, so only one that the cluster has stopped counts.
            let is_stopped = |id: &&str| self.oracles.as_ref().is_some_and(|it| !it.was_reported(id, pair[0].role));
            let primary = primaries.first().map(|it| it.resource).or_else(|| pair[0].primitives().find(is_stopped))?;
            let wrong = dependents.iter().find(|it| primaries.iter().any(|other| other.node == it.node) != together)?;
            let word = if together { "without" } else { "beside" };
            let text = format!("{} runs on {} {word} {primary}", wrong.resource, wrong.node);
            (!self.is_left_alone(cib, wrong.resource)).then_some((14, text))
        })
    }
}
