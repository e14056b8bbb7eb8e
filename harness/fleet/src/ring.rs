//! The member's place in the ring, served [turn](harness_drive::turn) by turn.
//!
//! The [services' loop](super::engine) serves it between its own steps, so a command changes threads only at its
//! sender. But these steps run what users have written, and a token that is late costs a member its place. So while one
//! of them takes long, a deputy serves the ring, and keeps what it hears.

use super::clock;
use super::engine::Log;
use super::store::Job;
use bytes::Bytes;
use harness_drive::keys;
use harness_drive::queues::{Backlog, Ordered, Orders};
use harness_drive::ring::RingError;
use harness_drive::threads;
use harness_drive::transport::Transport;
use harness_drive::turn::{self, Attention, Driver, Woken};
use std::collections::BTreeMap;
use std::io;
use std::ops::ControlFlow;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, TryLockError, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use totem_core::config::{Config, ControlOutput, CryptoPhase};
use totem_core::groups::ConnectionId;
use totem_core::link::Lapse;
use totem_core::member::{Busy, Lists, Member, NodeList, Output, Signs};
use totem_core::quorum::Level;
use totem_core::ring::{Guarantee, Visit};
use totem_core::services::Services;
use totem_core::wire::NodeId;

/// How long one thing may keep the services busy before the ring listens no more: others wait for this member's word
/// when somebody comes or goes.
pub(super) const STUCK: Duration = Duration::from_secs(10);
/// How often the others are told of a changed secret, until all know it.
const REKEY: Duration = Duration::from_secs(1);
/// The deputy looks this many times in each member's share of the token timeout, and comes at its second look at the
/// latest.
const LOOKS: u32 = 32;
/// The longest time between two looks. A member that leaves waits for the next.
const GRACE: Duration = Duration::from_millis(10);

/// What the ring is told.
pub(super) enum Order {
    /// Members or addresses are others, and these ports differ from those of the links.
    Configure(Box<Config>, BTreeMap<(NodeId, u8), u16>),
    /// The secret is another.
    Secret(Box<Config>),
    /// What to tell others of the members.
    Introduce(NodeList),
}

/// What the ring says.
pub(super) enum News {
    /// Something that concerns the services.
    Heard(Output),
    /// A token.
    Visit(Visit),
    /// What this machine went through.
    Lapse(Lapse),
    /// Members were started with these lists.
    Lists(Box<Lists>),
    /// What became of another secret.
    Secret(Result<(), String>),
}

/// A time that both threads look at, or none.
#[derive(Default)]
struct Noted(AtomicU64);

impl Noted {
    fn set(&self, time: Option<Duration>) {
        self.0.store(time.map_or(0, |time| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)), Ordering::Release);
    }

    fn get(&self) -> Option<Duration> {
        Some(Duration::from_nanos(self.0.load(Ordering::Acquire))).filter(|time| !time.is_zero())
    }

    /// Whether it is a reading of the clock that is at least so old.
    fn is_older(&self, age: Duration) -> bool {
        self.get().is_some_and(|since| clock::now().saturating_sub(since) >= age)
    }
}

/// How the services are doing.
#[derive(Default)]
struct Shared {
    /// What was heard and not taken yet.
    behind: Backlog,
    /// Since when they are busy with one thing.
    busy: Noted,
    /// Since when the oldest news has been waiting for them.
    unheard: Noted,
    /// Since when they have not served the ring.
    away: Noted,
    /// How long they may be away.
    grace: Noted,
    ended: AtomicBool,
}

/// The member and its sockets. Whoever has the lock serves them.
struct Place {
    driver: Loop,
    transport: Transport,
    failed: Option<RingError>,
}

impl Place {
    fn turn(&mut self) {
        if self.failed.is_none() {
            self.failed = turn::turn(&mut self.driver, &mut self.transport).err();
        }
    }

    fn carry_out(&mut self) {
        let done = turn::carry_out(&mut self.driver, &mut self.transport);
        self.unless_failed(done);
    }

    fn unless_failed<T>(&mut self, result: Result<T, RingError>) -> Option<T> {
        result.map_err(|error| self.failed.get_or_insert(error)).ok()
    }
}

/// What the place is made of.
pub(super) struct Parts {
    pub(super) member: Member,
    pub(super) transport: Transport,
    pub(super) log: Log,
}

