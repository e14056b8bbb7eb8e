//! The options of a cluster: one table for all code that reads, checks, completes or lists them [IN-8.2, TD-7.6].
//!
//! ```
//! use cib_core::options::cluster_option;
//!
//! let option = cluster_option("stonith-timeout").expect("an older name of fencing-timeout");
//! assert_eq!((option.name, option.default), ("fencing-timeout", Some("60s")));
//! assert!(option.accepts("2min") && !option.accepts("soon"));
//! ```

use crate::rules::{TimeError, parse_boolean, parse_integer, parse_interval, parse_milliseconds, parse_percentage};

/// The type of an option's value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Kind {
    /// Any text.
    Text,
    /// A release.
    Version,
    /// `true` or `false`, and the other words for these.
    Boolean,
    /// A time.
    Duration,
    /// A time to wait for other nodes. Less than a second is refused: they could not answer, and the cluster would ask
    /// them again and again.
    Wait,
    /// The interval of something that is repeated: 0 for never, or long enough for a pause.
    Interval,
    /// A time, or another text that the daemon which reads it accepts.
    Timeout,
    /// A number, or an infinity.
    Integer,
    /// A number or an infinity that is added to scores.
    Score,
    /// A score above 0.
    Positive,
    /// A number that is not negative.
    Number,
    /// A percentage, such as `80%`.
    Percentage,
    /// One of these words, in any letter case.
    OneOf(&'static [&'static str]),
    /// One of these words, in exactly this spelling.
    Exactly(&'static [&'static str]),
    /// One of these words; any other text counts as the first.
    Either(&'static [&'static str]),
}

impl Kind {
    /// The name of the type in lists for programs.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Kind::Text => "string",
            Kind::Version => "version",
            Kind::Boolean => "boolean",
            Kind::Duration | Kind::Wait | Kind::Interval => "duration",
            Kind::Timeout => "timeout",
            Kind::Integer => "integer",
            Kind::Score | Kind::Positive => "score",
            Kind::Number => "nonnegative_integer",
            Kind::Percentage => "percentage",
            Kind::OneOf(_) | Kind::Exactly(_) | Kind::Either(_) => "select",
        }
    }

    /// The possible words, if the type has a fixed list.
    #[must_use]
    pub fn choices(self) -> &'static [&'static str] {
        match self {
            Kind::OneOf(words) | Kind::Exactly(words) | Kind::Either(words) => words,
            _ => &[],
        }
    }

    fn accepts(self, value: &str) -> bool {
        let infinite = matches!(value, "INFINITY" | "+INFINITY" | "-INFINITY");
        match self {
            Kind::Text | Kind::Version | Kind::Timeout | Kind::Number | Kind::Either(_) => true,
            Kind::Boolean => parse_boolean(value).is_some(),
            Kind::Duration => duration(value).is_some(),
            Kind::Wait => duration(value).is_some_and(|ms| ms >= 1000),
            Kind::Interval => duration(value).is_some_and(|ms| ms == 0 || ms >= 1000),
            Kind::Integer | Kind::Score => infinite || parse_integer(value).is_some(),
            Kind::Positive => matches!(value, "INFINITY" | "+INFINITY") || parse_integer(value).is_some_and(|v| v > 0),
            Kind::Percentage => parse_percentage(value).is_some(),
            Kind::OneOf(words) => words.iter().any(|w| w.eq_ignore_ascii_case(value)),
            Kind::Exactly(words) => words.contains(&value),
        }
    }
}

/// A duration in milliseconds. Unlike an operation's interval, it must fit into 64 bits.
fn duration(text: &str) -> Option<u32> {
    let endless = matches!(parse_milliseconds(text), Err(TimeError::OutOfRange { .. }));
    parse_interval(text).ok().filter(|_| !endless)
}

/// The part of the cluster that reads an option.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Reader {
    /// The scheduler, which decides where resources run.
    Scheduler,
    /// The controller, which manages the membership and executes decisions.
    Controller,
    /// The cluster information base, which holds the configuration.
    Cib,
    /// No part of the cluster. People and programs keep notes in it.
    Nobody,
}

