//! `crm_simulate`, `why`, `explain` and `conformance`.

pub mod arguments;
pub(crate) mod preview;
pub mod run;
pub(crate) mod why;

use crate::cib_tools::tool::{Environment, Finished, Report as Output, STATUS_API};
use crate::command_line;
pub use crate::conformance::command as conformance;
use crate::failure::Failure;
use crate::source::Source;
use cib_core::rules::DateTime;
use cib_core::xml::{Document, Limits};
use harness_client::clock::local_now;
use harness_drive::calendar::utc_offset;
use policy_core::display::report::Chunk;
use run::exit;
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};
pub use why::why;

/// The real time in seconds since the epoch.
pub(crate) fn clock() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_secs() as i64)
}

/// `crm_simulate`: show what Pacemaker's scheduler would do.
pub fn crm_simulate(args: &[String]) -> ExitCode {
    simulate(args).unwrap_or_else(|failure| failure.exit("crm_simulate"))
}

fn simulate(args: &[String]) -> Result<ExitCode, Failure> {
    let found = command_line::read(&arguments::TOOL, args, &mut String::new()).map_err(Failure::usage)?;
    let arguments = arguments::taken(&found).map_err(Failure::usage)?;
    if let Some(text) = &arguments.answer {
        print!("{text}");
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(text) = arguments.datetime.clone().filter(|text| DateTime::parse(text, &local_now()).is_err()) {
        return Err(Failure::usage(command_line::UsageError::InvalidDate { text }));
    }
    if let Some(folder) = &arguments.profile {
        return profile(folder, arguments.repeat);
    }
    let source = arguments.live.then(|| Source::of(&Environment::of_process(), found.value("socket")));
    let text = match &source {
        Some(source) if arguments.in_place && source.is_live() => {
            return Err(Failure::usage(
                "--in-place would write a simulated state to the running cluster: name a file with -x, \
                 CIB_file or CIB_shadow",
            ));
        }
        Some(source) => source.read().map_err(|error| Failure::new(&error, error.code().exit()))?.write(),
        None => read(arguments.xml_file.as_deref())
            .map_err(|_| Failure::new("Could not read input XML: Bad input value provided", exit::DATA))?,
    };
    let stored = Document::parse_owned(text, &Limits::file());
    let outcome = run::run_parsed(run::Planner::Pacemaker, &arguments, stored, clock(), utc_offset);
    let code = print(&arguments, args, &outcome);
    if let (Some(source), Some(result), true) = (&source, &outcome.result, arguments.in_place) {
        source.overwrite(result).map_err(|error| Failure::new(error, exit::CANTCREAT))?;
    }
    Ok(ExitCode::from(write_files(&arguments, &outcome).unwrap_or(code)))
}

/// Prints the report of a run in the requested form, to the requested place. Returns the exit status.
fn print(arguments: &arguments::Arguments, args: &[String], outcome: &run::Outcome) -> u8 {
    let errors = outcome.report.chunks().iter().filter_map(|chunk| match chunk {
        Chunk::Err(text) => Some(text.as_str()),
        Chunk::Out(_) => None,
    });
    let finished = if let Some(elements) = outcome.report.elements() {
        let mut output = Output::new("crm_simulate", args, Some("xml")).of_api(STATUS_API);
        output.elements(elements);
        errors.for_each(|text| output.complaint(text));
        output.finish(outcome.exit)
    } else if arguments.output_to.as_ref().is_none_or(|to| to == "-") {
        print_report(outcome);
        return outcome.exit;
    } else {
        Finished { stdout: outcome.report.output(), stderr: errors.collect(), code: outcome.exit }
    };
    let finished = finished.sent_to(arguments.output_to.as_deref(), "crm_simulate", &Environment::of_process());
    harness_tool::print(&finished.stdout);
    eprint!("{}", finished.stderr);
    finished.code
}

/// Times the scheduling of every CIB in a directory [SM-11].
fn profile(folder: &str, repeat: u32) -> Result<ExitCode, Failure> {
    let unreadable = |_| Failure::new(format!("Could not read directory '{folder}'"), exit::NOSUCH);
    let entries = std::fs::read_dir(folder).map_err(unreadable)?;
    let mut names: Vec<String> = entries
        .flatten()
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()))
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(|name| name.ends_with(".xml") && !name.starts_with('.'))
        .collect();
    names.sort();
    if !names.is_empty() {
        println!("Timings:");
    }
    for name in names {
        let file = format!("{folder}/{name}");
        let Some(time) = run::time(&file, repeat) else { continue };
        println!("  * Testing {file} ... {:.2} secs", time.as_secs_f64());
    }
    Ok(ExitCode::SUCCESS)
}

fn read(file: Option<&str>) -> std::io::Result<String> {
    harness_tool::reading::xml(file.unwrap_or("-"))
}

/// Prints both streams in order.
fn print_report(outcome: &run::Outcome) {
    for chunk in outcome.report.chunks() {
        match chunk {
            Chunk::Out(text) => harness_tool::print(text),
            Chunk::Err(text) => eprint!("{text}"),
        }
    }
}

/// Writes the requested files. Returns the exit status if that fails.
fn write_files(arguments: &arguments::Arguments, outcome: &run::Outcome) -> Option<u8> {
    let picture = outcome.made.as_ref().filter(|_| arguments.save_svg.is_some()).map(policy_core::display::report::svg);
    let files = [
        (&arguments.save_svg, &picture, exit::IO),
        (&arguments.save_graph, &outcome.graph, exit::IO),
        (&arguments.save_dot, &outcome.dot, exit::IO),
        (&arguments.save_input, &outcome.input, exit::CANTCREAT),
        (&arguments.save_output, &outcome.result, exit::CANTCREAT),
        (if arguments.in_place { &arguments.xml_file } else { &None }, &outcome.result, exit::CANTCREAT),
    ];
    for (file, text, failure) in files {
        let (Some(file), Some(text)) = (file, text) else { continue };
        if let Err(error) = harness_tool::file::write_configuration(file, text) {
            eprintln!("crm_simulate: Could not create '{file}': {error}");
            return Some(match error.kind() {
                std::io::ErrorKind::NotFound if failure != exit::IO => exit::NOSUCH,
                std::io::ErrorKind::PermissionDenied if failure != exit::IO => 4,
                _ => failure,
            });
        }
    }
    None
}

const EXPLAIN: &str = "\
Usage: metronome explain CIB RESOURCE [-t TIME]

Shows which scores, constraints and failures decided where RESOURCE runs, and its planned actions.
'-' for CIB is standard input.
";

/// `explain`: list what decides where a resource runs.
pub fn explain(args: &[String]) -> ExitCode {
    let (file, resource, datetime) = match args {
        _ if args.iter().any(|word| word == "--help" || word == "-h") => {
            print!("{}", harness_tool::help::wrap(EXPLAIN));
            return ExitCode::SUCCESS;
        }
        [file, resource] => (file, resource, None),
        [file, resource, option, time] if option == "-t" => (file, resource, Some(time.clone())),
        _ => {
            eprint!("{}", harness_tool::help::wrap(EXPLAIN));
            return ExitCode::from(exit::USAGE);
        }
    };
    let Ok(text) = read(Some(file)) else {
        return Failure::new(format!("cannot read '{file}'"), exit::DATA).exit("explain");
    };
    match run::explain_at(&text, resource, datetime, local_now()) {
        Ok(text) => {
            print!("{text}");
            ExitCode::SUCCESS
        }
        Err((status, text)) => Failure::new(text, status).exit("explain"),
    }
}
