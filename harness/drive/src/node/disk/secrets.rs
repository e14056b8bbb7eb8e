//! Erases the values that `cibsecret` has moved out of the configuration from its earlier copies and from saved inputs.
//!
//! Each node goes by its own stored configuration, so one that was absent does it when it returns. A thread looks at
//! the directories at intervals while there are secrets, because other threads may still add a file with an old value.

use super::mirror::{NOTES, content};
use crate::{priority, threads};
use bzip2::{Compression, read::MultiBzDecoder, write::BzEncoder};
use cib_core::patch::digest;
use cib_core::replica::DISCARDED_FILE;
use cib_core::replica::store::FILE;
use cib_core::xml::{Document, Limits, XmlNode, escape_attribute};
use harness_file::Replacement;
use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The value in the configuration that refers to a secret.
const SECRET: &str = "lrm://";
/// The time between two looks at the directories.
const INTERVAL: Duration = Duration::from_secs(2);
/// The least time between them.
const PAUSE: Duration = Duration::from_millis(100);
/// How the names of earlier copies and of saved inputs begin.
const COPIES: [&str; 5] = ["cib-", DISCARDED_FILE, "kept-", "replaced", "pe-"];

/// A node's handle of the thread, which ends with the last one.
#[derive(Clone, Debug)]
pub struct Eraser {
    wake: mpsc::SyncSender<()>,
    report: Arc<Mutex<String>>,
}

impl Eraser {
    /// The name of the record that has a line `RESOURCE/PARAMETER` for each secret that no file has any more, or else
    /// a line that begins with [`FAILED`](Self::FAILED).
    pub const RECORD: &str = "erased-secrets";
    /// Begins the reason why a file keeps a secret.
    pub const FAILED: &str = "failed: ";

    /// `others` are the directories besides the state directory that have copies.
    pub(crate) fn start(state: &Path, others: impl IntoIterator<Item = PathBuf>) -> io::Result<Eraser> {
        let mut files = Files::new(state, others);
        let ((wake, woken), report) = (mpsc::sync_channel(1), Arc::<Mutex<String>>::default());
        let shared = report.clone();
        threads::spawn("secrets", move || {
            priority::low();
            loop {
                let report = files.erase().unwrap_or_else(|error| format!("{}{error}\n", Eraser::FAILED));
                let is_idle = report.is_empty() && files.secrets.stashed.is_empty();
                *shared.lock().unwrap_or_else(PoisonError::into_inner) = report;
                std::thread::sleep(PAUSE);
                if woken.recv_timeout(if is_idle { Duration::MAX } else { INTERVAL })
                    == Err(RecvTimeoutError::Disconnected)
                {
                    return;
                }
            }
        })?;
        Ok(Eraser { wake, report })
    }

    /// The stored configuration may have changed.
    pub(crate) fn wake(&self) {
        // If the channel is full, a look is due already.
        let _ = self.wake.try_send(());
    }

