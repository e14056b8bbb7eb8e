//! The calls of the service manager's interface, each within the time of its operation.

use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;
use zbus::export::ordered_stream::OrderedStreamExt;
use zbus::{Connection, DBusError, MatchRule, Message, MessageStream, OwnedObjectPath, OwnedVariant, message};

const SYSTEMD: &str = "org.freedesktop.systemd1";
const MANAGER_PATH: &str = "/org/freedesktop/systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
/// How many ended jobs are remembered while the number of the awaited one is not known.
const KEPT: usize = 256;
/// How often to check that an awaited job still exists.
const POLL: Duration = Duration::from_secs(1);
const SERVICE: &str = "org.freedesktop.systemd1.Service";
const UNIT: &str = "org.freedesktop.systemd1.Unit";

/// Why a call has failed.
#[derive(Debug)]
pub(super) enum BusError {
    /// The bus, or the called service, returned an error.
    Call(zbus::Error),
    /// There was no answer in time.
    TimedOut,
    /// The connection has ended.
    Closed,
}

impl BusError {
    /// The error's D-Bus name and text; empty where it never came from the bus.
    pub(super) fn name_and_text(&self) -> (String, String) {
        match self {
            Self::Call(zbus::Error::MethodError(name, text, _)) => (name.to_string(), text.clone().unwrap_or_default()),
            // The errors that the bus's own specification names come in another shape.
            Self::Call(zbus::Error::FDO(error)) => {
                (error.name().to_string(), error.description().unwrap_or_default().to_owned())
            }
            _ => (String::new(), String::new()),
        }
    }

    /// Whether the error's D-Bus name ends in one of these.
    pub(super) fn is_any(&self, names: &[&str]) -> bool {
        self.name_and_text().0.rsplit('.').next().is_some_and(|name| names.contains(&name))
    }

    /// Whether the manager has left the bus, as it does during `systemctl daemon-reexec`.
    pub(super) fn is_manager_away(&self) -> bool {
        self.is_any(&["NoReply", "ServiceUnknown", "NameHasNoOwner", "TimedOut", "ChildExited"])
    }

    /// Whether the manager or the bus may be restarting.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self, Self::Closed | Self::Call(zbus::Error::InputOutput(_))) || self.is_manager_away()
    }
}

/// `None` if the manager has answered with an error.
pub(super) fn unless_refused<T>(result: Result<T, BusError>) -> Result<Option<T>, BusError> {
    match result {
        Err(error @ BusError::Call(_)) if !error.is_transient() => Ok(None),
        result => result.map(Some),
    }
}

impl From<zbus::Error> for BusError {
    fn from(error: zbus::Error) -> Self {
        Self::Call(error)
    }
}

/// Awaits a future for at most this time; `None` = without a limit.
pub(super) async fn within<T, E: Into<BusError>>(
    limit: Option<Duration>,
    it: impl Future<Output = Result<T, E>>,
) -> Result<T, BusError> {
    match limit {
        Some(limit) => tokio::time::timeout(limit, it).await.map_err(|_| BusError::TimedOut)?.map_err(Into::into),
        None => it.await.map_err(Into::into),
    }
}

/// The state of a unit at one moment.
pub(super) struct UnitStatus {
    pub(super) name: String,
    pub(super) path: OwnedObjectPath,
    /// `ActiveState`.
    pub(super) state: String,
    /// The type of its queued or running job.
    pub(super) job: Option<String>,
}

/// A connection, as one operation uses it.
#[derive(Debug)]
pub(super) struct Bus {
    connection: Connection,
    limit: Option<Duration>,
    began: Instant,
}

impl Bus {
    pub(super) fn new(connection: Connection, limit: Option<Duration>) -> Self {
        Self { connection, limit, began: Instant::now() }
    }

    /// Whether the operation's timeout has passed.
    pub(super) fn is_overdue(&self) -> bool {
        self.limit.is_some_and(|limit| self.began.elapsed() >= limit)
    }

    pub(super) fn connection(&self) -> Connection {
        self.connection.clone()
    }

    async fn manager<B>(&self, method: &str, body: &B) -> Result<Message, BusError>
    where
        B: serde::Serialize + zbus::zvariant::DynamicType,
    {
        within(self.limit, self.connection.call_method(Some(SYSTEMD), MANAGER_PATH, Some(MANAGER), method, body)).await
    }

    /// Asks for the manager's signals.
    pub(super) async fn subscribe(&self) -> Result<(), BusError> {
        self.manager("Subscribe", &()).await.map(|_| ())
    }

    /// The object of a unit, which need not exist for that.
    pub(super) async fn load(&self, unit: &str) -> Result<OwnedObjectPath, BusError> {
        Ok(self.manager("LoadUnit", &(unit,)).await?.body().deserialize()?)
    }

