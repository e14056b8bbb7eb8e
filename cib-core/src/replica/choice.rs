//! Chooses the copy that all members adopt after a membership change.

use core::cmp::Reverse;

use std::collections::BTreeMap;

use super::message::Offer;
use super::{MemberId, tickets};
use crate::cib::Version;
use crate::xml::Document;

/// The choice that follows from the offers of all members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Choice {
    /// The member with the newest document.
    pub(super) owner: MemberId,
    /// The member whose status is taken: the owner, unless others have had quorum later than the owner.
    pub(super) status_owner: MemberId,
    /// The authority of that status: see [`Offer::authority`].
    pub(super) authority: u64,
}

impl Choice {
    /// All take the newest version [CB-14.4]; among equal ones, that of the member whose status has the highest
    /// authority, then that of the first member.
    ///
    /// The version says nothing about how current a status is. A member that starts has read the newest configuration
    /// from its disk, but has an empty status [CB-12.5]; and a partition without quorum goes on raising its versions
    /// while the others run the cluster. Resources on a node that no member can ask are known only from the status. So
    /// the status is the one that changed in the latest membership with quorum; among several, that of the newest
    /// version. Any two memberships with quorum have a member in common, so their sequence numbers show which was
    /// later.
    pub(super) fn among(offers: &BTreeMap<MemberId, Offer>) -> Option<Choice> {
        // The member id breaks ties, so that all members make the same choice.
        let first = |&member: &MemberId| Reverse(member);
        let (&owner, newest) = offers.iter().max_by_key(|(m, o)| (o.version, o.authority, first(m)))?;
        let (&status_owner, best) = offers.iter().max_by_key(|(m, o)| (o.authority, o.version, first(m)))?;
        let status_owner = if newest.authority == best.authority { owner } else { status_owner };
        Some(Choice { owner, status_owner, authority: best.authority })
    }
}

/// The document with the status of another one. Its version is raised, because its content is new.
///
/// A status of a lower epoch may have missed the withdrawal of a ticket, so it keeps only the grants that the document
/// has, too [CB-14.11].
pub(super) fn with_status(mut document: Document, other: &Document) -> Document {
    let root = document.root();
    let [ours, theirs] = [&document, other].map(|doc| Version::of(doc, doc.root(), 0));
    let newer = ((ours.admin_epoch, ours.epoch) > (theirs.admin_epoch, theirs.epoch)).then(|| document.clone());
    let old: Vec<_> = document.children_named(root, "status").collect();
    old.into_iter().for_each(|n| document.remove(n));
    for status in other.children_named(other.root(), "status") {
        document.copy(root, other, status);
    }
    if let Some(newer) = newer {
        tickets::limit(&mut document, &newer);
    }
    let updates = ours.num_updates.saturating_add(1);
    document.set_attr(root, "num_updates", &updates.to_string());
    document
}

#[cfg(test)]
mod tests {
    use super::super::Progress;
    use super::*;

    fn chosen(offers: &[(u32, i32, u64)]) -> (u32, u32, u64) {
        let offer = |&(member, epoch, authority): &(u32, i32, u64)| {
            let version = Version::new(0, epoch, 0);
            let applied = Progress::default();
            (MemberId(member), Offer { round: 1, version, digest: String::new(), authority, applied })
        };
        let choice = Choice::among(&offers.iter().map(offer).collect()).expect("there are offers");
        (choice.owner.0, choice.status_owner.0, choice.authority)
    }

    #[test]
    fn chooses_the_newest_document_and_the_most_authoritative_status() {
        assert_eq!(chosen(&[(1, 5, 0), (2, 6, 0)]), (2, 2, 0), "all have just started");
        assert_eq!(
            chosen(&[(1, 5, 0), (2, 5, 8), (3, 5, 8)]),
            (2, 2, 8),
            "of equals the one that has not just started"
        );
        assert_eq!(chosen(&[(1, 6, 0), (2, 5, 8), (3, 5, 8)]), (1, 2, 8), "a newer configuration was on disk");
        assert_eq!(chosen(&[(1, 6, 4), (2, 5, 8), (3, 4, 8)]), (1, 2, 8), "a part without quorum counted on");
        assert_eq!(chosen(&[(1, 6, 8), (2, 5, 8), (3, 4, 4)]), (1, 1, 8));
    }
}
