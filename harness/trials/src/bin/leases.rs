//! `leases [TICKS]`: explores every state of a ring of three and its leases with `stateright`, and shows that each rule
//! is needed. A lease lasts so many ticks of the clock. [SV-14.7] says what the model covers.

use stateright::{Checker, Model, Property};
use std::process::ExitCode;

const MEMBERS: usize = 3;
const CRASHES: u8 = 2;
/// Each member names two rings at most, and a new one is formed.
const RINGS: usize = 2 * MEMBERS + 1;
const MAJORITIES: [&[usize]; 4] = [&[0, 1], &[0, 2], &[1, 2], &[0, 1, 2]];

/// Only their order counts: see [`World::renumber`].
type Ring = u8;

/// A copy of the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Hash)]
struct Ledger {
    ring: Ring,
    grant: Option<Grant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Hash)]
struct Grant {
    /// `None` for a process that has ended, or an unknown holder.
    holder: Option<usize>,
    /// The last ring in which it may have renewed its lease.
    renewed: Ring,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Hash)]
struct Member {
    ledger: Option<Ledger>,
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
    crashes: u8,
}

impl World {
    fn believes(&self, at: usize) -> bool {
        self.members[at].grant().is_some_and(|grant| grant.holder == Some(at))
    }

    fn acts(&self, at: usize) -> bool {
        self.believes(at) && self.members[at].lease > 0
    }

    /// Whether all members of this member's ring are still in it. Once false, it stays false.
    fn is_whole(&self, at: usize) -> bool {
        let ring = self.members[at].ring();
        ring.is_some() && self.members[at].with.iter().all(|other| self.members[*other].ring() == ring)
    }

    /// A change is delivered safely, so only in a whole ring.
    fn change(&mut self, by: usize, grant: Option<Grant>) -> Option<()> {
        let (ring, with) = (self.members[by].ring()?, self.members[by].with);
        self.is_whole(by).then(|| with.iter().for_each(|at| self.members[*at].ledger = Some(Ledger { ring, grant })))
    }

    /// Clears fields that no rule reads again, so that equivalent states are merged.
    fn tidy(&mut self) {
        let renewed = self.members.map(|member| member.grant().map(|grant| grant.renewed));
        for at in 0..MEMBERS {
            let waits = self.is_whole(at) && self.members[at].misses_holder();
            let (own, member) = (self.members[at].ring(), &mut self.members[at]);
            if !waits {
                (member.ring_age, member.unbroken) = (0, false);
            }
            for (ring, age) in (0..).zip(&mut member.token_age) {
                age.take_if(|_| own != Some(ring) && !renewed.contains(&Some(ring)));
            }
        }
    }

    fn crash(&mut self, at: usize, disk: bool) {
        self.crashes += 1;
        self.members[at] = Member { ledger: self.members[at].ledger.filter(|_| disk), ..Member::default() };
        for grant in self.members.iter_mut().filter_map(|member| member.ledger.as_mut()?.grant.as_mut()) {
            grant.holder.take_if(|holder| *holder == at);
        }
    }

    /// Forgets rings that no ledger names, and numbers the rest from 0. So any number of rings leads to finitely many
    /// states.
    fn renumber(&mut self) {
        let ledgers = self.members.iter().filter_map(|member| member.ledger);
        let named = ledgers
            .fold(0_u16, |named, ledger| named | 1 << ledger.ring | ledger.grant.map_or(0, |grant| 1 << grant.renewed));
        let new = |ring: Ring| (named & ((1 << ring) - 1)).count_ones() as Ring;
        for member in &mut self.members {
            let ages = (0..).zip(std::mem::take(&mut member.token_age));
            ages.filter(|(ring, _)| named >> ring & 1 == 1)
                .for_each(|(ring, age)| member.token_age[usize::from(new(ring))] = age);
            member.ledger = member.ledger.map(|Ledger { ring, grant }| Ledger {
                ring: new(ring),
                grant: grant.map(|grant| Grant { renewed: new(grant.renewed), ..grant }),
            });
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
}

struct Leases {
    ticks: u8,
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

    /// `Agreement::of`, `Ledger::found` and `Ledger::activate`.
    fn form(&self, world: &mut World, with: &'static [usize]) {
        let ring = RINGS as Ring - 1;
        let ledgers = with.iter().filter_map(|at| world.members[*at].ledger);
        let founds = ledgers.clone().count() < if self.makes(Mistake::OneMemoryIsEnough) { 1 } else { 2 };
        let unbroken = with.iter().filter_map(|at| world.members[*at].ring()).count() >= 2;
        let mut grant = ledgers.max_by_key(|ledger| ledger.ring).and_then(|best| best.grant);
        if founds {
            grant = (!self.makes(Mistake::NoWaitForTheForgotten)).then_some(Grant { holder: None, renewed: ring });
        }
        if let Some(grant) = &mut grant
            && (!unbroken || grant.holder.is_some_and(|holder| with.contains(&holder)))
        {
            grant.renewed = ring;
        }
        for &at in with {
            let ledger = Some(Ledger { ring, grant });
            world.members[at] =
                Member { ledger, with, unbroken, ring_age: 0, token_comes: at == with[0], ..world.members[at] };
        }
    }

    /// `Lease::renew`.
    fn token(&self, world: &mut World, at: usize) -> Option<()> {
        let member = &mut world.members[at];
        let ring = member.ring().filter(|_| std::mem::take(&mut member.token_comes))?;
        if let Some(before) = member.token_age[usize::from(ring)].replace(0) {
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
            actions.extend(world.believes(at).then_some(Action::Release(at)));
            actions.extend(self.is_over(member).then_some(Action::Over(at)));
            if world.crashes < CRASHES {
                actions.extend([true, false].map(|disk| Action::Crash { at, disk }));
            }
        }
    }

    fn next_state(&self, before: &World, action: Action) -> Option<World> {
        let mut world = before.clone();
        match action {
            Action::Tick => world.members.iter_mut().for_each(|member| self.tick(member)),
            Action::Form(with) => self.form(&mut world, with),
            Action::Token(at) => self.token(&mut world, at)?,
            Action::Take(at) => {
                world.change(at, Some(Grant { holder: Some(at), renewed: before.members[at].ring()? }))?
            }
            Action::Release(at) | Action::Over(at) => world.change(at, None)?,
            Action::Crash { at, disk } => world.crash(at, disk),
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
                |_, world: &World| world.crashes == CRASHES && world.acts(0) && world.believes(1),
            ));
        }
        all
    }
}

const ONE: &str = "one acts at most";

fn main() -> Result<ExitCode, std::num::ParseIntError> {
    let ticks = std::env::args().nth(1).map_or(Ok(1), |ticks| ticks.parse().map(std::num::NonZeroU8::get))?;
    let explore = |mistake| Leases { ticks, mistake }.checker().spawn_bfs().join();
    let right = explore(None);
    right.assert_properties();
    println!("{ONE}, in all {} states, up to {} steps deep", right.unique_state_count(), right.max_depth());
    for mistake in [
        Mistake::WaitShorterThanLease,
        Mistake::LeaseCountsFromArrival,
        Mistake::NoWaitForTheForgotten,
        Mistake::OneMemoryIsEnough,
    ] {
        let Some(path) = explore(Some(mistake)).discovery(ONE) else {
            println!("{mistake:?} is not found");
            return Ok(ExitCode::FAILURE);
        };
        println!("{mistake:?}: two act after {} steps", path.into_actions().len());
    }
    Ok(ExitCode::SUCCESS)
}
