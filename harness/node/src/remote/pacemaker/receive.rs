//! Handles the daemon's replies and notifications.

use super::commands::{self, Recurring};
use super::{Client, Error, FromProgram, Job, Output, Request, ToProgram, ipc};
use crate::pacemaker::codec::element::Element;
use crate::remote::{FromRemote, Introduction, Later};
use crate::translate;
use agents::standard::Metadata;
use policy_core::coordinator::controller::{Operation, Report, op_status};
use std::time::Duration;

/// The code for a resource that is not registered.
const UNREGISTERED: i32 = -19;

impl Client {
    /// Takes the next bytes from the daemon.
    ///
    /// # Errors
    /// The connection has to end.
    pub fn handle_bytes(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.received.push(bytes);
        while let Some(message) = self.received.take()? {
            let message = Element::root(&message);
            match (message.name(), message.attr("lrmd_op")) {
                _ if self.is_replaced => {}
                ("lrmd_reply", _) => self.take_reply(message)?,
                ("lrmd_ipc_proxy", _) => self.take_forwarded(message)?,
                (_, Some("lrmd_rsc_exec")) => self.take_result(message)?,
                (_, Some("lrmd_rsc_new_client")) => {
                    self.is_replaced = true;
                    self.tell(&FromRemote::TakenOver);
                    self.outputs.push_back(Output::Close);
                }
                _ => {}
            }
            self.check_limit()?;
        }
        Ok(())
    }

    fn take_reply(&mut self, reply: Element<'_>) -> Result<(), Error> {
        let Some(request) = self.requests.remove(&reply.number("lrmd_remote_msg_id")?) else { return Ok(()) };
        let code: i32 = reply.number("lrmd_rc")?;
        match request {
            Request::SignOn | Request::List(_) if code != 0 => return Err(Error::Refused(code)),
            Request::SignOn => self.signed_on(reply)?,
            Request::List(welcome) => self.welcome(&welcome, reply)?,
            Request::Poke => self.tell(&FromRemote::Pong),
            Request::TryRun(operation) if code == UNREGISTERED => self.register_and_run(operation),
            Request::TryRun(operation) => self.submitted(Job::Operation(operation), code),
            Request::Run(job) => self.submitted(job, code),
            Request::Cancel(operation) => self.cancelled(&operation),
            Request::Identify(mut operation, report) => {
                if let Some(known) = self.inherited.get_mut(&Recurring::of(&operation)).filter(|_| code == 0) {
                    operation.agent = commands::agent(&operation.resource, reply);
                    *known = Some(operation.clone());
                    self.report(operation, report);
                }
            }
        }
        Ok(())
    }

    /// The node counts on from the daemon's call id, so the history stays in order when the connection moves.
    fn signed_on(&mut self, reply: Element<'_>) -> Result<(), Error> {
        let next_call = reply.number::<i32>("lrmd_callid")?.unsigned_abs();
        self.first_call = Some(next_call);
        let uptime = Duration::from_secs(reply.number::<u32>("uptime").unwrap_or(0).into());
        let standby = match reply.attr("node_start_state") {
            Some("standby") => Some(true),
            Some("online") => Some(false),
            _ => None,
        };
        self.ask(commands::list_recurring(), Request::List(FromRemote::Welcome { uptime, next_call, standby }.into()));
        Ok(())
    }

    fn welcome(&mut self, welcome: &FromRemote, list: Element<'_>) -> Result<(), Error> {
        for operation in Recurring::listed(list) {
            self.inherited.entry(operation?).or_default();
        }
        if !self.take_over {
            self.cancel_inherited(|_| true);
        }
        self.tell(welcome);
        let introduction = Introduction { release: super::DAEMON.to_owned(), ..Introduction::here(None) };
        self.tell(&FromRemote::Later(Later::Introduction(introduction).encode()));
        Ok(())
    }

