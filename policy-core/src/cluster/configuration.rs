//! Writes resources and constraints, through the statements of `crm configure`.

use super::declaration::{Call, Declaration, Edit, Object};
use super::error::require;
use super::memory::Memory;
use super::names::{Names, clone_around, within};
use super::settings::Sets;
use super::{ClusterError, INFINITY, Origin, monitors, promotion, removal};
use crate::display::simulate::CLASSES;
use cib_core::cib::pairs;
use cib_core::crmsh::{self, Configuration, ConfigureError, Level};
use cib_core::rules::is_true;
use cib_core::xml::sanitize_id;
use cib_core::{Document, XmlNode};
use std::collections::BTreeSet;
use std::time::Duration;

/// Adds the declarations to a CIB. Between two edits, each comes after those that it refers to.
pub(super) fn write(cib: &mut Document, calls: &[Call], origin: Origin, now: i64) -> Result<(), ClusterError> {
    for part in calls.split_inclusive(|call| matches!(call, Call::Declaration(Declaration::Edit(_)))) {
        let (mut objects, mut monitors, mut values, mut last) = (Vec::new(), Vec::new(), Vec::new(), None);
        for call in part {
            match call {
                Call::Declaration(Declaration::Object(object)) => objects.push(object),
                Call::Declaration(Declaration::Monitor { service, every, promoted }) => {
                    monitors.push((service, *every, *promoted));
                }
                Call::Declaration(Declaration::Setting(setting)) => values.push(setting),
                Call::Declaration(Declaration::Edit(edit)) => last = Some(edit),
                Call::Fact(_) => {}
            }
        }
        create(cib, objects.clone())?;
        if !(objects.is_empty() && monitors.is_empty() && values.is_empty()) {
            let mut sets = Sets::new(cib);
            monitors.iter().try_for_each(|&(service, every, promoted)| sets.monitor(service, every, promoted))?;
            monitors.iter().try_for_each(|(service, ..)| sets.check_monitors(service))?;
            let declared = monitored_services(sets.cib, &sets.names, &objects);
            declared.iter().for_each(|service| sets.add_default_monitors(service, None));
            sets.write_all(&values)?;
            // A setting may have made a clone promotable.
            declared.iter().for_each(|service| sets.add_default_monitors(service, None));
        }
        last.map_or(Ok(()), |last| edit(cib, last, origin, now))?;
    }
    Ok(())
}

/// The services that need a monitor in each role: the declared ones, those with a default monitor, and those with any
/// monitor that are declared promotable.
fn monitored_services(cib: &Document, names: &Names, objects: &[&Object]) -> Vec<String> {
    let mut services = monitors::services_with_default(cib);
    for object in objects {
        match object {
            Object::Service { name, .. } => services.push(name.clone()),
            Object::Clone { of, promotable: true, .. } => {
                let inside = names.resource(of).into_iter().flat_map(|top| [top].into_iter().chain(cib.children(top)));
                services.extend(
                    inside.filter(|&n| monitors::is_monitored(cib, n)).filter_map(|n| cib.id(n)).map(Into::into),
                );
            }
            _ => {}
        }
    }
    services
}

pub(super) fn score_text(score: i32) -> String {
    cib_core::rules::Score::from(score).to_string()
}

pub(super) fn duration_text(duration: Duration) -> String {
    match duration.subsec_millis() {
        0 => format!("{}s", duration.as_secs()),
        _ => format!("{}ms", duration.as_millis()),
    }
}

fn create(cib: &mut Document, mut objects: Vec<&Object>) -> Result<(), ClusterError> {
    if objects.is_empty() {
        return Ok(());
    }
    objects.sort_by_key(|object| object.rank());
    let mut shell = Shell::new(cib);
    for rank in objects.chunk_by(|a, b| a.rank() == b.rank()) {
        shell.names = Names::of(shell.copy.document());
        rank.iter().try_for_each(|object| shell.create(object))?;
    }
    shell.copy.commit(cib);
    Ok(())
}

