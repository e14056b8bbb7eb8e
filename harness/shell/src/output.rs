//! The output of a tool, as text or as XML, or none at all [TR-2].

use super::cib_tools::tool::{Arguments, Finished};
use super::page::{Head, page};
use crate::failure::Failure;
use crate::unstored;
use cib_core::cib::{Code, exit_text};
use cib_core::xml::{Document, Kind, Style, XmlNode};
use policy_core::display::report::{Chunk, Report, printable};

/// A form of output.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Form {
    /// Plain text.
    Text,
    /// XML.
    Xml,
    /// The text as a web page.
    Html,
    /// Nothing is written. Only the exit code counts.
    None,
}

/// Elements, with the attributes that they have since after version 2.25 of the interface.
const LATER: &[(&[&str], &[&str])] = &[
    (&["resource", "group", "clone", "bundle"], &["maintenance", "description"]),
    (&["resource", "resource_history"], &["removed"]),
    (&["cluster_options"], &["fencing-enabled", "fencing-timeout-ms"]),
    (&["stack"], &["pacemakerd-state"]),
    (&["last_update"], &["origin"]),
];

/// The output of a tool. A tool can write both text and elements, and only the requested form is kept.
#[derive(Debug)]
pub struct Output {
    tool: &'static str,
    form: Form,
    quiet: bool,
    text: String,
    notes: String,
    errors: Vec<String>,
    document: Document,
    /// Whether the document has the common root element of all tools, and a status.
    framed: bool,
    head: Head,
}

impl Output {
    /// The output of a tool that was called with `words`.
    pub fn new(tool: &'static str, words: &[String], form: Form) -> Output {
        let mut document = Document::new("pacemaker-result");
        let root = document.root();
        let request: Vec<String> =
            core::iter::once(tool.to_owned()).chain(words.iter().map(|word| quoted(word))).collect();
        document.set_attr(root, "api-version", "2.42");
        document.set_attr(root, "request", &request.join(" "));
        let (text, notes, errors) = (String::new(), String::new(), Vec::new());
        Output { tool, form, quiet: false, text, notes, errors, document, framed: true, head: Head::default() }
    }

    /// Takes the head of a web page from the options.
    pub fn head_page(&mut self, args: &Arguments) {
        let [title, stylesheet] = ["html-title", "html-stylesheet"].map(|name| args.value(name).map(str::to_owned));
        self.head = Head { cgi: args.has("html-cgi") || args.has("web-cgi"), title, stylesheet };
    }

    /// Leaves out information lines from now on.
    pub(super) fn set_quiet(&mut self) {
        self.quiet = true;
    }

    /// Whether information lines are left out.
    pub(super) fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// The form.
    pub fn form(&self) -> Form {
        self.form
    }

    /// Whether it is XML.
    pub fn is_xml(&self) -> bool {
        self.form == Form::Xml
    }

    /// Sets the version of the interface that the elements follow.
    pub(super) fn set_api(&mut self, version: &str) {
        self.document.set_attr(self.document.root(), "api-version", version);
    }

    /// Removes everything that is newer than this version of the interface. Call it last. Programs such as `pcs` check
    /// the output against the schema of their distribution, and refuse anything that it does not know.
    pub fn keep_to_api(&mut self, version: &str) {
        self.set_api(version);
        for element in self.document.descendants(self.document.root()).collect::<Vec<_>>() {
            let name = self.document.name(element);
            let later =
                LATER.iter().filter(|(elements, _)| elements.contains(&name)).flat_map(|(_, attributes)| *attributes);
            for attribute in later.copied().collect::<Vec<_>>() {
                self.document.remove_attr(element, attribute);
            }
        }
    }

    /// Writes this document instead of everything else.
    pub fn replace(&mut self, document: Document) {
        (self.document, self.framed) = (document, false);
    }

    /// Adds text.
    pub(super) fn text(&mut self, text: &str) {
        self.text.push_str(text);
    }

    /// Adds a line of text.
    pub fn line(&mut self, text: &str) {
        self.text.push_str(text);
        self.text.push('\n');
    }

    /// Adds lines of information, unless the tool is to be quiet.
    pub(super) fn info(&mut self, text: &str) {
        if !self.quiet {
            text.lines().for_each(|line| self.line(&printable(line)));
        }
    }

    /// Adds an empty line of text.
    pub(super) fn blank(&mut self) {
        self.text.push('\n');
    }

    /// Adds a line to standard error, in every form.
    pub fn note(&mut self, text: &str) {
        self.notes.push_str(text);
    }

    /// Adds an error line. In XML, errors are next to the status.
    pub(super) fn complain(&mut self, text: &str) {
        self.errors.push(text.to_owned());
    }

