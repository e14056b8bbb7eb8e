//! Who belongs to the fleet, and what they share as a secret: both can change while it runs.
//!
//! The list begins with the [`Config`] of each process. Changes are entries of the replicated state, so that one member
//! is told and all follow, those included that are away for a moment; each loop hears of them and tells its ring.

use super::engine::Core;
use super::plan::{Endpoint, Plan};
use super::ring::Order;
use super::tell::Level;
use super::{Addresses, Config, ConfigError, Fleet, Outcome, Refusal, Request};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::sync::oneshot;
use totem_core::member::{Lists, NodeList};
use totem_core::services::{Batch, RequestId, Services};
use totem_core::wire::NodeId;

/// How soon a member asks again that was not given a vote.
const AGAIN: Duration = Duration::from_secs(1);
/// How often whoever removes a member looks whether it has stopped, and for how long: without others to ask nobody can
/// tell.
const LOOK: Duration = Duration::from_millis(20);
const PATIENCE: Duration = Duration::from_secs(30);
/// What the keys of these entries begin with: no map has an empty name.
const PREFIX: &[u8] = b"\0member\0";

/// Why the fleet stays as it is.
#[derive(Clone, PartialEq, Error)]
#[non_exhaustive]
pub enum ChangeError {
    /// It cannot be as it was wished.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Nobody has this name.
    #[error("'{name}' is none of the members {members}")]
    NoMember {
        /// The name.
        name: String,
        /// Who is.
        members: String,
    },
    /// Nothing can be changed here, now.
    #[error("the fleet stays as it is: {0}")]
    Refused(Refusal),
    /// The members were cut off in between.
    #[error("nobody can say whether it was changed: do it again, which does no harm")]
    Unknown,
    /// It counts no more, but nobody can say yet when it stops.
    #[error(
        "'{0}' is removed, but may be at work until the others are reached again: more than half of them are needed to \
         tell that it has stopped"
    )]
    AtWork(String),
    /// Without a secret from the beginning there can be none later.
    #[error("the secret stays as it is: {0}")]
    Secret(String),
}

fn done(outcome: Outcome) -> Result<(), ChangeError> {
    match outcome {
        Outcome::Done { .. } => Ok(()),
        Outcome::Refused(refusal) => Err(ChangeError::Refused(refusal)),
        _ => Err(ChangeError::Unknown),
    }
}

/// The members, as one process knows them.
#[derive(Clone, Debug)]
pub(super) struct Roster {
    pub(super) config: Config,
    /// All members, as their addresses were written.
    pub(super) written: BTreeMap<String, Vec<Endpoint>>,
    /// Where they are, as far as that is known.
    pub(super) addresses: BTreeMap<String, Vec<SocketAddr>>,
    /// Members that only others were started with.
    guests: BTreeMap<String, Vec<SocketAddr>>,
    /// How long a member may be silent, if most others were told something else.
    silence: Option<Duration>,
}

impl Roster {
    /// As this process was started, with those that joined a fleet which it remembers.
    pub(super) fn new(
        config: &Config,
        addresses: BTreeMap<String, Vec<SocketAddr>>,
        services: &Services,
    ) -> Result<Roster, ConfigError> {
        let (guests, silence) = (BTreeMap::new(), None);
        let mut roster = Roster { config: config.clone(), written: config.endpoints()?, addresses, guests, silence };
        for (key, entry) in services.entries(PREFIX) {
            let name = name_in(key);
            if !roster.written.contains_key(&name) {
                roster.note(name, &entry.value);
            }
        }
        Ok(roster)
    }

    /// This member's addresses.
    pub(super) fn own(&self) -> &[SocketAddr] {
        self.addresses.get(&self.config.name).map_or(&[], Vec::as_slice)
    }

    /// Whether an entry is about members.
    pub(super) fn knows(key: &[u8]) -> bool {
        key.starts_with(PREFIX)
    }

    pub(super) fn prefix() -> Bytes {
        Bytes::from_static(PREFIX)
    }

    /// An entry has the addresses, then each as it was written behind an `@`, which earlier releases pass over.
    fn note(&mut self, name: String, addresses: &[u8]) {
        let text = String::from_utf8_lossy(addresses);
        let addresses: Vec<SocketAddr> = text.split_whitespace().filter_map(|one| one.parse().ok()).collect();
        if addresses.is_empty() {
            self.addresses.remove(&name);
            self.written.remove(&name);
            return;
        }
        let all: Vec<_> =
            text.split_whitespace().filter_map(|one| Endpoint::read(one.trim_start_matches('@'), 0)).collect();
        let Some(written) = all.rchunks_exact(addresses.len()).next() else { return };
        // What a name has led to since then is newer.
        if self.written.insert(name.clone(), written.to_vec()).is_none_or(|before| before != written) {
            self.addresses.insert(name, addresses);
        }
    }

