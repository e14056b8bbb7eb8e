//! Typed states on real members: unusual values, divergence, reads that panic, and data of release 0.4.0.

mod patches;
mod shop;
mod stored;

use harness_fleet::{AsyncState, Bytes, Config, Context, Fleet, Retry, Snapshot, State, StateMachine, Trouble};
use serde::{Deserialize, Serialize};
use shop::{Order, Shop, order};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

async fn until(mut condition: impl AsyncFnMut() -> bool) {
    let wait = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(120), wait).await.unwrap();
}

async fn start(folder: &Path, count: usize) -> Vec<Fleet> {
    join(&configure(folder, count)).await
}

/// Names of members, with ports that are free for UDP and TCP.
fn addresses(count: usize) -> Vec<(String, String)> {
    let bind = |_| {
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        TcpListener::bind(udp.local_addr().unwrap()).ok().map(|_| udp)
    };
    let free: Vec<_> = (0..1000).filter_map(bind).take(count).collect();
    free.iter().zip(1..).map(|(free, n)| (format!("n{n}"), free.local_addr().unwrap().to_string())).collect()
}

fn configure(folder: &Path, count: usize) -> Vec<Config> {
    configure_at(folder, &addresses(count))
}

fn configure_at(folder: &Path, listed: &[(String, String)]) -> Vec<Config> {
    let config = |name| Config::new(name).members(listed.to_vec()).suspect_after(Duration::from_secs(4));
    listed.iter().map(|(name, _)| config(name).state_dir(folder.join(name))).collect()
}

async fn join(configs: &[Config]) -> Vec<Fleet> {
    let mut all = Vec::new();
    for config in configs {
        all.push(Fleet::join(config.clone()).await.unwrap());
    }
    for fleet in &all {
        until(async || fleet.health().await.ready).await;
    }
    all
}

/// Declares a state whose command is a number.
macro_rules! machine {
    ($name:ident $fields:tt, |$state:ident, $command:pat_param| -> $reply:ty $apply:block $($more:item)?) => {
        #[derive(Clone, Default, Serialize, Deserialize)]
        struct $name $fields

        impl StateMachine for $name {
            type Command = u8;
            type Reply = $reply;

            fn apply(&mut $state, $command: u8, _: &Context) -> $reply $apply

            $($more)?
        }
    };
}

#[cfg(feature = "sim")]
mod deploys;
#[cfg(feature = "sim")]
mod stepped;
#[cfg(feature = "sim")]
mod timeouts;

#[tokio::test]
async fn typed_data_of_release_0_4_0_opens_whole() {
    let folder = tempfile::tempdir().unwrap();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/state/fleet-0.4.0-typed");
    for name in ["n1", "n2", "n3"] {
        fs::create_dir(folder.path().join(name)).unwrap();
        for file in fs::read_dir(fixture.join(name)).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), folder.path().join(name).join(file.file_name())).unwrap();
        }
    }
    let all = start(folder.path(), 3).await;
    for fleet in &all {
        let shop = fleet.state("shop", Shop::default()).await.unwrap();
        for n in [0, 9] {
            assert_eq!(shop.command_once(&n.to_string(), &order(99)).await, Ok((usize::from(n) + 1, order(n))));
        }
        assert_eq!(shop.read_current(|shop| shop.0.clone()).await, Ok((0..10).map(order).collect()));
        assert_eq!(fleet.map("orders").typed::<Order>().get("7").await.unwrap().unwrap().value, order(7));
    }
    let jobs = all[0].jobs::<Order>("orders", Retry::new(3, Duration::ZERO));
    assert_eq!(jobs.next().await.unwrap().job(), Ok(order(8)));
}