    /// The content of [`RECORD`](Self::RECORD).
    pub(crate) fn report(&self) -> String {
        self.wake();
        self.report.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// A parameter: the id of its owner, its name and its value.
type Parameter = (String, String, String);

fn parameters(cib: &Document) -> Vec<(XmlNode, Parameter)> {
    let read = |pair| {
        let set = cib.parent(pair).filter(|&set| cib.name(set) == "instance_attributes")?;
        let texts = (cib.id(cib.parent(set)?)?, cib.attr(pair, "name")?, cib.attr(pair, "value")?);
        Some((pair, (texts.0.to_owned(), texts.1.to_owned(), texts.2.to_owned())))
    };
    let all = cib.path(cib.root(), &["configuration", "resources"]).into_iter().flat_map(|all| cib.descendants(all));
    all.filter_map(read).collect()
}

/// What the present configuration says about secrets.
#[derive(Clone, Debug, Default)]
struct Secrets {
    /// The owners and names of the parameters that are secrets.
    stashed: BTreeSet<(String, String)>,
    /// The other parameters.
    plain: BTreeSet<Parameter>,
    /// The values that the secrets have had. A resource that was renamed has them under another id.
    values: BTreeSet<String>,
}

impl Secrets {
    /// Returns whether `cib` had any.
    fn erase_in(&mut self, cib: &mut Document) -> bool {
        let mut has_erased = false;
        for (pair, parameter) in
            parameters(cib).into_iter().filter(|(_, it)| it.2 != SECRET && !self.plain.contains(it))
        {
            let (owner, name, value) = parameter;
            let is_copy = self.values.contains(&value) && self.stashed.iter().any(|(_, stashed)| *stashed == name);
            if is_copy || self.stashed.contains(&(owner, name)) {
                self.values.insert(value);
                cib.set_attr(pair, "value", SECRET);
                has_erased = true;
            }
        }
        has_erased
    }
}

/// Tells one version of a file from another.
type Stamp = (u64, i64, i64);

fn stamp(file: &Metadata) -> Stamp {
    (file.ino(), file.mtime(), file.mtime_nsec())
}

struct Files {
    /// The state directory comes first.
    directories: Vec<PathBuf>,
    /// The configuration that `secrets` are from.
    read: Option<Stamp>,
    secrets: Secrets,
    /// The files that have none of them.
    clean: BTreeSet<(PathBuf, Stamp)>,
}

impl Files {
    fn new(state: &Path, others: impl IntoIterator<Item = PathBuf>) -> Files {
        let directories = [state.to_owned(), state.join(NOTES)].into_iter().chain(others).collect();
        Files { directories, read: None, secrets: Secrets::default(), clean: BTreeSet::new() }
    }

    fn read_secrets(&mut self) -> io::Result<()> {
        let path = self.directories[0].join(FILE);
        let now = fs::metadata(&path).ok().as_ref().map(stamp);
        if now.is_some() && now == self.read {
            return Ok(());
        }
        let text = content(&path)?.unwrap_or_default();
        let cib =
            String::from_utf8_lossy(&text).contains(SECRET).then(|| Document::parse_bytes(&text, &Limits::file()));
        let all = cib.transpose().map_err(io::Error::other)?.as_ref().map(parameters).unwrap_or_default();
        let (stashed, plain): (BTreeSet<_>, _) = all.into_iter().map(|(_, it)| it).partition(|it| it.2 == SECRET);
        let stashed = stashed.into_iter().map(|(owner, name, _)| (owner, name)).collect();
        if stashed != self.secrets.stashed {
            (self.secrets.values, self.clean) = Default::default();
        }
        (self.secrets.stashed, self.secrets.plain, self.read) = (stashed, plain, now);
        Ok(())
    }

    /// Erases the secrets from all files. Returns the content of [`Eraser::RECORD`].
    fn erase(&mut self) -> io::Result<String> {
        self.read_secrets().map_err(|error| at(&self.directories[0].join(FILE), &error))?;
        if self.secrets.stashed.is_empty() {
            return Ok(String::new());
        }
        // The present copies come first: one that is replaced later has become an earlier copy by then.
        let is_current = !self.directories[1..].iter().any(|directory| self.has_secret(&directory.join(FILE)));
        loop {
            let known = self.secrets.values.len();
            self.erase_in_copies()?;
            if self.secrets.values.len() == known {
                break;
            }
            self.clean.clear();
        }
        let erased = self.secrets.stashed.iter().filter(|_| is_current);
        Ok(erased.map(|(owner, name)| format!("{owner}/{name}\n")).collect())
    }

    /// Whether a file has the value of a secret. It is parsed only if it is no copy of the stored configuration.
    fn has_secret(&self, path: &Path) -> bool {
        let differs = |text: &Vec<u8>| fs::read(self.directories[0].join(FILE)).ok().as_ref() != Some(text);
        let cib =
            fs::read(path).ok().filter(differs).and_then(|text| Document::parse_bytes(&text, &Limits::file()).ok());
        cib.is_some_and(|mut cib| self.secrets.clone().erase_in(&mut cib))
    }

    /// A file that fails does not keep the secrets in the others.
    fn erase_in_copies(&mut self) -> io::Result<()> {
        let (was_clean, mut result) = (std::mem::take(&mut self.clean), Ok(()));
        for directory in &self.directories {
            let entries = match fs::read_dir(directory).and_then(Iterator::collect::<io::Result<Vec<_>>>) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                entries => entries.unwrap_or_else(|error| {
                    result = Err(at(directory, &error));
                    Vec::new()
                }),
            };
            for entry in entries.iter().filter(|entry| is_copy(&entry.file_name().to_string_lossy())) {
                let mut erase = || {
                    let metadata = entry.metadata()?;
                    let file = (entry.path(), stamp(&metadata));
                    if metadata.is_file() && !was_clean.contains(&file) {
                        erase_in_file(&file.0, &metadata, &mut self.secrets)?;
                    }
                    io::Result::Ok(file)
                };
                match erase() {
                    Ok(file) => _ = self.clean.insert(file),
                    Err(error) if error.kind() == ErrorKind::NotFound => {}
                    Err(error) => result = Err(at(&entry.path(), &error)),
                }
            }
        }
        result
    }
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!("{}: {error}", path.display()))
}

fn is_copy(name: &str) -> bool {
    let is_document = [".raw", ".xml", ".bz2"].iter().any(|end| name.ends_with(end));
    name.starts_with("shadow.") || (is_document && COPIES.iter().any(|prefix| name.starts_with(prefix)))
}

