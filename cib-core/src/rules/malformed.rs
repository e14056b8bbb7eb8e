//! Errors in the conditions of rules.

/// Why a condition cannot be evaluated. The text follows "because".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Malformed {
    #[error("it has no '{0}'")]
    Missing(&'static str),
    #[error("its '{0}' has no 'id'")]
    ChildWithoutId(&'static str),
    #[error("'{1}' is not a valid '{0}'")]
    Attribute(&'static str, String),
    #[error("'{0}' requires '{1}'")]
    Requires(&'static str, &'static str),
    #[error("'in_range' requires at least one of 'start' or 'end'")]
    Unbounded,
    #[error("'{1}' is not a valid number of {0}")]
    Number(&'static str, String),
    #[error("'{1}' is not a valid range of {0}")]
    Range(&'static str, String),
    #[error("'value' is not allowed when 'operation' is 'defined' or 'not_defined'")]
    UnexpectedValue,
    #[error("'value' is required for its 'operation'")]
    MissingValue,
    #[error("'value-source' is '{0}' instead of 'literal', 'param' or 'meta'")]
    ValueSource(String),
    #[error("'{0}' is not a valid type")]
    Type(String),
}
