//! Upgrades documents of older schemas [CB-5.3 … CB-5.7].

mod acls;
mod properties;
mod removals;
mod to_3_0;
mod to_4_0;
mod tree;

pub(crate) use properties::{Migration, migration};
use thiserror::Error;

use super::level::*;
use super::{SCHEMAS, grammar, index};
use crate::cib::Code;
use crate::xml::Document;

/// The result of an upgrade.
#[derive(Clone, Debug)]
pub struct Upgrade {
    /// The result of the last step that was tried. Earlier steps may have succeeded even if this is an error.
    pub result: Result<(), Code>,
    /// The position of the schema that the document had.
    pub from: Option<usize>,
    /// The position of the schema that it has now.
    pub to: Option<usize>,
    /// Warnings about content that was lost or invented.
    pub warnings: Vec<String>,
    /// Whether any schema on the way accepted the document.
    pub(super) reached: bool,
}

impl Upgrade {
    /// Whether the schema rose.
    pub fn rose(&self) -> bool {
        self.to > self.from
    }
}

/// Why a document cannot be used by tools that only read it.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum UpgradeError {
    /// `validate-with` is missing or names no known schema.
    #[error("Cannot upgrade configuration (claiming {0} schema): the schema is not known")]
    Unknown(String),
    /// No schema from the claimed one upwards accepts the document.
    #[error(
        "Cannot upgrade configuration (claiming {0} schema) to at least pacemaker-4.0 because it does not validate \
         with any schema from {0} to the latest"
    )]
    NeverValid(String),
    /// A transformation does not lead further.
    #[error(
        "Cannot upgrade configuration (claiming {0} schema) to at least pacemaker-4.0 because it would not upgrade \
         past {1}"
    )]
    Stuck(String, String),
}

impl UpgradeError {
    /// The result code of the tool.
    pub fn code(&self) -> Code {
        match self {
            UpgradeError::Unknown(_) => Code::CibCorrupt,
            _ => Code::TransformFailed,
        }
    }
}

/// Upgrades a document for reading, to at least the first schema that the scheduler accepts [CB-5.7]. A document with
/// validation `none` stays as it is, except that `<master>` becomes a promotable clone: agents give `crm_mon` such copies
/// of the CIB. On an error the document is as before. Returns warnings about lost content.
pub fn upgrade(doc: &mut Document) -> Result<Vec<String>, UpgradeError> {
    let claimed = doc.attr(doc.root(), "validate-with").unwrap_or_default().to_owned();
    let from = match Level::named(&claimed) {
        Some(from) if from < V4_0 => from,
        None if claimed != "none" => return Err(UpgradeError::Unknown(claimed)),
        None => {
            to_4_0::masters(doc);
            return Ok(Vec::new());
        }
        Some(_) => return Ok(Vec::new()),
    };
    if from >= V3_0 && grammar::validate(doc, V4_0).is_ok() {
        // Each schema 3.x only adds to the one before, so these upgrades change nothing.
        let root = doc.root();
        doc.set_attr(root, "validate-with", V4_0.name());
        return Ok(Vec::new());
    }
    let mut copy = doc.clone();
    let outcome = upgrade_to(&mut copy, None);
    match outcome.to {
        Some(to) if to >= V4_0.position() => {
            *doc = copy;
            Ok(outcome.warnings)
        }
        Some(to) if outcome.reached => Err(UpgradeError::Stuck(claimed, SCHEMAS[to].into())),
        _ => Err(UpgradeError::NeverValid(claimed)),
    }
}

/// Upgrades a document to the newest schema, or to `max` [CB-5.3].
pub fn upgrade_to(doc: &mut Document, max: Option<&str>) -> Upgrade {
    let top = max.and_then(Level::named).map_or(V4_0, |top| top.max(V1_2));
    let claimed = doc.attr(doc.root(), "validate-with").unwrap_or_default();
    let from = index(claimed);
    let mut outcome = Upgrade { result: Ok(()), from, to: from, warnings: Vec::new(), reached: false };
    if from.is_none() {
        outcome.result = Err(Code::CibCorrupt);
    }
    let Some(current) = Level::named(claimed).filter(|&current| current < top) else { return outcome };
    let mut best = None;
    for at in core::iter::successors(Some(current), |at| at.next()).take_while(|&at| at <= top) {
        if grammar::validate(doc, at).is_err() {
            if best.is_some() {
                break;
            }
            outcome.result = Err(Code::SchemaValidation);
            continue;
        }
        outcome.result = Ok(());
        best = Some(at);
        let Some(next) = at.next().filter(|&next| next <= top) else { break };
        if !matches!(at, V1_3 | V2_10 | V3_10) || grammar::validate(doc, next).is_ok() {
            continue;
        }
        let mut copy = doc.clone();
        let mut warnings = Vec::new();
        match at {
            V1_3 => acls::transform(&mut copy),
            V2_10 => to_3_0::transform(&mut copy, &mut warnings),
            _ => to_4_0::transform(&mut copy, &mut warnings),
        }
        if grammar::validate(&copy, next).is_ok() {
            *doc = copy;
            outcome.warnings.extend(warnings);
        } else {
            outcome.result = Err(Code::TransformFailed);
        }
    }
    outcome.reached = best.is_some();
    if let Some(best) = best.filter(|&best| best > current) {
        let root = doc.root();
        doc.set_attr(root, "validate-with", best.name());
        outcome.to = Some(best.position());
    }
    outcome
}

#[cfg(test)]
mod tests;
