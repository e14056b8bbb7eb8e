//! Agents written in Rust: [`Agent`] for resources, [`FenceAgent`] for fence devices.
//!
//! A service that embeds the cluster engine manages its own components without scripts: it implements [`Agent`] for
//! each, registers it in a [`Registry`] under an agent's name, and the driver asks the registry before it starts a
//! process.
//!
//! ```
//! use agents::native::{Agent, Context, Progress, Registry};
//! use agents::standard::{Answer, AgentName, Call, Exit, ExitStatus, RunId};
//! use core::time::Duration;
//!
//! #[derive(Default)]
//! struct Listener { open: bool }
//!
//! impl Agent for Listener {
//!     fn start(&mut self, _: &Context<'_>) -> Progress { self.open = true; ExitStatus::OK.into() }
//!     fn stop(&mut self, _: &Context<'_>) -> Progress { self.open = false; ExitStatus::OK.into() }
//!     fn monitor(&mut self, _: &Context<'_>) -> Progress {
//!         if self.open { ExitStatus::OK } else { ExitStatus::NOT_RUNNING }.into()
//!     }
//! }
//!
//! let mut registry = Registry::default();
//! registry.register("demo", "Listener", |_| Box::new(Listener::default()));
//! let call = |run, action: &str| Call {
//!     run: RunId(run), resource: "web".into(), agent: AgentName::ocf("demo", "Listener"), action: action.into(),
//!     interval_ms: 0, timeout_ms: 0, parameters: Default::default(),
//! };
//! registry.begin(Duration::ZERO, &call(1, "start"));
//! assert_eq!(registry.poll(Duration::ZERO), Some((RunId(1), Exit::Answered(Answer::done(ExitStatus::OK)))));
//! ```

mod fence;
mod panics;
mod registry;

pub use fence::FenceAgent;
pub use registry::{Fitness, Registry};

use crate::standard::{Answer, ExecutionStatus, ExitStatus, Parameters};
use core::time::Duration;

/// What an agent without a [`promotion_score`](Agent::promotion_score) returns. Scores end at a million, and a program
/// that means "never" writes `i32::MIN`.
const NO_OWN_SCORE: i32 = -2_000_000_011;

/// The facts about a run that an agent gets.
#[derive(Debug, Clone, Copy)]
pub struct Context<'a> {
    /// The present time, as the driver counts it.
    pub now: Duration,
    /// When this run began.
    pub since: Duration,
    /// The resource.
    pub resource: &'a str,
    /// The action, for agents that share code between actions.
    pub action: &'a str,
    /// 0 for a probe.
    pub interval_ms: u64,
    /// How long the action may take. 0: no limit.
    pub timeout_ms: u64,
    /// Instance parameters and `CRM_meta_*`.
    pub parameters: &'a Parameters,
}

impl Context<'_> {
    /// A parameter's value.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str)
    }
}

/// How far an action got.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// The action has ended.
    Done(Answer),
    /// The action continues: [`Agent::resume`] is called at this instant, or earlier after [`Registry::wake`].
    Later(Duration),
}

impl From<ExitStatus> for Progress {
    fn from(rc: ExitStatus) -> Self {
        Self::Done(Answer::done(rc))
    }
}

impl From<Answer> for Progress {
    fn from(answer: Answer) -> Self {
        Self::Done(answer)
    }
}

fn unimplemented_action(context: &Context<'_>) -> Progress {
    let reason = format!("{}: action not supported", context.action);
    Answer::failed(ExitStatus::UNIMPLEMENTED, ExecutionStatus::Done, reason).into()
}

/// A resource that is managed in process. The rules are those of every OCF agent [RA-2.6]: `start` and `stop` may be
/// repeated, `stop` of something stopped is [`ExitStatus::OK`], a `monitor` that is not sure must not return
/// [`ExitStatus::NOT_RUNNING`]. No method may block: an action that takes time returns [`Progress::Later`].
///
/// A panic in a method fails its action. The agent is kept, because only it can stop what it has started.
pub trait Agent: Send {
    /// Brings the resource fully online; with roles: unpromoted.
    fn start(&mut self, context: &Context<'_>) -> Progress;

    /// Stops the resource completely.
    fn stop(&mut self, context: &Context<'_>) -> Progress;

    /// Checks the resource without disturbing it.
    fn monitor(&mut self, context: &Context<'_>) -> Progress;

    /// From unpromoted to promoted.
    fn promote(&mut self, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    /// From promoted to unpromoted.
    fn demote(&mut self, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    /// Another instance of the clone changes or has changed.
    fn notify(&mut self, _context: &Context<'_>) -> Progress {
        ExitStatus::OK.into()
    }

    /// Applies changed reloadable parameters.
    fn reload(&mut self, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    /// On the source of a live migration.
    fn migrate_to(&mut self, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    /// On its target.
    fn migrate_from(&mut self, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    /// Any action without a method of its own.
    fn other(&mut self, context: &Context<'_>) -> Progress {
        unimplemented_action(context)
    }

    /// Continues an action that returned [`Progress::Later`]; by default its method is called again.
    fn resume(&mut self, context: &Context<'_>) -> Progress {
        perform(self, context)
    }

    /// A run was killed: its timeout passed or it was cancelled.
    fn killed(&mut self, _context: &Context<'_>) {}

    /// How fit this copy of a promotable clone is for promotion. The copy with the highest score is promoted; one with
    /// a negative score or none is not, unless a constraint prefers it.
    ///
    /// A cluster node asks after each action, also after each monitor, and withdraws the score after a stop.
    ///
    /// Without this method, the primary stays, and a running replica comes next. A copy that has not run beside the
    /// last primary is not promoted.
    fn promotion_score(&self) -> Option<i32> {
        Some(NO_OWN_SCORE)
    }

    /// The meta-data document, if the agent has one.
    fn meta_data(&self) -> Option<String> {
        None
    }
}

/// Calls the method of an action.
pub fn perform<A: Agent + ?Sized>(agent: &mut A, context: &Context<'_>) -> Progress {
    match context.action {
        "start" => agent.start(context),
        "stop" => agent.stop(context),
        "monitor" | "status" => agent.monitor(context),
        "promote" => agent.promote(context),
        "demote" => agent.demote(context),
        "notify" => agent.notify(context),
        "reload" | "reload-agent" => agent.reload(context),
        "migrate_to" => agent.migrate_to(context),
        "migrate_from" => agent.migrate_from(context),
        "meta-data" => match agent.meta_data() {
            Some(output) => Answer { output, ..Answer::done(ExitStatus::OK) }.into(),
            None => unimplemented_action(context),
        },
        _ => agent.other(context),
    }
}
