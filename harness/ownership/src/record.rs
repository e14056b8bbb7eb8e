//! One node's replica of the table, and how replicas are merged after a change of the membership ([OW-5]).

use crate::operations::{Operation, Queues, Refusal};
use crate::rules::{Rule, Rules};
use crate::table::{Claim, Id, Name, Role, Table, Update};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A membership of the group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct View {
    /// An id that is equal on all members, and unique to this membership.
    pub id: u64,
    /// Grows from ring to ring.
    pub sequence: u64,
    /// All members, with this node.
    pub members: BTreeSet<Name>,
    /// The members that have delivered the same messages as this node since its last view.
    pub stayed: BTreeSet<Name>,
}

/// A message between records.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message(Content);

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Content {
    Update(Update),
    Report { view: u64, report: Box<Report> },
}

/// What a member knows at the beginning of a view.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Report {
    is_in_sync: bool,
    knowledge: Knowledge,
    last_quorum: u64,
    table: Table,
}

/// Which claims of its own machine a process knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Knowledge {
    /// Earlier processes may have left any.
    Partial,
    /// All but those of migrations.
    Local,
    /// All: it has been an in-sync replica.
    Complete,
}

/// The reports so far, and the updates that were delivered meanwhile.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Merge {
    reports: BTreeMap<Name, Report>,
    updates: Vec<Update>,
}

/// What the driver has to do, in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output {
    /// Send to all members, including this one, with safe delivery.
    Broadcast(Message),
    /// Run the operation with this number on this machine.
    Run(Name, u32),
    /// Do not run it. It gets no result.
    Refuse(Name, u32, Refusal),
}

/// The ownership record of one process.
///
/// Its invariants hold for any input, and are asserted whenever the outputs are drained:
///
/// - A request to become an in-sync replica is this process's own. It is pending only after the merge of the current
///   view, and only while the process is not in sync.
/// - A merge has reports only from members, and ends with the last of them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Record {
    pub(crate) me: Name,
    pub(crate) last_id: Id,
    pub(crate) table: Table,
    pub(crate) queues: Queues,
    pub(crate) outputs: VecDeque<Output>,
    pub(crate) rules: Rules,
    pub(crate) view: View,
    pub(crate) has_quorum: bool,
    /// The configured nodes.
    nodes: BTreeSet<Name>,
    /// The membership is changing: a message that is delivered now may not have reached all members.
    is_suspended: bool,
    merge: Option<Merge>,
    /// Whether no claim can be granted without this process ([OW-5.1]).
    is_in_sync: bool,
    knowledge: Knowledge,
    /// Its request to become an in-sync replica.
    entering: Option<Id>,
    /// The inherited migrations whose claims a merge may still drop: an operation on each target, and its source.
    pub(crate) incoming: Vec<(Operation, Name)>,
    /// The sequence of the last view with quorum in which it has merged.
    last_quorum: u64,
}

impl Record {
    /// An empty record for the node `me`. No two processes may have the same `incarnation`.
    pub fn new(me: Name, incarnation: u64) -> Self {
        Record {
            me,
            last_id: Id { incarnation, number: 0 },
            table: Table::default(),
            queues: Queues::default(),
            outputs: VecDeque::new(),
            rules: Rules::default(),
            view: View::default(),
            has_quorum: false,
            nodes: BTreeSet::new(),
            is_suspended: true,
            merge: None,
            is_in_sync: false,
            knowledge: Knowledge::Partial,
            entering: None,
            incoming: Vec::new(),
            last_quorum: 0,
        }
    }

    /// The next output; drain until `None` after every input.
    pub fn poll_output(&mut self) -> Option<Output> {
        if self.outputs.is_empty() {
            self.assert_invariants();
        }
        self.outputs.pop_front()
    }

    fn assert_invariants(&self) {
        if let Some(id) = self.entering {
            debug_assert!(id.incarnation == self.last_id.incarnation && id <= self.last_id, "{id:?} is not its own");
            debug_assert!(!self.is_in_sync, "an in-sync replica asks to enter");
            debug_assert!(self.merge.is_none(), "a request to enter has outlived its view");
        }
        if let Some(Merge { reports, .. }) = &self.merge {
            debug_assert!(reports.is_empty() || reports.len() < self.view.members.len(), "a complete merge goes on");
        }
    }

    /// Declares that [`Record::note_active`] has been called for all that earlier processes may have left running.
    pub fn note_inheritance_complete(&mut self) {
        self.knowledge = Knowledge::Local;
    }

