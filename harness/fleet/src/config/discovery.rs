//! Resolves the host names of members: this member's at startup, and the others' while it runs.
//!
//! Only missing members are resolved. A healthy fleet therefore sends no queries. What a member proves about its own
//! address outranks any resolver, so neither a DNS outage nor a stale cache entry can disconnect it. But another fleet
//! may have the same names and secret, so a sender with a state must also be known to belong to this one. [SV-17.7]

use super::member_list::Roster;
use super::ring_config::{Endpoint, ResolveError};
use crate::runtime::engine::{Core, Mailbox};
use crate::status::telemetry::Level;
use crate::watcher::channel;
use crate::{Config, ConfigError, Trouble, View};
use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::time::Duration;
use tokio::time::{Instant, sleep};
use totem_core::link::Introduction;
use totem_core::wire::NodeId;

/// The time between two rounds of lookups.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How long to wait for this member's own name. Caches may still hold its previous address.
const OWN_NAME_TIMEOUT: Duration = Duration::from_secs(120);

/// The addresses known at startup.
pub(crate) struct InitialAddresses {
    /// This member's addresses, and those of members given by IP address.
    pub(crate) addresses: BTreeMap<String, Vec<SocketAddr>>,
    /// The TCP listener, if it was bound to claim an address.
    pub(crate) listener: Option<TcpListener>,
}

impl InitialAddresses {
    /// Waits until this member's name resolves to this machine.
    pub(crate) async fn find(config: &Config) -> Result<InitialAddresses, ConfigError> {
        let configured = config.endpoints()?;
        let (until, mut logged) = (Instant::now() + OWN_NAME_TIMEOUT, None);
        let (own, listener) = loop {
            match own(config, &configured[&config.name]).await {
                Ok(found) => break found,
                Err(error) if Instant::now() >= until => return Err(error),
                Err(error) if logged.as_ref() == Some(&error) => {}
                Err(error) => config.emit(Level::Warn, &format!("{}; retrying", logged.insert(error))),
            }
            sleep(RETRY_INTERVAL).await;
        };
        let known = |(name, endpoints): (String, Vec<Endpoint>)| {
            Some((name, endpoints.iter().map(Endpoint::address).collect::<Option<_>>()?))
        };
        Ok(InitialAddresses {
            addresses: configured.into_iter().filter_map(known).chain([(config.name.clone(), own)]).collect(),
            listener,
        })
    }
}

fn is_local(address: &SocketAddr) -> bool {
    UdpSocket::bind((address.ip(), 0)).is_ok()
}

async fn own(config: &Config, endpoints: &[Endpoint]) -> Result<(Vec<SocketAddr>, Option<TcpListener>), ConfigError> {
    let wrong = |endpoint: &Endpoint, reason| ConfigError::Resolve {
        member: config.name.clone(),
        host: endpoint.host.clone(),
        reason,
    };
    let mut own = Vec::new();
    for endpoint in endpoints {
        let found = endpoint.look_up(config).await.map_err(|error| wrong(endpoint, error.to_string()))?;
        if config.shared_host {
            // Binding claims the address, so several members on one machine each get a different one.
            let free = found.iter().find_map(|address| Some((vec![*address], Some(TcpListener::bind(address).ok()?))));
            return free.ok_or_else(|| wrong(endpoint, "it resolves to no free address of this machine".to_owned()));
        }
        own.push(found.iter().copied().find(is_local).unwrap_or(found[0]));
    }
    // One working link is enough to start. Only host names are retried: a wrong IP address stays wrong.
    match endpoints.iter().zip(&own).find(|(endpoint, _)| endpoint.address().is_none()) {
        Some((named, at)) if !own.iter().any(is_local) => {
            Err(wrong(named, format!("it resolves to {}, which is not this machine", at.ip())))
        }
        _ => Ok((own, None)),
    }
}

/// A resolver's answer for one endpoint.
pub(crate) type Answer = Result<Vec<SocketAddr>, ResolveError>;

/// The progress of name resolution.
#[derive(Default)]
pub(crate) struct Discovery {
    round: usize,
    /// Why the last lookup of a member failed.
    unresolved: BTreeMap<String, Trouble>,
}

