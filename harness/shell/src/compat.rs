//! Released items that the commands no longer use. They are re-exported at their released paths.

use crate::cib_tools::tool::Arguments;
use crate::command_line::{self, Known};
use crate::scheduler::arguments;

/// Whether an option takes a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Takes {
    /// No value.
    Nothing,
    /// The rest of the argument, or the next one.
    Value,
    /// Only what follows `=`, or the rest of the short form.
    Optional,
}

/// One option: its short letter (a blank for none), its long name, whether it takes a value.
pub type OptionSpec = (char, &'static str, Takes);

impl Arguments {
    /// Reads arguments; an error is the message to print.
    pub fn parse(args: &[String], known: &[OptionSpec]) -> Result<Arguments, String> {
        command_line::read(&Listed(known), args, &mut String::new()).map_err(|error| error.to_string())
    }
}

/// Options without descriptions.
struct Listed<'a>(&'a [OptionSpec]);

impl Listed<'_> {
    fn find(&self, test: impl Fn(&OptionSpec) -> bool) -> Option<(&'static str, command_line::Takes)> {
        let &(_, name, takes) = self.0.iter().find(|option| test(option))?;
        Some(match takes {
            Takes::Nothing => (name, command_line::Takes::Nothing),
            Takes::Value => (name, command_line::Takes::Value),
            Takes::Optional => (name, command_line::Takes::Joined),
        })
    }
}

impl Known for Listed<'_> {
    fn by_name(&self, name: &str) -> Option<(&'static str, command_line::Takes)> {
        self.find(|option| option.1 == name)
    }

    fn by_letter(&self, letter: char) -> Option<(&'static str, command_line::Takes)> {
        self.find(|option| option.0 == letter && letter != ' ')
    }
}

/// Reads the command line of `crm_simulate`.
///
/// # Errors
/// What is wrong with the command line.
pub fn parse(args: &[String]) -> Result<arguments::Arguments, String> {
    arguments::try_parse(args).map_err(|error| error.to_string())
}