    /// Names the configured nodes.
    pub fn set_nodes(&mut self, nodes: BTreeSet<Name>) {
        self.nodes = nodes;
    }

    /// The ring has a transitional configuration. Nothing is decided until the next view.
    pub fn suspend(&mut self) {
        self.is_suspended = self.rules.has(Rule::DecideInRegularConfiguration);
    }

    /// This node has gained or lost quorum.
    pub fn handle_quorum(&mut self, has_quorum: bool) {
        if self.has_quorum && !has_quorum {
            self.lose_witnesses();
        }
        self.has_quorum = has_quorum;
    }

    /// The group has a new membership.
    pub fn handle_view(&mut self, view: View) {
        // Before the report is made: it must not pass on that a node is down if another quorum may have admitted it.
        let witnesses = Some(&self.table.witnesses).filter(|all| !all.is_empty()).unwrap_or(&self.view.members);
        if !witnesses.is_subset(&view.stayed) {
            self.lose_witnesses();
        }
        // These may have booted again, so an unfinished fencing may be about their earlier boot ([OW-3.3]).
        view.members.difference(&view.stayed).for_each(|node| self.table.note_return(node));
        let mut table = self.table.clone();
        if self.merge.is_none() {
            // Only to save space: those members have the same table, and report their own claims.
            table.retain_claims(|_, _, claim| claim.machine == self.me || !view.stayed.contains(&claim.machine));
        }
        let Record { is_in_sync, knowledge, last_quorum, .. } = *self;
        let report = Box::new(Report { is_in_sync, knowledge, last_quorum, table });
        self.outputs.push_back(Output::Broadcast(Message(Content::Report { view: view.id, report })));
        (self.view, self.merge, self.is_suspended, self.entering) = (view, Some(Merge::default()), false, None);
    }

    /// A message is delivered.
    pub fn handle_message(&mut self, from: &Name, message: Message) {
        match message.0 {
            Content::Report { view, report } if view == self.view.id => self.take_report(from, *report),
            // It lacks what its sender has learned since that view. The sender reports again in this one.
            Content::Report { .. } => {}
            Content::Update(update) => {
                // All members record a claim, even one that will be refused: its sender decides, and withdraws it.
                self.apply(&update);
                match update {
                    Update::Enter { id, .. } if self.entering == Some(id) => {
                        // Checked again, because the membership may have begun to change since the request.
                        (self.entering, self.is_in_sync) = (None, self.is_complete());
                        if self.is_in_sync {
                            self.knowledge = Knowledge::Complete;
                            self.incoming.clear();
                        }
                    }
                    // Otherwise a member may lack this claim, or this one a rival's. It is repeated after the merge.
                    Update::Claim { resource, claims, .. } if self.is_settled() => self.decide(&resource, &claims),
                    _ => {}
                }
            }
        }
    }

    /// The request for a fencing operation is delivered. It must not have reached a device before.
    pub fn handle_fencing_began(&mut self, id: Name, target: Name) {
        // A quorum elsewhere could admit the target again without this node, unless it is in sync ([OW-5.2]).
        if self.is_in_sync || self.has_quorum || !self.rules.has(Rule::FenceWithQuorum) {
            self.apply(&Update::FencingBegan { id, target });
        }
    }

    /// The result of a fencing operation is delivered.
    pub fn handle_fencing_ended(&mut self, id: Name, succeeded: bool) {
        self.apply(&Update::FencingEnded { id, succeeded });
    }

    /// An administrator's confirmation that a machine is off is delivered.
    pub fn handle_confirmation(&mut self, machine: Name) {
        self.table.confirmed.extend((!self.has_quorum).then(|| machine.clone()));
        self.apply(&Update::Down(machine));
    }

    /// Tells all members that a machine counts as off, because the configuration says so ([OW-6]).
    pub fn declare_down(&mut self, machine: Name) {
        self.publish(Update::Down(machine));
    }

    /// Tells all members that an absent node need not be fenced before claims are granted. Its own claims stay.
    pub fn excuse(&mut self, node: Name) {
        self.publish(Update::Leave(node));
    }

    /// Whether [`Record::enter`] would send a request.
    pub fn may_enter(&self) -> bool {
        !self.is_in_sync && self.entering.is_none() && self.is_complete()
    }

    /// The unfinished fencing operations that [`Record::enter`] would void.
    pub fn own_fencings(&self) -> impl Iterator<Item = &Name> {
        self.table.fencings_of(&self.me)
    }

