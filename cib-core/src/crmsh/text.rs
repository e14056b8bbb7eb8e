//! Text to logical lines and tokens [SH-2].

use super::message::CrmError;
use super::pasted::{closes, is_ambiguous, is_hyphen, seen, straight, trimmed};

/// A logical line: physical lines joined at trailing backslashes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// Number of the logical line; comments count, empty lines do not.
    pub number: usize,
    /// The line's text.
    pub text: String,
    /// Where each physical piece begins: offset in `text`, physical line, column (both from 1).
    pieces: Vec<(usize, usize, usize)>,
}

impl Line {
    /// A line that stands alone, as typed at a prompt.
    #[must_use]
    pub fn typed(text: &str) -> Line {
        Line { number: 1, text: trimmed(text).to_owned(), pieces: vec![(0, 1, 1)] }
    }

    /// Whether the whole line is a comment.
    #[must_use]
    pub fn is_comment(&self) -> bool {
        self.text.starts_with('#')
    }

    /// The byte offset of a trailing comment. Tutorials have them after commands.
    #[must_use]
    pub fn comment_offset(&self) -> Option<usize> {
        let kept = without_trailing_comment(&self.text, &mut None);
        (!self.is_comment() && kept.len() < self.text.len()).then_some(kept.len())
    }

    /// Refuses characters that are not possible in a document, for lines that are taken literally.
    ///
    /// # Errors
    /// A control character.
    pub fn check_characters(&self) -> Result<(), CrmError> {
        match self.text.char_indices().find(|&(_, c)| is_refused(c)) {
            Some((at, _)) => Err(CrmError::plain(self, at, "Invalid character".to_owned())),
            None => Ok(()),
        }
    }

    /// Physical line and column, both from 1, of a byte of `text`. Columns count characters.
    #[must_use]
    pub fn place(&self, offset: usize) -> (usize, usize) {
        let piece = self.pieces.partition_point(|piece| piece.0 <= offset).saturating_sub(1);
        let (start, line, column) = self.pieces.get(piece).copied().unwrap_or((0, 1, 1));
        (line, column + self.text.get(start..offset).map_or(0, |text| text.chars().count()))
    }

    /// The tokens: words as a POSIX shell splits them, without any expansion [SH-2.2]. Pasted text is read as it looks
    /// [SH-2.5].
    ///
    /// # Errors
    /// An open quote, a trailing backslash, a control character, or a typographic one whose meaning is not clear.
    pub fn tokens(&self) -> Result<Vec<Token>, CrmError> {
        let mut tokens = Vec::new();
        let mut token: Option<Token> = None;
        let mut characters = seen(&self.text);
        let fail = |offset: usize, message: &str| CrmError::plain(self, offset, message.to_owned());
        while let Some((at, c)) = characters.next() {
            if matches!(c, '\t' | '\r' | '\n') || (c.is_whitespace() && !c.is_control()) {
                tokens.extend(token.take());
                continue;
            }
            if is_refused(c) {
                return Err(fail(at, "Invalid character"));
            }
            let token = token.get_or_insert_with(|| Token { text: String::new(), offset: at });
            let begins_value = token.text.is_empty() || token.text.ends_with('=');
            match c {
                _ if matches!(c, '"' | '\'') || (begins_value && straight(c).is_some()) => {
                    let rest = characters.by_ref().map(|(_, c)| c);
                    quoted(c, rest, &mut token.text).ok_or_else(|| fail(at, "No closing quotation"))?;
                }
                _ if is_hyphen(c) => token.text.push('-'),
                _ if is_ambiguous(&token.text, c) => {
                    let advice = "type it again, or put the text in straight quotes";
                    return Err(fail(at, &format!("Typographic character {c} (U+{:04X}): {advice}", u32::from(c))));
                }
                '\\' => match characters.next() {
                    Some((_, c)) => token.text.push(c),
                    None => return Err(fail(at, "No escaped character")),
                },
                c => token.text.push(c),
            }
        }
        tokens.extend(token);
        match tokens.iter().find(|token| token.text.chars().any(is_refused)) {
            Some(token) => Err(fail(token.offset, "Invalid character")),
            None => Ok(tokens),
        }
    }
}

/// Adds a quotation that began with `open` to a word; `None` if it has no end.
fn quoted(open: char, mut rest: impl Iterator<Item = char>, word: &mut String) -> Option<()> {
    let escapes = straight(open).unwrap_or(open) == '"';
    loop {
        match rest.next()? {
            c if closes(open, c) => return Some(()),
            '\\' if escapes => match rest.next()? {
                c @ ('"' | '\\') => word.push(c),
                c => word.extend(['\\', c]),
            },
            c => word.push(c),
        }
    }
}

