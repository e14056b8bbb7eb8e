//! Judges a run by the results of public calls.

use super::setup::name;
use harness_fleet::Token;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

/// What a fleet promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rule {
    /// Nobody holds a lock within the time that `remaining()` has promised to another holder.
    OneHolder,
    /// Each holder has a higher token than all before it.
    TokensRise,
    /// An acknowledged write is there at the end.
    WritesStay,
    /// The lease of a bystander has no gap.
    LeaseContinues,
    /// The writes of a bystander succeed in time.
    WritesContinue,
    /// A command returns within the request timeout, unless its member is not ready.
    ReadyMeansServing,
    /// An operation ends, with all members ready and a holder for each lock.
    Completes,
    NoPanic,
}

/// The run cannot continue. The oracle has the reason.
pub(super) struct Stuck;

/// What a holder was told.
struct Promise {
    /// The latest end that it has seen. A shorter `remaining()` does not take that back.
    until: Duration,
    /// Whether its work has not been cancelled since.
    is_working: bool,
}

#[derive(Default)]
pub(super) struct Oracle {
    /// The true time, which no process knows.
    pub(super) now: Duration,
    /// The operation in progress.
    pub(super) operation: &'static str,
    /// The pods that must not notice it, and since when.
    pub(super) bystanders: BTreeMap<usize, Duration>,
    /// How long a bystander's write may take.
    pub(super) write_limit: Duration,
    pub(super) acknowledged: BTreeSet<String>,
    /// By lock and pod.
    promises: BTreeMap<(usize, usize), Promise>,
    /// By lock: the highest token, and the process that had it.
    tokens: BTreeMap<usize, (Token, u64)>,
    /// The broken rules, each with its operation.
    pub(super) broken: BTreeSet<(Rule, String)>,
    pub(super) steps: Vec<String>,
}

impl Oracle {
    pub(super) fn note(&mut self, what: impl Display) {
        let line = format!("{:8.3} {what}", self.now.as_secs_f64());
        if testkit::wants_trace() {
            println!("{line}");
        }
        self.steps.push(line);
    }

    /// Records the first violation of each rule.
    pub(super) fn report(&mut self, rule: Rule, what: impl Display) -> Stuck {
        if self.broken.iter().all(|(broken, _)| *broken != rule) {
            self.broken.insert((rule, self.operation.to_owned()));
            self.note(format_args!("BROKEN {rule:?}: {what}"));
        }
        Stuck
    }

    /// A holder has read `remaining()`.
    pub(super) fn promised(&mut self, lock: usize, pod: usize, process: u64, token: Token, remaining: Duration) {
        let now = self.now;
        if remaining.is_zero() || self.promises.get(&(lock, pod)).is_some_and(|last| last.until <= now) {
            self.cancelled(lock, pod);
        }
        if remaining.is_zero() {
            return;
        }
        let promise = self.promises.entry((lock, pod)).or_insert(Promise { until: now, is_working: false });
        promise.until = promise.until.max(now + remaining);
        promise.is_working = true;
        match self.tokens.get(&lock).copied() {
            Some(highest) if highest == (token, process) => {}
            Some((highest, _)) if highest >= token => {
                self.report(
                    Rule::TokensRise,
                    format!("{} holds lock {lock} under {token}, after {highest}", name(pod)),
                );
            }
            _ => {
                self.tokens.insert(lock, (token, process));
                self.note(format_args!("  {} holds lock {lock} under {token}", name(pod)));
            }
        }
        let rival = self.holders(lock).find(|(other, _)| *other != pod).map(|(other, it)| (other, it.until - now));
        if let Some((other, left)) = rival {
            let text = format!("{} holds lock {lock}, and {} was promised {left:?} more", name(pod), name(other));
            self.report(Rule::OneHolder, text);
        }
    }

    /// A holder's work was cancelled. Returns what is left of its promise, which stands.
    pub(super) fn cancelled(&mut self, lock: usize, pod: usize) -> Duration {
        let Some(promise) = self.promises.get_mut(&(lock, pod)) else { return Duration::ZERO };
        let left = promise.until.saturating_sub(self.now);
        if std::mem::take(&mut promise.is_working) && self.bystanders.contains_key(&pod) {
            self.report(Rule::LeaseContinues, format!("the work of {} under lock {lock} is cancelled", name(pod)));
        }
        left
    }

    pub(super) fn released(&mut self, lock: usize, pod: usize) {
        self.promises.remove(&(lock, pod));
    }

    /// The program of a pod has returned or died.
    pub(super) fn ended(&mut self, pod: usize) {
        self.promises.retain(|(_, holder), _| *holder != pod);
        self.bystanders.remove(&pod);
    }

    fn holders(&self, lock: usize) -> impl Iterator<Item = (usize, &Promise)> {
        let all = self.promises.range((lock, 0)..(lock + 1, 0));
        all.filter(|(_, promise)| promise.until > self.now).map(|((_, pod), promise)| (*pod, promise))
    }

    pub(super) fn holder(&self, lock: usize) -> Option<usize> {
        self.holders(lock).find(|(_, promise)| promise.is_working).map(|(pod, _)| pod)
    }

    /// A write has failed, or takes too long.
    pub(super) fn write_failed(&mut self, pod: usize, begun: Duration, why: impl Display) {
        if self.bystanders.get(&pod).is_some_and(|since| *since <= begun) {
            self.report(Rule::WritesContinue, format!("the write of {} at {begun:.3?}: {why}", name(pod)));
        }
    }
}
