//! The map, its entries and its iterators.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt::{self, Debug};
use std::mem::{self, ManuallyDrop};
use std::ops::{Bound, Index, RangeBounds};

use crate::iter::{Exclusive, Owned, Shared, Walk, cloned, iterator, walk};

/// The most entries in a run. Tests have short runs, so that few entries make many.
const RUN: usize = if cfg!(test) { 4 } else { 64 };

/// Values by key, in the order of the keys. Its methods do what those of `BTreeMap` do.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// No run is empty, unless it is the only one: a map that is often emptied keeps its memory.
    runs: ManuallyDrop<Vec<Vec<(K, V)>>>,
    len: usize,
}

/// The destructor that the compiler writes would be copied into every unit of every crate that drops the map. This one
/// is compiled once.
impl<K, V> Drop for SortedMap<K, V> {
    #[inline(never)]
    fn drop(&mut self) {
        *self.runs = Vec::new();
    }
}

/// Where an entry is, or belongs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    run: usize,
    at: usize,
}

impl<K, V> SortedMap<K, V> {
    /// An empty map, which has allocated nothing.
    #[must_use]
    pub const fn new() -> Self {
        Self { runs: ManuallyDrop::new(Vec::new()), len: 0 }
    }

    /// The number of entries.
    pub const fn len(&self) -> usize {
        self.len
    }

