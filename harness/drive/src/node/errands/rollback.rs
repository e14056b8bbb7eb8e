//! The undo record of a change of `corosync.conf` or the key. It is on disk, as JSON, from before the first file is
//! replaced until the change is confirmed or taken back. A node that finds it at its start takes the change back.

use super::files::{beside, named};
use crate::control::errand::{Content, File};
use serde::{Deserialize, Serialize};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// A file that a change replaces.
#[derive(Serialize, Deserialize)]
pub(super) struct Swap {
    pub(super) path: PathBuf,
    /// With the content that is in use.
    pub(super) old: File,
    pub(super) new: File,
}

impl Swap {
    pub(super) fn of(path: &Path, new: Content) -> io::Result<Swap> {
        let old = File::read(path)?;
        Ok(Swap { path: path.canonicalize()?, new: old.with(new), old })
    }

    fn is_written(&self) -> bool {
        self.old != self.new && fs::read(&self.path).is_ok_and(|content| content == self.new.content.0)
    }
}

/// The files of a change.
#[derive(Serialize, Deserialize)]
pub(super) struct Swaps {
    pub(super) conf: Swap,
    pub(super) key: Option<Swap>,
}

impl Swaps {
    fn all(&self) -> impl Iterator<Item = &Swap> {
        self.key.iter().chain([&self.conf])
    }
}

/// The undo record that belongs to a `corosync.conf`.
#[doc(hidden)]
pub struct Rollback {
    conf: PathBuf,
    record: PathBuf,
}

impl Rollback {
    /// That of the `corosync.conf` at this path.
    pub fn of(conf: &Path) -> Rollback {
        let conf = std::path::absolute(conf).unwrap_or_else(|_| conf.to_owned());
        Rollback { record: beside(&conf, ".rollback"), conf }
    }

    /// Whether a change was neither confirmed nor taken back.
    pub fn is_pending(&self) -> bool {
        self.record.exists()
    }

    /// Takes back the change of a node that has ended. Files that were edited since then stay. Returns the others.
    ///
    /// # Errors
    /// The record cannot be read or is another user's, or a file cannot be written.
    pub fn recover(&self) -> io::Result<Vec<PathBuf>> {
        let swaps = self.read().map_err(|error| named(&self.record, &error))?;
        let restored = self.restore(&swaps, Swap::is_written)?;
        self.discard().map(|()| restored)
    }

    fn read(&self) -> io::Result<Swaps> {
        let file = fs::File::open(&self.record)?;
        if file.metadata()?.uid() != nix::unistd::geteuid().as_raw() {
            return Err(io::Error::other("it belongs to another user"));
        }
        Ok(serde_json::from_reader(io::BufReader::new(file))?)
    }

    /// Writes the record, which may hold keys, and then the new files.
    pub(super) fn begin(&self, swaps: &Swaps) -> io::Result<()> {
        let record = swaps.conf.old.with(Content(serde_json::to_vec(swaps)?)).for_owner();
        File { user: nix::unistd::geteuid().to_string(), ..record }.write(&self.record)?;
        swaps.all().try_for_each(|swap| swap.new.write(&swap.path))
    }

    /// Puts back the old files that are `wanted`, and returns their paths.
    pub(super) fn restore(&self, swaps: &Swaps, wanted: fn(&Swap) -> bool) -> io::Result<Vec<PathBuf>> {
        let restore = |swap: &Swap| swap.old.write(&swap.path).map(|()| swap.path.clone());
        let restored = swaps.all().filter(|swap| wanted(swap)).map(restore).collect::<io::Result<_>>()?;
        if swaps.conf.old != swaps.conf.new {
            // The administrator's work is kept, if there is room.
            let _ = swaps.conf.new.write(&beside(&self.conf, ".failed"));
        }
        Ok(restored)
    }

    /// Removes the record durably.
    pub(super) fn discard(&self) -> io::Result<()> {
        let Some(folder) = self.record.parent().filter(|_| self.is_pending()) else { return Ok(()) };
        let removed = fs::remove_file(&self.record).and_then(|()| fs::File::open(folder)?.sync_all());
        removed.map_err(|error| named(&self.record, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_takes_back_an_unconfirmed_change_but_no_later_edit() {
        for (at_start, expected) in [("new", "old"), ("old", "old"), ("edited", "edited")] {
            let folder = tempfile::tempdir().unwrap();
            let [conf, key] = ["corosync.conf", "authkey"].map(|name| folder.path().join(name));
            let swap = |path| fs::write(path, "old").and_then(|()| Swap::of(path, Content(b"new".to_vec()))).unwrap();
            Rollback::of(&conf).begin(&Swaps { conf: swap(&conf), key: Some(swap(&key)) }).unwrap();
            fs::write(&conf, at_start).unwrap();

            let rollback = Rollback::of(&conf);
            assert_eq!(fs::metadata(&rollback.record).unwrap().mode() & 0o077, 0);
            rollback.recover().unwrap();
            let found = [&conf, &key, &beside(&conf, ".failed")].map(|path| fs::read_to_string(path).unwrap());
            assert_eq!(found, [expected, "old", "new"]);
            assert!(!rollback.is_pending());
        }
    }
}
