//! `libcmap`: reading, writing, listing and tracking keys, in the key store or among the counters [CI-8, QG-7].

use super::ClientId;
use super::clients::Clients;
use super::reply::{Answer, Event};
use super::request::Cmap as Request;
use super::server::{Call, Outcome};
use crate::config::{Cmap, Config, CsError, KeyChange, Value};
use crate::member::Member;
use std::time::Duration;

use std::collections::BTreeMap;

/// The most iterators, and the most trackers, of one connection.
const HANDLES: usize = 1024;
/// Clients add no keys to a store of this many.
const KEYS: usize = 16 * 1024;
/// How often counters are sampled while a client tracks them.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(1500);
/// How long one sample of the counters is cached. A listing asks several times for each key.
const FRESH: Duration = Duration::from_millis(10);

const DELETED: u32 = 1;
const CHANGED: u32 = 2;
const ADDED: u32 = 4;
const PREFIX: u32 = 8;

/// The configuration and the keys of a running member, which its driver keeps, because other tools use them, too.
pub trait KeyStore {
    /// The configuration in use.
    fn config(&self) -> &Config;

    /// The keys.
    fn keys(&self) -> &Cmap;

    /// Sets a key for a client, or deletes it, and does what that causes [QG-2.16].
    ///
    /// # Errors
    /// As [`Cmap::client_set`] and [`Cmap::client_remove`].
    fn write(&mut self, member: &mut Member, key: &str, value: Option<Value>) -> Result<(), CsError>;

    /// The changes of keys since the last call, whoever has made them.
    fn take_changes(&mut self) -> Vec<KeyChange>;

    /// The counters, as keys `stats.*`.
    fn statistics(&self, member: &Member) -> Cmap;

    /// Resets the counters of `knet`, `totem`, `schedmiss` or `all`.
    fn clear_statistics(&mut self, member: &Member, what: &str);
}

#[derive(Debug)]
struct Tracker {
    key: String,
    flags: u32,
    /// What the client calls it.
    handle: u64,
}

#[derive(Debug)]
struct Iteration {
    prefix: String,
    last: String,
}

#[derive(Debug, Default)]
struct Session {
    /// Whether it has chosen the counters.
    statistics: bool,
    iterations: BTreeMap<u64, Iteration>,
    trackers: BTreeMap<u64, Tracker>,
    handles: u64,
}

/// The service.
#[derive(Debug, Default)]
pub(super) struct Maps {
    sessions: BTreeMap<ClientId, Session>,
    /// The last sample of the counters, and its time.
    counters: Cmap,
    sampled_at: Option<Duration>,
}

impl Maps {
    pub(super) fn serve(&mut self, mut call: Call<'_>, request: Request) -> Outcome {
        let statistics = self.sessions.entry(call.id).or_default().statistics;
        if statistics && self.sampled_at.is_none_or(|at| at + FRESH <= call.now) {
            self.sample(call.now, call.member, call.store, call.clients);
        }
        let session = self.sessions.entry(call.id).or_default();
        let keys = if statistics { &self.counters } else { call.store.keys() };
        Ok(Some(match request {
            Request::Get { key, capacity } => {
                Answer::Value { value: keys.get(&key).ok_or(CsError::NotExist)?.clone(), capacity }
            }
            Request::Set { key, .. } if statistics => return self.clear(call, &key),
            Request::Delete { .. } | Request::Adjust { .. } if statistics => return Err(CsError::Access),
            Request::Set { key, .. } if keys.len() >= KEYS && keys.get(&key).is_none() => return Err(CsError::NoSpace),
            Request::Set { key, value } => write(&mut call, &key, Some(value))?,
            Request::Delete { key } => write(&mut call, &key, None)?,
            Request::Adjust { key, .. } if keys.is_read_only(&key) => return Err(CsError::Access),
            Request::Adjust { key, step } => {
                let value = adjusted(keys.get(&key).ok_or(CsError::NotExist)?, step)?;
                write(&mut call, &key, Some(value))?
            }
            Request::Iterate { prefix } => {
                add(&mut session.iterations, &mut session.handles, Iteration { prefix, last: String::new() })?
            }
            Request::Next(handle) => {
                let Iteration { prefix, last } = session.iterations.get_mut(&handle).ok_or(CsError::BadHandle)?;
                let (key, value) = keys.prefixed_after(prefix, last).ok_or(CsError::NoSections)?;
                key.clone_into(last);
                Answer::Key(key.to_owned(), value.clone())
            }
            Request::EndIteration(handle) => {
                session.iterations.remove(&handle).map(|_| Answer::Done).ok_or(CsError::BadHandle)?
            }
            Request::Track { flags, .. } if flags & !(DELETED | CHANGED | ADDED | PREFIX) != 0 => {
                return Err(CsError::InvalidParam);
            }
            Request::Track { key, flags, handle } => {
                add(&mut session.trackers, &mut session.handles, Tracker { key, flags, handle })?
            }
            Request::Untrack(handle) => {
                Answer::Handle(session.trackers.remove(&handle).ok_or(CsError::BadHandle)?.handle)
            }
            Request::Choose { .. } if !session.iterations.is_empty() || !session.trackers.is_empty() => {
                return Err(CsError::Busy);
            }
            Request::Choose { statistics } => {
                session.statistics = statistics;
                Answer::Done
            }
        }))
    }

