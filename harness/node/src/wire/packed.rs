//! Long messages, compressed.
//!
//! A sender transmits each datagram to every member, and orders, results and whole copies of the CIB repeat themselves.
//! The body of a message of the kind `packed` is a [`Packed`]. It holds the message that it stands for, stamp included,
//! as one block of LZ4.

use super::{Stamp, block, framed};
use serde::{Deserialize, Serialize};

/// The name of the kind.
pub(super) const KIND: &str = "packed";

/// Shorter messages fill no datagram, and gain nothing.
const MIN_LEN: usize = 1024;
/// Longer ones are neither packed nor unpacked. It is the longest message that a copy of the CIB reads.
const MAX_LEN: usize = 256 << 20;
/// The maximum compression ratio: one byte adds at most this much to a length (LZ4 Block Format Description).
const BEST_RATIO: usize = 255;

/// A message in compressed form.
#[derive(Serialize, Deserialize)]
pub(super) struct Packed<'a> {
    /// The node for which it has orders, if it has nothing else. Others need not unpack it.
    pub(super) orders_for: Option<u32>,
    /// Bytes of the message.
    length: usize,
    #[serde(borrow, serialize_with = "block::serialize")]
    block: &'a [u8],
}

impl Packed<'_> {
    /// The bytes of the message; `None` if the block is damaged.
    pub(super) fn unpack(&self) -> Option<Vec<u8>> {
        if self.length > MAX_LEN.min(self.block.len().saturating_mul(BEST_RATIO)) {
            return None;
        }
        lz4_flex::block::decompress(self.block, self.length).ok().filter(|message| message.len() == self.length)
    }
}

/// An encoded message in packed form, or as it is if that gains nothing.
pub(super) fn pack(stamp: Stamp, orders_for: Option<u32>, message: Vec<u8>) -> Vec<u8> {
    if !(MIN_LEN..=MAX_LEN).contains(&message.len()) {
        return message;
    }
    let block = &lz4_flex::block::compress(&message);
    let packed = framed(stamp, KIND, &Packed { orders_for, length: message.len(), block });
    if packed.len() < message.len() { packed } else { message }
}

#[cfg(test)]
mod tests {
    use super::super::golden::orders;
    use super::super::{Envelope, Message, NEWEST, Orders, Unread};
    use super::*;

    const STAMP: Stamp = Stamp { incarnation: 3, count: 9, safe: true };

    fn of_cib(bytes: impl IntoIterator<Item = u8>) -> Message {
        Message::First(Envelope::Cib(bytes.into_iter().collect()))
    }

    fn results() -> Message {
        of_cib((0..100).flat_map(|n| format!("<lrm_resource id='s{n}' type='Dummy'/>").into_bytes()))
    }

    fn many_orders() -> Message {
        Message::Orders(Orders { all: vec![orders().all[0].clone(); 20], ..orders() })
    }

    #[test]
    fn long_messages_shrink_and_come_back() {
        for format in 1..=NEWEST {
            for message in [results(), many_orders(), of_cib(vec![b' '; 1 << 20])] {
                let packed = message.encode_packed(STAMP, format);
                assert!(packed.len() < message.encode(STAMP, format).len() / 3);
                assert_eq!(Message::decode(&packed, NEWEST), (Some(STAMP), Ok(message)));
            }
        }
    }

    /// Another version of the compressor may write other bytes. These must always be read.
    #[test]
    fn a_pinned_message_is_read() {
        let frame = b"\x03\x09\x01\x04\x02\x06packed\x22\x00\xdb\x0f\x1e";
        let block = b"\xcf\x03\x09\x01\x04\x02\x03cib\xd0\x0fx\x01\x00\xff\xff\xff\xff\xff\xff\xff\xbd\x60xxxxxx";
        assert_eq!(Message::decode(&[&frame[..], block].concat(), NEWEST), (Some(STAMP), Ok(of_cib([b'x'; 2000]))));
    }

    #[test]
    fn what_gains_nothing_stays_as_it_is() {
        let noise = std::iter::successors(Some(1_u32), |n| Some(n.wrapping_mul(1_664_525).wrapping_add(1)));
        for message in [of_cib([b' '; 400]), of_cib(noise.map(|n| (n >> 24) as u8).take(2000))] {
            assert_eq!(message.encode_packed(STAMP, NEWEST), message.encode(STAMP, NEWEST));
        }
    }

    #[test]
    fn orders_are_unpacked_only_by_their_node() {
        let packed = many_orders().encode_packed(STAMP, NEWEST);
        assert_eq!(Message::order_header(&packed), Some((STAMP, 2)));
        assert_eq!(Message::order_header(&results().encode_packed(STAMP, NEWEST)), None);
    }

    #[test]
    fn a_wrong_length_and_a_second_layer_are_refused() {
        let read = |inner: &[u8], length| {
            let block = &lz4_flex::block::compress(inner);
            Message::decode(&framed(STAMP, KIND, &Packed { orders_for: None, length, block }), NEWEST).1
        };
        let (plain, packed) = (results().encode(STAMP, NEWEST), results().encode_packed(STAMP, NEWEST));
        assert_eq!(read(&plain, plain.len()), Ok(results()));
        for length in [0, plain.len() - 1, plain.len() + 1, MAX_LEN, usize::MAX] {
            assert_eq!(read(&plain, length), Err(Unread::Cut(KIND.into())), "{length}");
        }
        assert_eq!(read(&packed, packed.len()), Err(Unread::Kind(KIND.into())));
    }

    #[test]
    fn a_damaged_block_keeps_its_stamp() {
        let packed = results().encode_packed(STAMP, NEWEST);
        for (at, flip) in (3..packed.len()).flat_map(|at| [0x01, 0x80, 0xff].map(|flip| (at, flip))) {
            let mut garbled = packed.clone();
            garbled[at] ^= flip;
            assert_eq!(Message::decode(&garbled, NEWEST).0, Some(STAMP));
        }
    }
}
