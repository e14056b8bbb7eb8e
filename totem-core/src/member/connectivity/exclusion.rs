//! Says which paths are bad, and which member is kept out of the ring for that. [PC-5]

use crate::config::Value;
use crate::member::{Member, Output};
use crate::quorum::{Level, LogLine};
use crate::wire::NodeId;
use std::fmt;

/// With a member's name appended: the run-time key that says why it is excluded; empty once it has joined again.
pub const EXCLUSIONS: &str = "runtime.excluded.";

/// The run-time key that names the bad paths between this member and others of its ring, with "; " between them.
#[doc(hidden)]
pub const BAD_PATHS: &str = "runtime.bad_paths";

/// What is wrong with the path between two members.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub enum PathFault {
    /// Nothing passes, in one direction or both.
    Broken,
    /// Packets are lost or late much more often than on other paths.
    Lossy,
    /// The path has failed repeatedly, and has to work for a while before it is used again.
    Flapping,
}

/// A member that is kept out of the ring, because it is badly connected to some of the others.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub struct Exclusion {
    /// The member.
    pub node: String,
    /// The members at the other ends of its bad paths.
    pub others: Vec<String>,
    /// What is wrong with the bad paths.
    pub fault: PathFault,
}

impl PathFault {
    fn text(self) -> &'static str {
        match self {
            PathFault::Broken => "is broken",
            PathFault::Lossy => "loses or delays packets",
            PathFault::Flapping => "has failed repeatedly",
        }
    }
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is excluded: its network path to {} {}", self.node, self.others.join(", "), self.fault.text())
    }
}

/// An [`Exclusion`] with node ids.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Finding {
    pub(super) node: NodeId,
    pub(super) others: Vec<NodeId>,
    pub(super) fault: PathFault,
}

impl Member {
    /// Reports the bad paths within the ring. Both ends use the same words.
    pub(super) fn note_bad_paths(&mut self, paths: Vec<(NodeId, PathFault)>) {
        if paths == self.connectivity.bad_paths {
            return;
        }
        let (me, mut texts) = (self.node(), Vec::new());
        for path @ &(other, fault) in &paths {
            let [one, two] = [me.min(other), me.max(other)].map(|node| self.lists.name(node));
            let text = format!("the network path between {one} and {two} {}", fault.text());
            if !self.connectivity.bad_paths.contains(path) {
                self.outputs.push_back(Output::Log(LogLine::new(Level::Warning, "TOTEM", text.clone())));
            }
            texts.push(text);
        }
        self.outputs.push_back(Output::Key(BAD_PATHS.to_owned(), Value::Str(texts.join("; "))));
        self.connectivity.bad_paths = paths;
    }

    /// Reports an exclusion at once, since the member may be fenced in a moment.
    pub(super) fn note_exclusion(&mut self, &Finding { node, ref others, fault }: &Finding) {
        let lists = &mut self.lists;
        let others: Vec<String> = others.iter().map(|other| lists.name(*other)).collect();
        // The symptoms of a flapping path change every few seconds.
        let is_known = |known: &Exclusion| known.fault >= fault && others.iter().all(|it| known.others.contains(it));
        if !lists.exclusions.get(&node).is_some_and(is_known) {
            let exclusion = Exclusion { node: lists.name(node), others, fault };
            let (key, text) = (format!("{EXCLUSIONS}{}", exclusion.node), exclusion.to_string());
            self.outputs.push_back(Output::Log(LogLine::new(Level::Warning, "TOTEM", text.clone())));
            self.outputs.push_back(Output::Key(key, Value::Str(text)));
            lists.exclusions.insert(node, exclusion);
            lists.changes += 1;
        }
    }

    pub(in crate::member) fn end_exclusions(&mut self, has_ended: impl Fn(NodeId) -> bool) {
        let ended: Vec<NodeId> = self.lists.exclusions.keys().copied().filter(|&node| has_ended(node)).collect();
        for exclusion in ended.iter().filter_map(|node| self.lists.exclusions.remove(node)) {
            self.outputs.push_back(Output::Key(format!("{EXCLUSIONS}{}", exclusion.node), Value::Str(String::new())));
            self.lists.changes += 1;
        }
    }
}
