//! A program whose `apply` has changed keeps the acknowledged state, or reports that it has not. [SV-20.4]

use crate::stepped::World;
use harness_fleet::{Bytes, Context, Replicated, Snapshot, State, StateMachine, Trouble, TypedState};
use serde::{Deserialize, Serialize};

/// Its replies show nothing.
#[derive(Default, Serialize, Deserialize)]
struct Balance<const FEE: u8> {
    sum: u64,
}

impl<const FEE: u8> StateMachine for Balance<FEE> {
    type Command = u8;
    type Reply = ();

    fn apply(&mut self, deposit: u8, _: &Context) {
        self.sum += u64::from(deposit - FEE);
    }
}

machine!(
    WithCount {
        sum: u64,
        #[serde(default)]
        count: u32
    },
    |self, deposit| -> () {
        (self.sum, self.count) = (self.sum + u64::from(deposit), self.count + 1);
    }
);

#[derive(Clone, Copy, Default)]
struct Raw {
    sum: u64,
    fee: u64,
    suffix: &'static [u8],
}

impl State for Raw {
    fn apply(&mut self, _: Bytes, _: &Context) -> Result<Bytes, Bytes> {
        self.sum += 10 - self.fee;
        Ok(Bytes::new())
    }

    fn snapshot(&self) -> Snapshot {
        [&self.sum.to_le_bytes(), self.suffix].concat().into()
    }

    fn restore(&mut self, snapshot: Bytes) -> Result<(), String> {
        self.sum = u64::from_le_bytes(*snapshot.first_chunk().ok_or("too short")?);
        Ok(())
    }
}

/// One state of each kind.
struct Program<S>(TypedState<S>, [Replicated<Raw>; 2]);

impl<S: StateMachine<Command = u8> + Default> Program<S> {
    async fn register(world: &mut World, i: usize, raw: Raw) -> Self {
        let fleet = world.fleet(i);
        let raw = [world.run(fleet.replicated("a", raw)).await, world.run(fleet.replicated_slow("b", raw)).await];
        Program(world.run(fleet.state("c", S::default())).await.unwrap(), raw.map(Result::unwrap))
    }

    async fn deposit(&self, world: &mut World, times: usize, pause: u64) {
        for _ in 0..times {
            world.pause(pause).await;
            world.run(self.0.command(&10)).await.unwrap();
            for raw in &self.1 {
                world.run(raw.command("")).await.unwrap();
            }
        }
    }
}

async fn program<const FEE: u8>(world: &mut World, i: usize) -> Program<Balance<FEE>> {
    Program::register(world, i, Raw { fee: FEE.into(), ..Raw::default() }).await
}

/// A fleet that has just acknowledged 200.
async fn used(count: usize, is_durable: bool, pause: u64) -> (World, Program<Balance<0>>) {
    let mut world = World::new(count, is_durable).await;
    let first = program(&mut world, 0).await;
    for i in 1..count {
        program::<0>(&mut world, i).await;
    }
    first.deposit(&mut world, 20, pause).await;
    (world, first)
}

async fn assert_kept<const FEE: u8>(world: &mut World, i: usize) {
    let Program(typed, raw) = program::<FEE>(world, i).await;
    world.pause(5000).await;
    assert_eq!(world.run(typed.read_current(|it| it.sum)).await, Ok(200));
    for raw in raw {
        assert_eq!(world.run(raw.read_current(|it| it.sum)).await, Ok(200));
    }
    assert_eq!(world.troubles(i).await, []);
}

#[tokio::test]
async fn a_rolling_deploy_keeps_the_state() {
    for (count, is_durable, version) in [(1, true, 0), (3, true, 0), (3, true, 2), (3, false, 2)] {
        let (mut world, _) = used(count, is_durable, 0).await;
        for i in 0..count {
            world.run(world.fleet(i).leave()).await;
            world.start(i, version);
            assert_kept::<3>(&mut world, i).await;
        }
    }
}

