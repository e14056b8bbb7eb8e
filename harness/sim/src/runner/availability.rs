//! The two rules that most services need: bounded downtime, and at most one active instance.

use crate::{BuildError, Builder, World};
use cib_core::Document;
use cib_core::cib::Version;
use cib_core::rules::is_true;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

impl Builder {
    /// Adds the rule that a resource comes up, and from then on is never down for longer than `limit`.
    ///
    /// A group is up when all its members run, a clone when one copy does, and a promotable clone when one is
    /// promoted. What runs on a node that the network has cut off from more than half of the nodes does not count.
    #[must_use]
    #[track_caller]
    pub fn back_within(mut self, resource: &str, limit: Duration) -> Self {
        self.allowed_outage = self.allowed_outage.max(limit);
        let (name, at_end) = (resource.to_owned(), resource.to_owned());
        let in_time = move |watched: &mut Watched, world: &World<'_>| watched.back_within(world, limit);
        self.shared(Watches::default)
            .always(move |world| watch(world, &name, in_time))
            .finally(move |world| watch(world, &at_end, in_time).and_then(|()| watch(world, &at_end, Watched::came_up)))
    }

    /// Adds the rule that a service, or any member of a group, never runs on two nodes at once, whether they reach each
    /// other or not. Of a promotable clone, no two copies are promoted at once.
    #[must_use]
    #[track_caller]
    pub fn never_twice(self, resource: &str) -> Self {
        let name = resource.to_owned();
        self.shared(Watches::default).always(move |world| watch(world, &name, Watched::never_twice))
    }
}

/// What these rules remember during one run, by resource.
#[derive(Default)]
struct Watches(Mutex<BTreeMap<String, Watched>>);

/// How a resource breaks a rule. `state` is `running` or `promoted`.
#[derive(Debug, thiserror::Error)]
enum Breach {
    #[error("is {state} on {nodes} at once")]
    Duplicate { state: &'static str, nodes: String },
    #[error("went down at {:.3}s, and was not {state} again within {limit:?}", .since.as_secs_f64())]
    Outage { state: &'static str, since: Duration, limit: Duration },
    #[error(
        "was never {state} (nothing starts without a fence device, unless the configuration has \
         `property fencing-enabled=false`)"
    )]
    NeverUp { state: &'static str },
}

#[derive(Debug, thiserror::Error)]
enum RuleError {
    #[error(transparent)]
    UnknownResource(#[from] BuildError),
    #[error("{resource} {breach}")]
    Broken { resource: String, breach: Breach },
}

fn watch(
    world: &World<'_>,
    resource: &str,
    rule: impl Fn(&mut Watched, &World<'_>) -> Result<(), Breach>,
) -> Result<(), RuleError> {
    let (simulation, watches) = (world.simulation(), world.shared::<Watches>());
    let mut watches = watches.0.lock().unwrap_or_else(PoisonError::into_inner);
    let watched = watches.entry(resource.to_owned()).or_default();
    // The configuration can change, which matters only when something starts or stops.
    if watched.read_at.replace(simulation.world_changes) != Some(simulation.world_changes) {
        simulation.known.resource(resource)?;
        let nodes = simulation.names().filter_map(|name| simulation.node(name));
        if let Some(newest) = nodes.max_by_key(|node| Version::of(node.cib(), node.cib().root(), 0)) {
            watched.read(newest.cib(), resource);
        }
    }
    rule(watched, world).map_err(|breach| RuleError::Broken { resource: resource.to_owned(), breach })
}

#[derive(Default)]
struct Watched {
    /// The primitives of the resource; none while it is not configured.
    services: Vec<String>,
    promotable: bool,
    read_at: Option<u64>,
    came_up: bool,
    /// The beginning of the latest outage, and its end.
    outage: Option<(Duration, Option<Duration>)>,
}

impl Watched {
    fn read(&mut self, cib: &Document, resource: &str) {
        let resources = cib.path(cib.root(), &["configuration", "resources"]);
        let Some(element) = resources.and_then(|all| cib.find_id(all, resource)) else {
            // The parts of a bundle have no elements.
            self.services = vec![resource.to_owned()];
            return;
        };
        let primitives =
            std::iter::once(element).chain(cib.descendants(element)).filter(|&n| cib.name(n) == "primitive");
        self.services = primitives.filter_map(|n| cib.id(n)).map(str::to_owned).collect();
        self.promotable = std::iter::successors(Some(element), |&n| cib.parent(n)).any(|n| {
            let mut meta = cib.children_named(n, "meta_attributes").flat_map(|set| cib.children(set));
            cib.name(n) == "master"
                || meta.any(|pair| cib.attr(pair, "name") == Some("promotable") && is_true(cib.attr(pair, "value")))
        });
    }

    /// The nodes of each service.
    fn places<'w>(&self, world: &World<'w>) -> impl Iterator<Item = Vec<&'w str>> {
        self.services
            .iter()
            .map(|service| if self.promotable { world.promoted_on(service) } else { world.runs_on(service) })
    }

