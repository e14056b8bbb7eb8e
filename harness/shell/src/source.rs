//! Decides which CIB a tool uses [TD-9.1]: a shadow copy, a file, or that of the node that runs here. All tools use
//! this, so that a tool that is to work on a copy never changes the running cluster.

use std::cell::RefCell;
use std::io;
use std::path::Path;

use cib_core::cib::{CallOptions, Cib, Code, Holder, Operation, Request as CibRequest, settings};
use cib_core::patch::{Ordered, diff_without_version};
use cib_core::schema;
use cib_core::xml::{Document, Limits};

use super::cib_tools::tool::{Environment, Unreadable};
use super::shadow::Shadow;
use super::unstored::defer;
use harness_client::{CibResponse, ClientError, NodeClient};
use harness_drive::users::groups_of;
use harness_tool::compression::Compression;
use harness_tool::file;

/// The CIB that a tool uses.
#[derive(Debug)]
pub enum Source {
    /// A shadow copy, or a file.
    File(Box<Stored>),
    /// The node that runs here.
    Node(NodeClient),
    /// A cluster on another machine, which the environment names. These tools cannot reach it.
    Elsewhere,
}

/// A CIB in a file.
#[derive(Debug)]
pub struct Stored {
    /// The name that the user has given; `-` is standard input.
    name: String,
    env: Environment,
    /// The document from standard input, with later changes, because that can be read only once.
    kept: RefCell<Option<Document>>,
    /// The document that a missing file stands for. With one, a file that breaks its schema is read, too, so that it
    /// can be repaired.
    first: Option<Document>,
}

/// Why there is no CIB, or why it could not be changed.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the fields are the name of the file and the cause")]
pub enum Unavailable {
    /// There is no such file.
    #[error("{file}: there is no such file")]
    Missing { file: String },
    /// The file's content is not a CIB.
    #[error("{file}: {error}")]
    Unreadable { file: String, error: Unreadable },
    /// It does not follow its schema.
    #[error("{file}: it does not follow its schema; crm_verify -x {} shows the errors", cib_core::quoting::shell(.file))]
    Invalid { file: String },
    /// The change could not be written to disk.
    #[error("{file}: {error}")]
    Unwritten { file: String, error: io::Error },
    /// The environment names a cluster that cannot be reached from here.
    #[error(
        "CIB_port names a cluster elsewhere, which this program cannot administer: run it there, or unset CIB_port"
    )]
    Elsewhere,
    /// The user has no right to read it, or the query has failed.
    #[error("{}", .0.text())]
    Refused(Code),
    /// The node gave no answer.
    #[error(transparent)]
    Node(#[from] ClientError),
}

impl Unavailable {
    /// The code for the tools' message and exit status.
    pub fn code(&self) -> Code {
        match self {
            Unavailable::Missing { .. } => Code::Enxio,
            Unavailable::Unreadable { error: Unreadable::Io(error), .. }
                if error.kind() == io::ErrorKind::PermissionDenied =>
            {
                Code::Eacces
            }
            Unavailable::Unreadable { .. } | Unavailable::Invalid { .. } => Code::SchemaValidation,
            Unavailable::Unwritten { .. } => Code::CibSave,
            Unavailable::Elsewhere => Code::Eopnotsupp,
            Unavailable::Refused(code) => *code,
            Unavailable::Node(silent) => silent.code(),
        }
    }

    /// The text of the code, followed by the details if there are any.
    pub fn reason(&self) -> String {
        let detail = self.detail().map(|detail| format!(" ({detail})")).unwrap_or_default();
        format!("{}{detail}", self.code().text())
    }

    /// Details that the text of the code does not have: which file is damaged and where, or why the node has refused.
    pub fn detail(&self) -> Option<String> {
        match self {
            Unavailable::Unreadable { .. }
            | Unavailable::Unwritten { .. }
            | Unavailable::Elsewhere
            | Unavailable::Node(ClientError::Refused(_)) => Some(self.to_string()),
            _ => None,
        }
    }
}

