//! Exponential backoff for a coordinator that repeats the same plan.
//!
//! Usually a failure changes the next plan, because it is recorded. But an action can also fail without a trace: then
//! the next plan is the same, fails the same way, and so on, as fast as the cluster can. So after some attempts equal
//! plans wait, longer each time. A different plan never waits, nor does the same one after a change that might help: of
//! the configuration, of the membership, or of a ticket.

use crate::scheduler::graph::{Action, CompactGraph, ElementKind};
use rustc_hash::FxHasher;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::time::Duration;

/// How many equal plans are executed without backoff: the default number of fencing attempts.
const BACKOFF_AFTER: u32 = 10;
/// The same if failures were counted. Each count brings a resource nearer to its `migration-threshold`, so these plans
/// make progress.
const COUNTED_BACKOFF_AFTER: u32 = 30;
/// The same if a node has refused an action. The probes that follow each refusal make further plans.
const REFUSED_BACKOFF_AFTER: u32 = 4;
/// After this many equal plans, the next one is no longer interrupted by attributes that agents write.
const MAX_INTERRUPTIONS: u32 = 5;
/// The longest pause; the first is a second, and each is twice as long as the one before.
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// After this long without a transition, a plan counts as new.
const RESET_AFTER: Duration = Duration::from_secs(5);
/// How many different plans are tracked.
const MAX_PLANS: usize = 1024;

/// A plan that is made repeatedly.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Repetition {
    /// The action that fails each time, as in `db_start_0 on n1` or `fencing (reboot) of n3`; if none fails, the first
    /// of the plan.
    pub action: String,
    /// Whether the action fails.
    pub fails: bool,
    /// How many times it was tried without a pause.
    pub times: u32,
}

impl fmt::Display for Repetition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Repetition { action, fails, times } = self;
        match fails {
            true => write!(f, "{action} has failed {times} times in a row; the log says why. ")?,
            false => write!(f, "{action} was done {times} times in a row, and each time it had to be done again. ")?,
        }
        f.write_str(
            "The cluster retries with increasing delays of up to a minute, and at once when the \
            configuration or the membership changes",
        )
    }
}

/// The plans since the coordinator last had nothing to do.
#[derive(Clone, Debug, Default)]
pub(crate) struct Repetitions {
    /// How often each was made, and how often it has waited.
    plans: BTreeMap<u64, (u32, u32)>,
    /// How often the current one was made.
    times: u32,
    /// The end of the last transition.
    idle_since: Duration,
    /// The plan that waits, and until when.
    waiting: Option<(u64, Duration)>,
    /// The action that failed last in the current transition.
    failed: Option<String>,
    /// How many equal plans need no backoff, by the last counted failure or refusal.
    at_once: Option<u32>,
    /// The backoff is logged only once.
    wait_logged: bool,
    news: Option<Repetition>,
}

impl Repetitions {
    /// Something has changed that may let any plan succeed.
    pub(crate) fn forget(&mut self) {
        *self = Repetitions { idle_since: self.idle_since, ..Repetitions::default() };
    }

    pub(crate) fn ended(&mut self, now: Duration) {
        self.idle_since = now;
    }

    pub(crate) fn note_failure(&mut self, action: String) {
        self.failed = Some(action);
    }

    /// Whether the current plan has been made before so often that something must interrupt it each time.
    pub(crate) fn never_ends(&self) -> bool {
        self.times > MAX_INTERRUPTIONS
    }

    pub(crate) fn note_count(&mut self) {
        self.at_once = Some(COUNTED_BACKOFF_AFTER);
    }

    pub(crate) fn note_refusal(&mut self) {
        self.at_once = Some(REFUSED_BACKOFF_AFTER);
    }

    pub(crate) fn poll(&mut self) -> Option<Repetition> {
        self.news.take()
    }

    /// When to look at the waiting plan again.
    pub(crate) fn due(&self) -> Option<Duration> {
        self.waiting.map(|(_, until)| until)
    }

    /// Whether this plan must wait.
    pub(crate) fn must_wait(&mut self, now: Duration, graph: &CompactGraph) -> bool {
        debug_assert!(self.plans.len() <= MAX_PLANS);
        debug_assert!(self.waiting.is_none() || self.wait_logged, "a plan waits without a report");
        self.times = 0;
        let Some(plan) = fingerprint(graph) else { return false };
        match self.waiting.take() {
            Some((waiting, until)) if waiting == plan => {
                self.waiting = (now < until).then_some((plan, until));
                return self.waiting.is_some();
            }
            None if now > self.idle_since + RESET_AFTER => self.forget(),
            _ => {}
        }
        if self.plans.len() >= MAX_PLANS {
            self.plans.clear();
        }
        let at_once = self.at_once.unwrap_or(BACKOFF_AFTER);
        let failed = self.failed.take();
        let (times, pauses) = self.plans.entry(plan).or_default();
        *times += 1;
        self.times = *times;
        if *times <= at_once {
            return false;
        }
        let pause = Duration::from_secs(1 << (*pauses).min(6)).min(MAX_BACKOFF);
        *pauses += 1;
        self.waiting = Some((plan, now + pause));
        if !std::mem::replace(&mut self.wait_logged, true) {
            let fails = failed.is_some();
            let action = failed.or_else(|| first_action(graph)).unwrap_or_default();
            self.news = Some(Repetition { action, fails, times: self.times - 1 });
        }
        true
    }
}

