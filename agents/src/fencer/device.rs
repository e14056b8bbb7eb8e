//! Devices: registration, what their agents can do [CT-9.1].

use super::job::{Goal, Running};
use super::parameters::{self, HostCheck};
use super::reach::Addressing;
use super::{DeviceStatus, Fencer, Output, Timer, WATCHDOG_AGENT, WATCHDOG_DEVICE};
use crate::executor::{DeviceAction, DeviceCall};
use crate::standard::{
    AgentName, Answer, Call, ExecutionStatus, Exit, ExitStatus, Metadata, Parameters, RunId, Standard,
};
use core::time::Duration;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// The source of a device registration. A device exists while either source registers it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The executor: its resource is started on this node.
    Api,
    /// The configuration: this node may run its resource.
    Cib,
}

const METADATA_TIMEOUT: Duration = Duration::from_secs(20);

/// The state of a fence agent's meta-data.
#[derive(Clone, Debug, Default)]
pub(super) struct Agent {
    pub(super) state: MetadataState,
    /// Failed attempts to get its meta-data.
    failures: u32,
    /// The last attempt had to be killed.
    hangs: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) enum MetadataState {
    #[default]
    NotRequested,
    Requested,
    /// Getting it has failed, and is tried again.
    Failed,
    /// There is no such agent.
    Missing,
    Known(Capabilities),
}

#[derive(Debug, Clone, Default)]
pub(super) struct Capabilities {
    pub(super) list: bool,
    pub(super) on: bool,
    pub(super) reboot: bool,
    pub(super) status: bool,
    pub(super) automatic: bool,
    pub(super) on_target: BTreeSet<String>,
    pub(super) host_argument: Option<&'static str>,
    pub(super) addressing: Addressing,
}

impl Capabilities {
    pub(super) fn of(metadata: &Metadata) -> Self {
        let on_target = metadata.actions.iter().filter(|a| a.is_on_target()).map(|a| a.name.clone()).collect();
        // The wrapper for legacy plugins lists `port`, but its plugins take the target as `nodename`. Pacemaker's
        // wrapper calls itself "fence_pcmk" [RA-6.3].
        let calls_plugins = matches!(metadata.name.as_str(), "fence_legacy" | "fence_pcmk");
        let host_argument =
            ["plug", "port"].into_iter().find(|name| !calls_plugins && metadata.parameter(name).is_some());
        Self {
            list: metadata.has_action("list"),
            on: metadata.has_action("on"),
            reboot: metadata.has_action("reboot"),
            status: metadata.has_action("status"),
            automatic: metadata.actions.iter().any(|a| a.name == "on" && a.is_automatic()),
            on_target,
            host_argument,
            addressing: Addressing::of(metadata, host_argument),
        }
    }
}

/// The last list that a device's agent gave.
#[derive(Clone, Debug)]
pub(super) struct DynamicList {
    pub(super) at: Duration,
    pub(super) hosts: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct Device {
    pub(super) id: String,
    pub(super) agent: String,
    pub(super) parameters: Arc<Parameters>,
    pub(super) api: bool,
    pub(super) cib: bool,
    pub(super) verified: bool,
    /// `node:port` pairs of `pcmk_host_map`.
    pub(super) aliases: Vec<(String, String)>,
    /// Names of `pcmk_host_list`, and ports of the map.
    pub(super) targets: Vec<String>,
    pub(super) dynamic: Option<DynamicList>,
    /// `list` failed and no host check is configured, so `status` is used for each target from now on.
    pub(super) list_failed: bool,
    pub(super) listing: bool,
    pub(super) queue: VecDeque<u64>,
    pub(super) running: usize,
}

impl Device {
    fn new(id: &str, agent: &str, parameters: Parameters) -> Self {
        let mut aliases = parameters.get("pcmk_host_map").map(|m| parameters::host_map(m)).unwrap_or_default();
        let mut targets = parameters.get("pcmk_host_list").map(|l| parameters::host_list(l)).unwrap_or_default();
        // Neither port is known to be enough for such a node.
        let ambiguous = parameters::mapped_twice(&aliases);
        let is_clear = |node: &String| !ambiguous.iter().any(|name| name.eq_ignore_ascii_case(node));
        aliases.retain(|(node, _)| is_clear(node));
        targets.extend(aliases.iter().map(|(_, port)| port.clone()));
        targets.retain(is_clear);
        Self {
            id: id.to_owned(),
            agent: agent.to_owned(),
            parameters: Arc::new(parameters),
            api: false,
            cib: false,
            verified: false,
            aliases,
            targets,
            dynamic: None,
            list_failed: false,
            listing: false,
            queue: VecDeque::new(),
            running: 0,
        }
    }

