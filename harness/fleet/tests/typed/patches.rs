//! A type of `harness/tests/state/fleet-0.5.0` and `fleet-0.6.0` that needs format 2 of typed values.

use harness_fleet::{Context, StateMachine};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A command. Release 0.6.0 writes it in format 2 if a field name has more than 4096 bytes.
#[derive(Serialize, Deserialize)]
pub(crate) struct Patch {
    #[serde(flatten)]
    pub(crate) fields: BTreeMap<String, Option<u8>>,
}

/// The length of each field name, with the value. Format 1 cannot hold `Some(None)`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Patches(pub(crate) Vec<(usize, Option<Option<u8>>)>);

impl StateMachine for Patches {
    type Command = Patch;
    type Reply = Option<Option<u8>>;

    fn apply(&mut self, patch: Patch, _: &Context) -> Self::Reply {
        self.0.extend(patch.fields.iter().map(|(name, value)| (name.len(), Some(*value))));
        self.0.last()?.1
    }
}
