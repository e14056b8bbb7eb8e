//! What all nodes need beside the cluster's key: the key of remote hosts, and the certificates for the arbiter.

use super::SetupError;
use super::files::there;
use crate::cluster::REMOTE_KEY;
use harness_drive::certificates::authority::save;
use harness_drive::certificates::{AUTHORITY, NODE, OF_NODE};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The content of those files, as far as they exist or are to change.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Secrets {
    pub(super) remote_key: Option<Vec<u8>>,
    pub(super) authority: Option<Vec<u8>>,
    pub(super) certificate: Option<Vec<u8>>,
}

/// The content of a file, if it exists.
pub(super) fn read(path: impl AsRef<Path>) -> Result<Option<Vec<u8>>, SetupError> {
    there(std::fs::read(&path), path.as_ref())
}

/// Writes a file that only root may read. One with this content stays as it is.
pub(super) fn write(path: impl AsRef<Path>, content: &[u8]) -> Result<(), SetupError> {
    if read(&path)?.as_deref() == Some(content) {
        return Ok(());
    }
    save(path.as_ref(), content, 0o400).map_err(SetupError::from)
}

impl Secrets {
    /// In the order of the fields.
    pub(super) fn paths() -> [PathBuf; 3] {
        [REMOTE_KEY.into(), Path::new(OF_NODE).join(AUTHORITY), Path::new(OF_NODE).join(NODE)]
    }

    /// Those of this machine.
    pub(super) fn here() -> Result<Secrets, SetupError> {
        let [remote_key, authority, certificate] = Self::paths().map(read);
        Ok(Secrets { remote_key: remote_key?, authority: authority?, certificate: certificate? })
    }

    pub(super) fn files(&self) -> impl Iterator<Item = (PathBuf, &[u8])> {
        let all = Self::paths().into_iter().zip([&self.remote_key, &self.authority, &self.certificate]);
        all.filter_map(|(path, content)| Some((path, content.as_deref()?)))
    }

    /// Writes them on this machine.
    pub(super) fn install(&self) -> Result<(), SetupError> {
        self.files().try_for_each(|(path, content)| write(path, content))
    }
}
