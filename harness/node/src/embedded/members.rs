//! Adds or removes one member with the [push](crate::admin) that changes `corosync.conf` on real nodes.
//!
//! A [`List`] stands for that file. Only a committed list is stored, so a restart rolls back as an undo record would.

use super::Outcome;
use crate::admin::{
    self, Content, File, Host, LastReload, Push, PushError, PushOutput, RingStatus, Server, ServerOutput, Storage,
    Validated,
};
use crate::config::builder::Listed;
use crate::storage::MEMBERS_FILE;
use crate::{Node, NodeConfig, NodeError, Obstacle, RequestError, Stored};
use bytes::Bytes;
use policy_core::Cluster;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;
use totem_core::config::Config;
use totem_core::member::NodeList;
use totem_core::ring::Guarantee;

const PATH: &str = "/members";

pub(super) enum MemberChange {
    Add(Listed),
    Remove(String),
}

impl MemberChange {
    pub(super) fn removed(&self) -> Option<&str> {
        if let MemberChange::Remove(name) = self { Some(name) } else { None }
    }
}

#[derive(Serialize, Deserialize)]
struct List {
    members: Vec<Listed>,
    /// The member that was added or removed.
    changed: String,
}

impl List {
    fn read(content: &Content) -> io::Result<List> {
        serde_json::from_slice(&content.bytes).map_err(|_| io::Error::other("an embedded node has no corosync.conf"))
    }

    fn content(&self) -> Content {
        serde_json::to_vec(self).expect("texts and numbers").into()
    }

    fn others<'a>(&self, members: &'a [Listed]) -> BTreeSet<&'a Listed> {
        members.iter().filter(|(_, name, _)| !name.eq_ignore_ascii_case(&self.changed)).collect()
    }
}

/// The configuration with the stored members, if there are any.
pub(super) fn restore(config: NodeConfig, stored: &Stored) -> Result<NodeConfig, NodeError> {
    let unreadable = |_| NodeError::UnreadableValue(super::storage::RING.to_owned());
    match stored.file::<Option<Vec<Listed>>>(MEMBERS_FILE).map_err(unreadable)? {
        Some(members) => config.with_members(&members).map_err(|error| NodeError::Corosync(error.to_string())),
        None => Ok(config),
    }
}

/// Whether the CIB has an entry for this node.
pub(super) fn is_configured(node: &Node, name: &str) -> bool {
    let cib = node.cib();
    let mut entries = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
    entries.any(|entry| cib.attr(entry, "uname").is_some_and(|uname| uname.eq_ignore_ascii_case(name)))
}

/// The versions of the list.
struct Files {
    committed: Content,
    written: Content,
    in_use: Content,
}

pub(super) struct Members {
    server: Server,
    files: Files,
    unsent: VecDeque<Bytes>,
    push: Option<Push>,
    pushes: u64,
    outcome: Option<Outcome>,
}

impl Members {
    pub(super) fn new(node: &mut Node) -> Members {
        node.ring.member.join(admin::group()).expect("a member joins once");
        let config = node.services.config();
        let list = List { members: config.members().unwrap_or_default(), changed: String::new() }.content();
        let files = Files { committed: list.clone(), written: list.clone(), in_use: list };
        let server = Server::new(config.id, config.seed);
        Members { server, files, unsent: VecDeque::new(), push: None, pushes: 0, outcome: None }
    }

    pub(super) fn begin(&mut self, now: Duration, node: &mut Node, change: MemberChange) -> Result<(), RequestError> {
        let list = new_list(now, node, change)?;
        self.pushes += 1;
        let id = node.services.config().seed.wrapping_add(self.pushes);
        // A member is added before it has ever had quorum, and removed when it is known to be down.
        self.push = Some(Push::conf(id, list.content(), &[], false).assuming_stopped_nodes());
        self.advance(now, node);
        Ok(())
    }

    pub(super) fn handle_message(&mut self, now: Duration, node: &mut Node, from: u32, message: &[u8]) {
        self.server.handle_message(now, &mut Machine { now, node, files: &mut self.files }, from, message);
    }

