//! Translates a POSIX extended expression into the syntax of `regex-automata`. Literal bytes are written by number, so
//! that none of them becomes an operator there.

use crate::PatternError;

/// `RE_DUP_MAX` of the GNU C library.
const LARGEST_COUNT: u32 = 32_767;
/// Only `%1` to `%9` can refer to groups, and each group costs memory for every state of a search.
const GROUPS: usize = 9;
const CLASSES: [&str; 12] =
    ["alnum", "alpha", "blank", "cntrl", "digit", "graph", "lower", "print", "punct", "space", "upper", "xdigit"];

pub(crate) struct Translation {
    pub(crate) regex: String,
    pub(crate) perl_syntax: Option<String>,
}

pub(crate) fn translate(text: &str) -> Result<Translation, PatternError> {
    let mut reader = Reader { text: text.as_bytes(), at: 0, perl_syntax: None };
    let regex = reader.expression()?;
    Ok(Translation { regex, perl_syntax: reader.perl_syntax })
}

struct Reader<'t> {
    text: &'t [u8],
    /// How many bytes were read, which is the position of the last one.
    at: usize,
    perl_syntax: Option<String>,
}

/// A member of a bracket expression.
enum Member {
    Byte(u8),
    /// A class, which cannot be an end of a range.
    Class(String),
}

fn literal(byte: u8) -> String {
    format!("\\x{byte:02x}")
}

impl<'t> Reader<'t> {
    fn next(&mut self) -> Option<u8> {
        self.text.get(self.at).copied().inspect(|_| self.at += 1)
    }

