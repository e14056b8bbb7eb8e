//! Deprecated: use the collections and sorts of the standard library.
//!
//! This crate only keeps programs working that were written for release 0.3.0.

#![allow(deprecated)]

#[deprecated(note = "use `std::collections::BTreeMap`")]
pub mod map;
#[deprecated(note = "use `std::collections::BTreeSet`")]
pub mod set;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::fmt::{self, Debug};
use std::ops::{Deref, DerefMut};

pub use map::SortedMap;
pub use set::SortedSet;

/// Stable sorting of slices.
#[deprecated(note = "use `sort`, `sort_by` and `sort_by_cached_key`")]
#[doc(alias = "sort")]
pub trait Arrange<T> {
    /// Calls [`slice::sort`].
    fn arrange(&mut self)
    where
        T: Ord;

    /// Calls [`slice::sort_by`].
    fn arrange_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Calls [`slice::sort_by_cached_key`].
    fn arrange_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> Arrange<T> for [T] {
    fn arrange(&mut self)
    where
        T: Ord,
    {
        self.sort();
    }

    fn arrange_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering) {
        self.sort_by(compare);
    }

    fn arrange_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        self.sort_by_cached_key(key);
    }
}

/// A wrapper that dereferences to its value.
#[deprecated(note = "use the value itself")]
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Outlined<T>(T);

impl<T> Outlined<T> {
    /// Wraps `value`.
    pub const fn new(value: T) -> Self {
        Self(value)
    }
}

impl<T> Deref for Outlined<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Outlined<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<T: Debug> Debug for Outlined<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
