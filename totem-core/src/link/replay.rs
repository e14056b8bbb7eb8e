//! Replay protection: the verified boot id of each sender, and a sliding window of packet numbers for each sender and
//! link [LK-25 items 4 to 6].
//!
//! A packet with an unknown boot id only triggers a challenge. The sender has to echo a random value, which only a
//! running node with the key can do. So packets recorded before the sender's last start are never accepted. After a
//! restart of the receiver alone, its windows are empty: a packet of the sender's current boot can be replayed once,
//! while its number is within the window.
//!
//! A machine restored from a snapshot reuses packet numbers. It is challenged too, learns from the challenge how far
//! its numbers had got, and picks a [new boot id](ReplayFilter::renew). Two boots of one host that send at the same
//! time indicate a cloned machine.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use rand::Rng;

use super::sealed::{CHALLENGE, Envelope, Kind, NEWEST};
use crate::wire::NodeId;

/// Numbers that are remembered per sender and link.
const WINDOW: u64 = 2048;
/// How many retired boot ids are kept for each host.
const MAX_RETIRED: usize = 64;
/// The most packets of one boot on a link. After that a new boot id is drawn, which gives a new key.
const MAX_PACKETS: u64 = 1 << 48;
/// How long a challenge may be answered.
const CHALLENGE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait before it is repeated.
const CHALLENGE_INTERVAL: Duration = Duration::from_millis(200);
/// Sent to a retired boot instead of its highest packet number.
const REPLACED: u64 = u64::MAX;

/// The numbers received from a sender on a link.
#[derive(Clone, Debug)]
struct ReplayWindow {
    top: u64,
    bits: [u64; WINDOW as usize / 64],
}

impl ReplayWindow {
    fn new() -> Self {
        ReplayWindow { top: 0, bits: [0; WINDOW as usize / 64] }
    }

    fn bit(&mut self, n: u64) -> (&mut u64, u64) {
        let at = n % WINDOW;
        (&mut self.bits[(at / 64) as usize], 1 << (at % 64))
    }

    /// Returns whether `n` is new, and records it.
    fn accept(&mut self, n: u64) -> bool {
        if n > self.top {
            if n - self.top >= WINDOW {
                self.bits.fill(0);
            } else {
                // The bitmap is circular: these bits still describe numbers from one window earlier.
                for passed in self.top + 1..=n {
                    let (word, mask) = self.bit(passed);
                    *word &= !mask;
                }
            }
            self.top = n;
        } else if self.top - n >= WINDOW || n == 0 {
            // Below the window a duplicate cannot be recognised, so it has to be assumed.
            return false;
        }
        let (word, mask) = self.bit(n);
        let fresh = *word & mask == 0;
        *word |= mask;
        fresh
    }
}

#[derive(Clone)]
struct Challenge {
    value: [u8; CHALLENGE],
    made: Duration,
    sent: Duration,
}

/// A boot that has not answered a challenge.
#[derive(Clone)]
struct UnverifiedBoot {
    /// `None` for initial packets, each of which has its own boot id.
    boot: Option<u64>,
    /// Its first and last packet.
    since: Duration,
    last: Duration,
}

/// The state of a host.
#[derive(Clone, Default)]
struct Peer {
    boot: Option<u64>,
    /// When that was proven.
    since: Duration,
    /// When its last new packet came; `None` if none has come since it became unreachable.
    last: Option<Duration>,
    retired: VecDeque<u64>,
    windows: BTreeMap<u8, ReplayWindow>,
    /// The windows of the previous boot.
    before: BTreeMap<u8, ReplayWindow>,
    challenge: Option<Challenge>,
    /// When it was last challenged because of a suspected rollback.
    rollback_challenged: Option<Duration>,
    unverified: Option<UnverifiedBoot>,
}

