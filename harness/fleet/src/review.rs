//! Logs status changes and updates metrics, twice a second and after each view change.

use super::engine::{Core, Shared};
use super::roster::Roster;
use super::tell::{Level, Reading};
use super::{Outcome, Refusal, Token, Trouble, Why};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use totem_core::member::Difference;
use totem_core::ring::Visit;
use totem_core::services::{RequestId, View};
use totem_core::wire::NodeId;

const EVERY: Duration = Duration::from_millis(500);
/// Shorter waits are not logged.
const LONG: Duration = Duration::from_secs(1);
/// Each kind of warning is logged at most once in this interval.
const QUIET: Duration = Duration::from_secs(10);
/// How many waits are reported, oldest first.
const WAITS: usize = 16;

/// A claim that has not been granted.
struct Waiting {
    names: Vec<String>,
    since: Duration,
    /// Whether it is for a leader election. Locks can be numerous and short-lived, so less is logged about them.
    turn: bool,
    /// The token of the last holder that was logged.
    logged: Option<Token>,
}

/// The inputs of the last view, for change detection.
struct Sources {
    voters: BTreeSet<NodeId>,
    view: watch::Receiver<Option<View>>,
    roster: watch::Receiver<Arc<Roster>>,
    differences: watch::Receiver<Vec<Difference>>,
    troubles: watch::Receiver<Vec<Trouble>>,
}

impl Sources {
    fn of(shared: &Shared, voters: BTreeSet<NodeId>) -> Sources {
        fn seen<T>(receiver: &watch::Receiver<T>) -> watch::Receiver<T> {
            let mut receiver = receiver.clone();
            receiver.mark_unchanged();
            receiver
        }
        let (view, roster) = (seen(&shared.view), seen(&shared.roster));
        Sources { voters, view, roster, differences: seen(&shared.differences), troubles: seen(&shared.troubles) }
    }

    fn have_changed(&self) -> bool {
        let Sources { view, roster, differences, troubles, .. } = self;
        let changed = [view.has_changed(), roster.has_changed(), differences.has_changed(), troubles.has_changed()];
        !matches!(changed, [Ok(false), Ok(false), Ok(false), Ok(false)])
    }
}

/// What has been reported so far.
#[derive(Default)]
pub(super) struct Review {
    /// When the next check is due.
    pub(super) due: Duration,
    waiting: BTreeMap<RequestId, Waiting>,
    /// The elections that this member has won.
    turns: BTreeMap<RequestId, String>,
    /// Whether the lease was expired at the last check.
    lapsed: bool,
    /// The last view that was logged.
    view: String,
    sources: Option<Sources>,
    complained: BTreeMap<&'static str, Duration>,
}

impl Core {
    pub(super) fn review(&mut self, now: Duration) {
        self.review.due = now + EVERY;
        let ready = self.review_health(now);
        self.review_view();
        self.review_waits(now);
        self.review_lease(now);
        if cfg!(feature = "metrics") {
            self.review_numbers(ready);
        }
    }

    fn review_view(&mut self) {
        let (voters, shared) = (self.services().voters(), &self.shared);
        if self.review.sources.as_ref().is_some_and(|sources| sources.voters == voters && !sources.have_changed()) {
            return;
        }
        self.review.sources = Some(Sources::of(shared, voters.clone()));
        shared.seen().voters = voters;
        let view = super::View { waits: Vec::new(), ..self.shared.view() };
        let text = view.to_string();
        if text != self.review.view {
            let well = view.missing.is_empty() && view.differences.is_empty() && view.troubles.is_empty();
            self.config.tell(
                if well || (self.review.view.is_empty() && view.troubles.is_empty()) {
                    Level::Info
                } else {
                    Level::Warn
                },
                &text,
            );
            self.review.view = text;
        }
    }

    fn review_waits(&mut self, now: Duration) {
        // Without quorum, the view already explains all waits.
        let count = if self.shared.can_act() { WAITS } else { 0 };
        let waits: Vec<Why> =
            self.review.waiting.values().take(count).map(|waiting| self.why(&waiting.names)).collect();
        for (waiting, why) in self.review.waiting.values_mut().zip(&waits) {
            if let Why::Held { token, .. } = why
                && now >= waiting.since + LONG
                && waiting.logged.replace(*token).is_none_or(|logged| waiting.turn && logged != *token)
            {
                self.config.tell(Level::Info, &format!("{} waits: {why}", self.config.name));
            }
        }
        self.shared.seen().waits = waits;
    }

    fn review_lease(&mut self, now: Duration) {
        let lapsed = self.services().lease().is_none_or(|until| until <= now);
        if std::mem::replace(&mut self.review.lapsed, lapsed) == lapsed {
            return;
        }
        for turn in self.review.turns.values() {
            let me = &self.config.name;
            match lapsed {
                true => {
                    self.config.tell(Level::Warn, &format!("{me} pauses '{turn}': its lease was not renewed in time"))
                }
                false => self.config.tell(Level::Info, &format!("{me} goes on with '{turn}'")),
            }
            self.measure_turn(turn, !lapsed);
        }
    }