    /// Handles timers, and passes outputs between the push, the server and the ring.
    pub(super) fn advance(&mut self, now: Duration, node: &mut Node) {
        let machine = &mut Machine { now, node, files: &mut self.files };
        if self.server.poll_timeout().is_some_and(|at| at <= now) {
            self.server.handle_timeout(now, machine);
        }
        self.push.iter_mut().for_each(|push| push.handle_timeout(now));
        loop {
            match (self.server.poll_output(), &mut self.push) {
                (Some(ServerOutput::Multicast(message)), _) => self.unsent.push_back(message.into()),
                (Some(ServerOutput::Reply(_, responses)), Some(push)) => push.handle_reply(now, Ok(responses)),
                (Some(ServerOutput::Reply(..)), None) => {}
                (None, None) => break,
                (None, Some(push)) => match push.poll_output() {
                    Some(PushOutput::Call(nodes, request)) => {
                        if let Err(error) = self.server.handle_call(now, machine, &nodes, request) {
                            push.handle_reply(now, Err(io::Error::other(error).into()));
                        }
                    }
                    Some(PushOutput::Done(result)) => {
                        self.outcome = Some(result.map_or_else(failure, |_| Outcome::Stored));
                        self.push = None;
                    }
                    None => break,
                },
            }
        }
        // The response to a commit says that the list is durable.
        while let Some(message) = self.unsent.front().filter(|_| node.services.has_stored(MEMBERS_FILE))
            && node.ring.member.send(&admin::group(), message.clone(), Guarantee::Agreed).is_ok()
        {
            self.unsent.pop_front();
            node.pump(now);
        }
    }

    pub(super) fn poll_outcome(&mut self) -> Option<Outcome> {
        self.outcome.take()
    }

    pub(super) fn poll_timeout(&self) -> Option<Duration> {
        self.server.poll_timeout().into_iter().chain(self.push.as_ref().and_then(Push::poll_timeout)).min()
    }
}

fn failure(error: PushError) -> Outcome {
    let cause = match error {
        PushError::InDoubt(_) | PushError::RollbackPending { .. } => return Outcome::Unknown,
        PushError::Rejected(cause) | PushError::RolledBack { cause, .. } => *cause,
        cause => cause,
    };
    Outcome::Refused(RequestError::NotNow(match cause {
        PushError::Unsupported(mut names) if !names.is_empty() => Obstacle::NotJoined(names.remove(0)),
        cause => Obstacle::MemberChange(cause.to_string().replace(" (or use --force)", "")),
    }))
}

/// The list after a change, if it is safe to make that now.
fn new_list(now: Duration, node: &Node, change: MemberChange) -> Result<List, RequestError> {
    let services = &node.services;
    let mut members = services.config().members().ok_or(RequestError::FixedMembers)?;
    if !services.is_quorate() {
        return Err(RequestError::NoQuorum);
    }
    let is_present = |id: u16| services.members().contains(&id.into());
    let changed = match change {
        MemberChange::Add(new) => {
            members.retain(|member| *member != new);
            // It would keep its list, and could never meet the new member.
            if let Some((_, name, _)) = members.iter().find(|(id, ..)| !is_present(*id)) {
                return Err(Obstacle::Absent(name.clone()).into());
            }
            members.push(new.clone());
            new.1
        }
        MemberChange::Remove(name) => {
            members.retain(|(_, other, _)| !other.eq_ignore_ascii_case(&name));
            services.check_down(now, &name)?;
            // It may have run before its entry was stored. The coordinator adds one, and fences it.
            let is_unseen = services.unseen().iter().any(|&id| services.name_of(id) == name);
            if !services.last_context().has_coordinator() || (is_unseen && !is_configured(node, &name)) {
                return Err(Obstacle::Starting(name).into());
            }
            let (cib, calendar) = (node.cib(), services.config().epoch + now);
            if cib.path(cib.root(), &["configuration", "resources"]).and_then(|all| cib.find_id(all, &name)).is_some() {
                return Err(RequestError::NotAMember(name));
            }
            if is_configured(node, &name) {
                Cluster::reconfigured(cib, calendar, |cluster| cluster.remove(&name))
                    .map_err(|error| Obstacle::InUse(error.to_string()))?;
            }
            name
        }
    };
    if services.config().members().is_some_and(|old| old.len() == 1) && members.len() > 1 {
        return Err(RequestError::SingleMember);
    }
    services.config().with_members(&members)?;
    members.sort();
    Ok(List { members, changed })
}

