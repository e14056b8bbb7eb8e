//! The two drivers: `Local` with real processes, and `Host` in virtual time.

use crate::common::{own_agent, own_places, script};
use agents::{Agent, Context, ExecutionStatus, ExitStatus, Host, Local, Operation, Output, Progress};
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

fn start(agent: &str) -> Operation {
    Operation::new("r", agent.parse().unwrap(), "start")
}

/// Takes a second to start, and says when it is checked.
struct Slow(Sender<()>);

impl Agent for Slow {
    fn start(&mut self, context: &Context<'_>) -> Progress {
        let ready = context.since + SECOND;
        if context.now < ready { Progress::Later(ready) } else { ExitStatus::OK.into() }
    }

    fn stop(&mut self, _: &Context<'_>) -> Progress {
        ExitStatus::OK.into()
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        self.0.send(()).unwrap();
        ExitStatus::OK.into()
    }
}

#[test]
fn a_host_has_one_timeout_for_agents_and_their_limits() {
    for (limit, status) in [(SECOND * 2, ExecutionStatus::Done), (SECOND / 2, ExecutionStatus::Timeout)] {
        let mut host = Host::new().agent("own", "Slow", |_| Slow(channel().0));
        host.request(Duration::ZERO, start("ocf:own:Slow").timeout(limit)).unwrap();
        assert_eq!((host.poll_output(), host.poll_timeout()), (None, Some(limit.min(SECOND))));
        host.handle_timeout(limit.min(SECOND));
        std::assert_matches!(host.poll_output(), Some(Output::Finished(report)) if report.status == status);
        assert_eq!(host.poll_timeout(), None);
    }
}

#[tokio::test]
async fn a_service_is_started_watched_and_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let body = r#"echo $OCF_RESKEY_CRM_meta_interval; f=$OCF_RESKEY_file
        case $1 in start) touch "$f";; monitor) test -e "$f" || exit 7;; hang) sleep 600;; esac"#;
    let file = dir.path().join("runs");
    let service = Operation::new("r", own_agent(&dir, body), "start").param("file", file.display());
    let local = Local::with(Host::new(), own_places(&dir));
    assert!(local.run(service.clone()).await.unwrap().is_ok());

    let mut health = local.watch(service.with_action("monitor").every(SECOND / 50)).await.unwrap();
    assert_eq!(health.next().await.unwrap().output, "20\n");
    std::fs::remove_file(file).unwrap();
    assert_eq!(health.next().await.unwrap().rc, ExitStatus::NOT_RUNNING);

    let (hung, stop) = tokio::join!(
        local.run(service.with_action("hang").timeout(SECOND / 10)),
        local.run(service.with_action("stop"))
    );
    assert_eq!((hung.unwrap().status, stop.unwrap().is_ok()), (ExecutionStatus::Timeout, true));
    assert_eq!(health.next().await, None);
}

#[test]
fn the_last_watch_keeps_the_monitor_going_and_ends_it() {
    let (checked, checks) = channel();
    let local =
        Local::with(Host::new().agent("own", "Slow", move |_| Slow(checked.clone())), agents::Places::default());
    let monitor = start("ocf:own:Slow").with_action("monitor").every(SECOND / 100);
    let mut first = local.watch_blocking(monitor.clone()).unwrap();
    let second = local.watch_blocking(monitor).unwrap();
    assert!(first.next_blocking().is_some() && first.next_blocking().is_none());
    drop((first, local));
    assert_eq!(checks.iter().take(10).count(), 10);
    drop(second);
    assert!(checks.iter().nth(3000).is_none(), "the thread ends, and its agents with it");
}

#[test]
fn a_missing_agent_is_reported_with_its_directory_and_its_like() {
    let dir = tempfile::tempdir().unwrap();
    script(&dir.path().join("ocf/own/Dummy"), "#!/bin/sh\n");
    let places = agents::Places { unit_dirs: Vec::new(), ..own_places(&dir) };
    let local = Local::with(Host::new().agent("own", "Slow", |_| Slow(channel().0)), places);
    for (agent, end) in [
        ("ocf:own:Dumy", "Dumy: No such file or directory; looked in /ocf/own; did you mean ocf:own:Dummy?"),
        ("ocf:onw:Dummy", "looked in /ocf/onw, which does not exist; did you mean ocf:own:Dummy?"),
        ("ocf:own:Solw", "did you mean ocf:own:Slow?"),
        ("lsb:nothing", "looked in /init.d, which does not exist"),
        ("ocf:own:dummy", "did you mean ocf:own:Dummy?"),
    ] {
        let text = local.run_blocking(start(agent)).unwrap().to_string();
        assert!(text.replace(dir.path().to_str().unwrap(), "").ends_with(end), "{text}");
    }
    assert!(local.run_blocking(start("ocf:own:Dummy")).unwrap().is_ok());
}
