//! Runs the commands of an administrator against simulated nodes, one after the other and in virtual time.
//!
//! The simulator does no I/O, so the commands themselves come from a [`Launcher`]. `metronome simulate` has one.

use crate::checkers::tickets;
use crate::{Kind, NodeIx, SimEvent, Simulation};
use harness_node::{NodeEvent, Output, Request, Services, ServicesOutput};
use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The commands that a scenario can run.
pub const NAMES: [&str; 11] = [
    "attrd_updater",
    "cibadmin",
    "crm",
    "crm_attribute",
    "crm_failcount",
    "crm_master",
    "crm_node",
    "crm_resource",
    "crm_standby",
    "crm_ticket",
    "stonith_admin",
];
/// How many lines of a command's output the timeline shows.
const SHOWN: usize = 20;
/// How often a tool checks whether its paused node has resumed.
const RETRY: Duration = Duration::from_millis(100);

/// A client of one node. Virtual time does not advance while it computes.
pub trait Tool: Send {
    /// Runs until it has to wait. There is no `node` once the process that it began with has ended. `now` is the
    /// machine's monotonic clock, and `calendar` its time since 1970.
    fn resume(&mut self, node: Option<&mut Services>, now: Duration, calendar: Duration) -> Progress;

    /// Takes each output of its node.
    fn handle_output(&mut self, output: &ServicesOutput);
}

/// What a [`Tool`] does next.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Progress {
    /// Resume it after this time.
    Waits(Duration),
    /// The tool has ended with this exit status and this output.
    Exited(i32, String),
}

/// Makes a [`Tool`] of a command line.
#[derive(Clone, Copy, Debug)]
pub struct Launcher(fn(&str) -> Box<dyn Tool>);

impl Launcher {
    /// The launcher that calls `launch`.
    pub const fn new(launch: fn(&str) -> Box<dyn Tool>) -> Launcher {
        Launcher(launch)
    }
}

impl PartialEq for Launcher {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::fn_addr_eq(self.0, other.0)
    }
}

struct Queued {
    node: NodeIx,
    /// The node's boot number when the tool first ran.
    boot: Option<u32>,
    /// The mutex is never locked: it keeps a simulation `Sync`.
    tool: Mutex<Box<dyn Tool>>,
}

impl Queued {
    fn tool(&mut self) -> &mut dyn Tool {
        self.tool.get_mut().unwrap_or_else(PoisonError::into_inner).as_mut()
    }
}

/// The tool that runs, and those that wait for it.
pub(crate) struct Tools {
    launcher: Option<Launcher>,
    queue: VecDeque<Queued>,
}

impl Tools {
    pub(crate) fn new(launcher: Option<Launcher>) -> Tools {
        Tools { launcher, queue: VecDeque::new() }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.queue.is_empty()
    }

    pub(crate) fn handle_output(&mut self, at: NodeIx, output: &ServicesOutput) {
        if let Some(running) = self.queue.front_mut().filter(|running| running.node == at) {
            running.tool().handle_output(output);
        }
    }

    pub(crate) fn handle_event(&mut self, at: NodeIx, event: &NodeEvent) {
        if !self.queue.is_empty() {
            self.handle_output(at, &ServicesOutput::Node(Output::Event(event.clone().released())));
        }
    }
}

impl Simulation {
    /// Runs a tool on the node of this name, after those that were started before. Returns whether there is such a
    /// node. A later `revert` does not repeat the tool.
    pub fn start_tool(&mut self, node: &str, tool: Box<dyn Tool>) -> bool {
        self.check.tickets.untracked = true;
        self.index(node).map(|at| self.queue_tool(at, tool)).is_some()
    }

    pub(crate) fn launch(&mut self, at: NodeIx, line: &str) {
        if let Some(arguments) = tickets::arguments(line) {
            return self.ask(at, Request::Crm(arguments.to_owned()));
        }
        self.check.tickets.untracked |= line.contains("ticket");
        match self.tools.launcher {
            Some(Launcher(launch)) => self.queue_tool(at, launch(line)),
            None => self.note(Some(at), Kind::Fault, format!("skipped, because it needs `metronome simulate`: {line}")),
        }
    }

    fn queue_tool(&mut self, node: NodeIx, tool: Box<dyn Tool>) {
        self.tools.queue.push_back(Queued { node, boot: None, tool: Mutex::new(tool) });
        if self.tools.queue.len() == 1 {
            self.schedule(self.now, SimEvent::Tool);
        }
    }

    pub(crate) fn resume_tool(&mut self) {
        let Some(running) = self.tools.queue.front_mut() else { return };
        let (at, host) = (running.node, &mut self.hosts[running.node]);
        if host.paused.is_some() {
            return self.schedule(self.now + RETRY, SimEvent::Tool);
        }
        let now = host.clock.local(self.now);
        let (calendar, is_same) = (host.epoch() + now, *running.boot.get_or_insert(host.boot) == host.boot);
        let node = host.node.as_mut().filter(|_| is_same).map(|node| node.parts().1);
        let pause = match running.tool().resume(node, now, calendar) {
            Progress::Waits(pause) => pause,
            Progress::Exited(status, output) => {
                self.tools.queue.pop_front();
                output.lines().take(SHOWN).for_each(|line| self.note(Some(at), Kind::Fault, format!("> {line}")));
                self.note(Some(at), Kind::Fault, format!("the command has ended with status {status}"));
                Duration::ZERO
            }
        };
        if !self.tools.queue.is_empty() {
            self.schedule(self.now + pause, SimEvent::Tool);
        }
        self.advance(at);
    }
}
