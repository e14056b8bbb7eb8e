//! Measures the load of this node, and reports it to the coordinator ([CT-5.7]).

use super::{ControllerOptions, Message};
use crate::coordinator::transition::{Limits, LoadMode, NodeLimit};

/// The values that a driver measures every 30 seconds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Load {
    /// The share of one processor that the CIB has used since the last measurement; 1.0 is the whole processor.
    pub cib: f64,
    /// The load average of one minute.
    pub average: f64,
    /// How many processors there are.
    pub cores: usize,
}

impl Load {
    /// The load mode for a threshold, which is a share of one processor. With 0 or less only the load of the CIB
    /// counts.
    fn mode(self, threshold: f64) -> LoadMode {
        let single = self.cores <= 1;
        let usual = if single { 0.4 } else { 0.95 };
        let c = if threshold > 0.0 { threshold.min(usual) } else { usual };
        let share = self.cib / c;
        let by_cib = match share {
            _ if share > 1.5 => LoadMode::Extreme,
            _ if share > 1.0 => LoadMode::High,
            _ if share > 0.9 => LoadMode::Medium,
            _ if share > 0.8 => LoadMode::Low,
            _ => LoadMode::Negligible,
        };
        if threshold <= 0.0 {
            return by_cib;
        }
        let t = if single { 0.6 } else { threshold * self.cores as f64 };
        let average = self.average / t;
        let by_average = match average {
            _ if average > 2.0 => LoadMode::High,
            _ if average > 1.6 => LoadMode::Medium,
            _ if average > 1.2 => LoadMode::Low,
            _ => LoadMode::Negligible,
        };
        by_cib.max(by_average)
    }
}

/// The job limits of all nodes, and the load that this one has announced.
///
/// A node announces its load only when that changes. So every node keeps the limits, and not just the coordinator.
#[derive(Clone, Debug)]
pub(super) struct Throttle {
    limits: Limits,
    announced: Option<LoadMode>,
}

impl Throttle {
    /// `default_max` is the limit of nodes that have announced none.
    pub(super) fn new(default_max: usize) -> Self {
        Throttle { limits: Limits { default_max, ..Limits::default() }, announced: None }
    }

    pub(super) fn set_default_max(&mut self, default_max: usize) {
        self.limits.default_max = default_max;
    }

    /// The announcement of this node's load, if its mode has changed.
    pub(super) fn announce(&mut self, load: Load, options: &ControllerOptions) -> Option<Message> {
        let mode = load.mode(options.load_threshold);
        if self.announced.replace(mode) == Some(mode) {
            return None;
        }
        let max = match options.node_action_limit {
            0 => 2 * load.cores.max(1),
            limit => limit,
        };
        Some(Message::Throttle { mode, max: u32::try_from(max).unwrap_or(u32::MAX) })
    }

    pub(super) fn note_announcement(&mut self, node: &str, mode: LoadMode, max: u32) {
        self.limits.nodes.insert(node.to_owned(), NodeLimit { mode, max: max as usize });
    }

    /// The limits for a pass over a graph, with this many active nodes.
    pub(super) fn limits(&mut self, active: usize) -> &Limits {
        self.limits.active = active;
        &self.limits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(cib: f64, average: f64, cores: usize, threshold: f64) -> LoadMode {
        Load { cib, average, cores }.mode(threshold)
    }

    #[test]
    fn the_higher_of_both_counts() {
        assert_eq!(mode(0.1, 0.5, 4, 0.8), LoadMode::Negligible);
        // The threshold of the CIB is the lower of 0.95 and the configured one.
        assert_eq!(mode(0.66, 0.0, 4, 0.8), LoadMode::Low);
        assert_eq!(mode(0.81, 0.0, 4, 0.8), LoadMode::High);
        assert_eq!(mode(1.3, 0.0, 4, 0.8), LoadMode::Extreme);
        // The average against 0.8 of four processors; never extreme.
        assert_eq!(mode(0.0, 3.9, 4, 0.8), LoadMode::Low);
        assert_eq!(mode(0.0, 5.2, 4, 0.8), LoadMode::Medium);
        assert_eq!(mode(0.0, 100.0, 4, 0.8), LoadMode::High);
        assert_eq!(mode(1.3, 3.9, 4, 0.8), LoadMode::Extreme);
    }

    #[test]
    fn one_processor_and_no_threshold_are_special() {
        assert_eq!(mode(0.41, 0.0, 1, 0.8), LoadMode::High);
        assert_eq!(mode(0.0, 0.75, 1, 0.8), LoadMode::Low);
        assert_eq!(mode(0.0, 100.0, 4, 0.0), LoadMode::Negligible);
        assert_eq!(mode(0.96, 100.0, 4, -1.0), LoadMode::High);
    }
}
