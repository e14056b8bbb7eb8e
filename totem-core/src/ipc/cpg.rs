//! `libcpg`: clients in the member's process groups [CI-9, QG-5].

use super::clients::Clients;
use super::reply::{Answer, Event};
use super::request::{Body, Cpg as Request, Listing};
use super::server::{Call, Outcome};
use super::{ClientId, Peer, Service};
use crate::config::CsError;
use crate::groups::{ConnectionId, GroupName, Groups, MAX_PART, Part, Process};
use crate::member::{Busy, GroupChange, Member, Output};
use crate::ring::Guarantee;
use crate::wire::NodeId;
use bytes::{Bytes, BytesMut};
use std::collections::BTreeMap;
use std::vec;

const SUBSYSTEM: &str = "CPG";
/// The prefix of Metronome's own groups. Any sender in them can control the cluster.
const OWN: &[u8] = b"metronome";
/// The groups of Pacemaker's daemons [CI-14.1].
const PACEMAKER: [&[u8]; 4] = [b"attrd\0", b"cib\0", b"crmd\0", b"stonith-ng\0"];
/// Clients' multicasts wait while this many messages are queued for the ring. The member's own have a higher limit, so
/// that clients cannot starve them.
const QUEUED: usize = 16;
/// The most bytes of a message that comes in parts. No member assembles more.
const LARGEST: usize = 64 << 20;
/// The most iterations of one connection. Each is a copy of the list.
const ITERATIONS: usize = 64;

#[derive(Debug, Default)]
struct Session {
    is_root: bool,
    connection: Option<ConnectionId>,
    /// Its address in its group, once it has joined one.
    joined: Option<(NodeId, u32)>,
    /// Whether a message of it travels in parts, and has not come back yet.
    in_parts: bool,
    /// A message that comes in parts, and the size that it is to have.
    parts: Option<(BytesMut, usize)>,
    iterations: BTreeMap<u64, vec::IntoIter<Process>>,
    handles: u64,
}

/// The service.
#[derive(Debug, Default)]
pub(super) struct Cpg {
    sessions: BTreeMap<ClientId, Session>,
    /// New clients with their process ids, of which the member does not know yet.
    expected: Vec<(ClientId, u32)>,
    /// The client of each connection to the member's groups.
    clients: BTreeMap<ConnectionId, ClientId>,
    /// Connections that have ended in this iteration. The member may still have outputs for them.
    ended: Vec<ConnectionId>,
    without_pacemaker: bool,
}

impl Cpg {
    pub(super) fn without_pacemaker() -> Cpg {
        Cpg { without_pacemaker: true, ..Cpg::default() }
    }

    pub(super) fn expect(&mut self, id: ClientId, peer: &Peer) {
        if peer.service == Service::Cpg {
            self.sessions.entry(id).or_insert(Session { is_root: peer.uid == 0, ..Session::default() });
            self.expected.push((id, peer.pid));
        }
    }

    pub(super) fn begin_iteration(&mut self, member: &mut Member) {
        self.ended.clear();
        // A client is told of new rings before it has joined a group.
        for (id, pid) in std::mem::take(&mut self.expected) {
            self.connect(id, pid, member);
        }
    }

    fn connect(&mut self, id: ClientId, pid: u32, member: &mut Member) {
        self.disconnect(id, member);
        let Some(session) = self.sessions.get_mut(&id) else { return };
        let connection = member.with_groups(|groups| groups.connect(pid));
        session.connection = Some(connection);
        self.clients.insert(connection, id);
    }

    fn disconnect(&mut self, id: ClientId, member: &mut Member) {
        let Some(connection) = self.sessions.get_mut(&id).and_then(|session| session.connection.take()) else { return };
        member.with_groups(|groups| groups.disconnect(connection));
        self.clients.remove(&connection);
        self.ended.push(connection);
    }

    pub(super) fn forget(&mut self, id: ClientId, member: &mut Member) {
        self.disconnect(id, member);
        self.sessions.remove(&id);
    }

    /// Whether it is time for a client's next request, or for its end if it has none. Nothing overtakes its messages.
    pub(super) fn can_take(&self, id: ClientId, next: Option<&Result<Body, CsError>>, member: &Member) -> bool {
        let Some(&Session { in_parts, .. }) = self.sessions.get(&id) else { return true };
        let status = member.status();
        match next {
            Some(Ok(Body::Cpg(Request::Multicast { .. } | Request::Part { part: Part::Last, .. }))) => {
                !in_parts && !status.synchronising && status.outgoing < QUEUED
            }
            Some(Ok(Body::Cpg(Request::Leave))) | None => !in_parts,
            Some(_) => true,
        }
    }

