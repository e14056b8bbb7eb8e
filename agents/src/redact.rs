//! Hides secrets in what programs print.

use regex::bytes::Regex;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::LazyLock;

/// A regular expression for the names of secret parameters, to be matched case-insensitively.
pub const SECRET_NAMES: &str = concat!(
    "passw|passphrase|secret|token|community|credential|api[_-]?key|access[_-]?key|auth[_-]?key|private[_-]?key",
    "|(?:_|bind|root|admin|db)pwd?$|^pw$|^pin$|(?:^|[^y]|[^b]y)pass$|cookie|webhook",
);
const MASK: &[u8] = b"****";
/// Shorter values are hidden only as whole words and after an option such as `-p`, because too many words contain them.
const SHORTEST: usize = 5;

fn regex(text: &str) -> Regex {
    Regex::new(&format!("(?i-u){text}")).expect("a constant")
}

/// Whether a parameter is secret. One that names a file or script containing a secret is not.
pub fn is_secret_name(name: &[u8]) -> bool {
    static NAMES: LazyLock<Regex> = LazyLock::new(|| regex(SECRET_NAMES));
    static PATHS: LazyLock<Regex> = LazyLock::new(|| regex("^/|(?:file|script|path|dir)$"));
    NAMES.is_match(name) && !PATHS.is_match(name)
}

/// Whether a pair is the password of an ODBC connection string, and not the working directory.
pub fn is_odbc_password(name: &[u8], value: &[u8]) -> bool {
    name.eq_ignore_ascii_case(b"pwd") && !(name == b"PWD" && value.starts_with(b"/"))
}

/// An exit reason without the secrets among these parameters.
pub fn exit_reason(text: &str, parameters: &[(String, String)]) -> String {
    let mut redactor = Redactor::default();
    parameters.iter().for_each(|(name, value)| redactor.add_parameter(name, value));
    redactor.values_in(text)
}

/// The value of a parameter or attribute without its secrets: all of it if the name says so, or else the passwords in
/// a connection string, URL or command line.
pub fn value(name: &str, value: &str) -> String {
    let text = value.as_bytes();
    masked(text, labelled(text).chain(is_secret_name(name.as_bytes()).then_some(0..text.len())))
}

/// The passwords in a connection string, URL or command line. One that is not quoted ends at a blank, `,` or `;`.
pub fn secrets_in(value: &str) -> impl Iterator<Item = &str> {
    labelled(value.as_bytes()).filter_map(|range| {
        let is_assigned = value.get(..range.start)?.ends_with('=');
        value.get(range)?.split(|sign| is_assigned && ",;".contains(sign)).next().filter(|it| !it.is_empty())
    })
}

