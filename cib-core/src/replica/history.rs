//! Which changes of clients a copy contains [CB-14.13].
//!
//! Versions cannot tell that: the cluster's own writes raise them too, and so do partitions that have no disk in common.

use core::fmt;

use crate::cib::Version;

const LINE_START: &str = "<!-- history";
const LINE_END: &str = " -->";

/// A copy that has missed more terms than this counts as changed apart from the others.
const MAX_TERMS: usize = 64;

/// The changes that clients have made in one membership. They are ordered by its sequence first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Changes {
    /// 0 for the first entry of a document that was kept without a history, up to these epochs.
    sequence: u64,
    /// `admin_epoch` and `epoch` after the last of them.
    epochs: (i32, i32),
    view: u32,
}

impl Changes {
    fn includes(self, other: Changes) -> bool {
        (self.sequence, self.view) == (other.sequence, other.view) && self.epochs >= other.epochs
    }
}

/// Oldest first. It is empty for a copy that nobody has configured.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct History(Vec<Changes>);

impl History {
    /// That of a document that was stored without one, as by Pacemaker. Only its version says what it has.
    pub(super) fn unknown(version: Version) -> History {
        History(vec![Changes { sequence: 0, epochs: (version.admin_epoch, version.epoch), view: 0 }])
    }

    /// A client has changed the configuration in this membership.
    pub(super) fn record(&mut self, sequence: u64, view: u32, version: Version) {
        // Ring sequences begin again if only the documents were restored.
        let sequence = sequence.max(self.last().map_or(1, |last| last.sequence));
        let changes = Changes { sequence, epochs: (version.admin_epoch, version.epoch), view };
        self.0.pop_if(|last| changes.includes(*last));
        self.0.push(changes);
        if self.0.len() > MAX_TERMS {
            self.0.remove(usize::from(self.without_history().is_some()));
        }
    }

    fn without_history(&self) -> Option<Changes> {
        self.0.first().copied().filter(|changes| changes.sequence == 0)
    }

    /// Whether its last change was made while all present members kept histories.
    pub(super) fn is_last_change_listed(&self) -> bool {
        self.last().is_some_and(|last| self.without_history().is_none_or(|unlisted| unlisted.epochs < last.epochs))
    }

    pub(super) fn last(&self) -> Option<Changes> {
        self.0.last().copied()
    }

    /// Whether this copy has all changes of the other one. Where one of them has no history, the higher version does.
    pub(super) fn contains(&self, other: &History) -> bool {
        let Some(theirs) = other.last() else { return true };
        let by_version = |ours: &Changes| (ours.sequence == 0 || theirs.sequence == 0) && ours.epochs >= theirs.epochs;
        self.0.iter().any(|ours| ours.includes(theirs) || by_version(ours))
    }

    /// The same, but a higher version is not enough if the two may have been changed apart.
    pub(super) fn surely_contains(&self, other: &History) -> bool {
        let Some(theirs) = other.last() else { return true };
        match self.without_history() {
            // An administrator has restored it on purpose.
            Some(ours) if ours.epochs.0 > theirs.epochs.0 => true,
            // The initial document of an embedded node has no change of a client.
            None if (theirs.sequence, theirs.epochs) == (0, (0, 0)) => self.last().is_some(),
            _ => self.0.iter().any(|ours| ours.includes(theirs)),
        }
    }

    /// Whether the last change of the other copy is too old to be listed here, or this one was stored without a list.
    pub(super) fn has_forgotten(&self, other: &History) -> bool {
        let oldest = self.0.iter().find(|changes| changes.sequence > 0).copied();
        (self.0.len() == MAX_TERMS && other.last() < oldest) || (oldest.is_none() && self.last().is_some())
    }

    pub(super) fn parse(text: &str) -> Option<History> {
        let changes = |word: &str| {
            let ((sequence, view), (admin_epoch, epoch)) =
                word.split_once(':').and_then(|(term, version)| term.split_once('.').zip(version.split_once('.')))?;
            let epochs = (admin_epoch.parse().ok()?, epoch.parse().ok()?);
            Some(Changes { sequence: sequence.parse().ok()?, epochs, view: view.parse().ok()? })
        };
        text.split_whitespace().rev().take(MAX_TERMS).map(changes).collect::<Option<Vec<_>>>().map(|mut all| {
            all.reverse();
            History(all)
        })
    }

