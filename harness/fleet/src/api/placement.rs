//! Services that the policy engine places.

use crate::config::ring_config::Plan;
use crate::runtime::coop::cooperative;
use crate::{Config, ConfigError, JoinError};
use agents::native::{Agent, Registry};
use harness_drive::node::{DriveError, Embedded, NodeHandle};
use harness_node::{Caller, NodeConfig, Request, empty_cib};
use std::fmt::Write as _;
use std::io;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// The OCF provider name of the program's services.
const PROVIDER: &str = "fleet";
/// How often to retry applying the configuration.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// Runs services with ordering, colocation and location constraints, and restarts them when they fail.
///
/// All members declare the same services, and the policy engine decides where each one runs.
///
/// ```no_run
/// # mod harness { pub use harness_fleet as fleet; }
/// use agents::native::{Agent, Context, Progress};
/// use agents::standard::ExitStatus;
/// use harness::fleet::{Config, Placement};
///
/// #[derive(Default)]
/// struct Job(bool);
/// impl Agent for Job {
///     fn start(&mut self, _: &Context<'_>) -> Progress { self.0 = true; ExitStatus::OK.into() }
///     fn stop(&mut self, _: &Context<'_>) -> Progress { self.0 = false; ExitStatus::OK.into() }
///     fn monitor(&mut self, _: &Context<'_>) -> Progress {
///         if self.0 { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
///     }
/// }
///
/// # async fn start(config: Config) -> Result<(), harness_fleet::JoinError> {
/// let placed = Placement::new(config.port(5600))
///     .service("db", Job::default)
///     .service("web", Job::default)
///     .rules("order db-first Mandatory: db web\ncolocation web-with-db inf: web db\nlocation home db 100: n1")
///     .start()
///     .await?;
/// println!("{}", placed.status().await);
/// # Ok(()) }
/// ```
///
/// This is a separate cluster from any [`Fleet`](crate::Fleet), and needs its own state directory and ports.
///
/// No lease protects these services. A partitioned member stops them when it notices, and the others start them after
/// `suspect_after`. If a service must never run twice, make it wait for [`exactly_one`](crate::Fleet::exactly_one), or
/// configure fencing.
#[must_use = "nothing runs until `start`"]
pub struct Placement {
    config: Config,
    agents: Registry,
    text: String,
    rules: String,
}

impl Placement {
    /// Creates a placement without services for the members in `config`.
    pub fn new(config: Config) -> Self {
        let text = "property stonith-enabled=false\n".to_owned();
        Placement { config, agents: Registry::default(), text, rules: String::new() }
    }

    /// Adds a service that runs on one member and is monitored every ten seconds. `make` is called on each member that
    /// probes or runs it.
    pub fn service<A: Agent + 'static>(mut self, name: &str, mut make: impl FnMut() -> A + Send + 'static) -> Self {
        self.agents.register(PROVIDER, name, move |_| Box::new(make()));
        // Writing into a string cannot fail.
        let _ = writeln!(self.text, "primitive {name} ocf:{PROVIDER}:{name} op monitor interval=10s");
        self
    }

    /// Adds configuration in `crm configure` syntax: `location`, `colocation`, `order`, `group`,
    /// `clone ... meta promotable=true`, `property`.
    pub fn rules(mut self, text: &str) -> Self {
        self.rules += text;
        self.rules.push('\n');
        self
    }

    /// Joins the cluster, and applies this configuration once there is quorum. Objects that it does not name are kept.
    ///
    /// # Errors
    /// The configuration or a rule is invalid, or the address or state directory cannot be used.
    pub async fn start(self) -> Result<Placed, JoinError> {
        tokio::task::consume_budget().await;
        let text = self.text + &self.rules;
        let mut cib = empty_cib();
        cib_core::crmsh::configure(&mut cib, &text).map_err(|error| ConfigError::Engine(error.to_string()))?;
        let directory = self.config.state_dir.clone().ok_or(ConfigError::NoStateDir)?;
        let plan = Plan::of(&self.config).await?;
        let mut config = NodeConfig::of(plan.engine, &self.config.name, Duration::ZERO);
        config.ports = plan.ports;
        config.initial_cib = Some(cib.write());
        let log = self.config.log.clone();
        let node = harness_drive::threads::blocking("fleet-start", move || Embedded::open(config, directory)).await;
        let node = node??.agents(self.agents).log(move |line| log(&line.to_string()));
        let handle = node.handle();
        let (stop, stopped) = oneshot::channel::<()>();
        // Dropping the sender also stops the node.
        let run = tokio::spawn(node.run(async { drop(stopped.await) }));
        tokio::spawn(configure(handle.clone(), text));
        Ok(Placed { handle, stop, run })
    }
}

/// Applies the configuration once the cluster accepts changes.
async fn configure(node: NodeHandle, text: String) {
    loop {
        let text = text.clone();
        let done = node.with(move |services, now| {
            let ready = services.status().quorate && services.cib_is_synchronized();
            ready && services.request_by(now, Caller::default(), Request::Configure(text)).is_ok()
        });
        match done.await {
            Some(false) => tokio::time::sleep(RETRY_INTERVAL).await,
            Some(true) | None => return,
        }
    }
}

/// A running member of a [`Placement`]. Dropping it moves its services away, then leaves the cluster.
#[must_use = "the member leaves when this is dropped"]
pub struct Placed {
    handle: NodeHandle,
    stop: oneshot::Sender<()>,
    run: JoinHandle<Result<(), DriveError>>,
}

impl Placed {
    /// Returns the output of `crm status`, or an empty string if the member has left.
    pub async fn status(&self) -> String {
        cooperative(self.handle.with(|services, now| services.status_text(now))).await.unwrap_or_default()
    }

    /// The underlying node, for its configuration, attributes and admin requests.
    pub fn node(&self) -> &NodeHandle {
        &self.handle
    }

    /// Moves the services away, then leaves the cluster.
    ///
    /// # Errors
    /// The node ended with an error.
    pub async fn leave(self) -> Result<(), DriveError> {
        drop(self.stop);
        self.run.await.unwrap_or_else(|panic| Err(DriveError::Sockets(io::Error::other(panic))))
    }
}
