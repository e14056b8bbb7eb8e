//! Command lines as tables: the options of a tool, how they are read [TR-1.4], and its help [TR-2.4].

pub(crate) mod getopt;
mod parser;

pub(crate) use parser::{Known, read};

use super::cib_tools::tool::{Arguments, Environment, Finished};
use super::output::{Form, Output};
use clap::{Arg, ArgAction};
use std::fmt::Write;

/// What is wrong with a command line, in the words of Pacemaker's tools.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum UsageError {
    #[error("Unknown option {word}")]
    UnknownOption { word: String },
    #[error("Missing argument for {word}")]
    MissingArgument { word: String },
    #[error("Error parsing option --{name}")]
    NegatedFlag { name: &'static str },
    #[error("Cannot parse integer value \u{2018}{text}\u{2019} for -N")]
    InvalidRepeat { text: String },
    #[error("Error creating output format {text}: Unknown output format")]
    UnknownFormat { text: String },
    #[error("Invalid value '{other}' for option '--show-access'")]
    InvalidAccessMode { other: String },
    #[error("-U/--user is required with -S/--show-access")]
    MissingUser,
    #[error("No resource specified")]
    NoResource,
    #[error("must specify a command")]
    MissingCommand,
    #[error("resource name required")]
    MissingResource,
    #[error("node name required")]
    MissingNode,
    #[error("Invalid date/time specified: {text}")]
    InvalidDate { text: String },
    #[error("Invalid duration specified: {text}")]
    InvalidDuration { text: String },
    #[error("Invalid interval specified: {text}")]
    InvalidInterval { text: String },
}

/// The command line is wrong.
pub const USAGE: u8 = 64;

/// The command line of a tool.
pub struct Tool {
    /// The command.
    pub name: &'static str,
    /// What it does, in a line.
    pub about: &'static str,
    /// The words after the options in the first line of the help.
    pub parameters: &'static str,
    /// Options by topic.
    pub groups: &'static [Group],
    /// Older letters or names of options, which the help leaves out.
    pub synonyms: &'static [(char, &'static str, &'static str)],
    /// Letters whose value scripts still write without a blank, which is deprecated [TR-1.4].
    pub joined: &'static str,
    /// Lines at the end of the help.
    pub examples: &'static str,
}

/// Options with a title.
pub struct Group {
    /// `--help-KEY` shows only this group. A group without a key is part of every help.
    pub key: &'static str,
    /// The title, without the colon.
    pub title: &'static str,
    /// The options.
    pub options: &'static [Opt],
}

/// Whether an option takes a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Takes {
    /// No value.
    Nothing,
    /// The text after `=`, the rest of the short form, or the next word.
    Value,
    /// Like `Value`, but the value may be missing. The next word is its value unless it looks like an option.
    Optional,
    /// The text after `=`, or the rest of the short form, or no value.
    Joined,
}

