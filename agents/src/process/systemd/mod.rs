//! Units, over the service manager's D-Bus interface [RA-5.2].

mod bus;
mod overrides;

use super::listing::unit_names;
use crate::standard::templates::unit_name;
use crate::standard::{Answer, Call, ExecutionStatus, Exit, ExitStatus};
use bus::{Bus, BusError, Jobs};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::Mutex;
use zbus::{Connection, OwnedObjectPath, connection};

/// How long after an operation's timeout its job is given up [RA-5.3].
const GRACE: Duration = Duration::from_secs(5);
/// The longest time between two looks at a unit's state.
const PAUSE: Duration = Duration::from_secs(1);
/// This directory exists if systemd manages the machine.
const RUNS_HERE: &str = "/run/systemd/system";
/// For questions that belong to no operation.
const LOOK_UP: Duration = Duration::from_secs(20);

/// The connection to the service manager, made when it is first needed and made again after it broke.
#[derive(Debug)]
pub struct Units {
    address: Option<String>,
    overrides: PathBuf,
    connection: Mutex<Option<Connection>>,
}

impl Units {
    /// The service manager on the bus at `address` (`None` = the system's bus), whose override files are below `overrides`.
    pub fn new(address: Option<String>, overrides: PathBuf) -> Self {
        Self { address, overrides, connection: Mutex::default() }
    }

    /// Whether there can be units: on the system's bus only where systemd manages the machine.
    fn is_here(&self) -> bool {
        self.address.is_some() || Path::new(RUNS_HERE).is_dir()
    }

    /// Runs a unit's action to its end, which is an error if there is no bus. Where another service manager runs, no unit is installed.
    pub async fn perform(&self, call: &Call) -> Exit {
        if !self.is_here() {
            return Exit::missing(call.agent.type_name.as_str());
        }
        let limit = (call.timeout_ms > 0).then(|| Duration::from_millis(call.timeout_ms));
        Exit::Answered(match self.connect(limit).await {
            Err(_) => Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, "No DBus connection"),
            Ok(bus) => self.act(&bus, call).await,
        })
    }

    /// Whether the service manager knows a unit of this name, even a masked one; `false` without a bus.
    pub async fn exists(&self, name: &str) -> bool {
        if !self.is_here() {
            return false;
        }
        let Ok(bus) = self.connect(Some(LOOK_UP)).await else { return false };
        let Ok(path) = bus.load(&unit_name(name, true)).await else { return false };
        bus.property(&path, "LoadState").await.is_ok_and(|state| state == "loaded" || state == "masked")
    }

    /// The names of all unit files that can be resources, in the order of [`super::Listing`]; none without a bus.
    pub async fn list(&self) -> Vec<String> {
        let Ok(bus) = self.connect(Some(LOOK_UP)).await else { return Vec::new() };
        unit_names(bus.unit_files().await.unwrap_or_default())
    }

    async fn connect(&self, limit: Option<Duration>) -> Result<Bus, BusError> {
        let mut held = self.connection.lock().await;
        if let Some(connection) = held.as_ref().filter(|connection| !connection.is_closed()) {
            return Ok(Bus::new(connection.clone(), limit));
        }
        let builder = match &self.address {
            Some(address) => connection::Builder::address(address.as_str()),
            None => connection::Builder::system(),
        };
        // A task of its own, because tokio panics if the connection needs a thread and the system gives none.
        let connecting = tokio::spawn(bus::within(limit, builder.build()));
        let connection = connecting.await.map_err(|error| zbus::Error::from(std::io::Error::from(error)))??;
        let bus = Bus::new(connection, limit);
        bus.subscribe().await?;
        *held = Some(bus.connection());
        Ok(bus)
    }

    async fn act(&self, bus: &Bus, call: &Call) -> Answer {
        let (action, name) = (call.action.as_str(), call.agent.type_name.as_str());
        if !matches!(action, "start" | "stop" | "restart" | "monitor" | "status") {
            let reason = format!("Action {action} not implemented for systemd resources");
            return Answer::failed(ExitStatus::UNIMPLEMENTED, ExecutionStatus::Error, reason);
        }
        let unit = unit_name(name, false);
        let path = match bus.load(&unit).await {
            Ok(path) => path,
            Err(error) => {
                let answer = of_error(action, name, &error);
                if answer.status == ExecutionStatus::Pending {
                    return answer;
                }
                // Whatever is wrong with the unit, an operation without one ends like this.
                let reason = format!("No DBus object found for systemd unit {name}");
                return Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, reason);
            }
        };
        let result = match action {
            "monitor" | "status" => bus.property(&path, "ActiveState").await.map(|state| of_state(name, &state)),
            "restart" => bus.job("RestartUnit", &unit).await.map(|_| Answer::done(ExitStatus::OK)),
            "start" => match overrides::write(&self.overrides, &unit) {
                Ok(()) => {
                    bus.reload().await;
                    self.job(bus, call, "StartUnit", &unit, &path).await
                }
                Err(error) => Ok(overrides::failure(name, &error)),
            },
            _ => {
                if overrides::remove(&self.overrides, &unit) {
                    bus.reload().await;
                }
                self.job(bus, call, "StopUnit", &unit, &path).await
            }
        };
        result.unwrap_or_else(|error| of_error(action, name, &error))
    }

    /// Starts a job, waits for its end, and looks at the unit's state.
    async fn job(
        &self,
        bus: &Bus,
        call: &Call,
        method: &str,
        unit: &str,
        path: &OwnedObjectPath,
    ) -> Result<Answer, BusError> {
        let action = call.action.as_str();
        let limit = (call.timeout_ms > 0).then(|| Duration::from_millis(call.timeout_ms).saturating_add(GRACE));
        let work = async {
            let jobs = Jobs::listen(bus).await?;
            match jobs.result_of(unit, bus.job(method, unit)).await?.as_str() {
                "done" => settled(bus, action, unit, path).await,
                result => Ok(of_job(action, unit, result)),
            }
        };
        // A call without an answer is a different error from a job that does not end.
        match bus::within(limit, async { Ok::<_, BusError>(work.await) }).await {
            Err(_) => {
                let name = &call.agent.type_name;
                let reason = format!("{action} action for systemd unit {name} did not complete in time");
                Ok(Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Timeout, reason))
            }
            Ok(ended) => ended,
        }
    }
}