    pub(super) fn status(&self) -> DeviceStatus {
        DeviceStatus {
            id: self.id.clone(),
            agent: self.agent.clone(),
            api: self.api,
            cib: self.cib,
            verified: self.verified,
            jobs: self.queue.len() + self.running,
        }
    }

    pub(super) fn is_watchdog(&self) -> bool {
        self.agent == WATCHDOG_AGENT || self.agent == "#watchdog"
    }

    pub(super) fn alias(&self, target: &str) -> Option<&str> {
        self.aliases.iter().find(|(node, _)| node.eq_ignore_ascii_case(target)).map(|(_, port)| port.as_str())
    }

    /// Whether it has a list or map of its targets, even one that cannot be read.
    pub(super) fn names_hosts(&self) -> bool {
        parameters::names_hosts(&self.parameters)
    }

    pub(super) fn lists(&self, target: &str) -> bool {
        self.alias(target).is_some() || self.targets.iter().any(|t| t.eq_ignore_ascii_case(target))
    }

    pub(super) fn host_check(&self, capabilities: &Capabilities) -> HostCheck {
        match self.parameters.get("pcmk_host_check").map(|check| check.to_ascii_lowercase()).as_deref() {
            Some("none") => HostCheck::None,
            Some("static-list") => HostCheck::StaticList,
            Some("dynamic-list") => HostCheck::DynamicList,
            Some("status") => HostCheck::Status,
            Some(_) => HostCheck::Invalid,
            None if self.names_hosts() => HostCheck::StaticList,
            None if capabilities.list && !self.list_failed => HostCheck::DynamicList,
            None if capabilities.status || self.list_failed => HostCheck::Status,
            None => HostCheck::None,
        }
    }

    /// Compares agent and parameters, except those that the cluster adds. Case-sensitive, because a password may differ
    /// only in case.
    fn equals(&self, agent: &str, parameters: &Parameters) -> bool {
        fn own(p: &Parameters) -> impl Iterator<Item = (&String, &String)> {
            p.iter().filter(|(n, _)| !n.starts_with("CRM_meta_") && *n != "crm_feature_set")
        }
        self.agent == agent && own(&self.parameters).eq(own(parameters))
    }
}

/// The nodes that a device can fence, as far as its parameters tell [CT-9.3].
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Targets(Option<Vec<String>>);

impl Targets {
    /// Those of a device with these parameters.
    pub fn of(parameters: Parameters) -> Self {
        let device = Device::new("", "", parameters);
        Targets(match device.host_check(&Capabilities::default()) {
            HostCheck::StaticList => Some(device.aliases.into_iter().map(|it| it.0).chain(device.targets).collect()),
            HostCheck::Invalid => Some(Vec::new()),
            HostCheck::None | HostCheck::DynamicList | HostCheck::Status => None,
        })
    }

    /// False if the device cannot fence this node, whatever its agent says.
    pub fn may_include(&self, node: &str) -> bool {
        self.0.as_ref().is_none_or(|names| names.iter().any(|name| name.eq_ignore_ascii_case(node)))
    }
}

impl Fencer {
    /// Registers a device; an identical one is kept as it is. `provides=unfencing` among the parameters marks one for
    /// automatic unfencing.
    pub fn register_device(&mut self, now: Duration, id: &str, agent: &str, parameters: Parameters, source: Source) {
        self.register(now, id, agent, parameters, source);
        self.settle(now);
    }

    fn register(&mut self, now: Duration, id: &str, agent: &str, parameters: Parameters, source: Source) {
        let known = self.devices.get(id).is_some_and(|d| d.equals(agent, &parameters));
        if !known {
            let mut device = Device::new(id, agent, parameters);
            if let Some(old) = self.devices.get_mut(id) {
                (device.api, device.cib) = (old.api, old.cib);
                device.queue = std::mem::take(&mut old.queue);
                device.running = old.running;
            }
            self.devices.insert(id.to_owned(), device);
        }
        if let Some(device) = self.devices.get_mut(id) {
            match source {
                Source::Api => device.api = true,
                Source::Cib => device.cib = true,
            }
        }
        self.ensure_metadata(now, agent);
    }

