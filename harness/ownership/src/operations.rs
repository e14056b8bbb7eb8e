//! The operations that this node runs: which claims they need ([OW-2], [OW-4]), and which their results end ([OW-3]).

use crate::record::{Output, Record};
use crate::rules::Rule;
use crate::table::{Claim, Id, Name, Role, Update};
use std::collections::{BTreeMap, BTreeSet};

/// What an operation may do to its resource.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Task {
    /// Start it.
    Start,
    /// Promote it.
    Promote,
    /// Migrate it to this machine.
    MigrateTo(Name),
    /// Finish a migration on its target.
    MigrateFrom,
    /// Nothing that needs a claim.
    Other,
}

/// An operation of an agent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Operation {
    /// Identifies it on its machine.
    pub call: u32,
    /// This node, or a remote host or guest that is connected here.
    pub machine: Name,
    /// For an instance of a unique clone, with `:NUMBER`.
    pub resource: Name,
    /// What the operation may do.
    pub task: Task,
    /// The launcher and the name of each guest that it may activate the resource on.
    pub guests: Vec<(Name, Name)>,
}

/// How often a role may be given.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Limit {
    /// To one resource, on different machines.
    pub machines: usize,
    /// To all instances of its primitive.
    pub instances: usize,
    /// The maximum number of instances on one machine.
    pub instances_per_machine: usize,
}

impl Limit {
    /// The limit of a primitive that is not cloned.
    pub const ONE: Limit = Limit { machines: 1, instances: 1, instances_per_machine: 1 };
}

/// What the result of an operation proves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// The resource is not active.
    Stopped,
    /// The resource is not promoted.
    Demoted,
    /// The resource is active, and not promoted.
    Unpromoted,
    /// The resource may have this role.
    Active(Role),
    /// `migrate_to` has succeeded.
    Migrated,
    /// A probe lacks its agent, a program or a file. The inventory decides what that proves.
    NotInstalled,
    /// Nothing.
    Unknown,
}

/// Why an operation must not run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Refusal {
    /// These nodes are absent, and have neither been fenced nor shut down.
    Unaccounted(Vec<Name>),
    /// The claims of these machines, each with its resource, leave no room.
    Owned(Vec<(Name, Name)>),
    /// The target of a migration is not a member.
    TargetAbsent(Name),
    /// Quorum has ended or is about to, and the watchdog would reset a machine that runs a resource. Or the others
    /// would count on that reset in vain. Or it has ended, and the machine is a remote host.
    QuorumEnds,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    Queued,
    Claiming,
    Running,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Entry {
    operation: Operation,
    limit: Option<Limit>,
    stage: Stage,
    /// The claims that were made for it.
    claims: Vec<Id>,
    /// The claims of its machine when it began to run, without those of unfinished migrations.
    observed: Vec<Id>,
}

/// The unfinished operations of each resource and machine, oldest first. No queue is empty. Each has its running
/// operations, then at most one that is claiming, then the queued ones.
pub(crate) type Queues = BTreeMap<Place, Vec<Entry>>;

/// A resource and a machine.
type Place = (Name, Name);

impl Operation {
    fn place(&self) -> Place {
        (self.resource.clone(), self.machine.clone())
    }

    /// The role that it needs a claim on.
    pub fn role(&self) -> Role {
        if self.task == Task::Promote { Role::Promoted } else { Role::Started }
    }
}

impl Entry {
    /// Whether it may run only once its claim is delivered and granted.
    fn needs_grant(&self) -> bool {
        self.operation.task != Task::Other && self.limit.is_some()
    }
}

/// Checks that there is room beside these machines and their resources.
fn within(limit: usize, owners: &BTreeSet<(&Name, &Name)>) -> Result<(), Refusal> {
    let owned = || owners.iter().map(|&(machine, resource)| (machine.clone(), resource.clone())).collect();
    if owners.len() < limit { Ok(()) } else { Err(Refusal::Owned(owned())) }
}

