//! The messages between controllers ([PP-3] to [PP-5], [CT-1.4]).

use super::element::{Draft, Element};
use super::{Codec, Dialect, Group, Heard, Outgoing, Scene, Unreadable, action};
use crate::cib::agent_in;
use crate::wire::Envelope;
use bytes::Bytes;
use cib_core::xml::{Document, Style};
use policy_core::coordinator::controller::{
    Ballot, Clearing, Deletion, FeatureSet, Generation, Message, Receiver, RemoteNode, Report, State, op_digest,
    op_status,
};
use policy_core::coordinator::transition::LoadMode;
use policy_core::scheduler::graph::{Action, ElementKind, Place, Primitive};
use std::time::Duration;

/// The numbers of load modes ([CT-5.7]).
const LOADS: [(LoadMode, u32); 5] = [
    (LoadMode::Negligible, 0),
    (LoadMode::Low, 1),
    (LoadMode::Medium, 16),
    (LoadMode::High, 256),
    (LoadMode::Extreme, 4096),
];

/// The transition key in a request of a tool ([PP-5.6]).
const TOOL_KEY: &str = "1:0:0:xxxxxxxx-xrsc-opxx-xcrm-resourcexxxx";

/// A request of a tool on another node.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Tool {
    /// What it wants.
    pub asked: Asked,
    /// The user who runs it.
    pub user: Option<String>,
    node: String,
    /// The tool's id, and the part of this node that it has addressed.
    systems: (String, String),
    task: String,
    reference: String,
    key: String,
}

/// What a tool wants.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Asked {
    /// The state of this controller, or of the coordinator if that is this one.
    State {
        /// Only the coordinator answers.
        of_dc: bool,
    },
    /// To delete a history ([CT-6.7], [CT-6.9]).
    Deletion(Deletion),
    /// To record a failure ([CT-6.8]).
    Failure {
        /// Of this resource.
        resource: Primitive,
        /// On this remote node, or on the receiver itself.
        remote: Option<String>,
    },
}

impl Codec {
    /// The envelope of a request ([PP-3.1]). `systems` are the sending and the receiving part.
    fn envelope(&mut self, task: &str, systems: (&str, &str), to: Option<&str>, scene: Scene<'_>) -> Draft {
        self.references = self.references.wrapping_add(1);
        let reference = format!("{task}-{}-{}-{}", systems.0, scene.clock, self.references);
        self.head(Dialect::of(self.release).request, "request", &reference, task, systems).maybe("crm_host_to", to)
    }

    fn head(&self, name: &str, kind: &str, reference: &str, task: &str, (from, to): (&str, &str)) -> Draft {
        Draft::new(name)
            .with("origin", "metronome")
            .with("t", "crmd")
            .with("version", &self.feature_set)
            .with("subt", kind)
            .with("reference", reference)
            .with("crm_task", task)
            .with("crm_sys_to", to)
            .with("crm_sys_from", from)
    }

    /// A vote, or with `to` the answer to one. Attribute managers use the same ([PP-3.4]).
    pub(super) fn encode_ballot(
        &mut self,
        (group, system): (Group, &str),
        to: Option<&str>,
        ballot: &Ballot,
        scene: Scene<'_>,
    ) -> Outgoing {
        let task = if ballot.age.is_some() { "vote" } else { "no-vote" };
        let text = self
            .envelope(task, (system, system), to, scene)
            .with("t", system)
            .with("version", &ballot.feature_set)
            .with("election-owner", ballot.owner)
            .with("election-id", ballot.round)
            .maybe("election-age-sec", ballot.age.map(|age| age.as_secs()))
            .maybe("election-age-nano-sec", ballot.age.map(|age| age.subsec_micros()));
        Outgoing { kind: Some(group.kind(self.release)), ..Outgoing::to(to, text) }
    }

