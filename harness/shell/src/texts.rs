//! Texts that several commands show, such as a CIB in the language of the cluster shell.

use crate::command_line::UsageError;
use crate::scheduler::{arguments, run};
use cib_core::crmsh::Configuration;
use cib_core::xml::Document;
use harness_client::clock::local_now;

/// The configuration in the language of the shell.
pub fn configuration_text(cib: &Document) -> String {
    let copy = Configuration::new(cib);
    copy.show_selection(&copy.select(&[]))
}

/// The lists of nodes and resources, with one level less indentation.
pub fn status_text(cib: &Document) -> Result<String, UsageError> {
    let (text, _) = simulated(cib, &["-x", "-"])?;
    let mut lines = text.lines().skip_while(|line| *line != "Current cluster status:").skip(1).peekable();
    let mut shown = String::new();
    while let Some(line) = lines.next() {
        if !line.is_empty() && !line.starts_with("  ") {
            break;
        }
        if line.is_empty() && lines.peek().is_none_or(|next| !next.starts_with("  ")) {
            break;
        }
        shown.push_str(line);
        shown.push('\n');
    }
    Ok(shown)
}

/// Like `crm_simulate` with these arguments on the text of a CIB at the current time, but with the coordinator's plan.
pub fn simulate(cib: &str, words: &[&str]) -> Result<run::Outcome, UsageError> {
    let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
    let now = local_now();
    Ok(run::preview(&arguments::try_parse(&words)?, cib, now.epoch_seconds(), |_| now.offset()))
}

/// The standard output and exit code of [`simulate`] with these arguments for this CIB.
pub fn simulated(cib: &Document, words: &[&str]) -> Result<(String, u8), UsageError> {
    let outcome = simulate(&cib.write(), words)?;
    Ok((outcome.report.output(), outcome.exit))
}

/// The text of a system error without its number, as in the C library.
pub fn error_text(error: &std::io::Error) -> String {
    error.to_string().split(" (os error").next().unwrap_or_default().to_owned()
}

/// The lines of the transition summary in the output of `crm_simulate`.
pub fn actions(text: &str) -> impl Iterator<Item = &str> {
    text.lines().skip_while(|line| *line != "Transition Summary:").skip(1).take_while(|line| line.starts_with("  * "))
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
