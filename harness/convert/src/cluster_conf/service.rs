//! Services of rgmanager: their resources, the order of these, and the nodes where they run [OS-7].

use std::collections::HashMap;

use cib_core::xml::{Document, XmlNode};

use super::super::agents::{parse_bool, seconds};
use super::super::model::{Cluster, DEPTH, Notes, Pairs, Primitive, Ring, STAY, pair};
use super::resource::{self, Converted, Element, Inherited};
use super::section;

/// The maximum number of resources of a service. References can multiply a few into millions.
const MEMBERS: usize = 1000;

/// A service that was converted.
struct Service {
    element: XmlNode,
    /// `service` or `vm`, and its name.
    kind: String,
    name: String,
    /// The resource to name in constraints.
    resource: String,
    /// Whether it has a cluster file system.
    shared: bool,
}

/// Whether there are any services.
pub(super) fn has_services(doc: &Document) -> bool {
    section(doc, &["rm"])
        .is_some_and(|rm| doc.children(rm).any(|element| matches!(doc.name(element), "service" | "vm")))
}

/// Adds all services and virtual machines.
pub(super) fn add(doc: &Document, ring: &Ring, cluster: &mut Cluster, notes: &mut Notes) {
    let Some(rm) = section(doc, &["rm"]) else { return };
    let mut services: Vec<Service> = Vec::new();
    for element in doc.children(rm) {
        match doc.name(element) {
            "service" | "vm" => services.extend(service(doc, element, ring, cluster, notes)),
            "failoverdomains" | "resources" => {}
            name => notes.lost(name, "unknown element in rm"),
        }
    }
    let exclusive = |service: &Service| doc.attr(service.element, "exclusive").is_some_and(parse_bool);
    for service in services.iter().filter(|service| exclusive(service)) {
        for other in services.iter().filter(|other| other.element != service.element) {
            cluster.colocate(&service.resource, "-inf", &other.resource, "");
        }
        if services.len() > 2 {
            notes.remarks.push(format!(
                "{} is exclusive: where the other services leave it no node it stops, and so does what depends on it. \
                 To give it precedence, reverse its colocations: -inf: OTHER {}",
                service.name, service.resource
            ));
        }
    }
    lock_manager(&services, cluster);
    for service in &services {
        depend(doc, service, &services, cluster, notes);
    }
}

/// Adds the lock manager that cluster file systems need on their node. They must not continue without quorum [OS-7.3].
fn lock_manager(services: &[Service], cluster: &mut Cluster) {
    if services.iter().all(|service| !service.shared) {
        return;
    }
    let mut dlm = Primitive::new("dlm", "ocf:pacemaker:controld", Pairs::new(), 60);
    dlm.operations[0].1.push(pair("on-fail", "fence"));
    let dlm = cluster.add(dlm);
    let clone = cluster.clone_of(&dlm, vec![pair("interleave", "true")]);
    cluster.properties.push(pair("no-quorum-policy", "freeze"));
    for Service { resource, .. } in services.iter().filter(|service| service.shared) {
        let (with, after) =
            (cluster.free_id(&format!("col-{resource}-{dlm}")), cluster.free_id(&format!("ord-{dlm}-{resource}")));
        cluster.colocations.push(format!("colocation {with} inf: {resource} {clone}"));
        cluster.orders.push(format!("order {after} Mandatory: {clone} {resource}"));
    }
}

/// `depend="service:X"`
fn depend(doc: &Document, service: &Service, services: &[Service], cluster: &mut Cluster, notes: &mut Notes) {
    let Some(on) = doc.attr(service.element, "depend").filter(|on| !on.is_empty()) else { return };
    let (kind, name) = on.split_once(':').unwrap_or(("", on));
    let first = services.iter().find(|other| other.name == name && (kind.is_empty() || other.kind == kind));
    let Some(first) = first else {
        notes.lost("depend", format!("{}: {on} does not exist", service.name));
        return;
    };
    let soft = doc.attr(service.element, "depend_mode") == Some("soft");
    let id = cluster.free_id(&format!("ord-{}-{}", first.resource, service.resource));
    let tail = if soft { " symmetrical=false" } else { "" };
    cluster.orders.push(format!("order {id} Mandatory: {} {}{tail}", first.resource, service.resource));
}

