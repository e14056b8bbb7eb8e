//! The error type and the exit codes that Pacemaker's tools share.

use crate::command_line::USAGE;
use crate::output::Output;
use crate::source::Unavailable;
use cib_core::cib::Code;
use harness_client::ClientError;
use std::process::ExitCode;

/// An argument, name or value is not valid.
pub(crate) const BAD_DATA: u8 = 65;
/// No node answers.
pub(crate) const NO_CLUSTER: u8 = 102;
/// Something does not exist.
pub(crate) const NO_SUCH: u8 = 105;
/// The command is not safe in the present state.
pub(crate) const UNSAFE: u8 = 107;
/// Something exists already.
pub(crate) const EXISTS: u8 = 108;
/// There are several matches.
pub(crate) const MULTIPLE: u8 = 109;
/// A timeout has expired.
pub(crate) const TOO_LATE: u8 = 124;

/// An error: a message if one is needed, and the exit code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    /// The message; empty if the exit code is enough.
    pub(crate) text: String,
    pub(crate) code: u8,
    /// Whether the message is printed separately, before the tool's last line.
    pub(crate) aside: bool,
}

impl Failure {
    pub(crate) fn new(text: impl ToString, code: u8) -> Failure {
        Failure { text: text.to_string(), code, aside: false }
    }

    /// A wrong command line.
    pub(crate) fn usage(text: impl ToString) -> Failure {
        Failure::new(text, USAGE)
    }

    /// A message that is printed before the tool's last line.
    pub(crate) fn aside(text: impl ToString, code: u8) -> Failure {
        Failure { aside: true, ..Failure::new(text, code) }
    }

    /// An exit code without a message.
    pub(crate) fn silent(code: u8) -> Failure {
        Failure::new("", code)
    }

    /// An error of the CIB. `what` says what could not be done.
    pub(crate) fn of(what: &str, code: Code) -> Failure {
        Failure::new(format!("{what}: {}", code.text()), code.exit())
    }

    /// Prints a message that comes before the tool's last line.
    pub(crate) fn reported(self, output: &mut Output) -> Failure {
        if !self.aside {
            return self;
        }
        output.complain(&self.text);
        Failure::silent(self.code)
    }

    /// Prints the message after the name of a command, and returns the exit code.
    pub(crate) fn exit(self, command: &str) -> ExitCode {
        eprintln!("{command}: {}", self.text);
        ExitCode::from(self.code)
    }

    /// There is no CIB.
    pub(crate) fn unavailable(what: &str, error: &Unavailable) -> Failure {
        Failure::new(format!("{what}: {}", error.reason()), error.code().exit())
    }
}

impl From<Code> for Failure {
    fn from(code: Code) -> Failure {
        Failure::of("Error performing operation", code)
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        Failure::new(error, NO_CLUSTER)
    }
}
