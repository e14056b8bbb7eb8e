//! Lets a test observe the storage calls of its thread, and make them fail.

use std::cell::RefCell;
use std::fs::File;
use std::io;

/// A call that is about to be made.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Call<'a> {
    /// A staged file is created or truncated.
    Create,
    /// A file is renamed.
    Rename,
    /// This file or directory is synced.
    Sync(&'a File),
}

type Observer = Box<dyn FnMut(Call<'_>) -> io::Result<()>>;

thread_local! {
    static OBSERVER: RefCell<Option<Observer>> = const { RefCell::new(None) };
}

/// Runs `work`, and `observer` before each of its calls. If that returns an error, the call fails with it.
pub fn observe<T>(observer: impl FnMut(Call<'_>) -> io::Result<()> + 'static, work: impl FnOnce() -> T) -> T {
    let outer = OBSERVER.replace(Some(Box::new(observer)));
    let result = work();
    OBSERVER.set(outer);
    result
}

pub(super) fn before(call: Call<'_>) -> io::Result<()> {
    OBSERVER.with_borrow_mut(|observer| observer.as_mut().map_or(Ok(()), |observer| observer(call)))
}
