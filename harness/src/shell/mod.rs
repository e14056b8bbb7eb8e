//! The command line: a table of subcommands. The first argument selects one, or the name by which the program was
//! called.

#[cfg(feature = "console")]
mod console;
pub mod guide;
pub mod playground;

pub use harness_convert as convert;
pub use harness_crm as crm;
pub use harness_shell::{
    attributes, bench, cib_tools, cluster, history, rehearse, resource_agents, resources, ring, scheduler, setup,
    state, travel,
};
pub use harness_tool::reading::arguments;
pub use simulate as simulation;

use clap::CommandFactory;
use harness_shell::internal;
use harness_shell::internal::daemons;
use harness_shell::internal::fence_agents::{legacy, watchdog};
use std::process::ExitCode;

/// A subcommand.
pub struct Command {
    /// The name typed after `metronome`, or the name of a link to the binary.
    pub name: &'static str,
    /// One line for `metronome --help`.
    pub about: &'static str,
    /// Runs the command. `args` are the arguments after the subcommand.
    pub run: fn(args: &[String]) -> ExitCode,
}

/// Generates [`COMMANDS`], [`GROUPS`] and [`options`] from headings and rows. A row has a command's name, its line of
/// help, the function that runs it, and the description of its options.
macro_rules! commands {
    ($([$heading:literal] $($(#[$only:meta])? $name:literal, $about:literal, $run:path, $options:expr;)*)*) => {
        /// Every subcommand, in the order of `--help`.
        pub const COMMANDS: &[Command] = &[$($($(#[$only])? Command { name: $name, about: $about, run: $run },)*)*];

        /// The headings of `--help`, with the name and the line of help of each command.
        const GROUPS: &[(&str, &[(&str, &str)])] = &[$(($heading, &[$($(#[$only])? ($name, $about)),*])),*];

        /// The options of a command, from which its manual page and completion are made.
        fn options(command: &Command) -> clap::Command {
            match command.name {
                $($($(#[$only])? $name => $options,)*)*
                name => clap::Command::new(name),
            }
        }
    };
}

commands! {
    ["Getting started"]
    "playground", "try a three-node cluster on this machine", playground::playground, playground::Arguments::command();
    "setup", "create a cluster, or add and remove machines", setup::setup, setup::Arguments::command();
    "crm", "configure and manage a cluster", crm::crm, crm::described();
    "crm_mon", "show the status of a cluster", crm::crm_mon, crm::CRM_MON.described();
    #[cfg(feature = "console")]
    "console", "show the cluster in a browser", console::console, console::Arguments::command();
    "ra", "list and describe resource agents", resource_agents::ra, guide::described::agents();
    "convert", "convert the configuration of an older cluster", convert::convert, convert::Args::command();

    ["Troubleshooting"]
    "why", "explain where a resource runs, or why it is stopped", scheduler::why, internal::Why::command();
    "explain", "list the scores and rules that placed a resource", scheduler::explain, guide::described::explain();
    "rehearse", "show what your cluster will do when things fail", rehearse::rehearse, rehearse::Arguments::command();
    "travel", "step through past transitions, and try alternatives", travel::travel, travel::Arguments::command();
    "crm_report", "collect the history of all nodes in one archive",
        history::crm_report, internal::ReportArguments::command();

    ["Daemons"]
    "node", "run a cluster node", cluster::node, internal::NodeArguments::command();
    "remote", "run agents for a cluster, without being a member", cluster::remote, internal::RemoteArguments::command();
    "metrics", "serve metrics of this node for Prometheus", history::metrics, internal::MetricsArguments::command();
    "ring", "run only a ring member, controlled by standard input", ring::ring, internal::RingArguments::command();

    ["Maintenance"]
    "backup", "save the state of a node in one file", state::backup, internal::BackupArguments::command();
    "restore", "restore a state that 'backup' saved", state::restore, internal::RestoreArguments::command();
    "upgrade", "show and confirm the upgrade of a cluster", state::upgrade, internal::UpgradeArguments::command();
    "release", "show the release of the local node", cluster::release, internal::ReleaseArguments::command();
    "certificates", "create certificates for an arbiter",
        setup::certificates, internal::CertificatesArguments::command();
    "completions", "print a shell completion script", guide::completions, guide::completion::Arguments::command();
    "manual", "write the manual pages", guide::manual, guide::manual::Arguments::command();

    ["Pacemaker-compatible tools"]
    "crm_simulate", "show Pacemaker's plan for a CIB", scheduler::crm_simulate, scheduler::arguments::TOOL.described();
    "cibadmin", "query and change a CIB", cib_tools::cibadmin, internal::CIBADMIN.described();
    "crm_attribute", "manage node attributes and cluster options",
        attributes::crm_attribute, internal::CRM_ATTRIBUTE.described();
    "crm_master", "set a promotion score (for agents)", attributes::crm_master, internal::MASTER.described();
    "crm_standby", "keep resources away from a node", attributes::crm_standby, internal::STANDBY.described();
    "crm_failcount", "show how often a resource failed", attributes::crm_failcount, internal::FAILCOUNT.described();
    "attrd_updater", "manage transient node attributes", cluster::attrd_updater, internal::ATTRD_UPDATER.described();
    "crm_node", "show the local node and the membership", cluster::crm_node, internal::CRM_NODE.described();
    "stonith_admin", "fence nodes, and show the fencing history",
        cluster::stonith_admin, internal::STONITH_ADMIN.described();
    "crm_resource", "locate, move, change and restart resources",
        resources::crm_resource, internal::CRM_RESOURCE.described();
    "crm_shadow", "try changes on a copy of the CIB", resources::crm_shadow, internal::CRM_SHADOW.described();
    "crm_ticket", "grant and revoke tickets of sites", resources::crm_ticket, internal::CRM_TICKET.described();
    "crmadmin", "list nodes, and query their controllers", resources::crmadmin, internal::CRMADMIN.described();
    "cibsecret", "keep passwords out of the CIB", resources::cibsecret, internal::CIBSECRET.described();
    "crm_error", "explain a result code", resources::crm_error, internal::CRM_ERROR.described();
    "crm_diff", "compare two CIBs, or apply a patch", cib_tools::crm_diff, internal::CRM_DIFF.described();
    "crm_verify", "check a configuration", cib_tools::crm_verify, internal::CRM_VERIFY.described();
    "crm_rule", "evaluate rules of a CIB", cib_tools::crm_rule, internal::CRM_RULE.described();
    "iso8601", "parse and show dates, durations and intervals", cib_tools::iso8601, internal::ISO8601.described();
    "fence_legacy", "fence with a plugin of cluster-glue", legacy::run, legacy::Arguments::command();
    "fence_watchdog", "describe the device for watchdog fencing", watchdog::run, watchdog::Arguments::command();

    ["Corosync-compatible tools"]
    "corosync", "check corosync.conf, or run a ring member", ring::corosync, internal::COROSYNC.described();
    "corosync-cfgtool", "show ring and link state", ring::corosync_cfgtool, internal::CFGTOOL.described();
    "corosync-quorumtool", "show votes and quorum", ring::corosync_quorumtool, internal::QUORUMTOOL.described();
    "corosync-cpgtool", "show process groups", ring::corosync_cpgtool, internal::CPGTOOL.described();
    "corosync-cmapctl", "show configuration and run-time keys", ring::corosync_cmapctl, internal::CMAPCTL.described();
    "corosync-keygen", "generate an authentication key", ring::corosync_keygen, internal::KEYGEN.described();
    "corosync-notifyd", "print cluster events", ring::corosync_notifyd, internal::NOTIFYD.described();
    "corosync-qnetd", "run an arbiter for quorum devices", ring::corosync_qnetd, internal::QNETD.described();

    ["Simulation and testing"]
    "simulate", "run a scenario in the simulator", simulate, simulation::Simulate::command();
    "replay", "run what 'simulate' or 'sweep' recorded", simulate, simulation::Simulate::command();
    "sweep", "run a scenario over many seeds", sweep, simulation::Sweep::command();
    "conformance", "check the scheduler against a test corpus", scheduler::conformance, guide::described::conformance();
    "bench", "run benchmarks against Pacemaker and Corosync", bench::bench, bench::described();
}

/// Runs a command. `--help` is answered here for those that know only letters, like Corosync's tools.
fn start(command: &Command, args: &[String]) -> ExitCode {
    if args.first().is_some_and(|word| word == "--help") {
        let mut described = guide::described::described(command);
        described.build();
        if described.get_arguments().all(|option| option.get_long() != Some("help")) {
            print!("{}", harness_tool::help::wrap(&described.render_help().to_string()));
            return ExitCode::SUCCESS;
        }
    }
    let code = (command.run)(args);
    if code == ExitCode::SUCCESS && internal::unstored::take() {
        eprintln!("{}: {}", command.name, internal::unstored::ERROR);
        return ExitCode::FAILURE;
    }
    code
}

/// Runs the subcommand that `args` (with the program's name first) asks for.
pub fn run(args: &[String]) -> ExitCode {
    let called = args.first().map_or("", |a| a.rsplit('/').next().unwrap_or(a));
    if let Some(code) = internal::placeholder(called, args.get(1..).unwrap_or_default()) {
        return code;
    }
    if let Some(command) = COMMANDS.iter().find(|c| c.name == called) {
        return start(command, &args[1..]);
    }
    if called == "crm_mon.cgi" {
        return crm::crm_mon(&[&["--web-cgi".to_owned()], &args[1..]].concat());
    }
    if matches!(called, "pacemaker-remoted" | "pacemaker_remoted") {
        return internal::pacemaker_remoted(&args[1..]);
    }
    if let Some(answer) = daemons::answer(called, args.get(1..).unwrap_or_default()) {
        return answer.exit();
    }
    match args.get(1).map(String::as_str) {
        Some("help") if COMMANDS.iter().any(|c| args.get(2).is_some_and(|name| c.name == name)) => {
            run(&[args[2].clone(), "--help".to_owned()])
        }
        None | Some("--help" | "-h" | "help") => {
            print!("{}", usage());
            ExitCode::SUCCESS
        }
        Some("--version" | "-V") => {
            println!("metronome {}", env!("CARGO_PKG_VERSION"));
            ExitCode::SUCCESS
        }
        Some(name) => match COMMANDS.iter().find(|c| c.name == name) {
            Some(command) => start(command, &args[2..]),
            None => match daemons::answer(name, &args[2..]) {
                Some(answer) => answer.exit(),
                None => {
                    let hint =
                        suggestion(name).map(|similar| format!("; did you mean '{similar}'?")).unwrap_or_default();
                    eprintln!("metronome: unknown command '{name}'{hint}\n'metronome --help' lists all commands.");
                    ExitCode::from(2)
                }
            },
        },
    }
}

/// The command that was probably meant by an unknown name: one of this program, or else one of `crm`.
fn suggestion(typed: &str) -> Option<String> {
    let own = COMMANDS.iter().map(|command| ("", command.name));
    let of_crm = crm::TEXTS.iter().filter(|(level, ..)| level.is_empty()).map(|&(_, name, ..)| ("crm ", name));
    let distance = |name: &str| strsim::osa_distance(&typed.to_lowercase(), name);
    let (prefix, name) = own.chain(of_crm).min_by_key(|(_, name)| distance(name))?;
    (distance(name) <= name.len() / 3).then(|| format!("{prefix}{name}"))
}

/// The text of `--help`. Scripts take the first word of each indented line for a command.
fn usage() -> String {
    let mut out = String::from("metronome: a high-availability cluster engine\n\nUsage: metronome COMMAND [ARGS]\n");
    for (heading, commands) in GROUPS {
        out.push_str(&format!("\n{heading}:\n"));
        out.extend(commands.iter().map(|(name, about)| format!("  {name:<20} {about}\n")));
    }
    out.push_str("\n'metronome COMMAND --help' shows the options of a command.\n");
    out + "A link to this program with the name of a command runs that command.\n"
}

fn simulate(args: &[String]) -> ExitCode {
    simulation::simulate_with(args, Some(internal::simulated::LAUNCHER))
}

fn sweep(args: &[String]) -> ExitCode {
    simulation::sweep_with(args, Some(internal::simulated::LAUNCHER))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_lists_each_command_once_and_a_newcomers_first() {
        let usage = usage();
        let names = usage.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        assert!(names.eq(COMMANDS.iter().map(|command| command.name)), "{usage}");
        assert!(usage.contains("[ARGS]\n\nGetting started:\n  playground "), "{usage}");
        assert!(usage.lines().all(|line| line.len() <= 80), "{usage}");
    }

    #[test]
    fn a_mistyped_command_gets_a_suggestion() {
        for (typed, meant) in [("ndoe", "node"), ("CRM-mon", "crm_mon"), ("stauts", "crm status")] {
            assert_eq!(suggestion(typed).as_deref(), Some(meant));
        }
        assert_eq!(["", "ls", "frobnicate"].map(suggestion), [None, None, None]);
    }

    #[test]
    fn agents_find_all_tools() {
        let is_tool = |name: &str| {
            ["crm", "cib", "attrd", "corosync-", "stonith", "iso"].iter().any(|begin| name.starts_with(begin))
        };
        let tools: Vec<&str> =
            COMMANDS.iter().map(|command| command.name).filter(|name| is_tool(name)).chain(["pacemakerd"]).collect();
        assert_eq!(tools, internal::TOOLS);
    }
}