/// The category of an option in listings.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Category {
    /// For everybody.
    Plain,
    /// The cluster sets the option itself.
    Generated,
    /// For experts.
    Advanced,
    /// Deprecated: a later release will not have it.
    Deprecated,
}

/// An option of a cluster.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct ClusterOption {
    /// The option's name.
    pub name: &'static str,
    /// The older name, which still works.
    pub older_name: Option<&'static str>,
    /// What its value may be.
    pub kind: Kind,
    /// The value that counts if it is not set, or set to something impossible.
    pub default: Option<&'static str>,
    /// The component that reads the option.
    pub reader: Reader,
    /// Who should use the option.
    pub category: Category,
    /// The first release, or line of releases, of Pacemaker that has the name, if there are older ones in use without
    /// it.
    pub since: Option<&'static str>,
    /// One sentence about what it does.
    pub about: &'static str,
    /// Whether only Metronome has the option.
    pub is_extension: bool,
}

impl ClusterOption {
    /// Whether a value is possible.
    #[must_use]
    pub fn accepts(&self, value: &str) -> bool {
        self.kind.accepts(value)
    }

    /// Whether this is its present or its older name.
    #[must_use]
    pub fn is_called(&self, name: &str) -> bool {
        self.name == name || self.older_name == Some(name)
    }

    const fn since(mut self, release: &'static str) -> ClusterOption {
        self.since = Some(release);
        self
    }

    const fn extension(mut self) -> ClusterOption {
        self.is_extension = true;
        self
    }

    const fn once(mut self, older_name: &'static str) -> ClusterOption {
        self.older_name = Some(older_name);
        self.since("3.0")
    }
}

const fn option(
    name: &'static str,
    kind: Kind,
    default: &'static str,
    reader: Reader,
    category: Category,
    about: &'static str,
) -> ClusterOption {
    let default = if default.is_empty() { None } else { Some(default) };
    ClusterOption { name, older_name: None, kind, default, reader, category, since: None, about, is_extension: false }
}

use Category::{Advanced, Deprecated, Generated, Plain};
use Kind::{
    Boolean, Duration, Either, Exactly, Integer, Interval, Number, OneOf, Percentage, Positive, Score, Text, Timeout,
    Version, Wait,
};
use Reader::{Cib, Controller, Nobody, Scheduler};

