//! Saves a node's whole state in one file: a tar archive with a description and digests.
//!
//! ```text
//! about.json       which node it is from, when it was saved, in which format
//! state/cib.xml    the files of the state directory
//! ...
//! SHA256SUMS       digests of all of them, as `sha256sum --check` reads them
//! ```

use super::format::Format;
use super::{DiskError, LEFT, LOCK, restore};
use cib_core::cib::Version;
use cib_core::xml::{Document, Limits};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Cursor, Read, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use thiserror::Error;

/// The layout of the archive.
pub(super) const LAYOUT: u32 = 1;
/// Its first entry.
pub(super) const ABOUT: &str = "about.json";
/// The directory of the state files.
pub(super) const STATE: &str = "state/";
/// Its last entry.
pub(super) const SUMS: &str = "SHA256SUMS";

/// Files up to this size are read at once: the node may write them in place.
const SMALL: u64 = 4096;
/// How long to wait for a moment at which the node writes nothing.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);
/// After this time, what looks like a write in progress is taken for the rest of an interrupted one.
const UNDER_WAY: Duration = Duration::from_secs(1);

/// The description in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct About {
    /// The layout of the archive.
    pub backup: u32,
    /// Name of the node.
    pub node: String,
    /// The program that saved it.
    pub release: String,
    /// When, in seconds since 1970.
    pub saved: u64,
    /// The format of the state directory.
    pub format: u32,
    /// The version of the configuration in it, if it has one.
    pub configuration: Option<String>,
}