#[tokio::test]
async fn values_that_apply_makes_survive_a_backup() {
    #[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Number {
        Small(u8),
        Large(u64),
    }
    machine!(Odd { patch: Option<Option<u8>>, number: Option<Number> }, |self, n| -> Option<Option<u8>> {
        (self.patch, self.number) = (Some(None), (n > 0).then_some(Number::Large(n.into())));
        self.patch
    });
    let is_unsaved = |fleet: &Fleet| fleet.view().troubles.iter().any(|it| matches!(it, Trouble::NoSnapshot { .. }));

    for n in [0, 1] {
        let folder = tempfile::tempdir().unwrap();
        let fleet = start(&folder.path().join("old"), 1).await.remove(0);
        let odd = fleet.state("odd", Odd::default()).await.unwrap();
        assert_eq!(odd.command_once("key", &n).await, Ok(Some(None)));
        for _ in 0..300 {
            odd.command(&n).await.unwrap();
        }
        let backup = folder.path().join("backup");
        fleet.backup(&backup).await.unwrap();
        let keeps_commands = fs::metadata(&backup).unwrap().len() > 10_000;
        assert_eq!((is_unsaved(&fleet), keeps_commands), (n == 1, n == 1));
        odd.command(&0).await.unwrap();
        until(async || !is_unsaved(&fleet)).await;

        let config = Config::new("n1").members([("n1", "127.0.0.1")]).state_dir(folder.path().join("n1"));
        Fleet::restore(&config, &backup).await.unwrap();
        let odd = start(folder.path(), 1).await[0].state("odd", Odd::default()).await.unwrap();
        assert_eq!(odd.command_once("key", &7).await, Ok(Some(None)));
        let Odd { patch, number } = odd.read_current(Odd::clone).await.unwrap();
        assert_eq!((patch, number), (Some(None), (n == 1).then_some(Number::Large(1))));
    }
}

machine!(Counter { count: u8 }, |self, n| -> () { self.count += n });

#[tokio::test]
async fn another_apply_changes_no_backup() {
    machine!(Double { count: u8 }, |self, n| -> () { self.count += 2 * n });
    let folder = tempfile::tempdir().unwrap();
    let (fleet, backup) = (start(&folder.path().join("old"), 1).await.remove(0), folder.path().join("backup"));
    let counter = fleet.state("it", Counter::default()).await.unwrap();
    for _ in 0..3 {
        counter.command(&1).await.unwrap();
    }
    fleet.backup(&backup).await.unwrap();
    let configs = configure(folder.path(), 1);
    Fleet::restore(&configs[0], &backup).await.unwrap();
    let double = join(&configs).await[0].state("it", Double::default()).await.unwrap();
    assert_eq!(double.read_current(|it| it.count).await, Ok(3));
}

#[tokio::test]
async fn another_initial_value_changes_no_stored_state() {
    let folder = tempfile::tempdir().unwrap();
    let all = start(folder.path(), 3).await;
    let names = ["a", "b", "c", "d"];
    for name in names {
        assert_eq!(all[0].state(name, Counter { count: 100 }).await.unwrap().command(&1).await, Ok(()));
    }
    // The other two only vote.
    let has_snapshot = |name: &str| {
        let file = fs::read(folder.path().join(name).join("state-1")).unwrap();
        file.windows(7).filter(|bytes| bytes == b"count\x18\x65").count() == names.len()
    };
    until(async || ["n1", "n2", "n3"].into_iter().all(has_snapshot)).await;
    for fleet in all {
        fleet.leave().await;
    }
    for fleet in &start(folder.path(), 3).await {
        for name in names {
            let counter = fleet.state(name, Counter::default()).await.unwrap();
            assert_eq!(counter.read_current(|counter| counter.count).await, Ok(101));
        }
    }
}

