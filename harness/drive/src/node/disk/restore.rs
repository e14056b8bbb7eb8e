//! Replaces the files of a state directory with those of a backup.
//!
//! The archive is unpacked into a subdirectory and checked before anything changes. Then its files are put
//! in place one by one, in such an order that after every step a node of any release finds the old or the new
//! configuration. A second directory keeps the previous files until everything is done; they are put back if something
//! fails.

use super::backup::{ABOUT, About, Digested, LAYOUT, STATE, SUMS, version};
use super::format::{FORMAT, Format, NEWEST, remove, write};
use super::{Disk, DiskError, INCARNATION_FILE, LOCK, first_incarnation, mirror};
use cib_core::replica::DISCARDED_FILE;
use harness_node::Persist;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use thiserror::Error;

/// The directory of unpacked files.
const UNPACKED: &str = "restore.new";
/// The directory of previous files.
const PREVIOUS: &str = "restore.previous";
/// The largest size of the description and of the digests.
const TEXT: u64 = 4 << 20;
/// The most changes of the ring in a second that are assumed since the backup was made.
const RINGS_A_SECOND: u64 = 16;
/// The least amount by which numbers are increased, in case the clock is wrong.
const LEAST: u64 = 1000;

/// Why nothing was restored.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum RestoreError {
    /// A node uses the directory, or it cannot be used.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The archive cannot be read to its end.
    #[error("the backup cannot be read: {0}")]
    Read(#[source] io::Error),
    /// The archive was not made by `metronome backup`, or is damaged.
    #[error("this is not a valid backup of a node: {0}")]
    Unsound(String),
    /// The backup holds a format that this program does not know.
    #[error(
        "the backup holds a state directory of format {format}, written by {release}, and this program ({}) reads \
         formats up to {NEWEST}: restore it with that release or a later one",
        env!("CARGO_PKG_VERSION")
    )]
    #[non_exhaustive]
    Newer {
        /// The format.
        format: u32,
        /// The release that wrote it.
        release: String,
    },
    /// The files cannot be put in place. The previous ones are back.
    #[error("{}: {error}; the directory was not changed", path.display())]
    Write {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// The files cannot be put in place, and the previous ones cannot be put back.
    #[error("{}: {error}; its former content is in {}", path.display(), previous.display())]
    Stuck {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
        /// Where the previous files are.
        previous: PathBuf,
    },
}

/// A number that only ever grows: its values in the backup, in the directory, and after the restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Number {
    /// In the backup.
    pub saved: u64,
    /// In the directory.
    pub found: Option<u64>,
    /// After the restore.
    pub kept: u64,
}

/// What was restored.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Restored {
    /// The description in the backup.
    pub about: About,
    /// The version of the configuration that the directory had.
    pub configuration: Option<String>,
    /// The format that the directory had, if it had files.
    pub format: Option<u32>,
    /// The sequence number of the last ring.
    pub ring_sequence: Number,
    /// The incarnation number.
    pub incarnation: Number,
    /// The highest number of expected votes.
    pub expected_votes: Number,
}

/// Replaces the state in `directory` with that in `archive`. The directory is made if there is none.
///
/// Three numbers never go down. The node numbers its rings by one and its starts by another, and must not use a number
/// twice. If the directory does not show that the node continued from this backup, both are increased by as much as the
/// node may have used since. The third, the highest number of expected votes, keeps a minority from taking itself for a
/// quorum.
///
/// # Errors
/// The archive is damaged, a node uses the directory, or the system refuses. Then the directory is as it was.
pub fn restore(directory: &Path, archive: impl Read) -> Result<Restored, RestoreError> {
    // A directory of a newer format is accepted: a restore is the way back from it.
    let disk = Disk::claim(directory.to_owned(), |_, _| Ok(()))?;
    let failed = |error| RestoreError::Write { path: directory.to_owned(), error };
    let unpacked = directory.join(UNPACKED);
    let result = (|| {
        remove(&unpacked).map_err(failed)?;
        fs::DirBuilder::new().mode(0o700).create(&unpacked).map_err(failed)?;
        let about = unpack(archive, &unpacked, failed)?;
        // The restored configuration counts even if the cluster was removed from this machine before.
        let forget = || mirror::forget_required(directory).map_err(failed);
        put(&disk, about).and_then(|restored| forget().map(|()| restored))
    })();
    if !matches!(result, Err(RestoreError::Stuck { .. })) {
        tidy(directory).map_err(failed)?;
    }
    result
}

/// Whether a restore may be replacing files.
pub(super) fn is_under_way(directory: &Path) -> bool {
    directory.join(PREVIOUS).exists()
}

