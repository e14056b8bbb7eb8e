//! The state directory of a node. Only one node at a time can use it. Files are written in the order that the node
//! says, and a number grows with each start.

pub mod backup;
mod failure;
mod format;
mod mirror;
mod numbers;
pub mod restore;
pub(super) mod secrets;
pub(super) mod takeover;

pub(crate) use failure::{describe, is_disk_failure};

use crate::locked::Locked;
use crate::os::files::ignoring;
use cib_core::replica::store::{FILE, PEERS, SIGNATURE};
use format::{FORMAT, Format, NEXT_FORMAT};
use harness_node::{Persist, Stored};
use mirror::{Mirror, Paths};
use rustix::fs::{Access, access};
use rustix::io::Errno;
use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind::NotFound, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use thiserror::Error;

/// Locked as long as a node uses the directory.
const LOCK: &str = "lock";
/// Holds the incarnation number.
const INCARNATION_FILE: &str = "lives";
/// An empty file that is there from a node's clean exit until the next start.
const LEFT: &str = "lives.left";

/// Why the state of a node cannot be read or made durable.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum DiskError {
    /// Another process uses the directory.
    #[error("{}: another node uses this state directory", .0.display())]
    InUse(PathBuf),
    /// The system refused.
    #[error("{}: {error}", path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// A newer program wrote the directory.
    #[error(
        "{}: this state directory has format {format}{}, and this program ({}) reads formats up to {}: start the newer \
         program again, or go back to a backup of an older format with 'metronome restore'",
        path.display(),
        release.as_ref().map(|release| format!(", written by {release}")).unwrap_or_default(),
        env!("CARGO_PKG_VERSION"),
        format::NEWEST
    )]
    #[non_exhaustive]
    Newer {
        /// The directory.
        path: PathBuf,
        /// The directory's format.
        format: u32,
        /// The release that wrote it, if known.
        release: Option<String>,
    },
    /// The directory has a format that cannot be read.
    #[error(
        "{}: the number of this state directory's format cannot be read in lock/format: put a backup in its place with \
         'metronome restore', or move the directory away, and the node takes the configuration from the other members",
        .0.display()
    )]
    Unnumbered(PathBuf),
    /// A step names something that is no file of the directory.
    #[error("'{0}' is not the name of a file")]
    Name(String),
}

impl DiskError {
    /// What is wrong with a state directory, and what to do about it.
    pub(super) fn describe(&self, directory: &Path) -> String {
        match self {
            DiskError::Io { path, error } => describe(if is_disk_failure(error) { directory } else { path }, error),
            other => other.to_string(),
        }
    }

    /// The same if the disk is full or fails.
    ///
    /// # Errors
    /// Something else is wrong.
    pub(super) fn disk_failure(self, directory: &Path) -> Result<String, DiskError> {
        match &self {
            DiskError::Io { error, .. } if is_disk_failure(error) => Ok(self.describe(directory)),
            _ => Err(self),
        }
    }
}

/// The directory, locked for this process. It can also be on a disk that is full or fails. Then it is made, locked and
/// written as soon as that works.
#[derive(Debug)]
pub struct Disk {
    path: PathBuf,
    format: Format,
    directory: Option<File>,
    /// Stands before the locks, so that it ends while they are held.
    mirror: Option<Mirror>,
    requires_mirror: bool,
    /// The directory and its lock file, as far as they could be locked.
    locks: [Option<Locked>; 2],
    /// The incarnation number, if it could not be stored yet.
    unstored_incarnation: Option<u32>,
}

impl Disk {
    /// Opens the directory, and makes it if need be.
    ///
    /// # Errors
    /// Another node uses it, a newer program wrote it, or the system refuses.
    pub fn open(path: impl Into<PathBuf>) -> Result<Disk, DiskError> {
        let disk = Disk::claim(path.into(), Format::check)?;
        match format::tidy(&disk.path).and_then(|()| restore::tidy(&disk.path)) {
            Err(error) if !is_disk_failure(&error) => Err(DiskError::Io { path: disk.path, error }),
            _ => Ok(disk),
        }
    }

    /// Locks a directory of any format that `accepts` lets pass.
    fn claim(path: PathBuf, accepts: fn(Format, &Path) -> Result<(), DiskError>) -> Result<Disk, DiskError> {
        let mut disk = Disk {
            path,
            format: Format(1),
            directory: None,
            mirror: None,
            requires_mirror: false,
            locks: [None, None],
            unstored_incarnation: None,
        };
        match disk.lock(accepts) {
            Err(DiskError::Io { error, .. }) if is_disk_failure(&error) => Ok(disk),
            locked => locked.map(|()| disk),
        }
    }

