//! Rejects recorded packets: keeps track of the proven start of each sender, and of the received numbers for each
//! sender and link [LK-25 items 4 to 6].
//!
//! For a packet from an unknown start, the only reaction is a challenge: its sender has to return a random value, which
//! only a running node with the key can. So packets that were recorded before either side's last start are never
//! accepted.
//!
//! A machine that was set back to a snapshot uses numbers again that the others have received already. They ask it with
//! a challenge, too, which tells it how far its numbers were: then it takes a [new start](Sentry::renew). Two starts
//! that go on beside each other are a machine and its copy.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use rand::Rng;

use super::sealed::{CHALLENGE, Envelope, Kind, NEWEST, OLDEST};
use crate::wire::NodeId;

/// Numbers that are remembered per sender and link.
const WINDOW: u64 = 2048;
/// How many earlier starts are remembered for each host.
const OVER: usize = 64;
/// The most packets for one start on a link. After that, a new number is drawn, which gives a new key.
const PACKETS: u64 = 1 << 48;
/// How long a challenge may be answered.
const PATIENCE: Duration = Duration::from_secs(2);
/// How long to wait before it is repeated.
const AGAIN: Duration = Duration::from_millis(200);
/// Told to a start that another one has replaced, in the place of its highest number.
const REPLACED: u64 = u64::MAX;

/// The numbers received from a sender on a link.
#[derive(Clone, Debug)]
struct Heard {
    top: u64,
    bits: [u64; WINDOW as usize / 64],
}

impl Heard {
    fn new() -> Self {
        Heard { top: 0, bits: [0; WINDOW as usize / 64] }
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
                for passed in self.top + 1..=n {
                    let (word, mask) = self.bit(passed);
                    *word &= !mask;
                }
            }
            self.top = n;
        } else if self.top - n >= WINDOW || n == 0 {
            return false;
        }
        let (word, mask) = self.bit(n);
        let fresh = *word & mask == 0;
        *word |= mask;
        fresh
    }
}

struct Challenge {
    value: [u8; CHALLENGE],
    made: Duration,
    sent: Duration,
}

/// A start that has not proven itself.
struct Stranger {
    /// `None` if it greets: each greeting has a start of its own.
    boot: Option<u64>,
    /// Its first and last packet.
    since: Duration,
    last: Duration,
}

/// The state of a host.
#[derive(Default)]
struct Peer {
    boot: Option<u64>,
    /// When that was proven.
    since: Duration,
    /// The newest version that this start reads.
    reads: u8,
    /// When its last new packet came; `None` if none has come since it became unreachable.
    last: Option<Duration>,
    over: VecDeque<u64>,
    heard: BTreeMap<u8, Heard>,
    /// The same of the start before.
    before: BTreeMap<u8, Heard>,
    challenge: Option<Challenge>,
    /// When it was last asked whether it was set back.
    doubted: Option<Duration>,
    stranger: Option<Stranger>,
}

/// What to do with an authentic packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It is new.
    Fresh,
    /// It was received before, is too old to know, comes from an earlier start, or is sealed in an older version than
    /// its sender would choose. If its sender may have been set back to a snapshot, the value has to be sent as a
    /// challenge.
    Replayed(Option<[u8; CHALLENGE]>),
    /// It comes from another start, which goes on beside the present one: the machine was copied.
    Copied,
    /// Its start is not proven. The value, if there is one, has to be sent as a challenge.
    Unproven(Option<[u8; CHALLENGE]>),
}

/// The start and numbers of this node and of all hosts.
pub(super) struct Sentry {
    boot: u64,
    sent: BTreeMap<u8, u64>,
    peers: BTreeMap<NodeId, Peer>,
}

impl Sentry {
    pub(super) fn new(boot: u64) -> Self {
        Sentry { boot, sent: BTreeMap::new(), peers: BTreeMap::new() }
    }

