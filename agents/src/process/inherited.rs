//! The environment variables that agents inherit from the cluster service [RA-2.3].

use super::Places;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

/// Prefixes of the variables that are not inherited.
const WITHHELD: [&str; 26] = [
    // systemd tells these to the process that it starts (systemd.exec(5), "Environment Variables Set or Propagated by
    // the Service Manager"). An agent that had them would speak to systemd in the name of that process.
    "NOTIFY_SOCKET",
    "WATCHDOG_",
    "LISTEN_",
    "MEMORY_PRESSURE_",
    "MAINPID",
    "MANAGERPID",
    "INVOCATION_ID",
    "JOURNAL_STREAM",
    "SYSTEMD_EXEC_PID",
    "PIDFILE",
    "CREDENTIALS_DIRECTORY",
    "RUNTIME_DIRECTORY",
    "STATE_DIRECTORY",
    "CACHE_DIRECTORY",
    "LOGS_DIRECTORY",
    "CONFIGURATION_DIRECTORY",
    // Options of this program and its tools. Node.js reads `NODE_OPTIONS`, too.
    "NODE_OPTIONS",
    "METRONOME_",
    "CIB_",
    // The language is that of `Places::environment`, in which agents read the output of other programs.
    "LANG",
    "LC_",
    // These describe a single call [RA-2.3], [RA-7]. They are here if an agent has started this process.
    "OCF_RESKEY_",
    "OCF_RESOURCE_",
    "OCF_CHECK_LEVEL",
    "CRM_alert_",
    "CRM_notify_",
];

impl Places {
    /// Passes these variables, such as `https_proxy` and `HOME`, on to agents. Existing values are kept, and `PATH`
    /// entries are appended. Variables that are not UTF-8, or are meant only for the service itself, are skipped.
    pub fn inherit(&mut self, variables: impl IntoIterator<Item = (OsString, OsString)>) {
        let texts =
            variables.into_iter().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        for (name, value) in texts {
            if name == "PATH" {
                add_folders(&mut self.environment, &value);
            } else if !WITHHELD.iter().any(|beginning| name.starts_with(beginning)) {
                self.environment.entry(name).or_insert(value);
            }
        }
    }
}

/// Adds the directories that are not in `PATH` yet. Relative ones would depend on where the service was started.
fn add_folders(environment: &mut BTreeMap<String, String>, more: &str) {
    let path = environment.entry("PATH".to_owned()).or_default();
    for folder in more.split(':').filter(|folder| Path::new(folder).is_absolute()) {
        if !path.split(':').any(|known| known == folder) {
            path.push_str(if path.is_empty() { "" } else { ":" });
            path.push_str(folder);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::ffi::OsStringExt;

    fn inherited(variables: &[(&str, &str)]) -> BTreeMap<String, String> {
        let mut places = Places::default();
        let before = places.environment.clone();
        places.inherit(variables.iter().map(|(name, value)| (name.into(), value.into())));
        places.environment.retain(|name, value| before.get(name) != Some(value));
        places.environment
    }

    #[test]
    fn agents_get_what_the_administrator_gave_the_service() {
        let given = [("https_proxy", "http://proxy:3128"), ("HOME", "/root"), ("OCF_TRACE_RA", "1")];
        assert_eq!(inherited(&given), given.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
    }

    #[test]
    fn what_is_for_the_service_alone_stays_there() {
        let own = [
            ("NOTIFY_SOCKET", "/run/systemd/notify"),
            ("WATCHDOG_USEC", "30000000"),
            ("LISTEN_FDS", "1"),
            ("NODE_OPTIONS", "--watchdog /dev/watchdog"),
            ("CIB_file", "/tmp/cib.xml"),
            ("METRONOME_SOCKET", "/run/other.sock"),
            ("OCF_RESKEY_ip", "10.0.0.1"),
            ("LANG", "de_DE.UTF-8"),
            ("LC_ALL", "de_DE.UTF-8"),
        ];
        assert_eq!(inherited(&own), BTreeMap::new());
        let mut places = Places::default();
        places.inherit([("BYTES".into(), OsString::from_vec(vec![0xff]))]);
        assert_eq!(places.environment, Places::default().environment, "this is no text");
    }

    #[test]
    fn the_usual_programs_come_first() {
        let path = &inherited(&[("PATH", "/opt/db/bin:bin::/usr/bin:/opt/db/bin")])["PATH"];
        assert_eq!(path, "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/db/bin");
    }
}
