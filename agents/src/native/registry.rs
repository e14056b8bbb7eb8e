//! The registered native agents, and their pending runs.

use super::panics::{Guarded, OnPanic};
use super::{Agent, Context, FenceAgent, NO_OWN_SCORE, Progress, fence, perform};
use crate::standard::{AgentName, Answer, Call, Exit, ExitStatus, RunId, Standard};
use core::time::Duration;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

type Factory = Box<dyn FnMut(&str) -> Box<dyn Agent> + Send>;

struct PendingRun {
    call: Call,
    since: Duration,
    next: Duration,
}

struct Instance {
    agent: Guarded,
    may_be_active: bool,
    has_score: bool,
}

/// What an action has shown about the fitness of a copy for promotion. The last three are for an agent that has no
/// [score](Agent::promotion_score) of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fitness {
    /// The copy does not run.
    Stopped,
    /// Its agent gives it this score.
    Score(Option<i32>),
    /// It has just been started.
    Started,
    /// It runs, and is not promoted.
    Unpromoted,
    /// It is promoted.
    Promoted,
}

impl Fitness {
    /// That of an active copy after an action, if the action tells.
    fn after(call: &Call, status: ExitStatus, score: Option<i32>) -> Option<Fitness> {
        let is_promotable = call.parameters.contains_key("CRM_meta_promoted_max");
        if score != Some(NO_OWN_SCORE) {
            return (is_promotable || score.is_some()).then_some(Fitness::Score(score));
        }
        match (call.action.as_str(), status) {
            ("start", ExitStatus::OK) => Some(Fitness::Started),
            ("demote", ExitStatus::OK) | ("monitor", ExitStatus::OK | ExitStatus::DEGRADED) => {
                Some(Fitness::Unpromoted)
            }
            ("promote", ExitStatus::OK) | ("monitor", ExitStatus::RUNNING_PROMOTED | ExitStatus::DEGRADED_PROMOTED) => {
                Some(Fitness::Promoted)
            }
            _ => None,
        }
    }
}

/// The native agents of one node: made on first use, one per resource. A cluster node drops an agent when its resource
/// is stopped and no longer configured.
///
/// A panic of an agent fails its action. After a panic of its factory, the agent counts as not installed.
#[derive(Default)]
pub struct Registry {
    factories: BTreeMap<AgentName, Factory>,
    /// By resource and agent: a resource can be redefined with another agent.
    agents: BTreeMap<(String, AgentName), Instance>,
    pending: BTreeMap<RunId, PendingRun>,
    done: VecDeque<(RunId, Exit)>,
    /// What the node has not taken yet, by resource.
    fitness: BTreeMap<String, Fitness>,
    on_panic: OnPanic,
    /// The version of the configuration, and its resources.
    configured: Option<((i64, i64), BTreeSet<String>)>,
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Registry")
            .field("agents", &self.factories.keys().collect::<Vec<_>>())
            .field("resources", &self.agents.keys().map(|(resource, _)| resource).collect::<Vec<_>>())
            .field("going", &self.pending.keys().collect::<Vec<_>>())
            .finish_non_exhaustive()
    }
}

impl Registry {
    /// Offers an OCF agent; `make` gets the resource id.
    pub fn register(
        &mut self,
        provider: &str,
        type_name: &str,
        make: impl FnMut(&str) -> Box<dyn Agent> + Send + 'static,
    ) {
        self.factories.insert(AgentName::ocf(provider, type_name), Box::new(make));
    }

    /// Offers the fence agent `stonith:TYPE`; `make` gets the id of the device, or `TYPE` for a query of meta-data.
    pub fn register_fence_agent(
        &mut self,
        type_name: &str,
        mut make: impl FnMut(&str) -> Box<dyn FenceAgent> + Send + 'static,
    ) {
        let name = AgentName::plain(Standard::Stonith, type_name);
        self.factories.insert(name, Box::new(move |device| Box::new(fence::Adapter(make(device)))));
    }

    /// For tests whose agents have assertions: a panic unwinds into the driver, instead of failing an action. Call this
    /// before the first run.
    pub fn propagate_panics(&mut self) {
        self.on_panic = OnPanic::Unwind;
    }

