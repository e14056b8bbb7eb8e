//! The directories and backups of releases 0.5.0 and 0.6.0 open with all their data. `harness/tests/state/README.md`
//! says what they hold.

use crate::patches::{Patch, Patches};
use crate::shop::{Order, Shop, order};
use crate::{addresses, until};
use harness_fleet::{Bytes, Config, Context, Fleet, Retry, Services, Snapshot, State, TypedState};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::timeout;

const NAMES: [&str; 3] = ["n1", "n2", "n3"];
const TIMEOUT: Duration = Duration::from_secs(120);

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

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../tests/state/fleet-{name}"))
}

fn recorded(release: &str, file: &str) -> String {
    fs::read_to_string(fixture(release).join(file)).unwrap()
}

fn configure(folder: &Path, count: usize) -> Vec<Config> {
    let listed = addresses(count);
    let config = |name| Config::new(name).members(listed.clone()).suspect_after(Duration::from_secs(2));
    listed.iter().map(|(name, _)| config(name).state_dir(folder.join(name))).collect()
}

fn copy_of(name: &str) -> tempfile::TempDir {
    let copy = tempfile::tempdir().unwrap();
    for member in NAMES {
        fs::create_dir(copy.path().join(member)).unwrap();
        for file in fs::read_dir(fixture(name).join(member)).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), copy.path().join(member).join(file.file_name())).unwrap();
        }
    }
    copy
}

/// The entries of all maps and job queues, as lines of `entries.txt`.
fn entry_lines(services: &Services) -> Vec<String> {
    let lines = services.entries(b"").map(|(key, entry)| {
        let owner = if entry.owner.is_some() { "session" } else { "permanent" };
        let (key, value) = (key.escape_ascii(), entry.value.escape_ascii());
        format!("{key}\t{}\t{:?}\t{owner}\t{value}", entry.version, entry.lifetime)
    });
    lines.collect()
}

async fn assert_entries(fleet: &Fleet, release: &str) {
    // The sessions of the recording end, and take their entries with them.
    until(async || fleet.map("map").get("here").await.unwrap().is_none()).await;
    let (found, recorded) = (fleet.look(entry_lines).await.unwrap(), recorded(release, "entries.txt"));
    // Running members write their reports again.
    let is_report = |line: &str| line.starts_with(r"\x00report") || line.starts_with(r"\x00sender");
    for line in recorded.lines().filter(|line| !is_report(line)) {
        assert_eq!(found.iter().any(|it| it == line), !line.contains("\tsession\t"), "{line}");
    }
    let of_user = |line: &&str| !line.starts_with(r"\x00") && !line.contains("\tsession\t");
    let expected: Vec<_> = recorded.lines().filter(of_user).collect();
    assert_eq!(Vec::from_iter(found.iter().map(String::as_str).filter(of_user)), expected);

    let orders = fleet.map("orders").typed::<Order>().entries("").await.unwrap();
    let orders: Vec<_> = orders.into_iter().map(|(key, entry)| (key, entry.unwrap().value)).collect();
    assert_eq!(orders, [1, 2, 7].map(|n| (n.to_string(), order(n))));
    let limits = fleet.limits().await.unwrap();
    assert_eq!((limits.entries, limits.waiting), (5000, 500));
}

async fn assert_typed_states(shop: &TypedState<Shop>, patches: &TypedState<Patches>, release: &str) {
    for n in 0..4 {
        assert_eq!(shop.command_once(&n.to_string(), &order(99)).await, Ok((usize::from(n) + 1, order(n))));
    }
    assert_eq!(shop.read_current(|shop| shop.0.clone()).await, Ok((0..5).map(order).collect()));

    let other = Patch { fields: [("other".to_owned(), Some(9))].into() };
    assert_eq!(patches.command_once("unset", &other).await, Ok(Some(None)));
    assert_eq!(patches.command_once("set", &other).await, Ok(Some(Some(2))));
    let mut expected = vec![(0, None), (1, Some(None)), (2, Some(Some(2)))];
    expected.extend((release == "0.6.0").then_some((4097, Some(Some(3)))));
    assert_eq!(patches.read_current(|patches| patches.0.clone()).await, Ok(expected));
}

/// Takes all jobs that are due.
async fn assert_jobs(fleet: &Fleet) {
    let orders = fleet.jobs::<Order>("orders", Retry::new(2, Duration::ZERO));
    for key in ["done", "waiting"] {
        orders.send_once(key, &order(99)).await.unwrap();
    }
    assert_eq!(orders.len().await.unwrap(), 4);
    let dead = orders.dead_letters(10).await.unwrap();
    let dead: Vec<_> = dead.iter().map(|letter| (letter.job().unwrap(), letter.attempts(), letter.reason())).collect();
    assert_eq!(dead, [(order(11), 2, "out of stock")]);

    let mut attempts = BTreeMap::new();
    for _ in 0..3 {
        let attempt = orders.next().await.unwrap();
        attempts.insert(attempt.id(), (attempt.job().unwrap(), attempt.number()));
        attempt.done().await.unwrap();
    }
    assert_eq!(Vec::from_iter(attempts.into_values()), [(order(13), 2), (order(14), 2), (order(15), 1)]);
    assert_eq!(orders.len().await.unwrap(), 1);
    assert!(timeout(Duration::from_millis(200), orders.next()).await.is_err(), "order 12 waits for its retry");
}

