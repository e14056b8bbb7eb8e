//! Commands of crmsh that do not exist here, and their alternatives.

use super::error::{Result, fail};
use super::session::Session;

/// Answers a command of crmsh that does not exist here. `instead` names another way.
pub(super) fn absent(instead: &str) -> Result {
    fail(format!("not part of this program: {instead}"))
}

/// Commands of crmsh that do not exist here: level, names, and another way.
const ELSEWHERE: &[(&str, &[&str], &str)] = &[
    (
        "cluster",
        &["rename"],
        "run `crm configure property cluster-name=NEW`, stop all nodes, and change cluster_name in corosync.conf",
    ),
    ("cluster", &["geo_init", "geo_join", "geo_init_arbitrator"], "set up `booth` with its own tools"),
    ("cluster", &["crash_test"], "`crm cluster test-fencing` tests a node, `metronome rehearse` all failures"),
    ("options", &["colorscheme"], "it prints no colours, so leave this command out"),
    ("script", &["show", "verify", "run", "json"], "write the configuration to a file for `crm configure load update`"),
    (
        "template",
        &["new", "load", "edit", "delete", "show", "apply"],
        "`crm configure rsc_template` defines shared settings, `crm configure load update` reads a file",
    ),
];

/// The answer for a word that is a command in crmsh and does not exist here.
pub(super) fn elsewhere(level: &str, word: &str) -> Option<String> {
    let found = ELSEWHERE.iter().find(|(own, names, _)| *own == level && names.contains(&word))?;
    Some(format!("not part of this program: {}", found.2))
}

pub(super) fn test_resources(_session: &mut Session, _arguments: &[String]) -> Result {
    absent(
        "`crm configure validate-all RESOURCE` lets an agent check its parameters, `crm maintenance action` runs its \
         actions",
    )
}

/// Prints an empty list.
pub(super) fn nothing(_session: &mut Session, _arguments: &[String]) -> Result {
    Ok(())
}