/// All options of a cluster, in the order in which they are listed and checked.
#[rustfmt::skip]
pub const CLUSTER_OPTIONS: &[ClusterOption] = &[
    option("dc-version", Version, "", Controller, Generated, "The release that the DC runs"),
    option("cluster-infrastructure", Text, "", Controller, Generated, "The messaging layer of the cluster"),
    option("cluster-name", Text, "", Scheduler, Plain,
        "A name for the cluster; rules can ask for it as the node attribute #cluster-name"),
    option("dc-deadtime", Wait, "20s", Controller, Plain,
        "How long a starting node waits to hear from others before it starts an election"),
    option("cluster-recheck-interval", Interval, "15min", Controller, Plain,
        "How often the cluster runs the scheduler even if nothing happens: rules with dates and expired failures take \
         effect no later than this"),
    option("election-timeout", Wait, "2min", Controller, Advanced, "How long the election of the DC may take"),
    option("shutdown-escalation", Duration, "20min", Controller, Advanced,
        "A node that cannot stop its resources within this time leaves anyway"),
    option("join-integration-timeout", Wait, "3min", Controller, Advanced,
        "How long the DC waits for the others to join"),
    option("join-finalization-timeout", Wait, "30min", Controller, Advanced,
        "How long the DC waits for joining nodes to report their resources"),
    option("transition-delay", Duration, "0s", Controller, Advanced,
        "How long to wait for further events before starting a transition"),
    option("concurrent-transitions", Boolean, "true", Controller, Advanced,
        "Whether the cluster reacts to new events while slow actions on unrelated resources are running").extension(),
    option("no-quorum-policy", OneOf(&["stop", "freeze", "ignore", "demote", "fence", "suicide"]), "stop", Scheduler,
        Plain,
        "What a partition of the cluster does when it has no quorum"),
    option("shutdown-lock", Boolean, "false", Scheduler, Plain,
        "Whether resources wait for a node that was shut down properly instead of moving away").since("2.0.4"),
    option("shutdown-lock-limit", Duration, "0", Scheduler, Plain,
        "How long a shutdown lock lasts; 0 is until the node is back").since("2.0.4"),
    option("enable-acl", Boolean, "false", Cib, Plain,
        "Whether the section 'acls' decides who may read and change what"),
    option("symmetric-cluster", Boolean, "true", Scheduler, Plain,
        "Whether resources may run on any node, or only where a location constraint lets them"),
    option("maintenance-mode", Boolean, "false", Scheduler, Plain,
        "The cluster leaves all resources alone: it neither starts, stops nor monitors them"),
    option("start-failure-is-fatal", Boolean, "true", Scheduler, Plain,
        "Whether one failed start bans a resource from the node, or migration-threshold decides"),
    option("enable-startup-probes", Boolean, "true", Scheduler, Deprecated,
        "Whether the cluster probes resources on a node that joins"),
    option("fence-remote-without-quorum", Boolean, "false", Scheduler, Advanced,
        "Whether a partition without quorum may fence remote nodes").since("3.0"),
    option("fencing-enabled", Boolean, "true", Scheduler, Advanced,
        "Whether nodes that do not answer are fenced before their resources are recovered. Without it data can be \
         damaged").once("stonith-enabled"),
    option("fencing-action", Exactly(&["reboot", "off"]), "reboot", Scheduler, Plain,
        "The action that is used to fence a node").once("stonith-action"),
    option("fencing-reaction", Either(&["stop", "panic"]), "stop", Controller, Plain,
        "What a node does if it learns of its own fencing while it still runs").once("fence-reaction"),
    option("fencing-timeout", Wait, "60s", Scheduler, Plain, "How long fencing may take").once("stonith-timeout"),
    option("have-watchdog", Boolean, "false", Scheduler, Generated,
        "Whether the nodes have watchdogs that can stand in for a fence device"),
    option("fencing-watchdog-timeout", Timeout, "0", Controller, Plain,
        "After so long a lost node is taken for reset by its watchdog; 0 is never, a negative value twice the \
         watchdog's own time").once("stonith-watchdog-timeout"),
    option("fencing-max-attempts", Positive, "10", Controller, Plain,
        "How often fencing of a node may fail before the cluster stops trying at once").once("stonith-max-attempts"),
    option("concurrent-fencing", Boolean, "true", Scheduler, Deprecated,
        "Whether several nodes are fenced at the same time"),
    option("startup-fencing", Boolean, "true", Scheduler, Advanced,
        "Whether nodes are fenced that have not been seen since the cluster started. Without it data can be damaged"),
    option("priority-fencing-delay", Duration, "0", Scheduler, Plain,
        "Fencing of the node with the more important resources waits so long, so that it wins when two nodes lose each \
         other").since("2.0.4"),
    option("node-pending-timeout", Duration, "0", Scheduler, Plain,
        "A node that has joined the ring but not the cluster is fenced after this time; 0 is never").since("2.1.7"),
    option("cluster-delay", Duration, "60s", Scheduler, Plain,
        "How long a message through the whole cluster may take, in addition to the duration of the action"),
    option("load-threshold", Percentage, "80%", Controller, Plain,
        "Above this processor load, a node gets fewer actions at once"),
    option("node-action-limit", Integer, "0", Controller, Plain,
        "How many actions a node carries out at once; 0 is twice its processors"),
    option("batch-limit", Integer, "0", Scheduler, Plain,
        "How many actions the cluster carries out at once; 0 lets the load decide"),
    option("migration-limit", Integer, "-1", Scheduler, Plain,
        "How many live migrations a node takes part in at once; -1 is any number"),
    option("cluster-ipc-limit", Number, "", Nobody, Deprecated, "Ignored"),
    option("stop-all-resources", Boolean, "false", Scheduler, Plain, "Stop every resource and start none"),
    option("stop-removed-resources", Boolean, "true", Scheduler, Deprecated,
        "Whether resources are stopped when they are removed from the configuration").once("stop-orphan-resources"),
    option("cancel-removed-actions", Boolean, "true", Scheduler, Deprecated,
        "Whether recurring actions end when they are taken out of the configuration").once("stop-orphan-actions"),
    option("pe-error-series-max", Integer, "-1", Scheduler, Plain,
        "How many scheduler inputs with errors are kept; -1 is all"),
    option("pe-warn-series-max", Integer, "5000", Scheduler, Plain,
        "How many scheduler inputs with warnings are kept; -1 is all"),
    option("pe-input-series-max", Integer, "4000", Scheduler, Plain,
        "How many other scheduler inputs are kept; -1 is all"),
    option("node-health-strategy", OneOf(&["none", "migrate-on-red", "only-green", "progressive", "custom"]), "none",
        Scheduler, Plain,
        "What node attributes that begin with #health do to the resources of a node"),
    option("node-health-base", Score, "0", Scheduler, Plain,
        "The base health score of a node with the strategy 'progressive'"),
    option("node-health-green", Score, "0", Scheduler, Plain,
        "The score of a green health attribute, with 'custom' or 'progressive'"),
    option("node-health-yellow", Score, "0", Scheduler, Plain,
        "The score of a yellow health attribute, with 'custom' or 'progressive'"),
    option("node-health-red", Score, "-INFINITY", Scheduler, Plain,
        "The score of a red health attribute, with 'custom' or 'progressive'"),
    option("placement-strategy", OneOf(&["default", "utilization", "minimal", "balanced"]), "default", Scheduler, Plain,
        "Whether the capacity of nodes decides where resources run"),
];

