//! A term before members that do not keep the rules. Its ordinary life is tested with the services.

use super::note::{Entry, Kind, Note, Says};
use super::term::{Bounds, Step, Term};
use crate::wire::NodeId;
use bytes::Bytes;
use proptest::prelude::*;
use std::time::Duration;

const BOUNDS: Bounds = Bounds { datagram: 100, window: 4096, tick: Duration::from_millis(1) };

fn term(me: u32) -> Term {
    Term::new(7, NodeId(me), [NodeId(1), NodeId(2)].into_iter(), false)
}

/// Lets one speak, and the other hear it. Returns what the speaker has delivered.
fn talk(from: &mut Term, to: &mut Term) -> Vec<Bytes> {
    from.speak(Duration::ZERO, BOUNDS);
    let mut delivered = Vec::new();
    for step in from.steps.drain(..) {
        match step {
            Step::Send(_, datagram) => to.handle_note(Note::decoded(datagram).unwrap()),
            Step::Deliver(_, message) => delivered.push(message),
            Step::Stored(..) | Step::Repeat | Step::Handover => {}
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
        talk(&mut leader, &mut follower);
        talk(&mut follower, &mut leader);
        assert_eq!((talk(&mut leader, &mut term(2)).is_empty(), leader.stuck), (forgot, forgot));
    }
}

#[test]
fn no_more_than_a_window_is_sent_before_a_confirmation() {
    for me in [1, 2] {
        let mut term = term(me);
        term.submit(vec![0; 1 << 20].into(), BOUNDS);
        (0..3).for_each(|_| term.speak(Duration::ZERO, BOUNDS));
        assert_eq!(term.steps.len(), BOUNDS.window.div_ceil(44), "44 bytes of content fit into each");
    }
}

fn number() -> impl Strategy<Value = u64> {
    prop_oneof![8 => 0..6u64, 1 => u64::MAX - 1..=u64::MAX]
}

fn note() -> impl Strategy<Value = Note> {
    let kind = prop::sample::select(&[Kind::More, Kind::Last, Kind::Handover][..]);
    let entry = (1..3u32, kind).prop_map(|(node, kind)| Entry { member: NodeId(node), kind, bytes: "x".into() });
    let says = prop_oneof![
        number().prop_map(|stable| Says::Order { stable }),
        number().prop_map(|number| Says::Stored { number }),
        (number(), any::<bool>()).prop_map(|(holds, asks)| Says::Report { holds, digest: 0, asks }),
    ];
    (0..3u32, says, number(), prop::collection::vec(entry, 0..4)).prop_map(|(from, says, first, entries)| Note {
        from: NodeId(from),
        term: 7,
        says,
        first,
        entries,
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_datagram_makes_a_term_panic_or_spin(me in 1..3u32, notes in prop::collection::vec(note(), 0..30)) {
        let mut term = term(me);
        for (n, note) in (0..).zip(notes) {
            let now = Duration::from_millis(n);
            term.submit("own".into(), BOUNDS);
            term.handle_note(note);
            term.handle_timeout(now, n, BOUNDS);
            term.speak(now, BOUNDS);
            prop_assert!(term.poll_timeout().is_none_or(|at| at > now));
        }
    }
}
