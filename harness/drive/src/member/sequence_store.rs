//! The ring sequence of a member on disk [TM-8.3].

use crate::ring::RingError;
use crate::threads;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;
use totem_core::wire::NodeId;

/// Keeps a member's ring sequence across restarts, in the same file as Corosync [TM-8.3].
#[derive(Clone, Debug)]
pub struct RingStore {
    directory: PathBuf,
    node: NodeId,
}

impl RingStore {
    /// The store of `node` in `directory`.
    pub fn new(directory: impl Into<PathBuf>, node: NodeId) -> Self {
        Self { directory: directory.into(), node }
    }

    fn path(&self) -> PathBuf {
        self.directory.join(format!("ringid_{}", self.node))
    }

    fn error(&self, error: io::Error) -> RingError {
        RingError::Store { path: self.path(), error }
    }

    /// The stored sequence. If there is none, makes a file with 0.
    ///
    /// # Errors
    /// If the directory cannot be made, or the file cannot be read or is damaged.
    pub fn load(&self) -> Result<u64, RingError> {
        create_directory(&self.directory).map_err(|error| self.error(error))?;
        match fs::read(self.path()) {
            // A crash leaves an empty file before the first number, but never a part of one.
            Ok(bytes) if !bytes.is_empty() => bytes.first_chunk().copied().map(u64::from_ne_bytes).ok_or_else(|| {
                let text = "the file is damaged, so the member could reuse a ring id: copy that of another member";
                self.error(io::Error::new(io::ErrorKind::InvalidData, text))
            }),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(self.error(error)),
            _ => self.save(0).map(|()| 0),
        }
    }

    /// Makes a sequence durable: it outlasts a loss of power. This waits for the disk, so do not call it on a thread
    /// that serves a ring.
    ///
    /// # Errors
    /// If the file cannot be written or synced.
    pub fn save(&self, sequence: u64) -> Result<(), RingError> {
        let path = self.path();
        let write = || {
            // A full disk would not give back the block of a truncated file.
            let mut file = File::options().write(true).create(true).truncate(false).mode(0o600).open(&path)?;
            file.write_all(&sequence.to_ne_bytes())?;
            file.sync_all()?;
            sync_entry(&path)
        };
        write().map_err(|error| self.error(error))
    }
}

/// Syncs the directory that holds `path`. Syncing a file does not make its name durable (fsync(2)).
fn sync_entry(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(parent.unwrap_or(Path::new(".")))?.sync_all()
}

fn create_directory(directory: &Path) -> io::Result<()> {
    let missing = directory.ancestors().take_while(|path| !path.exists()).count();
    fs::create_dir_all(directory)?;
    directory.ancestors().take(missing).try_for_each(sync_entry)
}

/// Saves sequences on another thread, one at a time.
pub(crate) struct Writer {
    store: RingStore,
    running: Option<JoinHandle<Result<u64, RingError>>>,
    next: Option<u64>,
}

impl Writer {
    pub(crate) fn new(store: RingStore) -> Self {
        Writer { store, running: None, next: None }
    }

    /// Asks for a sequence to be saved. It replaces one that still waits.
    pub(crate) fn request(&mut self, sequence: u64) {
        self.next = Some(sequence);
    }

    /// Whether [`poll`](Self::poll) has to be called again.
    pub(crate) fn is_busy(&self) -> bool {
        self.running.is_some() || self.next.is_some()
    }

    /// Returns a sequence that has become durable, or begins the next write.
    pub(crate) fn poll(&mut self) -> Result<Option<u64>, RingError> {
        if let Some(thread) = self.running.take_if(|thread| thread.is_finished()) {
            return thread.join().map_err(|_| self.store.error(io::Error::other("the write has panicked")))?.map(Some);
        }
        let Some(sequence) = self.next.take_if(|_| self.running.is_none()) else { return Ok(None) };
        let store = self.store.clone();
        match threads::spawn("ring-store", move || store.save(sequence).map(|()| sequence)) {
            Ok(thread) => self.running = Some(thread),
            // Without a thread, a late token is better than the end of the member.
            Err(_) => return self.store.save(sequence).map(|()| Some(sequence)),
        }
        Ok(None)
    }

    /// Waits for the write that runs, then saves a last sequence, which may be lower.
    pub(crate) fn finish(&mut self, sequence: u64) -> Result<(), RingError> {
        drop(self.running.take().map(JoinHandle::join));
        self.store.save(sequence)
    }
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use super::*;
    use crate::ring::RingDriver;
    use crate::ring_udp::{RingSocketOptions, RingSockets};
    use std::time::{Duration, Instant};
    use totem_core::member::{Config, RESERVED_SEQUENCES};

    #[test]
    fn sequences_are_reserved_ahead_and_given_back_at_the_end() {
        let (folder, node) = (tempfile::tempdir().unwrap(), NodeId(1));
        let store = RingStore::new(folder.path().join("new/state"), node);
        let own = ([127, 0, 0, 1], 0).into();
        let sockets = RingSockets::open(&RingSocketOptions { own, group: None, ttl: 1, dscp: 0, interface: 0 });
        let (config, transport) = (Config::new([(node, own)]), sockets.unwrap().into());
        let mut driver = RingDriver::with_transport(config, node, store.clone(), transport, None).unwrap();
        assert_eq!(store.load().unwrap(), RESERVED_SEQUENCES);
        let begin = Instant::now();
        while driver.member().status().ring.ring.seq < RESERVED_SEQUENCES || store.load().unwrap() == RESERVED_SEQUENCES
        {
            assert!(begin.elapsed() < Duration::from_secs(60), "no more sequences were reserved");
            let (now, ring) = (driver.now(), driver.member().status().ring);
            if ring.state == totem_core::ring::State::Operational && ring.ring.seq < RESERVED_SEQUENCES {
                driver.member().handle_interface_up(now);
            }
            driver.poll(Some(Duration::from_millis(1)), &[], &mut drop).unwrap();
        }
        let used = driver.member().status().ring.ring.seq;
        assert!(store.load().unwrap() > used);
        drop(driver);
        assert_eq!(store.load().unwrap(), used);
    }

    /// Opening a FIFO waits for its reader, and syncing it fails (fifo(7), fsync(2)).
    #[test]
    fn a_write_that_hangs_is_not_waited_for_and_a_failed_sync_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let store = RingStore::new(folder.path(), NodeId(1));
        nix::unistd::mkfifo(&store.path(), nix::sys::stat::Mode::S_IRWXU).unwrap();
        let mut writer = Writer::new(store.clone());
        writer.request(7);
        assert!(matches!((writer.poll(), writer.poll()), (Ok(None), Ok(None))) && writer.is_busy());
        assert_eq!(fs::read(store.path()).unwrap(), 7u64.to_ne_bytes());
        assert!(std::iter::repeat_with(|| writer.poll()).find_map(Result::transpose).unwrap().is_err());
    }
}