    /// Adds an element.
    pub(super) fn element(&mut self, name: &str, attributes: &[(&str, &str)]) -> XmlNode {
        self.element_in(self.document.root(), name, attributes)
    }

    /// Adds an element to another one.
    pub(super) fn element_in(&mut self, parent: XmlNode, name: &str, attributes: &[(&str, &str)]) -> XmlNode {
        self.document.append_with(parent, name, attributes)
    }

    /// Adds an element with a text.
    pub(super) fn text_in(&mut self, parent: Option<XmlNode>, name: &str, attributes: &[(&str, &str)], text: &str) {
        let element = self.element_in(parent.unwrap_or(self.document.root()), name, attributes);
        self.document.append_text(element, text);
    }

    /// Adds an element with a document as text.
    pub(super) fn document_in(&mut self, parent: Option<XmlNode>, name: &str, document: &str) {
        let element = self.element_in(parent.unwrap_or(self.document.root()), name, &[]);
        self.document.append_cdata(element, document);
    }

    /// Adds a copy of an element with all its content.
    pub(super) fn copy_in(&mut self, parent: Option<XmlNode>, from: &Document, element: XmlNode) {
        self.document.copy(parent.unwrap_or(self.document.root()), from, element);
    }

    /// An empty report for [`Output::report`], which collects elements or lines, depending on the form.
    pub(super) fn fresh_report(&self) -> Report {
        if self.is_xml() { Report::of_elements(self.tool) } else { Report::new() }
    }

    /// Adds a report.
    pub fn report(&mut self, parent: Option<XmlNode>, report: &Report) {
        for chunk in report.chunks() {
            match chunk {
                Chunk::Out(text) => self.text.push_str(text),
                Chunk::Err(text) => self.complain(text.trim_end_matches('\n')),
            }
        }
        if let Some(elements) = report.elements() {
            elements.children(elements.root()).for_each(|element| self.copy_in(parent, elements, element));
        }
    }

    /// Ends with an error message and an exit code.
    pub fn refuse(mut self, text: &str, code: u8) -> Finished {
        self.complain(&format!("{}: {text}", self.tool));
        self.finish(code)
    }

    /// Ends with the result of a command.
    pub(crate) fn end(self, result: Result<(), Failure>) -> Finished {
        match result {
            Ok(()) => self.finish(0),
            Err(Failure { text, code, .. }) if text.is_empty() => self.finish(code),
            Err(Failure { text, code, .. }) => self.refuse(&text, code),
        }
    }

    /// Returns the output with this exit code.
    pub fn finish(mut self, code: u8) -> Finished {
        if code == 0 && unstored::is_due() {
            return self.refuse(unstored::ERROR, Code::CibSave.exit());
        }
        match self.form {
            Form::None => Finished { code, ..Finished::default() },
            Form::Text | Form::Html => {
                let errors: String = self.errors.iter().map(|error| format!("{error}\n")).collect();
                let stdout = if self.form == Form::Html { page(&self.head, &self.text) } else { self.text };
                Finished { stdout, stderr: self.notes + &errors, code }
            }
            Form::Xml if !self.framed && code == 0 => {
                Finished { stdout: harmless(self.document.write()), stderr: self.notes, code }
            }
            Form::Xml => {
                let status = self.element("status", &[("code", &code.to_string()), ("message", exit_text(code))]);
                if !self.errors.is_empty() {
                    let errors = self.document.append(status, "errors");
                    for error in &self.errors {
                        let element = self.document.append(errors, "error");
                        self.document.append_text(element, error);
                    }
                }
                let mut stdout = String::new();
                write(&self.document, self.document.root(), 0, &mut stdout);
                Finished { stdout, stderr: self.notes, code }
            }
        }
    }
}

/// A word as Pacemaker writes it in the attribute `request` [TD-3.2]. Commands for a shell use `cib_core::quoting`.
fn quoted(word: &str) -> String {
    let blank = |c: char| c.is_ascii_whitespace();
    let (mut open, mut escaped, mut split) = (None, false, word.is_empty() || word.starts_with('#'));
    for c in word.chars() {
        match (open, c) {
            _ if escaped => escaped = false,
            (Some('\''), '\\') => {}
            (_, '\\') => escaped = true,
            (Some(quote), c) if c == quote => open = None,
            (None, '\'' | '"') => open = Some(c),
            (None, c) => split |= blank(c),
            _ => {}
        }
    }
    if split || escaped || open.is_some() { format!("'{}'", word.replace('\'', "'\\''")) } else { word.to_owned() }
}

