//! Finds out which files belong together, and converts them with the right reader.

use std::path::Path;

use cib_core::xml::Document;

use super::error::Error;
use super::model::{Cluster, Conversion, MOVE_BACK, Notes, Primitive, pair};
use super::source::{self, Content};
use super::{cib, cluster_conf, corosync1, heartbeat, keepalived, write};

/// All given files, by their kind.
#[derive(Default)]
struct Inputs {
    ha_cf: Option<String>,
    haresources: Option<String>,
    cluster_conf: Option<Document>,
    corosync: Option<String>,
    cib: Option<Document>,
    /// Node, file and text.
    keepalived: Vec<(Option<String>, String, String)>,
    /// Path of an `ldirectord.cf`.
    ldirectord: Option<String>,
    /// Commands in a text of the crm shell that are not statements: file and line.
    commands: Vec<String>,
    /// Whether `include` finds nothing.
    without_files: bool,
}

/// Reads the files and converts them. Adds a note if the shell would not load the result.
///
/// # Errors
/// A file cannot be read or is not a configuration, or the files are not of one cluster.
pub(super) fn convert(names: &[String]) -> Result<Conversion, Error> {
    let mut inputs = Inputs::default();
    for name in names {
        let (node, file) = named(name);
        inputs.add(node, file, source::read(file)?)?;
    }
    inputs.checked()
}

/// Converts the contents of files, without reading any.
pub(super) fn convert_contents(contents: &[&[u8]]) -> Result<Conversion, Error> {
    let mut inputs = Inputs { without_files: true, ..Inputs::default() };
    for content in contents {
        inputs.add(None, "input", source::text(content)?)?;
    }
    inputs.checked()
}

/// Splits `NODE=FILE`, unless there is a file with the whole name.
fn named(name: &str) -> (Option<&str>, &str) {
    match name.split_once('=') {
        Some((node, file)) if !node.is_empty() && !node.contains('/') && !Path::new(name).exists() => {
            (Some(node), file)
        }
        _ => (None, name),
    }
}

/// Keeps a file, unless there is another one of its kind.
fn keep<T>(slot: &mut Option<T>, new: T, kind: &'static str, file: &str) -> Result<(), Error> {
    if slot.replace(new).is_some() {
        return Err(Error::DuplicateKind(kind).in_file(file));
    }
    Ok(())
}

impl Inputs {
    fn add(&mut self, node: Option<&str>, file: &str, text: String) -> Result<(), Error> {
        let content = source::recognise(file, text.clone()).map_err(|error| error.in_file(file));
        if let Some(node) = node {
            // All its statements may be in included files.
            return match content {
                Err(error) if !text.contains("include") || text.contains("{{") => Err(error),
                Ok(Content::Keepalived(_)) | Err(_) => {
                    self.keepalived.push((Some(node.to_owned()), file.to_owned(), text));
                    Ok(())
                }
                Ok(_) => Err(Error::NotKeepalived.in_file(file)),
            };
        }
        match content? {
            Content::HaCf(text) => keep(&mut self.ha_cf, text, "ha.cf", file),
            Content::Haresources(text) => keep(&mut self.haresources, text, "haresources", file),
            Content::ClusterConf(doc) => keep(&mut self.cluster_conf, doc, "cluster.conf", file),
            Content::Corosync(text) => keep(&mut self.corosync, text, "corosync.conf", file),
            Content::Cib(doc) => keep(&mut self.cib, doc, "configuration of Pacemaker", file),
            Content::Crm(text) => {
                self.commands.extend(cib::commands(&text).map(|line| format!("{file}:{line}")));
                let doc = cib::of_text(&text).map_err(|error| error.in_file(file))?;
                keep(&mut self.cib, doc, "configuration of Pacemaker", file)
            }
            Content::Ldirectord => keep(&mut self.ldirectord, file.to_owned(), "ldirectord.cf", file),
            Content::Keepalived(text) => {
                self.keepalived.push((None, file.to_owned(), text));
                Ok(())
            }
            Content::Authkeys | Content::Plugin => Ok(()),
        }
    }

