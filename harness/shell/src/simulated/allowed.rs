//! Keeps the commands of a scenario from acting on the machine that runs the simulation.

use harness_sim::tools::NAMES;

/// The commands of `crm` that neither run programs nor write files, by their levels. They have to be written out.
const LEVELS: [(&str, &str); 6] = [
    ("status", ""),
    ("site", "ticket"),
    ("maintenance", "off on"),
    ("node", "attribute clearstate delete fence maintenance online ready show standby status status-attr utilization"),
    (
        "resource",
        "ban cleanup clear constraints demote failcount locate maintenance manage meta migrate move operations param \
         promote refresh reprobe restart scores start status stop trace unban unmanage unmigrate unmove untrace \
         utilization why",
    ),
    (
        "configure",
        "acl_group acl_target alert assist bundle clone colocation delete erase fencing_topology get_property group \
         location modgroup monitor ms node op_defaults order primitive property rename rm role rsc_defaults \
         rsc_template rsc_ticket schema set show tag upgrade user verify xml",
    ),
];
/// The options of `crm` that may come before the level.
const FLAGS: [&str; 4] = ["-w", "--wait", "-F", "--force"];
/// Options that run agents, write files, or lead to a real node.
const OPTIONS: [&str; 6] = ["--force-", "--metadata", "--output-to", "--show-metadata", "--socket", "--validate"];

/// Why a line is not run.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refused {
    #[error("a quote is not closed")]
    Quote,
    #[error("'{0}' is not available in a scenario, which has a cluster but no machines")]
    Word(String),
}

/// Splits a line as sh(1) would, without expanding anything.
pub(super) fn words(line: &str) -> Result<Vec<String>, Refused> {
    let words = shlex::split(line).ok_or(Refused::Quote)?;
    let all: Vec<&str> = words.iter().map(String::as_str).collect();
    let (&tool, arguments) = all.split_first().unwrap_or((&"", &[]));
    let refused = match tool {
        "crm" => refused_in_crm(arguments),
        _ => Some(tool).filter(|tool| !NAMES.contains(tool)),
    };
    match refused.or(arguments.iter().copied().find(|word| is_refused_option(tool, word))) {
        Some(word) => Err(Refused::Word(word.to_owned())),
        None => Ok(words),
    }
}

fn refused_in_crm<'w>(arguments: &[&'w str]) -> Option<&'w str> {
    let mut words = arguments.iter().copied().skip_while(|word| FLAGS.contains(word));
    let level = words.next().unwrap_or("crm");
    let Some((_, commands)) = LEVELS.iter().find(|(name, _)| *name == level) else { return Some(level) };
    words.next().filter(|word| !commands.split_whitespace().any(|command| command == *word))
}

fn is_refused_option(tool: &str, word: &str) -> bool {
    let name = word.split('=').next().unwrap_or_default();
    match name {
        "--" | "--force" | "--meta" if tool != "stonith_admin" => false,
        _ if name.starts_with("--") => OPTIONS.iter().any(|it| it.starts_with(name) || name.starts_with(it)),
        _ => tool == "stonith_admin" && name.starts_with('-') && name.contains(['K', 'M']),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_acts_on_the_cluster_is_run() {
        assert_eq!(words("crm_attribute -n a -v '$b c'").unwrap(), ["crm_attribute", "-n", "a", "-v", "$b c"]);
        for line in ["crm -w resource restart a", "crm maintenance on", "crm_resource --force --meta -r a -d b"] {
            assert!(words(line).is_ok(), "{line}");
        }
        for (line, word) in [
            ("sh -c true", "sh"),
            ("crm cluster stop", "cluster"),
            ("crm -f file", "-f"),
            ("crm configure fltr cat", "fltr"),
            ("crm configure 'save file'", "save file"),
            ("crm_resource -r a --force-stop", "--force-stop"),
            ("crm_node -l --output-t=file", "--output-t=file"),
            ("stonith_admin -qK -a agent", "-qK"),
        ] {
            assert_eq!(words(line), Err(Refused::Word(word.to_owned())));
        }
    }
}
