//! `crm_resource`: shows where resources run and why, and changes them by hand [TR-4].

mod agents;
mod cleanup;
mod constraints;
mod delete;
mod digests;
mod listings;
mod locate;
mod manual_start;
mod moves;
pub(super) mod option_lists;
mod options;
mod parameters;
mod restart;
mod run;
mod wait;

use super::command_line::USAGE;
use super::output::Output;
use super::state::Reading;
use crate::cib_tools::tool::{Arguments, Environment, Finished};
use crate::command_line::{EarlyExit, UsageError};
use crate::failure::{Failure, NO_SUCH};
use crate::source::Source;
use cib_core::cib::exit_text;
use cib_core::xml::Document;
pub use options::TOOL;
use options::{COMMANDS, Command, Find};
use policy_core::scheduler::model::{Kind, Model, NodeIx, ResourceFlags, ResourceIx, base_name};
use std::process::ExitCode;

/// A call of the tool.
pub(super) struct Call<'a> {
    args: &'a Arguments,
    env: &'a Environment,
    source: Source,
    output: Output,
    /// Parameters from `NAME=VALUE` words, which override the configuration.
    overrides: Vec<(String, String)>,
    /// The action to run instead of that of the command.
    action: Option<&'a str>,
}

/// The CIB, and the resource and node of a call.
pub(super) struct Subject {
    reading: Reading,
    /// The resource from `--resource`, if the command needs it looked up.
    resource: Option<ResourceIx>,
    /// The node from `--node`.
    node: Option<NodeIx>,
}

/// `crm_resource`.
pub fn crm_resource(args: &[String]) -> ExitCode {
    run(args, &Environment::of_process()).exit()
}

/// Runs the tool in this environment.
pub(crate) fn run(words: &[String], env: &Environment) -> Finished {
    let finished = TOOL.try_run(words, env, |args, output| {
        if let Some(text) = options::refused(args) {
            // The form of the output is not known yet when options are read.
            return Finished { stderr: format!("crm_resource: {text}\n"), code: USAGE, ..Finished::default() };
        }
        let mut env = env.clone();
        if let Some(file) = args.value("xml-file") {
            env.variables.remove("CIB_shadow");
            env.variables.insert("CIB_file".to_owned(), file.to_owned());
        }
        let env = &env;
        let source = Source::of(env, args.value("socket"));
        let mut call = Call { args, env, source, output, overrides: Vec::new(), action: None };
        if args.has("quiet") {
            call.output.set_quiet();
        }
        let done = call.carry_out().map_err(|failure| failure.reported(&mut call.output));
        end(call.output, done)
    });
    finished.unwrap_or_else(|exit| {
        let has_closing = matches!(exit, EarlyExit::Usage { error: UsageError::UnknownFormat { .. }, .. });
        let mut finished = exit.finish(TOOL.name);
        if has_closing {
            finished.stderr += &format!("{}\n", closing(finished.code));
        }
        finished
    })
}

/// Runs a query or an agent for `crm`, with a copy of its CIB. With `--validate`, `action` is any action of the agent.
pub fn run_on(cib: &Document, words: &[&str], action: Option<&str>) -> Finished {
    let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
    let env = &Environment::of_process();
    TOOL.run(&words, env, |args, output| {
        let source = Source::file(&Environment { input: Some(cib.write()), ..Environment::default() }, "-");
        let mut call = Call { args, env, source, output, overrides: Vec::new(), action };
        let done = call.carry_out().map_err(|failure| failure.reported(&mut call.output));
        end(call.output, done)
    })
}

/// The last line of every error message [TR-4.3].
fn closing(code: u8) -> String {
    format!("Error performing operation: {}", exit_text(code))
}

fn end(output: Output, done: Result<(), Failure>) -> Finished {
    match done {
        Ok(()) | Err(Failure { code: 0 | USAGE, .. }) => output.end(done),
        Err(Failure { text, code, .. }) if text.is_empty() => output.refuse(&closing(code), code),
        Err(Failure { text, code, .. }) => output.refuse(&format!("{text}\n{}", closing(code)), code),
    }
}

