//! Regular expressions with the usual short forms.

use regex::{Error, Regex};

/// Compiles a pattern. Short forms such as `\d` and `\w` match only ASCII, because this program does not contain the
/// Unicode tables.
///
/// # Errors
/// It is not a regular expression.
pub fn regex(pattern: &str) -> Result<Regex, Error> {
    let (mut plain, mut inside) = (String::with_capacity(pattern.len()), false);
    let mut letters = pattern.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => {
                let next = letters.next();
                let (set, rest) = match next {
                    Some(c @ ('d' | 'D')) => ("0-9", c == 'D'),
                    Some(c @ ('s' | 'S')) => (" \\t\\r\\n", c == 'S'),
                    Some(c @ ('w' | 'W')) => ("A-Za-z0-9_", c == 'W'),
                    Some('b') => {
                        plain.push_str("(?-u:\\b)");
                        continue;
                    }
                    other => {
                        plain.push('\\');
                        plain.extend(other);
                        continue;
                    }
                };
                match (inside, rest) {
                    (true, false) => plain.push_str(set),
                    (_, true) => plain.push_str(&format!("[^{set}]")),
                    (false, false) => plain.push_str(&format!("[{set}]")),
                }
                continue;
            }
            '[' => inside = true,
            ']' => inside = false,
            _ => {}
        }
        plain.push(letter);
    }
    Regex::new(&plain)
}

#[cfg(test)]
mod tests {
    use super::regex;

    #[test]
    fn short_forms_work() {
        for (pattern, text) in
            [(r"^\w+-\d+$", "web-12"), (r"^[\w.]+\s\S+$", "a.b \u{e9}"), (r"a\.b|\[x\]", "[x]"), (r"\bweb\b", "a web")]
        {
            assert!(regex(pattern).unwrap().is_match(text), "{pattern}");
        }
        assert!(regex("(").is_err() && !regex(r"\D").unwrap().is_match("12"));
    }
}
