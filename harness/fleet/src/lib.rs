//! Exactly one, replicated state, locks, queues and events among the processes of a program, without a server. This is
//! the crate `harness-fleet`, and `harness::fleet` is the same.
//!
//! Every process [joins](Fleet::join) with the same [`Config`]; what it gets is `Clone + Send` and belongs to no
//! runtime. The ring is served by a thread of its own, whatever the program is busy with.
//!
//! ```no_run
//! use harness_fleet::{Config, Fleet};
//!
//! # async fn invoice(token: harness::fleet::Token, until_lost: impl Future<Output = ()>) {}
//! # async fn run(key: [u8; 32]) -> Result<(), harness::fleet::JoinError> {
//! let members = [("n1", "10.0.0.1"), ("n2", "10.0.0.2"), ("n3", "10.0.0.3")];
//! let config = Config::new("n1").members(members).secret(key).state_dir("/var/lib/billing");
//! let fleet = Fleet::join(config).await?;
//! let mut billing = fleet.exactly_one("billing");
//! while let Some(turn) = billing.turn().await {
//!     // this process is the one; the token fences what it writes to
//!     invoice(turn.token(), turn.until_lost()).await;
//! }
//! # Ok(()) }
//! ```
//!
//! | What you need | Where it is |
//! | --- | --- |
//! | one process at a time does something | [`Fleet::exactly_one`], [`Fleet::lock`] |
//! | each process does a share of it | [`Fleet::shards`] |
//! | the same data in all processes | [`Fleet::map`] with [`Map::typed`]; a state machine: [`Fleet::state`] |
//! | a retry that applies once | [`TypedState::command_once`], [`JobQueue::send_once`] |
//! | work for whoever is free, with retries and dead letters | [`Fleet::jobs`] |
//! | state as bytes | [`Fleet::replicated`], [`Fleet::replicated_slow`], [`Fleet::replicated_async`] |
//! | news for all who listen | [`Fleet::publish`], [`Fleet::subscribe`] |
//! | services that depend on each other, or prefer some members | `Placement`, with the feature `placement` |
//! | who is there | [`Fleet::view`], [`Fleet::views`] |
//! | why something does not come | [`Fleet::why`], [`Fleet::explain`], [`Config::log`] |
//! | readiness and liveness | [`Fleet::health`] |
//! | new commands in a rolling deploy | [`Config::state_version`], [`StateMachine::since_version`] |
//! | backups | [`Fleet::backup`], [`Fleet::restore`] |
//! | members without fixed addresses | [`Config::members`], [`Config::stateful_set`], [`Config::members_at`] |
//! | many processes that only read | [`Config::read_only`] |
//! | a token for a database | [`Token::as_i64`] |
//! | limits and deadlines | [`Fleet::limits`], [`Config::patience`], [`Fleet::lock_within`] |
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
//! # What holds, and what you must do
//!
//! - Things change only where more than half of the members reach each other. Elsewhere requests are refused, and locks
//!   are given up in time.
//! - Every change ends in one of three ways: [`Outcome::Done`], [`Outcome::Refused`] (certainly without effect),
//!   [`Outcome::Unknown`] (it may have taken effect, or still may). Treat the last one as what it is: look, or repeat
//!   what is harmless to repeat. [`Outcome::done`] is for `?`. Typed requests return the last two as a
//!   [`RequestError`].
//! - No lock can stop a write that is already on its way. Hand the [`Token`] on with each write to the outside, and let
//!   whoever is written to keep the highest one and refuse lower ones. [SV-13]
//!
//! # Cancellation
//!
//! | Future | Dropped before its end, as in `select!` |
//! | --- | --- |
//! | `next` of a [`JobQueue`], [`Queue`], [`Watch`], [`Subscription`] or [`Views`]; [`ExactlyOne::turn`] | safe: nothing is lost or counted |
//! | [`Shards::run`] | safe: the work is cancelled, then the shards move |
//! | locks, reads, `current`, `health`, `why`, `watch`, `subscribe`, [`Turn::confirm`] | safe: nothing is held |
//! | whatever gives an [`Outcome`] or a [`RequestError`]; `set_limits`, `change_secret`, `go_on_without_majority` | **not safe**: it may still take effect, once, as after [`Outcome::Unknown`] |
//! | `add_member`, `remove_member`, `replace_member` | **not safe**: it may be half done; call it again |
//! | `state`, `replicated`, `replicated_slow`, `replicated_async` | **not safe**: the state may be registered without a handle |
//! | `leave`, `hand_over`, `resign`, `backup`, `restore` | once begun, it goes on unobserved |
//! | [`Fleet::join`] | the member leaves again; its address and directory stay in use until then |
//!
//! # Logs and metrics
//!
//! With the feature `tracing`, each line of the [log](Config::log) is an event of the target `metronome::fleet`, with
//! the fields `fleet` and `member`. The work in [`Turn::run`] has the span `turn`, with `member`, `turn` and `token`; a
//! change has the span `request`, at the level debug.
//!
//! With the feature `metrics`, these go to the recorder that the program has installed for the crate `metrics` 0.25.
//! All have the labels `fleet` and `member`; gauges are half a second old at most.
//!
//! | Name | Kind | What |
//! | --- | --- | --- |
//! | `fleet_turn_held{turn}` | gauge | 1 while this member is [the one](Fleet::exactly_one) |
//! | `fleet_handovers_total{turn}` | counter | how often the turn has come to this member |
//! | `fleet_request_seconds{outcome}` | histogram | from a request to its outcome: `done`, `refused` or `unknown` |
//! | `fleet_late_rounds_total` | counter | rounds of the members that took more than half of `suspect_after`: turns are about to pause |
//! | `fleet_can_act`, `fleet_members`, `fleet_members_missing`, `fleet_troubles` | gauges | the [`View`]; its differences count as troubles |
//! | `fleet_ready` | gauge | [`Health::ready`] |
//! | `fleet_states_stopped`, `fleet_states_differing` | gauges | states with a [`Trouble::Stopped`] or [`Trouble::Differs`] |
//! | `fleet_map_entries`, `fleet_map_bytes`, `fleet_queue_messages`, `fleet_queue_bytes`, `fleet_locks` | gauges | what counts against the [limits](Fleet::limits) |
//! | `fleet_state_bytes{state}` | gauge | [`State::size_hint`]; of a slow or async state, its last snapshot |

