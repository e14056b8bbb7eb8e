//! The free space of a state directory, and the files that give way when it runs out.

use super::{PREVIOUS, RESERVE, STATE};
use std::fs::{self, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The size of the reserve, but at most a sixteenth of the volume.
const RESERVE_BYTES: u64 = 1 << 20;
/// For the small files, and for rounding up to whole blocks.
const SLACK: u64 = 16 << 10;

/// Everything here is best effort: a write that lacks space reports its own error.
pub(super) struct Volume {
    directory: PathBuf,
}

impl Volume {
    pub(super) fn of(directory: &Path) -> Self {
        Self { directory: directory.to_owned() }
    }

    /// The bytes that deleting a file would free.
    fn size(&self, name: &str) -> u64 {
        let file = self.directory.join(name).metadata().ok();
        file.filter(|file| name == STATE || file.nlink() == 1).map_or(0, |file| file.len())
    }

    /// The free and the total bytes; `None` if the file system does not tell.
    fn space(&self) -> Option<(u64, u64)> {
        let volume = rustix::fs::statvfs(&self.directory).ok().filter(|volume| volume.f_blocks > 0)?;
        Some((volume.f_bavail.saturating_mul(volume.f_frsize), volume.f_blocks.saturating_mul(volume.f_frsize)))
    }

    /// The bytes that state files may take.
    pub(super) fn capacity(&self) -> Option<u64> {
        let usable = self.space()?.0.saturating_add(self.size(RESERVE) + self.size(PREVIOUS));
        Some(usable.saturating_sub(SLACK).saturating_add(self.size(STATE)))
    }

    /// Frees space for a write. The reserve gives only what is needed, since another program may take the rest.
    pub(super) fn make_space(&self, bytes: usize) {
        let missing = || self.space().map_or(0, |(free, _)| (bytes as u64 + SLACK).saturating_sub(free));
        let lacking = missing();
        if lacking == 0 || lacking > self.size(PREVIOUS) + self.size(RESERVE) + SLACK {
            return;
        }
        let _ = fs::remove_file(self.directory.join(PREVIOUS));
        let len = self.size(RESERVE).saturating_sub(missing());
        let reserve = OpenOptions::new().write(true).open(self.directory.join(RESERVE));
        // A journaling file system reuses blocks only once their release is durable.
        let _ = reserve.and_then(|file| file.set_len(len).and_then(|()| file.sync_all()));
    }

    /// Grows the reserve, as far as there is space.
    pub(super) fn fill_reserve(&self) {
        let Some((free, total)) = self.space() else { return };
        let missing = RESERVE_BYTES.min(total / 16).saturating_sub(self.size(RESERVE));
        let mut zeros = io::repeat(0).take(missing.min(free.saturating_sub(SLACK)));
        if zeros.limit() > 0 {
            let reserve = OpenOptions::new().append(true).create(true).mode(0o600).open(self.directory.join(RESERVE));
            let _ = reserve.and_then(|mut file| io::copy(&mut zeros, &mut file));
        }
    }

    /// Deletes the previous state if it is larger than a file with this snapshot gets.
    pub(super) fn limit_previous(&self, snapshot: usize) {
        if self.size(PREVIOUS) > 2 * snapshot as u64 + (4 << 20) {
            let _ = fs::remove_file(self.directory.join(PREVIOUS));
        }
    }
}