/// A number for the actions of a plan; `None` if all of them exist only in the graph.
fn fingerprint(graph: &CompactGraph) -> Option<u64> {
    let mut hasher = FxHasher::default();
    let mut real = graph.steps.iter().map(|s| &s.action).filter(|a| a.element.kind != ElementKind::Pseudo).peekable();
    real.peek()?;
    for action in real {
        (&action.element.key, action.receiver(), &action.params).hash(&mut hasher);
    }
    Some(hasher.finish())
}

fn first_action(graph: &CompactGraph) -> Option<String> {
    graph.steps.iter().map(|s| &s.action).find(|a| a.element.kind != ElementKind::Pseudo).map(Action::name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scheduler::graph::Step;

    fn plan(key: &str) -> CompactGraph {
        let start = Action::new(1, ElementKind::Resource, "start", key).on("n1", "1");
        CompactGraph { steps: vec![Step::new(0, start, vec![])], ..CompactGraph::default() }
    }

    const SECOND: Duration = Duration::from_secs(1);

    /// Makes a plan at `now`, which fails at once.
    fn tried(repetitions: &mut Repetitions, now: Duration, key: &str) -> bool {
        let runs = !repetitions.must_wait(now, &plan(key));
        if runs {
            repetitions.note_failure(format!("{key} on n1"));
            repetitions.ended(now);
        }
        runs
    }

    #[test]
    fn equal_plans_wait_longer_and_longer() {
        let mut repetitions = Repetitions::default();
        assert!((0..10).all(|_| tried(&mut repetitions, SECOND, "a_start_0")));
        assert_eq!(repetitions.poll(), None);
        let (mut now, mut pauses) = (SECOND, Vec::new());
        while pauses.len() < 8 {
            assert!(!tried(&mut repetitions, now, "a_start_0"));
            assert!(!tried(&mut repetitions, now, "a_start_0"), "asking again changes nothing");
            let due = repetitions.due().unwrap();
            pauses.push((due - now).as_secs());
            now = due;
            assert!(tried(&mut repetitions, now, "a_start_0"));
        }
        assert_eq!(pauses, [1, 2, 4, 8, 16, 32, 60, 60]);
        let told = repetitions.poll().unwrap();
        assert_eq!((told.action.as_str(), told.fails), ("a_start_0 on n1", true));
        assert_eq!(repetitions.poll(), None, "once is enough");
    }

    #[test]
    fn counted_failures_delay_the_backoff() {
        let mut repetitions = Repetitions::default();
        repetitions.note_count();
        let times = (1..).take_while(|_| tried(&mut repetitions, SECOND, "a_start_0")).count();
        assert_eq!((times, repetitions.poll().unwrap().times), (30, 30));
    }

    #[test]
    fn refusals_after_a_counted_failure_do_not_delay_it() {
        let mut repetitions = Repetitions::default();
        repetitions.note_count();
        repetitions.note_refusal();
        assert_eq!((1..).take_while(|_| tried(&mut repetitions, SECOND, "a_start_0")).count(), 4);
    }

    #[test]
    fn a_refusal_after_many_counted_failures_begins_with_the_shortest_pause() {
        let mut repetitions = Repetitions::default();
        repetitions.note_count();
        assert!((0..20).all(|_| tried(&mut repetitions, SECOND, "a_start_0")));
        repetitions.note_refusal();
        assert!(!tried(&mut repetitions, SECOND, "a_start_0"));
        assert_eq!((repetitions.due(), repetitions.poll().unwrap().times), (Some(2 * SECOND), 20));
    }

    #[test]
    fn no_backoff_for_another_plan_or_after_a_change_or_idle_time() {
        let mut repetitions = Repetitions::default();
        let exhaust = |r: &mut Repetitions, now| while tried(r, now, "a_start_0") {};
        exhaust(&mut repetitions, SECOND);
        assert!(tried(&mut repetitions, SECOND, "b_start_0"));
        assert!(!tried(&mut repetitions, SECOND, "a_start_0"), "in turn with another one");
        repetitions.forget();
        assert!(tried(&mut repetitions, SECOND, "a_start_0"));
        exhaust(&mut repetitions, SECOND);
        assert!(tried(&mut repetitions, SECOND, "b_start_0"));
        assert!(tried(&mut repetitions, 7 * SECOND, "a_start_0"));
    }
}
