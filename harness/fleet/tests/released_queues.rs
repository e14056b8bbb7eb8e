//! The messages that earlier releases have stored with `Fleet::queue` become jobs. `harness/tests/state/README.md` says
//! what the directories hold.

use harness_fleet::{Config, Fleet, JobQueue, Request, Retry};
use serde::{Deserialize, Serialize};
use std::fs;
use std::net::UdpSocket;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

const NAMES: [&str; 3] = ["n1", "n2", "n3"];
const TIMEOUT: Duration = Duration::from_secs(120);

fn copy_of(release: &str) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../tests/state/fleet-{release}"));
    for name in NAMES {
        fs::create_dir(copy.path().join(name)).unwrap();
        for file in fs::read_dir(fixture.join(name)).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), copy.path().join(name).join(file.file_name())).unwrap();
        }
    }
    copy
}

fn configs(folder: &Path) -> [Config; 3] {
    let free = NAMES.map(|name| (name, UdpSocket::bind("127.0.0.1:0").unwrap()));
    let listed = free.map(|(name, socket)| (name, socket.local_addr().unwrap().to_string()));
    NAMES.map(|name| {
        Config::new(name).members(listed.clone()).suspect_after(Duration::from_secs(2)).state_dir(folder.join(name))
    })
}

async fn start(folder: &Path) -> Vec<Fleet> {
    let mut members = Vec::new();
    for config in configs(folder) {
        members.push(Fleet::join(config).await.unwrap());
    }
    for fleet in &members {
        while fleet.view().members != NAMES || !fleet.health().await.ready {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
    members
}

async fn leave(members: Vec<Fleet>) {
    for fleet in members {
        fleet.leave().await;
    }
}

fn queue(fleet: &Fleet) -> JobQueue<Vec<u8>> {
    fleet.jobs("queue", Retry::new(1, Duration::ZERO))
}

/// The members take these jobs in turn.
async fn finish(members: &[Fleet], jobs: &[Vec<u8>]) {
    for (job, fleet) in jobs.iter().zip(members.iter().cycle()) {
        fleet.current().await.unwrap();
        let attempt = queue(fleet).next().await.unwrap();
        assert_eq!((attempt.job().unwrap(), attempt.number()), (job.clone(), 1));
        attempt.done().await.unwrap();
    }
}

async fn assert_len(members: &[Fleet], len: usize) {
    for fleet in members {
        fleet.current().await.unwrap();
        assert_eq!(queue(fleet).len().await.unwrap(), len);
    }
}

/// Half of the messages are taken from the directories. The others are taken after a restart, and again from a backup.
async fn migrates(release: &str, mut jobs: Vec<Vec<u8>>) {
    let (copy, restored) = (copy_of(release), tempfile::tempdir().unwrap());
    let members = start(copy.path()).await;
    assert_len(&members, jobs.len()).await;
    jobs.push("new".into());
    queue(&members[0]).send(&"new".into()).await.unwrap();
    let (first, rest) = jobs.split_at(jobs.len() / 2);
    finish(&members, first).await;
    let backup = copy.path().join("backup");
    members[0].backup(&backup).await.unwrap();
    leave(members).await;

    for config in configs(restored.path()) {
        Fleet::restore(&config, &backup).await.unwrap();
    }
    for folder in [copy, restored] {
        let members = start(folder.path()).await;
        assert_len(&members, rest.len()).await;
        finish(&members, rest).await;
        assert_len(&members, 0).await;
        leave(members).await;
    }
}

fn words(numbers: Range<u32>) -> Vec<Vec<u8>> {
    numbers.map(|n| format!("w{n}").into()).collect()
}

/// The first was with a receiver, and the second had been given back.
fn recorded() -> Vec<Vec<u8>> {
    [words(12..17), vec![vec![0xff, 0], Vec::new()]].concat()
}

#[tokio::test]
async fn messages_of_release_0_2_0_become_jobs_in_order() {
    tokio::time::timeout(TIMEOUT, migrates("0.2.0", words(10..30))).await.unwrap();
}

#[tokio::test]
async fn messages_of_release_0_3_0_become_jobs_in_order() {
    tokio::time::timeout(TIMEOUT, migrates("0.3.0", words(10..30))).await.unwrap();
}

#[tokio::test]
async fn messages_of_release_0_5_0_become_jobs_in_order() {
    for release in ["0.5.0", "0.5.0-snapshot"] {
        tokio::time::timeout(TIMEOUT, migrates(release, recorded())).await.unwrap();
    }
}

#[tokio::test]
async fn messages_of_release_0_6_0_become_jobs_in_order() {
    for release in ["0.6.0", "0.6.0-snapshot"] {
        tokio::time::timeout(TIMEOUT, migrates(release, recorded())).await.unwrap();
    }
}

/// What a program reads from a queue that has both.
#[derive(Serialize, Deserialize, PartialEq, Debug)]
#[serde(untagged)]
enum Mail {
    Job(String),
    Message(Vec<u8>),
}

async fn migrates_from_backup(release: &str) {
    let (copy, folder) = (copy_of(release), tempfile::tempdir().unwrap());
    let backup = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../tests/state/fleet-{release}/backup"));
    for config in configs(folder.path()) {
        Fleet::restore(&config, &backup).await.unwrap();
    }
    for folder in [copy, folder] {
        let members = start(folder.path()).await;
        let mail = members[1].jobs("mail", Retry::new(1, Duration::ZERO));
        for job in [1, 2]
            .into_iter()
            .flat_map(|n| [Mail::Message(format!("message {n}").into()), Mail::Job(format!("job {n}"))])
        {
            let attempt = mail.next().await.unwrap();
            assert_eq!(attempt.job(), Ok(job));
            attempt.done().await.unwrap();
        }
        assert!(mail.is_empty().await.unwrap());
        finish(&members, &recorded()).await;
        assert_len(&members, 0).await;
        leave(members).await;
    }
}

#[tokio::test]
async fn recorded_directories_and_backups_keep_the_order_of_messages_and_jobs_with_one_name() {
    for release in ["0.5.0", "0.6.0"] {
        tokio::time::timeout(TIMEOUT, migrates_from_backup(release)).await.unwrap();
    }
}

#[tokio::test]
async fn a_waiting_worker_gets_a_later_message_and_can_read_it_as_a_dead_letter() {
    let folder = tempfile::tempdir().unwrap();
    let members = start(folder.path()).await;
    let (queue, message) = (queue(&members[0]), vec![0xff; 100_000]);
    let send = async {
        members[0].current().await.unwrap();
        members[1].request(Request::send("queue", message.clone())).await.done().unwrap();
    };
    let (attempt, ()) = tokio::time::timeout(TIMEOUT, async { tokio::join!(queue.next(), send) }).await.unwrap();
    attempt.unwrap().fail("no").await.unwrap();
    assert_eq!(queue.dead_letters(1).await.unwrap()[0].job(), Ok(message));
}
