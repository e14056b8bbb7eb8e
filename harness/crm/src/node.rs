//! Level `node` [SH-13].

use cib_core::cib::pairs;
use cib_core::crmsh::node_name;
use cib_core::xml::{Document, Style, XmlNode};

use super::error::{Error, Result, fail};
use super::session::Session;
use super::verbs::{on_cib, write_if_changed};

pub(super) fn nodes(cib: &Document) -> Vec<XmlNode> {
    let section = cib.path(cib.root(), &["configuration", "nodes"]);
    section.into_iter().flat_map(|section| cib.children_named(section, "node")).collect()
}

fn find(cib: &Document, name: &str) -> Option<XmlNode> {
    nodes(cib).into_iter().find(|node| cib.attr(*node, "uname") == Some(name) || cib.id(*node) == Some(name))
}

/// The name of the node with this id, or with this name in any letter case. A remote node need not have an entry.
fn name_of(cib: &Document, word: &str) -> Option<String> {
    node_name(cib, word).or_else(|| cib.attr(find(cib, word)?, "uname")).map(str::to_owned)
}

fn state(cib: &Document, node: XmlNode) -> Option<XmlNode> {
    let status = cib.child(cib.root(), "status")?;
    let mut states = cib.children_named(status, "node_state");
    states.find(|state| cib.id(*state) == cib.id(node) || cib.attr(*state, "uname") == cib.attr(node, "uname"))
}

pub(super) fn show(session: &mut Session, arguments: &[String]) -> Result {
    let cib = session.read_cib()?;
    let mut all = nodes(&cib);
    all.sort_by_key(|node| cib.attr(*node, "uname"));
    for node in all {
        let uname = cib.attr(node, "uname").unwrap_or_default();
        if arguments.first().is_some_and(|wanted| wanted != uname) {
            continue;
        }
        let id = cib.id(node).unwrap_or_default();
        let label = if id == uname { uname.to_owned() } else { format!("{uname}({id})") };
        let offline = state(&cib, node).is_some_and(|state| matches!(cib.attr(state, "crmd"), Some("offline" | "0")));
        let kind = cib.attr(node, "type").unwrap_or("member");
        println!("{label}: {kind}{}", if offline { "(offline)" } else { "" });
        for (name, value) in cib.attrs(node).filter(|(name, _)| !matches!(*name, "id" | "uname" | "type")) {
            println!("\t{name}: {value}");
        }
        for set in cib.children(node) {
            let attr = |pair, name| cib.attr(pair, name).unwrap_or_default();
            let text = |pair| format!("{}={}", attr(pair, "name"), attr(pair, "value"));
            let pairs = cib.children_named(set, "nvpair").map(text);
            println!("\t{}", pairs.collect::<Vec<_>>().join(" "));
        }
    }
    Ok(())
}

/// The XML entries of the nodes, as older releases show them.
pub(super) fn status(session: &mut Session, arguments: &[String]) -> Result {
    let cib = session.read_cib()?;
    let wanted = |node: &XmlNode| arguments.first().is_none_or(|name| cib.attr(*node, "uname") == Some(name));
    for node in nodes(&cib).into_iter().filter(wanted) {
        print!("{}", cib.write_node(node, Style::PacemakerPretty));
    }
    Ok(())
}

/// Prints the addresses of remote nodes, and the names of the others.
pub(super) fn server(session: &mut Session, arguments: &[String]) -> Result {
    let cib = session.read_cib()?;
    let listed = nodes(&cib).into_iter().filter_map(|node| cib.attr(node, "uname")).map(str::to_owned).collect();
    let names = if arguments.is_empty() { listed } else { named(session, &cib, arguments)? };
    for name in names {
        let connection = super::resource::find(&cib, &name).filter(|&it| cib.attr(it, "type") == Some("remote"));
        let pair = connection.and_then(|it| pairs::named(&cib, it, "instance_attributes", "server").first().copied());
        println!("{}", pair.and_then(|pair| cib.attr(pair, "value")).unwrap_or(&name));
    }
    Ok(())
}

/// `NODE set|delete|show NAME [VALUE]` for a transient attribute.
pub(super) fn status_attribute(session: &mut Session, arguments: &[String]) -> Result {
    let changes = match arguments {
        [_, word, _, _] => word == "set",
        [_, word, _] => word == "delete",
        _ => false,
    };
    if !changes || session.store.source().node().is_none() {
        return on_cib(session, arguments);
    }
    let cib = session.read_cib()?;
    let Some(name) = name_of(&cib, &arguments[0]) else {
        return Err(Error::Tool(format!("crm_attribute: Could not map name={} to a UUID", arguments[0])));
    };
    super::live::transient(session, &name, &arguments[2], arguments.get(3).cloned())
}

/// The names of the nodes that the words stand for. Fails if one does not exist.
fn named(session: &mut Session, cib: &Document, words: &[String]) -> Result<Vec<String>> {
    if words.iter().any(|word| word == "--all") {
        return Ok(nodes(cib).into_iter().filter_map(|node| cib.attr(node, "uname")).map(str::to_owned).collect());
    }
    let here = || vec![super::live::local_name(session)];
    let names = if words.is_empty() { here() } else { words.to_vec() };
    names.iter().map(|name| Ok(name_of(cib, name).ok_or(format!("Node \"{name}\" is not a cluster node"))?)).collect()
}

pub(super) fn standby(session: &mut Session, arguments: &[String]) -> Result {
    if arguments.iter().any(|word| word == "reboot") {
        let words: Vec<String> = arguments.iter().filter(|word| *word != "reboot").cloned().collect();
        return standby_until_reboot(session, &words);
    }
    on_cib(session, arguments)
}

/// Sets standby as a transient attribute, and removes a permanent one, which would outlast it.
fn standby_until_reboot(session: &mut Session, words: &[String]) -> Result {
    if session.store.source().node().is_none() {
        return fail("an attribute until reboot needs a running cluster");
    }
    let mut cib = session.read_cib()?;
    let names = named(session, &cib, words)?;
    let found: Vec<XmlNode> = names.iter().filter_map(|name| find(&cib, name)).collect();
    for node in found {
        pairs::named(&cib, node, "instance_attributes", "standby").into_iter().for_each(|pair| cib.remove(pair));
    }
    names.iter().try_for_each(|name| super::live::transient(session, name, "standby", Some("on".to_owned())))?;
    write_if_changed(session, &mut cib)
}
