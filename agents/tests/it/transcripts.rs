//! What is kept of the output of real processes.

use crate::common::{Local, op, own_agent, own_places, script};
use agents::transcript::{Level, LogFilter, Transcript};
use std::time::Duration;
use tempfile::TempDir;

/// Runs a script as `start`. Returns its transcript and its exit reason.
async fn start(body: &str, given: &[(&str, &str)], timeout_ms: u64) -> (Transcript, Option<String>) {
    let dir = TempDir::new().unwrap();
    script(&dir.path().join("secrets/db/stored"), "hunter2");
    script(&dir.path().join("secrets/db/stored.sign"), "2ab96390c7dbe3439de74d0c9b0b1767");
    let parameters = r#"<parameters><parameter name="licence" private="1"/></parameters>"#;
    let metadata = format!(r#"<resource-agent name="A">{parameters}</resource-agent>"#);
    let agent = own_agent(&dir, &format!("[ $1 = meta-data ] && exec echo '{metadata}'\n{body}"));
    let mut local = Local::new(own_places(&dir));
    let mut transcripts = local.runner.report_transcripts();
    local.run(op(&agent, "db", "meta-data", &[])).await;
    let report = local.run(op(&agent, "db", "start", given).timeout_ms(timeout_ms)).await;
    (transcripts.try_recv().unwrap(), report.reason)
}

#[tokio::test]
async fn secrets_are_hidden_and_control_characters_escaped() {
    let body = r#"exec >&2
        echo "$OCF_RESKEY_stored $OCF_RESKEY_licence in-url ab about"
        echo "$OCF_RESKEY_private_key"
        echo 'failed: PGPASSWORD=x1 {"token": "x 2"} --password x3 ftp://u:x4@host'
        echo 'Dec  8 10:34:04 ERROR: /etc/passwd: no such user'
        echo "ocf-exit-reason:$OCF_RESKEY_stored is wrong"
        printf '\033[2J\r\000\377!\n'; exit 1"#;
    let key = format!("first\n{}", "k".repeat(1000));
    let given = [
        ("stored", "lrm://"),
        ("licence", "L-123"),
        ("url", "db://u:in-url@h"),
        ("passwd", "ab"),
        ("private_key", &key),
    ];
    let (transcript, reason) = start(body, &given, 60_000).await;
    let expected = [
        "**** **** **** **** about",
        "****",
        "****...",
        r#"failed: PGPASSWORD=**** {"token": "****"} --password **** ftp://u:****@host"#,
        "ERROR: /etc/passwd: no such user",
        "ERROR: **** is wrong",
        "\\u{1b}[2J\\r\\u{0}\u{fffd}!",
    ];
    assert_eq!(transcript.lines, expected);
    assert_eq!((transcript.level, reason.as_deref()), (Level::Failure, Some("**** is wrong")));
}

#[tokio::test]
async fn of_a_flood_the_first_error_and_the_end_are_kept() {
    let (transcript, _) = start("exec >&2; echo ERROR: first; seq 100000; printf last", &[], 60_000).await;
    assert_eq!(transcript.lines[..2], ["ERROR: first", "(99984 lines left out)"]);
    assert_eq!(transcript.lines[17..], ["100000", "last"]);
    assert_eq!(transcript.level, Level::Warning);
}

#[tokio::test]
async fn a_timeout_names_the_process_but_not_its_arguments() {
    let (transcript, _) = start("echo connecting; sleep 987654321; exit 0", &[], 4000).await;
    assert!(transcript.to_string().starts_with("start of db timed out after 4s: sleep was "), "{transcript:?}");
    let details: Vec<&str> = transcript.details().collect();
    assert!(details[0] == "connecting" && details[2].starts_with("  sleep ["), "{details:?}");
    assert!(details[4].starts_with("pressure") && !details.concat().contains("987654321"), "{details:?}");
}

fn run(interval_ms: Option<u64>, level: Level, line: &str) -> Transcript {
    let mut it = Transcript::default();
    (it.interval_ms, it.level, it.end, it.lines) = (interval_ms, level, format!("{level:?}"), vec![line.to_owned()]);
    it
}

#[test]
fn a_check_is_logged_when_it_has_something_new() {
    let mut filter = LogFilter::default();
    for (interval_ms, level, line, is_logged) in [
        (Some(10), Level::Info, "INFO: fine", true),
        (Some(10), Level::Info, "INFO: still fine", false),
        (Some(10), Level::Warning, "WARNING: 3 s behind", true),
        (Some(10), Level::Warning, "WARNING: 14 s behind", false),
        (Some(10), Level::Warning, "WARNING: disk nearly full", true),
        (Some(10), Level::Failure, "ERROR: gone", true),
        (Some(10), Level::Failure, "ERROR: gone", false),
        (None, Level::Info, "INFO: started", true),
        (Some(10), Level::Failure, "ERROR: gone", true),
    ] {
        assert_eq!(filter.admit(Duration::ZERO, run(interval_ms, level, line)).is_some(), is_logged, "{line}");
    }
}

#[test]
fn the_rate_is_limited_but_other_output_does_not_hide_a_failure() {
    let mut filter = LogFilter::default();
    let mut admit = |seconds, level| filter.admit(Duration::from_secs(seconds), run(None, level, "text"));
    assert_eq!((0..100).filter_map(|_| admit(0, Level::Info)).count(), 10);
    assert_eq!(admit(0, Level::Failure).unwrap().dropped, 90);
    assert_eq!((1..=600).filter_map(|second| admit(second, Level::Info)).count(), 10);
}
