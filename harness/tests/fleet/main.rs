//! Members of a fleet on loopback, in one process and as processes of their own.
//!
//! These tests wait for real timers nine tenths of the time. So they are a program of their own, which runs more of
//! them at once than a small machine has cores.

mod production;
mod readers;
mod resizing;
mod services;
mod starved;
mod states;
mod storage;

use agents::native::{Agent, Context, Progress};
use agents::standard::ExitStatus;
use harness::fleet::{self, Bytes, Config, Fleet, NotDone, Placement, Position, Refusal, Snapshot, State, Token};
use libtest_mimic::{Arguments, Trial};
use starved::{Answer, deadline, missed, unless_starved};
use std::io::{BufRead, BufReader};
use std::net::{TcpListener, UdpSocket};
use std::path::PathBuf;
use std::process::{Child, Command, ExitCode, Stdio};
use std::sync::atomic::{AtomicU16, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, RwLock};
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// Far longer than any step takes on an idle machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A failure detection timeout that a busy machine does not trigger.
const LONG: Duration = Duration::from_secs(3);

const SECRET: [u8; 32] = [7; 32];

/// Tests that run side by side, unless `--test-threads` says otherwise.
const TEST_THREADS: usize = 8;

/// Until it executes its program, a child process has copies of all sockets (fork(2)), so a member of another test
/// could not bind its port again. Tests that start processes take this for writing, the others for reading.
static SOCKETS: RwLock<()> = RwLock::new(());

macro_rules! trials {
    ($access:ident: $($test:path,)*) => {
        vec![$(Trial::test(stringify!($test), || {
            let _guard = SOCKETS.$access();
            $test();
            Ok(())
        })),*]
    };
}

fn main() -> ExitCode {
    // The longest come first. One that is missing here is reported as dead code.
    let mut trials = trials![read:
        // Before any failure of another test turns retries off.
        starved::a_deadline_is_retried_only_on_a_starved_machine,
        states::a_member_whose_state_panics_or_diverges_reports_it_and_loses_its_lease,
        states::a_deploy_can_be_rolled_back_until_its_first_new_command,
        states::a_corrected_program_recovers_from_a_command_that_panics_everywhere,
        states::a_new_member_reads_nothing_before_it_has_the_state,
        states::senders_wait_for_a_member_that_falls_behind,
        storage::a_damaged_or_old_directory_makes_no_majority_and_is_repaired,
        resizing::a_fleet_grows_and_moves_to_other_members,
        resizing::two_members_that_are_removed_together_lose_their_votes,
        storage::an_existing_fleet_does_not_begin_again_on_empty_volumes,
        storage::empty_members_wait_for_their_volumes,
        storage::a_foreign_directory_is_refused_untouched,
        storage::a_fleet_with_a_damaged_majority_stops_and_is_restored_from_a_backup,
        readers::readers_that_lag_are_told_so_and_get_the_latest_values,
        readers::a_cancelled_wait_for_a_message_counts_no_attempt,
        two_of_three_begin_when_the_third_has_joined,
        a_minority_refuses_writes,
        a_list_changes_from_process_to_process,
        members_come_and_go_while_it_runs,
        production::names_are_waited_for_and_followed,
        a_wrong_member_list_is_reconciled_without_losing_a_lease,
        a_lease_is_confirmed_while_the_others_are_reachable,
        production::three_voters_serve_a_hundred_watchers,
        production::a_waiting_member_names_the_holder,
        an_unlisted_process_is_rejected_and_both_sides_report_it,
        one_leader_at_a_time_hands_over_when_it_resigns,
        production::a_minority_reports_missing_members_and_wrong_secrets,
        a_slow_state_costs_no_membership_and_no_lease,
        a_member_that_is_dropped_hands_over_at_once,
        production::a_slow_state_delays_nothing_else,
        a_map_is_the_same_everywhere,
        services::members_share_typed_data_jobs_and_shards,
        committed_writes_survive_a_full_restart,
        the_secret_changes_without_an_interruption,
        quorum_can_be_forced_after_losing_a_majority,
        a_placed_service_runs_where_the_rules_want_it,
        production::refusals_name_their_limits,
        production::members_find_each_other_behind_one_name,
        starved::a_safety_failure_is_not_retried,
    ];
    trials.extend(trials![write:
        storage::a_member_is_not_ready_while_its_disk_fails_or_hangs,
        the_example_goes_on_in_another_process_when_one_is_killed,
        the_example_of_the_map_runs_to_its_end,
    ]);
    starved::record_panics();
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(TEST_THREADS);
    libtest_mimic::run(&arguments, trials).exit_code()
}

