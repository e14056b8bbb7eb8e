//! The heuristics of a quorum device: commands that run at the same time and must all succeed in time [QG-4.8].

use agents::process::CheckRunner;
use agents::transcript::{Level, Transcript};
use harness_node::timeline::Kind;
use std::io;
use std::time::Duration;

/// Runs all commands at once. Those that do not end within the limit are killed with their children.
pub(super) fn run(
    runner: &CheckRunner,
    commands: Vec<(String, Vec<String>)>,
    limit: Duration,
) -> io::Result<Vec<Transcript>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let start = |(name, words)| runtime.spawn(runner.clone().run(format!("heuristic {name}"), words, limit));
    let tasks: Vec<_> = commands.into_iter().filter(|(_, words)| !words.is_empty()).map(start).collect();
    tasks.into_iter().map(|task| Ok(runtime.block_on(task)?)).collect()
}

/// Whether every command has ended with status 0 in time.
pub(super) fn have_passed(runs: &[Transcript]) -> bool {
    runs.iter().all(|run| run.level != Level::Failure)
}

/// The log lines about a command, with their kind in the log of a node.
pub(super) fn log_lines(run: &Transcript) -> impl Iterator<Item = (Kind, String)> {
    run.log_lines().map(|line| (Kind::Quorum, line))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passes(lines: &[&str]) -> bool {
        let commands: Vec<_> =
            lines.iter().map(|line| ("x".to_owned(), line.split(' ').map(str::to_owned).collect())).collect();
        have_passed(&run(&CheckRunner::default(), commands, Duration::from_millis(700)).unwrap())
    }

    #[test]
    fn all_must_end_well_in_time() {
        assert!(passes(&["true", "true"]));
        assert!(!passes(&["true", "false"]));
        assert!(!passes(&["/no/such/program"]));
        assert!(!passes(&["true", "sleep 60"]));
    }

    #[test]
    fn a_failure_is_logged_with_its_output() {
        let words = ["sh", "-c", "echo no route for $1 >&2; exit 2", "--password", "hunter2"].map(str::to_owned);
        let runs = run(&CheckRunner::default(), vec![("gw".to_owned(), words.into())], Duration::from_secs(60));
        let (kinds, lines): (Vec<_>, Vec<_>) = log_lines(&runs.unwrap()[0]).unzip();
        assert_eq!(lines, ["heuristic gw exited with status 2", "heuristic gw | no route for ****"]);
        assert_eq!(kinds, [Kind::Quorum; 2]);
    }
}
