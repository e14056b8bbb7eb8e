//! Leader election, locks, replicated state, queues and events for the processes of your program, without a separate
//! server. This crate, `harness-fleet`, is also available as `harness::fleet`.
//!
//! A *fleet* is a cluster of processes, its *members*. Each one [joins](Fleet::join) with the same [`Config`], apart
//! from its name and directory. The resulting [`Fleet`] handle is `Clone + Send` and not tied to a runtime. The
//! protocol runs on its own threads, so a busy runtime does not delay it.
//!
//! ```no_run
//! use harness_fleet::{Config, Fleet};
//!
//! # async fn invoice(token: harness_fleet::Token, until_lost: impl Future<Output = ()>) {}
//! # async fn run(key: [u8; 32]) -> Result<(), harness_fleet::JoinError> {
//! let members = [("n1", "10.0.0.1"), ("n2", "10.0.0.2"), ("n3", "10.0.0.3")];
//! let config = Config::new("n1").members(members).secret(key).state_dir("/var/lib/billing");
//! let fleet = Fleet::join(config).await?;
//! let mut billing = fleet.exactly_one("billing");
//! while let Some(turn) = billing.turn().await {
//!     // This process is the leader. Pass the fencing token with every external write.
//!     invoice(turn.token(), turn.until_lost()).await;
//! }
//! # Ok(()) }
//! ```
//!
//! | Task | API |
//! | --- | --- |
//! | leader election | [`Fleet::exactly_one`] |
//! | a distributed lock | [`Fleet::lock`] |
//! | sharding work across members | [`Fleet::shards`] |
//! | routing a request to its shard | [`Shards::owner`] |
//! | a replicated key-value map | [`TypedMap`], from `fleet.map(name).typed()` |
//! | transactions, time to live, conditional deletes, fenced writes | [`TypedMap::transaction`] |
//! | a replicated state machine | [`Fleet::state`] |
//! | retrying a command safely | [`TypedState::command_once`] |
//! | job queues with retries and dead letters | [`Fleet::jobs`] |
//! | publish and subscribe | [`Fleet::publish`], [`Fleet::subscribe`] |
//! | services with ordering and location constraints | `Placement`, with the `placement` feature |
//! | membership | [`Fleet::view`], [`Fleet::views`] |
//! | diagnosing waits and refusals | [`Fleet::why`], [`Fleet::explain`], [`Config::log`] |
//! | readiness and liveness probes | [`Fleet::health`] |
//! | new commands in a rolling deploy | [`Config::state_version`], [`StateMachine::since_version`] |
//! | backups | [`Fleet::backup`], [`Fleet::restore`] |
//! | DNS discovery, Kubernetes | [`Config::members`], [`Config::stateful_set`], [`Config::members_at`] |
//! | read-only replicas | [`Config::read_only`] |
//! | storing a fencing token in a database | [`Token::as_i64`] |
//! | limits and timeouts | [`Fleet::limits`], [`Config::patience`], [`Fleet::lock_within`] |
//!
//! Beneath these is a layer on raw bytes, which you need only for your own encoding: [`Map`], [`Fleet::replicated`] and
//! [`Fleet::request`]. `Placement` runs a whole node. The front page of `harness` compares the ways to embed a node.
//!
//! # Typed data, retries, jobs and shards
//!
//! ```no_run
//! use harness_fleet::{Context, Fleet, Retry, StateMachine};
//! use std::time::Duration;
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Balance(u64);
//!
//! impl StateMachine for Balance {
//!     type Command = u64;
//!     type Reply = u64;
//!
//!     fn apply(&mut self, deposit: u64, _: &Context) -> u64 {
//!         self.0 = self.0.saturating_add(deposit);
//!         self.0
//!     }
//! }
//!
//! # async fn serve(shard: u16, token: harness_fleet::Token) {}
//! # async fn run(fleet: Fleet) -> Result<(), Box<dyn std::error::Error>> {
//! fleet.map("prices").typed::<u32>().put("tea", &320).await?;
//!
//! let balance = fleet.state("balance", Balance(0)).await?;
//! balance.command_once("payment-4711", &320).await?; // safe to retry, from any member
//!
//! let receipts = fleet.jobs::<u64>("receipts", Retry::new(5, Duration::from_secs(10)));
//! receipts.send(&4711).await?;
//! if let Some(attempt) = receipts.next().await {
//!     println!("receipt for {}", attempt.job()?);
//!     attempt.done().await?; // otherwise it is retried, and a dead letter after five attempts
//! }
//!
//! fleet.shards("accounts", 64).run(|shard| serve(shard.index(), shard.token())).await;
//! # Ok(()) }
//! ```
//!
//! # Guarantees
//!
//! - Writes and locks need a majority of the members (a quorum). In a minority partition, requests are refused, and
//!   leases expire before the majority grants them again.
//! - A new fleet grants and stores nothing until all its members have joined once.
//! - A write is done, [refused](RequestError::Refused) (it had no effect) or [unknown](RequestError::Unknown) (it may
//!   have taken effect, or still may). After `Unknown`, retry if the write is idempotent, or read after
//!   [`Fleet::current`] on the same member, which settles it. Writes of bytes have the error [`NotDone`].
//! - Reads and watches show only committed data, but may lack the latest writes of other members, unless they follow
//!   [`Fleet::current`]. A member without a replica waits for one; `get`, `entries` and `len` then [fail](ReadError).
//! - Every call [cooperates](tokio::task::coop) with tokio, so no loop over them starves other tasks.
//! - A lock cannot stop a write that is already in flight. Pass the fencing [`Token`] with every write to an external
//!   system. That system must store the highest token it has seen and reject lower ones. [SV-13]
//!
//! # Cancellation
//!
//! These futures are safe to drop before completion, for example in `select!`:
//!
//! - `next` of [`JobQueue`], [`Watch`], [`Subscription`] and [`Views`], and [`ExactlyOne::turn`]: nothing is
//!   lost, and no attempt is counted.
//! - [`Shards::run`]: the work is cancelled, then the shards move.
//! - Locks, reads, `current`, `health`, `why`, `watch`, `subscribe` and [`Turn::confirm`]: nothing stays held.
//!
//! These are **not cancel safe**:
//!
//! - Writes, [`Fleet::request`], `change_secret` and `go_on_without_majority`: the request may still take effect once,
//!   as after [`RequestError::Unknown`].
//! - `add_member`, `remove_member` and `replace_member`: the change may be incomplete. Call the method again.
//! - `state`, `replicated`, `replicated_slow` and `replicated_async`: the state may be registered without a handle.
//!
//! Once started, `leave`, `hand_over`, `resign`, `backup` and `restore` continue in the background. If [`Fleet::join`]
//! is cancelled, the member leaves again; its address and directory stay in use until it has.
//!
//! # Logs and metrics
//!
//! With the `tracing` feature, each [log](Config::log) line is an event with the target `metronome::fleet` and the
//! fields `fleet` and `member`. [`Turn::run`] runs its work in the span `turn`, with the fields `member`, `turn` and
//! `token`. Each request has the debug-level span `request`.
//!
//! With the `metrics` feature, the following go to the installed recorder of the `metrics` crate (0.25). All have the
//! labels `fleet` and `member`. Gauges are updated at least twice a second.
//!
//! | Name | Type | Meaning |
//! | --- | --- | --- |
//! | `fleet_turn_held{turn}` | gauge | 1 while this member is the [leader](Fleet::exactly_one) |
//! | `fleet_handovers_total{turn}` | counter | times this member became the leader |
//! | `fleet_request_seconds{outcome}` | histogram | request latency, by `done`, `refused` or `unknown` |
//! | `fleet_late_rounds_total` | counter | token rotations over half of `suspect_after` |
//! | `fleet_can_act`, `fleet_members`, `fleet_members_missing` | gauges | quorum and membership, from the [`View`] |
//! | `fleet_member_excluded{peer}` | gauge | whether that member is kept out because of its network paths |
//! | `fleet_troubles` | gauge | health issues and configuration mismatches in the [`View`] |
//! | `fleet_ready` | gauge | [`Health::ready`] |
//! | `fleet_states_stopped` | gauge | states with a [`Trouble::Stopped`] |
//! | `fleet_states_differing` | gauge | states with a [`Trouble::Differs`] |
//! | `fleet_map_entries`, `fleet_map_bytes`, `fleet_locks` | gauges | usage of the [limits](Fleet::limits) |
//! | `fleet_queue_messages`, `fleet_queue_bytes` | gauges | the same for messages that have yet to become jobs |
//! | `fleet_state_bytes{state}` | gauge | [`State::size_hint`], or the last snapshot size of a slow or async state |

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

