//! The options of `crm_simulate` [SM-2.1].

use crate::cib_tools::tool;
use crate::command_line::{Group, Opt, Tool, UsageError, flag, read, valued};
use policy_core::display::simulate::Injections;

/// The command line of `crm_simulate`.
#[derive(Clone, Debug, Default)]
#[allow(clippy::struct_excessive_bools)]
pub struct Arguments {
    /// Input file; `-` or none is standard input.
    pub xml_file: Option<String>,
    /// Use the CIB of the local node as input.
    pub live: bool,
    /// Schedule and show the transition summary.
    pub run: bool,
    /// Schedule and carry out.
    pub simulate: bool,
    /// Write results into the input file.
    pub in_place: bool,
    /// Show node attributes.
    pub attributes: bool,
    /// Show fail counts and failures.
    pub failcounts: bool,
    /// Show scores.
    pub scores: bool,
    /// Show utilization.
    pub utilization: bool,
    /// Time the scheduling of all files of a directory.
    pub profile: Option<String>,
    /// How often each file is scheduled for that.
    pub repeat: u32,
    /// The effective time, as typed.
    pub datetime: Option<String>,
    /// Changes to make before scheduling.
    pub injections: Injections,
    /// Operations that are to fail.
    pub failures: Vec<String>,
    /// Where to write the input after injections.
    pub save_input: Option<String>,
    /// Where to write the result.
    pub save_output: Option<String>,
    /// Where to write the graph.
    pub save_graph: Option<String>,
    /// Where to write the DOT file.
    pub save_dot: Option<String>,
    /// Where to write a picture of the graph.
    pub save_svg: Option<String>,
    /// Optional actions in the DOT file, too.
    pub all_actions: bool,
    /// Less output.
    pub quiet: bool,
    /// XML instead of text.
    pub xml: bool,
    /// Where the output goes; `-` or none is standard output.
    pub output_to: Option<String>,
    /// More messages.
    pub verbose: u32,
    /// The answer to `--help` or `--version`, if that was asked for.
    pub answer: Option<String>,
}

const INPUT: &[Opt] = &[
    valued('x', "xml-file", "FILE", "read the CIB from a file; - is standard input"),
    flag('p', "xml-pipe", "read the CIB from standard input"),
    flag('L', "live-check", "read the CIB of the local node"),
];

const OPERATION: &[Opt] = &[
    flag('R', "run", "schedule and show the transition summary"),
    flag('S', "simulate", "schedule, simulate the transition and show the resulting status"),
    flag('X', "in-place", "like --simulate, and write the result to the input file"),
    flag('A', "show-attrs", "show node attributes"),
    flag('c', "show-failcounts", "show fail counts and failures"),
    flag('s', "show-scores", "show assignment scores"),
    flag('U', "show-utilization", "show utilization"),
    valued('P', "profile", "DIR", "time the scheduling of every CIB in a directory"),
    valued('N', "repeat", "N", "how often, with --profile"),
    flag('j', "pending", ""),
];

const CHANGES: &[Opt] = &[
    valued('u', "node-up", "NODE", "bring a node online"),
    valued('d', "node-down", "NODE", "take a node offline"),
    valued('f', "node-fail", "NODE", "mark a node as failed"),
    valued('i', "op-inject", "SPEC", "record a result: RESOURCE_TASK_INTERVAL_MS@NODE=RC"),
    valued('F', "op-fail", "SPEC", "make an operation fail during the simulation"),
    valued('t', "set-datetime", "TIME", "effective time (ISO 8601)"),
    valued('q', "quorum", "VALUE", "set quorum"),
    valued('w', "watchdog", "VALUE", "set have-watchdog"),
    valued('g', "ticket-grant", "TICKET", "grant a ticket"),
    valued('r', "ticket-revoke", "TICKET", "revoke a ticket"),
    valued('b', "ticket-standby", "TICKET", "put a ticket into standby"),
    valued('e', "ticket-activate", "TICKET", "activate a ticket"),
];

