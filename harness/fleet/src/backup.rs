//! Backups of a running fleet, and new fleets that begin with one.

use super::roster::Roster;
use super::store::{Store, replace};
use super::{Config, ConfigError, Fleet, Position, Refusal, StoreError, services_config};
use harness_drive::threads;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use thiserror::Error;
use totem_core::services::{Malformed, Restored};

/// Why there is no backup, or nothing was restored.
#[derive(Error)]
#[non_exhaustive]
pub enum BackupError {
    /// This member cannot make sure that its copy is current.
    #[error("no backup was made: {0}")]
    Refused(#[from] Refusal),
    /// The file is not exactly what [`Fleet::backup`] has written.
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
    /// A backup overwrites nothing.
    #[error("{}: it has a state already. Move the directory away, and restore again", .0.display())]
    NotEmpty(PathBuf),
    /// The fleet cannot be as it was described.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A file or directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Fleet {
    /// Writes all maps, queues, timers and states to a file, as they are at one position, which is returned. It has
    /// every change that was done before the call, and the fleet goes on meanwhile. The file is not encrypted.
    ///
    /// An existing file is replaced whole or not at all, also if this future is cancelled.
    ///
    /// # Errors
    /// More than half of the members cannot be reached, or the file cannot be written.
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

    /// Verifies a [backup](Fleet::backup), and makes it the state in the empty state directory of `config`. Do so at
    /// one member or more, give the others empty directories, and [join](Fleet::join) with all of them.
    ///
    /// They are a new fleet, whose members may have other names and addresses. Nobody holds a lock in it, and its
    /// tokens are higher than earlier ones if the calendars are right. Make sure first that the old fleet is off.
    ///
    /// # Errors
    /// The backup is damaged, or the directory has a state or cannot be written.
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
    let restored = Restored::new(&backup.into(), &services_config(config), |key| !Roster::knows(key));
    let restored = restored.map_err(|error| BackupError::Invalid { path, error })?;
    let (mut store, found) = Store::open(directory, &config.cluster)?;
    if !found.state.is_empty() {
        return Err(BackupError::NotEmpty(directory.clone()));
    }
    store.write_ring(found.ring.max(restored.position.ring))?;
    store.write_state(&[(totem_core::services::Write::Replace(restored.state), restored.commit)])?;
    Ok(restored.position)
}
