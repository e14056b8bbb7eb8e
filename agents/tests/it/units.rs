//! Units over a real bus: a `dbus-daemon` of the test's own, with a service manager of the test's own on it [RA-15.4].
use crate::common::{Local, own_places, script};
use agents::executor::{Operation, Report};
use agents::process::Places;
use agents::process::systemd::Units;
use agents::standard::{AgentName, ExecutionStatus, Standard};
use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;
use zbus::export::ordered_stream::OrderedStreamExt;
use zbus::message::{Message, Type};

use zbus::{Connection, MessageStream, ObjectPath, Variant, connection};

const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const MANAGER_PATH: &str = "/org/freedesktop/systemd1";

/// A private bus, which stops when dropped.
struct Daemon {
    child: Child,
    address: String,
}

impl Daemon {
    fn start(dir: &Path) -> Self {
        let config = dir.join("bus.conf");
        let text = format!(
            "<busconfig><type>session</type><listen>unix:path={}/bus</listen><auth>EXTERNAL</auth><policy \
             context=\"default\"><allow send_destination=\"*\" eavesdrop=\"true\"/><allow eavesdrop=\"true\"/><allow \
             own=\"*\"/></policy></busconfig>",
            dir.display()
        );
        fs::write(&config, text).expect("written");
        let mut command = Command::new("dbus-daemon");
        command.arg(format!("--config-file={}", config.display())).args(["--nofork", "--print-address=1"]);
        let mut child = command.stdout(Stdio::piped()).spawn().expect("dbus-daemon is installed");
        let mut address = String::new();
        BufReader::new(child.stdout.take().expect("a pipe")).read_line(&mut address).expect("its address");
        Self { child, address: address.trim().to_owned() }
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// What the service manager of the test does, by unit name; and what it was asked.
#[derive(Default)]
struct Script {
    calls: Vec<String>,
    /// `ActiveState`, one after the other; the last one stays.
    states: BTreeMap<String, VecDeque<&'static str>>,
    /// Job results, `done` by default. A `lost` job completes without a signal.
    jobs: BTreeMap<String, &'static str>,
    /// Method and unit, and the D-Bus error (name without `org.freedesktop.`, text) that answers it.
    errors: BTreeMap<(&'static str, String), (&'static str, &'static str)>,
    /// Methods that are never answered.
    silent: Vec<&'static str>,
    /// Units with a condition that does not hold: their jobs are done, and start nothing.
    conditions: Vec<&'static str>,
    /// How many jobs of other units end while one is being started.
    other_jobs: u32,
    /// The processes in the control group of every unit.
    processes: Vec<u32>,
}

impl Script {
    /// A unit's state after a job, unless the test has said more of it.
    fn follow(&mut self, method: &str, unit: &str, result: &str) {
        let told = self.states.get(unit).is_some_and(|states| states.len() > 1);
        if matches!(result, "done" | "lost") && !told {
            let starts = method != "StopUnit" && !self.conditions.contains(&unit);
            self.states.insert(unit.to_owned(), [if starts { "active" } else { "inactive" }].into());
        }
    }
}

#[derive(Clone, Default)]
struct Manager(Arc<Mutex<Script>>);

impl Manager {
    fn with<T>(&self, f: impl FnOnce(&mut Script) -> T) -> T {
        f(&mut self.0.lock().expect("not poisoned"))
    }

    /// What was asked since the last time.
    fn calls(&self) -> Vec<String> {
        self.with(|script| std::mem::take(&mut script.calls))
    }

    async fn serve(self, address: String) -> Connection {
        let builder = connection::Builder::address(address.as_str()).name("org.freedesktop.systemd1");
        let connection = builder.build().await.expect("a connection");
        let mut messages = MessageStream::from(&connection);
        let served = connection.clone();
        tokio::spawn(async move {
            let mut jobs = 0;
            while let Some(Ok(message)) = messages.next().await {
                if message.message_type() == Type::MethodCall {
                    self.answer(&served, &message, &mut jobs).await.expect("answered");
                }
            }
        });
        connection
    }

    async fn answer(&self, on: &Connection, message: &Message, jobs: &mut u32) -> zbus::Result<()> {
        let header = message.header();
        let method = header.member().map(|m| m.to_string()).unwrap_or_default();
        let body = message.body();
        let text: Vec<String> = match method.as_str() {
            "LoadUnit" | "GetUnitProcesses" => vec![body.deserialize::<(String,)>()?.0],
            "StartUnit" | "StopUnit" | "RestartUnit" => {
                body.deserialize::<(String, String)>().map(|(u, m)| vec![u, m])?
            }
            "Get" => body.deserialize::<(String, String)>().map(|(_, property)| vec![property])?,
            _ => Vec::new(),
        };
        let unit = match method.as_str() {
            // The object's last part is the unit's name in hexadecimal digits.
            "Get" => unit_of(header.path().map(|p| p.as_str()).unwrap_or_default()),
            _ => text.first().cloned().unwrap_or_default(),
        };
        let log =
            if method == "Get" { format!("{}({unit})", text[0]) } else { format!("{method}({})", text.join(", ")) };
        let (error, silent) = self.with(|script| {
            script.calls.push(log);
            let error = script.errors.iter().find(|((m, u), _)| *m == method && *u == unit).map(|(_, e)| *e);
            (error, script.silent.iter().any(|m| *m == method))
        });
        if silent || message.primary_header().flags().contains(zbus::message::Flags::NO_REPLY_EXPECTED) {
            return Ok(());
        }
        if let Some((name, text)) = error {
            return on.reply_error(&header, format!("org.freedesktop.{name}"), &(text,)).await;
        }
        match method.as_str() {
            "LoadUnit" => on.reply(&header, &(object_of(&unit),)).await,
            "Get" => {
                let value = match text[0].as_str() {
                    "ActiveState" => Variant::from(self.state(&unit)),
                    "ConditionResult" => Variant::from(!self.with(|script| script.conditions.contains(&unit.as_str()))),
                    "Job" => {
                        let queued = self.with(|script| script.jobs.get(&unit) == Some(&"never"));
                        Variant::from((u32::from(queued), object_of(&unit)))
                    }
                    _ => Variant::from(load_state(&unit)),
                };
                on.reply(&header, &(value,)).await
            }
            "StartUnit" | "StopUnit" | "RestartUnit" => {
                *jobs += 1;
                let job = |n: u32| ObjectPath::try_from(format!("{MANAGER_PATH}/job/{n}")).expect("a path");
                for number in 0..self.with(|script| script.other_jobs) {
                    let body = (number, job(10_000 + number), "other.service", "done");
                    on.emit_signal(None::<&str>, MANAGER_PATH, MANAGER, "JobRemoved", &body).await?;
                }
                on.reply(&header, &(job(*jobs),)).await?;
                let result = self.with(|script| script.jobs.get(&unit).copied()).unwrap_or("done");
                self.with(|script| script.follow(&method, &unit, result));
                // The end of another job comes first, with a result that must not count.
                for (number, path, result) in [(9000, job(9000), "canceled"), (*jobs, job(*jobs), result)] {
                    if matches!(result, "never" | "lost") {
                        return Ok(());
                    }
                    let body = (number, path, unit.replace("mysql", "mariadb"), result);
                    on.emit_signal(None::<&str>, MANAGER_PATH, MANAGER, "JobRemoved", &body).await?;
                }
                Ok(())
            }
            "GetUnitProcesses" => {
                let all: Vec<_> = self.with(|script| script.processes.iter().map(|id| ("/", *id, "db")).collect());
                on.reply(&header, &(all,)).await
            }
            "ListUnitFiles" => {
                let files = [
                    "/lib/systemd/system/Zeta.service",
                    "/etc/systemd/system/alpha.timer",
                    "/x/alpha.swap",
                    "/x/b@.service",
                ];
                on.reply(&header, &(files.map(|f| (f, "enabled")).to_vec(),)).await
            }
            _ => on.reply(&header, &()).await,
        }
    }

    fn state(&self, unit: &str) -> &'static str {
        self.with(|script| match script.states.get_mut(unit) {
            Some(states) if states.len() > 1 => states.pop_front().expect("several"),
            Some(states) => states.front().copied().unwrap_or_default(),
            None => "inactive",
        })
    }
}

fn load_state(unit: &str) -> &'static str {
    match unit {
        "masked.service" => "masked",
        "nope.service" => "not-found",
        _ => "loaded",
    }
}

fn object_of(unit: &str) -> ObjectPath<'static> {
    let hex: String = unit.bytes().map(|b| format!("{b:02x}")).collect();
    ObjectPath::try_from(format!("{MANAGER_PATH}/unit/{hex}")).expect("a path")
}

