//! `leases [TICKS]`: explores every state of a ring of three and its leases with `stateright`, and shows that each rule
//! is needed. A lease lasts so many ticks of the clock. [SV-14.7] says what the model covers.

use stateright::{Checker, Model, Property};
use std::process::ExitCode;

const MEMBERS: usize = 3;
const CRASHES: u8 = 2;
/// Each member and each stalled disk names two rings at most, and a new one is formed. Ring 0 is no ring.
const RINGS: usize = 2 * (MEMBERS + CRASHES as usize) + 2;
const MAJORITIES: [&[usize]; 4] = [&[0, 1], &[0, 2], &[1, 2], &[0, 1, 2]];

/// Only their order counts: see [`World::renumber`].
type Ring = u8;

/// A copy of the replicated state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Hash)]
struct Ledger {
    ring: Ring,
    /// Orders the copies of one ring.
    version: u8,
    grant: Option<Grant>,
}

impl Ledger {
    fn history(&self) -> (Ring, u8) {
        (self.ring, self.version)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Hash)]
struct Grant {
    /// `None` for a process that has ended, or an unknown holder.
    holder: Option<usize>,
    /// The last ring in which it may have renewed its lease.
    renewed: Ring,
}

/// A disk that lags and catches up only delays commits. So a disk either keeps up, or stalls until its member crashes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Hash)]
enum Disk {
    #[default]
    Current,
    Stalled(Option<Ledger>),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Hash)]
struct Member {
    ledger: Option<Ledger>,
    disk: Disk,
    /// Its user was told of the grant.
    holds: bool,
    /// `Presence::Confirmed`, for this ring.
    renews: bool,
    /// The members of its ledger's ring; empty after a crash.
    with: &'static [usize],
    /// Most members of that ring came to it from another one, without a crash.
    unbroken: bool,
    /// Ticks since that ring began, and since the last token of each ring; no more than a lease has.
    ring_age: u8,
    token_age: [Option<u8>; RINGS],
    /// The token is on its way here, or lies in the socket.
    token_comes: bool,
    /// Ticks that its lease still lasts.
    lease: u8,
}

impl Member {
    fn ring(&self) -> Option<Ring> {
        self.ledger.filter(|_| !self.with.is_empty()).map(|ledger| ledger.ring)
    }

    fn stored(&self) -> Option<Ledger> {
        if let Disk::Stalled(ledger) = self.disk { ledger } else { self.ledger }
    }

    fn misses_holder(&self) -> bool {
        self.grant().is_some_and(|grant| grant.holder.is_none_or(|holder| !self.with.contains(&holder)))
    }

    fn grant(&self) -> Option<Grant> {
        self.ledger?.grant
    }
}

#[derive(Clone, Debug, Default, PartialEq, Hash)]
struct World {
    members: [Member; MEMBERS],
    /// Including those that will follow a stall.
    crashes: u8,
}

impl World {
    /// The copies in memory and on stalled disks.
    fn ledgers(&mut self) -> impl Iterator<Item = &mut Ledger> {
        self.members.iter_mut().flat_map(|member| {
            let stored = if let Disk::Stalled(ledger) = &mut member.disk { ledger.as_mut() } else { None };
            member.ledger.iter_mut().chain(stored)
        })
    }

    /// Whether a majority stores what these members apply.
    fn commits(&self, with: &[usize]) -> bool {
        with.iter().filter(|at| self.members[**at].disk == Disk::Current).count() >= 2
    }

    fn acts(&self, at: usize) -> bool {
        self.members[at].holds && self.members[at].lease > 0
    }

    /// Whether all members of this member's ring are still in it. Once false, it stays false.
    fn is_whole(&self, at: usize) -> bool {
        let ring = self.members[at].ring();
        self.members[at].with.len() > 1 && self.members[at].with.iter().all(|other| self.members[*other].ring() == ring)
    }

