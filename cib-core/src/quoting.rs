//! Quoting for commands that are run or shown to be pasted: one function for a POSIX shell, and one for `crm`.

use crate::crmsh::Line;
use std::borrow::Cow;
use std::path::Path;

/// A text as one argument in a POSIX shell. A NUL, which no argument can hold, is left out.
pub fn shell(word: &str) -> Cow<'_, str> {
    let quote = |text| shlex::try_quote(text).unwrap_or_else(|_| shell(&text.replace('\0', "")).into_owned().into());
    // `=` is special only in the name of a command, so the usual `NAME=VALUE` stays readable.
    match word.split_once('=') {
        Some((name, value)) if quote(name) == name => format!("{name}={}", quote(value)).into(),
        _ => quote(word),
    }
}

/// A path as one argument in a POSIX shell.
pub fn shell_path(path: &Path) -> String {
    shell(&path.to_string_lossy()).into_owned()
}

/// A text as one word in a line of `crm`, at its prompt or in a file [SH-2.2].
pub fn crm(word: &str) -> Cow<'_, str> {
    let is_bare = |c: char| c.is_alphanumeric() || "_.-/:,;@%+=#".contains(c);
    if !word.is_empty() && !word.starts_with('#') && word.chars().all(is_bare) {
        return word.into();
    }
    format!("\"{}\"", word.replace('\\', "\\\\").replace('"', "\\\"")).into()
}

/// The line that `crm` makes of its arguments. Like crmsh, it protects only blanks, so quotes and backslashes in an
/// argument are read a second time.
pub fn crm_line<S: AsRef<str>>(arguments: &[S]) -> String {
    let requoted = |word: &str| match (word.contains(' '), word.contains('"'), word.contains('\'')) {
        (true, false, _) => format!("\"{word}\""),
        (true, true, false) => format!("'{word}'"),
        _ => word.to_owned(),
    };
    arguments.iter().map(|word| requoted(word.as_ref())).collect::<Vec<_>>().join(" ")
}

/// The command for a POSIX shell by which `crm` gets exactly these words.
pub fn crm_command<S: AsRef<str>>(words: &[S]) -> String {
    let argument = |word: &str| {
        let arrives = |argument: &String| {
            Line::typed(&crm_line(&[argument])).tokens().is_ok_and(|all| matches!(&all[..], [one] if one.text == word))
        };
        [word.to_owned(), word.replace('\\', "\\\\")].into_iter().find(arrives).unwrap_or_else(|| crm(word).into())
    };
    words.iter().fold("crm".to_owned(), |line, word| format!("{line} {}", shell(&argument(word.as_ref()))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read(line: &str) -> Vec<String> {
        Line::typed(line).tokens().unwrap().into_iter().map(|token| token.text).collect()
    }

    #[test]
    fn only_what_is_special_gets_quotes() {
        let command = crm_command(&["configure", "ip=10.0.0.1", "n1:10s", "a=b c", "$(uname)", "a>b", "it's", ""]);
        assert_eq!(command, r#"crm configure ip=10.0.0.1 n1:10s a='b c' '$(uname)' 'a>b' "\"it's\"" '""'"#);
        assert_eq!(shell("a\0b=\0"), "ab=''");
    }

    proptest! {
        #![proptest_config(testkit::seeded_cases!(256))]

        #[test]
        fn words_arrive_as_they_are(words in prop::collection::vec("[a= \t'\"\\\\$`#;*!~ä“’–\u{A0}]{0,6}", 1..4)) {
            let line: Vec<_> = words.iter().map(|word| crm(word)).collect();
            prop_assert_eq!(&read(&line.join(" ")), &words);
            let arguments = shlex::split(&crm_command(&words)).unwrap();
            prop_assert_eq!(&read(&crm_line(&arguments[1..])), &words);
        }
    }
}