    pub(super) fn encode_controller(&mut self, to: Receiver, message: &Message, scene: Scene<'_>) -> Option<Outgoing> {
        let to = match to {
            Receiver::Node(id) => Some(scene.names.get(&id)?.as_str()),
            Receiver::All | Receiver::Dc => None,
        };
        let holder = self.release.is_version_3.then(|| self.name.clone());
        let mut request = |task, from, system| self.envelope(task, (from, system), to, scene);
        let text = match message {
            Message::Vote(ballot) | Message::NoVote(ballot) => {
                return Some(self.encode_ballot((Group::Controllers, "crmd"), to, ballot, scene));
            }
            Message::Hello => request("hello", "crmd", "crmd"),
            Message::Noop { from_dc } => request("noop", if *from_dc { "dc" } else { "crmd" }, "crmd"),
            Message::JoinAnnounce => request("join_announce", "crmd", "dc"),
            Message::JoinOffer { join, dc_leaving, feature_set } => request("join_offer", "dc", "crmd")
                .with("join_id", join)
                .with("dc-leaving", dc_leaving)
                .with("crm_feature_set", feature_set),
            Message::JoinRequest { join, feature_set, generation } => {
                let tuple = Draft::of_root("generation_tuple", scene.cib)
                    .maybe("admin_epoch", generation.map(|version| version.admin_epoch))
                    .maybe("epoch", generation.map(|version| version.epoch))
                    .maybe("num_updates", generation.map(|version| version.num_updates));
                let text = request("join_request", "crmd", "dc").with("join_id", join);
                text.with("crm_feature_set", feature_set).payload("crm_xml", &tuple.0)
            }
            Message::JoinResult { join, accepted, dc_leaving, .. } => request("join_ack_nack", "dc", "crmd")
                .with("join_id", join)
                .with("dc-leaving", dc_leaving)
                .with("join_ack_nack", accepted),
            Message::JoinConfirm { join, node_state } => {
                let state = Document::parse(node_state).ok()?;
                request("join_confirm", "crmd", "dc").with("join_id", join).payload("crm_xml", &state)
            }
            Message::ShutdownRequest => request("req_shutdown", "crmd", "crmd"),
            Message::Throttle { mode, max } => {
                let (_, number) = LOADS.into_iter().find(|(known, _)| known == mode)?;
                request("throttle", "crmd", "crmd").with("crm-limit-mode", number).with("crm-limit-max", max)
            }
            Message::RemoteState(node) => {
                let text = request("remote_state", "crmd", if holder.is_some() { "crmd" } else { "dc" });
                text.with("id", &node.name).with("in_ccm", node.member).maybe("connection_host", holder)
            }
            Message::ForgetNode { id, name } => {
                request("rm_node_cache", "crmd", "crmd").maybe("id", *id).maybe("uname", name.as_ref())
            }
            // Nobody waits for the end of a clearing.
            Message::Result { operation_key, .. } if operation_key.ends_with("_clear_failcount_0") => return None,
            Message::Result { place, resource, key, operation_key, report } => {
                let envelope = request("lrm_invoke", "lrmd", "tengine");
                envelope.payload("crm_xml", &self.result(place, resource, key, operation_key, report).0)
            }
            Message::Invoke { action, key, feature_set } => {
                return Some(self.encode_action(to, action, key, feature_set, scene));
            }
            Message::DoShutdown
            | Message::ClearFailures(_)
            | Message::MaintenanceNodes(_)
            | Message::FailResource { .. }
            | Message::DeleteHistory(_) => return self.encode_order(to, message, scene),
        };
        Some(Outgoing::to(to, text))
    }

    /// An action of a graph ([CT-5.6]). Only the operations of resources go to the executor.
    fn encode_action(
        &mut self,
        to: Option<&str>,
        action: &Action,
        key: &str,
        feature_set: &str,
        scene: Scene<'_>,
    ) -> Outgoing {
        if action.element.kind == ElementKind::Resource {
            let payload = action::write(action, Some(key), feature_set);
            let text = self.envelope("lrm_invoke", ("tengine", "lrmd"), to, scene).payload("crm_xml", &payload.0);
            return Outgoing { kind: Some(Dialect::of(self.release).executor), ..Outgoing::to(to, text) };
        }
        let text = self.envelope(&action.element.operation, ("tengine", "crmd"), to, scene);
        let text = text.maybe("transition-key", Some(key).filter(|key| !key.is_empty()));
        Outgoing::to(to, text.payload("crm_xml", &action::write(action, None, feature_set).0))
    }