const FILES: &[Opt] = &[
    valued('I', "save-input", "FILE", "the CIB with the changes to try"),
    valued('O', "save-output", "FILE", "the resulting CIB"),
    valued('G', "save-graph", "FILE", "the transition graph as XML"),
    valued('D', "save-dotfile", "FILE", "the transition graph as DOT"),
    valued(' ', "save-svg", "FILE", "the transition graph as a picture"),
    flag('a', "all-actions", "optional actions in the DOT file, too"),
    flag('Q', "quiet", "less output (XML stays complete)"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_simulate",
    about: "Shows Pacemaker's plan for a configuration and its status, and the result",
    groups: &[
        Group { key: "", title: "Input", options: INPUT },
        Group { key: "", title: "Operation", options: OPERATION },
        Group { key: "", title: "Changes to try", options: CHANGES },
        Group { key: "", title: "Files to write", options: FILES },
    ],
    synonyms: &[(' ', "dot", "save-dotfile"), (' ', "svg", "save-svg")],
    examples: "\nThe cluster corrects this plan where it is unsafe or cannot finish. To see the corrected plan, use \
        'crm configure ptest', or 'metronome travel FILE plan' for a saved input.\n",
    ..Tool::EMPTY
};

/// Reads the command line.
pub(crate) fn try_parse(args: &[String]) -> Result<Arguments, UsageError> {
    taken(&read(&TOOL, args, &mut String::new())?)
}

/// Makes the arguments from options that were already read.
pub(super) fn taken(found: &tool::Arguments) -> Result<Arguments, UsageError> {
    let mut arguments = Arguments { repeat: 1, ..Arguments::default() };
    for (option, value) in &found.options {
        arguments.set(option, value.clone())?;
    }
    Ok(arguments)
}

impl Arguments {
    fn set(&mut self, option: &str, value: Option<String>) -> Result<(), UsageError> {
        let text = value.clone().unwrap_or_default();
        let injections = &mut self.injections;
        match option {
            "xml-file" => self.xml_file = value,
            "xml-pipe" => self.xml_file = None,
            "run" => self.run = true,
            "simulate" => self.simulate = true,
            "in-place" => {
                self.in_place = true;
                self.simulate = true;
            }
            "show-attrs" => self.attributes = true,
            "show-failcounts" => self.failcounts = true,
            "show-scores" => self.scores = true,
            "show-utilization" => self.utilization = true,
            "profile" => self.profile = value,
            "repeat" => {
                self.repeat = text.parse().map_err(|_| UsageError::InvalidRepeat { text })?;
            }
            "node-up" => injections.node_up.push(text),
            "node-down" => injections.node_down.push(text),
            "node-fail" => injections.node_fail.push(text),
            "op-inject" => injections.operations.push(text),
            "op-fail" => {
                self.failures.push(text);
                self.simulate = true;
            }
            "set-datetime" => self.datetime = value,
            "quorum" => injections.quorum = value,
            "watchdog" => injections.watchdog = value,
            "ticket-grant" => injections.ticket_grant.push(text),
            "ticket-revoke" => injections.ticket_revoke.push(text),
            "ticket-standby" => injections.ticket_standby.push(text),
            "ticket-activate" => injections.ticket_activate.push(text),
            "save-input" => self.save_input = value,
            "save-output" => self.save_output = value,
            "save-graph" => self.save_graph = value,
            "save-dotfile" => self.save_dot = value,
            "save-svg" => self.save_svg = value,
            "output-as" => {
                self.xml = match text.as_str() {
                    "text" => false,
                    "xml" => true,
                    _ => return Err(UsageError::UnknownFormat { text }),
                }
            }
            "output-to" => self.output_to = value,
            "all-actions" => self.all_actions = true,
            "quiet" => self.quiet = true,
            "verbose" => self.verbose += 1,
            "live-check" => self.live = true,
            "help" | "help-all" => self.answer = Some(TOOL.help(value.as_deref(), option == "help-all")),
            "version" => {
                self.answer =
                    Some(format!("Metronome {}\nWritten by the Metronome authors\n", env!("CARGO_PKG_VERSION")));
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether the scheduler has to run.
    #[must_use]
    pub fn process(&self) -> bool {
        self.run
            || self.simulate
            || self.scores
            || self.utilization
            || self.save_graph.is_some()
            || self.save_dot.is_some()
            || self.save_svg.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(args: &[&str]) -> Result<Arguments, UsageError> {
        try_parse(&args.iter().map(|a| (*a).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn bundles_and_values() {
        let a = parsed(&["-x", "cib.xml", "-sSQ", "-Ggraph", "--save-dotfile=dot", "-F", "r_start_0@n=1"]).unwrap();
        assert!(a.scores && a.simulate && a.quiet && a.process());
        assert_eq!(a.xml_file.as_deref(), Some("cib.xml"));
        assert_eq!((a.save_graph.as_deref(), a.save_dot.as_deref()), (Some("graph"), Some("dot")));
        assert_eq!(a.failures, ["r_start_0@n=1"]);
        let a = parsed(&["--output-as=xml", "--output-to", "file"]).unwrap();
        assert_eq!((a.xml, a.output_to.as_deref()), (true, Some("file")));
        assert!(parsed(&["--output-as=html"]).is_err() && parsed(&["-\u{2}xml"]).is_err());
        assert!(parsed(&["-x"]).is_err() && parsed(&["--nonsense"]).is_err() && parsed(&["-K"]).is_err());
    }
}
