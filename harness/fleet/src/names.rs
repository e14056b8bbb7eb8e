//! Members that go by host names: where this one is when it starts, and where the others are as long as it runs.
//!
//! Only members that are missing are looked up. So a healthy fleet asks nothing, and neither a name server that is down
//! nor an old answer from a cache can take a member away.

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
/// How long a process waits for its own name. Caches may keep its former address for a while.
const OWN_NAME: Duration = Duration::from_secs(120);

/// Where a member begins.
pub(super) struct Home {
    /// Its own addresses, and those that need no name service.
    pub(super) addresses: BTreeMap<String, Vec<SocketAddr>>,
    /// Its TCP port, if that was needed to find its address.
    pub(super) door: Option<TcpListener>,
}

impl Home {
    /// Waits until this member's name leads to this machine.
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
            // Several members on one machine take one address each.
            let free = found.iter().find_map(|address| Some((vec![*address], Some(TcpListener::bind(address).ok()?))));
            return free.ok_or_else(|| wrong(endpoint, "it leads to no free address of this machine".to_owned()));
        }
        own.push(found.iter().copied().find(is_here).unwrap_or(found[0]));
    }
    // One link is enough to begin with, and an IP address that is wrong stays so.
    match endpoints.iter().zip(&own).find(|(endpoint, _)| endpoint.address().is_none()) {
        Some((named, at)) if !own.iter().any(is_here) => {
            Err(wrong(named, format!("it leads to {}, which is not this machine", at.ip())))
        }
        _ => Ok((own, None)),
    }
}

/// Looks for the members that are missing, for ever.
pub(super) async fn follow(post: Post) {
    for round in 0.. {
        let (roster, view) = (post.roster(), post.shared.view());
        let wanted = roster.written.iter().filter(|(name, endpoints)| {
            let here = view.members.contains(name) && roster.addresses.contains_key(*name);
            **name != roster.config.name && !here && endpoints.iter().any(|endpoint| endpoint.address().is_none())
        });
        // Side by side: one name that takes long delays no other.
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

/// Looks for one member, and tells the ring where it is.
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
            // Each of several addresses gets ten rounds to answer.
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

/// Whether this member is alone because the others look for it elsewhere.
async fn has_moved(roster: &Roster, view: &View) -> Option<Trouble> {
    let endpoint = roster.written.get(&roster.config.name)?.first().filter(|_| !view.can_act)?;
    let (found, at) = (endpoint.look_up(&roster.config).await.ok()?, *roster.own().first()?);
    // An address of another machine is an old answer, which passes.
    (!found.contains(&at) && found.iter().any(is_here)).then(|| Trouble::Moved { host: endpoint.host.clone(), at })
}
