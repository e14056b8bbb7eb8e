//! Services that the policy engine places.

use super::plan::Plan;
use super::{Config, ConfigError, JoinError};
use agents::native::{Agent, Registry};
use harness_drive::node::{DriveError, Embedded, NodeHandle};
use harness_node::{Asker, NodeConfig, Request, empty_cib};
use std::fmt::Write as _;
use std::io;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// The provider under which the services of a program stand in the configuration.
const PROVIDER: &str = "fleet";
/// How soon it is looked again whether the cluster takes a configuration.
const AGAIN: Duration = Duration::from_millis(200);

/// Services that depend on each other, prefer some members, or are to be restarted: all members describe the same, and
/// the policy engine decides what runs where.
///
/// ```no_run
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
/// # async fn start(config: Config) -> Result<(), harness::fleet::JoinError> {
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
/// It is a cluster of its own beside that of a [`Fleet`](super::Fleet): give it a directory and ports of its own.
///
/// A member that is cut off stops its services when it notices, and the others start them after `suspect_after`,
/// without a lease in between: for what must never run twice, let the service wait for
/// [`exactly_one`](super::Fleet::exactly_one), or configure fencing.
pub struct Placement {
    config: Config,
    agents: Registry,
    text: String,
    rules: String,
}

impl Placement {
    /// No services yet, on the members of this configuration.
    pub fn new(config: Config) -> Self {
        let text = "property stonith-enabled=false\n".to_owned();
        Placement { config, agents: Registry::default(), text, rules: String::new() }
    }

    /// A service that runs on one member, and is looked at every ten seconds. `make` is called on each member that is
    /// to look for it or run it.
    #[must_use]
    pub fn service<A: Agent + 'static>(mut self, name: &str, mut make: impl FnMut() -> A + Send + 'static) -> Self {
        self.agents.register(PROVIDER, name, move |_| Box::new(make()));
        // Writing into a string cannot fail.
        let _ = writeln!(self.text, "primitive {name} ocf:{PROVIDER}:{name} op monitor interval=10s");
        self
    }

    /// Everything else in the language of `crm configure`: `location`, `colocation`, `order`, `group`,
    /// `clone ... meta promotable=true`, `property`.
    #[must_use]
    pub fn rules(mut self, text: &str) -> Self {
        self.rules += text;
        self.rules.push('\n');
        self
    }

    /// Joins the cluster. Where it has another configuration, this one is put in its place as soon as more than half of
    /// the members are there; what it does not name stays.
    ///
    /// # Errors
    /// The configuration or a rule is wrong, or the system refuses the address or the directory.
    pub async fn start(self) -> Result<Placed, JoinError> {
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
        // Dropped, it stops too.
        let run = tokio::spawn(node.run(async { drop(stopped.await) }));
        tokio::spawn(configure(handle.clone(), text));
        Ok(Placed { handle, stop, run })
    }
}

/// Puts the configuration in place when the cluster takes changes.
async fn configure(node: NodeHandle, text: String) {
    loop {
        let text = text.clone();
        let done = node.with(move |services, now| {
            let ready = services.status().quorate && services.cib_is_synchronized();
            ready && services.request_by(now, Asker::default(), Request::Configure(text)).is_ok()
        });
        match done.await {
            Some(false) => tokio::time::sleep(AGAIN).await,
            Some(true) | None => return,
        }
    }
}

/// A member whose services the policy engine places. Dropped, it leaves: its services move away first.
pub struct Placed {
    handle: NodeHandle,
    stop: oneshot::Sender<()>,
    run: JoinHandle<Result<(), DriveError>>,
}

impl Placed {
    /// What runs where, as `crm status` shows it; empty when the member has left.
    pub async fn status(&self) -> String {
        self.handle.with(|services, now| services.status_text(now)).await.unwrap_or_default()
    }

    /// Reaches the node: its configuration, its attributes, every request of the tools.
    pub fn node(&self) -> &NodeHandle {
        &self.handle
    }

    /// Lets the services move away, and leaves.
    ///
    /// # Errors
    /// The node ended otherwise.
    pub async fn leave(self) -> Result<(), DriveError> {
        drop(self.stop);
        self.run.await.unwrap_or_else(|panic| Err(DriveError::Sockets(io::Error::other(panic))))
    }
}
