use super::*;

fn compile(text: &str) -> Result<Pattern, PatternError> {
    Pattern::new(text, Case::Sensitive)
}

/// The results for these texts, as `glibc.txt` writes them.
fn results(pattern: &str, texts: &[&str]) -> String {
    let Ok(pattern) = compile(pattern) else { return "error".to_owned() };
    let result = |text: &&str| {
        let groups = pattern.groups(text);
        assert_eq!(groups.is_some(), pattern.is_match(text));
        let groups = groups.map(|all| Vec::from_iter(all.into_iter().map(Option::unwrap_or_default)).join(","));
        groups.map_or("no".to_owned(), |groups| format!("<{groups}>"))
    };
    Vec::from_iter(texts.iter().map(result)).join("\t")
}

#[test]
fn patterns_match_what_they_match_in_the_gnu_c_library() {
    let mut lines = include_str!("glibc.txt").lines().filter(|line| !line.starts_with("# "));
    let texts: Vec<&str> = lines.next().unwrap().split('\t').collect();
    let rows = lines.map(|line| line.split_once('\t').unwrap());
    let wrong: Vec<String> = rows
        .map(|(pattern, expected)| (pattern, expected, results(pattern, &texts)))
        .filter(|(_, expected, found)| expected != found)
        .map(|(pattern, expected, found)| format!("{pattern}\n  {expected}\n  {found}"))
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn an_error_says_what_is_wrong_and_where() {
    use PatternError::*;
    for (text, error) in [
        ("a(b", Unclosed('(', 2)),
        ("(?i)a", NothingToRepeat('?', 2)),
        ("ab{2,1}", Count(3)),
        ("a[9-0]", Range(3)),
        ("[[:word:]]", Class(2)),
        ("a\\", Backslash),
        (r"(a)\1", BackReference(4)),
    ] {
        assert_eq!(compile(text).unwrap_err(), error, "{text}");
    }
}

#[test]
fn a_costly_pattern_is_refused() {
    let nested = format!("{}a{}", "(".repeat(10_000), ")".repeat(10_000));
    for text in ["a{32767}{32767}{32767}", &nested, &format!("a{}", "*".repeat(1000)), &"a".repeat(LONGEST + 1)] {
        assert_eq!(compile(text).unwrap_err(), PatternError::TooLarge);
    }
    let names = Vec::from_iter((0..1000).map(|n| format!("(node-{n})"))).join("|");
    assert_eq!(compile(&names).unwrap().groups("node-999").unwrap()[0].as_deref(), Some("node-999"));
}

#[test]
fn ignoring_case_covers_letters_and_brackets() {
    let pattern = Pattern::new("^n[a-c][^x]$", Case::Ignored).unwrap();
    assert_eq!(["NBy", "nbX"].map(|text| pattern.is_match(text)), [true, false]);
}

#[test]
fn parts_that_perl_reads_otherwise_are_named() {
    for (text, part) in [(r"n\d+", r"\d"), (r"[\w-]", r"\w"), ("[a&&b]", "&&"), ("(a+?)b", "+?"), ("[a[b]]", "[b")] {
        assert_eq!(compile(text).unwrap().perl_syntax(), Some(part), "{text}");
    }
    assert_eq!(compile(r"^\w+\.[[:digit:]a-z-]?\b$").unwrap().perl_syntax(), None);
}
