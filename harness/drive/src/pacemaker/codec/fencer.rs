//! The socket `stonith-ng` [PP-17.5].

use super::{Call, Step, answer, client_name, echo};
use crate::cluster::{Answer, FencingRow, Request};
use crate::control::{Question, Reply};
use agents::fencer::{FenceResult, OperationState};
use agents::standard::ExecutionStatus;
use harness_node::peers::codec::element::{Draft, Element};
use harness_node::peers::codec::{Unreadable, with_result};
use harness_node::{FencingOrder, FencingQuestion, FencingReply};

/// Call options: an administrator confirms that the target is down; the target is a node id; erase the history.
const MANUAL: u32 = 8;
const BY_ID: u32 = 0x200;
const CLEAN_UP: u32 = 0x8_0000;
/// The timeout of a request that names none, in seconds.
const TIMEOUT: u64 = 120;
/// Notifications: an operation has ended; the history has changed.
const FENCED: &str = "st_notify_fence";
const HISTORY: &str = "st_notify_history";

#[derive(Debug, Default)]
pub(super) struct Client {
    name: String,
    wants_results: bool,
    wants_history: bool,
    /// The history at the last notification.
    history: Vec<FencingRow>,
}

impl Client {
    pub(super) fn request(&mut self, call: Call<'_>) -> Result<Step, Unreadable> {
        let root = call.root;
        let data = root.payload("st_calldata").unwrap_or(root);
        let timeout_s = root.number::<u32>("st_timeout").ok().filter(|&seconds| seconds > 0).map_or(TIMEOUT, u64::from);
        let mut target = data.owned("st_target");
        if has(root, BY_ID) && target.is_some() {
            // A device might take the number for one of its ports, so an unknown id goes no further.
            target = data.number("st_target").ok().and_then(|id: u32| call.view.names.get(&id).cloned());
            if target.is_none() {
                return Ok(Step::Reply(result(call, &failure("no node has this id"))));
            }
        }
        let ask = |question| Step::Ask(Question::Fencing(question));
        Ok(match (root.attr("st_op").unwrap_or_default(), target) {
            ("register", _) => {
                self.name = format!("{}.{}", client_name(root, "st_clientname"), call.pid);
                Step::Reply(echo("reply", root, &["st_op"]).with("st_clientid", call.pid))
            }
            ("st_notify", _) => self.subscribe(root),
            ("st_fence_history", target) if has(root, CLEAN_UP) => Step::ask(Request::ForgetFencing { target }),
            ("st_fence_history", target) => Step::ask(Request::FencingHistory { target }),
            ("st_fence", Some(target)) if has(root, MANUAL) => Step::ask(Request::ConfirmDown { target }),
            ("st_fence", Some(target)) => {
                let mut order = FencingOrder::new(&target, &data.text("st_device_action")?, timeout_s);
                order.delay_s = u64::try_from(data.number::<i32>("st_delay").unwrap_or(0)).ok();
                order.tolerance_s = data.number::<u32>("st_tolerance").unwrap_or(0).into();
                order.client.clone_from(&self.name);
                ask(FencingQuestion::Fence(order))
            }
            ("st_query", Some(target)) => ask(FencingQuestion::DevicesFor { target }),
            ("st_query", None) => ask(FencingQuestion::Devices),
            ("st_execute", None) => {
                let (device, action) = (data.text("st_device_id")?, data.text("st_device_action")?);
                ask(FencingQuestion::Ask { device, action, timeout_s })
            }
            _ => Step::Reply(result(call, &failure("not supported on this socket: use Metronome's stonith_admin"))),
        })
    }

    fn subscribe(&mut self, root: Element<'_>) -> Step {
        let was_subscribed = self.is_subscribed();
        for (attribute, on) in [("st_notify_activate", true), ("st_notify_deactivate", false)] {
            match root.attr(attribute) {
                Some(FENCED) => self.wants_results = on,
                Some(HISTORY) => self.wants_history = on,
                _ => {}
            }
        }
        self.refresh().filter(|_| !was_subscribed).map_or(Step::Ack(0, None), Step::Ask)
    }

