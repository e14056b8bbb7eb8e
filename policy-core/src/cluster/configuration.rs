//! Writes resources and constraints, through the statements of `crm configure`.

use super::declaration::{Declaration, Edit, Object};
use super::error::require;
use super::names::{Names, clone_around, within};
use super::{ClusterError, INFINITY, Origin, removal, settings};
use cib_core::Document;
use cib_core::crmsh::{self, Configuration, ConfigureError, Level};
use cib_core::xml::sanitize_id;
use std::collections::BTreeSet;
use std::time::Duration;

/// Adds the declarations to a CIB. Between two edits, each comes after those that it refers to.
pub(super) fn write(
    cib: &mut Document,
    declarations: &[Declaration],
    origin: Origin,
    now: i64,
) -> Result<(), ClusterError> {
    for part in declarations.split_inclusive(|declaration| matches!(declaration, Declaration::Edit(_))) {
        let (mut objects, mut values, mut last) = (Vec::new(), Vec::new(), None);
        for declaration in part {
            match declaration {
                Declaration::Object(object) => objects.push(object),
                Declaration::Setting(setting) => values.push(setting),
                Declaration::Edit(edit) => last = Some(edit),
            }
        }
        create(cib, objects)?;
        settings::write(cib, &values)?;
        last.map_or(Ok(()), |last| edit(cib, last, origin, now))?;
    }
    Ok(())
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
        Edit::Text(text) => _ = crmsh::configure(cib, text)?,
        Edit::Remove { name, .. } => {
            let node = within(cib, "nodes").find(|&n| cib.attr(n, "uname") == Some(name));
            // The shell would take a number for the id of another node.
            if let Some(node) = node.filter(|_| name.parse::<u32>().is_ok()) {
                cib.remove(node);
            } else {
                let mut shell = Shell::new(cib);
                if !shell.copy.delete(&[name], false) {
                    return Err(shell.names.no_resource(name));
                }
                shell.copy.commit(cib);
            }
        }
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
            Object::Service { name, agent } => self.run(["primitive", name, agent]),
            Object::Monitor { service, every, promoted } => {
                self.names.resource(service)?;
                self.run(["monitor", &qualified(service.clone(), promoted, "Promoted"), &duration_text(*every)])
            }
            Object::Group { name, members } => {
                members.iter().try_for_each(|member| self.names.resource(member).map(drop))?;
                self.run(["group", name].into_iter().chain(members.iter().map(String::as_str)))
            }
            Object::Clone { name, of, promotable } => {
                self.names.resource(of)?;
                let meta = ["meta", "promotable=true"].into_iter().filter(|_| *promotable);
                self.run(["clone", name, of].into_iter().chain(meta))
            }
            Object::Location { resource, node, score, promoted } => {
                self.names.node(node)?;
                let resource = self.subject(resource, *promoted)?;
                let relation = if *score <= -INFINITY { "not-on" } else { "on" };
                let wanted = format!("{}-{relation}-{node}", qualified(resource.clone(), promoted, "promoted"));
                let id = self.id(&wanted, [("rsc", &resource), ("node", node)]);
                let role = promoted.then_some("role=Promoted");
                self.run(["location", &id, &resource].into_iter().chain(role).chain([points(score).as_str(), node]))
            }
            Object::Colocation { resource, with, score, promoted } => {
                let (resource, with) = self.subjects(resource, with, *promoted)?;
                let primary = qualified(with.clone(), promoted, "Promoted");
                let id = self.id(&format!("{resource}-with-{primary}"), [("rsc", &resource), ("with-rsc", &with)]);
                self.run(["colocation", &id, &points(score), &resource, &primary])
            }
            Object::Order { first, then, promoted } => {
                let (then, first) = self.subjects(then, first, *promoted)?;
                let action = qualified(first.clone(), promoted, "promote");
                let id = self.id(&format!("{then}-after-{action}"), [("then", &then), ("first", &first)]);
                self.run(["order", &id, "Mandatory:", &action, &qualified(then, promoted, "start")])
            }
        }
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
    /// An earlier constraint with such an id is replaced if it has these attributes.
    fn id(&mut self, wanted: &str, attributes: [(&str, &str); 2]) -> String {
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
            self.copy.delete(&[id], true);
            return id.clone();
        }
        let id = if self.copy.find(&wanted).is_some() { self.copy.free_id(&wanted) } else { wanted };
        self.constraints.insert((id.to_ascii_lowercase(), id.clone()));
        id
    }
}
