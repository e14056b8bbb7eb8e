//! The builder methods that describe a cluster.

use super::configuration::{duration_text, score_text};
use super::declaration::{Call, Condition, Declaration, Edit, Fact, NodeEvent, Object, Set, Setting};
use super::time::Date;
use super::{Cluster, INFINITY, NodeList};
use std::time::Duration;

/// # Nodes
///
/// [`online`](Self::online) adds a node. The other calls do so only in the first list of nodes of a
/// [new](Self::new) cluster, which the next service or constraint ends. After that, an unknown name is an error.
impl Cluster {
    /// A node that is a member and can run services. One that was offline or fenced comes back with nothing running.
    /// One that was only lost keeps its services and scores, and is probed again. One in standby leaves it.
    pub fn online(self, node: impl Into<String>) -> Self {
        let node = node.into();
        self.set(Set::PresentAttributes(node.clone()), "standby", "off").node(node, NodeEvent::Up)
    }

    /// A node that is to run nothing: its services move away. One for which there is no room is stopped, and is a
    /// [`Problem::NoRoom`](crate::Problem::NoRoom). A node that is offline or lost stays so.
    pub fn standby(self, node: impl Into<String>) -> Self {
        let node = node.into();
        self.attribute(&node, "standby", "on").node(node, NodeEvent::Named)
    }

    /// A node that was shut down properly. Nothing runs there.
    pub fn offline(self, node: impl Into<String>) -> Self {
        self.node(node.into(), NodeEvent::Down)
    }

    /// A node that has stopped answering. With a [`fence_device`](Self::fence_device), the plan fences it and then
    /// moves its services. Without one, they wait until the node is declared [`fenced`](Self::fenced), unless the
    /// [`option`](Self::option) `fencing-enabled` is `false`. A node that is offline or fenced stays so.
    pub fn lost(self, node: impl Into<String>) -> Self {
        self.node(node.into(), NodeEvent::Lost)
    }

    /// The node is certainly switched off, so that its services may start elsewhere. It is offline from now on.
    pub fn fenced(self, node: impl Into<String>) -> Self {
        self.offline(node)
    }

    /// How much of something, such as `"cpu"` or `"memory"`, a node has for what services [`need`](Self::needs); 0 by
    /// default. This sets the option `placement-strategy` to `balanced`, unless that has a value. An amount above
    /// `i32::MAX` counts as that, and is among the plan's problems.
    pub fn capacity(self, node: impl Into<String>, what: impl Into<String>, amount: u32) -> Self {
        self.set(Set::Capacity(node.into()), what, amount)
    }

    /// An attribute of a node, for rules, or one that the cluster knows, such as `maintenance`.
    pub fn attribute(self, node: impl Into<String>, name: impl Into<String>, value: impl ToString) -> Self {
        self.set(Set::Attributes(node.into()), name, value)
    }

    /// Whether the nodes that are online have quorum. It is not derived from their number. Without quorum all services
    /// stop, unless the option `no-quorum-policy` says otherwise.
    pub fn quorum(self, has_quorum: bool) -> Self {
        self.state(Fact::Quorum(has_quorum))
    }
}

/// # Services
impl Cluster {
    /// A service that runs on one node (Pacemaker's *primitive*), with its agent: `ocf:heartbeat:nginx`,
    /// `systemd:nginx`. The agent need not be installed. The service is [monitored](Self::monitor) every ten seconds.
    ///
    /// The name of a resource has letters, digits, `-`, `_` and `.`, and begins with a letter or `_`.
    /// [`encode_name`](crate::encode_name) makes one from any text, such as `ns/pod` or a UUID.
    pub fn service(self, name: impl Into<String>, agent: impl Into<String>) -> Self {
        self.object(Object::Service { name: name.into(), agent: agent.into() })
    }

    /// A device that can switch nodes off, with an agent such as `fence_ipmilan`. It turns fencing on, and is placed
    /// like a service.
    pub fn fence_device(self, name: impl Into<String>, agent: impl Into<String>) -> Self {
        let agent = format!("stonith:{}", agent.into().trim_start_matches("stonith:"));
        self.service(name, agent).option("fencing-enabled", true)
    }

    /// Services that run on one node, start in this order and stop in reverse.
    pub fn group(self, name: impl Into<String>, members: impl IntoIterator<Item: AsRef<str>>) -> Self {
        let members = members.into_iter().map(|member| member.as_ref().to_owned()).collect();
        self.object(Object::Group { name: name.into(), members })
    }

