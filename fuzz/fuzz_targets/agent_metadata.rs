//! Any text as meta-data and as output for the log, because agents can print anything.
#![no_main]

use agents::standard::document::Element;
use agents::standard::outcome::exit_reason;
use agents::standard::templates::{fence_metadata, lsb_metadata};
use agents::standard::{AgentName, Metadata, info};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let text = String::from_utf8_lossy(data);
    if let Ok(metadata) = Metadata::parse(&text) {
        let _ = info::info(&AgentName::ocf("p", "A"), &metadata);
    }
    if let Ok(document) = Element::parse(&text) {
        // A printed document can be read again, and has the same content.
        let printed = document.print();
        let again = Element::parse(&printed).expect("a printed document is well formed");
        // Texts with control characters are passed on, but their layout may change.
        if !text.contains(|c: char| c.is_control()) {
            assert_eq!(again.print(), printed);
        }
        let _ = fence_metadata(document).print();
    }
    // The meta-data of every init script is a valid document.
    let script = format!("### BEGIN INIT INFO\n{text}");
    let _ = Metadata::parse(&lsb_metadata("s", &script));
    let _ = exit_reason(&text);
    let lines = agents::process::kept_lines(&[data, b"hunter22", data, b" password=", data].concat(), "hunter22");
    assert!(lines.len() < 20 && !lines.iter().any(|line| line.contains("hunter22")));
});
