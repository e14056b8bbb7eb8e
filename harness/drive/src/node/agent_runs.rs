//! Starts agents, and passes their ends and their output to the node, its supervisor, its log and its journal.

use super::{About, Driver};
use agents::standard::{Call, Exit, RunId};
use agents::transcript::Transcript;
use harness_node::supervisor::{Message, changes_resource};
use harness_node::timeline::Kind;
use harness_node::{RemoteEvent, transcript_in};

/// An agent that runs, for the log and the supervisor.
pub(super) struct Running {
    resource: String,
    action: String,
    timeout_ms: u64,
    changes_resource: bool,
}

impl Driver<'_> {
    pub(super) fn run_agent(&mut self, call: &Call) {
        let running = Running {
            resource: call.resource.clone(),
            action: call.action.clone(),
            timeout_ms: call.timeout_ms,
            changes_resource: changes_resource(call),
        };
        self.running.insert(call.run, running);
        if !self.beside.native.begin(self.clock.now(), call) {
            self.runner.start(call);
        }
    }

    pub(super) fn agent_started(&mut self, run: RunId, process: u32) {
        if let Some(running) = self.running.get(&run).filter(|running| running.changes_resource) {
            self.notify_supervisor(Message::AgentStarted { run, process, timeout_ms: running.timeout_ms });
        }
    }

    pub(super) fn agent_ended(&mut self, run: RunId, exit: Exit) {
        // The output comes before the result in the log.
        while let Ok(transcript) = self.transcripts.try_recv() {
            self.log_transcript(None, transcript);
        }
        if self.running.get(&run).is_some_and(|running| running.changes_resource) {
            self.notify_supervisor(Message::AgentEnded(run));
        }
        if let Some(Running { resource, action, .. }) = self.running.remove(&run)
            && succeeded(&exit)
        {
            let news = match action.as_str() {
                "start" | "migrate_from" => "started",
                "promote" => "promoted",
                "demote" => "demoted",
                "stop" | "migrate_to" => "stopped",
                _ => "",
            };
            if !news.is_empty() {
                let about = About { resource: Some(&resource), operation: Some(&action), ..About::default() };
                self.tell(Kind::Resource, format!("{resource} {news}"), about);
            }
        }
        self.feed(|node, now| node.handle_exit(now, run, exit));
    }

    pub(super) fn handle_remote_event(&mut self, remote: &str, event: RemoteEvent) {
        self.remotes.take_notes().into_iter().for_each(|note| self.note(Kind::Fault, note));
        if let RemoteEvent::Message(message) = &event
            && let Some(transcript) = transcript_in(message)
            && let Some(transcript) =
                self.remote_limits.entry(remote.to_owned()).or_default().admit(self.clock.now(), transcript)
        {
            self.log_transcript(Some(remote), transcript);
        }
        self.feed(|node, now| node.handle_remote(now, remote, event));
    }

    /// Logs what an agent has printed, here or on a remote host.
    pub(super) fn log_transcript(&mut self, remote: Option<&str>, transcript: Transcript) {
        let (resource, operation) = (Some(&*transcript.name), Some(&*transcript.action));
        let about = About { resource, operation, target: remote, ..About::default() };
        let prefix = remote.map(|remote| format!("on {remote}: ")).unwrap_or_default();
        for line in transcript.log_lines() {
            self.tell(Kind::of_transcript(&transcript), format!("{prefix}{line}"), about);
        }
        let host = remote.unwrap_or(self.node.name()).to_owned();
        self.record(|recorder, moment| Some(recorder.transcript(moment, &host, transcript)));
    }
}

fn succeeded(exit: &Exit) -> bool {
    match exit {
        Exit::Exited { code, .. } => *code == 0,
        Exit::Answered(answer) => answer.rc.0 == 0,
        _ => false,
    }
}
