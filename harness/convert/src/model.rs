//! The result of a conversion: a ring, resources, and notes on differences.

use std::collections::{BTreeMap, BTreeSet};

/// Names and values, in order.
pub(super) type Pairs = Vec<(String, String)>;

/// The difference in score between two grades of preference, and the score of the lowest grade [OS-2.3].
pub(super) const STEP: usize = 100;
/// The stickiness of a service that returns to a better node, but does not move without a reason [OS-2.3].
pub(super) const MOVE_BACK: &str = "1";
/// The stickiness of a service that stays where it is [OS-2.3].
pub(super) const STAY: &str = "1000";
/// The score for reaching something outside. It outweighs [`STAY`] for groups of up to nine members [OS-2.3].
pub(super) const REACH: &str = "10000";

/// The maximum nesting depth of sections, files or definitions. Anything deeper is treated as a cycle.
pub(super) const DEPTH: usize = 32;

/// A pair of texts.
pub(super) fn pair(name: &str, value: impl Into<String>) -> (String, String) {
    (name.to_owned(), value.into())
}

/// The result of a conversion.
#[derive(Debug, Default)]
pub(super) struct Conversion {
    /// The content of `corosync.conf`; `None` if the files say nothing about the ring.
    pub(super) ring: Option<Ring>,
    /// The resources; `None` if the files have none.
    pub(super) resources: Option<Resources>,
    /// A configuration for `ldirectord`.
    pub(super) director: Option<String>,
    /// Notes on differences.
    pub(super) notes: Notes,
}

/// The resources, and the nodes that they preferred.
#[derive(Debug, Default)]
pub(super) struct Resources {
    /// The text for `crm configure load`.
    pub(super) text: String,
    /// The node that the old configuration prefers for each resource.
    #[cfg_attr(not(feature = "rehearsal"), expect(dead_code))]
    pub(super) homes: Vec<(String, String)>,
}

/// The members, and the settings of the ring.
#[derive(Debug, Default)]
pub(super) struct Ring {
    /// Name of the cluster; `hacluster` if the old one had none.
    pub(super) name: Option<String>,
    /// Token timeout in milliseconds, unless it is the default.
    pub(super) token: Option<u64>,
    /// Consensus timeout in milliseconds, unless it follows from the token timeout.
    pub(super) consensus: Option<u64>,
    /// Whether all links are used at the same time.
    pub(super) active: bool,
    /// Links that do not use the usual port.
    pub(super) ports: Vec<(usize, u16)>,
    /// The members.
    pub(super) nodes: Vec<Member>,
    /// Further keys of the section `quorum`.
    pub(super) quorum: Pairs,
    /// Where messages go, if the old configuration said so.
    pub(super) logging: Option<Logging>,
    /// The network in which names must resolve to addresses: an interface or a network, as in the old configuration.
    pub(super) network: Option<String>,
}

/// A member of the ring.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Member {
    /// Its name, as from `uname -n`.
    pub(super) name: String,
    /// Its number, from 1.
    pub(super) id: u32,
    /// An address or a name for each link.
    pub(super) addresses: Vec<String>,
    /// Its votes, unless it has one.
    pub(super) votes: Option<u32>,
}

/// Where messages go. Settings that are `None` are not written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Logging {
    pub(super) syslog: Option<bool>,
    pub(super) facility: Option<String>,
    pub(super) file: Option<bool>,
    pub(super) debug: bool,
}

impl Ring {
    /// Members with these names, which are also their addresses.
    pub(super) fn named(names: impl IntoIterator<Item = String>) -> Ring {
        let member =
            |(i, name): (u32, String)| Member { addresses: vec![name.clone()], name, id: i, ..Member::default() };
        Ring { nodes: (1..).zip(names).map(member).collect(), ..Ring::default() }
    }

    /// Sets the token timeout so that a node is declared lost after `dead` milliseconds. Corosync needs 2.2 times the
    /// timeout for that [OS-2.3].
    pub(super) fn dead_after(&mut self, dead: u64) {
        self.token = Some(dead.saturating_mul(5) / 11 / 100 * 100).filter(|token| *token > 3000);
    }

