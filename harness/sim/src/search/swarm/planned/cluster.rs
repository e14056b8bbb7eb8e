//! Draws one of the common clusters, with the main service `app` and perhaps a second one, `other`.

use super::{Cluster, Draw};

/// The kind of the main service. Its agent and parameters identify each of them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Service {
    Address,
    Unit,
    VirtualMachine,
    Database,
    /// A database that was made a unique clone by mistake.
    UniqueDatabase,
}

impl Service {
    pub(super) fn is_promotable(self) -> bool {
        matches!(self, Service::Database | Service::UniqueDatabase)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fencing {
    Power,
    Watchdog,
    Storage,
}

pub(super) fn draw(draw: &mut Draw) -> (Cluster, Service) {
    let (count, has_arbiter) = draw.one_of(&[(2, false), (2, true), (3, false)]);
    let members = (1..=count).map(|id| format!("n{id}")).collect();
    let mut cluster = Cluster { members, has_arbiter, ..Cluster::default() };
    cluster.state("model detailed\ndisruptions fail\noutages fail\nmarks off");
    cluster.state(format!("guardian {}", cluster.members.join(" ")));
    // An idle token is held sooner, which saves most datagrams.
    cluster.state("totem seqno_unchanged_const 2");
    let kind = draw.one_of(&[Fencing::Power, Fencing::Power, Fencing::Watchdog, Fencing::Watchdog, Fencing::Storage]);
    fencing(&mut cluster, kind);
    // Remote nodes could not be unfenced.
    if kind != Fencing::Storage && draw.chance(15) {
        remote(draw, &mut cluster);
    }
    let service = services(draw, &mut cluster);
    (cluster, service)
}

fn fencing(cluster: &mut Cluster, kind: Fencing) {
    if cluster.has_arbiter {
        cluster.state("quorum device.model net\nquorum device.votes 1\nquorum device.net.algorithm ffsplit");
    } else if cluster.members.len() == 2 {
        // Only a power switch decides between two sides that both have quorum.
        cluster.state(if kind == Fencing::Power { "quorum two_node 1" } else { "quorum auto_tie_breaker 1" });
    }
    let hosts = format!("params pcmk_host_list={}", cluster.members.join(","));
    let line = match kind {
        Fencing::Power => format!("primitive switch stonith:fence_dummy {hosts} pcmk_delay_base=n1:5s"),
        Fencing::Storage => format!("primitive disk stonith:fence_scsi {hosts} meta provides=unfencing"),
        Fencing::Watchdog => {
            cluster.watchdog = Some(5);
            cluster.state(format!("watchdog 5s {}", cluster.members.join(" ")));
            "property stonith-watchdog-timeout=10s".to_owned()
        }
    };
    cluster.configure(line);
}

fn remote(draw: &mut Draw, cluster: &mut Cluster) {
    if draw.chance(50) {
        cluster.remotes.push("far".to_owned());
        cluster.state("remote far");
        // The host may still be booting.
        let operations = "op start timeout=60s op monitor interval=20s";
        cluster.configure(format!("primitive far ocf:pacemaker:remote params server=far {operations}"));
        cluster.configure("primitive far-switch stonith:fence_dummy params pcmk_host_list=far");
    } else {
        cluster.guests.push("far".to_owned());
        cluster.state("guest far in vm");
        cluster.configure("primitive vm VirtualDomain params config=/far meta remote-node=far op monitor interval=20s");
    }
}

fn services(draw: &mut Draw, cluster: &mut Cluster) -> Service {
    let has_far = cluster.hosts().len() > cluster.members.len();
    let service = match draw.one_of(&[Service::Address, Service::Unit, Service::VirtualMachine, Service::Database]) {
        Service::Database if !has_far && draw.chance(20) => Service::UniqueDatabase,
        service => service,
    };
    let agent = match service {
        Service::Address => "IPaddr2 params ip=10.0.0.9",
        Service::Unit => "systemd:app",
        Service::VirtualMachine => "VirtualDomain params config=/app meta allow-migrate=true",
        _ => "ocf:pacemaker:Stateful params state=/run/app op monitor role=Promoted interval=19s",
    };
    cluster.configure(format!("primitive app {agent} op monitor interval=20s"));
    let home = if has_far && draw.chance(70) { "far" } else { "n1" };
    if service.is_promotable() {
        let is_unique = service == Service::UniqueDatabase;
        cluster.configure(format!("clone set app meta promotable=true globally-unique={is_unique}"));
        cluster.configure(format!("location home set role=Promoted 100: {home}"));
    } else {
        cluster.configure(format!("location home app 100: {home}"));
    }
    cluster.configure(format!("rsc_defaults resource-stickiness={}", draw.one_of(&[10, 1000])));
    if draw.chance(40) {
        cluster.primitives.push("other".to_owned());
        cluster.configure("primitive other ocf:pacemaker:Dummy op monitor interval=20s");
    }
    for action in ["start", "stop", if service.is_promotable() { "promote" } else { "migrate_to" }] {
        if draw.chance(25) {
            cluster.state(format!("duration app {action} {}s", draw.number(3..=12)));
        }
    }
    service
}