    /// Whether it has no entry.
    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::new();
    }

    /// The entry with the least key.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.runs.first()?.first()?;
        Some((key, value))
    }

    /// The entry with the greatest key.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        let (key, value) = self.runs.last()?.last()?;
        Some((key, value))
    }

    /// Takes out the entry with the least key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() { None } else { Some(self.take(Place::default())) }
    }

    /// Keeps the entries for which `keep` is true. It is asked in the order of the keys.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.sift(&mut keep);
    }

    /// All entries.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { walk: walk(self.runs.iter()), left: self.len }
    }

    /// All entries, to change their values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut { walk: walk(self.runs.iter_mut()), left: self.len }
    }

    /// All keys.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys { walk: walk(self.runs.iter()), left: self.len }
    }

    /// All values, in the order of their keys.
    pub fn values(&self) -> Values<'_, K, V> {
        Values { walk: walk(self.runs.iter()), left: self.len }
    }

    /// All values, to change them.
    pub fn values_mut(&mut self) -> ValuesMut<'_, K, V> {
        ValuesMut { walk: walk(self.runs.iter_mut()), left: self.len }
    }

    /// Gives up the map for its keys.
    pub fn into_keys(mut self) -> IntoKeys<K, V> {
        IntoKeys { walk: walk(mem::take(&mut *self.runs).into_iter()), left: self.len }
    }

    /// Gives up the map for its values.
    pub fn into_values(mut self) -> IntoValues<K, V> {
        IntoValues { walk: walk(mem::take(&mut *self.runs).into_iter()), left: self.len }
    }

    #[cfg(test)]
    pub(crate) fn run_lengths(&self) -> Vec<usize> {
        self.runs.iter().map(Vec::len).collect()
    }

    /// Puts in a new entry, and gives its value.
    #[inline(never)]
    fn put(&mut self, mut place: Place, key: K, value: V) -> &mut V {
        if self.runs.get(place.run).is_none_or(|run| run.len() == RUN) {
            place = self.make_room(place);
        }
        self.len += 1;
        let run = &mut self.runs[place.run];
        run.insert(place.at, (key, value));
        &mut run[place.at].1
    }

    /// Makes the first run, or splits the full one of `place`. Gives where that place is afterwards.
    fn make_room(&mut self, Place { run, at }: Place) -> Place {
        if self.runs.is_empty() {
            *self.runs = vec![Vec::new()];
            return Place::default();
        }
        // Keys that come in rising order leave full runs behind.
        let kept = if run + 1 == self.runs.len() && at == RUN { RUN } else { RUN / 2 };
        let rest = self.runs[run].split_off(kept);
        self.runs.insert(run + 1, rest);
        if at < kept { Place { run, at } } else { Place { run: run + 1, at: at - kept } }
    }

    /// Takes out the entry that is at `place`.
    #[inline(never)]
    fn take(&mut self, place: Place) -> (K, V) {
        let entry = self.runs[place.run].remove(place.at);
        self.len -= 1;
        if self.runs.len() > 1 {
            self.mend(place.run);
        }
        entry
    }

    /// Joins a run that has lost entries with a neighbour while one of them is empty, or both are half a run. So memory
    /// follows the number of entries.
    #[inline(never)]
    fn mend(&mut self, run: usize) {
        for second in [run + 1, run] {
            let Some([one, other]) = self.runs.get_mut(second.wrapping_sub(1)..=second) else { continue };
            if one.is_empty() || other.is_empty() || one.len() + other.len() <= RUN / 2 {
                one.append(other);
                self.runs.remove(second);
            }
        }
    }

    /// [`Self::retain`], compiled once for all closures.
    fn sift(&mut self, keep: &mut dyn FnMut(&K, &mut V) -> bool) {
        let before = self.len;
        for run in self.runs.iter_mut() {
            self.len -= run.len();
            run.retain_mut(|(key, value)| keep(key, value));
            self.len += run.len();
        }
        if self.len < before && self.runs.len() > 1 {
            for run in mem::take(&mut *self.runs) {
                self.runs.push(run);
                self.mend(self.runs.len() - 1);
            }
        }
    }

    /// The entries from one place up to another.
    fn between(&self, from: Place, to: Place) -> Shared<'_, (K, V)> {
        if from >= to {
            Walk::default()
        } else if from.run == to.run {
            Walk { front: self.runs[to.run][from.at..to.at].iter(), ..Walk::default() }
        } else {
            Walk {
                front: self.runs[from.run][from.at..].iter(),
                runs: self.runs[from.run + 1..to.run].iter(),
                back: self.runs[to.run][..to.at].iter(),
            }
        }
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// The value of `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let (_, value) = self.get_key_value(key)?;
        Some(value)
    }

    /// The entry of `key`.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        let (key, value) = &self.runs[place.run][place.at];
        Some((key, value))
    }

    /// The value of `key`, to change it.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        Some(&mut self.runs[place.run][place.at].1)
    }

    /// Whether `key` has a value.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.find(key).is_ok()
    }

    /// Sets the value of `key`, and gives the one that it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(place) => Some(mem::replace(&mut self.runs[place.run][place.at].1, value)),
            Err(place) => {
                self.put(place, key, value);
                None
            }
        }
    }

    /// Takes out the value of `key`.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        Some(self.take(place).1)
    }

    /// Takes out the entry of `key`.
    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let Ok(place) = self.find(key) else { return None };
        Some(self.take(place))
    }

    /// The entry of `key`, or the place for it.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        match self.find(&key) {
            Ok(place) => Entry::Occupied(OccupiedEntry { map: self, place }),
            Err(place) => Entry::Vacant(VacantEntry { map: self, place, key }),
        }
    }

    /// The entry with the least key, to change or remove it.
    pub fn first_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        if self.is_empty() { None } else { Some(OccupiedEntry { map: self, place: Place::default() }) }
    }

    /// The entries whose keys are in `range`; none if that ends before it starts.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(&self, range: R) -> Range<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let from = match range.start_bound() {
            Bound::Included(key) => self.edge(key, 0),
            Bound::Excluded(key) => self.edge(key, 1),
            Bound::Unbounded => Place::default(),
        };
        let to = match (range.end_bound(), self.runs.last()) {
            (Bound::Included(key), _) => self.edge(key, 1),
            (Bound::Excluded(key), _) => self.edge(key, 0),
            (Bound::Unbounded, Some(last)) => Place { run: self.runs.len() - 1, at: last.len() },
            (Bound::Unbounded, None) => Place::default(),
        };
        Range(self.between(from, to))
    }

    /// Where `key` belongs; if it is there, `beyond` places further.
    fn edge<Q: Ord + ?Sized>(&self, key: &Q, beyond: usize) -> Place
    where
        K: Borrow<Q>,
    {
        match self.find(key) {
            Ok(place) => Place { at: place.at + beyond, ..place },
            Err(place) => place,
        }
    }

    /// Where `key` is, or else where it belongs.
    fn find<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Place, Place>
    where
        K: Borrow<Q>,
    {
        // The last run that does not start after the key, or the first.
        let (mut run, mut after) = (0, self.runs.len());
        while run + 1 < after {
            let middle = (run + after) / 2;
            if self.runs[middle][0].0.borrow() <= key { run = middle } else { after = middle }
        }
        let Some(entries) = self.runs.get(run) else { return Err(Place::default()) };
        let (mut at, mut after) = (0, entries.len());
        while at < after {
            let middle = (at + after) / 2;
            match entries[middle].0.borrow().cmp(key) {
                Ordering::Less => at = middle + 1,
                Ordering::Equal => return Ok(Place { run, at: middle }),
                Ordering::Greater => after = middle,
            }
        }
        Err(Place { run, at })
    }
}

