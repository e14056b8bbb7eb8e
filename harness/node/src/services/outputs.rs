//! All outputs of the services as one stream.

use super::Services;
use crate::{
    CibEvent, Event, EventOr, FencingReply, Persist, RecordPart, RemoteOutput, Reply, RingCommand, SavedInput, Wanted,
    Work, supervisor,
};
use agents::executor::KillScope;
use agents::standard::{Call, RunId};
use bytes::Bytes;
use std::net::SocketAddr;
use totem_core::member;

/// Something the driver has to do, in order.
#[derive(Clone, Debug)]
pub enum Output {
    /// Send a datagram.
    Transmit {
        /// Over this link.
        link: usize,
        /// To this address.
        to: SocketAddr,
        /// The datagram's content.
        datagram: Bytes,
    },
    /// One step of writing a file, to be finished before the outputs that follow.
    Persist(Persist),
    /// Run an agent; its result goes to [`Node::handle_exit`](crate::Node::handle_exit).
    Run(Call),
    /// Kill an agent; its result is still expected.
    Kill {
        /// The run to kill.
        run: RunId,
        /// The whole process group, or the process alone.
        scope: KillScope,
    },
    /// Open, use or close a connection to a remote host.
    Remote {
        /// Name of the remote node.
        remote: String,
        /// What to do.
        output: RemoteOutput,
    },
    /// An event to log.
    Event(Event),
    /// Updates for the tools and logs of the ring: keys, votes, requests of the configuration service.
    Member(member::Output),
    /// A request that had a number has ended.
    Reply {
        /// The caller's number.
        number: u64,
        /// The request's result.
        reply: Reply,
    },
    /// The cluster software has ended.
    Exit {
        /// Exit code of the controller: 0 normal, 1 error, 100 stay down.
        code: u8,
    },
    /// Reset the machine at once.
    Reset,
}

/// What the driver has to do for [`Services`] that are driven apart from their ring member, in order.
#[derive(Debug)]
#[non_exhaustive]
#[allow(clippy::large_enum_variant, reason = "taken apart at once, never queued")]
pub enum ServicesOutput {
    /// Pass this to the node's supervisor. Only a node that has one gives it.
    Supervisor(supervisor::Message),
    /// Pass this to [`RingMember::handle_command`](crate::RingMember::handle_command).
    Ring(RingCommand),
    /// Keep this input of the scheduler. Only after [`Services::keep_inputs`].
    SaveInput(SavedInput),
    /// The reply to the fencing question with this number.
    Fencing(u64, FencingReply),
    /// The answer to [`Services::ask_record`] with this number.
    Record(u64, RecordPart),
    /// The other node has refused [`Services::ask_record`] with this number, for this reason.
    RecordRefused(u64, String),
    /// An output of the node, other than a datagram or a write.
    Node(Output),
    /// Perform this in any thread, and pass the result to [`Services::handle_done`].
    Work(Work),
    /// The CIB has changed. Only after [`Services::tell_news`].
    News(CibEvent),
    /// Another node asks for a record: answer with [`Services::give_record`].
    ReadRecord(Wanted),
    /// Execute these steps in order, then call [`Services::handle_stored`] or [`Services::handle_write_failure`].
    Write(Vec<Persist>),
}

impl Services {
    /// The next output. Poll after every input until there is none.
    pub fn poll(&mut self) -> Option<ServicesOutput> {
        Some(self.poll_typed()?.released(|event| ServicesOutput::Node(Output::Event(event))))
    }

    /// The next output, with events in their typed form.
    #[doc(hidden)]
    pub fn poll_typed(&mut self) -> Option<EventOr<ServicesOutput>> {
        let record = |(number, found)| match found {
            Ok(part) => ServicesOutput::Record(number, part),
            Err(reason) => ServicesOutput::RecordRefused(number, reason),
        };
        // The supervisor learns of a resource before its agent runs, and an input is kept before its plan is executed.
        // Ring commands and answers come before `Output::Exit`, at which drivers stop polling.
        let mut next = self
            .poll_supervisor()
            .map(ServicesOutput::Supervisor)
            .or_else(|| self.next_ring_command().map(ServicesOutput::Ring))
            .or_else(|| self.planning.poll_input().map(ServicesOutput::SaveInput))
            .or_else(|| self.next_fencing().map(|(number, reply)| ServicesOutput::Fencing(number, reply)))
            .or_else(|| self.records.poll_found().map(record));
        if next.is_none()
            && let Some(output) = self.outputs.pop_front()
        {
            match output {
                EventOr::Event(event) => return Some(EventOr::Event(event)),
                EventOr::Output(output) => next = Some(ServicesOutput::Node(output)),
            }
        }
        next.or_else(|| self.work.as_mut()?.pop_front().map(ServicesOutput::Work))
            .or_else(|| self.news.as_mut()?.poll().map(ServicesOutput::News))
            .or_else(|| self.records.poll_wanted().map(ServicesOutput::ReadRecord))
            .or_else(|| self.poll_write().map(ServicesOutput::Write))
            .map(EventOr::Output)
    }

    /// Turns on [`ServicesOutput::News`].
    pub fn tell_news(&mut self) {
        self.news.get_or_insert_default();
    }
}
