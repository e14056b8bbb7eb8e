//! The options of `crm_resource`, and the requirements of its commands [TR-4.1, TR-4.2].

use super::super::command_line::{Group, Opt, Takes, Tool, flag, valued};
use crate::cib_tools::tool::Arguments;
use cib_core::rules::parse_milliseconds;

/// How `--resource` is looked up [ST-18.2].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Find {
    /// Not at all. Any text is accepted.
    Nothing,
    /// By id, or by its name in histories.
    History,
    /// Also by the name without an instance number, unless instances are unique.
    Anonymous,
    /// Also by the name without an instance number.
    Base,
}

/// A command.
pub(super) struct Command {
    pub(super) name: &'static str,
    pub(super) find: Find,
    /// Whether it refuses a single instance of a clone.
    pub(super) whole: bool,
    /// What it needs: `R` a resource, `N` a node, `S` the CIB with its status.
    pub(super) needs: &'static str,
}

const fn command(name: &'static str, find: Find, needs: &'static str) -> Command {
    Command { name, find, whole: false, needs }
}

const fn whole(name: &'static str, needs: &'static str) -> Command {
    Command { name, find: Find::Anonymous, whole: true, needs }
}

/// All commands. The first is the default.
pub(super) const COMMANDS: &[Command] = &[
    command("list", Find::Nothing, "S"),
    command("list-raw", Find::Nothing, "S"),
    command("list-cts", Find::Nothing, "S"),
    command("list-operations", Find::Nothing, "S"),
    command("list-all-operations", Find::Nothing, "S"),
    command("list-options", Find::Nothing, ""),
    command("list-standards", Find::Nothing, ""),
    command("list-ocf-providers", Find::Nothing, ""),
    command("list-agents", Find::Nothing, ""),
    command("list-ocf-alternatives", Find::Nothing, ""),
    command("show-metadata", Find::Nothing, ""),
    command("query-xml", Find::Base, "RS"),
    command("query-xml-raw", Find::Base, "RS"),
    command("locate", Find::Anonymous, "RS"),
    command("constraints", Find::Anonymous, "RS"),
    command("stack", Find::Anonymous, "RS"),
    command("why", Find::Anonymous, "S"),
    command("digests", Find::Anonymous, "RNS"),
    command("get-parameter", Find::Base, "RS"),
    command("set-parameter", Find::Base, "RS"),
    command("delete-parameter", Find::Base, "RS"),
    command("get-property", Find::Base, "RS"),
    command("set-property", Find::Base, "RS"),
    whole("move", "RS"),
    whole("ban", "RS"),
    whole("clear", "RS"),
    command("delete", Find::Nothing, "R"),
    command("cleanup", Find::Anonymous, "S"),
    command("refresh", Find::Anonymous, "S"),
    command("fail", Find::History, "RNS"),
    whole("restart", "RS"),
    command("wait", Find::Nothing, ""),
    command("validate", Find::Anonymous, "RS"),
    command("force-start", Find::Anonymous, "RS"),
    command("force-stop", Find::Anonymous, "RS"),
    command("force-promote", Find::Anonymous, "RS"),
    command("force-demote", Find::Anonymous, "RS"),
    command("force-check", Find::Anonymous, "RS"),
];

const QUERIES: &[Opt] = &[
    flag('L', "list", "list all resources with their state (default)"),
    flag('l', "list-raw", "the ids of all primitives, with those of instances and parts of bundles"),
    flag('c', "list-cts", ""),
    flag('O', "list-operations", "list operations since the resources were started; filter with -r and -N"),
    flag('o', "list-all-operations", "list all recorded operations"),
    valued(' ', "list-options", "TYPE", "options that every resource has: primitive, or fencing for fence devices"),
    flag(' ', "list-standards", "list the agent standards"),
    flag(' ', "list-ocf-providers", "list the OCF providers"),
    valued(' ', "list-agents", "STD[:PROV]", "list the agents of a standard or provider: ocf:heartbeat"),
    valued(' ', "list-ocf-alternatives", "AGENT", "list the providers of this OCF agent"),
    valued(' ', "show-metadata", "SPEC", "the meta-data of an agent: ocf:heartbeat:IPaddr2"),
    flag('q', "query-xml", "the configuration of a resource, including that of its template"),
    flag('w', "query-xml-raw", "the configuration of a resource as it is written"),
    valued(
        'g',
        "get-parameter",
        "NAME",
        "a parameter of a resource; --meta, --utilization, --element: of another kind",
    ),
    flag('W', "locate", "where a resource runs"),
    flag('A', "stack", "its constraints, and those of the resources in them"),
    flag('a', "constraints", "its location and colocation constraints"),
    flag('Y', "why", "why resources do not run; filter with -r and -N"),
    flag(' ', "digests", "digests of its parameters on a node, whose change restarts it"),
];

const ACTIONS: &[Opt] = &[
    Opt(' ', "validate", Takes::Optional, "LEVEL", "have the agent check the parameters"),
    flag('C', "cleanup", "clear failures, and probe the failed resources again"),
    flag('R', "refresh", "clear the whole history, and probe the resources again"),
    valued('p', "set-parameter", "NAME", "set a parameter to the value of -v"),
    valued('d', "delete-parameter", "NAME", "delete a parameter"),
];