/// Removes what an interrupted restore has left. The directory must be locked.
pub(super) fn tidy(directory: &Path) -> io::Result<()> {
    remove(&directory.join(UNPACKED))?;
    remove(&directory.join(PREVIOUS))
}

fn unsound<T>(text: impl Into<String>) -> Result<T, RestoreError> {
    Err(RestoreError::Unsound(text.into()))
}

/// Unpacks the whole archive. Refuses anything that `metronome backup` does not write.
fn unpack(archive: impl Read, into: &Path, failed: impl Fn(io::Error) -> RestoreError) -> Result<About, RestoreError> {
    let mut archive = tar::Archive::new(archive);
    let (mut about, mut sums, mut listed) = (None, BTreeMap::new(), None);
    for entry in archive.entries().map_err(RestoreError::Read)? {
        let entry = entry.map_err(not_a_backup)?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        if !entry.header().entry_type().is_file() {
            return unsound(format!("{name:?} is not a file"));
        }
        if about.is_none() && name != ABOUT {
            return unsound(format!("it begins with {name:?} instead of {ABOUT}"));
        }
        if listed.is_some() || sums.contains_key(&name) {
            return unsound(format!("{name:?} is out of order"));
        }
        let size = entry.size();
        let mut content = Digested::new(entry);
        match name.as_str() {
            ABOUT | SUMS if size > TEXT => return unsound(format!("{name:?} has {size} bytes")),
            ABOUT => about = Some(read_about(&text(&mut content)?)?),
            SUMS => {
                listed = Some(text(&mut content)?);
                continue;
            }
            _ => match name.strip_prefix(STATE).filter(|name| is_state_file(name)) {
                Some(file) => copy(&mut content, &into.join(file)).map_err(|error| match error {
                    Copying::Reading(error) => not_a_backup(error),
                    Copying::Writing(error) => failed(error),
                })?,
                None => return unsound(format!("it contains {name:?}, which does not belong to a state directory")),
            },
        }
        let (read, sum) = content.finish();
        if read != size {
            return unsound(format!("it is truncated in {name:?}"));
        }
        sums.insert(name, sum);
    }
    let Some(listed) = listed else { return unsound("its end is missing") };
    let found: String = sums.iter().map(|(name, sum)| format!("{sum}  {name}\n")).collect();
    let sorted = |text: &str| text.lines().map(str::to_owned).collect::<BTreeSet<_>>();
    if let Some(line) = sorted(&listed).symmetric_difference(&sorted(&found)).next() {
        let name = line.split_once("  ").map_or(line.as_str(), |(_, name)| name);
        return unsound(format!("{name:?} has changed since it was saved"));
    }
    let Some(about) = about else { return unsound(format!("{ABOUT} is missing")) };
    File::open(into).and_then(|folder| folder.sync_all()).map_err(failed)?;
    Ok(about)
}

fn not_a_backup(error: io::Error) -> RestoreError {
    match error.raw_os_error() {
        Some(_) => RestoreError::Read(error),
        None => RestoreError::Unsound(error.to_string()),
    }
}

fn text(content: &mut impl Read) -> Result<String, RestoreError> {
    let mut text = String::new();
    content.read_to_string(&mut text).map_err(not_a_backup)?;
    Ok(text)
}

fn read_about(text: &str) -> Result<About, RestoreError> {
    let about: About = match serde_json::from_str(text) {
        Ok(about) => about,
        Err(error) => return unsound(format!("{ABOUT}: {error}")),
    };
    match about.format {
        0 => unsound(format!("{ABOUT}: there is no format 0")),
        format if format > NEWEST || about.backup > LAYOUT => {
            Err(RestoreError::Newer { format, release: about.release.escape_default().to_string() })
        }
        _ => Ok(about),
    }
}

/// Files that a state directory may hold under their own names.
fn is_state_file(name: &str) -> bool {
    let strange = |c: char| c.is_control() || c == '/' || c == '\\';
    let unusual = name.is_empty() || name.len() > 200 || name.starts_with('.') || name.contains(strange);
    let own = name.ends_with(".new") || name.starts_with(LOCK) || name == FORMAT;
    !(unusual || own)
}

enum Copying {
    Reading(io::Error),
    Writing(io::Error),
}

fn copy(from: &mut impl Read, to: &Path) -> Result<(), Copying> {
    let mut file =
        fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(to).map_err(Copying::Writing)?;
    let mut block = vec![0; 1 << 16];
    loop {
        match from.read(&mut block).map_err(Copying::Reading)? {
            0 => return file.sync_all().map_err(Copying::Writing),
            count => file.write_all(&block[..count]).map_err(Copying::Writing)?,
        }
    }
}

const RING: &str = "ringid";
const VOTES: &str = "ev_tracking";
const CIB: &str = "cib.xml";
const SIGNATURE: &str = "cib.xml.sig";