impl Record {
    /// Asks to run an operation that does not recur. Those of one resource and machine are answered in order.
    ///
    /// `limit` is that of [its role](Operation::role). Without one, its claim is only recorded.
    pub fn request(&mut self, operation: Operation, limit: Option<Limit>) {
        let place = operation.place();
        let entry = Entry { operation, limit, stage: Stage::Queued, claims: Vec::new(), observed: Vec::new() };
        self.queues.entry(place.clone()).or_default().push(entry);
        self.with_queue(&place, |_, _| {});
    }

    /// Handles the result of any operation, whether it was requested or not. Those of one resource and machine must
    /// come in the order in which their agents ran.
    pub fn handle_result(&mut self, operation: &Operation, outcome: Outcome) {
        self.with_queue(&operation.place(), |record, queue| {
            let at = queue.iter().position(|it| it.operation.call == operation.call && it.stage == Stage::Running);
            // Removed first, because the claims of the operations in the queue are not released.
            let ended = at.map(|at| queue.remove(at));
            let mut release = |role| record.release(operation, role, ended.as_ref(), queue);
            match outcome {
                Outcome::Stopped => release(Role::Started),
                Outcome::Demoted | Outcome::Unpromoted => release(Role::Promoted),
                _ => {}
            }
            match (outcome, ended.as_ref().map(|it| it.claims.as_slice())) {
                (Outcome::Unpromoted, _) => record.note_active(operation, Role::Started),
                (Outcome::Active(role), _) => record.note_active(operation, role),
                (Outcome::Migrated, Some(&[_, id])) => {
                    record.publish(Update::Arrived { resource: operation.resource.clone(), id });
                }
                _ => {}
            }
            if let (Outcome::Unpromoted | Outcome::Active(_), Some(ended)) = (outcome, &ended) {
                record.end_migrations(ended, queue);
            }
        });
    }

    /// A resource is still on the source of earlier migrations, so they have failed ([OW-4.2]). Their claims on the
    /// source are replaced.
    fn end_migrations(&mut self, ended: &Entry, unfinished: &[Entry]) {
        let Operation { resource, machine, guests, .. } = ended.operation.clone();
        let sources = self.table.claims_on(&resource).filter(|(_, it)| !it.has_arrived).filter_map(|(_, it)| it.source);
        let is_over = |id: &Id| ended.observed.contains(id) && !unfinished.iter().any(|it| it.claims.contains(id));
        let ids: Vec<Id> = sources.filter(is_over).collect();
        if !ids.is_empty() {
            let claims =
                vec![(self.new_id(), Claim { machine, role: Role::Started, source: None, has_arrived: false })];
            // In this order, so that no replica is without a claim of the source in between.
            self.publish(Update::Claim { resource: resource.clone(), claims, guests });
            self.publish(Update::Release { resource, ids });
        }
    }

    /// Records that a resource may have this role, and so be active, on the machine of an operation ([OW-2.3]).
    pub fn note_active(&mut self, operation: &Operation, highest: Role) {
        for role in [Role::Started, Role::Promoted].into_iter().filter(|role| *role <= highest) {
            let is_same = |(_, claim): (Id, &Claim)| claim.machine == operation.machine && claim.role == role;
            if !self.table.claims_on(&operation.resource).any(is_same) {
                let claim = Claim { machine: operation.machine.clone(), role, source: None, has_arrived: false };
                let claims = vec![(self.new_id(), claim)];
                let Operation { resource, guests, .. } = operation.clone();
                self.publish(Update::Claim { resource, claims, guests });
            }
        }
    }

    /// An inventory says that a migration from `source` may reach the machine of an operation. Call this after
    /// [`Record::note_active`].
    pub fn note_incoming(&mut self, operation: Operation, source: Name) {
        if self.rules.has(Rule::RestoreMigration) {
            self.incoming.retain(|(known, _)| known.place() != operation.place());
            self.incoming.push((operation, source));
            self.restore_migrations();
        }
    }

