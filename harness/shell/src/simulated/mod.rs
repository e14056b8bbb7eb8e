//! Runs the real commands against a simulated node. They are ordinary processes, but the simulation serves their
//! control socket, and they wait in virtual time.

mod allowed;
mod process;

use harness_client::clock::calendar;
use harness_sim::Simulation;
use harness_sim::tools::Launcher;
use process::Process;
use std::io;
use std::process::{Command, Output};
use std::time::Duration;

/// Runs the command lines of scenarios with this program.
pub const LAUNCHER: Launcher = Launcher::new(|line| Box::new(Process::new(command(line)).0));

fn command(line: &str) -> io::Result<Command> {
    let mut command = Command::new(harness_tool::program::path()?);
    command.args(allowed::words(line).map_err(io::Error::other)?);
    // The result must not depend on this machine's settings or agents.
    command.env_clear().env("TZ", "UTC").envs(["PATH", "HOME", "OCF_ROOT"].map(|name| (name, "/nonexistent")));
    command.stdin(std::process::Stdio::null());
    Ok(command)
}

/// Runs any process to its end, with the control socket of `node`. The simulation goes on meanwhile.
///
/// # Errors
/// There is no such node, or the process cannot be started or hangs.
pub fn run(simulation: &mut Simulation, node: &str, command: &mut Command) -> io::Result<Output> {
    let command = std::mem::replace(command, Command::new(command.get_program()));
    let (process, ended) = Process::new(Ok(command));
    if !simulation.start_tool(node, Box::new(process)) {
        return Err(io::Error::other(format!("no node '{node}'")));
    }
    loop {
        simulation.step(Duration::MAX);
        if let Ok(output) = ended.try_recv() {
            return output;
        }
    }
}

/// The id by which this process is known in histories. In a simulation it is the same in every run.
pub(crate) fn process_id() -> u32 {
    if calendar().is_some() { 1 } else { std::process::id() }
}
