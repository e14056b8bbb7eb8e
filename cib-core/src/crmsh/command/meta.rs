//! Commands that set meta attributes where they take effect: `start`, `stop`, `manage`, `unmanage`, `maintenance`
//! [SH-12.1].

use super::{Children, CommandContext, CommandOutput, Level, Outcome};
use crate::cib::pairs;
use crate::crmsh::keyword::Keyword;
use crate::crmsh::working::{Configuration, Object};
use crate::rules::is_true;
use crate::xml::{Document, XmlNode};

pub(super) fn is_verb(verb: &str) -> bool {
    matches!(verb, "start" | "stop" | "manage" | "unmanage" | "maintenance")
}

impl Configuration<'_> {
    /// A command of the level `resource` that crmsh executes on the working copy: `start`, `stop`, `manage`, `unmanage`
    /// and `maintenance`; `None` for others. Names may be patterns and tags.
    pub fn resource_command(
        &mut self,
        verb: &str,
        arguments: &[&str],
        context: &mut CommandContext<'_>,
    ) -> Option<Outcome> {
        let outcome = Outcome::default();
        let (attribute, value) = match verb {
            "start" => ("target-role", "Started"),
            "stop" => ("target-role", "Stopped"),
            "manage" => ("is-managed", "true"),
            "unmanage" => ("is-managed", "false"),
            "maintenance" => match arguments.get(1) {
                None | Some(&("on" | "true")) => ("maintenance", "true"),
                Some(&("off" | "false")) => ("maintenance", "false"),
                Some(_) => {
                    let expected = "resource.maintenance: Expected <resource> [on|off|true|false]";
                    return Some(outcome.error(expected.to_owned()));
                }
            },
            _ => return None,
        };
        if arguments.is_empty() {
            return Some(outcome.error(format!("resource.{verb}: Expected at least one resource as argument")));
        }
        let names = if verb == "maintenance" { &arguments[..1] } else { arguments };
        Some(self.set_effective_meta(names, attribute, value, context, outcome))
    }

    fn set_effective_meta(
        &mut self,
        names: &[&str],
        attribute: &str,
        value: &str,
        context: &mut CommandContext<'_>,
        mut outcome: Outcome,
    ) -> Outcome {
        let mut targets = Vec::new();
        for name in names {
            let found = self.resources_named(name);
            if found.is_empty() {
                return outcome.error(format!("Resource not found: {name}"));
            }
            targets.extend(found);
        }
        for target in targets {
            for member in self.set_one(target, attribute, value, context) {
                let text = format!("{member} stays managed: its own '{attribute}' overrides that of its group");
                outcome.message(Level::Warning, text);
            }
        }
        outcome.output.extend(self.take_messages().into_iter().map(CommandOutput::Message));
        outcome.done()
    }

    /// Resources that a name, a pattern or a tag stands for.
    #[must_use]
    pub fn resources_named(&self, name: &str) -> Vec<Object> {
        let mut found = Vec::new();
        let mut names = vec![name.to_owned()];
        let mut seen = Vec::new();
        while let Some(name) = names.pop() {
            if seen.contains(&name) {
                continue;
            }
            for object in self.select(&[name.as_str()]).objects {
                if object.keyword == Keyword::Tag {
                    let doc = self.document();
                    names.extend(doc.children(object.node).filter_map(|node| doc.id(node)).map(str::to_owned));
                } else if object.keyword.is_resource() && !found.contains(&object) {
                    found.push(object);
                }
            }
            seen.push(name);
        }
        found
    }

    /// Returns the members of a group that stay managed against the new value.
    fn set_one(
        &mut self,
        resource: Object,
        attribute: &str,
        value: &str,
        context: &mut CommandContext<'_>,
    ) -> Vec<String> {
        let in_group = self.container(resource).is_some_and(|holder| holder.keyword == Keyword::Group);
        let target = if resource.keyword == Keyword::Primitive && in_group { resource } else { self.top_of(resource) };
        let clone = matches!(target.keyword, Keyword::Clone | Keyword::Ms);
        let members = self.resource_members(target);
        if clone {
            for member in &members {
                self.change_object(*member, |doc, node| remove_meta(doc, node, attribute));
            }
        }
        let group = members.first().copied().filter(|member| clone && member.keyword == Keyword::Group);
        let group = if target.keyword == Keyword::Group { Some(target) } else { group };
        let children: Vec<Object> = group.map(|group| self.resource_members(group)).unwrap_or_default();
        if context.children != Children::Never {
            for &child in &children {
                self.override_child(child, attribute, context);
            }
        }
        let id = self.object_id(target).to_owned();
        if let Some(other) = conflicting(attribute).filter(|other| has_meta(self.document(), target.node, other)) {
            let question =
                format!("'{attribute}' conflicts with '{other}' attribute. Remove '{other}' for resource {id}");
            if context.asks(&question) {
                self.change_object(target, |doc, node| remove_meta(doc, node, other));
            }
        }
        let set_id = self.free_id(&format!("{id}-meta_attributes"));
        self.change_object(target, |doc, node| {
            drop_empty_sets(doc, node);
            put_meta(doc, node, &set_id, attribute, value);
        });
        let doc = self.document();
        let is_contrary = |pair: XmlNode| is_true(doc.attr(pair, "value")) != is_true(Some(value));
        let stays = |child: &Object| meta_pairs(doc, child.node, attribute).into_iter().any(is_contrary);
        let unmanages = matches!((attribute, value), ("maintenance", "true") | ("is-managed", "false"));
        children.into_iter().filter(|it| unmanages && stays(it)).map(|it| self.object_id(it).to_owned()).collect()
    }

    /// Removes an attribute of a group's member that would override the group's, if the user agrees.
    fn override_child(&mut self, child: Object, attribute: &str, context: &mut CommandContext<'_>) {
        let always = context.children == Children::Always;
        let id = self.object_id(child).to_owned();
        if let Some(other) = conflicting(attribute).filter(|other| has_meta(self.document(), child.node, other)) {
            let question =
                format!("'{attribute}' conflicts with '{other}' attribute. Remove '{other}' for child resource {id}");
            if always || context.asks(&question) {
                self.change_object(child, |doc, node| remove_meta(doc, node, other));
            }
        }
        if has_meta(self.document(), child.node, attribute) {
            let question = format!("Do you want to override '{attribute}' for child resource {id}");
            if always || context.asks(&question) {
                self.change_object(child, |doc, node| {
                    remove_meta(doc, node, attribute);
                    drop_empty_sets(doc, node);
                });
            }
        }
    }
}

