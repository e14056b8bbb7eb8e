//! Commands on resources, nodes and constraints. [`cib_core::crmsh`] carries them out; this gives them the CIB and
//! prints their messages.

use cib_core::crmsh::{Children, Circumstances, Outcome, Said, command};
use cib_core::xml::Document;

use super::session::Session;
use harness_client::clock::local_now;

/// Carries out the running command of level `resource` or `node` on the CIB.
pub(super) fn on_cib(session: &mut Session, arguments: &[String]) -> bool {
    let path = session.path().to_owned();
    let level = path.split('.').rev().nth(1).unwrap_or_default().to_owned();
    run(session, &level, session.command, arguments)
}

/// Carries out a command on the CIB.
pub(super) fn run(session: &mut Session, level: &str, verb: &str, arguments: &[String]) -> bool {
    let Some(mut cib) = session.read_cib() else { return false };
    let words: Vec<&str> = [level, verb].into_iter().chain(arguments.iter().map(String::as_str)).collect();
    // The default node is this one.
    let here = (level == "node").then(|| super::live::local_name(session));
    let outcome = carry_out(session, here, |circumstances| command(&mut cib, &words, circumstances));
    let Some(outcome) = outcome else { return session.fail("No such command") };
    if outcome.changed && !write(session, &mut cib) {
        return false;
    }
    tell(session, outcome.said);
    outcome.done
}

/// Carries out the running command of level `resource` on the working copy, and commits that unless it has other
/// changes.
pub(super) fn on_copy(session: &mut Session, arguments: &[String]) -> bool {
    run_on_copy(session, session.command, arguments)
}

pub(super) fn run_on_copy(session: &mut Session, verb: &str, arguments: &[String]) -> bool {
    let pending = session.has_changes();
    if session.open_copy().is_none() {
        return false;
    }
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let mut copy = session.take_copy();
    let outcome = carry_out(session, None, |circumstances| copy.resource_command(verb, &words, circumstances));
    session.put_copy(copy);
    let Outcome { done, said, .. } = outcome.unwrap_or_default();
    tell(session, said);
    if done && pending {
        let path = session.path().to_owned();
        session.inform(&format!("{path}: Currently editing the CIB, changes will not be committed"));
        return true;
    }
    done && session.write_copy()
}

fn carry_out<T>(session: &mut Session, here: Option<String>, run: impl FnOnce(&mut Circumstances<'_>) -> T) -> T {
    let mut circumstances = Circumstances::default();
    circumstances.now = Some(local_now());
    circumstances.here = here;
    circumstances.force = session.force();
    circumstances.agents = session.agents();
    circumstances.preferences = session.options.preferences();
    circumstances.children = match session.options.get("core.manage_children") {
        "never" => Children::Never,
        "always" => Children::Always,
        _ => Children::Ask,
    };
    let mut ask = |question: &str| session.ask(question);
    circumstances.ask = Some(&mut ask);
    run(&mut circumstances)
}

fn tell(session: &mut Session, said: Vec<Said>) {
    for said in said {
        match said {
            Said::Message(message) => session.print(vec![message]),
            Said::Complaint(text) => eprintln!("{text}"),
            other => println!("{other}"),
        }
    }
}

/// Writes a CIB that was read just now.
pub(super) fn write(session: &mut Session, cib: &mut Document) -> bool {
    match session.store.write(cib) {
        Ok(()) => !session.options.is_true("core.wait") || super::live::wait(session),
        Err(text) => {
            eprintln!("{text}");
            false
        }
    }
}
