//! The patterns of users: POSIX extended regular expressions, as the GNU C library reads them in the C locale.
//!
//! ```
//! use harness_pattern::{Case, Pattern};
//!
//! let pattern = Pattern::new(r"^(db|db-old)\w*", Case::Sensitive)?;
//! assert_eq!(pattern.groups("db-old1"), Some(vec![Some("db-old1".into()), Some("db-old".into())]));
//! assert!(!Pattern::new(r"n\d", Case::Sensitive)?.is_match("n1"), "`\\d` is the letter d");
//! # Ok::<(), harness_pattern::PatternError>(())
//! ```
//!
//! A pattern that cannot be given that meaning is an error. A search is linear in the text.

#![forbid(unsafe_code)]

mod syntax;
#[cfg(test)]
mod tests;

use regex_automata::nfa::thompson::{self, pikevm::PikeVM};
use regex_automata::{Anchored, Input, MatchKind, util};

/// The maximum length of a pattern, in bytes.
const LONGEST: usize = 32 * 1024;
/// The maximum size of a compiled pattern, in bytes.
const LARGEST: usize = 1 << 20;

/// Whether capital and small ASCII letters differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// They differ.
    Sensitive,
    /// They match each other.
    Ignored,
}

/// Why a text is not a pattern. Positions count bytes from 1.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PatternError {
    /// A group, bracket expression or count does not end.
    #[error("the '{0}' at position {1} is not closed")]
    Unclosed(char, usize),
    /// An operator follows nothing, or an anchor.
    #[error("the '{0}' at position {1} has nothing to repeat")]
    NothingToRepeat(char, usize),
    /// Braces do not hold a valid count.
    #[error("the count at position {0} is not {{N}} or {{MIN,MAX}}, with numbers up to 32767")]
    Count(usize),
    /// A range is reversed, or does not join two characters.
    #[error("the range at position {0} is not valid")]
    Range(usize),
    /// A class or collating element is unknown.
    #[error("the name at position {0} is not a character class, such as [:digit:]")]
    Class(usize),
    /// A backslash escapes nothing.
    #[error("it ends with a backslash")]
    Backslash,
    /// Back-references are not part of POSIX's extended expressions, and can take exponential time.
    #[error("the back-reference at position {0} is not supported")]
    BackReference(usize),
    /// It exceeds a limit.
    #[error("it is too long, too deeply nested, or repeats too much")]
    TooLarge,
}

/// A compiled pattern. It matches anywhere in a text, unless it has anchors.
#[derive(Clone, Debug)]
pub struct Pattern {
    first: PikeVM,
    longest: PikeVM,
    perl_syntax: Option<String>,
}

impl Pattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// See [`PatternError`].
    pub fn new(text: &str, case: Case) -> Result<Pattern, PatternError> {
        if text.len() > LONGEST {
            return Err(PatternError::TooLarge);
        }
        let syntax::Translation { regex, perl_syntax } = syntax::translate(text)?;
        let bytes = util::syntax::Config::new().unicode(false).utf8(false).dot_matches_new_line(true);
        let compile = || {
            let nfa = thompson::Compiler::new()
                .syntax(bytes.case_insensitive(case == Case::Ignored))
                .configure(thompson::Config::new().utf8(false).nfa_size_limit(Some(LARGEST)))
                .build(&regex)
                .ok()?;
            let search =
                |kind| PikeVM::builder().configure(PikeVM::config().match_kind(kind)).build_from_nfa(nfa.clone()).ok();
            search(MatchKind::LeftmostFirst).zip(search(MatchKind::All))
        };
        // The translation is always well formed, so only a limit can fail.
        let (first, longest) = compile().ok_or(PatternError::TooLarge)?;
        Ok(Pattern { first, longest, perl_syntax })
    }

    /// Whether it matches a part of the text.
    pub fn is_match(&self, text: &str) -> bool {
        self.first.is_match(&mut self.first.create_cache(), text)
    }

    /// The longest of the leftmost matches, followed by what each of the first nine groups has matched in it.
    pub fn groups(&self, text: &str) -> Option<Vec<Option<String>>> {
        let mut cache = self.first.create_cache();
        let start = self.first.find(&mut cache, text)?.start();
        let mut found = self.longest.create_captures();
        self.longest.search(&mut cache, &Input::new(text).range(start..).anchored(Anchored::Yes), &mut found);
        let part = |span: regex_automata::Span| String::from_utf8_lossy(&text.as_bytes()[span]).into_owned();
        Some(found.iter().map(|group| group.map(part)).collect())
    }

    /// The first part that has another meaning in Perl's or Rust's regular expressions, such as `\d`.
    pub fn perl_syntax(&self) -> Option<&str> {
        self.perl_syntax.as_deref()
    }
}
