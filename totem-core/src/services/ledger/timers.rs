//! Cluster timers. All members store them, and one proposes their expiry as a change. [SV-8] [SV-1.4]

use super::{Effect, bounds, own};
use crate::services::codec::wire;
use crate::services::cow_map::CowMap;
use crate::services::request::TimerSpec;
use crate::services::{Limits, Position, Refusal};
use bytes::Bytes;
use std::time::Duration;

/// A deadline, with the version for which it was set. Its expiry has no effect on a later version.
/// It is ordered by version first, so that new deadlines are appended to an index, and keys are rarely compared.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::services) enum Due {
    Entry { version: Position, key: Bytes },
    Timer { version: Position, name: String },
}

wire!(enum Due, "due thing" { 0 = Entry { key, version }, 1 = Timer { name, version } });

impl Due {
    /// The change from which it counts.
    pub(in crate::services) fn version(&self) -> Position {
        let (Self::Entry { version, .. } | Self::Timer { version, .. }) = self;
        *version
    }
}

fn deadline(name: &str, version: Position, after: Option<Duration>) -> Effect {
    Effect::Deadline { due: Due::Timer { name: name.to_owned(), version }, after }
}

/// Timers by name, with the place where each began.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::services) struct Timers {
    timers: CowMap<String, (Position, TimerSpec)>,
}

wire!(struct Timers { timers });

impl Timers {
    pub(super) fn set(
        &mut self,
        at: Position,
        name: &str,
        timer: Option<&TimerSpec>,
        limits: &Limits,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let before = self.timers.remove(name);
        effects.extend(before.iter().map(|(version, _)| deadline(name, *version, None)));
        let Some(timer) = timer else { return Ok(()) };
        if before.is_none() {
            bounds::count(self.timers.len() as u64 + 1, limits.entries, "timers", "all members together")?;
        }
        self.timers.insert(name.to_owned(), (at, TimerSpec { payload: own(&timer.payload), ..timer.clone() }));
        effects.push(deadline(name, at, Some(timer.after)));
        Ok(())
    }

    /// Fires a timer, and returns where its message goes; `None` if it was changed meanwhile.
    pub(super) fn fire(
        &mut self,
        at: Position,
        name: &str,
        version: Position,
        effects: &mut Vec<Effect>,
    ) -> Option<(String, Bytes)> {
        let (began, timer) = self.timers.get_mut(name).filter(|timer| timer.0 == version)?;
        let message = (timer.queue.clone(), timer.payload.clone());
        effects.push(deadline(name, version, None));
        if timer.again {
            *began = at;
            effects.push(deadline(name, at, Some(timer.after)));
        } else {
            self.timers.remove(name);
        }
        Some(message)
    }

    pub(super) fn is_pending(&self, name: &str, version: Position) -> bool {
        self.timers.get(name).is_some_and(|timer| timer.0 == version)
    }

    pub(super) fn dues(&self) -> impl Iterator<Item = (Due, Duration)> + use<> {
        self.timers.clone().into_iter().map(|(name, (version, timer))| (Due::Timer { name, version }, timer.after))
    }

    pub(super) fn parts(&self) -> impl Iterator<Item = Vec<u8>> + use<> {
        self.timers.clone().into_parts()
    }
}