    /// Whether this agent is a native one.
    pub fn has(&self, agent: &AgentName) -> bool {
        self.factories.contains_key(agent)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &AgentName> {
        self.factories.keys()
    }

    /// Begins a run; `false` if its agent is not a native one. [`Self::poll`] returns its end.
    pub fn begin(&mut self, now: Duration, call: &Call) -> bool {
        let Some(make) = self.factories.get_mut(&call.agent) else { return false };
        let instance = match self.agents.entry(key(call)) {
            Entry::Occupied(entry) => entry.into_mut(),
            // Any other failure of a probe would need a stop, and then fence a node on which nothing has run.
            Entry::Vacant(entry) => match self.on_panic.run(ExitStatus::INSTALLED, || make(&call.resource)) {
                Ok(agent) => {
                    let agent = Guarded::new(agent, self.on_panic);
                    entry.insert(Instance { agent, may_be_active: false, has_score: false })
                }
                Err(failure) => {
                    self.done.push_back((call.run, Exit::Answered(failure)));
                    return true;
                }
            },
        };
        instance.may_be_active |= call.agent.standard != Standard::Stonith && call.action != "meta-data";
        let progress = instance.agent.call(|agent| perform(agent, &context(now, now, call)));
        self.note(now, call.clone(), now, progress);
        true
    }

    /// SIGKILL: the run ends now.
    pub fn kill(&mut self, now: Duration, run: RunId) {
        let Some(pending) = self.pending.remove(&run) else { return };
        if let Some(Instance { agent, .. }) = self.agents.get_mut(&key(&pending.call)) {
            // The run fails in any case.
            _ = agent.call(|agent| agent.killed(&context(now, pending.since, &pending.call)));
        }
        self.done.push_back((run, Exit::killed()));
    }

    /// Removes the agent of a resource, for simulations of a crash: its runs end, and the next run makes a new agent.
    /// The old one is dropped with the result.
    pub fn lose(&mut self, resource: &str) -> Option<Box<dyn Send>> {
        let runs = self.pending.iter().filter(|(_, pending)| pending.call.resource == resource);
        self.done.extend(runs.map(|(run, _)| (*run, Exit::killed())));
        self.pending.retain(|_, pending| pending.call.resource != resource);
        let keys: Vec<_> = self.agents.keys().filter(|(id, _)| id == resource).cloned().collect();
        let lost = keys.iter().fold(None, |_, key| self.agents.remove(key))?;
        if lost.has_score {
            self.fitness.insert(resource.to_owned(), Fitness::Stopped);
        }
        Some(Box::new(lost.agent))
    }

    /// Something has happened that unfinished runs of a resource may wait for: the next poll resumes them.
    pub fn wake(&mut self, now: Duration, resource: &str) {
        for pending in self.pending.values_mut().filter(|pending| pending.call.resource == resource) {
            pending.next = pending.next.min(now);
        }
    }

    /// The next run that ended.
    pub fn poll(&mut self, now: Duration) -> Option<(RunId, Exit)> {
        let due: Vec<RunId> = self.pending.iter().filter(|(_, g)| g.next <= now).map(|(run, _)| *run).collect();
        for run in due {
            let Some(pending) = self.pending.remove(&run) else { continue };
            let Some(Instance { agent, .. }) = self.agents.get_mut(&key(&pending.call)) else { continue };
            let progress = agent.call(|agent| agent.resume(&context(now, pending.since, &pending.call)));
            self.note(now, pending.call, pending.since, progress);
        }
        self.done.pop_front()
    }

    /// When to poll at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        if self.done.is_empty() { self.pending.values().map(|g| g.next).min() } else { Some(Duration::ZERO) }
    }

    /// The next resource whose promotion score a cluster node has to set or withdraw.
    pub fn poll_fitness(&mut self) -> Option<(String, Fitness)> {
        self.fitness.pop_first()
    }

    /// Drops the agents of other resources than these, now and whenever they become idle. `resources` is called only if
    /// the version of the configuration has changed.
    #[doc(hidden)]
    pub fn keep_only(&mut self, version: (i64, i64), resources: impl FnOnce() -> BTreeSet<String>) {
        if !self.factories.is_empty() && self.configured.as_ref().is_none_or(|(known, _)| *known != version) {
            self.configured = Some((version, resources()));
            self.agents.keys().cloned().collect::<Vec<_>>().iter().for_each(|key| self.drop_if_unused(key));
        }
    }

