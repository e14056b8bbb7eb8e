//! A whole cluster node inside a program. Its agents may be written in Rust, and its future is `Send`.

use super::{Adapters, Beside, Clock, Disk, DiskError, DriveError, Listener, OnReset, drive_supervised};
use crate::control_handler::ControlHandler;
use crate::priority;
use crate::ring::RingError;
use crate::supervisor::{Record, Supervision};
use crate::threads;
use crate::transport::{Transport, random};
use agents::native::Registry;
use agents::process::Places;
use cib_core::replica::store::FILE;
use harness_node::timeline::Line;
use harness_node::{Node, NodeConfig, NodeError, Services};
use std::future::Future;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;
use thiserror::Error;
use tokio::sync::{mpsc, oneshot};

/// Why a node could not be started.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum StartError {
    /// The node's configuration, or the state in its directory, cannot be used.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// The node's state directory cannot be used.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The node's sockets cannot be opened.
    #[error(transparent)]
    Ring(#[from] RingError),
    /// The system refused something else.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Reads or changes something of a node between two iterations of its loop. It must not block.
pub(super) type Callback = Box<dyn FnOnce(&mut Services, Duration) + Send>;

/// Gives access to a node that runs in [`Embedded::run`].
#[derive(Clone, Debug)]
pub struct NodeHandle {
    looks: mpsc::UnboundedSender<Callback>,
}

impl NodeHandle {
    /// Calls `callback` with the node and its present time, and returns the result; `None` if the node has ended.
    /// `callback` runs between two iterations of the node's loop and must not block.
    pub async fn with<T: Send + 'static>(
        &self,
        callback: impl FnOnce(&mut Services, Duration) -> T + Send + 'static,
    ) -> Option<T> {
        let (tell, told) = oneshot::channel();
        let callback = move |services: &mut Services, now: Duration| {
            // The caller may have gone.
            let _ = tell.send(callback(services, now));
        };
        self.looks.send(Box::new(callback)).ok()?;
        told.await.ok()
    }
}

/// A cluster node that a program starts and runs. Unlike [`drive`](super::drive), it has native agents, its future can
/// run on any tokio runtime, and there are no [`Adapters`] to put together.
///
/// ```no_run
/// # mod harness { pub use {harness_drive as drive, harness_node as node}; }
/// use agents::native::{Agent, Context, Progress, Registry};
/// use agents::standard::ExitStatus;
/// use harness::drive::node::Embedded;
/// use harness::drive::transport::host_called;
/// use harness::node::NodeConfig;
/// use std::time::Duration;
/// use totem_core::config::{Config, Mode};
///
/// struct Listener(bool);
/// impl Agent for Listener {
///     fn start(&mut self, _: &Context<'_>) -> Progress { self.0 = true; ExitStatus::OK.into() }
///     fn stop(&mut self, _: &Context<'_>) -> Progress { self.0 = false; ExitStatus::OK.into() }
///     fn monitor(&mut self, _: &Context<'_>) -> Progress {
///         if self.0 { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
///     }
/// }
///
/// # async fn start() -> Result<(), Box<dyn std::error::Error>> {
/// let text = std::fs::read_to_string("corosync.conf")?;
/// let config = NodeConfig::of(Config::read(&text, Mode::default(), &host_called("n1"))?, "n1", Duration::ZERO);
/// let mut agents = Registry::default();
/// agents.register("shop", "Listener", |_| Box::new(Listener(false)));
/// let node = Embedded::open(config, "/var/lib/shop")?.agents(agents);
/// tokio::spawn(node.run(std::future::pending()));
/// # Ok(()) }
/// ```
pub struct Embedded {
    node: Node,
    clock: Clock,
    transport: Transport,
    disk: Disk,
    /// What earlier processes have left running since the machine booted.
    record: Record,
    control_handler: ControlHandler,
    agents: Registry,
    places: Places,
    control: Option<Listener>,
    log: Box<dyn FnMut(&Line) + Send>,
    looks: (mpsc::UnboundedSender<Callback>, mpsc::UnboundedReceiver<Callback>),
}

