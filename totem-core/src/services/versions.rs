//! Versions of the users' states: a command waits until every member understands it. [SV-20.2]
//!
//! The first command of a version is preceded by an entry of the map, which every release keeps.

use super::ledger::Map;
use super::{Batch, Refusal, Request, Services, StateFault};
use std::ops::Bound;

fn key(version: u32) -> [u8; 13] {
    let mut key = *b"\0version\0....";
    key[9..].copy_from_slice(&version.to_be_bytes());
    key
}

/// The highest version of which a command has been sent.
pub(super) fn in_use(map: &Map) -> u32 {
    let (first, last) = (key(0), key(u32::MAX));
    let mut entries = map.entries().range::<[u8], _>((Bound::Included(&first[..]), Bound::Included(&last[..])));
    entries.next_back().and_then(|(key, _)| key.last_chunk()).map_or(0, |version| u32::from_be_bytes(*version))
}

impl Services {
    /// The highest [state version](super::Config::state_version) whose commands are accepted: the lowest one of the
    /// members if all voters are here, and at least the one that is in use.
    pub fn state_version(&self) -> u32 {
        let details = &self.screening.details;
        let all_here = self.replica.ledger.voters.iter().all(|voter| details.contains_key(voter));
        let common = details.values().map(|details| details.state_version).min().filter(|_| all_here);
        common.unwrap_or_default().max(in_use(&self.replica.ledger.map))
    }

    pub(super) fn admit_version(&mut self, needed: u32) -> Result<(), Refusal> {
        if needed == 0 || needed <= in_use(&self.replica.ledger.map) {
            return Ok(());
        }
        let agreed = self.state_version();
        if needed > agreed {
            return Err(Refusal::Version { needed, agreed });
        }
        self.request_quietly(Request::write(Batch::new().put(key(needed).to_vec(), "")));
        Ok(())
    }

    /// Why this member must not apply commands to a state with this map.
    pub(super) fn outdated(&self, map: &Map) -> Option<StateFault> {
        Some(in_use(map)).filter(|version| *version > self.config.state_version).map(StateFault::Outdated)
    }

    pub(super) fn stop_states(&mut self, fault: Option<StateFault>) {
        if let Some(fault) = fault {
            self.replica.copies.registered().iter().for_each(|state| self.stop_state(state, fault.clone()));
        }
    }
}