    /// Asks to become an in-sync replica.
    pub fn enter(&mut self) {
        if self.may_enter() {
            let id = self.new_id();
            self.entering = Some(id);
            self.broadcast(Update::Enter { node: self.me.clone(), id });
        }
    }

    /// Stops being an in-sync replica, so that the others can go on without fencing this node.
    pub fn leave(&mut self) {
        // At once, not at delivery: the others may get the message and go on even if this node never does.
        self.is_in_sync = false;
        // A pending request is ordered before this message, and will list the node.
        if self.entering.take().is_some() || self.is_listed() {
            self.broadcast(Update::Leave(self.me.clone()));
        }
    }

    /// Forgets all but the claims of this machine, and runs all waiting operations: the group has a member without a
    /// record ([OW-6]).
    pub fn reset(&mut self) {
        self.table.forget_nodes();
        self.table.retain_claims(|_, _, claim| claim.machine == self.me);
        (self.view, self.merge, self.is_suspended) = (View::default(), None, true);
        (self.is_in_sync, self.entering, self.last_quorum) = (false, None, 0);
        self.incoming.clear();
        self.run_unchecked();
    }

    /// Whether no claim can be granted without this process.
    pub fn is_in_sync(&self) -> bool {
        self.is_in_sync
    }

    /// Whether the other members would have to fence this node if it went now.
    pub fn is_listed(&self) -> bool {
        self.lists(&self.me)
    }

    /// Whether a message is the report of an in-sync replica for the current view. Only that proves that other
    /// partitions list its sender: a request to enter is also delivered if the ring has split since it was sent.
    pub fn is_from_in_sync_replica(&self, message: &Message) -> bool {
        matches!(&message.0, Content::Report { view, report } if *view == self.view.id && report.is_in_sync)
    }

    /// Whether this replica would wait for the fencing of a member.
    pub fn lists(&self, node: &Name) -> bool {
        self.table.in_sync.get(node) == Some(&true)
    }

    /// Whether the replicas of the current view are merged.
    pub fn is_settled(&self) -> bool {
        !self.is_suspended && self.merge.is_none()
    }

    /// The absent nodes that may be in-sync replicas, and so may grant claims of their own.
    pub fn unaccounted(&self) -> impl Iterator<Item = &Name> {
        let lost = self.table.in_sync.iter().filter(|(_, in_sync)| **in_sync).map(|(node, _)| node);
        lost.filter(|node| !self.view.members.contains(*node)).chain(self.unknown())
    }

    /// Those of them of which nothing is known.
    pub fn unknown(&self) -> impl Iterator<Item = &Name> {
        self.nodes.difference(&self.view.members).filter(|node| !self.table.in_sync.contains_key(*node))
    }

    /// The nodes that are known to be no in-sync replicas.
    pub fn accounted(&self) -> impl Iterator<Item = &Name> {
        self.table.in_sync.iter().filter(|(_, in_sync)| !**in_sync).map(|(node, _)| node)
    }

    /// The machines that have a claim on a resource, some perhaps more than once.
    pub fn owners(&self, resource: &str) -> impl Iterator<Item = &Name> {
        self.table.claims_on(resource).map(|(_, claim)| &claim.machine)
    }

    /// The machine and the resource of each claim on a role, among the resources that `selects` accepts.
    pub fn claims(&self, role: Role, selects: impl Fn(&str) -> bool) -> BTreeSet<(Name, Name)> {
        let all = self.table.claims.iter().filter(|(resource, _)| selects(resource));
        let all = all.flat_map(|(resource, claims)| claims.values().map(move |claim| (claim, resource)));
        all.filter(|it| it.0.role == role).map(|(claim, resource)| (claim.machine.clone(), resource.clone())).collect()
    }

    /// The VM or container that a guest with claims runs in.
    pub fn launcher_of(&self, guest: &str) -> Option<&Name> {
        self.table.guests.iter().find(|(_, name)| &***name == guest).map(|(launcher, _)| launcher)
    }

    pub(crate) fn is_absent_node(&self, machine: &Name) -> bool {
        self.nodes.contains(machine) && !self.view.members.contains(machine)
    }

    fn is_complete(&self) -> bool {
        self.is_settled() && self.check_membership().is_ok()
    }

    pub(crate) fn check_membership(&self) -> Result<(), Refusal> {
        let absent: Vec<Name> =
            self.unaccounted().filter(|_| self.rules.has(Rule::AccountForAbsent)).cloned().collect();
        if absent.is_empty() { Ok(()) } else { Err(Refusal::Unaccounted(absent)) }
    }

