//! The failures that are rehearsed, and the events that cause them.

use super::cluster::Cluster;
use super::{MAX_RUNS, MAX_WORK, Rehearsal, RehearsalError, Run};
use crate::checkers::instances::Active;
use crate::scenario::{AgentFault, ArbiterFault, Between, Event, ProcessFault, Step, Stretch};
use crate::{Faults, Simulation};
use agents::model::Role;
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

/// A hung node does not continue by itself.
const HANG: Duration = Duration::from_secs(30 * 24 * 3600);
/// A monitor with a longer interval is not waited for.
const LONGEST_INTERVAL: Duration = Duration::from_secs(3600);
/// The default timeout of an operation, and a little more.
const TIMEOUT: Duration = Duration::from_secs(35);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Device(String),
    Arbiter,
    /// With its number in the simulator, and its real one.
    Link(u8, u8),
    PowerLoss(String),
    CutOff(String),
    /// Into two halves.
    Split,
    Hang(String),
    Standby(String),
    /// The cluster software is stopped.
    Leave(String),
    /// All nodes lose power, and this one does not return.
    ColdStart(String),
    Crash(String),
    /// This action of a service fails.
    Action(String, &'static str),
    Random(u16),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Device(id) => write!(f, "the fence device {id} fails"),
            Fault::Arbiter => f.write_str("the arbiter fails"),
            Fault::Link(_, number) => write!(f, "link {number} fails"),
            Fault::PowerLoss(node) => write!(f, "{node} loses power"),
            Fault::CutOff(node) => write!(f, "{node} is cut off"),
            Fault::Split => f.write_str("the network is cut in half"),
            Fault::Hang(node) => write!(f, "{node} hangs"),
            Fault::Standby(node) => write!(f, "{node} goes to standby"),
            Fault::Leave(_) => f.write_str("a rolling restart"),
            Fault::ColdStart(node) => write!(f, "a cold start without {node}"),
            Fault::Crash(id) => write!(f, "{id} crashes"),
            Fault::Action(id, action) => write!(f, "{id} fails to {action}"),
            Fault::Random(seed) => write!(f, "random faults of seed {seed}"),
        }
    }
}

/// The faults of one run. Those of a round come one after the other, and are then repaired together.
#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub(super) rounds: Vec<Vec<Fault>>,
}

impl Failure {
    pub(super) fn none() -> Self {
        Failure { rounds: Vec::new() }
    }

    fn of(faults: &[&Fault]) -> Self {
        Failure { rounds: vec![faults.iter().copied().cloned().collect()] }
    }

    pub(super) fn name(&self) -> String {
        let names = |faults: &Vec<Fault>| faults.iter().map(Fault::to_string).collect::<Vec<_>>().join(", then ");
        self.rounds.first().map_or_else(|| "no failure".to_owned(), names)
    }
}

/// The single faults by kind. Those that may go unnoticed come first, as they do in a pair.
fn kinds(cluster: &Cluster, start: &Run) -> Vec<Vec<Fault>> {
    let members = cluster.members();
    let remotes = cluster.script.scenario.remotes.iter().filter(|remote| remote.container.is_none());
    let hosts: Vec<String> = members.iter().cloned().chain(remotes.map(|remote| remote.name.clone())).collect();
    let is_tried = |id: &&String| {
        start.services[*id].is_up() && !cluster.services[*id].is_ignored && !cluster.services[*id].cannot_crash()
    };
    let services: Vec<String> = start.services.keys().filter(is_tried).cloned().collect();
    let each = |names: &[String], fault: fn(String) -> Fault| names.iter().cloned().map(fault).collect();
    let if_above = |count: usize| if members.len() > count { members } else { &[] };
    // Between two nodes, that would be the same as a split.
    let links = (0..).zip(&cluster.links).filter(|_| members.len() > 2 || cluster.links.len() > 1);
    vec![
        cluster.devices.keys().cloned().map(Fault::Device).collect(),
        cluster.quorum("device.model").map(|_| Fault::Arbiter).into_iter().collect(),
        links.map(|(at, &number)| Fault::Link(at, number)).collect(),
        each(&hosts, Fault::PowerLoss),
        each(if_above(if cluster.quorum("device.model").is_some() { 1 } else { 2 }), Fault::CutOff),
        members.len().is_multiple_of(2).then_some(Fault::Split).into_iter().collect(),
        each(&hosts, Fault::Hang),
        each(&hosts, Fault::Standby),
        each(if_above(1), Fault::ColdStart),
        each(&services, Fault::Crash),
        each(&services, |id| Fault::Action(id, "start")),
        each(&services, |id| Fault::Action(id, "stop")),
    ]
}

