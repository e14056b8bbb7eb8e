//! The schemas as values that compare by age.

pub(super) use Level::*;

use super::{SCHEMAS, index};

/// A schema: `V3_2` is `pacemaker-3.2`. Newer ones are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    V1_0,
    V1_2,
    V1_3,
    V2_0,
    V2_1,
    V2_2,
    V2_3,
    V2_4,
    V2_5,
    V2_6,
    V2_7,
    V2_8,
    V2_9,
    V2_10,
    V3_0,
    V3_1,
    V3_2,
    V3_3,
    V3_4,
    V3_5,
    V3_6,
    V3_7,
    V3_8,
    V3_9,
    V3_10,
    V4_0,
}

impl Level {
    const ALL: [Level; SCHEMAS.len()] = [
        V1_0, V1_2, V1_3, V2_0, V2_1, V2_2, V2_3, V2_4, V2_5, V2_6, V2_7, V2_8, V2_9, V2_10, V3_0, V3_1, V3_2, V3_3,
        V3_4, V3_5, V3_6, V3_7, V3_8, V3_9, V3_10, V4_0,
    ];

    /// `None` for unknown names, and for `none`.
    pub(super) fn named(name: &str) -> Option<Level> {
        Level::ALL.get(index(name)?).copied()
    }

    pub(super) fn name(self) -> &'static str {
        SCHEMAS[self.position()]
    }

    /// Its place in [`SCHEMAS`].
    pub(super) fn position(self) -> usize {
        self as usize
    }

    pub(super) fn next(self) -> Option<Level> {
        Level::ALL.get(self.position() + 1).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_and_names_agree() {
        for level in Level::ALL {
            assert_eq!(level.name().replace("pacemaker-", "V").replace('.', "_"), format!("{level:?}"));
            assert_eq!(Level::named(level.name()), Some(level));
        }
    }
}