impl Source {
    /// Chooses by the environment. `socket` is the value of the tool's own option.
    pub fn of(env: &Environment, socket: Option<&str>) -> Source {
        // A shadow takes precedence even if its file is missing: falling back would change the running cluster.
        match env.variable("CIB_shadow") {
            Some(name) => Shadow::named(env, name).source(),
            None => Source::behind_shadow(env, socket),
        }
    }

    /// Like [`of`](Self::of), but ignores a shadow that is in use.
    pub fn behind_shadow(env: &Environment, socket: Option<&str>) -> Source {
        match env.variable("CIB_file") {
            Some(file) => Source::file(env, file),
            None if socket.is_none() && env.variable("CIB_port").is_some() => Source::Elsewhere,
            None => {
                let live = NodeClient::at(socket.or(env.variable("METRONOME_SOCKET")));
                Source::Node(live.with_rights_of(env.variable("CIB_user")))
            }
        }
    }

    /// Uses a file from an option of the tool; `-` is standard input.
    pub fn file(env: &Environment, name: impl Into<String>) -> Source {
        Source::File(Box::new(Stored { name: name.into(), env: env.clone(), kept: RefCell::default(), first: None }))
    }

    /// Adapts the source for an editor: a file may break its schema until it is changed, and a missing one holds
    /// `first`.
    pub fn beginning_with(mut self, first: Document) -> Source {
        if let Source::File(stored) = &mut self {
            stored.first = Some(first);
        }
        self
    }

    /// The name of the file, if it is one.
    pub fn file_name(&self) -> Option<&str> {
        let Source::File(stored) = self else { return None };
        Some(&stored.name)
    }

    /// Whether it is the running cluster.
    pub fn is_live(&self) -> bool {
        !matches!(self, Source::File(_))
    }

    /// The node that runs here, if its CIB is used.
    pub fn node(&self) -> Option<&NodeClient> {
        match self {
            Source::Node(live) => Some(live),
            _ => None,
        }
    }

    /// The whole document, as far as `CIB_user` may read it. Adds a missing status section.
    pub fn read(&self) -> Result<Document, Unavailable> {
        self.query(CallOptions::NONE)
    }

    /// Reads only what a status display needs: see [`CallOptions::BRIEF`].
    pub fn read_state(&self) -> Result<Document, Unavailable> {
        self.query(CallOptions::BRIEF)
    }

    fn query(&self, options: CallOptions) -> Result<Document, Unavailable> {
        let ended = self.perform(&CibRequest { options, ..CibRequest::new(Operation::Query) })?;
        ended.result.map_err(Unavailable::Refused)?;
        ended.output.ok_or(Unavailable::Refused(Code::NoOutput))
    }

    /// Reads the CIB for callers that ignore the status: a node is not asked for that, by far the largest part.
    pub fn read_configuration(&self) -> Result<Document, Unavailable> {
        if self.node().is_none() {
            return self.read();
        }
        // Several matches come below one element, which has the attributes among them.
        let asked = self.perform(&CibRequest::new(Operation::Query).xpath("/cib/@* | /cib/configuration"))?;
        let Some(mut cib) = asked.output.filter(|found| found.child(found.root(), "configuration").is_some()) else {
            return self.read();
        };
        cib.rename(cib.root(), "cib");
        Ok(cib)
    }

    /// Changes it from `before` to `after` in the name of the tool `client`. Changes of others in the meantime stay, if
    /// they are in other places.
    pub fn change(&self, before: &Document, after: &Document, client: &str) -> Result<(), Unavailable> {
        if let Source::Node(live) = self {
            return defer(live.write(before, after, client)?).map_err(Unavailable::Refused);
        }
        let Some(patch) = diff_without_version(before, after, Ordered::Yes) else { return Ok(()) };
        let request = CibRequest { client: Some(client.to_owned()), ..CibRequest::new(Operation::Patch) };
        self.perform(&request.input(patch.document().clone()))?.result.map_err(Unavailable::Refused)
    }