    fn drop_if_unused(&mut self, key: &(String, AgentName)) {
        // The copies of a unique clone are called `id:number`.
        let id = key.0.split(':').next().unwrap_or_default();
        if self.configured.as_ref().is_some_and(|(_, resources)| !resources.contains(id))
            && self.agents.get(key).is_some_and(|instance| !instance.may_be_active)
            && !self.pending.values().any(|pending| pending.call.resource == key.0)
        {
            self.agents.remove(key);
        }
    }

    /// Returns the answer, or a failure if the agent panics when it is asked for its score.
    fn finish(&mut self, call: &Call, mut answer: Answer) -> Answer {
        let key = key(call);
        let Some(instance) = self.agents.get_mut(&key) else { return answer };
        if matches!((&*call.action, answer.rc), ("stop", ExitStatus::OK) | ("monitor", ExitStatus::NOT_RUNNING)) {
            instance.may_be_active = false;
        }
        let fitness = if instance.may_be_active {
            let score = instance.agent.call(|agent| agent.promotion_score()).unwrap_or_else(|failure| {
                answer = failure;
                None
            });
            Fitness::after(call, answer.rc, score)
                .or((instance.has_score && score.is_none()).then_some(Fitness::Score(None)))
        } else {
            instance.has_score.then_some(Fitness::Stopped)
        };
        // A score that is unchanged is repeated, because the cluster forgets the attributes of a node that it has lost.
        if let Some(fitness) = fitness {
            instance.has_score = !matches!(fitness, Fitness::Stopped | Fitness::Score(None));
            self.fitness.insert(call.resource.clone(), fitness);
        }
        self.drop_if_unused(&key);
        answer
    }

    fn note(&mut self, now: Duration, call: Call, since: Duration, progress: Result<Progress, Answer>) {
        match progress.unwrap_or_else(Progress::Done) {
            Progress::Done(answer) => {
                let answer = self.finish(&call, answer);
                self.done.push_back((call.run, Exit::Answered(answer)));
            }
            // Strictly later than now, or `poll` would loop forever.
            Progress::Later(next) => {
                let next = next.max(now.saturating_add(Duration::from_millis(1)));
                self.pending.insert(call.run, PendingRun { call, since, next });
            }
        }
    }
}

fn key(call: &Call) -> (String, AgentName) {
    (call.resource.clone(), call.agent.clone())
}

