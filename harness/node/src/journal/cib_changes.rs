//! Who changed the configuration, on which node; and how operations on other nodes ended. Both go into the journal,
//! which outlives those nodes.

use crate::Event;
use crate::context::Context;
use crate::journal::Edit;
use cib_core::patch::{Operation, Patch};
use cib_core::replica::Changed;
use cib_core::xml::{Document, XmlNode};
use policy_core::coordinator::controller::{Event as ControllerEvent, Report};
use std::collections::{BTreeSet, VecDeque};

/// The maximum number of objects listed for one change.
const MAX_OBJECTS: usize = 20;

/// An event derived from a CIB change.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum CibEvent {
    /// The configuration has changed.
    Configuration(ConfigurationChange),
    /// An operation on another node has ended. Only the coordinator reports these, as that node would log them.
    Operation(Event),
}

/// The configuration has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConfigurationChange {
    /// The version of the CIB after the change.
    pub version: String,
    /// The program that requested the change.
    pub client: Option<String>,
    /// The user.
    pub user: Option<String>,
    /// The node where the change was requested.
    pub origin: Option<String>,
    /// The objects that changed, each with what changed in it, such as `web: target-role`. Values are left out.
    pub objects: Vec<String>,
    pub(crate) edits: Vec<Edit>,
}

/// The events that wait for the driver.
#[derive(Clone, Debug, Default)]
pub(crate) struct News(VecDeque<CibEvent>);

impl News {
    pub(crate) fn poll(&mut self) -> Option<CibEvent> {
        self.0.pop_front()
    }

    /// The results on this node, and on the remote hosts that are connected to it, are logged already.
    pub(crate) fn note_change(
        &mut self,
        cx: &Context<'_>,
        changed: &Changed,
        trusted: bool,
        is_connected: impl Fn(&str) -> bool,
    ) {
        if changed.configuration {
            let doc = cx.replica.cib().document();
            let root = |name: &str| doc.attr(doc.root(), name).filter(|text| !text.is_empty()).map(str::to_owned);
            let edits = changed.patch.as_ref().map(|patch| edits(patch, doc)).unwrap_or_default();
            self.0.push_back(CibEvent::Configuration(ConfigurationChange {
                version: changed.version.to_string(),
                client: root("update-client"),
                user: root("update-user"),
                origin: root("update-origin"),
                objects: edits.iter().map(Edit::to_string).collect(),
                edits,
            }));
        }
        if let Some(patch) = changed.patch.as_ref().filter(|_| trusted && cx.is_dc()) {
            let logged_locally = |node: &str| node == cx.config.name || is_connected(node);
            self.0.extend(operations(patch, logged_locally).into_iter().map(CibEvent::Operation));
        }
    }
}

/// The remote host in whose status a path is. Its id is its name, while `on_node` names the member that connects to it.
fn remote_host(path: &str) -> Option<&str> {
    let (id, _) = path.split_once("node_state[@id='")?.1.split_once('\'')?;
    id.parse::<u32>().is_err().then_some(id)
}