/// What to do with an authentic packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It is new.
    Fresh,
    /// It is a duplicate, below the window, from a retired boot, or downgraded. If the sender may have been restored
    /// from a snapshot, the value has to be sent as a challenge.
    Replayed(Option<[u8; CHALLENGE]>),
    /// It comes from a second boot that runs concurrently with the verified one: the machine was cloned.
    Cloned,
    /// Its boot is not verified. The value, if any, has to be sent as a challenge.
    Unproven(Option<[u8; CHALLENGE]>),
}

/// The boot ids and packet numbers of this node and its peers.
#[derive(Clone)]
pub(super) struct ReplayFilter {
    boot: u64,
    sent: BTreeMap<u8, u64>,
    peers: BTreeMap<NodeId, Peer>,
}

impl ReplayFilter {
    pub(super) fn new(boot: u64) -> Self {
        ReplayFilter { boot, sent: BTreeMap::new(), peers: BTreeMap::new() }
    }

    /// The boot id and number for this node's next packet on a link.
    pub(super) fn number(&mut self, link: u8, random: &mut impl Rng) -> (u64, u64) {
        if self.sent.get(&link).is_some_and(|n| *n >= MAX_PACKETS) {
            self.renew(random.next_u64());
        }
        let number = self.sent.entry(link).or_default();
        *number += 1;
        (self.boot, *number)
    }

    /// Checks a packet of the links.
    pub(super) fn admit(&mut self, now: Duration, envelope: &Envelope, random: &mut impl Rng) -> Verdict {
        debug_assert_eq!(envelope.kind, Kind::Packet);
        let peer = self.peers.entry(envelope.from).or_default();
        if peer.boot == Some(envelope.boot) {
            // No downgrade: only initial packets lack the resistance to nonce misuse.
            if envelope.version < NEWEST {
                return Verdict::Replayed(None);
            }
            let window = peer.windows.entry(envelope.link).or_insert_with(ReplayWindow::new);
            if window.accept(envelope.number) {
                peer.last = Some(now);
                return Verdict::Fresh;
            }
            return Verdict::Replayed(peer.rollback_challenge(now, random));
        }
        if peer.retired.contains(&envelope.boot) {
            if !peer.is_active(now) {
                return Verdict::Replayed(peer.rollback_challenge(now, random));
            }
            // Delayed or replayed packets of the previous boot are normal. Only unseen ones, long after it was
            // replaced, indicate a clone.
            let still_sending = peer.retired.back() == Some(&envelope.boot)
                && now.saturating_sub(peer.since) > CHALLENGE_TIMEOUT
                && peer.before.entry(envelope.link).or_insert_with(ReplayWindow::new).accept(envelope.number);
            return if still_sending { Verdict::Cloned } else { Verdict::Replayed(None) };
        }
        if peer.is_concurrent(now, envelope) {
            return Verdict::Cloned;
        }
        // A valid tag proves who made the packet, not when. The window must not move until the boot has answered.
        Verdict::Unproven(peer.challenge(now, random))
    }

    /// Whether a host has been heard since it became unreachable. Until then it gets initial packets.
    pub(super) fn is_heard(&self, host: NodeId) -> bool {
        self.peers.get(&host).is_some_and(|peer| peer.last.is_some())
    }

    /// A host is unreachable.
    pub(super) fn lose(&mut self, host: NodeId) {
        if let Some(peer) = self.peers.get_mut(&host) {
            peer.last = None;
        }
    }

    /// The payload of a challenge: a random value, the peer's boot id, and the highest packet number received from it.
    pub(super) fn challenge_payload(&self, value: [u8; CHALLENGE], to: &Envelope) -> Bytes {
        let peer = self.peers.get(&to.from);
        let top = match peer {
            Some(peer) if peer.retired.contains(&to.boot) => REPLACED,
            Some(peer) if peer.boot == Some(to.boot) => peer.windows.get(&to.link).map_or(0, |window| window.top),
            _ => 0,
        };
        [&value[..], &to.boot.to_be_bytes(), &top.to_be_bytes()].concat().into()
    }

