//! Finds out who listens at an address, by challenge and response. [LK-25.3]
//!
//! This changes no path. The driver reads the [`Contacts`], and decides whom to list where.

mod message;

use super::{Knet, Output};
use crate::link::sealed::{Envelope, Kind};
use crate::link::{Contacts, Introduction};
use crate::wire::NodeId;
use message::{Content, Message};
use rand::Rng;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// The least time between two queries to an address. It gets at most twice as many answers.
const QUERY_INTERVAL: Duration = Duration::from_millis(50);
/// How often a query is sent if its cause does not recur.
const ATTEMPTS: u8 = 6;
/// How long a nonce is valid, an introduction counts as recent, and an idle address is remembered.
const LIFETIME: Duration = Duration::from_secs(2);
/// A sender that has ignored so many queries does not know them.
const MAX_IGNORED: u8 = 3;
/// Limits of the tables: 64 members with 8 links, twice over.
const MAX_ADDRESSES: usize = 1024;
const MAX_INTRODUCTIONS: usize = 128;

/// The queries to and from one address.
#[derive(Clone, Default)]
struct Exchange {
    link: u8,
    /// The open challenge, and when it expires.
    nonce: Option<(u128, Duration)>,
    attempts_left: u8,
    is_mutual: bool,
    next_query: Duration,
    next_answer: Duration,
    sent: u8,
    has_spoken: bool,
    /// The last answer came from another namespace.
    is_foreign: bool,
    /// When the first packet came while the address was not listed.
    unlisted_since: Option<Duration>,
}

#[derive(Clone, Default)]
pub(super) struct Directory {
    own: Introduction,
    exchanges: BTreeMap<SocketAddr, Exchange>,
    /// When each introduction came.
    received: BTreeMap<NodeId, Duration>,
    contacts: Contacts,
    has_changed: bool,
}

impl Directory {
    fn exchange(&mut self, link: u8, with: SocketAddr) -> Option<&mut Exchange> {
        let fits = self.exchanges.len() < MAX_ADDRESSES || self.exchanges.contains_key(&with);
        fits.then(|| self.exchanges.entry(with).or_insert_with(|| Exchange { link, ..Exchange::default() }))
    }

    fn ask(&mut self, now: Duration, link: u8, at: SocketAddr, attempts: u8, is_mutual: bool) {
        let Some(exchange) = self.exchange(link, at) else { return };
        exchange.is_mutual = is_mutual || (exchange.is_mutual && exchange.attempts_left > 0);
        exchange.attempts_left = exchange.attempts_left.max(attempts);
        exchange.next_query = exchange.next_query.max(now);
    }

    fn record(&mut self, now: Duration, id: NodeId, new: Introduction) {
        let all = &mut self.contacts.introductions;
        self.has_changed |= all.remove(&id).as_ref() != Some(&new);
        all.retain(|_, old| !old.addresses.iter().any(|address| new.addresses.contains(address)));
        self.received.retain(|id, _| all.contains_key(id));
        if all.len() >= MAX_INTRODUCTIONS
            && let Some((oldest, _)) = self.received.iter().min_by_key(|(_, at)| **at)
        {
            all.remove(oldest);
        }
        all.insert(id, new);
        self.received.insert(id, now);
    }

    pub(super) fn deadline(&self) -> Option<Duration> {
        self.exchanges.values().filter(|exchange| exchange.attempts_left > 0).map(|exchange| exchange.next_query).min()
    }
}

impl Knet {
    /// Exchanges introductions from here on. Call it again when `own` changes. Corosync does not know these packets.
    pub fn set_introduction(&mut self, now: Duration, own: Introduction) {
        self.directory.get_or_insert_with(|| Directory { has_changed: true, ..Directory::default() }.into()).own = own;
        for (id, link) in self.path_keys() {
            self.query_path(now, id, link);
        }
    }

    /// The processes that this member has heard, if that has changed since the last call.
    pub fn poll_contacts(&mut self) -> Option<Contacts> {
        let directory = self.directory.as_mut()?;
        std::mem::take(&mut directory.has_changed).then(|| directory.contacts.clone())
    }

    pub(super) fn query_path(&mut self, now: Duration, id: NodeId, link: u8) {
        if let Some(directory) = &mut self.directory
            && let Some(path) = self.hosts.get(&id).and_then(|host| host.paths.get(&link))
        {
            directory.ask(now, link, path.remote, ATTEMPTS, true);
        }
    }

    /// Asks once who is at an address that another member lists for a host, unless that host answers.
    pub(crate) fn query_hint(&mut self, now: Duration, id: NodeId, link: u8, at: SocketAddr) {
        if id != self.me
            && self.answering_at(now, id).next().is_none()
            && !self.remotes(id).contains(&at)
            && let Some(directory) = &mut self.directory
        {
            directory.ask(now, link, at, 1, true);
        }
    }

    /// Asks once who has sent a packet from an unlisted address. Returns since when such packets come.
    pub(super) fn query_unlisted(&mut self, now: Duration, link: u8, from: SocketAddr) -> Option<Duration> {
        let directory = self.directory.as_mut()?;
        if directory.exchanges.get(&from).is_some_and(|it| !it.has_spoken && it.sent >= MAX_IGNORED) {
            directory.has_changed |= directory.contacts.anonymous.replace(from).is_none();
        }
        directory.ask(now, link, from, 1, true);
        Some(*directory.exchanges.get_mut(&from)?.unlisted_since.get_or_insert(now))
    }

