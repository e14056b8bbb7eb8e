//! Multicasts the requests of local tools, executes those of all members, and collects the responses.
//!
//! A message is the byte [`FORMAT`], then a [`Message`] as JSON.

use super::participant::Participant;
use super::{Host, Request, Response, Responses, RingStatus};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::time::Duration;

const FORMAT: u8 = 1;
/// How long a member may take to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);
/// How often to check whether members that have not responded are still there.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Serialize, Deserialize)]
enum Message {
    #[serde(rename = "errand")]
    Request {
        number: u64,
        to: Vec<u32>,
        #[serde(rename = "errand")]
        request: Request,
    },
    #[serde(rename = "finding")]
    Response {
        number: u64,
        to: u32,
        #[serde(rename = "found")]
        response: Result<Response, String>,
    },
}

/// What the driver of a [`Server`] has to do, in order.
#[derive(Debug)]
#[non_exhaustive]
pub enum ServerOutput {
    /// Send this to the [group](super::group), in agreed order.
    Multicast(Vec<u8>),
    /// The call with this number has ended.
    Reply(u64, Responses),
}

/// Why a request was not sent.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// No node has this name or id.
    #[error("{0} is not a node of this cluster")]
    UnknownNode(String),
    /// The node has ended, or a path is not UTF-8.
    #[error(transparent)]
    Io(#[from] io::Error),
}

#[derive(Debug)]
struct Call {
    responses: Responses,
    /// Members that have not responded, with their names.
    outstanding: BTreeMap<u32, String>,
    deadline: Duration,
}

/// The admin RPC server of one node. The driver has to check that a caller is root.
#[derive(Debug)]
pub struct Server {
    node: u32,
    participant: Participant,
    calls: BTreeMap<u64, Call>,
    last_number: u64,
    next_poll: Duration,
    outputs: VecDeque<ServerOutput>,
}

impl Server {
    /// `seed` must be random, so that late responses to an earlier incarnation match no call of this one.
    pub fn new(node: u32, seed: u64) -> Server {
        let (participant, calls, next_poll, outputs) = Default::default();
        Server { node, participant, calls, last_number: seed, next_poll, outputs }
    }

    /// Sends a request to the `nodes` with these names or ids, or to all. Returns the number of the call.
    ///
    /// # Errors
    /// See [`CallError`].
    pub fn handle_call(
        &mut self,
        now: Duration,
        host: &mut dyn Host,
        nodes: &[String],
        request: Request,
    ) -> Result<u64, CallError> {
        let ring = host.ring()?;
        let conf = host.storage().conf_path().to_string_lossy().into_owned().into();
        let (here, encrypted) = (ring.name(self.node), ring.is_encrypted());
        let mut responses = Responses { here, conf, encrypted, ..Responses::default() };
        let mut outstanding = BTreeMap::new();
        // A push names its participants by their ids, and people name nodes.
        let prefers_ids = matches!(request, Request::Prepare { .. } | Request::Step { .. });
        for id in resolve(&ring, nodes, prefers_ids)? {
            if self.has_server(&ring, id) {
                responses.asked.push(id);
                outstanding.insert(id, ring.name(id));
            } else if ring.members.contains(&id) {
                responses.older.push(ring.name(id));
            } else {
                responses.absent.push(ring.name(id));
            }
        }
        self.last_number = self.last_number.wrapping_add(1);
        self.send(&Message::Request { number: self.last_number, to: responses.asked.clone(), request })?;
        self.calls.insert(self.last_number, Call { responses, outstanding, deadline: now + RESPONSE_TIMEOUT });
        self.finish_calls(now, host);
        Ok(self.last_number)
    }

