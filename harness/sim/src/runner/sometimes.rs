//! Conditions that some run of a test must reach.

use crate::runner::rules::Rule;
use crate::{Builder, TestError, World};
use std::fmt;
use std::panic::{Location, RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Clone)]
pub(crate) struct Sometimes {
    name: String,
    place: &'static Location<'static>,
    holds: Arc<dyn Fn(&World<'_>) -> bool + Send + Sync>,
}

// As for rules.
impl UnwindSafe for Sometimes {}
impl RefUnwindSafe for Sometimes {}

impl fmt::Debug for Sometimes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the condition '{}'", self.name)
    }
}

impl Builder {
    /// Adds a condition that must hold after some event of some run of a [test](Self::test), such as "a job was
    /// repeated". So a test fails if it never reaches what it is about. With `METRONOME_SEED` it is not checked.
    #[must_use]
    #[track_caller]
    pub fn sometimes(mut self, name: &str, holds: impl Fn(&World<'_>) -> bool + Send + Sync + 'static) -> Self {
        self.sometimes.push(Sometimes { name: name.to_owned(), place: Location::caller(), holds: Arc::new(holds) });
        self
    }

    /// Has the runs watch the conditions. The result reports the first that none of them has reached so far.
    pub(crate) fn watch_conditions(&mut self) -> impl FnOnce() -> Result<(), TestError> + use<> {
        let mut watched = Vec::new();
        for Sometimes { name, place, holds } in std::mem::take(&mut self.sometimes) {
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