/// Why there is no backup.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum BackupError {
    /// There is nothing to save.
    #[error("{}: this is not the state directory of a node", .0.display())]
    Nothing(PathBuf),
    /// The directory has a format that this program does not know.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The directory cannot be read.
    #[error("{}: {error}", path.display())]
    Read {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// No moment was found at which no file was changing.
    #[error("{}: the node keeps writing, or a restore is running: try again", .0.display())]
    Busy(PathBuf),
    /// The backup cannot be written.
    #[error("the backup cannot be written: {0}")]
    Write(#[from] io::Error),
}

/// Writes the state of the node called `node` from its directory to `out`. The node may run meanwhile: the backup has
/// the state of one moment.
///
/// # Errors
/// The directory cannot be read, or `out` cannot be written. Then `out` is no valid backup.
pub fn save(directory: &Path, node: &str, out: impl Write) -> Result<About, BackupError> {
    let (format, mut files) = snapshot(directory)?;
    if files.is_empty() {
        return Err(BackupError::Nothing(directory.to_owned()));
    }
    let mut configuration = None;
    if let Some(file) = files.iter_mut().find(|file| file.name == "cib.xml") {
        let mut bytes = Vec::new();
        file.content
            .read_to_end(&mut bytes)
            .map_err(|error| BackupError::Read { path: directory.to_owned(), error })?;
        configuration = version(&bytes);
        file.content = Box::new(Cursor::new(bytes));
    }
    let saved = super::since_1970().as_secs();
    let about = About {
        backup: LAYOUT,
        node: node.to_owned(),
        release: concat!("metronome ", env!("CARGO_PKG_VERSION")).to_owned(),
        saved,
        format: format.0,
        configuration,
    };
    write(&about, files, out).map_err(BackupError::Write)?;
    Ok(about)
}

/// The version of the configuration that a file held.
pub(super) fn version(content: &[u8]) -> Option<String> {
    let document = Document::parse_bytes(content, &Limits::file()).ok()?;
    let [admin, epoch, updates] = Version::of(&document, document.root(), 0).fields();
    Some(format!("{admin}.{epoch}.{updates}"))
}

/// A file of the state, opened.
struct OpenFile {
    name: String,
    size: u64,
    content: Box<dyn Read>,
}

/// Tells whether files have changed: a node replaces them by renaming new ones.
type Fingerprint = BTreeMap<String, (u64, u64, i64, i64)>;

fn fingerprint(directory: &Path) -> io::Result<Fingerprint> {
    let mut fingerprint = Fingerprint::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let Ok(name) = entry.file_name().into_string() else { continue };
        match entry.metadata() {
            Ok(m) if m.is_file() && !name.starts_with(LOCK) && name != LEFT => {
                fingerprint.insert(name, (m.ino(), m.size(), m.ctime(), m.ctime_nsec()));
            }
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(fingerprint)
}

/// Opens all files as they are at one moment: the directory must look the same before and after. An open file keeps its
/// content when the node replaces it.
fn snapshot(directory: &Path) -> Result<(Format, Vec<OpenFile>), BackupError> {
    let read = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => BackupError::Nothing(directory.to_owned()),
        _ => BackupError::Read { path: directory.to_owned(), error },
    };
    let begin = Instant::now();
    while begin.elapsed() < SNAPSHOT_TIMEOUT {
        let format = Format::of(directory);
        format.check(directory)?;
        let before = fingerprint(directory).map_err(read)?;
        let is_new = |name: &String| name.ends_with(".new");
        let under_way = before.keys().any(is_new) && begin.elapsed() < UNDER_WAY;
        if !under_way && !restore::is_under_way(directory) {
            let open = |(name, seen): (&String, &(u64, u64, i64, i64))| open(&directory.join(name), name, seen.1);
            let files: io::Result<Vec<OpenFile>> = before.iter().filter(|(name, _)| !is_new(name)).map(open).collect();
            match files {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(read(error)),
                Ok(files) if fingerprint(directory).map_err(read)? == before && Format::of(directory) == format => {
                    return Ok((format, files));
                }
                _ => {}
            }
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    Err(BackupError::Busy(directory.to_owned()))
}

fn open(path: &Path, name: &str, size: u64) -> io::Result<OpenFile> {
    let mut file = File::open(path)?;
    let content: Box<dyn Read> = if size > SMALL {
        Box::new(file)
    } else {
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Box::new(Cursor::new(bytes))
    };
    Ok(OpenFile { name: name.to_owned(), size, content })
}

fn write(about: &About, files: Vec<OpenFile>, out: impl Write) -> io::Result<()> {
    let mut archive = tar::Builder::new(out);
    let mut sums = String::new();
    let mut add = |name: &str, size: u64, content: &mut dyn Read| -> io::Result<String> {
        let mut header = tar::Header::new_gnu();
        header.set_size(size);
        header.set_mode(0o600);
        header.set_mtime(about.saved);
        let mut digested = Digested::new(content.take(size));
        archive.append_data(&mut header, name, &mut digested)?;
        let (read, sum) = digested.finish();
        if read != size {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                format!("{name} became shorter while it was read"),
            ));
        }
        Ok(format!("{sum}  {name}\n"))
    };
    let text = serde_json::to_string_pretty(about)? + "\n";
    sums += &add(ABOUT, text.len() as u64, &mut text.as_bytes())?;
    for mut file in files {
        sums += &add(&format!("{STATE}{}", file.name), file.size, &mut file.content)?;
    }
    add(SUMS, sums.len() as u64, &mut sums.as_bytes())?;
    archive.into_inner()?.flush()
}

/// A reader that counts the bytes it passes and computes their digest.
pub(super) struct Digested<R> {
    inner: R,
    read: u64,
    digest: Sha256,
}

impl<R: Read> Digested<R> {
    pub(super) fn new(inner: R) -> Self {
        Digested { inner, read: 0, digest: Sha256::new() }
    }

    /// The number of bytes read, and their SHA-256 in hexadecimal digits.
    pub(super) fn finish(self) -> (u64, String) {
        (self.read, crate::control::to_hex(&self.digest.finalize()))
    }
}

impl<R: Read> Read for Digested<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        self.digest.update(&buffer[..count]);
        self.read += count as u64;
        Ok(count)
    }
}