    /// For a command that has found nothing to change. It fails if too few nodes have stored what it found.
    pub fn confirm_stored(&self, client: &str) -> Result<(), Unavailable> {
        self.node().map_or(Ok(()), |live| defer(live.confirm_stored(client)?).map_err(Unavailable::Refused))
    }

    /// Reads it, and makes the changes that `edit` makes to the document.
    pub(crate) fn edit<T>(&self, client: &str, edit: impl FnOnce(&mut Document) -> T) -> Result<T, Unavailable> {
        let before = self.read()?;
        let mut after = before.clone();
        let result = edit(&mut after);
        self.change(&before, &after, client).map(|()| result)
    }

    /// Reads back the pair `id` that was just written, and removes the same setting under its other name or lifetime.
    /// Returns what to tell the user.
    pub(crate) fn enforce(&self, client: &str, id: &str, name: &str) -> Result<Vec<String>, Unavailable> {
        if !settings::is_twofold(name) {
            return Ok(Vec::new());
        }
        let before = self.read()?;
        let mut after = before.clone();
        let said = after.find_id(after.root(), id).map_or_else(Vec::new, |pair| settings::enforce(&mut after, pair));
        if after != before {
            self.change(&before, &after, client)?;
        }
        Ok(said)
    }

    /// Replaces the content of a file by a document as text. Refused for a running cluster, which is only changed by
    /// requests.
    pub(crate) fn overwrite(&self, text: &str) -> Result<(), Unavailable> {
        let Source::File(stored) = self else { return Err(Unavailable::Refused(Code::Eopnotsupp)) };
        let unreadable = |error| Unavailable::Unreadable { file: stored.name.clone(), error: Unreadable::Xml(error) };
        stored.write(&Document::parse_with(text, &Limits::file()).map_err(unreadable)?)
    }

    /// Queries or changes it, with the rights of the request's user or else of `CIB_user`. When this returns, a change
    /// of a file is on disk.
    pub(crate) fn perform(&self, request: &CibRequest) -> Result<CibResponse, Unavailable> {
        match self {
            Source::File(stored) => stored.perform(request),
            Source::Node(live) => Ok(live.perform(request).map(|it| CibResponse::new(defer(it.result), it.output))?),
            Source::Elsewhere => Err(Unavailable::Elsewhere),
        }
    }
}

impl Stored {
    /// The content of the file, without access control.
    pub(crate) fn document(&self) -> Result<Document, Unavailable> {
        let file = || self.name.clone();
        if let Some(kept) = &*self.kept.borrow() {
            return Ok(kept.clone());
        }
        let mut cib = self.env.document(&self.name).or_else(|error| match error {
            Unreadable::Io(error) if error.kind() == io::ErrorKind::NotFound => {
                self.first.clone().ok_or_else(|| Unavailable::Missing { file: file() })
            }
            error => Err(Unavailable::Unreadable { file: file(), error }),
        })?;
        let root = cib.root();
        if cib.child(root, "status").is_none() {
            cib.append(root, "status");
        }
        if self.first.is_none() {
            schema::validate(&cib).map_err(|_| Unavailable::Invalid { file: file() })?;
        }
        if self.name == "-" {
            self.kept.replace(Some(cib.clone()));
        }
        Ok(cib)
    }

    fn perform(&self, request: &CibRequest) -> Result<CibResponse, Unavailable> {
        let mut request = request.clone();
        if let (None, Some(user)) = (&request.user, self.env.variable("CIB_user")) {
            request.groups = groups_of(user);
            request.user = Some(user.to_owned());
        }
        let mut cib = Cib::from_document(self.document()?);
        let outcome = cib.perform(&request, Holder::File);
        if outcome.result.is_ok() && request.operation.modifies() {
            self.write(cib.document())?;
        }
        Ok(CibResponse::new(outcome.result, outcome.output))
    }

