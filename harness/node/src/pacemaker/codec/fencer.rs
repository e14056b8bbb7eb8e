//! The messages between fencers ([PP-8], [CT-9.15]).

use super::element::{Draft, Element};
use super::{Codec, Group, Heard, Outgoing, Scene, Unreadable};
use crate::wire::Envelope;
use agents::fencer::{
    ActionOffer, DeviceOffer, FenceResult, Message, OperationId, OperationState, Order, Record, Request,
    WATCHDOG_DEVICE,
};
use agents::standard::{ExecutionStatus, ExitStatus};
use bytes::Bytes;
use std::collections::VecDeque;

/// Call options ([CT-9.15]).
const ALLOW_SELF: u32 = 1 << 1;
const DISCARD_REPLY: u32 = 1 << 4;
const TOPOLOGY: u32 = 1 << 6;
const CLEAN_UP: u32 = 1 << 19;
const BROADCAST: u32 = 1 << 20;
/// In the flags of an offered device: it can turn a node on.
const SUPPORTS_ON: u32 = 1 << 5;
/// The timeout of an operation whose beginning was not heard here: the default of `stonith-timeout`.
pub(crate) const DEFAULT_TIMEOUT_MS: u64 = 60_000;
/// How many operations are remembered.
const MAX_OPERATIONS: usize = 500;

/// What the first message of an operation says, and later ones repeat.
#[derive(Clone, Debug, Default)]
struct Fencing {
    id: String,
    /// The client and its number for the request: the node that has the client finds it by these.
    client_id: String,
    call: u32,
    options: u32,
    client: String,
    target: String,
    action: String,
    origin: String,
    timeout_ms: u64,
    /// This node has named a device in its latest order.
    by_device: bool,
}

/// The latest operations, newest first.
#[derive(Clone, Debug, Default)]
pub(super) struct Fencings(VecDeque<Fencing>);

impl Fencings {
    fn get(&self, id: &OperationId) -> Option<&Fencing> {
        self.0.iter().find(|known| known.id == id.0)
    }

    fn keep(&mut self, fencing: Fencing) {
        self.0.retain(|known| known.id != fencing.id);
        self.0.push_front(fencing);
        self.0.truncate(MAX_OPERATIONS);
    }
}

impl Fencing {
    fn command(&self, operation: &str) -> Draft {
        self.repeated(Draft::new("stonith_command").with("st_async_id", &self.id), operation)
    }

    fn reply(&self, operation: &str, result: &FenceResult) -> Draft {
        with_result(self.repeated(Draft::new("st-reply").with("st_origin", &self.origin), operation), result)
    }

    fn repeated(&self, text: Draft, operation: &str) -> Draft {
        text.with("t", "stonith-ng")
            .with("st_op", operation)
            .with("st_callid", self.call)
            .with("st_callopt", self.options)
            .with("st_remote_op", &self.id)
            .with("st_clientid", &self.client_id)
            .with("st_clientname", &self.client)
    }

    fn about(&self, text: Draft) -> Draft {
        text.with("st_target", &self.target).with("st_device_action", &self.action).with("st_origin", &self.origin)
    }

    /// Reads a request. In a relay, its target is in the payload.
    fn read(root: Element<'_>, sender: &str) -> Result<Fencing, Unreadable> {
        let about = root.payload("st_calldata").unwrap_or(root);
        Ok(Fencing {
            id: root.text("st_remote_op")?,
            client_id: root.owned("st_clientid").unwrap_or_default(),
            call: root.number("st_callid").unwrap_or(0),
            options: root.number("st_callopt").unwrap_or(0),
            client: root.owned("st_clientname").unwrap_or_default(),
            target: about.text("st_target")?,
            action: about.text("st_device_action")?,
            origin: sender.to_owned(),
            timeout_ms: milliseconds(root, "st_timeout").unwrap_or(DEFAULT_TIMEOUT_MS),
            by_device: false,
        })
    }
}

