//! A file by which the units of `metronome-in-place` start and stop a node in two steps, like Corosync and Pacemaker.
//!
//! While it exists, a node that starts runs only its ring, and one that shuts down stays in the ring.
//!
//! | | Creates it | Removes it |
//! | --- | --- | --- |
//! | start | `metronome.service` | `pacemaker.service` |
//! | stop | `pacemaker.service`, which ends when the node has written to it | `corosync.service` |

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

const PATH: &str = "/run/metronome.ring-only";

/// Whether the file exists.
pub fn is_requested() -> bool {
    Path::new(PATH).exists()
}

/// Creates it.
///
/// # Errors
/// It cannot be written.
pub fn request() -> io::Result<()> {
    File::create(PATH).map(drop)
}

/// Removes it, if it exists.
pub fn end() {
    let _ = fs::remove_file(PATH);
}

/// The node has stopped its resources. An error says that nobody will learn it.
pub(crate) fn report_drained() -> io::Result<()> {
    File::options().write(true).open(PATH)?.write_all(b"drained\n")
}

/// Whether the node has stopped its resources, and waits for the removal of the file.
pub fn is_drained() -> bool {
    fs::metadata(PATH).is_ok_and(|file| file.len() > 0)
}
