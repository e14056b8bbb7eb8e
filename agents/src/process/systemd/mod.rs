//! Units, over the service manager's D-Bus interface [RA-5.2].

mod bus;
mod ordering;
mod overrides;
mod related;

use super::listing::unit_names;
use crate::standard::templates::unit_name;
use crate::standard::{Answer, Call, ExecutionStatus, Exit, ExitStatus};
use bus::{Bus, BusError, Jobs};
use related::{Event, Related};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;
use zbus::{Connection, OwnedObjectPath, connection};

/// How long after an operation's timeout its job is given up [RA-5.3].
const GRACE: Duration = Duration::from_secs(5);
/// The first and the longest interval between polls of a unit's state.
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const PAUSE: Duration = Duration::from_secs(1);
/// The time between two attempts to reach a manager that has left the bus.
const RETRY: Duration = Duration::from_millis(200);
/// This directory exists if systemd manages the machine.
const RUNS_HERE: &str = "/run/systemd/system";
/// The timeout for queries outside an operation.
const QUERY_TIMEOUT: Duration = Duration::from_secs(20);

/// The connection to the service manager, made when it is first needed and made again after it broke.
#[derive(Debug)]
pub struct Units {
    address: Option<String>,
    overrides: PathBuf,
    connection: Mutex<Option<Connection>>,
}

impl Units {
    /// The service manager on the bus at `address` (`None` = the system's bus), whose override files are below
    /// `overrides`.
    pub fn new(address: Option<String>, overrides: PathBuf) -> Self {
        Self { address, overrides, connection: Mutex::default() }
    }

    /// Whether there can be units: on the system's bus only where systemd manages the machine.
    fn is_here(&self) -> bool {
        self.address.is_some() || Path::new(RUNS_HERE).is_dir()
    }

