//! Characters that web pages and word processors put into a text, and what they stand for [SH-2.5].

/// Whether a character is invisible and has no effect after the one `before` it.
///
/// These are Unicode's default ignorable code points (`DerivedCoreProperties.txt`). Joiners, marks of direction and
/// selectors are part of the spelling in Persian, Hindi or emoji, so they stay after a letter or symbol outside ASCII.
pub(super) fn is_invisible(before: Option<char>, c: char) -> bool {
    match c {
        '\u{AD}' | '\u{200B}' | '\u{202A}'..='\u{202E}' | '\u{2060}'..='\u{206F}' | '\u{FEFF}' => true,
        '\u{34F}'
        | '\u{61C}'
        | '\u{115F}'
        | '\u{1160}'
        | '\u{180B}'..='\u{180F}'
        | '\u{200C}'..='\u{200F}'
        | '\u{3164}'
        | '\u{FE00}'..='\u{FE0F}'
        | '\u{FFA0}'
        | '\u{E0000}'..='\u{E0FFF}' => {
            before.is_none_or(|before| before.is_ascii() || before.is_whitespace() || straight(before).is_some())
        }
        _ => false,
    }
}

/// The visible characters, with their byte offsets.
pub(super) fn seen(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut before = None;
    text.char_indices().filter(move |&(_, c)| {
        let is_seen = !is_invisible(before, c);
        if is_seen {
            before = Some(c);
        }
        is_seen
    })
}

/// The text from its first visible character to its last.
pub(super) fn trimmed(text: &str) -> &str {
    if text.is_ascii() {
        return text.trim();
    }
    let mut visible = seen(text).filter(|(_, c)| !c.is_whitespace());
    let Some(first) = visible.next() else { return "" };
    let (at, last) = visible.last().unwrap_or(first);
    &text[first.0..at + last.len_utf8()]
}

/// The quotation mark of ASCII that a typographic one stands for. Blogs turn a quote after a digit into a prime.
pub(super) fn straight(c: char) -> Option<char> {
    match c {
        '\u{201C}'..='\u{201F}' | '\u{2033}' | '\u{AB}' | '\u{BB}' | '\u{FF02}' => Some('"'),
        '\u{2018}'..='\u{201B}' | '\u{2032}' | '\u{2039}' | '\u{203A}' | '\u{FF07}' => Some('\''),
        _ => None,
    }
}

/// Whether `c` ends a quotation that began with `open`. Between straight quotes, typographic ones are text.
pub(super) fn closes(open: char, c: char) -> bool {
    straight(open).map_or(c == open, |open| straight(c).unwrap_or(c) == open)
}

/// Whether a character cannot be told from `-`.
pub(super) fn is_hyphen(c: char) -> bool {
    matches!(c, '\u{2010}' | '\u{2011}' | '\u{2212}')
}

/// Whether an unquoted character is probably damage that cannot be undone: a lone quote, or a dash that was `-` or
/// `--`.
pub(super) fn is_ambiguous(word: &str, c: char) -> bool {
    let is_odd = straight(c) == Some('"') || matches!(c, '\u{2012}'..='\u{2015}');
    is_odd && word.chars().rev().find(|c| c.is_alphanumeric()).is_none_or(|c| c.is_ascii())
}

/// Describes the first character of a value that is probably a copy-and-paste artefact: an invisible one, or a
/// typographic quote around the value.
#[must_use]
pub fn pasted_character(value: &str) -> Option<String> {
    let before = std::iter::once(None).chain(value.chars().map(Some));
    if let Some((_, c)) = before.zip(value.chars()).find(|&(before, c)| is_invisible(before, c)) {
        return Some(format!("the invisible character U+{:04X}", u32::from(c)));
    }
    let mut chars = value.chars();
    let (open, close) = (chars.next()?, chars.next_back()?);
    (straight(open).is_some() && closes(open, close)).then(|| format!("the typographic quotes {open}{close} around it"))
}

/// XML without its invisible characters.
pub(super) fn strip_invisible(xml: &str) -> String {
    outside_comments(xml, |text, out| out.extend(seen(text).map(|(_, c)| c)))
}

/// XML with invisible characters written as references, so that they are visible and survive parsing.
pub(super) fn escape_invisible(xml: &str) -> String {
    outside_comments(xml, |text, out| {
        for c in text.chars() {
            if is_invisible(out.chars().next_back(), c) || (!c.is_ascii() && (c.is_control() || c.is_whitespace())) {
                out.push_str(&format!("&#x{:X};", u32::from(c)));
            } else {
                out.push(c);
            }
        }
    })
}

/// Copies the comments of XML, in which references mean nothing, and lets `write` do the rest.
fn outside_comments(mut xml: &str, write: impl Fn(&str, &mut String)) -> String {
    let mut out = String::with_capacity(xml.len());
    while !xml.is_empty() {
        let (text, rest) = xml.split_at(xml.find("<!--").unwrap_or(xml.len()));
        let (comment, rest) = rest.split_at(rest.find("-->").unwrap_or(rest.len()));
        write(text, &mut out);
        out.push_str(comment);
        xml = rest;
    }
    out
}
