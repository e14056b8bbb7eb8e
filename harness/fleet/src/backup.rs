//! Backs up a running fleet, and bootstraps a new fleet from a backup.

use super::roster::Roster;
use super::store::{Store, replace};
use super::{Config, ConfigError, Fleet, Position, Refusal, StoreError, services_config};
use harness_drive::threads;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use thiserror::Error;
use totem_core::services::{Malformed, Restored};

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
    #[error("{}: it has a state already. Move the directory away, and restore again", .0.display())]
    NotEmpty(PathBuf),
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A file or directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Fleet {
    /// Writes a consistent snapshot of all maps, queues, timers and states to a file, and returns its position.
    ///
    /// It includes every change committed before the call. The fleet keeps running. The file is not encrypted.
    ///
    /// An existing file is replaced. Use a new path for each call: two that overlap, such as a cancelled one and its
    /// retry, can destroy the file.
    ///
    /// # Errors
    /// No majority is reachable, or the file cannot be written.
    pub async fn backup(&self, file: impl AsRef<Path>) -> Result<Position, BackupError> {
        self.current().await?;
        let backup = self.look(|services| services.backup()).await.ok_or(Refusal::Withdrawn)?;
        let mut backup = backup.ok_or(Refusal::TimedOut)?;
        let (at, path) = (backup.position(), file.as_ref().to_owned());
        let write = move || {
            replace(&path, |file| {
                let mut file = io::BufWriter::new(file);
                backup.try_for_each(|bytes| file.write_all(&bytes)).and_then(|()| file.flush())
            })
        };
        threads::blocking("fleet-backup", write).await.map_err(StoreError::at(file.as_ref()))??;
        Ok(at)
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
        config.check()?;
        let (config, path) = (config.clone(), file.as_ref().to_owned());
        threads::blocking("fleet-restore", move || restore(&config, path))
            .await
            .map_err(StoreError::at(file.as_ref()))?
    }
}

fn restore(config: &Config, path: PathBuf) -> Result<Position, BackupError> {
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
