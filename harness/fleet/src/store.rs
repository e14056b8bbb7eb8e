//! What a member remembers across restarts: the number of its last ring, and the replicated state. A thread of its own waits for the disk.
//!
//! ```text
//! lock      held as long as a member uses the directory
//! ring      the highest number of a ring that the member may have been in, as text
//! state-1   the state, as the services write it; the number is that of the format
//! ```

use harness_drive::locked::Locked;
use harness_drive::threads;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Write as _};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;
use thiserror::Error;
use totem_core::services::Write;

const LOCK: &str = "lock";
const RING: &str = "ring";
const STATE: &str = "state-1";
/// How soon a write that failed is tried again.
const AGAIN: Duration = Duration::from_secs(1);

/// Why a state directory cannot be used.
#[derive(Error)]
#[non_exhaustive]
pub enum StoreError {
    /// Another process has it.
    #[error("{}: another process uses this state directory: give each member its own", .0.display())]
    InUse(PathBuf),
    /// The system refused.
    #[error("{}: {error}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// What the system said.
        error: io::Error,
    },
}

/// What was found when the directory was opened.
pub(super) struct Found {
    pub(super) ring: u64,
    pub(super) state: Vec<u8>,
}

/// Something to write.
pub(super) enum Job {
    /// The number of a ring.
    Ring(u64),
    /// A part of the state, and the ticket that confirms it.
    State(u64, Write),
}

/// How writing goes.
#[derive(Debug)]
pub(super) enum Stored {
    /// The number of a ring is on disk.
    Ring(u64),
    /// The state up to this ticket is.
    State(u64),
    /// It does not go on, for this reason, and is tried again.
    Failed(String),
}

/// The directory, locked for this process.
pub(super) struct Store {
    path: PathBuf,
    state: File,
    /// Its length after the last write that succeeded.
    length: u64,
    _lock: Locked,
}

impl Store {
    /// Opens the directory, and makes it if need be.
    pub(super) fn open(path: &Path) -> Result<(Store, Found), StoreError> {
        let fail = |path: &Path| {
            let path = path.to_owned();
            move |error| StoreError::Io { path, error }
        };
        fs::DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(fail(path))?;
        let file = |name: &str| {
            let path = path.join(name);
            let options = OpenOptions::new().read(true).append(true).create(true).mode(0o600).clone();
            options.open(&path).map_err(fail(&path))
        };
        let lock = Locked::new(file(LOCK)?).map_err(|error| match error {
            TryLockError::WouldBlock => StoreError::InUse(path.to_owned()),
            TryLockError::Error(error) => fail(path)(error),
        })?;
        let ring = match fs::read_to_string(path.join(RING)) {
            Ok(text) => text.trim().parse().map_err(|_| {
                let text = "no number: the member could enter a ring twice. Remove the directory, and it comes back as a new one";
                fail(&path.join(RING))(io::Error::new(io::ErrorKind::InvalidData, text))
            })?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(fail(&path.join(RING))(error)),
        };
        let (mut state, mut found) = (file(STATE)?, Vec::new());
        state.read_to_end(&mut found).map_err(fail(&path.join(STATE)))?;
        let length = found.len() as u64;
        Ok((Store { path: path.to_owned(), state, length, _lock: lock }, Found { ring, state: found }))
    }

    /// Makes the number of a ring durable.
    pub(super) fn write_ring(&self, number: u64) -> Result<(), StoreError> {
        self.replace(RING, format!("{number}\n").as_bytes()).map(drop).map_err(|error| self.failed(error))
    }

    fn failed(&self, error: io::Error) -> StoreError {
        StoreError::Io { path: self.path.clone(), error }
    }

    /// A new file takes the place of the old one, whole or not at all.
    fn replace(&self, name: &str, content: &[u8]) -> io::Result<File> {
        let (path, new) = (self.path.join(name), self.path.join(format!("{name}.new")));
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(&new, &path)?;
        File::open(&self.path)?.sync_all()?;
        OpenOptions::new().append(true).open(&path)
    }

    /// Writes all this, with one wait for the disk where possible.
    fn write(&mut self, jobs: &[Job]) -> io::Result<()> {
        let (mut ring, mut appended) = (None, false);
        // What comes before a whole state is part of it, and must not get behind it in a second attempt.
        let whole = jobs.iter().rposition(|job| matches!(job, Job::State(_, Write::Replace(_)))).unwrap_or(0);
        for (place, job) in jobs.iter().enumerate() {
            match job {
                Job::Ring(number) => ring = Some(*number),
                Job::State(..) if place < whole => {}
                Job::State(_, Write::Append(bytes)) => {
                    self.state.write_all(bytes)?;
                    appended = true;
                }
                Job::State(_, Write::Replace(bytes)) => {
                    self.state = self.replace(STATE, bytes)?;
                    // What a later failure cuts it back to.
                    (self.length, appended) = (bytes.len() as u64, false);
                }
                Job::State(..) => {}
            }
        }
        if appended {
            self.state.sync_data()?;
        }
        if let Some(number) = ring {
            self.replace(RING, format!("{number}\n").as_bytes())?;
        }
        self.length = self.state.metadata()?.len();
        Ok(())
    }

    /// Gives the directory to a thread that carries out what comes in, and tells `done` what is on disk. What waits together is written together.
    pub(super) fn serve(mut self, done: impl Fn(Stored) + Send + 'static) -> io::Result<Writer> {
        let (jobs, waiting) = mpsc::channel::<Job>();
        let work = move || {
            while let Ok(first) = waiting.recv() {
                let mut batch = vec![first];
                batch.extend(waiting.try_iter());
                while let Err(error) = self.write(&batch) {
                    done(Stored::Failed(format!("{}: {error}", self.path.display())));
                    thread::sleep(AGAIN);
                    loop {
                        match waiting.try_recv() {
                            Ok(job) => batch.push(job),
                            Err(mpsc::TryRecvError::Empty) => break,
                            // The member leaves, and nobody was told that this is stored.
                            Err(mpsc::TryRecvError::Disconnected) => return,
                        }
                    }
                    // What was written in part would stand between whole records.
                    let _ = self.state.set_len(self.length);
                }
                for job in batch {
                    done(match job {
                        Job::Ring(number) => Stored::Ring(number),
                        Job::State(ticket, _) => Stored::State(ticket),
                    });
                }
            }
        };
        let thread = threads::spawn("fleet-disk", work)?;
        Ok(Writer { jobs: Some(jobs), thread: Some(thread) })
    }
}

/// The thread that waits for the disk. Dropped, all that can be is written and the directory free.
pub(super) struct Writer {
    jobs: Option<mpsc::Sender<Job>>,
    thread: Option<thread::JoinHandle<()>>,
}

impl Writer {
    /// For others who write. The thread ends when they are gone, too.
    pub(super) fn jobs(&self) -> Option<mpsc::Sender<Job>> {
        self.jobs.clone()
    }

    pub(super) fn write(&self, job: Job) {
        if let Some(jobs) = &self.jobs {
            // The thread ends only when nobody writes any more.
            let _ = jobs.send(job);
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.jobs = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
