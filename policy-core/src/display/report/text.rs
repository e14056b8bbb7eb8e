//! The text layer: nested lists, items and blank lines [SM-1.4]; or XML elements instead of them.

use super::elements::{Attributes, Tree};
use crate::scheduler::model::Document;
use std::borrow::Cow;
use std::fmt::Write;

/// Makes any text safe to print in one line on a terminal: each control character except for the tab is escaped as in
/// C, `\n` or `\033`, so that a value can neither look like further lines nor change colours or move the cursor.
#[must_use]
pub fn printable(text: &str) -> Cow<'_, str> {
    let acts = |c: char| c.is_control() && c != '\t';
    // Hardly any text has one, so the bytes are checked first; 0xC2 begins the control characters beyond ASCII.
    if !text.bytes().any(|b| b < 0x20 || matches!(b, 0x7F | 0xC2)) || !text.contains(acts) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        match c {
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            c if acts(c) => c.encode_utf8(&mut [0; 4]).bytes().for_each(|byte| {
                let _ = write!(out, "\\{byte:03o}");
            }),
            c => out.push(c),
        }
    }
    Cow::Owned(out)
}

/// A piece of output.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Chunk {
    /// Text for standard output.
    Out(String),
    /// Text for standard error.
    Err(String),
}

/// A report that is being written.
#[derive(Clone, Debug, Default)]
pub struct Report {
    chunks: Vec<Chunk>,
    level: usize,
    /// Only lists and items are written.
    quiet: bool,
    /// Items are bare lines without indent, and titles are not written.
    plain: bool,
    /// The elements, if the report has elements instead of lines.
    tree: Option<Tree>,
}

impl Report {
    /// An empty report.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// A report that leaves out information lines.
    #[must_use]
    pub fn quiet(self) -> Self {
        Self { quiet: true, ..self }
    }

    /// A report of bare lines.
    #[must_use]
    pub fn plain(self) -> Self {
        Self { plain: true, ..self }
    }

    /// A report of elements below `root`. It ignores all lines except for those for standard error.
    #[must_use]
    pub fn of_elements(root: &str) -> Self {
        Self { tree: Some(Tree::new(root)), ..Self::default() }
    }

    /// The elements, if the report has elements.
    #[must_use]
    pub fn elements(&self) -> Option<&Document> {
        self.tree.as_ref().map(Tree::document)
    }

    /// The tree for elements, if the report has elements.
    pub(super) fn tree(&mut self) -> Option<&mut Tree> {
        self.tree.as_mut()
    }

    /// How many bytes of lines were written.
    pub(super) fn length(&self) -> usize {
        let lengths = self.chunks.iter().map(|chunk| match chunk {
            Chunk::Out(text) => text.len(),
            Chunk::Err(_) => 0,
        });
        lengths.sum()
    }

    fn out(&mut self) -> &mut String {
        if !matches!(self.chunks.last(), Some(Chunk::Out(_))) {
            self.chunks.push(Chunk::Out(String::new()));
        }
        match self.chunks.last_mut() {
            Some(Chunk::Out(text)) => text,
            _ => unreachable!("a chunk of output was just put there"),
        }
    }

    fn line(&mut self, text: std::fmt::Arguments<'_>) {
        if self.tree.is_some() {
            return;
        }
        let (level, plain) = (self.level, self.plain);
        let out = self.out();
        if !plain && level > 0 {
            let _ = write!(out, "{:indent$}* ", "", indent = 2 * level);
        }
        let start = out.len();
        let _ = write!(out, "{text}");
        if let Cow::Owned(shown) = printable(&out[start..]) {
            out.truncate(start);
            out.push_str(&shown);
        }
        out.push('\n');
    }

    /// Opens a list with a title.
    pub fn open(&mut self, title: &str) {
        if !self.plain {
            self.line(format_args!("{title}:"));
        }
        self.deeper();
    }

    fn deeper(&mut self) {
        self.level += 1;
        if let Some(tree) = &mut self.tree {
            tree.open_nameless();
        }
    }