impl Codec {
    /// An operation as far as it is known; otherwise one of a client on this node.
    fn fencing(&self, id: &OperationId) -> Fencing {
        let own = || Fencing { id: id.0.clone(), client_id: self.client.clone(), call: 1, ..Fencing::default() };
        self.fencings.get(id).cloned().unwrap_or_else(own)
    }

    pub(super) fn encode_fencer(&mut self, to: Option<&str>, message: &Message) -> Outgoing {
        let option = |allow_self: bool| if allow_self { ALLOW_SELF } else { 0 };
        let text = match message {
            Message::Query { record, relayed_from, allow_self } => {
                let caller = self.fencing(relayed_from.as_ref().unwrap_or(&record.id));
                let Record { id: OperationId(id), client, target, action, origin, timeout_ms, .. } = record.clone();
                let options = caller.options | option(*allow_self);
                let fencing = Fencing { id, client, target, action, origin, timeout_ms, options, ..caller };
                let text = fencing.about(fencing.command("st_query")).with("st_timeout", timeout_ms / 1000);
                self.fencings.keep(fencing);
                text.maybe("st_remote_op_relay", relayed_from.as_ref().map(|id| &id.0))
            }
            Message::Offer { id, devices } => {
                let fencing = self.fencing(id);
                let offer = Draft::new("stonith_query_capable_device_cb")
                    .with("st_target", &fencing.target)
                    .with("st-available-devices", devices.len())
                    .children(devices.iter().map(|device| encode_device(device, &fencing.action)));
                fencing.reply("st_query", &FenceResult::ok()).payload("st_calldata", &offer.0)
            }
            Message::Execute(order) => {
                let mut fencing = Fencing { by_device: order.device.is_some(), ..self.fencing(&order.id) };
                fencing.options |= if fencing.by_device { TOPOLOGY } else { 0 };
                let text = fencing
                    .about(fencing.command("st_fence"))
                    .with("st_device_action", &order.action)
                    .with("st_timeout", order.timeout_ms / 1000)
                    .with("st_delay", encode_delay(order.delay_ms.map(|delay| delay / 1000)))
                    .maybe("st_device_id", order.device.as_ref());
                self.fencings.keep(fencing);
                text
            }
            Message::Executed { id, device, result } => {
                // Only the owner may hear it, also from a node that fences itself.
                let fencing = self.fencing(id);
                let text = fencing.about(fencing.reply("st_fence", result)).maybe("st_device_id", device.as_ref());
                return Outgoing::to(Some(to.unwrap_or(&fencing.origin)), text);
            }
            Message::Finished { record, merged } => {
                let end = encode_record("st_notify_fence", record).with("state", record.state.code());
                let text =
                    Draft::new("st-reply").with("t", "st_notify").with("subt", "broadcast").with("st_op", "st_notify");
                let end = end.with("st_clientid", self.fencing(&record.id).client_id);
                text.with("count", 1).maybe("st_op_merged", merged.then_some(true)).payload("st_calldata", &end.0)
            }
            Message::Relay { request, placeholder } => {
                let client = request.client.clone();
                let fencing = Fencing { client, options: option(request.allow_self), ..self.fencing(placeholder) };
                let timed = |text: Draft| {
                    text.with("st_timeout", request.timeout_s).with("st_delay", encode_delay(request.delay_s))
                };
                let about = timed(Draft::new("stonith_api_fence_with_delay"))
                    .with("st_target", &request.target)
                    .with("st_device_action", &request.action)
                    .with("st_tolerance", request.tolerance_s);
                timed(fencing.command("st_relay")).with("st_clientnode", &self.name).payload("st_calldata", &about.0)
            }
            Message::History { records, differential } => {
                let entries = records.iter().map(|record| {
                    let (date, nanoseconds) = record.completed.unwrap_or_default();
                    let entry = encode_record("st_execute", record).with("st_state", record.state.code());
                    entry.with("st_date", date).with("st_date_nsec", nanoseconds)
                });
                let list =
                    Draft::new("st_history").maybe("st_differential", differential.then_some(true)).children(entries);
                history(BROADCAST, |payload| payload.children((!records.is_empty()).then_some(list)))
            }
            Message::Cleanup { target } => history(CLEAN_UP, |payload| payload.maybe("st_target", target.as_ref())),
        };
        Outgoing::to(to, text)
    }

