//! Decides whether enough disks hold a client's change for it to be acknowledged ([CB-14.15]).

use crate::context::Context;
use crate::storage::disk_health::members_with_failed_storage;
use crate::{Obstacle, RequestError};
use cib_core::cib::{CallOptions, Operation, Request};
use cib_core::replica::{MemberId, RequestId};
use cib_core::xml::Document;
use policy_core::coordinator::controller::NodeId;
use policy_core::scheduler::safety_settings::tightened;
use std::collections::{BTreeMap, BTreeSet};

/// The nodes that must store a change, in rising order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Need {
    /// All members, or else one node of every possible quorum.
    Members,
    /// One node of every possible quorum.
    EveryQuorum,
    /// All nodes, because each can act alone.
    AllNodes,
}

impl Need {
    /// What keeps every other node from acting without a change.
    fn to_bind_all(cx: &Context<'_>) -> Need {
        if cx.controller.options().ignores_quorum { Need::AllNodes } else { Need::EveryQuorum }
    }

    /// `is_complete` says whether the `holders` are all members.
    fn is_met(self, cx: &Context<'_>, holders: &BTreeSet<NodeId>, is_complete: bool) -> bool {
        match self {
            Need::Members => is_complete || cx.config.are_in_every_quorum(holders),
            Need::EveryQuorum => cx.config.are_in_every_quorum(holders),
            Need::AllNodes => is_complete && cx.config.whole_cluster().iter().all(|id| holders.contains(id)),
        }
    }
}

fn absent(cx: &Context<'_>) -> Vec<NodeId> {
    cx.config.whole_cluster().into_iter().filter(|id| !cx.group().contains(id)).collect()
}

fn names(cx: &Context<'_>, nodes: impl IntoIterator<Item = NodeId>) -> Option<String> {
    nodes.into_iter().map(|id| cx.name_of(id)).reduce(|all, next| format!("{all}, {next}"))
}

/// Whether absent nodes can act without the present ones. Beside Pacemaker, its rules apply.
fn has_rivals(cx: &Context<'_>) -> bool {
    !cx.is_beside_pacemaker() && !Need::to_bind_all(cx).is_met(cx, &cx.group().iter().copied().collect(), true)
}

/// The absent nodes, if they can act without the present ones.
pub(crate) fn rivals(cx: &Context<'_>) -> Vec<NodeId> {
    if has_rivals(cx) { absent(cx) } else { Vec::new() }
}

/// Why a request has failed for lack of quorum, although this node has it.
pub(super) fn explain_withdrawal(cx: &Context<'_>) -> Option<String> {
    Some(format!(
        "a ticket is withdrawn here, but {} may still have its grant, and can get quorum alone. Repeat the command \
         when all absent nodes are back, fenced or confirmed to be off",
        names(cx, rivals(cx))?
    ))
}

/// Follows the changes of clients until they are answered.
#[derive(Clone, Debug, Default)]
pub(crate) struct Durability {
    changes: BTreeMap<RequestId, Change>,
    /// The need of a safety setting that is in effect, but was not acknowledged. Repeating it changes nothing, and has
    /// the same need.
    unmet: Option<Need>,
    /// Whether all nodes are present, and have stored the configuration.
    is_complete: bool,
    /// The absent nodes, if all have left with one configuration, and that one.
    /// A setting may return to what it is there.
    shared: Option<(Vec<NodeId>, Document)>,
}

#[derive(Clone, Debug)]
struct Change {
    need: Need,
    /// The other members that have it on disk, and whether those are all.
    others: Option<(BTreeSet<NodeId>, bool)>,
    is_stored_here: bool,
}

impl Durability {
    /// The need of a request that leaves this configuration `after` it, if it changes that. The status has none.
    ///
    /// # Errors
    /// It tightens a safety setting while absent nodes could act without it.
    pub(crate) fn need(
        &self,
        cx: &Context<'_>,
        request: &Request,
        after: Option<&Document>,
    ) -> Result<Option<Need>, RequestError> {
        let Some(after) = after else {
            let is_write = request.operation.modifies() && !request.options.has(CallOptions::DRY_RUN);
            return Ok((is_write && !is_about_status(request)).then(|| self.unmet.unwrap_or(Need::Members)));
        };
        let need = Need::to_bind_all(cx);
        let is_majority_enough = need == Need::EveryQuorum && cx.config.voters().is_some() && !has_rivals(cx);
        let is_checked = !is_majority_enough && !cx.is_beside_pacemaker();
        let away = Vec::from_iter(absent(cx).into_iter().map(|id| cx.name_of(id)));
        let stricter_than = |before: &Document| tightened(before, after, &cx.scheduling(), &away);
        let mut settings = if is_checked { stricter_than(cx.cib()) } else { Vec::new() };
        if let Some((_, shared)) = self.shared.as_ref().filter(|_| !settings.is_empty()) {
            settings = stricter_than(shared);
        }
        let Some(setting) = settings.first() else { return Ok(Some(Need::Members)) };
        // Without quorum, the replica refuses it for that reason.
        if !has_rivals(cx) || !cx.may_act() {
            return Ok(Some(need));
        }
        let nodes = names(cx, absent(cx)).unwrap_or_else(|| "other nodes".to_owned());
        Err(Obstacle::StricterSetting { setting: setting.to_string(), nodes }.into())
    }