    /// What the engine runs with.
    pub(super) fn plan(&self) -> Result<Plan, ConfigError> {
        let mut config = self.config.clone();
        config.silence = self.silence.unwrap_or(config.silence);
        Plan::at(&config, self.everybody())
    }

    /// What this process was told, and the fleet has decided: the others compare it with theirs.
    fn node_list(&self) -> Result<NodeList, ConfigError> {
        Plan::at(&self.config, self.addresses.clone()).map(|plan| NodeList::of(&plan.engine, &plan.ports))
    }

    fn everybody(&self) -> BTreeMap<String, Vec<SocketAddr>> {
        // Another member's list may be older than the name service's last answer.
        let free = |(_, at): &(String, Vec<SocketAddr>)| !self.addresses.values().any(|taken| taken == at);
        self.guests.clone().into_iter().filter(free).chain(self.addresses.clone()).collect()
    }

    /// Takes in members that only others were started with, unless they were removed, and the silence that most members
    /// allow. Returns whether anything is another now.
    fn fit(&mut self, lists: &Lists, removed: impl Fn(&str) -> bool) -> bool {
        let own = self.own().len();
        let lacking = lists.lacking().into_iter().filter(|(node, listed)| {
            Config::number(&listed.name) == *node && listed.addresses.len() == own && !removed(&listed.name)
        });
        let guests = lacking.map(|(_, listed)| (listed.name, listed.addresses.into_values().collect())).collect();
        let silence = lists.token().filter(|silence| *silence != self.config.silence);
        let before = (std::mem::replace(&mut self.guests, guests), std::mem::replace(&mut self.silence, silence));
        before != (self.guests.clone(), silence)
    }

    /// A member's name; its number if it has none here.
    pub(super) fn name(&self, node: NodeId) -> String {
        let found = self.all().find(|name| Config::number(name) == node);
        found.cloned().unwrap_or_else(|| node.to_string())
    }

    fn all(&self) -> impl Iterator<Item = &String> {
        self.written.keys().chain(self.guests.keys().filter(|name| !self.written.contains_key(*name)))
    }

    fn names(&self) -> String {
        self.all().cloned().collect::<Vec<_>>().join(", ")
    }

    /// The description of a fleet with this member too, or at another address.
    fn described_with(&self, name: &str, at: Addresses) -> Config {
        let others = self.everybody().into_iter().filter(|(other, _)| other != name);
        let others = others.map(|(name, addresses)| (name, Addresses::from(addresses)));
        self.config.clone().members(others.chain([(name.to_owned(), at)]))
    }
}

fn name_in(key: &[u8]) -> String {
    String::from_utf8_lossy(key.get(PREFIX.len()..).unwrap_or_default()).into_owned()
}

/// Changes under way.
#[derive(Default)]
pub(super) struct Changing {
    /// This member has asked for a change of the voters.
    votes: Option<RequestId>,
    /// A member was removed, and the ring does not know yet.
    removed: bool,
    /// When it asks again, and tells the ring.
    pub(super) again: Option<Duration>,
    /// Who waits for another secret.
    secret: Vec<oneshot::Sender<Result<(), String>>>,
}

impl Core {
    /// An entry about a member was written: the ring follows.
    pub(super) fn member_changed(&mut self, key: &[u8], addresses: &[u8]) {
        let name = name_in(key);
        let mut roster = (**self.roster.borrow()).clone();
        if name == roster.config.name {
            if addresses.is_empty() {
                (self.log)(
                    "this member was removed from the fleet, and leaves; add_member at another one lets it in again",
                );
                self.leave(None);
            }
            // Its own sockets stay as they are.
            return;
        }
        roster.note(name, addresses);
        self.roster.send_replace(roster.into());
        if addresses.is_empty() {
            // Whoever was removed hears of it before nobody listens to it any more.
            (self.changing.removed, self.changing.again) = (true, Some(self.clock.now() + AGAIN * 2));
        } else {
            self.configure();
        }
    }

