//! Finds the data that this workspace's tests read. It is only a development dependency, and has no stable API.

use std::path::{Path, PathBuf};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The path of a file or directory of the project's own test data.
#[must_use]
pub fn data(name: &str) -> PathBuf {
    Path::new(ROOT).join("data").join(name)
}

/// The path of a directory of the external corpora (`docs/testing.md`).
///
/// # Panics
/// If it is missing. Mark the test with `#[ignore = "needs corpus:NAME"]`.
#[must_use]
#[track_caller]
pub fn corpus(name: &str) -> PathBuf {
    let corpora = std::env::var_os("METRONOME_CORPUS").unwrap_or_else(|| "../shared/corpus".into());
    let directory = Path::new(ROOT).join("../..").join(corpora).join(name);
    assert!(directory.is_dir(), "no corpus at {}: see METRONOME_CORPUS in docs/testing.md", directory.display());
    directory
}
