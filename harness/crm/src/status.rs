//! The status of the cluster, and what the scheduler would do, computed from a CIB [SH-17].

use cib_core::xml::{Document, Limits};

use super::error::{Error, Result, fail, ok_if};
use super::session::Session;
use harness_shell::internal::preview::{Preview, simulate};
use harness_shell::scheduler::arguments::Arguments;
use harness_shell::scheduler::run::exit;
use policy_core::display::simulate::Injections;

/// The coordinator's next transition, in the format of `crm_simulate`.
fn transition(cib: &str, scores: bool, utilization: bool) -> Result<String> {
    let outcome = simulate(cib, &Arguments { simulate: true, scores, utilization, ..Arguments::default() });
    // An invalid transition is still worth showing.
    if !matches!(outcome.exit, exit::OK | exit::ERROR) {
        return fail(outcome.report.merged().trim_end());
    }
    Ok(outcome.report.output())
}

/// The lines of its summary.
fn actions(cib: Document) -> Result<String> {
    Ok(Preview::new(cib)?.actions()?.iter().map(|row| format!("{row}\n")).collect())
}

/// The transition for a saved input, or only the actions in it.
pub(super) fn played(text: &str, scores: bool, utilization: bool, only_actions: bool) -> Result<String> {
    let cib = Document::parse_with(text, &Limits::file())?;
    if only_actions { actions(cib) } else { transition(text, scores, utilization) }
}

/// The graph of a saved input as DOT.
pub(super) fn graph_of(text: &str) -> Result<String> {
    let outcome = simulate(text, &Arguments { save_dot: Some("-".to_owned()), ..Arguments::default() });
    outcome.dot.ok_or_else(|| outcome.report.merged().trim_end().into())
}

/// The CIB after these injections.
pub(super) fn injected(cib: &Document, injections: Injections) -> Result<Document> {
    let arguments = Arguments { injections, quiet: true, save_input: Some("-".to_owned()), ..Arguments::default() };
    let outcome = simulate(&cib.write(), &arguments);
    let told = outcome.report.merged();
    let made = outcome.input.filter(|_| outcome.exit == exit::OK).ok_or(told.trim_end())?;
    Ok(Document::parse_with(&made, &Limits::file())?)
}

/// `resource scores`: allocation scores.
pub(super) fn scores(session: &mut Session, _arguments: &[String]) -> Result {
    let outcome =
        simulate(&session.read_cib()?.write(), &Arguments { scores: true, quiet: true, ..Arguments::default() });
    print!("{}", outcome.report.output());
    ok_if(outcome.exit == exit::OK)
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
    if !has("actions") {
        print!("{}", transition(&cib.write(), has("scores"), has("utilization"))?);
        return Ok(());
    }
    let actions = actions(cib)?;
    if actions.is_empty() {
        session.warn("No actions found.");
    }
    print!("{actions}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness_shell::internal::texts::status_text;

    #[test]
    fn an_invalid_cib_is_not_shown_as_an_idle_cluster() {
        let text = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
            <crm_config/><nodes/><resources><primitive id="a"/></resources><constraints/></configuration></cib>"#;
        assert!(played(text, false, false, true).is_err() && played(text, false, false, false).is_err());
        assert!(status_text(&Document::parse(text).unwrap()).is_err());
    }

    #[test]
    fn an_unknown_schema_is_named() {
        let text = r#"<cib validate-with="pacemaker-99.0" admin_epoch="0" epoch="1" num_updates="0"/>"#;
        for only_actions in [false, true] {
            let error = played(text, false, false, only_actions).unwrap_err();
            std::assert_matches!(&error, Error::Command(text) if text.contains("pacemaker-99.0"));
        }
    }
}