// What only other rooms need is public, but hidden, and its comments may name private items.
#![allow(rustdoc::private_intra_doc_links)]

#[cfg(all(doc, not(doctest)))]
#[path = "../behaviour/rustdoc.rs"]
pub mod behaviour;

mod backup;
mod channel;
mod clock;
mod codec;
mod config;
mod door;
mod engine;
mod errands;
mod event_loop;
mod events;
mod feed;
mod guest;
mod health;
mod inbox;
mod jobs;
mod lane;
mod limits;
mod lock;
mod map;
mod names;
#[cfg(feature = "placement")]
mod placement;
mod plan;
mod queue;
mod reads;
mod replicated;
mod review;
mod ring;
mod roster;
mod shards;
#[cfg(feature = "sim")]
mod stepped;
mod store;
mod tell;
mod trouble;
mod typed_map;
mod typed_state;
mod view;
mod watcher;
mod why;

pub use backup::BackupError;
pub use bytes::Bytes;
pub use codec::{CodecError, RequestError};
pub use config::{Addresses, Config, ConfigError, PORT};
pub use events::{News, Subscription};
pub use health::Health;
pub use jobs::{Attempt, DeadLetter, JobQueue};
pub use lane::AsyncState;
pub use lock::{ExactlyOne, Lock, Turn, UntilLost};
pub use map::{Change, Map, Watch};
#[cfg(feature = "placement")]
pub use placement::{Placed, Placement};
pub use queue::{Job, Queue};
pub use replicated::Replicated;
pub use roster::ChangeError;
pub use shards::{Shard, Shards};
#[cfg(feature = "sim")]
#[doc(hidden)]
pub use stepped::{Effect, Start, Stepped};
pub use store::StoreError;
pub use totem_core::member::{Difference, Symptom, Unreachable};
pub use totem_core::services::{
    Batch, ClusterId, Context, Entry, Limits, NotDone, Outcome, Position, Primary, Refusal, Request, Retry, Services,
    Snapshot, State, StateFault, Token,
};
pub use trouble::Trouble;
pub use typed_map::{TypedChange, TypedMap, TypedWatch, Versioned};
pub use typed_state::{StateMachine, TypedState};
pub use view::{View, Views};
pub use why::Why;

use engine::{Begun, Core, Line};
use event_loop::Engine;
#[cfg(feature = "placement")]
use harness_drive::node::StartError;
use harness_drive::ring::RingError;
use harness_drive::transport::Transport;
use names::Home;
use plan::Plan;
use roster::Roster;
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use store::{Found, Store};
use tell::spanned;
use thiserror::Error;
use tokio::sync::oneshot;
use totem_core::link::{Knet, Settings};
use totem_core::member::{self, Member, NodeList, STOCK};
use totem_core::services::{self, Recovery, Timing};
use totem_core::wire::NodeId;

/// How long the first requests wait for the members to find each other.
const BEGINNING: Duration = Duration::from_secs(10);

/// How soon after a command the members compare their states.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The usual MTU.
const ETHERNET: u32 = 1500;