/// The failures to rehearse, and how many there are in all.
pub(super) fn choose(
    options: &Rehearsal,
    cluster: &Cluster,
    start: &Run,
) -> Result<(Vec<Failure>, usize), RehearsalError> {
    let alone = |faults: Vec<Fault>| faults.iter().map(|fault| Failure::of(&[fault])).collect();
    let mut kinds: Vec<Vec<Failure>> = kinds(cluster, start).into_iter().map(alone).collect();
    let rounds = cluster.members().iter().map(|node| vec![Fault::Leave(node.clone())]).collect();
    kinds.extend([vec![Failure { rounds }], alone((1..=options.seeds).map(Fault::Random).collect())]);
    for name in &options.ignored {
        let removed: usize = kinds.iter_mut().map(|kind| kind.extract_if(.., |it| it.name() == *name).count()).sum();
        let is_subject = cluster.devices.contains_key(name) || cluster.members().contains(name);
        if removed == 0
            && !is_subject
            && !cluster.services.iter().any(|(id, service)| id == name || service.top == *name)
        {
            return Err(RehearsalError::UnknownName(name.clone()));
        }
    }
    let mut paired: Vec<Fault> = kinds.iter().flatten().map(|failure| failure.rounds[0][0].clone()).collect();
    paired.retain(|fault| options.pairs && !matches!(fault, Fault::Leave(_) | Fault::ColdStart(_) | Fault::Random(_)));
    let count = pairs(&paired).count();
    let needed = count + kinds.iter().map(Vec::len).sum::<usize>();
    let sample = (MAX_WORK / cluster.size).min(MAX_RUNS);
    if options.sample.is_none() && needed > sample {
        return Err(RehearsalError::TooManyRuns { needed, sample });
    }
    kinds.push(pairs(&paired).step_by(count.div_ceil(MAX_RUNS).max(1)).map(|pair| Failure::of(&pair)).collect());
    Ok((spread(kinds, options.sample.unwrap_or(needed).min(MAX_RUNS)), needed))
}

fn pairs(faults: &[Fault]) -> impl Iterator<Item = [&Fault; 2]> {
    let all =
        faults.iter().enumerate().flat_map(|(at, first)| faults[at + 1..].iter().map(move |second| [first, second]));
    all.filter(|[first, second]| first.host().is_none() || first.host() != second.host())
}

/// At most `limit` failures: equally many of each kind that has enough, at equal distances.
fn spread(kinds: Vec<Vec<Failure>>, limit: usize) -> Vec<Failure> {
    let mut turns: Vec<(usize, usize)> = Vec::new();
    kinds.iter().enumerate().for_each(|(at, kind)| turns.extend((0..kind.len()).map(|turn| (turn, at))));
    turns.sort_unstable();
    turns.truncate(limit);
    let pick = |(at, kind): (usize, Vec<Failure>)| {
        let share = turns.iter().filter(|(_, of)| *of == at).count();
        (0..share).map(move |turn| kind[turn * kind.len() / share].clone())
    };
    kinds.into_iter().enumerate().flat_map(pick).collect()
}