    /// A clone called `name`: the service or group `of` runs once on every node, or in as many [`copies`](Self::copies)
    /// as are asked for. Constraints that name `of` apply to the clone. A clone that is ordered after another waits for
    /// all its copies, unless it has the [`meta`](Self::meta) attribute `interleave`.
    pub fn cloned(self, name: impl Into<String>, of: impl Into<String>) -> Self {
        self.object(Object::Clone { name: name.into(), of: of.into(), promotable: false })
    }

    /// A [clone](Self::cloned) of which one copy is promoted, like the primary of a database.
    /// [`promotion_score`](Self::promotion_score) and [`prefers_promoted`](Self::prefers_promoted) decide which.
    pub fn promotable(self, name: impl Into<String>, of: impl Into<String>) -> Self {
        self.object(Object::Clone { name: name.into(), of: of.into(), promotable: true })
    }

    /// How many copies of a clone run (`clone-max`).
    pub fn copies(self, clone: impl Into<String>, count: u32) -> Self {
        self.set(Set::CloneMeta(clone.into()), "clone-max", count)
    }

    /// A parameter for the agent. Setting or changing it restarts the service, if that runs.
    pub fn param(self, resource: impl Into<String>, name: impl Into<String>, value: impl ToString) -> Self {
        self.set(Set::Parameters(resource.into()), name, value)
    }

    /// The service is checked at this interval while it runs, in place of the default; never if it is zero. A promoted
    /// copy has [its own](Self::monitor_promoted).
    pub fn monitor(self, service: impl Into<String>, every: Duration) -> Self {
        self.declare(Declaration::Monitor { service: service.into(), every, promoted: false })
    }

    /// The promoted copy of a service is checked at this interval, which must differ from that of
    /// [`monitor`](Self::monitor). By default it is ten seconds, or eleven if the other monitor has ten.
    pub fn monitor_promoted(self, service: impl Into<String>, every: Duration) -> Self {
        self.declare(Declaration::Monitor { service: service.into(), every, promoted: true })
    }

    /// How long an action of a service, such as `"start"`, `"stop"`, `"monitor"` or `"promote"`, may take before it
    /// counts as failed; 20 seconds by default. A node on which a stop fails is fenced.
    pub fn timeout(self, service: impl Into<String>, action: impl Into<String>, limit: Duration) -> Self {
        self.set(Set::Timeouts(service.into()), action, duration_text(limit))
    }

    /// How much of a node's [`capacity`](Self::capacity) a service takes. It sets `placement-strategy` in the same way.
    /// An amount above `i32::MAX` is an error: choose a larger unit.
    pub fn needs(self, service: impl Into<String>, what: impl Into<String>, amount: u32) -> Self {
        self.set(Set::Needs(service.into()), what, amount)
    }

    /// The score of a resource for the node on which it runs: only a higher preference for another node moves it.
    pub fn stickiness(self, resource: impl Into<String>, score: i32) -> Self {
        self.meta(resource, "resource-stickiness", score_text(score))
    }

    /// The [`stickiness`](Self::stickiness) of all resources without their own. Otherwise it is 0, and they move to
    /// even out the load.
    pub fn default_stickiness(self, score: i32) -> Self {
        self.set(Set::Defaults, "resource-stickiness", score_text(score))
    }

    /// When capacity is insufficient, resources with a higher priority run. It is 0 unless it is set.
    pub fn priority(self, resource: impl Into<String>, priority: i32) -> Self {
        self.meta(resource, "priority", priority)
    }

    /// After this many [failures](Self::failed) on one node, the resource leaves it. Otherwise it is restarted there
    /// each time.
    pub fn migration_threshold(self, resource: impl Into<String>, failures: u32) -> Self {
        self.meta(resource, "migration-threshold", failures)
    }

    /// The resource is not to run (`target-role=Stopped`).
    pub fn disable(self, resource: impl Into<String>) -> Self {
        self.meta(resource, "target-role", "Stopped")
    }

    /// Undoes [`disable`](Self::disable).
    pub fn enable(self, resource: impl Into<String>) -> Self {
        self.meta(resource, "target-role", "Started")
    }

    /// Any of Pacemaker's meta attributes, such as `is-managed`, `allow-migrate` or `promoted-max`. An unknown
    /// name is an error; [`configure`](Self::configure) accepts any.
    pub fn meta(self, resource: impl Into<String>, name: impl Into<String>, value: impl ToString) -> Self {
        self.set(Set::Meta(resource.into()), name, value)
    }
}

