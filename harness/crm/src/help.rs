//! Help for the commands: a line for each, and the syntax of those with a language of their own.

use super::error::{Result, fail};
use super::levels::{Child, Command, LEVELS, level};
use super::session::Session;
use harness_tool::help::wrap;

/// The help of `crm`: level, name, arguments and description of each command.
pub const TEXTS: &[(&str, &str, &str, &str)] = &[
    (
        "",
        "status",
        "[bynode|inactive|ops|timing|failcounts|tickets|noheaders|detail|brief|full|xml|html]",
        "show nodes and resources",
    ),
    ("", "verify", "[scores]", "check the configuration"),
    (
        "",
        "report",
        "[-f TIME] [-t TIME] [-d] [-Z] [NAME]",
        "collect what happened on all nodes in one archive, without passwords",
    ),
    ("", "cib", "", "level: copies of the CIB to try changes on"),
    ("", "cibstatus", "", "level: a status to try changes with"),
    ("", "cluster", "", "level: start and stop the cluster's services"),
    ("", "configure", "", "level: the configuration"),
    ("", "corosync", "", "level: the messaging layer"),
    ("", "history", "", "level: past events and transitions"),
    ("", "maintenance", "", "level: maintenance mode of the cluster or a resource"),
    ("", "node", "", "level: nodes"),
    ("", "options", "", "level: settings of the shell"),
    ("", "ra", "", "level: resource agents"),
    ("", "resource", "", "level: resources"),
    ("", "script", "", "level: scripts for many nodes"),
    ("", "site", "", "level: tickets of several sites"),
    ("common", "cd", "[LEVEL|..]", "go to another level"),
    ("common", "help", "[COMMAND|LEVEL]", "show this help"),
    ("common", "ls", "", "list the commands of this level"),
    ("common", "quit", "", "leave the shell"),
    ("common", "up", "", "leave this level"),
    ("configure", "acl_group", "GROUP [ROLE...]", "roles of the users in a group"),
    ("configure", "acl_target", "USER [ROLE...]", "roles of a user"),
    (
        "configure",
        "alert",
        "ID PATH [attributes ...] [meta ...] [select ...] [to { RECIPIENT }]",
        "an agent that is notified of cluster events",
    ),
    (
        "configure",
        "bundle",
        "ID docker|podman|rkt NAME=VALUE... [network ...] [storage ...] [primitive RESOURCE] [meta ...]",
        "a resource in containers",
    ),
    (
        "configure",
        "clone",
        "ID RESOURCE [params ...] [meta ...]",
        "a resource that runs on several nodes; meta promotable=true for one with roles",
    ),
    (
        "configure",
        "colocation",
        "ID SCORE: RESOURCE[:ROLE] WITH-RESOURCE[:ROLE]... [node-attribute=NAME]",
        "resources that run on the same node, or never do",
    ),
    ("configure", "fencing_topology", "[NODE:] DEVICE[,DEVICE...]...", "the order in which fence devices are tried"),
    ("configure", "group", "ID RESOURCE... [params ...] [meta ...]", "resources that run together, started in order"),
    (
        "configure",
        "location",
        "ID RESOURCE SCORE: NODE | ID RESOURCE rule [SCORE:] EXPRESSION",
        "the nodes that a resource prefers",
    ),
    ("configure", "monitor", "RESOURCE[:ROLE] INTERVAL[:TIMEOUT]", "add a recurring monitor to a resource"),
    ("configure", "ms", "ID RESOURCE [params ...] [meta ...]", "the old form of a promotable clone"),
    ("configure", "node", "[ID:] NAME[:TYPE] [attributes NAME=VALUE...] [utilization NAME=VALUE...]", "a node"),
    ("configure", "op_defaults", "NAME=VALUE...", "defaults of operations"),
    (
        "configure",
        "order",
        "ID [KIND:] FIRST[:ACTION] THEN[:ACTION]... [symmetrical=BOOL]",
        "which resource is started first",
    ),
    (
        "configure",
        "primitive",
        "ID [CLASS:[PROVIDER:]]TYPE|@TEMPLATE [params NAME=VALUE...] [meta NAME=VALUE...] [utilization NAME=VALUE...] \
         [op NAME [interval=TIME] [timeout=TIME]...]...",
        "a resource",
    ),
    ("configure", "property", "[$id=SET] NAME=VALUE...", "options of the cluster"),
    ("configure", "role", "ID read|write|deny SPECIFICATION...", "rights for access control"),
    ("configure", "rsc_defaults", "NAME=VALUE...", "defaults of the meta attributes of resources"),
    ("configure", "rsc_template", "ID [CLASS:[PROVIDER:]]TYPE ...", "a template with settings that resources share"),
    (
        "configure",
        "rsc_ticket",
        "ID TICKET: RESOURCE[:ROLE]... [loss-policy=stop|demote|fence|freeze]",
        "a resource that needs a ticket",
    ),
    ("configure", "tag", "ID RESOURCE...", "a name for several resources"),
    ("configure", "user", "ID RIGHT...", "rights of a user, before schema 2.0"),
    ("configure", "xml", "'<ELEMENT .../>'", "an object as XML"),
    ("configure", "commit", "[force] [replace]", "write the changes to the CIB"),
    ("configure", "default-timeouts", "RESOURCE...", "set timeouts as the agents advise"),
    ("configure", "delete", "[--force] ID...", "remove objects"),
    ("configure", "edit", "[xml] [FILTER...]", "change objects in an editor"),
    ("configure", "erase", "[nodes]", "remove everything but the nodes, or the nodes"),
    ("configure", "filter", "PROGRAM [xml] [FILTER...]", "change objects with a program"),
    ("configure", "get_property", "[-t] NAME...", "values of cluster options"),
    ("configure", "graph", "[dot [FILE [FORMAT]]]", "a picture of the configuration"),
    ("configure", "load", "[xml] replace|update|push FILE|-", "read objects from a file"),
    (
        "configure",
        "modgroup",
        "GROUP add RESOURCE [after|before MEMBER] | GROUP remove RESOURCE",
        "change the members of a group",
    ),
    (
        "configure",
        "ptest",
        "[nograph] [v...] [scores] [utilization] [actions]",
        "show what the cluster would do with the changes",
    ),
    ("configure", "meta", "[CLASS:[PROVIDER:]]AGENT", "parameters and operations of an agent"),
    ("configure", "refresh", "", "read the CIB again, dropping changes"),
    ("configure", "rename", "OLD NEW", "give an object another id"),
    ("configure", "rsctest", "RESOURCE... [NODE...]", "refused: use `validate-all` and `crm maintenance action`"),
    ("configure", "save", "[xml] [FILTER...] FILE", "write objects to a file"),
    ("configure", "schema", "[NAME]", "show or change the schema"),
    ("configure", "set", "ID.[OP.][INTERVAL.]NAME VALUE", "change one value"),
    ("configure", "show", "[xml] [ID|type:KIND|tag:TAG|related:ID|changed...]", "show objects"),
    ("configure", "upgrade", "[force]", "raise the schema to the newest"),
    ("configure", "validate-all", "RESOURCE", "let the agent check its parameters"),
    ("configure", "verify", "", "check the configuration"),
    ("configure", "assist", "", "level: help with common changes"),
    ("configure", "template", "", "level: configurations made from templates"),
    ("resource", "ban", "RESOURCE [NODE] [LIFETIME] [force]", "keep a resource away from a node"),
    ("resource", "cleanup", "[RESOURCE] [NODE]", "clear failures"),
    ("resource", "clear", "RESOURCE", "undo move and ban"),
    ("resource", "constraints", "RESOURCE", "the constraints of a resource"),
    ("resource", "demote", "RESOURCE", "demote a promotable clone"),
    ("resource", "failcount", "RESOURCE set|delete|show NODE [VALUE]", "fail counts"),
    ("resource", "locate", "RESOURCE...", "where a resource runs"),
    ("resource", "maintenance", "RESOURCE [on|off]", "turn maintenance mode of a resource on or off"),
    ("resource", "manage", "RESOURCE", "let the cluster manage a resource"),
    ("resource", "meta", "RESOURCE set|delete|show NAME [VALUE]", "meta attributes"),
    ("resource", "move", "RESOURCE [NODE] [LIFETIME] [force]", "move a resource to a node"),
    ("resource", "operations", "[RESOURCE] [NODE]", "show the operation history"),
    ("resource", "param", "RESOURCE set|delete|show NAME [VALUE]", "parameters"),
    ("resource", "promote", "RESOURCE", "promote a promotable clone"),
    ("resource", "refresh", "[RESOURCE] [NODE]", "clear the history and probe again"),
    ("resource", "restart", "RESOURCE...", "stop and start resources"),
    ("resource", "scores", "", "why resources are placed where they are"),
    ("resource", "secret", "RESOURCE set|stash|unstash|delete|show|check NAME [VALUE]", "values kept outside the CIB"),
    ("resource", "start", "RESOURCE...", "start resources"),
    ("resource", "status", "[RESOURCE...]", "show resources"),
    ("resource", "stop", "RESOURCE...", "stop resources"),
    ("resource", "trace", "RESOURCE [OPERATION] [INTERVAL] [DIRECTORY]", "let the agent write a trace"),
    ("resource", "unmanage", "RESOURCE", "stop managing a resource"),
    ("resource", "untrace", "RESOURCE [OPERATION] [INTERVAL]", "stop tracing"),
    ("resource", "utilization", "RESOURCE set|delete|show NAME [VALUE]", "the capacity that a resource needs"),
    ("resource", "why", "RESOURCE [NODE]", "why it runs where it does, or does not run"),
    ("node", "attribute", "NODE set|delete|show NAME [VALUE]", "permanent attributes"),
    ("node", "clearstate", "[NODE]", "tell the cluster that a node is down"),
    ("node", "delete", "NODE", "remove a node"),
    ("node", "fence", "NODE", "power-cycle a node"),
    ("node", "maintenance", "[NODE]", "put a node into maintenance mode"),
    ("node", "online", "[NODE...|--all]", "end standby"),
    ("node", "ready", "[NODE]", "end maintenance"),
    ("node", "server", "[NODE...]", "names of the machines"),
    ("node", "show", "[NODE]", "show nodes with their attributes"),
    ("node", "standby", "[NODE...|--all] [reboot|forever]", "move all resources off a node"),
    ("node", "status", "[NODE]", "the nodes in the configuration, as XML"),
    ("node", "status-attr", "NODE set|delete|show NAME [VALUE]", "attributes until reboot"),
    ("node", "utilization", "NODE set|delete|show NAME [VALUE]", "the capacity of a node"),
    ("options", "reset", "", "restore the defaults"),
    ("options", "save", "", "keep the settings in ~/.config/crm/crm.conf"),
    ("options", "set", "SECTION.NAME VALUE", "change a setting"),
    ("options", "show", "[all|NAME]", "show settings"),
    ("options", "add-quotes", "yes|no", "has no effect"),
    ("options", "check-frequency", "always|on-verify|never", "whether resources are checked against their agents"),
    ("options", "check-mode", "strict|relaxed", "whether failed checks are errors"),
    ("options", "editor", "PROGRAM", "the program for `edit`"),
    ("options", "manage-children", "ask|never|always", "whether commands on a group overrule its members"),
    ("options", "output", "STYLE", "has no effect"),
    ("options", "pager", "PROGRAM", "has no effect"),
    ("options", "skill-level", "operator|administrator|expert", "has no effect"),
    ("options", "sort-elements", "yes|no", "whether objects are shown sorted"),
    ("options", "user", "USER", "has no effect"),
    ("options", "wait", "yes|no", "whether commands wait for the cluster"),
    ("ra", "classes", "", "classes and providers of agents"),
    ("ra", "info", "[CLASS:[PROVIDER:]]AGENT", "parameters and operations of an agent"),
    ("ra", "list", "CLASS [PROVIDER]", "agents of a class"),
    ("ra", "providers", "AGENT [CLASS]", "providers that have an agent"),
    ("ra", "validate", "AGENT [NAME=VALUE...]", "let an agent check parameters"),
    ("cib", "commit", "[NAME]", "write a shadow to the CIB"),
    ("cib", "delete", "NAME", "remove a shadow"),
    ("cib", "diff", "", "how the shadow differs"),
    ("cib", "import", "FILE|NUMBER [NAME]", "make a shadow of a transition's input"),
    ("cib", "list", "", "list the shadows"),
    ("cib", "new", "[NAME] [withstatus] [force] [empty]", "make a shadow and use it"),
    ("cib", "reset", "NAME", "copy the CIB to a shadow again"),
    ("cib", "use", "[NAME|live] [withstatus]", "work on a shadow, or on the CIB"),
    ("cibstatus", "load", "FILE|shadow:NAME|live", "take the status of another CIB"),
    ("cibstatus", "node", "NODE online|offline|unclean", "set the state of a node"),
    ("cibstatus", "op", "OPERATION[:SECONDS] RESOURCE EXIT_CODE [STATUS] [NODE]", "set the result of an operation"),
    ("cibstatus", "origin", "", "where the status came from"),
    ("cibstatus", "quorum", "BOOL", "set whether the partition has quorum"),
    ("cibstatus", "run", "[nograph] [v...] [scores] [utilization] [actions]", "what the cluster would do"),
    ("cibstatus", "save", "[FILE|shadow:NAME]", "write this status to a CIB"),
    ("cibstatus", "show", "[changed]", "nodes and resources, or what was changed"),
    ("cibstatus", "simulate", "[nograph] [v...] [scores] [utilization] [actions]", "what the cluster would do"),
    ("cibstatus", "ticket", "TICKET grant|revoke|activate|standby", "set the state of a ticket"),
    ("cluster", "add", "NODE[=ADDRESS]...", "add machines to this cluster"),
    ("cluster", "copy", "FILE [NODE...]", "copy a file to other machines"),
    ("cluster", "diff", "[--checksum] FILE [NODE...]", "compare a file with that of other machines"),
    ("cluster", "disable", "[NODE...|--all]", "do not start the node when the machine starts"),
    ("cluster", "enable", "[NODE...|--all]", "start the node when the machine starts"),
    ("cluster", "health", "", "refused: use `crm status` and `crm verify`"),
    ("cluster", "init", "[-n NAME] [-i INTERFACE]... [-N NODE]...", "create a cluster of this machine and others"),
    ("cluster", "join", "-c NODE [-i INTERFACE]...", "add this machine to the cluster of another node"),
    ("cluster", "remove", "NODE...", "remove machines from this cluster"),
    ("cluster", "restart", "[NODE...|--all]", "stop and start the node on this machine, or on others"),
    ("cluster", "run", "COMMAND", "run a command, if the cluster has only this node"),
    ("cluster", "start", "[NODE...|--all]", "start the node on this machine, or on others"),
    ("cluster", "status", "", "services and links of this machine"),
    ("cluster", "stop", "[NODE...|--all]", "stop the node on this machine, or on others"),
    ("cluster", "test-fencing", "[--yes] NODE", "move the services of a node away, and really switch it off and on"),
    ("cluster", "wait_for_startup", "[SECONDS]", "wait until the node here answers"),
    ("corosync", "add-node", "ADDRESS [NAME]", "refused: use `crm cluster add`"),
    ("corosync", "del-node", "ADDRESS", "refused: use `crm cluster remove`"),
    ("corosync", "diff", "[--checksum] [NODE...]", "compare corosync.conf with that of other machines"),
    ("corosync", "edit", "", "change corosync.conf of this machine in an editor"),
    ("corosync", "get", "SECTION.KEY", "values in corosync.conf, one per line"),
    ("corosync", "log", "", "the log file that corosync.conf names"),
    ("corosync", "pull", "NODE", "take corosync.conf from another machine"),
    (
        "corosync",
        "push",
        "[--back] [NODE...]",
        "check and apply corosync.conf on all nodes, or only copy it to the named ones",
    ),
    ("corosync", "reload", "", "reload corosync.conf on all nodes"),
    ("corosync", "set", "SECTION.KEY VALUE", "change a value in corosync.conf of this machine"),
    ("corosync", "show", "", "print corosync.conf of this machine"),
    ("corosync", "status", "[ring|quorum]", "links, or votes and quorum"),
    ("history", "detail", "0|1", "1 also shows details for experts"),
    (
        "history",
        "diff",
        "PE|live PE|live [status]",
        "how the configuration or the status differs between two decisions",
    ),
    ("history", "events", "", "faults, failures, changes and decisions, and the current state"),
    ("history", "exclude", "[REGEX|clear]", "hide matching lines"),
    ("history", "graph", "PE [dot [FILE]]", "the configuration of a transition as a DOT graph"),
    ("history", "info", "", "summary: period, nodes, resources, decisions"),
    ("history", "latest", "", "wait until the cluster is idle, then show the last events and their causes"),
    (
        "history",
        "limit",
        "[FROM [TO]]",
        "show only this time: 02:13, \"Sun 5 20:46\", \"2 hours ago\"; default: the last day",
    ),
    ("history", "log", "[NODE...]", "the merged log of all nodes"),
    ("history", "node", "NODE...", "when nodes joined, were lost or fenced; regular expressions can be used"),
    (
        "history",
        "peinputs",
        "[PE|FROM:TO]... [v]",
        "the input files of decisions; v: the users who had changed the configuration",
    ),
    ("history", "refresh", "[force]", "reload the history"),
    ("history", "resource", "RESOURCE...", "operations and failures of resources, and changes of their configuration"),
    (
        "history",
        "session",
        "[save|load|delete|pack|update|list] [NAME]",
        "save this view under a name, or pack it into an archive",
    ),
    ("history", "setnodes", "NODE...", "not needed: the cluster knows its nodes"),
    ("history", "show", "PE [status]", "the configuration or the status at a transition"),
    ("history", "source", "[REPORT|live]", "use a report (directory or archive) or the running cluster"),
    (
        "history",
        "transition",
        "[PE] [nograph] [v...] [scores] [actions] [utilization] | log [PE] | tags [PE] | save [PE [NAME]] | showdot \
         [PE]",
        "decisions with their causes and results. PE is a number, a name such as pe-warn-2, or 0 for the last, -1 for \
         the one before",
    ),
    ("history", "transitions", "", "all decisions, with their effects"),
    ("history", "wdiff", "PE|live PE|live [status]", "the same as diff"),
    ("site", "ticket", "grant|revoke|delete|standby|activate|show|time TICKET", "tickets"),
    ("maintenance", "action", "RESOURCE ACTION", "run an agent by hand, on this machine"),
    ("maintenance", "off", "[RESOURCE]", "end maintenance of everything, or of a resource"),
    ("maintenance", "on", "[RESOURCE]", "put the cluster or a resource into maintenance mode"),
    ("assist", "template", "RESOURCE...", "a template of what resources have in common"),
    ("assist", "weak-bond", "RESOURCE RESOURCE...", "resources that run on one node without depending on each other"),
];