/// What is done to a cluster at one point of a run.
#[derive(Default)]
pub(super) struct Injection {
    /// Each with its delay.
    pub(super) events: Vec<(Duration, Event)>,
    pub(super) steps: Vec<Step>,
    /// How long the cluster may take to notice.
    pub(super) detection: Duration,
    /// The hosts whose services may be interrupted.
    pub(super) hosts: BTreeSet<String>,
    /// The same for a service, and all that are connected with it.
    pub(super) service: Option<String>,
    /// The node that clients cannot reach any more.
    pub(super) cut_off: Option<String>,
}

impl Injection {
    fn add(&mut self, event: Event) {
        self.events.push((Duration::ZERO, event));
    }

    fn fail(&mut self, resource: &str, action: Option<&str>, node: Option<&String>, times: Option<u32>) {
        let (resource, action) = (resource.to_owned(), action.map(str::to_owned));
        self.add(Event::Agent { resource, action, fault: AgentFault::Fails(1), node: node.cloned(), times });
    }

    /// Makes the most important instance of a service crash, or fail in an action.
    fn break_service(&mut self, cluster: &Cluster, active: &Active, id: &str, action: Option<&str>) {
        let own = active.iter().filter(|((instance, _), _)| cluster.service_of(instance).is_some_and(|it| it.0 == id));
        let Some(((instance, node), &role)) = own.rev().max_by_key(|(_, role)| **role) else { return };
        let monitor = cluster.services[id].monitors[usize::from(role == Role::Promoted)];
        self.service = Some(id.to_owned());
        self.detection = monitor.unwrap_or_default().min(LONGEST_INTERVAL);
        match (action, monitor) {
            (None, _) => self.add(Event::Kill(instance.clone(), node.clone())),
            (Some("start"), Some(_)) => {
                self.fail(instance, action, Some(node), None);
                self.add(Event::Kill(instance.clone(), node.clone()));
            }
            (Some(_), Some(_)) => {
                self.fail(instance, action, Some(node), Some(1));
                self.fail(instance, Some("recurring"), Some(node), Some(1));
                self.hosts.insert(node.clone());
            }
            // Without a monitor, only an operator causes the action.
            (Some(_), None) => {
                self.fail(instance, action, None, Some(1));
                self.add(Event::Standby(node.clone()));
                self.events.push((TIMEOUT, Event::Online(node.clone())));
                self.hosts.extend(cluster.members().iter().chain([node]).cloned());
            }
        }
    }

    /// Ends these faults. `None` if no machine and no network has failed.
    pub(super) fn repair(faults: &[Fault], simulation: &Simulation) -> Option<Injection> {
        let mut repair = Injection { detection: ring_timeout(simulation), ..Injection::default() };
        for fault in faults {
            match fault {
                Fault::Arbiter => repair.steps.push(Step::Arbiter(ArbiterFault::Up)),
                Fault::Link(..) | Fault::CutOff(_) | Fault::Split => repair.add(Event::Heal),
                Fault::Standby(node) => repair.add(Event::Online(node.clone())),
                Fault::Hang(node) if simulation.is_paused(node) => repair.add(Event::Crash(node.clone())),
                Fault::PowerLoss(node) | Fault::ColdStart(node) if simulation.index(node).is_some() => {
                    repair.steps.push(Step::Process(node.clone(), ProcessFault::StartsWork));
                }
                _ => {}
            }
            if let (Fault::CutOff(node), Some(_)) = (fault, &simulation.hosts[0].config.totem.quorum.device) {
                repair.steps.push(Step::Arbiter(ArbiterFault::Mend(node.clone())));
            }
        }
        let members = simulation.hosts.iter().map(|host| (&host.name, host.node.is_some()));
        let remotes = simulation.remotes.iter().filter(|host| host.container.is_none());
        let hosts = members.chain(remotes.map(|host| (&host.name, host.executor.is_some())));
        let down = hosts.filter(|(name, runs)| !runs || simulation.is_paused(name));
        down.for_each(|(name, _)| repair.add(Event::Boot(name.clone())));
        (repair.events.len() + repair.steps.len() > 0).then_some(repair)
    }
}