    /// The protocol has no ping, but a query of the history changes nothing and always gets a reply ([PP-8.7]).
    pub(crate) fn encode_fencer_ping(&mut self, to: &str, scene: Scene<'_>) -> Bytes {
        let caller = Fencing { client: self.name.clone(), ..self.fencing(&OperationId(self.client.clone())) };
        let query = Draft::new("query").with("st_target", &self.name);
        let text = caller.command("st_fence_history").payload("st_calldata", &query.0);
        self.frame(Group::Fencers, Outgoing::to(Some(to), text), scene)
    }

    pub(super) fn decode_fencer(
        &mut self,
        root: Element<'_>,
        sender: &str,
        to: Option<&str>,
        scene: Scene<'_>,
    ) -> Result<Heard, Unreadable> {
        let operation = root.attr("st_op").unwrap_or_default();
        let id = || root.text("st_remote_op").map(OperationId);
        let message = match (root.name() == "st-reply", operation) {
            (false, "poke" | "st_timeout_update" | "rm_node_cache") => return Ok(Heard::Nothing),
            (false, "st_query" | "st_fence" | "st_relay") => self.decode_request(root, operation, sender)?,
            (false, "st_fence_history") if root.number::<u32>("st_callopt") == Ok(0) => {
                return Ok(Heard::FencerPing(self.encode_reply(root, sender, &FenceResult::ok(), scene)));
            }
            (true, "st_fence_history") => return Ok(Heard::FencerPong),
            (false, "st_fence_history") => decode_history(root)?,
            (true, "st_query") => {
                let offers = root.payload("st_calldata").into_iter().flat_map(Element::children);
                Message::Offer { id: id()?, devices: offers.map(decode_device).collect::<Result<_, _>>()? }
            }
            (true, "st_fence" | "st_notify") if root.attr("subt") == Some("broadcast") => {
                Message::Finished { record: self.decode_end(root, scene)?, merged: root.is("st_op_merged") }
            }
            (true, "st_fence") => {
                let (id, device) = (id()?, root.owned("st_device_id"));
                let device = device.filter(|_| self.fencings.get(&id).is_some_and(|known| known.by_device));
                Message::Executed { id, device, result: decode_result(root) }
            }
            (true, _) => return Ok(Heard::Nothing),
            (false, _) => {
                let why = Unreadable::task(operation);
                let refusal = FenceResult::failed(76, ExecutionStatus::Invalid, why.to_string());
                return Ok(Heard::Refused(why, self.encode_reply(root, sender, &refusal, scene)));
            }
        };
        Ok(Heard::Part(Envelope::Fencer(to.map(|_| self.name.clone()), message)))
    }

    /// The reply to a request that belongs to no operation.
    fn encode_reply(&mut self, request: Element<'_>, sender: &str, result: &FenceResult, scene: Scene<'_>) -> Bytes {
        let client_id = request.owned("st_clientid").unwrap_or_default();
        let caller = Fencing { client_id, call: request.number("st_callid").unwrap_or(0), ..Fencing::default() };
        let reply = caller.reply(request.attr("st_op").unwrap_or_default(), result);
        self.frame(Group::Fencers, Outgoing::to(Some(sender), reply), scene)
    }

    fn decode_request(&mut self, root: Element<'_>, operation: &str, sender: &str) -> Result<Message, Unreadable> {
        let fencing = Fencing::read(root, sender)?;
        let Fencing { client, target, action, origin, timeout_ms, .. } = fencing.clone();
        let (id, allow_self) = (OperationId(fencing.id.clone()), fencing.options & ALLOW_SELF != 0);
        if !self.is_me(sender) {
            self.fencings.keep(fencing);
        }
        // -1 stands for no delays at all.
        let delay_s = root.attr("st_delay").map_or(Some(0), |text| text.parse::<u32>().ok()).map(u64::from);
        Ok(match operation {
            "st_query" => {
                let state = OperationState::Query;
                let (delegate, completed, result) = (None, None, None);
                let record =
                    Record { id, target, action, origin, delegate, client, state, completed, result, timeout_ms };
                Message::Query { record, relayed_from: root.owned("st_remote_op_relay").map(OperationId), allow_self }
            }
            "st_fence" => {
                let (device, delay_ms) = (root.owned("st_device_id"), delay_s.map(|delay| delay * 1000));
                Message::Execute(Order { id, target, action, device, client, timeout_ms, delay_ms, allow_self })
            }
            _ => {
                let request =
                    Request { delay_s, allow_self, ..Request::new(&client, &target, &action, timeout_ms / 1000) };
                Message::Relay { request, placeholder: id }
            }
        })
    }