    fn review_numbers(&self, ready: bool) {
        let (view, usage) = (self.shared.view(), self.services().usage());
        let count = |kind: fn(&&Trouble) -> bool| view.troubles.iter().filter(kind).count() as u64;
        let gauges = [
            ("fleet_ready", ready.into()),
            ("fleet_states_stopped", count(|trouble| matches!(trouble, Trouble::Stopped { .. }))),
            ("fleet_states_differing", count(|trouble| matches!(trouble, Trouble::Differs { .. }))),
            ("fleet_can_act", view.can_act.into()),
            ("fleet_members", view.members.len() as u64),
            ("fleet_members_missing", view.missing.len() as u64),
            ("fleet_troubles", (view.troubles.len() + view.differences.len()) as u64),
            ("fleet_locks", usage.locks),
            ("fleet_map_entries", usage.entries),
            ("fleet_map_bytes", usage.entry_bytes),
            ("fleet_queue_messages", usage.messages),
            ("fleet_queue_bytes", usage.message_bytes),
        ];
        for (name, value) in gauges {
            self.config.measure(name, None, Reading::Gauge(value));
        }
        for (state, bytes) in &usage.states {
            self.config.measure("fleet_state_bytes", Some(("state", state)), Reading::Gauge(*bytes));
        }
        // Export the counter at zero, so that rates include its first increment.
        self.config.measure("fleet_late_rounds_total", None, Reading::Count(0));
    }

    fn measure_turn(&self, turn: &str, held: bool) {
        self.config.measure("fleet_turn_held", Some(("turn", turn)), Reading::Gauge(held.into()));
    }

    pub(super) fn note_claim(&mut self, claim: RequestId, names: Vec<String>, turn: bool) {
        for name in names.iter().filter(|_| turn) {
            self.config.measure("fleet_handovers_total", Some(("turn", name)), Reading::Count(0));
        }
        self.review.waiting.insert(claim, Waiting { names, since: self.clock.now(), turn, logged: None });
    }

    pub(super) fn note_grant(&mut self, claim: RequestId, token: Token) {
        let Some(mut waiting) = self.review.waiting.remove(&claim) else { return };
        self.shared.seen().waits.retain(|why| !waiting.names.iter().any(|name| why.is_about(name)));
        let Some(turn) = waiting.names.pop().filter(|_| waiting.turn) else { return };
        self.config.tell(Level::Info, &format!("{} has the turn of '{turn}', under token {token}", self.config.name));
        self.config.measure("fleet_handovers_total", Some(("turn", &turn)), Reading::Count(1));
        self.measure_turn(&turn, true);
        self.review.turns.insert(claim, turn);
    }

    /// Records the end of a claim. `how` is the verb for the log message.
    pub(super) fn note_end(&mut self, claim: RequestId, level: Level, how: &str) {
        self.review.waiting.remove(&claim);
        if let Some(turn) = self.review.turns.remove(&claim) {
            self.config.tell(level, &format!("{} {how} the turn of '{turn}'", self.config.name));
            self.measure_turn(&turn, false);
        }
    }

    pub(super) fn note_outcome(&mut self, outcome: &Outcome, since: Duration) {
        let label = match outcome {
            Outcome::Done { .. } => "done",
            Outcome::Refused(refusal) => {
                self.note_refusal(refusal);
                "refused"
            }
            _ => {
                self.complain("unknown", |core| {
                    format!("nobody can say whether a change was made; {}", core.shared.view())
                });
                "unknown"
            }
        };
        if cfg!(feature = "metrics") {
            self.config.measure(
                "fleet_request_seconds",
                Some(("outcome", label)),
                Reading::Time(self.clock.now().saturating_sub(since)),
            );
        }
    }

    /// Logs a refusal, unless it is a routine one such as a failed compare and swap.
    pub(super) fn note_refusal(&mut self, refusal: &Refusal) {
        let kind = match refusal {
            _ if self.leaves.is_some() => return,
            Refusal::NoMajority | Refusal::TimedOut | Refusal::Unfounded => "fleet",
            Refusal::Limit { .. } | Refusal::Busy => "limit",
            _ => return,
        };
        self.complain(kind, |core| format!("a request is refused: {}", core.explain(refusal.clone())));
    }

    /// Warns of a slow token rotation: two rotations must fit into a lease.
    pub(super) fn note_visit(&mut self, visit: Visit) {
        let (round, silence) = (visit.at.saturating_sub(visit.before.unwrap_or(visit.at)), self.config.silence);
        if round > silence / 2 {
            self.config.measure("fleet_late_rounds_total", None, Reading::Count(1));
            self.complain("round", |_| format!(
                "a round of the members took {round:.0?}, and suspect_after is {silence:?}: a machine or the network \
                 is too busy for that"
            ));
        }
    }

    /// Warns if one step blocked the loop for too long.
    pub(super) fn note_busy(&mut self, time: Duration) {
        if time > self.config.silence / 2 {
            self.complain("busy", |_| format!(
                "this member was held up for {time:.0?}, and its turns with it. If a state's apply or read takes that \
                 long, use replicated_slow"
            ));
        }
    }

    pub(super) fn complain(&mut self, kind: &'static str, text: impl FnOnce(&Core) -> String) {
        let now = self.clock.now();
        if self.review.complained.get(kind).is_none_or(|last| now >= *last + QUIET) {
            self.review.complained.insert(kind, now);
            self.config.tell(Level::Warn, &text(self));
        }
    }

    /// Replaces all health issues that match `kind`.
    pub(super) fn set_troubles(&mut self, kind: fn(&Trouble) -> bool, new: impl IntoIterator<Item = Trouble>) {
        self.troubles.send_if_modified(|before| {
            let mut all: Vec<_> = before.iter().filter(|trouble| !kind(trouble)).cloned().chain(new).collect();
            all.sort();
            std::mem::replace(before, all) != *before
        });
    }
}
