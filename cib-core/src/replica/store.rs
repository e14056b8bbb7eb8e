//! The document on disk: the order of writing, and reading it again after a crash [CB-12].

use super::history::History;
use super::term::Term;
use super::{Label, Tentative};
use crate::cib::{Cib, Code, Version, empty};
use crate::patch::digest;
use crate::schema;
use crate::xml::{Document, Limits, XmlError};
use thiserror::Error;

/// The document.
pub const FILE: &str = "cib.xml";
/// The name of the file with the document's on-disk digest.
pub const SIGNATURE: &str = "cib.xml.sig";
/// The number of the next backup.
pub const LAST: &str = "cib.last";
/// If this file exists, the document is a copy of a cluster whose managers speak Pacemaker's protocol.
pub const PEERS: &str = "peers";
/// Number of backups kept.
pub const BACKUPS: u32 = 100;
/// The temporary file of a new document, before it replaces the old one.
const NEW_FILE: &str = "cib.new";
const NEW_SIGNATURE: &str = "cib.new.sig";

/// One step of writing. Names are those of files in one directory that nobody else writes to.
#[derive(Clone, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Step {
    /// Remove a file, if it exists.
    Remove(String),
    /// Give a file a second name, if the file exists.
    Link {
        /// The file.
        from: String,
        /// The file's second name.
        to: String,
    },
    /// Create a file with this content, or replace its content.
    Write {
        /// The file.
        name: String,
        /// The file's content.
        content: String,
    },
    /// Wait until the content of a file is durable.
    Sync(String),
    /// Rename a file; an existing file of that name is replaced.
    Rename {
        /// The file.
        from: String,
        /// The file's new name.
        to: String,
    },
    /// Wait until the names in the directory are durable.
    SyncDirectory,
}

/// A file that was found in the directory.
#[derive(Clone, Debug)]
pub struct Stored {
    /// The file's name.
    pub name: String,
    /// The file's content.
    pub content: Vec<u8>,
    /// When its status last changed, in any unit.
    pub changed: u64,
}

/// A problem that was found, or a step that was taken, while the document was read.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Finding {
    /// There is no signature; the file was used nevertheless.
    Unsigned {
        /// The file.
        name: String,
    },
    /// A file cannot be used.
    Damaged {
        /// The file.
        name: String,
        /// Why: `cib_corrupt` or `cib_modified`.
        code: Code,
    },
    /// A backup was used instead.
    Backup {
        /// The file.
        name: String,
        /// The version of the backup's document.
        version: Version,
    },
    /// There was no usable file, so the document is empty.
    Empty,
    /// The document does not follow its schema. It is kept, but changes are refused until it does.
    Invalid,
}

fn backup(number: u32) -> (String, String) {
    (format!("cib-{number}.raw"), format!("cib-{number}.raw.sig"))
}

/// The document as it is written: without status, `num_updates` 0 [CB-12.3].
pub fn stored_form(doc: &Document) -> Document {
    let mut copy = Document::new(doc.name(doc.root()));
    let root = copy.root();
    for (name, value) in doc.attrs(doc.root()) {
        copy.set_attr(root, name, value);
    }
    copy.set_attr(root, "num_updates", "0");
    for child in doc.nodes(doc.root()).filter(|&n| doc.name(n) != "status") {
        copy.copy(root, doc, child);
    }
    copy
}