#[tokio::test]
async fn another_initial_value_changes_no_state_of_a_member_that_missed_its_first_command() {
    let folder = tempfile::tempdir().unwrap();
    let listed = addresses(3);
    let configs: Vec<_> = configure_at(folder.path(), &listed).into_iter().map(|config| config.watchers(1)).collect();
    let mut all = join(&configs).await;
    all.remove(2).leave().await;
    let counter = all[0].state("it", Counter { count: 100 }).await.unwrap();
    assert_eq!(counter.command(&1).await, Ok(()));
    let has_snapshot = |name: &str| {
        let file = fs::read(folder.path().join(name).join("state-1")).unwrap();
        file.windows(7).any(|bytes| bytes == b"count\x18\x65")
    };
    until(async || ["n1", "n2"].into_iter().all(has_snapshot)).await;
    let reader = Config::new("reader").members(listed).read_only();
    for fleet in join(&[configs[2].clone(), reader]).await {
        let counter = fleet.state("it", Counter::default()).await.unwrap();
        until(async || counter.read(|counter| counter.count).await != Some(0)).await;
        assert_eq!(counter.read(|counter| counter.count).await, Some(101));
    }
}

#[tokio::test]
async fn replies_that_are_written_differently_each_time_stop_no_member() {
    static NONCE: AtomicU64 = AtomicU64::new(0);
    #[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
    #[serde(into = "(u64, u8)", from = "(u64, u8)")]
    struct Sealed(u8);
    impl From<Sealed> for (u64, u8) {
        fn from(Sealed(value): Sealed) -> Self {
            (NONCE.fetch_add(1, Ordering::Relaxed), value)
        }
    }
    impl From<(u64, u8)> for Sealed {
        fn from((_, value): (u64, u8)) -> Self {
            Sealed(value)
        }
    }
    machine!(Vault {}, |self, n| -> Sealed { Sealed(n) });
    compare::<Vault, Vault>(Verdict::Equal).await;
}

#[tokio::test]
async fn a_first_snapshot_that_was_held_back_is_stored_when_all_members_are_back() {
    machine!(Odd { patched: Option<Option<u8>> }, |self, _| -> () { self.patched = Some(None) });
    let folder = tempfile::tempdir().unwrap();
    let configs = configure(folder.path(), 3);
    let mut all = join(&configs).await;
    all.remove(2).leave().await;
    until(async || all[0].view().members.len() == 2).await;
    all[0].state("it", Odd::default()).await.unwrap().command(&0).await.unwrap();
    let file = folder.path().join("n1/state-1");
    let has_snapshot = || fs::read(&file).unwrap().windows(9).any(|bytes| bytes == b"patched\xd8\x7a");
    assert!(!has_snapshot());
    let back = join(&configs[2..]).await;
    back[0].state("it", Odd::default()).await.unwrap();
    until(async || has_snapshot()).await;
}