    /// Its line in the stored file, after the document.
    pub(super) fn line(&self) -> String {
        format!("{LINE_START}{self}{LINE_END}\n")
    }

    pub(super) fn of_file(content: &[u8]) -> Option<History> {
        let content = String::from_utf8_lossy(content);
        let mut comments = content.trim_end().lines().rev().take_while(|line| line.starts_with("<!--"));
        comments.find_map(|line| History::parse(line.strip_prefix(LINE_START)?.strip_suffix(LINE_END)?))
    }
}

/// ` SEQUENCE.VIEW:ADMIN_EPOCH.EPOCH` for each membership.
impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|it| write!(f, " {}.{}:{}.{}", it.sequence, it.view, it.epochs.0, it.epochs.1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contains(one: &str, other: &str) -> [bool; 2] {
        let [one, other] = [one, other].map(|text| History::parse(text).unwrap());
        [one.contains(&other), other.contains(&one)]
    }

    #[test]
    fn a_copy_contains_those_that_it_has_continued() {
        assert_eq!(contains("4.1:0.5", ""), [true, false]);
        assert_eq!(contains("4.1:0.6", "4.1:0.5"), [true, false]);
        assert_eq!(contains("4.1:0.5 8.2:0.7", "4.1:0.5"), [true, false]);
        assert_eq!(contains("4.1:0.5 8.2:0.9", "4.1:0.5 8.3:0.6"), [false, false]);
        assert_eq!(contains("4.1:0.5 8.2:0.9", "4.1:0.6"), [false, false]);
    }

    #[test]
    fn without_a_history_the_version_of_the_last_change_decides() {
        assert_eq!(contains("0.0:0.7", "4.1:0.5"), [true, false]);
        assert_eq!(contains("4.1:0.8", "0.0:0.7"), [true, false]);
        assert_eq!(contains("0.0:0.0", ""), [true, false]);
    }

    #[test]
    fn a_higher_version_is_no_proof() {
        let is_sure = |one, other| History::parse(one).unwrap().surely_contains(&History::parse(other).unwrap());
        assert!(!is_sure("0.0:0.6 9.1:0.7", "0.0:0.7") && !is_sure("0.0:0.9", "0.0:0.6 9.1:0.7"));
        assert!(!is_sure("4.1:0.8", "0.0:0.7"), "the other node has run Pacemaker, and was changed alone");
        assert!(
            is_sure("0.0:0.7 9.1:0.8", "0.0:0.7") && is_sure("4.1:0.8", "0.0:0.0") && is_sure("0.0:1.1", "4.1:0.8")
        );
        assert!(History::parse("0.0:0.9").unwrap().has_forgotten(&History::parse("0.0:0.8 9.1:0.8").unwrap()));
    }

    #[test]
    fn it_is_bounded_and_stored_between_other_lines() {
        let mut history = History::default();
        assert_eq!(History::of_file(history.line().as_bytes()), Some(History::default()));
        (0..300).for_each(|n| history.record(n / 2 + 1, 7, Version::new(0, n as i32, 0)));
        assert_eq!(history.0.len(), MAX_TERMS);
        assert_eq!(
            ["86.7:0.171", "87.7:0.173"].map(|it| history.has_forgotten(&History::parse(it).unwrap())),
            [true, false]
        );
        assert!(history.line().ends_with(" 149.7:0.297 150.7:0.299 -->\n"));
        let file = format!("<cib/>\n<!-- term 3 -->\n{}<!-- cluster a -->\n", history.line()).replace('\n', "\r\n");
        assert_eq!(History::of_file(file.as_bytes()), Some(history));
        assert_eq!(History::of_file(b"<cib/>\n<!-- history 1:x -->\n"), None);
    }
}
