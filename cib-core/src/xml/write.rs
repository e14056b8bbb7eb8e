//! Exact serialisation [CB-2.2].

use std::borrow::Cow;

use super::characters::is_blank;
use super::document::{Document, Kind, NONE, XmlNode};
use super::names::Name;

/// The ways to write a node. `Compact` and `Pretty` lose nothing; the others are for Pacemaker's messages and outputs.
/// For XML without text, such as a CIB, they differ only in indentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Style {
    /// No white space at all between nodes.
    Compact,
    /// Every node on its own line, two spaces per level, ending with a newline. An element with text stays on one line.
    Pretty,
    /// As `Compact`, without any text.
    PacemakerCompact,
    /// As `Pretty`, without any text.
    PacemakerPretty,
    /// As `Compact`, but a text of blanks alone is not escaped, so a parser drops it.
    CompactText,
}

/// The destination of written text.
pub(crate) trait Sink {
    /// The string to which the next few pieces are appended.
    fn text(&mut self) -> &mut String;

    fn put(&mut self, text: &str) {
        self.text().push_str(text);
    }

    /// White space between nodes, which only the pretty form has.
    fn space(&mut self, text: &str) {
        self.put(text);
    }
}

impl Sink for String {
    fn text(&mut self) -> &mut String {
        self
    }
}

/// All options of writing.
#[derive(Clone, Copy, Default)]
pub(crate) struct WriteOptions<'a> {
    pub(crate) pretty: bool,
    pub(crate) with_text: bool,
    /// Text is written so that it is read back unchanged: nothing is indented inside an element that has some.
    pub(crate) exact_text: bool,
    /// Attributes that are left out, wherever they occur.
    pub(crate) omit: &'a [Name],
    /// How attribute values are escaped, if not by [`escape_value`].
    pub(crate) escape: Option<fn(&str, &mut String)>,
    /// Level of the outermost node.
    pub(crate) level: usize,
}

/// As [`Document::write`], without the last newline.
impl core::fmt::Display for Document {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(self.write().trim_end())
    }
}

impl Document {
    /// The whole document, indented, with all its text: [`parse`](Self::parse) makes an equal one of it.
    pub fn write(&self) -> String {
        if self.may_have_text() {
            self.with_joined_text().write_node(self.root(), Style::Pretty)
        } else {
            // The same result, without looking for text in each element.
            self.write_node(self.root(), Style::PacemakerPretty)
        }
    }

    /// One node with everything below it.
    pub fn write_node(&self, n: XmlNode, style: Style) -> String {
        let mut out = String::new();
        let options = WriteOptions {
            pretty: matches!(style, Style::Pretty | Style::PacemakerPretty),
            with_text: !matches!(style, Style::PacemakerCompact | Style::PacemakerPretty),
            exact_text: matches!(style, Style::Compact | Style::Pretty),
            ..WriteOptions::default()
        };
        self.write_to(n, &options, &mut out);
        out
    }

    /// Appends the name and attributes of the element `n` to `out`, as `<name a="1"` without the end of the tag: for
    /// those who lay out a document themselves.
    pub fn write_open_tag(&self, n: XmlNode, out: &mut String) {
        self.write_tag(n, &WriteOptions::default(), out);
    }

    /// Writes `n` and everything below it to `out`.
    pub(crate) fn write_to<S: Sink>(&self, n: XmlNode, options: &WriteOptions<'_>, out: &mut S) {
        let (mut at, mut level) = (n.0, options.level);
        loop {
            let node = &self.nodes[at as usize];
            let open = self.write_start(XmlNode(at), level, options, out);
            if open {
                level += 1;
                at = node.first;
                continue;
            }
            // Close what ends here, then go on with the next sibling.
            loop {
                if at == n.0 {
                    return;
                }
                let node = &self.nodes[at as usize];
                if node.next != NONE {
                    at = node.next;
                    break;
                }
                at = node.parent;
                level -= 1;
                self.write_end(XmlNode(at), level, options, out);
            }
        }
    }

    /// Writes a node that is not an element, or the start of one; true if its children and end tag must follow.
    fn write_start<S: Sink>(&self, n: XmlNode, level: usize, options: &WriteOptions<'_>, out: &mut S) -> bool {
        let content = || self.text(n).unwrap_or_default();
        match self.kind(n) {
            Kind::Text if !options.with_text => return false,
            Kind::Text => {
                indent(level, options, out);
                if options.exact_text && content().bytes().all(is_blank) {
                    escape(content(), out.text(), is_blank);
                } else {
                    escape_text(content(), out.text());
                }
                newline(options, out);
                return false;
            }
            Kind::Comment | Kind::Cdata => {
                let (open, close) = if self.kind(n) == Kind::Comment { ("<!--", "-->") } else { ("<![CDATA[", "]]>") };
                indent(level, options, out);
                out.put(open);
                out.put(content());
                out.put(close);
                newline(options, out);
                return false;
            }
            Kind::Element => {}
        }
        indent(level, options, out);
        if options.exact_text && options.pretty && self.nodes(n).any(|child| self.kind(child) == Kind::Text) {
            self.write_to(n, &WriteOptions { pretty: false, ..*options }, out);
            newline(options, out);
            return false;
        }
        self.write_tag(n, options, out);
        let open = self.has_nodes(n);
        out.put(if open { ">" } else { "/>" });
        newline(options, out);
        open
    }

