//! Routes requests, and the writes to the CIB with their answers.

use super::Services;
use crate::context::Context;
use crate::request::durability::Need;
use crate::request::{Command, Output, Request, Requests, Session, Writer};
use crate::risks::{Fault, added_without_target};
use crate::work::Task;
use crate::{AclView, Caller, Obstacle, RequestError};
use agents::fencer;
use cib_core::cib::Request as CibRequest;
use policy_core::coordinator::attributes::{self, Update};
use policy_core::coordinator::controller::CibWrite;
use std::time::Duration;

impl Services {
    pub(super) fn with_requests<T>(
        &mut self,
        now: Duration,
        input: impl FnOnce(&mut Requests, &Context<'_>) -> T,
    ) -> T {
        let result = input(&mut self.requests, &context!(self, now));
        self.route(|it| it.requests.outbox(), |it, output| it.on_requests(now, output));
        result
    }

    fn on_requests(&mut self, now: Duration, output: Output) {
        match output {
            Output::Submit { id, request, agent } => {
                match agent {
                    Some(agent) => self.replica.handle_agent_request(now, id, request, agent.may_lack_quorum),
                    None => self.replica.handle_request(now, id, request),
                }
                self.requests.handle_submitted(&self.replica, id);
            }
            Output::Send(to, message) => self.send_to_controller(to, message),
            Output::ControllerWritten { call, ok } => self.controller.handle_written(now, call, ok),
            Output::AttributesWritten { call, ok } => self.attributes.handle_written(now, call, ok),
            Output::CopiesWritten { number, ok } => self.scores.handle_written(number, ok),
            Output::Reply(number, reply) => self.output(crate::Output::Reply { number, reply }),
        }
    }

    pub(crate) fn write_cib(&mut self, now: Duration, writer: Writer, writes: &[CibWrite]) {
        self.with_requests(now, |it, cx| it.write(cx, writer, writes));
    }

    /// Handles a request with the rights of the caller ([CB-13]).
    pub(crate) fn with_session(
        &mut self,
        now: Duration,
        caller: &Caller,
        act: impl FnOnce(&mut Session<'_>) -> Result<(), RequestError>,
    ) -> Result<(), RequestError> {
        let unseen = self.planning.unseen();
        let mut session =
            Session::new(self.context(now), caller, &self.requests, &self.ownership, unseen, self.work.is_some());
        let result = act(&mut session);
        session.into_commands().into_iter().try_for_each(|command| self.on_command(now, command)).and(result)
    }

    fn on_command(&mut self, now: Duration, command: Command) -> Result<(), RequestError> {
        match command {
            Command::Submit(writer, request) => {
                let need = self.check_safety(now, &request).inspect_err(|error| self.call_attention(error))?;
                self.with_requests(now, |it, cx| it.submit_for_client(cx, writer, request, need));
            }
            Command::Query(number, request) => {
                self.offload(now, Task::Query { number, cib: self.replica.snapshot(), request: Box::new(request) });
            }
            Command::Attributes(request, None) => self.attributes.request(request)?,
            Command::Attributes(request, Some((until, number))) => {
                self.attributes.request_and_wait(now, request, until, number)?
            }
            Command::Send(to, message) => self.send_to_controller(to, message),
            Command::Fence(request) => {
                _ = self.fencer.request(now, fencer::Request { allow_self: self.is_only_fencer(), ..request })
            }
            Command::ForgetFencing(target) => self.fencer.clean_up(target.as_deref()),
            Command::Reply(number, reply) => self.output(crate::Output::Reply { number, reply }),
            Command::Log(event) => self.emit(event),
        }
        Ok(())
    }

    /// Refuses a client's change of the configuration if its result is unsafe. Returns which nodes must store it.
    fn check_safety(&mut self, now: Duration, request: &CibRequest) -> Result<Option<Need>, RequestError> {
        let cx = context!(self, now);
        let Some(after) = crate::request::changed_configuration(&cx, request) else {
            return self.requests.durability().need(&cx, request, None);
        };
        if let Some(reason) = self.ownership.object_to_deletion(&cx, &after) {
            return Err(Obstacle::InUse(reason).into());
        }
        let mut faults = Fault::added(cx.replica.trusted(), &after);
        if faults.is_empty() {
            faults = added_without_target(&|agent| self.fencer.addressing(agent), cx.replica.trusted(), &after);
        }
        if !faults.is_empty() {
            return Err(RequestError::Faults(faults));
        }
        if let Some(reason) = self.ownership.object_to_duplicate(&cx, &after) {
            return Err(RequestError::Duplicate(reason));
        }
        self.requests.durability().need(&cx, request, Some(&after))
    }

    pub(crate) fn take_request(&mut self, now: Duration, caller: Caller, request: Request) -> Result<(), RequestError> {
        self.with_session(now, &caller, |session| session.accept(request))
    }

    fn on_behalf(
        &mut self,
        now: Duration,
        caller: Caller,
        act: impl FnOnce(&mut Session<'_>) -> Result<(), RequestError>,
    ) -> Result<(), RequestError> {
        let result = self.with_session(now, &caller, act);
        self.pump(now);
        result
    }

    /// A request with the rights of the caller ([CB-13]).
    ///
    /// # Errors
    /// It was refused at once, and nothing is changed.
    pub fn request_by(&mut self, now: Duration, caller: Caller, request: Request) -> Result<(), RequestError> {
        self.on_behalf(now, caller, |session| session.accept(request))
    }

    /// Sets a private node attribute: all nodes know it, and none writes it to the CIB ([CT-8.1]).
    ///
    /// # Errors
    /// It was refused, and nothing is changed.
    pub fn set_private_attribute(&mut self, now: Duration, caller: Caller, update: Update) -> Result<(), RequestError> {
        let request = attributes::Request::Update(vec![Update { private: true, ..update }]);
        self.on_behalf(now, caller, |session| session.change_attributes(request))
    }

    /// Records that `resource` has failed on `node`, so that the cluster recovers it ([CT-6.8]).
    ///
    /// # Errors
    /// `caller` is not privileged, or there is no such resource or node.
    pub fn fail_by(&mut self, now: Duration, caller: Caller, resource: &str, node: &str) -> Result<(), RequestError> {
        self.on_behalf(now, caller, |session| session.fail_resource(resource, node))
    }

    /// Makes the cluster forget the state of `node`, as `crm node clearstate` does.
    ///
    /// # Errors
    /// `caller` has no right to, there is no such node, or only its controller has ended.
    pub fn clear_state_by(&mut self, now: Duration, caller: Caller, node: &str) -> Result<(), RequestError> {
        self.on_behalf(now, caller, |session| session.clear_state(node))
    }

    /// Passes a request to the attribute manager. With `wait`, [`crate::Event::Acknowledged`] with that number says
    /// when it has come that far.
    ///
    /// # Errors
    /// It was refused, and nothing is changed.
    pub fn change_attributes_by(
        &mut self,
        now: Duration,
        caller: Caller,
        request: attributes::Request,
        wait: Option<(attributes::SyncPoint, u64)>,
    ) -> Result<(), RequestError> {
        self.on_behalf(now, caller, |session| session.change_attributes_as_typed(request, wait))
    }

    /// The ACL view of this node's state for a user.
    pub fn acl_view(&self, caller: &Caller) -> AclView<'_> {
        AclView::of(self.cib(), caller)
    }
}
