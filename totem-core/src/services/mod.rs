//! What is built on ordered messages: exactly one, replicated state, locks, queues, events, timers, membership.
//!
//! [`Services`] is one machine that stands beside a [`Member`](crate::member::Member); [`Ensemble`] is the two
//! together. Its users ask with [`Request`]s, are answered with one of three [`Outcome`]s, and look at the copy of the
//! state that their own member has.
//!
//! ```
//! use std::time::Duration;
//! use totem_core::member::{self, Member};
//! use totem_core::services::{Batch, Config, Ensemble, Event, Identity, Output, Request, Standing, Told};
//! use totem_core::wire::NodeId;
//!
//! // a cluster of one; with more of them, datagrams go to the others as a bare member's do
//! let (node, mut now) = (NodeId(1), Duration::ZERO);
//! let member = Member::new(member::Config::for_nodes(&[node]), member::Identity::new(node, 7), now).unwrap();
//! let mut one = Ensemble::new(member, Config::new([node]), Identity::new(node, 1), now).unwrap();
//! let billing = one.request(now, Request::lock("billing"));
//!
//! let token = loop {
//!     while let Some(told) = one.poll_output() {
//!         match told {
//!             Told::Member(_) => {} // datagrams to send, a ring sequence to store
//!             Told::Services(Output::Event(Event::View(view))) => println!("{:?}", view.members),
//!             _ => {}
//!         }
//!     }
//!     // look at the clock each time: the answer is old when it is read
//!     if let Standing::Held { token, until, .. } = one.services().standing(now, billing) {
//!         assert!(now < until);
//!         break token;
//!     }
//!     now = one.poll_timeout().unwrap().max(now);
//!     one.handle_timeout(now);
//! };
//! // whoever comes later has a greater token: this write is refused once another holds the lock
//! one.request(now, Request::write(Batch::new().put("invoice/1", "paid")).under("billing", token));
//! ```
//!
//! Built on these requests are [`Sharding`], the [`IdempotencyTable`], and job queues ([`Services::poll_job`]).
//!
//! # What is promised
//!
//! - **Exactly one**: of all who ask for a lock, one at most acts at any moment of true time, as long as clocks are no
//!   further off than [`Timing::drift_ppm`] says: also over pauses, partitions, merges and restarts, without any switch
//!   for power. The holder's lease ends by its own clock before others begin. [SV-12] What a thread has begun, or a
//!   network still carries, no lease can call back: whatever is acted upon compares the [`Token`]. [SV-13]
//! - **Replicated state**: a request that was answered with [`Outcome::Done`] is in every later state of the cluster,
//!   one that was refused in none, and each takes effect once at most, in the order in which its member asked. With
//!   [`Config::durable`] this holds when all members end at once.
//! - **Only a majority changes anything**, counted by the services themselves over a fixed set of voters, whatever the
//!   ring's quorum says. [SV-12.8]
//! - **Members that join** get the state while the others work on. [SV-9]
//!
//! # The services of AIS, and their names here
//!
//! | AIS | call | here |
//! |---|---|---|
//! | CLM | ClusterTrack, ClusterNodeGet | [`Event::View`]: members with their runs, who came and went, whether the view is primary |
//! | CKPT | CheckpointOpen, SectionCreate | [`Batch::if_absent`], [`Batch::put`]: the map has no parts that are opened |
//! | | SectionOverwrite, CheckpointWrite | [`Batch::put`], [`Batch::if_version`]; several keys together |
//! | | SectionDelete, SectionExpirationTimeSet | [`Batch::delete`], [`Batch::for_time`], [`Batch::with_session`] |
//! | | CheckpointRead, SectionIterationInitialize | [`Services::get`], [`Services::entries`]; after [`Request::current`] they are current |
//! | | CheckpointSynchronize, ActiveReplicaSet | not needed: all copies are alike |
//! | EVT | ChannelOpen, EventSubscribe | [`Services::subscribe`], by the beginning of a topic |
//! | | EventPublish | [`Request::publish`] |
//! | | "events were lost" | [`Event::Gap`], with both ends |
//! | | retention | [`Services::watch`] on the map: who comes late needs the present state |
//! | LCK | ResourceOpen | not needed: a name is enough |
//! | | ResourceLock, with NO_QUEUE | [`Request::lock`], [`Request::shared`], [`Request::locks`], with [`Request::at_once`] |
//! | | granted, ORPHANED | [`Services::standing`]: the token, the end of the lease, and `poisoned` after a holder that died |
//! | | waiter callback | [`Event::Wanted`] |
//! | | ResourceUnlock, LockPurge | [`Request::release`]; the next holder gets the mark with the lock, and clears it when it gives the lock up |
//! | MSG | QueueOpen, MessageGet | [`Request::receive`], then [`Event::Taken`] |
//! | | MessageSend | [`Request::send`]; a full queue refuses |
//! | | (lost with the receiver) | [`Request::confirm`], [`Request::give_back`]: what was not confirmed comes again, with a count of attempts |
//! | | QueueGroupCreate | several members receive from one queue |
//! | TMR | TimerStart, periodic | [`Request::timer`], [`Request::again_and_again`]: a message in a queue, whoever lives |
//! | | TimerCancel | [`Request::cancel_timer`] |
//!
//! # After a loss
//!
//! | What happened | What to do |
//! |---|---|
//! | fewer voters than a majority are here | nothing: it goes on when more of them are back |
//! | a node is gone for good | [`Request::add_voter`] for the new one, then [`Request::remove_voter`] for the old one |
//! | [`Primary::NoMemory`]: enough are here, but most have forgotten | start those that remember; or, if they will not come back, [`Services::found`] |
//! | [`View::awaited`] is not empty: a majority is here, and nobody remembers anything | start those that are awaited; or, if they will not come, [`Services::found`] |
//! | [`Primary::Damaged`]: most voters have lost what they had stored | begin anew with a [`Backup`]; or accept the loss with [`Services::found`] |
//! | [`Primary::Foreign`]: members have the states of different clusters | give each the right files, or none |
//! | a majority is gone for good | make sure that its machines are off, then [`Services::found`] at one of the others |
//! | a machine that held locks was switched off by fencing | [`Services::handle_fenced`]: nobody waits for its lease |

