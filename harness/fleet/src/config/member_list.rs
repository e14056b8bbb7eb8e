//! Runtime changes to the member list and the shared secret.
//!
//! Each process starts with the list in its [`Config`]. Changes are entries in the replicated state, so a change made
//! on one member reaches all, including those that are temporarily down. Each member then reconfigures its ring.

use super::admission::Admission;
use super::discovery::Discovery;
use super::ring_config::{Endpoint, Plan};
use super::voters::Votes;
use crate::runtime::coop::cooperative;
use crate::runtime::engine::{Core, Startup};
use crate::runtime::ring::RingCommand;
use crate::status::telemetry::Level;
use crate::{Addresses, Config, ConfigError, Fleet, Outcome, Refusal, Request};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::sync::oneshot;
use totem_core::member::{Lists, NodeList};
use totem_core::services::{Batch, Services};
use totem_core::wire::NodeId;

/// The delay before a failed voter change is retried.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The key prefix of member entries. No map has an empty name.
pub(super) const PREFIX: &[u8] = b"\0member\0";

/// An error from changing the members or the secret.
#[derive(Clone, PartialEq, Error)]
#[non_exhaustive]
pub enum ChangeError {
    /// The resulting configuration would be invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// There is no member with this name.
    #[error("'{name}' is not one of the members {members}")]
    NoMember {
        /// The name.
        name: String,
        /// The names of all members.
        members: String,
    },
    /// The change was refused, for example for lack of quorum.
    #[error("the fleet was not changed: {0}")]
    Refused(Refusal),
    /// The outcome is unknown. The change is safe to retry.
    #[error("the outcome of the change is unknown: it is safe to retry")]
    Unknown,
    /// The member was removed, but may still hold a lease.
    #[error(
        "'{0}' is removed, but may be active until the others are reached again: more than half of them are needed to \
         tell that it has stopped"
    )]
    AtWork(String),
    /// The secret cannot be changed, for example because the fleet was started without one.
    #[error("the secret was not changed: {0}")]
    Secret(String),
}

fn done(outcome: Outcome) -> Result<(), ChangeError> {
    match outcome {
        Outcome::Done { .. } => Ok(()),
        Outcome::Refused(refusal) => Err(ChangeError::Refused(refusal)),
        _ => Err(ChangeError::Unknown),
    }
}

/// The addresses of members, by name and link.
pub(super) type AddressBook = BTreeMap<String, Vec<SocketAddr>>;

/// This process's member list.
#[derive(Clone, Debug)]
pub(crate) struct Roster {
    pub(crate) config: Config,
    /// The configured addresses of all members.
    pub(crate) configured: BTreeMap<String, Vec<Endpoint>>,
    /// Their resolved addresses, where known.
    pub(crate) addresses: BTreeMap<String, Vec<SocketAddr>>,
    /// New members that this one lists on their request, until it restarts.
    pub(super) admitted: AddressBook,
    /// Members that this one talks to, but does not list.
    adopted: AddressBook,
    /// The shortest `suspect_after` of the members, if it differs from the local one.
    suspect_after: Option<Duration>,
}

impl Roster {
    /// Combines the configured members with those in the stored state.
    pub(crate) fn new(
        config: &Config,
        addresses: BTreeMap<String, Vec<SocketAddr>>,
        services: &Services,
    ) -> Result<Roster, ConfigError> {
        let (admitted, adopted, suspect_after) = Default::default();
        let mut roster = Roster {
            config: config.clone(),
            configured: config.endpoints()?,
            addresses,
            admitted,
            adopted,
            suspect_after,
        };
        for (key, entry) in services.entries(PREFIX) {
            let name = name_in(key);
            if !roster.configured.contains_key(&name) {
                roster.apply_entry(name, &entry.value);
            }
        }
        Ok(roster)
    }

    /// This member's addresses.
    pub(crate) fn own(&self) -> &[SocketAddr] {
        self.addresses.get(&self.config.name).map_or(&[], Vec::as_slice)
    }

    /// Whether `key` belongs to a member entry.
    pub(crate) fn is_member_key(key: &[u8]) -> bool {
        key.starts_with(PREFIX)
    }

    pub(crate) fn prefix() -> Bytes {
        Bytes::from_static(PREFIX)
    }

