//! The state alone: what each kind of request does to it.

use std::collections::BTreeSet;

use super::*;
use crate::services::request::What;
use crate::services::{Batch, Request, Timing};

/// Sessions of nodes 1 to 3 that ask one after the other.
struct Table {
    ledger: Ledger,
    copies: States,
    number: u64,
    deadlines: BTreeMap<Due, Duration>,
}

impl Table {
    fn new(limits: Limits) -> Self {
        let mut table =
            Self { ledger: Ledger::default(), copies: States::default(), number: 0, deadlines: BTreeMap::new() };
        let voters: BTreeSet<_> = (1..=3).map(NodeId).collect();
        let bootstrap = Bootstrap { voters, limits, wait: Duration::from_secs(1) };
        table.view(5, &[1, 2, 3], Some(bootstrap));
        table.over(None);
        table
    }

    fn apply(&mut self, change: &Change) -> Vec<Effect> {
        self.number += 1;
        let (at, mut effects) = (Position { ring: self.ledger.ring.seq, number: self.number }, Vec::new());
        self.ledger.apply(at, change, &mut self.copies, &mut effects);
        for effect in &effects {
            if let Effect::Deadline { due, after } = effect {
                self.deadlines.remove(due);
                self.deadlines.extend(after.map(|after| (due.clone(), after)));
            }
        }
        effects
    }

    fn view(&mut self, ring: u64, members: &[u32], bootstrap: Option<Bootstrap>) {
        let timing = Timing::new(Duration::from_secs(1));
        let arrival = |node: &u32| Arrival { node: NodeId(*node), incarnation: 1, timing };
        let ready = members.iter().copied().map(NodeId).collect();
        let (ring, members) = (RingId { rep: NodeId(1), seq: ring }, members.iter().map(arrival).collect());
        self.apply(&Change::Activate { ring, members, ready, continuous: true, bootstrap: bootstrap.map(Box::new) });
    }

    fn over(&mut self, session: Option<Session>) {
        let era = self.ledger.era;
        self.apply(&Change::Over { session, era });
    }

    fn session(&self, node: u32) -> Session {
        self.ledger.session(NodeId(node), 1).unwrap()
    }

    /// Asks as a node; gives the claim and the verdict.
    fn ask(&mut self, node: u32, request: Request) -> (Claim, Verdict) {
        let session = self.session(node);
        let number = self.ledger.sessions[&session].last + 1;
        let What::Operation(operation) = request.what else { panic!("not an operation") };
        let command = Command { session, number, settled: number, guard: request.guard, operation };
        self.apply(&Change::Command(command));
        (Claim { session, number }, self.ledger.sessions[&session].answers.get(number).unwrap().verdict.clone())
    }

    fn held(&self, claim: Claim) -> Option<Token> {
        self.ledger.locks.hold(claim)?.token
    }

    fn release(&mut self, claim: Claim) {
        self.ask(claim.session.node.0, Operation::Release { number: claim.number }.into());
    }
}

fn done() -> Verdict {
    Verdict::Done { reply: Bytes::new() }
}

#[test]
fn locks_are_granted_in_order_and_neighbours_share() {
    let mut table = Table::new(Limits::default());
    let first = table.ask(1, Request::lock("a")).0;
    let readers = [2, 3].map(|node| table.ask(node, Request::lock("a").shared()).0);
    let writer = table.ask(1, Request::lock("a")).0;
    let late = table.ask(2, Request::lock("a").shared()).0;
    assert!(table.held(first).is_some() && readers.iter().all(|claim| table.held(*claim).is_none()));
    table.release(first);
    assert!(readers.iter().all(|claim| table.held(*claim) > Some(Token { ring: 5, grant: 1 })));
    assert!(table.held(late).is_none(), "a reader does not overtake a writer");
    readers.into_iter().for_each(|claim| table.release(claim));
    assert!(table.held(writer).is_some() && table.held(late).is_none());
    let refusal = Refusal::Taken { name: "a".to_owned() };
    assert_eq!(table.ask(3, Request::lock("a").at_once()).1, Verdict::Refused { refusal });
}