struct Machine<'a> {
    now: Duration,
    node: &'a mut Node,
    files: &'a mut Files,
}

impl Storage for Machine<'_> {
    fn conf_path(&self) -> &Path {
        Path::new(PATH)
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        Ok(path.to_owned())
    }

    fn read(&self, path: &Path) -> io::Result<File> {
        let file = File::default().with(self.files.written.clone());
        if path == self.conf_path() { Ok(file) } else { Err(io::ErrorKind::NotFound.into()) }
    }

    fn is_private(&self, _: &File) -> bool {
        false
    }

    /// The copies that a real node keeps beside its file are not needed.
    fn write(&mut self, path: &Path, file: &File) -> io::Result<()> {
        if path == self.conf_path() {
            self.files.written = file.content.clone();
        }
        Ok(())
    }

    fn install(&mut self, _: &Path, _: &File) -> io::Result<Option<String>> {
        Err(io::Error::other("an embedded node has no files"))
    }

    fn write_undo_record(&mut self, _: &File) -> io::Result<()> {
        Ok(())
    }

    /// Ends a commit or a rollback.
    fn remove_undo_record(&mut self) -> io::Result<()> {
        if self.files.written != self.files.committed {
            self.node.services.store_file(MEMBERS_FILE, &List::read(&self.files.written)?.members);
            self.files.committed = self.files.written.clone();
        }
        Ok(())
    }
}

impl Host for Machine<'_> {
    fn storage(&mut self) -> &mut dyn Storage {
        self
    }

    fn ring(&self) -> io::Result<RingStatus> {
        Ok(RingStatus::of(self.node.member(), &self.node.services.config().totem))
    }

    fn has_stale_key(&self, _: &RingStatus) -> bool {
        false
    }

    fn validate(&self, conf: &Content) -> io::Result<Validated> {
        let (new, config) = (List::read(conf)?, self.node.services.config());
        let own = config.members().ok_or_else(|| io::Error::other(RequestError::FixedMembers))?;
        // Quorums are sure to overlap only if the lists differ by one member. Removals that this node has missed were
        // such steps: they have deleted the entries, too.
        let (old, others) = (new.others(&own), new.others(&new.members));
        let was_removed = |member: &Listed| {
            old.contains(member)
                && !is_configured(self.node, &member.1)
                && self.node.services.check_down(self.now, &member.1).is_ok()
        };
        if let Some((_, name, _)) = old.symmetric_difference(&others).find(|member| !was_removed(member)) {
            return Err(io::Error::other(format!("the members disagree about {name}: add or remove it again")));
        }
        Ok(Validated::new(config.with_members(&new.members).map_err(io::Error::other)?.totem, Vec::new(), Vec::new()))
    }

    fn read_key(&self, _: &Config) -> io::Result<Option<Content>> {
        Ok(None)
    }

    fn prepare(&mut self, _: Config, key: Option<Content>) -> io::Result<()> {
        key.map_or(Ok(()), |_| Err(io::Error::other("an embedded node has no key file")))
    }

    fn reload(&mut self) -> io::Result<()> {
        let (now, node, list) = (self.now, &mut *self.node, List::read(&self.files.written)?);
        let is_removal = list.members.iter().all(|(_, name, _)| !name.eq_ignore_ascii_case(&list.changed));
        // It may have come back since the change began. A rollback must not fail.
        if is_removal && self.files.written != self.files.committed {
            node.services.check_down(now, &list.changed).map_err(io::Error::other)?;
        }
        let NodeConfig { totem, ports, .. } =
            node.services.config().with_members(&list.members).map_err(io::Error::other)?;
        let member = &mut node.ring.member;
        member.with_links(now, |links| links.set_ports(ports.clone()));
        // Before the reload, which keeps the ports of the members that it knows.
        member.introduce(NodeList::of(&totem, &ports));
        member.reconfigure(now, &totem).map_err(io::Error::other)?;
        node.services.set_ports(ports);
        node.reconfigure(&totem);
        self.files.in_use = self.files.written.clone();
        node.pump(now);
        Ok(())
    }

    fn last_reload(&self) -> io::Result<LastReload> {
        Ok(LastReload::new(self.files.in_use.clone(), Vec::new(), None))
    }

    fn log(&mut self, line: String) {
        self.node.services.warn(line.replace("corosync.conf", "a list of members"));
    }
}