    /// Applies a member entry: resolved addresses, then configured ones prefixed with `@`.
    fn apply_entry(&mut self, name: String, addresses: &[u8]) {
        let text = String::from_utf8_lossy(addresses);
        let addresses: Vec<SocketAddr> = text.split_whitespace().filter_map(|one| one.parse().ok()).collect();
        if addresses.is_empty() {
            self.addresses.remove(&name);
            self.configured.remove(&name);
            return;
        }
        let all: Vec<_> =
            text.split_whitespace().filter_map(|one| Endpoint::read(one.trim_start_matches('@'), 0)).collect();
        let Some(configured) = all.rchunks_exact(addresses.len()).next() else { return };
        // If the configured names are unchanged, keep the local resolution: it is newer than the entry's.
        if self.configured.insert(name.clone(), configured.to_vec()).is_none_or(|before| before != configured) {
            self.addresses.insert(name, addresses);
        }
    }

    /// The effective ring configuration.
    pub(crate) fn plan(&self) -> Result<Plan, ConfigError> {
        let mut config = self.config.clone();
        config.suspect_after = self.suspect_after.unwrap_or(config.suspect_after);
        Plan::at(&config, self.all_addresses())
    }

    /// The configured and admitted members, which the others compare with their own lists.
    fn node_list(&self) -> Result<NodeList, ConfigError> {
        let plan = Plan::at(&self.config, merged(self.addresses.clone(), &self.admitted))?;
        Ok(NodeList::of(&plan.engine, &plan.ports))
    }

    pub(super) fn all_addresses(&self) -> AddressBook {
        merged(merged(self.addresses.clone(), &self.admitted), &self.adopted)
    }

    /// The node IDs of the configured members.
    pub(super) fn nodes(&self) -> BTreeSet<NodeId> {
        self.configured.keys().map(|name| Config::number(name)).collect()
    }

    /// A member's name, or its node ID if the name is unknown.
    pub(crate) fn name(&self, node: NodeId) -> String {
        let found = self.all().find(|name| Config::number(name) == node);
        found.cloned().unwrap_or_else(|| node.to_string())
    }

    fn all(&self) -> impl Iterator<Item = &String> {
        let others = self.admitted.keys().chain(self.adopted.keys().filter(|name| !self.admitted.contains_key(*name)));
        self.configured.keys().chain(others.filter(|name| !self.configured.contains_key(*name)))
    }

    fn names(&self) -> String {
        self.all().cloned().collect::<Vec<_>>().join(", ")
    }

    /// The configuration with this member added or moved.
    fn config_with(&self, name: &str, at: Addresses) -> Config {
        let others = self.all_addresses().into_iter().filter(|(other, _)| other != name);
        let others = others.map(|(name, addresses)| (name, Addresses::from(addresses)));
        self.config.clone().members(others.chain([(name.to_owned(), at)]))
    }
}

/// Adds the members of `more` whose names and addresses are free.
fn merged(mut all: AddressBook, more: &AddressBook) -> AddressBook {
    for (name, at) in more {
        if !all.contains_key(name) && !all.values().any(|taken| taken == at) {
            all.insert(name.clone(), at.clone());
        }
    }
    all
}

fn name_in(key: &[u8]) -> String {
    String::from_utf8_lossy(key.get(PREFIX.len()..).unwrap_or_default()).into_owned()
}

/// Reconfiguration in progress.
#[derive(Default)]
pub(crate) struct Reconfiguration {
    pub(super) discovery: Discovery,
    pub(super) admission: Admission,
    pub(super) votes: Votes,
    /// A member was removed, and the ring does not know yet.
    removed: bool,
    /// When to retry the voter change and reconfigure the ring.
    pub(crate) retry_at: Option<Duration>,
    /// Callers that wait for a change of the secret.
    secret: Vec<oneshot::Sender<Result<(), ChangeError>>>,
}

impl Core {
    /// Reconfigures the ring after a member entry has changed.
    pub(crate) fn member_changed(&mut self, key: &[u8], addresses: &[u8]) {
        let name = name_in(key);
        let mut roster = (**self.roster.borrow()).clone();
        if name == roster.config.name {
            // A member that catches up may have been added again since.
            if addresses.is_empty() && self.is_removed(&name) {
                (self.log)(
                    "this member was removed from the fleet, and leaves; add_member on another member readmits it",
                );
                self.leave_removed();
            }
            // This member's own sockets are never rebound.
            return;
        }
        roster.apply_entry(name, addresses);
        self.roster.send_replace(roster.into());
        if addresses.is_empty() {
            // Delay this, so that the removed member learns of its removal before it is disconnected.
            (self.reconfiguration.removed, self.reconfiguration.retry_at) =
                (true, Some(self.clock.now() + RETRY_INTERVAL * 2));
        } else {
            self.configure();
        }
    }

