//! Reads configurations of Pacemaker of all releases: documents, also from before schema 1.0, and texts of the crm
//! shell [OS-11].

mod constraints;
mod options;
mod resources;
mod successors;

use std::collections::{HashMap, HashSet};

use cib_core::crmsh::{Configuration, Level, Method, NoAgents, Preferences};
use cib_core::xml::{Document, XmlNode};

use super::agents::parse_bool;
use super::error::Error;
use super::model::{self, Notes, Resources};

/// The schema with everything that old texts may contain.
const OLD: &str = "pacemaker-1.2";
/// The schema that the result is written for.
const NEW: &str = "pacemaker-3.9";

/// Loads a text of the crm shell. It may contain prompts and commands that were copied along.
///
/// # Errors
/// The statement that cannot be loaded.
pub(super) fn of_text(text: &str) -> Result<Document, Error> {
    let empty = format!(
        "<cib validate-with=\"{OLD}\" epoch=\"1\" num_updates=\"0\" \
         admin_epoch=\"0\"><configuration><crm_config/><nodes/><resources/><constraints/></configuration>\
         <status/></cib>"
    );
    let mut doc = Document::parse(&empty)?;
    let mut copy = Configuration::new(&doc);
    copy.take_messages();
    let loaded = copy.load_file(&statements(text), Method::Update).map_err(Box::new)?;
    if !loaded {
        let messages = copy.take_messages().into_iter().filter(|message| message.level == Level::Error);
        return Err(Error::Statements(messages.collect()));
    }
    copy.commit(&mut doc);
    Ok(doc)
}

/// Commands that may be between the statements.
const COMMANDS: [&str; 13] =
    ["verify", "commit", "show", "edit", "exit", "quit", "bye", "end", "up", "cd", "configure", "crm", "help"];

/// A line without the prompt and the words that lead to the level `configure`.
fn without_prompt(line: &str) -> &str {
    let line = line.trim_start();
    let line = line
        .split_once('#')
        .filter(|(prompt, _)| prompt.starts_with("crm("))
        .map_or(line, |(_, rest)| rest.trim_start());
    ["crm configure ", "crm -F configure ", "configure "]
        .iter()
        .find_map(|way| line.strip_prefix(way))
        .unwrap_or(line)
        .trim_start()
}

/// The numbers of the lines with commands of other levels, such as `crm resource stop web`.
pub(super) fn commands(text: &str) -> impl Iterator<Item = usize> {
    let is_command = |line: &str| line.starts_with("crm ") && line.split_whitespace().count() > 2;
    (1..).zip(text.lines()).filter(move |(_, line)| is_command(without_prompt(line))).map(|(number, _)| number)
}

/// Removes prompts and the commands of a session from a text.
pub(super) fn statements(text: &str) -> String {
    let mut out = String::new();
    for line in text.lines() {
        let bare = without_prompt(line);
        let is_command = COMMANDS.contains(&bare.split_whitespace().next().unwrap_or_default());
        // A command is replaced by an empty line, so that line numbers stay right.
        out.push_str(if is_command {
            ""
        } else if bare.len() < line.trim_start().len() {
            bare
        } else {
            line
        });
        out.push('\n');
    }
    out
}

/// Names of the cluster's nodes, in their order.
pub(super) fn nodes(doc: &Document) -> Vec<String> {
    let all = doc.path(doc.root(), &["configuration", "nodes"]);
    let nodes = all.into_iter().flat_map(|all| doc.children_named(all, "node"));
    let nodes = nodes.filter(|node| !matches!(doc.attr(*node, "type"), Some("ping" | "remote")));
    nodes.filter_map(|node| doc.attr(node, "uname").or(doc.id(node))).map(str::to_owned).collect()
}

/// Whether a document is from before schema 1.0.
pub(super) fn is_old(doc: &Document) -> bool {
    let schema = doc.attr(doc.root(), "validate-with");
    schema.is_none_or(|schema| schema.starts_with("pacemaker-0") || schema.starts_with("transitional"))
}

/// Converts the resources to today's form. `count` is the number of nodes in the ring, if known.
///
/// # Errors
/// The document has no configuration.
pub(super) fn convert(mut doc: Document, count: Option<usize>, notes: &mut Notes) -> Result<Resources, Error> {
    let root = doc.root();
    let configuration = doc.child(root, "configuration").ok_or(Error::NoConfiguration)?;
    let is_old = is_old(&doc);
    // The messages need the effective values with their ids.
    let names = nodes(&doc);
    flatten(&mut doc, configuration);
    plain_ids(&mut doc, configuration);
    options::node_attributes(&mut doc, configuration, notes);
    let lost = resources::convert(&mut doc, configuration, notes);
    constraints::convert(&mut doc, configuration, notes);
    options::convert(&mut doc, configuration, is_old, count.unwrap_or(names.len()), notes);
    for name in ["nodes", "status"] {
        let section = doc.child(configuration, name).or_else(|| doc.child(root, name));
        section.into_iter().for_each(|section| doc.remove(section));
    }
    doc.append(configuration, "nodes");
    doc.clear_attrs(root);
    doc.set_attr(root, "validate-with", NEW);
    let preferences = Preferences { sort: false, ..Preferences::default() };
    let mut copy = Configuration::with_agents(&doc, &NoAgents, preferences);
    for id in &lost {
        // This also deletes its constraints.
        if !copy.delete(&[id], true) {
            return Err(Error::NoAgent(id.clone()));
        }
    }
    let text = copy.save();
    Ok(Resources { text, homes: homes(&doc, configuration) })
}

