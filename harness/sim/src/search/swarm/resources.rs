//! Draws remote hosts, guests, resources and constraints.

use super::{Cluster, Draw};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Primitive,
    Group,
    Clone,
    Promotable,
    Bundle,
}

/// A resource at the top of the configuration.
#[derive(Clone)]
pub(super) struct Resource {
    pub(super) id: String,
    pub(super) kind: Kind,
    /// Its lines of configuration. Each refers only to those before it.
    pub(super) lines: Vec<String>,
}

impl Resource {
    /// The ids of the objects that it consists of.
    pub(super) fn objects(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.lines.iter().filter_map(|line| line.split(' ').nth(1))
    }

    pub(super) fn primitives(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().filter_map(|line| line.strip_prefix("primitive ")?.split(' ').next())
    }
}

pub(super) fn draw(draw: &mut Draw, cluster: &mut Cluster) {
    cluster.has_utilization = draw.chance(15);
    cluster.has_ticket = draw.chance(15);
    if cluster.has_utilization {
        for id in 1..=cluster.members.len() {
            cluster.configure(format!("node {id}: n{id} utilization cpu={}", draw.number(2..=6)));
        }
    }
    remote_nodes(draw, cluster);
    for number in 0..draw.number(1..=3) {
        let resource = resource(draw, cluster, number);
        cluster.configuration.extend(resource.lines.iter().cloned());
        constraints(draw, cluster, &resource);
        cluster.resources.push(resource);
    }
    if cluster.has_ticket {
        let id = draw.one_of(&cluster.resources).id;
        let policy = draw.one_of(&["stop", "demote", "freeze", "fence"]);
        cluster.configure(format!("rsc_ticket needs-site1 site1: {id} loss-policy={policy}"));
    }
    cluster.configure(format!("rsc_defaults resource-stickiness={}", draw.one_of(&[0, 100])));
}

fn remote_nodes(draw: &mut Draw, cluster: &mut Cluster) {
    if draw.chance(20) {
        let reconnect = draw.some_of(50, &["reconnect_interval=30s"]);
        cluster.state("remote far1");
        cluster.configure(format!(
            "primitive far1 ocf:pacemaker:remote params server=far1{reconnect} op monitor interval=20s timeout=45s"
        ));
        cluster.remotes.push("far1".to_owned());
    }
    if draw.chance(15) {
        let migrate = draw.some_of(40, &["allow-migrate=true"]);
        cluster.state("guest g1 in vm1");
        cluster.configure(format!(
            "primitive vm1 ocf:heartbeat:VirtualDomain params config=/etc/vm1.xml meta remote-node=g1{migrate} \
             op monitor interval=10s"
        ));
        cluster.guests.push("g1".to_owned());
        cluster.primitives.push("vm1".to_owned());
    }
}

/// Draws a resource whose ids end with `number`, and notes its primitives for the faults.
pub(super) fn resource(draw: &mut Draw, cluster: &mut Cluster, number: usize) -> Resource {
    let (id, a, b) = (format!("r{number}"), format!("a{number}"), format!("b{number}"));
    let count = cluster.members.len();
    let meta = draw.some_of(35, &["notify=true", "interleave=true", "ordered=true"]);
    let clone = |of: &str, limits: String| format!("clone {id} {of} meta {limits}{meta}");
    let clone_max = format!("clone-max={}", draw.number(count.min(2)..=count + 1));
    let needs_capacity = cluster.has_utilization;
    let (kind, lines) = match draw.number(1..=20) {
        1..=6 => (Kind::Primitive, vec![primitive(draw, needs_capacity, &id)]),
        7..=9 => (Kind::Group, group(draw, needs_capacity, &id, [&a, &b])),
        10 | 11 => (Kind::Clone, vec![primitive(draw, needs_capacity, &a), clone(&a, clone_max)]),
        12 => {
            let inner = format!("group{number}");
            (Kind::Clone, [group(draw, needs_capacity, &inner, [&a, &b]), vec![clone(&inner, clone_max)]].concat())
        }
        13 => {
            cluster.primitives.push(format!("{a}:0"));
            let limits = format!("globally-unique=true clone-max=3 clone-node-max={}", draw.number(1..=2));
            (Kind::Clone, vec![primitive(draw, needs_capacity, &a), clone(&a, limits)])
        }
        14..=18 => {
            let limits = format!("promotable=true promoted-max={}", draw.one_of(&[1, 1, 1, 2]));
            (Kind::Promotable, vec![stateful(draw, &a), clone(&a, limits)])
        }
        _ => (Kind::Bundle, bundle(draw, cluster, &id, &a)),
    };
    let resource = Resource { id, kind, lines };
    cluster.primitives.extend(resource.primitives().map(str::to_owned));
    resource
}

