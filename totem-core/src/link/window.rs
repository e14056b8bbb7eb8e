//! Recognises duplicates and reassembles messages, for each sender [LK-6, LK-7].

use bytes::{Bytes, BytesMut};
use std::collections::BTreeMap;

use super::packet::Data;

/// Sequence numbers that are remembered.
const WINDOW: u16 = 4096;
/// Messages in reassembly at one time, per host. One is given up after so many others since its last fragment.
const BUFFERS: u64 = 32;
/// Longest message.
pub const MAX_MESSAGE: usize = 65536;
/// Most fragments of a message.
pub const MAX_FRAGMENTS: u8 = 254;

/// One bit per number modulo the window.
#[derive(Clone)]
struct Bits(Box<[u64; WINDOW as usize / 64]>);

impl Bits {
    fn new() -> Self {
        Bits(Box::new([0; WINDOW as usize / 64]))
    }

    fn at(s: u16) -> (usize, u64) {
        let bit = usize::from(s % WINDOW);
        (bit / 64, 1 << (bit % 64))
    }

    fn has(&self, s: u16) -> bool {
        let (word, mask) = Bits::at(s);
        self.0[word] & mask != 0
    }

    fn put(&mut self, s: u16, on: bool) {
        let (word, mask) = Bits::at(s);
        if on {
            self.0[word] |= mask;
        } else {
            self.0[word] &= !mask;
        }
    }

    fn clear(&mut self) {
        self.0.fill(0);
    }
}

/// Fragments of one message.
#[derive(Clone)]
struct Buffer {
    fragments: BTreeMap<u8, Bytes>,
    total: u8,
    compress: u8,
    bytes: usize,
    /// [`Window::arrivals`] at its last fragment.
    arrival: u64,
}

/// The numbers and fragments received from a host.
#[derive(Clone)]
pub(super) struct Window {
    top: u16,
    delivered: Bits,
    started: Bits,
    last_timed: Option<u16>,
    /// The number in the last timed ping on each link since the last reset.
    pinged: [Option<u16>; 8],
    /// Links on which data came since the last reset, a bit each.
    carried: u8,
    last_forced: Option<u16>,
    data_since_forced: bool,
    buffers: BTreeMap<u16, Buffer>,
    /// How many messages have begun to arrive.
    arrivals: u64,
}

/// Links are numbered 0 to 7.
fn bit(link: u8) -> u8 {
    1 << (link % 8)
}

/// A complete message, and how it was compressed.
pub(super) struct Reassembled {
    pub(super) message: Bytes,
    pub(super) compress: u8,
    pub(super) channel: i8,
}

impl Window {
    pub(super) fn new() -> Self {
        Window {
            top: 0,
            delivered: Bits::new(),
            started: Bits::new(),
            last_timed: None,
            pinged: [None; 8],
            carried: 0,
            last_forced: None,
            data_since_forced: false,
            buffers: BTreeMap::new(),
            arrivals: 0,
        }
    }

    pub(super) fn reset(&mut self, top: u16) {
        self.delivered.clear();
        self.started.clear();
        self.top = top;
        self.carried = 0;
        self.pinged = [None; 8];
        self.buffers.clear();
    }

    /// Whether number `s` was delivered already; moves the window [LK-6.3].
    fn seen(&mut self, s: u16) -> bool {
        if self.top == 0 {
            self.top = s;
        }
        let distance = s.wrapping_sub(self.top);
        let seen = match distance {
            0 | 61441.. => self.delivered.has(s),
            1..=WINDOW => {
                let mut n = self.top;
                while n != s {
                    n = n.wrapping_add(1);
                    self.delivered.put(n, false);
                    self.started.put(n, false);
                }
                self.top = s;
                false
            }
            _ => {
                self.delivered.clear();
                self.started.clear();
                self.top = s;
                false
            }
        };
        if !self.buffers.is_empty() {
            // The distance from the top says nothing about their age: a late packet from before a restart of the sender
            // moves that far ahead.
            self.buffers.retain(|number, buffer| self.started.has(*number) && self.arrivals - buffer.arrival < BUFFERS);
        }
        seen
    }

