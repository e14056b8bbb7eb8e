//! Connects the admin RPC server to the other threads of its node.

use super::storage::FileStorage;
use crate::keys;
use crate::node::reloads::{Reloader, Reread};
use crate::node::ring_loop::RingClient;
use harness_node::admin::{Content, Host, LastReload, RingStatus, Storage, Validated};
use std::io;
use std::path::PathBuf;
use totem_core::config::Config;

type Check = Box<dyn Fn(&[u8]) -> Result<Reread, String> + Send>;

/// The `corosync.conf` of a node that accepts pushes.
pub struct ConfFile {
    /// The file's absolute path.
    pub path: PathBuf,
    /// The file's content when the node started.
    pub text: Vec<u8>,
    /// Reads a text as a reload would if it were in the file.
    pub check: Check,
}

pub(super) struct NodeHost {
    storage: FileStorage,
    conf: ConfFile,
    pub(super) ring: RingClient,
    node: Reloader,
}

impl NodeHost {
    pub(super) fn new(conf: ConfFile, ring: RingClient, node: Reloader) -> NodeHost {
        NodeHost { storage: FileStorage::new(&conf.path), conf, ring, node }
    }
}

impl Host for NodeHost {
    fn storage(&mut self) -> &mut dyn Storage {
        &mut self.storage
    }

    fn ring(&self) -> io::Result<RingStatus> {
        self.ring.status().map_err(io::Error::other)
    }

    fn has_stale_key(&self, ring: &RingStatus) -> bool {
        keys::protection(&ring.config).is_ok_and(|key| key != ring.protection)
    }

    fn validate(&self, conf: &Content) -> io::Result<Validated> {
        let read = (self.conf.check)(&conf.bytes).map_err(io::Error::other)?;
        Ok(Validated::new(read.config, read.remarks, read.risks))
    }

    fn read_key(&self, config: &Config) -> io::Result<Option<Content>> {
        Ok(keys::key(config).map_err(io::Error::other)?.map(Content::from))
    }

    fn prepare(&mut self, config: Config, key: Option<Content>) -> io::Result<()> {
        let protection = key.map(|key| keys::guard(&config, key.bytes)).transpose().map_err(io::Error::other)?;
        self.ring.prepare(config, protection).map_err(io::Error::other)
    }

    fn reload(&mut self) -> io::Result<()> {
        self.node.reload().map_err(io::Error::other)
    }

    fn last_reload(&self) -> io::Result<LastReload> {
        let last = self.node.last().map_err(io::Error::other)?;
        Ok(LastReload::new(last.text.unwrap_or_else(|| self.conf.text.clone()).into(), last.remarks, last.refused))
    }

    fn log(&mut self, line: String) {
        self.node.note(line);
    }
}
