//! `crmadmin`: shows the configured nodes, and the state of controllers [TR-14].

use super::command_line::{Group, Opt, Takes, Tool, USAGE, flag, valued};
use super::output::Output;
use super::state::date;
use crate::cib_tools::tool::{Arguments, Environment, Finished};
use crate::failure::Failure;
use crate::source::{Source, Unavailable};
use cib_core::xml::{Document, XmlNode};
use std::process::ExitCode;
use std::time::Duration;

/// There is no coordinator.
const NO_DC: u8 = 114;
/// There was no answer.
const UNSATISFIED: u8 = 113;

const COMMANDS: &[Opt] = &[
    valued('S', "status", "NODE", "the state of a node's controller"),
    flag('P', "pacemakerd", "whether the cluster's services run here"),
    flag('H', "health", ""),
    flag('D', "dc_lookup", "which node coordinates the cluster"),
    Opt(
        'N',
        "nodes",
        Takes::Optional,
        "TYPES",
        "list the configured nodes, optionally of these comma-separated types: cluster, guest, remote",
    ),
];

const ADDITIONAL: &[Opt] = &[
    valued('t', "timeout", "TIME", "how long to wait for an answer"),
    flag('B', "bash-export", "nodes as lines for a shell: export NAME=ID"),
    valued('i', "ipc-name", "NAME", "without effect; for older scripts"),
    flag('q', "quiet", "print only the result"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crmadmin",
    about: "Shows the configured nodes, and the state of the running ones",
    groups: &[
        Group { key: "command", title: "Commands", options: COMMANDS },
        Group { key: "additional", title: "Additional Options", options: ADDITIONAL },
    ],
    joined: "itKNS",
    ..Tool::EMPTY
};

/// `crmadmin`.
pub fn crmadmin(args: &[String]) -> ExitCode {
    let env = Environment::of_process();
    TOOL.run(args, &env, |args, output| carry_out(args, &env, output)).exit()
}

fn carry_out(args: &Arguments, env: &Environment, mut output: Output) -> Finished {
    if args.has("health") {
        // Pacemaker 2.1.5 knows the option, and has no more to say either.
        return output.refuse("Cluster-wide health option not supported: `crm_mon -1` shows all nodes", USAGE);
    }
    let Some((command, value)) = args.last_of(COMMANDS) else {
        output.complain("error: Must specify a command option");
        output.complain(TOOL.help(None, false).trim_end());
        return output.finish(USAGE);
    };
    if let Some(time) = args.value("timeout").filter(|time| cib_core::rules::parse_milliseconds(time).is_err()) {
        return output.refuse(&format!("--timeout needs a time such as 30s, not '{time}'"), USAGE);
    }
    let ms = args.value("timeout").and_then(|time| u64::try_from(cib_core::rules::parse_milliseconds(time).ok()?).ok());
    let source = match (Source::of(env, args.value("socket")), ms) {
        (Source::Node(live), Some(ms @ 1..)) => Source::Node(live.with_timeout(Duration::from_millis(ms))),
        (source, _) => source,
    };
    let done = match command {
        "nodes" => nodes(args, &source, value.unwrap_or("all"), &mut output),
        command => ask(args, &source, command, value.unwrap_or_default(), &mut output),
    };
    if let Err(Failure { text, .. }) = &done
        && !text.is_empty()
    {
        output.complain(&format!("error: {text}"));
    }
    output.finish(done.map_or_else(|failure| failure.code, |()| 0))
}

fn nodes(args: &Arguments, source: &Source, types: &str, output: &mut Output) -> Result<(), Failure> {
    let cib = source.read().map_err(|error| {
        let failure = Failure::unavailable("Could not connect to the CIB", &error);
        output.complain(&failure.text);
        Failure::new(format!("Command failed: {}", error.code().text()), failure.code)
    })?;
    let wanted: Vec<&str> = types.split(',').collect();
    let wanted = |kind: &str| wanted.contains(&kind) || wanted.contains(&"all");
    let found: Vec<Configured> = configured(&cib).into_iter().filter(|node| wanted(node.kind)).collect();
    let list = output.element("nodes", &[]);
    for Configured { kind, name, id } in &found {
        output.line(&match (args.has("quiet"), args.has("bash-export")) {
            (true, _) => name.clone(),
            (_, true) => format!("export {}", cib_core::quoting::shell(&format!("{name}={id}"))),
            _ => format!("{kind} node: {name} ({id})"),
        });
        output.element_in(list, "node", &[("type", kind), ("name", name), ("id", id)]);
    }
    if found.is_empty() {
        output.info("No nodes configured");
    }
    Ok(())
}

/// A node of the configuration.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Configured {
    /// `cluster`, `guest` or `remote`.
    pub(super) kind: &'static str,
    pub(super) name: String,
    pub(super) id: String,
}

