//! Walks through a document and finds violations of a schema.

use core::fmt;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use smallvec::SmallVec;
use thiserror::Error;

use super::level::Level;
use super::types::{Type, trim};
use crate::xml::{Document, Kind, XmlNode};

/// The maximum number of violations that are collected.
const MAX: usize = 100;

/// Why a document is not valid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum Invalid {
    /// The root does not declare its schema.
    #[error("Cannot validate CIB with missing validate-with (manually edit to use a known schema)")]
    Undeclared,
    /// The schema is not known.
    #[error("Cannot validate CIB with unknown validate-with (manually edit to use a known schema): '{0}'")]
    Unknown(String),
    /// Violations of the schema, in the order found; at most a hundred.
    #[error("{}", lines(.0))]
    Violations(Vec<Violation>),
}

fn lines(violations: &[Violation]) -> String {
    violations.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

/// One violation of a schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// Line in the text that was parsed; 0 for nodes that were created later.
    pub line: u32,
    /// Name of the element.
    pub element: String,
    /// The element's id, if it has one.
    pub id: Option<String>,
    /// What is wrong.
    pub problem: Problem,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(f, "line {}: ", self.line)?;
        }
        write!(f, "element {}", self.element)?;
        if let Some(id) = &self.id {
            write!(f, " '{id}'")?;
        }
        write!(f, ": {}", self.problem)
    }
}

/// What is wrong with an element.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub enum Problem {
    /// A required attribute is missing.
    #[error("attribute '{0}' is missing")]
    MissingAttribute(String),
    /// An attribute that is not allowed.
    #[error("attribute '{0}' is not allowed here")]
    UnexpectedAttribute(String),
    /// An attribute has an invalid value.
    #[error("attribute '{attribute}' has value '{value}', expected {expected}")]
    BadValue {
        /// The attribute.
        attribute: String,
        /// The attribute's value.
        value: String,
        /// A description of the valid values.
        expected: String,
    },
    /// A child element that is not allowed.
    #[error("element '{0}' is not allowed here")]
    UnexpectedElement(String),
    /// Too few or too many of a child element.
    #[error("{found} of '{element}', expected {expected}")]
    Count {
        /// The child element.
        element: String,
        /// How many there are.
        found: usize,
        /// How many there may be.
        expected: &'static str,
    },
    /// Text where none is allowed.
    #[error("text is not allowed here")]
    Text,
    /// An id that another element has, too.
    #[error("id '{id}' is already used in line {line}")]
    DuplicateId {
        /// The id.
        id: String,
        /// The line of the id's first use.
        line: u32,
    },
    /// A reference to an id that does not exist.
    #[error("attribute '{attribute}' refers to '{id}', which does not exist")]
    Dangling {
        /// The attribute.
        attribute: String,
        /// The id.
        id: String,
    },
    /// A name/value pair with a name that is not allowed here.
    #[error("'{0}' is not allowed here")]
    RefusedName(String),
    /// Another problem, with its description.
    #[error("{0}")]
    Other(&'static str),
}

/// An attribute that an element may have.
#[derive(Clone, Copy)]
pub(super) struct Attribute {
    pub(super) name: &'static str,
    pub(super) ty: Type,
    pub(super) required: bool,
}

pub(super) const fn must(name: &'static str, ty: Type) -> Attribute {
    Attribute { name, ty, required: true }
}

pub(super) const fn may(name: &'static str, ty: Type) -> Attribute {
    Attribute { name, ty, required: false }
}

/// How often a child may occur.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Times {
    One,
    Optional,
    Any,
    Some,
}

impl Times {
    fn accepts(self, count: usize) -> bool {
        match self {
            Times::One => count == 1,
            Times::Optional => count <= 1,
            Times::Any => true,
            Times::Some => count >= 1,
        }
    }

    fn expected(self) -> &'static str {
        match self {
            Times::One => "exactly one",
            Times::Optional => "at most one",
            Times::Any => "any number",
            Times::Some => "at least one",
        }
    }
}

