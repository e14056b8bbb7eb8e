//! Lets an administrator or the service manager start a node that its supervisor has already started again. The
//! supervisor's process ends at once and leaves the services running, and the new one finds them.

use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::net::UnixStream as StdStream;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::net::UnixListener;

/// The socket is in the state directory, so that only users who may use that can ask.
fn socket_path(state: &Path) -> PathBuf {
    state.join("guard/room.sock")
}

/// Asks the process that uses this state directory to exit. Returns false if there is none that does, because it
/// was not started by a supervisor.
pub fn ask(state: &Path) -> bool {
    let wait = || -> io::Result<()> {
        let mut stream = StdStream::connect(socket_path(state))?;
        stream.set_read_timeout(Some(Duration::from_secs(5)))?;
        // It sends nothing. The connection ends when the process does, perhaps before it has read this, or accepted the
        // connection.
        match stream.write_all(b"\n").and_then(|()| stream.read(&mut [0])) {
            Err(error) if !matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe) => Err(error),
            _ => Ok(()),
        }
    };
    wait().is_ok()
}

/// The takeover socket of a node that a supervisor has started. Needs a tokio runtime.
pub struct TakeoverSocket(Option<UnixListener>);

impl TakeoverSocket {
    /// No socket, for a node that was not started by a supervisor.
    pub fn none(state: &Path) -> TakeoverSocket {
        // A node that was killed may have left its socket.
        let _ = std::fs::remove_file(socket_path(state));
        TakeoverSocket(None)
    }

    /// Opens the socket. If that fails, for instance because the name of the state directory is too long for one, the
    /// node just cannot be asked.
    pub fn open(state: &Path) -> TakeoverSocket {
        let path = socket_path(state);
        let directory = path.parent().expect("it lies in a directory");
        let _ = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
        let _ = std::fs::remove_file(&path);
        TakeoverSocket(UnixListener::bind(&path).ok())
    }

    /// Waits until another process wants to take over. Keep the connection open until this process has released the
    /// directory.
    pub async fn wanted(&self) -> tokio::net::UnixStream {
        match &self.0 {
            Some(listener) => loop {
                if let Ok((stream, _)) = listener.accept().await {
                    return stream;
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
            },
            None => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_takeover_completes_when_the_old_process_exits() {
        let directory = tempfile::tempdir().unwrap();
        let state = directory.path().to_owned();
        let ask_there = || {
            let state = state.clone();
            tokio::task::spawn_blocking(move || ask(&state))
        };
        assert!(!ask_there().await.unwrap(), "nobody is there");
        let takeover = TakeoverSocket::open(&state);
        let asked = ask_there();
        let caller = takeover.wanted().await;
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert!(!asked.is_finished());
        drop((caller, takeover));
        assert!(asked.await.unwrap());
    }
}
