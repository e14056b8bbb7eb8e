//! Ten small services, each with one classic bug that needs a fault, and a corrected twin.

use crate::Service;
use harness::fleet::{Context, Fleet, Refusal, RequestError, Retry, Shard, StateMachine, Token};
use harness::sim::{Builder, Simulation};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::sleep;

pub(crate) const SERVICES: [Service; 10] = [
    ("unfenced-write", |bug| service(move |fleet, outside, _| unfenced_write(fleet, outside, bug))),
    ("crash-in-recovery", |bug| service(move |fleet, outside, _| crash_in_recovery(fleet, outside, bug))),
    ("load-does-not-fence", |bug| service(move |fleet, outside, _| load_does_not_fence(fleet, outside, bug))),
    ("read-then-watch", |bug| {
        service(move |fleet, outside, _| read_then_watch(fleet, outside, bug)).finally(|world| {
            let outside = world.shared::<Outside>();
            let seen = outside.seen();
            seen.numbers.is_empty() || seen.values.values().all(|&limit| limit == NEW_LIMIT)
        })
    }),
    ("cursor-in-a-transaction", |bug| service(move |fleet, outside, _| cursor_in_a_transaction(fleet, outside, bug))),
    ("refused-retry", |bug| service(move |fleet, outside, _| refused_retry(fleet, outside, bug))),
    ("swap-repeated", |bug| service(move |fleet, outside, _| swap_repeated(fleet, outside, bug))),
    ("follow-up-sent-twice", |bug| service(move |fleet, outside, _| follow_up_sent_twice(fleet, outside, bug))),
    ("migration-repeated", |bug| {
        service(move |fleet, outside, version| migration_repeated(fleet, outside, version, bug)).deploy(PERIOD * 3, 1)
    }),
    ("old-key-lags", |bug| {
        service(move |fleet, outside, version| old_key_lags(fleet, outside, version, bug))
            .deploy(PERIOD * 3, 1)
            .deploy(PERIOD * 12, 0)
    }),
];

const PERIOD: Duration = Duration::from_secs(2);
/// The duration of a request to an external system.
const CALL: Duration = Duration::from_millis(5);
const NEW_LIMIT: u32 = 200;

/// The systems outside the fleet.
#[derive(Default)]
struct Outside(Mutex<Seen>);

#[derive(Default)]
struct Seen {
    broken: bool,
    last_id: u32,
    numbers: BTreeSet<u32>,
    values: BTreeMap<String, u32>,
    tokens: BTreeMap<String, Token>,
    cursors: BTreeMap<String, harness::fleet::Position>,
}

impl Outside {
    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.0.lock().unwrap()
    }

    fn require(&self, holds: bool) {
        self.seen().broken |= !holds;
    }

    fn new_id(&self) -> u32 {
        let mut seen = self.seen();
        seen.last_id += 1;
        seen.last_id
    }

    /// Uses a number that must be used only once.
    fn use_once(&self, number: u32) {
        let new = self.seen().numbers.insert(number);
        self.require(new);
    }

    /// A request to the database, which rejects a token below the highest one for `fence`.
    async fn fenced<T>(&self, fence: &str, token: Token, request: impl FnOnce(&mut Seen) -> T) -> Option<T> {
        sleep(CALL).await;
        let mut seen = self.seen();
        let highest = seen.tokens.entry(fence.into()).or_insert(token);
        *highest = token.max(*highest);
        (*highest == token).then(|| request(&mut seen))
    }
}

impl Seen {
    fn value(&self, key: &str) -> u32 {
        self.values.get(key).copied().unwrap_or(0)
    }
}

fn service<F: Future<Output = ()> + Send + 'static>(
    program: impl Fn(Fleet, Arc<Outside>, u32) -> F + Send + Sync + 'static,
) -> Builder {
    Simulation::builder(1)
        .nodes(&["n1", "n2", "n3"])
        .shared(Outside::default)
        .program(move |fleet, place| program(fleet, place.shared(), place.version))
        .finally(|world| !world.shared::<Outside>().seen().broken)
}

