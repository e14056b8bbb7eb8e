//! The `corosync.conf` of a simulated cluster.

use sorted_runs::SortedSet;

use super::NodeIx;
use super::build::address_of;

/// What it is made of.
#[derive(Clone, Debug, Default)]
pub(super) struct Corosync {
    pub(super) nodes: Vec<String>,
    /// Their ids.
    pub(super) ids: Vec<u32>,
    /// Those that were taken out of the cluster.
    pub(super) removed: SortedSet<NodeIx>,
    /// Redundant links; 0: one network of plain datagrams.
    pub(super) links: u8,
    pub(super) totem: Vec<(String, String)>,
    /// Keys of links: number, key, value.
    pub(super) interfaces: Vec<(u8, String, String)>,
    pub(super) quorum: Vec<(String, String)>,
    pub(super) votes: Vec<(String, u32)>,
}

impl Corosync {
    /// The text with these nodes in its list.
    pub(super) fn listing(&self, listed: &[String]) -> String {
        let transport = if self.links > 0 { "knet" } else { "udpu" };
        let mut text = format!("totem {{\n  version: 2\n  cluster_name: metronome\n  transport: {transport}\n");
        for (key, value) in &self.totem {
            text.push_str(&format!("  {key}: {value}\n"));
        }
        for link in 0..self.links {
            text.push_str(&format!("  interface {{\n    linknumber: {link}\n"));
            for (_, key, value) in self.interfaces.iter().filter(|(of, ..)| *of == link) {
                text.push_str(&format!("    {key}: {value}\n"));
            }
            text.push_str("  }\n");
        }
        text.push_str("}\nquorum {\n  provider: corosync_votequorum\n");
        for (key, value) in &self.quorum {
            text.push_str(&format!("  {key}: {value}\n"));
        }
        text.push_str("}\nnodelist {\n");
        for (i, name) in self.nodes.iter().enumerate().filter(|(_, name)| listed.contains(name)) {
            text.push_str("  node {\n");
            for link in 0..usize::from(self.links.max(1)) {
                text.push_str(&format!("    ring{link}_addr: {}\n", address_of(i, link).ip()));
            }
            for (_, votes) in self.votes.iter().filter(|(node, _)| node == name) {
                text.push_str(&format!("    quorum_votes: {votes}\n"));
            }
            text.push_str(&format!("    name: {name}\n    nodeid: {}\n  }}\n", self.ids[i]));
        }
        text.push_str("}\n");
        text
    }
}
