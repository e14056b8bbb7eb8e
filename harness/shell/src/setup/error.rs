//! Errors of `metronome setup`.

use super::hosts::NEXT_KEY;
use super::machines::LINKS;
use super::service::{BY_HAND, UNIT};
use crate::cluster::REMOTE_KEY;
use harness_drive::invitation::PORT;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;

/// Why a machine cannot be located, reached or set up.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum SetupError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Outdated(#[from] harness_drive::Outdated),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Playground(#[from] harness_client::playground::PlaygroundError),
    #[error(transparent)]
    Syntax(#[from] totem_core::config::ParseError),
    #[error(transparent)]
    Invalid(#[from] Box<totem_core::config::Invalid>),
    #[error("a name has letters, digits, '.', '_' and '-', and begins with a letter or digit")]
    InvalidName,
    #[error("'{wrong}' is neither an address nor a host name")]
    InvalidAddress { wrong: String },
    #[error("a cluster has {LINKS} links at most")]
    TooManyLinks,
    #[error("the address of {name} is not known: write {name}=ADDRESS")]
    OwnAddressUnknown { name: String },
    #[error("on one link all addresses are IPv4 or all are IPv6, not {addresses}")]
    MixedFamilies { addresses: String },
    #[error("{first} and {second} have the same address: {machine}")]
    DuplicateAddress { first: String, second: String, machine: String },
    #[error("{name} has no address for link {link}: every machine has one on every link")]
    MissingLink { name: String, link: usize },
    #[error(
        "{word} resolves to {loopback}, which other machines cannot reach: see /etc/hosts, or write \
        {name}=ADDRESS"
    )]
    Loopback { word: String, loopback: IpAddr, name: String },
    #[error("the address of {word} is not known: write {name}=ADDRESS, or add it to /etc/hosts")]
    Unresolved { word: String, name: String },
    #[error("{wanted} is not an interface or address of this machine")]
    UnknownInterface { wanted: String },
    #[error("the address of {other} is not known")]
    UnknownHost { other: String },
    #[error("{other} has sent nothing")]
    NoBundle { other: String },
    #[error("this machine is set up, but has not joined")]
    NotJoined,
    #[error("the cluster has no node")]
    NoNodes,
    #[error("this machine is not in a cluster: `metronome setup --name CLUSTER ...` creates one")]
    NoCluster,
    #[error("{path}: {error}")]
    File { path: PathBuf, error: io::Error },
    #[error("this machine is not one of the cluster's nodes: its name is {name}, and it has {addresses}")]
    NotListed { name: String, addresses: String },
    #[error("{path} differs from that of the other nodes: --replace moves it aside")]
    ConfigurationDiffers { path: PathBuf },
    #[error("{what}. It was not changed; --replace moves it aside")]
    OtherCluster { what: String },
    #[error("this machine is a node of a cluster, and cannot be a remote host, too")]
    IsNode,
    #[error("{REMOTE_KEY} holds a different key. It was not changed; --replace moves it aside")]
    OtherKey,
    #[error("another node has begun a renewal: run the command there, or else delete {NEXT_KEY} on this host")]
    RenewalInProgress,
    #[error("TCP port {port} of {name} ({ip}) is closed: {error}. Open it for all nodes, and run this again")]
    PortClosed { port: u16, name: String, ip: IpAddr, error: io::Error },
    #[error("{BY_HAND}")]
    NoSystemd,
    #[error("systemctl: {error}")]
    SpawnSystemctl { error: io::Error },
    #[error("`systemctl {arguments}`: {output}")]
    Systemctl { arguments: String, output: String },
    #[error("`systemctl {verb} {UNIT}` has failed there")]
    RemoteSystemctl { verb: &'static str },
    #[error("the node does not stop: {0:?}")]
    StopRefused(Box<harness_drive::control::Answer>),
    #[error("the node still runs, {minutes} minutes after it was asked to stop")]
    StopTimeout { minutes: u64 },
    #[error("the nodes have refused the new corosync.conf. Their logs show why; `crm corosync reload` tries again")]
    ReloadRefused,
    #[error(
        "{unit} is running here and uses the ring's port: run `systemctl disable --now {unit}`, and \
                     try again"
    )]
    PortInUse { unit: &'static str },
    #[error("{error}. `journalctl -u metronome` shows more")]
    StartFailed { error: Box<SetupError> },
    #[error("ssh: {error}")]
    Ssh { error: io::Error },
    #[error("`ssh {}` does not work. With --code you do not need it", cib_core::quoting::shell(.target))]
    SshUnreachable { target: String },
    #[error("{output}")]
    Remote { output: String },
    #[error("{name}: {error}")]
    OnMachine { name: String, error: Box<SetupError> },
    #[error("no reply")]
    NoAnswer,
    #[error("`metronome` was not found on {name}: install it there")]
    NotInstalled { name: String },
    #[error("it was not set up; see the reason above")]
    RemoteFailed,
    #[error("{own}, TCP port {PORT}: {error}")]
    Listen { own: IpAddr, error: io::Error },
    #[error("the code was not used, and has expired")]
    CodeExpired,
    #[error("the connection was closed: {error}")]
    Disconnected { error: io::Error },
    #[error("{files}, but the node has not started: {error}")]
    NotStarted { files: &'static str, error: Box<SetupError> },
}
