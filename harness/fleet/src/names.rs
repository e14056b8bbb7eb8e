//! Resolves the host names of members: this member's at startup, and the others' while it runs.
//!
//! Only missing members are resolved. A healthy fleet therefore sends no queries, and neither a DNS outage nor a stale
//! cache entry can disconnect a member.

use super::channel;
use super::engine::Post;
use super::plan::Endpoint;
use super::roster::Roster;
use super::tell::Level;
use super::{Config, ConfigError, Trouble, View};
use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const AGAIN: Duration = Duration::from_millis(500);
/// How long to wait for this member's own name. Caches may still hold its previous address.
const OWN_NAME: Duration = Duration::from_secs(120);

/// The addresses known at startup.
pub(super) struct Home {
    /// This member's addresses, and those of members given by IP address.
    pub(super) addresses: BTreeMap<String, Vec<SocketAddr>>,
    /// The TCP listener, if it was bound to claim an address.
    pub(super) door: Option<TcpListener>,
}

impl Home {
    /// Waits until this member's name resolves to this machine.
    pub(super) async fn find(config: &Config) -> Result<Home, ConfigError> {
        let written = config.endpoints()?;
        let (until, mut logged) = (Instant::now() + OWN_NAME, None);
        let (own, door) = loop {
            match own(config, &written[&config.name]).await {
                Ok(found) => break found,
                Err(error) if Instant::now() >= until => return Err(error),
                Err(error) if logged.as_ref() == Some(&error) => {}
                Err(error) => config.tell(Level::Warn, &format!("{}; waiting for that", logged.insert(error))),
            }
            sleep(AGAIN).await;
        };
        let known = |(name, endpoints): (String, Vec<Endpoint>)| {
            Some((name, endpoints.iter().map(Endpoint::address).collect::<Option<_>>()?))
        };
        Ok(Home {
            addresses: written.into_iter().filter_map(known).chain([(config.name.clone(), own)]).collect(),
            door,
        })
    }
}

fn is_here(address: &SocketAddr) -> bool {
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
        let found = endpoint.look_up(config).await.map_err(|reason| wrong(endpoint, reason))?;
        if config.pooled {
            // Binding claims the address, so several members on one machine each get a different one.
            let free = found.iter().find_map(|address| Some((vec![*address], Some(TcpListener::bind(address).ok()?))));
            return free.ok_or_else(|| wrong(endpoint, "it leads to no free address of this machine".to_owned()));
        }
        own.push(found.iter().copied().find(is_here).unwrap_or(found[0]));
    }
    // One working link is enough to start. Only host names are retried: a wrong IP address stays wrong.
    match endpoints.iter().zip(&own).find(|(endpoint, _)| endpoint.address().is_none()) {
        Some((named, at)) if !own.iter().any(is_here) => {
            Err(wrong(named, format!("it leads to {}, which is not this machine", at.ip())))
        }
        _ => Ok((own, None)),
    }
}

/// Resolves missing members forever.
pub(super) async fn follow(post: Post) {
    for round in 0.. {
        let (roster, view) = (post.roster(), post.shared.view());
        let wanted = roster.written.iter().filter(|(name, endpoints)| {
            let here = view.members.contains(name) && roster.addresses.contains_key(*name);
            **name != roster.config.name && !here && endpoints.iter().any(|endpoint| endpoint.address().is_none())
        });
        // Concurrently, so that one slow lookup does not delay the others.
        let searches: Vec<_> =
            wanted.map(|(name, _)| tokio::spawn(search(name.clone(), round, post.clone()))).collect();
        let mut troubles = Vec::from_iter(has_moved(&roster, &view).await);
        for search in searches {
            troubles.extend(search.await.ok().and_then(Result::err));
        }
        post.order(|core| {
            core.set_troubles(|trouble| matches!(trouble, Trouble::Unresolved { .. } | Trouble::Moved { .. }), troubles)
        });
        sleep(AGAIN).await;
    }
}

/// Resolves one member, and passes its addresses to the ring.
async fn search(member: String, round: usize, post: Post) -> Result<(), Trouble> {
    let roster = post.roster();
    let mut addresses = Vec::new();
    for (endpoint, own) in roster.written.get(&member).into_iter().flatten().zip(roster.own()) {
        let unresolved = |reason| Trouble::Unresolved { member: member.clone(), host: endpoint.host.clone(), reason };
        let mut found = endpoint.look_up(&roster.config).await.map_err(unresolved)?;
        found.retain(|address| address.is_ipv4() == own.is_ipv4() && address != own);
        let address = match found.len() {
            0 => Err(format!(
                "it has no {} address but that of this member",
                if own.is_ipv4() { "IPv4" } else { "IPv6" }
            )),
            _ if roster.config.pooled => ask_around(&member, &found, &roster.config).await,
            // Try each address for ten rounds.
            count => Ok(found[round / 10 % count]),
        };
        addresses.push(address.map_err(unresolved)?);
    }
    post.order(move |core| core.member_found(member, addresses));
    Ok(())
}

/// The address at which a member answers with its name.
async fn ask_around(member: &str, addresses: &[SocketAddr], config: &Config) -> Result<SocketAddr, String> {
    let mut reason = format!("{member} answers at none of its addresses");
    for address in addresses {
        match channel::call(*address, config).await {
            Ok((name, ..)) if name == member => return Ok(*address),
            Err(error) if error.kind() == std::io::ErrorKind::Other => reason += &format!(" ({address}: {error})"),
            _ => {}
        }
    }
    Err(reason)
}

/// Checks whether this member is isolated because its name now resolves to another local address.
async fn has_moved(roster: &Roster, view: &View) -> Option<Trouble> {
    let endpoint = roster.written.get(&roster.config.name)?.first().filter(|_| !view.can_act)?;
    let (found, at) = (endpoint.look_up(&roster.config).await.ok()?, *roster.own().first()?);
    // An address of another machine is a stale answer, which will expire.
    (!found.contains(&at) && found.iter().any(is_here)).then(|| Trouble::Moved { host: endpoint.host.clone(), at })
}
