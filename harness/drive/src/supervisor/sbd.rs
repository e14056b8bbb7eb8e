//! The daemon `sbd` on this machine, and its use as the node's watchdog [CT-9.17].

use crate::watchdog::Watchdog;
use harness_node::feeder::{Action, Feeder};
use harness_node::sbd::{Handshake, Settings};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::path::Path;
use std::time::Duration;

/// The file that sbd's unit names with `-p`.
const PID_FILE: &str = "/run/sbd.pid";
/// The packaged unit has this file until sbd feeds the watchdog, which without a disk needs the node's ring.
const STARTING: &str = "/run/sbd.starting";
/// The packaged unit lists here the variables that the daemon was started with. It may be older than their file.
const VARIABLES: &str = "/run/sbd.variables";
/// The node creates this file when the packaged unit may stop sbd.
const RELEASED: &str = "/run/sbd.released";

/// An sbd that runs or is starting.
#[derive(Debug)]
pub struct Sbd {
    pub(crate) settings: Settings,
    /// Until sbd watches a node that has not waited for it, because it has inherited resources.
    pub(crate) late_handshake: Option<Handshake>,
    /// Whether the node has ended in a way that allows sbd to stop.
    pub(crate) may_release: bool,
    feeder: Feeder,
    /// The process that feeds the watchdog, and what was last done to it.
    last: Option<(Pid, Action)>,
    daemon: Option<Pid>,
}

impl Sbd {
    /// Looks for it. Unless the packaged unit has started it, the node's environment has its settings.
    pub fn find() -> Option<Sbd> {
        // Usually there is none.
        let _ = fs::remove_file(RELEASED);
        (Path::new(STARTING).exists() || daemon().is_some()).then(|| {
            let listed = fs::read_to_string(VARIABLES);
            let mut settings = Settings::read(|name| match &listed {
                Ok(text) => text.lines().find_map(|line| Some(line.strip_prefix(name)?.strip_prefix('=')?.to_owned())),
                Err(_) => std::env::var(name).ok(),
            });
            settings.watchdog.take_if(|(device, _)| Watchdog::check(device.as_ref()).is_err());
            let feeder = Feeder::new(Duration::from_secs(1));
            Sbd { settings, late_handshake: None, may_release: false, feeder, last: None, daemon: None }
        })
    }

    /// The timeout of sbd, if other nodes can rely on it.
    pub fn reliable_timeout(&self) -> Option<Duration> {
        self.settings.watchdog.as_ref().map(|(_, timeout)| *timeout)
    }

    /// What is wrong with its settings, for the log.
    pub fn warnings(&self) -> &[String] {
        &self.settings.warnings
    }

    pub(crate) fn is_starting(&self) -> bool {
        Path::new(STARTING).exists()
    }

    pub(crate) fn due(&self) -> Duration {
        self.feeder.poll_timeout()
    }

    /// As [`Feeder::handle_timeout`]. Returns whether sbd runs and has finished starting.
    ///
    /// sbd judges by the CIB, which says nothing while a ring is being formed. So a node without a lease suspends
    /// sbd's main process. The watchdog then expires, whatever happens to the node's own process.
    pub(crate) fn tick(&mut self, now: Duration, ring_iterations: u64, until: Duration) -> bool {
        // Signal 0 needs no descriptor, so a node that has none left does not lose track of sbd.
        let known = self.daemon.filter(|&pid| rustix::process::test_kill_process(pid).is_ok());
        self.daemon = known.or_else(|| (!Path::new(STARTING).exists()).then(daemon)?);
        let until = if self.settings.watchdog.is_some() { until } else { Duration::MAX };
        let action = self.feeder.handle_timeout(now, ring_iterations, until);
        let action = action.map(|action| if action == Action::Abandon { action } else { Action::Feed });
        if let Some((pid, action)) = self.daemon.zip(action).filter(|&next| Some(next) != self.last) {
            let signal = if action == Action::Feed { Signal::CONT } else { Signal::STOP };
            self.last = kill_process(pid, signal).ok().map(|()| (pid, action));
        }
        self.daemon.is_some()
    }

    /// The node has left cleanly, and sbd may stop after it.
    pub(crate) fn release(&self) {
        // Without the file, the machine is reset under its unmanaged resources.
        let _ = fs::write(RELEASED, "");
        // It may have ended.
        let _ = self.daemon.map(|pid| kill_process(pid, Signal::CONT));
    }
}

fn daemon() -> Option<Pid> {
    let pid: u32 = fs::read_to_string(PID_FILE).ok()?.trim().parse().ok()?;
    Pid::from_raw(pid.try_into().ok()?).filter(|_| is_sbd(pid))
}

pub(crate) fn is_sbd(pid: u32) -> bool {
    fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name == "sbd\n")
}
