//! A node beside the daemon `sbd`: when it may begin, and whether sbd counts as its watchdog [CT-9.17].
//!
//! sbd asks the node for its [`Phase`] every second. Without a disk, it feeds the machine's watchdog only while it gets
//! answers. The settings are those of sbd(8).

use cib_core::rules::{parse_boolean, parse_integer, parse_milliseconds};
use std::time::Duration;

/// How long sbd continues feeding after the node's last answer.
pub const DETECTION: Duration = Duration::from_secs(5);
/// The default of `SBD_WATCHDOG_TIMEOUT`. On IBM Z, the watchdog `diag288` cannot count less than 15 s.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(if cfg!(target_arch = "s390x") { 15 } else { 5 });
/// The variables of sbd(8).
const VARIABLES: [&str; 11] = [
    "SBD_DELAY_START",
    "SBD_DEVICE",
    "SBD_MOVE_TO_ROOT_CGROUP",
    "SBD_OPTS",
    "SBD_PACEMAKER",
    "SBD_STARTMODE",
    "SBD_SYNC_RESOURCE_STARTUP",
    "SBD_TIMEOUT_ACTION",
    "SBD_WATCHDOG",
    "SBD_WATCHDOG_DEV",
    "SBD_WATCHDOG_TIMEOUT",
];
const UNRELIABLE: &str = "sbd does not count as this node's watchdog (stonith-watchdog-timeout)";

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
    /// Other nodes may fence this one through sbd's disk. Also true if the settings do not rule that out.
    pub has_disk: bool,
    /// For the log: values that are invalid, or that keep sbd from counting as the watchdog.
    pub warnings: Vec<String>,
}

impl Settings {
    /// Reads the variables `SBD_*`. The options in `SBD_OPTS` overrule the others.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Settings {
        let text = |name: &str| variable(name).filter(|text| !text.trim().is_empty());
        // sbd's defaults say nothing about an sbd whose file the node has not been given.
        if VARIABLES.iter().all(|name| variable(name).is_none()) {
            return Settings::unreliable("the node's environment has no variables SBD_*", true);
        }
        let (line, has_device) = (text("SBD_OPTS").unwrap_or_default(), text("SBD_DEVICE").is_some());
        let options = match options(&line) {
            Ok(options) => options,
            // Beside an unknown option, any `d` may be the option `-d`.
            Err(word) => {
                return Settings::unreliable(&format!("SBD_OPTS has '{word}'"), has_device || line.contains('d'));
            }
        };
        let given = |letter| options.iter().filter(move |(it, _)| *it == letter).map(|(_, value)| value.as_str());
        let mut warnings = Vec::new();
        let mut is = |name: &str, default| {
            let Some(text) = text(name) else { return default };
            parse_boolean(&text).unwrap_or_else(|| {
                warnings.push(format!("{name}='{text}' is neither yes nor no, and sbd reads it as no"));
                false
            })
        };
        // Given twice, an option turns its feature off.
        let by_option = |letter| Some(given(letter).count()).filter(|&count| count > 0).map(|count| count % 2 == 1);
        let watches = by_option('P').unwrap_or_else(|| is("SBD_PACEMAKER", true));
        let feeds = by_option('W').unwrap_or_else(|| is("SBD_WATCHDOG", true));
        let waits_for_ping = watches && is("SBD_SYNC_RESOURCE_STARTUP", false);
        let device = given('w').next_back().map(str::to_owned).or_else(|| text("SBD_WATCHDOG_DEV"));
        let device = device.unwrap_or_else(|| "/dev/watchdog".to_owned());
        let has_disk = given('d').next().is_some() || has_device;
        let mut watchdog = None;
        if watches && feeds && !has_disk && device != "/dev/null" {
            match timeout(given('1').next_back(), text("SBD_WATCHDOG_TIMEOUT").as_deref()) {
                // Pacemaker and release 0.6.0 wait for twice the timeout, which has to cover the detection, too.
                Ok(timeout) => watchdog = Some((device, timeout.max(DETECTION))),
                Err(setting) => warnings.push(format!("{UNRELIABLE}: {setting} is no time of a second or more")),
            }
        }
        Settings { waits_for_ping, watchdog, has_disk, warnings }
    }

    fn unreliable(why: &str, has_disk: bool) -> Settings {
        Settings { has_disk, warnings: vec![format!("{UNRELIABLE}: {why}")], ..Settings::default() }
    }
}

