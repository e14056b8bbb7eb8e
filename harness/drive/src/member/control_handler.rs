//! Answers the ring's tools on a running node: key store, votes, groups and links.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use totem_core::config::{Cmap, Config, CsError, KeyChange, QuorumSection, Transport, Value};
use totem_core::control::{ControlOutput, ShutdownFlag};
use totem_core::ipc::{KeyStore, LinkState, NodeStatus};
use totem_core::member::{Member, Output};
use totem_core::quorum::{Flags, Output as VoteOutput, Roster};
use totem_core::wire::NodeId;

use crate::control::{
    About, Answer, Event, GroupRow, LinkReport, LinkRow, MapName, NodeRow, Question, QuorumReport, QuorumRow, Reply,
    Request, TypedValue, VoteReport, from_hex, to_hex,
};

/// The reason that a killed node logs.
const KILL_REASON: &str = "Killed by corosync-cfgtool";

/// The control request handler of a ring member.
pub struct ControlHandler {
    config: Config,
    map: Cmap,
    /// Counters as they were when a tool reset them.
    reset: Cmap,
    /// The last pauses in which the ring was not served, newest first: when, in milliseconds since 1970, and how many
    /// milliseconds.
    pauses: VecDeque<(u64, f32)>,
    /// The longest iterations of the loops of a whole node, as keys.
    longest: Cmap,
    /// Links by node and number, as they were at the last check.
    connected: BTreeMap<(u32, u8), bool>,
    /// Changes of keys that tools which watch have not been told of.
    for_tools: Vec<Event>,
    /// The same for the clients of Corosync's libraries, if there is a server for them.
    for_clients: Option<Vec<KeyChange>>,
    /// What a tool that has asked for a shutdown is told when it asks again, while programs are asked or after one has
    /// said no.
    shutdown: Option<CsError>,
}

/// Keys that are 1 while those of a configuration are replaced. Programs read theirs again when they go back to 0
/// [QG-12.1].
const RELOADING: [&str; 2] = ["config.totemconfig_reload_in_progress", "config.reload_in_progress"];

/// Options that cannot change once votes are counted [QG-2.2].
const FIXED: [&str; 7] = [
    "quorum.allow_downscale",
    "quorum.wait_for_all",
    "quorum.last_man_standing",
    "quorum.last_man_standing_window",
    "quorum.expected_votes_tracking",
    "quorum.auto_tie_breaker",
    "quorum.auto_tie_breaker_node",
];

fn typed(value: &Value) -> TypedValue {
    let text = if let Value::Bin(bytes) = value { to_hex(bytes) } else { value.to_string() };
    TypedValue { kind: value.type_name().to_owned(), value: text }
}

fn untyped(value: &TypedValue) -> Result<Value, CsError> {
    if value.kind == "bin" {
        return from_hex(&value.value).map(Value::Bin).ok_or(CsError::InvalidParam);
    }
    Value::parse(&value.kind, &value.value).map_err(|_| CsError::InvalidParam)
}

fn answer(result: Result<(), CsError>) -> Answer {
    match result {
        Ok(()) => Answer::Ok,
        Err(error) => Answer::Error(error.code()),
    }
}

impl ControlHandler {
    /// The handler of a node with this configuration.
    pub fn new(config: Config) -> Self {
        let mut map = config.view();
        if config.quorum.provider.is_some() {
            FIXED.iter().for_each(|key| map.make_read_only(key));
            if config.quorum.auto_tie_breaker {
                // The votes name only a tie breaker that is in effect. The name is valid.
                let _ = map.set("runtime.votequorum.atb_type", Value::U32(0));
                map.take_changes();
            }
        }
        ControlHandler {
            config,
            map,
            reset: Cmap::default(),
            pauses: VecDeque::new(),
            longest: Cmap::default(),
            connected: BTreeMap::new(),
            for_tools: Vec::new(),
            for_clients: None,
            shutdown: None,
        }
    }

    /// The configuration that tools see.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// The key store that tools see.
    pub fn map(&self) -> &Cmap {
        &self.map
    }

    /// Takes an output of the member. Returns the events for tools that watch.
    pub fn note(&mut self, output: &Output) -> Vec<Event> {
        let mut events = Vec::new();
        match output {
            Output::Key(key, value) => {
                // The services only use valid names for keys.
                let _ = self.map.set(key, value.clone());
            }
            Output::Votes(VoteOutput::Key(key, value)) => {
                let _ = self.map.set(key, value.clone());
            }
            Output::Votes(VoteOutput::Quorum { quorate, .. }) => events.push(Event::Quorum { quorate: *quorate }),
            Output::Control(ControlOutput::ShutdownAnswer(result)) => self.shutdown = self.shutdown.and(result.err()),
            _ => {}
        }
        events.extend(self.events());
        events
    }