    /// Clears fields that no rule reads again, so that equivalent states are merged.
    fn tidy(&mut self) {
        let grants: Vec<_> = self.ledgers().filter_map(|ledger| ledger.grant).collect();
        for at in 0..MEMBERS {
            let waits = self.is_whole(at) && self.members[at].misses_holder();
            let (own, member) =
                (self.members[at].ring().filter(|_| self.members[at].with.len() > 1), &mut self.members[at]);
            if !waits {
                (member.ring_age, member.unbroken) = (0, false);
            }
            for (ring, age) in (0..).zip(&mut member.token_age) {
                let is_awaited = |grant: &Grant| grant.renewed == ring && grant.holder != Some(at);
                age.take_if(|_| own != Some(ring) && !grants.iter().any(is_awaited));
            }
        }
    }

    /// If tokens go around in one step, a broken ring has none. Nor does it grant anything.
    fn tidy_broken_rings(&mut self) {
        for at in 0..MEMBERS {
            if self.members[at].ring().is_some() && !self.is_whole(at) {
                let member = &mut self.members[at];
                (member.with, member.token_comes) = (&MAJORITIES[3][at..=at], false);
            }
            // The next token gives a new holder its lease.
            self.members[at].lease *= u8::from(self.members[at].holds);
        }
    }

    /// If no disk is lost, a copy that is older than two stored ones never wins a view, so all such copies are alike.
    fn tidy_outdated_copies(&mut self) {
        let mut stored = self.members.map(|member| member.stored().map(|ledger| ledger.history()));
        stored.sort_unstable();
        let is_outdated = |ledger: &Ledger| Some(ledger.history()) < stored[1];
        for member in &mut self.members {
            member.renews &= !member.ledger.as_ref().is_some_and(is_outdated);
        }
        self.ledgers().filter(|ledger| is_outdated(ledger)).for_each(|ledger| *ledger = Ledger::default());
    }

    fn crash(&mut self, at: usize, disk: bool) {
        self.crashes += u8::from(self.members[at].disk == Disk::Current);
        let stored = self.members[at].stored();
        self.members[at] = Member { ledger: stored.filter(|_| disk), ..Member::default() };
        for grant in self.ledgers().filter_map(|ledger| ledger.grant.as_mut()) {
            grant.holder.take_if(|holder| *holder == at);
        }
    }

    /// Forgets rings that no ledger names, and numbers the rest from 1. So any number of rings leads to finitely many
    /// states.
    fn renumber(&mut self) {
        let ledgers = Vec::from_iter(self.ledgers().map(|ledger| *ledger));
        let named = ledgers
            .iter()
            .fold(1_u16, |named, ledger| named | 1 << ledger.ring | ledger.grant.map_or(0, |grant| 1 << grant.renewed));
        let new = |ring: Ring| (named & ((1 << ring) - 1)).count_ones() as Ring;
        for member in &mut self.members {
            let ages = (0..).zip(std::mem::take(&mut member.token_age));
            ages.filter(|(ring, _)| named >> ring & 1 == 1)
                .for_each(|(ring, age)| member.token_age[usize::from(new(ring))] = age);
        }
        for ledger in self.ledgers() {
            let older = ledgers.iter().filter(|other| other.ring == ledger.ring && other.version < ledger.version);
            let grant = ledger.grant.map(|grant| Grant { renewed: new(grant.renewed), ..grant });
            *ledger = Ledger { ring: new(ledger.ring), version: older.count() as u8, grant };
        }
    }
}

/// Any of them may come next, or never: a member that is paused, cut off or down is one that does nothing.
#[derive(Clone, Debug, PartialEq)]
enum Action {
    Tick,
    /// These members form a ring. Excluded members are not notified.
    Form(&'static [usize]),
    Token(usize),
    Take(usize),
    Release(usize),
    /// This member finds that the holder's lease is over.
    Over(usize),
    Stall(usize),
    Crash {
        at: usize,
        disk: bool,
    },
}

/// A rule that is left out.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Mistake {
    /// [SV-12.3]
    WaitShorterThanLease,
    /// [SV-12.5]
    LeaseCountsFromArrival,
    /// [SV-12.6] rule 5
    NoWaitForTheForgotten,
    /// [SV-10.6]
    OneMemoryIsEnough,
    /// [SV-12.16] rule 1, as in releases up to 0.5.0
    GrantShownBeforeCommit,
    /// [SV-12.16] rule 2, likewise
    RenewalBeforeCommit,
}

