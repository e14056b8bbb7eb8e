//! Tracing of resource agents [SH-12.5].

use cib_core::cib::pairs;
use cib_core::crmsh::{Keyword, Object};
use cib_core::xml::{Document, XmlNode};

use super::error::{Result, fail};
use super::session::Session;

/// The arguments of `trace` and `untrace`.
struct Request {
    operation: Option<String>,
    interval: Option<String>,
    folder: Option<String>,
}

impl Request {
    /// Reads the arguments, whose form shows what each is.
    fn of(words: &[String]) -> Request {
        let mut request = Request { operation: None, interval: None, folder: None };
        for word in words {
            if word.starts_with('/') {
                request.folder = Some(word.clone());
            } else if word.starts_with(|c: char| c.is_ascii_digit()) {
                request.interval = Some(word.clone());
            } else {
                request.operation = Some(word.clone());
            }
        }
        if request.operation.as_deref() == Some("probe") {
            request.operation = Some("monitor".to_owned());
            request.interval = Some("0".to_owned());
        }
        request
    }
}

fn primitive(session: &mut Session, id: &str) -> Result<Object> {
    let object = session.open_copy()?.find(id).ok_or_else(|| format!("resource {id} does not exist"))?;
    if object.keyword != Keyword::Primitive {
        return fail(format!("element {id} is not a primitive resource"));
    }
    Ok(object)
}

fn operations(doc: &Document, node: XmlNode) -> Vec<XmlNode> {
    doc.children_named(node, "operations").flat_map(|operations| doc.children_named(operations, "op")).collect()
}

fn zero(interval: &str) -> bool {
    interval.trim_start_matches('0').trim_start_matches(|c: char| c.is_ascii_alphabetic()).is_empty()
}

pub(super) fn trace(session: &mut Session, arguments: &[String]) -> Result {
    let id = &arguments[0];
    let request = Request::of(&arguments[1..]);
    let pending = session.has_changes();
    let object = primitive(session, id)?;
    let doc = session.copy().document();
    let ops = operations(doc, object.node);
    let named = |name: &str| ops.iter().copied().filter(|op| doc.attr(*op, "name") == Some(name)).collect::<Vec<_>>();
    let mut wanted = Vec::new();
    let mut missing: Vec<&str> = Vec::new();
    match (request.operation.as_deref(), request.interval.as_deref()) {
        (None, _) => {
            wanted.extend(&ops);
            let mut names = vec!["start", "stop"];
            let promotable = session.copy().container(object).is_some();
            let top = session.copy().top_of(object);
            if promotable && session.copy().is_promotable(top) {
                names.extend(["promote", "demote"]);
            }
            let doc = session.copy().document();
            missing.extend(names.into_iter().filter(|name| !ops.iter().any(|op| doc.attr(*op, "name") == Some(name))));
        }
        (Some("monitor"), Some("0")) => {
            wanted.extend(named("monitor").into_iter().filter(|op| doc.attr(*op, "interval").is_some_and(zero)));
            missing.extend(wanted.is_empty().then_some("monitor"));
        }
        (Some(name), Some(interval)) => {
            wanted.extend(named(name).into_iter().filter(|op| doc.attr(*op, "interval") == Some(interval)));
            if wanted.is_empty() {
                return fail(format!("No {name} operation with interval {interval} configured for {id}"));
            }
        }
        (Some(name), None) => {
            wanted.extend(named(name));
            if wanted.is_empty() && name == "monitor" {
                return fail(format!("No monitor operation configured for {id}"));
            }
            if wanted.is_empty() {
                missing.push(name);
            }
        }
    }
    let added: Vec<XmlNode> = missing
        .iter()
        .map(|name| session.copy().add_operation(object, id, &[("name", name), ("interval", "0")]))
        .collect();
    let folder = request.folder.as_deref();
    session.with_copy(|copy| {
        copy.with_document(|doc| {
            for op in wanted.into_iter().chain(added) {
                put_trace(doc, op, folder);
            }
        });
    });
    let agent = session.copy().document().attr(object.node, "type").unwrap_or_default().to_owned();
    let place = request.operation.as_ref().map(|operation| format!(":{operation}")).unwrap_or_default();
    if !pending {
        session.write_copy()?;
    }
    let root = folder.unwrap_or("/var/lib/heartbeat");
    session.inform(&format!("Trace for {id}{place} is written to {root}/trace_ra/{agent}"));
    match request.operation.as_deref() {
        None | Some("monitor") => session.inform(&format!("Trace set, restart {id} to trace non-monitor operations")),
        Some(operation) => session.inform(&format!("Trace set, restart {id} to trace the {operation} operation")),
    }
    Ok(())
}

fn put_trace(doc: &mut Document, op: XmlNode, folder: Option<&str>) {
    let first = doc.child(op, "instance_attributes").and_then(|set| doc.id(set));
    let set = first.map_or_else(|| format!("{}-instance_attributes", doc.id(op).unwrap_or_default()), str::to_owned);
    for (name, value) in [("trace_ra", "1")].into_iter().chain(folder.map(|folder| ("trace_dir", folder))) {
        pairs::put(doc, op, "instance_attributes", &set, name, value);
    }
}

pub(super) fn untrace(session: &mut Session, arguments: &[String]) -> Result {
    let id = &arguments[0];
    let request = Request::of(&arguments[1..]);
    let pending = session.has_changes();
    let object = primitive(session, id)?;
    let doc = session.copy().document();
    let mut ops = operations(doc, object.node);
    if let Some(name) = request.operation.as_deref() {
        ops.retain(|op| doc.attr(*op, "name") == Some(name));
        if ops.is_empty() {
            return fail(format!("Operation {name} not found in {id}"));
        }
        if let Some(interval) = request.interval.as_deref() {
            ops.retain(|op| doc.attr(*op, "interval") == Some(interval));
            if ops.is_empty() {
                return fail(format!("Operation {name} with interval {interval} not found in {id}"));
            }
        }
    }
    session.with_copy(|copy| copy.with_document(|doc| ops.into_iter().for_each(|op| remove_trace(doc, op))));
    if !pending {
        session.write_copy()?;
    }
    let what = request.operation.map(|name| format!(" for operation {name}")).unwrap_or_default();
    session.inform(&format!("Stop tracing {id}{what}"));
    Ok(())
}

/// Removes the attributes, and elements that become empty.
fn remove_trace(doc: &mut Document, op: XmlNode) {
    let sets: Vec<XmlNode> = doc.children_named(op, "instance_attributes").collect();
    for set in sets {
        let pairs: Vec<XmlNode> = doc
            .children_named(set, "nvpair")
            .filter(|pair| matches!(doc.attr(*pair, "name"), Some("trace_ra" | "trace_dir")))
            .collect();
        pairs.into_iter().for_each(|pair| doc.remove(pair));
        if !doc.has_nodes(set) {
            doc.remove(set);
        }
    }
    let bare = !doc.has_nodes(op)
        && doc.attrs(op).all(|(name, value)| matches!(name, "id" | "name") || (name == "interval" && zero(value)));
    let operations = doc.parent(op);
    if bare {
        doc.remove(op);
        if let Some(operations) = operations.filter(|operations| !doc.has_nodes(*operations)) {
            doc.remove(operations);
        }
    }
}
