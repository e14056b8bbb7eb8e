//! Removal of a cluster with Pacemaker's tools, on a machine with the package `metronome-in-place`.
//!
//! pcs, crmsh and administrators delete the files in `/var/lib/pacemaker/cib`, and know nothing of the state directory.
//! The next node notices that, and starts as on a new machine.

use super::node::Problem;
use super::nowayout;
use crate::setup::files::dated;
use harness_drive::node::Disk;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

/// Without the package, Pacemaker's directory may vanish with Pacemaker while the cluster goes on.
pub(super) fn is_installed() -> bool {
    fs::read_link("/usr/sbin/pacemakerd").is_ok_and(|target| target.ends_with("metronome"))
}

/// Whether `state` is of a cluster that was removed from this machine. `folder` is the one for `cib.xml`.
pub(crate) fn is_removed(state: &Path, folder: &Path) -> bool {
    is_installed() && Disk::is_mirror_removed(state, folder)
}

/// Returns the state directory to start with: `disk`, or an empty one if its cluster was removed.
pub(super) fn follow_removal(
    mut disk: Disk,
    state: &Path,
    folder: &Path,
    warn: impl FnOnce(&str),
) -> Result<Disk, Problem> {
    if is_removed(state, folder) {
        let removed = format!("the configuration in {} was deleted", folder.display());
        let aside = put_aside(state).map_err(|error| {
            format!("{removed}, but {} cannot be renamed: {error}. Move its files away yourself", state.display())
        })?;
        warn(&format!("{removed}, so this node starts without one. Its former state is in {}", aside.display()));
        disk = Disk::open(state)?;
    }
    if is_installed() {
        disk.require_mirror();
    }
    Ok(disk)
}

/// Replaces a locked state directory with an empty one, and returns its new name.
fn put_aside(state: &Path) -> io::Result<PathBuf> {
    let state = fs::canonicalize(state)?;
    let aside = dated(&state, &jiff::ZonedDateTime::now());
    fs::rename(&state, &aside)?;
    DirBuilder::new().recursive(true).mode(0o750).create(&state)?;
    // A process that still feeds the watchdog has to stay reachable.
    if nowayout::place(&aside).exists() {
        fs::rename(nowayout::place(&aside), nowayout::place(&state))?;
    }
    state.parent().map_or(Ok(()), |parent| File::open(parent)?.sync_all())?;
    Ok(aside)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_and_the_socket_of_a_feeder_stay_in_place() {
        let root = tempfile::tempdir().unwrap();
        let (real, link) = (root.path().join("real"), root.path().join("link"));
        fs::create_dir_all(nowayout::place(&real)).unwrap();
        fs::write(real.join("cib.xml"), "old").unwrap();
        std::os::unix::fs::symlink(&real, &link).unwrap();
        let aside = put_aside(&link).unwrap();
        assert_eq!(fs::read_to_string(aside.join("cib.xml")).unwrap(), "old");
        assert!(link.is_symlink() && nowayout::place(&link).is_dir() && !link.join("cib.xml").exists());
    }
}
