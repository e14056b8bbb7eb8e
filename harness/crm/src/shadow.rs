//! Shadows: copies of the CIB to try changes on, each in a file of its own [SH-15.1, CB-15.4].

use std::path::PathBuf;

use cib_core::patch::{Ordered, Patch, diff};
use cib_core::xml::Document;

use super::error::{Error, Result, fail};
use super::session::Session;
use super::store::{empty, read_file};
use harness_shell::cib_tools::tool::Environment;
use harness_shell::internal::shadow::{self, Part, Shadow};

/// The name of an unnamed shadow in the prompt.
const TEMPORARY: &str = "@tmp@";
/// Characters that no name may have.
const FORBIDDEN: &str = "'/#*?$[];";

/// The file of a shadow, in the place where all tools look for it.
pub(super) fn file(name: &str) -> PathBuf {
    named(name).file().to_owned()
}

pub(super) fn named(name: &str) -> Shadow {
    Shadow::named(&Environment::of_process(), name)
}

fn exists(name: &str) -> bool {
    named(name).find().is_ok()
}

/// Fails unless `name` can be the name of a file.
fn check_name(session: &Session, name: &str) -> Result {
    if name.is_empty() || name.starts_with('.') || name.chars().any(|c| FORBIDDEN.contains(c)) {
        session.print_error(Error::General(format!("{name}: bad filename")));
        return fail(format!("Bad filename: {name}"));
    }
    Ok(())
}

fn must_exist(name: &str) -> Result {
    if exists(name) { Ok(()) } else { fail(format!("{name}: no such shadow CIB")) }
}

fn store(name: &str, cib: &Document) -> Result {
    Ok(named(name).store(cib).map_err(|error| format!("failed to write shadow CIB {name}: {error}"))?)
}

fn read(name: &str) -> Result<Document> {
    Ok(named(name).read().map_err(|error| format!("failed to read shadow CIB {name}: {error}"))?)
}

fn live(session: &Session) -> Result<Document> {
    session.store.read_live().map_err(Error::general)
}

/// Switches to another CIB. Changes that are not committed cannot come along, and losing them unasked is an error.
fn change_to(session: &mut Session, name: Option<String>, shown: Option<&str>) -> Result {
    let is_agreed = !session.has_changes() || session.ask("All changes will be dropped. Do you want to proceed");
    if !is_agreed && session.interactive {
        return Err(Error::Silent);
    }
    session.store.use_shadow(name, shown);
    session.replace_copy()?;
    if is_agreed { Ok(()) } else { fail("the changes that were not committed are lost") }
}

/// Reads the working copy again unless it has changes. These then go to the CIB that is in use at the next commit.
fn keep_changes(session: &mut Session) -> Result {
    if session.has_changes() { Ok(()) } else { session.replace_copy() }
}

/// Deletes the shadow in use if it has no name, and returns to the live CIB.
pub(super) fn remove_temporary(session: &mut Session) {
    if let Some(name) = session.store.shadow().filter(|_| session.store.name() == TEMPORARY) {
        let _ = named(name).delete();
        session.store.use_shadow(None, None);
    }
}

/// `new [NAME] [withstatus] [force] [empty]`.
pub(super) fn new(session: &mut Session, arguments: &[String]) -> Result {
    const WORDS: [&str; 3] = ["withstatus", "force", "--force"];
    let is_word = |word: &&String| WORDS.contains(&word.as_str()) || *word == "empty";
    let mut names = arguments.iter().filter(|word| !is_word(word));
    let name = names.next().cloned();
    if names.next().is_some() {
        return fail("Expected [<cib>] [withstatus] [force] [empty]");
    }
    let has = |wanted: &str| arguments.iter().any(|word| word.trim_start_matches('-') == wanted);
    let shown = name.is_none().then_some(TEMPORARY);
    let name = name.unwrap_or_else(|| format!("__crmshell.{}", std::process::id()));
    if name == "live" {
        return fail("Shadow name 'live' is not allowed");
    }
    check_name(session, &name)?;
    if exists(&name) && !(has("force") || session.force()) {
        return fail(format!("failed to create {name}: this shadow CIB already exists (use force)"));
    }
    store(&name, &if has("empty") { empty() } else { live(session)? })?;
    session.inform_with_path(&format!("{} shadow CIB created", shown.unwrap_or(&name)));
    if has("empty") {
        return change_to(session, Some(name), shown);
    }
    session.store.use_shadow(Some(name), shown);
    keep_changes(session)
}

