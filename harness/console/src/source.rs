//! The console's data source: a running cluster, or a report.

use super::snapshot::Snapshot;
use crate::error::SourceError;
use harness_client::history::{History, Period, gather, read_report};
use harness_client::playground::Controls;
use harness_client::{ClientError, NodeClient};
use harness_drive::cluster::{self, NodeReport};
use harness_drive::control::{Answer, Question, Reply, Request, socket_path};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, UNIX_EPOCH};

/// The timeout for a node's status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

/// The configured data source.
#[derive(Debug)]
pub(super) enum Place {
    /// The control sockets of nodes of one cluster; the usual one, if there are none.
    Nodes(Vec<PathBuf>),
    /// What `crm_report` has collected: an archive or its directory.
    Report(PathBuf),
}

impl Place {
    /// The switches of the playground that its nodes belong to, if they do.
    pub(super) fn playground(&self) -> Option<Controls> {
        let Place::Nodes(sockets) = self else { return None };
        Controls::of(&sockets.first().cloned().unwrap_or_else(socket_path))
    }

    /// # Errors
    /// The report cannot be read.
    pub(super) fn open(self) -> Result<Arc<dyn Source>, SourceError> {
        Ok(match self {
            Place::Report(path) => Arc::new(Report::read(&path)?),
            Place::Nodes(sockets) => {
                let nodes: Vec<NodeClient> = sockets.iter().map(|socket| NodeClient::at(socket.to_str())).collect();
                let nodes = if nodes.is_empty() { vec![NodeClient::at(None)] } else { nodes };
                Arc::new(Nodes { nodes, current: AtomicUsize::new(0) })
            }
        })
    }
}

/// The console's data source: a running cluster, or a report.
pub(super) trait Source: Send + Sync {
    /// The current snapshot. Reuses `known` if the CIB has not changed.
    ///
    /// # Errors
    /// No node answers, or its CIB cannot be read.
    fn poll(&self, known: Option<&Snapshot>) -> Result<Snapshot, SourceError>;

    /// The period that a report covers, in milliseconds since 1970.
    fn past(&self) -> Option<(i64, i64)> {
        None
    }

    /// What happened in a period, in milliseconds since 1970.
    ///
    /// # Errors
    /// No node answers.
    fn history(&self, period: Period) -> Result<History, SourceError>;

    /// The text of `corosync.conf`, if it is available.
    fn corosync_conf(&self) -> Option<String> {
        History { live: Some(self.live()?), ..History::default() }.corosync_conf()
    }

    /// The node that takes changes, if there is one.
    fn live(&self) -> Option<NodeClient>;
}

/// A running cluster, seen through one of its nodes.
struct Nodes {
    nodes: Vec<NodeClient>,
    /// The one that answered last.
    current: AtomicUsize,
}

impl Source for Nodes {
    fn poll(&self, known: Option<&Snapshot>) -> Result<Snapshot, SourceError> {
        let current = self.current.load(Ordering::Relaxed);
        let mut best = Err(SourceError::NoNode);
        for at in (0..self.nodes.len()).map(|step| (current + step) % self.nodes.len()) {
            let found = status(&self.nodes[at]).map(|report| (at, report));
            // A node with quorum knows more of the cluster than one that is cut off.
            let is_enough = found.as_ref().is_ok_and(|(_, report)| report.quorate);
            if at == current || is_enough || best.is_err() && found.is_ok() {
                best = found;
            }
            if is_enough {
                break;
            }
        }
        let (at, report) = best?;
        self.current.store(at, Ordering::Relaxed);
        read_snapshot(&self.nodes[at], report, known)
    }

    fn history(&self, period: Period) -> Result<History, SourceError> {
        let live = self.live().ok_or(SourceError::NoNode)?;
        // Requests to offline nodes would only time out.
        let online = live.status().map(|report| report.online).unwrap_or_default();
        let mut history = gather(&live, period, &online)?;
        history.cib = None;
        Ok(history)
    }

    fn live(&self) -> Option<NodeClient> {
        self.nodes.get(self.current.load(Ordering::Relaxed)).cloned()
    }
}

/// A cluster as it was when somebody collected what its nodes knew.
struct Report {
    snapshot: Snapshot,
    history: History,
    past: (i64, i64),
}

impl Report {
    fn read(path: &Path) -> Result<Report, SourceError> {
        let history = read_report(&path.to_string_lossy())?;
        let times = history.parts.iter().flat_map(|part| {
            part.entries.iter().map(|entry| entry.time).chain(part.inputs.iter().map(|input| input.time))
        });
        let times: Vec<i64> = times.collect();
        let past = (times.iter().copied().min().unwrap_or(0), times.iter().copied().max().unwrap_or(0));
        let cib = history.last_state().ok_or_else(|| SourceError::NoConfiguration { path: path.to_owned() })?;
        let end = u64::try_from(past.1).unwrap_or(0);
        let mut snapshot = Snapshot::of(cib, None, None)?;
        history.corosync_conf().inspect(|conf| snapshot.risks.add_votes(conf));
        snapshot.taken = Some(UNIX_EPOCH + Duration::from_millis(end));
        Ok(Report { snapshot, history, past })
    }
}

impl Source for Report {
    fn poll(&self, _known: Option<&Snapshot>) -> Result<Snapshot, SourceError> {
        Ok(self.snapshot.clone())
    }

    fn past(&self) -> Option<(i64, i64)> {
        Some(self.past)
    }

    fn history(&self, _period: Period) -> Result<History, SourceError> {
        Ok(self.history.clone())
    }

    fn corosync_conf(&self) -> Option<String> {
        self.history.corosync_conf()
    }

    fn live(&self) -> Option<NodeClient> {
        None
    }
}

fn status(live: &NodeClient) -> Result<NodeReport, SourceError> {
    let asked = Question::Request(Request::Cluster(cluster::Request::Status));
    match live.inquire_for(STATUS_TIMEOUT, asked) {
        Ok(Reply::Answer(Answer::Cluster(cluster::Answer::Status(report)))) => Ok(report),
        Ok(_) => Err(SourceError::RingOnly),
        Err(ClientError::NotRunning { .. }) => Err(SourceError::NoNode),
        Err(error) => Err(error.into()),
    }
}

fn read_snapshot(live: &NodeClient, report: NodeReport, known: Option<&Snapshot>) -> Result<Snapshot, SourceError> {
    // The status of a node says which version of the CIB it has: most of the time nothing else has to be read.
    let is_same = |view: &NodeReport| view.version == report.version && view.name == report.name;
    let Some(mut snapshot) = known.filter(|known| known.view.as_ref().is_some_and(is_same)).cloned() else {
        return Snapshot::of(live.read()?, Some(report), Some(live));
    };
    snapshot.view = Some(report);
    Ok(snapshot)
}