    /// Applies the member list to the ring.
    pub(super) fn configure(&mut self) {
        self.reconfiguration.removed = false;
        let roster = self.roster.borrow().clone();
        // Invalid changes were already rejected by the member that received them.
        if let (Ok(plan), Ok(list)) = (roster.plan(), roster.node_list()) {
            self.ring_commands.push(RingCommand::Configure(Box::new(plan.engine), plan.ports));
            self.ring_commands.push(RingCommand::Introduce(list));
        }
    }

    /// Reconciles the local member list with those of the others. An incomplete list then does not disrupt the fleet,
    /// and a new list can be rolled out one process at a time.
    pub(crate) fn reconcile_lists(&mut self, lists: Lists) {
        self.shared.seen().unanswered = lists.unanswered().cloned().collect();
        let differences: Vec<_> = lists.differences().into_iter().collect();
        self.differences.send_if_modified(|before| {
            *before != differences && {
                *before = differences;
                true
            }
        });
        self.lists = lists;
        self.review_members();
    }

    /// Brings the member list and the voters in line with what the others have said, and with the state.
    pub(crate) fn review_members(&mut self) {
        if self.config.read_only {
            return;
        }
        self.follow_introductions();
        let roster = self.roster.borrow().clone();
        let (admitted, adopted) = (self.admitted(&roster), self.adopted(&roster));
        // A longer timeout than a member's own would let its lease expire while the ring waits for another member.
        let suspect_after = self.lists.tokens().min().filter(|shortest| *shortest != self.config.suspect_after);
        if (&admitted, &adopted, suspect_after) != (&roster.admitted, &roster.adopted, roster.suspect_after) {
            for name in admitted.keys().filter(|name| !roster.admitted.contains_key(*name)) {
                self.config.emit(Level::Info, &format!("{name} is admitted as a new member"));
            }
            self.roster.send_replace(Roster { admitted, adopted, suspect_after, ..(*roster).clone() }.into());
            if !self.reconfiguration.removed {
                self.configure();
            }
        }
        self.leave_if_second_fleet(&roster);
        self.update_voters();
        self.introduce(&roster);
        self.report_voters();
    }

    /// Whether [`Fleet::remove_member`] has removed this name.
    pub(super) fn is_removed(&self, name: &str) -> bool {
        self.services.get(&[PREFIX, name.as_bytes()].concat()).is_some_and(|entry| entry.value.is_empty())
    }

    /// The members that [`Fleet::add_member`] or [`Fleet::remove_member`] was called for.
    pub(super) fn changed_members(&self) -> impl Iterator<Item = NodeId> {
        self.services.entries(PREFIX).map(|(key, _)| Config::number(&name_in(key)))
    }

    /// Runs deferred reconfiguration.
    pub(crate) fn run_deferred(&mut self) {
        self.reconfiguration.retry_at = None;
        if self.reconfiguration.removed {
            self.configure();
        }
        self.update_voters();
    }

    fn change_secret(&mut self, secret: Vec<u8>, answer: oneshot::Sender<Result<(), ChangeError>>) {
        let mut roster = (**self.roster.borrow()).clone();
        if roster.config.secret.replace(secret).is_none() {
            let text = "the fleet was started without one. Stop all members, and start them with a secret";
            return drop(answer.send(Err(ChangeError::Secret(text.to_owned()))));
        }
        if self.upstream.is_some() {
            // A read-only member uses it from its next connection.
            self.roster.send_replace(roster.into());
            return drop(answer.send(Ok(())));
        }
        match roster.plan() {
            Ok(plan) => {
                self.ring_commands.push(RingCommand::Secret(Box::new(plan.engine)));
                self.roster.send_replace(roster.into());
                self.reconfiguration.secret.push(answer);
            }
            Err(error) => _ = answer.send(Err(ChangeError::Secret(error.to_string()))),
        }
    }

    pub(crate) fn secret_changed(&mut self, changed: Result<(), ChangeError>) {
        for caller in self.reconfiguration.secret.drain(..) {
            let _ = caller.send(changed.clone());
        }
    }
}

impl Fleet {
    fn roster(&self) -> Arc<Roster> {
        self.handle.roster()
    }

