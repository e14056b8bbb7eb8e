//! Real state directories that are damaged, old or foreign, and backups.

use super::*;
use harness::fleet::{BackupError, JoinError, Primary, StoreError, Trouble};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The addresses and directories of three members.
pub(super) struct Site {
    members: [(String, String); 3],
    root: tempfile::TempDir,
}

impl Site {
    pub(super) fn new() -> Site {
        Site { members: members(port()), root: tempfile::tempdir().unwrap() }
    }

    fn dir(&self, n: usize) -> PathBuf {
        self.root.path().join(format!("n{n}"))
    }

    pub(super) fn config(&self, n: usize) -> Config {
        Config::new(format!("n{n}")).members(self.members.clone()).suspect_after(LONG).state_dir(self.dir(n))
    }

    pub(super) async fn join(&self, n: usize) -> Fleet {
        Fleet::join(self.config(n)).await.unwrap()
    }

    pub(super) async fn start(&self) -> [Fleet; 3] {
        let all = [self.join(1).await, self.join(2).await, self.join(3).await];
        together(&all.each_ref()).await;
        all
    }
}

pub(super) async fn leave(all: impl IntoIterator<Item = Fleet>) {
    for fleet in all {
        fleet.leave().await;
    }
}

async fn value(fleet: &Fleet) -> Option<Bytes> {
    fleet.map("test").get("key").await.unwrap().map(|entry| entry.value)
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.filter_map(|path| Some((path.clone(), fs::read(path).ok()?))).collect()
}