fn service(doc: &Document, element: XmlNode, ring: &Ring, cluster: &mut Cluster, notes: &mut Notes) -> Option<Service> {
    let kind = doc.name(element).to_owned();
    let name = doc.attr(element, "name").unwrap_or(&kind).to_owned();
    let domain = doc.attr(element, "domain").filter(|name| !name.is_empty());
    let found = domain.and_then(|name| Domain::find(doc, name, ring, notes));
    let meta = meta(doc, element, &name, found.as_ref(), notes);
    if let (Some(domain), None) = (domain, &found) {
        notes.lost("domain", format!("{name}: failover domain {domain} does not exist"));
    }
    let mut content = Content {
        doc,
        cluster,
        notes,
        members: Vec::new(),
        drbd: Vec::new(),
        shared: false,
        within: Vec::new(),
        visited: 0,
    };
    if kind == "vm" {
        let mut machine = resource::virtual_machine(doc, element, &name, content.notes);
        if let Some(element) = Element::find(doc, element) {
            element.operations(&mut machine);
        }
        content.members.push(content.cluster.add(machine));
    }
    content.children(element, None, &Inherited::default());
    let Content { members, drbd, shared, .. } = content;
    if doc.attr(element, "recovery") == Some("disable") {
        for member in cluster.primitives.iter_mut().filter(|one| members.contains(&one.id)) {
            let monitors = member.operations.iter_mut().filter(|(operation, _)| operation == "monitor");
            monitors.for_each(|(_, attributes)| attributes.push(pair("on-fail", "stop")));
        }
    }
    let resource = cluster.group(&name, members, meta).or_else(|| drbd.first().cloned());
    let Some(resource) = resource else {
        notes.remarks.push(format!("cluster.conf: {kind} {name} has nothing to run, and is left out"));
        return None;
    };
    drbd.iter().filter(|clone| **clone != resource).for_each(|clone| cluster.with_promoted(&resource, clone));
    if let Some(domain) = found {
        domain.place(&resource, ring, cluster);
    }
    Some(Service { element, kind, name, resource, shared })
}

/// Meta attributes of a service [OS-7.4].
fn meta(doc: &Document, element: XmlNode, name: &str, domain: Option<&Domain>, notes: &mut Notes) -> Pairs {
    let attr = |name: &str| doc.attr(element, name).map(str::trim).filter(|value| !value.is_empty());
    let mut meta = Pairs::new();
    if attr("autostart").is_some_and(|yes| !parse_bool(yes)) {
        meta.push(pair("target-role", "Stopped"));
        notes.changed("autostart", format!("{name}: once started by hand it is started again after every reboot"));
    }
    if domain.is_some_and(|domain| domain.stays) {
        meta.push(pair("resource-stickiness", STAY));
    }
    match attr("recovery").unwrap_or("restart") {
        "relocate" => {
            meta.push(pair("migration-threshold", "1"));
            notes.changed(
                "recovery",
                format!("{name}: a node where it failed stays excluded until crm resource cleanup"),
            );
        }
        "disable" => {}
        recovery => {
            if recovery == "restart-disable" {
                notes.changed(
                    "recovery",
                    format!("{name}: where a restart fails it goes to another node, instead of staying stopped"),
                );
            }
            if let Some(most) = attr("max_restarts").and_then(|n| n.parse::<u32>().ok()).filter(|n| *n > 0) {
                meta.push(pair("migration-threshold", most.saturating_add(1).to_string()));
            }
            if let Some(time) = attr("restart_expire_time").filter(|time| !time.trim_matches(['0', 's']).is_empty()) {
                meta.push(pair("failure-timeout", seconds(time)));
            }
        }
    }
    meta
}