    /// Start and number for this node's next packet on a link.
    pub(super) fn number(&mut self, link: u8, random: &mut impl Rng) -> (u64, u64) {
        if self.sent.get(&link).is_some_and(|n| *n >= PACKETS) {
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
            if envelope.version < peer.reads.min(NEWEST) {
                return Verdict::Replayed(None);
            }
            let heard = peer.heard.entry(envelope.link).or_insert_with(Heard::new);
            if heard.accept(envelope.number) {
                peer.last = Some(now);
                return Verdict::Fresh;
            }
            return Verdict::Replayed(peer.doubt(now, random));
        }
        if peer.over.contains(&envelope.boot) {
            if !peer.is_here(now) {
                return Verdict::Replayed(peer.doubt(now, random));
            }
            let goes_on = peer.over.back() == Some(&envelope.boot)
                && now.saturating_sub(peer.since) > PATIENCE
                && peer.before.entry(envelope.link).or_insert_with(Heard::new).accept(envelope.number);
            return if goes_on { Verdict::Copied } else { Verdict::Replayed(None) };
        }
        if peer.is_beside(now, envelope) {
            return Verdict::Copied;
        }
        Verdict::Unproven(peer.challenge(now, random))
    }

    /// The version for packets to a host; `None` if it has not been heard since it became unreachable: then it may run
    /// any release.
    pub(super) fn version(&self, host: NodeId) -> Option<u8> {
        let peer = self.peers.get(&host).filter(|peer| peer.last.is_some())?;
        Some(peer.reads.clamp(OLDEST, NEWEST))
    }

    /// A host is unreachable.
    pub(super) fn lose(&mut self, host: NodeId) {
        if let Some(peer) = self.peers.get_mut(&host) {
            peer.last = None;
        }
    }

    /// The content of a challenge to the sender of a packet: a random value, and if it understands that, its start and
    /// the highest number received from it.
    pub(super) fn question(&self, value: [u8; CHALLENGE], to: &Envelope) -> Bytes {
        if to.reads < 2 {
            return Bytes::copy_from_slice(&value);
        }
        let peer = self.peers.get(&to.from);
        let top = match peer {
            Some(peer) if peer.over.contains(&to.boot) => REPLACED,
            Some(peer) if peer.boot == Some(to.boot) => peer.heard.get(&to.link).map_or(0, |heard| heard.top),
            _ => 0,
        };
        [&value[..], &to.boot.to_be_bytes(), &top.to_be_bytes()].concat().into()
    }

    /// Whether a challenge shows that a host has received more of this start than this node has sent. Then it was set
    /// back to a snapshot.
    pub(super) fn is_set_back(&self, link: u8, question: &[u8]) -> bool {
        let Some((boot, top)) = question.get(CHALLENGE..).and_then(|rest| rest.split_first_chunk::<8>()) else {
            return false;
        };
        let top = <[u8; 8]>::try_from(top).map_or(0, u64::from_be_bytes);
        u64::from_be_bytes(*boot) == self.boot && top > self.sent.get(&link).copied().unwrap_or(0)
    }

    /// Goes on under a new start, which the others have to prove first.
    pub(super) fn renew(&mut self, boot: u64) {
        self.boot = boot;
        self.sent.clear();
    }

    /// Whether a start was replaced by another one, which is there.
    pub(super) fn is_over(&self, now: Duration, from: NodeId, boot: u64) -> bool {
        self.peers.get(&from).is_some_and(|peer| peer.over.contains(&boot) && peer.is_here(now))
    }

    /// Takes an authentic challenge. If its sender has to prove its start, too, returns a challenge for it.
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

    /// Takes an authentic answer. Returns whether it proves a new start: then everything known about the host is
    /// outdated. `None` if nothing was asked, or too long ago.
    pub(super) fn answered(&mut self, now: Duration, envelope: &Envelope, value: &[u8]) -> Option<bool> {
        let peer = self.peers.get_mut(&envelope.from)?;
        let asked = |c: &Challenge| c.value == value && now.saturating_sub(c.made) <= PATIENCE;
        if !peer.challenge.as_ref().is_some_and(asked) || peer.over.contains(&envelope.boot) {
            return None;
        }
        peer.challenge = None;
        (peer.reads, peer.last) = (envelope.reads, Some(now));
        if peer.boot == Some(envelope.boot) {
            return Some(false);
        }
        peer.since = now;
        if let Some(old) = peer.boot.replace(envelope.boot) {
            if peer.over.len() >= OVER {
                peer.over.pop_front();
            }
            peer.over.push_back(old);
        }
        peer.before = std::mem::take(&mut peer.heard);
        Some(true)
    }
}

