//! Everything here is compared with the standard library.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use proptest::collection::vec;
use proptest::prelude::*;

use crate::map::{Entry, OccupiedEntry};
use crate::{Arrange, SortedMap, SortedSet};

const KEYS: u8 = 48;

/// Changes of a map: the number of a method, a key and a value.
fn steps() -> impl Strategy<Value = Vec<(u8, u8, u8)>> {
    vec((0..16_u8, 0..KEYS, any::<u8>()), 0..200)
}

fn change(ours: &mut SortedMap<u8, u8>, theirs: &mut BTreeMap<u8, u8>, (method, key, value): (u8, u8, u8)) {
    match method {
        0 => assert_eq!(ours.remove(&key), theirs.remove(&key)),
        1 => assert_eq!(ours.remove_entry(&key), theirs.remove_entry(&key)),
        2 => assert_eq!(ours.pop_first(), theirs.pop_first()),
        3 => {
            assert_eq!(ours.first_entry().map(OccupiedEntry::remove), theirs.first_entry().map(|entry| entry.remove()))
        }
        4 => match ours.entry(key) {
            Entry::Occupied(entry) => assert_eq!(Some(entry.remove_entry()), theirs.remove_entry(&key)),
            Entry::Vacant(entry) => assert_eq!(entry.insert(value), theirs.entry(key).or_insert(value)),
        },
        5 if value < 64 => {
            let keep = |other: &u8, kept: &mut u8| {
                *kept ^= 1;
                other.abs_diff(key) > value / 4 && !kept.is_multiple_of(7)
            };
            ours.retain(keep);
            theirs.retain(keep);
        }
        6 => {
            assert_eq!(ours.get_mut(&key).map(|old| *old = value), theirs.get_mut(&key).map(|old| *old = value));
            ours.values_mut().zip(theirs.values_mut()).take(key.into()).for_each(|(a, b)| (*a, *b) = (value, value));
        }
        7 | 8 => assert_eq!(ours.entry(key).or_insert(value), theirs.entry(key).or_insert(value)),
        _ => assert_eq!(ours.insert(key, value), theirs.insert(key, value)),
    }
}

fn both(steps: Vec<(u8, u8, u8)>) -> (SortedMap<u8, u8>, BTreeMap<u8, u8>) {
    let (mut ours, mut theirs) = Default::default();
    steps.into_iter().for_each(|step| change(&mut ours, &mut theirs, step));
    (ours, theirs)
}

/// All items, each taken from the end that a bit of `ends` names.
fn from_both_ends<T>(mut items: impl DoubleEndedIterator<Item = T>, ends: u64) -> Vec<T> {
    (0..64).map_while(|bit| if ends >> bit & 1 == 0 { items.next() } else { items.next_back() }).collect()
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(200))]

    #[test]
    fn a_map_has_the_same_entries_after_each_change(steps in steps()) {
        let (mut ours, mut theirs) = Default::default();
        for step in steps {
            change(&mut ours, &mut theirs, step);
            assert!(ours.iter().eq(&theirs));
            assert_eq!((ours.len(), ours.iter().len()), (theirs.len(), theirs.len()));
            assert_eq!(ours.first_key_value(), theirs.first_key_value());
            assert_eq!(ours.last_key_value(), theirs.last_key_value());
            assert_eq!(ours.get(&step.2), theirs.get(&step.2));
        }
    }

    #[test]
    fn a_map_is_walked_alike_from_both_ends(steps in steps(), ends: u64, keys in (0..KEYS, 0..KEYS)) {
        let (ours, theirs) = both(steps);
        let bounds = |key| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded];
        for range in bounds(keys.0).into_iter().flat_map(|from| bounds(keys.1).map(|to| (from, to))) {
            let inside = theirs.iter().filter(|(key, _)| std::ops::RangeBounds::contains(&range, *key));
            assert_eq!(from_both_ends(ours.range(range), ends), from_both_ends(inside, ends));
        }
        assert_eq!(format!("{ours:#?}"), format!("{theirs:#?}"));
        assert_eq!(from_both_ends(ours.into_iter(), ends), from_both_ends(theirs.into_iter(), ends));
    }

    #[test]
    fn maps_are_equal_whatever_the_insertion_order(steps in steps()) {
        let (ours, theirs) = both(steps);
        let mut fresh: SortedMap<_, _> = theirs.into_iter().rev().collect();
        assert_eq!(ours, fresh);
        *fresh.entry(7).or_default() ^= 1;
        assert_ne!(ours, fresh);
    }

    #[test]
    fn sets_are_compared_alike(a in vec(0..12_u8, 0..30), b in vec(0..12_u8, 0..6)) {
        for (a, b) in [(&a, &b), (&b, &a)] {
            let ours: [SortedSet<_>; 2] = [a, b].map(|values| values.iter().collect());
            let theirs: [BTreeSet<_>; 2] = [a, b].map(|values| values.iter().collect());
            assert!(ours[0].difference(&ours[1]).eq(theirs[0].difference(&theirs[1])));
            assert!(ours[0].intersection(&ours[1]).eq(theirs[0].intersection(&theirs[1])));
            assert_eq!(format!("{ours:?}"), format!("{theirs:?}"));
        }
    }

    #[test]
    fn arranging_is_a_stable_sort(items in vec((0..9_u8, any::<u8>()), 0..100)) {
        let (mut sorted, mut by_key, mut by) = (items.clone(), items.clone(), items);
        sorted.sort_by_key(|item| item.0);
        by_key.arrange_by_key(|item| item.0);
        by.arrange_by(|a, b| a.0.cmp(&b.0));
        assert_eq!((&by_key, &by), (&sorted, &sorted));
        sorted.sort();
        by.arrange();
        assert_eq!(by, sorted);
    }
}
