//! A node beside the daemon `sbd`: when it may begin, and whether sbd counts as its watchdog [CT-9.17].
//!
//! sbd asks the node for its [`Phase`] every second. Without a disk, it feeds the machine's watchdog only while it gets
//! answers. The settings are those of sbd(8).

use cib_core::rules::parse_boolean;
use std::time::Duration;

/// How long sbd continues feeding after the node's last answer.
const DETECTION: Duration = Duration::from_secs(5);

/// How far the start or the shutdown of a node has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Phase {
    /// Only its ring runs, until sbd watches it.
    Waiting,
    /// The node takes part in the cluster.
    #[default]
    Running,
    /// The node's resources move away.
    Stopping,
    /// The node has left cleanly, so its end is no reason for a reset.
    Stopped,
}

/// What sbd's variables mean for a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The node waits for sbd's first ping.
    pub waits_for_ping: bool,
    /// The device and the timeout for [`NodeConfig::watchdog`](crate::NodeConfig::watchdog), if sbd resets a machine
    /// whose node hangs. With a disk it does not.
    pub watchdog: Option<(String, Duration)>,
}

impl Settings {
    /// Reads the variables `SBD_*`.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Settings {
        let text = |name| variable(name).filter(|text| !text.trim().is_empty());
        let is = |name, default| text(name).map_or(default, |text| parse_boolean(&text) == Some(true));
        // Options overrule the variables.
        let watches = is("SBD_PACEMAKER", true) && keeps_defaults(&text("SBD_OPTS").unwrap_or_default());
        let device = text("SBD_WATCHDOG_DEV").unwrap_or_else(|| "/dev/watchdog".to_owned());
        let resets = watches && text("SBD_DEVICE").is_none() && is("SBD_WATCHDOG", true) && device != "/dev/null";
        let seconds = text("SBD_WATCHDOG_TIMEOUT").and_then(|text| text.trim().parse::<u32>().ok());
        let timeout = seconds.filter(|&seconds| resets && seconds > 0).map(|n| Duration::from_secs(n.into()));
        Settings {
            waits_for_ping: watches && is("SBD_SYNC_RESOURCE_STARTUP", false),
            // A node promises twice its timeout, which has to cover the detection, too.
            watchdog: timeout.map(|timeout| (device, timeout.max(DETECTION))),
        }
    }
}

/// Whether these options only name the node, log more, or turn on what is on. Given twice, `-W` and `-P` turn it off.
fn keeps_defaults(options: &str) -> bool {
    let mut words = options.split_whitespace();
    while let Some(word) = words.next() {
        match word {
            "-n" => _ = words.next(),
            "-v" | "-vv" | "-vvv" => {}
            "-W" | "-P" if !words.clone().any(|later| later == word) => {}
            _ => return false,
        }
    }
    true
}

/// The start and the shutdown of a node, in step with sbd. By default there is no sbd to wait for.
#[derive(Clone, Debug, Default)]
pub struct Handshake {
    phase: Phase,
    needs_ping: bool,
    /// The last phase that sbd has been sent.
    reported: Option<Phase>,
}

impl Handshake {
    /// For a node that starts beside sbd.
    pub fn new(settings: &Settings) -> Handshake {
        Handshake { phase: Phase::Waiting, needs_ping: settings.waits_for_ping, reported: None }
    }

    /// What to answer to a ping. While it is [`Phase::Waiting`], the node is [held](crate::Node::held).
    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// sbd has been sent this phase.
    pub fn handle_ping(&mut self, reported: Phase) {
        self.reported = Some(reported);
    }

    /// sbd runs and has finished starting. Call this at intervals while that is so.
    pub fn handle_ready(&mut self) {
        if self.phase == Phase::Waiting && (self.reported.is_some() || !self.needs_ping) {
            self.phase = Phase::Running;
        }
    }

    /// The node begins to leave.
    pub fn handle_shutdown(&mut self) {
        if self.phase == Phase::Running {
            self.phase = Phase::Stopping;
        }
    }

    /// The node has ended in a way that allows it to stop a watchdog.
    pub fn handle_clean_exit(&mut self) {
        self.phase = Phase::Stopped;
    }

    /// Whether the process has to stay, because sbd would treat its exit as a crash.
    pub fn must_linger(&self) -> bool {
        self.phase == Phase::Stopped && self.reported.is_some_and(|reported| reported != Phase::Stopped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Debian's defaults, after the given variable.
    fn settings(changed: &str) -> Settings {
        let all = [changed, "SBD_PACEMAKER=yes", "SBD_WATCHDOG_TIMEOUT=5", "SBD_SYNC_RESOURCE_STARTUP=yes"];
        Settings::read(|name| all.iter().find_map(|pair| Some(pair.strip_prefix(name)?.strip_prefix('=')?.to_owned())))
    }

    #[test]
    fn sbd_is_a_watchdog_only_if_it_resets_a_node_that_hangs() {
        let seconds = |changed| settings(changed).watchdog.map(|(_, timeout)| timeout.as_secs());
        for same in ["", "SBD_DEVICE=", "SBD_OPTS=-n n1 -W -v", "SBD_WATCHDOG_TIMEOUT=1"] {
            assert_eq!(seconds(same), Some(5), "{same}");
        }
        assert_eq!(seconds("SBD_WATCHDOG_TIMEOUT=40"), Some(40));
        let variables =
            ["SBD_DEVICE=/dev/b", "SBD_PACEMAKER=no", "SBD_WATCHDOG_DEV=/dev/null", "SBD_WATCHDOG_TIMEOUT="];
        for none in variables.into_iter().chain(["SBD_OPTS=-W -W", "SBD_OPTS=-d /dev/b", "SBD_OPTS=-Z"]) {
            assert_eq!(seconds(none), None, "{none}");
        }
        assert!(!settings("SBD_PACEMAKER=no").waits_for_ping);
        assert_eq!(Settings::read(|_| None), Settings::default());
    }

    #[test]
    fn a_node_runs_only_while_sbd_knows_of_it() {
        let mut handshake = Handshake::new(&settings(""));
        handshake.handle_ready();
        handshake.handle_ping(Phase::Waiting);
        assert_eq!(handshake.phase(), Phase::Waiting);
        handshake.handle_ready();
        assert_eq!(handshake.phase(), Phase::Running);
        handshake.handle_shutdown();
        handshake.handle_clean_exit();
        handshake.handle_ping(Phase::Stopping);
        assert!(handshake.must_linger(), "that answer was under way");
        handshake.handle_ping(Phase::Stopped);
        assert!(!handshake.must_linger());

        let mut alone = Handshake::default();
        alone.handle_clean_exit();
        assert!(!alone.must_linger());
    }
}