    /// The message was delivered.
    pub(super) fn mark_delivered(&mut self, s: u16) {
        self.delivered.put(s, true);
    }

    /// Takes a data packet. Returns the message if it is complete now.
    pub(super) fn take(&mut self, link: u8, data: &Data) -> Option<Reassembled> {
        self.data_since_forced = true;
        self.carried |= bit(link);
        self.arrivals += u64::from(!self.buffers.contains_key(&data.sequence));
        if self.seen(data.sequence) {
            return None;
        }
        if data.fragments == 1 && data.fragment <= 1 {
            let message = data.payload.clone();
            return Some(Reassembled { message, compress: data.compress, channel: data.channel });
        }
        let valid = (2..=MAX_FRAGMENTS).contains(&data.fragments) && (1..=data.fragments).contains(&data.fragment);
        if !valid || data.payload.is_empty() {
            return None;
        }
        if !self.buffers.contains_key(&data.sequence) {
            if self.started.has(data.sequence) {
                return None;
            }
            self.started.put(data.sequence, true);
            let fresh = Buffer {
                fragments: BTreeMap::new(),
                total: data.fragments,
                compress: data.compress,
                bytes: 0,
                arrival: 0,
            };
            self.buffers.insert(data.sequence, fresh);
        }
        let arrival = self.arrivals;
        let buffer = self.buffers.get_mut(&data.sequence)?;
        buffer.arrival = arrival;
        if buffer.fragments.contains_key(&data.fragment) {
            return None;
        }
        buffer.bytes += data.payload.len();
        if buffer.total != data.fragments || buffer.compress != data.compress || buffer.bytes > MAX_MESSAGE {
            self.buffers.remove(&data.sequence);
            return None;
        }
        buffer.fragments.insert(data.fragment, data.payload.clone());
        if buffer.fragments.len() < usize::from(buffer.total) {
            return None;
        }
        let buffer = self.buffers.remove(&data.sequence)?;
        let unit = buffer.fragments.values().next().map_or(0, Bytes::len);
        let last = buffer.fragments.len() - 1;
        let even = buffer.fragments.values().take(last).all(|f| f.len() == unit);
        let fits = buffer.fragments.values().last().is_some_and(|f| f.len() <= unit);
        if !even || !fits {
            return None;
        }
        let mut message = BytesMut::with_capacity(buffer.bytes);
        buffer.fragments.values().for_each(|f| message.extend_from_slice(f));
        Some(Reassembled { message: message.freeze(), compress: buffer.compress, channel: data.channel })
    }

