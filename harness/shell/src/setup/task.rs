//! What `metronome setup` asks of the same program on another machine, beside becoming a node.

use super::secrets::Secrets;
use super::{Problem, arbiter, firewall, hosts};
use serde::{Deserialize, Serialize};

/// The other machine may have another release, which refuses a task that it does not know.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Task {
    BecomeHost {
        key: Vec<u8>,
        replace: bool,
    },
    /// Let in nodes with this key, too.
    ExpectKey(Vec<u8>),
    /// Let in only nodes with this key.
    SwitchKey(Vec<u8>),
    LeaveAsHost,
    /// Run an arbiter, and answer with new certificates for this cluster.
    Arbitrate {
        cluster: String,
    },
    /// Say which ports of the other nodes are closed.
    #[serde(rename = "knock")]
    ProbePorts,
}

/// The result of a task, or of becoming a node. Also the first message of a machine that has used a code.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct TaskResult {
    pub(super) said: String,
    pub(super) done: bool,
    #[serde(default)]
    pub(super) secrets: Secrets,
}

impl TaskResult {
    pub(super) fn of(result: Result<impl ToString, impl ToString>) -> TaskResult {
        let done = result.is_ok();
        TaskResult {
            said: result.map_or_else(|error| error.to_string(), |said| said.to_string()),
            done,
            ..TaskResult::default()
        }
    }

    pub(super) fn encode(&self) -> String {
        serde_json::to_string(self).expect("text can be written")
    }
}

impl Task {
    pub(super) fn carry_out(self) -> TaskResult {
        match self {
            Task::BecomeHost { key, replace } => TaskResult::of(hosts::become_host(&key, replace)),
            Task::ExpectKey(key) => TaskResult::of(hosts::expect_key(&key)),
            Task::SwitchKey(key) => TaskResult::of(hosts::switch_key(&key)),
            Task::LeaveAsHost => TaskResult::of(hosts::leave()),
            Task::Arbitrate { cluster } => match arbiter::arbitrate(&cluster) {
                Ok((said, secrets)) => TaskResult { said, done: true, secrets },
                Err(error) => TaskResult::of(Err::<&str, Problem>(error)),
            },
            Task::ProbePorts => TaskResult::of(firewall::closed_liveness_ports().map(|lines| lines.join("\n"))),
        }
    }
}