fn truncate(file: &Path) {
    let bytes = fs::read(file).unwrap();
    fs::write(file, &bytes[..bytes.len() - 1]).unwrap();
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_damaged_or_old_directory_makes_no_majority_and_is_repaired() {
    let site = Site::new();
    for (fault, file) in [("truncated", "state-1"), ("deleted", "state-1"), ("deleted", "commit"), ("old", "state-1")] {
        let [n1, n2, n3] = site.start().await;
        put(&n1, "before").await;
        n3.leave().await;
        let (old, path) = (files(&site.dir(2)), site.dir(2).join(file));
        put(&n1, "after").await;
        leave([n2, n1]).await;
        match fault {
            "truncated" => truncate(&path),
            "deleted" => fs::remove_file(&path).unwrap(),
            _ => old.iter().for_each(|(path, bytes)| fs::write(path, bytes).unwrap()),
        }
        let (n2, n3) = (site.join(2).await, site.join(3).await);
        until("they meet", async || n2.view().members.len() == 2).await;
        let view = n2.health().await.view;
        std::assert_matches!(view.standing, Primary::NoMemory { .. }, "{fault} {file}: {view}");
        std::assert_matches!(&view.troubles[..], [Trouble::Damaged { file, .. }] if *file == path, "{view}");
        let n1 = site.join(1).await;
        together(&[&n1, &n2, &n3]).await;
        assert_eq!((value(&n2).await, n2.view().troubles), (Some("after".into()), vec![]));
        assert!(fault != "truncated" || site.dir(2).join("state-1.discarded").exists());
        leave([n1, n2, n3]).await;
    }
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_foreign_directory_is_refused_untouched() {
    let (site, twin) = (Site::new(), Site::new());
    let ([n1, n2, n3], others) = (site.start().await, twin.start().await);
    put(&n1, "ours").await;
    put(&others[0], "theirs").await;
    leave(others.into_iter().chain([n3])).await;
    let (wrong, before) = (site.config(3).state_dir(twin.dir(3)), files(&twin.dir(3)));

    let refused = Fleet::join(wrong.clone().cluster("other")).await.unwrap_err();
    std::assert_matches!(refused, JoinError::Store(StoreError::Foreign { .. }), "{refused}");
    assert!(files(&twin.dir(3)) == before);

    let n3 = Fleet::join(wrong).await.unwrap();
    until("both sides say so", async || n1.view().troubles.len() == 1 && n3.view().troubles.len() == 2).await;
    let Trouble::Foreign { member, theirs, ours: Some(ours), .. } = &n1.view().troubles[0] else { panic!() };
    let health = n3.health().await;
    assert!(
        member == "n3" && !health.ready && [theirs, ours].iter().all(|id| health.to_string().contains(&id.to_string()))
    );
    assert_eq!(value(&n2).await, Some("ours".into()));
    assert!(tokio::time::timeout(std::time::Duration::from_secs(1), value(&n3)).await.is_err(), "a read waits");
    put(&n2, "more").await;
    n3.leave().await;
    assert!(files(&twin.dir(3)).iter().all(|(path, bytes)| path.ends_with("ring") || before[path] == *bytes));
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_member_is_not_ready_while_its_disk_fails_or_hangs() {
    let site = Site::new();
    let [n1, n2, n3] = site.start().await;
    n3.leave().await;
    // Opening a FIFO waits for its other end, and a sync of it fails.
    let fifo = site.dir(3).join("state-1.new");
    assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
    let n3 = site.join(3).await;
    until("it hangs", async || {
        let health = n3.health().await;
        assert!(!health.ready);
        matches!(health.view.troubles[..], [Trouble::DiskHangs { .. }])
    })
    .await;
    put(&n1, "meanwhile").await;
    fs::read(&fifo).unwrap();
    together(&[&n1, &n2, &n3]).await;
    leave([n1, n2, n3]).await;
    assert_eq!(value(&site.join(3).await).await.unwrap(), "meanwhile");
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_fleet_with_a_damaged_majority_stops_and_is_restored_from_a_backup() {
    let (site, new) = (Site::new(), Site::new());
    let (all, backup) = (site.start().await, site.root.path().join("backup"));
    put(&all[0], "saved").await;
    let jobs = |fleet: &Fleet| fleet.jobs::<Vec<u8>>("jobs", harness::fleet::Retry::new(2, Duration::ZERO));
    for message in ["taken", "waiting"] {
        all[0].request(harness::fleet::Request::send("jobs", message)).await.done().unwrap();
    }
    let (lock, _job) = (all[0].lock("one").await.unwrap(), jobs(&all[0]).next().await);
    let at = all[1].backup(&backup).await.unwrap();
    put(&all[0], "later").await;
    leave(all).await;

    (1..=2).for_each(|n| truncate(&site.dir(n).join("state-1")));
    let all = [site.join(1).await, site.join(2).await, site.join(3).await];
    until("they say why", async || all[2].view().to_string().contains("2 of 3 state directories are damaged")).await;
    leave(all).await;

    std::assert_matches!(Fleet::restore(&site.config(3), &backup).await, Err(BackupError::NotEmpty(_)));
    assert_eq!(Fleet::restore(&new.config(3), &backup).await.unwrap(), at);
    truncate(&backup);
    std::assert_matches!(Fleet::restore(&new.config(1), &backup).await, Err(BackupError::Invalid { .. }));
    let all = new.start().await;
    assert_eq!(value(&all[0]).await.unwrap(), "saved");
    for (job, number) in [("taken", 2), ("waiting", 1)] {
        let attempt = jobs(&all[1]).next().await.unwrap();
        assert_eq!((attempt.job().unwrap(), attempt.number()), (job.into(), number));
        attempt.done().await.unwrap();
    }
    assert!(all[1].lock("one").await.unwrap().token() > lock.token());
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn an_existing_fleet_does_not_begin_again_on_empty_volumes() {
    let site = Site::new();
    let unmounted = async |n| Fleet::join(site.config(n).state_dir(site.dir(n)).existing_fleet()).await.unwrap();
    let all = [unmounted(1).await, unmounted(2).await, unmounted(3).await];
    until("they meet", async || all[0].view().members.len() == 3).await;
    assert!(all[0].lock_within("one", LONG * 2).await.is_err(), "{}", all[0].view());
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn empty_members_wait_for_their_volumes() {
    let site = Site::new();
    let [n1, n2, n3] = site.start().await;
    n3.leave().await;
    put(&n1, "paid").await;
    leave([n1, n2]).await;

    let unmounted = async |n| Fleet::join(site.config(n).state_dir(site.dir(10 + n))).await.unwrap();
    let (n1, n2) = (unmounted(1).await, unmounted(2).await);
    until("they meet", async || n1.view().members.len() == 2).await;
    std::assert_matches!(n1.view().standing, Primary::NoMemory { remember: 0, .. }, "{}", n1.view());
    assert!(n1.lock_within("one", LONG * 2).await.is_err());
    let n3 = site.join(3).await;
    until("all meet", async || n3.view().members.len() == 3).await;
    let health = n3.health().await;
    assert!(!health.ready && health.to_string().contains("with their own volumes"), "{health}");

    n1.leave().await;
    let n1 = site.join(1).await;
    together(&[&n1, &n2, &n3]).await;
    assert_eq!(value(&n2).await.unwrap(), "paid");
}