impl Embedded {
    /// Opens the sockets for this configuration, and the state directory with its files. Fills in time, links, random
    /// seed and incarnation number of the configuration. A new cluster begins with [`NodeConfig::initial_cib`], or else
    /// with an empty configuration.
    ///
    /// # Errors
    /// Something cannot be used, or the configuration has neither encryption nor `crypto_cipher: none`. Nothing has
    /// been sent yet.
    pub fn open(mut config: NodeConfig, state_dir: impl Into<PathBuf>) -> Result<Embedded, StartError> {
        if config.totem.is_unencrypted_by_default() {
            return Err(NodeError::Unprotected.into());
        }
        let state_dir = state_dir.into();
        let mut disk = Disk::open(&state_dir)?;
        let (transport, links) = Transport::open(&config.totem)?;
        let clock = Clock::default();
        config.epoch = clock.epoch();
        config.life = disk.next_incarnation()?;
        // In a directory of its own, so that no backup has it. If that cannot be made, the node logs it and goes on.
        let has_run_unrecorded = std::fs::create_dir(state_dir.join("run")).is_ok() && state_dir.join(FILE).exists();
        let record = Record::read(&state_dir.join("run/node"), has_run_unrecorded);
        config.links = links;
        config.receive_buffer_size = Some(transport.receive_buffer_size());
        config.process_id = std::process::id();
        config.seed = random()?.iter().take(8).fold(0, |seed, byte| seed << 8 | u64::from(*byte));
        config.initial_cib.get_or_insert_with(|| harness_node::empty_cib().write());
        let control_handler = ControlHandler::new(config.totem.clone());
        let node = Node::new(config, disk.stored()?, clock.now())?;
        Ok(Embedded {
            node,
            clock,
            transport,
            disk,
            record,
            control_handler,
            agents: Registry::default(),
            places: Places::default(),
            control: None,
            log: Box::new(|_| {}),
            looks: mpsc::unbounded_channel(),
        })
    }

    /// Sets agents written in Rust. If the configuration names `ocf:PROVIDER:TYPE`, the agent registered under that
    /// name is used, otherwise a program.
    #[must_use]
    pub fn agents(self, agents: Registry) -> Self {
        Embedded { agents, ..self }
    }

    /// Sets the directories of agents that are programs.
    #[must_use]
    pub fn places(self, places: Places) -> Self {
        Embedded { places, ..self }
    }

    /// Sets the socket for tools such as `crm` and `crm_mon`.
    #[must_use]
    pub fn control(self, listener: Listener) -> Self {
        Embedded { control: Some(listener), ..self }
    }

    /// Sets a function that takes the lines of the node's log. It must not block.
    #[must_use]
    pub fn log(self, log: impl FnMut(&Line) + Send + 'static) -> Self {
        Embedded { log: Box::new(log), ..self }
    }

    /// Gives access to the node while it runs.
    pub fn handle(&self) -> NodeHandle {
        NodeHandle { looks: self.looks.0.clone() }
    }