/// Operations that ended, as the status section shows them; probes and successful monitors are left out.
fn operations(patch: &Patch, logged_locally: impl Fn(&str) -> bool) -> Vec<Event> {
    let doc = patch.document();
    let (mut ends, mut calls) = (Vec::new(), BTreeSet::new());
    for change in patch.changes().filter(|change| change.path.starts_with("/cib/status")) {
        let object = match change.operation {
            Some(Operation::Create) => doc.children(change.node).next(),
            Some(Operation::Modify) => doc.child(change.node, "change-result").and_then(|n| doc.children(n).next()),
            _ => None,
        };
        // A joining node rewrites its whole history. Those operations are not new.
        let Some(object) = object.filter(|&object| !matches!(doc.name(object), "lrm" | "node_state")) else { continue };
        for node in std::iter::once(object).chain(doc.descendants(object)).filter(|&n| doc.name(n) == "lrm_rsc_op") {
            let above = doc.parent(node).filter(|&n| doc.name(n) == "lrm_resource").and_then(|n| doc.id(n));
            let in_path = || change.path.split_once("lrm_resource[@id='")?.1.split_once('\'').map(|(id, _)| id);
            let Some(resource) = above.or_else(in_path) else { continue };
            let text = |name: &str| doc.attr(node, name).unwrap_or_default();
            let number = |name: &str| text(name).parse::<i32>().unwrap_or(0);
            // `ACTION:TRANSITION:EXPECTED:COORDINATOR`
            let expected = text("transition-key").split(':').nth(2).and_then(|rc| rc.parse().ok()).unwrap_or(0);
            let (task, place, failed) =
                (text("operation"), remote_host(change.path).unwrap_or(text("on_node")), number("rc-code") != expected);
            let is_over = number("op-status") >= 0 && number("rc-code") != 193;
            if !is_over || place.is_empty() || logged_locally(place) || (task == "monitor" && !failed) {
                continue;
            }
            // The status holds a failure twice.
            if !calls.insert((resource.to_owned(), task.to_owned(), text("call-id").to_owned())) {
                continue;
            }
            let long = |name: &str| text(name).parse().unwrap_or(0);
            let report = Report {
                rc: number("rc-code"),
                op_status: number("op-status"),
                exit_reason: text("exit-reason").to_owned(),
                changed: long("last-rc-change"),
                exec_ms: long("exec-time"),
                queue_ms: long("queue-time"),
                ..Report::default()
            };
            ends.push(Event::Controller(ControllerEvent::Result {
                task: task.to_owned(),
                interval_ms: long("interval"),
                resource: resource.to_owned(),
                node: place.to_owned(),
                timeout_ms: long("exec-time"),
                target_rc: expected,
                report,
            }));
        }
    }
    ends
}

/// What a patch has changed in the configuration of `cib`.
fn edits(patch: &Patch, cib: &Document) -> Vec<Edit> {
    let doc = patch.document();
    let mut edits = Vec::new();
    for change in patch.changes() {
        let Some(place) = change.path.strip_prefix("/cib/configuration") else { continue };
        let mut ids: Vec<&str> =
            place.split("[@id='").skip(1).filter_map(|rest| rest.split_once("']")).map(|(id, _)| id).collect();
        let new = doc.children(change.node).next().filter(|_| change.operation == Some(Operation::Create));
        let edited = doc.child(change.node, "change-result").and_then(|result| doc.children(result).next());
        let is_gone = change.operation == Some(Operation::Delete);
        // The id of an option is usually that of its set, and its name.
        let inmost = match ids[..] {
            [.., above, last] => last.strip_prefix(above).map_or(last, |name| name.trim_start_matches('-')),
            _ => "",
        };
        if let Some(id) = ids.first_mut().filter(|_| place.starts_with("/nodes/")) {
            let nodes = cib.path(cib.root(), &["configuration", "nodes"]).into_iter().flat_map(|all| cib.children(all));
            let node = { nodes }.find(|&node| cib.id(node) == Some(id));
            *id = node.and_then(|node| cib.attr(node, "uname")).unwrap_or(id);
        }
        let found = match (&ids[..], new.or(edited)) {
            ([], _) => Vec::from_iter(new.map(|new| Edit::Added(name_of(doc, new)))),
            ([id], _) if is_gone && place.starts_with("/nodes/") => vec![Edit::Removed(format!("node {id}"))],
            (&[id], _) if is_gone => vec![Edit::Removed(id.into())],
            (&[id], _) if new.is_none() => vec![Edit::Changed(id.into())],
            (&[id, ..], Some(part)) => names_in(doc, part).into_iter().map(|it| Edit::Part(id.into(), it)).collect(),
            (&[id, ..], None) => vec![Edit::Part(id.into(), inmost.into())],
        };
        for edit in found {
            if !edits.contains(&edit) {
                edits.push(edit);
            }
        }
    }
    if edits.len() > MAX_OBJECTS {
        let more = edits.split_off(MAX_OBJECTS).len();
        edits.push(Edit::More(more));
    }
    edits
}

