//! `metronome why`: explains why a resource runs where it does, in the running cluster, a saved state, or at a time in
//! the past.

use super::run::{exit, plan};
use crate::cib_tools::tool::Environment;
use crate::failure::Failure;
use crate::source::Source;
use cib_core::rules::DateTime;
use cib_core::xml::Document;
use clap::Parser;
use harness_client::clock::local_now;
use harness_client::history::recent;
use harness_tool::compression::Compression;
use policy_core::display::report::printable;
use policy_core::scheduler::model::Wants;
use policy_core::{Options, prepare};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, SystemTime};

/// Explain why a resource runs where it does and not elsewhere, or why it is stopped.
#[derive(Parser)]
#[command(name = "metronome why")]
pub struct Arguments {
    /// The resource. For a group, clone or bundle, each member is explained.
    resource: String,
    /// Only explain this node.
    node: Option<String>,
    /// Use a saved state instead of the running cluster: a CIB, or a saved input of the scheduler (pe-input-12.bz2).
    #[arg(short = 'x', long = "xml-file", value_name = "FILE", conflicts_with = "at")]
    file: Option<String>,
    /// Explain the decision at this time, "02:13" or "2026-12-20 02:13". It works for times when this node was the
    /// coordinator.
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// The directory of saved inputs.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/pacemaker/pengine")]
    inputs: PathBuf,
}

/// `why`: tell why a resource runs where it does.
pub fn why(args: &[String]) -> ExitCode {
    let arguments: Arguments = match harness_tool::options::read(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    let answer = state(&arguments).and_then(|(said, cib)| {
        let is_present = arguments.at.is_none() && arguments.file.is_none();
        let lately = match is_present.then(|| Source::of(&Environment::of_process(), None)) {
            Some(Source::Node(live)) => recent::of_resource(&live, &cib, &arguments.resource),
            _ => String::new(),
        };
        Ok(said + &sentences(cib, &arguments.resource, arguments.node.as_deref(), local_now())? + &lately)
    });
    match answer {
        Ok(text) => {
            for line in text.lines() {
                harness_tool::print(&format!("{}\n", printable(line)));
            }
            ExitCode::SUCCESS
        }
        Err((status, text)) => Failure::new(text, status).exit("why"),
    }
}

/// The state to explain, and an introduction for it.
fn state(arguments: &Arguments) -> Result<(String, Document), (u8, String)> {
    let file = match &arguments.at {
        None => arguments.file.clone().map(|file| (String::new(), file)),
        Some(at) => Some(decided(&arguments.inputs, at)?),
    };
    let Some((said, file)) = file else {
        let source = Source::of(&Environment::of_process(), None);
        return source.read().map(|cib| (String::new(), cib)).map_err(|error| (error.code().exit(), error.to_string()));
    };
    let text = harness_tool::reading::xml(&file).map_err(|error| (exit::NOSUCH, format!("{file}: {error}")))?;
    let cib = Document::parse(&text).map_err(|error| (exit::DATA, format!("{file}: {error}")))?;
    Ok((said, cib))
}

/// The last input that was saved up to this time.
fn decided(folder: &Path, at: &str) -> Result<(String, String), (u8, String)> {
    let local = local_now();
    let wrong = |_| (exit::USAGE, format!("'{at}' is not a time. Write 02:13, or 2026-12-20 02:13"));
    let moment = DateTime::parse(at, &local).map_err(wrong)?;
    // A time without a date means the last such time.
    let mut seconds = moment.epoch_seconds();
    if seconds > local.epoch_seconds() && !at.contains('-') {
        seconds -= 24 * 60 * 60;
    }
    // A time without seconds includes the whole minute.
    let length = if at.matches(':').count() == 1 { 60 } else { 1 };
    let end = SystemTime::UNIX_EPOCH + Duration::from_secs(u64::try_from(seconds + length).unwrap_or(0));
    let read = |error| (exit::NOSUCH, format!("{}: {error}", folder.display()));
    let files = std::fs::read_dir(folder).map_err(read)?.flatten().filter_map(|entry| {
        let name = entry
            .file_name()
            .into_string()
            .ok()
            .filter(|name| name.starts_with("pe-") && Compression::of_file(&entry.path()).is_some())?;
        let written = entry.metadata().ok()?.modified().ok()?;
        (written < end).then_some((written, name))
    });
    let (written, name) = files.max().ok_or_else(|| {
        let text = format!(
            "{}: there is no decision from before {at}. Each node keeps the decisions that it made as coordinator",
            folder.display()
        );
        (exit::NOSUCH, text)
    })?;
    let written = written.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
    let written = DateTime::from_epoch(i64::try_from(written).unwrap_or(i64::MAX), local.offset());
    Ok((format!("As decided at {written}, by {name}:\n"), folder.join(name).display().to_string()))
}

/// The explanation. For a saved state, the document has the time.
pub fn sentences(cib: Document, resource: &str, node: Option<&str>, local: DateTime) -> Result<String, (u8, String)> {
    let mut cib = prepare(cib).map_err(|error| (exit::DATA, error.to_string()))?;
    let options = Options {
        now: None,
        utc_offset: local.offset(),
        clock: local.epoch_seconds(),
        wants: Wants { trace: true, ..Wants::default() },
    };
    let plan = plan(&mut cib, &options)?;
    if let Some(node) = node.filter(|node| plan.model.node(node).is_none()) {
        return Err((exit::NOSUCH, format!("no node is called '{node}'")));
    }
    plan.why(resource, node).ok_or_else(|| (exit::NOSUCH, format!("no resource is called '{resource}'")))
}