    fn write(&self, cib: &Document) -> Result<(), Unavailable> {
        if self.name == "-" {
            self.kept.replace(Some(cib.clone()));
            return Ok(());
        }
        let unwritten = |error| Unavailable::Unwritten { file: self.name.clone(), error };
        write_cib(&self.env.path(&self.name), cib).map_err(unwritten)
    }
}

/// Writes a CIB to a file. It is compressed if the file was, or if its name says so.
///
/// # Errors
/// An I/O operation failed; the file is unchanged.
pub fn write_cib(path: &Path, cib: &Document) -> io::Result<()> {
    let text = cib.write();
    match Compression::of_file(path) {
        Some(compression) => file::write_configuration(path, compression.pack(text.as_bytes())?),
        None => file::write_configuration(path, text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::cib::empty;

    fn env(folder: &Path, variables: &[(&str, &str)]) -> Environment {
        let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Environment { variables, directory: folder.to_owned(), input: None }
    }

    fn bump() -> CibRequest {
        CibRequest::new(Operation::Bump)
    }

    fn epoch(cib: &Document) -> Option<&str> {
        cib.attr(cib.root(), "epoch")
    }

    #[test]
    fn a_shadow_comes_before_a_file_and_a_file_before_the_node() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["shadow.x", "cib.xml", "packed.bz2"] {
            write_cib(&folder.path().join(name), &empty(None, 4)).unwrap();
        }
        let shadow = [("CIB_shadow", "x"), ("CIB_shadow_dir", "."), ("CIB_file", "cib.xml")];
        for (variables, changed) in
            [(&shadow[..], "shadow.x"), (&shadow[2..], "cib.xml"), (&[("CIB_file", "packed.bz2")], "packed.bz2")]
        {
            let env = env(folder.path(), variables);
            let source = Source::of(&env, Some("nobody"));
            assert!(!source.is_live());
            source.perform(&bump()).unwrap().result.unwrap();
            assert_eq!(epoch(&source.read().unwrap()), Some("5"));
            assert_eq!(epoch(&env.document(changed).unwrap()), Some("5"));
        }
        assert!(std::fs::read(folder.path().join("packed.bz2")).unwrap().starts_with(b"BZh"));
        let file = Source::of(&env(folder.path(), &[("CIB_file", "cib.xml")]), None);
        file.overwrite(&empty(None, 9).write()).unwrap();
        assert_eq!(epoch(&file.read().unwrap()), Some("9"));
        let live = Source::of(&env(folder.path(), &[("CIB_file", "")]), None);
        assert!(live.is_live() && live.overwrite("<cib/>").is_err());
        let elsewhere = Source::of(&env(folder.path(), &[("CIB_port", "1")]), None);
        std::assert_matches!(elsewhere.perform(&bump()), Err(Unavailable::Elsewhere));
    }

    #[test]
    fn a_file_that_cannot_be_used_is_told_apart() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("damaged"), "<cib").unwrap();
        std::fs::write(folder.path().join("other"), "<cib validate-with=\"pacemaker-4.0\"/>").unwrap();
        for (name, code) in
            [("none", Code::Enxio), ("damaged", Code::SchemaValidation), ("other", Code::SchemaValidation)]
        {
            let source = Source::of(&env(folder.path(), &[("CIB_file", name)]), None);
            let error = source.read().unwrap_err();
            assert_eq!(error.code(), code, "{error}");
            assert!(error.to_string().starts_with(name), "{error}");
        }
    }

    #[test]
    fn standard_input_is_read_once() {
        let input = Some(empty(None, 1).write());
        let env = Environment { input, ..env(Path::new("."), &[("CIB_file", "-")]) };
        let source = Source::of(&env, None);
        source.perform(&bump()).unwrap().result.unwrap();
        assert_eq!(epoch(&source.read().unwrap()), Some("2"));
    }
}
