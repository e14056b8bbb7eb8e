//! The scheduler's inputs on disk, as Pacemaker's DC keeps them [HC-1.1]: files such as `pe-input-12.bz2`,
//! and `pe-input.last` with the next number.
//!
//! Services matter more than their history: if the disk is too slow for an input, it is left out, and the log says so.

use super::disk::{describe, is_disk_failure};
use crate::priority;
use crate::threads;
use bzip2::Compression;
use bzip2::write::BzEncoder;
use harness_file::{Replacement, directory_of};
use harness_node::{SavedInput, Series};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::mpsc;

/// The most inputs that wait for the disk.
const QUEUE_CAPACITY: usize = 16;

/// The directory, and a thread that writes to it.
pub struct Inputs {
    directory: PathBuf,
    next: Vec<(Series, u32)>,
    waiting: mpsc::SyncSender<SavedInput>,
}

impl Inputs {
    /// Opens the directory, and makes it if need be. On a disk that is full or fails, it is made later.
    ///
    /// # Errors
    /// The directory cannot be made for another reason, or the thread cannot be made.
    pub fn open(directory: &Path) -> io::Result<Inputs> {
        fs::create_dir_all(directory).or_else(|error| if is_disk_failure(&error) { Ok(()) } else { Err(error) })?;
        let next = Series::ALL.into_iter().map(|series| (series, next_number(directory, series))).collect();
        let (waiting, inputs) = mpsc::sync_channel::<SavedInput>(QUEUE_CAPACITY);
        let place = directory.to_owned();
        let write = move || {
            priority::low();
            let mut failing = false;
            for input in inputs {
                let saved = save(&place, &input);
                if let Err(error) = &saved
                    && !failing
                {
                    // Only the node's loop can write to its log, and it does not wait for this thread.
                    eprintln!("node: scheduler inputs are not saved: {}", describe(&place, error));
                }
                failing = saved.is_err();
            }
        };
        threads::spawn("inputs", write)?;
        Ok(Inputs { directory: directory.to_owned(), next, waiting })
    }

    /// The next number of each series.
    pub(super) fn next(&self) -> Vec<(Series, u32)> {
        self.next.clone()
    }

    /// The directory, to be put before the names of its files.
    pub(super) fn prefix(&self) -> String {
        format!("{}/", self.directory.display())
    }

    /// Tells the thread to write an input. Returns false if too many wait already.
    pub(super) fn save(&self, input: SavedInput) -> bool {
        self.waiting.try_send(input).is_ok()
    }
}

fn counter(directory: &Path, series: Series) -> PathBuf {
    directory.join(format!("{}.last", series.name()))
}

/// The next number, from the counter file; without one, the number after the newest file.
fn next_number(directory: &Path, series: Series) -> u32 {
    let counted = fs::read_to_string(counter(directory, series)).ok().and_then(|text| text.trim().parse().ok());
    counted.unwrap_or_else(|| {
        let files = fs::read_dir(directory).into_iter().flatten().flatten();
        let number =
            |name: &str| name.strip_prefix(series.name())?.strip_prefix('-')?.strip_suffix(".bz2")?.parse().ok();
        let numbered = files.filter_map(|file| {
            let number: u32 = number(file.file_name().to_str()?)?;
            Some((file.metadata().ok()?.modified().ok()?, number))
        });
        numbered.max().map_or(0, |(_, number)| number.wrapping_add(1))
    })
}

/// Writes an input. It may have passwords, so only its owner can read it. It gets its name only when it is complete.
fn save(directory: &Path, input: &SavedInput) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let path = directory.join(format!("{}.bz2", input.name()));
    write_private(&path, |file| {
        let mut packed = BzEncoder::new(file, Compression::best());
        packed.write_all(input.text().as_bytes())?;
        packed.finish().map(drop)
    })?;
    write_private(&counter(directory, input.series), |mut file| writeln!(file, "{}", input.next))
}

fn write_private(path: &Path, write: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    let (new, owner) = (Replacement::new(path, 0o600)?, fs::metadata(directory_of(path))?);
    // Pacemaker must be able to continue the series. A node that is not root keeps the file for itself.
    let _ = fchown(new.file(), Some(owner.uid()), Some(owner.gid()));
    write(new.file())?;
    new.rename().map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_go_on_after_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let next = || next_number(directory.path(), Series::Plain);
        assert_eq!(next(), 0);
        fs::write(directory.path().join("pe-input-41.bz2"), "").unwrap();
        assert_eq!(next(), 42, "the counter was lost");
        fs::write(counter(directory.path(), Series::Plain), "7\n").unwrap();
        assert_eq!(next(), 7);
    }
}
