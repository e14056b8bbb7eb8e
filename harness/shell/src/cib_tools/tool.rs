//! Common parts of the tools: their environment, Pacemaker's option syntax, and output as text or XML.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use crate::command_line::Opt;
use crate::failure::Failure;
use crate::output::{Form, Output};
use crate::page::is_page;
use cib_core::cib::Code;
use cib_core::xml::{Document, Limits, XmlError};
use harness_tool::file::{write_configuration, write_in_place, write_page};
use harness_tool::reading;

/// The environment of a tool: variables, working directory and standard input. Tests supply their own.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    /// Environment variables.
    pub variables: BTreeMap<String, String>,
    /// The directory that relative file names start from.
    pub directory: PathBuf,
    /// Standard input, if it is not to be read from the process.
    pub input: Option<String>,
}

impl Environment {
    /// The environment of this process.
    pub fn of_process() -> Self {
        // Variables that are not UTF-8 are useless but must not be left out: without `CIB_file`, a tool would use the
        // running cluster.
        let text = |text: OsString| text.to_string_lossy().into_owned();
        let variables = std::env::vars_os().map(|(name, value)| (text(name), text(value))).collect();
        Environment { variables, directory: PathBuf::from("."), input: None }
    }

    /// An environment variable that is not empty.
    pub fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// The node whose attributes the calling agent uses.
    pub(crate) fn node_of_agent(&self) -> Option<&str> {
        let meta = |name: &str| self.variable(&format!("OCF_RESKEY_CRM_meta_{name}"));
        let host = meta("container_attribute_target").filter(|target| target.eq_ignore_ascii_case("host"));
        host.and_then(|_| meta("physical_host")).or_else(|| meta("on_node"))
    }

    /// A file name, relative to the directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.join(Path::new(name))
    }

    /// The bytes of a file; `-` is standard input.
    pub fn read(&self, name: &str) -> std::io::Result<Vec<u8>> {
        if name != "-" {
            return reading::bytes(self.path(name));
        }
        match &self.input {
            Some(input) => Ok(input.clone().into_bytes()),
            None => reading::bytes("-"),
        }
    }

    /// Reads a document from a file or standard input. Text between elements is dropped.
    pub fn document(&self, name: &str) -> Result<Document, Unreadable> {
        let bytes = self.read(name).map_err(Unreadable::Io)?;
        Document::parse_bytes(&bytes, &Limits::file()).map_err(Unreadable::Xml)
    }
}

/// Why a document could not be read.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    /// The file could not be read.
    #[error("{0}")]
    Io(std::io::Error),
    /// The content is not XML.
    #[error("{0}")]
    Xml(XmlError),
}

/// The output and exit code of a tool.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Finished {
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
    /// Exit code.
    pub code: u8,
}

impl Finished {
    /// Writes standard output to the file of `--output-to`, if there is one; `-` means standard output.
    pub fn sent_to(self, file: Option<&str>, tool: &str, env: &Environment) -> Finished {
        let Some(file) = file.filter(|file| *file != "-") else { return self };
        // The status holds no passwords, and is there for others, such as a web server.
        let write = match tool {
            "crm_mon" if is_page(&self.stdout) => write_page,
            "crm_mon" => write_in_place,
            _ => write_configuration,
        };
        match write(env.path(file), &self.stdout) {
            Ok(()) => Finished { stdout: String::new(), ..self },
            Err(e) => Finished { stdout: String::new(), stderr: format!("{tool}: {file}: {e}\n"), code: 73 },
        }
    }

    /// Prints everything, and returns the exit code.
    pub fn exit(self) -> ExitCode {
        harness_tool::print(&self.stdout);
        eprint!("{}", self.stderr);
        ExitCode::from(self.code)
    }
}

/// Options in the order given, by long name, and the other arguments.
#[derive(Clone, Debug, Default)]
pub struct Arguments {
    /// The options.
    pub options: Vec<(&'static str, Option<String>)>,
    /// Arguments that are not options.
    pub rest: Vec<String>,
}

impl Arguments {
    /// Whether an option was given.
    pub fn has(&self, name: &str) -> bool {
        self.options.iter().any(|(n, _)| *n == name)
    }