    /// Adds notes that apply to every new ring.
    pub(super) fn note(&self, notes: &mut Notes) {
        notes.check("key", "make a new /etc/corosync/authkey and copy it to every node; the old secret is not used");
        let mut addresses = self.nodes.iter().flat_map(|node| &node.addresses);
        if addresses.any(|address| address.parse::<std::net::IpAddr>().is_err()) {
            let network = self.network.as_deref().unwrap_or("on the cluster network");
            notes.check("addresses", format!("every node name must resolve to its address {network}"));
        }
        if self.nodes.len() == 2 {
            notes.changed("startup", "a node that boots alone waits until it has seen the other one once");
        }
    }

    /// The member with this name. The case does not matter, as in the old programs.
    pub(super) fn node(&self, name: &str) -> Option<&str> {
        self.nodes.iter().map(|node| node.name.as_str()).find(|node| node.eq_ignore_ascii_case(name))
    }
}

/// The kind of a note [OS-2.6].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// It was in effect before, and is not in the result.
    Lost,
    /// It is in the result, and behaves differently.
    Changed,
    /// Something to do or to check before the first start.
    Check,
}

/// Notes on differences.
#[derive(Debug, Default)]
pub(super) struct Notes {
    /// All notes, in the order in which they were added: kind, subject and text.
    pub(super) all: Vec<(Kind, String, String)>,
    /// Further remarks, which become comments: settings that had no effect although they look intended, and guesses.
    pub(super) remarks: Vec<String>,
    /// The names of all other settings that are not in the result, by where they stood. Values are not kept, because
    /// they may be secret.
    pub(super) skipped: BTreeMap<String, BTreeSet<String>>,
}

/// Settings that matter and cannot be converted: their names, separated by blanks, and what to do instead.
pub(super) type Losses = [(&'static str, &'static str)];

/// Whether a name is in a list of names that are separated by blanks.
pub(super) fn among(names: &str, name: &str) -> bool {
    names.split(' ').any(|known| known == name)
}

impl Notes {
    /// Lists a setting that is not in the result.
    pub(super) fn skip(&mut self, place: &str, name: &str) {
        self.skipped.entry(place.to_owned()).or_default().insert(name.to_owned());
    }

    /// Accounts for a setting that no reader takes: by a note if it is one of the `losses` and was switched on,
    /// otherwise in the list.
    pub(super) fn unread(&mut self, place: &str, name: &str, value: &str, losses: &Losses) {
        match losses
            .iter()
            .find(|(names, _)| among(names, name) && !among("0 off no false none", &value.to_lowercase()))
        {
            Some((_, advice)) => self.lost_once(name, format!("{place}: {advice}")),
            None => self.skip(place, name),
        }
    }

    /// Notes a loss that may be found in the file of each node.
    pub(super) fn lost_once(&mut self, subject: &str, text: String) {
        if !self.all.iter().any(|(_, other, said)| other == subject && *said == text) {
            self.lost(subject, text);
        }
    }

    /// Adds a remark, once.
    pub(super) fn remark(&mut self, text: impl Into<String>) {
        let text = text.into().replace(char::is_control, " ");
        if !self.remarks.contains(&text) {
            self.remarks.push(text);
        }
    }

    pub(super) fn lost(&mut self, subject: &str, text: impl Into<String>) {
        self.add(Kind::Lost, subject, text.into());
    }

    pub(super) fn changed(&mut self, subject: &str, text: impl Into<String>) {
        self.add(Kind::Changed, subject, text.into());
    }

    pub(super) fn check(&mut self, subject: &str, text: impl Into<String>) {
        self.add(Kind::Check, subject, text.into());
    }

    fn add(&mut self, kind: Kind, subject: &str, text: String) {
        let subject = subject.replace(|c: char| c == ':' || c.is_control(), "-");
        self.all.push((kind, subject, text.replace(char::is_control, " ")));
    }

    #[cfg(test)]
    pub(super) fn subjects(&self) -> Vec<String> {
        self.all.iter().map(|(kind, subject, _)| format!("{kind:?} {subject}").to_lowercase()).collect()
    }
}

/// A single resource.
#[derive(Clone, Debug, Default)]
pub(super) struct Primitive {
    /// The wanted id. It gets a number added if it is taken.
    pub(super) id: String,
    /// `CLASS:[PROVIDER:]TYPE`.
    pub(super) agent: String,
    pub(super) params: Pairs,
    pub(super) meta: Pairs,
    /// Operations: name and attributes.
    pub(super) operations: Vec<(String, Pairs)>,
}

