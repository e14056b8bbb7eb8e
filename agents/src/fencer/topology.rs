//! Fencing levels [CT-9.4].

use super::Fencer;
use harness_pattern::{Case, Pattern};
use std::collections::BTreeMap;

/// The attributes of each node.
pub(super) type Attributes = BTreeMap<String, BTreeMap<String, String>>;

/// The nodes that a level is for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LevelTarget {
    /// One node.
    Name(String),
    /// Nodes whose name matches a POSIX extended regular expression in any letter case, not anchored.
    Pattern(String),
    /// Nodes with this attribute in the configuration.
    Attribute {
        /// The attribute's name.
        name: String,
        /// The attribute's value.
        value: String,
    },
}

/// One `fencing-level`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Level {
    /// 1 to 9; lower ones are tried first.
    pub index: u32,
    /// The nodes that the level applies to.
    pub target: LevelTarget,
    /// The devices. All of them must succeed. A level without any cannot be understood.
    pub devices: Vec<String>,
}

/// What is wrong with a level.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum LevelError {
    /// Only 1 to 9 are allowed.
    #[error("fencing level index {0} is outside 1 to 9")]
    Index(u32),
    /// The expression cannot be used.
    #[error("fencing level pattern '{pattern}': {what}")]
    Pattern {
        /// The expression.
        pattern: String,
        /// What is wrong.
        what: String,
    },
    /// It does not say what has to succeed.
    #[error("fencing level lacks a valid target, index or list of devices")]
    Incomplete,
}

impl Level {
    /// Checks the level by itself.
    ///
    /// # Errors
    /// See [`LevelError`].
    pub fn check(&self) -> Result<(), LevelError> {
        if let LevelTarget::Pattern(text) = &self.target {
            expression(text)?;
        }
        if self.devices.is_empty() {
            return Err(LevelError::Incomplete);
        }
        if (1..=9).contains(&self.index) { Ok(()) } else { Err(LevelError::Index(self.index)) }
    }
}

impl LevelTarget {
    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Name(name), Self::Name(other)) => name.eq_ignore_ascii_case(other),
            _ => self == other,
        }
    }
}

impl Fencer {
    pub(super) fn all_levels(&self) -> Vec<Level> {
        [&self.levels[..], &self.manual_levels].concat()
    }

    pub(super) fn levels_for(&self, node: &str) -> Result<Vec<Vec<String>>, LevelError> {
        levels_of(&self.all_levels(), &self.attributes, node)
    }
}

/// The devices of each level for a node, in order of index; empty = no topology. The entry named like the node wins,
/// else the first other entry that matches, in document order; entries are never united.
///
/// # Errors
/// The node must not be fenced. Its entry has a level without devices, or it has no entry, and a pattern that cannot
/// be compiled may be meant for it.
#[doc(hidden)]
pub fn levels_of(levels: &[Level], nodes: &Attributes, node: &str) -> Result<Vec<Vec<String>>, LevelError> {
    let attributes = nodes.iter().find(|(name, _)| name.eq_ignore_ascii_case(node)).map(|(_, all)| all);
    let mut unreadable = None;
    let named = |target: &&LevelTarget| matches!(target, LevelTarget::Name(name) if name.eq_ignore_ascii_case(node));
    let matching = |target: &&LevelTarget| match target {
        LevelTarget::Name(_) => false,
        LevelTarget::Pattern(text) => {
            expression_for(text, nodes).map_err(|error| unreadable = Some(error)).is_ok_and(|it| it.is_match(node))
        }
        LevelTarget::Attribute { name, value } => attributes.and_then(|a| a.get(name)).is_some_and(|v| v == value),
    };
    let targets = || levels.iter().map(|level| &level.target);
    let Some(entry) = targets().find(named).or_else(|| targets().find(matching)) else {
        return unreadable.map_or(Ok(Vec::new()), Err);
    };
    let mut by_index: BTreeMap<u32, Vec<String>> = BTreeMap::new();
    for level in levels.iter().filter(|level| level.target.is_same(entry)) {
        // It may be a part of any other level, because those with the same index are merged.
        if level.devices.is_empty() {
            return Err(LevelError::Incomplete);
        }
        by_index.entry(level.index).or_default().extend(level.devices.iter().cloned());
    }
    Ok(by_index.into_values().collect())
}

/// The node whose levels have this device, if there is exactly one.
pub(super) fn sole_target<'n>(levels: &[Level], nodes: &'n Attributes, device: &str) -> Option<&'n str> {
    let uses =
        |node: &&String| levels_of(levels, nodes, node).is_ok_and(|all| all.concat().iter().any(|id| id == device));
    let mut users = nodes.keys().filter(uses);
    users.next().filter(|_| users.next().is_none()).map(String::as_str)
}

