//! Comparing sequence numbers. [TM-7.1]

/// Whether `a` comes before `b`, in serial number arithmetic: 0xFFFFFFFF comes just before 0.
pub(super) fn lt(a: u32, b: u32) -> bool {
    (1..1 << 31).contains(&b.wrapping_sub(a))
}

/// The later of two numbers.
pub(super) fn max(a: u32, b: u32) -> u32 {
    if lt(a, b) { b } else { a }
}

/// The earlier of two numbers.
pub(super) fn min(a: u32, b: u32) -> u32 {
    if lt(a, b) { a } else { b }
}

/// Whether `a` comes before `b` or is equal.
pub(super) fn le(a: u32, b: u32) -> bool {
    a == b || lt(a, b)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_empty_aru_is_before_everything() {
        assert!(lt(u32::MAX, 0) && lt(u32::MAX, 1) && !lt(0, u32::MAX));
        assert!(lt(1, 2) && !lt(2, 1) && !lt(2, 2) && le(2, 2));
        assert!(lt(0x8000_0000, 0x8000_0001) && lt(0xffff_fff0, 5));
    }

    #[test]
    fn the_largest_window_may_span_the_wrap_around() {
        let (before, after) = (u32::MAX - 5, 1 << 20);
        assert!(lt(before, after) && !lt(after, before));
        assert_eq!((min(after, before), max(after, before)), (before, after));
    }
}
