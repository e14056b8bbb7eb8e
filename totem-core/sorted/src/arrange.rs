//! Sorting whose code exists once.

use std::cmp::Ordering;

/// Stable sorting of slices, with the results of `sort`, `sort_by`, `sort_by_key` and `sort_by_cached_key`.
///
/// Each call of one of those compiles a sort of its own, some 10 kB of code. These sort positions, in one function for
/// all, and then move the items. That is slower: where a profile shows the sort, call the standard library's.
///
/// ```
/// use sorted_runs::Arrange;
///
/// let mut names = ["node10", "node2", "node1"];
/// names.arrange_by_key(|name| name.len());
/// assert_eq!(names, ["node2", "node1", "node10"]);
/// ```
pub trait Arrange<T> {
    /// Into the order of the items.
    fn arrange(&mut self)
    where
        T: Ord;

    /// Into the order of `compare`, which must be a total one.
    fn arrange_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Into the order of the items' keys. Each key is computed once.
    fn arrange_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> Arrange<T> for [T] {
    fn arrange(&mut self)
    where
        T: Ord,
    {
        self.arrange_by(T::cmp);
    }

    fn arrange_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let partners = partners(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        swap(self, partners);
    }

    fn arrange_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        if self.len() < 2 {
            return;
        }
        let mut keys = Vec::with_capacity(self.len());
        for item in self.iter() {
            keys.push(key(item));
        }
        swap(self, partners(keys.len(), &mut |a, b| keys[a].cmp(&keys[b])));
    }
}

fn swap<T>(items: &mut [T], partners: Vec<usize>) {
    for (position, &partner) in partners.iter().enumerate() {
        items.swap(position, partner);
    }
}

/// With which position each is to be swapped, from the first to the last, to sort `len` items. Nothing if they are
/// sorted.
fn partners(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..len).all(|at| compare(at - 1, at).is_le()) {
        return Vec::new();
    }
    let mut from: Vec<usize> = (0..len).collect();
    from.sort_by(|&a, &b| compare(a, b));
    for position in 0..len {
        // An item from an earlier position was swapped away from there.
        let mut partner = from[position];
        while partner < position {
            partner = from[partner];
        }
        from[position] = partner;
    }
    from
}
