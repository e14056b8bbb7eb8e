//! Metronome's own option in the arbiter's messages [QG-4.11].

use totem_core::quorum::arbiter::{Framing, Kind, Message, Vote};
use totem_core::wire::{NodeId, RingId};

#[test]
fn a_kept_vote_adds_an_empty_option_and_reads_back() {
    for kind in [Kind::VoteInfo, Kind::NodeListReply, Kind::AskForVoteReply, Kind::HeuristicsChangeReply] {
        let plain =
            Message { vote: Some(Vote::Ack), ring: Some(RingId::new(NodeId(1), 9)), ..Message::numbered(kind, 7) };
        let kept = Message { is_kept: true, ..plain.clone() };
        // The header has the kind and the length.
        assert_eq!(kept.encode()[6..], [&plain.encode()[6..], &19789_u16.to_be_bytes(), &[0, 0]].concat());
        let mut framing = Framing::default();
        for message in [kept, plain] {
            framing.push(&message.encode());
            assert_eq!(framing.next_message().unwrap(), Some(message));
        }
    }
}
