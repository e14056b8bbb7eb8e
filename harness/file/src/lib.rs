//! Replaces files atomically and durably.
//!
//! The new content goes to a temporary file in the same directory, which is synced and then renamed. The name always
//! leads to all of the old content or all of the new. A symbolic link under that name is replaced, not followed.
//!
//! ```
//! use std::io::Write;
//!
//! let directory = tempfile::tempdir()?;
//! let new = harness_file::Replacement::new(&directory.path().join("key"), 0o600)?;
//! new.file().write_all(b"secret")?;
//! new.commit()?;
//! # Ok::<(), std::io::Error>(())
//! ```

#[cfg(feature = "faults")]
pub mod faults;
mod temporary;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use tempfile::{NamedTempFile, TempPath};

/// The next content of a file. Dropping it deletes the temporary file, and leaves the old content.
#[derive(Debug)]
pub struct Replacement {
    new: NamedTempFile,
    path: PathBuf,
}

impl Replacement {
    /// Begins to replace `path`. Any number of writers may do so at once, and the last to finish wins. On Unix, the
    /// file gets `mode` less the umask, and temporary files that killed writers left in the directory are deleted.
    ///
    /// # Errors
    /// The temporary file cannot be created.
    pub fn new(path: &Path, mode: u32) -> io::Result<Self> {
        Ok(Self { new: temporary::unique(directory_of(path), mode)?, path: path.to_owned() })
    }

    /// Like [`new`](Self::new), for the only writer of a private directory, who can find the temporary file at
    /// [`staged_path`] after a crash. One that exists is overwritten.
    ///
    /// # Errors
    /// The temporary file cannot be created.
    pub fn staged(path: &Path, mode: u32) -> io::Result<Self> {
        #[cfg(feature = "faults")]
        faults::before(faults::Call::Create)?;
        let name = staged_path(path);
        let file = temporary::options(mode).create(true).truncate(true).open(&name)?;
        Ok(Self { new: NamedTempFile::from_parts(file, TempPath::try_from_path(name)?), path: path.to_owned() })
    }

    /// The temporary file, for writing its content and setting its owner and permissions.
    pub fn file(&self) -> &File {
        self.new.as_file()
    }

    /// Replaces the file durably, and returns it still open.
    ///
    /// # Errors
    /// An I/O operation failed. The file has the old or the new content.
    pub fn commit(self) -> io::Result<File> {
        // Sync before the rename, or a power loss could leave the name pointing to incomplete data.
        sync(self.file())?;
        let path = self.path.clone();
        let file = self.rename()?;
        sync_parent(&path).map(|()| file)
    }

    /// Replaces the file without any sync, which is enough unless the machine fails.
    ///
    /// # Errors
    /// The rename failed. The file has the old content.
    pub fn rename(mut self) -> io::Result<File> {
        rename(self.new.path(), &self.path)?;
        self.keep_on_drop();
        // If this fails, closing the file does the same.
        let _ = self.file().unlock();
        Ok(self.new.into_file())
    }

    /// Leaves the temporary file in place after an error, because recovery needs it.
    pub fn keep_on_drop(&mut self) {
        self.new.disable_cleanup(true);
    }

    /// The temporary file and its path, for a caller that renames or deletes it.
    pub fn into_parts(mut self) -> (File, PathBuf) {
        self.keep_on_drop();
        let (file, name) = self.new.into_parts();
        (file, name.to_path_buf())
    }
}

/// The temporary name that [`Replacement::staged`] uses: `path` with `.new` appended.
pub fn staged_path(path: &Path) -> PathBuf {
    path.with_added_extension("new")
}

/// The directory that contains `path`, which may be a bare file name.
pub fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Renames a file, without a sync.
///
/// # Errors
/// As [`fs::rename`].
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    #[cfg(feature = "faults")]
    faults::before(faults::Call::Rename)?;
    fs::rename(from, to)
}

/// Makes the content and the metadata of a file durable.
///
/// # Errors
/// As [`File::sync_all`].
pub fn sync(file: &File) -> io::Result<()> {
    #[cfg(feature = "faults")]
    faults::before(faults::Call::Sync(file))?;
    file.sync_all()
}

/// Makes the content of a file durable.
///
/// # Errors
/// As [`File::sync_data`].
pub fn sync_data(file: &File) -> io::Result<()> {
    #[cfg(feature = "faults")]
    faults::before(faults::Call::Sync(file))?;
    file.sync_data()
}

/// Makes a directory entry durable, which syncing its file does not (fsync(2)).
///
/// # Errors
/// The directory cannot be opened or synced.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    sync(&File::open(directory_of(path))?)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;
    use std::io::Write;

    fn begin(path: &Path, text: &str) -> Replacement {
        let new = Replacement::new(path, 0o600).unwrap();
        new.file().write_all(text.as_bytes()).unwrap();
        new
    }

    #[test]
    fn writers_overlap_and_only_the_files_of_dead_ones_are_deleted() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        fs::write(staged_path(&path), "a user's").unwrap();
        let (_, abandoned) = begin(&path, "killed").into_parts();
        assert!(abandoned.exists());
        let [first, second, failed] = ["the first", "second", "failed"].map(|text| begin(&path, text));
        for (new, text) in [(second, "second"), (first, "the first")] {
            new.commit().unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
        drop(failed);
        assert!(fs::read_dir(&directory).unwrap().count() == 2 && staged_path(&path).exists());
    }

    #[test]
    fn concurrent_writers_all_succeed() {
        let directory = tempfile::tempdir().unwrap();
        let write = || (0..500).for_each(|_| drop(begin(&directory.path().join("file"), "text").rename().unwrap()));
        std::thread::scope(|scope| (0..4).for_each(|_| drop(scope.spawn(write))));
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 1);
    }
}
