//! Sends `corosync.conf`, the key and other files to the running members, by [admin RPC](harness_node::admin).

use harness_drive::Outdated;
use harness_drive::control::Client;
use harness_drive::node::{is_private_file, read_file};
use harness_drive::transport::random;
use harness_node::admin::{Push, PushError, PushOutput, Pushed, ROLLBACK_TIMEOUT, Request, Responses};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

/// How long a tool waits for warnings that it can do without.
const REMARKS_TIMEOUT: Duration = Duration::from_secs(5);
const IN_USE: &str = "corosync.conf is in use on";

/// Why a push or copy has not reached all members.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DistributionError {
    /// No node runs on this machine.
    #[error("this needs a running node on this machine: {0}")]
    NoNode(io::Error),
    /// The named members have no admin RPC, as ring members without a node.
    #[error("{}", PushError::Unsupported(vec![.0.clone()]))]
    Unsupported(String),
    /// Why, and how the members were left.
    #[error("{0}")]
    Failed(String),
}

impl From<PushError> for DistributionError {
    fn from(error: PushError) -> DistributionError {
        match error {
            PushError::Unsupported(nodes) => DistributionError::Unsupported(nodes.join(", ")),
            other => failed(other),
        }
    }
}

fn failed(why: impl ToString) -> DistributionError {
    DistributionError::Failed(why.to_string())
}

/// The result of a push or copy.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Distributed {
    what: String,
    /// The members that have it.
    pub took: Vec<String>,
    /// Listed nodes that do not run, and have not got it.
    pub absent: Vec<String>,
    /// Warnings of members.
    pub remarks: Vec<String>,
}

impl fmt::Display for Distributed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.remarks.iter().try_for_each(|remark| writeln!(f, "WARNING: {remark}"))?;
        for node in &self.absent {
            writeln!(f, "WARNING: {node} is not running: copy the file there before it starts")?;
        }
        write!(
            f,
            "{} {}",
            self.what,
            if self.took.is_empty() { "no other node".to_owned() } else { self.took.join(", ") }
        )
    }
}

/// The members of the cluster, as root reaches them through the node of this machine.
pub struct Members(Client);

impl Members {
    /// Connects to the node that listens at `socket`.
    ///
    /// # Errors
    /// None does, or not for this user.
    pub fn reach(socket: &Path) -> Result<Members, DistributionError> {
        let mut client = Client::reach(socket).map_err(|error| match error.kind() {
            io::ErrorKind::PermissionDenied => failed("Permission denied: only root may do this"),
            _ => DistributionError::NoNode(error),
        })?;
        client.set_timeout(ROLLBACK_TIMEOUT).map_err(failed)?;
        Ok(Members(client))
    }

    fn call(&mut self, nodes: &[String], request: Request) -> Result<Responses, PushError> {
        match self.0.admin(nodes, request) {
            Ok(Some(responses)) => Ok(responses),
            Ok(None) => Err(io::Error::other("the local node is too busy, or has stopped").into()),
            Err(error) => Err(io::Error::other(error).into()),
        }
    }

    /// What the last reload has not applied, on all members or on this one.
    pub(super) fn last_reload(&mut self, everywhere: bool) -> Result<Vec<String>, DistributionError> {
        self.0.set_timeout(REMARKS_TIMEOUT).map_err(failed)?;
        let mut all = self.call(&[], Request::Status)?;
        all.by_name.retain(|name, _| everywhere || *name == all.here);
        let refused = |why: &String| vec![format!("keeps its configuration: {why}")];
        Ok(all.lines(|_, response| response.refused.as_ref().map_or_else(|| response.remarks.clone(), refused)))
    }

    /// The name of this machine's node, and where its `corosync.conf` is.
    ///
    /// # Errors
    /// It does not answer, or refuses.
    pub fn here(&mut self) -> Result<(String, PathBuf), DistributionError> {
        Ok(self.call(&[], Request::Status).map(|status| (status.here, status.conf))?)
    }

    /// A file as these nodes have it, or all; without a path their `corosync.conf`.
    ///
    /// # Errors
    /// They cannot be asked. Failures of single nodes are in the result.
    pub fn fetch(&mut self, path: Option<&Path>, nodes: &[String]) -> Result<Responses, DistributionError> {
        let path = path.map(absolute).transpose()?;
        Ok(self.call(nodes, Request::Fetch { path })?)
    }

