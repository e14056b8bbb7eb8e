//! Finds the lines that differ between two texts.

use similar::{Algorithm, DiffTag, capture_diff_slices};
use std::ops::Range;

/// A unified difference without context; empty if there is none.
pub fn unified(before_name: &str, after_name: &str, before: &str, after: &str) -> String {
    let (a, b): (Vec<&str>, Vec<&str>) = (before.lines().collect(), after.lines().collect());
    let mut text = String::new();
    // An empty range is named by the line before it.
    let position = |lines: &Range<usize>| match lines.len() {
        0 => format!("{},0", lines.start),
        1 => format!("{}", lines.start + 1),
        n => format!("{},{n}", lines.start + 1),
    };
    let (mut old, mut new) = (0..0, 0..0);
    for op in capture_diff_slices(Algorithm::Myers, &a, &b) {
        (old, new) = (old.end..old.end + op.old_range().len(), new.end..new.end + op.new_range().len());
        if op.tag() != DiffTag::Equal {
            text += &format!("@@ -{} +{} @@\n", position(&old), position(&new));
            text.extend(a[old.clone()].iter().map(|line| format!("-{line}\n")));
            text.extend(b[new.clone()].iter().map(|line| format!("+{line}\n")));
        }
    }
    if text.is_empty() { text } else { format!("--- {before_name}\n+++ {after_name}\n{text}") }
}

#[cfg(test)]
mod tests {
    use super::unified;

    #[test]
    fn only_what_differs_is_shown() {
        assert_eq!(unified("30", "31", "a\nb\nc\nd\n", "a\nb\nc\nd\n"), "");
        assert_eq!(
            unified("30", "31", "a\nb\nc\nd\n", "a\nB\nc\nd\ne\nf\n"),
            "--- 30\n+++ 31\n@@ -2 +2 @@\n-b\n+B\n@@ -4,0 +5,2 @@\n+e\n+f\n"
        );
        assert_eq!(unified("1", "2", "x\na\n", "a\n"), "--- 1\n+++ 2\n@@ -1 +0,0 @@\n-x\n");
    }
}
