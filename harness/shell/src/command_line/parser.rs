//! The option parser of Pacemaker's and Corosync's tools [TR-1.4].

use super::{Takes, UsageError};
use crate::cib_tools::tool::Arguments;
use std::fmt::Write;

/// The options that are known when a command line is read.
pub(crate) trait Known {
    /// Whether the rules are those of getopt(3): `-5` is an option, and the value of a flag is always ignored.
    const IS_GETOPT: bool = false;
    /// The name, and whether it takes a value, of the option with this long name.
    fn by_name(&self, name: &str) -> Option<(&'static str, Takes)>;
    /// The name, and whether it takes a value, of the option with this letter.
    fn by_letter(&self, letter: char) -> Option<(&'static str, Takes)>;
    /// Whether `--help-KEY` is understood.
    fn has_help_on(&self, _key: &str) -> bool {
        false
    }
    /// Whether a value right after this letter is an old way of writing.
    fn is_joined(&self, _letter: char) -> bool {
        false
    }
}

/// Whether a word is not an option. `-` is a file name, and Pacemaker's tools take negative scores and numbers.
fn is_plain<K: Known>(known: &K, word: &str) -> bool {
    match word.as_bytes() {
        b"-" => true,
        [b'-', ..] if K::IS_GETOPT => false,
        b"-INFINITY" => true,
        [b'-', digit] if known.by_letter(char::from(*digit)).is_some() => false,
        [b'-', digits @ ..] => !digits.starts_with(b"0") && digits.iter().all(u8::is_ascii_digit),
        _ => true,
    }
}

/// Reads a command line. `notes` gets lines for standard error. An error is the tool's last message.
pub(crate) fn read<K: Known>(known: &K, words: &[String], notes: &mut String) -> Result<Arguments, UsageError> {
    let mut found = Arguments::default();
    let mut words = words.iter().peekable();
    while let Some(word) = words.next() {
        if word == "--" {
            found.rest.extend(words.by_ref().cloned());
        } else if is_plain(known, word) {
            found.rest.push(word.clone());
        } else if let Some(long) = word.strip_prefix("--") {
            let (name, joined) = long.split_once('=').map_or((long, None), |(n, v)| (n, Some(v.to_owned())));
            let Some((name, takes)) = known.by_name(name) else {
                // `--help-GROUP` has the group as its value.
                let key = name.strip_prefix("help-").filter(|key| joined.is_none() && known.has_help_on(key));
                let key = key.ok_or_else(|| UsageError::UnknownOption { word: word.to_owned() })?;
                found.options.push(("help", Some(key.to_owned())));
                continue;
            };
            let value = match (takes, joined) {
                // Pacemaker's tools ignore the value of a flag, but `--force=no` must not force.
                (Takes::Nothing, Some(value))
                    if !K::IS_GETOPT && cib_core::rules::parse_boolean(&value) == Some(false) =>
                {
                    return Err(UsageError::NegatedFlag { name });
                }
                (Takes::Nothing, _) => None,
                (_, Some(value)) => Some(value),
                (_, None) => next_value(takes, word, &mut words)?,
            };
            found.options.push((name, value));
        } else {
            read_letters(known, &word[1..], &mut words, &mut found, notes)?;
        }
    }
    Ok(found)
}

/// The words that are not read yet.
type Words<'a> = std::iter::Peekable<std::slice::Iter<'a, String>>;

/// Takes the value of `option` from the next word, if it has one there.
fn next_value(takes: Takes, option: &str, words: &mut Words<'_>) -> Result<Option<String>, UsageError> {
    Ok(match takes {
        Takes::Value => Some(words.next().ok_or(UsageError::MissingArgument { word: option.to_owned() })?.clone()),
        Takes::Optional => words.next_if(|next| !next.starts_with('-')).cloned(),
        Takes::Joined | Takes::Nothing => None,
    })
}

/// Reads the letters after a hyphen. The last one may take a value.
fn read_letters(
    known: &impl Known,
    letters: &str,
    words: &mut Words<'_>,
    found: &mut Arguments,
    notes: &mut String,
) -> Result<(), UsageError> {
    let mut rest = letters.chars();
    while let Some(letter) = rest.next() {
        let (name, takes) =
            known.by_letter(letter).ok_or_else(|| UsageError::UnknownOption { word: format!("-{letter}") })?;
        let joined = rest.as_str();
        if takes == Takes::Nothing {
            found.options.push((name, None));
            continue;
        }
        let value = if !joined.is_empty() {
            if known.is_joined(letter) {
                let _ = write!(
                    notes,
                    "Deprecated argument format '-{letter}{joined}' used.\n\
                     Please use '-{letter} {joined}' instead.  Support will be removed in a future release.\n"
                );
            }
            Some(joined.to_owned())
        } else {
            next_value(takes, &format!("-{letter}"), words)?
        };
        found.options.push((name, value));
        break;
    }
    Ok(())
}