    /// Converts the files. Adds a note if the shell would not load the result.
    fn checked(self) -> Result<Conversion, Error> {
        let mut conversion = self.convert()?;
        if let Some(resources) = &conversion.resources
            && let Err(error) = cib::of_text(&resources.text)
        {
            conversion.notes.check("cluster.crm", format!("fix it before you load it: {error}"));
        }
        Ok(conversion)
    }

    fn convert(mut self) -> Result<Conversion, Error> {
        let stacks = [
            ("keepalived", !self.keepalived.is_empty()),
            ("heartbeat", self.ha_cf.is_some() || self.haresources.is_some()),
            ("cman", self.cluster_conf.is_some()),
            ("Corosync", self.corosync.is_some()),
        ];
        let given: Vec<&str> = stacks.iter().filter(|(_, given)| *given).map(|(name, _)| *name).collect();
        if given.len() > 1 {
            return Err(Error::MixedStacks(given));
        }
        let cib = self.cib.take();
        let mut conversion = match given.first() {
            Some(&"keepalived") => self.keepalived()?,
            Some(&"heartbeat") => heartbeat::convert(self.ha_cf.as_deref(), self.haresources.as_deref(), cib.is_some()),
            Some(&"Corosync") => self.corosync(cib.as_ref())?,
            Some(_) => {
                self.cluster_conf.as_ref().map(|doc| cluster_conf::convert(doc, cib.is_some())).unwrap_or_default()
            }
            None => Conversion::default(),
        };
        match cib {
            // The old program ran its own resources, so the CIB is left over from something else.
            Some(_) if conversion.resources.is_some() => {
                conversion
                    .notes
                    .check("cib", "was not in use, and is left out: the resources are those of the other files");
            }
            Some(doc) => pacemaker(doc, &mut conversion)?,
            None if given.is_empty() => conversion = self.director()?,
            None => {}
        }
        for place in &self.commands {
            conversion
                .notes
                .lost("command", format!("{place}: this is a command, not a statement: run it after loading"));
        }
        if let (Some(file), false) = (&self.ldirectord, given.is_empty()) {
            conversion.notes.remarks.push(format!("{file} stays as it is: it has to be on every node"));
        }
        Ok(conversion)
    }

    fn keepalived(&self) -> Result<Conversion, Error> {
        let mut notes = Notes::default();
        let mut inputs: Vec<keepalived::Input<'_>> = Vec::new();
        for (at, (node, file, text)) in self.keepalived.iter().enumerate() {
            let node = node.clone().unwrap_or_else(|| {
                notes
                    .remarks
                    .push(format!("{file} is assumed to belong to node{}: use NODE={file} to name the node", at + 1));
                format!("node{}", at + 1)
            });
            if inputs.iter().any(|other| other.node == node) {
                return Err(Error::DuplicateNode(node).in_file(file));
            }
            inputs.push(keepalived::Input { node, file, text });
        }
        let include = |pattern: &str, from: &str| {
            if self.without_files { Ok(Vec::new()) } else { source::included(pattern, from) }
        };
        let mut conversion = keepalived::convert(&inputs, &include)?;
        conversion.notes.remarks.extend(notes.remarks);
        Ok(conversion)
    }

    fn corosync(&self, cib: Option<&Document>) -> Result<Conversion, Error> {
        let mut conversion = Conversion::default();
        let names = cib.map(cib::nodes).unwrap_or_default();
        let text = self.corosync.as_deref().unwrap_or_default();
        let ring = corosync1::ring(text, &names, &mut conversion.notes)
            .map_err(|error| Error::from(error).in_file("corosync.conf"))?;
        conversion.ring = Some(ring);
        Ok(conversion)
    }

