//! The thread that serves the ring, [turn](harness_drive::turn) by turn.
//!
//! A token that is late costs a member its place. So nothing here waits for a disk, or runs what users have written: their states and what handles ask
//! are the business of the [services' loop](super::engine). Two [bounded queues](harness_drive::queues) connect the loops. Services that have much under
//! way keep the rest to themselves.

use super::clock;
use super::engine::{Input, Log, News};
use super::store::Job;
use bytes::Bytes;
use harness_drive::keys;
use harness_drive::queues::{self, Backlog, ENVELOPE, Ordered, Orders};
use harness_drive::ring::RingError;
use harness_drive::transport::Transport;
use harness_drive::turn::{self, Attention, Driver};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::ControlFlow;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{self, TryRecvError};
use std::thread;
use std::time::Duration;
use totem_core::config::{Config, ControlOutput, CryptoPhase};
use totem_core::groups::ConnectionId;
use totem_core::member::{Busy, Member, NodeList, Output, Signs};
use totem_core::quorum::Level;
use totem_core::ring::{Guarantee, Visit};
use totem_core::wire::NodeId;

/// How long one thing may keep the services busy before the ring listens no more: others wait for this member's word when somebody comes or goes.
pub(super) const STUCK: Duration = Duration::from_secs(10);
/// Bytes of messages that may wait for the token before the services keep the next ones.
const UNSENT: usize = 256 << 10;
/// How often the others are told of a changed secret, until all know it.
const REKEY: Duration = Duration::from_secs(1);
/// How soon the services hear of tokens that bring them nothing: each prolongs the lease by as much as it is later.
const NEWS: Duration = Duration::from_millis(2);

/// What the ring is told.
pub(super) enum Order {
    Send(Bytes, Guarantee),
    /// The number of a ring is on disk.
    Stored(u64),
    /// Members or addresses are others, and these ports differ from those of the links.
    Configure(Box<Config>, BTreeMap<(NodeId, u8), u16>),
    /// The secret is another.
    Secret(Box<Config>),
    /// What to tell others of the members.
    Introduce(NodeList),
    /// Leave in order.
    End,
}

/// What both loops look at.
#[derive(Default)]
struct Shared {
    /// What was told and not taken yet.
    behind: Backlog,
    /// Since when the services are busy with one thing, in nanoseconds of the clock; 0 if they are not.
    busy: AtomicU64,
    /// Bytes of messages that wait for the token.
    unsent: AtomicUsize,
    /// The services have more to send.
    waiting: AtomicBool,
}

/// The services' end.
pub(super) struct Ring {
    orders: Orders<Order>,
    shared: Arc<Shared>,
    thread: Option<thread::JoinHandle<()>>,
}

/// Tells the ring what is on disk.
pub(super) struct Bell(Orders<Order>);

impl Bell {
    pub(super) fn stored(&self, number: u64) {
        self.0.give(Order::Stored(number));
    }
}

/// What the loop is made of, but for the member, which is given to it when it starts.
pub(super) struct Parts {
    pub(super) transport: Transport,
    pub(super) log: Log,
    ordered: Ordered<Order>,
    shared: Arc<Shared>,
}

impl Ring {
    /// The two ends.
    pub(super) fn new(transport: Transport, log: Log) -> io::Result<(Ring, Parts)> {
        let (orders, ordered) = queues::orders()?;
        let shared = Arc::new(Shared::default());
        let parts = Parts { transport, log, ordered, shared: shared.clone() };
        Ok((Ring { orders, shared, thread: None }, parts))
    }

    /// Starts the loop. It tells the services what it hears, and the disk which numbers of rings to keep.
    pub(super) fn start(
        &mut self,
        parts: Parts,
        member: Member,
        connection: Option<ConnectionId>,
        say: mpsc::Sender<Input>,
        disk: Option<mpsc::Sender<Job>>,
    ) -> io::Result<()> {
        let Parts { transport, log, ordered, shared } = parts;
        let serve = Loop {
            member,
            connection,
            ordered,
            shared,
            log,
            say,
            disk,
            unsent: VecDeque::new(),
            news: Vec::new(),
            untold: None,
            told: None,
            told_at: Duration::ZERO,
            listening: true,
            rekeying: None,
        };
        self.thread = Some(thread::Builder::new().name("fleet".to_owned()).spawn(move || serve.run(transport))?);
        Ok(())
    }

    /// What tells it of the disk.
    pub(super) fn bell(&self) -> Bell {
        Bell(self.orders.clone())
    }

    pub(super) fn order(&self, order: Order) {
        self.orders.give(order);
    }

    /// Hands over what the services have to send, as long as not too much waits for the token.
    pub(super) fn send(&self, mut next: impl FnMut() -> Option<(Bytes, Guarantee)>) {
        let mut any = false;
        self.shared.waiting.store(true, Ordering::Relaxed);
        while self.shared.unsent.load(Ordering::Relaxed) < UNSENT {
            let Some((message, guarantee)) = next() else {
                self.shared.waiting.store(false, Ordering::Relaxed);
                break;
            };
            any = true;
            self.shared.unsent.fetch_add(ENVELOPE + message.len(), Ordering::Relaxed);
            self.orders.leave(Order::Send(message, guarantee));
        }
        if any {
            self.orders.wake();
        }
    }

    /// The services have done with something that they were told.
    pub(super) fn took(&self, output: &Output) {
        self.shared.behind.take(output);
    }

