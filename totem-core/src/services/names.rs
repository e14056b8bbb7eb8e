//! Identifiers that all members agree on: positions, sessions, fencing tokens.

use crate::wire::NodeId;
use std::fmt;

/// A position in the total order of changes: the same for every member, and greater for each later change, also after
/// merges and restarts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
#[non_exhaustive]
pub struct Position {
    /// Sequence of the primary ring in which the change was made.
    pub ring: u64,
    /// How many changes the state has seen since it was bootstrapped.
    pub number: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.ring, self.number)
    }
}

/// A fencing token. It grows with every grant, even if the replicated state was lost. The protected resource stores the
/// highest token it has seen, atomically with the data, and refuses requests with a lower one. [SV-13]
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
#[non_exhaustive]
pub struct Token {
    /// Sequence of the primary ring in which the grant was delivered.
    pub ring: u64,
    /// Count of grants in the replicated state.
    pub grant: u64,
}

impl Token {
    /// The token as one number, for stores that compare numbers.
    pub fn as_u128(self) -> u128 {
        u128::from(self.ring) << 64 | u128::from(self.grant)
    }

    /// The token as a signed 64-bit number that rises with every grant, for a `bigint` of SQL: `ring` × 2²¹ + `grant`.
    ///
    /// As long as the state lives, `grant` rises and `ring` never falls, so the sum rises, however many grants there
    /// are. If the state is lost, `grant` begins again, and `ring` makes up for it: the members of a fleet take it from
    /// the calendar when they start, and each millisecond is worth two million grants. That fits until the year 2109;
    /// from then on the number stays at `i64::MAX`. [SV-13.5] has the proof.
    ///
    /// A table of PostgreSQL that refuses writes under older tokens:
    ///
    /// ```sql
    #[doc = include_str!("fence.sql")]
    /// ```
    pub fn as_i64(self) -> i64 {
        i64::try_from((u128::from(self.ring) << 21) + u128::from(self.grant)).unwrap_or(i64::MAX)
    }

    /// Reads what [`as_u128`](Self::as_u128) gave.
    pub fn from_u128(number: u128) -> Self {
        Self { ring: (number >> 64) as u64, grant: number as u64 }
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.ring, self.grant)
    }
}

/// The owner of locks, taken messages and ephemeral entries: one incarnation of a member, until its lease expires.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[non_exhaustive]
pub struct Session {
    /// The member.
    pub node: NodeId,
    /// The position at which the session began.
    pub opened: Position,
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.node, self.opened)
    }
}

/// Names a request of this member to its user, until the member ends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct RequestId(pub u64);

#[cfg(test)]
mod tests {
    use super::*;

    /// The cases of [SV-13.5], at the ends of their ranges.
    #[test]
    fn the_short_form_of_tokens_rises() {
        let short = |ring, grant| Token { ring, grant }.as_i64();
        let year_2100 = 4_102_444_800_000;
        for ring in [4, 1_767_225_600_000, year_2100] {
            for grant in [1, (1 << 21) - 1, 1 << 21, u64::from(u32::MAX), 1 << 50] {
                assert!(0 < short(ring, grant) && short(ring, grant) < short(ring, grant + 1));
                assert!(short(ring, grant) < short(ring + 4, grant + 1));
                assert!(short(ring, grant) < short(ring + grant.div_ceil(1 << 21), 1), "the state was lost");
            }
        }
        assert_eq!(short(u64::MAX, u64::MAX), i64::MAX);
    }
}