    /// The object of a unit that the manager has in memory.
    pub(super) async fn loaded(&self, unit: &str) -> Result<OwnedObjectPath, BusError> {
        Ok(self.manager("GetUnit", &(unit,)).await?.body().deserialize()?)
    }

    async fn value(&self, unit: &OwnedObjectPath, interface: &str, name: &str) -> Result<OwnedVariant, BusError> {
        let properties = Some("org.freedesktop.DBus.Properties");
        let wanted = (interface, name);
        let call = self.connection.call_method(Some(SYSTEMD), unit, properties, "Get", &wanted);
        Ok(within(self.limit, call).await?.body().deserialize()?)
    }

    /// A unit's property; empty if it is no text.
    pub(super) async fn property(&self, unit: &OwnedObjectPath, name: &str) -> Result<String, BusError> {
        Ok(String::try_from(self.value(unit, UNIT, name).await?).unwrap_or_default())
    }

    /// A unit's property that lists other units.
    pub(super) async fn names(&self, unit: &OwnedObjectPath, name: &str) -> Result<Vec<String>, BusError> {
        Ok(Vec::try_from(self.value(unit, UNIT, name).await?).unwrap_or_default())
    }

    /// The object of a unit that another one names; `None` if there can be no such unit.
    pub(super) async fn load_related(&self, unit: &str) -> Result<Option<OwnedObjectPath>, BusError> {
        match self.load(unit).await {
            Err(error) if error.is_any(&["InvalidArgs", "InvalidName", "LoadFailed", "NoSuchUnit"]) => Ok(None),
            path => path.map(Some),
        }
    }

    /// The units that any of these properties list.
    pub(super) async fn dependencies(&self, unit: &OwnedObjectPath, kinds: &[&str]) -> Result<Vec<String>, BusError> {
        let mut found = Vec::new();
        for kind in kinds {
            match self.names(unit, kind).await {
                // Older managers lack some kinds, and a unit that has stopped may be forgotten at once.
                Err(error) if error.is_any(&["UnknownProperty", "UnknownObject"]) => {}
                names => found.extend(names?),
            }
        }
        Ok(found)
    }

    pub(super) async fn stops_when_unneeded(&self, unit: &OwnedObjectPath) -> Result<bool, BusError> {
        Ok(bool::try_from(self.value(unit, UNIT, "StopWhenUnneeded").await?) == Ok(true))
    }

    /// The states of units, from a single call: between two, the end of one job could cause another unseen.
    pub(super) async fn statuses(&self, units: Vec<&str>) -> Result<Vec<UnitStatus>, BusError> {
        type Row = (String, String, String, String, String, String, OwnedObjectPath, u32, String, OwnedObjectPath);
        if units.is_empty() {
            return Ok(Vec::new());
        }
        let rows: Vec<Row> = self.manager("ListUnitsByNames", &(units,)).await?.body().deserialize()?;
        let status = |(name, _, _, state, _, _, path, number, job, _): Row| UnitStatus {
            name,
            path,
            state,
            job: (number != 0).then_some(job),
        };
        Ok(rows.into_iter().map(status).collect())
    }

    /// Whether a job of the unit is queued or running.
    pub(super) async fn has_job(&self, unit: &OwnedObjectPath) -> Result<bool, BusError> {
        let job = <(u32, OwnedObjectPath)>::try_from(self.value(unit, UNIT, "Job").await?);
        Ok(job.is_ok_and(|(number, _)| number != 0))
    }

    /// A process of a unit that still runs, although the unit is `inactive` or `failed`.
    ///
    /// Neither state proves that the processes are gone. Those that the manager may not or cannot kill "are left in
    /// their control group" (systemd.kill(5), `KillMode=`).
    pub(super) async fn survivor(
        &self,
        unit: &str,
        path: &OwnedObjectPath,
        state: &str,
    ) -> Result<Option<u32>, BusError> {
        let is_service = unit.ends_with(".service");
        // Other units are no processes. A failed one may have left a command such as mount(8) that is still at work.
        if !is_service && state != "failed" {
            return Ok(None);
        }
        let processes: Vec<(String, u32, String)> = match self.manager("GetUnitProcesses", &(unit,)).await {
            // A unit with running processes is never unloaded (systemd.unit(5), "Unit Garbage Collection").
            Err(error) if error.is_any(&["NoSuchUnit"]) => return Ok(None),
            answer => answer?.body().deserialize()?,
        };
        let only = if is_service && !processes.is_empty() { self.sole_process(path, state).await? } else { None };
        Ok(processes.into_iter().map(|(_, id, _)| id).find(|id| only.is_none_or(|main| main == *id)))
    }

