//! Programs whose states panic, differ, fall behind, or change in a deploy.

use super::storage::{Site, leave};
use super::*;
use harness::fleet::{Replicated, StateFault, Trouble};
use std::sync::atomic::{AtomicU64, Ordering};

/// The count of [`Release::Slow`]. Reading it through the fleet would slow the sender down.
static SLOW_COUNT: AtomicU64 = AtomicU64::new(0);

/// Counts commands. Releases of the program differ in what they do with the command `new`.
struct Count(u64, Release);

#[derive(Clone, Copy, PartialEq)]
enum Release {
    Refuses,
    Accepts,
    Panics,
    Slow,
}

impl State for Count {
    fn apply(&mut self, command: Bytes, _: &fleet::Context) -> Result<Bytes, Bytes> {
        match self.1 {
            Release::Refuses if command == "new" => return Err("unknown".into()),
            // Without the panic hook, which would take this for a failure of some test.
            Release::Panics if command == "new" => std::panic::resume_unwind(Box::new("a bug")),
            Release::Slow => {
                SLOW_COUNT.store(self.0, Ordering::Relaxed);
                std::thread::sleep(Duration::from_millis(50));
            }
            _ => {}
        }
        self.0 += 1;
        Ok(Bytes::new())
    }

    fn snapshot(&self) -> Snapshot {
        self.0.to_le_bytes().to_vec().into()
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        self.0 = u64::from_le_bytes(*snapshot.first_chunk().ok_or("too short")?);
        Ok(())
    }
}

/// The first member applies commands in its loop, the others in a thread.
async fn register(fleet: &Fleet, release: Release) -> Replicated<Count> {
    match fleet.name() {
        "n1" => fleet.replicated("count", Count(0, release)).await.unwrap(),
        _ => fleet.replicated_slow("count", Count(0, release)).await.unwrap(),
    }
}

async fn register_all(all: &[Fleet; 3], [a, b, c]: [Release; 3]) -> [Replicated<Count>; 3] {
    [register(&all[0], a).await, register(&all[1], b).await, register(&all[2], c).await]
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_member_whose_state_panics_or_diverges_reports_it_and_loses_its_lease() {
    for odd in [Release::Panics, Release::Refuses] {
        let all = three().await;
        let counts = register_all(&all, [Release::Accepts, Release::Accepts, odd]).await;
        let held = all[2].lock("one").await.unwrap();
        counts[0].command("new").await.unwrap();
        let next = all[0].lock_within("one", TIMEOUT).await.unwrap();
        assert!(!held.is_mine() && next.token() > held.token());
        let health = all[2].health().await;
        let is_expected = |fault: &StateFault| (*fault == StateFault::Diverged) == (odd == Release::Refuses);
        let is_named = |trouble: &Trouble| matches!(trouble, Trouble::Stopped { fault, .. } if is_expected(fault));
        assert!(!health.live && !health.ready && health.view.troubles.iter().any(is_named), "{health}");
        assert!(matches!(counts[2].read_current(|count| count.0).await, Err(Refusal::Stopped { .. })));
        assert!(matches!(all[2].try_lock("other").await, Err(Refusal::Stopped { .. })));
        assert_eq!(counts[1].read_current(|count| count.0).await, Ok(1));
    }
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_deploy_can_be_rolled_back_until_its_first_new_command() {
    let site = Site::new();
    let mut all = site.start().await;
    let mut counts = register_all(&all, [Release::Refuses; 3]).await;
    for (i, version) in [(0, 1), (1, 1), (1, 0), (1, 1), (2, 1)] {
        assert!(matches!(counts[0].command_since(1, "new").await, Err(NotDone::Refused(Refusal::Version { .. }))));
        counts[0].command("old").await.unwrap();
        all[i].clone().leave().await;
        all[i] = Fleet::join(site.config(i + 1).state_version(version)).await.unwrap();
        counts[i] = register(&all[i], if version == 1 { Release::Accepts } else { Release::Refuses }).await;
        together(&all.each_ref()).await;
    }
    counts[2].command_since(1, "new").await.unwrap();
    assert_eq!(counts[1].read_current(|count| count.0).await, Ok(6));
    all[1].clone().leave().await;
    let refused = site.join(2).await.replicated("count", Count(0, Release::Refuses)).await.unwrap_err();
    assert!(refused.to_string().contains("state version 1 are in use"), "{refused}");
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_corrected_program_recovers_from_a_command_that_panics_everywhere() {
    let site = Site::new();
    let all = site.start().await;
    let counts = register_all(&all, [Release::Panics; 3]).await;
    counts[1].command("old").await.unwrap();
    assert_eq!(counts[1].command("new").await, Err(NotDone::Unknown));
    for fleet in &all {
        until("it asks for a restart", async || !fleet.health().await.live).await;
    }
    leave(all).await;
    let all = site.start().await;
    for count in register_all(&all, [Release::Refuses; 3]).await {
        assert_eq!(count.read_current(|count| count.0).await, Ok(1));
    }
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_new_member_reads_nothing_before_it_has_the_state() {
    let members = members(port());
    let [n1, _n2, n3] = joined(&members, |config| config).await;
    register(&n1, Release::Accepts).await.command("old").await.unwrap();
    n3.leave().await;
    let n3 =
        Fleet::join(Config::new("n3").in_memory().members(members).secret(SECRET).suspect_after(LONG)).await.unwrap();
    assert_eq!(register(&n3, Release::Accepts).await.read(|count| count.0).await, Some(1));
}

pub(super) fn senders_wait_for_a_member_that_falls_behind() {
    unless_starved(async || {
        let [n1, n2, _n3] = three().await;
        let (slow, quick) = (register(&n1, Release::Slow).await, register(&n2, Release::Accepts).await);
        let mut backlog = 0;
        // Four times as fast as it applies them.
        for sent in 0..300u64 {
            quick.command("old").await.in_time().unwrap();
            backlog = backlog.max(sent.saturating_sub(SLOW_COUNT.load(Ordering::Relaxed)));
            tokio::time::sleep(Duration::from_millis(12)).await;
        }
        let applied = slow.read(|count| count.0).await.unwrap();
        deadline(applied > 200, &format!("only {applied} of 300 commands are applied"));
        println!("the largest backlog was {backlog} commands");
        deadline(Duration::from_millis(50 * backlog) < LONG, "the member has fallen behind by a whole lease");
    });
}