    /// Takes a message to the group, also one of this node. Unknown messages are ignored.
    pub fn handle_message(&mut self, now: Duration, host: &mut dyn Host, from: u32, message: &[u8]) {
        match message.strip_prefix(&[FORMAT]).and_then(|json| serde_json::from_slice(json).ok()) {
            Some(Message::Request { number, to, request }) if to.contains(&self.node) => {
                let result = self.participant.handle_request(now, host, from, request);
                let response = result.map_err(|error| error.to_string());
                self.send(&Message::Response { number, to: from, response }).expect("a response has no path");
            }
            Some(Message::Response { number, to, response }) if to == self.node => {
                if let Some(call) = self.calls.get_mut(&number) {
                    call.responses.by_name.extend(call.outstanding.remove(&from).map(|name| (name, response)));
                }
                self.finish_calls(now, host);
            }
            _ => {}
        }
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Duration, host: &mut dyn Host) {
        self.participant.handle_timeout(now, host);
        self.finish_calls(now, host);
    }

    /// The next output.
    pub fn poll_output(&mut self) -> Option<ServerOutput> {
        self.outputs.pop_front()
    }

    /// When to call [`handle_timeout`](Self::handle_timeout) at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.participant.poll_timeout().into_iter().chain((!self.calls.is_empty()).then_some(self.next_poll)).min()
    }

    fn has_server(&self, ring: &RingStatus, id: u32) -> bool {
        id == self.node || ring.servers.contains(&id)
    }

    fn send(&mut self, message: &Message) -> io::Result<()> {
        let mut bytes = vec![FORMAT];
        serde_json::to_writer(&mut bytes, message)?;
        self.outputs.push_back(ServerOutput::Multicast(bytes));
        Ok(())
    }

    /// Ends the calls for which no more responses will come.
    fn finish_calls(&mut self, now: Duration, host: &dyn Host) {
        self.next_poll = now + POLL_INTERVAL;
        let Ok(ring) = host.ring() else { return };
        for (number, mut call) in std::mem::take(&mut self.calls) {
            if now < call.deadline && call.outstanding.keys().any(|id| self.has_server(&ring, *id)) {
                self.calls.insert(number, call);
                continue;
            }
            for (id, name) in call.outstanding {
                let error = match self.has_server(&ring, id) {
                    true => format!("it has not answered within {} s", RESPONSE_TIMEOUT.as_secs()),
                    false => "it has left the ring".to_owned(),
                };
                call.responses.by_name.insert(name, Err(error));
            }
            self.outputs.push_back(ServerOutput::Reply(number, call.responses));
        }
    }
}

/// The ids of these nodes; without any, of all that are listed or in the ring.
fn resolve(ring: &RingStatus, nodes: &[String], prefers_ids: bool) -> Result<BTreeSet<u32>, CallError> {
    let all: BTreeSet<u32> = ring.config.nodes.iter().map(|node| node.id).chain(ring.members.clone()).collect();
    let find = |name: &String| {
        let by_name = all.iter().find(|id| ring.name(**id).eq_ignore_ascii_case(name));
        let by_id = all.iter().find(|id| id.to_string() == *name);
        let id = if prefers_ids { by_id.or(by_name) } else { by_name.or(by_id) };
        id.copied().ok_or_else(|| CallError::UnknownNode(name.clone()))
    };
    if nodes.is_empty() { Ok(all) } else { nodes.iter().map(find).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_1_is_unchanged() {
        let request = |request: &str| format!(r#"{{"errand":{{"number":1,"to":[2],"errand":{request}}}}}"#);
        let step = |step| request(&format!(r#"{{"step":{{"change":7,"step":"{step}"}}}}"#));
        let others = [
            request(r#""look""#),
            request(r#"{"offer":{"change":7,"conf":"0aff","key":null}}"#),
            r#"{"finding":{"number":1,"to":2,"found":{"Err":"why"}}}"#.to_owned(),
        ];
        for json in ["write", "use", "keep", "undo"].map(step).into_iter().chain(others) {
            assert_eq!(serde_json::to_string(&serde_json::from_str::<Message>(&json).unwrap()).unwrap(), json);
        }
    }
}
