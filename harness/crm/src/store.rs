//! Which CIB a session works on: the live one, or a shadow. Both are read and written like those of all other tools.

use std::cell::RefCell;
use std::path::Path;

use cib_core::cib::settings;
use cib_core::xml::Document;

use harness_client::{ClientError, NodeClient};
use harness_shell::cib_tools::tool::{Environment, Unreadable};
use harness_shell::internal::source::{Source, Unavailable, write_cib};

/// Why a CIB cannot be read or written, in the words of crmsh.
#[derive(Debug, thiserror::Error)]
pub(super) enum StoreError {
    #[error("{}", describe(.0))]
    Read(Unavailable),
    #[error("Call failed: {error}")]
    Change { error: Unavailable },
    #[error("could not write {path}: {error}")]
    Write { path: std::path::PathBuf, error: std::io::Error },
}

/// A shadow that is in use.
#[derive(Debug)]
struct InUse {
    name: String,
    /// Its name in the prompt.
    shown: String,
    source: Source,
}

/// The CIB behind a session.
#[derive(Debug)]
pub(super) struct Store {
    /// The CIB that `crm` calls live: that of the node, or a file.
    pub(super) behind: Source,
    shadow: Option<InUse>,
    /// The CIB as it was last read. A change is written as the difference to it.
    seen: RefCell<Option<Document>>,
}

impl Store {
    /// Uses the file at `path`, or else what the environment and `socket` say.
    pub(super) fn new(path: Option<String>, socket: Option<&str>) -> Store {
        let env = Environment::of_process();
        let source = match path.filter(|path| !path.is_empty()) {
            Some(path) => Source::file(&env, path),
            None => Source::behind_shadow(&env, socket),
        };
        Store { behind: source.beginning_with(empty()), seen: RefCell::new(None), shadow: None }
    }

    /// The CIB that commands work on.
    pub(super) fn source(&self) -> &Source {
        self.shadow.as_ref().map_or(&self.behind, |shadow| &shadow.source)
    }

    /// The node, also if a shadow is in use.
    pub(super) fn live(&self) -> Option<&NodeClient> {
        self.behind.node()
    }

    /// The name in the prompt.
    pub(super) fn name(&self) -> &str {
        match &self.shadow {
            Some(shadow) => &shadow.shown,
            None => self.behind.file_name().and_then(|path| path.rsplit('/').next()).unwrap_or("live"),
        }
    }

    /// The shadow that is in use.
    pub(super) fn shadow(&self) -> Option<&String> {
        self.shadow.as_ref().map(|shadow| &shadow.name)
    }

    /// Switches to a shadow, or to the live CIB.
    pub(super) fn use_shadow(&mut self, name: Option<String>, shown: Option<&str>) {
        self.seen.take();
        self.shadow = name.map(|name| {
            let shadow = super::shadow::named(&name);
            // A mistyped name must not look like an empty cluster.
            let source = if shadow.find().is_ok() { shadow.source().beginning_with(empty()) } else { shadow.source() };
            InUse { shown: shown.unwrap_or(&name).to_owned(), name, source }
        });
    }

    /// Reads the CIB. If there is no file yet, it is empty.
    pub(super) fn read(&self) -> Result<Document, StoreError> {
        let cib = self.source().read().map_err(StoreError::Read)?;
        self.seen.replace(Some(cib.clone()));
        Ok(cib)
    }

    /// Reads as much of the CIB as a display of the cluster's state needs. No change can be based on that.
    pub(super) fn read_state(&self) -> Result<Document, StoreError> {
        self.source().read_state().map_err(StoreError::Read)
    }

    /// Reads the CIB, perhaps without its status. No change can be based on that.
    pub(super) fn read_configuration(&self) -> Result<Document, StoreError> {
        self.source().read_configuration().map_err(StoreError::Read)
    }

    /// The CIB as last read. If it were read again, a later write could undo changes that others have made in the
    /// meantime.
    pub(super) fn last_read(&self) -> Option<Document> {
        self.seen.borrow().clone()
    }

    /// Reads the live CIB, even if a shadow is in use.
    pub(super) fn read_live(&self) -> Result<Document, StoreError> {
        self.behind.read().map_err(StoreError::Read)
    }

    /// Writes the differences to the CIB as last read.
    pub(super) fn write(&self, cib: &mut Document) -> Result<(), StoreError> {
        let before = self.seen.take().map_or_else(|| self.read(), Ok)?;
        self.change(&before, cib)?;
        self.seen.replace(Some(cib.clone()));
        Ok(())
    }

    /// For a command that has found nothing to change.
    pub(super) fn confirm_stored(&self) -> Result<(), StoreError> {
        self.source().confirm_stored("crm").map_err(|error| StoreError::Change { error })
    }

    /// Changes the CIB from `before` to `after`, without what would overrule the new settings. Changes of others stay,
    /// if they are in other places.
    pub(super) fn change(&self, before: &Document, after: &mut Document) -> Result<(), StoreError> {
        let said = settings::settle(before, after);
        self.source().change(before, after, "crm").map_err(|error| StoreError::Change { error })?;
        said.iter().for_each(|text| println!("WARNING: {text}"));
        Ok(())
    }
}

fn describe(error: &Unavailable) -> String {
    match error {
        Unavailable::Node(ClientError::NotRunning { .. }) => {
            format!("no CIB: {error}; start one, or name a file with -c FILE or the environment variable CIB_file")
        }
        Unavailable::Missing { .. } | Unavailable::Unreadable { error: Unreadable::Io(_), .. } => {
            format!("could not open {error}")
        }
        Unavailable::Unreadable { .. } => error.to_string(),
        _ => format!("no CIB: {error}"),
    }
}

/// Reads a CIB from a file that a command names.
pub(super) fn read_file(path: &Path) -> Result<Document, StoreError> {
    let file = path.display().to_string();
    Environment::default().document(&file).map_err(|error| StoreError::Read(Unavailable::Unreadable { file, error }))
}

/// Writes a CIB to a file that a command names.
pub(super) fn write_file(path: &Path, cib: &Document) -> Result<(), StoreError> {
    write_cib(path, cib).map_err(|error| StoreError::Write { path: path.to_owned(), error })
}

/// An empty CIB.
pub(super) fn empty() -> Document {
    let mut doc = cib_core::cib::empty(None, 0);
    let root = doc.root();
    doc.clear_attrs(root);
    let attributes = [
        ("crm_feature_set", "3.16.1"),
        ("validate-with", "pacemaker-3.9"),
        ("epoch", "0"),
        ("num_updates", "0"),
        ("admin_epoch", "0"),
    ];
    for (name, value) in attributes {
        doc.set_attr(root, name, value);
    }
    doc
}
