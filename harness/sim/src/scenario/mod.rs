//! Scenario files: nodes, configuration, a timeline of events and expectations.
//!
//! ```text
//! title  A service survives the loss of its node
//! nodes  n1 n2 n3
//! configure {
//!   primitive ip ocf:heartbeat:IPaddr2 params ip=10.0.0.9
//!   property fencing-enabled=false
//! }
//! at 30s crash n1
//! by 60s ip started
//! always at most one ip
//! ```
//!
//! One statement a line; `#` begins a comment. Times are virtual: `500ms`, `30s`, `2min`, `1h`. The words:
//!
//! | statement | meaning |
//! | --- | --- |
//! | `title TEXT` | shown above the timeline |
//! | `seed N` | the seed unless the command line gives one |
//! | `nodes NAME...` | node ids 1, 2, ... in this order |
//! | `remote NAME...` | hosts that run agents and are not members of the ring |
//! | `guest NAME in RESOURCE` | a remote host that lives in a resource: it boots when that starts, and ends with it |
//! | `links N` | number of redundant links (knet), counted from 0; by default one network of plain datagrams |
//! | `totem KEY VALUE`, `quorum KEY VALUE` | as in `corosync.conf` (`totem link_mode active`); quote blanks (`"1 2"`) |
//! | `totem transport udp` | multicast, without `links` |
//! | `quorum device.model net` | the cluster has an arbiter; other keys of `device` are written with dots, too |
//! | `votes NODE N` | its `quorum_votes` |
//! | `nat NODE...` | these reach the others at translated addresses, so their node lists differ |
//! | `sequence N` | each ring counts its messages and tokens from N, to reach the wrap-around after 4294967295 |
//! | `link L KEY VALUE` | of that link's `interface` section (`link 1 knet_link_priority 2`) |
//! | `network SETTING [on link L]` | from the start: `loss P%`, `delay D..D`, `duplicate P%` or `spikes P% D` |
//! | `pacemaker NODE...` | these begin as Pacemaker 2.1.5, with the configuration; the others join with empty disks |
//! | `guardian NODE...`, `watchdog D NODE...`, `sbd NODE...` | see [`Supervision`], and [`ProcessFault`] for their faults |
//! | `configure {` ... `}` | `crm` configuration text or a CIB as XML, loaded before the nodes start |
//! | `agents ideal` | agents work whatever their parameters are, as in a [rehearsal](crate::rehearsal) |
//! | `refusals fail` | an order that only the ownership record keeps from breaking rule 3 fails the run |
//! | `ownership off` | the ownership record refuses nothing |
//! | `model detailed` | starts take effect early, boot times vary, cuts affect remote hosts; rules 14 to 16 apply |
//! | `oracles on` | rules 14 to 16 apply without that model |
//! | `disruptions fail` | rule 17: until the first fault, nothing is fenced, and only what a command concerns stops |
//! | `outages fail` | rule 18: a service that can run does so within 90 s |
//! | `duration RESOURCE ACTION D` | how long that action takes |
//! | `settles` | a mark is written every 10 s until the last event; in the end: stable, true status, no mark lost |
//! | `marks off` | `settles` writes no marks, which could hide a stall: each causes a new plan |
//! | `mutation NAME` | injects a [`Bug`], to test the checkers |
//! | `until T` | end of the run; without it, 10 s after the last event or expectation |
//! | `at T EVENT` | see [`Event`] |
//! | `at T STEP` | a node gets other software, or has a gray failure; see [`Step`] |
//! | `at T [on NODE] COMMAND` | `crm` or [another tool](crate::tools::NAMES); the timeline has its output and status |
//! | `spared NODE... from T` | nothing happens to these nodes: they must keep their ring and their services |
//! | `by T format N confirmed` | all nodes that are up know that the cluster was confirmed for this message format |
//! | `by T CONDITION` | must hold at T; see [`Condition`] |
//! | `always CONDITION`, `never CONDITION` | must hold (or not) at every instant |
//! | `during T..T always CONDITION`, `during T..T never CONDITION` | the same, from one time to another |
//! | `always RESOURCE back within D` | once up, it is never down for longer |
//! | `reaches "TEXT"` | a line of the verbose timeline, read as `NODE MESSAGE`, contains this; `*` is any text |
//! | `reaches "A" then "B"... [without "C"]` | such lines come in this order, and none with C between them |
//!
//! `reaches` proves that a run gets into the situation that it tests. It is not checked with further random faults, or
//! with another seed than that of the statement `seed`.