/// What [`SortedMap::entry`] has found.
pub enum Entry<'a, K, V> {
    /// The key has no value.
    Vacant(VacantEntry<'a, K, V>),
    /// The key has a value.
    Occupied(OccupiedEntry<'a, K, V>),
}

impl<'a, K, V> Entry<'a, K, V> {
    /// The value of the key, which is `value` if it had none.
    pub fn or_insert(self, value: V) -> &'a mut V {
        match self {
            Entry::Vacant(entry) => entry.insert(value),
            Entry::Occupied(entry) => entry.into_mut(),
        }
    }

    /// The value of the key, which `make` makes if it had none.
    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'a mut V {
        match self {
            Entry::Vacant(entry) => entry.insert(make()),
            Entry::Occupied(entry) => entry.into_mut(),
        }
    }

    /// The value of the key, which is the default if it had none.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }
}

/// The place for a key that has no value.
pub struct VacantEntry<'a, K, V> {
    map: &'a mut SortedMap<K, V>,
    place: Place,
    key: K,
}

impl<'a, K, V> VacantEntry<'a, K, V> {
    /// Gives the key its value.
    pub fn insert(self, value: V) -> &'a mut V {
        self.map.put(self.place, self.key, value)
    }
}

/// An entry of a map.
pub struct OccupiedEntry<'a, K, V> {
    map: &'a mut SortedMap<K, V>,
    place: Place,
}

impl<'a, K, V> OccupiedEntry<'a, K, V> {
    /// Its key.
    pub fn key(&self) -> &K {
        &self.map.runs[self.place.run][self.place.at].0
    }

    /// Its value.
    pub fn get(&self) -> &V {
        &self.map.runs[self.place.run][self.place.at].1
    }

    /// Its value, to change it.
    pub fn get_mut(&mut self) -> &mut V {
        &mut self.map.runs[self.place.run][self.place.at].1
    }

    /// Its value, for as long as the map is borrowed.
    pub fn into_mut(self) -> &'a mut V {
        &mut self.map.runs[self.place.run][self.place.at].1
    }

    /// Takes it out of the map, and gives its value.
    pub fn remove(self) -> V {
        self.remove_entry().1
    }

    /// Takes it out of the map.
    pub fn remove_entry(self) -> (K, V) {
        self.map.take(self.place)
    }
}

iterator! {
    /// See [`SortedMap::iter`].
    Iter<'a, K, V>: Shared<'a, (K, V)>, (key, value) => (key, value), (&'a K, &'a V)
}
iterator! {
    /// See [`SortedMap::iter_mut`].
    IterMut<'a, K, V>: Exclusive<'a, (K, V)>, (key, value) => (&*key, value), (&'a K, &'a mut V)
}
iterator! {
    /// The entries of a map that was given up.
    IntoIter<K, V>: Owned<(K, V)>, entry => entry, (K, V)
}
iterator! {
    /// See [`SortedMap::keys`].
    Keys<'a, K, V>: Shared<'a, (K, V)>, (key, _) => key, &'a K
}
iterator! {
    /// See [`SortedMap::into_keys`].
    IntoKeys<K, V>: Owned<(K, V)>, (key, _) => key, K
}
iterator! {
    /// See [`SortedMap::values`].
    Values<'a, K, V>: Shared<'a, (K, V)>, (_, value) => value, &'a V
}
iterator! {
    /// See [`SortedMap::values_mut`].
    ValuesMut<'a, K, V>: Exclusive<'a, (K, V)>, (_, value) => value, &'a mut V
}
iterator! {
    /// See [`SortedMap::into_values`].
    IntoValues<K, V>: Owned<(K, V)>, (_, value) => value, V
}
cloned!(Iter<K, V>, Keys<K, V>, Values<K, V>);

/// See [`SortedMap::range`].
#[derive(Debug)]
#[must_use]
pub struct Range<'a, K, V>(Shared<'a, (K, V)>);

impl<'a, K, V> Iterator for Range<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        let (key, value) = self.0.next()?;
        Some((key, value))
    }

    fn last(mut self) -> Option<Self::Item> {
        self.next_back()
    }
}

impl<K, V> DoubleEndedIterator for Range<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let (key, value) = self.0.next_back()?;
        Some((key, value))
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(mut self) -> IntoIter<K, V> {
        IntoIter { walk: walk(mem::take(&mut *self.runs).into_iter()), left: self.len }
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> IterMut<'a, K, V> {
        self.iter_mut()
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        Self::from_iter(entries)
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    /// # Panics
    /// If the key has no value.
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the key is in the map")
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Debug, V: Debug> Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self).finish()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        let mut theirs = other.iter();
        self.len == other.len && self.iter().all(|entry| theirs.next() == Some(entry))
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}
