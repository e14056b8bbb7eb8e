//! Commands that read and write texts: `load`, `save`, `edit`, `filter` [SH-11].

use std::io::Write;
use std::process::{Command, Stdio};

use cib_core::crmsh::{Method, Object, Selection};
use cib_core::xml::Document;

use super::commit::property;
use super::configure::words;
use super::error::{Error, Result, fail, ok_if};
use super::session::Session;
use harness_shell::internal::texts::error_text;
use harness_tool::file::write_configuration;
use harness_tool::reading;

/// Reads a file. Errors are in the words of crmsh.
fn read_text(path: &str, xml: bool) -> Result<String> {
    let text = if xml { reading::xml(path) } else { reading::text(path) };
    text.map_err(|error| {
        let mut reason = error.to_string();
        if let Some(code) = error.raw_os_error() {
            reason = format!("[Errno {code}] {}: '{path}'", error_text(&error));
        }
        Error::General(format!("could not open {path}: {reason}"))
    })
}

pub(super) fn load(session: &mut Session, arguments: &[String]) -> Result {
    let xml = arguments.first().is_some_and(|word| word == "xml");
    let wanted = if xml { 3 } else { 2 };
    if arguments.len() != wanted {
        let given = if arguments.len() < wanted { arguments.len().saturating_sub(1) } else { arguments.len() };
        return fail(format!("Expected {wanted} arguments ({given} given)"));
    }
    let (method, path) = (&arguments[wanted - 2], &arguments[wanted - 1]);
    let kind = match method.as_str() {
        "update" => Method::Update,
        "replace" => Method::Replace,
        "push" => Method::Push,
        other => return fail(format!("Unknown method {other}")),
    };
    if kind == Method::Replace && session.interactive && session.has_changes() {
        session.confirm("This operation will erase all changes. Do you want to proceed")?;
    }
    if path.contains("://") && !std::path::Path::new(path).exists() {
        return super::unsupported::absent(&format!(
            "it reads no URLs; use `curl URL | crm configure load {method} -`"
        ));
    }
    let text = read_text(path, xml)?;
    session.protect_running(false);
    // Properties that the cluster writes itself keep their values, because the text may come from another cluster.
    let own = ["dc-version", "cluster-infrastructure", "have-watchdog"]
        .map(|name| (name, property(session.copy().document(), name).map(str::to_owned)));
    let result = if xml {
        let text = in_language(session, &text)?;
        session.change_copy(|copy| copy.load(&text, kind))
    } else {
        ok_if(session.with_copy(|copy| copy.load_file(&text, kind))?)
    };
    for (name, value) in own {
        if let Some(value) = value.filter(|value| property(session.copy().document(), name) != Some(value)) {
            session.with_copy(|copy| copy.execute_words(&["property".to_owned(), format!("{name}={value}")]));
        }
    }
    result
}

/// Turns a whole CIB or configuration in XML into the crm language.
fn in_language(session: &mut Session, text: &str) -> Result<String> {
    let doc = Document::parse(text).map_err(|error| {
        session.print_error(Error::general(error));
        session.inform(&format!("offending string: {text}"));
        Error::Silent
    })?;
    let whole = match doc.name(doc.root()) {
        "cib" => doc,
        "configuration" => {
            let mut cib = Document::new("cib");
            cib.copy(cib.root(), &doc, doc.root());
            cib
        }
        other => return Err(Error::General(format!("Element {other} not recognized"))),
    };
    Ok(cib_core::crmsh::show(&whole))
}

/// The selected objects as text, to be edited.
fn editable(session: &mut Session, selection: &Selection, xml: bool) -> String {
    if xml { session.copy().show_xml(selection, false) } else { session.copy().save_selection(selection) }
}

/// Replaces objects by their edited text.
fn put_back(session: &mut Session, text: &str, objects: Vec<Object>, xml: bool) -> Result {
    let text = if xml { in_language(session, text)? } else { text.to_owned() };
    session.change_copy(|copy| copy.edit(&text, objects))
}

/// Reads `[xml] [FILTER...]`. Returns the objects, and whether XML is wanted.
pub(super) fn selection(session: &mut Session, arguments: &[String]) -> Result<(Selection, bool)> {
    let xml = arguments.first().is_some_and(|word| word == "xml");
    let selection = session.copy().select(&words(&arguments[usize::from(xml)..]));
    for word in &selection.missing {
        session.print_error(Error::General(format!("object {word} does not exist")));
    }
    ok_if(selection.missing.is_empty())?;
    Ok((selection, xml))
}

pub(super) fn save(session: &mut Session, arguments: &[String]) -> Result {
    let (path, filters) = arguments.split_last().ok_or("Expected 1 argument (0 given)")?;
    let (selection, xml) = selection(session, filters)?;
    let text = editable(session, &selection, xml);
    let text = format!("{}\n", text.trim_end_matches('\n'));
    if path == "-" {
        harness_tool::print(&text);
        return Ok(());
    }
    write_configuration(path, text).map_err(|error| Error::General(format!("could not open {path}: {error}")))
}

pub(super) fn filter(session: &mut Session, arguments: &[String]) -> Result {
    let (selection, xml) = selection(session, &arguments[1..])?;
    session.protect_running(false);
    let text = editable(session, &selection, xml);
    let text = if xml { text } else { text.replace(" \\\n\t", " ") };
    let mut child =
        Command::new("sh").args(["-c", &arguments[0]]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let mut input = child.stdin.take();
    let given = text.clone();
    let writer =
        std::thread::Builder::new().spawn(move || input.as_mut().map(|input| input.write_all(given.as_bytes())));
    let output = child.wait_with_output();
    let _ = writer?.join();
    let output = output?;
    if !output.status.success() {
        return fail(format!("the filter failed with {}: nothing is changed", output.status));
    }
    let filtered = String::from_utf8_lossy(&output.stdout);
    if filtered == text { Ok(()) } else { put_back(session, &filtered, selection.objects, xml) }
}

fn require_terminal(session: &mut Session) -> Result {
    if !session.at_terminal {
        session.inform("edit not allowed in batch mode");
    }
    ok_if(session.at_terminal)
}

pub(super) fn edit(session: &mut Session, arguments: &[String]) -> Result {
    require_terminal(session)?;
    let (selection, xml) = selection(session, arguments)?;
    let before = editable(session, &selection, xml);
    session.protect_running(false);
    let mut text = before.clone();
    loop {
        text = in_editor(session, &text, if xml { ".xml" } else { ".crm" })?;
        if text == before {
            return Ok(());
        }
        let Err(error) = put_back(session, &text, selection.objects.clone(), xml) else { return Ok(()) };
        session.print_error(error);
        session.confirm("Edit or discard changes (yes to edit, no to discard)")?;
    }
}

/// Lets the user edit a text. During that it is in a file that only its owner can read, because it may have passwords.
pub(super) fn in_editor(session: &mut Session, text: &str, suffix: &str) -> Result<String> {
    require_terminal(session)?;
    let chosen = session.options.get("core.editor").to_owned();
    let editor =
        if chosen.is_empty() { reading::variable("EDITOR").unwrap_or_else(|| "vi".to_owned()) } else { chosen };
    let mut file = tempfile::Builder::new().prefix("crm-edit-").suffix(suffix).tempfile()?;
    file.write_all(text.as_bytes())?;
    // Editors may replace the file by another one.
    let path = file.into_temp_path();
    let status = Command::new("sh").arg("-c").arg(format!("{editor} \"$0\"")).arg(&path).status()?;
    if !status.success() {
        return fail(format!("{editor} failed with {status}: nothing is changed"));
    }
    Ok(reading::text(&path)?)
}
