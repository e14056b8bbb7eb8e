//! What an administrator should know before a node fails: which guarantees the configuration gives up, and which nodes
//! cannot be fenced. All tools take their warnings from here.

pub(crate) mod unfenceable;
mod votes;

pub use votes::unsafe_votes;

use cib_core::xml::Document;
use policy_core::scheduler::choices::{self, Chosen};
use policy_core::scheduler::model::Model;
use policy_core::{Options, prepare};

/// The warnings about a cluster.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Risks {
    /// The choices in effect that give up a guarantee.
    pub choices: Vec<Chosen>,
    /// The nodes that cannot be fenced.
    pub unfenceable: Vec<Unfenceable>,
}

/// A node that no configured device can fence.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unfenceable {
    /// Its name.
    pub node: String,
    /// Why, and what to do.
    pub reason: String,
}

impl Unfenceable {
    /// Those of a `model` that was read from this prepared `cib`.
    pub fn all(model: &mut Model, cib: &Document, options: &Options) -> Vec<Unfenceable> {
        unfenceable::Check::default().run(unfenceable::State::of(model), cib, options).to_vec()
    }
}

impl std::fmt::Display for Unfenceable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} cannot be fenced: {}", self.node, self.reason)
    }
}

impl Risks {
    /// Those of a CIB. One that the scheduler cannot read has none, because other checks report that.
    pub fn of(cib: &Document, options: &Options) -> Risks {
        let Ok(cib) = prepare(cib.clone()) else { return Risks::default() };
        let Some(mut model) = Model::read(&cib, options).ok().filter(|model| !model.unreadable) else {
            return Risks::default();
        };
        let unfenceable = Unfenceable::all(&mut model, &cib, options);
        Risks { choices: choices::in_effect(&mut model), unfenceable }
    }

    /// Each as a line of text.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.choices.iter().map(Chosen::to_string).chain(self.unfenceable.iter().map(Unfenceable::to_string))
    }
}
