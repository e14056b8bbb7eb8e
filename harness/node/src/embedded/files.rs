//! The values of a node in a directory.

use bytes::Bytes;
use harness_file::{Replacement, sync_parent};
use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

const EXTENSION: &str = "value";

/// Durable storage for an [`EmbeddedNode`](super::EmbeddedNode) on Unix: a directory with a file for each key. Its
/// calls block, and its errors name their file.
#[derive(Debug)]
pub struct FileStorage {
    directory: PathBuf,
    _lock: File,
}

impl FileStorage {
    /// Opens a directory, which is made if it is missing, and locks it until the storage is dropped.
    ///
    /// # Errors
    /// [`ErrorKind::ResourceBusy`] if another node uses it, or an error of the system.
    pub fn open(directory: impl AsRef<Path>) -> io::Result<FileStorage> {
        let open = |directory: &Path| {
            let directory = std::path::absolute(directory)?;
            let missing = Vec::from_iter(directory.ancestors().take_while(|path| !path.exists()));
            fs::create_dir_all(&directory)?;
            missing.into_iter().try_for_each(sync_parent)?;
            let lock = File::create(directory.join("lock"))?;
            match lock.try_lock() {
                Ok(()) => Ok(FileStorage { directory, _lock: lock }),
                Err(TryLockError::WouldBlock) => Err(io::Error::new(ErrorKind::ResourceBusy, "another node uses it")),
                Err(TryLockError::Error(error)) => Err(error),
            }
        };
        open(directory.as_ref()).map_err(at(directory.as_ref()))
    }

    /// All keys and values, for [`EmbeddedNode::new`](super::EmbeddedNode::new).
    ///
    /// # Errors
    /// A file cannot be read. Do not start the node with less.
    pub fn load(&self) -> io::Result<BTreeMap<String, Bytes>> {
        let mut values = BTreeMap::new();
        for entry in fs::read_dir(&self.directory).map_err(at(&self.directory))? {
            let path = entry.map_err(at(&self.directory))?.path();
            if let Some(key) = path.file_stem().filter(|_| path.extension().is_some_and(|it| it == EXTENSION)) {
                values.insert(key.to_string_lossy().into_owned(), fs::read(&path).map_err(at(&path))?.into());
            }
        }
        Ok(values)
    }

    /// Replaces the value of a key atomically, and returns when it is durable.
    ///
    /// # Errors
    /// The key is not a word of lowercase letters, or a write has failed. It then has its old value or the new one.
    pub fn store(&self, key: &str, value: impl AsRef<[u8]>) -> io::Result<()> {
        if key.is_empty() || !key.bytes().all(|byte| byte.is_ascii_lowercase()) {
            return Err(io::Error::new(ErrorKind::InvalidInput, format!("{key:?} is not a key of a node")));
        }
        let path = self.directory.join(key).with_extension(EXTENSION);
        let write = || {
            // The configuration can hold passwords.
            let new = Replacement::staged(&path, 0o600)?;
            new.file().write_all(value.as_ref())?;
            new.commit().map(drop)
        };
        write().map_err(at(&path))
    }
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_owner_of_a_directory_finds_the_last_whole_values() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("shop/n1");
        let first = FileStorage::open(&directory).unwrap();
        for (key, value) in [("ring", "1"), ("cib", "2"), ("ring", "3")] {
            first.store(key, value).unwrap();
        }
        fs::write(harness_file::staged_path(&directory.join("cib.value")), "interrupted").unwrap();
        assert_eq!(first.store("../ring", "4").unwrap_err().kind(), ErrorKind::InvalidInput);
        assert_eq!(FileStorage::open(&directory).unwrap_err().kind(), ErrorKind::ResourceBusy);
        drop(first);
        let values = FileStorage::open(&directory).unwrap().load().unwrap();
        assert_eq!(values, [("cib".into(), "2".into()), ("ring".into(), "3".into())].into());
    }
}