/// No call lists timers, but a backup has them.
async fn assert_timer_is_kept(fleet: &Fleet) {
    let folder = tempfile::tempdir().unwrap();
    fleet.backup(folder.path().join("backup")).await.unwrap();
    let backup = fs::read(folder.path().join("backup")).unwrap();
    assert!(backup.array_windows().any(|bytes| bytes == b"a year has passed"));
}

/// Takes all locks.
async fn assert_tokens_grow(fleet: &Fleet, release: &str) {
    let shards = fleet.shards("shards", 2);
    let of_keys: Vec<_> = (10..26).map(|n| shards.shard_of(format!("w{n}"))).collect();
    assert_eq!(of_keys, [1, 0, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1]);

    let mut tokens = BTreeMap::new();
    tokens.insert("lock".to_owned(), fleet.lock("lock").await.unwrap().token());
    tokens.insert("leader".to_owned(), fleet.exactly_one("leader").turn().await.unwrap().token());
    let (sender, mut granted) = tokio::sync::mpsc::unbounded_channel();
    let work = move |shard: harness_fleet::Shard| {
        _ = sender.send((format!("shard-{}", shard.index()), shard.token()));
        std::future::pending()
    };
    let running = tokio::spawn(async move { shards.run(work).await });
    while tokens.len() < 4 {
        tokens.extend(granted.recv().await);
    }
    running.abort();
    for (name, earlier) in recorded(release, "tokens.txt").lines().map(|line| line.split_once(' ').unwrap()) {
        assert!(tokens[name].as_u128() > earlier.parse().unwrap(), "{name}");
    }
}

/// Starts these members, and compares what they hold. `forces` makes a single one go on without the others.
async fn assert_whole(configs: &[Config], forces: bool, release: &str) {
    let check = async {
        let mut members = Vec::new();
        for config in configs {
            let fleet = Fleet::join(config.clone()).await.unwrap();
            let words = fleet.replicated("words", Words::default()).await.unwrap();
            let shop = fleet.state("shop", Shop::default()).await.unwrap();
            // The stored states count, and not this initial value.
            let patches = fleet.state("patches", Patches(Vec::new())).await.unwrap();
            if forces {
                fleet.views().next().await;
                fleet.go_on_without_majority().await;
            }
            members.push((fleet, words, shop, patches));
        }
        for (fleet, words, shop, patches) in &members {
            until(async || fleet.view().members.len() == configs.len() && fleet.health().await.ready).await;
            assert_entries(fleet, release).await;
            assert_eq!(words.read_current(|words| words.0.clone()).await.unwrap(), b"w10 w11 w12 w13 w14 ");
            assert_typed_states(shop, patches, release).await;
        }
        assert_timer_is_kept(&members[0].0).await;
        assert_jobs(&members[0].0).await;
        assert_tokens_grow(&members[0].0, release).await;
    };
    timeout(TIMEOUT, check).await.unwrap();
}

async fn assert_fleet_opens(name: &str, release: &str) {
    let copy = copy_of(name);
    assert_whole(&configure(copy.path(), 3), false, release).await;
}

/// Alone, a member cannot get from the others what it has failed to read.
async fn assert_member_opens(name: &str, release: &str) {
    let copy = copy_of(name);
    assert_whole(&configure(copy.path(), 3)[2..], true, release).await;
}

async fn assert_opens(release: &str) {
    let snapshot = format!("{release}-snapshot");
    tokio::join!(
        assert_fleet_opens(release, release),
        assert_fleet_opens(&snapshot, release),
        assert_member_opens(release, release),
        assert_member_opens(&snapshot, release),
    );
}

async fn assert_backup_is_restored(release: &str) {
    let folder = tempfile::tempdir().unwrap();
    let configs = configure(folder.path(), 1);
    Fleet::restore(&configs[0], fixture(release).join("backup")).await.unwrap();
    assert_whole(&configs, false, release).await;
}

#[tokio::test]
async fn logs_and_snapshots_of_release_0_5_0_open_whole() {
    assert_opens("0.5.0").await;
}

#[tokio::test]
async fn logs_and_snapshots_of_release_0_6_0_open_whole() {
    assert_opens("0.6.0").await;
}

#[tokio::test]
async fn a_backup_of_release_0_5_0_is_restored_whole() {
    assert_backup_is_restored("0.5.0").await;
}

#[tokio::test]
async fn a_backup_of_release_0_6_0_is_restored_whole() {
    assert_backup_is_restored("0.6.0").await;
}
