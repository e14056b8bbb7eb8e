//! Finds the MTU of paths, and computes how much data fits into a packet [LK-11].

use std::net::IpAddr;

use super::packet::PING_LEN;

/// Most probes of one search.
const ATTEMPTS: u32 = 30;
/// Largest packet that is tried: the length of an IP packet has 16 bits (RFC 791).
pub(super) const LARGEST: u32 = 65535;

/// The bytes that encryption and headers add.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Overhead {
    salt: u32,
    hash: u32,
    block: u32,
}

impl Overhead {
    /// Bytes before and after the data, and the block size to which a packet is padded (0 for none).
    pub(super) fn new(salt: u32, hash: u32, block: u32) -> Self {
        Overhead { salt, hash, block }
    }

    /// Payload bytes that fit into `capacity` bytes of a UDP datagram.
    pub(super) fn data(self, capacity: u32) -> u32 {
        let inside = capacity.saturating_sub(self.salt + self.hash);
        let header = PING_LEN as u32;
        match inside.checked_rem(self.block) {
            None => inside.saturating_sub(header),
            Some(rest) => (inside - rest).saturating_sub(1 + header),
        }
    }

    /// Bytes on the wire of `clear` bytes.
    fn wire(self, clear: u32) -> u32 {
        let padding = clear.checked_rem(self.block).map_or(0, |rest| self.block - rest);
        self.salt + self.hash + clear + padding
    }

    /// The probe for a data MTU: its size as an IP packet with `path` bytes of headers, and before encryption.
    pub(super) fn probe(self, data: u32, path: u32) -> (u32, u32) {
        let clear = data + PING_LEN as u32;
        (self.wire(clear) + path, clear)
    }

    /// The smallest data MTU that any link may have.
    pub(super) fn minimum(self) -> u32 {
        // Subtracts the IPv6 header and the largest header of any transport.
        self.data(576 - 40 - 28)
    }

    /// The value for a link before anything was discovered.
    pub(super) fn initial(self, address: IpAddr) -> u32 {
        self.data(if address.is_ipv4() { 576 - 28 } else { 1280 - 48 })
    }
}

/// Bytes of the IP and UDP headers.
pub(super) fn path_overhead(address: IpAddr) -> u32 {
    if address.is_ipv4() { 28 } else { 48 }
}

/// The next step of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// A probe of `clear` bytes that says it is `size` bytes as an IP packet.
    Probe { size: u32, clear: u32 },
    /// Found: the link's data MTU.
    Found(u32),
    /// Given up.
    Failed,
}

/// One search on one link.
#[derive(Clone, Debug)]
pub(super) struct Search {
    overhead: Overhead,
    path: u32,
    good: u32,
    bad: u32,
    current: u32,
    largest: u32,
    attempts: u32,
}

impl Search {
    /// Begins a search with the largest packet for the interface. A ping is known to arrive.
    pub(super) fn begin(overhead: Overhead, address: IpAddr, largest: u32) -> (Search, Step) {
        // Loopback takes one byte more than an IP packet can have.
        let (path, largest) = (path_overhead(address), largest.min(LARGEST));
        let good = overhead.wire(PING_LEN as u32) + path;
        let mut search = Search { overhead, path, good, bad: 0, current: largest, largest, attempts: 0 };
        let step = search.probe();
        (search, step)
    }

    /// Size of the probe that is in flight.
    pub(super) fn size(&self) -> u32 {
        self.current
    }

    fn probe(&mut self) -> Step {
        if self.attempts >= ATTEMPTS {
            return Step::Failed;
        }
        self.attempts += 1;
        let (size, clear) = self.overhead.probe(self.overhead.data(self.current.saturating_sub(self.path)), self.path);
        self.current = size;
        Step::Probe { size, clear }
    }

    fn halve(&mut self) -> Step {
        self.current = u32::midpoint(self.good, self.bad);
        self.probe()
    }

    /// The system refused to send the probe. It may have said which size it accepts.
    pub(super) fn refused(&mut self, system_mtu: Option<u32>) -> Step {
        match system_mtu {
            Some(mtu) => {
                self.bad = mtu + 1;
                self.current = mtu;
                self.probe()
            }
            None => self.unanswered(),
        }
    }

