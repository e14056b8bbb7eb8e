//! The options of `crm_resource`, and the requirements of its commands [TR-4.1, TR-4.2].

use super::super::command_line::{Group, Opt, Takes, Tool};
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
    Opt('L', "list", Takes::Nothing, "", "list all resources with their state (default)"),
    Opt('l', "list-raw", Takes::Nothing, "", "the ids of all primitives, with those of instances and parts of bundles"),
    Opt('c', "list-cts", Takes::Nothing, "", ""),
    Opt(
        'O',
        "list-operations",
        Takes::Nothing,
        "",
        "list operations since the resources were started; filter with -r and -N",
    ),
    Opt('o', "list-all-operations", Takes::Nothing, "", "list all recorded operations"),
    Opt(
        ' ',
        "list-options",
        Takes::Value,
        "TYPE",
        "options that every resource has: primitive, or fencing for fence devices",
    ),
    Opt(' ', "list-standards", Takes::Nothing, "", "list the agent standards"),
    Opt(' ', "list-ocf-providers", Takes::Nothing, "", "list the OCF providers"),
    Opt(' ', "list-agents", Takes::Value, "STD[:PROV]", "list the agents of a standard or provider: ocf:heartbeat"),
    Opt(' ', "list-ocf-alternatives", Takes::Value, "AGENT", "list the providers of this OCF agent"),
    Opt(' ', "show-metadata", Takes::Value, "SPEC", "the meta-data of an agent: ocf:heartbeat:IPaddr2"),
    Opt('q', "query-xml", Takes::Nothing, "", "the configuration of a resource, including that of its template"),
    Opt('w', "query-xml-raw", Takes::Nothing, "", "the configuration of a resource as it is written"),
    Opt(
        'g',
        "get-parameter",
        Takes::Value,
        "NAME",
        "a parameter of a resource; --meta, --utilization, --element: of another kind",
    ),
    Opt('W', "locate", Takes::Nothing, "", "where a resource runs"),
    Opt('A', "stack", Takes::Nothing, "", "its constraints, and those of the resources in them"),
    Opt('a', "constraints", Takes::Nothing, "", "its location and colocation constraints"),
    Opt('Y', "why", Takes::Nothing, "", "why resources do not run; filter with -r and -N"),
    Opt(' ', "digests", Takes::Nothing, "", "digests of its parameters on a node, whose change restarts it"),
];

const ACTIONS: &[Opt] = &[
    Opt(' ', "validate", Takes::Optional, "LEVEL", "have the agent check the parameters"),
    Opt('C', "cleanup", Takes::Nothing, "", "clear failures, and probe the failed resources again"),
    Opt('R', "refresh", Takes::Nothing, "", "clear the whole history, and probe the resources again"),
    Opt('p', "set-parameter", Takes::Value, "NAME", "set a parameter to the value of -v"),
    Opt('d', "delete-parameter", Takes::Value, "NAME", "delete a parameter"),
];

const PLACES: &[Opt] = &[
    Opt('M', "move", Takes::Nothing, "", "move a resource: to the node of -N, or away from where it runs"),
    Opt('B', "ban", Takes::Nothing, "", "keep a resource off the node of -N, or off where it runs"),
    Opt('U', "clear", Takes::Nothing, "", "undo --move and --ban"),
    Opt('e', "expired", Takes::Nothing, "", "with --clear: only constraints that have expired"),
    Opt('u', "lifetime", Takes::Value, "DURATION", "how long --move or --ban lasts: PT1H is an hour, P1D a day"),
    Opt(' ', "promoted", Takes::Nothing, "", "--move, --ban, --clear: the promoted role only"),
];

const ADVANCED: &[Opt] = &[
    Opt('D', "delete", Takes::Nothing, "", "delete a resource of the type -t from the configuration"),
    Opt('F', "fail", Takes::Nothing, "", "tell the cluster that a resource has failed on a node"),
    Opt(' ', "restart", Takes::Nothing, "", "stop a resource and all that depends on it, and start them again"),
    Opt(' ', "wait", Takes::Nothing, "", "wait until the cluster has nothing left to do"),
    Opt(' ', "force-demote", Takes::Nothing, "", "demote the resource on this machine, bypassing the cluster"),
    Opt(' ', "force-stop", Takes::Nothing, "", "stop the resource on this machine, bypassing the cluster"),
    Opt(' ', "force-start", Takes::Nothing, "", "start the resource on this machine, bypassing the cluster"),
    Opt(' ', "force-promote", Takes::Nothing, "", "promote the resource on this machine, bypassing the cluster"),
    Opt(' ', "force-check", Takes::Optional, "LEVEL", "check the resource on this machine, bypassing the cluster"),
];

const ADDITIONAL: &[Opt] = &[
    Opt('N', "node", Takes::Value, "NAME", "the node"),
    Opt(' ', "recursive", Takes::Nothing, "", "follow colocations: --constraints, and --set-parameter --meta"),
    Opt(
        ' ',
        "class",
        Takes::Value,
        "STANDARD",
        "the standard of an agent that no resource uses (--validate, --force-*)",
    ),
    Opt(' ', "provider", Takes::Value, "PROVIDER", "the provider of that agent"),
    Opt(' ', "agent", Takes::Value, "TYPE", "the name of that agent"),
    Opt(' ', "option", Takes::Value, "NAME=VALUE", "a parameter for the agent; can be given several times"),
    Opt('t', "resource-type", Takes::Value, "ELEMENT", "with --delete: primitive, group, clone, bundle or template"),
    Opt('v', "parameter-value", Takes::Value, "VALUE", "the value for --set-parameter"),
    Opt('m', "meta", Takes::Nothing, "", "parameters are meta-attributes: what the cluster does with the resource"),
    Opt('z', "utilization", Takes::Nothing, "", "parameters are utilization: what the resource needs of its node"),
    Opt(' ', "element", Takes::Nothing, "", "parameters are attributes of the resource's XML element"),
    Opt('s', "set-name", Takes::Value, "ID", "only in the set with this id"),
    Opt('i', "nvpair", Takes::Value, "ID", "only the pair with this id"),
    Opt('n', "operation", Takes::Value, "NAME", "with --cleanup: only failures of this operation"),
    Opt('I', "interval", Takes::Value, "N", "with --operation: the interval of the operation"),
    Opt('T', "timeout", Takes::Value, "TIME", "how long --wait, a step of --restart or an agent may take"),
    Opt(' ', "all", Takes::Nothing, "", "with --list-options: include advanced options"),
    Opt('x', "xml-file", Takes::Value, "FILE", ""),
    Opt('G', "get-property", Takes::Value, "NAME", ""),
    Opt('S', "set-property", Takes::Value, "NAME", ""),
    Opt('r', "resource", Takes::Value, "ID", "the resource"),
    Opt('Q', "quiet", Takes::Nothing, "", "print only the result"),
    Opt('f', "force", Takes::Nothing, "", "override safety checks; the effect depends on the command"),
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
