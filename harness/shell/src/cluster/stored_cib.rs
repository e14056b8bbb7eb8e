//! What `metronome node --check` says about the configuration with which the node would start.

use super::node::Problem;
use agents::process::Places;
use cib_core::xml::{Document, Limits};
use harness_client::devices_without_target;
use harness_node::risks::{Fault, ambiguous_patterns};
use harness_node::{empty_cib, restricted_hosts};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Checks the first of these files that exists. Prints what behaves differently than under Pacemaker or release 0.6.0.
pub(super) fn check(files: impl IntoIterator<Item = PathBuf>, places: &Places) -> Result<(), Problem> {
    let Some(file) = files.into_iter().find(|file| file.exists()) else { return Ok(()) };
    let named = |error: &dyn std::fmt::Display| format!("{}: {error}", file.display());
    let bytes = std::fs::read(&file).map_err(|error| named(&error))?;
    let cib = Document::parse_bytes(&bytes, &Limits::file()).map_err(|error| named(&error))?;
    for (host, command) in restricted_hosts(&cib) {
        eprintln!("node: programs on {host} may change only what its agents need. For all rights: `{command}`");
    }
    ambiguous_patterns(&cib).iter().for_each(|line| eprintln!("node: {line}"));
    let faults = [Fault::all(&cib), devices_without_target(places, &empty_cib(), &cib)].concat();
    let faults = Vec::from_iter(BTreeSet::from_iter(faults).iter().map(Fault::with_effect));
    if faults.is_empty() { Ok(()) } else { Err(named(&faults.join("\n")).into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_device_without_a_target_fails_the_check() {
        let folder = tempfile::tempdir().unwrap();
        let check_with = |parameters: &str| {
            let (mut cib, file) = (empty_cib(), folder.path().join("cib.xml"));
            let text = format!("primitive board stonith:fence_ipmilan params ip=192.0.2.1 {parameters}");
            cib_core::crmsh::configure(&mut cib, &text).unwrap();
            std::fs::write(&file, cib.write()).unwrap();
            check(
                [folder.path().join("missing"), file],
                &Places { fence_dir: folder.path().to_owned(), ..Places::default() },
            )
            .map_err(|error| error.to_string())
        };
        assert!(check_with("").unwrap_err().contains("board: its agent switches one machine"));
        assert_eq!(check_with("pcmk_host_list=n1"), Ok(()));
    }
}