/// Why a process could not join.
#[derive(Error)]
#[non_exhaustive]
pub enum JoinError {
    /// The fleet cannot be as it was described.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The state directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The member's own address cannot be used.
    #[error("{}", match .0 { RingError::Sockets(error) => error.to_string(), other => other.to_string() })]
    Sockets(#[from] RingError),
    /// The node that is to run placed services cannot start.
    #[cfg(feature = "placement")]
    #[error(transparent)]
    Node(#[from] StartError),
    /// The system refused a thread or a socket.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// What the state directory holds cannot be read.
    #[error("{0}")]
    State(String),
}

/// A `main` that returns an error prints it with `Debug`, so that is its sentence, too.
macro_rules! debug_as_sentence {
    ($($error:ty),*) => {$(
        impl fmt::Debug for $error {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    )*};
}

debug_as_sentence!(JoinError, ConfigError, ChangeError, StoreError, BackupError, Why, CodecError, RequestError);

/// A fleet as one of its members sees it: cheap to clone, and free to move between threads and runtimes. The member
/// leaves when the last clone and the last handle that was made from one are dropped; [`leave`](Fleet::leave) waits for
/// it.
#[derive(Clone)]
pub struct Fleet {
    line: Arc<Line>,
    name: Arc<str>,
}

impl fmt::Debug for Fleet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fleet").field("name", &self.name).field("view", &self.view()).finish()
    }
}

impl Fleet {
    /// Opens the member's sockets and begins to look for the others. Nobody is waited for: handles made from the fleet
    /// do that. Only this member's own host name, if it has one, must lead to this machine first; that may take two
    /// minutes.
    ///
    /// # Errors
    /// The configuration is wrong, or the system refuses the address or the directory.
    pub async fn join(config: Config) -> Result<Fleet, JoinError> {
        config.check()?;
        let home = if config.read_only { None } else { Some(Home::find(&config).await?) };
        let name = Arc::from(config.name.as_str());
        // Files are read and sockets opened, which may take a moment.
        let start = move || home.map_or_else(|| watcher::open(&config), |home| open(&config, home));
        let line = harness_drive::threads::blocking("fleet-start", start).await??;
        Ok(Fleet { line: Arc::new(line), name })
    }

    /// This member's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Sends a request to the services below these handles, and waits for its end. Until the members have found each
    /// other for the first time it waits for that, up to ten seconds after the first request; later, a member that does
    /// not reach enough others refuses at once.
    pub async fn request(&self, request: Request) -> Outcome {
        if !self.line.shared.keeping.load(Ordering::Acquire) {
            // In a box, because its timer would make every request's future larger.
            Box::pin(self.begin(if request.needs_memory() { Begun::Keeping } else { Begun::Acting })).await;
        }
        let (answer, answered) = oneshot::channel();
        if !self.line.request(request, answer) {
            return Outcome::Refused(Refusal::Withdrawn);
        }
        // If the loop ends in between, nobody can say.
        spanned!(answered, DEBUG, "request", member = self.name()).await.unwrap_or(Outcome::Unknown)
    }

    /// Waits until the members have come so far for the first time.
    async fn begin(&self, needed: Begun) {
        let shared = &self.line.shared;
        if *shared.begun.borrow() < needed {
            let now = shared.clock.now();
            let left = (*shared.first_asked.get_or_init(|| now) + BEGINNING)
                .saturating_sub(now)
                .min(self.line.roster().config.patience);
            // If they do not, the services say so.
            let _ = tokio::time::timeout(left, shared.begun.clone().wait_for(|begun| *begun >= needed)).await;
        }
    }

    /// Looks at the services below these handles; `None` if the member has left. It must not block.
    pub async fn look<T: Send + 'static>(&self, look: impl FnOnce(&Services) -> T + Send + 'static) -> Option<T> {
        self.ask(move |core| look(core.services())).await
    }

    async fn ask<T: Send + 'static>(&self, ask: impl FnOnce(&mut Core) -> T + Send + 'static) -> Option<T> {
        self.line.ask(ask).await
    }

    /// Gives up everything that this member holds, tells the others, and leaves. Stop acting first. [SV-12.14]
    pub async fn leave(self) {
        let (left, gone) = oneshot::channel();
        self.line.order(move |core| core.leave(Some(left)));
        let _ = gone.await;
    }
}