impl Call<'_> {
    /// Makes the checks in the order of Pacemaker [TR-4.4], then runs the command.
    fn carry_out(&mut self) -> Result<(), Failure> {
        let args = self.args;
        let named = |name: &str| COMMANDS.iter().find(|command| command.name == name);
        let (name, value) = args.last(|name| named(name).is_some()).unwrap_or_default();
        let command = named(name).unwrap_or(&COMMANDS[0]);
        let value = value.unwrap_or_default();
        if args.has("expired") && command.name != "clear" {
            return Err(Failure::usage("--expired requires --clear or -U"));
        }
        self.overrides = self.words()?;
        if ["class", "provider", "agent"].iter().any(|option| args.has(option)) {
            return run::by_options(self, command.name);
        }
        if args.has("option") {
            return Err(Failure::usage("--option must be used with --validate and without -r"));
        }
        let needs = |what| command.needs.contains(what);
        if needs('R') && args.value("resource").is_none() && !(command.name == "clear" && args.has("expired")) {
            return Err(Failure::usage("Must supply a resource ID with -r/--resource"));
        }
        if needs('N') && args.value("node").is_none() {
            return Err(Failure::usage("Must supply a node name with -N/--node"));
        }
        if !needs('S') {
            return self.without_status(command, value);
        }
        let mut subject = self.subject(command)?;
        match command.name {
            "list" => listings::list(self, &subject),
            "list-raw" => listings::names(self, &subject),
            "list-cts" => listings::for_tests(self, &mut subject),
            "list-operations" => listings::operations(self, &subject, false),
            "list-all-operations" => listings::operations(self, &subject, true),
            "query-xml" => listings::configuration(self, &subject, true),
            "query-xml-raw" => listings::configuration(self, &subject, false),
            "locate" => locate::locate(self, &subject),
            "constraints" => constraints::show(self, &mut subject, args.has("recursive")),
            "stack" => constraints::show(self, &mut subject, true),
            "why" => locate::why(self, &subject),
            "digests" => digests::show(self, &mut subject),
            "get-parameter" | "get-property" => parameters::get(self, &mut subject, value),
            "set-parameter" | "set-property" => parameters::set(self, &mut subject, value),
            "delete-parameter" => parameters::delete(self, &mut subject, value),
            "move" => moves::relocate(self, &subject),
            "ban" => moves::ban(self, &subject),
            "clear" => moves::clear(self, &subject),
            "cleanup" => cleanup::clean_up(self, &subject),
            "refresh" => cleanup::refresh(self, &subject),
            "fail" => cleanup::fail(self, &subject),
            "restart" => restart::restart(self, &subject),
            name => run::of_resource(self, &mut subject, self.action.unwrap_or(name), value),
        }
    }

    /// Runs commands that need no status and look up no resource.
    fn without_status(&mut self, command: &Command, value: &str) -> Result<(), Failure> {
        if let Some(node) = self.args.value("node") {
            return Err(no_node(node));
        }
        match command.name {
            "list-options" => option_lists::show(self, value),
            "delete" => delete::delete(self),
            "wait" => wait::wait(self),
            command => agents::list(self, command, value),
        }
    }

    /// Reads the words that are not options ([TR-4.4] step 2).
    fn words(&self) -> Result<Vec<(String, String)>, Failure> {
        let runs = |name: &str| name == "digests" || name == "validate" || name.starts_with("force-");
        let words = &self.args.rest;
        if !words.is_empty() && !self.args.options.iter().any(|(name, _)| runs(name)) {
            let count = words.len();
            let lines: Vec<String> =
                words.iter().enumerate().map(|(at, word)| format!("[{} of {count}] {word}", at + 1)).collect();
            return Err(Failure::usage(format!("non-option ARGV-elements:\n{}", lines.join("\n"))));
        }
        let pair = |word: &String| {
            let pair = word.split_once('=').filter(|(name, _)| !name.is_empty());
            let pair = pair.ok_or_else(|| Failure::usage(format!("Error parsing '{word}' as a name=value pair")))?;
            Ok((pair.0.to_owned(), pair.1.to_owned()))
        };
        words.iter().map(pair).collect()
    }

    /// The name from `--resource`.
    fn name(&self) -> &str {
        self.args.value("resource").unwrap_or_default()
    }

    fn force(&self) -> bool {
        self.args.has("force")
    }

    /// Reads the CIB, and looks up resource and node.
    fn subject(&self, command: &Command) -> Result<Subject, Failure> {
        let read = if command.name == "locate" { Source::read_state } else { Source::read };
        let reading = Reading::of_answer(read(&self.source))?;
        let node = self.args.value("node");
        let node = node.map(|name| reading.model.node(name).ok_or_else(|| no_node(name))).transpose()?;
        let name = self.args.value("resource").filter(|_| command.find != Find::Nothing);
        let find = |name| find(&reading.model, name, command.find).ok_or_else(|| no_resource(name));
        let resource = name.map(find).transpose()?;
        if let (Some(name), Some(resource)) = (name, resource)
            && command.whole
            && name.contains(':')
            && reading.model[resource].parent.is_some_and(|parent| reading.model[parent].kind() == Kind::Clone)
        {
            return Err(Failure::new(format!("Cannot operate on clone resource instance '{name}'"), 2));
        }
        Ok(Subject { reading, resource, node })
    }
}

impl Subject {
    fn model(&self) -> &Model {
        &self.reading.model
    }

    /// The resource, for a command that needs one.
    fn resource(&self) -> Result<ResourceIx, Failure> {
        self.resource.ok_or_else(|| Failure::usage("Must supply a resource ID with -r/--resource"))
    }
}

fn no_node(name: &str) -> Failure {
    Failure::new(format!("Node '{name}' not found"), NO_SUCH)
}

fn no_resource(name: &str) -> Failure {
    Failure::new(format!("Resource '{name}' not found"), NO_SUCH)
}

/// The first resource with this name. Parents come before children [ST-18.2].
fn find(m: &Model, name: &str, how: Find) -> Option<ResourceIx> {
    let matches = |&r: &ResourceIx| {
        let (id, base) = (m.id(r), base_name(m.id(r)));
        id == name
            || match how {
                Find::Nothing => false,
                Find::History => m.text(m.history_name(r)) == name,
                Find::Base => base == name || m.text(m.history_name(r)) == name,
                Find::Anonymous => {
                    (base == name && !m[r].is(ResourceFlags::UNIQUE)) || m.text(m.history_name(r)) == name
                }
            }
    };
    m.top.iter().flat_map(|&top| m.family(top)).find(matches)
}

#[cfg(test)]
mod tests;