    /// The services begin something that may take long, or have ended it.
    pub(super) fn busy(&self, since: Option<Duration>) {
        let nanos = since.map_or(0, |at| u64::try_from(at.as_nanos()).unwrap_or(u64::MAX));
        self.shared.busy.store(nanos, Ordering::Relaxed);
    }

    /// Leaves in order. Returns when the last datagram has left, and the address is free.
    pub(super) fn end(&mut self) {
        self.order(Order::End);
        if let Some(thread) = self.thread.take() {
            // It panicked, then, and there is nothing to wait for.
            let _ = thread.join();
        }
    }
}

impl Drop for Ring {
    /// Also when somebody's state has panicked: the others need not wait for a member that says nothing more.
    fn drop(&mut self) {
        self.end();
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

struct Loop {
    member: Member,
    connection: Option<ConnectionId>,
    ordered: Ordered<Order>,
    shared: Arc<Shared>,
    log: Log,
    say: mpsc::Sender<Input>,
    disk: Option<mpsc::Sender<Job>>,
    /// Messages that the ring does not take yet.
    unsent: VecDeque<(Bytes, Guarantee)>,
    /// What the services hear as soon as all datagrams have left.
    news: Vec<News>,
    /// The last token, while the services have not heard of it.
    untold: Option<Visit>,
    /// The last one that they have heard of, and when.
    told: Option<Visit>,
    told_at: Duration,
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

    fn attention(&mut self, now: Duration) -> Attention {
        let listening = self.is_heard(now);
        if std::mem::replace(&mut self.listening, listening) && !listening {
            (self.log)(
                "this member cannot keep up: a state's apply or read takes too long. It is back when that has ended",
            );
        }
        if listening { Attention::All } else { Attention::Nothing }
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.rekeying.as_ref().map(|(_, again)| *again)
    }

    fn fds(&self) -> Vec<BorrowedFd<'_>> {
        vec![self.ordered.as_fd()]
    }

    fn woken(&mut self, _: &mut Transport, _: Option<Duration>, ready: &[bool]) -> ControlFlow<()> {
        if ready[0] { self.obey() } else { ControlFlow::Continue(()) }
    }

    fn offer(&mut self) -> bool {
        let Some(connection) = self.connection.filter(|_| !self.unsent.is_empty()) else { return false };
        let mut taken = 0;
        while let Some((message, guarantee)) = self.unsent.front() {
            match self.member.multicast(connection, message.clone(), *guarantee) {
                Ok(()) | Err(Busy::Refused(_)) => taken += ENVELOPE + message.len(),
                // After the next visit of the token, or the end of synchronisation.
                Err(_) => break,
            }
            self.unsent.pop_front();
        }
        self.shared.unsent.fetch_sub(taken, Ordering::Relaxed);
        taken > 0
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
        // Only here, and all at once: whoever is woken may take the processor, and the token would wait.
        if !self.news.is_empty() {
            let _ = self.say.send(Input::News(std::mem::take(&mut self.news)));
        }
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
    fn run(mut self, mut transport: Transport) {
        // Whoever has ended is missed at once. What it held is safe: the others wait for the end of its lease, however they know. [SV-12.3]
        let mut signs = Signs::default();
        signs.closed_ports = true;
        self.member.heed(signs);
        let served = turn::run(&mut self, &mut transport);
        self.member.shutdown(clock::now());
        if let Err(error) = served.and(turn::carry_out(&mut self, &mut transport)) {
            (self.log)(&format!("sockets cannot be read any more: {error}"));
        }
        // The services are gone, or hear of it here.
        let _ = self.say.send(Input::Ended);
    }

    /// Whether the services follow.
    fn is_heard(&self, now: Duration) -> bool {
        let busy = Duration::from_nanos(self.shared.busy.load(Ordering::Relaxed));
        let stuck = !busy.is_zero() && now.saturating_sub(busy) > STUCK;
        !stuck && !self.shared.behind.is_full()
    }

    /// Does what it is told.
    fn obey(&mut self) -> ControlFlow<()> {
        self.ordered.silence();
        loop {
            match self.ordered.take() {
                Ok(Order::Send(message, guarantee)) => self.unsent.push_back((message, guarantee)),
                Ok(Order::Stored(number)) => self.member.handle_stored(number),
                Ok(Order::Configure(config, ports)) => {
                    reconfigure(&mut self.member, clock::now(), &config, ports, &self.log);
                }
                Ok(Order::Introduce(list)) => self.member.introduce(list),
                Ok(Order::Secret(config)) => self.rekeying = Some((config, Duration::ZERO)),
                Ok(Order::End) | Err(TryRecvError::Disconnected) => return ControlFlow::Break(()),
                Err(TryRecvError::Empty) => return ControlFlow::Continue(()),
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
        let _ = self.say.send(Input::Secret(changed));
    }

    /// The services hear of the last token before anything that came after it, of the last one of each ring, and otherwise of one now and then.
    fn note_visit(&mut self) {
        let visit = self.member.visit().filter(|visit| self.told.is_none_or(|told| told.number != visit.number));
        let Some(visit) = visit else { return };
        if self.untold.is_some_and(|untold| untold.ring != visit.ring) {
            self.tell_visit();
        }
        self.untold = Some(visit);
        let room = self.shared.unsent.load(Ordering::Relaxed) < UNSENT / 2;
        let hungry = room && self.shared.waiting.load(Ordering::Relaxed);
        if hungry || visit.at >= self.told_at + NEWS {
            self.tell_visit();
        }
    }

    fn tell_visit(&mut self) {
        if let Some(visit) = self.untold.take() {
            (self.told, self.told_at) = (Some(visit), visit.at);
            self.news.push(News::Visit(visit));
        }
    }
}
