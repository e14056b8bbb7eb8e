//! Lists resources, the configuration of one, and operations [TR-5.1 … TR-5.4, TR-5.7].

use super::super::state::date;
use super::{Call, Subject};
use crate::failure::{Failure, NO_SUCH};
use agents::standard::ExecutionStatus;
use cib_core::xml::{Document, Style, XmlNode as Element};
use policy_core::display::report::{self, execution_status_text, printable};
use policy_core::scheduler::config::constraints;
use policy_core::scheduler::model::{EntryIx, HistoryIx, Kind, Model, ResourceFlags, ResourceIx, Symbol};
use policy_core::scheduler::status::active_range;
use policy_core::scheduler::status::order::sorted;

/// Lists all resources with their state.
pub(super) fn list(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let mut list = call.output.fresh_report();
    let any = report::resource_list(subject.model(), &mut list);
    call.output.report(None, &list);
    if any {
        return Ok(());
    }
    let empty = call.output.element("resources", &[]);
    call.output.text_in(Some(empty), "item", &[], "No resources");
    Err(Failure::silent(NO_SUCH))
}

/// Lists the ids of primitives.
pub(super) fn names(call: &mut Call<'_>, subject: &Subject) -> Result<(), Failure> {
    let m = subject.model();
    let names: Vec<&str> = m.top.iter().flat_map(|&top| m.leaves(top)).map(|r| m.id(r)).collect();
    if names.is_empty() {
        return Err(Failure::aside("NO resources configured\n", NO_SUCH));
    }
    let count = names.len().to_string();
    let list = call.output.element("list", &[("name", "resource names"), ("count", &count)]);
    for name in names {
        call.output.line(&printable(name));
        call.output.text_in(Some(list), "item", &[("name", "resource")], name);
    }
    Ok(())
}

/// Lists resources and colocations in a form for test suites [TR-5.3].
pub(super) fn for_tests(call: &mut Call<'_>, subject: &mut Subject) -> Result<(), Failure> {
    let m = &mut subject.reading.model;
    constraints::unpack(m);
    let or_none = |text: Option<&str>| text.unwrap_or("NA").to_owned();
    for r in m.top.iter().flat_map(|&top| m.family(top)) {
        let text = |symbol: Option<Symbol>| symbol.map(|symbol| m.text(symbol));
        let kind = match m[r].kind() {
            Kind::Primitive => "primitive",
            Kind::Group => "group",
            Kind::Clone => "clone",
            Kind::Bundle => "bundle",
        };
        let node = m.current_node(r).or_else(|| m.locations_of(r, true, false, false).first().copied());
        let words = [
            kind.to_owned(),
            m.id(r).to_owned(),
            m.text(m.history_name(r)).to_owned(),
            or_none(m[r].parent.map(|parent| m.id(parent))),
            or_none(text(m[r].provider)),
            or_none(text(m[r].class)),
            or_none(text(m[r].agent)),
            or_none(node.map(|node| m.node_name(node))),
            u8::from(!m[r].is(ResourceFlags::FENCE_DEVICE)).to_string(),
        ];
        call.output.line(&format!("Resource: {} 0 0x0", words.join(" ")));
    }
    let config = &m.config;
    let section = config.path(config.root(), &["configuration", "constraints"]);
    for c in section.into_iter().flat_map(|section| config.children_named(section, "rsc_colocation")) {
        let words =
            ["id", "rsc", "with-rsc", "score", "rsc-role", "with-rsc-role"].map(|name| or_none(config.attr(c, name)));
        call.output.line(&format!("Constraint rsc_colocation {}", words.join(" ")));
    }
    Ok(())
}

/// Shows the state of a resource and its element, either with its template applied or as it is written.
pub(super) fn configuration(call: &mut Call<'_>, subject: &Subject, expanded: bool) -> Result<(), Failure> {
    let (m, r) = (subject.model(), subject.resource()?);
    let written = || {
        let doc = &subject.reading.document;
        let element = doc.find_id(doc.root(), m.text(m[r].xml_id))?;
        m[r].template.is_some().then_some((doc, element))
    };
    let (doc, element): (&Document, Element) =
        if expanded { None } else { written() }.unwrap_or((&m.config, m[r].element));
    let text = doc.write_node(element, Style::PacemakerPretty);
    let mut status = call.output.fresh_report().plain();
    report::resource_status(m, r, &mut status);
    let parent = call.output.element("resource_config", &[]);
    call.output.report(Some(parent), &status);
    call.output.line(&format!("Resource XML:\n{}", text.trim_end()));
    call.output.document_in(Some(parent), "xml", &text);
    Ok(())
}