    pub(super) fn reply(&mut self, call: Call<'_>, reply: Reply) -> Step {
        let done = result(call, &FenceResult::ok());
        Step::Reply(match reply {
            Reply::Fencing(FencingReply::Ended(ended)) => result(call, &ended),
            Reply::Fencing(FencingReply::Devices(ids)) => {
                // The library finds the devices by their attribute `agent`, and uses only their ids.
                let devices = ids.iter().map(|id| Draft::new("st_device_id").with("id", id).with("agent", ""));
                done.payload("st_calldata", &Draft::new("devices").children(devices).0)
            }
            reply => match answer(reply) {
                Answer::Fencing(rows) if call.root.attr("st_op") == Some("st_notify") => {
                    self.history = rows;
                    return Step::Ack(0, None);
                }
                Answer::Fencing(mut rows) => {
                    // The DLM asks by id, and must not take unfencing as the sign that a node's locks are free.
                    rows.retain(|row| row.action != "on" || !has(call.root, BY_ID));
                    let entries = rows.iter().map(|row| entry("st_execute", row));
                    done.payload("st_calldata", &Draft::new("st_history").children(entries).0)
                }
                Answer::Accepted | Answer::Fenced { ok: true, .. } => done,
                Answer::Refused { reason } | Answer::Fenced { reason: Some(reason), .. } => {
                    result(call, &failure(&reason))
                }
                _ => result(call, &failure("it has failed")),
            },
        })
    }

    pub(super) fn is_subscribed(&self) -> bool {
        self.wants_results || self.wants_history
    }

    pub(super) fn refresh(&self) -> Option<Question> {
        self.is_subscribed().then(|| Question::cluster(Request::FencingHistory { target: None }))
    }

    pub(super) fn notifications(&mut self, answer: Answer) -> Vec<Draft> {
        let before = match answer {
            Answer::Fencing(rows) if rows != self.history => std::mem::replace(&mut self.history, rows),
            _ => return Vec::new(),
        };
        let event = |kind: &str, result: FenceResult| {
            with_result(Draft::new("notify").with("t", "st_notify").with("subt", kind).with("st_op", kind), &result)
        };
        let is_news = |row: &&FencingRow| self.wants_results && row.completed.is_some() && !before.contains(row);
        let ended = self.history.iter().rev().filter(is_news);
        let results = ended.map(|row| event(FENCED, result_of(row)).payload("st_calldata", &entry(FENCED, row).0));
        results.chain(self.wants_history.then(|| event(HISTORY, FenceResult::ok()))).collect()
    }
}

fn has(root: Element<'_>, option: u32) -> bool {
    root.number::<u32>("st_callopt").is_ok_and(|options| options & option != 0)
}

fn failure(reason: &str) -> FenceResult {
    FenceResult::failed(1, ExecutionStatus::Error, reason)
}

fn result(call: Call<'_>, result: &FenceResult) -> Draft {
    let reply = echo("st-reply", call.root, &["st_op", "st_callid", "st_callopt"]);
    with_result(reply.with("t", "stonith-ng").with("st_clientid", call.pid), result)
}

fn state_of(row: &FencingRow) -> OperationState {
    use OperationState::{Done, Duplicate, Exec, Failed, Query};
    [Query, Exec, Done, Duplicate].into_iter().find(|state| state.text() == row.state).unwrap_or(Failed)
}

fn result_of(row: &FencingRow) -> FenceResult {
    match state_of(row) {
        OperationState::Done => FenceResult::ok(),
        _ => FenceResult { reason: row.reason.clone(), ..failure("") },
    }
}

fn entry(name: &str, row: &FencingRow) -> Draft {
    let entry = Draft::new(name)
        .with("st_target", &row.target)
        .with("st_device_action", &row.action)
        .with("st_origin", &row.origin)
        .maybe("st_delegate", row.delegate.as_ref())
        .with("st_clientname", &row.client)
        .with("st_date", row.completed.unwrap_or(0))
        .with("st_date_nsec", row.nanoseconds)
        .with("st_state", state_of(row).code());
    with_result(entry, &result_of(row))
}
