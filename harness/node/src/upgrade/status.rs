//! The state of an upgrade, as administrators see it.

use crate::wire::PACEMAKERS;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// One node and what it runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Release {
    /// The node's id.
    pub id: u32,
    /// The node's name.
    pub name: String,
    /// Whether the node is in the group of the member that was asked.
    pub present: bool,
    /// The node's release; for a node that is away, the last one known. `None`: it has not introduced itself.
    pub release: Option<String>,
    /// Message formats that it speaks; 0 alone if it runs Pacemaker.
    pub formats: RangeInclusive<u32>,
    /// Features of its program, from [`NodeConfig::features`](crate::NodeConfig::features).
    pub features: Vec<String>,
}

/// How far an upgrade has come. As text, it has a line for each node and then says what to do next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Status {
    /// The message format that the cluster was confirmed for; 1 if it never was.
    pub confirmed: u32,
    /// The message format that members use now; 0 is Pacemaker's protocol.
    pub in_use: u32,
    /// The newest format of the node that was asked. [`Node::confirm_upgrade`](crate::Node::confirm_upgrade) confirms
    /// this one.
    pub newest: u32,
    /// Whether the node that was asked is in a partition with quorum.
    pub quorate: bool,
    /// All nodes of the configuration, by id.
    pub nodes: Vec<Release>,
}

/// Why a new format or feature cannot be used yet.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Waits {
    /// A node is in the group and runs an older release.
    Upgrade {
        /// The node's name.
        node: String,
    },
    /// A node is away, so its release is not known.
    Absent {
        /// The node's name.
        node: String,
    },
}

impl fmt::Display for Waits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Waits::Upgrade { node } => write!(f, "waits until {node} is upgraded"),
            Waits::Absent { node } => write!(f, "{node} is not running: start it, or confirm without it"),
        }
    }
}

/// Why an upgrade was not confirmed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// Nodes are away or not upgraded.
    #[error("{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "))]
    Waits(Vec<Waits>),
    /// Only the partition with quorum decides for the cluster.
    #[error("this partition has no quorum: ask a node of the partition with quorum")]
    NoQuorum,
    /// A node named as gone is not in the configuration.
    #[error("there is no node '{0}'")]
    Unknown(String),
    /// A node named as gone is in the group.
    #[error("{0} is running: upgrade it, or stop it before you confirm without it")]
    Present(String),
}

impl Status {
    /// What keeps the upgrade from being confirmed if these nodes are left out.
    pub fn waits(&self, without: &[String]) -> Vec<Waits> {
        let counts = self.nodes.iter().filter(|node| node.present || !without.contains(&node.name));
        counts.filter_map(|node| node.lacks(*node.formats.end() >= self.newest)).collect()
    }

    /// The nodes that keep a feature from being used, because all nodes must have it; empty if it can be used.
    pub fn lacks(&self, feature: &str) -> Vec<Waits> {
        let lacks = |node: &Release| node.lacks(node.features.iter().any(|known| known == feature));
        self.nodes.iter().filter_map(lacks).collect()
    }

    /// The members speak Pacemaker's protocol, and some of them run it.
    pub(crate) fn set_beside_pacemaker(&mut self, runs_pacemaker: impl Fn(u32) -> bool) {
        self.in_use = PACEMAKERS;
        self.nodes.iter_mut().filter(|node| runs_pacemaker(node.id)).for_each(Release::make_pacemaker);
    }

    /// The format to confirm.
    pub(crate) fn may_confirm(&self, without: &[String]) -> Result<u32, Refusal> {
        for name in without {
            match self.nodes.iter().find(|node| node.name == *name) {
                None => return Err(Refusal::Unknown(name.clone())),
                Some(node) if node.present => return Err(Refusal::Present(name.clone())),
                Some(_) => {}
            }
        }
        if self.newest <= self.confirmed {
            return Ok(self.confirmed);
        }
        let waits = self.waits(without);
        if !waits.is_empty() {
            return Err(Refusal::Waits(waits));
        }
        if !self.quorate {
            return Err(Refusal::NoQuorum);
        }
        Ok(self.newest)
    }
}

impl Release {
    /// Whether the node runs Pacemaker instead of a release of this program.
    pub fn is_pacemaker(&self) -> bool {
        *self.formats.end() == PACEMAKERS
    }

    fn make_pacemaker(&mut self) {
        (self.release, self.formats, self.features) = (None, PACEMAKERS..=PACEMAKERS, Vec::new());
    }

    fn lacks(&self, knows: bool) -> Option<Waits> {
        let node = self.name.clone();
        match (self.present, knows) {
            (false, _) => Some(Waits::Absent { node }),
            (true, false) => Some(Waits::Upgrade { node }),
            (true, true) => None,
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (oldest, newest) = (self.formats.start(), self.formats.end());
        let away = if self.present { "" } else { ", away" };
        match &self.release {
            _ if self.is_pacemaker() => write!(f, "{}: Pacemaker", self.name),
            None if !self.present => write!(f, "{}: away", self.name),
            None => write!(f, "{}: release not known yet", self.name),
            Some(release) if oldest == newest => {
                write!(f, "{}: release {release}, message format {newest}{away}", self.name)
            }
            Some(release) => write!(f, "{}: release {release}, message formats {oldest} to {newest}{away}", self.name),
        }
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for node in &self.nodes {
            writeln!(f, "{node}")?;
        }
        if self.in_use == PACEMAKERS {
            writeln!(f, "Members speak Pacemaker's protocol.")?;
            return match self.may_confirm(&[]) {
                Ok(_) => f.write_str("The move can be confirmed; until then each node can go back to Pacemaker."),
                Err(why) => write!(f, "The move cannot be confirmed yet: {why}."),
            };
        }
        writeln!(f, "Members use message format {}; the cluster was confirmed for {}.", self.in_use, self.confirmed)?;
        if self.newest <= self.confirmed {
            return f.write_str("Nothing is to be confirmed.");
        }
        match self.may_confirm(&[]) {
            Ok(format) => write!(
                f,
                "The upgrade to format {format} can be confirmed; until then each node can go back to a release with \
                format {}.",
                self.confirmed
            ),
            Err(why) => write!(f, "The upgrade to format {} cannot be confirmed yet: {why}.", self.newest),
        }
    }
}