/// Moves name/value pairs up one level: before schema 1.0 they were in an element `attributes`.
fn flatten(doc: &mut Document, configuration: XmlNode) {
    let deeper: Vec<XmlNode> = doc.descendants(configuration).filter(|node| doc.name(*node) == "attributes").collect();
    for attributes in deeper {
        let Some(set) = doc.parent(attributes) else { continue };
        for pair in doc.children(attributes).collect::<Vec<_>>() {
            doc.relocate(pair, set, Some(attributes));
        }
        doc.remove(attributes);
    }
}

/// Replaces ids that are no longer valid, also where they are referred to.
fn plain_ids(doc: &mut Document, configuration: XmlNode) {
    let all: Vec<XmlNode> = doc.descendants(configuration).collect();
    let ids: HashSet<String> = all.iter().filter_map(|node| doc.id(*node)).map(str::to_owned).collect();
    let mut renamed: HashMap<String, String> = HashMap::new();
    let mut taken = ids.clone();
    for old in &ids {
        let mut new = model::id(old);
        if new == *old {
            continue;
        }
        while !taken.insert(new.clone()) {
            new.push_str("-2");
        }
        renamed.insert(old.clone(), new);
    }
    for node in all {
        for name in ["id", "rsc", "with-rsc", "first", "then", "from", "to", "id-ref"] {
            // Ids of nodes are numbers, which stay.
            if let Some(new) =
                doc.attr(node, name).and_then(|old| renamed.get(old)).filter(|_| doc.name(node) != "node").cloned()
            {
                doc.set_attr(node, name, &new);
            }
        }
    }
}

/// The node that each resource prefers, for resources with a single preference.
fn homes(doc: &Document, configuration: XmlNode) -> Vec<(String, String)> {
    let constraints = doc.child(configuration, "constraints");
    let all = constraints.into_iter().flat_map(|all| doc.children_named(all, "rsc_location"));
    let mut homes: Vec<(String, String, i64)> = Vec::new();
    for location in all {
        let attr = |name: &str| doc.attr(location, name);
        let (Some(resource), Some(node), Some(score)) = (attr("rsc"), attr("node"), attr("score")) else { continue };
        let score = if score.ends_with("INFINITY") { i64::MAX } else { score.parse().unwrap_or(0) };
        if score <= 0 || attr("score").is_some_and(|score| score.starts_with('-')) {
            continue;
        }
        match homes.iter_mut().find(|(other, ..)| other == resource) {
            Some(home) if home.2 < score => (home.1, home.2) = (node.to_owned(), score),
            Some(_) => {}
            None => homes.push((resource.to_owned(), node.to_owned(), score)),
        }
    }
    homes.into_iter().map(|(resource, node, _)| (resource, node)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The resulting text with each statement on one line, and the notes.
    pub(super) fn converted(doc: Document) -> (String, Vec<String>) {
        let mut notes = Notes::default();
        let text = convert(doc, None, &mut notes).expect("a configuration").text;
        (text.replace(" \\\n\t", " "), notes.subjects())
    }

    pub(super) fn has(text: &str, lines: &[&str]) {
        for line in lines {
            assert!(text.lines().any(|l| l == *line), "{line}\nis not in\n{text}");
        }
    }

    #[test]
    fn a_session_with_its_prompts_is_a_configuration() {
        let text = "crm(live)configure# primitive webip ocf:heartbeat:IPaddr params ip=10.0.0.1\n\
            crm(live)configure# verify\ncrm configure property no-quorum-policy=ignore\n\
            node n1 \\\n\tattributes standby=\"off\"\n\
            node n2 \\\n\tattributes rack=7\n\
            primitive web lsb:nfs\ngroup g webip web\n\
            order o inf: webip web\ncommit\n";
        let (text, notes) = converted(of_text(text).expect("a document"));
        has(
            &text,
            &[
                "primitive webip IPaddr2 params ip=10.0.0.1",
                "primitive web systemd:nfs-server",
                "group g webip web",
                "order o Mandatory: webip web",
            ],
        );
        assert!(!text.contains("quorum"), "{text}");
        assert_eq!(notes, ["lost attributes", "changed no-quorum-policy"]);
    }

    #[test]
    fn load_failures_are_reported() {
        assert!(of_text("primitive\n").is_err());
        let empty = Document::parse("<cib/>").expect("a document");
        assert!(convert(empty, None, &mut Notes::default()).is_err());
    }

    #[test]
    fn ids_with_colons_are_renamed_everywhere() {
        let doc = Document::parse(
            "<cib><configuration><resources><primitive id='1:a' class='lsb' type='x' provider='heartbeat'/></resources>\
             <constraints><rsc_location id='l:1' rsc='1:a'><rule id='r' score='100.0'>\
             <expression id='e' attribute='#uname' operation='eq' value='n1'/></rule></rsc_location></constraints>\
             </configuration></cib>",
        );
        let (text, _) = converted(doc.expect("a document"));
        has(&text, &["primitive r-1-a systemd:x", "location l-1 r-1-a 100: n1"]);
    }
}
