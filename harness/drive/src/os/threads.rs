//! Starts threads that have a name. The system may refuse one at any time (pthread_create(3), `EAGAIN`), and then
//! `std::thread::spawn` and `tokio::task::spawn_blocking` panic.

use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::mpsc;
use std::thread::{Builder, JoinHandle};
use tokio::net::TcpStream;

/// Runs `work` on a new thread, which tools such as `top` show under `name`.
///
/// # Errors
/// No thread can be created.
pub fn spawn<T: Send + 'static>(name: &str, work: impl FnOnce() -> T + Send + 'static) -> io::Result<JoinHandle<T>> {
    Builder::new().name(name.to_owned()).spawn(work)
}

/// Work without a result.
pub type Job = Box<dyn FnOnce() + Send>;

/// Runs `job` on a new thread.
///
/// # Errors
/// The job, if no thread can be created.
pub fn try_spawn(name: &str, job: Job) -> Result<(), Job> {
    let (sender, receiver) = mpsc::channel::<Job>();
    match spawn(name, move || receiver.into_iter().for_each(|job| job())) {
        Ok(_) => sender.send(job).map_err(|unsent| unsent.0),
        Err(_) => Err(job),
    }
}

/// Runs `work` on a new thread, or else on this one. For callers that may wait.
pub fn spawn_or_run(name: &str, work: impl FnOnce() + Send + 'static) {
    try_spawn(name, Box::new(work)).unwrap_or_else(|work| work());
}

/// Waits for `work`, which runs on a new thread inside the present runtime.
///
/// # Errors
/// No thread can be created, or the work has panicked.
pub async fn blocking<T: Send + 'static>(name: &str, work: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    let ((sender, result), runtime) = (tokio::sync::oneshot::channel(), tokio::runtime::Handle::current());
    spawn(name, move || {
        // Only nodes raise their priority.
        #[cfg(feature = "node")]
        crate::priority::ordinary();
        let _inside = runtime.enter();
        drop(sender.send(work()));
    })?;
    result.await.map_err(|_| io::Error::other(format!("the thread '{name}' has panicked")))
}

/// Connects to a host. Looking up its name takes a thread.
///
/// # Errors
/// No thread can be created, the name is unknown, or no connection is made.
pub async fn connect(host: String, port: u16) -> io::Result<TcpStream> {
    let addresses: Vec<SocketAddr> = match host.parse::<IpAddr>() {
        Ok(ip) => vec![(ip, port).into()],
        Err(_) => blocking("name look-up", move || (host, port).to_socket_addrs()).await??.collect(),
    };
    TcpStream::connect(&addresses[..]).await
}
