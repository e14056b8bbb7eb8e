//! `metronome bench all`: all documented comparisons with Pacemaker and Corosync, in one table.

use super::{ring, schedule};
use crate::failure::Failure;
use benches::cluster::{Cluster, State};
use std::process::ExitCode;

/// A comparison. The figure of a side that could not be measured is `None`.
struct Row {
    what: &'static str,
    unit: &'static str,
    ours: Option<f64>,
    theirs: Option<f64>,
    /// Whether the larger figure is better.
    more_is_better: bool,
    method: &'static str,
}

impl Row {
    /// How many times better this side is.
    fn ratio(&self) -> Option<f64> {
        let (ours, theirs) = (self.ours?, self.theirs?);
        Some(if self.more_is_better { ours / theirs } else { theirs / ours }).filter(|ratio| ratio.is_finite())
    }

    fn line(&self) -> String {
        let figure = |value: Option<f64>| match value {
            Some(value) if value < 10.0 => format!("{value:.3} {}", self.unit),
            Some(value) => format!("{value:.0} {}", self.unit),
            None => "not measured".to_owned(),
        };
        let ratio = self.ratio().map_or("-".to_owned(), |ratio| format!("{ratio:.1}"));
        format!("{:<30} {:>14} {:>14} {ratio:>6}  {}", self.what, figure(self.ours), figure(self.theirs), self.method)
    }
}

/// `bench all`.
pub(super) fn all(args: &[String]) -> ExitCode {
    if !args.is_empty() {
        eprintln!(
            "Usage: metronome bench all\n\n\
             Measures for about a minute.\nThe comparison needs the packages pacemaker-cli-utils and corosync."
        );
        return ExitCode::from(if matches!(args[0].as_str(), "--help" | "-h") { 0 } else { 64 });
    }
    println!("{:<30} {:>14} {:>14} {:>6}  method", "what", "Metronome", "peer", "ratio");
    let cluster = Cluster { nodes: 16, instances: 2_000, state: State::OneNodeLost }.write();
    let row = Row {
        what: "schedule 2,000 instances",
        unit: "s",
        ours: schedule::quickest(&cluster).map(|time| time.as_secs_f64()),
        theirs: schedule::pacemaker(&cluster).map(|told| told.seconds),
        more_is_better: false,
        method: "16 nodes, one lost: the quickest of 3 schedules, beside 'crm_simulate --profile'",
    };
    println!("{}", row.line());
    let (ours, theirs) = match ring::compare(64, 3) {
        Ok(figures) => figures,
        Err(error) => return Failure::new(format!("the ring could not be measured: {error}"), 1).exit("bench all"),
    };
    let row = Row {
        what: "ordered messages of 64 bytes",
        unit: "/s",
        ours: ours.map(|f| f.0),
        theirs: theirs.map(|f| f.0),
        more_is_better: true,
        method: "one sender in a ring of three, for 3 s, beside a client of three corosync daemons",
    };
    println!("{}", row.line());
    let row = Row {
        what: "their latency",
        unit: "us",
        ours: ours.map(|f| f.1),
        theirs: theirs.map(|f| f.1),
        more_is_better: false,
        method: "the median of single messages, from sending to their return to the sender",
    };
    println!("{}", row.line());
    ExitCode::SUCCESS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_says_how_many_times_better() {
        let row =
            |ours, theirs, more_is_better| Row { what: "x", unit: "s", ours, theirs, more_is_better, method: "m" };
        assert_eq!(row(Some(0.5), Some(2.0), false).ratio(), Some(4.0));
        assert_eq!(row(Some(900.0), Some(100.0), true).ratio(), Some(9.0));
        assert!(row(Some(1.0), None, true).line().contains("not measured"), "a side that is not installed is told");
    }
}
