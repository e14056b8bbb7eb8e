//! Hides secrets in what programs print.

use regex::bytes::Regex;
use std::ops::Range;
use std::sync::LazyLock;

/// A regular expression for the names of secret parameters, to be matched case-insensitively.
pub const SECRET_NAMES: &str = concat!(
    "passw|passphrase|secret|token|community|credential|api[_-]?key|access[_-]?key|auth[_-]?key|private[_-]?key",
    "|_pwd?$|^pw$|^pin$|_pass$|^pass$",
);
const MASK: &[u8] = b"****";
/// Shorter values are hidden only as whole words, because too many words contain them.
const SHORTEST: usize = 5;

fn regex(text: &str) -> Regex {
    Regex::new(&format!("(?i-u){text}")).expect("a constant")
}

/// Whether a parameter is secret. One that names a file or script containing a secret is not.
pub(super) fn is_secret_name(name: &[u8]) -> bool {
    static NAMES: LazyLock<Regex> = LazyLock::new(|| regex(SECRET_NAMES));
    static PATHS: LazyLock<Regex> = LazyLock::new(|| regex("^/|(?:file|script|path|dir)$"));
    NAMES.is_match(name) && !PATHS.is_match(name)
}

/// Finds secrets by what precedes them: `password=X`, `"token": "X"`, `--password X`, `://user:X@`, `Bearer X`.
fn labelled(text: &[u8]) -> impl Iterator<Item = Range<usize>> {
    static LABEL: LazyLock<Regex> = LazyLock::new(|| regex(r#"(/?[\w.-]+)["']? ?[=:] *|--([\w-]+) +"#));
    static VALUE: LazyLock<Regex> = LazyLock::new(|| regex(r#"^(?:"((?:\\.|[^"])*)|'([^']*)|(\S+))"#));
    static HTTP: LazyLock<Regex> =
        LazyLock::new(|| regex(r#"://[^\s/:]*:([^\s/]+)@|(?:authorization: *\w+|bearer) +([^\s"']+)"#));
    let group = |found: &regex::bytes::Captures<'_>| found.iter().skip(1).flatten().next().map(|it| it.range());
    let values = LABEL.captures_iter(text).filter_map(move |label| {
        group(&label).filter(|name| is_secret_name(&text[name.clone()]))?;
        let at = label.get(0)?.end();
        let value = group(&VALUE.captures(&text[at..])?)?;
        Some(at + value.start..at + value.end)
    });
    values.chain(HTTP.captures_iter(text).filter_map(move |found| group(&found)))
}

/// The secrets that a program was given.
#[derive(Default)]
pub(super) struct Redactor {
    values: Vec<Vec<u8>>,
}

impl Redactor {
    /// Adds a secret. Output is redacted line by line, so each of its lines counts.
    pub(super) fn add(&mut self, value: &str) {
        self.values.extend(value.lines().map(str::trim).filter(|line| !line.is_empty()).map(Vec::from));
    }

    /// Adds the secrets inside a connection string, URL or command line.
    pub(super) fn add_from(&mut self, text: &str) {
        labelled(text.as_bytes()).filter_map(|range| text.get(range)).for_each(|value| self.add(value));
    }

    /// Hides known and labelled secrets. A line that was cut may end with the beginning of one.
    pub(super) fn line(&self, line: &[u8], was_cut: bool) -> String {
        masked(line, self.known(line, was_cut).chain(labelled(line)))
    }

    /// Hides known secrets only.
    pub(super) fn values_in(&self, text: &str) -> String {
        masked(text.as_bytes(), self.known(text.as_bytes(), false))
    }

    fn known(&self, text: &[u8], was_cut: bool) -> impl Iterator<Item = Range<usize>> {
        let is_word = move |at: Option<usize>| at.and_then(|at| text.get(at)).is_some_and(u8::is_ascii_alphanumeric);
        self.values.iter().flat_map(move |value| {
            (0..text.len())
                .filter(move |&at| text[at..].starts_with(value) || (was_cut && value.starts_with(&text[at..])))
                .map(move |at| at..text.len().min(at + value.len()))
                .filter(move |it| {
                    value.len() >= SHORTEST || !(is_word(it.start.checked_sub(1)) || is_word(Some(it.end)))
                })
        })
    }
}

/// Replaces ranges, which may overlap.
fn masked(text: &[u8], ranges: impl Iterator<Item = Range<usize>>) -> String {
    let mut hidden = vec![false; text.len()];
    ranges.for_each(|range| hidden[range].fill(true));
    let mut out = Vec::new();
    for (at, &byte) in text.iter().enumerate() {
        if !hidden[at] {
            out.push(byte);
        } else if at == 0 || !hidden[at - 1] {
            out.extend(MASK);
        }
    }
    String::from_utf8_lossy(&out).into_owned()
}
