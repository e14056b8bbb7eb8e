//! Machines that are taken out of a simulated cluster, and new ones that take their names.

use crate::scenario::Event;
use crate::{NodeIx, Simulation};

impl Simulation {
    /// All other nodes take a node out of their lists. Its own list stays as it is.
    pub(crate) fn remove_machine(&mut self, at: NodeIx) {
        self.corosync.removed.insert(at);
        self.distribute_node_list();
    }

    /// A new machine boots in place of this one: with its name and address, an empty disk, and an id that no node has
    /// had.
    pub(crate) fn add_machine(&mut self, at: NodeIx) {
        let name = self.hosts[at].name.clone();
        self.event(Event::Crash(name.clone()));
        self.event(Event::Erase(name));
        let id = self.corosync.ids.iter().max().map_or(1, |last| last + 1);
        self.corosync.ids[at] = id;
        self.corosync.removed.remove(&at);
        self.hosts[at].config.id = id;
        self.check.order.renumber(at, id);
        self.distribute_node_list();
        self.boot(at);
    }

    /// Gives all listed nodes the current list. Those that run reload it.
    fn distribute_node_list(&mut self) {
        let listed: Vec<NodeIx> = (0..self.hosts.len()).filter(|at| !self.corosync.removed.contains(at)).collect();
        let names: Vec<String> = listed.iter().map(|&at| self.hosts[at].name.clone()).collect();
        for at in listed {
            self.list(at, &names);
            self.reload(at, true);
        }
    }
}
