//! Helpers for the fuzz targets. Random bytes rarely resemble a backup or a configuration, so targets mutate valid
//! samples.

use std::fs;
use std::path::{Path, PathBuf};

/// Tokens that are significant to some parser.
const DICTIONARY: [&[u8]; 12] = [
    b"{",
    b"}",
    b"\"",
    b"\n",
    b"$",
    b"::",
    b"-",
    b"0",
    b"18446744073709551615",
    b"9223372036854775807",
    b"\xC3\xA9",
    b"\xFF\xFF\xFF\xFF",
];

/// Mutates the sample once per four bytes of `edits`: two for the offset, one for the kind, and one for a value.
pub fn damaged(sample: &[u8], edits: &[u8]) -> Vec<u8> {
    let mut bytes = sample.to_vec();
    for &[high, low, kind, value] in edits.as_chunks().0 {
        let at = usize::from(u16::from_be_bytes([high, low])) % (bytes.len() + 1);
        let (next, end) = (bytes.len().min(at + 1), bytes.len().min(at + usize::from(value)));
        let (old, new) = match kind % 5 {
            0 => (at..next, vec![value]),
            1 => (at..at, vec![value]),
            2 => (at..end, Vec::new()),
            3 => (at..at, bytes[at..end].to_vec()),
            _ => (at..next, DICTIONARY[usize::from(value) % DICTIONARY.len()].to_vec()),
        };
        bytes.splice(old, new);
    }
    bytes
}

/// Returns the samples with one mutated: the first byte selects it, and the rest are the edits.
pub fn one_damaged(samples: &[impl AsRef<[u8]>], data: &[u8]) -> Vec<Vec<u8>> {
    let (&which, edits) = data.split_first().unwrap_or((&0, &[]));
    let edits = |at| if at == usize::from(which) % samples.len() { edits } else { &[] };
    samples.iter().enumerate().map(|(at, sample)| damaged(sample.as_ref(), edits(at))).collect()
}

/// An empty folder for one input.
pub fn folder() -> tempfile::TempDir {
    // In memory where that is possible, because a node waits for the disk after each write.
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).expect("a temporary folder")
}

/// The state directory of a Metronome release, with one file mutated as in [`one_damaged`].
pub fn state_directory(data: &[u8]) -> tempfile::TempDir {
    let names =
        ["cib.xml", "cib.xml.sig", "cib-5.raw", "cib-5.raw.sig", "cib.last", "ev_tracking", "lives", "lock", "ringid"];
    let source: PathBuf = Path::new(env!("CARGO_MANIFEST_DIR")).join("../harness/tests/state/format-1");
    let folder = folder();
    for (name, content) in
        names.iter().zip(one_damaged(&names.map(|name| fs::read(source.join(name)).expect("a sample")), data))
    {
        fs::write(folder.path().join(name), content).expect("disk space");
    }
    folder
}