    /// Makes the two claims of each inherited migration again, if all replicas have lost them ([OW-4.5]). A merge drops
    /// that of the source unless an in-sync replica has it, so this is repeated until this node is one.
    pub(crate) fn restore_migrations(&mut self) {
        let mut incoming = std::mem::take(&mut self.incoming);
        incoming.retain(|(it, _)| self.owners(&it.resource).any(|owner| *owner == it.machine));
        for (Operation { machine, resource, guests, .. }, source) in incoming.clone() {
            let is_down = self.is_settled()
                && self.is_absent_node(&source)
                && self.unaccounted().chain(self.owners(&resource)).all(|it| *it != source);
            if !is_down && !self.has_source(&resource, &machine) {
                let (role, own) = (Role::Started, self.new_id());
                let claims = vec![
                    (own, Claim { machine: source, role, source: None, has_arrived: false }),
                    (self.new_id(), Claim { machine, role, source: Some(own), has_arrived: false }),
                ];
                self.publish(Update::Claim { resource, claims, guests });
            }
        }
        if !self.is_in_sync() {
            self.incoming = incoming;
        }
    }

    /// Refuses an operation that was allowed to run, but has not begun.
    pub fn cancel(&mut self, resource: &str, machine: Name, call: u32, refusal: Refusal) {
        self.with_queue(&(resource.into(), machine), |record, queue| {
            if let Some(at) = queue.iter().position(|entry| entry.operation.call == call) {
                record.refuse(queue.remove(at), refusal);
            }
        });
    }

    /// Ends the claims of a machine whose inventory no longer has this resource.
    pub fn release_all(&mut self, resource: &str, machine: &str) {
        let ids: Vec<Id> =
            self.table.claims_on(resource).filter(|it| *it.1.machine == *machine).map(|it| it.0).collect();
        if !ids.is_empty() {
            self.publish(Update::Release { resource: resource.into(), ids });
        }
    }

    /// Broadcasts a message that changes nothing, for what the driver adds to it.
    pub fn send_nothing(&mut self) {
        self.broadcast(Update::Release { resource: Name::default(), ids: Vec::new() });
    }

    /// Whether a machine has a claim as the target of a migration.
    pub fn is_target(&self, resource: &str, machine: &str) -> bool {
        self.table.claims_on(resource).any(|(_, claim)| *claim.machine == *machine && claim.source.is_some())
    }

    /// Whether the source of such a migration still has its claim, too.
    pub fn has_source(&self, resource: &str, target: &str) -> bool {
        self.migrations(resource, &[]).any(|(_, claim)| *claim.machine == *target)
    }

    /// The resource and the machine of each claim for the target of a migration.
    pub fn targets(&self) -> impl Iterator<Item = (&Name, &Name)> {
        let all = self.table.claims.iter().flat_map(|(resource, all)| all.values().map(move |claim| (resource, claim)));
        all.filter(|(_, claim)| claim.source.is_some()).map(|(resource, claim)| (resource, &claim.machine))
    }

    /// A running `migrate_to` may have reached its target. If that was fenced meanwhile, it was a later boot, which
    /// gets a claim of its own ([OW-4.4]). Call this before the result.
    pub fn renew_target(&mut self, resource: &str, source: Name, call: u32) {
        self.with_queue(&(resource.into(), source), |record, queue| {
            let Some(entry) = queue.iter_mut().find(|it| it.operation.call == call) else { return };
            let Operation { resource, task, guests, .. } = entry.operation.clone();
            if let (Task::MigrateTo(machine), [source, target]) = (task, entry.claims.as_mut_slice())
                && record.table.claims_on(&resource).all(|(id, _)| id != *target)
            {
                *target = record.new_id();
                let claim = Claim { machine, role: Role::Started, source: Some(*source), has_arrived: false };
                record.publish(Update::Claim { resource, claims: vec![(*target, claim)], guests });
            }
        });
    }

