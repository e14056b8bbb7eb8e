//! Writes the log of a node to terminal, file and syslog, as the section `logging` says, in the formats that monitoring
//! programs expect [HC-11.2].

use crate::cluster::Printer;
use harness_drive::node::kind_of;
use harness_node::timeline::{Kind, Line};
use nix::syslog::{Facility, LogFlags, Priority, Severity};
use std::collections::BTreeMap;
use std::ffi::CStr;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use totem_core::config::{Config, Destinations};
use totem_core::quorum::{Level, LogLine};

/// The program names in lines about the ring, and in lines about the cluster above it. Monitoring programs look for
/// these.
const RING: &CStr = c"corosync";
const CLUSTER: &CStr = c"pacemaker-controld";
/// The subsystem in `logger_subsys` for lines about the cluster.
const CLUSTER_SUBSYSTEM: &str = "NODE";

/// The format of lines on the terminal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Terminal {
    /// The node's own format: time, kind, node, text.
    Node,
    /// The format of Corosync: time, priority, subsystem, text.
    Ring,
    /// No lines on the terminal.
    Silent,
}

pub(crate) struct Logger {
    config: Config,
    terminal_format: Terminal,
    verbose: bool,
    host: String,
    terminal: Option<Printer>,
    syslog: Option<Printer>,
    files: BTreeMap<String, Printer>,
    destinations: BTreeMap<String, Destinations>,
}

impl Logger {
    /// Opens the log. With `verbose`, the terminal shows details whatever the configuration says. Returns messages
    /// about files that cannot be written.
    pub(crate) fn open(config: &Config, terminal_format: Terminal, verbose: bool) -> (Logger, Vec<String>) {
        let host = nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok()).unwrap_or_default();
        let mut book = Logger {
            config: config.clone(),
            terminal_format,
            verbose,
            host,
            terminal: None,
            syslog: None,
            files: BTreeMap::new(),
            destinations: BTreeMap::new(),
        };
        let main = book.destinations_of("MAIN");
        let problem = main.file.and_then(|(path, _)| match LogFile::at(&path).open() {
            Ok(_) => None,
            Err(error) => {
                Some(format!("logging.logfile: {path} cannot be written, and is tried again with every line: {error}"))
            }
        });
        (book, problem.into_iter().collect())
    }

    /// Takes over another configuration.
    pub(crate) fn reconfigure(&mut self, config: &Config) {
        self.config = config.clone();
        self.destinations.clear();
        self.files.clear();
    }

    fn destinations_of(&mut self, subsystem: &str) -> Destinations {
        if let Some(known) = self.destinations.get(subsystem) {
            return known.clone();
        }
        let read = Destinations::of(&self.config.map, subsystem);
        self.destinations.insert(subsystem.to_owned(), read.clone());
        read
    }

    /// Writes a line of the ring and its services.
    pub(crate) fn ring(&mut self, line: &LogLine) {
        let text = policy_core::display::report::printable(&line.text);
        let priority = priority(line.level);
        let to = self.destinations_of(line.subsystem);
        let subsystem = format!("[{:<6}]", line.subsystem);
        self.write(
            &to,
            priority,
            RING,
            &format!("{:<7} {subsystem} {text}", word(priority)),
            &format!("  {subsystem} {text}"),
        );
        let kind = kind_of(line.level);
        match self.terminal_format {
            Terminal::Ring if self.verbose || to.debug || priority < 7 => {
                let time = self.time("%b %d %T");
                self.show(&to, &format!("{time}{:<7} {subsystem} {text}", word(priority)));
            }
            Terminal::Node if self.verbose || to.debug || kind != Kind::Detail => {
                let host = self.config.local_node().name.clone().unwrap_or_else(|| self.host.clone());
                self.tell(&to, kind, &host, &format!("[{}] {text}", line.subsystem));
            }
            _ => {}
        }
    }

    /// Writes a line of the node.
    pub(crate) fn node(&mut self, level: Level, line: &Line) {
        let text = policy_core::display::report::printable(&line.text);
        let priority = priority(level);
        let to = self.destinations_of(CLUSTER_SUBSYSTEM);
        let entry = format!(" {}: {text}", word(priority));
        self.write(&to, priority, CLUSTER, &entry, &entry);
        if line.kind != Kind::Detail || self.verbose || to.debug {
            self.tell(&to, line.kind, line.node.as_deref().unwrap_or("-"), &text);
        }
    }

    /// Logs a line to file and syslog only, if the terminal already has it.
    pub(crate) fn note(&mut self, level: Level, text: &str) {
        let shown = std::mem::replace(&mut self.terminal_format, Terminal::Silent);
        self.main(level, text);
        self.terminal_format = shown;
    }

    /// Writes a warning of a node that starts. Standard error has it, too, whatever the configuration says, unless the
    /// systemd journal would have it twice.
    pub(crate) fn warn(&mut self, text: &str) {
        if !(self.destinations_of("MAIN").syslog.is_some() && is_journal()) {
            eprintln!("node: {text}");
        }
        self.note(Level::Warning, text);
    }

    /// Writes a line about the program itself.
    pub(crate) fn main(&mut self, level: Level, text: impl Into<String>) {
        self.ring(&LogLine { level, subsystem: "MAIN", text: text.into() });
    }

    fn tell(&mut self, to: &Destinations, kind: Kind, node: &str, text: &str) {
        let time = self.time("%F %T");
        let gap = if time.is_empty() { "" } else { " " };
        self.show(to, &format!("{time}{gap}{:<10} {node:<10} {text}", kind.name()));
    }

    fn show(&mut self, to: &Destinations, line: &str) {
        // Otherwise the systemd journal would have the line twice, because it also gets syslog.
        if to.to_stderr && !(to.syslog.is_some() && is_journal()) {
            let terminal_format = self.terminal_format;
            let terminal = self.terminal.get_or_insert_with(|| match terminal_format {
                Terminal::Ring => Printer::to(io::stderr()),
                Terminal::Node | Terminal::Silent => Printer::start(),
            });
            terminal.print(line);
        }
    }

    /// Writes to the file and to syslog.
    fn write(&mut self, to: &Destinations, priority: u8, program: &'static CStr, in_file: &str, in_syslog: &str) {
        let name = program.to_str().unwrap_or_default();
        if let Some((path, least)) = &to.file
            && priority <= *least
        {
            let time = self.time("%b %d %T");
            let line = format!("{time}[{}] {} {name} {in_file}", std::process::id(), self.host);
            self.files.entry(path.clone()).or_insert_with(|| Printer::to(LogFile::at(path))).print(&line);
        }
        if let Some((facility, least)) = &to.syslog
            && priority <= *least
        {
            let line = format!("{facility} {priority} {name} {in_syslog}");
            self.syslog.get_or_insert_with(|| Printer::to(Syslog)).print(&line);
        }
    }

    /// The time in the format that `timestamp` asks for, followed by a blank.
    fn time(&self, format: &str) -> String {
        let fraction = match self.config.logging.timestamp.as_str() {
            "off" => return String::new(),
            "on" => "",
            _ => "%.3f",
        };
        jiff::ZonedDateTime::now().strftime(&format!("{format}{fraction} ")).to_string()
    }
}

