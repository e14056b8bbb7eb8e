//! What a node or remote host leaves for its next process on the same machine: its inventory, and whether the timer of
//! its watchdog runs.
//!
//! The file is beside the control socket, so usually in memory. It counts only until the machine boots, and is not
//! synchronised. Its lines are JSON: a header, then changes. A file that cannot be read, such as one of a later format,
//! means that anything may be active.

use super::json_line;
use crate::os::files::with_path;
use harness_file::Replacement;
use harness_node::supervisor::{Message, NodeState};
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

const FORMAT: u32 = 1;
/// The file is rewritten after so many changes.
const CHANGES: usize = 1024;

#[derive(Default, Serialize, Deserialize)]
struct Header {
    format: u32,
    boot: String,
    process: u32,
    watchdog: Option<(PathBuf, Duration)>,
    incomplete: bool,
}

/// The file in which a node records its active resources and its watchdog.
pub struct Record {
    path: PathBuf,
    header: Header,
    state: NodeState,
    file: Option<File>,
    changes: usize,
}

/// Changes with each boot (random(4)).
fn boot_id() -> String {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default().trim().to_owned()
}

fn path_of(socket: &Path) -> PathBuf {
    socket.with_added_extension("active")
}

/// Where the running agents of the node or remote host with this control socket are recorded.
pub(crate) fn agents_directory(socket: &Path) -> PathBuf {
    path_of(socket).with_extension("agents")
}

/// The header and the other lines of a file of this boot.
fn open(path: &Path) -> io::Result<(Header, io::Lines<BufReader<File>>)> {
    let mut lines = BufReader::new(File::open(path)?).lines();
    let header: Header = serde_json::from_slice(lines.next().transpose()?.unwrap_or_default().as_bytes())?;
    // A reboot has ended all resources and reset the watchdog, whatever the format of the file.
    // An id that could not be read proves none.
    let boot = boot_id();
    if header.boot != boot && !header.boot.is_empty() && !boot.is_empty() {
        return Err(ErrorKind::NotFound.into());
    }
    if header.format == FORMAT { Ok((header, lines)) } else { Err(ErrorKind::InvalidData.into()) }
}

/// The process that has last begun to serve as the node with this socket.
pub(super) fn owner(socket: &Path) -> Option<u32> {
    open(&path_of(socket)).ok().map(|(header, _)| header.process)
}

impl Record {
    /// Reads the record of the node with this control socket. `restarted` says that there should be one.
    pub fn read(socket: &Path, restarted: bool) -> Record {
        let (header, state) = Default::default();
        let mut record = Record { path: path_of(socket), header, state, file: None, changes: 0 };
        if let Err(error) = record.load() {
            // Only a missing file at a first start proves that nothing is active.
            record.header.incomplete = restarted || error.kind() != ErrorKind::NotFound;
        }
        record
    }

    fn load(&mut self) -> io::Result<()> {
        let (header, lines) = open(&self.path)?;
        self.header = header;
        for line in lines {
            self.state.apply(serde_json::from_slice(line?.as_bytes())?);
        }
        Ok(())
    }

    /// The timeout of this watchdog, if an earlier process has left it running.
    pub fn running_watchdog(&self, device: &Path) -> Option<Duration> {
        self.header.watchdog.as_ref().filter(|(path, _)| path == device).map(|(_, timeout)| *timeout)
    }

    /// Whether earlier processes have surely left no resource active.
    pub fn is_empty(&self) -> bool {
        self.is_complete() && self.state.resources().next().is_none()
    }

    pub(crate) fn is_complete(&self) -> bool {
        !self.header.incomplete
    }

    pub(crate) fn state(&self) -> &NodeState {
        &self.state
    }

    /// From here on it is the record of this process.
    pub(crate) fn claim(&mut self, watchdog: Option<(PathBuf, Duration)>) -> io::Result<()> {
        let (process, incomplete) = (std::process::id(), self.header.incomplete);
        self.header = Header { format: FORMAT, boot: boot_id(), process, watchdog, incomplete };
        self.rewrite()
    }

    /// The node has left cleanly, and stopped its watchdog. Only the resources that it leaves running stay recorded.
    pub(super) fn close(mut self) {
        self.state.apply(Message::WatchdogFencing(false));
        // A record that stays only makes the next process more careful.
        let _ = if self.state.resources().next().is_none() { fs::remove_file(&self.path) } else { self.claim(None) };
    }

    pub(crate) fn note(&mut self, message: &Message) -> io::Result<()> {
        if !message.is_recorded() {
            return Ok(());
        }
        self.state.apply(message.clone());
        self.changes += 1;
        let line = json_line(message)?;
        // An earlier line may have the value that has become a secret.
        let has_secret = String::from_utf8_lossy(&line).contains("\"lrm://\"");
        let appended = !has_secret
            && self.changes < CHANGES
            && self.file.as_mut().is_some_and(|file| file.write_all(&line).is_ok());
        if appended { Ok(()) } else { self.rewrite() }
    }