/// # Constraints
///
/// The scores of a resource for a node are added up. It goes to the node with the highest sum, and never to one with a
/// negative sum. [`INFINITY`] outweighs all other scores, and `-INFINITY` outweighs that.
impl Cluster {
    /// `then` starts after `first`, stops before it, and does not run without it. They may be on different nodes.
    pub fn order(self, first: impl Into<String>, then: impl Into<String>) -> Self {
        self.object(Object::Order { first: first.into(), then: then.into(), promoted: false })
    }

    /// `then` starts after a copy of the promotable clone `first` has been promoted.
    pub fn order_after_promotion(self, first: impl Into<String>, then: impl Into<String>) -> Self {
        self.object(Object::Order { first: first.into(), then: then.into(), promoted: true })
    }

    /// The score of a resource for a node.
    pub fn prefers(self, resource: impl Into<String>, node: impl Into<String>, score: i32) -> Self {
        self.object(Object::Location { resource: resource.into(), node: node.into(), score, promoted: false })
    }

    /// The score of a promotable clone for being promoted on a node.
    pub fn prefers_promoted(self, clone: impl Into<String>, node: impl Into<String>, score: i32) -> Self {
        self.object(Object::Location { resource: clone.into(), node: node.into(), score, promoted: true })
    }

    /// The resource never runs on this node, whatever it prefers.
    pub fn ban(self, resource: impl Into<String>, node: impl Into<String>) -> Self {
        self.prefers(resource, node, -INFINITY)
    }

    /// The resource runs where `with` runs, or not at all. `with` does not depend on it.
    pub fn colocate(self, resource: impl Into<String>, with: impl Into<String>) -> Self {
        self.colocation(resource, with, INFINITY)
    }

    /// The resource runs where the promotable clone `with` is promoted, or not at all.
    pub fn colocate_with_promoted(self, resource: impl Into<String>, with: impl Into<String>) -> Self {
        self.object(Object::Colocation {
            resource: resource.into(),
            with: with.into(),
            score: INFINITY,
            promoted: true,
        })
    }

    /// The resource never runs where `from` runs. If only one node is left, `from` gets it.
    pub fn apart(self, resource: impl Into<String>, from: impl Into<String>) -> Self {
        self.colocation(resource, from, -INFINITY)
    }

    /// No two of the resources run on nodes with the same value of an [`attribute`](Self::attribute), such as a zone or
    /// a rack. If there are too few values, the later resources do not run. The copies of a clone cannot be spread.
    /// A node without the attribute runs none of them.
    pub fn spread(self, resources: impl IntoIterator<Item: AsRef<str>>, attribute: impl Into<String>) -> Self {
        let (all, attribute) = (Vec::from_iter(resources), attribute.into());
        let pairs =
            all.iter().enumerate().flat_map(|(at, later)| all[..=at].iter().map(move |earlier| (later, earlier)));
        pairs
            .fold(self, |it, (later, earlier)| it.set(Set::Spread(later.as_ref().into()), &attribute, earlier.as_ref()))
    }

    /// The resource runs only on nodes whose [`attribute`](Self::attribute), such as a zone, has this value.
    pub fn only_on(self, resource: impl Into<String>, attribute: impl Into<String>, value: impl ToString) -> Self {
        self.set(Set::OnlyOn(resource.into()), attribute, value)
    }

    /// The score of a resource for the node on which `with` runs.
    pub fn colocation(self, resource: impl Into<String>, with: impl Into<String>, score: i32) -> Self {
        self.object(Object::Colocation { resource: resource.into(), with: with.into(), score, promoted: false })
    }
}

/// # Current state
///
/// Nothing runs unless it is declared here, or comes from a CIB or an [applied](crate::Plan::apply) plan. These calls
/// are events, and count in their order. They are for what has happened outside of a plan: report the results of its
/// steps with [`ended`](Self::ended).
impl Cluster {
    /// The resource runs on this node. A service that runs on two nodes and is no clone is stopped on both, and started
    /// once. It has the [parameters](Self::param) that were declared before, unless it is already known to run there.
    pub fn running(self, resource: impl Into<String>, node: impl Into<String>) -> Self {
        self.condition(resource.into(), node.into(), Condition::Running)
    }

    /// A copy of a promotable clone runs on this node, and is promoted.
    pub fn promoted(self, clone: impl Into<String>, node: impl Into<String>) -> Self {
        self.condition(clone.into(), node.into(), Condition::Promoted)
    }

    /// The resource was stopped properly on this node.
    pub fn stopped(self, resource: impl Into<String>, node: impl Into<String>) -> Self {
        self.condition(resource.into(), node.into(), Condition::Stopped)
    }

