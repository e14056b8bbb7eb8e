//! The data and the seeds of this workspace's tests. It is only a development dependency, and has no stable API.

pub mod older_stacks;

use std::ops::Range;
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
    assert!(directory.exists(), "no corpus at {}: see METRONOME_CORPUS in docs/testing.md", directory.display());
    directory
}

/// The seeds of a sweep: those in `METRONOME_SEEDS`, which is one seed or `FROM..TO`, or else `default`.
///
/// # Panics
/// If the variable has another form, or its range is empty.
#[must_use]
pub fn seeds(default: Range<u64>) -> Range<u64> {
    let Ok(text) = std::env::var("METRONOME_SEEDS") else { return default };
    let number = |text: &str| text.parse::<u64>().expect("METRONOME_SEEDS must be one seed or FROM..TO");
    let seeds = match text.split_once("..") {
        Some((from, to)) => number(from)..number(to),
        None => number(&text)..number(&text) + 1,
    };
    assert!(!seeds.is_empty(), "METRONOME_SEEDS is an empty range");
    seeds
}

/// Whether runs should print a trace, because `METRONOME_SEEDS` selects a single seed.
#[must_use]
pub fn wants_trace() -> bool {
    seeds(0..0).count() == 1
}

/// The configuration of a property test: this many cases from a fixed seed.
///
/// `proptest!` lets `PROPTEST_RNG_SEED` and `PROPTEST_CASES` override both. This is a macro so that the other users of
/// this crate need no `proptest`.
#[macro_export]
macro_rules! seeded_cases {
    ($cases:expr) => {
        ::proptest::test_runner::Config {
            cases: $cases,
            rng_seed: ::proptest::test_runner::RngSeed::Fixed(1),
            ..Default::default()
        }
    };
}
