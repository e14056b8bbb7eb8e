//! A thread for network I/O outside the ring: name resolution, and connections between members and watchers.

use harness_drive::threads;
use std::io;
use std::pin::Pin;
use std::thread::JoinHandle;
use tokio::sync::oneshot;

pub(super) type Errand = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Dropping it cancels the tasks and closes their sockets.
pub(super) struct Errands(Option<(oneshot::Sender<()>, JoinHandle<()>)>);

impl Errands {
    pub(super) fn start(errands: Vec<Errand>) -> io::Result<Errands> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (stop, stopped) = oneshot::channel();
        let thread = threads::spawn("fleet-network", move || {
            errands.into_iter().for_each(|errand| drop(runtime.spawn(errand)));
            let _ = runtime.block_on(stopped);
            // Do not wait for an unresponsive name server.
            runtime.shutdown_background();
        })?;
        Ok(Errands(Some((stop, thread))))
    }
}

impl Drop for Errands {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}
