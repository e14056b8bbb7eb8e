//! Shadows: copies of the CIB to try changes on, each in a file of its own [CB-15.4]. `crm cib` and `crm_shadow` word
//! the answers.

use std::collections::BTreeSet;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use cib_core::cib::{Operation, Request};
use cib_core::xml::Document;
use nix::unistd::{Uid, User};

use crate::cib_tools::tool::{Environment, Unreadable};
use crate::source::{Source, Unavailable, write_cib};

/// The directory for shadows of root, and of the user that Pacemaker's programs run as.
const CONFIGURATION: &str = "/var/lib/pacemaker/cib";
const CLUSTER_USER: &str = "hacluster";

/// A shadow, which need not exist yet.
#[derive(Debug)]
pub struct Shadow {
    env: Environment,
    file: PathBuf,
}

/// What of a shadow is committed.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Part {
    /// The configuration.
    Configuration,
    /// The configuration, and the name of the schema that it follows.
    WithSchema,
    /// Everything, with the status.
    All,
}

impl Shadow {
    /// The shadow of this name. Pacemaker, crmsh and earlier Metronome releases keep them in different directories, so
    /// an existing file takes precedence.
    pub fn named(env: &Environment, name: &str) -> Shadow {
        let files: Vec<PathBuf> = folders(env).iter().map(|folder| folder.join(format!("shadow.{name}"))).collect();
        let file = files.iter().find(|file| env.directory.join(file).exists()).or(files.first());
        Shadow { env: env.clone(), file: file.cloned().unwrap_or_default() }
    }

    /// The names of this user's shadows.
    pub fn names(env: &Environment) -> BTreeSet<String> {
        let entries = folders(env).into_iter().flat_map(|folder| env.directory.join(folder).read_dir());
        entries
            .flatten()
            .flatten()
            .filter_map(|entry| Some(entry.file_name().to_str()?.strip_prefix("shadow.")?.to_owned()))
            .collect()
    }

    /// The shadow's file, as the user would name it.
    pub fn file(&self) -> &Path {
        &self.file
    }

    fn path(&self) -> PathBuf {
        self.env.directory.join(&self.file)
    }

    /// Checks that it exists.
    pub fn find(&self) -> io::Result<()> {
        self.path().metadata().map(drop)
    }

    /// The shadow as the CIB of a tool.
    pub fn source(&self) -> Source {
        Source::file(&self.env, self.file.to_string_lossy())
    }

    /// Reads the shadow's content, valid or not.
    pub fn read(&self) -> Result<Document, Unreadable> {
        self.env.document(&self.file.to_string_lossy())
    }

    /// Gives it this content. Only its owner can use a new file or directory.
    pub fn store(&self, cib: &Document) -> io::Result<()> {
        let path = self.path();
        path.parent().map_or(Ok(()), |folder| std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder))?;
        write_cib(&path, cib)
    }

    /// Deletes its file.
    pub fn delete(&self) -> io::Result<()> {
        std::fs::remove_file(self.path())
    }
}

/// Writes the content of a shadow to the CIB behind it, in the name of the tool `client`.
pub fn commit(shadow: Document, part: Part, to: &Source, client: &str) -> Result<(), Unavailable> {
    let request = Request { client: Some(client.to_owned()), ..Request::new(Operation::Replace) };
    let request = match part {
        Part::All => request,
        Part::Configuration => request.section("configuration"),
        Part::WithSchema => return to.edit(client, |cib| take_over(cib, &shadow)),
    };
    to.perform(&request.input(shadow))?.result.map_err(Unavailable::Refused)
}

fn take_over(cib: &mut Document, shadow: &Document) {
    let root = cib.root();
    if let (Some(old), Some(new)) = (cib.child(root, "configuration"), shadow.child(shadow.root(), "configuration")) {
        cib.copy_before(root, Some(old), shadow, new);
        cib.remove(old);
    }
    if let Some(schema) = shadow.attr(shadow.root(), "validate-with") {
        cib.set_attr(root, "validate-with", schema);
    }
}

/// The directories for this user's shadow copies. New ones go to the first.
fn folders(env: &Environment) -> Vec<PathBuf> {
    if let Some(folder) = env.variable("CIB_shadow_dir") {
        return vec![PathBuf::from(folder)];
    }
    let user = User::from_uid(Uid::effective()).ok().flatten();
    let privileged = Uid::effective().is_root() || user.as_ref().is_some_and(|user| user.name == CLUSTER_USER);
    let home = env.variable("HOME").map(PathBuf::from).or_else(|| user.map(|user| user.dir));
    let home = home.filter(|home| home.is_absolute());
    let absolute = |name: &str| env.variable(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let first = match &home {
        _ if privileged => PathBuf::from(CONFIGURATION),
        Some(home) => home.join(".cib"),
        None => absolute("TMPDIR").unwrap_or_else(|| PathBuf::from("/tmp")),
    };
    // Earlier releases of this shell kept them here.
    let state = env.variable("XDG_STATE_HOME").map(PathBuf::from).or_else(|| Some(home?.join(".local/state")));
    [Some(first), state.map(|state| state.join("metronome"))].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shadows_of_the_shell_are_found() {
        let folder = tempfile::tempdir().unwrap();
        let variables = ["XDG_STATE_HOME", "HOME"].map(|name| (name.to_owned(), folder.path().display().to_string()));
        let env = Environment { variables: variables.into(), ..Environment::default() };
        let old = folder.path().join("metronome/shadow.only-here");
        assert_eq!(Shadow::named(&env, "only-here").file(), folders(&env)[0].join("shadow.only-here"));
        std::fs::create_dir(folder.path().join("metronome")).unwrap();
        std::fs::write(&old, "").unwrap();
        assert_eq!(Shadow::named(&env, "only-here").file(), old);
    }
}