    /// `<name a="1"`, without the end of the tag.
    pub(crate) fn write_tag<S: Sink>(&self, n: XmlNode, options: &WriteOptions<'_>, out: &mut S) {
        let out = out.text();
        out.push('<');
        out.push_str(self.name(n));
        for (name, value) in self.attrs_ix(n) {
            if options.omit.contains(&name) {
                continue;
            }
            let name = self.name_text(name);
            out.reserve(name.len() + value.len() + 4);
            out.push(' ');
            out.push_str(name);
            out.push_str("=\"");
            match options.escape {
                None => escape_value(value, out),
                Some(escape) => escape(value, out),
            }
            out.push('"');
        }
    }

    fn write_end<S: Sink>(&self, n: XmlNode, level: usize, options: &WriteOptions<'_>, out: &mut S) {
        indent(level, options, out);
        let text = out.text();
        text.push_str("</");
        text.push_str(self.name(n));
        text.push('>');
        newline(options, out);
    }
}

fn newline<S: Sink>(options: &WriteOptions<'_>, out: &mut S) {
    if options.pretty {
        out.space("\n");
    }
}

fn indent<S: Sink>(level: usize, options: &WriteOptions<'_>, out: &mut S) {
    const BLANKS: &str = "                                                                ";
    if !options.pretty {
        return;
    }
    let mut left = level * 2;
    while left > 0 {
        let now = left.min(BLANKS.len());
        out.space(&BLANKS[..now]);
        left -= now;
    }
}

/// Bytes that are escaped in attribute values.
const IN_VALUE: [bool; 256] = {
    let mut special = [false; 256];
    let mut b = 0x01;
    while b < 0x80 {
        special[b] = b < 0x20 || matches!(b as u8, b'<' | b'>' | b'&' | b'"' | 0x7F);
        b += 1;
    }
    special
};

/// Escapes an attribute value as Pacemaker does: `<`, `>`, `&` and `"` by name, ASCII control characters as `&#xHH;`.
///
/// Digests are computed over this exact form. `quick_xml::escape` differs for `'` and for control characters.
///
/// ```
/// assert_eq!(cib_core::xml::escape_attribute("'a' < b\n"), "'a' &lt; b&#x0A;");
/// ```
pub fn escape_attribute(value: &str) -> Cow<'_, str> {
    let special = |b: u8| b == 0 || IN_VALUE[usize::from(b)];
    if !value.bytes().any(special) {
        return Cow::Borrowed(value);
    }
    let mut out = String::with_capacity(value.len());
    escape(value, &mut out, special);
    Cow::Owned(out)
}

/// Appends an escaped attribute value.
pub(crate) fn escape_value(value: &str, out: &mut String) {
    // Hardly any value has such a byte, so checking all bytes without a branch is faster than searching for the first
    // one.
    if value.bytes().fold(false, |found, b| found | IN_VALUE[usize::from(b)]) {
        escape(value, out, |b| IN_VALUE[usize::from(b)]);
    } else {
        out.push_str(value);
    }
}

/// Escapes character data.
pub(crate) fn escape_text(text: &str, out: &mut String) {
    escape(text, out, |b| matches!(b, b'<' | b'>' | b'&' | 0x01..=0x08 | 0x0B..=0x1F | 0x7F));
}

/// `quick_xml::escape` cannot write the `&#xHH;` references that Pacemaker's output and digests require.
fn escape(text: &str, out: &mut String, special: impl Fn(u8) -> bool) {
    const HEX: &[u8; 16] = b"0123456789ABCDEF";
    let mut from = 0;
    while let Some(at) = text.as_bytes()[from..].iter().position(|&b| special(b)) {
        let (i, b) = (from + at, text.as_bytes()[from + at]);
        out.push_str(&text[from..i]);
        from = i + 1;
        match b {
            b'<' => out.push_str("&lt;"),
            b'>' => out.push_str("&gt;"),
            b'&' => out.push_str("&amp;"),
            b'"' => out.push_str("&quot;"),
            _ => {
                let code = [HEX[usize::from(b >> 4)], HEX[usize::from(b & 15)]];
                out.push_str("&#x");
                out.push_str(core::str::from_utf8(&code).unwrap_or_default());
                out.push(';');
            }
        }
    }
    out.push_str(&text[from..]);
}