#[test]
fn several_locks_are_taken_together_or_not() {
    let mut table = Table::new(Limits::default());
    let b = table.ask(1, Request::lock("b")).0;
    let both = table.ask(2, Request::locks(["b".to_owned(), "a".to_owned()])).0;
    let a = table.ask(3, Request::lock("a")).0;
    assert!(table.held(both).is_none() && table.held(a).is_none());
    table.release(b);
    assert!(table.held(both).is_some() && table.held(a).is_none());
    table.release(both);
    assert!(table.held(a).is_some());
}

/// A departed member's locks are poisoned and passed on when its session expires. Its waiting requests block nobody.
#[test]
fn what_belongs_to_a_member_ends_with_its_session() {
    let mut table = Table::new(Limits::default());
    let (gone, token) = table.ask(1, Request::lock("a")).0.into_parts(&table);
    table.ask(1, Request::write(Batch::new().put("k", "v").with_session()));
    table.ask(1, Request::send("q", "work"));
    table.ask(1, Request::receive("q"));
    let next = table.ask(2, Request::lock("a")).0;
    table.ask(2, Request::receive("q"));
    table.view(9, &[2, 3], None);
    assert!(table.held(next).is_none() && table.ledger.map.entries().len() == 1);
    let era = table.ledger.era;
    table.apply(&Change::Over { session: Some(gone), era: era - 1 });
    assert!(table.held(next).is_none(), "a wait of another view ends nothing");
    table.over(Some(gone));
    let hold = table.ledger.locks.hold(next).unwrap();
    assert_eq!((hold.token, hold.poisoned), (Some(Token { ring: 9, grant: 2 }), token));
    assert!(table.ledger.map.entries().is_empty());
    let (_, _, message) = table.ledger.queues.taken_by(table.session(2)).next().unwrap();
    assert_eq!(table.ledger.queues.letter("q", message).unwrap().attempts, 2);
}

impl Claim {
    fn into_parts(self, table: &Table) -> (Session, Option<Token>) {
        (self.session, table.held(self))
    }
}

#[test]
fn a_batch_is_written_whole_or_not_at_all() {
    let mut table = Table::new(Limits { entries: 3, bytes: 20, ..Limits::default() });
    assert_eq!(table.ask(1, Request::write(Batch::new().if_absent("a").put("a", "1").put("b", "1"))).1, done());
    let version = table.ledger.map.entries().get(&b"a"[..]).unwrap().version;
    let stale = Batch::new().if_version("a", Position { ring: 1, number: 1 }).put("b", "2");
    assert_eq!(
        table.ask(2, Request::write(stale)).1,
        Verdict::Refused { refusal: Refusal::Changed { key: "a".into() } }
    );
    assert_eq!(table.ask(2, Request::write(Batch::new().if_version("a", version).put("a", "2").delete("b"))).1, done());
    assert_eq!(table.ledger.map.entries().len(), 1);
    let many = Batch::new().put("x", "").put("y", "").put("z", "");
    std::assert_matches!(table.ask(3, Request::write(many)).1, Verdict::Refused { refusal: Refusal::Limit { .. } });
    assert_eq!(table.ask(3, Request::write(Batch::new().put("a", vec![0; 18]))).1, done(), "the old value makes room");
    std::assert_matches!(
        table.ask(3, Request::write(Batch::new().put("b", vec![0; 2]))).1,
        Verdict::Refused { refusal: Refusal::Limit { .. } }
    );
}

/// A change that relies on a lock is refused once somebody else has it, however late it comes.
#[test]
fn a_guarded_change_needs_the_token_in_force() {
    let mut table = Table::new(Limits::default());
    let claim = table.ask(1, Request::lock("a")).0;
    let token = table.held(claim).unwrap();
    let write = || Request::write(Batch::new().put("k", "v")).under("a", token);
    assert_eq!(table.ask(1, write()).1, done());
    table.release(claim);
    table.ask(2, Request::lock("a"));
    assert_eq!(table.ask(1, write()).1, Verdict::Refused { refusal: Refusal::Superseded { name: "a".to_owned() } });
}