/// The resources of a service, while they are collected.
struct Content<'d, 'c> {
    doc: &'d Document,
    cluster: &'c mut Cluster,
    notes: &'c mut Notes,
    members: Vec<String>,
    /// Clones that must be promoted where the service runs.
    drbd: Vec<String>,
    shared: bool,
    /// The elements that are being converted, the outermost first.
    within: Vec<XmlNode>,
    visited: usize,
}

impl<'d> Content<'d, '_> {
    /// Converts the children of an element and of its definition, in the order in which rgmanager starts them [OS-7.2].
    fn children(&mut self, parent: XmlNode, definition: Option<XmlNode>, around: &Inherited<'d>) {
        let doc = self.doc;
        let tag = doc.name(parent);
        let own = doc.children(parent).chain(definition.into_iter().flat_map(|definition| doc.children(definition)));
        let mut children: Vec<XmlNode> = own.filter(|child| doc.name(*child) != "action").collect();
        children.sort_by_key(|child| level(tag, doc.name(*child)));
        for child in children {
            self.element(child, around);
        }
    }

    fn element(&mut self, node: XmlNode, around: &Inherited<'d>) {
        let Some(element) = Element::find(self.doc, node) else {
            let (tag, name) = (self.doc.name(node), self.doc.attr(node, "ref").unwrap_or_default());
            self.notes.lost(tag, format!("{name} is not defined in resources"));
            return;
        };
        self.visited += 1;
        if self.within.contains(&node) || self.within.len() > DEPTH || self.visited > MEMBERS {
            let text =
                format!("a resource contains itself, or a service has more than {DEPTH} levels or {MEMBERS} resources");
            return self.notes.lost_once(element.tag(), text);
        }
        let inside = element.inherited(around);
        self.shared |= element.tag() == "clusterfs";
        match resource::make(&element, &inside, self.notes) {
            Converted::Member(mut primitive) => {
                element.operations(&mut primitive);
                self.number_export(&mut primitive);
                self.compare_mount(&primitive);
                self.members.push(self.cluster.add(*primitive));
            }
            Converted::Drbd(id, resource) => self.drbd.push(self.cluster.drbd(&id, &resource)),
            Converted::Nothing => {}
        }
        self.within.push(node);
        self.children(node, element.definition, &inside);
        self.within.pop();
    }
}

impl Content<'_, '_> {
    /// Warns if two services mount the same file system. rgmanager counted its users, but here each resource unmounts
    /// it.
    fn compare_mount(&mut self, primitive: &Primitive) {
        let directory = |one: &Primitive| one.params.iter().find(|(name, _)| name == "directory").cloned();
        let mounts =
            |one: &&Primitive| one.agent == "ocf:heartbeat:Filesystem" && directory(one) == directory(primitive);
        if let (true, Some(other)) = (mounts(&primitive), self.cluster.primitives.iter().find(mounts)) {
            let text = format!(
                "{} is mounted by two services: where both run, stopping one unmounts it for the other. Make one \
                 clone of it for both",
                other.id
            );
            self.notes.remarks.push(text);
        }
    }

    /// Gives an export a number, by which clients know it. Without one in the file it gets the first free one.
    fn number_export(&self, primitive: &mut Primitive) {
        let number = |export: &Primitive| {
            export.params.iter().find(|(name, _)| name == "fsid").map(|(_, number)| number.clone())
        };
        if primitive.agent != "ocf:heartbeat:exportfs" || number(primitive).is_some() {
            return;
        }
        let taken: Vec<String> = self.cluster.primitives.iter().filter_map(number).collect();
        let free = (1..).map(|number: u32| number.to_string()).find(|number| !taken.contains(number));
        primitive.params.extend(free.map(|number| pair("fsid", number)));
    }
}