/// Issues invoice numbers under a lock. Bug: the write is not fenced, so a holder that has lost the lock reuses one.
async fn unfenced_write(fleet: Fleet, outside: Arc<Outside>, bug: bool) {
    let map = fleet.map("invoices").typed::<u32>();
    loop {
        let issue = async {
            let lock = fleet.lock("invoices").await.ok()?;
            let number = map.current().await.ok()?.get("last").await.ok()?.map_or(0, |last| last.value) + 1;
            sleep(CALL).await; // renders the invoice
            let write = if bug { map.transaction() } else { map.transaction().fenced(&lock) };
            write.put("last", &number).commit().await.ok()?;
            Some(number)
        };
        if let Some(number) = issue.await {
            outside.use_once(number);
        }
        sleep(PERIOD).await;
    }
}

/// Writes both sides of a ledger, with a journal. Bug: recovery clears the journal before it has repeated the writes,
/// so a second failure leaves the sides unequal.
async fn crash_in_recovery(fleet: Fleet, outside: Arc<Outside>, bug: bool) {
    loop {
        let book = async {
            let lock = fleet.lock("ledger").await.ok()?;
            let read = |key| outside.fenced("ledger", lock.token(), move |seen| seen.value(key));
            let write = |key: &'static str, value| {
                outside.fenced("ledger", lock.token(), move |seen| _ = seen.values.insert(key.into(), value))
            };
            let open = read("journal").await?;
            if open != 0 {
                let mut steps = [("debit", open), ("credit", open), ("journal", 0)];
                steps.rotate_right(bug.into());
                for (key, value) in steps {
                    write(key, value).await?;
                }
            }
            let (debit, credit) = (read("debit").await?, read("credit").await?);
            outside.require(debit == credit);
            write("journal", debit + 1).await?;
            write("debit", debit + 1).await?;
            write("credit", debit + 1).await?;
            write("journal", 0).await
        };
        book.await;
        sleep(PERIOD).await;
    }
}

/// Caches a counter per shard, and writes it through with the token. Bug: loading does not raise the token, so a late
/// write of the previous holder is accepted after the load, and then overwritten.
async fn load_does_not_fence(fleet: Fleet, outside: Arc<Outside>, bug: bool) {
    async fn store(outside: Arc<Outside>, shard: Shard, count: u32) -> Option<()> {
        let key = shard.index().to_string();
        let before = outside.fenced(&key, shard.token(), |seen| seen.values.insert(key.clone(), count)).await?;
        outside.require(before.unwrap_or(0) + 1 == count);
        Some(())
    }
    async fn count(outside: Arc<Outside>, shard: Shard, bug: bool) -> Option<()> {
        let key = shard.index().to_string();
        let mut count = if bug {
            sleep(CALL).await;
            outside.seen().value(&key)
        } else {
            outside.fenced(&key, shard.token(), |seen| seen.value(&key)).await?
        };
        loop {
            sleep(PERIOD).await;
            count += 1;
            // As with a connection pool, cancelling the caller does not recall the request.
            tokio::spawn(store(outside.clone(), shard.clone(), count)).await.ok()??;
        }
    }
    let work = move |shard| {
        let count = count(outside.clone(), shard, bug);
        async { _ = count.await }
    };
    fleet.shards("counters", 3).run(work).await;
}