/// Control characters except for the tab, and code points that are not characters.
pub(super) fn is_refused(c: char) -> bool {
    (c.is_control() && c != '\t') || matches!(c, '\u{FFFE}' | '\u{FFFF}')
}

/// A word, with the offset of its first character in the logical line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// The word, quotes removed.
    pub text: String,
    /// The token's offset in bytes.
    pub offset: usize,
}

/// The logical lines of a file [SH-2.1]. Empty ones are left out.
#[must_use]
pub fn logical_lines(text: &str) -> Vec<Line> {
    join(text, |body, _| body)
}

/// The logical lines of a configuration as printed in guides: there may be trailing comments after the text, and a
/// backslash may be missing before a line that can only belong to the object above.
pub(super) fn file_lines(text: &str) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    for mut line in join(text, without_trailing_comment) {
        let word = line.text.split_ascii_whitespace().next().unwrap_or_default();
        let above = lines.last_mut().filter(|above| !above.is_comment() && is_word_of(word, &INNER_WORDS));
        if let Some(above) = above {
            above.text.push(' ');
            let start = above.text.len();
            above.pieces.extend(line.pieces.into_iter().map(|(at, row, column)| (start + at, row, column)));
            above.text.push_str(&line.text);
        } else {
            line.number = lines.len() + 1;
            lines.push(line);
        }
    }
    lines
}

/// Words that begin a part of an object, never an object.
const INNER_WORDS: [&str; 6] = ["params", "meta", "utilization", "operations", "op", "attributes"];

/// The text before a trailing comment. A trailing comment begins with a word with `#` in front that is not an attribute
/// of a rule (`#uname eq n1`, `defined #health`) or a pair (`#health=red`). `quote` is the open quotation mark, which
/// may continue on the next line.
fn without_trailing_comment<'t>(body: &'t str, quote: &mut Option<char>) -> &'t str {
    // In XML a backslash escapes no quote.
    let is_xml = body.trim_start_matches("xml ").starts_with('<');
    let mut before = None;
    let mut characters = seen(body);
    while let Some((at, c)) = characters.next() {
        let apart = before.is_some_and(char::is_whitespace);
        let begins_value = apart || before == Some('=');
        before = Some(c);
        match (*quote, c) {
            (Some(open), _) if closes(open, c) => *quote = None,
            (Some(_), '\\') if is_xml => {}
            (None, _) if begins_value && straight(c).is_some() => *quote = Some(c),
            (Some('"') | None, '\\') => {
                // A single backslash after it still joins the next line.
                let rest = &body[at + 1..];
                if !(apart && quote.is_none() && rest.trim_start().starts_with('#')) {
                    characters.next();
                    before = None;
                }
            }
            (None, '"' | '\'') => *quote = Some(c),
            (None, '#') if apart && starts_comment(&body[..at], &body[at..]) => return body[..at].trim_end(),
            _ => {}
        }
    }
    body
}

fn starts_comment(before: &str, from: &str) -> bool {
    let mut words = from.split_whitespace();
    let pair = words.next().is_some_and(|word| word.contains('='));
    let compared = words.next().is_some_and(|word| {
        let operator = word.split_once(':').map_or(word, |(_, operator)| operator);
        is_word_of(operator, &["lt", "gt", "lte", "gte", "eq", "ne"])
    });
    let last = before.split_whitespace().next_back().unwrap_or_default();
    let in_rule = before.split_whitespace().any(|word| is_word_of(word, &["rule"]));
    let attribute = is_word_of(last, &["rule", "and", "or", "defined", "not_defined"])
        || (in_rule && (last.ends_with(':') || last.starts_with('$') || last.contains("role=")));
    !pair && !compared && !attribute
}

/// Whether `word` is one of `words`, in any case.
pub(super) fn is_word_of(word: &str, words: &[&str]) -> bool {
    words.iter().any(|known| word.eq_ignore_ascii_case(known))
}

