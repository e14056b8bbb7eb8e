//! Runs work that may block on a disk, a network share or a name service in its own thread, off the runtime.
//!
//! Starting a program is such work: its file, its secrets and its user are looked up, and then the parent is blocked
//! until the system has read the program from its disk.

use std::io;
use std::thread;
use thread_priority::{
    NormalThreadSchedulePolicy, ThreadPriority, ThreadSchedulePolicy, set_thread_priority_and_policy, thread_native_id,
    thread_schedule_policy,
};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

/// Runs blocking work in a new thread, within the same runtime context. If the caller is cancelled, the result goes to
/// `unwanted`.
///
/// # Errors
/// The thread cannot be created.
pub(super) async fn run_in_thread<T: Send + 'static>(
    act: impl FnOnce() -> T + Send + 'static,
    unwanted: impl FnOnce(T) + Send + 'static,
) -> io::Result<T> {
    let (done, result) = oneshot::channel();
    let runtime = Handle::current();
    let work = move || {
        let _inside = runtime.enter();
        take_ordinary_priority();
        if !done.is_closed()
            && let Err(result) = done.send(act())
        {
            unwanted(result);
        }
    };
    thread::Builder::new().name("agent start".to_owned()).spawn(work)?;
    result.await.map_err(|_| io::Error::other("it could not be started"))
}

/// Gives this thread, and so the programs it starts, ordinary priority; this process may have a higher one for its ring
/// [RA-2.5].
fn take_ordinary_priority() {
    // A process without the right to change these cannot have raised them either. From the highest ordinary priority
    // every process may go down.
    let ordinary = ThreadSchedulePolicy::Normal(NormalThreadSchedulePolicy::Other);
    if thread_schedule_policy().is_ok_and(|policy| policy != ordinary) {
        let _ = set_thread_priority_and_policy(thread_native_id(), ThreadPriority::Max, ordinary);
    }
    if rustix::process::getpriority_process(None).is_ok_and(|nice| nice != 0) {
        let _ = rustix::process::setpriority_process(None, 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;
    use std::time::Duration;

    #[tokio::test]
    async fn the_runtime_goes_on_while_something_waits() {
        let (open, gate) = mpsc::channel::<()>();
        let waiting = tokio::spawn(run_in_thread(move || gate.recv().is_ok(), |_| {}));
        // A runtime with one thread gets here only if that thread does not block.
        tokio::time::sleep(Duration::from_millis(20)).await;
        assert!(!waiting.is_finished());
        open.send(()).unwrap();
        assert!(waiting.await.unwrap().unwrap());
    }

    #[tokio::test]
    async fn what_nobody_waits_for_any_more_is_handed_back() {
        let (open, gate) = mpsc::channel::<()>();
        let (sender, told) = mpsc::channel();
        let waiting =
            tokio::spawn(run_in_thread(move || gate.recv().map(|()| 7), move |result| sender.send(result).unwrap()));
        tokio::time::sleep(Duration::from_millis(20)).await;
        waiting.abort();
        assert!(waiting.await.is_err());
        open.send(()).unwrap();
        assert_eq!(told.recv_timeout(Duration::from_secs(10)), Ok(Ok(7)));
    }

    #[tokio::test]
    #[ignore = "needs root"]
    async fn priority_is_not_inherited() {
        let (sender, told) = mpsc::channel();
        let runtime = Handle::current();
        let nice = move || {
            rustix::process::setpriority_process(None, 3).unwrap();
            let _inside = runtime.enter();
            let look = || rustix::process::getpriority_process(None);
            sender.send(runtime.block_on(run_in_thread(look, |_| {})).unwrap().unwrap()).unwrap();
        };
        tokio::task::spawn_blocking(nice).await.unwrap();
        assert_eq!(told.recv(), Ok(0));
    }
}