fn unit_of(path: &str) -> String {
    let hex = path.rsplit('/').next().unwrap_or_default();
    let byte = |at: usize| hex.get(at..at + 2).and_then(|digits| u8::from_str_radix(digits, 16).ok());
    let bytes: Option<Vec<u8>> = (0..hex.len() / 2).map(|n| byte(n * 2)).collect();
    bytes.and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or_default()
}

/// A bus, a service manager on it, and an executor that uses both.
struct Fixture {
    dir: TempDir,
    daemon: Daemon,
    manager: Manager,
    /// The manager goes with it.
    served: Connection,
    local: Local,
    places: Places,
}

impl Fixture {
    async fn new() -> Self {
        let dir = TempDir::new().unwrap();
        let daemon = Daemon::start(dir.path());
        let manager = Manager::default();
        let served = manager.clone().serve(daemon.address.clone()).await;
        // Without this daemon's GUID, so that another daemon can replace it.
        let bus = format!("unix:path={}/bus", dir.path().display());
        let places = Places { bus: Some(bus), ..own_places(&dir) };
        let local = Local::new(places.clone());
        Self { dir, daemon, manager, served, local, places }
    }

    async fn run(&mut self, unit: &str, action: &str) -> Report {
        self.local.run(operation(unit, action)).await
    }