    pub(crate) fn new_id(&mut self) -> Id {
        self.last_id.number += 1;
        self.last_id
    }

    pub(crate) fn broadcast(&mut self, update: Update) {
        self.outputs.push_back(Output::Broadcast(Message(Content::Update(update))));
    }

    /// Broadcasts a fact. It holds here at once, whether or not the others ever learn of it.
    pub(crate) fn publish(&mut self, update: Update) {
        self.table.apply(&update, self.rules);
        // The first report has all from before it.
        if !self.view.members.is_empty() {
            self.broadcast(update);
        }
    }

    fn apply(&mut self, update: &Update) {
        self.table.apply(update, self.rules);
        // The reports were made before this update, and their result will replace the table.
        if let Some(merge) = &mut self.merge {
            merge.updates.push(update.clone());
        }
        self.check_own_state();
    }

    /// Another quorum may form, and admit nodes that count as down here. Only an in-sync replica would know.
    fn lose_witnesses(&mut self) {
        self.table.witnesses.clear();
        if !self.is_in_sync && self.rules.has(Rule::ForgetAfterDeparture) {
            self.table.forget_nodes();
        }
    }

    /// A node that has survived its fencing may have missed claims.
    fn check_own_state(&mut self) {
        self.is_in_sync &= self.is_listed();
    }

    fn take_report(&mut self, from: &Name, report: Report) {
        let Some(merge) = self.merge.as_mut().filter(|_| self.view.members.contains(from)) else { return };
        merge.reports.insert(from.clone(), report);
        let Some(merge) = self.merge.take_if(|merge| merge.reports.len() == self.view.members.len()) else { return };
        debug_assert!(merge.reports.keys().eq(&self.view.members), "a merge has the report of a stranger");
        self.table = merged(&merge.reports, self.rules);
        merge.updates.iter().for_each(|update| self.table.apply(update, self.rules));
        self.check_own_state();
        if merge.reports.values().any(|report| report.is_in_sync) {
            self.table.witnesses.clear();
        }
        if self.has_quorum {
            self.last_quorum = self.view.sequence;
            self.table.confirmed.clear();
            if self.table.witnesses.is_empty() {
                self.table.witnesses.clone_from(&self.view.members);
            }
        }
        self.restore_migrations();
        // Last, so that the waiting operations are checked against the merged table.
        self.request_again();
    }
}

/// [OW-5.3]
fn merged(reports: &BTreeMap<Name, Report>, rules: Rules) -> Table {
    // An intersection drops claims, so a replica that may have missed some must not take part in it.
    let rank = |report: &Report| rules.has(Rule::PreferInSync).then_some((report.is_in_sync, report.last_quorum));
    let highest = reports.values().map(rank).max();
    let mut best = reports.values().filter(|report| Some(rank(report)) == highest).map(|report| &report.table);
    let mut table = best.next().cloned().unwrap_or_default();
    best.for_each(|other| table.intersect(other));
    // A source is recognised only by the claim of its target. That may be in the target's report alone, because members
    // that have stayed together omit each other's claims.
    let claims = reports.values().flat_map(|report| report.table.claims.values().flat_map(BTreeMap::values));
    let sources: BTreeSet<Id> = claims.filter_map(|it| it.source).collect();
    let inherits = |id: &Id, claim: &Claim, report: &Report| match report.knowledge {
        Knowledge::Partial => true,
        Knowledge::Local => (claim.source.is_some() || sources.contains(id)) && rules.has(Rule::InheritClaims),
        Knowledge::Complete => false,
    };
    let launched: Vec<Name> = table.guests.keys().filter(|it| table.claims.contains_key(*it)).cloned().collect();
    table.retain_claims(|_, id, claim| reports.get(&claim.machine).is_none_or(|report| inherits(id, claim, report)));
    for (node, report) in reports {
        if report.knowledge == Knowledge::Complete || rules.has(Rule::AddOwnClaims) {
            table.add_claims_of(node, &report.table);
        }
        table.confirmed.remove(node);
        *table.in_sync.entry(node.clone()).or_insert(true) &= report.is_in_sync;
    }
    // The host of a guest may have rebooted.
    launched.iter().for_each(|launcher| table.remove_guest_of(launcher));
    debug_assert!(table.claims.values().all(|claims| !claims.is_empty()), "a resource is listed without a claim");
    table
}