    /// Removes a registration. Once neither source holds the device, it is deleted and its queued jobs fail.
    pub fn remove_device(&mut self, now: Duration, id: &str, source: Source) {
        self.remove(now, id, source);
        self.settle(now);
    }

    fn remove(&mut self, now: Duration, id: &str, source: Source) {
        let Some(device) = self.devices.get_mut(id) else { return };
        match source {
            Source::Api => device.api = false,
            Source::Cib => device.cib = false,
        }
        if device.api || device.cib {
            return;
        }
        let Some(device) = self.devices.remove(id) else { return };
        for job in device.queue {
            self.job_failed(
                now,
                job,
                ExecutionStatus::NoFenceDevice,
                "Device was removed before action could be executed",
            );
        }
        self.unlisted(now, id);
        self.answer_monitors();
    }

    /// Replaces the devices that the configuration registers on this node.
    pub fn configure_devices<'a>(
        &mut self,
        now: Duration,
        devices: impl IntoIterator<Item = (&'a str, &'a str, Parameters)>,
    ) {
        let mut dirty: BTreeSet<String> = self.devices.values().filter(|d| d.cib).map(|d| d.id.clone()).collect();
        for (id, agent, parameters) in devices {
            dirty.remove(id);
            self.register_device(now, id, agent, parameters, Source::Cib);
        }
        for id in dirty {
            self.remove_device(now, &id, Source::Cib);
        }
        self.watchdog_device(now);
    }

    /// The executor's fence resources: start, monitor, stop [RA-8.9].
    pub fn handle_device_call(&mut self, now: Duration, call: DeviceCall) {
        match call.action {
            DeviceAction::Stop => {
                self.remove_device(now, &call.device, Source::Api);
                self.answer_device(call.run, Answer::done(ExitStatus::OK));
                return;
            }
            DeviceAction::Start => {
                self.register_device(now, &call.device, &call.agent, (*call.parameters).clone(), Source::Api);
            }
            DeviceAction::Monitor => {}
        }
        if !self.devices.get(&call.device).is_some_and(|d| d.api) {
            let reason = format!("'{}' not active", call.device);
            let answer = Answer::failed(ExitStatus::GENERIC, ExecutionStatus::NoFenceDevice, reason);
            self.answer_device(call.run, answer);
            return;
        }
        let timeout_ms = call.timeout_s.saturating_mul(1000);
        self.enqueue(now, &call.device, "monitor", None, timeout_ms, Some(0), Goal::Monitor(call.run), "executor");
    }

    /// Answers the monitors that have succeeded. That of a device that can fence no node fails, so that the status
    /// shows it before a node has to be fenced.
    pub(super) fn answer_monitors(&mut self) {
        for (id, run, answer) in std::mem::take(&mut self.monitored) {
            let device = self.devices.get(&id);
            let state = device.and_then(|device| self.agents.get(&device.agent)).map(|agent| &agent.state);
            match device.and_then(|device| self.lacks_target(device)) {
                None => self.answer_device(run, answer),
                Some(_) if matches!(state, Some(MetadataState::Requested)) => self.monitored.push((id, run, answer)),
                Some(error) => {
                    let reason = format!("The device fences no node: {error}");
                    self.answer_device(run, Answer::failed(ExitStatus::GENERIC, ExecutionStatus::Done, reason));
                }
            }
        }
    }

    pub(super) fn answer_device(&mut self, run: RunId, answer: Answer) {
        self.outputs.push_back(Output::Device { run, exit: Exit::Answered(answer) });
    }

    /// Without a configured watchdog device, each node has one for itself while the watchdog is in use [CT-9.8].
    pub(super) fn watchdog_device(&mut self, now: Duration) {
        let configured = self.devices.get(WATCHDOG_DEVICE).is_some_and(|d| d.cib || !d.parameters.is_empty());
        if configured {
            return;
        }
        if self.has_watchdog(&self.options.node) {
            self.register_device(now, WATCHDOG_DEVICE, WATCHDOG_AGENT, Parameters::new(), Source::Api);
        } else {
            self.remove_device(now, WATCHDOG_DEVICE, Source::Api);
        }
    }

