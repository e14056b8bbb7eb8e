//! Translates the scheduler's reasons. It gives them in English, so they are recognised by the texts whose keys begin
//! with `why.`.

use super::{CURRENT, LANGUAGES, filled};
use harness_node::journal::texts::{Piece, pieces};
use maud::{Markup, html};
use std::cmp::Reverse;
use std::sync::LazyLock;

/// Keys and English texts, the most definite first.
static KNOWN: LazyLock<Vec<(&str, &str)>> = LazyLock::new(|| {
    let mut known: Vec<_> = LANGUAGES[0].1.all().filter(|(key, _)| key.starts_with("why.")).collect();
    known.sort_by_key(|(_, text)| Reverse(text.len()));
    known
});

/// A reason of the scheduler in the language in use. What is not recognised stays as it is.
pub(crate) fn reason(text: &str) -> Markup {
    if CURRENT.get() == 0 {
        return html! { (text) };
    }
    let whole = KNOWN.iter().filter(|(_, known)| known.contains("{reason}") || !text.contains("; "));
    match whole.into_iter().find_map(|(key, known)| Some((key, words(known, text)?))) {
        Some((key, words)) => {
            let word = |name, word| {
                if name == "reason" {
                    reason(word)
                } else {
                    html! { (word) }
                }
            };
            filled(key, &words.into_iter().map(|(name, found)| (name, word(name, found))).collect::<Vec<_>>())
        }
        None if text.contains("; ") => {
            html! { @for (at, part) in text.split("; ").enumerate() { @if at > 0 { "; " } (reason(part)) } }
        }
        None => html! { span lang="en" { (text) } },
    }
}

/// The placeholder values with which `known` matches `text`, if it does.
fn words<'k, 't>(known: &'k str, mut text: &'t str) -> Option<Vec<(&'k str, &'t str)>> {
    let (mut found, mut open) = (Vec::new(), None);
    let mut pieces = pieces(known).peekable();
    while let Some(piece) = pieces.next() {
        match (piece, open.take()) {
            (Piece::Word(name), _) => open = Some(name),
            (Piece::Plain(plain), None) => text = text.strip_prefix(plain)?,
            (Piece::Plain(plain), Some(name)) => {
                let is_last = pieces.peek().is_none();
                let (word, rest) = if is_last { (text.strip_suffix(plain)?, "") } else { text.split_once(plain)? };
                // Only a reason has several words.
                found.push((name, Some(word).filter(|word| name == "reason" || !word.contains(' '))?));
                text = rest;
            }
        }
    }
    text.is_empty().then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_known_is_translated() {
        crate::texts::set_language("de");
        let translated = reason("not on n2: it is in standby; <new>.").into_string();
        assert_eq!(translated, "nicht auf n2: er ist im Standby; <span lang=\"en\">&lt;new&gt;</span>.");
    }
}