/// Returns the base for three consecutive free ports, which start at base + 1. Each test gets different ones.
fn port() -> u16 {
    static ASKED: AtomicU16 = AtomicU16::new(0);
    let free =
        |port: u16| UdpSocket::bind(("127.0.0.1", port)).is_ok() && TcpListener::bind(("127.0.0.1", port)).is_ok();
    // Below the ports that Linux chooses by itself.
    let from = 20_000 + u16::try_from(std::process::id() % 12_000).expect("small");
    let mut own = std::iter::repeat_with(|| from + 4 * ASKED.fetch_add(1, Ordering::Relaxed));
    own.find(|port| (1..=3).all(|n| free(port + n))).expect("a free port")
}

fn members(port: u16) -> [(String, String); 3] {
    [1, 2, 3].map(|n| (format!("n{n}"), format!("127.0.0.1:{}", port + n)))
}

async fn three() -> [Fleet; 3] {
    joined(&members(port()), |config| config).await
}

/// Three members that have found each other.
async fn joined(members: &[(String, String); 3], also: impl Fn(Config) -> Config) -> [Fleet; 3] {
    let config =
        |n: usize| Config::new(&members[n].0).in_memory().members(members.clone()).secret(SECRET).suspect_after(LONG);
    let join = async |n| Fleet::join(also(config(n))).await.unwrap();
    let fleets = [join(0).await, join(1).await, join(2).await];
    together(&fleets.each_ref()).await;
    fleets
}

/// Starts a fleet with the help of its third member, which then leaves.
async fn bootstrap(one: &Fleet, two: &Fleet, three: Fleet) {
    together(&[one, two, &three]).await;
    three.leave().await;
    together(&[one, two]).await;
}

async fn together(fleets: &[&Fleet]) {
    for fleet in fleets {
        until("all are ready", async || fleet.view().members.len() == fleets.len() && fleet.health().await.ready).await;
    }
}

/// Waits until the condition holds.
async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    let waits = async {
        while !is_so().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(TIMEOUT, waits).await.unwrap_or_else(|_| panic!("{what}"));
}

async fn try_put(fleet: &Fleet, value: &str) -> Result<Position, NotDone> {
    timeout(TIMEOUT, fleet.map("test").put("key", value.to_owned())).await.expect("an outcome")
}

async fn put(fleet: &Fleet, value: &str) {
    try_put(fleet, value).await.in_time().unwrap();
}

fn one_leader_at_a_time_hands_over_when_it_resigns() {
    unless_starved(async || {
        let fleets = three().await;
        let mut last: Option<Token> = None;
        let mut candidates = fleets.each_ref().map(|fleet| fleet.exactly_one("billing"));
        for round in 0..4 {
            let [a, b, c] = &mut candidates;
            let (who, token) = timeout(TIMEOUT, async {
                tokio::select! {
                    turn = a.turn() => (0, turn.unwrap().token()),
                    turn = b.turn() => (1, turn.unwrap().token()),
                    turn = c.turn() => (2, turn.unwrap().token()),
                }
            })
            .await
            .expect("a leader is elected");
            assert!(last.is_none_or(|last| token > last), "round {round}: {token} after {last:?}");
            last = Some(token);
            // No other member leads while this one does.
            let [holder, other] = candidates.get_disjoint_mut([who, (who + 1) % 3]).unwrap();
            let Ok(turn) = timeout(LONG, holder.turn()).await else { missed("the turn was lost") };
            let turn = turn.unwrap();
            if let Ok(second) = timeout(Duration::from_millis(300), other.turn()).await {
                assert!(!turn.is_mine(), "two have the turn");
                assert!(second.unwrap().token() > token);
                missed("the turn was lost");
            }
            match round {
                0 => {
                    drop(turn);
                    holder.resign().await;
                }
                1 => turn.hand_over().await,
                // The handover takes effect even if its future is cancelled.
                _ => _ = timeout(Duration::ZERO, turn.hand_over()).await,
            }
        }
    });
}

