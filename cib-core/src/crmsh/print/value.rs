//! Values and patterns.

use std::borrow::Cow;

use glob::Pattern;

/// [`Pattern`] recurses once for each `*`. A pattern with more matches nothing, so that it cannot overflow the stack.
const MAX_WILDCARDS: usize = 256;

/// Whether a value is printed without quotes [SH-8.3].
pub(super) fn is_bare(value: &str) -> bool {
    !value.is_empty() && value.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '.' | '-'))
}

/// The value, in quotes where it needs them.
pub(in crate::crmsh) fn quote(value: &str) -> Cow<'_, str> {
    if is_bare(value) { value.into() } else { format!("\"{}\"", value.replace('"', "\\\"")).into() }
}

/// Whether `text` matches a glob pattern: `*`, `?`, `[…]`.
pub(in crate::crmsh) fn glob(pattern: &str, text: &str) -> bool {
    // As in a shell, `**` means `*` and an unclosed `[` is a literal. `Pattern` would reject both.
    let mut pattern = Cow::Borrowed(pattern);
    while pattern.contains("**") {
        pattern = pattern.replace("**", "*").into();
    }
    let compiled = Pattern::new(&pattern).or_else(|unclosed| {
        let mut chars = pattern.chars();
        let valid: String = chars.by_ref().take(unclosed.pos).collect();
        Pattern::new(&(valid + &chars.as_str().replace('[', "[[]")))
    });
    pattern.matches('*').count() <= MAX_WILDCARDS && compiled.is_ok_and(|compiled| compiled.matches(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_only_where_needed() {
        assert_eq!(quote("a.b-c_1"), "a.b-c_1");
        assert_eq!(quote("höhe"), "höhe");
        assert_eq!(quote(""), "\"\"");
        assert_eq!(quote("say \"hi\" \\"), "\"say \\\"hi\\\" \\\"");
    }

    #[test]
    fn patterns() {
        assert!(glob("passw*", "password") && !glob("passw*", "pass"));
        assert!(glob("*b?d*", "abxbcd") && glob("[a-c]x", "bx") && !glob("[!a-c]x", "bx") && glob("[x", "[x"));
        assert!(glob("ip*", "ip1") && !glob("ip", "ip1") && glob("**", ""));
        assert!(glob("a***b", "a/.b") && glob("ä[ab][*[", "äb[x["));
        assert!(!glob(&"*a".repeat(100_000), &"a".repeat(100_000)));
    }
}