    /// Whether a packet is from another namespace. Its sender is then asked again, because addresses get reused.
    pub(super) fn query_foreign(&mut self, now: Duration, from: SocketAddr) -> bool {
        let Some(directory) = &mut self.directory else { return false };
        let link = directory.exchanges.get(&from).filter(|it| it.is_foreign).map(|it| it.link);
        link.inspect(|link| directory.ask(now, *link, from, 1, true)).is_some()
    }

    /// The addresses at which a host answers pings.
    fn answering_at(&self, now: Duration, id: NodeId) -> impl Iterator<Item = SocketAddr> {
        let paths = self.hosts.get(&id).into_iter().flat_map(|host| host.paths.values());
        paths.filter(move |path| !path.beats.is_silent(now)).map(|path| path.remote)
    }

    /// Takes a decrypted query or answer. Returns false for all other packets.
    pub(super) fn handle_contact(
        &mut self,
        now: Duration,
        source: SocketAddr,
        envelope: Option<&Envelope>,
        clear: &[u8],
    ) -> bool {
        let Some(directory) = &mut self.directory else { return false };
        let Some(Message { from, link, nonce, content }) = Message::decode(clear) else { return false };
        let is_replaced = envelope.is_some_and(|envelope| self.replay.was_replaced(from, envelope.boot));
        if from == self.me || is_replaced || !self.sockets.contains_key(&link) {
            return true;
        }
        let namespace = directory.own.namespace.clone();
        let Some(exchange) = directory.exchange(link, source) else { return true };
        exchange.has_spoken = true;
        match content {
            Content::Query { is_mutual } if now >= exchange.next_answer => {
                exchange.next_answer = now + QUERY_INTERVAL / 2;
                if is_mutual {
                    directory.ask(now, link, source, ATTEMPTS, false);
                }
                let answer = Content::Answer(directory.own.clone());
                self.send_contact(link, source, nonce, answer);
            }
            Content::Answer(theirs) if exchange.nonce.is_some_and(|(open, until)| open == nonce && now < until) => {
                (exchange.nonce, exchange.attempts_left) = (None, 0);
                exchange.is_foreign =
                    !(namespace.is_empty() || theirs.namespace.is_empty()) && namespace != theirs.namespace;
                if exchange.is_foreign {
                    return true;
                }
                // The source is not authenticated, so a relay must not become the sender's address.
                let is_direct = theirs.addresses.get(usize::from(link)) == Some(&source);
                let is_only_one = self.answering_at(now, from).all(|at| theirs.addresses.contains(&at));
                if let Some(directory) = self.directory.as_mut().filter(|_| is_direct && is_only_one) {
                    directory.record(now, from, theirs);
                    self.review_contacts(now);
                }
            }
            _ => {}
        }
        true
    }

    fn send_contact(&mut self, link: u8, to: SocketAddr, nonce: u128, content: Content) {
        if self.sockets.contains_key(&link) {
            let clear = Message { from: self.me, link, nonce, content }.encode();
            let datagram = self.seal(NodeId(0), link, true, Kind::Packet, &clear);
            self.outputs.push_back(Output::Transmit { link, to, datagram });
        }
    }

    /// Sends the queries that are due, and updates the contacts.
    pub(super) fn review_contacts(&mut self, now: Duration) {
        let Some(mut directory) = self.directory.take() else { return };
        let Directory { exchanges, received, contacts, has_changed, .. } = &mut *directory;
        for (to, exchange) in exchanges.iter_mut().filter(|(_, it)| it.attempts_left > 0 && it.next_query <= now) {
            exchange.nonce.take_if(|(_, until)| *until <= now);
            let mut half = || u128::from(self.random.0.next_u64());
            let (nonce, _) = *exchange.nonce.get_or_insert_with(|| (half() << 64 | half(), now + LIFETIME));
            exchange.attempts_left -= 1;
            (exchange.next_query, exchange.sent) = (now + QUERY_INTERVAL, exchange.sent.saturating_add(1));
            self.send_contact(exchange.link, *to, nonce, Content::Query { is_mutual: exchange.is_mutual });
        }
        // Pings cause the queries to an unlisted sender, and may be further apart than the lifetime.
        let idle = LIFETIME.max(self.token_timeout);
        exchanges.retain(|_, exchange| now < exchange.next_query.max(exchange.next_answer) + idle);
        *has_changed |= contacts.anonymous.take_if(|at| exchanges.get(at).is_none_or(|it| it.has_spoken)).is_some();

        let answering = self.hosts.ids().iter().filter(|id| self.answering_at(now, **id).next().is_some());
        let verified = contacts.introductions.iter().filter_map(|(id, theirs)| {
            let is_recent = received.get(id).is_some_and(|at| now < *at + LIFETIME);
            let is_there = self.answering_at(now, *id).next().map(|at| theirs.addresses.contains(&at));
            is_there.unwrap_or(is_recent).then_some(id)
        });
        if !(answering.clone().eq(&contacts.answering) && verified.clone().eq(&contacts.verified)) {
            (contacts.answering, contacts.verified) = (answering.copied().collect(), verified.copied().collect());
            *has_changed = true;
        }
        self.directory = Some(directory);
    }
}
