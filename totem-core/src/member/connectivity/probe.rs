//! The wire formats: probes, and the marker by which a member says that it understands them. [PC-6]

use super::set::{CAPACITY, Set};
use crate::wire::{HEADER_LEN, MAGIC, NodeId, VERSION};
use bytes::{Buf, BufMut, Bytes, TryGetError};
use std::time::Duration;

/// The ring's header prefix, with a message type that the ring does not use, and the format number.
const PREFIX: [u8; 5] = [MAGIC.to_le_bytes()[0], MAGIC.to_le_bytes()[1], VERSION, 77, 1];
/// Follows a join or a merge detect, before the flags.
const MARKER: &[u8] = b"mtc";

/// What a member says about itself, in probes and in its marker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Flags {
    /// It excludes nobody, so its ring must not either.
    pub(super) abstains: bool,
    /// Its last ring had quorum.
    pub(super) has_quorum: bool,
    /// A ring with quorum excludes it.
    pub(super) is_excluded: bool,
    /// It sees that its ring makes no progress.
    pub(super) is_stalled: bool,
}

impl Flags {
    fn byte(self) -> u8 {
        let bits = [self.is_stalled, self.is_excluded, self.has_quorum, self.abstains];
        bits.into_iter().fold(0, |byte, bit| byte << 1 | u8::from(bit))
    }

    fn of(byte: u8) -> Self {
        Flags {
            abstains: byte & 1 != 0,
            has_quorum: byte & 2 != 0,
            is_excluded: byte & 4 != 0,
            is_stalled: byte & 8 != 0,
        }
    }

    /// A join or merge detect with the marker appended.
    pub(super) fn behind(self, datagram: &[u8]) -> Bytes {
        [datagram, MARKER, &[self.byte()]].concat().into()
    }

    /// The marker at the start of the bytes that follow a message.
    pub(super) fn in_trailer(trailer: &[u8]) -> Option<Self> {
        trailer.strip_prefix(MARKER)?.first().copied().map(Self::of)
    }
}

/// What a member has measured and concluded. The sets are of its paths to other members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Report {
    pub(super) flags: Flags,
    /// Its votes, and how many it thinks a set of members needs.
    pub(super) votes: u32,
    pub(super) quorum: u32,
    /// See [`FailureDetectors::priority`](crate::member::FailureDetectors::priority). It is 0 in a probe that ends
    /// before it.
    pub(super) priority: u32,
    /// Known to understand probes.
    pub(super) supporting: Set,
    /// Neither answered nor timed out yet.
    pub(super) pending: Set,
    /// Answered within the token timeout.
    pub(super) up: Set,
    /// Answered within a quarter of it.
    pub(super) recent: Set,
    /// Up, and neither avoided nor held down.
    pub(super) good: Set,
    pub(super) lossy: Set,
    /// The members that it wants in its ring; empty if it cannot tell.
    pub(super) proposal: Set,
    /// Its ring has no member outside of its proposal.
    pub(super) is_ready: bool,
}

/// One datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    pub(super) from: NodeId,
    /// Identifies the node list that the sets refer to.
    pub(super) list: u32,
    pub(super) number: u32,
    /// The sender's uptime.
    pub(super) sent: Duration,
    /// `sent` of the receiver's last probe, and how long ago that arrived.
    pub(super) echo: Option<(Duration, Duration)>,
    /// How long the sender will go on probing.
    pub(super) remaining: Duration,
    pub(super) report: Report,
    /// For each listed node, how many recent probes from it were lost or late.
    pub(super) faults: Vec<u8>,
}

impl Probe {
    /// Whether a datagram is a probe, and nothing for the ring.
    pub(super) fn matches(datagram: &[u8]) -> bool {
        datagram.starts_with(&PREFIX)
    }