/// How long a change of the membership and of the votes can take.
fn ring_timeout(simulation: &Simulation) -> Duration {
    let config = &simulation.hosts[0].config.totem;
    let arbiter = config.quorum.device.as_ref().map_or(Duration::ZERO, |_| TIMEOUT);
    (config.totem.timers.token + config.totem.timers.consensus + arbiter).min(LONGEST_INTERVAL)
}

impl Fault {
    fn host(&self) -> Option<&String> {
        match self {
            Fault::PowerLoss(node)
            | Fault::CutOff(node)
            | Fault::Hang(node)
            | Fault::Standby(node)
            | Fault::Leave(node) => Some(node),
            _ => None,
        }
    }

    pub(super) fn injection(&self, cluster: &Cluster, simulation: &Simulation) -> Injection {
        let (members, hosts) = (cluster.members(), self.host().cloned().into_iter().collect());
        let connection = self.host().and_then(|host| cluster.connections.get(host));
        let detection =
            connection.map_or(ring_timeout(simulation), |&interval| interval.min(LONGEST_INTERVAL) + 2 * TIMEOUT);
        let mut it = Injection { hosts, detection, ..Injection::default() };
        match self {
            Fault::Device(id) => it.fail(id, None, None, None),
            Fault::Arbiter => it.steps.push(Step::Arbiter(ArbiterFault::Down)),
            Fault::Link(at, _) => it.add(Event::Cut(Stretch::from(Between::All).on(*at))),
            Fault::PowerLoss(node) => {
                it.add(Event::Crash(node.clone()));
                // Fencing switches it on again, but it is to stay away.
                it.steps.extend(connection.is_none().then(|| Step::Process(node.clone(), ProcessFault::StartsFail)));
            }
            Fault::CutOff(node) => {
                it.cut_off = Some(node.clone());
                it.add(Event::Cut(Between::Node(node.clone()).into()));
                it.steps.extend(cluster.quorum("device.model").map(|_| Step::Arbiter(ArbiterFault::Cut(node.clone()))));
            }
            Fault::Split => it.add(Event::Partition(members.chunks(members.len() / 2).map(<[_]>::to_vec).collect())),
            Fault::Hang(node) => it.add(Event::Pause(node.clone(), HANG)),
            Fault::Standby(node) => it.add(Event::Standby(node.clone())),
            Fault::Leave(node) => it.add(Event::Stop(node.clone())),
            Fault::ColdStart(missing) => {
                it.steps.push(Step::Process(missing.clone(), ProcessFault::StartsFail));
                members.iter().for_each(|node| it.add(Event::Crash(node.clone())));
                members.iter().filter(|node| *node != missing).for_each(|node| it.add(Event::Boot(node.clone())));
            }
            Fault::Crash(id) => it.break_service(cluster, simulation.active_instances(), id, None),
            Fault::Action(id, action) => it.break_service(cluster, simulation.active_instances(), id, Some(action)),
            Fault::Random(seed) => it.events = random(cluster, *seed),
        }
        if matches!(self, Fault::Split | Fault::ColdStart(_) | Fault::Random(_)) || self.cuts_only_link(cluster) {
            it.hosts.extend(members.iter().chain(cluster.connections.keys()).cloned());
        }
        it
    }

    pub(super) fn cuts_only_link(&self, cluster: &Cluster) -> bool {
        matches!(self, Fault::Link(..)) && cluster.links.len() == 1
    }
}

/// Faults of machines and networks, which leave the configuration and the fail counts alone.
fn random(cluster: &Cluster, seed: u16) -> Vec<(Duration, Event)> {
    let faults =
        Faults { from: Duration::ZERO, agent: 0, kill: 0, operator: 0, clock: 0, switch: 0, ..Faults::standard() };
    let events = faults.plan(seed.into(), cluster.members(), cluster.script.scenario.links, &[], &[]).into_iter();
    events.filter(|it| !matches!(it.what, Event::Crm(_) | Event::Online(_))).map(|it| (it.time, it.what)).collect()
}
