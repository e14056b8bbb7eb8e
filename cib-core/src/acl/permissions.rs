//! The marks that rules make on elements, and the permissions that follow from them.

use super::{Acl, Kind};
use crate::patch::Changes;
use crate::xml::{Document, XmlNode};

/// A kind of access to an element.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// Read access.
    Read,
    /// Write access.
    Write,
    /// Add something to it, which is also allowed if the element itself is new.
    Create,
}

const READ: u8 = 1;
const WRITE: u8 = 2;
const DENY: u8 = 4;

/// The marks that a user's rules make on the elements of one document.
#[derive(Clone, Debug)]
pub struct Permissions {
    marks: Vec<u8>,
    any: bool,
}

impl Permissions {
    /// Evaluates the rules on a document.
    pub fn of(acl: &Acl, doc: &Document) -> Permissions {
        let mut marks = vec![0; doc.table_len()];
        for rule in &acl.rules {
            let mark = match rule.kind {
                Kind::Read => READ,
                Kind::Write => WRITE,
                Kind::Deny => DENY,
            };
            for n in rule.elements(doc) {
                marks[n.index()] |= mark;
            }
        }
        Permissions { marks, any: !acl.rules.is_empty() }
    }

    /// The marks of an element; those made since the evaluation have none.
    fn mark(&self, n: XmlNode) -> u8 {
        self.marks.get(n.index()).copied().unwrap_or(0)
    }

    pub(super) fn is_readable_itself(&self, n: XmlNode) -> bool {
        let mark = self.mark(n);
        mark & DENY == 0 && mark & (READ | WRITE) != 0
    }

    /// Whether the user has this access. The nearest element from `n` upwards with a relevant mark decides [CB-13.4].
    pub fn allow(&self, doc: &Document, n: XmlNode, mode: Mode, created: impl Fn(XmlNode) -> bool) -> bool {
        if !self.any {
            return false;
        }
        let mut at = Some(n);
        while let Some(n) = at {
            let mark = self.mark(n);
            if mark & DENY != 0 {
                return false;
            }
            let enough = match mode {
                Mode::Read => mark & (READ | WRITE) != 0,
                Mode::Write => mark & WRITE != 0,
                Mode::Create => mark & WRITE != 0 || created(n),
            };
            if enough {
                return true;
            }
            at = doc.parent(n);
        }
        false
    }

    /// Whether the user may create everything that is new in a changed document, on which these permissions were
    /// evaluated.
    pub(crate) fn allow_creations(&self, doc: &Document, changes: &Changes) -> bool {
        self.refused_creations(doc, changes, false).is_empty()
    }

    /// The outermost new elements that the user may not create. Comments are checked only if `comments` is set.
    pub(crate) fn refused_creations(&self, doc: &Document, changes: &Changes, comments: bool) -> Vec<XmlNode> {
        let allowed = |n: XmlNode| {
            let scaffolding = doc.attrs(n).all(|(name, _)| name == "id")
                && core::iter::successors(Some(n), |&n| doc.parent(n)).all(|n| doc.name(n) != "acls");
            !(comments || doc.is_element(n)) || scaffolding || self.allow(doc, n, Mode::Write, |_| false)
        };
        let is_outermost = |&n: &XmlNode| doc.parent(n).is_none_or(|parent| !changes.is_created(doc, parent));
        let mut open: Vec<XmlNode> = changes.created.keys().copied().filter(is_outermost).collect();
        let mut refused = Vec::new();
        while let Some(n) = open.pop() {
            if allowed(n) { open.extend(doc.nodes(n)) } else { refused.push(n) }
        }
        refused
    }
}
