//! The shell's commands on resources, nodes and constraints [SH-12, SH-13], as functions on a document. The shell, a
//! running node and the simulator's scenarios all use them, and so answer alike.

mod attributes;
mod location;
mod meta;
pub(super) mod nodes;

use super::dialect::{Agents, NoAgents};
use super::message::{Level, Message};
use super::working::{Configuration, Preferences};
use crate::cib::settings;
use crate::rules::DateTime;
use crate::xml::{Document, XmlNode, check_text};

/// An output of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CommandOutput {
    /// A message.
    Message(Message),
    /// The result: lines for standard output.
    Answer(String),
    /// The error as printed by the tool that crmsh calls: lines for standard error.
    Complaint(String),
}

impl core::fmt::Display for CommandOutput {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            CommandOutput::Message(message) => message.fmt(f),
            CommandOutput::Answer(text) | CommandOutput::Complaint(text) => f.write_str(text),
        }
    }
}

/// The result of a command.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outcome {
    /// Whether the command succeeded. A document is changed only then.
    pub done: bool,
    /// Whether the document has changed.
    pub changed: bool,
    /// The command's outputs, in order.
    pub output: Vec<CommandOutput>,
}

impl Outcome {
    fn message(&mut self, level: Level, text: String) {
        self.output.push(CommandOutput::Message(Message { level, line: None, text }));
    }

    fn inform(&mut self, text: String) {
        self.message(Level::Info, text);
    }

    fn answer(&mut self, text: String) {
        self.output.push(CommandOutput::Answer(text));
    }

    /// Removes and reports the values that would override a pair that was just written.
    fn enforce(&mut self, cib: &mut Document, pair: XmlNode) {
        settings::enforce(cib, pair).into_iter().for_each(|text| self.inform(text));
    }

    fn done(mut self) -> Outcome {
        (self.done, self.changed) = (true, true);
        self
    }

    /// Ends it with success and without a change of the document.
    fn done_already(mut self) -> Outcome {
        self.done = true;
        self
    }

    /// Ends it with an error of the shell.
    fn error(mut self, text: String) -> Outcome {
        self.message(Level::Error, text);
        self
    }

    /// Ends it with an error of a tool that crmsh calls.
    fn tool_error(mut self, text: String) -> Outcome {
        self.output.push(CommandOutput::Complaint(text));
        self
    }

    fn no_resource(self, id: &str) -> Outcome {
        self.tool_error(format!("crm_resource: Resource '{id}' not found\nError performing operation: No such object"))
    }
}

/// What to do with attributes of a group's members that would override the group's own: the option
/// `core.manage_children`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Children {
    /// Ask the user.
    #[default]
    Ask,
    /// Keep the children's values.
    Never,
    /// Remove the children's values.
    Always,
}

/// The answers to a command's questions.
pub type Answers<'a> = &'a mut dyn FnMut(&str) -> bool;

/// The context of a command: its inputs besides the document and the arguments.
#[non_exhaustive]
pub struct CommandContext<'a> {
    /// The present time, for constraints with an end. Without it such constraints are refused.
    pub now: Option<DateTime>,
    /// The node to use if none is named.
    pub here: Option<String>,
    /// Skip the checks that would refuse the command.
    pub force: bool,
    /// What to do with attributes of a group's members.
    pub children: Children,
    /// The user's preferences for working copies.
    pub preferences: Preferences,
    /// The agents.
    pub agents: &'a dyn Agents,
    /// Answers questions. `None` answers all of them with no.
    pub ask: Option<Answers<'a>>,
}

impl Default for CommandContext<'_> {
    fn default() -> Self {
        CommandContext {
            now: None,
            here: None,
            force: false,
            children: Children::Ask,
            preferences: Preferences::default(),
            agents: &NoAgents,
            ask: None,
        }
    }
}

impl core::fmt::Debug for CommandContext<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("CommandContext").field("force", &self.force).finish_non_exhaustive()
    }
}

impl CommandContext<'_> {
    fn asks(&mut self, question: &str) -> bool {
        self.ask.as_mut().is_some_and(|ask| ask(question))
    }
}