    pub(super) fn serve(&mut self, call: Call<'_>, request: Request) -> Outcome {
        let session = self.sessions.get_mut(&call.id).ok_or(CsError::InvalidParam)?;
        let connection = session.connection.ok_or(CsError::BadHandle)?;
        Ok(Some(match request {
            Request::Join { group, pid, tell_ring } => self.join(call, group, pid, tell_ring).map(|()| Answer::Done)?,
            Request::Leave => {
                call.check_ring()?;
                call.member.with_groups(|groups| groups.leave(connection)).map(|()| Answer::Done)?
            }
            Request::Multicast { guarantee, payload } => {
                // Nobody waits for an answer, so only the log can say it.
                if let Err(error) = session.multicast(call.member, payload, guarantee) {
                    call.clients.log_once(call.id, SUBSYSTEM, &format!("can't mcast to a group, error: {error}"));
                }
                Answer::Done
            }
            Request::Part { guarantee, total, part, payload } => {
                if let Some(whole) = session.assemble(total, part, &payload)? {
                    session.multicast(call.member, whole, guarantee)?;
                }
                Answer::Done
            }
            Request::Members(group) => Answer::Members(call.member.status().groups.membership(&group)),
            Request::LocalNode => Answer::Number(call.member.node().0),
            Request::Iterate(_) if session.iterations.len() >= ITERATIONS => return Err(CsError::NoResources),
            Request::Iterate(listing) => {
                session.handles += 1;
                session.iterations.insert(session.handles, list(call.member.status().groups, &listing).into_iter());
                Answer::Handle(session.handles)
            }
            Request::Next(handle) => {
                let iteration = session.iterations.get_mut(&handle).ok_or(CsError::Library)?;
                Answer::Process(iteration.next().ok_or(CsError::NoSections)?)
            }
            Request::EndIteration(handle) => {
                session.iterations.remove(&handle).map(|_| Answer::Done).ok_or(CsError::Library)?
            }
            // The end of the connection follows.
            Request::Finalize => Answer::Done,
        }))
    }

    fn join(&mut self, call: Call<'_>, group: GroupName, pid: u32, tell_ring: bool) -> Result<(), CsError> {
        let Session { is_root, joined, .. } = *self.sessions.get(&call.id).ok_or(CsError::BadHandle)?;
        let why = match group.as_bytes() {
            name if name.starts_with(OWN) && !is_root => {
                Some("only root may join the groups of the cluster's own software")
            }
            name if self.without_pacemaker && PACEMAKER.contains(&name) => {
                Some("this node manages resources itself. Pacemaker runs on `metronome corosync`")
            }
            _ => None,
        };
        if let Some(why) = why {
            call.clients.log_once(call.id, SUBSYSTEM, &format!("may not join {group}: {why}"));
            return Err(CsError::Access);
        }
        call.check_ring()?;
        if joined.is_none() {
            // The group knows it by the id that it states, which differs from the kernel's in another PID namespace.
            self.connect(call.id, pid, call.member);
        }
        let session = self.sessions.get_mut(&call.id).ok_or(CsError::BadHandle)?;
        let connection = session.connection.ok_or(CsError::BadHandle)?;
        call.member.with_groups(|groups| groups.join(connection, group, tell_ring))?;
        session.joined = Some((call.member.node(), pid));
        Ok(())
    }

    /// Returns whether the output is for a client.
    pub(super) fn handle_output(&mut self, output: &Output, clients: &mut Clients) -> bool {
        let (Output::Message { to, .. } | Output::Group(GroupChange { to, .. }) | Output::GroupRing { to, .. }) =
            output
        else {
            return false;
        };
        let Some(&id) = self.clients.get(to) else { return self.ended.contains(to) };
        match *output {
            Output::Message { ref group, from: node, pid, ref payload, .. } if payload.len() <= MAX_PART => {
                clients.tell(id, Event::Message { group, node, pid, payload });
            }
            Output::Message { ref group, from: node, pid, ref payload, .. } => {
                if let Some(sender) = self.sessions.get_mut(&id).filter(|session| session.joined == Some((node, pid))) {
                    sender.in_parts = false;
                }
                let total = payload.len();
                for begin in (0..total).step_by(MAX_PART) {
                    let end = total.min(begin + MAX_PART);
                    let part = match begin {
                        0 => Part::First,
                        _ if end < total => Part::Continued,
                        _ => Part::Last,
                    };
                    clients
                        .tell(id, Event::Part { group, node, pid, total, part, payload: &payload.slice(begin..end) });
                }
            }
            Output::Group(GroupChange { ref group, ref members, ref left, ref joined, .. }) => {
                clients.tell(id, Event::Group { group, members, left, joined });
            }
            Output::GroupRing { ring, ref members, .. } => clients.tell(id, Event::GroupRing { ring, members }),
            _ => {}
        }
        true
    }
}

impl Session {
    /// Takes a part of a message. Returns the whole with its last one.
    fn assemble(&mut self, total: usize, part: Part, bytes: &[u8]) -> Result<Option<Bytes>, CsError> {
        let begun = self.parts.take();
        let (mut whole, total) = match part {
            _ if self.joined.is_none() => return Err(CsError::NotExist),
            Part::First if total > LARGEST => return Err(CsError::TooBig),
            Part::First => (BytesMut::with_capacity(total), total),
            Part::Continued | Part::Last => begun.ok_or(CsError::Interrupt)?,
        };
        whole.extend_from_slice(bytes);
        match part {
            Part::Last if whole.len() == total => return Ok(Some(whole.freeze())),
            Part::First | Part::Continued if whole.len() <= total => self.parts = Some((whole, total)),
            _ => return Err(CsError::InvalidParam),
        }
        Ok(None)
    }

    fn multicast(&mut self, member: &mut Member, payload: Bytes, guarantee: Guarantee) -> Result<(), CsError> {
        let in_parts = payload.len() > MAX_PART;
        member.multicast(self.connection.ok_or(CsError::BadHandle)?, payload, guarantee).map_err(
            |busy| match busy {
                Busy::Refused(error) => error,
                _ => CsError::TryAgain,
            },
        )?;
        self.in_parts = in_parts;
        Ok(())
    }
}

fn list(groups: &Groups, listing: &Listing) -> Vec<Process> {
    match listing {
        Listing::Names => groups.names().into_iter().map(|group| Process { node: NodeId(0), pid: 0, group }).collect(),
        Listing::Group(group) => groups.listing().into_iter().filter(|process| process.group == *group).collect(),
        Listing::All => groups.listing(),
    }
}
