//! Every job is done or a dead letter in the end, within its attempts and with a delay between them.

use super::*;
use harness::fleet::Position;

const ATTEMPTS: u32 = 3;
const DELAY: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Seen {
    /// All jobs below this were acknowledged.
    sent: u32,
    attempts: BTreeMap<u32, Vec<(u32, Position, Duration)>>,
    done: BTreeSet<u32>,
    dead: BTreeMap<u32, u32>,
    left: usize,
}

#[derive(Clone, Copy, PartialEq)]
enum Bug {
    AcknowledgesFailures,
    NoDelay,
    NoLimit,
}

async fn program(fleet: Fleet, seen: Arc<History<Seen>>, bug: Option<Bug>) {
    let retry = match bug {
        Some(Bug::NoDelay) => Retry::new(ATTEMPTS, Duration::ZERO),
        Some(Bug::NoLimit) => Retry::new(u32::MAX, DELAY),
        _ => Retry::new(ATTEMPTS, DELAY),
    };
    let queue = fleet.jobs::<u32>("jobs", retry);
    let send = async {
        while seen.now() < LAST_WORK {
            let job = seen.with(|seen| seen.sent);
            if queue.send_once(&job.to_string(), &job).await.is_ok() {
                seen.with(|seen| seen.sent = seen.sent.max(job + 1));
            }
            pause(900).await;
        }
        loop {
            if let Ok(dead) = queue.dead_letters(usize::MAX).await {
                let dead = dead.iter().map(|letter| (letter.job().unwrap(), letter.attempts())).collect();
                let left = queue.len().await.unwrap();
                seen.with(|seen| (seen.dead, seen.left) = (dead, left));
            }
            pause(2000).await;
        }
    };
    let work = async || {
        while let Some(attempt) = queue.next().await {
            let (job, now) = (attempt.job().unwrap(), seen.now());
            seen.with(|seen| seen.attempts.entry(job).or_default().push((attempt.number(), attempt.id(), now)));
            pause(300).await;
            match job % 4 {
                0 if bug == Some(Bug::AcknowledgesFailures) => _ = attempt.done().await,
                0 => _ = attempt.fail("always fails").await,
                1 if attempt.number() == 1 => drop(attempt),
                _ => {
                    seen.with(|seen| seen.done.insert(job));
                    _ = attempt.done().await;
                }
            }
        }
    };
    tokio::join!(send, work(), work());
}

fn check(seen: &mut Seen) {
    for attempts in seen.attempts.values_mut() {
        // A worker that was paused may learn of its attempt after the next one has begun.
        attempts.sort();
        assert!(attempts.len() <= ATTEMPTS as usize, "too many attempts: {attempts:?}");
        assert!(attempts.is_sorted_by(|a, b| a.0 < b.0 && a.1 == b.1), "given out or sent twice: {attempts:?}");
    }
    for job in 0..seen.sent {
        assert!(seen.done.contains(&job) || seen.dead.get(&job) == Some(&ATTEMPTS), "job {job} is lost");
    }
    assert!(seen.sent > 0 && seen.left == 0, "{} of {} jobs are left", seen.left, seen.sent);
}

/// Delays are measured with the members' clocks, so this holds only where none jumps and no process is paused.
fn check_delays(seen: &mut Seen) {
    for attempts in seen.attempts.values() {
        assert!(attempts.is_sorted_by(|a, b| a.2 + DELAY <= b.2), "retried early: {attempts:?}");
    }
}

fn timed(bug: Option<Bug>) -> Builder {
    with_fixed_faults(fleet_of(move |fleet, seen| program(fleet, seen, bug), check))
        .finally(|world| world.shared::<History<Seen>>().with(check_delays))
}

#[test]
#[ignore = "slow"]
fn no_job_is_lost_or_tried_too_often() {
    timed(None).test();
    with_random_faults(fleet_of(|fleet, seen| program(fleet, seen, None), check)).test();
}

#[test]
#[ignore = "slow"]
fn lost_jobs_early_retries_and_endless_retries_are_found() {
    assert_found(timed(Some(Bug::AcknowledgesFailures)), "job 0 is lost");
    assert_found(timed(Some(Bug::NoDelay)), "retried early");
    assert_found(timed(Some(Bug::NoLimit)).until(SECONDS(15)), "too many attempts");
}

#[test]
fn a_job_that_kills_its_workers_becomes_a_dead_letter() {
    let program = |fleet: Fleet, seen: Arc<History<Vec<String>>>| async move {
        let queue = fleet.jobs("jobs", Retry::new(2, DELAY));
        queue.send_once("poison", &7).await.unwrap();
        let attempt = tokio::time::timeout(SECONDS(6), queue.next()).await;
        let line = match &attempt {
            Ok(attempt) => attempt.as_ref().unwrap().number().to_string(),
            Err(_) => queue.dead_letters(1).await.unwrap()[0].reason().into(),
        };
        seen.with(|seen| seen.push(line));
        std::future::pending().await
    };
    let mut test = fleet_of(program, |seen| assert_eq!(*seen, ["1", "2", "the worker died or dropped the job"]));
    for at in [8, 26] {
        test = test.at(SECONDS(at), Event::Crash("n1".into())).at(SECONDS(at + 1), Event::Boot("n1".into()));
    }
    test.nodes(&["n1"]).until(SECONDS(48)).test();
}

#[test]
fn a_cancelled_wait_counts_no_attempt() {
    alone(|fleet| async move {
        let queue = fleet.jobs("jobs", Retry::new(1, DELAY));
        queue.send(&7).await.unwrap();
        for polls in 1..=2 {
            let mut next = Box::pin(queue.next());
            for _ in 0..polls {
                assert!(next.as_mut().poll(&mut std::task::Context::from_waker(std::task::Waker::noop())).is_pending());
                fleet.current().await.unwrap();
            }
        }
        assert_eq!(queue.next().await.unwrap().number(), 1);
    });
}

#[test]
fn a_full_queue_refuses_jobs_and_empties_in_order() {
    alone(|fleet| async move {
        let mut limits = harness::fleet::Limits::default();
        limits.entries = 20;
        fleet.request(harness::fleet::Request::limits(limits)).await.done().unwrap();
        let queue = fleet.jobs("jobs", Retry::new(1, DELAY));
        for job in 0..9 {
            queue.send(&job).await.unwrap();
        }
        std::assert_matches!(queue.send(&9).await, Err(RequestError::Refused(Refusal::Limit { .. })));
        for job in 0..9 {
            let attempt = queue.next().await.unwrap();
            assert_eq!(attempt.job(), Ok(job));
            attempt.done().await.unwrap();
        }
        assert_eq!(fleet.look(|services| services.entries(b"").count()).await, Some(0));
    });
}

#[test]
fn backoff_doubles_up_to_its_limit() {
    let retry = Retry::new(100, DELAY).backoff(SECONDS(5));
    assert_eq!([1, 2, 3, 4, 99].map(|n| retry.delay_after(n).unwrap().as_secs()), [1, 2, 4, 5, 5]);
    assert_eq!(retry.delay_after(100), None);
}
