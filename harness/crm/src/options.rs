//! Level `options` [SH-15.6].

use cib_core::crmsh::Preferences;
use cib_core::rules::is_true;
use std::collections::BTreeMap;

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

/// The options that the user has set.
#[derive(Debug, Default)]
pub(super) struct Options(BTreeMap<&'static str, String>);

impl Options {
    pub(super) fn get(&self, name: &str) -> &str {
        let default = KNOWN.iter().find(|known| known.0 == name).map_or("", |known| known.1);
        self.0.get(name).map_or(default, String::as_str)
    }

    pub(super) fn is_true(&self, name: &str) -> bool {
        is_true(Some(self.get(name)))
    }

    pub(super) fn set(&mut self, name: &str, value: &str) -> Result<(), OptionError> {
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
        self.0.insert(name, value.to_owned());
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

pub(super) fn set(session: &mut Session, arguments: &[String]) -> bool {
    match session.options.set(&arguments[0], &arguments[1]) {
        Ok(()) => true,
        Err(text) => session.fail(&text),
    }
}

pub(super) fn show(session: &mut Session, arguments: &[String]) -> bool {
    let wanted = arguments.first().map(String::as_str).filter(|name| *name != "all");
    for (name, _, _) in KNOWN {
        let short = name.split_once('.').map_or(name, |(_, short)| short);
        if wanted.is_none_or(|wanted| wanted == name || wanted == short) {
            println!("{name} = {}", session.options.get(name));
        }
    }
    println!();
    true
}

pub(super) fn reset(session: &mut Session, _arguments: &[String]) -> bool {
    session.options = Options::default();
    true
}

/// Fails, because options only last as long as the session.
pub(super) fn save(session: &mut Session, _arguments: &[String]) -> bool {
    session.fail("options are kept for this session only")
}
