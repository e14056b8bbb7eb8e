//! Messages of a queue become jobs of the job queue with the same name. [SV-22.5]

use super::world::World;
use std::time::Duration;
use testnet::{Driver, ms};
use totem_core::services::{AttemptEnd, Batch, JobClaim, Limits, Request, Retry, Timing};

const QUEUE: &str = "queue";

/// Three members with disks, and these messages.
fn with_messages(seed: u64, messages: &[&'static str]) -> World {
    let mut world = World::new(seed, 3, 1000, |config, timers| {
        (config.timing, config.durable) = (Timing::brief(timers), true);
    });
    world.checker.nodes = 3;
    (0..3).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    for message in messages {
        world.request(0, Request::send(QUEUE, *message));
    }
    world.run(ms(100));
    world
}

fn poll(world: &mut World, i: usize) -> Option<JobClaim> {
    world.with(i, |services| services.poll_job(QUEUE, Retry::new(1, Duration::ZERO)))
}

/// Works until so many jobs are done, and returns them.
fn work(world: &mut World, i: usize, count: usize) -> Vec<String> {
    let (mut done, deadline) = (Vec::new(), world.net.now + ms(30_000));
    while done.len() < count {
        assert!(world.net.now < deadline, "only {done:?}");
        if let Some(claim) = poll(world, i) {
            world.request(i, claim.begin());
            world.with(i, |services| services.release_job(&claim, Some(&AttemptEnd::Done)));
            done.push(String::from_utf8(claim.job.payload.to_vec()).unwrap());
            // The entry of a long message has only its beginning.
            let start = claim.job.payload.slice(..claim.job.payload.len().min(64));
            let is_this_job = |value: &[u8]| value[..value.len().min(64)] == start;
            world.wait_for("the end of the job", ms(5), ms(20_000), |world| {
                world.services(i).unwrap().entries(b"\0jobs").all(|(_, entry)| !is_this_job(&entry.value))
            });
        }
        world.run(ms(5));
    }
    done
}

/// Checks that no job, message or marker is left.
fn assert_empty(world: &mut World, i: usize) {
    for _ in 0..20 {
        assert!(poll(world, i).is_none());
        world.run(ms(500));
    }
    world.settle(ms(20_000));
    for i in 0..3 {
        world.check(i);
        let services = world.services(i).unwrap();
        assert_eq!(
            (services.queue_len(QUEUE), services.job_count(QUEUE), services.entries(b"\0jobs").count()),
            (0, 0, 0)
        );
    }
}

fn send_job(world: &mut World, payload: &'static str) {
    let request = world.with(0, |services| services.new_job(QUEUE, None, payload.into())).unwrap();
    world.request(0, request);
    world.run(ms(100));
}

#[test]
fn messages_and_jobs_keep_the_order_of_their_sending() {
    let mut world = with_messages(1, &["a", "b"]);
    send_job(&mut world, "c");
    world.request(2, Request::send(QUEUE, "d"));
    world.run(ms(100));
    send_job(&mut world, "e");
    assert_eq!(world.services(1).unwrap().job_count(QUEUE), 5);
    assert_eq!(work(&mut world, 1, 5), ["a", "b", "c", "d", "e"]);
    assert_empty(&mut world, 1);
}

#[test]
fn a_receiver_shares_the_queue_with_workers_and_its_unconfirmed_message_keeps_its_place() {
    let mut world = with_messages(2, &["a", "b", "c", "d"]);
    world.request(2, Request::receive(QUEUE));
    world.run(ms(100));
    assert_eq!(work(&mut world, 1, 1), ["b"]);
    let (_, taken) = world.checker.taken.pop().unwrap();
    world.request(2, Request::confirm(QUEUE, taken.message));
    world.request(2, Request::receive(QUEUE));
    world.run(ms(100));
    let (_, taken) = world.checker.taken.pop().unwrap();
    assert_eq!(taken.payload, "c");

    (0..3).for_each(|i| world.crash(i, false));
    (0..3).for_each(|i| world.start(i));
    world.settle(ms(20_000));
    let claim = loop {
        world.run(ms(5));
        let Some(claim) = poll(&mut world, 1) else { continue };
        break claim;
    };
    assert!(claim.job.is_message() && claim.job.id == taken.message);
    world.with(1, |services| services.release_job(&claim, None));
    assert_eq!(work(&mut world, 1, 2), ["c", "d"]);
    assert_empty(&mut world, 1);
}

#[test]
fn no_message_is_lost_or_duplicated_whenever_a_migration_is_interrupted() {
    let mut had_both = [false; 3];
    for (delay, fault) in (0..40).step_by(2).flat_map(|delay| (0..3).map(move |fault| (delay, fault))) {
        let mut world = with_messages(delay, &["a", "b"]);
        assert!(poll(&mut world, 0).is_none());
        world.run(ms(delay));
        let services = world.services(0).unwrap();
        had_both[fault] |= services.queue_len(QUEUE) == 2 && services.entries(b"\0jobs").count() > 0;
        let crashed = [0..1, 0..3, 0..0][fault].clone();
        crashed.clone().for_each(|i| world.crash(i, false));
        if crashed.is_empty() {
            world.net.partition(|i| i == 0);
            world.run(ms(5000));
        } else {
            crashed.for_each(|i| world.start(i));
            world.settle(ms(20_000));
        }
        assert_eq!(work(&mut world, 1, 2), ["a", "b"], "fault {fault} after {delay} ms");
        world.heal();
        world.settle(ms(20_000));
        assert_empty(&mut world, 1);
    }
    assert_eq!(had_both, [true; 3], "no fault came between a job and the confirmation of its message");
}

#[test]
fn a_message_of_the_largest_size_becomes_a_job() {
    let long: &str = "0123456789".repeat(100).leak();
    let mut world = with_messages(3, &["first", long, "last"]);
    let mut limits = Limits::default();
    limits.value = long.len() as u64;
    world.request(0, Request::limits(limits));
    world.run(ms(100));
    assert_eq!(work(&mut world, 1, 3), ["first", long, "last"]);
    assert_empty(&mut world, 1);
}

#[test]
fn a_message_stays_in_its_queue_while_the_map_is_full() {
    let mut world = with_messages(3, &["a"]);
    send_job(&mut world, "b");
    let mut limits = Limits::default();
    limits.entries = world.services(0).unwrap().entries(b"").count() as u64 + 4;
    world.request(0, Request::limits(limits));
    world.request(0, Request::write(Batch::new().put("1", "").put("2", "")));
    world.run(ms(100));
    assert_eq!(work(&mut world, 1, 1), ["b"]);
    assert_eq!(work(&mut world, 1, 1), ["a"]);
    assert_empty(&mut world, 1);
}