/// Checks one element and everything below it.
pub(super) type Rule = fn(&mut Validator<'_>, XmlNode);

/// A child that an element may have.
pub(super) type Child = (&'static str, Times, Rule);

pub(super) struct Validator<'a> {
    pub(super) doc: &'a Document,
    pub(super) level: Level,
    violations: Vec<(XmlNode, Problem)>,
    ids: HashMap<&'a str, XmlNode, FxBuildHasher>,
    references: Vec<(XmlNode, &'static str, &'a str)>,
}

/// Checks a document; `whole` is the rule for all of it.
pub(super) fn validate(doc: &Document, level: Level, whole: fn(&mut Validator<'_>)) -> Result<(), Invalid> {
    let violation = |(n, problem)| Violation {
        line: doc.line(n),
        element: doc.name(n).into(),
        id: doc.id(n).map(str::to_owned),
        problem,
    };
    let violations: Vec<_> = problems(doc, level, whole).into_iter().map(violation).collect();
    if violations.is_empty() { Ok(()) } else { Err(Invalid::Violations(violations)) }
}

/// As [`validate`], with the element of each problem.
pub(super) fn problems(doc: &Document, level: Level, whole: fn(&mut Validator<'_>)) -> Vec<(XmlNode, Problem)> {
    let mut validator = Validator {
        doc,
        level,
        violations: Vec::new(),
        ids: HashMap::with_hasher(FxBuildHasher),
        references: Vec::new(),
    };
    whole(&mut validator);
    validator.resolve();
    validator.violations
}

impl<'a> Validator<'a> {
    pub(super) fn report(&mut self, n: XmlNode, problem: Problem) {
        if self.violations.len() < MAX {
            self.violations.push((n, problem));
        }
    }

    pub(super) fn has(&self, n: XmlNode, attribute: &str) -> bool {
        self.doc.attr(n, attribute).is_some()
    }

    /// Checks that an element has these attributes and no others.
    pub(super) fn attributes(&mut self, n: XmlNode, known: &[Attribute]) {
        let doc = self.doc;
        let mut found: SmallVec<bool, 16> = SmallVec::from_elem(false, known.len());
        for (name, value) in doc.attrs(n) {
            let Some(i) = known.iter().position(|a| a.name == name) else {
                // Namespace declarations do not count as attributes.
                if !name.starts_with("xmlns") {
                    self.report(n, Problem::UnexpectedAttribute(name.into()));
                }
                continue;
            };
            found[i] = true;
            self.value(n, &known[i], value);
        }
        for (attribute, found) in known.iter().zip(&found) {
            if attribute.required && !found {
                self.report(n, Problem::MissingAttribute(attribute.name.into()));
            }
        }
    }

    fn value(&mut self, n: XmlNode, attribute: &Attribute, value: &'a str) {
        if !attribute.ty.accepts(value) {
            let (attribute, expected) = (attribute.name.into(), attribute.ty.expected());
            self.report(n, Problem::BadValue { attribute, value: value.into(), expected });
            return;
        }
        match attribute.ty {
            Type::Id => {
                let id = trim(value);
                if let Some(&first) = self.ids.get(id) {
                    let line = self.doc.line(first);
                    self.report(n, Problem::DuplicateId { id: id.into(), line });
                } else {
                    self.ids.insert(id, n);
                }
            }
            Type::IdRef => self.references.push((n, attribute.name, trim(value))),
            _ => {}
        }
    }

    /// Checks that an element has these children, in any order, and no others.
    pub(super) fn children(&mut self, n: XmlNode, known: &[Child]) {
        let doc = self.doc;
        let mut counts: SmallVec<usize, 16> = SmallVec::from_elem(0, known.len());
        for child in doc.nodes(n) {
            match doc.kind(child) {
                Kind::Comment => {}
                Kind::Text | Kind::Cdata => {
                    if doc.text(child).is_some_and(|t| !trim(t).is_empty()) {
                        self.report(n, Problem::Text);
                    }
                }
                Kind::Element => match known.iter().position(|(name, ..)| *name == doc.name(child)) {
                    None => self.report(child, Problem::UnexpectedElement(doc.name(child).into())),
                    Some(i) => {
                        counts[i] += 1;
                        (known[i].2)(self, child);
                    }
                },
            }
        }
        for ((name, times, _), &found) in known.iter().zip(&counts) {
            if !times.accepts(found) {
                self.report(n, Problem::Count { element: (*name).into(), found, expected: times.expected() });
            }
        }
    }

    /// Checks that the target of every reference exists.
    fn resolve(&mut self) {
        for (n, attribute, id) in core::mem::take(&mut self.references) {
            if !self.ids.contains_key(id) {
                self.report(n, Problem::Dangling { attribute: attribute.into(), id: id.into() });
            }
        }
    }
}
