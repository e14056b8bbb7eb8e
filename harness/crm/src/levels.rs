//! The levels of the shell with their commands, and how a word is matched with a command [SH-16.2].

use super::error::Result;
use super::session::Session;
use super::{
    assist, cibstatus, cluster, configure, corosync, failcount, fence, help, history, live, load, maintenance, monitor,
    navigation, node, options, ra, report, resource, roles, run_agent, shadow, status, ticket, trace, unsupported,
    verbs,
};

/// Runs a command.
pub(super) type Run = fn(&mut Session, &[String]) -> Result;

/// A command of a level.
pub(super) struct Command {
    pub(super) name: &'static str,
    pub(super) aliases: &'static [&'static str],
    /// Names of the arguments, for the message about a wrong number of them.
    pub(super) arguments: &'static str,
    pub(super) least: usize,
    pub(super) most: usize,
    pub(super) run: Run,
    makes_object: bool,
}

impl Command {
    /// Whether this word, which begins with `#`, can begin a comment instead of being an argument. Values may begin
    /// with `#`, and for the language a `#` alone is an argument, as in crmsh [SH-2.3].
    pub(super) fn takes_remark(&self, word: &str) -> bool {
        let values = ["value", "cmd", "prog"].iter().any(|part| self.arguments.contains(part));
        !(values || (self.makes_object && word == "#"))
    }
}

/// A level.
pub(super) struct Level {
    pub(super) name: &'static str,
    pub(super) commands: &'static [Command],
    pub(super) levels: &'static [&'static str],
}

const ANY: usize = usize::MAX;

const fn command(
    name: &'static str,
    aliases: &'static [&'static str],
    arguments: &'static str,
    least: usize,
    most: usize,
    run: Run,
) -> Command {
    Command { name, aliases, arguments, least, most, run, makes_object: false }
}

