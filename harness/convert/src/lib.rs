//! `metronome convert`: converts the configuration of older cluster programs [OS-2.1].
//!
//! There is a reader for each format, which makes a `model`, and `write` makes texts of that.
//!
//! This crate is a part of the program `metronome`, and no library to build on: for that, begin at `harness`.

// What only other rooms need is public, but hidden, and its comments may name private items.
#![allow(rustdoc::private_intra_doc_links)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

mod agents;
mod cib;
mod cluster_conf;
mod corosync1;
mod heartbeat;
mod inputs;
mod keepalived;
mod model;
mod output;
#[cfg(feature = "rehearsal")]
mod rehearsal;
#[cfg(test)]
mod samples;
mod source;
#[cfg(test)]
mod tests;
mod write;

use clap::Parser;
use std::path::PathBuf;
use std::process::ExitCode;

/// Converts the configuration of an older cluster: heartbeat (ha.cf, haresources), cman and rgmanager (cluster.conf),
/// keepalived, Corosync 1 with Pacemaker, and Pacemaker's own configuration of any age.
///
/// Writes corosync.conf, cluster.crm for 'crm configure load', and notes.txt on everything that will be different; for
/// virtual servers ldirectord.cf. Nothing is installed or started, and the old files stay as they are. Without --to it
/// prints what it would write, with asterisks for passwords.
///
/// A pair of keepalived that only holds an address in front of services that run everywhere is well served by
/// keepalived: it need not move.
///
/// Exit code 0: converted, and with --try all went as the old files say; 1: something could not be written, or went
/// otherwise; 2: a file is wrong or missing.
#[derive(Parser)]
#[command(name = "metronome convert", bin_name = "metronome convert")]
#[doc(hidden)]
pub struct Args {
    /// The old files, in any order; for keepalived the file of each node as NODE=FILE
    #[arg(required = true, value_name = "FILE")]
    files: Vec<String>,
    /// The folder for the result; it is made if it is not there
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,
    /// Start the result in the simulator: each service at home, then each node lost once
    #[cfg(feature = "rehearsal")]
    #[arg(long = "try")]
    rehearse: bool,
}

/// `convert`: an old configuration becomes a new one.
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
    for aside in &conversion.notes.asides {
        eprintln!("convert: {aside}");
    }
    let texts = output::texts(&conversion);
    match &args.to {
        Some(folder) => {
            if let Err(error) = output::store(folder, &texts, &args.files) {
                eprintln!("convert: {error}");
                return ExitCode::FAILURE;
            }
            output::tell(folder, &texts, &conversion);
        }
        None => harness_tool::print(&output::shown(&texts)),
    }
    #[cfg(feature = "rehearsal")]
    if args.rehearse && !rehearsal::run(&conversion) {
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Converts the contents of files to what the command prints. `include` finds no files here.
///
/// # Errors
/// A content is no configuration, or they are not of one cluster.
#[doc(hidden)]
pub fn convert_contents(contents: &[&[u8]]) -> Result<String, String> {
    Ok(output::shown(&output::texts(&inputs::convert_contents(contents)?)))
}
