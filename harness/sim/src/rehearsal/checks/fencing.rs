//! Checks the limits of real fence devices and of sbd.

use super::Primitive;
use crate::rehearsal::causes::Cause;
use crate::rehearsal::cluster::Cluster;
use crate::rehearsal::input::{Input, elements, option, words};
use crate::rehearsal::known_agents::{self, Fact};
use crate::rehearsal::list;
use cib_core::rules::parse_interval;
use cib_core::xml::Document;
use policy_core::scheduler::model::{Model, ResourceFlags};
use std::collections::BTreeSet;
use totem_core::config::Voting;

/// The default of `quorum.device.sync_timeout`, in corosync-qdevice(8).
const SYNC_TIMEOUT_MS: u32 = 30_000;

pub(in crate::rehearsal) fn check(input: &Input, cluster: &Cluster) -> Vec<Cause> {
    if cluster.has_watchdogs() {
        let ineffective = only_ineffective_watchdog(cluster, cluster.devices.keys());
        ineffective.into_iter().chain(short_watchdog_timeout(input, cluster)).collect()
    } else {
        shared_power(&input.cib, cluster).into_iter().collect()
    }
}

/// A device whose parameters name no node, or the wrong one.
pub(super) fn targets(m: &Model, it: &Primitive) -> Option<Cause> {
    m[it.index].is(ResourceFlags::FENCE_DEVICE).then_some(())?;
    let names_node = |text: &str| words(text).any(|word| m.node(word).is_some());
    if let Some(map) = it.get("pcmk_host_map") {
        let mut keys = map.split([' ', ';', ',']).filter_map(|entry| Some(entry.split_once([':', '='])?.0));
        let text = "its pcmk_host_map is reversed: the name of the node comes before the colon";
        return (names_node(map) && !keys.any(names_node)).then(|| Cause::new(text));
    }
    if let Some(list) = it.get("pcmk_host_list") {
        let (listed, outlet) = (m.node(list)?, m.node(it.get("plug").or(it.get("port")).or(it.get("hostname"))?)?);
        let text = format!("it is to fence {}, but its parameters name {}", m.node_name(listed), m.node_name(outlet));
        return (listed != outlet).then(|| Cause::new(text));
    }
    let hosts = it.get("hostlist").or(it.get("hostname")).filter(|_| it.agent.starts_with("external/"))?;
    (!names_node(hosts)).then(|| Cause::new("its hostname or hostlist has the name of no node, so it fences none"))
}

/// The quorum options with which a watchdog does not count as fencing.
pub(in crate::rehearsal) fn ineffective_watchdog(input: &Input) -> Option<Cause> {
    let (cause, remedy) = input.watchdog_obstacle(Voting::CURRENT)?;
    Some(Cause::new(format!(
        "with {cause}, both sides of a split network may have quorum, so a watchdog does not count as fencing; \
         configure a fence device or a shared disk for sbd, or {remedy}"
    )))
}

/// Watchdogs that do not count as fencing, if none of these devices can stand in.
pub(in crate::rehearsal) fn only_ineffective_watchdog<'c>(
    cluster: &Cluster,
    devices: impl IntoIterator<Item = &'c String>,
) -> Option<Cause> {
    let is_only_way = devices.into_iter().all(|id| cluster.devices[id].agent == "fence_watchdog");
    cluster.ineffective_watchdog.clone().filter(|_| is_only_way)
}

/// A node keeps its quorum while it waits for the quorum device. Metronome's own watchdog fencing allows for that.
fn short_watchdog_timeout(input: &Input, cluster: &Cluster) -> Option<Cause> {
    cluster.quorum("device.model")?;
    let sync = cluster.quorum("device.sync_timeout").and_then(|ms| ms.parse().ok()).unwrap_or(SYNC_TIMEOUT_MS);
    let value = option(&input.cib, "stonith-watchdog-timeout")?;
    let wait = parse_interval(value).ok().filter(|_| !value.starts_with('-'));
    let text = format!(
        "with sbd, SBD_WATCHDOG_TIMEOUT must exceed the quorum device's sync_timeout of {} s, and \
         stonith-watchdog-timeout (now {value}) should be twice that; otherwise a service can run twice",
        sync / 1000
    );
    let is_certain = wait.is_some_and(|wait| wait <= sync) && !input.runs_metronome();
    wait.is_none_or(|wait| wait / 2 <= sync).then(|| Cause::new(text).note_if(!is_certain))
}

/// The nodes that only their own management controller can fence.
fn shared_power(cib: &Document, cluster: &Cluster) -> Option<Cause> {
    let agent = |id: &str| cluster.devices.get(id).map_or("", |device| device.agent.as_str());
    let row = |id: &str| known_agents::rows(agent(id)).find(|row| matches!(row.fact, Fact::SharesPower));
    let needs_power = |id: &&str| row(id).is_some() || agent(id) == "fence_kdump";
    let (mut nodes, mut controllers) = (Vec::new(), BTreeSet::new());
    for node in cluster.members() {
        let devices: Vec<&str> = cluster.devices_for(node).into_iter().map(String::as_str).collect();
        let own = elements(cib, "fencing-level").into_iter().filter(|&it| cib.attr(it, "target") == Some(node));
        let mut levels: Vec<Vec<&str>> =
            own.filter_map(|it| Some(cib.attr(it, "devices")?.split(',').collect())).collect();
        if levels.is_empty() {
            levels.extend(devices.iter().map(|&id| vec![id]));
        }
        if devices.iter().any(|id| row(id).is_some()) && levels.iter().all(|level| level.iter().any(needs_power)) {
            nodes.push(node);
            controllers.extend(devices.into_iter().filter(|id| row(id).is_some()));
        }
    }
    let source = row(controllers.first()?)?.source;
    Some(Cause::note(format!(
        "only management controllers ({}) can fence {}. One that loses power with its host cannot confirm the \
         fencing, and no service is recovered; add a second fencing level, such as a power switch or sbd ({source})",
        list(controllers),
        list(nodes),
    )))
}
