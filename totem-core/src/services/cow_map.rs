//! An ordered map with cheap clones, so that a snapshot of a large state does not stall its member.
//!
//! Of the persistent maps on crates.io, `imbl` is copyleft, `rpds` allocates for each entry, and `immutable-chunkmap`
//! does not merge sparse chunks.

use super::codec::{Malformed, Wire, put_len, take_all};
use std::borrow::Borrow;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

/// The most entries in a chunk.
const CHUNK: usize = if cfg!(test) { 8 } else { 64 };

/// Sorted chunks of entries, none of them empty. Clones share a chunk until one of them writes to it.
#[derive(Clone, Debug)]
pub(super) struct CowMap<K, V> {
    chunks: Vec<Arc<Vec<(K, V)>>>,
    len: usize,
}

/// The index of a chunk, and an index within it.
type Slot = (usize, usize);

impl<K: Ord + Clone, V: Clone> CowMap<K, V> {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Where a key is, or else where it belongs.
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Slot, Slot>
    where
        K: Borrow<Q>,
    {
        let Some((_, later)) = self.chunks.split_first() else { return Err((0, 0)) };
        let chunk = later.partition_point(|chunk| chunk[0].0.borrow() <= key);
        let index = self.chunks[chunk].binary_search_by(|(other, _)| other.borrow().cmp(key));
        index.map(|index| (chunk, index)).map_err(|index| (chunk, index))
    }

    fn at_mut(&mut self, (chunk, index): Slot) -> &mut (K, V) {
        &mut Arc::make_mut(&mut self.chunks[chunk])[index]
    }

    pub(super) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.search(key).ok().map(|(chunk, index)| &self.chunks[chunk][index].1)
    }

    pub(super) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.search(key).ok().map(|slot| &mut self.at_mut(slot).1)
    }

    pub(super) fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.search(key).is_ok()
    }

    pub(super) fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        let slot = self.search(&key).unwrap_or_else(|slot| self.insert_at(slot, (key, V::default())));
        &mut self.at_mut(slot).1
    }

    /// Returns the previous value. Unlike a `BTreeMap`, it replaces the key too.
    pub(super) fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.search(&key) {
            Ok(slot) => Some(std::mem::replace(self.at_mut(slot), (key, value)).1),
            Err(slot) => {
                self.insert_at(slot, (key, value));
                None
            }
        }
    }

    fn insert_at(&mut self, (chunk, index): Slot, entry: (K, V)) -> Slot {
        if self.chunks.is_empty() {
            self.chunks = vec![Arc::default()];
        }
        self.len += 1;
        let entries = Arc::make_mut(&mut self.chunks[chunk]);
        if entries.len() == entries.capacity() {
            entries.reserve_exact(1 + entries.len() / 4);
        }
        entries.insert(index, entry);
        if entries.len() <= CHUNK {
            return (chunk, index);
        }
        let upper = entries.split_off(CHUNK / 2);
        entries.shrink_to_fit();
        self.chunks.insert(chunk + 1, Arc::new(upper));
        index.checked_sub(CHUNK / 2).map_or((chunk, index), |index| (chunk + 1, index))
    }

    pub(super) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (chunk, index) = self.search(key).ok()?;
        self.len -= 1;
        let entries = Arc::make_mut(&mut self.chunks[chunk]);
        let (_, value) = entries.remove(index);
        if entries.is_empty() {
            self.chunks.remove(chunk);
        }
        self.merge_if_sparse(chunk);
        self.merge_if_sparse(chunk.saturating_sub(1));
        Some(value)
    }

    /// Merges a chunk with the next one if they fill at most half a chunk.
    fn merge_if_sparse(&mut self, chunk: usize) {
        if let Some([lower, upper]) = self.chunks.get(chunk..chunk + 2)
            && lower.len() + upper.len() <= CHUNK / 2
        {
            let upper = Arc::unwrap_or_clone(self.chunks.remove(chunk + 1));
            Arc::make_mut(&mut self.chunks[chunk]).extend(upper);
        }
    }

    /// Removes the entries that match, in one pass, and passes them to `removed` in order.
    pub(super) fn remove_where(&mut self, matches: impl Fn(&K, &V) -> bool, mut removed: impl FnMut(K, V)) {
        for mut chunk in std::mem::take(&mut self.chunks) {
            if chunk.iter().any(|(key, value)| matches(key, value)) {
                for (key, value) in Arc::make_mut(&mut chunk).extract_if(.., |(key, value)| matches(key, value)) {
                    self.len -= 1;
                    removed(key, value);
                }
            }
            if !chunk.is_empty() {
                self.chunks.push(chunk);
                self.merge_if_sparse(self.chunks.len().saturating_sub(2));
            }
        }
    }

    /// Changes the values that match, in one pass.
    pub(super) fn update_where(&mut self, matches: impl Fn(&V) -> bool, mut update: impl FnMut(&mut V)) {
        for chunk in self.chunks.iter_mut().filter(|chunk| chunk.iter().any(|(_, value)| matches(value))) {
            Arc::make_mut(chunk).iter_mut().filter(|(_, value)| matches(value)).for_each(|(_, value)| update(value));
        }
    }

    pub(super) fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(
        &self,
        range: R,
    ) -> impl DoubleEndedIterator<Item = (&K, &V)>
    where
        K: Borrow<Q>,
    {
        let slot = |key, skip| self.search::<Q>(key).map_or_else(|slot| slot, |(chunk, index)| (chunk, index + skip));
        let start = match range.start_bound() {
            Bound::Included(key) => slot(key, 0),
            Bound::Excluded(key) => slot(key, 1),
            Bound::Unbounded => (0, 0),
        };
        let end = start.max(match range.end_bound() {
            Bound::Included(key) => slot(key, 1),
            Bound::Excluded(key) => slot(key, 0),
            Bound::Unbounded => (self.chunks.len(), 0),
        });
        let part = move |chunk: usize| {
            let entries = &self.chunks[chunk][..];
            let entries = if chunk == end.0 { &entries[..end.1] } else { entries };
            if chunk == start.0 { &entries[start.1..] } else { entries }
        };
        (start.0..self.chunks.len().min(end.0 + 1)).flat_map(part).map(|(key, value)| (key, value))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.chunks.iter().flat_map(|chunk| chunk.iter()).map(|(key, value)| (key, value))
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }
}

