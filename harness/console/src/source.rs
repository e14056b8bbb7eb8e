//! Where a console gets what it shows.

use super::snapshot::Snapshot;
use cib_core::xml::{Document, Limits};
use harness_drive::cluster::{self, NodeReport};
use harness_drive::control::{Answer, Question, Reply, Request, socket_path};
use harness_shell::cluster::{Live, Silent};
use harness_shell::history::{History, Period, gather, read_report};
use harness_shell::playground::Controls;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, UNIX_EPOCH};

/// How long a node has to say how it fares.
const PATIENCE: Duration = Duration::from_secs(5);

/// What a console is started for.
#[derive(Debug)]
pub(super) enum Place {
    /// The control sockets of nodes of one cluster; the usual one, if there are none.
    Nodes(Vec<PathBuf>),
    /// What `crm_report` has collected: an archive or its folder.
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
    pub(super) fn open(self) -> Result<Arc<dyn Source>, String> {
        Ok(match self {
            Place::Report(path) => Arc::new(Report::read(&path)?),
            Place::Nodes(sockets) => {
                let nodes: Vec<Live> = sockets.iter().map(|socket| Live::at(socket.to_str())).collect();
                let nodes = if nodes.is_empty() { vec![Live::at(None)] } else { nodes };
                Arc::new(Nodes { nodes, current: AtomicUsize::new(0) })
            }
        })
    }
}

/// Where a console gets what it shows.
pub(super) trait Source: Send + Sync {
    /// How it is now; what is known already and has not changed is taken over.
    ///
    /// # Errors
    /// Why it cannot be known, as a sentence.
    fn look(&self, known: Option<&Snapshot>) -> Result<Snapshot, String>;

    /// When a history that is over began and ended: milliseconds since 1970.
    fn past(&self) -> Option<(i64, i64)> {
        None
    }

    /// What happened in a period, in milliseconds since 1970.
    ///
    /// # Errors
    /// Nobody can tell; why.
    fn history(&self, period: Period) -> Result<History, String>;

    /// The node that takes changes, if there is one.
    fn live(&self) -> Option<Live>;
}

/// A running cluster, seen through one of its nodes.
struct Nodes {
    nodes: Vec<Live>,
    /// The one that answered last.
    current: AtomicUsize,
}

impl Source for Nodes {
    fn look(&self, known: Option<&Snapshot>) -> Result<Snapshot, String> {
        let current = self.current.load(Ordering::Relaxed);
        let mut best = Err(String::new());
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
        look_at(&self.nodes[at], report, known)
    }

    fn history(&self, period: Period) -> Result<History, String> {
        let live = self.live().ok_or("no node runs here")?;
        // Whoever is gone would be waited for.
        let online = live.status().map(|report| report.online).unwrap_or_default();
        let mut history = gather(&live, period, &online)?;
        history.cib = None;
        Ok(history)
    }

    fn live(&self) -> Option<Live> {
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
    fn read(path: &Path) -> Result<Report, String> {
        let history = read_report(&path.to_string_lossy())?;
        let times = history.parts.iter().flat_map(|part| {
            part.entries.iter().map(|entry| entry.time).chain(part.inputs.iter().map(|input| input.time))
        });
        let times: Vec<i64> = times.collect();
        let past = (times.iter().copied().min().unwrap_or(0), times.iter().copied().max().unwrap_or(0));
        // A configuration without its status tells nothing of what ran: the last input of the scheduler does.
        let parsed = |text: &str| Document::parse_with(text, &Limits::file()).ok();
        let has_status = |cib: &Document| {
            cib.child(cib.root(), "status").is_some_and(|status| cib.children(status).next().is_some())
        };
        let configured = history.cib.as_deref().and_then(parsed);
        let last = || {
            let inputs = history.parts.iter().flat_map(|part| &part.inputs);
            parsed(&history.input(inputs.max_by_key(|input| input.time)?).ok()?)
        };
        let cib = match configured {
            Some(cib) if has_status(&cib) => Some(cib),
            configured => last().or(configured),
        };
        let cib = cib.ok_or_else(|| format!("{}: it holds no configuration that can be read", path.display()))?;
        let end = u64::try_from(past.1).unwrap_or(0);
        let mut snapshot = Snapshot::of(cib, None, None)?;
        snapshot.taken = Some(UNIX_EPOCH + Duration::from_millis(end));
        Ok(Report { snapshot, history, past })
    }
}

impl Source for Report {
    fn look(&self, _known: Option<&Snapshot>) -> Result<Snapshot, String> {
        Ok(self.snapshot.clone())
    }

    fn past(&self) -> Option<(i64, i64)> {
        Some(self.past)
    }

    fn history(&self, _period: Period) -> Result<History, String> {
        Ok(self.history.clone())
    }

    fn live(&self) -> Option<Live> {
        None
    }
}

fn status(live: &Live) -> Result<NodeReport, String> {
    let asked = Question::Request(Request::Cluster(cluster::Request::Status));
    match live.inquire_for(PATIENCE, asked) {
        Ok(Reply::Answer(Answer::Cluster(cluster::Answer::Status(report)))) => Ok(report),
        Ok(_) => Err("only a ring runs there, no whole node".to_owned()),
        Err(Silent::Nobody { .. }) => Err("no node runs here".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

fn look_at(live: &Live, report: NodeReport, known: Option<&Snapshot>) -> Result<Snapshot, String> {
    // The status of a node says which version of the CIB it has: most of the time nothing else has to be read.
    match known {
        Some(known)
            if known.view.as_ref().is_some_and(|view| view.version == report.version && view.name == report.name) =>
        {
            let mut snapshot = known.clone();
            snapshot.view = Some(report);
            Ok(snapshot)
        }
        _ => {
            let cib = live.read().map_err(|error| error.to_string())?;
            Snapshot::of(cib, Some(report), Some(live))
        }
    }
}
