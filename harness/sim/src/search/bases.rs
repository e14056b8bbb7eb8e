//! The built-in base scenarios. In each, the service `app` begins on n1 or on the remote node `far`.

use crate::scenario::Script;
use std::time::Duration;

/// When the operation of a base begins.
pub(super) const BEGIN: Duration = Duration::from_secs(60);

const APP: &str = "primitive app ocf:pacemaker:Dummy op monitor interval=10s";
const HOME: &str = "location home app 100: n1";
const CLIENT: &str = "primitive client ocf:pacemaker:Dummy op monitor interval=10s";
const STATEFUL: &str = "primitive app ocf:pacemaker:Stateful op monitor role=Promoted interval=9s \
    op monitor role=Unpromoted interval=11s";
const FAR: &str = "primitive far ocf:pacemaker:remote params server=far op monitor interval=10s timeout=15s \
    op start timeout=20s\nlocation holder far 100: n1";
const MOVE: &str = "at 60s crm configure location away app 1000: n2";

/// Name, lines of the configuration, and statements. A slow action outlasts an election and a fencing.
const OPERATIONS: [(&str, &[&str], &[&str]); 17] = [
    (
        "move",
        &[APP, HOME],
        &["at 59s agent app stop takes 25s 1 times", "at 59s agent app start takes 20s 1 times", MOVE],
    ),
    (
        "switchover",
        &[
            STATEFUL,
            "clone set app meta promotable=true\nlocation home set role=Promoted 100: n1",
            CLIENT,
            "colocation with inf: client set:Promoted\norder after Mandatory: set:promote client:start",
        ],
        &[
            "at 59s agent app demote takes 22s 1 times\nat 59s agent app promote takes 22s 1 times",
            "at 60s crm configure location away set role=Promoted 1000: n2\nby 200s app promoted",
        ],
    ),
    (
        "migration",
        &[
            "primitive app ocf:heartbeat:VirtualDomain params config=/vm meta allow-migrate=true op monitor interval=10s",
            HOME,
        ],
        &["at 59s agent app migrate_to takes 25s 1 times", MOVE],
    ),
    ("failed stop", &[APP, HOME], &["at 59s agent app stop fails with 1 on n1 1 times", MOVE]),
    ("shutdown", &[APP, HOME], &["at 59s agent app stop takes 25s 1 times\nat 60s stop n1"]),
    (
        "maintenance",
        &[APP, HOME],
        &[
            "at 60s crm configure property maintenance-mode=true",
            "at 80s crm configure property maintenance-mode=false",
        ],
    ),
    (
        "move from a remote host",
        &[FAR, APP, "location home app 100: far"],
        &["remote far\nat 59s agent app stop takes 25s 1 times", MOVE],
    ),
    (
        "move from a guest",
        &[
            "primitive vm ocf:heartbeat:VirtualDomain params config=/vm meta remote-node=far op monitor interval=10s",
            APP,
            "location holder vm 100: n1\nlocation home app 100: far",
        ],
        &["guest far in vm\nat 59s agent app stop takes 25s 1 times", MOVE],
    ),
    (
        "bundle",
        &[
            STATEFUL,
            "bundle set podman image=app replicas=2 promoted-max=1 network control-port=3121 primitive app",
            "location home set 100: n1",
        ],
        &["at 59s agent app demote takes 25s 1 times\nat 60s crm resource ban set n1\nby 200s app promoted"],
    ),
    (
        "ticket",
        &[APP, HOME, "rsc_ticket needs site: app loss-policy=stop"],
        &["at 24s crm site ticket grant site\nat 85s crm site ticket revoke site"],
    ),
    (
        "move with exclusive discovery",
        &[APP, CLIENT, "location home app resource-discovery=exclusive 100: n1\norder after Mandatory: app client"],
        &[
            "at 59s agent client stop takes 15s 1 times",
            "at 60s configure {\nlocation home app resource-discovery=exclusive 100: n2\n}",
        ],
    ),
    ("crash", &[APP, HOME], &["at 59s agent app start takes 15s 1 times\nat 60s crash n1"]),
    ("partition", &[APP, HOME], &["at 59s agent app stop takes 25s 1 times\nat 60s cut n1"]),
    (
        "move without monitors or pending entries",
        &["primitive app ocf:pacemaker:Dummy op start record-pending=false op stop record-pending=false", HOME],
        &["at 59s agent app start takes 25s 1 times", MOVE],
    ),
    (
        "move to a remote host",
        &[FAR, APP, HOME],
        &["remote far\nat 59s agent app start takes 25s 1 times\nat 60s crm configure location away app 1000: far"],
    ),
    (
        "move of a single instance",
        &[APP, "clone set app meta clone-max=1 notify=true\nlocation home set 100: n1"],
        &["at 59s agent app stop takes 20s 1 times\nat 59s agent app start takes 20s 1 times\nat 60s standby n1"],
    ),
    (
        "move of a group",
        &[APP, CLIENT, "group set app client\nlocation home set 100: n1"],
        &["at 59s agent client stop takes 20s 1 times\nat 59s agent app start takes 20s 1 times\nat 60s standby n1"],
    ),
];

/// What has left entries in the status.
const HISTORIES: [(&str, &str); 4] = [
    ("no history", ""),
    ("after a refresh", "at 45s crm resource refresh"),
    ("after a failure", "at 35s kill app on n1"),
    (
        "after a refresh elsewhere",
        "at 25s crm configure location early TOP ROLE 500: n2\nat 35s crm resource refresh\nat 40s crm configure delete early",
    ),
];

