//! A member's state directory, and the thread that writes to it.
//!
//! ```text
//! lock               held as long as a member uses the directory
//! ring               the highest ring sequence number that the member may have used, as text
//! state-1            the state, as the services write it; 1 is the format version
//! commit             how much of the state is durable, and the identity of its fleet
//! cluster            the name of its fleet, as text
//! state-1.discarded  a state that was damaged or outvoted; later ones end in .2, .3 and so on. Never read or deleted
//! state-1.previous   the last other state that was replaced by a snapshot from the fleet. Never read
//! reserve            zeros that give way to writes when the volume is full
//! NAME.new           the next content of a file
//! ```
//!
//! Directories of releases up to 0.3.0 have only the first three.

#[cfg(test)]
mod crashes;
#[cfg(feature = "sim")]
pub(crate) mod simulated;
#[cfg(test)]
mod tests;
mod volume;

use bytes::Bytes;
use harness_drive::locked::Locked;
use harness_drive::threads;
use harness_file::{Replacement, rename, staged_path, sync, sync_data, sync_parent};
use std::fs::{self, File, Metadata, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write as _};
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::{Duration, Instant, UNIX_EPOCH};
use thiserror::Error;
use totem_core::services::{Commit, Write};
use volume::Volume;

const LOCK: &str = "lock";
const RING: &str = "ring";
pub(super) const STATE: &str = "state-1";
pub(super) const COMMIT: &str = "commit";
const CLUSTER: &str = "cluster";
pub(super) const DISCARDED: &str = "state-1.discarded";
const PREVIOUS: &str = "state-1.previous";
const RESERVE: &str = "reserve";
/// How often an idle member measures its volume, and retries a failed write of the ring sequence number.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);
/// How often a busy one measures it.
const MEASURE_INTERVAL: Duration = Duration::from_millis(5);
/// How long a leaving member waits for a hung disk.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);

/// An error from the state directory.
#[derive(Error)]
#[non_exhaustive]
pub enum StoreError {
    /// Another process has locked the directory.
    #[error("{}: another process uses this state directory: give each member its own", .0.display())]
    InUse(PathBuf),
    /// An I/O error.
    #[error("{}: {error}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// The directory belongs to a different [`Config::cluster`](crate::Config::cluster). It was not modified.
    #[error(
        "{}: this state directory belongs to the fleet {found:?}, and this member to {configured:?}. Give the member \
         its own directory, or an empty one; if the fleet was renamed, delete the file `cluster` there",
        path.display()
    )]
    #[non_exhaustive]
    Foreign {
        /// The directory.
        path: PathBuf,
        /// The cluster name in the directory.
        found: String,
        /// The name in the configuration.
        configured: String,
    },
}

impl StoreError {
    pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> StoreError {
        move |error| StoreError::Io { path: path.to_owned(), error }
    }
}

/// The contents of the directory at startup.
#[derive(Default)]
pub(super) struct Found {
    pub(super) ring: u64,
    pub(super) state: Vec<u8>,
    /// The commit record, and the [`location`] of its file.
    pub(super) commit: Option<(Bytes, u64)>,
}

/// A request to the storage thread.
pub(super) enum Job {
    /// A ring sequence number.
    Ring(u64),
    /// A state write, with its ticket and commit record.
    State(u64, Write, Commit),
    /// Keep the current state file when it is next replaced.
    Discard,
    /// The same, but only until this is requested again.
    Supersede,
}

/// The result of a write.
#[derive(Debug)]
pub(super) enum Stored {
    /// This ring sequence number is durable.
    Ring(u64),
    /// The state is durable up to this ticket.
    State(u64),
    /// A write has failed.
    Failed(StoreError),
    /// The state files may take this many bytes.
    Capacity(u64),
}

/// The directory, locked for this process.
///
/// Invariants: while `state` is open, so is `commit`. A write is reported only when its commit record, and the last
/// requested ring sequence number, are durable.
pub(super) struct Store {
    path: PathBuf,
    volume: Volume,
    /// The cluster name, until it has been written.
    cluster: Option<String>,
    /// `None` until the first write, and after a failure: Linux marks pages as clean that it could not write, so a
    /// second sync would succeed without them (`Documentation/filesystems/vfs.rst`, "Handling errors during
    /// writeback").
    state: Option<File>,
    /// The file of the commit record, its location, and the last record.
    commit: Option<(File, u64, Commit)>,
    discards: bool,
    supersedes: bool,
    _lock: Locked,
}

