//! Digests of documents: MD5 over exactly specified text, as 32 lower-case hexadecimal digits [CB-10].

use std::hash::{Hash as _, Hasher};

use md5::{Digest, Md5};
use rustc_hash::FxHasher;
use smallvec::SmallVec;
use std::collections::BTreeMap;

use crate::xml::{Document, Name, Sink, WriteOptions, XmlNode, escape_value};

/// Attributes that the versioned digest leaves out, wherever they occur.
pub(super) const TRACKING: [&str; 5] =
    ["crm-debug-origin", "cib-last-written", "update-origin", "update-client", "update-user"];

/// The digest stored beside a document on disk: one space, the compact form, one newline.
pub fn on_disk(doc: &Document) -> String {
    on_disk_of(doc, doc.root())
}

/// [`on_disk`] of one element.
pub fn on_disk_of(doc: &Document, n: XmlNode) -> String {
    let mut sink = Hash::new();
    sink.put(" ");
    doc.write_to(n, &WriteOptions::default(), &mut sink);
    sink.put("\n");
    sink.finish()
}

/// A document in pretty form, with its [`on_disk`] digest: written once for both.
pub(crate) fn written_and_on_disk(doc: &Document) -> (String, String) {
    let mut sink = Signed { text: String::new(), hashed: 0, hash: Hash::new() };
    sink.hash.put(" ");
    doc.write_to(doc.root(), &WriteOptions { pretty: true, ..WriteOptions::default() }, &mut sink);
    sink.catch_up();
    sink.hash.put("\n");
    (sink.text, sink.hash.finish())
}

/// The digest by which members compare their copies of a version: that of the compact form without tracking attributes.
pub fn versioned(doc: &Document) -> String {
    versioned_of(doc, doc.root())
}

/// [`versioned`] of one element.
pub fn versioned_of(doc: &Document, n: XmlNode) -> String {
    versioned_with(doc, n, None)
}

/// [`versioned_of`], perhaps with another way to escape attribute values.
pub(crate) fn versioned_with(doc: &Document, n: XmlNode, escape: Option<fn(&str, &mut String)>) -> String {
    let omit = tracking(doc);
    let mut sink = Hash::new();
    doc.write_to(n, &WriteOptions { omit: &omit, escape, ..WriteOptions::default() }, &mut sink);
    sink.finish()
}

fn tracking(doc: &Document) -> SmallVec<Name, 5> {
    TRACKING.iter().filter_map(|name| doc.find_name(name)).collect()
}

/// A fast, non-cryptographic hash of the content that the [`versioned`] digest covers. It may vary between releases and
/// processor architectures, so a mismatch does not prove that documents differ.
pub fn fingerprint(doc: &Document) -> u64 {
    let (omit, mut hasher) = (tracking(doc), FxHasher::default());
    for n in core::iter::once(doc.root()).chain(doc.descendant_nodes(doc.root())) {
        (doc.name(n), doc.node_count(n)).hash(&mut hasher);
        if !doc.is_element(n) {
            doc.text(n).hash(&mut hasher);
        }
        for (name, value) in doc.attrs_ix(n).filter(|(name, _)| !omit.contains(name)) {
            if name.is_common() {
                name.hash(&mut hasher);
            } else {
                doc.name_text(name).hash(&mut hasher);
            }
            hasher.write(value.as_bytes());
        }
    }
    hasher.finish()
}

/// A digest of everything, text included.
pub(super) fn exact(doc: &Document) -> String {
    let mut sink = Hash::new();
    doc.write_to(doc.root(), &WriteOptions { with_text: true, ..WriteOptions::default() }, &mut sink);
    sink.finish()
}

/// The digest of the parameters of an operation: the on-disk form of one element without children whose attributes are
/// sorted by name. Parameters may have names that are not possible in XML ([ST-16.2]): this text has them unchanged.
pub fn operation<'a>(element: &str, attributes: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let attributes: BTreeMap<&str, &str> = attributes.into_iter().collect();
    let mut sink = Hash::new();
    sink.put(" <");
    sink.put(element);
    for (name, value) in attributes {
        let text = sink.text();
        text.extend([" ", name, "=\""]);
        escape_value(value, text);
        text.push('"');
    }
    sink.put("/>\n");
    sink.finish()
}