/// An option: its letter or a blank, its name, whether it takes a value, the name of the value, and what the option
/// does. The help leaves out options without a description.
pub struct Opt(pub char, pub &'static str, pub Takes, pub &'static str, pub &'static str);

/// An option without a value.
pub const fn flag(letter: char, name: &'static str, about: &'static str) -> Opt {
    Opt(letter, name, Takes::Nothing, "", about)
}

/// An option that needs a value.
pub const fn valued(letter: char, name: &'static str, value: &'static str, about: &'static str) -> Opt {
    Opt(letter, name, Takes::Value, value, about)
}

const HELP: &[Opt] = &[flag('h', "help", "show this help"), flag(' ', "help-all", "show all options")];
const APPLICATION: &[Opt] = &[
    flag('$', "version", "show the version"),
    flag('V', "verbose", "print more details; can be given several times"),
    valued(' ', "socket", "PATH", "the node's socket; $METRONOME_SOCKET if not given"),
];
const OUTPUT: Group = Group {
    key: "output",
    title: "Output Options",
    options: &[
        valued(' ', "output-as", "FORMAT", "text, xml or none"),
        valued(' ', "output-to", "DEST", "a file; - is standard output"),
        // Pacemaker 2.1 chooses finer points of the layout with these.
        flag(' ', "text-fancy", ""),
        flag(' ', "xml-legacy", ""),
        flag(' ', "xml-simple-list", ""),
        flag(' ', "xml-substitute", ""),
    ],
};
/// More output options, of the tools in [`WITH_PAGES`].
const PAGE: &[Opt] = &[
    flag(' ', "html-cgi", "with --output-as=html: begin with the header of a CGI program"),
    valued(' ', "html-stylesheet", "URI", "the style sheet of the page"),
    valued(' ', "html-title", "TITLE", "the title of the page"),
];
const WITH_PAGES: [&str; 2] = ["crm_mon", "stonith_admin"];
/// What `--help-KEY` may ask for in Pacemaker's tools. A tool without such a group shows all options.
const TOPICS: &str = "additional artifact command commands definition fence operation operations output queries \
    required source synthetic xml";

/// The help for these options, a line for each.
pub fn listed(options: &[Opt]) -> String {
    listed_as(options, |option| Some(option.0))
}

fn listed_as(options: &[Opt], letter: impl Fn(&Opt) -> Option<char>) -> String {
    let first = |option: &Opt| {
        let &Opt(_, name, takes, value, _) = option;
        let letter = letter(option).filter(|&letter| letter != ' ').map(|letter| format!("-{letter}"));
        let name = (!name.is_empty()).then(|| format!("--{name}"));
        let sign = if name.is_some() { "=" } else { " " };
        let value = match takes {
            Takes::Nothing => String::new(),
            Takes::Value => format!("{sign}{value}"),
            Takes::Optional | Takes::Joined => format!("[{sign}{value}]"),
        };
        let names: Vec<String> = letter.into_iter().chain(name).collect();
        format!("  {}{value}", names.join(", "))
    };
    let shown: Vec<(String, &str)> =
        options.iter().filter(|option| !option.4.is_empty()).map(|option| (first(option), option.4)).collect();
    let width = shown.iter().map(|(first, _)| first.chars().count()).max().unwrap_or(0) + 2;
    shown.into_iter().map(|(first, about)| format!("{first:width$}{about}\n")).collect()
}

/// The letter of an option that has no name, as text.
fn alone(letter: char) -> Option<&'static str> {
    const LETTERS: &str = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    LETTERS.find(letter).and_then(|at| LETTERS.get(at..=at))
}

/// Describes an option for manual pages and completion.
pub fn argument(option: &Opt, letter: Option<char>) -> Arg {
    let &Opt(_, name, takes, value, about) = option;
    let letter = letter.filter(|&letter| letter != ' ');
    let id = if name.is_empty() { letter.and_then(alone).unwrap_or_default() } else { name };
    let it = Arg::new(id).short(letter).help(about).hide(about.is_empty());
    let it = if name.is_empty() { it } else { it.long(name) };
    match takes {
        Takes::Nothing => it.action(ArgAction::SetTrue),
        Takes::Value => it.value_name(value),
        Takes::Optional => it.value_name(value).num_args(0..=1),
        Takes::Joined => it.value_name(value).num_args(0..=1).require_equals(true),
    }
}

impl Known for Tool {
    fn by_name(&self, name: &str) -> Option<(&'static str, Takes)> {
        let name = self.synonyms.iter().find(|(_, old, _)| *old == name).map_or(name, |(_, _, name)| name);
        self.options().find(|option| option.1 == name).map(|option| (option.1, option.2))
    }

    fn by_letter(&self, letter: char) -> Option<(&'static str, Takes)> {
        if let Some((_, _, name)) = self.synonyms.iter().find(|(old, _, _)| *old == letter && letter != ' ') {
            return self.by_name(name);
        }
        let found = self.options().find(|option| option.0 == letter && letter != ' ');
        // Some tools use `-h` for something else.
        found.map(|option| (option.1, option.2)).or_else(|| (letter == '?').then_some(("help", Takes::Nothing)))
    }