    /// Whether a challenge shows that a peer has received more from this boot than this node has sent, which means a
    /// snapshot rollback.
    pub(super) fn is_rolled_back(&self, link: u8, challenge_payload: &[u8]) -> bool {
        let Some((boot, top)) = challenge_payload.get(CHALLENGE..).and_then(|rest| rest.split_first_chunk::<8>())
        else {
            return false;
        };
        let top = <[u8; 8]>::try_from(top).map_or(0, u64::from_be_bytes);
        // Comparing the boot makes a replayed challenge harmless: after `renew` it no longer matches.
        u64::from_be_bytes(*boot) == self.boot && top > self.sent.get(&link).copied().unwrap_or(0)
    }

    /// Switches to a new boot id, which the peers have to verify first.
    pub(super) fn renew(&mut self, boot: u64) {
        // The numbers are nonces. They may restart only together with the boot, which selects a new key.
        self.boot = boot;
        self.sent.clear();
    }

    /// Whether a later boot of the host has been verified.
    pub(super) fn was_replaced(&self, from: NodeId, boot: u64) -> bool {
        self.peers.get(&from).is_some_and(|peer| peer.retired.contains(&boot))
    }

    /// Whether a boot was replaced by one that is active.
    pub(super) fn is_retired(&self, now: Duration, from: NodeId, boot: u64) -> bool {
        self.peers.get(&from).is_some_and(|peer| peer.retired.contains(&boot) && peer.is_active(now))
    }

    /// Handles an authentic challenge. Returns a challenge in return if the sender's boot is unverified, too.
    pub(super) fn challenge_of(
        &mut self,
        now: Duration,
        envelope: &Envelope,
        random: &mut impl Rng,
    ) -> Option<[u8; CHALLENGE]> {
        let peer = self.peers.entry(envelope.from).or_default();
        if peer.boot == Some(envelope.boot) && peer.last.is_some() {
            return None;
        }
        peer.challenge(now, random)
    }

    /// Handles an authentic response. Returns whether it verifies a new boot, which invalidates all state about the
    /// host; `None` if no challenge is outstanding.
    pub(super) fn answered(&mut self, now: Duration, envelope: &Envelope, value: &[u8]) -> Option<bool> {
        let peer = self.peers.get_mut(&envelope.from)?;
        let asked = |c: &Challenge| c.value == value && now.saturating_sub(c.made) <= CHALLENGE_TIMEOUT;
        // A retired boot is never reinstated: with an empty window, all its recorded packets would be accepted again.
        if !peer.challenge.as_ref().is_some_and(asked) || peer.retired.contains(&envelope.boot) {
            return None;
        }
        // Single use, so that the response itself cannot be replayed.
        peer.challenge = None;
        peer.last = Some(now);
        if peer.boot == Some(envelope.boot) {
            // Same boot: the windows must be kept.
            return Some(false);
        }
        peer.since = now;
        if let Some(old) = peer.boot.replace(envelope.boot) {
            if peer.retired.len() >= MAX_RETIRED {
                peer.retired.pop_front();
            }
            peer.retired.push_back(old);
        }
        peer.before = std::mem::take(&mut peer.windows);
        Some(true)
    }
}

impl Peer {
    /// Whether its verified boot has sent recently.
    fn is_active(&self, now: Duration) -> bool {
        self.last.is_some_and(|at| now.saturating_sub(at) <= CHALLENGE_TIMEOUT)
    }

    /// Whether this packet's boot has been sending for longer than verification takes, while the verified boot is
    /// active too. Initial packets count, since a connected peer sends none.
    fn is_concurrent(&mut self, now: Duration, envelope: &Envelope) -> bool {
        let boot = (envelope.version == NEWEST).then_some(envelope.boot);
        let same = |it: &UnverifiedBoot| it.boot == boot && now.saturating_sub(it.last) <= CHALLENGE_TIMEOUT;
        let since = self.unverified.as_ref().filter(|it| same(it)).map_or(now, |it| it.since);
        self.unverified = Some(UnverifiedBoot { boot, since, last: now });
        self.is_active(now) && now.saturating_sub(since) > CHALLENGE_TIMEOUT
    }

