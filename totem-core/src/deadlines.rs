//! The first of several deadlines.

use std::time::Duration;

/// The earliest of those that are set.
///
/// Drivers ask after every input, and users' tests run this code unoptimised, where a chain of iterators costs many
/// times as much as this loop.
pub fn earliest(mut deadlines: &[Option<Duration>]) -> Option<Duration> {
    let mut first = None;
    while let [deadline, rest @ ..] = deadlines {
        match (deadline, &first) {
            (None, _) => {}
            (Some(at), Some(earlier)) if earlier <= at => {}
            _ => first = *deadline,
        }
        deadlines = rest;
    }
    first
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deadlines_that_are_not_set_do_not_count() {
        let at = |seconds| Some(Duration::from_secs(seconds));
        assert_eq!(earliest(&[None, at(3), at(1), None, at(2)]), at(1));
        assert_eq!(earliest(&[None]), None);
    }
}
