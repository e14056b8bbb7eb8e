//! Upgrades of nodes in a simulation.

use crate::scenario::{Action, Event};
use crate::world::driver::Input;
use crate::world::host::Power;
use crate::world::pacemaker;
use crate::{Kind, NodeIx, Simulation};
use harness_node::NodeConfig;
use std::time::Duration;

/// How long it takes to install a release on a node that has stopped.
const INSTALL: Duration = Duration::from_secs(5);

/// What a node runs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Software {
    Metronome,
    Pacemaker,
}

pub(crate) fn install(config: &mut NodeConfig, software: Software) {
    let was_pacemaker = pacemaker::is_installed(config);
    config.formats = match software {
        Software::Metronome => NodeConfig::of(config.totem.clone(), &config.name, config.epoch).formats,
        Software::Pacemaker => pacemaker::FORMAT..=pacemaker::FORMAT,
    };
    if pacemaker::is_installed(config) != was_pacemaker {
        config.initial_cib = None;
    }
}

impl Simulation {
    /// Whether every node that is up knows that the cluster was confirmed for a message format.
    pub fn is_confirmed(&self, format: u32) -> bool {
        let mut up = self.hosts.iter().filter_map(|h| h.node()).peekable();
        up.peek().is_some() && up.all(|node| node.upgrade().confirmed == format)
    }

    pub(crate) fn confirm_upgrade(&mut self, without: &[String], text: &str) {
        let knows = |at: &NodeIx| !pacemaker::is_installed(&self.hosts[*at].config);
        let up = (0..self.hosts.len()).filter(|&at| self.hosts[at].paused.is_none() && self.hosts[at].node.is_some());
        let Some(at) = self.anyone().into_iter().chain(up).find(knows) else {
            return self.note(None, Kind::Fault, format!("{text}: no running node supports it"));
        };
        let mut answer = String::new();
        self.with_services(at, |node, now| {
            answer = match node.confirm_upgrade(now, without) {
                Ok(format) => format!("yes, format {format}"),
                Err(why) => format!("no: {why}"),
            }
        });
        self.note(Some(at), Kind::Fault, format!("{text}: {answer}"));
    }

    /// Stops a node if it runs. It starts again when the software is installed.
    pub(crate) fn reinstall(&mut self, at: NodeIx, software: Software) {
        self.hosts[at].had_no_record |= pacemaker::is_installed(&self.hosts[at].config);
        install(&mut self.hosts[at].config, software);
        if self.hosts[at].node.is_some() {
            self.hosts[at].installing = true;
            self.reach(at, Input::Shutdown);
        }
    }

    /// The software of a node has ended, perhaps to get another release.
    pub(crate) fn installed(&mut self, at: NodeIx) {
        if std::mem::take(&mut self.hosts[at].installing) && self.hosts[at].power == Power::Ended {
            let again = Event::Boot(self.hosts[at].name.clone());
            self.schedule_action(self.now + INSTALL, Action::Event(again));
        }
    }
}