fn put(disk: &Disk, about: About) -> Result<Restored, RestoreError> {
    let directory = disk.path.as_path();
    let failed = |error| RestoreError::Write { path: directory.to_owned(), error };
    let unpacked = directory.join(UNPACKED);
    let present = files(directory).map_err(failed)?;
    let number = |folder: &Path, name| fs::read_to_string(folder.join(name)).ok()?.trim().parse::<u64>().ok();
    let elapsed = super::since_1970().as_secs().saturating_sub(about.saved);
    // If the directory's own number is higher, the node has continued from this backup.
    let onward = |name, leap: u64, most: u64| {
        let (saved, found) = (number(&unpacked, name).unwrap_or(0), number(directory, name));
        let ahead = saved.saturating_add(LEAST).max(leap).min(most);
        Number { saved, found, kept: found.filter(|found| *found >= saved).unwrap_or(ahead) }
    };
    let rings = number(&unpacked, RING).unwrap_or(0).saturating_add(elapsed.saturating_mul(RINGS_A_SECOND));
    let votes = (number(&unpacked, VOTES).unwrap_or(0), number(directory, VOTES));
    let restored = Restored {
        configuration: fs::read(directory.join(CIB)).ok().and_then(|content| version(&content)),
        format: (!present.is_empty()).then_some(disk.format.0),
        ring_sequence: onward(RING, rings, u64::MAX >> 1),
        incarnation: onward(INCARNATION_FILE, first_incarnation().into(), u64::from(u32::MAX - 1)),
        expected_votes: Number { saved: votes.0, found: votes.1, kept: votes.0.max(votes.1.unwrap_or(0)) },
        about,
    };
    for (name, number) in
        [(RING, restored.ring_sequence), (INCARNATION_FILE, restored.incarnation), (VOTES, restored.expected_votes)]
    {
        if number.kept > 0 {
            write(&unpacked.join(name), &format!("{}\n", number.kept)).map_err(failed)?;
        }
    }
    // Another node may have stopped its watchdog because this disk knows of that.
    for name in super::numbers::LEASES {
        if let Some(leases) = super::mirror::content(&directory.join(name)).map_err(failed)? {
            write(&unpacked.join(name), &String::from_utf8_lossy(&leases)).map_err(failed)?;
        }
    }
    let new = files(&unpacked).map_err(failed)?;
    keep(directory, &present).map_err(failed)?;
    let format = restored.about.format;
    let done = (|| {
        // Files of a newer format must never be in a directory whose number says an older one.
        if format > disk.format.0 {
            disk.format.change(directory, format)?;
        }
        steps(&present, &new).iter().try_for_each(|step| carry_out(directory, step))?;
        if format < disk.format.0 { disk.format.change(directory, format) } else { Ok(()) }
    })();
    match done {
        Ok(()) => Ok(restored),
        Err(error) => match roll_back(disk, &present) {
            Ok(()) => Err(failed(error)),
            Err(_) => {
                let (path, previous) = (directory.to_owned(), directory.join(PREVIOUS));
                Err(RestoreError::Stuck { path, error, previous })
            }
        },
    }
}

/// The files of a state directory.
fn files(directory: &Path) -> io::Result<BTreeSet<String>> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_type()?.is_file()
            && let Ok(name) = entry.file_name().into_string()
            && !name.starts_with(LOCK)
        {
            files.insert(name);
        }
    }
    Ok(files)
}

/// Links the present files into a directory.
fn keep(directory: &Path, present: &BTreeSet<String>) -> io::Result<()> {
    let previous = directory.join(PREVIOUS);
    remove(&previous)?;
    fs::DirBuilder::new().mode(0o700).create(&previous)?;
    present.iter().try_for_each(|name| fs::hard_link(directory.join(name), previous.join(name)))?;
    File::open(&previous)?.sync_all()?;
    File::open(directory)?.sync_all()
}

/// The steps that replace the files. The numbers come first, since higher ones do no harm with any configuration. A
/// document without a signature is accepted, so the new one counts even before its signature is in place.
fn steps(present: &BTreeSet<String>, new: &BTreeSet<String>) -> Vec<Persist> {
    let place = |name: &&String| match name.as_str() {
        RING | VOTES | INCARNATION_FILE => 0,
        CIB => 1,
        SIGNATURE => 2,
        _ => 3,
    };
    let mut ordered: Vec<&String> = new.iter().collect();
    ordered.sort_by_key(place);
    let into_place = |name: &String| Persist::Rename { from: format!("{UNPACKED}/{name}"), to: name.clone() };
    let mut steps: Vec<Persist> = Vec::new();
    for name in ordered {
        if name == CIB {
            steps.extend([Persist::Remove(SIGNATURE.to_owned()), Persist::SyncDirectory]);
        }
        steps.push(into_place(name));
    }
    // If the document is to go, the old copies go first: without a document, a node takes the newest copy.
    // A discarded configuration stays, because it may be the only copy of acknowledged changes.
    let outdated = present.difference(new).filter(|name| !name.starts_with(DISCARDED_FILE));
    steps.extend(outdated.map(|name| Persist::Remove(name.clone())));
    steps.push(Persist::SyncDirectory);
    steps
}