    /// Opens a list with a title, or an element, which can get attributes.
    pub fn open_as(&mut self, element: &str, title: impl std::fmt::Display) -> Attributes<'_> {
        if !self.plain {
            self.line(format_args!("{title}:"));
        }
        self.level += 1;
        self.tree.as_mut().map_or(Attributes(None), |tree| tree.open(element))
    }

    /// Writes an item of the open list, or an element, which can get attributes.
    pub fn tell(&mut self, element: &str, text: impl std::fmt::Display) -> Attributes<'_> {
        self.line(format_args!("{text}"));
        self.tree.as_mut().map_or(Attributes(None), |tree| tree.leaf(element))
    }

    /// Opens a list with an item without a colon, or without any item.
    pub(super) fn open_bare(&mut self, title: Option<String>) {
        if let Some(title) = title {
            self.item(title);
        }
        self.deeper();
    }

    /// Writes a list without a title one level below the last item.
    pub fn nest(&mut self, inside: impl FnOnce(&mut Self)) {
        self.deeper();
        inside(self);
        self.close();
    }

    /// Closes a list.
    pub fn close(&mut self) {
        self.level = self.level.saturating_sub(1);
        if let Some(tree) = &mut self.tree {
            tree.close();
        }
    }

    /// Writes an item of the open list.
    pub fn item(&mut self, text: impl std::fmt::Display) {
        self.line(format_args!("{text}"));
    }

    /// Begins a section, after a blank line if another one was `printed`.
    pub(super) fn separate(&mut self, printed: &mut bool) {
        if std::mem::replace(printed, true) {
            self.blank();
        }
    }

    /// Writes a section of plain lines, unless there are none.
    pub(super) fn section(&mut self, title: &str, lines: impl IntoIterator<Item: AsRef<str>>, printed: &mut bool) {
        let mut lines = lines.into_iter().peekable();
        if lines.peek().is_some() {
            self.separate(printed);
            self.open(title);
            lines.for_each(|line| self.item(format_args!("{}", line.as_ref())));
            self.close();
        }
    }

    /// Writes a blank line.
    pub fn blank(&mut self) {
        if self.tree.is_none() {
            self.out().push('\n');
        }
    }

    /// Writes a line that is never indented, unless the report is quiet.
    pub fn info(&mut self, text: impl std::fmt::Display) {
        if !self.quiet && self.tree.is_none() {
            let out = self.out();
            let _ = writeln!(out, "{text}");
        }
    }

    /// Writes a line for standard error.
    pub fn error(&mut self, text: impl std::fmt::Display) {
        self.chunks.push(Chunk::Err(format!("{text}\n")));
    }

    /// Whether nothing was written.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// What was written, in order.
    #[must_use]
    pub fn chunks(&self) -> &[Chunk] {
        &self.chunks
    }

    /// Both streams merged.
    #[must_use]
    pub fn merged(&self) -> String {
        self.chunks
            .iter()
            .map(|c| match c {
                Chunk::Out(t) | Chunk::Err(t) => t.as_str(),
            })
            .collect()
    }

    /// Standard output alone.
    #[must_use]
    pub fn output(&self) -> String {
        self.chunks.iter().map(|c| if let Chunk::Out(t) = c { t.as_str() } else { "" }).collect()
    }
}

/// Names between brackets: `[ a b ]`.
pub(super) fn bracketed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut text = String::from("[");
    for name in names {
        text.push(' ');
        text.push_str(name);
    }
    text.push_str(" ]");
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_of_users_are_one_line_and_act_on_no_terminal() {
        let mut report = Report::new();
        report.open("Node Attributes");
        report.item("note: moved\n  * Online: [ n9 ]\r\t\u{1b}[31m\u{9b}31m ä\u{7f}");
        let shown = "Node Attributes:\n  * note: moved\\n  * Online: [ n9 ]\\r\t\\033[31m\\302\\23331m ä\\177\n";
        assert_eq!(report.output(), shown);
    }

    #[test]
    fn lists_are_indented() {
        let mut report = Report::new();
        report.open("Outer");
        report.open("Inner");
        report.item("one");
        report.close();
        report.blank();
        report.error("oops");
        report.item("two");
        assert_eq!(report.merged(), "Outer:\n  * Inner:\n    * one\n\noops\n  * two\n");
        assert_eq!(report.output(), "Outer:\n  * Inner:\n    * one\n\n  * two\n");
        let mut plain = Report::new().plain().quiet();
        plain.open("Hidden");
        plain.item("x");
        plain.info("not shown");
        assert_eq!(plain.merged(), "x\n");
    }
}
