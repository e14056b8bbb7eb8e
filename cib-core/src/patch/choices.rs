//! The choices that resolve the conflicts of one merge.

use std::collections::BTreeMap;

use super::conflict::{Choice, Conflict};
use crate::xml::{Document, XmlNode};

/// The name and the id of an element.
pub(super) type Identity<'a> = (&'a str, &'a str);

/// Asks the caller about each conflict, and remembers the answers that later repairs depend on.
#[derive(Default)]
pub(super) struct Choices<'a, 'c> {
    /// Without it, our side is always taken.
    choose: Option<&'c mut dyn FnMut(&Conflict) -> Choice>,
    took_ours: bool,
    took_theirs: bool,
    /// The side that was chosen for a conflict, for each element in it.
    owners: BTreeMap<Identity<'a>, Choice>,
}

impl<'a, 'c> Choices<'a, 'c> {
    pub(super) fn of(choose: &'c mut dyn FnMut(&Conflict) -> Choice) -> Self {
        Choices { choose: Some(choose), ..Choices::default() }
    }

    /// The side to take. The conflict is described only if somebody chooses.
    pub(super) fn ask(&mut self, conflict: impl FnOnce() -> Conflict) -> Choice {
        let choice = self.choose.as_mut().map_or(Choice::Ours, |choose| choose(&conflict()));
        self.took_ours |= choice == Choice::Ours;
        self.took_theirs |= choice == Choice::Theirs;
        choice
    }

    /// The side that all choices took, unless they differ.
    pub(super) fn unanimous(&self) -> Option<Choice> {
        match (self.took_ours, self.took_theirs) {
            (_, false) => Some(Choice::Ours),
            (false, true) => Some(Choice::Theirs),
            (true, true) => None,
        }
    }

    /// Notes that a choice also decides where `top` and the elements below it belong, unless an earlier one has.
    pub(super) fn assign(&mut self, doc: &'a Document, top: XmlNode, choice: Choice) {
        for n in doc.descendants(top).chain([top]).filter(|&n| doc.is_element(n)) {
            if let Some(id) = doc.id(n) {
                self.owners.entry((doc.name(n), id)).or_insert(choice);
            }
        }
    }

    /// The side that decides where an element belongs.
    pub(super) fn owner(&self, element: Identity<'_>) -> Choice {
        let owners: &BTreeMap<Identity<'_>, Choice> = &self.owners;
        owners.get(&element).copied().or(self.unanimous()).unwrap_or(Choice::Ours)
    }
}
