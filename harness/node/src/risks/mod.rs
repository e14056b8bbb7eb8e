//! What an administrator should know before a node fails: which guarantees the configuration gives up, which of its
//! safeguards are faulty, and which nodes cannot be fenced. All tools take their warnings from here.

mod acls;
mod faults;
mod fencing;
mod patterns;
pub(crate) mod unfenceable;
pub mod units;
mod votes;

pub use faults::Fault;
pub use fencing::added_without_target;
pub use patterns::ambiguous_patterns;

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
    /// The safeguards that cannot be understood, or are unsafe.
    pub faults: Vec<Fault>,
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

impl std::fmt::Display for Unfenceable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} cannot be fenced: {}", self.node, self.reason)
    }
}

impl Risks {
    /// Those of a CIB. If the scheduler cannot read it, which other checks report, only its faults are found.
    pub fn of(cib: &Document, options: &Options) -> Risks {
        let faults = Fault::all(cib);
        if let Ok(prepared) = prepare(cib.clone())
            && let Ok(mut model) = Model::read(&prepared, options)
        {
            return Risks::of_model(&mut model, &prepared, faults, options);
        }
        Risks { faults, ..Risks::default() }
    }

    /// Those of a `model` that was read from this prepared `cib`. The model is not fit for scheduling afterwards.
    /// The `faults` are those of the stored CIB, because its preparation drops some.
    pub fn of_model(model: &mut Model, cib: &Document, faults: Vec<Fault>, options: &Options) -> Risks {
        if model.unreadable {
            return Risks { faults, ..Risks::default() };
        }
        let unfenceable = unfenceable::Check::default().run(unfenceable::State::of(model), cib, options).to_vec();
        Risks { choices: choices::in_effect(model), faults, unfenceable }
    }

    /// Each as a line of text.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let choices = self.choices.iter().map(Chosen::to_string);
        let faults = self.faults.iter().map(Fault::with_effect);
        choices.chain(faults).chain(self.unfenceable.iter().map(Unfenceable::to_string))
    }
}
