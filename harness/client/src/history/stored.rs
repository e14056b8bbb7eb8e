//! Reads reports of Metronome, crmsh and Pacemaker [HC-5.2]. A report is a directory or an archive of one.

use super::{History, HistoryError, Input, Part, Place, logs};
use harness_node::journal::{Entry, Filter, Reader};
use harness_tool::compression::Compression;
use harness_tool::reading;
use std::fs;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

/// Files that show that a directory of a report belongs to a node.
const MARKS: [&str; 7] =
    ["cib.xml", "journal", "pengine", "corosync.conf", "ha-log.txt", "cluster-log.txt", "crm_mon.txt"];
/// How many bytes of an input are read to find its time.
const HEAD: u64 = 16 * 1024;

/// Reads a report.
///
/// # Errors
/// It is not a report, or cannot be read.
pub fn read(path: &str) -> Result<History, HistoryError> {
    let place = Path::new(path);
    let failed = |error: io::Error| HistoryError::Io { path: path.to_owned(), error };
    let folder = if place.is_dir() { place.to_owned() } else { unpack(place).map_err(failed)? };
    let mut history = History { source: path.to_owned(), ..History::default() };
    let about = reading::text(folder.join("description.txt")).unwrap_or_default();
    let said =
        |word: &str| about.lines().find_map(|line| line.strip_prefix(word)).unwrap_or_default().trim().to_owned();
    (history.created, history.by) = (said("Date:"), said("By:"));
    let mut folders: Vec<PathBuf> =
        fs::read_dir(&folder).map_err(failed)?.flatten().map(|entry| entry.path()).collect();
    folders.retain(|path| MARKS.iter().any(|mark| path.join(mark).exists()));
    folders.sort();
    for path in folders {
        let Some(node) = path.file_name().and_then(|name| name.to_str()) else { continue };
        let entries = match Reader::open(&path.join("journal")).read(&Filter::default()) {
            Ok(entries) if !entries.is_empty() => entries,
            _ => foreign(&path, node),
        };
        if history.cib.is_none() {
            history.cib = reading::xml(path.join("cib.xml")).ok();
        }
        history.parts.push(Part { node: node.to_owned(), entries, inputs: inputs(&path.join("pengine")) });
    }
    if history.parts.is_empty() {
        return Err(HistoryError::NotAReport { path: path.to_owned() });
    }
    Ok(history)
}

/// The first copy of a file that these nodes have in a report.
pub(super) fn file(report: &str, parts: &[Part], name: &str) -> Option<String> {
    let place = Path::new(report);
    let folder = if place.is_dir() { place.to_owned() } else { unpack(place).ok()? };
    let folders = parts.iter().map(|part| folder.join(&part.node)).chain([folder.clone()]);
    folders.filter_map(|folder| reading::text(folder.join(name)).ok()).find(|text| !text.trim().is_empty())
}

/// The logs of a node without a journal.
fn foreign(folder: &Path, node: &str) -> Vec<Entry> {
    let mut entries = Vec::new();
    for file in fs::read_dir(folder).into_iter().flatten().flatten() {
        let name = file.file_name().to_string_lossy().into_owned();
        if !logs::is_log(&name) {
            continue;
        }
        let changed = file.metadata().and_then(|metadata| metadata.modified()).ok();
        let text = reading::bytes(file.path()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        entries.extend(logs::read(&text.unwrap_or_default(), node, changed));
    }
    entries.sort_by(|a: &Entry, b| (a.time, &a.text).cmp(&(b.time, &b.text)));
    // Several logs may have the same line.
    entries.dedup_by(|a, b| a.time / 1000 == b.time / 1000 && a.text == b.text);
    (1..).zip(&mut entries).for_each(|(number, entry)| entry.number = number);
    entries
}

/// The saved inputs in a directory, with the times in them.
pub fn inputs(folder: &Path) -> Vec<Input> {
    let mut inputs = Vec::new();
    for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let name = [".bz2", ".gz", ".xz"].iter().find_map(|end| name.strip_suffix(end)).unwrap_or(name).to_owned();
        if !name.starts_with("pe-") || name.ends_with(".last") || name.ends_with(".dot") {
            continue;
        }
        let Some(time) = time_of(&path) else { continue };
        inputs.push(Input { name, time, place: Place::File(path) });
    }
    inputs.sort_by(|a, b| (a.time, &a.name).cmp(&(b.time, &b.name)));
    inputs
}