    /// Follows a request, unless it is followed already.
    pub(super) fn follow(&mut self, id: RequestId, need: Need) {
        self.changes.entry(id).or_insert(Change { need, others: None, is_stored_here: true });
    }

    pub(crate) fn handle_confirmed(&mut self, id: RequestId, holders: &[MemberId], is_complete: bool) {
        if let Some(change) = self.changes.get_mut(&id) {
            change.others = Some((holders.iter().map(|member| member.0).collect(), is_complete));
        }
    }

    /// This node's disk lacks a change that is about to be answered.
    pub(crate) fn handle_write_failure(&mut self, id: RequestId) {
        self.changes.entry(id).and_modify(|change| change.is_stored_here = false);
    }

    /// A request has ended. Returns a message if it `was_applied`, and too few disks hold it.
    pub(super) fn end(&mut self, cx: &Context<'_>, id: RequestId, was_applied: bool) -> Option<String> {
        let Change { need, others, is_stored_here } = self.changes.remove(&id).filter(|_| was_applied)?;
        // Tentative changes and those beside Pacemaker are not confirmed.
        let (mut holders, is_complete) = others.unwrap_or_else(|| able_others(cx));
        holders.extend(is_stored_here.then_some(cx.config.id));
        if need.is_met(cx, &holders, is_complete && is_stored_here) {
            return None;
        }
        self.unmet = self.unmet.max(Some(need).filter(|&need| need > Need::Members));
        let holders = names(cx, holders).map_or_else(|| "no node".to_owned(), |names| format!("only {names}"));
        Some(format!("a change of the configuration is in effect, but may be lost, because {holders} has stored it"))
    }

    /// Call this when the members or the health of their disks have changed.
    pub(crate) fn review(&mut self, cx: &Context<'_>) {
        let (was_complete, absent) = (self.is_complete, absent(cx));
        self.is_complete = absent.is_empty() && able_others(cx).1 && cx.has_coordinator() && self.unmet.is_none();
        self.shared.take_if(|(left, _)| *left != absent);
        if was_complete && !absent.is_empty() && self.changes.is_empty() {
            self.shared = Some((absent, crate::cib::configuration_of(cx.cib())));
        }
        self.unmet.take_if(|need| {
            let (mut holders, is_complete) = able_others(cx);
            holders.insert(cx.config.id);
            need.is_met(cx, &holders, is_complete)
        });
    }
}

/// The other members whose disks work, and whether those are all.
fn able_others(cx: &Context<'_>) -> (BTreeSet<NodeId>, bool) {
    let (storage_failed, others) =
        (members_with_failed_storage(cx), cx.group().iter().copied().filter(|&id| id != cx.config.id));
    let (able, rest): (BTreeSet<_>, BTreeSet<_>) = others.partition(|&id| !storage_failed.contains(&MemberId(id)));
    (able, rest.is_empty())
}

/// Whether a request that does not change the configuration is meant for the status, and is no repeated change.
fn is_about_status(request: &Request) -> bool {
    const ELEMENTS: [&str; 7] =
        ["status", "node_state", "transient_attributes", "lrm", "lrm_resource", "tickets", "ticket_state"];
    let names_status = |path: &str| path.split(['/', '[']).any(|step| ELEMENTS.contains(&step));
    let in_input = |input: &Document| {
        let mut parts = input.children(input.root());
        match request.operation {
            Operation::Patch => parts.any(|change| input.attr(change, "path").is_some_and(names_status)),
            Operation::Commit => parts.any(|it| Request::from_message(input, it).is_ok_and(|it| is_about_status(&it))),
            _ => names_status(input.name(input.root())),
        }
    };
    request.section.as_deref().is_some_and(names_status) || request.input.as_ref().is_some_and(in_input)
}