    /// The last main process of a service, if its other processes are meant to outlive a stop, like the sessions of
    /// sshd (`KillMode=process`).
    async fn sole_process(&self, path: &OwnedObjectPath, state: &str) -> Result<Option<u32>, BusError> {
        let value = |name| self.value(path, SERVICE, name);
        let text = |value| String::try_from(value).unwrap_or_default();
        // Without SIGKILL, a failure may also have left a start or stop command running.
        if text(value("KillMode").await?) != "process"
            || (state == "failed" && bool::try_from(value("SendSIGKILL").await?) != Ok(true))
        {
            return Ok(None);
        }
        let main = u32::try_from(value("ExecMainPID").await?).ok();
        // If the main process is unknown or only launches the daemon, any process may be the daemon.
        Ok(match &*text(value("Type").await?) {
            "oneshot" => None,
            _ if bool::try_from(value("RemainAfterExit").await?) != Ok(false) => None,
            "forking" => main.filter(|main| *main != 0),
            _ => main,
        })
    }

    /// Whether a unit's property is false.
    pub(super) async fn denies(&self, unit: &OwnedObjectPath, name: &str) -> bool {
        self.value(unit, UNIT, name).await.is_ok_and(|value| bool::try_from(value) == Ok(false))
    }

    /// `StartUnit`, `StopUnit` or `RestartUnit`: the object of the job.
    pub(super) async fn job(&self, method: &str, unit: &str) -> Result<OwnedObjectPath, BusError> {
        Ok(self.manager(method, &(unit, "replace")).await?.body().deserialize()?)
    }

    /// Has the manager read its files again. It may refuse that (`ReloadLimitBurst=`), which fails no operation.
    pub(super) async fn reload(&self) -> Result<(), BusError> {
        unless_refused(self.manager("Reload", &()).await).map(drop)
    }

    /// The base names of all unit files.
    pub(super) async fn unit_files(&self) -> Result<Vec<String>, BusError> {
        let files: Vec<(String, String)> = self.manager("ListUnitFiles", &()).await?.body().deserialize()?;
        Ok(files.into_iter().filter_map(|(path, _)| path.rsplit('/').next().map(str::to_owned)).collect())
    }
}

/// The ends of jobs.
pub(super) struct Jobs(MessageStream);

impl Jobs {
    /// Subscribes to the ends of jobs from now on.
    pub(super) async fn listen(bus: &Bus) -> Result<Self, BusError> {
        let rule = MatchRule::builder()
            .msg_type(message::Type::Signal)
            .sender(SYSTEMD)
            .interface(MANAGER)
            .member("JobRemoved")
            .build()?;
        Ok(Self(within(bus.limit, MessageStream::for_match_rule(rule, &bus.connection, None)).await?))
    }

    /// Starts a job of a unit and waits for its result. `None` if it has ended without a signal, as it may while the
    /// manager executes itself anew.
    ///
    /// Only its path identifies a job: the signal has the unit's primary name, even if the job was started by an alias
    /// (org.freedesktop.systemd1(5)). Signals are read all the time: as soon as some dozens of them are waiting, the
    /// connection delivers nothing more, not even answers to calls, and at boot that many jobs end at once.
    pub(super) async fn result_of(
        mut self,
        bus: &Bus,
        unit: &OwnedObjectPath,
        start: impl Future<Output = Result<OwnedObjectPath, BusError>>,
    ) -> Result<Option<String>, BusError> {
        tokio::pin!(start);
        let mut ended = VecDeque::new();
        let job = loop {
            tokio::select! {
                biased;
                job = &mut start => break job?,
                end = self.next() => {
                    // The signal of the job's end may be read before the answer that names the job.
                    ended.truncate(KEPT - 1);
                    ended.push_front(end?);
                }
            }
        };
        if let Some((_, result)) = ended.into_iter().find(|(path, _)| *path == job) {
            return Ok(Some(result));
        }
        let mut idle = std::pin::pin!(until_idle(bus, unit));
        loop {
            let (path, result) = tokio::select! {
                biased;
                end = self.next() => end?,
                () = &mut idle => return Ok(None),
            };
            if path == job {
                return Ok(Some(result));
            }
        }
    }

    /// The next job that ends, and its result.
    async fn next(&mut self) -> Result<(OwnedObjectPath, String), BusError> {
        let signal = self.0.next().await.ok_or(BusError::Closed)??;
        let (_, path, _, result): (u32, OwnedObjectPath, String, String) = signal.body().deserialize()?;
        Ok((path, result))
    }
}

/// Waits until the manager says that a unit has no job.
async fn until_idle(bus: &Bus, unit: &OwnedObjectPath) {
    loop {
        tokio::time::sleep(POLL).await;
        if matches!(bus.has_job(unit).await, Ok(false)) {
            return;
        }
    }
}
