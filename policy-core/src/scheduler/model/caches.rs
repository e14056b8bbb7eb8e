//! Intermediate results that the passes keep in the model. The passes compute them; the types are here so that the
//! model depends on no pass.

use super::{ColocationIx, HistoryIx, ResourceIx, Score, Symbol};
use rustc_hash::FxHashMap;
use smallvec::SmallVec;

/// Histories by the name of the node and that of the resource.
pub(crate) type HistoryIndex = FxHashMap<(Option<Symbol>, Symbol), SmallVec<HistoryIx, 1>>;

/// The fail counts among a node's attributes, by the name of the resource in them.
#[derive(Clone, Debug, Default)]
pub(crate) struct FailCounts {
    /// How many attributes the node had when this was made.
    pub(in crate::scheduler) attributes: usize,
    /// Count and time of the last failure.
    pub(in crate::scheduler) by_name: FxHashMap<Box<str>, (Score, i64)>,
    /// The same, numbered instances summed up under the name without number.
    pub(in crate::scheduler) by_base: FxHashMap<Box<str>, (Score, i64)>,
}

/// The result of a comparison [ST-16.5].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Match {
    /// Nothing has changed.
    #[default]
    Same,
    /// Parameters have changed.
    Different,
    /// Parameters that need a restart have changed.
    Restart,
    /// The history does not show it.
    Unknown,
}

impl Match {
    /// Whether parameters have certainly changed.
    #[must_use]
    pub(crate) fn differs(self) -> bool {
        matches!(self, Self::Different | Self::Restart)
    }
}

/// Calculated digests of one operation on one node.
#[derive(Clone, Debug)]
pub(crate) struct Record {
    /// The digest of all parameters.
    pub(crate) all: String,
    /// The digest of the parameters that need a restart, if the first entry listed them.
    pub(crate) restart: Option<String>,
    /// The digest of the parameters that are not private, if asked for.
    pub(crate) secure: Option<String>,
    /// The last result.
    pub(crate) result: Match,
}

/// Facts about the instance attributes in an element.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ParameterSets {
    pub(in crate::scheduler) any: bool,
    pub(in crate::scheduler) rules: bool,
}

/// The chains of a run.
#[derive(Debug, Default)]
pub(crate) struct Chains {
    pub(in crate::scheduler) all: Vec<Chain>,
    pub(in crate::scheduler) at: FxHashMap<ResourceIx, (usize, usize)>,
}

/// One chain: each member is the only dependent of the one before.
#[derive(Debug)]
pub(in crate::scheduler) struct Chain {
    pub(in crate::scheduler) members: Vec<ResourceIx>,
    /// For each member and node: the sum of its own score and all later ones, and the first member that bans the node.
    pub(in crate::scheduler) ends: Vec<Vec<(i64, usize)>>,
    /// The colocations to merge after the last member, with the priorities that decided their order.
    pub(in crate::scheduler) rest: Vec<(ColocationIx, i32)>,
    /// From this member on, nothing has changed.
    pub(in crate::scheduler) good_from: usize,
    /// The member from which on the chain is being merged.
    pub(in crate::scheduler) merging_from: Option<usize>,
    /// The nodes that could run resources, and the number of colocations, when the chain was made.
    pub(in crate::scheduler) seen: (Vec<bool>, usize),
}

impl Chains {
    /// Records that a member of a chain may have changed.
    pub(in crate::scheduler) fn touched(&mut self, r: ResourceIx) {
        if let Some(&(chain, at)) = self.at.get(&r) {
            let good = &mut self.all[chain].good_from;
            *good = (*good).max(at + 1);
        }
    }
}