fn open(config: &Config, home: Home) -> Result<Line, JoinError> {
    let mut plan = Plan::at(config, home.addresses)?;
    let node = NodeId(plan.engine.local_node().id);
    let start = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let run = u64::try_from(start.as_nanos()).unwrap_or(u64::MAX);
    // Tokens grow even if nobody remembers the last one: no fleet forms a thousand rings in a second. [SV-13.1]
    let least = u64::try_from(start.as_millis()).unwrap_or_default();
    let (store, found) = match &config.state_dir {
        None => (None, Found { ring: least, ..Found::default() }),
        Some(path) => {
            let (store, mut found) = Store::open(path, &config.cluster)?;
            found.ring = found.ring.max(least);
            store.write_ring(found.ring + STOCK)?;
            (Some(store), found)
        }
    };
    let now = clock::now();
    let mut identity = services::Identity::new(node, run).with_stored(found.state.into()).with_commit(found.commit);
    identity.nonce = RandomState::new().hash_one(run);
    let (mut services, roster) = remember(config, &mut plan, identity, store.is_some(), now)?;

    let (transport, links, door) = listen(config, &plan, roster.own(), home.door)?;
    let identity = member::Identity {
        ring_sequence: found.ring,
        process_id: std::process::id(),
        ..member::Identity::new(node, run)
    };
    let mut member = enter(plan, links, transport.receive_room(), identity, &mut services, now)?;
    // Without a directory no ring waits for a disk.
    member.keep_stock(found.ring, if store.is_some() { found.ring + STOCK } else { u64::MAX });
    let (core, shared) = Core::new(services, roster, clock::Clock::Machine);
    let log = move |line: &str| {
        let roster = shared.roster.borrow().clone();
        roster.tell_of_ring(line);
    };
    let engine = Engine { core, ring: ring::Parts { member, transport, log: Arc::new(log) }, door };
    Ok(engine.start(|done| store.map(|store| store.serve(done)).transpose())?)
}

/// Opens the member's sockets: those of its links, and one for watchers unless it has that.
fn listen(
    config: &Config,
    plan: &Plan,
    own: &[SocketAddr],
    door: Option<TcpListener>,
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
        // Links try the largest packets that may pass, on loopback 64 KiB. Unoptimised ciphers take so long for these
        // that turns are lost.
        for link in &plan.engine.links {
            links.interface_mtu.entry(link.number).and_modify(|mtu| *mtu = ETHERNET.min(*mtu)).or_insert(ETHERNET);
        }
    }
    let door =
        config.watchers.map(|_| door.map_or_else(|| TcpListener::bind(own), Ok)).transpose().map_err(unusable)?;
    Ok((transport, links, door))
}

fn services_config(config: &Config) -> services::Config {
    let mut wants = services::Config::new(config.voters());
    wants.timing = Timing::new(config.silence);
    // Between 0 and a quarter, as the configuration was checked.
    wants.timing.drift_ppm = (config.drift * 1e6).ceil() as u32;
    (wants.patience, wants.check_interval) = (config.patience, Some(CHECK_INTERVAL));
    (wants.state_version, wants.existing) = (config.state_version, config.existing);
    wants
}

/// The services of a member, and who belongs to its fleet. What it remembers of that replaces the plan.
fn remember(
    config: &Config,
    plan: &mut Plan,
    identity: services::Identity,
    durable: bool,
    now: Duration,
) -> Result<(Services, Roster), JoinError> {
    let mut wants = services_config(config);
    wants.timing.length = Timing::brief(&member::Config::of(&plan.engine, None).ring.timers).length;
    (wants.durable, wants.short_way) = (durable, true);
    wants.recovery = if durable { Recovery::Remember } else { Recovery::Present };
    let mut services = Services::new(wants, identity, now).map_err(|error| {
        let file = config.state_file(store::STATE);
        JoinError::State(format!("{}: {error}. Use the release that wrote it, or an empty directory", file.display()))
    })?;
    let roster = Roster::new(config, plan.addresses.clone(), &services)?;
    services.watch(Roster::prefix(), None);
    if let Ok(remembered) = roster.plan() {
        *plan = remembered;
    }
    Ok((services, roster))
}

/// The member's place in the ring, on sockets that hold this many bytes.
fn enter(
    plan: Plan,
    links: Option<Settings>,
    room: usize,
    identity: member::Identity,
    services: &mut Services,
    now: Duration,
) -> Result<Member, ConfigError> {
    let wrong = |error: &dyn fmt::Display| ConfigError::Engine(error.to_string());
    let list = NodeList::of(&plan.engine, &plan.ports);
    let mut ring = member::Config::of(&plan.engine, None);
    ring.ring = ring.ring.within_room(room);
    let member = match links {
        None => Member::new(ring, identity, now),
        Some(links) => Member::over_links(ring, identity, Knet::with_ports(links, plan.ports, now), now),
    };
    let mut member = member.map_err(|error| wrong(&error))?;
    member.set_receive_room(room);
    member.introduce(list);
    member.with_links(now, Knet::follow_ports);
    member.with_links(now, Knet::detect_black_holes);
    member.diagnose_links();
    services.join(&mut member).map_err(|error| wrong(&format!("the group of the services: {error:?}")))?;
    Ok(member)
}
