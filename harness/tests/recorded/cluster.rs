//! The recorded cluster in the simulator.

use crate::files::{self, Sequence, Step};
use crate::observe;
use agents::standard::{AgentName, Call};
use harness::Simulation;
use harness::sim::scenario::Event;
use policy_core::coordinator::controller::State;
use std::collections::BTreeSet;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;

const MEMBERS: [&str; 3] = ["n1", "n2", "n3"];
const TOOLS: [&str; 8] =
    ["crm", "cibadmin", "crm_attribute", "crm_failcount", "crm_node", "crm_resource", "crm_ticket", "stonith_admin"];

/// Longer than the interval of any monitor.
const QUIET: Duration = Duration::from_secs(4);

pub(crate) struct Cluster {
    pub(crate) simulation: Simulation,
    /// Has the links to the tools.
    home: TempDir,
    /// What the commands of the last step printed.
    pub(crate) printed: String,
}

impl Cluster {
    pub(crate) fn new(sequence: &Sequence) -> Self {
        let cib = files::read(&format!("{}.xml", sequence.configuration));
        let mut builder = Simulation::builder(sequence.seed).nodes(&MEMBERS).quorum("wait_for_all", "1");
        for node in MEMBERS {
            builder = builder.stored_cib(node, &cib);
            // A whole boot, so that the remote host is up first.
            builder = builder.at(Duration::ZERO, Event::Crash(node.into())).at(QUIET, Event::Boot(node.into()));
        }
        if sequence.configuration == "remote" {
            builder = builder.remote("n4");
        }
        let mut simulation = builder.totem("token", "5000").build().unwrap();
        let metadata = Command::new(files::path("ocf/resource.d/lab/service")).arg("meta-data").output().unwrap();
        let world = simulation.world_mut();
        world.set_metadata(&AgentName::ocf("lab", "service"), &String::from_utf8_lossy(&metadata.stdout));
        world.log_calls();
        let home = tempfile::tempdir().unwrap();
        for tool in TOOLS {
            std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_metronome"), home.path().join(tool)).unwrap();
        }
        Cluster { simulation, home, printed: String::new() }
    }

    /// Waits for a period in which the CIB stays the same and only monitors run. Returns what runs and is monitored.
    pub(crate) fn settle(&mut self) -> BTreeSet<String> {
        for _ in 0..40 {
            let (version, seen) = (self.version(), self.log().len());
            self.simulation.run_until(self.simulation.now() + QUIET);
            let calls = &self.log()[seen..];
            if version == self.version() && calls.iter().all(|(_, call)| call.interval_ms > 0) && self.is_idle() {
                return observe::runs(self.simulation.world()).into_iter().chain(observe::monitors(calls)).collect();
            }
        }
        [format!("unsettled {:?}", self.simulation.unsettled())].into()
    }

    /// Performs a step, and returns the lines that describe its effects.
    pub(crate) fn step(&mut self, step: &Step) -> BTreeSet<String> {
        let (before, seen) = (self.facts(), self.log().len());
        self.printed.clear();
        let commands = if step.line.starts_with("pcs ") { &step.tools } else { std::slice::from_ref(&step.line) };
        let statuses = commands.iter().map(|line| self.perform(line).to_owned());
        let status = observe::line("status", statuses);
        let mut lines = self.settle();
        let (after, calls) = (self.facts(), &self.log()[seen..]);
        lines.extend(
            [status, observe::probes(calls), observe::calls(calls), observe::fenced(calls)].into_iter().flatten(),
        );
        lines.extend(before.difference(&after).map(|fact| format!("cib - {fact}")));
        lines.extend(after.difference(&before).map(|fact| format!("cib + {fact}")));
        lines
    }

    fn perform(&mut self, line: &str) -> &'static str {
        let event = match line.split(' ').collect::<Vec<_>>()[..] {
            ["kill", resource, "on", node] => Event::Kill(resource.into(), node.into()),
            ["crash", node] => Event::Crash(node.into()),
            _ => return self.shell(line),
        };
        self.simulation.order_event(event);
        "ok"
    }

    fn shell(&mut self, line: &str) -> &'static str {
        let home = self.home.path();
        let mut command = Command::new("/bin/sh");
        command.args(["-c", line]).stdin(Stdio::null()).current_dir(home).env_clear().env("HOME", home);
        command.env("PATH", format!("{}:/usr/bin:/bin", home.display())).env("OCF_ROOT", files::path("ocf"));
        let output = harness_shell::internal::simulated::run(&mut self.simulation, "n1", &mut command).unwrap();
        self.printed += &String::from_utf8_lossy(&[output.stdout, output.stderr].concat());
        match output.status.code() {
            Some(0) => "ok",
            Some(124) => "timeout",
            _ => "error",
        }
    }

    /// Unlike `is_stable`, this also holds when the DC has given up fencing a node.
    fn is_idle(&self) -> bool {
        let up = || MEMBERS.iter().filter_map(|name| self.simulation.node(name));
        up().map(|node| node.status().controller)
            .any(|dc| dc.state == State::Idle && dc.confirmed.len() == up().count())
    }

    fn log(&self) -> &[(String, Call)] {
        self.simulation.world().calls()
    }

    fn facts(&self) -> BTreeSet<String> {
        observe::facts(self.simulation.node("n1").expect("n1 stays up").cib())
    }

    fn version(&self) -> Option<[Option<String>; 2]> {
        let cib = self.simulation.node("n1")?.cib();
        Some(["epoch", "num_updates"].map(|name| cib.attr(cib.root(), name).map(str::to_owned)))
    }
}