/// The place of a child among its siblings when they are started. Kinds without a level come last.
fn level(parent: &str, child: &str) -> u8 {
    let levels: &[(&str, u8)] = match parent {
        "service" => &[
            ("lvm", 1),
            ("fs", 2),
            ("clusterfs", 3),
            ("netfs", 4),
            ("nfsexport", 5),
            ("nfsclient", 6),
            ("ip", 7),
            ("smb", 8),
            ("script", 9),
        ],
        "fs" | "clusterfs" => &[("fs", 1), ("clusterfs", 1), ("nfsexport", 3)],
        "nfsserver" => &[("nfsclient", 1), ("ip", 2)],
        _ => &[],
    };
    levels.iter().find(|(name, _)| *name == child).map_or(u8::MAX, |(_, level)| *level)
}

/// A failover domain [OS-7.5].
struct Domain {
    /// Its nodes with their priorities, of which 1 is the best.
    nodes: Vec<(String, i64)>,
    restricted: bool,
    ordered: bool,
    /// Whether a service stays where it is when a better node returns.
    stays: bool,
}

impl Domain {
    fn find(doc: &Document, name: &str, ring: &Ring, notes: &mut Notes) -> Option<Domain> {
        let all = section(doc, &["rm", "failoverdomains"])?;
        let is_it = |domain: &XmlNode| doc.attr(*domain, "name").is_some_and(|other| other.eq_ignore_ascii_case(name));
        let domain = doc.children_named(all, "failoverdomain").find(is_it)?;
        let is = |name: &str| doc.attr(domain, name).is_some_and(parse_bool);
        let mut nodes: Vec<(String, i64)> = Vec::new();
        for entry in doc.children_named(domain, "failoverdomainnode") {
            let named = doc.attr(entry, "name").unwrap_or_default().trim();
            let Some(node) = ring.node(named) else {
                notes
                    .remarks
                    .push(format!("failover domain {name} names {named}, which is not a node: it is left out"));
                continue;
            };
            let priority = doc.attr(entry, "priority").and_then(|priority| priority.trim().parse().ok());
            if nodes.iter().all(|(other, _)| other != node) {
                nodes.push((node.to_owned(), priority.filter(|n| (1..=100).contains(n)).unwrap_or(100)));
            }
        }
        Some(Domain { nodes, restricted: is("restricted"), ordered: is("ordered"), stays: is("nofailback") })
    }

    fn place(&self, resource: &str, ring: &Ring, cluster: &mut Cluster) {
        let rank = |priority: i64| if self.ordered { priority } else { 0 };
        let nodes: Vec<(&str, i64)> = self.nodes.iter().map(|(node, priority)| (&**node, rank(*priority))).collect();
        if self.ordered || nodes.len() < ring.nodes.len() {
            cluster.prefer(resource, &nodes);
        }
        if self.restricted {
            let others = ring.nodes.iter().filter(|other| nodes.iter().all(|(node, _)| *node != other.name));
            others.for_each(|other| cluster.locate(resource, "-inf", &other.name));
        }
    }
}

