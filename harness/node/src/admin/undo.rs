//! The undo record of a change. It is on disk, as JSON, from before the first file is replaced until the change is
//! committed or rolled back.

use super::{Content, File, Storage};
use serde::{Deserialize, Serialize};
use std::io;
use std::path::{Path, PathBuf};

/// A file that a change replaces.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Replacement {
    path: PathBuf,
    pub(super) old: File,
    pub(super) new: File,
}

impl Replacement {
    pub(super) fn new(storage: &dyn Storage, path: &Path, new: Content) -> io::Result<Replacement> {
        let old = storage.read(path)?;
        Ok(Replacement { path: storage.canonicalize(path)?, new: old.with(new), old })
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct UndoRecord {
    pub(super) conf: Replacement,
    pub(super) key: Option<Replacement>,
}

impl UndoRecord {
    fn files(&self) -> impl Iterator<Item = &Replacement> {
        self.key.iter().chain([&self.conf])
    }

    pub(super) fn apply(&self, storage: &mut dyn Storage) -> io::Result<()> {
        // The record comes first: after a crash, a new file without it would count as committed.
        storage.write_undo_record(&self.conf.old.with(serde_json::to_vec(self)?.into()))?;
        self.files().try_for_each(|file| storage.write(&file.path, &file.new))
    }

    /// Restores the old files that `select` chooses by what is on disk now. Returns their paths.
    pub(super) fn restore(
        &self,
        storage: &mut dyn Storage,
        select: fn(&Replacement, Option<&File>) -> bool,
    ) -> io::Result<Vec<PathBuf>> {
        let mut restored = Vec::new();
        for file in self.files() {
            if select(file, storage.read(&file.path).ok().as_ref()) {
                storage.write(&file.path, &file.old)?;
                restored.push(file.path.clone());
            }
        }
        // This only saves the administrator's work, so a full disk must not fail the rollback.
        let _ = self.save_copy(storage, "failed", &self.conf.new);
        Ok(restored)
    }

    /// Writes `file` next to `corosync.conf`, unless the change leaves that as it is.
    pub(super) fn save_copy(&self, storage: &mut dyn Storage, extension: &str, file: &File) -> io::Result<()> {
        let path = storage.conf_path().with_added_extension(extension);
        if self.conf.old == self.conf.new { Ok(()) } else { storage.write(&path, file) }
    }
}

/// Rolls back the change whose undo `record` a starting node has found, and returns the restored files. Files that
/// were edited since the change stay. Call this before the configuration is read.
///
/// # Errors
/// The record is damaged, or a file cannot be written.
pub fn recover(storage: &mut dyn Storage, record: &[u8]) -> io::Result<Vec<PathBuf>> {
    let record: UndoRecord =
        serde_json::from_slice(record).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    let restored = record.restore(storage, |file, on_disk| {
        file.old != file.new && on_disk.is_some_and(|on_disk| on_disk.content == file.new.content)
    })?;
    // The record goes last, so that a crash during the recovery repeats it.
    storage.remove_undo_record().map(|()| restored)
}