impl Peer {
    /// Whether its present start was heard a moment ago.
    fn is_here(&self, now: Duration) -> bool {
        self.last.is_some_and(|at| now.saturating_sub(at) <= PATIENCE)
    }

    /// Whether the start of this packet goes on for longer than it takes to prove it, while the present one is heard,
    /// too. A machine greets only those that it does not hear, so whoever is heard does not greet.
    fn is_beside(&mut self, now: Duration, envelope: &Envelope) -> bool {
        let boot = (envelope.version == envelope.reads.min(NEWEST)).then_some(envelope.boot);
        let same = |it: &Stranger| it.boot == boot && now.saturating_sub(it.last) <= PATIENCE;
        let since = self.stranger.as_ref().filter(|it| same(it)).map_or(now, |it| it.since);
        self.stranger = Some(Stranger { boot, since, last: now });
        self.is_here(now) && now.saturating_sub(since) > PATIENCE
    }

    /// The challenge for a start that may have been set back, now and then: whoever plays recorded packets shall not
    /// cause as many new ones.
    fn doubt(&mut self, now: Duration, random: &mut impl Rng) -> Option<[u8; CHALLENGE]> {
        if self.doubted.is_some_and(|at| now < at + AGAIN) {
            return None;
        }
        self.doubted = Some(now);
        self.challenge(now, random)
    }

    /// The challenge to send now, if one is due.
    fn challenge(&mut self, now: Duration, random: &mut impl Rng) -> Option<[u8; CHALLENGE]> {
        if let Some(open) = &mut self.challenge
            && now.saturating_sub(open.made) <= PATIENCE
        {
            if now < open.sent + AGAIN {
                return None;
            }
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
    use proptest::prelude::*;
    use rand::SeedableRng;
    use rand::rngs::ChaCha12Rng;
    use std::collections::BTreeSet;

    fn packet(boot: u64, number: u64) -> Envelope {
        let (version, reads) = (NEWEST, NEWEST);
        Envelope { version, reads, kind: Kind::Packet, from: NodeId(2), to: NodeId(0), link: 0, boot, number }
    }

    /// Makes a start prove itself.
    fn prove(sentry: &mut Sentry, now: Duration, boot: u64, random: &mut ChaCha12Rng) {
        let Verdict::Unproven(Some(value)) = sentry.admit(now, &packet(boot, 1), random) else {
            panic!("no challenge")
        };
        assert_eq!(sentry.answered(now, &packet(boot, 2), &[0; 16]), None);
        assert_eq!(sentry.answered(now, &packet(boot, 2), &value), Some(true));
        assert_eq!(sentry.answered(now, &packet(boot, 2), &value), None, "a value counts once");
    }

    #[test]
    fn a_boot_must_prove_itself_and_an_old_one_is_over_for_good() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let mut sentry = Sentry::new(9);
        let second = Duration::from_secs(1);
        prove(&mut sentry, Duration::ZERO, 70, &mut random);
        assert_eq!(sentry.admit(second, &packet(70, 3), &mut random), Verdict::Fresh);
        prove(&mut sentry, second * 5, 71, &mut random);
        assert_eq!(sentry.admit(second * 6, &packet(70, 4), &mut random), Verdict::Replayed(None), "it was on its way");
        assert!(sentry.is_over(second * 6, NodeId(2), 70) && !sentry.is_over(second * 6, NodeId(2), 71));
        assert!(!sentry.is_over(second * 9, NodeId(2), 70), "it may have been set back to that start");
        assert_eq!(sentry.admit(second * 9, &packet(71, 3), &mut random), Verdict::Fresh);
        assert_eq!(sentry.admit(second * 9, &packet(70, 3), &mut random), Verdict::Replayed(None), "a recording");
        assert_eq!(sentry.admit(second * 9, &packet(70, 5), &mut random), Verdict::Copied);
        let weaker = Envelope { version: OLDEST, ..packet(71, 4) };
        assert_eq!(sentry.admit(second * 9, &weaker, &mut random), Verdict::Replayed(None));
    }

    /// What one side has received tells the other that it was set back, even when that happens twice.
    #[test]
    fn who_was_set_back_learns_of_it() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let (mut asker, second) = (Sentry::new(9), Duration::from_secs(1));
        prove(&mut asker, Duration::ZERO, 70, &mut random);
        for number in 1..=10 {
            assert_eq!(asker.admit(second, &packet(70, number), &mut random), Verdict::Fresh);
        }
        let mut machine = Sentry::new(70);
        (1..=4).for_each(|_| _ = machine.number(0, &mut random));
        let Verdict::Replayed(Some(value)) = asker.admit(second * 3, &packet(70, 4), &mut random) else { panic!() };
        let question = asker.question(value, &packet(70, 4));
        assert!(machine.is_set_back(0, &question) && !machine.is_set_back(0, &question[..CHALLENGE]));
        (5..=10).for_each(|_| _ = machine.number(0, &mut random));
        assert!(!machine.is_set_back(0, &question), "by now it has sent as much");

        prove(&mut asker, second * 6, 71, &mut random);
        let Verdict::Replayed(Some(value)) = asker.admit(second * 9, &packet(70, 1 << 40), &mut random) else {
            panic!()
        };
        assert!(machine.is_set_back(0, &asker.question(value, &packet(70, 1 << 40))), "its start was replaced");
    }

