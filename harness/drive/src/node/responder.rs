//! The control socket's answers for a node that has no machine, as in a simulation. No I/O.

use super::ToolRequest;
use super::answers::Answers;
use crate::control::{Reply, line};
use harness_node::{Caller, Output, Services, ServicesOutput};
use std::time::Duration;
use tokio::sync::oneshot;

/// Answers one tool of root, one line at a time.
pub struct Responder {
    answers: Answers,
    reply: Option<oneshot::Receiver<Reply>>,
}

impl Responder {
    /// Requests are numbered from the time, so that a late reply to an earlier tool is not taken for one to this.
    pub fn new(now: Duration) -> Responder {
        Responder { answers: Answers::numbered_from(now.as_micros() as u64), reply: None }
    }

    /// Takes a line of the tool.
    pub fn handle_line(&mut self, node: &mut Services, now: Duration, line: &[u8]) {
        let (reply, replied) = oneshot::channel();
        self.reply = Some(replied);
        let caller = Caller { user: Some("root".to_owned()), groups: Vec::new() };
        match line::question(line) {
            Ok(question) => {
                drop(self.answers.ask(node, None, now, ToolRequest { question, caller, host: None, reply }))
            }
            Err(refusal) => drop(reply.send(refusal)),
        }
    }

    /// Takes each output of the node.
    pub fn handle_output(&mut self, output: &ServicesOutput) {
        match output {
            ServicesOutput::Node(Output::Reply { number, reply }) => self.answers.end(*number, reply.clone()),
            ServicesOutput::Node(Output::Event(event)) => self.answers.end_attributes(event),
            ServicesOutput::Fencing(number, reply) => self.answers.send(*number, Reply::Fencing(reply.clone())),
            _ => {}
        }
    }

    /// The line for the tool, once there is one.
    pub fn poll_line(&mut self) -> Option<Vec<u8>> {
        self.reply.as_mut()?.try_recv().ok().map(line::of_reply)
    }
}
