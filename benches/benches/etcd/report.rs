//! Medians and ratios over the rounds, as Markdown tables.

use crate::cluster::System;
use std::fmt;
use std::time::Duration;

/// Rates are per second, and times in milliseconds.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Metric {
    Rate,
    P50,
    P99,
    Gap,
    TimeWithWrites,
    TimeWithLease,
    LostLeases,
}

impl Metric {
    pub(crate) fn format(self, value: f64) -> String {
        match self {
            Metric::Rate | Metric::LostLeases => format!("{value:.0}"),
            Metric::P50 | Metric::P99 => format!("{value:.2} ms"),
            Metric::Gap => format!("{value:.0} ms"),
            Metric::TimeWithWrites | Metric::TimeWithLease => format!("{value:.1} %"),
        }
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Metric::Rate => "writes/s",
            Metric::P50 => "p50",
            Metric::P99 => "p99",
            Metric::Gap => "longest gap",
            Metric::TimeWithWrites => "time with writes",
            Metric::TimeWithLease => "time with a lease holder",
            Metric::LostLeases => "interrupted leases",
        })
    }
}

pub(crate) fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

/// The quantile at `fraction` of at least one value, with linear interpolation.
pub(crate) fn quantile(values: &[f64], fraction: f64) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_unstable_by(f64::total_cmp);
    let rank = (sorted.len() - 1) as f64 * fraction;
    let (below, above) = (sorted[rank.floor() as usize], sorted[rank.ceil() as usize]);
    below + (above - below) * rank.fract()
}

/// One line of a table, with a value per system and round.
struct Series {
    row: &'static str,
    metric: Metric,
    fleet: Vec<f64>,
    etcd: Vec<f64>,
}

impl fmt::Display for Series {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Series { row, metric, fleet, etcd } = self;
        if etcd.is_empty() {
            return write!(f, "| `{row}` | {metric} | {} | | | |", metric.format(quantile(fleet, 0.5)));
        }
        let ratios: Vec<_> = fleet.iter().zip(etcd).map(|(fleet, etcd)| fleet / etcd).collect();
        let [lowest, ratio, highest] = [0.0, 0.5, 1.0].map(|fraction| quantile(&ratios, fraction));
        let [fleet, etcd] = [fleet, etcd].map(|values| metric.format(quantile(values, 0.5)));
        write!(f, "| `{row}` | {metric} | {fleet} | {etcd} | {ratio:.2} | {lowest:.2}, {highest:.2} |")
    }
}

#[derive(Default)]
pub(crate) struct Report(Vec<Series>);

impl Report {
    pub(crate) fn add(&mut self, row: &'static str, metric: Metric, system: System, value: f64) {
        let index =
            self.0.iter().position(|series| series.row == row && series.metric == metric).unwrap_or_else(|| {
                self.0.push(Series { row, metric, fleet: Vec::new(), etcd: Vec::new() });
                self.0.len() - 1
            });
        match system {
            System::Fleet => self.0[index].fleet.push(value),
            System::Etcd => self.0[index].etcd.push(value),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_load = |series: &&Series| matches!(series.metric, Metric::Rate | Metric::P50 | Metric::P99);
        let (loads, faults): (Vec<_>, Vec<_>) = self.0.iter().partition(is_load);
        for (heading, table) in [("clients", loads), ("fault", faults)] {
            if !table.is_empty() {
                writeln!(f, "\n| {heading} | metric | fleet | etcd | fleet / etcd | lowest and highest ratio |")?;
                writeln!(f, "| --- | --- | --- | --- | --- | --- |")?;
                table.iter().try_for_each(|series| writeln!(f, "{series}"))?;
            }
        }
        Ok(())
    }
}
