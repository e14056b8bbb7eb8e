//! Lets the nodes of one process read a request for the CIB once between them. Reading it depends on its bytes alone,
//! so each node does what it would do without this. In a simulation of many members it is a fifth of the work.

use super::Services;
use cib_core::replica::{Decoded, MemberId, MessageError};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// So many bytes of messages are kept for each sharer; then all are forgotten. A member of a ring gets at once what all
/// others have sent in a round.
const KEPT: usize = 64 << 10;

/// The latest messages between copies of the CIB, by their bytes. Clones share them.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Readings(Arc<Mutex<Kept>>);

#[derive(Debug, Default)]
struct Kept {
    /// By their lengths first, since most begin alike.
    messages: BTreeMap<(usize, Vec<u8>), Arc<Decoded>>,
    bytes: usize,
}

impl Readings {
    /// The message of these bytes, which `decode` reads unless it is known.
    fn of(
        &self,
        bytes: Vec<u8>,
        decode: impl FnOnce(&[u8]) -> Result<Decoded, MessageError>,
    ) -> Result<Arc<Decoded>, MessageError> {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (bytes.len(), bytes);
        if let Some(message) = kept.messages.get(&key) {
            return Ok(Arc::clone(message));
        }
        let message = Arc::new(decode(&key.1)?);
        if kept.bytes > KEPT * Arc::strong_count(&self.0) {
            *kept = Kept::default();
        }
        kept.bytes += key.0;
        kept.messages.insert(key, Arc::clone(&message));
        Ok(message)
    }
}

impl Services {
    /// Lets this node share what it reads with others of the same process.
    #[doc(hidden)]
    pub fn share_readings(&mut self, readings: Readings) {
        self.readings = Some(readings);
    }

    /// Gives a message of another copy, or of this one, to the copy of the CIB.
    pub(super) fn hear_copy(&mut self, now: Duration, from: MemberId, bytes: Vec<u8>) -> Result<(), MessageError> {
        self.replica.follow_histories(self.controller.is_dc());
        let Some(readings) = &self.readings else { return self.replica.handle_message(now, from, &bytes) };
        let message = readings.of(bytes, |bytes| self.replica.decode(bytes))?;
        self.replica.handle_decoded(now, from, &message);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::replica::{Config, Message, Replica};

    #[test]
    fn equal_bytes_are_read_once_and_not_kept_for_ever() {
        let readings = Readings::default();
        let (replica, _) = Replica::recover(Config::new(MemberId(1), "n1"), &[], Duration::ZERO);
        let read = |number| {
            let bytes = Message::Stored { round: 1, origin: MemberId(1), number }.encode();
            readings.clone().of(bytes, |bytes| replica.decode(bytes)).unwrap()
        };
        let first = read(0);
        assert!(!Arc::ptr_eq(&first, &read(1)));
        assert!(Arc::ptr_eq(&first, &read(0)));
        (2..10_000).for_each(|number| drop(read(number)));
        assert!(!Arc::ptr_eq(&first, &read(0)));
    }
}