    /// An order that has no action of its own here, and that Pacemaker sends as one.
    fn encode_order(&mut self, to: Option<&str>, message: &Message, scene: Scene<'_>) -> Option<Outgoing> {
        let feature_set = self.feature_set.to_string();
        let order = |kind, task: &str, place: Option<&Place>, resource: Option<Primitive>, key: &str| {
            let name = resource.as_ref().map_or_else(|| task.to_owned(), |r| format!("{}_{task}_0", r.id));
            let mut action =
                Action::new(key.split(':').next().and_then(|id| id.parse().ok()).unwrap_or(0), kind, task, &name);
            let receiver = to.map(|name| place_of(name, scene));
            action.element.node = place.cloned().or(receiver);
            action.element.router = to.filter(|to| place.is_some_and(|place| place.name != *to)).map(str::to_owned);
            if let Some(place) = action.element.node.clone() {
                set_meta(&mut action, "on_node", &place.name);
                set_meta(&mut action, "on_node_uuid", &place.uuid);
            }
            Action { primitive: resource, ..action }
        };
        let known = |id: &str| {
            agent_in(scene.cib, id).unwrap_or_else(|| Primitive { id: id.to_owned(), ..Primitive::default() })
        };
        let (action, key) = match message {
            Message::DoShutdown => (order(ElementKind::Cluster, "do_shutdown", None, None, ""), ""),
            Message::MaintenanceNodes(nodes) => {
                let action = order(ElementKind::Pseudo, "maintenance_nodes", None, None, "");
                (Action { maintenance: nodes.clone(), ..action }, "")
            }
            Message::ClearFailures(Clearing { resource, operation, place, key }) => {
                let mut action =
                    order(ElementKind::Cluster, "clear_failcount", Some(place), Some(known(resource)), key);
                if let Some((task, interval)) = operation {
                    set_meta(&mut action, "clear_failure_op", task);
                    set_meta(&mut action, "clear_failure_interval", &interval.to_string());
                }
                (action, key.as_str())
            }
            Message::DeleteHistory(Deletion { resource, place, cib_only, key: Some(key) }) => {
                let mut action =
                    order(ElementKind::Resource, "delete", place.as_ref(), resource.as_deref().map(known), key);
                action.element.on_cib = *cib_only;
                set_meta(&mut action, "timeout", "20000");
                (action, key.as_str())
            }
            Message::DeleteHistory(Deletion { resource, place, key: None, .. }) => {
                let task = if resource.is_some() { "lrm_delete" } else { "probe_again" };
                let action = order(ElementKind::Resource, task, place.as_ref(), resource.as_deref().map(known), "");
                return Some(self.encode_as_tool(to, action, scene));
            }
            Message::FailResource { resource, remote, agent } => {
                let place = remote.as_deref().map(|name| place_of(name, scene));
                let agent = agent.clone().unwrap_or_else(|| known(resource));
                let action = order(ElementKind::Resource, "lrm_fail", place.as_ref(), Some(agent), "");
                return Some(self.encode_as_tool(to, action, scene));
            }
            _ => return None,
        };
        Some(self.encode_action(to, &action, key, &feature_set, scene))
    }

    /// A request as `crm_resource` makes it ([PP-5.6]). The rights of its user were checked here.
    fn encode_as_tool(&mut self, to: Option<&str>, mut action: Action, scene: Scene<'_>) -> Outgoing {
        set_meta(&mut action, "timeout", "60000");
        let payload = action::write(&action, Some(TOOL_KEY), &self.feature_set.to_string());
        let client = self.client.clone();
        let text = self.envelope(&action.element.operation, (&client, "crmd"), to, scene);
        Outgoing::to(to, text.with("acl_target", "root").with("crm_user", "root").payload("crm_xml", &payload.0))
    }