    /// This node has connected to a remote host or guest.
    pub fn handle_connected(&mut self, machine: Name) {
        self.publish(Update::Connected(machine));
    }

    /// The connection has ended, and no results will come. Operations that were running keep their claims.
    pub fn handle_disconnected(&mut self, machine: &str) {
        let places: Vec<Place> = self.queues.keys().filter(|place| &*place.1 == machine).cloned().collect();
        for place in places {
            let entries = self.queues.remove(&place).into_iter().flatten();
            entries.filter(|entry| entry.stage == Stage::Claiming).for_each(|mut entry| self.withdraw(&mut entry));
        }
    }

    /// Claims are delivered in a view whose replicas are merged.
    pub(crate) fn decide(&mut self, resource: &Name, claims: &[(Id, Claim)]) {
        let Some((id, claim)) = claims.first().filter(|(id, _)| id.incarnation == self.last_id.incarnation) else {
            return;
        };
        self.with_queue(&(resource.clone(), claim.machine.clone()), |record, queue| {
            let Some(at) = queue.iter().position(|it| it.stage == Stage::Claiming && it.claims.contains(id)) else {
                return;
            };
            // Checked again: a rival's claim may have been ordered before this one ([OW-2.1]).
            match record.check(&queue[at]) {
                Err(refusal) if record.rules.has(Rule::DecideAtDelivery) => record.refuse(queue.remove(at), refusal),
                _ => record.run(&mut queue[at]),
            }
        });
    }

    /// The replicas are merged. A claim from before may be missing in the result.
    pub(crate) fn request_again(&mut self) {
        self.requeue(|limit| limit);
    }

    pub(crate) fn run_unchecked(&mut self) {
        self.requeue(|_| None);
    }

    fn requeue(&mut self, limit: impl Fn(Option<Limit>) -> Option<Limit>) {
        for place in self.queues.keys().cloned().collect::<Vec<_>>() {
            self.with_queue(&place, |record, queue| {
                for entry in queue.iter_mut().filter(|entry| entry.stage != Stage::Running) {
                    record.withdraw(entry);
                    (entry.stage, entry.limit) = (Stage::Queued, limit(entry.limit));
                }
            });
        }
    }

    /// Changes a queue, and then lets its operations go on until one has to wait.
    fn with_queue(&mut self, place: &Place, change: impl FnOnce(&mut Record, &mut Vec<Entry>)) {
        let mut queue = self.queues.remove(place).unwrap_or_default();
        change(self, &mut queue);
        while let Some(at) = queue.iter().position(|entry| entry.stage != Stage::Running) {
            let entry = &mut queue[at];
            if entry.operation.task == Task::Other {
                self.run(entry);
            } else if entry.limit.is_none() {
                let update = self.claims_for(entry);
                self.publish(update);
                self.run(entry);
            } else if entry.stage == Stage::Claiming || !self.is_settled() {
                // Later operations wait too: a stop that overtook a start would leave the resource running.
                break;
            } else if let Err(refusal) = self.check(entry) {
                self.refuse(queue.remove(at), refusal);
            } else {
                // Not published: two nodes must see their rival claims in the same order, that of their delivery.
                let update = self.claims_for(entry);
                self.broadcast(update);
                entry.stage = Stage::Claiming;
            }
        }
        self.assert_queue(&queue);
        if !queue.is_empty() {
            self.queues.insert(place.clone(), queue);
        }
    }

