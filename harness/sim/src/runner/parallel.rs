//! Runs simulations on several threads, with results that do not depend on their number.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Hands out items in order to `jobs` threads, including this one, until `run` returns `false` or panics. All items
/// before that one are still run.
pub fn in_order<T>(items: impl Iterator<Item = T> + Send, jobs: usize, run: impl Fn(T) -> bool + Sync) {
    let jobs = jobs.min(items.size_hint().1.unwrap_or(jobs));
    let left = Mutex::new(Some(items));
    let work = || {
        let mut taken = std::iter::from_fn(|| lock(&left).as_mut()?.next());
        let ended = panic::catch_unwind(AssertUnwindSafe(|| taken.all(&run)));
        *lock(&left) = None;
        ended.unwrap_or_else(|panic| panic::resume_unwind(panic));
    };
    thread::scope(|scope| {
        let others: Vec<_> = (1..jobs).map(|_| scope.spawn(work)).collect();
        work();
        others.into_iter().for_each(|other| other.join().unwrap_or_else(|panic| panic::resume_unwind(panic)));
    });
}

/// Returns the finding with the lowest seed.
pub(super) fn first<T: Send>(
    seeds: RangeInclusive<u64>,
    jobs: usize,
    find: impl Fn(u64) -> Option<T> + Sync,
) -> Option<T> {
    let found = Mutex::new(BTreeMap::new());
    in_order(seeds, jobs, |seed| find(seed).map(|finding| lock(&found).insert(seed, finding)).is_none());
    lock(&found).pop_first().map(|(_, finding)| finding)
}

/// Maps all items.
pub(crate) fn in_parallel<T: Sync, R: Send>(items: &[T], jobs: usize, map: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let mut results = Vec::from_iter(items.iter().map(|_| None));
    in_order(items.iter().zip(&mut results), jobs, |(item, result)| {
        *result = Some(map(item));
        true
    });
    results.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[test]
    fn threads_find_the_lowest_seed_also_when_a_higher_one_is_quicker() {
        let higher = std::sync::Barrier::new(2);
        let find = |seed| [5, 8].contains(&seed).then(|| higher.wait()).map(|_| seed);
        assert_eq!(first(1..=u64::MAX, 3, find), Some(5));
        let tried = AtomicUsize::new(0);
        assert_eq!(first(1..=50, 3, |_| (tried.fetch_add(1, Ordering::Relaxed) == 50).then_some(())), None);
        assert_eq!(tried.into_inner(), 50);
    }

    #[test]
    fn no_seed_is_left_out_below_one_that_ends_the_sweep() {
        let seeds: Vec<u64> = (0..1000).collect();
        for jobs in [1, 2, 7] {
            let done = Mutex::new(Vec::new());
            in_order(seeds.iter(), jobs, |&seed| {
                lock(&done).push(seed);
                seed < 500
            });
            let mut done = done.into_inner().unwrap();
            done.sort_unstable();
            assert!(seeds.starts_with(&done) && (501..=500 + jobs).contains(&done.len()), "{jobs}: {done:?}");
        }
    }
}
