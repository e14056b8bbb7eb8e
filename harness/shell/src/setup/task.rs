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
    Knock,
}

/// The result of a task, or of becoming a node. Also the first message of a machine that has used a code.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Word {
    pub(super) said: String,
    pub(super) done: bool,
    #[serde(default)]
    pub(super) secrets: Secrets,
}

impl Word {
    pub(super) fn of(result: Result<impl ToString, impl ToString>) -> Word {
        let done = result.is_ok();
        Word { said: result.map_or_else(|error| error.to_string(), |said| said.to_string()), done, ..Word::default() }
    }

    pub(super) fn encode(&self) -> String {
        serde_json::to_string(self).expect("text can be written")
    }
}

impl Task {
    pub(super) fn carry_out(self) -> Word {
        match self {
            Task::BecomeHost { key, replace } => Word::of(hosts::become_host(&key, replace)),
            Task::ExpectKey(key) => Word::of(hosts::expect_key(&key)),
            Task::SwitchKey(key) => Word::of(hosts::switch_key(&key)),
            Task::LeaveAsHost => Word::of(hosts::leave()),
            Task::Arbitrate { cluster } => match arbiter::arbitrate(&cluster) {
                Ok((said, secrets)) => Word { said, done: true, secrets },
                Err(error) => Word::of(Err::<&str, Problem>(error)),
            },
            Task::Knock => Word::of(firewall::closed_lifelines().map(|lines| lines.join("\n"))),
        }
    }
}
