//! `metronome backup`: saves a node's whole state in one file.

use clap::Parser;
use harness_drive::node::backup::{About, BackupError, save};
use harness_tool::file;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Save the state of this machine's node in one file: its copies of the configuration, ring and vote numbers. The node
/// may run meanwhile. `metronome restore` puts it back.
///
/// The file is a tar archive. It has the passwords of the configuration, so only its owner can read it. The exit status
/// is 0 when it is on disk. After an error, FILE is unchanged.
#[derive(Parser)]
#[command(name = "metronome backup")]
pub struct Arguments {
    /// The file to write.
    file: PathBuf,
    /// Replace FILE without asking. Otherwise, without a terminal, only an earlier backup is replaced.
    #[arg(short, long)]
    force: bool,
    /// The node's state directory.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/metronome")]
    state_dir: PathBuf,
    /// The cluster's configuration, which has the node's name.
    #[arg(long, value_name = "FILE", default_value = "/etc/corosync/corosync.conf")]
    config: PathBuf,
}

/// `backup`: save the state of a node.
pub fn backup(args: &[String]) -> ExitCode {
    harness_tool::options::run("backup", args, |arguments: &Arguments| {
        let node = node_name(&arguments.config);
        let file = arguments.file.display();
        if !arguments.force && !may_write(&arguments.file) {
            return Err(format!(
                "{file} exists already, and nothing was saved: choose another name, or overwrite it with --force"
            ));
        }
        let saved = file::write_private(&arguments.file, |out| save(&arguments.state_dir, &node, out));
        let about = saved.map_err(|error| match error {
            BackupError::Write(error) => format!("{file}: {error}; the file is unchanged"),
            error => error.to_string(),
        })?;
        eprintln!("Saved the state of {node} in {file}: {}.", contents(&about));
        eprintln!("It holds the passwords of the configuration: only its owner may read it.");
        Ok(())
    })
}

/// Whether writing the file destroys nothing, or the user agrees to it.
fn may_write(path: &Path) -> bool {
    if !path.metadata().is_ok_and(|found| found.is_file() && found.len() > 0) {
        return true;
    }
    if !std::io::stdin().is_terminal() {
        // Nightly jobs use one name again and again.
        return is_backup(path);
    }
    eprint!("{} exists already. Overwrite it (y/n)? ", path.display());
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer).is_ok() && answer.trim_start().starts_with(['y', 'Y'])
}

/// Whether a file is an archive that begins as backups do.
fn is_backup(path: &Path) -> bool {
    let Ok(mut archive) = std::fs::File::open(path).map(tar::Archive::new) else { return false };
    let first = archive.entries().ok().and_then(|mut entries| entries.next()?.ok());
    first.is_some_and(|entry| *entry.path_bytes() == *b"about.json")
}

/// Describes a saved state.
fn contents(about: &About) -> String {
    let configuration = match &about.configuration {
        Some(version) => format!("configuration {version}"),
        None => "no configuration yet".to_owned(),
    };
    format!("{configuration}, state directory of format {}", about.format)
}

/// The name of this machine in the cluster's configuration, or else its host name.
fn node_name(config: &Path) -> String {
    let listed = || crate::ring::conf::read(config, None).ok()?.config.local_node().name.clone();
    let own = || nix::unistd::gethostname().ok()?.into_string().ok();
    listed().or_else(own).unwrap_or_else(|| "localhost".to_owned())
}