/// What may be delayed. Both together have too many states.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Delay {
    /// The token moves from member to member, and disks keep up.
    Token,
    /// Disks stall but are never lost, and the token goes around a whole ring in one step.
    Disks,
}

struct Leases {
    ticks: u8,
    delay: Delay,
    mistake: Option<Mistake>,
}

impl Leases {
    fn makes(&self, mistake: Mistake) -> bool {
        self.mistake == Some(mistake)
    }

    fn tick(&self, member: &mut Member) {
        member.lease = member.lease.saturating_sub(1);
        member
            .token_age
            .iter_mut()
            .flatten()
            .chain([&mut member.ring_age])
            .for_each(|age| *age = self.ticks.min(*age + 1));
    }

    /// `Services::advance` and `Services::compare_with_snapshot`.
    fn apply(&self, world: &mut World, with: &[usize], ledger: Ledger) {
        let is_shown = world.commits(with) || self.makes(Mistake::GrantShownBeforeCommit);
        for &at in with {
            let member = &mut world.members[at];
            member.ledger = Some(ledger);
            member.holds = (member.holds || is_shown) && ledger.grant.is_some_and(|grant| grant.holder == Some(at));
        }
    }

    /// A change is delivered safely, so only in a whole ring.
    fn change(&self, world: &mut World, by: usize, grant: Option<Grant>) -> Option<()> {
        let (ring, with) = (world.members[by].ring()?, world.members[by].with);
        world.is_whole(by).then(|| self.apply(world, with, Ledger { ring, version: u8::MAX, grant }))
    }

    /// `Agreement::of`, `Ledger::bootstrap`, `Ledger::activate` and `Services::check_presence`.
    fn form(&self, world: &mut World, with: &'static [usize]) {
        let ring = RINGS as Ring - 1;
        let ledgers = with.iter().filter_map(|at| world.members[*at].ledger);
        let bootstraps = ledgers.clone().count() < if self.makes(Mistake::OneMemoryIsEnough) { 1 } else { 2 };
        let unbroken = with.iter().filter_map(|at| world.members[*at].ring()).count() >= 2;
        let best = ledgers.max_by_key(Ledger::history);
        let mut grant = best.and_then(|best| best.grant);
        if bootstraps {
            grant = (!self.makes(Mistake::NoWaitForTheForgotten)).then_some(Grant { holder: None, renewed: ring });
        }
        if let Some(grant) = &mut grant
            && (!unbroken || grant.holder.is_some_and(|holder| with.contains(&holder)))
        {
            grant.renewed = ring;
        }
        for &at in with {
            let before = world.members[at];
            let was_never_absent = unbroken && before.renews && before.ring() == best.map(|best| best.ring);
            let renews = was_never_absent || world.commits(with) || self.makes(Mistake::RenewalBeforeCommit);
            world.members[at] = Member { with, unbroken, renews, ring_age: 0, token_comes: at == with[0], ..before };
        }
        self.apply(world, with, Ledger { ring, version: 0, grant });
    }

    /// `LocalLease::handle_visit`.
    fn token(&self, world: &mut World, at: usize) -> Option<()> {
        let member = &mut world.members[at];
        let ring = member.ring().filter(|_| std::mem::take(&mut member.token_comes))?;
        if let Some(before) = member.token_age[usize::from(ring)].replace(0).filter(|_| member.renews) {
            member.lease =
                member.lease.max(self.ticks - if self.makes(Mistake::LeaseCountsFromArrival) { 0 } else { before });
        }
        let next = *member.with.iter().find(|next| **next > at).unwrap_or(&member.with[0]);
        world.members[next].token_comes |= world.members[next].ring() == Some(ring);
        Some(())
    }

