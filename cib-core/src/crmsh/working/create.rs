//! Creating and merging objects [SH-7.3].

use super::{Configuration, Object};
use crate::crmsh::equal::same_rules;
use crate::crmsh::ids::{Taken, assign_below};
use crate::crmsh::keyword::Keyword;
use crate::crmsh::message::CrmError;
use crate::crmsh::parse::{Origin, Statement, is_object_id, parse_line, parse_tokens};
use crate::crmsh::text::{Line, Token};
use crate::rules::parse_milliseconds;
use crate::xml::{Document, XmlNode};

/// A command that failed; its messages say why.
pub(super) struct Failed;

impl Configuration<'_> {
    /// Executes one typed statement, such as `primitive p Dummy`.
    ///
    /// Returns whether it succeeded; if not, messages say why.
    pub fn execute(&mut self, text: &str) -> bool {
        let mut messages = Vec::new();
        let parsed = parse_line(&Line::typed(text), Origin::Typed, &self.dialect(), &mut messages);
        self.messages.append(&mut messages);
        self.create_typed(parsed, text)
    }

    fn create_typed(&mut self, parsed: Result<Statement, Box<CrmError>>, text: &str) -> bool {
        match parsed {
            Ok(mut statement) => {
                statement.line = 0;
                self.use_existing_defaults(&mut statement, text);
                let hidden = self.reveal(&mut statement);
                let whole = hidden.is_empty();
                self.messages.extend(hidden);
                whole && self.create(&statement)
            }
            Err(error) => {
                self.messages.extend(error.messages(false));
                false
            }
        }
    }

    /// Executes one typed statement that is already split into words.
    pub fn execute_words(&mut self, words: &[String]) -> bool {
        let mut line = String::new();
        let mut tokens = Vec::new();
        for word in words {
            if !line.is_empty() {
                line.push(' ');
            }
            tokens.push(Token { text: word.clone(), offset: line.len() });
            line.push_str(word);
        }
        let mut messages = Vec::new();
        let parsed = parse_tokens(&Line::typed(&line), tokens, Origin::Typed, &self.dialect(), &mut messages);
        self.messages.append(&mut messages);
        self.create_typed(parsed, &line)
    }

    /// Creates the object of a statement, or merges it into the one there is.
    pub fn create(&mut self, statement: &Statement) -> bool {
        self.enter(statement).is_ok()
    }

    pub(super) fn enter(&mut self, statement: &Statement) -> Result<Object, Failed> {
        let keyword = statement.keyword;
        if keyword == Keyword::Monitor {
            return self.add_monitor(statement);
        }
        if keyword.is_property_set() {
            return self.merge_set(statement);
        }
        let element = &statement.element;
        if keyword == Keyword::Node {
            let uname = element.attr(element.root(), "uname").unwrap_or_default();
            if let Some(node) = self.find_node(statement.id()).or_else(|| self.find_node(uname)) {
                return Ok(self.merge_node(node, statement));
            }
        } else if let Some(found) = self.find_other(statement.id()) {
            self.error(format!(
                "Cannot create {} with ID '{}': Found existing {} with same ID.",
                keyword.word(),
                statement.id(),
                found.keyword.word()
            ));
            return Err(Failed);
        }
        self.insert_new(statement)
    }

    fn insert_new(&mut self, statement: &Statement) -> Result<Object, Failed> {
        let keyword = statement.keyword;
        self.check_members(statement, None)?;
        let mut statement = statement.clone();
        let ids = self.complete(&mut statement, None);
        let section = self.section(keyword.section());
        let node = self.doc.copy(section, &statement.element, statement.element.root());
        let object = Object { keyword, node };
        self.taken.extend(ids);
        self.add_comments(node, &statement.comments);
        self.adopt(object);
        self.register(object);
        if object.keyword.is_container() {
            self.redirect_constraints(object);
        }
        self.finish(object);
        Ok(object)
    }

    /// The steps after every creation or change of an object.
    pub(super) fn finish(&mut self, object: Object) {
        self.resolve_references(object.node);
        self.rename_parameters(object);
        self.mark_changed(object);
        self.test_round_trip(object);
    }

    /// Merges a property set or defaults, creating the set where there is none.
    pub(super) fn merge_set(&mut self, statement: &Statement) -> Result<Object, Failed> {
        let keyword = statement.keyword;
        let mut statement = statement.clone();
        if let Some(id) = self.separate_set(&statement) {
            let root = statement.element.root();
            statement.element.set_attr(root, "id", &id);
        }
        let element = &statement.element;
        let id = element.attr(element.root(), "id-ref").unwrap_or(statement.id()).to_owned();
        let object = match self.find_other(&id) {
            Some(object) if object.keyword == keyword => object,
            Some(found) => {
                self.error(format!(
                    "Cannot create {} with ID '{id}': Found existing {} with same ID.",
                    keyword.word(),
                    found.keyword.word()
                ));
                return Err(Failed);
            }
            None => {
                if !is_object_id(&id) {
                    self.error(format!("{id}: invalid object id"));
                    return Err(Failed);
                }
                let section = self.section(keyword.section());
                let node = self.doc.append_with(section, keyword.element(), &[("id", &id)]);
                let object = Object { keyword, node };
                self.register(object);
                object
            }
        };
        let ids = self.complete(&mut statement, Some(object));
        self.taken.extend(ids);
        self.merge_pairs(object.node, &statement.element, statement.element.root());
        self.remove_overrides(object, &statement.element);
        self.add_comments(object.node, &statement.comments);
        self.finish(object);
        Ok(object)
    }

    /// Directs defaults to the only set without a rule, whatever its id, unless their `text` names a set [SH-4.14].
    pub(super) fn use_existing_defaults(&self, statement: &mut Statement, text: &str) {
        let (keyword, root) = (statement.keyword, statement.element.root());
        let is_defaults = matches!(keyword, Keyword::RscDefaults | Keyword::OpDefaults);
        // The parser gives the usual id to a statement that has none.
        let is_unnamed = |usual| statement.id() == usual && !text.contains(usual);
        if !is_defaults
            || !keyword.default_id().is_some_and(is_unnamed)
            || statement.element.child(root, "rule").is_some()
        {
            return;
        }
        let mut sets = self.objects_of(keyword).filter(|set| self.doc.child(set.node, "rule").is_none());
        if let (Some(id), None) = (sets.next().and_then(|set| self.doc.id(set.node)), sets.next()) {
            statement.element.set_attr(root, "id", id);
        }
    }

    /// The set for values that must not go into the usual one. A rule applies to its whole set, so values with other
    /// rules than the present ones need a set of their own. (crmsh 4.4.1 adds them all the same, and the earlier values
    /// are then lost whenever the new rule does not hold.)
    fn separate_set(&self, statement: &Statement) -> Option<String> {
        let (keyword, element) = (statement.keyword, &statement.element);
        let usual = keyword.default_id().filter(|id| element.id(element.root()) == Some(id))?;
        let old = self.find_other(usual).filter(|old| self.doc.child(old.node, "nvpair").is_some())?;
        let same = |set: &Object| same_rules((&self.doc, set.node), (element, element.root()));
        if same(&old) {
            return None;
        }
        let known = self.objects_of(keyword).find(same).map(|set| self.object_id(set).to_owned());
        known.or_else(|| Some(self.free_id(usual)))
    }

    /// Merges pairs by name and rules by id; new ones are appended.
    fn merge_pairs(&mut self, set: XmlNode, new: &Document, from: XmlNode) {
        for child in new.children(from) {
            let (name, value) = (new.attr(child, "name"), new.attr(child, "value"));
            match (new.name(child), name, value) {
                ("nvpair", Some(name), Some(value)) => {
                    let old =
                        self.doc.children_named(set, "nvpair").find(|pair| self.doc.attr(*pair, "name") == Some(name));
                    match old {
                        Some(pair) => self.doc.set_attr(pair, "value", value),
                        None => {
                            self.doc.copy(set, new, child);
                        }
                    }
                }
                ("nvpair", ..) => {
                    self.doc.copy(set, new, child);
                }
                _ => {
                    let old = self
                        .doc
                        .children(set)
                        .find(|old| new.id(child).is_some() && self.doc.id(*old) == new.id(child));
                    let next = self.doc.children(set).find(|node| self.doc.name(*node) == "nvpair");
                    self.doc.copy_before(set, old.or(next), new, child);
                    if let Some(old) = old {
                        self.doc.remove(old);
                    }
                }
            }
        }
    }

    /// Merges a statement into a node: new sets are added, and pairs of the others are merged by name.
    fn merge_node(&mut self, node: Object, statement: &Statement) -> Object {
        let mut statement = statement.clone();
        let ids = self.complete(&mut statement, Some(node));
        self.taken.extend(ids);
        let new = &statement.element;
        for set in new.children(new.root()) {
            match self.doc.child(node.node, new.name(set)) {
                Some(old) => self.merge_pairs(old, new, set),
                None => {
                    self.doc.copy(node.node, new, set);
                }
            }
        }
        self.finish(node);
        node
    }

    /// Adds an operation to a primitive [SH-4.16].
    fn add_monitor(&mut self, statement: &Statement) -> Result<Object, Failed> {
        let id = statement.target.as_deref().unwrap_or_default();
        let op = &statement.element;
        let interval = op.attr(op.root(), "interval").unwrap_or_default();
        let object = match self.find_other(id) {
            None => Err(format!("object {id} does not exist")),
            Some(object) if object.keyword != Keyword::Primitive => Err(format!("{id} is not a primitive")),
            Some(object) if self.has_monitor(object.node, interval) => {
                Err(format!("{id} already has a monitor op with interval {interval}"))
            }
            Some(object) => Ok(object),
        };
        let object = match object {
            Ok(object) => object,
            Err(text) => {
                self.error(text);
                return Err(Failed);
            }
        };
        let operations = match self.doc.child(object.node, "operations") {
            Some(operations) => operations,
            None => self.doc.append(object.node, "operations"),
        };
        let node = self.doc.copy(operations, op, op.root());
        let prefix = self.doc.id(operations).unwrap_or(id).to_owned();
        let mut taken = Taken::new(&self.taken);
        assign_below(&mut self.doc, node, &prefix, &mut taken);
        let since = taken.since;
        self.taken.extend(since);
        self.finish(object);
        Ok(object)
    }

    /// Whether a primitive has a monitor with the same interval.
    fn has_monitor(&self, primitive: XmlNode, interval: &str) -> bool {
        let wanted = parse_milliseconds(interval).ok();
        let operations = self.doc.children_named(primitive, "operations");
        let mut ops = operations.flat_map(|node| self.doc.children_named(node, "op"));
        ops.any(|op| {
            self.doc.attr(op, "name") == Some("monitor")
                && self.doc.attr(op, "interval").and_then(|own| parse_milliseconds(own).ok()) == wanted
        })
    }

    /// Renames parameters with hyphens that the agent knows with underscores [SH-7.7].
    fn rename_parameters(&mut self, object: Object) {
        if !matches!(object.keyword, Keyword::Primitive | Keyword::Template) {
            return;
        }
        let sets: Vec<XmlNode> = self.doc.children_named(object.node, "instance_attributes").collect();
        let pairs: Vec<XmlNode> = sets.into_iter().flat_map(|set| self.doc.children_named(set, "nvpair")).collect();
        let dashed = |pair: &XmlNode| self.doc.attr(*pair, "name").is_some_and(|name| name.contains('-'));
        let pairs: Vec<XmlNode> = pairs.into_iter().filter(dashed).collect();
        if pairs.is_empty() {
            return;
        }
        let meta = self.agent_meta_data(object.node);
        // Every fence device has the fencer's own parameters, whether its agent is installed here or not.
        let fences = self.agent_of(object.node).is_some_and(|node| self.doc.attr(node, "class") == Some("stonith"));
        let knows = |name: &str| {
            let of_agent = meta.iter().flat_map(|meta| &meta.parameters).any(|parameter| parameter.name == name);
            of_agent || fences && name.starts_with("pcmk_")
        };
        for pair in pairs {
            let name = self.doc.attr(pair, "name").unwrap_or_default();
            let renamed = name.replace('-', "_");
            if !knows(name) && knows(&renamed) {
                self.doc.set_attr(pair, "name", &renamed);
            }
        }
    }

    /// The element that names the agent of a primitive or template: itself, or the primitive's template.
    fn agent_of(&self, node: XmlNode) -> Option<XmlNode> {
        let Some(template) = self.doc.attr(node, "template") else { return Some(node) };
        Some(self.find_other(template).filter(|object| object.keyword == Keyword::Template)?.node)
    }

    /// Meta-data of the agent of a primitive, its template, or a template.
    pub(super) fn agent_meta_data(&self, node: XmlNode) -> Option<crate::crmsh::dialect::AgentMetaData> {
        let node = self.agent_of(node)?;
        let class = self.doc.attr(node, "class")?;
        self.agents.meta_data(class, self.doc.attr(node, "provider"), self.doc.attr(node, "type")?)
    }
}