#[test]
fn a_repeated_request_takes_effect_once_and_none_overtakes() {
    let mut table = Table::new(Limits::default());
    let session = table.session(1);
    let send = |number| {
        let operation = Operation::Send { queue: "q".to_owned(), payload: "x".into() };
        Change::Command(Command { session, number, settled: 1, guard: None, operation })
    };
    for number in [1, 1, 3, 2, 3, 2] {
        table.apply(&send(number));
    }
    assert_eq!(table.ledger.queues.len("q"), 3);
}

#[test]
fn a_timer_fires_once_for_each_time_it_was_set() {
    let mut table = Table::new(Limits::default());
    let set = || Request::timer("t", Duration::from_secs(1), "q", "now");
    table.ask(1, set());
    let old = table.ledger.dues().flatten().next().unwrap().0;
    table.ask(1, set().periodic());
    table.apply(&Change::Due { due: old });
    assert_eq!(table.ledger.queues.len("q"), 0, "it was set anew");
    let due = table.ledger.dues().flatten().next().unwrap().0;
    table.apply(&Change::Due { due: due.clone() });
    table.apply(&Change::Due { due });
    assert_eq!((table.ledger.queues.len("q"), table.ledger.dues().flatten().count()), (1, 1));
}

/// Any two majorities, before and after a change of voters, share a member that knows of it.
#[test]
fn voters_change_one_at_a_time_and_only_with_those_who_know() {
    let mut table = Table::new(Limits::default());
    let vote = |node, votes, after| Request::from(Operation::Voter { node: NodeId(node), votes, after });
    let refused = |verdict| matches!(verdict, Verdict::Refused { refusal: Refusal::Voters { .. } });
    assert_eq!(table.ask(1, vote(4, true, Position::default())).1, done());
    assert!(refused(table.ask(2, vote(5, true, Position::default())).1), "it does not know of the other change");
    let after = table.ledger.voters_changed;
    table.view(9, &[1, 2], None);
    assert!(refused(table.ask(2, vote(5, true, after)).1), "two of five are no majority");
    assert_eq!(table.ask(2, vote(3, false, after)).1, done());
    assert_eq!(table.ledger.voters, [1, 2, 4].map(NodeId).into());
}

/// What is written of the state is read as the same state.
#[test]
fn the_state_travels() {
    let mut table = Table::new(Limits::default());
    table.ask(1, Request::lock("a"));
    table.ask(2, Request::lock("a").shared());
    table.ask(
        2,
        Request::write(Batch::new().put("k", "v").for_time(Duration::from_secs(9)).put("s", "v").with_session()),
    );
    table.ask(3, Request::send("q", "x"));
    table.ask(3, Request::timer("t", Duration::from_secs(1), "q", "now"));
    table.ask(1, Request::receive("q"));
    table.ask(2, Request::receive("q"));
    let without_map = Ledger { map: Map::default(), ..table.ledger.clone() };
    assert_eq!(table.ledger.parts().flatten().collect::<Vec<_>>(), without_map.encoded());
    assert_eq!(Ledger::decoded(table.ledger.encoded().into()), Ok(table.ledger));
}

/// Members track deadlines by these effects, so one that is not cancelled would stay in memory.
#[test]
fn the_effects_leave_exactly_the_pending_deadlines() {
    let (mut table, hour) = (Table::new(Limits::default()), Duration::from_secs(3600));
    let (put, timer) = (|| Batch::new().put("k", "").for_time(hour), || Request::timer("t", hour, "q", ""));
    let writes = [put(), put(), put().delete("k"), put().put("k", ""), put().with_session()].map(Request::write);
    let others = [Request::leave(), timer(), timer(), Request::cancel_timer("t")];
    for request in writes.into_iter().chain(others) {
        table.ask(1, request);
        assert_eq!(table.deadlines, table.ledger.dues().flatten().collect());
    }
}

#[test]
fn a_request_for_very_many_locks_waits_for_the_last_of_them() {
    let mut table = Table::new(Limits::default());
    let last = table.ask(1, Request::lock("99999")).0;
    let all = table.ask(2, Request::locks((50_000..100_000).map(|number| number.to_string()))).0;
    assert!(table.held(all).is_none());
    table.release(last);
    assert!(table.held(all).is_some());
}