/// Before an irreversible action, the other members confirm the lease.
fn a_lease_is_confirmed_while_the_others_are_reachable() {
    unless_starved(async || {
        let [one, two, three] = three().await;
        let mut billing = one.exactly_one("billing");
        let turn = timeout(TIMEOUT, billing.turn()).await.expect("it is alone").unwrap();
        let start = Instant::now();
        for _ in 0..20 {
            deadline(timeout(TIMEOUT, turn.confirm()).await.expect("an answer"), "the turn was lost");
        }
        println!("one confirmation takes {:?}", start.elapsed() / 20);
        tokio::join!(two.leave(), three.leave());
        until("alone, it must not act", async || !turn.confirm().await).await;
    });
}

#[tokio::main(flavor = "current_thread")]
async fn a_map_is_the_same_everywhere() {
    let fleets = three().await;
    let [one, two, three] = fleets.each_ref().map(|fleet| fleet.map("prices"));
    // A late member gets a snapshot, and sees only the latest value.
    let mut changes = three.current().await.unwrap().watch("t").await;
    let done = timeout(TIMEOUT, one.put("tea", "3")).await.expect("an outcome");
    std::assert_matches!(done, Ok(_));
    let read = two.current().await.unwrap().get("tea").await.unwrap().expect("written before");
    assert_eq!(read.value, "3");
    std::assert_matches!(two.replace("tea", read.version, "4").await, Ok(_));
    let late = one.replace("tea", read.version, "5").await;
    assert_eq!(late, Err(NotDone::Refused(Refusal::Changed { key: "tea".into() })));
    assert!(late.unwrap_err().to_string().contains("the entry tea "));
    assert_eq!(changes.next().await.unwrap().entry.unwrap().value, "3");
    assert_eq!(changes.next().await.unwrap().entry.unwrap().value, "4");
    let other = fleets[0].map("price").get("s\0tea").await.unwrap();
    assert_eq!(other, None, "maps have nothing in common");
}

#[tokio::main(flavor = "current_thread")]
async fn a_minority_refuses_writes() {
    let members = members(port());
    let fleet = Fleet::join(Config::new("n1").in_memory().members(members)).await.unwrap();
    let outcome = timeout(TIMEOUT, fleet.map("a").put("b", "c")).await.expect("an outcome");
    std::assert_matches!(outcome, Err(NotDone::Refused(_)));
    let mut candidate = fleet.exactly_one("a");
    assert!(timeout(Duration::from_secs(2), candidate.turn()).await.is_err());
}