/// The text of a command or level in a level.
pub(super) fn text(place: &str, name: &str) -> Option<(&'static str, &'static str)> {
    let of = |place: &str| {
        TEXTS
            .iter()
            .find(|(level, command, ..)| *level == place && *command == name)
            .map(|&(_, _, args, about)| (args, about))
    };
    of(place).or_else(|| of("common")).or_else(|| of(""))
}

/// Every command and level of a level, a line each.
fn overview(place: &str) {
    let here = level(place);
    println!("{}", if place.is_empty() { "Commands:".to_owned() } else { format!("Commands of {place}:") });
    let own = here.commands().filter(|command| !super::levels::COMMON.iter().any(|c| c.name == command.name));
    let names: Vec<&str> = own.map(|command| command.name).chain(here.levels.iter().copied()).collect();
    let common = here.commands().map(|command| command.name).filter(|name| !names.contains(name));
    let width = names.iter().map(|name| name.len()).max().unwrap_or(0).max(10) + 2;
    for name in names.iter().copied().chain(common) {
        let about = text(place, name).map_or("", |(_, about)| about);
        println!("{}", wrap(&format!("  {name:width$}{about}")));
    }
    println!("\n'help NAME' shows more about each.");
}

fn explain(place: &str, command: &Command) {
    let (form, about) = text(place, command.name).unwrap_or((command.arguments, ""));
    println!("{}", wrap(&format!("{about}\n\nUsage: {} {form}", command.name)));
}