    /// The name and value of the last option whose name is wanted.
    pub(crate) fn last(&self, is_wanted: impl Fn(&str) -> bool) -> Option<(&'static str, Option<&str>)> {
        self.options.iter().rev().find(|(name, _)| is_wanted(name)).map(|(name, value)| (*name, value.as_deref()))
    }

    /// The name and value of the last option that is in a table.
    pub(crate) fn last_of(&self, table: &[Opt]) -> Option<(&'static str, Option<&str>)> {
        self.last(|name| table.iter().any(|option| option.1 == name))
    }

    /// How often an option was given.
    pub fn count(&self, name: &str) -> usize {
        self.options.iter().filter(|(n, _)| *n == name).count()
    }

    /// The value of an option; if it was given several times, the last one.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.last(|other| other == name)?.1
    }
}

/// The version of the XML interface for cluster status and simulations.
pub const STATUS_API: &str = "2.25";

/// Collects the output of a tool in text or XML form [CB-15.1].
#[derive(Debug)]
pub struct Report {
    tool: &'static str,
    output: Output,
}

impl Report {
    /// A report of a tool that was called with `args`. `form` is `xml` or `none`, and anything else means text.
    pub fn new(tool: &'static str, args: &[String], form: Option<&str>) -> Report {
        let form = match form {
            Some("xml") => Form::Xml,
            Some("none") => Form::None,
            _ => Form::Text,
        };
        Report { tool, output: Output::new(tool, args, form) }
    }

    /// A report that continues an output.
    pub fn on(tool: &'static str, output: Output) -> Report {
        Report { tool, output }
    }

    /// Sets another version of the XML interface than that of the CIB's tools.
    pub fn of_api(mut self, api: &'static str) -> Report {
        self.output.set_api(api);
        self
    }

    /// Whether the form is XML.
    pub fn is_xml(&self) -> bool {
        self.output.is_xml()
    }

    /// Adds a line to standard error, in every form.
    pub fn note(&mut self, text: &str) {
        self.output.note(&format!("{text}\n"));
    }

    /// Says what is wrong with an input, and where. The tool's own message follows when it ends.
    pub fn unreadable(&mut self, name: &str, error: &Unreadable) {
        let name = if name == "-" { "standard input" } else { name };
        self.note(&format!("{name}: {error}"));
    }

    /// Adds a line to standard error, or to the errors in XML.
    pub fn complaint(&mut self, text: &str) {
        text.lines().for_each(|line| self.output.complain(line));
    }

    /// Adds an error message.
    pub fn error(&mut self, text: &str) {
        self.output.complain(&format!("{}: {text}", self.tool));
    }

    /// Adds a document or another long text; in XML, inside an element with this name.
    pub fn document(&mut self, element: &str, text: &str) {
        match self.is_xml() {
            true => self.output.document_in(None, element, text),
            false => self.output.text(text),
        }
    }

    /// Adds elements in XML, or a text.
    pub fn raw(&mut self, elements: &str) {
        if !self.is_xml() {
            return self.output.text(elements);
        }
        if let Ok(document) = Document::parse(&format!("<list>{elements}</list>")) {
            self.elements(&document);
        }
    }

    /// Adds the elements below the root of a document.
    pub fn elements(&mut self, document: &Document) {
        document.children(document.root()).for_each(|element| self.output.copy_in(None, document, element));
    }

    /// Adds a line of text, or an empty element in XML.
    pub fn line(&mut self, text: &str, element: &str, attribute: &str) {
        self.output.element(element, &[(attribute, text)]);
        self.output.line(text);
    }

    /// Ends with a result code as the message `prefix: TEXT`.
    pub fn failed(self, prefix: &str, code: Code) -> Finished {
        self.refuse(&format!("{prefix}: {}", code.text()), code.exit())
    }

    /// Ends with an error message and an exit code.
    pub fn refuse(mut self, text: &str, code: u8) -> Finished {
        self.error(text);
        self.finish(code)
    }

    /// Ends with the result of a command.
    pub(crate) fn end(self, result: Result<(), Failure>) -> Finished {
        self.output.end(result)
    }

    /// Returns the output with this exit code.
    pub fn finish(self, code: u8) -> Finished {
        self.output.finish(code)
    }
}

/// Escapes text for XML and HTML.
pub fn escape(text: &str) -> String {
    // Not `escape_attribute` or `quick_xml`: they also escape line ends, which multi-line agent output must keep.
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