#[tokio::main(flavor = "current_thread")]
async fn committed_writes_survive_a_full_restart() {
    let (members, folder) = (members(port()), tempfile::tempdir().unwrap());
    let start = |n: usize| {
        let config = Config::new(&members[n].0).members(members.clone()).state_dir(folder.path().join(&members[n].0));
        Fleet::join(config.suspect_after(LONG))
    };
    for round in 0..2 {
        let fleets = [start(0).await.unwrap(), start(1).await.unwrap(), start(2).await.unwrap()];
        together(&fleets.each_ref()).await;
        let map = fleets[0].map("kept");
        let known = timeout(TIMEOUT, async {
            while map.current().await.is_err() {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            map.get("round").await.unwrap()
        });
        let known = known.await.expect("a majority");
        assert_eq!(known.map(|entry| entry.value), (round > 0).then(|| "0".into()));
        std::assert_matches!(map.put("round", round.to_string()).await, Ok(_));
        for fleet in fleets {
            fleet.leave().await;
        }
    }
}

fn a_member_that_is_dropped_hands_over_at_once() {
    unless_starved(async || {
        let [one, two, _three] = three().await;
        let (mut first, mut second) = (one.exactly_one("billing"), two.exactly_one("billing"));
        let token = timeout(TIMEOUT, first.turn()).await.unwrap().unwrap().token();
        let waits = tokio::spawn(async move { second.turn().await.unwrap().token() });
        until("the second waits", async || !two.view().waits.is_empty()).await;
        let begun = Instant::now();
        drop((one, first));
        assert!(timeout(TIMEOUT, waits).await.unwrap().unwrap() > token);
        deadline(begun.elapsed() < LONG, "the handover took as long as a failure detection");
    });
}

fn members_come_and_go_while_it_runs() {
    unless_starved(async || {
        let port = port();
        let mut members = members(port).to_vec();
        let [one, two, three] = joined(&self::members(port), |config| config).await;
        put(&one, "1").await;

        // Adding a member on one process reaches all.
        members.push(("n4".to_owned(), format!("127.0.0.1:{}", self::port() + 1)));
        one.add_member("n4", &members[3].1).await.in_time().unwrap();
        let four =
            Fleet::join(Config::new("n4").in_memory().members(members.clone()).secret(SECRET).suspect_after(LONG))
                .await
                .unwrap();
        until("the new member votes", async || two.look(|services| services.voters().len()).await == Some(4)).await;
        four.current().await.in_time().unwrap();
        assert_eq!(four.map("test").get("key").await.unwrap().unwrap().value, "1");

        // Replace a lost member.
        three.leave().await;
        let address = format!("127.0.0.1:{}", self::port() + 1);
        two.replace_member("n3", "n5", &address).await.in_time().unwrap();
        members[2] = ("n5".to_owned(), address);
        let five =
            Fleet::join(Config::new("n5").in_memory().members(members.clone()).secret(SECRET).suspect_after(LONG))
                .await
                .unwrap();
        until("all know the names", async || one.view().members == ["n1", "n2", "n4", "n5"]).await;
        put(&five, "2").await;

        // Remove the leader: it leaves by itself, and has stopped when the call returns.
        let mut election = four.exactly_one("a");
        let turn = timeout(TIMEOUT, election.turn()).await.expect("a free lock").expect("a member");
        one.remove_member("n4").await.in_time().unwrap();
        assert!(!turn.is_mine());
        for name in ["a", "b"] {
            let mut election = four.exactly_one(name);
            let turn = timeout(TIMEOUT, election.turn()).await.expect("an answer at once");
            assert!(turn.is_none(), "a turn for who is no member");
        }
        put(&two, "3").await;
        let error = two.remove_member("n9").await.unwrap_err().to_string();
        assert_eq!(error, "'n9' is not one of the members n1, n2, n5");
    });
}

fn the_secret_changes_without_an_interruption() {
    unless_starved(async || {
        let members = members(port());
        let [one, two, three] = joined(&members, |config| config).await;
        put(&one, "old").await;
        let other = "another secret of 32 characters.";
        let first = one.clone();
        let first = tokio::spawn(async move { first.change_secret(other).await });
        // The old secret stays in use until all members have the new one.
        put(&two, "between").await;
        assert!(!first.is_finished());
        let (second, third) = tokio::join!(two.change_secret(other), three.change_secret(other));
        assert_eq!((second, third), (Ok(()), Ok(())));
        assert_eq!(first.await.unwrap(), Ok(()));
        put(&one, "new").await;
        three.leave().await;
        let three = Fleet::join(Config::new("n3").in_memory().members(members).secret(other).suspect_after(LONG))
            .await
            .unwrap();
        until("who comes with the new one is let in", async || three.view().members.len() == 3).await;
        assert!(one.change_secret("short").await.unwrap_err().to_string().contains("can be guessed"));
    });
}

#[tokio::main(flavor = "current_thread")]
async fn quorum_can_be_forced_after_losing_a_majority() {
    let [one, two, three] = three().await;
    put(&one, "kept").await;
    two.leave().await;
    three.leave().await;
    until("it is alone", async || !one.view().can_act).await;
    assert!(try_put(&one, "refused").await.is_err());
    one.go_on_without_majority().await;
    until("it goes on", async || one.view().can_act).await;
    assert_eq!(one.map("test").get("key").await.unwrap().unwrap().value, "kept");
    put(&one, "more").await;
}

/// Becomes the leader, and ends if the lease is ever lost.
async fn keep_leading(fleet: &Fleet) -> tokio::task::JoinHandle<()> {
    let mut candidate = fleet.exactly_one("billing");
    drop(timeout(TIMEOUT, candidate.turn()).await.expect("a turn").expect("a member"));
    tokio::spawn(async move {
        let turn = candidate.turn().await.expect("a member");
        turn.until_lost().await;
    })
}

fn a_wrong_member_list_is_reconciled_without_losing_a_lease() {
    unless_starved(async || {
        let port = port();
        let members = members(port);
        let join = |name: &str, members: Vec<(String, String)>| {
            Fleet::join(Config::new(name).in_memory().members(members).secret(SECRET).suspect_after(LONG))
        };
        let one = join("n1", members.to_vec()).await.unwrap();
        let two = join("n2", members.to_vec()).await.unwrap();
        bootstrap(&one, &two, join("n3", members.to_vec()).await.unwrap()).await;
        let kept = keep_leading(&one).await;

        let [n1, n2, n3] = members;
        let wrong = ("n2".to_owned(), format!("127.0.0.1:{port}"));
        let lists = [
            (vec![n1.clone(), n3.clone()], "n3 does not list n2".to_owned()),
            (vec![n1, wrong.clone(), n3], format!("n3 lists n2 at {}, but it is at {}", wrong.1, n2.1)),
        ];
        for (list, difference) in lists {
            let three = join("n3", list).await.unwrap();
            for fleet in [&one, &two, &three] {
                let fits = async || fleet.view().members.len() == 3 && fleet.view().to_string().contains(&difference);
                until(&difference, fits).await;
            }
            three.leave().await;
            until("it has left", async || one.view().members.len() == 2).await;
        }
        deadline(!kept.is_finished(), "the turn was lost");
    });
}

fn an_unlisted_process_is_rejected_and_both_sides_report_it() {
    unless_starved(async || {
        let port = port();
        let members = members(port);
        let join = |name: &str, members: &[(String, String)]| {
            Fleet::join(Config::new(name).in_memory().members(members.to_vec()).suspect_after(LONG))
        };
        let (one, two) = (join("n1", &members).await.unwrap(), join("n2", &members).await.unwrap());
        bootstrap(&one, &two, join("n3", &members).await.unwrap()).await;
        let kept = keep_leading(&one).await;
        let mut other = members.clone();
        other[2].0 = "x3".to_owned();
        let stranger = join("x3", &other).await.unwrap();
        until("it is told", async || one.view().to_string().contains("is not called n3")).await;
        until("it sees it", async || stranger.view().to_string().contains("n1 is heard, but does not answer")).await;
        assert!(!stranger.view().can_act);
        deadline(!kept.is_finished(), "the turn was lost");
        stranger.leave().await;

        // A process that lists only itself would become a second leader.
        let alone = join("n3", &members[2..]).await.unwrap();
        assert!(timeout(TIMEOUT, alone.exactly_one("billing").turn()).await.expect("an answer").is_none());
    });
}

fn a_list_changes_from_process_to_process() {
    unless_starved(async || {
        let port = port();
        let three = members(port).to_vec();
        let four = [three.clone(), vec![("n4".to_owned(), format!("127.0.0.1:{}", self::port() + 1))]].concat();
        let join = |name: &str, members: &[(String, String)]| {
            Fleet::join(Config::new(name).in_memory().members(members.to_vec()).suspect_after(LONG))
        };
        let mut fleets = Vec::new();
        for (name, _) in &three {
            fleets.push(join(name, &three).await.unwrap());
        }
        let kept = keep_leading(&fleets[2]).await;
        // The new member starts before the others list it.
        fleets.push(join("n4", &four).await.unwrap());
        for n in [0, 1] {
            fleets.remove(n).leave().await;
            fleets.insert(n, join(&three[n].0, &four).await.unwrap());
            // Until then, the next restart could leave half of the voters without the state, which ends the lease.
            together(&Vec::from_iter(&fleets)).await;
        }
        until("the new one votes", async || fleets[0].look(|services| services.voters().len()).await == Some(4)).await;
        // Members repeat their lists every second. Until n4 has seen that most list it, it asks to be admitted, and so
        // would not be dropped. No call shows that.
        tokio::time::sleep(LONG).await;
        deadline(!kept.is_finished(), "the turn was lost");

        // Revert the list while it is running.
        kept.abort();
        for n in [0, 1, 2] {
            fleets.remove(n).leave().await;
            fleets.insert(n, join(&three[n].0, &three).await.unwrap());
            until("it is back", async || fleets[n].view().members.len() >= 3 && fleets[n].view().can_act).await;
        }
        until("three are left", async || {
            fleets[0].view().members == ["n1", "n2", "n3"]
                && fleets[0].look(|services| services.voters().len()).await == Some(3)
        })
        .await;
    });
}

#[tokio::main(flavor = "current_thread")]
async fn two_of_three_begin_when_the_third_has_joined() {
    let (members, folder) = (members(port()), tempfile::tempdir().unwrap());
    let start = |n: usize| {
        let config = Config::new(&members[n].0).members(members.clone()).state_dir(folder.path().join(&members[n].0));
        Fleet::join(config.suspect_after(LONG))
    };
    let (one, two) = (start(0).await.unwrap(), start(1).await.unwrap());
    let mut candidate = one.exactly_one("billing");
    until("it names the third", async || one.view().to_string().contains("n3 may be running the fleet")).await;
    assert!(!one.view().can_act);
    bootstrap(&one, &two, start(2).await.unwrap()).await;
    assert!(timeout(TIMEOUT, candidate.turn()).await.expect("a turn").is_some());
    put(&one, "kept").await;
}

/// Takes longer than `suspect_after` for each command.
struct Slow(Duration);

impl State for Slow {
    fn apply(&mut self, command: Bytes, _: &fleet::Context) -> Result<Bytes, Bytes> {
        std::thread::sleep(self.0);
        Ok(command)
    }

    fn snapshot(&self) -> Snapshot {
        Bytes::new().into()
    }

    fn restore(&mut self, _: Bytes) -> Result<(), String> {
        Ok(())
    }
}

fn a_slow_state_costs_no_membership_and_no_lease() {
    unless_starved(async || {
        let silence = Duration::from_secs(2);
        let fleets = joined(&members(port()), |config| config.suspect_after(silence).lease_duration(silence)).await;
        let kept = keep_leading(&fleets[2]).await;
        let mut states = Vec::new();
        for fleet in &fleets {
            states.push(fleet.replicated("slow", Slow(silence * 2)).await.unwrap());
        }
        put(&fleets[0], "begin").await;
        let mut views = fleets[0].views();
        views.next().await;
        let done = timeout(TIMEOUT, states[1].command("x")).await.unwrap().in_time();
        assert_eq!(done.unwrap(), "x");
        let news = timeout(Duration::from_millis(100), views.next()).await;
        deadline(news.is_err(), &format!("a member has timed out: {news:?}"));
        deadline(!kept.is_finished(), "the lease was lost");
    });
}

struct Job(Arc<AtomicUsize>, bool);

impl Agent for Job {
    fn start(&mut self, _: &Context<'_>) -> Progress {
        self.0.fetch_add(usize::from(!std::mem::replace(&mut self.1, true)), Ordering::SeqCst);
        ExitStatus::OK.into()
    }

    fn stop(&mut self, _: &Context<'_>) -> Progress {
        self.0.fetch_sub(usize::from(std::mem::replace(&mut self.1, false)), Ordering::SeqCst);
        ExitStatus::OK.into()
    }

    fn monitor(&mut self, _: &Context<'_>) -> Progress {
        if self.1 { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
    }
}

#[tokio::main(flavor = "current_thread")]
async fn a_placed_service_runs_where_the_rules_want_it() {
    let (members, folder) = (members(port()), tempfile::tempdir().unwrap());
    let running = [0, 1, 2].map(|_| Arc::new(AtomicUsize::new(0)));
    let mut placed = Vec::new();
    for ((name, _), running) in members.iter().zip(&running) {
        let config = Config::new(name).members(members.clone()).state_dir(folder.path().join(name));
        let running = running.clone();
        let placement = Placement::new(config).service("db", move || Job(running.clone(), false));
        placed.push(placement.rules("location home db 100: n2").start().await.unwrap());
    }
    let settled = timeout(TIMEOUT, async {
        while running.each_ref().map(|running| running.load(Ordering::SeqCst)) != [0, 1, 0] {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    assert!(settled.await.is_ok(), "{}", placed[0].status().await);
}

/// A process that runs an example, ended when this is dropped.
struct Example(Child, Receiver<String>);

impl Drop for Example {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn example_path(name: &str) -> PathBuf {
    // The examples are in the profile's directory, and the tests somewhere below it.
    let test = std::env::current_exe().unwrap();
    let found = test.ancestors().map(|directory| directory.join("examples").join(name)).find(|path| path.is_file());
    found.unwrap_or_else(|| panic!("first run: cargo build -p harness --profile test --example {name}"))
}

fn example(name: &str, arguments: &[&str]) -> Example {
    let path = example_path(name);
    let mut child = Command::new(&path).args(arguments).stdout(Stdio::piped()).spawn().expect("cargo has built it");
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let (tell, told) = channel();
    std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| tell.send(line)));
    Example(child, told)
}

fn the_example_goes_on_in_another_process_when_one_is_killed() {
    let port = port().to_string();
    let mut processes = ["n1", "n2", "n3"].map(|name| Some(example("exactly_one", &[name, &port])));
    let mut last = None;
    for _ in 0..2 {
        let (who, line) = (0..)
            .take(1200)
            .find_map(|_| {
                std::thread::sleep(Duration::from_millis(50));
                let said = |process: &Option<Example>| process.as_ref().and_then(|p| p.1.try_iter().last());
                processes.iter().enumerate().find_map(|(who, process)| Some((who, said(process)?)))
            })
            .expect("a leader is elected");
        let token: Vec<u64> =
            line.rsplit(' ').next().unwrap().split('.').map(|number| number.parse().unwrap()).collect();
        assert!(last.as_ref().is_none_or(|last| token > *last), "{line} after {last:?}");
        last = Some(token);
        processes[who] = None;
    }
}

fn the_example_of_the_map_runs_to_its_end() {
    unless_starved(async || {
        let output = Command::new(example_path("replicated_map")).arg(port().to_string()).output().unwrap();
        let (text, error) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(!error.contains("panicked"), "{error}");
        deadline(!error.contains("not written") && !error.contains("Error: no majority"), &error);
        assert!(output.status.success() && text.contains("n2 reads 320\n"), "{text}{error}");
        deadline(!text.contains("n1 lowers it: Err(nobody can say"), &text);
        assert!(text.contains("n1 lowers it: Err(the entry tea is not as expected)"), "{text}");
    });
}
