//! Texts that several commands show, such as a CIB in the language of the cluster shell.

use crate::scheduler::preview::{Preview, PreviewError};
use cib_core::crmsh::Configuration;
use cib_core::xml::Document;

/// The configuration in the language of the shell.
pub fn configuration_text(cib: &Document) -> String {
    let copy = Configuration::new(cib);
    copy.show_selection(&copy.select(&[]))
}

/// The lists of nodes and resources, indented by one level.
pub fn status_text(cib: &Document) -> Result<String, PreviewError> {
    Preview::new(cib.clone())?.status()
}

/// The text of a system error without its number, as in the C library.
pub fn error_text(error: &std::io::Error) -> String {
    error.to_string().split(" (os error").next().unwrap_or_default().to_owned()
}

/// The values of an option, as `--list-options` shows them.
pub(crate) fn possible_values(kind: &str, choices: &[&str], default: Option<&str>) -> String {
    if choices.is_empty() {
        let default = default.map_or("no default".to_owned(), |default| format!("default: \"{default}\""));
        return format!("{kind} ({default})");
    }
    let shown = |&value: &&str| format!("\"{value}\"{}", if default == Some(value) { " (default)" } else { "" });
    choices.iter().map(shown).collect::<Vec<_>>().join(", ")
}
