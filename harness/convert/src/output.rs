//! Writes the result to a directory, or prints it without secrets.

use cib_core::quoting::crm_command;
use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;

use super::error::Error;
use super::model::Conversion;
use super::write;

/// The first line of `notes.txt`. A directory with this file may be written to again.
const MARK: &str = "# What will be different, by 'metronome convert': read it before the first start.";

/// Directories of systemd units.
const UNITS: [&str; 6] = [
    "/etc/systemd/system",
    "/run/systemd/system",
    "/run/systemd/generator.late",
    "/usr/lib/systemd/system",
    "/lib/systemd/system",
    "/etc/init.d",
];

/// A file of the result.
pub(super) struct Text {
    name: &'static str,
    /// `None` if the result has no such file.
    text: Option<String>,
}

/// All files that a result can have.
pub(super) fn texts(conversion: &Conversion) -> Vec<Text> {
    let resources = conversion.resources.as_ref().map(|resources| resources.text.clone());
    let mut notes = format!("{MARK}\n{}", write::notes(&conversion.notes));
    for unit in missing_units(conversion) {
        notes.push_str(&format!("check unit: {unit} is not known to systemd on this node\n"));
    }
    for remark in &conversion.notes.remarks {
        notes.push_str(&format!("# {remark}\n"));
    }
    for (place, names) in &conversion.notes.skipped {
        let names = names.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        notes.push_str(&format!("# Not carried over from {place}: {names}").replace(char::is_control, " "));
        notes.push('\n');
    }
    let text = |name, text| Text { name, text };
    vec![
        text("corosync.conf", conversion.ring.as_ref().map(write::corosync)),
        text("cluster.crm", resources),
        text("ldirectord.cf", conversion.director.clone()),
        text("notes.txt", Some(notes)),
    ]
}

/// Units that the result needs and this machine does not have, if it is one of the nodes [OS-2.5].
fn missing_units(conversion: &Conversion) -> Vec<String> {
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let here = conversion.ring.as_ref().and_then(|ring| ring.node(&host));
    let (Some(_), Some(resources)) = (here, &conversion.resources) else { return Vec::new() };
    let units: BTreeSet<&str> =
        resources.text.split_whitespace().filter_map(|word| word.strip_prefix("systemd:")).collect();
    let is_there = |unit: &str| {
        UNITS.iter().any(|folder| {
            let folder = Path::new(folder);
            folder.join(format!("{unit}.service")).exists() || folder.join(unit).exists()
        })
    };
    units.into_iter().filter(|unit| !is_there(unit)).map(str::to_owned).collect()
}

/// Writes the files into a directory. Only their owner can read files that may have passwords.
///
/// # Errors
/// The directory holds other files of these names, or the system refused; the message says which file.
pub(super) fn store(folder: &Path, texts: &[Text], inputs: &[String]) -> Result<(), Error> {
    std::fs::create_dir_all(folder).map_err(|error| Error::from(error).in_file(folder))?;
    let real = |path: &Path| std::fs::canonicalize(path).ok();
    let is_ours = std::fs::read_to_string(folder.join("notes.txt")).is_ok_and(|notes| notes.starts_with(MARK));
    for Text { name, .. } in texts {
        let path = folder.join(name);
        let is_input = |input: &String| {
            let file = if Path::new(input).exists() {
                input
            } else {
                input.split_once('=').map_or(&**input, |(_, file)| file)
            };
            real(Path::new(file)).is_some_and(|file| Some(file) == real(&path))
        };
        if path.exists() && (!is_ours || inputs.iter().any(is_input)) {
            return Err(Error::WouldOverwrite(path));
        }
    }
    for Text { name, text } in texts {
        let path = folder.join(name);
        let done = match (*name, text) {
            ("corosync.conf", Some(text)) => harness_tool::file::write(&path, text),
            (_, Some(text)) => harness_tool::file::write_private(&path, |file| file.write_all(text.as_bytes())),
            // This file is left over from an earlier result.
            (_, None) if path.exists() => std::fs::remove_file(&path),
            (_, None) => Ok(()),
        };
        done.map_err(|error| Error::from(error).in_file(path))?;
    }
    Ok(())
}

/// Prints which files were written, the notes, and what to do next.
pub(super) fn print_summary(folder: &Path, texts: &[Text], conversion: &Conversion) {
    let names: Vec<&str> = texts.iter().filter(|text| text.text.is_some()).map(|text| text.name).collect();
    let notes = write::without_secrets(&write::notes(&conversion.notes));
    let mut out = format!("Written to {}: {}\n\n{notes}", folder.display(), names.join(", "));
    out.push_str(
        "\nNext: read the notes (notes.txt has them, and lists every other setting that was left out), stop the old \
         cluster and disable it and its services at boot,\n",
    );
    if conversion.ring.is_some() {
        out.push_str("copy corosync.conf and the new key to /etc/corosync on every node, start the new cluster");
    } else {
        out.push_str("start the new cluster");
    }
    if conversion.resources.is_some() {
        out.push_str(", and load the resources on one node:\n");
        let file = folder.join("cluster.crm").display().to_string();
        out.push_str(&format!("  metronome {}\n", crm_command(&["configure", "load", "replace", &file])));
    } else {
        out.push_str(".\n");
    }
    harness_tool::print(&out);
}

/// The files as one text, without secrets.
pub(super) fn shown(texts: &[Text]) -> String {
    let mut out = String::new();
    for Text { name, text } in texts {
        if let Some(text) = text {
            let shown = write::without_secrets(text);
            out.push_str(&format!("==> {name} <==\n{shown}\n"));
        }
    }
    format!("{}\n", out.trim_end_matches('\n'))
}
