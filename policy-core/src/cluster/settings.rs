//! Writes names and values into the sets of a configuration, with the ids that `crm configure` gives them.

use super::ClusterError;
use super::declaration::{Set, Setting};
use super::error::require;
use super::names::{Names, clone_around, within};
use crate::scheduler::config::values::{expected_of_meta, is_resource_meta};
use cib_core::options::cluster_option;
use cib_core::xml::check_text;
use cib_core::xml::sanitize_id;
use cib_core::{Document, XmlNode};
use rustc_hash::FxHashSet;

const ACTIONS: [&str; 10] =
    ["start", "stop", "monitor", "promote", "demote", "notify", "migrate_to", "migrate_from", "reload", "reload-agent"];

/// Replaces the invalid ids that `crm configure` derives from names such as `host:1` or `example.org/gpu`.
pub(super) fn repair_ids(cib: &mut Document) {
    let derived = cib
        .descendants(cib.root())
        .filter(|&n| matches!(cib.name(n), "nvpair" | "instance_attributes" | "utilization"));
    let ids = derived.filter_map(|n| Some((n, cib.id(n)?.to_owned())));
    let invalid: Vec<_> = ids.filter(|(_, id)| sanitize_id(id) != *id).collect();
    let mut sets = Sets::new(cib);
    invalid.into_iter().for_each(|(element, id)| sets.identify(element, &id));
}

/// A section of the configuration, which is created if necessary.
pub(super) fn section(cib: &mut Document, name: &str) -> XmlNode {
    let root = cib.root();
    ["configuration", name]
        .into_iter()
        .fold(root, |at, name| cib.child(at, name).unwrap_or_else(|| cib.append(at, name)))
}

pub(super) struct Sets<'a> {
    pub(super) cib: &'a mut Document,
    pub(super) names: Names,
    pub(super) ids: FxHashSet<String>,
}

impl<'a> Sets<'a> {
    pub(super) fn new(cib: &'a mut Document) -> Self {
        let all = cib.child(cib.root(), "configuration").into_iter().flat_map(|top| cib.descendants(top));
        Sets { names: Names::of(cib), ids: all.filter_map(|n| cib.id(n)).map(str::to_owned).collect(), cib }
    }

    /// Writes the settings. Those that refer to the attributes of nodes come last.
    pub(super) fn write_all(&mut self, settings: &[&Setting]) -> Result<(), ClusterError> {
        let (late, early): (Vec<_>, Vec<_>) =
            settings.iter().partition(|it| matches!(it.set, Set::OnlyOn(_) | Set::Spread(_)));
        early.into_iter().chain(late).try_for_each(|setting: &Setting| self.write(setting))
    }

    fn write(&mut self, Setting { set, name, value }: &Setting) -> Result<(), ClusterError> {
        require(!name.is_empty(), name, "the name of a value")?;
        check_text("name", name)?;
        check_text(name, value)?;
        let (owner, kind) = match set {
            Set::Options => return self.checked_option(name, value),
            Set::Defaults => (section(self.cib, "rsc_defaults"), "meta_attributes"),
            Set::Parameters(resource) => (self.names.resource(resource)?, "instance_attributes"),
            Set::Meta(resource) => {
                require(is_resource_meta(name), name, "a meta-attribute of resources")?;
                if let Some(expected) = expected_of_meta(name, value) {
                    return require(false, value, &format!("a value of {name}: {expected}"));
                }
                (self.names.resource(resource)?, "meta_attributes")
            }
            Set::OnlyOn(resource) => return self.only_on(resource, name, value),
            Set::Spread(resource) => return self.spread(resource, value, name),
            Set::CloneMeta(resource) => {
                let clone = clone_around(self.cib, self.names.resource(resource)?);
                let Some(clone) = clone else { return require(false, resource, "a clone") };
                (clone, "meta_attributes")
            }
            Set::Needs(service) => {
                let element = self.names.resource(service)?;
                require(self.cib.name(element) == "primitive", service, "a single service")?;
                let needed = format!("an amount of {name} that '{service}' can need: the limit is {}", i32::MAX);
                require(value.parse::<i32>().is_ok(), value, &needed)?;
                self.option_unless_set("placement-strategy", "balanced");
                (element, "utilization")
            }
            Set::Timeouts(service) => return self.timeout(service, name, value),
            Set::Attributes(node) => (self.node(node)?, "instance_attributes"),
            Set::PresentAttributes(node) => match self.names.node(node)? {
                Some(node) if self.pair(node, "instance_attributes", name).is_some() => (node, "instance_attributes"),
                _ => return Ok(()),
            },
            Set::Capacity(node) => {
                self.option_unless_set("placement-strategy", "balanced");
                (self.node(node)?, "utilization")
            }
        };
        self.put(owner, kind, name, value);
        Ok(())
    }

