//! The patterns of location constraints.

use super::Fault;
use cib_core::xml::Document;
use harness_pattern::{Case, Pattern, PatternError};

/// The id of each constraint that has a pattern, with its text and the result of its compilation.
fn patterns(cib: &Document) -> impl Iterator<Item = (&str, &str, Result<Pattern, PatternError>)> {
    let constraints = cib.path(cib.root(), &["configuration", "constraints"]).into_iter();
    constraints.flat_map(|all| cib.children_named(all, "rsc_location")).filter_map(|constraint| {
        let text = cib.attr(constraint, "rsc-pattern")?;
        let pattern = Pattern::new(text.strip_prefix('!').unwrap_or(text), Case::Sensitive);
        Some((cib.id(constraint).unwrap_or("rsc_location"), text, pattern))
    })
}

pub(super) fn faults(cib: &Document) -> Vec<Fault> {
    let fault = |(id, text, pattern): (&str, &str, Result<_, _>)| {
        let error = pattern.err()?;
        Some(Fault {
            id: id.to_owned(),
            problem: format!("rsc-pattern '{text}': {error}. Write a POSIX extended regular expression"),
            effect: "the constraint has no effect".to_owned(),
        })
    };
    patterns(cib).filter_map(fault).collect()
}

/// A line for each valid `rsc-pattern` that Perl's syntax, and so Metronome 0.6, reads differently.
pub fn ambiguous_patterns(cib: &Document) -> Vec<String> {
    let line = |(id, text, pattern): (&str, &str, Result<Pattern, _>)| {
        Some(format!("{id}: rsc-pattern '{text}': {}", advice(pattern.ok()?.perl_syntax()?)))
    };
    patterns(cib).filter_map(line).collect()
}

/// What to do about this part of a pattern.
pub(super) fn advice(part: &str) -> String {
    format!(
        "'{part}' does not have Perl's meaning in a POSIX extended regular expression. Use brackets without \
         backslashes, such as [0-9] or [[:alnum:]_]"
    )
}