    /// The challenge for a suspected rollback. It is rate-limited, so that replayed packets do not cause as many new
    /// ones.
    fn rollback_challenge(&mut self, now: Duration, random: &mut impl Rng) -> Option<[u8; CHALLENGE]> {
        if self.rollback_challenged.is_some_and(|at| now < at + CHALLENGE_INTERVAL) {
            return None;
        }
        self.rollback_challenged = Some(now);
        self.challenge(now, random)
    }

    /// The challenge to send now, if one is due.
    fn challenge(&mut self, now: Duration, random: &mut impl Rng) -> Option<[u8; CHALLENGE]> {
        if let Some(open) = &mut self.challenge
            && now.saturating_sub(open.made) <= CHALLENGE_TIMEOUT
        {
            if now < open.sent + CHALLENGE_INTERVAL {
                return None;
            }
            // Repeat the same value. Otherwise replayed packets could keep invalidating the response that is in flight.
            open.sent = now;
            return Some(open.value);
        }
        let mut value = [0; CHALLENGE];
        random.fill_bytes(&mut value);
        self.challenge = Some(Challenge { value, made: now, sent: now });
        Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::sealed::OLDEST;
    use proptest::prelude::*;
    use rand::SeedableRng;
    use rand::rngs::ChaCha12Rng;
    use std::collections::BTreeSet;

    fn packet(boot: u64, number: u64) -> Envelope {
        let (version, reads) = (NEWEST, NEWEST);
        Envelope { version, reads, kind: Kind::Packet, from: NodeId(2), to: NodeId(0), link: 0, boot, number }
    }

    /// Completes a challenge for a boot.
    fn prove(replay: &mut ReplayFilter, now: Duration, boot: u64, random: &mut ChaCha12Rng) {
        let Verdict::Unproven(Some(value)) = replay.admit(now, &packet(boot, 1), random) else {
            panic!("no challenge")
        };
        assert_eq!(replay.answered(now, &packet(boot, 2), &[0; 16]), None);
        assert_eq!(replay.answered(now, &packet(boot, 2), &value), Some(true));
        assert_eq!(replay.answered(now, &packet(boot, 2), &value), None, "a value counts once");
    }

    #[test]
    fn a_boot_must_prove_itself_and_an_old_one_is_over_for_good() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let mut replay = ReplayFilter::new(9);
        let second = Duration::from_secs(1);
        prove(&mut replay, Duration::ZERO, 70, &mut random);
        assert_eq!(replay.admit(second, &packet(70, 3), &mut random), Verdict::Fresh);
        prove(&mut replay, second * 5, 71, &mut random);
        assert_eq!(replay.admit(second * 6, &packet(70, 4), &mut random), Verdict::Replayed(None), "it was on its way");
        assert!(replay.is_retired(second * 6, NodeId(2), 70) && !replay.is_retired(second * 6, NodeId(2), 71));
        assert!(!replay.is_retired(second * 9, NodeId(2), 70), "it may have been rolled back to that boot");
        assert_eq!(replay.admit(second * 9, &packet(71, 3), &mut random), Verdict::Fresh);
        assert_eq!(replay.admit(second * 9, &packet(70, 3), &mut random), Verdict::Replayed(None), "a recording");
        assert_eq!(replay.admit(second * 9, &packet(70, 5), &mut random), Verdict::Cloned);
        let weaker = Envelope { version: OLDEST, ..packet(71, 4) };
        assert_eq!(replay.admit(second * 9, &weaker, &mut random), Verdict::Replayed(None));
    }