/// Answers a command line that ends with `--help`, which needs no cluster. Returns whether it was one.
pub(super) fn answer_option(words: &[String]) -> bool {
    let Some((_, path)) = words.split_last().filter(|(last, _)| matches!(last.as_str(), "--help" | "-h")) else {
        return false;
    };
    let mut place = "";
    for (at, word) in path.iter().enumerate() {
        match level(place).find(word) {
            Some(Child::Level(name)) => place = name,
            // After arguments the word may be a value, and `status` has the help of `crm_mon`.
            Some(Child::Command { command, .. }) if at + 1 == path.len() && (place, command.name) != ("", "status") => {
                explain(place, command);
                return true;
            }
            _ => return false,
        }
    }
    overview(place);
    true
}

/// `help`: of this level, of a command in it or a level anywhere, of a command in a level.
pub(super) fn help(session: &mut Session, arguments: &[String]) -> Result {
    let here = session.levels.last().copied().unwrap_or_default();
    let (place, topic) = match arguments {
        [] => {
            overview(here);
            return Ok(());
        }
        [topic] => (here, topic.as_str()),
        [place, topic, ..] => (place.as_str(), topic.as_str()),
    };
    let found = level(place).commands().find(|command| command.name == topic || command.aliases.contains(&topic));
    if let Some(command) = found.filter(|_| level(place).name == place) {
        explain(place, command);
        return Ok(());
    }
    match LEVELS.iter().find(|level| level.name == topic && !topic.is_empty()) {
        Some(level) => {
            overview(level.name);
            Ok(())
        }
        None => fail(format!("no help for {topic}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_explained() {
        let unused = ["cluster", "corosync", "script", "template"];
        for level in LEVELS.iter().filter(|level| !unused.contains(&level.name)) {
            for name in level.commands().map(|command| command.name).chain(level.levels.iter().copied()) {
                assert!(text(level.name, name).is_some(), "{} {name}", level.name);
            }
        }
    }

    #[test]
    fn nothing_else_is() {
        for (place, name, ..) in TEXTS.iter().filter(|(place, ..)| *place != "common") {
            let level = level(place);
            assert_eq!(level.name, *place);
            assert!(level.commands().any(|c| c.name == *name) || level.levels.contains(name), "{place} {name}");
        }
    }
}