    /// The resource ran on this node, and was found broken. Each call counts as one failure.
    pub fn failed(self, resource: impl Into<String>, node: impl Into<String>) -> Self {
        self.condition(resource.into(), node.into(), Condition::Failed)
    }

    /// The resource could not be started on this node, and is banned from it until a [`cleanup`](Self::cleanup).
    pub fn failed_to_start(self, resource: impl Into<String>, node: impl Into<String>) -> Self {
        self.condition(resource.into(), node.into(), Condition::FailedToStart)
    }

    /// The resource could not be stopped on this node. The node is fenced; without fencing, the resource stays blocked
    /// there.
    pub fn failed_to_stop(self, resource: impl Into<String>, node: impl Into<String>) -> Self {
        self.condition(resource.into(), node.into(), Condition::FailedToStop)
    }

    /// Forgets the failures of the resource on this node.
    pub fn cleanup(self, resource: impl Into<String>, node: impl Into<String>) -> Self {
        self.condition(resource.into(), node.into(), Condition::CleanedUp)
    }

    /// How fit the copy on this node is for promotion, as its agent would report it; a negative score rules it out.
    ///
    /// It is 1 by default. But once the clone has had a primary, a copy that did not run when that was last seen is
    /// ruled out, because it may lack data. So is one on another node than that on which the service last ran before it
    /// became promotable. In [the CIB](Self::from_cib) of a real cluster, there is no default.
    pub fn promotion_score(self, clone: impl Into<String>, node: impl Into<String>, score: i32) -> Self {
        self.condition(clone.into(), node.into(), Condition::PromotionScore(score))
    }
}

/// # Everything else
///
/// `configure`, `remove`, `forget` and `clear` work on what was described before them, so that must be complete in
/// itself.
impl Cluster {
    /// One of the [cluster options](cib_core::options::CLUSTER_OPTIONS), such as `no-quorum-policy`.
    pub fn option(self, name: impl Into<String>, value: impl ToString) -> Self {
        self.set(Set::Options, name, value)
    }

    /// Adds a text of `crm configure`, for what has no call: rules, resource sets, bundles, tickets.
    pub fn configure(self, text: impl Into<String>) -> Self {
        self.declare(Declaration::Edit(Edit::Text(text.into())))
    }

    /// Removes a resource with its constraints, or one constraint by its id. A service that runs is stopped; the
    /// members of a group or clone stay.
    ///
    /// It also removes a node, if nothing runs there and it need not be fenced. Declare it [`offline`](Self::offline)
    /// first, or carry out a plan in which it is in [`standby`](Self::standby) or is fenced.
    pub fn remove(self, name: impl Into<String>) -> Self {
        self.declare(Declaration::Edit(Edit::Remove(name.into())))
    }

    /// Forgets which copies have the data of a service, so that **any copy may be promoted**, as in a new service.
    ///
    /// Without this call, that is remembered after a [`remove`](Self::remove), and holds for a later service with the
    /// same name, or with the same agent and parameters. Call it once, for the removed service or for the later one.
    pub fn forget(self, service: impl Into<String>) -> Self {
        self.declare(Declaration::Edit(Edit::Forget(service.into())))
    }

    /// Removes the bans and preferences of a resource for a node.
    pub fn clear(self, resource: impl Into<String>, node: impl Into<String>) -> Self {
        self.declare(Declaration::Edit(Edit::Clear { resource: resource.into(), node: node.into() }))
    }

    fn declare(mut self, declaration: Declaration) -> Self {
        self.push(Call::Declaration(declaration));
        self
    }

    fn object(mut self, object: Object) -> Self {
        if self.nodes == NodeList::Open {
            self.nodes = NodeList::Closed;
        }
        self.declare(Declaration::Object(object))
    }

    fn set(self, set: Set, name: impl Into<String>, value: impl ToString) -> Self {
        self.declare(Declaration::Setting(Setting { set, name: name.into(), value: value.to_string() }))
    }

    pub(super) fn state(mut self, fact: Fact) -> Self {
        self.push(Call::Fact(fact));
        self
    }

    fn node(mut self, name: String, event: NodeEvent) -> Self {
        if self.nodes == NodeList::Empty {
            self.nodes = NodeList::Open;
        }
        let may_add = event == NodeEvent::Up || self.nodes == NodeList::Open;
        self.state(Fact::Node { name, event, may_add })
    }

    fn condition(mut self, name: String, node: String, condition: Condition) -> Self {
        if self.nodes == NodeList::Open {
            self.nodes = NodeList::Closed;
        }
        self.state(Fact::Resource { name, node, condition, date: Date::default() })
    }
}