impl Primitive {
    /// A resource that is monitored every `interval` seconds.
    pub(super) fn new(id: &str, agent: &str, params: Pairs, interval: u32) -> Primitive {
        let monitor = ("monitor".to_owned(), vec![pair("interval", format!("{interval}s"))]);
        let (id, agent) = (id.to_owned(), agent.to_owned());
        Primitive { id, agent, params, meta: Pairs::new(), operations: vec![monitor] }
    }
}

/// A group or a clone.
#[derive(Debug)]
pub(super) struct Container {
    pub(super) id: String,
    pub(super) members: Vec<String>,
    pub(super) meta: Pairs,
}

/// Resources and constraints, collected from an old configuration.
#[derive(Debug, Default)]
pub(super) struct Cluster {
    taken: BTreeSet<String>,
    pub(super) primitives: Vec<Primitive>,
    pub(super) groups: Vec<Container>,
    pub(super) clones: Vec<Container>,
    /// Location constraints, each as a line.
    pub(super) locations: Vec<String>,
    pub(super) colocations: Vec<String>,
    pub(super) orders: Vec<String>,
    /// Nodes, each with the devices of its fencing levels.
    pub(super) topology: Vec<(String, Vec<String>)>,
    pub(super) properties: Pairs,
    pub(super) stickiness: &'static str,
    pub(super) homes: Vec<(String, String)>,
}

impl Cluster {
    /// An empty cluster with this default stickiness.
    pub(super) fn new(stickiness: &'static str) -> Cluster {
        Cluster { stickiness, ..Cluster::default() }
    }

    /// An unused id, made from `wanted` [OS-2.4].
    pub(super) fn free_id(&mut self, wanted: &str) -> String {
        let base = id(wanted);
        let mut free = base.clone();
        for number in 2.. {
            if self.taken.insert(free.clone()) {
                break;
            }
            free = format!("{base}-{number}");
        }
        free
    }

    /// Adds a resource. Returns its id.
    pub(super) fn add(&mut self, mut primitive: Primitive) -> String {
        primitive.id = self.free_id(&primitive.id);
        let id = primitive.id.clone();
        self.primitives.push(primitive);
        id
    }

    /// Makes a group of resources that run on one node and start in this order. Returns the id for constraints, or
    /// `None` if there are no resources. A group with a single member is not written [OS-2.4].
    pub(super) fn group(&mut self, name: &str, members: Vec<String>, meta: Pairs) -> Option<String> {
        if let [only] = &members[..] {
            let primitive = self.primitives.iter_mut().find(|primitive| primitive.id == *only)?;
            primitive.meta.splice(0..0, meta);
            return Some(only.clone());
        }
        if members.is_empty() {
            return None;
        }
        let id = self.free_id(&format!("grp-{name}"));
        self.groups.push(Container { id: id.clone(), members, meta });
        Some(id)
    }

    /// Makes a resource run on every node. Returns the id of the clone.
    pub(super) fn clone_of(&mut self, primitive: &str, meta: Pairs) -> String {
        let id = self.free_id(&format!("cl-{primitive}"));
        self.clones.push(Container { id: id.clone(), members: vec![primitive.to_owned()], meta });
        id
    }

    /// Adds a DRBD resource, which is promoted on one of two nodes. Returns the id of its clone [OS-4.4].
    pub(super) fn drbd(&mut self, id: &str, resource: &str) -> String {
        let monitor =
            |interval: &str, role: &str| ("monitor".to_owned(), vec![pair("interval", interval), pair("role", role)]);
        let drbd = self.add(Primitive {
            id: id.to_owned(),
            agent: "ocf:linbit:drbd".to_owned(),
            params: vec![pair("drbd_resource", resource)],
            meta: Pairs::new(),
            operations: vec![monitor("29s", "Promoted"), monitor("31s", "Unpromoted")],
        });
        let meta = [
            ("promotable", "true"),
            ("promoted-max", "1"),
            ("promoted-node-max", "1"),
            ("clone-max", "2"),
            ("clone-node-max", "1"),
            ("notify", "true"),
        ];
        self.clone_of(&drbd, meta.map(|(name, value)| pair(name, value)).into())
    }

