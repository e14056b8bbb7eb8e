//! Commands on resources, nodes and constraints. [`cib_core::crmsh`] carries them out; this gives them the CIB and
//! prints their messages.

use cib_core::crmsh::{Children, CommandContext, CommandOutput, Outcome, command};
use cib_core::xml::Document;

use super::error::{Error, Result, ok_if};
use super::session::Session;
use harness_client::clock::local_now;

/// Carries out the running command of level `resource` or `node` on the CIB.
pub(super) fn on_cib(session: &mut Session, arguments: &[String]) -> Result {
    let path = session.path().to_owned();
    let level = path.split('.').rev().nth(1).unwrap_or_default().to_owned();
    run(session, &level, session.command, arguments)
}

/// Carries out a command on the CIB.
pub(super) fn run(session: &mut Session, level: &str, verb: &str, arguments: &[String]) -> Result {
    let mut cib = session.read_cib()?;
    let words: Vec<&str> = [level, verb].into_iter().chain(arguments.iter().map(String::as_str)).collect();
    // The default node is this one.
    let here = (level == "node").then(|| super::live::local_name(session));
    let outcome = carry_out(session, here, |context| command(&mut cib, &words, context));
    let outcome = outcome.ok_or("No such command")?;
    if outcome.changed {
        write(session, &mut cib)?;
    } else if outcome.done && verb != "status-attr" && arguments.get(1).is_none_or(|word| word != "show") {
        session.store.confirm_stored().map_err(Error::general)?;
    }
    tell(session, outcome.output);
    ok_if(outcome.done)
}

/// Carries out the running command of level `resource` on the working copy, and commits that unless it has other
/// changes.
pub(super) fn on_copy(session: &mut Session, arguments: &[String]) -> Result {
    run_on_copy(session, session.command, arguments)
}

pub(super) fn run_on_copy(session: &mut Session, verb: &str, arguments: &[String]) -> Result {
    let pending = session.has_changes();
    session.open_copy()?;
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let mut copy = session.take_copy();
    let outcome = carry_out(session, None, |context| copy.resource_command(verb, &words, context));
    session.put_copy(copy);
    let Outcome { done, output, .. } = outcome.unwrap_or_default();
    tell(session, output);
    ok_if(done)?;
    if pending {
        session.inform_with_path("Currently editing the CIB, changes will not be committed");
        return Ok(());
    }
    session.write_copy()
}

fn carry_out<T>(session: &mut Session, here: Option<String>, run: impl FnOnce(&mut CommandContext<'_>) -> T) -> T {
    let mut context = CommandContext::default();
    context.now = Some(local_now());
    context.here = here;
    context.force = session.force();
    context.agents = session.agents;
    context.preferences = session.options.preferences();
    context.children = match session.options.get("core.manage_children") {
        "never" => Children::Never,
        "always" => Children::Always,
        _ => Children::Ask,
    };
    let mut ask = |question: &str| session.ask(question);
    context.ask = Some(&mut ask);
    run(&mut context)
}

fn tell(session: &mut Session, output: Vec<CommandOutput>) {
    for item in output {
        match item {
            CommandOutput::Message(message) => session.print(vec![message]),
            CommandOutput::Complaint(text) => eprintln!("{text}"),
            other => println!("{other}"),
        }
    }
}

/// Writes a CIB that was read just now.
fn write(session: &mut Session, cib: &mut Document) -> Result {
    session.store.write(cib).map_err(|error| Error::Tool(error.to_string()))?;
    super::live::wait_if_requested(session)
}

/// The same for a command on the status. If it changes nothing, it does not depend on the disks.
pub(super) fn write_if_changed(session: &mut Session, cib: &mut Document) -> Result {
    if session.store.last_read().as_ref() == Some(cib) {
        return super::live::wait_if_requested(session);
    }
    write(session, cib)
}
