//! What a merge could not join.

use core::fmt;

use crate::xml::Document;

/// Something that both sides changed, in different ways.
///
/// The three versions are values of attributes, texts, XML, or lists of children whose order is in dispute; `None` where a document has nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Conflict {
    /// Its XPath in the base, or in our document if both added it: `/site/server[@id='a']/@port`.
    pub path: String,
    /// What it was.
    pub base: Option<String>,
    /// What we made of it.
    pub ours: Option<String>,
    /// What they made of it.
    pub theirs: Option<String>,
}

/// The error of [`merge`](crate::merge): one or more [`Conflict`]s, displayed one in a line. It can be used as a slice of them.
#[derive(Clone)]
pub struct Conflicts {
    pub(super) all: Vec<Conflict>,
    pub(super) ours: Box<Document>,
}

impl Conflicts {
    /// The merged document, with our version wherever there is a conflict. To prefer theirs, merge with the sides swapped.
    pub fn prefer_ours(self) -> Document {
        *self.ours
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