    /// Adds a member to the running fleet, or changes the address of an existing one.
    ///
    /// Call this on any one member. Then start the new process with a [`Config`] that lists all members, including
    /// itself. From then on it counts towards the majority. A new machine may reuse the name of a lost one.
    ///
    /// Also add the member to the `Config` of the others. Without a [`state_dir`](Config::state_dir), they start from
    /// that list after a restart: a majority of it that does not reach the new members is then a second fleet.
    ///
    /// # Errors
    /// The name or address is invalid, or no majority is reachable.
    pub async fn add_member(&self, name: impl Into<String>, at: impl Into<Addresses>) -> Result<(), ChangeError> {
        let name = name.into();
        let wanted = self.roster().config_with(&name, at.into());
        let plan = cooperative(Plan::of(&wanted)).await?;
        let addresses = plan.addresses.get(&name).into_iter().flatten().map(ToString::to_string);
        let configured = wanted.endpoints()?.remove(&name).into_iter().flatten().map(|endpoint| format!("@{endpoint}"));
        let (key, value) = ([PREFIX, name.as_bytes()].concat(), Vec::from_iter(addresses.chain(configured)).join(" "));
        done(self.request(Request::write(Batch::new().put(key, value))).await)
    }

    /// Removes a member permanently, so that it no longer counts towards the majority.
    ///
    /// If its process is running, it leaves the fleet. It keeps its locks until its lease expires, and this waits for
    /// that. Afterwards it holds no lock and cannot become leader.
    ///
    /// # Errors
    /// There is no such member, or too few of the others are reachable.
    pub async fn remove_member(&self, name: &str) -> Result<(), ChangeError> {
        let (roster, node) = (self.roster(), Config::number(name));
        let is_voter = || self.look(move |services| services.voters().contains(&node));
        if !roster.all().any(|other| other == name) && is_voter().await != Some(true) {
            return Err(ChangeError::NoMember { name: name.to_owned(), members: roster.names() });
        }
        self.await_startup(Startup::Writable).await;
        let (key, (caller, answer)) = (Bytes::from([PREFIX, name.as_bytes()].concat()), oneshot::channel());
        self.handle.submit(move |core| core.remove_member(node, key, caller));
        let (outcome, owned) = (answer.await.unwrap_or(Outcome::Unknown), name.to_owned());
        if outcome == Outcome::Unknown && self.call(move |core| core.is_removed(&owned)).await == Some(true) {
            return Err(ChangeError::AtWork(name.to_owned()));
        }
        done(outcome)
    }

    /// Replaces a permanently lost member: [`remove_member`](Fleet::remove_member), then
    /// [`add_member`](Fleet::add_member).
    ///
    /// # Errors
    /// As for those methods. An invalid name or address is rejected before anything changes.
    pub async fn replace_member(
        &self,
        old: &str,
        new: impl Into<String>,
        at: impl Into<Addresses>,
    ) -> Result<(), ChangeError> {
        let (new, at) = (new.into(), at.into());
        let mut without = (*self.roster()).clone();
        without.addresses.remove(old);
        cooperative(Plan::of(&without.config_with(&new, at.clone()))).await?;
        if old != new {
            self.remove_member(old).await?;
        }
        self.add_member(new, at).await
    }

    /// Rotates the secret without downtime, and returns once this member uses the new one.
    ///
    /// Call this in every process, in any order and at any pace. The old secret stays in use until all present members
    /// have the new one. Processes that start later need the new secret in their [`Config`].
    ///
    /// # Errors
    /// The secret is too short, or the fleet was started without one.
    pub async fn change_secret(&self, secret: impl AsRef<[u8]>) -> Result<(), ChangeError> {
        let secret = secret.as_ref().to_vec();
        cooperative(async { self.roster().config.clone().secret(&secret).check() }).await?;
        let (answer, answered) = oneshot::channel();
        self.handle.submit(move |core| core.change_secret(secret, answer));
        match answered.await {
            Ok(changed) => changed,
            Err(_) => Err(ChangeError::Refused(Refusal::Withdrawn)),
        }
    }

    /// Forces quorum after a majority of the members and their state directories are permanently lost.
    ///
    /// The present members continue as the whole fleet, with the newest state among them. Changes that only the lost
    /// members had are lost.
    ///
    /// **First make sure that the other members are down**, and keep them down until their state directories are
    /// removed. Otherwise there are two fleets and two leaders.
    ///
    /// This does nothing if a majority with the state is present. If no present member has any state, it starts the
    /// fleet without the [absent ones](crate::Trouble::NotBootstrapped). [`Fleet::view`] shows the effect.
    #[doc(alias("force_quorum", "bootstrap"))]
    pub async fn go_on_without_majority(&self) {
        self.call(|core| {
            let now = core.clock.now();
            core.services.force_bootstrap(now);
        })
        .await;
    }
}