mod cib_edit;
mod coverage;
mod event;
mod execute;
mod parse;
pub(crate) mod run;
mod step;
mod supervision;
mod words;
mod write;

pub use crate::world::arbiter::ArbiterFault;
pub use cib_edit::CibEdit;
pub use step::Step;
pub use supervision::{ProcessFault, Supervision};
pub use write::{at, describe};

use crate::Bug;
use crate::tools::Launcher;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// A scenario file: the cluster, what happens to it, and what is expected.
#[derive(Clone, Debug, PartialEq, Default)]
#[non_exhaustive]
pub struct Script {
    /// Nodes, configuration, events and expectations.
    pub scenario: Scenario,
    /// Nodes that begin as Pacemaker's.
    pub pacemakers: Vec<String>,
    /// The bug that the statement `mutation` injects.
    pub bug: Option<Bug>,
    /// Upgrades, gray failures and other steps.
    pub steps: Vec<At<Step>>,
    /// Nodes to which nothing happens from this time on: they must keep their ring and their services.
    pub spared: Option<At<Vec<String>>>,
    /// Message formats that the cluster must have been confirmed for at a time.
    pub confirmed: Vec<At<u32>>,
    /// The votes of nodes; the default is one.
    pub votes: Vec<(String, u32)>,
    /// Nodes that reach the others at translated addresses.
    pub nat: Vec<String>,
    /// Where each ring begins to count its messages and tokens.
    pub sequence: u32,
    /// Supervisors and watchdogs.
    pub supervision: Supervision,
    /// Whether agents [work whatever their parameters are](agents::model::World::use_ideal_agents).
    pub ideal_agents: bool,
    /// How long actions take, by resource and action.
    pub durations: BTreeMap<(String, String), Duration>,
    /// `model detailed`
    pub(crate) detailed: bool,
    /// `refusals fail`: an order that would break rule 3 fails the run, although the ownership record refuses it.
    pub refusals_fail: bool,
    /// `oracles on`
    pub(crate) with_oracles: bool,
    /// `disruptions fail`
    pub(crate) disruptions_fail: bool,
    /// `outages fail`
    pub(crate) outages_fail: bool,
    /// `ownership off`
    pub(crate) without_record: bool,
    /// `marks off`
    pub(crate) without_marks: bool,
    /// `reaches`
    pub(crate) coverage: Vec<coverage::CoverageMark>,
    /// Runs each [`Step::Command`]. It is not part of the file.
    pub launcher: Option<Launcher>,
}

impl From<Scenario> for Script {
    fn from(scenario: Scenario) -> Self {
        Script { scenario, ..Script::default() }
    }
}

/// The basic statements of a [`Script`]: nodes, configuration, events and expectations.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Scenario {
    /// Shown above the timeline.
    pub title: String,
    /// Seed, if the file gives one.
    pub seed: Option<u64>,
    /// Names of the nodes; ids count from 1.
    pub nodes: Vec<String>,
    /// Remote hosts and guests.
    pub remotes: Vec<Remote>,
    /// Redundant links between every two nodes; 0: one network of plain datagrams.
    pub links: u8,
    /// Keys of links: number, key, value.
    pub interfaces: Vec<(u8, String, String)>,
    /// Keys of the `totem` section.
    pub totem: Vec<(String, String)>,
    /// Keys of the `quorum` section.
    pub quorum: Vec<(String, String)>,
    /// The network from the start, each property of one link or of all.
    pub network: Vec<(NetworkSetting, Option<u8>)>,
    /// Configuration in the crm language.
    pub configuration: String,
    /// Line of the file on which the configuration begins.
    pub configuration_line: usize,
    /// Whether everything must be settled at the end.
    pub settles: bool,
    /// End of the run.
    pub until: Option<Duration>,
    /// What happens, in file order.
    pub events: Vec<At<Event>>,
    /// What must hold at a time, in file order.
    pub expectations: Vec<At<Condition>>,
    /// What must hold all the time, or never.
    pub invariants: Vec<Invariant>,
    /// Resources that must not be down for long.
    pub recoveries: Vec<Recovery>,
}

/// A host that runs agents and is not a member of the ring.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remote {
    /// The host's name.
    pub name: String,
    /// The resource that contains a guest.
    pub container: Option<String>,
}

/// An event or an expectation at a time, with its line in the file.
#[derive(Clone, Debug, PartialEq)]
pub struct At<T> {
    /// Virtual time.
    pub time: Duration,
    /// The event or condition.
    pub what: T,
    /// Line of the file.
    pub line: usize,
}

