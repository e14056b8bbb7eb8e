//! Level `options` [SH-15.6].

use cib_core::crmsh::Preferences;
use cib_core::rules::is_true;
use harness_tool::reading;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::error::Result;
use super::session::Session;

/// Why an option cannot be set.
#[derive(Debug, thiserror::Error)]
pub(super) enum OptionError {
    #[error("Unknown option: {name}")]
    Unknown { name: String },
    #[error("Setting invalid option {name}")]
    Invalid { name: String },
    #[error("Not a boolean: {value} (try one of: {choices})")]
    NotBoolean { value: String, choices: String },
    #[error("{value} not in {choices}")]
    NotAllowed { value: String, choices: String },
}

/// Name, default, and allowed values: none for any text, `bool` for a boolean.
const KNOWN: [(&str, &str, &[&str]); 22] = [
    ("core.skill_level", "expert", &["operator", "administrator", "expert"]),
    ("core.sort_elements", "yes", &["bool"]),
    ("core.check_frequency", "always", &["always", "on-verify", "never"]),
    ("core.check_mode", "strict", &["strict", "relaxed"]),
    ("core.wait", "no", &["bool"]),
    ("core.force", "no", &["bool"]),
    ("core.add_quotes", "yes", &["bool"]),
    ("core.manage_children", "ask", &["ask", "never", "always"]),
    ("core.ignore_missing_metadata", "no", &["bool"]),
    ("core.OCF_1_1_SUPPORT", "no", &["bool"]),
    ("core.obscure_pattern", "passw*", &[]),
    ("core.editor", "", &[]),
    ("core.pager", "", &[]),
    ("core.user", "", &[]),
    ("core.debug", "no", &["bool"]),
    ("core.ptest", "", &[]),
    ("core.dotty", "", &[]),
    ("core.dot", "", &[]),
    ("core.lock_timeout", "120", &[]),
    ("core.report_tool_options", "", &[]),
    // Whether files are read like crmsh reads them, with characters outside of ASCII as numbers.
    ("core.ascii_files", "no", &["bool"]),
    ("color.style", "color", &["plain", "color-always", "color", "uppercase"]),
];

/// The settings of all users, which those of one user override.
const SYSTEM_FILE: &str = "/etc/crm/crm.conf";

/// The file with the user's settings.
fn user_file() -> Option<PathBuf> {
    let home = || Some(Path::new(&reading::variable("HOME")?).join(".config"));
    let usual = || Some(reading::variable("XDG_CONFIG_HOME").map(PathBuf::from).or_else(home)?.join("crm/crm.conf"));
    reading::variable("CRM_CONFIG_FILE").map(PathBuf::from).or_else(usual)
}

/// The full name of an option, which may lack its section and have hyphens.
fn full_name(name: &str) -> Option<&'static str> {
    let name = name.replace('-', "_");
    let is_meant = |full: &&str| full.eq_ignore_ascii_case(&name) || full.strip_prefix("core.") == Some(&name);
    KNOWN.iter().map(|known| known.0).find(is_meant)
}

/// The lines of an INI file, each with the option that it sets and its value.
fn settings(text: &str) -> impl Iterator<Item = (&str, Option<(&'static str, &str)>)> {
    text.lines().scan("", |section, line| {
        if let Some(name) = line.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            *section = name;
        }
        let pair = line.split_once(['=', ':']);
        Some((
            line,
            pair.and_then(|(key, value)| Some((full_name(&format!("{section}.{}", key.trim()))?, value.trim()))),
        ))
    })
}

/// The text of an INI file with these values; `None` removes one. All other lines stay, because crmsh may need them.
fn with_values(text: &str, values: &[(&str, Option<&str>)]) -> String {
    let is_replaced = |name| values.iter().any(|(other, _)| *other == name);
    let kept = settings(text).filter(|(_, set)| !set.is_some_and(|(name, _)| is_replaced(name)));
    let mut lines: Vec<String> = kept.map(|(line, _)| line.to_owned()).collect();
    for (name, value) in values {
        let (Some((section, key)), Some(value)) = (name.split_once('.'), value) else { continue };
        let header = format!("[{section}]");
        let at = lines.iter().position(|line| line.trim() == header).unwrap_or_else(|| {
            lines.push(header);
            lines.len() - 1
        });
        lines.insert(at + 1, format!("{key} = {value}"));
    }
    lines.iter().map(|line| format!("{line}\n")).collect()
}

/// The options that the user has set.
#[derive(Debug, Default)]
pub(super) struct Options {
    /// Those from files.
    stored: BTreeMap<&'static str, String>,
    /// Those of this session, which count first.
    own: BTreeMap<&'static str, String>,
}

