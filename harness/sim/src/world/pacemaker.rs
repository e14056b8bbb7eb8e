//! Nodes that emulate Pacemaker 2.1.5.
//!
//! Such a node has Metronome's state machines, but speaks only Pacemaker's protocol, from its start and with that
//! release's feature set. Where a real one would not understand a message, or wait forever, [`ProtocolChecker`] ends
//! the run. It reads the messages by itself, not with the nodes' codec.

use crate::NodeIx;
use cib_core::cib::peer::{self, FEATURE_SET, HIGHEST_SCHEMA};
use cib_core::cib::{Cib, Operation};
use cib_core::schema;
use cib_core::xml::{Document, XmlNode};
use harness_node::NodeConfig;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use totem_core::member::Output;

/// The number of Pacemaker's protocol among the message formats.
pub(crate) const FORMAT: u32 = 0;

/// How long a question may stay unanswered while the ring and its groups stay as they are.
const REPLY_TIMEOUT: Duration = Duration::from_secs(30);

/// The tasks of controllers, attribute managers and fencers that Pacemaker 2.1.5 knows.
const CONTROLLERS: &str = "vote no-vote hello noop join_announce join_offer join_request join_ack_nack join_confirm \
    req_shutdown do_shutdown throttle lrm_invoke lrm_delete lrm_fail probe_again clear_failcount remote_state \
    maintenance_nodes rm_node_cache ping";
const ATTRIBUTES: &str = "vote no-vote update update-both update-delay clear-failure peer-remove sync sync-response";
const FENCERS: &str = "poke st_query st_fence st_notify st_relay st_timeout_update st_fence_history rm_node_cache";

/// Whether a node with this configuration emulates Pacemaker.
pub(crate) fn is_installed(config: &NodeConfig) -> bool {
    *config.formats.end() == FORMAT
}

/// Gives a node that starts Pacemaker's feature set, and its empty document if it has no other.
pub(crate) fn emulate(config: &mut NodeConfig) {
    config.feature_set = FEATURE_SET.parse().expect("infallible");
    config.initial_cib.get_or_insert_with(|| Cib::empty_as_peer().write());
}

/// Invariant 12: a Pacemaker understands every message, and gets an answer to its offers, pings and requests for a
/// copy.
#[derive(Clone, Debug, Default)]
pub(crate) struct ProtocolChecker {
    listeners: BTreeMap<NodeIx, Listener>,
}