    /// Makes the directory if need be, and locks it and its lock file.
    fn lock(&mut self, accepts: fn(Format, &Path) -> Result<(), DiskError>) -> Result<(), DiskError> {
        let path = &self.path;
        let fail = |error| DiskError::Io { path: path.clone(), error };
        let missing = path.ancestors().take_while(|it| !it.as_os_str().is_empty() && !it.exists()).count();
        fs::DirBuilder::new().recursive(true).mode(0o750).create(path).map_err(fail)?;
        // Or a power loss could take the new directory, with all that is acknowledged meanwhile.
        path.ancestors().take(missing).try_for_each(harness_file::sync_parent).map_err(fail)?;
        if self.directory.is_none() {
            // This lock is there although a full disk may have no space for the lock file. Some network file systems
            // have none for directories.
            match Locked::new(File::open(path).map_err(fail)?) {
                Ok(lock) => self.locks[0] = Some(lock),
                Err(TryLockError::WouldBlock) => return Err(DiskError::InUse(path.clone())),
                Err(TryLockError::Error(_)) => {}
            }
            self.directory = Some(File::open(path).map_err(fail)?);
        }
        if self.locks[1].is_some() {
            return Ok(());
        }
        let options = fs::OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).clone();
        loop {
            self.format = Format::of(path);
            accepts(self.format, path)?;
            let file = self.format.lock(path);
            // On a disk that cannot be written to, an existing file can still be locked.
            let opened = options.open(&file).or_else(|error| File::open(&file).map_err(|_| error));
            let locked = opened.map(Locked::new);
            // The process that held the lock before may have changed the format.
            if Format::of(path) != self.format {
                continue;
            }
            return match locked.map_err(fail)? {
                Ok(lock) => {
                    self.locks[1] = Some(lock);
                    Ok(())
                }
                Err(TryLockError::WouldBlock) => Err(DiskError::InUse(path.clone())),
                Err(TryLockError::Error(error)) => Err(fail(error)),
            };
        }
    }

    /// Keeps a current copy of the configuration as `cib.xml` in `folder`, as Pacemaker does. A file that was restored
    /// there replaces the stored configuration, so call this before [`stored`](Disk::stored). `tell` gets messages for
    /// the log, also from another thread.
    ///
    /// # Errors
    /// The thread that copies cannot be made.
    pub fn mirror_in(&mut self, folder: &Path, tell: impl Fn(&str) + Send + 'static) -> io::Result<()> {
        let paths = Paths { state: self.path.clone(), folder: folder.to_owned() };
        self.mirror = Some(Mirror::start(paths, self.requires_mirror, tell)?);
        Ok(())
    }

    /// Makes [`is_mirror_removed`](Disk::is_mirror_removed) notice when the copy is deleted, which is how Pacemaker's
    /// tools remove a cluster. Call it before [`mirror_in`](Disk::mirror_in).
    pub fn require_mirror(&mut self) {
        self.requires_mirror = true;
    }

    /// Whether the last node in `directory` required its copy in `folder`, and all copies there are gone.
    pub fn is_mirror_removed(directory: &Path, folder: &Path) -> bool {
        Paths { state: directory.to_owned(), folder: folder.to_owned() }.is_removed()
    }

    /// Starts to erase secrets from the earlier copies of the configuration, and from the saved `inputs`.
    pub(super) fn erase_secrets(&self, inputs: Option<PathBuf>) -> io::Result<secrets::Eraser> {
        secrets::Eraser::start(&self.path, self.mirror.iter().map(|mirror| mirror.folder.clone()).chain(inputs))
    }

    /// Where it is.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// The number of the directory's format.
    pub fn format(&self) -> u32 {
        self.format.0
    }

    /// Increments the incarnation number durably, and returns it. An empty directory begins with the seconds since
    /// 1970: the other nodes remember earlier starts of a machine that was reinstalled, and would ignore messages with
    /// a lower number. So does a node that cannot store the number, because its disk is full or fails.
    ///
    /// # Errors
    /// The number cannot be made durable for another reason.
    pub fn next_incarnation(&mut self) -> Result<u32, DiskError> {
        let text = fs::read_to_string(self.path.join(INCARNATION_FILE)).unwrap_or_default();
        let incarnation =
            text.trim().parse::<u32>().map_or_else(|_| first_incarnation(), |last| last.saturating_add(1));
        match self.store_incarnation(incarnation) {
            Err(DiskError::Io { error, .. }) if is_disk_failure(&error) => {
                // The next start reads the same stale counter, so only the clock keeps the numbers distinct.
                let incarnation = first_incarnation().max(incarnation);
                self.unstored_incarnation = Some(incarnation);
                Ok(incarnation)
            }
            stored => stored.map(|()| incarnation),
        }
    }

    fn store_incarnation(&mut self, incarnation: u32) -> Result<(), DiskError> {
        self.lock(Format::check)?;
        let new = format!("{INCARNATION_FILE}.new");
        let steps = [
            Persist::Remove(LEFT.to_owned()),
            Persist::Write { name: new.clone(), content: format!("{incarnation}\n") },
            Persist::Sync(new.clone()),
            Persist::Rename { from: new, to: INCARNATION_FILE.to_owned() },
            Persist::SyncDirectory,
        ];
        steps.iter().try_for_each(|step| self.act(step))
    }

    /// The step that notes that the node ends because it was told to.
    pub(super) fn clean_exit_marker() -> Persist {
        Persist::Write { name: LEFT.to_owned(), content: String::new() }
    }

    /// Whether the last node that used this directory has ended because it was told to.
    pub fn was_left(&self) -> bool {
        // On a disk that cannot be written to, it may be of an earlier start.
        self.path.join(LEFT).exists() && access(&self.path, Access::WRITE_OK) != Err(Errno::ROFS)
    }

    /// The files of the directory.
    ///
    /// # Errors
    /// The directory cannot be read, or a file that the node needs. One on a failing disk counts as damaged instead.
    pub fn stored(&self) -> Result<Stored, DiskError> {
        match self.read() {
            // Numbers of rings must be higher than before. Without a disk, the clock sees to that.
            Ok(stored) if self.unstored_incarnation.is_some() => Ok(stored.counted_by_clock(since_1970())),
            Err(DiskError::Io { error, .. }) if self.unstored_incarnation.is_some() && self.directory.is_none() => {
                drop(error);
                Ok(Stored::default().counted_by_clock(since_1970()))
            }
            read => read,
        }
    }

    fn read(&self) -> Result<Stored, DiskError> {
        let fail = |error| DiskError::Io { path: self.path.clone(), error };
        let mut files = BTreeMap::new();
        for entry in fs::read_dir(&self.path).map_err(fail)? {
            let Ok(name) = entry.map_err(fail)?.file_name().into_string() else { continue };
            if name != LOCK && !name.starts_with(INCARNATION_FILE) {
                files.extend(read_file(&self.path.join(&name), &name)?.map(|file| (name, file)));
            }
        }
        if self.format.0 > 1 {
            files.insert(FORMAT.to_owned(), (self.format.0.to_string().into_bytes(), 0));
        }
        let read = |name: &str| files.get(name).map(|(content, _)| content.clone());
        Ok(Stored::read(read, files.iter().map(|(name, (_, changed))| (name.as_str(), *changed))))
    }

    /// Carries out one step of writing. When it returns, the outputs that follow may be carried out.
    ///
    /// # Errors
    /// The system refused. Then nothing that relies on this step may leave the node.
    pub fn carry_out(&mut self, step: &Persist) -> Result<(), DiskError> {
        if let Some(incarnation) = self.unstored_incarnation {
            // The disk was full or failed when the node started.
            self.store_incarnation(incarnation)?;
            self.unstored_incarnation = None;
        }
        self.act(step)?;
        if let (Some(mirror), Persist::Rename { to, .. }) = (&self.mirror, step)
            && (to == SIGNATURE || to == PEERS)
        {
            mirror.renew();
        }
        Ok(())
    }

    fn act(&mut self, step: &Persist) -> Result<(), DiskError> {
        match step {
            Persist::Write { name, content } if numbers::place(&self.path, name).is_some() => {
                self.with(name, |spare| numbers::write(spare, content))
            }
            Persist::Write { name, content } => self.with(name, |path| {
                if name == NEXT_FORMAT {
                    self.format.prepare(&self.path)?;
                }
                write_over(path, content)
            }),
            Persist::Sync(name) => self.with(name, |path| File::open(path)?.sync_all()),
            Persist::Rename { from, to } if from == NEXT_FORMAT && to == FORMAT => {
                let done = self.format.advance(&self.path);
                done.map_err(|error| DiskError::Io { path: self.path.clone(), error })?;
                self.format = Format::of(&self.path);
                Ok(())
            }
            Persist::Rename { from, to } => {
                let to = self.place(to)?;
                let is_number = numbers::place(&self.path, from).is_some();
                self.with(from, |from| if is_number { numbers::replace(from, &to) } else { fs::rename(from, &to) })
            }
            Persist::Link { from, to } => {
                let to = self.place(to)?;
                self.with(from, |from| ignoring(fs::hard_link(from, &to), NotFound))
            }
            Persist::Remove(name) => self.with(name, |path| ignoring(fs::remove_file(path), NotFound)),
            Persist::SyncDirectory => {
                let synced = self.directory.as_ref().map_or(Ok(()), File::sync_all);
                synced.map_err(|error| DiskError::Io { path: self.path.clone(), error })
            }
        }
    }

    fn place(&self, name: &str) -> Result<PathBuf, DiskError> {
        if name.is_empty() || name == "." || name == ".." || name.contains(['/', '\0']) {
            return Err(DiskError::Name(name.to_owned()));
        }
        Ok(match name {
            FORMAT | NEXT_FORMAT => self.format.place(&self.path, name),
            _ => numbers::place(&self.path, name).unwrap_or_else(|| self.path.join(name)),
        })
    }

    fn with(&self, name: &str, act: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), DiskError> {
        let path = self.place(name)?;
        act(&path).map_err(|error| DiskError::Io { path, error })
    }
}

