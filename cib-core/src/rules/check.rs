//! Checks whether a rule is in effect, for the tool `crm_rule` [IN-6.7].

use super::context::{Context, Evaluation};
use super::date::DateTime;
use super::date_expression::{self, DateVerdict};
use super::references::Rules;
use crate::xml::XmlNode;

/// Whether a rule is in effect at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Inside its range.
    InEffect,
    /// The rule's date specification matches.
    Satisfied,
    /// The rule's range is over.
    Expired,
    /// The rule's range has not begun.
    NotYet,
}

/// Why the rule checker has no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CheckError {
    /// No rule has the id.
    #[error("Rule not found")]
    NotFound,
    /// The rule has no date expression.
    #[error("Rule does not have a date expression")]
    NoDateExpression,
    /// The rule has several date expressions.
    #[error("Rule has more than one date expression")]
    SeveralDateExpressions,
    /// The rule's date specification names no years, so it may be in effect repeatedly.
    #[error("Rule must either not use date_spec, or use date_spec with years=")]
    Recurring,
    /// The rule's date expression is malformed.
    #[error("Error parsing rule")]
    Malformed,
}

impl Rules<'_> {
    /// Whether the rule with id `id` is in effect at `now`, judged by its only date expression.
    ///
    /// # Errors
    /// See [`CheckError`].
    pub fn check(&self, id: &str, now: DateTime, local: DateTime) -> Result<Effect, CheckError> {
        let doc = self.document();
        let all = core::iter::once(doc.root()).chain(doc.descendants(doc.root()));
        let rule =
            all.into_iter().find(|n| doc.name(*n) == "rule" && doc.id(*n) == Some(id)).ok_or(CheckError::NotFound)?;
        let mut expressions = doc.descendants(rule).filter(|n| doc.name(*n) == "date_expression");
        let expression = expressions.next().ok_or(CheckError::NoDateExpression)?;
        if expressions.next().is_some() {
            return Err(CheckError::SeveralDateExpressions);
        }
        if self.may_recur(expression) {
            return Err(CheckError::Recurring);
        }
        let context = Context { local, ..Context::at(now) };
        match date_expression::evaluate(doc, expression, &context, &mut Evaluation::default()) {
            DateVerdict::InRange => Ok(Effect::InEffect),
            DateVerdict::Satisfied => Ok(Effect::Satisfied),
            DateVerdict::Before => Ok(Effect::NotYet),
            DateVerdict::After => Ok(Effect::Expired),
            DateVerdict::Malformed(_) => Err(CheckError::Malformed),
        }
    }

    /// Whether this is a date specification without years. A missing operation counts as a date specification here.
    fn may_recur(&self, expression: XmlNode) -> bool {
        let doc = self.document();
        let by_spec = doc.attr(expression, "operation").is_none_or(|op| op.eq_ignore_ascii_case("date_spec"));
        by_spec && !doc.children_named(expression, "date_spec").any(|spec| doc.attr(spec, "years").is_some())
    }
}
