//! `crm_node` on a running node: its name and id, the nodes of its cluster, and removing a node that is gone for good.

use crate::cib_tools::tool::{Arguments, Environment, Report, STATUS_API, escape};
use crate::command_line::{Group, Opt, Tool, flag, valued};
use crate::failure::{Failure, NO_SUCH, UNSAFE};
use cib_core::cib::{Operation, Request as CibRequest};
use cib_core::xml::{Document, XmlNode};
use harness_client::{ClientError, NodeClient};
use std::process::ExitCode;

const COMMANDS: &[Opt] = &[
    flag('n', "name", "the name of this node"),
    flag('i', "cluster-id", "the id of this node"),
    flag('l', "list", "all nodes that the cluster knows: id, name, and whether it is a 'member' now or 'lost'"),
    flag('p', "partition", "the names of the nodes in this node's partition"),
    flag('q', "quorum", "1 if this partition has quorum, else 0"),
    valued('N', "name-for-id", "ID", "the name of the node with this id"),
    valued(
        'R',
        "remove",
        "NODE",
        "remove a node that has left permanently; needs --force. Remove it from corosync.conf first",
    ),
];

const ADDITIONAL: &[Opt] = &[flag('f', "force", "confirm --remove"), flag('Q', "quiet", ""), flag('C', "corosync", "")];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_node",
    about: "Shows the local node, and its cluster",
    groups: &[
        Group { key: "", title: "Commands", options: COMMANDS },
        Group { key: "", title: "Additional Options", options: ADDITIONAL },
    ],
    ..Tool::EMPTY
};

/// `crm_node`: show the local node, and its cluster.
pub fn crm_node(args: &[String]) -> ExitCode {
    let env = Environment::of_process();
    TOOL.run(args, &env, |args, output| {
        let mut output = Report::on(TOOL.name, output).of_api(STATUS_API);
        let result = carry_out(args, &mut output);
        output.end(result)
    })
    .exit()
}

fn carry_out(args: &Arguments, output: &mut Report) -> Result<(), Failure> {
    let Some((command, value)) = args.last_of(COMMANDS) else {
        return Err(Failure::usage("no command given: `crm_node --help` lists them"));
    };
    let value = value.unwrap_or_default();
    let live = NodeClient::at(args.value("socket"));
    let report = live.status()?;
    let members = || Ok::<_, ClientError>(members(&live.read()?, &report.online));
    match command {
        "list" => list(&members()?, output),
        "partition" if output.is_xml() => {
            let inside: Vec<Member> = members()?.into_iter().filter(|member| member.present).collect();
            list(&inside, output);
        }
        "partition" => output.raw(&format!("{} \n", report.online.join(" "))),
        "cluster-id" => output.line(&report.id.to_string(), "node-info", "nodeid"),
        "quorum" if output.is_xml() => output.line(&report.quorate.to_string(), "cluster-info", "quorum"),
        "quorum" => output.raw(if report.quorate { "1\n" } else { "0\n" }),
        "name-for-id" => {
            let members = members()?;
            let found = members.iter().find(|member| member.id == value);
            let name = &found.ok_or_else(|| Failure::new(format!("no node has the id {value}"), NO_SUCH))?.name;
            output.line(name, "node-info", "uname");
        }
        "remove" => remove(&live, value, &report.online, args.has("force"))?,
        _ => output.line(&report.name, "node-info", "uname"),
    }
    Ok(())
}

/// A node that the cluster knows.
#[derive(Debug, PartialEq, Eq)]
struct Member {
    id: String,
    name: String,
    present: bool,
}