/// The steps that write a document. After a crash at any point, with the loss of everything that was not synchronised
/// by then, either this document or the previous one can be read again.
pub(super) fn write(
    doc: &Document,
    (term, history): (Term, Option<&History>),
    tentative: &[Tentative],
    label: Option<&Label>,
    number: u32,
) -> Vec<Step> {
    let (mut content, digest) = digest::written_and_on_disk(&stored_form(doc));
    content.extend(term.line());
    content.extend(history.map(History::line));
    content.extend(tentative.iter().map(Tentative::to_string));
    content.extend(label.map(Label::to_string));
    let (file, signature) = backup(number);
    let link = |from: &str, to: &str| Step::Link { from: from.into(), to: to.into() };
    let write = |name: &str, content: String| Step::Write { name: name.into(), content };
    let rename = |from: &str, to: &str| Step::Rename { from: from.into(), to: to.into() };
    vec![
        // The backup must be durable first. The two renames below are not atomic together: a crash between them leaves
        // a mismatched signature, and recovery then uses this backup.
        Step::Remove(file.clone()),
        Step::Remove(signature.clone()),
        link(FILE, &file),
        link(SIGNATURE, &signature),
        write(LAST, following(number).to_string()),
        Step::Sync(LAST.into()),
        Step::SyncDirectory,
        // Contents are synced before the renames, or a crash could leave a partial file under the final name.
        write(NEW_FILE, content),
        Step::Sync(NEW_FILE.into()),
        write(NEW_SIGNATURE, digest),
        Step::Sync(NEW_SIGNATURE.into()),
        rename(NEW_FILE, FILE),
        rename(NEW_SIGNATURE, SIGNATURE),
        // Syncing a file does not make its directory entry durable; see fsync(2).
        Step::SyncDirectory,
    ]
}

/// The number of the backup after this one.
pub(super) fn following(number: u32) -> u32 {
    (number + 1) % BACKUPS
}

/// The result of reading the files.
pub(super) struct Recovered {
    pub(super) cib: Cib,
    pub(super) term: Term,
    pub(super) history: History,
    pub(super) label: Option<Label>,
    pub(super) tentative: Vec<Tentative>,
    pub(super) findings: Vec<Finding>,
    /// The number of the next backup.
    pub(super) next: u32,
}

/// Reads the document, or the newest good backup, or makes an empty one [CB-12.5].
pub(super) fn recover(files: &[Stored]) -> Recovered {
    let mut findings = Vec::new();
    let next = find(files, LAST).and_then(|f| core::str::from_utf8(&f.content).ok()?.trim().parse().ok());
    let next = next.filter(|&n: &u32| n < BACKUPS).unwrap_or(0);
    let mut doc = None;
    if let Some(file) = find(files, FILE) {
        doc = read(files, file, &mut findings).map(|doc| (doc, &file.content[..]));
    }
    let (mut doc, content) = doc.or_else(|| newest_backup(files, &mut findings)).unwrap_or_else(|| {
        findings.push(Finding::Empty);
        (empty(None, 0), &[])
    });
    prepare(&mut doc);
    if schema::validate(&doc).is_err() {
        findings.push(Finding::Invalid);
    }
    let (label, tentative) = (Label::of_file(content), Tentative::of_file(content));
    let unknown =
        || if content.is_empty() { History::default() } else { History::unknown(Version::of(&doc, doc.root(), 0)) };
    let history = History::of_file(content).unwrap_or_else(unknown);
    Recovered { cib: Cib::from_document(doc), term: Term::of_file(content), history, label, tentative, findings, next }
}

/// The error for a text that cannot be the initial document of a cluster.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[non_exhaustive]
pub enum Broken {
    /// The file is not an XML document.
    #[error("{0}")]
    Syntax(#[from] XmlError),
    /// The document does not follow the schema that it names.
    #[error("{0}")]
    Schema(#[from] schema::Invalid),
}

/// The files of a directory in which this document was stored: for members that have none yet.
///
/// # Errors
/// The text cannot be used.
pub fn first_files(text: &str) -> Result<Vec<Stored>, Broken> {
    let mut doc = Document::parse_with(text, &Limits::file())?;
    let file = |name: &str, text: &str| Stored { name: name.to_owned(), content: text.into(), changed: 0 };
    let files = vec![file(FILE, text), file(SIGNATURE, &digest::on_disk(&doc))];
    prepare(&mut doc);
    schema::validate(&doc)?;
    Ok(files)
}

/// As [`first_files`], for a document that every new member begins with. It yields to each copy that a client has
/// changed, whatever its version.
///
/// # Errors
/// The text cannot be used.
#[doc(hidden)]
pub fn initial_files(text: &str) -> Result<Vec<Stored>, Broken> {
    let is_blank = Document::parse_with(text, &Limits::file())?.select_or_empty("/cib/configuration/*/*").is_empty();
    let history = if is_blank { History::default() } else { History::unknown(Version::new(0, 0, 0)) };
    first_files(&format!("{}\n{}", text.trim_end(), history.line()))
}

/// The label of a stored document that no client has ever configured.
#[doc(hidden)]
pub fn unconfigured_label(files: &[Stored]) -> Option<Label> {
    let file = find(files, FILE).filter(|file| History::of_file(&file.content) == Some(History::default()))?;
    // Somebody may have edited the file.
    let doc = read(files, file, &mut Vec::new())?;
    Label::of_file(&file.content).filter(|_| doc.select_or_empty("/cib/configuration/resources/*").is_empty())
}

fn find<'a>(files: &'a [Stored], name: &str) -> Option<&'a Stored> {
    files.iter().find(|f| f.name == name)
}

