//! State directories that earlier releases wrote open with all their data. `harness/tests/state/README.md` says what
//! they hold.

use harness_fleet::{Bytes, Config, Context, Fleet, Replicated, Snapshot, State};
use std::fs;
use std::net::UdpSocket;
use std::path::Path;
use std::time::Duration;

const NAMES: [&str; 3] = ["n1", "n2", "n3"];
const TIMEOUT: Duration = Duration::from_secs(120);

/// The state of the example `line_member`.
#[derive(Default)]
struct Words(Vec<u8>);

impl State for Words {
    fn apply(&mut self, command: Bytes, _: &Context) -> Result<Bytes, Bytes> {
        self.0.extend_from_slice(&command);
        self.0.push(b' ');
        Ok(Bytes::new())
    }

    fn snapshot(&self) -> Snapshot {
        self.0.clone().into()
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        self.0 = snapshot.to_vec();
        Ok(())
    }
}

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

/// Starts these members, and waits until they are ready. A single one is told to go on without the others.
async fn start(folder: &Path, names: &[&str]) -> Vec<(Fleet, Replicated<Words>)> {
    let free = NAMES.map(|name| (name, UdpSocket::bind("127.0.0.1:0").unwrap()));
    let listed = free.map(|(name, socket)| (name, socket.local_addr().unwrap().to_string()));
    let mut members = Vec::new();
    for name in names {
        let config = Config::new(*name).members(listed.clone()).suspect_after(Duration::from_secs(2));
        let fleet = Fleet::join(config.state_dir(folder.join(name))).await.unwrap();
        let words = fleet.replicated("words", Words::default()).await.unwrap();
        members.push((fleet, words));
    }
    if let [(alone, _)] = &members[..] {
        alone.views().next().await;
        alone.go_on_without_majority().await;
    }
    for (fleet, _) in &members {
        while fleet.view().members != names || !fleet.health().await.ready {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
    members
}

fn written() -> impl Iterator<Item = String> {
    (10..30).map(|n| format!("w{n}"))
}

async fn assert_complete(members: &[(Fleet, Replicated<Words>)]) {
    for (fleet, words) in members {
        let entries = fleet.map("map").current().await.unwrap().entries("").await.unwrap();
        let entries: Vec<_> = entries.into_iter().map(|(key, entry)| (key, entry.value)).collect();
        let expected = written().map(|word| (Bytes::from(word.clone()), Bytes::from(word.repeat(4))));
        assert_eq!(entries, expected.collect::<Vec<_>>());
        let state = words.read_current(|words| words.0.clone()).await.unwrap();
        assert_eq!(String::from_utf8(state).unwrap(), written().map(|word| word + " ").collect::<String>());
    }
}

async fn opens(release: &str) {
    let copy = copy_of(release);
    let members = start(copy.path(), &NAMES).await;
    assert_complete(&members).await;
    for (fleet, _) in members {
        fleet.leave().await;
    }

    // Again, with what this version has added to the directories.
    let members = start(copy.path(), &NAMES).await;
    assert_complete(&members).await;

    // Alone, a member cannot get from the others what it has failed to read.
    for name in NAMES {
        let copy = copy_of(release);
        assert_complete(&start(copy.path(), &[name]).await).await;
    }
}

#[tokio::test]
async fn directories_of_release_0_2_0_open_whole() {
    tokio::time::timeout(TIMEOUT, opens("0.2.0")).await.unwrap();
}

#[tokio::test]
async fn directories_of_release_0_3_0_open_whole() {
    tokio::time::timeout(TIMEOUT, opens("0.3.0")).await.unwrap();
}
