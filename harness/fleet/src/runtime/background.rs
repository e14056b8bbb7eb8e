//! A thread for network I/O outside the ring: name resolution, and connections between members and watchers.

use harness_drive::threads;
use std::io;
use std::pin::Pin;
use std::thread::JoinHandle;
use tokio::sync::oneshot;

pub(crate) type Task = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Dropping it cancels the tasks and closes their sockets.
pub(crate) struct BackgroundTasks(Option<(oneshot::Sender<()>, JoinHandle<()>)>);

impl BackgroundTasks {
    pub(crate) fn start(tasks: Vec<Task>) -> io::Result<BackgroundTasks> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (stop, stopped) = oneshot::channel();
        let thread = threads::spawn("fleet-network", move || {
            tasks.into_iter().for_each(|task| drop(runtime.spawn(task)));
            let _ = runtime.block_on(stopped);
            // Do not wait for an unresponsive name server.
            runtime.shutdown_background();
        })?;
        Ok(BackgroundTasks(Some((stop, thread))))
    }
}

impl Drop for BackgroundTasks {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}
