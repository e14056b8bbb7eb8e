//! n3 runs a program with older types. It reads what was written or gets an error, and never has a state of its own.

use super::*;
use harness::fleet::{CodecError, ReadError};
use serde::de::DeserializeOwned;
use std::marker::PhantomData;

trait Amount: Serialize + DeserializeOwned + Send + Sync + 'static {
    fn total(&self) -> u32;
}

#[derive(Serialize, Deserialize)]
struct Old {
    net: u32,
}

#[derive(Serialize, Deserialize)]
struct New {
    net: u32,
    #[serde(default)]
    tax: u32,
}

/// The deliberate bug: it decodes the new field, and ignores it.
#[derive(Serialize, Deserialize)]
struct Careless(New);

impl Amount for Old {
    fn total(&self) -> u32 {
        self.net
    }
}

impl Amount for New {
    fn total(&self) -> u32 {
        self.net + self.tax
    }
}

impl Amount for Careless {
    fn total(&self) -> u32 {
        self.0.net
    }
}

/// The number of commands, and their sum.
#[derive(Serialize, Deserialize)]
struct Sum<A>(u32, u32, PhantomData<A>);

impl<A: Amount> StateMachine for Sum<A> {
    type Command = A;
    type Reply = ();

    fn apply(&mut self, amount: A, _: &Context) {
        (self.0, self.1) = (self.0 + 1, self.1 + amount.total());
    }
}

#[derive(Default)]
struct Seen {
    /// Every command adds 10.
    sums: BTreeSet<(u32, u32)>,
    old_read_until: u32,
    stopped: bool,
    undecodable: bool,
}

async fn new_program(fleet: Fleet, seen: Arc<History<Seen>>) {
    let sum = fleet.state("sum", Sum::<New>(0, 0, PhantomData)).await.unwrap();
    while seen.now() < LAST_WORK {
        let tax = u32::from(seen.now() > SECONDS(12));
        _ = sum.command(&New { net: 10 - tax, tax }).await;
        _ = fleet.map("map").typed::<u32>().put("key", &(7 + 1000 * tax)).await;
        let read = sum.read(|sum| (sum.0, sum.1)).await;
        seen.with(|seen| seen.sums.extend(read));
        pause(400).await;
    }
    std::future::pending().await
}

async fn old_program<A: Amount>(fleet: Fleet, seen: Arc<History<Seen>>) {
    let sum = fleet.state("sum", Sum::<A>(0, 0, PhantomData)).await;
    loop {
        match fleet.map("map").typed::<u8>().get("key").await {
            Ok(entry) => assert!(entry.is_none_or(|entry| entry.value == 7)),
            Err(error) => {
                seen.with(|seen| seen.undecodable = matches!(error, ReadError::Codec(CodecError::Decode { .. })))
            }
        }
        if let Ok(sum) = &sum {
            let read = sum.read_current(|sum| (sum.0, sum.1)).await;
            seen.with(|seen| match read {
                Ok(read) => (seen.old_read_until, _) = (read.0, seen.sums.insert(read)),
                Err(refusal) => seen.stopped |= matches!(refusal, Refusal::Stopped { .. }),
            });
        }
        pause(300).await;
    }
}

fn mixed<A: Amount>() -> Builder {
    let program = |fleet: Fleet, seen| async move {
        if fleet.name() == "n3" { old_program::<A>(fleet, seen).await } else { new_program(fleet, seen).await }
    };
    fleet_of(program, |seen| {
        assert!(!seen.sums.is_empty());
        assert!(seen.sums.iter().all(|(count, sum)| count * 10 == *sum), "a state has diverged");
    })
}

#[test]
#[ignore = "slow"]
fn an_older_program_gets_errors_and_does_not_diverge() {
    let noticed = |seen: &mut Seen| seen.old_read_until > 10 && seen.stopped && seen.undecodable;
    with_fixed_faults(mixed::<Old>()).finally(move |world| world.shared::<History<Seen>>().with(noticed)).test();
    with_random_faults(mixed::<Old>()).test();
}

#[test]
#[ignore = "slow"]
fn a_program_that_ignores_a_field_is_found() {
    assert_found(mixed::<Careless>().until(SECONDS(14)), "has diverged");
}

#[test]
fn bytes_of_other_types_are_errors() {
    alone(|fleet| async move {
        #[derive(Debug, Serialize, Deserialize)]
        struct Tree(Vec<Tree>);

        let (raw, typed) = (fleet.map("map"), fleet.map("map").typed::<Tree>());
        let (deep, long) = ([&[1][..], &[0x81; 100_000]].concat(), [&[1, 0x9b][..], &[0x7f; 8]].concat());
        for bytes in [vec![], vec![1], vec![2, 0x80], vec![1, 0x80, 0], deep, long] {
            raw.put("key", bytes).await.unwrap();
            std::assert_matches!(typed.get("key").await, Err(ReadError::Codec(CodecError::Decode { .. })));
        }
        let unreadable = (0..300).fold(Tree(Vec::new()), |tree, _| Tree(vec![tree]));
        std::assert_matches!(typed.put("key", &unreadable).await, Err(RequestError::Codec(CodecError::Encode { .. })));

        let log = fleet.state("log", Log::default()).await.unwrap();
        fleet.request(harness::fleet::Request::command("typed/log", "raw")).await.done().unwrap_err();
        assert_eq!(log.command(&7).await, Ok(0));
    });
}