    fn rest(&self) -> &'t [u8] {
        &self.text[self.at..]
    }

    /// Notes the two bytes that begin at a position.
    fn note_perl_syntax(&mut self, position: usize) {
        let part = &self.text[position - 1..self.text.len().min(position + 1)];
        self.perl_syntax.get_or_insert_with(|| String::from_utf8_lossy(part).into_owned());
    }

    fn expression(&mut self) -> Result<String, PatternError> {
        let mut out = String::new();
        // Each open group has a place in `out`, and a position in the text.
        let (mut open, mut groups) = (Vec::new(), 0);
        // The place in `out` of what an operator would repeat.
        let mut operand = None;
        while let Some(byte) = self.next() {
            let start = out.len();
            operand = match byte {
                b'*' | b'+' | b'?' | b'{' => {
                    let operand = operand.ok_or(PatternError::NothingToRepeat(byte.into(), self.at))?;
                    let operator = if byte == b'{' { self.count()? } else { char::from(byte).into() };
                    if self.rest().starts_with(b"?") {
                        self.note_perl_syntax(self.at);
                    }
                    out.insert_str(operand, "(?:");
                    out += ")";
                    out += &operator;
                    Some(operand)
                }
                b'(' => {
                    open.push((start, self.at));
                    groups += 1;
                    out += if groups <= GROUPS { "(" } else { "(?:" };
                    None
                }
                b')' if !open.is_empty() => {
                    out += ")";
                    open.pop().map(|(start, _)| start)
                }
                b'|' | b'^' | b'$' => {
                    out.push(byte.into());
                    None
                }
                b'\\' if let Some(anchor) = self.anchor() => {
                    out += anchor;
                    None
                }
                _ => {
                    out += &self.one_byte(byte)?;
                    Some(start)
                }
            };
        }
        open.pop().map_or(Ok(out), |(_, position)| Err(PatternError::Unclosed('(', position)))
    }

    /// Reads what follows a backslash, if it is an anchor.
    fn anchor(&mut self) -> Option<&'static str> {
        let anchor = match self.rest().first()? {
            b'b' => r"\b",
            b'B' => r"\B",
            b'<' => r"\b{start}",
            b'>' => r"\b{end}",
            b'`' => "^",
            b'\'' => "$",
            _ => return None,
        };
        self.at += 1;
        Some(anchor)
    }

    /// Reads an expression that matches one byte, and has begun with `first`.
    fn one_byte(&mut self, first: u8) -> Result<String, PatternError> {
        let position = self.at;
        Ok(match first {
            b'.' => ".".to_owned(),
            b'[' => self.bracket()?,
            b'\\' => match self.next().ok_or(PatternError::Backslash)? {
                b'1'..=b'9' => return Err(PatternError::BackReference(position)),
                class @ (b'w' | b'W' | b's' | b'S') => format!("\\{}", char::from(class)),
                byte => {
                    if byte.is_ascii_alphabetic() {
                        self.note_perl_syntax(position);
                    }
                    literal(byte)
                }
            },
            byte => literal(byte),
        })
    }

    /// Reads what follows an opening brace.
    fn count(&mut self) -> Result<String, PatternError> {
        let (position, rest) = (self.at, self.rest());
        let length = rest.iter().position(|&byte| byte == b'}').ok_or(PatternError::Unclosed('{', position))?;
        self.at += length + 1;
        let number = |text: &str| text.parse().ok().filter(|&n: &u32| n <= LARGEST_COUNT && !text.starts_with('+'));
        let count = || {
            let text = str::from_utf8(&rest[..length]).ok()?;
            let Some((least, most)) = text.split_once(',') else { return Some(format!("{{{}}}", number(text)?)) };
            let least = if least.is_empty() { 0 } else { number(least)? };
            let most = if most.is_empty() { String::new() } else { number(most).filter(|&n| n >= least)?.to_string() };
            Some(format!("{{{least},{most}}}"))
        };
        count().ok_or(PatternError::Count(position))
    }

    /// Reads what follows an opening bracket.
    fn bracket(&mut self) -> Result<String, PatternError> {
        let opened = self.at;
        let is_negated = self.rest().starts_with(b"^");
        self.at += usize::from(is_negated);
        let (first, mut out) = (self.at, String::from(if is_negated { "[^" } else { "[" }));
        while self.at == first || !self.rest().starts_with(b"]") {
            let position = self.at + 1;
            let is_range = |rest: &[u8]| matches!(rest, [b'-', end, ..] if *end != b']');
            if self.at != first && is_range(self.rest()) {
                return Err(PatternError::Range(position));
            }
            out += &match self.member(opened)? {
                Member::Byte(low) if is_range(self.rest()) => {
                    self.at += 1;
                    match self.member(opened)? {
                        Member::Byte(high) if low <= high => format!("{}-{}", literal(low), literal(high)),
                        _ => return Err(PatternError::Range(position)),
                    }
                }
                Member::Byte(byte) => literal(byte),
                Member::Class(class) => class,
            };
        }
        self.at += 1;
        Ok(out + "]")
    }

    /// Reads a member of the bracket expression that was opened at this position.
    fn member(&mut self, opened: usize) -> Result<Member, PatternError> {
        let unclosed = || PatternError::Unclosed('[', opened);
        let (byte, position) = (self.next().ok_or_else(unclosed)?, self.at);
        let (b'[', [kind @ (b':' | b'.' | b'='), rest @ ..]) = (byte, self.rest()) else {
            if matches!(byte, b'\\' | b'[') || b"&~-".contains(&byte) && self.rest().first() == Some(&byte) {
                self.note_perl_syntax(position);
            }
            return Ok(Member::Byte(byte));
        };
        let name = &rest[..rest.windows(2).position(|end| end == [*kind, b']']).ok_or_else(unclosed)?];
        self.at += name.len() + 3;
        match (kind, name) {
            (b':', _) if let Some(class) = CLASSES.iter().find(|class| class.as_bytes() == name) => {
                Ok(Member::Class(format!("[:{class}:]")))
            }
            (b'.', &[byte]) => Ok(Member::Byte(byte)),
            (b'=', &[byte]) => Ok(Member::Class(literal(byte))),
            _ => Err(PatternError::Class(position)),
        }
    }
}