fn carry_out(directory: &Path, step: &Persist) -> io::Result<()> {
    match step {
        Persist::Rename { from, to } => fs::rename(directory.join(from), directory.join(to)),
        Persist::Remove(name) => remove(&directory.join(name)),
        _ => File::open(directory)?.sync_all(),
    }
}

/// Puts the previous files back.
fn roll_back(disk: &Disk, previous: &BTreeSet<String>) -> io::Result<()> {
    let directory = disk.path.as_path();
    for name in files(directory)?.difference(previous) {
        remove(&directory.join(name))?;
    }
    for name in previous {
        // If a file was never replaced, both names are the same file, and renaming does nothing.
        fs::rename(directory.join(PREVIOUS).join(name), directory.join(name))?;
    }
    Format::of(directory).change(directory, disk.format.0)?;
    File::open(directory)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_node::{Node, NodeConfig};
    use std::time::Duration;

    const CONF: &str = "totem {\n version: 2\n transport: udpu\n\
        }\nnodelist {\n node {\n ring0_addr: 10.0.0.1\n name: n1\n nodeid: 1\n }\n\
        }\n";

    /// The epoch of the configuration with which a node of any release starts.
    fn epoch(directory: &Path) -> i64 {
        let config = NodeConfig::new("n1", &["10.0.0.1".parse().unwrap()], CONF, Duration::ZERO).unwrap();
        let stored = Disk::open(directory).unwrap().stored().unwrap();
        Node::new(config, stored, Duration::ZERO).unwrap().cib_version().1
    }

    #[test]
    fn a_crash_between_any_two_steps_leaves_the_old_or_the_new_configuration() {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/state/format-1");
        let copy = |name: &str, to: &Path| assert!(fs::copy(source.join(name), to).unwrap() > 0);
        // The backup has epoch 3 and one copy fewer; the directory has epoch 5.
        let saved = [("cib-3.raw", CIB), ("cib-3.raw.sig", SIGNATURE), ("cib-2.raw", "cib-2.raw"), ("ringid", RING)];
        let mut seen = Vec::new();
        for done in 0.. {
            let folder = tempfile::tempdir().unwrap();
            let unpacked = folder.path().join(UNPACKED);
            fs::create_dir(&unpacked).unwrap();
            files(&source).unwrap().iter().for_each(|name| copy(name, &folder.path().join(name)));
            saved.iter().for_each(|(from, to)| copy(from, &unpacked.join(to)));
            let steps = steps(&files(folder.path()).unwrap(), &files(&unpacked).unwrap());
            if done > steps.len() {
                break;
            }
            steps[..done].iter().for_each(|step| carry_out(folder.path(), step).unwrap());
            seen.push(epoch(folder.path()));
        }
        let new = seen.iter().position(|&epoch| epoch != 5).unwrap();
        assert!(new > 0 && seen[new..].iter().all(|&epoch| epoch == 3), "{seen:?}");
    }

    #[test]
    fn a_discarded_configuration_is_not_removed() {
        let present = ["cib-1.raw", "discarded-0.5-0.xml"].map(str::to_owned).into();
        assert_eq!(steps(&present, &BTreeSet::new()), [Persist::Remove("cib-1.raw".into()), Persist::SyncDirectory]);
    }

    #[test]
    fn a_failed_restore_is_rolled_back() {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::open(folder.path()).unwrap();
        for (name, text) in [(CIB, "old"), (RING, "7\n")] {
            fs::write(folder.path().join(name), text).unwrap();
        }
        let present = files(folder.path()).unwrap();
        keep(folder.path(), &present).unwrap();
        disk.format.change(folder.path(), 2).unwrap();
        fs::remove_file(folder.path().join(CIB)).unwrap();
        fs::write(folder.path().join(CIB), "new").unwrap();
        fs::write(folder.path().join("cib-1.raw"), "new").unwrap();
        roll_back(&disk, &present).unwrap();
        tidy(folder.path()).unwrap();
        assert_eq!(files(folder.path()).unwrap(), present);
        assert_eq!(fs::read_to_string(folder.path().join(CIB)).unwrap(), "old");
        assert_eq!(Format::of(folder.path()), Format(1));
    }
}
