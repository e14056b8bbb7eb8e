//! Notices panics in the tasks that programs spawn. Tokio catches those, and hands them only to a `JoinHandle`, so they
//! are taken from the panic hook.

use std::cell::RefCell;
use std::panic::{self, PanicHookInfo};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use testnet::tasks::Task;

thread_local! {
    /// While this thread is watched: its first panic.
    static FIRST: RefCell<Option<Option<String>>> = const { RefCell::new(None) };
}

/// Adds to the panic hook, unless that was done and the hook has not been replaced since.
pub(super) fn install_hook() {
    static INSTALLED: Mutex<Weak<()>> = Mutex::new(Weak::new());
    let mut installed = INSTALLED.lock().unwrap_or_else(PoisonError::into_inner);
    if installed.strong_count() == 0 && !std::thread::panicking() {
        let (earlier, alive) = (panic::take_hook(), Arc::new(()));
        *installed = Arc::downgrade(&alive);
        panic::set_hook(Box::new(move |panic| {
            let _dropped_with_the_hook = &alive;
            // It fails only while the thread ends.
            _ = FIRST.try_with(|first| first.borrow_mut().iter_mut().for_each(|it| _ = it.get_or_insert(text(panic))));
            earlier(panic);
        }));
    }
}

fn text(panic: &PanicHookInfo<'_>) -> String {
    let payload = panic.payload();
    let text = payload.downcast_ref::<&str>().copied().or_else(|| payload.downcast_ref().map(String::as_str));
    let place = panic.location().map_or(String::new(), |place| format!(" (at {place})"));
    format!("{}{place}", text.unwrap_or("it panicked"))
}

/// Restores the earlier state of the thread, also when a panic is not caught.
struct Restore(Option<Option<String>>);

impl Drop for Restore {
    fn drop(&mut self) {
        FIRST.set(self.0.take());
    }
}

/// Also returns the first panic that was caught inside `run`.
pub(super) fn watch<T>(run: impl FnOnce() -> T) -> (T, Option<String>) {
    let _restore = Restore(FIRST.replace(Some(None)));
    (run(), FIRST.take().flatten())
}

/// Exempts a program's own task. Its `JoinHandle` is known, so it is free to catch its panics.
pub(super) fn unwatched(mut program: Task) -> Task {
    Box::pin(std::future::poll_fn(move |context| {
        let _restore = Restore(FIRST.take());
        program.as_mut().poll(context)
    }))
}