/// A command that creates an object. The crm language reads its arguments.
const fn object(name: &'static str, aliases: &'static [&'static str]) -> Command {
    Command { makes_object: true, ..command(name, aliases, "[args ...]", 0, ANY, configure::object) }
}

/// A command of level `options` that sets the option of its name.
const fn setting(name: &'static str) -> Command {
    command(name, &[], "value", 1, 1, options::set_by_name)
}

/// Commands of every level.
pub(super) const COMMON: &[Command] = &[
    command("cd", &[], "[optarg]", 0, 1, navigation::cd),
    command("help", &["?", "-h", "--help"], "[topic] [subtopic]", 0, ANY, help::help),
    command("ls", &[], "", 0, 0, navigation::ls),
    command("quit", &["bye", "exit"], "", 0, 0, navigation::quit),
    command("up", &["end", "back"], "", 0, 0, navigation::up),
];

pub(super) const LEVELS: &[Level] = &[
    Level {
        name: "",
        commands: &[
            command("report", &[], "[args ...]", 0, ANY, report::report),
            command("status", &[], "[args ...]", 0, ANY, monitor::status),
            command("verify", &[], "[args ...]", 0, ANY, configure::verify_at_root),
        ],
        levels: &[
            "cib",
            "cibstatus",
            "cluster",
            "configure",
            "corosync",
            "history",
            "maintenance",
            "node",
            "options",
            "ra",
            "resource",
            "script",
            "site",
        ],
    },
    Level {
        name: "configure",
        commands: &[
            object("acl_group", &[]),
            object("acl_target", &[]),
            object("alert", &[]),
            object("bundle", &[]),
            object("clone", &[]),
            object("colocation", &["collocation"]),
            object("fencing_topology", &[]),
            object("group", &[]),
            object("location", &[]),
            object("monitor", &[]),
            object("ms", &["master"]),
            object("node", &[]),
            object("op_defaults", &[]),
            object("order", &[]),
            object("primitive", &["resource"]),
            object("property", &[]),
            object("role", &[]),
            object("rsc_defaults", &[]),
            object("rsc_template", &[]),
            object("rsc_ticket", &[]),
            object("tag", &[]),
            object("user", &[]),
            object("xml", &[]),
            command("commit", &[], "[args ...]", 0, ANY, configure::commit),
            command("default-timeouts", &["default_timeouts"], "id [args ...]", 1, ANY, configure::default_timeouts),
            command("delete", &["rm"], "[args ...]", 0, ANY, configure::delete),
            command("edit", &[], "[args ...]", 0, ANY, load::edit),
            command("erase", &[], "[nodes]", 0, 1, configure::erase),
            command("filter", &[], "filterprog [args ...]", 1, ANY, load::filter),
            command("get_property", &["get-property"], "[args ...]", 0, ANY, configure::get_property),
            command("graph", &[], "[args ...]", 0, ANY, configure::graph),
            command("load", &[], "[args ...]", 0, ANY, load::load),
            command("meta", &[], "agent", 1, 1, ra::info),
            command("modgroup", &[], "group_id subcmd prim_id [args ...]", 3, ANY, configure::modgroup),
            command("ptest", &["simulate"], "[args ...]", 0, ANY, status::ptest),
            command("refresh", &[], "", 0, 0, configure::refresh),
            command("rename", &[], "old_id new_id", 2, 2, configure::rename),
            command("rsctest", &[], "[args ...]", 0, ANY, unsupported::test_resources),
            command("save", &[], "[args ...]", 0, ANY, load::save),
            command("schema", &[], "[schema_st]", 0, 1, configure::schema),
            command("set", &[], "path value", 2, 2, configure::set),
            command("show", &[], "[args ...]", 0, ANY, configure::show),
            command("upgrade", &[], "[force]", 0, 1, configure::upgrade),
            command("validate-all", &["validate_all"], "rsc", 1, 1, run_agent::validate_all),
            command("verify", &[], "", 0, 0, configure::verify),
        ],
        levels: &["assist", "cib", "cibstatus", "history", "ra", "template"],
    },
    Level {
        name: "resource",
        commands: &[
            command("ban", &[], "rsc [args ...]", 1, ANY, roles::move_or_promote),
            command("cleanup", &[], "[args ...]", 0, ANY, live::cleanup),
            command("clear", &["unmove", "unban", "unmigrate"], "rsc", 1, 1, verbs::on_cib),
            command("constraints", &[], "rsc", 1, 1, resource::constraints),
            command("demote", &[], "rsc", 1, 1, roles::move_or_promote),
            command("failcount", &[], "rsc cmd node [value] [operation] [interval]", 3, 6, failcount::failcount),
            command("locate", &[], "[args ...]", 0, ANY, resource::locate),
            command("maintenance", &[], "rsc [on_off]", 1, 2, verbs::on_copy),
            command("manage", &[], "rsc", 1, 1, verbs::on_copy),
            command("meta", &[], "rsc cmd attr [value]", 3, 4, verbs::on_cib),
            command("move", &["migrate"], "rsc [args ...]", 1, ANY, roles::move_or_promote),
            command("operations", &[], "[resource] [node]", 0, 2, resource::operations),
            command("param", &[], "rsc cmd attr [value]", 3, 4, verbs::on_cib),
            command("promote", &[], "rsc", 1, 1, roles::move_or_promote),
            command("refresh", &["reprobe"], "[args ...]", 0, ANY, live::cleanup),
            command("restart", &[], "[args ...]", 0, ANY, roles::restart),
            command("scores", &[], "", 0, 0, status::scores),
            command("secret", &[], "rsc cmd attr [value]", 3, 4, resource::secret),
            command("start", &[], "[args ...]", 0, ANY, roles::start_or_stop),
            command("status", &["show", "list"], "[args ...]", 0, ANY, resource::status),
            command("stop", &[], "[args ...]", 0, ANY, roles::start_or_stop),
            command("trace", &[], "rsc_id [op] [interval] [log_dir]", 1, 4, trace::trace),
            command("unmanage", &[], "rsc", 1, 1, verbs::on_copy),
            command("untrace", &[], "rsc_id [op] [interval]", 1, 3, trace::untrace),
            command("utilization", &[], "rsc cmd attr [value]", 3, 4, verbs::on_cib),
            command("why", &[], "rsc [node]", 1, 2, resource::why),
        ],
        levels: &[],
    },
    Level {
        name: "node",
        commands: &[
            command("attribute", &[], "node cmd attr [value]", 3, 4, verbs::on_cib),
            command("clearstate", &[], "[node]", 0, 1, live::clear_state),
            command("delete", &[], "node", 1, 1, verbs::on_cib),
            command("fence", &[], "node", 1, 1, fence::fence),
            command("maintenance", &[], "[node]", 0, 1, verbs::on_cib),
            command("online", &[], "[args ...]", 0, ANY, verbs::on_cib),
            command("ready", &[], "[node]", 0, 1, verbs::on_cib),
            command("server", &[], "[args ...]", 0, ANY, node::server),
            command("show", &["list"], "[node]", 0, 1, node::show),
            command("standby", &[], "[args ...]", 0, ANY, node::standby),
            command("status", &[], "[node]", 0, 1, node::status),
            command("status-attr", &["status_attr"], "node cmd attr [value]", 3, 4, node::status_attribute),
            command("utilization", &[], "node cmd attr [value]", 3, 4, verbs::on_cib),
        ],
        levels: &[],
    },
    Level {
        name: "options",
        commands: &[
            command("reset", &[], "", 0, 0, options::reset),
            command("save", &[], "", 0, 0, options::save),
            command("set", &[], "option value", 2, 2, options::set),
            command("show", &[], "[option]", 0, 1, options::show),
            setting("add-quotes"),
            setting("check-frequency"),
            setting("check-mode"),
            setting("editor"),
            setting("manage-children"),
            setting("output"),
            setting("pager"),
            setting("skill-level"),
            setting("sort-elements"),
            setting("user"),
            setting("wait"),
        ],
        levels: &[],
    },
    Level {
        name: "ra",
        commands: &[
            command("classes", &[], "", 0, 0, ra::classes),
            command("info", &["meta"], "[args ...]", 1, ANY, ra::info),
            command("list", &[], "class_ [provider_]", 1, 2, ra::list),
            command("providers", &[], "ra_type [ra_class]", 1, 2, ra::providers),
            command("validate", &[], "agentname [args ...]", 1, ANY, run_agent::ra_validate),
        ],
        levels: &[],
    },
    Level {
        name: "cib",
        commands: &[
            command("commit", &[], "[name]", 0, 1, shadow::commit),
            command("delete", &[], "name", 1, 1, shadow::delete),
            command("diff", &[], "", 0, 0, shadow::show_diff),
            command("import", &[], "infile [name]", 1, 2, shadow::import),
            command("list", &[], "", 0, 0, shadow::list),
            command("new", &[], "[args ...]", 0, ANY, shadow::new),
            command("reset", &[], "name", 1, 1, shadow::reset),
            command("use", &[], "[name] [withstatus]", 0, 2, shadow::use_shadow),
        ],
        levels: &["cibstatus"],
    },
    Level { name: "site", commands: &[command("ticket", &[], "subcmd ticket", 2, 2, ticket::ticket)], levels: &[] },
    Level {
        name: "maintenance",
        commands: &[
            command("action", &[], "rsc action [ssh]", 2, 3, run_agent::maintenance_action),
            command("off", &[], "[rsc]", 0, 1, maintenance::off),
            command("on", &[], "[rsc]", 0, 1, maintenance::on),
        ],
        levels: &[],
    },
    Level {
        name: "assist",
        commands: &[
            command("template", &[], "[args ...]", 0, ANY, assist::template),
            command("weak-bond", &["weak_bond"], "[args ...]", 0, ANY, assist::weak_bond),
        ],
        levels: &[],
    },
    Level { name: "template", commands: &[command("list", &[], "[what]", 0, 1, unsupported::nothing)], levels: &[] },
    Level {
        name: "cibstatus",
        commands: &[
            command("load", &[], "org", 1, 1, cibstatus::load),
            command("node", &[], "node state", 2, 2, cibstatus::node),
            command("op", &[], "op rsc rc [op_status] [node]", 3, 5, cibstatus::op),
            command("origin", &[], "", 0, 0, cibstatus::origin),
            command("quorum", &[], "opt", 1, 1, cibstatus::quorum),
            command("run", &[], "[args ...]", 0, ANY, cibstatus::simulate),
            command("save", &[], "[dest]", 0, 1, cibstatus::save),
            command("show", &[], "[changed]", 0, 1, cibstatus::show),
            command("simulate", &[], "[args ...]", 0, ANY, cibstatus::simulate),
            command("ticket", &[], "ticket subcmd", 2, 2, cibstatus::ticket),
        ],
        levels: &[],
    },
    Level {
        name: "cluster",
        commands: &[
            command("add", &[], "[args ...]", 0, ANY, cluster::add),
            command("copy", &[], "filename [nodes ...]", 1, ANY, corosync::copy),
            command("diff", &[], "filename [nodes ...]", 1, ANY, corosync::diff_file),
            command("disable", &[], "[args ...]", 0, ANY, cluster::services),
            command("enable", &[], "[args ...]", 0, ANY, cluster::services),
            command("health", &[], "[args ...]", 0, ANY, corosync::health),
            command("init", &[], "[args ...]", 0, ANY, cluster::init),
            command("join", &[], "[args ...]", 0, ANY, cluster::join),
            command("remove", &[], "[args ...]", 0, ANY, cluster::remove),
            command("restart", &[], "[args ...]", 0, ANY, cluster::services),
            command("run", &[], "cmd [nodes ...]", 1, ANY, corosync::run),
            command("start", &[], "[args ...]", 0, ANY, cluster::services),
            command("status", &[], "", 0, 0, corosync::cluster_status),
            command("stop", &[], "[args ...]", 0, ANY, cluster::services),
            command("test-fencing", &[], "[args ...]", 1, ANY, cluster::test_fencing),
            command("wait_for_startup", &["wait-for-startup"], "[timeout]", 0, 1, corosync::wait_for_startup),
        ],
        levels: &[],
    },
    Level {
        name: "corosync",
        commands: &[
            command("add-node", &["add_node"], "addr [name]", 1, 2, corosync::elsewhere),
            command("del-node", &["del_node"], "addr", 1, 1, corosync::elsewhere),
            command("diff", &[], "[args ...]", 0, ANY, corosync::diff),
            command("edit", &[], "", 0, 0, corosync::edit),
            command("get", &[], "path", 1, 1, corosync::get),
            command("log", &[], "", 0, 0, corosync::log),
            command("pull", &[], "node", 1, 1, corosync::pull),
            command("push", &[], "[args ...]", 0, ANY, corosync::push),
            command("reload", &[], "", 0, 0, corosync::reload),
            command("set", &[], "path value", 2, 2, corosync::set),
            command("show", &[], "", 0, 0, corosync::show),
            command("status", &[], "[status_type]", 0, 1, corosync::status),
        ],
        levels: &[],
    },
    Level {
        name: "history",
        commands: &[
            command("detail", &[], "detail_level", 1, 1, history::detail),
            command("diff", &[], "from to [args ...]", 2, 4, history::diff),
            command("events", &[], "", 0, 0, history::events),
            command("exclude", &[], "[regex]", 0, 1, history::exclude),
            command("graph", &[], "pe [args ...]", 1, 4, history::graph_of),
            command("info", &[], "", 0, 0, history::info),
            command("latest", &[], "", 0, 0, history::latest),
            command("limit", &["timeframe"], "[from_time] [to_time]", 0, 2, history::limit),
            command("log", &[], "[nodes ...]", 0, ANY, history::log),
            command("node", &[], "node [args ...]", 1, ANY, history::node),
            command("peinputs", &[], "[args ...]", 0, ANY, history::peinputs),
            command("refresh", &[], "[force]", 0, 1, history::refresh),
            command("resource", &[], "rsc [args ...]", 1, ANY, history::resource),
            command("session", &[], "[subcmd] [name]", 0, 2, history::session),
            command("setnodes", &[], "[nodes ...]", 0, ANY, history::set_nodes),
            command("show", &[], "pe [status]", 1, 2, history::show_state),
            command("source", &[], "[source]", 0, 1, history::source),
            command("transition", &[], "[args ...]", 0, ANY, history::transition),
            command("transitions", &[], "", 0, 0, history::transitions_shown),
            command("wdiff", &[], "from to [args ...]", 2, 3, history::diff),
        ],
        levels: &[],
    },
    Level {
        name: "script",
        commands: &[command("list", &[], "[args ...]", 0, ANY, unsupported::nothing)],
        levels: &[],
    },
];

/// The level with this name.
pub(super) fn level(name: &str) -> &'static Level {
    LEVELS.iter().find(|level| level.name == name).unwrap_or(&LEVELS[0])
}

