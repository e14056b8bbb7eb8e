//! Settings of access control that cannot be understood ([CB-13.6]).

use super::faults::Fault;
use cib_core::xml::Document;

pub(super) fn faults(cib: &Document) -> Vec<Fault> {
    let all = cib_core::acl::unreadable(cib).into_iter();
    all.map(|it| Fault { id: it.id, problem: it.problem, effect: it.effect.to_owned() }).collect()
}