/// What one Pacemaker has seen.
#[derive(Clone, Debug, Default)]
struct Listener {
    /// The ids of the nodes in each of its groups.
    groups: BTreeMap<Vec<u8>, BTreeSet<u32>>,
    /// What it has asked of which node, and since when.
    open: BTreeMap<(Question, u32), Duration>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Question {
    Offer,
    Ping,
    Sync,
}

/// The ids and names of all nodes.
pub(crate) type Names<'a> = &'a [(u32, &'a str)];

impl ProtocolChecker {
    /// Checks an output of the ring member of the Pacemaker node `at`. Returns the violation, if any.
    pub(crate) fn on_event(&mut self, now: Duration, at: NodeIx, names: Names<'_>, output: &Output) -> Option<String> {
        let listener = self.listeners.entry(at).or_default();
        match output {
            Output::Configuration(_) => listener.open.clear(),
            Output::Group(change) => {
                listener
                    .groups
                    .insert(change.group.as_bytes().to_vec(), change.members.iter().map(|m| m.node.0).collect());
                listener.open.retain(|(_, of), _| change.left.iter().all(|process| process.node.0 != *of));
            }
            // Only the node that plays Pacemaker is in this group, for its simulated watchdog.
            Output::Message { group, .. } if group.as_bytes() == b"metronome-leases" => {}
            Output::Message { group, from, payload, .. } => {
                let sender = names.iter().find(|(id, _)| *id == from.0).map_or("", |(_, name)| name);
                let checked = read(payload, sender).and_then(|message| {
                    let Some((to, doc)) = message else { return Ok(()) };
                    let to = names.iter().find(|(_, name)| *name == to).map(|(id, _)| *id);
                    listener.follow(now, names[at].0, (from.0, to), group.as_bytes(), &doc);
                    validate(group.as_bytes(), &doc)
                });
                return checked
                    .err()
                    .map(|why| format!("Pacemaker on {} does not understand {sender}: {why}", names[at].1));
            }
            _ => {}
        }
        None
    }

    /// A question that has waited too long, and the id of the node that owes the answer.
    pub(crate) fn overdue(&self, now: Duration, at: NodeIx) -> Option<(&'static str, u32)> {
        let (&(question, of), _) =
            self.listeners.get(&at)?.open.iter().find(|(_, since)| now > **since + REPLY_TIMEOUT)?;
        let question = match question {
            Question::Offer => "join_offer",
            Question::Ping => "ping",
            Question::Sync => "cib_sync",
        };
        Some((question, of))
    }

    /// Restarts the timeouts after a machine was paused.
    pub(crate) fn restart_timeouts(&mut self, now: Duration) {
        self.listeners.values_mut().flat_map(|listener| listener.open.values_mut()).for_each(|since| *since = now);
    }

    /// A node's software has ended.
    pub(crate) fn down(&mut self, at: NodeIx) {
        self.listeners.remove(&at);
    }
}

impl Listener {
    /// Notes the questions of the node `me`, and the answers of all.
    fn follow(&mut self, now: Duration, me: u32, (from, to): (u32, Option<u32>), group: &[u8], doc: &Document) {
        let field = |name| doc.attr(doc.root(), name);
        let (question, is_answer) = match (field("crm_task").or(field("cib_op")), group) {
            // An election, and a node that leaves, end the offers of the coordinator before. Old offers stay open:
            // a node that ignores them calls an election itself after `dc-deadtime`.
            (Some("vote" | "req_shutdown"), b"crmd\0") => {
                return self
                    .open
                    .retain(|(open, _), since| *open != Question::Offer || now > *since + REPLY_TIMEOUT / 2);
            }
            (Some("join_offer"), _) => (Question::Offer, false),
            (Some("join_request"), _) => (Question::Offer, true),
            (Some("ping"), b"cib\0") => (Question::Ping, field("cib_isreplyto").is_some()),
            (Some("cib_sync"), _) if field("cib_isreplyto").is_none() => (Question::Sync, false),
            (Some("cib_replace"), _) if field("original_cib_op") == Some("cib_sync") => (Question::Sync, true),
            _ => return,
        };
        if is_answer {
            self.open.remove(&(question, from));
        } else if from == me {
            let members = self.groups.get(group).into_iter().flatten();
            for &asked in members.filter(|&&id| id != me && to.is_none_or(|to| to == id)) {
                self.open.entry((question, asked)).or_insert(now);
            }
        }
    }
}

/// Why Pacemaker 2.1.5 would not understand a message.
#[derive(Debug, PartialEq, thiserror::Error)]
enum ProtocolError {
    #[error("a frame is truncated")]
    Truncated,
    #[error("a frame has a wrong length or sender")]
    Header,
    #[error("a payload has the wrong length")]
    TextLength,
    #[error("a newer protocol for attributes")]
    AttributeProtocol,
    #[error("an offer with a newer feature set")]
    FeatureSet,
    #[error("a copy with a wrong digest")]
    Digest,
    #[error("the task '{0}'")]
    Task(String),
    #[error("the operation '{0}'")]
    Operation(String),
    #[error("cib_update in {0}")]
    UnexpectedUpdate(String),
    #[error("<{element} {name}=\"{value}\">")]
    Attribute { element: String, name: String, value: String },
    #[error(transparent)]
    Xml(#[from] cib_core::xml::XmlError),
}

/// The name of the receiver, and the element of a frame [PP-2]; `None` if it is compressed.
fn read<'b>(frame: &'b [u8], sender: &str) -> Result<Option<(&'b str, Document)>, ProtocolError> {
    let (head, text) = frame.split_at_checked(592).ok_or(ProtocolError::Truncated)?;
    let number = |at: usize| u32::from_le_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]) as usize;
    let name = |at: usize| head.get(at + 20..at + 20 + number(at + 16)).and_then(|name| str::from_utf8(name).ok());
    if number(8) != frame.len() || name(308) != Some(sender) {
        return Err(ProtocolError::Header);
    }
    if number(28) != 0 {
        return Ok(None);
    }
    let text = text.strip_suffix(&[0]).filter(|_| number(584) == text.len()).ok_or(ProtocolError::TextLength)?;
    let doc = Document::parse(&String::from_utf8_lossy(text))?;
    Ok(Some((name(32).unwrap_or_default(), doc)))
}

/// # Errors
/// What in a message is beyond release 2.1.5.
fn validate(group: &[u8], doc: &Document) -> Result<(), ProtocolError> {
    let field = |name| doc.attr(doc.root(), name);
    let among = |known: &str, task: Option<&str>| match task.unwrap_or_default() {
        task if known.split_whitespace().any(|word| word == task) => Ok(()),
        task => Err(ProtocolError::Task(task.to_owned())),
    };
    match group {
        b"cib\0" => validate_manager(doc)?,
        b"crmd\0" => among(CONTROLLERS, field("crm_task"))?,
        b"attrd\0" if field("attr_version").is_some_and(|version| version != "4") => {
            return Err(ProtocolError::AttributeProtocol);
        }
        b"attrd\0" => among(ATTRIBUTES, field("task").or(field("crm_task")))?,
        _ => among(FENCERS, field("st_op"))?,
    }
    // It could not join such a coordinator [PP-10.1].
    if field("crm_task") == Some("join_offer") && field("crm_feature_set").is_some_and(is_newer) {
        return Err(ProtocolError::FeatureSet);
    }
    doc.descendants(doc.root()).try_for_each(|n| validate_element(doc, n))
}

fn validate_manager(doc: &Document) -> Result<(), ProtocolError> {
    let field = |name| doc.attr(doc.root(), name);
    let name = field("cib_op").unwrap_or_default();
    let input = doc.child(doc.root(), "cib_calldata").and_then(|data| doc.children(data).next());
    match Operation::from_wire_name(name) {
        None | Some(Operation::Commit | Operation::Schemas) => Err(ProtocolError::Operation(name.to_owned())),
        Some(Operation::Replace)
            if field("digest").zip(input).is_some_and(|(claimed, n)| claimed != peer::digest(doc, n)) =>
        {
            Err(ProtocolError::Digest)
        }
        Some(operation) if operation != Operation::Replace && field("cib_update").is_some() => {
            Err(ProtocolError::UnexpectedUpdate(name.to_owned()))
        }
        Some(_) => Ok(()),
    }
}

fn validate_element(doc: &Document, n: XmlNode) -> Result<(), ProtocolError> {
    let is_time = |value: &str| value.parse::<u64>().is_ok_and(|number| number > 1);
    let is_beyond = |&(name, value): &(&str, &str)| match (doc.name(n), name) {
        ("cib", "crm_feature_set") => is_newer(value),
        ("cib", "validate-with") => value != "none" && schema::index(value) > schema::index(HIGHEST_SCHEMA),
        ("node_state", "in_ccm" | "crmd") => is_time(value),
        _ => false,
    };
    let Some((name, value)) = doc.attrs(n).find(is_beyond) else { return Ok(()) };
    Err(ProtocolError::Attribute { element: doc.name(n).to_owned(), name: name.to_owned(), value: value.to_owned() })
}

fn is_newer(feature_set: &str) -> bool {
    let numbers = |text: &str| text.split('.').map(|number| number.parse().unwrap_or(0)).collect::<Vec<u32>>();
    numbers(feature_set) > numbers(FEATURE_SET)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn doc(text: &str) -> Document {
        Document::parse(text).unwrap()
    }

    #[test]
    fn what_came_after_its_release_is_not_understood() {
        let manager = |fields: &str, input: &str| format!("<c {fields}><cib_calldata>{input}</cib_calldata></c>");
        let merge = |input| manager("cib_op='cib_modify'", input);
        assert_eq!(validate(b"cib\0", &doc(&merge("<node_state in_ccm='true' crmd='online'/>"))), Ok(()));
        for (group, message) in [
            ("cib\0", manager("cib_op='cib_commit_transact'", "")),
            ("cib\0", manager("cib_op='cib_modify' cib_update='true'", "")),
            ("cib\0", manager("cib_op='cib_replace' digest='0'", "<cib/>")),
            ("cib\0", merge("<cib crm_feature_set='3.20.5'/>")),
            ("cib\0", merge("<cib validate-with='pacemaker-3.10'/>")),
            ("cib\0", merge("<node_state in_ccm='1767225600'/>")),
            ("crmd\0", "<r crm_task='join_offer' crm_feature_set='3.17.0'/>".into()),
            ("attrd\0", "<a task='update' attr_version='7'/>".into()),
            ("stonith-ng\0", "<s st_op='st_other'/>".into()),
        ] {
            assert!(validate(group.as_bytes(), &doc(&message)).is_err(), "{message}");
        }
    }

    #[test]
    fn a_run_ends_at_a_copy_that_is_too_new() {
        let too_new =
            Cib::empty_as_peer().write().replace(HIGHEST_SCHEMA, schema::HIGHEST).replace(" epoch=\"0", " epoch=\"9");
        let cluster = crate::Simulation::builder(1).nodes(&["a", "b"]).pacemaker("a").pacemaker("b");
        let mut simulation = cluster.stored_cib("a", &too_new).build().unwrap();
        simulation.run_until(Duration::from_secs(60));
        let violation = &simulation.violations()[0];
        assert_eq!(violation.invariant, 12);
        assert!(
            violation.text.ends_with(r#"does not understand a: <cib validate-with="pacemaker-4.0">"#),
            "{violation:?}"
        );
    }

    #[test]
    fn a_question_is_open_until_each_member_has_answered() {
        let mut protocol_checker = ProtocolChecker::default();
        let mut on_event = |from, text: &str| {
            let listener = protocol_checker.listeners.entry(0).or_default();
            listener.groups.insert(b"cib\0".to_vec(), [1, 2, 3].into());
            listener.follow(Duration::ZERO, 1, (from, None), b"cib\0", &doc(text));
            assert_eq!(protocol_checker.overdue(REPLY_TIMEOUT, 0), None);
            protocol_checker.overdue(REPLY_TIMEOUT * 2, 0)
        };
        let answer = "<r cib_op='ping' cib_isreplyto='a'/>";
        assert_eq!(on_event(1, "<ping cib_op='ping'/>"), Some(("ping", 2)));
        assert_eq!(on_event(2, answer), Some(("ping", 3)));
        assert_eq!(on_event(3, answer), None);
    }
}
