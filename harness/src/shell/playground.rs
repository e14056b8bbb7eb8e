//! `metronome playground`, with a web console.

pub use harness_shell::playground::Arguments;
use harness_shell::playground::Page;
use std::path::PathBuf;
use std::process::ExitCode;

/// `playground`: run a cluster of three nodes on this machine.
pub fn playground(args: &[String]) -> ExitCode {
    harness_shell::playground::playground(args, console)
}

#[cfg(not(feature = "console"))]
fn console(_nodes: Vec<PathBuf>) -> Option<Page> {
    None
}

#[cfg(feature = "console")]
fn console(nodes: Vec<PathBuf>) -> Option<Page> {
    let console = harness_console::Console::of_nodes(nodes);
    let running = console.start().inspect_err(|error| eprintln!("playground: no web console: {error}")).ok()?;
    Some(Page { address: running.url(), running: Box::new(running) })
}