    /// The changes of the key store since the last call.
    pub fn events(&mut self) -> Vec<Event> {
        self.share_changes();
        std::mem::take(&mut self.for_tools)
    }

    fn share_changes(&mut self) {
        let changes = self.map.take_changes();
        self.for_tools.extend(changes.iter().map(|change| Event::Key {
            key: change.key.clone(),
            old: change.old.as_ref().map(typed),
            new: change.new.as_ref().map(typed),
        }));
        if let Some(kept) = &mut self.for_clients {
            kept.extend(changes);
        }
    }

    /// Replaces the configuration, once the member has [taken it](Member::reconfigure).
    pub fn replace_config(&mut self, config: Config) -> Vec<Event> {
        let view = config.view();
        RELOADING.iter().for_each(|key| _ = self.map.set(key, Value::U8(1)));
        let gone: Vec<String> = self
            .map
            .iter()
            .map(|(key, _)| key.to_owned())
            .filter(|key| {
                let reread = [
                    "logging.",
                    "totem.",
                    "nodelist.",
                    "quorum.",
                    "uidgid.config.",
                    "nozzle.",
                    "runtime.config.totem.",
                ];
                reread.iter().any(|p| key.starts_with(p)) && view.get(key).is_none()
            })
            .collect();
        for key in gone {
            self.map.remove(&key);
        }
        let own = |key: &str| key.starts_with("runtime.") && !key.starts_with("runtime.config.");
        for (key, value) in view.iter().filter(|(key, _)| !own(key)) {
            let _ = self.map.set(key, value.clone());
        }
        let _ = self.map.set("config.reload_status", Value::I32(1));
        RELOADING.iter().for_each(|key| _ = self.map.set(key, Value::U8(0)));
        self.config = config;
        self.events()
    }

    fn reread_quorum(&self, member: &mut Member) {
        let section = QuorumSection::read(&self.map);
        let roster = Roster::of(&self.config);
        member.with_votes(|votes| votes.reconfigure(&section, roster));
    }

    /// Answers a question of a tool, if a ring member can. [`events`](ControlHandler::events) has what it changes.
    pub fn reply(&mut self, now: Duration, member: &mut Member, question: Question) -> Reply {
        match question {
            Question::Request(request) => Reply::Answer(self.answer(now, member, request)),
            Question::About => Reply::About(About::here(self.config.local_node().name.clone())),
            _ => Reply::Refused { reason: "only a ring is running here, not a whole node".to_owned() },
        }
    }

    /// Answers a request. [`events`](ControlHandler::events) has what it changes.
    pub fn answer(&mut self, now: Duration, member: &mut Member, request: Request) -> Answer {
        let votes = |result: Option<Result<(), CsError>>| answer(result.unwrap_or(Err(CsError::NotSupported)));
        match request {
            Request::Quorum => Answer::Quorum(self.quorum(member)),
            Request::SetExpected { votes: v } => votes(member.with_votes(|s| s.set_expected(v))),
            Request::SetVotes { node, votes: v } => votes(member.with_votes(|s| s.set_votes(NodeId(node), v))),
            Request::UnregisterDevice => votes(member.with_votes(|s| {
                let name = s.info(NodeId(0))?.device;
                s.device_unregister(&name)
            })),
            Request::Groups => Answer::Groups(self.groups(member)),
            Request::Links => Answer::Links(self.links(member)),
            Request::Addresses { node } => {
                let node = if node == 0 { self.config.local_node().id } else { node };
                match self.config.node(node) {
                    Some(_) => Answer::Addresses(self.addresses(node)),
                    None => Answer::Error(CsError::NotExist.code()),
                }
            }
            Request::Reload => {
                member.with_control(|control| control.reload());
                Answer::Ok
            }
            Request::ReopenLogs => Answer::Ok,
            Request::Kill { node } => {
                let joined = self.map.get_str(&format!("runtime.members.{node}.status")) == Some("joined");
                answer(member.with_control(|control| control.kill(NodeId(node), KILL_REASON, joined)))
            }
            Request::Shutdown { force } => answer(self.shut_down(now, member, force)),
            Request::Get { map, keys } => {
                let stats = self.statistics(member);
                let store = if map == MapName::Stats { &stats } else { &self.map };
                let found = |key: String| store.get(&key).map(typed).map(|value| (key, value));
                Answer::Keys(keys.into_iter().filter_map(found).collect())
            }
            Request::List { map, prefixes } => {
                let stats = self.statistics(member);
                let store = if map == MapName::Stats { &stats } else { &self.map };
                let wanted = |key: &str| prefixes.is_empty() || prefixes.iter().any(|p| key.starts_with(p));
                Answer::Keys(store.iter().filter(|(k, _)| wanted(k)).map(|(k, v)| (k.to_owned(), typed(v))).collect())
            }
            Request::Set { key, value } => {
                answer(untyped(&value).and_then(|value| self.write(member, &key, Some(value))))
            }
            Request::Delete { key } => answer(self.write(member, &key, None)),
            Request::ClearStats { what } => {
                self.clear_statistics(member, &what);
                Answer::Ok
            }
            Request::Watch => Answer::Ok,
            // A ring alone knows nothing of what runs above it.
            Request::Cluster(_) => Answer::Error(CsError::NotSupported.code()),
        }
    }