impl Options {
    /// Reads the files of the system and of the user. A simulation must not depend on them.
    pub(super) fn load() -> Options {
        let mut read = Options::default();
        let files = [Some(SYSTEM_FILE.into()), user_file()].into_iter().flatten();
        for path in files.filter(|_| harness_client::clock::calendar().is_none()) {
            for (name, value) in settings(&reading::text(&path).unwrap_or_default()).filter_map(|(_, set)| set) {
                if let Err(error) = read.set(name, value).or_else(|_| read.set(name, &value.to_ascii_lowercase())) {
                    eprintln!("WARNING: {}: {name}: {error}", path.display());
                }
            }
        }
        Options { stored: read.own, own: BTreeMap::new() }
    }

    pub(super) fn get(&self, name: &str) -> &str {
        let default = KNOWN.iter().find(|known| known.0 == name).map_or("", |known| known.1);
        self.own.get(name).or(self.stored.get(name)).map_or(default, String::as_str)
    }

    pub(super) fn is_true(&self, name: &str) -> bool {
        is_true(Some(self.get(name)))
    }

    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), OptionError> {
        let name = full_name(name).unwrap_or(name);
        if !name.contains('.') {
            return Err(OptionError::Unknown { name: name.to_owned() });
        }
        let known = KNOWN.iter().find(|known| known.0 == name);
        let (name, _, allowed) = known.ok_or_else(|| OptionError::Invalid { name: name.to_owned() })?;
        let words = ["yes", "true", "on", "1", "no", "false", "off", "0"];
        if *allowed == ["bool"] && !words.contains(&value) {
            return Err(OptionError::NotBoolean { value: value.to_owned(), choices: words.join(", ") });
        }
        if !allowed.is_empty() && *allowed != ["bool"] && !allowed.contains(&value) {
            return Err(OptionError::NotAllowed { value: value.to_owned(), choices: allowed.join(", ") });
        }
        self.own.insert(name, value.to_owned());
        Ok(())
    }

    pub(super) fn preferences(&self) -> Preferences {
        Preferences {
            sort: self.is_true("core.sort_elements"),
            obscured: self.get("core.obscure_pattern").split_whitespace().map(str::to_owned).collect(),
            new_role_names: self.is_true("core.OCF_1_1_SUPPORT"),
            ascii: self.is_true("core.ascii_files"),
        }
    }
}

/// Writes values to the user's file.
fn store(session: &mut Session, values: &[(&str, Option<&str>)]) -> Result {
    let Some(path) = user_file().filter(|_| harness_client::clock::calendar().is_none()) else {
        session.warn("options are not saved in a simulation, or without HOME");
        return Ok(());
    };
    let old = if path.exists() { reading::text(&path) } else { Ok(String::new()) };
    let written = old.and_then(|old| {
        path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
        harness_tool::file::write(&path, with_values(&old, values))
    });
    Ok(written.map_err(|error| format!("{}: {error}", path.display()))?)
}

/// Sets an option. From the command line it is also saved, because the session ends at once.
fn change(session: &mut Session, name: &str, value: &str) -> Result {
    session.options.set(name, value)?;
    if session.is_one_shot() { store(session, &[(full_name(name).unwrap_or(name), Some(value))]) } else { Ok(()) }
}

pub(super) fn set(session: &mut Session, arguments: &[String]) -> Result {
    change(session, &arguments[0], &arguments[1])
}

/// Sets the option that has the name of the running command.
pub(super) fn set_by_name(session: &mut Session, arguments: &[String]) -> Result {
    change(session, if session.command == "output" { "color.style" } else { session.command }, &arguments[0])
}

pub(super) fn show(session: &mut Session, arguments: &[String]) -> Result {
    let wanted = arguments.first().map(String::as_str).filter(|name| *name != "all");
    for (name, _, _) in KNOWN {
        let short = name.split_once('.').map_or(name, |(_, short)| short);
        if wanted.is_none_or(|wanted| full_name(wanted) == Some(name) || wanted == short) {
            println!("{name} = {}", session.options.get(name));
        }
    }
    println!();
    Ok(())
}

pub(super) fn reset(session: &mut Session, _arguments: &[String]) -> Result {
    session.options = Options::default();
    if session.is_one_shot() { store(session, &KNOWN.map(|(name, ..)| (name, None))) } else { Ok(()) }
}

/// Saves the options of this session, and removes those that it has reset.
pub(super) fn save(session: &mut Session, _arguments: &[String]) -> Result {
    let Options { stored, own } = &session.options;
    let changed = KNOWN.iter().map(|known| known.0).filter(|name| own.contains_key(name) || !stored.contains_key(name));
    let values: Vec<(&str, Option<String>)> = changed.map(|name| (name, own.get(name).cloned())).collect();
    store(session, &values.iter().map(|(name, value)| (*name, value.as_deref())).collect::<Vec<_>>())
}
