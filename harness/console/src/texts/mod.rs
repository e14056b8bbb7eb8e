//! Localization. The texts are in the files of this directory, by key.
//!
//! To add a language, translate `de.txt` and add it to [`LANGUAGES`]; the tests here say what is missing.

mod reasons;

pub(super) use reasons::{details, outcome, reason};

use crate::pages::parts;
use harness_client::history::time_of_day;
use harness_node::journal::sentence::{self, Sentence, Word};
use harness_node::journal::texts::{Piece, Texts, pieces};
use maud::{Html, html};
use policy_core::scheduler::choices::Chosen;
use std::cell::Cell;
use std::sync::LazyLock;

/// The languages by their tags. The first is the fallback.
static LANGUAGES: LazyLock<[(&str, Texts); 2]> = LazyLock::new(|| {
    [("en", Texts::read(&[sentence::ENGLISH, include_str!("en.txt")])), ("de", Texts::read(&[include_str!("de.txt")]))]
});

thread_local! {
    /// The language of the request that this thread answers.
    static CURRENT: Cell<usize> = const { Cell::new(0) };
}

/// Looks up a text and fills its placeholders: `t!("moved", node = name)`. Values other than markup are escaped.
macro_rules! t {
    ($key:expr $(, $name:ident = $word:expr)* $(,)?) => {
        $crate::texts::filled($key, &[$((stringify!($name), maud::html! { ($word) })),*])
    };
}
pub(super) use t;

/// Sets this thread's language from the header `Accept-Language` (RFC 9110, 12.5.4).
pub(super) fn set_language(accepted: &str) {
    let wishes = accepted.split(',').filter_map(|wish| {
        let (tag, weight) = wish.split_once(';').unwrap_or((wish, "q=1"));
        let weight = weight.trim().strip_prefix("q=")?.parse::<f32>().ok().filter(|weight| *weight > 0.0)?;
        let tag = tag.trim().split('-').next()?;
        Some((weight, LANGUAGES.iter().position(|(known, _)| known.eq_ignore_ascii_case(tag))?))
    });
    CURRENT.set(wishes.rev().max_by(|a, b| a.0.total_cmp(&b.0)).map_or(0, |(_, language)| language));
}

/// The tag of the language in use.
pub(super) fn language() -> &'static str {
    LANGUAGES[CURRENT.get()].0
}

/// The text with a key, if there is one.
pub(super) fn find(key: &str) -> Option<&'static str> {
    LANGUAGES[CURRENT.get()].1.get(key).or_else(|| LANGUAGES[0].1.get(key))
}

/// Fills the placeholders of a text. If `count` is 1, uses the text `KEY.one` if there is one.
pub(super) fn filled(key: &str, words: &[(&str, Html)]) -> Html {
    let word = |name: &str| words.iter().find(|(known, _)| *known == name).map(|(_, word)| word);
    let one =
        word("count").filter(|&count| count.clone().into_string() == "1").and_then(|_| find(&format!("{key}.one")));
    html! {
        @for piece in pieces(one.or_else(|| find(key)).unwrap_or(key)) {
            @match piece {
                Piece::Plain(text) => (text),
                Piece::Word(name) => @if let Some(word) = word(name) { (word) },
            }
        }
    }
}

/// An English text, marked as such on a page in another language.
pub(super) fn untranslated(text: impl std::fmt::Display) -> Html {
    html! { @if CURRENT.get() == 0 { (text) } @else { span lang="en" { (text) } } }
}

/// The warning about a choice that gives up a guarantee. The English text is in the table of choices.
pub(super) fn choice(chosen: &Chosen) -> Html {
    let translated = find(&format!("choice.{}", chosen.choice.key));
    html! { (chosen.settings) ": " (translated.unwrap_or(chosen.choice.consequence)) "." }
}

/// A sentence about the cluster, in which names lead to their pages.
pub(super) fn with_links(sentence: &Sentence) -> Html {
    written(sentence, true)
}

/// A sentence about the cluster, as plain text.
pub(super) fn without_links(sentence: &Sentence) -> Html {
    written(sentence, false)
}

fn written(sentence: &Sentence, links: bool) -> Html {
    let word = |word: &Word| match word {
        Word::Resource(id) if links => parts::resource(id.split(':').next().unwrap_or(id)),
        Word::Node(name) if links => parts::node(name),
        Word::Time(time) if links => parts::time(*time),
        Word::Time(time) => html! { (time_of_day(*time)) },
        Word::Resource(text) | Word::Node(text) | Word::Text(text) => html! { (text) },
        Word::Span(milliseconds) => span(*milliseconds),
        Word::Part(part) => written(part, links),
        Word::List(gap, parts) => {
            html! { @for (at, part) in parts.iter().enumerate() { @if at > 0 { (gap) } (written(part, links)) } }
        }
        _ => Html::default(),
    };
    let words: Vec<_> = sentence.words.iter().map(|(name, given)| (*name, word(given))).collect();
    filled(sentence.key, &words)
}

/// A length of time.
pub(super) fn span(milliseconds: u64) -> Html {
    html! { (sentence::span(milliseconds).replace('.', find("decimal-point").unwrap_or("."))) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use policy_core::scheduler::choices::CHOICES;
    use std::path::Path;

    use std::collections::BTreeSet;

    #[test]
    fn the_browser_chooses() {
        for (accepted, expected) in [
            ("de-CH,de;q=0.9,en;q=0.8", "de"),
            ("fr, en;q=0.5, DE;q=0.7", "de"),
            ("en, de", "en"),
            ("de;q=0", "en"),
            ("", "en"),
        ] {
            set_language(accepted);
            assert_eq!(language(), expected, "{accepted}");
        }
    }

    #[test]
    fn every_language_has_every_text_with_its_words() {
        let words = |text| pieces(text).filter(|piece| matches!(piece, Piece::Word(_))).collect::<BTreeSet<_>>();
        let [(_, english), others @ ..] = &*LANGUAGES;
        for (tag, texts) in others {
            for (key, text) in english.all() {
                assert_eq!(texts.get(key).map(words), Some(words(text)), "{tag}: {key}");
            }
            let is_option =
                |key: &str| key.strip_prefix("about.").and_then(cib_core::options::cluster_option).is_some();
            let choices: Vec<String> = CHOICES.iter().map(|choice| format!("choice.{}", choice.key)).collect();
            assert_eq!(choices.iter().find(|key| texts.get(key).is_none()), None, "{tag}");
            let is_known =
                |key: &str| english.get(key).is_some() || is_option(key) || choices.iter().any(|it| it == key);
            assert_eq!(texts.all().find(|(key, _)| !is_known(key)), None);
        }
    }

    fn sources(directory: &Path) -> String {
        let read = |path: &Path| if path.is_dir() { sources(path) } else { std::fs::read_to_string(path).unwrap() };
        std::fs::read_dir(directory).unwrap().map(|entry| read(&entry.unwrap().path())).collect()
    }

    #[test]
    fn every_key_in_the_code_has_a_text() {
        let code = sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"));
        let calls = code.match_indices("t!(").filter(|(at, _)| !code[..*at].ends_with(char::is_alphabetic));
        let keys = calls.filter_map(|(at, _)| code[at + 3..].trim_start().strip_prefix('"')?.split('"').next());
        let missing: Vec<&str> =
            keys.filter(|key| key.starts_with(char::is_lowercase) && find(key).is_none()).collect();
        assert_eq!(missing, [""; 0]);
    }
}