/// A pattern that is written for Perl, and so matches no node, cannot be understood either.
fn expression_for(text: &str, nodes: &Attributes) -> Result<Pattern, LevelError> {
    let pattern = expression(text)?;
    match pattern.perl_syntax().filter(|_| !nodes.keys().any(|node| pattern.is_match(node))) {
        Some(part) => Err(LevelError::Pattern { pattern: text.to_owned(), what: format!("'{part}' is Perl's syntax") }),
        None => Ok(pattern),
    }
}

fn expression(text: &str) -> Result<Pattern, LevelError> {
    Pattern::new(text, Case::Ignored).map_err(|e| LevelError::Pattern { pattern: text.to_owned(), what: e.to_string() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fencer::Options;

    fn level(index: u32, target: LevelTarget, devices: &[&str]) -> Level {
        Level { index, target, devices: devices.iter().map(|d| (*d).to_owned()).collect() }
    }

    #[test]
    fn one_entry_is_used_the_named_one_first() {
        let mut fencer = Fencer::new(Options::new("n1", 1));
        let rack = || LevelTarget::Attribute { name: "rack".into(), value: "1".into() };
        fencer.set_node_attributes([("n7".to_owned(), [("rack".to_owned(), "1".to_owned())].into())].into());
        let levels = vec![
            level(2, LevelTarget::Pattern("^n[0-9]$".into()), &["p2"]),
            level(1, rack(), &["a1"]),
            level(1, LevelTarget::Pattern("^n[0-9]$".into()), &["p1"]),
            level(5, LevelTarget::Name("n3".into()), &["x"]),
            level(5, LevelTarget::Name("n3".into()), &["y"]),
        ];
        fencer.set_topology(levels).unwrap();
        assert_eq!(fencer.levels_for("n3").unwrap(), [["x", "y"]]);
        assert_eq!(fencer.levels_for("N2").unwrap(), [["p1"], ["p2"]]);
        assert_eq!(fencer.levels_for("n7").unwrap(), [["p1"], ["p2"]], "the first that matches, not a union");
        assert!(fencer.levels_for("other").unwrap().is_empty());
    }

    fn name(node: &str) -> LevelTarget {
        LevelTarget::Name(node.into())
    }

    #[test]
    fn a_bad_pattern_blocks_only_the_nodes_that_have_no_other_entry() {
        let mut fencer = Fencer::new(Options::new("n1", 1));
        let pattern = |text: &str| LevelTarget::Pattern(text.into());
        let levels =
            vec![level(1, pattern("("), &["d"]), level(1, pattern(r"^m\w+$"), &["m"]), level(1, name("n2"), &["n"])];
        std::assert_matches!(fencer.set_topology(levels), Err(LevelError::Pattern { .. }));
        assert_eq!(fencer.levels_for("m1").unwrap(), [["m"]]);
        assert_eq!(fencer.levels_for("n2").unwrap(), [["n"]]);
        std::assert_matches!(fencer.levels_for("n3"), Err(LevelError::Pattern { .. }));
    }

    #[test]
    fn a_pattern_for_perl_that_matches_no_node_blocks_like_a_bad_one() {
        let nodes = Attributes::from([("n1".to_owned(), BTreeMap::new())]);
        let levels = |text: &str| levels_of(&[level(1, LevelTarget::Pattern(text.into()), &["a", "b"])], &nodes, "n1");
        std::assert_matches!(levels(r"^n\d+$"), Err(LevelError::Pattern { .. }));
        assert_eq!((levels(r"^n[\d0-9]").unwrap().len(), levels("^m").unwrap().len()), (1, 0));
    }

    #[test]
    fn a_level_with_a_high_index_is_the_last_and_an_incomplete_one_blocks_its_target() {
        let mut fencer = Fencer::new(Options::new("n1", 1));
        let levels = [(10, "n2", &["b"][..]), (1, "N2", &["a"]), (1, "n3", &["a"]), (0, "n3", &[])]
            .map(|(i, n, d)| level(i, name(n), d));
        assert_eq!(fencer.set_topology(levels.into()), Err(LevelError::Index(10)));
        assert_eq!(fencer.levels_for("n2").unwrap(), [["a"], ["b"]]);
        assert_eq!(fencer.levels_for("n3"), Err(LevelError::Incomplete));
        assert!(fencer.levels_for("n4").unwrap().is_empty());
    }
}