#[tokio::test]
async fn so_do_members_that_all_leave_or_are_killed_while_idle() {
    for is_killed in [false, true] {
        let (mut world, _) = used(3, true, 0).await;
        for i in 0..3 {
            if is_killed { world.pause(600).await } else { world.run(world.fleet(i).leave()).await }
        }
        (0..3).for_each(|i| world.start(i, 2));
        for i in 0..3 {
            assert_kept::<3>(&mut world, i).await;
        }
    }
}

#[tokio::test]
async fn another_initial_value_changes_no_state_whose_first_snapshot_is_missing() {
    machine!(Odd { sum: u8, patch: Option<Option<u8>> }, |self, n| -> () {
        (self.sum, self.patch) = (self.sum + n, Some(None));
    });
    let mut world = World::new(3, true).await;
    // Its snapshot is held back while a voter is absent.
    world.cut_off = Some(2);
    world.pause(5000).await;
    let old = world.run(world.fleet(0).state("odd", Odd { sum: 100, patch: None })).await.unwrap();
    world.run(old.command(&1)).await.unwrap();
    // The member that runs this one is killed before the other has asked for its snapshot.
    let raw = world.run(world.fleet(0).replicated("raw", Raw { sum: 100, ..Raw::default() })).await.unwrap();
    world.run(raw.command("")).await.unwrap();
    (0..2).for_each(|i| world.start(i, 0));
    let raw = world.run(world.fleet(1).replicated("raw", Raw::default())).await.unwrap();
    let new = world.run(world.fleet(1).state("odd", Odd::default())).await.unwrap();
    world.pause(5000).await;
    let sums = (world.run(new.read_current(|it| it.sum)).await, world.run(raw.read_current(|it| it.sum)).await);
    assert_eq!(sums, (Ok(101), Ok(110)));
}

#[tokio::test]
async fn a_command_that_frees_space_passes_when_the_volume_is_full() {
    #[derive(Default, Serialize, Deserialize)]
    struct Notes(String);

    impl StateMachine for Notes {
        type Command = (bool, String);
        type Reply = ();

        fn apply(&mut self, (clears, note): Self::Command, _: &Context) {
            if clears { self.0.clear() } else { self.0 += &note }
        }

        fn frees_space((clears, _): &Self::Command) -> bool {
            *clears
        }
    }

    let mut world = World::with_capacity(1, true, 200_000).await;
    let notes = world.run(world.fleet(0).state("notes", Notes::default())).await.unwrap();
    let [add, clear] = [false, true].map(|clears| (clears, "x".repeat(5000)));
    while world.run(notes.command(&add)).await.is_ok() {}
    let refusal = world.run(notes.command(&add)).await.unwrap_err().to_string();
    assert!(refusal.contains("frees_space"), "{refusal}");
    world.run(notes.command(&clear)).await.unwrap();
    world.pause(5000).await;
    world.run(notes.command(&add)).await.unwrap();
}

#[tokio::test]
async fn many_commands_that_free_space_leave_a_single_voter_space_for_a_snapshot() {
    delete_half(1).await;
}

#[tokio::test]
async fn a_backlog_of_commands_that_free_space_leaves_a_single_voter_space_for_a_snapshot() {
    delete_half(1000).await;
}

/// Fills the volume of a single voter, and lets so many callers delete half of the data.
async fn delete_half(callers: usize) {
    #[derive(Default, Serialize, Deserialize)]
    struct Ids(std::collections::BTreeSet<String>);

    #[derive(Serialize, Deserialize)]
    enum Command {
        Add(Vec<String>),
        Delete(String),
    }

    impl StateMachine for Ids {
        type Command = Command;
        type Reply = ();

        fn apply(&mut self, command: Command, _: &Context) {
            match command {
                Command::Add(ids) => self.0.extend(ids),
                Command::Delete(id) => _ = self.0.remove(&id),
            }
        }

        fn frees_space(command: &Command) -> bool {
            matches!(command, Command::Delete(_))
        }
    }

    let mut world = World::with_capacity(1, true, 200_000).await;
    let ids = world.run(world.fleet(0).state("ids", Ids::default())).await.unwrap();
    let (id, mut total) = (|n: usize| format!("{n:036}"), 0);
    while world.run(ids.command(&Command::Add((total..total + 50).map(id).collect()))).await.is_ok() {
        total += 50;
        world.pause(500).await;
    }
    world.pause(5000).await;
    let mut tasks = tokio::task::JoinSet::new();
    for first in 0..callers {
        let ids = ids.clone();
        tasks.spawn(async move {
            for n in (first..total / 2).step_by(callers) {
                ids.command(&Command::Delete(id(n))).await.unwrap();
            }
        });
    }
    while let Some(result) = world.run(tasks.join_next()).await {
        result.unwrap();
    }
    world.pause(60_000).await;
    world.run(ids.command(&Command::Add(vec![id(0)]))).await.unwrap();
}