    /// What one side has received tells the other that it was rolled back, even when that happens twice.
    #[test]
    fn a_rolled_back_node_learns_of_it() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let (mut challenger, second) = (ReplayFilter::new(9), Duration::from_secs(1));
        prove(&mut challenger, Duration::ZERO, 70, &mut random);
        for number in 1..=10 {
            assert_eq!(challenger.admit(second, &packet(70, number), &mut random), Verdict::Fresh);
        }
        let mut machine = ReplayFilter::new(70);
        (1..=4).for_each(|_| _ = machine.number(0, &mut random));
        let Verdict::Replayed(Some(value)) = challenger.admit(second * 3, &packet(70, 4), &mut random) else {
            panic!()
        };
        let challenge_payload = challenger.challenge_payload(value, &packet(70, 4));
        assert!(
            machine.is_rolled_back(0, &challenge_payload)
                && !machine.is_rolled_back(0, &challenge_payload[..CHALLENGE])
        );
        (5..=10).for_each(|_| _ = machine.number(0, &mut random));
        assert!(!machine.is_rolled_back(0, &challenge_payload), "by now it has sent as much");

        prove(&mut challenger, second * 6, 71, &mut random);
        let Verdict::Replayed(Some(value)) = challenger.admit(second * 9, &packet(70, 1 << 40), &mut random) else {
            panic!()
        };
        assert!(
            machine.is_rolled_back(0, &challenger.challenge_payload(value, &packet(70, 1 << 40))),
            "its start was replaced"
        );
    }

    /// Only one of two clones answers a challenge in time. The other is detected because it keeps sending.
    #[test]
    fn a_start_that_never_proves_itself_beside_another_is_a_copy() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let (mut replay, ms) = (ReplayFilter::new(9), Duration::from_millis);
        prove(&mut replay, Duration::ZERO, 70, &mut random);
        let mut verdicts = (1..30).map(|n| {
            assert_eq!(replay.admit(ms(n * 100), &packet(70, n), &mut random), Verdict::Fresh);
            replay.admit(ms(n * 100), &packet(71, n), &mut random)
        });
        assert!(verdicts.by_ref().take(20).all(|verdict| matches!(verdict, Verdict::Unproven(_))));
        assert!(verdicts.skip(1).all(|verdict| verdict == Verdict::Cloned));

        let mut greet = |at, n| replay.admit(at, &Envelope { version: OLDEST, ..packet(1000 + n, 1) }, &mut random);
        assert!((1..25).all(|n| matches!(greet(ms(9000 + n * 100), n), Verdict::Unproven(_))), "it alone is heard");
    }

    #[test]
    fn challenges_are_rare_and_end() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let mut replay = ReplayFilter::new(9);
        let ms = Duration::from_millis;
        let mut values = BTreeSet::new();
        let mut put = 0;
        for n in 0..1000 {
            if let Verdict::Unproven(Some(value)) = replay.admit(ms(n), &packet(n, 1), &mut random) {
                put += 1;
                values.insert(value);
            }
        }
        assert_eq!((put, values.len()), (5, 1));
        let late = values.pop_first().unwrap();
        assert_eq!(replay.answered(ms(2001), &packet(5, 2), &late), None);
    }

    #[test]
    fn numbers_end_with_the_boot() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let mut replay = ReplayFilter::new(9);
        assert_eq!(replay.number(0, &mut random), (9, 1));
        assert_eq!(replay.number(1, &mut random), (9, 1));
        replay.sent.insert(0, MAX_PACKETS);
        let (boot, number) = replay.number(0, &mut random);
        assert!(boot != 9 && number == 1);
        assert_eq!(replay.number(1, &mut random), (boot, 1));
    }

    proptest! {
        #![proptest_config(testkit::seeded_cases!(256))]

        /// Compares the window with a set of all numbers: none is accepted twice, and every new one is, unless it is
        /// too old.
        #[test]
        fn the_window_takes_every_number_once(steps in proptest::collection::vec((any::<bool>(), 0u64..5000), 1..400)) {
            let mut windows = ReplayWindow::new();
            let mut taken = BTreeSet::new();
            let mut top = 0u64;
            for (ahead, distance) in steps {
                let n = if ahead { top + distance } else { top.saturating_sub(distance) };
                let expected = n != 0 && (n > top || top - n < WINDOW) && !taken.contains(&n);
                prop_assert_eq!(windows.accept(n), expected, "{} of {}", n, top);
                if expected {
                    taken.insert(n);
                    top = top.max(n);
                }
            }
        }
    }
}
