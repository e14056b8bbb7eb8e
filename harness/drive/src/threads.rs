//! Starts threads that have a name.

use std::io;
use std::thread::{Builder, JoinHandle};

/// Runs `work` on a new thread, which tools such as `top` show under `name`.
///
/// # Errors
/// The system gives no thread.
pub fn spawn<T: Send + 'static>(name: &str, work: impl FnOnce() -> T + Send + 'static) -> io::Result<JoinHandle<T>> {
    start(name, Box::new(work))
}

/// Compiled once for all closures.
#[inline(never)]
fn start<T: Send + 'static>(name: &str, work: Box<dyn FnOnce() -> T + Send>) -> io::Result<JoinHandle<T>> {
    Builder::new().name(name.to_owned()).spawn(work)
}