    fn override_file(&self, unit: &str) -> PathBuf {
        self.dir.path().join("units").join(format!("{unit}.d/50-pacemaker.conf"))
    }

    fn fails(&self, method: &'static str, unit: &str, name: &'static str, text: &'static str) {
        self.manager.with(|script| script.errors.insert((method, unit.to_owned()), (name, text)));
    }

    fn states(&self, unit: &str, states: &[&'static str]) {
        self.manager.with(|script| script.states.insert(unit.to_owned(), states.iter().copied().collect()));
    }
}

fn operation(unit: &str, action: &str) -> Operation {
    Operation::new(unit, AgentName::plain(Standard::Systemd, unit), action).timeout_ms(5000)
}

fn ended(report: &Report) -> (u8, ExecutionStatus, Option<&str>) {
    (report.rc.0, report.status, report.reason.as_deref())
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn starting_and_stopping_wait_for_their_jobs() {
    let mut fixture = Fixture::new().await;
    let report = fixture.run("httpd", "start").await;
    assert_eq!(ended(&report), (0, ExecutionStatus::Done, None));
    let calls = [
        "Subscribe()",
        "LoadUnit(httpd.service)",
        "After(httpd.service)",
        "Reload()",
        "StartUnit(httpd.service, replace)",
        "ConsistsOf(httpd.service)",
        "PropagatesStopTo(httpd.service)",
        "BoundBy(httpd.service)",
        "RequiredBy(httpd.service)",
        "RequisiteOf(httpd.service)",
        "Requires(httpd.service)",
        "BindsTo(httpd.service)",
        "Wants(httpd.service)",
        "Upholds(httpd.service)",
        "Conflicts(httpd.service)",
        "ConflictedBy(httpd.service)",
        "ActiveState(httpd.service)",
    ];
    assert_eq!(fixture.manager.calls(), calls);
    let text = fs::read_to_string(fixture.override_file("httpd.service")).expect("written before the start");
    assert!(text.contains("Before=metronome.service pacemaker.service") && text.ends_with("[Service]\nRestart=no\n"));
    let report = fixture.run("httpd", "stop").await;
    assert_eq!(ended(&report), (0, ExecutionStatus::Done, None));
    let calls = [
        "LoadUnit(httpd.service)",
        "Reload()",
        "StopUnit(httpd.service, replace)",
        "ConsistsOf(httpd.service)",
        "PropagatesStopTo(httpd.service)",
        "BoundBy(httpd.service)",
        "RequiredBy(httpd.service)",
        "RequisiteOf(httpd.service)",
        "Requires(httpd.service)",
        "BindsTo(httpd.service)",
        "Wants(httpd.service)",
        "Upholds(httpd.service)",
        "ActiveState(httpd.service)",
        "GetUnitProcesses(httpd.service)",
    ];
    assert_eq!(fixture.manager.calls(), calls);
    assert!(!fixture.override_file("httpd.service").exists());
    // There is no override to remove, so no reload.
    fixture.run("httpd", "stop").await;
    assert_eq!(fixture.manager.calls()[..2], ["LoadUnit(httpd.service)", "StopUnit(httpd.service, replace)"]);
    for (result, status, reason) in [
        ("failed", ExecutionStatus::Error, "systemd start job for httpd.service failed with result 'failed'"),
        ("dependency", ExecutionStatus::Error, "systemd start job for httpd.service failed with result 'dependency'"),
        ("timeout", ExecutionStatus::Timeout, "systemd start job for httpd.service timed out"),
    ] {
        fixture.manager.with(|script| script.jobs.insert("httpd.service".into(), result));
        let report = fixture.run("httpd", "start").await;
        assert_eq!(ended(&report), (1, status, Some(reason)));
    }
    fixture.manager.with(|script| script.jobs.insert("httpd.service".into(), "never"));
    assert_eq!(
        ended(&fixture.run("httpd", "restart").await),
        (0, ExecutionStatus::Done, None),
        "nobody waits for that"
    );
    assert_eq!(fixture.manager.calls().last().map(String::as_str), Some("RestartUnit(httpd.service, replace)"));
    let report = fixture.run("httpd", "frob").await;
    let reason = "Action frob not implemented for systemd resources";
    assert_eq!(ended(&report), (3, ExecutionStatus::Error, Some(reason)));
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn a_failed_start_is_reported() {
    let mut fixture = Fixture::new().await;
    fixture.manager.with(|script| script.conditions = vec!["web.service"]);
    let report = fixture.run("web", "start").await;
    let reason = "systemd did not start web.service: a condition in its file is not met (systemctl status web.service)";
    assert_eq!(ended(&report), (1, ExecutionStatus::Error, Some(reason)));
    // One that fails right after its start.
    fixture.states("db.service", &["activating", "activating", "failed"]);
    let report = fixture.run("db", "start").await;
    let reason = "systemd started db.service, but it is failed (systemctl status db.service)";
    assert_eq!(ended(&report), (1, ExecutionStatus::Error, Some(reason)));
    // One that takes a moment both ways.
    fixture.states("slow.service", &["activating", "refreshing", "refreshing"]);
    assert_eq!(ended(&fixture.run("slow", "start").await), (0, ExecutionStatus::Done, None));
    fixture.states("slow.service", &["active", "deactivating", "inactive", "inactive"]);
    assert_eq!(ended(&fixture.run("slow", "stop").await), (0, ExecutionStatus::Done, None));
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn many_other_jobs_delay_no_start() {
    let mut fixture = Fixture::new().await;
    fixture.manager.with(|script| script.other_jobs = 500);
    assert_eq!(ended(&fixture.run("web", "start").await), (0, ExecutionStatus::Done, None));
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn a_job_is_known_by_its_path_even_if_the_unit_has_another_name() {
    let mut fixture = Fixture::new().await;
    fixture.manager.with(|script| script.jobs.insert("mysql.service".into(), "dependency"));
    let reason = "systemd start job for mysql.service failed with result 'dependency'";
    assert_eq!(ended(&fixture.run("mysql", "start").await), (1, ExecutionStatus::Error, Some(reason)));
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn a_manager_that_executes_itself_anew_fails_no_job() {
    let mut fixture = Fixture::new().await;
    fixture.manager.with(|script| script.jobs.insert("db.service".into(), "lost"));
    fixture.fails("StartUnit", "db.service", "DBus.Error.ServiceUnknown", "");
    let manager = fixture.manager.clone();
    tokio::spawn(async move {
        while !manager.calls().iter().any(|call| call.starts_with("StartUnit")) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        manager.with(|script| script.errors.clear());
    });
    assert_eq!(ended(&fixture.run("db", "start").await), (0, ExecutionStatus::Done, None));
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn a_unit_with_a_queued_job_or_an_unknown_state_is_not_stopped() {
    let mut fixture = Fixture::new().await;
    fixture.manager.with(|script| script.jobs.insert("db.service".into(), "never"));
    assert_eq!(fixture.local.run(operation("db", "monitor").timeout_ms(1000)).await.rc.0, 1);
    fixture.fails("Get", "web.service", "DBus.Error.NoReply", "Remote peer disconnected");
    assert_eq!(fixture.local.run(operation("web", "stop").timeout_ms(500)).await.rc.0, 1);
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn a_unit_is_not_stopped_until_its_processes_are_known_to_be_gone() {
    let mut fixture = Fixture::new().await;
    fixture.manager.with(|script| script.processes = vec![42]);
    let reason = Some("db.service is inactive, but its process 42 still runs (systemctl status db.service)");
    let stop = || operation("db", "stop").timeout_ms(1500);
    assert_eq!(ended(&fixture.local.run(stop()).await), (1, ExecutionStatus::Timeout, reason));
    assert_eq!(ended(&fixture.run("db", "monitor").await), (1, ExecutionStatus::Done, reason));
    fixture.fails("StopUnit", "db.service", "systemd1.NoSuchUnit", "");
    assert_eq!(ended(&fixture.local.run(stop()).await), (1, ExecutionStatus::Timeout, reason));
    fixture.manager.with(|script| script.processes.clear());
    assert_eq!(fixture.local.run(stop()).await.rc.0, 0);
    fixture.fails("GetUnitProcesses", "db.service", "DBus.Error.AccessDenied", "");
    assert_eq!(fixture.local.run(stop()).await.rc.0, 1);
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn a_job_that_never_ends_is_given_up() {
    let mut fixture = Fixture::new().await;
    fixture.manager.with(|script| script.jobs.insert("slow.service".into(), "never"));
    let report = fixture.local.run(operation("slow", "start").timeout_ms(1500)).await;
    let reason = "start action for systemd unit slow did not complete in time";
    assert_eq!(ended(&report), (1, ExecutionStatus::Timeout, Some(reason)));
    // A manager that does not answer at all.
    fixture.manager.with(|script| script.silent = vec!["StopUnit"]);
    let report = fixture.local.run(operation("slow", "stop").timeout_ms(1500)).await;
    assert_eq!(ended(&report), (1, ExecutionStatus::Error, Some("Unable to invoke systemd DBus method")));
    fixture.manager.with(|script| script.silent = vec!["LoadUnit"]);
    let report = fixture.local.run(operation("slow", "monitor").timeout_ms(300)).await;
    assert_eq!(ended(&report), (1, ExecutionStatus::Error, Some("No DBus object found for systemd unit slow")));
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn monitors_by_state() {
    let mut fixture = Fixture::new().await;
    for (state, expected) in [
        ("active", (0, ExecutionStatus::Done, None)),
        ("reloading", (0, ExecutionStatus::Done, None)),
        ("refreshing", (0, ExecutionStatus::Done, None)),
        ("inactive", (7, ExecutionStatus::Done, Some("inactive"))),
        ("failed", (7, ExecutionStatus::Done, Some("failed"))),
        ("maintenance", (7, ExecutionStatus::Done, Some("maintenance"))),
        ("", (1, ExecutionStatus::Error, Some("Could not get state for unit db from DBus"))),
    ] {
        fixture.states("db.service", &[state]);
        let report = fixture.run("db", "monitor").await;
        assert_eq!(ended(&report), expected, "{state:?}");
    }
    assert_eq!(fixture.manager.calls()[1..4], ["LoadUnit(db.service)", "Job(db.service)", "ActiveState(db.service)"]);
    // In a transitional state a probe polls again, and reports once.
    fixture.states("db.service", &["activating", "activating", "active"]);
    let report = fixture.run("db", "monitor").await;
    assert_eq!(ended(&report), (0, ExecutionStatus::Done, None));
    assert_eq!(fixture.manager.calls().iter().filter(|call| *call == "ActiveState(db.service)").count(), 3);
    fixture.states("db.service", &["deactivating"]);
    let report = fixture.local.run(operation("db", "monitor").timeout_ms(2000)).await;
    let reason = "Investigate reason for timeout, and adjust configured operation timeout if necessary";
    assert_eq!(ended(&report), (1, ExecutionStatus::Timeout, Some(reason)));
    // A recurring one tells what it sees.
    let report = fixture.local.run(operation("db", "monitor").interval_ms(60_000)).await;
    assert_eq!(ended(&report), (193, ExecutionStatus::Pending, None));
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn names_and_errors() {
    let mut fixture = Fixture::new().await;
    let unknown = "systemd1.NoSuchUnit";
    fixture.fails("StartUnit", "x.service", unknown, "");
    fixture.fails("StopUnit", "x.service", unknown, "");
    let report = fixture.run("x", "start").await;
    assert_eq!(ended(&report), (5, ExecutionStatus::NotInstalled, Some("systemd unit x not found")));
    assert_eq!(ended(&fixture.run("x", "stop").await), (0, ExecutionStatus::Done, None));
    fixture.fails("StartUnit", "y.timer", "DBus.Error.AccessDenied", "no");
    let report = fixture.run("y.timer", "start").await;
    assert_eq!(ended(&report), (1, ExecutionStatus::Error, Some("Unable to invoke systemd DBus method")));
    let text = fs::read_to_string(fixture.override_file("y.timer")).unwrap();
    assert!(!text.contains("[Service]"), "only services restart");
    // A unit that cannot even be loaded; a manager that executes itself anew.
    fixture.fails("LoadUnit", "bad.service", "systemd1.LoadFailed", "");
    let report = fixture.run("bad", "stop").await;
    assert_eq!(ended(&report), (1, ExecutionStatus::Error, Some("No DBus object found for systemd unit bad")));
    fixture.fails("LoadUnit", "again.service", "DBus.Error.NoReply", "Remote peer disconnected");
    let recurring = operation("again", "monitor").interval_ms(60_000);
    assert_eq!(fixture.local.run(recurring).await.status, ExecutionStatus::Pending);
    // Templates.
    fixture.manager.calls();
    fixture.run("name@", "monitor").await;
    fixture.run("name@.socket", "monitor").await;
    let loads: Vec<String> = fixture.manager.calls().into_iter().filter(|call| call.starts_with("Load")).collect();
    assert_eq!(loads, ["LoadUnit(name@.service)", "LoadUnit(name@pacemaker.socket)"]);
    // An override that cannot be written.
    fs::write(fixture.dir.path().join("units/stuck.service.d"), "").unwrap();
    let report = fixture.run("stuck", "start").await;
    assert_eq!(ended(&report), (1, ExecutionStatus::Error, Some("Failed to create systemd override file for stuck")));
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn services_are_scripts_or_units() {
    let mut fixture = Fixture::new().await;
    script(&fixture.dir.path().join("init.d/both"), "#!/bin/sh\nexit 3\n");
    fixture.states("both.service", &["active"]);
    fixture.states("masked.service", &["active"]);
    fixture.states("nope.service", &["active"]);
    let service =
        |name: &str| Operation::new(name, AgentName::plain(Standard::Service, name), "monitor").timeout_ms(5000);
    assert_eq!(fixture.local.run(service("both")).await.rc.0, 7, "the script comes first");
    assert_eq!(fixture.local.run(service("masked")).await.rc.0, 0, "masked units exist");
    let report = fixture.local.run(service("nope")).await;
    assert_eq!(report.status, ExecutionStatus::NotInstalled);
    let file = fixture.dir.path().join("init.d/nope");
    assert_eq!(report.reason, Some(format!("{}: No such file or directory", file.display())));
    let units = Units::new(fixture.places.bus.clone(), fixture.places.override_dir.clone());
    assert_eq!(units.list().await, ["alpha.timer", "b@", "Zeta"]);
    assert!(units.exists("both").await && !units.exists("nope").await);
}

#[tokio::test]
#[ignore = "needs dbus-daemon"]
async fn without_a_bus_it_says_so_and_with_one_again_it_works() {
    let mut fixture = Fixture::new().await;
    fixture.states("db.service", &["active"]);
    assert_eq!(fixture.run("db", "monitor").await.rc.0, 0);
    let dir = fixture.dir.path().to_owned();
    fixture.daemon.child.kill().unwrap();
    fixture.daemon.child.wait().unwrap();
    let _ = fs::remove_file(dir.join("bus"));
    // The connection that there was may take a moment to notice.
    let mut report = fixture.run("db", "monitor").await;
    if report.reason.as_deref() != Some("No DBus connection") {
        assert_eq!(report.rc.0, 1);
        tokio::time::sleep(Duration::from_millis(300)).await;
        report = fixture.run("db", "monitor").await;
    }
    assert_eq!(ended(&report), (1, ExecutionStatus::Error, Some("No DBus connection")));
    let units = Units::new(fixture.places.bus.clone(), fixture.places.override_dir.clone());
    assert!(units.list().await.is_empty() && !units.exists("db").await);
    fixture.daemon = Daemon::start(&dir);
    fixture.served = fixture.manager.clone().serve(fixture.daemon.address.clone()).await;
    assert_eq!(fixture.run("db", "monitor").await.rc.0, 0, "the same executor, another connection");
}
