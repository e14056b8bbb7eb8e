//! Draws how nodes are fenced, and the options of the cluster.

use super::{Cluster, Draw, REPAIR, block};

pub(super) fn draw(draw: &mut Draw, cluster: &mut Cluster) {
    let policy = draw.one_of(&["stop", "stop", "stop", "freeze", "freeze", "demote", "demote", "suicide", "ignore"]);
    cluster.has_two_quorums |= policy == "ignore";
    let members = cluster.members.join(" ");
    let mut options = draw.some_of(12, OPTIONS);
    // With both, a cluster without quorum switches off every node that comes back.
    if policy != "suicide" {
        options += &draw.some_of(12, &["stonith-action=off"]);
    }
    cluster.has_supervisors = draw.chance(30);
    if cluster.has_supervisors {
        cluster.state(format!("guardian {members}"));
    }
    if !cluster.has_two_quorums && draw.chance(30) {
        let timeout = draw.one_of(&[5, 10]);
        cluster.watchdog = Some(timeout as usize);
        cluster.state(format!("watchdog {timeout}s {members}"));
        options += &format!(" stonith-watchdog-timeout={}", draw.one_of(&[2 * timeout, -1]));
    }
    // Remote hosts have no watchdog.
    if cluster.watchdog.is_none() || !cluster.remotes.is_empty() || draw.chance(30) {
        devices(draw, cluster);
    } else if cluster.has_shrinking_quorum {
        // The watchdogs do not count, so nothing can be fenced until the operator follows the warning.
        cluster.at(REPAIR, block(&[definition("added-pdu", &members)]));
    }
    if cluster.has_utilization {
        options += &format!(" placement-strategy={}", draw.one_of(&["utilization", "balanced", "minimal"]));
    }
    // Where resources compete for places, the result of one plan may call for another, which only the timer starts.
    let has = |text: &str| cluster.configuration.iter().any(|line| line.contains(text));
    if cluster.has_utilization || (has("clone-node-max=2") && has("colocation ")) {
        options += " cluster-recheck-interval=47s";
    }
    cluster.configure(format!("property no-quorum-policy={policy}{options}"));
}

const OPTIONS: &[&str] = &[
    "concurrent-fencing=false",
    "start-failure-is-fatal=false",
    "batch-limit=2",
    "migration-limit=1",
    "priority-fencing-delay=10s",
    "shutdown-lock=true",
];

fn devices(draw: &mut Draw, cluster: &mut Cluster) {
    let targets = [cluster.members.clone(), cluster.remotes.clone()].concat();
    match draw.number(1..=10) {
        1 => {
            for target in &targets {
                device(cluster, &format!("ipmi-{target}"), target);
                // Nobody else could use the device of a single member.
                if cluster.members != [target.as_str()] {
                    cluster.configure(format!("location not-on-{target} ipmi-{target} -inf: {target}"));
                }
            }
        }
        2..=4 => {
            device(cluster, "pdu1", &targets.join(" "));
            device(cluster, "pdu2", &targets.join(" "));
            // Two levels, or two devices in one.
            let levels = draw.one_of(&["pdu1 pdu2", "pdu1,pdu2"]);
            let all: Vec<String> = targets.iter().map(|target| format!("{target}: {levels}")).collect();
            cluster.configure(format!("fencing_topology {}", all.join(" ")));
        }
        _ => device(cluster, "pdu1", &targets.join(" ")),
    }
}

fn device(cluster: &mut Cluster, id: &str, targets: &str) {
    let delay = if cluster.has_two_quorums { " pcmk_delay_max=5s" } else { "" };
    cluster.configure(definition(id, targets) + delay);
    cluster.fence_devices.push(id.to_owned());
}

fn definition(id: &str, targets: &str) -> String {
    format!("primitive {id} stonith:fence_dummy params pcmk_host_list=\"{targets}\"")
}
