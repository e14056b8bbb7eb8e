//! `metronome restore`: puts back a state that `metronome backup` has saved.

use clap::Parser;
use harness_client::playground::current;
use harness_drive::node::DiskError;
use harness_drive::node::restore::{Number, RestoreError, Restored, restore as put_back};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The state directory of this machine's node.
const STATE: &str = "/var/lib/metronome";

/// Replace the state of this machine's node by one that `metronome backup` has saved. The node must not run.
///
/// When the node joins a running cluster, it gets the newer configuration of the members. To go back to an older one,
/// stop all nodes and restore each of them. The exit status is 0 when everything is done. After an error, the directory
/// is unchanged.
#[derive(Parser)]
#[command(name = "metronome restore")]
pub struct Arguments {
    /// The file from `metronome backup`.
    file: PathBuf,
    /// The node's state directory.
    #[arg(long, value_name = "DIR", default_value = STATE)]
    state_dir: PathBuf,
}

/// `restore`: put a saved state back.
pub fn restore(args: &[String]) -> ExitCode {
    harness_tool::options::run("restore", args, |arguments: &Arguments| -> Result<(), String> {
        if arguments.state_dir == Path::new(STATE) {
            current::ensure_outside().map_err(|reason| format!("{STATE}: {reason}"))?;
        }
        let shown = arguments.file.display();
        let file = File::open(&arguments.file).map_err(|error| format!("{shown}: {error}"))?;
        let restored = put_back(&arguments.state_dir, file).map_err(|error| match error {
            RestoreError::Disk(DiskError::InUse(directory)) => {
                format!("{}: a node uses this state directory: stop it first", directory.display())
            }
            error => format!("{shown}: {error}"),
        })?;
        eprint!("{}", summary(&restored, arguments));
        Ok(())
    })
}

/// A description of the result.
fn summary(restored: &Restored, arguments: &Arguments) -> String {
    let about = &restored.about;
    let saved = i64::try_from(about.saved).ok().and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    let saved = saved.map_or_else(String::new, |at| {
        format!(", saved on {}", at.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%F at %T"))
    });
    let mut out = format!(
        "Restored the state of {} in {}{saved} by {}.\n",
        about.node.escape_default(),
        arguments.state_dir.display(),
        about.release.escape_default()
    );
    let version = |version: &Option<String>| version.clone().unwrap_or_else(|| "none".to_owned());
    out += &format!("Configuration: {}", version(&about.configuration));
    out += &match &restored.configuration {
        Some(before) if restored.configuration != about.configuration => format!("; the directory had {before}.\n"),
        _ => ".\n".to_owned(),
    };
    out += &match restored.format {
        Some(before) if before != about.format && before != u32::MAX => {
            format!("Format: {}; the directory had {before}.\n", about.format)
        }
        _ => format!("Format: {}.\n", about.format),
    };
    let mut number = |name: &str, number: Number| {
        let Number { saved, found, kept, .. } = number;
        out += &match found {
            _ if kept == saved => format!("{name}: {kept}.\n"),
            Some(found) if kept == found => {
                format!("{name}: {kept}, as the directory had it; the backup has {saved}.\n")
            }
            _ => format!(
                "{name}: continues at {kept}, as the node may have used numbers after {saved} since the backup.\n"
            ),
        };
    };
    number("Ring sequence", restored.ring_sequence);
    number("Starts", restored.incarnation);
    if restored.expected_votes.kept > 0 {
        number("Expected votes", restored.expected_votes);
    }
    out
}
