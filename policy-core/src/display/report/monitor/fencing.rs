//! The history of fencing, with running operations [SM-10.5].

use crate::display::report::text::Report;
use cib_core::rules::DateTime;
use std::cmp::Reverse;

/// The state of a fencing action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FencingState {
    /// The fencing operation is running.
    Pending,
    /// The fencing operation succeeded.
    Successful,
    /// The fencing operation failed.
    Failed,
}

/// A fencing action in the history of a cluster's fencers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fencing {
    /// The node that is fenced.
    pub target: String,
    /// `off`, `reboot` or `on`.
    pub action: String,
    /// The node whose fencer organised it.
    pub origin: String,
    /// The node that carried it out, or `a human`.
    pub delegate: Option<String>,
    /// The client that requested it.
    pub client: String,
    /// The fencing operation's state.
    pub state: FencingState,
    /// Seconds since the epoch and nanoseconds at its end.
    pub completed: Option<(i64, u32)>,
    /// The reason of a failure.
    pub reason: Option<String>,
}

/// How an action is described.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Wording {
    /// Field by field instead of a sentence.
    pub technical: bool,
    /// The fencing operation is the last one of its kind, and the others are left out.
    pub last: bool,
    /// Offset of local time, seconds east of Greenwich.
    pub utc_offset: i32,
}

impl Fencing {
    fn verb(&self) -> &str {
        match self.action.as_str() {
            "on" => "unfencing",
            "off" => "turning off",
            "" => "fencing",
            action => action,
        }
    }

    fn outcome(&self) -> &'static str {
        match self.state {
            FencingState::Pending => "pending",
            FencingState::Successful => "successful",
            FencingState::Failed => "failed",
        }
    }

    fn is_over(&self) -> bool {
        self.state != FencingState::Pending
    }

    /// One line about it. `all` are all known actions: a later one may have succeeded.
    pub fn line(&self, all: &[Fencing], wording: Wording) -> String {
        let reason = self.reason.as_deref().filter(|r| !r.is_empty() && self.state == FencingState::Failed);
        let reason = reason.map_or_else(String::new, |r| format!(" ({r})"));
        let delegate = self.delegate.as_deref().filter(|_| self.is_over());
        let date = self.completed.filter(|_| self.is_over()).map(|at| date(at, wording.utc_offset));
        let (verb, target, outcome) = (self.verb(), &self.target, self.outcome());
        let (client, origin) = (&self.client, &self.origin);
        let mut line = if wording.technical {
            let delegate = delegate.map_or_else(String::new, |d| format!("delegate={d}, "));
            let label = match (wording.last, self.state) {
                (false, _) => "completed",
                (true, FencingState::Failed) => "last-failed",
                (true, _) => "last-successful",
            };
            let date = date.map_or_else(String::new, |d| format!(", {label}='{d}'"));
            format!("{verb} of {target} {outcome}{reason}: {delegate}client={client}, origin={origin}{date}")
        } else {
            let delegate = delegate.map_or_else(String::new, |d| format!(" by {d}"));
            let last = if wording.last && self.is_over() { " last" } else { "" };
            let date = date.map_or_else(String::new, |d| format!(" at {d}"));
            format!("{verb} of {target}{delegate} for {client}@{origin}{last} {outcome}{reason}{date}")
        };
        if let Some(later) = all.iter().find(|other| self.is_made_good_by(other)) {
            line.push_str(&format!(" (a later attempt from {} succeeded)", later.origin));
        }
        line
    }

    /// Adds it to an XML report.
    pub fn write_element(&self, utc_offset: i32, report: &mut Report) {
        let completed = self.completed.filter(|_| self.is_over());
        let wording = Wording { utc_offset, ..Wording::default() };
        report
            .tell("fence_event", self.line(&[], wording))
            .with("action", &self.action)
            .with("target", &self.target)
            .with("client", &self.client)
            .with("origin", &self.origin)
            .with("status", if self.state == FencingState::Successful { "success" } else { self.outcome() })
            .maybe("exit-reason", self.reason.as_deref().filter(|reason| !reason.is_empty()))
            .maybe("delegate", self.delegate.as_deref().filter(|_| self.is_over()))
            .maybe("completed", completed.map(|(seconds, _)| DateTime::from_epoch(seconds, utc_offset)));
    }

    fn is_made_good_by(&self, other: &Fencing) -> bool {
        self.state == FencingState::Failed
            && other.state == FencingState::Successful
            && self.is_like(other)
            && other.completed > self.completed
    }

    fn is_like(&self, other: &Fencing) -> bool {
        self.action == other.action && self.target.eq_ignore_ascii_case(&other.target)
    }
}

