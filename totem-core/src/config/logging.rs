//! The section `logging {}`: destinations, priorities and their words [QG-9.4].

use super::error::{Invalid, Problem};
use super::{Cmap, Value, Warning};

/// `error`, `panic` and `warn` are old words of the system's header, and taken as well.
const PRIORITIES: &[&str] =
    &["alert", "crit", "debug", "emerg", "err", "info", "notice", "warning", "error", "panic", "warn"];
const FACILITIES: &[&str] = &[
    "auth", "authpriv", "cron", "daemon", "ftp", "kern", "local0", "local1", "local2", "local3", "local4", "local5",
    "local6", "local7", "lpr", "mail", "news", "syslog", "user", "uucp",
];
const SWITCHES: &[&str] = &["yes", "on", "no", "off"];

/// The log settings of a subsystem. The main settings are those of the subsystem without a name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Logging {
    /// `to_stderr`.
    pub to_stderr: bool,
    /// `to_syslog`.
    pub to_syslog: bool,
    /// `logfile`, if `to_logfile` is on.
    pub logfile: Option<String>,
    /// `debug`: `off`, `on` or `trace`.
    pub debug: String,
    /// `timestamp`: `off`, `on` or `hires`.
    pub timestamp: String,
}

/// Where the log lines of a subsystem go, by priority [QG-9.4]. Priorities are the numbers of `syslog`: 0 is the most
/// severe, and 7 is for debugging.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Destinations {
    /// `to_stderr`.
    pub to_stderr: bool,
    /// `syslog_facility` and `syslog_priority`, if `to_syslog` is on.
    pub syslog: Option<(String, u8)>,
    /// `logfile` and `logfile_priority`, if `to_logfile` is on.
    pub file: Option<(String, u8)>,
    /// `debug` is on: lines of every priority go everywhere.
    pub debug: bool,
}

impl Destinations {
    /// The destinations for a subsystem such as `QUORUM`: those of the section `logging`, with the changes in its
    /// `logger_subsys`.
    pub fn of(map: &Cmap, subsystem: &str) -> Destinations {
        let text = |key: &str| {
            let own = map.get_str(&format!("logging.logger_subsys.{subsystem}.{key}"));
            own.or_else(|| map.get_str(&format!("logging.{key}")))
        };
        let on = |key: &str| text(key).map(|text| text == "yes" || text == "on");
        let debug = matches!(text("debug"), Some("on" | "trace"));
        let priority = |keys: [&str; 2]| {
            let word = keys.into_iter().find_map(text).unwrap_or("info");
            if debug { 7 } else { priority(word) }
        };
        let to_file = on("to_logfile").or_else(|| on("to_file")).unwrap_or(false);
        let file = text("logfile").filter(|path| to_file && !path.is_empty());
        Destinations {
            to_stderr: on("to_stderr").unwrap_or(true),
            syslog: on("to_syslog").unwrap_or(true).then(|| {
                let facility = text("syslog_facility").unwrap_or("daemon").to_owned();
                (facility, priority(["syslog_priority", "syslog_level"]))
            }),
            file: file.map(|path| (path.to_owned(), priority(["logfile_priority", "logfile_priority"]))),
            debug,
        }
    }
}

/// The number of a priority in [`PRIORITIES`].
fn priority(word: &str) -> u8 {
    match word {
        "emerg" | "panic" => 0,
        "alert" => 1,
        "crit" => 2,
        "err" | "error" => 3,
        "warning" | "warn" => 4,
        "notice" => 5,
        "debug" => 7,
        _ => 6,
    }
}

/// The known values of each key, and the error message for others.
fn words(key: &str) -> Option<(&'static [&'static str], &'static str)> {
    Some(match key {
        "to_stderr" => (SWITCHES, "unknown value for to_stderr"),
        "to_syslog" => (SWITCHES, "unknown value for to_syslog"),
        "to_logfile" | "to_file" => (SWITCHES, "unknown value for to_logfile"),
        "logfile_priority" => (PRIORITIES, "unknown logfile priority specified"),
        "syslog_priority" | "syslog_level" => (PRIORITIES, "unknown syslog priority specified"),
        "syslog_facility" => (FACILITIES, "unknown syslog facility specified"),
        "debug" => (&["off", "on", "trace"], "unknown value for debug"),
        "timestamp" => (&["off", "on", "hires"], "unknown value for timestamp"),
        "fileline" => (&["off", "on"], "unknown value for fileline"),
        "function_name" => (&["off", "on"], "unknown value for function_name"),
        "blackbox" => (&["off", "on"], "unknown value for blackbox"),
        _ => return None,
    })
}

pub(super) fn read(map: &Cmap, warnings: &mut Vec<Warning>) -> Result<Logging, Invalid> {
    for (key, value) in map.prefixed("logging.") {
        let (Some(name), Value::Str(text)) = (key.rsplit('.').next(), value) else { continue };
        let Some((allowed, problem)) = words(name) else { continue };
        if !allowed.contains(&text.as_str()) {
            return Err(Invalid::new(Problem::Logging(problem.to_owned())).at(key, text, allowed.join(", ")));
        }
        if matches!(name, "to_file" | "syslog_level") {
            warnings.push(Warning::ObsoleteLogging(name.to_owned()));
        }
    }
    let on = |key: &str| map.get_str(&format!("logging.{key}")).map(|text| text == "yes" || text == "on");
    let text = |key: &str, default: &str| map.get_str(&format!("logging.{key}")).unwrap_or(default).to_owned();
    let to_logfile = on("to_logfile").or_else(|| on("to_file")).unwrap_or(false);
    Ok(Logging {
        to_stderr: on("to_stderr").unwrap_or(true),
        to_syslog: on("to_syslog").unwrap_or(true),
        logfile: map.get_str("logging.logfile").filter(|_| to_logfile).map(str::to_owned),
        debug: text("debug", "off"),
        timestamp: text("timestamp", "hires"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Accounts, Mode, parse};

    #[test]
    fn a_subsystem_changes_what_holds_for_all() {
        let text = "logging {\nto_stderr: no\nto_logfile: yes\n\
            logfile: /var/log/ring.log\nlogfile_priority: warning\n\
            syslog_facility: local4\nlogger_subsys {\n\
            subsys: QUORUM\ndebug: on\nto_syslog: no\n\
            }\n}\n";
        let map = parse(text, Mode::Legacy, &Accounts::default()).unwrap().map;
        let all = Destinations::of(&map, "TOTEM");
        assert_eq!(all.file, Some(("/var/log/ring.log".to_owned(), 4)));
        assert_eq!(all.syslog, Some(("local4".to_owned(), 6)));
        assert!(!all.to_stderr && !all.debug);
        let quorum = Destinations::of(&map, "QUORUM");
        assert_eq!(quorum.file, Some(("/var/log/ring.log".to_owned(), 7)));
        assert!(quorum.syslog.is_none() && quorum.debug);
    }

    #[test]
    fn without_a_section_everything_goes_to_syslog_and_the_terminal() {
        let all = Destinations::of(&Cmap::default(), "TOTEM");
        assert_eq!((all.to_stderr, all.syslog, all.file), (true, Some(("daemon".to_owned(), 6)), None));
    }
}