    /// A result that is not recorded, in the form of a history ([PP-5.5]).
    fn result(&self, place: &Place, resource: &str, key: &str, operation_key: &str, report: &Report) -> Draft {
        let rest = operation_key.strip_prefix(resource).and_then(|rest| rest.strip_prefix('_'));
        let (task, interval) = rest.and_then(|rest| rest.rsplit_once('_')).unwrap_or(("monitor", "0"));
        let entry = Draft::new("lrm_rsc_op")
            .with("id", operation_key)
            .with("operation_key", operation_key)
            .with("operation", if task.contains("_notify_") { "notify" } else { task })
            .with("crm_feature_set", &self.feature_set)
            .with("transition-key", key)
            .with("transition-magic", format_args!("{}:{};{key}", report.op_status, report.rc))
            .with("exit-reason", &report.exit_reason)
            .with("on_node", &self.name)
            .with("call-id", 0)
            .with("rc-code", report.rc)
            .with("op-status", report.op_status)
            .with("interval", interval)
            .with("op-digest", op_digest(&[], 0));
        let resources = Draft::new("lrm_resources").child(Draft::new("lrm_resource").with("id", resource).child(entry));
        let history = Draft::new("lrm").with("id", &place.uuid).child(resources);
        Draft::new("node_state").with("id", &place.uuid).with("uname", &place.name).child(history)
    }

    /// The answer to a tool: the state of this controller, or whether its request was allowed.
    pub fn answer_tool(&mut self, tool: &Tool, state: State, allowed: bool, scene: Scene<'_>) -> Bytes {
        let (to, (client, system)) = (Some(tool.node.as_str()), &tool.systems);
        let reply =
            self.head(Dialect::of(self.release).reply, "response", &tool.reference, &tool.task, (system, client));
        let done = match &tool.asked {
            Asked::State { .. } | Asked::Deletion(Deletion { resource: None, .. }) => None,
            Asked::Deletion(Deletion { resource: Some(resource), .. }) => Some((resource, "delete")),
            Asked::Failure { resource, .. } => Some((&resource.id, "asyncmon")),
        };
        let text = match done {
            None if tool.task == "ping" => {
                let answer = Draft::new("ping_response").with("crm_subsystem", system).with("crmd_state", state);
                reply.maybe("crm_host_to", to).payload("crm_xml", &answer.with("result", "ok").0)
            }
            None => {
                let executor = format!("{}_lrmd", place_of(&self.name, scene).uuid);
                self.envelope("lrm_invoke", (&executor, client), to, scene)
            }
            Some((resource, task)) => {
                let refusal = Report { rc: 4, op_status: op_status::ERROR, ..Report::default() };
                let report = if allowed { Report::default() } else { refusal };
                let (place, key) = (place_of(&self.name, scene), format!("{resource}_{task}_0"));
                let result = self.result(&place, resource, &tool.key, &key, &report);
                self.envelope("lrm_invoke", ("lrmd", client), to, scene).payload("crm_xml", &result.0)
            }
        };
        self.frame(Group::Controllers, Outgoing::to(to, text), scene)
    }