/// The content of a file of the directory, and the time of its last change; `None` if the node has no use for it.
fn read_file(path: &Path, name: &str) -> Result<Option<(Vec<u8>, u64)>, DiskError> {
    let read = || {
        let metadata = fs::metadata(path)?;
        if !metadata.is_file() {
            return Err(io::Error::other("this is not a regular file"));
        }
        let changed = metadata.ctime().saturating_mul(1_000_000_000).saturating_add(metadata.ctime_nsec());
        Ok((fs::read(path)?, u64::try_from(changed).unwrap_or(0)))
    };
    let is_needed = [FILE, SIGNATURE, PEERS].contains(&name) || numbers::NUMBERS.contains(&name);
    match read() {
        Ok(file) => Ok(Some(file)),
        Err(error) if is_needed && !is_disk_failure(&error) => Err(DiskError::Io { path: path.to_owned(), error }),
        // An empty file counts as damaged, and is reported. An absent one would look like a first start, or like a
        // document that needs no signature.
        Err(_) => Ok((is_needed || name.starts_with("cib-")).then(Default::default)),
    }
}

/// Writes over the old content of a file, in the blocks that it has already: a full disk would not give them back.
fn write_over(path: &Path, content: &str) -> io::Result<()> {
    let mut file = fs::OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)?;
    file.write_all(content.as_bytes())?;
    file.set_len(content.len() as u64)
}