    /// Stops the node, unless a program says no. The tool has to try again until they have answered.
    fn shut_down(&mut self, now: Duration, member: &mut Member, force: bool) -> Result<(), CsError> {
        if let Some(error) = self.shutdown.filter(|_| !force) {
            self.shutdown.take_if(|error| *error != CsError::TryAgain);
            return Err(error);
        }
        let flag = if force { ShutdownFlag::Regardless } else { ShutdownFlag::Request };
        let is_asking =
            member.with_control(|control| control.try_shutdown(now, u64::MAX, flag).map(|()| control.is_asking()))?;
        self.shutdown = (is_asking && !force).then_some(CsError::TryAgain);
        self.shutdown.map_or(Ok(()), Err)
    }

    /// Keeps tools from changing what gives quorum. A node's services judge that by the configuration alone.
    #[cfg(feature = "node")]
    pub(crate) fn fix_votes(&mut self) {
        let keys =
            ["quorum.two_node", "quorum.expected_votes", "quorum.votes", "quorum.device.votes", "quorum.device.model"];
        keys.iter().for_each(|key| self.map.make_read_only(key));
    }

    /// Carries out what writing some keys causes [QG-2.16].
    fn key_was_set(&mut self, key: &str, member: &mut Member) {
        if key == "quorum.cancel_wait_for_all" {
            if self.map.get_u8(key).is_some_and(|v| v >= 1) {
                let _ = self.map.set(key, Value::U8(0));
                member.with_votes(|votes| votes.cancel_wait_for_all());
            }
        } else if key.starts_with("quorum.") {
            self.reread_quorum(member);
        }
    }

    fn addresses(&self, node: u32) -> Vec<String> {
        self.config.node(node).map(|n| n.addresses.values().map(ToString::to_string).collect()).unwrap_or_default()
    }

    fn quorum(&self, member: &Member) -> QuorumReport {
        let status = member.status();
        let node = self.config.local_node().id;
        let mut report = QuorumReport {
            provider: self.config.quorum.provider.clone(),
            node,
            ring: status.ring.ring.to_string(),
            quorate: status.quorate,
            members: Vec::new(),
            votes: None,
        };
        let Some(votes) = status.votes else { return report };
        let (ring, members) = votes.members();
        report.ring = ring.to_string();
        for id in members {
            let Ok(info) = votes.info(*id) else { continue };
            report.members.push(QuorumRow {
                node: id.0,
                votes: info.votes,
                name: self.config.node(id.0).and_then(|n| n.name.clone()),
                addresses: self.addresses(id.0),
                registered: info.flags.has(Flags::REGISTERED),
                alive: info.flags.has(Flags::ALIVE),
                casts: info.flags.has(Flags::CAST_VOTE),
                master_wins: info.flags.has(Flags::MASTER_WINS),
            });
        }
        if let Ok(info) = votes.info(NodeId(0)) {
            let flags = [
                (info.two_node, "2Node"),
                (info.quorate, "Quorate"),
                (info.wait_for_all, "WaitForAll"),
                (info.last_man_standing, "LastManStanding"),
                (info.auto_tie_breaker, "AutoTieBreaker"),
                (info.allow_downscale, "AllowDownscale"),
                (info.flags.has(Flags::REGISTERED), "Qdevice"),
            ];
            let any_registered = report.members.iter().any(|row| row.registered);
            report.votes = Some(VoteReport {
                expected: info.expected,
                highest: info.highest_expected,
                total: info.total,
                quorum: info.quorum,
                flags: flags.iter().filter(|(on, _)| *on).map(|(_, word)| (*word).to_owned()).collect(),
                device: any_registered.then_some(info.device),
                device_votes: info.device_votes,
                device_casts: info.flags.has(Flags::CAST_VOTE),
            });
        }
        report
    }