fn context(now: Duration, since: Duration, call: &Call) -> Context<'_> {
    Context {
        now,
        since,
        resource: &call.resource,
        action: &call.action,
        interval_ms: call.interval_ms,
        timeout_ms: call.timeout_ms,
        parameters: &call.parameters,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Needs three seconds to start.
    struct Slow;

    impl Agent for Slow {
        fn start(&mut self, context: &Context<'_>) -> Progress {
            let ready = context.since + Duration::from_secs(3);
            if context.now >= ready { ExitStatus::OK.into() } else { Progress::Later(ready) }
        }
        fn stop(&mut self, _: &Context<'_>) -> Progress {
            ExitStatus::OK.into()
        }
        fn monitor(&mut self, _: &Context<'_>) -> Progress {
            ExitStatus::NOT_RUNNING.into()
        }
    }

    fn call(run: u64, action: &str) -> Call {
        Call {
            run: RunId(run),
            resource: "s".into(),
            agent: AgentName::ocf("own", "Slow"),
            action: action.into(),
            interval_ms: 0,
            timeout_ms: 0,
            parameters: Default::default(),
        }
    }

    #[test]
    fn a_slow_start_ends_later_and_a_kill_ends_it_at_once() {
        let mut registry = Registry::default();
        registry.register("own", "Slow", |_| Box::new(Slow));
        assert!(registry.begin(Duration::ZERO, &call(1, "start")));
        assert!(registry.begin(Duration::ZERO, &call(2, "start")));
        assert_eq!(registry.poll(Duration::ZERO), None);
        assert_eq!(registry.poll_timeout(), Some(Duration::from_secs(3)));
        registry.kill(Duration::from_secs(1), RunId(2));
        assert_eq!(registry.poll(Duration::from_secs(1)), Some((RunId(2), Exit::killed())));
        let ok = Exit::Answered(Answer::done(ExitStatus::OK));
        assert_eq!(registry.poll(Duration::from_secs(3)), Some((RunId(1), ok)));
        assert_eq!(registry.poll_timeout(), None);
    }

    #[test]
    fn a_redefined_device_is_operated_by_its_new_agent() {
        struct Switch(ExitStatus);
        impl FenceAgent for Switch {
            fn off(&mut self, _: &str, _: &Context<'_>) -> Progress {
                self.0.into()
            }
        }
        let mut registry = Registry::default();
        for (name, rc) in [("fence_old", ExitStatus::OK), ("fence_new", ExitStatus::GENERIC)] {
            registry.register_fence_agent(name, move |_| Box::new(Switch(rc)));
            let agent = AgentName::plain(Standard::Stonith, name);
            let parameters = std::sync::Arc::new([("nodename".into(), "n1".into())].into());
            registry.begin(Duration::ZERO, &Call { agent, parameters, ..call(1, "reboot") });
            assert_eq!(registry.poll(Duration::ZERO), Some((RunId(1), Exit::Answered(Answer::done(rc)))));
        }
    }

    /// Panics in the method with this name.
    struct Faulty(&'static str);

    impl Faulty {
        fn enter(&self, method: &str) -> Progress {
            assert!(self.0 != method, "in {method}");
            ExitStatus::OK.into()
        }
    }

    impl Agent for Faulty {
        fn start(&mut self, context: &Context<'_>) -> Progress {
            self.enter("start");
            Progress::Later(context.now)
        }
        fn resume(&mut self, _: &Context<'_>) -> Progress {
            self.enter("resume")
        }
        fn stop(&mut self, _: &Context<'_>) -> Progress {
            self.enter("stop")
        }
        fn monitor(&mut self, _: &Context<'_>) -> Progress {
            self.enter("monitor")
        }
        fn killed(&mut self, _: &Context<'_>) {
            self.enter("killed");
        }
        fn promotion_score(&self) -> Option<i32> {
            self.enter("score");
            None
        }
    }

    impl Drop for Faulty {
        fn drop(&mut self) {
            self.enter("drop");
        }
    }

    fn faulty(method: &'static str) -> Registry {
        let mut registry = Registry::default();
        registry.register("own", "Slow", move |_| {
            let agent = Faulty(method);
            agent.enter("factory");
            Box::new(agent)
        });
        registry
    }

    #[test]
    fn a_panic_fails_only_the_action_in_which_it_happens() {
        for (method, expected) in [
            ("factory", [5, 5, 5]),
            ("start", [1, 0, 0]),
            ("resume", [1, 0, 0]),
            ("monitor", [0, 1, 0]),
            ("stop", [0, 0, 1]),
            ("score", [1, 1, 0]),
            ("killed", [0, 0, 0]),
            ("drop", [0, 0, 0]),
        ] {
            let mut registry = faulty(method);
            let statuses = ["start", "monitor", "stop"].map(|action| {
                registry.begin(Duration::ZERO, &call(1, action));
                let Some((_, Exit::Answered(answer))) = registry.poll(Duration::MAX) else { panic!("no answer") };
                let reason = (answer.rc != ExitStatus::OK).then(|| format!("the agent has panicked: in {method}"));
                assert_eq!(answer.reason, reason);
                answer.rc.0
            });
            assert_eq!(statuses, expected, "{method}");
            registry.begin(Duration::ZERO, &call(2, "start"));
            registry.kill(Duration::ZERO, RunId(2));
            std::assert_matches!(registry.poll(Duration::ZERO), Some((RunId(2), _)));
        }
    }

    #[test]
    #[should_panic = "in start"]
    fn a_test_can_have_the_panics_of_its_agents() {
        let mut registry = faulty("start");
        registry.propagate_panics();
        registry.begin(Duration::ZERO, &call(1, "start"));
    }

    #[test]
    fn unknown_agents_and_actions() {
        let mut registry = Registry::default();
        registry.register("own", "Slow", |_| Box::new(Slow));
        assert!(!registry.begin(Duration::ZERO, &Call { agent: AgentName::ocf("own", "Other"), ..call(1, "start") }));
        registry.begin(Duration::ZERO, &call(2, "frobnicate"));
        let Some((_, Exit::Answered(answer))) = registry.poll(Duration::ZERO) else { panic!("an answer") };
        assert_eq!(answer.rc, ExitStatus::UNIMPLEMENTED);
    }
}
