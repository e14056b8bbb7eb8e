//! Reads a command line.

use crate::help::wrap;
use clap::Parser;
use clap::error::ErrorKind;
use std::fmt::Display;
use std::process::{ExitCode, Termination};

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

/// Reads the arguments of a subcommand, and runs it. An error is printed after `name`, and gives the exit status 1.
#[doc(hidden)]
pub fn run<A: Parser, T: Termination, E: Display>(
    name: &str,
    args: &[String],
    command: impl FnOnce(&A) -> Result<T, E>,
) -> ExitCode {
    match read(args).map(|arguments| command(&arguments)) {
        Ok(Ok(done)) => done.report(),
        Ok(Err(error)) => {
            eprintln!("{name}: {error}");
            ExitCode::FAILURE
        }
        Err(code) => code,
    }
}
