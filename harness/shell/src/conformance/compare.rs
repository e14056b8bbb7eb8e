//! Normal forms of the outputs, and readable differences between them [OR-12] [SM-14].

use similar::{Algorithm, ChangeTag, capture_diff_slices};

/// Without the attributes that differ between versions.
pub(super) fn normal_graph(text: &str) -> String {
    let without_set = remove_attribute(text, "crm_feature_set", |_| true);
    remove_attribute(&without_set, "batch-limit", |v| !v.is_empty() && v.bytes().all(|b| b.is_ascii_digit()))
}

fn remove_attribute(text: &str, name: &str, fits: fn(&str) -> bool) -> String {
    let start = format!("{name}=\"");
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find(&start) {
        let value = &rest[at + start.len()..];
        let Some(end) = value.find('"') else { break };
        if fits(&value[..end]) {
            out.push_str(&rest[..at]);
        } else {
            out.push_str(&rest[..at + start.len() + end + 1]);
        }
        rest = &value[end + 1..];
    }
    out.push_str(rest);
    out
}

/// Keeps the first and last line, and sorts the lines between them without duplicates.
pub(super) fn normal_dot(text: &str) -> String {
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let [first, middle @ .., last] = &lines[..] else { return String::new() };
    let mut middle = middle.to_vec();
    middle.sort();
    middle.dedup();
    std::iter::once(*first).chain(middle).chain(std::iter::once(*last)).collect()
}

/// Sorted by line.
pub(super) fn normal_scores(text: &str) -> String {
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    lines.sort();
    lines.concat()
}

/// How many lines are shown around a difference.
const CONTEXT: usize = 2;

/// Prints how two texts differ, line by line.
pub(super) fn print_diff(expected: &str, actual: &str) {
    let a: Vec<&str> = expected.lines().collect();
    let b: Vec<&str> = actual.lines().collect();
    let lines = difference(&a, &b);
    let changed: Vec<usize> = (0..lines.len()).filter(|&i| lines[i].0 != ' ').collect();
    let mut last = None;
    for (i, (mark, line)) in lines.iter().enumerate() {
        let near = changed.partition_point(|&c| c + CONTEXT < i);
        if changed.get(near).is_some_and(|&c| c <= i + CONTEXT) {
            if last.is_some_and(|l: usize| l + 1 < i) {
                println!("  ...");
            }
            println!("{mark} {line}");
            last = Some(i);
        }
    }
}

/// The lines of both texts, marked: `-` only in `a`, `+` only in `b`.
fn difference<'t>(a: &[&'t str], b: &[&'t str]) -> Vec<(char, &'t str)> {
    let mark = |tag| match tag {
        ChangeTag::Equal => ' ',
        ChangeTag::Delete => '-',
        ChangeTag::Insert => '+',
    };
    let ops = capture_diff_slices(Algorithm::Myers, a, b);
    ops.iter().flat_map(|op| op.iter_changes(a, b)).map(|change| (mark(change.tag()), change.value())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normal_forms() {
        assert_eq!(normal_graph(r#"<a crm_feature_set="3.1" batch-limit="0" x="1"/>"#), r#"<a   x="1"/>"#);
        assert_eq!(normal_dot("{\nb\na\nb\n}\n"), "{\na\nb\n}\n");
        assert_eq!(normal_scores("b\n\na\n"), "\na\nb\n");
    }

    #[test]
    fn differences_are_shortest() {
        let marks: String = difference(&["a", "b", "c"], &["a", "x", "c"]).iter().map(|l| l.0).collect();
        assert_eq!(marks, " -+ ");
    }
}
