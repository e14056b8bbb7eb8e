//! Merge conflicts.

use core::fmt;

use super::choices::Choices;
use super::merge::run;
use crate::schema::Problem;
use crate::xml::Document;

/// Something that both sides changed, in different ways, or changes of a CIB that are invalid together.
///
/// The three versions are values of attributes, texts, XML, or lists of children whose order is in dispute; `None`
/// where a document has nothing. For an invalid CIB they are the XML of the element whose id is in
/// [`kind`](Self::kind), or else of the nearest element with an id at [`path`](Self::path).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Conflict {
    /// What is wrong.
    pub kind: ConflictKind,
    /// The XPath in the base, or in our document if both added it: `/site/server[@id='a']/@port`. For an invalid CIB,
    /// the XPath that the invalid element would have.
    pub path: String,
    /// The base version.
    pub base: Option<String>,
    /// Our version.
    pub ours: Option<String>,
    /// The version in their document.
    pub theirs: Option<String>,
}

/// The cause of a [`Conflict`]. Only CIBs have another one than `BothChanged`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub enum ConflictKind {
    /// Both sides changed the same thing.
    #[error("both sides changed it")]
    BothChanged,
    /// Two elements would have this id, or two nodes this name.
    #[error("'{0}' is used twice")]
    DuplicateId(String),
    /// A reference to this id or node name would lead to nothing, or to the wrong kind of element.
    #[error("'{0}' does not exist, or is of the wrong kind")]
    DanglingReference(String),
    /// Another violation of the schema, such as an empty group, or settings that contradict each other.
    #[error("{0}")]
    Invalid(Problem),
}

impl ConflictKind {
    pub(super) fn id(&self) -> Option<&str> {
        match self {
            Self::DuplicateId(id) | Self::DanglingReference(id) => Some(id),
            Self::BothChanged | Self::Invalid(_) => None,
        }
    }
}

/// The side whose version [resolves](Conflicts::resolve) a conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Choice {
    /// Take [`Conflict::ours`].
    Ours,
    /// Take [`Conflict::theirs`].
    Theirs,
}

impl Choice {
    pub(super) const BOTH: [Choice; 2] = [Choice::Ours, Choice::Theirs];

    /// Of the base, our and their version: the base, the chosen and the other version.
    pub(super) fn order<T>(self, [base, ours, theirs]: [T; 3]) -> [T; 3] {
        if self == Choice::Ours { [base, ours, theirs] } else { [base, theirs, ours] }
    }

    /// Of the base, our and their version: the chosen one.
    pub(super) fn pick<T>(self, versions: [T; 3]) -> T {
        let [_, chosen, _] = self.order(versions);
        chosen
    }
}

/// The error of [`merge`](crate::merge): one or more [`Conflict`]s, displayed one in a line. It can be used as a slice
/// of them.
#[derive(Clone)]
pub struct Conflicts {
    pub(super) all: Vec<Conflict>,
    /// The base, our and their document.
    pub(super) docs: Box<[Document; 3]>,
}

impl Conflicts {
    /// The merged document, with our version wherever there is a conflict.
    ///
    /// An element with a unique id that both sides have kept is in the result once. If they moved it into or out of
    /// something that is in conflict, it stays where we have it.
    ///
    /// Where a CIB would be invalid, it has our version of the whole resources, constraints and other objects involved.
    /// If that is not enough, it has our whole configuration.
    pub fn prefer_ours(self) -> Document {
        run(self.docs.each_ref(), Choices::default()).document
    }

    /// The merged document, with the side that `choose` picks for each conflict. What
    /// [`prefer_ours`](Self::prefer_ours) says about our side holds for the chosen one.
    ///
    /// A choice can cause a further conflict, such as a constraint on a resource whose deletion was chosen. `choose`
    /// gets those too. So if both sides are valid CIBs, the result is one.
    ///
    /// # Errors
    /// The conflicts whose choices contradict each other, such as to keep a resource and to delete it. Resolving these
    /// starts again with all conflicts. Choosing the same side throughout never fails.
    pub fn resolve(self, mut choose: impl FnMut(&Conflict) -> Choice) -> Result<Document, Conflicts> {
        let merged = run(self.docs.each_ref(), Choices::of(&mut choose));
        if merged.contradictory { Err(Conflicts { all: merged.conflicts, ..self }) } else { Ok(merged.document) }
    }
}

impl core::ops::Deref for Conflicts {
    type Target = [Conflict];

    fn deref(&self) -> &[Conflict] {
        &self.all
    }
}

impl<'a> IntoIterator for &'a Conflicts {
    type Item = &'a Conflict;
    type IntoIter = core::slice::Iter<'a, Conflict>;

    fn into_iter(self) -> Self::IntoIter {
        self.all.iter()
    }
}

impl fmt::Display for Conflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.kind != ConflictKind::BothChanged {
            return write!(f, "the changes together make {} invalid: {}", self.path, self.kind);
        }
        let shown = |version: &Option<String>| version.as_ref().map_or("absent".into(), |text| format!("'{text}'"));
        let [base, ours, theirs] = [&self.base, &self.ours, &self.theirs].map(shown);
        write!(f, "both changed {}: it was {base}, ours is {ours}, theirs is {theirs}", self.path)
    }
}

impl fmt::Display for Conflicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.all.iter().map(Conflict::to_string).collect::<Vec<_>>().join("\n"))
    }
}

impl fmt::Debug for Conflicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.all.fmt(f)
    }
}

impl core::error::Error for Conflicts {}