/// Wakes whoever waits at the sockets.
pub(super) type Bell = Orders<()>;

/// The services' end. Dropped, the member has left in order: its last datagram is sent, and its address is free. So it
/// is when somebody's state has panicked, and the others need not wait for a member that says nothing more.
pub(super) struct Ring {
    place: Arc<Mutex<Place>>,
    shared: Arc<Shared>,
    /// Numbers of rings that are on disk. It also wakes the deputy.
    stored: Orders<u64>,
    deputy: Option<JoinHandle<()>>,
}

impl Ring {
    /// Takes the place. `rung` ends the services' waits, and `disk` gets the numbers of rings to keep; `stored` are the
    /// two ends of its answers.
    pub(super) fn start(
        Parts { mut member, transport, log }: Parts,
        connection: Option<ConnectionId>,
        rung: Ordered<()>,
        disk: Option<mpsc::Sender<Job>>,
        stored: (Orders<u64>, Ordered<u64>),
    ) -> io::Result<Ring> {
        // Whoever has ended is missed at once. What it held is safe: the others wait for the end of its lease, however
        // they know. [SV-12.3]
        let mut signs = Signs::default();
        signs.closed_ports = true;
        member.heed(signs);
        let shared = Arc::new(Shared::default());
        shared.grace.set(Some(GRACE));
        let driver = Loop {
            member,
            connection,
            server: Server::Deputy,
            rung,
            stored: stored.1,
            shared: shared.clone(),
            log,
            disk,
            refused: None,
            news: Vec::new(),
            untold: None,
            visit: None,
            listening: true,
            rekeying: None,
        };
        let place = Arc::new(Mutex::new(Place { driver, transport, failed: None }));
        let (served, seen) = (place.clone(), shared.clone());
        let deputy = threads::spawn("fleet-deputy", move || stand_by(&served, &seen))?;
        Ok(Ring { place, shared, stored: stored.0, deputy: Some(deputy) })
    }

    /// Sends what the services have to send and obeys the orders. Then it waits for datagrams or the bell, until `due`
    /// at most, which is asked last. `None` if there is no ring any more.
    pub(super) fn wait(
        &self,
        services: &mut Services,
        orders: &mut Vec<Order>,
        due: impl FnOnce() -> Duration,
    ) -> Option<Woken> {
        self.with_place(|place| {
            place.driver.obey(orders);
            place.driver.send(services);
            place.carry_out();
            place.driver.server = Server::Services { due: due() };
            let woken = turn::wait(&mut place.driver, &mut place.transport);
            place.unless_failed(woken)?.continue_value()
        })
    }

    /// Takes the datagrams that have come. One datagram to each member answers them and carries what the services have
    /// to send.
    pub(super) fn serve(&self, services: &mut Services, woken: Woken) -> Option<Vec<News>> {
        self.with_place(|place| {
            place.driver.send(services);
            let served = turn::finish(&mut place.driver, &mut place.transport, woken);
            place.unless_failed(served)?;
            let driver = &mut place.driver;
            driver.tell_visit();
            let (news, config) = (std::mem::take(&mut driver.news), driver.member.config());
            let members = u32::try_from(config.peers.len()).unwrap_or(u32::MAX).max(1);
            self.shared.grace.set(Some(GRACE.min(config.ring.timers.token / LOOKS / members)));
            Some(news)
        })
    }

    /// Takes the place for a while, and leaves it to the deputy afterwards.
    fn with_place<T>(&self, serve: impl FnOnce(&mut Place) -> Option<T>) -> Option<T> {
        let served = serve(&mut *self.relieve().filter(|place| place.failed.is_none())?);
        self.shared.away.set(Some(clock::now()));
        // This costs nothing unless the deputy has found nothing going on at its last look.
        self.deputy.iter().for_each(|deputy| deputy.thread().unpark());
        served
    }

    /// Takes the place back; `None` after a panic there.
    fn relieve(&self) -> Option<MutexGuard<'_, Place>> {
        self.shared.away.set(None);
        self.busy(None);
        match self.place.try_lock() {
            Err(TryLockError::WouldBlock) => {
                self.stored.wake();
                self.place.lock().ok()
            }
            free => free.ok(),
        }
    }

    /// The services have done with something that they were told.
    pub(super) fn took(&self, output: &Output) {
        self.shared.behind.take(output);
    }

    /// The services begin something that may take long, or have ended it.
    pub(super) fn busy(&self, since: Option<Duration>) {
        self.shared.busy.set(since);
    }

    /// The services have news left that they got at this time, or none.
    pub(super) fn behind(&self, since: Option<Duration>) {
        self.shared.unheard.set(since);
    }
}

