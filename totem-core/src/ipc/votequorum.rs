//! `libvotequorum`: votes, and the requests of a quorum device [CI-11, QG-2.15, QG-4.2].

use std::collections::BTreeMap;

use super::ClientId;
use super::clients::Clients;
use super::reply::{Answer, Event};
use super::request::{Tracking, Votequorum as Request};
use super::server::{Call, Outcome};
use crate::config::CsError;
use crate::quorum::{Flags, Output, VoteQuorum};
use crate::wire::NodeId;

/// The service.
#[derive(Debug, Default)]
pub(super) struct Votequorum {
    /// Clients that track, each with the context that it wants back.
    trackers: BTreeMap<ClientId, u64>,
    /// The client that waits until its device is registered.
    registering: Option<ClientId>,
}

impl Votequorum {
    pub(super) fn serve(&mut self, mut call: Call<'_>, request: Request) -> Outcome {
        let votes = call.member.status().votes.ok_or(CsError::NotSupported)?;
        let now = call.now;
        match request {
            Request::Info(node) => return Ok(Some(Answer::Votes(votes.info(node)?))),
            Request::Track { context, tracking } => self.track(call.id, context, tracking, votes, call.clients),
            Request::Untrack => self.trackers.remove(&call.id).map(drop).ok_or(CsError::NotExist),
            Request::SetExpected(expected) => change(&mut call, |votes| votes.set_expected(expected)),
            Request::SetVotes { node, votes: count } => change(&mut call, |votes| votes.set_votes(node, count)),
            Request::Register(name) => {
                let at_once = change(&mut call, |votes| votes.device_register(&name))?;
                call.clients.outputs.push_back(super::Output::Device);
                if !at_once {
                    self.registering = Some(call.id);
                    return Ok(None);
                }
                Ok(())
            }
            Request::Unregister(name) => change(&mut call, |votes| votes.device_unregister(&name)),
            Request::Rename { old, new } => change(&mut call, |votes| votes.device_rename(&old, &new)),
            Request::Vote { name, yes, ring } => change(&mut call, |votes| votes.device_poll(now, &name, yes, ring)),
            Request::MasterWins { name, on } => change(&mut call, |votes| votes.device_master_wins(&name, on)),
        }
        .map(|()| Some(Answer::Done))
    }

    fn track(
        &mut self,
        id: ClientId,
        context: u64,
        tracking: Tracking,
        votes: &VoteQuorum,
        clients: &mut Clients,
    ) -> Result<(), CsError> {
        if tracking.present {
            let (ring, members) = votes.members();
            clients.tell(id, Event::Voters { context, ring, members });
            let device = votes.info(NodeId(0))?.flags.has(Flags::REGISTERED).then_some((NodeId(0), None));
            let nodes: Vec<_> = votes.records().map(|record| (record.node, Some(record.state))).chain(device).collect();
            clients.tell(id, Event::Votes { context, quorate: votes.is_quorate(), nodes: &nodes });
        }
        if self.trackers.contains_key(&id) {
            return Err(CsError::Exist);
        }
        self.trackers.extend(tracking.changes.then_some((id, context)));
        Ok(())
    }

    pub(super) fn handle_output(&mut self, output: &Output, clients: &mut Clients) {
        if let Output::Registered(result) = output
            && let Some(id) = self.registering.take()
        {
            clients.answer(id, result.map(|()| Answer::Done));
        }
        for (&id, &context) in self.trackers.iter().rev() {
            match *output {
                Output::Quorum { quorate, ref nodes } => clients.tell(id, Event::Votes { context, quorate, nodes }),
                Output::NodeList { ring, ref members } => clients.tell(id, Event::Voters { context, ring, members }),
                Output::ExpectedVotes(votes) => clients.tell(id, Event::ExpectedVotes { context, votes }),
                _ => {}
            }
        }
    }

    /// A device stays registered, and its vote counts until it expires.
    pub(super) fn forget(&mut self, id: ClientId) {
        self.trackers.remove(&id);
    }
}

/// Makes a request that may send messages to the members.
fn change<T>(call: &mut Call<'_>, request: impl FnOnce(&mut VoteQuorum) -> Result<T, CsError>) -> Result<T, CsError> {
    call.check_capacity()?;
    call.member.with_votes(request).unwrap_or(Err(CsError::NotSupported))
}