/// The cluster's own nodes, in the order of the configuration. Remote hosts are not members.
fn members(cib: &Document, online: &[String]) -> Vec<Member> {
    let section = |path: &[&str]| cib.path(cib.root(), path);
    let states: Vec<XmlNode> = section(&["status"]).into_iter().flat_map(|status| cib.children(status)).collect();
    let nodes = section(&["configuration", "nodes"]).into_iter().flat_map(|nodes| cib.children_named(nodes, "node"));
    let own = nodes.filter(|&node| cib.attr(node, "type").is_none_or(|kind| kind == "member"));
    own.map(|node| {
        let id = cib.id(node).unwrap_or_default();
        let name = cib.attr(node, "uname").unwrap_or(id);
        let state = states.iter().find(|&&state| cib.id(state) == Some(id));
        let present = online.iter().any(|other| other == name) || state.is_some_and(|&state| has_joined(cib, state));
        Member { id: id.to_owned(), name: name.to_owned(), present }
    })
    .collect()
}

/// Feature sets from 3.18 on write the time when a node joined, and older ones `true` [CT-4.7].
fn has_joined(cib: &Document, state: XmlNode) -> bool {
    cib.attr(state, "in_ccm").is_some_and(|since| since == "true" || since.parse::<u64>().is_ok_and(|since| since > 0))
}

fn list(members: &[Member], output: &mut Report) {
    let state = |member: &Member| if member.present { "member" } else { "lost" };
    if !output.is_xml() {
        let line = |member: &Member| format!("{} {} {}\n", member.id, member.name, state(member));
        return output.raw(&members.iter().map(line).collect::<String>());
    }
    let element = |member: &Member| {
        let (id, name) = (escape(&member.id), escape(&member.name));
        format!("    <node id=\"{id}\" name=\"{name}\" state=\"{}\"/>\n", state(member))
    };
    output.raw(&format!("  <nodes>\n{}  </nodes>\n", members.iter().map(element).collect::<String>()));
}

/// Removes a cluster or remote node from the configuration and the status. One that is gone already is not an error.
fn remove(live: &NodeClient, name: &str, online: &[String], force: bool) -> Result<(), Failure> {
    let cib = live.read()?;
    let is_named = |entry, name: &str| cib.attr(entry, "uname").is_some_and(|own| own.eq_ignore_ascii_case(name));
    let is_meant = |&entry: &XmlNode| {
        matches!(cib.name(entry), "node" | "node_state") && (is_named(entry, name) || cib.id(entry) == Some(name))
    };
    let entries: Vec<XmlNode> = cib.descendants(cib.root()).filter(is_meant).collect();
    if entries.iter().any(|&entry| has_joined(&cib, entry) || online.iter().any(|name| is_named(entry, name))) {
        return Err(Failure::new(format!("'{name}' is still a member of the cluster: stop it there first"), UNSAFE));
    }
    if !force {
        let text = "The supplied command is considered dangerous.  To prevent accidental destruction of the cluster, \
                    the --force flag is required in order to proceed.";
        return Err(Failure::usage(text));
    }
    if entries.is_empty() {
        eprintln!("crm_node: no node is called '{name}', so there is nothing to remove");
    }
    // The configuration first: a node that is configured and has no state gets fenced.
    for entry in entries {
        let section = if cib.name(entry) == "node" { "nodes" } else { "status" };
        let mut input = Document::new(cib.name(entry));
        input.set_attr(input.root(), "id", cib.id(entry).unwrap_or_default());
        let mut request = CibRequest::new(Operation::Delete).section(section).input(input);
        request.client = Some("crm_node".to_owned());
        crate::unstored::defer(live.perform(&request)?.result)
            .map_err(|code| Failure::of(&format!("'{name}'"), code))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_the_nodes_of_the_ring() {
        let cib = Document::parse(
            "<cib><configuration><nodes><node id='1' uname='a'/><node id='2' uname='b' type='member'/><node id='3' \
             uname='c'/><node id='r' uname='r' type='remote'/></nodes></configuration><status><node_state id='2' \
             in_ccm='1700000000'/><node_state id='3' in_ccm='0'/></status></cib>",
        )
        .unwrap();
        let mut output = Report::new("crm_node", &[], None);
        list(&members(&cib, &["a".to_owned()]), &mut output);
        assert_eq!(output.finish(0).stdout, "1 a member\n2 b member\n3 c lost\n");
    }
}
