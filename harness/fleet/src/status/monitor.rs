//! Logs status changes and updates metrics, twice a second and after each view change.

use super::telemetry::{Level, Sample};
use crate::config::member_list::Roster;
use crate::runtime::engine::{Core, Shared};
use crate::runtime::ordered_watch as watch;
use crate::{Outcome, Refusal, Token, Trouble, Why};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use totem_core::member::Difference;
use totem_core::ring::Visit;
use totem_core::services::{RequestId, View};
use totem_core::wire::NodeId;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Shorter waits are not logged.
const LOG_WAIT_AFTER: Duration = Duration::from_secs(1);
/// Each kind of warning is logged at most once in this interval.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// How many waits are reported, oldest first.
const MAX_WAITS: usize = 16;

/// A claim that has not been granted.
struct Waiting {
    names: Vec<String>,
    since: Duration,
    /// Whether it is for a leader election. Locks can be numerous and short-lived, so less is logged about them.
    is_election: bool,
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
pub(crate) struct Monitor {
    /// When the next check is due.
    pub(crate) due: Duration,
    /// When the state tasks were last asked for snapshots.
    pub(crate) snapshots_requested: Duration,
    waiting: BTreeMap<RequestId, Waiting>,
    /// The elections that this member has won.
    elections: BTreeMap<RequestId, String>,
    /// Whether the lease was expired at the last check.
    expired: bool,
    /// The last view that was logged.
    view: String,
    sources: Option<Sources>,
    last_warnings: BTreeMap<&'static str, Duration>,
}

impl Core {
    pub(crate) fn monitor(&mut self, now: Duration) {
        self.monitor.due = now + CHECK_INTERVAL;
        self.review_members();
        let ready = self.check_health(now);
        self.request_snapshots(now);
        self.log_view();
        if self.services.must_leave() && self.leave_deadline.is_none() {
            let me = &self.config.name;
            self.config.emit(Level::Warn, &format!("{me} leaves, so that the older members can go on without it"));
            self.leave(None);
        }
        self.log_waits(now);
        self.log_lease(now);
        if cfg!(feature = "metrics") {
            self.update_gauges(ready);
        }
    }

    fn log_view(&mut self) {
        let (voters, shared) = (self.services.voters(), &self.shared);
        if self.monitor.sources.as_ref().is_some_and(|sources| sources.voters == voters && !sources.have_changed()) {
            return;
        }
        self.monitor.sources = Some(Sources::of(shared, voters.clone()));
        shared.seen().voters = voters;
        let view = crate::View { waits: Vec::new(), ..self.shared.view() };
        let text = view.to_string();
        if text != self.monitor.view {
            let healthy = view.missing.is_empty() && view.differences.is_empty() && view.troubles.is_empty();
            self.config.emit(
                if healthy || (self.monitor.view.is_empty() && view.troubles.is_empty()) {
                    Level::Info
                } else {
                    Level::Warn
                },
                &text,
            );
            self.monitor.view = text;
        }
    }

    fn log_waits(&mut self, now: Duration) {
        // Without quorum, the view already explains all waits.
        let count = if self.shared.can_act() { MAX_WAITS } else { 0 };
        let waits: Vec<Why> =
            self.monitor.waiting.values().take(count).map(|waiting| self.why(&waiting.names)).collect();
        for (waiting, why) in self.monitor.waiting.values_mut().zip(&waits) {
            if let Why::Held { token, .. } = why
                && now >= waiting.since + LOG_WAIT_AFTER
                && waiting.logged.replace(*token).is_none_or(|logged| waiting.is_election && logged != *token)
            {
                self.config.emit(Level::Info, &format!("{} waits: {why}", self.config.name));
            }
        }
        self.shared.seen().waits = waits;
    }

    fn log_lease(&mut self, now: Duration) {
        let expired = self.shared.lease() <= now;
        if std::mem::replace(&mut self.monitor.expired, expired) == expired {
            return;
        }
        for election in self.monitor.elections.values() {
            let me = &self.config.name;
            match expired {
                true => self
                    .config
                    .emit(Level::Warn, &format!("{me} pauses '{election}': its lease was not renewed in time")),
                false => self.config.emit(Level::Info, &format!("{me} resumes '{election}'")),
            }
            self.measure_leadership(election, !expired);
        }
    }

    fn update_gauges(&self, ready: bool) {
        let (view, usage) = (self.shared.view(), self.services.usage());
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
            self.config.measure(name, None, Sample::Gauge(value));
        }
        for member in view.members.iter().chain(&view.missing) {
            let is_excluded =
                view.differences.iter().any(|it| matches!(it, Difference::Excluded(it) if it.node == *member));
            self.config.measure("fleet_member_excluded", Some(("peer", member)), Sample::Gauge(is_excluded.into()));
        }
        for (state, bytes) in &usage.states {
            self.config.measure("fleet_state_bytes", Some(("state", state)), Sample::Gauge(*bytes));
        }
        // Export the counter at zero, so that rates include its first increment.
        self.config.measure("fleet_late_rounds_total", None, Sample::Count(0));
    }

