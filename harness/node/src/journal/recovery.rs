//! Finds out from a journal how long the cluster needed to recover from faults.

use std::collections::BTreeMap;

use super::{Entry, Kind, Severity, Step};

/// A fault, and the time until the cluster had dealt with it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovery {
    /// When the cluster noticed it: milliseconds since 1970.
    pub begin: i64,
    /// When everything that was decided because of it was done.
    pub end: i64,
    /// The first event that the cluster noticed.
    pub fault: String,
}

/// Finds recoveries in the journal of a coordinator, entry by entry.
#[derive(Clone, Debug, Default)]
pub struct Recoveries {
    open: Option<(i64, String)>,
    /// The resource that failed first, until it runs again.
    first_failed: Option<String>,
    /// Whether that resource runs again. Its coordinator may have been lost before it could report the end.
    recovered: bool,
    /// Whether anything was started since the fault.
    started: bool,
    /// Whether fencing has failed in this transition, which still counts that action as completed.
    unfenced: bool,
    /// Resources that have failed and were not started since.
    failed: BTreeMap<String, Failure>,
}

/// The last failure of a resource.
#[derive(Clone, Debug)]
struct Failure {
    time: i64,
    text: String,
    /// Whether the resource is known to be stopped. A failure may also be ignored.
    down: bool,
}

impl Recoveries {
    /// Handles the next entry. Returns a recovery that ends with it. A fault that needed no action does not count, nor
    /// does one that leaves its resource stopped.
    pub fn take(&mut self, entry: &Entry) -> Option<Recovery> {
        let lost = entry.kind == Kind::Node && entry.operation.as_deref() == Some("lost");
        let failed = entry.kind == Kind::Resource && entry.severity == Severity::Error;
        if (lost || failed) && (self.open.is_none() || self.recovered || (lost && self.is_down())) {
            self.open = Some((entry.time, entry.text.clone()));
            (self.first_failed, self.recovered, self.started) = (entry.resource.clone(), false, false);
        }
        self.follow(entry, failed);
        self.unfenced |= entry.kind == Kind::Fencing && entry.severity == Severity::Error && self.open.is_some();
        let end = entry.transition.as_ref().filter(|transition| transition.step == Step::End)?;
        if std::mem::take(&mut self.unfenced) {
            return None;
        }
        // If actions were skipped or could not be done, another decision follows.
        let [completed, 0, 0] = end.tally? else { return None };
        // Nodes that stop their resources after losing quorum recover nothing.
        let gives_up = !entry.quorate && !entry.ring.is_empty() && !self.started;
        if completed > 0 && (gives_up || self.is_down()) {
            return None;
        }
        self.recovered = false;
        let (begin, fault) = self.open.take()?;
        (completed > 0).then_some(Recovery { begin, end: entry.time, fault })
    }

    /// Keeps track of which resources have failed, and whether they run again.
    fn follow(&mut self, entry: &Entry, failed: bool) {
        let (Some(resource), Some(operation), Some(_)) = (&entry.resource, &entry.operation, &entry.result) else {
            return;
        };
        match operation.as_str() {
            _ if failed => {
                let failure = Failure { time: entry.time, text: entry.text.clone(), down: operation == "start" };
                self.failed.insert(resource.clone(), failure);
            }
            "start" | "promote" => {
                self.failed.remove(resource);
                self.started = true;
                self.recovered |= self.first_failed == entry.resource;
            }
            "stop" if self.open.is_some() => {
                self.failed.get_mut(resource).into_iter().for_each(|failure| failure.down = true)
            }
            _ => {}
        }
    }

    /// Whether a resource that has failed since the open fault is stopped.
    fn is_down(&self) -> bool {
        self.open().is_some_and(|(begin, _)| self.unrecovered().any(|(_, time, _)| time >= begin))
    }

    /// Resources that have stayed stopped since a failure: the name, the time of the failure in milliseconds since
    /// 1970, and its text.
    pub fn unrecovered(&self) -> impl Iterator<Item = (&str, i64, &str)> {
        let down = self.failed.iter().filter(|(_, failure)| failure.down);
        down.map(|(resource, failure)| (resource.as_str(), failure.time, failure.text.as_str()))
    }

