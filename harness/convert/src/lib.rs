//! `metronome convert`: converts the configuration of older cluster programs [OS-2.1].
//!
//! Each format has a reader that produces a `model`, which `write` serializes.
//!
//! This crate is part of the `metronome` program. Library users should start with `harness`.

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

mod agents;
mod cib;
mod cluster_conf;
mod corosync1;
mod error;
mod heartbeat;
mod inputs;
mod keepalived;
mod model;
mod output;
#[cfg(feature = "rehearsal")]
mod rehearsal;
mod source;
#[cfg(test)]
mod tests;
mod write;

use clap::Parser;
use std::path::PathBuf;
use std::process::ExitCode;

/// Converts the configuration of an older cluster: heartbeat (ha.cf, haresources), cman and rgmanager (cluster.conf),
/// keepalived, Corosync 1 with Pacemaker, and Pacemaker's own configuration of any version.
///
/// Writes corosync.conf, cluster.crm for 'crm configure load', and notes.txt on everything that will be different; for
/// virtual servers ldirectord.cf. Nothing is installed or started, and the old files stay as they are. Without --to it
/// prints what it would write, with asterisks for passwords.
///
/// A keepalived pair that only holds an address in front of services that run on every node does not need to be
/// migrated.
///
/// Exit code 0: converted, and with --try the simulation matched the old configuration; 1: a file could not be written,
/// or the simulation did not match; 2: an input file is invalid or missing.
#[derive(Parser)]
#[command(name = "metronome convert", bin_name = "metronome convert")]
pub struct Args {
    /// The old files, in any order; for keepalived the file of each node as NODE=FILE
    #[arg(required = true, value_name = "FILE")]
    files: Vec<String>,
    /// The output directory; it is created if missing
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,
    /// Simulate the result: start each service on its preferred node, then fail each node once
    #[cfg(feature = "rehearsal")]
    #[arg(long = "try")]
    simulate: bool,
}

/// Runs `metronome convert`.
pub fn convert(args: &[String]) -> ExitCode {
    let args: Args = match harness_tool::options::read(args) {
        Ok(args) => args,
        Err(code) => return code,
    };
    let conversion = match inputs::convert(&args.files) {
        Ok(conversion) => conversion,
        Err(error) => {
            eprintln!("convert: {error}");
            return ExitCode::from(2);
        }
    };
    for remark in &conversion.notes.remarks {
        eprintln!("convert: {remark}");
    }
    let texts = output::texts(&conversion);
    match &args.to {
        Some(folder) => {
            if let Err(error) = output::store(folder, &texts, &args.files) {
                eprintln!("convert: {error}");
                return ExitCode::FAILURE;
            }
            output::print_summary(folder, &texts, &conversion);
        }
        None => harness_tool::print(&output::shown(&texts)),
    }
    #[cfg(feature = "rehearsal")]
    if args.simulate && !rehearsal::run(&conversion) {
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Converts the contents of files to what the command prints. `include` finds no files here.
///
/// # Errors
/// An input is not a configuration, or the inputs belong to different clusters.
pub fn convert_contents(contents: &[&[u8]]) -> Result<String, String> {
    let conversion = inputs::convert_contents(contents).map_err(|error| error.to_string())?;
    Ok(output::shown(&output::texts(&conversion)))
}