pub(super) fn edit(cib: &mut Document, edit: &Edit, origin: Origin, now: i64) -> Result<(), ClusterError> {
    let before = cib.clone();
    match edit {
        Edit::Text(text) => configure(cib, text)?,
        Edit::Remove(name) => {
            let node = within(cib, "nodes").find(|&n| cib.attr(n, "uname") == Some(name));
            // The shell would take a number for the id of another node.
            if let Some(node) = node.filter(|_| name.parse::<u32>().is_ok()) {
                cib.remove(node);
            } else {
                let mut shell = Shell::new(cib);
                if !shell.copy.delete(&[name], false) {
                    let is_repeated = shell.copy.find(name).is_none() && Memory::read(cib)?.was_removed(name);
                    return if is_repeated { Ok(()) } else { Err(shell.names.no_resource(name)) };
                }
                shell.copy.commit(cib);
            }
        }
        Edit::Forget(service) => promotion::forget(cib, service, origin)?,
        Edit::Clear { resource, node } => {
            let names = Names::of(cib);
            names.node(node)?;
            let clone = clone_around(cib, names.resource(resource)?).and_then(|clone| cib.id(clone));
            let concerned = within(cib, "constraints").filter(|&n| {
                cib.attr(n, "rsc").is_some_and(|named| named == resource || Some(named) == clone)
                    && cib.attr(n, "node").is_some_and(|named| named.eq_ignore_ascii_case(node))
            });
            concerned.collect::<Vec<_>>().into_iter().for_each(|location| cib.remove(location));
        }
    }
    removal::retire_nodes(before, cib, origin, now)
}

/// Applies a text. The monitors that it adds replace the default ones.
fn configure(cib: &mut Document, text: &str) -> Result<(), ClusterError> {
    let services = if text.contains("monitor") { monitors::services_with_default(cib) } else { Vec::new() };
    if services.is_empty() {
        return Ok(crmsh::configure(cib, text).map(drop)?);
    }
    let names = Names::of(cib);
    let timeouts = Vec::from_iter(services.iter().map(|it| monitors::remove_defaults(cib, names.resource(it).ok()?)));
    crmsh::configure(cib, text)?;
    let mut sets = Sets::new(cib);
    services.iter().zip(timeouts).for_each(|(service, timeout)| sets.add_default_monitors(service, timeout.as_deref()));
    Ok(())
}

/// The agent of a primitive, as `crm configure` shows it in full.
fn agent_of(cib: &Document, primitive: XmlNode) -> String {
    Vec::from_iter(["class", "provider", "type"].into_iter().filter_map(|name| cib.attr(primitive, name))).join(":")
}

struct Shell {
    copy: Configuration<'static>,
    names: Names,
    /// The ids of the constraints, in lower case and as they are.
    constraints: BTreeSet<(String, String)>,
}

impl Shell {
    fn new(cib: &Document) -> Shell {
        let mut copy = Configuration::new(cib);
        copy.take_messages();
        let ids = within(cib, "constraints").filter_map(|n| cib.id(n));
        let constraints = ids.map(|id| (id.to_ascii_lowercase(), id.to_owned())).collect();
        Shell { names: Names::of(copy.document()), copy, constraints }
    }

    fn create(&mut self, object: &Object) -> Result<(), ClusterError> {
        let points = |score: &i32| format!("{}:", score_text(*score));
        let qualified = |name: String, promoted: &bool, word| if *promoted { format!("{name}:{word}") } else { name };
        if let Object::Service { name, .. } | Object::Group { name, .. } | Object::Clone { name, .. } = object {
            let needed = "a valid name of a resource: `policy_core::encode_name` makes one from any text";
            require(!name.is_empty() && sanitize_id(name) == *name, name, needed)?;
        }
        match object {
            Object::Service { name, agent } => self.service(name, agent),
            Object::Group { name, members } => self.group(name, members),
            Object::Clone { name, of, promotable } => self.clone_of(name, of, *promotable),
            Object::Location { resource, node, score, promoted } => {
                self.names.node(node)?;
                let resource = self.subject(resource, *promoted)?;
                let relation = if *score <= -INFINITY { "not-on" } else { "on" };
                let wanted = format!("{}-{relation}-{node}", qualified(resource.clone(), promoted, "promoted"));
                let Some(id) = self.id(&wanted, [("rsc", &resource), ("node", node)], Some(*score)) else {
                    return Ok(());
                };
                let role = promoted.then_some("role=Promoted");
                self.run(["location", &id, &resource].into_iter().chain(role).chain([points(score).as_str(), node]))
            }
            Object::Colocation { resource, with, score, promoted } => {
                let (resource, with) = self.subjects(resource, with, *promoted)?;
                let primary = qualified(with.clone(), promoted, "Promoted");
                let id = self.id(
                    &format!("{resource}-with-{primary}"),
                    [("rsc", &resource), ("with-rsc", &with)],
                    Some(*score),
                );
                let Some(id) = id else { return Ok(()) };
                self.run(["colocation", &id, &points(score), &resource, &primary])
            }
            Object::Order { first, then, promoted } => {
                let (then, first) = self.subjects(then, first, *promoted)?;
                let action = qualified(first.clone(), promoted, "promote");
                let id = self.id(&format!("{then}-after-{action}"), [("then", &then), ("first", &first)], None);
                let Some(id) = id else { return Ok(()) };
                self.run(["order", &id, "Mandatory:", &action, &qualified(then, promoted, "start")])
            }
        }
    }

