//! `pacemaker-remoted`: `metronome remote` with the options and environment variables of Pacemaker's daemon.

use clap::{ArgAction, Parser};
use std::fs::File;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

/// Where agents keep their state. A container has no service manager that would create it.
const AGENT_STATE: &str = "/run/resource-agents";

/// Run resource agents for a cluster of Metronome nodes, as `metronome remote` does.
///
/// Reads PCMK_remote_port, PCMK_remote_address, PCMK_authkey_location and PCMK_node_start_state.
#[derive(Parser)]
#[command(name = "pacemaker-remoted", version, disable_version_flag = true)]
struct Arguments {
    /// The port that nodes connect to.
    #[arg(short, long)]
    port: Option<u16>,
    /// Append the log to this file instead of printing it.
    #[arg(short, long, value_name = "FILE")]
    logfile: Option<PathBuf>,
    /// Has no effect.
    #[arg(short = 'V', long = "verbose", action = ArgAction::Count)]
    _verbose: u8,
    /// Print the version.
    #[arg(short = '$', long = "version", action = ArgAction::Version)]
    _version: (),
}

/// `pacemaker-remoted`: run agents for a cluster, also as the first process of a container.
pub fn pacemaker_remoted(args: &[String]) -> ExitCode {
    harness_tool::options::run("pacemaker-remoted", args, run)
}

fn run(arguments: &Arguments) -> io::Result<ExitCode> {
    let mut command = Command::new(harness_tool::program::path()?);
    command.arg0("metronome").arg("remote");
    command.args(arguments.port.map(|port| format!("--port={port}")));
    if let Some(path) = &arguments.logfile {
        let log = File::options().create(true).append(true).open(path);
        let log = log.map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
        command.stdout(log.try_clone()?).stderr(log);
    }
    if let Err(error) = std::fs::create_dir_all(AGENT_STATE) {
        eprintln!("pacemaker-remoted: {AGENT_STATE}: {error}");
    }
    if std::process::id() == 1 { super::init::supervise(&mut command) } else { Err(command.exec()) }
}
