//! The command line of `crm` [SH-16.1].

use harness_shell::internal::command_line::{Opt, Takes, argument, listed};

/// What is wrong with the command line.
#[derive(Debug, thiserror::Error)]
pub(super) enum UsageError {
    #[error("crm: {what} requires argument")]
    MissingArgument { what: String },
    #[error("crm: bad option: {text}")]
    BadOption { text: String },
}

const OPTIONS: &[Opt] = &[
    Opt('f', "file", Takes::Value, "FILE", "commands from FILE ('-' is standard input)"),
    Opt(
        'c',
        "cib",
        Takes::Value,
        "CIB",
        "work on a shadow copy, or on the CIB in a file, instead of that of the node that runs here",
    ),
    Opt(' ', "socket", Takes::Value, "PATH", "where that node listens; $METRONOME_SOCKET if not given"),
    Opt('H', "history", Takes::Value, "REPORT", "the source for `history`: a report, its folder or archive, or 'live'"),
    Opt('D', "display", Takes::Value, "STYLE", "plain, color-always, color, uppercase"),
    Opt('F', "force", Takes::Nothing, "", "answer yes to all questions, commit in spite of errors"),
    Opt('n', "no", Takes::Nothing, "", "answer no to all questions"),
    Opt('w', "wait", Takes::Nothing, "", "wait for the cluster after each command"),
    Opt('o', "opt", Takes::Value, "S.N=V", "an option for this run"),
    Opt(' ', "version", Takes::Nothing, "", "the version"),
    Opt('h', "help", Takes::Nothing, "", "this text"),
];
const SYNOPSIS: &str = "crm [OPTIONS] [LEVEL|COMMAND ARGS...]";
const ABOUT: &str = "Without a command, crm reads commands from the terminal or standard input.";

fn usage() -> String {
    format!("Usage: {SYNOPSIS}\n\n{}\n{ABOUT}\n", listed(OPTIONS))
}

/// Describes the shell for manual pages and completion.
pub fn described() -> clap::Command {
    clap::Command::new("crm")
        .long_about(format!("Shows and changes a cluster with commands, which are grouped in levels. {ABOUT}"))
        .override_usage(SYNOPSIS)
        .disable_help_flag(true)
        .args(OPTIONS.iter().map(|option| argument(option, Some(option.0))))
}

/// The arguments of the command line.
#[derive(Debug, Default)]
pub(super) struct Invocation {
    pub(super) file: Option<String>,
    pub(super) cib: Option<String>,
    pub(super) socket: Option<String>,
    /// The report for `history`.
    pub(super) history: Option<String>,
    pub(super) wait: bool,
    pub(super) force: bool,
    pub(super) no: bool,
    pub(super) options: Vec<(String, String)>,
    pub(super) words: Vec<String>,
    /// A line to complete: the possible words are printed, and nothing is run.
    pub(super) complete: Option<String>,
    /// A text to print instead of running anything.
    pub(super) answer: Option<String>,
}

impl Invocation {
    pub(super) fn parse(args: &[String]) -> Result<Invocation, UsageError> {
        let mut found = Invocation::default();
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            let (name, attached) = match arg.split_once('=') {
                Some((name, value)) if name.starts_with("--") => (name, Some(value.to_owned())),
                _ => (arg.as_str(), None),
            };
            let mut value = |what: &str| {
                attached
                    .clone()
                    .or_else(|| args.next().cloned())
                    .ok_or_else(|| UsageError::MissingArgument { what: what.to_owned() })
            };
            match name {
                "-f" | "--file" => found.file = Some(value(name)?),
                "-c" | "--cib" => found.cib = Some(value(name)?),
                "--socket" => found.socket = Some(value(name)?),
                "-w" | "--wait" => found.wait = true,
                "-H" | "--history" => found.history = Some(value(name)?),
                "-D" | "--display" | "-X" => {
                    value(name)?;
                }
                "-o" | "--opt" => {
                    let text = value(name)?;
                    let (option, value) =
                        text.split_once('=').ok_or_else(|| UsageError::BadOption { text: text.to_owned() })?;
                    found.options.push((option.to_owned(), value.to_owned()));
                }
                "--compgen" => {
                    let point = value(name)?;
                    let line = args.next().cloned().unwrap_or_default();
                    let end = point.parse().ok().filter(|&end| line.is_char_boundary(end)).unwrap_or(line.len());
                    let line = line[..end].trim_start();
                    // The first word of the line is the name of the program.
                    let rest = line.split_once(' ').map_or("", |(_, rest)| rest.trim_start());
                    found.complete = Some(rest.to_owned());
                }
                "-F" | "--force" => found.force = true,
                "-n" | "--no" => found.no = true,
                "--version" => found.answer = Some("crm 4.4.0\n".to_owned()),
                "-h" | "--help" => found.answer = Some(usage()),
                // Unknown options are ignored, and so are those that have no effect here.
                _ if arg.starts_with('-') && arg.len() > 1 => {}
                _ => {
                    found.words.push(arg.clone());
                    found.words.extend(args.cloned());
                    break;
                }
            }
        }
        Ok(found)
    }
}
