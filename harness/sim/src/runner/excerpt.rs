//! Chooses the lines of the timeline that a failure shows.

use crate::{Kind, Line};

/// How many of the last lines are shown, and as many of the last details.
const LAST: usize = 15;
/// How many details are shown before a fault, and after it.
const AROUND: usize = 3;

/// The end of a timeline. Details, such as the events of programs, are counted apart, so that they do not displace the
/// faults; `...` stands for those that are left out.
pub(super) fn excerpt(lines: &[&Line]) -> Vec<String> {
    let (details, others): (Vec<_>, Vec<_>) = (0..lines.len()).partition(|&at| lines[at].kind.is_detail());
    let last = |all: &[usize]| all[all.len().saturating_sub(LAST)..].to_vec();
    let mut shown = [last(&others), last(&details)].concat();
    for fault in last(&others).into_iter().filter(|&at| lines[at].kind == Kind::Fault) {
        let next = details.partition_point(|&at| at < fault);
        shown.extend(&details[next.saturating_sub(AROUND)..details.len().min(next + AROUND)]);
    }
    shown.sort_unstable();
    shown.dedup();
    let gap = |number: usize| (number > 0 && shown[number - 1] + 1 < shown[number]).then(|| format!("{:>11}", "..."));
    (0..shown.len()).flat_map(|number| gap(number).into_iter().chain([lines[shown[number]].to_string()])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn details_are_shown_around_faults_and_at_the_end() {
        let line = |number: u64| {
            let kind = if number == 50 { Kind::Fault } else { Kind::Detail };
            Line { time: Duration::ZERO, node: None, kind, text: number.to_string() }
        };
        let lines = Vec::from_iter((0..100).map(line));
        let shown = excerpt(&Vec::from_iter(&lines));
        let words = Vec::from_iter(shown.iter().filter_map(|line| line.split(' ').next_back()));
        assert_eq!(words.join(" "), "47 48 49 50 51 52 53 ... 85 86 87 88 89 90 91 92 93 94 95 96 97 98 99");
    }
}
