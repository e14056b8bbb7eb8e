//! A reusable buffer for large packets.
//!
//! If each had its own, the allocator would give it back to the system after every burst, and the next burst would pay
//! for each page again.

use crate::link::packet::{Body, Packet};
use bytes::{Bytes, BytesMut};

/// Packets with less content have memory of their own.
const LARGE: usize = 4096;
/// The block grows until a burst fits, but not beyond this.
const MOST: usize = 2 << 20;

#[derive(Clone, Default)]
pub(super) struct Block {
    /// What is not handed out.
    free: BytesMut,
    size: usize,
}

impl Block {
    /// As [`Packet::encode`].
    pub(super) fn encode(&mut self, packet: &Packet) -> Bytes {
        let len = match &packet.body {
            Body::Data(data) if data.payload.len() >= LARGE => packet.encoded_len(),
            _ => return packet.encode(),
        };
        // All of it is free again when the earlier packets have left.
        let _ = self.free.try_reclaim(self.size);
        if self.free.capacity() < len {
            self.size = MOST.min(2 * self.size).max(len);
            self.free = BytesMut::with_capacity(self.size);
        }
        packet.put(&mut self.free);
        self.free.split().freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::packet::{Data, VERSION};
    use crate::wire::NodeId;

    fn packet(fill: u8) -> Packet {
        let payload = vec![fill; 60_000].into();
        let data = Data { sequence: 1, compress: 0, broadcast: false, fragments: 1, fragment: 0, channel: 0, payload };
        Packet { from: NodeId(1), max_version: VERSION, body: Body::Data(data) }
    }

    #[test]
    fn bursts_use_the_same_memory_and_packets_that_are_kept_stay_whole() {
        let mut block = Block::default();
        let mut burst = |count| (0..count).map(|fill| block.encode(&packet(fill))).collect::<Vec<_>>();
        let places = [(); 4].map(|()| burst(10).iter().map(|bytes| bytes.as_ptr()).collect::<Vec<_>>());
        assert_eq!(places[2], places[3]);
        assert!(burst(200).into_iter().eq((0..200).map(|fill| packet(fill).encode())));
        assert_eq!(block.size, MOST);
    }
}
