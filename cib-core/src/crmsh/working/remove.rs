//! Deleting, erasing, renaming [SH-7.6, SH-7.8, SH-7.9].

use super::{Configuration, Object};
use crate::crmsh::keyword::Keyword;
use crate::crmsh::parse::is_object_id;
use crate::xml::XmlNode;

impl Configuration<'_> {
    /// Removes the element of an object without members, and its entry in the index.
    pub(super) fn remove_element(&mut self, object: Object) {
        self.mark_changed(object);
        self.unregister(object);
        self.doc.remove(object.node);
    }

    /// Deletes objects by id. An id that names nothing is an error, unless `force`; then nothing is deleted.
    pub fn delete(&mut self, ids: &[&str], force: bool) -> bool {
        let mut objects: Vec<Object> = Vec::new();
        let mut missing = false;
        for id in ids {
            match self.find(id) {
                Some(object) => {
                    if object.keyword == Keyword::Template {
                        objects.extend(self.users_of_template(id));
                    }
                    objects.push(object);
                }
                None if force => {}
                None => {
                    self.error(format!("object {id} does not exist"));
                    missing = true;
                }
            }
        }
        let running = if force { Vec::new() } else { self.running_among(ids) };
        for id in &running {
            self.error(format!("resource {id} is running, can't delete it"));
        }
        if missing || !running.is_empty() {
            return false;
        }
        objects.sort();
        objects.dedup();
        let users: Vec<Object> =
            objects.iter().copied().filter(|object| !ids.contains(&self.object_id(*object))).collect();
        let users: Vec<Object> = users
            .into_iter()
            .filter(|object| object.keyword == Keyword::Primitive && self.doc.attr(object.node, "template").is_some())
            .collect();
        for object in users {
            let label = self.label(object);
            self.inform(format!("hanging {label} deleted"));
        }
        self.remove_all(objects, false);
        true
    }

    pub(super) fn users_of_template(&self, template: &str) -> Vec<Object> {
        let all = self.objects().into_iter().filter(|object| object.keyword == Keyword::Primitive);
        all.filter(|object| self.doc.attr(object.node, "template") == Some(template)).collect()
    }

    /// Removes objects in reverse print order.
    fn remove_all(&mut self, objects: Vec<Object>, quiet: bool) {
        let ids = self.removal_order(objects);
        self.remove_named(ids, quiet);
    }

    /// The objects in the order in which they are removed, as (is a node, id): removing one may remove others, so
    /// elements would not stay valid.
    pub(super) fn removal_order(&self, objects: Vec<Object>) -> Vec<(bool, String)> {
        let objects = self.in_print_order(objects).into_iter().rev();
        objects.map(|object| (object.keyword == Keyword::Node, self.object_id(object).to_owned())).collect()
    }

    /// Removes the objects from [`Self::removal_order`].
    pub(super) fn remove_named(&mut self, ids: Vec<(bool, String)>, quiet: bool) {
        for (node, id) in ids {
            // It may have been removed with another one.
            let object = if node { self.find_node(&id) } else { self.find_other(&id) };
            if let Some(object) = object {
                self.remove_object(object, quiet);
            }
        }
    }

    /// Removes one object with everything that depends on it.
    fn remove_object(&mut self, object: Object, quiet: bool) {
        if let Some(container) = self.container_of(object.node)
            && self.members(container.node).nth(1).is_none()
        {
            self.remove_object(container, quiet);
        }
        let members: Vec<XmlNode> =
            self.members(object.node).filter(|_| object.keyword.is_container()).map(|m| m.node).collect();
        let replacement = members.first().and_then(|member| self.doc.id(*member)).map(str::to_owned);
        self.release(members);
        let id = self.object_id(object).to_owned();
        self.remove_element(object);
        if object.keyword.is_resource() {
            self.drop_from_tags(&id, quiet);
            for constraint in self.constraints_on(&id) {
                self.drop_from_constraint(constraint, &id, replacement.as_deref(), quiet);
            }
        }
    }

    fn drop_from_tags(&mut self, id: &str, quiet: bool) {
        for tag in self.users_of(id).into_iter().filter(|user| user.keyword == Keyword::Tag) {
            let references: Vec<XmlNode> =
                self.doc.children_named(tag.node, "obj_ref").filter(|node| self.doc.id(*node) == Some(id)).collect();
            if references.is_empty() {
                continue;
            }
            for reference in references {
                self.doc.remove(reference);
            }
            if self.doc.children(tag.node).next().is_none() {
                let label = self.label(tag);
                if !quiet {
                    self.inform(format!("hanging {label} deleted"));
                }
                self.remove_element(tag);
            } else {
                self.mark_changed(tag);
            }
        }
    }

    /// Removes everything but the nodes.
    pub fn erase(&mut self) {
        // Tags first, or each would lose its members one by one.
        let tags: Vec<Object> = self.objects_of(Keyword::Tag).collect();
        for tag in tags {
            self.remove_element(tag);
        }
        let leaves: Vec<(bool, String)> = self
            .objects()
            .into_iter()
            .filter(|object| !object.keyword.is_constraint() && object.keyword != Keyword::Node)
            .filter(|object| !object.keyword.is_container() || self.members(object.node).next().is_none())
            .map(|object| (false, self.object_id(object).to_owned()))
            .collect();
        for (_, id) in leaves {
            if let Some(object) = self.find_other(&id) {
                self.remove_object(object, true);
            }
        }
        // Constraints that name only missing objects are still there.
        for constraint in self.constraints() {
            self.remove_element(constraint);
        }
    }

    /// Removes the nodes.
    pub fn erase_nodes(&mut self) {
        let nodes: Vec<Object> = self.objects_of(Keyword::Node).collect();
        for node in nodes {
            self.remove_element(node);
        }
    }

    /// Renames an object, also in constraints. Ids inside the object stay.
    pub fn rename(&mut self, old: &str, new: &str) -> bool {
        if self.find(new).is_some() {
            self.error(format!("{new}: id is already in use"));
            return false;
        }
        let Some(object) = self.find(old) else {
            self.error(format!("object {old} does not exist"));
            return false;
        };
        if object.keyword == Keyword::Node {
            self.error("cannot rename nodes".to_owned());
            return false;
        }
        if object.keyword == Keyword::FencingTopology {
            return true;
        }
        if !self.running_among(&[old]).is_empty() {
            self.error(format!("cannot rename a running resource ({old})"));
            return false;
        }
        if !is_object_id(new) {
            self.error(format!("{new}: invalid object id"));
            return false;
        }
        let place = self.index.place(object.node);
        self.index.drop(&self.doc, object);
        self.taken.remove(old);
        self.doc.set_attr(object.node, "id", new);
        self.taken.insert(new.to_owned());
        self.register_at(object, place);
        if object.keyword.is_resource() {
            for constraint in self.constraints_on(old) {
                self.replace_in_constraint(constraint, old, new);
            }
            self.replace_in_levels(old, new);
        }
        self.changed.insert((false, old.to_owned()));
        self.mark_changed(object);
        true
    }

    fn replace_in_levels(&mut self, old: &str, new: &str) {
        let Some(topology) = self.objects().into_iter().find(|it| it.keyword == Keyword::FencingTopology) else {
            return;
        };
        for level in Vec::from_iter(self.doc.children(topology.node)) {
            let devices = Vec::from_iter(self.doc.attr(level, "devices").unwrap_or_default().split(',').map(str::trim));
            if devices.contains(&old) {
                let renamed = Vec::from_iter(devices.into_iter().map(|id| if id == old { new } else { id })).join(",");
                self.doc.set_attr(level, "devices", &renamed);
                self.mark_changed(topology);
            }
        }
    }
}