impl Core {
    /// The members to resolve now, with one endpoint per link. Call this every [`RETRY_INTERVAL`].
    pub(crate) fn poll_lookups(&mut self) -> BTreeMap<String, Vec<Endpoint>> {
        let (roster, present) = (self.roster.borrow().clone(), self.shared.view().members);
        let mut wanted = roster.configured.clone();
        wanted.retain(|name, endpoints| {
            let here = (present.contains(name) || self.is_located(Config::number(name)))
                && roster.addresses.contains_key(name);
            *name != roster.config.name && !here && endpoints.iter().any(|endpoint| endpoint.address().is_none())
        });
        let discovery = &mut self.reconfiguration.discovery;
        discovery.round += 1;
        discovery.unresolved.retain(|name, _| wanted.contains_key(name));
        self.report_unresolved();
        wanted
    }

    /// Handles the answers for a member of [`poll_lookups`](Core::poll_lookups), in the order of its endpoints.
    pub(crate) fn handle_lookup(&mut self, member: String, answers: Vec<Answer>) {
        let (roster, round) = (self.roster.borrow().clone(), self.reconfiguration.discovery.round);
        let links = roster.configured.get(&member).into_iter().flatten().zip(roster.own()).zip(answers);
        let addresses = links.map(|((endpoint, own), answer)| {
            // Try each address for ten rounds.
            usable(answer, own).map(|found| found[round / 10 % found.len()]).map_err(|error| Trouble::Unresolved {
                member: member.clone(),
                host: endpoint.host.clone(),
                reason: error.to_string(),
            })
        });
        match addresses.collect() {
            Ok(addresses) => {
                self.reconfiguration.discovery.unresolved.remove(&member);
                self.member_found(member, addresses);
            }
            Err(trouble) => _ = self.reconfiguration.discovery.unresolved.insert(member, trouble),
        }
        self.report_unresolved();
    }

    /// Takes a resolver's answer, unless the member or the owner of that address is known to be where it is listed.
    fn member_found(&mut self, name: String, at: Vec<SocketAddr>) {
        let (all, present) = (self.roster.borrow().all_addresses(), self.shared.view().members);
        let is_certain = |other: &String| {
            let node = Config::number(other);
            let answers = self.lists.contacts().is_some_and(|contacts| contacts.answering.contains(&node));
            present.contains(other) || answers || self.is_located(node)
        };
        if !all.iter().any(|(other, is)| (*other == name) != (*is == at) && is_certain(other)) {
            self.move_member(&name, &at);
        }
    }

    /// Whether a member has proved where it is, so that its name need not be resolved.
    fn is_located(&self, node: NodeId) -> bool {
        self.introductions().any(|(other, theirs)| other == node && self.outranks_resolver(node, theirs))
    }

    /// Whether an introduction is from this fleet. The members of another one still send to the address that one of
    /// them has given up, and this member may have it now.
    fn outranks_resolver(&self, node: NodeId, theirs: &Introduction) -> bool {
        let belongs = if theirs.voters.is_empty() {
            // It remembers no addresses of an earlier run, so it has found this member by its name.
            let is_unresolved = self.reconfiguration.discovery.unresolved.contains_key(&theirs.name);
            self.services.is_provisional().is_some() || is_unresolved
        } else {
            !self.identity().is_empty() && theirs.cluster == self.identity()
        };
        let answers = self.lists.contacts().is_some_and(|contacts| contacts.answering.contains(&node));
        self.is_verified(node) && (belongs || answers || self.lists.is_listed_at(node, &theirs.addresses))
    }

    /// Moves members to the addresses at which they have introduced themselves.
    pub(super) fn follow_introductions(&mut self) {
        let verified = self.introductions().filter(|(node, theirs)| self.outranks_resolver(*node, theirs));
        for (name, at) in Vec::from_iter(verified.map(|(_, theirs)| (theirs.name.clone(), theirs.addresses.clone()))) {
            self.move_member(&name, &at);
            if self.reconfiguration.discovery.unresolved.remove(&name).is_some() {
                self.report_unresolved();
            }
        }
    }