mod api;
mod config;
mod runtime;
mod state;
mod status;
mod store;
#[cfg_attr(not(feature = "sim"), allow(unreachable_pub, dead_code))]
mod trace;
mod watcher;

pub use api::backup::BackupError;
pub use api::errors::ReadError;
pub use api::events::{News, Subscription};
pub use api::jobs::{Attempt, DeadLetter, JobQueue};
pub use api::lock::{ExactlyOne, Lock, Turn, UntilLost};
pub use api::map::{Change, Map, Watch};
#[cfg(feature = "placement")]
pub use api::placement::{Placed, Placement};
pub use api::shards::{Shard, Shards};
pub use api::transaction::Transaction;
pub use api::typed_map::{TypedChange, TypedMap, TypedWatch, Versioned};
pub use bytes::Bytes;
pub use codec::{CodecError, RequestError, StateMachine};
pub use config::member_list::ChangeError;
pub use config::{Addresses, Config, ConfigError, PORT};
#[cfg(feature = "sim")]
#[doc(hidden)]
pub use runtime::stepped::{Effect, Start, Stepped};
pub use state::replicated::{Replicated, StateError};
pub use state::task::AsyncState;
pub use state::typed::TypedState;
pub use status::explanation::Why;
pub use status::health::Health;
pub use status::issues::Trouble;
pub use status::view::{View, Views};
pub use store::StoreError;
#[cfg(feature = "sim")]
#[doc(hidden)]
pub use store::simulated::{Directory, Volume};
pub use totem_core::member::{Difference, Exclusion, PathFault, Symptom, Unreachable};
pub use totem_core::services::{
    Batch, ClusterId, Context, Entry, LimitKind, Limits, NotDone, Outcome, Position, Primary, Refusal, Request, Retry,
    Services, Snapshot, State, StateFault, Token, VoterFault,
};
#[cfg(feature = "sim")]
#[doc(hidden)]
pub use trace::{CallSite, Trace};

