//! A cache of decoded CIB messages, shared by the nodes of one process. Decoding depends only on the bytes, so the
//! cache does not change behaviour. In a simulation with many members, decoding is a fifth of the work.

use cib_core::replica::{Decoded, MessageError};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The capacity in bytes for each node that shares the cache, which is cleared when full. A ring member receives a
/// whole token rotation's messages at once.
const CAPACITY: usize = 64 << 10;

/// A cache of decoded CIB messages, for simulations. Clones share their content.
#[derive(Clone, Debug, Default)]
pub struct DecodeCache(Arc<Mutex<Cache>>);

#[derive(Debug, Default)]
struct Cache {
    /// By their lengths first, since most begin alike.
    messages: BTreeMap<(usize, Vec<u8>), Arc<Decoded>>,
    bytes: usize,
}

impl DecodeCache {
    /// Looks these bytes up, and calls `decode` on a miss.
    pub(crate) fn of(
        &self,
        bytes: Vec<u8>,
        decode: impl FnOnce(&[u8]) -> Result<Decoded, MessageError>,
    ) -> Result<Arc<Decoded>, MessageError> {
        let mut cache = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (bytes.len(), bytes);
        if let Some(message) = cache.messages.get(&key) {
            return Ok(Arc::clone(message));
        }
        let message = Arc::new(decode(&key.1)?);
        if cache.bytes > CAPACITY * Arc::strong_count(&self.0) {
            *cache = Cache::default();
        }
        cache.bytes += key.0;
        cache.messages.insert(key, Arc::clone(&message));
        Ok(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::replica::{Config, MemberId, Message, Replica};
    use std::time::Duration;

    #[test]
    fn equal_bytes_are_read_once_and_not_kept_for_ever() {
        let decode_cache = DecodeCache::default();
        let (replica, _) = Replica::recover(Config::new(MemberId(1), "n1"), &[], Duration::ZERO);
        let read = |number| {
            let bytes = Message::Stored { round: 1, origin: MemberId(1), number }.encode();
            decode_cache.clone().of(bytes, |bytes| replica.decode(bytes)).unwrap()
        };
        let first = read(0);
        assert!(!Arc::ptr_eq(&first, &read(1)));
        assert!(Arc::ptr_eq(&first, &read(0)));
        (2..10_000).for_each(|number| drop(read(number)));
        assert!(!Arc::ptr_eq(&first, &read(0)));
    }
}
