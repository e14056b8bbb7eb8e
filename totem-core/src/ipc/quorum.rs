//! `libquorum`: whether the partition may act, and who is in it [CI-10, QG-3.3].

use std::collections::BTreeMap;

use super::ClientId;
use super::clients::Clients;
use super::reply::{Answer, Event};
use super::request::Quorum as Request;
use super::server::{Call, Outcome};
use crate::config::CsError;
use crate::member::{Output, QuorumChange};
use crate::quorum::ViewOutput;
use crate::wire::{NodeId, RingId};

#[derive(Clone, Copy, Debug, Default)]
struct Session {
    /// Model 1: it is told of node lists, too, and of whole ring ids.
    node_lists: bool,
    tracks: bool,
}

/// The service.
#[derive(Debug, Default)]
pub(super) struct Quorum {
    sessions: BTreeMap<ClientId, Session>,
    /// The ring and its members in the last node list, and in the last decision.
    listed: (RingId, Vec<NodeId>),
    decided: (RingId, Vec<NodeId>),
}

impl Quorum {
    pub(super) fn serve(&mut self, call: Call<'_>, request: Request) -> Outcome {
        let status = call.member.status();
        let kind = Answer::Number(status.votes.is_some().into());
        let session = self.sessions.entry(call.id).or_default();
        Ok(Some(match request {
            Request::IsQuorate => Answer::Number(status.quorate.into()),
            Request::Kind => kind,
            Request::Model { node_lists } => {
                session.node_lists = node_lists;
                kind
            }
            Request::Track(tracking) => {
                if tracking.present {
                    let (ring, ref members) = self.listed;
                    if session.node_lists {
                        call.clients.tell(call.id, Event::NodeList { ring, members, joined: &[], left: &[] });
                    }
                    call.clients.tell(call.id, session.decision(status.quorate, &self.decided));
                }
                if session.tracks {
                    return Err(CsError::Exist);
                }
                session.tracks = tracking.changes;
                Answer::Done
            }
            Request::Untrack => {
                session.tracks = false;
                Answer::Done
            }
        }))
    }

    pub(super) fn handle_output(&mut self, output: &Output, clients: &mut Clients) {
        let trackers = self.sessions.iter().rev().filter(|(_, session)| session.tracks);
        match output {
            Output::View(ViewOutput::NodeList { ring, members, joined, left }) => {
                self.listed = (*ring, members.clone());
                for (id, _) in trackers.filter(|(_, session)| session.node_lists) {
                    clients.tell(*id, Event::NodeList { ring: *ring, members, joined, left });
                }
            }
            Output::Quorum(QuorumChange { quorate, ring, members }) => {
                self.decided = (*ring, members.clone());
                trackers.for_each(|(id, session)| clients.tell(*id, session.decision(*quorate, &self.decided)));
            }
            _ => {}
        }
    }

    pub(super) fn forget(&mut self, id: ClientId) {
        self.sessions.remove(&id);
    }
}

impl Session {
    fn decision(self, quorate: bool, &(ring, ref members): &(RingId, Vec<NodeId>)) -> Event<'_> {
        match self.node_lists {
            true => Event::Quorum { quorate, ring, members },
            false => Event::PlainQuorum { quorate, ring, members },
        }
    }
}
