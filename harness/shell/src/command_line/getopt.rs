//! The command lines of Corosync's tools: options by letter, and the error messages of getopt(3).

use super::{Known, Opt, Takes, UsageError, alone, argument, listed};
use harness_tool::help::wrap;
use std::process::ExitCode;

/// An option, or a word that is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Word {
    Option(char),
    Valued(char, String),
    Plain(String),
}

/// A tool whose options all have a letter.
pub struct Tool {
    /// The command.
    pub name: &'static str,
    /// What it does.
    pub about: &'static str,
    /// The words after the options in the help.
    pub parameters: &'static str,
    /// The options. The name is empty if there is only a letter.
    pub(crate) options: &'static [Opt],
    /// Lines at the end of the help.
    pub(crate) notes: &'static str,
}

impl Tool {
    fn synopsis(&self) -> String {
        let parameters = if self.parameters.is_empty() { String::new() } else { format!(" {}", self.parameters) };
        format!("{} [OPTION]...{parameters}", self.name)
    }

    /// The help.
    pub(crate) fn usage(&self) -> String {
        wrap(&format!("usage: {}\n\n{}\n\n{}{}", self.synopsis(), self.about, listed(self.options), self.notes))
    }

    /// Prints the help, which ends the tool.
    pub(crate) fn help(&self) -> ExitCode {
        print!("{}", self.usage());
        ExitCode::SUCCESS
    }

    /// Describes the tool for manual pages and completion.
    pub fn described(&self) -> clap::Command {
        clap::Command::new(self.name)
            .long_about(self.about)
            .override_usage(self.synopsis())
            .after_help(self.notes)
            .disable_help_flag(true)
            .args(self.options.iter().map(|option| argument(option, Some(option.0))))
    }
}

/// The parser knows these options by their letters.
impl Known for Tool {
    const IS_GETOPT: bool = true;

    fn by_name(&self, name: &str) -> Option<(&'static str, Takes)> {
        self.by_letter(self.options.iter().find(|option| option.1 == name && !name.is_empty())?.0)
    }

    fn by_letter(&self, letter: char) -> Option<(&'static str, Takes)> {
        Some((alone(letter)?, self.options.iter().find(|option| option.0 == letter)?.2))
    }
}

/// An error in the words of the C library.
fn message(error: &UsageError) -> String {
    let is_letter = |word: &str| word.chars().count() == 2;
    match error {
        UsageError::UnknownOption { word } if is_letter(word) => format!("invalid option -- '{}'", &word[1..]),
        UsageError::UnknownOption { word } => {
            format!("unrecognized option '{}'", word.split('=').next().unwrap_or(word))
        }
        UsageError::MissingArgument { word } if is_letter(word) => {
            format!("option requires an argument -- '{}'", &word[1..])
        }
        UsageError::MissingArgument { word } => format!("option '{word}' requires an argument"),
        other => other.to_string(),
    }
}

/// Reads the arguments of a tool: the options in their order, then the other words. An error is the message to print.
pub(crate) fn words(tool: &Tool, args: &[String]) -> Result<Vec<Word>, String> {
    let found =
        super::read(tool, args, &mut String::new()).map_err(|error| format!("{}: {}", tool.name, message(&error)))?;
    let options = found.options.into_iter().filter_map(|(letter, value)| {
        let letter = letter.chars().next()?;
        Some(value.map_or(Word::Option(letter), |value| Word::Valued(letter, value)))
    });
    Ok(options.chain(found.rest.into_iter().map(Word::Plain)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command_line::{flag, valued};

    const TOOL: Tool = Tool {
        name: "tool",
        about: "Does things",
        parameters: "",
        options: &[
            flag('s', "", "show"),
            flag('b', "", "be brief"),
            valued('k', "kill", "NODE", "end it"),
            flag('F', "force", ""),
        ],
        notes: "",
    };

    fn read(args: &[&str]) -> Result<Vec<Word>, String> {
        words(&TOOL, &args.iter().map(|a| (*a).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn bundles_values_and_long_names() {
        use Word::*;
        let v = |c, t: &str| Valued(c, t.to_owned());
        assert_eq!(
            read(&["-sb", "-k3", "--force", "--kill", "4"]).unwrap(),
            [Option('s'), Option('b'), v('k', "3"), Option('F'), v('k', "4")]
        );
        assert_eq!(read(&["-k", "", "x"]).unwrap(), [v('k', ""), Plain("x".into())]);
        assert_eq!(
            read(&["--force=no", "-", "--", "-s"]).unwrap(),
            [Option('F'), Plain("-".into()), Plain("-s".into())]
        );
    }

    #[test]
    fn mistakes_are_named() {
        assert_eq!(read(&["-x"]), Err("tool: invalid option -- 'x'".into()));
        assert_eq!(read(&["-k"]), Err("tool: option requires an argument -- 'k'".into()));
        assert_eq!(read(&["--no"]), Err("tool: unrecognized option '--no'".into()));
        assert_eq!(read(&["--no=1"]), read(&["--no"]));
        assert_eq!(read(&["--kill"]), Err("tool: option '--kill' requires an argument".into()));
        assert_eq!(read(&["-12"]), Err("tool: invalid option -- '1'".into()));
    }

    #[test]
    fn help_has_a_line_for_each_option() {
        let usage = TOOL.usage();
        assert!(usage.starts_with("usage: tool [OPTION]...\n\nDoes things\n\n  -s "), "{usage}");
        assert!(usage.contains("\n  -k, --kill=NODE  end it\n") && !usage.contains("force"), "{usage}");
    }
}