    fn groups(&self, member: &Member) -> Vec<GroupRow> {
        let row = |process: totem_core::groups::Process| GroupRow {
            group: to_hex(process.group.as_bytes()),
            pid: process.pid,
            node: process.node.0,
            addresses: self.addresses(process.node.0),
        };
        member.status().groups.listing().into_iter().map(row).collect()
    }

    fn links(&self, member: &Member) -> LinkReport {
        let config = &self.config;
        let own = config.local_node();
        let knet = config.totem.transport == Transport::Knet;
        let text = |address: Option<IpAddr>| address.map(|address| address.to_string()).unwrap_or_default();
        let link = |LinkState { number, connected, mtu, from, to, .. }| LinkRow {
            link: number,
            enabled: true,
            connected,
            mtu,
            from: text(from),
            to: text(to),
        };
        let row = |NodeStatus { node, reachable, links, .. }| NodeRow {
            node: node.0,
            reachable,
            links: links.into_iter().map(link).collect(),
        };
        let states = config.nodes.iter().filter_map(|node| NodeStatus::of(NodeId(node.id), member, config));
        let mut nodes: Vec<NodeRow> = states.map(row).collect();
        nodes.sort_by_key(|node| node.node);
        let word = |link: &totem_core::config::Link| if knet { link.knet_transport.clone() } else { String::new() };
        let links = config.links.iter().map(|link| (link.number, word(link))).collect();
        LinkReport { node: own.id, transport: config.totem.transport.name().to_owned(), nodes, links }
    }

    /// Notes that the ring was not served at the time `at` since 1970, for `span` [QG-7.1].
    pub(crate) fn note_pause(&mut self, at: Duration, span: Duration) {
        const KEPT: usize = 10;
        self.pauses.push_front((u64::try_from(at.as_millis()).unwrap_or(u64::MAX), span.as_secs_f32() * 1e3));
        self.pauses.truncate(KEPT);
    }

    /// Notes the longest iterations so far of the ring's loop and the services' loop.
    pub(crate) fn note_longest(&mut self, ring: Duration, services: Duration) {
        for (name, longest) in [("ring", ring), ("services", services)] {
            let _ = self.longest.set(&format!("stats.loop.{name}.longest"), Value::Float(longest.as_secs_f32() * 1e3));
        }
    }

    /// Links that came up or went down since the last check.
    pub fn link_events(&mut self, member: &Member) -> Vec<Event> {
        let Some(links) = member.status().links else { return Vec::new() };
        let mut events = Vec::new();
        for link in links.links() {
            let before = self.connected.insert((link.host.0, link.link), link.connected).unwrap_or(false);
            if before != link.connected {
                events.push(Event::Link { node: link.host.0, link: link.link, connected: link.connected });
            }
        }
        events
    }
}

impl KeyStore for ControlHandler {
    fn config(&self) -> &Config {
        &self.config
    }

    fn keys(&self) -> &Cmap {
        &self.map
    }

    fn write(&mut self, member: &mut Member, key: &str, value: Option<Value>) -> Result<(), CsError> {
        match value {
            Some(value) => self.map.client_set(key, value)?,
            None => self.map.client_remove(key)?,
        }
        self.key_was_set(key, member);
        Ok(())
    }

    fn take_changes(&mut self) -> Vec<KeyChange> {
        self.share_changes();
        self.for_clients.replace(Vec::new()).unwrap_or_default()
    }

    fn statistics(&self, member: &Member) -> Cmap {
        let mut map = crate::member::counters::of(member, &self.reset);
        for (number, (at, delay)) in self.pauses.iter().enumerate() {
            // Valid names.
            let _ = map.set(&format!("stats.schedmiss.{number}.timestamp"), Value::U64(*at));
            let _ = map.set(&format!("stats.schedmiss.{number}.delay"), Value::Float(*delay));
        }
        for (key, value) in self.longest.iter() {
            let _ = map.set(key, value.clone());
        }
        map
    }