/// Attributes of definitions, by type and key: `address` for `ip`, otherwise `name` [OS-7.1].
pub(super) fn definitions(doc: &Document) -> HashMap<(&str, &str), XmlNode> {
    let all = section(doc, &["rm", "resources"]);
    let mut found = HashMap::new();
    for definition in all.into_iter().flat_map(|all| doc.children(all)) {
        let tag = doc.name(definition);
        let key = doc.attr(definition, if tag == "ip" { "address" } else { "name" }).unwrap_or_default();
        found.entry((tag, key)).or_insert(definition);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::super::tests::converted;

    fn services(rm: &str) -> (String, Vec<String>) {
        let nodes = "<clusternode name='a'/><clusternode name='b'/><clusternode name='c'/>";
        converted(&format!("<cluster name='x'><clusternodes>{nodes}</clusternodes><rm>{rm}</rm></cluster>"))
    }

    fn has(text: &str, lines: &[&str]) {
        for line in lines {
            assert!(text.lines().any(|l| l == *line), "{line}\nis not in\n{text}");
        }
    }

    #[test]
    fn members_start_as_rgmanager_started_them() {
        let (text, notes) = services(
            "<resources><ip address='10.0.0.1/24'/><fs name='data' device='/dev/sdb' mountpoint='/d' fsid='7' \
             self_fence='1'><action name='start' timeout='90'/></fs></resources><service name='web'><apache \
             name='httpd' server_root='/srv/www'/><script name='x' file='/etc/init.d/x'/><ip ref='10.0.0.1/24'/><fs \
             ref='data' options='ro'><nfsexport name='e'><nfsclient name='all' target='*' \
             options='rw'/></nfsexport></fs><lvm name='lv' vg_name='vg' lv_name='l'/><oracledb name='o'/><script \
             ref='gone'/></service>",
        );
        has(
            &text,
            &[
                "group grp-web lv data all ip-10.0.0.1 x httpd",
                "primitive data ocf:heartbeat:Filesystem params device=/dev/sdb directory=/d fstype=auto options=ro \
                 op monitor interval=60s op start interval=0 timeout=90s op stop interval=0 on-fail=fence",
                "primitive all ocf:heartbeat:exportfs params \"clientspec=*\" options=rw directory=/d fsid=7 op \
                 monitor interval=30s"
                    .replace("\"clientspec=*\"", "clientspec=\"*\"")
                    .as_str(),
                "primitive httpd ocf:heartbeat:apache params configfile=/srv/www/conf/httpd.conf op monitor \
                 interval=30s",
                "primitive lv ocf:heartbeat:LVM-activate params vgname=vg lvname=l vg_access_mode=tagging op monitor \
                 interval=30s",
            ],
        );
        assert!(notes.contains(&"lost oracledb".to_owned()) && notes.contains(&"lost script".to_owned()), "{notes:?}");
    }

    #[test]
    fn failover_domains_become_locations() {
        let domain = |name: &str, rest: &str, nodes: &str| {
            format!("<failoverdomain name='{name}' {rest}>{nodes}</failoverdomain>")
        };
        let node = |name: &str, priority: &str| format!("<failoverdomainnode name='{name}' priority='{priority}'/>");
        let domains = domain(
            "graded",
            "ordered='1' restricted='1' nofailback='1'",
            &(node("B", "1") + &node("a", "7") + &node("b", "9")),
        ) + &domain("all", "ordered='0'", &(node("a", "1") + &node("b", "2") + &node("c", "3")))
            + &domain("some", "", &node("c", "1"));
        let service = |name: &str| {
            format!("<service name='{name}' domain='{name}'><script name='s-{name}' file='/etc/init.d/s'/></service>")
        };
        let (text, _) = services(&format!(
            "<failoverdomains>{domains}</failoverdomains>{}{}{}",
            service("graded"),
            service("all"),
            service("some")
        ));
        has(
            &text,
            &[
                "primitive s-graded systemd:s meta resource-stickiness=1000 op monitor interval=30s",
                "location loc-s-graded-b s-graded 200: b",
                "location loc-s-graded-a s-graded 100: a",
                "location loc-s-graded-c s-graded -inf: c",
                "location loc-s-some-c s-some 100: c",
            ],
        );
        assert!(!text.contains("loc-s-all"), "{text}");
    }

    #[test]
    fn recovery_and_dependencies() {
        let service = |name: &str, rest: &str| {
            format!("<service name='{name}' {rest}><script name='{name}' file='/etc/init.d/s'/></service>")
        };
        let (text, notes) = services(
            &(service("db", "max_restarts='2' restart_expire_time='300'")
                + &service("web", "depend='service:db' depend_mode='soft' exclusive='1'")
                + &service("x", "depend='service:none' recovery='restart-disable' autostart='0'")),
        );
        has(
            &text,
            &[
                "primitive db systemd:s meta migration-threshold=3 failure-timeout=300s op monitor interval=30s",
                "order ord-db-web Mandatory: db web symmetrical=false",
                "colocation col-web-db -inf: web db",
                "primitive x systemd:s meta target-role=Stopped op monitor interval=30s",
            ],
        );
        for note in ["lost depend", "changed recovery", "changed autostart"] {
            assert!(notes.iter().any(|n| n == note), "{note}: {notes:?}");
        }
    }
}