/// All nodes in a document of any schema: members, then guests, then remote hosts.
pub(super) fn configured(cib: &Document) -> Vec<Configured> {
    let section = |name| cib.path(cib.root(), &["configuration", name]);
    let members = section("nodes").into_iter().flat_map(|nodes| cib.children_named(nodes, "node"));
    let members = members.filter(|&node| cib.attr(node, "type").is_none_or(|kind| kind == "member"));
    let members = members.map(|node| (cib.attr(node, "uname").or(cib.id(node)), cib.id(node)));
    let primitives: Vec<XmlNode> = section("resources")
        .into_iter()
        .flat_map(|resources| cib.descendants(resources))
        .filter(|&element| cib.name(element) == "primitive")
        .collect();
    let guests = primitives.iter().flat_map(|&primitive| {
        let pairs = cib.children_named(primitive, "meta_attributes").flat_map(|set| cib.children_named(set, "nvpair"));
        let pairs = pairs.filter(|&pair| cib.attr(pair, "name") == Some("remote-node"));
        pairs.map(|pair| (cib.attr(pair, "value"), cib.attr(pair, "value")))
    });
    let is_remote = |primitive: &&XmlNode| {
        cib.attr(**primitive, "type") == Some("remote") && cib.attr(**primitive, "provider") == Some("pacemaker")
    };
    let remotes = primitives.iter().filter(is_remote).map(|&primitive| (cib.id(primitive), cib.id(primitive)));
    let of = |kind| {
        move |(name, id): (Option<&str>, Option<&str>)| Some(Configured { kind, name: name?.into(), id: id?.into() })
    };
    members
        .filter_map(of("cluster"))
        .chain(guests.filter_map(of("guest")))
        .chain(remotes.filter_map(of("remote")))
        .collect()
}

/// Runs a command that needs the node on this machine.
fn ask(args: &Arguments, source: &Source, command: &str, value: &str, output: &mut Output) -> Result<(), Failure> {
    let mut tell = |short: &str, long: String| output.line(if args.has("quiet") { short } else { &long });
    let lost = |error: &dyn std::fmt::Display| Failure::new(format!("Lost connection to controller: {error}"), 102);
    let node = source.node().ok_or_else(|| lost(&Unavailable::Elsewhere))?;
    let report = node.status().map_err(|error| lost(&error))?;
    match command {
        "dc_lookup" => {
            let dc = report.dc.as_deref();
            let shown = dc.unwrap_or("not yet elected");
            tell(dc.unwrap_or_default(), format!("Designated Controller is: {shown}"));
            output.element("dc", &[("node_name", dc.unwrap_or_default())]);
            dc.map(|_| ()).ok_or(Failure::silent(NO_DC))
        }
        "status" => {
            let Some(state) = report.state_of(value) else {
                let text =
                    format!("Timed out waiting for reply from controller API on {value}: it is not in this partition");
                return Err(Failure::new(text, UNSATISFIED));
            };
            tell(&state, format!("Controller on {value} in state {state}: ok"));
            output.element("crmd", &[("node_name", value), ("state", &state), ("result", "ok")]);
            Ok(())
        }
        _ => {
            let (word, text) = match report.state.as_str() {
                "S_STARTING" => ("starting_daemons", "Pacemaker daemons are starting"),
                "S_STOPPING" | "S_TERMINATE" => ("shutting_down", "Pacemaker daemons are shutting down"),
                _ => ("running", "Pacemaker is running"),
            };
            let now = date(harness_client::clock::local_now().epoch_seconds());
            tell(word, format!("Status of pacemakerd: '{text}' (last updated {now})"));
            output.element("pacemakerd", &[("sys_from", "pacemakerd"), ("state", word), ("last_updated", &now)]);
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_drive::cluster::NodeReport;

    #[test]
    fn nodes_of_all_kinds_are_found() {
        let cib = Document::parse(
            "<cib><configuration><nodes><node id='1' uname='a'/><node id='2'/><node id='r' uname='r' \
             type='remote'/></nodes><resources><group id='g'><primitive id='r' class='ocf' provider='pacemaker' \
             type='remote'/></group><primitive id='vm'><meta_attributes id='m'><nvpair id='n' name='remote-node' \
             value='guest'/></meta_attributes></primitive></resources></configuration></cib>",
        )
        .unwrap();
        let found: Vec<String> =
            configured(&cib).iter().map(|node| format!("{} {} {}", node.kind, node.name, node.id)).collect();
        assert_eq!(found, ["cluster a 1", "cluster 2 2", "guest guest guest", "remote r r"]);
    }

    #[test]
    fn states_of_others_are_known_as_far_as_they_matter() {
        let report = NodeReport {
            name: "a".into(),
            state: "S_NOT_DC".into(),
            dc: Some("b".into()),
            online: ["a", "b", "c"].map(str::to_owned).into(),
            idle: true,
            ..NodeReport::default()
        };
        let state = |node| report.state_of(node);
        assert_eq!((state("A").as_deref(), state("b").as_deref()), (Some("S_NOT_DC"), Some("S_IDLE")));
        assert_eq!((state("c").as_deref(), state("d")), (Some("S_NOT_DC"), None));
    }
}
