//! Reads the daemon's XML, which is not well-formed for every text that an agent can print [PP-18.8].

use crate::pacemaker::codec::Unreadable;
use cib_core::xml::{Document, Limits, escape_attribute, storable};

/// The attributes with an agent's text. They come after all that identifies an operation and its result.
const EXIT_REASON: &str = " lrmd_rsc_exit_reason=\"";
const OUTPUT: &str = " lrmd_rsc_output=\"";
/// The attribute after them.
const MESSAGE_ID: &str = " lrmd_remote_msg_id=\"";
/// The only action whose output is used.
const META_DATA: &str = " lrmd_rsc_action=\"meta-data\"";
/// The rest of a longer value is dropped.
const LONGEST_VALUE: usize = 1 << 20;

/// Reads a message whose only faults are characters that XML does not allow. They become octal escapes.
pub(super) fn parse(text: &str) -> Result<Document, Unreadable> {
    let text = storable(text);
    let mut pieces = text.split("&#x");
    let mut out = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let reference = piece.split_once(';').and_then(|(digits, rest)| {
            Some((char::from_u32(u32::from_str_radix(digits, 16).ok()?)?.to_string(), rest))
        });
        match reference {
            Some((character, _)) if storable(&character) == character => out.extend(["&#x", piece]),
            Some((character, rest)) => out.extend([&storable(&character), rest]),
            None => out.extend(["&amp;#x", piece]),
        }
    }
    Ok(Document::parse_with(&out, &Limits::file())?)
}

/// Reads a notification, whose values may be partly unescaped. Output is dropped, unless it is meta-data.
pub(super) fn parse_notification(mut text: &str) -> Result<Document, Unreadable> {
    let mut out = String::new();
    while let Some(at) = text.find("=\"") {
        let (markup, rest) = text.split_at(at + 2);
        let (value, rest) = rest.split_at(value_length(markup, rest).ok_or(Unreadable::Frame)?);
        out.push_str(markup);
        if !markup.ends_with(OUTPUT) || out.contains(META_DATA) {
            escape(value, &mut out);
        }
        text = rest;
    }
    parse(&(out + text))
}

/// Reads only the attributes of the root that come before any text of an agent or a program.
pub(super) fn parse_envelope(text: &str) -> Result<Document, Unreadable> {
    let end = ["/>", ">", EXIT_REASON, OUTPUT].into_iter().filter_map(|next| text.find(next)).min();
    parse(&format!("{}/>", &text[..end.ok_or(Unreadable::Frame)?]))
}

/// The position of the quote that ends the value at the start of `text`. `markup` ends with the attribute's name.
fn value_length(markup: &str, text: &str) -> Option<usize> {
    let first = text.find('"')?;
    let known = if markup.ends_with(OUTPUT) {
        // The last one, since the output may contain anything.
        text.rfind(&format!("\"{MESSAGE_ID}"))
    } else if text[..first].is_ascii() {
        Some(first)
    } else if markup.ends_with(EXIT_REASON) {
        text.find(&format!("\"{OUTPUT}"))
    } else {
        None
    };
    known.or_else(|| text.match_indices('"').map(|(at, _)| at).find(|at| begins_with_markup(&text[at + 1..])))
}

/// Whether the next attribute or the end of a tag follows.
fn begins_with_markup(text: &str) -> bool {
    let is_in_name = |c: char| c.is_alphanumeric() || "_-.:".contains(c);
    match text.strip_prefix(' ') {
        Some(name) => name.starts_with(is_in_name) && name.trim_start_matches(is_in_name).starts_with("=\""),
        None => text.starts_with("/>") || text.starts_with("><"),
    }
}

/// Appends a value, and escapes what the daemon has not.
fn escape(value: &str, out: &mut String) {
    let value = &value[..value.ceil_char_boundary(LONGEST_VALUE)];
    let first_other = value.find(|c: char| !c.is_ascii()).unwrap_or(value.len());
    // Pacemaker 3.0 skips only the three bytes after an invalid one. Any other fault shows that 2.1 has skipped all.
    let follows_invalid = |at: usize| value[..at].chars().rev().take(3).any(|c| c == char::REPLACEMENT_CHARACTER);
    let has_raw_end =
        value.char_indices().any(|(at, _)| at > first_other && is_unescaped(&value[at..]) && !follows_invalid(at));
    for (at, c) in value.char_indices() {
        if is_unescaped(&value[at..]) || (c == '&' && has_raw_end && at > first_other) {
            out.push_str(&escape_attribute(c.encode_utf8(&mut [0; 4])));
        } else {
            out.push(c);
        }
    }
}

/// Whether the first character of `text` should have been escaped.
fn is_unescaped(text: &str) -> bool {
    match text.as_bytes() {
        [b'&', b'#', b'x', high, low, b';', ..] => !high.is_ascii_hexdigit() || !low.is_ascii_hexdigit(),
        [b'&', ..] => !["&lt;", "&gt;", "&amp;", "&quot;", "&apos;"].iter().any(|entity| text.starts_with(entity)),
        bytes => matches!(bytes, [b'<' | b'>' | b'"' | b'\t' | b'\n' | b'\r', ..]),
    }
}
