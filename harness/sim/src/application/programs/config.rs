//! The [`Config`] of each simulated process: the program's own, or a default one.

use super::{Described, address};
use crate::application::Opaque;
use crate::application::native_agents::{Place, Shared};
use crate::{BuildError, Builder};
use harness_fleet::{Config, Stepped};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Builds the configuration of a process.
pub(super) type Configure = Opaque<dyn Fn(&Place<'_>) -> Config + Send + Sync>;

/// The disks of a test without a configuration.
#[derive(Clone, Debug)]
pub(super) enum Disks {
    With(PathBuf),
    Without,
}

/// The longest timeouts of a test's fleet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    lease: Duration,
    pub(super) request: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Timeouts::of(&Config::new(""))
    }
}

impl Timeouts {
    fn of(config: &Config) -> Self {
        let (lease, request) = Stepped::timeouts(config);
        // A request may wait for ever, but a run must end.
        Timeouts { lease, request: request.min(Duration::from_secs(600)) }
    }

    /// Lengthens a time that suits the default lease.
    pub(super) fn stretch(self, time: Duration) -> Duration {
        time.mul_f64(self.lease.div_duration_f64(Timeouts::default().lease).max(1.0))
    }

    /// How much longer than by default the fleet may need to detect a failure, and to grant the leases again.
    pub(crate) fn longer_recovery(self) -> Duration {
        self.lease.saturating_sub(Timeouts::default().lease) * 4
    }
}

impl Builder {
    /// Runs the [programs](Self::program) with the [`Config`] that they have in production. `configure` is called for
    /// each start of a process, and must name it [`place.node`](Place::node).
    ///
    /// The simulator replaces only the addresses and the state directory; no real file is touched. A node has a disk
    /// exactly if its configuration has [`Config::state_dir`]. The members must be [nodes](Self::nodes) of the test,
    /// and a configuration that lists none gets all of them. [Read-only](Config::read_only) processes are not
    /// simulated.
    ///
    /// Without this call, the processes have the default settings and a state directory.
    #[must_use]
    pub fn config(mut self, configure: impl Fn(&Place<'_>) -> Config + Send + Sync + 'static) -> Self {
        self.programs.configure = Some(Opaque(Arc::new(configure)));
        self
    }

    /// Names the state directory of a test without a [`config`](Self::config). No real file is touched: the path is for
    /// messages.
    ///
    /// A state directory outlives its process. A crash loses what was not synchronised, or leaves half of it;
    /// [`Event::Disk`](crate::scenario::Event::Disk) makes it slow or full, and
    /// [`Event::Erase`](crate::scenario::Event::Erase) removes it. On a full disk no process starts; it is tried again
    /// each second.
    #[must_use]
    pub fn state_dir(mut self, directory: impl Into<PathBuf>) -> Self {
        self.programs.disks = Some(Disks::With(directory.into()));
        self
    }

    /// Gives a test without a [`config`](Self::config) no disks, as [`Config::in_memory`] does. The data is lost when
    /// more than half of the processes end at once, which a [search](Self::search) tries.
    #[must_use]
    pub fn without_state_dir(mut self) -> Self {
        self.programs.disks = Some(Disks::Without);
        self
    }

    /// The configurations of all nodes in all versions.
    fn fleet_configs(&self) -> Vec<Result<Config, String>> {
        let nodes = Vec::from_iter(self.script.scenario.nodes.iter().cloned().zip((0..).map(address)));
        let shared = &Shared::of(if self.programs.configure.is_some() { &self.shared } else { &[] });
        let mut configs = Vec::new();
        for version in self.programs.deploys.versions() {
            for (node, _) in &nodes {
                let config = self.programs.config(&Place { node, resource: "", version, shared }, &nodes);
                configs.push(config.map_err(|error| format!("{node} cannot join: {error}")));
            }
        }
        configs
    }

    /// Whether the nodes can form a fleet.
    pub(crate) fn check_fleet(&self) -> Result<(), BuildError> {
        if self.programs.configure.is_some() && self.programs.disks.is_some() {
            return Err(BuildError::DisksChosenTwice);
        }
        let configs: Vec<_> = self.fleet_configs().into_iter().collect::<Result<_, _>>().map_err(BuildError::Nodes)?;
        if configs.iter().any(|a| configs.iter().any(|b| !Stepped::meet(a, b))) {
            let problem = "the configurations differ in their secret, cluster name or namespace, so they form no fleet";
            return Err(BuildError::Nodes(problem.to_owned()));
        }
        Ok(())
    }

    pub(crate) fn fleet_timeouts(&self) -> Timeouts {
        let own = self.programs.configure.iter().flat_map(|_| self.fleet_configs()).flatten();
        let longest =
            |a: Timeouts, b: Timeouts| Timeouts { lease: a.lease.max(b.lease), request: a.request.max(b.request) };
        own.map(|config| Timeouts::of(&config)).reduce(longest).unwrap_or_default()
    }
}

impl Described {
    /// The configuration of a process, with the addresses of these nodes.
    pub(super) fn config(&self, place: &Place<'_>, nodes: &[(String, SocketAddr)]) -> Result<Config, String> {
        let default = || Config::new(place.node).state_version(place.version);
        let config = match (&self.configure, &self.disks) {
            (Some(configure), _) => (configure.0)(place),
            (None, Some(Disks::Without)) => default().in_memory(),
            (None, Some(Disks::With(directory))) => default().state_dir(directory),
            (None, None) => default().state_dir("/var/lib/fleet"),
        };
        Stepped::relocate(config, place.node, nodes)
    }
}