/// Rewrites a file that has secrets. It keeps its owner and time, and its signature stays right, or wrong.
fn erase_in_file(path: &Path, metadata: &Metadata, secrets: &mut Secrets) -> io::Result<()> {
    let (mut bytes, is_packed) = (fs::read(path)?, path.extension().is_some_and(|it| it == "bz2"));
    if is_packed {
        let packed = std::mem::take(&mut bytes);
        // What can be read of a damaged file is handled below.
        let _ = MultiBzDecoder::new(&packed[..]).read_to_end(&mut bytes);
    }
    let (old, signature_path) = (String::from_utf8_lossy(&bytes), path.with_added_extension("sig"));
    let (new, signature) = match Document::parse_bytes(&bytes, &Limits::file()) {
        Ok(mut cib) => {
            let signature = content(&signature_path)?;
            let is_signed = signature.is_some_and(|it| it.eq_ignore_ascii_case(digest::on_disk(&cib).as_bytes()));
            if !secrets.erase_in(&mut cib) {
                return Ok(());
            }
            // Comments after the document say which cluster and term it is of.
            let comments = old.rsplit_once("</cib>").map_or("", |(_, rest)| rest.trim_start());
            (cib.write() + comments, is_signed.then(|| digest::on_disk(&cib)))
        }
        Err(_) => {
            let quoted = |value: &str| format!("value=\"{}\"", escape_attribute(value));
            (secrets.values.iter().fold(old.to_string(), |text, it| text.replace(&quoted(it), &quoted(SECRET))), None)
        }
    };
    if new == old {
        return Ok(());
    }
    let mut new = new.into_bytes();
    if is_packed {
        let mut packed = BzEncoder::new(Vec::new(), Compression::best());
        packed.write_all(&new)?;
        new = packed.finish()?;
    }
    let prepare = |path: &Path, content: &[u8]| {
        let replacement = Replacement::new(path, metadata.mode() & 0o777)?;
        // A node that is not root keeps the file for itself.
        let _ = fchown(replacement.file(), Some(metadata.uid()), Some(metadata.gid()));
        replacement.file().write_all(content)?;
        replacement.file().set_modified(metadata.modified()?)?;
        harness_file::sync(replacement.file()).map(|()| replacement)
    };
    let (file, signature) =
        (prepare(path, &new)?, signature.map(|it| prepare(&signature_path, it.as_bytes())).transpose()?);
    // The series may have come round to this name in the meantime.
    if stamp(&fs::symlink_metadata(path)?) != stamp(metadata) {
        return Ok(());
    }
    [Some(file), signature].into_iter().flatten().try_for_each(|it| it.rename().map(drop))?;
    harness_file::sync_parent(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use cib_core::replica::store::first_files;

    const LABEL: &str = "<!-- cluster lab 00000000000000ab -->\n";

    fn cib(id: &str, password: &str) -> String {
        let mut cib = harness_node::empty_cib();
        let text = format!("primitive {id} Dummy params passwd='{password}'\nprimitive other Dummy params passwd=kept");
        cib_core::crmsh::configure(&mut cib, &text).unwrap();
        cib.write() + LABEL
    }

    fn store(path: &Path, text: &str) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
        fs::write(path.with_added_extension("sig"), &first_files(text).unwrap()[1].content).unwrap();
    }

    #[test]
    fn a_secret_leaves_all_copies_and_they_stay_valid() {
        let root = tempfile::tempdir().unwrap();
        let at = |name: &str| root.path().join(name);
        let copies = [
            ("state/cib-0.raw", "renamed", "s3&cret"),
            ("state/cib-1.raw", "db", "older"),
            ("state/mirror/replaced.xml", "db", "older"),
            ("cib/cib-7.raw", "db", "s3&cret"),
        ];
        copies.iter().for_each(|(name, id, password)| store(&at(name), &cib(id, password)));
        store(&at("state/cib.xml"), &cib("db", SECRET));
        store(&at("cib/cib.xml"), &cib("db", "s3&cret"));
        fs::write(at("state/cib-2.raw"), cib("db", "older").replace("</cib>", "")).unwrap();
        let mut packed = BzEncoder::new(fs::File::create(at("cib/pe-input-3.bz2")).unwrap(), Compression::fast());
        packed.write_all(cib("db", "s3&cret").as_bytes()).unwrap();
        packed.finish().unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();

        let mut files = Files::new(&at("state"), [at("cib"), at("missing")]);
        assert_eq!(files.erase().unwrap(), "", "the present copy is not replaced yet");
        fs::rename(at("cib/cib.xml"), at("cib/cib-8.raw")).unwrap();
        assert_eq!(files.erase().unwrap(), "db/passwd\n");
        for (name, id, _) in copies {
            let expected = first_files(&cib(id, SECRET)).unwrap();
            assert_eq!(fs::read_to_string(at(name)).unwrap(), cib(id, SECRET));
            assert_eq!(fs::read(at(name).with_added_extension("sig")).unwrap(), expected[1].content);
        }
        assert_eq!(fs::read_to_string(at("cib/cib-8.raw")).unwrap(), cib("db", SECRET));
        assert_eq!(fs::read_to_string(at("state/cib-2.raw")).unwrap(), cib("db", SECRET).replace("</cib>", ""));
        let input = fs::File::open(at("cib/pe-input-3.bz2")).unwrap();
        assert_eq!(input.metadata().unwrap().mtime(), 0, "the history goes by this time");
        assert_eq!(io::read_to_string(MultiBzDecoder::new(input)).unwrap(), cib("db", SECRET));
    }

    #[test]
    fn a_directory_that_cannot_be_read_is_reported() {
        let root = tempfile::tempdir().unwrap();
        store(&root.path().join(FILE), &cib("db", SECRET));
        let error = Files::new(root.path(), [root.path().join(FILE)]).erase().unwrap_err();
        assert!(error.to_string().contains("cib.xml: Not a directory"), "{error}");
    }
}