/// The number of a level in syslog.
fn priority(level: Level) -> u8 {
    match level {
        Level::Critical => 2,
        Level::Error => 3,
        Level::Warning => 4,
        Level::Notice => 5,
        Level::Info => 6,
        Level::Debug => 7,
    }
}

/// The word for a priority in a log file.
fn word(priority: u8) -> &'static str {
    ["emerg", "alert", "crit", "error", "warning", "notice", "info", "debug"][usize::from(priority.min(7))]
}

/// Whether standard output goes to the systemd journal.
fn is_journal() -> bool {
    let own = || fs::metadata("/proc/self/fd/1").ok().map(|data| format!("{}:{}", data.dev(), data.ino()));
    std::env::var("JOURNAL_STREAM").is_ok_and(|stream| own().as_deref() == Some(&stream))
}

/// A log file, which other programs may move away or truncate at any time.
struct LogFile {
    path: PathBuf,
    open: Option<File>,
}

impl LogFile {
    fn at(path: impl AsRef<Path>) -> LogFile {
        LogFile { path: path.as_ref().to_owned(), open: None }
    }

    /// Opens the file with this name. If it is gone, the file and its directory are made again.
    fn open(&mut self) -> io::Result<&mut File> {
        let same = |file: &File| {
            let (open, there) = (file.metadata().ok()?, fs::metadata(&self.path).ok()?);
            Some((open.dev(), open.ino()) == (there.dev(), there.ino()))
        };
        if !self.open.as_ref().and_then(same).unwrap_or(false) {
            if let Some(folder) = self.path.parent().filter(|folder| !folder.exists()) {
                fs::DirBuilder::new().recursive(true).mode(0o755).create(folder)?;
            }
            self.open = None;
            let file = OpenOptions::new().append(true).create(true).mode(0o640).open(&self.path)?;
            return Ok(self.open.insert(file));
        }
        self.open.as_mut().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

impl Write for LogFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.open()?.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes lines that begin with facility, priority and program to syslog.
struct Syslog;

impl Write for Syslog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for line in String::from_utf8_lossy(bytes).lines() {
            let (facility, priority, program, text) = parts(line).unwrap_or((Facility::LOG_DAEMON, 4, RING, line));
            nix::syslog::openlog(Some(program), LogFlags::LOG_PID, facility)?;
            let severity = [
                Severity::LOG_EMERG,
                Severity::LOG_ALERT,
                Severity::LOG_CRIT,
                Severity::LOG_ERR,
                Severity::LOG_WARNING,
                Severity::LOG_NOTICE,
                Severity::LOG_INFO,
                Severity::LOG_DEBUG,
            ][usize::from(priority.min(7))];
            nix::syslog::syslog(Priority::new(severity, facility), text)?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn parts(line: &str) -> Option<(Facility, u8, &'static CStr, &str)> {
    let mut parts = line.splitn(4, ' ');
    let facility = match parts.next()? {
        "auth" | "authpriv" => Facility::LOG_AUTH,
        "kern" => Facility::LOG_KERN,
        "local0" => Facility::LOG_LOCAL0,
        "local1" => Facility::LOG_LOCAL1,
        "local2" => Facility::LOG_LOCAL2,
        "local3" => Facility::LOG_LOCAL3,
        "local4" => Facility::LOG_LOCAL4,
        "local5" => Facility::LOG_LOCAL5,
        "local6" => Facility::LOG_LOCAL6,
        "local7" => Facility::LOG_LOCAL7,
        "lpr" => Facility::LOG_LPR,
        "mail" => Facility::LOG_MAIL,
        "news" => Facility::LOG_NEWS,
        "syslog" => Facility::LOG_SYSLOG,
        "user" => Facility::LOG_USER,
        "uucp" => Facility::LOG_UUCP,
        _ => Facility::LOG_DAEMON,
    };
    let priority = u8::from_str(parts.next()?).ok()?;
    let program = if parts.next()? == "corosync" { RING } else { CLUSTER };
    Some((facility, priority, program, parts.next()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use totem_core::config::{Host, Mode};

    fn config(logging: &str) -> Config {
        let text = format!(
            "totem {{\nversion: 2\ntransport: udpu\n\
             }}\nnodelist {{\nnode {{\nnodeid: 1\n\
             name: a\nring0_addr: 127.0.0.1\n\
             }}\n}}\nlogging {{\nto_syslog: no\n\
             to_stderr: no\n{logging}\n}}\n"
        );
        Config::read(&text, Mode::Legacy, &Host::new("a", [])).unwrap()
    }

    fn line(kind: Kind, text: &str) -> Line {
        Line { time: Duration::ZERO, node: None, kind, text: text.to_owned() }
    }

    #[test]
    fn files_have_the_lines_that_monitors_look_for() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("cluster/corosync.log");
        let log = format!("to_logfile: yes\nlogfile: {}\ntimestamp: off", path.display());
        let (mut book, problem) = Logger::open(&config(&log), Terminal::Node, false);
        assert_eq!(problem, [""; 0]);
        let formed = "A new membership (1.2f) was formed. Members left: 2";
        book.ring(&LogLine { level: Level::Notice, subsystem: "TOTEM", text: formed.to_owned() });
        book.ring(&LogLine { level: Level::Debug, subsystem: "TOTEM", text: "entering GATHER".to_owned() });
        book.node(Level::Notice, &line(Kind::Resource, "web started"));
        book.node(Level::Debug, &line(Kind::Detail, "of no interest"));
        let host = book.host.clone();
        drop(book);
        let begin = format!("[{}] {host}", std::process::id());
        let expected =
            format!("{begin} corosync notice  [TOTEM ] {formed}\n{begin} pacemaker-controld  notice: web started\n");
        assert_eq!(fs::read_to_string(&path).unwrap(), expected);
    }

    #[test]
    fn a_file_that_was_moved_away_is_made_anew() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ring.log");
        let mut log = LogFile::at(&path);
        log.write_all(b"one\n").unwrap();
        fs::rename(&path, folder.path().join("ring.log.1")).unwrap();
        log.write_all(b"two\n").unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "two\n");
        assert!(LogFile::at("/proc/none/ring.log").open().is_err());
    }

    #[test]
    fn syslog_lines_are_taken_apart() {
        let (facility, priority, program, text) = parts("local4 5 corosync   [TOTEM ] A new membership").unwrap();
        assert_eq!((facility, priority, program, text), (Facility::LOG_LOCAL4, 5, RING, "  [TOTEM ] A new membership"));
        assert!(parts("(3 lines are missing here: the output was blocked)").is_none());
    }
}
