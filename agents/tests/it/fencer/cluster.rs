//! A driver for a cluster of fencers, with virtual time and scripted agents.

use agents::fencer::{Destination, Fencer, Level, LevelTarget, Message, Options, Output, Request, Source, Verdict};
use agents::standard::{Call, Exit, Parameters, RunId};
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use testnet::{Driver, Network, ms};

/// Where virtual time begins.
pub(crate) const START: Duration = Duration::from_secs(1000);
/// How long an agent takes that does not hang.
const LASTS: Duration = Duration::from_millis(400);

/// How a device's agent behaves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Agent {
    /// Exits with 0.
    Pass,
    /// Exits with 1.
    Fail,
    /// Runs until it is killed.
    Hang,
    /// Prints this for `list`.
    Lists(&'static str),
    /// Exits so for `status`.
    Status(u8),
    /// Passes for off, fails for on.
    OnFails,
}

/// An agent that was started for anything but its meta-data.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Run {
    /// When it started.
    pub(crate) at: Duration,
    /// Where.
    pub(crate) node: String,
    /// For which device.
    pub(crate) device: String,
    /// What it was told.
    pub(crate) action: String,
    /// With what.
    pub(crate) lines: Parameters,
    /// Whether it did; `None` = it has not ended, or its node died.
    pub(crate) ok: Option<bool>,
}

pub(crate) enum Input {
    /// A message with its sender. Messages take no time, so all nodes get them in the same order.
    Message(String, Message),
    /// The end of an agent, with its place in `ran`.
    Exit(Call, Option<usize>),
}

/// Fencers, the network between them, and what they did.
#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) net: Network<Input>,
    pub(crate) fencers: BTreeMap<String, Fencer>,
    /// Dead nodes, which neither send nor receive.
    pub(crate) dead: BTreeSet<String>,
    /// Nodes whose messages are silently dropped.
    pub(crate) silent: Vec<String>,
    pub(crate) agents: BTreeMap<String, Agent>,
    pub(crate) ran: Vec<Run>,
    pub(crate) verdicts: Vec<Verdict>,
    /// When each of them came.
    pub(crate) answered: Vec<Duration>,
    pub(crate) totals: Vec<Duration>,
    pub(crate) panics: Vec<String>,
    pub(crate) answers: Vec<Exit>,
    hanging: Vec<(String, RunId, usize)>,
}

/// The meta-data of an agent.
fn metadata(agent: &str) -> Exit {
    let on = match agent {
        "fence_auto" => "<action name='on' automatic='1'/>",
        "fence_on_target" => "<action name='on' on_target='1'/>",
        "fence_no_on" => "",
        _ => "<action name='on'/>",
    };
    let reboot = if agent == "fence_no_reboot" { "" } else { "<action name='reboot'/>" };
    let extra = match agent {
        "fence_list" => "<action name='list'/>",
        "fence_status" | "fence_board" | "fence_ipmilan" => "<action name='status'/>",
        "fence_missing" => return Exit::missing(agent),
        "fence_broken" => return Exit::Exited { code: 0, stdout: "<no".to_owned(), stderr: String::new() },
        _ => "",
    };
    let parameters = match agent {
        "fence_board" | "fence_heuristics_ping" => "<parameter name='ip'/>",
        "fence_ipmilan" => "<parameter name='ip'/><parameter name='plug'/><parameter name='port_as_ip'/>",
        "fence_kdump" => "<parameter name='nodename'/>",
        _ => "<parameter name='plug' obsoletes='port'/>",
    };
    let text = format!(
        "<resource-agent name='{agent}'><parameters>{parameters}</parameters>\
         <actions><action name='off'/><action name='monitor'/>{on}{reboot}{extra}</actions></resource-agent>"
    );
    Exit::Exited { code: 0, stdout: text, stderr: String::new() }
}

impl Cluster {
    pub(crate) fn new(nodes: &[&str]) -> Self {
        let make = |(seed, node): (u64, &&str)| {
            let mut fencer = Fencer::new(Options::new(node, seed));
            fencer.handle_peers(START, nodes.iter().copied());
            ((*node).to_owned(), fencer)
        };
        let mut net = Network::new(0, nodes.len(), Default::default());
        net.spurious_wakeups = true;
        net.now = START;
        Self { net, fencers: (1..).zip(nodes).map(make).collect(), ..Self::default() }
    }

    /// Registers a device that can fence n3 and n4 on one node.
    pub(crate) fn device(&mut self, node: &str, id: &str, agent: &str, behaves: Agent, more: &[(&str, &str)]) {
        let mut parameters: Parameters = more.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect();
        if !matches!(behaves, Agent::Lists(_) | Agent::Status(_)) {
            parameters.entry("pcmk_host_list".into()).or_insert_with(|| "n3 n4".into());
        }
        self.agents.insert(id.to_owned(), behaves);
        self.fencers.get_mut(node).unwrap().register_device(self.net.now, id, agent, parameters, Source::Cib);
    }

    /// The levels of n3, from 1 on.
    pub(crate) fn levels(&mut self, levels: &[&[&str]]) {
        let levels: Vec<Level> = (1..)
            .zip(levels)
            .map(|(index, devices)| Level {
                index,
                target: LevelTarget::Name("n3".into()),
                devices: devices.iter().map(|d| (*d).to_owned()).collect(),
            })
            .collect();
        for fencer in self.fencers.values_mut() {
            fencer.set_topology(levels.clone()).unwrap();
        }
    }

