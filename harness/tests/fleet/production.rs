//! What a service needs in production: reasons, limits, slow states, host names, watchers.

use super::*;
use harness::fleet::{AsyncState, Limits, News, Trouble, Why};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Mutex;

#[derive(Clone, Default)]
struct Log(Arc<Mutex<String>>);

impl Log {
    fn of(&self, config: Config) -> Config {
        let log = self.clone();
        config.log(move |line| *log.0.lock().unwrap() += &format!("{line}\n"))
    }

    fn text(&self) -> String {
        self.0.lock().unwrap().clone()
    }

    async fn says(&self, text: &str) {
        until(text, async || self.text().contains(text)).await;
    }
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn a_minority_reports_missing_members_and_wrong_secrets() {
    let (members, log) = (members(port()), Log::default());
    let config = |name: &str| Config::new(name).in_memory().members(members.clone()).patience(Duration::from_secs(1));
    let one = Fleet::join(log.of(config("n1").secret(SECRET))).await.unwrap();
    let _three = Fleet::join(config("n3").secret([8; 32])).await.unwrap();
    log.says("n3 has another key or secret").await;
    log.says("here: n1; they cannot act").await;
    assert_eq!(one.view().missing, ["n2", "n3"]);
    assert_eq!(one.map("a").put("b", "c").await, Err(NotDone::Refused(Refusal::NoMajority)));
    log.says("a request is refused: here: n1; they cannot act").await;
    let (health, overdue) = (one.health().await, one.lock("a").await.err().unwrap());
    assert!(health.live && !health.ready && matches!(overdue, Refusal::Overdue { .. }));
    for text in [health.to_string(), format!("{overdue:?}"), one.explain(Refusal::NoMajority).await.to_string()] {
        assert!(text.contains("missing: n2, n3") && text.contains("`secret`"), "{text}");
    }

    let taken = format!("{:?}", Fleet::join(config("n1")).await.unwrap_err());
    assert!(taken.starts_with(&format!("n1 cannot listen at {}", members[0].1)), "{taken}");
    assert!(
        format!("{:?}", Fleet::join(config("n2").secret("short")).await.unwrap_err())
            .starts_with("a secret of 5 bytes")
    );
    one.clone().leave().await;
    assert!(!one.health().await.live);
}

pub(super) fn a_waiting_member_names_the_holder() {
    unless_starved(async || {
        let log = Log::default();
        let [one, two, three] = joined(&members(port()), |config| log.of(config)).await;
        let kept = keep_leading(&one).await;
        let mut candidate = two.exactly_one("billing");
        let _waits = tokio::spawn(async move { candidate.turn().await.is_some() });
        until("the log and the view say it", async || {
            deadline(!kept.is_finished(), "the turn was lost");
            log.text().contains("n2 waits: n1 holds 'billing' under token")
                && matches!(&two.view().waits[..], [Why::Held { by, .. }] if by == "n1")
        })
        .await;
        two.current().await.in_time().unwrap();
        three.current().await.in_time().unwrap();
        let late = three.lock_within("billing", Duration::from_millis(200)).await.err().unwrap().to_string();
        deadline(!kept.is_finished(), "the turn was lost");
        assert!(
            late.starts_with("gave up after 200ms: n1 holds 'billing'") && late.ends_with("next in line: n2"),
            "{late}"
        );
        three.leave().await;
        log.says("n3 cannot be reached").await;
        let text = log.text();
        assert!(
            text.contains("n1 has the lease of 'billing'") && !text.contains('[') && !text.contains("host"),
            "{text}"
        );
    });
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn refusals_name_their_limits() {
    let fleet = Fleet::join(Config::new("n1").in_memory().members(members(port()).into_iter().take(1))).await.unwrap();
    together(&[&fleet]).await;
    let (map, told) = (fleet.map("a"), |result: Result<(), NotDone>| result.unwrap_err().to_string());
    let send = async |it: Vec<u8>| fleet.request(harness::fleet::Request::send("q", it)).await.done().map(drop);
    assert_eq!(
        told(map.put("b", vec![0; 10_000_000]).await.map(drop)),
        "10 MB is more than the 1 MiB that one entry may have"
    );
    assert_eq!(told(send(vec![0; 20 << 20]).await), "20 MiB is more than the 1 MiB that one message may have");
    let mut limits = Limits::default();
    (limits.entries, limits.waiting) = (1, 1);
    fleet.set_limits(limits).await.unwrap();
    assert_eq!(fleet.limits().await, Some(limits));
    send("1".into()).await.unwrap();
    assert_eq!(told(send("2".into()).await), "2 messages are more than the 1 that one queue may have");
    let _held = fleet.lock("a").await.unwrap();
    assert_eq!(
        fleet.lock("b").await.err().unwrap().to_string(),
        "2 locks are more than the 1 that all members together may have"
    );
}

/// Counts commands, each when the gate is open.
#[derive(Clone, Default)]
struct Count(u64, Arc<tokio::sync::Mutex<()>>);

impl Count {
    fn count(&mut self, command: &[u8]) -> Result<Bytes, Bytes> {
        self.0 += u64::from(*command.first().ok_or("empty")?);
        Ok(self.0.to_string().into())
    }
}

impl State for Count {
    fn apply(&mut self, command: Bytes, _: &fleet::Context) -> Result<Bytes, Bytes> {
        drop(self.1.blocking_lock());
        self.count(&command)
    }

    fn snapshot(&self) -> Snapshot {
        self.0.to_le_bytes().to_vec().into()
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        self.0 = u64::from_le_bytes(snapshot[..].try_into().map_err(|_| "eight bytes")?);
        Ok(())
    }
}

impl AsyncState for Count {
    async fn apply(&mut self, command: Bytes, _: &fleet::Context) -> Result<Bytes, Bytes> {
        drop(self.1.lock().await);
        self.count(&command)
    }

    fn snapshot(&self) -> Snapshot {
        State::snapshot(self)
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        State::restore(self, snapshot)
    }
}

pub(super) fn a_slow_state_delays_nothing_else() {
    unless_starved(async || {
        let (members, count) = (members(port()), Count::default());
        let join = |name: &str| Fleet::join(Config::new(name).in_memory().members(members.clone()).suspect_after(LONG));
        let (one, two) = (join("n1").await.unwrap(), join("n2").await.unwrap());
        bootstrap(&one, &two, join("n3").await.unwrap()).await;
        let slow = one.replicated_slow("count", count.clone()).await.unwrap();
        let awaiting = two.replicated_async("count", count.clone()).await.unwrap();
        assert!(one.replicated_slow("count", Count::default()).await.is_err());
        for n in 1..=100 {
            assert_eq!([&slow, &awaiting][n % 2].command(vec![1]).await.in_time().unwrap(), n.to_string());
        }
        assert_eq!(slow.command("").await.in_time(), Err(NotDone::Refused(Refusal::State { answer: "empty".into() })));
        assert_eq!(one.look(|services| services.usage().states).await.unwrap(), [("count".to_owned(), 8)]);

        let (closed, stuck) = (count.1.lock().await, slow.clone());
        let stuck = tokio::spawn(async move { stuck.command(vec![1]).await });
        // A third member gets the state, with the command that nobody has applied, and goes on with it.
        let three = join("n3").await.unwrap();
        let quick = three.replicated("count", Count::default()).await.unwrap();
        until("it has the state", async || quick.read(|count| count.0).await == Some(101)).await;
        assert_eq!(quick.command(vec![1]).await.in_time().unwrap(), "102");
        put(&one, "free").await;
        deadline(one.lock("free").await.unwrap().confirm().await, "the lock was lost");
        if stuck.is_finished() {
            panic!("answered before it was applied: {:?}", stuck.await.unwrap().in_time());
        }
        drop(closed);
        assert_eq!(stuck.await.unwrap().in_time().unwrap(), "101");
        assert_eq!(slow.read_current(|count| count.0).await.in_time(), Ok(102));

        two.leave().await;
        let back = join("n2").await.unwrap().replicated_async("count", count).await.unwrap();
        until("it is restored", async || back.read(|count| count.0).await == Some(102)).await;
    });
}

/// A name service for addresses on loopback.
#[derive(Clone, Default)]
struct Names(Arc<Mutex<BTreeMap<String, Vec<IpAddr>>>>);

impl Names {
    fn set(&self, host: &str, numbers: &[u8]) {
        self.0
            .lock()
            .unwrap()
            .insert(host.to_owned(), numbers.iter().map(|n| IpAddr::from([127, 0, 34, *n])).collect());
    }

    fn config(&self, name: &str, port: u16) -> Config {
        let names = self.clone();
        let resolver =
            move |host: &str| names.0.lock().unwrap().get(host).cloned().ok_or(std::io::Error::other("unknown"));
        Config::new(name).in_memory().secret(SECRET).port(port).suspect_after(LONG).resolver(resolver)
    }
}

pub(super) fn names_are_waited_for_and_followed() {
    unless_starved(async || {
        let (names, port, log) = (Names::default(), port() + 1, Log::default());
        let join = |name: &str| Fleet::join(log.of(names.config(name, port).stateful_set("set", 3).namespace("test")));
        let early = tokio::spawn(join("pod-0"));
        log.says("'pod-0.set', does not resolve: unknown; retrying").await;
        names.set("pod-0.set", &[1]);
        names.set("pod-1.set", &[2]);
        let (zero, one) = (early.await.unwrap().unwrap(), join("pod-1").await.unwrap());
        let is_unresolved = |it: &Trouble| matches!(it, Trouble::Unresolved { member, .. } if member == "pod-2");
        until("two meet", async || zero.view().members.len() == 2 && zero.view().troubles.iter().any(is_unresolved))
            .await;
        assert_eq!(zero.view().missing, ["pod-2"], "it keeps its vote");

        names.set("pod-2.set", &[3]);
        let two = join("pod-2").await.unwrap();
        together(&[&zero, &one, &two]).await;
        let kept = keep_leading(&zero).await;
        // Each comes back elsewhere, the second at the former address of the first.
        two.leave().await;
        names.set("pod-2.set", &[4]);
        let two = join("pod-2").await.unwrap();
        together(&[&zero, &one, &two]).await;
        one.leave().await;
        names.set("pod-1.set", &[3]);
        let one = join("pod-1").await.unwrap();
        together(&[&zero, &one, &two]).await;
        deadline(!kept.is_finished(), &format!("the turn was lost:\n{}", log.text()));
        until("nothing is amiss", async || zero.view().to_string() == "here: pod-0, pod-1, pod-2; they can act").await;
    });
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn members_find_each_other_behind_one_name() {
    let (names, port) = (Names::default(), port() + 1);
    let config = |name: &str| names.config(name, port).members_at("all", ["a", "b", "c"]);
    let join = async |name| Fleet::join(config(name)).await.unwrap();
    names.set("all", &[1, 2, 3]);
    let (c, a, b) = (join("c").await, join("a").await, join("b").await);
    together(&[&a, &b, &c]).await;
    c.leave().await;
    names.set("all", &[2, 3, 4]);
    let c = join("c").await;
    together(&[&a, &b, &c]).await;
    let watcher = Fleet::join(config("w").read_only()).await.unwrap();
    until("it follows", async || watcher.view().members == ["a", "b", "c"]).await;
}

pub(super) fn three_voters_serve_a_hundred_watchers() {
    unless_starved(async || {
        let members = members(port());
        let [one, two, three] = joined(&members, |config| config.watchers(60)).await;
        let config =
            |name: &str| Config::new(name).members(members.clone()).secret(SECRET).suspect_after(LONG).read_only();
        one.replicated("count", Count::default()).await.unwrap().command(vec![7]).await.in_time().unwrap();
        let mut watchers = Vec::new();
        for n in 0..100 {
            watchers.push(Fleet::join(config(&format!("w{n}"))).await.unwrap());
        }
        let all_read = async |value: &str| {
            put(&one, value).await;
            for watcher in &watchers {
                until("it is fed", async || watcher.current().await.is_ok()).await;
                assert_eq!(watcher.map("test").get("key").await.unwrap().unwrap().value, value);
            }
        };
        all_read("1").await;
        let watcher = &watchers[0];
        let (mut changes, mut news) = (watcher.map("test").watch("").await, watcher.subscribe("").await);
        three.leave().await;
        one.publish("topic", "hello").await.in_time().unwrap();
        all_read("2").await;
        for value in ["1", "2"] {
            assert_eq!(changes.next().await.unwrap().entry.unwrap().value, value);
        }
        std::assert_matches!(news.next().await, Some(News::Event { from, .. }) if from == "n1");
        assert_eq!(watcher.replicated("count", Count::default()).await.unwrap().read(|count| count.0).await, Some(7));
        assert_eq!(watcher.map("test").put("key", "3").await, Err(NotDone::Refused(Refusal::ReadOnly)));
        assert_eq!(watcher.lock("a").await.err(), Some(Refusal::ReadOnly));
        assert_eq!(watcher.view().to_string(), "here: n1, n2; they can act; missing: n3");

        watchers.truncate(1);
        let stranger = Fleet::join(config("x").secret([8; 32])).await.unwrap();
        until("it says why", async || {
            stranger.view().to_string().contains("cannot replicate from n1 (it has another secret")
        })
        .await;
        // A state of several portions.
        for key in ["a", "b"] {
            one.map("large").put(key, vec![1; 300_000]).await.in_time().unwrap();
        }
        stranger.change_secret(SECRET).await.unwrap();
        until("it has all", async || stranger.map("large").entries("").await.is_ok_and(|all| all.len() == 2)).await;
        two.leave().await;
        until("nobody can feed it", async || !watchers[0].health().await.ready).await;
        assert!(watchers[0].current().await.is_err());
    });
}