    pub(super) fn capabilities(&self, device: &Device) -> Capabilities {
        if device.is_watchdog() {
            let addressing = Addressing::Target(Vec::new());
            return Capabilities { reboot: true, addressing, ..Capabilities::default() };
        }
        let mut capabilities = match self.agents.get(&device.agent).map(|a| &a.state) {
            Some(MetadataState::Known(capabilities)) => capabilities.clone(),
            _ => Capabilities::default(),
        };
        capabilities.automatic |=
            device.parameters.get("provides").is_some_and(|p| p.eq_ignore_ascii_case("unfencing"));
        capabilities
    }

    fn ensure_metadata(&mut self, now: Duration, agent: &str) {
        if agent == WATCHDOG_AGENT || agent == "#watchdog" {
            return;
        }
        let entry = self.agents.entry(agent.to_owned()).or_default();
        // A missing agent may have been installed since.
        if matches!(entry.state, MetadataState::NotRequested | MetadataState::Missing) {
            self.ask_metadata(now, agent);
        }
    }

    /// Retries failed meta-data requests immediately, except for agents that hung and would delay fencing.
    pub(super) fn ask_failed_agents(&mut self, now: Duration) {
        let failed =
            self.agents.iter().filter(|(_, agent)| matches!(agent.state, MetadataState::Failed) && !agent.hangs);
        for agent in failed.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.timers.retain(|(_, timer)| !matches!(timer, Timer::Metadata(of) if *of == agent));
            self.ask_metadata(now, &agent);
        }
    }

    /// The action to run after `tries` attempts. An agent without `reboot` gets `off`. One without meta-data gets
    /// `reboot` first, so that no machine stays off needlessly.
    pub(super) fn action_of<'a>(&self, device: &Device, wanted: &'a str, tries: u64) -> &'a str {
        let reboots = match self.agents.get(&device.agent).map(|agent| &agent.state) {
            Some(MetadataState::Known(capabilities)) => capabilities.reboot,
            _ => tries == 0,
        };
        if wanted == "reboot" && !reboots { "off" } else { wanted }
    }

    pub(super) fn ask_metadata(&mut self, now: Duration, agent: &str) {
        let used = self.devices.values().any(|d| d.agent == agent);
        let Some(entry) = self.agents.get_mut(agent) else { return };
        if !used {
            self.agents.remove(agent);
            return;
        }
        entry.state = MetadataState::Requested;
        let run = self.run_id();
        self.runs.insert(run, Running::Metadata(agent.to_owned()));
        self.timers.insert((now.saturating_add(METADATA_TIMEOUT), Timer::Deadline(run)));
        self.outputs.push_back(Output::Run(Call {
            run,
            resource: agent.to_owned(),
            agent: AgentName::plain(Standard::Stonith, agent),
            action: "metadata".to_owned(),
            interval_ms: 0,
            timeout_ms: u64::try_from(METADATA_TIMEOUT.as_millis()).unwrap_or(u64::MAX),
            parameters: Arc::default(),
        }));
    }

    /// Handles a meta-data result. Failures are retried after 10, 20, 40, 80, 160, 160... seconds [RA-3.3].
    pub(super) fn metadata_ended(&mut self, now: Duration, agent: &str, exit: Exit) {
        let Some(entry) = self.agents.get_mut(agent) else { return };
        entry.hangs = !matches!(exit, Exit::Exited { .. } | Exit::NotStarted(_) | Exit::Answered(_));
        let parsed = match exit {
            Exit::Exited { code: 0, stdout, .. } => Metadata::parse(&stdout).ok(),
            Exit::Answered(answer) if answer.rc == ExitStatus::OK => Metadata::parse(&answer.output).ok(),
            Exit::NotStarted(error) if error.kind == crate::standard::call::OsErrorKind::Missing => {
                entry.state = MetadataState::Missing;
                self.metadata_changed(now, agent);
                return;
            }
            _ => None,
        };
        if let Some(metadata) = parsed {
            *entry = Agent { state: MetadataState::Known(Capabilities::of(&metadata)), ..Agent::default() };
        } else {
            let pause = Duration::from_secs(10 << entry.failures.min(4));
            entry.failures += 1;
            entry.state = MetadataState::Failed;
            self.timers.insert((now.saturating_add(pause), Timer::Metadata(agent.to_owned())));
        }
        self.metadata_changed(now, agent);
    }
}
