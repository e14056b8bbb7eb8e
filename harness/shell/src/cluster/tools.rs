//! Makes the cluster's tools available to resource agents: a directory of links to this program, and environment
//! variables that lead there.

use agents::process::Places;
use std::io;
use std::path::Path;

/// The commands that agents may call. Those that run a simulation or a node are not for them.
pub const TOOLS: &[&str] = &[
    "crm",
    "crm_mon",
    "crm_report",
    "crm_simulate",
    "cibadmin",
    "crm_attribute",
    "crm_master",
    "crm_standby",
    "crm_failcount",
    "attrd_updater",
    "crm_node",
    "stonith_admin",
    "crm_resource",
    "crm_shadow",
    "crm_ticket",
    "crmadmin",
    "cibsecret",
    "crm_error",
    "crm_diff",
    "crm_verify",
    "crm_rule",
    "iso8601",
    "corosync-cfgtool",
    "corosync-quorumtool",
    "corosync-cpgtool",
    "corosync-cmapctl",
    "corosync-keygen",
    "corosync-notifyd",
    "corosync-qnetd",
    // `ocf_local_nodename` asks the cluster for the node's name only if this tells a version.
    "pacemakerd",
];

/// Fills `directory` with links to this program, and sets the agents' environment: their shell library finds tools by
/// `HA_SBIN_DIR` [RA-10.2], others by `PATH`, and the tools find the node by `METRONOME_SOCKET`.
pub(super) fn offer(places: &mut Places, directory: &Path, socket: &Path) -> io::Result<()> {
    let program = harness_tool::program::path()?;
    std::fs::create_dir_all(directory)?;
    for name in TOOLS {
        let link = directory.join(name);
        // On a full disk there may be no space to make it again.
        if std::fs::read_link(&link).is_ok_and(|target| target == program) {
            continue;
        }
        match std::fs::remove_file(&link) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => std::os::unix::fs::symlink(&program, &link)?,
        }
    }
    let here = std::path::absolute(directory)?.display().to_string();
    let path = places.environment.get("PATH").cloned().unwrap_or_default();
    let socket = std::path::absolute(socket)?.display().to_string();
    let environment = [("PATH", format!("{here}:{path}")), ("HA_SBIN_DIR", here), ("METRONOME_SOCKET", socket)];
    places.environment.extend(environment.map(|(name, value)| (name.to_owned(), value)));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_find_links_by_path_and_directory() {
        let folder = tempfile::tempdir().unwrap();
        let mut places = Places::default();
        for _ in 0..2 {
            offer(&mut places, &folder.path().join("tools"), Path::new("/run/x.sock")).unwrap();
        }
        let directory = &places.environment["HA_SBIN_DIR"];
        assert!(places.environment["PATH"].starts_with(directory.as_str()));
        assert_eq!(places.environment["METRONOME_SOCKET"], "/run/x.sock");
        assert!(Path::new(directory).join("crm_attribute").is_symlink());
        assert!(!Path::new(directory).join("simulate").exists());
    }
}