    /// Only one of two machines answers a challenge in time; the other one is known by its going on.
    #[test]
    fn a_start_that_never_proves_itself_beside_another_is_a_copy() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let (mut sentry, ms) = (Sentry::new(9), Duration::from_millis);
        prove(&mut sentry, Duration::ZERO, 70, &mut random);
        let mut verdicts = (1..30).map(|n| {
            assert_eq!(sentry.admit(ms(n * 100), &packet(70, n), &mut random), Verdict::Fresh);
            sentry.admit(ms(n * 100), &packet(71, n), &mut random)
        });
        assert!(verdicts.by_ref().take(20).all(|verdict| matches!(verdict, Verdict::Unproven(_))));
        assert!(verdicts.skip(1).all(|verdict| verdict == Verdict::Copied));

        let mut greet = |at, n| sentry.admit(at, &Envelope { version: OLDEST, ..packet(1000 + n, 1) }, &mut random);
        assert!((1..25).all(|n| matches!(greet(ms(9000 + n * 100), n), Verdict::Unproven(_))), "it alone is heard");
    }

    #[test]
    fn challenges_are_rare_and_end() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let mut sentry = Sentry::new(9);
        let ms = Duration::from_millis;
        let mut values = BTreeSet::new();
        let mut put = 0;
        for n in 0..1000 {
            if let Verdict::Unproven(Some(value)) = sentry.admit(ms(n), &packet(n, 1), &mut random) {
                put += 1;
                values.insert(value);
            }
        }
        assert_eq!((put, values.len()), (5, 1));
        let late = values.pop_first().unwrap();
        assert_eq!(sentry.answered(ms(2001), &packet(5, 2), &late), None);
    }

    #[test]
    fn numbers_end_with_the_boot() {
        let mut random = ChaCha12Rng::from_seed([1; 32]);
        let mut sentry = Sentry::new(9);
        assert_eq!(sentry.number(0, &mut random), (9, 1));
        assert_eq!(sentry.number(1, &mut random), (9, 1));
        sentry.sent.insert(0, PACKETS);
        let (boot, number) = sentry.number(0, &mut random);
        assert!(boot != 9 && number == 1);
        assert_eq!(sentry.number(1, &mut random), (boot, 1));
    }

    proptest! {
        /// Compares the window with a set of all numbers: none is accepted twice, and every new one is, unless it is
        /// too old.
        #[test]
        fn the_window_takes_every_number_once(steps in proptest::collection::vec((any::<bool>(), 0u64..5000), 1..400)) {
            let mut heard = Heard::new();
            let mut taken = BTreeSet::new();
            let mut top = 0u64;
            for (ahead, distance) in steps {
                let n = if ahead { top + distance } else { top.saturating_sub(distance) };
                let expected = n != 0 && (n > top || top - n < WINDOW) && !taken.contains(&n);
                prop_assert_eq!(heard.accept(n), expected, "{} of {}", n, top);
                if expected {
                    taken.insert(n);
                    top = top.max(n);
                }
            }
        }
    }
}
