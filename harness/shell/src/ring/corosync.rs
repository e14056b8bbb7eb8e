//! `corosync`: runs a ring member in the place of Corosync, with its name, options and local sockets [QG-14].

use super::conf::{self, Conf, Refused};
use super::logger::{Logger, Terminal};
use super::member::{End, MemberOptions, drive, listen};
use crate::command_line::getopt::{self, Word};
use crate::command_line::{flag, valued};
use harness_drive::control::{Client, socket_path};
use harness_drive::ring::RingError;
use harness_drive::{keys, priority, transport};
use rustix::fs::{FlockOperation, fcntl_lock};
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::thread;
use std::time::{Duration, Instant};
use totem_core::quorum::Level;

const TOOL: &str = "corosync";
/// The tool's options and help.
pub const OPTIONS: getopt::Tool = getopt::Tool {
    name: TOOL,
    about: "Runs a member of the ring for Pacemaker and other programs that use Corosync's libraries, or checks the \
        cluster's configuration",
    parameters: "",
    options: &[
        valued('c', "", "FILE", "the cluster's configuration (/etc/corosync/corosync.conf)"),
        flag('t', "", "check the configuration and start nothing"),
        flag('f', "", "stay in the foreground"),
        flag('v', "", "show the version"),
        // This option is for the process in the background.
        flag('B', "background", ""),
    ],
    notes: "",
};
/// The Corosync version that is reported to clients. This program has its features.
const LIKE: &str = "3.1.7";
const STATE: &str = "/var/lib/corosync";
const PID_FILE: &str = "/run/corosync.pid";
/// The exit status after another node has killed this one [QG-14.2].
const KILLED: u8 = 255;
/// How long a start in the background may take.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// `corosync`: check a configuration, or run a ring member with it.
pub fn corosync(args: &[String]) -> ExitCode {
    let words = match getopt::words(&OPTIONS, args) {
        Ok(words) => words,
        Err(error) => {
            eprint!("{error}\n{}", OPTIONS.usage());
            return ExitCode::from(1);
        }
    };
    let (mut path, mut here, mut check, mut detached) = ("/etc/corosync/corosync.conf".to_owned(), false, false, false);
    for word in words {
        match word {
            Word::Valued('c', file) => path = file,
            Word::Option('f') => here = true,
            Word::Option('t') => check = true,
            Word::Option('B') => (here, detached) = (true, true),
            Word::Option('v') => {
                println!(
                    "Corosync Cluster Engine, version '{LIKE}'\n\
                     Metronome {} in its place\n\nAvailable crypto models: nss openssl metronome",
                    env!("CARGO_PKG_VERSION")
                );
                return ExitCode::SUCCESS;
            }
            _ => {}
        }
    }
    start(Path::new(&path), check, here, detached).unwrap_or_else(|refused| end(&refused))
}

fn start(path: &Path, check: bool, here: bool, detached: bool) -> Result<ExitCode, Refused> {
    let conf = conf::read(path, None)?;
    keys::protection(&conf.config).map_err(|error| Refused::new(error.to_string(), 8))?;
    if check {
        transport::check_addresses(&conf.config).map_err(|error| Refused::new(error.to_string(), 8))?;
        conf.remarks.iter().for_each(|remark| say("warning", remark));
        say("notice", "Corosync Cluster Engine exiting normally");
        return Ok(ExitCode::SUCCESS);
    }
    if !here {
        // The lock is released here, so that the process in the background can take it.
        drop(only_one()?);
        return go_to_background(path);
    }
    if detached {
        crate::startup::name_process(TOOL);
        // This cannot fail, because a new process leads no process group.
        let _ = rustix::process::setsid();
    }
    run(path, &conf)
}

/// Prints a line in the format of the log on the terminal.
fn say(level: &str, text: &str) {
    let time = jiff::ZonedDateTime::now().strftime("%b %d %T%.3f");
    eprintln!("{time} {level:<7} [MAIN  ] {text}");
}

fn end(refused: &Refused) -> ExitCode {
    let Refused { text, status, .. } = refused;
    // Errors from reading the file come before there is a log.
    if refused.is_unreadable {
        eprintln!("{text}");
    } else {
        say("error", text);
        say("error", &format!("Corosync Cluster Engine exiting with status {status}"));
    }
    ExitCode::from(*status)
}

/// Makes sure that this is the only instance on this machine. No other process can lock the PID file while this one has
/// it open.
fn only_one() -> Result<Option<File>, Refused> {
    // If the user may not write there, only the control socket prevents a second instance.
    let Ok(mut file) = OpenOptions::new().write(true).create(true).truncate(false).open(PID_FILE) else {
        return Ok(None);
    };
    // Corosync takes this kind of lock, which does not see one of flock(2).
    if fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive).is_err() {
        let text = "Another Corosync instance is already running.".to_owned();
        return Err(Refused::new(text, 18));
    }
    let _ = file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id()));
    Ok(Some(file))
}

fn run(path: &Path, conf: &Conf) -> Result<ExitCode, Refused> {
    let wrong = |error: &dyn std::fmt::Display| Refused::new(error.to_string(), 15);
    let only = only_one()?;
    let (mut log, problem) = Logger::open(&conf.config, Terminal::Ring, false);
    log.main(Level::Notice, format!("Corosync Cluster Engine ('Metronome {}') starting up", env!("CARGO_PKG_VERSION")));
    conf.remarks.iter().chain(&problem).for_each(|remark| log.main(Level::Warning, remark.as_str()));
    let signals = listen().map_err(|error| wrong(&error))?;
    priority::of_process(&conf.config).into_iter().for_each(|refused| log.main(Level::Warning, refused));
    // This thread is the ring's.
    priority::of_ring(&conf.config);
    let state = conf.config.map.get_str("system.state_dir").unwrap_or(STATE).to_owned();
    let mut options = MemberOptions::new(path, conf.clone(), state.into());
    (options.signals, options.log) = (Some(signals), Some(log));
    let end = drive(options).map_err(|error| match error.downcast_ref() {
        Some(RingError::Store { .. }) => Refused { status: 21, ..wrong(&error) },
        _ => wrong(&error),
    })?;
    if only.is_some() {
        let _ = std::fs::remove_file(PID_FILE);
    }
    Ok(if end == End::Killed { ExitCode::from(KILLED) } else { ExitCode::SUCCESS })
}

/// Starts this program again without a terminal, and waits until tools can reach it.
fn go_to_background(path: &Path) -> Result<ExitCode, Refused> {
    let mut command = Command::new("/proc/self/exe");
    command.arg0(TOOL).args(["-B", "-c"]).arg(path);
    let started = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
    let mut child = started.map_err(|error| Refused::new(format!("cannot go to the background: {error}"), 4))?;
    let begin = Instant::now();
    while begin.elapsed() < START_TIMEOUT {
        if let Ok(Some(status)) = child.try_wait() {
            let status = status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(15);
            let text = "it exited immediately; start it with -f to see why".to_owned();
            return Err(Refused::new(text, status));
        }
        if Client::connect(&socket_path()).is_ok() {
            break;
        }
        thread::sleep(Duration::from_millis(50));
    }
    Ok(ExitCode::SUCCESS)
}