/// Distinguishes a file from its copies, even if the inode number is reused: birth times cannot be set (inode(7)).
fn location(file: &Metadata) -> u64 {
    let born = file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
    file.ino().rotate_left(32) ^ born.as_nanos() as u64
}

fn read(path: &Path) -> Result<Option<Vec<u8>>, StoreError> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(StoreError::at(path)),
    }
}

/// Replaces a file atomically and durably.
fn replace(path: &Path, mut content: impl Read) -> Result<(), StoreError> {
    let write = |new: Replacement| io::copy(&mut content, &mut new.file()).and_then(|_| new.commit());
    Replacement::staged(path, 0o600).and_then(write).map(drop).map_err(StoreError::at(path))
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Replaces a file of less than a sector, whose content may depend on its location. On a full volume it is overwritten
/// instead, which is atomic if its size stays.
fn replace_small(path: &Path, content: impl Fn(u64) -> Vec<u8>) -> io::Result<(File, u64)> {
    let write = |file: &File| {
        let here = location(&file.metadata()?);
        file.write_all_at(&content(here), 0).map(|()| here)
    };
    match Replacement::staged(path, 0o600).and_then(|new| write(new.file()).and_then(|at| Ok((new.commit()?, at)))) {
        Err(error) if is_full(&error) && path.metadata().is_ok_and(|old| old.len() == content(0).len() as u64) => {
            let file = OpenOptions::new().write(true).open(path)?;
            let here = write(&file)?;
            sync_data(&file)?;
            sync_parent(path).map(|()| (file, here))
        }
        replaced => replaced,
    }
}

/// Writes a commit record to a new file, and returns that with its location.
fn stage_commit(path: &Path, commit: Commit) -> io::Result<(Replacement, u64)> {
    let new = Replacement::staged(path, 0o600)?;
    let here = location(&new.file().metadata()?);
    new.file().write_all(&commit.encode(here))?;
    Ok((new, here))
}

/// Completes [`Store::replace_state`], if that was interrupted between its two renames.
fn finish_replacement(directory: &Path) -> Result<(), StoreError> {
    let (state, commit) = (directory.join(STATE), directory.join(COMMIT));
    let staged = staged_path(&commit);
    if !staged.is_file() || staged_path(&state).exists() {
        return Ok(());
    }
    if !Commit::describes(&read(&staged)?.unwrap_or_default(), &read(&state)?.unwrap_or_default().into()) {
        return Ok(());
    }
    let finish = || {
        sync(&File::open(&staged)?)?;
        sync_parent(&state)?;
        rename(&staged, &commit)?;
        sync_parent(&commit)
    };
    finish().map_err(StoreError::at(&commit))
}

/// Creates a directory durably, also if an earlier attempt was interrupted.
fn create_directory(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    let (path, device) = (path.canonicalize()?, path.metadata()?.dev());
    let is_on_volume =
        |path: &&Path| path.parent().and_then(|up| up.metadata().ok()).is_some_and(|up| up.dev() == device);
    path.ancestors().take_while(is_on_volume).try_for_each(|path| match sync_parent(path) {
        // The parent belongs to another user.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        synced => synced,
    })
}

impl Store {
    /// Opens and locks the directory, creating it if necessary.
    pub(super) fn open(path: &Path, cluster: &str) -> Result<(Store, Found), StoreError> {
        if !path.join(LOCK).exists() {
            create_directory(path).map_err(StoreError::at(path))?;
        }
        // Lock before reading: another process could still be writing.
        let lock = OpenOptions::new().read(true).append(true).create(true).mode(0o600).open(path.join(LOCK));
        let lock = Locked::new(lock.map_err(StoreError::at(&path.join(LOCK)))?).map_err(|error| match error {
            TryLockError::WouldBlock => StoreError::InUse(path.to_owned()),
            TryLockError::Error(error) => StoreError::at(path)(error),
        })?;
        let text = |name| {
            let trimmed =
                |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').trim().to_owned();
            read(&path.join(name)).map(|bytes| bytes.map(trimmed))
        };
        let named = text(CLUSTER)?;
        if let Some(found) = named.clone().filter(|found| found != cluster.trim()) {
            return Err(StoreError::Foreign { path: path.to_owned(), found, configured: cluster.to_owned() });
        }
        let ring = text(RING)?.map_or(Ok(0), |text| text.parse()).map_err(|_| {
            let text = "not a number: the member could reuse a ring id. Check the clock of this machine, and delete \
                the file";
            StoreError::at(&path.join(RING))(io::Error::new(io::ErrorKind::InvalidData, text))
        })?;
        // After the check of the name, because the directory of another fleet must stay as it is.
        finish_replacement(path)?;
        // Free the space of an unfinished snapshot. Its name stays, as the sign that it was not renamed.
        let staged = staged_path(&path.join(STATE));
        if staged.is_file() {
            let _ = File::create(staged);
        }
        // The name is written after the first commit record, so a name without a record means that the record was lost.
        let commit = read(&path.join(COMMIT))?.or(named.as_ref().map(|_| Vec::new()));
        let commit = commit.map(|bytes| (bytes.into(), path.join(COMMIT).metadata().map_or(0, |file| location(&file))));
        let found = Found { ring, state: read(&path.join(STATE))?.unwrap_or_default(), commit };
        let cluster = named.is_none().then(|| cluster.to_owned());
        let (path, volume, _lock) = (path.to_owned(), Volume::of(path), lock);
        let store =
            Store { path, volume, cluster, state: None, commit: None, discards: false, supersedes: false, _lock };
        Ok((store, found))
    }

    /// The bytes that the state files may take, if the file system tells.
    pub(super) fn capacity(&self) -> Option<u64> {
        self.volume.capacity()
    }

    /// Persists the first ring sequence number of a run, and returns it; 0 if a new directory has no space for it. The
    /// member then starts, and stays silent until the storage thread has succeeded.
    pub(super) fn reserve_rings(&self, number: u64) -> Result<u64, StoreError> {
        match self.write_ring(number) {
            Err(StoreError::Io { error, .. }) if is_full(&error) => Ok(0),
            written => written.map(|()| number),
        }
    }

    /// Persists a ring sequence number.
    pub(super) fn write_ring(&self, number: u64) -> Result<(), StoreError> {
        let path = self.path.join(RING);
        self.volume.make_space(0);
        replace_small(&path, |_| format!("{number}\n").into_bytes()).map(drop).map_err(StoreError::at(&path))
    }

    /// Performs the writes with one sync, then stores the last commit record. Returns `false` if they were dropped
    /// because they follow a failure.
    pub(super) fn write_state(&mut self, writes: &[(Write, Commit)]) -> Result<bool, StoreError> {
        let Some((_, commit)) = writes.last() else { return Ok(false) };
        debug_assert!(self.state.is_none() || self.commit.is_some(), "the state is open without its commit record");
        // The file is put back only on success, so nothing is ever appended after a partial write.
        let (path, mut file, mut appended) = (self.path.join(STATE), self.state.take(), Vec::new());
        // A snapshot includes all writes before it.
        let first = writes.iter().rposition(|(write, _)| !matches!(write, Write::Append(_))).unwrap_or(0);
        for (write, commit) in &writes[first..] {
            match write {
                Write::Append(bytes) => appended.extend_from_slice(bytes),
                Write::Replace(bytes) | Write::Overwrite(bytes) => {
                    // An open file keeps its space.
                    drop(file);
                    file = Some(self.replace_state(bytes, *commit, matches!(write, Write::Overwrite(_)))?);
                }
                Write::Resume { len, commit, bytes } => {
                    file = Some(self.resume_state(*len, **commit)?);
                    appended.extend_from_slice(bytes);
                }
                _ => return Err(StoreError::at(&path)(io::ErrorKind::Unsupported.into())),
            }
        }
        let Some(file) = file else { return Ok(false) };
        if !appended.is_empty() {
            self.append(&file, &appended).map_err(StoreError::at(&path))?;
        }
        // Writes to an unlinked file succeed but are gone after a restart, so they must not be acknowledged.
        if file.metadata().map_err(StoreError::at(&path))?.nlink() == 0 {
            self.commit = None;
            return Err(StoreError::at(&path)(io::Error::other("it was deleted or replaced while in use")));
        }
        // After the sync of the data: a record that is ahead of the file would look like data loss after a crash.
        self.write_commit(*commit).map_err(|error| StoreError::Io { path: self.path.join(COMMIT), error })?;
        debug_assert!(self.commit.as_ref().is_some_and(|(_, _, last)| last == commit), "the commit record is behind");
        self.state = Some(file);
        Ok(true)
    }

    fn append(&self, mut file: &File, bytes: &[u8]) -> io::Result<()> {
        let len = file.seek(io::SeekFrom::End(0))?;
        let write = || file.write_all_at(bytes, len);
        let retry = |error| {
            if !is_full(&error) {
                return Err(error);
            }
            file.set_len(len)?;
            self.volume.make_space(bytes.len());
            write()
        };
        // A partial write would take the space that the next snapshot needs.
        write().or_else(retry).and_then(|()| sync_data(file)).inspect_err(|_| _ = file.set_len(len))
    }

    /// Opens the state file, and cuts off what was never acknowledged. That discards the pages of any failed sync.
    fn resume_state(&mut self, len: u64, commit: Commit) -> Result<File, StoreError> {
        self.commit = None;
        finish_replacement(&self.path)?;
        let path = self.path.join(STATE);
        let resume = || {
            let (file, mut kept) = (OpenOptions::new().read(true).write(true).open(&path)?, Vec::new());
            (&file).take(len).read_to_end(&mut kept)?;
            // A replacement may have taken effect although it failed.
            if kept.len() as u64 != len || !Commit::describes(&commit.encode(0), &kept.into()) {
                return Err(io::Error::other("it has changed, and there is no space to write it again"));
            }
            // First the record, which a failed write may have advanced: it must never be ahead of the file.
            self.volume.make_space(0);
            let (record, here) = replace_small(&self.path.join(COMMIT), |here| commit.encode(here))?;
            file.set_len(len)?;
            sync(&file).map(|()| (file, record, here))
        };
        let (file, record, here) = resume().map_err(StoreError::at(&path))?;
        self.commit = Some((record, here, commit));
        Ok(file)
    }

    /// Replaces the state file and its commit record together. Neither is trusted without the other, so both are
    /// durable before the first rename, and [`finish_replacement`] can make up for the second.
    fn replace_state(&mut self, bytes: &[u8], commit: Commit, deletes: bool) -> Result<File, StoreError> {
        self.commit = None;
        // First, because staging again would overwrite the only record that fits an already renamed state.
        finish_replacement(&self.path)?;
        self.volume.limit_previous(bytes.len());
        self.supersedes &= !deletes;
        self.set_aside()?;
        let path = self.path.join(STATE);
        let write = || {
            if deletes && path.try_exists()? {
                fs::remove_file(&path)?;
                sync_parent(&path)?;
            }
            self.volume.make_space(bytes.len());
            let state = Replacement::staged(&path, 0o600)?;
            state.file().write_all(bytes)?;
            sync(state.file())?;
            let (mut record, here) = stage_commit(&self.path.join(COMMIT), commit)?;
            sync(record.file())?;
            sync_parent(&path)?;
            let state = state.rename()?;
            // From here on, only the staged record fits the state, so it has to survive an error.
            record.keep_on_drop();
            // Without this sync, a crash could keep the second rename and lose the first.
            sync_parent(&path)?;
            let record = record.rename()?;
            sync_parent(&path).map(|()| (state, record, here))
        };
        let (state, record, here) = write().map_err(StoreError::at(&path))?;
        if let Some(name) = &self.cluster {
            replace(&self.path.join(CLUSTER), format!("{name}\n").as_bytes())?;
        }
        (self.commit, self.cluster) = (Some((record, here, commit)), None);
        Ok(state)
    }

    /// Gives the state file a second name, if that was requested.
    fn set_aside(&mut self) -> Result<(), StoreError> {
        let path = self.path.join(STATE);
        if (self.discards || self.supersedes) && path.try_exists().map_err(StoreError::at(&path))? {
            let inode = |path: &Path| path.metadata().ok().map(|file| file.ino());
            let (mut kept, mut number) = (self.path.join(if self.discards { DISCARDED } else { PREVIOUS }), 1);
            // An interrupted attempt may have linked this very file.
            while self.discards && kept.exists() && inode(&kept) != inode(&path) {
                number += 1;
                kept.set_file_name(format!("{DISCARDED}.{number}"));
            }
            let _ = fs::remove_file(&kept);
            // Not every file system has hard links.
            if fs::hard_link(&path, &kept).is_err() {
                replace(&kept, File::open(&path).map_err(StoreError::at(&path))?)?;
            }
        }
        (self.discards, self.supersedes) = (false, false);
        Ok(())
    }

    /// Overwrites the commit record, unless it is unchanged.
    fn write_commit(&mut self, commit: Commit) -> io::Result<()> {
        // It is put back only on success: after a failure, the content of the file is unknown.
        if let Some((file, here, _)) = self.commit.take_if(|(_, _, last)| *last != commit) {
            file.write_all_at(&commit.encode(here), 0)?;
            sync_data(&file)?;
            self.commit = Some((file, here, commit));
        }
        Ok(())
    }

    /// Recreates the commit record, so that copies made during this run are detected too, and unlocks the directory.
    fn close(self) {
        if let Some((_, _, commit)) = self.commit {
            // On failure the old one stays valid.
            let _ = stage_commit(&self.path.join(COMMIT), commit).and_then(|(new, _)| new.commit());
        }
    }

    /// Writes a batch of jobs. `ring` is a sequence number that is not durable yet.
    fn write(&mut self, jobs: impl Iterator<Item = Job>, ring: &mut Option<u64>, done: &impl Fn(Stored)) {
        let (mut writes, mut last) = (Vec::new(), 0);
        for job in jobs {
            match job {
                Job::Ring(number) => *ring = Some(number),
                Job::Discard => self.discards = true,
                Job::Supersede => self.supersedes = true,
                Job::State(ticket, write, commit) => {
                    writes.push((write, commit));
                    last = ticket;
                }
            }
        }
        // Ring sequence first, so that stored state never refers to a ring whose number a restart could reuse.
        let written = ring.map_or(Ok(()), |number| self.write_ring(number)).and_then(|()| {
            ring.take().map(Stored::Ring).into_iter().for_each(done);
            self.write_state(&writes)
        });
        match written {
            Ok(true) => {
                debug_assert!(ring.is_none(), "the state is ahead of the ring sequence number");
                done(Stored::State(last));
            }
            Ok(false) => {}
            Err(error) => {
                self.state = None;
                done(Stored::Failed(error));
            }
        }
    }

    /// Refills the reserve, and reports the capacity unless it is about the same as `last`.
    fn measure(&self, last: &mut Option<u64>, done: &impl Fn(Stored)) {
        self.volume.fill_reserve();
        let Some(capacity) = self.capacity() else { return };
        if last.is_none_or(|last| last.abs_diff(capacity) > capacity / 1024) {
            *last = Some(capacity);
            done(Stored::Capacity(capacity));
        }
    }

    /// Starts the storage thread, which reports each result to `done`.
    pub(super) fn serve(mut self, done: impl Fn(Stored) + Send + 'static) -> io::Result<Writer> {
        let ((jobs, waiting), (end, ended)) = (mpsc::channel::<Job>(), mpsc::channel::<()>());
        let work = move || {
            let (mut ring, mut capacity, mut due) = (None, None, Instant::now());
            loop {
                if Instant::now() >= due {
                    self.measure(&mut capacity, &done);
                    due = Instant::now() + MEASURE_INTERVAL;
                }
                let first = match waiting.recv_timeout(IDLE_INTERVAL) {
                    Err(mpsc::RecvTimeoutError::Disconnected) => break,
                    first => first.ok(),
                };
                self.write(first.into_iter().chain(waiting.try_iter()), &mut ring, &done);
            }
            // Unlock the directory before signalling the end, so that it can be reopened immediately.
            self.close();
            drop(end);
        };
        threads::spawn("fleet-disk", work)?;
        Ok(Writer { jobs: Some(jobs), ended })
    }
}

/// The handle of the storage thread. Dropping it flushes pending writes and unlocks the directory, unless the disk
/// hangs.
pub(super) struct Writer {
    jobs: Option<mpsc::Sender<Job>>,
    /// Disconnected when the thread has ended.
    ended: mpsc::Receiver<()>,
}

impl Writer {
    /// Returns another sender. The thread runs until all senders are dropped.
    pub(super) fn jobs(&self) -> Option<mpsc::Sender<Job>> {
        self.jobs.clone()
    }

    pub(super) fn write(&self, job: Job) {
        if let Some(jobs) = &self.jobs {
            // The thread outlives all senders.
            let _ = jobs.send(job);
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.jobs = None;
        let _ = self.ended.recv_timeout(FLUSH_TIMEOUT);
    }
}