pub(super) fn since_1970() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

fn first_incarnation() -> u32 {
    u32::try_from(since_1970().as_secs()).unwrap_or(u32::MAX / 2).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_node_at_a_time() {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().join("a/b");
        let first = Disk::open(&place).unwrap();
        std::assert_matches!(Disk::open(&place), Err(DiskError::InUse(_)));
        drop(first);
        assert!(Disk::open(&place).is_ok());
    }

    #[test]
    fn incarnations_are_counted_apart_from_the_state() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        let first = disk.next_incarnation().unwrap();
        assert!(first > 1_700_000_000, "later than all starts before the directory was erased");
        assert_eq!(disk.next_incarnation().unwrap(), first + 1);
        drop(disk);
        let mut disk = Disk::open(folder.path()).unwrap();
        assert_eq!(disk.next_incarnation().unwrap(), first + 2);
        assert_eq!(disk.stored().unwrap().ring_sequence(), 0);
    }

    #[test]
    fn the_clean_exit_marker_lasts_until_the_next_start() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.next_incarnation().unwrap();
        assert!(!disk.was_left());
        disk.carry_out(&Disk::clean_exit_marker()).unwrap();
        drop(disk);
        let mut disk = Disk::open(folder.path()).unwrap();
        assert!(disk.was_left());
        disk.next_incarnation().unwrap();
        assert!(!disk.was_left());
    }

    #[test]
    fn a_needed_file_that_cannot_be_read_does_not_count_as_absent() {
        for name in [FILE, SIGNATURE, "ringid", "ev_tracking", numbers::LEASES[0], numbers::LEASES[1]] {
            let folder = tempfile::tempdir().unwrap();
            let disk = Disk::open(folder.path()).unwrap();
            std::os::unix::fs::symlink("missing", folder.path().join("unrelated")).unwrap();
            assert!(disk.stored().is_ok());
            std::os::unix::fs::symlink("missing", folder.path().join(name)).unwrap();
            std::assert_matches!(disk.stored(), Err(DiskError::Io { path, .. }) if path.ends_with(name));
        }
    }

    #[test]
    fn steps_name_files_of_the_directory_only() {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        for name in ["../x", "", ".", "a/b"] {
            let step = Persist::Write { name: name.to_owned(), content: String::new() };
            std::assert_matches!(disk.carry_out(&step), Err(DiskError::Name(_)), "{name}");
        }
        // What is not there need not be removed or linked, but cannot be synchronised.
        assert!(disk.carry_out(&Persist::Remove("none".into())).is_ok());
        assert!(disk.carry_out(&Persist::Link { from: "none".into(), to: "x".into() }).is_ok());
        assert!(disk.carry_out(&Persist::Sync("none".into())).is_err());
    }
}
