//! The command line of `crm` [SH-16.1].

use harness_shell::internal::command_line::{Opt, Takes, argument, flag, listed, valued};

/// What is wrong with the command line.
#[derive(Debug, thiserror::Error)]
pub(super) enum UsageError {
    #[error("crm: {what} requires argument")]
    MissingArgument { what: String },
    #[error("crm: bad option: {text}")]
    BadOption { text: String },
}

const OPTIONS: &[Opt] = &[
    valued('f', "file", "FILE", "commands from FILE ('-' is standard input)"),
    valued('c', "cib", "CIB", "work on a shadow copy, or on the CIB in a file, instead of that of the local node"),
    valued(' ', "socket", "PATH", "the node's socket; $METRONOME_SOCKET if not given"),
    valued('H', "history", "REPORT", "the source for `history`: a report, its directory or archive, or 'live'"),
    valued('D', "display", "STYLE", "has no effect: the output is always plain"),
    flag('F', "force", "answer yes to all questions, commit in spite of errors"),
    flag('n', "no", "answer no to all questions"),
    flag('w', "wait", "wait for the cluster after each command"),
    valued('o', "opt", "S.N=V", "an option for this run"),
    flag(' ', "version", "the version"),
    flag('h', "help", "show this help"),
];
/// Options that the help leaves out. All but the first have no effect.
const HIDDEN: &[Opt] = &[
    valued(' ', "compgen", "POINT", ""),
    flag('d', "debug", ""),
    flag('R', "regression-tests", ""),
    valued(' ', "scriptdir", "DIR", ""),
    valued('X', "profile", "FILE", ""),
];
const SYNOPSIS: &str = "crm [OPTIONS] [LEVEL|COMMAND ARGS...]";
const ABOUT: &str = "Without a command, crm reads commands from the terminal or standard input.";

fn usage() -> String {
    harness_tool::help::wrap(&format!("Usage: {SYNOPSIS}\n\n{}\n{ABOUT}\n", listed(OPTIONS)))
}

/// Describes the shell for manual pages and completion.
pub fn described() -> clap::Command {
    clap::Command::new("crm")
        .long_about(format!("Shows and changes a cluster with commands, which are grouped in levels. {ABOUT}"))
        .override_usage(SYNOPSIS)
        .disable_help_flag(true)
        .args(OPTIONS.iter().map(|option| argument(option, Some(option.0))))
}

/// The options in a word, with the value that is joined to the last: `--cib=x`, `--wai` or `-Fwcx`. `None` if one of
/// them is unknown.
fn options_in(word: &str) -> Option<Vec<(&'static Opt, Option<&str>)>> {
    let all = || OPTIONS.iter().chain(HIDDEN);
    if let Some(long) = word.strip_prefix("--") {
        let (name, value) = long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value)));
        let mut meant = all().filter(|option| option.1.starts_with(name));
        return meant.next().filter(|_| meant.next().is_none()).map(|option| vec![(option, value)]);
    }
    let (mut letters, mut found) = (word.strip_prefix('-')?.chars(), Vec::new());
    while let Some(letter) = letters.next() {
        let option = all().find(|option| option.0 == letter && letter != ' ')?;
        let rest = Some(letters.as_str()).filter(|rest| option.2 == Takes::Value && !rest.is_empty());
        found.push((option, rest.map(|rest| rest.strip_prefix('=').unwrap_or(rest))));
        if rest.is_some() {
            break;
        }
    }
    Some(found)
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
            if !arg.starts_with('-') || arg.len() == 1 {
                found.words.push(arg.clone());
                found.words.extend(args.cloned());
                break;
            }
            let options = options_in(arg);
            if options.is_none() && arg != "--" {
                eprintln!("WARNING: {arg} is not an option of crm, and is ignored");
            }
            for (&Opt(_, name, takes, ..), joined) in options.unwrap_or_default() {
                let value = match (takes, joined) {
                    (Takes::Value, None) => args.next().map(String::as_str),
                    _ => Some(joined.unwrap_or_default()),
                };
                let value = value.ok_or_else(|| UsageError::MissingArgument { what: arg.clone() })?;
                if name == "compgen" {
                    found.complete = Some(typed(value, args.next().map_or("", String::as_str)));
                }
                found.set(name, value)?;
            }
        }
        Ok(found)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), UsageError> {
        match name {
            "file" => self.file = Some(value.to_owned()),
            "cib" => self.cib = Some(value.to_owned()),
            "socket" => self.socket = Some(value.to_owned()),
            "history" => self.history = Some(value.to_owned()),
            "opt" => {
                let pair = value.split_once('=').ok_or_else(|| UsageError::BadOption { text: value.to_owned() })?;
                self.options.push((pair.0.to_owned(), pair.1.to_owned()));
            }
            "wait" => self.wait = true,
            "force" => self.force = true,
            "no" => self.no = true,
            "version" => self.answer = Some("crm 4.4.0\n".to_owned()),
            "help" => self.answer = Some(usage()),
            _ => {}
        }
        Ok(())
    }
}

/// A line to complete, up to the cursor at `point` and without the name of the program.
fn typed(point: &str, line: &str) -> String {
    let end = point.parse().ok().filter(|&end| line.is_char_boundary(end)).unwrap_or(line.len());
    line[..end].trim_start().split_once(' ').map_or("", |(_, rest)| rest.trim_start()).to_owned()
}
