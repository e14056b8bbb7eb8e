//! Values and patterns.

use std::borrow::Cow;

use glob::Pattern;

/// [`Pattern`] recurses once for each `*`. A pattern with more matches nothing, so that it cannot overflow the stack.
const MAX_WILDCARDS: usize = 256;

/// Whether a value is printed without quotes [SH-8.3].
pub(super) fn is_bare(value: &str) -> bool {
    !value.is_empty() && value.chars().all(|c| c.is_alphanumeric() || matches!(c, '_' | '.' | '-'))
}

/// The value as crmsh prints it. Backslashes stay as they are [SH-8.3], so not every value can be read back, and an
/// object with such a value is printed as XML. To make input, use [`crate::quoting::crm`].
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
    use crate::xml::Document;
    use crate::{crmsh, quoting};
    use proptest::prelude::*;

    /// Short texts of the characters that mean something to the parser.
    const VALUE: &str = "[a1= \t'\"\\\\$#;:@<&ä“’–\u{A0}]{0,6}";

    /// Loads a text, and returns the CIB and the values of its pairs.
    fn loaded(text: &str) -> (Document, Vec<String>) {
        let mut cib = Document::parse("<cib validate-with='pacemaker-3.9'><configuration/></cib>").unwrap();
        crmsh::configure(&mut cib, text).unwrap_or_else(|error| panic!("{text}: {error}"));
        let values =
            cib.descendants(cib.root()).filter_map(|pair| cib.attr(pair, "value")).map(str::to_owned).collect();
        (cib, values)
    }

    #[test]
    fn the_first_value_of_a_set_may_end_in_a_colon() {
        let (cib, values) = loaded("primitive p Dummy params drive=C: meta 5: a=b:");
        assert_eq!(values, ["C:", "b:"]);
        assert_eq!(crmsh::show(&cib), "primitive p Dummy \\\n\tparams drive=\"C:\" \\\n\tmeta 5: a=\"b:\"\n");
    }

    proptest! {
        #![proptest_config(testkit::seeded_cases!(512))]

        /// Unlike a typed line, a file has trailing comments and continuation lines.
        #[test]
        fn values_survive_loading_and_printing(values in prop::collection::vec(VALUE, 2)) {
            let (a, b) = (quoting::crm(&values[0]), quoting::crm(&values[1]));
            let (cib, read) = loaded(&format!("primitive p Dummy params a={a} \\\n b={b} # comment\n"));
            prop_assert_eq!(&read, &values);
            prop_assert_eq!(&loaded(&crmsh::show(&cib)).1, &values);
        }
    }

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