    /// Runs a unit's action to its end, which is an error if there is no bus. Where another service manager runs, no
    /// unit is installed.
    pub async fn perform(&self, call: &Call) -> Exit {
        if !self.is_here() {
            return Exit::missing(call.agent.type_name.as_str());
        }
        let limit = (call.timeout_ms > 0).then(|| Duration::from_millis(call.timeout_ms));
        // One limit for all calls, so that no job is started after the operation was given up.
        let work = async { Ok::<_, BusError>(self.act_with_retries(call, limit).await) };
        Exit::Answered(bus::within(limit.map(|limit| limit.saturating_add(GRACE)), work).await.unwrap_or_else(|_| {
            let (action, name) = (&call.action, &call.agent.type_name);
            let reason = format!("{action} action for systemd unit {name} did not complete in time");
            Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Timeout, reason)
        }))
    }

    /// Repeats an action while the manager is away. A second job for a unit is merged with the first.
    async fn act_with_retries(&self, call: &Call, limit: Option<Duration>) -> Answer {
        let (began, mut was_connected) = (Instant::now(), false);
        loop {
            let result = match self.connect(limit).await {
                Ok(bus) => self.act(&bus, call).await,
                Err(_) if was_connected => Err(BusError::Closed),
                Err(error) if error.is_manager_away() => Err(error),
                Err(_) => return Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, "No DBus connection"),
            };
            was_connected = true;
            match result {
                Ok(answer) => return answer,
                Err(error) if error.is_transient() && is_monitor(call) => return pending(),
                Err(error) if error.is_transient() && began.elapsed() < limit.unwrap_or(QUERY_TIMEOUT) => {
                    tokio::time::sleep(RETRY).await;
                }
                Err(error) => return of_error(call, &error),
            }
        }
    }

    /// Whether the service manager knows a unit of this name, even a masked one; `false` without a bus.
    pub async fn exists(&self, name: &str) -> bool {
        if !self.is_here() {
            return false;
        }
        let began = Instant::now();
        loop {
            match self.load_state(name).await {
                Err(error) if error.is_manager_away() && began.elapsed() < QUERY_TIMEOUT => {
                    tokio::time::sleep(RETRY).await
                }
                state => return state.is_ok_and(|state| state == "loaded" || state == "masked"),
            }
        }
    }

    async fn load_state(&self, name: &str) -> Result<String, BusError> {
        let bus = self.connect(Some(QUERY_TIMEOUT)).await?;
        bus.property(&bus.load(&unit_name(name, true)).await?, "LoadState").await
    }

    /// The names of all unit files that can be resources, in the order of [`super::Listing`]; none without a bus.
    pub async fn list(&self) -> Vec<String> {
        let Ok(bus) = self.connect(Some(QUERY_TIMEOUT)).await else { return Vec::new() };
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

    async fn act(&self, bus: &Bus, call: &Call) -> Result<Answer, BusError> {
        let (action, name) = (call.action.as_str(), call.agent.type_name.as_str());
        if !matches!(action, "start" | "stop" | "restart" | "monitor" | "status") {
            let reason = format!("Action {action} not implemented for systemd resources");
            return Ok(Answer::failed(ExitStatus::UNIMPLEMENTED, ExecutionStatus::Error, reason));
        }
        let unit = unit_name(name, false);
        let path = match bus.load(&unit).await {
            Ok(path) => path,
            Err(error) if error.is_transient() => return Err(error),
            // No unit can have this name, such as a template without an instance. So none runs.
            Err(error) if error.is_any(&["InvalidArgs", "InvalidName"]) => return Ok(of_unknown_unit(call)),
            Err(_) => {
                let reason = format!("No DBus object found for systemd unit {name}");
                return Ok(Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, reason));
            }
        };
        match action {
            "start" => {
                let before = ordering::successors(bus, &path).await?;
                if let Err(error) = overrides::write(&self.overrides, &unit, &before) {
                    return Ok(overrides::failure(name, &error));
                }
                bus.reload().await?;
                job(bus, action, "StartUnit", &unit, &path).await
            }
            "stop" => self.stop(bus, &unit, &path).await,
            "restart" => bus.job("RestartUnit", &unit).await.map(|_| Answer::done(ExitStatus::OK)),
            _ if call.interval_ms == 0 => probe(bus, name, &path).await,
            _ => monitor(bus, name, &path).await,
        }
    }

    async fn stop(&self, bus: &Bus, unit: &str, path: &OwnedObjectPath) -> Result<Answer, BusError> {
        // First, because at shutdown the override makes the job wait for the end of this very process.
        if overrides::remove(&self.overrides, unit) {
            bus.reload().await?;
        }
        match job(bus, "stop", "StopUnit", unit, path).await {
            // `RefuseManualStop=` also holds for a unit that does not run.
            Err(error) if error.is_any(&["OnlyByDependency"]) => match probe(bus, unit, path).await? {
                answer if answer.rc == ExitStatus::NOT_RUNNING => Ok(Answer::done(ExitStatus::OK)),
                _ => Err(error),
            },
            // Processes can outlive the file of their unit.
            Err(error) if error.is_any(&["NoSuchUnit", "LoadFailed"]) => {
                finished(bus, Event::FoundInactive, unit, path).await
            }
            result => result,
        }
    }
}

/// A unit whose start waits for another unit is still inactive. It must not count as stopped, or it would run twice.
async fn probe(bus: &Bus, name: &str, path: &OwnedObjectPath) -> Result<Answer, BusError> {
    // In this order, a job that ends between the two calls shows in the state.
    let has_job = bus.has_job(path).await?;
    let answer = monitor(bus, name, path).await?;
    Ok(if has_job && answer.rc != ExitStatus::OK { pending() } else { answer })
}

/// A unit whose processes or parts have outlived it is failed, not stopped.
async fn monitor(bus: &Bus, name: &str, path: &OwnedObjectPath) -> Result<Answer, BusError> {
    let (unit, state) = (unit_name(name, false), bus.property(path, "ActiveState").await?);
    let answer = of_state(name, &state);
    if answer.rc != ExitStatus::NOT_RUNNING {
        return Ok(answer);
    }
    if let Some(process) = bus.survivor(&unit, path, &state).await? {
        return Ok(of_survivor(ExecutionStatus::Done, &unit, &state, process));
    }
    Ok(match Related::find(bus, path, Event::FoundInactive).await?.unfinished(bus, &unit).await? {
        Some(other) if other.is_changing => pending(),
        Some(other) => Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Done, other.reason),
        None => answer,
    })
}

