//! Old and new formats together, and messages that cannot be read.

use super::golden::{orders, samples};
use super::*;

const STAMP: Stamp = Stamp { incarnation: 3, count: 9, safe: false };

fn introduction() -> Introduction {
    Introduction {
        incarnation: 3,
        release: "0.2.0".into(),
        oldest: 1,
        newest: 2,
        confirmed: 1,
        features: vec!["x".into()],
        reads_bulk: true,
        concurrent_transitions: true,
        ownership: true,
        inventory: true,
        quorums: Default::default(),
    }
}

#[test]
fn every_kind_round_trips_in_every_format() {
    for format in OLDEST..=NEWEST {
        for (kind, envelope) in samples() {
            let message = Message::First(envelope);
            let bytes = message.encode(STAMP, format);
            assert_eq!(
                Message::decode(&bytes, NEWEST),
                (Some(STAMP), Ok(message.clone())),
                "{kind} in format {format}"
            );
            let first = message.encode(STAMP, 1);
            let joins = ["hello", "noop", "vote", "no-vote", "join"]
                .iter()
                .any(|j| kind.starts_with(&format!("controller/{j}")));
            assert_eq!(bytes == first, format == 1 || joins, "{kind} in format {format}");
        }
    }
    for message in [
        Message::Introduction(introduction()),
        Message::Introduction(Introduction { ownership: false, ..introduction() }),
        Message::Introduction(Introduction { concurrent_transitions: false, ownership: false, ..introduction() }),
        Message::Introduction(Introduction {
            reads_bulk: false,
            concurrent_transitions: false,
            ownership: false,
            ..introduction()
        }),
        Message::Orders(orders()),
        Message::Confirmation(Confirmation { format: 2, without: vec!["n3".into()] }),
    ] {
        assert_eq!(Message::decode(&message.encode(STAMP, 1), NEWEST), (Some(STAMP), Ok(message)));
    }
}

#[test]
fn only_operations_of_other_nodes_are_left_unread() {
    let several = Message::Orders(orders()).encode(STAMP, NEWEST);
    assert_eq!(Message::order_header(&several), Some((STAMP, 2)));
    let mut orders = 0;
    for (format, (kind, envelope)) in (OLDEST..=NEWEST).flat_map(|f| samples().into_iter().map(move |s| (f, s))) {
        let receiver = match envelope {
            Envelope::Controller(controller::Receiver::Node(id), controller::Message::Invoke { .. }) => Some(id),
            _ => None,
        };
        let bytes = Message::First(envelope).encode(STAMP, format);
        assert_eq!(Message::order_header(&bytes), receiver.map(|to| (STAMP, to)), "{kind} in format {format}");
        orders += usize::from(receiver.is_some());
    }
    assert!(orders >= 2);
}

#[test]
fn only_elections_and_joins_stay_in_format_1() {
    let reads = |bytes: &[u8]| postcard::from_bytes::<(Stamp, Envelope)>(bytes).is_ok();
    for (kind, envelope) in samples() {
        let joins = envelope.is_election_or_join();
        let message = Message::First(envelope);
        assert!(reads(&message.encode(STAMP, 1)), "{kind}");
        assert_eq!(reads(&message.encode(STAMP, 2)), joins, "{kind}");
    }
    assert!(!reads(&Message::Introduction(introduction()).encode(STAMP, 1)));
    assert!(!reads(&Message::Confirmation(Confirmation { format: 2, without: Vec::new() }).encode(STAMP, 1)));
}

#[test]
fn a_longer_body_is_read_as_far_as_it_is_known() {
    let quorums = Quorums::default();
    let longer = framed(
        STAMP,
        "introduction",
        &(introduction(), true, true, true, true, quorums, "a field of the next release", 7),
    );
    assert_eq!(Message::decode(&longer, NEWEST).1, Ok(Message::Introduction(introduction())));
    let body = encoded(&(1u32, "two"));
    let mut fields = Fields(&body);
    assert_eq!(fields.first::<u32>(), Ok(1));
    assert_eq!(fields.next::<String>(), Ok(Some("two".into())));
    assert_eq!(fields.next::<u64>(), Ok(None), "an older sender has left it out");
}

#[test]
fn what_is_not_understood_has_a_name() {
    let unread = |bytes: &[u8]| Message::decode(bytes, NEWEST).1.expect_err("not to be read");
    assert_eq!(unread(&framed(STAMP, "lease", &7)), Unread::Kind("lease".into()));
    let newer = encoded(&(STAMP, FRAMED, Frame { format: 3, kind: "cib", body: b"x" }));
    assert_eq!(unread(&newer), Unread::Kind("cib in format 3".into()));
    assert_eq!(unread(&encoded(&(STAMP, 5u32, "whatever"))), Unread::Format);
    assert_eq!(unread(b""), Unread::Format);
    let endless = "\u{7}".repeat(100_000);
    std::assert_matches!(unread(&framed(STAMP, &endless, &7)), Unread::Kind(name) if name.len() <= MAX_NAME_LEN);
}

/// A message cut short anywhere is an error or, if only optional fields are missing, another message; it never panics.
#[test]
fn truncated_messages_are_reported() {
    for format in OLDEST..=NEWEST {
        for (kind, envelope) in samples() {
            let bytes = Message::First(envelope).encode(STAMP, format);
            for end in 0..bytes.len() {
                if let Err(Unread::Cut(named)) = Message::decode(&bytes[..end], NEWEST).1 {
                    assert!(kind.starts_with(&named), "{kind} is called {named}");
                }
            }
        }
    }
}

/// A message with any byte changed is another message or an error; it never panics.
#[test]
fn corrupt_messages_do_not_panic() {
    for format in OLDEST..=NEWEST {
        for (_, envelope) in samples() {
            let bytes = Message::First(envelope).encode(STAMP, format);
            for at in 0..bytes.len() {
                for flip in [0x01, 0x80, 0xff] {
                    let mut garbled = bytes.clone();
                    garbled[at] ^= flip;
                    let _ = Message::decode(&garbled, NEWEST);
                }
            }
        }
    }
}
