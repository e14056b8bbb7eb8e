//! Random number generators that can be cloned, which those of `rand` cannot.

use rand::rngs::{ChaCha8Rng, ChaCha12Rng};

/// A clone draws the same numbers as the original.
#[derive(Debug)]
pub(crate) struct Cloneable<R>(pub(crate) R);

impl Clone for Cloneable<ChaCha8Rng> {
    fn clone(&self) -> Self {
        Cloneable(ChaCha8Rng::deserialize_state(&self.0.serialize_state()))
    }
}

impl Clone for Cloneable<ChaCha12Rng> {
    fn clone(&self) -> Self {
        Cloneable(ChaCha12Rng::deserialize_state(&self.0.serialize_state()))
    }
}
