//! Completion for shells, and manual pages. Both are made from the same definitions by which command lines are read.

pub(super) mod completion;
pub(super) mod described;
pub(super) mod manual;
mod next;

pub use completion::completions;
pub use manual::manual;

use super::{COMMANDS, Command};

/// Whether a command can also be called by its own name, not only as a subcommand of `metronome`.
fn has_own_name(command: &Command) -> bool {
    ["crm", "cib", "attrd", "corosync", "stonith", "iso8601", "fence_"]
        .iter()
        .any(|start| command.name.starts_with(start))
}

/// The names of these commands.
fn own_names() -> impl Iterator<Item = &'static str> {
    COMMANDS.iter().filter(|command| has_own_name(command)).map(|command| command.name)
}
