//! Level `configure` [SH-11].

use cib_core::options::{CLUSTER_OPTION_NAMES, cluster_option};
use cib_core::rules::parse_boolean;
use cib_core::schema::SCHEMAS;

use super::commit::{ineffective_watchdog, property};
use super::error::{Error, Result, fail};
use super::session::Session;

/// Arguments as the language takes them.
pub(super) fn words(arguments: &[String]) -> Vec<&str> {
    arguments.iter().map(String::as_str).collect()
}

/// Runs a command that creates an object.
pub(super) fn object(session: &mut Session, arguments: &[String]) -> Result {
    if session.command == "ms" && arguments.len() > 1 {
        let meta = if arguments.iter().any(|word| word == "meta") { "" } else { "meta " };
        let text = arguments.join(" ");
        session.warn(&format!("\"ms\" is deprecated. Please use \"clone {text} {meta}promotable=true\""));
    }
    let all: Vec<String> = core::iter::once(session.command.to_owned()).chain(arguments.iter().cloned()).collect();
    session.change_copy(|copy| copy.execute_words(&all))
}

pub(super) fn show(session: &mut Session, arguments: &[String]) -> Result {
    let (selection, xml) = super::load::selection(session, arguments)?;
    if xml {
        println!("{}", session.copy().show_xml(&selection, true).trim_end_matches('\n'));
        println!();
    } else {
        print!("{}", session.copy().show_selection(&selection));
    }
    Ok(())
}

pub(super) fn commit(session: &mut Session, arguments: &[String]) -> Result {
    if let Some(other) = arguments.iter().find(|word| !matches!(word.as_str(), "force" | "replace")) {
        return Err(Error::General(format!("syntax parsing 'configure.commit {other}'")));
    }
    let has = |wanted: &str| arguments.iter().any(|word| word == wanted);
    session.commit(has("force"), has("replace"))
}

pub(super) fn delete(session: &mut Session, arguments: &[String]) -> Result {
    let (options, ids): (Vec<&str>, Vec<&str>) =
        words(arguments).into_iter().partition(|word| matches!(*word, "-f" | "--force"));
    let force = session.force() || !options.is_empty();
    if ids.is_empty() && !force {
        return fail("Expected at least one object ID");
    }
    session.protect_running(true);
    let running = session.copy().running_among(&ids);
    if force && !running.is_empty() {
        // A service that is deleted from the configuration while it runs would be an orphan.
        super::verbs::run_on_copy(session, "stop", &running)?;
        session.write_copy()?;
        super::live::wait(session)?;
    }
    session.change_copy(|copy| copy.delete(&ids, force))
}

pub(super) fn rename(session: &mut Session, arguments: &[String]) -> Result {
    session.protect_running(false);
    session.change_copy(|copy| copy.rename(&arguments[0], &arguments[1]))
}

pub(super) fn erase(session: &mut Session, arguments: &[String]) -> Result {
    match arguments.first().map(String::as_str) {
        None => {
            session.protect_running(true);
            let copy = session.copy();
            let all: Vec<String> = copy.objects().into_iter().map(|object| copy.object_id(object).to_owned()).collect();
            let running = session.copy().running_among(&words(&all));
            if !running.is_empty() && !session.force() {
                for id in running {
                    session.warn(&format!("resource {id} is running, can't delete it"));
                }
                return Err(Error::general("CIB erase aborted (nothing was deleted)"));
            }
            session.with_copy(|copy| copy.erase());
        }
        Some("nodes") => session.with_copy(|copy| copy.erase_nodes()),
        Some(other) => return Err(Error::General(format!("syntax parsing 'configure.erase {other}'"))),
    }
    Ok(())
}

pub(super) fn refresh(session: &mut Session, _arguments: &[String]) -> Result {
    if session.interactive && session.has_changes() {
        session.confirm("All changes will be dropped. Do you want to proceed")?;
    }
    session.refresh_copy()
}

pub(super) fn set(session: &mut Session, arguments: &[String]) -> Result {
    Ok(session.with_copy(|copy| copy.set(&arguments[0], &arguments[1]))?)
}

pub(super) fn modgroup(session: &mut Session, arguments: &[String]) -> Result {
    if !matches!(arguments[1].as_str(), "add" | "remove") {
        return Err(Error::General(format!("modgroup subcommand {} unknown", arguments[1])));
    }
    let rest = words(&arguments[1..]);
    Ok(session.with_copy(|copy| copy.modgroup(&arguments[0], &rest))?)
}

pub(super) fn default_timeouts(session: &mut Session, arguments: &[String]) -> Result {
    let ids = words(arguments);
    session.change_copy(|copy| copy.default_timeouts(&ids))
}