    fn has_help_on(&self, key: &str) -> bool {
        self.has_group(key) || TOPICS.split(' ').any(|topic| topic == key)
    }

    fn is_joined(&self, letter: char) -> bool {
        self.joined.contains(letter)
    }
}

impl Tool {
    /// The defaults for fields that a tool does not need.
    pub const EMPTY: Tool =
        Tool { name: "", about: "", parameters: "", groups: &[], synonyms: &[], joined: "", examples: "" };

    /// All options. The tool's own come first, because their letters take precedence over those of common options.
    fn options(&self) -> impl Iterator<Item = &'static Opt> {
        let own = self.groups.iter().flat_map(|group| group.options);
        own.chain(HELP).chain(APPLICATION).chain(OUTPUT.options).chain(self.page_options())
    }

    fn page_options(&self) -> &'static [Opt] {
        if WITH_PAGES.contains(&self.name) { PAGE } else { &[] }
    }

    fn has_group(&self, key: &str) -> bool {
        key == OUTPUT.key || (!key.is_empty() && self.groups.iter().any(|group| group.key == key))
    }

    /// Completes abbreviated names of long options, which Pacemaker's tools accept if they are scripts.
    pub(super) fn unabbreviated(&self, words: &[String]) -> Vec<String> {
        let full = |word: &String| {
            let name = word.strip_prefix("--").filter(|name| !name.is_empty())?;
            let (name, value) = name.split_once('=').map_or((name, None), |(name, value)| (name, Some(value)));
            let older = self.synonyms.iter().map(|(_, older, _)| *older);
            let mut all = self.options().map(|option| option.1).chain(older).filter(|known| known.starts_with(name));
            let (first, exact) = (all.next()?, self.by_name(name).is_some());
            if exact || all.any(|other| other != first) {
                return None;
            }
            Some(value.map_or_else(|| format!("--{first}"), |value| format!("--{first}={value}")))
        };
        words.iter().map(|word| full(word).unwrap_or_else(|| word.clone())).collect()
    }

    /// The letter of an option. A common option has none if one of the tool's own options uses its letter.
    fn letter(&self, option: &Opt) -> Option<char> {
        [option.0, '?'].into_iter().find(|&letter| self.by_letter(letter).is_some_and(|(name, _)| name == option.1))
    }

    /// Describes the tool for manual pages and completion.
    pub fn described(&self) -> clap::Command {
        let groups = self.groups.iter().map(|group| (group.title, group.options));
        let common = [
            ("Output Options", OUTPUT.options),
            ("Output Options", self.page_options()),
            ("Other Options", HELP),
            ("Other Options", APPLICATION),
        ];
        let options =
            groups.chain(common).flat_map(|(title, options)| options.iter().map(move |option| (title, option)));
        let argument =
            |(title, option): (&'static str, &Opt)| argument(option, self.letter(option)).help_heading(title);
        let parameters = if self.parameters.is_empty() { String::new() } else { format!(" {}", self.parameters) };
        clap::Command::new(self.name)
            .long_about(self.about)
            .override_usage(format!("{} [OPTION]...{parameters}", self.name))
            .after_help(self.examples)
            .disable_help_flag(true)
            .args(options.map(argument))
    }

    /// The help: for one group, for all, or for the common ones.
    pub fn help(&self, key: Option<&str>, all: bool) -> String {
        let parameters = if self.parameters.is_empty() { String::new() } else { format!(" {}", self.parameters) };
        let mut text = format!("Usage:\n  {} [OPTION…]{parameters}\n\n{}\n", self.name, self.about);
        let mut groups = vec![("", "Help Options", HELP), ("", "Application Options", APPLICATION)];
        groups.push((OUTPUT.key, OUTPUT.title, OUTPUT.options));
        groups.extend(WITH_PAGES.contains(&self.name).then_some((OUTPUT.key, "HTML Options", PAGE)));
        groups.extend(self.groups.iter().map(|group| (group.key, group.title, group.options)));
        groups.retain(|&(own, ..)| key.map_or(all || own.is_empty(), |key| own == key));
        for (_, title, options) in groups {
            let _ = write!(text, "\n{title}:\n{}", listed_as(options, |option| self.letter(option)));
        }
        if key.is_none() {
            let others = self.groups.iter().filter(|group| !all && !group.key.is_empty());
            let others: String = others.map(|group| format!("  --help-{:<12}  {}\n", group.key, group.title)).collect();
            if !others.is_empty() {
                let _ = write!(text, "\nMore Help:\n{others}");
            }
            text.push_str(self.examples);
        }
        harness_tool::help::wrap(&text)
    }

    /// Warnings about values that seem to come from a web page. They are taken as they are, because programs pass any
    /// text to the tools.
    fn pasted(&self, args: &Arguments) -> String {
        let warning = |(name, value): &(&str, Option<String>)| {
            let what = cib_core::crmsh::pasted_character(value.as_deref()?)?;
            Some(format!("{}: warning: the value of --{name} has {what}. If it was pasted, type it again\n", self.name))
        };
        args.options.iter().filter_map(warning).collect()
    }

    /// Reads the command line and prepares the output. Returns an error if there is nothing more to do, after help or a
    /// wrong command line.
    pub fn begin(&self, words: &[String]) -> Result<(Arguments, Output), Finished> {
        self.try_begin(words).map_err(|exit| exit.finish(self.name))
    }

    /// Like [`Tool::begin`], for tools that word the errors differently.
    pub(crate) fn try_begin(&self, words: &[String]) -> Result<(Arguments, Output), EarlyExit> {
        let mut notes = String::new();
        let args = match read(self, words, &mut notes) {
            Ok(args) => args,
            Err(error) => return Err(EarlyExit::Usage { notes, error, code: USAGE }),
        };
        if let Some((name, key)) = args.options.iter().find(|(name, _)| matches!(*name, "help" | "help-all")) {
            let group = key.as_deref().filter(|key| self.has_group(key));
            let stdout = self.help(group, *name == "help-all" || key.is_some());
            return Err(EarlyExit::Answered(Finished { stdout, ..Finished::default() }));
        }
        let wanted = args.value("output-as").unwrap_or("text");
        let form = match wanted {
            "text" => Form::Text,
            "xml" => Form::Xml,
            "none" => Form::None,
            "html" if WITH_PAGES.contains(&self.name) => Form::Html,
            "console" if self.name == "crm_mon" => Form::Text,
            _ => {
                let error = UsageError::UnknownFormat { text: wanted.to_owned() };
                let code = if self.name == "crm_ticket" { 105 } else { 1 };
                return Err(EarlyExit::Usage { notes: String::new(), error, code });
            }
        };
        let mut output = Output::new(self.name, words, form);
        output.note(&notes);
        output.note(&self.pasted(&args));
        output.head_page(&args);
        if args.has("version") {
            let release = env!("CARGO_PKG_VERSION");
            output.line(&format!("Metronome {release}\nWritten by the contributors of the Metronome project"));
            output.element(
                "version",
                &[
                    ("program", "Metronome"),
                    ("version", release),
                    ("author", "Metronome"),
                    ("build", ""),
                    ("features", ""),
                ],
            );
            return Err(EarlyExit::Answered(output.finish(0)));
        }
        Ok((args, output))
    }

    /// Runs the tool. `act` does the work and returns the exit code, and its output goes where the options say.
    pub(super) fn run(
        &self,
        words: &[String],
        env: &Environment,
        act: impl FnOnce(&Arguments, Output) -> Finished,
    ) -> Finished {
        self.try_run(words, env, act).unwrap_or_else(|exit| exit.finish(self.name))
    }

    /// Like [`Tool::run`], for tools that word the errors differently.
    pub(super) fn try_run(
        &self,
        words: &[String],
        env: &Environment,
        act: impl FnOnce(&Arguments, Output) -> Finished,
    ) -> Result<Finished, EarlyExit> {
        let (args, output) = self.try_begin(words)?;
        Ok(act(&args, output).sent_to(args.value("output-to"), self.name, env))
    }
}

