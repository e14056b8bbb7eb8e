//! Escaping of hyphens in XML comments.

/// A character without width. It is put after each hyphen of a comment that is followed by another hyphen or by the
/// comment's end: XML does not allow two hyphens in a row in a comment, but people draw lines with them.
const JOINER: char = '\u{2060}';

/// Escapes a comment for XML.
pub(super) fn escape_hyphens(comment: &str) -> String {
    let mut apart = String::with_capacity(comment.len());
    let mut characters = comment.chars().peekable();
    while let Some(c) = characters.next() {
        apart.push(c);
        if c == '-' && characters.peek().is_none_or(|next| *next == '-') {
            apart.push(JOINER);
        }
    }
    apart
}

/// Restores the original comment.
pub(super) fn unescape_hyphens(comment: &str) -> String {
    comment.replace("-\u{2060}", "-")
}
