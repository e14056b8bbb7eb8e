//! The functions of `unix.rs` for Windows. There are no modes: a file gets the access rights of its directory, also a
//! private one.

use std::fs::{File, Metadata};
use std::io;
use std::path::Path;

pub(super) fn mode(_: &Metadata) -> u32 {
    0o666
}

pub(super) fn set_mode(_: &File, _: u32) -> io::Result<()> {
    Ok(())
}

pub(super) fn copy_owner(_: &File, _: &Metadata) -> io::Result<()> {
    Ok(())
}

/// The standard library cannot tell, so a file that was replaced stays replaced.
pub(super) fn is_same_file(_: &Metadata, _: &Metadata) -> bool {
    false
}

pub(super) fn exchange(_: &Path, _: &Path) -> bool {
    false
}

pub(super) fn too_many_links() -> io::Error {
    io::Error::other("too many levels of symbolic links")
}

pub(super) fn reserve(_: &File, _: u64) -> io::Result<()> {
    Ok(())
}
