//! Group communication without I/O: ring membership, total order, quorum, process groups, links.
//!
//! The Totem single-ring protocol as Corosync 3.1 speaks it, byte for byte, as state machines: a [`member::Member`] is
//! one node of a cluster and a full peer of real daemons; [`ring::Ring`] is the total order and membership alone. Nothing
//! here opens a socket, reads a clock or starts a thread. You provide datagrams, the time, and a place to keep one number,
//! and get ordered messages, configuration changes and quorum, the same on every member. Equal inputs give equal outputs.
//!
//! ```toml
//! [dependencies]
//! bytes = "1"
//! totem-core = "0.3"
//! ```
//!
//! ```
//! use bytes::Bytes;
//! use std::time::Duration;
//! use totem_core::groups::GroupName;
//! use totem_core::member::{Config, Identity, LinkIx, Member, Output};
//! use totem_core::ring::Guarantee;
//! use totem_core::wire::NodeId;
//!
//! // two nodes, and a "network" that hands every datagram over at once
//! let nodes = [NodeId(1), NodeId(2)];
//! let config = Config::for_nodes(&nodes);
//! let mut now = Duration::ZERO;
//! let mut members: Vec<Member> =
//!     nodes.iter().map(|&n| Member::new(config.clone(), Identity::new(n, 7), now).unwrap()).collect();
//! let group = GroupName::new("greetings").unwrap();
//! for member in &mut members {
//!     member.join(group.clone()).unwrap();
//! }
//!
//! let (mut heard, mut sent) = (Vec::new(), false);
//! while heard.len() < 2 {
//!     for i in 0..2 {
//!         while let Some(output) = members[i].poll_output() {
//!             match output {
//!                 Output::Transmit { to, datagram, .. } => {
//!                     let to = config.peers.iter().position(|p| p.addresses[0] == to).unwrap();
//!                     members[to].handle_datagram(now, LinkIx(0), config.peers[i].addresses[0], datagram);
//!                 }
//!                 // both are in the group, at the same place in the order of messages
//!                 Output::Group(change) if change.members.len() == 2 && !sent => {
//!                     members[i].send(&group, Bytes::from("hello"), Guarantee::Agreed).unwrap();
//!                     sent = true;
//!                 }
//!                 Output::Message { from, payload, .. } => heard.push((from, payload)),
//!                 _ => {}
//!             }
//!         }
//!     }
//!     now = members.iter().filter_map(Member::poll_timeout).min().unwrap().max(now);
//!     for member in &mut members {
//!         if member.poll_timeout().is_some_and(|at| at <= now) {
//!             member.handle_timeout(now);
//!         }
//!     }
//! }
//! assert_eq!(heard[0], heard[1]);
//! ```
//!
//! # The drain rule
//!
//! After every `handle_*` (and every request): take [`poll_output`](member::Member::poll_output) until `None`, in order, then
//! read [`poll_timeout`](member::Member::poll_timeout) again. An output that must be durable comes before those that rely on it.
//!
//! # What differs from Corosync, and why
//!
//! On the wire, all of this looks like valid messages.
//!
//! | What | Corosync | Here | Why |
//! |---|---|---|---|
//! | a node's own multicasts and tokens | travel through a socket | are passed back internally | no system calls, no loss |
//! | token of another ring | may move counters and the release point before it is dropped | is dropped first | a late token must not disturb a ring |
//! | copy of a token already seen | may free messages | does not | a message is freed only when two different tokens showed it everywhere |
//! | join with nothing new in its lists | GATHER starts again | it does not | two nodes that do not believe each other's failed lists would answer each other for ever |
//! | join outside of GATHER that equals this node's lists | may create a commit token at once | waits for GATHER | the agreement was from an earlier attempt |
//! | late message or merge detect of an older ring, by a member of this one | GATHER | ignored | a member cannot be in an older ring any more |
//! | ordinary messages with the id of a ring that was never installed | stored | dropped | they would mix with the stored messages of the old ring |
//! | datagrams with nodes that are not in the node list, impossible ring sequences | processed | refused and counted | other programs must not disturb a ring |
//! | recovery counters after a failed recovery | keep their values | start at 0 | the next recovery must not be cut short |
//! | messages of synchronisation left in the queue | wait for the next ring change | are sent first afterwards | they arrive, and others see no difference |
//! | fragments of both queues | share one numbering | one each | a split message is never continued before its start |
//! | a message that is half sent when nodes join | is lost for them, and also whole messages in the same packets | is sent again from its beginning | every member of a configuration delivers the same |
//! | interface change during recovery | old counters are lost | are restored first | as for every other way out of recovery |
//! | pause of the process | waiting datagrams are read and dropped | joins that are passed in with the time of waking are dropped | the core has no sockets |
//! | messages marked safe | delivered like agreed ones | delivered when two tokens have shown that every member has them, or after the transitional change | the effects of a safe message cannot be lost with a node; on the wire there is no difference |
//! | limits of flow control | `window_size` and `max_messages` on every ring | up to 16 times as much where every member's last join was this engine's (four bytes behind its lists, which daemons ignore, say how much the sender takes) and the administrator set neither: what receive buffers hold, and a line carries in a small part of the token timeout | fewer rotations for the same bytes |
//! | sync messages in the other byte order | cannot be read | can be read | it does no harm |
//! | change of keys with a full send queue | fast nodes forget the old keys while slow ones still use them, which changes the membership | a node uses the new keys when all nodes that it reaches do, and forgets the old ones when none of them uses them any more | an administrator's reload must not break the ring |
//! | change of keys with `crypto_model: metronome` | (does not exist there) | a node changes when all nodes that it reaches have announced the same key. If one has another key, or announces none within 10 s, the old one stays. The old one expires 10 s after the change | a node that did not get the new key file must not be cut off |
//! | a preferred link that comes back, in passive mode | takes over at once, although its next failure is noticed only after up to ten times the timeout. So a link that goes up and down causes new rings | takes over when its timeout is back to normal, 9 s after it went down, unless the others are no better | a second link is there so that faults of one link have no effect |
//! | a search for the path's MTU that finds less than before | is believed; if the MTU is too small for a link, that is unusable until the next search, 30 s later | is repeated before it is believed, and again soon while the link is unusable | lost probes look like a smaller MTU, and a link that answers must not be given up for them |
//! | commit tokens with too many members, or not this node's turn | processed | refused | bad input |
//! | highest expected votes with `expected_votes_tracking` | the file always has 0, which is a bug | is kept across restarts | as documented |
//! | a quorum device's arbiter | with TLS where the arbiter has it; `tls: required` insists | never with TLS: an arbiter that insists is told so in the log and not used, `tls: required` is refused when the configuration is read | certificates of NSS data bases are not read |
//! | `corosync-notifyd` | names of members by reverse look-up; programs that connect; SNMP and D-Bus | addresses, as with `-n`; the nodes, quorum and links only; `-s`, `-m`, `-d` are refused | no other subsystem is needed |

#![forbid(unsafe_code)]
#![warn(missing_docs, unreachable_pub)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

pub mod config;
pub mod control;
pub mod groups;
pub mod link;
pub mod member;
pub mod packing;
pub mod quorum;
pub mod ring;
pub mod services;
pub mod sync;
pub mod wire;
