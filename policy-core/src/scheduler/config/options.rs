//! Cluster options [IN-8].

use super::sets::{Mode, Scope, evaluate_preferring};
use crate::scheduler::model::{HealthStrategy, Level, Message, Model, PlacementStrategy, QuorumPolicy, Score, TextMap};
use crate::scheduler::strict::Strict;
use cib_core::options::{self, ClusterOption};
use cib_core::rules::{parse_boolean, parse_integer, parse_interval};

/// The result of looking up an option.
struct Found<'a> {
    /// The effective value.
    value: Option<&'a str>,
    /// The old name, if it was configured under that.
    alias: Option<&'static str>,
    /// The configured value, if it is invalid.
    refused: Option<&'a str>,
}

impl<'a> Found<'a> {
    /// The value of an option under its name, its older name, its default [IN-8.1].
    fn of(option: &ClusterOption, get: impl Fn(&str) -> Option<&'a str>) -> Found<'a> {
        let (mut given, mut alias) = (get(option.name), None);
        if given.is_none() {
            given = option.older_name.and_then(&get);
            alias = option.older_name.filter(|_| given.is_some());
        }
        let works = given.filter(|text| option.accepts(text));
        Found { value: works.or(option.default), alias, refused: given.filter(|_| works.is_none()) }
    }
}

/// The effective value of a cluster option; `get` returns the configured value of a name. For an invalid value it is
/// the default [IN-8.1]. Empty for unset options without default, and for unknown names.
pub(crate) fn cluster_option<'a>(name: &str, get: impl Fn(&str) -> Option<&'a str>) -> &'a str {
    options::cluster_option(name).and_then(|option| Found::of(option, get).value).unwrap_or_default()
}

/// The configured options.
struct Values(TextMap);

impl Values {
    fn configured<'a>(&self, m: &'a Model, name: &str) -> Option<&'a str> {
        Some(m.text(self.0.get(m.symbols.find(name)?)?))
    }

    /// The effective value.
    fn text<'a>(&self, m: &'a Model, name: &str) -> &'a str {
        cluster_option(name, |name| self.configured(m, name))
    }

    fn is(&self, m: &Model, name: &str) -> bool {
        parse_boolean(self.text(m, name)) == Some(true)
    }

    fn duration(&self, m: &Model, name: &str) -> u32 {
        parse_interval(self.text(m, name)).unwrap_or(0)
    }

    fn score(&self, m: &Model, name: &str) -> Score {
        match self.text(m, name) {
            "INFINITY" | "+INFINITY" => Score::INFINITY,
            "-INFINITY" => Score::NEG_INFINITY,
            text => Score::clamped(parse_integer(text).unwrap_or(0)),
        }
    }
}

/// Reads the options, and sets everything that follows from them.
pub(super) fn unpack(m: &mut Model) {
    let mut configured = TextMap::new();
    if let Some(section) = super::section(&m.config, "crm_config") {
        let preferred = Some("cib-bootstrap-options");
        evaluate_preferring(
            m,
            section,
            "cluster_property_set",
            Scope::default(),
            Mode::Own,
            preferred,
            &mut configured,
        );
    }
    let values = Values(configured);
    check(m, &values);
    store(m, &values);
    m.strict = Strict::read(|name| values.configured(m, name).unwrap_or_default());
    set_health(m, &values);
    m.options.no_quorum_policy = quorum_policy(m, values.text(m, "no-quorum-policy").to_owned());
    if !m.quorate && m.options.no_quorum_policy != QuorumPolicy::Ignore {
        m.tell(Level::Warning, "Fencing and resource management disabled due to lack of quorum");
    }
}

/// Reports older names and invalid values [IN-8.1].
fn check(m: &mut Model, values: &Values) {
    for option in options::CLUSTER_OPTIONS {
        let Found { alias, refused, .. } = Found::of(option, |name| values.configured(m, name));
        let refused = refused.map(str::to_owned);
        if let Some(alias) = alias {
            m.config_warning(format!(
                "Support for legacy name '{alias}' for cluster option '{}' is deprecated and will be removed in a \
                 future release",
                option.name
            ));
        }
        if let Some(text) = refused {
            m.config_error(format!(
                "Using default value for cluster option '{}' because '{text}' is invalid",
                option.name
            ));
        }
    }
}