fn time_of(path: &Path) -> Option<i64> {
    let file = fs::File::open(path).ok()?;
    let mut head = Vec::new();
    let read = match Compression::of_file(path) {
        Some(compression) => compression.unpack(file).take(HEAD).read_to_end(&mut head),
        None => file.take(HEAD).read_to_end(&mut head),
    };
    read.ok()?;
    let head = String::from_utf8_lossy(&head);
    let (_, rest) = head.split_once("execution-date=\"")?;
    rest.split_once('"')?.0.parse::<i64>().ok()?.checked_mul(1000)
}

/// Unpacks an archive next to it, or elsewhere if that directory is not writable. Returns the unpacked directory.
///
/// A directory that has the archive's files already is used again. One with other content stays as it is, and the
/// archive goes into `NAME.2`, `NAME.3` and so on.
fn unpack(path: &Path) -> io::Result<PathBuf> {
    let beside = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let bytes = reading::bytes(path)?;
    let top = top_of(&bytes)?;
    let mut place = beside.to_owned();
    for number in 2.. {
        if !place.join(&top).exists() {
            break;
        }
        if is_unpacked(&bytes, &place)? {
            return Ok(place.join(top));
        }
        place = beside.join(format!("{}.{number}", top.display()));
    }
    let folder = place.join(&top);
    match fs::create_dir_all(&place).and_then(|()| unpack_into(&bytes, &place)) {
        Err(error) if matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem) => {
            let elsewhere = tempfile::Builder::new().prefix("crm-history-").tempdir()?.keep();
            unpack_into(&bytes, &elsewhere)?;
            Ok(elsewhere.join(top))
        }
        done => done.map(|()| folder),
    }
}

/// Whether a directory has all files of an archive, with the same content.
fn is_unpacked(bytes: &[u8], folder: &Path) -> io::Result<bool> {
    for entry in tar::Archive::new(bytes).entries()? {
        let mut entry = entry?;
        let name = entry.path()?.into_owned();
        if !entry.header().entry_type().is_file() || name.components().any(|part| part == Component::ParentDir) {
            continue;
        }
        let mut content = Vec::new();
        entry.read_to_end(&mut content)?;
        if !fs::read(folder.join(name.strip_prefix("/").unwrap_or(&name))).is_ok_and(|found| found == content) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The top directory in the archive.
fn top_of(bytes: &[u8]) -> io::Result<PathBuf> {
    let none = || io::Error::new(io::ErrorKind::InvalidData, "not a report: expected a directory or an archive of one");
    for entry in tar::Archive::new(bytes).entries()? {
        let path = entry.map_err(|_| none())?.path()?.into_owned();
        let mut names = path.components().filter_map(|part| match part {
            Component::Normal(name) => Some(name),
            _ => None,
        });
        if let (Some(top), Some(_)) = (names.next(), names.next()) {
            return Ok(PathBuf::from(top));
        }
    }
    Err(none())
}

/// Unpacks only files and directories. Reports have no links, and a forged one could lead anywhere.
fn unpack_into(bytes: &[u8], folder: &Path) -> io::Result<()> {
    for entry in tar::Archive::new(bytes).entries()? {
        let mut entry = entry?;
        if entry.header().entry_type().is_file() || entry.header().entry_type().is_dir() {
            entry.unpack_in(folder)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_of_the_same_name_is_read_anew() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("outage.tar");
        for cib in ["<cib epoch='1'/>", "<cib epoch='2'/>", "<cib epoch='2'/>"] {
            let (mut archive, mut header) = (tar::Builder::new(Vec::new()), tar::Header::new_gnu());
            header.set_size(cib.len() as u64);
            header.set_mode(0o600);
            archive.append_data(&mut header, "outage/n1/cib.xml", cib.as_bytes()).unwrap();
            fs::write(&path, archive.into_inner().unwrap()).unwrap();
            assert_eq!(read(path.to_str().unwrap()).unwrap().cib.as_deref(), Some(cib));
        }
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 3, "the archive, and a folder for each content");
    }
}