    /// A fault that the cluster has not dealt with yet, and since when.
    pub fn open(&self) -> Option<(i64, &str)> {
        self.open.as_ref().map(|(begin, fault)| (*begin, fault.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::Transition;

    #[test]
    fn a_recovery_lasts_until_all_is_done() {
        let at = |time, entry: Entry| Entry { time, ..entry };
        let lost = Entry { operation: Some("lost".to_owned()), ..Entry::new("n1", Kind::Node, "n2 is lost") };
        let end = |tally| {
            let transition = Some(Transition { step: Step::End, tally: Some(tally), ..Transition::default() });
            Entry { transition, ..Entry::new("n1", Kind::Transition, "end") }
        };
        let mut recoveries = Recoveries::default();
        assert_eq!(recoveries.take(&at(1, end([3, 0, 0]))), None);
        assert_eq!(recoveries.take(&at(5, lost.clone())), None);
        assert_eq!(recoveries.take(&at(6, lost.clone())), None);
        assert_eq!(recoveries.take(&at(7, end([1, 2, 0]))), None);
        assert_eq!(recoveries.open(), Some((5, "n2 is lost")));
        let over = recoveries.take(&at(9, end([2, 0, 0]))).unwrap();
        assert_eq!((over.begin, over.end), (5, 9));
        recoveries.take(&at(11, lost));
        assert_eq!((recoveries.take(&at(12, end([0; 3]))), recoveries.open()), (None, None));
        // The coordinator is lost after it has ordered the restart of a failed resource.
        let of_web = |operation: &str, severity| {
            let result = Some(crate::journal::Outcome::default());
            Entry {
                operation: Some(operation.to_owned()),
                severity,
                result,
                ..Entry::new("n1", Kind::Resource, "web").about("web")
            }
        };
        recoveries.take(&at(20, of_web("monitor", Severity::Error)));
        recoveries.take(&at(21, of_web("start", Severity::Notice)));
        recoveries
            .take(&at(30, Entry { operation: Some("lost".to_owned()), ..Entry::new("n2", Kind::Node, "n1 is lost") }));
        assert_eq!(recoveries.take(&at(31, end([2, 0, 0]))).unwrap().begin, 30);
    }

    #[test]
    fn a_start_that_fails_everywhere_is_no_recovery() {
        let start = |time, severity| Entry {
            time,
            severity,
            operation: Some("start".to_owned()),
            result: Some(crate::journal::Outcome::default()),
            ..Entry::new("n1", Kind::Resource, "port in use").about("web")
        };
        let end = |time, completed| {
            let transition =
                Some(Transition { step: Step::End, tally: Some([completed, 0, 0]), ..Transition::default() });
            Entry { time, transition, ..Entry::new("n1", Kind::Transition, "end") }
        };
        let after = |second| {
            let mut recoveries = Recoveries::default();
            let entries = [start(1, Severity::Error), end(2, 1), start(3, second), end(4, 2), end(5, 0)];
            let found: Vec<_> =
                entries.iter().filter_map(|entry| recoveries.take(entry)).map(|one| (one.begin, one.end)).collect();
            (found, recoveries.unrecovered().count())
        };
        assert_eq!(after(Severity::Error), (vec![], 1));
        assert_eq!(after(Severity::Notice), (vec![(1, 4)], 0));
    }

    #[test]
    fn fencing_that_fails_is_no_recovery() {
        let entry = |fields| Entry::read(&format!(r#"{{"time":1,"node":"n1",{fields}}}"#)).unwrap();
        let (lost, failed) = (r#""kind":"node","operation":"lost""#, r#""kind":"fencing","severity":"error""#);
        let end = r#""transition":{"step":"end","tally":[1,0,0]}"#;
        let mut recoveries = Recoveries::default();
        let found = [lost, failed, end, end].map(|fields| recoveries.take(&entry(fields)).is_some());
        assert_eq!(found, [false, false, false, true]);
    }
}
