//! Reads a command line.

use crate::help::wrap;
use clap::Parser;
use clap::error::ErrorKind;
use std::process::ExitCode;

/// Reads the arguments of a subcommand. If it is not to run, this prints help or an error, and returns the exit status
/// as error: 0 after `--help`, 2 for a wrong command line.
pub fn read<A: Parser>(args: &[String]) -> Result<A, ExitCode> {
    let name = A::command().get_name().to_owned();
    A::try_parse_from(std::iter::once(&name).chain(args)).map_err(|error| {
        // If printing fails, the output is closed.
        let _ = match error.kind() {
            // clap removes the styles if the output is not a terminal.
            ErrorKind::DisplayHelp => A::command().override_help(wrap(&error.render().ansi().to_string())).print_help(),
            _ => error.print(),
        };
        ExitCode::from(if error.use_stderr() { 2 } else { 0 })
    })
}
