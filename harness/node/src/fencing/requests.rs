//! Administrative fencing queries and commands that [`Request`](crate::Request) does not cover.

use crate::cib::fencing::check_parameter;
use crate::context::Context;
use crate::fencing::Fencing;
use crate::request::Permissions;
use crate::{Caller, FenceAction, RequestError};
use agents::fencer::{self, FenceResult, Fencer, Found, Level, LevelTarget, Source};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A fencing query or command. It is sent over the control socket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FencingQuestion {
    /// Which devices the asked node may use.
    Devices,
    /// Which devices can turn a node off.
    DevicesFor {
        /// The node.
        target: String,
    },
    /// Run an action of a device's agent and return its result.
    Ask {
        /// The device.
        device: String,
        /// `list`, `monitor` or `status`.
        action: String,
        /// How long the operation may take.
        timeout_s: u64,
    },
    /// Fence a node; the reply comes when that has ended.
    Fence(FencingOrder),
    /// Use a device that is not in the configuration. Only the asked node knows it, until it ends.
    Register {
        /// The device's id.
        device: String,
        /// The fence agent.
        agent: String,
        /// The device's parameters.
        parameters: BTreeMap<String, String>,
    },
    /// Forget such a device.
    Deregister {
        /// The device.
        device: String,
    },
    /// Use a fencing level that is not in the configuration. Only the asked node knows it, until it ends, and uses it
    /// for operations that it directs.
    RegisterLevel {
        /// `NAME`, `@PATTERN` or `ATTRIBUTE=VALUE`.
        target: String,
        /// 1 to 9.
        index: u32,
        /// The level's devices, all of which must succeed.
        devices: Vec<String>,
    },
    /// Forget such a level.
    DeregisterLevel {
        /// As it was registered.
        target: String,
        /// The index of the level; `None`: all levels of the target.
        index: Option<u32>,
    },
}

/// How a node is to be fenced.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct FencingOrder {
    /// The node.
    pub target: String,
    /// `off`, `reboot` or `on`.
    pub action: String,
    /// How long each device may take, unless the device has a timeout of its own.
    pub timeout_s: u64,
    /// Seconds to wait first; `None`: no delays at all, not even those of the devices.
    pub delay_s: Option<u64>,
    /// An equal operation that succeeded within this many seconds is accepted instead; 0: always fence.
    pub tolerance_s: u64,
    /// The name of the client in the history.
    pub client: String,
}

impl FencingOrder {
    /// An order without delay and tolerance.
    pub fn new(target: &str, action: &str, timeout_s: u64) -> Self {
        Self {
            target: target.to_owned(),
            action: action.to_owned(),
            timeout_s,
            delay_s: Some(0),
            tolerance_s: 0,
            client: "stonith_admin".to_owned(),
        }
    }
}

/// The answer to a [`FencingQuestion`]. It is sent over the control socket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum FencingReply {
    /// The request was executed.
    Accepted,
    /// Ids of devices.
    Devices(Vec<String>),
    /// How an agent, or a whole operation, ended.
    Ended(FenceResult),
}

/// Marks fencing operations that an administrator waits for.
const TOKEN: &str = "order:";

impl Fencing {
    /// The next answer to a question that took time, with its number.
    pub(crate) fn poll_reply(&mut self, fencer: &mut Fencer) -> Option<(u64, FencingReply)> {
        let found = |(number, found)| match found {
            Found::Devices(devices) => Some((number, FencingReply::Devices(devices))),
            Found::Result(result) => Some((number, FencingReply::Ended(result))),
            _ => None,
        };
        self.replies.pop_front().or_else(|| fencer.poll_found().and_then(found))
    }

    /// Answers at once, or later under the number. With `allow_self`, this node may run a device against itself.
    pub(crate) fn ask(
        &mut self,
        cx: &Context<'_>,
        fencer: &mut Fencer,
        (number, caller): (u64, &Caller),
        allow_self: bool,
        question: FencingQuestion,
    ) -> Result<Option<FencingReply>, RequestError> {
        let permissions = Permissions::new(*cx, caller);
        match question {
            FencingQuestion::Fence(mut order) => {
                order.target = cx.canonical_name(&order.target);
                permissions.permit_fencing(Some(&order.target))?;
                FenceAction::from(order.action.as_str()).name()?;
                let request = fencer::Request {
                    delay_s: order.delay_s,
                    tolerance_s: order.tolerance_s,
                    allow_self,
                    token: format!("{TOKEN}{number}"),
                    ..fencer::Request::new(&order.client, &order.target, &order.action, order.timeout_s.max(1))
                };
                if let Some(event) = permissions.fencing_cause(&order.client, &order.target, &order.action) {
                    self.outbox.emit(event);
                }
                fencer.request(cx.now, request);
                return Ok(None);
            }
            // A user who may fence any node may also see the devices. The rest needs the right to write it into the
            // configuration.
            _ => permissions.permit_fencing(None)?,
        }
        self.configure_devices(cx, fencer);
        match question {
            FencingQuestion::Devices => {
                let devices = fencer.status().devices.into_iter().map(|device| device.id).collect();
                return Ok(Some(FencingReply::Devices(devices)));
            }
            FencingQuestion::DevicesFor { target } => {
                let target = cx.canonical_name(&target);
                fencer.find_devices(cx.now, number, &target);
                return Ok(None);
            }
            FencingQuestion::Ask { device, action, timeout_s } => {
                if !matches!(action.as_str(), "list" | "monitor" | "status") {
                    return Err(RequestError::Command(format!("{action} of a fence device")));
                }
                fencer.ask_device(cx.now, number, &device, &action, timeout_s.max(1));
                return Ok(None);
            }
            _ if !caller.is_privileged() => return Err(RequestError::Denied),
            FencingQuestion::Register { device, agent, parameters } => {
                if let Some(error) = parameters.iter().find_map(|(name, value)| check_parameter(name, value).err()) {
                    return Err(RequestError::FenceDevice(error));
                }
                fencer.register_device(cx.now, &device, &agent, parameters, Source::Api);
            }
            FencingQuestion::Deregister { device } => fencer.remove_device(cx.now, &device, Source::Api),
            FencingQuestion::RegisterLevel { target, index, devices } => {
                let level = Level { index, target: level_target(&target), devices };
                fencer.register_level(level).map_err(|error| RequestError::FenceDevice(error.to_string()))?;
            }
            FencingQuestion::DeregisterLevel { target, index } => {
                fencer.remove_level(&level_target(&target), index);
            }
            FencingQuestion::Fence(_) => {}
        }
        Ok(Some(FencingReply::Accepted))
    }
}

/// The caller's number, if a [`FencingQuestion::Fence`] has asked for this fencing.
pub(super) fn number_of(token: &str) -> Option<u64> {
    token.strip_prefix(TOKEN)?.parse().ok()
}

/// Reads `@PATTERN`, `ATTRIBUTE=VALUE` or a name.
fn level_target(text: &str) -> LevelTarget {
    match (text.strip_prefix('@'), text.split_once('=')) {
        (Some(pattern), _) => LevelTarget::Pattern(pattern.to_owned()),
        (None, Some((name, value))) => LevelTarget::Attribute { name: name.to_owned(), value: value.to_owned() },
        (None, None) => LevelTarget::Name(text.to_owned()),
    }
}
