//! Access control: who may read and write what [CB-13].
//!
//! ```
//! use cib_core::acl::Acl;
//! use cib_core::xml::{Document, Style};
//!
//! let doc = Document::parse(r#"<cib><configuration><crm_config><cluster_property_set id="o">
//!   <nvpair id="e" name="enable-acl" value="true"/></cluster_property_set></crm_config>
//!   <nodes><node id="1" uname="a"/></nodes>
//!   <acls><acl_target id="fred"><role id="r"/></acl_target>
//!     <acl_role id="r"><acl_permission id="p" kind="read" xpath="//nodes"/></acl_role></acls>
//!   </configuration></cib>"#)?;
//! let acl = Acl::for_user(&doc, Some("fred"), &[]).expect("access control is on");
//! let seen = acl.filter(&doc).expect("something may be read");
//! assert_eq!(
//!     seen.write_node(seen.root(), Style::Compact),
//!     r#"<cib><configuration><nodes><node id="1" uname="a"/></nodes></configuration></cib>"#
//! );
//! # Ok::<(), cib_core::xml::XmlError>(())
//! ```

mod enabled;
mod permissions;
mod render;
mod rules;

pub use permissions::{Mode, Permissions};
pub use render::{Marking, RenderError, render};
pub use rules::Unreadable;

use crate::xml::{Document, XmlNode};
use rules::Rule;

/// The right that a rule gives for the elements it matches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Read,
    Write,
    Deny,
}

/// Stands in a list of groups that may be incomplete. The denials of all groups then apply. No group has this name.
pub const UNKNOWN_GROUPS: &str = ":";

/// The rules that a document has for one user.
#[derive(Clone, Debug)]
pub struct Acl {
    pub(crate) rules: Vec<Rule>,
    /// Whether the [replicated](Acl::replicated) rules are others.
    is_stricter: bool,
}

/// Whether a user may do everything whatever the document says.
pub fn is_privileged(user: &str) -> bool {
    matches!(user, "root" | "hacluster")
}

/// The settings of access control in a document that cannot be understood [CB-13.6].
pub fn unreadable(doc: &Document) -> Vec<Unreadable> {
    enabled::unreadable(doc).chain(rules::unreadable(doc)).collect()
}

fn unprivileged(user: Option<&str>) -> Option<&str> {
    user.filter(|user| !user.is_empty() && !is_privileged(user))
}

impl Acl {
    /// The rules for a user who is a member of `groups`; `None` where access control does not apply: no user, a
    /// privileged one, or `enable-acl` is false [CB-13.1]. What cannot be understood denies [CB-13.6].
    pub fn for_user(doc: &Document, user: Option<&str>, groups: &[String]) -> Option<Acl> {
        let acl = Acl::rules_of(doc, unprivileged(user).filter(|_| enabled::strict(doc))?, groups);
        Some(Acl { is_stricter: acl.is_stricter || !enabled::replicated(doc), ..acl })
    }

    /// The rules by which every copy checks a write. They skip what cannot be understood, and must stay so, or the
    /// copies of different releases would diverge. The node that takes the request applies [`Acl::for_user`] first.
    pub(crate) fn replicated(doc: &Document, user: Option<&str>, groups: &[String]) -> Option<Acl> {
        Some(rules::replicated(doc, unprivileged(user).filter(|_| enabled::replicated(doc))?, groups))
    }

    /// The rules for a user, whether access control is on or not [CB-13.2].
    pub fn rules_of(doc: &Document, user: &str, groups: &[String]) -> Acl {
        rules::strict(doc, user, groups)
    }

    /// Whether the copies may allow a write that these rules deny.
    pub(crate) fn is_stricter_than_copies(&self, doc: &Document) -> bool {
        self.is_stricter || !self.rules.iter().all(|rule| rule.can_be_evaluated(doc))
    }

    /// What the user may see of a document; `None` if nothing at all [CB-13.3].
    pub fn filter(&self, doc: &Document) -> Option<Document> {
        if self.rules.is_empty() {
            return None;
        }
        let permissions = Permissions::of(self, doc);
        let mut copy = doc.clone();
        for rule in self.rules.iter().filter(|rule| rule.kind == Kind::Deny) {
            // An earlier rule may have removed what this one tests.
            for n in [rule.elements(&copy), rule.elements(doc)].concat() {
                if copy.is_alive(n) && !purge(&mut copy, &permissions, n) {
                    return None;
                }
            }
        }
        let root = copy.root();
        purge(&mut copy, &permissions, root).then_some(copy)
    }
}

/// Removes everything below `top` that may not be read; false if nothing of the document is left.
fn purge(doc: &mut Document, permissions: &Permissions, top: XmlNode) -> bool {
    let mut kept = vec![false; doc.table_len()];
    let mut stripped = Vec::new();
    let mut open = vec![top];
    while let Some(n) = open.pop() {
        if permissions.is_readable_itself(n) {
            kept[n.index()] = true;
        } else {
            stripped.push(n);
            open.extend(doc.children(n));
        }
    }
    // The list has parents before their children, so going from its end decides children first.
    for n in stripped.into_iter().rev() {
        if doc.children(n).any(|c| kept[c.index()]) {
            kept[n.index()] = true;
            let id = doc.id(n).map(str::to_owned);
            doc.clear_attrs(n);
            if let Some(id) = id {
                doc.set_attr(n, "id", &id);
            }
        } else if n == doc.root() {
            return false;
        } else {
            doc.remove(n);
        }
    }
    true
}

#[cfg(test)]
mod tests;
