//! Watchdogs that cannot be stopped (`nowayout`). After a node has left, its machine must not be reset, so a small
//! process keeps feeding the watchdog until the next node takes it over or the machine shuts down.

use crate::signals;
use harness_drive::node::Clock;
use harness_drive::supervisor::takeover::{self, TakeoverSocket};
use harness_drive::watchdog::Watchdog;
use std::io::{self, ErrorKind, Write};
use std::os::fd::IntoRawFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// The location of the feeder's takeover socket.
pub(super) fn place(state: &Path) -> PathBuf {
    state.join("watchdog")
}

/// Opens the watchdog for a node, and takes it over from a feeder process if there is one.
pub(super) fn open(device: &Path, timeout: Duration, state: &Path) -> io::Result<Watchdog> {
    let launched = (device.to_owned(), state.to_owned());
    let launch = move || launch(&launched.0, timeout, &launched.1);
    let opened = match Watchdog::open(device, timeout) {
        Err(error) if error.kind() == ErrorKind::ResourceBusy && takeover::ask(&place(state)) => {
            Watchdog::open(device, timeout)
        }
        opened => opened,
    };
    Ok(opened?.kept_by(Box::new(launch)))
}

/// Starts a feeder process. It opens the watchdog when its standard input closes, that is when this process exits.
fn launch(device: &Path, timeout: Duration, state: &Path) -> io::Result<()> {
    let mut command = Command::new("/proc/self/exe");
    command.arg0("metronome").args(["node", "--guard", "keeper", "--watchdog"]).arg(device);
    command.arg("--watchdog-timeout").arg(timeout.as_secs().to_string()).arg("--state-dir").arg(state);
    let mut feeder = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?;
    // This stays open until then.
    feeder.stdin.take().map(IntoRawFd::into_raw_fd);
    say(&format!(
        "the watchdog {} cannot be stopped (nowayout), so process {} feeds it until the node starts again",
        device.display(),
        feeder.id()
    ));
    Ok(())
}

/// Writes to standard error, and ignores failure.
fn say(text: &str) {
    let _ = writeln!(io::stderr(), "node: {text}");
}

/// Feeds the watchdog until a node asks for it, or this process is told to end.
pub(super) fn keep(device: &Path, timeout: Duration, state: &Path) -> io::Result<()> {
    let runtime = crate::runtime()?;
    let _inside = runtime.enter();
    signals::hold()?;
    let mut end = signals::ends(1)?;
    io::copy(&mut io::stdin(), &mut io::sink())?;
    let takeover = TakeoverSocket::open(&place(state));
    let mut watchdog = match Watchdog::open(device, timeout) {
        // The next node was faster.
        Err(error) if error.kind() == ErrorKind::ResourceBusy => return Ok(()),
        opened => opened?,
    };
    let clock = Clock::default();
    let caller = runtime.block_on(async {
        loop {
            watchdog.tick(clock.now(), true)?;
            tokio::select! {
                () = tokio::time::sleep(watchdog.due().saturating_sub(clock.now())) => {}
                caller = takeover.wanted() => return io::Result::Ok(Some(caller)),
                () = &mut end => return Ok(None),
            }
        }
    })?;
    if caller.is_none() {
        let left = watchdog.postpone().as_secs();
        say(&format!(
            "the watchdog {watchdog} cannot be stopped (nowayout), and is no longer fed: it resets this machine in \
             {left} s"
        ));
    }
    // The caller opens the watchdog as soon as the connection closes.
    drop(watchdog);
    drop(caller);
    Ok(())
}
