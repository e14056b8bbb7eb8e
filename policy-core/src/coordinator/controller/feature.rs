//! Feature sets and how they compare ([CT-1.8]).

use std::cmp::Ordering;
use std::convert::Infallible;
use std::fmt;
use std::str::FromStr;

/// An upper bound on format numbers.
const MAX_FORMATS: u32 = 64;

/// A version such as `3.20.5`, compared number by number; missing numbers are 0.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct FeatureSet(Vec<u32>);

impl FeatureSet {
    /// The number at a place, 0 if missing.
    pub fn number(&self, place: usize) -> u32 {
        self.0.get(place).copied().unwrap_or(0)
    }

    /// Whether a node of feature set `joiner` may join a coordinator of this one.
    pub fn admits(&self, joiner: &FeatureSet) -> bool {
        self.number(0) == joiner.number(0) && self.number(1) <= joiner.number(1)
    }

    /// One that admits no node of this feature set.
    pub(super) fn incompatible(&self) -> FeatureSet {
        FeatureSet(vec![self.number(0).wrapping_add(1)])
    }

    /// The newest message format that its node supports: the fourth number, which is sent in joins.
    pub fn format(&self) -> u32 {
        self.number(3).max(1)
    }

    /// The same with the newest format of its node.
    pub(super) fn with_format(&self, newest: u32) -> FeatureSet {
        if newest <= 1 {
            return self.clone();
        }
        FeatureSet(vec![self.number(0), self.number(1), self.number(2), newest])
    }

    /// The feature set for ballots in a cluster that was confirmed for this format. It is lower than all feature sets
    /// of other clusters.
    pub(crate) fn ranked(&self, confirmed: u32) -> FeatureSet {
        let zeros = confirmed.clamp(1, MAX_FORMATS) - 1;
        FeatureSet((0..zeros).map(|_| 0).chain(self.0.iter().copied()).collect())
    }

    /// The format for which its cluster was confirmed, counted from the first one, according to a ballot.
    pub(super) fn rank(&self) -> usize {
        self.0.iter().position(|&number| number != 0).unwrap_or(0)
    }
}

impl FromStr for FeatureSet {
    type Err = Infallible;

    /// Ignores leading white space and everything after the numbers; a text without numbers is 0.
    fn from_str(text: &str) -> Result<Self, Infallible> {
        let text = text.trim_start();
        let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
        Ok(FeatureSet(text[..end].split('.').map_while(|n| n.parse().ok()).take(8).collect()))
    }
}

impl fmt::Display for FeatureSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, n) in self.0.iter().enumerate() {
            write!(f, "{}{n}", if i > 0 { "." } else { "" })?;
        }
        Ok(())
    }
}

impl Ord for FeatureSet {
    fn cmp(&self, other: &Self) -> Ordering {
        (0..self.0.len().max(other.0.len()))
            .map(|i| self.number(i).cmp(&other.number(i)))
            .find(|o| o.is_ne())
            .unwrap_or(Ordering::Equal)
    }
}

impl PartialOrd for FeatureSet {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for FeatureSet {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for FeatureSet {}

#[cfg(test)]
mod tests {
    use super::*;

    fn f(text: &str) -> FeatureSet {
        text.parse().unwrap()
    }

    #[test]
    fn compares_numbers_not_text() {
        assert!(f("3.9") < f("3.20.5"));
        assert_eq!(f("3.1"), f(" 3.1.0-rc1"));
        assert_eq!(f(""), f("0"));
    }

    #[test]
    fn announcing_a_format_keeps_feature_sets_compatible() {
        let (old, new) = (f("3.20.5"), f("3.20.5").with_format(2));
        assert_eq!((new.to_string().as_str(), new.format(), old.format()), ("3.20.5.2", 2, 1));
        assert!(old.admits(&new) && new.admits(&old));
        assert_eq!(old.with_format(1).to_string(), "3.20.5");
    }

    #[test]
    fn ballots_of_a_confirmed_cluster_beat_all_others_and_compare_as_ever() {
        let ranked = |text, format| f(text).ranked(format);
        assert_eq!(ranked("3.20.5", 2).to_string(), "0.3.20.5");
        assert!(ranked("3.21.0", 2) < f("3.1.0") && ranked("3.21.0", 3) < ranked("3.1.0", 2));
        assert!(ranked("3.20.5", 2) < ranked("3.21.0", 2));
        assert_eq!([f("3.20.5").rank(), ranked("3.20.5", 2).rank(), f("0").rank()], [0, 1, 0]);
    }

    #[test]
    fn joiners_need_the_same_first_and_no_lower_second() {
        assert!(f("3.20.5").admits(&f("3.20.1")));
        assert!(f("3.19.0").admits(&f("3.20.5")));
        assert!(!f("3.19.0").admits(&f("3.18.0")));
        assert!(!f("3.20.5").admits(&f("4.0.0")));
    }
}
