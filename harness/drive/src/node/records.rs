//! Reads the node's journal, saved inputs and configuration for tools and other nodes, in parts, by threads that may
//! wait.

use super::Eraser;
use super::enabled_units::UnitSource;
use super::workers::Workers;
use bzip2::Compression;
use bzip2::write::BzEncoder;
use harness_node::journal::{Filter, Reader};
use harness_node::{LARGEST_PART, RecordPart, RecordQuestion, Wanted};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// The most text in one part before compression, which makes a journal ten times smaller.
const TEXT: usize = 6 * LARGEST_PART;

/// The paths of the records that can be read.
#[derive(Clone, Debug, Default)]
pub struct RecordPaths {
    /// The journal.
    pub journal: Option<PathBuf>,
    /// Inputs of decisions.
    pub inputs: Option<PathBuf>,
    /// `corosync.conf`.
    pub conf: Option<PathBuf>,
    /// Knows which secrets are erased. The driver sets it.
    pub eraser: Option<Eraser>,
    /// Finds enabled units. The driver sets it.
    pub units: Option<UnitSource>,
}

/// A saved input, as `inputs` lists it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct InputRow {
    /// The input's name, such as `pe-input-31`.
    pub name: String,
    /// When the input was written: milliseconds since 1970.
    pub time: i64,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RecordError {
    #[error("this node keeps no {0}")]
    NotKept(String),
    #[error("{name}: {error}")]
    Read { name: String, error: io::Error },
}

impl RecordPaths {
    /// Reads the part that a question asks for.
    pub(crate) fn read(&self, question: &RecordQuestion) -> Result<RecordPart, RecordError> {
        let none = |what: &str| Err(RecordError::NotKept(what.to_owned()));
        let found = match (question.name.as_str(), self) {
            ("events", RecordPaths { journal: Some(directory), .. }) => events(directory, question),
            ("events", _) => return none("journal"),
            ("inputs", RecordPaths { inputs: Some(directory), .. }) => inputs(directory, question),
            ("corosync.conf", RecordPaths { conf: Some(path), .. }) => text(&configuration(path), question.after),
            (Eraser::RECORD, RecordPaths { eraser: Some(eraser), .. }) => text(&eraser.report(), question.after),
            (harness_node::risks::units::RECORD, RecordPaths { units: Some(units), .. }) => {
                text(&serde_json::to_string(&units.read()).expect("texts"), question.after)
            }
            ("system", _) => text(&system(), question.after),
            (name, RecordPaths { inputs: Some(directory), .. }) if is_input(name) => {
                piece(&directory.join(format!("{name}.bz2")), question.after)
            }
            ("inputs", _) => return none("scheduler inputs"),
            (name, _) => return none(&format!("'{name}'")),
        };
        found.map_err(|error| RecordError::Read { name: question.name.clone(), error })
    }
}

/// Whether a name is of the kind `pe-input-31`. Anything else could be a path to other files.
fn is_input(name: &str) -> bool {
    let number = name.strip_prefix("pe-").and_then(|rest| rest.split_once('-'));
    number.is_some_and(|(series, number)| {
        matches!(series, "input" | "warn" | "error") && !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit())
    })
}

fn packed(text: &[u8], next: Option<u64>) -> io::Result<RecordPart> {
    let mut packed = BzEncoder::new(Vec::new(), Compression::best());
    packed.write_all(text)?;
    Ok(RecordPart::new(packed.finish()?, true, next))
}

/// Lines of the journal. The place to continue is the number of an entry.
fn events(directory: &Path, question: &RecordQuestion) -> io::Result<RecordPart> {
    let filter = Filter::default().period(question.from, question.to);
    let (mut lines, mut next) = (String::new(), None);
    if !directory.exists() {
        // The disk has been full since the node started.
        return packed(&[], next);
    }
    Reader::open(directory).behind(question.after)?.within(&filter).each(|entry| {
        if entry.number <= question.after || !filter.admits(&entry) {
            return true;
        }
        if lines.len() >= TEXT {
            next = Some(entry.number - 1);
            return false;
        }
        lines.push_str(&entry.line());
        true
    })?;
    packed(lines.as_bytes(), next)
}

/// The saved inputs of that time, one on each line.
fn inputs(directory: &Path, question: &RecordQuestion) -> io::Result<RecordPart> {
    let mut rows = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_str().and_then(|name| name.strip_suffix(".bz2")).map(str::to_owned);
        let Some(name) = name.filter(|name| is_input(name)) else { continue };
        let written = entry.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        let time = i64::try_from(written.as_millis()).unwrap_or(i64::MAX);
        if question.from.is_none_or(|from| time >= from) && question.to.is_none_or(|to| time < to) {
            rows.push(InputRow { name, time });
        }
    }
    rows.sort_by(|a, b| (a.time, &a.name).cmp(&(b.time, &b.name)));
    let line = |row: &InputRow| serde_json::to_string(row).expect("text and a number") + "\n";
    text(&rows.iter().map(line).collect::<String>(), question.after)
}