fn store(m: &mut Model, values: &Values) {
    let text = |m: &mut Model, name: &str| {
        let text = values.text(m, name).to_owned();
        m.symbols.intern(&text)
    };
    m.options.cluster_name = m.symbols.find("cluster-name").and_then(|name| values.0.get(name));
    m.options.shutdown_lock = values.is(m, "shutdown-lock");
    m.options.shutdown_lock_limit_ms =
        if m.options.shutdown_lock { values.duration(m, "shutdown-lock-limit") } else { 0 };
    m.options.symmetric_cluster = values.is(m, "symmetric-cluster");
    m.options.maintenance_mode = values.is(m, "maintenance-mode");
    m.options.start_failure_is_fatal = values.is(m, "start-failure-is-fatal");
    m.options.enable_startup_probes = values.is(m, "enable-startup-probes");
    m.options.fence_remote_without_quorum = values.is(m, "fence-remote-without-quorum");
    m.options.fencing_enabled = values.is(m, "fencing-enabled");
    m.options.fencing_action = text(m, "fencing-action");
    m.options.fencing_timeout = text(m, "fencing-timeout");
    m.options.fencing_timeout_ms = values.duration(m, "fencing-timeout");
    m.options.have_watchdog = values.is(m, "have-watchdog");
    m.has_fence_device = m.options.have_watchdog;
    m.options.concurrent_fencing = values.is(m, "concurrent-fencing");
    m.options.startup_fencing = m.options.fencing_enabled && values.is(m, "startup-fencing");
    m.options.priority_fencing_delay_ms = values.duration(m, "priority-fencing-delay");
    m.options.node_pending_timeout_ms = values.duration(m, "node-pending-timeout");
    m.options.cluster_delay = text(m, "cluster-delay");
    m.options.batch_limit = text(m, "batch-limit");
    m.options.migration_limit = text(m, "migration-limit");
    m.options.stop_all_resources = values.is(m, "stop-all-resources");
    m.options.stop_removed_resources = values.is(m, "stop-removed-resources");
    m.options.cancel_removed_actions = values.is(m, "cancel-removed-actions");
    m.options.placement = match values.text(m, "placement-strategy").to_ascii_lowercase().as_str() {
        "utilization" => PlacementStrategy::Utilization,
        "minimal" => PlacementStrategy::Minimal,
        "balanced" => PlacementStrategy::Balanced,
        _ => PlacementStrategy::Default,
    };
    for name in ["enable-startup-probes", "concurrent-fencing", "stop-removed-resources", "cancel-removed-actions"] {
        if !values.is(m, name) {
            m.config_warning(format!(
                "Support for the '{name}' cluster option is deprecated and will be removed in a future release"
            ));
        }
    }
    if !m.options.startup_fencing {
        m.tell(Level::Warning, format!("{}: not fencing unseen nodes", Message::NO_STARTUP_FENCING));
    }
}

/// Sets the scores of the health colours [IN-9.5].
fn set_health(m: &mut Model, values: &Values) {
    let strategy = match values.text(m, "node-health-strategy").to_ascii_lowercase().as_str() {
        "migrate-on-red" => HealthStrategy::MigrateOnRed,
        "only-green" => HealthStrategy::OnlyGreen,
        "progressive" => HealthStrategy::Progressive,
        "custom" => HealthStrategy::Custom,
        _ => HealthStrategy::None,
    };
    let (red, yellow, green, base) = match strategy {
        HealthStrategy::None => (Score::ZERO, Score::ZERO, Score::ZERO, Score::ZERO),
        HealthStrategy::MigrateOnRed => (Score::NEG_INFINITY, Score::ZERO, Score::ZERO, Score::ZERO),
        HealthStrategy::OnlyGreen => (Score::NEG_INFINITY, Score::NEG_INFINITY, Score::ZERO, Score::ZERO),
        HealthStrategy::Progressive | HealthStrategy::Custom => (
            values.score(m, "node-health-red"),
            values.score(m, "node-health-yellow"),
            values.score(m, "node-health-green"),
            if strategy == HealthStrategy::Progressive { values.score(m, "node-health-base") } else { Score::ZERO },
        ),
    };
    m.options.health_strategy = strategy;
    (m.options.health_red, m.options.health_yellow, m.options.health_green) = (red, yellow, green);
    m.options.health_base = base;
}

/// [IN-8.3] [ST-3.1]
fn quorum_policy(m: &mut Model, configured: String) -> QuorumPolicy {
    match configured.to_ascii_lowercase().as_str() {
        "ignore" => QuorumPolicy::Ignore,
        "freeze" => QuorumPolicy::Freeze,
        "demote" => QuorumPolicy::Demote,
        "fence" | "suicide" => {
            if !m.options.fencing_enabled {
                m.config_error("Resetting no-quorum-policy to 'stop' because fencing is disabled");
                return QuorumPolicy::Stop;
            }
            let panic = m.config.attr(m.config.root(), "no-quorum-panic").and_then(parse_integer).unwrap_or(0);
            if m.quorate || panic != 0 {
                QuorumPolicy::Fence
            } else {
                let text = "Resetting no-quorum-policy to 'stop': cluster has never had quorum";
                m.tell(Level::Notice, text);
                QuorumPolicy::Stop
            }
        }
        _ => QuorumPolicy::Stop,
    }
}