/// The names of the options in a set, else the name of the element.
fn names_in(doc: &Document, node: XmlNode) -> Vec<String> {
    let names: Vec<String> = doc.children_named(node, "nvpair").map(|pair| name_of(doc, pair)).collect();
    if names.is_empty() { vec![name_of(doc, node)] } else { names }
}

/// The name of an option, else its id.
fn name_of(doc: &Document, node: XmlNode) -> String {
    match (doc.name(node), doc.attr(node, "name"), doc.attr(node, "uname")) {
        ("nvpair", Some(name), _) => name.to_owned(),
        ("node", _, Some(name)) => format!("node {name}"),
        (element, ..) => doc.id(node).unwrap_or(element).to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::patch::{Ordered, diff_without_version};

    fn changed(before: &Document, after: &Document) -> Vec<String> {
        edits(&diff_without_version(before, after, Ordered::No).unwrap(), after).iter().map(Edit::to_string).collect()
    }

    #[test]
    fn changes_are_named_without_their_values() {
        let cib = |resources: &str| {
            Document::parse(&format!(
                "<cib><configuration><resources>{resources}</resources></configuration><status/></cib>"
            ))
            .unwrap()
        };
        let web = |value: &str| {
            format!(
                r#"<primitive id="web"><meta_attributes id="m"><nvpair id="m-p" name="password"
                    value="{value}"/></meta_attributes></primitive>"#
            )
        };
        let described = |before: &str, after: &str| changed(&cib(before), &cib(after));
        assert_eq!(described("", &web("a")), ["web is new"]);
        assert_eq!(described(&web("a"), ""), ["web is gone"]);
        assert_eq!(described(&web("a"), &web("b")), ["web: password"]);
        assert_eq!(described(r#"<primitive id="web"/>"#, &web("a")), ["web: password"]);
    }

    #[test]
    fn nodes_and_their_attributes_are_called_by_their_names() {
        let cib = |node: &str| {
            let text = format!(
                "<cib><configuration><nodes><node id='1' uname='n1'>{node}</node></nodes></configuration></cib>"
            );
            Document::parse(&text).unwrap()
        };
        let set = |pairs: &str| cib(&format!("<instance_attributes id='nodes-1'>{pairs}</instance_attributes>"));
        let standby = set("<nvpair id='nodes-1-standby' name='standby' value='on'/>");
        assert_eq!(changed(&cib(""), &standby), ["n1: standby"]);
        assert_eq!(changed(&standby, &set("")), ["n1: standby"]);
    }

    #[test]
    fn failures_of_other_nodes_are_reported_once() {
        let cib = |operations: &str| {
            let text = format!(
                r#"<cib><configuration/><status><node_state id="2" uname="n2"><lrm id="2"><lrm_resources><lrm_resource
                    id="web">{operations}</lrm_resource></lrm_resources></lrm></node_state></status></cib>"#
            );
            Document::parse(&text).unwrap()
        };
        let operation = |id: &str, rc: u32| {
            format!(
                r#"<lrm_rsc_op id="{id}" operation="monitor" interval="1000" call-id="7" rc-code="{rc}" op-status="0"
                    on_node="n2" transition-key="3:4:0:x" exit-reason="gone"/>"#
            )
        };
        let (healthy, failing) = (operation("web_monitor_1000", 0), operation("web_monitor_1000", 7));
        let failing = failing + &operation("web_last_failure_0", 7);
        let reported = |before: &str, after: &str, here: &str| {
            let patch = diff_without_version(&cib(before), &cib(after), Ordered::No).unwrap();
            operations(&patch, |node| node == here).iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(reported("", &failing, "n1"), ["Result of monitor operation for web on n2: Not running (gone)"]);
        assert_eq!(reported(&healthy, &failing, "n1").len(), 1);
        assert!(reported("", &failing, "n2").is_empty() && reported("", &healthy, "n1").is_empty());
        assert_eq!(remote_host("/cib/status/node_state[@id='far']/lrm[@id='far']"), Some("far"));
    }
}
