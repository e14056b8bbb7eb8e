//! The status of the cluster, and what the scheduler would do, computed from a CIB [SH-17].

use cib_core::xml::{Document, Limits};

use super::error::{Error, Result, ok_if};
use super::session::Session;
use harness_shell::internal::texts::{actions, simulate, simulated, status_text};

/// The coordinator's next transition, in the format of `crm_simulate`.
fn transition(cib: &Document, scores: bool, utilization: bool) -> Result<String> {
    let mut words = vec!["-x", "-", "-S"];
    words.extend(scores.then_some("-s"));
    words.extend(utilization.then_some("-U"));
    Ok(simulated(cib, &words)?.0)
}

/// The transition for a saved input, or only the actions in it.
pub(super) fn played(text: &str, scores: bool, utilization: bool, only_actions: bool) -> Result<String> {
    let text = transition(&Document::parse_with(text, &Limits::file())?, scores, utilization)?;
    Ok(if only_actions { actions(&text).map(|line| format!("{line}\n")).collect() } else { text })
}

/// The graph of a saved input as DOT.
pub(super) fn graph_of(text: &str) -> Result<String> {
    let outcome = simulate(text, &["-x", "-", "-S", "-D", "-"])?;
    outcome.dot.ok_or_else(|| outcome.report.merged().trim_end().into())
}

/// The CIB after `crm_simulate` has applied these injections.
pub(super) fn injected(cib: &Document, injections: &[&str]) -> Result<Document> {
    let outcome = simulate(&cib.write(), &[&["-x", "-", "-Q", "--save-input", "-"], injections].concat())?;
    let told = outcome.report.merged();
    let made = outcome.input.filter(|_| outcome.exit == 0).ok_or(told.trim_end())?;
    Ok(Document::parse_with(&made, &Limits::file())?)
}

/// The lines of the list of resources, as `resource status` shows them.
pub(super) fn resource_lines(session: &mut Session) -> Result<Vec<String>> {
    let text = status_text(&session.read_state()?).map_err(Error::general)?;
    let list = text.lines().skip_while(|line| !line.trim_start().starts_with("* Full List of Resources:")).skip(1);
    let lines = list.take_while(|line| line.starts_with("    "));
    let lines = lines.filter(|line| !line.ends_with("* No resources"));
    Ok(lines.map(|line| line[2..].to_owned()).collect())
}

/// `resource scores`: allocation scores.
pub(super) fn scores(session: &mut Session, _arguments: &[String]) -> Result {
    let (text, exit) = simulated(&session.read_cib()?, &["-x", "-", "-sQ"])?;
    print!("{text}");
    ok_if(exit == 0)
}

/// `ptest`: runs the scheduler on the working copy with the present status.
pub(super) fn ptest(session: &mut Session, arguments: &[String]) -> Result {
    let known = |word: &String| {
        matches!(word.as_str(), "nograph" | "scores" | "utilization" | "actions")
            || word.bytes().all(|byte| byte == b'v')
    };
    if !arguments.iter().all(known) {
        return Err(Error::General(format!("Bad usage: 'ptest {}'", arguments.join(" "))));
    }
    let has = |wanted: &str| arguments.iter().any(|word| word == wanted);
    let mut cib = session.edited_cib()?;
    if let Some(played) = &session.played {
        played.put_into(&mut cib);
    }
    let text = transition(&cib, has("scores"), has("utilization"))?;
    if !has("actions") {
        print!("{text}");
        return Ok(());
    }
    let actions: Vec<&str> = actions(&text).filter(|line| !line.contains(" Leave ")).collect();
    if actions.is_empty() {
        session.warn("No actions found.");
    }
    actions.iter().for_each(|line| println!("{line}"));
    Ok(())
}
