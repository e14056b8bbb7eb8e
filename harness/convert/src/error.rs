//! Errors of a conversion.

use std::path::PathBuf;

use cib_core::crmsh::{CrmError, Message};
use cib_core::encoding::EncodingError;
use cib_core::xml::XmlError;

use super::model::DEPTH;

/// Why files could not be read, converted or written.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("{}: {error}", file.display())]
    InFile { file: PathBuf, error: Box<Error> },
    #[error("{file}:{line}: {error}")]
    AtLine { file: String, line: usize, error: Box<Error> },

    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error(transparent)]
    Encoding(#[from] EncodingError),
    #[error(transparent)]
    Xml(#[from] XmlError),
    #[error(transparent)]
    Crm(#[from] Box<CrmError>),
    #[error(transparent)]
    Pattern(#[from] glob::PatternError),
    #[error("the braces of an include expand to more than {0} patterns")]
    Alternatives(usize),
    #[error(transparent)]
    Corosync(#[from] CorosyncError),
    #[error(transparent)]
    Keepalived(#[from] KeepalivedError),

    #[error("it contains no settings")]
    Empty,
    #[error("this is a template: fill it in first")]
    Template,
    #[error("this is the configuration of the OCFS2 file system's own cluster, which is not a cluster manager")]
    Ocfs2,
    #[error("this is not a configuration of keepalived, heartbeat, cman, Corosync or Pacemaker")]
    UnknownFormat,
    #[error("this is an XML document with the root <{0}>, not a cluster configuration")]
    UnknownRoot(String),

    #[error("this is a second {0}: give the files of one cluster, and of one of its nodes")]
    DuplicateKind(&'static str),
    #[error("a file of {0} was already given")]
    DuplicateNode(String),
    #[error("NODE=FILE is for files of keepalived, and this is not one")]
    NotKeepalived,
    #[error("these are files of different clusters ({}): convert each on its own", .0.join(", "))]
    MixedStacks(Vec<&'static str>),
    #[error("there is nothing to convert in these files: give the one with the nodes or the resources, too")]
    NothingToConvert,

    #[error("{}", .0.iter().map(numbered).collect::<Vec<_>>().join("\n  "))]
    Statements(Vec<Message>),
    #[error("there is no configuration in it")]
    NoConfiguration,
    #[error("the resource {0} has no agent any more: remove it first")]
    NoAgent(String),
    #[error("{0}: files include each other in a cycle")]
    IncludeCycle(String),
    #[error("{} already exists, and was not written by this command: choose another directory", .0.display())]
    WouldOverwrite(PathBuf),
}

impl Error {
    /// Adds the file that the error is about.
    pub(super) fn in_file(self, file: impl Into<PathBuf>) -> Error {
        Error::InFile { file: file.into(), error: Box::new(self) }
    }

    /// Adds a position, unless the error already has one in an included file.
    pub(super) fn at_line(self, file: &str, line: usize) -> Error {
        match self {
            Error::AtLine { .. } | Error::IncludeCycle(_) => self,
            _ => Error::AtLine { file: file.to_owned(), line, error: Box::new(self) },
        }
    }
}

fn numbered(message: &Message) -> String {
    match message.line {
        Some(statement) => format!("statement {statement}: {}", message.text),
        None => message.text.clone(),
    }
}

/// A syntax error in `corosync.conf`.
#[derive(Debug, thiserror::Error)]
pub(super) enum CorosyncError {
    #[error("line {line}: more than {DEPTH} nested sections")]
    TooDeep { line: usize },
    #[error("line {line}: unmatched '}}'")]
    UnmatchedBrace { line: usize },
    #[error("line {line}: expected 'KEY: VALUE', 'NAME {{' or '}}'")]
    Malformed { line: usize },
    #[error("line {line}: the section {name} is not closed")]
    UnclosedSection { line: usize, name: String },
}

/// A syntax error in `keepalived.conf`.
#[derive(Debug, thiserror::Error)]
pub(super) enum KeepalivedError {
    #[error("more than {lines} lines or {bytes} bytes")]
    TooLarge { lines: usize, bytes: usize },
    #[error("definitions use each other in a cycle")]
    DefinitionCycle,
    #[error("a definition expands without limit")]
    DefinitionTooLarge,
    #[error("${{{0}}} has no value: this is a template, fill it in first")]
    Undefined(String),
    #[error("expected ~SEQ(NAME, FROM, STEP, TO)")]
    MalformedSequence,
    #[error("expected ~LST(NAME, VALUE, ...)")]
    MalformedList,
    #[error("a quote is not closed")]
    UnclosedQuote,
    #[error("more than {DEPTH} nested blocks")]
    TooDeep,
    #[error("a block without a name")]
    UnnamedBlock,
    #[error("unmatched '}}'")]
    UnmatchedBrace,
    #[error("the block of {0} is not closed")]
    UnclosedBlock(String),
}
