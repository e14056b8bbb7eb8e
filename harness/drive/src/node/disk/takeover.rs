//! A new node continues with the configuration that Pacemaker has left on its machine.
//!
//! It then starts as a restarted Pacemaker would: with that copy, and in Pacemaker's protocol. So it does not matter
//! whether other machines still run Pacemaker.

use super::Disk;
use super::mirror::{Paths, content, put};
use crate::remote::LONGEST_TLS_KEY;
use cib_core::replica::store::{FILE, PEERS};
use cib_core::xml::Document;
use harness_node::pacemaker_remote::remote_resources;
use harness_node::starting_cib::{Candidates, Choice, Member, is_in_use, is_pacemakers};
use std::io;
use std::path::Path;

/// Why Pacemaker's configuration was not taken over. Its files are unchanged.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TakeoverError {
    /// Pacemaker's release is [untried](cib_core::cib::peer::Release::is_untried).
    #[error("Pacemaker's cib.xml has the feature set {0}, which is untried: add --untried-pacemaker to take it over")]
    Untried(String),
    /// No node could connect to the hosts with `pacemaker-remoted` once Pacemaker has gone.
    #[error(
        "{path} has {length} bytes, but Metronome connects to pacemaker-remoted with at most {LONGEST_TLS_KEY}, so it \
         cannot take over {ids}. Run `truncate -s {LONGEST_TLS_KEY} {word}` on all nodes, remote hosts and \
         guests, and wait two minutes: the services keep running",
        word = cib_core::quoting::shell(.path),
        ids = .resources.join(", ")
    )]
    LongKey {
        /// The key file.
        path: String,
        /// The key's size in bytes.
        length: u64,
        /// The remote nodes, guests and bundles.
        resources: Vec<String>,
    },
    /// The configuration is invalid, or a file cannot be read or written.
    #[error("Pacemaker's cib.xml cannot be taken over: {0}")]
    Io(#[from] io::Error),
}

/// Checks that the node with the directory `state` can [take over](Disk::take_over), and that the file `remote_key` is
/// not too long for its remote hosts. It changes nothing, so Pacemaker may still run. Returns whether there is anything
/// to take over.
///
/// # Errors
/// See [`TakeoverError`].
pub fn check_takeover(
    state: &Path,
    folder: &Path,
    cluster: Option<&str>,
    node: u32,
    allows_untried: bool,
    remote_key: &Path,
) -> Result<bool, TakeoverError> {
    let paths = Paths { state: state.to_owned(), folder: folder.to_owned() };
    let Some((doc, _)) = paths.to_take_over(Member { cluster, node, allows_untried })? else { return Ok(false) };
    let resources = Vec::from_iter(remote_resources(&doc).into_iter().map(str::to_owned));
    // A missing key may yet be installed.
    let length = remote_key.metadata().map_or(0, |file| file.len());
    if length > LONGEST_TLS_KEY as u64 && !resources.is_empty() {
        return Err(TakeoverError::LongKey { path: remote_key.display().to_string(), length, resources });
    }
    Ok(true)
}

impl Disk {
    /// Takes over `cib.xml` in `folder`, if this node has no configuration yet, and Pacemaker has written that file in
    /// a cluster of this name that has this node. Returns whether it did. Call it before [`Disk::mirror_in`].
    ///
    /// # Errors
    /// See [`TakeoverError`].
    pub fn take_over(
        &mut self,
        folder: &Path,
        cluster: Option<&str>,
        node: u32,
        allows_untried: bool,
    ) -> Result<bool, TakeoverError> {
        Paths { state: self.path().to_owned(), folder: folder.to_owned() }.take_over(cluster, node, allows_untried)
    }
}