fn conflicting(attribute: &str) -> Option<&'static str> {
    match attribute {
        "maintenance" => Some("is-managed"),
        "is-managed" => Some("maintenance"),
        _ => None,
    }
}

fn meta_pairs(doc: &Document, node: XmlNode, name: &str) -> Vec<XmlNode> {
    pairs::named(doc, node, "meta_attributes", name)
}

fn has_meta(doc: &Document, node: XmlNode, name: &str) -> bool {
    !meta_pairs(doc, node, name).is_empty()
}

fn remove_meta(doc: &mut Document, node: XmlNode, name: &str) {
    for pair in meta_pairs(doc, node, name) {
        doc.remove(pair);
    }
}

fn drop_empty_sets(doc: &mut Document, node: XmlNode) {
    let sets: Vec<XmlNode> = doc.children_named(node, "meta_attributes").collect();
    for set in sets {
        if !doc.has_nodes(set) && doc.attr(set, "id-ref").is_none() {
            doc.remove(set);
        }
    }
}

/// Changes the attribute wherever it is, or adds it to every set, or to a new one.
fn put_meta(doc: &mut Document, node: XmlNode, set_id: &str, name: &str, value: &str) {
    let pairs = meta_pairs(doc, node, name);
    if !pairs.is_empty() {
        for pair in pairs {
            doc.set_attr(pair, "value", value);
        }
        return;
    }
    // A set that refers to another one cannot hold pairs.
    let mut sets: Vec<XmlNode> =
        doc.children_named(node, "meta_attributes").filter(|&set| doc.id(set).is_some()).collect();
    if sets.is_empty() {
        sets.push(pairs::set(doc, node, "meta_attributes", set_id));
    }
    for set in sets {
        pairs::add(doc, set, name, value);
    }
}
