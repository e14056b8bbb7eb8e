//! The [`Storage`] of a real node. Its undo record is `corosync.conf.rollback`.

use super::files::{self, for_owner, permissions, read_file};
use crate::os::files::with_path;
use harness_node::admin::{self, Permissions, Storage};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

#[derive(Clone)]
pub(super) struct FileStorage {
    conf: PathBuf,
    record: PathBuf,
}

impl FileStorage {
    pub(super) fn new(conf: &Path) -> FileStorage {
        let conf = std::path::absolute(conf).unwrap_or_else(|_| conf.to_owned());
        FileStorage { record: conf.with_added_extension("rollback"), conf }
    }

    fn read_undo_record(&self) -> io::Result<String> {
        let file = fs::File::open(&self.record)?;
        // The record names paths and contents that this process will write.
        if file.metadata()?.uid() != nix::unistd::geteuid().as_raw() {
            return Err(io::Error::other("it belongs to another user"));
        }
        io::read_to_string(file)
    }
}

impl Storage for FileStorage {
    fn conf_path(&self) -> &Path {
        &self.conf
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        path.canonicalize()
    }

    fn read(&self, path: &Path) -> io::Result<admin::File> {
        read_file(path)
    }

    fn is_private(&self, file: &admin::File) -> bool {
        files::is_private_file(file)
    }

    fn write(&mut self, path: &Path, file: &admin::File) -> io::Result<()> {
        files::write(path, &file.content.bytes, permissions(file)?)
    }

    fn install(&mut self, path: &Path, file: &admin::File) -> io::Result<Option<String>> {
        files::install(path, file)
    }

    fn write_undo_record(&mut self, record: &admin::File) -> io::Result<()> {
        let user = nix::unistd::geteuid().to_string();
        files::write(&self.record, &record.content.bytes, &Permissions { user, ..for_owner(permissions(record)?) })
    }

    fn remove_undo_record(&mut self) -> io::Result<()> {
        if !self.record.try_exists().map_err(|error| with_path(&self.record, &error))? {
            return Ok(());
        }
        let removed = fs::remove_file(&self.record).and_then(|()| harness_file::sync_parent(&self.record));
        removed.map_err(|error| with_path(&self.record, &error))
    }
}

/// Rolls back an interrupted push of `corosync.conf` or the key, before a node starts.
pub struct Rollback(FileStorage);

impl Rollback {
    /// The rollback of the `corosync.conf` at this path.
    pub fn of(conf: &Path) -> Rollback {
        Rollback(FileStorage::new(conf))
    }

    /// Whether a change was neither committed nor rolled back.
    pub fn is_pending(&self) -> bool {
        self.0.record.try_exists().unwrap_or(true)
    }

    /// Runs [`admin::recover`], and returns the restored files.
    ///
    /// # Errors
    /// The record cannot be read or is another user's, or a file cannot be written.
    pub fn recover(&self) -> io::Result<Vec<PathBuf>> {
        let record = self.0.read_undo_record().map_err(|error| with_path(&self.0.record, &error))?;
        admin::recover(&mut self.0.clone(), record.as_bytes()).map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => with_path(&self.0.record, &error),
            _ => error,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_restart_rolls_back_an_uncommitted_change_but_no_later_edit() {
        for (at_start, expected) in [("new", "old"), ("old", "old"), ("edited", "edited")] {
            let folder = tempfile::tempdir().unwrap();
            let [conf, key] = ["corosync.conf", "authkey"].map(|name| folder.path().join(name));
            let write = |path: &Path, text| fs::write(path, text).and_then(|()| read_file(path)).unwrap();
            let replace = |path: &Path| json!({"path": path, "old": write(path, "old"), "new": write(path, "new")});
            let record = json!({"conf": replace(&conf), "key": replace(&key)}).to_string().into_bytes();
            let mut storage = FileStorage::new(&conf);
            storage.write_undo_record(&storage.read(&conf).unwrap().with(record.into())).unwrap();
            write(&conf, at_start);

            let rollback = Rollback::of(&conf);
            assert_eq!(fs::metadata(&storage.record).unwrap().mode() & 0o077, 0);
            rollback.recover().unwrap();
            let found =
                [&conf, &key, &conf.with_added_extension("failed")].map(|path| fs::read_to_string(path).unwrap());
            assert_eq!(found, [expected, "old", "new"]);
            assert!(!rollback.is_pending());
        }
    }
}
