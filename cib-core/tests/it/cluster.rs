//! Replicas on an ordered channel.

use cib_core::cib::{Code, Request};
use cib_core::replica::store::Step;
use cib_core::replica::{MemberId, Output, Replica, RequestId};
use std::collections::BTreeMap;
use std::time::Duration;
use testnet::{Channel, Group};

#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) now: Duration,
    pub(crate) replicas: BTreeMap<u32, Replica>,
    pub(crate) channel: Channel<Vec<u8>>,
    /// The number of the last view.
    pub(crate) views: u32,
    /// The CIB that each member wrote last.
    pub(crate) disks: BTreeMap<u32, String>,
    /// For each reply: the member, the request, and whether it succeeded.
    pub(crate) replies: Vec<(MemberId, RequestId, bool)>,
    pub(crate) results: Vec<Result<(), Code>>,
    pub(crate) superseded: Vec<String>,
}

impl Cluster {
    pub(crate) fn replica(&mut self, member: u32) -> &mut Replica {
        self.replicas.get_mut(&member).unwrap()
    }

    /// Makes a request, without delivering any message.
    pub(crate) fn request(&mut self, member: u32, id: u64, request: Request) {
        let now = self.now;
        self.replica(member).handle_request(now, RequestId(id), request);
        self.drain();
    }
}

impl Group for Cluster {
    type Message = Vec<u8>;

    const BATCH: usize = 1;

    fn channel(&mut self) -> &mut Channel<Vec<u8>> {
        &mut self.channel
    }

    fn poll_broadcast(&mut self, member: u32) -> Option<Vec<u8>> {
        loop {
            match self.replica(member).poll_output()? {
                Output::Broadcast(bytes) => return Some(bytes),
                Output::Persist(Step::Write { name, content }) if name == "cib.new" => {
                    self.disks.insert(member, content);
                }
                Output::Reply { id, result, .. } => {
                    self.replies.push((MemberId(member), id, result.is_ok()));
                    self.results.push(result);
                }
                Output::Superseded(change) => self.superseded.push(change.name),
                _ => {}
            }
        }
    }

    fn handle_message(&mut self, member: u32, from: u32, bytes: &Vec<u8>) {
        let now = self.now;
        self.replica(member).handle_message(now, MemberId(from), bytes).unwrap();
    }
}
