//! Adds, replaces and removes remote hosts, which run agents without being members, and renews their key.

use super::cluster::{Cluster, crm, within};
use super::files::{new_key, put_aside, there};
use super::machines::{Located, Machine, locate};
use super::secrets::{self, Secrets};
use super::service::REMOTE;
use super::task::Task;
use super::{Problem, SetupError, cib, firewall, look_up};
use crate::cluster::REMOTE_KEY;
use cib_core::xml::{Document, XmlNode};
use harness_client::NodeClient;
use harness_drive::remote::PORT;
use harness_drive::transport::host;
use std::path::Path;
use std::time::Duration;

/// The key that is about to replace it. Hosts accept both; on a node it lets an interrupted renewal go on.
pub(super) const NEXT_KEY: &str = "/etc/pacemaker/authkey.next";
/// How long the cluster may take to connect.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(90);

/// The resource that connects a host.
pub(super) fn connection(cib: &Document, name: &str) -> Option<XmlNode> {
    cib::all(cib, "primitive").find(|&it| cib.id(it) == Some(name) && is_connection(cib, it))
}

fn is_connection(cib: &Document, resource: XmlNode) -> bool {
    cib.attr(resource, "provider") == Some("pacemaker") && cib.attr(resource, "type") == Some("remote")
}

/// The hosts and guests of a cluster.
pub(super) fn all(cib: &Document) -> Vec<Located> {
    let of = |resource| {
        let value = |name| cib::value(cib, resource, name);
        let (name, address) = match is_connection(cib, resource) {
            true => (cib.id(resource)?, value("addr").or(value("server"))),
            false => (value("remote-node")?, value("remote-addr")),
        };
        Some(Located { name: name.to_owned(), addresses: look_up(address.unwrap_or(name)) })
    };
    cib::all(cib, "primitive").filter_map(of).collect()
}

/// Sets a host up and connects it. One that the cluster knows keeps its settings.
pub(super) fn add(cluster: &Cluster, machine: &Machine, replace: bool) -> Result<(), Problem> {
    cluster.all_online()?;
    let (cib, name) = (NodeClient::at(None).read()?, &machine.name);
    let (hosts, resource) = (all(&cib), connection(&cib, name));
    let known = hosts.iter().find(|host| host.name == *name && !host.addresses.is_empty());
    let located = match known.filter(|_| machine.given.is_empty()) {
        Some(known) => known.clone(),
        None => locate(std::slice::from_ref(machine), &host(), &look_up)?.remove(0),
    };
    println!("{located}");
    let key = match secrets::read(REMOTE_KEY)? {
        Some(key) => key,
        None if hosts.is_empty() && !has_bundles(&cib) => new_key()?,
        None => {
            return Err(format!(
                "{REMOTE_KEY} is missing here: use a node that has it, or `metronome setup --renew --remote`"
            )
            .into());
        }
    };
    cluster.share(&Secrets { remote_key: Some(key.clone()), ..Secrets::default() })?;
    cluster.transport.order(&located, &Task::BecomeHost { key, replace })?;
    let address = located.addresses[0];
    let port = resource.and_then(|it| cib::value(&cib, it, "port")?.parse().ok()).unwrap_or(PORT);
    firewall::reach(name, (address, port).into())?;
    if resource.is_none() {
        crm(&format!(
            "--force configure primitive {name} ocf:pacemaker:remote params server={address} op monitor interval=30s"
        ))?;
    } else {
        if known.is_none_or(|known| !known.addresses.contains(&address)) {
            crm(&format!("resource param {name} set server {address}"))?;
        }
        crm(&format!("resource cleanup {name}"))?;
    }
    if !within(CONNECT_TIMEOUT, || cib::is_online_now(name)) {
        return Err(format!(
            "the cluster has not connected {name}: `metronome why {}` says why",
            cib_core::quoting::shell(name)
        )
        .into());
    }
    println!("{name} is online as a remote host.");
    Ok(())
}