impl Drop for Ring {
    fn drop(&mut self) {
        if let Some(mut place) = self.relieve() {
            place.driver.member.shutdown(clock::now());
            place.carry_out();
            if let Some(error) = &place.failed {
                (place.driver.log)(&format!("sockets cannot be read any more: {error}"));
            }
        }
        self.shared.ended.store(true, Ordering::Release);
        if let Some(deputy) = self.deputy.take() {
            deputy.thread().unpark();
            // It panicked, then, and there is nothing to wait for.
            let _ = deputy.join();
        }
    }
}

/// The deputy's life: it serves the ring whenever the services are away for too long. Each time that they leave, they
/// unpark it.
fn stand_by(place: &Mutex<Place>, shared: &Shared) {
    loop {
        thread::park();
        if shared.ended.load(Ordering::Acquire) {
            return;
        }
        let grace = shared.grace.get().unwrap_or_default();
        thread::sleep(grace);
        if shared.away.is_older(grace)
            && let Ok(mut place) = place.try_lock()
        {
            place.driver.server = Server::Deputy;
            while shared.away.get().is_some() && place.failed.is_none() {
                place.turn();
            }
        }
    }
}

/// The members are others, or elsewhere.
pub(super) fn reconfigure(
    member: &mut Member,
    now: Duration,
    config: &Config,
    ports: BTreeMap<(NodeId, u8), u16>,
    log: &Log,
) {
    member.with_links(now, |links| links.set_ports(ports));
    if let Err(error) = member.reconfigure(now, config) {
        log(&format!("the fleet stays as it was: {error}"));
    }
}

/// Who serves the ring.
#[derive(Clone, Copy)]
enum Server {
    /// The services, who have something to do at this time.
    Services {
        due: Duration,
    },
    Deputy,
}

struct Loop {
    member: Member,
    connection: Option<ConnectionId>,
    server: Server,
    /// Readable when the services have an input.
    rung: Ordered<()>,
    /// Numbers of rings that are on disk. Readable also when the services are back.
    stored: Ordered<u64>,
    shared: Arc<Shared>,
    log: Log,
    disk: Option<mpsc::Sender<Job>>,
    /// A message that the ring does not take yet. The services keep the next ones to themselves.
    refused: Option<(Bytes, Guarantee)>,
    /// What the services hear next.
    news: Vec<News>,
    /// The last token, while it is not among the news.
    untold: Option<Visit>,
    /// Its number.
    visit: Option<u64>,
    /// Whether the services followed when the last turn began.
    listening: bool,
    /// Another secret that is to come into use, and when the others are told again.
    rekeying: Option<(Box<Config>, Duration)>,
}

impl Driver for Loop {
    const COLLECTS: bool = true;

    fn member(&mut self) -> &mut Member {
        &mut self.member
    }

    fn clock(&self) -> impl Fn() -> Duration + use<> {
        clock::now
    }

    fn attention(&mut self, _: Duration) -> Attention {
        let listening =
            !self.shared.busy.is_older(STUCK) && !self.shared.unheard.is_older(STUCK) && !self.shared.behind.is_full();
        if std::mem::replace(&mut self.listening, listening) && !listening {
            (self.log)(
                "this member cannot keep up: a state's apply or read takes too long. It is back when that has ended",
            );
        }
        if listening { Attention::All } else { Attention::Nothing }
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let due = match self.server {
            Server::Services { .. } if !self.news.is_empty() || self.untold.is_some() => Some(Duration::ZERO),
            Server::Services { due } => Some(due),
            Server::Deputy => None,
        };
        self.rekeying.as_ref().map(|(_, again)| *again).into_iter().chain(due).min()
    }