/// Joins physical lines at trailing backslashes, after `keep` has cut trailing comments off them; it also gets the open
/// quotation mark.
fn join(text: &str, keep: impl for<'t> Fn(&'t str, &mut Option<char>) -> &'t str) -> Vec<Line> {
    let mut lines = Vec::new();
    let mut open: Option<Line> = None;
    let mut quote = None;
    let mut finish = |line: Line| {
        if !line.text.is_empty() {
            let number = lines.len() + 1;
            lines.push(Line { number, ..line });
        }
    };
    for (index, physical) in text.lines().enumerate() {
        if open.is_none() {
            quote = None;
        }
        let body = trimmed(physical);
        let body = if open.is_none() && body.starts_with('#') { body } else { keep(body, &mut quote) };
        let column = physical.chars().take_while(|c| c.is_whitespace()).count() + 1;
        let kept = body.trim_end_matches('\\');
        let line = open.get_or_insert_with(|| Line { number: 0, text: String::new(), pieces: Vec::new() });
        line.pieces.push((line.text.len(), index + 1, column));
        line.text.push_str(kept);
        if kept.len() == body.len() {
            open.take().map(&mut finish);
        }
    }
    open.take().map(&mut finish);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        Line::typed(text).tokens().unwrap().into_iter().map(|token| token.text).collect()
    }

    #[test]
    fn continuations_join_without_a_separator() {
        let lines = logical_lines("a=abc\\\n def=1 \\\\\n  x\n\n# c\nlast \\\n");
        let texts: Vec<_> = lines.iter().map(|line| (line.number, line.text.as_str())).collect();
        assert_eq!(texts, [(1, "a=abcdef=1 x"), (2, "# c"), (3, "last ")]);
        assert_eq!(lines[0].place(5), (2, 2));
        assert_eq!(lines[0].place(lines[0].text.len() - 1), (3, 3));
        assert!(lines[1].is_comment());
    }

    #[test]
    fn files_may_have_trailing_comments() {
        let text = "# whole\nnode a   # the first\n\
            property x=\"a # b\" \\   # why\n  y=c#d 'e\\\n # f' #g\n\
            location l p rule #uname eq a and defined #kind # here\n\
            node b attributes #health=red\n\
            p Dummy\n  op monitor";
        let texts: Vec<_> = file_lines(text).into_iter().map(|line| line.text).collect();
        let expected = [
            "# whole",
            "node a",
            "property x=\"a # b\" y=c#d 'e# f'",
            "location l p rule #uname eq a and defined #kind",
            "node b attributes #health=red",
            "p Dummy op monitor",
        ];
        assert_eq!(texts, expected);
        assert_eq!(file_lines(text)[5].place(8), (9, 3));
        assert_eq!(Line::typed("verify   # is it right?").comment_offset(), Some(6));
        assert_eq!(Line::typed("location l p rule 5: #uname is a").comment_offset(), None);
    }

    #[test]
    fn words_are_those_of_a_shell() {
        assert_eq!(words(r#"a="b c" 'd e'f "" g=\ h "i\"j\k\\""#), ["a=b c", "d ef", "", "g= h", "i\"j\\k\\"]);
        assert_eq!(words("  #x\ty "), ["#x", "y"]);
        let error = |text: &str| Line::typed(text).tokens().unwrap_err().to_string();
        assert_eq!(error("a \"b"), "No closing quotation");
        assert_eq!(error("a 'b"), "No closing quotation");
        assert_eq!(error("a \\"), "No escaped character");
        assert_eq!(error("a \u{1}"), "Invalid character");
        assert_eq!(error("a \u{FFFF}"), "Invalid character");
        assert!(Line::typed("# a\tb").check_characters().is_ok());
        assert!(Line::typed("# a\u{19}").check_characters().is_err());
    }

    #[test]
    fn pasted_words_mean_what_they_show() {
        assert_eq!(words("a=“b c” d=”5″ e=‘f’ „g“ h=«i»"), ["a=b c", "d=5", "e=f", "g", "h=i"]);
        assert_eq!(words("\u{feff}a=1\u{ad}0 \u{200b} b=\"2\u{200d}\"\u{202f}c\u{2011}d"), ["a=10", "b=2", "c-d"]);
        assert_eq!(
            words("\"say “hi” – now\" l’eau 是“主”库 می\u{200c}رود"),
            ["say “hi” – now", "l’eau", "是“主”库", "می\u{200c}رود"]
        );
        for (text, named) in [("a=false”", "U+201D"), ("a=–5", "U+2013"), ("a=“b", "No closing quotation")] {
            assert!(Line::typed(text).tokens().unwrap_err().to_string().contains(named), "{text}");
        }
        let lines = file_lines("\u{200b}# c\np \\\u{200b}\n a=“b # c” # d\n\u{200b}\n");
        assert_eq!(lines.into_iter().map(|line| line.text).collect::<Vec<_>>(), ["# c", "p a=“b # c”"]);
    }
}
