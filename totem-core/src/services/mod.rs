//! Services on top of ordered messages: leader election, replicated state, locks, queues, events, timers, membership.
//!
//! **Start with [`Ensemble`]**: a typed replicated state machine and locks, with one configuration and one store.
//!
//! Beneath it, [`Services`] is a state machine on bytes that runs alongside a [`Member`](crate::member::Member), and
//! [`RawEnsemble`] combines the two. Users submit [`Request`]s, get one of three [`Outcome`]s, and read their member's
//! replica.
//!
//! Built on these requests are [`Sharding`], the [`IdempotencyTable`], and job queues ([`Services::poll_job`]).
//! A job queue also takes the messages of the queue with its name.
//!
//! # Guarantees
//!
//! - **Mutual exclusion**: at most one holder of a lock acts at any instant, as long as clock drift stays within
//!   [`Timing::drift_ppm`]. This holds across pauses, partitions, merges and restarts, without power fencing: a lease
//!   expires on the holder's clock before the next holder starts. [SV-12] A lease cannot recall operations in flight,
//!   so the protected resource has to check the [`Token`]. [SV-13]
//! - **Replicated state**: a request answered with [`Outcome::Done`] is in every later state of the cluster, and a
//!   refused one in none. Each takes effect at most once, in its member's order. This holds even if all members crash
//!   at once, unless they run [`Config::in_memory`].
//! - **Reads show only committed changes**, once the member [has a state](Services::has_state).
//! - **Only a majority changes anything**, counted by the services themselves over a fixed set of voters, whatever the
//!   ring's quorum says. [SV-12.8]
//! - **Members that join** get the state while the others work on. [SV-9]
//!
//! # The services of AIS, and their names here
//!
//! | AIS | call | here |
//! |---|---|---|
//! | CLM | ClusterTrack, ClusterNodeGet | [`Event::View`]: members, joins, leaves, and whether it is primary |
//! | CKPT | CheckpointOpen, SectionCreate | [`Batch::if_absent`], [`Batch::put`]: nothing is opened |
//! | | SectionOverwrite, CheckpointWrite | [`Batch::put`], [`Batch::if_version`]; several keys together |
//! | | SectionDelete, SectionExpirationTimeSet | [`Batch::delete`], [`Batch::for_time`], [`Batch::with_session`] |
//! | | CheckpointRead | [`Services::get`], [`Request::read_barrier`] |
//! | | SectionIterationInitialize | [`Services::entries`], [`Request::read_barrier`] |
//! | | CheckpointSynchronize, ActiveReplicaSet | not needed: all copies are alike |
//! | EVT | ChannelOpen, EventSubscribe | [`Services::subscribe`], by the beginning of a topic |
//! | | EventPublish | [`Request::publish`] |
//! | | "events were lost" | [`Event::Gap`], with both ends |
//! | | retention | [`Services::watch`] on the map: late subscribers need the present state |
//! | LCK | ResourceOpen | not needed: a name is enough |
//! | | ResourceLock | [`Request::lock`], [`Request::shared`], [`Request::locks`] |
//! | | NO_QUEUE | [`Request::at_once`] |
//! | | granted, ORPHANED | [`Services::standing`]: token, lease expiry, and `poisoned` if a holder died |
//! | | waiter callback | [`Event::Wanted`] |
//! | | ResourceUnlock, LockPurge | [`Request::release`]; a release by the next holder clears the poison |
//! | MSG | QueueOpen, MessageGet | [`Request::receive`], then [`Event::Taken`] |
//! | | MessageSend | [`Request::send`]; a full queue refuses |
//! | | (lost with the receiver) | [`Request::confirm`], [`Request::give_back`]: redelivered until confirmed |
//! | | QueueGroupCreate | several members receive from one queue |
//! | TMR | TimerStart, periodic | [`Request::timer`], [`Request::periodic`]: sends to a queue |
//! | | TimerCancel | [`Request::cancel_timer`] |
//!
//! # After a loss
//!
//! - No majority of the voters is present: wait for more of them.
//! - A node is permanently lost: [`Request::add_voter`] for the new one, then [`Request::remove_voter`] for the old.
//! - [`Primary::NoMemory`], most present voters have lost their state: start those that have it, or call
//!   [`Services::force_bootstrap`] if they will not return.
//! - [`View::awaited`] is not empty, no member has state: start the awaited voters, or call
//!   [`Services::force_bootstrap`].
//! - [`Primary::Damaged`], most voters have damaged storage: restore a [`Backup`], or accept the loss with
//!   [`Services::force_bootstrap`].
//! - [`Primary::Foreign`], members have the states of different clusters: give each the right files, or none.
//! - [`Health::refused`] names members: upgrade them to 0.6.0 first, or stop them.
//! - A majority is permanently lost: make sure that its machines are off, then call [`Services::force_bootstrap`]
//!   on a survivor.
//! - A lock holder was fenced: call [`Services::handle_fenced`], so that nobody waits for its lease.

mod agreement;
mod announcements;
mod backup;
mod bounds;
mod checkpoints;
mod codec;
mod committed;
mod compaction;
mod config;
mod conflicts;
mod copies;
mod cow_map;
mod disk;
mod divergence;
mod durability;
#[cfg(feature = "typed")]
mod ensemble;
mod expiries;
mod extension;
mod external;
mod fingerprint;
mod health;
mod hellos;
mod idempotency;
mod initials;
mod jobs;
mod label;
mod lease;
mod leaving;
mod ledger;
mod local_lease;
mod machine;
mod membership;
mod message;
mod mirror;
mod names;
mod output;
mod persistence;
mod provenance;
mod raw_ensemble;
mod recent;
mod releases;
mod removal;
mod replays;
mod replica;
mod request;
mod requests;
mod retention;
mod rewrite;
mod runner;
mod scaling;
mod screening;
mod shards;
mod space;
mod state;
mod status;
mod storage;
mod term;
mod timeline;
mod transfer;
#[cfg(feature = "typed")]
pub mod typed;
mod usage;
mod versions;
mod view;
mod view_change;
mod watch;

pub use announcements::VoterFault;
pub use backup::{Backup, Restored};
pub use bounds::LimitKind;
pub use codec::Malformed;
pub use config::{Config, ConfigError, Identity, Limits, Recovery, Timing};
pub use divergence::Check;
#[cfg(feature = "typed")]
pub use ensemble::{Ensemble, EnsembleConfig, EnsembleOutput, FileWrite, OpenError, Ticket};
pub use external::Step;
pub use fingerprint::{Fingerprint, Report, Structure};
pub use health::{Health, StateFault};
pub use idempotency::IdempotencyTable;
pub use jobs::{AttemptEnd, JobClaim, Retry, StoredJob};
pub use local_lease::LocalLease;
pub use machine::Services;
pub use mirror::{Feed, Portion};
pub use names::{Position, RequestId, Session, Token};
pub use output::{Entry, Event, Holder, Output, Participant, Primary, Standing, Taken, View, Write};
pub use raw_ensemble::{RawEnsemble, Start, StartError, Told};
pub use request::{Batch, NotDone, Outcome, Refusal, Request};
pub use retention::{KeyStatus, RetainedKeys};
pub use runner::{ExternalState, Progress, RunError, Runner};
pub use scaling::BootstrapRule;
pub use shards::Sharding;
pub use state::{Context, Snapshot, State};
pub use storage::{ClusterId, Commit, Defect};
pub use usage::Usage;