    /// Records who is at these addresses. An IP address in the configuration is never overridden.
    fn move_member(&mut self, name: &str, at: &[SocketAddr]) {
        let roster = self.roster.borrow().clone();
        if roster.addresses.get(name).is_some_and(|known| known == at) {
            return;
        }
        let endpoints = |name: &str| roster.configured.get(name).into_iter().flatten().map(Endpoint::address);
        let is_taken = |by: &[SocketAddr]| by.iter().any(|address| at.contains(address));
        let mut addresses = roster.addresses.clone();
        // Addresses get reused: the previous owner of this one must be resolved again.
        addresses.retain(|other, was| {
            !is_taken(was) || *other == self.config.name || endpoints(other).all(|fixed| fixed.is_some())
        });
        let moves = roster.configured.contains_key(name)
            && endpoints(name).zip(at).all(|(fixed, at)| fixed.is_none_or(|fixed| fixed == *at));
        addresses.extend(moves.then(|| (name.to_owned(), at.to_vec())));
        if addresses == roster.addresses {
            return;
        }
        let mut roster = (*roster).clone();
        roster.addresses = addresses;
        if roster.plan().is_ok() {
            let text = format!("{name} is at {}", at.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "));
            self.config.emit(Level::Info, &text);
            self.roster.send_replace(roster.into());
            self.configure();
        }
    }

    fn report_unresolved(&mut self) {
        let troubles = Vec::from_iter(self.reconfiguration.discovery.unresolved.values().cloned());
        self.set_issues(|trouble| matches!(trouble, Trouble::Unresolved { .. }), troubles);
    }
}

/// The addresses that can be reached from `own`. There is at least one.
fn usable(answer: Answer, own: &SocketAddr) -> Answer {
    let mut found = answer?;
    found.retain(|address| address.is_ipv4() == own.is_ipv4() && address != own);
    if found.is_empty() {
        return Err(ResolveError::OnlyLocal { family: if own.is_ipv4() { "IPv4" } else { "IPv6" } });
    }
    Ok(found)
}

/// Runs the lookups of a member until it leaves.
pub(crate) async fn follow(mailbox: Mailbox) {
    while let Some(wanted) = mailbox.call(Core::poll_lookups).await {
        // Concurrently, so that one slow lookup does not delay the others.
        let spawn = |(member, endpoints)| tokio::spawn(search(member, endpoints, mailbox.clone()));
        let searches: Vec<_> = wanted.into_iter().map(spawn).collect();
        let moved = has_moved(&mailbox.roster(), &mailbox.shared.view()).await;
        mailbox.submit(|core| core.set_issues(|trouble| matches!(trouble, Trouble::Moved { .. }), moved));
        for search in searches {
            // An error means that the resolver has panicked.
            let _ = search.await;
        }
        sleep(RETRY_INTERVAL).await;
    }
}

async fn search(member: String, endpoints: Vec<Endpoint>, mailbox: Mailbox) {
    let roster = mailbox.roster();
    let mut answers = Vec::new();
    for (endpoint, own) in endpoints.iter().zip(roster.own()) {
        answers.push(match usable(endpoint.look_up(&roster.config).await, own) {
            Ok(all) if roster.config.shared_host => identify(&member, &all, &roster.config).await.map(|at| vec![at]),
            answer => answer,
        });
    }
    mailbox.submit(move |core| core.handle_lookup(member, answers));
}

/// The address at which a member answers with its name.
async fn identify(member: &str, addresses: &[SocketAddr], config: &Config) -> Result<SocketAddr, ResolveError> {
    let mut failures = Vec::new();
    for address in addresses {
        match channel::connect(*address, config).await {
            Ok((name, ..)) if name == member => return Ok(*address),
            Err(error) if error.kind() == std::io::ErrorKind::Other => failures.push(format!(" ({address}: {error})")),
            _ => {}
        }
    }
    Err(ResolveError::NoAnswer { member: member.to_owned(), failures })
}

/// Checks whether this member is isolated because its name now resolves to another local address.
async fn has_moved(roster: &Roster, view: &View) -> Option<Trouble> {
    let endpoint = roster.configured.get(&roster.config.name)?.first().filter(|_| !view.can_act)?;
    let (found, at) = (endpoint.look_up(&roster.config).await.ok()?, *roster.own().first()?);
    // An address of another machine is a stale answer, which will expire.
    (!found.contains(&at) && found.iter().any(is_local)).then(|| Trouble::Moved { host: endpoint.host.clone(), at })
}