    /// The invariants of a queue whose operations have gone on as far as they can.
    fn assert_queue(&self, queue: &[Entry]) {
        if !cfg!(debug_assertions) {
            return;
        }
        for (at, entry) in queue.iter().skip_while(|entry| entry.stage == Stage::Running).enumerate() {
            let (is_claiming, is_first) = (entry.stage == Stage::Claiming, at == 0);
            debug_assert!(is_first || entry.stage == Stage::Queued, "{entry:?} has overtaken an operation");
            debug_assert_eq!(is_claiming, !entry.claims.is_empty(), "{entry:?}");
            debug_assert!(
                !is_first || (entry.needs_grant() && (is_claiming || !self.is_settled())),
                "{entry:?} waits for nothing"
            );
        }
    }

    fn claims_for(&mut self, entry: &mut Entry) -> Update {
        debug_assert!(entry.claims.is_empty(), "the earlier claims of {entry:?} would never be withdrawn");
        let (role, own) = (entry.operation.role(), self.new_id());
        let Operation { machine, resource, task, guests, .. } = entry.operation.clone();
        let mut claims = vec![(own, Claim { machine, role, source: None, has_arrived: false })];
        if let Task::MigrateTo(machine) = task
            && self.rules.has(Rule::ClaimTarget)
        {
            claims.push((self.new_id(), Claim { machine, role, source: Some(own), has_arrived: false }));
        }
        entry.claims = claims.iter().map(|(id, _)| *id).collect();
        Update::Claim { resource, claims, guests }
    }

    /// [OW-2.2]
    fn check(&self, entry: &Entry) -> Result<(), Refusal> {
        let Operation { machine, resource, task, .. } = &entry.operation;
        let has_arrived = |(_, claim): (Id, &Claim)| claim.machine == *machine && claim.has_arrived;
        if !(*task == Task::MigrateFrom && self.is_in_sync() && self.table.claims_on(resource).any(has_arrived)) {
            self.check_membership()?;
        }
        if let Task::MigrateTo(target) = task
            && self.is_absent_node(target)
            && self.rules.has(Rule::TargetIsPresent)
        {
            return Err(Refusal::TargetAbsent(target.clone()));
        }
        let Some(limit) = entry.limit.filter(|_| self.rules.has(Rule::Limit)) else { return Ok(()) };
        let role = entry.operation.role();
        let is_rival =
            |(id, claim): &(Id, &Claim)| claim.role == role && !entry.claims.contains(id) && claim.machine != *machine;
        let rivals = self.table.claims_on(resource).filter(is_rival).map(|(_, claim)| (&claim.machine, resource));
        let mut owners: BTreeSet<(&Name, &Name)> = rivals.collect();
        if let Task::MigrateTo(target) = task {
            within(1, &owners.iter().copied().filter(|it| it.0 == target).collect())?;
        }
        // The two ends of a migration count as one, so neither may get an instance of its own.
        for (source, claim) in self.migrations(resource, &entry.claims).filter(|_| role == Role::Started) {
            let has_arrived = claim.has_arrived || !self.rules.has(Rule::AwaitArrival);
            if *task == Task::MigrateFrom && claim.machine == *machine && has_arrived {
                owners.remove(&(source, resource));
            } else if source == machine || claim.machine == *machine {
                let other = if source == machine { &claim.machine } else { source };
                within(0, &[(other, resource)].into())?;
            } else if owners.contains(&(source, resource)) {
                owners.remove(&(&claim.machine, resource));
            }
        }
        within(limit.machines, &owners)?;
        if !matches!(task, Task::Start | Task::Promote) {
            return Ok(());
        }
        let siblings: BTreeSet<_> = self.siblings(resource, role).collect();
        within(limit.instances_per_machine, &siblings.iter().copied().filter(|it| it.0 == machine).collect())?;
        // A migrating instance has claims on two machines, and counts once.
        let mut counted = BTreeSet::new();
        owners.extend(siblings.into_iter().filter(|(_, name)| !name.contains(':') || counted.insert(*name)));
        within(limit.instances, &owners)
    }