/// A condition for the whole run.
#[derive(Clone, Debug, PartialEq)]
pub struct Invariant {
    /// The condition.
    pub condition: Condition,
    /// Whether the condition must never hold, instead of always.
    pub never: bool,
    /// Only between these times, both included.
    pub during: Option<(Duration, Duration)>,
    /// Line of the file.
    pub line: usize,
}

/// A resource that, once up, must not be down for longer than a limit.
#[derive(Clone, Debug, PartialEq)]
pub struct Recovery {
    /// The resource.
    pub resource: String,
    /// The longest allowed outage.
    pub within: Duration,
    /// Line of the file.
    pub line: usize,
}

/// One property of the network.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum NetworkSetting {
    /// Share of datagrams that are lost.
    Loss(f64),
    /// Share of datagrams that arrive twice.
    Duplicate(f64),
    /// Delay, evenly distributed between these two.
    Delay(Duration, Duration),
    /// The share of datagrams that take longer, and by how much at most.
    Spikes(f64, Duration),
}

/// A part of the network that can be cut.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stretch {
    /// The nodes that are cut off from each other.
    pub between: Between,
    /// On this link only.
    pub link: Option<u8>,
}

impl Stretch {
    /// From one node to another, or both ways, on all links.
    pub fn pair(from: impl Into<String>, to: impl Into<String>, both: bool) -> Self {
        Between::Pair(from.into(), to.into(), both).into()
    }

    /// Limits the cut to one link.
    #[must_use]
    pub fn on(self, link: u8) -> Self {
        Stretch { link: Some(link), ..self }
    }
}

impl From<Between> for Stretch {
    fn from(between: Between) -> Self {
        Stretch { between, link: None }
    }
}

/// Nodes that do not hear each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Between {
    /// `A -> B`: B does not hear A; with `true`, `A <-> B`: neither hears the other.
    Pair(String, String, bool),
    /// `NODE`: it hears nobody, and nobody hears it.
    Node(String),
    /// `all`: nobody hears anybody.
    All,
}

/// A fault of an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentFault {
    /// Ends with this code without doing anything.
    Fails(u8),
    /// Never ends.
    Hangs,
    /// Does its work, but takes this much longer.
    Slow(Duration),
    /// Does nothing and says it succeeded.
    Lies,
}

/// The state of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskFault {
    /// Works.
    Well,
    /// No document can be written.
    Full,
    /// Every synchronisation takes this long, and the software waits for it.
    Slow(Duration),
}

/// Anything that can follow `at T`.
#[derive(Clone, Debug)]
pub(crate) enum Action {
    Event(Event),
    Step(Step),
}

/// A basic fault, its repair, or a change of the configuration. [`Step`] has the other kinds.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// `crash NODE`: power off without warning.
    Crash(String),
    /// `boot NODE`: power on, the cluster software starts.
    Boot(String),
    /// `stop NODE`: the cluster software is asked to leave.
    Stop(String),
    /// `die NODE`: the cluster software crashes; the machine and its services continue.
    Die(String),
    /// `pause NODE for D`: the process hangs.
    Pause(String, Duration),
    /// `partition A B | C`: only nodes on the same side reach each other.
    Partition(Vec<Vec<String>>),
    /// `cut A -> B [on link L]`: A's datagrams no longer reach B. `cut A <-> B`: in both directions. `cut A`: between A
    /// and all others, in both directions. `cut all`: between all nodes.
    Cut(Stretch),
    /// `mend`, with the same words as `cut`: ends the cut.
    Mend(Stretch),
    /// `clock NODE jumps D`: its clock goes forward at once.
    Jump(String, Duration),
    /// `calendar NODE off by [-]D`: its date is wrong; seconds.
    Calendar(String, i64),
    /// `disk NODE full|well|slow D`
    Disk(String, DiskFault),
    /// `erase NODE`: everything on its disk is gone, including the first configuration.
    Erase(String),
    /// `heal`: ends all cuts and partitions.
    Heal,
    /// `network ... [on link L]` as the statement.
    Network(NetworkSetting, Option<u8>),
    /// `standby NODE`
    Standby(String),
    /// `online NODE`
    Online(String),
    /// `configure {` ... `}`: more configuration.
    Configure(String, usize),
    /// `crm WORDS`: one command of the crm shell, such as `crm resource move web n2`.
    Crm(String),
    /// `kill RESOURCE on NODE`: the service crashes.
    Kill(String, String),
    /// `agent RESOURCE ACTION fails with RC|hangs|lies|takes D [on NODE] [N times]`
    Agent {
        /// The resource.
        resource: String,
        /// The action, or all. `recurring` is every action with an interval, and so no probe.
        action: Option<String>,
        /// What goes wrong.
        fault: AgentFault,
        /// Only on this node.
        node: Option<String>,
        /// How many times; `None`: from now on.
        times: Option<u32>,
    },
    /// `agents well`: no agent fails any more.
    AgentsWell,
}

