//! Terms, by which a change that was never acknowledged loses against a later one that was [CB-14.12].
//!
//! After a power loss, one disk may have changes that the others lack. Those others can then acknowledge changes of
//! their own, with a version that is no higher. As in Raft, the copy that a later majority has written wins.

use std::collections::BTreeMap;

use super::{MemberId, Offer};

const LINE_START: &str = "<!-- term ";
const LINE_END: &str = " -->";

/// The sequence of the last membership with a majority in which a client wrote a copy's configuration.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) struct Term(pub(super) u64);

impl Term {
    /// The term of a copy that was stored without one, or that a minority has written. Only its version counts.
    pub(super) const UNKNOWN: Term = Term(0);

    /// Whether both are known, and the other one is later.
    pub(super) fn is_before(self, other: Term) -> bool {
        self != Term::UNKNOWN && self < other
    }

    /// Its line in the stored file, after the document.
    pub(super) fn line(self) -> Option<String> {
        (self != Term::UNKNOWN).then(|| format!("{LINE_START}{}{LINE_END}\n", self.0))
    }

    pub(super) fn of_file(content: &[u8]) -> Term {
        let content = String::from_utf8_lossy(content);
        let mut comments = content.trim_end().lines().rev().take_while(|line| line.starts_with("<!--"));
        let parse = |line: &str| line.strip_prefix(LINE_START)?.strip_suffix(LINE_END)?.parse().ok();
        comments.find_map(parse).map_or(Term::UNKNOWN, Term)
    }
}

/// The offers that no copy of a later term supersedes, with their terms.
pub(super) fn candidates<'a>(
    offers: &'a BTreeMap<MemberId, Offer>,
    terms: &BTreeMap<MemberId, Term>,
) -> Vec<(MemberId, &'a Offer, Term)> {
    let term = |member| terms.get(member).copied().unwrap_or(Term::UNKNOWN);
    let all = || offers.iter().map(|(member, offer)| (*member, offer, term(member)));
    let is_superseded = |&(_, offer, term): &(MemberId, &Offer, Term)| {
        let overrules = |other: &Offer| other.version.admin_epoch >= offer.version.admin_epoch;
        all().any(|(_, other, later)| term.is_before(later) && overrules(other))
    };
    all().filter(|it| !is_superseded(it)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_term_is_read_between_other_lines() {
        let file = format!("<cib/>\n{}<!-- cluster a -->\n", Term(7).line().unwrap());
        assert_eq!(Term::of_file(file.as_bytes()), Term(7));
        assert_eq!(Term::of_file(file.replace('\n', "\r\n").as_bytes()), Term(7));
        assert_eq!(Term::of_file(b"<cib>\n<!-- term 7 -->\n</cib>\n"), Term::UNKNOWN);
    }
}