    fn fds(&self) -> Vec<BorrowedFd<'_>> {
        vec![match self.server {
            Server::Services { .. } => self.rung.as_fd(),
            Server::Deputy => self.stored.as_fd(),
        }]
    }

    fn woken(&mut self, _: &mut Transport, _: Option<Duration>, ready: &[bool]) -> ControlFlow<()> {
        match self.server {
            Server::Services { .. } if ready[0] => self.rung.silence(),
            Server::Deputy if ready[0] => self.stored.silence(),
            _ => {}
        }
        while let Ok(number) = self.stored.take() {
            self.member.handle_stored(number);
        }
        ControlFlow::Continue(())
    }

    fn offer(&mut self) -> bool {
        let (Some(connection), Some((message, guarantee))) = (self.connection, &self.refused) else { return false };
        // Otherwise after the next visit of the token, or the end of synchronisation.
        let taken =
            matches!(self.member.multicast(connection, message.clone(), *guarantee), Ok(()) | Err(Busy::Refused(_)));
        self.refused.take_if(|_| taken).is_some()
    }

    fn poll_output(&mut self) -> Option<Output> {
        // Before any later token.
        self.news.extend(self.member.take_lapse().map(News::Lapse));
        let output = self.member.poll_output();
        if output.is_none() {
            self.note_visit();
        }
        output
    }

    fn store(&mut self, sequence: u64) -> Result<(), RingError> {
        if let Some(disk) = &self.disk {
            let _ = disk.send(Job::Ring(sequence));
        }
        Ok(())
    }

    fn take(&mut self, output: Output) {
        match output {
            Output::Control(ControlOutput::CryptoPhase { by, said }) => {
                keys::phase(&mut self.member, clock::now(), by, said);
            }
            Output::Log(line) if line.level <= Level::Notice => (self.log)(&line.to_string()),
            Output::Message { .. } | Output::Configuration(_) | Output::Synchronized(_) | Output::Group(_) => {
                self.tell_visit();
                self.shared.behind.add(&output);
                self.news.push(News::Heard(output));
            }
            _ => {}
        }
    }

    fn sent(&mut self) {
        self.news.extend(self.member.poll_lists().map(|lists| News::Lists(Box::new(lists))));
    }

    fn work(&mut self, _: &[bool]) -> bool {
        let due = self.rekeying.is_some();
        if due {
            self.rekey(clock::now());
        }
        due
    }
}

impl Loop {
    fn obey(&mut self, orders: &mut Vec<Order>) {
        for order in orders.drain(..) {
            match order {
                Order::Configure(config, ports) => {
                    reconfigure(&mut self.member, clock::now(), &config, ports, &self.log);
                }
                Order::Introduce(list) => self.member.introduce(list),
                Order::Secret(config) => self.rekeying = Some((config, Duration::ZERO)),
            }
        }
    }

    /// Gives the member all that it takes.
    fn send(&mut self, services: &mut Services) {
        loop {
            self.refused = self.refused.take().or_else(|| services.poll_send());
            if !self.offer() {
                return;
            }
        }
    }

    /// Members hear of a changed secret at different times: it is announced until all who are here have it.
    fn rekey(&mut self, now: Duration) {
        let Some((config, again)) = &mut self.rekeying else { return };
        let changed = match keys::protection(config) {
            Ok(wanted) => {
                let links =
                    self.member.with_links(now, |links| (links.rekeying(), links.protection() == wanted.as_ref()));
                let (announced, loaded) = links.unwrap_or((None, true));
                if now < *again && !(loaded && announced.is_none()) {
                    return;
                }
                *again = now + REKEY;
                match announced {
                    None if loaded => Ok(()),
                    Some(key) if loaded => {
                        self.member.with_control(|control| control.crypto_phase(CryptoPhase { phase: 1, key }));
                        return;
                    }
                    _ => match keys::apply(&mut self.member, now, config, wanted) {
                        Ok(()) => return,
                        Err(error) => Err(error.to_string()),
                    },
                }
            }
            Err(error) => Err(error.to_string()),
        };
        self.rekeying = None;
        self.news.push(News::Secret(changed));
    }

    /// The services hear of the last token before anything that came after it, of the last one of each ring, and of the
    /// last one of all.
    fn note_visit(&mut self) {
        let Some(visit) = self.member.visit().filter(|visit| self.visit != Some(visit.number)) else { return };
        if self.untold.is_some_and(|untold| untold.ring != visit.ring) {
            self.tell_visit();
        }
        (self.untold, self.visit) = (Some(visit), Some(visit.number));
    }

    fn tell_visit(&mut self) {
        self.news.extend(self.untold.take().map(News::Visit));
    }
}