    fn state(&self) -> &'static str {
        if self.promotable { "promoted" } else { "running" }
    }

    fn never_twice(&mut self, world: &World<'_>) -> Result<(), Breach> {
        match self.places(world).find(|nodes| nodes.len() > 1) {
            Some(nodes) => Err(Breach::Duplicate { state: self.state(), nodes: nodes.join(" and ") }),
            None => Ok(()),
        }
    }

    fn back_within(&mut self, world: &World<'_>, limit: Duration) -> Result<(), Breach> {
        let is_up = !self.services.is_empty()
            && self.places(world).all(|nodes| nodes.iter().any(|node| is_in_reach(world, node)));
        self.came_up |= is_up;
        match &mut self.outage {
            Some((_, end @ None)) if is_up => *end = Some(world.now()),
            None | Some((_, Some(_))) if self.came_up && !is_up => self.outage = Some((world.now(), None)),
            _ => {}
        }
        match self.outage {
            Some((since, end)) if end.unwrap_or(world.now()) - since > limit => {
                Err(Breach::Outage { state: self.state(), since, limit })
            }
            _ => Ok(()),
        }
    }

    fn came_up(&mut self, _: &World<'_>) -> Result<(), Breach> {
        if self.came_up { Ok(()) } else { Err(Breach::NeverUp { state: self.state() }) }
    }
}

fn is_in_reach(world: &World<'_>, node: &str) -> bool {
    let simulation = world.simulation();
    let count = simulation.names().count();
    let cut_off = |at| (0..count).filter(|&other| !simulation.network.connects(at, other)).count();
    simulation.index(node).is_none_or(|at| cut_off(at) * 2 <= count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Event;
    use crate::{Failure, Simulation, TestError};

    const LIMIT: Duration = Duration::from_secs(30);
    const FENCING: &str = "primitive switch stonith:fence_dummy params pcmk_host_list=\"n1 n2 n3\"";

    fn cluster(lines: &[&str]) -> Builder {
        lines
            .iter()
            .fold(Simulation::builder(1).nodes(&["n1", "n2", "n3"]), |test, line| test.configure(&format!("{line}\n")))
    }

    fn failure(test: Builder) -> Box<Failure> {
        match test.run() {
            Err(TestError::Failure(failure)) => failure,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    #[ignore = "slow"]
    fn a_group_and_a_promoted_copy_survive_every_single_loss() {
        let group = "primitive a Dummy\nprimitive b Dummy\ngroup site a b";
        let test = cluster(&[FENCING, group, "primitive db ocf:pacemaker:Stateful\nclone dbs db meta promotable=true"]);
        let test = test.back_within("site", LIMIT).never_twice("site").back_within("db", LIMIT).never_twice("dbs");
        test.one_loss_at_a_time().test();
    }

    #[test]
    #[ignore = "slow"]
    fn the_one_loss_that_is_too_much_is_named() {
        let test = cluster(&[FENCING, "primitive db Dummy", "location only db rule -inf: #uname ne n2"]);
        let failure = failure(test.one_loss_at_a_time().back_within("db", LIMIT));
        assert!(failure.what.ends_with("was not running again within 30s"), "{failure}");
        assert_eq!((&failure.fault_schedule[0].what, failure.fault_schedule.len()), (&Event::Crash("n2".into()), 4));
        assert_eq!((failure.time - failure.fault_schedule[0].time).as_secs(), 30);
    }

    #[test]
    #[ignore = "slow"]
    fn without_fencing_and_quorum_a_group_runs_twice() {
        let test =
            cluster(&["primitive a Dummy\ngroup site a", "property fencing-enabled=false no-quorum-policy=ignore"]);
        let failure = failure(test.one_loss_at_a_time().never_twice("site"));
        assert!(failure.what.contains("site is running on n") && failure.what.ends_with("at once"), "{failure}");
    }

    #[test]
    #[ignore = "slow"]
    fn what_never_runs_or_is_misspelt_does_not_pass() {
        let test = || cluster(&["primitive db Dummy"]).until(LIMIT);
        assert!(failure(test().back_within("db", LIMIT)).what.contains("db was never running"));
        assert!(failure(test().never_twice("dv")).what.contains("no resource is called 'dv'"));
    }
}
