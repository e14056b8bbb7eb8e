//! Temporary files with unique names. On Unix the writer locks its file, so one without a lock is abandoned.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::Path;
use tempfile::NamedTempFile;

const PREFIX: &str = ".metronome-";
const SUFFIX: &str = ".new";

#[cfg_attr(not(unix), expect(unused_variables, reason = "only Unix has modes"))]
pub(super) fn options(mode: u32) -> OpenOptions {
    let mut options = OpenOptions::new();
    options.write(true);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, mode);
    options
}

pub(super) fn unique(directory: &Path, mode: u32) -> io::Result<NamedTempFile> {
    #[cfg(unix)]
    remove_abandoned(directory);
    tempfile::Builder::new().prefix(PREFIX).suffix(SUFFIX).make_in(directory, |path| {
        let file = options(mode).read(true).create_new(true).open(path)?;
        // After this error, the builder tries another name.
        if cfg!(unix) && !claim(&file, path) { Err(io::ErrorKind::AlreadyExists.into()) } else { Ok(file) }
    })
}

/// Locks a new file; `false` if another writer has already taken it for abandoned. A file system without locks is no
/// error, since nothing is taken for abandoned there.
fn claim(file: &File, path: &Path) -> bool {
    !matches!(file.try_lock(), Err(std::fs::TryLockError::WouldBlock)) && path.exists()
}

/// Best effort: the files may belong to other users.
#[cfg(unix)]
fn remove_abandoned(directory: &Path) {
    use rustix::fs::{Mode, OFlags, open};
    // Another user may have put a link or a FIFO under such a name.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    for entry in directory.read_dir().into_iter().flatten().map_while(Result::ok) {
        if entry.file_name().to_str().is_some_and(|name| name.starts_with(PREFIX) && name.ends_with(SUFFIX))
            && let Ok(file) = open(entry.path(), flags, Mode::empty()).map(File::from)
            && file.try_lock_shared().is_ok()
        {
            let _ = std::fs::remove_file(entry.path());
        }
    }
}