fn date((seconds, nanoseconds): (i64, u32), utc_offset: i32) -> String {
    let whole = DateTime::from_epoch(seconds, utc_offset).format(cib_core::rules::DateStyle::Calendar, true);
    let (clock, zone) = whole.split_at(whole.len().min("YYYY-MM-DD HH:MM:SS".len()));
    format!("{clock}.{:06}{zone}", nanoseconds / 1000)
}

/// Puts pending actions first, in their current order, and then the completed ones, the latest first.
pub fn sort(history: &mut [Fencing]) {
    history.sort_by_key(|f| (f.is_over(), Reverse(f.completed)));
}

/// The latest of each kind: the same action on the same target with the same outcome. `history` is sorted.
pub fn latest(history: &[Fencing]) -> Vec<Fencing> {
    let mut kept: Vec<Fencing> = Vec::new();
    for action in history {
        let seen = |k: &Fencing| k.state == action.state && k.is_like(action);
        if !action.is_over() || !kept.iter().any(seen) {
            kept.push(action.clone());
        }
    }
    kept
}

/// The parts of the history that are shown.
#[derive(Clone, Debug)]
pub struct FencingDisplay {
    /// Actions that failed.
    pub failed: bool,
    /// Actions that are running.
    pub pending: bool,
    /// All that did not fail.
    pub succeeded: bool,
    /// Every action, not only the latest of each kind.
    pub full: bool,
    /// The history, or why it is not known; `None`: there is no cluster to ask.
    pub history: Option<Result<Vec<Fencing>, String>>,
}

impl Default for FencingDisplay {
    fn default() -> Self {
        Self { failed: true, pending: true, succeeded: false, full: false, history: None }
    }
}

impl FencingDisplay {
    /// Writes the failed ones, which come before the others.
    pub(super) fn write_failed(&self, wording: Wording, printed: &mut bool, report: &mut Report) {
        if !self.failed || (self.full && self.succeeded) || report.tree().is_some() {
            return;
        }
        match &self.history {
            None => {}
            Some(Err(text)) => {
                let line = format!("Failed to get fencing history: {text}");
                report.section("Failed Fencing Actions", [line], printed);
            }
            Some(Ok(_)) => {
                self.write("Failed Fencing Actions", wording, printed, report, |s| s == FencingState::Failed)
            }
        }
    }

    /// Writes the others.
    pub(super) fn write_others(&self, wording: Wording, printed: &mut bool, report: &mut Report) {
        if report.elements().is_some() {
            return self.write_elements(wording.utc_offset, report);
        }
        if self.succeeded {
            let whole = self.full && self.failed;
            self.write("Fencing History", wording, printed, report, |s| whole || s != FencingState::Failed);
        } else if self.pending {
            self.write("Pending Fencing Actions", wording, printed, report, |s| s == FencingState::Pending);
        }
    }

    /// Writes the whole history or nothing, because elements have no selection.
    fn write_elements(&self, utc_offset: i32, report: &mut Report) {
        let wanted = self.failed && self.pending && self.succeeded;
        let Some(Ok(history)) = self.history.as_ref().filter(|_| wanted) else { return };
        if history.is_empty() {
            return;
        }
        let mut all = history.clone();
        sort(&mut all);
        report.open_as("fence_history", "Fencing History");
        all.iter().for_each(|fencing| fencing.write_element(utc_offset, report));
        report.close();
    }