pub(super) fn verify(session: &mut Session, _arguments: &[String]) -> Result {
    session.warn_of_risks();
    let cib = session.copy().document().clone();
    if let Some(text) = ineffective_watchdog(session.store.source(), None, &cib) {
        session.warn(&text);
    }
    let all = session.copy().objects();
    session.verify(all)
}

/// `verify [scores]` of the top level.
pub(super) fn verify_at_root(session: &mut Session, arguments: &[String]) -> Result {
    let shown =
        if arguments.iter().any(|word| word == "scores") { super::status::scores(session, &[]) } else { Ok(()) };
    let shown = session.report(shown);
    session.open_copy()?;
    verify(session, &[]).and(shown)
}

pub(super) fn schema(session: &mut Session, arguments: &[String]) -> Result {
    let current = session.copy().dialect().schema;
    let Some(wanted) = arguments.first() else {
        println!("{current}");
        return Ok(());
    };
    if *wanted == current {
        session.inform(&format!("already using schema {current}"));
        return Ok(());
    }
    if !SCHEMAS.contains(&wanted.as_str()) {
        return Err(Error::General(format!("schema {wanted} does not exist")));
    }
    let mut candidate = session.copy().document().clone();
    let root = candidate.root();
    candidate.set_attr(root, "validate-with", wanted);
    if cib_core::schema::validate(&candidate).is_err() {
        return Err(Error::General(format!("Schema {wanted} conflicts with current configuration")));
    }
    session.with_copy(|copy| copy.with_document(|doc| doc.set_attr(doc.root(), "validate-with", wanted)));
    Ok(())
}

pub(super) fn upgrade(session: &mut Session, arguments: &[String]) -> Result {
    if arguments.first().is_some_and(|word| word != "force") {
        return Err(Error::General(format!("syntax parsing 'configure.upgrade {}'", arguments[0])));
    }
    let mut candidate = session.copy().document().clone();
    cib_core::schema::upgrade(&mut candidate)?;
    session.with_copy(|copy| copy.with_document(|doc| *doc = candidate));
    Ok(())
}

pub(super) fn get_property(session: &mut Session, arguments: &[String]) -> Result {
    let truth = arguments.first().is_some_and(|word| word == "-t" || word == "--true");
    let names = &arguments[usize::from(truth)..];
    if names.is_empty() {
        CLUSTER_OPTION_NAMES.iter().for_each(|name| println!("{name}"));
        return Ok(());
    }
    let mut result = Ok(());
    for name in names {
        let own = property(session.copy().document(), name).map(str::to_owned);
        let default = cluster_option(name).map(|option| option.default.unwrap_or_default().to_owned());
        match own.or(default) {
            value if truth => println!("{}", value.as_deref().and_then(parse_boolean) == Some(true)),
            Some(value) => println!("{value}"),
            None => result = session.report(fail(format!("{name}: Property not set"))),
        }
    }
    result
}

pub(super) fn graph(session: &mut Session, arguments: &[String]) -> Result {
    if arguments.first().is_some_and(|word| word == "exportsettings") {
        return super::unsupported::absent(
            "`graph dot FILE` writes the graph, and `dot` has options for its appearance",
        );
    }
    let picture = super::graph::dot(session.copy());
    write_graph(session, picture, arguments)
}

/// Prints or saves a graph as `[dot [FILE [FORMAT]]]` says.
pub(super) fn write_graph(session: &mut Session, picture: String, arguments: &[String]) -> Result {
    let kind = arguments.first().map_or("dot", String::as_str);
    if kind != "dot" {
        session.print_error(Error::General(format!("graph type {kind} is not supported")));
        return fail("Failed to create graph");
    }
    match arguments.get(1) {
        None => print!("{picture}"),
        Some(path) => {
            let content = match arguments.get(2) {
                Some(format) => drawn(&picture, format),
                None => Ok(picture.into_bytes()),
            };
            content
                .and_then(|content| harness_tool::file::write(path, content))
                .map_err(|error| format!("could not write {path}: {error}"))?;
        }
    }
    Ok(())
}

/// A graph as an image in a format of Graphviz, such as `png`.
fn drawn(graph: &str, format: &str) -> std::io::Result<Vec<u8>> {
    let file = tempfile::NamedTempFile::new()?;
    std::fs::write(&file, graph)?;
    match std::process::Command::new("dot").arg(format!("-T{format}")).arg(file.path()).output() {
        Ok(output) if output.status.success() => Ok(output.stdout),
        Ok(output) => Err(std::io::Error::other(String::from_utf8_lossy(&output.stderr).trim())),
        Err(error) => Err(std::io::Error::other(format!("images need Graphviz's dot: {error}"))),
    }
}
