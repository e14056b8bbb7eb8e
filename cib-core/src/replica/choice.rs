//! Chooses the copy that all members adopt after a membership change.

use core::cmp::Reverse;

use std::collections::BTreeMap;

use super::history::History;
use super::message::Offer;
use super::term::{self, Term};
use super::{MemberId, tickets};
use crate::cib::Version;
use crate::xml::Document;

/// The choice that follows from the offers of all members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Choice {
    /// The member with the newest document.
    pub(super) owner: MemberId,
    /// The member whose status is taken: the owner, unless others have had quorum later than the owner.
    pub(super) status_owner: MemberId,
    /// The authority of that status: see [`Offer::authority`].
    pub(super) authority: u64,
    /// The term of the document.
    pub(super) term: Term,
    pub(super) history: History,
    /// The version that the document gets, if the cluster's own writes or losing changes have raised another one higher.
    pub(super) raised: Option<Version>,
}

impl Choice {
    /// Of the copies with the [latest changes of clients](latest), all take the newest version [CB-14.4]; among equal
    /// ones, that of the member whose status has the highest authority, then that of the first member.
    ///
    /// The version says nothing about how current a status is. A member that starts has read the newest configuration
    /// from its disk, but has an empty status [CB-12.5]; and a partition without quorum goes on raising its versions
    /// while the others run the cluster. Resources on a node that no member can ask are known only from the status. So
    /// the status is the one that changed in the latest membership with quorum; among several, that of the newest
    /// version. Any two memberships with quorum have a member in common, so their sequence numbers show which was
    /// later.
    pub(super) fn among(
        offers: &BTreeMap<MemberId, Offer>,
        terms: &BTreeMap<MemberId, Term>,
        histories: &BTreeMap<MemberId, History>,
    ) -> Option<Choice> {
        // The member id breaks ties, so that all members make the same choice.
        let first = |&member: &MemberId| Reverse(member);
        // Only members with `quorum_for_configuration` keep histories.
        let by_history = histories.len() == offers.len();
        let candidates = if by_history { latest(offers, terms, histories) } else { term::candidates(offers, terms) };
        let &(owner, newest, _) = candidates.iter().max_by_key(|(m, o, _)| (o.version, o.authority, first(m)))?;
        let epochs = |offer: &Offer| (offer.version.admin_epoch, offer.version.epoch);
        let term = candidates.iter().filter(|(_, o, _)| epochs(o) == epochs(newest)).map(|&(_, _, term)| term).max()?;
        let (&status_owner, best) = offers.iter().max_by_key(|(m, o)| (o.authority, o.version, first(m)))?;
        let status_owner = if newest.authority == best.authority { owner } else { status_owner };
        let history = histories.get(&owner).cloned().unwrap_or_else(|| History::unknown(newest.version));
        let highest = offers.values().map(|offer| offer.version).max().filter(|&it| by_history && it > newest.version);
        let raised = highest.map(|it| Version::new(it.admin_epoch, it.epoch, it.num_updates.saturating_add(1)));
        Some(Choice { owner, status_owner, authority: best.authority, term, history, raised })
    }
}

/// The offers with the latest changes of clients [CB-14.13]. They differ only by the cluster's own writes.
///
/// Of two copies that were changed apart, the one of the later membership wins. If those memberships had a member in
/// common, the other copy's changes were never acknowledged.
fn latest<'a>(
    offers: &'a BTreeMap<MemberId, Offer>,
    terms: &BTreeMap<MemberId, Term>,
    histories: &BTreeMap<MemberId, History>,
) -> Vec<(MemberId, &'a Offer, Term)> {
    let rank = |member: &MemberId| (histories[member].last().is_some(), offers[member].version.admin_epoch);
    let highest = offers.keys().map(rank).max();
    let mut terms = terms.clone();
    terms.iter_mut().filter(|(member, _)| Some(rank(member)) < highest).for_each(|(_, term)| *term = Term::UNKNOWN);
    let mut candidates = term::candidates(offers, &terms);
    candidates.retain(|(member, ..)| Some(rank(member)) == highest);
    let all = || candidates.iter().map(|(member, ..)| &histories[member]);
    let is_continued = |it: &History| all().any(|other| other.contains(it) && !it.contains(other));
    if let Some(best) = all().filter(|it| !is_continued(it)).max_by_key(|it| it.last()) {
        candidates.retain(|(member, ..)| histories[member].contains(best));
    }
    candidates
}