use config::discovery::InitialAddresses;
use config::ring_config::Plan;
#[cfg(feature = "placement")]
use harness_drive::node::StartError;
use harness_drive::ring::RingError;
use harness_drive::transport::Transport;
use runtime::coop::cooperative;
use runtime::engine::{Core, Handle, Startup};
use runtime::ensemble::{Attachment, open_ensemble};
use runtime::event_loop::Engine;
use runtime::{clock, ring};
use status::telemetry::spanned;
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use store::{Found, Store};
use thiserror::Error;
use tokio::sync::oneshot;
use totem_core::link::Settings;
use totem_core::member::RESERVED_SEQUENCES;
use totem_core::services::{self, Timing, typed as codec};
use totem_core::wire::NodeId;

/// How long the first requests wait for the fleet to form.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(10);

/// How soon after a command the members compare their states.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The usual MTU.
const ETHERNET_MTU: u32 = 1500;

/// An error from joining a fleet or registering a state.
#[derive(Error)]
#[non_exhaustive]
pub enum JoinError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The state directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The member cannot bind its address.
    #[error("{}", match .0 { RingError::Sockets(error) => error.to_string(), other => other.to_string() })]
    Sockets(#[from] RingError),
    /// The node for placed services cannot start.
    #[cfg(feature = "placement")]
    #[error(transparent)]
    Node(#[from] StartError),
    /// A thread or socket could not be created.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The stored state cannot be read.
    #[error("{}: {error}. Use the release that wrote it, or an empty directory", file.display())]
    #[non_exhaustive]
    Unreadable {
        /// The state file.
        file: PathBuf,
        /// What is wrong with it.
        error: services::ConfigError,
    },
    /// A state cannot be registered. `join` never returns this: it lets a function use `?` for both steps.
    #[error(transparent)]
    State(#[from] StateError),
}

/// Implements `Debug` as `Display`, because `main` prints a returned error with `Debug`.
macro_rules! debug_as_sentence {
    ($($error:ty),*) => {$(
        impl fmt::Debug for $error {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    )*};
}

debug_as_sentence!(JoinError, ConfigError, ChangeError, StoreError, BackupError, Why, ReadError, StateError);

/// A handle to this process's membership in a fleet.
///
/// It is cheap to clone, and can move between threads and runtimes. The member leaves when all clones and all handles
/// derived from them are dropped. Use [`leave`](Fleet::leave) to wait for that.
#[derive(Clone)]
#[must_use = "the member leaves when its last handle is dropped"]
pub struct Fleet {
    handle: Arc<Handle>,
    name: Arc<str>,
}

impl fmt::Debug for Fleet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fleet").field("name", &self.name).field("view", &self.view()).finish()
    }
}

impl Fleet {
    /// Opens the member's sockets and starts connecting to the other members.
    ///
    /// This does not wait for quorum; requests do. If the member's own address is a host name, it waits up to two
    /// minutes for that name to resolve to this machine.
    ///
    /// # Errors
    /// The configuration is invalid, or the address or state directory cannot be used.
    pub async fn join(config: Config) -> Result<Fleet, JoinError> {
        cooperative(async { config.check() }).await?;
        let home = if config.read_only { None } else { Some(InitialAddresses::find(&config).await?) };
        let name = Arc::from(config.name.as_str());
        // Reading files and opening sockets may block.
        let start = move || {
            let config = config.with_own_namespace();
            home.map_or_else(|| watcher::open(&config), |home| open(&config, home))
        };
        let handle = harness_drive::threads::blocking("fleet-start", start).await??;
        Ok(Fleet { handle: Arc::new(handle), name })
    }

    /// This member's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Sends a low-level request to the [`Services`] and waits for its outcome.
    ///
    /// At startup it waits for the fleet to form, for up to ten seconds after the first request. After that, a member
    /// without quorum refuses immediately.
    #[track_caller]
    pub fn request(&self, request: Request) -> impl Future<Output = Outcome> {
        trace::write("request", async move {
            if !self.handle.shared.writable.load(Ordering::Acquire) {
                // Boxed, because its timer would enlarge the future of every request.
                Box::pin(self.await_startup(if request.needs_memory() { Startup::Writable } else { Startup::Quorate }))
                    .await;
            }
            trace::request(&request);
            let (answer, answered) = oneshot::channel();
            if !self.handle.request(request, answer) {
                return Outcome::Refused(Refusal::Withdrawn);
            }
            // If the loop ends now, the request may already have been sent.
            spanned!(answered, DEBUG, "request", member = self.name()).await.unwrap_or(Outcome::Unknown)
        })
    }

    /// Waits until startup has reached the `needed` phase.
    async fn await_startup(&self, needed: Startup) {
        let shared = &self.handle.shared;
        if *shared.startup.borrow() < needed {
            let now = shared.clock.now();
            let left = (*shared.first_request.get_or_init(|| now) + STARTUP_TIMEOUT)
                .saturating_sub(now)
                .min(self.handle.roster().config.request_timeout);
            // After a timeout, the services refuse the request with the reason.
            let _ = tokio::time::timeout(left, shared.startup.clone().wait_for(|phase| *phase >= needed)).await;
        }
    }

    /// Calls a closure with the underlying [`Services`]. It must not block. Returns `None` if the member has left.
    ///
    /// It does not wait for a replica: check [`Services::has_state`] before you read data.
    ///
    /// # Panics
    /// If the closure panics. The member continues.
    pub async fn look<T: Send + 'static>(&self, look: impl FnOnce(&Services) -> T + Send + 'static) -> Option<T> {
        let result = self.call(move |core| catch_unwind(AssertUnwindSafe(|| look(&core.services)))).await?;
        Some(result.unwrap_or_else(|panic| resume_unwind(panic)))
    }

    async fn call<T: Send + 'static>(&self, f: impl FnOnce(&mut Core) -> T + Send + 'static) -> Option<T> {
        cooperative(self.handle.call(f)).await
    }

    /// Releases all locks, notifies the other members and leaves. Stop all work under those locks first.
    ///
    /// Over 10,000 ephemeral entries or locks are removed in parts, so a million can take a minute. Its locks
    /// pass on only after that, so hand over first. [SV-12.14]
    pub async fn leave(self) {
        let (left, gone) = oneshot::channel();
        self.handle.submit(move |core| core.leave(Some(left)));
        let _ = gone.await;
    }
}