    /// The machines and names of the other instances of a primitive that have a claim on a role. Its clone may have
    /// been anonymous or unique when they were started.
    fn siblings<'a>(&'a self, resource: &'a str, role: Role) -> impl Iterator<Item = (&'a Name, &'a Name)> {
        let primitive = resource.split_once(':').map_or(resource, |(name, _)| name);
        let prefix = Name::from(format!("{primitive}:"));
        let numbered =
            self.table.claims.range(prefix.clone()..).take_while(move |(name, _)| name.starts_with(&*prefix));
        let others =
            numbered.chain(self.table.claims.get_key_value(primitive)).filter(move |(name, _)| ***name != *resource);
        others.flat_map(move |(name, all)| {
            all.values().filter(move |it| it.role == role).map(move |it| (&it.machine, name))
        })
    }

    /// The migrations whose source still has its claim: that machine, and the claim of the target.
    fn migrations<'a>(&'a self, resource: &'a str, except: &'a [Id]) -> impl Iterator<Item = (&'a Name, &'a Claim)> {
        let others = self.table.claims_on(resource).filter(move |(id, _)| !except.contains(id));
        others
            .filter_map(move |(_, claim)| Some((&self.table.claims.get(resource)?.get(&claim.source?)?.machine, claim)))
    }

    fn run(&mut self, entry: &mut Entry) {
        let Operation { call, machine, resource, .. } = &entry.operation;
        debug_assert!(entry.stage != Stage::Running, "{entry:?} runs twice");
        debug_assert!(
            entry.operation.task == Task::Other
                || self.table.claims_on(resource).any(|(id, _)| entry.claims.contains(&id)),
            "{entry:?} runs without a claim"
        );
        debug_assert!(
            !entry.needs_grant() || (entry.stage == Stage::Claiming && self.is_settled()),
            "{entry:?} runs without a grant"
        );
        // Taken before the agent runs: its result says nothing about a claim that is made later ([OW-3.2]).
        let is_open = |claim| self.table.is_migrating(resource, claim) && self.rules.has(Rule::KeepDuringMigration);
        let seen = self.table.claims_on(resource).filter(|(_, claim)| claim.machine == *machine && !is_open(claim));
        (entry.stage, entry.observed) = (Stage::Running, seen.map(|(id, _)| id).collect());
        self.outputs.push_back(Output::Run(machine.clone(), *call));
    }

    fn refuse(&mut self, mut entry: Entry, refusal: Refusal) {
        self.withdraw(&mut entry);
        self.outputs.push_back(Output::Refuse(entry.operation.machine, entry.operation.call, refusal));
    }

    /// Ends the claims of an operation that has not run.
    fn withdraw(&mut self, entry: &mut Entry) {
        let ids = std::mem::take(&mut entry.claims);
        if !ids.is_empty() {
            self.publish(Update::Release { resource: entry.operation.resource.clone(), ids });
        }
    }

    /// Ends the claims on the role `lowest` and higher that a result disproves ([OW-3.2]).
    fn release(&mut self, operation: &Operation, lowest: Role, ended: Option<&Entry>, unfinished: &[Entry]) {
        let is_own = |id: Id, claim: &Claim| id.incarnation == self.last_id.incarnation && claim.source.is_none();
        let is_older = |id, claim| is_own(id, claim) || ended.is_some_and(|it| it.observed.contains(&id));
        let is_in_use =
            |id| unfinished.iter().any(|it| it.claims.contains(&id)) && self.rules.has(Rule::KeepWhileRunning);
        let claims = self.table.claims_on(&operation.resource);
        let here = claims.filter(|(_, claim)| claim.machine == operation.machine && claim.role >= lowest);
        let ids: Vec<Id> =
            here.filter(|&(id, claim)| is_older(id, claim) && !is_in_use(id)).map(|(id, _)| id).collect();
        if !ids.is_empty() {
            self.publish(Update::Release { resource: operation.resource.clone(), ids });
        }
    }
}