/// The command or level that a word means.
pub(super) enum Child {
    Command { command: &'static Command, exact_alias: bool },
    Level(&'static str),
}

impl Child {
    pub(super) fn name(&self) -> &'static str {
        match self {
            Child::Command { command, .. } => command.name,
            Child::Level(name) => name,
        }
    }
}

impl Level {
    /// The commands of the level, including those of every level.
    pub(super) fn commands(&self) -> impl Iterator<Item = &'static Command> {
        let root = self.name.is_empty();
        let own: &'static [Command] = self.commands;
        own.iter().chain(COMMON.iter().filter(move |command| !(root && command.name == "up")))
    }

    /// Finds a command by its exact name or alias; else the only one that begins with the word; else the only one that
    /// has the word's letters in this order.
    pub(super) fn find(&self, word: &str) -> Option<Child> {
        let word = word.to_ascii_lowercase();
        for command in self.commands() {
            let alias = command.aliases.contains(&word.as_str());
            if command.name == word || alias {
                return Some(Child::Command { command, exact_alias: alias });
            }
        }
        if let Some(name) = self.levels.iter().find(|name| **name == word) {
            return Some(Child::Level(name));
        }
        self.only(|name| name.starts_with(&word)).or_else(|| self.only(|name| scattered(&word, name)))
    }