/// The MD5 digest of a text as hexadecimal digits.
pub fn md5_hex(text: &str) -> String {
    let mut sink = Hash::new();
    sink.put(text);
    sink.finish()
}

/// Collects small pieces, so that the hash function gets long ones.
struct Hash {
    md5: Md5,
    buffer: String,
}

const BUFFER: usize = 16 << 10;

impl Hash {
    fn new() -> Self {
        Hash { md5: Md5::new(), buffer: String::with_capacity(512) }
    }

    fn finish(mut self) -> String {
        self.md5.update(self.buffer.as_bytes());
        let mut hex = String::with_capacity(32);
        for b in self.md5.finalize() {
            for digit in [b >> 4, b & 15] {
                hex.extend(char::from_digit(u32::from(digit), 16));
            }
        }
        hex
    }
}

impl Sink for Hash {
    fn text(&mut self) -> &mut String {
        if self.buffer.len() >= BUFFER {
            self.md5.update(self.buffer.as_bytes());
            self.buffer.clear();
        }
        &mut self.buffer
    }
}

/// Collects the pretty form, and hashes the compact one, which is the same without the white space between nodes.
struct Signed {
    text: String,
    /// Up to here the text is hashed or skipped as white space.
    hashed: usize,
    hash: Hash,
}

impl Signed {
    fn catch_up(&mut self) {
        self.hash.put(&self.text[self.hashed..]);
    }
}

impl Sink for Signed {
    fn text(&mut self) -> &mut String {
        &mut self.text
    }

    fn space(&mut self, text: &str) {
        self.catch_up();
        self.text.push_str(text);
        self.hashed = self.text.len();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_pass_gives_text_and_digest() {
        let text = "<x id='r &amp; &#10;s'><!-- a\n  b --><a id='1'/><b><c/>t<![CDATA[ u ]]></b></x>";
        let doc = Document::parse(text).unwrap();
        assert_eq!(
            written_and_on_disk(&doc),
            (doc.write_node(doc.root(), crate::xml::Style::PacemakerPretty), on_disk(&doc))
        );
    }

    #[test]
    fn fingerprints_differ_where_digests_do() {
        let texts = [
            "<x><a/><b/></x>",
            "<x><b/><a/></x>",
            "<x><a><b/></a></x>",
            "<x><a c='1' d='2'/><b/></x>",
            "<x><a d='2' c='1'/><b/></x>",
            "<x><a c='2' d='1'/><b/></x>",
            "<x><a c='1'/><b d='2'/></x>",
            "<x><a/><b/><!--c--></x>",
            "<x><a/><b/><!--d--></x>",
            "<x update-user='u'><a crm-debug-origin='o'/><b/></x>",
        ];
        let all = texts.map(|text| Document::parse(text).unwrap());
        for (a, b) in all.iter().flat_map(|a| all.iter().map(move |b| (a, b))) {
            assert_eq!(fingerprint(a) == fingerprint(b), versioned(a) == versioned(b), "{a} {b}");
        }
    }

    #[test]
    fn worked_example() {
        let doc = Document::parse(r#"<x id="r"><a id="1"/></x>"#).unwrap();
        assert_eq!(versioned(&doc), "53ddc45717944aecc989bd4924dfe7cd");
        assert_eq!(on_disk(&doc), "1c67ba0840264db6359267da45a89113");
        assert_eq!(md5_hex(""), "d41d8cd98f00b204e9800998ecf8427e");
    }

    #[test]
    fn tracking_attributes_do_not_count() {
        let a = Document::parse(r#"<cib update-user="x"><b crm-debug-origin="y" c="1"/></cib>"#).unwrap();
        let b = Document::parse(r#"<cib><b c="1"/></cib>"#).unwrap();
        assert_eq!(versioned(&a), versioned(&b));
        assert_ne!(on_disk(&a), on_disk(&b));
        assert_eq!(operation("p", [("b", "1"), ("a", "2")]), operation("p", [("a", "2"), ("b", "1")]));
    }
}
