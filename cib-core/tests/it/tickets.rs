//! Withdrawals of tickets outlast merges [CB-14.11].

use crate::cluster::Cluster;
use cib_core::cib::{CallOptions, Code, Operation, Request};
use cib_core::xml::Document;
use testnet::Group;

const ALL: [u32; 5] = [0, 1, 2, 3, 4];

fn of_status(operation: Operation, xml: &str) -> Request {
    Request::new(operation).section("status").input(Document::parse(xml).unwrap())
}

fn write(attributes: &str) -> Request {
    let status = format!("<status><tickets><ticket_state id='t' {attributes}/></tickets></status>");
    of_status(Operation::Modify, &status).options(CallOptions::MAY_CREATE)
}

fn revoke() -> Request {
    write("granted='false'")
}

fn withdrawals() -> [Request; 6] {
    [
        revoke(),
        write("standby='yes'"),
        of_status(Operation::Replace, "<ticket_state id='t'/>"),
        of_status(Operation::Delete, "<ticket_state id='t'/>"),
        of_status(Operation::Delete, "<tickets/>"),
        Request::new(Operation::Delete).xpath("//*[@granted]"),
    ]
}

impl Cluster {
    fn granted() -> Cluster {
        let mut c = Cluster::after([]);
        c.form_view(&ALL);
        assert_eq!(c.ask(0, write("granted='true'")), Ok(()));
        c
    }

    fn ask(&mut self, at: u32, request: Request) -> Result<(), Code> {
        self.request(at, 1, request);
        self.settle();
        assert_eq!(self.results.len(), 1);
        self.results.remove(0)
    }

    fn restart(&mut self, members: &[u32]) {
        members.iter().for_each(|&at| *self.replica(at) = self.boot(at));
    }

    fn has_ticket(&self, at: u32) -> bool {
        !self.replicas[&at].cib().select_or_empty("//ticket_state[@granted='true'][not(@standby)]").is_empty()
    }
}

#[test]
fn a_survivor_does_not_bring_back_a_withdrawn_ticket() {
    for request in withdrawals() {
        let mut c = Cluster::granted();
        c.form_view(&[0, 1, 2]);
        assert_eq!(c.ask(0, request), Ok(()));
        c.restart(&[0, 1, 2]);
        for members in [&[2, 3][..], &[2, 3, 4], &ALL] {
            c.form_view(members);
            assert!(!members.iter().any(|&at| c.has_ticket(at)));
        }
    }
}

#[test]
fn a_revocation_counts_where_the_grant_is_unknown() {
    let mut c = Cluster::granted();
    c.restart(&[0, 1, 2]);
    c.form_view(&[0, 1, 2]);
    assert_eq!(c.ask(0, revoke()), Ok(()));
    c.restart(&[0, 1, 2]);
    c.form_view(&ALL);
    assert!(!c.has_ticket(4));
}

#[test]
fn a_survivor_that_missed_nothing_keeps_the_grant() {
    let mut c = Cluster::granted();
    assert_eq!([c.ask(0, revoke()), c.ask(1, write("granted='true'"))], [Ok(()); 2]);
    c.restart(&[0, 1, 2, 3]);
    c.form_view(&ALL);
    assert!(c.has_ticket(0));
}

#[test]
fn no_withdrawal_is_acknowledged_without_quorum() {
    for request in withdrawals() {
        let mut c = Cluster::granted();
        c.form_view(&[3, 4]);
        assert_eq!([c.ask(4, request), c.ask(4, revoke())], [Err(Code::NoQuorum); 2]);
        assert!(!c.has_ticket(3), "a frozen partition must stop its resources");
    }
}

#[test]
fn a_failed_revocation_is_repeated_unless_the_grant_was_renewed() {
    for (change, is_kept) in [(Request::new(Operation::Bump), false), (write("expires='9'"), true)] {
        let mut c = Cluster::granted();
        c.form_view(&[4]);
        assert_eq!(c.ask(4, revoke()), Err(Code::NoQuorum));
        c.form_view(&[0, 1, 2]);
        assert_eq!(c.ask(0, change), Ok(()));
        c.form_view(&ALL);
        assert_eq!((c.has_ticket(0), c.results.len()), (is_kept, 0));
    }
}

#[test]
fn only_the_first_revocation_of_a_grant_raises_the_epoch() {
    let mut c = Cluster::granted();
    let steps = [revoke(), write("granted='false' expires='9'"), write("granted='true'"), revoke()];
    let epochs = steps.map(|request| c.ask(0, request).map(|()| c.replicas[&4].cib().version().epoch));
    assert_eq!(epochs, [2, 2, 2, 3].map(Ok));
}