/// The timeout that sbd gives the watchdog, from the option `-1` or the variable. The error names the setting.
fn timeout(option: Option<&str>, variable: Option<&str>) -> Result<Duration, String> {
    let (seconds, setting) = match (option, variable) {
        (Some(text), _) => (parse_integer(text), format!("'-1 {text}' in SBD_OPTS")),
        (None, Some(text)) => {
            // With the libraries of Pacemaker 2, sbd reads a number with a sign as 0.
            let ms = parse_milliseconds(text).ok().filter(|_| !text.trim_start().starts_with('+'));
            (ms.map(|ms| ms / 1000), format!("SBD_WATCHDOG_TIMEOUT='{text}'"))
        }
        (None, None) => return Ok(DEFAULT_TIMEOUT),
    };
    let seconds = seconds.and_then(|seconds| u32::try_from(seconds).ok()).filter(|&seconds| seconds > 0);
    seconds.map(|seconds| Duration::from_secs(seconds.into())).ok_or(setting)
}

/// Splits options as `getopt` does, into letters and their values. The error is the first word with an option that may
/// delay or prevent a reset, or that is unknown.
fn options(line: &str) -> Result<Vec<(char, String)>, String> {
    let mut found = Vec::new();
    let mut words = line.split_whitespace();
    while let Some(word) = words.next() {
        let mut letters = word.strip_prefix('-').filter(|rest| !rest.is_empty()).ok_or(word)?.chars();
        while let Some(letter) = letters.next() {
            if "vPRW".contains(letter) {
                found.push((letter, String::new()));
            } else if "1245dnrsSw".contains(letter) {
                let value = Some(letters.as_str()).filter(|rest| !rest.is_empty()).or_else(|| words.next());
                found.push((letter, value.ok_or(word)?.to_owned()));
                break;
            } else {
                return Err(word.to_owned());
            }
        }
    }
    Ok(found)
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
        let variables = ["SBD_DEVICE=/dev/b", "SBD_PACEMAKER=no", "SBD_WATCHDOG_DEV=/dev/null", "SBD_WATCHDOG=no"];
        for none in variables.into_iter().chain(["SBD_OPTS=-W -W", "SBD_OPTS=-d /dev/b", "SBD_OPTS=-Z"]) {
            assert_eq!(seconds(none), None, "{none}");
        }
        assert!(!settings("SBD_PACEMAKER=no").waits_for_ping);
        let unknown = Settings::read(|_| None);
        assert_eq!((unknown.waits_for_ping, unknown.watchdog, unknown.warnings.len()), (false, None, 1));
    }

    #[test]
    fn sbd_has_a_disk_unless_its_settings_rule_that_out() {
        for disk in ["SBD_DEVICE=/dev/b", "SBD_OPTS=-d /dev/b", "SBD_OPTS=-Tdb"] {
            assert!(settings(disk).has_disk, "{disk}");
        }
        for none in ["", "SBD_DEVICE=", "SBD_OPTS=-w /dev/dog", "SBD_OPTS=-T"] {
            assert!(!settings(none).has_disk, "{none}");
        }
        assert!(Settings::read(|_| None).has_disk);
        assert!(Settings::read(|name| Some(if name == "SBD_OPTS" { "-T" } else { "/b" }.to_owned())).has_disk);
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

    /// Recorded from the timeout that sbd 1.5.2 gives its watchdog.
    #[test]
    fn the_timeout_is_read_as_by_sbd() {
        let read = |text: &str| settings(&format!("SBD_WATCHDOG_TIMEOUT={text}"));
        for (texts, seconds) in [
            ("7|7s|7S|7 s| 7|7 |7.9|7seconds|7500ms|7000000us", 7),
            ("1m|1min", 60),
            ("1h", 3600),
            ("010", 10),
            ("", 5),
        ] {
            for text in texts.split('|') {
                assert_eq!(read(text).watchdog.map(|it| it.1.as_secs()), Some(seconds), "{text}");
            }
        }
        for text in ["+7", "500ms", "7x", "PT7S", "0", "-7", "x", "0x10"] {
            let Settings { watchdog, warnings, .. } = read(text);
            assert!(watchdog.is_none() && warnings[0].contains(&format!("'{text}'")), "{text}");
        }
    }

    #[test]
    fn options_overrule_variables() {
        let read = |text: &str| settings(&format!("SBD_OPTS={text}"));
        for text in ["-1 9", "-19", "-v1 +9", "-1 20 -1 9 -WWW -nn1 -5 3"] {
            assert_eq!(read(text).watchdog, Some(("/dev/watchdog".to_owned(), Duration::from_secs(9))), "{text}");
        }
        assert_eq!(read("-w /dev/dog").watchdog.unwrap().0, "/dev/dog");
        for text in ["-vW -W", "-PP", "-1 0", "-w/dev/null", "-T", "-cc", "-1", "watch"] {
            assert_eq!(read(text).watchdog, None, "{text}");
        }
        assert!(read("-vT").warnings[0].contains("'-vT'"));
        assert!(settings("SBD_PACEMAKER=2").warnings[0].contains("SBD_PACEMAKER='2'"));
    }
}