    /// The name of a member leads to these addresses.
    pub(super) fn member_found(&mut self, name: String, at: Vec<SocketAddr>) {
        let (mut roster, here) = ((**self.roster.borrow()).clone(), self.shared.view().members);
        // Whoever is here is where it is, whatever an old answer says.
        let contradicts =
            roster.everybody().iter().any(|(other, is)| here.contains(other) && (*other == name) != (*is == at));
        if contradicts || roster.addresses.get(&name) == Some(&at) || !roster.written.contains_key(&name) {
            return;
        }
        let Roster { addresses, written, .. } = &mut roster;
        let fixed = |other: &String| written.get(other).into_iter().flatten().all(|one| one.address().is_some());
        // Addresses are handed on: whoever had this one is looked for anew.
        addresses.retain(|other, was| *was != at || fixed(other));
        let text = format!("{name} is at {}", at.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "));
        addresses.insert(name, at);
        if roster.plan().is_ok() {
            self.config.tell(Level::Info, &text);
            self.roster.send_replace(roster.into());
            self.configure();
        }
    }

    /// The ring follows the list.
    fn configure(&mut self) {
        self.changing.removed = false;
        let roster = self.roster.borrow().clone();
        // What cannot be was refused where it was asked for.
        if let (Ok(plan), Ok(list)) = (roster.plan(), roster.node_list()) {
            self.orders.push(Order::Configure(Box::new(plan.engine), plan.ports));
            self.orders.push(Order::Introduce(list));
        }
    }

    /// Members were started with these lists. This one fits in, so that a process that was told too little costs the
    /// others nothing, and a change of the list may go from process to process.
    pub(super) fn compare(&mut self, lists: Lists) {
        let mut roster = (**self.roster.borrow()).clone();
        let alone = roster.config.members.len() == 1 && self.leaves.is_none();
        let removed = |name: &str| {
            let entry = self.services().get(&[PREFIX, name.as_bytes()].concat());
            entry.is_some_and(|entry| entry.value.is_empty())
        };
        if roster.fit(&lists, removed) {
            self.roster.send_replace(roster.into());
            self.configure();
        }
        if alone && let Some(from) = lists.callers().next() {
            (self.log)(&format!(
                "this process lists nobody but itself, and {from} counts it to a fleet: it leaves before there are two \
                 that are the one. Start it with all members, or at another port"
            ));
            self.leave(None);
        }
        self.shared.seen().unanswered = lists.unanswered().cloned().collect();
        let differences: Vec<_> = lists.differences().into_iter().collect();
        self.differences.send_if_modified(|before| {
            *before != differences && {
                *before = differences;
                true
            }
        });
        self.lists = lists;
        self.vote();
    }

    /// What was put off.
    pub(super) fn follow(&mut self) {
        self.changing.again = None;
        if self.changing.removed {
            self.configure();
        }
        self.vote();
    }

    /// Whoever is here and belongs to the fleet votes; who is in nobody's list any more does not.
    pub(super) fn vote(&mut self) {
        if self.changing.votes.is_some() || self.leaves.is_some() || !self.services().is_primary() {
            return;
        }
        let (me, voters) = (Config::number(&self.roster.borrow().config.name), self.services().voters());
        // One whose name does not resolve is in no list that the ring knows.
        let written = |node: NodeId| self.roster.borrow().written.keys().any(|name| Config::number(name) == node);
        let gone =
            |node: &&NodeId| !written(**node) && self.lists.is_listed(**node, voters.iter().copied()) == Some(false);
        let request = match voters.iter().find(gone) {
            _ if !voters.contains(&me) => Request::add_voter(me),
            Some(gone) => Request::remove_voter(*gone),
            None => return,
        };
        let now = self.clock.now();
        self.changing.votes = Some(self.with_services(|services| services.request(now, request)));
    }

    /// Whether it was the question for a vote that was answered. If others change the voters too, it is asked again.
    pub(super) fn voted(&mut self, request: RequestId, outcome: &Outcome) -> bool {
        let voted = self.changing.votes.take_if(|asked| *asked == request).is_some();
        if voted && !matches!(outcome, Outcome::Done { .. }) {
            self.changing.again = Some(self.clock.now() + AGAIN);
        }
        voted
    }

    fn change_secret(&mut self, secret: Vec<u8>, answer: oneshot::Sender<Result<(), String>>) {
        let mut roster = (**self.roster.borrow()).clone();
        if roster.config.secret.replace(secret).is_none() {
            let text = "the fleet began without one. End all members, and start them with a secret";
            return drop(answer.send(Err(text.to_owned())));
        }
        if self.upstream.is_some() {
            // It counts from the next connection on.
            self.roster.send_replace(roster.into());
            return drop(answer.send(Ok(())));
        }
        match roster.plan() {
            Ok(plan) => {
                self.orders.push(Order::Secret(Box::new(plan.engine)));
                self.roster.send_replace(roster.into());
                self.changing.secret.push(answer);
            }
            Err(error) => _ = answer.send(Err(error.to_string())),
        }
    }

    pub(super) fn secret_changed(&mut self, changed: Result<(), String>) {
        for asker in self.changing.secret.drain(..) {
            let _ = asker.send(changed.clone());
        }
    }
}

impl Fleet {
    fn roster(&self) -> Arc<Roster> {
        self.line.roster()
    }