    /// Copies a file with its mode, ACL and owner to the same place on these nodes, or on all others.
    ///
    /// # Errors
    /// It has not arrived everywhere. One that not everybody may read needs an encrypted ring, or `force`.
    pub fn copy(&mut self, path: &Path, nodes: &[String], force: bool) -> Result<Distributed, DistributionError> {
        let path = absolute(path)?;
        let status = self.call(nodes, Request::Status)?.require_all(nodes)?;
        let file = read_file(&path).map_err(failed)?;
        if is_private_file(&file) && !status.encrypted && !force {
            return Err(failed(format!(
                "{} is not world-readable, and the ring is not encrypted. With `crm --force` it is sent unencrypted",
                path.display()
            )));
        }
        let what = format!("{} was copied to", path.display());
        let took: Vec<String> = status.by_name.into_keys().filter(|name| *name != status.here).collect();
        let mut remarks = Vec::new();
        if !took.is_empty() {
            let written = self.call(&took, Request::Put { path, file })?.require_all(&took)?;
            if let Some((name, _)) = written.by_name.iter().find(|(_, it)| it.as_ref().is_ok_and(|it| !it.writes_acls))
            {
                return Err(failed(Outdated::new(name)));
            }
            remarks = written.lines(|_, response| response.remarks.clone());
        }
        Ok(Distributed { what, took, absent: status.absent, remarks })
    }

    /// Lets all running members check a `corosync.conf`, then apply it, and waits until its links and keys work.
    ///
    /// # Errors
    /// A member refuses it, or it does not work: all keep the old one, or go back to it. Without `force` also if it
    /// would cost quorum, or is not safe.
    pub fn push(&mut self, conf: impl AsRef<[u8]>, force: bool) -> Result<Distributed, DistributionError> {
        self.push_to(conf.as_ref(), &[], force)
    }

    /// Like [`push`](Self::push), but if `nodes` are named, only they check and write it, and nobody reloads.
    ///
    /// # Errors
    /// As [`push`](Self::push).
    pub fn push_to(&mut self, conf: &[u8], nodes: &[String], force: bool) -> Result<Distributed, DistributionError> {
        let what = if nodes.is_empty() { IN_USE } else { "corosync.conf waits for `crm corosync reload` on" };
        self.run(Push::conf(change_id()?, conf.to_vec().into(), nodes, force), what)
    }

    /// As [`push`](Self::push), if the nodes that the file adds or removes are known to be stopped.
    pub(crate) fn push_with_stopped_nodes(
        &mut self,
        conf: &[u8],
        force: bool,
    ) -> Result<Distributed, DistributionError> {
        self.run(Push::conf(change_id()?, conf.to_vec().into(), &[], force).assuming_stopped_nodes(), IN_USE)
    }

    /// Replaces the key of the ring on all members, and waits until none accepts the old one.
    ///
    /// # Errors
    /// As [`push`](Self::push). The ring has to be encrypted, and without `force` all nodes have to run.
    pub fn renew_key(&mut self, key: Vec<u8>, force: bool) -> Result<Distributed, DistributionError> {
        self.run(Push::key(change_id()?, key.into(), force), "Only the new key is accepted by")
    }

    fn run(&mut self, mut push: Push, what: &str) -> Result<Distributed, DistributionError> {
        let start = Instant::now();
        loop {
            match push.poll_output() {
                Some(PushOutput::Call(nodes, request)) => {
                    let reply = self.call(&nodes, request);
                    push.handle_reply(start.elapsed(), reply);
                }
                Some(PushOutput::Done(result)) => {
                    let Pushed { nodes, absent, remarks, .. } = result?;
                    return Ok(Distributed { what: what.to_owned(), took: nodes, absent, remarks });
                }
                _ => {
                    thread::sleep(push.poll_timeout().unwrap_or_default().saturating_sub(start.elapsed()));
                    push.handle_timeout(start.elapsed());
                }
            }
        }
    }
}

fn change_id() -> Result<u64, DistributionError> {
    Ok(random().map_err(failed)?.first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes)))
}

/// A path that means the same for every process.
fn absolute(path: &Path) -> Result<PathBuf, DistributionError> {
    let absolute = std::path::absolute(path).map_err(failed)?;
    if absolute.to_str().is_some() {
        Ok(absolute)
    } else {
        Err(failed(format!("{}: the name is not UTF-8", absolute.display())))
    }
}
