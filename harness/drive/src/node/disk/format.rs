//! The format of a state directory, and how to change it.
//!
//! - Format 1 (commit 4bdb6c3 and later): files side by side; `lock` is one of them.
//! - Format 2 (after the cluster has confirmed its upgrade): the same files, but `lock` is a directory with the `lock`,
//!   the number of the `format`, and the `release` that chose it.
//!
//! A node that knows only format 1 takes every unknown file for one of the CIB, and ignores directories. So a directory
//! of format 1 may get new directories, but no new files. Such a node opens `lock` as a file, so it refuses a directory
//! of format 2. A single renaming changes one format into the other, and the locked file is the same before and after.
//! Later formats keep the directory `lock`, so that every release from format 2 on can say which format it does not
//! know.

use super::{DiskError, LOCK};
use crate::os::files::ignoring;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, symlink};
use std::path::{Path, PathBuf};

/// The newest format that this program knows.
pub(super) const NEWEST: u32 = harness_node::NEWEST_FORMAT;
/// Holds the number of the format.
pub(super) const FORMAT: &str = "format";
/// Where the next number is written before it counts.
pub(super) const NEXT_FORMAT: &str = "format.new";
/// Holds the release that chose the format.
const RELEASE: &str = "release";
/// The directory that is to replace `lock`.
const NEXT: &str = "lock.new";
/// The same, if that name may be in use.
const OTHER: &str = "lock.other";

/// The format's number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Format(pub(super) u32);

/// There is a number, but it cannot be read.
const UNREADABLE: Format = Format(u32::MAX);

impl Format {
    /// The format of a directory, known or not. Changes nothing.
    pub(super) fn of(directory: &Path) -> Format {
        let lock = directory.join(LOCK);
        if !lock.is_dir() {
            return Format(1);
        }
        let text = fs::read_to_string(lock.join(FORMAT)).unwrap_or_default();
        text.split_whitespace().next().and_then(|number| number.parse().ok()).map_or(UNREADABLE, Format)
    }

    /// Whether this program can use a directory of this format.
    pub(super) fn check(self, directory: &Path) -> Result<(), DiskError> {
        let path = directory.to_owned();
        match self {
            UNREADABLE => Err(DiskError::Unnumbered(path)),
            Format(format) if format > NEWEST => {
                let release = fs::read_to_string(directory.join(LOCK).join(RELEASE)).ok();
                // Whatever the file holds, one line is enough.
                let line = |text: String| text.lines().next().unwrap_or_default().chars().take(80).collect::<String>();
                let release = release.map(line).filter(|line| !line.is_empty() && !line.contains(char::is_control));
                Err(DiskError::Newer { path, format, release })
            }
            _ => Ok(()),
        }
    }

    /// The file that is locked.
    pub(super) fn lock(self, directory: &Path) -> PathBuf {
        let lock = directory.join(LOCK);
        if self.0 == 1 { lock } else { lock.join(LOCK) }
    }

    /// The path of the number in use ([`FORMAT`]), or of the next one ([`NEXT_FORMAT`]).
    pub(super) fn place(self, directory: &Path, name: &str) -> PathBuf {
        match (self.0, name) {
            (1, NEXT_FORMAT) => directory.join(NEXT).join(FORMAT),
            _ => directory.join(LOCK).join(name),
        }
    }

    /// Prepares the directory for writing [`NEXT_FORMAT`].
    pub(super) fn prepare(self, directory: &Path) -> io::Result<()> {
        if self.0 > 1 {
            return Ok(());
        }
        ignoring(fs::DirBuilder::new().mode(0o750).create(directory.join(NEXT)), ErrorKind::AlreadyExists)
    }

    /// Puts the next number into use. The directory must be locked.
    pub(super) fn advance(self, directory: &Path) -> io::Result<()> {
        STEPS.iter().try_for_each(|step| step(self, directory))
    }

    /// Gives the directory another number, higher or lower. The directory must be locked.
    pub(super) fn change(self, directory: &Path, number: u32) -> io::Result<()> {
        if number == self.0 {
            return Ok(());
        }
        if number == 1 {
            return return_to_first(directory);
        }
        self.prepare(directory)?;
        write(&self.place(directory, NEXT_FORMAT), &format!("{number}\n"))?;
        self.advance(directory)
    }
}

/// The steps of [`Format::advance`]. After each, the directory is valid in the old or the new format, also for nodes of
/// earlier releases.
const STEPS: [fn(Format, &Path) -> io::Result<()>; 4] = [complete, replace, sync, |_, directory| tidy(directory)];