/// An observable state of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// `RESOURCE started [on NODE]`
    Started(String, Option<String>),
    /// `RESOURCE promoted [on NODE]`
    Promoted(String, Option<String>),
    /// `RESOURCE stopped [on NODE]`
    Stopped(String, Option<String>),
    /// `RESOURCE on N nodes`
    Instances(String, usize),
    /// `at most one RESOURCE`
    AtMostOne(String),
    /// `at most one promoted RESOURCE`
    AtMostOnePromoted(String),
    /// `NODE is dc`
    Dc(String),
    /// `one dc`
    OneDc,
    /// `NODE online`: up and joined, or connected if it is a remote host, as the coordinator sees it.
    NodeOnline(String),
    /// `NODE offline`
    NodeOffline(String),
    /// `NODE quorate`
    Quorate(String),
    /// `NODE inquorate`
    Inquorate(String),
    /// `NODE fenced`: powered off by a switch at least once.
    Fenced(String),
    /// `stable`: one coordinator, idle, nothing left to do.
    Stable,
    /// `failcount RESOURCE on NODE is N`
    FailCount(String, String, String),
    /// `NODE reaches NODE [on link L]`: the first node gets answers to its heartbeats (only with redundant links).
    Reaches(String, String, Option<u8>),
    /// `NODE sends to NODE on link L`: its messages to the other node use this link, perhaps among others (only with
    /// redundant links).
    SendsOn(String, String, u8),
    /// `new ring`: a ring has just formed, with the same members or others.
    NewRing,
    /// `not CONDITION`
    Not(Box<Condition>),
}

impl Condition {
    /// Whether it is only about where resources are active.
    pub(crate) fn is_about_placement(&self) -> bool {
        match self {
            Condition::Not(inner) => inner.is_about_placement(),
            Condition::Started(..) | Condition::Promoted(..) | Condition::Stopped(..) | Condition::Instances(..) => {
                true
            }
            Condition::AtMostOne(_) | Condition::AtMostOnePromoted(_) => true,
            _ => false,
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let on = |node: &Option<String>| node.as_ref().map_or(String::new(), |n| format!(" on {n}"));
        match self {
            Condition::Started(r, n) => write!(f, "{r} started{}", on(n)),
            Condition::Promoted(r, n) => write!(f, "{r} promoted{}", on(n)),
            Condition::Stopped(r, n) => write!(f, "{r} stopped{}", on(n)),
            Condition::Instances(r, n) => write!(f, "{r} on {n} nodes"),
            Condition::AtMostOne(r) => write!(f, "at most one {r}"),
            Condition::AtMostOnePromoted(r) => write!(f, "at most one promoted {r}"),
            Condition::Dc(n) => write!(f, "{n} is dc"),
            Condition::OneDc => f.write_str("one dc"),
            Condition::NodeOnline(n) => write!(f, "{n} online"),
            Condition::NodeOffline(n) => write!(f, "{n} offline"),
            Condition::Quorate(n) => write!(f, "{n} quorate"),
            Condition::Inquorate(n) => write!(f, "{n} inquorate"),
            Condition::Fenced(n) => write!(f, "{n} fenced"),
            Condition::Stable => f.write_str("stable"),
            Condition::FailCount(r, n, v) => write!(f, "failcount {r} on {n} is {v}"),
            Condition::Reaches(a, b, link) => write!(f, "{a} reaches {b}{}", on_link(*link)),
            Condition::SendsOn(a, b, link) => write!(f, "{a} sends to {b}{}", on_link(Some(*link))),
            Condition::NewRing => f.write_str("new ring"),
            Condition::Not(c) => write!(f, "not {c}"),
        }
    }
}

/// The words for a link; empty if there is none.
fn on_link(link: Option<u8>) -> String {
    link.map_or(String::new(), |link| format!(" on link {link}"))
}

/// An error in a scenario.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{line}:{column}: {what}")]
pub struct ScenarioError {
    /// Line, from 1.
    pub line: usize,
    /// Column, from 1.
    pub column: usize,
    /// What is wrong and what was expected.
    pub what: String,
}

#[cfg(test)]
mod tests;