/// A part of a text that is computed again for each question.
fn text(text: &str, after: u64) -> io::Result<RecordPart> {
    let rest = text.as_bytes().get(usize::try_from(after).unwrap_or(usize::MAX)..).unwrap_or_default();
    let piece = &rest[..rest.len().min(TEXT)];
    packed(piece, (piece.len() < rest.len()).then_some(after + piece.len() as u64))
}

/// A part of a file, unchanged.
fn piece(path: &Path, after: u64) -> io::Result<RecordPart> {
    let mut file = File::open(path)?;
    let length = file.metadata()?.len();
    file.seek(SeekFrom::Start(after))?;
    let mut content = Vec::new();
    file.take(LARGEST_PART as u64).read_to_end(&mut content)?;
    let end = after + content.len() as u64;
    let next = (end < length && !content.is_empty()).then_some(end);
    Ok(RecordPart::new(content, false, next))
}

/// `corosync.conf` without the key that it may hold.
fn configuration(path: &Path) -> String {
    let text = fs::read(path).unwrap_or_else(|error| format!("# {}: {error}\n", path.display()).into());
    // Comments may be in any code page, and UTF-16 must not hide the key.
    let text = String::from_utf8_lossy(&text).replace('\0', "");
    let secret = |line: &&str| line.split(':').next().is_some_and(|key| key.trim().eq_ignore_ascii_case("key"));
    text.lines().filter(|line| !secret(line)).map(|line| format!("{line}\n")).collect()
}

/// Facts about the machine that help to explain a failure.
fn system() -> String {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default().trim_end().to_owned();
    let release = read("/etc/os-release");
    let release =
        release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME=")).unwrap_or("unknown").trim_matches('"');
    let memory = read("/proc/meminfo").lines().take(3).collect::<Vec<_>>().join("\n");
    format!(
        "Metronome {}\nSystem: {release}\nKernel: {}\nUptime and idle seconds: {}\nLoad: {}\n{memory}\n",
        env!("CARGO_PKG_VERSION"),
        read("/proc/sys/kernel/osrelease"),
        read("/proc/uptime"),
        read("/proc/loadavg"),
    )
}

/// A question of another node, with its answer.
pub(super) type Given = (Wanted, Result<RecordPart, RecordError>);

/// Answers questions of other nodes.
pub(super) struct Reading {
    give: UnboundedSender<Given>,
    given: UnboundedReceiver<Given>,
}

impl Default for Reading {
    fn default() -> Self {
        let (give, given) = unbounded_channel();
        Reading { give, given }
    }
}

impl Reading {
    /// Tells a worker to read it. [`next`](Reading::next) has the answer.
    pub(super) fn read(&self, paths: &RecordPaths, workers: &mut Workers, wanted: Wanted) {
        let (paths, give) = (paths.clone(), self.give.clone());
        workers.act(move || {
            let found = paths.read(&wanted.question);
            let _ = give.send((wanted, found));
        });
    }

    pub(super) async fn next(&mut self) -> Option<Given> {
        self.given.recv().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bzip2::read::BzDecoder;
    use harness_node::journal::{Entry, Kind, Limits, Writer};

    /// The content of all parts, and their number.
    fn all(paths: &RecordPaths, name: &str) -> (String, usize) {
        let (mut text, mut after, mut parts) = (String::new(), Some(0), 0);
        while let Some(place) = after {
            let part = paths.read(&RecordQuestion::new(name).after(place)).unwrap();
            assert!(part.content.len() <= LARGEST_PART);
            BzDecoder::new(&part.content[..]).read_to_string(&mut text).unwrap();
            after = part.next;
            parts += 1;
        }
        (text, parts)
    }

    #[test]
    fn a_journal_is_read_in_parts() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = Writer::open(directory.path(), Limits::new(100_000, 100)).unwrap();
        (0..60).for_each(|_| writer.write(Entry::new("n1", Kind::Engine, &"=".repeat(8_000))));
        drop(writer);
        let (text, parts) =
            all(&RecordPaths { journal: Some(directory.path().to_owned()), ..RecordPaths::default() }, "events");
        assert!(parts > 1);
        let numbers: Vec<u64> = text.lines().map(|line| Entry::read(line).unwrap().number).collect();
        assert!(numbers.into_iter().eq(1..=60));
    }

    #[test]
    fn nothing_is_read_but_what_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("pe-warn-3.bz2"), "x").unwrap();
        fs::write(directory.path().join("secret"), "x").unwrap();
        fs::write(directory.path().join("conf"), "totem {\n  key: abc\n  version: 2\n}\n").unwrap();
        let place = |name: &str| Some(directory.path().join(name));
        let paths = RecordPaths { inputs: place(""), conf: place("conf"), ..RecordPaths::default() };
        let read = |name: &str| paths.read(&RecordQuestion::new(name));
        assert_eq!(read("pe-warn-3").unwrap().content, b"x");
        for name in ["secret", "../secret", "pe-input-../secret", "pe-warn-", "events"] {
            assert!(read(name).is_err(), "{name}");
        }
        assert_eq!(all(&paths, "corosync.conf").0, "totem {\n  version: 2\n}\n");
        assert!(all(&paths, "inputs").0.starts_with(r#"{"name":"pe-warn-3","time":"#));
    }
}
