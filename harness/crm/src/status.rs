//! The status of the cluster, and what the scheduler would do, computed from a CIB [SH-17].

use cib_core::xml::{Document, Limits};

use super::session::Session;
use harness_shell::cib_tools::local_now;
use harness_shell::scheduler::{arguments, run};
use harness_shell::texts::{simulated, status_text};

/// The output of `crm_simulate` for a saved input, or only the actions in it.
pub(super) fn played(text: &str, scores: bool, utilization: bool, only_actions: bool) -> Result<String, String> {
    let cib = Document::parse_with(text, &Limits::file()).map_err(|error| error.to_string())?;
    let mut words = vec!["-x", "-", "-S"];
    words.extend(scores.then_some("-s"));
    words.extend(utilization.then_some("-U"));
    let (text, _) = simulated(&cib, &words)?;
    if !only_actions {
        return Ok(text);
    }
    let actions = text.lines().skip_while(|line| *line != "Transition Summary:").skip(1);
    Ok(actions.take_while(|line| line.starts_with("  * ")).map(|line| format!("{line}\n")).collect())
}

/// The graph of a saved input as DOT.
pub(super) fn graph_of(text: &str) -> Result<String, String> {
    let arguments = arguments::parse(&["-x", "-", "-S", "-D", "-"].map(str::to_owned))?;
    let now = local_now();
    let outcome = run::run(&arguments, text, now.epoch_seconds(), now.offset());
    outcome.dot.ok_or_else(|| outcome.report.merged().trim_end().to_owned())
}

/// The CIB after `crm_simulate` has applied these injections.
pub(super) fn injected(cib: &Document, injections: &[&str]) -> Result<Document, String> {
    let words = ["-x", "-", "-Q", "--save-input", "-"].iter().chain(injections).map(|word| (*word).to_owned());
    let arguments = arguments::parse(&words.collect::<Vec<_>>())?;
    let now = local_now();
    let outcome = run::run(&arguments, &cib.write(), now.epoch_seconds(), now.offset());
    let told = outcome.report.merged();
    let made = outcome.input.filter(|_| outcome.exit == 0).ok_or_else(|| told.trim_end().to_owned())?;
    Document::parse_with(&made, &Limits::file()).map_err(|error| error.to_string())
}

/// The lines of the list of resources, as `resource status` shows them.
pub(super) fn resource_lines(session: &mut Session) -> Option<Vec<String>> {
    let cib = session.read_state()?;
    match status_text(&cib) {
        Ok(text) => {
            let list =
                text.lines().skip_while(|line| !line.trim_start().starts_with("* Full List of Resources:")).skip(1);
            let lines = list.take_while(|line| line.starts_with("    "));
            let lines = lines.filter(|line| !line.ends_with("* No resources"));
            Some(lines.map(|line| line[2..].to_owned()).collect())
        }
        Err(text) => {
            session.error(&text);
            None
        }
    }
}

/// `resource scores`: allocation scores.
pub(super) fn scores(session: &mut Session, _arguments: &[String]) -> bool {
    let Some(cib) = session.read_cib() else { return false };
    match simulated(&cib, &["-x", "-", "-sQ"]) {
        Ok((text, exit)) => {
            print!("{text}");
            exit == 0
        }
        Err(text) => session.fail(&text),
    }
}

/// `ptest`: runs the scheduler on the working copy with the present status.
pub(super) fn ptest(session: &mut Session, arguments: &[String]) -> bool {
    let known = |word: &String| {
        matches!(word.as_str(), "nograph" | "scores" | "utilization" | "actions")
            || word.bytes().all(|byte| byte == b'v')
    };
    if !arguments.iter().all(known) {
        session.error(&format!("Bad usage: 'ptest {}'", arguments.join(" ")));
        return false;
    }
    let has = |wanted: &str| arguments.iter().any(|word| word == wanted);
    let Some(mut cib) = session.read_cib() else { return false };
    let mut copy = session.copy().clone();
    copy.commit(&mut cib);
    if let Some(played) = &session.played {
        played.put_into(&mut cib);
    }
    let mut words = vec!["-x", "-", "-S"];
    words.extend(has("scores").then_some("-s"));
    words.extend(has("utilization").then_some("-U"));
    let (text, _) = match simulated(&cib, &words) {
        Ok(result) => result,
        Err(text) => return session.fail(&text),
    };
    if !has("actions") {
        print!("{text}");
        return true;
    }
    let actions: Vec<&str> = text
        .lines()
        .skip_while(|line| *line != "Transition Summary:")
        .skip(1)
        .take_while(|line| line.starts_with("  * "))
        .filter(|line| !line.contains(" Leave "))
        .collect();
    if actions.is_empty() {
        session.warn("No actions found.");
    }
    actions.iter().for_each(|line| println!("{line}"));
    true
}