    /// Drops the lines of resources that have stopped, whose parameters may be passwords.
    pub(super) fn compact(&mut self) -> io::Result<()> {
        if self.changes == 0 { Ok(()) } else { self.rewrite() }
    }

    fn rewrite(&mut self) -> io::Result<()> {
        (self.file, self.changes) = (None, 0);
        let written = self.write_whole().map_err(|error| {
            // An empty file needs no space, and is not mistaken for the truth.
            let _ = File::create(&self.path);
            with_path(&self.path, &error)
        });
        self.file = Some(written?);
        Ok(())
    }

    fn write_whole(&self) -> io::Result<File> {
        let mut text = json_line(&self.header)?;
        for message in self.state.replay() {
            text.extend(json_line(&message)?);
        }
        // Only its owner can read such a file. Parameters may be passwords.
        let new = Replacement::new(&self.path, 0o600)?;
        new.file().write_all(&text)?;
        new.rename()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_1_is_read_and_written() {
        let header =
            r#"{"format":1,"boot":"BOOT","process":9,"watchdog":["d",{"secs":5,"nanos":0}],"incomplete":false}"#;
        let agent = r#"{"standard":"Ocf","provider":"p","type_name":"A"}"#;
        let active = format!(r#"{{"Active":["db",{{"agent":{agent},"parameters":{{"a":"b"}},"promoted":true}}]}}"#);
        let text = [&header.replace("BOOT", &boot_id()), r#"{"WatchdogFencing":true}"#, &active, ""].join("\n");
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("s");
        fs::write(path_of(&socket), format!("{text}{}", r#"{"Inactive":"web"}"#)).unwrap();
        Record::read(&socket, true).rewrite().unwrap();
        assert_eq!(fs::read_to_string(path_of(&socket)).unwrap(), text);
    }

    #[test]
    fn a_password_leaves_the_file_when_it_becomes_a_secret_or_its_resource_has_stopped() {
        let directory = tempfile::tempdir().unwrap();
        let mut record = Record::read(&directory.path().join("s"), false);
        record.claim(None).unwrap();
        let active = |value: &str| {
            let agent = agents::standard::AgentName::ocf("test", "A");
            let resource = serde_json::json!({"agent": agent, "parameters": {"passwd": value}, "promoted": false});
            serde_json::from_value(serde_json::json!({"Active": ["db", resource]})).unwrap()
        };
        let has_password = |record: &Record| fs::read_to_string(&record.path).unwrap().contains("s3cret");
        [active("s3cret"), active("lrm://")].iter().for_each(|it| record.note(it).unwrap());
        assert!(!has_password(&record));
        [active("s3cret"), Message::Inactive("db".into())].iter().for_each(|it| record.note(it).unwrap());
        record.compact().unwrap();
        assert!(!has_password(&record));
    }

    #[test]
    fn only_running_resources_outlast_a_clean_exit() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("s");
        let agent = agents::standard::AgentName::ocf("test", "A");
        let active = serde_json::json!({"Active": ["db", {"agent": agent, "parameters": {}, "promoted": false}]});
        for (message, left) in [(serde_json::from_value(active).unwrap(), 1), (Message::Inactive("db".into()), 0)] {
            let mut record = Record::read(&socket, false);
            record.claim(Some(("dog".into(), Duration::from_secs(5)))).unwrap();
            record.note(&message).unwrap();
            record.close();
            let next = Record::read(&socket, false);
            assert_eq!((next.state.resources().count(), next.header.watchdog), (left, None));
            assert_eq!(next.path.exists(), left > 0);
        }
    }

    #[test]
    fn a_record_counts_until_the_next_boot_and_only_if_it_is_whole() {
        let directory = tempfile::tempdir().unwrap();
        let (socket, device, timeout) = (directory.path().join("s"), Path::new("dog"), Duration::from_secs(5));
        let found = |restarted| {
            let record = Record::read(&socket, restarted);
            (record.state.resources().count(), record.is_complete(), record.running_watchdog(device))
        };
        assert_eq!((found(false), found(true)), ((0, true, None), (0, false, None)));
        let mut record = Record::read(&socket, false);
        record.claim(Some((device.to_owned(), timeout))).unwrap();
        let agent = agents::standard::AgentName::ocf("test", "A");
        let active = serde_json::json!({"Active": ["db", {"agent": agent, "parameters": {}, "promoted": false}]});
        let active = serde_json::from_value(active).unwrap();
        (0..=CHANGES).for_each(|_| record.note(&active).unwrap());
        assert_eq!(found(true), (1, true, Some(timeout)));
        let text = fs::read_to_string(&record.path).unwrap();
        assert_eq!(text.lines().count(), 3, "it does not grow for ever");
        fs::write(&record.path, &text[..text.len() - 5]).unwrap();
        assert_eq!(found(false), (1, false, Some(timeout)));
        fs::write(&record.path, text.replace(&boot_id(), "earlier")).unwrap();
        assert_eq!(found(false), (0, true, None));
    }
}