    /// `Lease::ends`.
    fn is_over(&self, member: &Member) -> bool {
        member.grant().is_some_and(|Grant { renewed, .. }| {
            let token_age =
                member.token_age[usize::from(renewed)].filter(|_| member.unbroken && member.ring() != Some(renewed));
            let wait = self.ticks - u8::from(self.makes(Mistake::WaitShorterThanLease));
            member.misses_holder() && member.ring_age.max(token_age.unwrap_or(0)) >= wait
        })
    }
}

impl Model for Leases {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![World::default()]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        actions.push(Action::Tick);
        actions.extend(MAJORITIES.map(Action::Form));
        for (at, member) in world.members.iter().enumerate() {
            actions.extend(member.token_comes.then_some(Action::Token(at)));
            actions.extend(member.grant().is_none().then_some(Action::Take(at)));
            actions.extend(member.holds.then_some(Action::Release(at)));
            actions.extend(self.is_over(member).then_some(Action::Over(at)));
            if member.disk != Disk::Current {
                actions.push(Action::Crash { at, disk: true });
            } else if world.crashes < CRASHES && self.delay == Delay::Disks {
                actions.extend(member.ledger.map(|_| Action::Stall(at)));
            } else if world.crashes < CRASHES {
                actions.extend([true, false].map(|disk| Action::Crash { at, disk }));
            }
        }
    }

    fn next_state(&self, before: &World, action: Action) -> Option<World> {
        let mut world = before.clone();
        match action {
            Action::Tick => world.members.iter_mut().for_each(|member| self.tick(member)),
            Action::Form(with) => self.form(&mut world, with),
            Action::Token(at) if self.delay == Delay::Token => self.token(&mut world, at)?,
            Action::Token(at) => {
                let with = before.members[at].with;
                with.iter().chain(with).try_for_each(|at| self.token(&mut world, *at))?;
            }
            Action::Take(at) => {
                self.change(&mut world, at, Some(Grant { holder: Some(at), renewed: before.members[at].ring()? }))?
            }
            Action::Release(at) | Action::Over(at) => self.change(&mut world, at, None)?,
            Action::Stall(at) => {
                world.crashes += 1;
                world.members[at].disk = Disk::Stalled(before.members[at].ledger);
            }
            Action::Crash { at, disk } => world.crash(at, disk),
        }
        if self.delay == Delay::Disks {
            world.tidy_broken_rings();
            world.tidy_outdated_copies();
        }
        world.tidy();
        world.renumber();
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut all =
            vec![Property::always(ONE, |_, world: &World| (0..MEMBERS).filter(|at| world.acts(*at)).count() <= 1)];
        if self.mistake.is_none() {
            all.push(Property::sometimes(
                "after all crashes one acts, while another has not learnt that it lost",
                |_, world: &World| world.crashes == CRASHES && world.acts(0) && world.members[1].holds,
            ));
        }
        all
    }
}

const ONE: &str = "one acts at most";

fn main() -> Result<ExitCode, std::num::ParseIntError> {
    let ticks = std::env::args().nth(1).map_or(Ok(1), |ticks| ticks.parse().map(std::num::NonZeroU8::get))?;
    let explore = |delay, mistake| Leases { ticks, delay, mistake }.checker().spawn_bfs().join();
    for delay in [Delay::Token, Delay::Disks] {
        let right = explore(delay, None);
        right.assert_properties();
        let (states, depth) = (right.unique_state_count(), right.max_depth());
        println!("{delay:?} delayed: {ONE}, in all {states} states, up to {depth} steps deep");
    }
    for (delay, mistake) in [
        (Delay::Token, Mistake::WaitShorterThanLease),
        (Delay::Token, Mistake::LeaseCountsFromArrival),
        (Delay::Token, Mistake::NoWaitForTheForgotten),
        (Delay::Token, Mistake::OneMemoryIsEnough),
        (Delay::Disks, Mistake::GrantShownBeforeCommit),
        (Delay::Disks, Mistake::RenewalBeforeCommit),
    ] {
        let Some(path) = explore(delay, Some(mistake)).discovery(ONE) else {
            println!("{mistake:?} is not found");
            return Ok(ExitCode::FAILURE);
        };
        println!("{mistake:?}: two act after {} steps", path.into_actions().len());
    }
    Ok(ExitCode::SUCCESS)
}