    fn clear(&mut self, call: Call<'_>, key: &str) -> Outcome {
        let known = |what: &&str| ["knet", "ipc", "totem", "schedmiss", "all"].contains(what);
        let what = key.strip_prefix("stats.clear.").filter(known).ok_or(CsError::Access)?;
        if matches!(what, "ipc" | "all") {
            call.clients.clear_counters();
        }
        call.store.clear_statistics(call.member, what);
        self.sample_soon();
        Ok(Some(Answer::Done))
    }

    /// Counters have come or gone, or are likely to have changed.
    pub(super) fn sample_soon(&mut self) {
        self.sampled_at = None;
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        let tracked = self.sessions.values().any(|session| session.statistics && !session.trackers.is_empty());
        tracked.then(|| self.sampled_at.map_or(Duration::ZERO, |at| at + SAMPLE_INTERVAL))
    }

    pub(super) fn begin_iteration(
        &mut self,
        now: Duration,
        member: &Member,
        store: &dyn KeyStore,
        clients: &mut Clients,
    ) {
        if self.poll_timeout().is_some_and(|at| at <= now) {
            self.sample(now, member, store, clients);
        }
    }

    /// Reads the counters, and tells those who track them what has changed.
    fn sample(&mut self, now: Duration, member: &Member, store: &dyn KeyStore, clients: &mut Clients) {
        let mut counters = store.statistics(member);
        clients.count(&mut counters);
        counters.take_changes();
        let before = std::mem::replace(&mut self.counters, counters);
        self.sampled_at = Some(now);
        if self.poll_timeout().is_none() {
            return;
        }
        let gone = before.iter().filter(|(key, _)| self.counters.get(key).is_none());
        for (key, _) in gone.chain(self.counters.iter().filter(|(key, value)| before.get(key) != Some(value))) {
            let (old, new) = (before.get(key).cloned(), self.counters.get(key).cloned());
            self.tell_trackers(true, &KeyChange { key: key.to_owned(), old, new }, clients);
        }
    }

    /// A key of the store has changed.
    pub(super) fn tell(&self, change: &KeyChange, clients: &mut Clients) {
        self.tell_trackers(false, change, clients);
    }

    fn tell_trackers(&self, statistics: bool, change: &KeyChange, clients: &mut Clients) {
        let what = match (&change.old, &change.new) {
            (_, None) => DELETED,
            (None, _) => ADDED,
            _ => CHANGED,
        };
        for (id, session) in self.sessions.iter().filter(|(_, session)| session.statistics == statistics) {
            for Tracker { key, flags, handle } in session.trackers.values() {
                let by_prefix = flags & PREFIX != 0 || key.is_empty();
                if flags & what != 0 && (change.key == *key || by_prefix && change.key.starts_with(key)) {
                    clients.tell(*id, Event::Key { handle: *handle, what, change });
                }
            }
        }
    }

    pub(super) fn forget(&mut self, id: ClientId) {
        self.sessions.remove(&id);
        self.sample_soon();
    }
}

fn write(call: &mut Call<'_>, key: &str, value: Option<Value>) -> Result<Answer, CsError> {
    // The members are told of changes of these.
    if key.starts_with("quorum.") {
        call.check_capacity()?;
    }
    call.store.write(call.member, key, value).map(|()| Answer::Done)
}

/// Keeps `item` under the next handle.
fn add<T>(items: &mut BTreeMap<u64, T>, handles: &mut u64, item: T) -> Result<Answer, CsError> {
    if items.len() >= HANDLES {
        return Err(CsError::NoResources);
    }
    *handles += 1;
    items.insert(*handles, item);
    Ok(Answer::Handle(*handles))
}

/// An integer plus `step`, which wraps around.
fn adjusted(value: &Value, step: i32) -> Result<Value, CsError> {
    Ok(match *value {
        Value::I8(number) => Value::I8(number.wrapping_add(step as i8)),
        Value::U8(number) => Value::U8(number.wrapping_add(step as u8)),
        Value::I16(number) => Value::I16(number.wrapping_add(step as i16)),
        Value::U16(number) => Value::U16(number.wrapping_add(step as u16)),
        Value::I32(number) => Value::I32(number.wrapping_add(step)),
        Value::U32(number) => Value::U32(number.wrapping_add_signed(step)),
        Value::I64(number) => Value::I64(number.wrapping_add(step.into())),
        Value::U64(number) => Value::U64(number.wrapping_add_signed(step.into())),
        _ => return Err(CsError::InvalidParam),
    })
}