    /// Makes a resource run where a DRBD clone is promoted, and start after that.
    pub(super) fn with_promoted(&mut self, resource: &str, clone: &str) {
        self.colocate(resource, "inf", clone, ":Promoted");
        let id = self.free_id(&format!("ord-{clone}-{resource}"));
        self.orders.push(format!("order {id} Mandatory: {clone}:promote {resource}:start"));
    }

    /// Makes a resource run on the same node as another one, or on a different one.
    pub(super) fn colocate(&mut self, resource: &str, score: &str, with: &str, role: &str) {
        let id = self.free_id(&format!("col-{resource}-{with}"));
        self.colocations.push(format!("colocation {id} {score}: {resource} {with}{role}"));
    }

    /// Makes a resource prefer a node, or avoid it.
    pub(super) fn locate(&mut self, resource: &str, score: &str, node: &str) {
        let id = self.free_id(&format!("loc-{resource}-{node}"));
        self.locations.push(format!("location {id} {resource} {score}: {node}"));
    }

    /// Adds a location rule for a resource. `about` is used for its id.
    pub(super) fn rule(&mut self, resource: &str, about: &str, rule: &str) {
        let id = self.free_id(&format!("loc-{resource}-{about}"));
        self.locations.push(format!("location {id} {resource} rule {rule}"));
    }

    /// Makes a resource prefer nodes by rank, of which the lowest is the best. The best node is the resource's home.
    pub(super) fn prefer(&mut self, resource: &str, nodes: &[(&str, i64)]) {
        let ranks: BTreeSet<i64> = nodes.iter().map(|(_, rank)| *rank).collect();
        for (node, rank) in nodes {
            let grade = ranks.range(rank..).count();
            self.locate(resource, &(grade * STEP).to_string(), node);
        }
        let home = nodes.iter().min_by_key(|(_, rank)| *rank).filter(|_| ranks.len() == nodes.len());
        self.homes.extend(home.map(|(node, _)| (resource.to_owned(), (*node).to_owned())));
    }

    /// Switches fencing on or off, and warns if there is none.
    pub(super) fn fencing(&mut self, enabled: bool, notes: &mut Notes) {
        self.properties.push(pair("stonith-enabled", enabled.to_string()));
        if !enabled {
            no_fencing(notes);
        }
    }
}

/// Warns that nothing can switch off a lost node.
pub(super) fn no_fencing(notes: &mut Notes) {
    notes.check("fencing", "there is none: when all links fail, both sides run everything");
}

/// Makes an id of a text [OS-2.4].
pub(super) fn id(text: &str) -> String {
    let mut id = String::new();
    for c in text.chars() {
        match c {
            'A'..='Z' | 'a'..='z' | '0'..='9' | '_' | '.' | '-' => id.push(c),
            _ if id.ends_with('\u{0}') => {}
            _ => id.push('\u{0}'),
        }
    }
    let id = id.replace('\u{0}', "-");
    if id.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_') { id } else { format!("r-{id}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_what_a_document_allows() {
        assert_eq!(id("fs-var/lib//x y"), "fs-var-lib-x-y");
        assert_eq!(id("9front"), "r-9front");
        assert_eq!(id("büro-a"), "b-ro-a");
        let mut cluster = Cluster::default();
        let ids: Vec<String> = ["a b", "a-b", "a/b"].iter().map(|name| cluster.free_id(name)).collect();
        assert_eq!(ids, ["a-b", "a-b-2", "a-b-3"]);
    }

    #[test]
    fn a_group_of_one_is_its_member() {
        let mut cluster = Cluster::default();
        let web = cluster.add(Primitive::new("web", "systemd:web", Pairs::new(), 30));
        assert_eq!(cluster.group("x", vec![web], vec![pair("a", "1")]).as_deref(), Some("web"));
        assert_eq!((cluster.groups.len(), cluster.primitives[0].meta.len()), (0, 1));
        assert_eq!(cluster.group("y", Vec::new(), Pairs::new()), None);
    }

    #[test]
    fn a_node_is_lost_after_the_old_time() {
        let token = |dead| {
            let mut ring = Ring::default();
            ring.dead_after(dead);
            ring.token
        };
        assert_eq!(
            [6000, 6700, 7000, 30_000, u64::MAX].map(token).map(|t| t.is_some()),
            [false, false, true, true, true]
        );
        assert_eq!(token(30_000), Some(13_600));
    }
}
