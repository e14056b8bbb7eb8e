//! Logs and metrics: the program's log callback, and the optional `tracing` and `metrics` crates.

use crate::Config;
use crate::config::member_list::Roster;
use crate::runtime::engine::Log;
use totem_core::quorum::LogLine;
use totem_core::wire::NodeId;

/// The severity of a log line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Level {
    Info,
    Warn,
}

/// An update to a metric.
#[derive(Clone, Copy)]
#[cfg_attr(not(feature = "metrics"), expect(dead_code))]
pub(crate) enum Sample {
    /// Increments a counter.
    Count(u64),
    /// Sets a gauge.
    Gauge(u64),
    /// Records a duration in a histogram, in seconds.
    Time(std::time::Duration),
}

impl Config {
    pub(crate) fn emit(&self, level: Level, text: &str) {
        (self.log)(text);
        #[cfg(feature = "tracing")]
        match (level, self.cluster.as_str(), self.name.as_str()) {
            (Level::Info, fleet, member) => tracing::info!(target: "metronome::fleet", fleet, member, "{text}"),
            (Level::Warn, fleet, member) => tracing::warn!(target: "metronome::fleet", fleet, member, "{text}"),
        }
        #[cfg(not(feature = "tracing"))]
        let _ = level;
    }

    /// Returns a callback that logs warnings.
    pub(crate) fn warnings(&self) -> Log {
        let config = self.clone();
        std::sync::Arc::new(move |text| config.emit(Level::Warn, text))
    }

    #[cfg(feature = "metrics")]
    pub(crate) fn measure(&self, name: &'static str, label: Option<(&'static str, &str)>, sample: Sample) {
        let labels = [("fleet", self.cluster.as_str()), ("member", self.name.as_str())].into_iter().chain(label);
        let labels: Vec<_> = labels.map(|(key, value)| metrics::Label::new(key, value.to_owned())).collect();
        match sample {
            Sample::Count(more) => metrics::counter!(name, labels).increment(more),
            Sample::Gauge(value) => metrics::gauge!(name, labels).set(value as f64),
            Sample::Time(time) => metrics::histogram!(name, labels).record(time),
        }
    }

    #[cfg(not(feature = "metrics"))]
    pub(crate) fn measure(&self, _: &'static str, _: Option<(&'static str, &str)>, _: Sample) {}
}

/// Runs a future in a span of `tracing`, if that feature is on.
macro_rules! spanned {
    ($future:expr, $level:ident, $($span:tt)*) => {{
        let future = $future;
        #[cfg(feature = "tracing")]
        let future = tracing::Instrument::instrument(
            future,
            tracing::span!(target: "metronome::fleet", tracing::Level::$level, $($span)*),
        );
        future
    }};
}
pub(crate) use spanned;

impl Roster {
    /// Logs a line from the ring.
    pub(crate) fn log_ring_line(&self, line: &LogLine) {
        if let Some(line) = reworded(line, |node| self.name(node)) {
            self.config.emit(Level::Warn, &line);
        }
    }
}

/// Rewrites a Corosync-style log line with member names. Returns `None` if the view already reports it, or it does not
/// apply to fleets.
fn reworded(line: &LogLine, name: impl Fn(NodeId) -> String) -> Option<String> {
    let LogLine { subsystem, text, .. } = line;
    if !matches!(*subsystem, "KNET" | "TOTEM")
        || [LogLine::SAME_SETTINGS, LogLine::MTU_DISCOVERY].iter().any(|words| text.contains(words))
    {
        return None;
    }
    let mut words: Vec<String> = Vec::new();
    for word in text.split(' ') {
        let number = word.trim_end_matches([':', ',']);
        match (words.last_mut(), number.parse()) {
            (Some(last), Ok(node)) if matches!(last.as_str(), "host" | "host:" | "node") => {
                *last = name(NodeId(node)) + &word[number.len()..]
            }
            _ => words.push(word.to_owned()),
        }
    }
    let ours = [
        (LogLine::NO_ACTIVE_LINKS, "cannot be reached"),
        (LogLine::RUNS_TWICE, "has a new address, or runs twice"),
        (LogLine::OTHER_KEYS, "another secret"),
        (LogLine::KEYS_UNCHANGED, "the secret is not changed"),
        ("this node", "this member"),
    ];
    Some(ours.iter().fold(words.join(" "), |text, (theirs, ours)| text.replace(theirs, ours)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ring_log_lines_use_member_names() {
        let level = totem_core::quorum::Level::Warning;
        let worded = |subsystem, text: &str| {
            reworded(&LogLine { level, subsystem, text: text.into() }, |node| format!("n{}", node.0 % 4))
        };
        assert_eq!(worded("KNET", "host: 55571 has no active links").unwrap(), "n3 cannot be reached");
        assert_eq!(
            worded("KNET", "by the clock of host 6: it was paused").unwrap(),
            "by the clock of n2: it was paused"
        );
        assert_eq!(worded("KNET", "node 5 has loaded other keys").unwrap(), "n1 has loaded another secret");
        assert_eq!(worded("QUORUM", "Members[2]: 5 6"), None);
        assert_eq!(worded("TOTEM", "sockets cannot be read").unwrap(), "sockets cannot be read");
    }
}
