//! Backs up a running fleet, and bootstraps a new fleet from a backup.

use crate::config::member_list::Roster;
use crate::runtime::coop::cooperative;
use crate::store::Store;
use crate::{Config, ConfigError, Fleet, Position, Refusal, StoreError, services_config};
use harness_drive::locked::Locked;
use harness_drive::threads;
use harness_file::{Replacement, directory_of, sync, sync_parent};
use std::fs::{File, TryLockError};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;
use thiserror::Error;
use totem_core::services::{Backup, Malformed, Restored};

/// How many changes of the membership a backup tolerates.
const SNAPSHOT_ATTEMPTS: u32 = 5;
/// How often, and at what interval, a backup tries to lock its directory.
const LOCK_ATTEMPTS: u32 = 100;
const LOCK_INTERVAL: Duration = Duration::from_millis(10);

/// An error from [`Fleet::backup`] or [`Fleet::restore`].
#[derive(Error)]
#[non_exhaustive]
pub enum BackupError {
    /// This member cannot confirm that its replica is up to date.
    #[error("no backup was made: {0}")]
    Refused(#[from] Refusal),
    /// The file is corrupt, or was not written by [`Fleet::backup`].
    #[error("{}: {error}. Nothing was restored: use another backup", path.display())]
    #[non_exhaustive]
    Invalid {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        error: Malformed,
    },
    /// There is no directory to restore into.
    #[error("a backup is restored into a directory: give the Config a .state_dir(...)")]
    NoStateDir,
    /// The state directory is not empty. A restore never overwrites state.
    #[error("{}: it already contains state. Move the directory away, and restore again", .0.display())]
    NotEmpty(PathBuf),
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A file or directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// This member reports [`Trouble::ReplayDiffers`](crate::Trouble::ReplayDiffers), and another one does not.
    #[error("no backup was made: this member has replayed commands to another result. Back up another member")]
    ReplayDiffers,
}

impl Fleet {
    /// Writes a consistent snapshot of all maps, queues, timers and states to a file, and returns its position.
    ///
    /// It includes every change committed before the call. The fleet keeps running. The file is not encrypted.
    ///
    /// An existing file is replaced atomically, which may still happen after this future is cancelled. Calls with the
    /// same path may overlap, also on different members: the file then holds the newest of their snapshots.
    ///
    /// # Errors
    /// No majority is reachable, another member has a better replay, or the file cannot be written.
    pub async fn backup(&self, file: impl AsRef<Path>) -> Result<Position, BackupError> {
        let (path, failed) = (file.as_ref().to_owned(), StoreError::at(file.as_ref()));
        let look = move || (position_in(&path), path);
        let (before, path) = threads::blocking("fleet-backup", look).await.map_err(&failed)?;
        let backup = self.committed_snapshot().await?;
        let at = backup.position();
        threads::blocking("fleet-backup", move || save(backup, &path, before)).await.flatten().map_err(failed)?;
        Ok(at)
    }

    /// A snapshot may end with uncommitted changes. They are committed once a later request of the same ring is.
    async fn committed_snapshot(&self) -> Result<Backup, BackupError> {
        self.current().await?;
        self.refresh_snapshots().await;
        for _ in 0..SNAPSHOT_ATTEMPTS {
            let backup = self.look(|services| services.backup()).await.ok_or(Refusal::Withdrawn)?;
            self.current().await?;
            let committed = self.look(|services| services.position()).await.ok_or(Refusal::Withdrawn)?;
            if let Some(backup) = backup.filter(|backup| backup.position().ring == committed.ring) {
                return Ok(backup);
            }
        }
        let is_worse = self.look(|services| services.has_worse_replay()).await == Some(true);
        Err(if is_worse { BackupError::ReplayDiffers } else { Refusal::TimedOut.into() })
    }

    /// Verifies a [backup](Fleet::backup) and restores it into the empty state directory of `config`.
    ///
    /// Restore it on at least one member, give the others empty directories, then [join](Fleet::join) with all of them.
    ///
    /// The result is a new fleet, whose members may have different names and addresses. No locks are held in it, and
    /// its fencing tokens exceed earlier ones provided the wall clocks are correct. Shut down the old fleet first.
    ///
    /// # Errors
    /// The backup is corrupt, or the directory already holds state or cannot be written.
    pub async fn restore(config: &Config, file: impl AsRef<Path>) -> Result<Position, BackupError> {
        cooperative(async { config.check() }).await?;
        let (config, path) = (config.clone(), file.as_ref().to_owned());
        threads::blocking("fleet-restore", move || restore(&config, path))
            .await
            .map_err(StoreError::at(file.as_ref()))?
    }
}

/// The position of the backup in a file, if there is one.
fn position_in(path: &Path) -> Option<Position> {
    let mut start = Vec::new();
    path.is_file().then(|| File::open(path)?.take(128).read_to_end(&mut start))?.ok()?;
    Backup::position_of(&start)
}

/// Writes a backup, unless a newer one gets there first. `before` is what the file held before this one was taken,
/// which is replaced in any case, since it may be of another fleet.
pub(crate) fn save(mut backup: Backup, path: &Path, before: Option<Position>) -> io::Result<()> {
    let new = Replacement::new(path, 0o600)?;
    let mut file = io::BufWriter::new(new.file());
    backup.try_for_each(|bytes| file.write_all(&bytes))?;
    sync(file.into_inner()?)?;
    let lock = lock_directory(directory_of(path));
    let present = position_in(path);
    if present == before || present <= Some(backup.position()) {
        new.rename()?;
    }
    drop(lock);
    sync_parent(path)
}

/// Best effort: the file system may have no locks, or another program may hold this one. The backup is intact anyway.
fn lock_directory(directory: &Path) -> Option<Locked> {
    for _ in 0..LOCK_ATTEMPTS {
        match Locked::new(File::open(directory).ok()?) {
            Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_INTERVAL),
            locked => return locked.ok(),
        }
    }
    None
}

pub(crate) fn restore(config: &Config, path: PathBuf) -> Result<Position, BackupError> {
    let directory = config.state_dir.as_ref().ok_or(BackupError::NoStateDir)?;
    let backup = std::fs::read(&path).map_err(StoreError::at(&path))?;
    let restored = Restored::new(&backup.into(), &services_config(config), |key| !Roster::is_member_key(key));
    let restored = restored.map_err(|error| BackupError::Invalid { path, error })?;
    let (mut store, found) = Store::open(directory, &config.cluster)?;
    if !found.state.is_empty() {
        return Err(BackupError::NotEmpty(directory.clone()));
    }
    // Ring sequence first: after a crash in between, new positions must not fall below those in the state.
    store.write_ring(found.ring.max(restored.position.ring))?;
    store.write_state(&[(totem_core::services::Write::Replace(restored.state), restored.commit)])?;
    Ok(restored.position)
}