/// The option with this present or older name.
#[must_use]
pub fn cluster_option(name: &str) -> Option<&'static ClusterOption> {
    CLUSTER_OPTIONS.iter().find(|option| option.is_called(name))
}

/// The default of an option; empty if it has none or is not known.
#[must_use]
pub fn default_of(name: &str) -> &'static str {
    cluster_option(name).and_then(|option| option.default).unwrap_or_default()
}

const fn count() -> usize {
    let (mut at, mut count) = (0, 0);
    while at < CLUSTER_OPTIONS.len() {
        count += if CLUSTER_OPTIONS[at].older_name.is_some() { 2 } else { 1 };
        at += 1;
    }
    count
}

const fn names() -> [&'static str; count()] {
    let mut names = [""; count()];
    let (mut at, mut to) = (0, 0);
    while at < CLUSTER_OPTIONS.len() {
        names[to] = CLUSTER_OPTIONS[at].name;
        to += 1;
        if let Some(older) = CLUSTER_OPTIONS[at].older_name {
            names[to] = older;
            to += 1;
        }
        at += 1;
    }
    names
}

/// The names of all options, each older name after the present one.
pub const CLUSTER_OPTION_NAMES: &[&str] = &names();

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_valid_and_names_are_unique() {
        for option in CLUSTER_OPTIONS {
            assert!(option.default.is_none_or(|default| option.accepts(default)), "{}", option.name);
        }
        let mut names = CLUSTER_OPTION_NAMES.to_vec();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), CLUSTER_OPTION_NAMES.len());
        assert!(names.contains(&"stonith-enabled") && names.contains(&"fencing-enabled"));
    }

    #[test]
    fn values_are_validated_by_kind() {
        for (name, good, bad) in [
            ("load-threshold", "80%", "80"),
            ("dc-deadtime", "1s", "999ms"),
            ("cluster-recheck-interval", "0", "5ms"),
            ("fencing-action", "off", "OFF"),
            ("no-quorum-policy", "Freeze", "melt"),
            ("fencing-max-attempts", "INFINITY", "0"),
            ("node-health-red", "-INFINITY", "red"),
            ("shutdown-lock-limit", "0", "-1"),
        ] {
            let option = cluster_option(name).unwrap();
            assert!(option.accepts(good) && !option.accepts(bad), "{name}");
        }
        assert_eq!(default_of("stop-orphan-actions"), "true");
        assert_eq!(default_of("nosuch"), "");
    }
}
