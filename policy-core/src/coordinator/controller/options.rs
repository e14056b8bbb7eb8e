//! The cluster options that controllers read ([CT-1.7]).

use crate::scheduler::config::cluster_option;
use cib_core::rules::{
    Context, DateTime, Evaluation, HealthScores, Rules, Score, is_true, parse_interval, parse_percentage,
};
use cib_core::xml::Document;
use std::collections::BTreeMap;
use std::time::Duration;

/// Options of the cluster as the controller uses them.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs)] // each is the option of that name
pub struct ControllerOptions {
    pub dc_deadtime: Duration,
    pub election_timeout: Duration,
    pub integration_timeout: Duration,
    pub finalization_timeout: Duration,
    pub shutdown_escalation: Duration,
    pub recheck_interval: Duration,
    pub transition_delay: Duration,
    pub node_pending_timeout: Duration,
    pub node_action_limit: usize,
    /// `load-threshold` as a share of one processor.
    pub load_threshold: f64,
    pub shutdown_lock: bool,
    pub fencing_max_attempts: u32,
    /// `fencing-reaction` is `panic`.
    pub fencing_panics: bool,
    /// `no-quorum-policy` is `fence` or `suicide`.
    pub fence_without_quorum: bool,
    /// `no-quorum-policy` is `ignore`.
    pub ignores_quorum: bool,
}

impl Default for ControllerOptions {
    /// The options of a configuration that sets none.
    fn default() -> Self {
        Self::of(|_| None)
    }
}

impl ControllerOptions {
    /// Reads the options of a document at an epoch second, in UTC, and whether the cluster has a name. An invalid value
    /// counts as the default; the scheduler reports it ([`Model::messages`](crate::scheduler::model::Model::messages)).
    pub fn read(doc: &Document, epoch: u64) -> (Self, bool) {
        Self::read_at(doc, moment(epoch, 0))
    }

    /// The value of one cluster option at an epoch second, also if it has no field here. The default, if no valid value
    /// is set.
    pub fn value(doc: &Document, epoch: u64, name: &str) -> String {
        let values = properties(doc, moment(epoch, 0));
        cluster_option(name, |name| values.get(name).copied()).to_owned()
    }

    pub(super) fn read_at(doc: &Document, now: DateTime) -> (Self, bool) {
        let values = properties(doc, now);
        (Self::of(|name| values.get(name).copied()), values.contains_key("cluster-name"))
    }

    /// The options, from a function that returns the configured value of a name.
    fn of<'a>(get: impl Fn(&str) -> Option<&'a str>) -> Self {
        let text = |name: &str| cluster_option(name, &get);
        let duration = |name: &str| Duration::from_millis(parse_interval(text(name)).unwrap_or(0).into());
        let number = |name: &str| Score::parse(text(name), &HealthScores::default()).map_or(0, |score| score.get());
        let is = |name: &str, words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(text(name)));
        let percent = parse_percentage(text("load-threshold")).unwrap_or(0).min(10_000);
        ControllerOptions {
            dc_deadtime: duration("dc-deadtime"),
            election_timeout: duration("election-timeout"),
            integration_timeout: duration("join-integration-timeout"),
            finalization_timeout: duration("join-finalization-timeout"),
            shutdown_escalation: duration("shutdown-escalation"),
            recheck_interval: duration("cluster-recheck-interval"),
            transition_delay: duration("transition-delay"),
            node_pending_timeout: duration("node-pending-timeout"),
            node_action_limit: usize::try_from(number("node-action-limit")).unwrap_or(0),
            load_threshold: percent as f64 / 100.0,
            shutdown_lock: is_true(Some(text("shutdown-lock"))),
            fencing_max_attempts: u32::try_from(number("fencing-max-attempts")).unwrap_or(1),
            fencing_panics: is("fencing-reaction", &["panic"]),
            fence_without_quorum: is("no-quorum-policy", &["fence", "suicide"]),
            ignores_quorum: is("no-quorum-policy", &["ignore"]),
        }
    }
}

/// An epoch second as a date.
pub(super) fn moment(epoch: u64, utc_offset: i32) -> DateTime {
    DateTime::from_epoch(i64::try_from(epoch).unwrap_or(i64::MAX), utc_offset)
}

pub(super) fn properties(doc: &Document, now: DateTime) -> BTreeMap<&str, &str> {
    let mut values = BTreeMap::new();
    let context = Context::at(now);
    if let Some(config) = doc.path(doc.root(), &["configuration", "crm_config"]) {
        let set = "cluster_property_set";
        let preferred = Some("cib-bootstrap-options");
        Rules::new(doc).unpack(config, set, &context, &mut Evaluation::default(), &mut values, preferred);
    }
    values
}
