//! A CIB as text, as the cluster shell shows it.

use crate::command_line::UsageError;
use crate::scheduler::{arguments, run};
use cib_core::crmsh::Configuration;
use cib_core::xml::Document;
use harness_client::clock::local_now;
use policy_core::display::report::Chunk;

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

/// Runs `crm_simulate` with these arguments on the text of a CIB, at the current time.
pub fn simulate(cib: &str, words: &[&str]) -> Result<run::Outcome, UsageError> {
    let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
    let now = local_now();
    Ok(run::run(&arguments::try_parse(&words)?, cib, now.epoch_seconds(), now.offset()))
}

/// The standard output and exit code of `crm_simulate` with these arguments for this CIB.
pub fn simulated(cib: &Document, words: &[&str]) -> Result<(String, u8), UsageError> {
    let outcome = simulate(&cib.write(), words)?;
    let out = outcome.report.chunks().iter().filter_map(|chunk| match chunk {
        Chunk::Out(text) => Some(text.as_str()),
        Chunk::Err(_) => None,
    });
    Ok((out.collect(), outcome.exit))
}