/// Applies a rate limit, then follows its changes. Bug: it skips the first entry of the watch as already applied, and
/// so misses a change between the read and the watch.
async fn read_then_watch(fleet: Fleet, outside: Arc<Outside>, bug: bool) {
    let settings = fleet.map("settings").typed::<u32>();
    let apply = async |limit| {
        sleep(CALL).await;
        outside.seen().values.insert(fleet.name().into(), limit);
    };
    let operate = async {
        if fleet.name() == "n1" {
            sleep(PERIOD * 2).await;
            while settings.put("limit", &NEW_LIMIT).await.is_err() {
                sleep(PERIOD / 10).await;
            }
            outside.seen().numbers.insert(NEW_LIMIT);
        }
    };
    let follow = async {
        while !matches!(
            settings.insert("limit", &100).await,
            Ok(_) | Err(RequestError::Refused(Refusal::Changed { .. }))
        ) {
            sleep(PERIOD / 10).await;
        }
        let first = settings.get("limit").await.unwrap();
        if let Some(first) = &first {
            apply(first.value).await;
        }
        let mut changes = settings.watch("limit").await;
        if bug && first.is_some() {
            changes.next().await;
        }
        while let Some(change) = changes.next().await {
            apply(change.value.unwrap().unwrap()).await;
        }
    };
    tokio::join!(operate, follow);
}

/// Copies a map to each node's disk, and resumes from a stored position. Bug: the changes of a transaction share one
/// position, so a restart between them skips the second.
async fn cursor_in_a_transaction(fleet: Fleet, outside: Arc<Outside>, bug: bool) {
    let (rows, name) = (fleet.map("rows").typed::<u32>(), fleet.name());
    let write = async {
        let mut row = 1;
        while name == "n1" && row < 16 {
            let (head, body) = (format!("{row:02}"), format!("{:02}", row + 1));
            let write = rows.transaction().if_absent(&head).put(&head, &row).put(&body, &(row + 1));
            if let Ok(_) | Err(RequestError::Refused(Refusal::Changed { .. })) = write.commit().await {
                row += 2;
            }
            sleep(PERIOD).await;
        }
    };
    let copy = async {
        let cursor = outside.seen().cursors.get(name).copied();
        let mut changes = rows.watch("").await;
        while let Some(change) = changes.next().await {
            if cursor.is_some_and(|cursor| if bug { change.at <= cursor } else { change.at < cursor }) {
                continue;
            }
            sleep(CALL).await;
            let (row, mut seen) = (change.value.unwrap().unwrap(), outside.seen());
            let copied = seen.value(name);
            seen.broken |= row > copied + 1;
            seen.values.insert(name.into(), row.max(copied));
            seen.cursors.insert(name.into(), change.at);
        }
    };
    tokio::join!(write, copy);
}

#[derive(Default, Serialize, Deserialize)]
struct Charged(BTreeSet<u32>);

impl StateMachine for Charged {
    type Command = u32;
    type Reply = ();

    fn apply(&mut self, order: u32, _: &Context) {
        self.0.insert(order);
    }
}

/// Charges orders with an idempotency key. Bug: it declines an order when a retry is refused, although the first
/// attempt may have charged it.
async fn refused_retry(fleet: Fleet, outside: Arc<Outside>, bug: bool) {
    let Ok(charged) = fleet.state("charged", Charged::default()).await else { return };
    loop {
        let (order, mut in_doubt) = (outside.new_id(), false);
        while let Err(error) = charged.command_once(&order.to_string(), &order).await {
            in_doubt |= matches!(error, RequestError::Unknown);
            if matches!(error, RequestError::Refused(_)) && (bug || !in_doubt) {
                outside.seen().numbers.insert(order);
                break;
            }
            sleep(PERIOD / 20).await;
        }
        if let Ok(orders) = charged.read_current(|charged| charged.0.clone()).await {
            let none_declined = orders.is_disjoint(&outside.seen().numbers);
            outside.require(none_declined);
        }
        sleep(PERIOD).await;
    }
}

/// Appends payments to a list by compare and swap. Bug: it takes `Unknown` for a conflict, and appends again.
async fn swap_repeated(fleet: Fleet, outside: Arc<Outside>, bug: bool) {
    let map = fleet.map("account").typed::<Vec<u32>>();
    let append = async |payment| {
        let Some(mut list) = map.current().await.ok()?.get("payments").await.ok()? else {
            return map.insert("payments", &vec![payment]).await.ok();
        };
        outside.require(BTreeSet::from_iter(&list.value).len() == list.value.len());
        if !bug && list.value.contains(&payment) {
            return Some(list.version);
        }
        list.value.push(payment);
        map.replace("payments", list.version, &list.value).await.ok()
    };
    loop {
        let payment = outside.new_id();
        while append(payment).await.is_none() {
            sleep(PERIOD / 20).await;
        }
        sleep(PERIOD).await;
    }
}