    pub(super) fn encoded(&self, to: NodeId) -> Bytes {
        let Report { flags, votes, quorum, supporting, pending, up, recent, good, lossy, proposal, is_ready, .. } =
            self.report;
        let mut out = Vec::with_capacity(HEADER_LEN + 108 + self.faults.len());
        out.put_slice(&PREFIX);
        [self.from.0, to.0, self.list, self.number, votes, quorum]
            .into_iter()
            .for_each(|number| out.put_u32_le(number));
        out.put_slice(&[flags.byte(), is_ready.into(), self.echo.is_some().into()]);
        let (echo, held) = self.echo.unwrap_or_default();
        for time in [self.sent, echo, held, self.remaining] {
            out.put_u64_le(u64::try_from(time.as_micros()).unwrap_or(u64::MAX));
        }
        [supporting, pending, up, recent, good, lossy, proposal].into_iter().for_each(|set| out.put_u64_le(set.0));
        out.put_u8(self.faults.len() as u8);
        out.put_slice(&self.faults);
        out.put_u32_le(self.report.priority);
        out.into()
    }

    /// `None` if it is damaged. Trailing bytes are left for later releases.
    pub(super) fn decoded(datagram: &[u8]) -> Option<Self> {
        Self::read(datagram.strip_prefix(&PREFIX)?).ok().filter(|probe| probe.faults.len() <= CAPACITY)
    }

    fn read(mut bytes: &[u8]) -> Result<Self, TryGetError> {
        let mut number = || bytes.try_get_u32_le();
        let (from, _to, list) = (NodeId(number()?), number()?, number()?);
        let (number, votes, quorum) = (number()?, number()?, number()?);
        let (flags, is_ready, has_echo) = (bytes.try_get_u8()?, bytes.try_get_u8()? == 1, bytes.try_get_u8()? == 1);
        let mut time = || bytes.try_get_u64_le().map(Duration::from_micros);
        let (sent, echo, remaining) = (time()?, (time()?, time()?), time()?);
        let mut set = || bytes.try_get_u64_le().map(Set);
        let mut report = Report {
            flags: Flags::of(flags),
            votes,
            quorum,
            priority: 0,
            supporting: set()?,
            pending: set()?,
            up: set()?,
            recent: set()?,
            good: set()?,
            lossy: set()?,
            proposal: set()?,
            is_ready,
        };
        let mut faults = vec![0; bytes.try_get_u8()?.into()];
        bytes.try_copy_to_slice(&mut faults)?;
        report.priority = bytes.try_get_u32_le().unwrap_or(0);
        Ok(Probe { from, list, number, sent, echo: has_echo.then_some(echo), remaining, report, faults })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_fixed_and_short_datagrams_are_refused() {
        let micros = Duration::from_micros;
        let [supporting, pending, up, recent, good, lossy, proposal] = [1, 2, 3, 4, 5, 6, 7].map(Set);
        let flags = Flags { abstains: false, has_quorum: true, is_excluded: true, is_stalled: false };
        let probe = Probe {
            from: NodeId(1),
            list: 3,
            number: 4,
            sent: micros(6),
            echo: Some((micros(7), micros(8))),
            remaining: micros(9),
            report: Report {
                flags,
                votes: 5,
                quorum: 6,
                priority: 9,
                supporting,
                pending,
                up,
                recent,
                good,
                lossy,
                proposal,
                is_ready: true,
            },
            faults: vec![0, 12],
        };
        let mut expected = vec![0x70, 0xC0, 3, 77, 1];
        expected.extend([1u32, 2, 3, 4, 5, 6].into_iter().flat_map(u32::to_le_bytes).chain([6, 1, 1]));
        expected.extend([6u64, 7, 8, 9, 1, 2, 3, 4, 5, 6, 7].into_iter().flat_map(u64::to_le_bytes).chain([2, 0, 12]));
        let current = [&expected[..], &[9, 0, 0, 0]].concat();
        assert_eq!(probe.encoded(NodeId(2)), current);
        assert_eq!(Probe::decoded(&current).as_ref(), Some(&probe));
        let short = Probe { report: Report { priority: 0, ..probe.report }, ..probe };
        assert_eq!(Probe::decoded(&expected), Some(short));
        (0..expected.len()).for_each(|end| assert_eq!(Probe::decoded(&expected[..end]), None));
        assert_eq!(flags.behind(&[])[..], *b"mtc\x06");
    }
}