    /// Runs the node until `stop` is done and its resources have moved away. The node has threads of its own, so a busy
    /// runtime does not delay the ring. If the future is dropped, the node ends at once, as in a crash.
    ///
    /// # Errors
    /// The node has ended without leaving the cluster.
    #[expect(
        clippy::manual_async_fn,
        reason = "that the future can go to another thread is a promise, and stands in the signature"
    )]
    pub fn run(
        self,
        stop: impl Future<Output = ()> + Send + 'static,
    ) -> impl Future<Output = Result<(), DriveError>> + Send + 'static {
        async move {
            let (end, ended) = oneshot::channel();
            // Is dropped together with this future.
            let (_alive, gone) = oneshot::channel::<()>();
            let work = move || {
                let _ = end.send(self.work(Box::pin(stop), gone));
            };
            threads::spawn("node", work).map_err(DriveError::Sockets)?;
            ended.await.unwrap_or_else(|_| Err(DriveError::Sockets(io::Error::other("the node's thread has panicked"))))
        }
    }

    fn work(
        self,
        stop: Pin<Box<dyn Future<Output = ()> + Send>>,
        gone: oneshot::Receiver<()>,
    ) -> Result<(), DriveError> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .on_thread_start(priority::ordinary)
            .build()
            .map_err(DriveError::Sockets)?;
        let adapters = Adapters {
            clock: self.clock,
            transport: self.transport,
            disk: self.disk,
            places: self.places,
            control_handler: self.control_handler,
            control: self.control,
            remote_key: None,
            log: self.log,
            reread: Box::new(|| Err("an embedded node has no configuration file to reload".to_owned())),
            stop,
            on_reset: OnReset::End,
        };
        let beside = Beside { native: self.agents, looks: Some(self.looks.1), ..Beside::default() };
        runtime.block_on(async {
            let mut supervision = Supervision::recording(self.record);
            tokio::select! {
                end = drive_supervised(self.node, adapters, &mut supervision, beside) => end,
                _ = gone => Err(DriveError::Ended { code: 1 }),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use agents::{Agent, Context, ExitStatus, Progress};
    use std::net::UdpSocket;
    use std::sync::{Arc, Mutex};

    /// Its monitor returns the shared status.
    struct Job(Arc<Mutex<ExitStatus>>, mpsc::UnboundedSender<&'static str>);

    impl Job {
        fn enter(&self, action: &'static str, status: ExitStatus) -> Progress {
            *self.0.lock().unwrap() = status;
            _ = self.1.send(action);
            ExitStatus::OK.into()
        }
    }

    impl Agent for Job {
        fn start(&mut self, _: &Context<'_>) -> Progress {
            self.enter("start", ExitStatus::OK)
        }
        fn stop(&mut self, _: &Context<'_>) -> Progress {
            self.enter("stop", ExitStatus::NOT_RUNNING)
        }
        fn monitor(&mut self, _: &Context<'_>) -> Progress {
            (*self.0.lock().unwrap()).into()
        }
    }

    #[tokio::test]
    async fn a_service_that_cannot_be_probed_after_a_restart_is_stopped() {
        let (directory, status) = (tempfile::tempdir().unwrap(), Arc::new(Mutex::new(ExitStatus::NOT_RUNNING)));
        for (probe, expected) in [(ExitStatus::NOT_RUNNING, "start"), (ExitStatus::INSTALLED, "stop")] {
            *status.lock().unwrap() = probe;
            let address = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
            let config = NodeConfig::builder("n1", Duration::ZERO)
                .members([(1, "n1", address)])
                .secret("the secret of a single node")
                .initial_configuration("primitive job ocf:demo:Job\nproperty stonith-enabled=false dc-deadtime=1s");
            let (mut agents, status, (sender, mut actions)) =
                (Registry::default(), status.clone(), mpsc::unbounded_channel());
            agents.register("demo", "Job", move |_| Box::new(Job(status.clone(), sender.clone())));
            let (config, deadline) = (config.build().unwrap(), tokio::time::Instant::now() + Duration::from_secs(60));
            // The last node releases the directory when its thread ends.
            let node = loop {
                match Embedded::open(config.clone(), directory.path()) {
                    Ok(node) => break node.agents(agents),
                    Err(error) => assert!(tokio::time::Instant::now() < deadline, "{error}"),
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            };
            tokio::select! {
                end = node.run(std::future::pending()) => panic!("the node has ended: {end:?}"),
                action = tokio::time::timeout_at(deadline, actions.recv()) => assert_eq!(action, Ok(Some(expected))),
            }
        }
    }
}
