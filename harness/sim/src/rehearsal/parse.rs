//! Turns the text of a configuration into a CIB. Errors give positions, and quote no line: it could hold a password.

use super::RehearsalError;
use super::redact::HIDDEN;
use crate::{BuildError, Builder};
use cib_core::schema::{Invalid, Violation};
use cib_core::xml::{Document, Limits, XmlErrorKind};
use cib_core::{crmsh, schema};

/// What `crm configure show` prints instead of a password.
const MASK: &str = "******";
/// A line of `pcs config` or `pcs status` begins like one of these, in the formats text, cmd and json.
const PCS_LINES: [&str; 9] = [
    "cluster name:",
    "cluster properties:",
    "cluster summary:",
    "resources:",
    "resource:",
    "location constraints:",
    "pcs ",
    "{\"",
    "\"primitives\":",
];
/// The last schema of each major version, in the order in which they are tried on a configuration that names none.
const SCHEMAS: [&str; 3] = ["pacemaker-3.10", schema::HIGHEST, "pacemaker-2.10"];
/// More than the largest CIB has. Empty elements take ten times their size in memory.
const MAX_ELEMENTS: usize = 4_000_000;

pub(super) fn cib(text: &str) -> Result<Document, RehearsalError> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n") + "\n";
    if text.trim_start().starts_with('<') { xml(&text) } else { crm(&text.replace(MASK, HIDDEN)) }
}

fn invalid(text: String) -> RehearsalError {
    BuildError::Configuration(text).into()
}

fn build(text: &str) -> Result<Document, RehearsalError> {
    Builder::cib(text).map_err(|error| match Builder::stored_form(text).map(|cib| schema::validate(&cib)) {
        Ok(Err(Invalid::Violations(all))) => invalid(all.iter().map(without_pair).collect::<Vec<_>>().join("\n")),
        _ => error.into(),
    })
}

/// Hides the id of a pair. It is made from the name, which can be a password after a stray space.
fn without_pair(violation: &Violation) -> String {
    if violation.element != "nvpair" {
        return violation.to_string();
    }
    let place = if violation.line > 0 { format!("line {}: ", violation.line) } else { String::new() };
    let set = violation.id.as_ref().and_then(|id| id.split_once("_attributes"));
    let owner = set.map_or(String::new(), |(owner, _)| format!(" in '{owner}_attributes'"));
    format!("{place}a pair{owner} is invalid; look for a stray space, or a missing = or quote")
}

/// Parses XML within the limits of a rehearsal.
///
/// # Errors
/// It is not well-formed, or too large.
pub fn read_xml(text: &str) -> Result<Document, RehearsalError> {
    Document::parse_with(text.trim_start(), &Limits::file().with_nodes(MAX_ELEMENTS)).map_err(|error| {
        let what = match error.kind {
            limit @ XmlErrorKind::Limit { .. } => format!("has {limit}"),
            _ => "is incomplete or not well-formed".to_owned(),
        };
        invalid(format!("line {}, column {}: the XML {what}", error.line, error.column))
    })
}

fn xml(text: &str) -> Result<Document, RehearsalError> {
    let given = read_xml(text)?;
    match given.name(given.root()) {
        "cib" => build(text),
        "configuration" => {
            let mut cib = harness_node::empty_cib();
            cib.clear(cib.root());
            cib.copy(cib.root(), &given, given.root());
            let fits = SCHEMAS.into_iter().find(|name| {
                cib.set_attr(cib.root(), "validate-with", name);
                schema::validate(&cib).is_ok()
            });
            cib.set_attr(cib.root(), "validate-with", fits.unwrap_or(SCHEMAS[0]));
            build(&cib.write())
        }
        other => Err(invalid(format!("<{other}> is not a whole configuration; use the output of `cibadmin -Q`"))),
    }
}

fn crm(text: &str) -> Result<Document, RehearsalError> {
    let Err(error) = crmsh::parse(text) else { return build(text) };
    let is_of_pcs = |line: &str| PCS_LINES.iter().any(|start| line.trim_start().starts_with(start));
    if text.trim_start().starts_with('{') || text.to_lowercase().lines().any(is_of_pcs) {
        return Err(RehearsalError::PcsOutput);
    }
    let what = match error.syntax.and_then(|syntax| syntax.context) {
        _ if text.contains('\x1b') => "the text has colour codes; use `crm -D plain configure show`".to_owned(),
        _ if text.contains("\n<cib ") => "there is other text before the XML".to_owned(),
        Some(keyword) if error.expected.is_empty() => format!("syntax error in '{keyword}'"),
        Some(keyword) => format!("syntax error in '{keyword}', expected: {}", error.expected.join(", ")),
        None => "not a valid statement of the crm language\n\
                 Use the output of `crm configure show`, `cibadmin -Q` or `pcs cluster cib`."
            .to_owned(),
    };
    Err(invalid(format!("line {}, column {}: {what}", error.line, error.column)))
}
