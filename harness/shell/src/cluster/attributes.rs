//! `attrd_updater`: transient attributes of nodes, on a running node. Agents use it to report their state [RA-2.10].

use crate::cib_tools::tool::{Arguments, Environment};
use crate::command_line::{Group, Opt, Tool, USAGE, flag, valued};
use crate::failure::{BAD_DATA, Failure, NO_CLUSTER, NO_SUCH};
use crate::output::Output;
use cib_core::xml::check_text;
use harness_client::{ClientError, NodeClient};
use harness_drive::control::Question;
use policy_core::coordinator::attributes::{Request as Change, SyncPoint, Update};
use std::process::ExitCode;

/// A query for an attribute that no node has had.
const UNKNOWN_ATTRIBUTE: u8 = 78;

const COMMANDS: &[Opt] = &[
    valued('U', "update", "VALUE", "set the value"),
    valued('B', "update-both", "VALUE", "set the value and the delay"),
    flag('Y', "update-delay", "set only the delay"),
    flag('Q', "query", "show the value"),
    flag('D', "delete", "delete the attribute"),
    flag('R', "refresh", "write all attributes to the CIB at once, whatever their delay"),
];

const ADDITIONAL: &[Opt] = &[
    valued('n', "name", "NAME", "the attribute"),
    valued('d', "delay", "TIME", "how long it must stay unchanged before it is written"),
    valued('N', "node", "NODE", "the node (default: the local node)"),
    flag('A', "all", "of all nodes, with --query"),
    flag('p', "private", "keep it out of the CIB, with --update"),
    flag('q', "quiet", ""),
    valued('s', "set", "ID", "the set in the CIB, for a new attribute"),
    valued('P', "pattern", "REGEX", "set or unset all attributes whose names match"),
    flag('z', "utilization", "create a new attribute as a utilization attribute"),
    valued('l', "lifetime", "LIFETIME", ""),
    valued('W', "wait", "HOW", "wait until the change has propagated: no, local or cluster"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "attrd_updater",
    about: "Shows, sets and unsets attributes that last until their node leaves, on the local node",
    parameters: "-n NAME",
    groups: &[
        Group { key: "commands", title: "Commands", options: COMMANDS },
        Group { key: "additional", title: "Additional Options", options: ADDITIONAL },
    ],
    synonyms: &[('v', "attr-value", "update"), ('S', "section", "lifetime")],
    ..Tool::EMPTY
};

/// An error message, and the exit status.
struct Failed(String, u8);

impl From<ClientError> for Failed {
    fn from(silent: ClientError) -> Failed {
        let code = if matches!(silent, ClientError::Refused(_)) { NO_SUCH } else { NO_CLUSTER };
        Failed(silent.to_string(), code)
    }
}

/// `attrd_updater`.
pub fn attrd_updater(args: &[String]) -> ExitCode {
    let env = Environment::of_process();
    TOOL.run(args, &env, |args, mut output| {
        let live = NodeClient::at(args.value("socket"));
        let result = serve(args, &env, &live, &mut output);
        output.end(result.map_err(|Failed(text, code)| Failure::new(text, code)))
    })
    .exit()
}

fn serve(args: &Arguments, env: &Environment, live: &NodeClient, output: &mut Output) -> Result<(), Failed> {
    for (option, value) in &args.options {
        check_text(&format!("--{option}"), value.as_deref().unwrap_or_default())
            .map_err(|error| Failed(error.to_string(), BAD_DATA))?;
    }
    let (command, value) = args.last_of(COMMANDS).unwrap_or(("query", None));
    let usage = |text: &str| Failed(text.to_owned(), USAGE);
    let until = match args.value("wait") {
        None | Some("no") => None,
        Some("local") => Some(SyncPoint::Local),
        Some("cluster") => Some(SyncPoint::Cluster),
        Some(_) => return Err(usage("--wait= must be one of 'no', 'local', 'cluster'")),
    };
    let order = |request| Ok(live.inquire(Question::ChangeAttributes { request, until }).map(drop)?);
    if command == "refresh" {
        return order(Change::Refresh);
    }
    let pattern = args.value("pattern");
    if pattern.is_some() && (args.has("name") || matches!(command, "query" | "update-delay")) {
        return Err(usage("--pattern cannot be combined with --name, and only sets or deletes values"));
    }
    let name = pattern.or(args.value("name")).ok_or_else(|| usage("Missing argument for --name"))?;
    let delay_ms = args.value("delay").and_then(delay);
    // Agents rely on this: ocf:pacemaker:SysInfo of Pacemaker 3.0 passes `-d -d 0`.
    if let (Some(text), None) = (args.value("delay"), delay_ms) {
        output.note(&format!("attrd_updater: warning: the delay '{text}' is not a time, and is ignored\n"));
    }
    match (command, delay_ms) {
        ("query", _) if args.has("all") => show(live, name, None, output),
        ("query", _) => show(live, name, Some(node(args, env, live)?), output),
        ("update-delay" | "update-both", None) => Err(usage(&format!("--{command} needs --delay"))),
        ("update-delay", Some(delay_ms)) => order(Change::UpdateDelay { name: name.to_owned(), delay_ms }),
        _ => {
            let update = Update {
                delay_ms,
                set_delay: command == "update-both",
                private: args.has("private"),
                utilization: args.has("utilization"),
                set: args.value("set").map(str::to_owned),
                ..Update::new(name, value, &node(args, env, live)?)
            };
            match pattern {
                Some(pattern) => order(Change::UpdateMatching { pattern: pattern.to_owned(), update }),
                None => Ok(live.update(update, until)?),
            }
        }
    }
}

/// Shows the value of one node, or those of all. A value that is unset is shown as empty.
fn show(live: &NodeClient, name: &str, of: Option<String>, output: &mut Output) -> Result<(), Failed> {
    let mut rows: Vec<_> =
        live.attributes(Some(name))?.into_iter().map(|row| (row.node, row.value.unwrap_or_default())).collect();
    if rows.is_empty() {
        return Err(Failed(format!("Could not query value of {name}: attribute does not exist"), UNKNOWN_ATTRIBUTE));
    }
    if let Some(asked) = of {
        let found = rows.into_iter().find(|(node, _)| node.eq_ignore_ascii_case(&asked));
        rows = vec![found.unwrap_or((asked, String::new()))];
    }
    for (node, value) in rows {
        output.element("attribute", &[("name", name), ("value", &value), ("host", &node)]);
        output.line(&format!("name=\"{name}\" host=\"{node}\" value=\"{value}\""));
    }
    Ok(())
}

/// The node that is meant: from the command line, else from the agent's environment, else the one that is asked.
fn node(args: &Arguments, env: &Environment, live: &NodeClient) -> Result<String, Failed> {
    let given = args.value("node").filter(|name| !matches!(*name, "" | "localhost"));
    match given.or(env.node_of_agent()) {
        Some(name) => Ok(name.to_owned()),
        None => Ok(live.status()?.name),
    }
}

/// A delay in milliseconds. A number without a unit means seconds.
fn delay(text: &str) -> Option<u64> {
    cib_core::rules::parse_milliseconds(text).ok().and_then(|ms| u64::try_from(ms).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_are_seconds_without_a_unit() {
        assert_eq!((delay("5"), delay("5s"), delay("200ms"), delay("soon")), (Some(5000), Some(5000), Some(200), None));
    }
}