impl<K: Ord + Clone + Borrow<[u8]>, V: Clone> CowMap<K, V> {
    /// The entries with a key prefix as they are now. They are copied only as the iterator advances.
    pub(super) fn snapshot(&self, prefix: K) -> impl Iterator<Item = (K, V)> + use<K, V> {
        let (Ok((first, _)) | Err((first, _))) = self.search::<K>(&prefix);
        let matches = move |(key, _): &(K, V)| <K as Borrow<[u8]>>::borrow(key).starts_with(prefix.borrow());
        let later = self.chunks.iter().skip(first + 1).take_while(|chunk| matches(&chunk[0]));
        let chunks: Vec<_> = self.chunks.get(first).into_iter().chain(later).cloned().collect();
        chunks.into_iter().flat_map(Arc::unwrap_or_clone).filter(matches)
    }
}

impl<K, V> Default for CowMap<K, V> {
    fn default() -> Self {
        Self { chunks: Vec::new(), len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for CowMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Eq for CowMap<K, V> {}

/// Releases each chunk as it passes it.
pub(super) type IntoIter<K, V> =
    std::iter::FlatMap<std::vec::IntoIter<Arc<Vec<(K, V)>>>, Vec<(K, V)>, fn(Arc<Vec<(K, V)>>) -> Vec<(K, V)>>;

impl<K: Clone, V: Clone> IntoIterator for CowMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.chunks.into_iter().flat_map(Arc::unwrap_or_clone)
    }
}

impl<K: Ord + Clone, V: Clone> FromIterator<(K, V)> for CowMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        entries.into_iter().for_each(|(key, value)| drop(map.insert(key, value)));
        map
    }
}

impl<K: Wire + Ord + Clone, V: Wire + Clone> CowMap<K, V> {
    /// Its encoding, entry by entry.
    pub(super) fn into_parts(self) -> impl Iterator<Item = Vec<u8>> {
        std::iter::once(self.encoded_len()).chain(self.into_iter().map(|entry| entry.encoded()))
    }

    pub(super) fn encoded_len(&self) -> Vec<u8> {
        let mut out = Vec::new();
        put_len(self.len, &mut out);
        out
    }
}

/// The same layout as that of a `BTreeMap`.
impl<K: Wire + Ord + Clone, V: Wire + Clone> Wire for CowMap<K, V> {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len, out);
        self.chunks.iter().flat_map(|chunk| chunk.iter()).for_each(|entry| entry.put(out));
    }
    fn take(from: &mut bytes::Bytes) -> Result<Self, Malformed> {
        take_all::<(K, V), _>(from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng};
    use std::collections::BTreeMap;

    #[test]
    fn it_behaves_as_a_btree_map_and_clones_do_not_change() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let (mut map, mut model) = (CowMap::<u32, u32>::default(), BTreeMap::new());
        for round in 0..60 {
            let (clone, cloned) = (map.clone(), model.clone());
            for value in 0..400 {
                let key = rng.random_range(0..200);
                match rng.random_range(0..=round % 3) {
                    0 => assert_eq!(map.remove(&key), model.remove(&key)),
                    1 => assert_eq!(map.insert(key, value), model.insert(key, value)),
                    _ => assert_eq!(map.get_or_default(key), model.entry(key).or_default()),
                }
                let keys = [rng.random_range(0..100), rng.random_range(100..201)];
                let bound =
                    |key| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded][rng.random_range(0..3)];
                let range: (Bound<&u32>, Bound<&u32>) = keys.each_ref().map(bound).into();
                assert!(map.range::<u32, _>(range).rev().eq(model.range::<u32, _>(range).rev()));
                assert_eq!((map.len(), map.get(&keys[0])), (model.len(), model.get(&keys[0])));
                assert!(map.chunks.len() <= 1 + 4 * map.len() / CHUNK, "chunks are sparse");
            }
            let matches = |key: &u32, _: &u32| key.is_multiple_of(1 + round % 7);
            map.remove_where(matches, |key, value| assert_eq!(model.remove(&key), Some(value)));
            assert!(!model.iter().any(|(key, value)| matches(key, value)));
            assert_eq!(map.encoded(), model.encoded());
            assert_eq!(clone.into_parts().flatten().collect::<Vec<_>>(), cloned.encoded());
        }
    }

    #[test]
    fn a_snapshot_has_the_keys_with_its_prefix() {
        let key = |number: u32| number.to_string().into_bytes();
        let map: CowMap<_, _> = (0..3000).step_by(7).map(|number| (key(number), ())).collect();
        for prefix in (0..400).map(key).chain([vec![], b"a".into()]) {
            let expected = map.keys().filter(|key| key.starts_with(&prefix)).cloned();
            assert!(map.snapshot(prefix.clone()).map(|(key, ())| key).eq(expected));
        }
    }
}