/// Executes a command, such as `resource move web n2`, `node standby n1` or `configure group g a b`, on a CIB. `None`
/// for commands that do not work on a document: cleanup, fencing and the like need a cluster.
///
/// ```
/// use cib_core::crmsh::{CommandContext, command, configure};
/// use cib_core::xml::Document;
///
/// let mut cib = Document::parse("<cib validate-with='pacemaker-3.9'><configuration/></cib>")?;
/// configure(&mut cib, "primitive web Dummy")?;
/// let outcome = command(&mut cib, &["resource", "stop", "web"], &mut CommandContext::default()).expect("a command");
/// assert!(outcome.done && cib.write().contains(r#"name="target-role" value="Stopped""#));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn command(cib: &mut Document, words: &[&str], context: &mut CommandContext<'_>) -> Option<Outcome> {
    let (&level, rest) = words.split_first()?;
    let (&verb, arguments) = rest.split_first()?;
    if let Some(error) = words.iter().find_map(|word| check_text("a word of the command", word).err()) {
        return Some(Outcome::default().error(error.to_string()));
    }
    let mut changed = cib.clone();
    let outcome = match (level, verb) {
        ("configure", _) => configure(&mut changed, rest, context),
        ("resource", _) => match on_copy(&mut changed, verb, arguments, context) {
            Some(outcome) => outcome,
            None => resource(&mut changed, verb, arguments, context)?,
        },
        ("node", _) => nodes::command(&mut changed, verb, arguments, context)?,
        _ => return None,
    };
    if outcome.changed {
        *cib = changed;
    }
    Some(outcome)
}

fn resource(cib: &mut Document, verb: &str, arguments: &[&str], context: &mut CommandContext<'_>) -> Option<Outcome> {
    Some(match verb {
        "move" | "migrate" => location::constrain(cib, arguments, context, false),
        "ban" => location::constrain(cib, arguments, context, true),
        "clear" | "unmove" | "unban" | "unmigrate" => location::clear(cib, arguments),
        "promote" => attributes::target_role(cib, arguments, context, ["Master", "Promoted"]),
        "demote" => attributes::target_role(cib, arguments, context, ["Slave", "Unpromoted"]),
        "meta" => attributes::of_resource(cib, "meta_attributes", verb, arguments),
        "param" => attributes::of_resource(cib, "instance_attributes", verb, arguments),
        "utilization" => attributes::of_resource(cib, "utilization", verb, arguments),
        _ => return None,
    })
}

fn on_copy(cib: &mut Document, verb: &str, arguments: &[&str], context: &mut CommandContext<'_>) -> Option<Outcome> {
    if !meta::is_verb(verb) {
        return None;
    }
    let mut copy = Configuration::with_agents(cib, context.agents, context.preferences.clone());
    copy.take_messages();
    let outcome = copy.resource_command(verb, arguments, context)?;
    if outcome.done {
        copy.commit(cib);
    }
    Some(outcome)
}

/// A command of the level `configure` that changes objects: `delete`, `rename`, `modgroup`, `set`, or one that makes an
/// object.
fn configure(cib: &mut Document, words: &[&str], context: &mut CommandContext<'_>) -> Outcome {
    let mut copy = Configuration::with_agents(cib, context.agents, context.preferences.clone());
    copy.take_messages();
    let mut outcome = Outcome::default();
    let changed = match words {
        ["delete" | "rm", "-f" | "--force", ids @ ..] => Ok(copy.delete(ids, true)),
        ["delete" | "rm", ids @ ..] => Ok(copy.delete(ids, context.force)),
        ["rename", old, new] => Ok(copy.rename(old, new)),
        ["modgroup", group, rest @ ..] => copy.modgroup(group, rest).map(|()| true),
        ["set", path, value] => copy.set(path, value).map(|()| true),
        _ => Ok(copy.execute_words(&words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>())),
    };
    outcome.output.extend(copy.take_messages().into_iter().map(CommandOutput::Message));
    match changed {
        Ok(false) => outcome,
        Ok(true) if copy.is_incomplete() => outcome,
        Ok(true) => {
            copy.renew_options();
            outcome.output.extend(copy.take_messages().into_iter().map(CommandOutput::Message));
            copy.commit(cib);
            outcome.done()
        }
        Err(error) => outcome.error(format!("configure.{}: {error}", words[0])),
    }
}

#[cfg(test)]
mod tests;
