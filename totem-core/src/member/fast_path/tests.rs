//! A term with misbehaving members. Normal operation is tested with the services.

use super::packet::{Body, Entry, Kind, Packet};
use super::term::{Bounds, Step, Term};
use crate::wire::NodeId;
use bytes::Bytes;
use proptest::prelude::*;
use std::time::Duration;

const BOUNDS: Bounds = Bounds { datagram: 100, window: 4096, tick: Duration::from_millis(1) };

fn term(me: u32) -> Term {
    Term::new(7, NodeId(me), [NodeId(1), NodeId(2)].into_iter(), false)
}

/// Flushes one member's datagrams to the other. Returns what the sender has delivered.
fn exchange(from: &mut Term, to: &mut Term) -> Vec<Bytes> {
    from.flush(Duration::ZERO, BOUNDS);
    let mut delivered = Vec::new();
    for step in from.steps.drain(..) {
        match step {
            Step::Send(node, packet) => to.handle_packet(Packet::decoded(packet.encoded(node)).unwrap()),
            Step::Deliver(_, message) => delivered.push(message),
            Step::Stored(..) | Step::Retransmit | Step::Handover => {}
        }
    }
    delivered
}

/// [SV-18.4] 1
#[test]
fn a_leader_that_has_forgotten_what_it_ordered_delivers_nothing() {
    let mut follower = term(2);
    for (message, forgot) in [("first", false), ("again", true)] {
        let mut leader = term(1);
        leader.submit(message.into(), BOUNDS);
        exchange(&mut leader, &mut follower);
        exchange(&mut follower, &mut leader);
        assert_eq!((exchange(&mut leader, &mut term(2)).is_empty(), leader.stuck), (forgot, forgot));
    }
}

/// A leader's message becomes stable at this time. Returns how many datagrams the leader has sent for it.
fn round(leader: &mut Term, follower: &mut Term, now: Duration) -> usize {
    leader.submit("own".into(), BOUNDS);
    let mut sent = 0;
    for _ in 0..2 {
        leader.flush(now, BOUNDS);
        for step in leader.steps.drain(..) {
            if let Step::Send(_, packet) = step {
                follower.handle_packet(packet);
                sent += 1;
            }
        }
        exchange(follower, leader);
    }
    sent
}

#[test]
fn a_term_in_which_nothing_waits_has_no_timer() {
    let (mut leader, mut follower) = (term(1), term(2));
    leader.submit("own".into(), BOUNDS);
    exchange(&mut leader, &mut follower);
    exchange(&mut follower, &mut leader);
    assert!(leader.poll_timeout().is_some() && follower.poll_timeout().is_some());
    exchange(&mut leader, &mut follower);
    exchange(&mut follower, &mut leader);
    assert_eq!((leader.poll_timeout(), follower.poll_timeout()), (None, None));
}

/// [SV-18.2] rule 4
#[test]
fn a_leader_that_sends_alone_says_what_is_stable_beside_its_entries() {
    let (mut leader, mut follower) = (Term::new(7, NodeId(1), [NodeId(2)].into_iter(), true), term(2));
    let sent: Vec<_> = (0..100).map(|n| round(&mut leader, &mut follower, Duration::from_micros(130) * n)).collect();
    assert!(sent[..10] == [2; 10] && sent[20..] == [1; 80], "{sent:?}");
    follower.steps.clear();
    assert!(follower.end().len() <= 4, "it has delivered all but the last half millisecond");
}

#[test]
fn no_more_than_a_window_is_sent_before_a_confirmation() {
    for me in [1, 2] {
        let mut term = term(me);
        term.submit(vec![0; 1 << 20].into(), BOUNDS);
        (0..3).for_each(|_| term.flush(Duration::ZERO, BOUNDS));
        assert_eq!(term.steps.len(), BOUNDS.window.div_ceil(44), "44 bytes of content fit into each");
    }
}

fn number() -> impl Strategy<Value = u64> {
    prop_oneof![8 => 0..6u64, 1 => u64::MAX - 1..=u64::MAX]
}

fn packet() -> impl Strategy<Value = Packet> {
    let kind = prop::sample::select(&[Kind::More, Kind::Last, Kind::Handover][..]);
    let entry = (1..3u32, kind).prop_map(|(node, kind)| Entry { member: NodeId(node), kind, bytes: "x".into() });
    let body = prop_oneof![
        number().prop_map(|stable| Body::Order { stable }),
        number().prop_map(|number| Body::Stored { number }),
        (number(), any::<bool>()).prop_map(|(holds, asks)| Body::Report { holds, digest: 0, asks }),
    ];
    (0..3u32, body, number(), prop::collection::vec(entry, 0..4)).prop_map(|(from, body, first, entries)| Packet {
        from: NodeId(from),
        term: 7,
        body,
        first,
        entries,
    })
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(256))]

    #[test]
    fn no_datagram_makes_a_term_panic_or_spin(me in 1..3u32, notes in prop::collection::vec(packet(), 0..30)) {
        let mut term = term(me);
        for (n, packet) in (0..).zip(notes) {
            let now = Duration::from_millis(n);
            term.submit("own".into(), BOUNDS);
            term.handle_packet(packet);
            term.handle_timeout(now, n, BOUNDS);
            term.flush(now, BOUNDS);
            prop_assert!(term.poll_timeout().is_none_or(|at| at > now));
        }
    }
}