mod agenda;
mod agreement;
mod apart;
mod backup;
mod bounds;
mod codec;
mod compaction;
mod config;
mod copies;
mod disk;
mod divergence;
mod ensemble;
mod extension;
mod health;
mod idempotency;
mod jobs;
mod label;
mod lease;
mod ledger;
mod machine;
mod message;
mod mirror;
mod names;
mod output;
mod recent;
mod replica;
mod request;
mod requests;
mod screening;
mod shards;
mod state;
mod storage;
mod term;
mod transfer;
mod usage;
mod versions;
mod view_change;
mod watch;

pub use apart::Step;
pub use backup::{Backup, Restored};
pub use codec::Malformed;
pub use config::{Config, ConfigError, Identity, Limits, Recovery, Timing};
pub use divergence::{Check, Fingerprint, Report};
pub use ensemble::{Ensemble, StartError, Told};
pub use health::{Health, StateFault};
pub use idempotency::IdempotencyTable;
pub use jobs::{AttemptEnd, JobClaim, Retry, StoredJob};
pub use machine::Services;
pub use mirror::{Feed, Portion};
pub use names::{Position, RequestId, Session, Token};
pub use output::{Entry, Event, Holder, Output, Participant, Primary, Standing, Taken, View, Write};
pub use request::{Batch, NotDone, Outcome, Refusal, Request};
pub use shards::Sharding;
pub use state::{Context, Snapshot, State};
pub use storage::{ClusterId, Commit, Defect};
pub use usage::Usage;