/// The number of members, the coordinator (the source, the target or a third node), and whether there is an arbiter.
const CLUSTERS: [(usize, usize, bool); 9] = [
    (3, 3, false),
    (3, 1, false),
    (2, 1, false),
    (3, 2, false),
    (5, 3, false),
    (2, 2, false),
    (5, 1, false),
    (2, 1, true),
    (2, 2, true),
];

const SWITCH: &str = "primitive switch stonith:fence_dummy params pcmk_host_list=HOSTS";
/// Remote hosts have no watchdog.
const FOR_FAR: &str = "primitive far-switch stonith:fence_dummy params pcmk_host_list=far";

/// Name, and parts of the configuration.
const FENCING: [(&str, &[&str]); 5] = [
    ("power switch", &[SWITCH]),
    WATCHDOGS,
    ("slow power switch", &[SWITCH, " delay=12"]),
    ("slow power switch and freeze", &[SWITCH, " delay=12\nproperty no-quorum-policy=freeze"]),
    STORAGE,
];

const WATCHDOGS: (&str, &[&str]) = ("watchdogs", &["property stonith-watchdog-timeout=10s"]);
const STORAGE: (&str, &[&str]) =
    ("storage fencing", &["primitive disk stonith:fence_scsi params pcmk_host_list=MEMBERS meta provides=unfencing"]);
const POWER_OFF: (&str, &[&str]) = ("power off", &[SWITCH, "\nproperty stonith-action=off"]);

/// The four lengths are coprime, so consecutive seeds differ in every part, and this many have every combination.
pub(super) const COUNT: u64 = (OPERATIONS.len() * HISTORIES.len() * CLUSTERS.len() * FENCING.len()) as u64;

fn pick<T: Copy>(choices: &[T], seed: u64) -> T {
    choices[(seed % choices.len() as u64) as usize]
}

pub(super) fn script(seed: u64) -> Script {
    let (operation, resources, statements) = pick(&OPERATIONS, seed);
    let ((history, earlier), (count, coordinator, has_arbiter)) = (pick(&HISTORIES, seed), pick(&CLUSTERS, seed));
    let resources = resources.join("\n");
    let (fencing, devices) = match pick(&FENCING, seed) {
        // Remote nodes could not be unfenced.
        STORAGE if resources.contains("far") || resources.contains("bundle") => POWER_OFF,
        other => other,
    };
    let devices = devices.concat();
    let members: Vec<String> = (1..=count).map(|id| format!("n{id}")).collect();
    let (names, has_watchdogs) = (members.join(" "), fencing == WATCHDOGS.0);
    let arbiter = if has_arbiter { " and an arbiter" } else { "" };
    let mut lines = vec![
        format!("title {operation}, {history}, {count} members{arbiter}, n{coordinator} coordinates, {fencing}"),
        format!("nodes {names}\nguardian {names}\nconfigure {{\nop_defaults timeout=40s\n{resources}"),
        devices.replace("HOSTS", "MEMBERS,far").replace("MEMBERS", &members.join(",")),
    ];
    lines.extend((resources.contains(FAR) && !devices.contains(SWITCH)).then(|| FOR_FAR.to_owned()));
    lines.push("}".to_owned());
    lines.extend(has_watchdogs.then(|| format!("watchdog 5s {names}")));
    if has_arbiter {
        lines.push("quorum device.model net\nquorum device.votes 1\nquorum device.net.algorithm ffsplit".to_owned());
    } else if count == 2 {
        // Watchdogs need a quorum that only one side can have.
        lines.push(format!("quorum {} 1", if has_watchdogs { "auto_tie_breaker" } else { "two_node" }));
    }
    lines.push("outages fail\nat 55s mark".to_owned());
    // The oldest node wins the election.
    for id in (1..=count).filter(|&id| id != coordinator) {
        lines.push(format!("at 0s starts n{id} fail\nat 4s starts n{id} work\nat 5s boot n{id}"));
    }
    let top = if resources.contains(" set ") { "set" } else { "app" };
    let role = if resources.contains("promotable") { "role=Promoted" } else { "" };
    lines.extend([statements.join("\n"), earlier.replace("TOP", top).replace("ROLE", role)]);
    // A fault may keep a command of these from being accepted.
    lines.extend((!matches!(operation, "ticket" | "maintenance")).then(|| "by 200s app started".to_owned()));
    Script::read(&lines.join("\n")).unwrap_or_else(|error| panic!("base {seed} is wrong at {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Condition;
    use std::collections::BTreeSet;

    #[test]
    fn consecutive_seeds_have_every_combination() {
        let titles: BTreeSet<String> = (5..5 + COUNT).map(|seed| script(seed).scenario.title).collect();
        assert_eq!(titles.len() as u64, COUNT);
    }

    #[test]
    #[ignore = "slow"]
    fn a_base_begins_as_its_title_says() {
        for seed in 0..35 {
            let script = Script { detailed: true, ..script(seed) };
            let (mut simulation, _) = script.begin(seed).unwrap();
            simulation.run_until(BEGIN - Duration::from_secs(1));
            let coordinator = Condition::Dc(format!("n{}", pick(&CLUSTERS, seed).1));
            assert!(simulation.holds(&coordinator), "{}", script.scenario.title);
            assert!(simulation.names().all(|name| simulation.joined(name)), "{}", script.scenario.title);
        }
    }
}
