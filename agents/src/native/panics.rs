//! Keeps the panics of agents from unwinding into their driver.

use super::Agent;
use crate::standard::{Answer, ExecutionStatus, ExitStatus};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// What a panic of an agent does.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum OnPanic {
    #[default]
    Fail,
    Unwind,
}

impl OnPanic {
    /// Runs code of an agent. After a panic, the error is a failure with this status.
    pub(super) fn run<T>(self, status: ExitStatus, code: impl FnOnce() -> T) -> Result<T, Answer> {
        if let OnPanic::Unwind = self {
            return Ok(code());
        }
        catch_unwind(AssertUnwindSafe(code)).map_err(|panic| {
            let text = panic.downcast_ref::<&str>().copied().or(panic.downcast_ref::<String>().map(String::as_str));
            let reason = format!("the agent has panicked: {}", text.unwrap_or("no message"));
            Answer::failed(status, ExecutionStatus::Done, reason)
        })
    }
}

/// An agent that can panic in each call, and when it is dropped.
pub(super) struct Guarded {
    /// `None` only while this is dropped.
    agent: Option<Box<dyn Agent>>,
    on_panic: OnPanic,
}

impl Guarded {
    pub(super) fn new(agent: Box<dyn Agent>, on_panic: OnPanic) -> Guarded {
        Guarded { agent: Some(agent), on_panic }
    }

    pub(super) fn call<T>(&mut self, call: impl FnOnce(&mut dyn Agent) -> T) -> Result<T, Answer> {
        let agent = self.agent.as_deref_mut().expect("it is not dropped");
        self.on_panic.run(ExitStatus::GENERIC, || call(agent))
    }
}

impl Drop for Guarded {
    fn drop(&mut self) {
        // There is no action left that could fail. The panic hook has reported it.
        _ = self.on_panic.run(ExitStatus::GENERIC, || drop(self.agent.take()));
    }
}