    /// The end of an operation. A node that has fenced itself sends no more than the answer to its order, but to all.
    fn decode_end(&self, root: Element<'_>, scene: Scene<'_>) -> Result<Record, Unreadable> {
        let end = root.payload("st_calldata").unwrap_or(root);
        let by_result = if decode_result(end).is_ok() { OperationState::Done } else { OperationState::Failed };
        let state = state_of(end, "state").filter(|state| state.is_final()).unwrap_or(by_result);
        let mut record = Record { completed: Some((scene.clock, 0)), ..decode_record(end, state)? };
        if let Some(known) = self.fencings.get(&record.id) {
            record.action.clone_from(&known.action);
            record.timeout_ms = known.timeout_ms;
        }
        Ok(record)
    }
}

fn history(option: u32, fill: impl FnOnce(Draft) -> Draft) -> Draft {
    let text = Draft::new("stonith_command").with("t", "stonith-ng").with("subt", "broadcast");
    let text = text.with("st_op", "st_fence_history").with("st_callopt", option | DISCARD_REPLY);
    text.payload("st_calldata", &fill(Draft::new("stonith_send_broadcast_history")).0)
}

fn decode_history(root: Element<'_>) -> Result<Message, Unreadable> {
    let payload = root.payload("st_calldata")?;
    if root.number::<u32>("st_callopt")? & CLEAN_UP != 0 {
        return Ok(Message::Cleanup { target: payload.owned("st_target") });
    }
    let list = payload.child("st_history");
    let record = |entry: Element<'_>| {
        let state = state_of(entry, "st_state").ok_or(Unreadable::Lacks("st_state"))?;
        let date = (entry.number("st_date").unwrap_or(0), entry.number("st_date_nsec").unwrap_or(0));
        Ok(Record { completed: state.is_final().then_some(date), ..decode_record(entry, state)? })
    };
    let records = list.into_iter().flat_map(Element::children).map(record).collect::<Result<_, Unreadable>>()?;
    Ok(Message::History { records, differential: list.is_some_and(|list| list.is("st_differential")) })
}

fn encode_record(name: &str, record: &Record) -> Draft {
    let text = Draft::new(name)
        .with("st_remote_op", &record.id.0)
        .with("st_target", &record.target)
        .with("st_device_action", &record.action)
        .with("st_origin", &record.origin)
        .maybe("st_delegate", record.delegate.as_ref())
        .with("st_clientname", &record.client);
    with_result(text, record.result.as_ref().unwrap_or(&FenceResult::ok()))
}

fn decode_record(element: Element<'_>, state: OperationState) -> Result<Record, Unreadable> {
    Ok(Record {
        id: OperationId(element.text("st_remote_op")?),
        target: element.text("st_target")?,
        action: element.text("st_device_action")?,
        origin: element.owned("st_origin").unwrap_or_default(),
        delegate: element.owned("st_delegate"),
        client: element.owned("st_clientname").unwrap_or_default(),
        state,
        completed: None,
        result: state.is_final().then(|| decode_result(element)),
        timeout_ms: DEFAULT_TIMEOUT_MS,
    })
}

fn state_of(element: Element<'_>, name: &'static str) -> Option<OperationState> {
    use OperationState::{Done, Duplicate, Exec, Failed, Query};
    let code = element.number::<u8>(name).ok()?;
    [Query, Exec, Done, Duplicate, Failed].into_iter().find(|state| state.code() == code)
}