/// Completes the new directory with the locked file, and makes it durable.
fn complete(from: Format, directory: &Path) -> io::Result<()> {
    let number = from.place(directory, NEXT_FORMAT);
    let folder = number.parent().expect("it lies in a folder");
    write(&folder.join(RELEASE), concat!("metronome ", env!("CARGO_PKG_VERSION"), "\n"))?;
    if from.0 == 1 {
        ignoring(fs::hard_link(directory.join(LOCK), folder.join(LOCK)), ErrorKind::AlreadyExists)?;
    }
    File::open(folder)?.sync_all()?;
    sync(from, directory)
}

/// The step that changes the format.
fn replace(from: Format, directory: &Path) -> io::Result<()> {
    if from.0 > 1 {
        return fs::rename(from.place(directory, NEXT_FORMAT), from.place(directory, FORMAT));
    }
    if exchange(&directory.join(NEXT), &directory.join(LOCK))? { Ok(()) } else { replace_by_link(directory) }
}

/// Exchanges two names. Returns `false` if this file system cannot do it.
pub(super) fn exchange(one: &Path, other: &Path) -> io::Result<bool> {
    match renameat_with(CWD, one, CWD, other, RenameFlags::EXCHANGE) {
        Ok(()) => Ok(true),
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// For file systems that cannot exchange two names: `lock` becomes a link to the directory, which old releases refuse
/// as well.
fn replace_by_link(directory: &Path) -> io::Result<()> {
    let link = directory.join(OTHER);
    remove(&link)?;
    symlink(NEXT, &link)?;
    fs::rename(link, directory.join(LOCK))
}

/// Makes `lock` a file again, the one that is locked. All other files must have format 1 by then.
fn return_to_first(directory: &Path) -> io::Result<()> {
    let (file, lock) = (directory.join(OTHER), directory.join(LOCK));
    remove(&file)?;
    fs::hard_link(lock.join(LOCK), &file)?;
    if lock.is_symlink() {
        fs::rename(&file, &lock)?;
    } else if !exchange(&file, &lock)? {
        remove(&directory.join(NEXT))?;
        fs::rename(&lock, directory.join(NEXT))?;
        fs::rename(&file, &lock)?;
    }
    sync(Format(1), directory)?;
    tidy(directory)
}

/// Removes leftovers of a change of format. The directory must be locked.
pub(super) fn tidy(directory: &Path) -> io::Result<()> {
    remove(&directory.join(OTHER))?;
    // On file systems that cannot exchange names, `lock` is a link to this directory.
    if directory.join(LOCK).is_symlink() { Ok(()) } else { remove(&directory.join(NEXT)) }
}

fn sync(_from: Format, directory: &Path) -> io::Result<()> {
    let lock = directory.join(LOCK);
    if lock.is_dir() {
        File::open(lock)?.sync_all()?;
    }
    File::open(directory)?.sync_all()
}

pub(super) fn write(path: &Path, text: &str) -> io::Result<()> {
    let mut file = fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

/// Removes a file, a link or a directory, if it is there.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    let removed = match fs::symlink_metadata(path) {
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        _ => fs::remove_file(path),
    };
    ignoring(removed, ErrorKind::NotFound)
}

#[cfg(test)]
mod tests {
    use super::super::Disk;
    use super::*;
    use harness_node::Persist;
    use tempfile::TempDir;

    /// Opens a directory as commit 4bdb6c3 does.
    fn opens_for_first_release(directory: &Path) -> bool {
        fs::OpenOptions::new().write(true).create(true).truncate(false).open(directory.join("lock")).is_ok()
    }

    /// The steps with which a node confirms an upgrade.
    fn confirmation(number: &str) -> [Persist; 4] {
        [
            Persist::Write { name: NEXT_FORMAT.into(), content: format!("{number}\n") },
            Persist::Sync(NEXT_FORMAT.into()),
            Persist::Rename { from: NEXT_FORMAT.into(), to: FORMAT.into() },
            Persist::SyncDirectory,
        ]
    }

    fn directory() -> (TempDir, Disk) {
        let folder = tempfile::tempdir().unwrap();
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.next_incarnation().unwrap();
        disk.carry_out(&Persist::Write { name: "ringid".into(), content: "72\n".into() }).unwrap();
        (folder, disk)
    }

    fn names(directory: &Path) -> Vec<String> {
        let mut names: Vec<_> =
            fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn the_second_format_comes_with_the_confirmation() {
        let (folder, mut disk) = directory();
        let before = names(folder.path());
        for step in confirmation("2") {
            std::assert_matches!(Disk::open(folder.path()), Err(DiskError::InUse(_)));
            disk.carry_out(&step).unwrap();
        }
        assert_eq!(disk.format(), 2);
        std::assert_matches!(Disk::open(folder.path()), Err(DiskError::InUse(_)), "the lock is held all the time");
        drop(disk);
        assert!(!opens_for_first_release(folder.path()));
        let disk = Disk::open(folder.path()).unwrap();
        assert_eq!((disk.format(), disk.stored().unwrap().ring_sequence()), (2, 72));
        assert_eq!(names(folder.path()), before, "no other file than before");
    }

    #[test]
    fn a_crash_at_any_step_leaves_one_format_for_old_and_new_nodes() {
        let without_exchange: [fn(Format, &Path) -> io::Result<()>; 4] =
            [STEPS[0], |_, directory| replace_by_link(directory), STEPS[2], STEPS[3]];
        let mut seen = Vec::new();
        for steps in [STEPS, without_exchange] {
            for (confirmed, done) in [(0, 0), (1, 0), (2, 0), (2, 1), (2, 2), (2, 3), (2, 4)] {
                let (folder, mut disk) = directory();
                confirmation("2")[..confirmed].iter().for_each(|step| disk.carry_out(step).unwrap());
                steps[..done].iter().for_each(|step| step(Format(1), folder.path()).unwrap());
                std::assert_matches!(Disk::open(folder.path()), Err(DiskError::InUse(_)), "{confirmed} {done}");
                drop(disk);
                let incarnation: u32 = fs::read_to_string(folder.path().join("lives")).unwrap().trim().parse().unwrap();
                let expected = if opens_for_first_release(folder.path()) { 1 } else { 2 };
                let files = names(folder.path()).into_iter().filter(|name| folder.path().join(name).is_file());
                if expected == 1 {
                    assert_eq!(files.collect::<Vec<_>>(), ["lives", "lock", "ringid"], "{confirmed} {done}");
                }
                let mut disk = Disk::open(folder.path()).unwrap();
                assert_eq!(
                    (disk.format(), disk.stored().unwrap().ring_sequence()),
                    (expected, 72),
                    "{confirmed} {done}"
                );
                assert_eq!(disk.next_incarnation().unwrap(), incarnation + 1);
                // Repeats the steps that were interrupted.
                confirmation("2").iter().for_each(|step| disk.carry_out(step).unwrap());
                assert_eq!(disk.format(), 2);
                seen.push(expected);
            }
        }
        assert_eq!(seen, [1, 1, 1, 1, 2, 2, 2].repeat(2));
    }

    #[test]
    fn a_newer_format_is_refused_with_advice() {
        let (folder, disk) = directory();
        disk.format.change(folder.path(), 3).unwrap();
        drop(disk);
        fs::write(folder.path().join("lock/release"), "metronome 9.1\n").unwrap();
        let error = Disk::open(folder.path()).unwrap_err().to_string();
        for part in ["format 3, written by metronome 9.1", "up to 2", "metronome restore"] {
            assert!(error.contains(part), "{part}: {error}");
        }
        fs::write(folder.path().join("lock/format"), "").unwrap();
        let error = Disk::open(folder.path()).unwrap_err();
        std::assert_matches!(error, DiskError::Unnumbered(_), "{error}");
    }

    #[test]
    fn the_way_back_leaves_a_directory_of_format_1() {
        for linked in [false, true] {
            let (folder, mut disk) = directory();
            let before = names(folder.path());
            if linked {
                confirmation("2")[..2].iter().for_each(|step| disk.carry_out(step).unwrap());
                complete(Format(1), folder.path()).unwrap();
                replace_by_link(folder.path()).unwrap();
            } else {
                Format(1).change(folder.path(), 2).unwrap();
            }
            assert_eq!(Format::of(folder.path()), Format(2));
            Format(2).change(folder.path(), 1).unwrap();
            assert_eq!((Format::of(folder.path()), names(folder.path())), (Format(1), before));
            std::assert_matches!(Disk::open(folder.path()), Err(DiskError::InUse(_)), "the lock is held all the time");
            assert!(opens_for_first_release(folder.path()));
        }
    }
}