async fn assert_reported(world: &mut World, count: usize, version: u32) {
    (0..count).for_each(|i| world.start(i, version));
    world.pause(5000).await;
    program::<3>(world, 0).await;
    world.pause(5000).await;
    assert_all_reported(&world.troubles(0).await);
}

fn assert_all_reported(troubles: &[Trouble]) {
    let reported = troubles.iter().filter(|it| matches!(it, Trouble::ReplayDiffers { .. }));
    assert_eq!(reported.count(), 3, "not reported: {troubles:?}");
}

#[tokio::test]
async fn a_changed_replay_is_reported_and_a_rollback_undoes_it() {
    for (count, version, pause) in [(1, 0, 200), (1, 2, 200), (3, 2, 200), (3, 0, 200), (1, 2, 0), (3, 2, 0)] {
        let (mut world, _) = used(count, true, pause).await;
        assert_reported(&mut world, count, version).await;
        (0..count).for_each(|i| world.start(i, 0));
        assert_kept::<0>(&mut world, 0).await;
    }
}

#[tokio::test]
async fn a_replay_of_another_version_that_nothing_can_verify_is_reported_until_a_restart() {
    for (count, version, reports) in [(1, 2, 3), (3, 2, 3), (3, 0, 0)] {
        let (mut world, old) = used(count, true, 0).await;
        old.deposit(&mut world, 1, 5000).await;
        // The last restart replays commands of its own version.
        for reports in [reports, 0] {
            (0..count).for_each(|i| world.start(i, version));
            let new = program::<0>(&mut world, 0).await;
            world.pause(10_000).await;
            let health = world.run(world.fleet(0).health()).await;
            assert!(health.ready && health.view.troubles.len() == reports, "{health}");
            assert!(health.view.troubles.iter().all(|it| matches!(it, Trouble::ReplayUnverified { .. })));
            new.deposit(&mut world, 1, 0).await;
        }
    }
}

#[tokio::test]
async fn running_members_verify_the_replays_of_a_rollout_that_kills() {
    let (mut world, _) = used(3, true, 0).await;
    for version in [1, 0] {
        for i in 0..3 {
            for version in [version, version + 1] {
                world.start(i, version);
                let new = program::<0>(&mut world, i).await;
                for _ in 0..60 {
                    world.pause(100).await;
                    assert_eq!(world.troubles(i).await, []);
                }
                new.deposit(&mut world, 1, 0).await;
            }
        }
    }
}

#[tokio::test]
async fn a_member_that_catches_up_with_another_result_is_reported() {
    for absence in [0, 5000] {
        let (mut world, old) = used(3, true, 0).await;
        world.run(world.fleet(2).leave()).await;
        old.deposit(&mut world, 1, 3000).await;
        world.pause(absence).await;
        world.start(2, 2);
        program::<3>(&mut world, 2).await;
        world.pause(8000).await;
        assert_all_reported(&world.troubles(2).await);
        // The rollout halts, unless it is completed by hand.
        for i in 0..2 {
            assert!(!world.run(world.fleet(2).health()).await.ready);
            world.start(i, 2);
            world.pause(5000).await;
        }
        assert!(world.run(world.fleet(2).health()).await.ready);
    }
}

