//! Agents and their background jobs outlive the runner that has started them.
use crate::common::{Local, op, own_agent, own_places};
use agents::standard::{ExecutionStatus, RunId};
use std::fs;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Notes its pipes, waits for the file `go`, and writes far more than they hold.
const WORK: &str = "cd \"$(dirname \"$0\")/../..\"; echo \"$(readlink /proc/$$/fd/1 /proc/$$/fd/2)\" | tee pipes\n\
    work() { touch waits; while [ -e waits -a ! -e go ]; do sleep 0.05; done\n\
    head -c 3000000 /dev/zero && head -c 3000000 /dev/zero >&2 && echo >/dev/stderr && touch done; }\n";

async fn until(what: &str, holds: impl Fn() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < Duration::from_secs(30), "{what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Whether any process has one of the agent's pipes open.
fn pipes_are_open(dir: &TempDir) -> bool {
    let pipes = fs::read_to_string(dir.path().join("pipes")).unwrap();
    assert_eq!(pipes.matches("pipe:").count(), 2);
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let descriptors = processes.flat_map(|process| fs::read_dir(process.path().join("fd"))).flatten().flatten();
    descriptors.flat_map(|it| fs::read_link(it.path())).any(|file| pipes.lines().any(|pipe| file.as_os_str() == pipe))
}

async fn work_ends_and_leaves_nothing(dir: &TempDir) {
    assert!(pipes_are_open(dir));
    fs::write(dir.path().join("go"), "").unwrap();
    until("all output is written", || dir.path().join("done").exists()).await;
    until("the sink ends", || !pipes_are_open(dir)).await;
}

/// Runs in a runtime of its own, whose end closes all its descriptors as the end of a process would.
fn incarnation(work: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work);
}

fn recording(dir: &TempDir) -> Local {
    let mut local = Local::new(own_places(dir));
    local.runner.record_in(dir.path().join("records"));
    local
}

#[tokio::test]
async fn an_agent_without_background_jobs_leaves_no_sink() {
    let dir = TempDir::new().unwrap();
    assert_eq!(recording(&dir).rc(op(&own_agent(&dir, WORK), "db", "start", &[])).await, 0);
    until("the sink ends", || !pipes_are_open(&dir)).await;
}

#[test]
fn a_background_job_logs_after_its_agent_and_its_runner() {
    for action in ["start", "monitor"] {
        let dir = TempDir::new().unwrap();
        let agent = own_agent(&dir, &format!("{WORK}work &"));
        incarnation(async { assert_eq!(recording(&dir).rc(op(&agent, "db", action, &[])).await, 0) });
        incarnation(work_ends_and_leaves_nothing(&dir));
    }
}

#[test]
fn an_agent_logs_after_its_runner_and_the_next_one_waits_for_it() {
    for id in ["db", "a/b", &"long".repeat(60)] {
        let dir = TempDir::new().unwrap();
        let agent = own_agent(&dir, &format!("{WORK}work"));
        incarnation(async {
            let mut local = recording(&dir);
            let mut processes = local.runner.report_processes();
            local.executor.request(Duration::ZERO, op(&agent, id, "start", &[])).unwrap();
            local.drain();
            until("the agent runs", || dir.path().join("waits").exists()).await;
            processes.recv().await.unwrap();
        });
        incarnation(async {
            let (mut local, mut found) = (recording(&dir), Vec::new());
            let adopted = local.runner.adopt_orphans(|orphan| {
                found.push(orphan.resource.clone());
                RunId(1)
            });
            adopted.unwrap();
            assert_eq!(found, [id]);
            assert!(tokio::time::timeout(Duration::from_millis(300), local.ends.recv()).await.is_err());
            work_ends_and_leaves_nothing(&dir).await;
            local.ends.recv().await.unwrap();
            assert_eq!(fs::read_dir(dir.path().join("records")).unwrap().count(), 0);
        });
    }
}

#[tokio::test]
async fn nothing_is_activated_without_a_record() {
    let dir = TempDir::new().unwrap();
    let agent = own_agent(&dir, "echo $1 >>\"$0.ran\"");
    fs::write(dir.path().join("records"), "").unwrap();
    let mut local = recording(&dir);
    for action in ["start", "promote", "migrate_to", "migrate_from"] {
        let report = local.run(op(&agent, "db", action, &[])).await;
        assert_eq!((report.rc.0, report.status), (1, ExecutionStatus::Error));
        assert!(report.reason.unwrap().contains("cannot be recorded"));
    }
    for action in ["monitor", "demote", "stop"] {
        assert_eq!(local.rc(op(&agent, "db", action, &[])).await, 0);
    }
    assert_eq!(fs::read_to_string(dir.path().join("ocf/own/A.ran")).unwrap(), "monitor\ndemote\nstop\n");
}

#[test]
fn a_stop_without_a_record_ends_with_its_runner() {
    let dir = TempDir::new().unwrap();
    let agent = own_agent(&dir, &format!("{WORK}work"));
    fs::write(dir.path().join("records"), "").unwrap();
    incarnation(async {
        let mut local = recording(&dir);
        let mut processes = local.runner.report_processes();
        local.executor.request(Duration::ZERO, op(&agent, "db", "stop", &[])).unwrap();
        local.drain();
        processes.recv().await.unwrap();
        until("the agent runs", || dir.path().join("waits").exists()).await;
        assert!(pipes_are_open(&dir));
    });
    incarnation(until("the agent is killed", || !pipes_are_open(&dir)));
}

#[test]
fn a_stop_without_a_record_keeps_its_background_jobs_once_it_has_ended() {
    let dir = TempDir::new().unwrap();
    let agent = own_agent(&dir, &format!("{WORK}work &"));
    fs::write(dir.path().join("records"), "").unwrap();
    incarnation(async { assert_eq!(recording(&dir).rc(op(&agent, "db", "stop", &[])).await, 0) });
    incarnation(work_ends_and_leaves_nothing(&dir));
}