    fn clear_statistics(&mut self, member: &Member, what: &str) {
        if what == "schedmiss" || what == "all" {
            self.pauses.clear();
        }
        let prefix = match what {
            "totem" => "stats.srp.",
            "knet" => "stats.knet.",
            "all" => "stats.",
            _ => return,
        };
        for (key, value) in crate::member::counters::of(member, &Cmap::default()).prefixed(prefix) {
            let _ = self.reset.set(key, value.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::config::{Host, Mode};
    use totem_core::member::Identity;
    use totem_core::quorum::Options;

    fn config(totem: &str, nodes: u32) -> Config {
        let node = |i| format!("node {{\nring0_addr: 10.0.0.{i}\nname: n{i}\nnodeid: {i}\n}}\n");
        let nodes: String = (1..=nodes).map(node).collect();
        let text = format!(
            "totem {{\nversion: 2\ntransport: udpu\n\
             {totem}}}\nquorum {{\nprovider: corosync_votequorum\n\
             }}\nnodelist {{\n{nodes}}}\n"
        );
        Config::read(&text, Mode::Strict, &Host::new("n1", [])).unwrap()
    }

    fn node() -> (ControlHandler, Member) {
        let config = config("", 2);
        let options = Options::at_start(&config.quorum, Roster::of(&config), 0, &mut Vec::new()).unwrap();
        let member_config = totem_core::member::Config::of(&config, Some(options));
        let mut member = Member::new(member_config, Identity::new(NodeId(1), 7), Duration::ZERO).unwrap();
        let mut handler = ControlHandler::new(config);
        while let Some(output) = member.poll_output() {
            handler.note(&output);
        }
        (handler, member)
    }

    #[test]
    fn keys_of_configuration_and_run_time() {
        let (mut handler, mut member) = node();
        let get = |handler: &mut ControlHandler, member: &mut Member, key: &str| {
            let request = Request::Get { map: MapName::Icmap, keys: vec![key.into()] };
            match handler.answer(Duration::ZERO, member, request) {
                Answer::Keys(found) => found.first().map(|(_, v)| v.value.clone()),
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(get(&mut handler, &mut member, "runtime.config.totem.token").as_deref(), Some("3000"));
        assert_eq!(get(&mut handler, &mut member, "runtime.votequorum.this_node_id").as_deref(), Some("1"));
        let value = TypedValue { kind: "u32".into(), value: "3".into() };
        let set = |key: &str| Request::Set { key: key.into(), value: value.clone() };
        assert_eq!(handler.answer(Duration::ZERO, &mut member, set("totem.version")), Answer::Error(11));
        assert_eq!(handler.answer(Duration::ZERO, &mut member, set("my.key")), Answer::Ok);
        assert_eq!(handler.events().len(), 1);
        assert_eq!(get(&mut handler, &mut member, "my.key").as_deref(), Some("3"));
        assert_eq!(get(&mut handler, &mut member, "nosuch"), None);
        assert_eq!(handler.answer(Duration::ZERO, &mut member, set("quorum.wait_for_all")), Answer::Error(11));
    }

    #[test]
    fn a_configuration_that_is_read_again_counts_at_once() {
        let (mut handler, mut member) = node();
        let new = config("token: 10000\n", 3);
        crate::keys::apply(&mut member, Duration::ZERO, &new, None).unwrap();
        handler.replace_config(new);
        let keys = vec!["runtime.config.totem.token".into()];
        let told = handler.answer(Duration::ZERO, &mut member, Request::Get { map: MapName::Icmap, keys });
        let Answer::Keys(told) = told else { panic!("{told:?}") };
        assert_eq!(told[0].1.value, "10650", "with the share of the third node");
        assert_eq!(member.config().ring.timers.token, Duration::from_millis(10650));
        assert_eq!(member.config().peers.len(), 3);
    }

    #[test]
    fn errors_have_the_codes_of_corosync() {
        let (mut handler, mut member) = node();
        let mut ask = |request| handler.answer(Duration::ZERO, &mut member, request);
        assert_eq!(ask(Request::Kill { node: 9 }), Answer::Error(12));
        assert_eq!(ask(Request::SetVotes { node: 9, votes: 1 }), Answer::Error(17));
        assert_eq!(ask(Request::UnregisterDevice), Answer::Error(12));
        assert_eq!(ask(Request::Addresses { node: 2 }), Answer::Addresses(vec!["10.0.0.2".into()]));
        assert_eq!(ask(Request::Addresses { node: 3 }), Answer::Error(12));
        let Answer::Quorum(report) = ask(Request::Quorum) else { panic!("no report") };
        assert!(!report.quorate);
        assert_eq!(report.votes.unwrap().expected, 2);
    }
}