    /// The resource with this name, if there is one. Nothing else may have the name.
    fn existing(&self, name: &str, kind: &str) -> Result<Option<XmlNode>, ClusterError> {
        let cib = self.copy.document();
        match self
            .copy
            .find_resource(name)
            .or_else(|| self.copy.find(name))
            .map(|it| it.node)
            .filter(|&n| cib.name(n) != "node")
        {
            Some(other) if cib.name(other) != kind => {
                let owner = format!("a {}", cib.name(other).replace("primitive", "service").replace("rsc_", ""));
                Err(ClusterError::NameTaken { name: name.into(), owner })
            }
            found => Ok(found),
        }
    }

    fn service(&mut self, name: &str, agent: &str) -> Result<(), ClusterError> {
        let invalid = || ClusterError::InvalidAgent { service: name.into(), agent: agent.into() };
        let Some(old) = self.existing(name, "primitive")? else {
            self.run(["primitive", name, agent]).map_err(|_| invalid())?;
            let class = self.copy.find_resource(name).and_then(|new| self.copy.document().attr(new.node, "class"));
            return if class.is_some_and(|class| CLASSES.contains(&class)) { Ok(()) } else { Err(invalid()) };
        };
        let old = agent_of(self.copy.document(), old);
        if old != agent {
            // The shell completes short names such as `Dummy`.
            let mut alone = Shell::new(&cib_core::cib::empty(None, 1));
            alone.run(["primitive", name, agent]).map_err(|_| invalid())?;
            if alone.copy.find(name).is_none_or(|new| agent_of(alone.copy.document(), new.node) != old) {
                return Err(ClusterError::NameTaken {
                    name: name.into(),
                    owner: format!("a service with the agent {old}"),
                });
            }
        }
        Ok(())
    }

    /// The element of a resource that is of one of these kinds, and in no other container than `name`.
    fn member(&self, resource: &str, name: &str, kinds: &[&str]) -> Result<XmlNode, ClusterError> {
        let (cib, element) = (self.copy.document(), self.names.resource(resource)?);
        let needed = if kinds.contains(&"group") { "a service or a group" } else { "a single service" };
        require(kinds.contains(&cib.name(element)), resource, needed)?;
        match cib.parent(element).and_then(|parent| cib.id(parent)).filter(|&container| container != name) {
            Some(container) => {
                Err(ClusterError::AlreadyContained { resource: resource.into(), container: container.into() })
            }
            None => Ok(element),
        }
    }

    fn group(&mut self, name: &str, members: &[String]) -> Result<(), ClusterError> {
        let elements: Vec<_> =
            members.iter().map(|it| self.member(it, name, &["primitive"])).collect::<Result<_, _>>()?;
        let is_list = !members.is_empty() && BTreeSet::from_iter(members).len() == members.len();
        require(is_list, name, "a group of one or more different services")?;
        let Some(group) = self.existing(name, "group")? else {
            return self.run(["group", name].into_iter().chain(members.iter().map(String::as_str)));
        };
        let old = Vec::from_iter(self.copy.document().children_named(group, "primitive"));
        if old != elements {
            self.copy.with_document(|cib| {
                let resources = super::settings::section(cib, "resources");
                old.into_iter().for_each(|member| cib.relocate(member, resources, None));
                elements.into_iter().for_each(|member| cib.relocate(member, group, None));
            });
        }
        Ok(())
    }