    /// Takes the sequence number in a ping [LK-6.5]. A sender without one has just started. If data came over the same
    /// link before, this is a new start, even if the last one ended before it sent a ping with a number. Numbers that
    /// go back on one link also mean a new start, whose first pings were lost: its data would count as duplicates until
    /// it has reached the old numbers.
    pub(super) fn ping(&mut self, link: u8, s: u16, timed: bool) {
        if timed {
            let differs = self.last_timed.replace(s) != Some(s);
            let before = self.pinged[usize::from(link % 8)].replace(s);
            let went_back = before.is_some_and(|before| (1..WINDOW).contains(&before.wrapping_sub(s)));
            if went_back || (s == 0 && (differs || self.carried & bit(link) != 0)) {
                self.reset(0);
            }
            return;
        }
        if self.last_forced != Some(s) {
            self.last_forced = Some(s);
            if !std::mem::take(&mut self.data_since_forced) {
                self.reset(s);
            }
        }
        self.seen(s);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn data(sequence: u16, fragment: u8, fragments: u8, payload: &'static [u8]) -> Data {
        let payload = Bytes::from_static(payload);
        Data { sequence, compress: 0, broadcast: true, fragments, fragment, channel: 0, payload }
    }

    fn deliver(window: &mut Window, s: u16) -> bool {
        let whole = window.take(0, &data(s, 0, 1, b"x")).is_some();
        if whole {
            window.mark_delivered(s);
        }
        whole
    }

    /// The example in [LK-6.6].
    #[test]
    fn duplicates_are_told_from_news() {
        let mut window = Window::new();
        for (s, delivered) in [
            (100, true),
            (101, true),
            (100, false),
            (99, true),
            (99, false),
            (5000, true),
            (4500, true),
            (4500, false),
            (905, true),
            (903, true),
            (100, true),
            (8000, true),
            (12097, true),
            (8000, true),
            (8001, true),
            (65535, true),
            (1, true),
            (65535, false),
            (1, false),
            (2, true),
        ] {
            assert_eq!(deliver(&mut window, s), delivered, "{s}");
        }
    }

    #[test]
    fn a_restart_is_seen_by_a_ping_that_has_sent_nothing() {
        let mut window = Window::new();
        assert!(deliver(&mut window, 50));
        window.ping(0, 50, true);
        assert!(!deliver(&mut window, 50));
        window.ping(0, 0, true);
        assert!(deliver(&mut window, 50));
        window.ping(1, 0, true);
        assert!(!deliver(&mut window, 50));
        window.ping(0, 60, false);
        assert!(!deliver(&mut window, 50));
        window.ping(0, 61, false);
        window.ping(0, 62, false);
        assert!(deliver(&mut window, 50));
    }

    /// A node leaves right after its first message, and is back before its links are down here.
    #[test]
    fn a_restart_is_seen_although_the_first_incarnation_was_short() {
        let mut window = Window::new();
        window.ping(0, 0, true);
        window.ping(1, 0, true);
        assert!((1..20).all(|s| deliver(&mut window, s)));
        window.ping(0, 0, true);
        assert!(deliver(&mut window, 1));
        // The same ping over a slower link forgets nothing.
        window.ping(1, 0, true);
        assert!(!deliver(&mut window, 1));
        assert!(deliver(&mut window, 2));
    }

    #[test]
    fn fragments_in_any_order_make_a_message_once() {
        let mut window = Window::new();
        assert!(window.take(0, &data(7, 3, 3, b"e")).is_none());
        assert!(window.take(0, &data(7, 1, 3, b"ab")).is_none());
        assert!(window.take(0, &data(7, 1, 3, b"ab")).is_none());
        assert_eq!(&window.take(0, &data(7, 2, 3, b"cd")).unwrap().message[..], b"abcde");
        window.mark_delivered(7);
        assert!(window.take(0, &data(7, 1, 3, b"ab")).is_none());
        // Uneven fragments never make a message.
        assert!(window.take(0, &data(8, 1, 2, b"a")).is_none());
        assert!(window.take(0, &data(8, 2, 2, b"bc")).is_none());
        for bad in [data(9, 0, 2, b"a"), data(9, 3, 2, b"a"), data(9, 1, 0, b"a"), data(9, 255, 255, b"a")] {
            assert!(window.take(0, &bad).is_none());
        }
    }

    #[test]
    fn unfinished_messages_are_bounded() {
        let mut window = Window::new();
        for s in 1..=1000 {
            window.take(0, &data(s, 1, 2, b"a"));
            assert!(window.buffers.len() as u64 <= BUFFERS);
        }
    }

    #[test]
    fn a_late_packet_from_before_a_restart_does_not_hinder_reassembly() {
        let mut window = Window::new();
        window.ping(0, 0, true);
        assert!(deliver(&mut window, 2000));
        assert!(window.take(0, &data(5, 1, 2, b"ab")).is_none());
        assert_eq!(&window.take(0, &data(5, 2, 2, b"c")).unwrap().message[..], b"abc");
    }

    #[test]
    fn a_fragment_is_forgotten_before_its_number_is_used_again() {
        let mut window = Window::new();
        assert!(window.take(0, &data(5, 1, 2, b"ol")).is_none());
        (1..=16).for_each(|step| _ = deliver(&mut window, step * 4000));
        assert!(window.take(0, &data(5, 2, 2, b"w")).is_none());
        assert_eq!(&window.take(0, &data(5, 1, 2, b"ne")).unwrap().message[..], b"new");
    }
}