    fn measure_leadership(&self, election: &str, held: bool) {
        self.config.measure("fleet_turn_held", Some(("turn", election)), Sample::Gauge(held.into()));
    }

    pub(crate) fn note_claim(&mut self, claim: RequestId, names: Vec<String>, is_election: bool) {
        for name in names.iter().filter(|_| is_election) {
            self.config.measure("fleet_handovers_total", Some(("turn", name)), Sample::Count(0));
        }
        self.monitor.waiting.insert(claim, Waiting { names, since: self.clock.now(), is_election, logged: None });
    }

    pub(crate) fn note_grant(&mut self, claim: RequestId, token: Token) {
        let Some(mut waiting) = self.monitor.waiting.remove(&claim) else { return };
        self.shared.seen().waits.retain(|why| !waiting.names.iter().any(|name| why.is_about(name)));
        let Some(election) = waiting.names.pop().filter(|_| waiting.is_election) else { return };
        self.config
            .emit(Level::Info, &format!("{} has the lease of '{election}', under token {token}", self.config.name));
        self.config.measure("fleet_handovers_total", Some(("turn", &election)), Sample::Count(1));
        self.measure_leadership(&election, true);
        self.monitor.elections.insert(claim, election);
    }

    /// Records the end of a claim. `how` is the verb for the log message.
    pub(crate) fn note_end(&mut self, claim: RequestId, level: Level, how: &str) {
        self.monitor.waiting.remove(&claim);
        if let Some(election) = self.monitor.elections.remove(&claim) {
            self.config.emit(level, &format!("{} {how} the lease of '{election}'", self.config.name));
            self.measure_leadership(&election, false);
        }
    }

    pub(crate) fn note_outcome(&mut self, outcome: &Outcome, since: Duration) {
        let label = match outcome {
            Outcome::Done { .. } => "done",
            Outcome::Refused(refusal) => {
                self.note_refusal(refusal);
                "refused"
            }
            _ => {
                self.warn_rate_limited("unknown", |core| {
                    format!("the outcome of a change is unknown; {}", core.shared.view())
                });
                "unknown"
            }
        };
        if cfg!(feature = "metrics") {
            self.config.measure(
                "fleet_request_seconds",
                Some(("outcome", label)),
                Sample::Time(self.clock.now().saturating_sub(since)),
            );
        }
    }

    /// Logs a refusal, unless it is a routine one such as a failed compare and swap.
    pub(crate) fn note_refusal(&mut self, refusal: &Refusal) {
        let kind = match refusal {
            _ if self.leave_deadline.is_some() => return,
            Refusal::NoMajority | Refusal::TimedOut | Refusal::Unfounded => "fleet",
            Refusal::Limit { .. } | Refusal::Busy => "limit",
            _ => return,
        };
        self.warn_rate_limited(kind, |core| format!("a request is refused: {}", core.explain(refusal.clone())));
    }

    /// Warns of a slow token rotation.
    pub(crate) fn note_visit(&mut self, visit: Visit) {
        let (round, suspect_after) =
            (visit.at.saturating_sub(visit.before.unwrap_or(visit.at)), self.config.suspect_after);
        if round > suspect_after / 2 {
            self.config.measure("fleet_late_rounds_total", None, Sample::Count(1));
            self.warn_rate_limited("round", |_| {
                format!(
                    "a token rotation took {round:.0?}, and suspect_after is {suspect_after:?}: a machine or the \
                     network is too busy for that"
                )
            });
        }
    }

    /// Warns if one step blocked the loop for too long.
    pub(crate) fn note_busy(&mut self, time: Duration) {
        if time > self.config.suspect_after / 2 {
            self.warn_rate_limited("busy", |_| format!(
                "this member was held up for {time:.0?}, and its requests with it. If a state's apply or read takes \
                 that long, use replicated_slow"
            ));
        }
    }

    pub(crate) fn warn_rate_limited(&mut self, kind: &'static str, text: impl FnOnce(&Core) -> String) {
        let now = self.clock.now();
        if self.monitor.last_warnings.get(kind).is_none_or(|last| now >= *last + WARNING_INTERVAL) {
            self.monitor.last_warnings.insert(kind, now);
            self.config.emit(Level::Warn, &text(self));
        }
    }

    /// Replaces all health issues that match `kind`.
    pub(crate) fn set_issues(&mut self, kind: impl Fn(&Trouble) -> bool, new: impl IntoIterator<Item = Trouble>) {
        self.troubles.send_if_modified(|before| {
            let mut all: Vec<_> = before.iter().filter(|trouble| !kind(trouble)).cloned().chain(new).collect();
            all.sort();
            std::mem::replace(before, all) != *before
        });
    }
}