    fn clone_of(&mut self, name: &str, of: &str, promotable: bool) -> Result<(), ClusterError> {
        let child = self.member(of, name, &["primitive", "group"])?;
        let Some(clone) = self.existing(name, "clone")? else {
            let meta = ["meta", "promotable=true"].into_iter().filter(|_| promotable);
            return self.run(["clone", name, of].into_iter().chain(meta));
        };
        let cib = self.copy.document();
        if cib.parent(child) != Some(clone) {
            return Err(ClusterError::NameTaken { name: name.into(), owner: "a clone of another resource".into() });
        }
        let settings = pairs::named(cib, clone, "meta_attributes", "promotable");
        if settings.into_iter().any(|pair| is_true(cib.attr(pair, "value"))) != promotable {
            let (set, value) = (format!("{name}-meta_attributes"), promotable.to_string());
            self.copy.with_document(|cib| _ = pairs::put(cib, clone, "meta_attributes", &set, "promotable", &value));
        }
        Ok(())
    }

    /// Carries out a statement. Its words are never split again, whatever they contain.
    fn run<'w>(&mut self, words: impl IntoIterator<Item = &'w str>) -> Result<(), ClusterError> {
        let done = self.copy.execute_words(&words.into_iter().map(str::to_owned).collect::<Vec<_>>());
        let messages = self.copy.take_messages();
        let failed = !done || messages.iter().any(|message| message.level == Level::Error);
        if failed { Err(ConfigureError { messages }.into()) } else { Ok(()) }
    }

    /// What a constraint names for this resource: its clone, if it is in one.
    fn subject(&self, resource: &str, promoted: bool) -> Result<String, ClusterError> {
        let (cib, element) = (self.copy.document(), self.names.resource(resource)?);
        let name = clone_around(cib, element).and_then(|clone| cib.id(clone)).unwrap_or(resource);
        let promotable = self.copy.find_resource(name).is_some_and(|clone| self.copy.is_promotable(clone));
        require(!promoted || promotable || cib.name(element) == "bundle", resource, "a promotable clone")?;
        Ok(name.to_owned())
    }

    /// The same for a resource and the one that it depends on.
    fn subjects(&self, dependent: &str, primary: &str, promoted: bool) -> Result<(String, String), ClusterError> {
        let subjects = (self.subject(dependent, false)?, self.subject(primary, promoted)?);
        let needed = format!("separate from '{dependent}': a constraint needs two resources that are not in one clone");
        require(subjects.0 != subjects.1, primary, &needed).map(|()| subjects)
    }

    /// The id of a constraint, such as `web-after-db`. Different names can give the same id, which then gets a number.
    /// An earlier constraint with such an id is replaced if it has these attributes. `None` if it also has this score,
    /// or is a mandatory ordering, so that it can stay.
    fn id(&mut self, wanted: &str, attributes: [(&str, &str); 2], score: Option<i32>) -> Option<String> {
        let wanted = sanitize_id(&wanted.replace(':', "-"));
        let (cib, stem) = (self.copy.document(), wanted.to_ascii_lowercase());
        let has = |n, (name, value): (&str, &str)| {
            cib.attr(n, name).is_some_and(|old| old == value || name == "node" && old.eq_ignore_ascii_case(value))
        };
        let later = self.constraints.range((stem.clone(), String::new())..);
        let earlier = later.map_while(|(lower, id)| Some((lower.strip_prefix(&stem)?, id))).find(|(suffix, id)| {
            suffix.chars().all(|c| c == '-' || c.is_ascii_digit())
                && self.copy.find(id).is_some_and(|old| attributes.into_iter().all(|it| has(old.node, it)))
        });
        if let Some((_, id)) = earlier {
            let (name, value) = score.map_or(("kind", "Mandatory".to_owned()), |score| ("score", score_text(score)));
            if self.copy.find(id).is_some_and(|old| cib.attr(old.node, name) == Some(&value)) {
                return None;
            }
            self.copy.delete(&[id], true);
            return Some(id.clone());
        }
        let id = if self.copy.find(&wanted).is_some() { self.copy.free_id(&wanted) } else { wanted };
        self.constraints.insert((id.to_ascii_lowercase(), id.clone()));
        Some(id)
    }
}
