//! `corosync-cpgtool`: process groups and their members [QG-15.3].

use std::process::ExitCode;

use totem_core::groups::escape;

use super::access::{connect, fail};
use crate::command_line::getopt::{self, Word};
use crate::command_line::{flag, valued};
use harness_drive::control::{Answer, GroupRow, Request, from_hex};
use totem_core::config::CsError;

const TOOL: &str = "corosync-cpgtool";
/// The tool's options and help.
pub const OPTIONS: getopt::Tool = getopt::Tool {
    name: TOOL,
    about: "Shows the process groups of the cluster and their members",
    parameters: "",
    options: &[
        flag('n', "", "only the names of the groups"),
        valued('d', "", "CHARACTER", "the field delimiter, for scripts"),
        flag('e', "", "names as they are, even with bytes that cannot be printed"),
        flag('h', "", "show this help"),
    ],
    notes: "",
};

/// Options for the table.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Display {
    pub(super) delimiter: Option<char>,
    pub(super) plain: bool,
    pub(super) names_only: bool,
}

/// The whole output. Group names may have any bytes.
pub(super) fn table(rows: &[GroupRow], display: Display) -> Vec<u8> {
    let name = |row: &GroupRow| {
        let bytes = from_hex(&row.group).unwrap_or_default();
        if display.plain { bytes } else { escape(&bytes).into_bytes() }
    };
    let mut out = Vec::new();
    if display.names_only {
        let mut last = None;
        for row in rows {
            if last.replace(&row.group) != Some(&row.group) {
                out.extend(name(row));
                out.extend(display.delimiter.map_or("\n".to_owned(), |c| c.to_string()).bytes());
            }
        }
        if display.delimiter.is_some() {
            out.push(b'\n');
        }
        return out;
    }
    if let Some(c) = display.delimiter {
        out.extend(format!("GRP_NAME{c}PID{c}NODEID\n").bytes());
        for row in rows {
            out.extend(name(row));
            out.extend(format!("{c}{}{c}{}\n", row.pid, row.node).bytes());
        }
        return out;
    }
    out.extend(b"Group Name\t       PID\t   Node ID\n");
    let mut last = None;
    for row in rows {
        if last.replace(&row.group) != Some(&row.group) {
            out.extend(name(row));
            out.push(b'\n');
        }
        out.extend(format!("\t\t{:>10}\t{:>10} ({})\n", row.pid, row.node, row.addresses.join(" ")).bytes());
    }
    out
}

/// `corosync-cpgtool`: show process groups.
pub fn corosync_cpgtool(args: &[String]) -> ExitCode {
    let words = match getopt::words(&OPTIONS, args) {
        Ok(words) => words,
        Err(error) => return fail(error),
    };
    let mut display = Display::default();
    for word in words {
        match word {
            Word::Valued('d', text) => display.delimiter = text.chars().next(),
            Word::Option('n') => display.names_only = true,
            Word::Option('e') => display.plain = true,
            Word::Option('h') => return OPTIONS.help(),
            _ => {}
        }
    }
    let words = |error: CsError| format!("Could not initialize corosync cpg API error {}", error.code());
    let answer = connect(words).map(|mut client| client.ask(Request::Groups));
    let Ok(Ok(Answer::Groups(rows))) = answer else {
        return fail(answer.err().map_or_else(|| words(CsError::Library), |error| error.to_string()));
    };
    use std::io::Write as _;
    std::io::stdout().write_all(&table(&rows, display)).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}