    /// There was no answer, or one for another size.
    pub(super) fn unanswered(&mut self) -> Step {
        self.bad = self.current;
        self.halve()
    }

    /// Repeats the probe with a longer timeout.
    pub(super) fn again(&mut self) -> Step {
        self.probe()
    }

    /// The probe arrived.
    pub(super) fn answered(&mut self) -> Step {
        let (current, bad, block, largest) = (self.current, self.bad, self.overhead.block, self.largest);
        let found = if block == 0 {
            current == largest || bad == current + 1 || bad == self.good
        } else {
            current + block >= largest || (bad != 0 && bad <= current + block)
        };
        if found {
            return Step::Found(self.overhead.data(current - self.path));
        }
        self.good = current;
        if self.bad == 0 {
            // No size has failed yet, so the largest is tried.
            self.bad = largest;
        }
        self.halve()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Cipher, Crypto, Hash};
    use crate::link::{Guard, Protection};
    use bytes::Bytes;

    const CLEAR: Overhead = Overhead { salt: 0, hash: 0, block: 0 };

    fn overhead(cipher: Cipher, hash: Hash) -> Overhead {
        let protection = Protection::new(Crypto { cipher, hash }, Bytes::from(vec![1; 128])).unwrap();
        Guard::from(protection).overhead()
    }

    /// The table of [LK-11.2]: data on 1500 bytes, initial, minimum.
    #[test]
    fn what_fits() {
        let ip: IpAddr = "10.0.0.1".parse().unwrap();
        let row = |o: Overhead| (o.data(1472), o.initial(ip), o.minimum());
        assert_eq!(row(CLEAR), (1446, 522, 482));
        assert_eq!(row(overhead(Cipher::None, Hash::Sha256)), (1414, 490, 450));
        assert_eq!(row(overhead(Cipher::None, Hash::Sha512)), (1382, 458, 418));
        assert_eq!(row(overhead(Cipher::Aes128, Hash::Md5)), (1413, 485, 437));
        assert_eq!(row(overhead(Cipher::Aes192, Hash::Sha1)), (1397, 485, 437));
        assert_eq!(row(overhead(Cipher::Aes256, Hash::Sha256)), (1397, 469, 421));
        assert_eq!(row(overhead(Cipher::Aes256, Hash::Sha384)), (1381, 453, 405));
        assert_eq!(row(overhead(Cipher::Aes256, Hash::Sha512)), (1365, 437, 389));
    }

    /// Sizes tried on an interface of 1500 whose path drops everything above `limit`.
    fn search(overhead: Overhead, limit: u32) -> (Vec<u32>, u32) {
        let ip: IpAddr = "10.0.0.1".parse().unwrap();
        let (mut search, mut step) = Search::begin(overhead, ip, LARGEST);
        let mut sizes = Vec::new();
        loop {
            match step {
                Step::Probe { size, .. } => {
                    sizes.push(size);
                    step = if size > 1500 {
                        search.refused(Some(1500))
                    } else if size > limit {
                        search.unanswered()
                    } else {
                        search.answered()
                    };
                }
                Step::Found(mtu) => return (sizes, mtu),
                Step::Failed => panic!("{sizes:?}"),
            }
        }
    }

    #[test]
    fn the_search_takes_the_steps_of_the_original() {
        let clear = CLEAR;
        assert_eq!(search(clear, 1500), (vec![65535, 1500], 1446));
        let black_hole = [65535, 1500, 777, 1138, 1319, 1228, 1183, 1205, 1194, 1199, 1202, 1200, 1201, 1200];
        assert_eq!(search(clear, 1200), (black_hole.to_vec(), 1146));
        let crypt = overhead(Cipher::Aes256, Hash::Sha256);
        let sizes = vec![65532, 1500, 796, 1148, 1324, 1228, 1180, 1196, 1212, 1196];
        assert_eq!(search(crypt, 1200), (sizes, 1093));
    }

    #[test]
    fn the_first_probe_on_loopback_can_be_sent() {
        let (search, _) = Search::begin(Overhead::new(0, 0, 0), IpAddr::from([127, 0, 0, 1]), 65_536);
        assert_eq!(search.size(), 65_535);
    }
}