/// Reads one file and verifies it [CB-12.4].
fn read(files: &[Stored], file: &Stored, findings: &mut Vec<Finding>) -> Option<Document> {
    let mut damaged = |code| findings.push(Finding::Damaged { name: file.name.clone(), code });
    let Ok(doc) = Document::parse_bytes(&file.content, &Limits::file()) else {
        damaged(Code::CibCorrupt);
        return None;
    };
    match find(files, &format!("{}.sig", file.name)) {
        None => findings.push(Finding::Unsigned { name: file.name.clone() }),
        Some(signature) => {
            let expected = digest::on_disk(&doc);
            if !signature.content.eq_ignore_ascii_case(expected.as_bytes()) {
                damaged(Code::CibModified);
                return None;
            }
        }
    }
    Some(doc)
}

/// The good backup of the newest version; among equals, the one that changed last.
fn newest_backup<'a>(files: &'a [Stored], findings: &mut Vec<Finding>) -> Option<(Document, &'a [u8])> {
    let mut best: Option<(Version, u64, &str, Document)> = None;
    for file in files.iter().filter(|f| f.name.starts_with("cib-") && !f.name.ends_with(".sig")) {
        let Some(doc) = read(files, file, findings) else { continue };
        let version = Version::of(&doc, doc.root(), 0);
        // The version decides first, because backup numbers wrap around and clocks can go back.
        let key = (version, file.changed, file.name.as_str());
        if best.as_ref().is_none_or(|(v, changed, name, _)| (*v, *changed, *name) < key) {
            best = Some((key.0, key.1, key.2, doc));
        }
    }
    let (version, _, name, doc) = best?;
    findings.push(Finding::Backup { name: name.into(), version });
    Some((doc, &find(files, name)?.content))
}

/// The changes that every start makes to the document.
fn prepare(doc: &mut Document) {
    let root = doc.root();
    // A stored status proves nothing about what runs now.
    let status: Vec<_> = doc.children_named(root, "status").collect();
    status.into_iter().for_each(|n| doc.remove(n));
    doc.append(root, "status");
    for name in crate::cib::VERSION_ATTRIBUTES {
        if doc.attr(root, name).is_none_or(str::is_empty) {
            doc.set_attr(root, name, "0");
        }
    }
    doc.remove_attr(root, "dc-uuid");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_document_of_a_new_cluster_is_found_as_if_it_had_been_stored() {
        let files = first_files(&empty(Some("pacemaker-3.9"), 1).write()).unwrap();
        let found = recover(&files);
        assert_eq!((found.findings, found.cib.version().fields()), (vec![], [0, 1, 0]));
    }

    #[test]
    fn a_broken_document_is_refused() {
        std::assert_matches!(first_files("<cib"), Err(Broken::Syntax(_)));
        let strange = "<cib validate-with=\"pacemaker-3.9\"><configuration><oops/></configuration></cib>";
        std::assert_matches!(first_files(strange), Err(Broken::Schema(_)));
    }
}