/// Escapes control characters outside of ASCII, which a terminal could obey.
fn harmless(xml: String) -> String {
    let acts = |c: char| matches!(c, '\u{80}'..='\u{9F}');
    if xml.is_ascii() || !xml.contains(acts) {
        return xml;
    }
    let mut text = String::with_capacity(xml.len() + 8);
    for c in xml.chars() {
        if acts(c) { text.push_str(&format!("&#x{:X};", u32::from(c))) } else { text.push(c) }
    }
    text
}

/// Writes each element on its own line. An element with a text is on one line with it, so that no space is added to the
/// text.
fn write(document: &Document, element: XmlNode, level: usize, out: &mut String) {
    let indent = "  ".repeat(level);
    out.push_str(&indent);
    let start = out.len();
    document.write_open_tag(element, out);
    if !out[start..].is_ascii() {
        let tag = out.split_off(start);
        out.push_str(&harmless(tag));
    }
    let Some(first) = document.first_node(element) else { return out.push_str("/>\n") };
    out.push('>');
    let holds_text = matches!(document.kind(first), Kind::Text | Kind::Cdata);
    if !holds_text {
        out.push('\n');
    }
    for node in document.nodes(element) {
        match document.kind(node) {
            Kind::Element => write(document, node, level + 1, out),
            Kind::Text => out.push_str(&harmless(document.write_node(node, Style::CompactText))),
            _ if holds_text => out.push_str(&document.write_node(node, Style::CompactText)),
            _ => out.push_str(&format!("{indent}  {}\n", document.write_node(node, Style::CompactText))),
        }
    }
    let indent = if holds_text { "" } else { &indent };
    out.extend([indent, "</", document.name(element), ">\n"]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn output(form: Form) -> Output {
        let mut output = Output::new("tool", &["-v".to_owned(), "a b".to_owned()], form);
        output.info("moving");
        output.line("7");
        output.element("thing", &[("value", "7")]);
        output.document_in(None, "whole", "<a>]]></a>\n");
        output.complain("oh");
        output
    }

    #[test]
    fn text_and_errors_use_separate_streams() {
        let Finished { stdout, stderr, code } = output(Form::Text).refuse("no", 5);
        assert_eq!((stdout.as_str(), stderr.as_str(), code), ("moving\n7\n", "oh\ntool: no\n", 5));
        assert_eq!(output(Form::None).refuse("no", 5), Finished { code: 5, ..Finished::default() });
    }

    #[test]
    fn xml_is_one_document() {
        let Finished { stdout, stderr, .. } = output(Form::Xml).refuse("no", 5);
        let wanted = "<pacemaker-result api-version=\"2.42\" request=\"tool -v 'a b'\">\n  <thing value=\"7\"/>\n  \
            <whole><![CDATA[<a>]]]]><![CDATA[></a>\n\
            ]]></whole>\n  <status code=\"5\" message=\"Not installed\">\n    <errors>\n      <error>oh</error>\n      \
            <error>tool: no</error>\n    </errors>\n  </status>\n\
            </pacemaker-result>\n";
        assert_eq!((stdout.as_str(), stderr.as_str()), (wanted, ""));
    }

    #[test]
    fn control_characters_are_escaped_in_every_form() {
        for form in [Form::Text, Form::Xml, Form::Html] {
            let mut output = Output::new("tool", &["a\nb\u{9b}31m".to_owned()], form);
            output.info("x\u{9b}31m\r<b>");
            output.text_in(None, "t", &[("a", "\u{9b}\r")], "\u{9b}\r");
            let Finished { stdout, .. } = output.finish(0);
            assert!(!stdout.contains(|c: char| c.is_control() && c != '\n'), "{stdout:?}");
            assert!(!stdout.contains("a\nb"), "{stdout:?}");
        }
    }

    #[test]
    fn older_schemas_are_followed() {
        let mut output = Output::new("tool", &[], Form::Xml);
        output
            .element("resource", &[("id", "a"), ("orphaned", "false"), ("removed", "false"), ("maintenance", "false")]);
        output.element("node", &[("maintenance", "false")]);
        output.keep_to_api("2.25");
        let shown = output.finish(0).stdout;
        assert!(
            shown.contains("api-version=\"2.25\"") && shown.contains("<resource id=\"a\" orphaned=\"false\"/>"),
            "{shown}"
        );
        assert!(shown.contains("<node maintenance=\"false\"/>"));
    }

    #[test]
    fn words_are_quoted_that_a_shell_would_split() {
        for word in ["a=b", "*", "<a>", "'a b'", "\"a b\"c"] {
            assert_eq!(quoted(word), word);
        }
        for (word, shown) in [("", "''"), ("a b", "'a b'"), ("it's", "'it'\\''s'"), ("#x", "'#x'"), ("a\\", "'a\\'")] {
            assert_eq!(quoted(word), shown);
        }
    }
}
