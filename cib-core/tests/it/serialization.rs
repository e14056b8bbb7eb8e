//! The feature `serde`.

use cib_core::cib::{Code, Holder, Operation, Request};
use cib_core::replica::{Cause, Changed, Config, MemberId, Output, RequestId};
use cib_core::{Cib, Diff, Document, diff};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{from_value, json};

fn round_trip<T: Serialize + DeserializeOwned>(value: &T) -> T {
    let copy: T = from_value(json!(value)).unwrap();
    assert_eq!(json!(copy), json!(value));
    copy
}

#[test]
fn differences_stay_exact() {
    let [old, new] = ["<a><b/><b>x</b></a>", "<a><b/><b>y &amp; z</b></a>"].map(|text| Document::parse(text).unwrap());
    let mut copy = round_trip(&old);
    round_trip(&diff(&old, &new)).apply(&mut copy).unwrap();
    assert_eq!(copy, new);
}

#[test]
fn requests_and_events_keep_their_effect() {
    let (mut cib, operation) = (round_trip(&Cib::empty()), Operation::Create);
    let request = Request::new(operation).section("nodes").input("<node id='1' uname='a'/>".parse().unwrap());
    let outcome = round_trip(&cib.perform(&round_trip(&request), Holder::Member));
    let cause = Cause::Request { origin: round_trip(&Config::new(MemberId(1), "a")).member, operation };
    let event = Output::Changed(Changed { patch: outcome.patch, version: cib.version(), cause, configuration: true });
    let Output::Changed(changed) = round_trip(&event) else { panic!("another variant") };
    let mut copy = Cib::empty().into_document();
    changed.patch.unwrap().apply(&mut copy).unwrap();
    assert_eq!(Cib::from_document(copy).digest(), round_trip(&cib).digest());
    round_trip(&Output::Reply { id: RequestId(1), result: Err(Code::Error), output: None });
}

#[test]
fn what_the_parser_refuses_is_refused() {
    assert!(from_value::<Cib>(json!("<cib>")).is_err());
    assert!(from_value::<Diff>(json!("<cib/>")).is_err());
    assert!(from_value::<Document>(json!("<a>".repeat(999) + &"</a>".repeat(999))).is_err());
}