/// Finds secrets by what precedes them: `password=X`, `"token": "X"`, `--password X`, `://user:X@`, `Bearer X`.
fn labelled(text: &[u8]) -> impl Iterator<Item = Range<usize>> {
    static LABEL: LazyLock<Regex> = LazyLock::new(|| regex(r#"(/?[\w.-]+)["']? ?[=:] *|--([\w-]+) +"#));
    static VALUE: LazyLock<Regex> = LazyLock::new(|| regex(r#"^(?:"((?:\\.|[^"])*)|'([^']*)|(\S+))"#));
    let values = LABEL.captures_iter(text).filter_map(move |label| {
        let (name, at) = (&text[group(&label)?], label.get(0)?.end());
        (is_secret_name(name) || is_odbc_password(name, &text[at..])).then_some(())?;
        let value = group(&VALUE.captures(&text[at..])?)?;
        Some(at + value.start..at + value.end)
    });
    values.chain(credentials(text))
}

/// Finds the passwords of URLs, and those of HTTP headers.
fn credentials(text: &[u8]) -> impl Iterator<Item = Range<usize>> {
    static HTTP: LazyLock<Regex> =
        LazyLock::new(|| regex(r#"://[^\s/:]*:([^\s/]+)@|(?:authorization: *\w+|bearer) +([^\s"']+)"#));
    HTTP.captures_iter(text).filter_map(|found| group(&found))
}

/// The first group that has matched.
fn group(found: &regex::bytes::Captures<'_>) -> Option<Range<usize>> {
    found.iter().skip(1).flatten().next().map(|it| it.range())
}

/// The secrets that a program was given.
#[derive(Default)]
pub(crate) struct Redactor {
    values: BTreeSet<Vec<u8>>,
}

impl Redactor {
    /// Adds a secret, also as shells and JSON quote it. Output is redacted line by line, so each of its lines counts.
    pub(crate) fn add(&mut self, value: &str) {
        for line in value.lines().map(str::trim).filter(|line| !line.is_empty()) {
            let escaped = |signs: &str| -> String {
                line.chars().flat_map(|sign| signs.contains(sign).then_some('\\').into_iter().chain([sign])).collect()
            };
            let in_single_quotes = [r"'\''", r#"'"'"'"#].map(|quote| line.replace('\'', quote));
            let with_backslashes = ["", "\\\"", "\\\"$`", "\\\"$`' !&()*,;<>?[]^{|}"].map(escaped);
            // The form `$'...'` of bash.
            let octal = |byte: u8| if byte.is_ascii() { char::from(byte).into() } else { format!("\\{byte:03o}") };
            let with_octals: String = escaped("\\'").bytes().map(octal).collect();
            let forms = in_single_quotes.into_iter().chain(with_backslashes).chain([with_octals]);
            self.values.extend(forms.map(Vec::from));
        }
    }

    /// Adds a parameter if its name is that of a secret, and the secrets inside its value.
    pub(crate) fn add_parameter(&mut self, name: &str, value: &str) {
        if is_secret_name(name.as_bytes()) {
            self.add(value);
        }
        if !name.starts_with("CRM_meta_") {
            self.add_from(value);
        }
    }

    /// Adds the secrets inside a connection string, URL or command line.
    pub(crate) fn add_from(&mut self, text: &str) {
        let whole = labelled(text.as_bytes()).filter_map(|range| text.get(range));
        whole.chain(secrets_in(text)).for_each(|value| self.add(value));
    }

    /// Hides known and labelled secrets. A line that was cut may end with the beginning of one.
    #[cfg(all(feature = "process", unix))]
    pub(crate) fn line(&self, line: &[u8], was_cut: bool) -> String {
        masked(line, self.known(line, was_cut).chain(labelled(line)))
    }

    /// Hides known secrets, and those of URLs and assignments. Other labels do not count: a sentence may go on after
    /// `password:`.
    pub(crate) fn values_in(&self, text: &str) -> String {
        let text = text.as_bytes();
        let assigned = labelled(text).filter(|it| matches!(text[..it.start], [.., b'='] | [.., b'=', b'"' | b'\'']));
        masked(text, self.known(text, false).chain(credentials(text)).chain(assigned))
    }

    fn known(&self, text: &[u8], was_cut: bool) -> impl Iterator<Item = Range<usize>> {
        let is_word = move |at: Option<usize>| at.and_then(|at| text.get(at)).is_some_and(u8::is_ascii_alphanumeric);
        self.values.iter().flat_map(move |value| {
            (0..text.len())
                .filter(move |&at| text[at..].starts_with(value) || (was_cut && value.starts_with(&text[at..])))
                .map(move |at| at..text.len().min(at + value.len()))
                .filter(move |it| {
                    let follows_option = matches!(text[..it.start], [.., b' ' | b'\'' | b'"', b'-', _]);
                    let begins_word = follows_option || !is_word(it.start.checked_sub(1));
                    value.len() >= SHORTEST || (begins_word && !is_word(Some(it.end)))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_hidden_when_quoted_short_or_in_a_url() {
        let mut redactor = Redactor::default();
        ["it's $ecret", "Zq7w", "§Word"].into_iter().for_each(|value| redactor.add(value));
        for (text, shown) in [
            (r"+ false 'it'\''s $ecret'", "+ false '****'"),
            (r#"run "it's \$ecret" it\'s\ \$ecret"#, r#"run "****" ****"#),
            (r"+ false $'\302\247Word'", "+ false $'****'"),
            ("cannot mount with password=unknown", "cannot mount with password=****"),
            ("mysql -pZq7w aZq7w", "mysql -p**** aZq7w"),
            (
                "password: cannot reach postgres://app:other@db/shop",
                "password: cannot reach postgres://app:****@db/shop",
            ),
        ] {
            assert_eq!(redactor.values_in(text), shown);
        }
    }

    #[test]
    fn passwords_are_found_inside_values() {
        for (text, secret, shown) in [
            ("--user app --password a,b&c -v", "a,b&c", "--user app --password **** -v"),
            ("Server=db;Pwd=a&b;Uid=app", "a&b", "Server=db;Pwd=****"),
            ("PWD=/srv PWD=x", "x", "PWD=/srv PWD=****"),
            ("redis://:x@cache/0", "x", "redis://:****@cache/0"),
        ] {
            assert_eq!((Vec::from_iter(secrets_in(text)), &*value("options", text)), (vec![secret], shown));
        }
        assert_eq!(value("password", "a b"), "****");
    }

    #[test]
    fn names_of_secrets() {
        for name in ["dbpass", "keypass", "bindpw", "erlang_cookie", "db_pw", "pass"] {
            assert!(is_secret_name(name.as_bytes()), "{name}");
        }
        for name in ["bypass", "PWD", "OLDPWD", "cookie_file"] {
            assert!(!is_secret_name(name.as_bytes()), "{name}");
        }
    }
}