impl Paths {
    /// Pacemaker's configuration and the files, if this node is to continue with it.
    fn to_take_over(&self, member: Member<'_>) -> Result<Option<(Document, Candidates)>, TakeoverError> {
        let (file, own) = (self.folder.join(FILE), || content(&self.state.join(FILE)));
        let found = match content(&file) {
            Ok(Some(found)) => found,
            // With an empty configuration, this node would start a second cluster beside Pacemaker's.
            Err(error) if file.is_file() && !own()?.is_some_and(|own| is_in_use(&own)) => return Err(error.into()),
            _ => return Ok(None),
        };
        if !is_pacemakers(&found, self.is_signed()) {
            return Ok(None);
        }
        let candidates = self.candidates(found)?;
        match candidates.choose(Some(member)) {
            Choice::Pacemaker(doc) => Ok(Some((*doc, candidates))),
            Choice::Untried(feature_set) => Err(TakeoverError::Untried(feature_set)),
            Choice::Own | Choice::Restored => Ok(None),
        }
    }

    fn take_over(&self, cluster: Option<&str>, node: u32, allows_untried: bool) -> Result<bool, TakeoverError> {
        let Some((_, candidates)) = self.to_take_over(Member { cluster, node, allows_untried })? else {
            return Ok(false);
        };
        // The marker comes first: without it, this configuration would start a second cluster beside Pacemaker's.
        let files = candidates.files().map_err(io::Error::other)?;
        put(&self.state, PEERS, b"pacemaker\n")?;
        self.install(&candidates.found, &files)?;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::replica::store::first_files;

    fn left_by_pacemaker(root: &Path, feature_set: &str, agent: &str) -> Paths {
        let mut doc = harness_node::empty_cib();
        let lines = format!("node 2: n2\nprimitive db {agent}\nproperty cluster-name=shop\n");
        cib_core::crmsh::configure(&mut doc, &lines).unwrap();
        doc.set_attr(doc.root(), "crm_feature_set", feature_set);
        let paths = Paths { state: root.join("state"), folder: root.join("cib") };
        first_files(&doc.write())
            .unwrap()
            .iter()
            .for_each(|file| put(&paths.folder, &file.name, &file.content).unwrap());
        paths
    }

    #[test]
    fn only_the_file_of_this_cluster_and_node_is_taken_and_only_once() {
        let root = tempfile::tempdir().unwrap();
        let paths = left_by_pacemaker(root.path(), "3.20.0", "Dummy");
        let taken = [("other", 2), ("shop", 3), ("shop", 2), ("shop", 2)]
            .map(|(name, id)| paths.take_over(Some(name), id, false).unwrap());
        assert_eq!(taken, [false, false, true, false]);
        assert!(paths.state.join(PEERS).exists() && is_in_use(&content(&paths.state.join(FILE)).unwrap().unwrap()));
    }

    #[test]
    fn an_untried_release_needs_permission() {
        let root = tempfile::tempdir().unwrap();
        let paths = left_by_pacemaker(root.path(), "3.19.0", "Dummy");
        std::assert_matches!(paths.take_over(Some("shop"), 2, false), Err(TakeoverError::Untried(_)));
        assert!(!paths.state.exists());
        assert!(paths.take_over(Some("shop"), 2, true).unwrap());
    }

    #[test]
    fn a_long_key_is_refused_only_if_a_resource_needs_it() {
        let remote = "ocf:pacemaker:remote";
        let guest = "Dummy meta remote-node=far";
        let templated = "@t\nrsc_template t ocf:pacemaker:remote";
        for (agent, length, is_refused) in [
            (remote, 513, true),
            (guest, 4096, true),
            (templated, 513, true),
            (remote, 512, false),
            ("Dummy", 4096, false),
        ] {
            let root = tempfile::tempdir().unwrap();
            let (paths, key) = (left_by_pacemaker(root.path(), "3.16.1", agent), root.path().join("authkey"));
            std::fs::write(&key, vec![1; length]).unwrap();
            match check_takeover(&paths.state, &paths.folder, Some("shop"), 2, false, &key) {
                Err(TakeoverError::LongKey { resources, .. }) => assert!(is_refused && resources == ["db"]),
                other => assert!(other.unwrap() && !is_refused),
            }
            assert!(!paths.state.exists());
        }
    }
}
