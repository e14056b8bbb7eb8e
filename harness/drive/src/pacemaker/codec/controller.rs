//! The sockets `crmd` and `pacemakerd`, which share an envelope [PP-17.2].

use super::{ACCEPTED, Call, Error, Step, echo};
use crate::cluster::{Answer, NodeReport, Request};
use harness_node::peers::codec::Unreadable;
use harness_node::peers::codec::element::Draft;
use harness_node::sbd::Phase;

fn task<'a>(call: Call<'a>) -> &'a str {
    call.root.attr("crm_task").unwrap_or_default()
}

pub(super) fn is_sbd_ping(call: Call<'_>) -> bool {
    task(call) == "ping" && call.root.attr("crm_sys_from").is_some_and(|name| name.ends_with("_sbd:pcmk"))
}

pub(super) fn supervisor_request(call: Call<'_>) -> Result<Step, Unreadable> {
    match task(call) {
        "ping" => {
            let state = match call.view.phase {
                Phase::Waiting => "wait_for_ping",
                Phase::Stopping => "shutting_down",
                Phase::Stopped => "shutdown_complete",
                _ => "running",
            };
            let pong = pong(call).with("pacemakerd_state", state).with("crm-timestamp", call.view.time);
            Ok(respond(call, &call.view.report.name, &pong))
        }
        "quit" => Ok(Step::ask(Request::Leave)),
        other => Err(Unreadable::task(other)),
    }
}

pub(super) fn request(call: Call<'_>) -> Result<Step, Unreadable> {
    let Call { root, view, .. } = call;
    // For a remote node the request goes to the node that holds its connection, and names the remote node inside.
    let node = root.payload("crm_xml").ok().and_then(|data| data.owned("on_node")).or(root.owned("crm_host_to"));
    let resource = || root.find("primitive")?.text("id");
    Ok(match task(call) {
        "hello" => Step::Ack(ACCEPTED, None),
        "node-info" => respond(call, &view.report.name, &node_info(call)),
        "list-nodes" => {
            let nodes = view.names.iter().map(|(id, name)| describe(call, Draft::new("node"), *id, name, "in_ccm"));
            respond(call, &view.report.name, &Draft::new("nodes").children(nodes))
        }
        "ping" => Step::ask(Request::Status),
        "lrm_delete" => Step::ask(Request::CleanUp { resource: Some(resource()?), node }),
        "probe_again" => Step::ask(Request::CleanUp { resource: None, node }),
        "lrm_fail" => {
            Step::ask(Request::Fail { resource: resource()?, node: node.ok_or(Unreadable::Lacks("on_node"))? })
        }
        other => return Err(Unreadable::task(other)),
    })
}

pub(super) fn reply(call: Call<'_>, answer: Answer) -> Result<Step, Error> {
    let here = &call.view.report.name;
    Ok(match (task(call), answer) {
        (_, Answer::Refused { reason }) => return Err(Error::Refused(reason)),
        // A node that is not there does not answer.
        (_, Answer::Status(report)) => controller_state(call, &report).unwrap_or(Step::Ack(ACCEPTED, None)),
        ("quit", _) => respond(call, here, &Draft::new("shutdown").with("op-status", 0)),
        _ => {
            let done = envelope(call, here).with("crm_task", "lrm_invoke").with("crm_sys_from", "lrmd");
            Step::Ack(ACCEPTED, Some(done.payload("crm_xml", &Draft::new("node_state").0)))
        }
    })
}

fn controller_state(call: Call<'_>, report: &NodeReport) -> Option<Step> {
    let node = match call.root.attr("crm_sys_to") {
        Some("dc") => report.dc.as_deref()?,
        _ => call.root.attr("crm_host_to").unwrap_or(&report.name),
    };
    Some(respond(call, node, &pong(call).with("crmd_state", report.state_of(node)?)))
}

fn node_info(call: Call<'_>) -> Draft {
    let Call { root, view, .. } = call;
    let is_meant = |(id, name): &(&u32, &String)| match (root.number::<u32>("id").unwrap_or(0), root.attr("uname")) {
        (0, None) => **id == view.report.id,
        (0, Some(wanted)) => name.eq_ignore_ascii_case(wanted),
        (wanted, _) => **id == wanted,
    };
    let info = Draft::new("node").with("crm_subsystem", "crmd").with("have-quorum", view.report.quorate);
    if let Some(remote) = &view.remote
        && root.number::<u32>("id").unwrap_or(0) == 0
        && root.attr("uname").is_none_or(|wanted| remote.eq_ignore_ascii_case(wanted))
    {
        return info.with("id", remote).with("uname", remote).with("crmd", "member").with("remote_node", true);
    }
    match view.names.iter().find(is_meant) {
        Some((id, name)) => describe(call, info, *id, name, "crmd").with("remote_node", false),
        None => info,
    }
}

/// Adds a node's id and name, and under the name `membership` whether it is in the ring.
fn describe(call: Call<'_>, node: Draft, id: u32, name: &str, membership: &str) -> Draft {
    let state = if call.view.members.contains(&id) { "member" } else { "lost" };
    node.with("id", id).with("uname", name).with(membership, state)
}

fn pong(call: Call<'_>) -> Draft {
    Draft::new("ping_response").maybe("crm_subsystem", call.root.attr("crm_sys_to")).with("result", "ok")
}

fn envelope(call: Call<'_>, from: &str) -> Draft {
    echo("message", call.root, &["t", "version", "reference", "crm_task"])
        .with("subt", "response")
        .maybe("crm_sys_from", call.root.attr("crm_sys_to"))
        .maybe("crm_sys_to", call.root.attr("crm_sys_from"))
        .with("src", from)
}

fn respond(call: Call<'_>, from: &str, payload: &Draft) -> Step {
    Step::Ack(ACCEPTED, Some(envelope(call, from).payload("crm_xml", &payload.0)))
}
