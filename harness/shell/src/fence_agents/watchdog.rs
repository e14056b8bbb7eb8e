//! `fence_watchdog`: the metadata of the device that the fencer itself implements [RA-6.1].

use super::{Error, exit, metadata, read_parameters};
use clap::{CommandFactory, Parser};
use std::process::ExitCode;

/// Describes the fence device for nodes that their own watchdog resets.
///
/// Configure it to limit watchdog fencing to some nodes. The cluster does the fencing: every action but metadata
/// fails here. Without options it reads lines NAME=VALUE from standard input.
#[derive(Parser)]
#[command(name = "fence_watchdog", version)]
pub struct Arguments {
    /// What to do.
    #[arg(short = 'o', long, default_value = "metadata")]
    action: String,
    /// Ignored.
    #[arg(short = 'N', long)]
    nodename: Option<String>,
    /// Ignored.
    #[arg(short = 'n', long)]
    plug: Option<String>,
}

fn answer(mut action: String, from_stdin: bool) -> Result<(), Error> {
    if from_stdin {
        let mut parameters = read_parameters(std::io::stdin())?.into_iter();
        action = parameters.rfind(|(name, _)| name == "action").ok_or(Error::Missing("action"))?.1;
    }
    if !action.eq_ignore_ascii_case("metadata") {
        return Err(Error::OnlyMetadata);
    }
    print!("{}", metadata(&Arguments::command(), &["on", "off", "reboot", "monitor", "list", "metadata"]));
    Ok(())
}

/// `fence_watchdog`: prints its metadata, or fails.
pub fn run(args: &[String]) -> ExitCode {
    match harness_tool::options::read::<Arguments>(args) {
        Ok(arguments) => exit("fence_watchdog", answer(arguments.action, args.is_empty())),
        Err(code) => code,
    }
}