fn primitive(draw: &mut Draw, needs_capacity: bool, id: &str) -> String {
    let meta = draw.some_of(25, &["allow-migrate=true", "migration-threshold=2", "failure-timeout=60s", "priority=10"]);
    let meta = if meta.is_empty() { meta } else { format!(" meta{meta}") };
    let needs = if needs_capacity { format!(" utilization cpu={}", draw.number(1..=2)) } else { String::new() };
    let on_fail = draw.one_of(&["fence", "stop", "standby", "block"]);
    let on_fail = draw.some_of(35, &[&format!("on-fail={on_fail}")]);
    // Slow agents leave more time for faults in the middle of a transition.
    let params = draw.some_of(20, &["params op_sleep=3"]);
    let interval = draw.one_of(&[5, 10, 30]);
    format!("primitive {id} ocf:pacemaker:Dummy{params}{meta}{needs} op monitor interval={interval}s{on_fail}")
}

fn group(draw: &mut Draw, needs_capacity: bool, id: &str, [a, b]: [&str; 2]) -> Vec<String> {
    vec![primitive(draw, needs_capacity, a), primitive(draw, needs_capacity, b), format!("group {id} {a} {b}")]
}

fn stateful(draw: &mut Draw, id: &str) -> String {
    let on_fail = draw.some_of(40, &["on-fail=demote"]);
    format!(
        "primitive {id} ocf:pacemaker:Stateful op monitor role=Promoted interval=9s{on_fail} \
         op monitor role=Unpromoted interval=11s"
    )
}

fn bundle(draw: &mut Draw, cluster: &mut Cluster, id: &str, inner: &str) -> Vec<String> {
    cluster.primitives.push(format!("{id}-podman-0"));
    let containers = format!("bundle {id} podman image=service replicas={}", draw.number(1..=3));
    let contents = format!("network control-port=3121 primitive {inner}");
    match draw.number(1..=3) {
        1 => vec![containers],
        2 => vec![
            format!("primitive {inner} ocf:pacemaker:Dummy op monitor interval=10s"),
            format!("{containers} {contents}"),
        ],
        _ => vec![stateful(draw, inner), format!("{containers} promoted-max=1 {contents}")],
    }
}

fn constraints(draw: &mut Draw, cluster: &mut Cluster, Resource { id, kind, .. }: &Resource) {
    if draw.chance(25) {
        let (score, host) = (draw.one_of(&["50", "inf", "-inf"]), draw.one_of(&cluster.hosts()));
        cluster.configure(format!("location place-{id} {id} {score}: {host}"));
    }
    if cluster.resources.is_empty() || draw.chance(50) {
        return;
    }
    let Resource { id: other, kind: other_kind, .. } = draw.one_of(&cluster.resources);
    let (role, action) = if other_kind == Kind::Promotable { (":Promoted", "promote") } else { ("", "start") };
    if *kind != Kind::Bundle && draw.chance(80) {
        let score = draw.one_of(&["inf", "inf", "inf", "100", "-inf"]);
        cluster.configure(format!("colocation with-{id} {score}: {id} {other}{role}"));
    }
    if draw.chance(80) {
        let kind = draw.one_of(&["Mandatory", "Mandatory", "Optional"]);
        cluster.configure(format!("order before-{id} {kind}: {other}:{action} {id}:start"));
    }
}
