//! Finds a configuration and its `corosync.conf`: in a file, a directory, an archive, or the running cluster.

use super::Error;
use cib_core::cib::Version;
use cib_core::encoding;
use harness_client::history::History;
use harness_client::{ClientError, NodeClient};
use harness_sim::rehearsal::{is_same_ring, read_xml};
use harness_tool::compression::Compression;
use harness_tool::{archive, reading};
use std::cmp::Reverse;
use std::fs::{self, File};
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) const COROSYNC_CONF: &str = "/etc/corosync/corosync.conf";
/// The largest file that is read, after unpacking. An archive is read as a stream, and can have any size.
const LARGEST: u64 = 256 << 20;
/// The size of a tar header.
const BLOCK: u64 = 512;

pub(super) struct Source {
    pub(super) configuration: String,
    pub(super) corosync: Option<String>,
}

/// Asks Metronome's node on this machine, or else Pacemaker.
pub(super) fn running_cluster() -> Result<Source, Error> {
    let live = NodeClient::at(None);
    match live.read() {
        Ok(cib) => {
            let corosync = History { live: Some(live), ..History::default() }.corosync_conf();
            Ok(Source { configuration: cib.write(), corosync })
        }
        Err(absent @ ClientError::NotRunning { .. }) => {
            let configuration = cibadmin().map_err(|error| Error::NoCluster(absent, error.to_string()))?;
            Ok(Source { configuration, corosync: reading::text(COROSYNC_CONF).ok() })
        }
        Err(error) => Err(error.into()),
    }
}

fn cibadmin() -> io::Result<String> {
    let output = Command::new("cibadmin").arg("-Q").output()?;
    if !output.status.success() {
        return Err(io::Error::other(String::from_utf8_lossy(&output.stderr).lines().next().unwrap_or("it failed")));
    }
    text(&output.stdout[..])
}

/// `-` is standard input.
pub(super) fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    Ok(if path.as_os_str() == "-" { Box::new(io::stdin()) } else { Box::new(File::open(path)?) })
}

/// Reads a file or directory.
pub(super) fn read(path: &Path, needs_corosync: bool) -> io::Result<Source> {
    let mut found = Found { needs_corosync, ..Found::default() };
    if path.is_dir() {
        found.search(path)?;
        return found.source();
    }
    let (head, content) = peek(unpacked(open(path)?)?)?;
    if head.starts_with(b"PK\x03\x04") || head.starts_with(b"\x28\xB5\x2F\xFD") {
        return Err(io::Error::other("zip and zstd are not supported: unpack it, and name the directory"));
    }
    // The field `magic` of a header, in POSIX's description of pax.
    if head.get(257..262) != Some(b"ustar") {
        return Ok(Source { configuration: text(content)?, corosync: None });
    }
    archive::files(content, |path, file| found.add(path, || text(file)))?;
    found.source()
}

/// The first bytes of a stream, and the whole stream.
fn peek<R: Read>(mut stream: R) -> io::Result<(Vec<u8>, impl Read + use<R>)> {
    let mut head = Vec::new();
    stream.by_ref().take(BLOCK).read_to_end(&mut head)?;
    Ok((head.clone(), Cursor::new(head).chain(stream)))
}

fn unpacked<'a>(stream: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let (head, stream) = peek(stream)?;
    Ok(match Compression::of_content(&head) {
        Some(compression) => compression.unpack(stream),
        None => Box::new(stream),
    })
}

/// XML in the encoding that it declares, or other text in any common one.
pub(super) fn text(stream: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    if unpacked(stream)?.take(LARGEST + 1).read_to_end(&mut bytes)? as u64 > LARGEST {
        return Err(io::Error::other(format!("it is larger than {} MiB", LARGEST >> 20)));
    }
    match encoding::xml(&bytes) {
        Ok(xml) if xml.trim_start().starts_with('<') => Ok(xml.into_owned()),
        _ => encoding::text(&bytes).map_err(io::Error::other),
    }
}

/// The newest configuration is the best; of its copies, the one with the newest status, and then the first by name.
type Rank = (i32, i32, bool, i32, Reverse<PathBuf>);

/// The best files of a report or backup so far.
#[derive(Default)]
struct Found {
    needs_corosync: bool,
    cib: Option<(Rank, String)>,
    corosync: Option<(PathBuf, String)>,
    /// A `corosync.conf` that disagrees with that one.
    other_corosync: Option<PathBuf>,
    /// The first file that looked like a CIB, and could not be read.
    error: Option<String>,
}

impl Found {
    /// Follows no links to directories.
    fn search(&mut self, directory: &Path) -> io::Result<()> {
        let mut entries: Vec<_> = fs::read_dir(directory)?.collect::<io::Result<_>>()?;
        entries.sort_by_key(fs::DirEntry::path);
        for entry in entries {
            if entry.file_type()?.is_dir() {
                // An unpacked sos report has directories that only root can read.
                _ = self.search(&entry.path());
            } else if entry.path().is_file() {
                self.add(entry.path(), || text(File::open(entry.path())?));
            }
        }
        Ok(())
    }

    fn add(&mut self, path: PathBuf, content: impl FnOnce() -> io::Result<String>) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_input = ["pe-input-", "pe-warn-", "pe-error-"].iter().any(|start| name.starts_with(start));
        if name == "corosync.conf" && self.needs_corosync {
            match (content().ok().filter(|text| !text.trim().is_empty()), &self.corosync) {
                (Some(text), None) => self.corosync = Some((path, text)),
                (Some(text), Some((_, first))) if !is_same_ring(first, &text) => self.other_corosync = Some(path),
                _ => {}
            }
        } else if (is_input || matches!(&*name, "cib.xml" | "cib.xml.live" | "pcs_cluster_cib" | "cibadmin_-Q"))
            && let Err(error) = content().and_then(|text| self.add_cib(&path, text))
        {
            self.error.get_or_insert(format!("{}: {error}", path.display()));
        }
    }

    fn add_cib(&mut self, path: &Path, text: String) -> io::Result<()> {
        let cib = read_xml(&text).map_err(io::Error::other)?;
        let version = Version::of(&cib, cib.root(), 0);
        let has_status = cib.path(cib.root(), &["status", "node_state"]).is_some();
        let rank = (version.admin_epoch, version.epoch, has_status, version.num_updates, Reverse(path.to_owned()));
        if self.cib.as_ref().is_none_or(|best| best.0 < rank) {
            self.cib = Some((rank, text));
        }
        Ok(())
    }

    fn source(self) -> io::Result<Source> {
        let missing = || io::Error::other(self.error.unwrap_or_else(|| "it contains no cib.xml".to_owned()));
        let ((.., Reverse(path)), configuration) = self.cib.ok_or_else(missing)?;
        if let (Some((first, _)), Some(other)) = (&self.corosync, &self.other_corosync) {
            let (first, other) = (first.min(other).display(), first.max(other).display());
            return Err(io::Error::other(format!(
                "{first} and {other} differ in their nodes, quorum or timeouts. Nodes with different files can \
                 disagree on quorum, so make them equal; or name the right one with --corosync"
            )));
        }
        eprintln!("rehearse: reading {}", super::printable(&path.to_string_lossy()));
        Ok(Source { configuration, corosync: self.corosync.map(|(_, text)| text) })
    }
}
