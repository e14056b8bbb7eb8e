//! The settings of Pacemaker and Corosync in `/etc/default` or `/etc/sysconfig`, which our units put in the environment.

use super::REMOTE_KEY;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::str::FromStr;

const FILES: [&str; 4] =
    ["/etc/default/corosync", "/etc/sysconfig/corosync", "/etc/default/pacemaker", "/etc/sysconfig/pacemaker"];
const DROP_INS: &str = "/etc/systemd/system";

/// Variables with a value, by name.
pub(super) struct Settings(BTreeMap<String, String>);

impl Settings {
    pub(super) fn of_environment() -> Settings {
        let texts =
            std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Settings::of(texts)
    }

    /// Those that the node's unit will read.
    pub(super) fn of_files() -> Settings {
        let texts = FILES.map(|file| std::fs::read(file).unwrap_or_default());
        Settings::of_text(&String::from_utf8_lossy(&texts.join(&b'\n')))
    }

    fn of_text(text: &str) -> Settings {
        let variable = |line: &str| {
            let (name, value) = line.trim_start_matches('\u{feff}').trim().split_once('=')?;
            let value = shlex::split(value).map_or_else(|| value.to_owned(), |words| words.join(" "));
            Some((name.trim_start_matches("export ").trim().to_owned(), value))
        };
        Settings::of(text.lines().filter_map(variable))
    }

    fn of(variables: impl Iterator<Item = (String, String)>) -> Settings {
        let mut all = BTreeMap::from_iter(variables);
        all.retain(|_, value| !value.trim().is_empty());
        Settings(all)
    }

    fn get<T: FromStr<Err: Display>>(&self, name: &str) -> Result<Option<T>, BadSetting> {
        let parse = |text: &String| text.trim().parse().map_err(|error| BadSetting(format!("{name}={text}: {error}")));
        self.0.get(name).map(parse).transpose()
    }

    pub(super) fn remote_port(&self) -> Result<Option<u16>, BadSetting> {
        self.get("PCMK_remote_port")
    }

    /// An address or a host name.
    pub(super) fn remote_address(&self) -> Option<&str> {
        self.0.get("PCMK_remote_address").map(|text| text.trim())
    }

    pub(super) fn remote_key(&self) -> PathBuf {
        self.0.get("PCMK_authkey_location").map_or(REMOTE_KEY, String::as_str).into()
    }

    /// Whether `PCMK_panic_action` asks for a reboot.
    pub(super) fn reboots(&self) -> bool {
        self.0.get("PCMK_panic_action").is_some_and(|action| action.trim().ends_with("reboot"))
    }

    /// A sentence for each setting that has no effect here, or another one.
    pub(super) fn unused(&self) -> Vec<String> {
        let sentence = |(name, value): (&String, &String)| {
            let instead = match (name.as_str(), value.trim()) {
                ("PCMK_remote_port" | "PCMK_remote_address" | "PCMK_authkey_location" | "PCMK_stderr", _)
                | ("PCMK_node_start_state", "standby" | "online" | "default")
                | ("PCMK_panic_action", "reboot") => return None,
                ("PCMK_panic_action", "sync-reboot") => "the machine reboots without synchronising its disks",
                ("PCMK_panic_action", _) => "the node ends instead, and the others fence its machine",
                ("PCMK_node_action_limit", _) => "set the cluster option node-action-limit",
                ("PCMK_logfile" | "PCMK_logfacility" | "PCMK_logpriority" | "PCMK_debug", _) => {
                    "the section `logging` of corosync.conf configures the whole log"
                }
                ("COROSYNC_OPTIONS", _) => "set NODE_OPTIONS in /etc/default/metronome",
                (name, _) if name.starts_with("PCMK_") => "only agents get it",
                _ => return None,
            };
            Some(format!("{name}={value} is not applied: {instead}"))
        };
        self.0.iter().filter_map(sentence).collect()
    }
}

/// A variable whose value cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct BadSetting(pub(super) String);

/// The drop-ins of Corosync's and Pacemaker's units.
pub(super) fn drop_ins() -> Vec<PathBuf> {
    let folders = ["corosync", "pacemaker"].map(|unit| Path::new(DROP_INS).join(format!("{unit}.service.d")));
    let files = folders.iter().flat_map(std::fs::read_dir).flatten().flatten().map(|entry| entry.path());
    files.filter(|path| path.extension().is_some_and(|it| it == "conf")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_setting_is_applied_or_reported() {
        let settings = Settings::of_text(
            "\u{feff}PCMK_remote_port=\"3122\"\r\n# PCMK_debug=yes\nexport PCMK_authkey_location='/a b'\nPCMK_logfile=\n\
             PCMK_panic_action=off\n  PCMK_fail_fast = yes\nhttps_proxy=p\nCOROSYNC_OPTIONS=\"-c /x\"",
        );
        assert_eq!((settings.remote_port().unwrap(), settings.remote_key()), (Some(3122), "/a b".into()));
        let unused = settings.unused();
        let names: Vec<_> = unused.iter().filter_map(|text| text.split(" is not").next()).collect();
        assert_eq!(names, ["COROSYNC_OPTIONS=-c /x", "PCMK_fail_fast=yes", "PCMK_panic_action=off"]);
        assert!(!settings.reboots() && Settings::of_text("PCMK_panic_action=reboot").reboots());
        let error = Settings::of_text("PCMK_remote_port=high").remote_port().unwrap_err();
        assert!(error.to_string().starts_with("PCMK_remote_port=high: "));
    }
}