    pub(super) fn decode_controller(
        &self,
        root: Element<'_>,
        (from, sender): (u32, &str),
        to: Option<&str>,
        scene: Scene<'_>,
    ) -> Result<Heard, Unreadable> {
        let text = |name| root.attr(name).unwrap_or_default();
        let (task, system, of) = (text("crm_task"), text("crm_sys_to"), text("crm_sys_from"));
        // Anything else is the id of a tool, which waits on another node or not at all.
        // Pacemaker 3 sends the direct results of actions as responses.
        if (text("subt") == "response" && task != "lrm_invoke") || !matches!(system, "crmd" | "dc" | "tengine" | "lrmd")
        {
            return Ok(Heard::Nothing);
        }
        let receiver = match to {
            Some(name) => Receiver::Node(scene.id_of(name).unwrap_or(0)),
            None if matches!(system, "dc" | "tengine") => Receiver::Dc,
            None => Receiver::All,
        };
        let action = || read_action(root, scene);
        let message = match task {
            "hello" => Message::Hello,
            "noop" => Message::Noop { from_dc: of == "dc" },
            "vote" => Message::Vote(decode_ballot(root)?),
            "no-vote" => Message::NoVote(decode_ballot(root)?),
            "join_announce" => Message::JoinAnnounce,
            "join_offer" | "join_request" | "join_ack_nack" | "join_confirm" => decode_join(root, task)?,
            "req_shutdown" => Message::ShutdownRequest,
            "do_shutdown" => Message::DoShutdown,
            "throttle" => {
                let number: u32 = root.number("crm-limit-mode")?;
                let mode = LOADS.into_iter().rev().find(|&(_, known)| known <= number);
                Message::Throttle {
                    mode: mode.map_or(LoadMode::Negligible, |(mode, _)| mode),
                    max: root.number("crm-limit-max")?,
                }
            }
            "remote_state" => {
                let (name, member) = (root.text("id")?, root.is("in_ccm"));
                Message::RemoteState(RemoteNode {
                    name,
                    member,
                    host: Some(from),
                    since: if member { scene.clock } else { 0 },
                })
            }
            "rm_node_cache" => {
                Message::ForgetNode { id: root.number("id").ok().filter(|&id| id > 0), name: root.owned("uname") }
            }
            "maintenance_nodes" => Message::MaintenanceNodes(action()?.0.maintenance),
            "lrm_invoke" if of == "lrmd" => decode_result(root.payload("crm_xml")?)?,
            "lrm_invoke" | "lrm_delete" | "clear_failcount" if of == "tengine" => decode_action(action()?)?,
            "ping" | "lrm_delete" | "lrm_fail" | "probe_again" if !to.is_none_or(|to| self.is_me(to)) => {
                return Ok(Heard::Nothing);
            }
            "ping" | "lrm_delete" | "lrm_fail" | "probe_again" => {
                let (asked, key) = match task {
                    "ping" => (Asked::State { of_dc: system == "dc" }, String::new()),
                    _ => self.decode_tool(task, action()?)?,
                };
                let (node, user) = (sender.to_owned(), root.owned("crm_user"));
                let (systems, reference) = ((of.to_owned(), system.to_owned()), text("reference").to_owned());
                return Ok(Heard::Tool(Tool { asked, user, node, systems, task: task.to_owned(), reference, key }));
            }
            other => return Err(Unreadable::task(other)),
        };
        Ok(Heard::Part(Envelope::Controller(receiver, message)))
    }

    fn decode_tool(&self, task: &str, (action, key): (Action, String)) -> Result<(Asked, String), Unreadable> {
        let place = action.element.node.filter(|place| !self.is_me(&place.name));
        let resource = action.primitive.ok_or(Unreadable::Lacks("primitive"));
        let asked = match task {
            "lrm_fail" => Asked::Failure { resource: resource?, remote: place.map(|place| place.name) },
            "lrm_delete" => Asked::Deletion(Deletion { resource: Some(resource?.id), place, ..Deletion::default() }),
            _ => Asked::Deletion(Deletion { place, ..Deletion::default() }),
        };
        Ok((asked, key))
    }
}

/// A node by its name. The id of a remote node is its name.
fn place_of(name: &str, scene: Scene<'_>) -> Place {
    Place { name: name.to_owned(), uuid: scene.id_of(name).map_or_else(|| name.to_owned(), |id| id.to_string()) }
}

fn set_meta(action: &mut Action, name: &str, value: &str) {
    action.attributes.push((format!("CRM_meta_{name}"), value.to_owned()));
}