/// Starts a job, waits for its end, and looks at the unit's state.
async fn job(bus: &Bus, action: &str, method: &str, unit: &str, path: &OwnedObjectPath) -> Result<Answer, BusError> {
    let event = if action == "start" { Event::Started } else { Event::Stopped };
    match Jobs::listen(bus).await?.result_of(bus, path, bus.job(method, unit)).await?.as_deref() {
        Some("done") | None => finished(bus, event, unit, path).await,
        Some(result) => Ok(of_job(action, unit, result)),
    }
}

/// Waits for the jobs that a start or stop has caused, and then looks at the unit, which they may have changed.
async fn finished(bus: &Bus, event: Event, unit: &str, path: &OwnedObjectPath) -> Result<Answer, BusError> {
    let (related, mut pause) = (Related::find(bus, path, event).await?, FIRST_PAUSE);
    if event == Event::Stopped {
        related.stop_missed_parts(bus).await?;
    }
    while let Some(other) = related.unfinished(bus, unit).await? {
        if bus.is_overdue() {
            return Ok(Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Timeout, other.reason));
        }
        tokio::time::sleep(pause).await;
        pause = PAUSE.min(pause * 2);
    }
    settled(bus, if event == Event::Started { "start" } else { "stop" }, unit, path).await
}

/// The result of a job that was done, from the unit's state. Such a job may have started nothing, because a condition
/// in the unit's file does not hold; and right after it the unit may have failed, or somebody else may have started it.
async fn settled(bus: &Bus, action: &str, unit: &str, path: &OwnedObjectPath) -> Result<Answer, BusError> {
    let mut pause = FIRST_PAUSE;
    loop {
        let state = match bus.property(path, "ActiveState").await {
            Ok(state) => state,
            // A unit that has stopped may be forgotten at once.
            Err(error) if action == "stop" && error.is_any(&["UnknownObject"]) => {
                return Ok(Answer::done(ExitStatus::OK));
            }
            Err(error) => return Err(error),
        };
        let is_up = is_active(&state);
        let is_changing = match state.as_str() {
            "activating" | "deactivating" => true,
            _ if action == "stop" && !is_up => match bus.survivor(unit, path, &state).await? {
                Some(process) if bus.is_overdue() => {
                    return Ok(of_survivor(ExecutionStatus::Timeout, unit, &state, process));
                }
                survivor => survivor.is_some(),
            },
            _ => false,
        };
        if !is_changing && is_up == (action == "start") {
            return Ok(Answer::done(ExitStatus::OK));
        }
        if !is_changing && !is_up {
            let reason = if bus.denies(path, "ConditionResult").await {
                format!("systemd did not start {unit}: a condition in its file is not met (systemctl status {unit})")
            } else {
                format!("systemd started {unit}, but it is {state} (systemctl status {unit})")
            };
            return Ok(Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, reason));
        }
        tokio::time::sleep(pause).await;
        pause = PAUSE.min(pause * 2);
    }
}

fn is_monitor(call: &Call) -> bool {
    matches!(call.action.as_str(), "monitor" | "status")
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

fn of_survivor(status: ExecutionStatus, unit: &str, state: &str, process: u32) -> Answer {
    let reason = format!("{unit} is {state}, but its process {process} still runs (systemctl status {unit})");
    Answer::failed(ExitStatus::GENERIC, status, reason)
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

/// An unknown unit counts as stopped, but cannot be started.
fn of_unknown_unit(call: &Call) -> Answer {
    if call.action == "stop" {
        return Answer::done(ExitStatus::OK);
    }
    let reason = format!("systemd unit {} not found", call.agent.type_name);
    Answer::failed(ExitStatus::INSTALLED, ExecutionStatus::NotInstalled, reason)
}

/// The result of a call that failed.
fn of_error(call: &Call, error: &BusError) -> Answer {
    if error.is_any(&["InvalidName", "LoadFailed", "NoSuchUnit"]) {
        return of_unknown_unit(call);
    }
    let reason = match error.name_and_text() {
        // Such as "Unit db.service is masked."
        (name, text) if name.starts_with("org.freedesktop.systemd1.") && !text.is_empty() => text,
        _ => "Unable to invoke systemd DBus method".to_owned(),
    };
    Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Error, reason)
}