/// Lists operations in the order of the status section [TR-5.4].
pub(super) fn operations(call: &mut Call<'_>, subject: &Subject, all: bool) -> Result<(), Failure> {
    let (m, doc) = (subject.model(), &subject.reading.document);
    let wanted = call.args.value("resource");
    let mut list = None;
    for (node, history) in histories(m, doc) {
        let offline = !m[node].online() && !m.options.fencing_enabled;
        if offline || subject.node.is_some_and(|wanted| wanted != node) {
            continue;
        }
        if wanted.is_some_and(|wanted| m.text(m[history].id) != wanted) {
            continue;
        }
        let entries = sorted(m, history);
        let shown = if all { &entries[..] } else { active_range(m, &entries) };
        let resource = m.resource(m[history].id);
        for &entry in shown {
            let list = *list.get_or_insert_with(|| call.output.element("operations", &[]));
            operation(call, subject, resource, (m.node_name(node), entry), list);
        }
    }
    Ok(())
}

/// Nodes with their histories, in document order.
fn histories(m: &Model, doc: &Document) -> Vec<(policy_core::scheduler::model::NodeIx, HistoryIx)> {
    let status = doc.path(doc.root(), &["status"]);
    let states = status.into_iter().flat_map(|status| doc.children_named(status, "node_state"));
    let node = |state| {
        let by_name = doc.attr(state, "uname").and_then(|name| m.node(name));
        by_name.or_else(|| doc.id(state).and_then(|id| m.node_by_id(id)))
    };
    states.filter_map(node).flat_map(|node| m[node].histories.iter().map(move |&history| (node, history))).collect()
}

fn operation(
    call: &mut Call<'_>,
    subject: &Subject,
    resource: Option<ResourceIx>,
    (node, entry): (&str, EntryIx),
    list: Element,
) {
    let (m, doc) = (subject.model(), &subject.reading.document);
    let entry = &m[entry];
    let key = entry.key.or(entry.id).map_or("", |key| m.text(key));
    let (number, rc) = (entry.call_id.to_string(), entry.rc.unwrap_or(0).to_string());
    let status = execution_status_text(entry.status.unwrap_or(0));
    let (change, exec) = (entry.last_change.map(date), doc.attr(entry.element, "exec-time").unwrap_or("0"));
    let state = resource.map_or_else(|| "Unknown resource".to_owned(), |r| report::resource_line(m, r));
    let state = if resource.is_some() { state } else { format!("{state} {}", m.text(m[entry.history].id)) };
    let when = change.as_ref().map(|change| format!(", last-rc-change='{change}', exec={exec}ms")).unwrap_or_default();
    // Agents compare the last word.
    let word = ExecutionStatus::from_code(entry.status.unwrap_or(0)).map_or(status, ExecutionStatus::script_text);
    let line = format!("{state}: {key} (node={node}, call={number}, rc={rc}{when}): {word}");
    call.output.line(&printable(&line));
    let name = resource.map(|r| report::displayed_id(m, r));
    let agent = resource.map(|r| {
        let text = |symbol: Option<Symbol>| symbol.map_or("", |symbol| m.text(symbol));
        format!("{}:{}:{}", text(m[r].class), text(m[r].provider), text(m[r].agent))
    });
    let attributes = [
        ("op", Some(key)),
        ("node", Some(node)),
        ("call", Some(&number)),
        ("rc", Some(&rc)),
        ("status", Some(status)),
        ("rsc", name),
        ("agent", agent.as_deref()),
        ("last-rc-change", change.as_deref()),
        ("exec-time", change.is_some().then_some(exec)),
    ];
    let attributes: Vec<(&str, &str)> =
        attributes.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    call.output.element_in(list, "operation", &attributes);
}
