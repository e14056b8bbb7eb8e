//! The test's own rules, which must hold after every event or at the end.

use crate::application::Opaque;
use crate::{Command, NodeIx, Simulation};
use agents::model::Role;
use std::any::Any;
use std::fmt;
use std::panic::{AssertUnwindSafe, Location, catch_unwind};
use std::sync::Arc;
use std::time::Duration;
use totem_core::services::State;

/// The real state of the cluster, whatever its nodes believe. Rules get this.
#[derive(Clone, Copy)]
pub struct World<'a>(&'a Simulation);

impl<'a> World<'a> {
    /// Virtual time since the beginning.
    pub fn now(&self) -> Duration {
        self.0.now()
    }

    /// The nodes on which a primitive runs, in any role. A node without power runs nothing.
    ///
    /// # Panics
    /// If no resource has this id. In a rule, that counts as a failure of the rule.
    pub fn runs_on(&self, resource: &str) -> Vec<&'a str> {
        self.active(resource, false)
    }

    /// The nodes on which a resource is promoted.
    ///
    /// # Panics
    /// As [`runs_on`](Self::runs_on).
    pub fn promoted_on(&self, resource: &str) -> Vec<&'a str> {
        self.active(resource, true)
    }

    fn active(&self, resource: &str, promoted: bool) -> Vec<&'a str> {
        self.0.known.resource(resource).unwrap_or_else(|error| panic!("{error}"));
        let wanted = |i: &agents::model::Instance<'_>| {
            policy_core::scheduler::model::base_name(i.resource) == resource && (!promoted || i.role == Role::Promoted)
        };
        self.0.world.instances().filter(wanted).map(|i| i.node).collect()
    }

    fn index(&self, node: &str) -> NodeIx {
        self.0.known.node(node).unwrap_or_else(|error| panic!("{error}"));
        self.0.index(node).unwrap_or_else(|| panic!("{node} is a remote host: it has no cluster software of its own"))
    }

    /// Whether the cluster software of a node runs and does not hang.
    ///
    /// # Panics
    /// If no node has this name. In a rule, that counts as a failure of the rule.
    pub fn is_up(&self, node: &str) -> bool {
        let host = &self.0.hosts[self.index(node)];
        host.power == crate::world::host::Power::On && host.paused.is_none()
    }

    /// Whether a node is up and belongs to a majority.
    ///
    /// # Panics
    /// As [`is_up`](Self::is_up).
    pub fn has_quorum(&self, node: &str) -> bool {
        #[cfg(feature = "programs")]
        if self.0.programs.alone {
            return self.0.programs.services(self.index(node)).is_some_and(|services| services.is_primary());
        }
        self.0.hosts[self.index(node)].node().is_some_and(|node| node.status().quorate)
    }

    /// The nodes that are coordinators: exactly one if the cluster is connected and stable.
    pub fn coordinators(&self) -> Vec<&'a str> {
        self.0.hosts.iter().filter(|h| h.node().is_some_and(|n| n.is_dc())).map(|h| h.name.as_str()).collect()
    }

    /// The value of this type that [`Builder::shared`](crate::Builder::shared) has made for this run.
    ///
    /// # Panics
    /// There is nothing of this type.
    pub fn shared<T: Any + Send + Sync>(&self) -> Arc<T> {
        self.0.shared.get()
    }

    /// A node's copy of a replicated state; `None` while its process is down, or its program has not named the state
    /// yet.
    ///
    /// # Panics
    /// No node or no state has this name, or the state is of another type. In a rule, that counts as a failure of the
    /// rule.
    pub fn state<S: State>(&self, node: &str, name: &str) -> Option<&'a S> {
        let at = self.index(node);
        #[cfg(feature = "programs")]
        if !self.0.programs.is_empty() && self.0.known.state(name).is_err() {
            return self.0.programs.services(at)?.state(name);
        }
        self.0.known.state(name).unwrap_or_else(|error| panic!("{error}"));
        let services = self.0.hosts[at].copies.services()?;
        Some(
            services
                .state(name)
                .unwrap_or_else(|| panic!("the state '{name}' is not of type {}", std::any::type_name::<S>())),
        )
    }

    /// The commands to replicated states, with their answers so far.
    pub fn commands(&self) -> &'a [Command] {
        &self.0.commands
    }

    /// The whole simulation, for everything that has no method here.
    pub fn simulation(&self) -> &'a Simulation {
        self.0
    }
}

/// The result of a rule: nothing if it asserts, a `bool` for whether it holds, or a `Result` that says what is wrong.
pub trait Verdict {
    /// What is wrong, if anything is.
    fn wrong(self) -> Option<String>;
}

impl Verdict for () {
    fn wrong(self) -> Option<String> {
        None
    }
}

impl Verdict for bool {
    fn wrong(self) -> Option<String> {
        (!self).then(|| "it does not hold".to_owned())
    }
}

impl<E: fmt::Display> Verdict for Result<(), E> {
    fn wrong(self) -> Option<String> {
        self.err().map(|error| error.to_string())
    }
}

/// A rule, with its place in the test's source.
#[derive(Clone, Debug)]
pub(crate) struct Rule {
    pub(crate) place: &'static Location<'static>,
    inspect: Opaque<Check>,
}

/// Checks the world. Returns the violation, if any.
type Check = dyn Fn(&World<'_>) -> Option<String> + Send + Sync;

impl Rule {
    pub(crate) fn new<V: Verdict>(
        place: &'static Location<'static>,
        rule: impl Fn(&World<'_>) -> V + Send + Sync + 'static,
    ) -> Self {
        Rule { place, inspect: Opaque(Arc::new(move |world: &World<'_>| rule(world).wrong())) }
    }

    /// Checks the rule now. Returns the violation, if any.
    pub(crate) fn inspect(&self, simulation: &Simulation) -> Option<String> {
        // A failed assertion counts as a result, too.
        let answer = catch_unwind(AssertUnwindSafe(|| (self.inspect.0)(&World(simulation))));
        let wrong = answer.unwrap_or_else(|panic| {
            let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
            Some(text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "it panicked".to_owned()))
        })?;
        Some(format!("the rule at {} is broken: {wrong}", self.place))
    }
}

impl Simulation {
    /// Checks the rules that must always hold. Called after every event.
    pub(crate) fn check_rules(&mut self) {
        if !self.check.violations.is_empty() {
            return;
        }
        if let Some((rule, text)) = self.builder.always.iter().find_map(|rule| Some((rule.place, rule.inspect(self)?)))
        {
            self.broken_rule = Some(rule);
            self.check.own_rule(self.now, text);
        }
    }
}