/// The document with the status of another one. Its version is raised, because its content is new.
///
/// A status of a lower epoch or an earlier term may have missed the withdrawal of a ticket, so it keeps only the grants
/// that the document has, too [CB-14.11].
pub(super) fn with_status(mut document: Document, other: &Document, is_of_earlier_term: bool) -> Document {
    let root = document.root();
    let [ours, theirs] = [&document, other].map(|doc| Version::of(doc, doc.root(), 0));
    let is_older = is_of_earlier_term || (theirs.admin_epoch, theirs.epoch) < (ours.admin_epoch, ours.epoch);
    let newer = is_older.then(|| document.clone());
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
        let choice = Choice::among(&offers.iter().map(offer).collect(), &BTreeMap::new(), &BTreeMap::new())
            .expect("there are offers");
        (choice.owner.0, choice.status_owner.0, choice.authority)
    }

    /// The owner and the term among copies with these `admin_epoch`, `epoch` and term.
    fn by_term(copies: &[(i32, i32, u64)]) -> (u32, u64) {
        let (mut offers, mut terms) = (BTreeMap::new(), BTreeMap::new());
        for (member, &(admin_epoch, epoch, term)) in (1..).map(MemberId).zip(copies) {
            let (version, applied) = (Version::new(admin_epoch, epoch, 0), Progress::default());
            offers.insert(member, Offer { round: 1, version, digest: String::new(), authority: 0, applied });
            terms.insert(member, Term(term));
        }
        let choice = Choice::among(&offers, &terms, &BTreeMap::new()).unwrap();
        (choice.owner.0, choice.term.0)
    }

    /// The owner among copies with these `admin_epoch`, `epoch` and history.
    fn by_history(copies: &[(i32, i32, &str)]) -> u32 {
        let (mut offers, mut terms, mut histories) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for (member, &(admin_epoch, epoch, history)) in (1..).map(MemberId).zip(copies) {
            let (version, applied) = (Version::new(admin_epoch, epoch, 0), Progress::default());
            offers.insert(member, Offer { round: 1, version, digest: String::new(), authority: 0, applied });
            terms.insert(member, Term::UNKNOWN);
            histories.insert(member, History::parse(history).unwrap());
        }
        Choice::among(&offers, &terms, &histories).unwrap().owner.0
    }

    #[test]
    fn only_changes_of_clients_compete() {
        assert_eq!(by_history(&[(0, 9, "4.1:0.5"), (0, 6, "4.1:0.5 8.2:0.6")]), 2, "own writes");
        assert_eq!(by_history(&[(0, 9, ""), (0, 2, "4.1:0.2")]), 2, "never configured");
        assert_eq!(by_history(&[(0, 6, "4.1:0.5"), (0, 7, "4.1:0.5")]), 2, "the same changes");
        assert_eq!(by_history(&[(0, 9, "4.1:0.5 8.2:0.9"), (0, 6, "4.1:0.5 12.3:0.6")]), 2, "the later membership");
        assert_eq!(by_history(&[(1, 6, "4.1:1.6"), (0, 7, "4.1:0.5 12.3:0.7")]), 1, "an administrator overrules it");
    }

    #[test]
    fn a_later_term_wins_over_a_higher_epoch() {
        assert_eq!(by_term(&[(0, 9, 4), (0, 7, 8), (0, 0, 0)]), (2, 8));
        assert_eq!(by_term(&[(1, 5, 4), (0, 7, 8)]), (1, 4), "an administrator overrules it");
        assert_eq!(by_term(&[(0, 9, 0), (0, 7, 8)]), (1, 0), "Pacemaker has written the first");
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