/// `delete NAME`.
pub(super) fn delete(session: &mut Session, arguments: &[String]) -> Result {
    let name = &arguments[0];
    check_name(session, name)?;
    if session.store.shadow() == Some(name) {
        return fail(format!("{name} shadow CIB is in use"));
    }
    must_exist(name)?;
    named(name).delete().map_err(|error| format!("failed to delete {name} shadow CIB: {error}"))?;
    session.inform_with_path(&format!("{name} shadow CIB deleted"));
    Ok(())
}

/// `reset NAME`: copies the live CIB to the shadow again.
pub(super) fn reset(session: &mut Session, arguments: &[String]) -> Result {
    let name = &arguments[0];
    check_name(session, name)?;
    must_exist(name)?;
    store(name, &live(session)?)?;
    session.inform_with_path(&format!("copied live CIB to {name}"));
    keep_changes(session)
}

/// `use [NAME|live] [withstatus]`.
pub(super) fn use_shadow(session: &mut Session, arguments: &[String]) -> Result {
    let name = arguments.first().filter(|name| *name != "live");
    if let Some(name) = name {
        check_name(session, name)?;
        must_exist(name)?;
    }
    change_to(session, name.cloned(), None)
}

/// `commit [NAME]`: writes the configuration of the shadow to the live CIB.
pub(super) fn commit(session: &mut Session, arguments: &[String]) -> Result {
    let name = arguments.first().or(session.store.shadow()).ok_or("There is nothing to commit")?.clone();
    check_name(session, &name)?;
    must_exist(&name)?;
    let content = read(&name)?;
    let before = session.store.behind.read_configuration().ok();
    let warning = super::commit::ineffective_watchdog(&session.store.behind, before.as_ref(), &content);
    if let Some((live, before)) = session.store.live().zip(before.as_ref()) {
        live.check_resources(before, &content)
            .map_err(|text| format!("failed to commit the {name} shadow CIB: {text}"))?;
    }
    shadow::commit(content, Part::WithSchema, &session.store.behind, "crm")
        .map_err(|text| format!("failed to commit the {name} shadow CIB: {text}"))?;
    if let Some(text) = warning {
        session.warn(&text);
    }
    session.inform_with_path(&format!("committed '{name}' shadow CIB to the cluster"));
    if session.store.shadow() == Some(&name) {
        remove_temporary(session);
    }
    keep_changes(session)?;
    super::live::wait_if_requested(session)
}

/// `diff`: shows the differences from the live CIB to the shadow.
pub(super) fn show_diff(session: &mut Session, _arguments: &[String]) -> Result {
    let name = session.store.shadow().ok_or("no shadow CIB is in use")?;
    let cib = session.report(live(session));
    let shadow = read(name)?;
    print!("{}", diff(&cib?, &shadow, Ordered::Yes).as_ref().map(Patch::display).unwrap_or_default());
    Ok(())
}

/// `list`.
pub(super) fn list(_session: &mut Session, _arguments: &[String]) -> Result {
    Shadow::names(&Environment::of_process()).iter().for_each(|name| println!("{name}"));
    Ok(())
}

/// `import FILE|TRANSITION [NAME]`.
pub(super) fn import(session: &mut Session, arguments: &[String]) -> Result {
    let (word, path) = (&arguments[0], PathBuf::from(&arguments[0]));
    let stem = path.file_name().map(|name| name.to_string_lossy().trim_end_matches(".xml").to_owned());
    let name = arguments.get(1).cloned().or(stem).unwrap_or_default();
    check_name(session, &name)?;
    let cib = if !path.exists() && (word.starts_with("pe-") || word.parse::<i64>().is_ok()) {
        super::history::state(session, word)?
    } else {
        read_file(&path)?
    };
    store(&name, &cib)?;
    session.inform_with_path(&format!("{name} shadow CIB created"));
    change_to(session, Some(name), None)
}