    fn node(&mut self, name: &str) -> Result<XmlNode, ClusterError> {
        Ok(self.names.node(name)?.unwrap_or_else(|| self.names.add_node(self.cib, name)))
    }

    /// Sets the timeout of all operations with this action, or adds one.
    fn timeout(&mut self, service: &str, action: &str, timeout: &str) -> Result<(), ClusterError> {
        let element = self.names.resource(service)?;
        require(self.cib.name(element) == "primitive", service, "a single service")?;
        require(ACTIONS.contains(&action), action, &format!("one of the actions {}", ACTIONS.join(", ")))?;
        require(timeout != "0s", timeout, "a timeout of a millisecond or more")?;
        let all = self.cib.child(element, "operations").unwrap_or_else(|| self.cib.append(element, "operations"));
        let mut found: Vec<_> = self.cib.children(all).filter(|&n| self.cib.attr(n, "name") == Some(action)).collect();
        if found.is_empty() {
            found.push(self.cib.append_with(all, "op", &[("name", action), ("interval", "0s")]));
            self.identify(found[0], &format!("{service}-{action}-0s"));
        }
        found.into_iter().for_each(|operation| self.cib.set_attr(operation, "timeout", timeout));
        Ok(())
    }

    fn checked_option(&mut self, name: &str, value: &str) -> Result<(), ClusterError> {
        let Some(option) = cluster_option(name) else { return require(false, name, "a cluster option") };
        let choices = option.kind.choices().join(", ");
        let kind = if choices.is_empty() { option.kind.name() } else { &choices };
        require(option.accepts(value), value, &format!("a value of {name} ({kind})"))?;
        self.option(self.spelling(name).unwrap_or(option.name), value);
        Ok(())
    }

    fn option_unless_set(&mut self, name: &str, value: &str) {
        if self.spelling(name).is_none() {
            self.option(name, value);
        }
    }

    fn option(&mut self, name: &str, value: &str) {
        let options = section(self.cib, "crm_config");
        self.put(options, "cluster_property_set", name, value);
    }

    /// The name under which an option is set: its current or its older one.
    fn spelling(&self, name: &str) -> Option<&'static str> {
        let option = cluster_option(name)?;
        let is_set = |name: &&str| within(self.cib, "crm_config").any(|n| self.cib.attr(n, "name") == Some(name));
        [option.name].into_iter().chain(option.older_name).find(is_set)
    }

    /// The sets that always apply, and belong to `owner` alone.
    fn plain_sets(&self, owner: XmlNode, kind: &str) -> impl Iterator<Item = XmlNode> {
        let cib = &*self.cib;
        cib.children_named(owner, kind).filter(|&set| cib.id(set).is_some() && cib.child(set, "rule").is_none())
    }

    fn pair(&self, owner: XmlNode, kind: &str, name: &str) -> Option<XmlNode> {
        let mut pairs = self.plain_sets(owner, kind).flat_map(|set| self.cib.children(set));
        pairs.find(|&pair| self.cib.attr(pair, "name") == Some(name))
    }

    fn put(&mut self, owner: XmlNode, kind: &str, name: &str, value: &str) {
        if let Some(pair) = self.pair(owner, kind, name) {
            return self.cib.set_attr(pair, "value", value);
        }
        let set = self.plain_sets(owner, kind).next();
        let set = set.unwrap_or_else(|| self.new_set(owner, kind));
        let pair = self.cib.append_with(set, "nvpair", &[("name", name), ("value", value)]);
        self.identify(pair, &format!("{}-{name}", self.cib.id(set).unwrap_or_default()));
    }

    /// An empty set, before the operations or members of its owner.
    fn new_set(&mut self, owner: XmlNode, kind: &str) -> XmlNode {
        let cib = &mut *self.cib;
        let at = cib.nodes(owner).take_while(|&n| !matches!(cib.name(n), "operations" | "primitive" | "group")).count();
        let set = cib.insert(owner, at, kind);
        let id = match cib.name(owner) {
            "crm_config" => "cib-bootstrap-options".to_owned(),
            "rsc_defaults" => "rsc-options".to_owned(),
            _ => format!("{}-{kind}", cib.attr(owner, "uname").or(cib.id(owner)).unwrap_or_default()),
        };
        self.identify(set, &id);
        set
    }

    pub(super) fn identify(&mut self, element: XmlNode, wanted: &str) {
        if let Some(old) = self.cib.id(element) {
            self.ids.remove(old);
        }
        let number = if wanted.starts_with(|c: char| c.is_ascii_digit()) { "num-" } else { "" };
        let wanted = sanitize_id(&format!("{number}{wanted}"));
        let mut candidates = [wanted.clone()].into_iter().chain((0u32..).map(|number| format!("{wanted}-{number}")));
        let id = candidates.find(|id| self.ids.insert(id.clone())).unwrap_or_default();
        self.cib.set_attr(element, "id", &id);
    }
}