/// Turns each order into a shipment, which the carrier deduplicates by its job's ID. Bug: a repeated order sends a
/// second shipment, with another ID.
async fn follow_up_sent_twice(fleet: Fleet, outside: Arc<Outside>, bug: bool) {
    let retry = Retry::new(100, PERIOD / 20);
    let (orders, shipments) = (fleet.jobs::<u32>("orders", retry), fleet.jobs::<u32>("shipments", retry));
    let sell = async {
        loop {
            _ = orders.send(&outside.new_id()).await;
            sleep(PERIOD * 2).await;
        }
    };
    let pack = async {
        while let Some(attempt) = orders.next().await {
            let order = attempt.job().unwrap();
            let key = order.to_string();
            let sent = if bug { shipments.send(&order).await } else { shipments.send_once(&key, &order).await };
            if sent.is_ok() {
                _ = attempt.done().await;
            }
        }
    };
    let ship = async {
        while let Some(attempt) = shipments.next().await {
            sleep(CALL).await;
            let first = *outside.seen().cursors.entry(attempt.job().unwrap().to_string()).or_insert(attempt.id());
            outside.require(first == attempt.id());
            _ = attempt.done().await;
        }
    };
    tokio::join!(sell, pack, ship);
}

/// Version 1 converts a price to cents. Bug: it records the conversion in a second write, so a failure between the two
/// converts the price again.
async fn migration_repeated(fleet: Fleet, outside: Arc<Outside>, version: u32, bug: bool) {
    let (mut leader, map) = (fleet.exactly_one("shop"), fleet.map("shop").typed::<u32>());
    while let Some(turn) = leader.turn().await {
        let work = async {
            map.current().await.ok()?;
            let in_cents = map.get("in cents").await.ok()?.is_some();
            let price = map.get("price").await.ok()?.map_or(3, |price| price.value);
            outside.require(price <= 300);
            if version == 1 && !in_cents {
                let convert = map.transaction().fenced(&turn).if_absent("in cents").put("price", &(price * 100));
                if bug {
                    convert.commit().await.ok()?;
                    map.put("in cents", &1).await.ok()?;
                } else {
                    convert.put("in cents", &1).commit().await.ok()?;
                }
            }
            Some(())
        };
        turn.run(work).await;
        sleep(PERIOD).await;
    }
}

/// Version 1 moves a ticket counter to a new key, and maintains the old one for a rollback. Bug: it updates the old key
/// after it has issued the ticket, so version 0 can issue that ticket again.
async fn old_key_lags(fleet: Fleet, outside: Arc<Outside>, version: u32, bug: bool) {
    let (mut leader, map) = (fleet.exactly_one("tickets"), fleet.map("tickets").typed::<u32>());
    let read = async |key| Some(map.current().await.ok()?.get(key).await.ok()?.map_or(0, |last| last.value));
    while let Some(turn) = leader.turn().await {
        let work = async {
            let write = map.transaction().fenced(&turn);
            if version == 0 {
                let ticket = read("old").await? + 1;
                write.put("old", &ticket).commit().await.ok()?;
                outside.use_once(ticket);
                return Some(());
            }
            let ticket = read("old").await?.max(read("new").await?) + 1;
            let write = write.put("new", &ticket);
            if bug { write } else { write.put("old", &ticket) }.commit().await.ok()?;
            outside.use_once(ticket);
            if bug {
                map.transaction().fenced(&turn).put("old", &ticket).commit().await.ok()?;
            }
            Some(())
        };
        turn.run(work).await;
        sleep(PERIOD).await;
    }
}
