//! Users' patterns: nothing panics or takes long, and only a large pattern exceeds a limit.
#![no_main]

use harness_pattern::{Case, Pattern, PatternError};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let Ok(text) = std::str::from_utf8(data) else { return };
    let (source, name) = text.split_once('\n').unwrap_or((text, ""));
    for case in [Case::Sensitive, Case::Ignored] {
        match Pattern::new(source, case) {
            Ok(pattern) => assert_eq!(pattern.groups(name).is_some_and(|it| it[0].is_some()), pattern.is_match(name)),
            Err(PatternError::TooLarge) => assert!(source.len() > 40 || source.contains('{'), "a bad translation"),
            Err(_) => {}
        }
    }
});