    /// Converts an `ldirectord.cf` without other files to its resource [OS-9.2].
    fn director(&self) -> Result<Conversion, Error> {
        let Some(file) = &self.ldirectord else {
            return Err(Error::NothingToConvert);
        };
        let mut notes = Notes::default();
        let mut cluster = Cluster::new(MOVE_BACK);
        let name = Path::new(file).file_name().map_or("ldirectord.cf".into(), |name| name.to_string_lossy());
        let params = vec![pair("configfile", format!("/etc/ha.d/{name}"))];
        cluster.add(Primitive::new("ldirectord", "ocf:heartbeat:ldirectord", params, 30));
        notes.check(
            "ring",
            "ldirectord.cf says nothing about nodes: convert the files of the cluster that started it, too",
        );
        notes.check("ldirectord", format!("put the file {name} into /etc/ha.d on every node"));
        cluster.fencing(false, &mut notes);
        Ok(Conversion { resources: Some(write::resources(cluster)), notes, ..Conversion::default() })
    }
}

/// Converts the resources of a CIB, with a ring if there is one.
fn pacemaker(doc: Document, conversion: &mut Conversion) -> Result<(), Error> {
    let nodes = cib::nodes(&doc);
    if conversion.ring.is_none() {
        let file = if cib::is_old(&doc) { "ha.cf" } else { "the old corosync.conf, cluster.conf or ha.cf" };
        let text = match &nodes[..] {
            [] => format!("corosync.conf comes from {file}"),
            nodes => format!("the nodes were {}; corosync.conf comes from {file}", nodes.join(" and ")),
        };
        conversion.notes.check("ring", text);
    }
    let count = conversion.ring.as_ref().map(|ring| ring.nodes.len());
    conversion.resources = Some(cib::convert(doc, count, &mut conversion.notes)?);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use testkit::older_stacks::SAMPLES;

    fn converted(files: &[(&str, String)]) -> Result<Conversion, Error> {
        let mut inputs = Inputs::default();
        for (name, text) in files {
            let (node, file) = named(name);
            inputs.add(node, file, text.clone())?;
        }
        inputs.checked()
    }

    /// Damages a text: moves or removes words, or adds some that have a meaning for a reader.
    fn damaged(text: &str, mut random: impl FnMut(usize) -> usize) -> String {
        let mut words: Vec<&str> = text.split_inclusive(|c: char| !c.is_alphanumeric()).collect();
        for _ in 0..=random(4) {
            let (at, from) = (random(words.len()), random(words.len()));
            match random(4) {
                0 => drop(words.remove(at)),
                1 => words[at] = words[from],
                2 => words.insert(at, words[from]),
                _ => {
                    let odd = [
                        "{",
                        "}",
                        "\"",
                        "::",
                        "\\\n",
                        "$",
                        "#",
                        "-1 ",
                        "99999999999999999999 ",
                        "<a>",
                        "'",
                        ":",
                        "\u{e9}",
                    ];
                    words[at] = odd[random(odd.len())];
                }
            }
        }
        words.concat()
    }

    #[test]
    fn damaged_files_are_converted_or_refused() {
        let mut state = 0x2545_F491_4F6C_DD1D_u64;
        let mut random = |most: usize| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            (state >> 20) as usize % most.max(1)
        };
        let mut refused = 0;
        for sample in SAMPLES {
            let whole: Vec<(&str, String)> = sample.iter().map(|(name, text)| (*name, (*text).to_owned())).collect();
            let done = converted(&whole).expect("a configuration");
            assert!(done.notes.all.iter().all(|(_, subject, _)| subject != "cluster.crm"), "{:?}", done.notes);
            for _ in 0..40 {
                let files: Vec<(&str, String)> =
                    whole.iter().map(|(name, text)| (*name, damaged(text, &mut random))).collect();
                refused += usize::from(converted(&files).is_err_and(|error| !error.to_string().is_empty()));
            }
        }
        assert!(refused > 0);
    }
}