/// The result of a job that was done, from the unit's state. Such a job may have started nothing, because a condition in the unit's file does not hold;
/// and right after it the unit may have failed, or somebody else may have started it.
async fn settled(bus: &Bus, action: &str, unit: &str, path: &OwnedObjectPath) -> Result<Answer, BusError> {
    let mut pause = Duration::from_millis(50);
    loop {
        let state = match bus.property(path, "ActiveState").await {
            Ok(state) => state,
            // A unit that has stopped may be forgotten at once.
            Err(BusError::Call(_)) if action == "stop" => return Ok(Answer::done(ExitStatus::OK)),
            Err(error) => return Err(error),
        };
        let (is_up, is_changing) = (is_active(&state), matches!(state.as_str(), "activating" | "deactivating"));
        if !is_changing && is_up == (action == "start") {
            return Ok(Answer::done(ExitStatus::OK));
        }
        if !is_changing && !is_up {
            let reason = if bus.denies(path, "ConditionResult").await {
                format!("systemd did not start {unit}: a condition in its file does not hold (systemctl status {unit})")
            } else {
                format!("systemd started {unit}, but it is {state} (systemctl status {unit})")
            };
            return Ok(Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, reason));
        }
        tokio::time::sleep(pause).await;
        pause = PAUSE.min(pause * 2);
    }
}

fn pending() -> Answer {
    Answer { rc: ExitStatus::UNKNOWN, status: ExecutionStatus::Pending, reason: None, output: String::new() }
}

fn is_active(state: &str) -> bool {
    matches!(state, "active" | "reloading" | "refreshing")
}

/// The result of a monitor, from the unit's state.
fn of_state(name: &str, state: &str) -> Answer {
    match state {
        state if is_active(state) => Answer::done(ExitStatus::OK),
        "activating" | "deactivating" => pending(),
        "" => {
            let reason = format!("Could not get state for unit {name} from DBus");
            Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, reason)
        }
        other => Answer::done(ExitStatus::NOT_RUNNING).because(other),
    }
}

/// The result of a job that was not done.
fn of_job(action: &str, unit: &str, result: &str) -> Answer {
    match result {
        "timeout" => {
            let reason = format!("systemd {action} job for {unit} timed out");
            Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Timeout, reason)
        }
        result => {
            let reason = format!("systemd {action} job for {unit} failed with result '{result}'");
            Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, reason)
        }
    }
}

/// The result of a call that failed: an unknown unit counts as stopped, but cannot be started.
fn of_error(action: &str, name: &str, error: &BusError) -> Answer {
    let (error, text) = error.name_and_text();
    let unknown = ["InvalidName", "LoadFailed", "NoSuchUnit"].iter().any(|end| error.ends_with(end));
    if unknown && action == "stop" {
        return Answer::done(ExitStatus::OK);
    }
    if unknown {
        let reason = format!("systemd unit {name} not found");
        return Answer::failed(ExitStatus::INSTALLED, ExecutionStatus::NotInstalled, reason);
    }
    let monitor = matches!(action, "monitor" | "status");
    if monitor && error == "org.freedesktop.DBus.Error.NoReply" && text.contains("disconnected") {
        // The manager is restarting itself; it will answer the next time.
        return pending();
    }
    Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, "Unable to invoke systemd DBus method")
}
