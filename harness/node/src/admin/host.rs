//! What a [`Server`](super::Server) needs from its machine, real or simulated.
//!
//! Each method completes its work before it returns, so a real server must not run on the ring's thread. The text of
//! an error is shown to the administrator.

use super::{Content, File, RingStatus};
use std::io;
use std::path::{Path, PathBuf};
use totem_core::config::Config;

/// The files of a node. Every write and removal is atomic, and durable when it returns.
pub trait Storage {
    /// The absolute path of `corosync.conf`.
    fn conf_path(&self) -> &Path;

    /// Resolves symbolic links.
    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf>;

    /// Reads a file.
    fn read(&self, path: &Path) -> io::Result<File>;

    /// Whether some users of this machine may not read a file.
    fn is_private(&self, file: &File) -> bool;

    /// Replaces a file.
    fn write(&mut self, path: &Path, file: &File) -> io::Result<()>;

    /// Writes a file from another machine, and creates its directories. May return a warning.
    fn install(&mut self, path: &Path, file: &File) -> io::Result<Option<String>>;

    /// Writes the undo record. It may contain keys, so no other user may read it.
    fn write_undo_record(&mut self, record: &File) -> io::Result<()>;

    /// Removes the undo record, if there is one.
    fn remove_undo_record(&mut self) -> io::Result<()>;
}

/// A running node.
pub trait Host {
    /// Its files.
    fn storage(&mut self) -> &mut dyn Storage;

    /// The state of its ring member.
    fn ring(&self) -> io::Result<RingStatus>;

    /// Whether the links use another key than the files specify for `ring`'s configuration.
    fn has_stale_key(&self, ring: &RingStatus) -> bool;

    /// Reads a `corosync.conf` as a reload would.
    fn validate(&self, conf: &Content) -> io::Result<Validated>;

    /// Reads the key of a configuration, if it needs one.
    fn read_key(&self, config: &Config) -> io::Result<Option<Content>>;

    /// Checks that the running member can change to this configuration, and makes it accept `key` in addition for
    /// [`ROLLBACK_TIMEOUT`](super::ROLLBACK_TIMEOUT).
    fn prepare(&mut self, config: Config, key: Option<Content>) -> io::Result<()>;

    /// Puts the files into use, on this node only.
    fn reload(&mut self) -> io::Result<()>;

    /// The result of the last reload, whoever has asked for it.
    fn last_reload(&self) -> io::Result<LastReload>;

    /// Logs a line.
    fn log(&mut self, line: String);
}

/// A valid `corosync.conf`.
#[derive(Clone, Debug)]
pub struct Validated {
    pub(super) config: Config,
    pub(super) remarks: Vec<String>,
    pub(super) risks: Vec<String>,
}

impl Validated {
    /// `remarks` are warnings. With `risks`, a push has to be forced.
    pub fn new(config: Config, remarks: Vec<String>, risks: Vec<String>) -> Validated {
        Validated { config, remarks, risks }
    }
}

/// The result of a node's last reload, or of its start.
#[derive(Clone, Debug)]
pub struct LastReload {
    pub(super) in_use: Content,
    pub(super) remarks: Vec<String>,
    pub(super) error: Option<String>,
}

impl LastReload {
    /// `in_use` is the last `corosync.conf` that the node has accepted.
    pub fn new(in_use: Content, remarks: Vec<String>, error: Option<String>) -> LastReload {
        LastReload { in_use, remarks, error }
    }
}