    /// Lets one more process into the fleet, while it runs: any member is told, and all follow. Then start the process,
    /// with a [`Config`] that names all members and itself; from then on it counts for the majority. A member that is
    /// known already gets another address: a new machine may take the name of one that is gone.
    ///
    /// Add the member to the `Config` of the others too: it is what they begin with at their next start, unless they
    /// have a [`state_dir`](Config::state_dir), which remembers it.
    ///
    /// # Errors
    /// The name or address cannot be, or more than half of the members cannot be reached.
    pub async fn add_member(&self, name: impl Into<String>, at: impl Into<Addresses>) -> Result<(), ChangeError> {
        let name = name.into();
        let wanted = self.roster().described_with(&name, at.into());
        let plan = Plan::of(&wanted).await?;
        let addresses = plan.addresses.get(&name).into_iter().flatten().map(ToString::to_string);
        let written = wanted.endpoints()?.remove(&name).into_iter().flatten().map(|endpoint| format!("@{endpoint}"));
        self.write_member(&name, addresses.chain(written).collect::<Vec<_>>().join(" ")).await
    }

    /// Goes on without a member for good: it counts no more for the majority. If its process still runs, it leaves.
    /// When this returns it holds no lock, and gets no more turns.
    ///
    /// # Errors
    /// Nobody has this name, or too few of the others are here.
    pub async fn remove_member(&self, name: &str) -> Result<(), ChangeError> {
        let roster = self.roster();
        if !roster.all().any(|other| other == name) {
            return Err(ChangeError::NoMember { name: name.to_owned(), members: roster.names() });
        }
        let node = Config::number(name);
        done(self.request(Request::remove_voter(node)).await)?;
        self.write_member(name, String::new()).await?;
        if name == self.name() {
            return Ok(());
        }
        // It may not have heard of it yet, or never will.
        let stops = async {
            while self.look(move |services| services.may_act(node)).await == Some(true) {
                tokio::time::sleep(LOOK).await;
            }
        };
        tokio::time::timeout(PATIENCE, stops).await.map_err(|_| ChangeError::AtWork(name.to_owned()))?;
        // It may have asked for its vote again before it heard.
        if self.look(move |services| services.voters().contains(&node)).await == Some(true) {
            done(self.request(Request::remove_voter(node)).await)?;
        }
        Ok(())
    }

    /// One member takes the place of another that is gone for good: [`remove_member`](Fleet::remove_member), then
    /// [`add_member`](Fleet::add_member).
    ///
    /// # Errors
    /// As for these two. What cannot be is refused before anything changes.
    pub async fn replace_member(
        &self,
        old: &str,
        new: impl Into<String>,
        at: impl Into<Addresses>,
    ) -> Result<(), ChangeError> {
        let (new, at) = (new.into(), at.into());
        let mut without = (*self.roster()).clone();
        without.addresses.remove(old);
        Plan::of(&without.described_with(&new, at.clone())).await?;
        if old != new {
            self.remove_member(old).await?;
        }
        self.add_member(new, at).await
    }

    async fn write_member(&self, name: &str, addresses: String) -> Result<(), ChangeError> {
        let key = [PREFIX, name.as_bytes()].concat();
        done(self.request(Request::write(Batch::new().put(key, addresses))).await)
    }

    /// Changes the secret without an interruption. Tell every process, in any order and within any time: the old one is
    /// used until all members that are here know the new one. Returns when this member uses it. Who starts later needs
    /// the new one in its [`Config`].
    ///
    /// # Errors
    /// It can be guessed, or the fleet has none so far.
    pub async fn change_secret(&self, secret: impl AsRef<[u8]>) -> Result<(), ChangeError> {
        let secret = secret.as_ref().to_vec();
        self.roster().config.clone().secret(&secret).check()?;
        let (answer, answered) = oneshot::channel();
        self.line.order(move |core| core.change_secret(secret, answer));
        match answered.await {
            Ok(changed) => changed.map_err(ChangeError::Secret),
            Err(_) => Err(ChangeError::Refused(Refusal::Withdrawn)),
        }
    }

    /// More than half of the members are gone for good, with their state directories: those that are here go on as the
    /// whole fleet, with the best state that is left. What only the others knew is lost.
    ///
    /// **Make sure first that the others are off**, and stay off until their state directories are removed: if they
    /// live, there are two fleets, and two are "the one". **Start their replacements with [`Config::existing_fleet`]**,
    /// or these give turns among themselves until they reach the others. Nothing happens where more than half are here
    /// that remember the state; where none of them remembers anything, everything is kept from here on
    /// ([`View::awaited`](super::View)). [`Fleet::view`] tells when it has taken effect.
    pub async fn go_on_without_majority(&self) {
        self.ask(|core| {
            let now = core.clock.now();
            core.with_services(|services| services.found(now));
        })
        .await;
    }
}
