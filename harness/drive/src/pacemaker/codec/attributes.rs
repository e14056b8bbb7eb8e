//! The socket `attrd` [PP-17.4].

use super::{ACCEPTED, Call, Error, Step};
use crate::cluster::{self, Answer, AttributeRow};
use crate::control::Question;
use cib_core::rules::parse_interval;
use harness_node::peers::codec::Unreadable;
use harness_node::peers::codec::element::{Draft, Element};
use policy_core::coordinator::attributes::{Request, SyncPoint, Update};

pub(super) fn request(call: Call<'_>) -> Result<Step, Unreadable> {
    let root = call.root;
    let request = match root.attr("task").unwrap_or_default() {
        "query" => {
            let name = Some(root.text("attr_name")?);
            return Ok(Step::ask(cluster::Request::Attributes { name, node: host(call, root) }));
        }
        "update" | "update-both" => match root.owned("attr_regex") {
            Some(pattern) => Request::UpdateMatching { pattern, update: update(call, root, "")? },
            None => {
                let batch = root.children().chain(root.children().next().is_none().then_some(root));
                Request::Update(batch.map(|op| update(call, op, &op.text("attr_name")?)).collect::<Result<_, _>>()?)
            }
        },
        "update-delay" => {
            let delay_ms = milliseconds(root, "attr_dampening")?.ok_or(Unreadable::Lacks("attr_dampening"))?;
            Request::UpdateDelay { name: root.text("attr_name")?, delay_ms }
        }
        "clear-failure" => {
            let interval = milliseconds(root, "attr_clear_interval")?.unwrap_or(0);
            let operation = root.owned("attr_clear_operation").map(|operation| (operation, interval));
            Request::ClearFailure { resource: root.owned("attr_resource"), operation, node: host(call, root) }
        }
        "peer-remove" => {
            let by_id = root.number("attr_host_id").ok().and_then(|id: u32| call.view.names.get(&id).cloned());
            let Some(node) = root.owned("attr_host").or(by_id) else { return Ok(Step::Ack(ACCEPTED, None)) };
            Request::PeerRemove { node, reap: true }
        }
        "refresh" => Request::Refresh,
        other => return Err(Unreadable::task(other)),
    };
    let until = match root.attr("attr_sync_point") {
        Some("cluster") => Some(SyncPoint::Cluster),
        other => other.map(|_| SyncPoint::Local),
    };
    Ok(Step::Ask(Question::ChangeAttributes { request, until }))
}

pub(super) fn reply(call: Call<'_>, answer: Answer) -> Result<Step, Error> {
    Ok(match answer {
        Answer::Attributes(rows) => {
            let name = call.root.attr("attr_name").filter(|_| !rows.is_empty());
            let node =
                |row: AttributeRow| Draft::new("node").with("attr_host", row.node).maybe("attr_value", row.value);
            let reply = Draft::new("build_query_reply").with("t", "attrd").with("subt", "query");
            Step::Reply(reply.maybe("attr_name", name).children(rows.into_iter().map(node)))
        }
        // The library takes any acknowledgement for a success, whatever its status.
        Answer::Refused { reason } => return Err(Error::Refused(reason)),
        _ => Step::Ack(ACCEPTED, None),
    })
}

fn host(call: Call<'_>, element: Element<'_>) -> Option<String> {
    element.owned("attr_host").map(|name| if name == "localhost" { call.view.client_node().to_owned() } else { name })
}

fn milliseconds(element: Element<'_>, name: &'static str) -> Result<Option<u64>, Unreadable> {
    let parse = |text| parse_interval(text).map(u64::from).map_err(|_| Unreadable::Lacks(name));
    element.attr(name).map(parse).transpose()
}

fn update(call: Call<'_>, element: Element<'_>, name: &str) -> Result<Update, Unreadable> {
    let node = host(call, element).unwrap_or_else(|| call.view.client_node().to_owned());
    Ok(Update {
        delay_ms: milliseconds(element, "attr_dampening")?,
        set_delay: element.attr("task") == Some("update-both"),
        private: element.is("attr_is_private"),
        utilization: element.attr("attr_set_type") == Some("utilization"),
        set: element.owned("attr_set"),
        ..Update::new(name, element.attr("attr_value"), &node)
    })
}