    pub(crate) fn request(&mut self, node: &str, request: Request) {
        self.fencers.get_mut(node).unwrap().request(self.net.now, request);
    }

    /// A node dies with all that runs on it, and the others learn of it.
    pub(crate) fn die(&mut self, node: &str) {
        self.dead.insert(node.to_owned());
        self.hanging.retain(|(on, ..)| on != node);
        let alive: Vec<String> = self.fencers.keys().filter(|n| !self.dead.contains(*n)).cloned().collect();
        for name in &alive {
            self.fencers.get_mut(name).unwrap().handle_peers(self.net.now, alive.iter().map(String::as_str));
        }
    }

    /// The name of a node, unless it is dead.
    fn living(&self, node: usize) -> Option<String> {
        self.fencers.keys().nth(node).filter(|name| !self.dead.contains(*name)).cloned()
    }

    fn carry_out(&mut self, node: usize, name: &str, output: Output) {
        match output {
            Output::Send { to, message } => {
                for (receiver, peer) in self.fencers.keys().enumerate() {
                    if !matches!(&to, Destination::Peer(to) if to != peer) {
                        self.net.schedule(Duration::ZERO, receiver, Input::Message(name.to_owned(), message.clone()));
                    }
                }
            }
            Output::Run(call) if call.action == "metadata" => self.net.schedule(ms(10), node, Input::Exit(call, None)),
            Output::Run(call) => {
                let at = self.ran.len();
                self.ran.push(Run {
                    at: self.net.now,
                    node: name.to_owned(),
                    device: call.resource.clone(),
                    action: call.action.clone(),
                    lines: (*call.parameters).clone(),
                    ok: None,
                });
                if self.agents.get(&call.resource) == Some(&Agent::Hang) {
                    self.hanging.push((name.to_owned(), call.run, at));
                } else {
                    self.net.schedule(LASTS, node, Input::Exit(call, Some(at)));
                }
            }
            Output::Kill { run, .. } => {
                for (_, _, at) in self.hanging.extract_if(.., |(on, r, _)| on == name && *r == run) {
                    self.ran[at].ok = Some(false);
                }
                self.net
                    .queue
                    .cancel(|queued| matches!(queued, (on, Input::Exit(call, _)) if (*on, call.run) == (node, run)));
                self.fencers.get_mut(name).unwrap().handle_exit(self.net.now, run, Exit::killed());
            }
            Output::Done(verdict) => {
                self.verdicts.push(verdict);
                self.answered.push(self.net.now);
            }
            Output::TimeoutUpdate { total, .. } => self.totals.push(total),
            Output::Panic { .. } => self.panics.push(name.to_owned()),
            Output::Device { exit, .. } => self.answers.push(exit),
            Output::Notify { .. } => {}
        }
    }

    fn exit(&self, call: &Call) -> Exit {
        if call.action == "metadata" {
            return metadata(&call.resource);
        }
        match (&self.agents[&call.resource], call.action.as_str()) {
            (Agent::Fail, _) | (Agent::OnFails, "on") => Exit::code(1),
            (Agent::Lists(hosts), "list") => {
                Exit::Exited { code: 0, stdout: (*hosts).to_owned(), stderr: String::new() }
            }
            (Agent::Status(code), "status") => Exit::code(*code),
            _ => Exit::code(0),
        }
    }

    /// Fences n3 from n1 and gives whether it worked.
    pub(crate) fn fence(&mut self, action: &str, timeout_s: u64) -> bool {
        self.run(Duration::from_secs(1));
        self.request("n1", Request::new("controller", "n3", action, timeout_s));
        self.run(Duration::from_secs(20_000));
        assert_eq!(self.verdicts.len(), 1, "one request, one answer");
        self.verdicts[0].result.is_ok()
    }

    /// Device and action of everything that ran.
    pub(crate) fn ran(&self) -> Vec<String> {
        self.ran.iter().map(|run| format!("{} {}", run.device, run.action)).collect()
    }
}

impl Driver for Cluster {
    type Input = Input;

    fn net(&mut self) -> &mut Network<Self::Input> {
        &mut self.net
    }

    fn poll_timeout(&self, node: usize) -> Option<Duration> {
        self.fencers[&self.living(node)?].poll_timeout()
    }

    fn handle_timeout(&mut self, node: usize) {
        self.fencers.values_mut().nth(node).unwrap().handle_timeout(self.net.now);
    }

    fn handle_input(&mut self, node: usize, input: Input) {
        let Some(name) = self.living(node) else { return };
        match input {
            Input::Message(from, _) if self.silent.contains(&name) || self.silent.contains(&from) => {}
            Input::Message(from, message) => {
                self.fencers.get_mut(&name).unwrap().handle_message(self.net.now, &from, message)
            }
            Input::Exit(call, at) => {
                let exit = self.exit(&call);
                if let Some(at) = at {
                    self.ran[at].ok = Some(matches!(exit, Exit::Exited { code: 0, .. }));
                }
                self.fencers.get_mut(&name).unwrap().handle_exit(self.net.now, call.run, exit);
            }
        }
    }

    fn drain(&mut self, node: usize) {
        let Some(name) = self.living(node) else { return };
        while let Some(output) = self.fencers.get_mut(&name).unwrap().poll_output() {
            self.carry_out(node, &name, output);
        }
    }
}
