//! What the models leave out: the stored form, a node without a watchdog, and clocks that jump.

use super::{Declaration, Declarations, Message, Output, ResetTime, Stored, Votes, Waits};
use std::time::Duration;

const fn time(seconds: u64, total_ms: u64) -> ResetTime {
    ResetTime { seconds, total: Some(Duration::from_millis(total_ms)) }
}

const SHORT: ResetTime = time(10, 13_250);
const LONG: ResetTime = time(10, 20_000);
const SLOW_DEVICE: ResetTime = time(30, 33_000);

/// One of two nodes with an arbiter.
struct Node {
    declarations: Declarations,
    disk: Stored,
}

impl Node {
    fn boot(id: u32, disk: Stored) -> Node {
        let mut declarations = Declarations::new(id, disk.clone());
        declarations.set_votes(Votes { nodes: [(1, 1), (2, 1)].into(), device: 1, expected: 0 });
        Node { declarations, disk }
    }

    /// Stores all that is due, and returns the messages.
    fn drain(&mut self) -> Vec<Message> {
        let mut sent = Vec::new();
        while let Some(output) = self.declarations.poll_output() {
            match output {
                Output::Broadcast(message) => sent.push(message),
                Output::Store(stored) => {
                    self.disk = stored.clone();
                    self.declarations.handle_stored(stored);
                }
            }
        }
        sent
    }

    /// The first step may only store a limit.
    fn declare(&mut self, declaration: Declaration) -> Vec<Message> {
        let step = |_| {
            self.declarations.declare(declaration);
            self.drain()
        };
        (0..2).flat_map(step).collect()
    }

    /// The peer stores what this node has sent, and acknowledges it.
    fn tell_peer(&mut self, sent: &[Message]) {
        let mut peer = Node::boot(2, Stored::default());
        sent.iter().for_each(|message| peer.declarations.handle_message(1, message));
        peer.drain().iter().for_each(|message| self.declarations.handle_message(2, message));
        self.drain();
    }
}

fn limited(time: ResetTime) -> Node {
    let mut node = Node::boot(1, Stored::default());
    node.declare(Declaration::Limited(time));
    node
}

#[test]
fn the_stored_form_keeps_totals_and_the_limit() {
    let mut node = limited(SHORT);
    node.declare(Declaration::Limited(LONG));
    let text = r#"{"declarations":{"1":[[0,2],{"Given":10}]},"totals":{"1":20000},"limit":[[0,0],10,13250]}"#;
    assert_eq!(serde_json::to_string(&node.disk).unwrap(), text);
    assert_eq!(serde_json::from_str::<Stored>(text).unwrap(), node.disk);
}

#[test]
fn a_declaration_of_the_last_release_limits_only_the_device() {
    let table = serde_json::from_str(r#"{"1":[[4,1],{"Given":10}]}"#).unwrap();
    let declarations = Declarations::new(1, Stored::default().merged(&table));
    assert!(declarations.is_bound());
    assert_eq!([LONG, SLOW_DEVICE].map(|it| declarations.allowed(it)), [LONG.total, None]);
}

#[test]
fn a_longer_time_counts_once_the_peer_has_stored_it() {
    for (longer, meanwhile) in [(LONG, SHORT.total), (SLOW_DEVICE, None)] {
        let mut node = limited(SHORT);
        let sent = node.declare(Declaration::Limited(longer));
        assert_eq!(node.declarations.allowed(longer), meanwhile);
        assert_eq!(Declarations::new(1, node.disk.clone()).allowed(longer), meanwhile, "after a reboot");
        node.tell_peer(&sent);
        assert_eq!(node.declarations.allowed(longer), longer.total);
    }
}

#[test]
fn a_shorter_time_binds_at_once_and_is_declared_when_it_is_stored() {
    let mut node = limited(LONG);
    node.declarations.declare(Declaration::Limited(SHORT));
    assert_eq!(node.declarations.allowed(LONG), SHORT.total);
    assert_eq!(node.drain(), []);
    node.declarations.declare(Declaration::Limited(SHORT));
    assert_eq!(node.declarations.of(1), Some(Declaration::Limited(SHORT)));
}

#[test]
fn a_node_that_has_given_up_its_watchdog_boots_unbound() {
    let mut node = limited(SHORT);
    let sent = node.declare(Declaration::Unlimited(Some(SHORT)));
    node.tell_peer(&sent);
    assert!(!node.declarations.is_bound() && Declarations::new(1, node.disk.clone()).is_bound());
    let sent = node.declare(Declaration::NoWatchdog);
    assert!(Declarations::new(1, node.disk.clone()).is_bound(), "a confirmation could bring back its time");
    node.tell_peer(&sent);
    node.declare(Declaration::NoWatchdog);
    assert!(!Declarations::new(1, node.disk).is_bound());
}

#[test]
fn a_clock_that_jumps_forward_shortens_a_wait_by_one_step() {
    let (mut waits, wait, ms) = (Waits::default(), Duration::from_secs(10), Duration::from_millis);
    waits.handle_time(ms(1000));
    waits.handle_request(2);
    waits.handle_time(ms(2000));
    assert_eq!([2, 3].map(|node| waits.end(node, wait)), [ms(11_000), ms(10_000)]);
    waits.handle_time(ms(62_000));
    assert_eq!([2, 3].map(|node| waits.end(node, wait)), [ms(69_900), ms(68_900)]);
    waits.handle_acknowledgement(ms(62_000));
    assert!(!waits.has_passed(waits.end(2, wait)));
}

#[test]
fn a_wait_needs_a_new_request_after_a_silent_member_has_left() {
    let (mut waits, end) = (Waits::default(), Duration::from_secs(1));
    waits.handle_join([2]);
    waits.handle_acknowledgement(end);
    waits.stop_awaiting(2);
    assert!(!waits.has_passed(end));
    waits.handle_acknowledgement(end);
    assert!(waits.has_passed(end));
}