    /// A positive code is the job's call id.
    fn submitted(&mut self, job: Job, code: i32) {
        if code > 0 {
            self.jobs.insert(code.unsigned_abs(), job);
        } else {
            let exit_reason = format!("pacemaker-remoted has refused the operation with code {code}");
            self.finish(job, Report { rc: 1, op_status: op_status::ERROR, exit_reason, ..Report::default() }, "");
        }
    }

    /// Reports the cancellation, unless the daemon has done so: a transition may wait for it.
    fn cancelled(&mut self, which: &Recurring) {
        let is_meant =
            |job: &Job| matches!(job, Job::Operation(it) if it.interval_ms > 0 && Recurring::of(it) == *which);
        let call = self.jobs.iter().find(|(_, job)| is_meant(job)).map(|(call, _)| *call);
        let own = call.and_then(|call| self.jobs.remove(&call));
        for job in own.into_iter().chain(self.inherited.remove(which).flatten().map(Job::Operation)) {
            self.finish(job, Report { op_status: op_status::CANCELLED, ..Report::default() }, "");
        }
    }

    fn take_result(&mut self, result: Element<'_>) -> Result<(), Error> {
        let (call, report) = (result.number("lrmd_callid")?, commands::report(result)?);
        let Some(job) = self.jobs.remove(&call) else { return self.take_foreign_result(result, report) };
        if let Job::Operation(operation) = &job
            && operation.interval_ms > 0
            && report.op_status != op_status::CANCELLED
        {
            self.jobs.insert(call, Job::Operation(operation.clone()));
        }
        self.finish(job, report, result.attr("lrmd_rsc_output").unwrap_or_default());
        Ok(())
    }

    /// A result of an operation that another node has asked for [PP-18.5].
    fn take_foreign_result(&mut self, result: Element<'_>, report: Report) -> Result<(), Error> {
        // The daemon sends none before the sign-on.
        let Some(first_call) = self.first_call else { return Ok(()) };
        let operation = commands::operation(&self.remote, result)?;
        if operation.call > first_call {
            if !self.take_over && matches!(operation.task.as_str(), "start" | "promote" | "migrate_from") {
                return Err(Error::Interference(operation.resource));
            }
        } else if self.take_over && operation.interval_ms > 0 && report.op_status != op_status::CANCELLED {
            self.inherited.entry(Recurring::of(&operation)).or_default();
            self.ask(commands::info(&operation.resource), Request::Identify(operation.into(), report));
        }
        Ok(())
    }

    /// Metronome's own executors hide secrets themselves.
    fn report(&mut self, operation: Box<Operation>, mut report: Report) {
        if !report.exit_reason.is_empty() {
            report.exit_reason = agents::redact::exit_reason(&report.exit_reason, &operation.parameters);
        }
        self.tell(&FromRemote::Report { operation, report });
    }

    fn finish(&mut self, job: Job, report: Report, output: &str) {
        match job {
            Job::Operation(operation) => self.report(operation, report),
            Job::Describe(agent, resource) => {
                self.send(commands::unregister(&resource));
                // Pacemaker 2.1 writes line breaks like this. Descriptions, where it could be meant, are not used.
                let output = output.replace("\\n", "\n").replace("\\r", "\r");
                let metadata = Metadata::parse(&output).ok().filter(|_| report.rc == 0);
                self.tell(&FromRemote::Agent(agent, metadata.as_ref().map(translate::agent_meta)));
            }
        }
    }

    fn take_forwarded(&mut self, message: Element<'_>) -> Result<(), Error> {
        let session = message.text("lrmd_ipc_session")?;
        if message.attr("lrmd_ipc_op") == Some("shutdown_req") {
            self.outputs.push_back(Output::Shutdown);
            self.send(ipc::envelope("shutdown_ack", &session));
            return Ok(());
        }
        match FromProgram::read(message) {
            Ok(event) => self.outputs.extend(event.map(|event| Output::Program(session, event))),
            // One faulty program must not get the host fenced.
            Err(_) => self.handle_answer(&session, &ToProgram::Close),
        }
        Ok(())
    }
}