    fn only(&self, test: impl Fn(&str) -> bool) -> Option<Child> {
        let mut found = Vec::new();
        for command in self.commands() {
            let names = core::iter::once(&command.name).chain(command.aliases).filter(|name| test(name));
            found.extend(names.map(|_| Child::Command { command, exact_alias: false }));
        }
        found.extend(self.levels.iter().filter(|name| test(name)).map(|name| Child::Level(name)));
        if found.len() == 1 { found.pop() } else { None }
    }
}

/// Whether a name begins with the first letter of the word and has the others after it in this order.
fn scattered(word: &str, name: &str) -> bool {
    let (mut letters, mut name) = (word.chars(), name.chars());
    letters.next() == name.next() && word.len() > 1 && letters.all(|letter| name.any(|c| c == letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(in_level: &str, word: &str) -> Option<&'static str> {
        level(in_level).find(word).map(|child| child.name())
    }

    #[test]
    fn words_may_be_cut_short() {
        assert_eq!(name("", "cfg"), Some("configure"));
        assert_eq!(name("", "CONF"), Some("configure"));
        assert_eq!(name("", "res"), Some("resource"));
        assert_eq!(name("resource", "sta"), None);
        assert_eq!(name("resource", "li"), Some("status"));
        assert_eq!(name("resource", "res"), Some("restart"));
        assert_eq!(name("configure", "prim"), Some("primitive"));
        assert_eq!(name("configure", "rm"), Some("delete"));
        assert_eq!(name("", "up"), None);
    }

    #[test]
    fn every_level_named_is_there() {
        for level in LEVELS {
            for name in level.levels {
                assert!(LEVELS.iter().any(|level| level.name == *name), "{name}");
            }
        }
    }
}