const PLACES: &[Opt] = &[
    flag('M', "move", "move a resource: to the node of -N, or away from where it runs"),
    flag('B', "ban", "keep a resource off the node of -N, or off where it runs"),
    flag('U', "clear", "undo --move and --ban"),
    flag('e', "expired", "with --clear: only constraints that have expired"),
    valued('u', "lifetime", "DURATION", "how long --move or --ban lasts: PT1H is an hour, P1D a day"),
    flag(' ', "promoted", "--move, --ban, --clear: the promoted role only"),
];

const ADVANCED: &[Opt] = &[
    flag('D', "delete", "delete a resource of the type -t from the configuration"),
    flag('F', "fail", "tell the cluster that a resource has failed on a node"),
    flag(' ', "restart", "stop a resource and all that depends on it, and start them again"),
    flag(' ', "wait", "wait until the cluster has nothing left to do"),
    flag(' ', "force-demote", "demote the resource on this machine, bypassing the cluster"),
    flag(' ', "force-stop", "stop the resource on this machine, bypassing the cluster"),
    flag(' ', "force-start", "start the resource on this machine, bypassing the cluster"),
    flag(' ', "force-promote", "promote the resource on this machine, bypassing the cluster"),
    Opt(' ', "force-check", Takes::Optional, "LEVEL", "check the resource on this machine, bypassing the cluster"),
];

const ADDITIONAL: &[Opt] = &[
    valued('N', "node", "NAME", "the node"),
    flag(' ', "recursive", "follow colocations: --constraints, and --set-parameter --meta"),
    valued(' ', "class", "STANDARD", "the standard of an agent that no resource uses (--validate, --force-*)"),
    valued(' ', "provider", "PROVIDER", "the provider of that agent"),
    valued(' ', "agent", "TYPE", "the name of that agent"),
    valued(' ', "option", "NAME=VALUE", "a parameter for the agent; can be given several times"),
    valued('t', "resource-type", "ELEMENT", "with --delete: primitive, group, clone, bundle or template"),
    valued('v', "parameter-value", "VALUE", "the value for --set-parameter"),
    flag('m', "meta", "parameters are meta-attributes: what the cluster does with the resource"),
    flag('z', "utilization", "parameters are utilization: what the resource needs of its node"),
    flag(' ', "element", "parameters are attributes of the resource's XML element"),
    valued('s', "set-name", "ID", "only in the set with this id"),
    valued('i', "nvpair", "ID", "only the pair with this id"),
    valued('n', "operation", "NAME", "with --cleanup: only failures of this operation"),
    valued('I', "interval", "N", "with --operation: the interval of the operation"),
    valued('T', "timeout", "TIME", "how long --wait, a step of --restart or an agent may take"),
    flag(' ', "all", "with --list-options: include advanced options"),
    valued('x', "xml-file", "FILE", ""),
    valued('G', "get-property", "NAME", ""),
    valued('S', "set-property", "NAME", ""),
    valued('r', "resource", "ID", "the resource"),
    flag('Q', "quiet", "print only the result"),
    flag('f', "force", "override safety checks; the effect depends on the command"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_resource",
    about: "Shows where resources run and why, and moves, changes, restarts and repairs them",
    parameters: "[NAME=VALUE…]",
    groups: &[
        Group { key: "queries", title: "Queries", options: QUERIES },
        Group { key: "commands", title: "Commands", options: ACTIONS },
        Group { key: "locations", title: "Locations", options: PLACES },
        Group { key: "advanced", title: "Advanced", options: ADVANCED },
        Group { key: "additional", title: "Additional Options", options: ADDITIONAL },
    ],
    synonyms: &[('H', "host-uname", "node"), (' ', "master", "promoted")],
    joined: "GHINSTdginpstuvx",
    examples: "\nExamples:\n\nWhere does web run?\n\n  crm_resource --resource web --locate\n\nMove it to node2, then \
        remove the constraint:\n\n  crm_resource --resource web --move --node node2\n  crm_resource --resource web \
        --clear\n\nClear its failures, once their cause is gone:\n\n  crm_resource --resource web --cleanup\n",
};

/// Checks the values of options. Returns an error message.
pub(super) fn refused(args: &Arguments) -> Option<String> {
    let wrong = |(name, value): &(&'static str, Option<String>)| {
        let value = value.as_deref()?;
        let fine = match *name {
            "validate" | "force-check" => {
                let level = value.parse::<u32>().is_ok();
                return (!level).then(|| format!("Invalid check level setting: {value}"));
            }
            "list-options" => matches!(value, "primitive" | "fencing"),
            "timeout" | "interval" => parse_milliseconds(value).is_ok_and(|ms| ms >= 0),
            "option" => value.split_once('=').is_some_and(|(name, _)| !name.is_empty()),
            _ => true,
        };
        (!fine).then(|| format!("Error parsing option --{name}"))
    };
    args.options.iter().find_map(wrong)
}