/// Moves the services of a host away, and takes it out of the cluster.
pub(super) fn remove(cluster: &Cluster, name: &str) -> Result<(), Problem> {
    let cib = NodeClient::at(None).read()?;
    let known = all(&cib).into_iter().find(|host| host.name == name && connection(&cib, name).is_some());
    let host = known.ok_or_else(|| format!("{name} is not a remote host of this cluster"))?;
    super::removal::check(name)?;
    crm(&format!("--wait resource stop {name}"))?;
    crm(&format!("--wait configure delete {name}"))?;
    cib::edit(|cib| {
        let entries = ["node", "node_state"].map(|kind| cib::entry(cib, kind, name));
        entries.into_iter().flatten().for_each(|entry| cib.remove(entry));
        Ok(())
    })?;
    if let Err(error) = cluster.transport.order(&host, &Task::LeaveAsHost) {
        eprintln!("{error}. It keeps the key: `metronome setup --renew --remote` invalidates it");
    }
    println!("{name} was removed from the cluster.");
    Ok(())
}

fn has_bundles(cib: &Document) -> bool {
    cib::all(cib, "bundle").any(|bundle| cib.child(bundle, "primitive").is_some())
}

/// Replaces the key everywhere. At every step each node can connect to each host.
pub(super) fn renew(cluster: &Cluster) -> Result<(), Problem> {
    cluster.all_online()?;
    let cib = NodeClient::at(None).read()?;
    let hosts = all(&cib);
    let remotes = cib::all(&cib, "node_state").filter(|&state| cib.attr(state, "remote_node").is_some());
    let unlisted = |name: &&str| cib::is_online(&cib, name) && hosts.iter().all(|host| host.name != *name);
    if let Some(name) = remotes.filter_map(|state| cib.attr(state, "uname")).find(unlisted) {
        return Err(format!("{name} would keep the old key, as the containers of bundles do: stop it first").into());
    }
    let key = secrets::read(NEXT_KEY)?.map_or_else(new_key, Ok)?;
    // Stored before any host gets it, so that an interrupted renewal resumes with the same key.
    secrets::write(NEXT_KEY, &key)?;
    let order = |task: Task| hosts.iter().try_for_each(|host| cluster.transport.order(host, &task).map(drop));
    // Hosts accept both keys before any node switches, and drop the old one only after all nodes have
    // switched. Otherwise a reconnect could fail, and the host would be fenced.
    order(Task::ExpectKey(key.clone()))?;
    cluster.share(&Secrets { remote_key: Some(key.clone()), ..Secrets::default() })?;
    println!("All nodes use the new key.");
    order(Task::SwitchKey(key))?;
    Ok(std::fs::remove_file(NEXT_KEY)?)
}

// --- on the host -----------------------------------------------------------------------------------------------------

pub(super) fn become_host(key: &[u8], replace: bool) -> Result<String, SetupError> {
    if super::service::is_active(super::service::UNIT) {
        return Err(SetupError::IsNode);
    }
    if secrets::read(REMOTE_KEY)?.is_some_and(|old| old != key) {
        if !replace {
            return Err(SetupError::OtherKey);
        }
        put_aside([REMOTE_KEY, NEXT_KEY])?;
    }
    secrets::write(REMOTE_KEY, key)?;
    Ok(format!("the key is installed; {}", REMOTE.start()?))
}

pub(super) fn expect_key(key: &[u8]) -> Result<&'static str, SetupError> {
    // A renewal that another node began may have given the nodes that key already.
    if secrets::read(NEXT_KEY)?.is_some_and(|next| next != key) {
        return Err(SetupError::RenewalInProgress);
    }
    secrets::write(NEXT_KEY, key).map(|()| "accepts the old key and the new one")
}

pub(super) fn switch_key(key: &[u8]) -> Result<&'static str, SetupError> {
    secrets::write(REMOTE_KEY, key)?;
    there(std::fs::remove_file(NEXT_KEY), Path::new(NEXT_KEY)).map(|_| "accepts only the new key")
}

pub(super) fn leave() -> Result<&'static str, SetupError> {
    REMOTE.disable()?;
    put_aside([REMOTE_KEY, NEXT_KEY]).map(|()| "its service is disabled, and its key was moved aside")
}