/// The action of a message and its transition key, which is in either of the two.
fn read_action(root: Element<'_>, scene: Scene<'_>) -> Result<(Action, String), Unreadable> {
    let payload = root.payload("crm_xml")?;
    let mut action = action::read(payload)?;
    if let Some(place) = action.element.node.as_mut().filter(|place| place.uuid.is_empty()) {
        *place = place_of(&place.name, scene);
    }
    Ok((action, payload.owned("transition-key").or_else(|| root.owned("transition-key")).unwrap_or_default()))
}

fn decode_action((action, key): (Action, String)) -> Result<Message, Unreadable> {
    let resource = action.primitive.as_ref().map(|primitive| primitive.id.clone());
    Ok(match action.element.operation.as_str() {
        "delete" | "lrm_delete" => {
            let (place, cib_only) = (action.element.node, action.element.on_cib);
            Message::DeleteHistory(Deletion { resource, place, cib_only, key: Some(key) })
        }
        "clear_failcount" => {
            let interval = action.meta("clear_failure_interval").and_then(|text| text.parse().ok()).unwrap_or(0);
            Message::ClearFailures(Clearing {
                resource: resource.ok_or(Unreadable::Lacks("primitive"))?,
                operation: action.meta("clear_failure_op").map(|task| (task.to_owned(), interval)),
                place: action.element.node.ok_or(Unreadable::Lacks("on_node"))?,
                key,
            })
        }
        _ => {
            let feature_set = action.attribute("crm_feature_set").unwrap_or_default().to_owned();
            Message::Invoke { action: Box::new(action), key, feature_set }
        }
    })
}

fn decode_result(state: Element<'_>) -> Result<Message, Unreadable> {
    let entry = state.find("lrm_rsc_op")?;
    let (rc, op_status) = (entry.number("rc-code")?, entry.number("op-status")?);
    Ok(Message::Result {
        place: Place { name: state.text("uname")?, uuid: state.text("id")? },
        resource: state.find("lrm_resource")?.text("id")?,
        key: entry.text("transition-key")?,
        operation_key: entry.text("operation_key")?,
        report: Report {
            rc,
            op_status,
            exit_reason: entry.owned("exit-reason").unwrap_or_default(),
            ..Report::default()
        },
    })
}

/// A vote or the answer to one. In spite of its name, the second part of an age counts microseconds ([CT-3.2]).
pub(super) fn decode_ballot(root: Element<'_>) -> Result<Ballot, Unreadable> {
    let age = || -> Result<Duration, Unreadable> {
        let micros = Duration::from_micros(root.number::<u32>("election-age-nano-sec")?.into());
        Ok(Duration::from_secs(root.number("election-age-sec")?).saturating_add(micros))
    };
    Ok(Ballot {
        owner: root.number("election-owner")?,
        round: root.number("election-id")?,
        age: (root.attr("crm_task") == Some("vote")).then(age).transpose()?,
        feature_set: root.number("version")?,
    })
}

fn decode_join(root: Element<'_>, task: &str) -> Result<Message, Unreadable> {
    let (join, dc_leaving) = (root.number("join_id")?, root.is("dc-leaving"));
    let feature_set: FeatureSet = root.number("crm_feature_set").or_else(|_| root.number("version"))?;
    Ok(match task {
        "join_offer" => Message::JoinOffer { join, dc_leaving, feature_set },
        "join_request" => {
            let generation = root.payload("crm_xml").ok().map(|tuple| {
                let [admin_epoch, epoch, num_updates] =
                    ["admin_epoch", "epoch", "num_updates"].map(|name| tuple.number(name).unwrap_or(-1));
                Generation { admin_epoch, epoch, num_updates }
            });
            Message::JoinRequest { join, feature_set, generation }
        }
        "join_ack_nack" => {
            Message::JoinResult { join, accepted: root.is(task), dc_leaving, feature_set, remotes: Vec::new() }
        }
        _ => {
            let state = root.payload("crm_xml")?;
            Message::JoinConfirm { join, node_state: state.doc.write_node(state.node, Style::PacemakerCompact) }
        }
    })
}
