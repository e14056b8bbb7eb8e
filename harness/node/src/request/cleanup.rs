//! What `crm resource cleanup` and `refresh` make the cluster forget [SH-12.2].

use crate::RequestError;
use crate::cib::last_failure;
use cib_core::xml::{Document, XmlNode};
use policy_core::scheduler::model::{Model, base_name};
use policy_core::{ClusterError, Options, prepare};
use std::collections::BTreeSet;

/// The requests that make up a cleanup or a refresh.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cleanup {
    /// Resource and node of each [`Request::ClearFailures`](crate::Request::ClearFailures).
    pub failures: Vec<(Option<String>, Option<String>)>,
    /// Resource and node of each [`Request::CleanUp`](crate::Request::CleanUp).
    pub histories: Vec<(Option<String>, Option<String>)>,
}

impl Cleanup {
    /// Reads the arguments `[RESOURCE [NODE]] [force]`. A `refresh` forgets all histories, a clean-up only those with
    /// a failure. Without `force`, a part of a group or clone stands for all of it [TR-8.2].
    ///
    /// # Errors
    /// There is no such resource or node.
    pub fn of(cib: &Document, refresh: bool, arguments: &[&str]) -> Result<Cleanup, RequestError> {
        let mut words = arguments.iter().copied().filter(|word| *word != "force");
        let (resource, node) = (words.next(), words.next().map(|name| spelling(cib, name)).transpose()?);
        let on = || node.map(str::to_owned);
        if refresh && resource.is_none() {
            return Ok(Cleanup { failures: Vec::new(), histories: vec![(None, None)] });
        }
        let names = resource.map(|id| names_in(cib, id, arguments.contains(&"force"))).transpose()?;
        let status = cib.child(cib.root(), "status").into_iter().flat_map(|all| cib.children_named(all, "node_state"));
        let states: Vec<XmlNode> = status.filter(|&n| node.is_none() || cib.attr(n, "uname") == node).collect();
        let (mut counted, mut histories) = (names.clone().unwrap_or_default(), Vec::new());
        for state in states {
            let is_present = policy_core::coordinator::controller::is_present(cib, state);
            for history in cib.path(state, &["lrm", "lrm_resources"]).into_iter().flat_map(|all| cib.children(all)) {
                let Some((id, place)) = cib.id(history).zip(cib.attr(state, "uname")) else { continue };
                if names.as_ref().is_some_and(|names| !names.contains(id) && !names.contains(base_name(id))) {
                    continue;
                }
                counted.insert(id.to_owned());
                // The history of an absent node, and so its shutdown lock, is forgotten only if the node is named.
                if (is_present || node.is_some()) && (refresh || last_failure(cib, history).is_some()) {
                    histories.push((Some(id.to_owned()), Some(place.to_owned())));
                }
            }
        }
        let failures = match names {
            Some(_) => counted.into_iter().map(|name| (Some(name), on())).collect(),
            None => vec![(None, None)],
        };
        Ok(Cleanup { failures, histories })
    }
}

/// The name of a node as the CIB spells it. The nodes of bundles are only in the status.
fn spelling<'d>(cib: &'d Document, name: &str) -> Result<&'d str, RequestError> {
    let mut known = cib.descendants(cib.root()).filter_map(|element| cib.attr(element, "uname"));
    known.find(|known| known.eq_ignore_ascii_case(name)).ok_or_else(|| RequestError::Node(name.to_owned()))
}

/// The primitives of a resource, also the implicit ones of a bundle, without the numbers of instances.
fn names_in(cib: &Document, id: &str, alone: bool) -> Result<BTreeSet<String>, RequestError> {
    let prepared = prepare(cib.clone()).map_err(ClusterError::from)?;
    let model = Model::read(&prepared, &Options::default()).map_err(ClusterError::from)?;
    let found = model.resource(id).or_else(|| model.resource(format!("{id}:0").as_str()));
    let found = found.ok_or_else(|| RequestError::Resource(id.to_owned()))?;
    let leaves = model.leaves(if alone { found } else { model.top(found) });
    Ok(leaves.into_iter().map(|leaf| base_name(model.id(leaf)).to_owned()).collect())
}