#[tokio::test]
async fn an_initial_value_may_read_back_as_another() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Limits {
        daily: Option<u8>,
    }
    machine!(Account { #[serde(flatten)] limits: Option<Limits> }, |self, _| -> bool { self.limits.is_some() });
    let folder = tempfile::tempdir().unwrap();
    let fleet = start(folder.path(), 1).await.remove(0);
    assert_eq!(fleet.state("it", Account::default()).await.unwrap().command(&0).await, Ok(true));
}

#[derive(PartialEq, Debug)]
enum Verdict {
    Equal,
    Reported,
    Stopped,
}

/// Runs `A` on two members and `B` on the third, and waits for the third's verdict on one command.
async fn compare<A, B>(expected: Verdict)
where
    A: StateMachine<Command = u8> + Default,
    B: StateMachine<Command = u8> + Default,
{
    let folder = tempfile::tempdir().unwrap();
    let all = start(folder.path(), 3).await;
    let verdict = async |fleet: &Fleet, name: &str| {
        let of_state = |trouble| match trouble {
            Trouble::Stopped { state, .. } if state == name => Some(Verdict::Stopped),
            Trouble::Differs { state, .. } if state == name => Some(Verdict::Reported),
            _ => None,
        };
        fleet.health().await.view.troubles.into_iter().find_map(of_state).unwrap_or(Verdict::Equal)
    };
    // A state that differs from the start shows when a check has taken place.
    let check = async |name: &str| {
        let mut counters = Vec::new();
        for (fleet, count) in all.iter().zip(0..) {
            counters.push(fleet.state(name, Counter { count }).await.unwrap());
        }
        counters[0].command(&0).await.unwrap();
        until(async || verdict(&all[2], &format!("typed/{name}")).await == Verdict::Reported).await;
    };
    let state = all[0].state("it", A::default()).await.unwrap();
    all[1].state("it", A::default()).await.unwrap();
    all[2].state("it", B::default()).await.unwrap();
    check("before").await;
    state.command(&50).await.unwrap();
    if expected != Verdict::Stopped {
        check("after").await;
    }
    until(async || verdict(&all[2], "typed/it").await == expected).await;
    assert!(all[0].health().await.live && all[1].health().await.live);
}

#[tokio::test]
async fn hash_tables_are_equal_in_any_order() {
    machine!(Sets { all: HashMap<u8, HashSet<u8>> }, |self, n| -> Self {
        self.all.extend((0..n).map(|n| (n, (0..n).collect())));
        self.clone()
    });
    compare::<Sets, Sets>(Verdict::Equal).await;
}

#[tokio::test]
async fn swapped_values_stop_the_state_at_any_size() {
    machine!(Up { seats: BTreeMap<u8, u8>, text: String }, |self, n| -> () {
        (self.seats, self.text) = ((0..n).zip(0..n).collect(), "x".repeat(9 << 20));
    });
    machine!(Down { seats: BTreeMap<u8, u8>, text: String }, |self, n| -> () {
        (self.seats, self.text) = ((0..n).rev().zip(0..n).collect(), "x".repeat(9 << 20));
    });
    compare::<Up, Down>(Verdict::Stopped).await;
}

#[tokio::test]
async fn another_reply_stops_the_state() {
    machine!(Accepts {}, |self, count| -> Result<Counter, String> { Ok(Counter { count }) });
    machine!(Refuses {}, |self, _| -> Result<Counter, String> { Err("no".into()) });
    compare::<Accepts, Refuses>(Verdict::Stopped).await;
}

#[tokio::test]
async fn so_does_another_variant_of_a_tagged_reply() {
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type")]
    enum Sale {
        Sold { seat: u8 },
        SoldOut,
    }
    machine!(Accepts {}, |self, seat| -> Sale { Sale::Sold { seat } });
    machine!(Refuses {}, |self, _| -> Sale { Sale::SoldOut });
    #[derive(Serialize, Deserialize)]
    #[serde(tag = "type", content = "seat")]
    enum Adjacent {
        Sold(u8),
        SoldOut,
    }
    machine!(Sells {}, |self, seat| -> Adjacent { Adjacent::Sold(seat) });
    machine!(Declines {}, |self, _| -> Adjacent { Adjacent::SoldOut });
    tokio::join!(compare::<Accepts, Refuses>(Verdict::Stopped), compare::<Sells, Declines>(Verdict::Stopped));
}

#[tokio::test]
async fn a_late_report_breaks_a_tie() {
    machine!(Echo { reply: u8 }, |self, _| -> u8 { self.reply });
    let folder = tempfile::tempdir().unwrap();
    for wrong in [0, 1] {
        let (all, mut states) = (start(&folder.path().join(wrong.to_string()), 3).await, Vec::new());
        for (index, fleet) in all.iter().enumerate() {
            states.push(fleet.state("it", Echo { reply: (index == wrong).into() }).await.unwrap());
        }
        // The others learn from its first report that it has the state.
        until(async || !all[2].health().await.view.troubles.is_empty()).await;
        let busy = states[2].read(|_| std::thread::sleep(Duration::from_secs(6)));
        tokio::join!(busy, states[0].command(&0)).1.unwrap();
        until(async || !all[wrong].health().await.live).await;
        assert!(all[1 - wrong].health().await.live && all[2].health().await.live);
    }
}

#[tokio::test]
async fn reads_without_a_replica_fail_after_the_timeout_or_when_the_member_leaves() {
    let [own, silent] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
    let members = [("n1", &own), ("n2", &silent)].map(|(name, it)| (name, it.local_addr().unwrap().to_string()));
    drop(own);
    let config = Config::new("n1").members(members).in_memory().patience(Duration::from_millis(200));
    let fleet = Fleet::join(config).await.unwrap();
    let (map, jobs) = (fleet.map("it").typed::<u8>(), fleet.jobs::<u8>("it", Retry::new(1, Duration::ZERO)));
    let errors = async || {
        let (one, all, count) = tokio::join!(map.get("key"), map.entries(""), jobs.len());
        [one.unwrap_err(), all.unwrap_err(), count.unwrap_err()]
    };
    assert_eq!(errors().await, [const { harness_fleet::ReadError::NoReplica }; 3]);
    fleet.leave().await;
    assert_eq!(errors().await, [const { harness_fleet::ReadError::Left }; 3]);
}

#[tokio::test]
async fn the_order_of_a_list_is_reported_and_a_checksum_decides() {
    machine!(Listed { list: Vec<u8> }, |self, n| -> () { self.list.extend((0..n).collect::<HashSet<_>>()) });
    machine!(Up { list: Vec<u8> }, |self, n| -> () { self.list.extend(0..n) }
        fn checksum(&self) -> Option<u64> { Some(self.list.first().map_or(0, |&n| n.into())) });
    machine!(Down { list: Vec<u8> }, |self, n| -> () { self.list.extend((0..n).rev()) }
        fn checksum(&self) -> Option<u64> { Some(self.list.first().map_or(0, |&n| n.into())) });
    tokio::join!(compare::<Listed, Listed>(Verdict::Reported), compare::<Up, Down>(Verdict::Stopped));
}

#[tokio::test]
async fn a_new_field_stops_nothing() {
    machine!(Old { count: u8 }, |self, count| -> Self {
        self.count = count;
        self.clone()
    });
    machine!(Empty { count: u8, note: Option<u8> }, |self, count| -> Self { self.count = count; self.clone() });
    machine!(Filled { count: u8, note: Option<u8> }, |self, count| -> Self {
        *self = Self { count, note: Some(1) };
        self.clone()
    });
    tokio::join!(compare::<Old, Empty>(Verdict::Equal), compare::<Old, Filled>(Verdict::Reported));
}

#[tokio::test]
async fn a_read_that_panics_affects_only_its_caller() {
    struct Raw;
    macro_rules! implement {
        ($trait:ident $($async:ident)?) => {
            impl $trait for Raw {
                $($async)? fn apply(&mut self, command: Bytes, _: &Context) -> Result<Bytes, Bytes> {
                    Ok(command)
                }
                fn snapshot(&self) -> Snapshot {
                    Bytes::new().into()
                }
                fn restore(&mut self, _: Bytes) -> Result<(), String> {
                    Ok(())
                }
            }
        };
    }
    implement!(State);
    implement!(AsyncState async);
    macro_rules! assert_panics {
        ($handle:ident: $($read:ident),*) => {$(
            let handle = $handle.clone();
            let caller = tokio::spawn(async move { handle.$read::<()>(|_| panic!("a bug")).await });
            assert_eq!(caller.await.unwrap_err().into_panic().downcast_ref(), Some(&"a bug"));
        )*};
    }

    let folder = tempfile::tempdir().unwrap();
    let fleet = start(folder.path(), 1).await.remove(0);
    assert_panics!(fleet: look);
    let typed = fleet.state("typed", Counter::default()).await.unwrap();
    assert_panics!(typed: read, read_current);
    typed.command(&1).await.unwrap();
    let (plain, slow) = (fleet.replicated("plain", Raw).await, fleet.replicated_slow("slow", Raw).await);
    for raw in [plain, slow, fleet.replicated_async("async", Raw).await].map(Result::unwrap) {
        assert_panics!(raw: read, read_current);
        raw.command("").await.unwrap();
    }
    assert!(fleet.health().await.live);
}