/// Adds a result, also as the negative error number that older peers use.
pub fn with_result(text: Draft, result: &FenceResult) -> Draft {
    let number = match result.status {
        _ if result.is_ok() => 0,
        ExecutionStatus::Timeout => -62,
        ExecutionStatus::NoFenceDevice => -19,
        ExecutionStatus::NotConnected => -107,
        ExecutionStatus::Invalid => -71,
        _ => -201,
    };
    text.with("op-status", result.status.code())
        .with("rc-code", result.rc.0)
        .maybe("exit-reason", result.reason.as_ref())
        .maybe("st_output", Some(&result.output).filter(|output| !output.is_empty()))
        .with("st_rc", number)
}

/// Success needs a number that says so: a result without any has failed.
fn decode_result(element: Element<'_>) -> FenceResult {
    let failed = u8::from(element.attr("st_rc") != Some("0"));
    let status = element.number("op-status").map_or(Some(ExecutionStatus::Done), ExecutionStatus::from_code);
    FenceResult {
        rc: ExitStatus(element.number("rc-code").unwrap_or(failed)),
        status: status.unwrap_or(ExecutionStatus::Error),
        reason: element.owned("exit-reason"),
        output: element.attr("st_output").unwrap_or_default().replace("\\n", "\n"),
    }
}

fn encode_delay(seconds: Option<u64>) -> String {
    seconds.map_or_else(|| "-1".to_owned(), |seconds| seconds.to_string())
}

fn milliseconds(element: Element<'_>, seconds: &'static str) -> Option<u64> {
    element.number::<u32>(seconds).ok().map(|seconds| u64::from(seconds) * 1000)
}

fn encode_device(device: &DeviceOffer, action: &str) -> Draft {
    let with_action = |text: Draft, offer: ActionOffer| {
        let seconds = |ms: u64| Some(ms.div_ceil(1000)).filter(|&seconds| seconds > 0);
        text.maybe("st_required", offer.required.then_some(1))
            .maybe("st_action_timeout", offer.timeout_ms.and_then(seconds))
            .maybe("st_delay_max", seconds(offer.delay_max_ms))
            .maybe("st_delay_base", seconds(offer.delay_base_ms))
            .maybe("st_action_disallowed", offer.disallowed.then_some(true))
    };
    let text = Draft::new("st_device_id")
        .with("id", &device.id)
        .with("namespace", if device.id == WATCHDOG_DEVICE { "internal" } else { "stonith-ng" })
        .with("agent", &device.agent)
        .with("st_monitor_verified", u8::from(device.verified))
        .with("st_device_support_flags", if device.supports_on { SUPPORTS_ON } else { 0 });
    let parts = [("off", device.off), ("on", device.on)].into_iter().filter(|_| action == "reboot");
    let parts = parts.map(|(id, offer)| with_action(Draft::new("st_device_action").with("id", id), offer));
    with_action(text, device.requested).children(parts)
}

fn decode_device(element: Element<'_>) -> Result<DeviceOffer, Unreadable> {
    let offer = |element: Element<'_>| ActionOffer {
        timeout_ms: milliseconds(element, "st_action_timeout"),
        delay_max_ms: milliseconds(element, "st_delay_max").unwrap_or(0),
        delay_base_ms: milliseconds(element, "st_delay_base").unwrap_or(0),
        required: element.is("st_required"),
        disallowed: element.is("st_action_disallowed"),
    };
    let part = |id| element.children().find(|part| part.attr("id") == Some(id)).map(offer).unwrap_or_default();
    let (requested, on) = (offer(element), part("on"));
    Ok(DeviceOffer {
        id: element.text("id")?,
        agent: element.owned("agent").unwrap_or_default(),
        verified: element.is("st_monitor_verified"),
        supports_on: element.number::<u32>("st_device_support_flags").unwrap_or(SUPPORTS_ON) & SUPPORTS_ON != 0,
        automatic_unfencing: requested.required || on.required,
        reboot_action: None,
        requested,
        off: part("off"),
        on,
    })
}