#[tokio::test]
async fn a_new_field_or_encoding_is_no_changed_replay() {
    for version in [0, 2] {
        let (mut world, _) = used(1, true, 200).await;
        world.start(0, version);
        let new = Program::<WithCount>::register(&mut world, 0, Raw { suffix: b"new", ..Raw::default() }).await;
        world.pause(5000).await;
        assert_eq!(world.run(new.0.read_current(|it| (it.sum, it.count > 0))).await, Ok((200, true)));
        // The member was killed before its last commands were recorded.
        let troubles = world.troubles(0).await;
        assert!(
            troubles.iter().all(|it| version > 0 && matches!(it, Trouble::ReplayUnverified { .. })),
            "{troubles:?}"
        );
    }
}

async fn sums<const FEE: u8>(world: &mut World, Program(typed, [a, b]): &Program<Balance<FEE>>) -> [u64; 3] {
    let typed = world.run(typed.read_current(|it| it.sum)).await;
    [typed, world.run(a.read_current(|it| it.sum)).await, world.run(b.read_current(|it| it.sum)).await]
        .map(Result::unwrap)
}

/// As every program does, this one registers its states right after `join`.
#[tokio::test]
async fn a_rollback_undoes_a_replay_before_the_first_view() {
    let (mut world, _) = used(3, true, 200).await;
    (0..3).for_each(|i| world.start(i, 2));
    for i in 0..3 {
        program::<3>(&mut world, i).await;
    }
    world.pause(5000).await;
    let troubles = world.troubles(0).await;
    assert_all_reported(&troubles);
    (0..3).for_each(|i| world.start(i, 0));
    let mut old = Vec::new();
    for i in 0..3 {
        old.push(program::<0>(&mut world, i).await);
    }
    world.pause(10_000).await;
    assert_eq!((sums(&mut world, &old[0]).await, world.troubles(0).await), ([200; 3], vec![]));
}

/// The member is killed within a burst, so the record covers none of the commands that it replays from its disk.
#[tokio::test]
async fn a_rollback_repairs_the_first_member_of_a_rollout() {
    let (mut world, old) = used(3, true, 0).await;
    old.deposit(&mut world, 1, 5000).await;
    world.start(2, 2);
    program::<3>(&mut world, 2).await;
    world.pause(8000).await;
    assert_all_reported(&world.troubles(2).await);
    world.run(world.fleet(2).leave()).await;
    world.start(2, 0);
    let old = program::<0>(&mut world, 2).await;
    world.pause(10_000).await;
    assert_eq!((sums(&mut world, &old).await, world.troubles(2).await), ([210; 3], vec![]));
}

#[tokio::test]
async fn a_changed_replay_is_backed_up_only_if_no_member_has_a_better_one() {
    for fees in [[true, false, true], [true; 3]] {
        let (mut world, _) = used(3, true, 200).await;
        (0..3).for_each(|i| world.start(i, if fees[i] { 2 } else { 0 }));
        for (i, has_fee) in fees.into_iter().enumerate() {
            if has_fee { drop(program::<3>(&mut world, i).await) } else { drop(program::<0>(&mut world, i).await) }
        }
        world.pause(8000).await;
        let has_backup = world.run(world.fleet(0).look(|services| services.backup().is_some())).await;
        assert_eq!(has_backup, Some(fees[1]));
    }
}

/// Any member may be the first choice as the source of a transfer.
#[tokio::test]
async fn a_changed_replay_does_not_spread_to_the_old_program() {
    let mut found = Vec::new();
    for canary in 0..3 {
        let (mut world, _) = used(3, false, 0).await;
        world.start(canary, 2);
        program::<3>(&mut world, canary).await;
        world.pause(8000).await;
        assert!(!world.run(world.fleet(canary).health()).await.ready);
        let next = (canary + 1) % 3;
        world.start(next, 0);
        let old = program::<0>(&mut world, next).await;
        world.pause(10_000).await;
        found.push(sums(&mut world, &old).await);
        assert!(!world.run(world.fleet(canary).health()).await.ready, "the rollout goes on");
    }
    assert_eq!(found, [[200; 3]; 3]);
}
