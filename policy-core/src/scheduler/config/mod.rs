//! CIB configuration to model: options, nodes, resources, constraints.
//!
//! `unpack` copies the configuration (not the status) into [`Model::config`] and works on the copy: it replaces
//! references between elements by their targets, merges templates, and adds implied connections and the parts of
//! bundles. So every later pass reads plain elements. Constraints are read after the status, by
//! [`constraints::unpack`].

mod bundle;
mod bundle_settings;
mod clone;
pub mod constraints;
mod implied;
mod nodes;
mod options;
mod parameters;
pub(crate) mod reference;
pub(super) mod resources;
mod sets;
mod settings;
mod tags;
mod template;
mod topology;
pub(crate) mod values;

pub use parameters::parameters;
pub(crate) use parameters::{has_rules, op_meta_sets, op_parameters};
pub(crate) use sets::Scope;
pub use values::expected_of_fence_parameter;

pub(crate) use nodes::add_attributes;
pub(crate) use options::cluster_option;
pub(crate) use resources::unpack_removed;

use crate::scheduler::model::{Document, Element, Model};
use crate::{Error, Options};
use cib_core::rules::{Context, DateTime, HealthScores, compare_versions, parse_integer};

/// The feature set that this scheduler implements.
pub const FEATURE_SET: &str = "3.20.5";

/// Reads the configuration: steps 2 to 6 of a run.
///
/// # Errors
/// [`Error`] if the document is not a CIB at all.
pub(crate) fn unpack(cib: &Document, options: &Options) -> Result<Model, Error> {
    let root = cib.root();
    if cib.name(root) != "cib" {
        return Err(Error::NotACib(cib.name(root).to_owned()));
    }
    let mut m = Model::new();
    m.wants = options.wants.clone();
    set_time(&mut m, cib, options);
    let intern = |m: &mut Model, name: &str| cib.attr(root, name).map(|v| m.symbols.intern(v));
    m.feature_set = intern(&mut m, "crm_feature_set");
    m.dc_uuid = intern(&mut m, "dc-uuid");
    m.quorate = cib_core::rules::is_true(cib.attr(root, "have-quorum"));
    if let Some(theirs) = cib.attr(root, "crm_feature_set")
        && compare_versions(theirs, FEATURE_SET).is_gt()
    {
        m.config_error(format!("Can't process CIB with feature set '{theirs}' greater than our own '{FEATURE_SET}'"));
        m.unreadable = true;
        return Ok(m);
    }
    copy_configuration(&mut m, cib);
    sets::expand_references(&mut m);
    m.rsc_defaults = section(&m.config, "rsc_defaults");
    m.op_defaults = section(&m.config, "op_defaults");
    options::unpack(&mut m);
    values::check(&mut m);
    nodes::unpack(&mut m);
    resources::unpack(&mut m);
    topology::check(&mut m);
    tags::unpack(&mut m);
    Ok(m)
}

/// Sets "now" for the whole run [IN-7].
fn set_time(m: &mut Model, cib: &Document, options: &Options) {
    let recorded = cib.attr(cib.root(), "execution-date").and_then(parse_integer);
    m.utc_offset = options.utc_offset;
    m.time = match (options.now, recorded) {
        (Some(now), _) => now,
        (None, Some(recorded)) => DateTime::from_epoch(recorded, options.utc_offset),
        (None, None) => DateTime::from_epoch(options.clock, options.utc_offset),
    };
    m.now = m.time.epoch_seconds();
}

/// Copies the document without its status.
fn copy_configuration(m: &mut Model, cib: &Document) {
    let root = m.config.root();
    for (name, value) in cib.attrs(cib.root()) {
        m.config.set_attr(root, name, value);
    }
    for child in cib.children(cib.root()) {
        if cib.name(child) != "status" {
            m.config.copy(root, cib, child);
        }
    }
}

/// The one element of this name anywhere in the document [IN-1.2]; none if there are several.
pub(crate) fn section(doc: &Document, name: &str) -> Option<Element> {
    let root = doc.root();
    if let Some(configuration) = doc.child(root, "configuration") {
        let mut found = doc.children_named(configuration, name);
        if let (Some(first), None) = (found.next(), found.next()) {
            // the regular place; the whole document is searched only if there may be another element of this name
            let elsewhere = doc.children_named(root, name).next().is_some()
                || doc.children_named(root, "configuration").nth(1).is_some();
            if !elsewhere {
                return Some(first);
            }
        }
    }
    let wanted = doc.find_name(name)?;
    let mut found = doc.descendants(root).filter(|&n| doc.name_ix(n) == Some(wanted));
    let first = found.next()?;
    found.next().is_none().then_some(first)
}

impl Model {
    /// The context of all rules: the time, and the scores of health colours.
    #[must_use]
    pub(crate) fn rule_context(&self) -> Context<'_> {
        Context {
            local: DateTime::from_epoch(self.now, self.utc_offset),
            health: self.health_scores(),
            ..Context::at(self.time)
        }
    }

    fn health_scores(&self) -> HealthScores {
        let score = |s: crate::scheduler::model::Score| cib_core::rules::Score::new(s.value().into());
        HealthScores {
            red: score(self.options.health_red),
            yellow: score(self.options.health_yellow),
            green: score(self.options.health_green),
        }
    }

    /// Records the messages and the next change from an evaluation of rules.
    pub(crate) fn note(&mut self, evaluation: cib_core::rules::Evaluation) {
        if let Some(change) = evaluation.next_change {
            self.recheck_at(change.epoch_seconds());
        }
        for diagnostic in evaluation.diagnostics {
            match diagnostic.severity {
                cib_core::rules::Severity::Error => self.config_error(diagnostic.text),
                cib_core::rules::Severity::Warning => self.config_warning(diagnostic.text),
            }
        }
    }

    /// Reads a score, which may be a health colour [IN-3.3]; `None` if the text is not a score.
    #[must_use]
    pub(crate) fn parse_score(&self, text: &str) -> Option<crate::scheduler::model::Score> {
        let score = cib_core::rules::Score::parse(text, &self.health_scores()).ok()?;
        Some(crate::scheduler::model::Score::clamped(score.get().into()))
    }
}