    fn write(
        &self,
        title: &str,
        wording: Wording,
        printed: &mut bool,
        report: &mut Report,
        wanted: impl Fn(FencingState) -> bool,
    ) {
        let Some(Ok(history)) = &self.history else { return };
        let mut all = history.clone();
        sort(&mut all);
        let shown = if self.full { all.clone() } else { latest(&all) };
        let wording = Wording { last: !self.full, ..wording };
        let lines = shown.iter().filter(|f| wanted(f.state)).map(|f| f.line(&all, wording));
        report.section(title, lines, printed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fencing(action: &str, state: FencingState, at: i64) -> Fencing {
        let over = state != FencingState::Pending;
        Fencing {
            target: "n1".into(),
            action: action.into(),
            origin: "n2".into(),
            delegate: over.then(|| "n3".into()),
            client: "stonith_admin.7".into(),
            state,
            completed: over.then_some((at, 123_456_789)),
            reason: (state == FencingState::Failed).then(|| "Agent exited with error".into()),
        }
    }

    fn shown(display: FencingDisplay, technical: bool) -> String {
        let (mut printed, mut report) = (false, Report::new());
        let wording = Wording { technical, ..Wording::default() };
        display.write_failed(wording, &mut printed, &mut report);
        display.write_others(wording, &mut printed, &mut report);
        report.output()
    }

    #[test]
    fn the_history_is_listed_in_order() {
        use FencingState::{Failed, Pending, Successful};
        let history = vec![
            fencing("reboot", Successful, 1000),
            fencing("reboot", Failed, 900),
            fencing("reboot", Failed, 800),
            fencing("off", Pending, 0),
        ];
        let display = FencingDisplay { history: Some(Ok(history)), ..FencingDisplay::default() };
        assert_eq!(
            shown(display.clone(), false),
            "Failed Fencing Actions:\n  * reboot of n1 by n3 for stonith_admin.7@n2 last failed (Agent exited with \
             error) at 1970-01-01 00:15:00.123456Z (a later attempt from n2 succeeded)\n\n\
             Pending Fencing Actions:\n  * turning off of n1 for stonith_admin.7@n2 pending\n"
        );
        let full = shown(FencingDisplay { succeeded: true, full: true, ..display.clone() }, true);
        let lines: Vec<&str> = full.lines().collect();
        assert_eq!(lines.len(), 5, "{full}");
        assert_eq!(lines[0], "Fencing History:");
        assert_eq!(lines[1], "  * turning off of n1 pending: client=stonith_admin.7, origin=n2");
        assert_eq!(
            lines[2],
            "  * reboot of n1 successful: delegate=n3, client=stonith_admin.7, origin=n2, completed='1970-01-01 \
             00:16:40.123456Z'"
        );
        let mut elements = Report::of_elements("all");
        let whole = FencingDisplay { succeeded: true, ..display.clone() };
        whole.write_failed(Wording::default(), &mut false, &mut elements);
        whole.write_others(Wording::default(), &mut false, &mut elements);
        // A partial history is not written.
        display.write_others(Wording::default(), &mut false, &mut elements);
        let text = elements.elements().expect("a report of elements").write();
        let events: Vec<&str> = text.lines().map(str::trim).collect();
        assert_eq!(events.len(), 8, "{text}");
        assert_eq!(events[1], "<fence_history>");
        assert_eq!(
            events[4],
            r#"<fence_event action="reboot" target="n1" client="stonith_admin.7" origin="n2" status="failed" exit-reason="Agent exited with error" delegate="n3" completed="1970-01-01 00:15:00Z"/>"#
        );
        let unread = FencingDisplay { history: Some(Err("no answer".into())), ..display };
        assert_eq!(shown(unread, false), "Failed Fencing Actions:\n  * Failed to get fencing history: no answer\n");
        assert_eq!(shown(FencingDisplay::default(), false), "");
    }
}
