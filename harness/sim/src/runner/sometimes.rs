//! Conditions that some run of a test must reach.

use crate::application::Opaque;
use crate::runner::rules::Rule;
use crate::{Builder, TestError, World};
use std::panic::Location;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Clone, Debug)]
pub(crate) struct Sometimes {
    name: String,
    place: &'static Location<'static>,
    holds: Opaque<dyn Fn(&World<'_>) -> bool + Send + Sync>,
}

impl Builder {
    /// Adds a condition that must hold after some event of some run of a [test](Self::test), such as "a job was
    /// repeated". So a test fails if it never reaches what it is about. With `METRONOME_SEED` it is not checked.
    #[must_use]
    #[track_caller]
    pub fn sometimes(mut self, name: &str, holds: impl Fn(&World<'_>) -> bool + Send + Sync + 'static) -> Self {
        let place = Location::caller();
        self.sometimes.push(Sometimes { name: name.to_owned(), place, holds: Opaque(Arc::new(holds)) });
        self
    }

    /// Has the runs watch the conditions. The result reports the first that none of them has reached so far.
    pub(crate) fn watch_conditions(&mut self) -> impl FnOnce() -> Result<(), TestError> + use<> {
        let mut watched = Vec::new();
        for Sometimes { name, place, holds: Opaque(holds) } in std::mem::take(&mut self.sometimes) {
            let reached = Arc::new(AtomicBool::new(false));
            watched.push((reached.clone(), TestError::Unreached { name, place }));
            self.always.push(Rule::new(place, move |world| {
                if !reached.load(Ordering::Relaxed) && holds(world) {
                    reached.store(true, Ordering::Relaxed);
                }
            }));
        }
        || watched.into_iter().find(|(reached, _)| !reached.load(Ordering::Relaxed)).map_or(Ok(()), |(_, it)| Err(it))
    }
}
