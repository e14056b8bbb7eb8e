//! Modes, owners and identities of files on Unix.

use std::fs::{File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::Path;

use rustix::fs::{CWD, RenameFlags, renameat_with};

pub(super) fn mode(file: &Metadata) -> u32 {
    file.mode() & 0o7777
}

pub(super) fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    file.set_permissions(Permissions::from_mode(mode))
}

pub(super) fn copy_owner(new: &File, old: &Metadata) -> io::Result<()> {
    let made = new.metadata()?;
    if (made.uid(), made.gid()) == (old.uid(), old.gid()) {
        return Ok(());
    }
    fchown(new, Some(old.uid()), Some(old.gid()))
}

/// Whether two files of one directory are known to be the same.
pub(super) fn is_same_file(a: &Metadata, b: &Metadata) -> bool {
    a.ino() == b.ino()
}

/// Swaps two names atomically; `false` if that fails.
pub(super) fn exchange(a: &Path, b: &Path) -> bool {
    renameat_with(CWD, a, CWD, b, RenameFlags::EXCHANGE).is_ok()
}

pub(super) fn too_many_links() -> io::Error {
    rustix::io::Errno::LOOP.into()
}

/// Reserves space on the disk. If the file system cannot do that, writing shows whether there is enough.
#[cfg(target_os = "linux")]
pub(super) fn reserve(file: &File, length: u64) -> io::Result<()> {
    if length == 0 {
        return Ok(());
    }
    match rustix::fs::fallocate(file, rustix::fs::FallocateFlags::KEEP_SIZE, 0, length) {
        Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => Ok(()),
        // Gives back the part that was reserved.
        Err(error) => file.set_len(file.metadata()?.len()).and(Err(error.into())),
        Ok(()) => Ok(()),
    }
}

/// Only writing shows whether there is enough space.
#[cfg(not(target_os = "linux"))]
pub(super) fn reserve(_: &File, _: u64) -> io::Result<()> {
    Ok(())
}