fn open(config: &Config, home: InitialAddresses) -> Result<Handle, JoinError> {
    let plan = Plan::at(config, home.addresses)?;
    let node = NodeId(plan.engine.local_node().id);
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    // Start at the wall clock, so that fencing tokens increase even if all state was lost: no fleet forms a thousand
    // rings per second. [SV-13.1]
    let least = u64::try_from(since_epoch.as_millis()).unwrap_or_default();
    let (store, found, reserved) = match &config.state_dir {
        // There is nothing to persist, so all sequence numbers count as reserved.
        None => (None, Found { ring: least, ..Found::default() }, u64::MAX),
        Some(path) => {
            let (store, mut found) = Store::open(path, &config.cluster)?;
            found.ring = found.ring.max(least);
            // Reserve sequence numbers on disk before using any, so that none is reused after a crash.
            let reserved = store.reserve_rings(found.ring + RESERVED_SEQUENCES)?;
            (Some(store), found, reserved)
        }
    };
    let now = clock::now();
    let (entropy, state) = (RandomState::new().hash_one(since_epoch), found.state.into());
    let start = services::Start { node, entropy, ring_sequence: found.ring, state, commit: found.commit };
    let (member, mut services, roster, (transport, listener)) =
        open_ensemble(config, plan, start, store.is_some(), now, |plan, roster| {
            let (transport, links, listener) = listen(config, plan, roster.own(), home.listener)?;
            let (buffer_size, process_id) = (transport.receive_buffer_size(), std::process::id());
            Ok((Attachment { links, buffer_size, process_id, reserved }, (transport, listener)))
        })?;
    store.iter().filter_map(Store::capacity).for_each(|bytes| services.handle_capacity(now, bytes));
    let (core, shared) = Core::new(services, roster, clock::Clock::System);
    let holders = shared.clone();
    let on_visit = Box::new(move |visit| holders.renew_lease(visit));
    let log_ring_line = Box::new(move |line: &_| {
        let roster = shared.roster.borrow().clone();
        roster.log_ring_line(line);
    });
    let engine = Engine {
        core,
        ring: ring::Parts { member, transport, on_visit, log: config.warnings(), log_ring_line },
        listener,
    };
    Ok(engine.start(|done| store.map(|store| store.serve(done)).transpose())?)
}