/// Why a tool ends before its work begins.
pub(crate) enum EarlyExit {
    /// It has shown its help or its version.
    Answered(Finished),
    /// The command line is wrong. `notes` are lines for standard error that precede the error.
    Usage { notes: String, error: UsageError, code: u8 },
}

impl EarlyExit {
    /// The output, with `prefix` before an error. That is always text, because the form is not known yet.
    pub(crate) fn finish(self, prefix: &str) -> Finished {
        match self {
            EarlyExit::Answered(finished) => finished,
            EarlyExit::Usage { notes, error, code } => {
                Finished { stderr: format!("{notes}{prefix}: {error}\n"), code, ..Finished::default() }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOOL: Tool = Tool {
        name: "tool",
        about: "Does things",
        parameters: "",
        groups: &[Group {
            key: "commands",
            title: "Commands",
            options: &[
                valued('s', "set", "NAME", "set it"),
                valued('N', "node", "NODE", "there"),
                Opt('l', "level", Takes::Optional, "N", "how far"),
                flag('f', "force", "do it"),
            ],
        }],
        synonyms: &[('H', "host", "node")],
        joined: "s",
        examples: "",
    };

    /// Options, other words, and notes.
    type Parsed = (Vec<(&'static str, Option<String>)>, Vec<String>, String);

    fn parse(words: &[&str]) -> Result<Parsed, UsageError> {
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        let mut notes = String::new();
        read(&TOOL, &words, &mut notes).map(|args| (args.options, args.rest, notes))
    }

    fn given(words: &[&str]) -> Vec<(&'static str, Option<String>)> {
        parse(words).unwrap().0
    }

    #[test]
    fn values_follow_an_equals_sign_or_a_space() {
        let set = |value: &str| vec![("set", Some(value.to_owned()))];
        for words in [&["--set=x"][..], &["--set", "x"], &["-s", "x"], &["-sx"]] {
            assert_eq!(given(words), set("x"));
        }
        assert_eq!(given(&["-s", "-5"]), set("-5"));
        assert_eq!(given(&["-s", "--force"]), set("--force"));
        assert_eq!(given(&["--force=1"]), [("force", None)]);
        assert!(parse(&["--force=no"]).is_err());
        assert_eq!(given(&["--host=a"]), given(&["-H", "a"]));
        assert_eq!(given(&["-fl", "-f"]), [("force", None), ("level", None), ("force", None)]);
        assert_eq!(given(&["--level", "3"]), [("level", Some("3".to_owned()))]);
    }

    #[test]
    fn deprecated_syntax_warns() {
        let notes = parse(&["-sx"]).unwrap().2;
        assert!(notes.starts_with("Deprecated argument format '-sx' used.\nPlease use '-s x' instead."), "{notes}");
        assert_eq!(parse(&["-Nx", "-s", "x"]).unwrap().2, "");
    }

    #[test]
    fn words_that_are_no_options() {
        let words = parse(&["-INFINITY", "-", "-12", "--", "-f"]).unwrap().1;
        assert_eq!(words, ["-INFINITY", "-", "-12", "-f"]);
        assert_eq!(parse(&["--sett"]).unwrap_err().to_string(), "Unknown option --sett");
        assert_eq!(parse(&["-x"]).unwrap_err().to_string(), "Unknown option -x");
        assert_eq!(parse(&["-s"]).unwrap_err().to_string(), "Missing argument for -s");
    }

    #[test]
    fn help_has_a_line_for_each_option() {
        let help = TOOL.help(None, true);
        assert!(help.starts_with("Usage:\n  tool [OPTION…]\n\nDoes things\n\nHelp Options:\n  -h, --help"), "{help}");
        assert!(help.contains("\nCommands:\n  -s, --set=NAME   set it\n"), "{help}");
        assert!(!TOOL.help(None, false).contains("--force"));
        assert!(TOOL.help(Some("commands"), false).contains("--force"));
    }
}
