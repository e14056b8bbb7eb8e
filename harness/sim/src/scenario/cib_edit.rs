//! Steps in which an operator saves the CIB, pushes it later, or changes parts of it.

use super::parse::{fail_count, place};
use super::words::Words;
use super::{Scenario, ScenarioError};
use std::fmt;

/// What an operator does with `cibadmin`, on any node that is up.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CibEdit {
    /// `save cib`: keeps a copy, in place of the last one.
    Save,
    /// `push cib`: replaces the CIB by that copy, if there is one, with a raised version and the current marks of
    /// `settles`. It fails if the configuration changes while it is on its way.
    Push,
    /// `push status`: replaces only the status section.
    PushStatus,
    /// `delete status`: everything in the status section.
    DeleteStatus,
    /// `delete state NODE`: its `node_state`.
    DeleteState(String),
    /// `delete history NODE`: its `lrm`.
    DeleteHistory(String),
    /// `delete attributes NODE`: its `transient_attributes`.
    DeleteAttributes(String),
    /// `delete all XPATH`: the matching elements.
    DeleteAll(String),
    /// `modify XML`: merges this into the element with the same name and id.
    Modify(String),
    /// `failcount RESOURCE on NODE is N`
    FailCount(String, String, String),
}

impl CibEdit {
    /// Reads the words after the verb.
    pub(super) fn read(verb: &str, scenario: &Scenario, words: &mut Words<'_>) -> Result<CibEdit, ScenarioError> {
        match verb {
            "save" => words.expect("cib").map(|()| CibEdit::Save),
            "push" if words.accept("cib") => Ok(CibEdit::Push),
            "push" if words.accept("status") => Ok(CibEdit::PushStatus),
            "push" => Err(words.expected("'cib' or 'status'")),
            "modify" => {
                let (error, xml) = (words.expected("an XML element"), words.rest());
                cib_core::Document::parse(xml).map(|_| CibEdit::Modify(xml.to_owned())).map_err(|_| error)
            }
            "failcount" => fail_count(scenario, words, CibEdit::FailCount),
            _ if words.accept("all") => Ok(CibEdit::DeleteAll(words.next("an XPath")?.to_owned())),
            _ if words.accept("status") => Ok(CibEdit::DeleteStatus),
            _ if words.accept("state") => place(scenario, words).map(CibEdit::DeleteState),
            _ if words.accept("history") => place(scenario, words).map(CibEdit::DeleteHistory),
            _ if words.accept("attributes") => place(scenario, words).map(CibEdit::DeleteAttributes),
            _ => Err(words.expected("'status', 'state NODE', 'history NODE', 'attributes NODE' or 'all XPATH'")),
        }
    }

    /// The node that it names.
    pub(crate) fn node(&self) -> Option<&str> {
        match self {
            CibEdit::DeleteState(node) | CibEdit::DeleteHistory(node) | CibEdit::DeleteAttributes(node) => Some(node),
            CibEdit::FailCount(_, node, _) => Some(node),
            _ => None,
        }
    }
}

impl fmt::Display for CibEdit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CibEdit::Save => f.write_str("save cib"),
            CibEdit::Push => f.write_str("push cib"),
            CibEdit::PushStatus => f.write_str("push status"),
            CibEdit::DeleteStatus => f.write_str("delete status"),
            CibEdit::DeleteState(node) => write!(f, "delete state {node}"),
            CibEdit::DeleteHistory(node) => write!(f, "delete history {node}"),
            CibEdit::DeleteAttributes(node) => write!(f, "delete attributes {node}"),
            CibEdit::DeleteAll(xpath) => write!(f, "delete all {xpath}"),
            CibEdit::Modify(xml) => write!(f, "modify {xml}"),
            CibEdit::FailCount(resource, node, count) => write!(f, "failcount {resource} on {node} is {count}"),
        }
    }
}