/// Opens the link sockets, and the TCP listener for watchers unless it is already open.
fn listen(
    config: &Config,
    plan: &Plan,
    own: &[SocketAddr],
    listener: Option<TcpListener>,
) -> Result<(Transport, Option<Settings>, Option<TcpListener>), RingError> {
    let unusable = |error: io::Error| {
        let at: Vec<_> = own.iter().map(ToString::to_string).collect();
        RingError::Sockets(io::Error::new(
            error.kind(),
            format!("{} cannot listen at {}: {error}", config.name, at.join(", ")),
        ))
    };
    let (transport, mut links) = Transport::open(&plan.engine)
        .map_err(|error| if let RingError::Sockets(error) = error { unusable(error) } else { error })?;
    if let Some(links) = links.as_mut().filter(|links| cfg!(debug_assertions) && links.protection.is_some()) {
        // Path MTU discovery probes up to 64 KiB on loopback. Unoptimised ciphers take so long for such packets that
        // leases expire.
        for link in &plan.engine.links {
            links
                .interface_mtu
                .entry(link.number)
                .and_modify(|mtu| *mtu = ETHERNET_MTU.min(*mtu))
                .or_insert(ETHERNET_MTU);
        }
    }
    let listener =
        config.watchers.map(|_| listener.map_or_else(|| TcpListener::bind(own), Ok)).transpose().map_err(unusable)?;
    Ok((transport, links, listener))
}

fn services_config(config: &Config) -> services::Config {
    let mut settings = services::Config::new(config.voters());
    settings.timing = Timing::new(config.lease());
    // Validated to be at most 0.25. Round up, because underestimating drift could let leases overlap.
    settings.timing.drift_ppm = (config.drift * 1e6).ceil() as u32;
    (settings.patience, settings.check_interval) = (config.request_timeout, Some(CHECK_INTERVAL));
    (settings.state_version, settings.existing) = (config.state_version, config.existing);
    settings
}
