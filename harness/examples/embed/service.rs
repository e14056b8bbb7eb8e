//! A replicated log as agents in Rust: one primary appends to it, and its replicas copy it.
//!
//! `main.rs` runs these agents on embedded nodes, and `tests/it/embedded_service.rs` in the simulator.

use agents::{Agent, Context, ExitStatus, FenceAgent, Progress};
use policy_core::Cluster;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// Describes the service and its fence device.
pub(crate) fn describe(cluster: Cluster) -> Cluster {
    let seconds = Duration::from_secs;
    cluster
        .fence_device("switch", "fence_demo")
        .service("log", "ocf:demo:Replica")
        .promotable("replicas", "log")
        .monitor("log", seconds(2))
        .monitor_promoted("log", seconds(1))
        .timeout("log", "promote", seconds(5))
        // Without this, a machine on which a start has failed is not tried again.
        .meta("log", "failure-timeout", "60s")
}

/// Stands for the disks of all machines, the replication between them, and their power switch.
#[derive(Default)]
pub(crate) struct Site(Mutex<State>);

#[derive(Default)]
pub(crate) struct State {
    /// Each promotion begins a term.
    terms: u32,
    /// The term of each entry. Two primaries at once would leave these out of order.
    pub(crate) entries: Vec<u32>,
    /// How many entries each machine has on its disk.
    pub(crate) copied: BTreeMap<String, usize>,
    pub(crate) switched_off: BTreeSet<String>,
}

impl Site {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap()
    }
}

#[derive(Clone, Copy)]
enum Role {
    Stopped,
    Replica,
    Primary { term: u32 },
}

/// The service on one machine. It ends with the process of its node.
pub(crate) struct Replica {
    site: Arc<Site>,
    machine: String,
    role: Role,
}

impl Replica {
    pub(crate) fn new(site: Arc<Site>, machine: &str) -> Replica {
        Replica { site, machine: machine.to_owned(), role: Role::Stopped }
    }

    fn enter(&mut self, role: Role) -> Progress {
        self.role = role;
        ExitStatus::OK.into()
    }
}

impl Agent for Replica {
    fn start(&mut self, _: &Context<'_>) -> Progress {
        self.enter(Role::Replica)
    }

    fn stop(&mut self, _: &Context<'_>) -> Progress {
        self.enter(Role::Stopped)
    }

    fn promote(&mut self, _: &Context<'_>) -> Progress {
        let term = {
            let mut state = self.site.state();
            state.terms += 1;
            state.terms
        };
        self.enter(Role::Primary { term })
    }

    fn demote(&mut self, _: &Context<'_>) -> Progress {
        self.enter(Role::Replica)
    }

    /// A real service would do this work in a task of its own.
    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        let state = &mut *self.site.state();
        let status = match self.role {
            Role::Stopped => return ExitStatus::NOT_RUNNING.into(),
            Role::Replica => ExitStatus::OK,
            Role::Primary { term } => {
                state.entries.push(term);
                ExitStatus::RUNNING_PROMOTED
            }
        };
        state.copied.insert(self.machine.clone(), state.entries.len());
        status.into()
    }

    /// The primary stays, and a replica that has data is better than a new one.
    fn promotion_score(&self) -> Option<i32> {
        match self.role {
            Role::Stopped => None,
            Role::Replica => Some(if self.site.state().copied.contains_key(&self.machine) { 10 } else { 1 }),
            Role::Primary { .. } => Some(100),
        }
    }
}

pub(crate) struct PowerSwitch(pub(crate) Arc<Site>);

impl FenceAgent for PowerSwitch {
    fn off(&mut self, target: &str, _: &Context<'_>) -> Progress {
        self.0.state().switched_off.insert(target.to_owned());
        ExitStatus::OK.into()
    }
}
