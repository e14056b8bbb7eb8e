//! Any text: parsing ends with a document or an error, and a parsed document can be written and read back unchanged.
#![no_main]

use cib_core::replica::{Config, MemberId, Replica, store};
use cib_core::xml::{Document, Limits, Style, XPath};
use libfuzzer_sys::fuzz_target;
use std::time::Duration;

/// Starts a replica with this text in the line of an attribute that was written without quorum.
fn recover_tentative(text: &[u8]) {
    let start = b"<cib validate-with='none'><configuration><nodes><node id='1'/></nodes></configuration></cib>\n\
        <!-- tentative <utilization node='1' set='s' id='i' name='n' value='";
    let file = store::Stored { name: store::FILE.into(), content: [start, text, b"'/> -->\n"].concat(), changed: 0 };
    let (mut replica, _) = Replica::recover(Config::new(MemberId(1), "n1"), &[file], Duration::ZERO);
    replica.handle_peers(Duration::ZERO, &[MemberId(1)]);
    while replica.poll_output().is_some() {}
}

fuzz_target!(|bytes: &[u8]| {
    recover_tentative(bytes);
    if let Ok(doc) = Document::parse_bytes(bytes, &Limits::default()) {
        let text = doc.write_node(doc.root(), Style::CompactText);
        let again = Document::parse(&text).expect("what was written can be read");
        assert_eq!(again.write_node(again.root(), Style::CompactText), text);
    }
    if let Ok(Ok(xpath)) = core::str::from_utf8(bytes).map(XPath::parse) {
        let doc = Document::parse("<a x='1'><b id='2'/><!--c--><b>t</b></a>").expect("well-formed");
        let _ = xpath.select_within(&doc, 100_000);
    }
});
